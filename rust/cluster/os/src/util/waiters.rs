//! Threads that wait for the VDL. Each is woken when its commit is durable, or to lead the next group commit.
//!
//! No wake-up is lost, because of the order of these steps:
//!
//! ```text
//!   waiter   register -> check the VDL and try the leader lock again -> park
//!   leader   publish the VDL -> release the leader lock -> wake the registered waiters
//! ```
//! Either the waiter's second check sees the leader's changes, or the leader sees the registered waiter.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use smallvec::SmallVec;

use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::thread::{self, Thread};
use crate::sync::thread_local;
use crate::sync::{Instant, Mutex, planted};

/// A wake-up flag on which one thread can block.
pub struct Parker {
    thread: Thread,
    woken: AtomicBool,
}

thread_local! {
    static PARKER: RefCell<Option<Arc<Parker>>> = const { RefCell::new(None) };
}

impl Parker {
    /// Creates a separate parker for the calling thread. Its wake-ups are not consumed by waits on other parkers.
    pub fn new() -> Arc<Parker> {
        Arc::new(Parker {
            thread: thread::current(),
            woken: AtomicBool::new(false),
        })
    }

    /// The calling thread's cached parker, which all its blocking calls share.
    #[inline]
    pub fn current() -> Arc<Parker> {
        PARKER.with(|parker| {
            let mut parker = parker.borrow_mut();
            parker.get_or_insert_with(Parker::new).clone()
        })
    }

    /// Blocks until a wake-up or the timeout. Returns true if woken.
    pub fn park(&self, limit: Duration) -> bool {
        if !self.woken.swap(false, Ordering::Acquire) {
            thread::park_timeout(limit);
            return self.woken.swap(false, Ordering::Acquire);
        }
        true
    }

    /// Ends the current or the next wait on this parker.
    #[inline]
    pub fn wake(&self) {
        self.woken.store(true, Ordering::Release);
        self.thread.unpark();
    }
}

/// The waiting threads of one volume.
#[derive(Default)]
pub struct Waiters {
    parked: Mutex<Parked>,
}

#[derive(Default)]
struct Parked {
    threads: Vec<(Lsn, Arc<Parker>)>,
    /// A number of waiters, and the leader to wake when that many have registered.
    gatherer: Option<(usize, Arc<Parker>)>,
}

impl Waiters {
    /// Records that the thread of `parker` waits for `lsn`.
    #[inline]
    pub fn register(&self, lsn: Lsn, parker: &Arc<Parker>) {
        let mut parked = self.parked.lock();
        parked.threads.push((lsn, parker.clone()));
        let count = parked.threads.len();
        let complete = parked.gatherer.take_if(|(wanted, _)| *wanted <= count);
        drop(parked);
        if let Some((_, leader)) = complete {
            leader.wake();
        }
    }

    /// Removes the thread of `parker` from the list.
    #[inline]
    pub fn unregister(&self, parker: &Arc<Parker>) {
        self.parked
            .lock()
            .threads
            .retain(|(_, other)| !Arc::ptr_eq(other, parker));
    }

    /// How many threads are registered.
    #[inline]
    pub fn count(&self) -> usize {
        self.parked.lock().threads.len()
    }

    /// Waits up to `limit` for `wanted` threads to register, and returns how many have. The caller holds the leader
    /// lock.
    pub fn gather(&self, wanted: usize, limit: Duration) -> usize {
        let until = Instant::now() + limit;
        let parker = Parker::new();
        {
            let mut parked = self.parked.lock();
            if parked.threads.len() >= wanted {
                return parked.threads.len();
            }
            parked.gatherer = Some((wanted, parker.clone()));
        }
        loop {
            let left = until - Instant::now();
            if left.is_zero() || parker.park(left) {
                break;
            }
        }
        let mut parked = self.parked.lock();
        parked.gatherer = None;
        parked.threads.len()
    }

    /// Wakes every thread whose LSN is durable. If `leads` is set, first wakes one other waiter as the next leader, so
    /// that the disk is not idle meanwhile.
    pub fn advance(&self, vdl: Lsn, leads: bool) {
        let mut durable: SmallVec<[Arc<Parker>; 32]> = SmallVec::new();
        let mut parked = self.parked.lock();
        parked.threads.retain(|(lsn, parker)| {
            let waits = *lsn > vdl;
            if !waits {
                durable.push(parker.clone());
            }
            waits
        });
        let first = parked
            .threads
            .first()
            .filter(|_| leads && !planted("nobody is woken to lead"));
        let next = first.map(|(_, parker)| parker.clone());
        // Unlock before waking, because a woken thread takes this lock at once and would block again.
        drop(parked);
        next.iter().chain(&durable).for_each(|parker| parker.wake());
    }

    /// Wakes every thread, so that each sees that the volume has failed or is closing.
    pub fn wake_all(&self) {
        let parked = self.parked.lock();
        let leader = parked.gatherer.iter().map(|(_, parker)| parker);
        let threads = parked.threads.iter().map(|(_, parker)| parker);
        threads.chain(leader).for_each(|parker| parker.wake());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wake_before_the_park_is_not_lost() {
        let parker = Parker::current();
        parker.wake();
        assert!(parker.park(Duration::from_secs(60)));
        assert!(!parker.park(Duration::from_millis(1)));
    }

    #[test]
    fn a_leader_gathers_until_enough_are_there_or_the_time_is_over() {
        let waiters = Waiters::default();
        let parker = Parker::new();
        waiters.register(Lsn(1), &parker);
        assert_eq!(waiters.gather(1, Duration::from_secs(60)), 1);
        assert_eq!(waiters.gather(2, Duration::from_millis(1)), 1);
        std::thread::scope(|scope| {
            scope.spawn(|| waiters.register(Lsn(2), &parker));
            assert_eq!(waiters.gather(2, Duration::from_secs(60)), 2);
        });
    }

    #[test]
    fn an_advance_wakes_the_durable_ones_and_one_leader() {
        let waiters = Waiters::default();
        let parkers: Vec<_> = (0..4)
            .map(|_| {
                std::thread::spawn(Parker::current)
                    .join()
                    .expect("the thread only makes its place")
            })
            .collect();
        for (parker, lsn) in parkers.iter().zip([5, 9, 7, 10]) {
            waiters.register(Lsn(lsn), parker);
        }
        waiters.advance(Lsn(4), false);
        assert!(
            parkers.iter().all(|p| !p.woken.load(Ordering::Acquire)),
            "nothing is durable, and nothing is to be sent"
        );
        waiters.advance(Lsn(7), true);
        let woken: Vec<bool> = parkers
            .iter()
            .map(|p| p.woken.load(Ordering::Acquire))
            .collect();
        assert_eq!(woken, [true, true, true, false]);
        assert_eq!(waiters.parked.lock().threads.len(), 2);
    }
}
