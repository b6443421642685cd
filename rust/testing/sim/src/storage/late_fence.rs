//! An injected bug: a copy answers a fence with its inventory first, and makes its promise when some more messages have come. What it
//! accepts in between, whoever recovers does not hear of.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::NodeId;
use aurora_redo::{History, PgId};

use crate::env::net::InstanceId;
use crate::storage::machine::{Machine, Out};
use crate::world::messages::ToInstance;

/// Messages that come to a machine between an inventory and its fence, while that bug is injected.
const UNFENCED_MESSAGES: u32 = 12;

/// A fence that was answered and is still to be made.
#[derive(Debug)]
pub struct Unfenced {
    messages: u32,
    to: (NodeId, InstanceId, PgId),
    epoch: u64,
    history: Arc<History>,
}

impl Machine {
    /// The injected bug of an inventory that is given first, and a promise that is made later.
    pub(crate) fn answer_unfenced(
        &mut self,
        (id, from, pg): (NodeId, InstanceId, PgId),
        epoch: u64,
        history: Arc<History>,
        outs: &mut Vec<Out>,
    ) {
        let copy = self.copy(id, pg);
        if copy.state().epoch <= epoch {
            let message = ToInstance::Inventory(copy.survey(epoch));
            outs.push(Out::Reply {
                to: from,
                node: id,
                message,
            });
        }
        self.unfenced.push(Unfenced {
            messages: UNFENCED_MESSAGES,
            to: (id, from, pg),
            epoch,
            history,
        });
    }

    /// Makes the promises that are due.
    pub(crate) fn fence_late(&mut self, outs: &mut Vec<Out>) {
        if self.unfenced.is_empty() {
            return;
        }
        let (due, later) = std::mem::take(&mut self.unfenced)
            .into_iter()
            .map(|unfenced| Unfenced {
                messages: unfenced.messages - 1,
                ..unfenced
            })
            .partition(|unfenced| unfenced.messages == 0);
        self.unfenced = later;
        let due: Vec<Unfenced> = due;
        for Unfenced {
            to: (id, from, pg),
            epoch,
            history,
            ..
        } in due
        {
            if self.alive(id).is_some() {
                self.on_fence((id, from, pg), epoch, &history, Lsn::NONE, outs);
            }
        }
    }
}
