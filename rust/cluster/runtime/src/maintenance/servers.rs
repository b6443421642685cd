//! The steps of a round that watch the storage servers and etcd, and replace servers.

use std::collections::BTreeMap;
use std::slice::from_ref;
use std::sync::atomic::Ordering;

use aurora_coordinator::{Rebuilder, rebuild};
use aurora_os::error::{Error, Result};
use aurora_proto::{NodeId, NodeInfo, NodeSet};
use aurora_volume::remote::Remote;
use aurora_volume::remote::placement::Spare;
use aurora_volume::remote::rebuild::{Absences, NodeChange};
use aurora_volume::telemetry::events::PLANNED;

use crate::maintenance::Maintenance;
use crate::repair::rebalance::Absent;

/// What those steps keep between rounds.
#[derive(Default)]
pub(super) struct ServersState {
    absences: Absences,
    /// How many corrupt parts each storage server had repaired as of the previous round.
    repaired: BTreeMap<NodeId, u64>,
    /// Whether etcd was unreachable in the previous round.
    is_etcd_down: bool,
    lacks_manifest: bool,
    /// Whether a round has looked at the nodes.
    has_run: bool,
}

impl Maintenance {
    /// Reports what has changed, and replaces a server if that is due. `None` while the manifest cannot be changed.
    pub(super) fn watch_servers(
        &self,
        remote: &Remote,
        state: &mut ServersState,
    ) -> Option<Absent> {
        let (left, back) = state.absences.update(self.volume.unavailable_nodes());
        let events = &self.storage.events;
        for node in left {
            let address = self.volume.path_of(node);
            // The key of a server that was missing from the start may have expired.
            let is_planned = state.has_run && remote.has_signed_off(&address);
            let detail = is_planned.then(|| format!("it has stopped {PLANNED}"));
            events.note("node unreachable", &address, detail, None);
        }
        for node in back {
            events.note("node is back", &self.volume.path_of(node), None, None);
        }
        state.has_run = true;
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
        let volume = (&*self.volume, &manifest);
        if remote.needs_recovery(volume, &state.absences, options) {
            self.storage
                .background
                .recover_soon
                .store(true, Ordering::Relaxed);
            return Ok(());
        }
        for change in remote.node_changes(volume, &state.absences, options) {
            match change {
                NodeChange::Moved(node) => {
                    let was = manifest.node(node.id).map_or("", |info| &info.path);
                    self.record_nodes(remote, from_ref(&node))?;
                    self.storage
                        .note_event("node moved", &node.path, format!("it was at {was}"));
                }
                NodeChange::Replaced(spare, node, why) => {
                    let mut on_spare = SpareRebuild {
                        maintenance: self,
                        remote,
                        spare: *spare,
                        why,
                        has_joined: false,
                    };
                    rebuild(&mut on_spare, &[node])?;
                    if !on_spare.has_joined {
                        continue;
                    }
                }
            }
            break;
        }
        Ok(())
    }

    fn record_nodes(&self, remote: &Remote, nodes: &[NodeInfo]) -> Result<()> {
        let next = self.storage.edit(|it| Ok(it.with_rebuilt_nodes(nodes)))?;
        self.volume.set_listed_nodes(&next.nodes);
        remote.adopt(&next);
        Ok(())
    }
}

/// Rebuilds a lost node on a spare storage server. The manifest stays unlocked while the spare is erased, because
/// statements need that lock.
struct SpareRebuild<'a> {
    maintenance: &'a Maintenance,
    remote: &'a Remote,
    spare: Spare,
    why: String,
    has_joined: bool,
}

impl Rebuilder for SpareRebuild<'_> {
    /// The node's address.
    type Node = String;
    type Error = Error;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.remote.retire(&self.maintenance.volume, nodes)
    }

    fn create(&mut self, info: &NodeInfo) -> Result<String> {
        let manifest = self
            .maintenance
            .storage
            .manifest()
            .with_rebuilt_nodes(from_ref(info));
        self.remote.assign(&manifest, from_ref(&self.spare))?;
        Ok(info.path.clone())
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<()> {
        self.maintenance.record_nodes(self.remote, nodes)
    }

    fn join(&mut self, address: String) {
        self.maintenance
            .storage
            .note_event("node replaced", &address, &self.why);
        self.has_joined = true;
    }
}
