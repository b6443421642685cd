//! A device as a [`NodeServer`]: all that its nodes do apart from commits.

use std::cell::Cell;
use std::ops::DerefMut;

use aurora_node::{Caller, Group, Host, NodeServer, Out, ToNode};
use aurora_os::error::{Error, Result};
use aurora_store::{Appended, LogError};

use crate::node::Node;
use crate::volume::log_device::Device;

/// This is background work, so it gives up on a stalled disk instead of delaying the work for other nodes.
impl NodeServer for Device {
    type Error = Error;

    fn lock_host(&self) -> impl DerefMut<Target = Host> {
        self.host.lock()
    }

    fn lock_wal(&self) -> Result<impl Sized> {
        self.io_unless_stalled()
    }

    fn append(&self, group: &Group) -> Result<Appended, LogError> {
        self.append_entries(&group.entries)
    }

    fn shares_syncs(&self) -> bool {
        false
    }

    fn before_settling(&self) -> Result<()> {
        self.io_unless_stalled().map(drop)
    }
}

impl Device {
    /// Delivers a message to a node, and makes its effects durable.
    ///
    /// # Errors
    /// The node's failure. An ignored message is not an error.
    pub(crate) fn request(&self, node: &Node, message: ToNode) -> Result<Vec<Out>> {
        let has_logged = Cell::new(false);
        let check_wal = || {
            has_logged.set(true);
            self.check_takes_writes(node)
        };
        let outs = self.handle((node.id(), Caller::default()), message, check_wal)?;
        // Writes to the open files of a node succeed even after its directory was removed.
        if has_logged.get() && !node.is_alive() {
            return Err(Error::corrupt(format!("{} is gone", node.id())));
        }
        let check = |out| match out {
            Out::Failed(error) => Err(Error::from(error)),
            Out::Unreadable(error) => Err(error.into()),
            Out::Refused(why) | Out::Violation(why) => Err(Error::corrupt(why)),
            out => Ok(out),
        };
        outs.into_iter().map(check).collect()
    }

    /// Fails while earlier entries are waiting in memory because the disk is full. They must be written first, or a copy
    /// that waits for them could be marked as complete.
    fn check_takes_writes(&self, node: &Node) -> Result<()> {
        // A write to a hung disk would fail, and mark the whole WAL as failed.
        if node.reach.is_hung() {
            return Err(Error::io(&node.dir, std::io::ErrorKind::TimedOut.into()));
        }
        if self.has_held() {
            return Err(Error::DiskFull {
                path: node.dir.clone(),
                shortage: self.shortage(),
            });
        }
        Ok(())
    }
}
