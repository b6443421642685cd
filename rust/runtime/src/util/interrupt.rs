//! Whether a call is to end: its caller is asked, by the caller's own thread and with nothing locked.
//!
//! The question may run the handler of a signal, which wants to look at the cluster, to write to it or to close it. It also waits for the
//! interpreter, which another thread may have that waits for the cluster.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;
use std::time::Duration;

use crate::error::Error;

/// Returns true if the call is to end.
pub(crate) type Interrupt<'i> = &'i dyn Fn() -> bool;

/// A caller is asked this often.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// Name of the threads.
const NAME: &str = "aurora-change";

/// Does work that waits with something locked, in a thread of its own: it is told whether to end, and the calling thread asks.
///
/// # Errors
/// Those of the work; [`Error::Io`] where no thread can be started.
pub(crate) fn run_interruptible<T: Send>(
    interrupt: &dyn Fn() -> bool,
    work: impl FnOnce(&dyn Fn() -> bool) -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let ends = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let (done, is_done) = channel::<()>();
        let run = || {
            // Dropped when the thread ends, however it does.
            let _done = done;
            work(&|| ends.load(Ordering::Acquire))
        };
        let thread = Builder::new()
            .name(NAME.into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new(NAME), source))?;
        while let Err(RecvTimeoutError::Timeout) = is_done.recv_timeout(ASK_EVERY) {
            if !ends.load(Ordering::Acquire) && interrupt() {
                ends.store(true, Ordering::Release);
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

    /// A lock that nobody has for long is had by then; one that this very thread has never is.
    const LIMIT: Duration = Duration::from_secs(60);

    fn create(cluster: &Cluster, table: &str) -> Lsn {
        let now_us = cluster.now_us();
        let made = cluster.run(&|| false, |engine| {
            engine.create_table(table, ids(), false, now_us)
        });
        made.unwrap().1.unwrap().lsn
    }

    /// Does something while a commit is in flight, which does not become durable before that has ended.
    fn with_commit_in_flight(work: impl FnOnce(&Cluster)) {
        let cluster = Cluster::open(OpenOptions {
            // Nobody but the test has another instance write.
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
        let crashes = volume.crash_within(false, nothing_is_sent, |lsn| *lsn);
        assert!(crashes.is_err());
        let lsn = create(&cluster, "after");
        cluster.wait_durable(lsn, &|| false).unwrap();
    }

    /// It was asked with the manifest locked: a thread that had the interpreter and asked for the status waited for the one that asked for
    /// the interpreter.
    #[test]
    fn who_ends_a_backtrack_may_look_at_the_cluster() {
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

    /// Nobody was asked: Ctrl-C did nothing while a failover waited for commits that did not become durable.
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

    /// The thread that was asked had locked the instances: a signal's handler that closed the cluster waited for the failover within which
    /// it was called.
    #[test]
    fn who_is_asked_during_a_failover_may_close_the_cluster() {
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
