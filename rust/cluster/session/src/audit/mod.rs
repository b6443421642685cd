//! The audit log: who has logged in, been refused, or changed the schema or the cluster.
//!
//! A handle writes to its own file, if it has one. A member of a shared cluster also sends its changes to the owner,
//! whose file is therefore complete whichever process made them.
//!
//! | module | contents |
//! |---|---|
//! | `handles` | finds the log of a cluster's owner, and records its promotions |
//! | `actions` | backtracks, snapshots and failovers |

mod actions;
mod handles;

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::audit_log::{AuditLog, Record};
use crate::call::owner_calls;
use crate::database::Database;
use crate::step::{Interruptible, Waiter};

/// How long a member waits for the owner to take a record. What has failed may have done so for want of an owner.
const OWNER_WAIT: Duration = Duration::from_secs(20);
const OWNER_WAIT_AFTER_FAILURE: Duration = Duration::from_secs(1);

owner_calls! {
    /// Whether the owner keeps an audit log.
    Read HasAuditLog {} -> bool = |at| handles::log_of(&at.cluster.engine()).is_some();
    /// Appends lines to the owner's audit log, unless that is the file which has them already.
    Act AppendToAuditLog { lines: String, written_to: Option<String> } -> () = |at| {
        let log = handles::log_of(&at.cluster.engine());
        if let Some(log) = log.filter(|log| written_to.is_none() || log.identity() != written_to) {
            log.append(&lines);
        }
    };
}

impl Database {
    /// Gives the handle an audit log, unless it has one. Returns the one that it has now.
    pub fn set_audit_log(&self, log: Arc<AuditLog>) -> &Arc<AuditLog> {
        self.audit_slot().get_or_init(|| {
            handles::register(self);
            log
        })
    }

    /// The handle's own audit log.
    #[inline]
    pub fn audit_log(&self) -> Option<&Arc<AuditLog>> {
        self.audit_slot().get()
    }

    /// Writes a record to the handle's own log.
    pub fn audit(&self, record: &Record, outcome: &str) {
        if let Some(log) = self.audit_log() {
            log.append(&record.line(outcome));
        }
    }

    /// Writes the record of a change to the handle's own log, and to the owner's.
    pub fn audit_change(&self, record: &Record, outcome: &str) {
        self.audit_changes(std::slice::from_ref(record), outcome);
    }

    /// The same for several changes, in one write and one call.
    pub(crate) fn audit_changes(&self, records: &[Record], outcome: &str) {
        let lines: String = records.iter().map(|of| of.line(outcome)).collect();
        let written_to = self.audit_log().and_then(|log| log.append(&lines));
        if self.has_other_owner() {
            let deadline = Instant::now()
                + match outcome {
                    "committed" | "succeeded" => OWNER_WAIT,
                    _ => OWNER_WAIT_AFTER_FAILURE,
                };
            let waiter = Interruptible(&|| Instant::now() >= deadline);
            // The change has happened, and an error would tell the caller otherwise.
            let _ = self.call(waiter, AppendToAuditLog { lines, written_to });
        }
    }

    /// Whether any log may want the changes that this handle makes.
    pub fn is_audited(&self, waiter: impl Waiter) -> bool {
        self.audit_log().is_some()
            || self.has_other_owner() && self.call(waiter, HasAuditLog {}).unwrap_or(true)
    }

    fn has_other_owner(&self) -> bool {
        let member = self.cluster().ok().and_then(|cluster| cluster.member());
        member.is_some_and(|member| member.own_cluster().is_none())
    }
}
