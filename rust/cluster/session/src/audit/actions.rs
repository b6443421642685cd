//! The actions on a cluster that the audit log records. Every interface goes through these methods.

use aurora_runtime::{Backtracked, Error as ClusterError, Failover, SnapshotInfo, Target, utc};

use crate::admin;
use crate::audit_log::{Actor, Record};
use crate::database::Database;
use crate::error::{Error, Result};
use crate::step::Waiter;

impl Database {
    /// Rewinds the cluster.
    pub fn backtrack(
        &self,
        waiter: impl Waiter,
        actor: &Actor,
        to: Target,
        use_earliest: bool,
    ) -> Result<Backtracked> {
        let snapshot = match &to {
            Target::Snapshot(name) => Some(name.clone()),
            _ => None,
        };
        let done = self.call(waiter, admin::Backtrack { to, use_earliest });
        self.recorded(Record::new("backtrack", actor), done, |record, done| {
            record
                .with("snapshot", snapshot)
                .with("from_lsn", done.from.0)
                .with("to_lsn", done.to.0)
                .with("to_time", utc(done.to_us))
        })
    }

    /// Takes a snapshot.
    pub fn snapshot(&self, waiter: impl Waiter, actor: &Actor, name: &str) -> Result<SnapshotInfo> {
        let record = Record::new("snapshot", actor).with("action", "create");
        let done = self.call(waiter, admin::Snapshot { name: name.into() });
        self.recorded(record, done, |record, made| {
            record.with("snapshot", name).with("lsn", made.lsn.0)
        })
    }

    /// Deletes a snapshot.
    pub fn delete_snapshot(&self, waiter: impl Waiter, actor: &Actor, name: &str) -> Result<()> {
        let record = Record::new("snapshot", actor).with("action", "delete");
        let done = self.call(waiter, admin::DeleteSnapshot { name: name.into() });
        self.recorded(record, done, |record, ()| record.with("snapshot", name))
    }

    /// Makes another instance the writer: the one named `to`, or the first in the order of promotion.
    pub fn fail_over(
        &self,
        waiter: impl Waiter,
        actor: &Actor,
        to: Option<&str>,
        is_forced: bool,
    ) -> Result<Failover> {
        let done = match self.is_member() {
            true => self.hand_over(waiter, to.map(str::to_owned)),
            false => {
                let cluster = self.cluster()?.local()?;
                waiter.block(|interrupt| cluster.failover(to, is_forced, interrupt))
            }
        };
        let record = Record::new("failover", actor).with("action", "request");
        self.recorded(record, done, |record, done| {
            record.with("from", &done.from).with("to", &done.to)
        })
    }

    /// The arguments of an action that has failed may be any text, so only one that has succeeded is described.
    fn recorded<T>(
        &self,
        record: Record,
        done: Result<T>,
        describe: impl FnOnce(Record, &T) -> Record,
    ) -> Result<T> {
        match &done {
            Ok(result) => self.audit_change(&describe(record, result), "succeeded"),
            Err(Error::Cluster(error))
                if !matches!(error, ClusterError::Interrupted | ClusterError::CallUnknown) =>
            {
                self.audit_change(&record, "failed");
            }
            Err(_) => self.audit_change(&record, "unknown"),
        }
        done
    }
}
