//! Cancellation of blocking calls, such as by Ctrl-C.
//!
//! The interrupt callback must run on the caller's thread with no lock held. It may run a signal handler that reads,
//! writes or closes the cluster. It also takes Python's GIL, whose holder may be waiting for the cluster.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;
use std::time::Duration;

use crate::error::{Error, Result};

/// A callback that returns true to cancel the call.
pub(crate) type Interrupt<'i> = &'i dyn Fn() -> bool;

/// How often the interrupt callback is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Name of the threads.
const NAME: &str = "aurora-change";

/// Fails with [`Error::Interrupted`] if the caller has cancelled the call.
pub(crate) fn check_interrupt(interrupt: Interrupt<'_>) -> Result<()> {
    match interrupt() {
        true => Err(Error::Interrupted),
        false => Ok(()),
    }
}

/// Runs `work`, which blocks while it holds locks, on a separate thread. The calling thread polls `interrupt` and
/// forwards the result to the callback that `work` receives.
///
/// # Errors
/// Any error of `work`, or [`Error::Io`] if the thread cannot be started.
pub(crate) fn run_interruptible<T: Send>(
    interrupt: &dyn Fn() -> bool,
    work: impl FnOnce(&dyn Fn() -> bool) -> Result<T> + Send,
) -> Result<T> {
    let is_interrupted = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let (done, is_done) = channel::<()>();
        let run = || {
            // Dropped when the thread ends, even by a panic.
            let _done = done;
            work(&|| is_interrupted.load(Ordering::Acquire))
        };
        let thread = Builder::new()
            .name(NAME.into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new(NAME), source))?;
        while let Err(RecvTimeoutError::Timeout) = is_done.recv_timeout(POLL_INTERVAL) {
            if !is_interrupted.load(Ordering::Acquire) && interrupt() {
                is_interrupted.store(true, Ordering::Release);
            }
        }
        let died = |_| Error::corrupt(format!("thread {NAME} panicked"));
        thread.join().map_err(died).and_then(|done| done)
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use aurora_page::Lsn;

    use super::*;
    use crate::testing::ids;
    use crate::{Cluster, OpenOptions, Target};

    /// A lock timeout that only a deadlock reaches.
    const LIMIT: Duration = Duration::from_secs(60);

    fn create(cluster: &Cluster, table: &str) -> Lsn {
        let now_us = cluster.now_us();
        let made = cluster.run(&|| false, |engine| {
            engine.create_table(table, ids(), false, now_us)
        });
        made.unwrap().1.unwrap().lsn
    }

    /// Runs `work` while a commit is in flight. The commit cannot become durable until `work` returns.
    fn with_commit_in_flight(work: impl FnOnce(&Cluster)) {
        let cluster = Cluster::open(OpenOptions {
            // Prevents an automatic failover.
            detection: Duration::from_secs(3600),
            ..OpenOptions::memory()
        })
        .unwrap();
        let nothing_is_sent = || {
            create(&cluster, "in_flight");
            work(&cluster);
            Err::<Lsn, ()>(())
        };
        let volume = &cluster.parts().volume;
        let crashes = volume.commit_before_crash(false, nothing_is_sent, |lsn| *lsn);
        assert!(crashes.is_err());
        let lsn = create(&cluster, "after");
        cluster.wait_durable(lsn, &|| false).unwrap();
    }

    /// Polling the interrupt under the manifest lock would deadlock with a thread that holds the GIL and reads the
    /// status.
    #[test]
    fn a_backtrack_polls_its_interrupt_without_locks() {
        with_commit_in_flight(|cluster| {
            let parts = cluster.parts();
            let interrupt = || {
                assert!(parts.storage.meta.try_lock_for(LIMIT).is_some());
                assert!(parts.instances.changing.try_lock_for(LIMIT).is_some());
                true
            };
            let ended = cluster.backtrack(&Target::Lsn(cluster.vdl()), false, &interrupt);
            assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
        });
    }

    /// Ctrl-C must work while a failover waits for commits that do not become durable.
    #[test]
    fn a_failover_that_waits_for_commits_can_be_ended() {
        with_commit_in_flight(|cluster| {
            for forced in [false, true] {
                let ended = cluster.failover(None, forced, &|| true);
                assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
                assert!(cluster.writer().is_writer());
            }
        });
    }

    /// Polling the interrupt under the instances' lock would deadlock a signal handler that closes the cluster.
    #[test]
    fn an_interrupt_handler_may_close_the_cluster_during_a_failover() {
        let cluster = Cluster::open(OpenOptions {
            replicas: 1,
            ..OpenOptions::memory()
        })
        .unwrap();
        cluster.instance("instance-2").unwrap().pause(true);
        let not_shown = create(&cluster, "not_shown");
        cluster.wait_durable(not_shown, &|| false).unwrap();
        let asked = Cell::new(0);
        let close = || {
            asked.set(asked.get() + 1);
            cluster.close().unwrap();
            false
        };
        let ended = cluster.failover(Some("instance-2"), false, &close);
        assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
        assert!(asked.get() > 0);
    }
}
