//! Reads and writes while the volume is backtracked. Clients record each commit as soon as it has an LSN. At any
//! snapshot, the table must equal a replay of the recorded commits on the writer's timeline up to that LSN.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_engine::{Mode, Txn};
use aurora_page::{DataType, Lsn, Value};
use aurora_redo::History;

use super::{clients, delete, first, int, make_table, read_mode, rows, table, upsert};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};
use crate::simulation::ORIGIN;

const ROWS: u64 = 80;
const NAME: &str = "undo";

/// A row's key and its value after a commit. `None` means deleted.
type RowChange = (i64, Option<i64>);
/// Every commit that was assigned an LSN, on any timeline.
type CommitLog = Rc<RefCell<BTreeMap<Lsn, Vec<RowChange>>>>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let done = CommitLog::default();
    let seen = done.clone();
    let verify = async move |client: &Client| check_rows(client, &seen).await;
    let mut tasks = vec![first(context, setup, verify)];
    let work = async move |client: &Client| match client.number {
        1..4 => change(client, &done).await,
        _ => check_rows(client, &done).await,
    };
    tasks.extend(clients(context, 1..=5, "undo", work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("n", DataType::Int64), ("pad", DataType::Text)];
    make_table(client, NAME, &columns).await?;
    Ok(())
}

async fn change(client: &Client, done: &CommitLog) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let table = table(client, &txn, NAME).await?;
    let mut changes: BTreeMap<i64, Option<i64>> = BTreeMap::new();
    for _ in 0..client.between(1, 6) {
        let id = client.below(ROWS) as i64;
        if changes.contains_key(&id) {
            continue;
        }
        let n = (!client.chance(250)).then(|| client.below(1 << 40) as i64);
        match n {
            Some(n) => {
                let pad = "u".repeat(client.below(60) as usize);
                let row = vec![Value::Int(id), Value::Int(n), Value::Text(pad)];
                upsert(client, &mut txn, &table, row).await?;
            }
            None => {
                let existed = delete(client, &mut txn, &table, id).await?;
                if !existed {
                    continue;
                }
            }
        }
        changes.insert(id, n);
    }
    let commit = client
        .step(|engine| engine.commit(&mut txn, client.now_us(), None))
        .await?;
    if !changes.is_empty() {
        let changes = changes.into_iter().collect();
        done.borrow_mut().insert(commit.lsn, changes);
    }
    client.acknowledged(commit).await.map(drop)
}

async fn check_rows(client: &Client, done: &CommitLog) -> Result<(), Fail> {
    let mut txn = client.begin(read_mode(client)).await?;
    let table = table(client, &txn, NAME).await?;
    let all = rows(client, &txn, &table).await?;
    let found: BTreeMap<i64, i64> = all.iter().map(|row| (int(row, 0), int(row, 1))).collect();
    let (at, expected) = expected(&txn, &client.session.history, done);
    client.commit(&mut txn, None).await?;
    if found != expected {
        let history = &client.session.history;
        client.fail(format!(
            "[3] undo: at {at} of {history} the table holds {found:?}, and {expected:?} happened"
        ));
    }
    Ok(())
}

/// The expected rows at a transaction's snapshot.
fn expected(txn: &Txn, history: &History, done: &CommitLog) -> (Lsn, BTreeMap<i64, i64>) {
    let at = txn.snapshot();
    let mut rows = BTreeMap::new();
    for (lsn, changes) in done.borrow().range(..=at) {
        if !history.contains(ORIGIN, *lsn) {
            continue;
        }
        for (id, n) in changes {
            match n {
                Some(n) => rows.insert(*id, *n),
                None => rows.remove(id),
            };
        }
    }
    (at, rows)
}
