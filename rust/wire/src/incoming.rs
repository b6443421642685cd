//! The bytes that a client has sent. Memory grows only with those that have arrived, and not with a length that they claim.

use aurora_datum::{Error, Result, SqlState};
use bytes::{Buf, BytesMut};

const READ_BYTES_MIN: usize = 2 << 10;
const READ_BYTES_MAX: usize = 128 << 10;
/// So few bytes are read however short memory is.
const SKIP_BYTES: usize = aurora_memory::LARGE_BYTES / 4;
/// The largest message before the end of a login.
pub(crate) const LOGIN_BYTES_MAX: usize = 10_000;

/// How often a message is copied until its values are parameters.
pub(crate) const MESSAGE_COPIES: usize = 2;

pub(crate) fn violation(message: impl Into<String>) -> Error {
    Error::new(SqlState::PROTOCOL_VIOLATION, message)
}

/// Whether a message did not fit in the memory budget. It has then been skipped.
pub(crate) fn is_shortage(error: &Error) -> bool {
    error.state() == SqlState::OUT_OF_MEMORY
}

/// Reads at least one byte, and returns their number.
pub(crate) type Source<'a> = dyn FnMut(&mut [u8]) -> Result<usize> + 'a;

/// The bytes that have arrived and were not handled yet.
#[derive(Default)]
pub(crate) struct Incoming {
    pub bytes: BytesMut,
    /// Whether the buffer has grown beyond what an idle connection should keep.
    has_grown: bool,
}

impl Incoming {
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Reads until it has this many bytes.
    pub fn fill(&mut self, source: &mut Source<'_>, wanted: usize) -> Result<()> {
        while self.bytes.len() < wanted {
            let more = 2 * wanted - self.bytes.len();
            self.read(source, more.clamp(READ_BYTES_MIN, READ_BYTES_MAX))?;
        }
        Ok(())
    }

    /// Appends what has arrived, if anything, and returns whether there was some. `source` does not wait.
    #[inline]
    pub fn try_fill(
        &mut self,
        source: impl FnOnce(&mut [u8]) -> Result<Option<usize>>,
    ) -> Result<bool> {
        // The worker's stack is in the CPU's cache, and most of a connection's buffer is not.
        let mut arrived = [0; READ_BYTES_MIN];
        let Some(count) = source(&mut arrived)? else {
            return Ok(false);
        };
        self.bytes.reserve(READ_BYTES_MIN);
        self.bytes.extend_from_slice(&arrived[..count]);
        Ok(true)
    }

    /// Reads once, at most `more` bytes.
    pub fn read(&mut self, source: &mut Source<'_>, more: usize) -> Result<()> {
        let known = self.bytes.len();
        self.has_grown |= more > READ_BYTES_MIN;
        // A full buffer moves to one of twice its size.
        if known + more > self.bytes.capacity() {
            aurora_memory::reserve(2 * known)?;
        }
        self.bytes.resize(known + more, 0);
        let read = source(&mut self.bytes[known..]);
        self.bytes
            .truncate(known + read.as_ref().map_or(0, |count| *count));
        read.map(drop)
    }

    /// Discards so many bytes. A client reads no error before it has sent its message.
    pub fn skip(&mut self, source: &mut Source<'_>, mut count: usize) -> Result<()> {
        while count > self.bytes.len() {
            count -= std::mem::take(&mut self.bytes).len();
            self.fill(source, count.min(SKIP_BYTES))?;
        }
        self.bytes.advance(count);
        Ok(())
    }

    /// Frees the memory of large messages.
    pub fn shrink(&mut self) {
        if self.has_grown && self.is_empty() {
            *self = Incoming::default();
        }
    }
}
