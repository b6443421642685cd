//! Finds what is corrupt in a node's store, and asks one peer after another for it.

use std::collections::BTreeSet;

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{Damage, NodeStore, StoreError};

use crate::message::{PageRequest, ToNode};

/// In rounds: the pause before an unanswered request goes to the next peer, and how long a repair may make no progress.
const ASK_AGAIN: u64 = 5;
const STUCK_MAX: u64 = 100;

/// The repairs of one incarnation of a node. No garbage collection may run during a round.
#[derive(Debug, Default)]
pub struct CorruptionRepair {
    blobs: BTreeSet<BlobId>,
    /// What was asked for last, and the rounds since it was first asked for.
    wanted: Option<Wanted>,
    rounds: u64,
    /// Chooses the peer. It moves on only when one does not answer.
    turn: usize,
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
    /// Whether the peers do not help, so that the node should be rebuilt.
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
        next_patch: impl FnMut(&Damage) -> Option<PageRequest>,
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
            None => next_pages(store, next_patch, &mut round)?.map(Wanted::Pages),
        };
        let is_repeat = std::mem::replace(&mut self.wanted, wanted) == wanted;
        self.rounds = if is_repeat { self.rounds + 1 } else { 0 };
        if let Some(wanted) = wanted.filter(|_| self.rounds.is_multiple_of(ASK_AGAIN)) {
            self.turn += usize::from(is_repeat);
            round.is_stuck = self.rounds >= STUCK_MAX;
            let (peers, message) = request(manifest, id, wanted);
            let peers = peers.without(id);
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
}

/// Rewrites the layers whose pages have all arrived, and returns what the next one lacks.
fn next_pages(
    store: &NodeStore,
    mut next_patch: impl FnMut(&Damage) -> Option<PageRequest>,
    round: &mut RepairRound,
) -> Result<Option<PageRequest>, StoreError> {
    while let Some(damage) = store.damage().first() {
        if let Some(request) = next_patch(damage) {
            return Ok(Some(request));
        }
        match store.repair(damage, &[]) {
            Ok(()) => round.repaired.push(damage.path.display().to_string()),
            Err(error) if error.other_copy_may_have_it() => {
                round.is_stuck = true;
                break;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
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
