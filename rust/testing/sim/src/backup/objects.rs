//! The object store of a world: requests to it are lost, late, or arrive twice, and so are its answers; what is read comes in part.
//!
//! Every request is atomic once it arrives, as with S3 and with a rename. Who asked knows nothing until an answer comes: a request that was
//! given up may be carried out all the same, later. In some worlds it also loses objects, or changes a byte of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_control::backup::driver::{Failure, Fault, ObjectReader};
use aurora_control::backup::manifest::{BackupManifest, ObjectEntry, manifest_name};
use aurora_page::crc32c;
use aurora_redo::RedoError;

use super::desk::Desk;
use crate::env::rng::Rng;

/// A client gives a request up after this.
pub const PATIENCE_US: u64 = 8_000;
/// A request is on its way for so long at the most.
const LATE_US: u64 = 30_000;

/// The bytes of a layer, range or blob.
pub type File = Arc<Vec<u8>>;

/// What a manifest says of these bytes. A CRC stands for the SHA-256.
pub(super) fn entry_of(file: &[u8]) -> ObjectEntry {
    let (bytes, sha256) = (file.len() as u64, format!("{:08x}", crc32c(file)));
    ObjectEntry {
        bytes,
        raw: bytes,
        sha256,
    }
}

/// What lies under a name.
#[derive(Clone, Debug)]
pub enum Content {
    /// A layer or a range.
    File(File),
    /// A manifest.
    Manifest(Arc<BackupManifest>),
    /// Not all of one: it cannot be read.
    Torn,
}

/// What is asked of the store.
#[derive(Clone, Debug)]
pub enum Request {
    /// Under this name; only where there is none, if so asked.
    Put {
        /// The name.
        name: String,
        /// What lies there from then on.
        content: Content,
        /// Only if nothing does.
        create: bool,
    },
    /// Everything under a name.
    Get(String),
    /// Its end, which says what the whole is, if it is there.
    Tail(String),
    /// All names that begin with this and a slash.
    List(&'static str),
    /// Takes a name away.
    Delete(String),
}

/// What it answers.
#[derive(Clone, Debug)]
pub enum Reply {
    /// It is done.
    Done,
    /// Something lies there already.
    Exists,
    /// Nothing lies there.
    NotFound,
    /// What lies there.
    Content(Content),
    /// What its end says.
    Tail(Option<ObjectEntry>),
    /// The names.
    Names(Vec<String>),
    /// No answer came in time: it may have happened or not, or happen yet.
    Late,
}

/// The store, and what it does to requests.
#[derive(Debug, Default)]
pub struct ObjectStore {
    objects: BTreeMap<String, Content>,
    /// What each was when it came.
    tails: BTreeMap<String, ObjectEntry>,
    /// Objects that it has lost or changed; whether one is still there.
    spoiled: BTreeMap<String, bool>,
    /// Each version that it has lost or changed, and when that version was uploaded again.
    losses: Vec<(String, ObjectEntry, Option<u64>)>,
    /// Does it do that?
    spoils: bool,
    rng: Rng,
    /// Per mille of requests, and of answers, that go wrong in each way.
    trouble: u32,
    /// No request arrives before this.
    pub away_until_us: u64,
    /// Objects that were taken away.
    pub deleted: u64,
}

impl ObjectStore {
    /// An empty one.
    pub fn new(mut rng: Rng) -> ObjectStore {
        ObjectStore {
            spoils: rng.chance(400),
            trouble: *rng.pick(&[0, 10, 40, 100]),
            rng,
            ..ObjectStore::default()
        }
    }

    /// From now on it only takes its time.
    pub fn behave(&mut self) {
        self.trouble = 0;
        self.away_until_us = 0;
    }

    /// After how long a request arrives: once, twice, or never.
    pub fn arrivals(&mut self, request: &Request, now_us: u64) -> Vec<u64> {
        if now_us < self.away_until_us || self.rng.chance(self.trouble) {
            return Vec::new();
        }
        let mut delays = vec![self.rng.between(30, 600)];
        if self.rng.chance(self.trouble) {
            // A deletion that comes when its client has given it up long ago would take what has come there since: no store promises
            // that it does not, and nobody can do anything about it but to wait before a name is used again.
            let late = match request {
                Request::Delete(_) => PATIENCE_US,
                _ => LATE_US,
            };
            delays[0] = self.rng.between(1_000, late);
        }
        if self.rng.chance(self.trouble) && !matches!(request, Request::Delete(_)) {
            delays.push(self.rng.between(30, LATE_US));
        }
        delays
    }

    /// After how long an answer arrives, if it does; of what is read, perhaps only a part.
    pub fn answers(&mut self, reply: &mut Reply) -> Option<u64> {
        if self.rng.chance(self.trouble) {
            return None;
        }
        if self.rng.chance(self.trouble)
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

    /// Carries a request out.
    pub fn carry_out(&mut self, request: Request, now_us: u64) -> Reply {
        match request {
            Request::Put {
                name,
                content,
                create,
            } => {
                if create && self.objects.contains_key(&name) {
                    return Reply::Exists;
                }
                self.spoiled.remove(&name);
                let entry = match &content {
                    Content::File(bytes) => entry_of(bytes),
                    _ => ObjectEntry::default(),
                };
                for (lost, version, mended_us) in &mut self.losses {
                    if *lost == name && *version == entry {
                        mended_us.get_or_insert(now_us);
                    }
                }
                self.tails.insert(name.clone(), entry);
                self.objects.insert(name, content);
                Reply::Done
            }
            Request::Get(name) => match self.objects.get(&name) {
                Some(content) => Reply::Content(content.clone()),
                None => Reply::NotFound,
            },
            Request::Tail(name) => Reply::Tail(self.tails.get(&name).cloned()),
            Request::List(prefix) => {
                let prefix = format!("{prefix}/");
                let names = self.objects.keys().filter(|name| name.starts_with(&prefix));
                Reply::Names(names.cloned().collect())
            }
            Request::Delete(name) => {
                self.deleted += u64::from(self.objects.remove(&name).is_some());
                self.tails.remove(&name);
                self.spoiled.remove(&name);
                Reply::Done
            }
        }
    }

    /// Loses an object, or changes a byte of it, if it is a store that does.
    pub fn spoil(&mut self) -> Option<String> {
        let files = self.objects.iter();
        let files = files.filter(|(_, content)| matches!(content, Content::File(_)));
        let mut names: Vec<String> = files.map(|(name, _)| name.clone()).collect();
        if !self.spoils || names.is_empty() {
            return None;
        }
        // The newest ranges are read back when they are merged. By chance alone, one of them would hardly be hit.
        if self.rng.chance(600) && names.iter().any(|name| name.starts_with("log/")) {
            names.retain(|name| name.starts_with("log/"));
            names.drain(..names.len().saturating_sub(8));
        }
        let name = self.rng.pick(&names).clone();
        let version = self.tails.get(&name)?.clone();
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
                self.tails.remove(&name);
            }
        }
        self.spoiled.insert(name.clone(), is_changed);
        self.losses.push((name.clone(), version, None));
        Some(name)
    }

    /// Objects that are not as they were uploaded; whether each is still there.
    pub fn spoiled(&self) -> &BTreeMap<String, bool> {
        &self.spoiled
    }

    /// Whether this version of an object was lost or changed at any moment since a time.
    pub fn was_spoiled(&self, name: &str, entry: &ObjectEntry, since_us: u64) -> bool {
        self.losses.iter().any(|(lost, version, mended_us)| {
            lost == name && version == entry && mended_us.is_none_or(|us| us >= since_us)
        })
    }

    /// Do all requests and answers arrive?
    pub fn behaves(&self) -> bool {
        self.trouble == 0
    }

    /// Everything there is, as nobody in the world sees it: for the checkers.
    pub fn objects(&self) -> &BTreeMap<String, Content> {
        &self.objects
    }
}

/// Why a step of a backup or restore failed.
#[derive(Debug)]
pub(super) enum Failed {
    /// A request for an object.
    Object(String, Fault),
    /// The backup is somebody else's.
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

impl Desk {
    /// What the end of an object says. Asks three times, as the product's client does.
    pub(super) async fn tail(&self, name: &str) -> Step<Option<ObjectEntry>> {
        for _ in 0..3 {
            if let Reply::Tail(tail) = self.object(Request::Tail(name.into())).await {
                return Ok(tail);
            }
        }
        Err(Failed::late(name))
    }
}

impl ObjectReader for &Desk {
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
                if entry.is_none_or(|it| *it == entry_of(&bytes)) =>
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
