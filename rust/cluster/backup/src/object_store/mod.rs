//! The object store that holds a backup: a directory or an S3 bucket. All calls block.
//!
//! The layers above use only [`BackupStore`], so tests can substitute a store that fails, loses
//! objects or corrupts them.

pub(crate) mod address;
mod directory;
mod permissions;
pub(crate) mod prefixed;
pub(crate) mod probe;
mod runner;
pub(crate) mod s3;
mod temp_uploads;
pub(crate) mod transfer;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use address::Address;

/// How long a request to a bucket is retried after transient failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retries {
    /// Retry at most twice. For callers that report the failure and try again later by themselves.
    Brief,
    /// Retry for up to two minutes. For callers that would lose their work if a request failed.
    Patient,
}

/// Opens the object store at an address, without a request. `create` creates a missing directory.
pub(crate) fn connect(
    address: &Address,
    create: bool,
    private: bool,
    retries: Retries,
) -> Result<Arc<dyn BackupStore>, ObjectStoreError> {
    Ok(match address {
        Address::Directory(path) => Arc::new(directory::Directory::open(path, create, private)?),
        Address::Bucket(address) => Arc::new(s3::Bucket::open(address, retries)?),
    })
}

/// Why an object could not be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {detail}")]
pub struct ObjectStoreError {
    /// The kind of failure, which determines the caller's response.
    pub what: ObjectStoreFault,
    /// The store's error message.
    pub detail: String,
}

/// Kinds of failures of an object store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectStoreFault {
    /// There is no object of this name.
    NotFound,
    /// An object of this name already exists.
    Exists,
    /// The bucket or directory does not exist.
    NoSuchLocation,
    /// The credentials are missing, wrong, or do not permit the request.
    Denied,
    /// The store is out of space.
    Full,
    /// The request was cancelled, for example because the cluster is closing.
    Stopped,
    /// The store, or the way it is configured, cannot hold a backup. Waiting does not help.
    Unsupported,
    /// Any other failure. A retry may succeed.
    Unreachable,
}

impl fmt::Display for ObjectStoreFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ObjectStoreFault::NotFound => "no such object",
            ObjectStoreFault::Exists => "the object already exists",
            ObjectStoreFault::NoSuchLocation => "no such bucket or directory",
            ObjectStoreFault::Denied => {
                "access denied (the credentials are missing, wrong or insufficient)"
            }
            ObjectStoreFault::Full => "no space left",
            ObjectStoreFault::Stopped => "stopped",
            ObjectStoreFault::Unsupported => "the object store cannot be used",
            ObjectStoreFault::Unreachable => "the object store request failed",
        })
    }
}

impl ObjectStoreError {
    /// An error of this kind, with a message.
    pub fn new(what: ObjectStoreFault, detail: impl Into<String>) -> ObjectStoreError {
        ObjectStoreError {
            what,
            detail: detail.into(),
        }
    }

    pub(crate) fn unreachable(detail: impl ToString) -> ObjectStoreError {
        ObjectStoreError::new(ObjectStoreFault::Unreachable, detail.to_string())
    }

    pub(crate) fn stopped(detail: impl ToString) -> ObjectStoreError {
        ObjectStoreError::new(ObjectStoreFault::Stopped, detail.to_string())
    }

    pub(crate) fn unsupported(detail: impl Into<String>) -> ObjectStoreError {
        ObjectStoreError::new(ObjectStoreFault::Unsupported, detail)
    }
}

/// Yields the next piece of a streamed upload, or `None` at the end.
pub type Pieces<'a> = dyn FnMut() -> Result<Option<Vec<u8>>, ObjectStoreError> + 'a;

/// An object store: a flat namespace of objects.
pub trait BackupStore: Send + Sync + fmt::Debug {
    /// Writes an object. With `create_only`, fails with [`ObjectStoreFault::Exists`] instead of overwriting.
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError>;
    /// Streams an object that may be large. The object appears atomically.
    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError>;
    /// Reads a whole object.
    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError>;
    /// Reads a byte range of an object.
    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError>;
    /// The length of an object, or `None` if it does not exist.
    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError>;
    /// Lists the object names that begin with `prefix` and a slash, in ascending order.
    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError>;
    /// Deletes an object. Succeeds if it does not exist.
    fn delete(&self, name: &str) -> Result<(), ObjectStoreError>;
    /// Removes the partial uploads that killed processes left in the backup at `prefix`, in stores that have no
    /// lifecycle rules for that. The caller must have no upload in progress.
    fn clear_unfinished(&self, _prefix: &str) -> Result<(), ObjectStoreError> {
        Ok(())
    }
    /// Whether the store was found to lack atomic create-only writes, so that they are emulated.
    fn lacks_conditional_puts(&self) -> bool {
        false
    }
    /// Makes later requests fail fast if the store is unreachable. Requests to an overloaded store are still retried.
    fn report_network_errors(&self) {}
    /// Cancels the running requests and rejects new ones.
    fn stop(&self) {}
}
