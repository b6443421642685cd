//! Reads a change log commit by commit. Each entry names the one before it, so a gap cannot go unnoticed [22].

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_engine::{
    Chunk, EntryHeader, LogBounds, LogEntry, LogReply, LogRequest, Malformed, RowImages, Table,
    decode_definitions, decode_row_changes,
};

use crate::changes::source::LogSource;
use crate::error::{LogFault, Result};
use crate::step::{Interruptible, Waiter};

type Interrupt<'a> = &'a dyn Fn() -> bool;

/// A reader at the end of the log looks again after a pause, which doubles between these limits.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(16);
/// The most attachments whose definitions are cached.
const CACHED_MAX: usize = 1024;

/// A place in a change log. After an error it stays where it was.
pub struct ChangeReader {
    source: Box<dyn LogSource>,
    position: u64,
    bounds: LogBounds,
    /// The chunks after `position` that were fetched.
    chunks: VecDeque<Chunk>,
    definitions: HashMap<i64, Vec<Arc<Table>>>,
}

/// A place in the rows of a [`aurora_engine::LogEvent::Load`].
pub struct LoadCursor {
    position: u64,
    table: Arc<Table>,
    /// The attachment, and its next chunk.
    next: (i64, i64),
    /// The beginning of a row change.
    rest: Vec<u8>,
}

impl LoadCursor {
    /// The start of the rows of an event in the entry at `position`.
    pub fn new(position: u64, table: Arc<Table>, attachment: i64) -> LoadCursor {
        LoadCursor {
            position,
            table,
            next: (attachment, 1),
            rest: Vec::new(),
        }
    }
}

impl ChangeReader {
    /// A reader after a position, or at the end of the log. It fails at once if it cannot resume there.
    pub fn open(
        mut source: Box<dyn LogSource>,
        after: Option<u64>,
        interrupt: Interrupt<'_>,
    ) -> Result<ChangeReader> {
        let bounds = source.fetch(LogRequest::Bounds, interrupt)?.bounds;
        let bounds = bounds.ok_or(LogFault::Off)?;
        let mut reader = ChangeReader {
            source,
            position: after.unwrap_or(bounds.last),
            bounds,
            chunks: VecDeque::new(),
            definitions: HashMap::new(),
        };
        if reader.fetch_entries(interrupt)? {
            reader.first_header()?;
        }
        Ok(reader)
    }

    /// The position of the last entry that it has returned.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// What the log held when it was last asked.
    pub fn bounds(&self) -> LogBounds {
        self.bounds
    }

    /// Whether it has fetched at least a part of the next entry.
    pub fn has_fetched(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// The next entry, if the log has one now.
    pub fn read(&mut self, interrupt: Interrupt<'_>) -> Result<Option<LogEntry>> {
        let (id, count) = loop {
            if let Some(whole) = self.whole_entry()? {
                break whole;
            }
            if !self.fetch_entries(interrupt)? {
                return Ok(None);
            }
        };
        let chunks = self.chunks.iter().take(count);
        let bytes = chunks
            .map(|chunk| chunk.bytes.as_slice())
            .collect::<Vec<_>>()
            .concat();
        let entry = LogEntry::decode(id, &bytes, |attachment, index| {
            self.definition((attachment, index), id, interrupt)
        })?;
        self.chunks.drain(..count);
        self.position = id;
        Ok(Some(entry))
    }

    /// The next entry, or `None` if none comes within `limit`.
    pub fn read_within(
        &mut self,
        limit: Duration,
        interrupt: Interrupt<'_>,
    ) -> Result<Option<LogEntry>> {
        let (begun, mut pause) = (Instant::now(), PAUSE_MIN);
        loop {
            let entry = self.read(interrupt)?;
            let left = limit.saturating_sub(begun.elapsed());
            if entry.is_some() || left.is_zero() {
                return Ok(entry);
            }
            Interruptible(interrupt).check_interrupt()?;
            std::thread::sleep(pause.min(left));
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    /// The next rows of a load, about a megabyte of them; `None` after the last.
    pub fn read_load(
        &mut self,
        cursor: &mut LoadCursor,
        interrupt: Interrupt<'_>,
    ) -> Result<Option<Vec<RowImages>>> {
        loop {
            if !self.read_attachment(
                cursor.position,
                &mut cursor.next,
                &mut cursor.rest,
                interrupt,
            )? {
                return match cursor.rest.is_empty() {
                    true => Ok(None),
                    false => Err(Malformed("row change").into()),
                };
            }
            let (rows, used) = decode_row_changes(&cursor.table, &cursor.rest)?;
            cursor.rest.drain(..used);
            if !rows.is_empty() {
                return Ok(Some(rows));
            }
        }
    }

    fn fetch(&mut self, request: LogRequest, interrupt: Interrupt<'_>) -> Result<LogReply> {
        let reply = self.source.fetch(request, interrupt)?;
        self.bounds = reply.bounds.ok_or(LogFault::Off)?;
        Ok(reply)
    }

    /// Fetches more chunks. Returns false at the end of the log.
    fn fetch_entries(&mut self, interrupt: Interrupt<'_>) -> Result<bool> {
        let begun = self
            .chunks
            .back()
            .map(|last| (last.id, last.number.saturating_add(1)));
        let (id, number) = begun.unwrap_or((self.position.min(i64::MAX as u64 - 1) as i64 + 1, 0));
        let chunks = self
            .fetch(LogRequest::Entries(id, number), interrupt)?
            .chunks;
        if begun.is_some() && chunks.first().map(|next| (next.id, next.number)) != begun {
            // The entry has gone while it was being fetched.
            self.chunks.clear();
            return Err(self.lost(id as u64).into());
        }
        if chunks.is_empty() && self.bounds.last != self.position {
            return Err(self.gap(self.bounds.last).into());
        }
        self.chunks.extend(chunks);
        Ok(!self.chunks.is_empty())
    }

    /// The header of the first fetched entry, which must follow the position.
    fn first_header(&mut self) -> Result<Option<EntryHeader>> {
        let fault = match self.chunks.front() {
            None => return Ok(None),
            Some(first) if first.number != 0 => self.purged(),
            Some(first) => match EntryHeader::decode(&first.bytes)? {
                header if header.previous == self.position => return Ok(Some(header)),
                header => self.gap(header.previous),
            },
        };
        self.chunks.clear();
        Err(fault.into())
    }

    /// The position of the first fetched entry and the number of its chunks, if all of them are there.
    fn whole_entry(&mut self) -> Result<Option<(u64, usize)>> {
        let Some(header) = self.first_header()? else {
            return Ok(None);
        };
        let (id, mut length) = (self.chunks[0].id, 0);
        for (chunk, count) in self.chunks.iter().zip(1..) {
            length += chunk.bytes.len() as u64;
            if chunk.id != id || length > header.length {
                return Err(Malformed("entry").into());
            }
            if length == header.length {
                return Ok(Some((id as u64, count)));
            }
        }
        Ok(None)
    }

    fn purged(&self) -> LogFault {
        LogFault::Purged {
            position: self.position,
            earliest: self.bounds.earliest,
        }
    }

    /// The log does not continue at the position. Its last position before that is `known`.
    fn gap(&self, known: u64) -> LogFault {
        match self.position < self.bounds.earliest {
            true => self.purged(),
            false => LogFault::Rewound {
                position: self.position,
                to: known,
            },
        }
    }

    /// A part of the entry at `position` has gone.
    fn lost(&self, position: u64) -> LogFault {
        match position < self.bounds.first {
            true => self.purged(),
            false => LogFault::Rewound {
                position,
                to: self.bounds.last.min(self.position),
            },
        }
    }

    /// Appends about a megabyte of an attachment of the entry at `position` to `out`. `next` has the attachment and its
    /// next chunk, at first 1. Returns false at its end.
    pub fn read_attachment(
        &mut self,
        position: u64,
        next: &mut (i64, i64),
        out: &mut Vec<u8>,
        interrupt: Interrupt<'_>,
    ) -> Result<bool> {
        let reply = self.fetch(LogRequest::Attachment(next.0, next.1), interrupt)?;
        if !reply.has_attachment {
            return Err(self.lost(position).into());
        }
        next.1 += reply.chunks.len() as i64;
        (reply.chunks.iter()).for_each(|chunk| out.extend(&chunk.bytes));
        Ok(!reply.chunks.is_empty())
    }

    fn definition(
        &mut self,
        (attachment, index): (i64, usize),
        position: u64,
        interrupt: Interrupt<'_>,
    ) -> Result<Arc<Table>> {
        if !self.definitions.contains_key(&attachment) {
            let (mut bytes, mut next) = (Vec::new(), (attachment, 1));
            while self.read_attachment(position, &mut next, &mut bytes, interrupt)? {}
            if self.definitions.len() >= CACHED_MAX {
                self.definitions.clear();
            }
            self.definitions
                .insert(attachment, decode_definitions(&bytes)?);
        }
        let found = self.definitions[&attachment].get(index).cloned();
        Ok(found.ok_or(Malformed("reference to a definition"))?)
    }
}
