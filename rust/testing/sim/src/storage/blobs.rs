//! The writer's side of bulk loads, and the checkers of blobs and the records that refer to them.
//!
//! 1. The client compresses all parts of a blob and issues `Request::Store`.
//! 2. The writer resends `PutBlob` to the group until a write quorum has replied `BlobStored`.
//! 3. The client calls `load_stored`, which logs the references.

use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_coordinator::{Send, Upload};
use aurora_node::reference;
use aurora_proto::{NodeId, NodeSet};
use aurora_redo::{BlobId, PgId, Record};
use aurora_store::StoreError;

use crate::database::TaskId;
use crate::database::session::{Response, Session};
use crate::env::net::InstanceId;
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::writer::instance::Writing;

/// The interval at which a blob is resent to copies that have not answered.
const UPLOAD_RETRY_US: u64 = 100_000;
/// The timeout for reaching a write quorum, after which the load is aborted.
const STORE_US_MAX: u64 = 6_000_000;
/// The number of references sampled in each check.
const SAMPLE: usize = 4;

/// A blob upload that a write quorum has not acknowledged yet.
#[derive(Debug)]
pub(crate) struct PendingUpload {
    pub(crate) task: TaskId,
    pub(crate) ticket: u64,
    pub(crate) session: Rc<Session>,
    pub(crate) upload: Upload,
    pub(crate) began_us: u64,
}

impl Simulation {
    fn pending_upload(&self, ticket: u64) -> Option<&PendingUpload> {
        self.database.as_ref()?.stores.get(&ticket)
    }

    /// Sends a blob to every copy that has not answered yet.
    pub(crate) fn store_blob(&mut self, ticket: u64) {
        let Some(storing) = self.pending_upload(ticket) else {
            return;
        };
        let from = storing.session.id;
        match self.pending_blob_requests(from, &storing.upload) {
            Some(sends) => self.send(from, sends),
            None => return self.end_store(ticket, Response::Done),
        }
        self.queue
            .after(UPLOAD_RETRY_US, Event::RetryBlobUpload(ticket));
    }

    /// The requests that an upload still needs, or `None` once a write quorum has its blob.
    pub(crate) fn pending_blob_requests(
        &self,
        by: InstanceId,
        upload: &Upload,
    ) -> Option<Vec<Send>> {
        let instance = &self.instances[&by];
        let Some(writing) = instance.written() else {
            return Some(Vec::new());
        };
        let lacking = upload.lacking(&writing.roster, &writing.writer())?;
        let request = |node| (node, upload.request(instance.epoch));
        Some(lacking.iter().map(request).collect())
    }

    pub(crate) fn on_retry_blob_upload(&mut self, ticket: u64) {
        let Some(storing) = self.pending_upload(ticket) else {
            return;
        };
        if self.queue.now_us() - storing.began_us > STORE_US_MAX {
            return self.end_store(ticket, Response::Gone);
        }
        self.store_blob(ticket);
    }

    fn end_store(&mut self, ticket: u64, response: Response) {
        let storing = self
            .database
            .as_mut()
            .and_then(|database| database.stores.remove(&ticket));
        if let Some(PendingUpload { task, ticket, .. }) = storing {
            self.on_wake(task, ticket, response);
        }
    }

    /// Handles a copy's acknowledgement of a blob. Resumes the load once a write quorum has it.
    pub(crate) fn on_blob_stored(&mut self, to: InstanceId, from: (NodeId, u64), blob: BlobId) {
        let Some(database) = &mut self.database else {
            return self.on_load_stored(to, from, blob);
        };
        let mut stores = database.stores.values_mut();
        let Some(storing) = stores.find(|it| it.session.id == to && it.upload.blob.id == blob)
        else {
            return;
        };
        storing.upload.on_stored(from.0, from.1);
        let is_stored = |it: &Writing| storing.upload.lacking(&it.roster, &it.writer()).is_none();
        if self.instances[&to].written().is_some_and(is_stored) {
            let ticket = storing.ticket;
            self.count_if_moving(Occurrence::LoadWhileMoving);
            self.end_store(ticket, Response::Done);
        }
    }

    /// Checks that a write quorum acknowledged each blob before `records` referred to it. Returns the violation, if
    /// any.
    pub(crate) fn find_unstored_blob(&self, epoch: u64, records: &[Record]) -> Option<String> {
        let latest = self.meta.latest();
        // A superseded writer's records are not checked.
        if epoch != latest.epoch {
            return None;
        }
        let blobs: BTreeMap<BlobId, &Record> = records
            .iter()
            .filter_map(|record| Some((reference(record)?.0, record)))
            .collect();
        for (blob, record) in blobs {
            let pg = PgId((record.page.0 / self.config.segment_pages) as u32);
            let acked = self.machines.iter().flat_map(|machine| &machine.blobs);
            let stored: NodeSet = acked
                .filter(|(_, acked)| *acked == blob)
                .map(|(node, _)| *node)
                .collect();
            let membership = latest.membership(pg)?;
            if !membership
                .write_quorum()
                .satisfied(stored.union(self.data_loss_nodes))
            {
                let lsn = record.lsn;
                return Some(format!(
                    "[10] record {lsn} refers to blob {blob}, which only {stored} have"
                ));
            }
            if let Some(node) = stored
                .iter()
                .find(|node| self.has_deleted_blob(*node, blob))
            {
                let lsn = record.lsn;
                return Some(format!(
                    "[8] {node} acknowledged that it has blob {blob}, and has it no more when record {lsn} refers to it"
                ));
            }
        }
        None
    }

    /// Whether a healthy node has deleted a blob. A node must keep a blob from the current writer while the log record
    /// that refers to it may still arrive, that is, until that writer is superseded.
    fn has_deleted_blob(&self, node: NodeId, blob: BlobId) -> bool {
        let machine = &self.machines[self.home[&node]];
        let store = machine.node_store(node);
        let is_sound = machine.up && !self.data_loss_nodes.contains(node);
        is_sound && store.is_some_and(|store| store.is_alive() && !store.has_blob(blob))
    }

    /// Checks that a copy has the blob of every blob reference at or below its SCL. A full copy must be able to read
    /// the referenced page. A log-only copy must have the blob, unless it has discarded the record that refers to it.
    pub(crate) fn check_references(&mut self) {
        let latest = self.meta.latest();
        let floor = latest.collection_floor;
        let mut open: Vec<_> = self
            .model
            .references()
            .filter(|(lsn, ..)| {
                *lsn >= floor && latest.history.contains(crate::simulation::ORIGIN, *lsn)
            })
            .collect();
        // Keep a random sample. A run without bulk loads has no references and draws no random number here, so this
        // check does not change its sequence of faults.
        while open.len() > SAMPLE {
            open.swap_remove(self.fault_rng.index(open.len()));
        }
        for (lsn, page, blob) in open {
            let pg = PgId((page.0 / self.config.segment_pages) as u32);
            for machine in self.machines.iter().filter(|machine| machine.up) {
                for node in machine.nodes.values() {
                    let passed = node.copies.get(&pg).is_some_and(|copy| copy.scl() >= lsn);
                    let Some(store) = node.store.as_deref().filter(|store| store.is_alive()) else {
                        continue;
                    };
                    if !passed
                        || self.data_loss_nodes.contains(node.id)
                        || node.installed != latest.epoch
                    {
                        continue;
                    }
                    let is_tail = self.tails.contains(node.id);
                    let lacking = match is_tail {
                        true => (lsn > store.released(pg) && !store.has_blob(blob)).then_some(blob),
                        false => match store.materialise(page, lsn, &node.history) {
                            Err(StoreError::BlobMissing { blob, .. }) => Some(blob),
                            _ => None,
                        },
                    };
                    if let Some(blob) = lacking {
                        let (id, scl) = (node.id, node.copies[&pg].scl());
                        let who = if is_tail { "the tail " } else { "" };
                        let what = format!(
                            "[8] {who}{id} is complete to {scl}, beyond the reference {lsn} of page {page}, and lacks blob {blob}"
                        );
                        return self.fail(what);
                    }
                }
            }
        }
    }
}
