//! Threads that read pages for scans, so that an unresponsive node cannot block a scan.
//!
//! ```text
//!   scan:  "pages 1 to 64 of node 3" ──> helper reads 1, 2, 3 ...     the scan waits for all of them
//!          no progress for too long  ──> the scan takes the pages read so far, and asks node 4 for the rest
//! ```
//! An abandoned helper exits once its node responds. The others are reused until the cluster is closed.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use aurora_os::error::Result;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_os::util::helpers::spawn_named;
use aurora_page::{Lsn, PageId};
use aurora_redo::History;
use aurora_store::{ColumnChoice, Scanned};
use parking_lot::{Condvar, Mutex};

use crate::node::Node;

/// How often a waiting scan checks for progress.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A page or column run that was read, and how long the read took.
pub(crate) struct PageRead {
    pub(crate) found: Scanned,
    pub(crate) took: Duration,
}

/// Pages to read from one node at a read point.
pub(crate) struct Batch {
    pub(crate) node: Arc<Node>,
    pub(crate) pages: Vec<PageId>,
    pub(crate) at: Lsn,
    pub(crate) history: Arc<History>,
    pub(crate) choice: Option<Arc<dyn ColumnChoice>>,
}

/// A batch that is being read.
struct Reading {
    batch: Batch,
    progress: Mutex<Progress>,
    over: Condvar,
}

#[derive(Default)]
struct Progress {
    read: Vec<PageRead>,
    /// Set when all pages are read, or a read has failed.
    is_finished: bool,
    /// Set when the scan has abandoned the read.
    is_abandoned: bool,
}

/// A guard that marks a read as finished, even after a panic.
struct FinishGuard<'r>(&'r Reading);

impl Drop for FinishGuard<'_> {
    fn drop(&mut self) {
        self.0.progress.lock().is_finished = true;
        self.0.over.notify_one();
    }
}

impl Reading {
    fn read(&self) {
        let _guard = FinishGuard(self);
        let Batch {
            node,
            pages,
            at,
            history,
            choice,
        } = &self.batch;
        let mut began = Instant::now();
        let mut take = |found| {
            let took = began.elapsed();
            {
                let mut progress = self.progress.lock();
                if progress.is_abandoned || !node.is_readable() {
                    return ControlFlow::Break(());
                }
                progress.read.push(PageRead { found, took });
            }
            yield_cpu();
            began = Instant::now();
            ControlFlow::Continue(())
        };
        // Ignore errors: the scan reads the remaining pages from another copy, and the store has recorded any
        // corruption.
        let _ = (node.store).scan_pages(pages, (*at, history), choice.as_deref(), &mut take);
    }

    /// Waits until the read ends or `should_abandon` returns true. That callback receives the time since the last
    /// progress. Returns the pages read so far, and whether the read has ended.
    fn wait(
        &self,
        should_abandon: impl Fn(Duration) -> Result<bool>,
    ) -> Result<(Vec<PageRead>, bool)> {
        let (mut known, mut since) = (0, Instant::now());
        let mut progress = self.progress.lock();
        while !progress.is_finished {
            self.over.wait_for(&mut progress, POLL_INTERVAL);
            if progress.read.len() > known {
                (known, since) = (progress.read.len(), Instant::now());
                continue;
            }
            if progress.is_finished {
                break;
            }
            let left = should_abandon(since.elapsed());
            progress.is_abandoned = !matches!(left, Ok(false));
            if left? {
                break;
            }
        }
        Ok((std::mem::take(&mut progress.read), progress.is_finished))
    }
}

struct Helper {
    readings: Sender<Arc<Reading>>,
    thread: JoinHandle<()>,
}

impl Helper {
    fn start() -> Option<Helper> {
        let (readings, inbox) = channel::<Arc<Reading>>();
        let work = move || inbox.iter().for_each(|reading| reading.read());
        let thread = spawn_named("aurora-scan", work).ok()?;
        Some(Helper { readings, thread })
    }
}

/// A cluster's idle reader threads.
#[derive(Default)]
pub(crate) struct ReadPool {
    idle: Mutex<Vec<Helper>>,
}

impl ReadPool {
    /// Reads a batch on a helper thread, until it ends or `should_abandon` returns true for the time without progress.
    /// Returns the pages read so far, and false if the read was abandoned.
    pub(crate) fn read(
        &self,
        batch: Batch,
        should_abandon: impl Fn(Duration) -> Result<bool>,
    ) -> Result<(Vec<PageRead>, bool)> {
        let reading = Arc::new(Reading {
            batch,
            progress: Mutex::default(),
            over: Condvar::new(),
        });
        let idle = self.idle.lock().pop();
        let helper = idle.or_else(Helper::start);
        let helper = helper.filter(|helper| helper.readings.send(reading.clone()).is_ok());
        if helper.is_none() {
            // No thread could be started, so read inline without a timeout.
            reading.read();
        }
        let (read, is_finished) = reading.wait(should_abandon)?;
        if is_finished {
            self.idle.lock().extend(helper);
        }
        Ok((read, is_finished))
    }

    /// Stops the idle helpers. Does not wait for busy ones.
    pub(crate) fn close(&self) {
        for helper in std::mem::take(&mut *self.idle.lock()) {
            drop(helper.readings);
            // Ignore a thread's panic, which was already printed to standard error.
            let _ = helper.thread.join();
        }
    }
}
