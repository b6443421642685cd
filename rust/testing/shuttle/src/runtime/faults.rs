//! The parts of the injected faults that the commit path asks, and a stand-in for late delivery: nothing is late here.

use std::sync::Arc;

use aurora_redo::PgBatch;

use crate::node::Node;
use crate::volume::EmbeddedVolume;

#[path = "../../../../runtime/src/faults/dice.rs"]
pub(crate) mod dice;
#[path = "../../../../runtime/src/faults/fates.rs"]
pub(crate) mod fates;
#[path = "../../../../runtime/src/faults/gate.rs"]
pub(crate) mod gate;

pub(crate) mod late {
    #[derive(Default)]
    pub(crate) struct Late(());
}

impl EmbeddedVolume {
    pub(crate) fn comes_through(&self, node: &Node, _batch: &Arc<PgBatch>) -> bool {
        !node.gate.is_closed()
    }
}
