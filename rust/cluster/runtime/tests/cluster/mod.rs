//! Concurrent use of one cluster, and its events.

mod concurrency;
mod events;
