//! The manifest of a distributed cluster: stored in etcd, changed by compare-and-swap [4].

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_coordinator::{ManifestWriter, Register, Written};
use aurora_net::{Etcd, ManifestKeys, NetError, Refusal};
use aurora_os::error::Error;
use aurora_proto::{Manifest, ManifestError, MetaError, MetaStore};
use parking_lot::Mutex;

use crate::meta::KEPT_KEY;

/// The limit on the encoded size of the manifest's snapshots and abandoned timelines. Any change of the manifest may
/// have to write them all again.
const RETAINED_BYTES_MAX: usize = 3 << 19;
/// The largest encoded size of an *interval*: the LSN range that each recovery adds to a timeline. The longest
/// timeline's intervals do not count towards `RETAINED_BYTES_MAX`, because the user cannot delete them.
const INTERVAL_BYTES: usize = 10;
/// The maximum number of intervals in all timelines together. An interval that several timelines share is encoded once,
/// but takes memory in each of them when decoded.
const INTERVALS_MAX: usize = 3 << 19;
/// The limit on intervals is raised, if necessary, to this multiple of the longest timeline's interval count, so that a
/// long history does not rule out snapshots and backtracks.
const TIMELINES_MIN: usize = 12;
/// The headroom below each limit, as a divisor of the manifest's size. A new snapshot must leave space for the
/// manifest to grow by a half, and a backtrack by a quarter. A cluster that can take no more snapshots can then still
/// backtrack, and one that can do neither can still record a recovery.
const SNAPSHOT_HEADROOM_DIVISOR: usize = 2;
const BACKTRACK_HEADROOM_DIVISOR: usize = 4;

/// A callback that receives each manifest after it is written to etcd, and before the writer acts on it.
type OnWritten = Box<dyn Fn(&Manifest) + Send + Sync>;

/// Returns the remedy that ends every error message about a manifest that etcd has lost.
pub(crate) fn recovery_hint(url: impl Display) -> String {
    format!(
        "run `aurora-engine recover-manifest {url}` to rebuild the manifest from the storage nodes"
    )
}

/// The message for a manifest that is missing from etcd, or older than it was.
pub fn manifest_lost(url: impl Display) -> String {
    format!("etcd has lost the current manifest; {}", recovery_hint(url))
}

/// The manifest store in etcd. A manifest must be read before it is changed.
pub struct EtcdMetaStore {
    etcd: Arc<Etcd>,
    writer: Mutex<ManifestWriter>,
    on_written: Option<OnWritten>,
}

impl Register for EtcdMetaStore {
    type Error = Error;

    fn get(&self) -> Result<Option<(i64, Vec<u8>)>, Error> {
        Ok(self.keys().get()?.map(|it| (it.revision, it.value)))
    }

    fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, Error> {
        Ok(self.keys().swap(revision, value)?)
    }
}

impl EtcdMetaStore {
    /// Creates a store. `author` is the random id of this process.
    pub fn new(etcd: Arc<Etcd>, author: u64) -> EtcdMetaStore {
        let writer = Mutex::new(ManifestWriter::new(author));
        EtcdMetaStore {
            etcd,
            writer,
            on_written: None,
        }
    }

    /// Sets the callback for each written manifest.
    pub(crate) fn with_on_written(self, on_written: OnWritten) -> EtcdMetaStore {
        let on_written = Some(on_written);
        EtcdMetaStore { on_written, ..self }
    }

    /// Rejects a snapshot or backtrack that would bring the manifest too close to a size limit. Every open needs
    /// space to record its recovery.
    pub(crate) fn check_size_headroom(&self, now: &Manifest, next: &Manifest) -> Result<(), Error> {
        let (part, what, remedy) = if next.snapshots.len() > now.snapshots.len() {
            (
                SNAPSHOT_HEADROOM_DIVISOR,
                "snapshot",
                "delete some snapshots",
            )
        } else if next.abandoned.len() > now.abandoned.len() {
            let remedy = "delete some snapshots, or shorten the backtrack window";
            (BACKTRACK_HEADROOM_DIVISOR, "backtrack", remedy)
        } else {
            return Ok(());
        };
        // The saved state of a backtrack may use the headroom, because it is removed before anything else is added.
        let transient = next
            .config
            .get(KEPT_KEY)
            .map_or(0, |it| KEPT_KEY.len() + it.len());
        let (bytes, with_headroom) = (next.encode().len() - transient, |size: usize| {
            size + size / part
        });
        let lengths = next.histories().map(|it| it.intervals().len());
        let longest = lengths.max().unwrap_or(0);
        if with_headroom(bytes.saturating_sub(longest * INTERVAL_BYTES)) <= RETAINED_BYTES_MAX
            && with_headroom(next.intervals()) <= INTERVALS_MAX.max(longest * TIMELINES_MIN)
        {
            // Also ask etcd whether it would accept the write. A large manifest is written in parts, but even a part
            // may exceed etcd's configured request size limit.
            match self.keys().check_write(with_headroom(bytes)) {
                Err(NetError::Refused {
                    refusal: Refusal::TooLarge,
                    ..
                }) => {}
                checked => return Ok(checked?),
            }
        }
        let got = format!(
            "{bytes} bytes, {} snapshots and {} abandoned timelines",
            next.snapshots.len(),
            next.abandoned.len()
        );
        let fault = format!(
            "the manifest has no room for another {what}: with {got} it would soon be too large; {remedy}"
        );
        Err(Error::unavailable("path", fault, "a smaller manifest", got))
    }

    /// Whether a write that reported a failure may have been applied, so that the next writer could read it.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.writer.lock().is_in_doubt()
    }

    /// Deletes from etcd the manifest that this store last read or wrote.
    pub(crate) fn remove(&self) -> Result<(), Error> {
        self.keys().remove(self.writer.lock().revision())?;
        let found = self.read()?;
        found.map_or(Ok(()), |other| Err(Error::Fenced { by: other.epoch }))
    }

    fn keys(&self) -> ManifestKeys<'_> {
        ManifestKeys(&self.etcd)
    }

    fn decode(&self, bytes: &[u8]) -> Result<Manifest, Error> {
        let url = self.etcd.url().to_string();
        Manifest::decode(bytes).map_err(|error| match error {
            ManifestError::NewerFormat { expected, got } => Error::NewerFormat {
                path: PathBuf::from(url),
                expected,
                got,
            },
            error => Error::corrupt(format!(
                "the manifest of {url}: {error}; {}",
                recovery_hint(&url)
            )),
        })
    }

    fn read(&self) -> Result<Option<Manifest>, Error> {
        let found = self.writer.lock().read(self)?;
        found.map(|bytes| self.decode(&bytes)).transpose()
    }

    fn write(&self, expected: u64, next: &Manifest) -> Result<(), Error> {
        let written = self.writer.lock().write(self, next)?;
        let found = match written {
            Written::Done => {
                self.on_written.iter().for_each(|callback| callback(next));
                // The change is committed. Delete the stored parts of older manifests. If that fails, the next change
                // deletes them.
                let revision = self.writer.lock().revision();
                let _ = self.keys().collect_garbage(revision);
                return Ok(());
            }
            Written::Overtaken(other) => Some(self.decode(&other)?),
            Written::Missing => None,
        };
        Err(match found.filter(|other| other.version >= expected) {
            Some(other) => Error::Fenced { by: other.epoch },
            None => Error::Unreachable {
                detail: manifest_lost(self.etcd.url()),
            },
        })
    }
}

impl MetaStore for EtcdMetaStore {
    fn read_latest(&self) -> Result<Option<Manifest>, MetaError> {
        self.read().map_err(|error| MetaError::Store(error.into()))
    }

    /// Compares etcd's key revision instead of the manifest's version. They are equivalent, because the caller's
    /// manifest is the one that this store last read or wrote.
    fn cas(&self, expected: u64, next: &Manifest) -> Result<(), MetaError> {
        self.write(expected, next)
            .map_err(|error| MetaError::Store(error.into()))
    }
}
