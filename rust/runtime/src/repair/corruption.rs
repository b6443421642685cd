//! Repairs a node's corrupt data from its peers. A node that cannot be repaired is declared lost.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_node::{NextPatch, PageRequest, ToNode};
use aurora_page::PageId;
use aurora_proto::NodeId;
use aurora_redo::BlobId;
use aurora_store::{Damage, NodeStore, SealedFile, StoreError};

use crate::error::Error;
use crate::node::{Look, Node};
use crate::repair::Repair;
use crate::repair::exchange::Exchange;
use crate::storage::blob_transfer::{Uncopied, copy_blob};

/// After so long the background brings nothing further to a node before its next round. Commits go on meanwhile and fill the memory
/// that only a round flushes; the more of it there is, the longer a repair takes.
pub(crate) const LOOK_MAX: Duration = Duration::from_millis(100);
/// A node that refuses what would mend it at so many looks in a row is lost.
const LOOKS: u32 = 10;
/// Lost nodes with which another is given up because it cannot be mended: beyond, its damaged copy is better than none.
const LOST_MAX: usize = 1;

/// Why something was not mended.
enum RepairFailure {
    /// No peer could give what it takes, or there is no room.
    Peers(Error),
    /// The node does not take it.
    Node(Error),
}

impl Repair {
    /// Rebuilds damaged parts of layers from peers: all of them, or with a limit as much as can be brought by then, and something at
    /// each node. The next call goes on where this one ends.
    pub(crate) fn repair_corruption(&self, limit: Option<Duration>) {
        let is_late = |begun: Instant| {
            self.storage.is_closed() || limit.is_some_and(|limit| begun.elapsed() >= limit)
        };
        let (begun, mut pages) = (Instant::now(), self.storage.link.take_damaged().into_iter());
        for (id, page) in pages.by_ref() {
            self.refetch_page(id, page);
            if is_late(begun) {
                break;
            }
        }
        self.storage.link.put_back_damaged(pages);
        for node in self.storage.living() {
            for blob in node.store.take_damaged_blobs() {
                self.repair_blob(&node, blob);
            }
            let damages = node.store.damage();
            if let Some(damage) = damages.first() {
                self.report_corruption(&node.info.path, &damage.path.display());
            }
            if self.volume.is_tail(node.id()) {
                self.repair_tail(&node);
                continue;
            }
            let (begun, paused) = (Instant::now(), node.go_on_looking());
            let mut look = match limit {
                Some(_) => paused,
                None => Look::default(),
            };
            let (mut damages, mut is_unfinished) = (damages.into_iter().skip(look.left), false);
            for damage in damages.by_ref() {
                is_unfinished = !self.repair_part(&node, &damage, &mut look, &|| is_late(begun));
                if is_unfinished || is_late(begun) {
                    break;
                }
            }
            if damages.len() > 0 || is_unfinished {
                node.pause_look(look);
                continue;
            }
            node.looked(look.is_unserved);
            self.drop_if_unrepairable(&node, look.refused);
        }
    }

    /// Brings a page that a read found damaged. Where its layer is, that layer is repaired.
    fn refetch_page(&self, id: NodeId, page: PageId) {
        let Some(node) = self.volume.node(id).filter(|node| !node.is_lost()) else {
            return;
        };
        let damage = node.store.damage();
        if damage.iter().any(|damage| damage.pages.contains(&page)) {
            return;
        }
        let what = format!("page {page}");
        self.report_corruption(&node.info.path, &what);
        let of_no_layer = Damage {
            layer: u64::MAX,
            path: node.dir.clone(),
            offset: 0,
            pages: page..=page,
        };
        match self.fetch_from_peers(&node, &of_no_layer, &|_| true, &|| false) {
            Ok(_) => self.report_repaired(&node.info.path, &what),
            Err(error) => self.storage.background.note(error.into_error()),
        }
    }

    /// A disk that rots is worth knowing of, though its peers make up for it.
    pub(crate) fn report_corruption(&self, node: &str, what: &dyn Display) {
        let events = &self.storage.events;
        events.note_rarely("damage found", node, format!("in {what}"));
    }

    pub(crate) fn report_repaired(&self, node: &str, what: &dyn Display) {
        self.count_repaired_part();
        let events = &self.storage.events;
        events.note_rarely("damage mended", node, format!("{what}, from a peer"));
    }

    /// Repairs a part, or notes in `look` why that has failed. Returns false if there was no time for all of its pages.
    fn repair_part(
        &self,
        node: &Node,
        damage: &Damage,
        look: &mut Look,
        is_late: &dyn Fn() -> bool,
    ) -> bool {
        let repaired = match self.fetch_corrupt_pages(node, damage, is_late) {
            Ok(false) => return false,
            Ok(true) => node.store.repair(damage, &[]).map_err(not_taken),
            Err(error) => Err(error),
        };
        let Err(error) = repaired else {
            self.report_repaired(&node.info.path, &damage.path.display());
            return true;
        };
        look.left += 1;
        match error {
            RepairFailure::Peers(error) => {
                // Room comes back; what peers lack does not.
                look.is_unserved |= !matches!(error, Error::DiskFull { .. });
                self.storage.background.note(error);
            }
            RepairFailure::Node(error) => {
                self.storage.background.note(&error);
                look.refused = Some(error);
            }
        }
        true
    }

    /// A node whose disk refuses again and again what would mend it is made anew, as long as there are others to make it from.
    pub(crate) fn drop_if_unrepairable(&self, node: &Node, refused: Option<Error>) {
        let Some(error) = refused else {
            return node.mended();
        };
        if !node.reach.is_steady() || node.may_retry(&error) {
            return;
        }
        let mute = self.volume.mute();
        if node.refused() >= LOOKS && mute.without(node.id()).len() <= LOST_MAX {
            let why = format!("its corruption cannot be repaired: {error}");
            self.volume.lose(node, &why);
        }
    }

    /// A blob as a node has it, or another one where that is damaged: then it is brought from there.
    pub(crate) fn verified_blob(&self, node: &Node, blob: BlobId) -> Result<SealedFile, Error> {
        let first = match checked_blob(&node.store, blob) {
            Ok(file) => return Ok(file),
            Err(error) => error,
        };
        for peer in self.storage.peers(node) {
            if let Ok(file) = checked_blob(&peer.store, blob) {
                let (events, who) = (&self.storage.events, format!("node {}", node.id().0));
                events.note("backup found damage", &who, Some(first.to_string()), None);
                self.repair_blob(node, blob);
                return Ok(file);
            }
        }
        Err(first.into())
    }

    /// Brings a blob that was found damaged from a peer.
    pub(crate) fn repair_blob(&self, node: &Node, blob: BlobId) {
        let what = format!("blob {blob}");
        self.report_corruption(&node.info.path, &what);
        if self.refetch_blob(node, blob) {
            self.report_repaired(&node.info.path, &what);
        }
    }

    /// Brings a blob from a peer; whether the node has it now.
    fn refetch_blob(&self, node: &Node, blob: BlobId) -> bool {
        for peer in self.storage.peers(node) {
            match copy_blob(&peer.store, &node.store, blob, self.volume.epoch()) {
                Ok(_) => return true,
                // Another one may have it.
                Err(Uncopied::Giver(_)) => {}
                Err(Uncopied::Taker(error)) => self.storage.background.note(error),
            }
        }
        false
    }

    /// Brings the blobs to nodes that lack them, and then has sent again what passed them by.
    pub(crate) fn fetch_missing_blobs(&self) {
        for node in self
            .storage
            .living()
            .iter()
            .filter(|node| node.acknowledges())
        {
            let lacking = node.take_lacking();
            if lacking.is_empty() {
                continue;
            }
            for blob in lacking {
                self.refetch_blob(node, blob);
            }
            // What could not be brought, it is found to lack again.
            self.faults.request_resend();
        }
    }

    /// What a peer gives will take the place of a damaged part. What a backtrack has left, and the peer lacks, the node then lacks too:
    /// that is written down first. Peers that have as much of it come first, and the others only when those could not help for some looks:
    /// a peer may be behind or busy for a moment, and what is left may be nowhere else.
    fn fetch_corrupt_pages(
        &self,
        node: &Node,
        damage: &Damage,
        is_late: &dyn Fn() -> bool,
    ) -> Result<bool, RepairFailure> {
        let known_as = |node: &Node| (node.id(), node.info.incarnation);
        let manifest = self.storage.manifest();
        let had_as_much = |peer: &Node| manifest.had_as_much(known_as(peer), known_as(node));
        let fetched = self.fetch_from_peers(node, damage, &had_as_much, is_late);
        let others = self
            .storage
            .peers(node)
            .iter()
            .any(|peer| !had_as_much(peer));
        let is_unserved = matches!(&fetched, Err(RepairFailure::Peers(error)) if !matches!(error, Error::DiskFull { .. }));
        if !others || !is_unserved || node.unserved() < LOOKS {
            return fetched;
        }
        self.storage
            .edit(|manifest| Ok(manifest.lost_by(known_as(node))))
            .map_err(RepairFailure::Peers)?;
        self.fetch_from_peers(node, damage, &|_| true, is_late)
    }

    /// Gives a node the pages of a corrupt part, from the peers that `counts` accepts. Returns whether it has all of them.
    /// If time runs out first, the node remembers how far it is.
    fn fetch_from_peers(
        &self,
        node: &Node,
        damage: &Damage,
        counts: &dyn Fn(&Node) -> bool,
        is_late: &dyn Fn() -> bool,
    ) -> Result<bool, RepairFailure> {
        let exchange = self.exchange();
        let device = exchange.reach(node.id()).map_err(RepairFailure::Peers)?.1;
        let next_request = || device.host.lock().next_patch(node.id(), damage);
        let mut peers = self.storage.peers(node);
        peers.retain(|peer| counts(peer));
        sort_by_size(&mut peers);
        let (mut next, mut checked) = (next_request(), BTreeSet::new());
        while let NextPatch::Ask(request) = next {
            let mut patched = Ok(false);
            for peer in &peers {
                match patch(&exchange, (peer, node), request, &mut checked) {
                    Ok(false) => continue,
                    outcome => patched = outcome,
                }
                if patched.is_ok() {
                    break;
                }
            }
            next = patched.map(|_| next_request())?;
            if next == NextPatch::Ask(request) {
                return Err(RepairFailure::Peers(self.volume.quorum_lost()));
            }
            if is_late() {
                break;
            }
        }
        Ok(next == NextPatch::Done)
    }

    /// Damage at a tail goes with its layer. One that stays has a tail made anew, which takes no more than the end of the log.
    pub(crate) fn repair_tail(&self, node: &Node) {
        let damage = node.store.damage().into_iter().next();
        let refused = damage.map(|damage| StoreError::Corrupt {
            path: damage.path,
            offset: damage.offset,
            fault: "log records are damaged".into(),
        });
        self.drop_if_unrepairable(node, refused.map(Error::from));
    }
}

impl RepairFailure {
    fn into_error(self) -> Error {
        match self {
            RepairFailure::Peers(error) | RepairFailure::Node(error) => error,
        }
    }
}

/// The order in which peers are asked for everything that they have of some pages: those that know of damage of their own last, and of the
/// others the one that has the least first. It has collected most of what nobody needs and would come along.
pub(crate) fn sort_by_size(peers: &mut [Arc<Node>]) {
    peers.sort_by_cached_key(|peer| {
        let is_damaged = !peer.store.damage().is_empty();
        (is_damaged, peer.store.used_bytes())
    });
}

/// Asks one peer for pages, and gives them to the node. Returns false if the peer is behind or has no copy.
///
/// A corrupt blob may be the cause, so the node's own are read too, unless they are `checked` already.
fn patch(
    exchange: &Exchange,
    (peer, node): (&Node, &Node),
    request: PageRequest,
    checked: &mut BTreeSet<BlobId>,
) -> Result<bool, RepairFailure> {
    let asker = node.id();
    let fetched = exchange.fetch(peer.id(), ToNode::WantPages { asker, request });
    let Some(part) = fetched.map_err(RepairFailure::Peers)? else {
        return Ok(false);
    };
    for blob in &part.blobs() - checked {
        match copy_blob(&peer.store, &node.store, blob, exchange.epoch) {
            Ok(_) => checked.insert(blob),
            Err(Uncopied::Giver(error)) => return Err(RepairFailure::Peers(error.into())),
            Err(Uncopied::Taker(error)) => return Err(not_taken(error)),
        };
    }
    let delivered = exchange.deliver(asker, part, &|_| Ok(()));
    delivered.map(|_| true).map_err(not_taken)
}

/// The failure of a node that has refused what would repair it. A lack of room is not its fault.
fn not_taken(error: impl Into<Error>) -> RepairFailure {
    match error.into() {
        error @ Error::DiskFull { .. } => RepairFailure::Peers(error),
        error => RepairFailure::Node(error),
    }
}

fn checked_blob(store: &NodeStore, blob: BlobId) -> Result<SealedFile, StoreError> {
    let sealed = store.sealed_blob(blob)?;
    store.check_blob(blob)?;
    Ok(sealed)
}

#[cfg(test)]
mod tests {
    use aurora_engine::{Engine, Mode};
    use aurora_page::{Value, canonical};
    use aurora_proto::Volume;
    use aurora_store::{LayerKind, OpenMode, layer_path};

    use super::*;
    use crate::testing::ids;
    use crate::util::clock::wall_us;
    use crate::{Cluster, OpenOptions};

    /// Between two rounds, versions that had just been brought were dropped as collected: the damaged layer had a newer image of their pages,
    /// and that went in the end. Found in review.
    #[test]
    fn what_was_brought_for_a_damaged_layer_outlives_the_rounds_until_it_is_mended() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let _work = parts.storage.lock_maintenance().unwrap();
        let tables = ["a", "b"].map(|name| {
            let make = |engine: &Engine<_>| engine.create_table(name, ids(), false, wall_us());
            let (table, commit) = cluster.run(&|| false, make).unwrap();
            cluster.confirm(&commit.unwrap(), &|| false).unwrap();
            table
        });
        let write = |first: i64| {
            let begin = |engine: &Engine<_>| engine.begin(Mode::ReadWrite);
            let mut txn = cluster.run(&|| false, begin).unwrap();
            // Between those that are there, so that it is the same page of each table.
            for id in (first..2000).step_by(2) {
                for table in &tables {
                    let row = vec![Value::Int(id)];
                    let put = |engine: &Engine<_>| engine.upsert(&mut txn, table, row.clone());
                    cluster.run(&|| false, put).unwrap();
                }
            }
            let commit = |engine: &Engine<_>| engine.commit(&mut txn, wall_us(), None);
            let commit = cluster.run(&|| false, commit).unwrap();
            cluster.confirm(&commit, &|| false).unwrap();
            let devices = parts.volume.devices();
            devices
                .iter()
                .for_each(|device| parts.storage.flush(device).unwrap());
        };
        let nodes = parts.storage.living();
        let node = &nodes[3];
        write(0);
        for node in &nodes {
            while node
                .store
                .compact(u64::MAX, &parts.storage.roots())
                .unwrap()
                > 0
            {}
        }
        write(1);
        // Only this one has images of what was written last.
        while node
            .store
            .compact(u64::MAX, &parts.storage.roots())
            .unwrap()
            > 0
        {}
        let (vdl, history) = (parts.volume.vdl(), parts.volume.history());
        parts
            .storage
            .edit(|manifest| Ok(manifest.with_floor(vdl).unwrap()))
            .unwrap();
        for node in &nodes {
            node.store.collect(1, &parts.storage.roots()).unwrap();
        }
        let newest = node.store.layers().into_iter();
        let newest = newest.filter(|layer| layer.kind == LayerKind::Image);
        let newest = newest.max_by_key(|layer| *layer.lsns.end()).unwrap();
        let path = layer_path(&node.dir, newest.layer);
        let file = parts.storage.disk.open(&path, OpenMode::ReadWrite).unwrap();
        file.write_all_at(&[0xff], 9).unwrap();
        while !node.store.scrub(u64::MAX).unwrap().finished {}
        let damaged = node.store.damage();
        assert_eq!(damaged.len(), 1);
        while !node.store.damage().is_empty() {
            parts.repair.repair_corruption(Some(Duration::ZERO));
            parts.maintenance.rewrite(1 << 30);
        }
        for page in (damaged[0].pages.start().0..=damaged[0].pages.end().0).map(PageId) {
            let read =
                |node: &Node| canonical(&node.store.materialise(page, vdl, &history).unwrap());
            assert!(read(node) == read(&nodes[0]), "page {page}");
        }
    }

    /// All damage was mended in one go. Under load that took minutes, in which nothing was flushed (`make soak`, seed 21). Then all pages
    /// of one damaged part were, which took five minutes for a whole layer (seed 2101).
    #[test]
    fn a_round_mends_some_of_the_damage_and_the_next_ones_the_rest() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        // Nobody but this test mends or merges.
        let _work = parts.storage.lock_maintenance().unwrap();
        for name in ["a", "b", "c"] {
            let made = cluster.run(&|| false, |engine| {
                engine.create_table(name, ids(), false, wall_us())
            });
            let (_, commit) = made.unwrap();
            cluster.confirm(&commit.unwrap(), &|| false).unwrap();
            let devices = parts.volume.devices();
            devices
                .iter()
                .for_each(|device| parts.storage.flush(device).unwrap());
        }
        let node = parts.storage.living().swap_remove(3);
        let dir = node.dir.join("layers");
        for name in parts.storage.disk.list(&dir).unwrap() {
            let layer = parts
                .storage
                .disk
                .open(&dir.join(name), OpenMode::ReadWrite)
                .unwrap();
            let mut byte = [0];
            layer.read_exact_at(&mut byte, 64).unwrap();
            layer.write_all_at(&[!byte[0]], 64).unwrap();
        }
        while !node.store.scrub(u64::MAX).unwrap().finished {}
        let (damaged, mut rounds) = (node.store.damage().len(), 0);
        assert!(damaged > 1);
        while let left @ 1.. = node.store.damage().len() {
            parts.repair.repair_corruption(Some(Duration::ZERO));
            assert!(node.store.damage().len() + 1 >= left, "{left} were left");
            rounds += 1;
        }
        assert!(
            rounds > 2 * damaged,
            "{damaged} parts of several pages took {rounds} rounds"
        );
    }
}
