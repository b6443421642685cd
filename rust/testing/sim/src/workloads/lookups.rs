//! Lookups in a table that exceeds the buffer pool, so that they read excerpts from the disk cache. Each must give the
//! same rows as a scan of whole leaves at the same snapshot.

use std::ops::Bound;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{Isolation, Mode, RangeSpec, RowView, Table, Txn};
use aurora_page::{DataType, Value};

use super::{
    allow_read_only, clients, first, get, int, make_table, populate, rows, rows_in, seeded_row,
    table, values, write_random_version,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The rows fill about twice as many leaves as the smallest buffer pool holds.
const ROWS: u64 = 1800;
const LOOKUPS: usize = 150;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let work = async |client: &Client| match client.number {
        1 | 2 => allow_read_only(write(client).await),
        _ => check(&client.on_random_engine()).await,
    };
    let mut tasks = vec![first(context, setup, check)];
    tasks.extend(clients(context, 1..=4, "lookups", work));
    tasks
}

fn body(id: i64, seed: i64) -> Vec<u8> {
    vec![(id ^ seed) as u8; 200 + (seed % 100) as usize]
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("seed", DataType::Int64), ("body", DataType::Bytes)];
    let items = make_table(client, "items", &columns).await?;
    let row = |id| seeded_row(id, id, body);
    for from in (0..ROWS as i64).step_by(300) {
        populate(client, &items, (from..from + 300).map(row)).await?;
    }
    Ok(())
}

/// Changes adjacent rows, so that most leaves stay as they are for long enough to be cut.
async fn write(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let (items, from) = (table(client, &txn, "items").await?, client.below(ROWS));
    for id in from..from + client.between(1, 8) {
        write_random_version(client, &mut txn, &items, id as i64, body).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn check(client: &Client) -> Result<(), Fail> {
    // Skip a lagging replica that has not applied the workload's setup yet.
    if client.session.engine().readable() < client.context.ready_at.get() {
        return Ok(());
    }
    let txn = client.begin_at(Isolation::Snapshot, false).await?;
    let (items, mut found) = (table(client, &txn, "items").await?, Vec::new());
    for _ in 0..LOOKUPS {
        found.push(look_up(client, &txn, &items).await?);
        client.pause(0, 6_000).await;
    }
    let all = rows(client, &txn, &items).await?;
    for (wanted, got) in found {
        let from = |id: i64| &all[all.partition_point(|row| int(row, 0) < id)..];
        let row_of = |id: &i64| from(*id).first().filter(|row| int(row, 0) == *id);
        let expected: Vec<Vec<Value>> = match &wanted {
            Wanted::Ids(ids) => ids.iter().filter_map(row_of).cloned().collect(),
            Wanted::From(id, limit) => from(*id).iter().take(*limit).cloned().collect(),
        };
        if got != expected {
            let versions = |rows: &[Vec<Value>]| {
                Vec::from_iter(rows.iter().map(|row| (int(row, 0), int(row, 1))))
            };
            let (at, got, expected) = (txn.snapshot(), versions(&got), versions(&expected));
            client.fail(format!(
                "lookups: {wanted:?} at {at} gives {got:?}, and a scan {expected:?}"
            ));
        }
    }
    Ok(())
}

#[derive(Debug)]
enum Wanted {
    /// The rows with these ascending ids.
    Ids(Vec<i64>),
    /// So many rows from this id on.
    From(i64, usize),
}

/// Makes a random lookup of one row, of several, or of a short range.
async fn look_up(
    client: &Client,
    txn: &Txn,
    items: &Arc<Table>,
) -> Result<(Wanted, Vec<Vec<Value>>), Fail> {
    let key = |id: i64| items.key(&[Value::Int(id)]).expect("a valid key");
    let (id, mut got) = (client.below(ROWS) as i64, Vec::new());
    let wanted = match client.below(3) {
        0 => {
            got.extend(get(client, txn, items, id).await?);
            Wanted::Ids(vec![id])
        }
        1 => {
            let stride = client.between(1, 50) as i64;
            let ids = Vec::from_iter((0..4).map(|step| id + step * stride));
            let keys = Vec::from_iter(ids.iter().copied().map(key));
            let mut found: Vec<Option<RowView>> = Vec::new();
            (client.step(|engine| engine.get_many(txn, items, &keys, &mut found))).await?;
            let found = Vec::from_iter(found.into_iter().flatten());
            got = client.step(|_| values(found.clone())).await?;
            Wanted::Ids(ids)
        }
        _ => {
            let limit = client.between(1, 10) as usize;
            let range = RangeSpec {
                low: Bound::Included(key(id)),
                limit: Some(limit),
                ..RangeSpec::default()
            };
            got = rows_in(client, txn, items, range).await?;
            Wanted::From(id, limit)
        }
    };
    Ok((wanted, got))
}
