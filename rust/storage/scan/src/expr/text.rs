//! String functions: concatenation, case mapping, substrings, trimming, and regular expression replacement.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_unicode::{is_whitespace, lower_char, upper_char};
use regex::Regex;
use regex_automata::util::interpolate;

use super::error::EvalError;
use super::function::Function;
use super::pattern::compiled;

/// The maximum length of a computed or constant string: twice the longest stored value.
pub const COMPUTED_BYTES_MAX: usize = 128 << 20;

fn check_result_length(bytes: usize) -> Result<(), EvalError> {
    if bytes <= COMPUTED_BYTES_MAX {
        return Ok(());
    }
    let expected = format!("a result of at most {COMPUTED_BYTES_MAX} bytes");
    Err(EvalError::out_of_range(expected, "a longer one"))
}

/// Concatenates two strings.
pub(super) fn concat(left: &str, right: &str) -> Result<String, EvalError> {
    check_result_length(left.len() + right.len())?;
    Ok([left, right].concat())
}

pub(super) fn lower_chars(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    text.chars().map(lower_char).collect()
}

pub(super) fn upper_chars(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }
    text.chars().map(upper_char).collect()
}

/// Takes `length` characters from `offset`. A negative offset counts from the end. Any part outside the string is
/// dropped.
pub(super) fn slice(text: &str, offset: i128, length: Option<i128>) -> &str {
    let chars = |text: &str| text.chars().count() as i128;
    let first = match offset {
        0.. => offset,
        _ => chars(text).saturating_add(offset),
    };
    let end = length.map(|length| first.saturating_add(length.max(0)));
    let from = byte_at(text, first);
    let to = end.map_or(text.len(), |end| byte_at(text, end));
    &text[from..to.max(from)]
}

/// Returns the byte offset of a character index, clamped to the string.
fn byte_at(text: &str, char: i128) -> usize {
    let Ok(char) = usize::try_from(char.max(0)) else {
        return text.len();
    };
    if text.is_ascii() {
        return char.min(text.len());
    }
    text.char_indices()
        .nth(char)
        .map_or(text.len(), |(at, _)| at)
}

/// Applies a trim or strip function. `chars` is the prefix, suffix or set of characters. Trimming defaults to white
/// space.
pub(super) fn strip<'a>(function: Function, text: &'a str, chars: Option<&str>) -> &'a str {
    let is_one = |c: char| chars.map_or(is_whitespace(c), |chars| chars.contains(c));
    match function {
        Function::StripPrefix => text.strip_prefix(chars.unwrap_or("")).unwrap_or(text),
        Function::StripSuffix => text.strip_suffix(chars.unwrap_or("")).unwrap_or(text),
        Function::TrimStart => text.trim_start_matches(is_one),
        Function::TrimEnd => text.trim_end_matches(is_one),
        _ => text.trim_matches(is_one),
    }
}

/// A replacement or extraction with a constant regular expression, compiled once.
#[derive(Clone, Debug)]
pub struct Rewrite(Arc<Prepared>);

#[derive(Debug)]
struct Prepared {
    regex: Regex,
    action: Action,
}

#[derive(PartialEq, Debug)]
enum Action {
    /// Replaces the first match, or all matches.
    Replace { by: Replacement, all: bool },
    /// Extracts a capture group of the first match.
    ExtractGroup(usize),
}

/// A parsed replacement template.
#[derive(PartialEq, Debug)]
struct Replacement {
    template: String,
    /// The length of the template without its references to groups.
    literal_bytes: usize,
    /// The capture group number of each reference in the template, such as `$1`.
    groups: Vec<usize>,
}

impl Replacement {
    fn new(regex: &Regex, template: &str) -> Replacement {
        let (mut groups, mut literal) = (Vec::new(), String::new());
        let group_named = |name: &str| regex.capture_names().position(|of| of == Some(name));
        let refer = |group, _: &mut String| groups.push(group);
        interpolate::string(template, refer, group_named, &mut literal);
        Replacement {
            template: template.to_owned(),
            literal_bytes: literal.len(),
            groups,
        }
    }

    /// Refuses a result that would be too long, before any of it is allocated.
    fn check_length(&self, regex: &Regex, text: &str, all: bool) -> Result<(), EvalError> {
        let matches_max = if all { text.len() + 1 } else { 1 };
        // Matches do not overlap, so each reference copies the text once at most.
        let copied_max = text.len().saturating_mul(self.groups.len() + 1);
        let literal_max = matches_max.saturating_mul(self.literal_bytes);
        if copied_max.saturating_add(literal_max) <= COMPUTED_BYTES_MAX {
            return Ok(());
        }
        let (mut bytes, mut read) = (0, 0);
        for groups in regex.captures_iter(text).take(matches_max) {
            let copied = self.groups.iter().filter_map(|group| groups.get(*group));
            let found = groups.get_match();
            bytes += found.start() - read + self.literal_bytes;
            bytes += copied.map(|group| group.len()).sum::<usize>();
            read = found.end();
            check_result_length(bytes)?;
        }
        check_result_length(bytes + text.len() - read)
    }
}

impl PartialEq for Rewrite {
    fn eq(&self, other: &Rewrite) -> bool {
        self.0.regex.as_str() == other.0.regex.as_str() && self.0.action == other.0.action
    }
}

impl Rewrite {
    /// Whether the rewrite can raise an error. Only a replacement can, by exceeding the length limit for strings.
    pub(crate) fn can_fail(&self) -> bool {
        matches!(self.0.action, Action::Replace { .. })
    }

    /// Replaces the first match, or all matches. In `by`, `$1`, `${1}` and `${name}` refer to capture groups.
    ///
    /// # Errors
    /// A message that says why the regular expression is invalid.
    pub(super) fn replace(regex: &str, by: &str, all: bool) -> Result<Rewrite, String> {
        let regex = compiled(regex)?;
        let by = Replacement::new(&regex, by);
        Ok(Rewrite(Arc::new(Prepared {
            regex,
            action: Action::Replace { by, all },
        })))
    }

    /// Escapes a search string and its replacement, so that both are taken literally.
    pub fn escape_literals(find: &str, by: &str) -> (String, String) {
        (regex::escape(find), by.replace('$', "$$"))
    }

    /// Extracts a capture group. Group 0 is the whole match.
    ///
    /// # Errors
    /// What was expected and what was given, if the pattern is invalid or has no such group.
    pub(super) fn extract(regex: &str, group: i128) -> Result<Rewrite, (String, String)> {
        let regex = compiled(regex).map_err(|why| ("a regular expression".into(), why))?;
        let last = regex.captures_len() - 1;
        let found = usize::try_from(group).ok().filter(|group| *group <= last);
        let group =
            found.ok_or_else(|| (format!("a group from 0 to {last}"), group.to_string()))?;
        Ok(Rewrite(Arc::new(Prepared {
            regex,
            action: Action::ExtractGroup(group),
        })))
    }

    /// Applies the rewrite to a string. Returns `None` if an extraction finds no match.
    pub(super) fn apply<'t>(&self, text: Cow<'t, str>) -> Result<Option<Cow<'t, str>>, EvalError> {
        let Prepared { regex, action } = &*self.0;
        let made = match action {
            Action::Replace { by, all } => {
                by.check_length(regex, &text, *all)?;
                let limit = usize::from(!all);
                match regex.replacen(&text, limit, by.template.as_str()) {
                    Cow::Borrowed(_) => None,
                    Cow::Owned(made) => Some(made),
                }
            }
            Action::ExtractGroup(group) => {
                let Some(found) = regex.captures(&text).and_then(|groups| groups.get(*group))
                else {
                    return Ok(None);
                };
                Some(found.as_str().to_owned())
            }
        };
        Ok(Some(made.map_or(text, Cow::Owned)))
    }
}
