//! The further forms of CREATE TABLE and ALTER TABLE, and the statements that maintain tables.
//!
//! | module | contents |
//! |---|---|
//! | `like` | CREATE TABLE ... LIKE |
//! | `maintenance` | ANALYZE, VACUUM and CLUSTER |
//! | `not_null` | the names of NOT NULL constraints |
//! | `reindex` | REINDEX |
//! | `parameters`, `statistics`, `tuning` | what only tunes PostgreSQL, and is recorded for the catalog |
//! | `states` | NOT VALID, USING INDEX, MATCH FULL, and the switches of foreign keys |
//! | `temporary` | where temporary objects are created, and when they are dropped |
//! | `triggers` | the statements on triggers |

mod like;
mod maintenance;
mod not_null;
mod parameters;
mod reindex;
mod states;
mod statistics;
mod temporary;
mod triggers;
mod tuning;

pub(super) use not_null::{declared_not_nulls, declares_not_null};
pub(super) use parameters::{Tuned, parameter_text};
pub(super) use triggers::check_no_trigger_names;
