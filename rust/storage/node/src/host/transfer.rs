//! Records and pages from node to node: by gossip, and for the jobs of a recovery.
//!
//! ```text
//!   gossip     Summary ──> Ask ──> Answer (records), or Hydrate (pages) where the records were collected
//!   recovery   Give ──> Replicate ──> Ack to the instance that recovers
//! ```
//! A group's pages travel in parts of bounded size. The receiver stores each part and asks for the next one. Its SCL
//! moves only with the last part, so a transfer that is cut off promises nothing.

use std::sync::Arc;

use aurora_page::{PageId, inject_bug, mark};
use aurora_proto::{Answer, Ask, Gap, Job, NodeId, Summary, gossip};
use aurora_redo::{PgBatch, PgId};
use aurora_store::LogEntry;

use crate::comparison::PartId;
use crate::host::log::{Waiting, ticket};
use crate::host::{At, Host, Task};
use crate::message::{Caller, Out, Pages, ToNode};
use crate::node::{Filling, fresh_part};

/// The node that sends a transfer, and the message that asks it for the part of a range that begins at a page.
type Source<'a> = (NodeId, &'a dyn Fn(Gap, Option<PageId>) -> ToNode);

/// What a part of a transfer needs next.
enum Part {
    /// Nothing: it was dropped, or the next one was requested.
    Done,
    /// Its pages must be stored.
    Unstored,
    /// It is the last, and its records go to the WAL.
    Last,
}

impl Host {
    /// What a copy can tell its peers. A copy that is being recovered tells nothing.
    pub fn summary(&self, id: NodeId, pg: PgId) -> Option<Summary> {
        let copy = self.nodes.get(&id)?.copies.get(&pg)?;
        (copy.is_open()).then(|| gossip::summary(copy, self.records_from(id, pg)))
    }

    pub(super) fn on_summary(&mut self, (id, from): At, peer: &Summary, outs: &mut Vec<Out>) {
        if self.seek_witness((id, from), peer, outs) {
            return;
        }
        let node = self.nodes.get_mut(&id);
        let Some(node) = node.filter(|node| node.installed == peer.epoch) else {
            return;
        };
        // The volume may have grown by a group of which nothing has come here yet.
        let mut asks = gossip::asks(node.copy(peer.pg), peer);
        // A log-only copy neither gives pages nor takes them.
        let has_tail = self.tails.contains(id) || self.tails.contains(peer.node);
        if has_tail {
            asks.retain(|ask| ask.gap.after >= peer.floor);
        }
        let position = (
            node.scl(peer.pg),
            node.filling.get(&peer.pg).map(|it| it.next),
        );
        let Some(first) = asks.first() else { return };
        let asking = node.asking.entry(peer.pg).or_default();
        if !asking.is_due(position) {
            return;
        }
        asking.begin(first.gap.upto);
        for mut ask in asks {
            let (after, to, asker) = (ask.gap.after, peer.node, id);
            // An empty copy takes pages even if the records still exist, because only pages are compared.
            let needs_pages = (after.is_none() || after < peer.floor) && after < peer.scl;
            let resume = (needs_pages && !has_tail).then(|| {
                ask.gap.upto = ask.gap.upto.min(peer.scl);
                self.config.pages_of(peer.pg).0
            });
            let message = ToNode::Ask { asker, ask, resume };
            outs.push(Out::Peer { to, from, message });
        }
    }

    pub(super) fn on_answer(
        &mut self,
        (id, from): At,
        (source, answer): (NodeId, Answer),
        pages: Option<Pages>,
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        let (pg, epoch) = (answer.batch.pg, answer.batch.epoch);
        let gap = Gap {
            after: answer.after,
            upto: answer.complete_to,
        };
        // A peer with an old manifest may not know that this node is log-only. One part at a time waits for a witness.
        let takes_no_pages = self.tails.contains(id) || self.nodes.get(&id)?.held(pg).is_some();
        let scl = self.copy_of(id, pg, epoch)?.scl();
        if pages.is_some() && takes_no_pages || scl >= gap.upto {
            return None;
        }
        if let Some(pages) = pages.as_ref().filter(|it| it.digest.is_some()) {
            outs.extend(self.hold((id, from), (source, answer), pages));
            return None;
        }
        let ask = |gap, resume| ToNode::Ask {
            asker: id,
            ask: Ask { pg, epoch, gap },
            resume,
        };
        let part = (&answer.batch, pages.as_ref());
        match self.take_part((id, from), (source, &ask), gap, part, outs) {
            Part::Done => return None,
            Part::Unstored => {
                // The GC horizon may pass the end of the range, and nothing could be compared as of that.
                let at = gap.upto.max(pages.as_ref()?.complete_to);
                let resume = pages.as_ref()?.resume;
                let again = move |pages| ToNode::Hydrate {
                    source,
                    answer,
                    pages,
                };
                let import = self.importing(id, pages?, again)?;
                // A copy with a gap below the range cannot build its pages yet.
                return match scl >= gap.after {
                    true => self.with_digest(
                        id,
                        PartId {
                            pg,
                            epoch,
                            at,
                            resume,
                        },
                        import,
                    ),
                    false => Some(import),
                };
            }
            Part::Last => {}
        }
        let node = self.nodes.get_mut(&id)?;
        let rest = node.asking.get_mut(&pg).and_then(|it| it.rest(gap.upto));
        let rest = rest.map(|upto| {
            ask(
                Gap {
                    after: gap.upto,
                    upto,
                },
                None,
            )
        });
        outs.extend(rest.map(|message| Out::Peer {
            to: source,
            from,
            message,
        }));
        match node.copy(pg).receive(&answer.batch) {
            Ok(accepted) => self.complete((id, None), gap, Arc::new(answer.batch), &accepted),
            Err(refuse) => outs.push(Out::Refused(format!("{id} refuses an answer: {refuse}"))),
        }
        None
    }

    pub(super) fn on_replicate(
        &mut self,
        (id, from): At,
        job: Job,
        (batch, pages): (Arc<PgBatch>, Pages),
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        // A restart forgets a copy that has only been fenced.
        let copy = self.nodes.get_mut(&id)?.copy(job.pg);
        if copy.is_open() || copy.state().epoch != batch.epoch {
            return None;
        }
        let gap = Gap {
            after: job.after,
            upto: job.upto,
        };
        let part = (&*batch, job.pages.then_some(&pages));
        let give = |Gap { after, upto }, resume| ToNode::Give {
            job: Job { after, upto, ..job },
            epoch: batch.epoch,
            resume,
        };
        let again = {
            let batch = Arc::clone(&batch);
            move |pages| ToNode::Replicate { job, batch, pages }
        };
        match self.take_part((id, from), (job.from, &give), gap, part, outs) {
            Part::Done => return None,
            Part::Unstored => return self.importing(id, pages, again),
            Part::Last => {}
        }
        if job.pages
            && self.tails.contains(id)
            && let Some(task) = self.release_first(id, (job.pg, job.upto), || again(pages))
        {
            return Some(task);
        }
        match self.nodes.get_mut(&id)?.copy(job.pg).receive_fenced(&batch) {
            Ok(accepted) => self.complete((id, Some(from)), gap, batch, &accepted),
            Err(refuse) => outs.push(Out::Refused(format!("{id} refuses a job: {refuse}"))),
        }
        None
    }

    /// A task that stores pages, and then hands their message back.
    pub(super) fn importing(
        &self,
        id: NodeId,
        pages: Pages,
        message: impl FnOnce(Pages) -> ToNode + Send + 'static,
    ) -> Option<Task> {
        let store = self.nodes.get(&id)?.store.clone()?;
        Some(Box::new(move || {
            let stored = (pages.exports.iter()).try_for_each(|it| store.import(it).map(drop));
            let is_stored = true;
            vec![match stored {
                Ok(()) => Out::Again(message(Pages { is_stored, ..pages })),
                Err(error) => Out::Failed(error.into()),
            }]
        }))
    }

    /// Takes a part if it is the one that the transfer needs next and its blobs are here. Once its pages are stored, it
    /// asks for the next part.
    fn take_part(
        &mut self,
        (id, from): At,
        (source, request): Source<'_>,
        gap: Gap,
        (batch, pages): (&PgBatch, Option<&Pages>),
        outs: &mut Vec<Out>,
    ) -> Part {
        let (pg, epoch) = (batch.pg, batch.epoch);
        let go_on = |it: Filling| Out::Peer {
            to: source,
            from,
            message: request(it.gap, Some(it.next)),
        };
        // Records from another peer may have filled the range of a transfer meanwhile.
        let begun = self.nodes.get(&id).and_then(|node| {
            let is_needed = |it: &&Filling| it.epoch == epoch && it.gap.upto > node.scl(pg);
            node.filling.get(&pg).filter(is_needed).copied()
        });
        match (pages.map(|pages| (pages.resume, pages.next())), begun) {
            // A repeated request brings the first part again, which resumes a transfer that has stalled.
            (Some((None, Some(_))), Some(begun)) => {
                mark!("a stalled transfer of pages is resumed", id);
                outs.push(go_on(begun));
                return Part::Done;
            }
            (Some((Some(next), _)), _) if begun != Some(Filling { epoch, gap, next }) => {
                return Part::Done;
            }
            _ => {}
        }
        let exports = pages.map_or(&[][..], |pages| &pages.exports[..]);
        let is_stored = pages.is_some_and(|pages| pages.is_stored);
        let needs_blobs = !is_stored;
        inject_bug!(GossipWithoutBlob => let needs_blobs = false);
        // A request that names no page may be answered with records, which are neither compared nor rate limited.
        let first = self.config.pages_of(pg).0;
        let again = (
            source,
            request(gap, pages.map(|it| it.resume.unwrap_or(first))),
        );
        let data = (pg, &batch.records[..], exports);
        if needs_blobs && !self.has_blobs((id, from), Some(again), data, outs) {
            return Part::Done;
        }
        if !is_stored && !exports.is_empty() {
            return Part::Unstored;
        }
        let Some((node, pages)) = self.nodes.get_mut(&id).zip(pages) else {
            return Part::Last;
        };
        let Some(next) = pages.next() else {
            node.filling.remove(&pg);
            return Part::Last;
        };
        let filling = Filling { epoch, gap, next };
        node.filling.insert(pg, filling);
        outs.push(go_on(filling));
        Part::Done
    }

    /// Queues the records that end a transfer. Once they are on disk, the copy has all of the range.
    fn complete(
        &mut self,
        (id, reply): (NodeId, Option<Caller>),
        gap: Gap,
        batch: Arc<PgBatch>,
        accepted: &aurora_proto::Accepted,
    ) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let range = node.copy(batch.pg).hydrating(gap.after, gap.upto);
        let tickets = [accepted.ticket, range].map(|number| ticket(id, batch.pg, number));
        let fresh = fresh_part(&batch, &accepted.fresh);
        let waits = [Waiting::Records { fresh, reply }, Waiting::Range { reply }];
        self.pending.push(LogEntry::batch(batch, tickets), waits);
    }
}
