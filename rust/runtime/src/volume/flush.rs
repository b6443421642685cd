//! From the hot log into layers, while commits go on.
//!
//! ```text
//!   under the device's `io`   where the log ends, the states of the copies, and what is in memory: all that is before has reached it
//!   beside commits            page stores --> delta layers; then the states
//!   at last                   what has to be known before, then the log gives up what is before
//! ```

use aurora_node::write_layers;
use aurora_proto::{NodeSet, Volume};
use aurora_store::{Position, StoreError};

use crate::error::Error;
use crate::sync::{planted, thread};
use crate::volume::EmbeddedVolume;
use crate::volume::log_device::Device;

impl EmbeddedVolume {
    /// Puts what the nodes of a device hold in memory into layers, then gives up that part of the log. `tell` hears of each node how
    /// many bytes it has written, or why it is lost; then `before_trim` does what is to be done while the log has everything.
    pub(crate) fn flush(
        &self,
        device: &Device,
        tell: &dyn Fn(Result<u64, StoreError>),
        before_trim: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let Some(position) = self.flush_nodes(device, tell)? else {
            return Ok(());
        };
        before_trim()?;
        let position = match planted("the log is trimmed to where it ends by now") {
            true => device.log().position(),
            false => position,
        };
        Ok(device.log().trim(position)?)
    }

    /// Gives the position in the log up to which everything is in layers; `None` where the log keeps it all the same, as too few nodes are left.
    fn flush_nodes(
        &self,
        device: &Device,
        tell: &dyn Fn(Result<u64, StoreError>),
    ) -> Result<Option<Position>, Error> {
        let mut nodes = self.living();
        nodes.retain(|node| device.nodes().contains(node.id()));
        let (position, (nodes, frozen)): (_, (Vec<_>, Vec<_>)) = {
            // Everything before a position that is read under this lock has reached the page stores. No record comes
            // meanwhile, so the nodes freeze the same ones.
            let _io = device.io_unless_stalled()?;
            // Copies hear of the VDL with the next batch, and of the last one never.
            let vdl = self.vdl();
            let frozen = nodes.iter().filter_map(|node| {
                node.with_state(|state| {
                    state.hear_vdl(vdl);
                    Some((node, state.freeze()?))
                })
            });
            (device.log().position(), frozen.unzip())
        };
        if planted("the log is trimmed before the layers are there") {
            device.log().trim(position)?;
            thread::yield_now();
        }
        let (mut blocked, mut failed, mut written) = (None, Vec::new(), NodeSet::EMPTY);
        for (node, flushed) in nodes.into_iter().zip(write_layers(&frozen)) {
            match flushed {
                Ok(bytes) => {
                    written.insert(node.id());
                    tell(Ok(bytes));
                }
                // The WAL keeps everything until the disk has room, or is no longer busy.
                Err(error) if node.may_flush_later(&error) => {
                    blocked = blocked.or(Some(error));
                }
                Err(error) => failed.push((node, error)),
            }
        }
        let unwritten = device.nodes().difference(written);
        device.set_unflushed(self.is_blocked_without(self.gone().union(unwritten)));
        let lost: NodeSet = failed.iter().map(|(node, _)| node.id()).collect();
        if self.is_blocked_without(self.gone().union(lost)) {
            // Too few would be left that have it elsewhere than in this log.
            return failed
                .pop()
                .map_or(Ok(None), |(_, error)| Err(error.into()));
        }
        for (node, error) in failed {
            // A node that cannot write its layers has lost them; its peers have theirs.
            self.lose(node, &error.to_string());
            tell(Err(error));
        }
        if let Some(error) = blocked {
            return Err(error.into());
        }
        Ok(Some(position))
    }
}
