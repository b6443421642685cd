//! The order of the columns that got a case-insensitive collation before feature level 14, whichever they named.
//!
//! A key is ICU's sort key for the root locale at primary strength. Indexes store keys, so they must never change.

use std::sync::LazyLock;

use icu_collator::options::{CollatorOptions, Strength};
use icu_collator::{CollationKeySink, CollatorBorrowed, CollatorPreferences};

static COLLATOR: LazyLock<CollatorBorrowed<'static>> = LazyLock::new(|| {
    let mut options = CollatorOptions::default();
    options.strength = Some(Strength::Primary);
    CollatorBorrowed::try_new(CollatorPreferences::default(), options)
        .expect("the data of the root locale is compiled in")
});

/// The key of each ASCII character. ICU neither combines nor compresses the weights of these characters, so the key of
/// an ASCII text is their concatenation.
static ASCII_KEYS: LazyLock<[Vec<u8>; 128]> = LazyLock::new(|| {
    std::array::from_fn(|code| {
        let mut key = Vec::new();
        let Ok(()) = COLLATOR.write_sort_key_utf8_to(&[code as u8], &mut key);
        key
    })
});

/// Returns the sort key of `text`. Comparing keys bytewise ignores case and accents, but not trailing spaces.
pub fn key(text: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(text.len() + text.len() / 4);
    append_key(text, &mut key);
    key
}

/// Streams the sort [`key`] of `text` to a sink, which can end the computation early by returning an error.
///
/// # Errors
/// Those of the sink.
pub fn write_key<S: CollationKeySink<State = ()>>(
    text: &str,
    sink: &mut S,
) -> Result<S::Output, S::Error> {
    COLLATOR.write_sort_key_to(text, sink)
}

/// Appends [`key`] to `out`.
fn append_key(text: &str, out: &mut Vec<u8>) {
    if !text.is_ascii() {
        let Ok(()) = COLLATOR.write_sort_key_to(text, out);
        return;
    }
    let keys = &*ASCII_KEYS;
    for byte in text.bytes() {
        match keys[usize::from(byte)][..] {
            [only] => out.push(only),
            ref several => out.extend_from_slice(several),
        }
    }
}

/// The beginning of the key of every text that begins with this one.
pub(super) fn key_start(text: &str) -> Vec<u8> {
    // Outside of the Latin and the East Asian scripts, a character and its successor can share one weight.
    let may_combine =
        |last: char| matches!(last, '\u{250}'..'\u{2E80}' | '\u{A000}'..'\u{AC00}' | '\u{D7B0}'..);
    let mut start = key(text);
    if let Some(certain) = text.strip_suffix(may_combine) {
        let certain = key(certain);
        start.truncate(
            start
                .iter()
                .zip(&certain)
                .take_while(|(a, b)| a == b)
                .count(),
        );
    }
    start
}
