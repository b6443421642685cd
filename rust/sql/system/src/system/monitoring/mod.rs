//! The views that show what the instance is doing. A count that has no counterpart here is 0.
//!
//! | module | contents |
//! |---|---|
//! | `empty` | the views about parts of PostgreSQL that do not exist here |
//! | `locks` | who holds a lock, and who waits for whom |
//! | `sessions` | connections, prepared statements and replicas |
//! | `progress` | the long statements that connections are running |
//! | `statements` | the calls, times and rows of each kind of statement |
//! | `subscriptions` | subscriptions, and how far each has come |
//! | `tables` | the use of tables, indexes and databases, and the results of ANALYZE |

mod empty;
mod locks;
mod progress;
mod sessions;
mod statements;
mod subscriptions;
mod tables;

pub use locks::Locks;
pub use sessions::RESET_TARGETS;
pub(super) use sessions::may_watch;
pub use subscriptions::{shows_subscriptions, subscription_rows};
pub use tables::table_usage;

use super::rows::Declaration;

/// PostgreSQL's block size, by which tools multiply the counts of blocks.
const BLOCK_BYTES: u64 = 8192;

pub(super) const RELATIONS: [&[Declaration]; 7] = [
    locks::RELATIONS,
    progress::RELATIONS,
    sessions::RELATIONS,
    statements::RELATIONS,
    subscriptions::RELATIONS,
    tables::RELATIONS,
    empty::RELATIONS,
];
