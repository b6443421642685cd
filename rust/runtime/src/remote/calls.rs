//! The writer's requests that a thread waits for: reads, scans, commit times, blobs, and the check of its epoch.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::{next_copy, read_point};
use aurora_net::Body;
use aurora_node::wire::{self, Called};
use aurora_node::{Blob, CommitQuery, NoPage, ReadPoint, Scanned, ToInstance, ToNode};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeId, NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_store::{CommitPoint, ScanPage};

use crate::error::Error;
use crate::remote::client::{Call, Key};
use crate::remote::courier::Parcel;
use crate::remote::endpoint::Lane;
use crate::remote::{Remote, TICK};
use crate::volume::EmbeddedVolume;

/// The deadline of a call.
const CALL_LIMIT: Duration = Duration::from_secs(60);
/// The same while too few nodes answer for it to succeed.
const OUTAGE_LIMIT: Duration = Duration::from_secs(10);
/// Large requests are repeated, or sent to another copy, after this long.
const BULK_AGAIN: Duration = Duration::from_secs(2);

impl Call<'_> {
    /// Fails once the call is past its deadline, or nothing can come of it.
    fn check(
        &self,
        volume: &EmbeddedVolume,
        can_succeed: bool,
        late: impl FnOnce() -> Error,
    ) -> Result<(), Error> {
        volume.check()?;
        match self.begun.elapsed()
            < if can_succeed {
                CALL_LIMIT
            } else {
                OUTAGE_LIMIT
            } {
            true => Ok(()),
            false => Err(late()),
        }
    }
}

impl Remote {
    /// A page as of `at`.
    pub(crate) fn page(
        &self,
        volume: &EmbeddedVolume,
        page: PageId,
        at: Lsn,
    ) -> Result<Page, Error> {
        let request = |read, point| ToNode::Read { read, page, point };
        self.read(
            volume,
            (page, at),
            Lane::Read,
            request,
            |answer| match answer {
                ToInstance::Page { page, .. } => page.map(Arc::unwrap_or_clone),
                _ => Err(NoPage::NotReady),
            },
        )
    }

    /// Pages of one extent as of `at`, for a scan.
    pub(crate) fn scan(
        &self,
        volume: &EmbeddedVolume,
        pages: &[PageId],
        at: Lsn,
    ) -> Result<Vec<(PageId, ScanPage)>, Error> {
        let Some(first) = pages.first() else {
            return Ok(Vec::new());
        };
        let request = |read, point| ToNode::Scan {
            read,
            pages: pages.to_vec(),
            point,
        };
        let own = |Scanned(id, page)| Ok((id, Arc::into_inner(page?).ok_or(NoPage::NotReady)?));
        let found = self.read(
            volume,
            (*first, at),
            Lane::Bulk,
            request,
            |answer| match answer {
                ToInstance::Scanned { pages, .. } => pages.into_iter().map(own).collect(),
                _ => Err(NoPage::NotReady),
            },
        );
        let single = |id: &PageId| Ok((*id, ScanPage::Plain(self.page(volume, *id, at)?)));
        match found {
            // Each copy may be corrupt in another page.
            Err(Error::Corrupt { .. }) => pages.iter().map(single).collect(),
            found => found,
        }
    }

    /// Asks one copy after another, each when the last one is late or has failed, and takes the first good answer.
    fn read<T>(
        &self,
        volume: &EmbeddedVolume,
        (page, at): (PageId, Lsn),
        lane: Lane,
        request: impl Fn(u64, ReadPoint) -> ToNode,
        take: impl Fn(ToInstance) -> Result<T, NoPage>,
    ) -> Result<T, Error> {
        let pg = PgId(volume.geometry().segment_of(page) as u32);
        let (read, call) = self.client.calls.begin_read();
        let (mut asked, mut unreadable, mut too_old) = (NodeSet::EMPTY, NodeSet::EMPTY, false);
        let mut sent: Vec<(NodeId, Instant)> = Vec::new();
        loop {
            let (point, complete) = read_point(&volume.writer.lock(), pg, at);
            let complete = complete.difference(volume.lost());
            let candidates = complete.difference(unreadable);
            if candidates.is_empty() && !complete.is_empty() {
                return Err(match too_old {
                    true => Error::lsn_outside(at, self.floor(), volume.vdl()),
                    false => Error::corrupt(format!(
                        "no copy of page {page} is readable at LSN {at}; bring back any missing nodes"
                    )),
                });
            }
            call.check(volume, !candidates.is_empty(), || volume.unreadable(at))?;
            let (node, hedge_us) =
                next_copy(&mut self.client.router.lock(), candidates, &mut asked);
            if let Some(node) = node {
                sent.push((node, Instant::now()));
                let body = Body::new(&request(read, point)).map_err(Error::corrupt)?;
                self.client.ask(NodeSet::one(node), (lane, false), &body);
            }
            let patience = match (lane, node) {
                (Lane::Bulk, Some(_)) => BULK_AGAIN,
                _ => Duration::from_micros(hedge_us),
            };
            let Ok((node, answer)) = call.answers.recv_timeout(patience) else {
                continue;
            };
            match take(answer) {
                Ok(found) => {
                    self.client.note_latency(lane, node, &sent);
                    volume.meter.read();
                    return Ok(found);
                }
                Err(NoPage::NotReady) => {}
                Err(fault) => {
                    too_old |= fault == NoPage::TooOld;
                    unreadable.insert(node);
                }
            }
            self.client.router.lock().on_error(node);
        }
    }

    /// Looks up a commit. A commit ends in one group, so a complete copy of every group must answer.
    pub(crate) fn find_commit(
        &self,
        volume: &EmbeddedVolume,
        query: CommitQuery,
        history: &History,
    ) -> Result<Option<CommitPoint>, Error> {
        let (read, call) = self.client.calls.begin_read();
        let history = Arc::new(history.clone());
        let informed = self.informed_of(&history);
        let body = Body::new(&ToNode::FindCommit {
            read,
            query,
            history,
        })
        .map_err(Error::corrupt)?;
        let (vdl, mut found) = (volume.vdl(), Vec::new());
        // For each group that no answer covers yet: the copies that were complete before they were asked.
        let mut open: Vec<(PgId, NodeSet)> = Vec::new();
        open.extend((0..volume.segments() as u32).map(|pg| (PgId(pg), NodeSet::EMPTY)));
        let mut asked = NodeSet::EMPTY;
        while !open.is_empty() {
            let mut due = NodeSet::EMPTY;
            for (pg, complete) in &mut open {
                let now = volume
                    .readable(*pg, vdl)
                    .intersection(informed)
                    .difference(volume.lost());
                *complete = complete.union(now.difference(asked));
                due = due.union(complete.intersection(now));
            }
            call.check(volume, !due.is_empty(), || volume.unreadable(vdl))?;
            asked = asked.union(due);
            self.client.ask(due, (Lane::Read, true), &body);
            while let Some((node, answer)) = (!open.is_empty())
                .then(|| call.answers.recv_timeout(TICK).ok())
                .flatten()
            {
                if let ToInstance::Commit {
                    found: Ok(commit), ..
                } = answer
                {
                    found.extend(commit);
                    open.retain(|(_, complete)| !complete.contains(node));
                }
            }
        }
        Ok(query.best(found))
    }

    /// Succeeds only if no other writer had acknowledged a commit when the call began [18]. That writer would have fenced
    /// a write quorum, so it is enough to hear from nodes without which there is none.
    pub(crate) fn confirm_epoch(&self, volume: &EmbeddedVolume) -> Result<(), Error> {
        let (mut exchange, begun) = (self.client.exchange(), Instant::now());
        let mut confirmed = NodeSet::EMPTY;
        while begun.elapsed() < OUTAGE_LIMIT {
            volume.check()?;
            for route in self.client.members().1.iter() {
                let node = route.identity.node;
                if !confirmed.contains(node) && route.endpoint.link(Lane::Read).is_idle() {
                    exchange.send(route, Lane::Read, wire::Call::Promised, node);
                }
            }
            while let Some((node, called)) = exchange.next(TICK) {
                // A backtrack of this writer raises the epoch too, so a higher one is left to the heartbeats.
                if matches!(called, Called::Promised(epoch) if epoch <= volume.epoch()) {
                    confirmed.insert(node);
                }
                if volume.is_blocked_without(confirmed) {
                    return Ok(());
                }
            }
        }
        Err(volume.quorum_lost())
    }

    /// Stores a blob on a write quorum of its group. The other copies get it from their peers if they miss it.
    ///
    /// The `courier` of this ticket makes the first attempt, if there is one.
    pub(crate) fn store_blob(
        &self,
        volume: &EmbeddedVolume,
        blob: Blob,
        courier: Option<u64>,
    ) -> Result<(), Error> {
        let (call, pg) = (self.client.calls.begin(Key::Blob(blob.id)), blob.pg);
        let (blob, epoch) = (Arc::new(blob), volume.epoch());
        let message = ToNode::PutBlob { blob, epoch };
        let first = Parcel {
            from: self.client.members().0,
            to: volume.members_of(pg),
            pg,
            message: message.clone(),
        };
        self.client
            .deliver(&self.couriers.give(courier, vec![first]));
        let (mut stored, mut sent) = (NodeSet::EMPTY, Instant::now());
        while !volume.is_write_quorum(pg, stored) {
            call.check(volume, !volume.lacks_quorum(), || volume.quorum_lost())?;
            if sent.elapsed() >= BULK_AGAIN {
                self.couriers.dismiss(courier);
                let body = Body::new(&message).map_err(Error::corrupt)?;
                let lacking = volume.members_of(pg).difference(stored);
                self.client.ask(lacking, (Lane::Bulk, true), &body);
                sent = Instant::now();
            }
            stored = stored.union(
                call.answers
                    .recv_timeout(TICK)
                    .iter()
                    .map(|(node, _)| *node)
                    .collect(),
            );
            // A node that is being rebuilt has lost it.
            stored = stored.difference(volume.mute());
        }
        Ok(())
    }
}
