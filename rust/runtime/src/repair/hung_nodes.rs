//! Detects hung (silent) nodes, whose disks neither answer nor fail.
//!
//! ```text
//!   a call is overdue -> silent: nothing goes to the node, nobody waits for it -> every call has returned -> it is caught up
//!                          '-- for long: its copies go to others (`rebalance`), or its zone goes out (`degraded_quorum`)
//! ```
//! Silence takes nothing from a node: what it has acknowledged goes on counting, and it leaves a group only by the steps of any change of
//! members [14]. So taking a slow node for silent costs work, and never a commit.

use std::sync::Arc;
use std::time::Duration;

use aurora_control::liveness::{Absences, newly_hung};
use aurora_proto::NodeSet;
use parking_lot::Mutex;

use crate::io::watchdog::Watchdog;
use crate::node::Node;
use crate::repair::Repair;
use crate::volume::log_device::device_of;

/// For how long nodes have been silent, or cut off. A leaf among the locks.
#[derive(Default)]
pub(crate) struct HungNodes(Mutex<Absences>);

impl Repair {
    /// Finds who has fallen silent and who is back, after listening for so long. Not by the background, which may be the one that waits.
    pub(crate) fn check_nodes(&self, listened: Duration) {
        if self.storage.read_only.is_some() {
            return;
        }
        let mut overdue = Vec::new();
        for (node, watchdog) in self.watched_nodes() {
            if node.reach.is_hung() {
                if watchdog.try_resume() {
                    self.mark_responsive(&node);
                }
            } else if watchdog.tick(listened) >= Some(self.storage.options.silent_after) {
                overdue.push((node, watchdog));
            }
        }
        let ids: NodeSet = overdue.iter().map(|(node, _)| node.id()).collect();
        let hung = newly_hung(ids, self.volume.mute(), |it| {
            self.volume.is_blocked_without(it)
        });
        for (node, watchdog) in overdue.iter().filter(|(node, _)| hung.contains(node.id())) {
            self.mark_hung(node, watchdog);
        }
        self.note_hung_nodes(listened);
    }

    /// The nodes on disks of their own. The others share theirs with the cluster's directory, without which nothing goes on.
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
        self.storage.note_event("node silent", &node.info.path, why);
        // This comes first, because a caller that the disk refuses asks `Node::may_retry`.
        node.reach.set_hung(true);
        self.volume.update_lost();
        watchdog.give_up();
    }

    fn mark_responsive(&self, node: &Node) {
        let took = self.hung_nodes.0.lock().of(node.id());
        let events = &self.storage.events;
        events.note("node back", &node.info.path, None, took);
        node.reach.set_hung(false);
        self.volume.update_lost();
        self.faults.request_resend();
        self.storage.background.wake();
    }

    fn note_hung_nodes(&self, listened: Duration) {
        let nodes = self.volume.nodes();
        let away = nodes.iter().filter(|node| node.reach.is_away());
        let away: NodeSet = away.map(|node| node.id()).collect();
        self.hung_nodes.0.lock().tick(listened, away);
    }

    /// The cluster closes. A call that was given up must not reach a directory that has another owner, so it is waited for.
    pub(crate) fn stop_watchdogs(&self) {
        self.storage.disk_faults.watchdogs.end();
        for node in self.volume.nodes().iter() {
            node.reach.set_hung(false);
        }
    }

    /// Nodes that have been lost, silent or cut off for so long.
    pub(crate) fn away_for(&self, long: Duration) -> NodeSet {
        let lost = self.rebuilds.lost_for(long);
        lost.union(self.hung_nodes.0.lock().at_least(long))
    }
}
