//! The manifest of a distributed cluster: one key in etcd, changed by compare-and-swap [4].

use std::path::PathBuf;
use std::sync::Arc;

use aurora_coordinator::{ManifestWriter, Register, Written};
use aurora_net::{Etcd, MANIFEST_KEY};
use aurora_proto::{Manifest, ManifestError, MetaError, MetaStore};
use parking_lot::Mutex;

use crate::error::Error;

/// See the module. A manifest must be read before it is changed.
pub(crate) struct EtcdMetaStore {
    etcd: Arc<Etcd>,
    writer: Mutex<ManifestWriter>,
}

impl Register for EtcdMetaStore {
    type Error = Error;

    fn get(&self) -> Result<Option<(i64, Vec<u8>)>, Error> {
        Ok(self
            .etcd
            .get(MANIFEST_KEY)?
            .map(|it| (it.revision, it.value)))
    }

    fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, Error> {
        Ok(self.etcd.swap(MANIFEST_KEY, revision, value, 0)?)
    }
}

impl EtcdMetaStore {
    /// `author` is the random number that names this process.
    pub(crate) fn new(etcd: Arc<Etcd>, author: u64) -> EtcdMetaStore {
        let writer = Mutex::new(ManifestWriter::new(author));
        EtcdMetaStore { etcd, writer }
    }

    /// Whether the next writer may find a change that failed.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.writer.lock().is_in_doubt()
    }

    /// Removes the manifest that was read or written last.
    pub(crate) fn remove(&self) -> Result<(), Error> {
        self.etcd
            .remove(MANIFEST_KEY, self.writer.lock().revision())?;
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
        let found = self.writer.lock().read(self)?;
        found.map(|bytes| self.decode(&bytes)).transpose()
    }

    fn write(&self, next: &Manifest) -> Result<(), Error> {
        match self.writer.lock().write(self, next)? {
            Written::Done => Ok(()),
            Written::Overtaken(other) => Err(Error::Fenced {
                by: self.decode(&other)?.epoch,
            }),
            Written::Missing => Err(Error::Unreachable {
                detail: format!(
                    "{}: the manifest is missing from etcd; bring back etcd's data directory",
                    self.etcd.url()
                ),
            }),
        }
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
