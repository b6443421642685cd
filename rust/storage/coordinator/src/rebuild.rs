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

/// The writer, its manifest and its nodes.
pub trait Rebuilder {
    /// A node that was created.
    type Node;
    /// A failure of the manifest's store or of a node.
    type Error;

    /// See `Writer::forget`.
    fn forget(&mut self, nodes: NodeSet) -> bool;
    /// Creates an empty node.
    fn create(&mut self, info: &NodeInfo) -> Result<Self::Node, Self::Error>;
    /// Writes `Manifest::renewed`.
    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), Self::Error>;
    /// Lets a node take part.
    fn join(&mut self, node: Self::Node);
    /// Hears that a node stays lost for now.
    fn on_failure(&mut self, _node: NodeId, _error: &Self::Error) {}
}

/// Rebuilds nodes as these `successors`. It does nothing while a write quorum of the others lacks something durable.
///
/// # Errors
/// The last failure. The other nodes are rebuilt all the same.
pub fn rebuild<V: Rebuilder>(volume: &mut V, successors: &[NodeInfo]) -> Result<(), V::Error> {
    let lost: NodeSet = successors.iter().map(|info| info.id).collect();
    let is_safe = !lost.is_empty() && volume.forget(lost);
    inject_bug!(RebuiltBeforeQuorum => let is_safe = true);
    if !is_safe {
        return Ok(());
    }
    let (mut infos, mut nodes, mut outcome) = (Vec::new(), Vec::new(), Ok(()));
    for info in successors {
        match volume.create(info) {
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
