//! Finds what is corrupt in a node's store, and asks one peer after another for it.

use std::collections::BTreeSet;

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{Damage, NodeStore, StoreError};

use crate::host::patch::NextPatch;
use crate::message::{PageRequest, ToNode};

/// In rounds: the pause before an unanswered request goes to the next peer, and how long a repair may make no progress.
const ASK_AGAIN: u64 = 5;
const STUCK_MAX: u64 = 100;
/// So often in a row the rewrite of a layer may fail.
const FAILED_REWRITES_MAX: u32 = 10;

/// The repairs of one incarnation of a node. No garbage collection may run during a round.
#[derive(Debug, Default)]
pub struct CorruptionRepair {
    blobs: BTreeSet<BlobId>,
    /// What was asked for last, and the rounds since it was first asked for.
    wanted: Option<Wanted>,
    rounds: u64,
    /// Chooses the peer. It moves on only when one does not answer.
    turn: usize,
    failed_rewrites: u32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Wanted {
    Blob(BlobId),
    Pages(PageRequest),
}

/// What a round has led to.
#[derive(Debug, Default)]
pub struct RepairRound {
    /// The files that are sound again.
    pub repaired: Vec<String>,
    /// A message, and the peer that it is for.
    pub send: Option<(NodeId, ToNode)>,
    /// Whether the repair gets nowhere for now, so that the node should be rebuilt.
    pub is_stuck: bool,
}

impl CorruptionRepair {
    /// Reads about `budget` bytes of the store again. Returns whether that has ended a pass.
    pub fn scrub(&mut self, store: &NodeStore, budget: u64) -> Result<bool, StoreError> {
        let report = store.scrub(budget)?;
        self.blobs.extend(report.blobs);
        Ok(report.finished)
    }

    /// One round. The node must follow `manifest`, which tells who has what abandoned timelines need. `next_patch` is
    /// [`Host::next_patch`](crate::Host::next_patch).
    pub fn round(
        &mut self,
        store: &NodeStore,
        manifest: &Manifest,
        next_patch: impl FnMut(&Damage) -> NextPatch,
    ) -> Result<RepairRound, StoreError> {
        let (id, mut round) = (store.identity().node, RepairRound::default());
        self.blobs.extend(store.take_damaged_blobs());
        let wanted = match self.next_blob(store, &mut round)? {
            Some(blob) => Some(Wanted::Blob(blob)),
            // A log-only node has no pages to ask for, and little to rebuild.
            None if manifest.tails().contains(id) => {
                round.is_stuck = !store.damage().is_empty();
                None
            }
            None => self
                .next_pages(store, next_patch, &mut round)?
                .map(Wanted::Pages),
        };
        let is_repeat = std::mem::replace(&mut self.wanted, wanted) == wanted;
        self.rounds = if is_repeat { self.rounds + 1 } else { 0 };
        let Some(wanted) = wanted else {
            return Ok(round);
        };
        let (peers, message) = request(manifest, id, wanted);
        let peers = peers.without(id);
        // Any node of a large cluster may have a blob, and each is asked twice.
        round.is_stuck |= self.rounds >= STUCK_MAX.max(2 * ASK_AGAIN * peers.len() as u64);
        if self.rounds.is_multiple_of(ASK_AGAIN) {
            self.turn += usize::from(is_repeat);
            let peer = peers.iter().nth(self.turn % peers.len().max(1));
            round.send = peer.map(|peer| (peer, message));
        }
        Ok(round)
    }

    /// The first blob that is still corrupt.
    fn next_blob(
        &mut self,
        store: &NodeStore,
        round: &mut RepairRound,
    ) -> Result<Option<BlobId>, StoreError> {
        while let Some(&blob) = self.blobs.first() {
            if store.keeps_blob(blob)? {
                round.repaired.push(format!("blob {blob}"));
            } else if store.has_blob(blob) {
                return Ok(Some(blob));
            }
            self.blobs.remove(&blob);
        }
        Ok(None)
    }

    /// Rewrites the layers whose pages have all arrived, and returns what the next one lacks.
    fn next_pages(
        &mut self,
        store: &NodeStore,
        mut next_patch: impl FnMut(&Damage) -> NextPatch,
        round: &mut RepairRound,
    ) -> Result<Option<PageRequest>, StoreError> {
        while let Some(damage) = store.damage().first() {
            round.is_stuck = self.failed_rewrites >= FAILED_REWRITES_MAX;
            match next_patch(damage) {
                NextPatch::Ask(request) => return Ok(Some(request)),
                NextPatch::Stopped => break,
                NextPatch::Done => {}
            }
            match store.repair(damage, &[]) {
                Ok(()) => round.repaired.push(damage.path.display().to_string()),
                Err(error) if error.other_copy_may_have_it() => {
                    self.failed_rewrites += 1;
                    break;
                }
                Err(error) => return Err(error),
            }
            (self.failed_rewrites, round.is_stuck) = (0, false);
        }
        Ok(None)
    }
}

/// The peers that may be asked for something, and the message.
fn request(manifest: &Manifest, asker: NodeId, wanted: Wanted) -> (NodeSet, ToNode) {
    match wanted {
        Wanted::Blob(blob) => {
            let pg = PgId::default();
            (manifest.members(), ToNode::WantBlob { asker, pg, blob })
        }
        Wanted::Pages(request) => {
            let members = manifest.membership(request.pg).map(|it| it.nodes());
            let full = members.unwrap_or_default().difference(manifest.tails());
            let known_as = |id| Some((id, manifest.node(id)?.incarnation));
            let had_as_much = |peer: &NodeId| {
                let both = known_as(*peer).zip(known_as(asker));
                both.is_some_and(|(peer, own)| manifest.had_as_much(peer, own))
            };
            let peers = full.iter().filter(had_as_much).collect();
            (peers, ToNode::WantPages { asker, request })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use aurora_page::{Lsn, PageId, VolumeId};
    use aurora_redo::{Op, PgBatch, Record};
    use aurora_store::MemDisk;

    use super::*;
    use crate::testing::{host, manifest};
    use crate::{Caller, Host, Out};

    const OWN: NodeId = NodeId(0);
    const PEER: NodeId = NodeId(1);

    fn commit(host: &mut Host, id: NodeId, lsn: u64) {
        let (manifest, pg) = (manifest(), PgId(0));
        let install = ToNode::Install {
            epoch: manifest.epoch,
            history: manifest.history.into(),
            incarnation: 2,
            recalled: Lsn::NONE,
            pgs: vec![pg],
        };
        let record = Record {
            lsn: Lsn(lsn),
            origin: VolumeId(1),
            prev_pg: Lsn(lsn - 1),
            prev_page: Lsn::NONE,
            page: PageId(lsn),
            cpl: Some(1),
            op: Op::Free.encode(),
        };
        let batch = PgBatch {
            pg,
            epoch: manifest.epoch,
            vdl: Lsn(lsn - 1),
            records: vec![record],
        };
        host.handle(id, Caller::default(), install);
        host.handle(id, Caller::default(), ToNode::Batch(batch.into()));
        let group = host.begin_sync().unwrap();
        let appended = group.append().unwrap();
        host.finish_sync(group, appended);
    }

    /// A node whose two records are in a corrupt block, and its repairs after a scrub.
    fn corrupted() -> (Host, Arc<NodeStore>, CorruptionRepair) {
        let disk = MemDisk::new();
        let mut own = host(OWN, &disk);
        (1..=2).for_each(|lsn| commit(&mut own, OWN, lsn));
        own.flush().unwrap();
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
                let round = repairs.round(&store, &manifest(), |it| own.next_patch(OWN, it));
                let round = round.unwrap();
                if let Some((PEER, want)) = round.send
                    && let Some(patch) =
                        Out::take_for_peer(&mut peer.handle(PEER, Caller::default(), want))
                {
                    own.handle(OWN, Caller::default(), patch);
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

    /// Another thread stopped the host after a failed write, and the corrupt block was dropped as if its pages had come.
    #[test]
    fn a_node_that_has_stopped_keeps_its_corrupt_part() {
        let (mut own, store, mut repairs) = corrupted();
        own.stop();
        let round = repairs.round(&store, &manifest(), |it| own.next_patch(OWN, it));
        assert!(round.unwrap().repaired.is_empty() && store.damage().len() == 1);
    }
}
