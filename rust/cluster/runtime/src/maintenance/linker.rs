//! The linker works off the queues of vector indexes, on a thread of its own or for a caller who waits.
//!
//! A *pass* goes through a queue once, in batches. A batch reads one snapshot, changes the index in memory, writes the
//! changes in short MTRs, and only then retires its queue entries. After a failure at any point, the entries are still
//! queued, and the next pass repeats them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use aurora_engine::{
    EngineError, Index, LinkerVersion, Mode, Queued, RecordChange, Table, VectorReader, VectorStep,
};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_memory::Allowance;
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_os::util::clock::wall_us;
use aurora_os::util::cores::cores;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_os::util::interrupt::check_interrupt;
use aurora_os::util::worker::Rounds;
use aurora_page::{Lsn, ObjectId};
use aurora_proto::Manifest;
use aurora_vector::{Failure, IndexOptions, Key, Linker, NewNode, Store};
use parking_lot::Mutex;

use crate::maintenance::Maintenance;

/// How often the thread looks at the queues, on a volume that can have vector indexes and on any other.
const POLL: Duration = Duration::from_millis(100);
const IDLE_POLL: Duration = Duration::from_secs(1);
/// A pass begins with small batches, so that a process which soon exits makes progress. They then double while they
/// fit in memory, because a larger batch rewrites the links of a node less often.
const BATCH_NODES_MIN: usize = 256;
const BATCH_NODES_MAX: usize = 32_768;
/// Nodes are added in groups, whose searches run on several threads. Each search may copy so many vectors into memory.
const GROUP_NODES: usize = 64;
const NODES_PER_THREAD: usize = 8;
const VISITS_PER_NODE: usize = 1000;
/// An index that needs training stays queued until it has this many rows. Searches are exact meanwhile.
const SAMPLES_MIN: usize = 1000;
/// Other commits wait for an MTR, so it has at most this many changes.
const MTR_CHANGES: usize = 64;
/// The pool cannot evict a page until it is durable, so the linker waits after this many MTRs.
const MTRS_AHEAD: usize = 8;

/// The linker's thread, and the indexes that have a pass in progress.
#[derive(Default)]
pub(crate) struct Linking {
    pub(crate) rounds: Rounds,
    busy: Mutex<Vec<ObjectId>>,
}

struct Pass<'p> {
    of: &'p Maintenance,
    table: &'p Arc<Table>,
    index: &'p Index,
    options: IndexOptions,
    interrupt: &'p dyn Fn() -> bool,
    memory: Allowance,
    version: LinkerVersion,
    unwritten: Vec<RecordChange>,
    mtrs: usize,
}

#[derive(Debug, thiserror::Error)]
#[error("the index has changed since the batch began")]
struct Superseded;

fn in_parallel(count: usize, task: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let work = || {
        while let Some(at) = Some(next.fetch_add(1, Ordering::Relaxed)).filter(|at| *at < count) {
            task(at);
            yield_cpu();
        }
    };
    let threads = (count / NODES_PER_THREAD).clamp(1, cores());
    parallel_map("aurora-linker", &vec![(); threads], |()| work());
}

impl Maintenance {
    /// The body of the linker's thread.
    pub(crate) fn link_in_background(&self) {
        let (storage, mut linked_at) = (&self.storage, Lsn::NONE);
        self.linking.rounds.run(|| {
            if storage.is_closed() {
                return None;
            }
            let may_write =
                storage.read_only.is_none() && !storage.is_restoring() && !self.must_not_commit();
            if !may_write
                || !storage
                    .with_recent_manifest(|it| it.config.contains_key(Manifest::SEARCH_INDEXES_KEY))
                || self.volume.check().is_err()
            {
                return Some(IDLE_POLL);
            }
            let at = self.instances.writer().readable();
            if at != linked_at {
                match self.link_vectors(None, &|| self.must_not_commit()) {
                    Ok(true) => linked_at = at,
                    Ok(false) | Err(Error::Interrupted | Error::Closed) => {}
                    Err(error) => {
                        storage.background.note(error);
                        return Some(IDLE_POLL);
                    }
                }
            }
            Some(POLL)
        });
    }

    /// Makes a pass over the vector indexes of one table, or of all. Returns false if one must be tried again.
    pub(crate) fn link_vectors(
        &self,
        table: Option<&str>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool> {
        let tables = self.instances.run(interrupt, |engine| match table {
            Some(name) => engine.table(name, engine.readable()).map(Vec::from_iter),
            None => engine.tables(engine.readable()),
        })?;
        let mut outcome = Ok(true);
        for table in &tables {
            for index in table.indexes.iter().filter(|index| index.is_ready()) {
                if let Some(options) = index.vector_options() {
                    // A failure of one index must not hold up the others.
                    let linked = self.link_index((table, index), options, interrupt);
                    outcome = outcome.and_then(|all| linked.map(|own| all && own));
                }
            }
        }
        outcome
    }

    fn link_index(
        &self,
        (table, index): (&Arc<Table>, &Index),
        options: IndexOptions,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool> {
        {
            let mut busy = self.linking.busy.lock();
            if busy.contains(&index.tree.id) {
                return Ok(false);
            }
            busy.push(index.tree.id);
        }
        let mut pass = Pass {
            of: self,
            table,
            index,
            options,
            interrupt,
            memory: Allowance::new(aurora_memory::limit() / 8),
            version: LinkerVersion::default(),
            unwritten: Vec::new(),
            mtrs: 0,
        };
        let Err(failure) = pass.run() else {
            return Ok(true);
        };
        match failure.downcast::<Error>().map(|error| *error) {
            Ok(Error::Engine(
                EngineError::UnknownTable { .. }
                | EngineError::SchemaChanged { .. }
                | EngineError::Branched { .. },
            )) => Ok(false),
            Ok(error) => Err(error),
            Err(other) if other.is::<Superseded>() => Ok(false),
            Err(other) => Err(Error::corrupt(format!(
                "index {:?}: {other}",
                index.tree.name
            ))),
        }
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.of
            .linking
            .busy
            .lock()
            .retain(|tree| *tree != self.index.tree.id);
    }
}

impl Pass<'_> {
    fn run(&mut self) -> Result<(), Failure> {
        let (instances, interrupt) = (&*self.of.instances, self.interrupt);
        let (mut from, mut nodes, mut kept) = (Key(0), BATCH_NODES_MIN, None);
        loop {
            let (branch, txn) = instances.run(interrupt, |engine| {
                Ok((engine.branch(), engine.begin(Mode::ReadOnly { at: None })?))
            })?;
            let run = |step: &mut VectorStep<'_, InstanceVolume>| -> Result<(), Failure> {
                check_interrupt(interrupt)?;
                Ok(instances.run(interrupt, |engine| step(engine, &txn))?)
            };
            // The pages of a dropped index may already belong to something else.
            let seen = instances.run(interrupt, |engine| {
                engine.table(&self.table.name, txn.snapshot())
            })?;
            if !seen.is_some_and(|table| {
                table
                    .indexes
                    .iter()
                    .any(|it| it.tree.id == self.index.tree.id)
            }) {
                return Err(Superseded.into());
            }
            let reader = VectorReader {
                table: self.table,
                index: self.index,
                run: &run,
            };
            let mut queue = reader.queue(from, nodes)?;
            if queue.is_empty() {
                return Ok(());
            }
            let mut version = LinkerVersion {
                branch,
                record: None,
            };
            reader.get(&[Key::VERSION], &mut |_, record| {
                version.record = Some(record.to_vec())
            })?;
            let is_current = version == self.version;
            self.version = version;
            if self.version.record.is_none() {
                // A bulk load leaves no version either, so one during this batch would go unnoticed.
                self.finish_writing()?;
                continue;
            }
            let mut linker: Box<dyn Linker> = match kept.take() {
                Some(linker) if is_current => linker,
                _ => self.options.linker(&reader)?,
            };
            from = self.link(&reader, &mut *linker, &mut queue)?;
            drop(txn);
            nodes = (2 * queue.len()).clamp(BATCH_NODES_MIN, BATCH_NODES_MAX);
            if !queue.is_empty() {
                linker.flush(&mut |key, record| self.push(RecordChange::Set(key, record)))?;
                queue
                    .into_iter()
                    .try_for_each(|queued| self.push(RecordChange::Retire(queued)))?;
                self.finish_writing()?;
            }
            kept = Some(linker).filter(|linker| !self.is_full(linker.bytes()));
        }
    }

    /// About the most memory that one vector takes, with its bookkeeping.
    fn vector_bytes(&self) -> usize {
        4 * self.options.dimensions.min(4000) as usize + 256
    }

    fn is_full(&self, bytes: usize) -> bool {
        bytes > self.memory.bytes() || aurora_memory::is_short()
    }

    /// Applies entries in memory, and drops the others from `queue`. Returns the key at which the next batch begins.
    fn link(
        &self,
        reader: &VectorReader<'_, InstanceVolume>,
        linker: &mut dyn Linker,
        queue: &mut Vec<Queued>,
    ) -> Result<Key, Failure> {
        let (is_trained, mut next) = (self.train(reader, linker)?, Key(0));
        let node_bytes = VISITS_PER_NODE * self.vector_bytes();
        let (group_max, mut group) = (
            (self.memory.bytes() / node_bytes).clamp(1, GROUP_NODES),
            Vec::new(),
        );
        for queued in std::mem::take(queue) {
            next = Key(queued.key.0 + 1);
            if !is_trained && !queued.row.is_empty() {
                continue;
            }
            let id = queued.key.id();
            match reader.row_of(id, &queued.row)? {
                Some((_, vector)) => group.push(NewNode {
                    id,
                    row: queued.row.clone(),
                    vector,
                }),
                None => linker.remove(reader, id)?,
            }
            queue.push(queued);
            if group.len() == group_max {
                linker.add(reader, &std::mem::take(&mut group), in_parallel)?;
            }
            if self.is_full(linker.bytes()) {
                break;
            }
            yield_cpu();
        }
        linker.add(reader, &group, in_parallel).map(|()| next)
    }

    /// Returns false if the index needs more rows. The queue is in the order of a hash, so its start is a random sample.
    fn train(
        &self,
        reader: &VectorReader<'_, InstanceVolume>,
        linker: &mut dyn Linker,
    ) -> Result<bool, Failure> {
        if linker.samples_wanted() == 0 {
            return Ok(true);
        }
        let fitting = self.memory.bytes() / self.vector_bytes();
        let queue = reader.queue(
            Key(0),
            linker.samples_wanted().min(fitting).max(SAMPLES_MIN),
        )?;
        if queue.iter().filter(|queued| !queued.row.is_empty()).count() < SAMPLES_MIN {
            return Ok(false);
        }
        let mut samples = Vec::new();
        for queued in queue {
            samples.extend(
                reader
                    .row_of(queued.key.id(), &queued.row)?
                    .map(|(_, vector)| vector),
            );
        }
        linker.train(reader, &samples)?;
        Ok(!samples.is_empty())
    }

    fn push(&mut self, change: RecordChange) -> Result<(), Failure> {
        if self.unwritten.len() == MTR_CHANGES {
            self.write()?;
        }
        self.unwritten.push(change);
        Ok(())
    }

    fn write(&mut self) -> Result<(), Failure> {
        check_interrupt(self.interrupt)?;
        let version = self.of.instances.run(self.interrupt, |engine| {
            engine.change_vector_index(
                (self.table, self.index),
                &self.version,
                &self.unwritten,
                wall_us(),
            )
        })?;
        self.version = version.ok_or(Superseded)?;
        self.unwritten.clear();
        self.mtrs += 1;
        if self.mtrs.is_multiple_of(MTRS_AHEAD) {
            self.of.volume.wait_for_assigned(self.interrupt)?;
        }
        Ok(())
    }

    /// Makes all changes durable, so that the next snapshot has them.
    fn finish_writing(&mut self) -> Result<(), Failure> {
        self.write()?;
        self.of.volume.wait_for_assigned(self.interrupt)?;
        Ok(())
    }
}
