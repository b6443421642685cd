//! Inserts, updates and deletes rows of a table with a unique index, while a second index is built and dropped. At
//! every snapshot, each readable index must match the table, and unique values must not repeat. A transaction must see
//! its own changes in both the table and its indexes.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{EngineError, IndexSpec, Isolation, Mode, RangeSpec, Table, TableSpec, Txn};
use aurora_page::{DataType, Value};

use super::{
    check_refusal, clients, first, index_rows, int, level, make_table_with, read_mode, repeat,
    rows, schema, table,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The number of distinct primary keys, and of distinct values for the unique column.
const KEYS: u64 = 400;
const TAGS: u64 = 2_000;
const OWNERS: u64 = 6;

const UNIQUE: &str = "by_tag";
const BUILT: &str = "by_owner";

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let verify = async |client: &Client| {
        let txn = client.begin(Mode::ReadWrite).await?;
        check_rows(client, &txn).await.map(|duplicate| {
            if let Some(what) = duplicate {
                client.fail(what);
            }
        })
    };
    let mut tasks = vec![first(context, setup, verify)];
    let work = async |client: &Client| {
        allow_expected_errors(match client.chance(200) {
            true => read(client).await,
            false => write(client).await,
        })
    };
    tasks.extend(clients(context, 1..=4, "indexes", work));
    tasks.push(repeat(context, 5, async |actor| {
        let client = &actor.connect().await;
        check_refusal(
            client,
            "indexes",
            allow_expected_errors(build(client).await),
        );
        client.pause(50_000, 3_000_000).await;
    }));
    tasks
}

/// Accepts the expected errors: a unique violation, or the absence of the second index.
fn allow_expected_errors(done: Result<(), Fail>) -> Result<(), Fail> {
    match done {
        Err(Fail::Refused(EngineError::DuplicateKey { index, .. })) if index.is_some() => Ok(()),
        Err(Fail::Refused(EngineError::UnknownIndex { index, .. })) if index == BUILT => Ok(()),
        done => done,
    }
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("owner", DataType::Int64), ("tag", DataType::Int64)];
    let spec = TableSpec {
        indexes: vec![IndexSpec::by(UNIQUE, &[(2, false)], true)],
        ..TableSpec::new(schema(&columns))
    };
    make_table_with(client, "items", spec).await.map(drop)
}

/// Upserts, updates or deletes a few rows.
async fn write(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin_isolated(level(client)).await?;
    let items = table(client, &txn, "items").await?;
    for _ in 0..client.between(1, 12) {
        let id = client.below(KEYS) as i64;
        let owner = Value::Int(client.below(OWNERS) as i64);
        let tag = Value::Int(client.below(TAGS) as i64);
        let key = items.key(&[Value::Int(id)]).map_err(Fail::Refused)?;
        let what = client.below(10);
        client
            .step(|engine| match what {
                0..2 => engine.delete(&mut txn, &items, &key).map(drop),
                2..4 => {
                    let changes = vec![(1, owner.clone())];
                    engine.update(&mut txn, &items, &key, changes).map(drop)
                }
                4..6 => {
                    let changes = vec![(1, owner.clone()), (2, tag.clone())];
                    engine.update(&mut txn, &items, &key, changes).map(drop)
                }
                _ => {
                    let row = vec![Value::Int(id), owner.clone(), tag.clone()];
                    engine.upsert(&mut txn, &items, row)
                }
            })
            .await?;
        if client.chance(100) {
            client.pause(100, 20_000).await;
        }
    }
    // Uncommitted writes may violate uniqueness, but the indexes must still match the table.
    if client.chance(200) && txn.isolation() != Isolation::ReadCommitted {
        compare(client, &txn, &items).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn read(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(read_mode(client)).await?;
    let duplicate = check_rows(client, &txn).await?;
    // Commit before reporting a violation. The snapshot may include commits that are not durable yet, and the commit
    // waits for them.
    client.commit(&mut txn, None).await?;
    if let Some(what) = duplicate {
        client.fail(what);
    }
    Ok(())
}

/// Compares all indexes with the table. Returns a message if a unique value occurs twice.
async fn check_rows(client: &Client, txn: &Txn) -> Result<Option<String>, Fail> {
    let items = table(client, txn, "items").await?;
    let all = compare(client, txn, &items).await?;
    let mut tags = BTreeMap::new();
    for row in &all {
        if let Some(other) = tags.insert(int(row, 2), int(row, 0)) {
            let (at, tag, id) = (txn.snapshot(), int(row, 2), int(row, 0));
            let what = format!("indexes: at {at} rows {other} and {id} both have tag {tag}");
            return Ok(Some(what));
        }
    }
    Ok(None)
}

/// Checks that each readable index matches the table. Returns the table's rows.
async fn compare(client: &Client, txn: &Txn, items: &Arc<Table>) -> Result<Vec<Vec<Value>>, Fail> {
    let all = rows(client, txn, items).await?;
    for name in [UNIQUE, BUILT] {
        // Look the index up again, because taking a lock may have advanced the transaction's snapshot.
        let opened = client
            .step(|engine| {
                let index = engine.index_at(txn, items, name)?;
                engine.index_range(txn, items, &index, RangeSpec::default())
            })
            .await;
        let cursor = match opened {
            // The index does not exist at this snapshot, or is not ready.
            Err(Fail::Refused(EngineError::UnknownIndex { .. })) if name == BUILT => continue,
            opened => opened?,
        };
        let found = index_rows(client, txn, cursor).await?;
        let mut expected = all.clone();
        let descends = name == BUILT;
        expected.sort_by_key(|row| match descends {
            true => (int(row, 1), -int(row, 2), int(row, 0)),
            false => (int(row, 2), int(row, 0), 0),
        });
        if found != expected {
            let at = txn.snapshot();
            let missing: Vec<_> = expected.iter().filter(|row| !found.contains(row)).collect();
            let unexpected: Vec<_> = found.iter().filter(|row| !expected.contains(row)).collect();
            client.fail(format!(
                "indexes: at {at} {name} has {} rows and the table {}: it lacks {missing:?} and has {unexpected:?}",
                found.len(), expected.len()
            ));
        }
    }
    Ok(all)
}

/// Builds the second index online, or drops it. Some builds are aborted or left unfinished.
async fn build(client: &Client) -> Result<(), Fail> {
    let txn = client.begin(Mode::ReadWrite).await?;
    let items = table(client, &txn, "items").await?;
    drop(txn);
    let now = || client.now_us();
    if items.index(BUILT).is_some() {
        return drop_built(client, &items).await;
    }
    let spec = IndexSpec::by(BUILT, &[(1, false), (2, true)], false);
    let begun = client
        .step(|engine| engine.begin_index(&items, &spec, now()))
        .await;
    let mut build = match begun {
        // This client left an earlier build unfinished, so drop that index.
        Err(Fail::Refused(EngineError::IndexExists { .. })) => {
            return drop_built(client, &items).await;
        }
        begun => begun?,
    };
    let aborts = client.chance(200);
    loop {
        let progress = client
            .step(|engine| engine.index_step(&mut build, now()))
            .await?;
        if progress.done {
            break;
        }
        if aborts && client.chance(300) {
            let commit = client
                .step(|engine| engine.abandon_index(&build, now()))
                .await?;
            client.note(format_args!("aborts a build after {} rows", progress.rows));
            return client.confirm(commit).await;
        }
        client.pause(100, 60_000).await;
    }
    let (_, commit) = client
        .step(|engine| engine.finish_index(&build, now()))
        .await?;
    client.note(format_args!("has built an index"));
    client.confirm(commit).await
}

async fn drop_built(client: &Client, items: &Arc<Table>) -> Result<(), Fail> {
    let dropped = client
        .step(|engine| engine.drop_index(items, BUILT, client.now_us()))
        .await?;
    client.confirm(dropped).await
}
