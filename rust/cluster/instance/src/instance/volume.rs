//! The volume as an instance's engine sees it: the actual volume in the owner's process, or a mirror of its LSNs in any
//! other process.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::{Geometry, Lsn, VolumeId};
use aurora_proto::{AssignedLsns, NodeSet, Refused, Volume};
use aurora_redo::Mtr;
use aurora_volume::volume::ClusterVolume;

/// The volume of an instance.
pub enum InstanceVolume {
    /// This process owns the cluster.
    Owned(Arc<ClusterVolume>),
    /// Another process owns the cluster, and streams its redo and LSNs to this instance.
    Followed(Arc<FollowedVolume>),
}

/// The volume's state as last reported by the owner's process.
pub struct FollowedVolume {
    origin: VolumeId,
    geometry: Geometry,
    durable: AtomicU64,
    numbered: AtomicU64,
}

impl FollowedVolume {
    /// Starts with the highest assigned LSN and the durable LSN that the owner reported.
    pub fn new(
        origin: VolumeId,
        geometry: Geometry,
        numbered: Lsn,
        durable: Lsn,
    ) -> FollowedVolume {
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

    /// The highest assigned LSN.
    #[inline]
    pub fn numbered(&self) -> Lsn {
        Lsn(self.numbered.load(Ordering::Acquire))
    }

    /// The volume durable LSN.
    #[inline]
    pub fn durable(&self) -> Lsn {
        Lsn(self.durable.load(Ordering::Acquire))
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

impl Volume for InstanceVolume {
    fn origin(&self) -> VolumeId {
        match self {
            InstanceVolume::Owned(volume) => volume.origin(),
            InstanceVolume::Followed(volume) => volume.origin,
        }
    }

    #[inline]
    fn vdl(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.vdl(),
            InstanceVolume::Followed(volume) => volume.durable(),
        }
    }

    #[inline]
    fn fetchable(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.vdl(),
            // Any LSN can be fetched, even one that is not durable yet, because the owner serves pages from its buffer
            // pool.
            InstanceVolume::Followed(_) => Lsn::MAX,
        }
    }

    fn last_assigned_lsn(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.last_assigned_lsn(),
            InstanceVolume::Followed(volume) => volume.numbered(),
        }
    }

    fn spent(&self) -> Lsn {
        self.owned()
            .map_or_else(|| self.last_assigned_lsn(), Volume::spent)
    }

    fn geometry(&self) -> Geometry {
        match self {
            InstanceVolume::Owned(volume) => volume.geometry(),
            InstanceVolume::Followed(volume) => volume.geometry,
        }
    }

    fn segments(&self) -> u64 {
        self.owned().map_or(0, Volume::segments)
    }

    fn can_grow(&self) -> bool {
        self.owned().is_some_and(Volume::can_grow)
    }

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let missing = NodeSet::EMPTY;
        self.owned()
            .ok_or(Refused::QuorumLost { missing })?
            .append(mtr)
    }
}

impl InstanceVolume {
    /// Returns the actual volume if this process is the owner. Only the owner allocates pages and assigns LSNs.
    fn owned(&self) -> Option<&ClusterVolume> {
        match self {
            InstanceVolume::Owned(volume) => Some(volume),
            InstanceVolume::Followed(_) => None,
        }
    }
}
