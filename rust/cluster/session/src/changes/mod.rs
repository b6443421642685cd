//! The change log for its consumers, and the replication that builds on it.
//!
//! | module | contents |
//! |---|---|
//! | `source` | where a log is fetched from |
//! | `reader` | whole commits in order, with no gap and no repeat |
//! | `settings` | switches the log on and off, and stores the state of replication |
//! | `applier` | applies another cluster's log |

pub(crate) mod applier;
pub(crate) mod reader;
pub(crate) mod settings;
pub(crate) mod source;
