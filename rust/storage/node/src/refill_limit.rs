//! Limits the rate at which a storage server refills its copies, by delaying its requests for pages and their blobs.
//!
//! Requests for records are never delayed, because a commit may be waiting for a copy that has missed a few.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use aurora_proto::NodeId;
use aurora_redo::{BlobId, PgId};

use crate::message::ToNode;
use crate::policy::Budget;

/// The assumed size of an answer until it arrives.
const ANSWER_BYTES: u64 = 4 << 20;
/// How long a server waits to hear the limit. Refills must go on without a writer, because a recovery may need them.
const LIMIT_WAIT: Duration = Duration::from_secs(2);

/// The requests that wait for a [`Budget`]. `To` says where one goes.
#[derive(Debug, Default)]
pub struct RefillLimit<To> {
    /// The limit, once a writer has sent it.
    pub bytes_per_s: Option<u64>,
    age: Duration,
    budget: Budget,
    /// The requests of this tick that are not answered yet.
    unanswered: u64,
    /// The blobs that each group's newest part refers to.
    blobs: BTreeMap<PgId, BTreeSet<BlobId>>,
    /// Each with the copy that asks.
    delayed: VecDeque<((PgId, NodeId), To, ToNode)>,
}

impl<To> RefillLimit<To> {
    /// Returns a message for a peer if it may go out now. Otherwise [`RefillLimit::next_due`] returns it.
    pub fn admit(&mut self, to: To, message: ToNode) -> Option<ToNode> {
        let copy = match &message {
            ToNode::Ask { asker, ask, resume } if resume.is_some() => {
                let copy = (ask.pg, *asker);
                // Gossip takes a delayed request for a lost one, and starts over. Only the most advanced one is kept.
                let is_behind =
                    |it: &ToNode| matches!(it, ToNode::Ask { resume: old, .. } if old < resume);
                self.delayed
                    .retain(|(of, _, it)| *of != copy || !is_behind(it));
                self.delayed
                    .iter()
                    .all(|(of, ..)| *of != copy)
                    .then_some(copy)?
            }
            ToNode::WantBlob { asker, pg, blob } if self.is_refilled(*pg, *blob) => (*pg, *asker),
            _ => return Some(message),
        };
        if self.delayed.is_empty() && self.reserve() {
            return Some(message);
        }
        self.delayed.push_back((copy, to, message));
        None
    }

    /// Charges for a message that has arrived, if it belongs to a refill.
    pub fn charge(&mut self, message: &ToNode) {
        let bytes: u64 = match message {
            ToNode::Hydrate { answer, pages, .. } => {
                self.blobs.insert(answer.batch.pg, message.blobs());
                pages.exports.iter().map(|export| export.bytes()).sum()
            }
            ToNode::PutBlob { blob, .. } if self.is_refilled(blob.pg, blob.id) => blob.bytes(),
            _ => return,
        };
        self.budget.spend(bytes);
        self.unanswered = self.unanswered.saturating_sub(1);
    }

    /// Credits the time since the last tick. Unused credit expires.
    pub fn tick(&mut self, elapsed: Duration) {
        self.age += elapsed;
        if let Some(rate) = (self.bytes_per_s).or((self.age >= LIMIT_WAIT).then_some(u64::MAX)) {
            let earned = (rate as f64 * elapsed.as_secs_f64().min(1.0)).ceil();
            self.budget.grant(earned as u64);
            self.unanswered = 0;
        }
    }

    /// Takes the oldest delayed request, if it may go out now.
    pub fn next_due(&mut self) -> Option<(To, ToNode)> {
        let is_due = self.is_delaying() && self.reserve();
        let (_, to, message) = is_due.then(|| self.delayed.pop_front())??;
        Some((to, message))
    }

    /// Whether any request waits.
    pub fn is_delaying(&self) -> bool {
        !self.delayed.is_empty()
    }

    fn reserve(&mut self) -> bool {
        let has_credit = self.budget.left() > self.unanswered * ANSWER_BYTES;
        self.unanswered += u64::from(has_credit);
        has_credit
    }

    fn is_refilled(&self, pg: PgId, blob: BlobId) -> bool {
        self.blobs.get(&pg).is_some_and(|it| it.contains(&blob))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aurora_page::{Lsn, PageId};
    use aurora_proto::{Ask, Gap};

    use super::*;
    use crate::Blob;

    const PEER: NodeId = NodeId(1);
    const SECOND: Duration = Duration::from_secs(1);

    fn tick(limit: &mut RefillLimit<NodeId>, elapsed: Duration) -> Vec<(NodeId, ToNode)> {
        limit.tick(elapsed);
        std::iter::from_fn(|| limit.next_due()).collect()
    }

    fn ask(pg: u32, resume: Option<u64>) -> ToNode {
        let (pg, after, upto) = (PgId(pg), Lsn::NONE, Lsn(9));
        let gap = Gap { after, upto };
        ToNode::Ask {
            asker: NodeId(0),
            ask: Ask { pg, epoch: 1, gap },
            resume: resume.map(PageId),
        }
    }

    #[test]
    fn requests_for_pages_wait_until_the_last_answer_is_paid_for() {
        let (pg, id) = (PgId(0), BlobId(7));
        let mut limit = RefillLimit {
            bytes_per_s: Some(100),
            blobs: BTreeMap::from([(pg, BTreeSet::from([id]))]),
            ..RefillLimit::default()
        };
        let pages = vec![vec![0_u8; 350].into()];
        let blob = Arc::new(Blob { id, pg, pages });
        limit.charge(&ToNode::PutBlob { blob, epoch: 1 });
        for group in [0, 1] {
            assert!(limit.admit(PEER, ask(group, Some(0))).is_none());
        }
        assert!(limit.admit(PEER, ask(0, None)).is_some(), "records");
        assert_eq!(
            [SECOND; 6].map(|it| tick(&mut limit, it).len()),
            [0, 0, 0, 1, 1, 0]
        );
    }

    #[test]
    fn without_a_limit_the_most_advanced_request_goes_out_after_a_wait() {
        let mut limit = RefillLimit::default();
        for page in [0, 5, 0, 5] {
            assert!(limit.admit(PEER, ask(0, Some(page))).is_none());
        }
        assert!(tick(&mut limit, SECOND).is_empty());
        let sent = tick(&mut limit, LIMIT_WAIT);
        assert!(matches!(sent[..], [(_, ToNode::Ask { resume, .. })] if resume == Some(PageId(5))));
    }
}
