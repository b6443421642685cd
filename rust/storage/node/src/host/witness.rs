//! Has a second peer confirm each part of a transfer of pages, before the transfer goes on.
//!
//! ```text
//!   source ──Hydrate──> receiver ──Compare (digests)──> witness
//!   source <───Ask───── receiver <──────Compared─────── witness
//! ```
//! The receiver stores the part, and holds its message until the answer arrives. The summaries of gossip show which
//! peers can be the witness, and serve as the clock for repeating a request.

use std::sync::Arc;

use aurora_proto::{Answer, NodeId, Summary};
use aurora_store::Export;

use crate::comparison::{Mismatch, PartDigest, PartId};
use crate::host::{At, Host, Task};
use crate::message::{Out, Pages, ToNode};
use crate::node::HeldPart;

/// After this many summaries in a row from peers that cannot be the witness, the source itself may be.
const SOURCE_SERVES_AFTER: u32 = 6;
/// After this many, the part is dropped, and the copy asks for its range again.
const DROP_AFTER: u32 = 30;

impl Host {
    /// Extends the task that imports a part: it also computes the digest, which comes back with the message.
    pub(super) fn with_digest(&self, id: NodeId, part: PartId, import: Task) -> Option<Task> {
        let store = self.nodes.get(&id)?.store.clone()?;
        let history = Arc::clone(&self.copy_of(id, part.pg, part.epoch)?.state().history);
        let for_each = self.for_each;
        Some(Box::new(move || {
            let mut outs = import();
            if let Some(Out::Again(ToNode::Hydrate { pages, .. })) = outs.last_mut() {
                match PartDigest::of(&store, part, &pages.exports, &history, for_each) {
                    Ok(digest) => pages.digest = digest.map(Arc::new),
                    Err(error) => return vec![Out::Unreadable(error)],
                }
            }
            outs
        }))
    }

    /// Holds a stored part. Returns the request to the witness of the previous part, if there was one.
    pub(super) fn hold(
        &mut self,
        at: At,
        (source, answer): (NodeId, Answer),
        pages: &Pages,
    ) -> Option<Out> {
        let (node, digest) = (self.nodes.get_mut(&at.0)?, pages.digest.clone()?);
        let check = node.checks.entry(digest.part.pg).or_default();
        let held = check.held.insert(HeldPart {
            source,
            answer,
            digest,
            next: pages.next(),
            asking: Default::default(),
            unsuitable: 0,
            dispute: None,
        });
        let may_serve = |it: &NodeId| *it != source || check.lacks_second_peer;
        held.request(at, check.witness.filter(may_serve)?)
    }

    /// Counts a peer's summary, and may ask that peer to be the witness. Returns whether a part is still held.
    pub(super) fn seek_witness(&mut self, at: At, peer: &Summary, outs: &mut Vec<Out>) -> bool {
        let Some(node) = self.nodes.get_mut(&at.0) else {
            return false;
        };
        let scl = node.scl(peer.pg);
        let Some(check) = node.checks.get_mut(&peer.pg) else {
            return false;
        };
        check.held.take_if(|it| {
            let lacks_witness = it.unsuitable >= DROP_AFTER;
            scl >= it.answer.complete_to || lacks_witness && it.dispute.is_none()
        });
        let Some(held) = &mut check.held else {
            return false;
        };
        let may_serve = peer.node != held.source
            || held.unsuitable >= SOURCE_SERVES_AFTER && held.dispute.is_none();
        if may_serve && peer.scl >= held.digest.part.at && !self.tails.contains(peer.node) {
            (check.witness, held.unsuitable) = (Some(peer.node), 0);
            check.lacks_second_peer = peer.node == held.source;
            outs.extend(held.request(at, peer.node));
        } else {
            held.unsuitable += 1;
        }
        true
    }

    pub(super) fn on_compare(
        &self,
        at: At,
        asker: NodeId,
        digest: Arc<PartDigest>,
        dispute: Option<Mismatch>,
    ) -> Option<Task> {
        let (witness, part) = (at.0, digest.part);
        let copy = self.copy_of(witness, part.pg, part.epoch)?;
        if !copy.is_open() || copy.scl() < part.at || self.tails.contains(witness) {
            return None;
        }
        let for_each = self.for_each;
        self.reading_for((at, asker), copy, move |own| {
            let mismatch = digest.mismatch(&own.store, &own.state.history, for_each);
            let can_judge = match dispute {
                Some(Mismatch::Page(page, at)) => {
                    own.store.materialise(page, at, &own.state.history).is_ok()
                }
                Some(Mismatch::Blob(blob)) => own.store.blob_digest(blob).is_ok(),
                _ => true,
            };
            Ok(can_judge.then_some(ToNode::Compared {
                witness,
                part,
                mismatch,
            }))
        })
    }

    /// Takes a witness's answer. Returns the held message if its transfer may go on.
    pub(super) fn on_compared(
        &mut self,
        at: At,
        (witness, part): (NodeId, PartId),
        mismatch: Option<Mismatch>,
        outs: &mut Vec<Out>,
    ) -> Option<ToNode> {
        let (id, checks) = (at.0, &mut self.nodes.get_mut(&at.0)?.checks);
        let check = checks.get_mut(&part.pg)?;
        let held = check.held.as_mut().filter(|it| it.digest.part == part)?;
        let source = held.source;
        if let Some(found @ (Mismatch::Page(..) | Mismatch::Blob(_))) = mismatch {
            if held.dispute.replace(found).is_none() {
                let warning =
                    format!("{found} between {id} and {witness}; it was copied from {source}");
                outs.push(Out::Violation(warning));
            }
            return None;
        }
        let counts = held.dispute.is_none() || witness != source && mismatch.is_none();
        // An unreadable part is dropped, and gossip fetches it again.
        let HeldPart { answer, next, .. } = check
            .held
            .take_if(|_| counts)
            .filter(|_| mismatch.is_none())?;
        if next.is_none() {
            checks.remove(&part.pg);
        }
        let pages = Pages {
            resume: part.resume,
            exports: Arc::new(vec![Export {
                next,
                ..Export::default()
            }]),
            is_stored: true,
            ..Pages::default()
        };
        // Garbage collection may have run while the part was held.
        self.has_blobs(at, None, (part.pg, &answer.batch.records, &[]), outs)
            .then_some(ToNode::Hydrate {
                source,
                answer,
                pages,
            })
    }
}

impl HeldPart {
    /// The request to a witness, unless the last one is too recent.
    fn request(&mut self, (asker, from): At, to: NodeId) -> Option<Out> {
        let (is_due, digest) = (self.asking.is_due(Default::default()), self.digest.clone());
        let message = ToNode::Compare {
            asker,
            digest,
            dispute: self.dispute,
        };
        is_due.then_some(Out::Peer { to, from, message })
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::{Lsn, PageId};
    use aurora_redo::{BlobId, PgId};
    use aurora_store::MemDisk;

    use super::*;
    use crate::testing::{commit_to, handle, host, install, sync};

    const PG: PgId = PgId(0);

    /// Node 0 is empty. Each further node has one record, at LSN 1, for the given page.
    fn hosts(pages: &[u64]) -> Vec<Host> {
        let mut hosts = vec![host(NodeId(0), &MemDisk::new())];
        install(&mut hosts[0], NodeId(0));
        for (id, page) in (1..).map(NodeId).zip(pages) {
            let mut peer = host(id, &MemDisk::new());
            commit_to(&mut peer, id, 1, PageId(*page));
            hosts.push(peer);
        }
        hosts
    }

    /// Each of these peers sends node 0 a summary, and all resulting messages are delivered. Returns the warnings.
    fn gossip(hosts: &mut [Host], peers: &[u16]) -> Vec<String> {
        let mut warnings = Vec::new();
        for peer in peers {
            let summary = hosts[usize::from(*peer)].summary(NodeId(*peer), PG);
            let mut queue = vec![(NodeId(0), ToNode::Summary(summary.unwrap()))];
            while let Some((id, message)) = queue.pop() {
                for out in handle(&mut hosts[usize::from(id.0)], id, message) {
                    match out {
                        Out::Peer { to, message, .. } => queue.push((to, message)),
                        Out::Violation(warning) => warnings.push(warning),
                        _ => {}
                    }
                }
            }
            sync(&mut hosts[0]);
        }
        warnings
    }

    fn is_refilled(hosts: &[Host]) -> bool {
        hosts[0].nodes[&NodeId(0)].scl(PG) == Lsn(1)
    }

    #[test]
    fn a_refilled_copy_counts_once_a_second_peer_confirms_it() {
        let mut hosts = hosts(&[1, 1]);
        assert!(gossip(&mut hosts, &[1, 1]).is_empty() && !is_refilled(&hosts));
        assert!(gossip(&mut hosts, &[2]).is_empty() && is_refilled(&hosts));
    }

    #[test]
    fn a_disputed_page_is_reported_and_only_a_third_peer_can_confirm_it() {
        let mut hosts = hosts(&[1, 2, 1]);
        let warnings = gossip(&mut hosts, &[1, 2]);
        assert!(warnings[0].contains("differs between"), "{warnings:?}");
        gossip(&mut hosts, &[1; 50]);
        assert!(!is_refilled(&hosts));
        gossip(&mut hosts, &[3, 3]);
        assert!(is_refilled(&hosts));
    }

    #[test]
    fn a_first_part_that_waited_for_a_blob_is_requested_as_pages_again() {
        let (mut hosts, own, blob) = (hosts(&[1]), NodeId(0), BlobId(7));
        let mut message = ToNode::Summary(hosts[1].summary(NodeId(1), PG).unwrap());
        for id in [0_u16, 1, 0] {
            if let ToNode::Hydrate { pages, .. } = &mut message {
                Arc::make_mut(&mut pages.exports)[0].blobs.push(blob);
            }
            let mut outs = handle(&mut hosts[usize::from(id)], NodeId(id), message);
            message = Out::take_for_peer(&mut outs).unwrap();
        }
        let again = hosts[0].alive(own).unwrap().on_fetched(PG, blob);
        assert!(matches!(again, Some((_, ToNode::Ask { resume, .. })) if resume.is_some()));
    }

    #[test]
    fn the_only_complete_peer_is_its_own_witness() {
        let mut hosts = hosts(&[1]);
        gossip(&mut hosts, &[1; SOURCE_SERVES_AFTER as usize + 2]);
        assert!(is_refilled(&hosts));
    }
}
