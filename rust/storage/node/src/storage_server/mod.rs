//! A storage server without its sockets, threads and clock: the node of one [`Directory`], from its creation until it
//! is erased.
//!
//! Any number of threads may call it. It needs one for [`Rounds`], and an [`Environment`].
//!
//! Lock order: [`StorageServer::slot`], and then that of `shared_host`. The other locks are leaves, except for that of
//! the schedule, which only upkeep takes.

mod environment;
mod local;
mod messages;
mod peers;
mod requests;
mod review;
mod served;
mod shared_host;
#[cfg(test)]
mod tests;
mod upkeep;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::Lsn;
use aurora_proto::Manifest;
use parking_lot::{Mutex, RwLock};

use crate::directory::{Directory, Found, Marks, Seed};
use crate::host::Host;
use crate::message::HostError;
pub use crate::storage_server::environment::{Environment, PeerLink};
pub use crate::storage_server::local::{LocalNode, NodeView};
use crate::storage_server::served::Served;
pub use crate::storage_server::upkeep::{Rounds, collected_bytes_per_s};
use crate::wire::{Identity, Report};

/// The limit on background I/O until a writer sends its own.
const BACKGROUND_BYTES_PER_S: u64 = 64 << 20;

/// See the module.
pub struct StorageServer {
    directory: Directory,
    zone: String,
    env: Arc<dyn Environment>,
    /// Requests and upkeep hold it for reading. It is written to replace the node.
    slot: RwLock<Slot>,
    /// Why it could not create a node. It is no spare until its disk takes writes again.
    unusable: Mutex<Option<String>>,
    /// The writer's limit on the I/O of compaction and scrubbing.
    background_bytes_per_s: AtomicU64,
    /// The folders of discarded records, as of the last look.
    discarded: Mutex<Vec<String>>,
}

/// What the server holds.
enum Slot {
    /// No node, or one whose files are lost.
    Blank,
    Served(Box<Served>),
}

impl StorageServer {
    /// Opens the node in a directory, if there is one. Nobody else may use the directory.
    pub fn open(
        directory: Directory,
        zone: String,
        env: Arc<dyn Environment>,
    ) -> Result<StorageServer, HostError> {
        let storage = StorageServer {
            directory,
            zone,
            env,
            slot: RwLock::new(Slot::Blank),
            unusable: Mutex::default(),
            background_bytes_per_s: AtomicU64::new(BACKGROUND_BYTES_PER_S),
            discarded: Mutex::default(),
        };
        storage.load(&mut storage.slot.write())?;
        storage.list_discarded();
        Ok(storage)
    }

    /// The host of its node, for a caller that has the server to itself.
    pub fn host_mut(&mut self) -> Option<&mut Host> {
        match self.slot.get_mut() {
            Slot::Blank => None,
            Slot::Served(served) => Some(served.server.host.get_mut()),
        }
    }

    /// Looks which folders of discarded records there are. The user removes them.
    fn list_discarded(&self) {
        let folders = self.directory.discarded();
        *self.discarded.lock() = folders.iter().map(|it| it.display().to_string()).collect();
    }

    /// Opens the directory. After an error the slot is unchanged.
    fn load(&self, slot: &mut Slot) -> Result<(), HostError> {
        *slot = match self.directory.open()? {
            Found::Blank => {
                self.env.info("the node is empty, and waits as a spare");
                Slot::Blank
            }
            Found::Lost(fault) => {
                self.env.warn(&format!(
                    "the node has lost its data ({fault}); the writer will rebuild it"
                ));
                Slot::Blank
            }
            Found::Node(identity, host, marks) => {
                self.env.info(&format!("opened {}", name(identity)));
                Slot::Served(Served::new(identity, *host, marks, self))
            }
        };
        Ok(())
    }

    /// Erases the node and creates an empty one, unless the sender's view of the server is out of date.
    fn assign(&self, replaces: Option<Identity>, identity: Identity, manifest: Arc<Manifest>) {
        let mut slot = self.slot.write();
        let may = match &*slot {
            Slot::Blank => replaces.is_none(),
            Slot::Served(old) => {
                let is_newer = old.server.promised(&old.server.host.lock()) <= manifest.epoch;
                replaces == Some(old.identity)
                    && old.identity.cluster == identity.cluster
                    && is_newer
            }
        };
        if !may || self.env.is_stopped() {
            return;
        }
        *slot = Slot::Blank;
        match self.directory.create(identity, &manifest) {
            Ok(host) => {
                self.env.info(&format!("created {}", name(identity)));
                *slot = Slot::Served(Served::new(identity, host, Marks::default(), self));
            }
            Err(error) => {
                let fault = format!("cannot create the node: {error}");
                self.env.warn(&fault);
                *self.unusable.lock() = Some(fault);
            }
        }
    }

    /// See [`LocalNode::adopt`].
    fn adopt(&self, identity: Identity, seed: &Seed) -> Option<Result<(), HostError>> {
        let mut slot = self.slot.write();
        let may =
            matches!(&*slot, Slot::Served(old) if old.identity == identity && old.is_unused());
        (may && !self.env.is_stopped()).then(|| {
            *slot = Slot::Blank;
            let host = self.directory.adopt(identity, seed)?;
            self.env.info(&format!("restored {}", name(identity)));
            *slot = Slot::Served(Served::new(identity, host, Marks::default(), self));
            Ok(())
        })
    }

    /// See [`LocalNode::erase`].
    fn erase(&self, identity: Identity) -> Option<Result<(), HostError>> {
        let mut slot = self.slot.write();
        let may = matches!(&*slot, Slot::Served(old) if old.identity == identity);
        (may && !self.env.is_stopped()).then(|| {
            // First, because a drop that is repeated passes over a blank server.
            self.directory.remove_discarded()?;
            self.list_discarded();
            *slot = Slot::Blank;
            self.directory.clear()?;
            self.env.info(&format!(
                "erased {}, because its cluster was dropped",
                name(identity)
            ));
            Ok(())
        })
    }

    fn report(&self, slot: &Slot) -> Report {
        let (zone, discarded) = (self.zone.clone(), self.discarded.lock().clone());
        let Slot::Served(served) = slot else {
            return Report {
                zone,
                failure: self.unusable.lock().clone(),
                discarded,
                ..Report::default()
            };
        };
        let promised = served.server.promised(&served.server.host.lock());
        let mut size = served.size.lock().clone();
        // The writer refuses a load by this figure, and a busy server measures the others late.
        if let Some(disk) = &mut size.disk {
            // A blob must not seem too large because of the space that it takes itself.
            let arriving = served.server.arriving_bytes.load(Ordering::Relaxed);
            disk.free = self.directory.free_bytes().map(|free| free + arriving);
        }
        let manifest_version = served.peers.lock().version();
        let crashed = served.is_doubtful().then_some(served.opening);
        Report {
            zone,
            identity: Some(served.identity),
            promised,
            manifest_version,
            seen_version: manifest_version.max(served.marks.lock().seen_version),
            failure: served.server.failure(),
            is_corrupt: served.is_corrupt.load(Ordering::Relaxed),
            repaired: served.repaired.load(Ordering::Relaxed),
            size,
            crashed,
            reviewed: Lsn(served.reviewed.load(Ordering::Acquire)),
            discarded,
        }
    }

    /// Closes the node. [`Environment::is_stopped`] must be true already. When this returns, nothing is written to the
    /// directory any more.
    pub fn close(&self) {
        let mut slot = self.slot.write();
        if let Slot::Served(served) = std::mem::replace(&mut *slot, Slot::Blank)
            && let Err(error) = served.note_stop(&self.directory)
        {
            self.env
                .warn(&format!("cannot record the end of the WAL: {error}"));
        }
    }
}

fn name(identity: Identity) -> String {
    format!("node {} of cluster {}", identity.node.0, identity.cluster)
}
