//! Whether what a backup has is this cluster's own past. A cluster that was put back from a copy has the same id, and gives the same epochs
//! and LSNs once more to other commits: none of these tells the two apart, so each owner that writes to a backup draws a number.
//!
//! ```text
//!   before an owner first writes   manifest "backup_writers" = ... <number>                   the backup's manifests have the settings too
//!   at the next opening            manifest "backup_writers" = ... <number>:<epoch>:<LSN>     how far that owner came, as recovery found it
//! ```
//! The cluster must know the backup's last writer, and have all that this one has put there.

use std::collections::BTreeMap;
use std::fmt;

use aurora_page::Lsn;
use aurora_proto::Manifest;

use crate::format::manifest::BackupManifest;
use crate::objects::StepError;

const WRITERS_KEY: &str = "backup_writers";
/// Writers that are remembered, for a cluster that goes back to an earlier backup.
const WRITERS_MAX: usize = 32;

/// An owner of the cluster that has written to a backup.
#[derive(Clone, Copy)]
struct Writer {
    id: u64,
    /// Its last epoch and LSN; `None` until the next opening.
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

/// The writers in some settings, the newest last.
fn read(config: &BTreeMap<String, String>) -> Vec<Writer> {
    let list = config.get(WRITERS_KEY).map_or("", String::as_str);
    list.split(' ').filter_map(Writer::parse).collect()
}

fn encode(writers: &[Writer]) -> String {
    let kept = &writers[writers.len().saturating_sub(WRITERS_MAX)..];
    let kept: Vec<String> = kept.iter().map(Writer::to_string).collect();
    kept.join(" ")
}

/// None in a backup that is new, or of a release that names none.
fn last_writer(backup: &BackupManifest) -> Option<u64> {
    let last = read(&backup.volume.config).pop();
    last.filter(|_| backup.number > 0).map(|writer| writer.id)
}

/// The last owner of a cluster that has reached any backup.
pub(crate) fn newest_writer(manifest: &Manifest) -> Option<u64> {
    read(&manifest.config).pop().map(|writer| writer.id)
}

/// The next manifest of a cluster whose owner, with this number, is about to write to a backup.
pub(super) fn with_writer(manifest: &Manifest, backup: &BackupManifest, id: u64) -> Manifest {
    let mut writers = read(&manifest.config);
    // The backup's last writer stays known, however many come after it whose uploads fail.
    let last = last_writer(backup);
    writers.sort_by_key(|writer| Some(writer.id) == last);
    writers.push(Writer { id, end: None });
    manifest.with_config(WRITERS_KEY, &encode(&writers))
}

/// Records in the new manifest of a cluster how far its previous owner got, from the manifest and
/// the VDL that recovery found.
pub fn record_writer_end(opened: &mut Manifest, found: &Manifest, vdl: Lsn) {
    let mut writers = read(&opened.config);
    if let Some(Writer {
        end: end @ None, ..
    }) = writers.last_mut()
    {
        // A backup also has what a backtrack has left, which may lie above the VDL, and lies below the last interval.
        let last = found.history.intervals().last();
        let lsn = last.map_or(vdl, |last| vdl.max(last.first.prev()));
        *end = Some((found.epoch, lsn));
        opened.config.insert(WRITERS_KEY.into(), encode(&writers));
    }
}

/// Keeps a cluster that may have lost commits from continuing any backup that it has written: that backup may still have them.
pub fn record_salvage(manifest: &mut Manifest) {
    manifest.config.remove(WRITERS_KEY);
}

/// Refuses a backup that has anything which is not of this cluster's past.
pub(super) fn check(manifest: &Manifest, backup: &BackupManifest) -> Result<(), StepError> {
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
