//! Replaces the literals of a short statement by parameters, so that statements which differ only in them share a plan.

use aurora_datum::{Datum, Type};

use super::lexer::{Kind, Lexer, unescaped};

const TEXT_BYTES_MAX: usize = 2048;
const LITERALS_MAX: usize = 32;

/// The statement with parameters, and their values.
///
/// A literal is replaced only where it stands alone after `=`, or is a whole value of an inserted row. Those before a
/// query's `WHERE` stay, because they may name a column.
pub fn lift_literals(text: &str) -> Option<(String, Vec<(Datum, Type)>)> {
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    let is = |token: &str, word: &str| token.eq_ignore_ascii_case(word);
    let mut tokens = Lexer::new(text.as_bytes()).peekable();
    let mut before = text.get(tokens.next()?.1)?;
    let verb = ["select", "insert", "update", "delete"]
        .into_iter()
        .find(|verb| is(before, verb))?;
    let (mut shape, mut values) = (String::with_capacity(text.len()), Vec::new());
    let (mut copied, mut depth, mut may_lift) = (0, 0_usize, verb != "select");
    while let Some((kind, place)) = tokens.next() {
        let token = text.get(place.clone())?;
        let after = tokens
            .peek()
            .map_or(Some(";"), |(_, next)| text.get(next.clone()))?;
        let is_value =
            verb == "insert" && depth == 1 && matches!((before, after), ("(" | ",", "," | ")"));
        let ends = ["and", "where", "limit", "for", ";", ",", ")"];
        let is_alone =
            may_lift && (is_value || before == "=" && ends.iter().any(|end| is(after, end)));
        let value = match kind {
            Kind::Placeholder => return None,
            Kind::Number if is_alone => token
                .parse()
                .ok()
                .map(|number| (Datum::Int(number), Type::Int8)),
            Kind::String if is_alone => Some((
                Datum::text(str::from_utf8(&unescaped(token.as_bytes())).ok()?),
                Type::Text,
            )),
            _ => None,
        };
        if let Some(value) = value {
            values.push(value);
            shape.extend([&text[copied..place.start], "?"]);
            copied = place.end;
        }
        may_lift |= depth == 0 && is(token, "where");
        depth = (depth + usize::from(token == "(")).saturating_sub(usize::from(token == ")"));
        before = token;
    }
    shape.push_str(&text[copied..]);
    (1..=LITERALS_MAX)
        .contains(&values.len())
        .then_some((shape, values))
}
