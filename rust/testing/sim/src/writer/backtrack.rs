//! Backtracks the volume: to the past, to an abandoned timeline or to a snapshot.
//!
//! The production [`Switch`] decides a backtrack, and may run it in place. Otherwise a recovery follows its CAS, as on
//! storage servers or after a crash. The writer is then paused if it has nothing in flight, or else killed. The next
//! instance may itself crash at any step.
//!
//! The model needs no update: it keeps every record, and the timeline selects the valid ones.

use aurora_control::timeline_expiry_cutoff_us;
use aurora_coordinator::Switch;
use aurora_page::Lsn;
use aurora_proto::{Manifest, MetaStore, NodeId, NodeSet, TimelineRef};
use aurora_redo::History;

use crate::check::model::ModelMtr;
use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::writer::instance::{Instance, Phase};

/// How long database runs retain abandoned timelines.
const WINDOW_US: u64 = 8_000_000;
/// The number of a timeline's newest commits from which a target is drawn.
const RECENT: usize = 30;

/// Picks the current timeline, an abandoned one or a snapshot.
pub(crate) fn pick_timeline(rng: &mut Rng, manifest: &Manifest) -> TimelineRef {
    let (left, snapshots) = (manifest.abandoned.len(), &manifest.snapshots);
    match rng.below(10) {
        0..5 if left > 0 => TimelineRef::Abandoned(rng.index(left)),
        5..7 if !snapshots.is_empty() => TimelineRef::Snapshot(rng.pick(snapshots).name.clone()),
        _ => TimelineRef::Current,
    }
}

impl Simulation {
    /// Randomly backtracks, creates or deletes a snapshot, or expires old history.
    pub(crate) fn backtrack_fault(&mut self) {
        match self.fault_rng.below(100) {
            0..60 => self.backtrack_anywhere(),
            60..75 => self.snapshot(),
            _ if self.is_database() => self.expire_abandoned(),
            _ => self.raise_backed_up_floor(true),
        }
    }

    /// Expires the timelines that were abandoned before the backtrack window.
    fn expire_abandoned(&mut self) {
        // Check for lost commits first: expiring timelines below would hide a loss.
        self.check_nothing_lost();
        let Some(id) = self.writer() else { return };
        let latest = self.meta.latest();
        let before_us = timeline_expiry_cutoff_us(self.queue.now_us() as i64, WINDOW_US);
        let Some(next) = latest.without_expired_timelines(before_us) else {
            return;
        };
        if self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        self.note(format_args!(
            "what was left before {before_us} is forgotten"
        ));
        self.model.expire_mtrs(|origin, lsn| {
            next.histories()
                .any(|history| history.contains(origin, lsn))
        });
        if let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) {
            writing.roster.manifest = next;
        }
    }

    /// Backtracks to an earlier commit on the current timeline.
    pub(crate) fn backtrack(&mut self) {
        self.backtrack_on(&TimelineRef::Current);
    }

    /// Undoes the last backtrack, up to a recent commit of the timeline that it left.
    pub(crate) fn forward(&mut self) {
        if let Some(past) = self.meta.latest().abandoned.len().checked_sub(1) {
            self.backtrack_on(&TimelineRef::Abandoned(past));
        }
    }

    /// Backtracks to a random target: on the current timeline, on an abandoned one, or a snapshot.
    pub(crate) fn backtrack_anywhere(&mut self) {
        let on = pick_timeline(&mut self.fault_rng, &self.meta.latest());
        self.backtrack_on(&on);
    }

    /// Returns the manifest and the current writer's VDL. `None` if there is no writer or the workload's setup is
    /// unfinished.
    pub(crate) fn as_open(&mut self) -> Option<(Manifest, Lsn)> {
        // Wait for the workload's setup, so that no backtrack removes the tables that its clients need.
        if self
            .database
            .as_ref()
            .is_some_and(|database| !database.context.ready.get())
        {
            return None;
        }
        let (_, vdl, _) = self.writer_position()?;
        Some((Manifest::clone(&self.meta.latest()), vdl))
    }

    /// Picks one of the `recent` newest commits of a timeline, or the commit of a snapshot.
    pub(crate) fn pick_point(
        &self,
        rng: &mut Rng,
        (latest, vdl): (&Manifest, Lsn),
        on: &TimelineRef,
        recent: usize,
    ) -> Option<(TimelineRef, Lsn)> {
        let history = match on {
            TimelineRef::Current => latest.history.clip(vdl),
            TimelineRef::Abandoned(_) => latest.timeline(on).clone(),
            TimelineRef::Snapshot(name) => {
                let kept = latest
                    .snapshot(name)
                    .filter(|it| it.lsn >= self.setup_lsn())?;
                return Some((latest.timeline_of(kept), kept.lsn));
            }
        };
        let least = latest.collection_floor.max(self.setup_lsn());
        let shared = match on {
            // Skip commits that are on the current timeline too: they would not resume the abandoned one.
            TimelineRef::Abandoned(_) => history.common_prefix(&latest.history),
            _ => Lsn::NONE,
        };
        let commits = self.model.mtrs().filter(|mtr| {
            mtr.last >= least && mtr.last > shared && history.contains(mtr.origin, mtr.last)
        });
        let commits: Vec<Lsn> = commits.map(|mtr| mtr.last).collect();
        let recent = &commits[commits.len().saturating_sub(recent)..];
        (!recent.is_empty()).then(|| (on.clone(), *rng.pick(recent)))
    }

    /// The LSN at which the workload's setup ended. No backtrack may go below it.
    fn setup_lsn(&self) -> Lsn {
        let database = self.database.as_ref();
        database.map_or(Lsn::NONE, |database| database.context.ready_at.get())
    }

    fn backtrack_on(&mut self, picked: &TimelineRef) {
        let is_in_place = self.prepare_switch_in_place();
        let Some((ref latest, vdl)) = self.as_open() else {
            return;
        };
        let rng = &mut self.fault_rng.fork();
        let Some((on, at)) = self.pick_point(rng, (latest, vdl), picked, RECENT) else {
            return;
        };
        let (now_us, complete) = (self.abandon_time_us(), self.complete_nodes(latest, vdl));
        let available = self
            .home
            .keys()
            .filter_map(|id| self.running_incarnation(*id));
        let available = Vec::from_iter(available);
        // That time is above those of all commits already.
        let switch = Switch::backtrack(latest, (&on, at), (vdl, 0), now_us, complete, &available);
        let Ok(switch) = switch else { return };
        let next = &switch.next;
        if let Some(what) = self.timeline_mismatch(latest.timeline(picked), at, next) {
            return self.fail(what);
        }
        if !self.can_resume(next) {
            return;
        }
        if !is_in_place && !self.store_switch(next) {
            return;
        }
        self.report.backtracks += 1;
        self.report.resumed += u64::from(!next.resumed().is_none());
        self.note(format_args!("from {vdl} to {at}, {on:?}: {}", next.history));
        if is_in_place {
            return self.switch_in_place(&switch);
        }
        // The maintenance lock keeps a paused writer from trimming, and its engines follow the new timeline. Neither is
        // simulated.
        let may_pause = !self.is_database() && self.tails.is_empty();
        for instance in self.instances.values_mut() {
            let is_current = may_pause && instance.epoch == latest.epoch;
            match instance.written().filter(|_| is_current) {
                Some(it) if it.writer().last_assigned_lsn() == vdl => it.writer().set_paused(true),
                _ => instance.phase = Phase::Dead,
            }
        }
        self.start_instance();
    }

    fn running_incarnation(&self, id: NodeId) -> Option<(NodeId, u64)> {
        let machine = &self.machines[self.home[&id]];
        Some((id, machine.incarnation(id).filter(|_| machine.up)?))
    }

    /// Checks that the new timeline has exactly the MTRs of `history` up to `at` [3]. Returns the violation, if any.
    fn timeline_mismatch(&self, history: &History, at: Lsn, next: &Manifest) -> Option<String> {
        let differs = |mtr: &&ModelMtr| {
            let happened = |lsn: Lsn| lsn <= at && history.contains(mtr.origin, lsn);
            let counts = |lsn: Lsn| next.history.contains(mtr.origin, lsn);
            [mtr.base, mtr.last]
                .iter()
                .any(|lsn| happened(*lsn) != counts(*lsn))
        };
        let mtr = self.model.mtrs().find(differs)?;
        let now = &next.history;
        Some(format!(
            "[3] {mtr:?} counts in one and not in the other: {history} at {at}, and {now}"
        ))
    }

    /// The timestamp for abandoning a timeline, after its last commit.
    fn abandon_time_us(&mut self) -> i64 {
        if self.is_database() {
            return self.queue.now_us() as i64;
        }
        self.commit_us = self.clock_us().max(self.commit_us + 1);
        self.commit_us
    }

    /// Whether it is safe to resume an abandoned timeline. Enough nodes must have all its records that one of them
    /// survives any data loss that the fault model allows before the volume reopens.
    fn can_resume(&self, next: &Manifest) -> bool {
        let resumed = next.resumed();
        let running = next
            .nodes
            .iter()
            .filter_map(|it| self.running_incarnation(it.id));
        let holders =
            running.filter(|(id, incarnation)| next.recalled(*id, *incarnation) >= resumed);
        let holders: NodeSet = holders.map(|(id, _)| id).collect();
        let mut groups = next.pgs.iter();
        // Losing a zone plus one node can destroy any two full copies, so all three must have the timeline.
        let has_full_copies = self.tails.is_empty() || next.full().is_subset(holders);
        resumed.is_none()
            || has_full_copies
                && groups.all(|membership| membership.write_quorum().satisfied(holders))
    }
}
