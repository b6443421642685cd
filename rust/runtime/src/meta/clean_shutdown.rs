//! Records the VDL of a clean shutdown in the manifest. The next open must recover at least that much.
//!
//! ```text
//!   close   manifest "closed" = <cluster> <VDL>          (nodes on disks of their own have it too)
//!   open    recovery finds less?  then this is not the directory that was closed: a copy of it, or an older state, whose log is too short
//! ```

use aurora_page::Lsn;
use aurora_proto::{Manifest, VolumeState};

use crate::error::Error;

const CLOSED_KEY: &str = "closed";

/// Notes the VDL in the manifest of a close.
pub(crate) fn note(manifest: &mut Manifest, vdl: Lsn) {
    let closed = format!("{} {}", manifest.cluster, vdl.0);
    manifest.config.insert(CLOSED_KEY.into(), closed);
}

/// The cluster is open.
pub(crate) fn forget(manifest: &mut Manifest) {
    manifest.config.remove(CLOSED_KEY);
}

fn noted(manifest: &Manifest) -> Option<Lsn> {
    let noted = manifest.config.get(CLOSED_KEY)?;
    // A clone has the settings of its parent, and a name of its own.
    let own = noted.strip_prefix(&format!("{} ", manifest.cluster))?;
    own.parse().ok().map(Lsn)
}

/// The VDL of the close, if no writer has opened the volume since. Earlier releases left the note in a distributed cluster's manifest.
pub(crate) fn closed_at(manifest: &Manifest) -> Option<Lsn> {
    let is_kept = |vdl: &Lsn| manifest.history.floor(*vdl) == *vdl;
    noted(manifest).filter(|vdl| manifest.state != VolumeState::Open && is_kept(vdl))
}

/// Refuses to open with less than there was at the close: what is missing would be gone for good.
pub(crate) fn check(manifest: &Manifest, vdl: Lsn) -> Result<(), Error> {
    match noted(manifest) {
        Some(closed) if vdl < closed => Err(Error::Corrupt {
            detail: format!(
                "this directory is damaged or a stale copy: it ends at LSN {vdl}, but the cluster was closed at LSN \
                 {closed}; open the directory that was used last, or pass salvage=True to open what is left"
            ),
        }),
        _ => Ok(()),
    }
}
