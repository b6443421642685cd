//! Logical decoding: the change log as PostgreSQL's replication slots give it.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `lsn` | the LSNs of commits and changes |
//! | `order` | an order of a commit's net changes that unique keys accept |
//! | `messages` | `pg_logical_emit_message`, and the other notes in a journal |
//! | `history` | the publications and partitioned tables at a position |
//! | `slot` | the stored form of slots |
//! | `journals` | has transactions keep their changes in order while there are slots |
//! | `backtrack` | carries the slots across a backtrack |
//! | `slots` | creates, takes, lists and drops slots |
//! | `progress` | moves a slot to what its consumer has confirmed |
//! | `relation` | a table as the plugins see it |
//! | `plugins` | the formats: `pgoutput`, `wal2json` and `test_decoding` |
//! | `sender` | gives a plugin the changes of one commit |
//! | `decoder` | follows the log for a slot |

mod backtrack;
mod decoder;
mod history;
mod journals;
mod lsn;
mod messages;
mod order;
mod plugins;
mod progress;
mod relation;
mod sender;
mod slot;
mod slots;

pub use backtrack::KeptSlots;
pub use decoder::Decoder;
pub use lsn::{current_lsn, end_lsn};
pub use messages::{Message, emit_message, note_object};
pub use order::{RowStep, visit_load_in_order, visit_rows_in_order};
pub use plugins::{PluginOption, Sent, Sink, flag_value, option_flag};
pub use progress::Progress;
pub use slot::{Slot, drop_slots_of};
pub use slots::{HeldSlot, NewSlot, Slots, check_slot_name};
