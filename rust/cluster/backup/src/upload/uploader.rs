//! The upload loop. It runs the rounds of `aurora_control::backup::uploader`, and publishes their outcome.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_control::backup::uploader::{Rules, Uploader};
use aurora_page::Lsn;
use aurora_proto::Manifest;

use super::claim::claim;
use super::driver::{ClusterDriver, cluster_state, micros};
use super::progress::State;
use super::source::BackupSource;
use crate::object_store::address::directory;
use crate::objects::{StepError, StepResult, disappeared, run};
use crate::options::BackupOptions;
use crate::redact::redact;
use crate::upload::setting::{check_home, with_confirmed};
use crate::wrapped_keys;

/// The pause after a failed round. It doubles with each consecutive failure.
const BACK_OFF: Duration = Duration::from_millis(500);
const BACK_OFF_MAX: Duration = Duration::from_secs(30);
/// An unchanged wrapped key is written again after this time, because no restore works if its object is lost.
const KEY_REFRESH: Duration = Duration::from_secs(60);
/// The pause while a confirmation is missing. The confirmation itself wakes the loop.
const UNCONFIRMED_PAUSE: Duration = Duration::from_secs(3600);
const SECOND_US: u64 = 1_000_000;

/// The body of the backup thread. Dropping it stops a base that is being uploaded.
pub struct UploadLoop<'a> {
    source: &'a Arc<dyn BackupSource>,
    options: &'a BackupOptions,
    /// `None` until the object store has been reached.
    uploader: Option<Uploader<ClusterDriver>>,
    /// Consecutive failed rounds.
    failures: u32,
}

impl<'a> UploadLoop<'a> {
    /// A loop that has not contacted the object store yet.
    pub fn new(source: &'a Arc<dyn BackupSource>, options: &'a BackupOptions) -> UploadLoop<'a> {
        UploadLoop {
            source,
            options,
            uploader: None,
            failures: 0,
        }
    }

    /// Runs one round. Returns the pause before the next, or `None` if the loop has ended.
    pub fn round(&mut self) -> Option<Duration> {
        let done = self.step();
        if self.source.is_closed() {
            // Ignore a failure, which the close may have caused. Publish a success, or the close would warn about an
            // earlier failure.
            if done.is_ok() {
                self.publish(State::Running, None);
            }
            return None;
        }
        let back_off = BACK_OFF_MAX.min(BACK_OFF * 2_u32.saturating_pow(self.failures.min(16)));
        let (state, pause) = match &done {
            Ok(()) => (State::Running, Some(self.options.interval())),
            Err(StepError::Refused(_)) => (State::Refused, None),
            Err(StepError::Unconfirmed(_)) => (State::Unconfirmed, Some(UNCONFIRMED_PAUSE)),
            Err(_) => (State::Failing, Some(back_off)),
        };
        self.publish(state, done.err().map(|error| redact(&error.to_string())));
        pause
    }

    fn step(&mut self) -> StepResult<()> {
        let uploader = match &mut self.uploader {
            Some(uploader) => uploader,
            none => none.insert(connect(self.source, self.options)?),
        };
        if self.options.is_key_derived {
            refresh_wrapped_key(&**self.source, self.options)?;
        }
        run(uploader.round())
    }

    /// Publishes the outcome of a round.
    fn publish(&mut self, state: State, error: Option<String>) {
        let url = &self.options.url;
        match (&error, self.failures) {
            (Some(_), 0) => self.source.event("backup failed", url, error.clone()),
            (None, 1..) => self.source.event("backup resumed", url, None),
            _ => {}
        }
        self.failures = error
            .as_ref()
            .map_or(0, |_| self.failures.saturating_add(1));
        self.source.state().progress.update(|upload_state| {
            // This round may have read the manifest before the confirmation, which has asked for another round.
            if state == State::Unconfirmed && std::mem::take(&mut upload_state.is_newly_confirmed) {
                (self.source.state().progress.wake)();
                return;
            }
            upload_state.state = state;
            upload_state.last_error = error;
            upload_state.rounds += 1;
            // Nothing may ever be uploaded, so stop holding back garbage collection for it.
            if state.is_blocked() {
                upload_state.pinned = Some(Lsn::MAX);
            }
        });
    }
}

/// Records that this cluster is the writer of its backup location, and resumes a backup that has waited for that.
///
/// # Errors
/// Those of writing the cluster's manifest.
pub fn confirm_writer(source: &dyn BackupSource) -> Result<(), crate::Error> {
    source.edit_manifest(&|manifest| with_confirmed(manifest, source.home()))?;
    source.state().progress.update(|upload_state| {
        upload_state.is_newly_confirmed = true;
        if upload_state.state == State::Unconfirmed {
            (upload_state.state, upload_state.rounds) = (State::Starting, 0);
            upload_state.last_error = None;
        }
    });
    source.state().wake();
    Ok(())
}

/// Stores a cluster's current wrapped data key in its backup now, without waiting for the next round.
///
/// # Errors
/// [`Error::Backup`](crate::Error::Backup) if the location cannot be written.
pub fn store_wrapped_key(
    source: &dyn BackupSource,
    options: &BackupOptions,
) -> Result<(), crate::Error> {
    // A copy has the id of its original, and would overwrite the key that a restore of the original needs.
    let progress = &source.state().progress;
    if progress.read(|it| it.caught_up.is_none() || it.state.is_blocked()) {
        let cause = progress.read(|it| it.last_error.clone());
        return Err(options.failed(cause.as_deref().unwrap_or("it has not been reached yet")));
    }
    refresh_wrapped_key(source, options).map_err(|error| error.of(options))
}

/// Writes the cluster's wrapped data key to the backup, unless the same was written recently.
fn refresh_wrapped_key(source: &dyn BackupSource, options: &BackupOptions) -> StepResult<()> {
    let mut stored = source.state().stored_key.lock();
    let (manifest, _) = source.manifest_and_vdl();
    let Some(current) = manifest.config.get(Manifest::ENCRYPTION_KEY) else {
        return Ok(());
    };
    if (stored.as_ref()).is_some_and(|(key, at)| key == current && at.elapsed() < KEY_REFRESH) {
        return Ok(());
    }
    *stored = None;
    wrapped_keys::write(&*options.open_store(false)?, manifest.cluster, current)?;
    *stored = Some((current.clone(), Instant::now()));
    Ok(())
}

/// Claims the cluster's part of the location, and reads its existing backup.
fn connect(
    source: &Arc<dyn BackupSource>,
    options: &BackupOptions,
) -> StepResult<Uploader<ClusterDriver>> {
    let cluster = cluster_state(&**source);
    check_home(&cluster.manifest, source.home())?;
    let is_gone = |path: PathBuf| matches!(path.try_exists(), Ok(false));
    if options.must_exist && directory(&options.url).is_some_and(is_gone) {
        return Err(disappeared());
    }
    let root = options.open_store(!options.must_exist)?;
    let progress = &source.state().progress;
    progress.register_store(&root, || source.is_closed());
    let store = claim(root, &cluster.manifest, options, source.now_us())?;
    let rules = Rules {
        fan_in: aurora_control::backup::FAN_IN,
        retention_days: options.retention_days(),
        range_bytes: 64 << 20,
        changes_max: 63,
        heartbeat_us: 60 * SECOND_US,
        gc_every_us: 60 * SECOND_US,
        delete_after_us: micros(options.delete_after),
        delete_pause_us: SECOND_US,
        delete_pause_us_max: 3600 * SECOND_US,
    };
    let driver = ClusterDriver::new(source, options, &store);
    run(Uploader::connect(driver, rules, &cluster))
}
