//! The database engine's interface to storage: appending mini-transactions (MTRs), and the LSNs at which to read.

use aurora_page::{Geometry, Lsn, VolumeId};
use aurora_redo::Mtr;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::quorum::NodeSet;

/// A volume as its writer sees it. No method blocks: durability is learnt from [`Volume::vdl`].
pub trait Volume: Send + Sync {
    /// The volume id that new records carry as their origin.
    fn origin(&self) -> VolumeId;
    /// The volume durable LSN, which read-only work uses as its read point.
    fn vdl(&self) -> Lsn;
    /// The newest LSN as of which a page can be fetched. The default is the VDL, because storage can serve page
    /// versions up to there.
    fn fetchable(&self) -> Lsn {
        self.vdl()
    }
    /// The last LSN of the latest appended MTR. Before the first append, the VDL at which the volume opened.
    fn last_assigned_lsn(&self) -> Lsn;
    /// All future LSNs will be above this one. It exceeds [`Volume::last_assigned_lsn`] between a timeline switch and
    /// the next append. The engine derives ids, such as those of tables, from it so that they are unique across all
    /// timelines.
    fn spent(&self) -> Lsn {
        self.last_assigned_lsn()
    }
    /// Sizes of pages, segments and extents.
    fn geometry(&self) -> Geometry;
    /// How many segments the volume has now.
    fn segments(&self) -> u64;
    /// Whether segments can be added. If not, allocation searches every segment before it reports a full volume.
    fn can_grow(&self) -> bool {
        true
    }
    /// Assigns LSNs to an MTR's records and hands them to the writer. They are durable once the VDL reaches the last
    /// one. A rejected MTR changes nothing.
    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused>;
}

/// The LSNs of an appended MTR: its records have `base`, `base + 1`, ... `last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AssignedLsns {
    /// LSN of the first record.
    pub base: Lsn,
    /// LSN of the last record, the CPL.
    pub last: Lsn,
}

/// Why an MTR was rejected. The volume is unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
pub enum Refused {
    /// The VDL is too far behind. Retry once it has advanced.
    #[error(
        "back-pressure: too many writes are not yet durable (the VDL is {vdl}, the LSN allocation limit is {lal})"
    )]
    BackPressure {
        /// The volume durable LSN.
        vdl: Lsn,
        /// The allocation limit.
        lal: Lsn,
    },
    /// A newer writer has opened the volume, so this one can never write again.
    #[error("fenced by a newer writer: this writer has epoch {epoch}, the volume is at epoch {by}")]
    Fenced {
        /// The epoch of this writer.
        epoch: u64,
        /// The epoch that was seen.
        by: u64,
    },
    /// Too few copies are left to make anything durable.
    #[error("write quorum lost: missing {missing}")]
    QuorumLost {
        /// The nodes that are missing.
        missing: NodeSet,
    },
    /// The volume is switching timelines. Transactions that began earlier must restart.
    #[error("the volume is switching to another timeline; retry the transaction")]
    Branching,
    /// A page lies beyond the last segment: the volume must grow first.
    #[error("the volume needs another segment for this write")]
    NeedSegment,
}
