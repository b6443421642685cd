//! Keeps the parsed bodies of routines between calls.

use std::sync::Arc;
use std::time::Duration;

use aurora_sql_binder::ParameterNames;
use aurora_sql_catalog::SearchPath;
use aurora_sql_execute::TriggerData;
use aurora_sql_plan::{RoutineCall, Statement};
use parking_lot::{Mutex, MutexGuard};
use rustc_hash::FxHashMap;

use crate::interpreter::Instance;
use crate::session::prepared::Prepared;

/// A cache is emptied when the bodies in it have more text than this. Each counts for at least `ENTRY_BYTES`.
const SOURCE_BYTES_MAX: usize = 512 << 10;
const ENTRY_BYTES: usize = 1 << 10;

/// The most instances of a routine for different argument types and search paths.
const INSTANCES_MAX: usize = 8;

/// A statement's text, its parameters and its plan.
type KeptPlan = (String, Arc<ParameterNames>, Arc<Statement>);

pub(super) struct Kept {
    pub instance: Instance,
    pub path: Arc<SearchPath>,
    /// The instance is valid for as long as this is. One that can name no table stays valid.
    pub validity: Option<Prepared>,
    /// The plans of one that can name no table, by text and parameters. Others use their database's plan cache.
    pub plans: Mutex<Vec<KeptPlan>>,
}

#[derive(Default)]
struct Entries {
    /// By the OIDs of the routine and of a trigger's relation, newest first.
    by_oids: FxHashMap<(u32, u32), Vec<Arc<Kept>>>,
    source_bytes: usize,
}

#[derive(Default)]
pub(in crate::session) struct KeptInstances(Mutex<Entries>);

fn key_of(call: &RoutineCall, trigger: Option<&TriggerData<'_>>) -> (u32, u32) {
    (call.object.oid, trigger.map_or(0, |of| of.relation_oid))
}

impl KeptInstances {
    /// A fork may inherit the mutex locked, and must then do without the cache.
    fn lock(&self) -> Option<MutexGuard<'_, Entries>> {
        self.0.try_lock_for(Duration::from_millis(1))
    }

    pub(super) fn get(
        &self,
        call: &Arc<RoutineCall>,
        trigger: Option<&TriggerData<'_>>,
        path: &Arc<SearchPath>,
    ) -> Option<Arc<Kept>> {
        let entries = self.lock()?;
        let mut known = entries.by_oids.get(&key_of(call, trigger))?.iter();
        known
            .find(|kept| {
                kept.path == *path
                    && kept.instance.serves(call, trigger)
                    && (kept.validity.is_some() || kept.instance.has_objects_of(call))
            })
            .cloned()
    }

    pub(super) fn insert(
        &self,
        call: &RoutineCall,
        trigger: Option<&TriggerData<'_>>,
        kept: &Arc<Kept>,
    ) {
        let Some(mut entries) = self.lock() else {
            return;
        };
        if entries.source_bytes > SOURCE_BYTES_MAX || aurora_memory::is_short() {
            *entries = Entries::default();
        }
        entries.source_bytes += call.routine().source.len().max(ENTRY_BYTES);
        let known = entries.by_oids.entry(key_of(call, trigger)).or_default();
        known.insert(0, kept.clone());
        known.truncate(INSTANCES_MAX);
    }
}
