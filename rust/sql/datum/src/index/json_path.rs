//! Derives from a path the index keys that a matching document must have.
//!
//! For example, `$.items[*] ? (@.size == 2)` needs the value 2 below the names `items` and `size`.

use super::KeyCondition::{self, All, And, Or};
use super::json::{has_path, push_name, push_value};
use crate::error::Result;
use crate::json::descend;
use crate::json::jsonb::Jsonb;
use crate::jsonpath::tree::{Expr, Head, Path, Predicate, Step};

impl Path {
    /// The condition for `@?`.
    pub(super) fn keys_to_exist(&self) -> Result<KeyCondition> {
        yields(&self.expr, None, None)
    }

    /// The condition for `@@`.
    pub(super) fn keys_to_match(&self) -> Result<KeyCondition> {
        is_true(&self.expr, None)
    }
}

/// Holds if `expr` yields an item, which must equal `value` if that is given. `current` is the path of `@`.
fn yields(expr: &Expr, current: Option<&[u8]>, value: Option<&Jsonb>) -> Result<KeyCondition> {
    let mut path = match (&expr.head, current) {
        (Head::Root, _) => Vec::new(),
        (Head::Current, Some(path)) => path.to_vec(),
        _ => return Ok(All),
    };
    let (mut all, mut value) = (Vec::new(), value);
    for step in &expr.steps {
        match step {
            Step::Key(name) => push_name(&mut path, name),
            Step::AnyElement | Step::Elements(_) => {}
            Step::Filter(filter) => all.push(descend(|| is_true(filter, Some(&path)))?),
            // The keys tell nothing about the items that follow a wildcard or a method.
            _ => {
                value = None;
                break;
            }
        }
    }
    if let Some(value) = value {
        push_value(&mut path, value)?;
    }
    // A path without a value excludes few rows, so any condition of a filter is better.
    if value.is_some() || all.iter().all(|filter| *filter == All) {
        all.push(has_path(&path));
    }
    Ok(And(all))
}

fn is_true(expr: &Expr, current: Option<&[u8]>) -> Result<KeyCondition> {
    match expr.as_predicate() {
        Some(Predicate::Logic(symbol, operands)) => {
            let operand = |of: &Expr| descend(|| is_true(of, current));
            let both = vec![operand(&operands[0])?, operand(&operands[1])?];
            Ok(if *symbol == "&&" { And(both) } else { Or(both) })
        }
        Some(Predicate::Comparison("==", [left, right])) => match (literal(left), literal(right)) {
            (_, Some(value)) => yields(left, current, Some(value)),
            (Some(value), _) => yields(right, current, Some(value)),
            _ => Ok(All),
        },
        Some(Predicate::Exists(path)) => yields(path, current, None),
        _ => Ok(All),
    }
}

fn literal(expr: &Expr) -> Option<&Jsonb> {
    match &expr.head {
        Head::Literal(value) if expr.steps.is_empty() => Some(value),
        _ => None,
    }
}
