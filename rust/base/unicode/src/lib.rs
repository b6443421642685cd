//! The classes and cases of characters, in one version of Unicode.
//!
//! The methods of `char` and `str` follow the compiler's version, so two builds of one release could compute different
//! index keys. Whatever an index can store uses this crate instead. New tables change [`VERSION`], and the indexes that
//! depend on them are then rebuilt.

#![forbid(unsafe_code)]

mod tables;

pub use tables::VERSION;
use tables::{
    ALPHABETIC, CASE_IGNORABLE, CASED, LONG_LOWER, LONG_UPPER, LOWER, NUMERIC, UPPER, WHITE_SPACE,
};

fn is_in(class: &[(u32, u32)], c: char) -> bool {
    let at = class.partition_point(|(_, last)| *last < c.into());
    class.get(at).is_some_and(|(first, _)| *first <= c.into())
}

/// Whether a character is a letter.
#[inline]
pub fn is_alphabetic(c: char) -> bool {
    c.is_ascii_alphabetic() || !c.is_ascii() && is_in(ALPHABETIC, c)
}

/// Whether a character is a digit or another number, such as a fraction.
#[inline]
pub fn is_numeric(c: char) -> bool {
    c.is_ascii_digit() || !c.is_ascii() && is_in(NUMERIC, c)
}

/// Whether a character is a letter or a number.
#[inline]
pub fn is_alphanumeric(c: char) -> bool {
    is_alphabetic(c) || is_numeric(c)
}

/// Whether a character is white space.
#[inline]
pub fn is_whitespace(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r') || !c.is_ascii() && is_in(WHITE_SPACE, c)
}

fn mapped(runs: &[(u32, u32, u32, i32)], c: char) -> char {
    let code = u32::from(c);
    let run = runs.get(runs.partition_point(|(_, last, ..)| *last < code));
    run.filter(|(first, _, step, _)| *first <= code && (code - first).is_multiple_of(*step))
        .and_then(|(.., distance)| char::from_u32(code.wrapping_add_signed(*distance)))
        .unwrap_or(c)
}

fn long_form(forms: &[(u32, &'static str)], c: char) -> Option<&'static str> {
    let at = forms.binary_search_by_key(&c.into(), |(code, _)| *code);
    at.ok().map(|at| forms[at].1)
}

/// The first character of a character's lower case.
#[inline]
pub fn lower_char(c: char) -> char {
    if c.is_ascii() {
        return c.to_ascii_lowercase();
    }
    let first = long_form(LONG_LOWER, c).and_then(|form| form.chars().next());
    first.unwrap_or_else(|| mapped(LOWER, c))
}

/// A character's upper case, unless that has several characters, as for `ß`.
#[inline]
pub fn upper_char(c: char) -> char {
    match c.is_ascii() {
        true => c.to_ascii_uppercase(),
        false => mapped(UPPER, c),
    }
}

/// Whether the first character that is not ignorable has a case.
fn begins_cased(mut chars: impl Iterator<Item = char>) -> bool {
    let first = chars.find(|c| !is_in(CASE_IGNORABLE, *c));
    first.is_some_and(|c| is_in(CASED, c))
}

/// The full lower case of a text. A sigma at the end of a word gets its final form.
pub fn lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        let is_final_sigma = c == 'Σ'
            && begins_cased(text[..at].chars().rev())
            && !begins_cased(text[at..].chars().skip(1));
        match long_form(LONG_LOWER, c) {
            Some(form) => out.push_str(form),
            None if is_final_sigma => out.push('ς'),
            None => out.push(lower_char(c)),
        }
    }
    out
}

/// Whether a character's upper case has several characters.
#[inline]
pub fn has_long_upper(c: char) -> bool {
    !c.is_ascii() && long_form(LONG_UPPER, c).is_some()
}

/// The full upper case of a text.
pub fn uppercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match long_form(LONG_UPPER, c) {
            Some(form) => out.push_str(form),
            None => out.push(upper_char(c)),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cases_follow_their_context_and_may_grow() {
        assert_eq!(lowercase("ΟΔΟΣ Σ ΑΣ'Α İ"), "οδος σ ασ'α i\u{307}");
        assert_eq!(uppercase("straße ǆ"), "STRASSE Ǆ");
        assert_eq!((lower_char('İ'), upper_char('ß')), ('i', 'ß'));
    }

    /// A compiler with another version of Unicode can confirm only the older characters.
    #[test]
    fn the_tables_agree_with_the_standard_library() {
        let (major, minor, update) = char::UNICODE_VERSION;
        let is_same = VERSION == format!("{major}.{minor}.{update}");
        for c in '\0'..=if is_same { char::MAX } else { '\u{17f}' } {
            let classes = [is_alphabetic(c), is_numeric(c), is_whitespace(c)];
            assert_eq!(
                classes,
                [c.is_alphabetic(), c.is_numeric(), c.is_whitespace()]
            );
            let text = format!("{c}Σ A{c}Σ AΣ{c}");
            assert_eq!(lowercase(&text), text.to_lowercase());
            assert_eq!(uppercase(&text), text.to_uppercase());
        }
    }
}
