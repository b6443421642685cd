//! COPY's binary format.

use std::io::{BufRead, ErrorKind, Read};

use aurora_datum::{Context, Datum, Error, Result};
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::error::fail;

use super::format::{BAD_FORMAT, RECORD_BYTES_MAX, Record, io_error};

/// The signature, no flags, and an empty extension.
pub(super) const HEADER: &[u8; 19] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub(super) const TRAILER: [u8; 2] = (-1_i16).to_be_bytes();

pub(super) fn write(
    row: &[Datum],
    columns: &[OutputColumn],
    context: &Context,
    out: &mut Vec<u8>,
) -> Result<()> {
    out.extend((row.len() as i16).to_be_bytes());
    row.iter()
        .zip(columns)
        .try_for_each(|(value, column)| value.write_field(Some(column.ty), context, out))
}

/// Reads the rows of a file.
pub(super) struct Tuples<'a> {
    input: &'a mut dyn BufRead,
    path: &'a str,
}

fn cut_short() -> Error {
    Error::new(BAD_FORMAT, "the binary data ends within a row")
}

impl<'a> Tuples<'a> {
    pub fn new(input: &'a mut dyn BufRead, path: &'a str) -> Result<Tuples<'a>> {
        let mut tuples = Tuples { input, path };
        // A reader may ignore the last 16 of the flags.
        if tuples.take::<15>()?[..13] != HEADER[..13] {
            return fail(
                BAD_FORMAT,
                "the data does not begin with the header of COPY's binary format",
            );
        }
        tuples.field(&mut Record::default())?;
        Ok(tuples)
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        match self.input.read_exact(&mut bytes) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(cut_short()),
            read => read
                .map(|()| bytes)
                .map_err(|error| io_error(error, self.path)),
        }
    }

    fn is_at_end(&mut self) -> Result<bool> {
        self.input
            .fill_buf()
            .map(<[u8]>::is_empty)
            .map_err(|error| io_error(error, self.path))
    }

    /// Appends a field to the record.
    fn field(&mut self, record: &mut Record) -> Result<()> {
        let start = record.bytes.len();
        let length = match i32::from_be_bytes(self.take()?) {
            -1 => None,
            length @ 0.. if start + length as usize <= RECORD_BYTES_MAX => Some(length as usize),
            length => return fail(BAD_FORMAT, format!("a field cannot have {length} bytes")),
        };
        let read =
            Read::take(&mut *self.input, length.unwrap_or(0) as u64).read_to_end(&mut record.bytes);
        record
            .fields
            .push(length.map(|length| start..start + length));
        match read.map_err(|error| io_error(error, self.path))? == length.unwrap_or(0) {
            true => Ok(()),
            false => Err(cut_short()),
        }
    }

    /// Reads the next row. Returns false at the end.
    pub fn next(&mut self, record: &mut Record) -> Result<bool> {
        record.clear();
        if self.is_at_end()? {
            return Ok(false);
        }
        match self.take()? {
            TRAILER if self.is_at_end()? => Ok(false),
            TRAILER => fail(BAD_FORMAT, "data follows the end marker"),
            count => (0..u16::from_be_bytes(count))
                .try_for_each(|_| self.field(record))
                .map(|()| true),
        }
    }
}
