//! MySQL's functions. A name has one signature, because MySQL converts any argument to the type that is needed.
//!
//! A parameter of type `json` takes any value as JSON, and one of type `jsonb` takes a document. The binder alone calls
//! the names that begin with an underscore.

mod addresses;
mod aggregates;
mod comparands;
mod conversions;
mod dates;
mod encodings;
mod gtids;
mod json;
mod json_search;
mod json_table;
mod numbers;
mod packing;
mod patterns;
mod regexps;
mod stores;
mod strings;
mod time_stores;

use std::sync::LazyLock;

use crate::function::Function;

/// It keeps the names apart from those of PostgreSQL's functions, by which the optimizer knows them.
const PREFIX: &str = "mysql_";

/// Sorted by name.
static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let topics = [
        addresses::FUNCTIONS,
        aggregates::FUNCTIONS,
        comparands::FUNCTIONS,
        conversions::FUNCTIONS,
        dates::FUNCTIONS,
        encodings::FUNCTIONS,
        gtids::FUNCTIONS,
        json::FUNCTIONS,
        json_search::FUNCTIONS,
        json_table::FUNCTIONS,
        numbers::FUNCTIONS,
        packing::FUNCTIONS,
        patterns::FUNCTIONS,
        regexps::FUNCTIONS,
        stores::FUNCTIONS,
        strings::FUNCTIONS,
        time_stores::FUNCTIONS,
    ];
    let mut functions = Vec::new();
    for declaration in topics.into_iter().flatten() {
        declaration.expand(&mut functions);
    }
    for function in &mut functions {
        function.name = [PREFIX, function.name].concat().leak();
    }
    functions.sort_by_key(|function| function.name);
    functions
});

/// All of MySQL's functions and aggregates. Their names begin with `mysql_`.
pub fn mysql_functions() -> &'static [Function] {
    &FUNCTIONS
}

/// MySQL's function with a name in lower case.
pub fn mysql_function(name: &str) -> Option<&'static Function> {
    let found = FUNCTIONS.binary_search_by(|function| function.name[PREFIX.len()..].cmp(name));
    found.ok().map(|at| &FUNCTIONS[at])
}
