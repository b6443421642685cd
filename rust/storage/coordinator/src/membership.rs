//! Changes the nodes of protection groups while the writer commits [14].
//!
//! ```text
//!   begin     each newcomer gets an empty copy, which counts for nothing
//!   admit     storage servers hear that they must keep those copies [20]
//!   prepare   a record needs the quorums of both memberships, until everything durable has met both
//!   CAS       the manifest names the next nodes [4]
//!   finish    only their quorum is needed, and the copies that have left are dropped
//! ```

use aurora_control::QuorumChange;
use aurora_control::moves::Step;
use aurora_page::{inject_bug, invariant, mark};
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

/// The writer, its manifest and its nodes. Nobody else changes the manifest during a call of
/// [`Rebalancer`](crate::Rebalancer).
pub trait Groups {
    /// A failure of the manifest's store or of a node.
    type Error;

    /// The newest manifest.
    fn manifest(&self) -> &Manifest;
    /// Writes the next one. After an error it may or may not have been written.
    fn advance(&mut self, next: Manifest) -> Result<(), Self::Error>;
    /// See `Writer::prepare_all`.
    fn prepare(&mut self, next: &[(PgId, Membership)]) -> bool;
    /// Calls `Writer::set_membership` for each group.
    fn set(&mut self, membership: &[(PgId, Membership)]);
    /// Gives a node an empty copy.
    fn create_copy(&mut self, pg: PgId, node: NodeId) -> Result<(), Self::Error>;
    /// Drops a copy. Its acknowledgements must not count for a later copy on that node [20].
    fn drop_copy(&mut self, pg: PgId, node: NodeId);
    /// Whether the nodes are servers, which drop the copies that their own manifest does not name.
    fn has_servers(&self) -> bool;
    /// See [`crate::Roster::admit`].
    fn admit(&mut self, copies: &[(PgId, NodeId)], version: u64) -> bool;
    /// Whether a node is available and has every durable record of a group.
    fn has_all(&self, pg: PgId, node: NodeId) -> bool;
    /// Sees the steps that a round has chosen, even if there are none, and may hold some back.
    fn review(&mut self, steps: &mut Vec<Step>);
    /// Hears that a change is in the manifest, which was `before` until then.
    fn on_made(&mut self, change: &Change, before: &Manifest);
}

/// What `aurora_control` has decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Moves begin or end, one for a group at most.
    Moves(Vec<Step>),
    /// A zone leaves the quorum, or rejoins it.
    Zones(QuorumChange),
}

impl Change {
    /// Its moves.
    pub fn steps(&self) -> &[Step] {
        match self {
            Change::Moves(steps) => steps,
            Change::Zones(_) => &[],
        }
    }

    /// The copies that it brings into their groups.
    pub fn newcomers(&self) -> Vec<(PgId, NodeId)> {
        let begins = self.steps().iter().filter(|step| step.is_begin);
        begins.map(|step| (step.pg, step.leaves)).collect()
    }

    /// After so many steps without its quorums it is given up, because two quorums tolerate fewer failures than one.
    fn patience(&self) -> u32 {
        match self {
            Change::Moves(_) => 100,
            // The zone may be slower than the others, and catches up once commits wait for it.
            Change::Zones(QuorumChange::ReadmitZone { .. }) => 5,
            Change::Zones(QuorumChange::ExcludeZone { .. }) => 0,
        }
    }

    /// The manifest after it. `None` if it no longer applies.
    fn next(&self, now: &Manifest) -> Option<Manifest> {
        let next = match self {
            Change::Moves(steps) if !steps.iter().all(|step| step.applies(now)) => return None,
            Change::Moves(steps) => {
                let membership = steps.iter().map(|step| (step.pg, step.next.clone()));
                now.with_memberships(&membership.collect::<Vec<_>>()).ok()
            }
            Change::Zones(QuorumChange::ExcludeZone { nodes, .. }) => now.without_zone(*nodes).ok(),
            Change::Zones(QuorumChange::ReadmitZone { .. }) => now.with_all_zones().ok(),
        };
        let newcomers = self.newcomers().into_iter().map(|(_, node)| node);
        Some(newcomers.fold(
            next?.with_receiving(NodeSet::EMPTY),
            Manifest::with_new_copy_on,
        ))
    }

    /// The memberships of its groups in a manifest.
    fn memberships_in(&self, manifest: &Manifest) -> Vec<(PgId, Membership)> {
        let of = |step: &Step| Some((step.pg, manifest.membership(step.pg)?.clone()));
        match self {
            Change::Moves(steps) => steps.iter().filter_map(of).collect(),
            Change::Zones(_) => (0..).map(PgId).zip(manifest.pgs.clone()).collect(),
        }
    }
}

/// One change under way. A writer makes one at a time.
#[derive(Clone, Debug)]
pub(crate) struct MembershipChange {
    change: Change,
    steps_taken: u32,
    /// A CAS has failed, and may have been applied. Both quorums are then needed until one succeeds.
    is_in_doubt: bool,
    admission: Admission,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    Unannounced,
    /// The newcomers must report this version of the manifest.
    Announced(u64),
    Done,
}

impl MembershipChange {
    /// Creates the copies of the newcomers.
    pub(crate) fn begin<V: Groups>(
        change: Change,
        volume: &mut V,
    ) -> Result<MembershipChange, V::Error> {
        let newcomers = change.newcomers();
        let admission = if volume.has_servers() && !newcomers.is_empty() {
            Admission::Unannounced
        } else {
            (newcomers.iter()).try_for_each(|(pg, node)| volume.create_copy(*pg, *node))?;
            Admission::Done
        };
        Ok(MembershipChange {
            change,
            steps_taken: 0,
            is_in_doubt: false,
            admission,
        })
    }

    pub(crate) fn change(&self) -> &Change {
        &self.change
    }

    /// Whether its newcomers are sent records.
    fn is_admitted(&self) -> bool {
        self.admission == Admission::Done
    }

    /// Goes on as far as it can. Returns whether it is over: made, or given up. After an error it is not.
    pub(crate) fn step<V: Groups>(&mut self, volume: &mut V) -> Result<bool, V::Error> {
        self.admit(volume)?;
        let Some(next) = self.change.next(volume.manifest()) else {
            self.give_up(volume);
            return Ok(true);
        };
        let membership = self.change.memberships_in(&next);
        let is_settled = self.is_admitted() && volume.prepare(&membership);
        inject_bug!(MembershipChangedEarly => let is_settled = self.is_admitted());
        if !is_settled {
            self.steps_taken += 1;
            let gives_up = self.steps_taken > self.change.patience() && !self.is_in_doubt;
            if gives_up {
                self.give_up(volume);
            }
            return Ok(gives_up);
        }
        let before = volume.manifest().clone();
        self.is_in_doubt = true;
        volume.advance(next)?;
        invariant!(
            volume.manifest().version > before.version,
            "[4] nodes change before the manifest does"
        );
        volume.set(&membership);
        for step in self.change.steps().iter().filter(|step| !step.is_begin) {
            invariant!(
                !step.next.holds(step.leaves),
                "[14] a node of {} drops its copy",
                step.pg
            );
            volume.drop_copy(step.pg, step.leaves);
        }
        for (_, node) in self.change.newcomers() {
            mark!("a move begins", node);
        }
        volume.on_made(&self.change, &before);
        Ok(true)
    }

    fn admit<V: Groups>(&mut self, volume: &mut V) -> Result<(), V::Error> {
        let newcomers = self.change.newcomers();
        if self.admission == Admission::Unannounced {
            let now = volume.manifest();
            let nodes = newcomers.iter().map(|(_, node)| *node);
            let known = nodes.filter(|node| now.node(*node).is_some()).collect();
            volume.advance(now.with_nodes(now.nodes.clone()).with_receiving(known))?;
            self.admission = Admission::Announced(volume.manifest().version);
        }
        if matches!(self.admission, Admission::Announced(version) if volume.admit(&newcomers, version))
        {
            self.admission = Admission::Done;
        }
        Ok(())
    }

    fn give_up(&self, volume: &mut impl Groups) {
        volume.set(&self.change.memberships_in(volume.manifest()));
        for (pg, node) in self.change.newcomers() {
            volume.drop_copy(pg, node);
        }
    }
}
