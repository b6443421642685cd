//! Gives a check on the time or the session the context of the statement that writes the row.
//!
//! The engine computes checks, also for the rows that a cascade changes, and knows nothing of sessions. It does so on the
//! statement's thread, so the context belongs to that thread.

use std::cell::Cell;
use std::ptr::NonNull;
use std::sync::Arc;

use aurora_datum::{Context, Warnings};
use aurora_runtime::wall_us;
use aurora_sql_system::settings::Settings;

type Borrowed = (NonNull<Context>, NonNull<Arc<Settings>>);

thread_local! {
    /// Points to the arguments of a [`writing_in`] that is still running.
    static CONTEXT: Cell<Option<Borrowed>> = const { Cell::new(None) };
}

/// Puts the earlier context back when it is dropped.
struct Replaced(Option<Borrowed>);

impl Drop for Replaced {
    fn drop(&mut self) {
        CONTEXT.set(self.0);
    }
}

/// Does the work of a statement that may write or validate rows.
#[inline]
pub fn writing_in<T>(context: &Context, settings: &Arc<Settings>, work: impl FnOnce() -> T) -> T {
    let _earlier =
        Replaced(CONTEXT.replace(Some((NonNull::from(context), NonNull::from(settings)))));
    work()
}

/// A write outside of SQL has the present time, the default settings and the built-in superuser.
pub(crate) fn writer_context() -> (Context, Arc<Settings>) {
    if let Some((context, settings)) = CONTEXT.get() {
        // SAFETY: `writing_in` borrows both until it has removed the pointers.
        return unsafe { (context.as_ref().clone(), settings.as_ref().clone()) };
    }
    let now_us = wall_us();
    let context = Context {
        transaction_us: now_us,
        statement_us: now_us,
        ..Context::default()
    };
    (context, Arc::default())
}

/// A context that forgives invalid values, unless a strict statement is writing. A write outside of SQL gets one too,
/// because a replica must compute what its source has stored.
pub(crate) fn lenient_context() -> Option<(Context, Arc<Settings>)> {
    let (writer, settings) = writer_context();
    let is_strict = CONTEXT.get().is_some()
        && writer.warnings.is_none()
        && settings.mysql.is_strict
        && settings.mysql.logged.is_none();
    let context = Context {
        warnings: writer.warnings.or_else(|| Some(Warnings(Arc::new(drop)))),
        sql_mode: writer.sql_mode,
        ..Context::default()
    };
    (!is_strict).then_some((context, settings))
}
