//! The functions of the extension `tablefunc` that run queries. They work on the texts of values, as PostgreSQL's do.

use std::sync::{Arc, LazyLock};

use aurora_datum::{
    CompositeField, Datum, Error, Modifier, Record, Result, SqlState, Type, TypeArgument,
};
use aurora_sql_plan::RoutineCall;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::string_literal;
use aurora_sql_system::Rows;
use rustc_hash::FxHashMap;

use super::call::{Set, integer, text};
use super::queries::{ROWS_OF_ARGUMENT, routine};
use crate::execute::env::{Env, internal};

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("crosstab(text, int4?) record stable in=tablefunc", |env, a| with_columns(env, a, by_position)),
    ("crosstab(text, text) record stable in=tablefunc", |env, a| with_columns(env, a, by_category)),
    ("crosstab2(text) row_name:text category_1:text category_2:text stable in=tablefunc", |env, a| of_texts(env, a, 2)),
    ("crosstab3(text) row_name:text category_1:text category_2:text category_3:text stable in=tablefunc", |env, a| of_texts(env, a, 3)),
    ("crosstab4(text) row_name:text category_1:text category_2:text category_3:text category_4:text stable in=tablefunc", |env, a| of_texts(env, a, 4)),
    ("connectby(text, text, text, text, int4, text?) record stable in=tablefunc", |env, a| with_columns(env, a, connect_by)),
    ("connectby(text, text, text, text, text, int4, text?) record stable in=tablefunc", |env, a| with_columns(env, a, connect_by)),
];

/// PostgreSQL tells categories apart by so many of their first bytes.
const CATEGORY_BYTES: usize = 62;

/// Gives the texts of rows with these columns.
type Producer = fn(&mut Env<'_, '_>, &[Datum], &[CompositeField]) -> Result<Rows>;

/// The result of a query.
struct Table {
    types: Vec<(Type, Modifier)>,
    /// Each value is a text or null.
    rows: Rows,
}

fn run(env: &mut Env<'_, '_>, query: &str) -> Result<Table> {
    static QUERY: LazyLock<Arc<RoutineCall>> = LazyLock::new(|| {
        routine(
            (15_060, "tablefunc"),
            &[Type::Text],
            (Type::Record, true),
            ROWS_OF_ARGUMENT,
        )
    });
    let (result, mut rows) = (
        env.run_set_routine(&QUERY, vec![Datum::text(query)])?,
        Vec::new(),
    );
    for row in result.known {
        env.tick()?;
        let [Datum::Record(record)] = &row?[..] else {
            return Err(internal("a query has given no record"));
        };
        let as_text = |value: &Datum| {
            Ok(value
                .try_text(&env.run.context)?
                .map_or(Datum::Null, Datum::text))
        };
        rows.push(record.values.iter().map(as_text).collect::<Result<_>>()?);
    }
    Ok(Table {
        types: result.query_types,
        rows,
    })
}

/// The binder adds the columns that the call defines as its last argument, and expects each row as one record.
fn with_columns(env: &mut Env<'_, '_>, a: &[Datum], produce: Producer) -> Result<Rows> {
    let Some((Some(TypeArgument(Type::User(of))), a)) =
        a.split_last().map(|(last, a)| (last.downcast(), a))
    else {
        return Err(internal("a table function lacks its columns"));
    };
    let record = |values| {
        let names = of.field_names.clone();
        vec![Datum::Record(Arc::new(Record { names, values }))]
    };
    let rows = produce(env, a, of.definition.fields().unwrap_or_default())?;
    Ok(rows.into_iter().map(record).collect())
}

fn of_texts(env: &mut Env<'_, '_>, a: &[Datum], categories: usize) -> Result<Rows> {
    let column = CompositeField::new(String::new(), (Type::Text, Modifier::None));
    by_position(env, a, &vec![column; 1 + categories])
}

fn wrong_result(function: &str, detail: String) -> Error {
    Error::new(
        SqlState::DATATYPE_MISMATCH,
        format!("invalid {function} return type"),
    )
    .with_detail(detail)
}

fn wrong_query(role: &str, detail: &str) -> Error {
    Error::new(
        SqlState::INVALID_PARAMETER_VALUE,
        format!("invalid crosstab {role} query"),
    )
    .with_detail(detail)
}

/// A column without a length or a precision takes any.
fn check_type(
    function: &str,
    column: &CompositeField,
    (ty, modifier): (Type, Modifier),
) -> Result<()> {
    if column.ty == ty && [Modifier::None, modifier].contains(&column.modifier) {
        return Ok(());
    }
    let [given, declared] = [(ty, modifier), (column.ty, column.modifier)]
        .map(|(ty, modifier)| aurora_datum::format_type(ty, modifier));
    Err(wrong_result(
        function,
        format!("Source datatype {given} does not match return datatype {declared}."),
    ))
}

fn check_two_columns(columns: &[CompositeField]) -> Result<()> {
    match columns.len() {
        2.. => Ok(()),
        _ => Err(wrong_result(
            "crosstab",
            "Return row must have at least two columns.".to_owned(),
        )),
    }
}

/// The values of consecutive rows with one name fill the columns from the left.
fn by_position(env: &mut Env<'_, '_>, a: &[Datum], columns: &[CompositeField]) -> Result<Rows> {
    let source = run(env, text(&a[0]))?;
    if source.rows.is_empty() {
        return Ok(Vec::new());
    }
    let [name_type, _, value_type] = source.types[..] else {
        return Err(wrong_query(
            "source data",
            "The query must return 3 columns: row_name, category, and value.",
        ));
    };
    check_two_columns(columns)?;
    for (at, column) in columns.iter().enumerate() {
        check_type(
            "crosstab",
            column,
            if at == 0 { name_type } else { value_type },
        )?;
    }
    let mut rows = Vec::new();
    for group in source.rows.chunk_by(|a, b| a[0] == b[0]) {
        env.tick()?;
        let mut row = vec![group[0][0].clone()];
        row.extend(group.iter().map(|of| of[2].clone()));
        row.resize(columns.len(), Datum::Null);
        rows.push(row);
    }
    Ok(rows)
}

fn category_key(category: &Datum) -> &[u8] {
    let bytes = text(category).as_bytes();
    &bytes[..bytes.len().min(CATEGORY_BYTES)]
}

/// The position of each category that a query has listed.
fn positions(categories: &Table) -> Result<FxHashMap<&[u8], usize>> {
    let mut positions = FxHashMap::default();
    for (position, row) in categories.rows.iter().enumerate() {
        let [category] = &row[..] else {
            return Err(wrong_query(
                "categories",
                "The query must return one column.",
            ));
        };
        if category.is_null() {
            return fail(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "crosstab category value must not be null",
            );
        } else if positions.insert(category_key(category), position).is_some() {
            return fail(SqlState::DUPLICATE_OBJECT, "duplicate category name");
        }
    }
    Ok(positions)
}

/// Each value goes to the column of its category. The columns before those come from the first row with the name.
fn by_category(env: &mut Env<'_, '_>, a: &[Datum], columns: &[CompositeField]) -> Result<Rows> {
    check_two_columns(columns)?;
    let categories = run(env, text(&a[1]))?;
    let (positions, source) = (positions(&categories)?, run(env, text(&a[0]))?);
    if source.rows.is_empty() {
        return Ok(Vec::new());
    } else if positions.is_empty() {
        return fail(
            SqlState::CARDINALITY_VIOLATION,
            "crosstab categories query must return at least one row",
        );
    }
    let Some(leading @ 1..) = source.types.len().checked_sub(2) else {
        return Err(wrong_query(
            "source data",
            "The query must return at least 3 columns: row_name, category, and value.",
        ));
    };
    let width = leading + positions.len();
    if width != columns.len() {
        let detail = format!(
            "Return row must have {width} columns, not {}.",
            columns.len()
        );
        return Err(wrong_result("crosstab", detail));
    }
    let mut rows = Vec::new();
    for group in source.rows.chunk_by(|a, b| a[0] == b[0]) {
        env.tick()?;
        let mut row = group[0][..leading].to_vec();
        row.resize(width, Datum::Null);
        for given in group.iter().filter(|of| !of[leading].is_null()) {
            if let Some(position) = positions.get(category_key(&given[leading])) {
                row[leading + position] = given[leading + 1].clone();
            }
        }
        rows.push(row);
    }
    Ok(rows)
}

/// A node of the tree that is yet to be listed.
struct Node {
    key: Datum,
    parent: Datum,
    level: i64,
    /// The keys from the root to its parent, with delimiters between them.
    ancestors: Arc<str>,
}

/// The columns are a key, its parent and its level, and then those for the branch and the position, if the call has them.
fn check_tree_columns(columns: &[CompositeField], has_branch: bool, has_order: bool) -> Result<()> {
    let mut expected = vec![Type::Int4];
    expected.extend(has_branch.then_some(Type::Text));
    expected.extend(has_order.then_some(Type::Int4));
    if columns.len() != 2 + expected.len() {
        let detail = format!(
            "Return row must have {} columns, not {}.",
            2 + expected.len(),
            columns.len()
        );
        return Err(wrong_result("connectby", detail));
    }
    let mut pairs = columns[2..].iter().zip(expected);
    pairs.try_for_each(|(column, ty)| check_type("connectby", column, (ty, Modifier::None)))
}

/// Lists a tree depth first, with one query for the children of each node. The names are parts of that query's text.
fn connect_by(env: &mut Env<'_, '_>, a: &[Datum], columns: &[CompositeField]) -> Result<Rows> {
    let has_order = matches!(a[4], Datum::Text(_));
    let ([relation, key, parent], rest) = (
        [0, 1, 2].map(|at| text(&a[at])),
        &a[3 + usize::from(has_order)..],
    );
    let (level_max, shown_delimiter) = (integer(&rest[1]), rest.get(2).map(text));
    check_tree_columns(columns, shown_delimiter.is_some(), has_order)?;
    let order = if has_order {
        format!(" ORDER BY {}", text(&a[3]))
    } else {
        String::new()
    };
    let (delimiter, mut rows) = (shown_delimiter.unwrap_or("~"), Rows::new());
    let mut pending = vec![Node {
        key: rest[0].clone(),
        parent: Datum::Null,
        level: 0,
        ancestors: "".into(),
    }];
    while let Some(node) = pending.pop() {
        env.tick()?;
        let (own, enclosed) = (text(&node.key), |keys: &str| {
            [delimiter, keys, delimiter].concat()
        });
        let branch: Arc<str> = match node.level {
            0 => own.into(),
            _ if enclosed(&node.ancestors).contains(&enclosed(own)) => {
                return fail(SqlState::INVALID_RECURSION, "infinite recursion detected");
            }
            _ => [&*node.ancestors, delimiter, own].concat().into(),
        };
        let mut row = vec![
            node.key.clone(),
            node.parent,
            Datum::text(node.level.to_string()),
        ];
        row.extend(shown_delimiter.map(|_| Datum::Text(branch.clone())));
        row.extend(has_order.then(|| Datum::text((rows.len() + 1).to_string())));
        rows.push(row);
        if (1..=node.level).contains(&level_max) {
            continue;
        }
        let children = run(
            env,
            &format!(
                "SELECT {key}, {parent} FROM {relation} WHERE {parent} = {} AND {key} IS NOT NULL AND {key} <> {parent}{order}",
                string_literal(own)
            ),
        )?;
        if !children.rows.is_empty() {
            let mut pairs = columns[..2].iter().zip(children.types);
            pairs.try_for_each(|(column, ty)| check_type("connectby", column, ty))?;
        }
        pending.extend(children.rows.iter().rev().map(|child| Node {
            key: child[0].clone(),
            parent: child[1].clone(),
            level: node.level + 1,
            ancestors: branch.clone(),
        }));
    }
    Ok(rows)
}
