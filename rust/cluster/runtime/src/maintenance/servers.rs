//! The steps of a round that watch the storage servers and etcd, and replace servers.

use std::collections::BTreeMap;
use std::slice::from_ref;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_control::liveness::Downtimes;
use aurora_coordinator::servers::Successor;
use aurora_coordinator::{Rebuilder, change_nodes};
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};
use aurora_volume::remote::Remote;
use aurora_volume::telemetry::events::PLANNED;

use crate::maintenance::Maintenance;
use crate::repair::rebalance::Absent;

/// What those steps keep between rounds.
#[derive(Default)]
pub(super) struct ServersState {
    absences: Downtimes,
    /// How many corrupt parts each storage server had repaired as of the previous round.
    repaired: BTreeMap<NodeId, u64>,
    /// Whether etcd was unreachable in the previous round.
    is_etcd_down: bool,
    lacks_manifest: bool,
    /// When a round has last looked at the nodes.
    watched: Option<Instant>,
}

impl Maintenance {
    /// Reports what has changed, and replaces a server if that is due. `None` while the manifest cannot be changed.
    pub(super) fn watch_servers(
        &self,
        remote: &Remote,
        state: &mut ServersState,
    ) -> Option<Absent> {
        let (before, absent) = (state.absences.nodes(), self.volume.unavailable_nodes());
        let watched = state.watched.replace(Instant::now());
        let passed = watched.map(|at| at.elapsed()).unwrap_or_default();
        state.absences.tick(passed, absent);
        let events = &self.storage.events;
        for node in absent.difference(before) {
            let address = self.volume.path_of(node);
            // The key of a server that was missing from the start may have expired.
            let is_planned = watched.is_some() && remote.has_signed_off(&address);
            let detail = is_planned.then(|| format!("it has stopped {PLANNED}"));
            events.note("node unreachable", &address, detail, None);
        }
        for node in before.difference(absent) {
            events.note("node is back", &self.volume.path_of(node), None, None);
        }
        self.report_repairs(remote, state);
        let is_etcd_down = !remote.is_etcd_reachable();
        if std::mem::replace(&mut state.is_etcd_down, is_etcd_down) != is_etcd_down {
            let what = if is_etcd_down {
                "etcd unreachable"
            } else {
                "etcd is back"
            };
            self.storage.events.note(what, &remote.url(), None, None);
        }
        if self.report_manifest(remote, state) || is_etcd_down {
            return None;
        }
        self.storage.note_failure(self.storage.grow_ahead());
        self.storage.note_failure(self.change_nodes(remote, state));
        let (absences, options) = (&state.absences, &self.storage.options);
        Some(Absent {
            lost: remote.wiped(),
            // With more than six nodes, never exclude a zone from the quorum. That would block the moves of copies to
            // other nodes, which the zone may need in order to recover.
            past_narrow_after: match self.storage.meta.lock().manifest.is_spread() {
                true => NodeSet::EMPTY,
                false => absences.at_least(options.narrow_after),
            },
            past_replace_after: absences.at_least(options.replace_after),
        })
    }

    /// Records an event when the manifest disappears from etcd or reappears. Returns whether it is missing.
    fn report_manifest(&self, remote: &Remote, state: &mut ServersState) -> bool {
        let fault = remote.manifest_fault();
        let is_lost = fault.is_some();
        if std::mem::replace(&mut state.lacks_manifest, is_lost) != is_lost {
            let what = if is_lost {
                "manifest lost"
            } else {
                "manifest is back"
            };
            self.storage.events.note(what, &remote.url(), fault, None);
        }
        is_lost
    }

    /// Records the corruption that nodes have repaired since this writer first heard from them.
    fn report_repairs(&self, remote: &Remote, state: &mut ServersState) {
        for (node, repaired) in remote.repaired_parts() {
            let known = state.repaired.insert(node, repaired).unwrap_or(repaired);
            for _ in known..repaired {
                let path = self.volume.path_of(node);
                self.repair.report_corruption(&path, &"a file of the node");
                self.repair.report_repaired(&path, &"a file of the node");
            }
        }
    }

    fn change_nodes(&self, remote: &Remote, state: &ServersState) -> Result<()> {
        let (manifest, options) = (self.storage.manifest(), &self.storage.options);
        let changes = remote.node_changes((&self.volume, &manifest), &state.absences, options);
        let mut servers = SpareRebuild {
            maintenance: self,
            remote,
            before: &manifest,
        };
        change_nodes(&mut servers, &changes)
    }
}

/// Rebuilds a lost node on a spare storage server. The manifest stays unlocked while the spare is erased, because
/// statements need that lock.
struct SpareRebuild<'a> {
    maintenance: &'a Maintenance,
    remote: &'a Remote,
    /// The manifest for which the changes were chosen.
    before: &'a Manifest,
}

impl Rebuilder for SpareRebuild<'_> {
    /// The node's address, and why it was replaced.
    type Node = (String, String);
    type Error = Error;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.remote.retire(&self.maintenance.volume, nodes)
    }

    fn create(&mut self, Successor { node, spare, why }: &Successor) -> Result<Self::Node> {
        let manifest = self.maintenance.storage.manifest();
        let next = manifest.with_rebuilt_nodes(from_ref(node));
        self.remote.assign(&next, from_ref(spare))?;
        Ok((node.path.clone(), why.clone()))
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<()> {
        let storage = &self.maintenance.storage;
        let next = storage.edit(|it| Ok(it.with_rebuilt_nodes(nodes)))?;
        storage.volume.set_listed_nodes(&next.nodes);
        self.remote.adopt(&next);
        Ok(())
    }

    fn join(&mut self, (address, why): Self::Node) {
        (self.maintenance.storage).note_event("node replaced", &address, why);
    }

    fn on_moved(&mut self, node: &NodeInfo) {
        let was = self.before.node(node.id).map_or("", |info| &info.path);
        (self.maintenance.storage).note_event("node moved", &node.path, format!("it was at {was}"));
    }

    fn recover(&mut self) {
        if self.remote.could_rebuild(self.before) {
            let background = &self.maintenance.storage.background;
            background.recover_soon.store(true, Ordering::Relaxed);
        }
    }
}
