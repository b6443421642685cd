//! A member's mirror of the owner's volume.

use aurora_page::{Geometry, Lsn, VolumeId};
use aurora_proto::{AssignedLsns, NodeSet, Refused, Volume};
use aurora_redo::Mtr;

use crate::sync::atomic::{AtomicU64, Ordering};

/// The volume's state as last reported by the owner.
pub struct FollowedVolume {
    origin: VolumeId,
    geometry: Geometry,
    durable: AtomicU64,
    numbered: AtomicU64,
}

impl FollowedVolume {
    /// Starts with the highest assigned LSN and the durable LSN that the owner reported.
    pub fn new(origin: VolumeId, geometry: Geometry, numbered: Lsn, durable: Lsn) -> Self {
        FollowedVolume {
            origin,
            geometry,
            durable: AtomicU64::new(durable.0),
            numbered: AtomicU64::new(numbered.0),
        }
    }

    /// See [`Volume::origin`].
    pub fn origin(&self) -> VolumeId {
        self.origin
    }

    /// The sizes of pages and segments.
    #[inline]
    pub fn geometry(&self) -> Geometry {
        self.geometry
    }

    /// Records that the owner has assigned `lsn`.
    #[inline]
    pub fn set_numbered(&self, lsn: Lsn) {
        self.numbered.store(lsn.0, Ordering::Release);
    }

    /// Records that `lsn` is durable. The durable LSN does not fall.
    #[inline]
    pub fn advance_durable(&self, lsn: Lsn) {
        self.durable.fetch_max(lsn.0, Ordering::AcqRel);
    }

    /// Replaces both LSNs when the feed starts again.
    pub fn reset(&self, numbered: Lsn, durable: Lsn) {
        self.set_numbered(numbered);
        self.durable.store(durable.0, Ordering::Release);
    }
}

impl Volume for FollowedVolume {
    fn origin(&self) -> VolumeId {
        self.origin
    }

    #[inline]
    fn vdl(&self) -> Lsn {
        Lsn(self.durable.load(Ordering::Acquire))
    }

    /// Any LSN can be fetched, even one that is not durable yet, because the owner serves pages from its buffer pool.
    #[inline]
    fn fetchable(&self) -> Lsn {
        Lsn::MAX
    }

    #[inline]
    fn last_assigned_lsn(&self) -> Lsn {
        Lsn(self.numbered.load(Ordering::Acquire))
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn segments(&self) -> u64 {
        0
    }

    fn append(&self, _: Mtr) -> Result<AssignedLsns, Refused> {
        let missing = NodeSet::EMPTY;
        Err(Refused::QuorumLost { missing })
    }
}
