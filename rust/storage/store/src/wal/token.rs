//! Proof that an append is on disk. Only this crate can create one, so code that acknowledges a write before it is
//! durable does not compile [8].

use aurora_proto::{NodeId, Persisted};
use aurora_redo::PgId;

use crate::wal::Ticket;

/// Proof that a write has been synced to the WAL. It is issued for a [`Ticket`], which identifies a write that a copy
/// has accepted but not yet acknowledged.
#[derive(Debug, PartialEq, Eq)]
pub struct PersistedToken {
    node: NodeId,
    pg: PgId,
    number: u64,
}

impl PersistedToken {
    pub(crate) fn new(ticket: &Ticket) -> PersistedToken {
        PersistedToken {
            node: ticket.node,
            pg: ticket.pg,
            number: ticket.number,
        }
    }

    /// The node that issued the ticket.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The protection group of the copy.
    pub fn pg(&self) -> PgId {
        self.pg
    }
}

impl Persisted for PersistedToken {
    fn ticket(&self) -> u64 {
        self.number
    }
}
