//! [`BackupStore`] for a local directory.

use std::future::Future;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use rustix::io::Errno;
use tokio::task::spawn_blocking;

use super::permissions::DeniedBits;
use super::runner::Runner;
use super::transfer::{self, Parts, causes, check_length, if_found};
use super::{BackupStore, ObjectStoreError, ObjectStoreFault, Pieces, temp_uploads};

/// A directory whose files are the objects.
#[derive(Debug)]
pub(super) struct Directory {
    store: LocalFileSystem,
    path: PathBuf,
    denied_bits: DeniedBits,
    runner: Runner,
}

impl Directory {
    /// Opens a directory. `create` creates it if it is missing.
    pub(super) fn open(
        path: &std::path::Path,
        create: bool,
        private: bool,
    ) -> Result<Directory, ObjectStoreError> {
        let missing = |error: &dyn std::error::Error| {
            ObjectStoreError::new(ObjectStoreFault::NoSuchLocation, error.to_string())
        };
        let denied_bits = DeniedBits::of(path, private);
        if create {
            std::fs::create_dir_all(path).map_err(|error| missing(&error))?;
            denied_bits.restrict_root(path);
        }
        let unreadable = |_| {
            ObjectStoreError::new(
                ObjectStoreFault::NoSuchLocation,
                "check the path and its permissions",
            )
        };
        let store = LocalFileSystem::new_with_prefix(path).map_err(unreadable)?;
        Ok(Directory {
            store: store.with_fsync(true),
            path: path.canonicalize().map_err(|error| missing(&error))?,
            denied_bits,
            runner: Runner::new()?,
        })
    }

    /// Restricts the file permissions of a new object to those of the rest of the backup.
    fn restrict(&self, name: &str) -> Result<(), ObjectStoreError> {
        let (denied_bits, root, name) = (self.denied_bits, self.path.clone(), name.to_owned());
        self.run(async {
            Ok(spawn_blocking(move || denied_bits.restrict_object(&root, &name)).await?)
        })
    }

    fn run<T>(
        &self,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, ObjectStoreError> {
        self.runner.run(request)?.map_err(|error| fault_of(&error))
    }
}

impl BackupStore for Directory {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        let mode = match create_only {
            true => PutMode::Create,
            false => PutMode::Overwrite,
        };
        let path = Path::from(name);
        let put = self.store.put_opts(&path, bytes.into(), mode.into());
        match self.runner.run(put)? {
            Ok(_) => self.restrict(name),
            Err(error) if create_only && is_link_unsupported(&error) => {
                Err(ObjectStoreError::unsupported(format!(
                    "the file system does not support hard links ({error}); use a directory on another file system, or an s3:// URL"
                )))
            }
            Err(error) => Err(fault_of(&error)),
        }
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        let mut parts = Parts::new(pieces);
        if let Some(bytes) = parts.take_small()? {
            return self.put(name, bytes, false);
        }
        let mut upload = self.run(self.store.put_multipart(&Path::from(name)))?;
        let mut all = || {
            while let Some(part) = parts.take()? {
                self.run(upload.put_part(part.into()))?;
            }
            self.run(upload.complete()).map(drop)
        };
        all().inspect_err(|_| self.runner.clean_up(upload.abort()))?;
        self.restrict(name)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        let bytes = async { self.store.get(&Path::from(name)).await?.bytes().await };
        self.run(bytes).map(Vec::from)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let bytes = self.run(self.store.get_range(&Path::from(name), range.clone()))?;
        check_length(name, bytes.into(), range.end - range.start)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        let found = self.run(self.store.head(&Path::from(name)));
        if_found(found.map(|meta| meta.size))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.run(transfer::list(&self.store, &Path::ROOT, prefix))
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        if_found(self.run(self.store.delete(&Path::from(name)))).map(drop)
    }

    fn clear_unfinished(&self, prefix: &str) -> Result<(), ObjectStoreError> {
        let directory = self.path.join(prefix);
        self.run(async {
            let cleared = spawn_blocking(move || temp_uploads::clear(&directory)).await?;
            cleared.map_err(|error| object_store::Error::Generic {
                store: "directory",
                source: error.into(),
            })
        })
    }

    fn stop(&self) {
        self.runner.stop();
    }
}

fn io_cause(error: &object_store::Error) -> Option<&io::Error> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

/// Whether a create-only write failed because the file system lacks link(2), which such a write uses to give the file
/// its final name.
fn is_link_unsupported(error: &object_store::Error) -> bool {
    let errno = io_cause(error).and_then(Errno::from_io_error);
    // Check the message too: other steps of the write can also fail with EPERM, and only the message says which step
    // failed.
    matches!(errno, Some(Errno::PERM | Errno::OPNOTSUPP | Errno::NOSYS))
        && error.to_string().contains("Unable to rename file")
}

fn fault_of(error: &object_store::Error) -> ObjectStoreError {
    let what = match (error, io_cause(error)) {
        (object_store::Error::NotFound { .. }, _) => ObjectStoreFault::NotFound,
        (object_store::Error::AlreadyExists { .. }, _) => ObjectStoreFault::Exists,
        (_, Some(cause)) if cause.kind() == io::ErrorKind::PermissionDenied => {
            ObjectStoreFault::Denied
        }
        (_, Some(cause)) if aurora_store::is_full(cause) => ObjectStoreFault::Full,
        _ => ObjectStoreFault::Unreachable,
    };
    ObjectStoreError::new(what, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object_store::transfer::PART_BYTES;

    #[test]
    fn a_directory_works_as_an_object_store() {
        let dir = std::env::temp_dir().join(format!("aurora-place-{}", std::process::id()));
        assert!(
            Directory::open(&dir, false, true).is_err(),
            "there is none yet"
        );
        let store = Directory::open(&dir, true, true).expect("a place");
        store.put("a/b", b"hello".to_vec(), true).expect("new");
        let again = store.put("a/b", b"other".to_vec(), true);
        assert_eq!(again.map_err(|e| e.what), Err(ObjectStoreFault::Exists));
        let large = vec![7; PART_BYTES * 2 + 5];
        let mut pieces = large.chunks(1 << 20).map(<[u8]>::to_vec);
        store
            .put_pieces("a/large", &mut || Ok(pieces.next()))
            .expect("written");
        assert_eq!(store.get("a/large").expect("there"), large);
        assert_eq!(store.get_range("a/b", 1..3).expect("there"), b"el");
        assert_eq!(store.size("a/b"), Ok(Some(5)));
        assert_eq!(store.size("a/c"), Ok(None));
        assert_eq!(store.list("a").expect("names"), ["a/b", "a/large"]);
        store.delete("a/b").expect("gone");
        store.delete("a/b").expect("gone already");
        assert_eq!(
            store.get("a/b").map_err(|e| e.what),
            Err(ObjectStoreFault::NotFound)
        );
        store.stop();
        assert_eq!(
            store.get("a/large").map_err(|e| e.what),
            Err(ObjectStoreFault::Stopped)
        );
        std::fs::remove_dir_all(&dir).expect("removed");
    }
}
