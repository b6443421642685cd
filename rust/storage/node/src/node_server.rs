//! A [`Host`] that several threads may call at once: the order of locks, WAL writes and disk work for each message.
//!
//! A storage server, an embedded cluster and the simulator supply only the two locks and the write. What a failure
//! means is theirs to decide, because a server starts again from its disk, while the nodes of an embedded cluster fail
//! one by one.

use std::cell::RefCell;
use std::ops::DerefMut;

use aurora_page::inject_bug;
use aurora_proto::NodeId;
use aurora_store::{Appended, LogError, StoreError};

use crate::host::Host;
use crate::host::log::Group;
use crate::host::upkeep::Checkpoint;
use crate::message::{Caller, HostError, Out, ToNode};
use crate::node::Node;
use crate::states::FrozenNode;

/// See the module. The WAL's lock comes before the host's, and no disk is awaited under the host's.
pub trait NodeServer {
    /// A failure of the disk, or a reason not to write to it now.
    type Error: From<HostError>;

    /// Locks the host.
    fn lock_host(&self) -> impl DerefMut<Target = Host>;

    /// Locks the WAL. While the lock is held, the page stores have every entry that the WAL has.
    fn lock_wal(&self) -> Result<impl Sized, Self::Error>;

    /// Writes and syncs entries. The caller holds the WAL's lock.
    fn append(&self, group: &Group) -> Result<Appended, LogError> {
        group.append()
    }

    /// Runs once a node has taken states that count on records which only the WAL has, and before it writes them.
    fn before_settling(&self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Whether a [`NodeServer::sync`] follows the writer's messages. If not, their effects are written at once.
    fn shares_syncs(&self) -> bool {
        true
    }

    /// Handles a message for one of the nodes. No garbage collection may run while that is data from a peer.
    ///
    /// Such data is durable when this returns. What a writer sends waits for a [`NodeServer::sync`], which several
    /// messages may share. `check_wal` may refuse a write once the WAL is locked.
    fn handle(
        &self,
        (id, from): (NodeId, Caller),
        message: ToNode,
        check_wal: impl Fn() -> Result<(), Self::Error>,
    ) -> Result<Vec<Out>, Self::Error> {
        let (mut outs, mut next) = (Vec::new(), Some(message));
        while let Some(message) = next {
            let is_skip = matches!(message, ToNode::Skip { .. });
            let logs_now = ends_transfer(&message) || is_skip && !self.shares_syncs();
            let lock_wal = || self.lock_wal().and_then(|wal| check_wal().map(|()| wal));
            let wal = logs_now.then(lock_wal);
            let (wal, messages) = (wal.transpose()?, [(id, message)]);
            outs.extend(self.deliver(wal, from, messages)?);
            next = Out::take_again(&mut outs);
            if logs_now && next.is_none() {
                self.write_owed_states(id).map_err(HostError::from)?;
            }
        }
        Ok(outs)
    }

    /// Gives messages to their nodes, and then runs their disk work without a lock. If the caller passes the WAL's lock,
    /// everything that the nodes have accepted is written first, in one append.
    ///
    /// # Errors
    /// The WAL's. The copies then forget the records that they had accepted.
    fn deliver(
        &self,
        wal: Option<impl Sized>,
        from: Caller,
        messages: impl IntoIterator<Item = (NodeId, ToNode)>,
    ) -> Result<Vec<Out>, Self::Error> {
        let (mut outs, mut tasks, mut settles) = (Vec::new(), Vec::new(), false);
        let mut host = self.lock_host();
        for (id, message) in messages {
            let writes_states = matches!(message, ToNode::Settle { .. } | ToNode::Release { .. });
            let task = host.dispatch(id, from, message, &mut outs);
            settles |= writes_states && task.is_some();
            tasks.extend(task);
        }
        let group = wal.as_ref().and_then(|_| host.begin_sync());
        drop(host);
        if let Some(group) = group.filter(|group| !group.entries.is_empty()) {
            match self.append(&group) {
                Ok(appended) => outs.extend(self.lock_host().finish_sync(group, appended)),
                Err(error) => {
                    self.lock_host().withdraw(group);
                    return Err(HostError::from(error).into());
                }
            }
        }
        drop(wal);
        if settles {
            self.before_settling()?;
        }
        outs.extend(tasks.into_iter().flat_map(|task| task()));
        Ok(outs)
    }

    /// Writes what was accepted to the WAL, and returns the answers that waited for it. Messages are handled meanwhile.
    fn sync(&self) -> Result<Vec<Out>, Self::Error> {
        let mut outs = self.deliver(Some(self.lock_wal()?), Caller::default(), [])?;
        let waiting = self.lock_host().nodes_holding_answers();
        for id in waiting {
            self.write_owed_states(id).map_err(HostError::from)?;
            let mut host = self.lock_host();
            outs.extend(
                host.nodes
                    .get_mut(&id)
                    .into_iter()
                    .flat_map(Node::take_answers),
            );
        }
        Ok(outs)
    }

    /// Writes the states of a node's copies, if an answer waits for that.
    fn write_owed_states(&self, id: NodeId) -> Result<(), StoreError> {
        let owed = |node: &mut Node| node.owes_states().then(|| node.freeze())?;
        let frozen = self.lock_host().nodes.get_mut(&id).and_then(owed);
        frozen.map_or(Ok(0), FrozenNode::write).map(drop)
    }

    /// Freezes what the `chosen` nodes have in memory, at one position of the WAL. `None` if the host has stopped.
    fn checkpoint(
        &self,
        chosen: impl FnMut(&mut Node) -> bool,
    ) -> Result<Option<Checkpoint>, Self::Error> {
        let _wal = self.lock_wal()?;
        let checkpoint = self.lock_host().checkpoint(chosen);
        Ok(checkpoint)
    }

    /// Writes the records of all nodes to layers, and trims the WAL. Commits go on meanwhile.
    fn flush(&self) -> Result<(), Self::Error> {
        inject_bug!(SealedWithoutFlush => return Ok(()));
        let checkpoint = self.checkpoint(|_| true)?;
        Ok(checkpoint.map_or(Ok(()), Checkpoint::write)?)
    }
}

/// A host that one thread has to itself.
impl NodeServer for RefCell<&mut Host> {
    type Error = HostError;

    fn lock_host(&self) -> impl DerefMut<Target = Host> {
        std::cell::RefMut::map(self.borrow_mut(), |host| &mut **host)
    }

    fn lock_wal(&self) -> Result<impl Sized, HostError> {
        Ok(())
    }
}

/// Whether a message may bring the records that complete a range. They go to the WAL at once, because no garbage
/// collection may come between them and the pages that were stored before.
fn ends_transfer(message: &ToNode) -> bool {
    match message {
        ToNode::Hydrate { pages, .. } => {
            (pages.is_stored || pages.exports.is_empty()) && pages.next().is_none()
        }
        message => matches!(
            message,
            ToNode::Answer(..) | ToNode::Compared { .. } | ToNode::Replicate { .. }
        ),
    }
}
