//! Runs the repair queue of `aurora_coordinator` on local nodes. Each step copies one chunk for each of several
//! repairs, so that a long repair does not starve other maintenance.

use std::sync::Arc;
use std::time::Instant;

use aurora_coordinator::{Chunk, CopyStatus, Group, RepairTask, Stepped, Verdict, by_pages};
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_page::Lsn;
use aurora_proto::{Job, Volume};
use aurora_redo::PgId;
use aurora_volume::node::Node;
use aurora_volume::storage::TICK;

use crate::repair::Repair;
use crate::repair::hydrate::Progress;
use crate::repair::node_rebuild::failure;

type Task = RepairTask<Progress>;

impl Repair {
    /// The current state of a group's copies. This must not lock the manifest: a membership change calls it under that
    /// lock.
    pub(crate) fn group(&self, pg: PgId) -> Group {
        let (vdl, tails) = (self.volume.vdl(), self.volume.tails());
        let status = |node: &Arc<Node>| {
            Some(CopyStatus {
                node: node.id(),
                scl: node.scl(pg)?,
                released: self.storage.records_from(node, pg, Lsn::NONE),
                answers: node.is_readable(),
                has_log: node.has_log(),
                acknowledges: node.acknowledges(),
            })
        };
        let full = self.volume.full_nodes_of(pg).iter();
        Group {
            pg,
            copies: self
                .storage
                .live_nodes()
                .iter()
                .filter_map(status)
                .collect(),
            tails,
            awaited: full.filter(|id| !self.rebuilds.is_hydrating(*id)).collect(),
            vdl,
            durable: self.volume.pgcl(pg).min(vdl),
        }
    }

    /// Plans the jobs that fill a node's empty copies from its peers.
    pub(crate) fn jobs_for(&self, node: &Node) -> Vec<Job> {
        let empty = (node.groups().into_iter()).filter(|pg| self.storage.scl(node, *pg).is_none());
        empty
            .filter_map(|pg| self.group(pg).first_fill(node.id()))
            .collect()
    }

    /// Adds repairs to the queue. Editing a clone and storing it back is safe, because the caller's maintenance lock
    /// excludes other changes.
    pub(crate) fn queue(&self, jobs: Vec<Job>) {
        let mut queue = self.jobs.lock().clone();
        queue.add(jobs, |pg| self.group(pg));
        *self.jobs.lock() = queue;
    }

    /// Runs repairs until about `budget` bytes are copied or a tick has passed. Returns the bytes.
    pub(crate) fn repair_some(&self, budget: u64) -> u64 {
        let (begun, now, mut moved) = (Instant::now(), self.began.elapsed(), 0);
        while moved < budget && begun.elapsed() < TICK && !self.storage.is_closed() {
            let tails = self.volume.tails();
            // Only steps that copy pages run in parallel. Steps that copy records would queue at the WAL.
            let moves_pages = |task: &Task| match &task.progress {
                Some(progress) => progress.moves_pages(),
                None => by_pages(&task.job, tails) && !tails.contains(task.job.to),
            };
            let next = self.jobs.lock().next(now, moves_pages);
            if next.is_empty() {
                break;
            }
            let (bytes, failed) = self.repair_steps(&next);
            moved += bytes;
            self.storage.note_failure(failed.map_or(Ok(()), Err));
        }
        moved
    }

    /// Runs all queued repairs without back-off. Fails once a repair has failed as many times as there are nodes.
    pub(crate) fn repair_pending(&self) -> Result<()> {
        self.jobs.lock().forget_failures();
        let attempts = self.volume.nodes().len() as u32;
        let first = || self.jobs.lock().tasks().next().cloned();
        while let Some(task) = first() {
            self.storage.check_open()?;
            if let (_, Some(error)) = self.repair_steps(&[(0, task)])
                && self.jobs.lock().tasks().any(|it| it.failures() >= attempts)
            {
                return Err(error);
            }
            self.storage.prepare_and_flush();
        }
        Ok(())
    }

    /// Runs one step of each task in parallel. Each task comes with its queue index. Returns the bytes copied and the
    /// first error, if any.
    fn repair_steps(&self, tasks: &[(usize, Task)]) -> (u64, Option<Error>) {
        let stepped = parallel_map("aurora-repair", tasks, |(_, task)| {
            self.repair_step(task.clone())
        });
        let (mut results, mut moved, mut failed) = (Vec::new(), 0, None);
        for ((index, _), (stepped, outcome)) in tasks.iter().zip(stepped) {
            results.push((*index, stepped));
            match outcome {
                Ok(bytes) => moved += bytes,
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        self.jobs.lock().put_back(results);
        (moved, failed)
    }

    fn repair_step(&self, mut task: Task) -> (Stepped<Progress>, Result<u64>) {
        let (pg, floor) = (task.job.pg, self.storage.floor());
        let Some(to) = self.volume.node(task.job.to) else {
            return (Stepped::Over, Ok(0));
        };
        let stepped = match task.revise(&self.group(pg), floor, self.began.elapsed()) {
            Verdict::Over => (Stepped::Over, Ok(0)),
            Verdict::Failed(why) => (Stepped::Failed(task), Err(failure(&to.dir, why))),
            Verdict::Go => {
                let moved = self.copy_part(&task.job, &mut task.progress);
                let chunk = match moved
                    .as_ref()
                    .inspect(|bytes| self.rebuilds.moved(to.id(), **bytes))
                {
                    Ok(_) if task.progress.is_some() => Chunk::More,
                    Ok(_) => Chunk::Last,
                    Err(Error::DiskFull { .. }) => Chunk::NoRoom,
                    Err(_) => Chunk::Failed,
                };
                let sources = self.group(pg).sources(&task.job, floor);
                (task.end_step(chunk, &sources, self.began.elapsed()), moved)
            }
        };
        to.note_repair(pg, stepped.1.is_err());
        stepped
    }
}
