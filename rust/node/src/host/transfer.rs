//! Records and pages from node to node: by gossip, and for the jobs of a recovery.
//!
//! ```text
//!   gossip     Summary ──> Ask ──> Answer (records), or Hydrate (pages) where the records were collected
//!   recovery   Give ──> Replicate ──> Ack to the instance that recovers
//! ```
//! A group's pages travel in parts of bounded size. The receiver stores each part and asks for the next one. Its SCL
//! moves only with the last part, so a transfer that is cut off promises nothing.

use std::sync::Arc;

use aurora_page::{Lsn, PageId, inject_bug};
use aurora_proto::{Answer, Ask, Copy, CopyState, Gap, Job, NodeId, Summary, gossip};
use aurora_redo::{PgBatch, PgId, Record};
use aurora_store::{LogEntry, NodeStore, StoreError};

use crate::host::log::{Accepted, Waiting, ticket};
use crate::host::log_only::kept_from;
use crate::host::{At, Host, HostConfig, Task};
use crate::message::{Caller, Out, Pages, ToNode};
use crate::node::{Filling, fresh_part};

/// The node that sends a transfer, and the message that asks it for the part of a range that begins at a page.
type Source<'a> = (NodeId, &'a dyn Fn(Gap, Option<PageId>) -> ToNode);

impl Host {
    /// What a copy can tell its peers. A copy that is being recovered tells nothing.
    pub fn summary(&self, id: NodeId, pg: PgId) -> Option<Summary> {
        let copy = self.nodes.get(&id)?.copies.get(&pg)?;
        (copy.is_open()).then(|| gossip::summary(copy, self.records_from(id, pg)))
    }

    pub(super) fn on_summary(&mut self, (id, from): At, peer: &Summary, outs: &mut Vec<Out>) {
        let node = self.nodes.get_mut(&id);
        let Some(node) = node.filter(|node| node.installed == peer.epoch) else {
            return;
        };
        // The volume may have grown by a group of which nothing has come here yet.
        let mut asks = gossip::asks(node.copy(peer.pg), peer);
        // A log-only copy neither gives pages nor takes them.
        if self.tails.contains(id) || self.tails.contains(peer.node) {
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
        outs.extend(asks.into_iter().map(|ask| Out::Peer {
            to: peer.node,
            from,
            message: ToNode::Ask {
                asker: id,
                ask,
                resume: None,
            },
        }));
    }

    /// The read is a task, so that a peer that catches up does not delay this node's acknowledgements.
    pub(super) fn on_ask(
        &self,
        (id, from): At,
        asker: NodeId,
        (ask, resume): (Ask, Option<PageId>),
    ) -> Option<Task> {
        let (_, copy) = self
            .source(id, ask.pg, ask.epoch)
            .filter(|(_, copy)| copy.is_open())?;
        let vouched = copy.vouches(&ask.gap);
        let upto = vouched.filter(|upto| resume.is_none() || *upto == ask.gap.upto)?;
        let by_pages = resume.is_some() || ask.gap.after < self.records_from(id, ask.pg);
        if by_pages && (self.tails.contains(id) || self.tails.contains(asker)) {
            return None;
        }
        let (gap, state) = (Gap { upto, ..ask.gap }, copy.state().clone());
        let (store, config, is_tail) = (
            self.nodes.get(&id)?.store.clone()?,
            self.config,
            self.is_tail(id),
        );
        Some(Box::new(move || {
            let answer = |(records, upto): (Vec<Record>, Lsn), bytes: u64| {
                let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
                gossip::answer(&ask, &state.history, state.vdl_hint, records, upto, bytes)
            };
            let message =
                match by_pages {
                    false => read_records(&store, &state, gap, config.give_bytes)
                        .map(|read| ToNode::Answer(id, answer(read, config.give_bytes))),
                    true => read_pages(&store, &state, (gap, resume), &config).map(
                        |(pages, records)| ToNode::Hydrate {
                            source: id,
                            answer: answer((records, upto), u64::MAX),
                            pages,
                        },
                    ),
                };
            // The store says what it gives up before it does so, and it may have done that during the read.
            let lacks_records =
                !by_pages && gap.after < kept_from(&store, is_tail.then_some(&state));
            match lacks_records || store.has_left(ask.pg) {
                true => Vec::new(),
                false => vec![to_peer((id, from), asker, message)],
            }
        }))
    }

    pub(super) fn on_answer(
        &mut self,
        (id, from): At,
        (source, answer): (NodeId, Answer),
        pages: Option<&Pages>,
        outs: &mut Vec<Out>,
    ) {
        let (pg, epoch) = (answer.batch.pg, answer.batch.epoch);
        let gap = Gap {
            after: answer.after,
            upto: answer.complete_to,
        };
        let target = self.source(id, pg, epoch);
        // A peer with an old manifest may not know that this node is log-only.
        let takes_no_pages = pages.is_some() && self.tails.contains(id);
        if takes_no_pages || target.is_none_or(|(_, copy)| copy.scl() >= gap.upto) {
            return;
        }
        let ask = |gap, resume| ToNode::Ask {
            asker: id,
            ask: Ask { pg, epoch, gap },
            resume,
        };
        if !self.store_part(
            (id, from),
            (source, &ask),
            gap,
            (&answer.batch, pages),
            outs,
        ) {
            return;
        }
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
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
        outs.extend(rest.map(|it| to_peer((id, from), source, Ok(it))));
        match node.copy(pg).receive(&answer.batch) {
            Ok(accepted) => self.complete((id, None), gap, Arc::new(answer.batch), &accepted),
            Err(refuse) => outs.push(Out::Note(format!("{id} refuses an answer: {refuse}"))),
        }
    }

    pub(super) fn on_give(
        &self,
        (id, from): At,
        (job, resume): (Job, Option<PageId>),
        epoch: u64,
        outs: &mut Vec<Out>,
    ) {
        if !job.pages && self.tails.contains(id) && job.after < self.records_from(id, job.pg) {
            let note = format!("{id} has already discarded the log records to transfer");
            return outs.push(Out::Note(note));
        }
        let source = self.source(id, job.pg, epoch);
        let Some((store, copy)) = source.filter(|(_, copy)| !copy.is_open()) else {
            return;
        };
        let gap = Gap {
            after: job.after,
            upto: job.upto,
        };
        // A repair may have removed what the inventory listed. The recovery then starts over.
        if copy.vouches(&gap) != Some(job.upto) {
            let note = format!("{id} no longer has the log records that its inventory listed");
            return outs.push(Out::Note(note));
        }
        let read = match job.pages {
            true => read_pages(store, copy.state(), (gap, resume), &self.config)
                .map(|(pages, records)| (pages, records, job.upto)),
            false => read_job(store, copy.state(), gap, self.config.part_bytes)
                .map(|(records, upto)| (Pages::default(), records, upto)),
        };
        let message = read.map(|(pages, records, upto)| ToNode::Replicate {
            job: Job { upto, ..job },
            batch: Arc::new(PgBatch {
                pg: job.pg,
                epoch,
                vdl: Lsn::NONE,
                records,
            }),
            pages,
        });
        outs.push(to_peer((id, from), job.to, message));
    }

    pub(super) fn on_replicate(
        &mut self,
        (id, from): At,
        job: Job,
        (batch, pages): (Arc<PgBatch>, &Pages),
        outs: &mut Vec<Out>,
    ) {
        let gap = Gap {
            after: job.after,
            upto: job.upto,
        };
        let part = (&*batch, job.pages.then_some(pages));
        let give = |Gap { after, upto }, resume| ToNode::Give {
            job: Job { after, upto, ..job },
            epoch: batch.epoch,
            resume,
        };
        if !self.store_part((id, from), (job.from, &give), gap, part, outs) {
            return;
        }
        let node = self.nodes.get_mut(&id);
        let Some(Ok(accepted)) = node.map(|node| node.copy(job.pg).receive_fenced(&batch)) else {
            return;
        };
        if job.pages
            && self.tails.contains(id)
            && let Err(error) = self.release_group(id, job.pg, job.upto)
        {
            return outs.push(Out::Failed(error.to_string()));
        }
        self.complete((id, Some(from)), gap, batch, &accepted);
    }

    /// A node's store and its copy of a group, if that copy has promised this epoch.
    fn source(&self, id: NodeId, pg: PgId, epoch: u64) -> Option<(&NodeStore, &Copy)> {
        let node = self.nodes.get(&id)?;
        let copy = node.copies.get(&pg)?;
        (copy.state().epoch == epoch).then_some((node.store.as_deref()?, copy))
    }

    /// Stores the pages of a part, if it is the one that the transfer needs next and its blobs are here. It asks for
    /// the next part, or returns true after the last.
    fn store_part(
        &mut self,
        (id, from): At,
        (source, request): Source<'_>,
        gap: Gap,
        (batch, pages): (&PgBatch, Option<&Pages>),
        outs: &mut Vec<Out>,
    ) -> bool {
        let (pg, epoch) = (batch.pg, batch.epoch);
        let go_on = |it: Filling| to_peer((id, from), source, Ok(request(it.gap, Some(it.next))));
        // Records from another peer may have filled the range of a transfer meanwhile.
        let begun = self.nodes.get(&id).and_then(|node| {
            let is_needed = |it: &&Filling| it.epoch == epoch && it.gap.upto > node.scl(pg);
            node.filling.get(&pg).filter(is_needed).copied()
        });
        match (pages.map(|pages| (pages.resume, pages.next())), begun) {
            // A repeated request brings the first part again, which resumes a transfer that has stalled.
            (Some((None, Some(_))), Some(begun)) => {
                outs.push(go_on(begun));
                return false;
            }
            (Some((Some(next), _)), _) if begun != Some(Filling { epoch, gap, next }) => {
                return false;
            }
            _ => {}
        }
        let exports = pages.map_or(&[][..], |pages| &pages.exports[..]);
        let needs_blobs = true;
        inject_bug!(GossipWithoutBlob => let needs_blobs = false);
        let again = (source, request(gap, pages.and_then(|it| it.resume)));
        if needs_blobs && !self.has_blobs((id, from), Some(again), (batch, exports), outs) {
            return false;
        }
        let Some((node, pages)) = self.nodes.get_mut(&id).zip(pages) else {
            return true;
        };
        let import =
            |store: &NodeStore| exports.iter().try_for_each(|it| store.import(it).map(drop));
        if let Some(Err(error)) = node.store.as_deref().map(import) {
            outs.push(Out::Failed(error.to_string()));
            return false;
        }
        let Some(next) = pages.next() else {
            node.filling.remove(&pg);
            return true;
        };
        let filling = Filling { epoch, gap, next };
        node.filling.insert(pg, filling);
        outs.push(go_on(filling));
        false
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
        self.pending.push(Accepted {
            entry: LogEntry::batch(batch, tickets),
            waits: vec![Waiting::Records { fresh, reply }, Waiting::Range { reply }],
        });
    }
}

fn to_peer((id, from): At, to: NodeId, message: Result<ToNode, StoreError>) -> Out {
    match message {
        Ok(message) => Out::Peer { to, from, message },
        Err(error) => Out::Note(format!("{id} cannot send missing data to {to}: {error}")),
    }
}

/// The first records of a range that are on the copy's timeline, and the LSN up to which none is left out.
fn read_records(
    store: &NodeStore,
    state: &CopyState,
    gap: Gap,
    bytes: u64,
) -> Result<(Vec<Record>, Lsn), StoreError> {
    let (mut records, mut upto) = (Vec::new(), gap.after);
    while records.is_empty() && upto < gap.upto {
        records = store.records(state.pg, upto, gap.upto, bytes)?;
        upto = records.last().map_or(gap.upto, |last| last.lsn);
        records.retain(|record| state.history.contains(record.origin, record.lsn));
    }
    Ok((records, upto))
}

/// The same for a job. It reaches the end of the range if no record follows, because the range may end between two.
fn read_job(
    store: &NodeStore,
    state: &CopyState,
    gap: Gap,
    bytes: u64,
) -> Result<(Vec<Record>, Lsn), StoreError> {
    let (records, after) = read_records(store, state, gap, bytes)?;
    let (more, _) = read_records(store, state, Gap { after, ..gap }, 1)?;
    Ok((records, if more.is_empty() { gap.upto } else { after }))
}

/// One part of a group's pages, and with the last part the records whose links the receiver needs.
fn read_pages(
    store: &NodeStore,
    state: &CopyState,
    (gap, resume): (Gap, Option<PageId>),
    config: &HostConfig,
) -> Result<(Pages, Vec<Record>), StoreError> {
    let first = u64::from(state.pg.0) * config.segment_pages;
    let last = PageId(first + config.segment_pages - 1);
    let (mut exports, mut bytes) = (Vec::new(), 0);
    let mut next = resume.or(Some(PageId(first)));
    while let Some(page) = next.filter(|_| bytes < config.part_bytes) {
        let export = store.export(page..=last, config.export_bytes)?;
        (next, bytes) = (export.next, bytes + export.bytes().max(1));
        exports.push(export);
    }
    // The pages carry every record that is kept. A long transfer repeats only those that may not be durable yet.
    let after = match resume {
        Some(_) => state.vdl_hint.clamp(gap.after, gap.upto),
        None => gap.after,
    };
    let records = match next {
        Some(_) => Vec::new(),
        None => read_records(store, state, Gap { after, ..gap }, u64::MAX)?.0,
    };
    let exports = Arc::new(exports);
    Ok((Pages { resume, exports }, records))
}
