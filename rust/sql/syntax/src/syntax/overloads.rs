//! Marks the parts of a stored text whose operator or overloaded function belongs to an extension.
//!
//! Only the binder knows that `email = 'a'` compares as `citext`. The catalog must know it too, because PostgreSQL restores a
//! dump with an empty search path, where a bare `=` compares as `text`. So that part is stored as
//! `_aurora_of_citext(email = 'a')`. The binder reads a mark as parentheses, and the catalog never shows one.
//!
//! A row comparison, a BETWEEN or a CASE has several comparisons. The right operand of each one that is built in gets the
//! mark of [`BUILT_IN`].
//!
//! The mark of a user's operator or cast is a call of that routine: `_aurora_routine_16390._aurora_operation(a - b)`.

use sqlparser::ast::{self, Expr as Tree, Spanned};
use sqlparser::tokenizer::Token;

use super::queries::{after_prefix, plain_arguments};
use super::routines::{marked_routine, routine_mark};
use super::stored::{Piece, edited, is_at, joined, path_at};
use super::{parse_expr, position, query_text, with_large_stack};
use crate::recurse;

const MARK: &str = "_aurora_of_";
const OPERATION: &str = "_aurora_operation";
/// Stands in the place of an extension for a comparison that needs none.
pub const BUILT_IN: &str = "pg_catalog";
/// Stands in the place of an extension where `citext` has fallen back to `text`, because the search path lacked its schema.
pub const AS_TEXT: &str = "text";
/// IN and BETWEEN repeat their operand, so nested ones would grow exponentially.
const REPEATED_BYTES_MAX: usize = 16 << 20;

/// The bytes of a text that use an extension's overload.
#[derive(PartialEq, Eq)]
pub struct Overload {
    start: usize,
    end: usize,
    extension: &'static str,
    /// Set for the name of a function in FROM, where no mark can stand. The name gets this quoted schema instead.
    schema: Option<String>,
    /// The OID of a user's operator or cast, which takes the place of the extension.
    operation: Option<u32>,
}

/// Finds a node in the printed text from which it was parsed. Its span may leave out its first and last tokens.
pub fn extent(text: &str, tree: &Tree) -> Option<(usize, usize)> {
    let printed = query_text(tree);
    let chars = position(text, tree.span())?.checked_sub(1)?;
    let (within, _) = text.char_indices().nth(chars)?;
    let start = (0..=within)
        .rev()
        .take(printed.len())
        .find(|at| text.as_bytes()[*at..].starts_with(printed.as_bytes()))?;
    Some((start, start + printed.len()))
}

impl Overload {
    /// That of a node which was parsed from a printed text.
    pub fn of(text: &str, tree: &Tree, extension: &'static str) -> Option<Overload> {
        extent(text, tree).map(|(start, end)| Overload {
            start,
            end,
            extension,
            schema: None,
            operation: None,
        })
    }

    /// That of a node which applies a user's operator or cast.
    pub fn of_operation(text: &str, tree: &Tree, oid: u32) -> Option<Overload> {
        Some(Overload {
            operation: Some(oid),
            ..Overload::of(text, tree, "")?
        })
    }

    /// That of a function in FROM.
    pub fn of_function(
        text: &str,
        name: &ast::Ident,
        extension: &'static str,
        schema: String,
    ) -> Option<Overload> {
        let found = Overload::of(text, &Tree::Identifier(name.clone()), extension)?;
        Some(Overload {
            schema: Some(schema),
            ..found
        })
    }

    /// Gives a node the overloads that were found within an equal one.
    pub fn repeat(found: &mut Vec<Overload>, text: &str, original: &Tree, copy: &Tree) {
        if let (Some((from, end)), Some((to, copy_end))) =
            (extent(text, original), extent(text, copy))
            && text[from..end] == text[to..copy_end]
        {
            let within = found.iter().filter(|of| from <= of.start && of.end <= end);
            let moved = Vec::from_iter(within.map(|of| Overload {
                start: of.start - from + to,
                end: of.end - from + to,
                schema: of.schema.clone(),
                ..*of
            }));
            found.extend(moved);
        }
    }
}

/// A text with a mark around each overload.
pub fn with_marks(text: &str, mut overloads: Vec<Overload>) -> String {
    overloads.sort_by_key(|of| {
        (
            of.start,
            std::cmp::Reverse(of.end),
            of.extension != BUILT_IN,
        )
    });
    overloads.dedup();
    let ends = overloads
        .iter()
        .filter(|of| of.schema.is_none())
        .map(|of| (of.end, ")".to_owned()));
    let starts = overloads.iter().map(|of| match (&of.schema, of.operation) {
        (Some(schema), _) => (of.start, format!("{schema}.")),
        (_, Some(oid)) => (of.start, format!("{}.{OPERATION}(", routine_mark(oid))),
        _ => (of.start, format!("{MARK}{}(", of.extension)),
    });
    let mut insertions = Vec::from_iter(ends.chain(starts));
    insertions.sort_by_key(|(at, _)| *at);
    let (mut out, mut done) = (String::new(), 0);
    for (at, inserted) in insertions {
        out.extend([&text[done..at], &inserted]);
        done = at;
    }
    out + &text[done..]
}

/// What a call encloses, if it is a mark.
pub fn marked(call: &ast::Function) -> Option<&Tree> {
    let ([.., name], ast::FunctionArguments::List(list)) = (&call.name.0[..], &call.args) else {
        return None;
    };
    let [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(inner))] = &list.args[..] else {
        return None;
    };
    let name = &name.as_ident()?.value;
    (name.starts_with(MARK) || name == OPERATION).then_some(inner)
}

/// A generated condition whose comparisons are those of `citext` under every search path.
pub fn with_citext_mark(condition: &str) -> String {
    format!("{MARK}citext({condition})")
}

/// The extension that a mark names.
pub fn marked_extension(mark: &ast::Function) -> Option<&str> {
    mark.name.0.last()?.as_ident()?.value.strip_prefix(MARK)
}

/// A stored text as it was written.
pub fn without_marks(text: &str) -> String {
    super::routines::without_routine_marks(&with_overload_schemas(text, &|_| None))
}

/// Removes the marks. `schema_of` gives the quoted schema of an extension whose overloads need it.
pub fn with_overload_schemas(text: &str, schema_of: &dyn Fn(&str) -> Option<String>) -> String {
    if !text.contains(MARK) {
        return text.to_owned();
    }
    unmarked(
        text,
        &|pieces| {
            Some((
                1,
                schema_of(
                    pieces[0]
                        .text
                        .strip_prefix(MARK)
                        .filter(|_| is_at(pieces, Some(1), &["("]))?,
                ),
            ))
        },
        &mut { REPEATED_BYTES_MAX },
    )
}

/// The same for the marks of users' operators and casts. `schema_of` gets their OIDs.
pub fn with_operation_schemas(text: &str, schema_of: &dyn Fn(u32) -> Option<String>) -> String {
    if !text.contains(OPERATION) {
        return text.to_owned();
    }
    let read = |pieces: &[Piece<'_>]| {
        let is_mark = is_at(pieces, Some(2), &[OPERATION]) && is_at(pieces, Some(3), &["("]);
        Some((
            3,
            schema_of(marked_routine(&is_mark.then(|| path_at(pieces, 0))?)?),
        ))
    };
    unmarked(text, &read, &mut { REPEATED_BYTES_MAX })
}

/// If some pieces begin with a mark, it gives the number of those before the parenthesis, and the schema to show.
type ReadMark<'a> = dyn Fn(&[Piece<'_>]) -> Option<(usize, Option<String>)> + 'a;

fn unmarked(text: &str, read_mark: &ReadMark<'_>, room: &mut usize) -> String {
    edited(text, |pieces, at| {
        let (length, schema) = read_mark(&pieces[at..])?;
        let mut depth = 0;
        let count = length
            + 1
            + pieces[at + length..].iter().position(|piece| {
                depth += i32::from(piece.token == Token::LParen)
                    - i32::from(piece.token == Token::RParen);
                depth == 0
            })?;
        let inner = joined(&pieces[at + length + 1..at + count - 1]);
        let spelled = schema.and_then(|schema| {
            with_large_stack(|| qualified(&parse_expr(&inner).ok()?, &schema, room))
        });
        // Otherwise each dump and restore would add a pair of parentheses.
        let is_enclosed = count == pieces.len()
            || is_at(pieces, at.checked_sub(1), &["("]) && is_at(pieces, Some(at + count), &[")"]);
        let bare = (spelled.as_deref().filter(|_| is_enclosed))
            .and_then(|text| text.strip_prefix('(')?.strip_suffix(')'));
        let text = bare.or(spelled.as_deref()).unwrap_or(&inner);
        Some((count, recurse(|| unmarked(text, read_mark, room))))
    })
}

/// `OPERATOR(...)` has one precedence for all symbols, so a compound operand needs parentheses.
fn operand(tree: &Tree) -> String {
    match tree {
        Tree::Identifier(_)
        | Tree::CompoundIdentifier(_)
        | Tree::Value(_)
        | Tree::Nested(_)
        | Tree::Tuple(_)
        | Tree::Subquery(_) => query_text(tree),
        Tree::Function(call) if marked(call).is_none() => query_text(tree),
        _ => format!("({})", query_text(tree)),
    }
}

/// The arguments of a node, if it is a plain call of the function with this name.
pub fn arguments_of<'t>(tree: &'t Tree, function: &str) -> Option<Vec<&'t Tree>> {
    let Tree::Function(ast::Function {
        name,
        args: ast::FunctionArguments::List(list),
        ..
    }) = tree
    else {
        return None;
    };
    name.to_string()
        .eq_ignore_ascii_case(function)
        .then(|| plain_arguments(&list.args))?
}

/// The fields of a row constructor.
pub fn written_fields(tree: &Tree) -> Option<Vec<&Tree>> {
    match tree {
        Tree::Nested(inner) => written_fields(inner),
        Tree::Tuple(fields) => Some(fields.iter().collect()),
        _ => arguments_of(tree, "row"),
    }
}

/// The pairs of values that a comparison consists of: the fields of two row constructors, or else its operands.
fn pairs<'t>(left: &'t Tree, right: &'t Tree) -> Vec<(&'t Tree, &'t Tree)> {
    match (written_fields(left), written_fields(right)) {
        (Some(left), Some(right)) if left.len() == right.len() => (left.into_iter().zip(right))
            .flat_map(|(left, right)| recurse(|| pairs(left, right)))
            .collect(),
        _ => vec![(left, right)],
    }
}

fn lower_bound(low: &Tree) -> &Tree {
    (after_prefix(low, "symmetric").or(after_prefix(low, "asymmetric"))).unwrap_or(low)
}

/// The pairs of values that a node compares, if they can differ in their operators.
pub fn compared_pairs(tree: &Tree) -> Vec<(&Tree, &Tree)> {
    let is_row = |tree| written_fields(tree).is_some();
    let (left, others): (&Tree, Vec<&Tree>) = match tree {
        Tree::BinaryOp { left, right, .. }
        | Tree::IsDistinctFrom(left, right)
        | Tree::IsNotDistinctFrom(left, right)
            if is_row(left) && is_row(right) =>
        {
            (left, vec![right])
        }
        Tree::In {
            expr,
            target: ast::InTarget::List(items),
            ..
        } if is_row(expr) => (expr, items.iter().collect()),
        Tree::Between {
            expr, low, high, ..
        } => (expr, vec![lower_bound(low), high]),
        Tree::Case {
            operand: Some(value),
            conditions,
            ..
        } => (value, conditions.iter().map(|of| &of.condition).collect()),
        _ => return Vec::new(),
    };
    others
        .into_iter()
        .flat_map(|right| pairs(left, right))
        .collect()
}

/// An operation in parentheses, with the schema of its operator. Rows are compared field by field.
fn operation(left: &Tree, (schema, symbol): (&str, &str), right: &Tree) -> Option<String> {
    let test = |(left, right): (&Tree, &Tree), symbol: &str| {
        let is_built_in = arguments_of(right, &format!("{MARK}{BUILT_IN}")).is_some();
        let schema = if is_built_in { BUILT_IN } else { schema };
        format!(
            "({} OPERATOR({schema}.{symbol}) {})",
            operand(left),
            operand(right)
        )
    };
    let mut pairs = pairs(left, right);
    let last = test(pairs.pop()?, symbol);
    Some(pairs.into_iter().rfold(last, |rest, pair| match symbol {
        "=" => format!("({} AND {rest})", test(pair, symbol)),
        "<>" => format!("({} OR {rest})", test(pair, symbol)),
        _ => format!(
            "(CASE WHEN {} THEN {rest} ELSE {} END)",
            test(pair, "="),
            test(pair, symbol)
        ),
    }))
}

/// The symbol of a prefix operator, without `OPERATOR(schema. )`.
pub fn prefix_symbol(prefix: &ast::Ident) -> &str {
    let inner = prefix.value.trim_end_matches(')');
    inner.rsplit(['(', '.']).next().unwrap_or(inner)
}

/// The symbol of an operator, without its schema.
pub fn symbol_of(operator: &ast::BinaryOperator) -> String {
    match operator {
        ast::BinaryOperator::PGCustomBinaryOperator(path) => {
            path.last().cloned().unwrap_or_default()
        }
        _ => operator.to_string(),
    }
}

/// A node with the schema of its own operator or function. `None` if its syntax has no place for one.
/// If the text begins with a parenthesis, that encloses all of it.
fn qualified(tree: &Tree, schema: &str, room: &mut usize) -> Option<String> {
    let infix = |left: &Tree, symbol: &str, right: &str| {
        format!("({} OPERATOR({schema}.{symbol}) {right})", operand(left))
    };
    let quantified = |word: &str, over: &Tree| match over {
        Tree::Subquery(_) => format!("{word} {}", query_text(over)),
        _ => format!("{word} ({})", query_text(over)),
    };
    let negated_if = |negated: bool, test: String| match negated {
        true => format!("(NOT ({test}))"),
        false => format!("({test})"),
    };
    let mut repeated = |left: &Tree, symbol: &str, right: &Tree| {
        let test = operation(left, (schema, symbol), right)?;
        *room = room.checked_sub(test.len())?;
        Some(test)
    };
    Some(match tree {
        Tree::BinaryOp { left, op, right } => operation(left, (schema, &symbol_of(op)), right)?,
        Tree::UnaryOp { op, expr } => format!("(OPERATOR({schema}.{op}) {})", operand(expr)),
        Tree::Prefixed { prefix, value } => format!(
            "(OPERATOR({schema}.{}) {})",
            prefix_symbol(prefix),
            operand(value)
        ),
        Tree::AnyOp {
            left,
            compare_op,
            right,
            ..
        } => infix(left, &symbol_of(compare_op), &quantified("ANY", right)),
        Tree::AllOp {
            left,
            compare_op,
            right,
        } => infix(left, &symbol_of(compare_op), &quantified("ALL", right)),
        Tree::In {
            expr,
            target: ast::InTarget::Subquery(query),
            negated,
            ..
        } => negated_if(
            *negated,
            infix(expr, "=", &format!("ANY ({})", query_text(query))),
        ),
        Tree::In {
            expr,
            target: ast::InTarget::List(items),
            negated,
            ..
        } => {
            let tests: Option<Vec<_>> =
                items.iter().map(|item| repeated(expr, "=", item)).collect();
            negated_if(*negated, tests?.join(" OR "))
        }
        Tree::Between {
            expr,
            negated,
            low,
            high,
        } => {
            let symmetric = after_prefix(low, "symmetric");
            let low = lower_bound(low);
            let mut within = |low: &Tree, high: &Tree| {
                Some(repeated(expr, ">=", low)? + " AND " + repeated(expr, "<=", high)?.as_str())
            };
            let test = match symmetric {
                Some(_) => format!("{} OR {}", within(low, high)?, within(high, low)?),
                None => within(low, high)?,
            };
            negated_if(*negated, test)
        }
        Tree::IsDistinctFrom(left, right) | Tree::IsNotDistinctFrom(left, right) => {
            let mut same = Vec::new();
            for (left, right) in pairs(left, right) {
                let (equal, left, right) =
                    (repeated(left, "=", right)?, operand(left), operand(right));
                same.push(format!(
                    "COALESCE({equal}, {left} IS NULL AND {right} IS NULL)"
                ));
            }
            negated_if(matches!(tree, Tree::IsDistinctFrom(..)), same.join(" AND "))
        }
        Tree::Case {
            operand: Some(value),
            conditions,
            else_result,
            ..
        } => {
            let mut text = "CASE".to_owned();
            for ast::CaseWhen { condition, result } in conditions {
                text += &format!(
                    " WHEN {} THEN {}",
                    repeated(value, "=", condition)?,
                    query_text(result)
                );
            }
            text.extend(
                else_result
                    .iter()
                    .map(|result| format!(" ELSE {}", query_text(result))),
            );
            text + " END"
        }
        Tree::Like {
            negated,
            any,
            expr,
            pattern,
            escape_char,
        }
        | Tree::ILike {
            negated,
            any,
            expr,
            pattern,
            escape_char,
        } => {
            let pattern = match escape_char {
                Some(escape) => format!(
                    "like_escape({}, {})",
                    query_text(pattern),
                    query_text(escape)
                ),
                None if *any => quantified("ANY", pattern),
                None => operand(pattern),
            };
            // Only `citext` has patterns, and its LIKE is its ILIKE.
            infix(expr, if *negated { "!~~" } else { "~~" }, &pattern)
        }
        Tree::SimilarTo {
            negated,
            expr,
            pattern,
            escape_char,
        } => {
            let arguments =
                Vec::from_iter([pattern].into_iter().chain(escape_char).map(query_text));
            infix(
                expr,
                if *negated { "!~" } else { "~" },
                &format!("similar_to_escape({})", arguments.join(", ")),
            )
        }
        Tree::Function(_) => match arguments_of(tree, "nullif").as_deref() {
            Some([value, other]) => format!(
                "CASE WHEN {} THEN NULL ELSE {} END",
                repeated(value, "=", other)?,
                query_text(value)
            ),
            _ => format!("{schema}.{}", query_text(tree)),
        },
        _ => return None,
    })
}
