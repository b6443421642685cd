//! Finds the functions that may write although they are not volatile.
//!
//! A stable function cannot change a table itself, but it can call a function that does. Its statement must know that before
//! it begins, because a plain query gets a read-only transaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_datum::Volatility;
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::routines::called_names;

use crate::catalog::names::SearchPath;
use crate::catalog::{Object, Objects};

/// Whether the built-in function with this name needs a transaction that can write.
pub fn is_writing_function(name: &str) -> bool {
    matches!(
        name,
        "pg_notify" | "nextval" | "setval" | "pg_logical_emit_message"
    ) || name.contains("advisory_xact")
}

impl Objects {
    /// Whether a function, or any that it names directly or through others, is volatile or writes.
    pub fn may_write(&self, function: &Arc<Object>, path: &SearchPath) -> bool {
        let (mut pending, mut seen) = (vec![function.clone()], BTreeSet::new());
        while let Some(object) = pending.pop() {
            let Some(routine) = object.as_routine().filter(|_| seen.insert(object.oid)) else {
                continue;
            };
            if routine.volatility == Volatility::Volatile {
                return true;
            }
            let own_path = object.embedded_path();
            if let Some(stored) = &routine.mysql {
                let names = stored
                    .calls
                    .iter()
                    .filter_map(|parts| own_path.mysql_name(parts).ok());
                pending.extend(
                    names.flat_map(|name| self.stored_routines(ProgramKind::Function, &name)),
                );
                continue;
            }
            for parts in called_names(&routine.source) {
                if parts.last().is_some_and(|name| is_writing_function(name)) {
                    return true;
                }
                for path in [path, &own_path] {
                    pending.extend(self.routines(path, &parts).unwrap_or_default());
                }
            }
        }
        false
    }
}
