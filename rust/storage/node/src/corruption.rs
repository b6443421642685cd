//! Repairs the corrupt parts of a node's store from its peers.
//!
//! A *round* takes steps until one needs a peer, and names the peer to ask. A *pass* tries each corrupt part once. A part
//! that cannot be repaired is postponed to the next pass, so that it does not block the others.
//!
//! Over a network, a request is given up after some rounds. In one process its outcome is known at once, and
//! [`CorruptionRepair::on_delivered`] ends the wait.

use std::collections::BTreeSet;
use std::fmt;
use std::io::ErrorKind;

use aurora_page::{PageId, mark};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{Damage, NodeStore, ScrubReport, StoreError};

use crate::host::patch::NextPatch;
use crate::message::{PageRequest, ToNode};
use crate::node_server::NodeServer;
use crate::policy::SCRUB_SHARE;

/// In rounds: the pause before an unanswered request goes to the next peer, and how long a repair may make no progress.
const ASK_AGAIN: u64 = 5;
const STUCK_MAX: u64 = 100;
/// An obstacle counts as permanent after this many consecutive passes.
const PASSES_MAX: u32 = 10;
/// A node with a failing disk is given up only if at most this many others are unavailable. Beyond that, a corrupt copy
/// is better than none.
const OTHERS_UNAVAILABLE_MAX: usize = 1;

/// The repairs of one incarnation of a node. No garbage collection may run during a step.
#[derive(Debug, Default)]
pub struct CorruptionRepair {
    blobs: BTreeSet<BlobId>,
    pages: BTreeSet<PageId>,
    /// Pages for the next pass. If they joined this one, a stream of failing reads could keep it from ending.
    reported: BTreeSet<PageId>,
    postponed: Vec<(Damage, Obstacle)>,
    /// Consecutive passes that met [`Obstacle::Peers`], and those that met [`Obstacle::Disk`].
    unserved_passes: u32,
    failed_passes: u32,
    /// The last request of a round, and the rounds since it was first sent.
    wanted: Option<Wanted>,
    rounds: u64,
    /// Whether that request has had all its effect, and the worst obstacle that the requests for its data have met.
    is_delivered: bool,
    obstacle: Obstacle,
    /// The peers that are asked first, in their order.
    preferred: Vec<NodeId>,
    /// Chooses the peer. It moves on only when one does not answer.
    turn: usize,
    /// The part that was last reported as found.
    found: Option<String>,
}

/// The unit of repair.
#[derive(Debug)]
enum CorruptPart {
    /// A whole blob.
    Blob(BlobId),
    /// A page that cannot be read although no layer is known to be corrupt, for example because a record is missing.
    Page(PageId),
    /// A block of a layer, or the whole layer.
    Layer(Damage),
}

impl fmt::Display for CorruptPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CorruptPart::Blob(blob) => write!(f, "blob {blob}"),
            CorruptPart::Page(page) => write!(f, "page {page}"),
            CorruptPart::Layer(damage) => damage.path.display().fmt(f),
        }
    }
}

/// The data that a repair needs from a peer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Wanted {
    /// A blob.
    Blob(BlobId),
    /// All versions of some pages.
    Pages(PageRequest),
}

impl Wanted {
    /// The message with which a node asks a peer for it.
    fn request(self, asker: NodeId) -> ToNode {
        let pg = PgId::default();
        match self {
            Wanted::Blob(blob) => ToNode::WantBlob { asker, pg, blob },
            Wanted::Pages(request) => ToNode::WantPages { asker, request },
        }
    }
}

/// The state of a part after a step.
#[derive(Debug)]
enum RepairStep {
    /// One of these peers must supply this.
    Fetch(Wanted, NodeSet),
    /// The part is sound again.
    Repaired,
    /// The node could not replace the part.
    Failed(StoreError),
}

/// Why a part is postponed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// No peer supplied the data.
    #[default]
    Peers,
    /// The node's own disk failed.
    Disk,
    /// A condition that passes without a rebuild, such as a full or busy disk.
    Transient,
}

/// What the writer does about a node in its process whose repairs keep failing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastResort {
    /// The node counts as lost.
    Rebuild,
    /// Only peers with all of the node's abandoned timelines may supply a layer, and none does. The others may once
    /// [`Manifest::with_incomplete_node`] is stored for this incarnation.
    GiveUpTimelines((NodeId, u64)),
}

/// The result of a round.
#[derive(Debug, Default)]
pub struct RepairRound {
    /// The files whose repair has begun.
    pub found: Vec<String>,
    /// The files that are sound again.
    pub repaired: Vec<String>,
    /// A message, and the peer that it is for.
    pub send: Option<(NodeId, ToNode)>,
    /// Whether the repair gets nowhere for now, so that the node should be rebuilt.
    pub is_stuck: bool,
    /// Whether a part was postponed because every peer was asked in vain.
    pub has_asked_all: bool,
    /// Why the node could not replace a part.
    pub failure: Option<StoreError>,
    /// Whether that failure leaves it open what the disk has.
    pub needs_restart: bool,
}

impl CorruptionRepair {
    /// Verifies the next stretch of the store. Its size is the scrub's share of compaction's `budget`.
    pub fn scrub(&mut self, store: &NodeStore, budget: u64) -> Result<ScrubReport, StoreError> {
        let report = store.scrub(budget.div_ceil(SCRUB_SHARE))?;
        self.blobs.extend(&report.blobs);
        Ok(report)
    }

    /// Adds a page that a read has failed on, unless the repair of a layer covers it.
    pub fn add_page(&mut self, store: &NodeStore, page: PageId) {
        if !store.damage().iter().any(|it| it.pages.contains(&page)) {
            self.reported.insert(page);
        }
    }

    /// Whether a round would find work. If not, the pass ends.
    pub fn has_work(&mut self, store: &NodeStore) -> bool {
        let has_work = self.next_part(store).is_some();
        if !has_work {
            self.wanted = None;
            self.end_pass();
        }
        has_work
    }

    /// Names the peers to ask first. It has no effect in the middle of a part.
    pub fn prefer(&mut self, peers: impl FnOnce() -> Vec<NodeId>) {
        if !self.is_waiting() {
            (self.preferred, self.turn) = (peers(), 0);
        }
    }

    /// Whether the last round has stopped for data from a peer. Otherwise the pass has ended.
    pub fn is_waiting(&self) -> bool {
        self.wanted.is_some()
    }

    /// Nothing more will come of the last request. If the data is still missing, the next round asks another peer, and
    /// `obstacle` is the reason.
    pub fn on_delivered(&mut self, obstacle: Obstacle) {
        (self.is_delivered, self.obstacle) = (true, self.obstacle.max(obstacle));
    }

    /// The first part that this pass has neither repaired nor postponed.
    fn next_part(&mut self, store: &NodeStore) -> Option<CorruptPart> {
        self.blobs.extend(store.take_damaged_blobs());
        self.blobs.retain(|blob| store.has_blob(*blob));
        let is_due = |damage: &Damage| self.postponed.iter().all(|(it, _)| it != damage);
        let layer = || store.damage().into_iter().find(is_due);
        (self.blobs.first().copied().map(CorruptPart::Blob))
            .or(self.pages.first().copied().map(CorruptPart::Page))
            .or_else(|| layer().map(CorruptPart::Layer))
    }

    /// Advances the repair of a part. `None` if the node has stopped.
    fn step(
        &mut self,
        part: &CorruptPart,
        store: &NodeStore,
        manifest: &Manifest,
        next_patch: impl FnOnce(&Damage) -> NextPatch,
    ) -> Option<RepairStep> {
        let id = store.identity().node;
        let fetch = |wanted| {
            Some(RepairStep::Fetch(
                wanted,
                sources(manifest, id, part, wanted),
            ))
        };
        let replaced = match part {
            CorruptPart::Blob(blob) => match store.has_durable_blob(*blob) {
                Ok(false) => return fetch(Wanted::Blob(*blob)),
                kept => kept.map(|_| _ = self.blobs.remove(blob)),
            },
            CorruptPart::Page(page) => match next_patch(&outside_layers(*page)) {
                NextPatch::Ask(request) => return fetch(Wanted::Pages(request)),
                NextPatch::Stopped => return None,
                NextPatch::Done => {
                    self.pages.remove(page);
                    self.reported.remove(page);
                    Ok(())
                }
            },
            // A log-only node has no pages to ask for. Either a trim drops the layer, or the node is rebuilt.
            CorruptPart::Layer(damage) if manifest.tails().contains(id) => {
                Err(StoreError::Corrupt {
                    path: damage.path.clone(),
                    offset: damage.offset,
                    fault: "log records are damaged".into(),
                })
            }
            CorruptPart::Layer(damage) => match next_patch(damage) {
                NextPatch::Ask(request) => return fetch(Wanted::Pages(request)),
                NextPatch::Stopped => return None,
                NextPatch::Done => store.repair(damage, &[]),
            },
        };
        Some(replaced.map_or_else(RepairStep::Failed, |()| RepairStep::Repaired))
    }

    /// Leaves a layer's part to the next pass. A blob or a page waits until a read or the scrub finds it again.
    fn postpone(&mut self, part: CorruptPart, obstacle: Obstacle) {
        match part {
            CorruptPart::Blob(blob) => _ = self.blobs.remove(&blob),
            CorruptPart::Page(page) => _ = self.pages.remove(&page),
            CorruptPart::Layer(damage) => self.postponed.push((damage, obstacle)),
        }
    }

    /// Counts the obstacles of this pass, and starts the next one.
    fn end_pass(&mut self) {
        let count = |passes: u32, obstacle| match self.postponed.iter().any(|it| it.1 == obstacle) {
            true => passes.saturating_add(1),
            false => 0,
        };
        self.unserved_passes = count(self.unserved_passes, Obstacle::Peers);
        self.failed_passes = count(self.failed_passes, Obstacle::Disk);
        self.restart_pass();
    }

    /// Makes the postponed parts due again, without counting a pass.
    pub fn restart_pass(&mut self) {
        self.postponed.clear();
        self.pages.append(&mut self.reported);
    }

    /// Whether the permitted peers keep failing.
    fn lacks_source(&self) -> bool {
        self.unserved_passes >= PASSES_MAX
    }

    /// Whether the node's disk keeps failing, so that the node should be rebuilt.
    fn has_failing_disk(&self) -> bool {
        self.failed_passes >= PASSES_MAX
    }

    /// Decides after a pass of the node `id`. `has_failed` says whether its last round met a failure that the node's link
    /// does not explain. It can reach the `peers`.
    pub fn last_resort(
        &self,
        (id, has_failed): (NodeId, bool),
        manifest: &Manifest,
        (peers, unavailable): (NodeSet, NodeSet),
    ) -> Option<LastResort> {
        let is_dispensable = unavailable.without(id).len() <= OTHERS_UNAVAILABLE_MAX;
        if has_failed && self.has_failing_disk() && is_dispensable {
            return Some(LastResort::Rebuild);
        }
        let known_as = |id: NodeId| Some((id, manifest.node(id)?.incarnation));
        let own = known_as(id).filter(|_| self.lacks_source())?;
        let mut peers = peers.iter().filter_map(known_as);
        peers.find(|peer| !manifest.is_as_complete_as(*peer, own))?;
        mark!("a corrupt node gives up its abandoned timelines", id);
        Some(LastResort::GiveUpTimelines(own))
    }

    /// Takes steps until one needs a peer. The node must follow `manifest`, which says who holds the abandoned timelines.
    pub fn round(
        &mut self,
        server: &impl NodeServer,
        store: &NodeStore,
        manifest: &Manifest,
    ) -> RepairRound {
        let (id, mut round) = (store.identity().node, RepairRound::default());
        let mut previous = self.wanted.take();
        let is_delivered = std::mem::take(&mut self.is_delivered);
        while let Some(part) = self.next_part(store) {
            let (name, is_layer) = (part.to_string(), matches!(part, CorruptPart::Layer(_)));
            if self.found.replace(name.clone()).as_ref() != Some(&name) {
                round.found.push(name.clone());
            }
            let next_patch = |damage: &Damage| server.lock_host().next_patch(id, damage);
            let previous = previous.take();
            match self.step(&part, store, manifest, next_patch) {
                None => return round,
                Some(RepairStep::Repaired) => {
                    mark!("a corrupt file is repaired", id);
                    round.repaired.push(name);
                    self.found = None;
                }
                Some(RepairStep::Failed(error)) => {
                    round.is_stuck |= manifest.tails().contains(id);
                    round.needs_restart |= !is_layer || !error.other_copy_may_have_it();
                    self.postpone(part, obstacle_of(&error));
                    round.failure = Some(error);
                }
                Some(RepairStep::Fetch(wanted, peers)) => {
                    (self.rounds, self.obstacle) = match previous == Some(wanted) {
                        true if is_delivered => (self.rounds + ASK_AGAIN, self.obstacle),
                        true => (self.rounds + 1, self.obstacle),
                        false => (0, Obstacle::Peers),
                    };
                    let each_once = ASK_AGAIN * peers.len().max(1) as u64;
                    if is_delivered && self.rounds >= each_once {
                        round.has_asked_all = true;
                        self.postpone(part, self.obstacle);
                        continue;
                    }
                    self.wanted = Some(wanted);
                    // Any node of a large cluster may have a blob, and each is asked twice.
                    let patience = STUCK_MAX.max(2 * each_once);
                    round.is_stuck |= self.rounds >= patience;
                    round.send = self.request(id, wanted, peers);
                    if is_layer && self.rounds >= 2 * patience {
                        self.postpone(part, Obstacle::Peers);
                    }
                    break;
                }
            }
        }
        if self.wanted.is_none() {
            self.end_pass();
        }
        let is_unserved = |(_, obstacle): &(Damage, Obstacle)| *obstacle == Obstacle::Peers;
        round.is_stuck |= self.has_failing_disk()
            || self.unserved_passes > 0
            || self.postponed.iter().any(is_unserved);
        round
    }

    /// The request of this round and its peer, unless the previous peer still has time to answer.
    fn request(
        &mut self,
        asker: NodeId,
        wanted: Wanted,
        peers: NodeSet,
    ) -> Option<(NodeId, ToNode)> {
        if !self.rounds.is_multiple_of(ASK_AGAIN) {
            return None;
        }
        self.turn += usize::from(self.rounds > 0);
        let mut peers = Vec::from_iter(peers);
        let rank = |peer: &NodeId| self.preferred.iter().position(|it| it == peer);
        peers.sort_by_key(|peer| rank(peer).unwrap_or(usize::MAX));
        let peer = *peers.get(self.turn % peers.len().max(1))?;
        Some((peer, wanted.request(asker)))
    }
}

fn obstacle_of(error: &StoreError) -> Obstacle {
    match error {
        StoreError::Full { .. } => Obstacle::Transient,
        StoreError::Io { source, .. } if source.kind() == ErrorKind::ResourceBusy => {
            Obstacle::Transient
        }
        _ => Obstacle::Disk,
    }
}

/// Describes a single page in the form that `Host::next_patch` takes.
fn outside_layers(page: PageId) -> Damage {
    Damage {
        layer: u64::MAX,
        path: Default::default(),
        offset: 0,
        pages: page..=page,
    }
}

/// The peers that may supply the data for a part.
fn sources(manifest: &Manifest, asker: NodeId, part: &CorruptPart, wanted: Wanted) -> NodeSet {
    let Wanted::Pages(request) = wanted else {
        return manifest.nodes_in_groups().without(asker);
    };
    let membership = manifest.membership(request.pg).map(|it| it.nodes());
    let full = membership.unwrap_or_default().difference(manifest.tails());
    let known_as = |id| Some((id, manifest.node(id)?.incarnation));
    // The repair of a layer discards a block, so the peer must hold every abandoned timeline that this node holds.
    let may_supply = |peer: &NodeId| {
        let both = known_as(*peer).zip(known_as(asker));
        matches!(part, CorruptPart::Page(_))
            || both.is_some_and(|(peer, own)| manifest.is_as_complete_as(peer, own))
    };
    full.without(asker).iter().filter(may_supply).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::path::Path;
    use std::sync::Arc;

    use aurora_page::Lsn;
    use aurora_store::MemDisk;

    use super::*;
    use crate::testing::{commit_to, handle, host, manifest};
    use crate::{Host, Out};

    const OWN: NodeId = NodeId(0);
    const PEER: NodeId = NodeId(1);

    fn commit(host: &mut Host, id: NodeId, lsn: u64) {
        commit_to(host, id, lsn, PageId(lsn));
    }

    /// A node whose two records are in a corrupt block, and its repairs after a scrub.
    fn corrupted() -> (Host, Arc<NodeStore>, CorruptionRepair) {
        let disk = MemDisk::new();
        let mut own = host(OWN, &disk);
        (1..=2).for_each(|lsn| commit(&mut own, OWN, lsn));
        RefCell::new(&mut own).flush().unwrap();
        let store = own.nodes[&OWN].store.clone().unwrap();
        let layer = aurora_store::layer_path(Path::new("/node/store"), store.layers()[0].layer);
        disk.flip(&layer, 20, 1).unwrap();
        let mut repairs = CorruptionRepair::default();
        repairs.scrub(&store, u64::MAX).unwrap();
        assert_eq!(store.damage().len(), 1);
        (own, store, repairs)
    }

    #[test]
    fn a_node_is_stuck_only_until_a_peer_has_all_that_it_had() {
        let (mut own, store, mut repairs) = corrupted();
        let mut peer = host(PEER, &MemDisk::new());
        let mut is_stuck_after = |rounds: u64, peer: &mut Host| {
            let mut is_stuck = false;
            for _ in 0..rounds {
                let round = repairs.round(&RefCell::new(&mut own), &store, &manifest());
                if let Some((PEER, want)) = round.send
                    && let Some(patch) = Out::take_for_peer(&mut handle(peer, PEER, want))
                {
                    handle(&mut own, OWN, patch);
                }
                is_stuck = round.is_stuck;
            }
            is_stuck
        };
        commit(&mut peer, PEER, 1);
        assert!(!is_stuck_after(STUCK_MAX, &mut peer) && is_stuck_after(1, &mut peer));
        commit(&mut peer, PEER, 2);
        assert!(!is_stuck_after(6 * ASK_AGAIN, &mut peer));
        assert_eq!(
            store
                .records(PgId(0), Lsn::NONE, Lsn(2), 1 << 20)
                .unwrap()
                .len(),
            2
        );
    }

    #[test]
    fn in_one_process_each_peer_is_asked_once_and_the_preferred_ones_first() {
        let (mut own, store, mut repairs) = corrupted();
        repairs.prefer(|| vec![NodeId(4), NodeId(2)]);
        let (own, mut asked) = (RefCell::new(&mut own), Vec::new());
        while let Some((peer, _)) = repairs.round(&own, &store, &manifest()).send {
            asked.push(peer.0);
            repairs.on_delivered(Obstacle::Peers);
        }
        assert_eq!(asked, [4, 2, 1, 3, 5]);
        assert!(!repairs.is_waiting() && repairs.unserved_passes == 1);
    }

    #[test]
    fn only_consecutive_failures_of_its_own_disk_condemn_a_node() {
        let (_own, store, mut repairs) = corrupted();
        let mut after = |passes: u32, obstacle: Obstacle| {
            for _ in 0..passes {
                let part = repairs.next_part(&store).unwrap();
                repairs.postpone(part, obstacle);
                assert!(repairs.next_part(&store).is_none());
                repairs.end_pass();
            }
            (repairs.lacks_source(), repairs.has_failing_disk())
        };
        assert_eq!(after(PASSES_MAX, Obstacle::Peers), (true, false));
        assert_eq!(after(PASSES_MAX, Obstacle::Transient), (false, false));
        assert_eq!(after(PASSES_MAX - 1, Obstacle::Disk), (false, false));
        assert_eq!(after(1, Obstacle::Disk), (false, true));
    }

    /// Another thread stopped the host after a failed write, and the corrupt block was dropped as if its pages had
    /// come.
    #[test]
    fn a_node_that_has_stopped_keeps_its_corrupt_part() {
        let (mut own, store, mut repairs) = corrupted();
        own.stop();
        let round = repairs.round(&RefCell::new(&mut own), &store, &manifest());
        assert!(round.repaired.is_empty() && store.damage().len() == 1);
    }
}
