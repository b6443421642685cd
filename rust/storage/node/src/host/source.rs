//! The source's side of a transfer. Every read is a task, so that a peer that catches up delays no acknowledgement.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_proto::{Ask, Copy, CopyState, Gap, Job, NodeId, gossip};
use aurora_redo::{History, PgBatch, PgId, Record};
use aurora_store::{Export, NodeStore, StoreError};

use crate::host::log_only::kept_from;
use crate::host::{At, Host, HostConfig, Task};
use crate::message::{Out, Pages, ToNode};

/// What a read for a peer needs of a copy, so that it can run without the host.
pub(super) struct Source {
    pub(super) store: Arc<NodeStore>,
    pub(super) state: CopyState,
    /// No recovery needs the links of the records up to here.
    settled: Lsn,
    /// The copy has every record up to here, and knows that they are durable.
    durable: Lsn,
    config: HostConfig,
    /// Empty unless the host knows all timelines that are kept.
    kept: Vec<Arc<History>>,
}

impl Host {
    /// A node's copy of a group, if that copy has promised this epoch.
    pub(super) fn copy_of(&self, id: NodeId, pg: PgId, epoch: u64) -> Option<&Copy> {
        let copy = self.nodes.get(&id)?.copies.get(&pg)?;
        (copy.state().epoch == epoch).then_some(copy)
    }

    /// A task that reads a copy and sends the result to a peer. `read` gives `None` if the records are gone.
    pub(super) fn reading_for(
        &self,
        ((id, from), to): (At, NodeId),
        copy: &Copy,
        read: impl FnOnce(&Source) -> Result<Option<ToNode>, StoreError> + Send + 'static,
    ) -> Option<Task> {
        let state = copy.state().clone();
        // The list is of an older manifest unless it begins with the copy's timeline.
        let is_known = self.kept.first() == Some(&state.history);
        // A copy that was just filled with pages has heard of no VDL.
        let branch = state.history.first_new_lsn().prev();
        let durable = copy.last_upto(state.vdl_hint).unwrap_or(state.vdl_hint);
        let source = Source {
            durable: durable.min(state.scl),
            settled: (copy.oldest_tracked_lsn().map_or(Lsn::MAX, Lsn::prev)).max(branch),
            store: self.nodes.get(&id)?.store.clone()?,
            kept: if is_known {
                self.kept.clone()
            } else {
                Vec::new()
            },
            config: self.config,
            state,
        };
        Some(Box::new(move || {
            let pg = source.state.pg;
            // The store says what it gives up before it does so, and it may have done that during the read.
            vec![match read(&source) {
                Ok(Some(message)) if !source.store.has_moved_away(pg) => {
                    Out::Peer { to, from, message }
                }
                Ok(_) => Out::Refused(format!("{id} has dropped what {to} lacks of {pg}")),
                Err(error) => Out::Unreadable(error),
            }]
        }))
    }

    pub(super) fn on_ask(
        &self,
        (id, from): At,
        asker: NodeId,
        (ask, resume): (Ask, Option<PageId>),
    ) -> Option<Task> {
        let copy = self.copy_of(id, ask.pg, ask.epoch);
        let copy = copy.filter(|copy| copy.is_open())?;
        let vouched = copy.complete_prefix_end(&ask.gap);
        let upto = vouched.filter(|upto| resume.is_none() || *upto == ask.gap.upto)?;
        let by_pages = resume.is_some() || ask.gap.after < self.records_from(id, ask.pg);
        if by_pages && (self.tails.contains(id) || self.tails.contains(asker)) {
            return None;
        }
        let (gap, is_tail) = (Gap { upto, ..ask.gap }, self.is_tail(id));
        self.reading_for(((id, from), asker), copy, move |source| {
            let Source { store, state, .. } = source;
            let answer = |(records, upto): (Vec<Record>, Lsn), bytes: u64| {
                let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
                gossip::answer(&ask, &state.history, state.vdl_hint, records, upto, bytes)
            };
            if by_pages {
                let (pages, records) = source.pages(gap, resume)?;
                return Ok(Some(ToNode::Hydrate {
                    source: id,
                    answer: answer((records, upto), u64::MAX),
                    pages,
                }));
            }
            let bytes = source.config.gossip_reply_bytes;
            let answer = answer(source.records(gap, bytes)?, bytes);
            let is_whole = gap.after >= kept_from(store, is_tail.then_some(state));
            Ok(is_whole.then_some(ToNode::Answer(id, answer)))
        })
    }

    pub(super) fn on_give(
        &self,
        (id, from): At,
        (job, resume): (Job, Option<PageId>),
        epoch: u64,
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        if !job.pages && self.tails.contains(id) && job.after < self.records_from(id, job.pg) {
            let why = format!("{id} has already discarded the log records to transfer");
            outs.push(Out::Refused(why));
            return None;
        }
        let copy = self.copy_of(id, job.pg, epoch);
        let copy = copy.filter(|copy| !copy.is_open())?;
        let gap = Gap {
            after: job.after,
            upto: job.upto,
        };
        // A restart may have lost what the inventory listed. The recovery then starts over.
        if copy.complete_prefix_end(&gap) != Some(job.upto) {
            let why = format!("{id} no longer has the log records that its inventory listed");
            outs.push(Out::Refused(why));
            return None;
        }
        self.reading_for(((id, from), job.to), copy, move |source| {
            let (pages, (records, upto)) = match job.pages {
                true => {
                    (source.pages(gap, resume)).map(|(it, records)| (it, (records, job.upto)))?
                }
                false => (Pages::default(), source.records_of_job(gap)?),
            };
            Ok(Some(ToNode::Replicate {
                job: Job { upto, ..job },
                batch: Arc::new(PgBatch {
                    pg: job.pg,
                    epoch,
                    vdl: Lsn::NONE,
                    records,
                }),
                pages,
            }))
        })
    }
}

impl Source {
    /// The first records of a range that are on the copy's timeline, and the LSN up to which none is left out.
    fn records(&self, gap: Gap, bytes: u64) -> Result<(Vec<Record>, Lsn), StoreError> {
        let (mut records, mut upto) = (Vec::new(), gap.after);
        while records.is_empty() && upto < gap.upto {
            records = self.store.records(self.state.pg, upto, gap.upto, bytes)?;
            upto = records.last().map_or(gap.upto, |last| last.lsn);
            records.retain(|record| self.state.history.contains(record.origin, record.lsn));
        }
        Ok((records, upto))
    }

    /// The same for a job. It reaches the end of the range if no record follows, because the range may end between two.
    fn records_of_job(&self, gap: Gap) -> Result<(Vec<Record>, Lsn), StoreError> {
        let (records, after) = self.records(gap, self.config.part_bytes)?;
        let (more, _) = self.records(Gap { after, ..gap }, 1)?;
        Ok((records, if more.is_empty() { gap.upto } else { after }))
    }

    /// The first of some pages, as many as the receiver stores in one layer.
    pub(super) fn export(&self, first: PageId, last: PageId) -> Result<Export, StoreError> {
        let bytes = self.config.export_bytes;
        match self.kept.is_empty() {
            true => self.store.export(first..=last, bytes),
            false => self.store.export_needed(first..=last, bytes, &self.kept),
        }
    }

    /// One part of a group's pages, and with the last part the records whose links the receiver needs.
    fn pages(&self, gap: Gap, resume: Option<PageId>) -> Result<(Pages, Vec<Record>), StoreError> {
        let (first, last) = self.config.pages_of(self.state.pg);
        let (mut exports, mut next) = (Vec::new(), resume.or(Some(first)));
        // Counted by exports and not by their bytes, because one may read much garbage and keep little.
        for _ in 0..self.config.part_bytes.div_ceil(self.config.export_bytes) {
            let Some(page) = next else { break };
            let export = self.export(page, last)?;
            next = export.next;
            exports.push(export);
        }
        // The pages carry every record that is kept, so only those that may not be durable yet are repeated.
        let after = self.settled.clamp(gap.after, gap.upto);
        let records = match next {
            Some(_) => Vec::new(),
            None => self.records(Gap { after, ..gap }, u64::MAX)?.0,
        };
        let pages = Pages {
            resume: resume.filter(|page| *page != first),
            exports: Arc::new(exports),
            complete_to: self.durable,
            ..Pages::default()
        };
        Ok((pages, records))
    }
}
