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
use crate::database::session::{Client, ClientContext, Fail, Session, Task};

/// The number of clients that check read-your-writes, each on its own row.
const OWNERS: i64 = 2;
/// The maximum number of polls while a reader waits for a replica.
const POLLS_MAX: u32 = 40;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let counts = register::Counts::default();
    let seen = counts.clone();
    let verify = async move |client: &Client, session: &Rc<Session>| {
        bank::check_rows(client, session).await?;
        register::verify(client, session, &seen).await
    };
    let mut tasks = vec![first(context, setup, verify)];
    let work = async |client: &Client, session: &Rc<Session>| {
        allow_read_only(match client.number {
            1..=3 if client.chance(100) => {
                bank::transfer(client, &random_session(client, session)).await
            }
            1..=3 => bank::transfer(client, session).await,
            6..=7 => check_rows(client, &random_session(client, session)).await,
            owner => read_own(client, session, i64::from(owner) - 8).await,
        })
    };
    tasks.extend(clients(context, 1..=3, "replicas", work));
    tasks.extend((4..=5).map(|number| register::incrementer(context, number, 'r', &counts)));
    tasks.extend(clients(context, 6..=7 + OWNERS as u32, "replicas", work));
    tasks
}

/// A session on a random engine of the same instance.
fn random_session(client: &Client, session: &Rc<Session>) -> Rc<Session> {
    session.by(client.below(session.members.count() as u64) as usize)
}

async fn setup(client: &Client, session: &Rc<Session>) -> Result<(), Fail> {
    bank::setup(client, session).await?;
    register::setup(client, session).await?;
    let columns = [("n", DataType::Int64)];
    let own = make_table(client, session, "own", &columns).await?;
    let row = |id| vec![Value::Int(id), Value::Int(0)];
    populate(client, session, &own, (0..OWNERS).map(row)).await
}

/// Checks the bank on the session's engine, and that the snapshot is durable.
async fn check_rows(client: &Client, session: &Rc<Session>) -> Result<(), Fail> {
    // Skip a lagging replica that has not applied the workload's setup yet.
    if session.engine().readable() < client.context.ready_at.get() {
        return Ok(());
    }
    let txn = client.begin_at(session, Isolation::Snapshot, false).await?;
    let vdl = aurora_proto::Volume::vdl(&*session.volume);
    if txn.snapshot() > vdl {
        let at = txn.snapshot();
        client.fail(format!(
            "[15] replicas: a reader reads at {at}, above the VDL {vdl}"
        ));
    }
    bank::check_in(client, session, &txn).await
}

/// Checks read-your-writes: updates a row, then reads it on a random engine that has reached the commit.
async fn read_own(client: &Client, session: &Rc<Session>, id: i64) -> Result<(), Fail> {
    let mut txn = client.begin(session, Mode::ReadWrite).await?;
    let own = table(client, session, &txn, "own").await?;
    let row = get(client, session, &txn, &own, id).await?;
    let n = row.map_or(i64::MIN, |row| int(&row, 1)).wrapping_add(1);
    set(client, session, &mut txn, &own, id, Value::Int(n)).await?;
    let commit = client.commit(session, &mut txn, None).await?;
    let reader = random_session(client, session);
    for _ in 0..POLLS_MAX {
        if !session.alive.get() {
            return Ok(());
        }
        if reader.engine().readable() >= commit.lsn {
            break;
        }
        client.pause(500, 20_000).await;
    }
    if reader.engine().readable() < commit.lsn {
        return Ok(());
    }
    let txn = client.begin_at(&reader, Isolation::Snapshot, false).await?;
    let own = table(client, &reader, &txn, "own").await?;
    let found = get(client, &reader, &txn, &own, id).await?;
    let found = found.map_or(i64::MIN, |row| int(&row, 1));
    if found != n {
        let (at, name) = (txn.snapshot(), &reader.engine().name);
        let lsn = commit.lsn;
        client.fail(format!(
            "replicas: row {id} is {found} at {at} of {name}, and {n} was committed at {lsn}"
        ));
    }
    Ok(())
}
