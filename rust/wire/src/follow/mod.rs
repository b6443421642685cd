//! Follows the binary log of a MySQL or MariaDB server.
//!
//! | module | contents |
//! |---|---|
//! | `version` | the versions of a source whose logs are known |
//! | `link` | the connection to the source |
//! | `query` | reads rows from the source |
//! | `references` | foreign keys that compare text as the source does |
//! | `payload` | compressed transactions |
//! | `target` | a table, and the images of its rows |
//! | `rows` | applies row events |
//! | `settings` | the settings in a query event |
//! | `statements` | applies query events |
//! | `xa` | keeps XA transactions until they are committed |
//! | `applier` | applies whole transactions, and stores the position with them |

mod applier;
mod link;
mod payload;
mod query;
mod references;
mod rows;
mod settings;
mod statements;
mod target;
mod version;
mod xa;

pub use applier::{MySqlApplier, is_position};
pub use link::MySqlSource;
pub use query::MySqlQuery;
