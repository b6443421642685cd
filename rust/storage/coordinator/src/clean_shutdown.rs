//! Records the VDL of a clean shutdown in the manifest. The next open must recover at least that much.
//!
//! ```text
//!   close   manifest "closed" = <cluster> <VDL>   (also replicated to nodes on other disks)
//!   open    recovered VDL is lower -> the directory is corrupt or a stale copy
//! ```

use aurora_page::Lsn;
use aurora_proto::{Manifest, VolumeState};

const CLOSED_KEY: &str = "closed";

/// Records the VDL at shutdown.
pub fn note(manifest: &mut Manifest, vdl: Lsn) {
    let closed = format!("{} {}", manifest.cluster, vdl.0);
    manifest.config.insert(CLOSED_KEY.into(), closed);
}

/// Removes the record when the cluster is opened.
pub fn forget(manifest: &mut Manifest) {
    manifest.config.remove(CLOSED_KEY);
}

/// The VDL in the record, even if a writer has opened the volume since.
pub fn recorded_lsn(manifest: &Manifest) -> Option<Lsn> {
    let recorded = manifest.config.get(CLOSED_KEY)?;
    // A clone inherits its parent's settings, so check the cluster id.
    let own = recorded.strip_prefix(&format!("{} ", manifest.cluster))?;
    own.parse().ok().map(Lsn)
}

/// Returns the VDL recorded at the last clean shutdown, if no writer has opened the volume since. That must be checked,
/// because earlier releases left a stale record in a distributed cluster's manifest.
pub fn closed_at(manifest: &Manifest) -> Option<Lsn> {
    let is_on_timeline = |vdl: &Lsn| manifest.history.floor(*vdl) == *vdl;
    recorded_lsn(manifest).filter(|vdl| manifest.state != VolumeState::Open && is_on_timeline(vdl))
}
