//! Sessions read through the reader endpoint (the load balancer for replicas) during failovers. Meanwhile, other
//! clients run the `bank` workload and append to a journal table.
//!
//! The journal only grows, and so fills segments. Whichever engine answers, a session must never see the journal
//! shrink, and the bank's total must be constant.

use std::cell::Cell;
use std::rc::Rc;

use aurora_control::load_balancing::ReadSession;
use aurora_engine::{Isolation, Mode};
use aurora_page::{DataType, Value};
use aurora_proto::Volume;

use super::{allow_read_only, bank, clients, first, get, int, make_table, table, upsert};
use crate::database::client::Client;
use crate::database::reader_endpoint::{Connection, Endpoint};
use crate::database::session::{ClientContext, Fail, Task};
use crate::managed::Occurrence;

/// The key of the row that stores the journal's length.
const HEAD: i64 = 0;

/// The newest state that a session has read. It survives failovers.
#[derive(Default)]
struct LastRead {
    session: ReadSession,
    /// The journal length last read, which must never decrease.
    length: Cell<i64>,
}

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let mut tasks = vec![first(context, setup, bank::check_rows)];
    let write = async |client: &Client| {
        allow_read_only(match client.number {
            1 => bank::transfer(client).await,
            _ => append(client).await,
        })
    };
    tasks.extend(clients(context, 1..=2, "endpoints", write));
    let endpoint = Rc::new(Endpoint::default());
    for number in 3..=6 {
        let (endpoint, last_read) = (endpoint.clone(), Rc::new(LastRead::default()));
        let work = async move |client: &Client| {
            let reader = client.on_engine(endpoint.pick(client));
            allow_read_only(view(&reader, &last_read).await)
        };
        tasks.extend(clients(context, number..=number, "endpoints", work));
    }
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    bank::setup(client).await?;
    let columns = [("length", DataType::Int64), ("body", DataType::Bytes)];
    let made = make_table(client, "journal", &columns);
    made.await.map(drop)
}

/// Appends a journal entry. Some entries span several pages.
async fn append(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let journal = table(client, &txn, "journal").await?;
    let head = get(client, &txn, &journal, HEAD).await?;
    let length = head.map_or(0, |row| int(&row, 1)) + 1;
    let bytes = match client.chance(300) {
        true => client.below(4 * client.session.volume.geometry().page_bytes as u64),
        false => 0,
    };
    for (id, bytes) in [(HEAD, 0), (length, bytes as usize)] {
        let body = Value::Bytes(vec![length as u8; bytes]);
        let row = vec![Value::Int(id), Value::Int(length), body];
        upsert(client, &mut txn, &journal, row).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

/// Waits until the engine reaches the session's LSN, as Python's `Endpoint` does. Returns false if the engine or the
/// run ends first.
async fn catch_up(client: &Client, last_read: &LastRead) -> bool {
    let engine = client.session.engine();
    let seen = last_read.session.owed(client.session.volume.vdl());
    if engine.readable() < seen {
        client.count(Occurrence::SessionWaited);
    }
    while engine.readable() < seen.max(client.context.ready_at.get()) {
        client.sleep(20_000).await;
        let is_gone = engine.is_crashed() || !Rc::ptr_eq(&engine, &client.session.engine());
        if is_gone || !client.session.alive.get() || client.ending() {
            return false;
        }
    }
    true
}

async fn view(client: &Client, last_read: &LastRead) -> Result<(), Fail> {
    if !catch_up(client, last_read).await {
        return Ok(());
    }
    let _open = Connection::new(client.session.engine());
    let txn = client.begin_at(Isolation::Snapshot, false).await?;
    last_read.session.saw(txn.snapshot());
    let journal = table(client, &txn, "journal").await?;
    let head = get(client, &txn, &journal, HEAD).await?;
    let length = head.map_or(0, |row| int(&row, 1));
    let before = last_read.length.replace(length);
    if length < before {
        let engine = client.session.engine();
        client.fail(format!(
            "endpoints: a session goes back, from {before} entries to {length} of {engine:?}"
        ));
    }
    // Keep the transaction open for a while, so that readers overlap and the replicas' connection counts differ.
    client.pause(1_000, 200_000).await;
    bank::check_in(client, &txn).await
}
