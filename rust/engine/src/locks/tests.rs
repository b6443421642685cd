//! Tests the lock table against a simple reference model.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::table::{LockId, LockMode, LockSpec, LockTable, RequestOutcome};
use crate::lock_wait::{LockName, TxnId};

const MODES: [LockMode; 3] = [LockMode::Share, LockMode::Write, LockMode::Exclusive];

fn name(lock_id: LockId) -> LockName {
    LockName {
        table: "t".into(),
        key: format!("({lock_id})"),
    }
}

#[derive(Clone, Debug)]
enum Step {
    Ask {
        txn: u64,
        spec: LockSpec,
        waits: bool,
    },
    TakeFree {
        txn: u64,
        spec: LockSpec,
    },
    CancelWait {
        txn: u64,
    },
    Release {
        txn: u64,
    },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let spec = || {
        (0..4u64, prop::sample::select(&MODES[..]))
            .prop_map(|(lock_id, mode)| LockSpec { lock_id, mode })
    };
    let step = prop_oneof![
        8 => (0..6u64, spec(), prop::bool::weighted(0.8)).prop_map(|(txn, spec, waits)| Step::Ask { txn, spec, waits }),
        2 => (0..6u64, spec()).prop_map(|(txn, spec)| Step::TakeFree { txn, spec }),
        1 => (0..6u64).prop_map(|txn| Step::CancelWait { txn }),
        2 => (0..6u64).prop_map(|txn| Step::Release { txn }),
    ];
    prop::collection::vec(step, 1..80)
}

#[derive(Clone, Default)]
struct Line {
    holders: BTreeMap<u64, LockMode>,
    queue: Vec<(u64, LockMode)>,
}

impl Line {
    fn blockers(&self, at: usize) -> BTreeSet<u64> {
        let (txn, mode) = self.queue[at];
        let conflicts = |(holder, held): &(&u64, &LockMode)| {
            **holder != txn && (**held != mode || mode == LockMode::Exclusive)
        };
        let holders = self
            .holders
            .iter()
            .filter(conflicts)
            .map(|(holder, _)| *holder);
        holders
            .chain(self.queue[..at].iter().map(|(waiter, _)| *waiter))
            .collect()
    }
}

#[derive(Clone, Default)]
struct Model(BTreeMap<LockId, Line>);

impl Model {
    fn holds(&self, txn: u64, spec: LockSpec) -> bool {
        let held = self
            .0
            .get(&spec.lock_id)
            .and_then(|line| line.holders.get(&txn));
        held.is_some_and(|held| *held == spec.mode || *held == LockMode::Exclusive)
    }

    /// The lock for which a transaction waits, and for whom.
    fn wait_of(&self, txn: u64) -> Option<(LockId, BTreeSet<u64>)> {
        self.0.iter().find_map(|(lock_id, line)| {
            let at = line.queue.iter().position(|(waiter, _)| *waiter == txn)?;
            Some((*lock_id, line.blockers(at)))
        })
    }

    fn waits_for_itself(&self, txn: u64) -> bool {
        let (mut found, mut next) = (BTreeSet::new(), vec![txn]);
        while let Some(waiter) = next.pop() {
            let blockers = self
                .wait_of(waiter)
                .into_iter()
                .flat_map(|(_, blockers)| blockers);
            next.extend(blockers.filter(|blocker| found.insert(*blocker)));
        }
        found.contains(&txn)
    }

    /// The state after the transaction has joined the queue.
    fn asked(&self, txn: u64, spec: LockSpec) -> Model {
        let mut after = self.clone();
        if !self.holds(txn, spec) {
            let line = after.0.entry(spec.lock_id).or_default();
            match line.holders.contains_key(&txn) {
                true => line.queue.insert(0, (txn, LockMode::Exclusive)),
                false => line.queue.push((txn, spec.mode)),
            }
            after.settle();
        }
        after
    }

    fn settle(&mut self) -> BTreeSet<TxnId> {
        let mut granted = BTreeSet::new();
        for line in self.0.values_mut() {
            while !line.queue.is_empty() && line.blockers(0).is_empty() {
                let (txn, mode) = line.queue.remove(0);
                line.holders.insert(txn, mode);
                granted.insert(TxnId(txn));
            }
        }
        self.0.retain(|_, line| !line.holders.is_empty());
        granted
    }

    fn take_out(&mut self, txn: u64, holder_too: bool) -> BTreeSet<TxnId> {
        for line in self.0.values_mut() {
            line.queue.retain(|(waiter, _)| *waiter != txn);
            line.holders
                .retain(|holder, _| *holder != txn || !holder_too);
        }
        self.settle()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn lock_table_matches_the_model_and_has_no_cycles(steps in steps()) {
        let (mut table, mut model) = (LockTable::default(), Model::default());
        for step in steps {
            let mut granted = Vec::new();
            match step {
                // A transaction that waits asks for nothing else.
                Step::Ask { txn, .. } | Step::TakeFree { txn, .. } if model.wait_of(txn).is_some() => {}
                Step::Ask { txn, spec, waits } => {
                    let named = || name(spec.lock_id);
                    let queue_as: Option<&dyn Fn() -> LockName> = waits.then_some(&named);
                    let after = model.asked(txn, spec);
                    match (table.request(TxnId(txn), spec, queue_as), after.wait_of(txn)) {
                        (RequestOutcome::Granted, None) => model = after,
                        (RequestOutcome::Busy(by), Some((_, blockers))) => prop_assert!(!waits && blockers.contains(&by.0)),
                        (RequestOutcome::Queued, Some(_)) => {
                            prop_assert!(waits && !after.waits_for_itself(txn));
                            prop_assert_eq!(table.request(TxnId(txn), spec, queue_as), RequestOutcome::Queued);
                            model = after;
                        }
                        (RequestOutcome::Deadlock(cycle), Some(_)) => {
                            prop_assert!(waits && cycle[0].txn == TxnId(txn));
                            for (edge, next) in cycle.iter().zip(cycle.iter().cycle().skip(1)) {
                                let (lock_id, blockers) = after.wait_of(edge.txn.0).unwrap();
                                prop_assert_eq!((&edge.lock, edge.holder), (&name(lock_id), next.txn));
                                prop_assert!(blockers.contains(&edge.holder.0));
                            }
                        }
                        (got, wait) => prop_assert!(false, "{got:?}, but the model waits for {wait:?}"),
                    }
                }
                Step::TakeFree { txn, spec } => {
                    let after = model.asked(txn, spec);
                    let is_free = after.wait_of(txn).is_none();
                    prop_assert_eq!(table.try_acquire(TxnId(txn), spec), is_free.then_some(!model.holds(txn, spec)));
                    if is_free {
                        model = after;
                    }
                }
                Step::CancelWait { txn } => {
                    match (table.leave(TxnId(txn), &mut granted), model.wait_of(txn)) {
                        (Some((lock, by)), Some((lock_id, blockers))) => prop_assert!(lock == name(lock_id) && blockers.contains(&by.0)),
                        (left, wait) => prop_assert!(left.is_none() && wait.is_none()),
                    }
                    prop_assert_eq!(BTreeSet::from_iter(granted), model.take_out(txn, false));
                }
                Step::Release { txn } => {
                    table.leave(TxnId(txn), &mut granted);
                    table.release((TxnId(txn), aurora_page::Lsn::NONE), 0..4, &mut granted);
                    prop_assert_eq!(BTreeSet::from_iter(granted), model.take_out(txn, true));
                }
            }
            prop_assert_eq!(table.len(), model.0.len());
            for txn in 0..6 {
                prop_assert!(!model.waits_for_itself(txn));
                prop_assert_eq!(table.is_waiting(TxnId(txn)), model.wait_of(txn).is_some());
                for spec in (0..4).flat_map(|lock_id| MODES.map(|mode| LockSpec { lock_id, mode })) {
                    prop_assert_eq!(table.holds(TxnId(txn), spec), model.holds(txn, spec));
                }
            }
        }
    }
}

#[test]
fn a_deadlock_of_three_names_each_edge() {
    let mut table = LockTable::default();
    for txn in 1..=3 {
        assert_eq!(
            table.request(TxnId(txn), LockSpec::exclusive(txn), None),
            RequestOutcome::Granted
        );
    }
    assert_eq!(
        table.request(TxnId(1), LockSpec::exclusive(2), Some(&|| name(2))),
        RequestOutcome::Queued
    );
    assert_eq!(
        table.request(TxnId(2), LockSpec::exclusive(3), Some(&|| name(3))),
        RequestOutcome::Queued
    );
    let RequestOutcome::Deadlock(circle) =
        table.request(TxnId(3), LockSpec::exclusive(1), Some(&|| name(1)))
    else {
        panic!("expected a deadlock");
    };
    let text: Vec<String> = circle.iter().map(ToString::to_string).collect();
    assert_eq!(
        text.join("; "),
        "transaction 3 waits for table \"t\", key (1), which transaction 1 holds; \
         transaction 1 waits for table \"t\", key (2), which transaction 2 holds; \
         transaction 2 waits for table \"t\", key (3), which transaction 3 holds"
    );
}
