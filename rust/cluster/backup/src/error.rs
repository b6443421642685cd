//! The errors of backup and restore. The runtime converts each into its own error of that kind.

use std::io;
use std::path::{Path, PathBuf};

use aurora_control::backup::BadTarget;
use aurora_store::{Shortage, StoreError};

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of a backup, a restore or a snapshot copy.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each message explains its variant and fields")]
pub enum Error {
    #[error("interrupted")]
    Interrupted,
    #[error("the cluster is closed")]
    Closed,
    #[error("option {option}: expected {expected}, got {got}")]
    InvalidOption {
        option: &'static str,
        expected: String,
        got: String,
    },
    #[error(transparent)]
    Target(#[from] BadTarget),
    #[error("backup at {url}: {detail}")]
    Backup { url: String, detail: String },
    #[error("backup at {url}: the restore could mean {} histories", histories.len())]
    SeveralHistories {
        url: String,
        histories: Vec<HistorySummary>,
    },
    #[error("the restore from {url} is not complete: {detail}")]
    Incomplete { url: String, detail: String },
    #[error("corrupt: {detail}")]
    Corrupt { detail: String },
    #[error("{} has format {got}, this release reads up to {expected}", path.display())]
    NewerFormat {
        path: PathBuf,
        expected: u32,
        got: u32,
    },
    #[error("{} {}", shortage.fault(), path.display())]
    DiskFull { path: PathBuf, shortage: Shortage },
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An error of the cluster itself, passed through unchanged.
    #[error(transparent)]
    Cluster(Box<dyn std::error::Error + Send + Sync>),
}

/// What a user needs to choose among the histories of a location.
#[derive(Debug)]
pub struct HistorySummary {
    /// The id of the cluster that wrote it.
    pub cluster: String,
    /// When a restore created that cluster. `None` for the location's first cluster.
    pub restored_us: Option<i64>,
    /// The time of its last commit or backtrack.
    pub latest_us: i64,
}

impl Error {
    pub(crate) fn invalid(
        option: &'static str,
        expected: impl ToString,
        got: impl ToString,
    ) -> Error {
        Error::InvalidOption {
            option,
            expected: expected.to_string(),
            got: got.to_string(),
        }
    }

    pub(crate) fn io(path: &Path, source: io::Error) -> Error {
        let path = path.to_path_buf();
        match aurora_store::is_full(&source) {
            true => Error::DiskFull {
                path,
                shortage: Shortage::of(&source),
            },
            false => Error::Io { path, source },
        }
    }

    /// A worker thread panicked. The panic hook has printed the cause.
    pub(crate) fn panicked(thread: &str) -> Error {
        let detail = format!("thread {thread} panicked");
        Error::Corrupt { detail }
    }
}
