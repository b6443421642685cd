//! Decides on membership changes, and makes them one at a time: a zone leaves or rejoins the quorum, or copies move.

use aurora_control::moves::{Availability, Mover};
use aurora_control::next_quorum_change;
use aurora_proto::NodeSet;

use crate::membership::{Change, Groups, MembershipChange};

/// A writer's planned moves, and the change that it has under way.
#[derive(Debug, Default)]
pub struct Rebalancer {
    mover: Mover,
    running: Option<MembershipChange>,
}

impl Rebalancer {
    /// Runs a round. A zone whose nodes are all `past_narrow_after` may leave the quorum. Zones go first, because no
    /// zone can leave while copies move.
    pub fn round<V: Groups>(
        &mut self,
        volume: &mut V,
        nodes: &Availability,
        past_narrow_after: NodeSet,
    ) -> Result<(), V::Error> {
        let manifest = volume.manifest();
        let may_change = !past_narrow_after.is_empty() || !manifest.excluded_nodes().is_empty();
        if self.running.is_none() && may_change {
            let has_all = |pg, node| volume.has_all(pg, node);
            if let Some(change) = next_quorum_change(manifest, past_narrow_after, has_all) {
                self.begin(Change::Zones(change), volume)?;
            }
        }
        let is_moving = matches!(self.running(), Some(Change::Moves(_)));
        self.step(volume)?;
        if is_moving || self.running.is_some() || !volume.manifest().is_spread() {
            return Ok(());
        }
        let has_all = |pg, node| volume.has_all(pg, node);
        let mut steps = self.mover.next_steps(volume.manifest(), nodes, has_all);
        volume.review(&mut steps);
        if !steps.is_empty() {
            self.begin(Change::Moves(steps), volume)?;
        }
        self.step(volume)
    }

    /// Begins a change. None may be under way.
    pub fn begin<V: Groups>(&mut self, change: Change, volume: &mut V) -> Result<(), V::Error> {
        self.running = Some(MembershipChange::begin(change, volume)?);
        Ok(())
    }

    /// Takes the change that is under way as far as it can go. After an error it is still under way.
    pub fn step<V: Groups>(&mut self, volume: &mut V) -> Result<(), V::Error> {
        if let Some(running) = &mut self.running
            && running.step(volume)?
        {
            self.running = None;
        }
        Ok(())
    }

    /// The change that is under way.
    pub fn running(&self) -> Option<&Change> {
        self.running.as_ref().map(MembershipChange::change)
    }

    /// The planned moves.
    pub fn plan(&self) -> &Mover {
        &self.mover
    }
}
