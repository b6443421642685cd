//! Splits messages into packets, and joins them.
//!
//! ```text
//! | length: 3 bytes | sequence number: 1 byte | up to 16 MB of the message |
//! ```
//!
//! A packet of the greatest length is followed by another, which may be empty. Each command starts the numbers at 0.

use aurora_datum::Result;
use bytes::{Buf, BytesMut};

use crate::incoming::{Incoming, Source, is_shortage, violation};

const HEADER_BYTES: usize = 4;
const PACKET_BYTES_MAX: usize = (1 << 24) - 1;

pub(crate) type Peer = crate::peer::Peer<Outgoing>;

impl Incoming {
    /// The next message. `sequence` is the number that its first packet must have, and becomes that of the answer.
    pub fn message(
        &mut self,
        source: &mut Source<'_>,
        sequence: &mut u8,
        bytes_max: usize,
    ) -> Result<BytesMut> {
        let (mut message, mut total, mut room) = (BytesMut::new(), 0, Ok(()));
        loop {
            self.fill(source, HEADER_BYTES)?;
            let (length, number) = (self.bytes.get_uint_le(3) as usize, self.bytes.get_u8());
            if number != std::mem::replace(sequence, number.wrapping_add(1)) {
                return Err(violation("Got packets out of order").mysql(1156));
            }
            total += length;
            if total > bytes_max {
                let message =
                    format!("Got a packet bigger than 'max_allowed_packet' ({bytes_max}) bytes");
                return Err(violation(message).mysql(1153));
            }
            room = room.and_then(|()| self.fill(source, length));
            if !message.is_empty() {
                room = room.and_then(|()| Ok(aurora_memory::reserve(2 * total)?));
            }
            match &room {
                Ok(()) => message.unsplit(self.bytes.split_to(length)),
                Err(error) if is_shortage(error) => {
                    message = BytesMut::new();
                    self.skip(source, length)?;
                }
                Err(_) => return room.map(|()| message),
            }
            if length < PACKET_BYTES_MAX {
                return room.map(|()| message);
            }
        }
    }
}

impl Peer {
    /// The client's next message in the present exchange.
    pub fn message(&self, bytes_max: usize) -> Result<BytesMut> {
        let mut socket = self.socket.borrow_mut();
        let mut incoming = self.incoming.borrow_mut();
        // Clients differ in how they number the packets within compressed frames.
        if socket.is_compressed() {
            let filled = incoming.fill(&mut |into| socket.read(into), HEADER_BYTES);
            filled.inspect_err(|_| self.is_out_of_step.set(true))?;
            self.out().sequence = incoming.bytes[HEADER_BYTES - 1];
        }
        let message = incoming.message(
            &mut |into| socket.read(into),
            &mut self.out().sequence,
            bytes_max,
        );
        message.inspect_err(|_| self.is_out_of_step.set(true))
    }
}

/// The packets that were not sent yet.
#[derive(Default)]
pub(crate) struct Outgoing {
    bytes: Vec<u8>,
    /// The number of the next packet, in either direction.
    pub sequence: u8,
}

impl AsMut<Vec<u8>> for Outgoing {
    fn as_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }
}

impl Outgoing {
    /// Adds the message that `body` appends to the buffer.
    #[inline]
    pub fn packet(&mut self, body: impl FnOnce(&mut Vec<u8>)) {
        let start = self.open();
        body(&mut self.bytes);
        self.close(start);
    }

    /// The same for a message that may fail. Then the buffer stays as it was.
    #[inline]
    pub fn try_packet(&mut self, body: impl FnOnce(&mut Vec<u8>) -> Result<()>) -> Result<()> {
        let start = self.open();
        body(&mut self.bytes).inspect_err(|_| self.bytes.truncate(start))?;
        self.close(start);
        Ok(())
    }

    #[inline]
    fn open(&mut self) -> usize {
        self.bytes.extend_from_slice(&[0; HEADER_BYTES]);
        self.bytes.len() - HEADER_BYTES
    }

    #[inline]
    fn close(&mut self, start: usize) {
        let length = (self.bytes.len() - start - HEADER_BYTES).min(PACKET_BYTES_MAX);
        self.put_header(start, length);
        if length == PACKET_BYTES_MAX {
            self.split(start + HEADER_BYTES + length);
        }
    }

    /// Moves the bytes from an offset on into further packets.
    #[cold]
    fn split(&mut self, offset: usize) {
        let rest = self.bytes.split_off(offset);
        let last = rest
            .len()
            .is_multiple_of(PACKET_BYTES_MAX)
            .then_some(&[][..]);
        for part in rest.chunks(PACKET_BYTES_MAX).chain(last) {
            let start = self.open();
            self.bytes.extend_from_slice(part);
            self.put_header(start, part.len());
        }
    }

    #[inline]
    fn put_header(&mut self, start: usize, length: usize) {
        let header = length as u32 | u32::from(self.sequence) << 24;
        self.bytes[start..][..HEADER_BYTES].copy_from_slice(&header.to_le_bytes());
        self.sequence = self.sequence.wrapping_add(1);
    }
}
