//! The memory budget of the process.
//!
//! The allocator counts, so nothing can be left out. An allocation cannot fail, so work asks at points where it can:
//!
//! | in use | what happens |
//! |---|---|
//! | towards 5/8 of the budget | Operators that can spill do: [`is_crowded_by`]. |
//! | 3/4 | Large work waits: [`check`], [`reserve`]. Small work goes on, and modest work takes turns. |
//! | 15/16 | Only small work goes on. |
//!
//! These are parts of what the interpreter and the code leave. The rest is for what the allocator wastes.
//! Without [`set_limit`] and the [`Counting`] allocator, everything is granted.
//!
//! | module | contents |
//! |---|---|
//! | `ledger` | the bytes in use, and the limits |
//! | `allocator` | how allocations are counted |
//! | `recycling` | the reuse of small blocks by the thread that freed them |
//! | `address_space` | limits on mappings |
//! | `stacks` | the large stacks that threads borrow |
//! | `threads` | what a thread takes unseen by the allocator |
//! | `unseen` | what a crowd of threads takes beyond that |
//! | `queue` | who gets memory next, who waits and who fails |
//! | `admission` | how many statements of a crowd grow at once |
//! | `shortage` | the waits |
//! | `statement` | the work of a thread |
//! | `claims` | memory for work that other threads do |

pub mod address_space;
mod admission;
mod allocator;
mod claims;
mod ledger;
mod queue;
mod recycling;
mod shortage;
mod stacks;
mod statement;
mod threads;
mod unseen;

pub use admission::{has_gate_waiters, keep_admission, note_pause};
pub use allocator::{Counting, purge_with};
pub use claims::{Allowance, Claim, Share, free_for_commit};
pub use ledger::{PROCESS_BYTES, is_ample, is_crowded_by, is_short, limit, set_limit, used};
pub use recycling::{Recycling, with_recycling};
pub use shortage::{Shortage, WaitHooks, check_holder, is_awaited, note_progress, note_stall};
pub use stacks::{release_stack, with_large_stack, without_large_stack};
pub use statement::{
    Frames, LARGE_BYTES, Lead, Spilling, Statement, admit, check, end_promise, held, note_locks,
    raise_limit, reserve, without_waiting,
};
pub use threads::{CountedThread, buffer_bytes, is_crowd, on_crowd};
pub use unseen::{charge_unseen, end_unseen_charge, shed_free_pages};
