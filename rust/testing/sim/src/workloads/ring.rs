//! Rows that form a circular linked list. Each transaction swaps two neighbours, which changes three rows. Every
//! snapshot must show a single ring of all rows.

use std::rc::Rc;

use aurora_page::{DataType, Value};

use super::{
    clients, first, get_for_write, int, level, make_table, populate, read_mode, rows, set, table,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

const ROWS: i64 = 40;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let mut tasks = vec![first(context, setup, check_rows)];
    let work = async |client: &Client| match client.chance(250) {
        true => check_rows(client).await,
        false => swap(client).await,
    };
    tasks.extend(clients(context, 1..=4, "ring", work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let table = make_table(client, "ring", &[("next", DataType::Int64)]).await?;
    let row = |id| vec![Value::Int(id), Value::Int((id + 1) % ROWS)];
    populate(client, &table, (0..ROWS).map(row)).await
}

async fn swap(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin_isolated(level(client)).await?;
    let ring = table(client, &txn, "ring").await?;
    let a = client.below(ROWS as u64) as i64;
    let mut ids = [a, 0, 0, 0];
    for n in 1..4 {
        let row = get_for_write(client, &mut txn, &ring, ids[n - 1]).await?;
        let Some(row) = row else {
            client.fail(format!(
                "ring: row {} is not there at {}",
                ids[n - 1],
                txn.snapshot()
            ));
            return Ok(());
        };
        ids[n] = int(&row, 1);
        if client.chance(200) {
            client.pause(1_000, 50_000).await;
        }
    }
    let [a, b, c, d] = ids;
    for (id, next) in [(a, c), (c, b), (b, d)] {
        set(client, &mut txn, &ring, id, Value::Int(next)).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn check_rows(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(read_mode(client)).await?;
    let ring = table(client, &txn, "ring").await?;
    let all = rows(client, &txn, &ring).await?;
    let at = txn.snapshot();
    // Commit before checking the rows. The snapshot may include commits that are not durable yet, and the commit waits
    // for them.
    client.commit(&mut txn, None).await?;
    let next = |id: i64| all.get(id as usize).map_or(-1, |row| int(row, 1));
    let (mut id, mut steps) = (0, 0);
    while steps < ROWS && (0..ROWS).contains(&id) {
        id = next(id);
        steps += 1;
        if id == 0 {
            break;
        }
    }
    if all.len() as i64 != ROWS || id != 0 || steps != ROWS {
        client.fail(format!(
            "[6] ring: at {at} the ring closes after {steps} of {ROWS} steps at row {id}, with {} rows: a transaction happened in part, or one change was lost",
            all.len()
        ));
    }
    Ok(())
}
