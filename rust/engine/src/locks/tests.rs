//! Tests the invariants of the lock table under random requests, and the packed locks of large transactions.

use std::sync::Arc;

use aurora_page::ObjectId;
use proptest::prelude::*;

use super::mode::ModeSet;
use super::packed::PackedLocks;
use super::{
    Acquisition, LockMode, LockSpec, LockWaitPolicy, Locks, PackingLimits, TxnLockSet, key_lock,
    table_lock,
};
use crate::error::{Attempt, EngineError, Stop};
use crate::lock_wait::LockName;

const TXNS: usize = 5;

fn row(key: u64, mode: LockMode) -> LockSpec {
    key_lock(ObjectId(1), &key.to_be_bytes(), mode)
}

fn take(set: &mut TxnLockSet, spec: LockSpec, key: &str) -> Attempt<Acquisition> {
    set.take(spec, LockWaitPolicy::Wait, || LockName {
        table: "t".into(),
        key: key.into(),
    })
}

fn must_wait(set: &mut TxnLockSet, spec: LockSpec) -> bool {
    match take(set, spec, "") {
        Ok(_) => false,
        Err(Stop::WaitLock(_)) => true,
        Err(other) => panic!("{other:?}"),
    }
}

fn transactions<const N: usize>(limits: PackingLimits) -> (Arc<Locks>, [TxnLockSet; N]) {
    let locks = Arc::new(Locks::local(limits));
    (
        locks.clone(),
        std::array::from_fn(|_| TxnLockSet::new(&locks)),
    )
}

#[derive(Clone, Debug)]
enum Step {
    Request(LockSpec),
    Savepoint,
    RollBackToSavepoint,
    End,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    use LockMode::{Exclusive, ForNoKeyUpdate, ForShare, ForUpdate, KeyShare, Share, Update};
    let row_modes = prop::sample::select(vec![
        KeyShare,
        ForShare,
        Share,
        ForNoKeyUpdate,
        Update,
        ForUpdate,
        Exclusive,
    ]);
    let table_modes = prop::sample::select(LockMode::OF_TABLES.to_vec());
    let step = prop_oneof![
        8 => (0..4u64, row_modes).prop_map(|(key, mode)| Step::Request(row(key * 40, mode))),
        4 => (0..2u8, table_modes).prop_map(|(name, mode)| Step::Request(table_lock(&name.to_string(), mode))),
        1 => Just(Step::Savepoint),
        1 => Just(Step::RollBackToSavepoint),
        1 => Just(Step::End),
    ];
    prop::collection::vec((0..TXNS, step), 1..80)
}

/// What a transaction has been told.
#[derive(Default)]
struct Model {
    held: Vec<(LockSpec, u64)>,
    awaited: Option<LockSpec>,
    scope: u64,
}

/// The other transactions that hold a lock which conflicts with `spec`.
fn rivals(models: &[Model], txn: usize, spec: LockSpec) -> Vec<usize> {
    let blocks = |(held, _): &(LockSpec, u64)| {
        held.lock_id == spec.lock_id && ModeSet::from(held.mode).blocks(spec.mode)
    };
    (0..TXNS)
        .filter(|other| *other != txn && models[*other].held.iter().any(blocks))
        .collect()
}

fn waits_for_itself(models: &[Model], txn: usize) -> bool {
    let successors = |from: usize| {
        models[from]
            .awaited
            .map_or(Vec::new(), |spec| rivals(models, from, spec))
    };
    let mut reached = successors(txn);
    for _ in 0..TXNS {
        reached.extend(reached.clone().into_iter().flat_map(successors));
    }
    reached.contains(&txn)
}

/// Repeats each open request, and checks its outcome. If the locks are not `exact`, a request may wait without need.
fn retry_all(sets: &mut [TxnLockSet], models: &mut [Model], exact: bool) {
    for txn in (0..TXNS).chain(0..TXNS) {
        let Some(spec) = models[txn].awaited else {
            continue;
        };
        match take(&mut sets[txn], spec, "") {
            Ok(_) => {
                assert!(rivals(models, txn, spec).is_empty());
                let scope = models[txn].scope;
                models[txn].held.push((spec, scope));
            }
            Err(Stop::WaitLock(_)) => continue,
            Err(_) => assert!(!exact || waits_for_itself(models, txn)),
        }
        models[txn].awaited = None;
    }
    for spec in models.iter().filter_map(|model| model.awaited) {
        let is_blocked = |txn: usize| {
            (models[txn].awaited).is_some_and(|other| {
                other.lock_id == spec.lock_id && !rivals(models, txn, other).is_empty()
            })
        };
        assert!(
            !exact || (0..TXNS).any(is_blocked),
            "a queue waits for no holder"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn holders_never_conflict_and_every_wait_ends(steps in steps(), form in 0..3usize) {
        let (grants, bitmaps) = [(100, 100), (1, 100), (1, 1)][form];
        let (locks, mut sets) = transactions::<TXNS>(PackingLimits { grants, bitmaps });
        let mut models: [Model; TXNS] = Default::default();
        for (txn, step) in steps {
            let (set, model) = (&mut sets[txn], &mut models[txn]);
            match step {
                Step::Request(spec) => model.awaited = model.awaited.or(Some(spec)),
                Step::Savepoint if model.awaited.is_none() => {
                    model.scope += 1;
                    set.begin_scope(model.scope);
                }
                Step::Savepoint => {}
                Step::RollBackToSavepoint => {
                    set.release_since(model.scope);
                    model.held.retain(|(_, scope)| *scope < model.scope);
                    model.awaited = None;
                }
                Step::End => (*set, *model) = (TxnLockSet::new(&locks), Model::default()),
            }
            retry_all(&mut sets, &mut models, bitmaps > 1);
        }
        // If a cycle had been overlooked, ending the transactions that do not wait would leave some behind.
        for txn in (0..TXNS).cycle().take(TXNS * TXNS) {
            if models[txn].awaited.is_none() {
                (sets[txn], models[txn]) = (TxnLockSet::new(&locks), Model::default());
                retry_all(&mut sets, &mut models, bitmaps > 1);
            }
        }
        prop_assert_eq!(locks.table.lock().len(), 0);
    }
}

#[test]
fn waiters_are_served_in_order() {
    use LockMode::{Exclusive, Share, Update};
    let (_, mut sets) = transactions::<5>(PackingLimits::default());
    let specs = [Update, Share, Exclusive, Share, Update].map(|mode| row(1, mode));
    for holder in 0..5 {
        for txn in holder..5 {
            assert_eq!(must_wait(&mut sets[txn], specs[txn]), txn != holder);
        }
        sets[holder].release();
    }
}

#[test]
fn a_deadlock_of_three_names_each_edge() {
    let (_, mut sets) = transactions::<3>(PackingLimits::default());
    let mut lock = |txn: usize, key: u64| {
        take(
            &mut sets[txn],
            row(key, LockMode::Exclusive),
            &format!("({key})"),
        )
    };
    assert!(lock(0, 1).is_ok() && lock(1, 2).is_ok() && lock(2, 3).is_ok());
    assert!(matches!(
        (lock(0, 2), lock(1, 3)),
        (Err(Stop::WaitLock(_)), Err(Stop::WaitLock(_)))
    ));
    let stop = lock(2, 1).unwrap_err();
    let Some(EngineError::Deadlock { cycle }) = stop.error() else {
        panic!("expected a deadlock");
    };
    let text: Vec<String> = cycle.iter().map(ToString::to_string).collect();
    assert_eq!(
        text.join("; "),
        "transaction 3 waits for table \"t\", key (1), which transaction 1 holds; \
         transaction 1 waits for table \"t\", key (2), which transaction 2 holds; \
         transaction 2 waits for table \"t\", key (3), which transaction 3 holds"
    );
}

#[test]
fn adjacent_keys_share_bitmaps_and_stay_exact() {
    let (locks, [mut even, mut odd]) = transactions(PackingLimits {
        grants: 10,
        bitmaps: 1000,
    });
    let keys = |first| {
        (first..64_000)
            .step_by(2)
            .map(|key| row(key, LockMode::Update))
    };
    assert_eq!(even.try_acquire(keys(0)), (32_000, true));
    assert_eq!(odd.try_acquire(keys(1)), (32_000, true));
    assert_eq!(locks.table.lock().len(), 22);
    assert!(must_wait(&mut odd, row(5000, LockMode::Update)));
    even.release();
    assert!(!must_wait(&mut odd, row(5000, LockMode::Update)));
}

#[test]
fn key_ranges_miss_no_lock_and_block_few_other_keys() {
    let mut packed = PackedLocks::default();
    let keys = |first| {
        (first..6_000_000)
            .step_by(1000)
            .map(|key| row(key, LockMode::Update))
    };
    for spec in keys(0) {
        packed.insert(&spec, 0, 1000);
    }
    let is_blocked = |spec: &LockSpec| !packed.possible_modes(spec).is_empty();
    assert!(keys(0).all(|spec| is_blocked(&spec)));
    assert!(keys(500).filter(is_blocked).count() < 200);
    assert!(!(6_000_000..6_010_000).any(|key| is_blocked(&row(key, LockMode::Update))));
}

#[test]
fn loads_beyond_the_budget_do_not_block_each_other() {
    let (_, mut sets) = transactions::<2>(PackingLimits {
        grants: 1,
        bitmaps: 1,
    });
    for key in 0..2000 {
        assert!(!must_wait(
            &mut sets[key % 2],
            row(key as u64 * 1000, LockMode::Insert)
        ));
    }
}
