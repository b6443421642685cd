//! The errors of a cluster, grouped by what the caller should do next.

use std::io;
use std::path::{Path, PathBuf};

use aurora_engine::EngineError;
use aurora_engine::member::LinkError;
use aurora_net::NetError;
use aurora_node::HostError;
use aurora_page::Lsn;
use aurora_page::wire::{self, StaticText};
use aurora_proto::MetaError;
use aurora_store::{LogError, Shortage, StoreError, is_full};
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A result whose error defaults to [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of the embedded cluster. Each message states the fault, then the remedy.
#[derive(Debug, Error, Serialize, Deserialize)]
pub enum Error {
    /// The caller's interrupt callback cancelled the call. Nothing was lost, and the call may be repeated.
    #[error("interrupted")]
    Interrupted,
    /// An engine error, such as a failed statement, a conflict or an exceeded limit.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// An option has an invalid value.
    #[error("option {option}: expected {expected}, got {got}")]
    InvalidOption {
        /// The option's name.
        #[serde(with = "wire::static_text")]
        option: StaticText,
        /// The accepted values.
        expected: String,
        /// The given value.
        got: String,
    },
    /// The current state of the cluster, or of the resource that the option names, does not allow the call.
    #[error("{fault}")]
    Unavailable {
        /// The option that is at fault.
        #[serde(with = "wire::static_text")]
        option: StaticText,
        /// The message.
        fault: String,
        /// The state that the call needs.
        expected: String,
        /// The actual state.
        got: String,
    },
    /// Another process owns the directory.
    #[error("{} is already open in {}", path.display(), owner(*pid))]
    AlreadyOpen {
        /// The cluster's directory, or that of a node outside it.
        path: PathBuf,
        /// The owner's process id, if the lock file has one.
        pid: Option<u32>,
    },
    /// The directory is open in shared mode, and the caller asked for exclusive use.
    #[error("{} is already open in shared mode; pass shared=True, or close it in every process", path.display())]
    AlreadyShared {
        /// The cluster's directory.
        path: PathBuf,
        /// The owner's process id, if the lock file has one.
        pid: Option<u32>,
    },
    /// The directory does not hold a cluster.
    #[error("cannot use {}: it is {got}; pass {expected}", path.display())]
    NotACluster {
        /// The directory.
        path: PathBuf,
        /// The kind of directory that is required.
        expected: String,
        /// The kind of directory that was found.
        got: String,
    },
    /// The files were written by a newer release.
    #[error("{} has format {got}, this release reads up to {expected}; open it with a newer aurora-engine: stop every process of the cluster, install that release everywhere, and start them again", path.display())]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// The newest format this release knows.
        expected: u32,
        /// The format found.
        got: u32,
    },
    /// Too few copies are left for the operation.
    #[error(
        "quorum lost: {have} of {of} copies left, {need} needed; {}{hint}",
        missing_clause(missing)
    )]
    QuorumLost {
        /// Available copies.
        have: usize,
        /// The total number of copies.
        of: usize,
        /// Copies the operation needs.
        need: usize,
        /// The missing nodes' directories.
        missing: Vec<String>,
        /// How to bring the missing nodes back.
        hint: String,
    },
    /// A write to a cluster that was opened, or has become, read-only.
    #[error("the cluster is read-only: {reason}")]
    ReadOnly {
        /// Why the cluster is read-only.
        reason: String,
    },
    /// The disk is full. Acknowledged commits are safe and reads continue. Commits resume without a reopen once there
    /// is free space. A commit that was waiting has an unknown outcome, because it may still become durable then.
    #[error("{} {}; {}, and commits resume. A commit that was waiting may still become durable: its outcome is unknown until you look up its token", shortage.fault(), path.display(), shortage.remedy())]
    DiskFull {
        /// The path that was being written.
        path: PathBuf,
        /// The exhausted resource.
        shortage: Shortage,
    },
    /// The data is corrupt on every reachable copy.
    #[error("corrupt: {detail}")]
    Corrupt {
        /// The file, the offset and the fault, for each copy tried.
        detail: String,
    },
    /// A newer epoch owns the volume; this handle can never write again.
    #[error("fenced: another owner opened the volume with epoch {by}; close this handle")]
    Fenced {
        /// The newer volume epoch.
        by: u64,
    },
    /// The log device failed: commits that were waiting have an unknown outcome until the cluster is opened again.
    #[error("WAL write failed: {detail}; reopen the cluster to find out which commits are durable")]
    LogFailed {
        /// The first failure.
        detail: String,
    },
    /// A file operation failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        #[source]
        #[serde(with = "io_error")]
        source: io::Error,
    },
    /// The LSN or time is before the backtrack window, or in the future.
    #[error("{what} {got} is outside the window; use {expected}")]
    OutsideWindow {
        /// `LSN` or `time`.
        #[serde(with = "wire::static_text")]
        what: StaticText,
        /// The window's limits.
        expected: String,
        /// The requested LSN or time.
        got: String,
    },
    /// No snapshot has this name.
    #[error("snapshot {name:?} does not exist")]
    UnknownSnapshot {
        /// The name.
        name: String,
    },
    /// A snapshot with this name already exists.
    #[error("snapshot {name:?} already exists; choose another name or delete it")]
    SnapshotExists {
        /// The name.
        name: String,
    },
    /// A replica did not apply a commit within the reader's timeout.
    #[error(
        "replica {instance} is behind: it is at LSN {got}, and the read needs LSN {expected}; retry, or read from the writer"
    )]
    ReplicaLag {
        /// The replica.
        instance: String,
        /// The LSN that the read needs.
        expected: Lsn,
        /// The LSN that the replica has applied.
        got: Lsn,
    },
    /// The instance was removed while a caller waited for it.
    #[error("instance {instance} was removed; use another instance")]
    InstanceGone {
        /// The instance.
        instance: String,
    },
    /// There is no such instance.
    #[error("instance {instance:?} does not exist; the instances are {}", available.join(", "))]
    UnknownInstance {
        /// The requested name.
        instance: String,
        /// The existing instances.
        available: Vec<String>,
    },
    /// The volume has reached its maximum size.
    #[error(
        "the volume is full: another segment of {segment_bytes} bytes would exceed its limit of {bytes_max} bytes; delete rows, or truncate or drop tables, to free space (reads still work)"
    )]
    VolumeFull {
        /// The volume's size limit in bytes.
        bytes_max: u64,
        /// The segment size in bytes.
        segment_bytes: u64,
    },
    /// The writer crashed. Operations that had an LSN but no acknowledgement may or may not be durable.
    #[error("the writer crashed before it confirmed the operation")]
    WriterCrashed,
    /// The owner of a shared cluster stopped during a call that modifies the cluster, so the call's outcome is unknown.
    #[error(
        "the cluster's owner stopped during the call, which may or may not have taken effect; check, and repeat it if necessary"
    )]
    CallUnknown,
    /// A commit was assigned an LSN, but its durability is unknown. The caller must read its rows back to find out.
    #[error("the outcome of commit {lsn} is unknown ({source}); read the rows back to find out")]
    CommitUnknown {
        /// The commit.
        lsn: Lsn,
        /// Why it was not confirmed.
        source: Box<Error>,
    },
    /// A backup cannot be written, read or used.
    #[error("backup at {url}: {detail}")]
    Backup {
        /// The backup's location.
        url: String,
        /// Which object, what was expected, what was found.
        detail: String,
    },
    /// The operation needs data that a lazy restore has not fetched yet, or needs the restore to be complete. It may be
    /// retried.
    #[error("the restore from {url} is not complete: {detail}")]
    Incomplete {
        /// The backup's location.
        url: String,
        /// The missing data, and why it cannot be fetched now.
        detail: String,
    },
    /// The cluster was closed.
    #[error("the cluster is closed")]
    Closed,
    /// etcd or the storage servers of a distributed cluster cannot be used.
    #[error("{detail}")]
    Unreachable {
        /// The fault and the remedy.
        detail: String,
    },
    /// Another process holds the writer's lease of a distributed cluster.
    #[error(
        "{url} is already open in {holder}; pass shared=True in every process or read_only=True here, or stop that process; the lease of a dead one ends within seconds"
    )]
    WriterExists {
        /// The cluster.
        url: String,
        /// That process.
        holder: String,
    },
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        match error {
            StoreError::Full { path, source } => Error::DiskFull {
                path,
                shortage: Shortage::of(&source),
            },
            StoreError::NotRestoredYet { source, .. } => Error::Incomplete {
                url: source.from,
                detail: source.detail,
            },
            StoreError::Io { path, source } => Error::io(&path, source),
            StoreError::NewerFormat {
                path,
                expected,
                got,
            } => Error::NewerFormat {
                path,
                expected: expected.into(),
                got: got.into(),
            },
            other => Error::corrupt(other),
        }
    }
}

impl From<LogError> for Error {
    fn from(error: LogError) -> Error {
        match error {
            LogError::Full { path, source, .. } => Error::DiskFull {
                path,
                shortage: Shortage::of(&source),
            },
            LogError::Io { path, source } => Error::io(&path, source),
            LogError::NewerFormat {
                path,
                expected,
                got,
            } => Error::NewerFormat {
                path,
                expected: expected.into(),
                got: got.into(),
            },
            other @ LogError::Poisoned { .. } => Error::LogFailed {
                detail: other.to_string(),
            },
            other => Error::corrupt(other),
        }
    }
}

impl From<HostError> for Error {
    fn from(error: HostError) -> Error {
        match error {
            HostError::Wal(error) => error.into(),
            HostError::Store(error) => error.into(),
        }
    }
}

impl From<NetError> for Error {
    fn from(error: NetError) -> Error {
        match error {
            NetError::Option {
                option,
                expected,
                got,
            } => Error::invalid(option, expected, got),
            NetError::Thread(ref source) => {
                Error::unavailable("listen", &error, "a process that can start threads", source)
            }
            NetError::Host(error) => (*error).into(),
            NetError::Etcd { .. } | NetError::Refused { .. } => Error::Unreachable {
                detail: error.to_string(),
            },
        }
    }
}

impl From<MetaError> for Error {
    fn from(error: MetaError) -> Error {
        match error {
            MetaError::TooFew { got, needed, of } => Error::QuorumLost {
                have: got,
                of,
                need: needed,
                missing: Vec::new(),
                hint: "the manifest is replicated in the cluster's directory and in six node directories; bring the missing ones back".into(),
            },
            MetaError::Store(source) => source.downcast().map_or_else(Error::corrupt, |error| *error),
            other => Error::corrupt(other),
        }
    }
}

impl LinkError for Error {
    fn interrupted() -> Error {
        Error::Interrupted
    }

    fn discarded() -> Error {
        Error::WriterCrashed
    }

    fn unknown_commit(cause: Error) -> Error {
        Error::unknown_commit(cause)
    }

    fn from_text(text: String) -> Error {
        Error::corrupt(text)
    }

    fn is_interrupted(&self) -> bool {
        matches!(self, Error::Interrupted)
    }

    fn is_unknown_commit(&self) -> bool {
        matches!(self, Error::CommitUnknown { .. })
    }

    fn as_engine(&self) -> Option<&EngineError> {
        match self {
            Error::Engine(error) => Some(error),
            _ => None,
        }
    }
}

impl Error {
    /// Adds the path to a system error. A full disk becomes [`Error::DiskFull`], and a read-only file system becomes
    /// [`Error::ReadOnly`].
    pub fn io(path: &Path, source: io::Error) -> Error {
        match source.kind() {
            _ if is_full(&source) => Error::DiskFull {
                path: path.to_path_buf(),
                shortage: Shortage::of(&source),
            },
            io::ErrorKind::ReadOnlyFilesystem => Error::ReadOnly {
                reason: format!("{} is on a read-only file system", path.display()),
            },
            _ => Error::Io {
                path: path.to_path_buf(),
                source,
            },
        }
    }

    /// The error for an operation that only an embedded cluster supports. `fault` is the whole message.
    pub fn embedded_only(option: &'static str, fault: &'static str) -> Error {
        Error::unavailable(
            option,
            fault,
            "an embedded cluster",
            "a distributed cluster",
        )
    }

    /// An [`Error::Unavailable`]. `fault` is the whole message.
    pub fn unavailable(
        option: &'static str,
        fault: impl ToString,
        expected: impl ToString,
        got: impl ToString,
    ) -> Error {
        Error::Unavailable {
            option,
            fault: fault.to_string(),
            expected: expected.to_string(),
            got: got.to_string(),
        }
    }

    /// Wraps an error that only corrupt data or metadata can cause.
    pub fn corrupt(error: impl ToString) -> Error {
        let detail = error.to_string();
        Error::Corrupt { detail }
    }

    /// An [`Error::CommitUnknown`] for a commit that a member forwarded to the owner. The error has no LSN, because
    /// only the owner knew it.
    pub fn unknown_commit(source: Error) -> Error {
        let (lsn, source) = (Lsn::NONE, Box::new(source));
        Error::CommitUnknown { lsn, source }
    }

    /// An [`Error::OutsideWindow`] for an LSN that is not in `first..=last`.
    pub fn lsn_outside(lsn: Lsn, first: Lsn, last: Lsn) -> Error {
        Error::OutsideWindow {
            what: "LSN",
            expected: format!("{first} to {last}"),
            got: lsn.to_string(),
        }
    }

    /// An [`Error::InvalidOption`].
    pub fn invalid(option: &'static str, expected: impl ToString, got: impl ToString) -> Error {
        let (expected, got) = (expected.to_string(), got.to_string());
        Error::InvalidOption {
            option,
            expected,
            got,
        }
    }
}

/// Names the file in the error of an I/O operation.
pub trait AtPath<T> {
    /// Converts the error with [`Error::io`].
    fn at_path(self, path: &Path) -> Result<T>;
}

impl<T> AtPath<T> for io::Result<T> {
    fn at_path(self, path: &Path) -> Result<T> {
        self.map_err(|source| Error::io(path, source))
    }
}

/// Serializes an I/O error for another process, which rebuilds it from its errno, or from its text if it has none.
mod io_error {
    use serde::{Deserializer, Serializer};

    use super::*;

    pub fn serialize<S: Serializer>(error: &io::Error, to: S) -> Result<S::Ok, S::Error> {
        (error.raw_os_error(), error.to_string()).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<io::Error, D::Error> {
        let (number, text) = <(Option<i32>, String)>::deserialize(from)?;
        Ok(number.map_or_else(|| io::Error::other(text), io::Error::from_raw_os_error))
    }
}

/// Formats the "missing a, b; " clause of an error message. Returns an empty string if no node is missing.
fn missing_clause(missing: &[String]) -> String {
    match missing {
        [] => String::new(),
        nodes => format!("missing {}; ", nodes.join(", ")),
    }
}

/// The part of the message that names the directory's owner and the remedy.
fn owner(pid: Option<u32>) -> String {
    match pid {
        Some(pid) if pid == std::process::id() => {
            "this process; use that cluster, close it first, or pass shared=True to both opens"
                .into()
        }
        Some(pid) => format!("process {pid}; pass shared=True in every process, or close it there"),
        None => "an unknown process, which may have opened it with read_only=True; close it there"
            .into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_says_what_becomes_of_the_commit() {
        let message = Error::DiskFull {
            path: PathBuf::from("/c"),
            shortage: Shortage::Space,
        }
        .to_string();
        for expected in [
            "no space left for /c; free some space",
            "may still become durable",
            "outcome is unknown",
            "token",
        ] {
            assert!(message.contains(expected), "{message}");
        }
    }
}
