//! Backups in a world: owners beside the writers, an object store that is not to be trusted, and restores at any moment.
//!
//! ```text
//!   owner      beside each writer, also one that was overtaken and does not know it; killed and begun again at random
//!   objects    the store: requests and answers are lost, late, torn, or come twice
//!   restore    reads the newest manifest and what it needs, and asks until it has it
//!   compare    a node made of those layers by the production code, page by page against the model
//! ```
//! Days pass quickly here: one in 30 ms, so that bases are due and retention ends within a world.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Waker};

use aurora_control::backup as decide;
use aurora_control::backup::manifest::{
    BackupManifest, ObjectEntry, manifest_name, manifest_number,
};
use aurora_control::backup::uploader::Rules;
use aurora_page::Lsn;
use aurora_redo::History;
use desk::{Ask, Desk};
use objects::{Content, ObjectStore, PATIENCE_US, Reply, Request};
use restore::Target;

use crate::config::Kind;
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::world::World;
use crate::world::messages::Event;

mod cluster;
mod compare;
mod desk;
mod faults;
pub(crate) mod objects;
mod owner;
mod restore;

/// A day of the clock of commits and retention, in virtual microseconds.
const DAY_US: u64 = 30_000;
/// The clock runs so many times as fast.
const CLOCK: i64 = 24 * 3600 * 1_000_000 / DAY_US as i64;
/// The world looks for owners and restores to begin this often.
const TEND_US: u64 = 2_000;
/// Restores under way at a time, and those after the faults.
const RESTORES_MAX: usize = 2;
const RESTORES_AT_END: usize = 16;
/// Bases that are asked for until nothing is left over.
const BASES_AT_END: u32 = 3;
/// Moments that must be able to be restored, in memory.
const PROMISES_MAX: usize = 400;

/// Something that happens to a backup.
#[derive(Clone, Debug)]
pub enum BackupEvent {
    /// Owners and restores are begun.
    Tend,
    /// A request arrives at the store.
    Arrive(u64, u64, Request),
    /// A process gets an answer.
    Answer(u64, u64, Reply),
}

/// A moment that a manifest was able to give: it stays so until the retention is over, or its name is given up.
#[derive(Clone, Debug)]
struct Promise {
    history: History,
    lsn: Lsn,
    time_us: i64,
    snapshot: Option<String>,
}

struct Task {
    desk: Rc<Desk>,
    future: Pin<Box<dyn Future<Output = ()>>>,
    owner: Option<InstanceId>,
}

impl std::fmt::Debug for Task {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "task of {:?}", self.owner)
    }
}

/// How far the end of a world is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Ending {
    /// The last commits go up.
    #[default]
    Log,
    /// A last base, and remains are cleared away.
    Base,
    /// Everything that was promised is restored.
    Restores,
}

/// The backup of a world.
#[derive(Debug, Default)]
pub struct Backup {
    store: ObjectStore,
    tasks: BTreeMap<u64, Task>,
    next: u64,
    rng: Rng,
    retention_days: u32,
    delete_after_us: u64,
    range_bytes: u64,
    /// Instances whose owner found another one: they own nothing any more.
    refused: BTreeSet<InstanceId>,
    /// Owners that were killed are begun again after this.
    down_until_us: u64,
    promises: Vec<Promise>,
    /// Stretches of log that the store has lost when nobody had their records any more.
    given_up: Vec<(Lsn, Lsn)>,
    ending: Ending,
    end_since_us: u64,
    bases_at_end: u32,
}

impl Backup {
    pub(crate) fn new(mut rng: Rng) -> Backup {
        Backup {
            store: ObjectStore::new(rng.fork()),

            retention_days: rng.between(2, 8) as u32,
            delete_after_us: *rng.pick(&[20_000, 50_000]),
            range_bytes: *rng.pick(&[2_000, 10_000, 1 << 20]),
            rng,
            ..Backup::default()
        }
    }

    /// Objects that were deleted.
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

impl World {
    /// The clock of commits and of retention.
    pub(crate) fn clock_us(&self) -> i64 {
        match self.config.kind {
            Kind::Backup | Kind::Branches => self.queue.now_us() as i64 * CLOCK,
            _ => 0,
        }
    }

    pub(crate) fn on_backup(&mut self, event: BackupEvent) {
        match event {
            BackupEvent::Tend => self.tend_backup(),
            BackupEvent::Arrive(task, ticket, request) => self.on_request(task, ticket, request),
            BackupEvent::Answer(task, ticket, answer) => {
                let there = self.backup.as_ref().and_then(|b| b.tasks.get(&task));
                if there.is_some_and(|there| there.desk.answer(ticket, answer)) {
                    self.run_task(task);
                }
            }
        }
    }

    fn tend_backup(&mut self) {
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
        self.queue.after(TEND_US, Event::Backup(BackupEvent::Tend));
    }

    fn begin_owner(&mut self, id: InstanceId) {
        self.note(format_args!("the backup of {id} begins"));
        // Few worlds write enough ranges for a merge at the product's fan-in, so every eighth world merges early.
        let fan_in = match self.config.seed % 8 {
            7 => 3,
            _ => decide::FAN_IN,
        };
        let Some(backup) = &mut self.backup else {
            return;
        };
        let rules = Rules {
            retention_days: backup.retention_days,
            range_bytes: backup.range_bytes,
            fan_in,
            changes_max: 7,
            // An owner must learn of its successor before it deletes what that one has uploaded.
            heartbeat_us: backup.delete_after_us / 4,
            gc_every_us: 12_000,
            delete_after_us: backup.delete_after_us,
            delete_pause_us: 1_000,
            delete_pause_us_max: 8_000,
        };
        let desk = Rc::new(Desk::default());
        let future = Box::pin(owner::own(Rc::clone(&desk), id, rules, backup.rng.fork()));
        self.begin_task(desk, future, Some(id));
    }

    fn begin_restore(&mut self, target: Target) {
        let bug = self.config.bug;
        let Some(backup) = &self.backup else { return };
        let delete_after_us = backup.delete_after_us;
        let desk = Rc::new(Desk::default());
        let future = restore::restore(Rc::clone(&desk), target, delete_after_us, bug);
        self.begin_task(desk, Box::pin(future), None);
    }

    fn begin_task(
        &mut self,
        desk: Rc<Desk>,
        future: Pin<Box<dyn Future<Output = ()>>>,
        owner: Option<InstanceId>,
    ) {
        let Some(backup) = &mut self.backup else {
            return;
        };
        backup.next += 1;
        let number = backup.next;
        let task = Task {
            desk,
            future,
            owner,
        };
        backup.tasks.insert(number, task);
        self.run_task(number);
    }

    /// A process goes on until it waits for something that takes time.
    fn run_task(&mut self, number: u64) {
        loop {
            let (now_us, clock_us) = (self.queue.now_us(), self.clock_us());
            let Some(backup) = &mut self.backup else {
                return;
            };
            let Some(task) = backup.tasks.get_mut(&number) else {
                return;
            };
            task.desk.now_us.set(now_us);
            task.desk.clock_us.set(clock_us);
            let mut context = Context::from_waker(Waker::noop());
            let has_ended = task.future.as_mut().poll(&mut context).is_ready();
            let asked = task.desk.take_asked();
            if has_ended {
                backup.refused.extend(task.owner);
                backup.tasks.remove(&number);
            }
            let goes_on = asked.iter().any(|ask| matches!(ask, Ask::Call(_)));
            for ask in asked {
                match ask {
                    Ask::Sleep(ticket, us) => self.answer_after(us, number, ticket, Reply::Done),
                    Ask::Object(ticket, request) => self.send_request(number, ticket, request),
                    Ask::Call(call) => call(self),
                }
            }
            if !goes_on {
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
        self.answer_after(PATIENCE_US, task, ticket, Reply::Late);
    }

    /// The store has lost the records of a stretch, and so has the cluster.
    fn on_given_up(&mut self, from: Lsn, to: Lsn) {
        if let Some(backup) = &mut self.backup {
            backup.given_up.push((from, to));
        }
    }

    /// A restore finds no way to its moment: only where the store has lost what it takes, and the owner has said so.
    fn on_lacking(&mut self, what: String, lacks: decide::Lacks) {
        let given_up = self.backup.as_ref().map(|backup| &backup.given_up);
        let overlaps = |(from, to): &(Lsn, Lsn)| match lacks {
            decide::Lacks::Log(above, upto) => *from < upto && *to > above,
            decide::Lacks::Base => true,
        };
        match given_up.is_some_and(|all| all.iter().any(overlaps)) {
            true => self.note(format_args!("{what}")),
            false => self.fail(what),
        }
    }

    /// A restore names an object. It must be one that the store has spoiled, or has given torn again and again.
    fn on_named(&mut self, name: &str, entry: &ObjectEntry, since_us: u64, what: String) {
        let Some(backup) = &self.backup else { return };
        let is_spoiled = backup.store.was_spoiled(name, entry, since_us);
        // It may have come torn each time.
        let may_be_torn = !backup.store.behaves() && !what.ends_with("is not there");
        match is_spoiled || may_be_torn {
            true => {
                self.report.named += u64::from(is_spoiled);
                self.note(format_args!("{what}"));
            }
            false => self.fail(what),
        }
    }

    /// It happens, whether whoever asked lives or not.
    fn on_request(&mut self, task: u64, ticket: u64, request: Request) {
        let Some(backup) = &mut self.backup else {
            return;
        };
        let published = match &request {
            Request::Put { name, .. } => manifest_number(name),
            _ => None,
        };
        let what = format!("{request:?}").chars().take(90).collect::<String>();
        let mut reply = backup.store.carry_out(request, self.queue.now_us());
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

    /// A manifest in full, as it lies in the store.
    fn stored_manifest(&self, number: u64) -> Option<BackupManifest> {
        let objects = self.backup.as_ref()?.store.objects();
        let Content::Manifest(found) = objects.get(&manifest_name(number))? else {
            return None;
        };
        let found = (**found).clone();
        match found.on {
            Some(on) => Some(found.upon(&self.stored_manifest(on)?)),
            None => Some(found),
        }
    }

    /// A manifest counts from now on: some of what it can give is noted, to be asked for later.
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
                backup.promises.push(Promise {
                    history: era.history.clip(lsn),
                    lsn,
                    time_us,
                    snapshot: None,
                });
            }
        }
        for snapshot in &manifest.snapshots {
            let known = |promise: &Promise| promise.snapshot.as_ref() == Some(&snapshot.name);
            let lsn = Lsn(snapshot.lsn);
            if !backup.promises.iter().any(known)
                && let Ok(history) = snapshot.history.history()
                && decide::parts(&bases, &ranges, &history, lsn).is_ok()
            {
                backup.promises.push(Promise {
                    history,
                    lsn,
                    time_us: i64::MAX,
                    snapshot: Some(snapshot.name.clone()),
                });
            }
        }
        let over = backup.promises.len().saturating_sub(PROMISES_MAX);
        backup.promises.drain(..over);
    }

    /// Promises that hold for a while yet.
    fn promises(&mut self) -> Vec<Promise> {
        let clock_us = self.clock_us();
        let snapshots = self.meta.latest().snapshots.clone();
        let Some(backup) = &mut self.backup else {
            return Vec::new();
        };
        let days = i64::from(backup.retention_days) - 1;
        let from_us = clock_us - days * DAY_US as i64 * CLOCK;
        backup.promises.retain(|promise| match &promise.snapshot {
            None => promise.time_us >= from_us,
            Some(name) => snapshots
                .iter()
                .any(|s| s.name == *name && s.lsn == promise.lsn),
        });
        backup.promises.clone()
    }

    fn begin_some_restore(&mut self) {
        let promises = self.promises();
        let present = self.meta.latest().history.clone();
        let is_left = |promise: &Promise| !present.includes(&promise.history);
        let Some(backup) = &mut self.backup else {
            return;
        };
        if backup.restores() >= RESTORES_MAX || !backup.rng.chance(400) {
            return;
        }
        let dice = backup.rng.below(10);
        let target = match dice {
            0..2 => Target::Latest,
            _ if promises.is_empty() => return,
            dice => {
                let left: Vec<_> = promises.iter().filter(|p| is_left(p)).cloned().collect();
                let of = match backup.rng.chance(500) && !left.is_empty() {
                    true => &left,
                    false => &promises,
                };
                let promise = backup.rng.pick(of).clone();
                self.target_of(promise, dice < 5)
            }
        };
        self.begin_restore(target);
    }

    fn target_of(&self, promise: Promise, by_time: bool) -> Target {
        match promise.snapshot {
            Some(name) => Target::Snapshot(name),
            None if by_time => Target::Time(promise.time_us, promise.lsn),
            None => Target::Promised(promise.history, promise.lsn),
        }
    }

    /// After the faults: the last commits go up, remains are cleared away, and what was promised is restored. True once all that is done.
    pub(crate) fn backup_is_content(&mut self) -> bool {
        let Some((id, vdl, history)) = self.writer_position() else {
            return false;
        };
        let now = self.queue.now_us();
        let Some(backup) = &mut self.backup else {
            return true;
        };
        let Some(desk) = backup.owner_of(id).map(|task| Rc::clone(&task.desk)) else {
            return false;
        };
        match backup.ending {
            Ending::Log => {
                let reached = desk.reached.borrow();
                let all = reached
                    .as_ref()
                    .is_some_and(|(covered, of)| *covered >= vdl && *of == *history);
                if all {
                    backup.ending = Ending::Base;
                    backup.end_since_us = now;
                    desk.base_wanted.set(true);
                }
                false
            }
            Ending::Base => {
                let settled = !desk.base_wanted.get() && !desk.busy.get();
                // Requests that were late have come by then, and the base that takes them away is after them.
                if now - backup.end_since_us < 2 * backup.delete_after_us + 40_000 {
                    return false;
                }
                if !settled {
                    return false;
                }
                // What a round left that did not end goes after the next base.
                if backup.bases_at_end < BASES_AT_END
                    && !self.leftovers().is_none_or(|o| o.is_empty())
                {
                    if let Some(backup) = &mut self.backup {
                        backup.bases_at_end += 1;
                        backup.end_since_us = now;
                    }
                    desk.base_wanted.set(true);
                    return false;
                }
                if let Some(backup) = &mut self.backup {
                    backup.ending = Ending::Restores;
                }
                self.check_nothing_is_left_over();
                let mut promises = self.promises();
                if let Some(backup) = &mut self.backup {
                    backup.rng.shuffle(&mut promises);
                }
                let present = self.meta.latest().history.clone();
                // What backtracks have left first.
                promises.sort_by_key(|promise| present.includes(&promise.history));
                promises.truncate(RESTORES_AT_END);
                self.begin_restore(Target::Latest);
                for (number, promise) in promises.into_iter().enumerate() {
                    let target = self.target_of(promise, number.is_multiple_of(2));
                    self.begin_restore(target);
                }
                false
            }
            Ending::Restores => backup.restores() == 0,
        }
    }

    /// Objects that the store has and the newest manifest does not name, and the other way round; nothing without a manifest.
    fn leftovers(&self) -> Option<Vec<String>> {
        let objects = self.backup.as_ref()?.store.objects().keys();
        let numbers = objects.clone().filter_map(|name| manifest_number(name));
        let manifest = self.stored_manifest(numbers.max()?)?;
        let there: BTreeSet<&String> = objects
            .filter(|name| manifest_number(name).is_none())
            .collect();
        let named: BTreeSet<&String> = manifest.objects.keys().collect();
        let spoiled = self.backup.as_ref()?.store.spoiled();
        let differ = there.symmetric_difference(&named);
        let differ = differ.filter(|name| !spoiled.contains_key(**name));
        Some(differ.map(|name| (*name).clone()).collect())
    }

    /// What nobody needs has been deleted: the store holds what the newest manifest names, and nothing else.
    fn check_nothing_is_left_over(&mut self) {
        match self.leftovers() {
            None => self.fail("[backup] there is no manifest".into()),
            Some(differ) if !differ.is_empty() => self.fail(format!(
                "[backup] the store has what no manifest names, or lacks what the newest one does: {differ:?}"
            )),
            Some(_) => {}
        }
    }
}
