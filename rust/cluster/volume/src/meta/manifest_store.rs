//! The manifest store: numbered files, replicated in the cluster's directory and six node directories.
//!
//! ```text
//!   <replica>/manifest-00000000000000000042     one version, created by link(2), never changed
//!   <replica>/manifest.tmp                      a version being written
//! ```
//! A version is committed when four of the seven replicas hold it, so it survives the loss of a zone and one more
//! directory. Only the holder of the directory lock writes. If the next owner finds the newest version on fewer than
//! four replicas, it completes the write. It must not drop that version, because the previous owner may have seen it
//! succeed:
//!
//! ```text
//!   v42 is committed           42 42 42 42 41 41 41
//!   three replicas are lost    42 -- -- -- 41 41 41
//!   the next owner opens       42 -- -- -- 42 42 42
//! ```
//! A failed write is rolled back on the replicas that it reached. If that fails too, the change may still take effect
//! at the next open. A caller that cannot tolerate this checks [`Meta::is_in_doubt`] and stops.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_os::error::Error;
use aurora_os::io::dir_lock::LOCK_FILE;
use aurora_os::io::parallel::parallel_outcomes;
use aurora_proto::{Manifest, ManifestError, MetaError, MetaStore, NodeInfo};
use aurora_store::{Disk, IDENTITY_FILE, atomic_file, is_host_error, is_link_unsupported};
use parking_lot::Mutex;

use crate::meta::etcd_store::EtcdMetaStore;
use crate::meta::layout;

/// The manifest setting that stores the backtrack window, in microseconds.
pub const WINDOW_KEY: &str = "window_us";

/// The manifest settings that a clone or a restored volume inherits from its source.
pub const INHERITED_KEYS: [&str; 12] = [
    WINDOW_KEY,
    Manifest::ENCRYPTION_KEY,
    Manifest::COLUMN_RUNS_KEY,
    Manifest::SQL_DECLARATIONS_KEY,
    Manifest::CHANGE_LOG_KEY,
    Manifest::SQL_CALLS_KEY,
    Manifest::COMBINED_RECORDS_KEY,
    Manifest::ROW_WRITERS_KEY,
    Manifest::SPILLED_COMMITS_KEY,
    Manifest::SEARCH_INDEXES_KEY,
    Manifest::HOST_ACCOUNTS_KEY,
    Manifest::BOUND_DEFINITIONS_KEY,
];

/// The file name prefix of manifest versions.
const PREFIX: &str = "manifest-";
/// The file name of a manifest version while it is being written.
const TEMP: &str = "manifest.tmp";
/// The number of versions kept in each replica, for diagnosis.
const VERSIONS_KEPT: usize = 2;
/// Attempts to roll back a failed change, because disk errors may be transient.
const ROLLBACK_TRIES: usize = 3;

/// The current manifest and its store.
pub struct Meta {
    /// Where the manifest is stored.
    pub store: ManifestStore,
    /// Its current version.
    pub manifest: Manifest,
}

/// Where the manifest is kept.
pub enum ManifestStore {
    /// Replicated files, in an embedded cluster.
    Dir(DirMetaStore),
    /// A key in etcd, in a distributed cluster.
    Etcd(EtcdMetaStore),
}

impl Meta {
    /// Replaces the manifest with `next` by compare-and-swap [4].
    ///
    /// # Errors
    /// The reason why the store did not commit the new version.
    pub fn advance(&mut self, next: Manifest) -> Result<(), MetaError> {
        match &self.store {
            ManifestStore::Dir(store) => store.cas(self.manifest.version, &next)?,
            ManifestStore::Etcd(store) => {
                let room = store.check_size_headroom(&self.manifest, &next);
                room.map_err(|error| MetaError::Store(error.into()))?;
                store.cas(self.manifest.version, &next)?;
            }
        }
        self.manifest = next;
        Ok(())
    }

    /// Like [`Meta::advance`], but also changes the set of directories that replicate the manifest. The new replicas
    /// are written first, so a manifest on an old replica never lists a replica that is still empty.
    ///
    /// # Errors
    /// As for [`Meta::advance`].
    pub fn advance_to(&mut self, next: Manifest, replicas: Vec<PathBuf>) -> Result<(), MetaError> {
        let ManifestStore::Dir(store) = &mut self.store else {
            return self.advance(next);
        };
        let added = replicas
            .iter()
            .filter(|replica| !store.replicas.contains(replica));
        let added: Vec<PathBuf> = added.cloned().collect();
        let bytes = next.encode();
        let written = added.iter().try_for_each(|replica| {
            let written = store.write_one(replica, next.version, &bytes);
            written.map_err(|failure| failed_at(replica, failure.error))
        });
        let swapped = written.and_then(|()| store.cas(self.manifest.version, &next));
        if let Err(error) = swapped {
            for replica in &added {
                store.roll_back(replica, next.version);
            }
            return Err(error);
        }
        store.replicas = replicas;
        self.manifest = next;
        Ok(())
    }

    /// Whether a manifest write that reported a failure may still take effect at the next open.
    pub fn is_in_doubt(&self) -> bool {
        match &self.store {
            ManifestStore::Dir(store) => !store.known.lock().in_doubt.is_empty(),
            ManifestStore::Etcd(store) => store.is_in_doubt(),
        }
    }
}

/// The manifest store of an embedded cluster.
pub struct DirMetaStore {
    disk: Arc<dyn Disk>,
    replicas: Vec<PathBuf>,
    /// Replicas whose disks were not mounted at the open. They are not written until they hold a node again.
    unmounted: Vec<PathBuf>,
    /// The cached state of the replicas. It stays valid, because the directory lock excludes other writers.
    known: Mutex<ReplicaState>,
}

/// The writer's view of the replicas.
#[derive(Default)]
struct ReplicaState {
    /// The version that was seen or written last.
    latest: u64,
    /// The replicas that may hold the next version although its write failed.
    in_doubt: BTreeSet<usize>,
}

/// Why no manifest could be read.
#[derive(Debug)]
pub enum Unreadable {
    /// The process cannot open this path.
    Refused(PathBuf, io::Error),
    /// The bytes are not a manifest that this release reads.
    Content(ManifestError),
}

impl From<Unreadable> for MetaError {
    fn from(error: Unreadable) -> MetaError {
        match error {
            Unreadable::Refused(path, source) => failed_at(&path, source),
            Unreadable::Content(error) => error.into(),
        }
    }
}

/// A failed write to one replica.
#[derive(Debug)]
struct WriteFailure {
    error: io::Error,
    /// Whether the replica may hold the version despite the error.
    in_doubt: bool,
}

/// The outcome of writing a version to all replicas.
struct WriteOutcome {
    held: BTreeSet<usize>,
    in_doubt: BTreeSet<usize>,
    failed: Option<(usize, io::Error)>,
}

impl DirMetaStore {
    /// A store in the cluster's directory and its nodes' directories.
    pub fn new(disk: Arc<dyn Disk>, replicas: Vec<PathBuf>) -> DirMetaStore {
        DirMetaStore {
            disk,
            replicas,
            unmounted: Vec::new(),
            known: Mutex::default(),
        }
    }

    /// Excludes the replicas in `unmounted` from writes.
    pub fn avoiding(self, unmounted: Vec<PathBuf>) -> DirMetaStore {
        DirMetaStore { unmounted, ..self }
    }

    /// Finds any readable manifest, to learn the nodes' directories. Searches `dir` and the default node locations two
    /// levels below it. An error explains why none could be read.
    pub fn discover(disk: &Arc<dyn Disk>, dir: &Path) -> Result<Option<Manifest>, Unreadable> {
        let has = |replica: &Path, name: &str| disk.exists(&replica.join(name));
        if has(dir, IDENTITY_FILE) && has(dir, "layers") {
            // `dir` is a storage node's directory. It holds manifests too, but must not be opened as a cluster.
            return Ok(None);
        }
        let below = |dir: &Path| -> Vec<PathBuf> {
            let names = layout::contents(&**disk, dir).unwrap_or_default();
            names.into_iter().map(|name| dir.join(name)).collect()
        };
        let zones = below(dir).into_iter().filter(|zone| !has(zone, LOCK_FILE));
        let nodes = zones.flat_map(|zone| below(&zone));
        let mut held = versions_in(disk, dir)?;
        let own = held.iter().flatten().next().map(|newest| newest.cluster);
        for replica in nodes {
            // Accept only manifests that list this directory as a node, because another cluster's nodes may be stored
            // here too.
            let is_this_node = |info: &NodeInfo| {
                layout::node_dir(dir, info) == replica
                    && (Path::new(&info.path).is_relative() || has(dir, LOCK_FILE))
            };
            let mut versions = versions_in(disk, &replica).unwrap_or_default();
            versions.retain(|held| match held {
                Ok(found) => {
                    own.is_none_or(|id| id == found.cluster) && found.nodes.iter().any(is_this_node)
                }
                Err(_) => has(&replica, IDENTITY_FILE),
            });
            held.append(&mut versions);
        }
        let mut unreadable = None;
        let mut best: Option<Manifest> = None;
        for held in held {
            match held {
                Ok(manifest) if best.as_ref().is_none_or(|b| b.version < manifest.version) => {
                    best = Some(manifest)
                }
                Ok(_) => {}
                Err(error) => unreadable = Some(error),
            }
        }
        match (best, unreadable) {
            (_, Some(error @ ManifestError::NewerFormat { .. })) | (None, Some(error)) => {
                Err(Unreadable::Content(error))
            }
            (best, _) => Ok(best),
        }
    }

    /// Reads the newest version without completing a partial write, for read-only opens.
    pub fn peek_latest(&self) -> Result<Option<Manifest>, MetaError> {
        Ok(self.newest()?.map(|(manifest, _)| manifest))
    }

    /// The newest version and the number of replicas that hold it. A failed change may have left different content
    /// under the same number. The later epoch then wins, or else the content on more replicas.
    fn newest(&self) -> Result<Option<(Manifest, usize)>, MetaError> {
        let read = |replica: &PathBuf| versions_in(&self.disk, replica);
        let versions: Vec<_> = self.replicas.iter().map(read).collect::<Result<_, _>>()?;
        let readable = self
            .replicas
            .iter()
            .filter(|replica| self.disk.list(replica).is_ok())
            .count();
        if readable < self.quorum_size() {
            return Err(MetaError::TooFew {
                got: readable,
                needed: self.quorum_size(),
                of: self.replicas.len(),
            });
        }
        let mut newest: Vec<(Manifest, usize)> = Vec::new();
        let mut unreadable = None;
        for held in versions.into_iter().flatten() {
            let manifest = match held {
                Ok(manifest) => manifest,
                Err(error @ ManifestError::NewerFormat { .. }) => return Err(error.into()),
                Err(error) => {
                    unreadable = Some(error);
                    continue;
                }
            };
            let version = newest.first().map_or(0, |(known, _)| known.version);
            if manifest.version > version {
                newest.clear();
            }
            match newest.iter_mut().find(|(known, _)| *known == manifest) {
                Some((_, copies)) => *copies += 1,
                None if manifest.version >= version => newest.push((manifest, 1)),
                None => {}
            }
        }
        match (
            newest
                .into_iter()
                .max_by_key(|(manifest, copies)| (manifest.epoch, *copies)),
            unreadable,
        ) {
            (None, Some(error)) => Err(error.into()),
            (newest, _) => Ok(newest),
        }
    }

    /// The replicas that exist and lack an intact copy of this version.
    pub fn replicas_missing(&self, manifest: &Manifest) -> Vec<PathBuf> {
        let lacks = |replica: &&PathBuf| {
            let mut held = versions_in(&self.disk, replica)
                .into_iter()
                .flatten()
                .flatten();
            self.disk.exists(replica) && !held.any(|held| held == *manifest)
        };
        self.replicas.iter().filter(lacks).cloned().collect()
    }

    /// Leaves only this committed version on the replicas, and in the `others` that hold an older one. A directory
    /// that cannot be written keeps its versions.
    pub fn replace_older_versions(&self, manifest: &Manifest, others: &[PathBuf]) {
        let bytes = manifest.encode();
        for dir in self.replicas.iter().chain(others) {
            let versions = version_numbers(&self.disk.list(dir).unwrap_or_default());
            let is_written = || self.write_one(dir, manifest.version, &bytes).is_ok();
            if versions.contains(&manifest.version) || !versions.is_empty() && is_written() {
                for older in versions.into_iter().filter(|it| *it < manifest.version) {
                    self.roll_back(dir, older);
                }
            }
        }
    }

    /// How many replicas must hold a version: four of seven.
    fn quorum_size(&self) -> usize {
        self.replicas.len() / 2 + 1
    }

    /// Writes a version to every replica: first the cluster's directory, then the nodes' in parallel, so that a file
    /// system can merge their syncs.
    fn write_everywhere(&self, manifest: &Manifest) -> WriteOutcome {
        let bytes = manifest.encode();
        let write = |replica: &PathBuf| self.write_one(replica, manifest.version, &bytes);
        let (home, nodes) = self.replicas.split_at(1);
        let mut results: Vec<_> = home.iter().map(write).collect();
        let panicked = |_| {
            Err(WriteFailure {
                error: io::Error::other("the writing thread panicked"),
                in_doubt: true,
            })
        };
        let ended = parallel_outcomes(nodes, write).into_iter();
        results.extend(ended.map(|ended| ended.unwrap_or_else(panicked)));
        let mut outcome = WriteOutcome {
            held: BTreeSet::new(),
            in_doubt: BTreeSet::new(),
            failed: None,
        };
        for (replica, result) in results.into_iter().enumerate() {
            match result {
                Ok(()) => drop(outcome.held.insert(replica)),
                Err(failure) => {
                    if failure.in_doubt {
                        outcome.in_doubt.insert(replica);
                    }
                    outcome.failed.get_or_insert((replica, failure.error));
                }
            }
        }
        outcome
    }

    fn write_one(&self, replica: &Path, version: u64, bytes: &[u8]) -> Result<(), WriteFailure> {
        let (temp, target) = (replica.join(TEMP), replica.join(name_of(version)));
        let prepared = || {
            let was_unmounted = self.unmounted.iter().any(|dir| dir == replica);
            if was_unmounted && !self.disk.exists(&replica.join(IDENTITY_FILE)) {
                let fault = format!("the disk of {} is not mounted", replica.display());
                return Err(io::Error::new(io::ErrorKind::NotFound, fault));
            }
            if self.disk.exists(&target) {
                // Replace an existing file of this version, which may be corrupt. The lock holder's content is
                // authoritative.
                self.disk.remove_file(&target)?;
            }
            atomic_file::write(&*self.disk, &temp, bytes)?.sync_data()
        };
        prepared().map_err(|error| WriteFailure {
            error,
            in_doubt: false,
        })?;
        let named = || {
            match self.disk.link(&temp, &target) {
                // Fall back to a rename on exFAT, SMB or FUSE without hard links. That is safe, because the directory
                // lock excludes other writers.
                Err(error) if is_link_unsupported(&error) => self.disk.rename(&temp, &target)?,
                linked => linked.and_then(|()| self.disk.remove_file(&temp))?,
            }
            self.disk.sync_dir(replica)
        };
        named().map_err(|error| WriteFailure {
            error,
            in_doubt: true,
        })?;
        self.drop_old(replica);
        Ok(())
    }

    /// Removes a failed version from a replica. Returns whether the removal is durable.
    fn roll_back(&self, replica: &Path, version: u64) -> bool {
        let target = replica.join(name_of(version));
        let remove_version = || {
            match self.disk.remove_file(&target) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
            self.disk.sync_dir(replica)
        };
        (0..ROLLBACK_TRIES).any(|_| remove_version().is_ok())
    }

    /// Removes all but the newest versions. A failed removal is retried at the next change.
    fn drop_old(&self, replica: &Path) {
        let versions = version_numbers(&self.disk.list(replica).unwrap_or_default());
        for &version in versions.iter().rev().skip(VERSIONS_KEPT) {
            let _ = self.disk.remove_file(&replica.join(name_of(version)));
        }
    }
}

impl MetaStore for DirMetaStore {
    fn read_latest(&self) -> Result<Option<Manifest>, MetaError> {
        let Some((manifest, copies)) = self.newest()? else {
            return Ok(None);
        };
        if copies < self.quorum_size() {
            let written = self.write_everywhere(&manifest).held.len();
            if written < self.quorum_size() {
                return Err(MetaError::TooFew {
                    got: written,
                    needed: self.quorum_size(),
                    of: self.replicas.len(),
                });
            }
        }
        self.known.lock().latest = manifest.version;
        Ok(Some(manifest))
    }

    fn cas(&self, expected: u64, next: &Manifest) -> Result<(), MetaError> {
        let mut known = self.known.lock();
        if known.latest != expected {
            return Err(MetaError::Conflict {
                expected,
                found: known.latest,
            });
        }
        let outcome = self.write_everywhere(next);
        if outcome.held.len() >= self.quorum_size() {
            *known = ReplicaState {
                latest: next.version,
                in_doubt: BTreeSet::new(),
            };
            return Ok(());
        }
        let got = outcome.held.len();
        known.in_doubt.extend(outcome.held);
        known.in_doubt.extend(outcome.in_doubt);
        known
            .in_doubt
            .retain(|replica| !self.roll_back(&self.replicas[*replica], next.version));
        Err(match outcome.failed {
            Some((replica, error)) => failed_at(&self.replicas[replica], error),
            None => MetaError::TooFew {
                got,
                needed: self.quorum_size(),
                of: self.replicas.len(),
            },
        })
    }
}

fn failed_at(path: &Path, source: io::Error) -> MetaError {
    MetaError::Store(Box::new(Error::io(path, source)))
}

fn name_of(version: u64) -> String {
    format!("{PREFIX}{version:020}")
}

/// Whether this is the file name of a manifest version.
pub fn is_manifest(name: &str) -> bool {
    name.starts_with(PREFIX)
}

fn version_numbers(names: &[String]) -> Vec<u64> {
    let mut numbers: Vec<u64> = names
        .iter()
        .filter_map(|name| name.strip_prefix(PREFIX)?.parse().ok())
        .collect();
    numbers.sort_unstable();
    numbers
}

/// Reads the newest manifest files of one replica, and returns the result of decoding each. Fails if the process lacks
/// the access or resources to open one, because that one might be the newest.
fn versions_in(
    disk: &Arc<dyn Disk>,
    replica: &Path,
) -> Result<Vec<Result<Manifest, ManifestError>>, Unreadable> {
    let names = unless_inaccessible(replica, disk.list(replica))?.unwrap_or_default();
    let mut versions = Vec::new();
    for version in version_numbers(&names)
        .into_iter()
        .rev()
        .take(VERSIONS_KEPT + 1)
    {
        let path = replica.join(name_of(version));
        let bytes = unless_inaccessible(&path, atomic_file::read(&**disk, &path, u64::MAX))?;
        versions.extend(bytes.map(|bytes| Manifest::decode(&bytes)));
    }
    Ok(versions)
}

/// The result of a read, or `None` if the path is missing or corrupt. Fails if the process lacks access or resources.
fn unless_inaccessible<T>(path: &Path, read: io::Result<T>) -> Result<Option<T>, Unreadable> {
    match read {
        Err(error) if is_host_error(&error) => Err(Unreadable::Refused(path.into(), error)),
        read => Ok(read.ok()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aurora_page::VolumeId;
    use aurora_proto::{ClusterId, NewCluster, NodeId, NodeInfo};
    use aurora_store::{MemDisk, OpenMode};

    fn replicas() -> Vec<PathBuf> {
        std::iter::once(PathBuf::from("/c"))
            .chain((1..=6).map(|n| PathBuf::from(format!("/c/az/node{n}"))))
            .collect()
    }

    fn store(disk: &Arc<dyn Disk>) -> DirMetaStore {
        for replica in replicas() {
            disk.create_dir_all(&replica).unwrap();
        }
        DirMetaStore::new(disk.clone(), replicas())
    }

    fn first() -> Manifest {
        let node = |n: u16| NodeInfo {
            id: NodeId(n),
            az: "az".into(),
            path: format!("az/node{}", n + 1),
            device: 0,
            incarnation: 1,
        };
        Manifest::create(NewCluster {
            cluster: ClusterId(7),
            origin: VolumeId(1),
            region: "eu-central-1".into(),
            page_bytes: 32 << 10,
            segment_pages: 1024,
            window: 100,
            nodes: (0..6).map(node).collect(),
            config: Default::default(),
            created_us: 1,
        })
    }

    #[test]
    fn a_version_survives_three_places_and_is_refused_with_four_gone() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let meta = store(&disk);
        assert!(meta.read_latest().unwrap().is_none());
        meta.cas(0, &first()).unwrap();
        let second = first().recovering();
        meta.cas(1, &second).unwrap();
        for removed in ["/c/az/node1", "/c/az/node2", "/c/az/node3"] {
            disk.remove_dir_all(Path::new(removed)).unwrap();
        }
        let again = DirMetaStore::new(disk.clone(), replicas());
        assert_eq!(again.read_latest().unwrap(), Some(second));
        disk.remove_dir_all(Path::new("/c/az/node4")).unwrap();
        let error = DirMetaStore::new(disk, replicas())
            .read_latest()
            .unwrap_err();
        assert!(
            matches!(
                error,
                MetaError::TooFew {
                    got: 3,
                    needed: 4,
                    of: 7
                }
            ),
            "{error}"
        );
    }

    #[test]
    fn a_failed_write_names_its_directory() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let meta = store(&disk);
        disk.remove_dir_all(Path::new("/c/az")).unwrap();
        let error = Error::from(meta.cas(0, &first()).unwrap_err());
        assert!(error.to_string().contains("/c/az/node1"), "{error}");
    }

    #[test]
    fn a_version_that_reached_one_place_is_completed_by_the_next_holder() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let meta = store(&disk);
        meta.cas(0, &first()).unwrap();
        let second = first().recovering();
        meta.write_one(&replicas()[3], second.version, &second.encode())
            .unwrap();
        let next = DirMetaStore::new(disk.clone(), replicas());
        assert_eq!(next.read_latest().unwrap(), Some(second.clone()));
        let copies = replicas()
            .iter()
            .filter(|p| disk.exists(&p.join(name_of(second.version))))
            .count();
        assert_eq!(copies, 7);
        assert!(matches!(
            next.cas(1, &second),
            Err(MetaError::Conflict {
                expected: 1,
                found: 2
            })
        ));
    }

    #[test]
    fn of_two_contents_with_one_number_the_one_in_more_places_counts() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let meta = store(&disk);
        meta.cas(0, &first()).unwrap();
        let (failed, second) = (first().with_config("a", "1"), first().recovering());
        for (n, replica) in replicas().iter().enumerate() {
            let content = if n < 3 { &failed } else { &second };
            meta.write_one(replica, content.version, &content.encode())
                .unwrap();
        }
        assert_eq!(
            DirMetaStore::new(disk, replicas()).read_latest().unwrap(),
            Some(second)
        );
    }

    /// A failed change is left on three replicas. The next change, with the same version number, was committed on the
    /// other four, but three of those were then lost.
    #[test]
    fn of_two_contents_with_one_number_that_of_the_later_epoch_counts() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let meta = store(&disk);
        meta.cas(0, &first()).unwrap();
        let (failed, second) = (first().with_config("a", "1"), first().recovering());
        assert!(failed.epoch < second.epoch && failed.version == second.version);
        for (n, replica) in replicas().iter().enumerate().skip(3) {
            let content = if n < 6 { &failed } else { &second };
            meta.write_one(replica, content.version, &content.encode())
                .unwrap();
        }
        assert_eq!(
            DirMetaStore::new(disk, replicas()).read_latest().unwrap(),
            Some(second)
        );
    }

    #[test]
    fn a_node_of_another_cluster_does_not_pass_for_the_directorys_own() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let (home, replica) = (Path::new("/c"), Path::new("/c/guests/node"));
        let meta = store(&disk);
        meta.cas(0, &first()).unwrap();
        disk.open(&home.join(LOCK_FILE), OpenMode::Create).unwrap();
        let mut guest = first().recovering();
        guest.cluster = ClusterId(8);
        guest.nodes[0].path = replica.to_str().unwrap().into();
        disk.create_dir_all(replica).unwrap();
        meta.write_one(replica, guest.version, &guest.encode())
            .unwrap();
        assert_eq!(DirMetaStore::discover(&disk, home).unwrap(), Some(first()));
    }

    #[test]
    fn damaged_copies_do_not_count_and_do_not_hide_the_others() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        store(&disk).cas(0, &first()).unwrap();
        for replica in &replicas()[..3] {
            let file = disk
                .open(&replica.join(name_of(1)), OpenMode::ReadWrite)
                .unwrap();
            file.write_all_at(b"x", 30).unwrap();
        }
        assert_eq!(
            DirMetaStore::new(disk.clone(), replicas())
                .read_latest()
                .unwrap(),
            Some(first())
        );
        assert_eq!(
            DirMetaStore::discover(&disk, Path::new("/c")).unwrap(),
            Some(first())
        );
    }
}
