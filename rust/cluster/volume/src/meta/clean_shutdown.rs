//! The manifest's record of a clean shutdown, and the error for a directory that falls short of it.

use aurora_coordinator::clean_shutdown::recorded_lsn;
pub use aurora_coordinator::clean_shutdown::{closed_at, forget, note};
use aurora_os::error::Error;
use aurora_page::Lsn;
use aurora_proto::Manifest;

/// Fails if recovery found less than the VDL at shutdown. Opening would lose the missing commits permanently.
pub fn check(manifest: &Manifest, vdl: Lsn) -> Result<(), Error> {
    match recorded_lsn(manifest) {
        Some(closed) if vdl < closed => Err(Error::Corrupt {
            detail: format!(
                "this directory is damaged or a stale copy: it ends at LSN {vdl}, but the cluster was closed at LSN \
                 {closed}; open the directory that was used last, or pass salvage=True to open what is left"
            ),
        }),
        _ => Ok(()),
    }
}
