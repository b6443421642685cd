//! A copy of one snapshot in another place: a backup of its own that holds that moment, and needs nothing of where it came from.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::catalog::{Catalog, RestoreAt, RestorePlan, Wanted};
use super::download::Content;
use super::format::{
    BackupManifest, EraEntry, FormatObject, ObjectEntry, Restorable, SnapshotEntry, manifest_name,
};
use super::objects::{Failed, at, begin, check_format, newest};
use super::pack::{CHUNK_BYTES, Packed, Packer, pack};
use super::place::{ObjectPlace, PlaceError, PlaceFault};
use super::watch::{Going, RestoreProgress, watched};
use super::{BackupOptions, no_backup};
use crate::cluster::Cluster;
use crate::cluster::create::random_u64;
use crate::error::Error;

impl Cluster {
    /// Copies a snapshot of this cluster to another place, once all of it is in the backup.
    ///
    /// # Errors
    /// [`Error::UnknownSnapshot`]; [`Error::Backup`] where it is not in the backup after `limit`; as [`copy_snapshot`].
    pub fn copy_snapshot(
        &self,
        name: &str,
        to: &BackupOptions,
        limit: Duration,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<RestorePlan, Error> {
        self.check_open()?;
        let shared = self.shared();
        let from = shared.options.backup.as_ref().ok_or_else(no_backup)?;
        let known = shared.manifest().snapshot(name).is_some();
        if !known {
            return Err(Error::UnknownSnapshot { name: name.into() });
        }
        let interrupt = || watch(RestoreProgress::default());
        // One that had this name before may still be there, or this one without what it has counted.
        let said = shared.said();
        shared.wait_backup(from, limit, &interrupt, |reached| {
            reached.said.has(said) && reached.snapshots.iter().any(|there| there == name)
        })?;
        copy_snapshot(from, name, to, watch)
    }
}

/// Copies a snapshot of a backup to another place, packed anew with the key of that. An interrupted copy is no backup yet, and can be
/// repeated.
///
/// # Errors
/// [`Error::UnknownSnapshot`]; [`Error::Backup`] where the source cannot be read, or a backup lies there already;
/// [`Error::Interrupted`].
pub fn copy_snapshot(
    from: &BackupOptions,
    name: &str,
    to: &BackupOptions,
    watch: &dyn Fn(RestoreProgress) -> bool,
) -> Result<RestorePlan, Error> {
    to.check()?;
    let (source, target) = (from.place(false)?, to.place(true)?);
    let placed = |options: &BackupOptions, place: &Arc<dyn ObjectPlace>| BackupOptions {
        place: Some(place.clone()),
        ..options.clone()
    };
    let (from, to) = (placed(from, &source), placed(to, &target));
    watched(&[&source, &target], watch, |going| {
        let catalog = Catalog::open(&from)?;
        let found = catalog.find(&RestoreAt::Snapshot(name.into()))?;
        let plan = catalog.plan(&found)?;
        going.expect(plan.objects.iter().map(|object| object.bytes).sum());
        let copy = Copy {
            catalog: &catalog,
            to: &to,
            place: &*target,
            going,
        };
        copy.all(name, &catalog.wanted(&found)?, &plan)
            .map_err(|failed| failed.of(&to))?;
        Ok(plan)
    })
}

struct Copy<'a> {
    catalog: &'a Catalog,
    to: &'a BackupOptions,
    place: &'a dyn ObjectPlace,
    going: &'a Going,
}

impl Copy<'_> {
    /// First whose it is, then what it consists of; the manifest makes a backup of it, last.
    fn all(&self, name: &str, wanted: &Wanted<'_>, plan: &RestorePlan) -> Result<(), Failed> {
        let format = FormatObject {
            encryption: self.to.key().map(|_| "aes-256-gcm".into()),
            key_check: self.to.key().map(super::Key::check),
            ..self.catalog.format.clone()
        };
        check_format(&begin(self.place, &format)?, &format)?;
        if let Some((found, _)) = newest(self.place, self.to)? {
            return Err(Failed::Refused(format!(
                "expected a place without a backup, found manifest {}",
                found.number
            )));
        }
        let mut objects = BTreeMap::new();
        for object in &plan.objects {
            objects.insert(object.name.clone(), self.object(&object.name)?);
        }
        let manifest = self.manifest(name, wanted, plan, objects)?;
        let json = serde_json::to_vec(&manifest).map_err(std::io::Error::other)?;
        let name = manifest_name(manifest.number);
        let (object, _) = pack(&name, self.to.key(), &json)?;
        self.going.settle()?;
        self.place.put(&name, object, true).map_err(at(&name))?;
        // What earlier copies have left that were killed. This one is a backup, whether that goes or not.
        let _ = self.place.clear_unfinished();
        Ok(())
    }

    fn object(&self, name: &str) -> Result<ObjectEntry, Failed> {
        let (packer, head) = Packer::new(name, self.to.key());
        let mut pieces = Pieces {
            content: Content::open(self.catalog, name, self.going)?,
            first: Some(head),
            packer: Some(packer),
            raw: Vec::new(),
            failed: None,
            packed: None,
        };
        let put = self.place.put_pieces(name, &mut || pieces.next());
        if let Some(failed) = pieces.failed {
            // In the words of the place that it was read from.
            return Err(Failed::Cluster(failed.of(&self.catalog.options)));
        }
        put.map_err(at(name))?;
        let packed = pieces.packed.ok_or_else(|| {
            let detail = "the store took less than the whole object";
            at(name)(PlaceError::new(PlaceFault::Unreachable, detail))
        })?;
        Ok(packed.into())
    }

    fn manifest(
        &self,
        name: &str,
        wanted: &Wanted<'_>,
        plan: &RestorePlan,
        objects: BTreeMap<String, ObjectEntry>,
    ) -> Result<BackupManifest, Failed> {
        let source = &self.catalog.manifest;
        let named = |snapshot: &&SnapshotEntry| snapshot.name == name;
        let snapshot = source.snapshots.iter().find(named);
        let unknown = || Error::UnknownSnapshot { name: name.into() };
        let snapshot = snapshot.ok_or_else(unknown)?;
        let (lsn, time_us) = (plan.lsn.0, plan.time_us);
        Ok(BackupManifest {
            number: 1,
            nonce: format!("{:016x}", random_u64()?),
            epoch: source.epoch,
            // Nothing is known of what was committed after it.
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

/// An object on its way from one place to another.
struct Pieces<'a> {
    content: Content<'a>,
    first: Option<Vec<u8>>,
    packer: Option<Packer>,
    /// What was read and makes no whole chunk yet.
    raw: Vec<u8>,
    failed: Option<Failed>,
    packed: Option<Packed>,
}

impl Pieces<'_> {
    fn next(&mut self) -> Result<Option<Vec<u8>>, PlaceError> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        self.piece().map_err(|failed| {
            let told = PlaceError::new(PlaceFault::Stopped, failed.to_string());
            self.failed = Some(failed);
            told
        })
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, Failed> {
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
