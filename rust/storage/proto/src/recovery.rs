//! Crash recovery: finds the VDL, and reopens the volume with every acknowledged commit.
//!
//! The driver performs these steps. After a crash in any of them it can start over [11].
//!
//! 1. Store `manifest.recovering()` by CAS, which takes the next epoch. Create directories for lost nodes that are to
//!    be replaced now.
//! 2. Fence every reachable copy in [`Recovery::fences`] with the manifest's epoch and timeline. Pass the replies *to
//!    that fence* to [`Recovery::on_inventory`]. If the volume has resumed an abandoned timeline, tell the copies how
//!    much of it they hold ([`Recovery::recalled`], `Copy::fence_complete`). Report how far each log-only copy has
//!    trimmed its log ([`Recovery::on_released`]).
//! 3. Once all reachable copies have replied, call [`Recovery::plan`] for the VCL, the VDL and the re-replication
//!    [`Job`]s. It fails while the unfenced copies could still form a write quorum.
//! 4. Run the jobs and pass their acknowledgements to [`Plan::on_ack`], until [`Plan::ready`].
//! 5. Store [`Plan::opened`] by CAS, which branches at the VDL, sets the memberships and opens the volume. This is the
//!    recovery's commit point [4].
//! 6. Install the epoch and timeline on each copy before sending it records of that epoch. Start the writer from
//!    [`Plan::writer_start`]. Remaining jobs run concurrently with it.
//!
//! An example with one group, where MTRs end at even LSNs and the LAL window is 100:
//!
//! ```text
//!   copy a    101 102 103 104           All four are complete up to 100.
//!   copy b    101 102 103 104 105       No copy has 106, so the VCL is 105 and the VDL is 104.
//!   copy c    101 102             107   Jobs: (102, 104] to c, and (101, 104] to d.
//!   copy d    101                       New timeline: 1..=104, 205..
//! ```
//!
//! No acknowledged commit is lost, because it is on a write quorum, and every write quorum overlaps the fenced copies.
//! The old writer can commit nothing more, because no unfenced write quorum remains [12].
//!
//! This assumes that copies keep what they acknowledged. After a crash, a WAL that has lost its end looks intact. So
//! the driver reports which nodes have crashed ([`Recovery::on_crash_reported`]), waits a while for
//! [`Plan::possibly_ahead`], and records [`Plan::cut`] in step 5.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::{Lsn, inject_bug, invariant, mark};
use aurora_redo::{History, PgId};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::answer::{Ack, Inventory};
use crate::cut::Cut;
use crate::manifest::{EditError, Manifest, NodeInfo, VolumeState};
use crate::membership::{Membership, MembershipError};
use crate::quorum::{NodeId, NodeSet};
use crate::replicate::{CopyRecords, end_of, jobs_for, jobs_for_tail, trimmed_without_full_copy};
use crate::tails::full_copies_complete_lsn;
use crate::writer::WriterStart;

/// A node that takes the place of a lost one when the volume opens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replacement {
    /// The node that is lost.
    pub lost: NodeId,
    /// The replacement: another node, or the same id with a higher incarnation if it was rebuilt in place.
    pub with: NodeInfo,
}

/// Why a recovery cannot go on.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RecoveryError {
    /// The manifest was not set to recovering.
    #[error("cannot recover: the manifest's state is {got:?}, not {expected:?}")]
    State {
        /// The required state.
        expected: VolumeState,
        /// The actual state.
        got: VolumeState,
    },
    /// An inventory replies to the fence of another epoch.
    #[error("the inventory of {node} has epoch {got}, but this recovery has epoch {expected}")]
    Epoch {
        /// The node that replied.
        node: NodeId,
        /// The epoch of this recovery.
        expected: u64,
        /// The epoch of the answer.
        got: u64,
    },
    /// An inventory names a group that does not exist.
    #[error("the inventory of {node} lists {pg}, but the volume has {count} protection groups")]
    NoSuchPg {
        /// The node that replied.
        node: NodeId,
        /// The group named.
        pg: PgId,
        /// The number of groups.
        count: usize,
    },
    /// Too few copies replied. The others may hold acknowledged commits, or may still accept new ones.
    #[error("{pg}: no recovery quorum: only {fenced} responded; missing {missing}")]
    NotEnough {
        /// The group.
        pg: PgId,
        /// The nodes that replied.
        fenced: NodeSet,
        /// The nodes that did not reply.
        missing: NodeSet,
    },
    /// A durable record is on none of the copies that replied. The losses exceed what the quorum tolerates.
    #[error(
        "{pg}: the records after LSN {after} up to LSN {upto} are on none of the copies that responded"
    )]
    Hole {
        /// The group.
        pg: PgId,
        /// The exclusive start of the range with missing records.
        after: Lsn,
        /// The inclusive end of that range.
        upto: Lsn,
    },
    /// A commit that is known to be durable was not found, so the copies that replied have lost the ends of their logs.
    #[error("the commit at LSN {lsn} was acknowledged, but is on none of the nodes that responded")]
    MissingCommit {
        /// The LSN of the commit that is known to be durable but was not found.
        lsn: Lsn,
        /// Nodes that did not answer.
        missing: NodeSet,
    },
    /// A replacement is invalid.
    #[error(transparent)]
    Membership(#[from] MembershipError),
    /// A rebuilt node needs a higher incarnation, or its empty copies would count as evidence that records do not
    /// exist.
    #[error("{node} was rebuilt with a stale incarnation: expected one above {above}, got {got}")]
    Incarnation {
        /// The node.
        node: NodeId,
        /// The incarnation of the lost one.
        above: u64,
        /// The incarnation given.
        got: u64,
    },
}

/// A re-replication job, which copies an LSN range of one group between two nodes. It transfers the records, the blobs
/// that they refer to, and if necessary pages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The protection group.
    pub pg: PgId,
    /// The source node.
    pub from: NodeId,
    /// The target node.
    pub to: NodeId,
    /// The exclusive start of the range to copy.
    pub after: Lsn,
    /// The inclusive end. Call `Copy::hydrating(after, upto)` once all writes for the range are submitted.
    pub upto: Lsn,
    /// Whether pages must be copied too, because records below the GC horizon may be gone. A log-only target takes no
    /// pages. It marks the range as trimmed instead, once [`Plan::may_skip_range`] allows it.
    pub pages: bool,
}

#[derive(Debug)]
struct PgFence {
    /// The nodes of the old epoch that replied, except rebuilt ones.
    counted: NodeSet,
    /// All replies.
    inventories: Vec<Inventory>,
}

/// The first phase of a recovery, which fences the copies and collects their inventories.
#[derive(Debug)]
pub struct Recovery {
    manifest: Manifest,
    /// The memberships with which the volume will open.
    new_memberships: Vec<Membership>,
    /// The node list with which the volume will open.
    nodes: Vec<NodeInfo>,
    /// Nodes that were rebuilt in place. They are empty, so their replies do not count.
    rebuilt: NodeSet,
    pgs: Vec<PgFence>,
    /// The LSN up to which each log-only copy has trimmed its records.
    released: BTreeMap<(PgId, NodeId), Lsn>,
    accepts_loss: bool,
    /// Nodes that may have lost the ends of their logs.
    possibly_truncated: NodeSet,
    /// The VDL at which the last writer closed the volume, if it did.
    closed_at: Option<Lsn>,
}

impl Recovery {
    /// Starts a recovery of `manifest`, which must be in state `Recovering`. `replace` lists the lost nodes to replace
    /// when the volume opens.
    pub fn new(manifest: &Manifest, replace: &[Replacement]) -> Result<Recovery, RecoveryError> {
        if manifest.state != VolumeState::Recovering {
            return Err(RecoveryError::State {
                expected: VolumeState::Recovering,
                got: manifest.state,
            });
        }
        mark!("a recovery begins");
        let pairs: Vec<_> = replace.iter().map(|r| (r.lost, r.with.id)).collect();
        let new_memberships = manifest
            .pgs
            .iter()
            .map(|pg| pg.replace_fenced(&pairs))
            .collect::<Result<Vec<_>, _>>()?;
        let rebuilt = replace
            .iter()
            .filter(|r| r.lost == r.with.id)
            .map(|r| r.lost)
            .collect();
        let fence = || PgFence {
            counted: NodeSet::EMPTY,
            inventories: Vec::new(),
        };
        Ok(Recovery {
            new_memberships,
            nodes: replaced_nodes(&manifest.nodes, replace)?,
            rebuilt,
            pgs: manifest.pgs.iter().map(|_| fence()).collect(),
            manifest: manifest.clone(),
            released: BTreeMap::new(),
            accepts_loss: false,
            possibly_truncated: NodeSet::EMPTY,
            closed_at: None,
        })
    }

    /// Lets [`Recovery::plan`] go on with fewer answers than a read quorum. Acknowledged commits may then be missing,
    /// and the driver must know by other means that the old writer is gone.
    pub fn accept_loss(&mut self) {
        self.accepts_loss = true;
    }

    /// Reports that a node has crashed, and has not since been shown to have all records that it acknowledged.
    pub fn on_crash_reported(&mut self, node: NodeId) {
        self.possibly_truncated.insert(node);
    }

    /// Reports that the last writer closed the volume cleanly at `vdl`, so that no later commit was acknowledged.
    pub fn closed_at(&mut self, vdl: Lsn) {
        self.closed_at = Some(vdl);
    }

    /// Reports how far a log-only copy has trimmed its records, so that it is not chosen as their source. Call this for
    /// every log-only copy that replies, before [`Recovery::plan`].
    pub fn on_released(&mut self, pg: PgId, node: NodeId, upto: Lsn) {
        self.released.insert((pg, node), upto);
    }

    /// The epoch to fence with.
    pub fn epoch(&self) -> u64 {
        self.manifest.epoch
    }

    /// The timeline that fenced copies adopt.
    pub fn history(&self) -> Arc<History> {
        Arc::new(self.manifest.history.clone())
    }

    /// Returns the LSN up to which `node` still stores a resumed timeline ([`Manifest::recalled`]). It uses the
    /// incarnation that the node will have when the volume opens.
    pub fn recalled(&self, node: NodeId) -> Lsn {
        let info = self.nodes.iter().find(|info| info.id == node);
        info.map_or(Lsn::NONE, |info| {
            self.manifest.recalled(node, info.incarnation)
        })
    }

    /// Returns the copies that have yet to reply to the fence, among the old nodes and the replacements of lost ones.
    pub fn fences(&self) -> impl Iterator<Item = (PgId, NodeId)> + '_ {
        (0..self.pgs.len()).flat_map(move |index| {
            let membership = self.manifest.pgs[index]
                .nodes()
                .union(self.new_memberships[index].nodes());
            let answered: NodeSet = self.pgs[index]
                .inventories
                .iter()
                .map(|inv| inv.node)
                .collect();
            membership
                .difference(answered)
                .into_iter()
                .map(move |node| (PgId(index as u32), node))
        })
    }

    /// Records a copy's reply to this recovery's fence.
    pub fn on_inventory(&mut self, inventory: Inventory) -> Result<(), RecoveryError> {
        let Inventory {
            pg,
            node,
            epoch: got,
            ..
        } = inventory;
        let expected = self.manifest.epoch;
        if got != expected {
            return Err(RecoveryError::Epoch {
                node,
                expected,
                got,
            });
        }
        let index = pg.0 as usize;
        let count = self.pgs.len();
        let fence = self
            .pgs
            .get_mut(index)
            .ok_or(RecoveryError::NoSuchPg { node, pg, count })?;
        if self.manifest.pgs[index].nodes().contains(node) && !self.rebuilt.contains(node) {
            fence.counted.insert(node);
        }
        fence.inventories.retain(|known| known.node != node);
        fence.inventories.push(inventory);
        Ok(())
    }

    /// Whether enough copies have replied. In particular, no group may have an unfenced write quorum left.
    pub fn is_fenced(&self) -> bool {
        self.check_fenced().is_ok()
    }

    fn check_fenced(&self) -> Result<(), RecoveryError> {
        let resumed = self.manifest.resumed();
        let tails = self.manifest.tails();
        // Log-only copies do not count here: even with a high SCL they have no pages.
        let complete_nodes = self.complete_nodes(resumed).difference(tails);
        for (index, (membership, fence)) in self.manifest.pgs.iter().zip(&self.pgs).enumerate() {
            let has_resumed_timeline =
                resumed.is_none() || !fence.counted.intersection(complete_nodes).is_empty();
            let has_pages = !fence.counted.difference(tails).is_empty();
            let is_quorum = self.accepts_loss || membership.write_quorum().blocked(fence.counted);
            if !is_quorum || !has_resumed_timeline || !has_pages {
                let missing = membership.nodes().difference(fence.counted);
                return Err(RecoveryError::NotEnough {
                    pg: PgId(index as u32),
                    fenced: fence.counted,
                    missing,
                });
            }
        }
        Ok(())
    }

    /// The nodes that reported an SCL of at least `upto`. Recovery on a resumed timeline needs one of these nodes:
    /// until the volume has opened on that timeline once, its records may be on fewer nodes than a quorum, so a
    /// record's absence from the other nodes proves nothing.
    fn complete_nodes(&self, upto: Lsn) -> NodeSet {
        let all = self.pgs.iter().flat_map(|fence| &fence.inventories);
        let complete_nodes = all.filter(|inventory| inventory.scl >= upto);
        complete_nodes.map(|inventory| inventory.node).collect()
    }

    /// Computes the VDL, and the jobs that must run before the volume can open.
    pub fn plan(&self) -> Result<Plan, RecoveryError> {
        self.check_fenced()?;
        let (vcl, vdl) = self.durable_points();
        invariant!(
            self.known_durable_lsn() <= vdl && vdl <= vcl,
            "[10] a recovery ends at {vdl}, below what is durable or above the VCL {vcl}"
        );
        let missing_commit = self.missing_commit(vdl);
        let mut plan = Plan {
            missing_commit,
            possibly_ahead: self.possibly_ahead(missing_commit.is_some()),
            all_nodes_counted: self
                .groups_and_counted()
                .all(|(pg, counted)| pg.nodes() == counted),
            manifest: self.manifest.clone(),
            new_memberships: self.new_memberships.clone(),
            nodes: self.nodes.clone(),
            vcl,
            vdl,
            tails: Vec::with_capacity(self.pgs.len()),
            complete: Vec::with_capacity(self.pgs.len()),
            jobs: Vec::new(),
            hydrating: Vec::with_capacity(self.pgs.len()),
            rebuilt: self.rebuilt,
        };
        // Call `full()` once, outside the loop, because it visits every group.
        let full_nodes = self.manifest.full();
        for (index, fence) in self.pgs.iter().enumerate() {
            let pg = PgId(index as u32);
            let holdings: Vec<CopyRecords> = fence
                .inventories
                .iter()
                .map(|inv| self.records_of_copy(pg, inv, vdl))
                .collect();
            let full = self.manifest.pgs[index].nodes().intersection(full_nodes);
            if !full.is_subset(fence.counted)
                && let Some(upto) = trimmed_without_full_copy(&holdings)
            {
                mark!("a recovery hears only log-only and empty copies");
                let after = Lsn::NONE;
                return Err(RecoveryError::Hole { pg, after, upto });
            }
            let tail = end_of(&holdings);
            let membership = self.new_memberships[index].nodes();
            let targets = holdings
                .iter()
                .filter(|holding| membership.contains(holding.node));
            let complete = targets
                .clone()
                .filter(|target| target.scl >= tail)
                .map(|target| target.node)
                .collect();
            let floor = self.manifest.collection_floor;
            let mut hydrating = NodeSet::EMPTY;
            for target in targets.filter(|target| target.scl < tail) {
                if target.is_tail() {
                    let complete_lsn = self.full_copies_complete_lsn(full, &holdings, tail);
                    let jobs = jobs_for_tail(pg, target, &holdings, (complete_lsn, tail, floor));
                    plan.jobs.extend(jobs);
                } else {
                    let before = plan.jobs.len();
                    jobs_for(pg, target, &holdings, tail, floor, &mut plan.jobs)?;
                    if plan.jobs.len() > before {
                        hydrating.insert(target.node);
                    }
                }
            }
            plan.hydrating.push(hydrating);
            plan.tails.push(tail);
            plan.complete.push(complete);
        }
        // Run the cheap jobs first, because they usually complete the write quorum. Log-only copies that skip a range
        // go last, when the full copies have that range.
        let tails = self.manifest.tails();
        let skipping: BTreeSet<(PgId, NodeId)> = plan
            .jobs
            .iter()
            .filter(|job| job.pages && tails.contains(job.to))
            .map(|job| (job.pg, job.to))
            .collect();
        plan.jobs.sort_by_key(|job| {
            if skipping.contains(&(job.pg, job.to)) {
                // Give these jobs equal sort keys, so that the stable sort keeps them in their dependency order.
                return (true, true, true, u64::MAX);
            }
            let is_tail = tails.contains(job.to);
            let lsn_count = job.upto.0 - job.after.0;
            (job.pages, job.after.is_none(), is_tail, lsn_count)
        });
        Ok(plan)
    }

    fn groups_and_counted(&self) -> impl Iterator<Item = (&Membership, NodeSet)> {
        let counted = self.pgs.iter().map(|fence| fence.counted);
        self.manifest.pgs.iter().zip(counted)
    }

    /// Returns the LSN of a commit that a VDL hint or a clean shutdown proves durable, but that the replies do not
    /// cover.
    fn missing_commit(&self, vdl: Lsn) -> Option<Lsn> {
        let inventories = || self.pgs.iter().flat_map(|fence| &fence.inventories);
        let hints = inventories().map(|inv| self.manifest.history.floor(inv.vdl_hint));
        let durable = hints.chain(self.closed_at).max()?;
        let has_commit = |inv: &Inventory| {
            inv.scl >= durable || inv.records.iter().any(|(lsn, ..)| *lsn == durable)
        };
        let is_found =
            durable <= self.known_durable_lsn() || durable <= vdl && inventories().any(has_commit);
        (!is_found).then_some(durable)
    }

    /// Returns the absent or rebuilt nodes that may hold acknowledged commits above the VDL. `is_commit_missing`
    /// means that a durable commit was not found, so that no reply can be trusted to be complete.
    fn possibly_ahead(&self, is_commit_missing: bool) -> NodeSet {
        if self.closed_at.is_some() && !is_commit_missing {
            return NodeSet::EMPTY;
        }
        let possibly_truncated = if is_commit_missing {
            NodeSet::ALL
        } else {
            self.possibly_truncated
        };
        let groups = self.groups_and_counted();
        let possibly_ahead =
            groups.map(|(pg, counted)| pg.possibly_ahead(counted, possibly_truncated));
        possibly_ahead.fold(NodeSet::EMPTY, NodeSet::union)
    }

    /// The LSN that the manifest alone proves durable: the last branch point or the GC horizon, whichever is higher.
    fn known_durable_lsn(&self) -> Lsn {
        let history = &self.manifest.history;
        let branch = history.floor(history.first_new_lsn().prev());
        branch.max(history.floor(self.manifest.collection_floor))
    }

    /// The LSN up to which all full copies of a group are complete, once those that replied are hydrated. A full copy
    /// that did not reply has at least the records that log-only copies have trimmed.
    fn full_copies_complete_lsn(&self, full: NodeSet, holdings: &[CopyRecords], tail: Lsn) -> Lsn {
        let membership = full.difference(self.rebuilt);
        let final_scl = |id: NodeId| holdings.iter().any(|h| h.node == id).then_some(tail);
        let tails = holdings
            .iter()
            .filter(|h| h.is_tail() && !self.rebuilt.contains(h.node));
        full_copies_complete_lsn(
            membership.iter().map(final_scl),
            tails.map(CopyRecords::trimmed_upto),
        )
    }

    fn records_of_copy(&self, pg: PgId, inventory: &Inventory, vdl: Lsn) -> CopyRecords {
        let history = &self.manifest.history;
        let holding = CopyRecords::of(inventory, history, vdl);
        if !self.manifest.tails().contains(inventory.node) {
            return holding;
        }
        let released = self.released.get(&(pg, inventory.node));
        holding.of_tail(released.copied().unwrap_or_default(), history)
    }

    /// Returns (VCL, VDL): the LSN before the first record that no copy has, and the last CPL at or below it.
    ///
    /// The search starts at the highest LSN known to be durable: any copy's VDL hint, the last branch point, or the GC
    /// horizon. The horizon was once a VDL, and the records below it may be gone.
    fn durable_points(&self) -> (Lsn, Lsn) {
        let history = &self.manifest.history;
        let inventories = || {
            self.pgs.iter().flat_map(|fence| {
                let all = &fence.inventories[..];
                inject_bug!(RecoveryFromTwo => let all = &all[..all.len().min(2)]);
                all
            })
        };
        let known = inventories()
            .map(|inv| history.floor(inv.vdl_hint))
            .fold(self.known_durable_lsn(), Lsn::max);
        let mut records: Vec<(Lsn, bool)> = inventories()
            .flat_map(|inv| &inv.records)
            .filter(|(lsn, ..)| *lsn > known && history.origin_of(*lsn).is_some())
            .map(|(lsn, _, cpl)| (*lsn, *cpl))
            .collect();
        records.sort_unstable();
        records.dedup_by_key(|(lsn, _)| *lsn);
        let (mut vcl, mut vdl) = (known, known);
        for (lsn, cpl) in records {
            if history.next_after(vcl) != Some(lsn) {
                break;
            }
            vcl = lsn;
            vdl = if cpl { lsn } else { vdl };
        }
        (vcl, vdl)
    }
}

fn replaced_nodes(
    nodes: &[NodeInfo],
    replace: &[Replacement],
) -> Result<Vec<NodeInfo>, RecoveryError> {
    let mut next = nodes.to_vec();
    for Replacement { lost, with } in replace {
        match next.iter_mut().find(|node| node.id == *lost) {
            Some(node) if with.id == *lost && with.incarnation <= node.incarnation => {
                let (above, got) = (node.incarnation, with.incarnation);
                return Err(RecoveryError::Incarnation {
                    node: *lost,
                    above,
                    got,
                });
            }
            Some(node) => *node = with.clone(),
            None => next.push(with.clone()),
        }
    }
    Ok(next)
}

/// The second phase of a recovery: the chosen VDL, the re-replication jobs and their progress.
#[derive(Debug)]
pub struct Plan {
    manifest: Manifest,
    new_memberships: Vec<Membership>,
    nodes: Vec<NodeInfo>,
    vcl: Lsn,
    vdl: Lsn,
    tails: Vec<Lsn>,
    complete: Vec<NodeSet>,
    jobs: Vec<Job>,
    /// The full copies of each group that have jobs.
    hydrating: Vec<NodeSet>,
    /// Nodes that were rebuilt empty, and are hydrated with pages.
    rebuilt: NodeSet,
    missing_commit: Option<Lsn>,
    possibly_ahead: NodeSet,
    /// Whether every node of every group replied, and none of them was rebuilt empty.
    all_nodes_counted: bool,
}

impl Plan {
    /// Whether a log-only target may skip the range of a `pages` job, because every full copy that replied now has it.
    /// Rebuilt nodes are hydrated with pages anyway, and need not be waited for.
    pub fn may_skip_range(&self, job: &Job) -> bool {
        self.awaited_full(job.pg).is_subset(self.rebuilt)
    }

    /// The full copies of a group whose jobs are not done.
    pub fn awaited_full(&self, pg: PgId) -> NodeSet {
        let hydrating = self.hydrating.get(pg.0 as usize).copied();
        hydrating.unwrap_or_default().difference(self.complete(pg))
    }

    /// A commit that is known to be durable but is on none of the copies that replied. Its absence proves that some of
    /// those copies are corrupt.
    pub fn missing_commit(&self) -> Option<Lsn> {
        self.missing_commit
    }

    /// Returns the nodes that did not reply or were rebuilt, if they may have acknowledged commits above the VDL.
    /// That is possible when the nodes that did reply may have lost the ends of their logs.
    pub fn possibly_ahead(&self) -> NodeSet {
        self.possibly_ahead
    }

    /// The truncation point that absent nodes must learn when they return. `None` if every node took part. The
    /// driver stores it with [`Manifest::record_cut`].
    pub fn cut(&self) -> Option<Cut> {
        if self.all_nodes_counted {
            return None;
        }
        let ends = (0..).map(PgId).zip(self.tails.iter().copied());
        let mut ends: Vec<_> = ends.filter(|_| !self.possibly_ahead.is_empty()).collect();
        ends.sort_by_key(|(_, end)| std::cmp::Reverse(*end));
        ends.truncate(Cut::ENDS_MAX);
        Some(Cut {
            first: self.manifest.history.first_new_lsn(),
            at: self.vdl,
            possibly_ahead: self.possibly_ahead,
            ends,
        })
    }

    /// The epoch of the recovery, which re-replicated batches carry.
    pub fn epoch(&self) -> u64 {
        self.manifest.epoch
    }

    /// The VCL: every record at or below it was found.
    pub fn vcl(&self) -> Lsn {
        self.vcl
    }

    /// The VDL, which is the branch point. Records above it are discarded.
    pub fn vdl(&self) -> Lsn {
        self.vdl
    }

    /// The back link for a group's next record: its last record at or below the VDL, or a later LSN up to which copies
    /// are complete.
    pub fn tail(&self, pg: PgId) -> Lsn {
        self.tails.get(pg.0 as usize).copied().unwrap_or(Lsn::NONE)
    }

    /// The re-replication jobs, cheapest first. Jobs with the same target and group must run in this order.
    pub fn jobs(&self) -> &[Job] {
        &self.jobs
    }

    /// Jobs whose target is not known to be complete yet.
    pub fn open_jobs(&self) -> impl Iterator<Item = &Job> {
        self.jobs
            .iter()
            .filter(|job| !self.complete[job.pg.0 as usize].contains(job.to))
    }

    /// The group's copies that are complete up to the VDL, and so can serve reads there.
    pub fn complete(&self, pg: PgId) -> NodeSet {
        self.complete
            .get(pg.0 as usize)
            .copied()
            .unwrap_or_default()
    }

    /// Records a copy's progress.
    pub fn on_ack(&mut self, ack: &Ack) {
        let index = ack.pg.0 as usize;
        let is_in_group = self
            .new_memberships
            .get(index)
            .is_some_and(|membership| membership.nodes().contains(ack.node));
        if is_in_group && ack.epoch == self.manifest.epoch && ack.scl >= self.tails[index] {
            self.complete[index].insert(ack.node);
        }
    }

    /// Whether a write quorum of every new membership is complete up to the VDL.
    pub fn ready(&self) -> bool {
        inject_bug!(NoReplication => return true);
        self.unready().is_none()
    }

    /// The first group that is not ready, with its incomplete nodes. If no job remains, the volume cannot open until
    /// enough of these nodes return.
    pub fn unready(&self) -> Option<(PgId, NodeSet)> {
        let groups = self.new_memberships.iter().zip(&self.complete).enumerate();
        groups
            .filter(|(_, (membership, complete))| !membership.write_quorum().satisfied(**complete))
            .map(|(index, (membership, complete))| {
                (PgId(index as u32), membership.nodes().difference(*complete))
            })
            .next()
    }

    /// Whether the volume could open once every job is done.
    pub fn can_open(&self) -> bool {
        let mut complete_after_jobs = self.complete.clone();
        for job in &self.jobs {
            complete_after_jobs[job.pg.0 as usize].insert(job.to);
        }
        self.new_memberships
            .iter()
            .zip(&complete_after_jobs)
            .all(|(membership, nodes)| membership.write_quorum().satisfied(*nodes))
    }

    /// The manifest that opens the volume, to be written by CAS. Call it when [`Plan::ready`].
    pub fn opened(&self) -> Result<Manifest, EditError> {
        invariant!(
            self.ready(),
            "[10] a volume opens before a write quorum of every group is complete"
        );
        mark!("a recovery opens the volume");
        self.manifest
            .opened(self.vdl, self.new_memberships.clone(), self.nodes.clone())
    }

    /// The writer's initial state, once the manifest from [`Plan::opened`] is stored.
    pub fn writer_start(&self, opened: &Manifest, bytes_in_flight_max: u64) -> WriterStart {
        WriterStart::of(
            opened,
            &opened.history,
            self.vdl,
            &self.tails,
            bytes_in_flight_max,
        )
    }
}
