//! When nodes flush, and how a round divides its budget between compaction and the scrub.
//!
//! A storage server, an embedded cluster and the simulator all follow this schedule. Each supplies its locks, its rate
//! of I/O, and what a failure means.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_store::{Load, NodeStore, WalSet};

use crate::policy::{LoadMeter, slices, unhurried_scrub_budget};

/// After so long without a commit, the commits have paused.
const PAUSE: Duration = Duration::from_secs(2);
/// How often the nodes' bytes are counted for the scrub. That opens every blob.
const COUNT_EVERY: Duration = Duration::from_secs(300);

/// The sizes at which the nodes of a WAL flush.
#[derive(Clone, Copy, Debug)]
pub struct FlushLimits {
    /// The memory that the records of one node take. A small record takes several times its size in the WAL.
    pub memory_bytes: u64,
    /// The size of the WAL.
    pub wal_bytes: u64,
}

/// The reasons to flush below the [`FlushLimits`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Occasion {
    /// Other work waits for the records to be in layers.
    pub is_requested: bool,
    /// See [`Schedule::has_paused`].
    pub has_paused: bool,
}

/// A flush that is due.
#[derive(Clone, Copy, Debug)]
pub struct Flush {
    /// Whether the WAL then gives up the files that a burst of commits has left.
    pub shrinks_wal: bool,
}

impl FlushLimits {
    /// With these, an open never reads more than 64 MiB of a WAL [13].
    pub const DEFAULT: FlushLimits = FlushLimits {
        memory_bytes: 4 << 20,
        wal_bytes: 40 << 20,
    };

    /// Decides whether the nodes of a WAL flush now.
    pub fn due(self, wal: &WalSet, stores: &[Arc<NodeStore>], occasion: Occasion) -> Option<Flush> {
        let shrinks_wal = occasion.has_paused && wal.is_oversized();
        let is_due = shrinks_wal
            || occasion.is_requested
            || wal.used_bytes() >= self.wal_bytes
            || (stores.iter()).any(|it| it.unflushed_bytes() >= self.memory_bytes)
            || occasion.has_paused && stores.iter().any(|it| it.has_unflushed_frees());
        is_due.then_some(Flush { shrinks_wal })
    }
}

/// The nodes that a round works on: that of a server, or all those of a process.
pub trait Tended {
    /// A failure that ends the round.
    type Error;

    /// The page stores whose disks answer, always in the same order.
    fn stores(&self) -> Vec<Arc<NodeStore>>;
    /// Compacts and collects garbage. Returns whether work may be left.
    fn compact(&mut self, bytes: u64, load: Load) -> Result<bool, Self::Error>;
    /// Runs [`CorruptionRepair::scrub`](crate::CorruptionRepair::scrub). Returns whether the node's pass has ended.
    fn scrub(&mut self, store: &NodeStore, bytes: u64) -> Result<bool, Self::Error>;
    /// Lets urgent work run between two slices. Returns whether the round may go on.
    fn between_slices(&mut self) -> bool;
}

/// What one round may spend.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    /// The time since the last round.
    pub elapsed: Duration,
    /// The budget of compaction.
    pub compaction_bytes: u64,
    /// The most of it that one slice uses.
    pub slice_bytes: u64,
    /// The budget of the scrub, which does not run if this is 0.
    pub scrub_bytes: u64,
    /// Whether the process rests between its rounds, so that the scrub should save CPU time.
    pub is_idle: bool,
}

/// What the rounds of some nodes remember.
#[derive(Debug, Default)]
pub struct Schedule {
    /// The VDL, and for how long it has not changed.
    quiet: (Lsn, Duration),
    load: LoadMeter,
    /// The passes that the scrub has ended. The nodes take turns.
    passes: usize,
    /// The size of all nodes, and the time since it was counted.
    stored: Option<(u64, Duration)>,
}

impl Schedule {
    /// True once each time that the commits pause. `elapsed` is the time since the last call.
    ///
    /// Garbage collection sees only layers, and idle nodes would never reach the [`FlushLimits`].
    pub fn has_paused(&mut self, vdl: Lsn, elapsed: Duration) -> bool {
        let (before, quiet_for) = self.quiet;
        self.quiet = match vdl == before {
            true => (vdl, quiet_for + elapsed),
            false => (vdl, Duration::ZERO),
        };
        self.quiet.1 >= PAUSE && quiet_for < PAUSE
    }

    /// Compacts the nodes and scrubs one of them, in slices, until the allowance or the work ends.
    pub fn compact_and_scrub<N: Tended>(
        &mut self,
        nodes: &mut N,
        vdl: Lsn,
        allowance: Allowance,
    ) -> Result<(), N::Error> {
        let stores = nodes.stores();
        let reads = stores.iter().map(|store| store.pages_read()).sum();
        let load = self.load.measure(vdl, reads, allowance.elapsed);
        let bytes = allowance.compaction_bytes.max(1);
        let slice_bytes = allowance.slice_bytes.max(1);
        let scrub_bytes = self.scrub_budget(&stores, load, allowance);
        let scrub_bytes = scrub_bytes.div_ceil(bytes.div_ceil(slice_bytes));
        let next = stores.get(self.passes % stores.len().max(1));
        let (mut compacts, mut scrubbed) = (true, next.filter(|_| scrub_bytes > 0));
        for (index, slice) in slices(bytes, slice_bytes).enumerate() {
            let has_work = compacts || scrubbed.is_some();
            if !has_work || index > 0 && !nodes.between_slices() {
                break;
            }
            compacts = compacts && nodes.compact(slice, load)?;
            if let Some(store) = scrubbed
                && nodes.scrub(store, scrub_bytes)?
            {
                (scrubbed, self.passes) = (None, self.passes + 1);
            }
        }
        Ok(())
    }

    fn scrub_budget(&mut self, stores: &[Arc<NodeStore>], load: Load, allowance: Allowance) -> u64 {
        let (usual, elapsed) = (allowance.scrub_bytes, allowance.elapsed);
        let aged = self.stored.map(|(bytes, age)| (bytes, age + elapsed));
        self.stored = aged.filter(|(_, age)| *age < COUNT_EVERY);
        if usual == 0 || !(allowance.is_idle || load.is_heavy()) {
            return usual;
        }
        let count = || stores.iter().map(|store| store.used_bytes()).sum();
        let (stored, _) = *(self.stored).get_or_insert_with(|| (count(), Duration::ZERO));
        unhurried_scrub_budget(usual, stored, elapsed)
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::NodeId;
    use aurora_store::MemDisk;

    use super::*;
    use crate::testing::host;

    #[test]
    fn each_pause_is_reported_once() {
        let mut schedule = Schedule::default();
        let seen = [(5, 0), (5, 1), (6, 1), (6, 2), (6, 5), (7, 1), (7, 2)]
            .map(|(vdl, seconds)| schedule.has_paused(Lsn(vdl), Duration::from_secs(seconds)));
        assert_eq!(seen, [false, false, false, true, false, false, true]);
    }

    /// Nodes that record their steps. Compaction has work for two slices, and a scrub's pass takes three.
    struct Recorder(Vec<Arc<NodeStore>>, Vec<String>);

    impl Recorder {
        /// Returns the number of steps of this kind so far.
        fn note(&mut self, step: String) -> usize {
            let count = self.1.iter().filter(|it| it[..1] == step[..1]).count();
            self.1.push(step);
            count + 1
        }
    }

    impl Tended for Recorder {
        type Error = ();

        fn stores(&self) -> Vec<Arc<NodeStore>> {
            self.0.clone()
        }

        fn compact(&mut self, bytes: u64, _: Load) -> Result<bool, ()> {
            Ok(self.note(format!("c{bytes}")) < 2)
        }

        fn scrub(&mut self, store: &NodeStore, bytes: u64) -> Result<bool, ()> {
            Ok(self.note(format!("s{bytes}@{}", store.identity().node.0)) == 3)
        }

        fn between_slices(&mut self) -> bool {
            self.note("|".into()) > 0
        }
    }

    #[test]
    fn slices_go_on_while_either_job_has_work_and_the_scrub_takes_the_nodes_in_turn() {
        let store = |id| host(id, &MemDisk::new()).nodes[&id].store.clone().unwrap();
        let (stores, mut schedule) = ([NodeId(0), NodeId(1)].map(store), Schedule::default());
        let mut round = |scrub_bytes| {
            let mut nodes = Recorder(stores.to_vec(), Vec::new());
            let allowance = Allowance {
                elapsed: Duration::from_millis(100),
                compaction_bytes: 50,
                slice_bytes: 10,
                scrub_bytes,
                is_idle: false,
            };
            (schedule.compact_and_scrub(&mut nodes, Lsn(1), allowance)).unwrap();
            nodes.1.join(" ")
        };
        assert_eq!(round(20), "c10 s4@0 | c10 s4@0 | s4@0");
        assert_eq!(round(0), "c10 | c10");
        assert_eq!(round(20), "c10 s4@1 | c10 s4@1 | s4@1");
    }
}
