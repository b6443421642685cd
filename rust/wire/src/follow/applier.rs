//! Applies a source's transactions. The position is stored in the transaction that applies them, so each is applied exactly
//! once, whatever crashes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_engine::Attempt;
use aurora_session::{Interruptible, LogFault, StateChanges, Transaction};
use aurora_sql::{OrSql, Session, SqlDatabase, is_like_myisam};

use super::link::{END, Link, MySqlSource, OK};
use super::payload;
use super::rows::RowApplier;
use super::settings::{Source, refused};
use super::statements::{self, Effect};
use super::version;
use super::xa::{Branches, Step};
use crate::binlog::dump::{Request, Start};
use crate::binlog::event::{self, Event, Query, kind};
use crate::binlog::gtid::{GtidSet, Uuid};
use crate::binlog::input::malformed;

/// The names in the state of replication that it writes.
const POSITION: &str = "binlog position";
const TIME: &str = "time";
const BEHIND_SINCE: &str = "behind since";

const HEARTBEAT: Duration = Duration::from_millis(250);
/// The source's transactions are joined up to this many bytes.
const BATCH_BYTES: u64 = 2 << 20;

/// Reads a GTID set, or a file and an offset such as `binlog.000003:157`.
fn parse_position(text: &str) -> Option<Start> {
    GtidSet::parse(text).map(Start::After).or_else(|| {
        let (file, offset) = text.rsplit_once(':')?;
        let offset: u32 = offset.parse().ok()?;
        file.contains('.')
            .then(|| Start::At(file.to_owned(), offset.into()))
    })
}

/// Whether a text is a GTID set, or a file and an offset such as `binlog.000003:157`.
pub fn is_position(text: &str) -> bool {
    parse_position(text).is_some()
}

fn text_of(position: &Start) -> String {
    match position {
        Start::At(file, offset) => format!("{file}:{offset}"),
        Start::After(set) => set.to_string(),
    }
}

fn unsupported(kind: u8) -> Error {
    let remedy = "the source must log rows, without tagged GTIDs, or MariaDB's XA transactions and log_bin_compress";
    let message = format!("an event of type {kind} cannot be applied; {remedy}");
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

/// Such a table ignores its foreign keys, and numbers its rows in another order. The log does not name a default engine.
fn other_engine(table: &str) -> Error {
    refused(format!(
        "table {table} has a storage engine without transactions at the source, and either foreign keys or no ENGINE=MyISAM; convert it to InnoDB, and follow from a new dump"
    ))
}

/// Where the stream is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Within {
    Nothing,
    /// After a GTID. The next statement is all of the transaction, unless it is `BEGIN`.
    Statement,
    Block,
}

/// What was applied and not committed.
struct Batch {
    txn: Arc<Transaction>,
    count: usize,
    time_s: Option<u32>,
    changes_schema: bool,
}

/// Follows a MySQL or MariaDB server into a cluster. After an error, make a new one from the stored position.
pub struct MySqlApplier {
    database: Arc<SqlDatabase>,
    link: Link,
    source: Source,
    has_checksum: bool,
    /// What the state of replication must have, apart from the position.
    expected: StateChanges,
    /// The position that is stored, and that after the last whole transaction.
    stored: String,
    position: Start,
    /// Whether the stored state says that transactions are waiting.
    is_behind: bool,
    within: Within,
    /// That of the present transaction.
    gtid: Option<(Uuid, u64)>,
    rows: RowApplier,
    branches: Branches,
}

impl MySqlApplier {
    /// Connects, and asks for the log after the stored position. Unless it `waits`, it ends where the log ends now.
    pub fn open(
        database: Arc<SqlDatabase>,
        source: &MySqlSource,
        (stored, waits): (String, bool),
        expected: StateChanges,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<MySqlApplier> {
        let position = parse_position(&stored).ok_or_else(|| malformed("position"))?;
        let mut link = Link::open(source, interrupt)?;
        let period = HEARTBEAT.as_nanos();
        // With the last one, MariaDB sends its events as they are.
        let settings = format!(
            "SET @master_binlog_checksum = @@global.binlog_checksum, @source_binlog_checksum = @@global.binlog_checksum, \
             @master_heartbeat_period = {period}, @source_heartbeat_period = {period}, @mariadb_slave_capability = 4"
        );
        link.query(&settings, interrupt)?;
        let question = "SELECT CONCAT_WS(' ', @master_binlog_checksum, @@system_time_zone)";
        let answer = link.query(question, interrupt)?.unwrap_or_default();
        let start = position.clone();
        link.command(&Request { start, waits }.encode(source.server_id))?;
        Ok(MySqlApplier {
            database,
            link,
            source: Source {
                is_mariadb: false,
                is_in_utc: answer.ends_with(b" UTC"),
            },
            has_checksum: answer.starts_with(b"CRC32"),
            expected,
            stored,
            position,
            is_behind: true,
            within: Within::Nothing,
            gtid: None,
            rows: RowApplier::default(),
            branches: Branches::default(),
        })
    }

    /// Applies up to `most` transactions durably and atomically, and returns their number. That is 0 if the source is idle,
    /// or has only begun another file. Returns `None` at the end of the log.
    pub fn apply(&mut self, most: usize, interrupt: &dyn Fn() -> bool) -> Result<Option<usize>> {
        let (waiter, mut batch, mut earlier) = (Interruptible(interrupt), None, 0);
        loop {
            let begun = Instant::now();
            let message = self.link.receive(interrupt)?;
            let event = match (&message[..], self.within) {
                ([OK, event @ ..], _) => Event::read(event, &mut self.has_checksum)?,
                ([END, ..], Within::Nothing) => {
                    return self.commit(batch, false, waiter).map(|_| None);
                }
                ([END, ..], _) => {
                    let message = "the source has ended its log within a transaction";
                    return Err(Error::new(SqlState::CONNECTION_FAILURE, message));
                }
                _ => return Err(malformed("packet")),
            };
            // A heartbeat that comes at once only stands for events that were left out.
            let is_idle = event.kind == kind::HEARTBEAT && begun.elapsed() >= HEARTBEAT / 2;
            // A schema change gets a transaction of its own, as at the source.
            if (self.within, event.kind) == (Within::Statement, kind::QUERY)
                && batch.is_some()
                && !event.body.ends_with(b"\0BEGIN")
            {
                earlier = self.commit(batch.take(), true, waiter)?;
            }
            self.handle(&event, &mut batch, waiter)?;
            if self.within != Within::Nothing {
                continue;
            }
            let (is_full, has_more) = match &batch {
                None if is_idle => (true, false),
                None => continue,
                Some(batch) => {
                    let bytes = batch
                        .txn
                        .later_step(waiter, |_, txn| Attempt::Ok(txn.bytes()))
                        .or_sql()?;
                    let is_full =
                        batch.changes_schema || batch.count >= most || bytes >= BATCH_BYTES;
                    (is_full, !is_idle && self.link.has_more())
                }
            };
            if is_full || !has_more {
                return Ok(Some(earlier + self.commit(batch, has_more, waiter)?));
            }
        }
    }

    fn begin(&self, waiter: Interruptible<'_>) -> Result<Batch> {
        let txn = self.database.cluster().begin_waiting(waiter).or_sql()?;
        txn.become_applier(waiter.0).or_sql()?;
        let mut expected = self.expected.clone();
        expected.push((POSITION.to_owned(), Some(self.stored.clone())));
        if !txn
            .update_state(&expected, &Vec::new(), waiter.0)
            .or_sql()?
        {
            return Err(LogFault::Superseded).or_sql();
        }
        Ok(Batch {
            txn: Arc::new(txn),
            count: 0,
            time_s: None,
            changes_schema: false,
        })
    }

    fn commit(
        &mut self,
        batch: Option<Batch>,
        is_behind: bool,
        waiter: Interruptible<'_>,
    ) -> Result<usize> {
        let position = text_of(&self.position);
        let batch = match batch {
            Some(batch) => batch,
            None if position == self.stored && !self.is_behind => return Ok(0),
            None => self.begin(waiter)?,
        };
        let time = batch.time_s.map(|seconds| format!("{seconds}000000"));
        let mut changes = vec![
            (POSITION.to_owned(), Some(position.clone())),
            (BEHIND_SINCE.to_owned(), time.clone().filter(|_| is_behind)),
        ];
        changes.extend(time.map(|time| (TIME.to_owned(), Some(time))));
        self.rows.finish(&batch.txn, waiter)?;
        batch
            .txn
            .update_state(&Vec::new(), &changes, waiter.0)
            .or_sql()?;
        batch.txn.commit(waiter).or_sql()?;
        if batch.changes_schema {
            self.rows.forget_tables();
        }
        (self.stored, self.is_behind) = (position, is_behind);
        Ok(batch.count)
    }

    fn handle(
        &mut self,
        event: &Event<'_>,
        batch: &mut Option<Batch>,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        /// The flag of a MariaDB transaction that has no `COMMIT`.
        const STANDALONE: u8 = 1;
        let is_between = self.within == Within::Nothing;
        match event.kind {
            kind::HEARTBEAT | kind::ROWS_QUERY | kind::MARIADB_ANNOTATE_ROWS => {}
            // The greeting may have been that of a proxy.
            kind::FORMAT if is_between => version::check(event::read_version(event.body)?)?,
            kind::STOP
            | kind::PREVIOUS_GTIDS
            | kind::MARIADB_CHECKPOINT
            | kind::MARIADB_GTID_LIST
            | kind::MARIADB_ENCRYPTION
                if is_between => {}
            kind::ROTATE if is_between => {
                let (file, offset) = event::read_rotate(event.body)?;
                if let Start::At(..) = self.position {
                    self.position = parse_position(&format!("{file}:{offset}"))
                        .ok_or_else(|| malformed("rotate event"))?;
                }
            }
            kind::GTID | kind::ANONYMOUS_GTID | kind::MARIADB_GTID if is_between => {
                self.source.is_mariadb = event.kind == kind::MARIADB_GTID;
                let is_block = self.source.is_mariadb
                    && event
                        .body
                        .get(12)
                        .is_some_and(|flags| flags & STANDALONE == 0);
                self.within = if is_block {
                    Within::Block
                } else {
                    Within::Statement
                };
                self.gtid = (event.kind == kind::GTID)
                    .then(|| event::read_gtid(event.body))
                    .transpose()?;
            }
            // They belong to a statement in place of rows, which is either skipped or refused.
            kind::INTEGER_VARIABLE | kind::RANDOM_SEED | kind::USER_VARIABLE if !is_between => {}
            kind::COMPRESSED_TRANSACTION if !is_between => {
                payload::visit(event, &mut |inner| self.handle(inner, batch, waiter))?;
            }
            kind::TAGGED_GTID => return Err(unsupported(event.kind)),
            // What comes without a GTID before it is the rest of a transaction.
            _ if is_between => {
                let message = format!(
                    "an event of type {} is outside of a transaction; follow from the start of one",
                    event.kind
                );
                return Err(Error::new(SqlState::PROTOCOL_VIOLATION, message));
            }
            _ => self.handle_within(event, batch, waiter)?,
        }
        Ok(())
    }

    /// Handles an event that belongs to a transaction.
    fn handle_within(
        &mut self,
        event: &Event<'_>,
        batch: &mut Option<Batch>,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let gtid = self
            .gtid
            .filter(|_| matches!(self.position, Start::After(_)));
        let decided = match self.branches.take(event, gtid)? {
            Step::Unrelated => None,
            Step::Decided(branch) => Some(branch),
            Step::Kept => {
                self.within = Within::Block;
                return Ok(());
            }
            Step::Prepared => {
                self.within = Within::Nothing;
                return Ok(());
            }
        };
        let batch = match batch {
            Some(batch) => batch,
            None => batch.insert(self.begin(waiter)?),
        };
        if let Some(branch) = decided {
            for kept in branch.events() {
                self.change(&kept, batch, waiter)?;
            }
            self.rows.last_table = None;
            if branch.gtid.is_some() {
                self.advance(event, branch.gtid)?;
            }
        } else if !self.change(event, batch, waiter)? {
            return Ok(());
        }
        (self.within, batch.time_s) = (Within::Nothing, Some(event.time_s));
        batch.count += 1;
        self.advance(event, self.gtid)
    }

    /// Moves the position past a transaction's last event.
    fn advance(&mut self, last: &Event<'_>, gtid: Option<(Uuid, u64)>) -> Result<()> {
        match (&mut self.position, gtid) {
            (Start::At(_, offset), _) => *offset = last.end.into(),
            (Start::After(set), gtid) => {
                if !gtid
                    .is_some_and(|(uuid, number)| set.add(uuid, number..number.saturating_add(1)))
                {
                    let message = "a transaction has no GTID; follow from a file and an offset";
                    return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
                }
            }
        }
        Ok(())
    }

    /// Applies an event of a transaction. Returns whether it was the last.
    fn change(
        &mut self,
        event: &Event<'_>,
        batch: &mut Batch,
        waiter: Interruptible<'_>,
    ) -> Result<bool> {
        match event.kind {
            kind::XID => {
                self.rows.last_table = None;
                return Ok(true);
            }
            kind::TABLE_MAP => {
                let mapped = self.rows.map_table(event.body, &batch.txn, waiter);
                let Some((table, collation)) = self.rows.other_collation.take() else {
                    return mapped.map(|()| false);
                };
                Session::mysql(self.database.clone(), "", &waiter)?
                    .learn_collation_in(&batch.txn, &table, collation, &waiter)?;
                batch.changes_schema = true;
                self.rows.map_again(&batch.txn, waiter)?;
            }
            kind::WRITE_ROWS_V1
            | kind::UPDATE_ROWS_V1
            | kind::DELETE_ROWS_V1
            | kind::PARTIAL_UPDATE_ROWS
            | kind::WRITE_ROWS..=kind::DELETE_ROWS => {
                let mut extended = None;
                while let Err(error) = self.rows.apply(event, &batch.txn, waiter) {
                    let column = error.field(Field::Column).map(str::to_owned);
                    if error.state() != SqlState::COLUMN_NOT_EXTENDED || column == extended {
                        return Err(error);
                    }
                    Session::mysql(self.database.clone(), "", &waiter)?
                        .extend_column_in(&batch.txn, error, &waiter)?;
                    (batch.changes_schema, extended) = (true, column);
                    self.rows.map_again(&batch.txn, waiter)?;
                }
            }
            kind::QUERY => {
                match statements::apply(
                    &self.database,
                    &Query::read(event)?,
                    (self.source, event.time_s),
                    &batch.txn,
                    waiter,
                )? {
                    Effect::Begin => self.within = Within::Block,
                    // Rows of a transactional engine end with an XID instead.
                    Effect::Commit => {
                        return match self
                            .rows
                            .last_table
                            .take()
                            .filter(|table| !(is_like_myisam(table) && table.references.is_empty()))
                        {
                            Some(table) => Err(other_engine(&table.name)),
                            None => Ok(true),
                        };
                    }
                    Effect::Schema => {
                        batch.changes_schema = true;
                        self.rows.forget_tables();
                    }
                    Effect::None => {}
                }
                return Ok(self.within == Within::Statement);
            }
            other => return Err(unsupported(other)),
        }
        Ok(false)
    }
}
