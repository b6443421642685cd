//! The memory that the engine works in.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{c_int, c_long, c_void};
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_memory::{Counting, Recycling};
use mimalloc::MiMalloc;

/// Page versions come and go by the commit, 32 KiB each: the C library's allocator gives such memory back to the system and takes
/// it again, zeroed, every time.
#[global_allocator]
// SAFETY: it is the global allocator.
static ALLOCATOR: Recycling<Counting<Unpadded>> = unsafe { Recycling::new(Counting(Unpadded)) };

/// mimalloc, which is asked for an alignment only if an ordinary block may lack it.
///
/// [`MiMalloc`] always asks. mimalloc then pads a size that is no power of two: 48 bytes take 64, by a slower path.
struct Unpadded;

/// `MI_MAX_ALIGN_SIZE` of mimalloc. An ordinary block has each alignment that is at most this and its own size.
const ORDINARY_ALIGNMENT: usize = 16;

// SAFETY: all blocks are mimalloc's, which frees and resizes them alike. `mi_malloc` gives only those that it aligns.
unsafe impl GlobalAlloc for Unpadded {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: `mi_malloc` takes any size, and the caller keeps the contract of `MiMalloc`.
        unsafe {
            match layout.align() <= ORDINARY_ALIGNMENT.min(layout.size()) {
                true => mi_malloc(layout.size()).cast(),
                false => MiMalloc.alloc(layout),
            }
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract, which is the same for `MiMalloc`.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: as in `alloc_zeroed`.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: as in `alloc_zeroed`.
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}

/// `mi_option_purge_delay` of mimalloc.h: for how many milliseconds memory that is free stays with the process.
const PURGE_DELAY: c_int = 15;
/// Memory is given back soon: what an opening or a flush has used would count towards the peak of whatever comes next.
const PURGE_DELAY_MS: c_long = 10;
/// A query that is asked again every second finds the memory of its groups still there. Taking 1.5 million groups' from the system costs as
/// much as the query itself. A load would take each of its pages from the system, which is a seventh of its time.
const KEPT_PURGE_DELAY_MS: c_long = 2_000;
const KEEPING_BUDGET_MIN: usize = 4 << 30;

/// `mi_option_generic_collect`: after how many allocations that find their page full a thread looks for pages that have become free.
const GENERIC_COLLECT: c_int = 34;
/// Records are made by one thread and freed by another. With the usual 10,000 some 8 MB of them lay idle.
const COLLECT_EVERY: c_long = 500;

unsafe extern "C" {
    fn mi_option_set_default(option: c_int, value: c_long);
    fn mi_malloc(size: usize) -> *mut c_void;
    fn mi_collect(force: bool);
}

/// Called when the module is loaded.
pub fn configure() {
    set(GENERIC_COLLECT, COLLECT_EVERY);
    set_purge_delay();
    aurora_memory::purge_with(give_back_now);
    aurora_memory::on_crowd(note_crowd);
    aurora_session::memory_wait_hooks(|| aurora_datum::interrupt::check().is_err()).install();
}

fn give_back_now() {
    // SAFETY: a function of the allocator that is linked in, which any thread may call at any time.
    unsafe { mi_collect(true) };
}

/// Whether a query or a load has begun since the last commit.
static IS_KEPT: AtomicBool = AtomicBool::new(false);
static IS_KEPT_FOR_SERVER: AtomicBool = AtomicBool::new(false);

fn note_crowd() {
    if aurora_memory::is_crowd() {
        // Without a delay, mimalloc forgets what it had put off.
        give_back_now();
    }
    set_purge_delay();
}

fn set_purge_delay() {
    let wanted = || match IS_KEPT.load(Ordering::SeqCst) {
        _ if aurora_memory::is_crowd() => 0,
        true => KEPT_PURGE_DELAY_MS,
        false => PURGE_DELAY_MS,
    };
    // Another thread may change the state meanwhile. A mutex would not survive a fork.
    let mut delay = None;
    while delay != Some(wanted()) {
        set(PURGE_DELAY, *delay.insert(wanted()));
    }
}

/// A query or a load begins: what it frees is needed again soon.
pub fn keep_a_while() {
    if !IS_KEPT.swap(true, Ordering::Relaxed) {
        set_purge_delay();
    }
}

/// A server begins. It keeps freed memory if its budget has room, because page faults take a fifth of a large statement.
pub fn keep_for_server() {
    if aurora_memory::limit() >= KEEPING_BUDGET_MIN {
        IS_KEPT_FOR_SERVER.store(true, Ordering::Relaxed);
        keep_a_while();
    }
}

/// Something is committed: what seconds of commits and flushes free would take the process beyond its budget.
pub fn give_back_soon() {
    if !IS_KEPT_FOR_SERVER.load(Ordering::Relaxed) && IS_KEPT.swap(false, Ordering::Relaxed) {
        set_purge_delay();
    }
}

/// Sets an option, unless the environment has, as by `MIMALLOC_PURGE_DELAY`.
fn set(option: c_int, value: c_long) {
    // SAFETY: a function of the allocator that is linked in, whose options may be set at any time; one that it does not know, it ignores.
    unsafe { mi_option_set_default(option, value) };
}
