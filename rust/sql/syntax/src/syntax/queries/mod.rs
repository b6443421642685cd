//! The syntax of queries and data changes that `sqlparser` lacks.
//!
//! Its tree has no place for these forms, so they travel in it as *markers*: names without quotes that contain a space,
//! which no statement can write. `ROWS FROM (f(), g())`, for example, is a call of a function named `ROWS FROM`. Most
//! markers print as the syntax that they stand for, and [`query_text`] restores the others.
//!
//! | module | contents |
//! |---|---|
//! | `edits` | changes to the tokens before they are parsed |
//! | `clauses`, `changes` | those for queries and views, and those for data changes |
//! | `from_values` | expressions as tables, and column definitions within ROWS FROM |
//! | `operands` | the forms that hooks of the dialect read |
//! | `returning` | the names of the old and the new row |
//! | `json`, `json_parser` | the functions of SQL/JSON |
//! | `traversal` | SEARCH and CYCLE |

mod changes;
mod clauses;
mod edits;
mod from_values;
mod json;
mod json_parser;
pub(super) mod operands;
mod returning;
mod traversal;

use sqlparser::ast;
use sqlparser::tokenizer::Token;

pub(super) use edits::respell;
pub use from_values::{column_definitions, is_value_construct};
pub use json::{JsonBehavior, JsonClauses, JsonFormat, JsonInput, JsonKind, JsonOutput};
pub use operands::at_local;
pub use returning::Returning;
pub use traversal::{Cycle, Search, Traversal};

use super::stored::{edited, is_at};

/// A function in FROM whose arguments are the calls.
pub const ROWS_FROM: &str = "ROWS FROM";
/// A function, for the sets within other sets or after DISTINCT.
pub const GROUPING_SETS: &str = "GROUPING SETS";
/// A function whose argument is the cursor's name.
pub const CURRENT_OF: &str = "CURRENT OF";
/// A function in the place of a target column. Its argument is the column with its subscripts.
pub const PART_OF: &str = "PART OF";
/// The condition of an INSERT in MERGE.
pub const OVERRIDING: [&str; 2] = ["OVERRIDING SYSTEM VALUE", "OVERRIDING USER VALUE"];
/// The first key of a window's PARTITION BY.
pub const EXCLUSIONS: [&str; 3] = ["EXCLUDE CURRENT ROW", "EXCLUDE GROUP", "EXCLUDE TIES"];

/// The first part of the name after OF in a locking clause. `FOR KEY SHARE OF t` is `FOR SHARE OF WEAK LOCK.t`, and
/// `FOR NO KEY UPDATE` is `FOR UPDATE OF WEAK LOCK`.
pub const WEAK_LOCK: &str = "WEAK LOCK";

/// Splits the name in a locking clause into the marker [`WEAK_LOCK`] and the table. Either may be absent.
pub fn lock_marker_and_table(
    clause: &ast::LockClause,
) -> (Option<ast::ObjectName>, Option<ast::ObjectName>) {
    let parts = clause.of.as_ref().map_or(&[][..], |name| &name.0[..]);
    let is_weak = matches!(parts, [ast::ObjectNamePart::Identifier(first), ..] if is_marker(first, WEAK_LOCK));
    let (marker, table) = parts.split_at(usize::from(is_weak));
    let name = |parts: &[ast::ObjectNamePart]| {
        (!parts.is_empty()).then(|| ast::ObjectName(parts.to_vec()))
    };
    (name(marker), name(table))
}

pub fn is_marker(name: &ast::Ident, marker: &str) -> bool {
    name.quote_style.is_none() && name.value.eq_ignore_ascii_case(marker)
}

/// Whether a function has this name, without quotes or a schema.
pub fn is_named(name: &ast::ObjectName, marker: &str) -> bool {
    matches!(&name.0[..], [ast::ObjectNamePart::Identifier(name)] if is_marker(name, marker))
}

/// The position of an expression among some markers.
pub fn marker_among(tree: &ast::Expr, markers: &[&str]) -> Option<usize> {
    let ast::Expr::Identifier(name) = tree else {
        return None;
    };
    markers.iter().position(|marker| is_marker(name, marker))
}

/// The arguments, if all are expressions without names.
pub fn plain_arguments(arguments: &[ast::FunctionArg]) -> Option<Vec<&ast::Expr>> {
    arguments
        .iter()
        .map(|argument| match argument {
            ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(tree)) => Some(tree),
            _ => None,
        })
        .collect()
}

/// The name and the arguments of a call that has no other clause.
pub fn plain_call(tree: &ast::Expr) -> Option<(&ast::ObjectName, &[ast::FunctionArg])> {
    let ast::Expr::Function(call) = tree else {
        return None;
    };
    let ast::FunctionArguments::List(list) = &call.args else {
        return None;
    };
    let is_plain = call.over.is_none()
        && call.filter.is_none()
        && call.within_group.is_empty()
        && list.clauses.is_empty()
        && list.duplicate_treatment.is_none();
    is_plain.then_some((&call.name, &list.args[..]))
}

/// The arguments, if an expression is a plain call of this name.
pub fn arguments_of<'t>(tree: &'t ast::Expr, marker: &str) -> Option<Vec<&'t ast::Expr>> {
    plain_arguments(
        plain_call(tree)
            .filter(|(name, _)| is_named(name, marker))?
            .1,
    )
}

/// What follows a word such as SYMMETRIC, if an expression begins with it.
pub fn after_prefix<'t>(tree: &'t ast::Expr, word: &str) -> Option<&'t ast::Expr> {
    match tree {
        ast::Expr::Prefixed { prefix, value } if is_marker(prefix, word) => Some(value),
        _ => None,
    }
}

/// The text of the count of `FETCH FIRST (expression) ROWS WITH TIES`, or of the seed of TABLESAMPLE. It travels as a
/// placeholder.
pub fn computed_count(tree: &ast::Expr) -> Option<&str> {
    match tree {
        ast::Expr::Value(ast::ValueWithSpan {
            value: ast::Value::Placeholder(text),
            ..
        }) if text.starts_with('(') => Some(text),
        _ => None,
    }
}

/// A query as valid SQL.
pub fn query_text(query: &impl std::fmt::Display) -> String {
    // For each open parenthesis, what replaces its end.
    let mut open: Vec<Option<String>> = Vec::new();
    edited(&query.to_string(), |pieces, at| {
        let has = |from: usize, words: &str| {
            (from..)
                .zip(words.split(' '))
                .all(|(at, word)| is_at(pieces, Some(at), &[word]))
        };
        match pieces[at].token {
            Token::LParen => open.push(None),
            Token::RParen => return Some((1, open.pop()??)),
            _ if has(at, PART_OF) && has(at + 2, "(") => {
                open.push(Some(String::new()));
                return Some((3, String::new()));
            }
            _ if has(at, "from") && has(at + 1, traversal::PREFIX) => {
                return Some((3, String::new()));
            }
            _ if has(at, "for") && has(at + 2, "of") && has(at + 3, WEAK_LOCK) => {
                let strength = if has(at + 1, "share") {
                    "KEY SHARE"
                } else {
                    "NO KEY UPDATE"
                };
                let table = pieces.get(at + 6).filter(|_| has(at + 5, "."));
                return Some(match table {
                    Some(table) => (7, format!("FOR {strength} OF {}", table.text.trim_end())),
                    None => (5, format!("FOR {strength}")),
                });
            }
            _ if has(at, "returning with (") => return returning::restored(&pieces[at..]),
            _ if has(at, "partition by") => {
                let exclusion = EXCLUSIONS.into_iter().find(|words| has(at + 2, words))?;
                *open.last_mut()? = Some(format!(" {exclusion})"));
                let count = 2 + exclusion.split(' ').count();
                return Some(match has(at + count, ",") {
                    true => (count + 1, "PARTITION BY".to_owned()),
                    false => (count, String::new()),
                });
            }
            _ => {}
        }
        None
    })
}
