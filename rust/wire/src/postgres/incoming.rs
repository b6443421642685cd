//! A client's messages.

use aurora_datum::{Encoding, Result, decode_text};
use bytes::{Buf, BytesMut};
use pgwire::messages::{DecodeContext, PgWireFrontendMessage, ProtocolVersion};

use crate::incoming::{Incoming, LOGIN_BYTES_MAX, is_shortage, violation};
use crate::socket::Socket;

/// Many clients send each row of a COPY as a message, so a read takes many messages.
const COPY_READ_BYTES: usize = 64 << 10;

impl Incoming {
    /// The bytes of the next message, with its type, if all of them have arrived.
    fn whole_length(&self) -> Option<usize> {
        let length = word(&self.bytes, 1)? as usize;
        (length < self.bytes.len()).then_some(length + 1)
    }

    /// Whether the next message is a Sync, and has arrived.
    pub fn has_sync(&self) -> bool {
        self.bytes.starts_with(b"S\0\0\0\x04")
    }

    /// Whether the next message is yet to arrive, and may be a short one of a COPY's data.
    pub fn awaits_copy_data(&self, bytes_max: usize) -> bool {
        let is_short = |length: u32| length as usize <= bytes_max.min(COPY_READ_BYTES / 4);
        self.whole_length().is_none() && word(&self.bytes, 1).is_none_or(is_short)
    }

    pub fn read_copy_data(&mut self, socket: &mut Socket) -> Result<()> {
        self.read(&mut |into| socket.read(into), COPY_READ_BYTES)
    }

    /// Joins `first` with the data of the valid CopyData messages that have arrived whole, and removes those.
    pub fn join_copy_data(&mut self, first: &[u8], bytes_max: usize) -> Vec<u8> {
        let mut data = Vec::with_capacity(first.len() + self.bytes.len());
        data.extend_from_slice(first);
        while let Some(length @ 5..) = self.whole_length()
            && self.bytes[0] == b'd'
            && length <= bytes_max
        {
            data.extend_from_slice(&self.bytes[5..length]);
            self.bytes.advance(length);
        }
        data
    }

    /// The type of the next message.
    pub fn peek(&mut self, socket: &mut Socket) -> Result<u8> {
        self.fill(&mut |into| socket.read(into), 1)
            .map(|()| self.bytes[0])
    }

    /// The next message with its type and its length. After an error other than a shortage, the start of the one after it is unknown.
    pub fn frame(&mut self, socket: &mut Socket, bytes_max: usize) -> Result<BytesMut> {
        self.take(socket, 1, bytes_max)
    }

    /// The same for a message of the start-up, which has no type.
    pub fn first_frame(&mut self, socket: &mut Socket) -> Result<BytesMut> {
        self.take(socket, 0, LOGIN_BYTES_MAX)
    }

    fn take(&mut self, socket: &mut Socket, offset: usize, bytes_max: usize) -> Result<BytesMut> {
        self.fill(&mut |into| socket.read(into), offset + 4)?;
        let length = word(&self.bytes, offset).unwrap_or(0) as usize;
        if !(4..=bytes_max).contains(&length) {
            return Err(violation(format!(
                "invalid message length {length}; a message has 4 to {bytes_max} bytes"
            )));
        }
        let filled = self.fill(&mut |into| socket.read(into), offset + length);
        if filled.as_ref().is_err_and(is_shortage) {
            self.skip(&mut |into| socket.read(into), offset + length)?;
        }
        filled?;
        Ok(self.bytes.split_to(offset + length))
    }
}

/// The 32 bits at an offset.
pub(crate) fn word(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.get(offset..)?.first_chunk()?))
}

/// A message with its names and its statement in UTF-8. The session decodes the values of parameters.
pub(crate) fn transcoded(frame: BytesMut, encoding: Encoding) -> Result<BytesMut> {
    let (start, strings) = match frame[0] {
        _ if encoding.is_utf8() => return Ok(frame),
        b'D' | b'C' if frame.len() > 5 => (6, 1),
        kind => (5, leading_strings(kind)),
    };
    let (mut message, mut rest) = (BytesMut::from(&frame[..start]), &frame[start..]);
    for _ in 0..strings {
        message.extend_from_slice(encoding.decode(take_string(&mut rest)?)?.as_bytes());
        message.extend_from_slice(&[0]);
    }
    message.extend_from_slice(rest);
    let length = message.len() as u32 - 1;
    message[1..5].copy_from_slice(&length.to_be_bytes());
    Ok(message)
}

fn leading_strings(kind: u8) -> usize {
    match kind {
        b'Q' | b'E' => 1,
        b'P' | b'B' => 2,
        _ => 0,
    }
}

fn take_string<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8]> {
    let text = std::ffi::CStr::from_bytes_until_nul(rest)
        .map_err(|_| violation("a string in the message has no end"))?;
    *rest = &rest[text.count_bytes() + 1..];
    Ok(text.to_bytes())
}

/// The text of a Query message.
pub(crate) fn query_text(frame: &[u8]) -> Result<&str> {
    let mut rest = &frame[5..];
    let text = decode_text(take_string(&mut rest)?)?;
    match rest.is_empty() {
        true => Ok(text),
        false => Err(violation("the statement contains a zero byte; remove it")),
    }
}

/// Decodes a whole message.
pub(crate) fn decode(mut frame: BytesMut) -> Result<PgWireFrontendMessage> {
    // The decoder would replace invalid bytes, and take a text without its end for an empty one.
    let (kind, mut rest) = (frame[0], &frame[5..]);
    for _ in 0..leading_strings(kind) {
        decode_text(take_string(&mut rest)?)?;
    }
    let mut context = DecodeContext::new(ProtocolVersion::PROTOCOL3_0);
    (
        context.awaiting_frontend_ssl,
        context.awaiting_frontend_startup,
    ) = (false, false);
    let invalid = || violation(format!("invalid message of type {:?}", char::from(kind)));
    PgWireFrontendMessage::decode(&mut frame, &context)
        .ok()
        .flatten()
        .ok_or_else(invalid)
}
