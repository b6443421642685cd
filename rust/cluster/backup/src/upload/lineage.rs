//! Detects a backup that has diverged from its cluster.
//!
//! A cluster that was replaced by an older copy of its files keeps its id, and reuses epochs and LSNs for different
//! commits. So each owner draws a random writer id before it first writes to a backup, and appends it to the setting
//! `backup_writers` in the cluster's manifest. The backup's manifests copy that setting. The next open adds the last
//! epoch and LSN of that writer, as found by recovery. To continue a backup, the cluster must know the backup's last
//! writer, and have everything that this writer uploaded.
//!
//! ```text
//! the backup: last writer 71, epoch 3, covered up to LSN 900
//!
//! the cluster's backup_writers (<id>:<epoch>:<LSN>)
//! 52:2:400 71:3:950    accepted
//! 52:2:400 71:3:600    rejected: the files were copied while writer 71 was running
//! 52:2:400             rejected: the files were copied before writer 71 started
//! ```

use std::collections::BTreeMap;
use std::fmt;

use aurora_page::Lsn;
use aurora_proto::Manifest;

use crate::format::manifest::BackupManifest;
use crate::objects::{StepError, StepResult};

const WRITERS_KEY: &str = "backup_writers";
/// The number of writers remembered, so that a cluster can return to an earlier backup location.
const WRITERS_MAX: usize = 32;

/// A process that owned the cluster and wrote to a backup.
#[derive(Clone, Copy)]
struct Writer {
    id: u64,
    /// The writer's last epoch and LSN. `None` until the cluster is next opened.
    end: Option<(u64, Lsn)>,
}

impl Writer {
    fn parse(text: &str) -> Option<Writer> {
        let mut parts = text.split(':');
        let mut number = || parts.next()?.parse().ok();
        let id = number()?;
        let end = number().zip(number().map(Lsn));
        Some(Writer { id, end })
    }
}

impl fmt::Display for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.end {
            Some((epoch, lsn)) => write!(f, "{}:{epoch}:{}", self.id, lsn.0),
            None => write!(f, "{}", self.id),
        }
    }
}

/// Parses the writers from a manifest's settings, oldest first.
fn read(config: &BTreeMap<String, String>) -> Vec<Writer> {
    let list = config.get(WRITERS_KEY).map_or("", String::as_str);
    list.split(' ').filter_map(Writer::parse).collect()
}

fn encode(writers: &[Writer]) -> String {
    let kept = &writers[writers.len().saturating_sub(WRITERS_MAX)..];
    let kept: Vec<String> = kept.iter().map(Writer::to_string).collect();
    kept.join(" ")
}

/// The id of the backup's last writer. `None` if the backup is new, or from a release that recorded no writers.
fn last_writer(backup: &BackupManifest) -> Option<u64> {
    let last = read(&backup.volume.config).pop();
    last.filter(|_| backup.number > 0).map(|writer| writer.id)
}

/// The id of the cluster's most recent writer to any backup.
pub(crate) fn newest_writer(manifest: &Manifest) -> Option<u64> {
    read(&manifest.config).pop().map(|writer| writer.id)
}

/// The cluster's next manifest, with `id` registered as the writer that is about to upload.
pub(super) fn with_writer(manifest: &Manifest, backup: &BackupManifest, id: u64) -> Manifest {
    let mut writers = read(&manifest.config);
    // Move the backup's last writer to the end, so that later writers whose uploads fail cannot push it out of the
    // list, which keeps only the last `WRITERS_MAX` entries.
    let last = last_writer(backup);
    writers.sort_by_key(|writer| Some(writer.id) == last);
    writers.push(Writer { id, end: None });
    manifest.with_config(WRITERS_KEY, &encode(&writers))
}

/// Records the previous backup writer's last epoch and LSN in the new manifest `opened`. `found` and `vdl` are the
/// manifest and the durable LSN that recovery found.
pub fn record_writer_end(opened: &mut Manifest, found: &Manifest, vdl: Lsn) {
    let mut writers = read(&opened.config);
    if let Some(Writer {
        end: end @ None, ..
    }) = writers.last_mut()
    {
        // Record an LSN that also covers timelines abandoned by a backtrack, because the backup holds them too. Their
        // LSNs may exceed the VDL, but are below the start of the current timeline's last interval.
        let last = found.history.intervals().last();
        let lsn = last.map_or(vdl, |last| vdl.max(last.first.prev()));
        *end = Some((found.epoch, lsn));
        opened.config.insert(WRITERS_KEY.into(), encode(&writers));
    }
}

/// Clears the list of writers after a salvage (an open that accepts data loss), so that the cluster cannot continue any
/// of its backups. The salvage may have lost commits that those backups still contain.
pub fn record_salvage(manifest: &mut Manifest) {
    manifest.config.remove(WRITERS_KEY);
}

/// The last epoch that the cluster shares with a backup whose later writers it does not know. `None` if it knows the
/// last writer, or if it lacks something that those writers started with, which proves that it is the older copy.
pub(super) fn equal_fork(manifest: &Manifest, backup: &BackupManifest) -> Option<u64> {
    let (own, theirs) = (read(&manifest.config), read(&backup.volume.config));
    let find = |id: u64| own.iter().find(|writer| writer.id == id);
    if find(last_writer(backup)?).is_some() {
        return None;
    }
    let shared = |writer: &Writer| Some((find(writer.id)?.end, writer.end?));
    let (own_end, (epoch, lsn)) = theirs.iter().rev().find_map(shared)?;
    let has_all = own_end.is_none_or(|own| own.0 >= epoch && own.1 >= lsn);
    has_all.then_some(epoch)
}

/// Rejects a backup that has diverged: its last writer is unknown to this cluster, or uploaded more than the cluster
/// has.
pub(super) fn check(manifest: &Manifest, backup: &BackupManifest) -> StepResult<()> {
    let Some(id) = last_writer(backup) else {
        return Ok(());
    };
    let covered = backup.covered();
    let has_all = |(epoch, lsn)| backup.epoch <= epoch && covered <= lsn;
    let is_own = |writer: &Writer| writer.id == id && writer.end.is_none_or(has_all);
    if read(&manifest.config).iter().any(is_own) {
        return Ok(());
    }
    Err(StepError::Refused(format!(
        "the backup has diverged from this cluster (it continues to LSN {covered} of epoch {}): the \
         cluster was salvaged or replaced by an older copy, or a copy of it has written here; choose another \
         location, or restore from this backup",
        backup.epoch
    )))
}
