//! A redo record: an op with its LSN, origin and back links.

use aurora_page::{Lsn, PageId, VolumeId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::varint::{Reader, put_i64, put_u64};
use crate::{Op, RedoError};

/// The id of a protection group. Group `n` holds the pages `[n * segment_pages, (n + 1) * segment_pages)`.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct PgId(pub u32);

impl std::fmt::Display for PgId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "pg{}", self.0)
    }
}

/// A change to one page, with its position in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The LSN, which is never reused within the origin.
    pub lsn: Lsn,
    /// The volume whose writer assigned the LSN.
    pub origin: VolumeId,
    /// The LSN of the previous record in the same protection group, or [`Lsn::NONE`] for the group's first record.
    pub prev_pg: Lsn,
    /// The previous record for the same page, or [`Lsn::NONE`] if this record initializes the page [5].
    pub prev_page: Lsn,
    /// The only page that the record changes.
    pub page: PageId,
    /// The commit time in microseconds, if this record ends a mini-transaction and so is a consistency point (CPL).
    pub cpl: Option<i64>,
    /// The change, encoded ([`Op`]).
    #[serde(
        serialize_with = "aurora_page::wire::bytes::serialize",
        deserialize_with = "crate::mtr::read_op"
    )]
    pub op: Bytes,
}

/// Flag bits of a record, shared by the record and the batch codec.
pub(crate) mod flag {
    pub const CPL: u8 = 1;
    pub const NO_PREV_PAGE: u8 = 1 << 1;
    pub const NO_PREV_PG: u8 = 1 << 2;
    /// Batch only: `prev_pg` is the record before it in the batch.
    pub const CHAINED: u8 = 1 << 3;
    /// Batch only: the LSN is one above the record before it in the batch.
    pub const DENSE: u8 = 1 << 4;
    /// Batch only: the page is that of the record before it in the batch.
    pub const SAME_PAGE: u8 = 1 << 5;
    /// Batch only: an origin follows, different from that of the record before.
    pub const ORIGIN: u8 = 1 << 6;
    pub const UNUSED: u8 = 1 << 7;
}

impl Record {
    /// Whether this record ends an MTR.
    pub fn is_cpl(&self) -> bool {
        self.cpl.is_some()
    }

    /// Whether this record initializes its page. Reads only the op's tag, and returns false for an invalid one.
    pub fn initializes_page(&self) -> bool {
        Op::encoded_initializes_page(&self.op)
    }

    /// Whether the record reinitializes its page with unchanged rows, so that a cache may keep the page.
    pub fn is_repack(&self) -> bool {
        Op::blob_in(&self.op).is_some_and(crate::BlobId::is_repack)
    }

    /// Whether the record replaces a live page with one from a blob.
    pub fn replaces_page(&self) -> bool {
        Op::blob_in(&self.op).is_some_and(crate::BlobId::replaces_pages)
    }

    /// The number of ops in `records`, as a measure of the cost of applying them. Each op inside an [`Op::LeafChanges`]
    /// counts.
    #[inline]
    pub fn count_ops(records: &[Record]) -> usize {
        records.iter().map(|record| Op::count_in(&record.op)).sum()
    }

    /// The record's approximate memory use in bytes.
    pub fn weight(&self) -> usize {
        size_of::<Record>() + self.op.len()
    }

    /// The flags that do not depend on the previous record in a batch.
    #[inline]
    pub(crate) fn flags(&self) -> u8 {
        let set = |flag: u8, holds: bool| if holds { flag } else { 0 };
        set(flag::CPL, self.cpl.is_some())
            | set(flag::NO_PREV_PAGE, self.prev_page == Lsn::NONE)
            | set(flag::NO_PREV_PG, self.prev_pg == Lsn::NONE)
    }

    /// Appends the standalone encoding, used in the storage nodes' files that sort records by page. Batches have their
    /// own encoding.
    pub fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(self.flags());
        put_u64(out, self.page.0);
        put_u64(out, self.lsn.0);
        put_u64(out, self.origin.0);
        if self.prev_page != Lsn::NONE {
            put_u64(out, self.lsn.0 - self.prev_page.0);
        }
        if self.prev_pg != Lsn::NONE {
            put_u64(out, self.lsn.0 - self.prev_pg.0);
        }
        if let Some(time) = self.cpl {
            put_i64(out, time);
        }
        put_u64(out, self.op.len() as u64);
        out.extend_from_slice(&self.op);
    }

    /// Reads one record from the front of `bytes` and advances it; the op shares the memory of `bytes`.
    pub fn decode(bytes: &mut Bytes) -> Result<Record, RedoError> {
        let mut reader = Reader::new("record", bytes);
        let flags = reader.u8()?;
        if flags & !(flag::CPL | flag::NO_PREV_PAGE | flag::NO_PREV_PG) != 0 {
            return Err(RedoError::Unknown {
                what: "record",
                field: "flags",
                expected: "at most 7",
                got: flags.into(),
            });
        }
        let page = PageId(reader.u64()?);
        let lsn = Lsn(reader.u64()?);
        let origin = VolumeId(reader.u64()?);
        let prev_page = link(flag::NO_PREV_PAGE, flags, lsn, &mut reader)?;
        let prev_pg = link(flag::NO_PREV_PG, flags, lsn, &mut reader)?;
        let cpl = if flags & flag::CPL != 0 {
            Some(reader.i64()?)
        } else {
            None
        };
        let len = reader.length()?;
        let start = reader.position();
        let op = bytes.slice(start..start + len);
        let _ = bytes.split_to(start + len);
        Ok(Record {
            lsn,
            origin,
            prev_pg,
            prev_page,
            page,
            cpl,
            op,
        })
    }
}

/// Decodes a back link, unless `flags` contains `absent`. The link is stored as a distance in `1..lsn`, so the flag is
/// the only encoding of `Lsn::NONE`.
pub(crate) fn link(
    absent: u8,
    flags: u8,
    lsn: Lsn,
    reader: &mut Reader<'_>,
) -> Result<Lsn, RedoError> {
    if flags & absent != 0 {
        return Ok(Lsn::NONE);
    }
    let distance = reader.u64()?;
    if distance == 0 || distance >= lsn.0 {
        let field = match absent {
            flag::NO_PREV_PAGE => "previous LSN of the page",
            _ => "previous LSN of the group",
        };
        return Err(RedoError::Order {
            what: "record",
            field,
            expected: "below the record's own LSN",
            got: distance,
        });
    }
    Ok(Lsn(lsn.0 - distance))
}
