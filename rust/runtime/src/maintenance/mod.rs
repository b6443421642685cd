//! Work in the background: flush, compact, collect, scrub, repair. It has a byte budget per second and yields.
//!
//! ```text
//!   hot log --flush--> delta layers --compact--> larger ones, images --collect--> below the floor, gone
//! ```

pub(crate) mod gc_horizon;
pub(crate) mod shrink;
pub(crate) mod space_budget;
pub(crate) mod tail_trim;

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_control::repair::Budget;
use aurora_page::Lsn;
use aurora_proto::{Job, NodeId, NodeSet, Volume, gossip};
use aurora_redo::{History, PgId};
use aurora_store::{Roots, SharedImages};
use parking_lot::{Mutex, MutexGuard};

use crate::cluster::Shared;
use crate::cluster::recover;
use crate::cluster::status::BackgroundStatus;
use crate::error::Error;
use crate::io::throttle::{Inflow, Pace};
use crate::maintenance::gc_horizon::Short;
use crate::maintenance::shrink::Survey;
use crate::node::Node;
use crate::repair::corruption::{LOOK_MAX, sort_by_size};
use crate::repair::scheduler::Repair;
use crate::util::clock::{aged_us, wall_us};
use crate::util::worker::Rounds;
use crate::volume::GONE;
use crate::volume::log_device::Device;

/// How often there is a look at what is to be done.
pub(crate) const TICK: Duration = Duration::from_millis(100);
/// A device's log is put into layers when it has grown to this, so that opening never has more than 64 MiB to read.
const FLUSH_AT_BYTES: u64 = 40 << 20;
/// Or when its records weigh so much in memory, where a small one takes several times what it takes in the log.
const FLUSH_AT_MEMORY_BYTES: u64 = 4 << 20;
/// A second's budget is spent on layers in so many slices: nothing is flushed during one, and records pile up in memory.
const REWRITE_SLICES: u64 = 5;
/// Scrub reads this share of the background budget.
const SCRUB_SHARE: u64 = 16;
/// The collection floor is moved this often: each move is a compare-and-swap of the manifest. A window shorter than a few times
/// this is followed more closely.
const FLOOR_EVERY: Duration = Duration::from_secs(5);
/// The same where history takes much of the room on a disk.
const FLOOR_EVERY_TIGHT: Duration = Duration::from_secs(1);
/// The floor is not moved more often than this.
const FLOOR_EVERY_MIN: Duration = Duration::from_millis(200);
/// How often the engine's own chores are done.
const UPKEEP_EVERY: Duration = Duration::from_secs(5);
/// How long a commit's token is kept: a day.
const TOKEN_KEPT_US: i64 = 24 * 3600 * 1_000_000;

/// What the maintenance thread has to do and has done.
pub(crate) struct Maintenance {
    /// Changed by whoever does the background's work.
    pub(crate) jobs: Mutex<VecDeque<Repair>>,
    rounds: Rounds,
    /// Whether the log is to be put into layers though there is little in it.
    pub(crate) flush_soon: AtomicBool,
    flushed_bytes: AtomicU64,
    compacted_bytes: AtomicU64,
    scrubbed_bytes: AtomicU64,
    repaired_records: AtomicU64,
    mended_parts: AtomicU64,
    last_error: Mutex<Option<String>>,
}

impl Maintenance {
    pub(crate) fn new(jobs: Vec<Job>) -> Maintenance {
        Maintenance {
            jobs: Mutex::new(jobs.into_iter().map(Repair::new).collect()),
            rounds: Rounds::default(),
            flush_soon: AtomicBool::new(false),
            flushed_bytes: AtomicU64::new(0),
            compacted_bytes: AtomicU64::new(0),
            scrubbed_bytes: AtomicU64::new(0),
            repaired_records: AtomicU64::new(0),
            mended_parts: AtomicU64::new(0),
            last_error: Mutex::new(None),
        }
    }

    /// Has the thread look at once.
    pub(crate) fn wake(&self) {
        self.rounds.wake();
    }

    /// The History has changed: what each copy lacks is found anew, by gossip.
    pub(crate) fn forget_jobs(&self) {
        self.jobs.lock().clear();
    }

    /// Whether a node is still being given what it lacks.
    pub(crate) fn repairs(&self, node: NodeId) -> bool {
        self.jobs.lock().iter().any(|repair| repair.job.to == node)
    }

    /// Whether it is being given what it lacks of one group.
    pub(crate) fn repairs_group(&self, node: NodeId, pg: PgId) -> bool {
        let of = |repair: &Repair| (repair.job.to, repair.job.pg) == (node, pg);
        self.jobs.lock().iter().any(of)
    }

    /// What a node was to be given is for one that is gone.
    pub(crate) fn forget_jobs_of(&self, node: NodeId) {
        self.jobs.lock().retain(|repair| repair.job.to != node);
    }

    /// The same of one copy: the next one of its group at that node begins with nothing.
    pub(crate) fn forget_job(&self, node: NodeId, pg: PgId) {
        self.jobs
            .lock()
            .retain(|repair| (repair.job.to, repair.job.pg) != (node, pg));
    }

    pub(crate) fn status(&self) -> BackgroundStatus {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        BackgroundStatus {
            flushed_bytes: get(&self.flushed_bytes),
            compacted_bytes: get(&self.compacted_bytes),
            scrubbed_bytes: get(&self.scrubbed_bytes),
            repaired_records: get(&self.repaired_records),
            mended_parts: get(&self.mended_parts),
            repairs_pending: self.jobs.lock().len(),
            last_error: self.last_error.lock().clone(),
            ..BackgroundStatus::default()
        }
    }

    /// Something that was damaged has come from a peer.
    pub(crate) fn count_mended(&self) {
        self.mended_parts.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note(&self, error: impl ToString) {
        *self.last_error.lock() = Some(error.to_string());
    }
}

/// What the thread remembers from one look to the next.
struct Turn {
    floor_moved: Instant,
    /// When there was a look at the room on the disks.
    room_seen: Instant,
    upkept: Instant,
    inflow: Inflow,
    /// Records wait for a flush, which this thread does too.
    is_pressed: bool,
    started: Instant,
    /// From the beginning of the last look to that of this one.
    last_look: Duration,
    scrub_next: usize,
    repairs: Budget,
    /// The nodes that did not answer at the last look.
    mute: NodeSet,
    short: Short,
    survey: Survey,
}

impl Shared {
    /// The body of the maintenance thread.
    pub(crate) fn maintain(&self) {
        let now = Instant::now();
        if self.has_tails()
            && let Ok(_work) = self.working()
        {
            // A tail may have passed over something in the recovery, whose VDL nobody was to believe yet.
            self.settle_full()
                .unwrap_or_else(|error| self.maintenance.note(error));
        }
        let mut turn = Turn {
            floor_moved: now,
            room_seen: now,
            upkept: now,
            inflow: Inflow::new(now),
            is_pressed: false,
            started: now,
            last_look: Duration::ZERO,
            scrub_next: 0,
            repairs: Budget::default(),
            mute: NodeSet::EMPTY,
            short: Short::default(),
            survey: Survey::default(),
        };
        self.maintenance.rounds.make(|| {
            if self.is_closed() {
                return None;
            }
            let goes_on = self
                .working()
                .is_ok_and(|_work| self.maintain_once(&mut turn));
            Some(if goes_on { Duration::ZERO } else { TICK })
        });
    }

    /// The right to work in the background, or why there is nothing to be done.
    pub(crate) fn working(&self) -> Result<MutexGuard<'_, ()>, Error> {
        let work = self.work.begin(|| self.is_closed()).ok_or(Error::Closed)?;
        match &self.read_only {
            Some(reason) => Err(Error::ReadOnly {
                reason: reason.clone(),
            }),
            None => self.volume.check_owner().map(|()| work),
        }
    }

    /// One look; true where the next one should follow at once: copies are being filled.
    fn maintain_once(&self, turn: &mut Turn) -> bool {
        turn.last_look = turn.started.elapsed();
        let elapsed = turn.last_look.min(Duration::from_secs(1));
        turn.started = Instant::now();
        let earned =
            |bytes_per_s: u64| ((bytes_per_s as f64 * elapsed.as_secs_f64()) as u64).max(1);
        let budget = earned(self.options.background_bytes_per_s);
        // First: it takes a moment, and somebody may wait for it before a long look is over.
        self.grow_ahead()
            .unwrap_or_else(|error| self.maintenance.note(error));
        self.instances.events.write();
        self.fit_scan_cache();
        self.find_lost();
        let pace = self.pace(turn);
        pace.runs(|| self.prepare_and_flush());
        self.volume.flush_pending();
        if self.is_filling() {
            // Everything else reads what may still be on its way, and would wait for it.
            self.send_again();
            return false;
        }
        self.rebuild_lost(false);
        self.change_geometry()
            .and_then(|()| self.rearrange())
            .unwrap_or_else(|error| self.maintenance.note(error));
        let mute = self.volume.mute();
        if std::mem::replace(&mut turn.mute, mute) != mute {
            // Other groups may have the fewest copies now, and what a repair has waited for may be back.
            self.queue(Vec::new());
            self.maintenance
                .jobs
                .lock()
                .iter_mut()
                .for_each(Repair::wait_no_more);
        }
        let granted = turn.repairs.grant(earned(self.options.repair_bytes_per_s));
        let repair_pace = match turn.is_pressed {
            true => Pace::Hurried,
            false => Pace::of_repairs(self.options.repair_bytes_per_s, turn.last_look),
        };
        let repaired = repair_pace.runs(|| self.repair_some(granted));
        turn.repairs.spend(repaired);
        self.warm_some();
        self.bring_blobs();
        self.gossip();
        self.send_again();
        self.release_tails();
        self.repair_damage(Some(LOOK_MAX));
        let floor_every = (self.window() / 4).clamp(FLOOR_EVERY_MIN, FLOOR_EVERY);
        let looks = turn.room_seen.elapsed() >= FLOOR_EVERY_TIGHT;
        if looks {
            turn.room_seen = Instant::now();
        }
        if turn.floor_moved.elapsed() >= floor_every || looks && self.is_tight() {
            turn.floor_moved = Instant::now();
            self.move_floor(&mut turn.short)
                .unwrap_or_else(|error| self.maintenance.note(error));
        }
        if turn.upkept.elapsed() >= UPKEEP_EVERY {
            turn.upkept = Instant::now();
            self.engine_upkeep();
        }
        self.release_groups(&mut turn.survey)
            .unwrap_or_else(|error| self.maintenance.note(error));
        // Repairs come first, and do not keep layers from being merged.
        self.rewrite_in_slices(budget.saturating_sub(repaired).max(budget / 2), pace, turn);
        if repaired == 0 {
            // A copy that is known to be missing comes before the search for damage.
            self.scrub(budget / SCRUB_SHARE, turn);
        }
        // Also in debt: the time that this look has taken may have paid it.
        repaired > 0
    }

    /// The background takes its time, unless records come so fast that they would pile up meanwhile, or it falls behind its budget.
    fn pace(&self, turn: &mut Turn) -> Pace {
        let bytes = self
            .living()
            .iter()
            .map(|node| node.store.unflushed_bytes())
            .max();
        let bytes = bytes.unwrap_or(0);
        turn.is_pressed =
            turn.inflow.presses(bytes, Instant::now()) || bytes >= 2 * FLUSH_AT_MEMORY_BYTES;
        match turn.is_pressed {
            true => Pace::Hurried,
            false => Pace::within(self.options.background_bytes_per_s, turn.last_look),
        }
    }

    /// Does every repair that is pending, now and in the calling thread.
    pub(crate) fn repair_all(&self) -> Result<(), Error> {
        self.check_filled("a repair")?;
        let _work = self.working()?;
        self.find_lost();
        let mut filled = Ok(());
        // Once for what the others lack, once for who is lost, once to see that it is done.
        for _ in 0..3 {
            self.bring_blobs();
            self.gossip();
            self.rebuild_lost(true);
            self.rearrange()
                .unwrap_or_else(|error| self.maintenance.note(error));
            filled = self.repair_pending();
            if self.is_closed() {
                return Err(Error::Closed);
            }
        }
        // Also where a copy could not be filled.
        self.repair_damage(None);
        self.rebuild_lost(true);
        filled
    }

    /// Puts everything into layers, now and in the calling thread.
    pub(crate) fn flush_all(&self) -> Result<(), Error> {
        let _work = self.working()?;
        self.volume
            .devices()
            .iter()
            .try_for_each(|device| self.flush(device))
    }

    /// Notices directories that are gone while nothing is committed.
    pub(crate) fn find_lost(&self) {
        for node in self.living() {
            if !node.is_alive() {
                self.volume.lose(&node, GONE);
            }
        }
    }

    /// The nodes that can be read.
    pub(crate) fn living(&self) -> Vec<Arc<Node>> {
        self.volume.living()
    }

    /// Directories of the nodes that are lost.
    pub(crate) fn lost_dirs(&self) -> Vec<PathBuf> {
        let nodes = self.volume.nodes();
        let lost = nodes.iter().filter(|node| node.is_lost());
        lost.map(|node| node.dir.clone()).collect()
    }

    /// Keeps spare log files ready and the log within its bound.
    pub(crate) fn prepare_and_flush(&self) {
        let soon = self.maintenance.flush_soon.swap(false, Ordering::Relaxed);
        for device in self.volume.devices().iter() {
            // A disk that stands still must not hold up what is done for the others.
            if device.nodes().iter().any(|id| self.is_hung(id)) {
                continue;
            }
            if let Err(error) = device.io_unless_stalled().map(drop) {
                self.maintenance.note(error);
                continue;
            }
            loop {
                match device.log().prepare() {
                    // A writer may use spares up as fast as they are made, and only a flush gives files back.
                    Ok(true) if !self.is_closed() && !self.is_flush_due(device) => {}
                    Ok(_) => break,
                    Err(error) => {
                        self.maintenance.note(error);
                        break;
                    }
                }
            }
            if (soon || self.is_flush_due(device))
                && let Err(error) = self.flush(device)
            {
                self.maintenance.note(error);
            }
        }
    }

    fn is_flush_due(&self, device: &Device) -> bool {
        let is_full = |node: &Arc<Node>| {
            device.nodes().contains(node.id())
                && node.store.unflushed_bytes() >= FLUSH_AT_MEMORY_BYTES
        };
        device.log().used_bytes() >= FLUSH_AT_BYTES || self.living().iter().any(is_full)
    }

    /// Puts what the nodes of a device hold in memory into layers, then gives up that part of the log.
    pub(crate) fn flush(&self, device: &Device) -> Result<(), Error> {
        let flushed = &self.maintenance.flushed_bytes;
        let tell = |written| match written {
            Ok(bytes) => drop(flushed.fetch_add(bytes, Ordering::Relaxed)),
            Err(error) => self.maintenance.note(error),
        };
        self.volume
            .flush(device, &tell, || self.forget_left(device))?;
        // The flush has happened, and the older mark stays true.
        if let Err(error) = self.renew_mark() {
            self.maintenance.note(error);
        }
        Ok(())
    }

    /// With the log goes what a lost node had nowhere else. Its directory may be there again at the next opening, and a way forward in
    /// the History would count on it: that it does not have all of what was left any more is written down first.
    fn forget_left(&self, device: &Device) -> Result<(), Error> {
        let living: NodeSet = self.living().iter().map(|node| node.id()).collect();
        let lost = device.nodes().difference(living);
        let abandoned = self.manifest().abandoned;
        let known = abandoned.iter().flat_map(|past| &past.complete);
        let known: BTreeSet<_> = known.filter(|(node, _)| lost.contains(*node)).collect();
        for node in known {
            self.edit(|manifest| Ok(manifest.lost_by(*node)))?;
        }
        Ok(())
    }

    /// What collection must keep.
    pub(crate) fn roots(&self) -> Roots {
        let histories: Vec<Arc<History>> = self
            .meta
            .lock()
            .manifest
            .histories()
            .cloned()
            .map(Arc::new)
            .collect();
        Roots {
            histories,
            vdl: self.volume.vdl(),
            floor: self.floor(),
        }
    }

    /// Rewrites layers, and flushes in between.
    fn rewrite_in_slices(&self, mut budget: u64, mut pace: Pace, turn: &mut Turn) {
        let slice = self
            .options
            .background_bytes_per_s
            .div_ceil(REWRITE_SLICES)
            .max(1);
        while pace.runs(|| self.rewrite(budget.min(slice))) && budget > slice && !self.is_closed() {
            budget -= slice;
            pace = self.pace(turn);
            pace.runs(|| self.prepare_and_flush());
        }
    }

    /// Compacts and collects each node within its share of the budget; true if one has used all of it.
    pub(crate) fn rewrite(&self, budget: u64) -> bool {
        let roots = self.roots();
        let mut full = self.full();
        full.retain(|node| !node.gate.is_hung());
        let share = budget / full.len().max(1) as u64;
        let images = SharedImages::new(&roots);
        let mut has_more = false;
        for node in full {
            let compacted = node.store.compact_sharing(share, &images);
            let written = compacted.and_then(|compacted| {
                node.store
                    .collect(share.saturating_sub(compacted), &roots)
                    .map(|collected| compacted + collected)
            });
            has_more |= written.as_ref().is_ok_and(|bytes| *bytes >= share);
            match written {
                Ok(bytes) => drop(
                    self.maintenance
                        .compacted_bytes
                        .fetch_add(bytes, Ordering::Relaxed),
                ),
                Err(error) => self.maintenance.note(error),
            }
        }
        has_more
    }

    fn scrub(&self, budget: u64, turn: &mut Turn) {
        let mut nodes = self.living();
        nodes.retain(|node| !node.gate.is_hung());
        let Some(node) = nodes.get(turn.scrub_next % nodes.len().max(1)) else {
            return;
        };
        match node.store.scrub(budget) {
            Ok(report) => {
                self.maintenance
                    .scrubbed_bytes
                    .fetch_add(report.bytes, Ordering::Relaxed);
                if report.finished {
                    turn.scrub_next += 1;
                }
                for blob in report.blobs {
                    self.mend_blob(node, blob);
                }
            }
            Err(error) => self.maintenance.note(error),
        }
    }

    /// Gives each copy that lacks records what a peer has of them. Where these may have been collected it takes the pages of the whole
    /// group, which is left to the repairs: the log is not given up while this goes on.
    fn gossip(&self) {
        // The one on record: a node that was away has perhaps not heard of it yet.
        let (floor, mut by_pages) = (self.floor(), Vec::new());
        for (pg, complete, behind) in self.behind() {
            for node in behind.iter().filter(|node| !self.is_filled(node, pg)) {
                let whole = (self.scl(node, pg) < floor)
                    .then(|| self.whole_group(node, pg, complete, floor));
                // Tails have what a full copy lacks, record by record, where no other full one has it.
                if let Some(whole) = whole.filter(|job| job.is_some() || !self.has_tails()) {
                    by_pages.extend(whole);
                } else if let Err(error) = self.gossip_to(node, pg, floor) {
                    self.maintenance.note(error);
                }
            }
        }
        if !by_pages.is_empty() {
            self.queue(by_pages);
        }
    }

    /// The groups of which some copies lack what is durable: up to where that goes, and the nodes that take part and have such a copy.
    fn behind(&self) -> Vec<(PgId, Lsn, Vec<Arc<Node>>)> {
        let vdl = self.volume.vdl();
        let groups = (0..self.volume.segments() as u32).map(PgId);
        let upto = |pg| (pg, self.volume.pgcl(pg).min(vdl), Vec::new());
        let mut groups: Vec<(PgId, Lsn, Vec<Arc<Node>>)> = groups.map(upto).collect();
        let takes_part = |node: &Arc<Node>| node.acknowledges() && !node.gate.is_stalled();
        for node in self.living().into_iter().filter(takes_part) {
            node.with_copies(|copies| {
                for copy in copies.iter() {
                    let group = groups.get_mut(copy.state().pg.0 as usize);
                    if let Some((_, _, behind)) = group.filter(|(_, upto, _)| copy.scl() < *upto) {
                        behind.push(node.clone());
                    }
                }
            });
        }
        groups.retain(|(_, _, behind)| !behind.is_empty());
        groups
    }

    /// Whether a copy is given what it lacks by the repairs, or will be.
    fn is_filled(&self, node: &Node, pg: PgId) -> bool {
        let waits = || self.rebuilds.waits(node.id());
        self.maintenance.repairs_group(node.id(), pg) || waits()
    }

    /// The repair that gives a copy everything of its group: from a peer that has all that is durable, or else from the one that has most.
    fn whole_group(&self, node: &Node, pg: PgId, complete: Lsn, floor: Lsn) -> Option<Job> {
        let mut peers = self.peers(node);
        peers.retain(|peer| !self.volume.is_tail(peer.id()) && peer.holds(pg));
        sort_by_size(&mut peers);
        let scl = |peer: &Arc<Node>| self.scl(peer, pg);
        let whole = peers.iter().find(|peer| scl(peer) >= complete);
        let from = whole.or_else(|| peers.iter().max_by_key(|peer| scl(peer)))?;
        let vdl = self.volume.vdl();
        let job = Job {
            pg,
            from: from.id(),
            to: node.id(),
            after: self.scl(node, pg),
            upto: scl(from).min(vdl).min(self.passed_by(node, pg)),
            pages: true,
        };
        if self.volume.is_tail(node.id()) {
            let passes = (job.upto > job.after).then_some(job);
            return passes.or_else(|| self.kept_by_tail(node, pg, complete));
        }
        // The floor is the volume's, and a group that is idle ends far below it.
        (job.upto >= floor.min(complete)).then_some(job)
    }

    /// The repair that gives a tail records that full copies may have collected: from one that has kept all of them. They may be many.
    fn kept_by_tail(&self, node: &Node, pg: PgId, complete: Lsn) -> Option<Job> {
        let after = self.scl(node, pg);
        let mut tails = self.peers(node);
        tails.retain(|peer| self.volume.is_tail(peer.id()) && peer.has_upto(pg, complete));
        let from = tails
            .iter()
            .find(|tail| self.records_from(tail, pg, Lsn::NONE) <= after)?;
        Some(Job {
            pg,
            from: from.id(),
            to: node.id(),
            after,
            upto: complete,
            pages: false,
        })
    }

    /// Up to where a node has everything of a group; nothing where it has no copy of it.
    pub(crate) fn scl(&self, node: &Node, pg: PgId) -> Lsn {
        node.scl(pg).unwrap_or(Lsn::NONE)
    }

    /// Gives a copy that has everything up to the floor the records that it lacks.
    fn gossip_to(&self, node: &Arc<Node>, pg: PgId, floor: Lsn) -> Result<(), Error> {
        let mut failed = None;
        for peer in self.peers(node) {
            let floor = self.records_from(&peer, pg, floor);
            let summary =
                peer.with_copies(|copies| copies.get(pg).map(|copy| gossip::summary(copy, floor)));
            let Some(summary) = summary else { continue };
            let asks =
                node.with_copies(|copies| copies.get(pg).map(|copy| gossip::asks(copy, &summary)));
            for ask in asks.into_iter().flatten() {
                let gap = ask.gap;
                if gap.after < floor && self.has_tails() {
                    continue;
                }
                // Above the VDL the writer's own batches may still be on their way. To end between two records costs a flush.
                let vdl = self.volume.vdl();
                let named = || peer.with_copies(|copies| copies.get(pg)?.last_upto(vdl));
                let last = self.volume.last_upto(pg, vdl).or_else(named);
                let upto = gap.upto.min(last.unwrap_or(vdl));
                // And a peer speaks only for what it has on disk.
                let vouched =
                    peer.with_copies(|copies| copies.get(pg).and_then(|copy| copy.vouches(&gap)));
                let Some(upto) = vouched
                    .map(|vouched| upto.min(vouched))
                    .filter(|upto| *upto > gap.after)
                else {
                    continue;
                };
                let job = Job {
                    pg,
                    from: peer.id(),
                    to: node.id(),
                    after: gap.after,
                    upto,
                    pages: false,
                };
                let manifest = self.meta.lock().manifest.clone();
                let volume = &self.volume;
                match recover::hydrate(
                    &manifest,
                    &volume.nodes(),
                    &volume.devices(),
                    &job,
                    volume.vdl(),
                    false,
                ) {
                    Ok(ack) => {
                        self.maintenance
                            .repaired_records
                            .fetch_add(upto.0 - gap.after.0, Ordering::Relaxed);
                        volume.acknowledge_one(node, ack);
                    }
                    // Another peer may have it whole.
                    Err(error) => failed = Some(error),
                }
            }
        }
        failed.map_or(Ok(()), Err)
    }

    /// The engine's own chores: old commit tokens, extents of loads that never ended.
    fn engine_upkeep(&self) {
        // These are commits. Who waits here for the next writer keeps it from coming: what a crash leaves is put in order with the right
        // to work.
        let ends = || {
            let has_writer = self.instances.writer().is_writer() && !self.volume.is_halted();
            self.is_closed() || !has_writer
        };
        let before_us = aged_us() - TOKEN_KEPT_US;
        let chores = [
            self.run(&ends, |engine| {
                engine.purge_tokens(before_us, wall_us()).map(|_| ())
            }),
            self.run(&ends, |engine| engine.sweep(wall_us()).map(|_| ())),
        ];
        for error in chores.into_iter().filter_map(Result::err) {
            if !matches!(error, Error::Interrupted) {
                self.maintenance.note(error);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use aurora_page::Lsn;
    use aurora_redo::PgId;

    use crate::{Cluster, OpenOptions};

    /// The floor is the volume's: a copy that was behind in a group in which nobody wrote any more stayed so for ever. Found in review.
    #[test]
    fn a_copy_is_filled_also_in_a_group_that_ends_below_the_floor() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let shared = cluster.shared();
        let _work = shared.working().unwrap();
        let (group, node) = (PgId(0), shared.living().swap_remove(5));
        let complete = shared.volume.pgcl(group);
        let job = shared.whole_group(&node, group, complete, Lsn(complete.0 + 1000));
        assert_eq!(job.map(|job| (job.upto, job.pages)), Some((complete, true)));
    }

    /// Nobody could write any more, for a minute or for good: the background had the right to work and waited for the next writer, and
    /// a second crash, which needs that right, came before it (`make soak`, seed 7).
    #[test]
    fn the_background_does_not_wait_for_a_writer() {
        let cluster = Cluster::open(OpenOptions {
            // There is no other writer until somebody asks for one.
            detection: Duration::from_secs(3600),
            ..OpenOptions::memory()
        })
        .unwrap();
        cluster.crash_writer().unwrap();
        let shared = cluster.shared();
        {
            let _work = shared.working().unwrap();
            shared.engine_upkeep();
        }
        assert_eq!(cluster.status().background.last_error, None);
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
    }
}
