//! The options that belong to the whole cluster. A member must not contradict them, and the next owner inherits them.

use std::fmt::Debug;
use std::time::Duration;

use aurora_backup::{BackupOptions, redact};
use aurora_os::error::{Error, Result};
use aurora_volume::meta::wal_layout::{WalMode, chosen_mode};
use aurora_volume::options::{LEASE_DEFAULT, OpenOptions};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;
use crate::startup::open::check_against;

/// Cluster-wide options. `None` means that the option was left at its default.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Settings {
    // The options from here up to, but not including, `backup` are stored in the manifest.
    region: Option<String>,
    page_bytes: Option<usize>,
    segment_bytes: Option<u64>,
    tails: Option<bool>,
    wal: Option<WalMode>,
    window: Option<Duration>,
    backup_off: bool,
    // The rest, including the encryption keys for backup and restore, is passed on only between running processes.
    backup: Option<BackupOptions>,
    restore: Option<BackupOptions>,
    restore_bytes_per_s: Option<u64>,
    volume_bytes_max: Option<u64>,
    background_bytes_per_s: Option<u64>,
    repair_bytes_per_s: Option<u64>,
    repair_across_zones: Option<bool>,
    writers: Option<usize>,
    lease: Option<Duration>,
}

fn unless_default<T: PartialEq>(value: T, default: T) -> Option<T> {
    (value != default).then_some(value)
}

/// Rejects an option whose given value differs from the cluster's.
fn check_matches<T: PartialEq + Debug>(
    option: &'static str,
    cluster: T,
    given: Option<T>,
) -> Result<()> {
    match given {
        Some(given) if given != cluster => Err(conflict(
            option,
            format!("{cluster:?}"),
            format!("{given:?}"),
        )),
        _ => Ok(()),
    }
}

fn conflict(option: &'static str, cluster: String, given: String) -> Error {
    let expected = format!(
        "{cluster}, which the shared cluster runs with (close it in every process to change that)"
    );
    Error::invalid(option, expected, given)
}

impl Settings {
    /// The interval between two heartbeats of an idle owner.
    pub(super) fn idle_heartbeat(&self) -> Duration {
        (self.lease() / 5).min(Duration::from_secs(1))
    }

    pub fn of(options: &OpenOptions) -> Settings {
        let default = OpenOptions::memory();
        let shared = options.shared.clone().unwrap_or_default();
        Settings {
            region: options.region.clone(),
            page_bytes: options.page_bytes,
            segment_bytes: options.segment_bytes,
            tails: options.tails,
            wal: options.wal,
            window: options.window,
            backup_off: options.backup_off,
            backup: options.backup.clone(),
            restore: options.restore.clone(),
            restore_bytes_per_s: options.restore_bytes_per_s,
            volume_bytes_max: unless_default(options.volume_bytes_max, default.volume_bytes_max),
            background_bytes_per_s: unless_default(
                options.background_bytes_per_s,
                default.background_bytes_per_s,
            ),
            repair_bytes_per_s: unless_default(
                options.repair_bytes_per_s,
                default.repair_bytes_per_s,
            ),
            repair_across_zones: options.repair_across_zones.then_some(true),
            writers: shared.writers,
            lease: options.configured_lease(),
        }
    }

    pub fn lease(&self) -> Duration {
        self.lease.unwrap_or(LEASE_DEFAULT)
    }

    pub fn writers(&self) -> usize {
        self.writers.unwrap_or(1)
    }

    /// Refuses the settings of a new member if they contradict the running cluster. A reader changes nothing, so it is
    /// checked only against the options that were fixed when the cluster was created.
    pub fn check(&self, cluster: &Cluster, is_reader: bool) -> Result<()> {
        let parts = cluster.parts();
        let (own, manifest) = (&parts.storage.options, parts.storage.manifest());
        let fixed = OpenOptions {
            region: self.region.clone(),
            page_bytes: self.page_bytes,
            segment_bytes: self.segment_bytes,
            tails: self.tails,
            ..OpenOptions::memory()
        };
        check_against(&manifest, &fixed)?;
        if is_reader {
            return Ok(());
        }
        let running = Settings::of(own);
        let wal = chosen_mode(&manifest).unwrap_or(WalMode::PerZone);
        let name = |mode| {
            if mode == WalMode::Shared {
                "shared"
            } else {
                "zone"
            }
        };
        check_matches("wal", name(wal), self.wal.map(name))?;
        check_matches("window", parts.timeline.window(), self.window)?;
        check_matches(
            "volume_bytes_max",
            own.volume_bytes_max,
            self.volume_bytes_max,
        )?;
        check_matches(
            "background_bytes_per_s",
            own.background_bytes_per_s,
            self.background_bytes_per_s,
        )?;
        check_matches(
            "repair_bytes_per_s",
            own.repair_bytes_per_s,
            self.repair_bytes_per_s,
        )?;
        check_matches(
            "repair_across_zones",
            own.repair_across_zones,
            self.repair_across_zones,
        )?;
        check_matches("writers", running.writers(), self.writers)?;
        check_matches("lease", running.lease(), self.lease)?;
        self.check_backup(parts.backups.options())
    }

    fn check_backup(&self, running: Option<&BackupOptions>) -> Result<()> {
        let shown = running.map_or("no backup".into(), |running| redact(&running.url));
        if self.backup_off && running.is_some() {
            return Err(conflict("backup", shown, "False".into()));
        }
        let Some(given) = &self.backup else {
            return Ok(());
        };
        if !given.url.is_empty() && !running.is_some_and(|running| given.is_at(&running.url)) {
            return Err(conflict("backup", shown, redact(&given.url)));
        }
        let Some(running) = running else {
            return Ok(());
        };
        if given.key.is_some() && given.key != running.key {
            let own = running.key.as_ref().map_or("no key", |_| "the owner's key");
            return Err(conflict("backup_key", own.into(), "another key".into()));
        }
        check_matches(
            "backup_retention_days",
            running.retention_days(),
            given.retention_days,
        )?;
        check_matches(
            "backup_bytes_per_s",
            running.bytes_per_s(),
            given.bytes_per_s,
        )?;
        check_matches("backup_interval", running.interval(), given.interval)
    }

    /// Returns the options with which a member reopens the cluster as its next owner.
    pub fn inherited(&self, own: &OpenOptions) -> OpenOptions {
        let default = OpenOptions::memory();
        let mut shared = own.shared.clone().unwrap_or_default();
        (shared.writers, shared.lease) = (self.writers, self.lease);
        OpenOptions {
            shared: Some(shared),
            backup: self.backup.clone(),
            restore: self.restore.clone(),
            restore_bytes_per_s: self.restore_bytes_per_s,
            volume_bytes_max: self.volume_bytes_max.unwrap_or(default.volume_bytes_max),
            background_bytes_per_s: self
                .background_bytes_per_s
                .unwrap_or(default.background_bytes_per_s),
            repair_bytes_per_s: self
                .repair_bytes_per_s
                .unwrap_or(default.repair_bytes_per_s),
            repair_across_zones: self.repair_across_zones.is_some(),
            ..for_reopening(own)
        }
    }
}

/// Returns a member's options without those that apply only to its first open. Applying those again would undo
/// configuration changes made since.
pub(super) fn for_reopening(own: &OpenOptions) -> OpenOptions {
    OpenOptions {
        create: false,
        salvage: false,
        wal: None,
        window: None,
        nodes: None,
        backup_off: false,
        ..own.clone()
    }
}
