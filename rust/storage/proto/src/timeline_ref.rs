//! Names one of a manifest's timelines, and tells which nodes hold it.

use aurora_redo::History;

use crate::manifest::{Abandoned, Manifest, Snapshot};
use crate::membership::Membership;
use crate::quorum::{NodeId, NodeSet};

/// The timeline that holds a point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimelineRef {
    /// The current timeline.
    Current,
    /// The abandoned timeline with this index.
    Abandoned(usize),
    /// Only the named snapshot retains the point.
    Snapshot(String),
}

impl Manifest {
    /// The timeline that `on` refers to.
    pub fn timeline(&self, on: &TimelineRef) -> &History {
        match on {
            TimelineRef::Current => &self.history,
            TimelineRef::Abandoned(past) => &self.abandoned[*past].history,
            TimelineRef::Snapshot(name) => {
                (self.snapshot(name)).map_or(&self.history, |snapshot| &snapshot.history)
            }
        }
    }

    /// The current or abandoned timeline that still holds a snapshot's LSN, or else the snapshot itself.
    pub fn timeline_of(&self, snapshot: &Snapshot) -> TimelineRef {
        let on = |other: &History| other.common_prefix(&snapshot.history) >= snapshot.lsn;
        let past = self.abandoned.iter().position(|past| on(&past.history));
        match (snapshot.lsn >= self.collection_floor, past) {
            (true, _) if on(&self.history) => TimelineRef::Current,
            (true, Some(past)) => TimelineRef::Abandoned(past),
            _ => TimelineRef::Snapshot(snapshot.name.clone()),
        }
    }

    /// Those of `nodes`, each given with its incarnation, that hold all of an abandoned timeline. `None` unless every
    /// group has a full copy among them, because log-only copies cannot serve pages.
    pub fn holders_of(&self, past: &Abandoned, nodes: &[(NodeId, u64)]) -> Option<NodeSet> {
        let holders = nodes.iter().filter(|node| past.complete.contains(node));
        let holders: NodeSet = holders.map(|(id, _)| *id).collect();
        let full = holders.difference(self.tails());
        let is_held = |pg: &Membership| full.iter().any(|id| pg.holds(id));
        self.pgs.iter().all(is_held).then_some(holders)
    }
}
