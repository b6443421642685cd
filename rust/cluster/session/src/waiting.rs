//! Shows other threads what a thread waits for. A server gives each connection a slot.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU8, Ordering};
use std::thread::{self, Thread};

use parking_lot::Mutex;

thread_local!(static SLOT: RefCell<Option<Arc<WaitSlot>>> = const { RefCell::new(None) });

/// Fewer checks may have met only the short waits of an ordinary load.
const BLOCKING_CHECKS_MIN: u8 = 3;

/// What a thread can wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// A lock of another transaction.
    Lock = 1,
    /// A page from storage.
    Page,
    /// The durability of a commit.
    Commit,
    /// The writer: space in the log or the volume, serial values, or the end of a large commit or a failover.
    Writer,
    /// The end of a pause.
    Sleep,
    /// Data from the client.
    ClientRead,
    /// A client that reads slowly.
    ClientWrite,
    /// Room in the memory budget.
    Memory,
}

impl Awaited {
    /// Whether [`WaitSlot::wake`] reaches such a wait. These can last for hours, and thousands can be open at once.
    pub fn can_be_woken(self) -> bool {
        matches!(self, Awaited::Lock | Awaited::Sleep)
    }
}

/// The present wait of one thread.
#[derive(Debug, Default)]
pub struct WaitSlot {
    awaited: AtomicU8,
    lock_wait_us: AtomicI64,
    /// How many checks in a row have found, during a wait for memory, that the thread's locks may be awaited.
    blocking_checks: AtomicU8,
    /// The thread of the last wait that can be woken.
    thread: Mutex<Option<Thread>>,
}

impl WaitSlot {
    /// Makes this the slot of the calling thread, until another takes its place.
    pub fn attach(self: &Arc<Self>) {
        SLOT.set(Some(self.clone()));
    }

    /// What the thread waits for.
    pub fn awaited(&self) -> Option<Awaited> {
        use Awaited::{ClientRead, ClientWrite, Commit, Lock, Memory, Page, Sleep, Writer};
        let code = self.awaited.load(Ordering::Acquire);
        [
            Lock,
            Page,
            Commit,
            Writer,
            Sleep,
            ClientRead,
            ClientWrite,
            Memory,
        ]
        .into_iter()
        .find(|known| *known as u8 == code)
    }

    /// Has a wait look at its interrupt. Call it after the cause of the interrupt can be seen.
    pub fn wake(&self) {
        self.thread.lock().iter().for_each(Thread::unpark);
    }

    /// Tells a wait for memory whether a check has found that the thread's locks may be awaited.
    pub fn note_blocking(&self, may_block: bool) {
        let before = self.blocking_checks.load(Ordering::Relaxed);
        let checks = if may_block {
            before.saturating_add(1)
        } else {
            0
        };
        self.blocking_checks.store(checks, Ordering::Relaxed);
    }

    /// When its present wait for a lock began, in microseconds since 1970.
    pub fn lock_wait_us(&self) -> Option<i64> {
        (self.awaited() == Some(Awaited::Lock)).then(|| self.lock_wait_us.load(Ordering::Relaxed))
    }
}

/// Shows a wait in the thread's slot until it is dropped.
#[must_use = "the wait ends when this is dropped"]
#[derive(Debug)]
pub struct Waiting(());

impl Waiting {
    /// Begins a wait.
    pub fn on(awaited: Awaited) -> Waiting {
        with_slot(|slot| {
            if awaited == Awaited::Lock {
                slot.lock_wait_us
                    .store(aurora_runtime::wall_us(), Ordering::Relaxed);
            }
            if awaited.can_be_woken() {
                *slot.thread.lock() = Some(thread::current());
            }
            slot.awaited.store(awaited as u8, Ordering::Release);
        });
        Waiting(())
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        with_slot(|slot| slot.awaited.store(0, Ordering::Release));
    }
}

/// The hooks with which waits for memory use the thread's slot.
pub fn memory_wait_hooks(is_interrupted: fn() -> bool) -> aurora_memory::WaitHooks {
    aurora_memory::WaitHooks {
        is_interrupted,
        show: |is_waiting| {
            with_slot(|slot| {
                slot.note_blocking(false);
                let code = if is_waiting { Awaited::Memory as u8 } else { 0 };
                slot.awaited.store(code, Ordering::Release);
            });
        },
        may_block_others: || {
            // Nobody looks at the locks of a thread without a slot.
            let mut may_block = true;
            with_slot(|slot| {
                may_block = slot.blocking_checks.load(Ordering::Relaxed) >= BLOCKING_CHECKS_MIN
            });
            may_block
        },
    }
}

fn with_slot(change: impl FnOnce(&Arc<WaitSlot>)) {
    _ = SLOT.try_with(|slot| slot.borrow().as_ref().map(change));
}
