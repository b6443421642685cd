//! Switches the write quorum from four of six to three of four during a long zone outage, and back.
//!
//! ```text
//!   away for long -> both quorums are needed -> what is durable has met both -> CAS [4] -> the next one is needed only
//! ```
//! The way there is that of any change of members, and the way back is the same, once the zone's nodes are there again and have
//! everything. `control::geometry` decides; commits go on all the while.

use aurora_control::{Geometry, geometry};
use aurora_proto::{Membership, NodeId, VolumeState};
use aurora_redo::PgId;

use crate::error::Error;
use crate::repair::Repair;
use crate::volume::{EmbeddedVolume, out_of};

impl Repair {
    /// Has writes need three of four when a zone has been away for long, and four of six when it is whole again. The caller does the
    /// background's work, so no branch begins meanwhile.
    pub(crate) fn adjust_quorum(&self) -> Result<(), Error> {
        if self.volume.failure().is_some() {
            return Ok(());
        }
        let away = self.away_for(self.storage.options.narrow_after);
        // Held to the end: the volume does not grow, and nobody else changes the manifest.
        let mut meta = self.storage.meta.lock();
        let manifest = &meta.manifest;
        let nothing = away.is_empty() && self.volume.out().is_empty();
        if manifest.state != VolumeState::Open || nothing {
            return Ok(());
        }
        let complete = |pg: PgId, node: NodeId| self.has_all(pg, node);
        let Some(change) = geometry(manifest, away, complete) else {
            return Ok(());
        };
        let next = match &change {
            Geometry::Narrow { nodes, .. } => manifest.without_zone(*nodes),
            Geometry::Widen { .. } => manifest.with_all_zones(),
        };
        let next = next.map_err(Error::corrupt)?;
        // Whether a manifest was written that failed to be is not known: both quorums are needed until one is.
        let in_doubt = self.volume.is_preparing();
        let members = numbered(&next.pgs);
        if !self.volume.prepare_members(&members) {
            if !in_doubt {
                self.volume.set_members(&numbered(&manifest.pgs));
            }
            return Ok(());
        }
        meta.advance(next)?;
        let next = &meta.manifest;
        self.volume.set_members(&members);
        let (what, who, detail) = match change {
            Geometry::Narrow { zone, .. } => {
                let detail =
                    "its copies are excluded from the quorum: writes need three of the other four";
                ("zone out", zone, detail)
            }
            Geometry::Widen { nodes } => {
                let zone = nodes.first().and_then(|node| next.node(node));
                let zone = zone.map_or_else(String::new, |info| info.az.clone());
                (
                    "zone back",
                    zone,
                    "all copies are in the quorum: writes need four of six",
                )
            }
        };
        drop(meta);
        self.storage.note_event(what, &who, detail);
        Ok(())
    }

    /// Whether a node takes part and has everything of a group that is durable.
    pub(crate) fn has_all(&self, pg: PgId, node: NodeId) -> bool {
        if let Some(remote) = &self.storage.remote {
            return !self.volume.mute().contains(node)
                && remote.has_upto(pg, node, self.volume.pgcl(pg));
        }
        let node = self.volume.node(node).filter(|node| node.acknowledges());
        node.is_some_and(|node| {
            !self.rebuilds.fills(node.id()) && node.has_upto(pg, self.volume.pgcl(pg))
        })
    }
}

/// The members of all groups, each with its group.
fn numbered(pgs: &[Membership]) -> Vec<(PgId, Membership)> {
    (0..).map(PgId).zip(pgs.iter().cloned()).collect()
}

impl EmbeddedVolume {
    /// From now on the quorums of these members are needed as well. Whether everything durable has met them.
    pub(crate) fn prepare_members(&self, next: &[(PgId, Membership)]) -> bool {
        let mut writer = self.writer.lock();
        for (pg, members) in next {
            writer.prepare(*pg, members.clone());
        }
        next.iter().all(|(pg, _)| writer.settled(*pg))
    }

    fn is_preparing(&self) -> bool {
        self.writer.lock().is_preparing(PgId(0))
    }

    /// Goes over to these members. What they have met may be more.
    pub(crate) fn set_members(&self, members: &[(PgId, Membership)]) {
        let out = {
            let mut writer = self.writer.lock();
            for (pg, members) in members {
                writer.set_membership(*pg, members.clone());
            }
            out_of(&writer)
        };
        *self.out.write() = out;
        self.tell_vdl();
        self.update_lost();
    }
}
