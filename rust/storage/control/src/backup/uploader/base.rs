//! Base backups: uploads the layers and blobs of a set of nodes that together hold every protection group. The upload
//! runs concurrently with the rounds that upload the log.

use std::collections::BTreeSet;

use aurora_page::{Lsn, inject_bug, mark};
use aurora_redo::BlobId;

use super::Uploader;
use crate::backup::driver::{
    CapturedNode, ClusterState, Driver, Event, Failure, Fault, PutMode, Uploaded,
};
use crate::backup::manifest::{BackupManifest, BaseEntry, LAYER, ObjectEntry, PART, blob_name};
use crate::backup::{self as decide, NodeIncarnation};

/// A file to upload, with its object name.
pub struct BaseFile<Node, File> {
    name: String,
    content: Content<File>,
    node: Node,
    /// The file's manifest entry, if an earlier base or log range has uploaded it.
    known: Option<ObjectEntry>,
}

enum Content<File> {
    Layer(File),
    Blob(BlobId),
}

impl<D: Driver> Uploader<D> {
    /// Adds a finished base to `next`, and starts a new base if one is due.
    pub(super) async fn advance_base(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<(), D::Error> {
        if let Some(uploaded) = self.driver.finished_base() {
            self.end_base(uploaded, next)?;
        }
        if self.base.is_some() {
            return Ok(());
        }
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        let now_us = self.driver.now_us();
        let is_due =
            decide::needs_new_base(&bases, &ranges, &cluster.manifest, cluster.vdl, now_us);
        if is_due || self.driver.is_base_wanted() {
            let wanted = self.driver.begin_base();
            let begun = self.begin_base().await;
            begun.inspect_err(|_| self.driver.report(Event::BaseLost(wanted)))?;
        }
        Ok(())
    }

    fn end_base(
        &mut self,
        uploaded: Result<Uploaded, D::Error>,
        next: &mut BackupManifest,
    ) -> Result<(), D::Error> {
        let entry = self.base.take();
        match uploaded.inspect_err(|_| self.driver.report(Event::BaseLost(true))) {
            Ok(objects) => {
                next.objects.extend(objects);
                // Assign the id only now, because a manifest write that seemed to fail may have taken effect since, and
                // added another base.
                let id = next.bases.iter().map(|base| base.id).max().unwrap_or(0) + 1;
                next.bases
                    .extend(entry.map(|entry| BaseEntry { id, ..entry }));
                (self.swept, self.has_unlisted_base) = (false, true);
            }
            // Report a corrupt source file without failing the round, because nothing corrupt was uploaded. The node
            // repairs the file, and another node supplies the next base.
            Err(failed) if failed.fault() == Fault::CorruptSource => {
                self.driver.report(Event::CorruptSource(failed.to_string()));
            }
            Err(failed) => return Err(failed),
        }
        Ok(())
    }

    /// Captures the files of nodes that together hold every protection group, and starts their upload.
    async fn begin_base(&mut self) -> Result<(), D::Error> {
        let capture = self.driver.capture_base().await?;
        let nodes = || capture.nodes.iter();
        let incarnations: Vec<NodeIncarnation> =
            nodes().map(|it| D::node_incarnation(&it.node)).collect();
        let commits = nodes().filter_map(|it| it.floor_commit);
        let floor_commit = commits.max_by_key(|commit| commit.lsn);
        // List an abandoned timeline only if these nodes hold all of it.
        let histories = decide::known_histories(&capture.manifest, &incarnations);
        let (node, incarnation) = incarnations[0];
        let mut entry = BaseEntry {
            id: 0,
            node: node.0,
            incarnation,
            lsn: capture.vdl.0,
            time_us: capture.time_us,
            taken_us: self.driver.now_us(),
            floor: nodes().map(|it| it.floor).max().unwrap_or(Lsn::NONE).0,
            floor_commit: floor_commit.map(|c| (c.lsn.0, c.origin.0, c.time_us)),
            histories: histories.iter().map(Into::into).collect(),
            segments: capture.manifest.pgs.len() as u32,
            objects: Vec::new(),
            blobs: Vec::new(),
            tables: None,
        };
        let files = self.files(capture.nodes, &mut entry);
        self.driver.start_base(files)?;
        mark!("a base begins");
        self.base = Some(entry);
        Ok(())
    }

    /// Assigns an object name to each file of `nodes`, adds the names to `entry`, and returns the files to upload.
    fn files(
        &self,
        nodes: Vec<CapturedNode<D::Node, D::File>>,
        entry: &mut BaseEntry,
    ) -> Vec<BaseFile<D::Node, D::File>> {
        let (mut files, mut blobs) = (Vec::new(), BTreeSet::new());
        let kind = if nodes.len() == 1 { LAYER } else { PART };
        for sealed in nodes {
            let (id, incarnation) = D::node_incarnation(&sealed.node);
            let file_of = |name: String, content| BaseFile {
                known: self.known.objects.get(&name).cloned(),
                name,
                content,
                node: sealed.node.clone(),
            };
            for (name, footer_crc, layer) in sealed.layers {
                let name = name.replacen(LAYER, kind, 1);
                let name = format!("base/n{}-{incarnation}/{name}-{footer_crc:08x}", id.0);
                entry.objects.push(name.clone());
                files.push(file_of(name, Content::Layer(layer)));
            }
            for blob in sealed.blobs {
                // Upload each blob only once, although several nodes may hold it.
                if blobs.insert(blob_name(blob)) {
                    files.push(file_of(blob_name(blob), Content::Blob(blob)));
                }
            }
        }
        entry.blobs = blobs.into_iter().collect();
        files
    }
}

/// Uploads the files that the object store lacks. Returns manifest entries for all files, including those uploaded
/// earlier, because a manifest write that seemed to fail may have taken effect since the base began, and removed their
/// entries.
pub async fn upload_base<D: Driver>(
    driver: &D,
    files: Vec<BaseFile<D::Node, D::File>>,
) -> Result<Uploaded, D::Error> {
    let (mut objects, mut reused) = (Uploaded::new(), Uploaded::new());
    for BaseFile {
        name,
        content,
        node,
        known,
    } in files
    {
        if let Some(known) = known
            && is_intact_in_store(driver, &name, &known).await?
        {
            reused.insert(name, known);
            continue;
        }
        let (file, is_layer) = match content {
            Content::Layer(file) => (file, true),
            // If the blob was garbage collected meanwhile (a base does not pin it), this base fails and is retaken.
            Content::Blob(blob) => (driver.blob(&node, blob).await?, false),
        };
        let entry = match driver.stored_entry(&name, D::file_bytes(&file)).await? {
            Some(entry) => entry,
            None if is_layer => driver.put_layer(&name, &node, &file).await?,
            None => put_blob(driver, &name, &node, &file).await?,
        };
        objects.insert(name, entry);
    }
    driver.check_arrived(objects.iter())?;
    objects.append(&mut reused);
    Ok(objects)
}

/// Whether the store still has an object that the manifest lists. Without this check, an object deleted externally
/// would be missing from this and every later base, unnoticed until a restore.
///
/// The length is not enough: with encryption, a repeated upload that never reached a manifest leaves a different
/// SHA-256.
async fn is_intact_in_store<D: Driver>(
    driver: &D,
    name: &str,
    known: &ObjectEntry,
) -> Result<bool, D::Error> {
    let mut found = None;
    // Try twice, in case the response was corrupted in transit.
    for _ in 0..2 {
        found = driver.stored_entry(name, known.raw).await?;
        if found.as_ref() == Some(known) {
            return Ok(true);
        }
    }
    let describe = |object: &ObjectEntry| format!("sha-256 {}", object.sha256);
    let got = found.as_ref().map(describe);
    let got = got.unwrap_or("a missing or truncated object".into());
    let cause = format!("expected {}, got {got}", describe(known));
    driver.report(Event::Repaired(name, cause));
    Ok(false)
}

/// Uploads a blob and returns the entry of the stored object. A base and a log range may race to upload the same blob.
///
/// A complete object is never overwritten: with encryption every upload has different bytes, and a manifest may already
/// hold the first one's SHA-256.
pub(super) async fn put_blob<D: Driver>(
    driver: &D,
    name: &str,
    node: &D::Node,
    file: &D::File,
) -> Result<ObjectEntry, D::Error> {
    let (object, ours) = driver.pack_blob(name, node, file)?;
    let mode = PutMode::CreateOnly;
    mark!("a blob is sent to the backup");
    inject_bug!(BlobOverwritten => let mode = PutMode::Replace);
    match driver.put(name, object, mode).await {
        Err(error) if error.fault() == Fault::Exists => {}
        put => return put.map(|()| ours),
    }
    if let Some(entry) = driver.stored_entry(name, ours.raw).await? {
        return Ok(entry);
    }
    // The existing object is truncated, so no manifest lists it and it can be replaced.
    let (object, ours) = driver.pack_blob(name, node, file)?;
    driver.put(name, object, PutMode::Replace).await?;
    Ok(ours)
}
