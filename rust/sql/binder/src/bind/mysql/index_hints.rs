//! `FORCE INDEX`. The other hints do not reach the binder.

use aurora_sql_plan::Plan;
use aurora_sql_syntax::recurse;
use sqlparser::ast::{TableFactor, TableIndexDirective};

/// Passes the hints after a table's name to the scan in its plan.
pub(in crate::bind) fn force_indexes(plan: &mut Plan, factor: &TableFactor) {
    let hints = match factor {
        TableFactor::Table {
            index_directives, ..
        } if !index_directives.is_empty() => index_directives,
        _ => return,
    };
    if let Plan::Scan(scan) = plan {
        for hint in hints {
            if let TableIndexDirective::MySql(hint) = hint {
                let names = hint.index_names.iter().map(|name| name.value.clone());
                scan.forced_indexes.extend(names);
            }
        }
    }
    for input in plan.inputs_mut() {
        recurse(|| force_indexes(input, factor));
    }
}
