//! Adds, drains and removes storage nodes while the cluster is open.
//!
//! ```text
//!   add      create an empty node, register it in a WAL, CAS the manifest [4]; copies then move to it (`rebalance`)
//!   drain    its copies move to other nodes of its zone
//!   remove   a node without copies leaves the manifest, and its directory is emptied
//! ```
//! A crash before the CAS of an add leaves a directory that is not in the manifest. Repeating the add clears that
//! directory.

use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_control::nodes::{with_drain, with_node, without_node};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::util::text::plural;
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet, VolumeState};
use aurora_store::{LogEntry, NodeIdentity};
use aurora_volume::meta::layout::{self, NodePlacement};
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::meta::mounts;
use aurora_volume::meta::path_overlap::{check_no_overlap, is_in_other_home};
use aurora_volume::meta::wal_layout;
use aurora_volume::options::NODES_MAX;
use aurora_volume::storage::site::{Site, identity};
use aurora_volume::volume::log_device::Device;
use parking_lot::MutexGuard;

use crate::repair::Repair;
use crate::repair::node_rebuild::failure;

/// The error of a node whose zone would not keep enough nodes for a group: two, or one full and one log-only node.
fn too_few_left(manifest: &Manifest, id: NodeId) -> Error {
    let expected = match manifest.tails().is_empty() {
        true => "a node whose zone keeps two other nodes",
        false => "a node whose zone keeps another node of the same kind",
    };
    let got = manifest.node(id).map(|info| info.path.clone());
    Error::invalid("node", expected, got.unwrap_or_default())
}

/// Validates the zone and the node count, and chooses the id of a new node.
fn new_id(manifest: &Manifest, node_placement: &NodePlacement) -> Result<NodeId> {
    let mut zones: Vec<&str> = manifest.nodes.iter().map(|info| info.az.as_str()).collect();
    zones.sort_unstable();
    zones.dedup();
    if !zones.contains(&node_placement.az.as_str()) {
        let expected = format!("one of {}", zones.join(", "));
        return Err(Error::invalid("az", &expected, node_placement.az.clone()));
    }
    let id = wal_layout::free_id(manifest).filter(|_| manifest.nodes.len() < NODES_MAX);
    let Some(id) = id else {
        let expected = format!("at most {NODES_MAX} nodes");
        return Err(Error::invalid("nodes", expected, manifest.nodes.len() + 1));
    };
    Ok(id)
}

impl Repair {
    /// Locks the manifest of an open cluster for a change. `call` names the operation in errors.
    pub(crate) fn open_meta(&self, call: &'static str) -> Result<MutexGuard<'_, Meta>> {
        self.storage.check_restored(call)?;
        let meta = self.storage.meta.lock();
        if self.storage.is_closed() || meta.manifest.state != VolumeState::Open {
            return Err(Error::Closed);
        }
        Ok(meta)
    }

    /// Looks a node up by its name or its directory.
    fn find_node(&self, name: &str) -> Result<NodeId> {
        let names = self.storage.names();
        let mut candidates = names.iter();
        let found = candidates.find(|(_, node)| node.name == name || node.path == name);
        found.map(|(id, _)| *id).ok_or_else(|| {
            let known: Vec<&str> = names.iter().map(|(_, node)| node.path.as_str()).collect();
            let expected = format!("the directory or address of a node ({})", known.join(", "));
            Error::invalid("node", &expected, name)
        })
    }

    pub(crate) fn add_node(
        &self,
        meta: &mut Meta,
        node_placement: &NodePlacement,
        run: &dyn Fn(&Arc<Device>) -> Result<()>,
    ) -> Result<NodeId> {
        if let Some(remote) = &self.storage.remote {
            let (id, address) = (
                new_id(&meta.manifest, node_placement)?,
                node_placement.path.to_string_lossy(),
            );
            meta.advance(remote.add_node(&meta.manifest, id, (&node_placement.az, &address))?)?;
            self.volume.set_tails(meta.manifest.tails());
            self.volume.set_listed_nodes(&meta.manifest.nodes);
            remote.adopt(&meta.manifest);
            self.storage
                .note_event("node added", &address, format!("to {}", node_placement.az));
            return Ok(id);
        }
        let site = self.storage.site();
        let info = self.new_info(&site, &meta.manifest, node_placement)?;
        let dir = layout::node_dir(&site.dir, &info);
        let joins = self.wal_to_join(&meta.manifest, &info)?;
        let next = with_node(&meta.manifest, info.clone());
        let tails = next.tails();
        let mut next = wal_layout::with_node(next, &info, joins.as_deref());
        mounts::note(&mut next, &*site.disk, &site.dir, NodeSet::one(info.id));
        let node = site.create_node(&next, &info)?;
        let is_new = joins.is_none();
        let device = match is_new {
            true => {
                let mut all = wal_layout::devices(&site.dir, &next).into_iter();
                let own = all.find(|wals| wals.all_nodes().contains(info.id));
                own.map(|wals| site.create_device(&next, wals))
                    .transpose()?
            }
            false => self.volume.devices().iter().find(|d| d.is_home).cloned(),
        };
        let device = device
            .ok_or_else(|| failure(&dir, "the WAL of its disk is not open; reopen the cluster"))?;
        if is_new {
            // With several devices, each needs its own writer thread. Start one for the existing devices too: while
            // there was only one, the leader of each group commit wrote to it directly.
            run(&device)?;
            self.volume.devices().iter().try_for_each(run)?;
        } else {
            let _io = device.io_unless_stalled()?;
            device.append_entries(&[LogEntry::NewIncarnation {
                node: info.id,
                incarnation: info.incarnation,
            }])?;
        }
        if let Err(error) = meta.advance(next) {
            if is_new {
                device.close();
            }
            return Err(error.into());
        }
        let (id, path) = (info.id, info.path.clone());
        self.volume.set_tails(tails);
        if let Some(wal) = joins {
            device.add(id, &site.dir.join(wal));
        }
        self.volume.add_node(Arc::new(node), &device);
        let detail = format!("to {}", info.az);
        self.storage.note_event("node added", &path, detail);
        Ok(id)
    }

    /// Returns the existing WAL that a new node should share, or `None` if it needs its own.
    fn wal_to_join(&self, manifest: &Manifest, info: &NodeInfo) -> Result<Option<PathBuf>> {
        let home = &self.storage.dir;
        let device = self.storage.disk.device_of(home);
        let is_at_home = device.at_path(home)? == info.device;
        let is_open = self.volume.devices().iter().any(|device| device.is_home);
        Ok(wal_layout::to_join(manifest, &info.az).filter(|_| is_at_home && is_open))
    }

    /// Prepares an empty directory for a new node, and returns its entry for the manifest.
    fn new_info(
        &self,
        site: &Site,
        manifest: &Manifest,
        node_placement: &NodePlacement,
    ) -> Result<NodeInfo> {
        let id = new_id(manifest, node_placement)?;
        let path = node_placement
            .path
            .to_str()
            .filter(|path| !path.is_empty() && !path.contains('\0'));
        let Some(path) = path else {
            return Err(Error::invalid(
                "path",
                "a path in UTF-8",
                format!("{:?}", node_placement.path),
            ));
        };
        let dir = site.dir.join(path);
        let io = |source| Error::io(&dir, source);
        let listed = manifest.nodes.iter().map(|info| Path::new(&info.path));
        let wals = wal_layout::home(&site.dir, manifest).map_or(Vec::new(), |home| home.places);
        let taken = listed.chain(wals.iter().map(|wal| wal.dir.as_path()));
        check_no_overlap("path", &site.dir, &node_placement.path, taken)?;
        layout::make_dir(&*site.disk, &dir).map_err(io)?;
        // Clears the remains of an interrupted add. The cluster's current nodes are recognised by their identity files,
        // because several paths may lead to one directory.
        let is_listed = |found| {
            manifest
                .nodes
                .iter()
                .any(|info| identity(manifest, info) == found)
        };
        let is_leftover =
            |found: NodeIdentity| found.cluster == manifest.cluster && !is_listed(found);
        if NodeIdentity::read(&*site.disk, &dir).is_ok_and(is_leftover)
            && !is_in_other_home(&site.dir, &dir)
            && !has_pages(site, &dir)
        {
            layout::clear_node(&*site.disk, &dir).map_err(io)?;
        }
        if !layout::contents(&*site.disk, &dir).map_err(io)?.is_empty() {
            return Err(Error::invalid("path", "an empty directory", dir.display()));
        }
        Ok(NodeInfo {
            id,
            az: node_placement.az.clone(),
            path: path.into(),
            device: site.disk.device_of(&dir).map_err(io)?,
            incarnation: 1,
        })
    }

    fn erase_node(&self, meta: &mut Meta, id: NodeId) -> Result<()> {
        let site = self.storage.site();
        let manifest = &meta.manifest;
        let Some(info) = manifest.node(id).cloned() else {
            return Ok(());
        };
        let next = wal_layout::without_node(without_node(manifest, id), &info);
        let tails = next.tails();
        match &self.storage.remote {
            Some(remote) => meta.advance(next).map(|()| remote.adopt(&meta.manifest))?,
            None => {
                let dirs = layout::manifest_replica_dirs(&site.dir, &next.nodes);
                meta.advance_to(next, dirs)?;
            }
        }
        self.volume.remove_node(id);
        self.volume.set_tails(tails);
        self.rebuilds.forget(id);
        self.catch_ups.forget(|_, node| node == id);
        self.storage
            .events
            .note("node removed", &info.path, None, None);
        // Ignore a failure to empty the directory. Its device is then missing or broken, and the files are no longer
        // needed.
        if self.storage.remote.is_none() {
            let _ = layout::clear_node(&*site.disk, &layout::node_dir(&site.dir, &info));
        }
        Ok(())
    }

    pub(crate) fn drain_node(&self, node: &str, undo: bool) -> Result<()> {
        let id = self.find_node(node)?;
        let _work = self.storage.lock_maintenance()?;
        let mut meta = self.open_meta("drain_node")?;
        let manifest = &meta.manifest;
        if manifest.draining().contains(id) != undo {
            return Ok(());
        }
        let next = with_drain(manifest, id, !undo).ok_or_else(|| too_few_left(manifest, id))?;
        meta.advance(next)?;
        let holds = meta.manifest.pgs.iter().any(|pg| pg.holds(id));
        let what = if undo {
            "node drain cancelled"
        } else {
            "node drain started"
        };
        let events = &self.storage.events;
        events.note(what, &self.volume.path_of(id), None, None);
        if !undo && !holds {
            self.report_drained(id);
        }
        drop(meta);
        self.storage.background.wake();
        Ok(())
    }

    pub(crate) fn remove_node(&self, node: &str) -> Result<()> {
        let id = self.find_node(node)?;
        let _work = self.storage.lock_maintenance()?;
        let mut meta = self.open_meta("remove_node")?;
        let copies = meta.manifest.pgs.iter().filter(|pg| pg.holds(id)).count();
        if copies > 0 {
            let groups = plural(copies, "protection group");
            return Err(Error::unavailable(
                "node",
                format!("node {node} still has copies of {groups}; call drain_node() first"),
                "a node without copies",
                format!("{node}, which has copies of {groups}"),
            ));
        }
        if self.storage.is_hung(id) {
            // Reject the removal of a hung node, because its WAL cannot be closed in the middle of a write.
            let got = format!("{node}, which is unresponsive");
            let expected = "a node whose disk is responsive or gone";
            let fault =
                format!("node {node} is unresponsive; retry when its disk responds or is gone");
            return Err(Error::unavailable("node", fault, expected, got));
        }
        if with_drain(&meta.manifest, id, true).is_none() {
            return Err(too_few_left(&meta.manifest, id));
        }
        self.erase_node(&mut meta, id)
    }
}

/// Whether a directory has layers or blobs. If so, it must not be cleared: it may belong to a file-level copy of this
/// cluster, which has the same cluster id.
fn has_pages(site: &Site, dir: &Path) -> bool {
    ["layers", "blobs"].into_iter().any(|folder| {
        let names = site.disk.list(&dir.join(folder));
        names.map_or_else(|error| error.kind() != NotFound, |names| !names.is_empty())
    })
}
