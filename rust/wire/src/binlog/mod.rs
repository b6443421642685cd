//! MySQL's binary log. Nothing of it is stored: it is encoded from the change log, with the same bytes on every instance.
//!
//! | module | contents |
//! |---|---|
//! | `input` | reads fields that a peer has sent |
//! | `gtid` | sets of transactions, and the GTIDs of a change log |
//! | `event` | the header and the checksum of events, and those without rows |
//! | `decimal`, `json`, `times`, `values` | values in a row event |
//! | `layout` | a table's map, and its rows |
//! | `alter`, `programs`, `statements` | schema changes as MySQL's statements |
//! | `transactions` | the events of an entry |
//! | `files` | cuts the log into files |
//! | `dump` | answers a replica's request |
//! | `show` | `SHOW` statements and variables |

mod alter;
pub(crate) mod decimal;
pub(crate) mod dump;
pub(crate) mod event;
mod files;
pub(crate) mod gtid;
pub(crate) mod input;
pub(crate) mod json;
pub(crate) mod layout;
mod programs;
mod show;
mod statements;
mod times;
mod transactions;
pub(crate) mod values;

pub(crate) use files::Binlog;
