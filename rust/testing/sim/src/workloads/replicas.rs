//! The bank and counter workloads during failovers, with readers on the replicas.
//!
//! Every replica must show a constant total and a matching balance index. A client that waits for a replica to reach
//! its commit LSN must read its own write. Increments happen exactly once across writers, and replicas reject writes.

use std::rc::Rc;

use aurora_engine::{Isolation, Mode};
use aurora_page::{DataType, Value};

use super::{
    allow_read_only, bank, clients, first, get, int, make_table, populate, register, set, table,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The number of clients that check read-your-writes, each on its own row.
const READ_YOUR_WRITES_CLIENTS: i64 = 2;
/// The maximum number of polls while a reader waits for a replica.
const POLLS_MAX: u32 = 40;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let counts = register::Counts::default();
    let seen = counts.clone();
    let verify = async move |client: &Client| {
        bank::check_rows(client).await?;
        register::verify(client, &seen).await
    };
    let mut tasks = vec![first(context, setup, verify)];
    let work = async |client: &Client| {
        allow_read_only(match client.number {
            1..=3 if client.chance(100) => bank::transfer(&client.on_random_engine()).await,
            1..=3 => bank::transfer(client).await,
            6..=7 => check_rows(&client.on_random_engine()).await,
            owner => read_own(client, i64::from(owner) - 8).await,
        })
    };
    tasks.extend(clients(context, 1..=3, "replicas", work));
    tasks.extend((4..=5).map(|number| register::incrementer(context, number, 'r', &counts)));
    tasks.extend(clients(
        context,
        6..=7 + READ_YOUR_WRITES_CLIENTS as u32,
        "replicas",
        work,
    ));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    bank::setup(client).await?;
    register::setup(client).await?;
    let columns = [("n", DataType::Int64)];
    let own = make_table(client, "own", &columns).await?;
    let row = |id| vec![Value::Int(id), Value::Int(0)];
    populate(client, &own, (0..READ_YOUR_WRITES_CLIENTS).map(row)).await
}

/// Checks the bank on the session's engine, and that the snapshot is durable.
async fn check_rows(client: &Client) -> Result<(), Fail> {
    // Skip a lagging replica that has not applied the workload's setup yet.
    if client.session.engine().readable() < client.context.ready_at.get() {
        return Ok(());
    }
    let txn = client.begin_at(Isolation::Snapshot, false).await?;
    let vdl = aurora_proto::Volume::vdl(&*client.session.volume);
    if txn.snapshot() > vdl {
        let at = txn.snapshot();
        client.fail(format!(
            "[15] replicas: a reader reads at {at}, above the VDL {vdl}"
        ));
    }
    bank::check_in(client, &txn).await
}

/// Checks read-your-writes: updates a row, then reads it on a random engine that has reached the commit.
async fn read_own(client: &Client, id: i64) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let own = table(client, &txn, "own").await?;
    let row = get(client, &txn, &own, id).await?;
    let n = row.map_or(i64::MIN, |row| int(&row, 1)).wrapping_add(1);
    set(client, &mut txn, &own, id, Value::Int(n)).await?;
    let commit = client.commit(&mut txn, None).await?;
    let reader = client.on_random_engine();
    for _ in 0..POLLS_MAX {
        if !client.session.alive.get() {
            return Ok(());
        }
        if reader.session.engine().readable() >= commit.lsn {
            break;
        }
        client.pause(500, 20_000).await;
    }
    if reader.session.engine().readable() < commit.lsn {
        return Ok(());
    }
    let txn = reader.begin_at(Isolation::Snapshot, false).await?;
    let own = table(&reader, &txn, "own").await?;
    let found = get(&reader, &txn, &own, id).await?;
    let found = found.map_or(i64::MIN, |row| int(&row, 1));
    if found != n {
        let (at, name) = (txn.snapshot(), &reader.session.engine().name);
        let lsn = commit.lsn;
        client.fail(format!(
            "replicas: row {id} is {found} at {at} of {name}, and {n} was committed at {lsn}"
        ));
    }
    Ok(())
}
