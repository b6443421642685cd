//! Metrics and the event log.

pub(crate) mod event_log;
pub(crate) mod events;
pub(crate) mod metrics;
