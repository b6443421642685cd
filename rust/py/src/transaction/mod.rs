//! Transactions, savepoints and read-only views for threads.

pub(crate) mod blocking;
mod comparison;
pub(crate) mod methods;
pub(crate) mod retry;
pub(crate) mod savepoint;
pub(crate) mod time_travel;
pub(crate) mod view;
