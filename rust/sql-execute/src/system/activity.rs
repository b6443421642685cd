//! `pg_stat_activity`: the clients of this instance.

use aurora_datum::Datum;

use super::directory::{Directory, FIRST_VIEW};
use super::rows::{Declaration, Rows, relation, row};
use crate::client::{Activity, without_passwords};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST_VIEW + 450, "pg_stat_activity",
        "datid:oid datname:name pid:int4 leader_pid:int4 usesysid:oid usename:name application_name:text client_addr:text \
         client_hostname:text client_port:int4 backend_start:timestamptz xact_start:timestamptz query_start:timestamptz \
         state_change:timestamptz wait_event_type:text wait_event:text state:text query_id:int8 query:text backend_type:text",
        rows).live(),
];

fn rows(d: &Directory) -> Rows {
    let all = d
        .settings
        .activities
        .as_ref()
        .map_or_else(Vec::new, |all| all.list());
    all.iter().map(|activity| row_of(d, activity)).collect()
}

#[rustfmt::skip]
fn row_of(d: &Directory, activity: &Activity) -> Vec<Datum> {
    let of = activity.progress.lock().clone();
    let database = d.objects.databases().find(|object| object.name.database == of.database);
    let reader = d.settings.identity.current().oid;
    // In the past, a role may have been a superuser that is none now.
    let is_superuser = d.settings.read_at.is_empty() && d.objects.role(reader).is_some_and(|role| role.is_superuser);
    let is_visible = is_superuser || reader == of.user_oid;
    let time = |us: Option<i64>| us.filter(|_| is_visible).map(Datum::TimestampTz);
    let (peer, waits) = (is_visible.then_some(activity.peer), is_visible && of.state != "active");
    row![
        database.map(|object| object.oid), of.database, activity.id, (), of.user_oid, of.user, of.application_name,
        peer.map(|peer| peer.ip().to_canonical().to_string()), (), peer.map(|peer| i32::from(peer.port())),
        time(Some(activity.connected_us)), time(of.transaction_us), time(of.query_us), time(Some(of.changed_us)),
        waits.then_some("Client"), waits.then_some("ClientRead"), is_visible.then_some(of.state), (),
        if is_visible { without_passwords(&of.query) } else { "<insufficient privilege>".to_owned() }, "client backend",
    ]
}
