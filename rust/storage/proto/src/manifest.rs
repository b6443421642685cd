//! The manifest: the cluster's metadata, changed only by compare-and-swap (CAS).
//!
//! The CAS is the commit point of a recovery, branch, membership change or volume growth [4]. Storage nodes learn of it
//! afterwards. An edit that takes `&self` returns a new manifest with `version + 1`. One that takes `self` amends a
//! manifest that is not stored yet. `codec.rs` has the stored format.

use std::collections::BTreeMap;
use std::fmt;

use aurora_page::{Geometry, Lsn, VolumeId, inject_bug, invariant, mark};
use aurora_redo::{History, PgId};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::membership::{Membership, MembershipError};
use crate::points::allocation_limit;
use crate::quorum::{NodeId, NodeSet};

/// The setting that counts the extra LSN allocation (LAL) windows that recovery must skip. A lost manifest may be
/// rebuilt from a stale copy, and writers unknown to that copy may have assigned LSNs in those windows. The setting is
/// removed when the volume opens.
const UNKNOWN_WINDOWS_KEY: &str = "unknown-windows";

/// The permanent id of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ClusterId(pub u128);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// The lifecycle state of a volume.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum VolumeState {
    /// A recovery is fencing the copies and collecting their inventories. No writes are allowed.
    Recovering,
    /// The writer of this epoch may write.
    Open,
    /// The writer of this epoch shut down cleanly. The next open still runs recovery.
    Closed,
}

/// A storage node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeInfo {
    /// Its id, unique in the cluster.
    pub id: NodeId,
    /// The availability zone.
    pub az: String,
    /// Its directory, relative to the cluster's unless absolute.
    pub path: String,
    /// The device on which the directory was created. A missing directory is recreated only on that device.
    pub device: u64,
    /// Rises when the node is rebuilt, so that an empty directory is not mistaken for the lost copy.
    pub incarnation: u64,
}

/// A timeline that a backtrack abandoned. It is kept so that the backtrack can be undone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Abandoned {
    /// The timeline, closed at its last VDL.
    pub history: History,
    /// When the timeline became current.
    pub since_us: i64,
    /// When the timeline was abandoned.
    pub until_us: i64,
    /// The (node, incarnation) pairs that had the whole timeline when it was abandoned. With this list, the cost of
    /// returning to the timeline does not depend on its length.
    pub complete: Vec<(NodeId, u64)>,
}

/// A named point in time. Garbage collection preserves it until it is deleted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    /// Its name, unique in the cluster.
    pub name: String,
    /// The timeline, closed at `lsn`.
    pub history: History,
    /// The last commit that the snapshot includes.
    pub lsn: Lsn,
    /// When it was made.
    pub created_us: i64,
}

/// The metadata on which all processes of a cluster must agree.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Manifest {
    /// The cluster.
    pub cluster: ClusterId,
    /// Grows by one with every edit; the CAS compares it.
    pub version: u64,
    /// The volume epoch.
    pub epoch: u64,
    /// The volume's lifecycle state.
    pub state: VolumeState,
    /// The volume id that new records carry as their origin.
    pub origin: VolumeId,
    /// The current timeline.
    pub history: History,
    /// When the current timeline became current. Crash recoveries do not change this.
    pub history_since_us: i64,
    /// Timelines abandoned by backtracks, oldest first.
    pub abandoned: Vec<Abandoned>,
    /// The snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The cluster's region. Instances from other regions are rejected.
    pub region: String,
    /// The page size in bytes.
    pub page_bytes: u32,
    /// Pages per segment.
    pub segment_pages: u64,
    /// The LAL window: how many LSNs the writer may assign above the VDL. It is fixed when the cluster is created.
    pub window: u64,
    /// The storage nodes.
    pub nodes: Vec<NodeInfo>,
    /// The nodes of each protection group, indexed by group id.
    pub pgs: Vec<Membership>,
    /// The GC horizon: older page versions may have been discarded. It never decreases.
    pub collection_floor: Lsn,
    /// Settings that are kept with the cluster.
    pub config: BTreeMap<String, String>,
    /// When the cluster was created.
    pub created_us: i64,
}

aurora_page::serde_by_codec!(Manifest);

/// The parameters of a new cluster.
#[derive(Clone, Debug)]
pub struct NewCluster {
    /// The cluster's permanent id.
    pub cluster: ClusterId,
    /// The volume's origin.
    pub origin: VolumeId,
    /// Its region.
    pub region: String,
    /// The page size in bytes.
    pub page_bytes: u32,
    /// Pages per segment.
    pub segment_pages: u64,
    /// The LAL window: how many LSNs the writer may assign above the VDL.
    pub window: u64,
    /// The storage nodes; all of them are in the first protection group.
    pub nodes: Vec<NodeInfo>,
    /// Settings.
    pub config: BTreeMap<String, String>,
    /// The present time.
    pub created_us: i64,
}

/// Why an edit of a manifest is not possible.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum EditError {
    /// The edit is not allowed in the volume's current state.
    #[error("cannot edit the manifest: the volume's state is {got:?}, not {expected:?}")]
    State {
        /// The state it needs.
        expected: VolumeState,
        /// The present state.
        got: VolumeState,
    },
    /// No such protection group.
    #[error("protection group {pg} does not exist: the volume has {count}")]
    NoSuchPg {
        /// The group named.
        pg: PgId,
        /// The number of groups.
        count: usize,
    },
    /// A membership change was computed from a membership that is no longer current.
    #[error("the membership of {pg} has changed: expected epoch {expected}, got {got}")]
    MembershipEpoch {
        /// The group.
        pg: PgId,
        /// One more than the present epoch.
        expected: u64,
        /// The epoch of the membership given.
        got: u64,
    },
    /// The branch point is not on the timeline.
    #[error("cannot branch at LSN {at}: it is not on the timeline {history}")]
    NotInHistory {
        /// The requested branch point.
        at: Lsn,
        /// The timeline.
        history: String,
    },
    /// The branch point is below the GC horizon.
    #[error(
        "cannot branch at LSN {at}: versions below LSN {floor} may have been garbage collected"
    )]
    Collected {
        /// The requested branch point.
        at: Lsn,
        /// The GC horizon.
        floor: Lsn,
    },
    /// A snapshot with this name already exists.
    #[error("snapshot {name:?} already exists")]
    SnapshotExists {
        /// The name.
        name: String,
    },
    /// No snapshot has this name.
    #[error("snapshot {name:?} does not exist")]
    NoSuchSnapshot {
        /// The name.
        name: String,
    },
}

impl Manifest {
    /// The maximum number of protection groups. Decoding rejects a manifest with more.
    pub const PGS_MAX: u64 = crate::codec::PGS_MAX;

    /// The first manifest of a new cluster: version 1, epoch 1, open, one segment.
    pub fn create(new: NewCluster) -> Manifest {
        let membership = Membership::new(1, new.nodes.iter().map(|node| node.id));
        Manifest {
            cluster: new.cluster,
            version: 1,
            epoch: 1,
            state: VolumeState::Open,
            origin: new.origin,
            history: History::new(new.origin),
            history_since_us: new.created_us,
            abandoned: Vec::new(),
            snapshots: Vec::new(),
            region: new.region,
            page_bytes: new.page_bytes,
            segment_pages: new.segment_pages,
            window: new.window,
            nodes: new.nodes,
            pgs: vec![membership],
            collection_floor: Lsn::NONE,
            config: new.config,
            created_us: new.created_us,
        }
    }

    /// Sizes of pages, segments and extents.
    pub fn geometry(&self) -> Geometry {
        Geometry::new(self.page_bytes as usize, self.segment_pages)
    }

    /// The node with this id.
    pub fn node(&self, id: NodeId) -> Option<&NodeInfo> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Returns the nodes of a protection group.
    pub fn membership(&self, pg: PgId) -> Option<&Membership> {
        self.pgs.get(pg.0 as usize)
    }

    /// Every node that is in some group.
    pub fn nodes_in_groups(&self) -> NodeSet {
        self.pgs
            .iter()
            .fold(NodeSet::EMPTY, |set, pg| set.union(pg.nodes()))
    }

    /// All retained timelines: the current one, the abandoned ones, then those of the snapshots.
    pub fn histories(&self) -> impl Iterator<Item = &History> {
        std::iter::once(&self.history)
            .chain(self.abandoned.iter().map(|past| &past.history))
            .chain(self.snapshots.iter().map(|snapshot| &snapshot.history))
    }

    /// The snapshot of this name.
    pub fn snapshot(&self, name: &str) -> Option<&Snapshot> {
        self.snapshots.iter().find(|known| known.name == name)
    }

    /// Adds a snapshot at `lsn` on the current timeline.
    pub fn with_snapshot(&self, name: &str, lsn: Lsn, now_us: i64) -> Result<Manifest, EditError> {
        if self.snapshot(name).is_some() {
            return Err(EditError::SnapshotExists { name: name.into() });
        }
        // A backtrack to an old snapshot skips the LSNs around the GC horizon.
        if lsn < self.history.floor(self.collection_floor) {
            return Err(EditError::Collected {
                at: lsn,
                floor: self.collection_floor,
            });
        }
        let mut next = self.edit();
        next.snapshots.push(Snapshot {
            name: name.into(),
            history: self.history.clip(lsn),
            lsn,
            created_us: now_us,
        });
        Ok(next)
    }

    /// Deletes a snapshot.
    pub fn without_snapshot(&self, name: &str) -> Result<Manifest, EditError> {
        if self.snapshot(name).is_none() {
            return Err(EditError::NoSuchSnapshot { name: name.into() });
        }
        let mut next = self.edit();
        next.snapshots.retain(|known| known.name != name);
        Ok(next)
    }

    /// Starts a recovery with the next epoch, which supersedes the old writer and any earlier recovery.
    #[must_use]
    pub fn recovering(&self) -> Manifest {
        let mut next = self.edit();
        next.epoch += 1;
        next.state = VolumeState::Recovering;
        next
    }

    /// Starts a recovery from a possibly stale copy of a lost manifest, with a later epoch and version.
    ///
    /// Each epoch in between may have had a writer, whose records may be on an unreachable node. The recovery therefore
    /// skips one extra LAL window per epoch [3].
    #[must_use]
    pub fn rebuilt(&self, epoch: u64, version: u64) -> Manifest {
        let windows = (self.unknown_windows()).saturating_add(epoch.saturating_sub(self.epoch));
        Manifest {
            epoch,
            version,
            state: VolumeState::Recovering,
            ..self.with_config(UNKNOWN_WINDOWS_KEY, &windows.to_string())
        }
    }

    fn unknown_windows(&self) -> u64 {
        let text = self.config.get(UNKNOWN_WINDOWS_KEY);
        text.and_then(|it| it.parse().ok()).unwrap_or(0)
    }

    /// Ends a recovery: branches at `vdl` and opens the volume [3][4]. `pgs` and `nodes` have the lost nodes replaced.
    pub fn opened(
        &self,
        vdl: Lsn,
        pgs: Vec<Membership>,
        nodes: Vec<NodeInfo>,
    ) -> Result<Manifest, EditError> {
        self.expect(VolumeState::Recovering)?;
        let mut next = self.edit();
        let unknown = self.window.saturating_mul(self.unknown_windows());
        next.history = (self.history).branch(vdl, self.origin, self.window.saturating_add(unknown));
        inject_bug!(WindowNotSkipped => next.history = self.history.clip(vdl).branch(vdl, self.origin, 0));
        self.check_lsns_are_new(&next, vdl);
        next.config.remove(UNKNOWN_WINDOWS_KEY);
        next.state = VolumeState::Open;
        next.pgs = pgs;
        next.nodes = nodes;
        Ok(next)
    }

    /// Marks a clean shutdown of the writer.
    pub fn closed(&self) -> Result<Manifest, EditError> {
        self.expect(VolumeState::Open)?;
        let mut next = self.edit();
        next.state = VolumeState::Closed;
        Ok(next)
    }

    /// Grows the volume by one segment.
    pub fn add_segment(&self, membership: Membership) -> Result<Manifest, EditError> {
        self.expect(VolumeState::Open)?;
        let mut next = self.edit();
        next.pgs.push(membership);
        Ok(next)
    }

    /// The nodes for a new segment: those of the last segment, or all nodes if that segment is replacing a node.
    pub fn next_membership(&self) -> Membership {
        match self.pgs.last() {
            Some(last) if last.settled() => Membership {
                epoch: 1,
                slots: last.slots.clone(),
            },
            _ => Membership::new(1, self.nodes.iter().map(|node| node.id)),
        }
    }

    /// Applies one membership change to one protection group.
    pub fn step_membership(&self, pg: PgId, membership: Membership) -> Result<Manifest, EditError> {
        self.with_memberships(&[(pg, membership)])
    }

    /// Applies one membership change to each of several groups, atomically.
    pub fn with_memberships(&self, steps: &[(PgId, Membership)]) -> Result<Manifest, EditError> {
        let count = self.pgs.len();
        let mut next = self.edit();
        for (pg, membership) in steps {
            let current = next.pgs.get_mut(pg.0 as usize);
            let current = current.ok_or(EditError::NoSuchPg { pg: *pg, count })?;
            let expected = current.epoch + 1;
            if membership.epoch != expected {
                return Err(EditError::MembershipEpoch {
                    pg: *pg,
                    expected,
                    got: membership.epoch,
                });
            }
            *current = membership.clone();
        }
        Ok(next)
    }

    /// Excludes the nodes of a long-unreachable zone from the quorums of their groups, which then write to three of
    /// four. As with any membership change, store the result only once [`Writer::settled`] holds for every group.
    ///
    /// [`Writer::settled`]: crate::Writer::settled
    pub fn without_zone(&self, zone: NodeSet) -> Result<Manifest, MembershipError> {
        self.with_pgs(|pg| {
            let of_zone = pg.nodes().intersection(zone);
            match of_zone.is_empty() {
                true => Ok(pg.clone()),
                false => pg.without_zone(of_zone),
            }
        })
    }

    /// Readmits all excluded nodes, which restores the four-of-six quorum.
    pub fn with_all_zones(&self) -> Result<Manifest, MembershipError> {
        self.with_pgs(|pg| match pg.excluded_nodes().is_empty() {
            true => Ok(pg.clone()),
            false => pg.with_zone(pg.excluded_nodes()),
        })
    }

    fn with_pgs(
        &self,
        next: impl Fn(&Membership) -> Result<Membership, MembershipError>,
    ) -> Result<Manifest, MembershipError> {
        let pgs = self.pgs.iter().map(next).collect::<Result<_, _>>()?;
        let mut next = self.edit();
        next.pgs = pgs;
        Ok(next)
    }

    /// The nodes that are excluded from the quorum of at least one group.
    pub fn excluded_nodes(&self) -> NodeSet {
        let all = self.pgs.iter().map(Membership::excluded_nodes);
        all.fold(NodeSet::EMPTY, NodeSet::union)
    }

    /// Replaces the list of nodes, when a node is added, removed or moved to another directory.
    #[must_use]
    pub fn with_nodes(&self, nodes: Vec<NodeInfo>) -> Manifest {
        let mut next = self.edit();
        next.nodes = nodes;
        next
    }

    /// Records that `nodes` were rebuilt in place, so that data of their earlier incarnations no longer counts. Store
    /// the result only once a write quorum of the other nodes has every durable record (`Writer::forget`).
    #[must_use]
    pub fn with_rebuilt_nodes(&self, nodes: &[NodeInfo]) -> Manifest {
        let with_rebuilt_nodes = |info: &NodeInfo| {
            let same = nodes.iter().find(|new| new.id == info.id);
            same.unwrap_or(info).clone()
        };
        self.with_nodes(self.nodes.iter().map(with_rebuilt_nodes).collect())
    }

    /// Backtracks to `at` in a new epoch. The current timeline is closed at `vdl` and kept as abandoned.
    pub fn backtracked(&self, at: Lsn, vdl: Lsn, now_us: i64) -> Result<Manifest, EditError> {
        let history = self.history.clone();
        self.with_new_branch(&history, at, vdl, now_us, self.collection_floor)
    }

    /// Backtracks to a snapshot. It may be below the GC horizon, because a snapshot's page versions are retained.
    pub fn backtracked_to(&self, name: &str, vdl: Lsn, now_us: i64) -> Result<Manifest, EditError> {
        let snapshot = self
            .snapshot(name)
            .ok_or_else(|| EditError::NoSuchSnapshot { name: name.into() })?;
        let (history, lsn) = (snapshot.history.clone(), snapshot.lsn);
        self.with_new_branch(&history, lsn, vdl, now_us, Lsn::NONE)
    }

    /// Records which nodes have all of the timeline that was just abandoned. Call this on the result of a branch,
    /// before storing it.
    #[must_use]
    pub fn with_complete(mut self, complete: Vec<(NodeId, u64)>) -> Manifest {
        if let Some(last) = self.abandoned.last_mut() {
            last.complete = complete;
        }
        self
    }

    /// The LSN up to which the current timeline resumes one that was abandoned earlier. Only the nodes that had all of
    /// that timeline are known to be complete up to here. [`Lsn::NONE`] if nothing is resumed, as after a plain
    /// backtrack.
    ///
    /// ```text
    ///                       current timeline   newly abandoned   resumed
    ///   backtrack 10 to 5   1..=5, 111..       1..=10            NONE
    ///   forward to 8        1..=8, 211..       1..=5             8
    /// ```
    pub fn resumed(&self) -> Lsn {
        let shared = |past: &Abandoned| self.shared_with(past);
        let last = self.abandoned.last().map_or(Lsn::NONE, shared);
        let most = self.abandoned.iter().map(shared).max();
        inject_bug!(ResumedTimelineNotAnnounced => return Lsn::NONE);
        most.filter(|most| *most > last).unwrap_or(Lsn::NONE)
    }

    /// Returns the LSN up to which a node still stores a timeline that was abandoned and has now been resumed. That is
    /// [`resumed`](Self::resumed) if this incarnation of the node had all of that timeline, although its copies have
    /// followed another one since. Otherwise it is [`Lsn::NONE`].
    pub fn recalled(&self, node: NodeId, incarnation: u64) -> Lsn {
        let resumed = self.resumed();
        let was_complete_on = |past: &Abandoned| {
            past.complete.contains(&(node, incarnation)) && self.shared_with(past) >= resumed
        };
        match self.abandoned.iter().any(was_complete_on) {
            true => resumed,
            false => Lsn::NONE,
        }
    }

    /// Whether `node` has all records of every abandoned timeline that `other` has in full. If not, repairing `other`
    /// from `node` makes `other` incomplete: see [`Manifest::with_incomplete_node`].
    pub fn is_as_complete_as(&self, node: (NodeId, u64), other: (NodeId, u64)) -> bool {
        let is_no_less_complete =
            |past: &Abandoned| past.complete.contains(&node) || !past.complete.contains(&other);
        self.abandoned.iter().all(is_no_less_complete)
    }

    /// Marks a node as incomplete on all abandoned timelines. Store the result before the node loses the data.
    #[must_use]
    pub fn with_incomplete_node(&self, node: (NodeId, u64)) -> Manifest {
        let mut next = self.edit();
        for past in &mut next.abandoned {
            past.complete.retain(|known| *known != node);
        }
        next
    }

    /// Marks a node that is about to receive a new copy as incomplete on all abandoned timelines. The new copy may get
    /// only the current timeline's records, and completeness is recorded per node, not per copy.
    #[must_use]
    pub fn with_new_copy_on(mut self, node: NodeId) -> Manifest {
        for past in &mut self.abandoned {
            mark!("a node with an abandoned timeline gets a new copy" if past.complete.iter().any(|it| it.0 == node), node);
            past.complete
                .retain(|(complete_node, _)| *complete_node != node);
        }
        self
    }

    /// The last LSN that an abandoned timeline shares with the current one.
    fn shared_with(&self, past: &Abandoned) -> Lsn {
        self.history
            .floor(past.history.common_prefix(&self.history))
    }

    /// Performs a failover: takes a new epoch and branches the current timeline at `vdl`.
    pub fn failed_over(&self, vdl: Lsn) -> Result<Manifest, EditError> {
        self.expect(VolumeState::Open)?;
        let mut next = self.edit();
        next.epoch += 1;
        next.history = self.history.branch(vdl, self.origin, self.window);
        self.check_lsns_are_new(&next, vdl);
        Ok(next)
    }

    /// Undoes a backtrack: moves to `at` on the abandoned timeline with index `past`, in a new epoch.
    pub fn forwarded(
        &self,
        past: usize,
        at: Lsn,
        vdl: Lsn,
        now_us: i64,
    ) -> Result<Manifest, EditError> {
        let history = match self.abandoned.get(past) {
            Some(abandoned) => abandoned.history.clone(),
            None => {
                return Err(EditError::NotInHistory {
                    at,
                    history: self.history.to_string(),
                });
            }
        };
        self.with_new_branch(&history, at, vdl, now_us, self.collection_floor)
    }

    fn with_new_branch(
        &self,
        from: &History,
        at: Lsn,
        vdl: Lsn,
        now_us: i64,
        floor: Lsn,
    ) -> Result<Manifest, EditError> {
        self.expect(VolumeState::Open)?;
        if from.origin_of(at).is_none() {
            return Err(EditError::NotInHistory {
                at,
                history: from.to_string(),
            });
        }
        if at < floor {
            return Err(EditError::Collected { at, floor });
        }
        inject_bug!(BranchTakesNext => let at = from.next_after(at).unwrap_or(at));
        // No LSN of the current branch may be reused, however old `at` is [3].
        let past = vdl.max(self.history.first_new_lsn().prev());
        let mut next = self.edit();
        next.epoch += 1;
        next.history = from.branch_past(at, past, self.origin, self.window);
        self.check_lsns_are_new(&next, vdl);
        next.history_since_us = now_us;
        next.abandoned.push(Abandoned {
            history: self.history.clip(vdl),
            since_us: self.history_since_us,
            until_us: now_us,
            complete: Vec::new(),
        });
        Ok(next)
    }

    /// Drops the timelines that were abandoned before `before_us`. `None` if there are none to drop.
    ///
    /// A timeline that a snapshot depends on is kept, because its `complete` list records which nodes have all of the
    /// snapshot's data.
    pub fn without_expired_timelines(&self, before_us: i64) -> Option<Manifest> {
        let is_needed_by = |past: &Abandoned, snapshot: &Snapshot| {
            let on = |history: &History| history.common_prefix(&snapshot.history) >= snapshot.lsn;
            on(&past.history) && !on(&self.history)
        };
        let kept = |past: &Abandoned| {
            past.until_us >= before_us
                || self
                    .snapshots
                    .iter()
                    .any(|snapshot| is_needed_by(past, snapshot))
        };
        if self.abandoned.iter().all(kept) {
            return None;
        }
        let mut next = self.edit();
        next.abandoned.retain(kept);
        Some(next)
    }

    /// Raises the GC horizon. `None` if `floor` is not above the current horizon.
    pub fn with_floor(&self, floor: Lsn) -> Option<Manifest> {
        (floor > self.collection_floor).then(|| {
            let mut next = self.edit();
            next.collection_floor = floor;
            next
        })
    }

    /// Changes a setting.
    #[must_use]
    pub fn with_config(&self, key: &str, value: &str) -> Manifest {
        let mut next = self.edit();
        next.config.insert(key.to_owned(), value.to_owned());
        next
    }

    /// Asserts that the branch of `next` begins above every LSN that this one's writer may have assigned.
    fn check_lsns_are_new(&self, next: &Manifest, vdl: Lsn) {
        let Some(last) = (self.history.intervals().last()).filter(|it| it.origin == self.origin)
        else {
            return;
        };
        let limit = allocation_limit(self.history.floor(vdl), last.first, self.window);
        let first = next.history.first_new_lsn();
        // A peer's VDL hint can be any number, and the arithmetic saturates.
        invariant!(
            first > limit || first == Lsn::MAX,
            "[3] a branch begins at {first}, although LSNs up to {limit} may be in use"
        );
    }

    fn edit(&self) -> Manifest {
        let mut next = self.clone();
        next.version += 1;
        next
    }

    fn expect(&self, expected: VolumeState) -> Result<(), EditError> {
        if self.state == expected {
            Ok(())
        } else {
            Err(EditError::State {
                expected,
                got: self.state,
            })
        }
    }
}

/// Why the manifest could not be read or changed.
#[derive(Debug, Error)]
pub enum MetaError {
    /// The manifest was changed concurrently.
    #[error("the manifest was changed concurrently: expected version {expected}, got {found}")]
    Conflict {
        /// The version that the change was made from.
        expected: u64,
        /// The stored version.
        found: u64,
    },
    /// Too few manifest replicas are intact to determine the latest version.
    #[error("too few manifest replicas are intact: {got} of {of}, {needed} needed")]
    TooFew {
        /// The number of intact replicas.
        got: usize,
        /// The number required.
        needed: usize,
        /// The total number of replicas.
        of: usize,
    },
    /// The stored manifest could not be decoded.
    #[error(transparent)]
    Manifest(#[from] crate::codec::ManifestError),
    /// The underlying store failed.
    #[error("the metadata store failed: {0}")]
    Store(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// Where the manifest is kept: directories when embedded, a consensus service on many machines.
pub trait MetaStore {
    /// The latest manifest; `None` if the cluster has never been created.
    fn read_latest(&self) -> Result<Option<Manifest>, MetaError>;
    /// Writes `next` if the latest version is `expected` (0: none), and otherwise changes nothing. After an error
    /// other than [`MetaError::Conflict`] the outcome is unknown: read and compare.
    fn cas(&self, expected: u64, next: &Manifest) -> Result<(), MetaError>;
}
