//! Bulk loads and DDL during failovers, with readers on the replicas.
//!
//! The invariants of `load` and `ddl` must hold across writers. A replica's tables and rows must equal the writer's at
//! the same LSN.

use std::rc::Rc;

use aurora_engine::{Isolation, Mode};

use super::{clients, ddl, first, load, rows};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The ids of the DDL clients and the readers. Lower ids belong to the load workload.
const DDL_CLIENTS: std::ops::RangeInclusive<u32> = 6..=7;
const READERS: std::ops::RangeInclusive<u32> = 11..=12;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let (loaded, made) = (load::Shared::default(), ddl::Tables::default());
    let (seen_loaded, seen_made) = (loaded.clone(), made.clone());
    let verify = async move |client: &Client| {
        load::verify(client, &seen_loaded).await?;
        ddl::verify(client, &seen_made).await
    };
    let mut tasks = vec![first(context, ddl::setup, verify)];
    tasks.extend(load::clients(context, &loaded));
    tasks.extend(ddl::clients(context, &made, DDL_CLIENTS));
    tasks.extend(clients(context, READERS, "followed", compare));
    tasks
}

/// Reads a table on a random engine and compares it with the writer's at the same LSN.
async fn compare(client: &Client) -> Result<(), Fail> {
    let reader = client.on_random_engine();
    // Skip a lagging replica that has not applied the workload's setup yet.
    if reader.session.engine().readable() < client.context.ready_at.get() {
        return Ok(());
    }
    let name = reader.session.engine().name.clone();
    // The open transaction protects its snapshot from GC.
    let txn = reader.begin_at(Isolation::Snapshot, false).await?;
    let at = txn.snapshot();
    let on_reader = reader.step(|engine| engine.tables(at)).await?;
    let on_writer = client.step(|engine| engine.tables(at)).await?;
    if on_reader != on_writer {
        client.fail(format!(
            "followed: {name} shows the tables {on_reader:?} at {at}, and the writer has {on_writer:?}"
        ));
        return Ok(());
    }
    let Some(table) = on_reader.get(client.below(on_reader.len() as u64) as usize) else {
        return Ok(());
    };
    let on_reader = rows(&reader, &txn, table).await?;
    let same = Mode::ReadOnly { at: Some(at) };
    let at_writer = client.begin(same).await?;
    let on_writer = rows(client, &at_writer, table).await?;
    if on_reader != on_writer {
        let (on_reader, on_writer) = (on_reader.len(), on_writer.len());
        client.fail(format!(
            "followed: {name} shows {on_reader} rows of {} at {at}, and the writer has {on_writer}, or others",
            table.name
        ));
    }
    Ok(())
}
