//! Keeps a restore from silently choosing between a cluster and its indistinguishable copy.
//!
//! A snapshot of a whole virtual machine may have the same path, directory and hardware ids as its original. If it is
//! not provably stale, whichever of the two uploads first continues the backup, and the other is refused. The backup may
//! then hold the wrong one's commits. So the refused cluster leaves the empty object `disputes/<epoch>`, named for the
//! last epoch that both share. A confirmation of the writer in a later epoch settles the dispute.

use aurora_proto::Manifest;

use crate::format::manifest::BackupManifest;
use crate::object_store::BackupStore;
use crate::objects::{StepError, StepResult, at};
use crate::upload::home::Home;
use crate::upload::lineage::equal_fork;
use crate::upload::setting::{confirmed_epoch, is_written_from};

const DISPUTES: &str = "disputes";

/// Records a dispute and fails, if the backup was continued by a cluster with no better claim than this one.
pub(super) fn raise(
    store: &dyn BackupStore,
    manifest: &Manifest,
    backup: &BackupManifest,
    home: &Home,
) -> StepResult<()> {
    let is_disputed =
        |epoch: &u64| *epoch >= confirmed_epoch(backup) && is_written_from(backup, home);
    let Some(epoch) = equal_fork(manifest, backup).filter(is_disputed) else {
        return Ok(());
    };
    let name = format!("{DISPUTES}/{epoch}");
    store.put(&name, Vec::new(), false).map_err(at(&name))?;
    Err(StepError::Refused(format!(
        "the backup has diverged from this cluster: another instance of the same directory, as from a snapshot of its \
         disk or machine, has continued it after epoch {epoch}; give this cluster another location, and if the other \
         one is the original, run `aurora-engine confirm-backup` there"
    )))
}

/// Fails if a dispute has not been settled.
pub(crate) fn check_settled(store: &dyn BackupStore, backup: &BackupManifest) -> StepResult<()> {
    let names = store.list(DISPUTES).map_err(at(DISPUTES))?;
    let epoch_of = |name: &String| name.rsplit('/').next()?.parse::<u64>().ok();
    let confirmed = confirmed_epoch(backup);
    if names
        .iter()
        .filter_map(epoch_of)
        .all(|epoch| epoch < confirmed)
    {
        return Ok(());
    }
    Err(StepError::Refused(format!(
        "two instances of one directory have tried to continue this backup, as after a snapshot of a disk or machine, \
         and it may hold the copy's commits; run `aurora-engine confirm-backup` on the one that writes here if that is \
         the original, or pass cluster=\"{}\" to use the backup as it is",
        backup.cluster
    )))
}
