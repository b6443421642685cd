//! The background: flushes beside commits, and its end when the cluster closes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_redo::PgId;
use aurora_shuttle::harness::Scenario;
use aurora_shuttle::sync::one_in;
use aurora_store::{LogDevice, MemDisk, NodeConfig, NodeStore, StoreError};

use crate::node::Node;
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::{Condvar, Mutex, thread};
use crate::util::worker::{MaintenanceLock, Rounds};
use crate::volume::{ClusterVolume, Failure};
use crate::world::{Commits, LOG, SALT, body, manifest, never, together, volume_on};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "flushes beside commits",
        run: flush_beside_commits,
        mistakes: &[
            "the log is trimmed to where it ends by now",
            "the log is trimmed before the layers are there",
        ],
    },
    Scenario {
        name: "a cluster closes while the background works",
        run: close_beside_work,
        mistakes: &[
            "the background sleeps where committers do",
            "closed is asked before the wait for the work",
        ],
    },
];

/// So much in four pages that each commit begins another stripe of the log, which says up to where it is trimmed.
const CONTENT: &[u8] = &[7; 900];

/// A volume on a disk that remembers what was synced.
struct Site {
    disk: MemDisk,
    volume: Arc<ClusterVolume>,
    commits: Commits,
}

impl Site {
    fn new() -> Site {
        let disk = MemDisk::faulty();
        Site {
            volume: volume_on(Arc::new(disk.clone()), 1),
            disk,
            commits: Commits::default(),
        }
    }

    fn commit(&self, number: u64) {
        let pages = number * 4..number * 4 + 4;
        let lsn = self.commits.fill(&self.volume, pages, CONTENT);
        self.volume
            .wait_to_acknowledge(lsn, &never)
            .expect("nothing fails");
    }

    fn flush(&self) {
        let device = &self.volume.devices()[0];
        let wrote = |written: Result<u64, StoreError>| {
            written.expect("nothing fails");
            // A store has locks of the machine's, so others come when all nodes are flushed, and not before.
            if one_in(4) {
                thread::yield_now();
            }
        };
        let flushed = self.volume.flush(device, &wrote, || Ok(()));
        flushed.expect("nothing fails");
    }

    /// The power fails now: whoever opens next finds every node with all that it has acknowledged.
    fn survives(&self) {
        let nodes = self.volume.nodes();
        let acked = |node: &Arc<Node>| node.scl(PgId(0)).expect("a copy");
        let acked: Vec<Lsn> = nodes.iter().map(acked).collect();
        // Of what was not synced some is there and some is not.
        let seed = (0..8).fold(0, |seed, _| seed * 2 + u64::from(one_in(2)));
        let left = Arc::new(self.disk.crash(seed));
        let (dir, of) = (Path::new("log0"), self.volume.devices()[0].nodes());
        let (_, replay) = LogDevice::open(left.clone(), dir, of, SALT, LOG).expect("a log");
        let manifest = manifest();
        let config = NodeConfig::new(manifest.page_bytes as usize, manifest.segment_pages);
        for (node, acked) in nodes.iter().zip(acked) {
            let store =
                NodeStore::open(left.clone(), &node.dir, manifest.cluster, node.id(), config);
            let found = Node::new(
                node.info.clone(),
                node.dir.clone(),
                1,
                store.expect("a node"),
            );
            found
                .with_state(|it| it.restore_memberships(&manifest, &replay.entries))
                .expect("copies");
            let scl = found.scl(PgId(0)).expect("a copy");
            assert!(
                scl >= acked,
                "{} has acknowledged {acked}, and has {scl}",
                node.id()
            );
            let records = (found.store)
                .records(PgId(0), Lsn::NONE, acked, u64::MAX)
                .expect("records");
            assert_eq!(records.len() as u64, acked.0, "{} up to {acked}", node.id());
        }
    }
}

/// What the log gives up is in layers, at every moment.
fn flush_beside_commits() {
    let site = Arc::new(Site::new());
    let committer = |first: u64| {
        body(&site, move |site| {
            (first..first + 2).for_each(|number| site.commit(number))
        })
    };
    let flusher = body(&site, move |site| (0..2).for_each(|_| site.flush()));
    let cut = body(&site, move |site| site.survives());
    together(vec![committer(0), committer(2), flusher, cut]);
    // The next stripe says what was trimmed last.
    site.commit(4);
    site.survives();
}

/// What somebody has asked the background for, and has got.
#[derive(Default)]
struct Asked {
    is_served: Mutex<bool>,
    served: Condvar,
    open: AtomicBool,
}

/// The background does what it is woken for, and nothing is written any more once the cluster is closed.
fn close_beside_work() {
    let site = Arc::new(Site::new());
    let (rounds, work) = (
        Arc::new(Rounds::default()),
        Arc::new(MaintenanceLock::default()),
    );
    let (closed, asked) = (Arc::new(AtomicBool::new(false)), Arc::new(Asked::default()));
    let background = {
        let (site, rounds, work) = (site.clone(), rounds.clone(), work.clone());
        let (closed, asked) = (closed.clone(), asked.clone());
        thread::spawn(move || {
            let is_closed = || closed.load(Ordering::Acquire);
            rounds.run(|| {
                if is_closed() {
                    return None;
                }
                let _work = work.begin(is_closed)?;
                if asked.open.swap(false, Ordering::AcqRel) {
                    *asked.is_served.lock() = true;
                    asked.served.notify_all();
                }
                // The engine's chores are commits.
                let lsn = site.commits.number(&site.volume, 40);
                let _ = site.volume.wait(lsn, &is_closed);
                Some(Duration::from_millis(100))
            });
        })
    };
    let asker = {
        let (rounds, asked) = (rounds.clone(), asked.clone());
        Box::new(move || {
            asked.open.store(true, Ordering::Release);
            rounds.wake();
            let mut is_served = asked.is_served.lock();
            while !*is_served {
                asked.served.wait(&mut is_served);
            }
        })
    };
    let committer = body(&site, move |site| site.commit(0));
    together(vec![asker, committer]);
    let flusher = {
        let (site, work, closed) = (site.clone(), work.clone(), closed.clone());
        thread::spawn(move || {
            let work = work.begin(|| closed.load(Ordering::Acquire));
            if work.is_some() {
                site.flush();
            }
        })
    };
    // As a close does, in its order.
    closed.store(true, Ordering::Release);
    site.volume.fail(Failure::Closed);
    rounds.wake();
    background.join().expect("the background ends");
    work.end();
    site.volume.devices()[0].write_last(&site.volume);
    site.volume.devices()[0].close();
    let changes = site.disk.changes();
    flusher.join().expect("it ends");
    assert_eq!(site.disk.changes(), changes, "written after the close");
}
