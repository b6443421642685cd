//! The functions, operators and aggregates, by topic. [`crate::function`] explains the signatures.
//!
//! In the bodies, `c` is the context and `a` holds the arguments.

pub(crate) mod aggregate;
mod arrays;
mod binary;
mod datetime;
mod floats;
mod formatting;
mod integers;
mod json_access;
mod json_build;
pub(crate) mod mysql;
mod numerics;
mod patterns;
mod random;
mod series;
pub(crate) mod strings;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use crate::function::Function;
use crate::types::custom::CustomType;

/// Sorted by name.
static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let topics = [
        aggregate::basic::FUNCTIONS,
        aggregate::collect::FUNCTIONS,
        aggregate::ordered::FUNCTIONS,
        aggregate::statistics::FUNCTIONS,
        arrays::FUNCTIONS,
        binary::FUNCTIONS,
        datetime::OPERATORS,
        datetime::FUNCTIONS,
        floats::FUNCTIONS,
        formatting::FUNCTIONS,
        integers::FUNCTIONS,
        json_access::FUNCTIONS,
        json_build::FUNCTIONS,
        numerics::FUNCTIONS,
        patterns::FUNCTIONS,
        random::FUNCTIONS,
        series::FUNCTIONS,
        strings::FUNCTIONS,
    ];
    let mut functions = Vec::new();
    let of_types = CustomType::all().map(|of| of.functions);
    for declaration in topics.into_iter().chain(of_types).flatten() {
        declaration.expand(&mut functions);
    }
    functions.sort_by_key(|function| function.name);
    functions
});

/// All built-in functions, operators and aggregates.
pub fn built_in_functions() -> &'static [Function] {
    &FUNCTIONS
}

pub(crate) fn overloads(name: &str) -> &'static [Function] {
    let rest = &FUNCTIONS[FUNCTIONS.partition_point(|function| function.name < name)..];
    &rest[..rest.partition_point(|function| function.name == name)]
}

/// Whether PostgreSQL has a function or an operator of this name, which is missing here.
pub(crate) fn is_unsupported(name: &str) -> bool {
    const NAMES: &str = "@? @@ acosd asind atan2d atand convert cosd cotd is_normalized \
        jsonb_set_lax normalize parse_ident set_bit set_config setseed sha224 sind tand timeofday to_ascii \
        to_number unistr";
    const PREFIXES: &str =
        "jsonb_path_ json_populate_ jsonb_populate_ json_to_ jsonb_to_ to_ts ts_";
    NAMES.split(' ').any(|known| known == name)
        || PREFIXES.split(' ').any(|prefix| name.starts_with(prefix))
}
