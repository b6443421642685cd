//! The backup setting that a cluster stores in its manifest, and the decision to resume or pause the backup when the
//! cluster opens.
//!
//! The setting stores no secrets, only enough to detect that one is missing. The backup then pauses, because continuing
//! would upload plaintext or fetch credentials from a different source.
//!
//! It also names the directory that writes to the location, and the backup's manifests repeat it. Any other directory
//! with the same cluster uploads nothing until someone confirms it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use aurora_control::directory_id::DirectoryId;
use aurora_page::Lsn;
use aurora_proto::Manifest;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::format::manifest::BackupManifest;
use crate::format::pack::Key;
use crate::object_store::address::{Address, address, directory};
use crate::object_store::s3::{CredentialKind, configured_endpoint};
use crate::objects::{StepError, StepResult};
use crate::options::BackupOptions;
use crate::redact::redact;
use crate::upload::home::Home;
use crate::upload::lineage::newest_writer;
use crate::upload::state::BackupStatus;

/// The setting's key in the manifest. Clones and restores do not copy it.
const SETTING_KEY: &str = "backup";
/// The key that keeps a chosen retention while the backup is off. The default could expire what the location holds.
const RETENTION_KEY: &str = "backup_retention_days";
const RECONFIGURE_HINT: &str = "or open the cluster with backup=False and set the backup up again";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Setting {
    /// The backup's URL, without user and password. A directory is stored as an absolute path.
    url: String,
    url_had_password: bool,
    key_fingerprint: Option<String>,
    credentials: Option<CredentialKind>,
    /// The endpoint that the environment supplied, if the URL has none.
    endpoint: Option<String>,
    retention_days: Option<u32>,
    bytes_per_s: Option<u64>,
    interval: Option<Duration>,
    /// The path and identity of the directory that writes to the location. Empty for a distributed cluster.
    home: String,
    home_id: Option<DirectoryId>,
    home_hardware: BTreeMap<String, String>,
    /// Whether someone has confirmed that this directory succeeds the location's earlier writer.
    is_confirmed: bool,
    /// The epoch of the latest confirmation, which settles the earlier disputes (see `upload::disputes`).
    confirmed_epoch: u64,
    /// Whether the uploader stopped because the location's existing backup did not match this cluster or its key. If
    /// so, the stored key fingerprint may be that of a wrong key.
    refused: bool,
    /// The id of the cluster's newest backup writer (a process that uploaded, see `upload::lineage`) when this location
    /// was chosen. If the newest id differs now, the cluster has since written to this location.
    writer_before: Option<u64>,
    at_close: StatusAtClose,
}

/// The backup's status at the last clean close.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct StatusAtClose {
    epoch: u64,
    last_error: Option<String>,
    restorable: Option<(u64, i64)>,
    earliest: Option<(u64, i64)>,
    stored_bytes: u64,
    manifest: u64,
    snapshots: Vec<String>,
}

/// The facts about a cluster that decide, while it opens, whether its backup resumes.
pub struct Opening<'a> {
    /// Its manifest.
    pub manifest: &'a Manifest,
    /// Its directory. A distributed cluster has none: the writer's lease in etcd keeps out a second writer.
    pub home: Option<&'a Home>,
    /// Whether it accepts no writes, and so uploads nothing.
    pub read_only: bool,
}

/// The backup configuration that applies until the cluster closes. The default is no backup.
#[derive(Debug, Default)]
pub struct BackupSetup {
    /// The caller's options, completed from the stored setting.
    pub options: Option<BackupOptions>,
    /// The status of a backup that uploads nothing until the cluster is reopened: `paused` or `stopped`.
    pub inactive: Option<BackupStatus>,
    /// The directory in which the cluster was opened.
    pub home: Option<Home>,
    setting: Option<Setting>,
}

impl BackupSetup {
    /// Combines the caller's options with the stored setting. Makes no request.
    pub fn new(requested: Option<&BackupOptions>, cluster: &Opening<'_>) -> Result<BackupSetup> {
        let mut options = requested.cloned().unwrap_or_else(|| BackupOptions::new(""));
        let is_explicit = !options.url.is_empty();
        let stored = match Setting::read(cluster.manifest) {
            _ if options.store.is_some() => None,
            Err(_) if is_explicit => None,
            stored => stored?,
        };
        options.url = match &stored {
            _ if is_explicit => absolute(&options.url)?,
            Some(stored) => stored.url.clone(),
            None => return Ok(BackupSetup::default()),
        };
        options.retention_days = (options.retention_days).or(chosen_retention(cluster.manifest));
        let stored = match stored {
            Some(stored) if !is_same_location(&stored.url, &redact(&options.url)) => {
                stored.check_move(&options, cluster.read_only)?;
                None
            }
            same => same,
        };
        if let Some(stored) = &stored {
            options.bytes_per_s = options.bytes_per_s.or(stored.bytes_per_s);
            options.interval = options.interval.or(stored.interval);
        }
        let mut wanted = Setting::of(&options);
        wanted.set_home(cluster.home);
        let writer = newest_writer(cluster.manifest);
        wanted.writer_before = stored.as_ref().map_or(writer, |it| it.writer_before);
        let mut pause = None;
        if let Some(stored) = &stored {
            // A missing backup may be on an unmounted disk, so start a new one only if the caller names the location.
            let has_written = writer != stored.writer_before || stored.at_close.manifest > 0;
            options.must_exist = has_written && !is_explicit;
            wanted.at_close = stored.at_close.clone();
            (wanted.is_confirmed, wanted.confirmed_epoch) =
                (stored.is_confirmed, stored.confirmed_epoch);
            if stored.check_home(cluster.home).is_err() {
                (wanted.home, wanted.home_id) = (stored.home.clone(), stored.home_id);
                wanted.home_hardware.clone_from(&stored.home_hardware);
            }
            // If the backup has a key of its own, a derived key means that the caller has passed none.
            let lacks_key =
                options.is_key_derived && stored.key_fingerprint != wanted.key_fingerprint;
            let mut passed = wanted.clone();
            passed
                .key_fingerprint
                .take_if(|_| lacks_key && stored.key_fingerprint.is_some());
            pause = match is_explicit {
                true => stored.missing_secret_reason(&passed),
                false => stored.pause_reason(&passed),
            };
            options.is_key_derived &= !(lacks_key && pause.is_some());
            if !is_explicit {
                (wanted.credentials, wanted.refused) = (stored.credentials, stored.refused);
            }
        }
        let inactive = match &pause {
            _ if cluster.read_only => {
                let is_current = wanted.at_close.epoch == cluster.manifest.epoch;
                let error = wanted.at_close.last_error.clone().filter(|_| is_current);
                Some(wanted.status(&options, "stopped", error))
            }
            Some(_) => Some(wanted.status(&options, "paused", pause.clone())),
            None => None,
        };
        // A store passed in as an object cannot be reopened from its URL, so no setting is saved for it.
        let wanted = options.store.is_none().then_some(wanted);
        Ok(BackupSetup {
            setting: if pause.is_some() { stored } else { wanted },
            options: Some(options),
            home: cluster.home.cloned(),
            inactive,
        })
    }

    /// Whether the backup is configured and neither paused nor stopped, so that it contacts the object store.
    pub fn is_active(&self) -> bool {
        self.options.is_some() && self.inactive.is_none()
    }

    /// Returns a new manifest version that stores this setting, or `None` if the stored setting is already the same.
    pub fn stored_in(&self, manifest: &Manifest) -> Option<Manifest> {
        let text = self.setting.as_ref().map(Setting::encode);
        if text.as_ref() == manifest.config.get(SETTING_KEY) {
            return None;
        }
        let mut next = manifest.with_config(SETTING_KEY, text.as_deref().unwrap_or_default());
        next.config.remove(RETENTION_KEY);
        if text.is_none() {
            next.config.remove(SETTING_KEY);
            let kept =
                chosen_retention(manifest).map(|days| (RETENTION_KEY.into(), days.to_string()));
            next.config.extend(kept);
        }
        Some(next)
    }
}

/// The retention that was last chosen for any location.
fn chosen_retention(manifest: &Manifest) -> Option<u32> {
    let stored = Setting::read(manifest).ok().flatten();
    let kept = || manifest.config.get(RETENTION_KEY)?.parse().ok();
    stored.and_then(|it| it.retention_days).or_else(kept)
}

/// Stores the backup's status in the manifest that is written at close, so that a later read-only open can report it.
pub fn record_backup_status(closed: &mut Manifest, status: &BackupStatus) {
    let Ok(Some(mut setting)) = Setting::read(closed) else {
        return;
    };
    let plain = |point: Option<(Lsn, i64)>| point.map(|(lsn, time_us)| (lsn.0, time_us));
    // Keep the previous status if this uploader never reached the store.
    if status.manifest > 0 {
        setting.at_close = StatusAtClose {
            restorable: plain(status.restorable),
            earliest: plain(status.earliest),
            stored_bytes: status.stored_bytes,
            manifest: status.manifest,
            snapshots: status.snapshots.clone(),
            ..StatusAtClose::default()
        };
    }
    match status.state {
        "refused" => setting.refused = true,
        "running" => setting.refused = false,
        _ => {}
    }
    setting.at_close.epoch = closed.epoch;
    setting.at_close.last_error.clone_from(&status.last_error);
    closed.config.insert(SETTING_KEY.into(), setting.encode());
}

/// Fails if the cluster's own setting names another directory as the writer. Needs no request.
pub(crate) fn check_home(manifest: &Manifest, home: Option<&Home>) -> StepResult<()> {
    Setting::read(manifest)?.map_or(Ok(()), |stored| stored.check_home(home))
}

/// Fails if another directory wrote the backup last. This catches a copy that has dropped its setting and made a new
/// one, or that spells the location differently.
pub(crate) fn check_last_writer(
    manifest: &Manifest,
    backup: &BackupManifest,
    home: Option<&Home>,
) -> StepResult<()> {
    if backup.number == 0 || is_confirmed(manifest)? {
        return Ok(());
    }
    Setting::in_config(&backup.volume.config)?.map_or(Ok(()), |last| last.check_home(home))
}

/// Whether the backup's last writer has recorded a directory that cannot be told from `home`.
pub(crate) fn is_written_from(backup: &BackupManifest, home: &Home) -> bool {
    let last = Setting::in_config(&backup.volume.config).ok().flatten();
    last.is_some_and(|last| last.check_home(Some(home)).is_ok())
}

/// The epoch in which the backup's last writer was confirmed, or 0.
pub(crate) fn confirmed_epoch(backup: &BackupManifest) -> u64 {
    let last = Setting::in_config(&backup.volume.config).ok().flatten();
    last.map_or(0, |last| last.confirmed_epoch)
}

/// Whether the cluster may succeed another writer of its location. Passing a store as an object, for which no setting
/// is saved, counts as a confirmation.
pub(crate) fn is_confirmed(manifest: &Manifest) -> Result<bool> {
    Ok(Setting::read(manifest)?.is_none_or(|setting| setting.is_confirmed))
}

/// The next manifest, in which `home` is the confirmed writer of the stored location.
pub(crate) fn with_confirmed(manifest: &Manifest, home: Option<&Home>) -> Manifest {
    let mut next = manifest.clone();
    next.version += 1;
    if let Ok(Some(mut setting)) = Setting::read(manifest) {
        setting.set_home(home);
        (setting.is_confirmed, setting.confirmed_epoch) = (true, manifest.epoch);
        next.config.insert(SETTING_KEY.into(), setting.encode());
    }
    next
}

impl Setting {
    fn read(manifest: &Manifest) -> Result<Option<Setting>> {
        Setting::in_config(&manifest.config)
    }

    fn in_config(config: &BTreeMap<String, String>) -> Result<Option<Setting>> {
        let text = config.get(SETTING_KEY);
        let read = text.map(|text| serde_json::from_str(text)).transpose();
        let expected = "a location or False, because the stored setting is unreadable";
        read.map_err(|error| Error::invalid("backup", expected, format!("none ({error})")))
    }

    fn encode(&self) -> String {
        serde_json::to_string(self).expect("strings and numbers are valid JSON")
    }

    fn of(options: &BackupOptions) -> Setting {
        let url = redact(&options.url);
        Setting {
            url_had_password: url != options.url,
            key_fingerprint: options.key().map(Key::check),
            credentials: options.credentials(),
            endpoint: endpoint_from_environment(&url),
            retention_days: options.retention_days,
            bytes_per_s: options.bytes_per_s,
            interval: options.interval,
            url,
            ..Setting::default()
        }
    }

    fn set_home(&mut self, home: Option<&Home>) {
        self.home = home.map(|home| home.path.clone()).unwrap_or_default();
        self.home_id = home.and_then(|home| home.id);
        self.home_hardware = home.map(|home| home.hardware.clone()).unwrap_or_default();
    }

    /// Fails if the backup is encrypted, and would continue in another location without a key.
    fn check_move(&self, to: &BackupOptions, is_read_only: bool) -> Result<()> {
        if self.key_fingerprint.is_none() || self.refused || to.key().is_some() || is_read_only {
            return Ok(());
        }
        let expected = "a key for the new location, because the backup has been encrypted so far (to stop that, open the cluster once with backup=False)";
        Err(Error::invalid("backup_key", expected, "none"))
    }

    /// Fails unless `home` is the directory that the setting names.
    fn check_home(&self, home: Option<&Home>) -> StepResult<()> {
        let writer = Home {
            path: self.home.clone(),
            id: self.home_id,
            hardware: self.home_hardware.clone(),
        };
        let Some(what) = home.and_then(|home| home.difference_from(&writer)) else {
            return Ok(());
        };
        Err(StepError::Unconfirmed(format!(
            "this directory {what} the cluster that wrote the backup, which was in {}",
            self.home
        )))
    }

    /// Returns the reason to pause the backup, if any, when the caller passed the stored location explicitly: the
    /// encryption key does not match, or the credentials are missing.
    fn missing_secret_reason(&self, now: &Setting) -> Option<String> {
        if self.key_fingerprint.is_some()
            && !self.refused
            && let Some(reason) = self.lacks_key(now)
        {
            return Some(reason);
        }
        // Accept a change of credentials, unless the new source is the metadata service or nothing. The client falls
        // back on that service when no credentials are configured, so such a change is probably accidental.
        let is_fallback = matches!(
            now.credentials,
            Some(CredentialKind::InstanceMetadata | CredentialKind::Missing)
        );
        let had_credentials = self.credentials != Some(CredentialKind::Missing);
        self.lacks_credentials(now)
            .filter(|_| is_fallback && had_credentials)
    }

    /// Returns the reason to pause the backup, if any, when the caller passed no location and the stored one applies.
    fn pause_reason(&self, now: &Setting) -> Option<String> {
        if self.url_had_password {
            return Some(
                "the URL had a password, which is not stored; pass the full URL as backup=".into(),
            );
        }
        let other_endpoint = || {
            let endpoint = self.endpoint.as_deref().unwrap_or("Amazon S3");
            (self.endpoint != now.endpoint).then(|| {
                format!(
                    "the backup was set up for {endpoint}, but the environment selects another endpoint; correct AWS_ENDPOINT_URL, or pass backup= again"
                )
            })
        };
        self.lacks_key(now)
            .or_else(|| self.lacks_credentials(now))
            .or_else(other_endpoint)
    }

    fn lacks_key(&self, now: &Setting) -> Option<String> {
        let fault = match (&self.key_fingerprint, &now.key_fingerprint) {
            (expected, got) if expected == got => return None,
            (None, _) => "the backup is not encrypted; omit backup_key=".into(),
            (Some(_), None) => "the encryption key is missing; pass it as backup_key=".into(),
            (Some(expected), Some(_)) => {
                format!("wrong encryption key; pass the key with fingerprint {expected}")
            }
        };
        Some(format!("{fault}, {RECONFIGURE_HINT}"))
    }

    fn lacks_credentials(&self, now: &Setting) -> Option<String> {
        // Always accept keys from environment variables: they are set deliberately, and reading them needs no network
        // request.
        let is_fine = [self.credentials, Some(CredentialKind::Keys)].contains(&now.credentials);
        if is_fine {
            return None;
        }
        let kind = self
            .credentials
            .map_or("unsigned requests".into(), |kind| kind.to_string());
        Some(format!(
            "the credentials that the backup was set up with ({kind}) are missing; provide them and reopen the cluster, {RECONFIGURE_HINT}"
        ))
    }

    fn status(
        &self,
        options: &BackupOptions,
        state: &'static str,
        last_error: Option<String>,
    ) -> BackupStatus {
        let typed = |point: Option<(u64, i64)>| point.map(|(lsn, time_us)| (Lsn(lsn), time_us));
        BackupStatus {
            url: self.url.clone(),
            state,
            last_error,
            restorable: typed(self.at_close.restorable),
            earliest: typed(self.at_close.earliest),
            lag: Duration::ZERO,
            uploaded_bytes: 0,
            stored_bytes: self.at_close.stored_bytes,
            manifest: self.at_close.manifest,
            retention_days: options.retention_days(),
            interval: options.interval(),
            base_in_progress: false,
            snapshots: self.at_close.snapshots.clone(),
        }
    }
}

/// Makes a relative directory absolute, so that it survives a change of the working directory.
fn absolute(url: &str) -> Result<String> {
    let Address::Directory(path) = address(url)? else {
        return Ok(url.into());
    };
    if path.is_absolute() {
        return Ok(url.into());
    }
    let path = directory(url).and_then(|path| path.into_os_string().into_string().ok());
    let expected = "an absolute path, because the working directory is gone or not UTF-8";
    path.ok_or_else(|| Error::invalid("backup", expected, format!("{url:?}")))
}

impl BackupOptions {
    /// Whether `url` names the same location.
    pub fn is_at(&self, url: &str) -> bool {
        is_same_location(url, &self.url)
    }

    /// Makes a relative directory absolute, so that it means the same in another process.
    pub fn make_absolute(&mut self) -> Result<()> {
        self.url = absolute(&self.url)?;
        Ok(())
    }
}

fn is_same_location(stored: &str, requested: &str) -> bool {
    let real = |path: PathBuf| path.canonicalize().unwrap_or(path);
    match (directory(stored), directory(requested)) {
        (Some(stored), Some(requested)) => stored == requested || real(stored) == real(requested),
        _ => stored == requested || address(stored).ok() == address(requested).ok(),
    }
}

pub(super) fn endpoint_from_environment(url: &str) -> Option<String> {
    match address(url) {
        Ok(Address::Bucket(bucket)) if bucket.endpoint.is_none() => {
            configured_endpoint().as_deref().map(redact)
        }
        _ => None,
    }
}
