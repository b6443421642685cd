//! Fences the copies and fills the gaps in their logs during a recovery, by running the [`Opener`] state machine
//! against the nodes of this process. Local nodes answer synchronously, so no timeouts are needed.

use std::sync::Arc;

use aurora_coordinator::{Opener, Send};
use aurora_node::{ToInstance, ToNode};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{Job, Manifest, NodeId, NodeSet, Plan, Refuse};
use aurora_store::{LogEntry, StoreError};
use aurora_volume::link::local_network::{Conversation, LocalNetwork};
use aurora_volume::node::Node;
use aurora_volume::volume::log_device::Device;
use aurora_volume::volume::messages::answers;

/// The maximum number of source nodes for a job. A *job* fetches the records that one copy lacks, and each attempt
/// tries the next source.
const SOURCES_MAX: usize = 6;
/// The maximum number of times that failed jobs are retried immediately, each time from the next source. Retrying at
/// once keeps the costlier jobs later in the plan from running first.
const RETRIES_MAX: usize = 60;

/// The nodes and devices of a recovery.
pub(super) struct Recovering<'a> {
    pub(super) nodes: &'a [Arc<Node>],
    pub(super) devices: &'a [Arc<Device>],
    pub(super) epoch: u64,
    /// An error that has excluded a node from the recovery.
    pub(super) failed: Option<Error>,
}

impl Recovering<'_> {
    /// Fences every copy. First logs a new incarnation for each `rebuilt` node, so that the lost node's WAL entries do
    /// not count for its replacement. Answers from nodes with a faulty WAL are ignored.
    pub(super) fn fence(&mut self, opener: &mut Opener, rebuilt: NodeSet) -> Result<()> {
        let mut sends = Vec::new();
        opener.tick(0, &mut sends).map_err(Error::corrupt)?;
        let begin = |node: &Arc<Node>| LogEntry::NewIncarnation {
            node: node.id(),
            incarnation: node.info.incarnation,
        };
        let rebuilt = self.nodes.iter().filter(|it| rebuilt.contains(it.id()));
        let answers = self.deliver_to_all(&Vec::from_iter(rebuilt.map(begin)), sends)?;
        let faulty = self.devices.iter().map(|device| device.nodes_without_wal());
        let faulty = faulty.fold(NodeSet::EMPTY, NodeSet::union);
        for node in self.nodes {
            node.set_wal_faulty(faulty.contains(node.id()));
        }
        for (node, answer) in answers {
            if let ToInstance::Inventory {
                inventory,
                released,
                ..
            } = answer
                && !faulty.contains(node)
            {
                opener
                    .on_inventory(inventory, released)
                    .map_err(Error::corrupt)?;
            }
        }
        Ok(())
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
        self.deliver_to_all(&[], self.nodes.iter().map(install).collect())
            .map(drop)
    }

    /// Appends `entries` to their nodes' WALs, then delivers `sends`, and returns the nodes' answers. If one of several
    /// devices fails, its nodes are excluded. If the only device fails, so does the call.
    fn deliver_to_all(
        &mut self,
        entries: &[LogEntry],
        mut sends: Vec<Send>,
    ) -> Result<Vec<(NodeId, ToInstance)>> {
        let mut all = Vec::new();
        for device in self.devices {
            let ids = device.nodes();
            let entries = entries.iter().filter(|it| it.nodes().is_subset(ids));
            let sends = sends.extract_if(.., |(node, _)| ids.contains(*node));
            match self.deliver_to_device(device, &Vec::from_iter(entries.cloned()), sends) {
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
        entries: &[LogEntry],
        sends: impl Iterator<Item = Send>,
    ) -> Result<Vec<(NodeId, ToInstance)>> {
        let begun = (!entries.is_empty()).then(|| device.append(entries));
        // Run this even if the append failed, so that the in-memory copies drop the records that the epoch truncates.
        let outs = device.handle(Some(device.io.lock()), sends);
        let mut outs = begun.transpose().map_err(Error::from).and(outs)?;
        let on_device = |node: &&Arc<Node>| device.nodes().contains(node.id()) && !node.is_lost();
        for node in self.nodes.iter().filter(on_device) {
            match node.write_owed_states() {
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
        let check = |(node, answer)| match answer {
            ToInstance::Stale { epoch: have } => {
                let refuse = Refuse::StaleEpoch {
                    have,
                    got: self.epoch,
                };
                Err(Error::corrupt(format!("{node}: {refuse}")))
            }
            answer => Ok((node, answer)),
        };
        answers(outs)
            .filter(|(id, _)| is_present(*id))
            .map(check)
            .collect()
    }
}

/// Runs the plan's jobs until the volume may open. The remaining jobs run concurrently with the writer.
pub(super) fn replicate(opener: &mut Opener, network: &LocalNetwork, tails: NodeSet) -> Result<()> {
    let is_ready = |opener: &Opener| opener.plan().is_some_and(Plan::ready);
    let (mut fruitless, mut retries, mut failed) = (0, 0_usize, None);
    while !is_ready(opener) {
        if fruitless == SOURCES_MAX {
            let why = "no node can give the others the records that they lack; restore a backup";
            return Err(failed.unwrap_or_else(|| Error::corrupt(why)));
        }
        fruitless += 1;
        let mut sends = Vec::new();
        opener.tick(0, &mut sends).map_err(Error::corrupt)?;
        for (first, message) in sends {
            let (ToNode::Give { job, .. } | ToNode::Replicate { job, .. }) = message else {
                continue;
            };
            let scl = || network.reach(job.to).ok()?.0.scl(job.pg);
            let before = scl();
            if let Err(error) = run_job(opener, network, &job, (first, message)) {
                // Prefer to report a full copy's error. A log-only copy depends on the full ones, so its error is only
                // a consequence.
                if failed.is_none() || !tails.contains(job.to) {
                    failed = Some(error);
                }
                retries += 1;
                if retries < RETRIES_MAX && !retries.is_multiple_of(SOURCES_MAX) {
                    fruitless = 0;
                    break;
                }
                continue;
            }
            if scl() > before {
                fruitless = 0;
            }
            // Jobs are ordered by cost, so finish a partly done job before starting the next.
            if is_ready(opener) || scl() > before && scl() < Some(job.upto) {
                break;
            }
        }
    }
    Ok(())
}

/// Passes the messages of a job between its two nodes, until the target asks for no more.
fn run_job(opener: &mut Opener, network: &LocalNetwork, job: &Job, first: Send) -> Result<()> {
    let mut conversation = Conversation::default();
    conversation.send(job.from, first.0, first.1);
    network.finish(&mut conversation).map_err(|it| it.error)?;
    let held_back = (network.reach(job.to)?.0).with_state(|state| state.take_answers());
    let replies = conversation.replies.into_iter().map(|it| it.message);
    for answer in replies.chain(answers(held_back).map(|(_, answer)| answer)) {
        if let ToInstance::Ack(ack) = answer {
            opener.on_ack(&ack);
        }
    }
    Ok(())
}
