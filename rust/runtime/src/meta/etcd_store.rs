//! The manifest of a distributed cluster: one key in etcd, changed by compare-and-swap [4].

use std::path::PathBuf;
use std::sync::Arc;

use aurora_net::{Etcd, MANIFEST_KEY};
use aurora_proto::{Manifest, ManifestError, MetaError, MetaStore};
use parking_lot::Mutex;

use crate::error::Error;

/// The stored manifest names its author. Two processes that recover at once make the same edit, and each must be able
/// to tell whether its own write won.
const AUTHOR_KEY: &str = "author";

/// See the module. A manifest must be read before it is changed.
pub(crate) struct EtcdMetaStore {
    etcd: Arc<Etcd>,
    /// The random number that names this process.
    author: u64,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// etcd's revision of the manifest that was read or written last.
    revision: i64,
    /// Writes that got no answer. One of them may take effect at any time until the next write succeeds.
    in_doubt: Vec<Vec<u8>>,
}

impl EtcdMetaStore {
    pub(crate) fn new(etcd: Arc<Etcd>, author: u64) -> EtcdMetaStore {
        let known = Mutex::default();
        EtcdMetaStore {
            etcd,
            author,
            known,
        }
    }

    /// Whether the next writer may find a change that failed.
    pub(crate) fn is_in_doubt(&self) -> bool {
        !self.known.lock().in_doubt.is_empty()
    }

    /// Removes the manifest that was read or written last.
    pub(crate) fn remove(&self) -> Result<(), Error> {
        self.etcd.remove(MANIFEST_KEY, self.known.lock().revision)?;
        let found = self.read()?;
        found.map_or(Ok(()), |other| Err(Error::Fenced { by: other.epoch }))
    }

    fn decode(&self, bytes: &[u8]) -> Result<Manifest, Error> {
        let url = self.etcd.url().to_string();
        Manifest::decode(bytes).map_err(|error| match error {
            ManifestError::NewerFormat { expected, got } => Error::NewerFormat {
                path: PathBuf::from(url),
                expected,
                got,
            },
            error => Error::corrupt(format!("the manifest of {url}: {error}")),
        })
    }

    fn read(&self) -> Result<Option<Manifest>, Error> {
        let found = self.etcd.get(MANIFEST_KEY)?;
        self.known.lock().revision = found.as_ref().map_or(0, |entry| entry.revision);
        found.map(|entry| self.decode(&entry.value)).transpose()
    }

    fn write(&self, next: &Manifest) -> Result<(), Error> {
        let mut signed = next.clone();
        signed
            .config
            .insert(AUTHOR_KEY.into(), self.author.to_string());
        let (mut known, bytes) = (self.known.lock(), signed.encode());
        if !known.in_doubt.contains(&bytes) {
            known.in_doubt.push(bytes.clone());
        }
        let revision = loop {
            if let Some(revision) = self.etcd.swap(MANIFEST_KEY, known.revision, &bytes, 0)? {
                break revision;
            }
            match self.etcd.get(MANIFEST_KEY)? {
                Some(found) if found.value == bytes => break found.revision,
                // The caller was told that this one failed, and nobody else has acted on it. It is replaced.
                Some(found) if known.in_doubt.contains(&found.value) => {
                    known.revision = found.revision
                }
                Some(found) => {
                    let by = self.decode(&found.value)?.epoch;
                    return Err(Error::Fenced { by });
                }
                None => {
                    let url = self.etcd.url();
                    let detail = format!(
                        "{url}: the manifest is missing from etcd; bring back etcd's data directory"
                    );
                    return Err(Error::Unreachable { detail });
                }
            }
        };
        *known = Known {
            revision,
            in_doubt: Vec::new(),
        };
        Ok(())
    }
}

impl MetaStore for EtcdMetaStore {
    fn read_latest(&self) -> Result<Option<Manifest>, MetaError> {
        self.read().map_err(|error| MetaError::Store(error.into()))
    }

    /// The revision stands for the version, because the caller's manifest is the one that was read or written last.
    fn cas(&self, _expected: u64, next: &Manifest) -> Result<(), MetaError> {
        self.write(next)
            .map_err(|error| MetaError::Store(error.into()))
    }
}
