//! A copy's replies to batches and fences, and the state that it persists.

use std::sync::Arc;

use aurora_page::{Lsn, VolumeId};
use aurora_redo::{History, PgId, Record};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::quorum::NodeId;

/// A copy's acknowledgement of a batch, which reports its SCL.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ack {
    /// The protection group.
    pub pg: PgId,
    /// The node.
    pub node: NodeId,
    /// The epoch that the copy has promised. A writer with an older epoch does not count the acknowledgement [12].
    pub epoch: u64,
    /// The copy's SCL: it has persisted every record of the group up to this LSN.
    pub scl: Lsn,
}

/// Proof that a write is on disk. Only the store implements it, on a token with a private constructor [8].
pub trait Persisted {
    /// The ticket (sequence number) that the copy issued for the write.
    fn ticket(&self) -> u64;
}

/// The part of a redo record that the protocol needs: its LSN and its back link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Link {
    /// The record's LSN.
    pub lsn: Lsn,
    /// The back link: the LSN of the previous record in the same protection group.
    pub prev: Lsn,
    /// The volume that wrote the record.
    pub origin: VolumeId,
    /// Whether the record ends an MTR.
    pub cpl: bool,
}

impl Link {
    /// The group's last record at or below `lsn`, if this record is the first one above `lsn`.
    pub fn last_upto(&self, lsn: Lsn) -> Option<Lsn> {
        (self.prev..self.lsn).contains(&lsn).then_some(self.prev)
    }
}

impl From<&Record> for Link {
    fn from(record: &Record) -> Link {
        Link {
            lsn: record.lsn,
            prev: record.prev_pg,
            origin: record.origin,
            cpl: record.is_cpl(),
        }
    }
}

/// The records of an accepted batch that are new to the copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fresh {
    /// Every record. This is the usual case.
    All,
    /// These records, by their index in the batch; possibly none.
    Some(Vec<usize>),
}

/// The result of accepting a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Accepted {
    /// Identifies the write. The store returns it in its [`Persisted`] token.
    pub ticket: u64,
    /// Which records of the batch the copy did not have yet.
    pub fresh: Fresh,
}

impl Accepted {
    /// Whether every record is already on disk or being written.
    pub fn is_duplicate(&self) -> bool {
        matches!(&self.fresh, Fresh::Some(indices) if indices.is_empty())
    }
}

/// Why a copy rejected a batch, fence or install. The copy is unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Refuse {
    /// The sender's epoch has been superseded.
    #[error("stale epoch: this copy has promised epoch {have}, the sender has {got}")]
    StaleEpoch {
        /// The epoch promised.
        have: u64,
        /// The sender's epoch.
        got: u64,
    },
    /// The epoch's timeline must be installed first.
    #[error("epoch {got} is not installed: this copy has installed epoch {have}")]
    NotInstalled {
        /// The epoch installed.
        have: u64,
        /// The sender's epoch.
        got: u64,
    },
    /// A recovery sent a batch, but the copy is not fenced at that recovery's epoch.
    #[error("this copy is not fenced: epoch {epoch} is already open")]
    NotFenced {
        /// The epoch.
        epoch: u64,
    },
    /// A record is not on the copy's timeline.
    #[error("record {lsn} of volume {origin} is not on the current timeline")]
    NotInHistory {
        /// The record's origin.
        origin: VolumeId,
        /// The record's LSN.
        lsn: Lsn,
    },
    /// A batch for another group.
    #[error("batch for the wrong protection group: expected {expected}, got {got}")]
    WrongPg {
        /// The group of this copy.
        expected: PgId,
        /// The group of the batch.
        got: PgId,
    },
    /// The batch's LSNs do not ascend, or a record's back link is not below its own LSN.
    #[error("malformed batch: record {lsn} follows {after} but links to {prev}")]
    Malformed {
        /// The record.
        lsn: Lsn,
        /// The record before it in the batch.
        after: Lsn,
        /// The record's back link.
        prev: Lsn,
    },
}

/// A copy's reply to a fence: the records that it holds. A recovery only counts replies with its own epoch.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Inventory {
    /// The protection group.
    pub pg: PgId,
    /// The node.
    pub node: NodeId,
    /// The epoch promised.
    pub epoch: u64,
    /// The copy's SCL: it has every record of the group up to this LSN.
    pub scl: Lsn,
    /// The highest VDL reported to this copy.
    pub vdl_hint: Lsn,
    /// Every durable record above `min(scl, vdl_hint)`, ascending, as (LSN, previous LSN in the group, is a CPL).
    pub records: Vec<(Lsn, Lsn, bool)>,
}

/// An accepted fence. The new epoch must be persisted before the copy returns its inventory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FenceTicket {
    /// Identifies the write. The store returns it in its [`Persisted`] token.
    pub ticket: u64,
}

/// The metadata that a store persists for a copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CopyState {
    /// The protection group.
    pub pg: PgId,
    /// The node.
    pub node: NodeId,
    /// The promised epoch. The copy rejects older ones.
    pub epoch: u64,
    /// The epoch whose timeline is installed.
    pub installed: u64,
    /// The timeline, which determines the valid records.
    pub history: Arc<History>,
    /// The copy's SCL: it has persisted every record of the group up to this LSN.
    pub scl: Lsn,
    /// The highest VDL reported to this copy.
    pub vdl_hint: Lsn,
}

/// An LSN range `(after, upto]` in which a copy is missing records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Gap {
    /// The exclusive lower bound.
    pub after: Lsn,
    /// The inclusive upper bound.
    pub upto: Lsn,
}
