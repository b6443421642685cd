//! Verified reads and idempotent writes of the objects of a backup.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use aurora_control::backup::driver::{self, Failure, Fault, ObjectReader};
use aurora_proto::{FeatureLevel, Manifest};
use aurora_store::StoreError;

use crate::error::Error;
use crate::format::manifest::{
    BackupManifest, FORMAT_NAME, FormatObject, ObjectEntry, Unreadable, decode, manifest_name,
};
use crate::format::pack::{self, FORMAT, TAIL_BYTES, Tail, unpack};
use crate::object_store::address::directory;
use crate::object_store::{BackupStore, ObjectStoreError, ObjectStoreFault};
use crate::options::BackupOptions;

pub(crate) type StepResult<T> = Result<T, StepError>;

/// The failure of one step of a backup or restore.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StepError {
    #[error("{name}: {error}")]
    ObjectStore {
        name: String,
        error: ObjectStoreError,
    },
    #[error("object {name} is corrupt {damage}")]
    Damaged { name: String, damage: pack::Damaged },
    /// The node file that the backup was reading is corrupt.
    #[error("node {node}: {error}")]
    Source { node: u16, error: StoreError },
    /// The location's content cannot be used, and must not be written to.
    #[error("{0}")]
    Refused(String),
    /// The cluster cannot prove that it is the location's writer, for this reason.
    #[error(
        "{0}; if it is to write here from now on, run `aurora-engine confirm-backup` or call db.backup.confirm(), and otherwise pass another location as backup=, or backup=False"
    )]
    Unconfirmed(String),
    #[error(transparent)]
    Other(#[from] Error),
    #[error("cannot encode an object: {0}")]
    Pack(#[from] std::io::Error),
}

impl StepError {
    pub(crate) fn damaged(name: &str, damage: pack::Damaged) -> StepError {
        let name = name.into();
        StepError::Damaged { name, damage }
    }

    /// The object as a whole is not the expected one.
    pub(crate) fn mismatch(name: &str, expected: impl ToString, got: impl ToString) -> StepError {
        StepError::damaged(name, pack::damaged(0, expected, got))
    }

    /// Converts to the public error type, adding the backup's URL.
    pub(crate) fn of(self, options: &BackupOptions) -> Error {
        match self {
            StepError::Other(error) => error,
            other => options.failed(other),
        }
    }
}

impl Failure for StepError {
    fn fault(&self) -> Fault {
        match self {
            StepError::ObjectStore { error, .. } => match error.what {
                ObjectStoreFault::NotFound => Fault::Missing,
                ObjectStoreFault::Exists => Fault::Exists,
                ObjectStoreFault::Denied | ObjectStoreFault::Unsupported => Fault::Denied,
                ObjectStoreFault::Stopped => Fault::Stopped,
                _ => Fault::Other,
            },
            StepError::Damaged { .. } => Fault::Corrupt,
            StepError::Source { .. } => Fault::CorruptSource,
            _ => Fault::Other,
        }
    }

    fn refused(detail: String) -> StepError {
        StepError::Refused(detail)
    }
}

impl From<StoreError> for StepError {
    fn from(error: StoreError) -> StepError {
        StepError::Other(error.into())
    }
}

impl From<aurora_redo::RedoError> for StepError {
    fn from(error: aurora_redo::RedoError) -> StepError {
        StepError::Refused(format!("invalid timeline in a manifest: {error}"))
    }
}

pub(crate) fn at(name: &str) -> impl FnOnce(ObjectStoreError) -> StepError + '_ {
    move |error| StepError::ObjectStore {
        name: name.into(),
        error,
    }
}

pub(crate) fn format_object(
    manifest: &Manifest,
    options: &BackupOptions,
    created_us: i64,
) -> FormatObject {
    FormatObject {
        format: FORMAT,
        cluster: manifest.cluster.to_string(),
        page_bytes: manifest.page_bytes,
        segment_pages: manifest.segment_pages,
        created_us,
        compression: "zstd".into(),
        encryption: options.key().map(|_| "aes-256-gcm".into()),
        key_check: options.key().map(pack::Key::check),
    }
}

/// Reads the object `format`.
pub(crate) fn read_format(bytes: &[u8]) -> StepResult<FormatObject> {
    let refused = |detail: String| StepError::Refused(format!("{FORMAT_NAME}: {detail}"));
    let value: serde_json::Value =
        serde_json::from_slice(bytes).map_err(|e| refused(e.to_string()))?;
    match value.get("format").and_then(serde_json::Value::as_u64) {
        Some(got) if got != u64::from(FORMAT) => Err(refused(format!(
            "expected backup format {FORMAT}, got {got}; use a release of aurora-engine that reads it"
        ))),
        _ => serde_json::from_value(value).map_err(|e| refused(e.to_string())),
    }
}

/// Claims the location by creating its `format` object. If one already exists, returns that one.
pub(crate) fn begin(store: &dyn BackupStore, wanted: &FormatObject) -> StepResult<FormatObject> {
    let json = serde_json::to_vec_pretty(wanted).map_err(std::io::Error::other)?;
    match store.put(FORMAT_NAME, json, true) {
        Ok(()) => Ok(wanted.clone()),
        Err(error) => match store.get(FORMAT_NAME) {
            Ok(bytes) => read_format(&bytes),
            Err(_) => Err(at(FORMAT_NAME)(error)),
        },
    }
}

pub(crate) fn check_format(found: &FormatObject, wanted: &FormatObject) -> StepResult<()> {
    if found.cluster != wanted.cluster {
        return Err(of_another_cluster(found, wanted));
    }
    check_key(found, wanted.key_check.as_deref(), "backup_key").map_err(StepError::Refused)
}

pub(crate) fn of_another_cluster(found: &FormatObject, wanted: &FormatObject) -> StepError {
    StepError::Refused(format!(
        "the location holds another cluster's backup (expected cluster {}, got {}); choose another location",
        wanted.cluster, found.cluster
    ))
}

/// Checks the fingerprint of the key that was passed as `option` against the backup's.
pub(crate) fn check_key(
    found: &FormatObject,
    got: Option<&str>,
    option: &str,
) -> Result<(), String> {
    Err(match (found.key_check.as_deref(), got) {
        (Some(expected), Some(got)) if expected != got => {
            format!("wrong encryption key: expected fingerprint {expected}, got {got}")
        }
        (Some(_), None) => format!("the backup is encrypted; pass its key as {option}="),
        (None, Some(_)) => format!("the backup is not encrypted; leave out {option}="),
        _ => return Ok(()),
    })
}

/// Downloads and unpacks an object, and checks it against its manifest entry, if given.
pub(crate) fn read_object(
    store: &dyn BackupStore,
    options: &BackupOptions,
    name: &str,
    entry: Option<&ObjectEntry>,
) -> StepResult<Vec<u8>> {
    let object = store.get(name).map_err(at(name))?;
    let damaged = |damage| StepError::damaged(name, damage);
    let (raw, got) = unpack(name, options.key(), &object).map_err(damaged)?;
    match entry {
        Some(expected) if !expected.accepts(&got) => Err(StepError::mismatch(
            name,
            format!("sha-256 {}", expected.sha256),
            format!("sha-256 {}", got.sha256),
        )),
        _ => Ok(raw),
    }
}

pub(crate) fn check_sha256(name: &str, expected: &str, got: &str) -> StepResult<()> {
    if expected == got {
        return Ok(());
    }
    let (expected, got) = (format!("sha-256 {expected}"), format!("sha-256 {got}"));
    Err(StepError::mismatch(name, expected, got))
}

/// Returns the manifest entry for an object if it already exists, has a valid trailer and unpacks to `raw_bytes` bytes.
/// Another thread, or an interrupted round, may already have uploaded it.
pub(crate) fn existing_entry(
    store: &dyn BackupStore,
    name: &str,
    raw_bytes: u64,
) -> StepResult<Option<ObjectEntry>> {
    let Some(size) = store.size(name).map_err(at(name))? else {
        return Ok(None);
    };
    let from = size.saturating_sub(TAIL_BYTES as u64);
    let tail = store.get_range(name, from..size).map_err(at(name))?;
    let tail = Tail::read(&tail, size).ok();
    let same = tail.filter(|tail| tail.raw == raw_bytes);
    Ok(same.map(|tail| ObjectEntry {
        bytes: size,
        raw: tail.raw,
        sha256: tail.sha256,
    }))
}

/// Fails if the whole backup has disappeared. The mount point of an unmounted directory still accepts files, but no
/// restore would find them.
pub(crate) fn check_present(store: &dyn BackupStore) -> StepResult<()> {
    if store.size(FORMAT_NAME).map_err(at(FORMAT_NAME))?.is_some() {
        return Ok(());
    }
    Err(disappeared())
}

/// The store reported success before it had taken all pieces of the object.
pub(crate) fn ended_early(name: &str) -> StepError {
    let detail = "the upload ended before the end of the object";
    at(name)(ObjectStoreError::unreachable(detail))
}

/// Builds the error for a backup that this cluster has written but can no longer find. The condition may be temporary,
/// as with an unmounted disk.
pub(crate) fn disappeared() -> StepError {
    let detail = "the backup has disappeared; bring it back, or reopen the cluster with backup= to start a new backup";
    at(FORMAT_NAME)(ObjectStoreError::new(
        ObjectStoreFault::NoSuchLocation,
        detail,
    ))
}

/// Checks that uploaded objects exist before a manifest refers to them. Files written while the backup directory was
/// unmounted disappear when it is mounted again. Buckets need no check, because an unreachable bucket accepts no
/// writes.
pub(crate) fn check_arrived<'a>(
    store: &dyn BackupStore,
    url: &str,
    uploaded: impl Iterator<Item = (&'a String, &'a ObjectEntry)>,
) -> StepResult<()> {
    let mut uploaded = uploaded.peekable();
    if uploaded.peek().is_none() || directory(url).is_none() {
        return Ok(());
    }
    // Check the mount first: while the directory is unmounted, the objects would be found in the mount point.
    check_present(store)?;
    for (name, entry) in uploaded {
        if existing_entry(store, name, entry.raw)?.as_ref() != Some(entry) {
            let detail = "it is missing or different right after its upload; the directory may have been unmounted";
            return Err(at(name)(ObjectStoreError::new(
                ObjectStoreFault::NotFound,
                detail,
            )));
        }
    }
    Ok(())
}

/// An adapter through which `aurora_control::backup` lists and reads a backup's objects.
pub(crate) struct Objects<'a>(pub(crate) &'a dyn BackupStore, pub(crate) &'a BackupOptions);

impl ObjectReader for Objects<'_> {
    type Error = StepError;

    async fn list(&self, prefix: &'static str) -> StepResult<Vec<String>> {
        self.0.list(prefix).map_err(at(prefix))
    }

    async fn read(&self, name: &str, entry: Option<&ObjectEntry>) -> StepResult<Vec<u8>> {
        read_object(self.0, self.1, name, entry)
    }

    async fn read_manifest(&self, number: u64) -> StepResult<BackupManifest> {
        let name = manifest_name(number);
        let json = self.read(&name, None).await?;
        decode(&json).map_err(|fault| match fault {
            Unreadable::Invalid(error) => StepError::mismatch(&name, "a manifest", error),
            Unreadable::Newer(level) => StepError::Refused(format!(
                "the backup has feature level {level}, and this release reads up to {}; use a newer release of aurora-engine",
                FeatureLevel::SUPPORTED.number()
            )),
        })
    }
}

/// Reads the backup's newest manifest, which is stored either in full or as a delta against an earlier full manifest.
/// Returns `(current, base)`: the manifest with any delta applied, and the full manifest without it.
pub(crate) fn newest(
    store: &dyn BackupStore,
    options: &BackupOptions,
) -> StepResult<Option<(BackupManifest, BackupManifest)>> {
    run(driver::newest(Objects(store, options)))
}

/// Runs an async function of `aurora_control::backup` to completion. It needs no executor, because this crate's I/O
/// calls block instead of yielding.
pub(crate) fn run<T>(procedure: impl Future<Output = T>) -> T {
    match pin!(procedure).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(done) => done,
        Poll::Pending => unreachable!("a blocking driver never suspends"),
    }
}
