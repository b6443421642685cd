//! Read-ahead for the buffer pools ([`aurora_engine::Prefetch`]).
//!
//! ```text
//!   reader:   misses leaf 1 ──> requests 2 to 9 ──> fetches and reads 1 ──> finds 2 cached, or waits for its fetch
//!   threads:                    fetch 2, 3, ... in parallel
//! ```
//! Threads start on demand and exit when idle, so a fully cached cluster has none. If a prefetch fails, the reader
//! fetches the page itself and gets the error.

use std::collections::{HashSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_engine::Prefetch;
use aurora_os::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use aurora_os::sync::thread::{self, JoinHandle};
use aurora_os::sync::{Condvar, Instant, Mutex, planted};
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_page::{Lsn, PageId};
use aurora_volume::storage::fetch::Fetcher;
use aurora_volume::volume::ClusterVolume;

use crate::instance::Instance;

/// The maximum number of concurrent prefetches.
const THREADS_MAX: usize = 4;
/// The maximum number of queued pages. Readers fetch further ones themselves.
const QUEUE_MAX: usize = 256;
/// An idle thread exits after this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a reader waits for a page that is being fetched before it fetches it itself.
const FETCH_WAIT_MAX: Duration = Duration::from_millis(500);

/// Identifies a prefetch: the instance id, the page and the read point.
type PageRequest = (u64, PageId, Lsn);

#[derive(Default)]
struct Queue {
    waiting: VecDeque<(Weak<Instance>, PageRequest)>,
    /// The pages that are queued or being fetched.
    pending: HashSet<PageRequest>,
    threads: Vec<JoinHandle<()>>,
    idle: usize,
    running: usize,
}

/// Prefetches pages for all instances of a cluster.
pub struct Prefetcher {
    volume: Arc<ClusterVolume>,
    fetcher: Arc<Fetcher>,
    queue: Mutex<Queue>,
    /// Signalled when pages are queued or the cluster closes.
    more: Condvar,
    /// Signalled when a fetch has finished or failed.
    done: Condvar,
    closed: AtomicBool,
    fetched: AtomicU64,
}

/// The hook through which one instance's engine requests prefetches.
struct PrefetchHook {
    prefetcher: Weak<Prefetcher>,
    instance: Weak<Instance>,
    id: u64,
}

impl Prefetch for PrefetchHook {
    fn prefetch(&self, pages: &[PageId], at: Lsn) {
        if let Some(prefetcher) = self.prefetcher.upgrade() {
            prefetcher.enqueue(&self.instance, self.id, pages, at);
        }
    }
}

impl Prefetcher {
    pub(crate) fn new(volume: Arc<ClusterVolume>, fetcher: Arc<Fetcher>) -> Arc<Prefetcher> {
        Arc::new(Prefetcher {
            volume,
            fetcher,
            queue: Mutex::default(),
            more: Condvar::new(),
            done: Condvar::new(),
            closed: AtomicBool::new(false),
            fetched: AtomicU64::new(0),
        })
    }

    /// Enables read-ahead for an instance.
    pub fn serve(self: &Arc<Self>, instance: &Arc<Instance>) {
        instance.set_prefetch(Arc::new(PrefetchHook {
            prefetcher: Arc::downgrade(self),
            instance: Arc::downgrade(instance),
            id: instance.id,
        }));
    }

    /// Queues pages to warm an instance's cache, as far as they fit in the queue.
    pub fn fetch_for(self: &Arc<Self>, instance: &Arc<Instance>, pages: &[PageId], at: Lsn) {
        self.enqueue(&Arc::downgrade(instance), instance.id, pages, at);
    }

    /// Returns the number of pages prefetched since the cluster was opened.
    pub fn fetched(&self) -> u64 {
        self.fetched.load(Ordering::Relaxed)
    }

    fn enqueue(self: &Arc<Self>, instance: &Weak<Instance>, id: u64, pages: &[PageId], at: Lsn) {
        let mut queue = self.queue.lock();
        if self.closed.load(Ordering::Acquire) {
            return;
        }
        let mut new = 0;
        for page in pages {
            let request = (id, *page, at);
            if queue.waiting.len() < QUEUE_MAX && queue.pending.insert(request) {
                queue.waiting.push_back((instance.clone(), request));
                new += 1;
            }
        }
        if new == 0 {
            return;
        }
        for _ in queue.idle..new.min(THREADS_MAX) {
            self.start_thread(&mut queue);
        }
        drop(queue);
        self.more.notify_all();
    }

    /// Starts one more thread, unless there are enough. If that fails, readers fetch for themselves.
    fn start_thread(self: &Arc<Self>, queue: &mut Queue) {
        if queue.running >= THREADS_MAX {
            return;
        }
        queue.threads.retain(|thread| !thread.is_finished());
        let prefetcher = self.clone();
        let body = move || prefetcher.run();
        if let Ok(thread) = thread::Builder::new()
            .name("aurora-ahead".into())
            .spawn(body)
        {
            queue.running += 1;
            queue.threads.push(thread);
        }
    }

    fn run(&self) {
        while let Some((instance, request)) = self.next() {
            // A panic in one fetch must not leave its readers waiting, nor the count of threads wrong.
            let fetch = || self.fetch(&instance, request);
            let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(fetch));
            self.queue.lock().pending.remove(&request);
            if !planted("nobody hears that a page has come") {
                self.done.notify_all();
            }
            yield_cpu();
        }
    }

    /// The next page to fetch. `None` tells the thread to exit, and removes it from `running`.
    fn next(&self) -> Option<(Weak<Instance>, PageRequest)> {
        let mut queue = self.queue.lock();
        let since = Instant::now();
        loop {
            if self.closed.load(Ordering::Acquire) {
                queue.running -= 1;
                return None;
            }
            if let Some(next) = queue.waiting.pop_front() {
                return Some(next);
            }
            let left = IDLE_TIMEOUT.saturating_sub(since.elapsed());
            if left.is_zero() {
                queue.running -= 1;
                return None;
            }
            queue.idle += 1;
            self.more.wait_for(&mut queue, left);
            queue.idle -= 1;
        }
    }

    fn fetch(&self, instance: &Weak<Instance>, (_, page, at): PageRequest) {
        let Some(instance) = instance.upgrade() else {
            return;
        };
        // Read the timeline before the fetch, so that the page is dropped if the timeline changes meanwhile.
        let branch = instance.branch();
        if let Ok(found) = self.fetcher.page(&self.volume, page, at)
            && instance.install_of(branch, page, found, at).is_ok()
        {
            self.fetched.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Handles a reader's miss. If the page is being prefetched, waits briefly and returns true if the prefetch ends in
    /// time: the reader then retries the cache. Otherwise returns false, and the reader fetches the page itself. A
    /// prefetch that has not started yet is cancelled.
    pub(crate) fn wait_if_prefetching(&self, instance: &Instance, page: PageId, at: Lsn) -> bool {
        let request = (instance.id, page, at);
        let mut queue = self.queue.lock();
        if !queue.pending.contains(&request) {
            return false;
        }
        let position = queue
            .waiting
            .iter()
            .position(|(_, waiting)| *waiting == request);
        if let Some(position) = position {
            queue.waiting.remove(position);
            queue.pending.remove(&request);
            return false;
        }
        let since = Instant::now();
        while queue.pending.contains(&request) {
            let left = FETCH_WAIT_MAX.saturating_sub(since.elapsed());
            if left.is_zero() {
                return false;
            }
            self.done.wait_for(&mut queue, left);
        }
        true
    }

    /// Stops the threads and waits for them.
    pub fn close(&self) {
        let threads = {
            let mut queue = self.queue.lock();
            self.closed.store(true, Ordering::Release);
            queue.waiting.clear();
            queue.pending.clear();
            std::mem::take(&mut queue.threads)
        };
        self.more.notify_all();
        self.done.notify_all();
        for thread in threads {
            // Ignore a thread's panic, which was already printed to standard error.
            let _ = thread.join();
        }
    }
}
