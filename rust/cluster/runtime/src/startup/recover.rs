//! Runs a [`VolumeRecovery`] over the nodes of this process: reads their directories, creates the lost ones, and writes
//! its manifests.
//!
//! ```text
//!   1. survey      read the WALs and open the nodes           5 of 6 nodes are found, in epoch 7
//!   2. CAS         write a "recovering" manifest              epoch 8; the lost node is recreated empty
//!   3. fence       each copy promises the epoch and reports   SCLs 110, 110, 100, 100, 90
//!   4. plan        cut the log at the last complete MTR       it ends at 105, so VDL = 105
//!   5. replicate   copy records until a write quorum has it   two more copies reach 105
//!   6. CAS         write the "open" manifest, and install it  106 to 110 are not in the new timeline
//! ```
//! No redo is replayed into pages, so the duration does not depend on the age or size of the volume [13].

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aurora_backup::{record_salvage, record_writer_end};
use aurora_coordinator::Send;
use aurora_coordinator::servers::{
    ANSWER_LIMIT, Fleet, Occupant, Outbox, Refusal, Remedy, Step, VolumeRecovery,
};
use aurora_node::ToInstance;
use aurora_node::wire::Request;
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, MetaStore, NodeInfo, NodeSet, Plan, RecoveryError};
use aurora_volume::meta::manifest_store::{DirMetaStore, ManifestStore};
use aurora_volume::meta::wal_layout::WalMode;
use aurora_volume::meta::{layout, mounts};
use aurora_volume::node::Node;
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::site::{BYTES_IN_FLIGHT_MAX, Site};
use aurora_volume::storage::stale_copy;
use aurora_volume::volume::log_device::{device_of, join_hosts};

use crate::repair::empty_node::{create_empty_node, is_rebuildable};
use crate::startup::absent;
use crate::startup::delivery::Delivery;
use crate::startup::loss::{
    AcceptedLosses, is_read_quorum, missing_commit, no_read_quorum_error, note_salvage, refused,
    too_few,
};
use crate::startup::open::Opened;
use crate::startup::survey::{check_pages, dry_run, ids, review, survey};
use crate::startup::wals::{self, OpenWals};

/// Recovers a cluster, or opens it read-only if too few copies are left to write.
pub(crate) fn recover(
    mut site: Site,
    meta: DirMetaStore,
    manifest: Manifest,
    options: &OpenOptions,
) -> Result<Opened> {
    let mut logs = wals::open_all(&mut site, &manifest)?;
    let mut found = survey(&site, &manifest, &logs)?;
    wals::check_write_errors(&mut logs, &manifest, ids(&found))?;
    let too_few_copies = !is_read_quorum(&manifest, ids(&found));
    if too_few_copies {
        let loss = no_read_quorum_error(&site, &manifest, &logs, ids(&found));
        if !options.salvage {
            return Err(loss);
        }
        drop(found);
        wals::salvage(&mut logs);
        found = survey(&site, &manifest, &logs)?;
        note_salvage(&mut site, &loss);
    }
    let mut local = LocalRecovery {
        site,
        meta,
        stored: manifest.clone(),
        found: manifest,
        logs,
        consent: AcceptedLosses {
            too_few_copies,
            fewer_commits: options.salvage,
        },
        nodes: Delivery::default(),
        lost: NodeSet::EMPTY,
        rebuilt: NodeSet::EMPTY,
        doubtful: NodeSet::EMPTY,
    };
    if options.read_only {
        local.nodes.nodes = found;
        return local.open_for_reading("it was opened with read_only=True".into());
    }
    local.take_stock(found)?;
    local.run(options.wal)
}

struct LocalRecovery {
    site: Site,
    meta: DirMetaStore,
    /// The manifest as it was found, and the one that was written last.
    found: Manifest,
    stored: Manifest,
    /// The WALs, until the devices have them.
    logs: Vec<OpenWals>,
    consent: AcceptedLosses,
    nodes: Delivery,
    /// The nodes that may be rebuilt, and those that were.
    lost: NodeSet,
    rebuilt: NodeSet,
    /// The nodes that may have lost the ends of their WALs.
    doubtful: NodeSet,
}

impl LocalRecovery {
    /// Decides which of the nodes take part, and which of the others may be rebuilt.
    fn take_stock(&mut self, found: Vec<Arc<Node>>) -> Result<()> {
        let (site, manifest) = (&self.site, &self.found);
        let found = review(site, manifest, found)?;
        let missing = manifest.nodes_in_groups().difference(ids(&found));
        self.doubtful = absent::possibly_truncated_nodes(site, manifest, missing);
        let is_lost = |info: &&NodeInfo| {
            !ids(&found).contains(info.id) && is_rebuildable(site, manifest, info, &found)
        };
        let lost = manifest.nodes.iter().filter(is_lost);
        self.lost = lost.map(|info| info.id).collect();
        self.nodes.nodes = found;
        Ok(())
    }

    fn fleet(&self) -> Fleet {
        Fleet::in_process(&self.found, |info| {
            match self.nodes.nodes.iter().find(|node| node.id() == info.id) {
                Some(node) => Occupant::Node(node.info.incarnation),
                None if self.lost.contains(info.id) => Occupant::Nothing,
                None => Occupant::Unknown,
            }
        })
    }

    fn run(mut self, wal: Option<WalMode>) -> Result<Opened> {
        // The wait for disks that are not mounted is over.
        let mut recovery = VolumeRecovery::new(Duration::ZERO, self.consent.fewer_commits);
        let (mut now, mut has_fenced) = (Duration::ZERO, false);
        loop {
            let mut out = Outbox::default();
            let step = match recovery.tick((now, 0), &self.stored, &self.fleet(), &mut out) {
                Ok(step) => step,
                Err(refusal) => return self.on_refusal(refusal),
            };
            match step {
                Step::Survey => {}
                Step::Claim { manifest, loss } => self.claim(*manifest, loss.is_some(), wal)?,
                Step::Wait if !out.requests.is_empty() => self.create_nodes(out.requests),
                Step::Route(_) => self.make_devices()?,
                Step::Wait if recovery.plan().is_some() => {
                    (self.nodes).run_jobs(&mut recovery, &self.stored, out.sends)?;
                }
                Step::Wait if !has_fenced => {
                    has_fenced = true;
                    self.fence(&mut recovery, out.sends)?;
                }
                // A node that has not answered never will, so every timeout may pass at once.
                Step::Wait => now += ANSWER_LIMIT,
                Step::Open {
                    manifest,
                    opener,
                    loss,
                } => return self.open(*manifest, opener.plan().ok_or(Error::Closed)?, loss),
            }
        }
    }

    /// Writes the manifest of the next epoch. A rejected open has changed no file before this.
    fn claim(
        &mut self,
        mut recovering: Manifest,
        is_salvage: bool,
        wal: Option<WalMode>,
    ) -> Result<()> {
        check_pages(&self.found, &self.nodes.nodes)?;
        // The review may have taken a node out of the read quorum that the survey found.
        if is_salvage && !std::mem::replace(&mut self.consent.too_few_copies, true) {
            note_salvage(
                &mut self.site,
                &too_few(&self.found, ids(&self.nodes.nodes)),
            );
        }
        for location in self.meta.replicas_missing(&self.found) {
            let fault = "its copy of the manifest was missing or damaged";
            self.site.note("manifest repaired", &location, fault);
        }
        if self.consent.too_few_copies {
            record_salvage(&mut recovering);
        }
        wals::prepare(&mut self.site, &mut recovering, &mut self.logs, wal)?;
        self.meta.cas(self.stored.version, &recovering)?;
        wals::remove_unused(&self.site, &recovering);
        self.stored = recovering;
        Ok(())
    }

    /// Creates empty nodes in the place of lost ones. A broken or full disk only leaves its nodes out.
    fn create_nodes(&mut self, requests: Vec<(String, Request)>) {
        for (_, request) in requests {
            if let Request::Assign {
                identity, manifest, ..
            } = request
                && let Some(info) = manifest.node(identity.node)
            {
                self.lost.remove(info.id);
                match create_empty_node(&self.site, &self.stored, info) {
                    Ok(node) => {
                        self.nodes.nodes.push(Arc::new(node));
                        self.rebuilt.insert(info.id);
                    }
                    Err(error) => self.nodes.failed = Some(error),
                }
            }
        }
        self.nodes.nodes.sort_by_key(|node| node.id());
    }

    /// Repairs or creates the WALs, and gives each its nodes.
    fn make_devices(&mut self) -> Result<()> {
        let Delivery { nodes, devices, .. } = &mut self.nodes;
        let rebuilt = nodes.iter().filter(|it| self.rebuilt.contains(it.id()));
        let dir_of = |node: &Arc<Node>| layout::node_dir(&self.site.dir, &node.info);
        let dirs: Vec<PathBuf> = rebuilt.map(dir_of).collect();
        for dir in &dirs {
            let fault = "its files were missing or damaged when the cluster was opened";
            self.site.note("node lost", dir, fault);
        }
        let logs = std::mem::take(&mut self.logs);
        *devices = wals::make_devices(&mut self.site, &self.stored, logs, &dirs)?;
        (nodes.iter())
            .filter(|node| device_of(devices, node.id()).is_none())
            .for_each(|node| _ = node.mark_lost("its WAL is missing"));
        join_hosts(nodes, devices);
        (devices.iter()).for_each(|device| device.host.lock().configure(&self.stored));
        Ok(())
    }

    fn fence(&mut self, recovery: &mut VolumeRecovery, fences: Vec<Send>) -> Result<()> {
        for mut reply in (self.nodes).fence((self.stored.epoch, fences), self.rebuilt)? {
            if let ToInstance::Inventory { is_doubtful, .. } = &mut reply.message {
                *is_doubtful |= self.doubtful.contains(reply.node);
            }
            recovery.on_reply(reply);
        }
        Ok(())
    }

    /// Writes the manifest that ends the recovery, and installs it on the nodes.
    fn open(mut self, mut opened: Manifest, plan: &Plan, loss: Option<Refusal>) -> Result<Opened> {
        let (site, living) = (&mut self.site, ids(&self.nodes.nodes));
        let mut has_lost = self.consent.check_closed(site, &self.found, plan.vdl())?;
        if let Some(Refusal::Log(error)) = loss.filter(|_| !has_lost) {
            note_salvage(site, &missing_commit(&error));
            has_lost = true;
        }
        stale_copy::note_opened(&mut opened, &site.dir, &self.nodes.devices, living);
        mounts::note(&mut opened, &*site.disk, &site.dir, living);
        record_writer_end(&mut opened, &self.found, plan.vdl());
        if has_lost {
            record_salvage(&mut opened);
        }
        self.meta.cas(self.stored.version, &opened)?;
        self.nodes.install(&opened)?;
        self.stored = opened;
        Ok(Opened {
            jobs: plan.open_jobs().copied().collect(),
            ..self.into_opened(plan)
        })
    }

    /// Opens the cluster read-only if all its data is there, and otherwise names the fault.
    fn on_refusal(mut self, refusal: Refusal) -> Result<Opened> {
        let living = ids(&self.nodes.nodes).difference(self.rebuilt);
        let too_few = too_few(&self.stored, living);
        if let Some(error) = self.nodes.failed.take() {
            return Err(error);
        }
        Err(match refusal {
            Refusal::NoQuorum(_, Remedy::Restore) => too_few,
            Refusal::NoQuorum(_, Remedy::Salvage) if !self.consent.too_few_copies => too_few,
            Refusal::NoQuorum(..) => return self.open_for_reading(too_few.to_string()),
            Refusal::Log(error @ RecoveryError::MissingCommit { .. }) => {
                // If the directory ends before its last close, this names that cause.
                self.plan_for_reading()?;
                missing_commit(&error)
            }
            Refusal::Log(error) => refused(&self.stored, living, error),
            other => Error::corrupt(format!("the recovery has ended: {other:?}")),
        })
    }

    /// The plan of a recovery with the nodes that were found intact. Nothing is fenced or written for it.
    fn plan_for_reading(&mut self) -> Result<Plan> {
        let mut intact = self.nodes.nodes.clone();
        intact.retain(|node| node.acknowledges() && !self.rebuilt.contains(node.id()));
        let recovering = match self.stored.epoch == self.found.epoch {
            true => self.found.recovering(),
            false => self.stored.clone(),
        };
        let plan = dry_run(&recovering, &intact, self.consent.too_few_copies)
            .map_err(|error| refused(&self.found, ids(&intact), error))?;
        (self.consent).check_closed(&mut self.site, &self.found, plan.vdl())?;
        if let Some(lsn) = plan
            .missing_commit()
            .filter(|_| !self.consent.fewer_commits)
        {
            let missing = plan.possibly_ahead();
            return Err(missing_commit(&RecoveryError::MissingCommit {
                lsn,
                missing,
            }));
        }
        Ok(plan)
    }

    /// Opens the cluster read-only. Another owner may open it afterwards.
    fn open_for_reading(mut self, reason: String) -> Result<Opened> {
        let plan = self.plan_for_reading()?;
        let logs = std::mem::take(&mut self.logs);
        (self.nodes.devices).extend(wals::devices_as_found(&self.stored, logs));
        Ok(Opened {
            read_only: Some(reason),
            ..self.into_opened(&plan)
        })
    }

    fn into_opened(self, plan: &Plan) -> Opened {
        let writer = plan.writer_start(&self.stored, BYTES_IN_FLIGHT_MAX);
        let (meta, Delivery { nodes, devices, .. }) = (ManifestStore::Dir(self.meta), self.nodes);
        Opened::new(self.site, meta, self.stored, writer, nodes, devices)
    }
}
