//! Results of SQL calls, for a caller that must not compute them itself.
//!
//! A SQL call can run a user's function for any length of time, and the engine derives index entries while other
//! commits wait. There it only looks the calls up. A call without a result is recorded as *wanted*, and the caller
//! releases its locks, has the wanted calls computed, and tries again.
//!
//! A result is found by the call's code and arguments, so it can never be stale.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;
use sha2::{Digest, Sha256};

use super::datum::Datum;
use super::error::EvalError;
use super::sql_call::SqlCall;

/// The wanted calls hold their arguments, so the caller should stop collecting them at either limit.
const WANTED_CALLS_MAX: usize = 1024;
const WANTED_BYTES_MAX: usize = 4 << 20;

/// The SHA-256 of a call's code and arguments. The arguments themselves could be whole documents.
type CallId = [u8; 32];
type Outcome = Result<Datum<'static>, EvalError>;

/// A set of computed and wanted SQL calls. Clones share it.
#[derive(Clone, Default)]
pub struct CallResults(Arc<Mutex<Calls>>);

#[derive(Default)]
struct Calls {
    computed: FxHashMap<CallId, Outcome>,
    computed_bytes: usize,
    wanted: BTreeMap<CallId, (Arc<SqlCall>, Vec<Datum<'static>>)>,
    wanted_bytes: usize,
}

/// A running [`CallResults::look_up`].
struct Lookup {
    results: CallResults,
    has_missed: bool,
}

thread_local! {
    static LOOKUP: RefCell<Option<Lookup>> = const { RefCell::new(None) };
}

/// Restores the thread's earlier lookup when it is dropped, also in a panic.
struct Replaced(Option<Lookup>);

impl Drop for Replaced {
    fn drop(&mut self) {
        LOOKUP.set(self.0.take());
    }
}

impl CallResults {
    /// Runs `evaluate`, in which SQL calls other than sort keys are looked up and not computed. Returns `None` if one
    /// had no result. That call is then wanted.
    pub fn look_up<T>(&self, evaluate: impl FnOnce() -> T) -> Option<T> {
        let _earlier = Replaced(LOOKUP.replace(Some(Lookup {
            results: self.clone(),
            has_missed: false,
        })));
        let value = evaluate();
        let has_missed = LOOKUP.take().is_some_and(|lookup| lookup.has_missed);
        (!has_missed).then_some(value)
    }

    /// Computes one wanted call. Returns false if there was none.
    pub fn compute_next(&self) -> bool {
        let Some((id, (call, arguments))) = self.calls().wanted.pop_first() else {
            return false;
        };
        let argument_bytes: usize = arguments.iter().map(heap_bytes).sum();
        let outcome = call.compute(arguments);
        let mut calls = self.calls();
        calls.wanted_bytes -= argument_bytes;
        calls.computed_bytes +=
            size_of::<(CallId, Outcome)>() + outcome.as_ref().map_or(0, heap_bytes);
        calls.computed.insert(id, outcome);
        true
    }

    /// Whether any call is wanted.
    pub fn has_wanted(&self) -> bool {
        !self.calls().wanted.is_empty()
    }

    /// Whether the wanted calls should be computed before more are collected.
    pub fn is_full(&self) -> bool {
        let calls = self.calls();
        calls.wanted.len() >= WANTED_CALLS_MAX || calls.wanted_bytes >= WANTED_BYTES_MAX
    }

    /// The approximate memory of the results.
    pub fn bytes(&self) -> usize {
        self.calls().computed_bytes
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get_or_want(&self, call: &Arc<SqlCall>, arguments: &[Datum<'_>]) -> Option<Outcome> {
        let id = call_id(call, arguments);
        let calls = &mut *self.calls();
        let outcome = calls.computed.get(&id).cloned();
        if outcome.is_none() {
            calls.wanted.entry(id).or_insert_with(|| {
                calls.wanted_bytes += arguments.iter().map(heap_bytes).sum::<usize>();
                let owned = arguments.iter().map(|it| it.borrowed().into_owned());
                (call.clone(), owned.collect())
            });
        }
        outcome
    }
}

/// Compares identities.
impl PartialEq for CallResults {
    fn eq(&self, other: &CallResults) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Debug for CallResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CallResults")
    }
}

impl SqlCall {
    /// Returns the call's result: by computing it, or from the set of a running [`CallResults::look_up`].
    pub(super) fn apply(self: &Arc<Self>, arguments: Vec<Datum<'_>>) -> Outcome {
        if self.is_key {
            return self.compute(arguments);
        }
        let found = LOOKUP.with_borrow_mut(|lookup| {
            let lookup = lookup.as_mut()?;
            let outcome = lookup.results.get_or_want(self, &arguments);
            lookup.has_missed |= outcome.is_none();
            // This error only ends the evaluation, whose value `look_up` discards.
            Some(outcome.unwrap_or(Err(EvalError::Sql {
                state: "XX000",
                message: String::new(),
            })))
        });
        found.unwrap_or_else(|| self.compute(arguments))
    }
}

fn heap_bytes(value: &Datum<'_>) -> usize {
    match value {
        Datum::Text(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        _ => 0,
    }
}

fn call_id(call: &SqlCall, arguments: &[Datum<'_>]) -> CallId {
    let mut hash = Sha256::new();
    hash.update(call.code_hash());
    let mut add = |tag: u8, bytes: &[u8]| {
        hash.update([tag]);
        hash.update((bytes.len() as u64).to_le_bytes());
        hash.update(bytes);
    };
    for argument in arguments {
        match argument {
            Datum::Null => add(0, &[]),
            Datum::Bool(v) => add(1, &[u8::from(*v)]),
            Datum::Exact(v) => add(2, &v.to_le_bytes()),
            Datum::Float(v) => add(3, &v.to_le_bytes()),
            Datum::Date(v) => add(4, &v.to_le_bytes()),
            Datum::Time(v) => add(5, &v.to_le_bytes()),
            Datum::Timestamp(v) => add(6, &v.to_le_bytes()),
            Datum::Text(v) => add(7, v.as_bytes()),
            Datum::Bytes(v) => add(8, v),
            Datum::Uuid(v) => add(9, v),
        }
    }
    hash.finalize().into()
}
