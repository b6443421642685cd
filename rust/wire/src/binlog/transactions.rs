//! The events of an entry of the change log.

use std::rc::Rc;
use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_engine::{LogEntry, LogEvent, RowImages, Table};
use aurora_page::Value;
use aurora_session::{ChangeReader, LoadCursor};
use aurora_sql::logical::{RowStep, visit_load_in_order, visit_rows_in_order};
use rustc_hash::FxHashMap;

use super::event::{self, Event, kind};
use super::gtid::Uuid;
use super::layout::{Layout, declared, is_internal};
use super::statements::{self, Statement};

/// A row event ends with the row that exceeds this many bytes.
const ROWS_BYTES: usize = 32 << 10;
const LAYOUTS_MAX: usize = 1024;

pub(crate) type Interrupt<'a> = &'a dyn Fn() -> bool;

/// Takes the events of a file, each with the offset of its start.
pub(super) trait Sink {
    fn event(&mut self, offset: u64, event: &Event<'_>) -> Result<()>;
}

/// The number by which replicas know the source of a change log's events.
pub(super) fn server_id(log: u64) -> u32 {
    // Servers that people have numbered are far below it.
    (1 << 30) + (log % (1 << 30)) as u32
}

/// The positions that an entry has skipped to number its changes. A jump to its commit time is none of those.
pub(super) fn skipped(previous: u64, position: u64, time_us: i64) -> std::ops::Range<u64> {
    match previous > 0 && position < time_us as u64 {
        true => previous + 1..position,
        false => position..position,
    }
}

/// Appends events to a file.
pub(super) struct Writer<'a> {
    pub log: u64,
    pub offset: u64,
    pub time_us: i64,
    /// It is given the offset of an event that has a substitute for a new value, and the fault. An error ends the writing.
    pub allow_substitute: &'a dyn Fn(u64, Error) -> Result<()>,
    pub sink: &'a mut dyn Sink,
}

impl Writer<'_> {
    pub fn put(&mut self, kind: u8, flags: u16, body: &[u8]) -> Result<()> {
        let mut event = Event {
            time_s: (self.time_us / 1_000_000) as u32,
            kind,
            server_id: server_id(self.log),
            end: 0,
            flags,
            body,
        };
        let start = self.offset;
        self.offset += event.length();
        event.end = self.offset as u32;
        self.sink.event(start, &event)
    }

    fn query(&mut self, (flags, body): (u16, Vec<u8>)) -> Result<()> {
        self.put(kind::QUERY, flags, &body)
    }
}

/// Reads a change log, and encodes its entries.
pub(super) struct Encoder<'a> {
    pub reader: ChangeReader,
    pub interrupt: Interrupt<'a>,
    /// By the address of the definition, which the layout keeps alive.
    layouts: FxHashMap<*const Table, Rc<Layout>>,
}

impl<'a> Encoder<'a> {
    pub fn new(reader: ChangeReader, interrupt: Interrupt<'a>) -> Encoder<'a> {
        Encoder {
            reader,
            interrupt,
            layouts: FxHashMap::default(),
        }
    }

    pub fn put_entry(&mut self, entry: &LogEntry, out: &mut Writer<'_>) -> Result<()> {
        let statements = statements::of(entry)?;
        // Each gap would stay in a replica's set of GTIDs for ever.
        for position in skipped(entry.previous, entry.position, entry.time_us) {
            let uuid = Uuid::of_log(out.log, 0);
            out.put(
                kind::GTID,
                0,
                &event::gtid(uuid, position, entry.time_us, false),
            )?;
            out.query(event::query("", "BEGIN", None))?;
            out.query(event::query("", "COMMIT", None))?;
        }
        let has_rows = entry.events.iter().any(|event| {
            matches!(event, LogEvent::Rows { table, .. } | LogEvent::Load { table, .. } if !is_internal(table))
        });
        // An entry with nothing for MySQL still needs its GTID.
        let has_block = has_rows || statements.first.is_empty() && statements.last.is_empty();
        let parts = (statements.first.iter().map(Some))
            .chain(has_block.then_some(None))
            .chain(statements.last.iter().map(Some));
        let parts: Vec<Option<&Statement>> = parts.collect();
        for (part, number) in parts.iter().zip(1..) {
            let uuid = Uuid::of_log(out.log, number % parts.len() as u32);
            out.put(
                kind::GTID,
                0,
                &event::gtid(uuid, entry.position, entry.time_us, part.is_some()),
            )?;
            if let Some(statement) = part {
                out.query(event::query(
                    &statement.database,
                    &statement.text,
                    statement.settings,
                ))?;
                continue;
            }
            out.query(event::query("", "BEGIN", None))?;
            if has_rows {
                (entry.events.iter())
                    .try_for_each(|event| self.put_rows(entry.position, event, out))?;
                out.put(kind::XID, 0, &entry.position.to_le_bytes())?;
            } else {
                out.query(event::query("", "COMMIT", None))?;
            }
        }
        Ok(())
    }

    fn layout(&mut self, table: &Arc<Table>) -> Result<Rc<Layout>> {
        if let Some(layout) = self.layouts.get(&Arc::as_ptr(table)) {
            return Ok(layout.clone());
        }
        if self.layouts.len() >= LAYOUTS_MAX {
            self.layouts.clear();
        }
        let layout = Rc::new(Layout::of(table, declared(table, &|_| None)?)?);
        self.layouts.insert(Arc::as_ptr(table), layout.clone());
        Ok(layout)
    }

    /// Updates that could take each other's values in a unique key become a delete and an insert.
    fn put_rows(&mut self, position: u64, event: &LogEvent, out: &mut Writer<'_>) -> Result<()> {
        match event {
            LogEvent::Rows { table, rows } if !is_internal(table) => {
                let layout = self.layout(table)?;
                let splits = rows.iter().filter(|row| layout.moves_unique(row)).count() > 1;
                let mut events = RowEvents::new(&layout, out);
                let is_split = |row: &RowImages| splits && layout.moves_unique(row);
                visit_rows_in_order(rows, &is_split, &mut |step| events.add(step))?;
                events.flush()
            }
            LogEvent::Load { table, attachment } if !is_internal(table) => {
                let layout = self.layout(table)?;
                let mut events = RowEvents::new(&layout, out);
                let start = || LoadCursor::new(position, table.clone(), *attachment);
                visit_load_in_order(
                    (&mut self.reader, &start),
                    Some(&|row| layout.moves_unique(row)),
                    self.interrupt,
                    &mut |step| events.add(step),
                )?;
                events.flush()
            }
            _ => Ok(()),
        }
    }
}

/// Gathers the rows of a table into events. Each is a statement of its own, with the table's map before it.
struct RowEvents<'a, 'w> {
    layout: &'a Layout,
    out: &'a mut Writer<'w>,
    kind: u8,
    body: Vec<u8>,
}

impl<'a, 'w> RowEvents<'a, 'w> {
    fn new(layout: &'a Layout, out: &'a mut Writer<'w>) -> Self {
        RowEvents {
            layout,
            out,
            kind: 0,
            body: Vec::new(),
        }
    }

    fn add(&mut self, step: RowStep<'_>) -> Result<()> {
        match step {
            RowStep::Delete(old) => self.push(kind::DELETE_ROWS, &[old]),
            RowStep::Update(old, new) => self.push(kind::UPDATE_ROWS, &[old, new]),
            RowStep::Insert(new) => self.push(kind::WRITE_ROWS, &[new]),
        }
    }

    fn push(&mut self, kind: u8, images: &[&[Value]]) -> Result<()> {
        if kind != self.kind || self.body.len() >= ROWS_BYTES {
            self.flush()?;
            (self.kind, self.body) = (kind, self.layout.rows_head(images.len()));
        }
        let mut fault = None;
        for image in images {
            fault = self.layout.put_row(&mut self.body, image)?;
        }
        // Only the image after a change counts. A consumer has the substitute of an old value already.
        match fault.filter(|_| kind != kind::DELETE_ROWS) {
            Some(fault) => (self.out.allow_substitute)(self.out.offset, fault),
            None => Ok(()),
        }
    }

    fn flush(&mut self) -> Result<()> {
        if !self.body.is_empty() {
            self.out.put(kind::TABLE_MAP, 0, &self.layout.map)?;
            self.out.put(self.kind, 0, &self.body)?;
        }
        Ok(())
    }
}
