//! Scrubs a node, and repairs what is corrupt with the pages and blobs of its peers.
//!
//! A node that gets nowhere reports itself as corrupt, and the writer rebuilds it.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use aurora_node::{Caller, HostError, PageRequest, ToNode};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{NodeStore, StoreError};

use crate::server::state::{Events, Served};

const SCRUB_BYTES: u64 = 128 << 10;
/// In rounds: the pause before an unanswered request goes to the next peer, and how long a repair may make no progress.
const ASK_AGAIN: u64 = 5;
const STUCK_MAX: u64 = 100;

/// The repairs of one incarnation of a node.
#[derive(Default)]
pub(super) struct Repairs {
    blobs: BTreeSet<BlobId>,
    /// What was asked for last, and the rounds since it was first asked for.
    wanted: Option<Wanted>,
    rounds: u64,
    /// Chooses the peer. It moves on only when one does not answer.
    turn: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Wanted {
    Blob(BlobId),
    Pages(PageRequest),
}

impl Repairs {
    /// One round. The caller holds [`Served::background`].
    pub(super) fn tend(
        &mut self,
        served: &Served,
        store: &NodeStore,
        events: &Events,
    ) -> Result<(), HostError> {
        self.blobs.extend(store.scrub(SCRUB_BYTES)?.blobs);
        self.blobs.extend(store.take_damaged_blobs());
        let id = served.identity.node;
        // A log-only node has no pages to ask for, and little to rebuild.
        if served.host.lock().tails.contains(id) && !store.damage().is_empty() {
            served.is_corrupt.store(true, Ordering::Relaxed);
            return Ok(());
        }
        let manifest = served.peers.lock().manifest.clone();
        let is_followed = |it: &Manifest| {
            let host = served.host.lock();
            host.nodes.get(&id).is_some_and(|node| node.follows(it))
        };
        // Only that manifest tells which peers have what abandoned timelines need.
        let Some(manifest) = manifest.filter(|it| is_followed(it)) else {
            return Ok(());
        };
        let wanted = self.next_wanted(served, store, events)?;
        let is_repeat = std::mem::replace(&mut self.wanted, wanted) == wanted;
        self.rounds = if is_repeat { self.rounds + 1 } else { 0 };
        let Some(wanted) = wanted.filter(|_| self.rounds.is_multiple_of(ASK_AGAIN)) else {
            return Ok(());
        };
        if self.rounds >= STUCK_MAX {
            served.is_corrupt.store(true, Ordering::Relaxed);
        }
        self.turn += usize::from(is_repeat);
        self.ask(served, &manifest, wanted);
        Ok(())
    }

    /// Ends the repairs that have all they need, and returns what the next one lacks.
    fn next_wanted(
        &mut self,
        served: &Served,
        store: &NodeStore,
        events: &Events,
    ) -> Result<Option<Wanted>, StoreError> {
        while let Some(&blob) = self.blobs.first() {
            if store.has_blob(blob) && !store.keeps_blob(blob)? {
                return Ok(Some(Wanted::Blob(blob)));
            }
            self.blobs.remove(&blob);
            events.warn(format!("repaired the corrupt blob {blob}"));
        }
        while let Some(damage) = store.damage().first() {
            let request = served.host.lock().next_patch(served.identity.node, damage);
            if request.is_some() {
                return Ok(request.map(Wanted::Pages));
            }
            if let Err(error) = store.repair(damage, &[]) {
                served.is_corrupt.store(true, Ordering::Relaxed);
                return if error.other_copy_may_have_it() {
                    Ok(None)
                } else {
                    Err(error)
                };
            }
            events.warn(format!(
                "repaired the corrupt layer {} from a peer",
                damage.path.display()
            ));
        }
        Ok(None)
    }

    fn ask(&self, served: &Served, manifest: &Manifest, wanted: Wanted) {
        let (asker, known_as) = (served.identity.node, |id| {
            Some((id, manifest.node(id)?.incarnation))
        });
        let (peers, message): (NodeSet, _) = match wanted {
            Wanted::Blob(blob) => {
                let pg = PgId::default();
                (manifest.members(), ToNode::WantBlob { asker, pg, blob })
            }
            Wanted::Pages(request) => {
                let members = manifest.membership(request.pg).map(|it| it.nodes());
                let full = members.unwrap_or_default().difference(manifest.tails());
                let had_as_much = |peer: &NodeId| {
                    let both = known_as(*peer).zip(known_as(asker));
                    both.is_some_and(|(peer, own)| manifest.had_as_much(peer, own))
                };
                let peers = full.iter().filter(had_as_much).collect();
                (peers, ToNode::WantPages { asker, request })
            }
        };
        let peers = peers.without(asker);
        let peer = peers.iter().nth(self.turn % peers.len().max(1));
        if let Some(route) = peer.and_then(|peer| served.peers.lock().route(peer)) {
            route.send(Caller::default(), message);
        }
    }
}
