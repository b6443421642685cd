//! Finds what may be the label of an enum in stored SQL: a string literal, or an item in that of an array or a row.

use sqlparser::tokenizer::Token;

use super::stored::edited;

const PUNCTUATION: [char; 5] = ['{', '}', '(', ')', ','];

/// Replaces the literals and items with the text `from`, except for those whose numbers among them are `kept`. Also returns
/// how many there are.
pub fn with_literals(text: &str, (from, to): (&str, &str), kept: &[usize]) -> (String, usize) {
    let mut count = 0;
    let mut replace = |value: &str| {
        count += usize::from(value == from);
        (value == from && !kept.contains(&(count - 1))).then(|| to.to_owned())
    };
    let text = edited(text, |pieces, at| {
        let value = match &pieces[at].token {
            Token::SingleQuotedString(value)
            | Token::EscapedStringLiteral(value)
            | Token::UnicodeStringLiteral(value) => value,
            Token::DollarQuotedString(quoted) => &quoted.value,
            _ => return None,
        };
        let new = replaced(value, &mut replace)?;
        Some((1, format!("'{}'", new.replace('\'', "''"))))
    });
    (text, count)
}

/// `None` if nothing in the value is replaced. Each level of nesting doubles the quotes, which bounds the recursion.
fn replaced(value: &str, replace: &mut dyn FnMut(&str) -> Option<String>) -> Option<String> {
    let whole = replace(value);
    let delimiters = match value.trim_end().chars().last() {
        Some('}') if whole.is_none() => ['{', '}', ','],
        Some(')') if whole.is_none() => ['(', ')', ','],
        _ => return whole,
    };
    // An array may begin with its bounds.
    let (start, mut rest) = value.split_at(value.find(delimiters[0])? + 1);
    let mut out = start.to_owned();
    while !rest.is_empty() {
        let (item, length) = first_item(rest, delimiters);
        let (written, after) = rest.split_at(length);
        let is_plain = |new: &str| {
            !written.contains('"')
                && !new.is_empty()
                && !new.eq_ignore_ascii_case("null")
                && !new.contains(|next: char| {
                    next.is_whitespace() || PUNCTUATION.contains(&next) || "\"\\".contains(next)
                })
        };
        let is_null = written.trim().is_empty()
            || delimiters[0] == '{' && written.trim().eq_ignore_ascii_case("null");
        match (!is_null).then(|| replaced(&item, replace)).flatten() {
            Some(new) if is_plain(&new) => out.push_str(&new),
            Some(new) => out.extend(["\"", &new.replace('\\', "\\\\").replace('"', "\\\""), "\""]),
            None => out.push_str(written),
        }
        let (delimiter, after) = after.split_at(after.len().min(1));
        out.push_str(delimiter);
        rest = after;
    }
    (out != value).then_some(out)
}

/// The item before the first delimiter, without its quotes and the space around it, and the length that it is written in.
fn first_item(text: &str, delimiters: [char; 3]) -> (String, usize) {
    let (mut item, mut end, mut is_quoted) = (String::new(), 0, false);
    let mut chars = text.trim_start().chars();
    let is_done = |rest: &str, is_quoted: bool| !is_quoted && rest.starts_with(delimiters);
    while !is_done(chars.as_str(), is_quoted)
        && let Some(next) = chars.next()
    {
        match next {
            '\\' => item.extend(chars.next()),
            '"' if is_quoted && chars.as_str().starts_with('"') => item.extend(chars.next()),
            '"' => is_quoted = !is_quoted,
            _ => item.push(next),
        }
        if !next.is_whitespace() {
            end = item.len();
        }
    }
    item.truncate(end);
    (item, text.len() - chars.as_str().len())
}
