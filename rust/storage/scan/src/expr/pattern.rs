//! String matching: LIKE, ILIKE, prefix, suffix, substring and regular expressions.
//!
//! Arrow's kernels do the matching, except for constant patterns that need a regular expression. Arrow would recompile
//! those on every call, so they are compiled here, once, when the expression is bound.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::sync::Arc;

use arrow_array::{BooleanArray, Datum, LargeStringArray, Scalar};
use arrow_schema::ArrowError;
use arrow_string::like::{contains, ends_with, like, starts_with};
use memchr::memmem::Finder;
use regex::{Regex, RegexBuilder};

use super::function::Function;
use super::text::lower_chars;
use crate::stack::with_large_stack;

/// The maximum compiled size of a regular expression, so that `\w{1000}{1000}` cannot exhaust memory.
const REGEX_BYTES_MAX: usize = 4 << 20;
/// The maximum compiled size of a LIKE pattern. This limit can be higher than `REGEX_BYTES_MAX`, because the compiled
/// size grows only linearly with the pattern's length.
const LIKE_BYTES_MAX: usize = 64 << 20;
/// The maximum length of a pattern. Parsing takes about 100 bytes of memory per byte of pattern, and happens before the
/// limits on compiled size are checked.
const SOURCE_BYTES_MAX: usize = 4 << 20;

/// The wildcards and the escape character of LIKE.
const SPECIAL: [char; 3] = ['%', '_', '\\'];

/// A constant pattern, prepared for matching many strings.
#[derive(Clone, Debug)]
pub struct Pattern(Arc<Prepared>);

#[derive(Debug)]
struct Prepared {
    function: Function,
    source: String,
    search: Search,
    needles: Vec<Finder<'static>>,
}

#[derive(Debug)]
enum Search {
    Kernel(Scalar<LargeStringArray>),
    Regex(Regex),
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        (self.0.function, &self.0.source) == (other.0.function, &other.0.source)
    }
}

impl Pattern {
    /// Prepares `source` as the pattern argument of a string matching function.
    ///
    /// # Errors
    /// A message that says why the pattern is invalid.
    pub(super) fn new(function: Function, source: &str) -> Result<Pattern, String> {
        let lower = (function == Function::Ilike).then(|| lower_chars(source));
        let wanted = lower.as_deref().unwrap_or(source);
        let search = match function {
            Function::Matches => Search::Regex(compiled(wanted)?),
            Function::Like | Function::Ilike if needs_regex(wanted) => {
                check_source(wanted)?;
                Search::Regex(compiled_within(&regex_of(wanted), LIKE_BYTES_MAX)?)
            }
            _ => Search::Kernel(LargeStringArray::new_scalar(wanted)),
        };
        Ok(Pattern(Arc::new(Prepared {
            function,
            source: source.to_owned(),
            search,
            needles: needles(function, source),
        })))
    }

    /// Returns the substrings that every matching string must contain, longest first. For `%ab_cde%` they are `cde` and
    /// `ab`.
    pub(crate) fn needles(&self) -> &[Finder<'static>] {
        &self.0.needles
    }

    /// Matches one string without building an array. Returns `None` if the function has no such fast path.
    pub(super) fn matches_one(&self, text: &str) -> Option<bool> {
        let source = self.0.source.as_str();
        match self.0.function {
            Function::StartsWith => Some(text.starts_with(source)),
            Function::EndsWith => Some(text.ends_with(source)),
            Function::Contains => Some(text.contains(source)),
            _ => None,
        }
    }

    /// Matches each string against the pattern.
    pub(super) fn matches(&self, texts: &LargeStringArray) -> Result<BooleanArray, ArrowError> {
        let texts = &*fold_case(self.0.function, texts);
        match &self.0.search {
            Search::Kernel(pattern) => by_kernel(self.0.function, texts, pattern),
            Search::Regex(regex) => {
                Ok(BooleanArray::from_unary(texts, |text| regex.is_match(text)))
            }
        }
    }
}

/// Matches each string against the pattern in the same row.
pub(super) fn search(
    function: Function,
    texts: &LargeStringArray,
    patterns: &LargeStringArray,
) -> Result<BooleanArray, ArrowError> {
    if matches!(function, Function::Like | Function::Ilike) {
        let mut compiled = patterns.iter().flatten().filter(|like| needs_regex(like));
        let checked = compiled.try_for_each(check_source);
        checked.map_err(ArrowError::InvalidArgumentError)?;
    }
    by_kernel(
        function,
        &fold_case(function, texts),
        &*fold_case(function, patterns),
    )
}

fn by_kernel(
    function: Function,
    texts: &LargeStringArray,
    patterns: &dyn Datum,
) -> Result<BooleanArray, ArrowError> {
    match function {
        Function::StartsWith => starts_with(texts, patterns),
        Function::EndsWith => ends_with(texts, patterns),
        Function::Contains => contains(texts, patterns),
        _ => like(texts, patterns),
    }
}

/// Whether Arrow would compile this LIKE pattern to a regular expression.
fn needs_regex(like: &str) -> bool {
    let rest = like.strip_prefix('%').unwrap_or(like);
    rest.strip_suffix('%').unwrap_or(rest).contains(SPECIAL)
}

fn needles(function: Function, source: &str) -> Vec<Finder<'static>> {
    let mut parts = match function {
        Function::Ilike | Function::Matches => Vec::new(),
        Function::Like => source.split(SPECIAL).collect(),
        _ => vec![source],
    };
    parts.retain(|part| !part.is_empty());
    parts.sort_by_key(|part| Reverse(part.len()));
    parts
        .iter()
        .map(|part| Finder::new(part).into_owned())
        .collect()
}

fn check_source(pattern: &str) -> Result<(), String> {
    match pattern.len() <= SOURCE_BYTES_MAX {
        true => Ok(()),
        false => Err(format!("a pattern of more than {SOURCE_BYTES_MAX} bytes")),
    }
}

pub(super) fn compiled(regex: &str) -> Result<Regex, String> {
    check_source(regex)?;
    compiled_within(regex, REGEX_BYTES_MAX)
}

fn compiled_within(regex: &str, bytes_max: usize) -> Result<Regex, String> {
    let compiled = with_large_stack(|| RegexBuilder::new(regex).size_limit(bytes_max).build());
    compiled.map_err(|error| match error {
        regex::Error::CompiledTooBig(bytes) => {
            format!("a pattern that compiles to more than {bytes} bytes")
        }
        // Keep only the last line of the error, which has the reason. The earlier lines show the pattern and a caret.
        other => other
            .to_string()
            .lines()
            .last()
            .unwrap_or_default()
            .replace("error: ", ""),
    })
}

/// Translates a LIKE pattern to a regular expression. `%` matches any sequence, `_` matches one character, and a
/// backslash escapes the next character.
fn regex_of(like: &str) -> String {
    let mut regex = String::from("(?s)^");
    let mut chars = like.chars();
    while let Some(c) = chars.next() {
        match c {
            '%' => regex.push_str(".*"),
            '_' => regex.push('.'),
            '\\' => regex.push_str(&regex::escape(
                chars.next().unwrap_or(c).encode_utf8(&mut [0; 4]),
            )),
            c => regex.push_str(&regex::escape(c.encode_utf8(&mut [0; 4]))),
        }
    }
    regex + "$"
}

/// Lowercases the strings for ILIKE, which then runs as LIKE. Arrow's own ILIKE is not used, because it also treats
/// some distinct lower-case letters as equal, such as ς and σ.
fn fold_case(function: Function, texts: &LargeStringArray) -> Cow<'_, LargeStringArray> {
    match function {
        Function::Ilike => Cow::Owned(texts.iter().map(|text| text.map(lower_chars)).collect()),
        _ => Cow::Borrowed(texts),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_like(text: &str, pattern: &str) -> bool {
        let like = Pattern::new(Function::Like, pattern).unwrap();
        like.matches(&vec![text].into()).unwrap().value(0)
    }

    #[test]
    fn patterns() {
        for (text, pattern, expected) in [
            ("", "", true),
            ("", "%", true),
            ("", "_", false),
            ("abc", "abc", true),
            ("abc", "ab", false),
            ("abc", "a%", true),
            ("abc", "%c", true),
            ("abc", "%b%", true),
            ("abc", "a_c", true),
            ("abc", "___", true),
            ("abc", "____", false),
            ("aab", "%ab", true),
            ("mississippi", "m%iss%pi", true),
            ("mississippi", "m%iss%ps", false),
            ("50%", "50\\%", true),
            ("500", "50\\%", false),
            ("a\\", "a\\", true),
            ("a\\", "a\\\\", true),
            ("aba", "ab%ba", false),
            ("abba", "ab%ba", true),
            ("xaab", "%a%ab", true),
            ("xab", "%a%ab", false),
            ("aé漢x", "_é漢%", true),
            ("é", "__", false),
            ("a\nb", "a_b", true),
            ("a\n", "a\\", false),
            ("a.b", "_.b", true),
            ("acb", "_.b", false),
        ] {
            assert_eq!(
                is_like(text, pattern),
                expected,
                "{text:?} LIKE {pattern:?}"
            );
        }
        // This pattern compiles to more than `REGEX_BYTES_MAX`.
        assert!(is_like(&"漢".repeat(20_000), &"_".repeat(20_000)));
    }

    /// Compares constant and per-row patterns on all short inputs, and checks that every match contains all needles.
    #[test]
    fn constants_find_what_patterns_of_rows_find() {
        let words = |letters: &str, most| {
            let mut words = vec![String::new()];
            let mut from = 0;
            for _ in 0..most {
                let until = words.len();
                for word in from..until {
                    let longer = letters
                        .chars()
                        .map(|letter| format!("{}{letter}", words[word]));
                    let longer: Vec<String> = longer.collect();
                    words.extend(longer);
                }
                from = until;
            }
            words
        };
        let texts = words("a.%\\", 3);
        let array = LargeStringArray::from_iter_values(&texts);
        for pattern in words("a.%_\\", 4) {
            let like = Pattern::new(Function::Like, &pattern).unwrap();
            let patterns = vec![pattern.as_str(); texts.len()].into();
            let expected = search(Function::Like, &array, &patterns).unwrap();
            assert_eq!(like.matches(&array).unwrap(), expected, "{pattern:?}");
            for text in expected.values().set_indices().map(|at| &texts[at]) {
                let is_in = |needle: &Finder<'_>| needle.find(text.as_bytes()).is_some();
                assert!(
                    like.needles().iter().all(is_in),
                    "{text:?} LIKE {pattern:?}"
                );
            }
        }
    }
}
