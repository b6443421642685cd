//! Gives a check on the time the context of the statement that writes the row.
//!
//! The engine computes checks, also for the rows that a cascade changes, and knows nothing of sessions. It does so on the
//! statement's thread, so the context belongs to that thread.

use std::cell::Cell;
use std::ptr::NonNull;

use aurora_datum::Context;
use aurora_runtime::wall_us;

thread_local! {
    /// Points to the argument of a [`writing_in`] that is still running.
    static CONTEXT: Cell<Option<NonNull<Context>>> = const { Cell::new(None) };
}

/// Puts the earlier context back when it is dropped.
struct Replaced(Option<NonNull<Context>>);

impl Drop for Replaced {
    fn drop(&mut self) {
        CONTEXT.set(self.0);
    }
}

/// Does the work of a statement that may write or validate rows.
#[inline]
pub fn writing_in<T>(context: &Context, work: impl FnOnce() -> T) -> T {
    let _earlier = Replaced(CONTEXT.replace(Some(NonNull::from(context))));
    work()
}

/// A write outside of SQL has the present time, in UTC.
pub(crate) fn writer_context() -> Context {
    if let Some(context) = CONTEXT.get() {
        // SAFETY: `writing_in` borrows the context until it has removed the pointer.
        return unsafe { context.as_ref() }.clone();
    }
    let now_us = wall_us();
    Context {
        transaction_us: now_us,
        statement_us: now_us,
        ..Context::default()
    }
}
