//! Logical decoding: the change log as PostgreSQL's replication slots give it.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `lsn` | the LSNs of commits and changes |
//! | `order` | an order of a commit's row changes that unique keys accept |
//! | `messages` | `pg_logical_emit_message` |
//! | `rewrites` | tells a rewrite of a table from changes of its rows |
//! | `history` | the publications and partitioned tables at a position |
//! | `slot` | the stored form of slots |
//! | `slots` | creates, takes, lists and drops slots |
//! | `relation` | a table as the plugins see it |
//! | `plugins` | the formats: `pgoutput`, `wal2json` and `test_decoding` |
//! | `decoder` | takes the entries of the log through a plugin |

mod decoder;
mod history;
mod lsn;
mod messages;
mod order;
mod plugins;
mod relation;
mod rewrites;
mod slot;
mod slots;

pub use decoder::Decoder;
pub use lsn::{current_lsn, end_lsn};
pub use messages::{Message, emit_message};
pub use order::{RowStep, visit_load_in_order, visit_rows_in_order};
pub use plugins::{PluginOption, Sent, Sink, flag_value, option_flag};
pub use rewrites::Rewrites;
pub use slot::{KeptSlots, Slot, drop_slots_of};
pub use slots::{HeldSlot, NewSlot, Slots, check_slot_name};
