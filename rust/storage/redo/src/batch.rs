//! The batch of records that the writer sends to a protection group, and its encoding.
//!
//! ```text
//!   batch    format u8 | pg | epoch | vdl | count | count x record                all integers are varints
//!   record   flags u8 | [lsn - last lsn] | [origin] | [page, zigzag from the last] | [lsn - prev_page]
//!            | [lsn - prev_pg] | [time, zigzag from the last] | op length | op
//! ```
//!
//! `pg` is the protection group, and `epoch` and `vdl` are the sender's. "Last" means the previous record in the batch,
//! and "zigzag" a signed difference. `prev_page` and `prev_pg` are the back links. `time` is the commit time, which
//! only a CPL has. A field in brackets is omitted when the flags imply it. For consecutive records, the LSN, the page
//! and the group link usually take no space. A batch has no checksum, because the frame or file that carries it has one
//! [7].

use aurora_page::{Lsn, PageId, VolumeId};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::record::{flag, link};
use crate::varint::{Reader, put_i64, put_u64};
use crate::{PgId, Record, RedoError};

/// The format version, which is the first byte of an encoded batch.
pub const BATCH_FORMAT: u8 = 1;

/// A lower bound on an encoded record's size: its flags and its op length.
const RECORD_BYTES_MIN: usize = 2;

/// Records of one protection group, in ascending LSN order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PgBatch {
    /// The group.
    pub pg: PgId,
    /// Volume epoch of the sender.
    pub epoch: u64,
    /// The sender's VDL when it sent the batch.
    pub vdl: Lsn,
    /// The records in LSN order. A batch that one storage node fetches from another may contain records that different
    /// volumes wrote.
    pub records: Vec<Record>,
}

/// The previous record, against which the next one is delta-encoded. Encoder and decoder update it identically.
#[derive(Default)]
struct PrevRecord {
    lsn: Lsn,
    origin: VolumeId,
    page: PageId,
    time: i64,
    any: bool,
}

impl PrevRecord {
    fn advance(&mut self, record: &Record) {
        self.lsn = record.lsn;
        self.origin = record.origin;
        self.page = record.page;
        self.time = record.cpl.unwrap_or(self.time);
        self.any = true;
    }

    fn flags(&self, r: &Record) -> u8 {
        let flags = r.flags();
        if !self.any {
            return flags | flag::ORIGIN;
        }
        let set = |flag: u8, holds: bool| if holds { flag } else { 0 };
        let is_chained = r.prev_pg != Lsn::NONE && r.prev_pg == self.lsn;
        flags
            | set(flag::ORIGIN, r.origin != self.origin)
            | set(flag::CHAINED, is_chained)
            | set(flag::DENSE, r.lsn == self.lsn.next())
            | set(flag::SAME_PAGE, r.page == self.page)
    }
}

impl Serialize for PgBatch {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.encode())
    }
}

impl<'de> Deserialize<'de> for PgBatch {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<PgBatch, D::Error> {
        let bytes = Bytes::copy_from_slice(Deserialize::deserialize(from)?);
        PgBatch::decode(bytes).map_err(de::Error::custom)
    }
}

impl PgBatch {
    /// LSN of the last record; [`Lsn::NONE`] if there is none.
    pub fn last_lsn(&self) -> Lsn {
        self.records.last().map_or(Lsn::NONE, |r| r.lsn)
    }

    /// The memory that the records use, in bytes.
    pub fn weight(&self) -> usize {
        self.records.iter().map(Record::weight).sum()
    }

    /// Encodes the batch.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        Bytes::from(out)
    }

    /// Appends the encoded batch to `out`, so that the WAL can encode directly into its own buffer.
    pub fn encode_into(&self, out: &mut Vec<u8>) {
        let payload: usize = self.records.iter().map(|r| r.op.len() + 16).sum();
        out.reserve(24 + payload);
        out.push(BATCH_FORMAT);
        put_u64(out, self.pg.0.into());
        put_u64(out, self.epoch);
        put_u64(out, self.vdl.0);
        put_u64(out, self.records.len() as u64);
        let mut last = PrevRecord::default();
        for record in &self.records {
            debug_assert!(
                record.lsn > last.lsn,
                "records of a batch ascend: {} after {}",
                record.lsn,
                last.lsn
            );
            put_record(out, record, &last);
            last.advance(record);
        }
    }

    /// Decodes a batch. The records' ops refer to `bytes` without copying it.
    pub fn decode(bytes: Bytes) -> Result<PgBatch, RedoError> {
        let mut reader = Reader::new("batch", &bytes);
        let format = reader.u8()?;
        if format != BATCH_FORMAT {
            return Err(RedoError::Unknown {
                what: "batch",
                field: "format",
                expected: "1",
                got: format.into(),
            });
        }
        let pg = PgId(reader.narrow("protection group")?);
        let (epoch, vdl) = (reader.u64()?, Lsn(reader.u64()?));
        let count: usize = reader.narrow("record count")?;
        let mut records = Vec::with_capacity(count.min(reader.remaining() / RECORD_BYTES_MIN));
        let mut last = PrevRecord::default();
        for _ in 0..count {
            let record = take_record(&mut reader, &bytes, &last)?;
            last.advance(&record);
            records.push(record);
        }
        reader.finish()?;
        Ok(PgBatch {
            pg,
            epoch,
            vdl,
            records,
        })
    }
}

fn put_record(out: &mut Vec<u8>, r: &Record, last: &PrevRecord) {
    let flags = last.flags(r);
    out.push(flags);
    if flags & flag::DENSE == 0 {
        put_u64(out, r.lsn.0.wrapping_sub(last.lsn.0));
    }
    if flags & flag::ORIGIN != 0 {
        put_u64(out, r.origin.0);
    }
    if flags & flag::SAME_PAGE == 0 {
        put_i64(out, r.page.0.wrapping_sub(last.page.0) as i64);
    }
    if flags & flag::NO_PREV_PAGE == 0 {
        put_u64(out, r.lsn.0.wrapping_sub(r.prev_page.0));
    }
    if flags & (flag::NO_PREV_PG | flag::CHAINED) == 0 {
        put_u64(out, r.lsn.0.wrapping_sub(r.prev_pg.0));
    }
    if let Some(time) = r.cpl {
        put_i64(out, time.wrapping_sub(last.time));
    }
    put_u64(out, r.op.len() as u64);
    out.extend_from_slice(&r.op);
}

fn take_record(
    reader: &mut Reader<'_>,
    bytes: &Bytes,
    last: &PrevRecord,
) -> Result<Record, RedoError> {
    let flags = check_flags(reader.u8()?, last)?;
    let distance = if flags & flag::DENSE != 0 {
        1
    } else {
        reader.u64()?
    };
    let lsn = match last.lsn.0.checked_add(distance) {
        Some(lsn) if distance > 0 && lsn < u64::MAX => Lsn(lsn),
        _ => {
            return Err(RedoError::Order {
                what: "batch",
                field: "LSN",
                expected: "ascending",
                got: distance,
            });
        }
    };
    let origin = if flags & flag::ORIGIN != 0 {
        VolumeId(reader.u64()?)
    } else {
        last.origin
    };
    let page = if flags & flag::SAME_PAGE != 0 {
        0
    } else {
        reader.i64()?
    };
    let page = PageId(last.page.0.wrapping_add(page as u64));
    let prev_page = link(flag::NO_PREV_PAGE, flags, lsn, reader)?;
    let prev_pg = match flags & flag::CHAINED {
        0 => link(flag::NO_PREV_PG, flags, lsn, reader)?,
        _ => last.lsn,
    };
    let cpl = if flags & flag::CPL != 0 {
        Some(last.time.wrapping_add(reader.i64()?))
    } else {
        None
    };
    let len = reader.length()?;
    let start = reader.position();
    reader.bytes(len)?;
    Ok(Record {
        lsn,
        origin,
        prev_pg,
        prev_page,
        page,
        cpl,
        op: bytes.slice(start..start + len),
    })
}

/// Rejects unknown or contradictory flags, and flags by which the first record refers to a previous one.
fn check_flags(flags: u8, last: &PrevRecord) -> Result<u8, RedoError> {
    let both = flag::NO_PREV_PG | flag::CHAINED;
    let relative = flag::CHAINED | flag::DENSE | flag::SAME_PAGE;
    let bad = flags & flag::UNUSED != 0
        || flags & both == both
        || (!last.any && (flags & relative != 0 || flags & flag::ORIGIN == 0));
    if bad {
        let expected = "a valid combination of flags";
        return Err(RedoError::Unknown {
            what: "batch",
            field: "record flags",
            expected,
            got: flags.into(),
        });
    }
    Ok(flags)
}
