//! Creates and drops tables while rows are written to them. An acknowledged table must exist, with its acknowledged
//! rows, until it is dropped. A dropped table must be gone and its extents freed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::rc::Rc;

use aurora_engine::{EngineError, Mode};
use aurora_page::{DataType, Value};

use super::{check_refusal, first, int, make_table, repeat, rows, schema, upsert};
use crate::database::client::{Actor, Client};
use crate::database::session::{ClientContext, Fail, Task};

const TABLES: u64 = 4;

/// The expected state of a table.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpectedTable {
    /// Whether the table exists. `None` while that is in doubt.
    exists: Option<bool>,
    /// The keys of acknowledged rows. `maybe` has those of in-doubt commits.
    rows: BTreeSet<i64>,
    maybe: BTreeSet<i64>,
}

pub(super) type Tables = Rc<RefCell<BTreeMap<String, ExpectedTable>>>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let known = Tables::default();
    let seen = known.clone();
    let verify = async move |client: &Client| verify(client, &seen).await;
    let mut tasks = vec![first(context, setup, verify)];
    tasks.extend(clients(context, &known, 1..=3));
    tasks
}

/// Starts the clients. Each has its own tables, so it knows their state. They share the catalogue and the extents.
pub(super) fn clients(
    context: &Rc<ClientContext>,
    known: &Tables,
    numbers: RangeInclusive<u32>,
) -> Vec<Task> {
    let known = known.clone();
    let work = async move |actor: &Actor| {
        let name = format!("t{}_{}", actor.number, actor.below(TABLES));
        let client = &actor.connect().await;
        let done = match client.below(10) {
            0..2 => create(client, &known, &name).await,
            2 => remove(client, &known, &name).await,
            3 => sweep(client).await,
            _ => fill(client, &known, &name).await,
        };
        check_refusal(client, &format!("ddl: {name}"), done);
    };
    numbers.map(|n| repeat(context, n, work.clone())).collect()
}

pub(super) async fn setup(client: &Client) -> Result<(), Fail> {
    make_table(client, "other", &[("n", DataType::Int64)]).await?;
    Ok(())
}

async fn create(client: &Client, known: &Tables, name: &str) -> Result<(), Fail> {
    let shape = schema(&[("body", DataType::Text)]);
    let made = client
        .step(|engine| engine.create_table(name, shape.clone(), true, client.now_us()))
        .await?;
    known.borrow_mut().entry(name.to_owned()).or_default();
    let Some(commit) = made.1 else {
        // The table already existed, but its creation may not be durable. Leave its expected state unchanged until a
        // write to it is acknowledged.
        return Ok(());
    };
    let exists = match client.acknowledged(commit).await {
        Ok(_) => Some(true),
        Err(Fail::InDoubt) => None,
        Err(fail) => return Err(fail),
    };
    if let Some(entry) = known.borrow_mut().get_mut(name) {
        entry.exists = exists;
    }
    Ok(())
}

async fn remove(client: &Client, known: &Tables, name: &str) -> Result<(), Fail> {
    let dropped = client
        .step(|engine| engine.drop_table(name, client.now_us()))
        .await;
    let commit = match dropped {
        Ok(Some(commit)) => commit,
        Ok(None) | Err(Fail::Refused(EngineError::UnknownTable { .. })) => {
            return check_missing_table(client, known, name);
        }
        Err(fail) => return Err(fail),
    };
    let done = client.acknowledged(commit).await;
    let mut known = known.borrow_mut();
    let entry = known.entry(name.to_owned()).or_default();
    match done {
        Ok(_) => {
            *entry = ExpectedTable {
                exists: Some(false),
                ..ExpectedTable::default()
            }
        }
        // The drop is in doubt, and so are all of the table's rows.
        Err(_) => {
            entry.exists = None;
            let rows = std::mem::take(&mut entry.rows);
            entry.maybe.extend(rows);
        }
    }
    Ok(())
}

/// Fails the run if the current writer lacks a table that must exist.
fn check_missing_table(client: &Client, known: &Tables, name: &str) -> Result<(), Fail> {
    let exists = known.borrow().get(name).and_then(|known| known.exists);
    if exists == Some(true) && client.is_current() {
        client.fail(format!(
            "[10] ddl: table {name} was created and is not there"
        ));
    }
    Ok(())
}

async fn sweep(client: &Client) -> Result<(), Fail> {
    client
        .step(|engine| engine.sweep(client.now_us()))
        .await
        .map(drop)
}

async fn fill(client: &Client, known: &Tables, name: &str) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let found = client.find_table(&txn, name).await?;
    let Some(table) = found else {
        return check_missing_table(client, known, name);
    };
    let mut ids = BTreeSet::new();
    for _ in 0..client.between(1, 6) {
        let id = client.below(1 << 20) as i64;
        let text = "x".repeat(client.below(120) as usize);
        let row = vec![Value::Int(id), Value::Text(text)];
        upsert(client, &mut txn, &table, row).await?;
        ids.insert(id);
    }
    let done = client.commit(&mut txn, None).await;
    let mut known = known.borrow_mut();
    let entry = known.entry(name.to_owned()).or_default();
    match &done {
        Ok(_) => {
            entry.exists = Some(true);
            entry.rows.extend(ids);
        }
        Err(Fail::InDoubt) => entry.maybe.extend(ids),
        Err(_) => {}
    }
    done.map(drop)
}

pub(super) async fn verify(client: &Client, known: &Tables) -> Result<(), Fail> {
    let known: Vec<_> = known.borrow().clone().into_iter().collect();
    for (name, known) in known {
        let mut txn = client.begin(Mode::ReadWrite).await?;
        let found = client.find_table(&txn, &name).await?;
        if known.exists.is_some_and(|exists| exists != found.is_some()) {
            let (expected, got) = (known.exists, found.is_some());
            client.fail(format!(
                "[10] ddl: table {name}: is there: {got}, expected {expected:?}"
            ));
        }
        let Some(table) = found else { continue };
        let all = rows(client, &txn, &table).await?;
        client.commit(&mut txn, None).await?;
        let ids: BTreeSet<i64> = all.iter().map(|row| int(row, 0)).collect();
        let lost: Vec<_> = known.rows.difference(&ids).take(5).collect();
        let unexpected: Vec<_> = ids
            .iter()
            .filter(|id| !known.rows.contains(id) && !known.maybe.contains(id))
            .take(5)
            .collect();
        if !lost.is_empty() || !unexpected.is_empty() {
            client.fail(format!(
                "[10] ddl: table {name} lacks rows {lost:?} and has rows {unexpected:?} that nobody wrote"
            ));
        }
    }
    Ok(())
}
