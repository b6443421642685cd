//! The functions, operators and aggregates, by topic. [`crate::function`] explains the signatures.
//!
//! In the bodies, `c` is the context and `a` holds the arguments.

pub(crate) mod aggregate;
mod array_order;
mod arrays;
pub(crate) mod binary;
pub(crate) mod datetime;
mod degrees;
pub(crate) mod extensions;
mod floats;
mod formatting;
pub(crate) mod hashes;
mod integers;
pub(crate) mod json_access;
pub(crate) mod json_build;
mod json_constructors;
mod json_records;
pub(crate) mod json_search;
pub(crate) mod mysql;
mod numerics;
mod patterns;
mod random;
mod series;
mod stored_form;
pub(crate) mod strings;
#[cfg(test)]
mod tests;
mod unicode;
pub(crate) mod user_types;
mod uuids;
mod variadic;

use std::sync::LazyLock;

use rustc_hash::FxHashSet;

use crate::function::{Function, is_symbol};
use crate::types::custom::CustomType;

/// Sorted by name.
static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let topics = [
        aggregate::basic::FUNCTIONS,
        aggregate::collect::FUNCTIONS,
        aggregate::ordered::FUNCTIONS,
        aggregate::statistics::FUNCTIONS,
        array_order::FUNCTIONS,
        arrays::FUNCTIONS,
        binary::FUNCTIONS,
        datetime::OPERATORS,
        datetime::FUNCTIONS,
        degrees::FUNCTIONS,
        extensions::btree_gist::FUNCTIONS,
        extensions::citext::FUNCTIONS,
        extensions::fuzzystrmatch::FUNCTIONS,
        extensions::intarray::FUNCTIONS,
        extensions::pgcrypto::FUNCTIONS,
        extensions::tablefunc::FUNCTIONS,
        extensions::unaccent::FUNCTIONS,
        extensions::uuid_ossp::FUNCTIONS,
        floats::FUNCTIONS,
        formatting::FUNCTIONS,
        hashes::FUNCTIONS,
        integers::FUNCTIONS,
        json_access::FUNCTIONS,
        json_build::FUNCTIONS,
        json_constructors::FUNCTIONS,
        json_records::FUNCTIONS,
        json_search::FUNCTIONS,
        numerics::FUNCTIONS,
        patterns::FUNCTIONS,
        random::FUNCTIONS,
        series::FUNCTIONS,
        stored_form::FUNCTIONS,
        strings::FUNCTIONS,
        user_types::FUNCTIONS,
        unicode::FUNCTIONS,
        uuids::FUNCTIONS,
        variadic::FUNCTIONS,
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

/// The built-in functions with a name.
pub fn overloads(name: &str) -> &'static [Function] {
    let rest = &FUNCTIONS[FUNCTIONS.partition_point(|function| function.name < name)..];
    &rest[..rest.partition_point(|function| function.name == name)]
}

impl Function {
    /// The function whose privileges count: this one, or the one that implements this operator, if that has a name.
    pub fn callable(&'static self) -> Option<&'static Function> {
        if !is_symbol(self.name) {
            return Some(self);
        }
        let mut all = overloads(self.callable_name?).iter();
        all.find(|of| of.parameter_text == self.parameter_text)
    }
}

/// Whether PostgreSQL has such a function or operator, which is missing here.
pub(crate) fn is_unsupported(name: &str, argument_count: usize) -> bool {
    const NAMES: &str =
        "*< *<= *> *>= armor dearmor decrypt decrypt_iv encrypt encrypt_iv fips_mode";
    static LISTED: LazyLock<FxHashSet<&str>> = LazyLock::new(|| {
        let lines = include_str!("refused_functions.txt").lines();
        let lists = lines.filter(|line| !line.starts_with('#')).chain([NAMES]);
        lists.flat_map(str::split_whitespace).collect()
    });
    name.starts_with("pgp_")
        || LISTED.contains(name)
        || LISTED.contains(format!("{name}/{argument_count}").as_str())
}
