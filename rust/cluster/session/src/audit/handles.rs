//! The handles of this process that have an audit log. The runtime knows instances, and finds their logs through this.

use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Instance, observe_promotions};
use parking_lot::Mutex;

use crate::audit_log::{Actor, AuditLog, Record};
use crate::backend::Backend;
use crate::database::{Database, WeakDatabase};

static HANDLES: Mutex<Vec<WeakDatabase>> = Mutex::new(Vec::new());
/// A fork may inherit the mutex locked.
const LOCK_WAIT: Duration = Duration::from_secs(5);

pub(super) fn register(db: &Database) {
    observe_promotions(record_promotion);
    if let Some(mut all) = HANDLES.try_lock_for(LOCK_WAIT) {
        all.retain(WeakDatabase::is_alive);
        all.push(db.downgrade());
    }
}

/// Whether an instance is the handle's own, or the writer of the cluster that the handle owns.
fn runs(db: &Database, instance: &Instance) -> bool {
    let is_it = |other: Arc<Instance>| std::ptr::eq(Arc::as_ptr(&other), instance);
    let has_it = |backend: &Backend| {
        let owned = backend.member().and_then(|member| member.own_cluster());
        is_it(backend.instance().into_owned())
            || owned.is_some_and(|cluster| is_it(cluster.engine()))
    };
    !db.is_foreign() && db.cluster_even_if_closed().is_ok_and(has_it)
}

/// The log of the handle that runs an instance.
pub(super) fn log_of(instance: &Instance) -> Option<Arc<AuditLog>> {
    let all = HANDLES.try_lock_for(LOCK_WAIT)?.clone();
    let log_if_own = |db: &Database| db.audit_log().filter(|_| runs(db, instance)).cloned();
    all.iter().find_map(|handle| handle.with(log_if_own)?)
}

fn record_promotion(writer: &Instance, detail: &str) {
    if let Some(log) = log_of(writer) {
        let actor = Actor {
            interface: "cluster".to_owned(),
            ..Actor::default()
        };
        let record = Record::new("failover", &actor)
            .with("action", "promote")
            .with("to", writer.name())
            .with("detail", detail);
        log.append(&record.line("succeeded"));
    }
}
