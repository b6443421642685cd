//! Carries the repair of the nodes whose data an injected fault has corrupted.

use std::cell::RefCell;

use aurora_coordinator::Conversation;
use aurora_node::{LastResort, Obstacle, ToNode};
use aurora_proto::NodeId;

use crate::simulation::Simulation;

impl Simulation {
    /// Runs a node's repair. As in an embedded cluster, its requests are calls, whose outcome is known at once.
    pub(crate) fn repair_corruption(&mut self, id: NodeId) {
        for _ in 0..self.config.repair_calls() {
            let Some(request) = self.run_repair_round(id) else {
                return;
            };
            let (mut conversation, mut obstacle) = (Conversation::default(), Obstacle::Peers);
            if let Some((peer, message)) = request {
                conversation.send(id, peer, message);
            }
            while conversation.next_message().is_some() {
                // A failure ends the conversation. After a failed write the machine restarts, with a new repair.
                if (self.step_conversation(&mut conversation)).is_err_and(|it| it.node == id) {
                    obstacle = Obstacle::Disk;
                }
            }
            if let Some(repair) = self.machines[self.home[&id]].repairs.get_mut(&id) {
                repair.on_delivered(obstacle);
            }
        }
    }

    /// `None` unless the repair then waits for a peer. It may have a request for one.
    fn run_repair_round(&mut self, id: NodeId) -> Option<Option<(NodeId, ToNode)>> {
        let absent = (self.data_loss_nodes.contains(id)).then(|| self.presence().unresponsive);
        let absent = absent.filter(|nodes| !nodes.contains(id))?;
        let (home, manifest) = (self.home[&id], self.meta.latest());
        let machine = &mut self.machines[home];
        let node = machine.alive(id).filter(|node| node.follows(&manifest))?;
        let store = node.store.clone()?;
        let repair = machine.repairs.entry(id).or_default();
        let round = repair.round(&RefCell::new(&mut machine.host), &store, &manifest);
        for file in round.repaired {
            self.note(format_args!("{id} has repaired {file}"));
        }
        if let Some(error) = round.failure.as_ref().filter(|_| round.needs_restart) {
            self.on_disk_failure(home, error);
            return None;
        }
        let repair = &self.machines[home].repairs[&id];
        if repair.is_waiting() {
            return Some(round.send);
        }
        let peers = self.meta.nodes().difference(absent);
        let has_failed = round.failure.is_some() || round.has_asked_all;
        match repair.last_resort((id, has_failed), &manifest, (peers, absent))? {
            LastResort::Rebuild => {
                self.note(format_args!(
                    "{id} is marked as lost: its corruption persists"
                ));
                self.lose(id);
                if !self.config.kind.rebuilds_online() {
                    self.start_instance();
                }
            }
            LastResort::GiveUpTimelines(own) => {
                self.write_manifest(manifest.with_incomplete_node(own));
            }
        }
        None
    }
}
