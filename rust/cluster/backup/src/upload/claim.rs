//! Finds the part of a backup location that a cluster may write to.
//!
//! ```text
//!   format, manifests/, base/, ...                 the history of the first cluster that wrote here
//!   clusters/<id>/format, manifests/, base/, ...   the history of a cluster that was restored from it
//! ```
//! Each uploader sees only its own part, so it can neither overwrite nor expire another's objects.

use std::sync::Arc;

use aurora_proto::Manifest;

use crate::format::manifest::{CLUSTERS, FORMAT_NAME, FormatObject, history_prefix};
use crate::object_store::BackupStore;
use crate::object_store::prefixed::below;
use crate::object_store::transfer::if_found;
use crate::objects::{
    StepError, StepResult, at, begin, check_format, check_key, disappeared, format_object, newest,
    of_another_cluster, read_format,
};
use crate::options::BackupOptions;
use crate::upload::setting::is_confirmed;

/// The manifest setting that records a cluster's origin: `clone`, or the time of its restore.
const BRANCHED_KEY: &str = "branched";
const CLONE: &str = "clone";

/// Records in a new cluster's manifest that the cluster is a clone.
pub fn record_clone(manifest: &mut Manifest) {
    manifest.config.insert(BRANCHED_KEY.into(), CLONE.into());
}

/// Records in a new cluster's manifest that a restore created the cluster, and when.
pub fn record_restore(manifest: &mut Manifest, now_us: i64) {
    let config = &mut manifest.config;
    config.insert(BRANCHED_KEY.into(), now_us.to_string());
}

/// Returns a view of the store for this cluster's history (its own backup), and creates that history if there is none.
pub(super) fn claim(
    root: Arc<dyn BackupStore>,
    manifest: &Manifest,
    options: &BackupOptions,
    now_us: i64,
) -> StepResult<Arc<dyn BackupStore>> {
    let wanted = format_object(manifest, options, now_us);
    let own = below(root.clone(), &history_prefix(&wanted.cluster));
    // Only a restored cluster may add its history to another cluster's location. A clone may not, because a later
    // restore could pick the clone's experimental data. Nor may a cluster without `BRANCHED_KEY`, which could be a
    // clone.
    let branched = manifest.config.get(BRANCHED_KEY);
    let restored_us: Option<i64> = branched.and_then(|time| time.parse().ok());
    if restored_us.is_some()
        && let Some(found) = format_in(&*own)?
    {
        return check_format(&found, &wanted).map(|()| own);
    }
    let others = match format_in(&*root)? {
        Some(first) if first.cluster == wanted.cluster => {
            return check_format(&first, &wanted).map(|()| root);
        }
        _ if options.must_exist && restored_us.is_some() => return Err(disappeared()),
        Some(first) => vec![(first, root.clone())],
        None if options.must_exist => return Err(disappeared()),
        // The location may be in use even without a first history, which the user may have deleted after retiring that
        // cluster. Look for the histories of restored clusters.
        None => restored_histories(&root)?,
    };
    let Some((other, _)) = others.first() else {
        return check_format(&begin(&*root, &wanted)?, &wanted).map(|()| root);
    };
    if let Some(created_us) = restored_us
        && descends_from(manifest, &others, options, &wanted)?
    {
        // Nothing shows whether the source has ended for good, or whether this cluster is meant to replace it.
        if !is_confirmed(manifest)? {
            return Err(StepError::Unconfirmed(format!(
                "this cluster was restored from the location, where cluster {} may still write",
                other.cluster
            )));
        }
        let wanted = FormatObject {
            created_us,
            ..wanted
        };
        return check_format(&begin(&*own, &wanted)?, &wanted).map(|()| own);
    }
    Err(of_another_cluster(other, &wanted))
}

/// The `format` object and the store of one history.
type StoredHistory = (FormatObject, Arc<dyn BackupStore>);

/// The histories below `clusters/`, including those that have no manifest yet.
fn restored_histories(root: &Arc<dyn BackupStore>) -> StepResult<Vec<StoredHistory>> {
    let names = root.list(CLUSTERS).map_err(at(CLUSTERS))?;
    let mut histories = Vec::new();
    for prefix in names.iter().filter_map(|it| it.strip_suffix(FORMAT_NAME)) {
        let store = below(root.clone(), prefix);
        histories.extend(format_in(&*store)?.map(|format| (format, store)));
    }
    Ok(histories)
}

/// Whether the cluster descends from one of these histories. Fails if any of them has another key.
fn descends_from(
    manifest: &Manifest,
    histories: &[StoredHistory],
    options: &BackupOptions,
    wanted: &FormatObject,
) -> StepResult<bool> {
    // Require the same key for all histories in the location, so that data restored from an encrypted backup is never
    // backed up there in plaintext.
    for (format, _) in histories {
        check_key(format, wanted.key_check.as_deref(), "backup_key").map_err(StepError::Refused)?;
    }
    let intervals = manifest.history.intervals();
    for (_, store) in histories {
        let source = newest(&**store, options)?.map(|(source, _)| source.volume.origin);
        if intervals.iter().any(|it| Some(it.origin.0) == source) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn format_in(store: &dyn BackupStore) -> StepResult<Option<FormatObject>> {
    let bytes = if_found(store.get(FORMAT_NAME)).map_err(at(FORMAT_NAME))?;
    bytes.as_deref().map(read_format).transpose()
}
