//! Delivers the messages of a [`VolumeRecovery`] to the nodes of this process. They answer at once, so a request that
//! has failed needs no timeout.

use std::sync::Arc;

use aurora_coordinator::servers::VolumeRecovery;
use aurora_coordinator::{Conversation, Send};
use aurora_node::{Caller, NodeServer, Out, Reply, ToInstance, ToNode};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{Job, Manifest, NodeSet, Plan, Refuse};
use aurora_store::{LogEntry, StoreError};
use aurora_volume::link::local_network::LocalNetwork;
use aurora_volume::node::Node;
use aurora_volume::volume::log_device::Device;

/// The maximum number of source nodes for a job. A *job* fetches the records that one copy lacks, and each attempt
/// tries the next source.
const SOURCES_MAX: usize = 6;
/// The maximum number of times that failed jobs are retried immediately, each time from the next source. Retrying at
/// once keeps the costlier jobs later in the plan from running first.
const RETRIES_MAX: usize = 60;

/// The nodes and devices of a recovery.
#[derive(Default)]
pub(super) struct Delivery {
    pub(super) nodes: Vec<Arc<Node>>,
    pub(super) devices: Vec<Arc<Device>>,
    /// An error that has excluded a node from the recovery.
    pub(super) failed: Option<Error>,
    /// Why the last job has failed.
    job_failure: Option<Error>,
    /// The rounds in a row in which no job has advanced, and all failures of jobs.
    fruitless: usize,
    retries: usize,
}

impl Delivery {
    /// Fences every copy, and returns the answers. First logs a new incarnation for each `rebuilt` node, so that the
    /// lost node's WAL entries do not count for its replacement. Nodes with a faulty WAL give no answer.
    pub(super) fn fence(
        &mut self,
        (epoch, fences): (u64, Vec<Send>),
        rebuilt: NodeSet,
    ) -> Result<Vec<Reply>> {
        let begin = |node: &Arc<Node>| LogEntry::NewIncarnation {
            node: node.id(),
            incarnation: node.info.incarnation,
        };
        let rebuilt = self.nodes.iter().filter(|it| rebuilt.contains(it.id()));
        let entries = Vec::from_iter(rebuilt.map(begin));
        let mut answers = self.deliver_to_all(epoch, &entries, fences)?;
        let faulty = self.devices.iter().map(|device| device.nodes_without_wal());
        let faulty = faulty.fold(NodeSet::EMPTY, NodeSet::union);
        for node in &self.nodes {
            node.set_wal_faulty(faulty.contains(node.id()));
        }
        answers.retain(|reply| !faulty.contains(reply.node));
        Ok(answers)
    }

    /// Installs and logs the new epoch and timeline on every node, before any record of that epoch is sent.
    pub(super) fn install(&mut self, opened: &Manifest) -> Result<()> {
        let history = Arc::new(opened.history.clone());
        let install = |node: &Arc<Node>| {
            let install = ToNode::Install {
                epoch: opened.epoch,
                history: history.clone(),
                incarnation: node.info.incarnation,
                // The fence message has already told the node how much of this timeline it holds.
                recalled: Lsn::NONE,
                pgs: node.groups(),
            };
            (node.id(), install)
        };
        let installs = self.nodes.iter().map(install).collect();
        self.deliver_to_all(opened.epoch, &[], installs).map(drop)
    }

    /// Appends `entries` to their nodes' WALs, then delivers `sends`, and returns the nodes' answers. If one of several
    /// devices fails, its nodes are excluded. If the only device fails, so does the call.
    fn deliver_to_all(
        &mut self,
        epoch: u64,
        entries: &[LogEntry],
        mut sends: Vec<Send>,
    ) -> Result<Vec<Reply>> {
        let mut all = Vec::new();
        for device in self.devices.clone() {
            let ids = device.nodes();
            let entries = entries.iter().filter(|it| it.nodes().is_subset(ids));
            let entries = Vec::from_iter(entries.cloned());
            let sends = sends.extract_if(.., |(node, _)| ids.contains(*node));
            match self.deliver_to_device(&device, epoch, &entries, sends) {
                Ok(answers) => all.extend(answers),
                Err(error) if self.devices.len() == 1 => return Err(error),
                Err(error) => {
                    let on_device = self.nodes.iter().filter(|node| ids.contains(node.id()));
                    on_device.for_each(|node| node.mark_wal_failed(&error.to_string()));
                }
            }
        }
        Ok(all)
    }

    fn deliver_to_device(
        &mut self,
        device: &Device,
        epoch: u64,
        entries: &[LogEntry],
        sends: impl Iterator<Item = Send>,
    ) -> Result<Vec<Reply>> {
        let begun = (!entries.is_empty()).then(|| device.append_entries(entries));
        // Run this even if the append failed, so that the in-memory copies drop the records that the epoch truncates.
        let outs = device.deliver(Some(device.io.lock()), Caller::default(), sends);
        let mut outs = begun.transpose().map_err(Error::from).and(outs)?;
        let on_device = |node: &&Arc<Node>| device.nodes().contains(node.id()) && !node.is_lost();
        for node in self.nodes.iter().filter(on_device) {
            match device.write_owed_states(node.id()) {
                Ok(()) => outs.extend(node.with_state(|state| state.take_answers())),
                // On a full disk, fail the open instead of marking the node as lost. It is healthy, and a rebuild would
                // need space too.
                Err(error @ StoreError::Full { .. }) => return Err(error.into()),
                // A node that cannot persist its state would lose its SCL in a crash. Mark it as lost, so that its
                // answers are ignored and it is rebuilt.
                Err(error) => {
                    node.mark_lost(&error.to_string());
                    self.failed = Some(error.into());
                }
            }
        }
        let is_present = |id| self.nodes.iter().any(|it| it.id() == id && !it.is_lost());
        let check = |reply: Reply| match reply.message {
            ToInstance::Stale { epoch: have } => {
                let refuse = Refuse::StaleEpoch { have, got: epoch };
                Err(Error::corrupt(format!("{}: {refuse}", reply.node)))
            }
            _ => Ok(reply),
        };
        let present = replies(outs).filter(|reply| is_present(reply.node));
        present.map(check).collect()
    }

    /// Runs the jobs of one tick in their order, but only as many as the volume needs to open. The others are dropped,
    /// as a network might drop them, and run later beside the writer.
    ///
    /// # Errors
    /// The failure of a job, once every source has been tried in vain.
    pub(super) fn run_jobs(
        &mut self,
        recovery: &mut VolumeRecovery,
        manifest: &Manifest,
        requests: Vec<Send>,
    ) -> Result<()> {
        if self.fruitless == SOURCES_MAX {
            let why = "no node can give the others the records that they lack; restore a backup";
            return Err((self.job_failure.take()).unwrap_or_else(|| Error::corrupt(why)));
        }
        self.fruitless += 1;
        let network = LocalNetwork::new(manifest, self.nodes[..].into(), self.devices[..].into());
        for (first, message) in requests {
            let (ToNode::Give { job, .. } | ToNode::Replicate { job, .. }) = message else {
                continue;
            };
            let scl = || network.reach(job.to).ok()?.0.scl(job.pg);
            let before = scl();
            if let Err(error) = run_job(recovery, &network, &job, (first, message)) {
                // Prefer to report a full copy's error. A log-only copy depends on the full ones, so its error is only
                // a consequence.
                if self.job_failure.is_none() || !manifest.tails().contains(job.to) {
                    self.job_failure = Some(error);
                }
                self.retries += 1;
                if self.retries < RETRIES_MAX && !self.retries.is_multiple_of(SOURCES_MAX) {
                    self.fruitless = 0;
                    break;
                }
                continue;
            }
            if scl() > before {
                self.fruitless = 0;
            }
            // Jobs are ordered by cost, so finish a partly done job before starting the next.
            let is_partly_done = scl() > before && scl() < Some(job.upto);
            if is_partly_done || recovery.plan().is_some_and(Plan::ready) {
                break;
            }
        }
        Ok(())
    }
}

/// Passes the messages of a job between its two nodes, until the target asks for no more.
fn run_job(
    recovery: &mut VolumeRecovery,
    network: &LocalNetwork,
    job: &Job,
    first: Send,
) -> Result<()> {
    let mut conversation = Conversation::default();
    conversation.send(job.from, first.0, first.1);
    network.finish(&mut conversation).map_err(|it| it.error)?;
    let held_back = (network.reach(job.to)?.0).with_state(|state| state.take_answers());
    let answers = conversation.replies.into_iter().chain(replies(held_back));
    answers.for_each(|reply| recovery.on_reply(reply));
    Ok(())
}

fn replies(outs: Vec<Out>) -> impl Iterator<Item = Reply> {
    outs.into_iter().filter_map(|out| match out {
        Out::Reply(reply) => Some(reply),
        _ => None,
    })
}
