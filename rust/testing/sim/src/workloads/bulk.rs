//! Runs transactions that change so many rows that they spill to temporary files. Small transactions, reads on replicas
//! and failovers happen concurrently.
//!
//! Every transaction keeps the sum of all amounts at zero, so a reader that sees part of a commit, or a commit that
//! overwrites another, is detected. The index must have the table's rows. A writer must read its own changes, also after
//! a rollback to a savepoint.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{IndexSpec, Isolation, Mode, Table, TableSpec, Txn};
use aurora_page::{DataType, Value};

use super::{
    allow_read_only, clients, delete, first, int, make_table_with, rows, rows_by_index, schema,
    seeded_row, seeds, table, upsert,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

const TABLE: &str = "bulk";
const IDS: u64 = 400;

/// The amount of each row, by id.
type Amounts = BTreeMap<i64, i64>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let mut tasks = vec![first(context, setup, check)];
    let work = async |client: &Client| {
        client.pause(100_000, 600_000).await;
        allow_read_only(match client.number {
            1 | 2 => write(client, 80).await,
            3 | 4 => write(client, 1).await,
            _ => check(&client.on_random_engine()).await,
        })
    };
    tasks.extend(clients(context, 1..=6, TABLE, work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("amount", DataType::Int64), ("body", DataType::Bytes)];
    let mut spec = TableSpec::new(schema(&columns));
    spec.indexes
        .push(IndexSpec::by("by_amount", &[(1, false)], false));
    make_table_with(client, TABLE, spec).await.map(drop)
}

/// The filler of a row. One in 64 needs overflow pages.
fn body(id: i64, amount: i64) -> Vec<u8> {
    let length = match (id + amount).rem_euclid(64) {
        0 => 3_000,
        short => short as usize,
    };
    vec![amount as u8; length]
}

/// Reads the table, and compares it with its index.
async fn read(client: &Client, txn: &Txn, table: &Arc<Table>) -> Result<Amounts, Fail> {
    let (all, at) = (rows(client, txn, table).await?, txn.snapshot());
    let amounts = seeds(client, (all, at), (TABLE, body)).await?;
    let indexed = rows_by_index(client, txn, table).await?;
    let mut expected = Vec::from_iter(amounts.iter().map(|(id, amount)| (*amount, *id)));
    expected.sort_unstable();
    let entry = |row: &Vec<Value>| (int(row, 1), int(row, 0));
    if !indexed.iter().map(entry).eq(expected) {
        client.fail(format!("bulk: the index differs from the table at {at}"));
    }
    let sum: i64 = amounts.values().sum();
    if sum != 0 {
        client.fail(format!("[6] bulk: the sum is {sum} at {at}"));
    }
    Ok(amounts)
}

async fn check(client: &Client) -> Result<(), Fail> {
    // Skip a lagging replica that has not applied the setup yet.
    if client.session.engine().readable() < client.context.ready_at.get() {
        return Ok(());
    }
    let txn = client.begin(Mode::ReadOnly { at: None }).await?;
    let table = table(client, &txn, TABLE).await?;
    read(client, &txn, &table).await.map(drop)
}

/// Changes up to three overlapping ranges of at most `width` rows each.
async fn write(client: &Client, width: u64) -> Result<(), Fail> {
    let mut txn = client.begin_isolated(Isolation::Snapshot).await?;
    let table = table(client, &txn, TABLE).await?;
    let all = rows(client, &txn, &table).await?;
    let mut amounts = Amounts::from_iter(all.iter().map(|row| (int(row, 0), int(row, 1))));
    client.pause(0, 200_000).await;
    let base = client.below(IDS);
    for _ in 0..client.between(1, width.min(3)) {
        let saved = client
            .chance(300)
            .then(|| (txn.savepoint(None), amounts.clone()));
        let first = (base + client.below(width)) as i64;
        let last = first + client.between(1, width) as i64;
        change_range(client, &mut txn, &table, (first, last), &mut amounts).await?;
        if let Some((savepoint, before)) = saved {
            txn.rollback_to(savepoint.map_err(Fail::Refused)?)
                .map_err(Fail::Refused)?;
            amounts = before;
        }
    }
    if client.chance(300) && read(client, &txn, &table).await? != amounts {
        client.fail("bulk: a transaction does not read its own changes".into());
    }
    client.commit(&mut txn, None).await.map(drop)
}

/// Deletes or overwrites the rows `first..last`, then sets row `last` so that the sum of all amounts is unchanged.
async fn change_range(
    client: &Client,
    txn: &mut Txn,
    table: &Arc<Table>,
    (first, last): (i64, i64),
    amounts: &mut Amounts,
) -> Result<(), Fail> {
    let (deletes, mut balance) = (client.chance(300), 0);
    for id in first..=last {
        let before = amounts.remove(&id);
        balance += before.unwrap_or(0);
        if deletes && id != last {
            if before.is_some() {
                delete(client, txn, table, id).await?;
            }
            continue;
        }
        let amount = match id == last {
            true => balance,
            false => client.below(2_000) as i64 - 1_000,
        };
        balance -= amount;
        amounts.insert(id, amount);
        upsert(client, txn, table, seeded_row(id, amount, body)).await?;
    }
    Ok(())
}
