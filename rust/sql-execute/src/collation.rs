//! The functions through which a plan ignores case and accents.

use std::sync::LazyLock;

use aurora_datum::{Context, Datum, Error, Function, Result, interrupt};
use aurora_scan::collation;
use icu_collator::CollationKeySink;
use rustc_hash::FxHashMap;

/// The collator works through so many bytes between two checks for an interrupt.
const LONG_BYTES: usize = 256 << 10;

static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("collation_key(any) bytea", key),
        ("spelled_as(text, text) text", spelled_as),
        ("extreme_ignoring_case(bool, text...) text", extreme),
    ])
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

/// Collects an ICU sort key, and lets a timeout stop the collator.
pub(crate) struct WatchedKey(pub Vec<u8>);

impl CollationKeySink for WatchedKey {
    type Error = Error;
    type State = ();
    type Output = Vec<u8>;

    fn write(&mut self, _: &mut (), bytes: &[u8]) -> Result<()> {
        let before = self.0.len();
        self.0.extend_from_slice(bytes);
        match before / LONG_BYTES == self.0.len() / LONG_BYTES {
            true => Ok(()),
            false => interrupt::spend(LONG_BYTES),
        }
    }

    fn finish(&mut self, _: ()) -> Result<Vec<u8>> {
        Ok(std::mem::take(&mut self.0))
    }
}

/// As [`collation::key`], but a timeout can stop it.
fn key_of(value: &Datum) -> Result<Vec<u8>> {
    match text(value) {
        short if short.len() < LONG_BYTES => Ok(collation::key(short)),
        long => collation::write_key(long, &mut WatchedKey(Vec::new())),
    }
}

fn key(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Datum::Bytes(key_of(&a[0])?.into()))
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

fn extreme(_: &Context, a: &[Datum]) -> Result<Datum> {
    let keys = a[1..].iter().map(key_of).collect::<Result<Vec<_>>>()?;
    let texts = keys.iter().zip(&a[1..]);
    let best = if a[0] == Datum::Bool(true) {
        texts.max_by_key(|(key, _)| *key)
    } else {
        texts.min_by_key(|(key, _)| *key)
    };
    Ok(best.map(|(_, text)| text.clone()).unwrap_or_default())
}
