//! Errors of the WAL and the page store, grouped by what the caller does next.

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use aurora_page::{Lsn, PageError, PageId};
use aurora_proto::NodeSet;
use aurora_redo::{BlobId, RedoError};
use serde::{Deserialize, Serialize};

/// A WAL operation failed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// An expected WAL or WAL file does not exist. Its unflushed records are lost on this device.
    #[error("{path}: the WAL is missing")]
    Missing {
        /// The WAL's directory, or the file that is missing from its sequence of files.
        path: PathBuf,
    },
    /// There is no space for a WAL file or a write. Nothing was appended, and a later append may succeed.
    #[error("{path}: no space for {needed} more bytes of WAL: {source}")]
    Full {
        /// The log's directory.
        path: PathBuf,
        /// Bytes needed.
        needed: u64,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A write or sync failed, now or earlier. The on-disk state is unknown, so the write is never retried, and the WAL
    /// rejects appends until it is reopened.
    #[error("{path}: the WAL accepts no more writes after an I/O failure ({reason})")]
    Poisoned {
        /// The log's directory.
        path: PathBuf,
        /// The I/O failure after which the WAL stopped accepting writes.
        reason: String,
    },
    /// Bytes in the middle of the log are corrupt in every copy.
    #[error("{path}: the WAL is corrupt at byte {offset}: expected {expected}, got {got}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The byte offset in the file.
        offset: u64,
        /// A description of the expected content.
        expected: String,
        /// A description of the actual content.
        got: String,
    },
    /// A file is shorter than when it was created, so records may be missing from its end.
    #[error("{path}: the WAL file is truncated: expected {expected} bytes, got {got}")]
    Truncated {
        /// The file.
        path: PathBuf,
        /// The original length.
        expected: u64,
        /// Its length now.
        got: u64,
    },
    /// A salvage, which replaces a corrupt WAL with its readable part, was interrupted.
    #[error("{path}: a salvage of the WAL was interrupted")]
    Salvaging {
        /// The WAL's directory.
        path: PathBuf,
    },
    /// The WAL ends before a write that it is known to have had.
    #[error("{path}: the WAL ends early: its last write is number {got}, not {expected}")]
    Short {
        /// The WAL's directory.
        path: PathBuf,
        /// The number of appends according to another WAL or the manifest.
        expected: u64,
        /// The number of appends found.
        got: u64,
    },
    /// The WAL was created for a different set of nodes.
    #[error("{path}: the WAL belongs to other nodes: expected {expected:?}, got {got:?}")]
    Slots {
        /// The file.
        path: PathBuf,
        /// The nodes that the caller expected the WAL to serve.
        expected: NodeSet,
        /// The nodes that the WAL was created for.
        got: NodeSet,
    },
    /// The log was written by a newer version.
    #[error(
        "{path}: WAL format {got} is not supported (this release uses format {expected}); upgrade aurora-engine"
    )]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// The format version of this release.
        expected: u16,
        /// The format version of the file.
        got: u16,
    },
    /// Any other failure of the disk.
    #[error("{path}: {source}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl LogError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io {
            path: path.to_path_buf(),
            source,
        }
    }

    /// Whether this failure to open a WAL means that its files are missing or damaged.
    pub fn is_damage(&self) -> bool {
        match self {
            LogError::NewerFormat { .. } | LogError::Full { .. } => false,
            LogError::Io { source, .. } => !is_host_error(source),
            _ => true,
        }
    }
}

/// Data that a lazy restore, which reads files from the backup on demand, cannot fetch at the moment. The restoring
/// [`Disk`](crate::Disk) wraps this in its I/O errors, to show that nothing is corrupt and no node is lost.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{from}: {detail}")]
pub struct NotRestoredYet {
    /// The location that the data is fetched from.
    pub from: String,
    /// Which data is unavailable, and why.
    pub detail: String,
}

/// A node's page store failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Bytes on disk are not what was written. The caller reads another copy and has this one repaired.
    #[error("{path}: corrupt at byte {offset}: {fault}")]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The byte offset in the file.
        offset: u64,
        /// A description of the corruption.
        fault: String,
    },
    /// Records of a page are missing here: the caller reads another copy and has this one repaired.
    #[error(
        "page {page}: this copy is missing records: record {lsn} follows LSN {expected}, but the copy is at LSN {got}"
    )]
    Gap {
        /// The page.
        page: PageId,
        /// The record that cannot be applied.
        lsn: Lsn,
        /// The page LSN that the record expects.
        expected: Lsn,
        /// The page LSN that this copy can reach.
        got: Lsn,
    },
    /// The read point is below the GC horizon.
    #[error(
        "page {page}: cannot read at LSN {at}: versions below LSN {floor} have been garbage collected"
    )]
    BelowFloor {
        /// The page.
        page: PageId,
        /// The read point.
        at: Lsn,
        /// The GC horizon.
        floor: Lsn,
    },
    /// This is a truncated log-only copy, which cannot build pages. The caller reads a full copy.
    #[error("page {page}: this log-only copy is truncated up to LSN {released}")]
    Released {
        /// The page.
        page: PageId,
        /// The LSN up to which the page's protection group is truncated.
        released: Lsn,
    },
    /// The copy of this page's protection group has moved to another node, from which the caller must read the page.
    #[error("page {page}: this node no longer holds a copy of its protection group")]
    MovedAway {
        /// The page.
        page: PageId,
    },
    /// A page's content is in a blob that this copy does not have.
    #[error("page {page}: blob {blob} is missing from this copy")]
    BlobMissing {
        /// The page.
        page: PageId,
        /// The blob.
        blob: BlobId,
    },
    /// The directory is not this node's, or not a node's at all.
    #[error(
        "{path}: wrong node directory: expected {expected}, got {got}; put the right directory back"
    )]
    Identity {
        /// The file.
        path: PathBuf,
        /// The expected identity of the node.
        expected: String,
        /// What was found.
        got: String,
    },
    /// Written by a newer version.
    #[error(
        "{path}: format {got} is not supported (this release uses format {expected}); upgrade aurora-engine"
    )]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// The format version of this release.
        expected: u16,
        /// The format version of the file.
        got: u16,
    },
    /// The disk is full. Nothing was lost: what could not be written stays in memory and in the log.
    #[error("{path}: out of disk space or file descriptors: {source}")]
    Full {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A lazy restore has not fetched this part of the file, and cannot fetch it now. The other copies lack it too.
    #[error("{path} has not been restored from the backup yet: {source}")]
    NotRestoredYet {
        /// The file.
        path: PathBuf,
        /// The backup's location, and why the fetch failed.
        source: NotRestoredYet,
    },
    /// Any other failure of the disk.
    #[error("{path}: {source}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A record that passed its checksum cannot be read or applied: a fault in the writer.
    #[error("page {page}: {source}")]
    Redo {
        /// The page.
        page: PageId,
        /// What is wrong with the record.
        source: RedoError,
    },
    /// A stored image or blob page that passed its checksum cannot be read.
    #[error("page {page}: {source}")]
    Page {
        /// The page.
        page: PageId,
        /// What is wrong with it.
        source: PageError,
    },
}

/// The exhausted resource behind an error for which [`is_full`] is true.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shortage {
    /// Disk space, a quota, or the process's file size limit.
    #[default]
    Space,
    /// The file descriptors of the process or of the system.
    Descriptors,
}

impl Shortage {
    /// The shortage behind an error for which [`is_full`] holds.
    pub fn of(source: &io::Error) -> Shortage {
        const ENFILE: i32 = 23;
        const EMFILE: i32 = 24;
        match source.raw_os_error() {
            Some(ENFILE | EMFILE) => Shortage::Descriptors,
            _ => Shortage::Space,
        }
    }

    /// The start of an error message, to be followed by a path.
    pub fn fault(self) -> &'static str {
        match self {
            Shortage::Space => "no space left for",
            Shortage::Descriptors => "too many open files to use",
        }
    }

    /// The advice for the user, to be included in the error message.
    pub fn remedy(self) -> &'static str {
        match self {
            Shortage::Space => "free some space",
            Shortage::Descriptors => "close files or raise the limit (ulimit -n)",
        }
    }
}

/// Whether the error reports a full disk, an exceeded quota or file size limit, or a lack of file descriptors.
pub fn is_full(source: &io::Error) -> bool {
    let is_kind = matches!(
        source.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge
    );
    is_kind || Shortage::of(source) == Shortage::Descriptors
}

/// Whether a failure is due to the process or the host, and says nothing about the file.
pub fn is_host_error(source: &io::Error) -> bool {
    let is_kind = matches!(
        source.kind(),
        io::ErrorKind::PermissionDenied | io::ErrorKind::OutOfMemory | io::ErrorKind::ResourceBusy
    );
    is_kind || is_full(source)
}

impl StoreError {
    /// Refuses a file whose format this release does not read.
    pub(crate) fn check_format(
        path: &Path,
        known: RangeInclusive<u16>,
        got: u16,
    ) -> Result<(), StoreError> {
        if known.contains(&got) {
            return Ok(());
        }
        Err(StoreError::NewerFormat {
            path: path.to_path_buf(),
            expected: *known.end(),
            got,
        })
    }

    /// Returns a function for `map_err` that wraps a decoding error with the id of its page.
    pub(crate) fn of_page(page: PageId) -> impl Fn(PageError) -> StoreError {
        move |source| StoreError::Page { page, source }
    }

    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
        move |source| {
            let path = path.to_path_buf();
            let not_restored = source
                .get_ref()
                .and_then(|inner| inner.downcast_ref::<NotRestoredYet>());
            match not_restored.cloned() {
                Some(source) => StoreError::NotRestoredYet { path, source },
                None if is_full(&source) => StoreError::Full { path, source },
                None => StoreError::Io { path, source },
            }
        }
    }

    /// Whether the data is still waiting for a lazy restore. If so, no copy has it, and none is corrupt.
    pub fn is_not_restored_yet(&self) -> bool {
        matches!(self, StoreError::NotRestoredYet { .. })
    }

    /// Whether the device has reported a failure, as it does for a bad sector.
    pub(crate) fn is_device_error(&self) -> bool {
        const EIO: i32 = 5;
        matches!(self, StoreError::Io { source, .. } if source.raw_os_error() == Some(EIO))
    }

    pub(crate) fn corrupt(path: &Path, offset: u64, fault: impl ToString) -> StoreError {
        StoreError::Corrupt {
            path: path.to_path_buf(),
            offset,
            fault: fault.to_string(),
        }
    }

    /// Whether another copy of the protection group may have the data that is missing or corrupt here.
    pub fn other_copy_may_have_it(&self) -> bool {
        matches!(
            self,
            StoreError::Corrupt { .. }
                | StoreError::Gap { .. }
                | StoreError::BelowFloor { .. }
                | StoreError::Released { .. }
                | StoreError::MovedAway { .. }
                | StoreError::BlobMissing { .. }
                | StoreError::Io { .. }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wal_that_the_host_refuses_is_not_damaged() {
        let is_damage =
            |errno| LogError::io(Path::new("log"))(io::Error::from_raw_os_error(errno)).is_damage();
        // ENOMEM, EACCES, EMFILE and ENOSPC.
        assert_eq!([12, 13, 24, 28].map(is_damage), [false; 4]);
        // ENOENT and EIO.
        assert_eq!([2, 5].map(is_damage), [true; 2]);
    }

    #[test]
    fn errors_of_a_disk_say_what_can_be_done_about_them() {
        for source in [
            io::ErrorKind::StorageFull.into(),
            io::ErrorKind::QuotaExceeded.into(),
            io::ErrorKind::FileTooLarge.into(),
            // EMFILE.
            io::Error::from_raw_os_error(24),
        ] {
            let error = StoreError::io(Path::new("layer"))(source);
            assert!(matches!(error, StoreError::Full { .. }), "{error:?}");
        }
        let not_restored = NotRestoredYet {
            from: "s3://bucket".into(),
            detail: "base/1: no answer".into(),
        };
        let error = StoreError::io(Path::new("layer"))(io::Error::other(not_restored));
        assert!(error.is_not_restored_yet(), "{error:?}");
        let error = StoreError::io(Path::new("layer"))(io::ErrorKind::NotFound.into());
        assert!(matches!(error, StoreError::Io { .. }), "{error:?}");
    }
}
