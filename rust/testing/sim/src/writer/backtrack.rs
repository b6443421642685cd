//! Backtracks the volume: to the past, to an abandoned timeline or to a snapshot.
//!
//! ```text
//!   edit      the manifest's compare-and-swap, as the product makes it: this is the moment at which it happens [4]
//!   recover   whoever had the volume open is gone; the next instance recovers into the branch, and may crash at any step
//! ```
//! So each of them is one whose process died right after it was decided. The model needs nothing for it: it has every record that was
//! ever numbered, and a History says which of them happened.

use aurora_control::forget_before_us;
use aurora_page::Lsn;
use aurora_proto::{Manifest, MetaStore, NodeSet};
use aurora_redo::History;

use crate::check::model::Numbered;
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::writer::instance::{Instance, Phase};

/// In worlds with a database, what was left is kept for so long.
const WINDOW_US: u64 = 8_000_000;
/// Commits of a History from which a moment is drawn, the newest.
const RECENT: usize = 30;

/// Where a moment lies.
#[derive(Clone, Debug)]
enum Place {
    /// In the present History.
    Present,
    /// In one that was left.
    Left(usize),
    /// Where a snapshot says.
    Snapshot(String),
}

impl World {
    /// One of the things that happen to Histories beside everything else.
    pub(crate) fn travel_fault(&mut self) {
        match self.chaos.below(100) {
            0..60 => self.travel(),
            60..75 => self.snapshot(),
            _ if self.is_database() => self.forget_left(),
            _ => self.raise_backed_up_floor(true),
        }
    }

    /// What was left long ago is kept no longer.
    fn forget_left(&mut self) {
        // What is lost by now was not given up.
        self.check_nothing_lost();
        let Some(id) = self.writer() else { return };
        let latest = self.meta.latest();
        let before_us = forget_before_us(self.queue.now_us() as i64, WINDOW_US);
        let Some(next) = latest.forgetting(before_us) else {
            return;
        };
        if self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        self.note(format_args!(
            "what was left before {before_us} is forgotten"
        ));
        self.model.give_up(|origin, lsn| {
            next.histories()
                .any(|history| history.contains(origin, lsn))
        });
        if let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) {
            writing.roster.manifest = next;
        }
    }

    /// The volume goes back to an earlier commit.
    pub(crate) fn backtrack(&mut self) {
        let Some((latest, vdl)) = self.as_open() else {
            return;
        };
        let Some(at) = self.moment(&latest, &Place::Present, vdl) else {
            return;
        };
        self.go_to(&latest, vdl, &Place::Present, at);
    }

    /// It goes back, forward again, or to a snapshot.
    pub(crate) fn travel(&mut self) {
        let Some((latest, vdl)) = self.as_open() else {
            return;
        };
        let (left, snapshots) = (latest.abandoned.len(), latest.snapshots.len());
        let place = match self.chaos.below(10) {
            0..5 if left > 0 => Place::Left(self.chaos.index(left)),
            5..7 if snapshots > 0 => {
                Place::Snapshot(self.chaos.pick(&latest.snapshots).name.clone())
            }
            _ => Place::Present,
        };
        let Some(at) = self.moment(&latest, &place, vdl) else {
            return;
        };
        self.go_to(&latest, vdl, &place, at);
    }

    /// The manifest and the VDL of the writer, if there is one that may write.
    pub(crate) fn as_open(&mut self) -> Option<(Manifest, Lsn)> {
        // Clients of a database need their tables.
        if self.base.as_ref().is_some_and(|base| !base.hub.ready.get()) {
            return None;
        }
        let (_, vdl, _) = self.writer_position()?;
        Some((Manifest::clone(&self.meta.latest()), vdl))
    }

    /// A recent commit of a place that can be gone to.
    fn moment(&mut self, latest: &Manifest, place: &Place, vdl: Lsn) -> Option<Lsn> {
        let history = match place {
            Place::Present => latest.history.clip(vdl),
            Place::Left(past) => latest.abandoned[*past].history.clone(),
            Place::Snapshot(name) => {
                let kept = latest.snapshot(name).map(|kept| kept.lsn);
                return kept.filter(|lsn| *lsn >= self.made_at());
            }
        };
        let least = latest.collection_floor.max(self.made_at());
        let shared = match place {
            // What the present History has too is no way forward.
            Place::Left(_) => history.common_prefix(&latest.history),
            _ => Lsn::NONE,
        };
        let commits = self.model.mtrs().filter(|mtr| {
            mtr.last >= least && mtr.last > shared && history.contains(mtr.origin, mtr.last)
        });
        let commits: Vec<Lsn> = commits.map(|mtr| mtr.last).collect();
        let recent = &commits[commits.len().saturating_sub(RECENT)..];
        (!recent.is_empty()).then(|| *self.chaos.pick(recent))
    }

    /// A database does not go to a moment before its tables.
    fn made_at(&self) -> Lsn {
        let base = self.base.as_ref();
        base.map_or(Lsn::NONE, |base| base.hub.ready_at.get())
    }

    fn go_to(&mut self, latest: &Manifest, vdl: Lsn, place: &Place, at: Lsn) {
        let now_us = self.leaving_us();
        let edited = match place {
            Place::Present => latest.backtracked(at, vdl, now_us),
            Place::Left(past) => latest.forwarded(*past, at, vdl, now_us),
            Place::Snapshot(name) => latest.backtracked_to(name, vdl, now_us),
        };
        let Ok(next) = edited else { return };
        let left = match place {
            Place::Present => latest.history.clone(),
            Place::Left(past) => latest.abandoned[*past].history.clone(),
            Place::Snapshot(name) => match latest.snapshot(name) {
                Some(kept) => kept.history.clone(),
                None => return,
            },
        };
        if let Some(what) = self.not_as_it_was(&left, at, &next) {
            return self.fail(what);
        }
        let next = next.with_complete(self.complete_nodes(latest, vdl));
        if !self.can_resume(&next) || self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        // What copies have told is a statement about a History: where two part, it ends.
        let shared = latest.history.common_prefix(&next.history);
        for machine in &mut self.machines {
            machine.parted = (next.epoch, shared);
            let told = machine.told.values_mut();
            told.for_each(|told| *told = shared.min(*told));
        }
        self.report.travels += 1;
        self.report.resumed += u64::from(!next.resumed().is_none());
        self.note(format_args!(
            "from {vdl} to {at}, {place:?}: {}",
            next.history
        ));
        if !self.config.has(InjectedBug::WriterOutlivesBranch) {
            (self.instances.values_mut()).for_each(|instance| instance.phase = Phase::Dead);
        }
        self.start_instance();
    }

    /// What happened is what had happened at the moment that was gone to, and nothing else [3].
    fn not_as_it_was(&self, history: &History, at: Lsn, next: &Manifest) -> Option<String> {
        let differs = |mtr: &&Numbered| {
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

    /// When a History is left: after every commit that there was.
    fn leaving_us(&mut self) -> i64 {
        if self.is_database() {
            return self.queue.now_us() as i64;
        }
        self.commit_us = self.clock_us().max(self.commit_us + 1);
        self.commit_us
    }

    /// Going on from what was left needs nodes that have all of it: so many that those which may be lost before the volume is open are not
    /// all of them.
    fn can_resume(&self, next: &Manifest) -> bool {
        let resumed = next.resumed();
        let knows = |id: &aurora_proto::NodeId| {
            let machine = &self.machines[self.home[id]];
            let incarnation = machine.incarnation(*id).filter(|_| machine.up);
            incarnation.is_some_and(|incarnation| next.recalled(*id, incarnation) >= resumed)
        };
        let knowing: NodeSet = next
            .nodes
            .iter()
            .map(|info| info.id)
            .filter(knows)
            .collect();
        let mut groups = next.pgs.iter();
        // Of a zone and one node more that are lost before it is open, any two full copies may be.
        let full_know = self.tails.is_empty() || next.full().is_subset(knowing);
        resumed.is_none()
            || full_know && groups.all(|members| members.write_quorum().satisfied(knowing))
    }
}
