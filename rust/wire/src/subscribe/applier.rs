//! Applies a source's transactions. The position is stored in the transaction that applies them, so each is applied exactly
//! once, whatever crashes. The source is told only a position that is stored.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::custom::lsn_text;
use aurora_datum::{EPOCH_US, Error, Result};
use aurora_runtime::wall_us;
use aurora_session::{Interruptible, LogFault, ReplicationState, StateChanges};
use aurora_sql::subscriptions::{Entry, Progress, TableState, TableStates};
use aurora_sql::{OrSql, SourceTable, SqlDatabase, Subscribed, Subscriber, Target};
use bytes::BufMut;
use postgres_protocol::message::frontend::CopyData;
use rustc_hash::FxHashMap;

use super::link::{PostgresLink, Received};
use super::messages::{Boundary, Change, Commit};
use super::slot::{check_slot, start_command};
use super::spool::Spool;
use crate::binlog::input::{Input, malformed};
use crate::upstream::{broken, silent};

/// The source's transactions are joined up to this many bytes, and for this long. Their locks hold up other writers.
const BATCH_BYTES: u64 = 2 << 20;
const BATCH_TIME: Duration = Duration::from_millis(500);
/// A source that sends a commit this long after it was made has a backlog. A gap in its stream is then waited out,
/// because a commit here for every few transactions would cost more than they do.
const BACKLOG_US: i64 = 100_000;
const GAP_TIME: Duration = Duration::from_millis(2);
/// How often the source hears from it, and how often it stores a position that only other tables have moved.
const REPORT_PERIOD: Duration = Duration::from_secs(1);
/// A silent source is asked for an answer, and then given up.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The clock is read once in so many changes.
const CLOCK_CHANGES: u32 = 256;

/// What an applier follows.
#[derive(Default)]
pub struct Reach {
    /// It applies only the commits before this position.
    pub until: Option<u64>,
    /// For a mirror: the schema and the name here for each of the source's OIDs. A rename there may not have arrived yet.
    pub names: Option<FxHashMap<u32, (String, String)>>,
}

/// A table of the source, as one transaction of this cluster knows it.
struct Known {
    /// The first position whose commits it gets.
    from: u64,
    target: Option<Target>,
}

/// What was applied and not committed.
struct Batch {
    subscriber: Subscriber,
    tables: FxHashMap<u32, Known>,
    begun: Instant,
}

/// Where the stream is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Within {
    Nothing,
    /// A transaction whose commit begins at this position.
    Transaction(u64),
    /// One whose changes are left out.
    Skipped,
    /// A part of the streamed transaction with this id.
    Stream(u32),
}

/// Follows a subscription's source. After an error, make a new one.
pub struct PostgresApplier {
    database: Arc<SqlDatabase>,
    subscribed: Subscribed,
    link: PostgresLink,
    reach: Reach,
    /// What the state of replication must have, apart from the position.
    expected: StateChanges,
    states: TableStates,
    skip: Option<u64>,
    /// The position that is stored, and that after the last whole transaction.
    stored: u64,
    position: u64,
    within: Within,
    relations: FxHashMap<u32, SourceTable>,
    spools: FxHashMap<u32, Spool>,
    batch: Option<Batch>,
    /// The transactions since the last commit, and the source's time of the last one.
    count: usize,
    time_us: Option<i64>,
    /// The source's time of its last message.
    sent_us: i64,
    changes: u32,
    /// Whether the stored state says that transactions are waiting.
    is_behind: bool,
    stored_at: Instant,
    reported_at: Instant,
    heard_at: Instant,
    /// The source's OID of the table whose change is being applied, or has failed.
    table: Option<u32>,
}

impl PostgresApplier {
    /// Connects, and asks for the commits after the position in `state`. It works for as long as the subscription's entries
    /// stay as they are there.
    pub fn open(
        database: Arc<SqlDatabase>,
        oid: u32,
        state: &ReplicationState,
        reach: Reach,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<PostgresApplier> {
        let (waiter, progress) = (Interruptible(interrupt), Progress { state, oid });
        let subscribed = database.subscription(oid, waiter)?;
        let Some(slot) = subscribed
            .definition
            .slot
            .clone()
            .filter(|_| progress.is_enabled())
        else {
            return Err(LogFault::Superseded).or_sql();
        };
        let entry = |entry: Entry| (entry.name(oid), progress.get(entry).map(str::to_owned));
        let expected = Vec::from([Entry::Run, Entry::Tables, Entry::Hold].map(entry));
        let mut link = PostgresLink::open(&subscribed.source()?, true, &waiter)?;
        let checked = check_slot(&mut link, &slot, progress, waiter);
        // Another process may have applied and confirmed more since the state was read.
        let before = [&expected[..], &[entry(Entry::Position)]].concat();
        let txn = database.cluster().begin_waiting(waiter).or_sql()?;
        let store = |changes: &StateChanges| match txn.update_state(&before, changes, interrupt) {
            Ok(false) => Err(LogFault::Superseded).or_sql(),
            stored => stored.map(drop).or_sql(),
        };
        let (position, system) = checked.or_else(|error| store(&Vec::new()).and(Err(error)))?;
        let command = start_command(&subscribed, &slot, (position, link.version()));
        store(&vec![
            (Entry::Position.name(oid), Some(lsn_text(position))),
            (Entry::System.name(oid), Some(system)),
            (
                Entry::Process.name(oid),
                Some(std::process::id().to_string()),
            ),
        ])?;
        // The entries are still locked, so the slot is never taken after ALTER SUBSCRIPTION ... DISABLE has returned.
        link.start_stream(&command, &waiter)?;
        txn.commit(waiter).or_sql()?;
        let now = Instant::now();
        let mut applier = PostgresApplier {
            states: progress.tables(),
            skip: progress.lsn(Entry::Skip),
            is_behind: progress.get(Entry::BehindSince).is_some(),
            stored: position,
            position,
            within: Within::Nothing,
            relations: FxHashMap::default(),
            spools: FxHashMap::default(),
            batch: None,
            count: 0,
            time_us: None,
            sent_us: 0,
            changes: 0,
            stored_at: now,
            reported_at: now,
            heard_at: now,
            table: None,
            database,
            subscribed,
            link,
            reach,
            expected,
        };
        applier.report(true).map(|()| applier)
    }

    /// After an error: the source's OID of the table whose change has caused it, if one has.
    pub fn failed_table(&self) -> Option<u32> {
        self.table
    }

    /// After an error: a position that only an applier which has got past its cause can store.
    pub fn position_after_failure(&self) -> u64 {
        match self.within {
            Within::Transaction(start) => start + 1,
            _ => self.position.max(self.stored + 1),
        }
    }

    /// Applies up to `most` transactions durably and atomically, and returns their number. That is 0 if the source is idle.
    /// Returns `None` once all of its reach is applied.
    pub fn apply(&mut self, most: usize, interrupt: &dyn Fn() -> bool) -> Result<Option<usize>> {
        let applied = self.apply_some(most, Interruptible(interrupt));
        // The locks must not wait for the caller to drop the applier.
        self.batch = None;
        applied
    }

    fn is_done(&self) -> bool {
        self.reach.until.is_some_and(|until| self.position >= until)
    }

    /// Whether storing the position would end the state "copying".
    fn ends_copy(&self) -> bool {
        (self.states.consistent_from()).is_some_and(|at| self.stored < at && at <= self.position)
    }

    fn apply_some(&mut self, most: usize, waiter: Interruptible<'_>) -> Result<Option<usize>> {
        let begun = Instant::now();
        while !self.is_done() {
            let mut is_asked = false;
            let is_idle = match self.link.buffered()? {
                Some(Received::Data(data)) => {
                    is_asked = self.handle(&data, waiter)?;
                    false
                }
                Some(_) => return Err(broken("the source has ended the stream")),
                None => !self.listen(waiter)?,
            };
            if matches!(self.within, Within::Transaction(_) | Within::Skipped) {
                if is_asked {
                    self.report(false)?;
                }
                continue;
            }
            let is_due = match &self.batch {
                Some(batch) => {
                    self.count >= most
                        || self.within != Within::Nothing
                        || !self.link.has_more() && !self.has_more_after_gap()
                        || batch.subscriber.bytes(waiter)? >= BATCH_BYTES
                        || batch.begun.elapsed() >= BATCH_TIME
                }
                None => is_idle || begun.elapsed() >= BATCH_TIME,
            };
            if !is_due && !is_asked {
                continue;
            }
            // A source that shuts down waits until all that it has sent is confirmed.
            let has_moved = self.position > self.stored || self.is_behind && is_idle;
            let is_awaited = is_asked || has_moved && self.ends_copy();
            if self.batch.is_some()
                || has_moved && (is_awaited || self.stored_at.elapsed() >= REPORT_PERIOD)
            {
                let is_behind = self.batch.is_some() && self.link.has_more();
                self.commit(is_behind, waiter)?;
            } else if is_asked {
                self.report(false)?;
            }
            return Ok(Some(std::mem::take(&mut self.count)));
        }
        if self.batch.is_some() || self.position > self.stored {
            self.commit(false, waiter)?;
        }
        Ok(None)
    }

    fn has_more_after_gap(&self) -> bool {
        let age_us = self.time_us.map(|time| self.sent_us.saturating_sub(time));
        age_us.is_some_and(|age| age > BACKLOG_US) && {
            // Waiting on the socket would make the source wake this thread for each message.
            std::thread::sleep(GAP_TIME);
            self.link.has_more()
        }
    }

    /// Waits a moment for more, and returns whether there was any.
    fn listen(&mut self, waiter: Interruptible<'_>) -> Result<bool> {
        let has_more = self.link.read(&waiter)?;
        let now = Instant::now();
        if has_more {
            self.heard_at = now;
        } else if now - self.heard_at.max(self.stored_at) > SILENCE_MAX {
            return Err(silent(SILENCE_MAX));
        }
        if now - self.reported_at >= REPORT_PERIOD {
            self.report(!has_more)?;
        }
        Ok(has_more)
    }

    /// Tells the source the stored position.
    fn report(&mut self, wants_answer: bool) -> Result<()> {
        let mut status = vec![b'r'];
        (0..3).for_each(|_| status.put_u64(self.stored));
        status.put_i64(wall_us() - EPOCH_US);
        status.push(wants_answer.into());
        self.reported_at = Instant::now();
        (self.link).send(|out| CopyData::new(&status[..]).map(|data| data.write(out)))
    }

    fn commit(&mut self, is_behind: bool, waiter: Interruptible<'_>) -> Result<()> {
        let oid = self.subscribed.oid;
        let subscriber = match self.batch.take() {
            Some(batch) => batch.subscriber,
            None => Subscriber::begin(self.database.clone(), oid, waiter)?,
        };
        let mut expected = self.expected.clone();
        expected.push((Entry::Position.name(oid), Some(lsn_text(self.stored))));
        let time = self.time_us.map(|time| time.to_string());
        let mut changes = vec![
            (Entry::Position, Some(lsn_text(self.position))),
            (Entry::Contact, Some(wall_us().to_string())),
            (Entry::BehindSince, time.clone().filter(|_| is_behind)),
        ];
        changes.extend(time.map(|time| (Entry::Time, Some(time))));
        changes.extend(
            self.skip
                .filter(|skip| *skip < self.position)
                .map(|_| (Entry::Skip, None)),
        );
        let changes = changes
            .into_iter()
            .map(|(entry, text)| (entry.name(oid), text));
        subscriber.commit(&expected, changes.collect(), waiter)?;
        (self.stored, self.is_behind, self.stored_at) = (self.position, is_behind, Instant::now());
        self.report(false)
    }

    /// Moves the position, but not beyond the reach.
    fn advance(&mut self, to: u64) {
        self.position = to
            .min(self.reach.until.unwrap_or(u64::MAX))
            .max(self.position);
    }

    /// Handles a message of the stream. Returns whether the source asks for a report.
    fn handle(&mut self, data: &[u8], waiter: Interruptible<'_>) -> Result<bool> {
        /// Two positions and a time come before each message of the plugin.
        const PREFIX_BYTES: usize = 24;
        let (tag, body) = match data {
            [b'k', rest @ .., is_asked] => {
                // Every commit before the end of its log has been sent.
                let end = Input(rest, "keepalive").big_endian(8)?;
                if self.within == Within::Nothing {
                    self.advance(end);
                }
                return Ok(*is_asked != 0);
            }
            [b'w', rest @ ..] if rest.len() > PREFIX_BYTES => {
                let sent = Input(&rest[PREFIX_BYTES - 8..], "message").big_endian(8)?;
                self.sent_us = sent.cast_signed().saturating_add(EPOCH_US);
                (rest[PREFIX_BYTES], &rest[PREFIX_BYTES + 1..])
            }
            _ => return Err(malformed("message")),
        };
        match (Boundary::read(tag, body)?, self.within) {
            (None, Within::Stream(id)) => self.spool(id).push(tag, body)?,
            (None, _) => self.change(tag, body, waiter)?,
            (Some(Boundary::Begin(start)), Within::Nothing) => self.begin(start, waiter)?,
            (Some(Boundary::Commit(commit)), Within::Transaction(_) | Within::Skipped) => {
                self.end(commit)
            }
            (Some(Boundary::StreamStart(id)), Within::Nothing) => self.within = Within::Stream(id),
            (Some(Boundary::StreamStop), Within::Stream(_)) => self.within = Within::Nothing,
            (Some(Boundary::StreamAbort(id, part)), Within::Nothing) if id == part => {
                drop(self.spools.remove(&id))
            }
            (Some(Boundary::StreamAbort(id, part)), Within::Nothing) => self.spool(id).abort(part),
            (Some(Boundary::StreamCommit(id, commit)), Within::Nothing) => {
                self.begin(commit.start, waiter)?;
                if !self.is_done() {
                    let spool = self.spools.remove(&id);
                    spool.map_or(Ok(()), |of| {
                        of.replay(|tag, body| self.change(tag, body, waiter))
                    })?;
                    self.end(commit);
                }
            }
            _ => return Err(malformed("order of messages")),
        }
        Ok(false)
    }

    fn spool(&mut self, id: u32) -> &mut Spool {
        (self.spools.entry(id)).or_insert_with(|| Spool::new(self.database.cluster()))
    }

    fn begin(&mut self, start: u64, waiter: Interruptible<'_>) -> Result<()> {
        if self.reach.until.is_some_and(|until| start >= until) {
            self.advance(start);
        } else if self.skip == Some(start) || start < self.stored {
            self.within = Within::Skipped;
        } else {
            self.within = Within::Transaction(start);
            (self.batch.iter()).try_for_each(|of| of.subscriber.begin_statement(waiter))?;
        }
        Ok(())
    }

    fn end(&mut self, commit: Commit) {
        (self.within, self.time_us) = (Within::Nothing, Some(commit.time_us));
        self.count += 1;
        self.position = self.position.max(commit.end);
    }

    fn change(&mut self, tag: u8, body: &[u8], waiter: Interruptible<'_>) -> Result<()> {
        self.changes = self.changes.wrapping_add(1);
        if self.changes.is_multiple_of(CLOCK_CHANGES) {
            aurora_session::Waiter::check_interrupt(waiter).or_sql()?;
            if self.reported_at.elapsed() >= REPORT_PERIOD {
                // A transaction that has arrived whole is applied even if the source has gone. The next read notices that.
                let _ = self.report(false);
            }
        }
        match (Change::read(tag, body)?, self.within) {
            (Change::Relation(oid, mut table), _) => {
                if let Some(name) = self.reach.names.as_ref().and_then(|all| all.get(&oid)) {
                    (table.schema, table.name) = name.clone();
                }
                self.relations.insert(oid, table);
                self.batch
                    .iter_mut()
                    .for_each(|of| drop(of.tables.remove(&oid)));
                Ok(())
            }
            (Change::Other, _) | (_, Within::Skipped) => Ok(()),
            (Change::Origin, Within::Transaction(_)) => {
                if self.subscribed.definition.skips_origins {
                    self.within = Within::Skipped;
                }
                Ok(())
            }
            (change, Within::Transaction(start)) => {
                let changed = self.change_rows(change, start, waiter);
                changed.map_err(|error| self.placed(error, start))?;
                self.table = None;
                Ok(())
            }
            _ => Err(malformed("order of messages")),
        }
    }

    /// Adds the table to an error, and the position that `ALTER SUBSCRIPTION ... SKIP` takes.
    #[cold]
    fn placed(&self, error: Error, start: u64) -> Error {
        let table = self.table.and_then(|oid| self.relations.get(&oid));
        let table = table
            .map(|of| format!(" to {}.{}", of.schema, of.name))
            .unwrap_or_default();
        let place = format!(
            "applying the transaction finished at {}{table}",
            lsn_text(start)
        );
        error
            .within(&place)
            .with(aurora_datum::Field::Context, place)
    }

    fn change_rows(
        &mut self,
        change: Change<'_>,
        start: u64,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let oids = match &change {
            Change::Insert(oid, _) | Change::Update(oid, ..) | Change::Delete(oid, _) => {
                std::slice::from_ref(oid)
            }
            Change::Truncate { tables, .. } => tables,
            _ => &[],
        };
        let batch = match &mut self.batch {
            Some(batch) => batch,
            none => {
                let subscriber =
                    Subscriber::begin(self.database.clone(), self.subscribed.oid, waiter)?;
                subscriber.defer_constraints(waiter)?;
                none.insert(Batch {
                    subscriber,
                    tables: FxHashMap::default(),
                    begun: Instant::now(),
                })
            }
        };
        let (
            Batch {
                subscriber, tables, ..
            },
            mut emptied,
        ) = (batch, Vec::new());
        for oid in oids {
            self.table = Some(*oid);
            let source = self.relations.get(oid).ok_or_else(|| malformed("table"))?;
            if !tables.contains_key(oid) {
                let state = match &self.reach.names {
                    // It is new at the source, and is copied once that is noticed.
                    Some(names) if !names.contains_key(oid) => None,
                    _ => self
                        .states
                        .0
                        .get(&subscriber.table_id([&source.schema, &source.name], waiter)?),
                };
                let from = match state {
                    Some(TableState::From(from)) => *from,
                    Some(TableState::Uncopied) | None => u64::MAX,
                };
                tables.insert(*oid, Known { from, target: None });
            }
            let Some(known) = tables.get_mut(oid).filter(|of| start >= of.from) else {
                continue;
            };
            let target = match &mut known.target {
                Some(target) => target,
                none => none.insert(subscriber.target(source, waiter)?),
            };
            match &change {
                Change::Insert(_, new) => subscriber.insert(target, new, waiter)?,
                Change::Update(_, old, new) => {
                    subscriber.change(target, (old.as_ref().unwrap_or(new), Some(new)), waiter)?
                }
                Change::Delete(_, old) => subscriber.change(target, (old, None), waiter)?,
                _ => emptied.extend(known.target.take()),
            }
        }
        if let Change::Truncate { restarts, .. } = change {
            // The statement also changes the definitions of partitions and of linked tables.
            tables.clear();
            subscriber.truncate(&emptied, restarts, waiter)?;
        }
        Ok(())
    }
}
