//! Answers `COM_BINLOG_DUMP` and `COM_BINLOG_DUMP_GTID`.

use std::time::Duration;

use aurora_datum::{Result, SqlState};
use aurora_engine::LogBounds;
use aurora_session::{Interruptible, LogFault, Waiter};
use aurora_sql::OrSql;
use bytes::BufMut;

use super::event::{self, Event, FIRST_OFFSET, kind};
use super::files::{Binlog, Cursor, Step, fatal};
use super::gtid::{GtidSet, Uuid, decode_set, encode_set};
use super::input::Input;
use super::transactions::{Interrupt, Sink, server_id};

pub(crate) const BY_OFFSET: u8 = 18;
pub(crate) const BY_GTID: u8 = 30;
const NON_BLOCKING: u16 = 1;
const HEARTBEAT_MIN: Duration = Duration::from_millis(1);

/// Where a replica wants to begin.
#[derive(Clone)]
pub(crate) enum Start {
    /// In the oldest file, if the name is empty.
    At(String, u64),
    After(GtidSet),
}

pub(crate) struct Request {
    pub start: Start,
    /// Whether the answer goes on at the end of the log.
    pub waits: bool,
}

impl Request {
    pub fn read(command: u8, body: &[u8]) -> Result<Request> {
        let mut input = Input(body, "request");
        let offset = input.number(if command == BY_OFFSET { 4 } else { 0 })?;
        let (flags, replica) = (input.number(2)? as u16, input.number(4)?);
        let start = if command == BY_OFFSET {
            Start::At(input.text(input.0)?.to_owned(), offset)
        } else {
            _ = (input.counted(4)?, input.number(8)?);
            Start::After(decode_set(input.counted(4)?)?)
        };
        Ok(Request {
            start,
            waits: flags & NON_BLOCKING == 0 && replica != 0,
        })
    }

    /// The reverse of [`Request::read`], with the command, for the replica with this id.
    pub fn encode(&self, replica: u32) -> Vec<u8> {
        let (flags, mut out) = (if self.waits { 0 } else { NON_BLOCKING }, Vec::new());
        match &self.start {
            Start::At(name, offset) => {
                out.push(BY_OFFSET);
                out.put_u32_le(*offset as u32);
                out.put_u16_le(flags);
                out.put_u32_le(replica);
                out.put_slice(name.as_bytes());
            }
            Start::After(set) => {
                let set = encode_set(set);
                out.push(BY_GTID);
                out.put_u16_le(flags);
                out.put_u32_le(replica);
                // No file.
                out.put_u32_le(0);
                out.put_u64_le(FIRST_OFFSET);
                out.put_u32_le(set.len() as u32);
                out.put_slice(&set);
            }
        }
        out
    }
}

/// The client of a dump.
pub(crate) trait Replica {
    fn send(&mut self, event: &Event<'_>, has_checksum: bool) -> Result<()>;
    fn flush(&mut self) -> Result<()>;
}

/// What a client has set in its session before its request.
pub(crate) struct Wishes {
    /// Whether it expects a checksum before it has seen a format description.
    pub first_checksum: bool,
    pub heartbeat: Option<Duration>,
}

/// Passes on the events that the replica lacks.
struct Filter<'a> {
    replica: &'a mut dyn Replica,
    server_id: u32,
    file: String,
    /// The offset at which the replica continues. It is 0 once it was reached.
    from: u64,
    known: GtidSet,
    is_known: bool,
    /// Where the replica takes the next event to be.
    expected: u64,
}

impl Filter<'_> {
    fn announce(&mut self, file: String, offset: u64, has_checksum: bool) -> Result<()> {
        let body = event::rotate(&file, offset);
        (self.file, self.expected) = (file, offset);
        (self.replica).send(
            &Event::artificial(kind::ROTATE, self.server_id, &body),
            has_checksum,
        )
    }

    fn heartbeat(&mut self, offset: u64) -> Result<()> {
        let event = Event {
            end: offset as u32,
            ..Event::artificial(kind::HEARTBEAT, self.server_id, self.file.as_bytes())
        };
        self.expected = offset;
        self.replica.send(&event, true)
    }

    fn arrive(&mut self, offset: u64) -> Result<()> {
        match std::mem::take(&mut self.from) {
            from if from == 0 || from == offset => Ok(()),
            from => Err(fatal(format_args!(
                "no event of {} begins at offset {from}; it is wrong, or was undone by a backtrack or a restore",
                self.file
            ))),
        }
    }
}

impl Sink for Filter<'_> {
    fn event(&mut self, offset: u64, event: &Event<'_>) -> Result<()> {
        match event.kind {
            kind::FORMAT if offset < self.from => {
                return self.replica.send(&Event { end: 0, ..*event }, true);
            }
            kind::ROTATE if offset + event.length() == self.from => {
                self.from = 0;
                return Ok(());
            }
            kind::ROTATE => self.is_known = false,
            _ if offset < self.from => return Ok(()),
            kind::GTID => {
                let (uuid, number) = event::read_gtid(event.body)?;
                self.is_known = self.known.contains(uuid, number);
            }
            _ => {}
        }
        self.arrive(offset)?;
        if self.is_known {
            return Ok(());
        }
        // A replica adds up the lengths of the events, so it must be told of those that were left out.
        if offset != self.expected {
            self.heartbeat(offset)?;
        }
        self.expected += event.length();
        self.replica.send(event, true)
    }
}

impl Binlog {
    /// Sends events until the log ends, or for a request that waits until there is an error.
    pub fn dump(
        &self,
        request: Request,
        wishes: &Wishes,
        replica: &mut dyn Replica,
        interrupt: Interrupt<'_>,
    ) -> Result<()> {
        self.send(request, wishes, replica, interrupt)
            .map_err(|error| match error.state() {
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => error.mysql(1236),
                _ => error,
            })
    }

    fn send(
        &self,
        request: Request,
        wishes: &Wishes,
        replica: &mut dyn Replica,
        interrupt: Interrupt<'_>,
    ) -> Result<()> {
        let bounds = self.bounds(interrupt)?.ok_or(LogFault::Off).or_sql()?;
        let (mut cursor, from, known) = match request.start {
            Start::At(name, offset) => {
                let first = self.head_of(&name, &bounds, interrupt)?;
                (
                    self.open(first, interrupt)?,
                    offset.max(FIRST_OFFSET),
                    GtidSet::default(),
                )
            }
            Start::After(known) => (
                self.resume(&known, &bounds, interrupt)?,
                FIRST_OFFSET,
                known,
            ),
        };
        let mut filter = Filter {
            replica,
            server_id: server_id(bounds.id),
            file: String::new(),
            from,
            known,
            is_known: false,
            expected: 0,
        };
        (cursor.passes_before, cursor.resumed) = (from, self.resumed(interrupt)?);
        filter.announce(cursor.first.file_name(), from, wishes.first_checksum)?;
        if cursor.offset > FIRST_OFFSET {
            cursor.put_file_head(&mut filter)?;
        }
        let (mut limit, pause) = (
            Duration::ZERO,
            wishes
                .heartbeat
                .map_or(Duration::MAX, |of| of.max(HEARTBEAT_MIN)),
        );
        loop {
            Interruptible(interrupt).check_interrupt().or_sql()?;
            limit = match cursor.step(limit, &mut filter)? {
                Step::Entry => Duration::ZERO,
                Step::Rotation => {
                    filter.announce(cursor.first.file_name(), FIRST_OFFSET, true)?;
                    Duration::ZERO
                }
                Step::End => {
                    filter.arrive(cursor.offset)?;
                    if !request.waits {
                        return Ok(());
                    }
                    if !limit.is_zero() || filter.expected != cursor.offset {
                        filter.heartbeat(cursor.offset)?;
                    }
                    filter.replica.flush()?;
                    pause
                }
            };
        }
    }

    /// A cursor after the last entry that a replica has. It must be on this cluster's timeline [22].
    fn resume<'a>(
        &self,
        known: &GtidSet,
        bounds: &LogBounds,
        interrupt: Interrupt<'a>,
    ) -> Result<Cursor<'a>> {
        let own = || {
            known
                .greatest()
                .filter(|(uuid, _)| uuid.log() == Some(bounds.id))
        };
        let greatest = own()
            .find(|(uuid, _)| *uuid == Uuid::of_log(bounds.id, 0))
            .map(|(_, number)| number);
        let after = greatest.map(|number| self.unskipped(number, interrupt));
        let after = after.transpose()?;
        // A jump of the positions leaves a gap too, but one without entries.
        for (from, to) in known.gaps(Uuid::of_log(bounds.id, 0)) {
            if let Some(file) = self.files(from, to, interrupt)?.first() {
                return Err(fatal(format_args!(
                    "the replica lacks position {} and has later ones; copy the data again",
                    file.first.position
                )));
            }
        }
        let mut cursor = match after {
            None if known.greatest().any(|(uuid, _)| uuid.log().is_some()) => {
                return Err(fatal(
                    "the replica has followed another cluster, or the change log was off meanwhile; copy the data again",
                ));
            }
            None if bounds.earliest != bounds.first => {
                return Err(fatal(format_args!(
                    "the replica lacks {}, which were purged; copy the data again",
                    GtidSet::up_to(bounds.id, bounds.earliest)
                )));
            }
            Some(after) if after != bounds.earliest || after == bounds.first => {
                // Its error says why the position is not there.
                self.reader_after(after, interrupt)?;
                self.open_after(self.file_up_to(after, interrupt)?, interrupt)?
            }
            _ => self.open(self.head_of("", bounds, interrupt)?, interrupt)?,
        };
        // The replica may have stopped between the statements of the next entry.
        let begun = own().map(|(_, number)| number).max();
        if let Some(position) = begun.filter(|_| begun > greatest)
            && cursor.peek(Duration::ZERO)? != begun
        {
            let to = after.unwrap_or(0);
            return Err(LogFault::Rewound { position, to }).or_sql();
        }
        Ok(cursor)
    }
}
