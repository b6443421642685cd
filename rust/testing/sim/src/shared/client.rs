//! Transactions that append to lists, in every member and at every isolation level.
//!
//! The checker in [`History`] must find an order of transactions that explains all reads and respects real time [16]
//! [18]. A client that keeps waiting learns the outcome of its commit [17]. A snapshot stays readable for as long as
//! its member keeps its lease [19].

use std::rc::Rc;

use aurora_engine::member::MemberRole;
use aurora_engine::{
    Attempt, Engine, EngineError, ErrorClass, Isolation, LockWaitPolicy, Mode, Txn,
};
use aurora_page::{DataType, Value};

use crate::shared::link::Error;
use crate::shared::member::Member;
use crate::shared::owner::Owner;
use crate::shared::volume::ModelVolume;
use crate::workloads::append::{LISTS, LONG, parse, show};
use crate::workloads::{History, Transaction, schema};

const TABLE: &str = "lists";

/// The transaction history of all clients.
#[derive(Default)]
pub(super) struct Lists {
    history: History,
    /// The first list in use. Earlier lists are retired once they are long.
    base: i64,
    /// A counter that supplies unique values to append, and the logical start and end times of transactions.
    counter: u64,
}

pub(super) fn create_lists(engine: &Engine<ModelVolume>) -> Attempt<()> {
    let schema = schema(&[("list", DataType::Text)]);
    engine.create_table(TABLE, schema, false, 0).map(drop)
}

impl Lists {
    fn next(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    /// Reads the final lists from the owner and checks the transaction history against them.
    pub fn check(&mut self, owner: &Owner) -> Result<(), String> {
        let read = |id: i64| {
            owner.run(|engine| {
                let txn = engine.begin(Mode::ReadWrite)?;
                let table = engine.table_in(&txn, TABLE)?.expect("the table exists");
                let row = engine.get(&txn, &table, &table.key(&[Value::Int(id)])?)?;
                Ok((id, parse(row.map(|row| row.values()).transpose()?.as_ref())))
            })
        };
        let lists: Result<_, _> = (0..self.base + LISTS as i64).map(read).collect();
        self.history.lists =
            lists.map_err(|error| format!("shared: the lists cannot be read: {error}"))?;
        self.history
            .check()
            .map_err(|found| format!("shared: {found}"))
    }
}

pub(super) async fn run(member: Rc<Member>) {
    let cluster = &member.cluster;
    member.catch_up().await;
    while !cluster.is_ending() {
        member.pause(0, 10_000).await;
        let client = Client::new(&member);
        match member.role {
            MemberRole::Replica => client.record(|entry| entry.strict = false),
            _ => member.catch_up().await,
        }
        let (lapses, is_lapsed) = (
            member.lapses(),
            cluster.lapsed.borrow().contains(&member.session),
        );
        let outcome = client.transact().await;
        let (number, txn_index) = (member.session, client.txn_index);
        cluster.note(format_args!("m{number} T{txn_index}: {outcome:?}"));
        let ended = cluster.lists.borrow_mut().next();
        if !matches!(outcome, Err(Failed::Unknown)) {
            client.record(|entry| (entry.committed, entry.ended) = (Some(outcome.is_ok()), ended));
        }
        match outcome {
            Err(Failed::Unknown) => cluster.report.borrow_mut().clients[1] += 1,
            Err(Failed::Canceled) => {}
            Ok(()) => cluster.report.borrow_mut().clients[0] += 1,
            Err(Failed::Read(error @ EngineError::SnapshotTooOld { .. })) => {
                if !is_lapsed && lapses == member.lapses() {
                    cluster.fail(format!("[19] shared: a snapshot was collected: {error}"));
                }
            }
            Err(Failed::Read(error) | Failed::Write(error)) => match error {
                EngineError::Deadlock { .. }
                | EngineError::LockTimeout { .. }
                | EngineError::LockNotAvailable { .. } => {
                    cluster.report.borrow_mut().locks[1] += 1;
                }
                error if matches!(error.class(), ErrorClass::Retry) => {}
                error => cluster.fail(format!("shared: a client gets an error: {error}")),
            },
        }
    }
}

/// Why a transaction failed. Reads and writes are separate, because `SnapshotTooOld` has a different meaning for each.
/// For a write, it is a legitimate error: the engine no longer remembers enough changes to check for conflicts. For a
/// plain read, it means that a page version was garbage collected.
#[derive(Debug)]
enum Failed {
    Read(EngineError),
    Write(EngineError),
    Canceled,
    Unknown,
}

/// A client that runs one transaction. `txn_index` is that transaction's index in the history.
struct Client<'m> {
    member: &'m Member,
    txn_index: usize,
}

impl Client<'_> {
    fn new(member: &Member) -> Client<'_> {
        let mut lists = member.cluster.lists.borrow_mut();
        let began = lists.next();
        let txn_index = lists.history.begin(began);
        Client { member, txn_index }
    }

    fn record(&self, change: impl FnOnce(&mut Transaction)) {
        let mut lists = self.member.cluster.lists.borrow_mut();
        change(&mut lists.history.transactions[self.txn_index]);
    }

    async fn transact(&self) -> Result<(), Failed> {
        let (member, cluster) = (self.member, &self.member.cluster);
        let levels = [
            Isolation::ReadCommitted,
            Isolation::Snapshot,
            Isolation::Serializable,
            Isolation::Serializable,
        ];
        let isolation = *cluster.rng.borrow_mut().pick(&levels);
        let writes = member.role == MemberRole::Worker && cluster.chance(700);
        let begun = member
            .run(|engine| engine.begin_isolated(isolation, writes))
            .await;
        let mut txn = begun.map_err(Failed::Read)?;
        self.record(|entry| {
            entry.serializable = isolation == Isolation::Serializable;
            entry.one_snapshot = isolation != Isolation::ReadCommitted;
        });
        let base = cluster.lists.borrow().base;
        let mut ids: Vec<i64> = (base..base + LISTS as i64).collect();
        cluster.rng.borrow_mut().shuffle(&mut ids);
        for id in ids.into_iter().take(cluster.between(1, 3) as usize) {
            // Sometimes empty the cache and pause, so that the reader has to fetch old page versions, possibly from a
            // new owner.
            if !writes && cluster.chance(100) {
                member.engine.evict_all();
                member.pause(0, 60_000).await;
            }
            self.visit(&mut txn, id, writes && cluster.chance(500))
                .await?;
        }
        if txn.commits_nothing(None) {
            let commit = member.run(|engine| engine.commit(&mut txn, 0, None)).await;
            let commit = commit.map_err(Failed::Write)?;
            return member
                .durable(commit.lsn.max(commit.after))
                .await
                .map_err(Failed::Write);
        }
        // Mark the transaction as in doubt first, because its outcome stays unknown if the process is killed during the
        // commit.
        self.record(|entry| entry.committed = None);
        member
            .forward(txn)
            .await
            .map(drop)
            .map_err(|error| match error {
                Error::Engine(error) => Failed::Write(error),
                Error::Interrupted => Failed::Canceled,
                Error::UnknownCommit => Failed::Unknown,
                error => unreachable!("no commit of these runs fails with {error}"),
            })
    }

    /// Reads a list, and perhaps appends to it.
    async fn visit(&self, txn: &mut Txn, id: i64, appends: bool) -> Result<(), Failed> {
        let (member, cluster) = (self.member, &self.member.cluster);
        let table = member.run(|engine| engine.table_in(txn, TABLE)).await;
        let table = table.map_err(Failed::Read)?.expect("the table exists");
        let key = table.key(&[Value::Int(id)]).map_err(Failed::Read)?;
        member.engine.begin_statement(txn);
        // Always lock the row before an append at READ COMMITTED, where nothing else prevents a lost update.
        let row = if appends && (txn.isolation() == Isolation::ReadCommitted || cluster.chance(300))
        {
            let waiting = if cluster.chance(100) {
                LockWaitPolicy::NoWait
            } else {
                LockWaitPolicy::Wait
            };
            let locked = member.run(|engine| {
                let row = engine.get_for_update(txn, &table, &key, waiting)?;
                row.map(|row| row.values()).transpose()
            });
            locked.await.map_err(Failed::Write)?
        } else {
            let read = member.run(|engine| {
                engine
                    .get(txn, &table, &key)?
                    .map(|row| row.values())
                    .transpose()
            });
            read.await.map_err(Failed::Read)?
        };
        let mut list = parse(row.as_ref());
        self.record(|entry| entry.reads.push((id, list.clone())));
        if list.len() >= LONG {
            let mut lists = cluster.lists.borrow_mut();
            lists.base = lists.base.max(id + 1);
        } else if appends {
            let value = cluster.lists.borrow_mut().next() as i64;
            self.record(|entry| entry.appends.push((id, value)));
            list.push(value);
            let row = vec![Value::Int(id), show(&list)];
            let written = member.run(|engine| engine.upsert(txn, &table, row.clone()));
            written.await.map_err(Failed::Write)?;
        }
        Ok(())
    }
}
