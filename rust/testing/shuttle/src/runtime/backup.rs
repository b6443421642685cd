//! A backup: who waits for it is told the truth, and nobody waits once the cluster is closed.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_shuttle::harness::Scenario;
use aurora_shuttle::sync::one_in;

use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::{Condvar, Mutex, thread};
use crate::util::worker::Rounds;
use crate::volume::ClusterVolume;
use crate::world::{Commits, body, never, together, volume};
use object_store::BackupStore;
use progress::{Progress, UploadState, WaitError};

#[path = "../../../../cluster/backup/src/upload/progress.rs"]
mod progress;

pub(crate) mod object_store {
    /// Of an object store only how it is stopped.
    pub(crate) trait BackupStore: Send + Sync {
        fn stop(&self);
    }
}

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "who waits for a backup",
        run: wait_for_backup,
        mistakes: &["a base begins in two steps"],
    },
    Scenario {
        name: "who waits for a backup that is closed",
        run: wait_for_nothing,
        mistakes: &["a close is told between a look and a wait"],
    },
    Scenario {
        name: "a cluster closes while a store is silent",
        run: close_beside_upload,
        mistakes: &["a close is looked for before the place is known"],
    },
];

const LONG: Duration = Duration::from_secs(60);

/// What lies in the object store.
#[derive(Default)]
struct Store {
    log: Lsn,
    bases: Vec<Lsn>,
}

/// A volume, and its backup. The uploader here puts a number where the real one puts objects.
struct Backup {
    volume: Arc<ClusterVolume>,
    commits: Commits,
    rounds: Arc<Rounds>,
    progress: Progress,
    store: Mutex<Store>,
    closed: AtomicBool,
}

impl Backup {
    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// One round: a base that has ended, the next one, the log, and what is told of them.
    fn round(&self, base: &mut Option<Lsn>) {
        if let Some(lsn) = base.take() {
            // The manifest that would name it may not get there.
            match one_in(4) {
                true => self.progress.record_base_failure(true),
                false => self.store.lock().bases.push(lsn),
            }
        }
        if self.progress.is_base_wanted() {
            self.progress.begin_base();
            *base = Some(self.volume.vdl());
        }
        let vdl = self.volume.vdl();
        self.store.lock().log = vdl;
        self.progress.update(|reached| {
            (reached.covered, reached.is_contiguous) = (vdl, true);
            reached.history = Some((*self.volume.history()).clone());
            reached.restorable = Some((vdl, 0));
            reached.base_in_progress = base.is_some();
        });
        if base.is_some() {
            // Its thread does so when it has ended.
            self.rounds.wake();
        }
    }

    fn commit(&self, page: u64) -> Lsn {
        let lsn = self.commits.number(&self.volume, page);
        self.volume
            .wait_to_acknowledge(lsn, &never)
            .expect("nothing fails");
        lsn
    }

    fn wait(&self, done: impl Fn(&UploadState) -> bool) -> Result<(), WaitError> {
        self.progress.wait(LONG, &|| self.is_closed(), &never, done)
    }

    fn covers(&self, lsn: Lsn) -> Result<(), WaitError> {
        self.wait(|reached| reached.covers(lsn, &self.volume.history()))
    }
}

/// A progress that wakes the thread of these rounds.
fn progress_of(rounds: Arc<Rounds>) -> Progress {
    Progress::new(move || rounds.wake())
}

fn wait_for_backup() {
    let rounds = Arc::new(Rounds::default());
    let backup = Arc::new(Backup {
        volume: volume(1),
        commits: Commits::default(),
        progress: progress_of(rounds.clone()),
        rounds,
        store: Mutex::default(),
        closed: AtomicBool::new(false),
    });
    let uploader = {
        let backup = backup.clone();
        thread::spawn(move || {
            let mut base = None;
            backup.rounds.run(|| {
                backup.round(&mut base);
                (!backup.is_closed()).then_some(LONG)
            });
        })
    };
    let committer = body(&backup, move |backup| {
        for page in 1..3 {
            let lsn = backup.commit(page);
            backup.covers(lsn).expect("it is uploaded");
            assert!(backup.store.lock().log >= lsn, "{lsn} is not in the backup");
        }
    });
    let asker = |page: u64| {
        body(&backup, move |backup| {
            let lsn = backup.commit(page);
            backup.progress.want_base();
            backup.wait(UploadState::has_bases).expect("it is taken");
            let newest = backup.store.lock().bases.iter().copied().max();
            assert!(
                newest >= Some(lsn),
                "{lsn} was to be in a base, and the newest is of {newest:?}"
            );
        })
    };
    together(vec![committer, asker(5), asker(6)]);
    // This one waits for what never comes.
    let late = {
        let backup = backup.clone();
        thread::spawn(move || assert_eq!(backup.covers(Lsn::MAX), Err(WaitError::Closed)))
    };
    backup.closed.store(true, Ordering::Release);
    backup.progress.stop();
    late.join().expect("it hears of the close");
    uploader.join().expect("the uploader ends");
}

/// Has the cluster close beside somebody who works with the progress of a backup and can ask whether it has closed.
fn close_beside(work: impl FnOnce(&Progress, &dyn Fn() -> bool) + Send + 'static) {
    let progress = Arc::new(progress_of(Arc::default()));
    let closed = Arc::new(AtomicBool::new(false));
    let worker = {
        let (progress, closed) = (progress.clone(), closed.clone());
        Box::new(move || work(&progress, &|| closed.load(Ordering::Acquire)))
    };
    let closer = Box::new(move || {
        closed.store(true, Ordering::Release);
        progress.stop();
    });
    together(vec![worker, closer]);
}

/// With nothing else: among the steps of a whole backup, the one moment that matters is met in one order of ten thousand.
fn wait_for_nothing() {
    close_beside(|progress, is_closed| {
        let ended = progress.wait(LONG, is_closed, &never, |_| false);
        assert_eq!(ended, Err(WaitError::Closed));
    });
}

/// A store that answers only that it was stopped.
#[derive(Default)]
struct Silent {
    is_stopped: Mutex<bool>,
    stopped: Condvar,
}

impl Silent {
    fn put(&self) {
        let mut is_stopped = self.is_stopped.lock();
        while !*is_stopped {
            self.stopped.wait(&mut is_stopped);
        }
    }
}

impl BackupStore for Silent {
    fn stop(&self) {
        *self.is_stopped.lock() = true;
        self.stopped.notify_all();
    }
}

fn close_beside_upload() {
    close_beside(|progress, is_closed| {
        let silent = Arc::new(Silent::default());
        let place: Arc<dyn BackupStore> = silent.clone();
        progress.register_store(&place, is_closed);
        silent.put();
    });
}
