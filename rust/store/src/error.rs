//! What can go wrong below: grouped by what the caller does next.

use std::io;
use std::path::{Path, PathBuf};

use aurora_page::{Lsn, PageError, PageId};
use aurora_proto::NodeSet;
use aurora_redo::{BlobId, RedoError};
use serde::{Deserialize, Serialize};

/// A log device failed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// There is no log where one is recorded: what was only in it is lost on this device.
    #[error("{path}: the WAL is missing")]
    Missing {
        /// The log's directory, or the file missing from its middle.
        path: PathBuf,
    },
    /// No room for a log file or a write. The group is not in the log; appending may succeed later.
    #[error("{path}: no space for {needed} more bytes of WAL: {source}")]
    Full {
        /// The log's directory.
        path: PathBuf,
        /// Bytes needed.
        needed: u64,
        /// What the disk said.
        source: io::Error,
    },
    /// A write or sync failed, now or earlier: what is on disk is unknown, so the device takes nothing more until it is
    /// opened again. It is never retried.
    #[error("{path}: the WAL accepts no more writes after an I/O failure ({reason})")]
    Poisoned {
        /// The log's directory.
        path: PathBuf,
        /// The failure that poisoned it.
        reason: String,
    },
    /// Bytes in the middle of the log are damaged in every copy.
    #[error("{path}: the WAL is corrupt at byte {offset}: expected {expected}, got {got}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Where in the file.
        offset: u64,
        /// What should be there.
        expected: String,
        /// What is there.
        got: String,
    },
    /// A file is shorter than it was made, so records may be missing from its end.
    #[error("{path}: the WAL file is truncated: expected {expected} bytes, got {got}")]
    Truncated {
        /// The file.
        path: PathBuf,
        /// The length it was made with.
        expected: u64,
        /// Its length now.
        got: u64,
    },
    /// A salvage was replacing the WAL and did not finish.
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
        /// The appends that another WAL or the manifest proves.
        expected: u64,
        /// The appends that it has.
        got: u64,
    },
    /// The log belongs to other nodes.
    #[error("{path}: the WAL belongs to other nodes: expected {expected:?}, got {got:?}")]
    Slots {
        /// The file.
        path: PathBuf,
        /// The nodes asked for.
        expected: NodeSet,
        /// The nodes it was made for.
        got: NodeSet,
    },
    /// The log was written by a newer version.
    #[error(
        "{path}: WAL format {got} is not supported (this release uses format {expected}); upgrade aurora-engine"
    )]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// What this version writes.
        expected: u16,
        /// What the file says.
        got: u16,
    },
    /// Any other failure of the disk.
    #[error("{path}: {source}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// What the disk said.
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
            LogError::Io { source, .. } => !is_refusal(source),
            _ => true,
        }
    }
}

/// What is to come from elsewhere and cannot be had now. A [`Disk`](crate::Disk) whose files are still on their way wraps it into
/// its I/O errors: nothing is damaged, and no node is lost.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{from}: {detail}")]
pub struct NotHere {
    /// Where it comes from.
    pub from: String,
    /// Which part of it, and why it cannot be had.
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
        /// Where in the file.
        offset: u64,
        /// What is wrong there.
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
        /// The page LSN it follows.
        expected: Lsn,
        /// The page LSN that this copy can make.
        got: Lsn,
    },
    /// The read is older than what is kept.
    #[error(
        "page {page}: cannot read at LSN {at}: versions below LSN {floor} have been garbage collected"
    )]
    BelowFloor {
        /// The page.
        page: PageId,
        /// The read point.
        at: Lsn,
        /// The oldest that can be read.
        floor: Lsn,
    },
    /// This copy is a tail, which keeps the end of the log and no pages: the caller reads a full one.
    #[error("page {page}: this log-only copy is truncated up to LSN {released}")]
    Released {
        /// The page.
        page: PageId,
        /// The newest record of its group that is gone.
        released: Lsn,
    },
    /// The copy of this page's group has gone to another node: the caller reads it there.
    #[error("page {page}: this node no longer holds a copy of its protection group")]
    Left {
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
        /// Whose directory it should be.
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
        /// What this version writes.
        expected: u16,
        /// What the file says.
        got: u16,
    },
    /// The disk is full. Nothing was lost: what could not be written stays in memory and in the log.
    #[error("{path}: out of disk space or file descriptors: {source}")]
    Full {
        /// The file.
        path: PathBuf,
        /// What the disk said.
        source: io::Error,
    },
    /// The file comes from elsewhere, this part of it is not here yet, and it cannot be had now. The other copies have no more.
    #[error("{path} has not been restored from the backup yet: {source}")]
    Away {
        /// The file.
        path: PathBuf,
        /// Where it comes from, and why it does not.
        source: NotHere,
    },
    /// Any other failure of the disk.
    #[error("{path}: {source}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// What the disk said.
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

/// What ran out when an operation failed as [full](is_full).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shortage {
    /// Room on the disk, or within the limits of the user or the process.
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

    /// The fault, to be followed by a path.
    pub fn fault(self) -> &'static str {
        match self {
            Shortage::Space => "no space left for",
            Shortage::Descriptors => "too many open files to use",
        }
    }

    /// What the user can do.
    pub fn remedy(self) -> &'static str {
        match self {
            Shortage::Space => "free some space",
            Shortage::Descriptors => "close files or raise the limit (ulimit -n)",
        }
    }
}

/// No room: neither on the disk, nor left to the user or process that writes. Or the process may open no more files now.
pub fn is_full(source: &io::Error) -> bool {
    let is_kind = matches!(
        source.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge
    );
    is_kind || Shortage::of(source) == Shortage::Descriptors
}

/// Whether a failure is due to the process or the host, and says nothing about the file.
pub fn is_refusal(source: &io::Error) -> bool {
    let is_kind = matches!(
        source.kind(),
        io::ErrorKind::PermissionDenied | io::ErrorKind::OutOfMemory | io::ErrorKind::ResourceBusy
    );
    is_kind || is_full(source)
}

impl StoreError {
    /// For `map_err`: a page cannot be decoded.
    pub(crate) fn of_page(page: PageId) -> impl Fn(PageError) -> StoreError {
        move |source| StoreError::Page { page, source }
    }

    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
        move |source| {
            let path = path.to_path_buf();
            let away = source
                .get_ref()
                .and_then(|inner| inner.downcast_ref::<NotHere>());
            match away.cloned() {
                Some(source) => StoreError::Away { path, source },
                None if is_full(&source) => StoreError::Full { path, source },
                None => StoreError::Io { path, source },
            }
        }
    }

    /// Is it a part of a file that has not come yet? Then no copy has it, and none is damaged.
    pub fn is_away(&self) -> bool {
        matches!(self, StoreError::Away { .. })
    }

    pub(crate) fn corrupt(path: &Path, offset: u64, fault: impl ToString) -> StoreError {
        StoreError::Corrupt {
            path: path.to_path_buf(),
            offset,
            fault: fault.to_string(),
        }
    }

    /// Would another copy of the protection group have what is missing or damaged here?
    pub fn other_copy_may_have_it(&self) -> bool {
        matches!(
            self,
            StoreError::Corrupt { .. }
                | StoreError::Gap { .. }
                | StoreError::BelowFloor { .. }
                | StoreError::Released { .. }
                | StoreError::Left { .. }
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
        let away = NotHere {
            from: "s3://bucket".into(),
            detail: "base/1: no answer".into(),
        };
        let error = StoreError::io(Path::new("layer"))(io::Error::other(away));
        assert!(error.is_away(), "{error:?}");
        let error = StoreError::io(Path::new("layer"))(io::ErrorKind::NotFound.into());
        assert!(matches!(error, StoreError::Io { .. }), "{error:?}");
    }
}
