//! What the child of a fork must not share with its parent: lock files, sockets and static state.
//!
//! A lock or a connection ends only when its last descriptor is closed. A child that kept one would hide its parent's death.
//! A child also has none of the parent's threads, so a mutex that one of them held stays locked.

use std::io;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::os::fd::{AsRawFd, RawFd};
use std::ptr::null_mut;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicPtr, AtomicU32, Ordering};

/// A descriptor beyond this many works all the same; only a fork keeps it longer.
const REGISTERED_MAX: usize = 4096;
const NONE: RawFd = -1;
static REGISTERED: [AtomicI32; REGISTERED_MAX] = [const { AtomicI32::new(NONE) }; REGISTERED_MAX];
/// Held during a fork, and while a descriptor is open but not registered. A mutex could not be unlocked in the child.
static GATE: AtomicBool = AtomicBool::new(false);
static FORKS: AtomicU32 = AtomicU32::new(0);

extern "C" fn enter_gate() {
    while GATE.swap(true, Ordering::Acquire) {
        std::thread::yield_now();
    }
}

extern "C" fn leave_gate() {
    GATE.store(false, Ordering::Release);
}

/// It uses only atomics and close(2): little else is safe in the child of a process with threads.
extern "C" fn start_child() {
    FORKS.fetch_add(1, Ordering::Relaxed);
    for place in &REGISTERED {
        let fd = place.load(Ordering::Relaxed);
        if fd != NONE {
            place.store(NONE, Ordering::Relaxed);
            // SAFETY: the child has the descriptor by inheritance only. Its owner is never used or dropped in a fork.
            unsafe { rustix::io::close(fd) };
        }
    }
    leave_gate();
}

/// Installs the fork handlers, once.
pub fn watch_forks() {
    static INSTALLED: Once = Once::new();
    // SAFETY: the child's handler is async-signal-safe, and neither a program nor a Python extension is unloaded.
    INSTALLED.call_once(|| unsafe {
        libc::pthread_atfork(Some(enter_gate), Some(leave_gate), Some(start_child));
    });
}

/// A number that differs between a process and its forks since [`watch_forks`]. It costs no system call.
#[inline]
pub fn generation() -> u32 {
    FORKS.load(Ordering::Relaxed)
}

/// A file or socket that the child of a fork closes.
#[derive(Debug)]
pub struct ClosedInFork<T: AsRawFd>(ManuallyDrop<T>);

impl<T: AsRawFd> ClosedInFork<T> {
    /// Forks wait while `open` runs, so it must not block or panic.
    pub fn open(open: impl FnOnce() -> io::Result<T>) -> io::Result<ClosedInFork<T>> {
        watch_forks();
        enter_gate();
        let opened = open().inspect(|inner| replace_first(NONE, inner.as_raw_fd()));
        leave_gate();
        opened.map(|inner| ClosedInFork(ManuallyDrop::new(inner)))
    }

    /// For a descriptor whose opening blocks. A fork just before this call keeps it.
    pub fn of(inner: T) -> ClosedInFork<T> {
        watch_forks();
        enter_gate();
        replace_first(NONE, inner.as_raw_fd());
        leave_gate();
        ClosedInFork(ManuallyDrop::new(inner))
    }
}

impl<T: AsRawFd> Deref for ClosedInFork<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: AsRawFd> Drop for ClosedInFork<T> {
    fn drop(&mut self) {
        enter_gate();
        replace_first(self.0.as_raw_fd(), NONE);
        // SAFETY: the value is dropped once, here, and never used again.
        unsafe { ManuallyDrop::drop(&mut self.0) };
        leave_gate();
    }
}

/// The caller holds the gate.
fn replace_first(old: RawFd, new: RawFd) {
    let mut places = REGISTERED.iter();
    if let Some(place) = places.find(|place| place.load(Ordering::Relaxed) == old) {
        place.store(new, Ordering::Relaxed);
    }
}

/// A static that starts from its initial value in each fork. The parent's value is leaked there.
#[derive(Debug)]
pub struct PerProcess<T: Send + Sync> {
    current: AtomicPtr<(u32, T)>,
    initial: fn() -> T,
}

impl<T: Send + Sync> PerProcess<T> {
    /// A static whose value `initial` makes, at its first use in each process.
    pub const fn new(initial: fn() -> T) -> PerProcess<T> {
        let current = AtomicPtr::new(null_mut());
        PerProcess { current, initial }
    }
}

impl<T: Send + Sync> Deref for PerProcess<T> {
    type Target = T;

    fn deref(&self) -> &T {
        loop {
            let seen = self.current.load(Ordering::Acquire);
            // SAFETY: the pointer is null or comes from a box that is never freed.
            if let Some((made_in, value)) = unsafe { seen.as_ref() }
                && *made_in == generation()
            {
                return value;
            }
            watch_forks();
            // The loser of a race leaks its value.
            let new = Box::into_raw(Box::new((generation(), (self.initial)())));
            let _ = self
                .current
                .compare_exchange(seen, new, Ordering::AcqRel, Ordering::Acquire);
        }
    }
}
