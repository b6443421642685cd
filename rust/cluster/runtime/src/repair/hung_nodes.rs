//! Detects hung nodes, whose disk calls neither return nor fail. Events and options call them silent.
//!
//! ```text
//!   a call is overdue -> hung: gets no requests, nobody waits for it -> all calls return -> it catches up
//!                          '-- if it lasts: its copies move, or its zone is excluded (`rebalance`)
//! ```
//! A hung node's earlier acknowledgements still count, and the node leaves a group only by a normal membership change
//! [14]. Mistaking a slow node for a hung one therefore costs work, but never a commit.

use std::sync::Arc;
use std::time::Duration;

use aurora_control::liveness::{Downtimes, newly_hung};
use aurora_os::io::watchdog::Watchdog;
use aurora_proto::NodeSet;
use aurora_volume::node::Node;
use aurora_volume::volume::log_device::device_of;
use parking_lot::Mutex;

use crate::repair::Repair;
use crate::repair::rebalance::Absent;

/// How long each node has been hung or unreachable. No other lock is taken under this one.
#[derive(Default)]
pub(crate) struct HungNodes(Mutex<Downtimes>);

impl Repair {
    /// Marks nodes as hung or responsive, given the time since the last check. This must not run on the maintenance
    /// thread, which may itself be blocked on a hung disk.
    pub(crate) fn check_nodes(&self, elapsed: Duration) {
        if self.storage.read_only.is_some() {
            return;
        }
        let mut overdue = Vec::new();
        for (node, watchdog) in self.watched_nodes() {
            if node.reach.is_hung() {
                if watchdog.try_resume() {
                    self.mark_responsive(&node);
                }
            } else if watchdog.tick(elapsed) >= Some(self.storage.options.silent_after) {
                overdue.push((node, watchdog));
            }
        }
        let ids: NodeSet = overdue.iter().map(|(node, _)| node.id()).collect();
        let hung = newly_hung(ids, self.volume.unavailable_nodes(), |it| {
            self.volume.is_blocked_without(it)
        });
        for (node, watchdog) in overdue.iter().filter(|(node, _)| hung.contains(node.id())) {
            self.mark_hung(node, watchdog);
        }
        self.note_hung_nodes(elapsed);
    }

    /// The nodes that have their own disks. The others share the disk of the cluster's directory, and the cluster
    /// cannot work without that disk.
    fn watched_nodes(&self) -> Vec<(Arc<Node>, Arc<Watchdog>)> {
        let (nodes, devices) = (self.volume.nodes(), self.volume.devices());
        let has_own_log = |node: &&Arc<Node>| {
            device_of(&devices, node.id()).is_some_and(|of| of.log().dir().starts_with(&node.dir))
        };
        let disk = &self.storage.disk_faults;
        let watched = |node: &Arc<Node>| (node.clone(), disk.watchdogs.watch(&node.dir));
        nodes.iter().filter(has_own_log).map(watched).collect()
    }

    fn mark_hung(&self, node: &Node, watchdog: &Watchdog) {
        let why = format!(
            "its disk has not responded for {:?}",
            self.storage.options.silent_after
        );
        self.storage
            .note_event("node unresponsive", &node.info.path, why);
        // Mark the node as hung before the watchdog fails its pending calls. Their callers then ask `Node::may_retry`,
        // which reads this flag.
        node.reach.set_hung(true);
        self.volume.update_lost();
        watchdog.mark_hung();
    }

    fn mark_responsive(&self, node: &Node) {
        let took = self.hung_nodes.0.lock().of(node.id());
        let events = &self.storage.events;
        events.note("node responsive", &node.info.path, None, took);
        node.reach.set_hung(false);
        self.volume.update_lost();
        self.faults.request_resend();
        self.storage.background.wake();
    }

    fn note_hung_nodes(&self, elapsed: Duration) {
        let nodes = self.volume.nodes();
        let unreachable = nodes.iter().filter(|node| node.reach.is_down_or_hung());
        let unreachable: NodeSet = unreachable.map(|node| node.id()).collect();
        self.hung_nodes.0.lock().tick(elapsed, unreachable);
    }

    /// Waits for abandoned disk calls when the cluster closes, so that none reaches the directory under its next owner.
    pub(crate) fn stop_watchdogs(&self) {
        self.storage.disk_faults.watchdogs.end();
        for node in self.volume.nodes().iter() {
            node.reach.set_hung(false);
        }
    }

    /// The nodes in this process that the cluster must do without.
    pub(crate) fn absent(&self) -> Absent {
        Absent {
            lost: self.volume.permanently_lost(),
            past_narrow_after: self.unavailable_for(self.storage.options.narrow_after),
            past_replace_after: self.unavailable_for(self.storage.options.replace_after),
        }
    }

    /// The nodes that have been lost, hung or unreachable for at least `long`.
    pub(crate) fn unavailable_for(&self, long: Duration) -> NodeSet {
        let lost = self.rebuilds.lost_for(long);
        lost.union(self.hung_nodes.0.lock().at_least(long))
    }
}
