//! Who waits and who fails when memory is short.
//!
//! Work that finds no room announces its size while it waits. That which stays the largest for a while fails, and so
//! makes room for the others. Nothing is locked, so a fork inherits nothing that could block it.

use std::fmt;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use crate::allocator::purge_if_due;
use crate::ledger::{self, is_short, own_limit, refusal_mark, small_bytes};

const POLL_INTERVAL: Duration = Duration::from_millis(4);
/// For so many polls the largest waits for running work to end, or to turn out larger.
const POLLS_AS_LARGEST: u32 = 25;
/// The longest wait that can be interrupted.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(10);
/// The bits of a rank that tell waiters of one size apart.
const TICKET_BITS: u32 = 12;

/// The highest rank that a waiter has announced.
static LARGEST: AtomicUsize = AtomicUsize::new(0);
static TICKETS: AtomicUsize = AtomicUsize::new(0);

/// The budget has no room for some work.
#[derive(Clone, Copy, Debug)]
pub struct Shortage {
    /// What the work holds and asks for.
    pub needed: usize,
    /// The budget.
    pub limit: usize,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "out of memory: the process's budget of {} bytes is too full for work that needs {} or more; \
             handle less data at a time, try again later, or raise memory_bytes (--memory-bytes)",
            self.limit, self.needed
        )
    }
}

impl std::error::Error for Shortage {}

/// Lets something that has grown over many statements, such as a write buffer, grow further. If memory is short and
/// it is large, it waits or fails.
#[inline]
pub fn check_holder(held: usize, interrupted: &dyn Fn() -> bool) -> Result<(), Shortage> {
    match is_short() {
        true => take(held, 0, WAIT_MAX, interrupted),
        false => Ok(()),
    }
}

/// Counts `bytes` as used for work that holds `held` already, once there is room.
pub(crate) fn take(
    held: usize,
    bytes: usize,
    wait_max: Duration,
    interrupted: &dyn Fn() -> bool,
) -> Result<(), Shortage> {
    let (needed, limit) = (held.saturating_add(bytes), own_limit());
    if needed <= small_bytes() {
        ledger::add(bytes);
        return Ok(());
    }
    let mark = refusal_mark(limit);
    let is_taken = || {
        purge_if_due(bytes);
        ledger::add_within(bytes, mark)
    };
    if is_taken() || needed <= mark && wait(needed, wait_max, interrupted, is_taken) {
        return Ok(());
    }
    Err(Shortage { needed, limit })
}

/// Returns false if it gives up.
#[cold]
fn wait(
    needed: usize,
    wait_max: Duration,
    interrupted: &dyn Fn() -> bool,
    is_taken: impl Fn() -> bool,
) -> bool {
    let ticket = TICKETS.fetch_add(1, Relaxed) % (1 << TICKET_BITS);
    let rank = needed >> TICKET_BITS << TICKET_BITS | ticket;
    let (began, mut polls_as_largest) = (Instant::now(), 0);
    let has_room = loop {
        polls_as_largest = match LARGEST.fetch_max(rank, Relaxed) <= rank {
            true => polls_as_largest + 1,
            false => 0,
        };
        if polls_as_largest > POLLS_AS_LARGEST || began.elapsed() > wait_max || interrupted() {
            break false;
        }
        std::thread::sleep(POLL_INTERVAL);
        if is_taken() {
            break true;
        }
    };
    // The others announce themselves again at their next poll.
    let _ = LARGEST.compare_exchange(rank, 0, Relaxed, Relaxed);
    has_room
}
