//! Injected faults of nodes, disks and replicas.
//!
//! | fault | implementation |
//! |---|---|
//! | a node is down, partitioned or paused | `volume::fault_link` blocks its batches, gossip and reads |
//! | a slow or failing disk | some batches are delayed or dropped, and so are I/Os in `storage::fault_disk` |
//! | a full disk | the node rejects writes; if all nodes of a device are full, so is its WAL |
//! | a writer crash | `failover::crash` discards its memory and continues at the VDL in a new epoch |
//!
//! After each change, every node's condition is recomputed from the list of active faults, so faults can overlap and
//! end in any order. Without an active fault, each check for one costs one atomic load.

pub(crate) mod corrupt;
mod kinds;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use aurora_net::LinkFault;
use aurora_proto::{NodeId, NodeSet};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use kinds::Fault;

use aurora_instance::instance::set::Instances;
use aurora_os::error::{Error, Result};
use aurora_os::util::helpers::spawn_named;
use aurora_volume::node::Node;
use aurora_volume::node::condition::Condition;
use aurora_volume::storage::Storage;
use aurora_volume::storage::fault_disk::DiskRule;
use aurora_volume::storage::nodes::NodeName;
use aurora_volume::volume::ClusterVolume;
use aurora_volume::volume::log_device::{Device, device_of};

/// An active fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultInfo {
    /// The id with which to end the fault.
    pub id: u64,
    /// A description of the fault.
    pub text: String,
}

/// The replicas of a shared cluster, which are other processes.
pub(crate) trait MemberReplicas: Send + Sync {
    /// Returns the names of the replicas.
    fn names(&self) -> Vec<String>;
    /// Withholds new commits from the named replicas, and lets all others catch up.
    fn cut_off(&self, names: &[&str]);
}

struct Active {
    id: u64,
    fault: Fault,
    nodes: NodeSet,
    replicas: Vec<String>,
    text: String,
    /// For a fault with a time limit: dropping this sender stops the timer thread.
    _timer: Option<Sender<()>>,
}

#[derive(Default)]
struct Inner {
    next_id: u64,
    active: Vec<Active>,
}

/// The faults of a cluster.
pub(crate) struct Faults {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    instances: Arc<Instances>,
    /// Set by the owner of a shared cluster.
    pub(crate) members: OnceLock<Weak<dyn MemberReplicas>>,
    inner: Mutex<Inner>,
    /// Set if batches may have been dropped and must be resent.
    lossy: AtomicBool,
    /// The nodes that could not persist their copies' states at a timeline switch.
    unwritten: Mutex<NodeSet>,
}

impl Faults {
    /// Schedules a resend, because a node may have missed a batch.
    pub(crate) fn request_resend(&self) {
        self.lossy.store(true, Ordering::Release);
    }

    pub(crate) fn new(storage: Arc<Storage>, instances: Arc<Instances>) -> Faults {
        Faults {
            volume: storage.volume.clone(),
            storage,
            instances,
            members: OnceLock::new(),
            inner: Mutex::default(),
            lossy: AtomicBool::new(false),
            unwritten: Mutex::new(NodeSet::EMPTY),
        }
    }

    /// Schedules another attempt to persist the states of a node's copies.
    pub(crate) fn write_states_later(&self, node: &Node) {
        self.unwritten.lock().insert(node.id());
        self.request_resend();
    }

    fn write_states_again(&self) {
        let unwritten = std::mem::replace(&mut *self.unwritten.lock(), NodeSet::EMPTY);
        for node in self
            .storage
            .live_nodes()
            .into_iter()
            .filter(|node| unwritten.contains(node.id()))
        {
            let written = self.storage.write_states(&node);
            match written {
                Ok(()) => {}
                Err(error) if node.may_retry(&error) || is_full_or_slow(&error) => {
                    self.storage.background.note(error);
                    self.write_states_later(&node);
                }
                Err(error) => {
                    self.volume.mark_lost(&node, &error.to_string());
                    self.storage.background.note(error);
                }
            }
        }
    }

    /// Resends missed batches to the reachable nodes. Runs as maintenance work.
    pub(crate) fn resend(&self) {
        // Clear the flag first, so that a concurrent request is seen at the next tick.
        if !self.lossy.swap(false, Ordering::AcqRel) {
            return;
        }
        self.write_states_again();
        let mut missed = false;
        for node in self.storage.acknowledging_nodes() {
            missed |= self.volume.send_missed(&node);
        }
        self.volume.wake_waiters();
        let inner = self.inner.lock();
        if missed || !inner.active.is_empty() || !self.unwritten.lock().is_empty() {
            self.request_resend();
        }
    }

    /// Resolves a node name, zone name or path to a set of nodes. `None` means all nodes.
    pub(crate) fn nodes_of(&self, target: Option<&str>) -> Result<NodeSet> {
        let names = self.storage.names();
        let Some(target) = target else {
            return Ok(names.iter().map(|(id, _)| *id).collect());
        };
        let is_target = |n: &NodeName| [&n.name, &n.az, &n.path].iter().any(|name| *name == target);
        let targets = names.iter().filter(|(_, name)| is_target(name));
        let found: NodeSet = targets.map(|(id, _)| *id).collect();
        if !found.is_empty() {
            return Ok(found);
        }
        let mut zones: Vec<&str> = names.iter().map(|(_, name)| name.az.as_str()).collect();
        zones.sort_unstable();
        zones.dedup();
        let nodes = names.iter().map(|(_, name)| name.path.as_str());
        let known: Vec<&str> = nodes.chain(zones).collect();
        let expected = format!("one of {}", known.join(", "));
        Err(Error::invalid("node", expected, target))
    }

    fn members(&self) -> Option<Arc<dyn MemberReplicas>> {
        self.members.get()?.upgrade()
    }

    fn replicas_of(&self, target: Option<&str>) -> Result<Vec<String>> {
        if let Some(members) = self.members() {
            return member_replicas_of(members.names(), target);
        }
        let replicas = self.instances.replicas();
        let Some(name) = target else {
            if replicas.is_empty() {
                return Err(Error::unavailable(
                    "to",
                    "the cluster has no replicas; add one with add_replica()",
                    "a cluster with replicas",
                    "a cluster without replicas",
                ));
            }
            return Ok(replicas.iter().map(|r| r.name().to_owned()).collect());
        };
        let instance = self.instances.find(name)?;
        if !replicas.iter().any(|replica| replica.id == instance.id) {
            let got = format!("{name}, which is the writer");
            return Err(Error::invalid("to", "a replica", got));
        }
        Ok(vec![name.to_owned()])
    }

    /// Validates a fault, and returns the nodes and replicas that it affects.
    pub(crate) fn targets_of(&self, fault: &Fault) -> Result<(NodeSet, Vec<String>)> {
        fault.check()?;
        Ok(match fault {
            Fault::ReplicaFailure { to } => (NodeSet::EMPTY, self.replicas_of(to.as_deref())?),
            Fault::Network { .. } if self.storage.remote.is_none() => {
                return Err(Error::unavailable(
                    "path",
                    "an embedded cluster has no network; use faults.partition() or faults.disk_congestion()",
                    "a distributed cluster",
                    "an embedded cluster",
                ));
            }
            other => (self.nodes_of(other.target())?, Vec::new()),
        })
    }

    /// Starts a fault that ends automatically after `interval`.
    pub(crate) fn start_fault_for(
        self: &Arc<Self>,
        fault: Fault,
        interval: Duration,
    ) -> Result<FaultInfo> {
        let (timer, ended) = channel();
        let info = self.start_fault(fault, Some(timer))?;
        let (faults, id) = (Arc::downgrade(self), info.id);
        let wait = move || {
            if ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout)
                && let Some(faults) = faults.upgrade()
            {
                faults.end_fault(id);
            }
        };
        if let Err(source) = spawn_named("aurora-fault", wait) {
            self.end_fault(id);
            return Err(Error::io(&self.storage.dir, source));
        }
        Ok(info)
    }

    pub(crate) fn start_fault(&self, fault: Fault, timer: Option<Sender<()>>) -> Result<FaultInfo> {
        let (nodes, replicas) = self.targets_of(&fault)?;
        let text = fault.text();
        if matches!(fault, Fault::DiskCongestion { .. }) && self.storage.remote.is_none() {
            let storage = self.storage.clone();
            self.volume
                .start_delayed_delivery(move || storage.is_closed())?;
        }
        let who = fault.target().unwrap_or("all").to_owned();
        let id = {
            let mut inner = self.inner.lock();
            inner.next_id += 1;
            let id = inner.next_id;
            // Record the event first, so that it precedes the events that the fault causes.
            self.storage.note_event("fault started", &who, text.clone());
            inner.active.push(Active {
                id,
                fault,
                nodes,
                replicas,
                text: text.clone(),
                _timer: timer,
            });
            self.apply(&inner);
            id
        };
        self.after_change();
        Ok(FaultInfo { id, text })
    }

    /// Ends a fault; false when it has ended already.
    pub(crate) fn end_fault(&self, id: u64) -> bool {
        {
            let mut inner = self.inner.lock();
            let Some(at) = inner.active.iter().position(|active| active.id == id) else {
                return false;
            };
            let ended = inner.active.remove(at);
            let who = ended.fault.target().unwrap_or("all");
            self.storage.note_event("fault ended", who, ended.text);
            self.apply(&inner);
        }
        self.after_change();
        true
    }

    /// Ends every fault.
    pub(crate) fn end_faults(&self) {
        let ids: Vec<u64> = self.active().iter().map(|fault| fault.id).collect();
        for id in ids {
            self.end_fault(id);
        }
    }

    pub(crate) fn active(&self) -> Vec<FaultInfo> {
        let inner = self.inner.lock();
        let info = |active: &Active| FaultInfo {
            id: active.id,
            text: active.text.clone(),
        };
        inner.active.iter().map(info).collect()
    }

    /// Reapplies the active faults to every node.
    pub(crate) fn apply_faults(&self) {
        let inner = self.inner.lock();
        self.apply(&inner);
    }

    /// Sets every node's condition from the active faults. The caller holds the list's lock, which serializes changes.
    fn apply(&self, inner: &Inner) {
        let (mut rules, devices) = (Vec::new(), self.volume.devices());
        for node in self.volume.nodes().iter() {
            let mut condition = condition_of(node.id(), &inner.active);
            rules.extend(condition.of_disk().map(|fault| DiskRule {
                dir: node.dir.clone(),
                fault,
                until: None,
            }));
            // If a disk-full fault covers all nodes of a device, apply it to the device instead of the nodes. Commits
            // then wait for space in its WAL, and report a full disk.
            let device = device_of(&devices, node.id());
            if device.is_some_and(|device| self.is_full(inner, device)) {
                condition.full = false;
            }
            self.volume.fault_link.set(node, condition);
        }
        for device in devices.iter() {
            device.set_full(self.is_full(inner, device));
        }
        self.storage.disk_faults.set(rules);
        if let Some(remote) = &self.storage.remote {
            let of_disk = |node| Some((node, condition_of(node, &inner.active).of_disk()?));
            let nodes = inner.active.iter().flat_map(|active| active.nodes);
            let disks = nodes.filter_map(of_disk).collect();
            remote.set_faults(link_faults(&inner.active), disks);
        }
        for replica in self.instances.replicas() {
            let failing = |active: &Active| active.replicas.iter().any(|n| n == replica.name());
            replica.set_redo_blocked(inner.active.iter().any(failing));
        }
        if let Some(members) = self.members() {
            let names = inner.active.iter().flat_map(|active| &active.replicas);
            members.cut_off(&names.map(String::as_str).collect::<Vec<_>>());
        }
        if !inner.active.is_empty() {
            self.lossy.store(true, Ordering::Release);
        }
        self.volume.update_lost();
    }

    fn is_full(&self, inner: &Inner, device: &Device) -> bool {
        let full = |active: &&Active| matches!(active.fault, Fault::DiskFull { .. });
        let full = inner.active.iter().filter(full);
        let full = full.fold(NodeSet::EMPTY, |set, active| set.union(active.nodes));
        device.nodes().iter().all(|id| full.contains(id))
    }

    /// Resends missed batches and wakes waiters after a fault has started or ended.
    fn after_change(&self) {
        let is_reached = |node: &&Arc<Node>| node.acknowledges() && node.reach.is_fault_free();
        for node in self.storage.live_nodes().iter().filter(is_reached) {
            self.volume.send_missed(node);
        }
        if !self.storage.is_closed() {
            // Retry the WAL entries that a full disk held back. If the disk is still full, the next write reports that.
            let _ = self.volume.check_or_retry();
        }
        self.volume.wake_waiters();
        self.storage.background.wake();
    }
}

/// Whether an error is a full disk or a WAL timeout. Both are temporary, so the write of a node's copy states is
/// retried.
fn is_full_or_slow(error: &Error) -> bool {
    match error {
        Error::Io { source, .. } => source.kind() == std::io::ErrorKind::TimedOut,
        error => matches!(error, Error::DiskFull { .. }),
    }
}

fn condition_of(node: NodeId, faults: &[Active]) -> Condition {
    let mut condition = Condition::default();
    let on_node = faults.iter().filter(|active| active.nodes.contains(node));
    on_node.for_each(|active| active.fault.add_to(&mut condition));
    condition
}

/// Returns the highest injected delay and message loss for each node's network link.
fn link_faults(faults: &[Active]) -> BTreeMap<NodeId, LinkFault> {
    let mut links = BTreeMap::<NodeId, LinkFault>::new();
    for active in faults {
        if let Some(fault) = active.fault.on_link() {
            for node in active.nodes {
                let link = links.entry(node).or_default();
                link.delay = link.delay.max(fault.delay);
                link.loss_percent = link.loss_percent.max(fault.loss_percent);
            }
        }
    }
    links
}

fn member_replicas_of(names: Vec<String>, target: Option<&str>) -> Result<Vec<String>> {
    match target {
        _ if names.is_empty() => Err(Error::unavailable(
            "to",
            "the cluster has no replicas; start a process with the role of a replica",
            "a cluster with replicas",
            "a cluster without replicas",
        )),
        None => Ok(names),
        Some(name) if names.iter().any(|replica| replica == name) => Ok(vec![name.to_owned()]),
        Some(name) => Err(Error::invalid(
            "to",
            format!("one of the replicas {}", names.join(", ")),
            name,
        )),
    }
}
