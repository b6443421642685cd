//! Reads the fields of an event or a request. Any length in them may be wrong.

use aurora_datum::{Error, Result, SqlState};
use mysql_common::io::ParseBuf;

pub(crate) fn malformed(what: &str) -> Error {
    let message = format!("malformed {what} in the replication stream");
    Error::new(SqlState::PROTOCOL_VIOLATION, message)
}

/// What was not read yet, and what to call it in an error.
#[derive(Clone, Copy)]
pub(crate) struct Input<'b>(pub &'b [u8], pub &'static str);

impl<'b> Input<'b> {
    pub fn malformed(&self) -> Error {
        malformed(self.1)
    }

    pub fn bytes(&mut self, count: u64) -> Result<&'b [u8]> {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        self.0.split_off(..count).ok_or_else(|| self.malformed())
    }

    /// A little-endian number of up to 8 bytes.
    pub fn number(&mut self, bytes: u64) -> Result<u64> {
        let bytes = self.bytes(bytes)?.iter().rev();
        Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    pub fn big_endian(&mut self, bytes: u64) -> Result<u64> {
        let bytes = self.bytes(bytes)?.iter();
        Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// A number in the protocol's form of variable length.
    pub fn packed(&mut self) -> Result<u64> {
        let mut rest = ParseBuf(self.0);
        let number = rest.checked_eat_lenenc_int();
        self.0 = rest.0;
        number.ok_or_else(|| self.malformed())
    }

    /// Bytes that follow their length, which has this many bytes.
    pub fn counted(&mut self, length_bytes: u64) -> Result<&'b [u8]> {
        let count = self.number(length_bytes)?;
        self.bytes(count)
    }

    /// Bytes that follow their packed length.
    pub fn packed_bytes(&mut self) -> Result<&'b [u8]> {
        let count = self.packed()?;
        self.bytes(count)
    }

    pub fn text(&self, bytes: &'b [u8]) -> Result<&'b str> {
        str::from_utf8(bytes).map_err(|_| self.malformed())
    }
}
