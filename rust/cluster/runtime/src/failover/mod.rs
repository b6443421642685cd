//! Failover: another instance becomes the writer, on request or when the writer is unresponsive.
//!
//! | | planned | forced, or after a crash |
//! |---|---|---|
//! | the old writer | hands over its lists of recently changed keys and free space | is fenced between two changes |
//! | open transactions | continue at the new writer | continue, or get a retryable error |
//! | afterwards, the old writer | becomes a replica and keeps its cache | is restarted as a replica |
//!
//! A transaction gets that error if the new writer cannot tell whether a row has changed since its snapshot. In both
//! kinds of failover, the old writer's records are durable before the new one writes, because the log writer belongs to
//! the volume and not to the engine. The new writer has applied them all, and keeps its cache.
//!
//! [`WriterFailover`] has the procedure. This module chooses the target, waits for it to catch up, and updates the
//! replica threads and the stored list of instances.

pub(crate) mod crash;
pub(crate) mod monitor;

use std::sync::Arc;
use std::sync::atomic::AtomicU8;
use std::sync::mpsc::sync_channel;
use std::time::{Duration, Instant};

use aurora_control::{Candidate, choose};
use aurora_engine::{InstanceSet, OldWriter, WriterFailover};
use aurora_instance::instance::Instance;
use aurora_instance::instance::promotions;
use aurora_instance::instance::set::{Instances, WriterChooser};
use aurora_os::error::{Error, Result};
use aurora_os::util::deadline::Deadline;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::{check_interrupt, run_interruptible};
use aurora_os::util::worker::Rounds;
use aurora_proto::Volume;
use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;
use parking_lot::{Mutex, MutexGuard};

use crate::repair::Repair;
use crate::timeline::Timeline;

/// The timeout of the hook that chooses the next writer.
const CHOOSER_TIMEOUT: Duration = Duration::from_millis(100);
/// How long a planned failover waits for its target to catch up. The old writer keeps running meanwhile.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// Watches the instances, and replaces the writer when it fails or on request.
pub(crate) struct Supervisor {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    instances: Arc<Instances>,
    repair: Arc<Repair>,
    timeline: Arc<Timeline>,
    /// Wakes the control thread, which detects failures.
    pub(crate) control: Rounds,
    /// The crash that is armed for the next commit, and its progress.
    commit_crash: AtomicU8,
    /// The number of crashes armed so far, which identifies the latest.
    times_armed: Mutex<u64>,
}

/// The result of a completed failover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failover {
    /// The old writer.
    pub from: String,
    /// The new writer.
    pub to: String,
    /// How long writes were unavailable.
    pub gap: Duration,
}

/// The reason for a failover.
#[derive(Clone, Copy)]
struct Cause<'a> {
    text: &'a str,
    /// Whether to fence the old writer instead of letting it hand over.
    forced: bool,
    /// How long writes have been unavailable already.
    downtime: Duration,
    /// The id of the unresponsive writer. The failover is skipped if another instance has become the writer meanwhile.
    unresponsive_writer: Option<u64>,
}

impl Supervisor {
    pub(crate) fn new(
        storage: Arc<Storage>,
        instances: Arc<Instances>,
        repair: Arc<Repair>,
        timeline: Arc<Timeline>,
    ) -> Supervisor {
        Supervisor {
            volume: storage.volume.clone(),
            storage,
            instances,
            repair,
            timeline,
            control: Rounds::default(),
            commit_crash: AtomicU8::new(0),
            times_armed: Mutex::default(),
        }
    }

    /// Picks the next writer: the hook's answer if it comes in time and names a candidate, else the built-in rule's.
    fn choose_target(&self) -> Option<String> {
        let candidates = self.instances.candidates();
        let hook = self.instances.choose.lock().clone();
        let ignored = |who: &str, why: String| {
            self.storage
                .note_event("policy ignored", who, format!("choose() {why}"));
        };
        match hook.map_or(Some(None), |hook| ask(hook, candidates.clone())) {
            Some(Some(name)) if candidates.iter().any(|c| c.name == name) => return Some(name),
            Some(Some(name)) => ignored(
                &name,
                format!("returned {name:?}, which is not a candidate"),
            ),
            Some(None) => {}
            None => ignored(
                "cluster",
                format!("did not return within {CHOOSER_TIMEOUT:?}"),
            ),
        }
        choose(&candidates).map(|c| c.name.clone())
    }

    /// Promotes another instance to writer. Failovers run one at a time.
    fn failover(
        &self,
        to: Option<&str>,
        cause: Cause<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover> {
        let old = self.instances.writer();
        loop {
            let changing = self.changing(interrupt)?;
            let writer = self.instances.writer();
            if cause
                .unresponsive_writer
                .is_some_and(|unresponsive_writer| unresponsive_writer != writer.id)
            {
                // A concurrent failover has already replaced the unresponsive writer.
                return Ok(Failover {
                    from: old.name().to_owned(),
                    to: writer.name().to_owned(),
                    gap: cause.downtime,
                });
            }
            match self.change_writer(to, cause, interrupt) {
                // An injected crash is pending. Nothing becomes durable until the crash has happened, and the crash
                // needs the `changing` lock, so release the lock and wait.
                Err(Error::Interrupted) if self.volume.is_halted() => {
                    drop(changing);
                    self.wait_crash(&|| interrupt() || self.storage.is_closed())?;
                }
                Err(error) => {
                    let detail = format!("{}: {error}", cause.text);
                    self.storage
                        .note_event("failover failed", old.name(), detail);
                    return Err(error);
                }
                Ok(done) => {
                    if done.to != done.from {
                        self.instances.persist_registry_soon();
                    }
                    return Ok(done);
                }
            }
        }
    }

    /// Takes the lock on instance changes, interruptibly.
    fn changing(&self, interrupt: &dyn Fn() -> bool) -> Result<MutexGuard<'_, ()>> {
        loop {
            if let Some(changing) = self
                .instances
                .changing
                .try_lock_for(Duration::from_millis(50))
            {
                return Ok(changing);
            }
            check_interrupt(interrupt)?;
        }
    }

    fn change_writer(
        &self,
        to: Option<&str>,
        cause: Cause<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover> {
        self.storage.check_open()?;
        self.volume.check()?;
        let old = self.instances.writer();
        let named = to.map(str::to_owned).or_else(|| self.choose_target());
        let target = named.map(|name| self.instances.find(&name)).transpose()?;
        if let Some(target) = &target {
            check_target(&old, target)?;
        }
        if let Some(target) = target.as_ref().filter(|_| !cause.forced) {
            self.wait_caught_up(&old, target, interrupt)?;
        }
        let begun = Instant::now();
        let succession = WriterFailover::begin(old.clone(), target, cause.forced);
        // Stop waiting if an injected crash is pending, because nothing becomes durable before it.
        let should_abort = || interrupt() || self.storage.is_closed() || self.volume.is_halted();
        let durable = self
            .volume
            .wait(succession.last_assigned_lsn(), &should_abort);
        let install = |target, fate| self.install_writer((&old, fate), target, (cause, begun));
        let finished = succession.finish(&*self.instances, durable, install);
        // If the failover failed, wake the blocked writes, so that they continue on the old writer.
        let (done, fate) = finished.inspect_err(|_| self.instances.wake_all())?;
        // The failover has succeeded, so the old writer's trouble is only logged.
        let restarted = match fate {
            OldWriter::Follows => {
                (self.instances.start_following(&old)).inspect_err(|_| old.crash())
            }
            OldWriter::Dropped if done.to != done.from => self.instances.restart_as_replica(&old),
            OldWriter::Dropped => Ok(()),
        };
        if let Err(error) = restarted {
            self.storage.note_event("restart failed", old.name(), error);
        }
        if fate == OldWriter::Dropped && !old.is_removed() {
            self.instances.discard(&old);
        }
        Ok(done)
    }

    /// Waits for the target to catch up while the old writer still runs, to keep the outage short. Ends early if either
    /// instance crashes, with an error if that is the target.
    fn wait_caught_up(
        &self,
        old: &Instance,
        target: &Instance,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let died = || old.is_crashed() || target.is_crashed();
        let should_abort = || interrupt() || self.storage.is_closed() || died();
        match target.wait_until_visible(self.volume.vdl(), Some(CATCH_UP_MAX), &should_abort) {
            Err(Error::Interrupted) if died() => check_target(old, target),
            caught_up => caught_up,
        }
    }

    /// Installs the new writer, records an event with the cause and the length of the outage, and wakes all waiters.
    fn install_writer(
        &self,
        (old, fate): (&Arc<Instance>, OldWriter),
        target: Arc<Instance>,
        (cause, begun): (Cause<'_>, Instant),
    ) -> Failover {
        match fate {
            OldWriter::Follows => self.instances.put(old.clone(), Some(target.id)),
            OldWriter::Dropped => self.instances.drop_replica(target.id),
        }
        let done = Failover {
            from: old.name().to_owned(),
            to: target.name().to_owned(),
            gap: cause.downtime + begun.elapsed(),
        };
        let detail = format!(
            "{}: {} replaced {} as the writer",
            cause.text, done.to, done.from
        );
        self.instances.registry.set_writer(target.spec());
        self.instances.set_writer(target.clone(), |events| {
            events.note("failover", &done.to, Some(detail.clone()), Some(done.gap));
        });
        self.instances.wake_all();
        promotions::announce(&target, &detail);
        done
    }

    pub(crate) fn request_failover(
        &self,
        to: Option<&str>,
        forced: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover> {
        let cause = Cause {
            text: if forced { "forced" } else { "planned" },
            forced,
            downtime: Duration::ZERO,
            unresponsive_writer: None,
        };
        // Run the failover on a different thread from the interrupt callback. The callback may close the cluster, which
        // needs the `changing` lock that the failover holds.
        run_interruptible(interrupt, |should_abort| {
            self.failover(to, cause, should_abort)
        })
    }
}

/// Fails if the target is already the writer, or has crashed and not yet been restarted.
fn check_target(old: &Instance, target: &Instance) -> Result<()> {
    let what = match () {
        () if target.id == old.id => "is the writer",
        () if target.is_crashed() => "has crashed",
        () => return Ok(()),
    };
    let got = format!("{}, which {what}", target.name());
    Err(Error::invalid("to", "a running replica", got))
}

/// Runs the hook on a separate thread, so that a hung one cannot block the failover. Returns `None` on a timeout.
fn ask(hook: WriterChooser, candidates: Vec<Candidate>) -> Option<Option<String>> {
    let (answer, answered) = sync_channel(1);
    let body = move || {
        let _ = answer.send(hook(&candidates));
    };
    spawn_named("aurora-choose", body).ok()?;
    answered
        .recv_timeout(Deadline::Chooser.or(CHOOSER_TIMEOUT))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OpenOptions;
    use crate::cluster::Cluster;

    /// A writer dies during a planned failover and is detected before that ends. The second failover, which waits for
    /// the first, must not replace the healthy new writer.
    #[test]
    fn detecting_a_dead_writer_does_not_replace_its_successor() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let cause = Cause {
            text: "it was silent",
            forced: true,
            downtime: Duration::ZERO,
            unresponsive_writer: Some(cluster.writer().id),
        };
        let writer_after_failover = || {
            cluster
                .parts()
                .supervisor
                .failover(None, cause, &|| false)
                .unwrap();
            cluster.writer().id
        };
        let successor = writer_after_failover();
        assert_ne!(Some(successor), cause.unresponsive_writer);
        assert_eq!(writer_after_failover(), successor);
    }
}
