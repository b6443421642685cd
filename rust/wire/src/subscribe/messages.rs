//! Reads the messages of `pgoutput`, in version 2 of its protocol, with values as text.

use aurora_datum::{EPOCH_US, Error, Result, SqlState};
use aurora_sql::{Cell, SourceTable};

use crate::binlog::input::Input;

pub(super) type Row<'b> = Vec<Cell<'b>>;

/// A message that begins or ends a transaction, or a part of one.
pub(super) enum Boundary {
    /// With the position at which its commit record begins.
    Begin(u64),
    Commit(Commit),
    /// A part of the transaction with this id follows, before it is known whether it commits.
    StreamStart(u32),
    StreamStop,
    StreamCommit(u32, Commit),
    /// The ids of a transaction, and of it or one of its subtransactions.
    StreamAbort(u32, u32),
}

#[derive(Clone, Copy)]
pub(super) struct Commit {
    pub start: u64,
    pub end: u64,
    pub time_us: i64,
}

/// A message within a transaction. The numbers are the source's OIDs of tables.
pub(super) enum Change<'b> {
    /// The source has itself got the transaction by replication.
    Origin,
    Relation(u32, SourceTable),
    Insert(u32, Row<'b>),
    /// The old row is left out if its identity has not changed.
    Update(u32, Option<Row<'b>>, Row<'b>),
    Delete(u32, Row<'b>),
    Truncate {
        tables: Vec<u32>,
        restarts: bool,
    },
    /// It says nothing that a subscription needs.
    Other,
}

struct Reader<'b>(Input<'b>);

impl<'b> Reader<'b> {
    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (first, rest) = self
            .0
            .0
            .split_first_chunk()
            .ok_or_else(|| self.0.malformed())?;
        self.0.0 = rest;
        Ok(*first)
    }

    #[inline]
    fn byte(&mut self) -> Result<u8> {
        self.array().map(u8::from_be_bytes)
    }

    #[inline]
    fn id(&mut self) -> Result<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn lsn(&mut self) -> Result<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn name(&mut self) -> Result<String> {
        let length = self.0.0.iter().position(|byte| *byte == 0);
        let bytes = self
            .0
            .bytes(length.ok_or_else(|| self.0.malformed())? as u64)?;
        self.byte()
            .and_then(|_| self.0.text(bytes).map(str::to_owned))
    }

    fn commit(&mut self) -> Result<Commit> {
        self.byte()?;
        Ok(Commit {
            start: self.lsn()?,
            end: self.lsn()?,
            time_us: self.lsn()?.cast_signed().saturating_add(EPOCH_US),
        })
    }

    fn row(&mut self) -> Result<Row<'b>> {
        let count = u16::from_be_bytes(self.array()?);
        let mut row = Vec::with_capacity(count.into());
        for _ in 0..count {
            row.push(match self.byte()? {
                b'n' => Cell::Null,
                b'u' => Cell::Unchanged,
                b't' => {
                    let length = self.id()?;
                    let bytes = self.0.bytes(length.into())?;
                    Cell::Text(self.0.text(bytes)?)
                }
                _ => return Err(self.0.malformed()),
            });
        }
        Ok(row)
    }

    /// A row after one of the letters that can mark it.
    fn marked_row(&mut self, marks: &[u8]) -> Result<Row<'b>> {
        match marks.contains(&self.byte()?) {
            true => self.row(),
            false => Err(self.0.malformed()),
        }
    }

    fn table(&mut self) -> Result<SourceTable> {
        let (schema, name, is_full) = (self.name()?, self.name()?, self.byte()? == b'f');
        let mut columns = Vec::new();
        for _ in 0..u16::from_be_bytes(self.array()?) {
            let (flags, name) = (self.byte()?, self.name()?);
            // Its type and its modifier do not matter, because each text is read as the type of the column here.
            self.array::<8>()?;
            columns.push((name, flags & 1 == 1));
        }
        Ok(SourceTable {
            schema,
            name,
            columns,
            is_full,
        })
    }
}

impl Boundary {
    /// `None` for a [`Change`].
    #[inline]
    pub fn read(tag: u8, body: &[u8]) -> Result<Option<Boundary>> {
        let mut reader = Reader(Input(body, "message"));
        Ok(Some(match tag {
            b'B' => Boundary::Begin(reader.lsn()?),
            b'C' => Boundary::Commit(reader.commit()?),
            b'S' => Boundary::StreamStart(reader.id()?),
            b'E' => Boundary::StreamStop,
            b'c' => Boundary::StreamCommit(reader.id()?, reader.commit()?),
            b'A' => Boundary::StreamAbort(reader.id()?, reader.id()?),
            _ => return Ok(None),
        }))
    }
}

impl<'b> Change<'b> {
    /// `body` lacks the id that a message has within a stream.
    pub fn read(tag: u8, body: &'b [u8]) -> Result<Change<'b>> {
        const RESTART_IDENTITY: u8 = 2;
        let mut reader = Reader(Input(body, "change"));
        Ok(match tag {
            b'O' => Change::Origin,
            b'Y' | b'M' => Change::Other,
            b'R' => Change::Relation(reader.id()?, reader.table()?),
            b'I' => Change::Insert(reader.id()?, reader.marked_row(b"N")?),
            b'D' => Change::Delete(reader.id()?, reader.marked_row(b"KO")?),
            b'U' => {
                let table = reader.id()?;
                let old = (reader.0.0.first() != Some(&b'N')).then(|| reader.marked_row(b"KO"));
                Change::Update(table, old.transpose()?, reader.marked_row(b"N")?)
            }
            b'T' => {
                let (count, restarts) = (reader.id()?, reader.byte()? & RESTART_IDENTITY != 0);
                let tables = (0..count).map(|_| reader.id()).collect::<Result<_>>()?;
                Change::Truncate { tables, restarts }
            }
            _ => {
                let message = format!("a message of type {:?} cannot be applied", char::from(tag));
                return Err(Error::new(SqlState::PROTOCOL_VIOLATION, message));
            }
        })
    }
}
