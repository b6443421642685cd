//! The location, encryption key and retention of a backup.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_control::backup::{RETENTION_DAYS_MAX, RETENTION_DAYS_MIN};
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::format::pack::{self, Key};
use crate::object_store::address::{Address, address, directory};
use crate::object_store::prefixed::below;
use crate::object_store::probe::probe;
use crate::object_store::s3::{CredentialKind, credential_kind};
use crate::object_store::{BackupStore, ObjectStoreError, ObjectStoreFault, Retries, connect};
use crate::redact::redact;

const RETENTION_DAYS_DEFAULT: u32 = 7;
const INTERVAL_DEFAULT: Duration = Duration::from_secs(1);
const INTERVAL_MIN: Duration = Duration::from_millis(100);
const INTERVAL_MAX: Duration = Duration::from_secs(24 * 3600);
/// The default upload rate limit of base backups.
const BYTES_PER_S_DEFAULT: u64 = 64 << 20;
/// The default grace period for deletes. A restore should not use a superseded manifest for longer than this.
const DELETE_AFTER_DEFAULT: Duration = Duration::from_secs(3600);

/// The location and settings of a backup. When a cluster opens, options that are `None` default to its stored setting.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BackupOptions {
    /// A directory, `file:///directory`, or `s3://bucket/prefix`. When a cluster opens, an empty string selects the
    /// location that it has stored.
    pub url: String,
    /// For how many days every commit can be restored: 1 to 35.
    pub retention_days: Option<u32>,
    /// The 32-byte encryption key.
    pub key: Option<BackupKey>,
    /// Whether `key` derives from the data key of an encrypted cluster. Set when the cluster opens.
    pub is_key_derived: bool,
    /// The upload rate limit of base backups. Log uploads are not limited.
    pub bytes_per_s: Option<u64>,
    /// The pause between two upload rounds. Commits made meanwhile are uploaded together.
    pub interval: Option<Duration>,
    /// The id of the cluster whose backup to read, if the location holds several. `None` selects the one that
    /// continues the others.
    pub cluster: Option<String>,
    /// The name prefix of that cluster's backup within the location. A restore sets this field.
    pub prefix: String,
    /// Whether the uploader may only continue an existing backup, and must not create one. Set when the cluster opens.
    pub must_exist: bool,
    /// The grace period before an obsolete object is deleted, because a running restore may still read it.
    pub delete_after: Duration,
    /// Whether only the owning OS user may read a new backup directory (modes 0700 and 0600). Otherwise the umask
    /// decides.
    pub private: bool,
    /// An object store to use instead of `url`, for example in tests.
    #[serde(skip)]
    pub store: Option<Arc<dyn BackupStore>>,
}

/// The key of an encrypted backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupKey(pub(crate) Key);

impl BackupKey {
    /// Creates a key from raw bytes.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] unless there are exactly 32 bytes.
    pub fn new(bytes: &[u8]) -> Result<BackupKey> {
        let key = <[u8; pack::KEY_BYTES]>::try_from(bytes);
        let got = format!("{} bytes", bytes.len());
        let key = key.map_err(|_| Error::invalid("backup_key", "32 bytes", got))?;
        Ok(BackupKey(Key::new(key)))
    }
}

impl BackupOptions {
    /// Creates the default options for a backup at `url`: seven days of retention and no encryption.
    pub fn new(url: impl Into<String>) -> BackupOptions {
        BackupOptions {
            url: url.into(),
            retention_days: None,
            key: None,
            is_key_derived: false,
            bytes_per_s: None,
            interval: None,
            cluster: None,
            prefix: String::new(),
            must_exist: false,
            delete_after: DELETE_AFTER_DEFAULT,
            private: true,
            store: None,
        }
    }

    /// The days for which every commit can be restored.
    pub fn retention_days(&self) -> u32 {
        self.retention_days.unwrap_or(RETENTION_DAYS_DEFAULT)
    }

    /// The upload rate limit of base backups.
    pub fn bytes_per_s(&self) -> u64 {
        self.bytes_per_s.unwrap_or(BYTES_PER_S_DEFAULT)
    }

    /// The pause between two upload rounds.
    pub fn interval(&self) -> Duration {
        self.interval.unwrap_or(INTERVAL_DEFAULT)
    }

    /// Validates the options.
    pub fn check(&self) -> Result<()> {
        let days = self.retention_days();
        if !(RETENTION_DAYS_MIN..=RETENTION_DAYS_MAX).contains(&days) {
            let expected = format!("{RETENTION_DAYS_MIN} to {RETENTION_DAYS_MAX}");
            return Err(Error::invalid("backup_retention_days", expected, days));
        }
        if !(INTERVAL_MIN..=INTERVAL_MAX).contains(&self.interval()) {
            let (expected, got) = ("0.1 seconds to 24 hours", format!("{:?}", self.interval()));
            return Err(Error::invalid("backup_interval", expected, got));
        }
        if self.bytes_per_s() == 0 {
            return Err(Error::invalid("backup_bytes_per_s", "at least 1", 0));
        }
        match self.url.is_empty() {
            true => Ok(()),
            false => address(&self.url).map(drop),
        }
    }

    /// Rejects a backup directory that overlaps the cluster's: losing one must not lose the other.
    pub fn check_overlap(&self, cluster: &Path) -> Result<()> {
        let (Some(backup), Ok(cluster)) = (directory(&self.url), std::path::absolute(cluster))
        else {
            return Ok(());
        };
        match backup.starts_with(&cluster) || cluster.starts_with(&backup) {
            true => Err(Error::invalid(
                "backup",
                format!(
                    "a location that does not overlap the cluster's directory {}",
                    cluster.display()
                ),
                format!("{:?}", self.url),
            )),
            false => Ok(()),
        }
    }

    /// The credentials that a connection would use now, or `None` if it needs none. Makes no request.
    pub fn credentials(&self) -> Option<CredentialKind> {
        match (&self.store, address(&self.url)) {
            (None, Ok(Address::Bucket(_))) => credential_kind(),
            _ => None,
        }
    }

    /// Tests, for at most three seconds, whether the location can hold a backup.
    ///
    /// # Errors
    /// [`ObjectStoreFault::Unsupported`] if the location is permanently unusable. Any other fault may be transient.
    pub fn probe(&self) -> Result<(), ObjectStoreError> {
        if self.store.is_some() {
            return Ok(());
        }
        let invalid = |error: Error| ObjectStoreError::unsupported(error.to_string());
        probe(address(&self.url).map_err(invalid)?, self.private)
    }

    /// Fails if [`BackupOptions::probe`] finds that the location can never hold a backup.
    pub fn check_store(&self) -> Result<()> {
        match self.probe() {
            Err(error) if error.what == ObjectStoreFault::Unsupported => Err(self.failed(error)),
            _ => Ok(()),
        }
    }

    /// Opens the object store for a caller that retries by itself. `create` creates a missing directory.
    pub(crate) fn open_store(&self, create: bool) -> Result<Arc<dyn BackupStore>> {
        self.connect(create, Retries::Brief)
    }

    /// Opens the object store with requests that retry through a short outage. `create` creates a missing directory.
    pub(crate) fn open_store_with_long_retries(
        &self,
        create: bool,
    ) -> Result<Arc<dyn BackupStore>> {
        self.connect(create, Retries::Patient)
    }

    fn connect(&self, create: bool, retries: Retries) -> Result<Arc<dyn BackupStore>> {
        let root = match &self.store {
            Some(store) => store.clone(),
            None => connect(&address(&self.url)?, create, self.private, retries)
                .map_err(|e| self.failed(e))?,
        };
        Ok(below(root, &self.prefix))
    }

    /// Returns a copy of these options that uses an already open object store, so that all its users share the
    /// connection.
    pub(crate) fn bound_to(&self, store: &Arc<dyn BackupStore>) -> BackupOptions {
        BackupOptions {
            store: Some(store.clone()),
            ..self.clone()
        }
    }

    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_ref().map(|key| &key.0)
    }

    /// An error that names this backup.
    pub(crate) fn failed(&self, detail: impl ToString) -> Error {
        Error::Backup {
            url: redact(&self.url),
            detail: redact(&detail.to_string()),
        }
    }
}
