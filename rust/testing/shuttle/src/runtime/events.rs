//! Event loops: what they wait for appears once, and their descriptor becomes readable when it does.

use std::collections::BTreeSet;
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use aurora_proto::Volume;
use aurora_shuttle::harness::Scenario;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::thread;
use crate::volume::{ClusterVolume, Failure};
use crate::world::{Commits, body, never, together, volume};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "commits that an event loop awaits",
        run: await_commits,
        mistakes: &[
            "no look after registering a completion",
            "drained before the signal is taken back",
        ],
    },
    Scenario {
        name: "an event loop on a volume that fails",
        run: await_failure,
        mistakes: &["no look at a failure after registering"],
    },
];

/// Whether the loop would be woken.
pub(crate) fn is_readable(volume: &ClusterVolume) -> bool {
    // SAFETY: the queue, which owns the descriptor, outlives the call.
    let fd = unsafe { BorrowedFd::borrow_raw(volume.completions.fd()) };
    let mut polled = [PollFd::new(&fd, PollFlags::IN)];
    let now = Timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    poll(&mut polled, Some(&now)).expect("a descriptor can be polled") > 0
}

/// Sleeps until the descriptor is readable, again and again, until every id has come; each once.
pub(crate) fn collect(volume: &ClusterVolume, ids: impl Iterator<Item = u64>) -> usize {
    let (mut left, mut failed): (BTreeSet<u64>, usize) = (ids.collect(), 0);
    while !left.is_empty() {
        while !is_readable(volume) {
            thread::yield_now();
        }
        for (id, outcome) in volume.completions.drain() {
            assert!(left.remove(&id), "{id} came twice");
            failed += usize::from(outcome.is_err());
        }
    }
    failed
}

fn await_commits() {
    let (volume, commits) = (volume(1), Arc::new(Commits::default()));
    let stop = Arc::new(AtomicBool::new(false));
    let log = {
        let (volume, stop) = (volume.clone(), stop.clone());
        thread::spawn(move || volume.run_log_thread(&stop))
    };
    let event_loop = {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || {
            for id in 1..=2 {
                let lsn = commits.number(&volume, id);
                volume.notify(lsn, id);
            }
            assert_eq!(collect(&volume, 1..=2), 0);
        })
    };
    let committer = {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || {
            let lsn = commits.number(&volume, 7);
            volume
                .wait_to_acknowledge(lsn, &never)
                .expect("nothing fails");
        })
    };
    together(vec![event_loop, committer]);
    stop.store(true, Ordering::Release);
    volume.wake_threads();
    log.join().expect("the log thread ends");
}

fn await_failure() {
    let (volume, commits) = (volume(1), Arc::new(Commits::default()));
    let event_loop = body(&volume, move |volume| {
        let lsn = commits.number(&volume, 1);
        volume.notify(lsn, 1);
        assert_eq!(collect(&volume, 1..=1), 1);
    });
    let closer = body(&volume, move |volume| volume.fail(Failure::Closed));
    together(vec![event_loop, closer]);
}
