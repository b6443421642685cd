//! Log-only copies (Aurora's tail segments), which drop records that all full copies have.

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_proto::NodeId;
use aurora_redo::{PgBatch, PgId};
use aurora_store::{LogEntry, NodeStore, StoreError};

use crate::host::Host;
use crate::host::log::{Accepted, Waiting, ticket};
use crate::message::Caller;

impl Host {
    pub(super) fn is_tail(&self, id: NodeId) -> bool {
        inject_bug!(TailPassesForFull => return false);
        self.tails.contains(id)
    }

    /// Above this LSN a node has kept every record of a group that it has received.
    pub fn records_from(&self, id: NodeId, pg: PgId) -> Lsn {
        let Some(node) = self.nodes.get(&id) else {
            return Lsn::NONE;
        };
        let (store, copy) = (node.store.as_deref(), node.copies.get(&pg));
        match copy.filter(|_| self.is_tail(id)) {
            Some(copy) => {
                let released = store.map_or(Lsn::NONE, |store| store.released(pg));
                copy.state().history.floor(released)
            }
            None => store.map_or(Lsn::NONE, NodeStore::floor),
        }
    }

    /// Marks a group's records up to an LSN as dropped, because the full copies have them.
    pub(super) fn release_group(
        &mut self,
        id: NodeId,
        pg: PgId,
        upto: Lsn,
    ) -> Result<(), StoreError> {
        let store = self.alive(id).and_then(|node| node.store.as_ref());
        store.map_or(Ok(()), |store| store.release_group(pg, upto))
    }

    /// Lets a log-only copy skip a range that all full copies have. `last` is the last record in it.
    pub fn skip(
        &mut self,
        (id, writer): (NodeId, Caller),
        (pg, after, upto): (PgId, Lsn, Lsn),
        (last, vdl): (Lsn, Lsn),
    ) -> Result<(), StoreError> {
        self.release_group(id, pg, last)?;
        let Some(node) = self.nodes.get_mut(&id) else {
            return Ok(());
        };
        let copy = node.copy(pg);
        copy.hear_vdl(vdl);
        let number = copy.hydrating(after, upto);
        let batch = PgBatch {
            pg,
            epoch: copy.state().epoch,
            vdl: Lsn::NONE,
            records: Vec::new(),
        };
        let reply = Some(writer);
        self.pending.push(Accepted {
            entry: LogEntry::batch(Arc::new(batch), [ticket(id, pg, number)]),
            waits: vec![Waiting::Range { reply }],
        });
        Ok(())
    }
}
