//! The maintenance round of a distributed cluster. The nodes flush, compact and fill their copies themselves.

use std::slice::from_ref;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_coordinator::{Rebuilder, rebuild};
use aurora_os::error::{Error, Result};
use aurora_proto::{NodeInfo, NodeSet};
use aurora_volume::remote::Remote;
use aurora_volume::remote::placement::Spare;
use aurora_volume::remote::rebuild::NodeChange;
use aurora_volume::storage::TICK;
use aurora_volume::telemetry::events::PLANNED;

use crate::maintenance::{Maintenance, RoundState, UPKEEP_EVERY};

/// The longest pause between two rounds of an idle cluster.
const IDLE_PAUSE_MAX: Duration = Duration::from_secs(1);

impl Maintenance {
    /// The pause until the next round, if a distributed cluster is idle. The control thread ends it when work arrives.
    pub(super) fn idle_pause(&self, state: &RoundState) -> Option<Duration> {
        let has_work = state.has_more_to_sweep
            || self.instances.warmup.is_pending()
            || !self.repair.backfills.is_empty();
        // The GC horizon must keep up with a short backtrack window.
        let pause = || (self.timeline.window() / 4).clamp(TICK, IDLE_PAUSE_MAX);
        (self.storage.is_idle() && !has_work).then(pause)
    }

    pub(super) fn maintain_remote(&self, remote: &Remote, state: &mut RoundState) {
        self.storage.events.write();
        self.instances.resize_scan_cache();
        self.instances.warm_some();
        if self.volume.failure().is_some() {
            return;
        }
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
        self.storage.note_discarded();
        if self.storage.has_tails() {
            remote.trim_tails(&self.volume, self.is_loading());
        }
        let is_etcd_down = !remote.is_etcd_reachable();
        if std::mem::replace(&mut state.is_etcd_down, is_etcd_down) != is_etcd_down {
            let what = if is_etcd_down {
                "etcd unreachable"
            } else {
                "etcd is back"
            };
            self.storage.events.note(what, &remote.url(), None, None);
        }
        let is_etcd_down = self.report_manifest(remote, state) || is_etcd_down;
        // Skip manifest changes while etcd is unavailable. They would hold the manifest lock, which statements need,
        // until the request timed out.
        if !is_etcd_down {
            self.storage.note_failure(self.storage.grow_ahead());
            self.storage.note_failure(self.change_nodes(remote, state));
            // With more than six nodes, never exclude a zone from the quorum. That would block the moves of copies to
            // other nodes, which the zone may need in order to recover.
            let is_spread = self.storage.meta.lock().manifest.is_spread();
            let long_unavailable = state.absences.at_least(self.storage.options.narrow_after);
            let long_unavailable = if is_spread {
                NodeSet::EMPTY
            } else {
                long_unavailable
            };
            self.storage
                .note_failure(self.repair.adjust_quorum(long_unavailable));
            let absent = || {
                (
                    remote.wiped(),
                    state.absences.at_least(self.storage.options.replace_after),
                )
            };
            self.storage
                .note_failure(self.repair.rebalance_around(&absent));
            let earned = self.storage.options.repair_bytes_per_s as f64 * TICK.as_secs_f64();
            let granted = state.repairs.grant((earned as u64).max(1));
            state.repairs.spend(self.repair.backfill_some(granted));
            self.repack_some(&mut state.next_repack);
            self.timeline.check_clock();
        }
        let may_collect = !is_etcd_down && !self.volume.lacks_quorum();
        self.watch_space(state, may_collect);
        // After a server has failed to answer, pause these checks, so that not every round waits for its timeout.
        if may_collect
            && (state.checked_groups.unanswered).is_none_or(|at| at.elapsed() >= UPKEEP_EVERY)
        {
            self.storage
                .note_failure(self.release_groups(&mut state.checked_groups));
        }
        *self.history_share.lock() = remote.history_share(&self.volume);
        remote.adopt(&self.storage.meta.lock().manifest);
        if state.has_more_to_sweep || state.last_upkeep.elapsed() >= UPKEEP_EVERY {
            state.last_upkeep = Instant::now();
            state.has_more_to_sweep = !self.volume.lacks_quorum() && self.engine_upkeep();
        }
    }

    /// Records an event when the manifest disappears from etcd or reappears. Returns whether it is missing.
    fn report_manifest(&self, remote: &Remote, state: &mut RoundState) -> bool {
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
    fn report_repairs(&self, remote: &Remote, state: &mut RoundState) {
        for (node, repaired) in remote.repaired_parts() {
            let known = state.repaired.insert(node, repaired).unwrap_or(repaired);
            for _ in known..repaired {
                let path = self.volume.path_of(node);
                self.repair.report_corruption(&path, &"a file of the node");
                self.repair.report_repaired(&path, &"a file of the node");
            }
        }
    }

    fn change_nodes(&self, remote: &Remote, state: &RoundState) -> Result<()> {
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
