//! The files of a storage server, which holds one node.
//!
//! ```text
//!   volume   the newest manifest that the node has heard, with its marks; written last and removed first
//!   wal/     the node's WAL
//!   store/   its identity, layers and blobs
//!   seed/    the layers and blobs of a restore or a clone, until they become the store
//!   stopped  empty; there while the node is stopped, if its marks have the exact end of its WAL
//!   discarded-N/   records that a recovery has missed
//! ```

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::{Manifest, ManifestError, NodeId, NodeSet, VolumeState};
use aurora_store::{
    CommitPoint, Disk, ForkTarget, KnownEnd, LogConfig, NodeFile, NodeIdentity, NodeStore,
    StoreError, WalLayout, WalLocation, WalSet, atomic_file, write_sequentially,
};
use serde::{Deserialize, Serialize};

use crate::host::{Host, HostConfig};
use crate::message::HostError;
use crate::node::Node;
use crate::node_files::{is_loss, node_config};
use crate::schedule::FlushLimits;
use crate::space::DiskUsage;
use crate::suspicion::{DISCARDED_PREFIX, DISCARDING, discarded_in};
use crate::wire::Identity;

const VOLUME: &str = "volume";
const VOLUME_TEMP: &str = "volume.tmp";
const WAL: &str = "wal";
const STORE: &str = "store";
const SEED: &str = "seed";
const STOPPED: &str = "stopped";
const VOLUME_BYTES_MAX: u64 = 64 << 20;

/// A file is longer than the pages in it, by its headers and checksums.
const PROBE_MARGIN_BYTES: u64 = 1 << 20;

const MARKS_KEY: &str = "node.marks";

/// The sizes that a storage server works with. The simulator makes them small, so that short runs cross them.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The files of its WAL. A disk that has failed must take one before it is used again.
    pub wal: LogConfig,
    /// The size of one message from node to node. Reading it delays the sender's acknowledgements.
    pub part_bytes: u64,
    /// When upkeep flushes.
    pub flush: FlushLimits,
    /// A sync flushes once this much is unflushed. Upkeep flushes much earlier, unless it has fallen behind.
    pub flush_bytes: u64,
}

impl Default for Sizes {
    fn default() -> Sizes {
        Sizes {
            wal: LogConfig::default(),
            part_bytes: 4 << 20,
            flush: FlushLimits::DEFAULT,
            flush_bytes: 128 << 20,
        }
    }
}

/// How far a node has come. Whatever is behind these has lost something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Marks {
    /// The WAL has had at least so many groups. A WAL with a zeroed tail looks intact otherwise.
    pub wal_groups: u64,
    /// The newest version of the manifest that a writer has sent.
    pub seen_version: u64,
}

impl Marks {
    fn of(manifest: &Manifest) -> Option<Marks> {
        let (groups, version) = manifest.config.get(MARKS_KEY)?.split_once(' ')?;
        Some(Marks {
            wal_groups: groups.parse().ok()?,
            seen_version: version.parse().ok()?,
        })
    }
}

/// What a node of a restored or cloned volume begins with.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Seed {
    /// The last LSN of the source that counts.
    pub at: Lsn,
    /// The numbers of its layers.
    pub layers: BTreeSet<u64>,
    /// Their GC horizon.
    pub floor: Lsn,
    /// The newest commit at or below it.
    pub floor_commit: Option<CommitPoint>,
}

/// What a storage server's directory holds.
#[derive(Debug)]
pub enum Found {
    /// Nothing: the server is a spare.
    Blank,
    /// A node whose files are missing or corrupt. They stay until the server is assigned again.
    Lost(String),
    /// A node.
    Node(Identity, Box<Host>, Marks),
}

/// Prepares a directory's disk for the files of a volume, which may be encrypted.
pub trait Unlock: Send + Sync + std::fmt::Debug {
    /// Called before a node of this volume is opened or created. Fails if the server's key does not fit.
    fn unlock(&self, manifest: &Manifest) -> io::Result<()>;
}

/// See the module.
#[derive(Clone, Debug)]
pub struct Directory {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    keys: Option<Arc<dyn Unlock>>,
    pub(crate) sizes: Sizes,
}

impl Directory {
    /// Whether the directory may contain this name.
    pub fn is_own(name: &str) -> bool {
        [VOLUME, VOLUME_TEMP, WAL, STORE, SEED, STOPPED, DISCARDING].contains(&name)
            || name.starts_with(DISCARDED_PREFIX)
    }

    /// A directory on a disk.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Directory {
        let (keys, sizes) = (None, Sizes::default());
        Directory {
            disk,
            path,
            keys,
            sizes,
        }
    }

    /// The same directory, with other sizes.
    pub fn with_sizes(self, sizes: Sizes) -> Directory {
        Directory { sizes, ..self }
    }

    /// The same directory, with the keys of its server.
    pub fn with_keys(self, keys: Arc<dyn Unlock>) -> Directory {
        let keys = Some(keys);
        Directory { keys, ..self }
    }

    fn unlock(&self, manifest: &Manifest) -> Result<(), StoreError> {
        let unlocked = self.keys.iter().try_for_each(|keys| keys.unlock(manifest));
        unlocked.map_err(io_error(&self.path))
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The folders in which it keeps records that a recovery has missed.
    pub fn discarded(&self) -> Vec<PathBuf> {
        discarded_in(&*self.disk, &self.path)
    }

    /// The folder of its node's page store.
    pub fn store_path(&self) -> PathBuf {
        self.path.join(STORE)
    }

    /// The folder of its WAL.
    pub fn wal_path(&self) -> PathBuf {
        self.path.join(WAL)
    }

    /// What its node's store keeps of the log, and the space that is left.
    pub fn usage(&self, store: &NodeStore) -> DiskUsage {
        let device = self.disk.device_of(&self.path).unwrap_or_default();
        DiskUsage::of(store, device, self.free_bytes()).condensed()
    }

    /// The space that is left on its disk, if the file system tells it.
    pub fn free_bytes(&self) -> Option<u64> {
        self.disk.free_bytes(&self.path).ok()
    }

    /// Whether it holds no node, not even a lost one.
    pub fn is_blank(&self) -> bool {
        !self.disk.exists(&self.path.join(VOLUME))
    }

    /// The zone that the volume has its node in, if that can be read.
    pub fn zone(&self) -> Option<String> {
        let node = NodeIdentity::read(&*self.disk, &self.store_path())
            .ok()?
            .node;
        Some(self.read_volume().ok()?.node(node)?.az.clone())
    }

    /// Opens the node and replays its WAL.
    ///
    /// # Errors
    /// Only what says nothing about the files: a newer format, missing permissions, exhausted resources.
    pub fn open(&self) -> Result<Found, HostError> {
        if self.is_blank() {
            return Ok(Found::Blank);
        }
        match self.open_node() {
            Err(HostError::Store(error)) if is_loss(&error) => Ok(Found::Lost(error.to_string())),
            found => found,
        }
    }

    fn open_node(&self) -> Result<Found, HostError> {
        let (file, dir) = (self.path.join(VOLUME), self.store_path());
        let bytes = atomic_file::read(&*self.disk, &file, VOLUME_BYTES_MAX);
        let manifest = match Manifest::decode(&bytes.map_err(io_error(&file))?) {
            Ok(manifest) => manifest,
            Err(error @ ManifestError::NewerFormat { .. }) => {
                let source = io::Error::new(io::ErrorKind::PermissionDenied, error);
                return Err(io_error(&file)(source).into());
            }
            Err(error) => return Ok(Found::Lost(format!("{}: {error}", file.display()))),
        };
        self.unlock(&manifest)?;
        let found = NodeIdentity::read(&*self.disk, &dir)?;
        let (cluster, id, config) = (manifest.cluster, found.node, node_config(&manifest));
        let store = NodeStore::open(self.disk.clone(), &dir, cluster, id, config)?;
        let marks = Marks::of(&manifest).unwrap_or_default();
        let end = KnownEnd {
            groups: marks.wal_groups,
            is_final: false,
        };
        let wal = WalSet::open(self.wal(&manifest, id), end)?;
        if !wal.is_complete {
            let faults = wal.set.faults().into_iter().map(|(_, fault)| fault);
            let faults = faults.collect::<Vec<_>>().join("; ");
            return Ok(Found::Lost(format!("the WAL is incomplete: {faults}")));
        }
        let mut node = Node::new(id, Some(store.into()));
        node.restore(&wal.entries)?;
        if !self.take_clean_stop().map_err(io_error(&self.path))? {
            node.doubt();
        }
        let identity = Identity {
            cluster,
            node: id,
            incarnation: found.incarnation,
        };
        Ok(Found::Node(
            identity,
            self.host(&manifest, wal.set, node).into(),
            marks,
        ))
    }

    /// Records that the node has all that it acknowledged, that the marks have the end of its WAL, and that it writes
    /// no more.
    pub fn note_clean_stop(&self) -> io::Result<()> {
        atomic_file::write(&*self.disk, &self.path.join(STOPPED), &[])?.sync_data()?;
        self.disk.sync_dir(&self.path)
    }

    /// Whether the node was stopped cleanly. The record goes before the WAL can grow. Removing a file needs no free
    /// space.
    fn take_clean_stop(&self) -> io::Result<bool> {
        let file = self.path.join(STOPPED);
        let is_present = self.disk.exists(&file);
        if is_present {
            self.disk.remove_file(&file)?;
            self.disk.sync_dir(&self.path)?;
        }
        Ok(is_present)
    }

    /// Whether the disk takes writes, one of `needed_bytes` among them. It writes that much, because the free space
    /// does not show a quota. No other thread may write the marks meanwhile.
    pub fn is_writable(&self, needed_bytes: u64) -> bool {
        let bytes = self
            .sizes
            .wal
            .file_bytes
            .max(needed_bytes + PROBE_MARGIN_BYTES);
        // A probe that cannot fit would take the last bytes from other users of the disk.
        if (self.free_bytes()).is_some_and(|free| free < bytes) {
            return false;
        }
        let temp = self.path.join(VOLUME_TEMP);
        let probe = || {
            self.disk.create_dir_all(&self.path)?;
            atomic_file::write(&*self.disk, &temp, &vec![0; bytes as usize])?.sync_data()
        };
        probe().and(self.disk.remove_file(&temp)).is_ok()
    }

    /// Records the marks of the directory's node, and a `newer` manifest. The verifier takes its timelines from that.
    pub fn write_marks(&self, marks: Marks, newer: Option<&Manifest>) -> io::Result<()> {
        let mut manifest = newer.cloned().map_or_else(|| self.read_volume(), Ok)?;
        let text = format!("{} {}", marks.wal_groups, marks.seen_version);
        manifest.config.insert(MARKS_KEY.into(), text);
        self.write_volume(&manifest)
    }

    /// The newest manifest that a writer has sent. The one that the node was created with may never have been stored.
    pub fn kept_manifest(&self) -> io::Result<Option<Manifest>> {
        let mut manifest = self.read_volume()?;
        let was_sent = Marks::of(&manifest).is_some_and(|it| it.seen_version >= manifest.version);
        manifest.config.remove(MARKS_KEY);
        Ok((was_sent && manifest.state != VolumeState::Recovering).then_some(manifest))
    }

    /// The manifest that the directory holds.
    pub fn read_volume(&self) -> io::Result<Manifest> {
        let bytes = atomic_file::read(&*self.disk, &self.path.join(VOLUME), VOLUME_BYTES_MAX)?;
        Manifest::decode(&bytes).map_err(io::Error::other)
    }

    fn write_volume(&self, manifest: &Manifest) -> io::Result<()> {
        let names = (VOLUME_TEMP, VOLUME);
        atomic_file::replace(&*self.disk, &self.path, names, &manifest.encode()).map(drop)
    }

    /// Erases the directory's node and creates an empty one. A crash on the way leaves the directory blank.
    pub fn create(&self, identity: Identity, manifest: &Manifest) -> Result<Host, HostError> {
        self.unlock(manifest)?;
        self.clear()?;
        let wal = WalSet::create(self.wal(manifest, identity.node))?;
        let (dir, config) = (self.store_path(), node_config(manifest));
        let store = NodeStore::create(self.disk.clone(), &dir, stored(identity), config)?;
        let mut node = Node::new(identity.node, Some(store.into()));
        node.begin_empty(manifest)?;
        self.write_volume(manifest).map_err(io_error(&self.path))?;
        Ok(self.host(manifest, wal, node))
    }

    /// Durably writes a piece of a file that [`Directory::adopt`] will use.
    pub fn receive(&self, file: NodeFile, offset: u64, bytes: &[u8]) -> io::Result<()> {
        file.write(&*self.disk, &self.path.join(SEED), offset, bytes)
    }

    /// Replaces the directory's empty node with one of the files that were received. A log-only node needs none.
    /// A crash on the way leaves the directory blank.
    pub fn adopt(&self, identity: Identity, seed: &Seed) -> Result<Host, HostError> {
        let manifest = self.read_volume().map_err(io_error(&self.path))?;
        self.erase(&[WAL, STORE])?;
        let target = ForkTarget {
            disk: self.disk.clone(),
            dir: self.store_path(),
            identity: stored(identity),
            config: node_config(&manifest),
            blobs: None,
        };
        let tails = vec![seed.at; manifest.pgs.len()];
        let states = manifest.branch_states(identity.node, seed.at, &tails);
        let store = if manifest.tails().contains(identity.node) {
            NodeStore::create_released(&target, &states)?
        } else {
            let received = self.path.join(SEED);
            let renamed = self.disk.rename(&received, &target.dir);
            renamed.map_err(io_error(&received))?;
            NodeStore::adopt(
                &target,
                &seed.layers,
                seed.floor,
                seed.floor_commit,
                &states,
            )?
        };
        let wal = WalSet::create(self.wal(&manifest, identity.node))?;
        let mut node = Node::new(identity.node, Some(store.into()));
        node.restore(&[])?;
        self.write_volume(&manifest).map_err(io_error(&self.path))?;
        Ok(self.host(&manifest, wal, node))
    }

    /// Erases the directory's node. A crash on the way leaves the directory blank.
    pub fn clear(&self) -> Result<(), HostError> {
        Ok(self.erase(&[WAL, STORE, SEED])?)
    }

    /// Removes the records that recoveries have missed. Only the end of their cluster may do that unasked.
    pub fn remove_discarded(&self) -> Result<(), HostError> {
        let folders = self
            .discarded()
            .into_iter()
            .chain([self.path.join(DISCARDING)]);
        for folder in folders.filter(|it| self.disk.exists(it)) {
            self.disk
                .remove_dir_all(&folder)
                .map_err(io_error(&folder))?;
        }
        Ok(())
    }

    /// Makes the directory blank, and then removes these folders.
    fn erase(&self, folders: &[&str]) -> Result<(), StoreError> {
        let erase = || {
            self.disk.create_dir_all(&self.path)?;
            let volume = self.path.join(VOLUME);
            if self.disk.exists(&volume) {
                self.disk.remove_file(&volume)?;
                self.disk.sync_dir(&self.path)?;
            }
            self.take_clean_stop()?;
            let dirs = folders.iter().map(|name| self.path.join(name));
            let mut dirs = dirs.filter(|dir| self.disk.exists(dir));
            dirs.try_for_each(|dir| self.disk.remove_dir_all(&dir))
        };
        erase().map_err(io_error(&self.path))
    }

    fn wal(&self, manifest: &Manifest, id: NodeId) -> WalLayout {
        WalLayout {
            disk: self.disk.clone(),
            places: vec![WalLocation {
                dir: self.wal_path(),
                blocks: NodeSet::one(id),
                config: self.sizes.wal,
            }],
            // Blocks of another cluster do not pass the checksums.
            salt: manifest.cluster.0 as u64,
            submit: write_sequentially,
        }
    }

    fn host(&self, manifest: &Manifest, wal: WalSet, node: Node) -> Host {
        let mut host = Host::new(HostConfig::of(manifest, self.sizes.part_bytes));
        (host.log, host.tails) = (Some(Arc::new(wal)), manifest.tails());
        host.insert(node);
        host
    }
}

fn stored(identity: Identity) -> NodeIdentity {
    NodeIdentity {
        cluster: identity.cluster,
        node: identity.node,
        incarnation: identity.incarnation,
    }
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    let path = path.to_path_buf();
    |source| StoreError::Io { path, source }
}
