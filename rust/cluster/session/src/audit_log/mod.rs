//! The lines of the audit log, and its file.

mod file;
mod record;

pub use file::AuditLog;
pub use record::{Actor, Record};
