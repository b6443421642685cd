//! The compression of MySQL's protocol. It cuts the stream of packets into frames:
//!
//! ```text
//! | length of the body: 3 bytes | sequence number: 1 byte | length of the contents: 3 bytes | body |
//! ```
//!
//! The body is the contents in zlib's or zstd's format, or the contents themselves if their length is given as 0.

use std::io::{self, ErrorKind, Read, Write};

use bytes::{Buf, BufMut};
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;

const HEADER_BYTES: usize = 7;
const FRAME_BYTES_MAX: usize = (1 << 24) - 1;
/// Compressing less saves too little to be worth the time.
const COMPRESSED_BYTES_MIN: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Zlib,
    Zstd,
}

/// The state of a connection that uses compression.
pub(crate) struct Compression {
    codec: Codec,
    /// The contents of the last frame that has arrived.
    contents: io::Cursor<Vec<u8>>,
    /// The number of the next frame of an answer.
    sequence: u8,
}

impl Compression {
    pub fn new(codec: Codec) -> Compression {
        Compression {
            codec,
            contents: io::Cursor::default(),
            sequence: 0,
        }
    }

    /// Whether some of the last frame is unread.
    pub fn has_contents(&self) -> bool {
        self.contents.has_remaining()
    }

    /// Reads at least one byte of the contents of the frames in `source`.
    pub fn read(&mut self, source: &mut impl Read, into: &mut [u8]) -> io::Result<usize> {
        while !self.contents.has_remaining() {
            self.contents = io::Cursor::new(self.read_frame(source)?);
        }
        let count = self.contents.read(into)?;
        if !self.contents.has_remaining() {
            self.contents = io::Cursor::default();
        }
        Ok(count)
    }

    fn read_frame(&mut self, source: &mut impl Read) -> io::Result<Vec<u8>> {
        let mut header = [0; HEADER_BYTES];
        source.read_exact(&mut header)?;
        let mut header = &header[..];
        let (body_bytes, number) = (header.get_uint_le(3), header.get_u8());
        self.sequence = number.wrapping_add(1);
        let body = exactly(source.take(body_bytes), body_bytes)?;
        match header.get_uint_le(3) {
            0 => Ok(body),
            length if self.codec == Codec::Zstd => {
                exactly(&zstd::bulk::decompress(&body, length as usize)?[..], length)
            }
            length => exactly(ZlibDecoder::new(&body[..]).take(length + 1), length),
        }
    }

    /// The frames that carry some bytes.
    pub fn frames(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        for contents in bytes.chunks(FRAME_BYTES_MAX) {
            let compressed = compressed(contents, self.codec)?;
            let (body, length) = match &compressed {
                Some(body) => (&body[..], contents.len()),
                None => (contents, 0),
            };
            out.put_uint_le(body.len() as u64, 3);
            out.push(self.sequence);
            out.put_uint_le(length as u64, 3);
            out.put_slice(body);
            self.sequence = self.sequence.wrapping_add(1);
        }
        Ok(out)
    }
}

/// Memory grows only with the bytes that come, and not with the length that a header claims.
fn exactly(mut source: impl Read, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match source.read_to_end(&mut bytes)? as u64 == length {
        true => Ok(bytes),
        false => Err(io::Error::new(
            ErrorKind::InvalidData,
            "a compressed frame has the wrong length",
        )),
    }
}

/// `None` if the bytes are better sent as they are.
fn compressed(bytes: &[u8], codec: Codec) -> io::Result<Option<Vec<u8>>> {
    if bytes.len() < COMPRESSED_BYTES_MIN {
        return Ok(None);
    }
    // Both use their fastest level, whatever the client uses, because the server's cores are shared.
    let body = match codec {
        Codec::Zstd => zstd::bulk::compress(bytes, 1)?,
        Codec::Zlib => {
            let mut encoder = ZlibEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(bytes)?;
            encoder.finish()?
        }
    };
    Ok(Some(body).filter(|body| body.len() < bytes.len()))
}
