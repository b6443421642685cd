//! Follows the binary log of a MySQL or MariaDB server.
//!
//! | module | contents |
//! |---|---|
//! | `link` | the connection to the source |
//! | `rows` | applies row events |
//! | `statements` | applies query events |
//! | `applier` | applies whole transactions, and stores the position with them |

mod applier;
mod link;
mod rows;
mod statements;

pub use applier::{MySqlApplier, is_position};
pub use link::MySqlSource;
