//! Simulates clones of the volume and of other clones. The production code chooses its nodes, and forks it from them.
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

use aurora_control::branch::{BranchPoint, Parent};
use aurora_node::Node;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeSet, TimelineRef};
use aurora_store::{MemDisk, StoreError};
use volume::{ClosedVolume, CompareError, Seed, Site, Volume};

use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::storage::machine::{Machine, node_dir};
use crate::writer::backtrack::pick_timeline;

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
        let Some((parent, vdl)) = self.as_open() else {
            return;
        };
        let picked = pick_timeline(&mut clones.rng, &parent);
        let Some((on, at)) = self.pick_point(&mut clones.rng, (&parent, vdl), &picked, usize::MAX)
        else {
            return;
        };
        let mut machines = Vec::from_iter(0..self.machines.len());
        clones.rng.shuffle(&mut machines);
        let sources_on = |index| Some((index, self.clone_sources(index, &parent, &on, at)?));
        let Some((index, (point, sources))) = machines.into_iter().find_map(sources_on) else {
            return;
        };
        let sources = clones.rng.pick(&sources);
        let nodes = NodeSet::from_iter(sources.iter().map(|node| node.id));
        let sources = sources
            .iter()
            .filter_map(|it| it.store.as_deref())
            .collect();
        let content = |page| (page, self.model.content(page, at, parent.timeline(&picked)));
        let latest_pages = self.model.pages().map(content).collect();
        let seed = Seed {
            parent,
            point,
            latest_pages,
        };
        let (number, site) = new_site(clones, &self.machines[index]);
        let forked = Volume::fork(sources, seed, &site, number);
        self.on_forked(
            clones,
            (number, index, site),
            forked,
            &format!("{nodes} at {at}"),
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
        let forked = Volume::fork(vec![volume.store()], volume.seed(), &site, number);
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

    /// Lets the production code choose the sources of a clone among the nodes of a machine. In an embedded cluster all
    /// nodes follow the writer's epoch, so those that do not are left out, like those with injected data loss.
    fn clone_sources(
        &self,
        machine: usize,
        manifest: &Manifest,
        on: &TimelineRef,
        at: Lsn,
    ) -> Option<(BranchPoint, Vec<Vec<&Node>>)> {
        let writer = self.instances[&self.writer()?].written()?.writer();
        let unfit = self.tails.union(self.data_loss_nodes);
        let is_fit = |it: &&Node| it.alive() && it.follows(manifest) && !unfit.contains(it.id);
        let machine = Some(&self.machines[machine]).filter(|it| it.up)?;
        let full = Vec::from_iter(machine.nodes.values().filter(is_fit));
        let available = full
            .iter()
            .filter_map(|it| Some((it.id, it.incarnation()?)));
        let parent = Parent {
            manifest,
            tail: &|pg| writer.tail(pg),
            available: &Vec::from_iter(available),
            full: &full,
            id_and_floor: |it| (it.id, it.store.as_ref().map_or(Lsn::NONE, |it| it.floor())),
            scl: |it, pg| it.copies.get(&pg).map(|copy| copy.scl()),
        };
        parent.branch_point(on, at)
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
