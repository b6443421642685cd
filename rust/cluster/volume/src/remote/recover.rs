//! Runs a [`VolumeRecovery`]: writes its manifests to etcd, and puts its refusals into words.

use std::time::Instant;

use aurora_backup::record_salvage;
use aurora_coordinator::servers::{Refusal, Remedy, Step, VolumeRecovery};
use aurora_node::Caller;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_proto::{
    Manifest, Membership, MetaStore, NodeInfo, NodeSet, RecoveryError, WriterStart,
};

use crate::meta::etcd_store::recovery_hint;
use crate::meta::manifest_store::Meta;
use crate::remote::client::Routes;
use crate::remote::{Phase, Remote};

/// The advice that error messages give when too few nodes respond.
const START_NODES_HINT: &str = "start these nodes; if half of all nodes are left, an empty node in the zone of a missing one will do";
const START_OR_SALVAGE_HINT: &str = "start these nodes, or restore a backup; as a last resort, start an empty node in the zone of \
                                each and open with salvage=True, which may lose the newest commits";
const START_OR_ACCEPT_HINT: &str = "start these nodes, or restore a backup; as a last resort, open with salvage=True, which loses commits";
const START_OR_RESTORE_HINT: &str =
    "no node with the pages answers; start these nodes, or restore a backup";

impl Remote {
    /// Fences the last writer and opens the volume under a new epoch, rebuilding lost nodes as needed.
    ///
    /// With `salvage`, the recovery does not wait for absent nodes. It proceeds even without a read quorum, or with
    /// nodes that are known to lack commits. The callback then receives the error that describes the possible data
    /// loss.
    pub fn recover(
        &self,
        meta: &mut Meta,
        in_flight_max: u64,
        salvage: Option<&mut dyn FnMut(Error)>,
    ) -> Result<WriterStart> {
        let recovery = VolumeRecovery::new(self.recovery_wait, salvage.is_some());
        *self.phase.lock() = Phase::Recovering(recovery.into());
        self.backoff.note_activity();
        let start = self.run_recovery(meta, in_flight_max, salvage);
        *self.phase.lock() = Phase::Idle;
        start
    }

    fn run_recovery(
        &self,
        meta: &mut Meta,
        in_flight_max: u64,
        mut salvage: Option<&mut dyn FnMut(Error)>,
    ) -> Result<WriterStart> {
        let (begun, mut routed) = (Instant::now(), None);
        let mut accept = |loss: Option<Error>, manifest: &mut Manifest| {
            if let Some((loss, accept)) = loss.zip(salvage.as_mut()) {
                record_salvage(manifest);
                accept(loss);
            }
        };
        loop {
            let step = self.drive(|_, phase, out| {
                let Phase::Recovering(recovery) = phase else {
                    return Some(None);
                };
                let (now, stored) = ((begun.elapsed(), wall_us().unsigned_abs()), &meta.manifest);
                match recovery.tick(now, stored, &self.fleet_of(stored), out) {
                    Ok(Step::Wait) => None,
                    step => Some(Some(step)),
                }
            })?;
            let explain =
                |refusal| self.explain(routed.as_deref().unwrap_or(&meta.manifest), refusal);
            match step.ok_or(Error::Closed)?.map_err(explain)? {
                Step::Wait => {}
                Step::Survey => {
                    self.list_servers()?;
                    routed = None;
                }
                Step::Claim { mut manifest, loss } => {
                    accept(loss.map(explain), &mut manifest);
                    self.replicate_manifest(&meta.manifest);
                    meta.advance(*manifest)?;
                }
                Step::Route(manifest) => {
                    let nodes = self.routes_of(&manifest).into();
                    *self.client.routes.write() = Routes {
                        caller: Caller {
                            instance: self.instance,
                            stamp: 0,
                        },
                        nodes,
                        unavailable: NodeSet::EMPTY,
                    };
                    routed = Some(manifest);
                }
                Step::Open {
                    mut manifest,
                    opener,
                    loss,
                } => {
                    accept(loss.map(explain), &mut manifest);
                    meta.advance(*manifest)?;
                    let plan = opener.plan().ok_or(Error::Closed)?;
                    return Ok(plan.writer_start(&meta.manifest, in_flight_max));
                }
            }
        }
    }

    fn explain(&self, manifest: &Manifest, refusal: Refusal) -> Error {
        match refusal {
            Refusal::Outdated => self.outdated(),
            Refusal::Fenced(by) => Error::Fenced { by },
            Refusal::NoQuorum(alive, remedy) => {
                let hint = match remedy {
                    Remedy::Spares => START_NODES_HINT,
                    Remedy::Salvage => START_OR_SALVAGE_HINT,
                    Remedy::Restore => START_OR_RESTORE_HINT,
                };
                self.quorum_error(manifest, alive, hint)
            }
            Refusal::NotCreated(fault) => self.not_created(fault),
            Refusal::Log(error @ RecoveryError::MissingCommit { missing, .. })
                if !missing.is_empty() =>
            {
                let hint = format!("{error}; {START_OR_ACCEPT_HINT}");
                let mut refusal = self.quorum_error(
                    manifest,
                    manifest.nodes_in_groups().difference(missing),
                    &hint,
                );
                if let Error::QuorumLost { have, need, .. } = &mut refusal {
                    *need = (*need).max(*have + 1);
                }
                refusal
            }
            Refusal::Log(error @ RecoveryError::MissingCommit { .. }) => Error::corrupt(format!(
                "{error}; restore a backup, or pass salvage=True to open what is left"
            )),
            Refusal::Log(error) => Error::corrupt(error),
            Refusal::Manifest(error) => Error::corrupt(error),
            Refusal::Stalled => self.unavailable(
                "the nodes cannot copy records to each other; check the network between them",
            ),
        }
    }

    /// The error for a manifest that is older than one which a node has seen.
    fn outdated(&self) -> Error {
        // Take the reports before etcd is read, or a writer that is well could seem to be ahead of it.
        let fleet = self.fleet();
        match self.manifest_store().read_latest() {
            Err(error) => error.into(),
            Ok(Some(stored)) if !fleet.is_ahead_of(&stored) => Error::Fenced { by: stored.epoch },
            Ok(_) => Error::corrupt(format!(
                "{}: etcd has an older manifest than the storage nodes have seen, as after a restore from a snapshot; \
                 nothing was changed; {}",
                self.url(),
                recovery_hint(self.url())
            )),
        }
    }

    fn quorum_error(&self, manifest: &Manifest, alive: NodeSet, hint: &str) -> Error {
        let describe = |info: &NodeInfo| match self.endpoint(&info.path).fault() {
            Some(fault) => format!("{} ({fault})", info.path),
            None => info.path.clone(),
        };
        let groups = manifest.pgs.iter().map(Membership::nodes);
        let worst = groups.max_by_key(|nodes| nodes.difference(alive).len());
        let worst = worst.unwrap_or_default();
        // List the missing nodes of an excluded zone too. They do not count towards the quorum, but a salvage must
        // replace them.
        let is_missing = |info: &&NodeInfo| worst.difference(alive).contains(info.id);
        let (missing, counted) = (
            manifest.nodes.iter().filter(is_missing),
            worst.difference(manifest.excluded_nodes()),
        );
        let of = counted.len();
        Error::QuorumLost {
            have: counted.intersection(alive).len(),
            of,
            need: of / 2 + 1,
            missing: missing.map(describe).collect(),
            hint: hint.into(),
        }
    }
}
