//! The memory that the engine works in.

use std::ffi::{c_int, c_long};
use std::sync::Once;

use mimalloc::MiMalloc;

/// Page versions come and go by the commit, 32 KiB each: the C library's allocator gives such memory back to the system and takes
/// it again, zeroed, every time.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// `mi_option_purge_delay` of mimalloc.h: for how many milliseconds memory that is free stays with the process.
const PURGE_DELAY: c_int = 15;
/// Memory is given back soon: what an opening or a flush has used would count towards the peak of whatever comes next.
const PURGE_DELAY_MS: c_long = 10;
/// A query that is asked again every second finds the memory of its groups still there. Taking 1.5 million groups' from the system costs as
/// much as the query itself.
const QUERY_PURGE_DELAY_MS: c_long = 2_000;

unsafe extern "C" {
    fn mi_option_set_default(option: c_int, value: c_long);
}

/// Called when the module is loaded.
pub fn configure() {
    set_purge_delay(PURGE_DELAY_MS);
}

/// The process is one that runs queries.
pub fn keep_for_queries() {
    static FIRST: Once = Once::new();
    FIRST.call_once(|| set_purge_delay(QUERY_PURGE_DELAY_MS));
}

/// Sets how long free memory is kept, unless `MIMALLOC_PURGE_DELAY` has.
fn set_purge_delay(delay_ms: c_long) {
    // SAFETY: a function of the allocator that is linked in, whose options may be set at any time; one that it does not know, it ignores.
    unsafe { mi_option_set_default(PURGE_DELAY, delay_ms) };
}
