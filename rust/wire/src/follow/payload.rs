//! Reads a compressed transaction. Its event has some fields, and then the events after the GTID, without checksums:
//!
//! ```text
//! | type | length | value | ... | 0 | events, in zstd's format |
//! ```

use std::io::{BufReader, Read};

use aurora_datum::Result;

use crate::binlog::event::{Event, HEADER_BYTES, kind};
use crate::binlog::input::{Input, malformed};

const WHAT: &str = "compressed transaction";
const CODEC_FIELD: u64 = 2;
const ZSTD: u64 = 0;
const UNCOMPRESSED: u64 = 255;
/// Where the header of an event has its length.
const LENGTH_OFFSET: u64 = 9;

/// Visits the events one by one, so only the largest of them must fit in memory.
pub(super) fn visit(
    outer: &Event<'_>,
    visit: &mut dyn FnMut(&Event<'_>) -> Result<()>,
) -> Result<()> {
    let (mut input, mut codec) = (Input(outer.body, WHAT), UNCOMPRESSED);
    while let field @ 1.. = input.packed()? {
        let mut value = Input(input.packed_bytes()?, WHAT);
        if field == CODEC_FIELD {
            codec = value.packed()?;
        }
    }
    let mut events: Box<dyn Read + '_> = match codec {
        ZSTD => Box::new(BufReader::new(
            zstd::Decoder::with_buffer(input.0).map_err(|_| malformed(WHAT))?,
        )),
        UNCOMPRESSED => Box::new(input.0),
        _ => return Err(malformed(WHAT)),
    };
    let mut read = |count: u64, into: &mut Vec<u8>| {
        events
            .as_mut()
            .take(count)
            .read_to_end(into)
            .map_err(|_| malformed(WHAT))
    };
    let mut bytes = Vec::new();
    while read(HEADER_BYTES as u64, &mut bytes)? > 0 {
        let mut header = Input(&bytes, WHAT);
        let (_, length) = (header.bytes(LENGTH_OFFSET)?, header.number(4)?);
        aurora_memory::reserve(length as usize)?;
        read(length.saturating_sub(HEADER_BYTES as u64), &mut bytes)?;
        let event = Event::read(&bytes, &mut false)?;
        if event.kind == kind::COMPRESSED_TRANSACTION {
            return Err(malformed(WHAT));
        }
        visit(&Event {
            end: outer.end,
            ..event
        })?;
        bytes.clear();
    }
    Ok(())
}
