//! The parts of the injected faults that the commit path asks, and a stand-in for late delivery: nothing is late here.

use std::sync::Arc;

use aurora_redo::PgBatch;

use crate::node::Node;
use crate::volume::EmbeddedVolume;

pub(crate) mod delayed {
    #[derive(Default)]
    pub(crate) struct Late(());
}

impl EmbeddedVolume {
    pub(crate) fn comes_through(&self, node: &Node, _batch: &Arc<PgBatch>) -> bool {
        !node.gate.is_closed()
    }
}
