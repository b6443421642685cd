//! Lost nodes are made anew in their places while the writer writes: forget, make, CAS and join, as in `runtime::rebuild`. They are
//! filled by `repairs`, like any empty copy.

use aurora_control::liveness::Absences;
use aurora_control::{Seen, renewals};
use aurora_node::Out;
use aurora_proto::{Ack, Manifest, NodeId, NodeInfo, NodeSet};

use super::{Occurrence, RENEW_LOOKS};
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::writer::instance::{Instance, Writing};

/// For how long nodes have been lost.
#[derive(Debug, Default)]
pub(super) struct Losses(Absences);

impl World {
    /// The directory of a node goes, and nobody opens the volume for that.
    pub(super) fn wipe_node(&mut self, node: NodeId) {
        if !self.harmed.contains(node) && self.bears(node) {
            self.note(format_args!("{node} loses its directory"));
            self.lose(node);
        }
    }

    /// Takes the next step with those that have been lost for long enough.
    pub(super) fn renew_lost(&mut self, writer: Option<InstanceId>) {
        let lost = match self.config.has(InjectedBug::LossUnnoticed) {
            true => NodeSet::EMPTY,
            false => self.presence().lost,
        };
        let (passed, long) = (self.looks(1), self.looks(RENEW_LOOKS));
        self.managed.losses.0.tick(passed, lost);
        let ready = self.managed.losses.0.at_least(long);
        let Some(writer) = writer.filter(|_| !ready.is_empty()) else {
            return;
        };
        let manifest = self.meta.latest();
        let gone = manifest.nodes.iter().filter(|info| lost.contains(info.id));
        let seen: Vec<_> = gone.map(|info| (info.id, self.see(info))).collect();
        let mut replace = renewals(&manifest, &seen);
        replace.retain(|replacement| ready.contains(replacement.lost));
        let ids: NodeSet = replace.iter().map(|replacement| replacement.lost).collect();
        if ids.is_empty() || !self.forget(writer, ids) {
            return;
        }
        self.check_renewal(writer, ids);
        let infos = replace.into_iter().map(|replacement| replacement.with);
        let made: Vec<NodeInfo> = infos
            .filter_map(|info| self.make(&manifest, info))
            .collect();
        if made.is_empty() {
            return;
        }
        // A look is one event, which no fault comes into: so this one is drawn here.
        if !self.ending && self.chaos.chance(100) {
            self.count(Occurrence::RenewalCutShort);
            return self.writer_dies();
        }
        if self.advance(manifest.renewed(&made)) {
            made.iter().for_each(|info| self.join(writer, info));
        }
    }

    /// What is where a lost node was.
    fn see(&self, info: &NodeInfo) -> Seen {
        match self.is_place_there(info.id) {
            true => Seen::Lost {
                device: info.device,
            },
            false => Seen::Unknown,
        }
    }

    /// Whether the disk of a node can be written to.
    pub(super) fn is_place_there(&self, id: NodeId) -> bool {
        let is_astray = self.machines[self.home[&id]].log_is_astray;
        !is_astray && !self.hanging().union(self.silent()).contains(id)
    }

    /// Nothing counts any more that these nodes have acknowledged. False while a quorum of the others lacks something.
    fn forget(&mut self, writer: InstanceId, ids: NodeSet) -> bool {
        let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) else {
            return false;
        };
        let agrees = writing.writer().forget(ids);
        if !agrees && !self.config.has(InjectedBug::RenewedBeforeQuorum) {
            self.count(Occurrence::RenewalWaited);
            // The writer hears nothing of what gossip brings to a quiet group.
            self.ask_all_members(writer);
            return false;
        }
        if self.config.has(InjectedBug::LostStillCounts) {
            acknowledge_again(writing, ids);
        }
        writing.roster.retire(ids);
        true
    }

    /// An empty node in the place of a lost one, unless its disk fails.
    fn make(&mut self, manifest: &Manifest, info: NodeInfo) -> Option<NodeInfo> {
        // Above that of any attempt before, of which something may be on its way.
        let incarnation = info.incarnation.max(self.incarnations[&info.id] + 1);
        self.incarnations.insert(info.id, incarnation);
        let home = self.home[&info.id];
        if let Err(error) = self.machines[home].create_node(info.id, incarnation, Some(manifest)) {
            self.route(home, None, vec![Out::Failed(error)]);
            return None;
        }
        Some(NodeInfo {
            incarnation,
            ..info
        })
    }

    /// The node is in the manifest: it takes part from here on.
    fn join(&mut self, writer: InstanceId, info: &NodeInfo) {
        if let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) {
            writing.roster.uninstalled.insert(info.id);
        }
        self.note(format_args!("{writer} makes {} anew", info.id));
        self.repeat_old_acks(info.id, None);
        self.watch_renewed(writer, info);
    }
}

/// The injected bug: the last acknowledgements of lost nodes come once more, when they have been forgotten.
fn acknowledge_again(writing: &Writing, ids: NodeSet) {
    let epoch = writing.writer().epoch();
    for (&(pg, node), &scl) in &writing.roster.scls {
        if ids.contains(node) {
            writing.writer().on_ack(
                node,
                &Ack {
                    pg,
                    node,
                    epoch,
                    scl,
                },
            );
        }
    }
}
