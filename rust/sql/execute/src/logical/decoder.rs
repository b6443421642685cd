//! Takes the entries of the change log through an output plugin, and finds the position that an LSN confirms.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::custom::lsn_text;
use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{LogEntry, LogEvent, RowImages, Table};
use aurora_session::{ChangeReader, Interruptible, LoadCursor, OBJECTS_TABLE};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::publications::is_publishable;
use rustc_hash::FxHashMap;

use super::history::{History, changed_object};
use super::lsn::{end_lsn, is_end, next_change, position_at};
use super::messages::{BACKTRACK_MARK, MESSAGES_TABLE, Message};
use super::order::{RowStep, visit_load_in_order, visit_rows_in_order};
use super::plugins::{self, Commit, Output, Plugin, PluginOption, Sink};
use super::relation::{Names, Relation};
use super::rewrites::is_only_rewritten;
use super::slot::{Loss, loss_at, reader_after};
use super::slots::{HeldSlot, Slots};

/// The most definitions that are kept.
const RELATIONS_MAX: usize = 4096;
/// A sink is polled after so many rows, even if the plugin has sent none of them.
const POLL_ROWS: u32 = 4096;
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);

fn table_of(event: &LogEvent) -> Option<&Arc<Table>> {
    match event {
        LogEvent::Rows { table, .. } | LogEvent::Load { table, .. } => Some(table),
        _ => None,
    }
}

/// By the address of a definition, which the entry keeps alive. A table whose changes the slot leaves out has no relation.
#[derive(Default)]
struct Relations(FxHashMap<*const Table, (Arc<Table>, Option<Rc<Relation>>)>);

impl Relations {
    fn get(&mut self, table: &Arc<Table>, history: &History) -> Result<Option<Rc<Relation>>> {
        if let Some((_, relation)) = self.0.get(&Arc::as_ptr(table)) {
            return Ok(relation.clone());
        }
        let is_shown = is_publishable(table) && history.has(table);
        let relation = is_shown
            .then(|| Relation::of(table, history))
            .transpose()?
            .map(Rc::new);
        self.0
            .insert(Arc::as_ptr(table), (table.clone(), relation.clone()));
        Ok(relation)
    }
}

/// The changes of one slot.
pub struct Decoder<'a> {
    held: &'a mut HeldSlot,
    names: Names<'a>,
    reader: ChangeReader,
    /// `None` if the changes are only passed over.
    plugin: Option<Box<dyn Plugin>>,
    /// The commits before this LSN are passed over.
    start: u64,
    /// The position of the last entry that it has dealt with.
    done: u64,
    history: History,
    relations: Relations,
    buffer: Vec<u8>,
    /// Since the slot's position: each new history with its position, and each pair of positions with none between.
    histories: VecDeque<(u64, History)>,
    gaps: VecDeque<(u64, u64)>,
}

impl<'a> Decoder<'a> {
    /// Begins at `start` or at the slot's confirmed LSN, whichever is later. Without options, it gives no output.
    pub fn new(
        slots: &'a Slots<'a>,
        held: &'a mut HeldSlot,
        start: u64,
        options: Option<&[PluginOption]>,
    ) -> Result<Decoder<'a>> {
        let slot = &held.slot;
        slots.check_database(slot)?;
        if slot.hold.position == 0 {
            return Err(Loss::Undone.error(slot.name()));
        }
        let reader = reader_after(&slots.db, slots.host, slot.hold.position)
            .map_err(|error| Loss::of(&error).map_or(error, |loss| loss.error(slot.name())))?;
        if start > end_lsn(reader.bounds().last + 1) {
            return Err(foreign_lsn(start));
        }
        Ok(Decoder {
            names: Names {
                slots,
                directory: OnceCell::new(),
            },
            reader,
            plugin: options
                .map(|of| plugins::start(&slot.plugin, of))
                .transpose()?,
            start: start.max(slot.confirmed),
            done: slot.hold.position,
            history: slot.history.clone(),
            relations: Relations::default(),
            buffer: Vec::new(),
            histories: VecDeque::new(),
            gaps: VecDeque::new(),
            held,
        })
    }

    pub fn held(&mut self) -> &mut HeldSlot {
        self.held
    }

    pub fn has_binary_output(&self) -> bool {
        self.plugin.as_ref().is_some_and(|of| of.is_binary())
    }

    /// The LSN up to which the sink has all changes.
    pub fn sent(&self) -> u64 {
        end_lsn(self.done)
    }

    /// The end of the log when it was last read.
    pub fn known_end(&self) -> u64 {
        end_lsn(self.reader.bounds().last)
    }

    /// Gives the sink the next commit. Returns false if there is none now, or if it ends after `limit`. After the latter,
    /// and after an error, it can only confirm.
    pub fn advance(&mut self, limit: u64, sink: &mut dyn Sink) -> Result<bool> {
        self.try_advance(limit, sink)
            .map_err(|error| match Loss::of(&error) {
                Some(loss) => self.lose(loss),
                None => error,
            })
    }

    fn lose(&mut self, loss: Loss) -> Error {
        let slot = &mut self.held.slot;
        let stored = match loss {
            Loss::Undone => self.names.slots.invalidate(slot),
            Loss::Removed => Ok(()),
        };
        stored.err().unwrap_or_else(|| loss.error(slot.name()))
    }

    /// Ends a stream whose consumer has confirmed an LSN, and stores the slot. It invalidates the slot instead if a
    /// backtrack has undone what the sink has got. The session may have been interrupted, so only a timeout stops this.
    pub fn finish(&mut self, confirmed: u64) -> Result<()> {
        let (own, began) = (self.names.slots, Instant::now());
        let is_late = || began.elapsed() > FINISH_TIMEOUT;
        let slots = Slots {
            db: own.db.clone(),
            settings: own.settings.clone(),
            context: own.context.clone(),
            host: &Interruptible(&is_late),
            with_present_names: own.with_present_names,
        };
        if loss_at(&slots.db, slots.host, self.done)? == Some(Loss::Undone) {
            slots.invalidate(&mut self.held.slot)?;
            return Err(Loss::Undone.error(self.held.slot.name()));
        }
        self.confirm(confirmed);
        slots.store(self.held)
    }

    fn try_advance(&mut self, limit: u64, sink: &mut dyn Sink) -> Result<bool> {
        let host = self.names.slots.host;
        let entry = self
            .reader
            .read(&|| host.check_interrupt().is_err())
            .or_sql()?;
        let Some(entry) = entry.filter(|entry| end_lsn(entry.position) <= limit) else {
            return Ok(false);
        };
        let messages = self.internal_rows(&entry, MESSAGES_TABLE)?;
        let messages = messages
            .iter()
            .filter_map(|row| Message::of(row.after.as_deref()?));
        let mut messages = Vec::from_iter(messages);
        if end_lsn(entry.previous) < self.start && self.start < end_lsn(entry.position) {
            // The consumer has stopped within this commit, or else it has one that this timeline lacks.
            // The first mark follows the creation of its table.
            let creates_table = |event: &LogEvent| match event {
                LogEvent::Schema { after, .. } => after.iter().any(|of| of.name == MESSAGES_TABLE),
                _ => false,
            };
            if messages.iter().any(|of| of.database == BACKTRACK_MARK)
                || entry.events.iter().any(creates_table)
            {
                return Err(self.lose(Loss::Undone));
            } else if is_end(self.start) {
                return Err(foreign_lsn(self.start));
            }
        }
        self.follow_catalog(&entry)?;
        if end_lsn(entry.position) > self.start {
            messages.retain(|of| of.database == self.history.database_oid);
            self.send(&entry, &messages, sink)?;
        }
        if entry.position > entry.previous + 1 {
            self.gaps.push_back((entry.previous, entry.position));
        }
        self.done = entry.position;
        Ok(true)
    }

    /// The changes of one of SQL's own tables.
    fn internal_rows(&mut self, entry: &LogEntry, name: &str) -> Result<Vec<RowImages>> {
        let (mut all, host) = (Vec::new(), self.names.slots.host);
        for event in &entry.events {
            match event {
                LogEvent::Rows { table, rows } if table.name == name => all.extend_from_slice(rows),
                LogEvent::Load { table, attachment } if table.name == name => {
                    let mut cursor = LoadCursor::new(entry.position, table.clone(), *attachment);
                    let interrupt = || host.check_interrupt().is_err();
                    while let Some(rows) =
                        self.reader.read_load(&mut cursor, &interrupt).or_sql()?
                    {
                        all.extend(rows);
                    }
                }
                _ => {}
            }
        }
        Ok(all)
    }

    fn follow_catalog(&mut self, entry: &LogEntry) -> Result<()> {
        // A change of an object also redefines the table of objects.
        if !(entry.events.iter()).any(|event| matches!(event, LogEvent::Schema { .. })) {
            return Ok(());
        }
        let (mut history, mut objects) = (self.history.clone(), Vec::new());
        for row in self.internal_rows(entry, OBJECTS_TABLE)? {
            let exists = row.after.is_some();
            objects.push(changed_object(
                &row.after.or(row.before).unwrap_or_default(),
                exists,
            )?);
        }
        history.change_objects(&objects);
        for event in &entry.events {
            if let LogEvent::Schema { before, after, .. } = event {
                history.change_table(before.as_deref(), after.as_deref());
            }
        }
        self.names.directory.take();
        if history != self.history {
            self.history = history;
            self.histories
                .push_back((entry.position, self.history.clone()));
            self.forget_relations();
        }
        Ok(())
    }

    fn forget_relations(&mut self) {
        self.relations.0.clear();
        self.plugin.iter_mut().for_each(|plugin| plugin.forget());
    }

    fn send(
        &mut self,
        entry: &LogEntry,
        messages: &[Message<'_>],
        sink: &mut dyn Sink,
    ) -> Result<()> {
        if self.relations.0.len() >= RELATIONS_MAX {
            self.forget_relations();
        }
        let Some(plugin) = self.plugin.as_deref_mut() else {
            return Ok(());
        };
        let (history, commit) = (&self.history, Commit::of(entry));
        let out = &mut Output {
            sink,
            buffer: &mut self.buffer,
            names: &self.names,
            history,
            commit,
            lsn: end_lsn(entry.previous) + 1,
            has_begun: false,
        };
        for message in messages {
            if !message.is_transactional {
                out.lsn = commit.end;
            }
            plugin.message(message, out)?;
            out.lsn = next_change(out.lsn, commit.lsn);
        }
        let mut is_relevant = messages.iter().any(|of| of.is_transactional);
        let (mut emptied, mut rewritten, mut fresh) = (Vec::new(), Vec::new(), Vec::new());
        for event in &entry.events {
            let LogEvent::Schema {
                before,
                after,
                is_emptied,
            } = event
            else {
                continue;
            };
            is_relevant |=
                (before.iter().chain(after)).any(|of| is_publishable(of) && history.has(of));
            match (before, after) {
                (Some(old), Some(new)) if *is_emptied && is_only_rewritten(old, new) => {
                    rewritten.push(new.id)
                }
                (Some(_), Some(new)) if *is_emptied => {
                    emptied.extend(self.relations.get(new, history)?);
                    fresh.push(new.id);
                }
                (None, Some(new)) => fresh.push(new.id),
                _ => {}
            }
        }
        if !emptied.is_empty() {
            plugin.truncate(&emptied, out)?;
            out.lsn = next_change(out.lsn, commit.lsn);
        }
        for event in &entry.events {
            let table = table_of(event).filter(|table| !rewritten.contains(&table.id));
            let relation = table
                .map(|table| self.relations.get(table, history))
                .transpose()?;
            let Some(relation) = relation.flatten() else {
                continue;
            };
            is_relevant = true;
            if !plugin.select(&relation, out)? {
                continue;
            }
            let may_split = plugin.sends_every_row_change();
            let (host, mut count) = (self.names.slots.host, 0_u32);
            let visit = &mut |step: RowStep<'_>| {
                plugin.change(&relation, step, out)?;
                (out.lsn, count) = (next_change(out.lsn, commit.lsn), count.wrapping_add(1));
                if count.is_multiple_of(POLL_ROWS) {
                    out.sink.poll()
                } else {
                    Ok(())
                }
            };
            match event {
                LogEvent::Rows { rows, .. } => {
                    let displaced = relation.displaced(rows);
                    visit_rows_in_order(
                        rows,
                        &|row| may_split && displaced.contains(&std::ptr::from_ref(row)),
                        visit,
                    )?
                }
                LogEvent::Load { table, attachment } => {
                    let start = || LoadCursor::new(entry.position, table.clone(), *attachment);
                    let moves: &dyn Fn(&RowImages) -> bool =
                        &|row| may_split && relation.moves_unique(row);
                    let has_order = relation.has_unique_keys() && !fresh.contains(&table.id);
                    let interrupt = || host.check_interrupt().is_err();
                    visit_load_in_order(
                        (&mut self.reader, &start),
                        has_order.then_some(moves),
                        &interrupt,
                        visit,
                    )?
                }
                _ => {}
            }
        }
        if is_relevant {
            plugin.commit(out)
        } else {
            Ok(())
        }
    }

    /// Notes that the consumer has all changes up to an LSN. Returns whether the slot has moved, and so should be stored.
    pub fn confirm(&mut self, lsn: u64) -> bool {
        let (lsn, slot) = (lsn.min(self.sent()), &mut self.held.slot);
        if lsn <= slot.confirmed || slot.hold.position == 0 {
            return false;
        }
        let mut position = position_at(lsn);
        while let Some(&(previous, next)) = self.gaps.front().filter(|gap| gap.0 <= position) {
            if position < next {
                position = previous;
                break;
            }
            self.gaps.pop_front();
        }
        while self
            .histories
            .front()
            .is_some_and(|(since, _)| *since <= position)
        {
            slot.history = self.histories.pop_front().unwrap_or_default().1;
        }
        (slot.hold.position, slot.confirmed) = (position, lsn);
        true
    }
}

fn foreign_lsn(lsn: u64) -> Error {
    let message = format!(
        "LSN {} is not in this cluster's history: a restore has undone it, or it is another server's",
        lsn_text(lsn)
    );
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("drop the slot, create it again, and copy the data again")
}
