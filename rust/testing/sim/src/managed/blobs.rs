//! Copies the blobs that a repair needs. A repair transfers records in chunks. As in production, the blobs that a chunk
//! refers to are copied first, from the node that supplies the chunk.

use aurora_node::{Out, ToNode};
use aurora_page::injected_bug::Bug;
use aurora_proto::NodeId;
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::simulation::Simulation;
use crate::simulation::messages::payload_bytes;

impl Simulation {
    /// Transfers the blobs that a copy needs for a chunk, and returns their size. If the source cannot supply one, the
    /// copy will reject the chunk.
    pub(super) fn transfer_blobs_for(
        &mut self,
        chunk: &ToNode,
        (pg, from, to): (PgId, NodeId, NodeId),
        writer: InstanceId,
    ) -> u64 {
        if self.config.has(InjectedBug::In(Bug::GossipWithoutBlob)) {
            return 0;
        }
        let (mut bytes, writer) = (0, self.caller(writer));
        for blob in chunk.blobs() {
            if self.store_of(to).is_none_or(|store| store.has_blob(blob)) {
                continue;
            }
            let asker = to;
            let want = ToNode::WantBlob { asker, pg, blob };
            let mut outs = self.machines[self.home[&from]].handle(from, writer, want);
            if let Some(Out::Peer { message, .. }) = outs.pop() {
                bytes += payload_bytes(&message);
                self.on_node_message(to, writer, message);
                self.count(self.blob_occurrence(pg, to));
            }
        }
        bytes
    }

    fn blob_occurrence(&self, pg: PgId, to: NodeId) -> Occurrence {
        let members = &self.meta.latest().pgs[pg.0 as usize];
        match members.moves().any(|(_, newcomer)| newcomer == to) {
            true => Occurrence::BlobMoved,
            false => Occurrence::BlobRepaired,
        }
    }
}
