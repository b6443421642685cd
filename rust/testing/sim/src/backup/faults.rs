//! Faults and operator actions that affect backups.

use aurora_control::{Roots, collection_floor, timeline_expiry_cutoff_us};
use aurora_page::Lsn;
use aurora_proto::MetaStore;

use super::{CLOCK, DAY_US};
use crate::simulation::Simulation;
use crate::writer::instance::Instance;

/// The length of the backtrack window, in simulated days.
const WINDOW_DAYS: u64 = 2;
/// The maximum number of named snapshots.
const SNAPSHOTS_MAX: usize = 3;

impl Simulation {
    /// Injects one random backup fault or operator action.
    pub(crate) fn backup_fault(&mut self) {
        match self.fault_rng.below(100) {
            0..25 => self.kill_uploaders(),
            25..45 => self.begin_store_outage(),
            45..65 => self.backtrack_anywhere(),
            65..80 => self.snapshot(),
            80..86 => self.want_base(),
            86..94 => self.corrupt_object(),
            _ => self.raise_backed_up_floor(false),
        }
    }

    /// Ends all backup faults.
    pub(crate) fn end_backup_faults(&mut self) {
        if let Some(backup) = &mut self.backup {
            backup.store.stop_faults();
            backup.down_until_us = 0;
        }
    }

    pub(crate) fn kill_uploaders(&mut self) {
        let down = self.queue.now_us() + self.fault_rng.between(1_000, 40_000);
        self.note(format_args!("the owners of the backup die"));
        if let Some(backup) = &mut self.backup {
            backup.tasks.retain(|_, task| task.owner.is_none());
            backup.down_until_us = down;
        }
    }

    pub(crate) fn begin_store_outage(&mut self) {
        let until = self.queue.now_us() + self.fault_rng.between(5_000, 80_000);
        self.note(format_args!(
            "the object store is unreachable until {until}"
        ));
        if let Some(backup) = &mut self.backup {
            backup.store.outage_until_us = until;
        }
    }

    pub(crate) fn delay_put(&mut self) {
        if let Some(backup) = &mut self.backup {
            backup.store.delays_put = true;
        }
    }

    /// Deletes or corrupts one object.
    pub(crate) fn corrupt_object(&mut self) {
        let Some(backup) = &mut self.backup else {
            return;
        };
        if let Some(name) = backup.store.lose_or_corrupt() {
            self.note(format_args!("the store loses or corrupts {name}"));
        }
    }

    pub(crate) fn want_base(&mut self) {
        let Some(backup) = &self.backup else { return };
        for task in backup.tasks.values().filter(|task| task.owner.is_some()) {
            task.mailbox.base_wanted.set(true);
        }
    }

    /// Creates a named snapshot, or deletes one if the limit is reached.
    pub(crate) fn snapshot(&mut self) {
        let Some(id) = self.writer() else { return };
        let latest = self.meta.latest();
        let now_us = self.clock_us();
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let (vdl, history) = (writing.writer().vdl(), writing.roster.history.clone());
        let edited = if latest.snapshots.len() >= SNAPSHOTS_MAX {
            let name = &self.fault_rng.pick(&latest.snapshots).name;
            latest.without_snapshot(name)
        } else {
            let commits = self.model.mtrs().filter(|mtr| {
                mtr.last <= vdl
                    && mtr.last >= latest.collection_floor
                    && history.contains(mtr.origin, mtr.last)
            });
            let commits: Vec<Lsn> = commits.map(|mtr| mtr.last).collect();
            let Some(lsn) = commits.last() else { return };
            let name = format!("s{}", latest.version);
            latest.with_snapshot(&name, *lsn, now_us)
        };
        let Ok(next) = edited else { return };
        if self.meta.cas(latest.version, &next).is_ok() {
            writing.roster.manifest = next;
            let names: Vec<_> = writing
                .roster
                .manifest
                .snapshots
                .iter()
                .map(|s| (s.name.clone(), s.lsn))
                .collect();
            self.note(format_args!("snapshots {names:?}"));
        }
    }

    /// Raises the GC horizon. Without `respects_backup_pin`, the horizon may pass records that the uploader still
    /// needs, as if the cluster had been opened without its backup.
    pub(crate) fn raise_backed_up_floor(&mut self, respects_backup_pin: bool) {
        // Check for lost commits first: expiring timelines below would hide a loss.
        self.check_nothing_lost();
        let Some(id) = self.writer() else { return };
        let clock_us = self.clock_us();
        let back = self.fault_rng.below(60);
        let pinned = match (respects_backup_pin, &self.backup) {
            (true, Some(backup)) => {
                let owner = backup.owner_of(id);
                vec![owner.map_or(Lsn::NONE, |owner| owner.mailbox.pinned.get())]
            }
            _ => Vec::new(),
        };
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let latest = self.meta.latest();
        let window_us = WINDOW_DAYS * DAY_US * CLOCK as u64;
        let before_us = timeline_expiry_cutoff_us(clock_us, window_us);
        let kept = latest
            .without_expired_timelines(before_us)
            .unwrap_or((*latest).clone());
        let vdl = writing.writer().vdl();
        let roots = Roots {
            vdl,
            open_reads: Vec::new(),
            window_start: writing
                .roster
                .history
                .floor(Lsn(vdl.0.saturating_sub(back))),
            pinned,
        };
        let floor = collection_floor(&kept, &roots);
        for next in [Some(kept.clone()), kept.with_floor(floor)]
            .into_iter()
            .flatten()
        {
            let version = self.meta.latest().version;
            if next.version == version + 1 && self.meta.cas(version, &next).is_ok() {
                writing.roster.manifest = next;
            }
        }
        let latest = self.meta.latest();
        self.model.expire_mtrs(|origin, lsn| {
            latest
                .histories()
                .any(|history| history.contains(origin, lsn))
        });
        self.note(format_args!("the collection floor is {floor}"));
    }
}
