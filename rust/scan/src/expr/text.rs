//! Texts made of other texts.

use std::borrow::Cow;
use std::sync::Arc;

use regex::Regex;

use super::function::Function;
use super::pattern::compiled;

/// So many characters from one on; a negative one is counted from the end, and what lies before the text is left out.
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

/// Where a character begins, or the nearer end of the text if there is none.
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

/// A text without what a function takes from its ends: white space, or any of some characters.
pub(super) fn strip<'a>(function: Function, text: &'a str, chars: Option<&str>) -> &'a str {
    let is_one = |c: char| chars.map_or(c.is_whitespace(), |chars| chars.contains(c));
    match function {
        Function::StripPrefix => text.strip_prefix(chars.unwrap_or("")).unwrap_or(text),
        Function::StripSuffix => text.strip_suffix(chars.unwrap_or("")).unwrap_or(text),
        Function::TrimStart => text.trim_start_matches(is_one),
        Function::TrimEnd => text.trim_end_matches(is_one),
        _ => text.trim_matches(is_one),
    }
}

/// What a text becomes by a regular expression, a constant that is prepared once.
#[derive(Clone, Debug)]
pub struct Rewrite(Arc<Prepared>);

#[derive(Debug)]
struct Prepared {
    regex: Regex,
    becomes: Becomes,
}

#[derive(PartialEq, Debug)]
enum Becomes {
    /// The text with something else in the place of the first find, or of all.
    Replaced { by: String, all: bool },
    /// What a group of the first find has.
    Group(usize),
}

impl PartialEq for Rewrite {
    fn eq(&self, other: &Rewrite) -> bool {
        self.0.regex.as_str() == other.0.regex.as_str() && self.0.becomes == other.0.becomes
    }
}

impl Rewrite {
    /// Replaces the first find, or all; `$1`, `${1}` and `${name}` stand for what groups have found.
    ///
    /// # Errors
    /// What is wrong with the expression.
    pub(super) fn replace(regex: &str, by: &str, all: bool) -> Result<Rewrite, String> {
        let by = by.to_owned();
        Ok(Rewrite(Arc::new(Prepared {
            regex: compiled(regex)?,
            becomes: Becomes::Replaced { by, all },
        })))
    }

    /// The regular expression that finds nothing but a text, and the replacement that is taken as it is.
    pub fn literally(find: &str, by: &str) -> (String, String) {
        (regex::escape(find), by.replace('$', "$$"))
    }

    /// Takes what a group has found; 0 is all of the find.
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
            becomes: Becomes::Group(group),
        })))
    }

    /// `None` if the group has found nothing.
    pub(super) fn apply<'t>(&self, text: Cow<'t, str>) -> Option<Cow<'t, str>> {
        let Prepared { regex, becomes } = &*self.0;
        let made = match becomes {
            Becomes::Replaced { by, all } => {
                let limit = usize::from(!all);
                match regex.replacen(&text, limit, by.as_str()) {
                    Cow::Borrowed(_) => None,
                    Cow::Owned(made) => Some(made),
                }
            }
            Becomes::Group(group) => {
                let found = regex.captures(&text)?.get(*group)?;
                Some(found.as_str().to_owned())
            }
        };
        Some(made.map_or(text, Cow::Owned))
    }
}
