//! Metrics and the event log.

pub(crate) mod event_log;
pub mod events;
pub mod metrics;
