//! Reads the queue once for all listeners of a process, and fills their inboxes.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use std::{io, process, thread};

use aurora_datum::{Result, SqlState};
use aurora_page::Lsn;
use aurora_session::{Database, Thread, Transaction, Via, Waiter};
use aurora_sql_catalog::error::OrSql;
use parking_lot::Mutex;

use super::inbox::Inbox;
use super::queue::{Position, Queue};

/// How often it looks for the commits of other processes. Without a new commit, that only compares two numbers.
const POLL: Duration = Duration::from_millis(10);

#[derive(Default)]
struct Progress {
    inboxes: Vec<Weak<Inbox>>,
    /// The state that was read last, and the last row in it. `None` before the first read.
    read: Option<(Lsn, Position)>,
}

/// Its listeners own it. Its thread ends when they are gone.
pub(super) struct Relay {
    db: Database,
    process: u32,
    thread: OnceLock<thread::Thread>,
    progress: Mutex<Progress>,
}

/// The relay of a database, while that has listeners.
#[derive(Default)]
pub(in crate::session) struct SharedRelay(Mutex<Weak<Relay>>);

impl SharedRelay {
    /// A fork may inherit the mutex locked, so nobody waits for it. A second relay does no harm.
    fn running(&self) -> Option<Arc<Relay>> {
        self.0
            .try_lock_for(POLL)?
            .upgrade()
            .filter(|relay| !relay.is_inherited())
    }

    /// Has the listeners of this process get a commit's notifications without waiting for the next poll.
    pub(super) fn wake(&self) {
        if let Some(thread) = self.running().as_ref().and_then(|relay| relay.thread.get()) {
            thread.unpark();
        }
    }

    pub(super) fn get_or_start(&self, db: &Database) -> io::Result<Arc<Relay>> {
        if let Some(relay) = self.running() {
            return Ok(relay);
        }
        let relay = Arc::new(Relay {
            db: db.clone(),
            process: process::id(),
            thread: OnceLock::new(),
            progress: Mutex::default(),
        });
        let weak = Arc::downgrade(&relay);
        let started = thread::Builder::new()
            .name("aurora-notify".into())
            .spawn(move || {
                while weak.upgrade().is_some_and(|relay| relay.poll()) {
                    thread::park_timeout(POLL);
                }
            })?;
        relay.thread.get_or_init(|| started.thread().clone());
        if let Some(mut shared) = self.0.try_lock_for(POLL) {
            *shared = Arc::downgrade(&relay);
        }
        Ok(relay)
    }
}

impl Relay {
    /// Whether this is a fork, which lacks the thread.
    pub fn is_inherited(&self) -> bool {
        self.process != process::id()
    }

    pub fn add(&self, inbox: &Arc<Inbox>, waiter: Via<'_>) {
        let mut progress = waiter.lock(&self.progress);
        progress.inboxes.retain(|known| known.strong_count() > 0);
        progress.inboxes.push(Arc::downgrade(inbox));
    }

    /// Returns false once the cluster is closed. Any other failure, such as a failover, is retried at the next poll.
    fn poll(&self) -> bool {
        if self.deliver(Via(&Thread)).is_ok() || !self.db.is_closed() {
            return true;
        }
        for inbox in self
            .progress
            .lock()
            .inboxes
            .iter()
            .filter_map(Weak::upgrade)
        {
            inbox.fail(SqlState::CONNECTION_DOES_NOT_EXIST, "the cluster is closed");
        }
        false
    }

    /// Delivers the notifications of all commits that are durable.
    pub fn deliver(&self, waiter: Via<'_>) -> Result<()> {
        self.db.catch_up(waiter).or_sql()?;
        let durable = self.db.cluster().or_sql()?.engine().readable();
        let mut progress = waiter.lock(&self.progress);
        if progress.read.is_some_and(|(lsn, _)| lsn == durable) {
            return Ok(());
        }
        let (view, lsn) = Transaction::view(self.db.clone(), waiter, None, None).or_sql()?;
        let end = match (Queue::seen_by(&view, waiter)?, progress.read) {
            (None, _) => Position::default(),
            (Some(queue), None) => queue.end()?,
            (Some(queue), Some((_, last))) => progress.pass_on(&queue, last)?,
        };
        progress.read = Some((lsn, end));
        Ok(())
    }
}

impl Progress {
    /// Offers the rows after `last` to the inboxes. Returns the end of the queue.
    fn pass_on(&mut self, queue: &Queue<'_>, mut last: Position) -> Result<Position> {
        loop {
            let batches = queue.after(last)?;
            if batches.is_empty() {
                return Ok(last);
            }
            let inboxes: Vec<_> = self.inboxes.iter().filter_map(Weak::upgrade).collect();
            for batch in batches {
                if batch.leaves_gap_after(last) {
                    inboxes.iter().for_each(|inbox| inbox.fall_behind());
                }
                for notification in batch.notifications().map(Arc::new) {
                    let listeners = inboxes
                        .iter()
                        .filter(|inbox| inbox.database == batch.database);
                    listeners.for_each(|inbox| inbox.offer(&notification));
                }
                last = batch.position;
            }
            // If the next read fails, these rows must not be delivered again.
            self.read = Some((Lsn::NONE, last));
        }
    }
}
