//! Follows the change log for a slot, and has each commit sent through an output plugin.

use std::borrow::Cow;
use std::cell::OnceCell;

use aurora_datum::custom::lsn_text;
use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{LogEntry, LogEvent, LogStep, Order, RowImages};
use aurora_session::{ChangeReader, LoadCursor, OBJECTS_TABLE};
use aurora_sql_catalog::error::OrSql;

use super::history::{History, changed_object};
use super::journals::order_in;
use super::lsn::{end_lsn, is_end};
use super::messages::{BACKTRACK_MARK, Note};
use super::plugins::{self, Commit, Output, Plugin, PluginOption, Sink};
use super::progress::Progress;
use super::relation::Names;
use super::sender::{Relations, Sender};
use super::slot::{Loss, loss_at, reader_after};
use super::slots::{HeldSlot, Slots};

/// The most definitions that are kept between commits.
const RELATIONS_MAX: usize = 4096;

/// The changes of one slot.
pub struct Decoder<'a> {
    pub progress: Progress<'a>,
    names: Names<'a>,
    reader: ChangeReader,
    /// `None` if the changes are only passed over.
    plugin: Option<Box<dyn Plugin>>,
    /// The commits before this LSN are passed over.
    start: u64,
    history: History,
    relations: Relations,
    buffer: Vec<u8>,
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
        if order_in(&*slots.view()?, slots.host)? != Some(Order::Required) {
            return Err(Loss::Removed.error(slot.name()));
        } else if start > end_lsn(reader.bounds().last + 1) {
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
            history: slot.history.clone(),
            relations: Relations::default(),
            buffer: Vec::new(),
            progress: Progress::new(held),
        })
    }

    pub fn has_binary_output(&self) -> bool {
        self.plugin.as_ref().is_some_and(|of| of.is_binary())
    }

    /// The LSN up to which the sink has all changes.
    pub fn sent(&self) -> u64 {
        end_lsn(self.progress.done)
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
        let slot = &mut self.progress.held.slot;
        let stored = match loss {
            Loss::Undone => self.names.slots.invalidate(slot),
            Loss::Removed => Ok(()),
        };
        stored.err().unwrap_or_else(|| loss.error(slot.name()))
    }

    /// Ends a stream whose consumer has confirmed an LSN, and stores the slot. It invalidates the slot instead if a
    /// backtrack has undone what the sink has got. The session may have been interrupted, so only a timeout stops this.
    pub fn finish(&mut self, confirmed: u64) -> Result<()> {
        let progress = &mut self.progress;
        self.names.slots.despite_interrupt(|slots| {
            if loss_at(&slots.db, slots.host, progress.done)? == Some(Loss::Undone) {
                slots.invalidate(&mut progress.held.slot)?;
                return Err(Loss::Undone.error(progress.held.slot.name()));
            }
            progress.confirm(confirmed);
            slots.store(progress.held)
        })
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
        if end_lsn(entry.previous) < self.start && self.start < end_lsn(entry.position) {
            // The consumer has stopped within this commit, or else it has one that this timeline lacks.
            if is_backtrack_mark(&entry) {
                return Err(self.lose(Loss::Undone));
            } else if is_end(self.start) {
                return Err(foreign_lsn(self.start));
            }
        }
        let mut history = self.history_after(&entry)?;
        // A journal has the changes of the catalog among its steps. Net changes are sent as of the commit's end.
        if let Some(history) = history.take_if(|_| entry.journal.is_none()) {
            self.set_history(entry.position, history);
        }
        if end_lsn(entry.position) > self.start {
            self.send(&entry, sink)?;
        }
        if let Some(history) = history {
            self.set_history(entry.position, history);
        }
        self.progress.pass(entry.position);
        Ok(true)
    }

    /// The history after a commit, if that has changed it.
    fn history_after(&mut self, entry: &LogEntry) -> Result<Option<History>> {
        // A change of an object also redefines the table of objects.
        if !(entry.events.iter()).any(|event| matches!(event, LogEvent::Schema { .. })) {
            return Ok(None);
        }
        self.names.directory.take();
        let (mut history, host) = (self.history.clone(), self.names.slots.host);
        let mut objects = Vec::new();
        let mut add = |rows: &[RowImages]| -> Result<()> {
            for row in rows {
                objects.push(changed_object(row)?);
            }
            Ok(())
        };
        for event in &entry.events {
            match event {
                LogEvent::Rows { table, rows } if table.name == OBJECTS_TABLE => add(rows)?,
                LogEvent::Load { table, attachment } if table.name == OBJECTS_TABLE => {
                    let mut cursor = LoadCursor::new(entry.position, table.clone(), *attachment);
                    let interrupt = || host.check_interrupt().is_err();
                    while let Some(rows) =
                        self.reader.read_load(&mut cursor, &interrupt).or_sql()?
                    {
                        add(&rows)?;
                    }
                }
                _ => {}
            }
        }
        history.change_objects(&objects);
        for event in &entry.events {
            if let LogEvent::Schema { before, after, .. } = event {
                history.change_table(before.as_deref(), after.as_deref());
            }
        }
        Ok((history != self.history).then_some(history))
    }

    fn set_history(&mut self, position: u64, history: History) {
        (self.progress.histories).push_back((position, history.clone()));
        self.history = history;
        self.forget_relations();
    }

    fn forget_relations(&mut self) {
        self.relations.0.clear();
        self.plugin.iter_mut().for_each(|plugin| plugin.forget());
    }

    fn send(&mut self, entry: &LogEntry, sink: &mut dyn Sink) -> Result<()> {
        let commit = Commit::of(entry);
        let Some(plugin) = self.plugin.as_deref_mut() else {
            return Ok(());
        };
        if commit.origin.is_some() && plugin.is_only_local() {
            return Ok(());
        }
        let mut sender = Sender {
            entry,
            plugin,
            relations: &mut self.relations,
            progress: &mut self.progress,
            out: Output {
                sink,
                buffer: &mut self.buffer,
                names: &self.names,
                history: Cow::Borrowed(&self.history),
                commit,
                lsn: end_lsn(entry.previous) + 1,
                has_begun: false,
            },
            count: 0,
            is_relevant: false,
        };
        sender.send(&mut self.reader)?;
        let has_own_history = matches!(sender.out.history, Cow::Owned(_));
        if has_own_history || self.relations.0.len() >= RELATIONS_MAX {
            self.forget_relations();
        }
        Ok(())
    }
}

fn is_backtrack_mark(entry: &LogEntry) -> bool {
    let is_mark =
        |note| matches!(Note::decode(note), Ok(Note::Message(of)) if of.database == BACKTRACK_MARK);
    entry.journal.as_ref().is_some_and(|journal| {
        let first = journal.next_step(&mut &journal.steps[..]);
        matches!(first, Ok(Some(LogStep::Note(note))) if is_mark(note))
    })
}

fn foreign_lsn(lsn: u64) -> Error {
    let message = format!(
        "LSN {} is not in this cluster's history: a restore has undone it, or it is another server's",
        lsn_text(lsn)
    );
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("drop the slot, create it again, and copy the data again")
}
