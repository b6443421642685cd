//! What a writer sees of nodes that share its process, and how it creates them. Their messages still cross the simulated
//! network, which loses more of them than calls do.

use aurora_coordinator::servers::{Fleet, Occupant, Refusal, Remedy, VolumeRecovery};
use aurora_node::wire::Request;
use aurora_proto::NodeInfo;

use crate::simulation::Simulation;

impl Simulation {
    /// The nodes as an open finds them. A machine that is down stands for a disk that is not mounted.
    pub(crate) fn fleet_at_open(&self) -> Fleet {
        Fleet::in_process(&self.meta.latest(), |info| self.occupant(info))
    }

    /// The nodes as an open volume sees them. A node that it cannot reach is not lost.
    pub(crate) fn fleet_while_open(&self) -> Fleet {
        Fleet::in_process(&self.meta.latest(), |info| {
            let intact = Occupant::Node(info.incarnation);
            match self.occupant(info) {
                found if found == intact || found == Occupant::Unknown => intact,
                found if self.is_disk_writable(info.id) => found,
                _ => Occupant::Unknown,
            }
        })
    }

    fn occupant(&self, info: &NodeInfo) -> Occupant {
        let machine = &self.machines[self.home[&info.id]];
        match machine.incarnation(info.id) {
            _ if !machine.up => Occupant::Unknown,
            found => found.map_or(Occupant::Nothing, Occupant::Node),
        }
    }

    /// Creates an empty node. The directory lock would keep a superseded instance from that.
    pub(crate) fn assign_in_process(&mut self, request: Request) {
        let Request::Assign {
            identity, manifest, ..
        } = request
        else {
            return;
        };
        let (id, home) = (identity.node, self.home[&identity.node]);
        let may = self.machines[home].up && manifest.epoch == self.meta.epoch();
        let Some(info) = manifest.node(id).filter(|_| may) else {
            return;
        };
        self.data_loss_nodes.insert(id);
        self.incarnations.insert(id, identity.incarnation);
        let created = self.machines[home].create_node(info, &manifest);
        created.unwrap_or_else(|error| self.on_disk_failure(home, error));
    }

    /// Returns why too few copies remain to open the volume for writing, or `None` if it can be opened. This is an
    /// acceptable end for a run that injects more failures than the quorums are designed to tolerate.
    pub(crate) fn refusal(&self) -> Option<String> {
        let manifest = self.meta.latest();
        let Refusal::NoQuorum(alive, remedy) =
            VolumeRecovery::refusal(&manifest, &self.fleet_at_open())?
        else {
            return None;
        };
        let outcome = match remedy {
            Remedy::Spares => "read-only",
            Remedy::Salvage | Remedy::Restore => "the opening is refused",
        };
        let all = manifest.nodes_in_groups();
        let (of, missing) = (all.len(), all.difference(alive));
        let left = of - missing.len();
        Some(format!(
            "{outcome}: {left} of {of} copies left, missing {missing}"
        ))
    }
}
