//! The plans of a database, by text and parameter types, and the trees of `BEGIN`, `COMMIT` and `ROLLBACK`.

use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use aurora_datum::Type;
use aurora_sql_binder::ParameterNames;
use aurora_sql_syntax::Control;
use parking_lot::{Mutex, MutexGuard};
use quick_cache::unsync::Cache;
use quick_cache::{Equivalent, Weighter};
use rustc_hash::FxBuildHasher;

use super::prepared::Prepared;
use super::request::Request;

/// The size of a plan is roughly proportional to that of its text, so the cache is bounded in bytes of text.
const TEXT_BYTES_MAX: u64 = 1 << 20;
/// What each entry counts for in addition to its text. It limits the cache to about 1,000 plans.
const ENTRY_BYTES: u64 = 1 << 10;
/// A constant that was computed for a plan can be far larger than its text. So a plan's memory counts too, at a rate
/// that keeps the cache within one part in so many of the memory budget.
const BUDGET_PART: usize = 32;
/// Longer statements are usually lists of literals, which run once.
const STATEMENT_BYTES_MAX: usize = 32 << 10;

#[derive(PartialEq, Eq)]
struct Key {
    text: Box<str>,
    types: Box<[Type]>,
    /// Set for a statement of a routine.
    names: Option<Arc<ParameterNames>>,
}

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
        self.types.iter().for_each(|ty| ty.hash(state));
    }
}

/// A key that borrows from a request.
struct Lookup<'a>(Request<'a>);

impl Hash for Lookup<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.text.hash(state);
        self.0.types().for_each(|ty| ty.hash(state));
    }
}

impl Equivalent<Key> for Lookup<'_> {
    fn equivalent(&self, key: &Key) -> bool {
        self.0.text == &*key.text
            && self.0.types().eq(key.types.iter().copied())
            && self.0.names() == key.names.as_ref()
    }
}

/// What is known of a text.
#[derive(Clone)]
pub(super) enum Cached {
    Plan(Arc<Prepared>),
    Control(Control),
}

/// With its weight.
type Entry = (Cached, u64);

#[derive(Clone)]
struct BySize;

impl Weighter<Key, Entry> for BySize {
    fn weight(&self, _: &Key, (_, weight): &Entry) -> u64 {
        *weight
    }
}

type Plans = Cache<Key, Entry, BySize, FxBuildHasher>;

pub(super) struct PlanCache(Mutex<Plans>);

impl PlanCache {
    pub fn new() -> PlanCache {
        let entries = (TEXT_BYTES_MAX / ENTRY_BYTES) as usize;
        let lifecycle = quick_cache::unsync::DefaultLifecycle::default();
        PlanCache(Mutex::new(Cache::with(
            entries,
            TEXT_BYTES_MAX,
            BySize,
            FxBuildHasher,
            lifecycle,
        )))
    }

    /// A fork may inherit the mutex locked, and must then do without the cache.
    fn lock(&self) -> Option<MutexGuard<'_, Plans>> {
        self.0.try_lock_for(Duration::from_millis(1))
    }

    #[inline]
    pub fn get(&self, request: Request<'_>) -> Option<Cached> {
        self.lock()?
            .get(&Lookup(request))
            .map(|(cached, _)| cached.clone())
    }

    /// Keeps a plan that takes about so many bytes, if there is room.
    pub fn insert(&self, request: Request<'_>, cached: Cached, bytes: usize) {
        let rate = (aurora_memory::limit() / BUDGET_PART / TEXT_BYTES_MAX as usize).max(1);
        let weight = ENTRY_BYTES + request.text.len().max(bytes / rate) as u64;
        if request.text.len() <= STATEMENT_BYTES_MAX
            && !aurora_memory::is_crowded_by(bytes)
            && let Some(mut plans) = self.lock()
        {
            let key = Key {
                text: request.text.into(),
                types: request.types().collect(),
                names: request.names().cloned(),
            };
            plans.insert(key, (cached, weight));
        }
    }
}
