//! Subscriptions, their tables and their origins. The rows need the state of replication, which the executor reads.

use aurora_datum::custom::LogPosition;
use aurora_datum::{Array, Datum};
use aurora_session::ReplicationState;
use aurora_sql_catalog::Object;
use aurora_sql_catalog::predefined::READ_ALL_DATA;
use aurora_sql_catalog::subscriptions::{
    Entry, PG_SUBSCRIPTION, Progress, Streaming, Subscription, TableState,
};

use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::rows::{Declaration, Rows, empty, row};

const FIRST: u32 = FIRST_VIEW + 200;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(PG_SUBSCRIPTION, "pg_subscription",
        "oid:oid subdbid:oid subskiplsn:pg_lsn subname:name subowner:oid subenabled:bool subbinary:bool substream:\"char\" \
         subtwophasestate:\"char\" subdisableonerr:bool subpasswordrequired:bool subrunasowner:bool subfailover:bool \
         subconninfo:text subslotname:name subsynccommit:text subpublications:text[] suborigin:text").live(),
    empty(6102, "pg_subscription_rel",
        "srsubid:oid srrelid:oid srsubstate:\"char\" srsublsn:pg_lsn").live(),
    empty(6000, "pg_replication_origin",
        "roident:oid roname:text").live(),
    empty(FIRST + 6, "pg_replication_origin_status",
        "local_id:oid external_id:text remote_lsn:pg_lsn local_lsn:pg_lsn").live(),
    empty(FIRST + 17, "pg_stat_subscription",
        "subid:oid subname:name worker_type:text pid:int4 leader_pid:int4 relid:oid received_lsn:pg_lsn last_msg_send_time:timestamptz \
         last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn latest_end_time:timestamptz").live(),
    empty(FIRST + 18, "pg_stat_subscription_stats",
        "subid:oid subname:name apply_error_count:int8 sync_error_count:int8 confl_insert_exists:int8 \
         confl_update_origin_differs:int8 confl_update_exists:int8 confl_update_missing:int8 \
         confl_delete_origin_differs:int8 confl_delete_missing:int8 confl_multiple_unique_conflicts:int8 \
         stats_reset:timestamptz").counting("subid subname apply_error_count sync_error_count").live(),
    empty(FIRST_VIEW + 1698, "aurora_stat_subscription",
        "subid:oid subname:name state:text error:text applied_lsn:pg_lsn applied_time:timestamptz behind_since:timestamptz \
         retained_bytes:int8").live(),
];

/// Whether [`subscription_rows`] has rows for a relation.
pub fn shows_subscriptions(d: &Directory, relation: &str) -> bool {
    RELATIONS.iter().any(|of| of.name == relation) && d.objects.subscriptions().next().is_some()
}

fn lsn(position: u64) -> Datum {
    Datum::custom(LogPosition(position))
}

fn time(progress: Progress<'_>, entry: Entry) -> Option<Datum> {
    progress.number(entry).map(Datum::TimestampTz)
}

/// What it does, and why not.
fn activity(progress: Progress<'_>) -> (&'static str, Option<&str>) {
    // A table that was copied at a later position has rows that the others still lack.
    let position = progress.lsn(Entry::Position).unwrap_or(0);
    let is_copying = (progress.tables().consistent_from()).is_none_or(|from| from > position);
    let errors = [Entry::ApplyError, Entry::LinkError].map(|entry| progress.get(entry));
    match errors {
        _ if !progress.is_at_home() => (
            "disabled",
            Some("the cluster was copied or backtracked, so the slot may have another reader"),
        ),
        [error, _] if !progress.is_enabled() => ("disabled", error),
        [Some(error), _] => ("stopped", Some(error)),
        [_, Some(error)] => ("disconnected", Some(error)),
        _ if is_copying => ("copying", None),
        _ => ("following", None),
    }
}

fn definition(
    d: &Directory,
    object: &Object,
    of: &Subscription,
    progress: Progress<'_>,
) -> Vec<Datum> {
    let reader = d.settings.identity.current();
    // The roles of the past do not tell who may read now.
    let sees_password = d.settings.read_at.is_empty()
        && (d.objects.is_superuser(reader) || d.objects.has_privileges_of(reader, READ_ALL_DATA));
    let streaming = match of.streaming {
        Streaming::Off => "f",
        Streaming::On => "t",
        Streaming::Parallel => "p",
    };
    let publications = of
        .publications
        .iter()
        .map(|name| Datum::text(name.as_str()));
    row![
        object.oid,
        d.database_oid(&object.name.database),
        lsn(progress.lsn(Entry::Skip).unwrap_or(0)),
        object.name.name,
        object.rights.owner,
        progress.is_enabled(),
        of.binary,
        streaming,
        "d",
        of.disable_on_error,
        of.password_required,
        of.run_as_owner,
        of.failover,
        sees_password.then_some(&of.connection),
        of.slot,
        of.synchronous_commit,
        Datum::from(Array::new(publications.collect())),
        if of.skips_origins { "none" } else { "any" },
    ]
}

fn tables(d: &Directory, progress: Progress<'_>) -> Rows {
    let position = progress.lsn(Entry::Position).unwrap_or(0);
    let rows = progress.tables().0.into_iter().filter_map(|(id, state)| {
        let (letter, from) = match state {
            TableState::Uncopied => ("i", 0),
            TableState::From(from) => (if from > position { "s" } else { "r" }, from),
        };
        let from = (from > 0).then(|| lsn(from));
        Some(row![progress.oid, d.table_with(id)?.oid, letter, from])
    });
    rows.collect()
}

/// The rows of one of the relations.
pub fn subscription_rows(d: &Directory, relation: &str, state: &ReplicationState) -> Rows {
    let (mut rows, reader) = (Rows::new(), d.settings.identity.current());
    for (number, (object, of)) in (1_u32..).zip(d.objects.subscriptions()) {
        let (oid, name) = (object.oid, &object.name.name);
        let progress = Progress { state, oid };
        let (position, origin) = (progress.lsn(Entry::Position), format!("pg_{oid}"));
        let count = |entry| progress.number(entry).unwrap_or(0);
        let (doing, error) = activity(progress);
        match relation {
            "pg_subscription" => rows.push(definition(d, object, of, progress)),
            "pg_subscription_rel" if object.name.database == d.database() => {
                rows.extend(tables(d, progress))
            }
            "pg_replication_origin" => rows.push(row![number, origin]),
            "pg_replication_origin_status" => {
                rows.push(row![number, origin, lsn(position.unwrap_or(0)), lsn(0)])
            }
            "pg_stat_subscription" => {
                let runs = matches!(doing, "following" | "copying");
                rows.push(match progress.number(Entry::Process).filter(|_| runs) {
                    Some(pid) => {
                        let (at, when) = (position.map(lsn), time(progress, Entry::Contact));
                        row![oid, name, "apply", pid, (), (), at, when, when, at, when]
                    }
                    None => row![oid, name, (), (), (), (), (), (), (), (), ()],
                })
            }
            "pg_stat_subscription_stats" => rows.push(row![
                oid,
                name,
                count(Entry::ApplyErrors),
                count(Entry::CopyErrors)
            ]),
            "aurora_stat_subscription" => {
                // An error may quote a row.
                let is_owner = d.objects.is_superuser(reader)
                    || d.objects.has_privileges_of(reader, object.rights.owner);
                rows.push(row![
                    oid,
                    name,
                    doing,
                    error.filter(|_| is_owner && d.settings.read_at.is_empty()),
                    position.map(lsn),
                    time(progress, Entry::Time),
                    time(progress, Entry::BehindSince),
                    progress.number(Entry::Retained),
                ])
            }
            _ => {}
        }
    }
    rows
}
