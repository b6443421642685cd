//! Backtracks the volume: to the past, to an abandoned timeline or to a snapshot.
//!
//! A backtrack takes effect with one CAS of the manifest, as in production [4]. The writer is paused if it has nothing
//! in flight. Otherwise it is killed, as if the process had died right after the CAS. The next instance recovers onto the new timeline, and may itself
//! crash at any step.
//!
//! The model needs no update: it keeps every record, and the timeline selects the valid ones.

use aurora_control::timeline_expiry_cutoff_us;
use aurora_page::Lsn;
use aurora_proto::{Manifest, MetaStore, NodeSet, TimelineRef};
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
        let Some((ref latest, vdl)) = self.as_open() else {
            return;
        };
        let rng = &mut self.fault_rng.fork();
        let Some((on, at)) = self.pick_point(rng, (latest, vdl), picked, RECENT) else {
            return;
        };
        let now_us = self.abandon_time_us();
        let edited = match &on {
            TimelineRef::Current => latest.backtracked(at, vdl, now_us),
            TimelineRef::Abandoned(past) => latest.forwarded(*past, at, vdl, now_us),
            TimelineRef::Snapshot(name) => latest.backtracked_to(name, vdl, now_us),
        };
        let Ok(next) = edited else { return };
        if let Some(what) = self.timeline_mismatch(latest.timeline(picked), at, &next) {
            return self.fail(what);
        }
        let next = next.with_complete(self.complete_nodes(latest, vdl));
        if !self.can_resume(&next) || self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        // Cap the recorded acknowledgements at the LSN where the timelines diverge, because copies need not keep later
        // records.
        let shared = latest.history.common_prefix(&next.history);
        for machine in &mut self.machines {
            machine.last_backtrack = (next.epoch, shared);
            let acked = machine.acked.values_mut();
            acked.for_each(|acked| *acked = shared.min(*acked));
        }
        self.report.backtracks += 1;
        self.report.resumed += u64::from(!next.resumed().is_none());
        self.note(format_args!("from {vdl} to {at}, {on:?}: {}", next.history));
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
        let has_timeline = |id: &aurora_proto::NodeId| {
            let machine = &self.machines[self.home[id]];
            let incarnation = machine.incarnation(*id).filter(|_| machine.up);
            incarnation.is_some_and(|incarnation| next.recalled(*id, incarnation) >= resumed)
        };
        let holders: NodeSet = next
            .nodes
            .iter()
            .map(|info| info.id)
            .filter(has_timeline)
            .collect();
        let mut groups = next.pgs.iter();
        // Losing a zone plus one node can destroy any two full copies, so all three must have the timeline.
        let has_full_copies = self.tails.is_empty() || next.full().is_subset(holders);
        resumed.is_none()
            || has_full_copies
                && groups.all(|membership| membership.write_quorum().satisfied(holders))
    }
}
