//! Delivers messages other than commits to the nodes of a device, and collects their output.

use aurora_node::{Caller, Out, ToInstance, ToNode};
use aurora_os::error::{Error, Result};
use aurora_os::sync::MutexGuard;
use aurora_proto::NodeId;

use crate::node::Node;
use crate::volume::log_device::Device;

impl Device {
    /// Delivers a message to a node, and makes its effects durable.
    ///
    /// # Errors
    /// The node's failure. An ignored message is not an error.
    pub(crate) fn request(&self, node: &Node, message: ToNode) -> Result<Vec<Out>> {
        if matches!(message, ToNode::Settle { .. } | ToNode::Release { .. }) {
            drop(self.io_unless_stalled()?);
        }
        let io = may_log(&message).then(|| self.io_for(node)).transpose()?;
        let has_logged = io.is_some();
        let mut outs = self.handle(io, [(node.id(), message)])?;
        if let Some(message) = Out::take_again(&mut outs) {
            return self.request(node, message);
        }
        if has_logged {
            node.write_owed_states()?;
            // Writes to the open files of a node succeed even after its directory was removed.
            if !node.is_alive() {
                return Err(Error::corrupt(format!("{} is gone", node.id())));
            }
        }
        let check = |out| match out {
            Out::Failed(error) => Err(Error::from(error)),
            Out::Unreadable(error) => Err(error.into()),
            Out::Refused(why) | Out::Violation(why) => Err(Error::corrupt(why)),
            out => Ok(out),
        };
        outs.into_iter().map(check).collect()
    }

    /// Delivers messages to the device's nodes. If the caller passes the guard of the `io` lock, the entries that the
    /// nodes accept are written to the WAL in one append.
    ///
    /// # Errors
    /// The WAL's error. The copies then discard the records that they had accepted.
    pub fn handle(
        &self,
        io: Option<MutexGuard<'_, ()>>,
        messages: impl IntoIterator<Item = (NodeId, ToNode)>,
    ) -> Result<Vec<Out>> {
        let (mut outs, mut tasks) = (Vec::new(), Vec::new());
        let mut host = self.host.lock();
        for (id, message) in messages {
            tasks.extend(host.dispatch(id, Caller::default(), message, &mut outs));
        }
        let group = io.as_ref().and_then(|_| self.begin_sync(&mut host));
        drop(host);
        if let Some(group) = group.filter(|group| !group.entries.is_empty()) {
            match self.append(&group.entries) {
                Ok(appended) => outs.extend(self.host.lock().finish_sync(group, appended)),
                Err(error) => {
                    self.host.lock().withdraw(group);
                    return Err(error.into());
                }
            }
        }
        drop(io);
        outs.extend(tasks.into_iter().flat_map(|task| task()));
        Ok(outs)
    }

    /// Takes the `io` lock to write for one node. Fails while earlier entries are waiting in memory because the disk is
    /// full. They must be written first, or a copy that waits for them could be marked as complete.
    fn io_for(&self, node: &Node) -> Result<MutexGuard<'_, ()>> {
        let io = self.io_unless_stalled()?;
        // Check for a hung disk after the wait for the lock. A write to it would fail, and mark the whole WAL as
        // failed.
        if node.reach.is_hung() {
            return Err(Error::io(&node.dir, std::io::ErrorKind::TimedOut.into()));
        }
        if self.has_held() {
            return Err(Error::DiskFull {
                path: node.dir.clone(),
                shortage: self.shortage(),
            });
        }
        Ok(io)
    }
}

fn may_log(message: &ToNode) -> bool {
    match message {
        ToNode::Hydrate { pages, .. } => pages.is_stored && pages.next().is_none(),
        message => matches!(
            message,
            ToNode::Answer(..)
                | ToNode::Compared { .. }
                | ToNode::Replicate { .. }
                | ToNode::Skip { .. }
        ),
    }
}

/// The replies in a host's output, each with its node.
pub fn answers(outs: Vec<Out>) -> impl Iterator<Item = (NodeId, ToInstance)> {
    outs.into_iter().filter_map(|out| match out {
        Out::Reply(reply) => Some((reply.node, reply.message)),
        _ => None,
    })
}
