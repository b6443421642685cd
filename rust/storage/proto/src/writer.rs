//! The writer: assigns LSNs, shards records by protection group, and derives the VDL from acknowledgements.
//!
//! ```text
//!   MTR -> LSNs -> pending records per group -> one batch per group -> acks with SCLs -> PGCL -> VCL -> VDL
//! ```
//!
//! The driver calls [`Writer::append`], sends every batch from [`Writer::poll_send`] to all [`Writer::recipients`], and
//! passes every reply to [`Writer::on_ack`]. Commits at or below the VDL are durable. For example:
//!
//! ```text
//!   group   records           SCLs of the six copies     PGCL (fourth highest)
//!     1     101 103 105       105 105 103 103 103 101    103
//!     2     100 102 104 106   106 104 104 104 104 102    104
//!
//!   105 is the first record without a quorum, so the VCL is 104.
//!   If MTRs end at 102 and 106, the VDL is 102.
//! ```
//!
//! The writer never waits for a particular node, so a slow or dead one causes no delay while a quorum remains [9].
//! Idle groups cost nothing. The cost per record is constant: the queue above the VCL has one entry for each run of
//! consecutive records with the same group and MTR.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Lsn, VolumeId, inject_bug, invariant};
use aurora_redo::{History, Mtr, PgBatch, PgId, Prev, Record};

use crate::answer::{Ack, Link};
use crate::group::Pg;
use crate::manifest::Manifest;
use crate::membership::Membership;
use crate::points::{Points, allocation_limit};
use crate::quorum::{NodeId, NodeSet};
use crate::volume::{AssignedLsns, Refused};

/// The state of a protection group when a writer starts.
#[derive(Clone, Debug)]
pub struct PgStart {
    /// Its nodes.
    pub membership: Membership,
    /// Its last record at or below the VDL.
    pub tail: Lsn,
}

/// A writer's initial state, from a recovery or from creating the volume.
#[derive(Clone, Debug)]
pub struct WriterStart {
    /// The volume id that the writer's records carry as their origin.
    pub origin: VolumeId,
    /// Its epoch.
    pub epoch: u64,
    /// The first LSN to assign: the start of the timeline's last interval.
    pub first_lsn: Lsn,
    /// Everything up to here is durable.
    pub vdl: Lsn,
    /// The LAL window: how many LSNs the writer may assign above the VDL.
    pub window: u64,
    /// Pages per segment.
    pub segment_pages: u64,
    /// The protection groups, indexed by group id.
    pub pgs: Vec<PgStart>,
    /// The limit on the bytes of records above the VDL. A single MTR is accepted whatever its size.
    pub bytes_in_flight_max: u64,
}

impl WriterStart {
    /// The initial state for a new, empty volume.
    pub fn of_new(manifest: &Manifest, bytes_in_flight_max: u64) -> WriterStart {
        let tails = vec![Lsn::NONE; manifest.pgs.len()];
        WriterStart::of(
            manifest,
            &manifest.history,
            Lsn::NONE,
            &tails,
            bytes_in_flight_max,
        )
    }

    /// The initial state after an open volume has branched. Everything up to `vdl` is durable, and no group has a
    /// record above its entry in `tails`.
    pub fn of_branch(
        manifest: &Manifest,
        vdl: Lsn,
        tails: &[Lsn],
        bytes_in_flight_max: u64,
    ) -> WriterStart {
        WriterStart::of(manifest, &manifest.history, vdl, tails, bytes_in_flight_max)
    }

    /// The initial state for an open manifest, given the VDL and each group's last record.
    pub(crate) fn of(
        m: &Manifest,
        history: &History,
        vdl: Lsn,
        tails: &[Lsn],
        bytes: u64,
    ) -> WriterStart {
        let pgs = m.pgs.iter().zip(tails);
        WriterStart {
            origin: m.origin,
            epoch: m.epoch,
            first_lsn: history.first_new_lsn(),
            vdl,
            window: m.window,
            segment_pages: m.segment_pages,
            pgs: pgs
                .map(|(membership, &tail)| PgStart {
                    membership: membership.clone(),
                    tail,
                })
                .collect(),
            bytes_in_flight_max: bytes,
        }
    }
}

/// Consecutive records of one group and one MTR that the VCL has not passed yet.
#[derive(Clone, Copy, Debug)]
struct Run {
    last: Lsn,
    pg: u32,
    /// The size of the whole MTR in bytes, if this run ends the MTR. Otherwise `None`.
    cpl_bytes: Option<u32>,
}

/// The writer of one volume at one epoch.
#[derive(Debug)]
pub struct Writer {
    origin: VolumeId,
    epoch: u64,
    first: Lsn,
    window: u64,
    segment_pages: u64,
    bytes_max: u64,
    next: Lsn,
    last_assigned_lsn: Lsn,
    vcl: Lsn,
    vdl: Lsn,
    bytes_in_flight: u64,
    runs: VecDeque<Run>,
    pgs: Vec<Pg>,
    dirty: VecDeque<u32>,
    fenced_by: Option<u64>,
    is_paused: bool,
    lost: NodeSet,
}

impl Writer {
    /// A writer that has not assigned any LSN yet.
    pub fn new(start: WriterStart) -> Writer {
        let writer = Writer {
            origin: start.origin,
            epoch: start.epoch,
            first: start.first_lsn,
            window: start.window,
            segment_pages: start.segment_pages.max(1),
            bytes_max: start.bytes_in_flight_max,
            next: start.first_lsn,
            last_assigned_lsn: start.vdl,
            vcl: start.vdl,
            vdl: start.vdl,
            bytes_in_flight: 0,
            runs: VecDeque::new(),
            pgs: start
                .pgs
                .into_iter()
                .map(|pg| Pg::new(pg.membership, pg.tail))
                .collect(),
            dirty: VecDeque::new(),
            fenced_by: None,
            is_paused: false,
            lost: NodeSet::EMPTY,
        };
        writer.points().check();
        writer
    }

    /// Assigns LSNs to an MTR and queues its records. A rejected MTR changes nothing. An empty MTR gets no LSN: `base`
    /// and `last` are then the highest LSN assigned so far.
    pub fn append(&mut self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let is_paused = self.is_paused;
        inject_bug!(WriterOutlivesBranch => let is_paused = false);
        if is_paused {
            return Err(Refused::Branching);
        }
        let count = mtr.records.len() as u64;
        if count == 0 {
            return Ok(AssignedLsns {
                base: self.last_assigned_lsn,
                last: self.last_assigned_lsn,
            });
        }
        let bytes = self.admit(&mtr)?;
        let base = self.next;
        let last = base.offset(count - 1);
        invariant!(
            last <= self.lal(),
            "[2] LSN {last} is above the allocation limit"
        );
        let mut lsn = base;
        for record in mtr.records {
            let number = (record.page.0 / self.segment_pages) as u32;
            let pg = &mut self.pgs[number as usize];
            if pg.pending.is_empty() {
                self.dirty.push_back(number);
            }
            let prev_page = match record.prev {
                Prev::Lsn(prev) => prev,
                Prev::InMtr(index) => base.offset(u64::from(index)),
            };
            let cpl = (lsn == last).then_some(mtr.time_us);
            pg.pending.push(Record {
                lsn,
                origin: self.origin,
                prev_pg: pg.tail,
                prev_page,
                page: record.page,
                cpl,
                op: record.op,
            });
            pg.tail = lsn;
            let cpl_bytes = cpl.map(|_| bytes);
            match self.runs.back_mut() {
                Some(run) if run.pg == number && run.cpl_bytes.is_none() => {
                    *run = Run {
                        last: lsn,
                        pg: number,
                        cpl_bytes,
                    }
                }
                _ => self.runs.push_back(Run {
                    last: lsn,
                    pg: number,
                    cpl_bytes,
                }),
            }
            lsn = lsn.next();
        }
        self.next = lsn;
        self.last_assigned_lsn = last;
        self.bytes_in_flight += u64::from(bytes);
        Ok(AssignedLsns { base, last })
    }

    /// Runs every check that can reject an MTR, before any state changes. Returns the MTR's size in bytes.
    fn admit(&self, mtr: &Mtr) -> Result<u32, Refused> {
        if let Some(by) = self.fenced_by {
            return Err(Refused::Fenced {
                epoch: self.epoch,
                by,
            });
        }
        let (mut bytes, mut blocked) = (0usize, false);
        for record in &mtr.records {
            let pg = record.page.0 / self.segment_pages;
            let pg = usize::try_from(pg)
                .ok()
                .and_then(|pg| self.pgs.get(pg))
                .ok_or(Refused::NeedSegment)?;
            bytes += size_of::<Record>() + record.op.len();
            blocked |= pg.blocked;
        }
        if blocked {
            return Err(Refused::QuorumLost {
                missing: self.lost_nodes_of_blocked_groups(),
            });
        }
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        let full =
            self.bytes_in_flight > 0 && self.bytes_in_flight + u64::from(bytes) > self.bytes_max;
        let lal = self.lal();
        inject_bug!(LalIgnored => return Ok(bytes));
        if full || self.next.offset(mtr.records.len() as u64 - 1) > lal {
            return Err(Refused::BackPressure { vdl: self.vdl, lal });
        }
        Ok(bytes)
    }

    /// The next batch to send: all pending records of one group. There is no batching timer; the next batch accumulates
    /// while this one is in flight.
    pub fn poll_send(&mut self) -> Option<Arc<PgBatch>> {
        let number = self.dirty.pop_front()?;
        let pg = &mut self.pgs[number as usize];
        let mut records = std::mem::take(&mut pg.pending);
        // Release spare capacity, because in-process copies retain this allocation until their next flush, and a
        // one-record `Vec` has capacity for four.
        records.shrink_to_fit();
        let batch = Arc::new(PgBatch {
            pg: PgId(number),
            epoch: self.epoch,
            vdl: self.vdl,
            records,
        });
        pg.sent.push_back(Arc::clone(&batch));
        Some(batch)
    }

    /// The sent batches above the PGCL that a node with this SCL may have missed. It gets older records by gossip.
    pub fn resend(&self, pg: PgId, scl: Lsn) -> Vec<Arc<PgBatch>> {
        let sent = self.pgs.get(pg.0 as usize).map(|pg| &pg.sent);
        sent.into_iter()
            .flatten()
            .filter(|batch| batch.last_lsn() > scl)
            .cloned()
            .collect()
    }

    /// The group's last record at or below the assigned LSN `lsn`. The following record's back link gives the answer.
    /// `None` if the writer has already dropped that record, because a write quorum has it. Only the copies know the
    /// answer then.
    pub fn last_upto(&self, pg: PgId, lsn: Lsn) -> Option<Lsn> {
        let pg = self.pgs.get(pg.0 as usize)?;
        let sent = pg.sent.iter().flat_map(|batch| &batch.records);
        match sent.chain(&pg.pending).find(|record| record.lsn > lsn) {
            Some(next) => Link::from(next).last_upto(lsn),
            None => Some(pg.tail).filter(|tail| *tail <= lsn),
        }
    }

    /// Handles an acknowledgement, and returns the new VDL if it advanced. An acknowledgement from another epoch counts
    /// towards no quorum, and one from a newer epoch fences this writer [12].
    pub fn on_ack(&mut self, from: NodeId, ack: &Ack) -> Option<Lsn> {
        if ack.epoch != self.epoch || ack.node != from || self.fenced_by.is_some() {
            if ack.epoch > self.epoch {
                self.on_fenced(ack.epoch);
            }
            return None;
        }
        let pg = self.pgs.get_mut(ack.pg.0 as usize)?;
        let scl = ack.scl.min(pg.tail);
        let slot = pg.scls.iter_mut().find(|(node, _)| *node == from)?;
        if scl <= slot.1 {
            return None;
        }
        let before = std::mem::replace(&mut slot.1, scl);
        // The PGCL is a k-th highest SCL (or a minimum of several), so it can only rise when an SCL crosses it.
        if before > pg.pgcl || scl <= pg.pgcl {
            return None;
        }
        self.raise_pgcl(ack.pg.0)
    }

    fn raise_pgcl(&mut self, number: u32) -> Option<Lsn> {
        let pg = &mut self.pgs[number as usize];
        let reached = pg.reached();
        if reached <= pg.pgcl {
            return None;
        }
        // This repeats the work of `reached` in another way, which would cost every commit some time.
        if cfg!(debug_assertions) {
            let have = pg
                .scls
                .iter()
                .filter(|(_, scl)| *scl >= reached)
                .map(|(node, _)| *node)
                .collect();
            invariant!(
                pg.membership.write_quorum().satisfied(have),
                "[10] only {have} have LSN {reached}"
            );
        }
        pg.pgcl = reached;
        while pg
            .sent
            .front()
            .is_some_and(|batch| batch.last_lsn() <= reached)
        {
            pg.sent.pop_front();
        }
        self.advance()
    }

    /// Moves the VCL over every run whose group has met its quorum, and the VDL to the last CPL passed.
    fn advance(&mut self) -> Option<Lsn> {
        let vdl = self.vdl;
        while let Some(run) = self.runs.front().copied() {
            let pgcl = self.pgs[run.pg as usize].pgcl;
            if pgcl < run.last {
                // A run's LSNs are consecutive, so the VCL can advance into the run as far as the PGCL.
                let first_incomplete = self.vcl.next().max(self.first);
                if pgcl >= first_incomplete {
                    self.vcl = pgcl;
                }
                break;
            }
            self.vcl = run.last;
            if let Some(bytes) = run.cpl_bytes {
                self.vdl = run.last;
                self.bytes_in_flight -= u64::from(bytes);
            }
            self.runs.pop_front();
        }
        self.points().check();
        (self.vdl > vdl).then_some(self.vdl)
    }

    /// Stops this writer permanently if `by` is a newer epoch.
    pub fn on_fenced(&mut self, by: u64) {
        if by > self.epoch {
            self.fenced_by = Some(self.fenced_by.map_or(by, |known| known.max(by)));
        }
    }

    /// Stops or resumes the assignment of LSNs. A backtrack stops it before it writes its manifest, because a later
    /// commit would be on no timeline.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    /// Whether it assigns no LSNs for now.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Sets the nodes that are known to be lost. Appends to a group fail while it has no write quorum without them.
    pub fn set_lost(&mut self, lost: NodeSet) {
        self.lost = lost;
        for pg in &mut self.pgs {
            pg.blocked = pg.write_quorum().blocked(lost);
        }
    }

    /// Discards the acknowledgements of `nodes`, whose lost copies will be replaced by empty ones.
    ///
    /// Returns false and changes nothing until a write quorum of the other nodes has every durable record. Otherwise
    /// a recovery that counted the empty copies could miss a record.
    pub fn forget(&mut self, nodes: NodeSet) -> bool {
        let has_all = |pg: &Pg| pg.reached_without(nodes) >= pg.pgcl;
        if !self.pgs.iter().all(has_all) {
            return false;
        }
        inject_bug!(LostStillCounts => return true);
        for pg in &mut self.pgs {
            let slots = pg.scls.iter_mut();
            slots
                .filter(|(node, _)| nodes.contains(*node))
                .for_each(|(_, scl)| *scl = Lsn::NONE);
        }
        true
    }

    fn lost_nodes_of_blocked_groups(&self) -> NodeSet {
        let blocked = self.pgs.iter().filter(|pg| pg.blocked);
        blocked.fold(NodeSet::EMPTY, |set, pg| {
            set.union(pg.nodes().intersection(self.lost))
        })
    }

    /// Adds a protection group when the volume grows.
    pub fn add_pg(&mut self, membership: Membership) -> PgId {
        let mut pg = Pg::new(membership, Lsn::NONE);
        pg.blocked = pg.membership.write_quorum().blocked(self.lost);
        self.pgs.push(pg);
        PgId((self.pgs.len() - 1) as u32)
    }

    /// Starts a membership change. Records go to both the current and the `next` nodes, and need both quorums, until
    /// [`Writer::set_membership`] selects one.
    pub fn prepare(&mut self, pg: PgId, next: Membership) {
        let lost = self.lost;
        if let Some(group) = self.pgs.get_mut(pg.0 as usize) {
            group.prepare(next);
            group.blocked = group.write_quorum().blocked(lost);
        }
    }

    /// Calls [`Writer::prepare`] for several groups. Returns whether all of them are [`Writer::settled`].
    pub fn prepare_all(&mut self, next: &[(PgId, Membership)]) -> bool {
        for (pg, membership) in next {
            self.prepare(*pg, membership.clone());
        }
        next.iter().all(|(pg, _)| self.settled(*pg))
    }

    /// The nodes that are sent a group's batches: those of the current and the prepared membership.
    pub fn recipients(&self, pg: PgId) -> NodeSet {
        self.pgs
            .get(pg.0 as usize)
            .map(Pg::nodes)
            .unwrap_or_default()
    }

    /// Switches a group's membership, and returns the new VDL if it advanced. Durable records stay durable.
    /// `membership.rs` explains the order relative to the manifest's CAS.
    pub fn set_membership(&mut self, pg: PgId, membership: Membership) -> Option<Lsn> {
        let lost = self.lost;
        let group = self.pgs.get_mut(pg.0 as usize)?;
        group.set_memberships(membership);
        group.blocked = group.membership.write_quorum().blocked(lost);
        self.raise_pgcl(pg.0)
    }

    /// Whether write quorums of both the current and the prepared membership have reached the PGCL. Store the new
    /// membership in the manifest only then, so that each of its read quorums finds every durable record.
    pub fn settled(&self, pg: PgId) -> bool {
        self.pgs
            .get(pg.0 as usize)
            .is_some_and(|pg| pg.reached() >= pg.pgcl)
    }

    /// The nodes whose acknowledged SCL lets them serve a read at `at`. The group has no record between its PGCL and
    /// the VDL, so an idle group stays readable.
    pub fn readable(&self, pg: PgId, at: Lsn) -> NodeSet {
        let Some(pg) = self.pgs.get(pg.0 as usize) else {
            return NodeSet::EMPTY;
        };
        let needed = pg.pgcl.min(at);
        pg.scls
            .iter()
            .filter(|(_, scl)| *scl >= needed)
            .map(|(node, _)| *node)
            .collect()
    }

    /// The writer's LSN watermarks.
    pub fn points(&self) -> Points {
        Points {
            vdl: self.vdl,
            vcl: self.vcl,
            allocated: self.last_assigned_lsn,
            lal: self.lal(),
        }
    }

    /// The volume id that this writer's records carry as their origin.
    pub fn origin(&self) -> VolumeId {
        self.origin
    }

    /// Its epoch.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Volume durable LSN.
    pub fn vdl(&self) -> Lsn {
        self.vdl
    }

    /// Volume complete LSN.
    pub fn vcl(&self) -> Lsn {
        self.vcl
    }

    /// The highest LSN assigned.
    pub fn last_assigned_lsn(&self) -> Lsn {
        self.last_assigned_lsn
    }

    /// LSN allocation limit.
    pub fn lal(&self) -> Lsn {
        allocation_limit(self.vdl, self.first, self.window)
    }

    /// The LSN up to which a write quorum has all of the group's records.
    pub fn pgcl(&self, pg: PgId) -> Lsn {
        self.pgs.get(pg.0 as usize).map_or(Lsn::NONE, |pg| pg.pgcl)
    }

    /// The newest record of a group.
    pub fn tail(&self, pg: PgId) -> Lsn {
        self.pgs.get(pg.0 as usize).map_or(Lsn::NONE, |pg| pg.tail)
    }

    /// The nodes of a group.
    pub fn membership(&self, pg: PgId) -> Option<&Membership> {
        self.pgs.get(pg.0 as usize).map(|pg| &pg.membership)
    }

    /// Whether some group has no write quorum without these nodes.
    pub fn is_blocked_without(&self, nodes: NodeSet) -> bool {
        let mut groups = (0..self.pgs() as u32).filter_map(|pg| self.membership(PgId(pg)));
        groups.any(|membership| membership.write_quorum().blocked(nodes))
    }

    /// Whether some group has no write quorum without `nodes`, under both its current membership and the prepared one,
    /// if any. A later writer would then need one of these nodes, whichever membership the manifest holds.
    pub fn blocks_successors(&self, nodes: NodeSet) -> bool {
        let blocks = |membership: &Membership| membership.write_quorum().blocked(nodes);
        (self.pgs.iter()).any(|pg| blocks(&pg.membership) && pg.next().is_none_or(blocks))
    }

    /// How many groups there are.
    pub fn pgs(&self) -> usize {
        self.pgs.len()
    }

    /// Bytes of records above the VDL.
    pub fn bytes_in_flight(&self) -> u64 {
        self.bytes_in_flight
    }

    /// The epoch that fenced this writer, if any.
    pub fn fenced_by(&self) -> Option<u64> {
        self.fenced_by
    }
}
