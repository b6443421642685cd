//! The encoding of the change log. `docs/reference/formats/change-log.md` describes it.

use std::sync::Arc;

use aurora_page::{
    ObjectId, PageId, Schema, Value, decode_row, put_length_prefixed, put_varint, read_varint,
};
use thiserror::Error;

use crate::catalog::plain;
use crate::schema::definition::{Definition, IndexState};
use crate::schema::table::Table;
use crate::txn::journal::{RawStep, kind};

/// The first byte of an event.
pub(crate) mod tag {
    pub const SCHEMA: u8 = 1;
    pub const ROWS: u8 = 2;
    pub const LOAD: u8 = 3;
    pub const NUMBERS: u8 = 4;
    pub const TOKEN: u8 = 5;
    pub const JOURNAL: u8 = 6;
}

/// Flags in the first byte of a row or schema change: a before image follows, an after image follows, and all rows were
/// removed.
const BEFORE: u8 = 1;
const AFTER: u8 = 2;
const EMPTIED: u8 = 4;

/// A decoding error, with the name of the malformed part.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("the change log has a malformed {0}")]
pub struct Malformed(pub &'static str);

/// The change of one row: an insert has no `before`, and a delete no `after`. In a net change, both have the same
/// key.
#[derive(Clone, PartialEq, Debug)]
pub struct RowImages {
    /// All values before the commit.
    pub before: Option<Vec<Value>>,
    /// All values after it.
    pub after: Option<Vec<Value>>,
}

impl RowImages {
    /// Decodes a row before and after a change.
    #[inline]
    pub fn decode(table: &Table, [before, after]: [Option<&[u8]>; 2]) -> Result<Self, Malformed> {
        let decode = |row: &[u8]| {
            let values = decode_row(&table.schema, row).ok();
            let has_no_overflow =
                |values: &Vec<Value>| !values.iter().any(|v| matches!(v, Value::Overflow(_)));
            values.filter(has_no_overflow).ok_or(Malformed("row"))
        };
        Ok(RowImages {
            before: before.map(decode).transpose()?,
            after: after.map(decode).transpose()?,
        })
    }
}

/// One change that a commit made. The tables in an event only describe columns and constraints; their rows cannot be
/// read through them.
#[derive(Clone, Debug)]
pub enum LogEvent {
    /// A table was created, altered or dropped. Column ids are stable across the change. Index ids are too, unless the
    /// table's own id changes.
    Schema {
        /// Its definition before the commit.
        before: Option<Arc<Table>>,
        /// Its definition after it.
        after: Option<Arc<Table>>,
        /// Whether a truncation or rewrite removed all rows. Later events re-insert the rows that a rewrite keeps.
        is_emptied: bool,
    },
    /// The net change of rows, in key order.
    Rows {
        /// The table after the commit.
        table: Arc<Table>,
        /// The rows.
        rows: Vec<RowImages>,
    },
    /// Row changes that are stored in an attachment, because there can be any number of them.
    Load {
        /// The table after the commit.
        table: Arc<Table>,
        /// The attachment that has the rows.
        attachment: i64,
    },
    /// An auto-increment counter or a sequence has moved.
    Numbers {
        /// The name of its table.
        table: String,
        /// The first value that has not been handed out.
        ///
        /// A value below 1 encodes PostgreSQL's `is_called` flag instead: 0 for true, or `-n` for false while the next
        /// value is `n`. An earlier release misreads such an event as a counter value. It still ends up correct,
        /// because an event with the real next value always follows.
        next: i64,
    },
    /// The commit's idempotency token.
    Token(String),
}

/// A transaction's own changes, in their order. The log has them while the cluster has replication slots.
#[derive(Clone, Debug)]
pub struct LogJournal {
    /// See [`Txn::set_origin`](crate::Txn::set_origin).
    pub origin: Vec<u8>,
    tables: Vec<Arc<Table>>,
    /// The attachment that has the encoded steps, if they are many.
    pub attachment: Option<i64>,
    /// Otherwise, those steps.
    pub steps: Vec<u8>,
}

/// A step of a [`LogJournal`]. Each table has the definition that it had at the time.
pub enum LogStep<'j> {
    /// The next rows belong to this table.
    Table(&'j Arc<Table>),
    /// A row before and after a change, for [`RowImages::decode`].
    Row([Option<&'j [u8]>; 2]),
    /// A change of a row that equals the one with this index among the net changes of the table.
    Net(usize),
    /// All net changes of this table, in their order.
    Whole(&'j Arc<Table>),
    /// One statement has emptied these tables, with these options.
    Truncate(Vec<Arc<Table>>, u8),
    /// A partitioned table has this definition from here on.
    Parent(&'j Arc<Table>),
    /// See [`Engine::record_note`](crate::Engine::record_note).
    Note(&'j [u8]),
}

impl LogJournal {
    /// Takes the first step off some of its encoded steps. Returns `None` if they have no complete one.
    #[inline]
    pub fn next_step<'j>(&'j self, steps: &mut &'j [u8]) -> Result<Option<LogStep<'j>>, Malformed> {
        let Some(step) = RawStep::split_off(steps) else {
            return Ok(None);
        };
        let ([first, second], malformed) = (step.fields, Malformed("journal"));
        let table =
            |index: Option<usize>| index.and_then(|at| self.tables.get(at)).ok_or(malformed);
        Ok(Some(match step.kind {
            kind::DELETE => LogStep::Row([Some(first), None]),
            kind::INSERT => LogStep::Row([None, Some(first)]),
            kind::UPDATE => LogStep::Row([Some(first), Some(second)]),
            kind::TABLE => LogStep::Table(table(step.number())?),
            kind::WHOLE => LogStep::Whole(table(step.number())?),
            kind::NET => LogStep::Net(step.number().ok_or(malformed)?),
            kind::PARENT => LogStep::Parent(table(step.number())?),
            kind::NOTE => LogStep::Note(first),
            kind::TRUNCATE => {
                let (mut input, mut tables) = (Input(first, "journal"), Vec::new());
                let options = input.byte()?;
                while !input.0.is_empty() {
                    tables.push(input.table(&self.tables)?);
                }
                LogStep::Truncate(tables, options)
            }
            _ => return Err(malformed),
        }))
    }
}

/// One commit.
#[derive(Clone, Debug)]
pub struct LogEntry {
    /// The entry's position in the log. Positions ascend, mostly by one, and are never reused on another timeline.
    pub position: u64,
    /// The previous entry's position; 0 for the first entry of the log.
    pub previous: u64,
    /// Its commit time in microseconds since 1970.
    pub time_us: i64,
    /// The commit's events. Schema changes come first, and among them the drops.
    pub events: Vec<LogEvent>,
    /// `None` without slots, and for what no transaction has done change by change: a bulk load, or the commit of a
    /// replica in another region.
    pub journal: Option<LogJournal>,
}

fn image_flags(has_before: bool, has_after: bool) -> u8 {
    u8::from(has_before) * BEFORE + u8::from(has_after) * AFTER
}

pub(crate) fn put_row_change(out: &mut Vec<u8>, before: Option<&[u8]>, after: Option<&[u8]>) {
    out.push(image_flags(before.is_some(), after.is_some()));
    for row in before.into_iter().chain(after) {
        put_length_prefixed(out, row);
    }
}

/// Encodes a table definition for the log, omitting statistics, unfinished indexes and root page numbers.
pub(crate) fn encode_definition(table: &Table) -> Vec<u8> {
    let mut definition = Definition {
        statistics: None,
        origin: Some(table.stable_id()),
        adopted: Default::default(),
        ..table.definition.clone()
    };
    definition
        .indexes
        .retain(|def| def.state != IndexState::Building);
    for def in &mut definition.indexes {
        (def.root, def.state) = (PageId::default(), IndexState::Ready(Default::default()));
    }
    let mut out = Vec::new();
    put_varint(&mut out, table.id.0);
    put_length_prefixed(&mut out, table.name.as_bytes());
    put_length_prefixed(&mut out, &table.schema.encode());
    put_length_prefixed(&mut out, &definition.encode());
    out
}

pub(crate) fn put_schema_change(
    out: &mut Vec<u8>,
    (before, after): (Option<&[u8]>, Option<&[u8]>),
    is_emptied: bool,
) {
    let flags = image_flags(before.is_some(), after.is_some()) + u8::from(is_emptied) * EMPTIED;
    out.extend([tag::SCHEMA, flags]);
    for definition in before.into_iter().chain(after) {
        out.extend_from_slice(definition);
    }
}

/// The remaining input, and its name for error messages.
pub(crate) struct Input<'b>(pub &'b [u8], pub &'static str);

impl<'b> Input<'b> {
    pub fn malformed(&self) -> Malformed {
        Malformed(self.1)
    }

    pub fn byte(&mut self) -> Result<u8, Malformed> {
        self.0.split_off_first().copied().ok_or(self.malformed())
    }

    pub fn number(&mut self) -> Result<u64, Malformed> {
        let mut at = 0;
        let number = read_varint(self.0, &mut at).map_err(|_| self.malformed())?;
        self.0 = &self.0[at..];
        Ok(number)
    }

    pub fn bytes(&mut self) -> Result<&'b [u8], Malformed> {
        let length = usize::try_from(self.number()?).map_err(|_| self.malformed())?;
        self.0.split_off(..length).ok_or(self.malformed())
    }

    fn text(&mut self) -> Result<String, Malformed> {
        String::from_utf8(self.bytes()?.to_vec()).map_err(|_| self.malformed())
    }

    fn definition(&mut self) -> Result<Arc<Table>, Malformed> {
        let malformed = Malformed("table definition");
        let (id, name) = (ObjectId(self.number()?), self.text()?);
        let schema = Schema::decode(self.bytes()?).or(Err(malformed))?;
        let definition = Definition::decode(&name, self.bytes()?).or(Err(malformed))?;
        let table = plain(&name, id, PageId::default(), &schema).defined(1, definition);
        table.map(Arc::new).or(Err(malformed))
    }

    /// Reads one row change and returns its encoded before and after images.
    fn row_change(&mut self) -> Result<[Option<&'b [u8]>; 2], Malformed> {
        let flags = self.byte()?;
        if !(1..=BEFORE + AFTER).contains(&flags) {
            return Err(self.malformed());
        }
        let mut side = |bit| (flags & bit != 0).then(|| self.bytes()).transpose();
        Ok([side(BEFORE)?, side(AFTER)?])
    }

    /// Reads the index of one of `tables`.
    fn table(&mut self, tables: &[Arc<Table>]) -> Result<Arc<Table>, Malformed> {
        let index = usize::try_from(self.number()?).ok();
        let found = index.and_then(|index| tables.get(index));
        found.cloned().ok_or(self.malformed())
    }

    fn journal(&mut self, tables: &[Arc<Table>]) -> Result<LogJournal, Malformed> {
        let (origin, count) = (self.bytes()?.to_vec(), self.number()?);
        let tables = (0..count).map(|_| self.table(tables));
        let tables = tables.collect::<Result<_, _>>()?;
        Ok(LogJournal {
            origin,
            tables,
            attachment: Some(self.number()? as i64).filter(|id| *id != 0),
            steps: self.bytes()?.to_vec(),
        })
    }

    fn event(&mut self, tables: &[Arc<Table>]) -> Result<LogEvent, Malformed> {
        Ok(match self.byte()? {
            tag::SCHEMA => {
                let flags = self.byte()?;
                let mut side = |bit| (flags & bit != 0).then(|| self.definition()).transpose();
                LogEvent::Schema {
                    before: side(BEFORE)?,
                    after: side(AFTER)?,
                    is_emptied: flags & EMPTIED != 0,
                }
            }
            tag::ROWS => {
                let (table, bytes) = (self.table(tables)?, self.bytes()?);
                match decode_row_changes(&table, bytes)? {
                    (rows, used) if used == bytes.len() => LogEvent::Rows { table, rows },
                    _ => return Err(self.malformed()),
                }
            }
            tag::LOAD => LogEvent::Load {
                table: self.table(tables)?,
                attachment: self.number()? as i64,
            },
            tag::NUMBERS => LogEvent::Numbers {
                table: self.text()?,
                next: self.number()? as i64,
            },
            tag::TOKEN => LogEvent::Token(self.text()?),
            _ => return Err(self.malformed()),
        })
    }
}

/// Decodes the complete row changes at the start of `bytes`. Also returns the number of bytes consumed.
pub fn decode_row_changes(
    table: &Table,
    bytes: &[u8],
) -> Result<(Vec<RowImages>, usize), Malformed> {
    let (mut input, mut rows, mut used) = (Input(bytes, "row change"), Vec::new(), 0);
    while let Ok(images) = input.row_change() {
        rows.push(RowImages::decode(table, images)?);
        used = bytes.len() - input.0.len();
    }
    Ok((rows, used))
}

/// Decodes the table definitions stored in an attachment.
pub fn decode_definitions(bytes: &[u8]) -> Result<Vec<Arc<Table>>, Malformed> {
    let (mut input, mut tables) = (Input(bytes, "attachment"), Vec::new());
    while !input.0.is_empty() {
        tables.push(input.definition()?);
    }
    Ok(tables)
}

/// The fixed-size header of an entry. It always fits in the entry's first chunk.
#[derive(Clone, Copy, Debug)]
pub struct EntryHeader {
    /// The length of the whole entry.
    pub length: u64,
    /// The previous entry's position; 0 for the first entry of the log.
    pub previous: u64,
    /// The commit time in microseconds since 1970.
    pub time_us: i64,
}

impl EntryHeader {
    pub(crate) const BYTES: usize = 24;

    pub(crate) fn encode(self) -> Vec<u8> {
        let fields = [self.length, self.previous, self.time_us as u64];
        fields.into_iter().flat_map(u64::to_le_bytes).collect()
    }

    /// Reads the header at the start of an entry.
    pub fn decode(entry: &[u8]) -> Result<EntryHeader, Malformed> {
        match entry.as_chunks().0 {
            [length, previous, time_us, ..] => Ok(EntryHeader {
                length: u64::from_le_bytes(*length),
                previous: u64::from_le_bytes(*previous),
                time_us: i64::from_le_bytes(*time_us),
            }),
            _ => Err(Malformed("entry")),
        }
    }
}

impl LogEntry {
    /// Decodes an entry. `definition` looks up a table definition by attachment id and index within that attachment.
    pub fn decode<E: From<Malformed>>(
        position: u64,
        bytes: &[u8],
        mut definition: impl FnMut(i64, usize) -> Result<Arc<Table>, E>,
    ) -> Result<LogEntry, E> {
        let header = EntryHeader::decode(bytes)?;
        let mut input = Input(&bytes[EntryHeader::BYTES..], "entry");
        let (mut tables, mut events) = (Vec::new(), Vec::new());
        for _ in 0..input.number()? {
            tables.push(definition(
                input.number()? as i64,
                input.number()? as usize,
            )?);
        }
        let mut journal = None;
        while let Some((&first, rest)) = input.0.split_first() {
            if first == tag::JOURNAL {
                input.0 = rest;
                journal = Some(input.journal(&tables)?);
            } else {
                events.push(input.event(&tables)?);
            }
        }
        Ok(LogEntry {
            position,
            previous: header.previous,
            time_us: header.time_us,
            events,
            journal,
        })
    }
}
