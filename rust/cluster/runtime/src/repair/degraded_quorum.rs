//! Switches the write quorum from four of six to three of four during a long zone outage, and back once the zone's
//! nodes have caught up. `control::next_quorum_change` decides, and commits go on meanwhile.

use aurora_control::{QuorumChange, next_quorum_change};
use aurora_coordinator::Change;
use aurora_os::error::Result;
use aurora_proto::{Manifest, NodeSet, VolumeState};

use crate::repair::Repair;

impl Repair {
    /// Runs the next step of excluding a zone from the quorum, or of readmitting it. `long_unavailable` holds the nodes
    /// that have been unavailable for a long time. The caller holds the maintenance lock, so the timeline cannot
    /// change.
    pub(crate) fn adjust_quorum(&self, long_unavailable: NodeSet) -> Result<()> {
        if self.volume.failure().is_some() {
            return Ok(());
        }
        // The lock is held to the end, so that the volume cannot grow and the manifest cannot change.
        let mut meta = self.storage.meta.lock();
        if meta.manifest.state != VolumeState::Open {
            return Ok(());
        }
        let may_change = !long_unavailable.is_empty() || !self.volume.excluded().is_empty();
        let plan = |manifest: &Manifest| {
            let has_all = |pg, node| self.has_all(pg, node);
            may_change
                .then(|| next_quorum_change(manifest, long_unavailable, has_all))?
                .map(Change::Zones)
        };
        self.change_membership(&mut meta, |it| matches!(it, Change::Zones(_)), plan)
    }

    /// Records the event of a zone that has left or rejoined the quorum.
    pub(super) fn report_zones(&self, change: &QuorumChange, manifest: &Manifest) {
        match change {
            QuorumChange::ExcludeZone { zone, .. } => {
                let detail =
                    "its copies are excluded from the quorum: writes need three of the other four";
                self.storage.note_event("zone excluded", zone, detail);
            }
            QuorumChange::ReadmitZone { nodes } => {
                let node = nodes.first().and_then(|node| manifest.node(node));
                let detail = "all copies are in the quorum: writes need four of six";
                self.storage
                    .note_event("zone included", node.map_or("", |info| &info.az), detail);
            }
        }
    }
}
