//! The object store that holds a backup: a directory or an S3 bucket. All calls block.
//!
//! The layers above use only [`ObjectPlace`], so tests can substitute a store that fails, loses
//! objects or corrupts them.

pub(crate) mod address;
mod directory;
mod permissions;
pub(crate) mod prefixed;
pub(crate) mod probe;
mod runner;
pub(crate) mod s3;
mod temp_uploads;
mod transfer;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use address::Address;

/// How long a request to a bucket is repeated while it fails for a reason that may pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retries {
    /// Twice, for a caller that reports the failure and tries again by itself.
    Brief,
    /// Through an outage of two minutes, for a caller whose work a failure would discard.
    Patient,
}

/// Opens the object store at an address, without a request. `create` creates a missing directory.
pub(crate) fn connect(
    address: &Address,
    create: bool,
    private: bool,
    retries: Retries,
) -> Result<Arc<dyn ObjectPlace>, PlaceError> {
    Ok(match address {
        Address::Directory(path) => Arc::new(directory::Directory::open(path, create, private)?),
        Address::Bucket(address) => Arc::new(s3::Bucket::open(address, retries)?),
    })
}

/// Why an object could not be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {detail}")]
pub struct PlaceError {
    /// What the caller can do about it.
    pub what: PlaceFault,
    /// In the store's words.
    pub detail: String,
}

/// Kinds of failures of an object store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlaceFault {
    /// There is no object of this name.
    NotFound,
    /// There is one already.
    Exists,
    /// The bucket or directory is not there.
    NoPlace,
    /// The credentials are missing, wrong, or do not allow it.
    Denied,
    /// No room.
    Full,
    /// Whoever asked is closing.
    Stopped,
    /// The store, or the way it is configured, cannot hold a backup. Waiting does not help.
    Unsupported,
    /// Anything else: it may work later.
    Unreachable,
}

impl fmt::Display for PlaceFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PlaceFault::NotFound => "no such object",
            PlaceFault::Exists => "the object already exists",
            PlaceFault::NoPlace => "no such bucket or directory",
            PlaceFault::Denied => {
                "access denied (the credentials are missing, wrong or insufficient)"
            }
            PlaceFault::Full => "no space left",
            PlaceFault::Stopped => "stopped",
            PlaceFault::Unsupported => "the object store cannot be used",
            PlaceFault::Unreachable => "the object store request failed",
        })
    }
}

impl PlaceError {
    /// A failure in some words.
    pub fn new(what: PlaceFault, detail: impl Into<String>) -> PlaceError {
        PlaceError {
            what,
            detail: detail.into(),
        }
    }

    pub(crate) fn unsupported(detail: impl Into<String>) -> PlaceError {
        PlaceError::new(PlaceFault::Unsupported, detail)
    }
}

/// Gives the next piece of an object that is written piece by piece; none at its end.
pub type Pieces<'a> = dyn FnMut() -> Result<Option<Vec<u8>>, PlaceError> + 'a;

/// A flat space of named objects.
pub trait ObjectPlace: Send + Sync + fmt::Debug {
    /// Writes an object; with `create_only`, one that is there is left alone and [`PlaceFault::Exists`].
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), PlaceError>;
    /// Writes an object that may be large. It is there entirely or not at all.
    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), PlaceError>;
    /// The bytes of an object.
    fn get(&self, name: &str) -> Result<Vec<u8>, PlaceError>;
    /// Some bytes of an object.
    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, PlaceError>;
    /// The length of an object; none where there is no such object.
    fn size(&self, name: &str) -> Result<Option<u64>, PlaceError>;
    /// Names that begin with `prefix` and a slash, ascending.
    fn list(&self, prefix: &str) -> Result<Vec<String>, PlaceError>;
    /// Removes an object; one that is not there is removed.
    fn delete(&self, name: &str) -> Result<(), PlaceError>;
    /// Removes what uploads have left whose process was killed, where the store has no rules that do so. None of the caller's is under way.
    /// It touches only the history at `prefix`.
    fn clear_unfinished(&self, _prefix: &str) -> Result<(), PlaceError> {
        Ok(())
    }
    /// Whether the store was found to lack atomic create-only writes, so that they are emulated.
    fn lacks_conditional_puts(&self) -> bool {
        false
    }
    /// From now on, a store that cannot be reached fails a request soon. An overloaded one is still waited for.
    fn report_network_errors(&self) {}
    /// Ends what is under way and refuses what comes: whoever asked is closing.
    fn stop(&self) {}
}
