//! The volume as an instance's engine sees it: the actual volume in the owner's process, or a mirror of its LSNs in any
//! other process.

use std::sync::Arc;

use aurora_engine::member::FollowedVolume;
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

impl Volume for InstanceVolume {
    fn origin(&self) -> VolumeId {
        match self {
            InstanceVolume::Owned(volume) => volume.origin(),
            InstanceVolume::Followed(volume) => volume.origin(),
        }
    }

    #[inline]
    fn vdl(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.vdl(),
            InstanceVolume::Followed(volume) => volume.vdl(),
        }
    }

    #[inline]
    fn fetchable(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.vdl(),
            InstanceVolume::Followed(volume) => volume.fetchable(),
        }
    }

    fn last_assigned_lsn(&self) -> Lsn {
        match self {
            InstanceVolume::Owned(volume) => volume.last_assigned_lsn(),
            InstanceVolume::Followed(volume) => volume.last_assigned_lsn(),
        }
    }

    fn spent(&self) -> Lsn {
        self.owned()
            .map_or_else(|| self.last_assigned_lsn(), Volume::spent)
    }

    fn geometry(&self) -> Geometry {
        match self {
            InstanceVolume::Owned(volume) => volume.geometry(),
            InstanceVolume::Followed(volume) => volume.geometry(),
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
