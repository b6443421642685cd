//! The functions through which a plan ignores case and accents.

use std::sync::LazyLock;

use aurora_datum::{Body, Context, Datum, Function, Result, interrupt};
use aurora_scan::collation;
use rustc_hash::FxHashMap;

static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let mut functions = Vec::new();
    Function::declare(
        "collation_key(any) bytea",
        Body::Scalar(key),
        &mut functions,
    );
    Function::declare(
        "spelled_as(text, text) text",
        Body::Scalar(spelled_as),
        &mut functions,
    );
    Function::declare(
        "extreme_ignoring_case(bool, text...) text",
        Body::Scalar(extreme),
        &mut functions,
    );
    functions
});

/// Gives the bytes by which a text compares. Indexes on such columns hold them.
pub fn key_function() -> &'static Function {
    &FUNCTIONS[0]
}

/// Replaces each character of a text by the first one of a pattern that equals it. A search by code points then ignores
/// case and accents.
pub fn spelling_function() -> &'static Function {
    &FUNCTIONS[1]
}

/// Gives the greatest of some texts, or after `false` the least.
pub fn extreme_function() -> &'static Function {
    &FUNCTIONS[2]
}

fn text(value: &Datum) -> &str {
    match value {
        Datum::Text(text) => text,
        Datum::Char(text) => text.trim_end_matches(' '),
        _ => "",
    }
}

#[expect(clippy::unnecessary_wraps, reason = "it is the body of a function")]
fn key(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Datum::Bytes(collation::key(text(&a[0])).into()))
}

fn spelled_as(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (text, pattern) = (text(&a[0]), text(&a[1]));
    if text.is_ascii() && pattern.is_ascii() {
        return Ok(Datum::text(text.to_ascii_lowercase()));
    }
    // ASCII keeps the spelling that it gets above, and a wildcard stands only for itself.
    let is_wildcard = |char: char| matches!(char, '%' | '_' | '\\');
    let key =
        |char: char| interrupt::spend(32).map(|()| collation::key(char.encode_utf8(&mut [0; 4])));
    let mut spellings = FxHashMap::default();
    for char in pattern.chars().filter(|char| !is_wildcard(*char)) {
        spellings
            .entry(key(char)?)
            .or_insert(char.to_ascii_lowercase());
    }
    let spell = |char: char| match char.is_ascii() && !char.is_ascii_alphanumeric() {
        true => Ok(char),
        false => Ok(spellings.get(&key(char)?).copied().unwrap_or(char)),
    };
    text.chars()
        .map(spell)
        .collect::<Result<String>>()
        .map(Datum::text)
}

#[expect(clippy::unnecessary_wraps, reason = "it is the body of a function")]
fn extreme(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (texts, key) = (a[1..].iter(), |value: &&Datum| collation::key(text(value)));
    let best = if a[0] == Datum::Bool(true) {
        texts.max_by_key(key)
    } else {
        texts.min_by_key(key)
    };
    Ok(best.cloned().unwrap_or_default())
}
