//! Simulates clones of the volume and of other clones. The production code forks each from a node's layers.
//!
//! An on-disk clone hard-links its source's files on the same machine. An in-memory clone shares the open files, and
//! keeps only links to blobs on disk.
//!
//! Clones write, compact, collect garbage and are deleted independently of the source, while machines crash. At the
//! end, nodes and clones are deleted in random order. Survivors must keep all their data, and no file may leak.
//!
//! A clone has a single copy, because replication works the same for every volume.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId};
use aurora_redo::History;
use aurora_store::{MemDisk, StoreError};
use volume::{ClosedVolume, CompareError, Seed, Site, Volume};

use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::storage::machine::{Machine, node_dir};

mod volume;

/// The maximum number of clones at a time.
const CLONES_MAX: usize = 6;
/// The directory of the clones on each machine's disk.
const DIR: &str = "/disk/clones";

/// The clones of a run.
#[derive(Debug, Default)]
pub(crate) struct Clones {
    rng: Rng,
    made: u32,
    all: Vec<Cloned>,
}

#[derive(Debug)]
struct Cloned {
    number: u32,
    /// The machine whose disk the clone uses.
    machine: usize,
    /// The machine's boot count when the clone was opened.
    boot: u64,
    site: Site,
    /// Whether the clone may share corrupted files with a node. Reads may then fail, but must not return wrong rows.
    may_be_damaged: bool,
    state: State,
}

#[derive(Debug)]
enum State {
    Open(Box<Volume>),
    ClosedVolume(Box<ClosedVolume>),
    /// A placeholder during a state transition.
    Transitioning,
}

impl Cloned {
    fn name(&self) -> String {
        let kind = match self.site.blobs {
            Some(_) => "in memory",
            None => "on disk",
        };
        format!("clone {} {kind} at m{}", self.number, self.machine)
    }

    fn volume(&mut self) -> Option<&mut Volume> {
        match &mut self.state {
            State::Open(volume) => Some(volume),
            _ => None,
        }
    }

    /// Reopens the clone after its machine has restarted. Returns false for an in-memory clone, which is then lost.
    fn reopen_after_restart(&mut self, machine: &Machine) -> Result<bool, StoreError> {
        if !machine.up || (self.boot == machine.boot && self.volume().is_some()) {
            return Ok(true);
        }
        if self.site.blobs.is_some() {
            return Ok(false);
        }
        self.boot = machine.boot;
        self.site.disk = Arc::new(machine.disk.clone());
        let closed = match std::mem::replace(&mut self.state, State::Transitioning) {
            State::Open(volume) => Box::new(volume.closed()),
            State::ClosedVolume(closed) => closed,
            State::Transitioning => return Ok(false),
        };
        match Volume::reopen(closed, &self.site) {
            Ok(volume) => self.state = State::Open(Box::new(volume)),
            Err((closed, error)) => {
                self.state = State::ClosedVolume(closed);
                return Err(error);
            }
        }
        Ok(true)
    }

    /// The clone's directory on its machine's disk.
    fn dir(&self) -> &Path {
        self.site.blobs.as_deref().unwrap_or(&self.site.dir)
    }
}

impl Clones {
    pub(crate) fn new(rng: Rng) -> Clones {
        Clones {
            rng,
            ..Clones::default()
        }
    }
}

impl Simulation {
    /// Randomly creates, uses or deletes a clone.
    pub(crate) fn tick_clones(&mut self) {
        let Some(mut clones) = self.clones.take() else {
            return;
        };
        for clone in &mut clones.all {
            let damaged = |id: NodeId| self.home[&id] == clone.machine;
            clone.may_be_damaged |= self.data_loss_nodes.iter().any(damaged);
        }
        if !self.ending {
            match clones.rng.below(100) {
                0..8 if clones.all.len() < CLONES_MAX => self.clone_volume(&mut clones),
                8..12 if clones.all.len() < CLONES_MAX => self.clone_clone(&mut clones),
                12..15 => self.delete_some_clone(&mut clones),
                15..35 => self.use_clone(&mut clones),
                _ => {}
            }
        }
        self.clones = Some(clones);
    }

    /// Clones the volume at a random commit of any retained timeline.
    fn clone_volume(&mut self, clones: &mut Clones) {
        let Some((latest, history, at)) = self.pick_commit(&mut clones.rng) else {
            return;
        };
        let mut sources = self.nodes_with_timeline(&latest, &history, at);
        clones.rng.shuffle(&mut sources);
        let Some(node) = sources.first().copied() else {
            return;
        };
        let latest_pages = self.model.pages();
        let latest_pages = latest_pages.map(|page| (page, self.model.content(page, at, &history)));
        let seed = Seed {
            latest_pages: latest_pages.collect(),
            parent: Manifest { history, ..latest },
            at,
        };
        let index = self.home[&node];
        let (number, site) = new_site(clones, &self.machines[index]);
        let Some(store) = self.machines[index].node_store(node) else {
            return;
        };
        let forked = Volume::fork(store, seed, &site, number);
        self.on_forked(
            clones,
            (number, index, site),
            forked,
            &format!("{node} at {at}"),
        );
    }

    fn clone_clone(&mut self, clones: &mut Clones) {
        if clones.all.is_empty() {
            return;
        }
        let index = clones.rng.index(clones.all.len());
        let machine = clones.all[index].machine;
        if !self.ensure_clone_open(clones, index) {
            return;
        }
        let (number, site) = new_site(clones, &self.machines[machine]);
        let source = &mut clones.all[index];
        let name = source.name();
        let may_be_damaged = source.may_be_damaged;
        let Some(volume) = source.volume() else {
            return;
        };
        let seed = Seed {
            parent: volume.manifest.clone(),
            at: volume.vdl(),
            latest_pages: volume.latest_pages.clone(),
        };
        let forked = Volume::fork(volume.store(), seed, &site, number);
        self.on_forked(clones, (number, machine, site), forked, &name);
        // A failed fork adds no clone.
        if let Some(last) = clones.all.last_mut().filter(|last| last.number == number) {
            last.may_be_damaged |= may_be_damaged;
        }
    }

    fn on_forked(
        &mut self,
        clones: &mut Clones,
        (number, machine, site): (u32, usize, Site),
        forked: Result<Volume, StoreError>,
        of: &str,
    ) {
        let dir = site.blobs.clone().unwrap_or_else(|| site.dir.clone());
        match forked {
            Ok(volume) => {
                let clone = Cloned {
                    number,
                    machine,
                    boot: self.machines[machine].boot,
                    site,
                    may_be_damaged: false,
                    state: State::Open(Box::new(volume)),
                };
                self.report.cloned += 1;
                self.note(format_args!("{} is made of {of}", clone.name()));
                clones.all.push(clone);
            }
            Err(error) => {
                self.machines[machine].remove(&dir);
                self.on_clone_error(machine, &error);
            }
        }
    }

    /// Crashes the machine on an I/O error, as for any node. Corruption is left to the source node's repair.
    fn on_clone_error(&mut self, machine: usize, error: &StoreError) {
        if !matches!(error, StoreError::Corrupt { .. }) {
            self.on_disk_failure(machine, error);
        }
    }

    fn delete_some_clone(&mut self, clones: &mut Clones) {
        if !clones.all.is_empty() {
            let index = clones.rng.index(clones.all.len());
            self.delete_clone(clones, index, "is deleted");
        }
    }

    fn delete_clone(&mut self, clones: &mut Clones, index: usize, why: &str) {
        let mut clone = clones.all.swap_remove(index);
        self.note(format_args!("{} {why}", clone.name()));
        if let Some(volume) = clone.volume() {
            // Let dependent clones hard-link the blobs that they share before this directory is removed. Ignore a disk
            // error here, because verifying those clones would reveal a missing blob.
            let _ = volume.store().link_blobs_into_clones();
        }
        self.machines[clone.machine].remove(clone.dir());
    }

    /// Writes to a random clone or compacts it, then verifies all its pages.
    fn use_clone(&mut self, clones: &mut Clones) {
        if clones.all.is_empty() {
            return;
        }
        let index = clones.rng.index(clones.all.len());
        if !self.ensure_clone_open(clones, index) {
            return;
        }
        let Clones { rng, all, .. } = clones;
        let (machine, table) = (all[index].machine, &self.table);
        let Some(volume) = all[index].volume() else {
            return;
        };
        let done = match rng.chance(600) {
            true => volume.write(rng, table),
            false => volume.tend(),
        };
        match done {
            Ok(()) => self.compare_clone(clones, index),
            Err(error)
                if error.other_copy_may_have_it() && !matches!(error, StoreError::Io { .. }) =>
            {
                self.compare_clone(clones, index);
            }
            Err(error) => self.on_clone_error(machine, &error),
        }
    }

    /// Makes sure that a clone is open. Returns false if it is unavailable or lost.
    fn ensure_clone_open(&mut self, clones: &mut Clones, index: usize) -> bool {
        let clone = &mut clones.all[index];
        let machine = &self.machines[clone.machine];
        if !machine.up {
            return false;
        }
        match clone.reopen_after_restart(machine) {
            Ok(true) => true,
            Ok(false) => {
                self.delete_clone(clones, index, "went with its machine");
                false
            }
            // Treat this as a machine crash: opening a clone deletes leftover files, and an injected disk failure can
            // hit those deletes.
            Err(error) if machine.disk.mem().has_stopped() => {
                let machine = clone.machine;
                self.on_clone_error(machine, &error);
                false
            }
            Err(error) => {
                let (name, may_be_damaged) = (clone.name(), clone.may_be_damaged);
                match may_be_damaged {
                    true => self.delete_clone(clones, index, "is damaged with its source"),
                    false => self.fail(format!("[clone] {name} cannot be opened: {error}")),
                }
                false
            }
        }
    }

    fn compare_clone(&mut self, clones: &mut Clones, index: usize) {
        let clone = &mut clones.all[index];
        let (name, may_be_damaged) = (clone.name(), clone.may_be_damaged);
        let Some(volume) = clone.volume() else { return };
        match volume.compare() {
            Ok(pages) => self.report.compared += pages,
            Err(CompareError::Unreadable(error))
                if may_be_damaged && error.other_copy_may_have_it() =>
            {
                self.delete_clone(clones, index, "is damaged with its source");
            }
            Err(CompareError::Unreadable(error)) => {
                self.fail(format!("[clone] {name} cannot be read: {error}"));
            }
            Err(CompareError::Other(what)) => self.fail(format!("[clone] {name}: {what}")),
        }
    }

    /// The final check: deletes nodes and clones in random order. Surviving clones must stay intact, and only WAL files
    /// may remain.
    pub(crate) fn delete_source_and_clones(&mut self) {
        let Some(mut clones) = self.clones.take() else {
            return;
        };
        let mut nodes: Vec<NodeId> = self.home.keys().copied().collect();
        clones.rng.shuffle(&mut nodes);
        while !(nodes.is_empty() && clones.all.is_empty()) {
            let of_source = clones.all.is_empty() || clones.rng.chance(600);
            match nodes.last().copied().filter(|_| of_source) {
                Some(node) => {
                    nodes.pop();
                    let machine = &mut self.machines[self.home[&node]];
                    let store = machine.nodes.remove(&node).and_then(|node| node.store);
                    if let Some(store) = store {
                        let _ = store.link_blobs_into_clones();
                    }
                    machine.remove(&node_dir(node));
                }
                None => self.delete_some_clone(&mut clones),
            }
            for index in (0..clones.all.len()).rev() {
                if self.ensure_clone_open(&mut clones, index) {
                    self.compare_clone(&mut clones, index);
                }
            }
        }
        for machine in &self.machines {
            let log = Path::new("/disk/log");
            let mut left = machine.disk.mem().files(Path::new("/disk"));
            left.retain(|file| !file.starts_with(log));
            if !left.is_empty() {
                return self.fail(format!("[clone] left when all are deleted: {left:?}"));
            }
        }
    }

    /// Picks a retained timeline and one of its commits.
    fn pick_commit(&mut self, rng: &mut Rng) -> Option<(Manifest, History, Lsn)> {
        let (latest, vdl) = self.as_open()?;
        let histories: Vec<History> = latest.histories().cloned().collect();
        let history = match rng.chance(500) {
            true => latest.history.clone(),
            false => rng.pick(&histories).clone(),
        };
        let history = history.clip(match history == latest.history {
            true => vdl,
            false => Lsn::MAX,
        });
        let end = history.floor(Lsn::MAX);
        let floor = latest.collection_floor;
        let counts =
            |last: &Lsn| (*last >= floor || *last == end) && history.origin_of(*last).is_some();
        let commits = self.model.mtrs().map(|mtr| mtr.last);
        let commits: Vec<Lsn> = commits.filter(counts).collect();
        (!commits.is_empty()).then(|| {
            let at = *rng.pick(&commits);
            (latest, history.clip(at), at)
        })
    }

    /// Returns the nodes that have all records of `history` up to `at` and have suffered no injected data loss. If `at`
    /// is on the current timeline, the nodes that are complete now qualify. If it is on an abandoned timeline, the
    /// nodes that were complete when that timeline was abandoned qualify.
    fn nodes_with_timeline(
        &mut self,
        latest: &Manifest,
        history: &History,
        at: Lsn,
    ) -> Vec<NodeId> {
        let mut holders: Vec<(NodeId, u64)> = Vec::new();
        let Some((_, vdl)) = self.as_open() else {
            return Vec::new();
        };
        if latest.history.common_prefix(history) >= at {
            holders = self.complete_nodes(latest, vdl);
        }
        for past in &latest.abandoned {
            if past.history.common_prefix(history) >= at {
                holders.extend(&past.complete);
            }
        }
        holders.retain(|(id, incarnation)| {
            let machine = &self.machines[self.home[id]];
            let same = machine.incarnation(*id) == Some(*incarnation);
            let keeps_pages = !self.tails.contains(*id);
            machine.up && same && keeps_pages && !self.data_loss_nodes.contains(*id)
        });
        holders.into_iter().map(|(id, _)| id).collect()
    }
}

/// Picks the id and location of the next clone: on the machine's disk or in memory.
fn new_site(clones: &mut Clones, machine: &Machine) -> (u32, Site) {
    clones.made += 1;
    let number = clones.made;
    let dir = PathBuf::from(DIR).join(number.to_string());
    let site = match clones.rng.chance(400) {
        true => Site {
            disk: Arc::new(MemDisk::new()),
            dir: PathBuf::from("/clone"),
            blobs: Some(dir),
        },
        false => Site {
            disk: Arc::new(machine.disk.clone()),
            dir,
            blobs: None,
        },
    };
    (number, site)
}
