//! What a session has besides its settings and its transaction, and its way to a client on the network.
//!
//! | module | contents |
//! |---|---|
//! | `usage` | what a connection has sent, run and waited for |
//! | `activity` | what each connection is doing, and signals to it |
//! | `counters` | the scans and writes of each table |
//! | `statement_stats` | the calls, times and rows of each kind of statement |
//! | `temp_files` | the temporary files of running statements |
//! | `claims` | finds deadlocks among advisory locks |
//! | `advisory` | advisory locks |
//! | `outbox` | notifications that wait for their commit |
//! | `exports` | exported snapshots |
//! | `topology` | the instances that drivers are told of |
//! | `mysql` | warnings, user variables and `LAST_INSERT_ID` |

mod activity;
mod advisory;
mod claims;
mod counters;
mod exports;
mod mysql;
mod outbox;
mod statement_stats;
mod temp_files;
mod topology;
mod usage;

use std::any::Any;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};

use aurora_datum::custom::TidAliases;
use aurora_datum::{Context, Datum, Error, Result, SeededRandom, Type};
use aurora_session::Backend;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::CursorOptions;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

pub use activity::{
    Activities, Activity, Callback, Encryption, Registration, SenderProgress, Signal, Task,
    Transport, without_passwords,
};
pub(crate) use advisory::AdvisoryLocks;
pub use advisory::{lock_key, lock_name, take as take_lock};
pub use claims::Claims;
pub use counters::{Counted, Counters, Event, Totals, TransactionCounts};
pub use exports::Export;
pub use mysql::{Checkpoint, MySqlState, Tally, Warning};
pub(crate) use outbox::Outbox;
pub use outbox::{CHANNEL_BYTES_MAX, ChannelRequest, Notification};
pub use statement_stats::{
    Entry, FinishedStatement, Sample, StatementKey, count_statements_of_thread,
};
pub(crate) use statement_stats::{Figures, StatementStats, Times};
pub use temp_files::{ListedFile, TempFiles};
pub use topology::ListedInstance;
pub(crate) use usage::command_names;
pub use usage::{ServerView, Usage};

/// Notices wait for the end of their statement. Once they have so many bytes, further ones are dropped.
const NOTICE_BYTES_MAX: usize = 8 << 20;
/// The memory of a notice besides its texts.
const NOTICE_BYTES: usize = 256;

/// Whether this process only reads: it is a replica, or has opened the cluster read-only.
#[inline]
pub fn is_standby(cluster: &Backend) -> bool {
    match cluster {
        Backend::Local(cluster, _) => cluster.read_only().is_some(),
        Backend::Member(member) => !member.instance().is_writer(),
    }
}

/// Where a session sends rows, and the other end of `COPY` with `STDIN` or `STDOUT`.
pub trait Client {
    /// Announces the columns of a result. `binary` is as for [`Client::row`].
    fn columns(&self, columns: &[OutputColumn], binary: &[bool]);

    /// Adds a row to the answer. `binary` tells for each column whether its form is binary, and is empty if none is.
    fn row(
        &self,
        row: &[Datum],
        columns: &[OutputColumn],
        binary: &[bool],
        context: &Context,
    ) -> Result<()>;

    /// Sends the rows if there are many. A statement that `can_stop` may fail while it waits for the client.
    fn flush_rows(&self, can_stop: &dyn Fn() -> bool) -> Result<()>;

    /// Sends a notice at once.
    fn notice(&self, notice: &Notice) -> Result<()>;

    /// Asks for the data of a `COPY FROM STDIN`.
    fn begin_copy_in(&self, columns: usize, is_binary: bool) -> Result<()>;

    /// The next part of that data; `None` at its end. An error of `check` ends the wait.
    fn receive(&self, check: &dyn Fn() -> Result<()>) -> Result<Option<Vec<u8>>>;

    /// Announces the data of a `COPY TO STDOUT`.
    fn begin_copy_out(&self, columns: usize, is_binary: bool);

    /// Sends a record of that data.
    fn send(&self, record: &[u8]) -> Result<()>;

    /// Ends that data.
    fn end_copy_out(&self);
}

/// A message that does not stop a statement.
#[derive(Debug)]
pub struct Notice {
    /// Such as `NOTICE` or `WARNING`.
    pub severity: &'static str,
    /// Its code, its text and its other fields.
    pub report: Error,
}

/// A call of `set_config`, or a `SET` in a function. It takes effect when its statement ends.
#[derive(Clone, Debug)]
pub struct Assignment {
    pub name: String,
    pub value: Option<String>,
    /// The value as SHOW will give it.
    pub shown: String,
    pub is_local: bool,
    /// Whether the privilege to make it has been checked, as that of a function's owner may have been.
    pub is_permitted: bool,
}

/// A prepared statement, as the catalog shows it.
#[derive(Debug)]
pub struct ListedStatement {
    /// Its first [`ListedStatement::BYTES_MAX`] bytes.
    pub text: String,
    pub parameters: Vec<Type>,
    /// The types of its columns, if it returns rows.
    pub results: Option<Vec<Type>>,
    pub prepared_us: i64,
    /// Whether `PREPARE` has made it, and not the protocol.
    pub is_from_sql: bool,
}

impl ListedStatement {
    pub const BYTES_MAX: usize = 4096;
}

/// A declared cursor, as the catalog shows it.
#[derive(Debug)]
pub struct ListedCursor {
    pub name: String,
    pub text: String,
    pub options: CursorOptions,
    pub created_us: i64,
}

/// The values that `currval` and `lastval` return, and those that `nextval` has taken ahead.
#[derive(Debug, Default)]
pub struct LastValues {
    /// By the stable id of the table that has the counter.
    pub by_counter: FxHashMap<u64, i64>,
    pub last_counter: Option<u64>,
    /// By the same id, for the sequences with a CACHE.
    pub cached: FxHashMap<u64, CachedNumbers>,
}

/// Numbers of a counter that only one session gives out.
#[derive(Debug)]
pub struct CachedNumbers {
    /// The engine's branch and the id of the counter's table. A backtrack changes the first, and ALTER SEQUENCE the second.
    pub source: (u64, u64),
    pub runs: VecDeque<Range<i64>>,
}

impl CachedNumbers {
    /// The next number, unless all are used.
    pub fn take(&mut self) -> Option<i64> {
        loop {
            if let Some(number) = self.runs.front_mut()?.next() {
                return Some(number);
            }
            self.runs.pop_front();
        }
    }
}

/// For each table that a cursor locks: its stored name, and the cursor's current row if it has one.
pub type CurrentRows = Mutex<Vec<(String, Option<FetchedRow>)>>;

/// A row that a cursor has locked.
#[derive(Clone)]
pub struct FetchedRow {
    pub id: Datum,
    pub key: aurora_page::KeyBuf,
    /// The transaction's count of changed keys at the fetch.
    pub moves: usize,
}

/// What a session shares with its running statements.
#[derive(Debug, Default)]
pub struct SessionState {
    /// Set for a client on the network.
    pub activity: OnceLock<Arc<Activity>>,
    /// Set for such a client of MySQL's protocol.
    pub server: OnceLock<Arc<dyn ServerView>>,
    pub assignments: Mutex<Vec<Assignment>>,
    pub advisory_locks: Mutex<AdvisoryLocks>,
    /// The lock group of its transactions. Set by its first advisory lock that outlives a transaction.
    pub lock_group: OnceLock<aurora_engine::TxnId>,
    /// The prepared statements that have a name.
    pub prepared: Mutex<FxHashMap<String, ListedStatement>>,
    pub outbox: Mutex<Outbox>,
    /// The channels that it listens to.
    pub channels: Mutex<Vec<String>>,
    /// The snapshots that its transaction has exported.
    pub exports: Mutex<Vec<Arc<Export>>>,
    /// Its temporary replication slots, by name. A higher layer knows the type.
    pub slots: Mutex<FxHashMap<String, Box<dyn Any + Send>>>,
    pub declared: Mutex<Vec<Weak<ListedCursor>>>,
    pub last_values: Mutex<LastValues>,
    pub counts: TransactionCounts,
    /// The cursors that DECLARE has made, by name. An entry is dead once its cursor is closed.
    pub cursors: Mutex<FxHashMap<String, Weak<CurrentRows>>>,
    pub random: Arc<SeededRandom>,
    pub tid_aliases: Arc<TidAliases>,
    pub mysql: Mutex<MySqlState>,
    /// When `transaction_timeout` ends the last transaction that has had that limit.
    pub transaction_deadline: Mutex<Option<std::time::Instant>>,
    /// What the session shares with its routines. A higher layer knows the type.
    pub routines: OnceLock<Arc<dyn Any + Send + Sync>>,
    /// With their size.
    notices: Mutex<(Vec<Notice>, usize)>,
}

impl SessionState {
    /// The state of a new session, whose advisory locks are among these.
    pub fn new(claims: &Arc<Claims>) -> SessionState {
        SessionState {
            advisory_locks: Mutex::new(AdvisoryLocks::new(claims.claimant())),
            ..SessionState::default()
        }
    }

    /// Releases what lasts until the end of a transaction.
    pub fn end_transaction(&self) {
        self.exports.lock().clear();
        self.advisory_locks.lock().end_transaction();
        self.tid_aliases.end_transaction();
    }

    /// Only a client on the network gets notices.
    pub fn notify(&self, notice: Notice) {
        let (notices, bytes) = &mut *self.notices.lock();
        if self.activity.get().is_some() && *bytes < NOTICE_BYTES_MAX {
            let fields = notice.report.fields().map(|(_, text)| text.len());
            *bytes += NOTICE_BYTES + notice.report.message().len() + fields.sum::<usize>();
            notices.push(notice);
        }
    }

    /// Lists a cursor until the result is dropped.
    pub fn list_cursor(&self, cursor: ListedCursor) -> Arc<ListedCursor> {
        let (cursor, mut all) = (Arc::new(cursor), self.declared.lock());
        all.retain(|known| known.strong_count() > 0);
        all.push(Arc::downgrade(&cursor));
        cursor
    }

    pub fn take_notices(&self) -> Vec<Notice> {
        std::mem::take(&mut *self.notices.lock()).0
    }
}
