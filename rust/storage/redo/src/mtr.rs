//! A mini-transaction (MTR) before it has LSNs.
//!
//! Its records get consecutive LSNs when it is appended to the log, so until then they refer to each other by index.
//! The last record is the consistency point (CPL) and carries the commit time. A transaction's visible changes are
//! exactly one MTR [6].

use aurora_page::{Lsn, PageId, wire};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::RedoError;

/// The previous record for the same page, which must be the page's newest change when this record is applied [5].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Prev {
    /// A record that already has an LSN, or [`Lsn::NONE`] if this record initializes the page.
    Lsn(Lsn),
    /// An earlier record of the same MTR, by its index.
    InMtr(u32),
}

/// A change to one page, without an LSN yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MtrRecord {
    /// The page.
    pub page: PageId,
    /// The previous record for the page.
    pub prev: Prev,
    /// The change, encoded ([`crate::Op`]).
    #[serde(
        serialize_with = "wire::bytes::serialize",
        deserialize_with = "read_op"
    )]
    pub op: Bytes,
}

pub(crate) fn read_op<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
    <&[u8]>::deserialize(from).map(Bytes::copy_from_slice)
}

/// Page changes that become visible and durable atomically.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mtr {
    /// The records, in the order in which they get LSNs and are applied.
    pub records: Vec<MtrRecord>,
    /// The commit time in microseconds. It is later than every commit on any retained timeline.
    pub time_us: i64,
}

impl Mtr {
    /// An empty MTR that will be committed at `time_us`.
    pub fn new(time_us: i64) -> Self {
        Mtr {
            records: Vec::new(),
            time_us,
        }
    }

    /// Appends a record and returns its index, for a later [`Prev::InMtr`].
    pub fn push(&mut self, page: PageId, prev: Prev, op: Bytes) -> u32 {
        self.records.push(MtrRecord { page, prev, op });
        (self.records.len() - 1) as u32
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Whether the MTR has no records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The total size of the encoded ops.
    pub fn op_bytes(&self) -> usize {
        self.records.iter().map(|r| r.op.len()).sum()
    }

    /// Returns the LSN of the previous change to the page of record `index`, given that the MTR's first LSN is `base`.
    pub fn prev_page(&self, index: usize, base: Lsn) -> Lsn {
        match self.records[index].prev {
            Prev::Lsn(lsn) => lsn,
            Prev::InMtr(earlier) => base.offset(u64::from(earlier)),
        }
    }

    /// Some of its records as an MTR of their own, if its first record gets the LSN `base`. Only injected bugs divide
    /// an MTR.
    pub fn part(&self, indexes: std::ops::Range<usize>, base: Lsn) -> Mtr {
        let record = |index| MtrRecord {
            prev: Prev::Lsn(self.prev_page(index, base)),
            ..self.records[index].clone()
        };
        Mtr {
            records: indexes.map(record).collect(),
            time_us: self.time_us,
        }
    }

    /// Checks that every [`Prev::InMtr`] refers to an earlier record of the same page.
    pub fn check(&self) -> Result<(), RedoError> {
        for (index, record) in self.records.iter().enumerate() {
            let Prev::InMtr(earlier) = record.prev else {
                continue;
            };
            let follows =
                (earlier as usize) < index && self.records[earlier as usize].page == record.page;
            if !follows {
                let expected = "an earlier record of the same page";
                return Err(RedoError::Order {
                    what: "MTR",
                    field: "previous record",
                    expected,
                    got: earlier.into(),
                });
            }
        }
        Ok(())
    }
}
