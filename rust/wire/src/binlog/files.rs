//! Cuts the change log into files. A file is named after the position of its first entry.
//!
//! An offset is the length of all events before it, so finding one means encoding its file. That is why files are short.
//! Positions are never given twice and a file has no gap, so a name and an offset mean the same for ever.

use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{EntryHeader, LogBounds, LogEntry, LogRequest};
use aurora_session::{ChangeReader, Database, LocalSource, LogSource};
use aurora_sql::OrSql;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::event::{self, Event, FIRST_OFFSET, kind};
use super::gtid::{GtidSet, encode_set};
use super::layout::is_unfit;
use super::transactions::{Encoder, Interrupt, Sink, Writer, skipped};

const FILE_ENTRIES: u64 = 1024;
/// A file is lost with its first entry, so it must not span much of the retention.
const FILE_US: i64 = 3_600_000_000;
const PREFIX: &str = "binlog.";
const SIZES_MAX: usize = 1 << 16;
/// The name in the state of replication for the position up to which the operator has allowed substitutes.
const RESUMED: &str = "binlog resumed";

/// The error that stops a replica for good.
pub(super) fn fatal(message: impl std::fmt::Display) -> Error {
    Error::new(
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        message.to_string(),
    )
    .mysql(1236)
}

/// An entry without its events.
#[derive(Clone, Copy)]
pub(super) struct Head {
    pub position: u64,
    pub previous: u64,
    time_us: i64,
}

impl Head {
    fn of(entry: &LogEntry) -> Head {
        Head {
            position: entry.position,
            previous: entry.previous,
            time_us: entry.time_us,
        }
    }

    fn begins_file_after(self, before: Head) -> bool {
        self.position.is_multiple_of(FILE_ENTRIES)
            || self.position != before.position + 1
            || self.time_us / FILE_US != before.time_us / FILE_US
    }

    /// The name of the file that begins with it. Replicas compare names as text.
    pub fn file_name(self) -> String {
        format!("{PREFIX}{:016}", self.position)
    }
}

#[derive(Clone, Copy)]
pub(super) struct File {
    pub first: Head,
    pub last: Head,
}

/// The binary log of a cluster.
pub(crate) struct Binlog {
    db: Database,
    /// For the first position of a file: a later entry of it, and the offset of that entry's end.
    ends: Mutex<FxHashMap<u64, (Head, u64)>>,
}

struct Discard;

impl Sink for Discard {
    fn event(&mut self, _: u64, _: &Event<'_>) -> Result<()> {
        Ok(())
    }
}

impl Binlog {
    pub fn new(db: Database) -> Binlog {
        Binlog {
            db,
            ends: Mutex::default(),
        }
    }

    /// `None` while the change log is off.
    pub(super) fn bounds(&self, interrupt: Interrupt<'_>) -> Result<Option<LogBounds>> {
        self.db.change_log(interrupt).or_sql()
    }

    /// The position up to which consumers get substitutes for the values that MySQL lacks.
    pub(super) fn resumed(&self, interrupt: Interrupt<'_>) -> Result<u64> {
        let state = self.db.replication_state(interrupt).or_sql()?;
        let position = state.get(RESUMED).and_then(|text| text.parse().ok());
        Ok(position.unwrap_or(0))
    }

    fn source(&self) -> LocalSource {
        LocalSource(self.db.clone(), None)
    }

    pub(super) fn reader_after(&self, at: u64, interrupt: Interrupt<'_>) -> Result<ChangeReader> {
        ChangeReader::open(Box::new(self.source()), Some(at), interrupt).or_sql()
    }

    /// The files of the entries within a range of positions. The first may begin earlier, and the last end later.
    pub(super) fn files(&self, from: u64, to: u64, interrupt: Interrupt<'_>) -> Result<Vec<File>> {
        let (mut files, mut next) = (Vec::<File>::new(), from.min(i64::MAX as u64) as i64);
        while next as u64 <= to {
            let reply = self
                .source()
                .fetch(LogRequest::Entries(next, 0), interrupt)
                .or_sql()?;
            let Some(last) = reply.chunks.last() else {
                break;
            };
            next = last.id + 1;
            for chunk in reply
                .chunks
                .iter()
                .filter(|chunk| chunk.number == 0 && chunk.id as u64 <= to)
            {
                let header = EntryHeader::decode(&chunk.bytes).or_sql()?;
                let head = Head {
                    position: chunk.id as u64,
                    previous: header.previous,
                    time_us: header.time_us,
                };
                match files.last_mut() {
                    Some(file) if !head.begins_file_after(file.last) => file.last = head,
                    _ => files.push(File {
                        first: head,
                        last: head,
                    }),
                }
            }
        }
        Ok(files)
    }

    /// A position, or that of the entry before it if the next entry has skipped it.
    pub(super) fn unskipped(&self, position: u64, interrupt: Interrupt<'_>) -> Result<u64> {
        let request = LogRequest::Entries(position.min(i64::MAX as u64) as i64, 0);
        let reply = self.source().fetch(request, interrupt).or_sql()?;
        let Some(next) = reply.chunks.first().filter(|chunk| chunk.number == 0) else {
            return Ok(position);
        };
        let header = EntryHeader::decode(&next.bytes).or_sql()?;
        match skipped(header.previous, next.id as u64, header.time_us).contains(&position) {
            true => Ok(header.previous),
            false => Ok(position),
        }
    }

    /// The part of a file that ends with the entry at a position.
    pub(super) fn file_up_to(&self, position: u64, interrupt: Interrupt<'_>) -> Result<File> {
        let files = self.files(position - position % FILE_ENTRIES, position, interrupt)?;
        let file = files.last().filter(|file| file.last.position == position);
        let gone = || {
            fatal(format_args!(
                "the entry at position {position} was purged or undone meanwhile"
            ))
        };
        file.copied().ok_or_else(gone)
    }

    /// The first entry of the file with a name, or of the oldest file for an empty name.
    pub(super) fn head_of(
        &self,
        name: &str,
        bounds: &LogBounds,
        interrupt: Interrupt<'_>,
    ) -> Result<Head> {
        let position = match name
            .strip_prefix(PREFIX)
            .and_then(|digits| digits.parse().ok())
        {
            _ if name.is_empty() => bounds.first,
            Some(position) => position,
            None => {
                return Err(fatal(format_args!(
                    "there is no binary log {name:.100}; see SHOW BINARY LOGS"
                )));
            }
        };
        let cause = match self.files(position, position, interrupt)?.first() {
            Some(file) => return Ok(file.first),
            None if position < bounds.first => "was purged, or the change log was off meanwhile",
            None => "was undone by a backtrack or a restore, or belongs to another cluster",
        };
        Err(fatal(format_args!(
            "the binary log {name:.100} {cause}; copy the data again"
        )))
    }

    /// A cursor at the start of a file.
    pub(super) fn open<'a>(&self, first: Head, interrupt: Interrupt<'a>) -> Result<Cursor<'a>> {
        // A reader cannot return the entry with which the log began. It has no events.
        let is_origin = first.previous == 0;
        let after = if is_origin {
            first.position
        } else {
            first.previous
        };
        let reader = self.reader_after(after, interrupt)?;
        Ok(Cursor {
            waiting: is_origin.then(|| LogEntry {
                position: first.position,
                previous: 0,
                time_us: first.time_us,
                events: Vec::new(),
                journal: None,
            }),
            encoder: Encoder::new(reader, interrupt),
            first,
            last: None,
            offset: FIRST_OFFSET,
            passes_before: 0,
            resumed: 0,
        })
    }

    /// A cursor after the last entry of a part of a file.
    pub(super) fn open_after<'a>(
        &self,
        file: File,
        interrupt: Interrupt<'a>,
    ) -> Result<Cursor<'a>> {
        let known = self.ends.lock().get(&file.first.position).copied();
        let mut cursor = match known.filter(|(head, _)| head.position <= file.last.position) {
            None => self.open(file.first, interrupt)?,
            Some((head, offset)) => Cursor {
                encoder: Encoder::new(self.reader_after(head.position, interrupt)?, interrupt),
                waiting: None,
                first: file.first,
                last: Some(head),
                offset,
                passes_before: 0,
                resumed: 0,
            },
        };
        cursor.passes_before = u64::MAX;
        while cursor
            .last
            .is_none_or(|last| last.position != file.last.position)
        {
            if cursor.step(Duration::ZERO, &mut Discard)? != Step::Entry {
                return Err(fatal("the change log was rewound meanwhile"));
            }
        }
        cursor.passes_before = 0;
        let mut ends = self.ends.lock();
        if ends.len() >= SIZES_MAX {
            ends.clear();
        }
        ends.insert(file.first.position, (file.last, cursor.offset));
        Ok(cursor)
    }

    /// The offset after the last entry of a part of a file.
    pub(super) fn end_of(&self, file: File, interrupt: Interrupt<'_>) -> Result<u64> {
        let known = self.ends.lock().get(&file.first.position).copied();
        match known {
            Some((head, offset)) if head.position == file.last.position => Ok(offset),
            _ => Ok(self.open_after(file, interrupt)?.offset),
        }
    }
}

/// What a cursor has passed on.
#[derive(PartialEq, Eq)]
pub(super) enum Step {
    Entry,
    /// The end of a file. The cursor is at the start of the next.
    Rotation,
    /// Nothing, because it is at the end of the log.
    End,
}

/// A place between two entries.
pub(super) struct Cursor<'a> {
    encoder: Encoder<'a>,
    waiting: Option<LogEntry>,
    /// The first entry of the file, and the last that was encoded.
    pub first: Head,
    last: Option<Head>,
    pub offset: u64,
    /// An entry that MySQL cannot hold is an error, unless it is before this offset of the file.
    pub passes_before: u64,
    /// See [`Binlog::resumed`]. It changes no offset, because substitutes always count.
    pub resumed: u64,
}

impl Cursor<'_> {
    pub fn log(&self) -> u64 {
        self.encoder.reader.bounds().id
    }

    /// The position of the next entry, if it comes within `limit`.
    pub fn peek(&mut self, limit: Duration) -> Result<Option<u64>> {
        if self.waiting.is_none() {
            self.waiting = self
                .encoder
                .reader
                .read_within(limit, self.encoder.interrupt)
                .or_sql()?;
        }
        Ok(self.waiting.as_ref().map(|entry| entry.position))
    }

    /// Passes on the events that begin its file, and returns the offset of their end.
    pub fn put_file_head(&self, sink: &mut dyn Sink) -> Result<u64> {
        let mut out = Writer {
            log: self.log(),
            offset: FIRST_OFFSET,
            time_us: self.first.time_us,
            allow_substitute: &|_, fault| Err(fault),
            sink,
        };
        out.put(kind::FORMAT, 0, &event::format_description())?;
        out.put(
            kind::PREVIOUS_GTIDS,
            0,
            &encode_set(&GtidSet::up_to(out.log, self.first.previous)),
        )?;
        Ok(out.offset)
    }

    /// Passes on the next entry or the end of the file. It waits up to `limit` for an entry.
    pub fn step(&mut self, limit: Duration, sink: &mut dyn Sink) -> Result<Step> {
        if self.offset == FIRST_OFFSET {
            self.offset = self.put_file_head(sink)?;
        }
        self.peek(limit)?;
        let Some(entry) = self.waiting.take() else {
            return Ok(Step::End);
        };
        let (head, passes_before) = (Head::of(&entry), self.passes_before);
        let (position, is_resumed) = (head.position, head.position <= self.resumed);
        let allow_substitute = |offset: u64, fault: Error| match is_resumed
            || offset < passes_before
        {
            true => Ok(()),
            false => Err(fatal(format_args!(
                "the transaction at position {position} cannot be sent: {fault}; correct the row, and run aurora-engine change-log with --resume-binlog {position}"
            ))),
        };
        let mut out = Writer {
            log: self.log(),
            offset: self.offset,
            time_us: entry.time_us,
            allow_substitute: &allow_substitute,
            sink,
        };
        if self.last.is_some_and(|last| head.begins_file_after(last)) {
            out.put(
                kind::ROTATE,
                0,
                &event::rotate(&head.file_name(), FIRST_OFFSET),
            )?;
            (self.first, self.last, self.waiting) = (head, None, Some(entry));
            (self.offset, self.passes_before) = (FIRST_OFFSET, 0);
            return Ok(Step::Rotation);
        }
        match self.encoder.put_entry(&entry, &mut out) {
            // The fault takes a byte, so that the offsets before and after it differ.
            Err(error) if is_unfit(&error) && out.offset < self.passes_before => out.offset += 1,
            Err(error) if is_unfit(&error) => {
                return Err(fatal(format_args!(
                    "the transaction at position {} cannot be sent: {error}; correct that, and copy the data again",
                    entry.position
                )));
            }
            done => done?,
        }
        (self.offset, self.last) = (out.offset, Some(head));
        Ok(Step::Entry)
    }
}
