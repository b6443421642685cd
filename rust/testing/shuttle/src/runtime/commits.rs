//! Group commit: who is told is told the truth, and everybody is told.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::PgId;
use aurora_shuttle::harness::Scenario;

use crate::error::Error;
use crate::slow_disk::SlowDisk;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::sync::{let_time_pass, thread};
use crate::volume::wake_chain::Follower;
use crate::volume::{ClusterVolume, Failure};
use crate::world::{Commits, body, never, together, volume, volume_on};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "commits of one device",
        run: || commit_on(volume(1)),
        mistakes: &[
            "no second look",
            "nobody is woken to lead",
            "woken before the lead is free",
            "woken is taken for durable",
        ],
    },
    Scenario {
        name: "commits of three devices",
        run: || commit_on(volume(3)),
        mistakes: &[
            "a device is woken before it has work",
            "woken is taken for durable",
            "somebody is always woken to lead",
        ],
    },
    Scenario {
        name: "commits that wait for each other",
        run: || {
            // Some for whom a leader waits have had their last commit: it goes on when the time is over.
            let_time_pass(true);
            commit_on(volume_on(Arc::new(SlowDisk::default()), 1));
        },
        mistakes: &["woken is taken for durable"],
    },
    Scenario {
        name: "a volume fails under its committers",
        run: fail_under_committers,
        mistakes: &["a failure wakes nobody", "no second look at a failure"],
    },
    Scenario {
        name: "the wake chain",
        run: follow,
        mistakes: &["sleeps without a look", "every wake-up is passed on"],
    },
    Scenario {
        name: "the change clock",
        run: clock_knows,
        mistakes: &["marked after it is numbered"],
    },
];

/// What a write quorum has on its devices, whatever the writer thinks.
fn on_disk(volume: &ClusterVolume) -> Lsn {
    let scls = volume
        .nodes()
        .iter()
        .map(|node| node.scl(PgId(0)).expect("a copy"))
        .collect::<Vec<_>>();
    let mut sorted = scls;
    sorted.sort_unstable();
    // Four of six have at least this.
    sorted[2]
}

fn commit(volume: &Arc<ClusterVolume>, commits: &Commits, page: u64) {
    let lsn = commits.number(volume, page);
    volume
        .wait_to_acknowledge(lsn, &never)
        .expect("nothing fails");
    assert!(
        volume.vdl() >= lsn,
        "{lsn} was told at VDL {}",
        volume.vdl()
    );
    let disk = on_disk(volume);
    assert!(disk >= lsn, "{lsn} was told, and a quorum has {disk}");
}

fn commit_on(volume: Arc<ClusterVolume>) {
    let commits = Arc::new(Commits::default());
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = Vec::new();
    if volume.devices().len() > 1 {
        for device in volume.devices().iter() {
            let (volume, device, stop) = (volume.clone(), device.clone(), stop.clone());
            writers.push(thread::spawn(move || device.run(&volume, &stop)));
        }
    }
    let committer = |number: u64| -> Box<dyn FnOnce() + Send> {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || (0..2).for_each(|n| commit(&volume, &commits, 1 + number * 2 + n)))
    };
    together((0..3).map(committer).collect());
    stop.store(true, Ordering::Release);
    volume.wake_threads();
    for thread in writers {
        thread.join().expect("a device's thread ends");
    }
    assert_eq!(volume.vdl(), volume.last_assigned_lsn());
}

/// Each committer is told something: that its commit is durable, and then it is, or why not.
fn fail_under_committers() {
    let (volume, commits) = (volume(1), Arc::new(Commits::default()));
    // No acknowledgement counts any more: the failure alone ends the waits.
    for node in volume.nodes().iter() {
        node.mark_lost("a fault");
    }
    let closed = volume.clone();
    let committer = |page: u64| -> Box<dyn FnOnce() + Send> {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || {
            let lsn = commits.number(&volume, page);
            match volume.wait_to_acknowledge(lsn, &never) {
                Ok(()) => assert!(on_disk(&volume) >= lsn),
                Err(error) => assert!(matches!(error, Error::Closed), "{error}"),
            }
        })
    };
    let closer: Box<dyn FnOnce() + Send> = Box::new(move || closed.fail(Failure::Closed));
    together(vec![committer(1), committer(2), closer]);
}

/// One replica: the VDL that it has seen, and how often it found nothing.
struct Replica {
    applied: AtomicU64,
    idle: AtomicU64,
}

impl Replica {
    fn follow(&self, volume: &ClusterVolume) -> bool {
        let vdl = volume.vdl().0;
        let has_advanced = self.applied.swap(vdl, Ordering::AcqRel) < vdl;
        if !has_advanced {
            self.idle.fetch_add(1, Ordering::AcqRel);
        }
        has_advanced
    }

    fn run(&self, volume: &ClusterVolume, stop: &AtomicBool) {
        volume.followers.run(Follower {
            vdl: &|| volume.vdl(),
            should_continue: &|| !stop.load(Ordering::Acquire),
            follow: &|| self.follow(volume),
            may_sleep: &|| {
                let seen = Lsn(self.applied.load(Ordering::Acquire));
                seen >= volume.vdl() && !stop.load(Ordering::Acquire)
            },
        });
    }
}

/// Each replica learns of every commit, and those that have everything sleep.
///
/// Two idle replicas took a whole core: whoever was woken woke the next, whether there was anything new or not.
fn follow() {
    let (volume, commits) = (volume(1), Arc::new(Commits::default()));
    let stop = Arc::new(AtomicBool::new(false));
    let replica = |_| {
        Arc::new(Replica {
            applied: AtomicU64::new(volume.vdl().0),
            idle: AtomicU64::new(0),
        })
    };
    let replicas: Vec<Arc<Replica>> = (1..=2).map(replica).collect();
    let start = |replica: &Arc<Replica>| {
        let (volume, stop, replica) = (volume.clone(), stop.clone(), replica.clone());
        thread::spawn(move || replica.run(&volume, &stop))
    };
    let threads: Vec<_> = replicas.iter().map(start).collect();
    let committer = |page: u64| -> Box<dyn FnOnce() + Send> {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || commit(&volume, &commits, page))
    };
    together((1..4).map(committer).collect());
    for replica in &replicas {
        while replica.applied.load(Ordering::Acquire) < volume.vdl().0 {
            thread::yield_now();
        }
    }
    (0..200).for_each(|_| thread::yield_now());
    // Each finds nothing once for each VDL, and once for each wake-up that is passed on to it.
    let idle = replicas.iter().map(|r| r.idle.load(Ordering::Acquire));
    let idle: u64 = idle.sum();
    assert!(
        idle <= 2 * 3 * 3,
        "replicas looked {idle} times for nothing"
    );
    stop.store(true, Ordering::Release);
    volume.followers.wake();
    for thread in threads {
        thread.join().expect("a follower ends");
    }
}

/// Who reads at a point knows of every change up to there.
fn clock_knows() {
    let (volume, commits) = (volume(1), Arc::new(Commits::default()));
    let writer = {
        let (volume, commits) = (volume.clone(), commits.clone());
        Box::new(move || {
            (0..3).for_each(|_| {
                let _ = commits.number(&volume, 5);
            })
        })
    };
    let reader = body(&volume, move |volume| {
        for _ in 0..3 {
            let at = volume.last_assigned_lsn();
            let newest = volume.changes.newest(PageId(5));
            assert!(
                newest >= at,
                "page 5 was changed at {at}, and the clock says {newest}"
            );
        }
    });
    together(vec![writer, reader]);
}
