//! The volume as an instance's engine sees it: the actual volume in the owner's process, or a mirror of its LSNs in any
//! other process.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::{Geometry, Lsn, VolumeId};
use aurora_proto::{AssignedLsns, NodeSet, Refused, Volume};
use aurora_redo::Mtr;

use crate::volume::EmbeddedVolume;

/// The volume of an instance.
pub enum InstanceVolume {
    /// This process hosts the storage nodes.
    Embedded(Arc<EmbeddedVolume>),
    /// Another process owns the cluster, and streams its redo and LSNs to this instance.
    Followed(Arc<FollowedVolume>),
}

/// The volume's state as last reported by the owner's process.
pub struct FollowedVolume {
    pub(crate) origin: VolumeId,
    pub(crate) geometry: Geometry,
    pub(crate) durable: AtomicU64,
    pub(crate) numbered: AtomicU64,
}

impl Volume for InstanceVolume {
    fn origin(&self) -> VolumeId {
        match self {
            InstanceVolume::Embedded(volume) => volume.origin(),
            InstanceVolume::Followed(volume) => volume.origin,
        }
    }

    #[inline]
    fn vdl(&self) -> Lsn {
        match self {
            InstanceVolume::Embedded(volume) => volume.vdl(),
            InstanceVolume::Followed(volume) => Lsn(volume.durable.load(Ordering::Acquire)),
        }
    }

    #[inline]
    fn fetchable(&self) -> Lsn {
        match self {
            InstanceVolume::Embedded(volume) => volume.vdl(),
            // Any LSN can be fetched, even one that is not durable yet, because the owner serves pages from its buffer
            // pool.
            InstanceVolume::Followed(_) => Lsn::MAX,
        }
    }

    fn last_assigned_lsn(&self) -> Lsn {
        match self {
            InstanceVolume::Embedded(volume) => volume.last_assigned_lsn(),
            InstanceVolume::Followed(volume) => Lsn(volume.numbered.load(Ordering::Acquire)),
        }
    }

    fn spent(&self) -> Lsn {
        self.embedded()
            .map_or_else(|| self.last_assigned_lsn(), Volume::spent)
    }

    fn geometry(&self) -> Geometry {
        match self {
            InstanceVolume::Embedded(volume) => volume.geometry(),
            InstanceVolume::Followed(volume) => volume.geometry,
        }
    }

    fn segments(&self) -> u64 {
        self.embedded().map_or(0, Volume::segments)
    }

    fn can_grow(&self) -> bool {
        self.embedded().is_some_and(Volume::can_grow)
    }

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let missing = NodeSet::EMPTY;
        self.embedded()
            .ok_or(Refused::QuorumLost { missing })?
            .append(mtr)
    }
}

impl InstanceVolume {
    /// Returns the actual volume if this process is the owner. Only the owner allocates pages and assigns LSNs.
    fn embedded(&self) -> Option<&EmbeddedVolume> {
        match self {
            InstanceVolume::Embedded(volume) => Some(volume),
            InstanceVolume::Followed(_) => None,
        }
    }
}
