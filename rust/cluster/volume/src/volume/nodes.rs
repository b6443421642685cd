//! The volume's nodes: their availability, loss and replacement.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Weak};

use aurora_os::error::Error;
use aurora_os::io::dir_lock::DirectoryLock;
use aurora_page::Lsn;
use aurora_proto::{Abandoned, Ack, Manifest, NodeId, NodeInfo, NodeSet, Writer};
use aurora_redo::PgId;
use aurora_store::{IDENTITY_FILE, LogError};

use crate::node::Node;
use crate::volume::log_device::{Device, join_hosts};
use crate::volume::{ClusterVolume, Failure};

/// The number of copies in a protection group.
const COPIES: usize = 6;

/// The (available, voting) node counts of the group with the fewest available nodes.
fn weakest_group_counts(writer: &Writer, unavailable: NodeSet) -> (usize, usize) {
    let groups = (0..writer.pgs() as u32).map(PgId);
    let counts = groups.filter_map(|pg| writer.membership(pg)).map(|pg| {
        let take_part = pg
            .nodes()
            .difference(pg.excluded_nodes())
            .difference(unavailable);
        (take_part.len().min(pg.counted()), pg.counted())
    });
    counts.min().unwrap_or_default()
}

/// Why a write quorum cannot be reached. An error cannot be cloned, so each waiter makes its own from this.
pub(super) struct Outage {
    have: usize,
    of: usize,
    missing: Vec<String>,
    hint: &'static str,
}

impl Outage {
    pub(super) fn error(&self) -> Error {
        Error::QuorumLost {
            have: self.have,
            of: self.of,
            need: self.of / 2 + 1,
            missing: self.missing.clone(),
            hint: self.hint.into(),
        }
    }
}

impl ClusterVolume {
    /// The nodes that cannot be read, because they are absent, lost or unreachable.
    pub fn lost(&self) -> NodeSet {
        self.without(Node::is_readable)
    }

    /// The nodes that take no part in commits, because they are lost, their WAL has failed, or a fault blocks them.
    pub fn unavailable_nodes(&self) -> NodeSet {
        self.without(Node::acknowledges)
    }

    /// Returns the nodes that are lost or whose WAL has failed. Unlike unreachable nodes, they do not recover by
    /// themselves.
    pub fn permanently_lost(&self) -> NodeSet {
        match self.remote {
            // No remote node counts as permanently lost, because its server may always come back.
            Some(_) => NodeSet::EMPTY,
            None => self.without(Node::has_log),
        }
    }

    fn without(&self, holds: impl Fn(&Node) -> bool) -> NodeSet {
        if let Some(remote) = &self.remote {
            return remote.unavailable_nodes();
        }
        let nodes = self.nodes();
        let qualifies = |id: NodeId| nodes.iter().any(|node| node.id() == id && holds(node));
        let listed = self.listed.read();
        let ids = listed.iter().map(|info| info.id);
        ids.filter(|id| !qualifies(*id)).collect()
    }

    /// The nodes that are excluded from quorums after a long outage of their zone. They still receive all records.
    pub fn excluded(&self) -> NodeSet {
        *self.excluded.read()
    }

    /// Records which nodes the writer's memberships exclude from quorums.
    pub fn set_excluded(&self, nodes: NodeSet) {
        *self.excluded.write() = nodes;
    }

    /// Builds a `QuorumLost` error that lists the unavailable nodes.
    pub fn quorum_lost(&self) -> Error {
        self.quorum_outage().error()
    }

    /// Describes the outage caused by the nodes that take no part in commits.
    pub(super) fn quorum_outage(&self) -> Outage {
        let (have, of) = *self.weakest_group_counts.read();
        Outage {
            have,
            of,
            missing: self.paths_of(self.unavailable_nodes()),
            hint: self.rejoin_hint(),
        }
    }

    /// Returns an outage if pending commits cannot reach a write quorum without a lagging copy whose repair keeps
    /// failing.
    pub(super) fn repair_outage(&self) -> Option<Outage> {
        let mut failing: BTreeMap<PgId, NodeSet> = BTreeMap::new();
        for node in self.nodes().iter() {
            for pg in node.failing_repairs() {
                failing.entry(pg).or_default().insert(node.id());
            }
        }
        if failing.is_empty() {
            return None;
        }
        let (unavailable, writer) = (self.unavailable_nodes(), self.writer.lock());
        let unable = failing.into_iter().find_map(|(pg, failing)| {
            let unable = unavailable.union(failing.difference(writer.readable(pg, Lsn::MAX)));
            let is_waiting = writer.pgcl(pg) < writer.tail(pg);
            (is_waiting && writer.membership(pg)?.write_quorum().blocked(unable)).then_some(unable)
        })?;
        let (have, of) = weakest_group_counts(&writer, unable);
        drop(writer);
        Some(Outage {
            have,
            of,
            missing: self.paths_of(unable),
            hint: "the repair of a copy keeps failing; check the disks of these nodes",
        })
    }

    /// The error for a read when no reachable copy is complete up to `at`. It names the unreachable nodes.
    pub(crate) fn unreadable(&self, at: Lsn) -> Error {
        let hint = format!(
            "a read needs one reachable full copy that is complete up to LSN {at}; {}",
            self.rejoin_hint()
        );
        self.no_full_copy(self.lost(), hint)
    }

    /// The error for a return to a timeline that a backtrack abandoned, when some group has no reachable copy that is
    /// known to hold all of it. It names the nodes whose return may help.
    pub fn abandoned_timeline_unavailable(&self, past: &Abandoned) -> Error {
        let held_timeline = |info: &&NodeInfo| {
            // Prefer the open node's incarnation, because a local rebuild does not update `listed`.
            let rebuilt = self.node(info.id).map(|node| node.info.incarnation);
            past.complete
                .contains(&(info.id, rebuilt.unwrap_or(info.incarnation)))
        };
        let listed = self.listed.read().clone();
        let held_timeline: NodeSet = listed
            .iter()
            .filter(held_timeline)
            .map(|info| info.id)
            .collect();
        let unreachable = held_timeline
            .intersection(self.unavailable_nodes())
            .difference(self.tails());
        let remedy = match unreachable.is_empty() {
            true => {
                "those copies have since been rebuilt or replaced, so restore from a backup instead"
            }
            false => "retry when these nodes and their directories are back",
        };
        let hint = format!(
            "an abandoned timeline needs, in each protection group, a full copy that existed at the time of the backtrack; {remedy}"
        );
        self.no_full_copy(unreachable, hint)
    }

    fn no_full_copy(&self, missing: NodeSet, hint: String) -> Error {
        let full_copies = COPIES / if self.tails().is_empty() { 1 } else { 2 };
        Error::QuorumLost {
            have: 0,
            of: full_copies,
            need: 1,
            missing: self.paths_of(missing),
            hint,
        }
    }

    fn paths_of(&self, nodes: NodeSet) -> Vec<String> {
        let listed = self.listed.read();
        let selected = listed.iter().filter(|info| nodes.contains(info.id));
        selected.map(|info| info.path.clone()).collect()
    }

    fn rejoin_hint(&self) -> &'static str {
        if self.remote.is_some() {
            "start these nodes, or check the network; they rejoin when they answer"
        } else if self.nodes().iter().any(|node| node.reach.is_hung()) {
            "the disks of some nodes are unresponsive, and the nodes rejoin when they respond"
        } else if self.nodes().iter().any(|node| !node.reach.is_fault_free()) {
            "injected faults make nodes unreachable, and the nodes rejoin when the faults end"
        } else {
            "bring the directories back, or reopen the cluster to rebuild them from the remaining copies"
        }
    }

    /// Registers the directory lock that makes this process the owner.
    pub fn set_owner(&self, lock: &Arc<DirectoryLock>) {
        let _ = self.owner.set(Arc::downgrade(lock));
        self.watch();
    }

    /// Whether the volume was given a directory lock, which may have been released since.
    pub fn has_directory_lock(&self) -> bool {
        self.owner.get().is_some()
    }

    /// The directory lock, until the cluster releases it.
    pub fn directory_lock(&self) -> Option<Arc<DirectoryLock>> {
        self.owner.get().and_then(Weak::upgrade)
    }

    /// Watches the lock file and the identity files, which must exist at every acknowledgement.
    fn watch(&self) {
        let Some(lock) = self.directory_lock() else {
            return;
        };
        let nodes = self.nodes();
        // Lock the directories of any new nodes. Ignore a conflict, because the locks on the other nodes still exclude
        // a second owner.
        let _ = lock.cover(nodes.iter().map(|node| node.dir.clone()));
        let identities = nodes.iter().map(|node| node.dir.join(IDENTITY_FILE));
        let files = identities.chain([lock.path().to_path_buf()]);
        let home = lock.path().parent().unwrap_or(Path::new("/"));
        self.unlinks.watch(files, home, || {
            lock.is_held() && nodes.iter().all(|node| node.is_alive())
        });
    }

    /// Marks the WAL of each node on a device as failed, and stops the volume if no write quorum is left.
    pub(crate) fn device_failed(&self, nodes: &[Arc<Node>], device: &Device, error: &LogError) {
        for node in nodes
            .iter()
            .filter(|node| device.nodes().contains(node.id()))
        {
            node.mark_wal_failed(&error.to_string());
        }
        if self.update_lost() {
            self.fail(Failure::LogFailed {
                detail: error.to_string(),
            });
        }
    }

    /// Takes the nodes of faulty WALs out of the quorums, and puts those of repaired WALs back. A node with a faulty
    /// WAL still receives records, which the device's other WALs store for it.
    pub fn update_wal_faults(&self, device: &Device) {
        let (of_device, faulty) = (device.nodes(), device.nodes_without_wal());
        let nodes = self.nodes();
        let on_device = nodes.iter().filter(|node| of_device.contains(node.id()));
        let changed = on_device.filter(|node| node.set_wal_faulty(faulty.contains(node.id())));
        if changed.count() > 0 {
            self.update_lost();
        }
    }

    /// Marks a node as lost, and stops the volume if no write quorum is left.
    pub fn mark_lost(&self, node: &Node, why: &str) {
        if node.mark_lost(why) && self.update_lost() {
            self.fail(Failure::QuorumLost);
        }
    }

    /// Passes the set of unavailable nodes to the writer. Returns true if some group would lack a write quorum even
    /// after all unreachable nodes returned.
    pub fn update_lost(&self) -> bool {
        {
            let mut writer = self.writer.lock();
            // Read the unavailable nodes and pass them to the writer under its lock, so that a stale set cannot
            // overwrite a newer one.
            let unavailable = self.unavailable_nodes();
            writer.set_lost(unavailable);
            *self.weakest_group_counts.write() = weakest_group_counts(&writer, unavailable);
        }
        self.is_blocked_without(self.permanently_lost())
    }

    /// The directory of a node, as the manifest names it.
    pub fn path_of(&self, id: NodeId) -> String {
        let listed = self.listed.read();
        let info = listed.iter().find(|info| info.id == id);
        info.map_or_else(|| id.to_string(), |info| info.path.clone())
    }

    /// The WAL devices.
    pub fn devices(&self) -> Arc<[Arc<Device>]> {
        self.devices.read().clone()
    }

    /// The nodes that the manifest lists, whether or not they are open.
    pub fn listed_nodes(&self) -> Arc<[NodeInfo]> {
        self.listed.read().clone()
    }

    /// Records the nodes of a new manifest.
    pub fn set_listed_nodes(&self, nodes: &[NodeInfo]) {
        *self.listed.write() = nodes.into();
    }

    /// The open nodes, ordered by id.
    pub fn nodes(&self) -> Arc<[Arc<Node>]> {
        self.nodes.read().clone()
    }

    /// The open nodes that are not lost.
    pub(crate) fn live_nodes(&self) -> Vec<Arc<Node>> {
        let nodes = self.nodes();
        let living = nodes.iter().filter(|node| !node.is_lost());
        living.cloned().collect()
    }

    /// The nodes of a group, including those that a membership change is adding.
    pub(crate) fn nodes_of(&self, pg: PgId) -> NodeSet {
        self.writer.lock().recipients(pg)
    }

    /// Notifies each node's store of the groups that it does not hold. A store does not know this after an open.
    pub fn leave_groups(&self, manifest: &Manifest) {
        for node in self.nodes().iter().filter(|_| manifest.is_spread()) {
            node.with_state(|state| state.note_absent_groups(manifest));
        }
    }

    /// The indexes in `nodes` of those that store a group's pages.
    pub(crate) fn full_holders(&self, nodes: &[Arc<Node>], pg: PgId) -> Arc<[usize]> {
        let has_pages =
            |index: &usize| !self.is_tail(nodes[*index].id()) && nodes[*index].holds(pg);
        (0..nodes.len()).filter(has_pages).collect()
    }

    /// The nodes that hold log-only copies.
    pub fn tails(&self) -> NodeSet {
        *self.tails.read()
    }

    /// Records which nodes the manifest lists as log-only.
    pub fn set_tails(&self, nodes: NodeSet) {
        *self.tails.write() = nodes;
    }

    /// Whether a node holds log-only copies.
    pub fn is_tail(&self, id: NodeId) -> bool {
        self.tails.read().contains(id)
    }

    /// Gives in-memory clones their own links to the blobs that they share, before this volume's nodes are dropped. If
    /// that fails for a node, the clone reads from the others.
    pub fn link_blobs_into_clones(&self) {
        for node in self.nodes().iter() {
            let _ = node.store.link_blobs_into_clones();
        }
    }

    /// The open node with this id.
    pub fn node(&self, id: NodeId) -> Option<Arc<Node>> {
        self.nodes
            .read()
            .iter()
            .find(|node| node.id() == id)
            .cloned()
    }

    /// Discards the acknowledgements of nodes that are about to be rebuilt. Returns false while some durable record
    /// lacks a write quorum among the other nodes.
    pub fn forget(&self, ids: NodeSet) -> bool {
        self.writer.lock().forget(ids)
    }

    /// Adds a node that is already in the manifest, with its WAL device.
    pub fn add_node(&self, node: Arc<Node>, device: &Arc<Device>) {
        {
            let mut listed = self.listed.write();
            *listed = listed.iter().chain([&node.info]).cloned().collect();
        }
        let mut devices = self.devices.write();
        if !devices.iter().any(|known| Arc::ptr_eq(known, device)) {
            *devices = devices.iter().chain([device]).cloned().collect();
        }
        drop(devices);
        self.replace(node);
    }

    /// Removes a node that has no copies and has left the manifest. Closes its WAL device unless that is shared.
    pub fn remove_node(&self, id: NodeId) {
        let keep = |info: &&NodeInfo| info.id != id;
        let listed = self.listed.read().iter().filter(keep).cloned().collect();
        *self.listed.write() = listed;
        let nodes = self.nodes();
        let nodes = nodes.iter().filter(|node| node.id() != id);
        *self.nodes.write() = nodes.cloned().collect();
        let devices = self.devices();
        let (own, others): (Vec<_>, Vec<_>) = devices
            .iter()
            .cloned()
            .partition(|device| device.nodes() == NodeSet::one(id));
        others.iter().for_each(|device| device.remove(id));
        *self.devices.write() = others.into();
        for device in own {
            device.close();
            device.wake();
        }
        self.update_lost();
        self.watch();
    }

    /// Replaces a lost node with its rebuilt incarnation, which receives batches from the next round on. The manifest
    /// must list the node. The caller holds the manifest lock, which excludes volume growth and timeline switches.
    pub fn replace(&self, node: Arc<Node>) {
        join_hosts(std::slice::from_ref(&node), &self.devices());
        {
            let mut nodes = self.nodes.write();
            let mut next = nodes.to_vec();
            next.retain(|other| other.id() != node.id());
            next.push(node);
            next.sort_by_key(|node| node.id());
            *nodes = next.into();
        }
        self.update_lost();
        self.watch();
    }
}

/// Gives a new writer the current acknowledgement of every copy, so that it can route reads.
pub fn first_acks(writer: &mut Writer, nodes: &[Arc<Node>]) {
    for node in nodes.iter().filter(|node| node.counts_for_quorum()) {
        for ack in node.acks() {
            writer.on_ack(
                ack.node,
                &Ack {
                    epoch: writer.epoch(),
                    ..ack
                },
            );
        }
    }
}
