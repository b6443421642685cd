//! COPY's binary format.

use std::io::{BufRead, ErrorKind, Read};

use aurora_datum::{Context, Datum, Error, Result};

use super::format::{BAD_FORMAT, RECORD_BYTES_MAX, io_error};
use crate::error::fail;
use crate::plan::OutputColumn;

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
    /// The bytes that the current row may still have.
    room: usize,
}

fn cut_short() -> Error {
    Error::new(BAD_FORMAT, "the binary data ends within a row")
}

impl<'a> Tuples<'a> {
    pub fn new(input: &'a mut dyn BufRead, path: &'a str) -> Result<Tuples<'a>> {
        let mut tuples = Tuples {
            input,
            path,
            room: RECORD_BYTES_MAX,
        };
        // A reader may ignore the last 16 of the flags.
        if tuples.take::<15>()?[..13] != HEADER[..13] {
            return fail(
                BAD_FORMAT,
                "the data does not begin with the header of COPY's binary format",
            );
        }
        tuples.field()?;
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

    fn field(&mut self) -> Result<Option<Vec<u8>>> {
        let length = match i32::from_be_bytes(self.take()?) {
            -1 => return Ok(None),
            length @ 0.. if length as usize <= self.room => length as usize,
            length => return fail(BAD_FORMAT, format!("a field cannot have {length} bytes")),
        };
        self.room -= length;
        let mut bytes = Vec::new();
        let read = Read::take(&mut *self.input, length as u64).read_to_end(&mut bytes);
        match read.map_err(|error| io_error(error, self.path))? == length {
            true => Ok(Some(bytes)),
            false => Err(cut_short()),
        }
    }

    /// The fields of the next row.
    pub fn next(&mut self) -> Result<Option<Vec<Option<Vec<u8>>>>> {
        if self.is_at_end()? {
            return Ok(None);
        }
        self.room = RECORD_BYTES_MAX;
        match self.take()? {
            TRAILER if self.is_at_end()? => Ok(None),
            TRAILER => fail(BAD_FORMAT, "data follows the end marker"),
            count => (0..u16::from_be_bytes(count))
                .map(|_| self.field())
                .collect::<Result<_>>()
                .map(Some),
        }
    }
}
