//! The state machine of one copy: one protection group on one storage node.
//!
//! The copy validates batches, tracks its SCL and produces replies. The node's store does the writing. Each write has
//! a *ticket*, a sequence number that the store returns in a token once the write is durable. The driver must:
//!
//! 1. Pass each batch to [`Copy::receive`]. Report a rejection to the sender; the copy is then unchanged.
//! 2. Write the batch to the WAL. The store returns a token that only it can construct.
//! 3. Exchange the token for an [`Ack`] with [`Copy::persisted`]. There is no other path from a batch to its
//!    acknowledgement, so code that acknowledges unpersisted data does not compile [8].
//! 4. Hand the new records, and only those, to the page store before the copy's next gossip round.
//! 5. Persist the copy's state before replying whenever the back links do not prove the SCL: if
//!    [`Copy::loses_back_link`], or if [`Copy::fence_complete`] or a [`Copy::hydrating`] ticket raised it. WAL replay
//!    cannot restore such an SCL, so after a crash of all copies none would cover that range.
//! 6. Persist the states of all copies before truncating the WAL. A node that has promised or installed an epoch but
//!    has no copy yet must create one, or the promise would be lost with the WAL.
//!
//! # How the SCL advances
//!
//! A group gets only some of the volume's LSNs, so each record links back to the group's previous record. A durable
//! record extends the SCL if its back link is at or below the SCL:
//!
//! ```text
//!   persisted   back link   SCL
//!       5           0         5
//!      12           9         5     gap (5, 9]
//!       9           5        12
//! ```
//!
//! The SCL is usually a record's LSN. It can fall between two records after the timeline is truncated below the oldest
//! back link that the copy still tracks, or after hydration up to a VDL: in the example it could be 7. If record 9 is
//! then truncated, the SCL drops back to 5. So callers must not assume that the SCL will keep covering the LSNs between
//! the last record and such an SCL, here (5, 7].

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Lsn, inject_bug, invariant, mark};
use aurora_redo::{History, PgBatch, PgId, Record};

use crate::answer::{
    Accepted, Ack, CopyState, FenceTicket, Fresh, Gap, Inventory, Link, Persisted, Refuse,
};
use crate::quorum::NodeId;

/// The link of a record above the SCL or the VDL hint. `ticket` identifies its pending write, or is `ON_DISK`.
#[derive(Clone, Copy, Debug)]
struct TrackedLink {
    link: Link,
    ticket: u64,
}

const ON_DISK: u64 = 0;
/// The link queue never shrinks below this capacity. Excess capacity from startup or a large commit is released.
const LINKS_CAPACITY_MIN: usize = 2048;

/// A write that is not yet durable.
#[derive(Clone, Copy, Debug)]
enum Pending {
    Batch { first: Lsn, last: Lsn },
    Hydration { after: Lsn, upto: Lsn },
}

/// One copy of one protection group.
#[derive(Debug)]
pub struct Copy {
    state: CopyState,
    /// The links of all known records above `min(scl, vdl_hint)`, in LSN order.
    tracked: VecDeque<TrackedLink>,
    /// Index in `tracked` of the first record above the SCL.
    first_above_scl: usize,
    in_flight: VecDeque<(u64, Pending)>,
    /// Tickets increase, are never reused, and are never 0.
    last_ticket: u64,
    /// The ticket of the latest fence.
    fence_ticket: u64,
}

impl Copy {
    /// An empty copy.
    pub fn new(pg: PgId, node: NodeId, epoch: u64, history: Arc<History>) -> Copy {
        let state = CopyState {
            pg,
            node,
            epoch,
            installed: epoch,
            history,
            scl: Lsn::NONE,
            vdl_hint: Lsn::NONE,
        };
        Copy::restore(state, [])
    }

    /// Restores a copy from its persisted state and the links of all records above `min(scl, vdl_hint)`, in any order.
    pub fn restore(state: CopyState, links: impl IntoIterator<Item = Link>) -> Copy {
        let floor = state.scl.min(state.vdl_hint);
        let mut tracked: Vec<TrackedLink> = links
            .into_iter()
            .filter(|link| link.lsn > floor && state.history.contains(link.origin, link.lsn))
            .map(|link| TrackedLink {
                link,
                ticket: ON_DISK,
            })
            .collect();
        tracked.sort_unstable_by_key(|tracked| tracked.link.lsn);
        tracked.dedup_by_key(|tracked| tracked.link.lsn);
        let mut copy = Copy {
            state,
            tracked: tracked.into(),
            first_above_scl: 0,
            in_flight: VecDeque::new(),
            last_ticket: 0,
            fence_ticket: 0,
        };
        copy.recompute_scl();
        copy
    }

    /// Starts the tickets above `ticket`. If this copy replaces another, a late token for the old
    /// copy then cannot match a write of the new one.
    #[must_use]
    pub fn with_tickets_above(mut self, ticket: u64) -> Copy {
        self.last_ticket = self.last_ticket.max(ticket);
        self
    }

    /// The latest ticket issued.
    pub fn last_ticket(&self) -> u64 {
        self.last_ticket
    }

    /// The copy's group, node, epoch, timeline, SCL and VDL hint.
    pub fn state(&self) -> &CopyState {
        &self.state
    }

    /// Returns the SCL: this copy has persisted every record of the group up to that LSN.
    pub fn scl(&self) -> Lsn {
        self.state.scl
    }

    /// The highest LSN that the copy has received, even if there are gaps below it.
    pub fn highest(&self) -> Lsn {
        self.tracked.back().map_or(self.state.scl, |tracked| {
            tracked.link.lsn.max(self.state.scl)
        })
    }

    /// The group's last record at or below `lsn`, if the copy still tracks the link of the following record.
    pub fn last_upto(&self, lsn: Lsn) -> Option<Lsn> {
        let next = self
            .tracked
            .partition_point(|tracked| tracked.link.lsn <= lsn);
        self.tracked.get(next)?.link.last_upto(lsn)
    }

    /// The oldest record above `min(scl, vdl_hint)`, whether durable or still being written. [`Copy::restore`] needs no
    /// link below it.
    pub fn oldest_tracked_lsn(&self) -> Option<Lsn> {
        self.tracked.front().map(|tracked| tracked.link.lsn)
    }

    /// Whether the promised epoch is installed, so that the copy accepts the writer's records.
    pub fn is_open(&self) -> bool {
        self.state.installed == self.state.epoch
    }

    /// The current acknowledgement. The SCL covers only durable records, so this may be sent at any time.
    pub fn ack(&self) -> Ack {
        Ack {
            pg: self.state.pg,
            node: self.state.node,
            epoch: self.state.epoch,
            scl: self.state.scl,
        }
    }

    /// The ranges of records that are known to exist but are neither on disk nor being written, oldest first.
    pub fn missing(&self) -> Vec<Gap> {
        gaps(
            self.state.scl,
            self.tracked.iter().skip(self.first_above_scl),
        )
    }

    /// The ranges of records that are known to exist but are not on disk, oldest first.
    pub(crate) fn missing_on_disk(&self) -> Vec<Gap> {
        gaps(
            self.state.scl,
            self.tracked
                .iter()
                .skip(self.first_above_scl)
                .filter(|tracked| tracked.ticket == ON_DISK),
        )
    }

    /// The highest LSN on disk, even if there are gaps below it.
    pub fn highest_on_disk(&self) -> Lsn {
        let newest = self
            .tracked
            .iter()
            .rev()
            .find(|tracked| tracked.ticket == ON_DISK);
        newest.map_or(self.state.scl, |tracked| {
            tracked.link.lsn.max(self.state.scl)
        })
    }

    /// The end of the longest prefix of `gap` that this copy has on disk, or `None` if that prefix is empty. A gossip
    /// answer must stop here, because the summary that the peer saw may predate a crash.
    pub fn complete_prefix_end(&self, gap: &Gap) -> Option<Lsn> {
        let mut reached = gap.after.max(self.state.scl);
        let start = self
            .tracked
            .partition_point(|tracked| tracked.link.lsn <= reached);
        for tracked in self.tracked.range(start..) {
            if tracked.ticket != ON_DISK || tracked.link.prev > reached {
                break;
            }
            reached = tracked.link.lsn;
        }
        (reached > gap.after).then(|| reached.min(gap.upto))
    }

    /// Validates and accepts a batch from the writer or a peer. The caller must then write it to the WAL.
    pub fn receive(&mut self, batch: &PgBatch) -> Result<Accepted, Refuse> {
        let CopyState {
            epoch, installed, ..
        } = self.state;
        inject_bug!(FenceIgnored => if batch.epoch < epoch && self.check(batch).is_ok() {
            return self.accept_batch(batch);
        });
        self.check_epoch(batch.epoch)?;
        if batch.epoch > epoch || installed != epoch {
            return Err(Refuse::NotInstalled {
                have: installed,
                got: batch.epoch,
            });
        }
        let accepted = self.accept_batch(batch)?;
        self.raise_vdl_hint(batch.vdl);
        Ok(accepted)
    }

    /// Accepts a batch that a recovery re-replicates under its own fence. The batch's VDL is tentative and is ignored.
    /// Otherwise a second recovery, after a crash, could rely on records that no copy has [11].
    pub fn receive_fenced(&mut self, batch: &PgBatch) -> Result<Accepted, Refuse> {
        let CopyState { epoch, .. } = self.state;
        self.check_epoch(batch.epoch)?;
        if self.is_open() || batch.epoch > epoch {
            return Err(Refuse::NotFenced { epoch: batch.epoch });
        }
        self.accept_batch(batch)
    }

    /// Refuses an epoch below the one that this copy has promised.
    fn check_epoch(&self, got: u64) -> Result<(), Refuse> {
        let have = self.state.epoch;
        if got < have {
            return Err(Refuse::StaleEpoch { have, got });
        }
        Ok(())
    }

    /// Marks the token's write as durable, and returns the resulting acknowledgement.
    pub fn persisted(&mut self, token: impl Persisted) -> Ack {
        let ticket = token.ticket();
        if let Some(position) = self
            .in_flight
            .iter()
            .position(|(number, _)| *number == ticket)
        {
            match self.in_flight.remove(position) {
                Some((_, Pending::Batch { first, last })) => self.mark_durable(ticket, first, last),
                Some((_, Pending::Hydration { after, upto })) => self.finish_hydration(after, upto),
                None => {}
            }
        }
        self.ack()
    }

    /// Ends a hydration or re-replication. The caller asserts that the range `(after, upto]` is durable in the volume,
    /// and that all of the group's data in it (pages, records or none) is on this node's disk or being written. The SCL
    /// advances when the returned ticket is passed to [`Copy::persisted`].
    pub fn hydrating(&mut self, after: Lsn, upto: Lsn) -> u64 {
        let ticket = self.next_ticket();
        self.in_flight
            .push_back((ticket, Pending::Hydration { after, upto }));
        ticket
    }

    /// Cancels a write that did not happen. The copy forgets its records and will request them again.
    pub fn withdraw(&mut self, ticket: u64) {
        self.in_flight.retain(|(number, _)| *number != ticket);
        self.tracked.retain(|tracked| tracked.ticket != ticket);
        self.recompute_scl();
    }

    fn mark_durable(&mut self, ticket: u64, first: Lsn, last: Lsn) {
        let start = self
            .tracked
            .partition_point(|tracked| tracked.link.lsn < first);
        for tracked in self
            .tracked
            .range_mut(start..)
            .take_while(|tracked| tracked.link.lsn <= last)
        {
            if tracked.ticket == ticket {
                tracked.ticket = ON_DISK;
            }
        }
        self.advance();
    }

    fn finish_hydration(&mut self, after: Lsn, upto: Lsn) {
        if after <= self.state.scl && upto > self.state.scl {
            self.state.scl = self.state.history.floor(upto);
            self.recompute_scl();
        }
    }

    fn next_ticket(&mut self) -> u64 {
        self.last_ticket += 1;
        self.last_ticket
    }

    /// Promises to reject all older epochs [12], and adopts the timeline of the manifest under recovery. Records
    /// outside that timeline stop counting. Persist the promise, then pass its token to [`Copy::fenced`].
    pub fn fence(&mut self, epoch: u64, history: &Arc<History>) -> Result<FenceTicket, Refuse> {
        let have = self.state.epoch;
        if epoch < have || (epoch == have && self.is_open()) {
            return Err(Refuse::StaleEpoch { have, got: epoch });
        }
        self.state.epoch = epoch;
        self.switch_timeline(history);
        self.fence_ticket = self.next_ticket();
        Ok(FenceTicket {
            ticket: self.fence_ticket,
        })
    }

    /// Like [`Copy::fence`], for a timeline that resumes an abandoned one which this copy still holds up to `upto`.
    /// That fact comes from [`Manifest::recalled`](crate::Manifest::recalled); the back links do not show it.
    pub fn fence_complete(
        &mut self,
        epoch: u64,
        history: &Arc<History>,
        upto: Lsn,
    ) -> Result<FenceTicket, Refuse> {
        let fenced = self.fence(epoch, history)?;
        mark!("a copy recalls a resumed timeline" if upto > self.state.scl, self.state.node);
        self.raise_scl(upto);
        Ok(fenced)
    }

    /// Returns the reply to a fence once the promise is on disk. `None` if the token is not that of the pending fence.
    pub fn fenced(&mut self, token: impl Persisted) -> Option<Inventory> {
        (token.ticket() == self.fence_ticket && !self.is_open()).then(|| self.inventory())
    }

    /// Lists the copy's durable records as a reply to a fence at `epoch` would, but without fencing the copy. This is
    /// for a reader that does not open the volume for writing. The result may be stale if a writer is still running.
    pub fn survey(&self, epoch: u64) -> Inventory {
        Inventory {
            epoch,
            ..self.inventory()
        }
    }

    fn inventory(&self) -> Inventory {
        let durable = self
            .tracked
            .iter()
            .filter(|tracked| tracked.ticket == ON_DISK);
        Inventory {
            pg: self.state.pg,
            node: self.state.node,
            epoch: self.state.epoch,
            scl: self.state.scl,
            vdl_hint: self.state.vdl_hint,
            records: durable
                .map(|tracked| (tracked.link.lsn, tracked.link.prev, tracked.link.cpl))
                .collect(),
        }
    }

    /// Installs the epoch and timeline of a stored manifest. Write them to the WAL before any batch of that epoch.
    pub fn install(&mut self, epoch: u64, history: &Arc<History>) -> Result<(), Refuse> {
        self.check_epoch(epoch)?;
        self.state.epoch = epoch;
        self.state.installed = epoch;
        self.switch_timeline(history);
        Ok(())
    }

    /// Like [`Copy::install`], when the copy is known to be complete up to `upto` on the new timeline. Either the copy
    /// had all of that timeline when it was abandoned, or the timeline diverges from the current one above `upto`.
    /// Persist the copy's state before replying.
    pub fn install_complete(
        &mut self,
        epoch: u64,
        history: &Arc<History>,
        upto: Lsn,
    ) -> Result<(), Refuse> {
        self.install(epoch, history)?;
        self.raise_scl(upto);
        Ok(())
    }

    /// Takes the caller's word that the copy has its timeline up to `upto`.
    fn raise_scl(&mut self, upto: Lsn) {
        if upto > self.state.scl {
            self.state.scl = self.state.history.floor(upto);
            self.state.vdl_hint = self.state.vdl_hint.max(self.state.scl);
            self.recompute_scl();
        }
    }

    /// Like [`Copy::install`], but recomputes the SCL from `links`, which must cover the stored records above the LSN
    /// that [`Copy::scl_on_timeline`] returns.
    pub fn install_with(
        &mut self,
        epoch: u64,
        history: &Arc<History>,
        links: impl IntoIterator<Item = Link>,
    ) -> Result<(), Refuse> {
        self.install(epoch, history)?;
        let is_on_timeline = |link: &Link| history.contains(link.origin, link.lsn);
        let mut tracked: Vec<TrackedLink> = links
            .into_iter()
            .filter(is_on_timeline)
            .map(|link| TrackedLink {
                link,
                ticket: ON_DISK,
            })
            .chain(self.tracked.drain(..))
            .collect();
        tracked.sort_by_key(|tracked| (tracked.link.lsn, tracked.ticket));
        tracked.dedup_by_key(|tracked| tracked.link.lsn);
        self.tracked = tracked.into();
        self.recompute_scl();
        Ok(())
    }

    /// The SCL, capped at the point where `history` diverges from the copy's timeline.
    pub fn scl_on_timeline(&self, history: &History) -> Lsn {
        self.state
            .scl
            .min(self.state.history.common_prefix(history))
    }

    /// Whether switching to `history` lowers the SCL to a point where the next record's back link is no longer tracked.
    pub fn loses_back_link(&self, history: &History) -> bool {
        let scl_on_timeline = self.scl_on_timeline(history);
        scl_on_timeline < self.state.scl && self.last_upto(scl_on_timeline).is_none()
    }

    /// Raises the VDL hint. Call this for a VDL that did not arrive in a batch.
    pub fn raise_vdl_hint(&mut self, vdl: Lsn) {
        if vdl > self.state.vdl_hint {
            self.state.vdl_hint = vdl;
            self.trim();
        }
    }

    /// Adopts another timeline. The SCL and the VDL hint hold only up to the point where the two timelines diverge.
    fn switch_timeline(&mut self, history: &Arc<History>) {
        let scl_on_timeline = self.state.history.common_prefix(history);
        if self.state.scl > scl_on_timeline {
            // The first truncated record links back to the last surviving one, if its link is still tracked.
            let beyond = self
                .tracked
                .partition_point(|tracked| tracked.link.lsn <= scl_on_timeline);
            self.state.scl = self.tracked.get(beyond).map_or(scl_on_timeline, |tracked| {
                tracked.link.prev.min(scl_on_timeline)
            });
        }
        self.state.vdl_hint = self.state.vdl_hint.min(scl_on_timeline);
        self.tracked
            .retain(|tracked| history.contains(tracked.link.origin, tracked.link.lsn));
        // Cancel hydrations that end above the divergence point: their pages cannot serve reads below it.
        self.in_flight.retain(
            |(_, pending)| !matches!(pending, Pending::Hydration { upto, .. } if *upto > scl_on_timeline),
        );
        self.state.history = Arc::clone(history);
        self.recompute_scl();
    }

    fn accept_batch(&mut self, batch: &PgBatch) -> Result<Accepted, Refuse> {
        invariant!(
            batch.epoch == self.state.epoch,
            "[12] a copy of epoch {} takes records of epoch {}",
            self.state.epoch,
            batch.epoch
        );
        self.check(batch)?;
        let ticket = self.next_ticket();
        let accepted = Accepted {
            ticket,
            fresh: self.track_records(batch, ticket),
        };
        if !accepted.is_duplicate() {
            let first = batch.records.first().map_or(Lsn::NONE, |record| record.lsn);
            self.in_flight.push_back((
                ticket,
                Pending::Batch {
                    first,
                    last: batch.last_lsn(),
                },
            ));
        }
        Ok(accepted)
    }

    fn check(&self, batch: &PgBatch) -> Result<(), Refuse> {
        if batch.pg != self.state.pg {
            return Err(Refuse::WrongPg {
                expected: self.state.pg,
                got: batch.pg,
            });
        }
        let mut after = Lsn::NONE;
        for record in &batch.records {
            let Record {
                lsn,
                origin,
                prev_pg: prev,
                ..
            } = *record;
            if lsn <= after || prev >= lsn {
                return Err(Refuse::Malformed { lsn, after, prev });
            }
            if !self.state.history.contains(origin, lsn) {
                return Err(Refuse::NotInHistory { origin, lsn });
            }
            after = lsn;
        }
        Ok(())
    }

    fn track_records(&mut self, batch: &PgBatch, ticket: u64) -> Fresh {
        let highest = self.highest();
        if batch
            .records
            .first()
            .is_some_and(|first| first.lsn > highest)
        {
            self.tracked
                .extend(batch.records.iter().map(|record| TrackedLink {
                    link: record.into(),
                    ticket,
                }));
            return Fresh::All;
        }
        let mut fresh = Vec::new();
        for (index, record) in batch.records.iter().enumerate() {
            if record.lsn <= self.state.scl {
                continue;
            }
            if let Err(insert_at) = self
                .tracked
                .binary_search_by_key(&record.lsn, |tracked| tracked.link.lsn)
            {
                self.tracked.insert(
                    insert_at,
                    TrackedLink {
                        link: record.into(),
                        ticket,
                    },
                );
                fresh.push(index);
            }
        }
        if fresh.len() == batch.records.len() && !fresh.is_empty() {
            Fresh::All
        } else {
            Fresh::Some(fresh)
        }
    }

    fn recompute_scl(&mut self) {
        self.first_above_scl = self
            .tracked
            .partition_point(|tracked| tracked.link.lsn <= self.state.scl);
        self.advance();
    }

    fn advance(&mut self) {
        while let Some(tracked) = self.tracked.get(self.first_above_scl) {
            let gap = tracked.link.prev > self.state.scl;
            inject_bug!(SclOverGap => let gap = false);
            if tracked.ticket != ON_DISK || gap {
                break;
            }
            self.state.scl = tracked.link.lsn;
            self.first_above_scl += 1;
        }
        self.trim();
    }

    /// Drops the links at or below both the SCL and the VDL hint, which recovery no longer needs.
    fn trim(&mut self) {
        let floor = self.state.scl.min(self.state.vdl_hint);
        while self
            .tracked
            .front()
            .is_some_and(|tracked| tracked.link.lsn <= floor)
        {
            self.tracked.pop_front();
            self.first_above_scl -= 1;
        }
        let target_capacity = (2 * self.tracked.len()).max(LINKS_CAPACITY_MIN);
        if self.tracked.capacity() > 2 * target_capacity {
            self.tracked.shrink_to(target_capacity);
        }
    }
}

/// The ranges above `scl` in which back links point to absent records.
fn gaps<'a>(scl: Lsn, tracked: impl Iterator<Item = &'a TrackedLink>) -> Vec<Gap> {
    let mut after = scl;
    let mut gaps = Vec::new();
    for TrackedLink { link, .. } in tracked {
        if link.prev > after {
            gaps.push(Gap {
                after,
                upto: link.prev,
            });
        }
        after = link.lsn;
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without shrinking, six copies would permanently keep the 16 MB that their links needed at startup.
    #[test]
    fn excess_link_capacity_is_released() {
        let origin = aurora_page::VolumeId(1);
        let state = CopyState {
            pg: PgId(0),
            node: NodeId(0),
            epoch: 1,
            installed: 1,
            history: Arc::new(History::new(origin)),
            scl: Lsn::NONE,
            vdl_hint: Lsn::NONE,
        };
        let link = |n| Link {
            lsn: Lsn(n),
            prev: Lsn(n - 1),
            origin,
            cpl: true,
        };
        let mut copy = Copy::restore(state, (1..=50_000).map(link));
        copy.raise_vdl_hint(Lsn(50_000));
        assert!(copy.tracked.capacity() <= 2 * LINKS_CAPACITY_MIN);
    }
}
