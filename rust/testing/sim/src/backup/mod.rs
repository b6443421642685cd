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
use std::sync::Arc;
use std::task::{Context, Waker};

use aurora_control::backup as decide;
use aurora_page::Lsn;
use aurora_redo::History;
use desk::{Answer, Ask, Desk};
use manifest::{BackupManifest, manifest_number};
use objects::{Content, ObjectStore, PATIENCE_US, Reply, Request};
use owner::Rules;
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
mod manifest;
pub(crate) mod objects;
mod owner;
mod ranges;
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
    Answer(u64, u64, Answer),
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
        write!(f, "task of {:?}: {:?}", self.owner, self.desk)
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
        let bug = self.config.bug;
        self.note(format_args!("the backup of {id} begins"));
        let Some(backup) = &mut self.backup else {
            return;
        };
        let rules = Rules {
            id,
            retention_days: backup.retention_days,
            delete_after_us: backup.delete_after_us,
            range_bytes: backup.range_bytes,
            bug,
        };
        let desk = Rc::new(Desk::default());
        let future = Box::pin(owner::own(Rc::clone(&desk), rules, backup.rng.fork()));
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
            if task.future.as_mut().poll(&mut context).is_ready() {
                if let Some(id) = task.owner {
                    backup.refused.insert(id);
                }
                backup.tasks.remove(&number);
                return;
            }
            let desk = Rc::clone(&task.desk);
            let mut goes_on = false;
            for (ticket, ask) in desk.take_asked() {
                if let Some(answer) = self.serve_ask(number, ticket, ask) {
                    goes_on |= desk.answer(ticket, answer);
                }
            }
            if !goes_on {
                return;
            }
        }
    }

    /// Answers at once, or sees to it that an answer comes.
    fn serve_ask(&mut self, task: u64, ticket: u64, ask: Ask) -> Option<Answer> {
        match ask {
            Ask::Sleep(us) => {
                self.answer_after(us, task, ticket, Answer::Done);
                return None;
            }
            Ask::Object(request) => {
                self.send_request(task, ticket, request);
                return None;
            }
            Ask::Violation(what) => {
                self.fail(what);
                return None;
            }
            Ask::Moment(id) => return Some(self.moment_of(id)),
            Ask::Records(id, moment, from, upto, bytes) => {
                return Some(self.records_for(id, &moment, (from, upto), bytes));
            }
            Ask::Seal(id) => return Some(self.seal_for(id)),
            Ask::Blob(id, blob) => {
                return Some(match self.moment_of(id) {
                    Answer::Moment(_) => self.blob_for(blob),
                    _ => Answer::None,
                });
            }
            Ask::Compare(restored) => self.compare_restored(&restored),
            Ask::GivenUp(from, to) => self.backup.as_mut()?.given_up.push((from, to)),
            Ask::Lacks(what, lacks) => self.on_lacking(what, lacks),
            Ask::Names(name, what) => self.on_named(&name, what),
            Ask::Note(what) => self.note(format_args!("{what}")),
        }
        Some(Answer::Done)
    }

    fn answer_after(&mut self, delay_us: u64, task: u64, ticket: u64, answer: Answer) {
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
        let late = Answer::Object(Reply::Late);
        self.answer_after(PATIENCE_US, task, ticket, late);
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
    fn on_named(&mut self, name: &str, what: String) {
        let Some(backup) = &self.backup else { return };
        let is_spoiled = backup.store.spoiled().contains_key(name);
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
            Request::Put {
                content: Content::Manifest(manifest),
                ..
            } => Some(Arc::clone(manifest)),
            _ => None,
        };
        let what = format!("{request:?}").chars().take(90).collect::<String>();
        let mut reply = backup.store.carry_out(request);
        let done = matches!(reply, Reply::Done);
        let delay = backup.store.answers(&mut reply);
        if let Some(delay) = delay {
            self.answer_after(delay, task, ticket, Answer::Object(reply));
        }
        if !what.starts_with("Get") {
            self.note(format_args!("store: {what}"));
        }
        if let Some(manifest) = published.filter(|_| done) {
            self.on_published(&manifest);
        }
    }

    /// The newest manifest, as it lies in the store.
    fn newest_manifest(&self) -> Option<Arc<BackupManifest>> {
        let objects = self.backup.as_ref()?.store.objects();
        let named = objects.iter().filter_map(|(name, content)| {
            let number = manifest_number(name)?;
            match content {
                Content::Manifest(manifest) => Some((number, manifest)),
                _ => None,
            }
        });
        named
            .max_by_key(|(number, _)| *number)
            .map(|(_, m)| Arc::clone(m))
    }

    /// A manifest counts from now on: some of what it can give is noted, to be asked for later.
    fn on_published(&mut self, manifest: &BackupManifest) {
        let (bases, ranges) = (manifest.base_facts(), manifest.range_facts());
        let covered = decide::covered(&bases, &ranges);
        let Some(backup) = &mut self.backup else {
            return;
        };
        for _ in 0..2 {
            let present = manifest.eras.len().saturating_sub(1);
            let era = match backup.rng.chance(500) {
                true => present,
                false => backup.rng.index(manifest.eras.len()),
            };
            let Some(era) = manifest.eras.get(era) else {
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
            if !backup.promises.iter().any(known)
                && decide::parts(&bases, &ranges, &snapshot.history, snapshot.lsn).is_ok()
            {
                backup.promises.push(Promise {
                    history: snapshot.history.clone(),
                    lsn: snapshot.lsn,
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
        let snapshots = self.meta.latest().snapshots;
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
        let present = self.meta.latest().history;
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
            None if by_time => {
                let commits = self.model.mtrs().map(|mtr| (mtr.last, mtr.time_us));
                Target::Time(promise.time_us, promise.lsn, commits.collect())
            }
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
                let settled =
                    !desk.base_wanted.get() && !desk.busy.get() && desk.doomed.borrow().is_empty();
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
                let present = self.meta.latest().history;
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
        let manifest = self.newest_manifest()?;
        let objects = self.backup.as_ref()?.store.objects().keys();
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
