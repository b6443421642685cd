//! A simulated object store. Requests are lost, delayed or duplicated, and replies are lost or truncated.
//!
//! Each request is atomic once it arrives, as in S3. A request that has timed out may still execute later. In some runs
//! the store also loses or corrupts objects.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_control::backup::driver::{Failure, Fault, ObjectReader};
use aurora_control::backup::manifest::{BackupManifest, ObjectEntry, manifest_name};
use aurora_page::crc32c;
use aurora_redo::RedoError;

use super::mailbox::Mailbox;
use crate::env::rng::Rng;

/// The client's request timeout.
pub const REQUEST_TIMEOUT_US: u64 = 8_000;
/// The maximum delay of a request.
const LATE_US: u64 = 30_000;

/// The bytes of a layer, range or blob.
pub type File = Arc<Vec<u8>>;

/// The manifest entry for a file. A CRC stands in for the SHA-256.
pub(super) fn entry_of(file: &[u8]) -> ObjectEntry {
    let (bytes, sha256) = (file.len() as u64, format!("{:08x}", crc32c(file)));
    ObjectEntry {
        bytes,
        raw: bytes,
        sha256,
    }
}

/// The content of an object.
#[derive(Clone, Debug)]
pub enum Content {
    /// A layer, a range or a blob.
    File(File),
    /// A manifest.
    Manifest(Arc<BackupManifest>),
    /// A truncated, unreadable manifest.
    Torn,
}

/// A request to the object store.
#[derive(Clone, Debug)]
pub enum Request {
    /// Writes an object.
    Put {
        /// The name.
        name: String,
        /// The new content.
        content: Content,
        /// Whether to fail if the object exists.
        create: bool,
    },
    /// Reads a whole object.
    Get(String),
    /// Reads an object's trailer, which gives its size and checksum.
    Trailer(String),
    /// Lists the names under this prefix.
    List(&'static str),
    /// Deletes an object.
    Delete(String),
}

/// The object store's reply.
#[derive(Clone, Debug)]
pub enum Reply {
    /// The request succeeded.
    Done,
    /// The object already exists.
    Exists,
    /// The object does not exist.
    NotFound,
    /// The object's content.
    Content(Content),
    /// The object's trailer, if the object exists.
    Trailer(Option<ObjectEntry>),
    /// The names.
    Names(Vec<String>),
    /// Timeout. The request may have executed, may execute later, or may be lost.
    TimedOut,
}

/// The stored objects and the fault settings.
#[derive(Debug, Default)]
pub struct ObjectStore {
    objects: BTreeMap<String, Content>,
    /// Each object's size and checksum at upload.
    trailers: BTreeMap<String, ObjectEntry>,
    /// Objects that were corrupted (true) or lost (false).
    lost_or_corrupted: BTreeMap<String, bool>,
    /// Each lost or corrupted object version: its name, its manifest entry and the time at which it was uploaded again,
    /// if it was.
    losses: Vec<(String, ObjectEntry, Option<u64>)>,
    /// Whether this store loses and corrupts objects.
    loses_objects: bool,
    rng: Rng,
    /// The probability of each kind of message fault, per mille.
    fault_per_mille: u32,
    /// Requests sent before this time are lost.
    pub outage_until_us: u64,
    /// Whether the next put of a manifest or blob arrives just after its sender has given up.
    pub delays_put: bool,
    /// The number of deleted objects.
    pub deleted: u64,
}

impl ObjectStore {
    /// Creates an empty store with random fault settings. A script's store has only the faults that the script names.
    pub fn new(mut rng: Rng, is_scripted: bool) -> ObjectStore {
        let (loses_objects, fault_per_mille) = match is_scripted {
            true => (true, 0),
            false => (rng.chance(400), *rng.pick(&[0, 10, 40, 100])),
        };
        ObjectStore {
            loses_objects,
            fault_per_mille,
            rng,
            ..ObjectStore::default()
        }
    }

    /// Stops injecting message faults. Normal latency remains.
    pub fn stop_faults(&mut self) {
        self.fault_per_mille = 0;
        self.outage_until_us = 0;
        self.delays_put = false;
    }

    /// The delay of each delivery of a request: none if it is lost, two if it is duplicated.
    pub fn arrivals(&mut self, request: &Request, now_us: u64) -> Vec<u64> {
        if now_us < self.outage_until_us || self.rng.chance(self.fault_per_mille) {
            return Vec::new();
        }
        if matches!(request, Request::Put { name, .. } if !name.starts_with("base/") && !name.starts_with("log/"))
            && std::mem::take(&mut self.delays_put)
        {
            return vec![self.rng.between(REQUEST_TIMEOUT_US, 2 * REQUEST_TIMEOUT_US)];
        }
        let mut delays = vec![self.rng.between(30, 600)];
        if self.rng.chance(self.fault_per_mille) {
            // Give deletes a shorter maximum delay. A very late delete could remove a newer object of the same name.
            // Real stores do not prevent that, and a client's only defence is to wait before it reuses a name.
            let late = match request {
                Request::Delete(_) => REQUEST_TIMEOUT_US,
                _ => LATE_US,
            };
            delays[0] = self.rng.between(1_000, late);
        }
        if self.rng.chance(self.fault_per_mille) && !matches!(request, Request::Delete(_)) {
            delays.push(self.rng.between(30, LATE_US));
        }
        delays
    }

    /// The delay of a reply, or `None` if it is lost. May truncate the content in the reply.
    pub fn answers(&mut self, reply: &mut Reply) -> Option<u64> {
        if self.rng.chance(self.fault_per_mille) {
            return None;
        }
        if self.rng.chance(self.fault_per_mille)
            && let Reply::Content(content) = reply
        {
            *content = match content {
                Content::File(bytes) => {
                    let len = self.rng.index(bytes.len().max(1));
                    Content::File(Arc::new(bytes[..len].to_vec()))
                }
                _ => Content::Torn,
            };
        }
        Some(self.rng.between(30, 600))
    }

    /// Executes a request.
    pub fn execute(&mut self, request: Request, now_us: u64) -> Reply {
        match request {
            Request::Put {
                name,
                content,
                create,
            } => {
                if create && self.objects.contains_key(&name) {
                    return Reply::Exists;
                }
                self.lost_or_corrupted.remove(&name);
                let entry = match &content {
                    Content::File(bytes) => entry_of(bytes),
                    _ => ObjectEntry::default(),
                };
                for (lost, version, repaired_us) in &mut self.losses {
                    if *lost == name && *version == entry {
                        repaired_us.get_or_insert(now_us);
                    }
                }
                self.trailers.insert(name.clone(), entry);
                self.objects.insert(name, content);
                Reply::Done
            }
            Request::Get(name) => match self.objects.get(&name) {
                Some(content) => Reply::Content(content.clone()),
                None => Reply::NotFound,
            },
            Request::Trailer(name) => Reply::Trailer(self.trailers.get(&name).cloned()),
            Request::List(prefix) => {
                let prefix = format!("{prefix}/");
                let names = self.objects.keys().filter(|name| name.starts_with(&prefix));
                Reply::Names(names.cloned().collect())
            }
            Request::Delete(name) => {
                self.deleted += u64::from(self.objects.remove(&name).is_some());
                self.trailers.remove(&name);
                self.lost_or_corrupted.remove(&name);
                Reply::Done
            }
        }
    }

    /// Deletes a random file or flips one of its bits, if these faults are enabled. Returns its name.
    pub fn lose_or_corrupt(&mut self) -> Option<String> {
        let files = self.objects.iter();
        let files = files.filter(|(_, content)| matches!(content, Content::File(_)));
        let mut names: Vec<String> = files.map(|(name, _)| name.clone()).collect();
        if !self.loses_objects || names.is_empty() {
            return None;
        }
        // Prefer the newest log ranges, because the uploader reads them back when it merges them. A uniform choice
        // would rarely hit one.
        if self.rng.chance(600) && names.iter().any(|name| name.starts_with("log/")) {
            names.retain(|name| name.starts_with("log/"));
            names.drain(..names.len().saturating_sub(8));
        }
        let name = self.rng.pick(&names).clone();
        let version = self.trailers.get(&name)?.clone();
        let is_changed = self.rng.chance(500);
        match self.objects.get_mut(&name) {
            Some(Content::File(bytes)) if is_changed => {
                let mut changed = (**bytes).clone();
                let at = self.rng.index(changed.len().max(1));
                changed
                    .get_mut(at)
                    .map(|byte| *byte ^= 1 << self.rng.below(8))?;
                *bytes = Arc::new(changed);
            }
            _ => {
                self.objects.remove(&name);
                self.trailers.remove(&name);
            }
        }
        self.lost_or_corrupted.insert(name.clone(), is_changed);
        self.losses.push((name.clone(), version, None));
        Some(name)
    }

    /// The objects that were corrupted (true) or lost (false).
    pub fn lost_or_corrupted(&self) -> &BTreeMap<String, bool> {
        &self.lost_or_corrupted
    }

    /// Whether this version of an object was missing or corrupt at any time since `since_us`.
    pub fn was_lost_or_corrupted(&self, name: &str, entry: &ObjectEntry, since_us: u64) -> bool {
        self.losses.iter().any(|(lost, version, repaired_us)| {
            lost == name && version == entry && repaired_us.is_none_or(|us| us >= since_us)
        })
    }

    /// Whether message faults are off.
    pub fn is_fault_free(&self) -> bool {
        self.fault_per_mille == 0
    }

    /// All objects, bypassing the simulated network. For checkers only.
    pub fn objects(&self) -> &BTreeMap<String, Content> {
        &self.objects
    }
}

/// Why a step of a backup or restore failed.
#[derive(Debug)]
pub(super) enum Failed {
    /// A request for the named object failed.
    Object(String, Fault),
    /// The backup rejects this uploader, for example because another one has taken over.
    Refused(String),
    Other(String),
}

pub(super) type Step<T> = Result<T, Failed>;

impl Failed {
    pub(super) fn other(error: impl ToString) -> Failed {
        Failed::Other(error.to_string())
    }

    pub(super) fn late(name: &str) -> Failed {
        Failed::Other(format!("no answer about {name}"))
    }
}

impl std::fmt::Display for Failed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Failed::Object(name, fault) => write!(f, "{name}: {fault:?}"),
            Failed::Refused(detail) | Failed::Other(detail) => f.write_str(detail),
        }
    }
}

impl From<RedoError> for Failed {
    fn from(error: RedoError) -> Failed {
        Failed::Refused(error.to_string())
    }
}

impl Failure for Failed {
    fn fault(&self) -> Fault {
        match self {
            Failed::Object(_, fault) => *fault,
            _ => Fault::Other,
        }
    }

    fn refused(detail: String) -> Failed {
        Failed::Refused(detail)
    }
}

impl Mailbox {
    /// Reads an object's trailer. Tries three times, like the production client.
    pub(super) async fn tail(&self, name: &str) -> Step<Option<ObjectEntry>> {
        for _ in 0..3 {
            if let Reply::Trailer(tail) = self.object(Request::Trailer(name.into())).await {
                return Ok(tail);
            }
        }
        Err(Failed::late(name))
    }
}

impl ObjectReader for &Mailbox {
    type Error = Failed;

    async fn list(&self, prefix: &'static str) -> Step<Vec<String>> {
        match self.object(Request::List(prefix)).await {
            Reply::Names(names) => Ok(names),
            _ => Err(Failed::late(prefix)),
        }
    }

    async fn read(&self, name: &str, entry: Option<&ObjectEntry>) -> Step<Vec<u8>> {
        match self.object(Request::Get(name.into())).await {
            Reply::Content(Content::File(bytes))
                if entry.is_none_or(|it| it.accepts(&entry_of(&bytes))) =>
            {
                Ok(bytes.to_vec())
            }
            Reply::Content(_) => Err(Failed::Object(name.into(), Fault::Corrupt)),
            Reply::NotFound => Err(Failed::Object(name.into(), Fault::Missing)),
            _ => Err(Failed::late(name)),
        }
    }

    async fn read_manifest(&self, number: u64) -> Step<BackupManifest> {
        let name = manifest_name(number);
        match self.object(Request::Get(name.clone())).await {
            Reply::Content(Content::Manifest(manifest)) => Ok((*manifest).clone()),
            _ => Err(Failed::late(&name)),
        }
    }
}
