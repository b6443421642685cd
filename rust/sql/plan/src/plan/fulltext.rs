//! The calls that a `FULLTEXT` index and `MATCH ... AGAINST` consist of.

use std::sync::LazyLock;

use aurora_datum::index::fulltext::{self, Search, Splitting};
use aurora_datum::{Context, Datum, Error, Function, Result, Type};
use aurora_scan::collation::Order;

use super::{Expr, ExprKind};

/// Stored indexes name those that give a document. An `int4` is the number of a collation's order, or null for the order of bytes.
pub static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("mysql_words(int4, any...) bytea nulls", |_, a| {
            fulltext::document(&a[1..], Splitting::Words, &key_of(&a[0]))
        }),
        (
            "mysql_against(int4, bool, text, bool) bytea nulls",
            parse_search,
        ),
        ("mysql_matches(bytea, bytea, text, text) bool", |_, a| {
            search_in(&a[1])?.matches(&a[0]).map(Datum::Bool)
        }),
        ("mysql_ngrams(int4, any...) bytea nulls", |_, a| {
            fulltext::document(&a[1..], Splitting::Ngrams, &key_of(&a[0]))
        }),
        (
            "mysql_expanded(bytea, bytea) bytea nulls",
            |_, a| match &a[1] {
                Datum::Null => Ok(a[0].clone()),
                documents => Ok(Datum::custom(search_in(&a[0])?.expanded(documents))),
            },
        ),
    ])
});

fn key_of(order: &Datum) -> impl Fn(&str, bool) -> Vec<u8> {
    let order = match order {
        Datum::Int(number) => Order::numbered((*number).into()),
        _ => None,
    };
    move |word, is_prefix| match order {
        Some(order) if is_prefix => order.key_start(word),
        Some(order) => order.key(word),
        None => word.as_bytes().to_vec(),
    }
}

fn parse_search(_: &Context, a: &[Datum]) -> Result<Datum> {
    let text = if let Datum::Text(text) = &a[2] {
        &**text
    } else {
        ""
    };
    let splitting = match a[3] {
        Datum::Bool(true) => Splitting::Ngrams,
        _ => Splitting::Words,
    };
    Search::parse(text, a[1] == Datum::Bool(true), splitting, &key_of(&a[0])).map(Datum::custom)
}

pub fn search_in(argument: &Datum) -> Result<&Search> {
    argument
        .downcast()
        .ok_or_else(|| Error::unsupported("this call outside of MATCH ... AGAINST"))
}

fn collated_call(function: usize, order: Option<Order>, mut arguments: Vec<Expr>) -> Expr {
    let number = order.map_or(Datum::Null, |of| Datum::Int(of.number().into()));
    arguments.insert(0, Expr::constant(number, Type::Int4));
    Expr::new(ExprKind::Call(&FUNCTIONS[function], arguments), Type::Bytea)
}

/// The value that a `FULLTEXT` index on these columns indexes.
pub fn document(order: Option<Order>, has_ngrams: bool, columns: Vec<Expr>) -> Expr {
    collated_call(if has_ngrams { 3 } else { 0 }, order, columns)
}

/// Parses the text after `AGAINST`.
pub fn search(order: Option<Order>, has_ngrams: bool, is_boolean: bool, text: Expr) -> Expr {
    collated_call(
        1,
        order,
        vec![Expr::boolean(is_boolean), text, Expr::boolean(has_ngrams)],
    )
}

/// Adds the words of some concatenated documents to a search.
pub fn expanded(search: Expr, documents: Expr) -> Expr {
    Expr::call(&FUNCTIONS[4], vec![search, documents], Type::Bytea)
}

/// If an expression is a relevance, the condition that its search finds the row. An index can serve that.
pub fn as_condition(relevance: &Expr) -> Option<Expr> {
    match &relevance.kind {
        ExprKind::Call(function, arguments) if function.name == "mysql_relevance" => {
            let (is_searchable, search) = arguments.split_last()?;
            let matches = Expr::call(&FUNCTIONS[2], search.to_vec(), Type::Bool);
            Some(Expr::all(vec![matches, is_searchable.clone()]))
        }
        _ => None,
    }
}

/// The arguments of the first search that all rows must match.
pub fn required_search(conditions: &[Expr]) -> Option<&[Expr]> {
    conditions
        .iter()
        .find_map(|condition| match &condition.kind {
            ExprKind::Call(function, arguments) if function.name == "mysql_matches" => {
                Some(&arguments[..])
            }
            ExprKind::And(parts) => required_search(parts),
            _ => None,
        })
}
