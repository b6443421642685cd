//! Lets the coordinator change the membership of protection groups, in the cluster's writer, manifest and nodes.

use aurora_control::backfill::Holdings;
use aurora_control::moves::Step;
use aurora_coordinator::{Change, Groups};
use aurora_node::must_store_new_copy;
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, Membership, NodeId};
use aurora_redo::PgId;
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::volume::excluded_nodes_of;

use crate::repair::Repair;

/// The cluster while the manifest is locked.
pub(super) struct LockedCluster<'a> {
    pub(super) repair: &'a Repair,
    pub(super) meta: &'a mut Meta,
}

impl Repair {
    pub(crate) fn drop_copy(&self, pg: PgId, node: NodeId) {
        self.catch_ups.forget(|of, on| (of, on) == (pg, node));
        if let Some(node) = self.volume.node(node) {
            node.with_state(|state| state.leave(pg));
        }
    }
}

impl Groups for LockedCluster<'_> {
    type Error = Error;

    fn manifest(&self) -> &Manifest {
        &self.meta.manifest
    }

    fn advance(&mut self, next: Manifest) -> Result<()> {
        Ok(self.meta.advance(next)?)
    }

    fn prepare(&mut self, next: &[(PgId, Membership)]) -> bool {
        self.repair.volume.lock_writer().prepare_all(next)
    }

    fn set(&mut self, next: &[(PgId, Membership)]) {
        let volume = &self.repair.volume;
        let out = {
            let mut writer = volume.lock_writer();
            for (pg, membership) in next {
                writer.set_membership(*pg, membership.clone());
            }
            excluded_nodes_of(&writer)
        };
        volume.set_excluded(out);
        // Under the new membership, more records may have reached a quorum.
        volume.publish_vdl();
        volume.update_lost();
    }

    fn create_copy(&mut self, pg: PgId, node: NodeId) -> Result<()> {
        let volume = &self.repair.volume;
        // A missing target node is not an error. The move is reverted later, as for a node that is lost during it.
        let Some(node) = volume.node(node) else {
            return Ok(());
        };
        node.add_copy(pg);
        if must_store_new_copy(&node.store, pg) {
            self.repair.storage.write_states(&node)?;
        }
        Ok(())
    }

    fn drop_copy(&mut self, pg: PgId, node: NodeId) {
        self.repair.drop_copy(pg, node);
    }

    fn has_servers(&self) -> bool {
        self.repair.storage.remote.is_some()
    }

    fn admit(&mut self, copies: &[(PgId, NodeId)], version: u64) -> bool {
        let remote = self.repair.storage.remote.as_ref();
        remote.is_none_or(|remote| remote.admit(copies, version))
    }

    fn has_all(&self, pg: PgId, node: NodeId) -> bool {
        !self.repair.rebuilds.is_hydrating(node) && self.repair.storage.link.has_all(pg, node)
    }

    fn review(&mut self, steps: &mut Vec<Step>) {
        if !steps.is_empty() {
            let manifest = &self.meta.manifest;
            let available = &self.repair.storage.link.available_nodes(manifest);
            Holdings {
                manifest,
                available,
            }
            .retain_safe(steps);
        }
    }

    fn on_made(&mut self, change: &Change, before: &Manifest) {
        match change {
            Change::Moves(steps) => {
                (self.repair).report_moves(steps, [before, &self.meta.manifest])
            }
            Change::Zones(change) => self.repair.report_zones(change, before),
        }
    }
}
