//! Simulates storage servers. Each has its own, possibly stale, manifest, and drops the copies that this manifest
//! assigns to other nodes.

use std::collections::BTreeMap;

use aurora_proto::{Manifest, NodeId};
use aurora_redo::PgId;

use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::writer::instance::Instance;

/// The manifests that the servers have received.
#[derive(Debug)]
pub(crate) struct Servers {
    rng: Rng,
    /// Each server's boot count and manifest. A restart discards the manifest.
    manifests: BTreeMap<NodeId, (u64, Manifest)>,
}

impl Servers {
    pub(crate) fn new(rng: Rng) -> Servers {
        let manifests = BTreeMap::new();
        Servers { rng, manifests }
    }
}

impl Simulation {
    /// Delivers the current manifest to some servers. Each server then acts on the manifest that it has.
    pub(crate) fn tick_servers(&mut self) {
        let Some(mut servers) = self.servers.take() else {
            return;
        };
        let (latest, unreachable) = (
            self.writer().map(|_| self.meta.latest()),
            self.unreachable_nodes(),
        );
        for (id, machine) in self.home.clone() {
            let (is_up, boot) = (self.machines[machine].up, self.machines[machine].boot);
            let manifests = &mut servers.manifests;
            manifests.retain(|node, (since, _)| *node != id || is_up && *since == boot);
            if let Some(latest) = &latest
                && !unreachable.contains(id)
                && servers.rng.chance(400)
            {
                manifests.insert(id, (boot, Manifest::clone(latest)));
            }
            if let Some((_, manifest)) = manifests.get(&id) {
                self.drop_unassigned_copies(id, manifest);
            }
        }
        self.servers = Some(servers);
    }

    fn drop_unassigned_copies(&mut self, id: NodeId, manifest: &Manifest) {
        let machine = &mut self.machines[self.home[&id]];
        let Some(node) = machine.alive(id) else {
            return;
        };
        let mut dropped: Vec<PgId> = node.copies.keys().copied().collect();
        node.leave_groups(manifest);
        dropped.retain(|pg| !node.copies.contains_key(pg));
        dropped.iter().for_each(|pg| _ = machine.leave(id, *pg));
        for pg in dropped {
            self.note(format_args!("{id} drops {pg}"));
            let writing = self.writer().and_then(|it| self.instances[&it].written());
            if writing.is_some_and(|it| it.writer().recipients(pg).contains(id)) {
                self.fail(format!("[20] {id} drops {pg}, on which the writer counts"));
            }
        }
    }

    /// Tries to admit new copies to their groups. Returns false until their servers have reported the manifest
    /// `version`, because a server with an older manifest would drop its new copy.
    pub(crate) fn admit(
        &mut self,
        writer: InstanceId,
        copies: &[(PgId, NodeId)],
        version: u64,
    ) -> bool {
        let (unreachable, servers) = (self.unreachable_nodes(), self.servers.as_ref());
        let reported = |node| {
            let heard = servers?.manifests.get(&node)?;
            (!unreachable.contains(node)).then_some(heard.1.version)
        };
        let writing = self.instances.get_mut(&writer).and_then(Instance::writing);
        writing.is_some_and(|it| it.roster.admit(copies, version, reported))
    }
}
