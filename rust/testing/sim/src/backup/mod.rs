//! Simulates backups: an uploader for each writer, an unreliable object store and point-in-time restores.
//!
//! A day lasts 30 virtual milliseconds, so base backups fall due and retention expires within one run.
//!
//! | Module | Role |
//! |---|---|
//! | `owner` | the uploader of each writer, including a superseded one; killed and restarted at random |
//! | `cluster` | the state, log and layers that an uploader reads |
//! | `mailbox` | requests and replies between a task and the event loop |
//! | `objects` | the object store; messages are lost, delayed, truncated or duplicated |
//! | `faults` | backup faults and operator actions |
//! | `restore` | downloads the newest manifest and the objects for a target, with retries |
//! | `compare` | builds a node from the download and compares it with the model |

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Waker};

use aurora_control::backup::manifest::{
    BackupManifest, ObjectEntry, manifest_name, manifest_number,
};
use aurora_control::backup::uploader::Rules;
use aurora_control::backup::{self as decide, RestoreAt};
use aurora_page::Lsn;
use aurora_redo::History;
use mailbox::{Mailbox, TaskRequest};
use objects::{Content, ObjectStore, REQUEST_TIMEOUT_US, Reply, Request};
use restore::Target;

use crate::config::Scenario;
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;

mod cluster;
mod compare;
mod faults;
mod mailbox;
pub(crate) mod objects;
mod owner;
mod restore;

/// The length of a simulated day, in virtual microseconds.
const DAY_US: u64 = 30_000;
/// The speed of the commit and retention clock relative to virtual time.
const CLOCK: i64 = 24 * 3600 * 1_000_000 / DAY_US as i64;
/// The interval at which uploaders and restores are started.
const MAINTENANCE_US: u64 = 2_000;
/// The maximum number of concurrent restores.
const RESTORES_MAX: usize = 2;
/// The number of restore points tested after the faults end.
const RESTORES_AT_END: usize = 16;
/// The maximum number of extra base backups requested at the end of a run to clear orphaned objects.
const BASES_AT_END: u32 = 3;
/// The maximum number of restore points that the checker remembers.
const RESTORE_POINTS_MAX: usize = 400;

/// An event of the backup simulation.
#[derive(Clone, Debug)]
pub enum BackupEvent {
    /// Start missing uploaders, and possibly a restore.
    Maintenance,
    /// A request arrives at the object store: task id, ticket (request id) and request.
    Arrive(u64, u64, Request),
    /// A reply reaches a task: task id, ticket (request id) and reply.
    Answer(u64, u64, Reply),
}

/// A point in time that a published manifest could restore. It must stay restorable until its retention expires or its
/// snapshot is deleted.
#[derive(Clone, Debug)]
struct RestorePoint {
    history: History,
    lsn: Lsn,
    time_us: i64,
    snapshot: Option<String>,
}

struct Task {
    mailbox: Rc<Mailbox>,
    future: Pin<Box<dyn Future<Output = ()>>>,
    owner: Option<InstanceId>,
}

impl std::fmt::Debug for Task {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "task of {:?}", self.owner)
    }
}

/// The phase of the backup checks at the end of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Ending {
    /// The last commits are being uploaded.
    #[default]
    Log,
    /// A final base backup is taken, and orphaned objects are deleted.
    Base,
    /// The remembered restore points are tested.
    Restores,
}

/// The backup state of a run.
#[derive(Debug, Default)]
pub struct Backup {
    store: ObjectStore,
    tasks: BTreeMap<u64, Task>,
    next: u64,
    rng: Rng,
    retention_days: u32,
    delete_after_us: u64,
    range_bytes: u64,
    /// Instances whose uploader stopped because a newer uploader took over the backup. Their uploaders are not
    /// restarted.
    refused: BTreeSet<InstanceId>,
    /// The time at which killed uploaders may restart.
    down_until_us: u64,
    restore_points: Vec<RestorePoint>,
    /// LSN ranges that the object store lost when the cluster no longer had their records.
    lost_ranges: Vec<(Lsn, Lsn)>,
    ending: Ending,
    end_since_us: u64,
    bases_at_end: u32,
}

impl Backup {
    pub(crate) fn new(mut rng: Rng, is_scripted: bool) -> Backup {
        Backup {
            store: ObjectStore::new(rng.fork(), is_scripted),
            retention_days: rng.between(2, 8) as u32,
            delete_after_us: *rng.pick(&[20_000, 50_000]),
            range_bytes: *rng.pick(&[2_000, 10_000, 1 << 20]),
            rng,
            ..Backup::default()
        }
    }

    /// The number of deleted objects.
    pub(crate) fn deleted(&self) -> u64 {
        self.store.deleted
    }

    fn owner_of(&self, id: InstanceId) -> Option<&Task> {
        self.tasks.values().find(|task| task.owner == Some(id))
    }

    fn restores(&self) -> usize {
        self.tasks.values().filter(|t| t.owner.is_none()).count()
    }
}

impl Simulation {
    /// The accelerated clock used for commit times and retention.
    pub(crate) fn clock_us(&self) -> i64 {
        match self.config.kind {
            Scenario::Backup | Scenario::Branches => self.queue.now_us() as i64 * CLOCK,
            _ => 0,
        }
    }

    pub(crate) fn on_backup(&mut self, event: BackupEvent) {
        match event {
            BackupEvent::Maintenance => self.tick_backup(),
            BackupEvent::Arrive(task, ticket, request) => self.on_request(task, ticket, request),
            BackupEvent::Answer(task, ticket, answer) => {
                let existing = self.backup.as_ref().and_then(|b| b.tasks.get(&task));
                if existing.is_some_and(|existing| existing.mailbox.answer(ticket, answer)) {
                    self.run_task(task);
                }
            }
        }
    }

    fn tick_backup(&mut self) {
        let now = self.queue.now_us();
        let writing: Vec<InstanceId> = self
            .instances
            .values()
            .filter(|instance| instance.written().is_some())
            .map(|instance| instance.id)
            .collect();
        let Some(backup) = &mut self.backup else {
            return;
        };
        backup.tasks.retain(|_, task| {
            let id = task.owner;
            id.is_none_or(|id| writing.contains(&id))
        });
        let owned = |id: &InstanceId| backup.owner_of(*id).is_some();
        let mut begin: Vec<InstanceId> = writing;
        begin
            .retain(|id| now >= backup.down_until_us && !backup.refused.contains(id) && !owned(id));
        for id in begin {
            self.begin_owner(id);
        }
        if !self.ending {
            self.begin_some_restore();
        }
        self.queue
            .after(MAINTENANCE_US, Event::Backup(BackupEvent::Maintenance));
    }

    fn begin_owner(&mut self, id: InstanceId) {
        self.note(format_args!("the backup of {id} begins"));
        // `fan_in` is the number of log ranges that are merged into one. Few runs upload enough ranges to reach the
        // production value, so some use a lower one.
        let fan_in = match self.config.is_stressed {
            true => 3,
            false => decide::FAN_IN,
        };
        let Some(backup) = &mut self.backup else {
            return;
        };
        let rules = Rules {
            retention_days: backup.retention_days,
            range_bytes: backup.range_bytes,
            fan_in,
            changes_max: 7,
            // Keep the heartbeat interval much shorter than the delay before unused objects are deleted. A superseded
            // uploader then notices its successor before it can delete the successor's objects.
            heartbeat_us: backup.delete_after_us / 4,
            gc_every_us: 12_000,
            delete_after_us: backup.delete_after_us,
            delete_pause_us: 1_000,
            delete_pause_us_max: 8_000,
        };
        let mailbox = Rc::new(Mailbox::default());
        let future = Box::pin(owner::run_uploader(
            Rc::clone(&mailbox),
            id,
            rules,
            backup.rng.fork(),
        ));
        self.begin_task(mailbox, future, Some(id));
    }

    fn begin_restore(&mut self, target: Target) {
        let Some(backup) = &self.backup else { return };
        let delete_after_us = backup.delete_after_us;
        let mailbox = Rc::new(Mailbox::default());
        let future = restore::restore(Rc::clone(&mailbox), target, delete_after_us);
        self.begin_task(mailbox, Box::pin(future), None);
    }

    fn begin_task(
        &mut self,
        mailbox: Rc<Mailbox>,
        future: Pin<Box<dyn Future<Output = ()>>>,
        owner: Option<InstanceId>,
    ) {
        let Some(backup) = &mut self.backup else {
            return;
        };
        backup.next += 1;
        let number = backup.next;
        let task = Task {
            mailbox,
            future,
            owner,
        };
        backup.tasks.insert(number, task);
        self.run_task(number);
    }

    /// Polls a task until it ends or waits for something that takes virtual time.
    fn run_task(&mut self, number: u64) {
        loop {
            let (now_us, clock_us) = (self.queue.now_us(), self.clock_us());
            let Some(backup) = &mut self.backup else {
                return;
            };
            let Some(task) = backup.tasks.get_mut(&number) else {
                return;
            };
            task.mailbox.now_us.set(now_us);
            task.mailbox.clock_us.set(clock_us);
            let mut context = Context::from_waker(Waker::noop());
            let has_ended = task.future.as_mut().poll(&mut context).is_ready();
            let asked = task.mailbox.take_requests();
            if has_ended {
                backup.refused.extend(task.owner);
                backup.tasks.remove(&number);
            }
            let polls_again = asked.iter().any(|ask| matches!(ask, TaskRequest::Call(_)));
            for ask in asked {
                match ask {
                    TaskRequest::Sleep(ticket, us) => {
                        self.answer_after(us, number, ticket, Reply::Done)
                    }
                    TaskRequest::Object(ticket, request) => {
                        self.send_request(number, ticket, request)
                    }
                    TaskRequest::Call(call) => call(self),
                }
            }
            if !polls_again {
                return;
            }
        }
    }

    fn answer_after(&mut self, delay_us: u64, task: u64, ticket: u64, answer: Reply) {
        let event = BackupEvent::Answer(task, ticket, answer);
        self.queue.after(delay_us, Event::Backup(event));
    }

    fn send_request(&mut self, task: u64, ticket: u64, request: Request) {
        let now_us = self.queue.now_us();
        let Some(backup) = &mut self.backup else {
            return;
        };
        let arrivals = backup.store.arrivals(&request, now_us);
        for delay in arrivals {
            let event = BackupEvent::Arrive(task, ticket, request.clone());
            self.queue.after(delay, Event::Backup(event));
        }
        self.answer_after(REQUEST_TIMEOUT_US, task, ticket, Reply::TimedOut);
    }

    /// Records an LSN range that both the object store and the cluster have lost.
    fn on_log_gap(&mut self, from: Lsn, to: Lsn) {
        if let Some(backup) = &mut self.backup {
            backup.lost_ranges.push((from, to));
        }
    }

    /// Handles a restore that lacks a base or log range. The run fails unless a gap reported by the uploader explains
    /// it.
    fn on_missing_part(&mut self, what: String, lacks: decide::MissingPart) {
        let lost_ranges = self.backup.as_ref().map(|backup| &backup.lost_ranges);
        let overlaps = |(from, to): &(Lsn, Lsn)| match lacks {
            decide::MissingPart::Log(above, upto) => *from < upto && *to > above,
            decide::MissingPart::Base => true,
        };
        match lost_ranges.is_some_and(|all| all.iter().any(overlaps)) {
            true => self.note(format_args!("{what}")),
            false => self.fail(what),
        }
    }

    /// Handles a restore that reports a missing or corrupt object. The run fails unless an injected fault explains it.
    fn on_bad_object(&mut self, name: &str, entry: &ObjectEntry, since_us: u64, what: String) {
        let Some(backup) = &self.backup else { return };
        let is_spoiled = backup.store.was_lost_or_corrupted(name, entry, since_us);
        // While message faults are on, an intact object can look corrupt, because every download of it may have been
        // truncated.
        let may_be_torn = !backup.store.is_fault_free() && !what.ends_with("is not there");
        match is_spoiled || may_be_torn {
            true => {
                self.report.named += u64::from(is_spoiled);
                self.note(format_args!("{what}"));
            }
            false => self.fail(what),
        }
    }

    /// Executes a request at the object store, even if its sender has died.
    fn on_request(&mut self, task: u64, ticket: u64, request: Request) {
        let Some(backup) = &mut self.backup else {
            return;
        };
        let published = match &request {
            Request::Put { name, .. } => manifest_number(name),
            _ => None,
        };
        let what = format!("{request:?}").chars().take(90).collect::<String>();
        let mut reply = backup.store.execute(request, self.queue.now_us());
        let done = matches!(reply, Reply::Done);
        let delay = backup.store.answers(&mut reply);
        if let Some(delay) = delay {
            self.answer_after(delay, task, ticket, reply);
        }
        if !what.starts_with("Get") {
            self.note(format_args!("store: {what}"));
        }
        if let Some(manifest) = published
            .filter(|_| done)
            .and_then(|it| self.stored_manifest(it))
        {
            self.on_published(&manifest);
        }
    }

    /// Reads a backup manifest directly from the store. If it is a delta, applies it to the earlier manifest that it is
    /// based on, and returns the result.
    fn stored_manifest(&self, number: u64) -> Option<BackupManifest> {
        let objects = self.backup.as_ref()?.store.objects();
        let Content::Manifest(found) = objects.get(&manifest_name(number))? else {
            return None;
        };
        let found = (**found).clone();
        match found.on {
            Some(on) => Some(found.apply_delta_to(&self.stored_manifest(on)?)),
            None => Some(found),
        }
    }

    /// Samples restore points from a newly published manifest, to test them later.
    fn on_published(&mut self, manifest: &BackupManifest) {
        let (Ok(bases), Ok(eras)) = (manifest.base_facts(), manifest.eras()) else {
            return self.fail("[backup] a manifest has an invalid timeline".into());
        };
        let (ranges, covered) = (manifest.range_facts(), manifest.covered());
        let Some(backup) = &mut self.backup else {
            return;
        };
        for _ in 0..2 {
            let present = eras.len().saturating_sub(1);
            let era = match backup.rng.chance(500) {
                true => present,
                false => backup.rng.index(eras.len()),
            };
            let Some(era) = eras.get(era) else {
                return;
            };
            let counts = |lsn: Lsn| lsn <= covered && era.history.origin_of(lsn).is_some();
            let commits: Vec<_> = self
                .model
                .mtrs()
                .filter(|mtr| mtr.acknowledged && counts(mtr.last))
                .map(|mtr| (mtr.last, mtr.time_us))
                .collect();
            if commits.is_empty() {
                continue;
            }
            let (lsn, time_us) = *backup.rng.pick(&commits);
            if decide::parts(&bases, &ranges, &era.history, lsn).is_ok() {
                backup.restore_points.push(RestorePoint {
                    history: era.history.clip(lsn),
                    lsn,
                    time_us,
                    snapshot: None,
                });
            }
        }
        for snapshot in &manifest.snapshots {
            let known = |point: &RestorePoint| point.snapshot.as_ref() == Some(&snapshot.name);
            let lsn = Lsn(snapshot.lsn);
            if !backup.restore_points.iter().any(known)
                && let Ok(history) = snapshot.history.history()
                && decide::parts(&bases, &ranges, &history, lsn).is_ok()
            {
                backup.restore_points.push(RestorePoint {
                    history,
                    lsn,
                    time_us: i64::MAX,
                    snapshot: Some(snapshot.name.clone()),
                });
            }
        }
        let over = backup
            .restore_points
            .len()
            .saturating_sub(RESTORE_POINTS_MAX);
        backup.restore_points.drain(..over);
    }

    /// The restore points that have at least a day of retention left, or whose snapshot still exists.
    fn restore_points(&mut self) -> Vec<RestorePoint> {
        let clock_us = self.clock_us();
        let snapshots = self.meta.latest().snapshots.clone();
        let Some(backup) = &mut self.backup else {
            return Vec::new();
        };
        let days = i64::from(backup.retention_days) - 1;
        let from_us = clock_us - days * DAY_US as i64 * CLOCK;
        backup.restore_points.retain(|point| match &point.snapshot {
            None => point.time_us >= from_us,
            Some(name) => snapshots
                .iter()
                .any(|s| s.name == *name && s.lsn == point.lsn),
        });
        backup.restore_points.clone()
    }

    fn begin_some_restore(&mut self) {
        let restore_points = self.restore_points();
        let present = self.meta.latest().history.clone();
        let is_abandoned = |point: &RestorePoint| !present.includes(&point.history);
        let Some(backup) = &mut self.backup else {
            return;
        };
        if backup.restores() >= RESTORES_MAX || !backup.rng.chance(400) {
            return;
        }
        let dice = backup.rng.below(10);
        let target = match dice {
            0..2 => (RestoreAt::Latest, None),
            _ if restore_points.is_empty() => return,
            dice => {
                let abandoned: Vec<_> = restore_points
                    .iter()
                    .filter(|p| is_abandoned(p))
                    .cloned()
                    .collect();
                let of = match backup.rng.chance(500) && !abandoned.is_empty() {
                    true => &abandoned,
                    false => &restore_points,
                };
                let point = backup.rng.pick(of).clone();
                self.target_of(point, dice < 5)
            }
        };
        self.begin_restore(target);
    }

    fn target_of(&self, point: RestorePoint, by_time: bool) -> Target {
        let promised = Some((point.history, point.lsn));
        match point.snapshot {
            Some(name) => (RestoreAt::Snapshot(name), None),
            None if by_time => (RestoreAt::Time(point.time_us), promised),
            None => (RestoreAt::Lsn(point.lsn), promised),
        }
    }

    /// Advances the final phases: upload the last commits, delete orphaned objects and test restore points. Returns
    /// true when all are done.
    pub(crate) fn backup_checks_done(&mut self) -> bool {
        let Some((id, vdl, history)) = self.writer_position() else {
            return false;
        };
        let now = self.queue.now_us();
        let Some(backup) = &mut self.backup else {
            return true;
        };
        let Some(mailbox) = backup.owner_of(id).map(|task| Rc::clone(&task.mailbox)) else {
            return false;
        };
        match backup.ending {
            Ending::Log => {
                let reached = mailbox.reached.borrow();
                let all = reached
                    .as_ref()
                    .is_some_and(|(covered, of)| *covered >= vdl && *of == *history);
                if all {
                    backup.ending = Ending::Base;
                    backup.end_since_us = now;
                    mailbox.base_wanted.set(true);
                }
                false
            }
            Ending::Base => {
                let settled = !mailbox.base_wanted.get() && !mailbox.busy.get();
                // Wait for delayed requests to arrive, so that the next base backup can clean up their objects.
                if now - backup.end_since_us < 2 * backup.delete_after_us + 40_000 {
                    return false;
                }
                if !settled {
                    return false;
                }
                // Objects orphaned by an interrupted round are deleted after the next base backup.
                if backup.bases_at_end < BASES_AT_END
                    && !self.mismatched_objects().is_none_or(|o| o.is_empty())
                {
                    if let Some(backup) = &mut self.backup {
                        backup.bases_at_end += 1;
                        backup.end_since_us = now;
                    }
                    mailbox.base_wanted.set(true);
                    return false;
                }
                if let Some(backup) = &mut self.backup {
                    backup.ending = Ending::Restores;
                }
                self.check_nothing_is_left_over();
                let mut restore_points = self.restore_points();
                if let Some(backup) = &mut self.backup {
                    backup.rng.shuffle(&mut restore_points);
                }
                let present = self.meta.latest().history.clone();
                // Test points on abandoned timelines first.
                restore_points.sort_by_key(|point| present.includes(&point.history));
                restore_points.truncate(RESTORES_AT_END);
                self.begin_restore((RestoreAt::Latest, None));
                for (number, point) in restore_points.into_iter().enumerate() {
                    let target = self.target_of(point, number.is_multiple_of(2));
                    self.begin_restore(target);
                }
                false
            }
            Ending::Restores => backup.restores() == 0,
        }
    }

    /// The objects that are in the store or in the newest manifest, but not in both. `None` if there is no manifest.
    fn mismatched_objects(&self) -> Option<Vec<String>> {
        let objects = self.backup.as_ref()?.store.objects().keys();
        let numbers = objects.clone().filter_map(|name| manifest_number(name));
        let manifest = self.stored_manifest(numbers.max()?)?;
        let existing: BTreeSet<&String> = objects
            .filter(|name| manifest_number(name).is_none())
            .collect();
        let named: BTreeSet<&String> = manifest.objects.keys().collect();
        let lost_or_corrupted = self.backup.as_ref()?.store.lost_or_corrupted();
        let differ = existing.symmetric_difference(&named);
        let differ = differ.filter(|name| !lost_or_corrupted.contains_key(**name));
        Some(differ.map(|name| (*name).clone()).collect())
    }

    /// Checks that the store holds exactly the objects that the newest manifest lists.
    fn check_nothing_is_left_over(&mut self) {
        match self.mismatched_objects() {
            None => self.fail("[backup] there is no manifest".into()),
            Some(differ) if !differ.is_empty() => self.fail(format!(
                "[backup] the store has what no manifest names, or lacks what the newest one does: {differ:?}"
            )),
            Some(_) => {}
        }
    }
}
