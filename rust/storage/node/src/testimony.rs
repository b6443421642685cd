//! What a node can tell about its volume when the manifest's store has lost its data.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId};
use aurora_redo::{History, PgId};
use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::message::Caller;
use crate::node::Node;
use crate::wire::Identity;

/// A node's copy of the manifest, and the facts that show whether a copy is out of date.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Testimony {
    /// The node.
    pub identity: Identity,
    /// The newest manifest that it has and that was stored, apart from those of a recovery under way.
    pub manifest: Option<Manifest>,
    /// The newest version that it has seen, of a recovery too.
    pub seen_version: u64,
    /// The highest epoch that it has promised.
    pub promised: u64,
    /// Where the last interval of its newest timeline begins. Every branch of a volume begins above all earlier ones
    /// [3].
    pub branch: Lsn,
    /// The last group of which it has records.
    pub last_group: Option<PgId>,
}

impl Host {
    /// Has a node promise an epoch and stay on its timeline, for a caller that has no manifest to take one from. The
    /// promise holds after the next sync.
    pub fn promise(&mut self, id: NodeId, from: Caller, epoch: u64) {
        let Some(node) = self.alive(id) else {
            return;
        };
        let history = newest_timeline(node);
        let mut groups: Vec<PgId> = node.copies.keys().copied().collect();
        // Only a copy can promise, and it binds those that the node gets later.
        if groups.is_empty() {
            groups.push(PgId(0));
        }
        for pg in groups {
            // The testimony shows a refusal.
            self.on_fence(
                (id, from),
                pg,
                (epoch, &history, Lsn::NONE),
                &mut Vec::new(),
            );
        }
    }

    /// The testimony of a node that may answer. The host keeps no manifest, so the caller adds what it has of that.
    pub fn testify(
        &self,
        identity: Identity,
        manifest: Option<Manifest>,
        seen_version: u64,
    ) -> Option<Testimony> {
        let node = self.nodes.get(&identity.node).filter(|it| it.alive())?;
        let mut used = node.copies.iter().filter(|(_, it)| !it.highest().is_none());
        Some(Testimony {
            identity,
            manifest,
            seen_version,
            promised: node.promised,
            branch: newest_timeline(node).first_new_lsn(),
            last_group: used.next_back().map(|(pg, _)| *pg),
        })
    }
}

/// A fence reaches the copies of a node one at a time, so they may differ.
fn newest_timeline(node: &Node) -> Arc<History> {
    let of_copies = node.copies.values().map(|copy| &copy.state().history);
    let newest = (of_copies.chain([&node.aligned])).max_by_key(|it| it.first_new_lsn());
    Arc::clone(newest.unwrap_or(&node.aligned))
}
