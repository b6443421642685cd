//! Follows a PostgreSQL server through its plugin `pgoutput`.
//!
//! | module | contents |
//! |---|---|
//! | `link` | the connection to the source |
//! | `login` | TLS and passwords |
//! | `copy` | the first copy of a table |
//! | `messages` | what `pgoutput` sends |
//! | `slot` | checks the slot, and asks for its stream |
//! | `spool` | keeps the transactions that arrive before their commit |
//! | `applier` | applies whole transactions, and stores the position with them |

mod applier;
mod copy;
mod link;
mod login;
mod messages;
mod slot;
mod spool;

pub use applier::{PostgresApplier, Reach};
pub use link::{PostgresLink, install_source_connector};
