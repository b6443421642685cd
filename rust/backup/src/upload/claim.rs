//! Finds the part of a backup location that a cluster may write to.
//!
//! ```text
//!   format, manifests/, base/, ...                 the history of the first cluster that wrote here
//!   clusters/<id>/format, manifests/, base/, ...   the history of a cluster that was restored from it
//! ```
//! Each uploader sees only its own part, so it can neither overwrite nor expire another's objects.

use std::sync::Arc;

use aurora_proto::Manifest;

use crate::format::manifest::{FORMAT_NAME, FormatObject, history_prefix};
use crate::object_store::prefixed::below;
use crate::object_store::{ObjectPlace, PlaceFault};
use crate::objects::{
    StepError, at, begin, check_format, check_key, format_object, newest, read_format,
};
use crate::options::BackupOptions;

/// The manifest setting that says how a cluster came from another: `clone`, or the time of its restore.
const BRANCHED_KEY: &str = "branched";
const CLONE: &str = "clone";

/// Marks the first manifest of a clone.
pub fn record_clone(manifest: &mut Manifest) {
    manifest.config.insert(BRANCHED_KEY.into(), CLONE.into());
}

/// Marks the first manifest of a restored cluster.
pub fn record_restore(manifest: &mut Manifest, now_us: i64) {
    let config = &mut manifest.config;
    config.insert(BRANCHED_KEY.into(), now_us.to_string());
}

/// Returns the store of this cluster's history, and begins that history if there is none.
pub(super) fn claim(
    root: Arc<dyn ObjectPlace>,
    manifest: &Manifest,
    options: &BackupOptions,
    now_us: i64,
) -> Result<Arc<dyn ObjectPlace>, StepError> {
    let wanted = format_object(manifest, options, now_us);
    let own = below(root.clone(), &history_prefix(&wanted.cluster));
    let origins = || manifest.history.intervals().iter().map(|it| it.origin);
    let branched = manifest.config.get(BRANCHED_KEY);
    // A clone is an experiment: its history must not become the one that a restore takes.
    let may_be_restored =
        origins().any(|origin| origin != manifest.origin) && branched.is_none_or(|it| it != CLONE);
    if may_be_restored && let Some(found) = format_in(&*own)? {
        return check_format(&found, &wanted).map(|()| own);
    }
    let first = match format_in(&*root)? {
        Some(found) => found,
        None => begin(&*root, &wanted)?,
    };
    if may_be_restored && first.cluster != wanted.cluster {
        // One key for the location, so that encrypted data never continues in plaintext.
        check_key(&first, wanted.key_check.as_deref(), "backup_key").map_err(StepError::Refused)?;
        let source = newest(&*root, options)?.map(|(source, _)| source.volume.origin);
        if origins().any(|origin| Some(origin.0) == source) {
            let restored_us = branched.and_then(|time| time.parse().ok());
            let wanted = FormatObject {
                created_us: restored_us.unwrap_or(now_us),
                ..wanted
            };
            return check_format(&begin(&*own, &wanted)?, &wanted).map(|()| own);
        }
    }
    check_format(&first, &wanted).map(|()| root)
}

fn format_in(place: &dyn ObjectPlace) -> Result<Option<FormatObject>, StepError> {
    match place.get(FORMAT_NAME) {
        Ok(bytes) => read_format(&bytes).map(Some),
        Err(error) if error.what == PlaceFault::NotFound => Ok(None),
        Err(error) => Err(at(FORMAT_NAME)(error)),
    }
}
