//! Switches an open volume to a new timeline [3]: for a backtrack, or after an injected crash of the writer.
//!
//! The CAS of the new manifest is the commit point [4]. A failure before it changes nothing, and after it any recovery
//! continues on the new timeline [11]. A writer of storage servers always runs that recovery, because no lock can cover
//! all its nodes [19]. A writer that has its nodes in its process switches them in place, in a time that depends only
//! on the number of protection groups:
//!
//! ```text
//!   store      write the manifest with the next epoch and timeline
//!   log        the WALs take the epoch and the timeline
//!   survey     find how much of the new timeline each copy holds; this may read from disk
//!   install    the copies take the epoch and the timeline, and the volume gets a new writer
//!   persist    write the copies' states
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_node::Node;
use aurora_page::Lsn;
use aurora_proto::{Copy, EditError, Link, Manifest, NodeId, NodeSet, TimelineRef};
use aurora_redo::{History, PgId};

/// A volume whose nodes are in the writer's process. It assigns no LSNs, and nothing else writes to its WALs.
pub trait LocalVolume {
    /// Why a step failed.
    type Error;

    /// Writes the manifest by compare-and-swap.
    fn store(&mut self, next: &Manifest) -> Result<(), Self::Error>;
    /// Appends the manifest's epoch and timeline to every WAL.
    fn log_epoch(&mut self, next: &Manifest) -> Result<(), Self::Error>;
    /// The old writer's [tail](aurora_proto::Writer::tail) of a group, and the group's
    /// [last record](aurora_proto::Writer::last_upto) at or below `at`.
    fn ends(&self, pg: PgId, at: Lsn) -> (Lsn, Option<Lsn>);
    /// Visits every node under its lock.
    fn for_each_node(&mut self, visit: impl FnMut(&mut Node));
    /// Reads the back links of a copy's records above an LSN. If they are unreadable, peers supply those records.
    fn links(&self, node: NodeId, pg: PgId, above: Lsn) -> Vec<Link>;
    /// Starts the new writer, with the tails of the groups that `install` returns. No read may overlap `install`.
    fn replace_writer(&mut self, switch: &Switch, install: impl FnOnce(&mut Self) -> Vec<Lsn>);
    /// Writes the states of all copies; see [`States::write`](aurora_node::States::write) for `closed`. If
    /// `may_wait`, a recovery can derive them from the WAL, so a failed write may be repeated later.
    fn persist_states(&mut self, closed: Lsn, may_wait: bool) -> Result<(), Self::Error>;
}

/// Why a backtrack is not possible.
#[derive(Debug)]
pub enum Unreachable {
    /// The manifest does not retain the point.
    Edit(EditError),
    /// Some group has no available copy that holds all of the abandoned timeline with this index.
    NoHolder(usize),
}

/// A switch that is decided, but not stored yet.
#[derive(Debug)]
pub struct Switch {
    /// The manifest with the new epoch and timeline.
    pub next: Manifest,
    /// The commit after which the new timeline continues.
    pub at: Lsn,
    /// Whether the old timeline has that commit.
    is_backward: bool,
    /// For a return to an abandoned timeline: the nodes that hold all its records up to `at`.
    holders: NodeSet,
    discards_in_flight: bool,
}

/// How much of the new timeline a copy holds.
#[derive(Debug)]
enum Completeness {
    /// The copy is complete up to this LSN.
    UpTo(Lsn),
    /// The copy must derive its SCL by following the back links of its records: those in memory, plus these.
    Links(Vec<Link>),
    /// The same, with the links above this LSN that are on disk.
    LinksAbove(Lsn),
}

impl Switch {
    /// A backtrack from the newest commit, given with its time. No commit may be in flight. The `complete` nodes have
    /// all of the current timeline, and the `available` ones answer.
    pub fn backtrack(
        manifest: &Manifest,
        (on, at): (&TimelineRef, Lsn),
        (vdl, vdl_us): (Lsn, i64),
        now_us: i64,
        complete: Vec<(NodeId, u64)>,
        available: &[(NodeId, u64)],
    ) -> Result<Switch, Unreachable> {
        // Start the new timeline after the last abandoned commit, even if the clock is behind, so that each time
        // belongs to one timeline.
        let now_us = now_us.max(vdl_us + 1).max(manifest.history_since_us + 1);
        let next = match on {
            TimelineRef::Current => manifest.backtracked(at, vdl, now_us),
            TimelineRef::Abandoned(past) => manifest.forwarded(*past, at, vdl, now_us),
            TimelineRef::Snapshot(name) => manifest.backtracked_to(name, vdl, now_us),
        };
        let next = next.map_err(Unreachable::Edit)?.with_complete(complete);
        let has_point = |history: &History| at <= history.common_prefix(&next.history);
        let is_backward = has_point(&manifest.history);
        // A snapshot may be below the GC horizon, where no back links are left to show which copies have it.
        let resumed = (0..manifest.abandoned.len()).filter(|past| match *on {
            TimelineRef::Current => false,
            TimelineRef::Abandoned(named) => *past == named,
            TimelineRef::Snapshot(_) => {
                !is_backward && has_point(&manifest.abandoned[*past].history)
            }
        });
        let holders_of = |past: usize| manifest.holders_of(&manifest.abandoned[past], available);
        let holders = resumed
            .clone()
            .filter_map(holders_of)
            .reduce(NodeSet::union);
        if let Some(past) = resumed.min().filter(|_| holders.is_none()) {
            return Err(Unreachable::NoHolder(past));
        }
        Ok(Switch {
            is_backward,
            next,
            at,
            holders: holders.unwrap_or_default(),
            discards_in_flight: false,
        })
    }

    /// The switch after a crash of the writer, which discards the commits in flight above `vdl`.
    pub fn after_crash(manifest: &Manifest, vdl: Lsn) -> Result<Switch, EditError> {
        Ok(Switch {
            next: manifest.failed_over(vdl)?,
            at: vdl,
            is_backward: true,
            holders: NodeSet::EMPTY,
            discards_in_flight: true,
        })
    }

    /// Runs the switch without a recovery.
    pub fn run_in_place<V: LocalVolume>(&self, volume: &mut V) -> Result<(), V::Error> {
        volume.store(&self.next)?;
        volume.log_epoch(&self.next)?;
        let groups = (0..self.next.pgs.len() as u32).map(PgId);
        let (tails, mut last_records): (Vec<_>, Vec<_>) =
            groups.map(|pg| volume.ends(pg, self.at)).unzip();
        if !self.is_backward {
            last_records.fill(None);
        }
        let mut survey = BTreeMap::new();
        volume.for_each_node(|node| {
            for (pg, copy) in &node.copies {
                let tail = tails.get(pg.0 as usize).copied().unwrap_or_default();
                survey.insert((node.id, *pg), self.completeness(copy, tail));
            }
        });
        for ((node, pg), found) in &mut survey {
            if let Completeness::LinksAbove(lsn) = *found {
                *found = Completeness::Links(volume.links(*node, *pg, lsn));
            }
        }
        volume.replace_writer(self, |volume| self.install(volume, survey, last_records));
        let closed = self.next.history.first_new_lsn().prev();
        volume.persist_states(closed, self.discards_in_flight)
    }

    /// `tail` is the group's last record on the old timeline.
    fn completeness(&self, copy: &Copy, tail: Lsn) -> Completeness {
        let (at, node, scl) = (self.at, copy.state().node, copy.scl());
        let kept = copy.scl_on_timeline(&self.next.history);
        // A copy that the manifest does not list yet is empty, even if its node is a holder.
        let is_listed = (self.next.membership(copy.state().pg)).is_some_and(|pg| pg.holds(node));
        if self.discards_in_flight && scl > at {
            // This copy has records beyond `at`. The first of them stores the LSN of the group's previous record (its
            // back link), from which the copy derives its new SCL. That link is still in memory, because the record is
            // above the copy's VDL. Do not use `at` as the SCL: the next record would link to an LSN that is not a
            // record of this group, and a recovery could follow that link only with a persisted copy state.
            Completeness::Links(Vec::new())
        } else if tail.is_none() && self.holders.is_empty() {
            Completeness::UpTo(Lsn::NONE)
        } else if kept >= at || (self.is_backward && kept >= tail) {
            Completeness::UpTo(at.min(kept))
        } else if self.holders.contains(node) && is_listed {
            Completeness::UpTo(at)
        } else if self.is_backward {
            // On the current timeline, the copy has its records' back links in memory.
            Completeness::Links(Vec::new())
        } else {
            Completeness::LinksAbove(kept)
        }
    }

    /// Installs the epoch and the timeline on every copy, and returns the tails of the groups.
    ///
    /// Each record stores the LSN of the previous record in its protection group (its back link), so the new writer
    /// needs each group's last surviving record. `last_records` holds those that the old writer knows. Others are taken
    /// from the back link of the first discarded record.
    ///
    /// The highest SCL among the copies is only a fallback. If the last record is 90 and one copy's SCL is 100, a back
    /// link to 100 would leave the other copies waiting for a record that does not exist.
    fn install(
        &self,
        volume: &mut impl LocalVolume,
        mut survey: BTreeMap<(NodeId, PgId), Completeness>,
        mut last_records: Vec<Option<Lsn>>,
    ) -> Vec<Lsn> {
        let (epoch, at) = (self.next.epoch, self.at);
        let history: Arc<History> = self.next.history.clone().into();
        let mut tails = vec![Lsn::NONE; last_records.len()];
        volume.for_each_node(|node| {
            node.install(epoch, &history);
            for (pg, copy) in &mut node.copies {
                let index = pg.0 as usize;
                // Ignore a rejection. A copy that has promised a newer epoch keeps it, and the writer discards its
                // acknowledgements.
                let _ = match survey.remove(&(node.id, *pg)) {
                    Some(Completeness::UpTo(upto)) => copy.install_complete(epoch, &history, upto),
                    Some(Completeness::Links(links)) => {
                        let reaches_branch_point = copy.scl_on_timeline(&history) >= at;
                        if reaches_branch_point && let Some(end) = last_records.get_mut(index) {
                            *end = end.or(copy.last_upto(at));
                        }
                        copy.install_with(epoch, &history, links)
                    }
                    _ => copy.install(epoch, &history),
                };
                copy.raise_vdl_hint(at);
                if let Some(tail) = tails.get_mut(index) {
                    // A timeline consists of LSN intervals with unused gaps between them, and the switch can leave an
                    // SCL in a gap. Round it down to the end of the preceding interval, so that no back link points
                    // into a gap.
                    *tail = (*tail).max(history.floor(copy.scl()));
                }
            }
        });
        let ends = tails.into_iter().zip(last_records);
        ends.map(|(tail, last)| last.unwrap_or(Lsn::MAX).min(tail))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::VolumeState;

    use super::*;
    use crate::testing::first;

    #[test]
    fn a_return_to_a_snapshot_below_the_horizon_relies_on_the_nodes_that_had_its_timeline() {
        let nodes = |ids: std::ops::Range<u16>| Vec::from_iter(ids.map(|id| (NodeId(id), 1)));
        let back = |manifest: &Manifest, name: &str, vdl, available: &[(NodeId, u64)]| {
            let snapshot = manifest.snapshot(name).unwrap();
            let to = (&manifest.timeline_of(snapshot), snapshot.lsn);
            Switch::backtrack(manifest, to, (Lsn(vdl), 0), 0, nodes(1..6), available)
        };
        let mut manifest = first();
        manifest.state = VolumeState::Open;
        let manifest = manifest.with_snapshot("older", Lsn(10), 0).unwrap();
        let manifest = manifest.with_snapshot("newer", Lsn(20), 0).unwrap();
        let manifest = manifest.with_floor(Lsn(30)).unwrap();

        let rewound = back(&manifest, "older", 40, &nodes(0..6)).unwrap();
        assert!(rewound.holders.is_empty());
        let resumed = back(&rewound.next, "newer", 10, &nodes(0..6)).unwrap();
        assert_eq!(resumed.holders, (1..6).map(NodeId).collect());
        let refused = back(&rewound.next, "newer", 10, &nodes(0..1));
        assert!(matches!(refused, Err(Unreachable::NoHolder(0))));
    }
}
