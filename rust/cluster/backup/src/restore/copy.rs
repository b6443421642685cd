//! Copies one snapshot to another location, as an independent backup.

use std::collections::BTreeMap;

use aurora_control::backup::{BadTarget, RestoreAt, RestoreObjects};
use aurora_proto::Manifest;

use super::catalog::{Catalog, RestorePlan};
use super::download::Content;
use super::histories;
use crate::error::{Error, Result};
use crate::format::manifest::{
    BackupManifest, EraEntry, FormatObject, ObjectEntry, Restorable, SnapshotEntry, manifest_name,
};
use crate::format::pack::{CHUNK_BYTES, Key, Packer, pack, random_id};
use crate::object_store::{BackupStore, ObjectStoreError, ObjectStoreFault};
use crate::objects::{StepError, StepResult, at, begin, check_format, ended_early, newest};
use crate::options::BackupOptions;
use crate::task::{RestoreProgress, Task, run_with_progress};

/// Copies a snapshot to another location, repacking its objects with that location's key. An interrupted copy is not a
/// valid backup, and can be repeated.
///
/// # Errors
/// [`Error::Target`]; [`Error::Backup`] if the source cannot be read or the target already holds a backup;
/// [`Error::Interrupted`].
pub fn copy_snapshot(
    from: &BackupOptions,
    name: &str,
    to: &BackupOptions,
    watch: &dyn Fn(RestoreProgress) -> bool,
) -> Result<RestorePlan> {
    to.check()?;
    let (source, target) = (
        from.open_store_with_long_retries(false)?,
        to.open_store_with_long_retries(true)?,
    );
    let (from, mut to) = (from.bound_to(&source), to.bound_to(&target));
    run_with_progress(&[&source, &target], watch, |task| {
        // Pass 0 as the current time, which a snapshot lookup does not use.
        let (catalog, found) = histories::find_only(&from, &RestoreAt::Snapshot(name.into()), 0)?;
        let plan = catalog.plan(&found)?;
        task.expect(plan.objects.iter().map(|object| object.bytes).sum());
        // The copy of an encrypted backup is never plain. Without a key of its own, it keeps the source's.
        let mut wrapped_keys = Vec::new();
        let settings = &catalog.manifest.volume.config;
        if to.key.is_none() {
            to.key.clone_from(&from.key);
            if settings.contains_key(Manifest::ENCRYPTION_KEY) {
                wrapped_keys =
                    crate::wrapped_keys::read_all(&*source).map_err(|it| it.of(&from))?;
            }
        }
        let copy = SnapshotCopy {
            wrapped_keys,
            catalog: &catalog,
            to: &to,
            store: &*target,
            task,
        };
        copy.copy_objects(name, &catalog.wanted(&found)?, &plan)
            .map_err(|failed| failed.of(&to))?;
        Ok(plan)
    })
}

struct SnapshotCopy<'a> {
    /// The key objects to copy, by name.
    wrapped_keys: Vec<(String, Vec<u8>)>,
    catalog: &'a Catalog,
    to: &'a BackupOptions,
    store: &'a dyn BackupStore,
    task: &'a Task,
}

impl SnapshotCopy<'_> {
    /// Writes the `format` object, then the data, and last the manifest, which makes the copy a valid backup.
    fn copy_objects(
        &self,
        name: &str,
        wanted: &RestoreObjects<'_>,
        plan: &RestorePlan,
    ) -> StepResult<()> {
        let format = FormatObject {
            encryption: self.to.key().map(|_| "aes-256-gcm".into()),
            key_check: self.to.key().map(Key::check),
            ..self.catalog.format.clone()
        };
        check_format(&begin(self.store, &format)?, &format)?;
        if let Some((found, _)) = newest(self.store, self.to)? {
            return Err(StepError::Refused(format!(
                "the location already holds a backup (manifest {}); choose an empty location",
                found.number
            )));
        }
        for (name, bytes) in &self.wrapped_keys {
            (self.store.put(name, bytes.clone(), false)).map_err(at(name))?;
        }
        let mut objects = BTreeMap::new();
        for object in &plan.objects {
            objects.insert(object.name.clone(), self.object(&object.name)?);
        }
        let manifest = self.manifest(name, wanted, plan, objects)?;
        let json = crate::format::manifest::encode(&manifest).map_err(std::io::Error::other)?;
        let name = manifest_name(manifest.number);
        let (object, _) = pack(&name, self.to.key(), &json)?;
        self.task.disable_cancellation()?;
        if let Err(error) = self.store.put(&name, object.clone(), true) {
            // An identical manifest counts as success: an earlier attempt wrote it, but its response was lost.
            if error.what != ObjectStoreFault::Exists || self.store.get(&name) != Ok(object) {
                return Err(at(&name)(error));
            }
        }
        // Remove the partial uploads of killed copies. The new backup is valid even if this fails.
        let _ = self.store.clear_unfinished("");
        Ok(())
    }

    fn object(&self, name: &str) -> StepResult<ObjectEntry> {
        let (packer, head) = Packer::new(name, self.to.key());
        let mut pieces = Pieces {
            content: Content::open(self.catalog, name, self.task)?,
            first: Some(head),
            packer: Some(packer),
            raw: Vec::new(),
            failed: None,
            packed: None,
        };
        let put = self.store.put_pieces(name, &mut || pieces.next());
        if let Some(failed) = pieces.failed {
            // Report a read failure with the source's URL, not the target's.
            return Err(StepError::Other(failed.of(&self.catalog.options)));
        }
        put.map_err(at(name))?;
        pieces.packed.ok_or_else(|| ended_early(name))
    }

    fn manifest(
        &self,
        name: &str,
        wanted: &RestoreObjects<'_>,
        plan: &RestorePlan,
        objects: BTreeMap<String, ObjectEntry>,
    ) -> StepResult<BackupManifest> {
        let source = &self.catalog.manifest;
        let named = |snapshot: &&SnapshotEntry| snapshot.name == name;
        let snapshot = source.snapshots.iter().find(named);
        let unknown = || Error::Target(BadTarget::UnknownSnapshot { name: name.into() });
        let snapshot = snapshot.ok_or_else(unknown)?;
        let (lsn, time_us) = (plan.lsn.0, plan.time_us);
        Ok(BackupManifest {
            number: 1,
            nonce: format!("{:016x}", random_id()?),
            epoch: source.epoch,
            // Use the snapshot's commit time as the write time, so that the copy does not claim to cover later times.
            written_us: time_us,
            retention_days: source.retention_days,
            eras: vec![EraEntry {
                history: snapshot.history.clone(),
                since_us: source.volume.created_us,
                until_us: None,
            }],
            snapshots: vec![snapshot.clone()],
            restorable: Restorable {
                from_lsn: lsn,
                from_us: time_us,
                lsn,
                time_us,
            },
            bases: vec![wanted.base.clone()],
            log: wanted.log.iter().map(|log| (*log).clone()).collect(),
            objects,
            ..BackupManifest::begin(source.cluster.clone(), source.volume.clone())
        })
    }
}

/// Streams one object from the source, and repacks it for the target.
struct Pieces<'a> {
    content: Content<'a>,
    first: Option<Vec<u8>>,
    packer: Option<Packer>,
    /// Content that has been read but does not fill a chunk yet.
    raw: Vec<u8>,
    failed: Option<StepError>,
    packed: Option<ObjectEntry>,
}

impl Pieces<'_> {
    fn next(&mut self) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        self.piece().map_err(|failed| {
            let stopped = ObjectStoreError::stopped(&failed);
            self.failed = Some(failed);
            stopped
        })
    }

    fn piece(&mut self) -> StepResult<Option<Vec<u8>>> {
        let Some(packer) = &mut self.packer else {
            return Ok(None);
        };
        let mut ended = false;
        while self.raw.len() < CHUNK_BYTES && !ended {
            match self.content.next()? {
                Some(raw) => self.raw.extend_from_slice(&raw),
                None => ended = true,
            }
        }
        let mut out = Vec::new();
        let mut from = 0;
        while self.raw.len() - from >= CHUNK_BYTES || (ended && from < self.raw.len()) {
            let upto = self.raw.len().min(from + CHUNK_BYTES);
            out.extend_from_slice(&packer.chunk(&self.raw[from..upto])?);
            from = upto;
        }
        self.raw.drain(..from);
        if ended && let Some(packer) = self.packer.take() {
            let (end, packed) = packer.finish();
            out.extend_from_slice(&end);
            self.packed = Some(packed);
        }
        Ok(Some(out))
    }
}
