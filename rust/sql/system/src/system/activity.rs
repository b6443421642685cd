//! `pg_stat_activity`: the clients of this instance, and what they wait for.

use aurora_datum::Datum;
use aurora_session::Awaited;

use super::directory::{Directory, FIRST_VIEW};
use super::monitoring::{Locks, may_watch};
use super::rows::{Declaration, Rows, empty, relation, row};
use crate::client::{Activity, without_passwords};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    // The executor has the locks, so it calls `activity_rows`.
    empty(FIRST_VIEW + 450, "pg_stat_activity",
        "datid:oid datname:name pid:int4 leader_pid:int4 usesysid:oid usename:name application_name:text \
         client_addr:text client_hostname:text client_port:int4 backend_start:timestamptz xact_start:timestamptz \
         query_start:timestamptz state_change:timestamptz wait_event_type:text wait_event:text state:text \
         backend_xid:xid backend_xmin:xid query_id:int8 query:text backend_type:text").live(),
    relation(FIRST_VIEW + 730, "pg_wait_events", "type:text name:text description:text",
        |_| WAITS.iter().map(|(_, event)| event.map(Datum::text).to_vec()).collect()),
];

pub fn activity_rows(d: &Directory, waits: &Locks) -> Rows {
    let all = d.settings.connections();
    all.iter().map(|of| activity_row(d, of, waits)).collect()
}

/// The type, the name and the description of a wait event.
type WaitEvent = [&'static str; 3];

#[rustfmt::skip]
const WAITS: [(Awaited, WaitEvent); 10] = [
    (Awaited::Lock, ["Lock", "advisory", "Waiting for an advisory lock"]),
    (Awaited::Lock, ["Lock", "relation", "Waiting for a lock on a table"]),
    (Awaited::Lock, ["Lock", "transactionid", "Waiting for the transaction that has locked a row"]),
    (Awaited::Page, ["IO", "DataFileRead", "Waiting for a page from storage"]),
    (Awaited::Commit, ["IO", "XactSync", "Waiting for a commit to become durable"]),
    (Awaited::Writer, ["IO", "WalWrite", "Waiting for the writer"]),
    (Awaited::Memory, ["IPC", "MemoryBudget", "Waiting for memory within the budget"]),
    (Awaited::Sleep, ["Timeout", "PgSleep", "Sleeping at the statement's request"]),
    (Awaited::ClientRead, ["Client", "ClientRead", "Waiting for the client to send"]),
    (Awaited::ClientWrite, ["Client", "ClientWrite", "Waiting for the client to read"]),
];

/// The type and the name of a wait event. Only the lock table knows those of a lock.
fn event_of(awaited: Awaited) -> Option<(&'static str, &'static str)> {
    let (_, [kind, name, _]) = WAITS.into_iter().find(|of| of.0 == awaited)?;
    (awaited != Awaited::Lock).then_some((kind, name))
}

#[rustfmt::skip]
pub fn activity_row(d: &Directory, activity: &Activity, waits: &Locks) -> Vec<Datum> {
    let of = activity.progress.lock().clone();
    let is_visible = may_watch(d, of.user_oid);
    let time = |us: Option<i64>| us.filter(|_| is_visible).map(Datum::TimestampTz);
    let peer = is_visible.then_some(activity.peer);
    let (wait_type, wait) = match of.state {
        _ if !is_visible => None,
        "active" => match waits.wait_event(d, activity.id) {
            Some(event) => Some(("Lock", event)),
            None => activity.waits.awaited().and_then(event_of).map(|(kind, event)| (kind, Datum::text(event))),
        },
        _ => Some(("Client", Datum::text("ClientRead"))),
    }.unzip();
    row![
        d.database_oid(&of.database), of.database, activity.id, (), of.user_oid, of.user, of.application_name,
        peer.map(|peer| peer.ip().to_canonical().to_string()), (), peer.map(|peer| i32::from(peer.port())),
        time(Some(activity.connected_us)), time(of.transaction_us), time(of.query_us), time(Some(of.changed_us)),
        wait_type, wait, is_visible.then_some(of.state), waits.xid(activity.transaction()), (), (),
        if is_visible { without_passwords(&of.query) } else { "<insufficient privilege>".to_owned() }, "client backend",
    ]
}
