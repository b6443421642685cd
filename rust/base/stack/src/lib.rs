//! Further stacks for a thread whose own is too small.
//!
//! `stacker` maps a new stack for each call, which costs as much as parsing a statement. Here a [`Stack`] can be used
//! again. All recursion must check its room through this crate, because `stacker` knows only the thread's own stack.

use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::ptr::null_mut;

/// The size of a guard, and the unit of all ranges. It is a multiple of every page size.
const UNIT_BYTES: usize = 64 << 10;
const FLAGS: c_int = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_STACK;

/// The stack that a thread is on. It grows downwards.
#[derive(Clone, Copy)]
struct Bounds {
    /// The lowest address that may be used.
    low: usize,
    /// Where the first frame would be, if those of the outer stacks were on this one too.
    origin: usize,
    /// Whether it is a [`Stack`], and not the thread's own.
    is_mapped: bool,
}

const UNKNOWN: Bounds = Bounds {
    low: usize::MAX,
    origin: 0,
    is_mapped: false,
};

thread_local!(static CURRENT: Cell<Bounds> = const { Cell::new(UNKNOWN) });
// A loop may run just where a stack ends, and would otherwise map another in each round.
thread_local!(static SPARE: Cell<Option<Stack>> = const { Cell::new(None) });

/// Returns the earlier one. A thread that is ending keeps none.
fn replace_spare(stack: Option<Stack>) -> Option<Stack> {
    SPARE.try_with(|spare| spare.replace(stack)).ok().flatten()
}

#[inline(always)]
fn here() -> usize {
    psm::stack_pointer().addr()
}

fn current() -> Bounds {
    if CURRENT.get().low == UNKNOWN.low {
        CURRENT.set(Bounds {
            low: here() - stacker::remaining_stack().unwrap_or(0),
            origin: here(),
            is_mapped: false,
        });
    }
    CURRENT.get()
}

/// The bytes of the present stack below the caller.
pub fn remaining() -> usize {
    here().saturating_sub(current().low)
}

/// About the size of the caller's frames, on all the stacks that the thread is using.
pub fn used() -> usize {
    current().origin.saturating_sub(here())
}

/// Runs `call` with `needed` bytes of stack or more. If fewer are left, it maps a further stack of `bytes`.
///
/// # Panics
/// If the system refuses that stack.
#[inline(always)]
pub fn with_room<T>(needed: usize, bytes: usize, call: impl FnOnce() -> T) -> T {
    if here().saturating_sub(CURRENT.get().low) >= needed || remaining() >= needed {
        return call();
    }
    let mut stack = further_stack(bytes);
    let result = stack.run(call);
    replace_spare(Some(stack));
    result
}

#[cold]
fn further_stack(bytes: usize) -> Stack {
    let spare = replace_spare(None).filter(|spare| spare.usable().len() >= bytes);
    (spare.map_or_else(|| Stack::map(bytes), Ok))
        .unwrap_or_else(|error| panic!("no memory for a stack of {bytes} bytes: {error}"))
}

/// A stack with a guard at each end. Only the pages that are touched take memory.
pub struct Stack(Range<usize>);

impl Stack {
    /// Maps a stack of at least so many bytes.
    ///
    /// # Errors
    /// The system's, if it limits the address space or does not overcommit memory.
    pub fn map(bytes: usize) -> io::Result<Stack> {
        let bytes = bytes.next_multiple_of(UNIT_BYTES) + 2 * UNIT_BYTES;
        // SAFETY: the mapping is new.
        let start = unsafe { libc::mmap(null_mut(), bytes, libc::PROT_NONE, FLAGS, -1, 0) };
        if start == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let stack = Stack(start.expose_provenance()..start.addr() + bytes);
        allow_writes(&stack.usable()).map(|()| stack)
    }

    fn usable(&self) -> Range<usize> {
        self.0.start + UNIT_BYTES..self.0.end - UNIT_BYTES
    }

    /// Runs `call` on this stack.
    #[inline]
    pub fn run<T>(&mut self, call: impl FnOnce() -> T) -> T {
        let (mut call, mut result) = (Some(call), None);
        self.enter(&mut || result = call.take().map(|call| call()));
        result.unwrap_or_else(|| unreachable!("the call has returned"))
    }

    fn enter(&mut self, call: &mut dyn FnMut()) {
        let usable = self.usable();
        let _outer = Replaced::by(Bounds {
            low: usable.start,
            origin: usable.end + used(),
            is_mapped: true,
        });
        let caught = || catch_unwind(AssertUnwindSafe(call));
        // SAFETY: the range is aligned and writable, has a guard, and is borrowed exclusively. No panic leaves `caught`.
        let ended = unsafe { psm::on_stack(start_of(&usable).cast(), usable.len(), caught) };
        ended.unwrap_or_else(|panic| resume_unwind(panic));
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        // SAFETY: the mapping is this value's own, and no call runs on it.
        unsafe { libc::munmap(start_of(&self.0), self.0.len()) };
    }
}

/// Puts the earlier bounds back when it is dropped.
struct Replaced(Bounds);

impl Replaced {
    fn by(bounds: Bounds) -> Replaced {
        Replaced(CURRENT.replace(bounds))
    }
}

impl Drop for Replaced {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

fn start_of(range: &Range<usize>) -> *mut c_void {
    std::ptr::with_exposed_provenance_mut(range.start)
}

fn allow_writes(range: &Range<usize>) -> io::Result<()> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: more access harms no user of the range.
    match unsafe { libc::mprotect(start_of(range), range.len(), access) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// The part of the present stack that is more than `kept` bytes, and at least one unit, below the caller.
fn unused(kept: usize) -> Range<usize> {
    // The first unit covers the error in the bounds of a thread's own stack.
    let start = current().low.next_multiple_of(UNIT_BYTES) + UNIT_BYTES;
    start..here().saturating_sub(kept.max(UNIT_BYTES)) / UNIT_BYTES * UNIT_BYTES
}

fn is_main_thread() -> bool {
    // SAFETY: the two calls have no preconditions.
    unsafe { libc::syscall(libc::SYS_gettid) == libc::c_long::from(libc::getpid()) }
}

/// Returns the pages of finished calls to the system, except the next `kept` bytes.
pub fn release_unused(kept: usize) {
    replace_spare(None);
    let pages = unused(kept);
    // Without a limit on its size, the bounds of the main thread's stack can include later mappings.
    if !pages.is_empty() && (current().is_mapped || !is_main_thread()) {
        // SAFETY: the range lies within the present stack, and at least one unit below every live frame.
        unsafe { libc::madvise(start_of(&pages), pages.len(), libc::MADV_DONTNEED) };
    }
}

/// Runs `call` with only `kept` bytes of the present [`Stack`]. The system does not count the rest as committed memory
/// meanwhile. If it refuses to give that back, `pause` is called before each further attempt.
pub fn shrunk<T>(kept: usize, pause: fn(), call: impl FnOnce() -> T) -> T {
    struct Returned(Range<usize>, fn());
    impl Drop for Returned {
        fn drop(&mut self) {
            while allow_writes(&self.0).is_err() {
                self.1();
            }
        }
    }
    let (bounds, pages) = (current(), unused(kept));
    if !bounds.is_mapped || pages.len() < 4 * kept {
        return call();
    }
    // Only a new mapping ends the commitment. A failure may have replaced a part, so the access is restored anyway.
    let flags = FLAGS | libc::MAP_FIXED;
    // SAFETY: the range lies within a mapping of this crate, below every live frame. The bounds keep `call` out of it.
    unsafe { libc::mmap(start_of(&pages), pages.len(), libc::PROT_NONE, flags, -1, 0) };
    let low = pages.end;
    let _restored = (
        Returned(pages, pause),
        Replaced::by(Bounds { low, ..bounds }),
    );
    call()
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    const MIB: usize = 1 << 20;

    /// Recurses until the frames have so many bytes, and returns the number of levels.
    fn descend(bytes: usize) -> usize {
        let frame = black_box([1_u8; 4096]);
        match used() >= bytes {
            true => 0,
            false => with_room(MIB / 4, MIB, || descend(bytes)) + usize::from(black_box(&frame)[0]),
        }
    }

    #[test]
    fn frames_are_counted_across_stacks() {
        let levels = descend(20 * MIB);
        assert!((500..=20 * MIB / 4096).contains(&levels), "{levels}");
        assert!(used() < MIB);
    }

    #[test]
    fn a_stack_can_be_used_again_after_a_panic() {
        let (mut stack, before) = (Stack::map(16 * MIB).unwrap(), current().low);
        let panics = AssertUnwindSafe(|| stack.run(|| resume_unwind(Box::new(()))));
        assert!(catch_unwind::<_, ()>(panics).is_err());
        assert_eq!(current().low, before);
        assert!(stack.run(remaining) > 15 * MIB);
    }

    #[test]
    fn a_shrunk_stack_grows_elsewhere_and_gets_its_room_back() {
        Stack::map(16 * MIB).unwrap().run(|| {
            let never = || unreachable!("the system has room");
            let (room, levels) = shrunk(MIB, never, || (remaining(), descend(8 * MIB)));
            assert!(room < 2 * MIB && levels > 0);
            assert!(remaining() > 15 * MIB && descend(8 * MIB) > 0);
        });
    }
}
