//! The rows about connections, their transactions and their waits.

use aurora_datum::{Datum, Result};
use aurora_runtime::wall_us;
use aurora_session::Awaited;
use aurora_sql_catalog::mysql::Scope;
use aurora_sql_syntax::mysql::AccountName;

use super::listing::Listing;
use crate::client::without_passwords;
use crate::settings::Settings;
use crate::system::rows::{Rows, row};

const SECOND_US: i64 = 1_000_000;

/// The rows of SHOW PROCESSLIST: the user's own connections, or all. A statement is cut after `info_chars`.
pub fn process_list(settings: &Settings, sees_all: bool, info_chars: usize) -> Rows {
    let (reader, mut rows) = (settings.identity.current().oid, Rows::new());
    for activity in settings.connections() {
        let of = activity.progress.lock().clone();
        let is_active = of.state == "active";
        let state = match activity.waits.awaited() {
            _ if !is_active => "",
            Some(Awaited::Sleep) => "User sleep",
            _ => "executing",
        };
        let info = || String::from_iter(without_passwords(&of.query).chars().take(info_chars));
        if sees_all || of.user_oid == reader {
            rows.push(row![
                activity.id,
                AccountName::of_role(&of.user).user,
                format!("{}:{}", activity.host(), activity.peer.port()),
                Some(&of.database).filter(|name| !name.is_empty()),
                if is_active { "Query" } else { "Sleep" },
                (wall_us() - of.changed_us.max(activity.connected_us)) / SECOND_US,
                state,
                is_active.then(info),
            ]);
        }
    }
    rows
}

impl Listing<'_> {
    pub(super) fn has_process_privilege(&self) -> bool {
        (self.objects).allows_at(self.role(), &Scope::default(), "PROCESS")
    }
}

pub(super) fn processes(listing: &Listing<'_>) -> Rows {
    process_list(
        listing.settings,
        listing.has_process_privilege(),
        usize::MAX,
    )
}

/// The same with further values at the end.
pub(super) fn processes_with(listing: &Listing<'_>, rest: fn(&[Datum]) -> Vec<Datum>) -> Rows {
    let mut rows = processes(listing);
    for row in &mut rows {
        let added = rest(row);
        row.extend(added);
    }
    rows
}

pub(super) const THREAD_COLUMNS: &str = "PROCESSLIST_ID PROCESSLIST_USER PROCESSLIST_HOST PROCESSLIST_DB PROCESSLIST_COMMAND \
    PROCESSLIST_TIME PROCESSLIST_STATE PROCESSLIST_INFO THREAD_ID NAME TYPE PARENT_THREAD_ID THREAD_OS_ID INSTRUMENTED HISTORY";

/// Each connection counts as a thread, with the same id.
pub(super) fn threads(listing: &Listing<'_>) -> Rows {
    let mut rows = processes_with(listing, |of| {
        row![
            of[0],
            "thread/sql/one_connection",
            "FOREGROUND",
            (),
            (),
            "NO",
            "NO"
        ]
    });
    for row in &mut rows {
        if let Datum::Text(address) = &row[2] {
            let host = Datum::text(address.rsplit_once(':').map_or("", |(host, _)| host));
            row[2] = host;
        }
    }
    rows
}

pub(super) const TRANSACTION_COLUMNS: &str =
    "trx_id trx_state trx_started trx_wait_started trx_mysql_thread_id trx_query";

/// The transactions that outlast a statement or have a lock.
pub(super) fn transactions(listing: &Listing<'_>) -> Result<Rows> {
    let (locks, mut rows) = ((listing.locks)()?, Rows::new());
    for activity in listing.settings.connections() {
        let (of, id) = (activity.progress.lock().clone(), activity.transaction());
        let is_active = of.state == "active";
        let is_listed = |began: &i64| {
            !is_active
                || of.query_us != Some(*began)
                || locks.entries.iter().any(|lock| lock.txn == id)
        };
        if let Some(began) = of.transaction_us.filter(is_listed) {
            let (waiting, time) = (activity.waits.lock_wait_us(), |us: i64| {
                Datum::TimestampTz(us - us % SECOND_US)
            });
            rows.push(row![
                id.0,
                if waiting.is_some() {
                    "LOCK WAIT"
                } else {
                    "RUNNING"
                },
                time(began),
                waiting.map(time),
                activity.id,
                is_active.then(|| without_passwords(&of.query)),
            ]);
        }
    }
    Ok(rows)
}

pub(super) const WAIT_COLUMNS: &str = "ENGINE REQUESTING_ENGINE_TRANSACTION_ID REQUESTING_THREAD_ID BLOCKING_ENGINE_TRANSACTION_ID BLOCKING_THREAD_ID";

/// A transaction without a connection to this instance has no thread.
pub(super) fn lock_waits(listing: &Listing<'_>) -> Result<Rows> {
    let (locks, mut rows) = ((listing.locks)()?, Rows::new());
    for entry in &locks.entries {
        for blocker in &entry.blockers {
            let [waiting, blocking] = [&entry.txn, blocker].map(|txn| locks.connections.get(txn));
            rows.push(row!["INNODB", entry.txn.0, waiting, blocker.0, blocking]);
        }
    }
    Ok(rows)
}
