//! The functions that the binder translates by itself. These declarations only put them into the catalog.

use std::sync::LazyLock;

use aurora_datum::{Body, Function};

const PLAIN: &[&str] = &[
    "enum_first enum_last(anyenum) anyenum stable nulls",
    "enum_range(anyenum, anyenum?) anyarray stable nulls",
    "pg_typeof(any) regtype stable nulls",
    "similar_escape(text, text) text nulls",
    "version() text stable",
];

const WINDOW: &[&str] = &[
    "cume_dist percent_rank() float8 nulls",
    "dense_rank rank row_number() int8 nulls",
    "first_value last_value(anyelement) anyelement",
    "lag lead(anyelement, int4?) anyelement",
    "lag lead(anycompatible, int4, anycompatible) anycompatible",
    "nth_value(anyelement, int4) anyelement",
    "ntile(int4) int4",
];

fn declared(signatures: &[&'static str]) -> Vec<Function> {
    let mut functions = Vec::new();
    for signature in signatures {
        Function::declare(signature, Body::External(usize::MAX), &mut functions);
    }
    functions
}

pub(super) static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| declared(PLAIN));
pub(super) static WINDOW_FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| declared(WINDOW));
