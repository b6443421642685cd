//! Transition tables: the old or the new rows of a statement, for its AFTER triggers.
//!
//! A function reads one as `unnest($n)`. The rows may be on disk, so that parameter's array holds only a handle to them.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use aurora_datum::{Array, Context, CustomValue, Datum, Result, RowIter, Type};
use parking_lot::Mutex;

use super::Firing;
use crate::execute::RowFile;
use crate::execute::env::internal;

/// Handles are equal if they lead to the same rows.
#[derive(Clone)]
pub(in crate::execute) struct TransitionTable(Arc<Mutex<RowFile>>);

impl TransitionTable {
    pub(super) fn new(firing: Firing<'_>) -> TransitionTable {
        TransitionTable(Arc::new(Mutex::new(RowFile::new(Some(firing.txn), 1))))
    }

    pub(super) fn push(&self, image: Datum) -> Result<()> {
        self.0.lock().push([image])
    }

    /// The parameter that stands for it.
    pub(super) fn value(&self) -> Datum {
        Array::new(vec![Datum::custom(self.clone())]).into()
    }

    /// The rows of a table function, if its argument stands for a transition table.
    pub fn rows_of(arguments: &[Datum]) -> Option<RowIter> {
        let [Datum::Array(array)] = arguments else {
            return None;
        };
        let [Datum::Custom(handle)] = array.items() else {
            return None;
        };
        let handle: &dyn std::any::Any = &**handle;
        let rows = handle.downcast_ref::<TransitionTable>()?.0.clone();
        let count = rows.lock().len();
        Some(Box::new((0..count).map(move |index| {
            rows.lock().row(index).map(<[Datum]>::to_vec)
        })))
    }
}

impl CustomValue for TransitionTable {
    fn ty(&self) -> Type {
        Type::Record
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(format!("{self:?}"))
    }

    fn sort_key(&self, _: &mut Vec<u8>) -> Result<()> {
        Err(internal("a transition table is used as a key"))
    }
}

impl fmt::Debug for TransitionTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("transition table")
    }
}

impl Ord for TransitionTable {
    fn cmp(&self, other: &Self) -> Ordering {
        Arc::as_ptr(&self.0).cmp(&Arc::as_ptr(&other.0))
    }
}

impl PartialOrd for TransitionTable {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for TransitionTable {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for TransitionTable {}

impl Hash for TransitionTable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).hash(state);
    }
}
