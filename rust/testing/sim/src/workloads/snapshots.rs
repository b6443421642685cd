//! Holds snapshots open for seconds during updates, cache eviction and GC. Each must keep returning the same rows.

use std::rc::Rc;

use aurora_engine::Mode;
use aurora_page::{DataType, Value};

use super::{clients, first, make_table, populate, rows, set, table};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

const ROWS: i64 = 60;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let verify = async |client: &Client| hold(client, 1).await;
    let mut tasks = vec![first(context, setup, verify)];
    tasks.extend(clients(context, 1..=2, "snapshots", change));
    let work = async |client: &Client| hold(client, client.between(2, 5)).await;
    tasks.extend(clients(context, 3..=5, "snapshots", work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("n", DataType::Int64), ("pad", DataType::Text)];
    let table = make_table(client, "snapshots", &columns).await?;
    let row = |id| vec![Value::Int(id), Value::Int(0), Value::Text("p".repeat(40))];
    populate(client, &table, (0..ROWS).map(row)).await
}

async fn change(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let table = table(client, &txn, "snapshots").await?;
    for _ in 0..client.between(1, 8) {
        let (id, n) = (
            client.below(ROWS as u64) as i64,
            client.below(1 << 30) as i64,
        );
        set(client, &mut txn, &table, id, Value::Int(n)).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn hold(client: &Client, times: u64) -> Result<(), Fail> {
    let txn = client.begin(Mode::ReadOnly { at: None }).await?;
    let at = txn.snapshot();
    let table = table(client, &txn, "snapshots").await?;
    let before = rows(client, &txn, &table).await?;
    for _ in 0..times {
        client.pause(100_000, 3_000_000).await;
        if client.chance(300) && client.session.alive.get() {
            client.session.engine().evict_all();
        }
        let now = match rows(client, &txn, &table).await {
            // This error is allowed on a superseded writer, because its successor may raise the GC horizon past its
            // snapshots.
            Err(Fail::TooOld) if !client.is_current() => return Ok(()),
            Err(Fail::TooOld) => {
                client.fail(format!("snapshots: {at} was collected while it was open"));
                return Ok(());
            }
            now => now?,
        };
        if now != before {
            let different = before.iter().zip(&now).find(|(a, b)| a != b);
            client.fail(format!(
                "snapshots: the snapshot at {at} has changed: {different:?}"
            ));
            return Ok(());
        }
    }
    Ok(())
}
