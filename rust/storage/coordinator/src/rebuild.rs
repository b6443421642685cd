//! Puts empty nodes in the place of lost ones while the writer commits.
//!
//! ```text
//!   forget   nothing that the lost nodes have acknowledged counts any more [20]
//!   create   an empty node of the next incarnation
//!   CAS      the manifest names that incarnation [4]
//!   join     it gets what the others get, and is then filled like any copy that is behind
//! ```
//! A crash before the CAS leaves at most a node that the manifest does not know. After it, any read quorum still finds
//! everything, because a write quorum of the others had it at the first step [10].

use aurora_page::inject_bug;
use aurora_proto::{NodeId, NodeInfo, NodeSet};

use crate::servers::{NodeChange, Successor};

/// The writer, its manifest and its nodes.
pub trait Rebuilder {
    /// A node that was created.
    type Node;
    /// A failure of the manifest's store or of a node.
    type Error;

    /// See `Writer::forget`.
    fn forget(&mut self, nodes: NodeSet) -> bool;
    /// Creates an empty node.
    fn create(&mut self, successor: &Successor) -> Result<Self::Node, Self::Error>;
    /// Writes `Manifest::with_rebuilt_nodes`.
    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), Self::Error>;
    /// Lets a node take part.
    fn join(&mut self, node: Self::Node);
    /// Hears that a node stays lost for now.
    fn on_failure(&mut self, _node: NodeId, _error: &Self::Error) {}
    /// Hears that the manifest has a server's new address.
    fn on_moved(&mut self, _node: &NodeInfo) {}
    /// Has a writer on servers recover the volume.
    fn recover(&mut self) {}
}

/// Makes the first of these changes that is possible now. The others are stale after it.
pub fn change_nodes<V: Rebuilder>(volume: &mut V, changes: &[NodeChange]) -> Result<(), V::Error> {
    for change in changes {
        match change {
            NodeChange::Moved(node) => {
                volume.record(std::slice::from_ref(node))?;
                volume.on_moved(node);
            }
            NodeChange::Replaced(successors) => {
                if !rebuild(volume, successors)? {
                    continue;
                }
            }
            NodeChange::Recovery => volume.recover(),
        }
        break;
    }
    Ok(())
}

/// Rebuilds nodes as these `successors`. Returns false, and does nothing, while a write quorum of the others lacks something durable.
///
/// # Errors
/// The last failure. The other nodes are rebuilt all the same.
fn rebuild<V: Rebuilder>(volume: &mut V, successors: &[Successor]) -> Result<bool, V::Error> {
    let lost: NodeSet = successors.iter().map(|it| it.node.id).collect();
    let is_safe = volume.forget(lost);
    inject_bug!(RebuiltBeforeQuorum => let is_safe = true);
    if !is_safe {
        return Ok(false);
    }
    let (mut infos, mut nodes, mut outcome) = (Vec::new(), Vec::new(), Ok(true));
    for successor @ Successor { node: info, .. } in successors {
        match volume.create(successor) {
            Ok(node) => {
                infos.push(info.clone());
                nodes.push(node);
            }
            Err(error) => {
                volume.on_failure(info.id, &error);
                outcome = Err(error);
            }
        }
    }
    // It does not matter whether a CAS that failed was applied, because the others have everything.
    if !infos.is_empty()
        && let Err(error) = volume.record(&infos)
    {
        (infos.iter()).for_each(|info| volume.on_failure(info.id, &error));
        return Err(error);
    }
    nodes.into_iter().for_each(|node| volume.join(node));
    outcome
}
