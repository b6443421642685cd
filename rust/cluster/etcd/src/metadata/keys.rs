//! Keys with revisions and leases. The keys without a lease are in one file, which is synced before a change returns.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_store::{Disk, atomic_file};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

/// It maps each key to its value and revision. Keys and values are in Base64.
pub const METADATA_FILE: &str = "metadata.json";
const TEMPORARY: &str = "metadata.tmp";
const FILE_BYTES_MAX: u64 = 1 << 30;

type Stored = BTreeMap<String, (String, i64)>;
type Entries = BTreeMap<Vec<u8>, Value>;

#[derive(Clone)]
pub(super) struct Value {
    pub(super) bytes: Vec<u8>,
    pub(super) revision: i64,
    /// Its lease, or 0.
    lease: i64,
}

struct Lease {
    length: Duration,
    renewed: Instant,
}

/// See the module.
pub(super) struct Keys {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    entries: Entries,
    revision: i64,
    leases: BTreeMap<i64, Lease>,
    last_lease: i64,
}

impl Keys {
    pub(super) fn open(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Keys> {
        let stored: Stored =
            match atomic_file::read(&*disk, &dir.join(METADATA_FILE), FILE_BYTES_MAX) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Stored::new(),
                bytes => serde_json::from_slice(&bytes?)?,
            };
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let decode = |text| BASE64.decode(text).map_err(invalid);
        let mut entries = Entries::new();
        for (key, (value, revision)) in stored {
            let (bytes, lease) = (decode(value)?, 0);
            entries.insert(
                decode(key)?,
                Value {
                    bytes,
                    revision,
                    lease,
                },
            );
        }
        Ok(Keys {
            revision: entries.values().map(|it| it.revision).max().unwrap_or(0),
            leases: BTreeMap::new(),
            last_lease: 0,
            disk,
            dir,
            entries,
        })
    }

    /// Drops the leases that have ended, with their keys.
    pub(super) fn expire(&mut self) {
        let leases = &mut self.leases;
        leases.retain(|_, it| it.renewed.elapsed() < it.length);
        (self.entries).retain(|_, it| it.lease == 0 || leases.contains_key(&it.lease));
    }

    /// The keys from `first` up to `end`, or only `first` if `end` is empty.
    pub(super) fn range<'a>(
        &'a self,
        first: &'a [u8],
        end: &'a [u8],
    ) -> impl Iterator<Item = (&'a Vec<u8>, &'a Value)> {
        let from_first = self.entries.range(first.to_vec()..);
        from_first.take_while(move |(key, _)| **key == first || key[..] < *end)
    }

    /// Gives a key a value with a lease, or removes it, if its last change has this revision. Returns the new revision.
    pub(super) fn swap(
        &mut self,
        key: Vec<u8>,
        expected: i64,
        new: Option<(Vec<u8>, i64)>,
    ) -> io::Result<Option<i64>> {
        if self.entries.get(&key).map_or(0, |it| it.revision) != expected {
            return Ok(None);
        }
        let (mut entries, revision) = (self.entries.clone(), self.revision + 1);
        let adds_stored = new.as_ref().is_some_and(|(_, lease)| *lease == 0);
        let old = match new {
            Some((bytes, lease)) => entries.insert(
                key,
                Value {
                    bytes,
                    revision,
                    lease,
                },
            ),
            None => entries.remove(&key),
        };
        // A write that fails may still have used the revision.
        self.revision = revision;
        if adds_stored || old.is_some_and(|it| it.lease == 0) {
            self.store(&entries)?;
        }
        self.entries = entries;
        Ok(Some(revision))
    }

    fn store(&self, entries: &Entries) -> io::Result<()> {
        let encode =
            |(key, it): (_, &Value)| (BASE64.encode(key), (BASE64.encode(&it.bytes), it.revision));
        let stored: Stored = entries
            .iter()
            .filter(|(_, it)| it.lease == 0)
            .map(encode)
            .collect();
        let bytes = serde_json::to_vec(&stored)?;
        atomic_file::replace(&*self.disk, &self.dir, (TEMPORARY, METADATA_FILE), &bytes).map(drop)
    }

    /// Starts a lease, and returns its id.
    pub(super) fn grant(&mut self, length: Duration) -> i64 {
        self.last_lease += 1;
        let renewed = Instant::now();
        self.leases
            .insert(self.last_lease, Lease { length, renewed });
        self.last_lease
    }

    /// Renews a lease that has not ended, and returns its length.
    pub(super) fn renew(&mut self, id: i64) -> Option<Duration> {
        let lease = self.leases.get_mut(&id)?;
        lease.renewed = Instant::now();
        Some(lease.length)
    }

    pub(super) fn revoke(&mut self, id: i64) {
        self.leases.remove(&id);
    }
}
