//! Replaces the literals of a short statement by parameters, so that statements which differ only in them share a plan.

use aurora_datum::{Datum, Type};

use super::lexer::{Kind, Lexer, unescaped};
use crate::syntax::literals::{BEFORE_OPERAND, LITERALS_MAX, Lifted, TEXT_BYTES_MAX, decimal};

const AFTER_OPERAND: [&str; 10] = [
    "and", "or", "where", "group", "order", "limit", "for", ";", ",", ")",
];
/// These begin clauses in which a literal may name a column, or decide its type.
const LITERAL_WORDS: [&str; 4] = ["select", "group", "order", "having"];

/// A literal is replaced only where it is a whole operand of a comparison or an assignment, the last term of one, or a
/// whole value of an inserted row or an `IN`.
pub fn lift_literals(text: &str) -> Option<Lifted> {
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    let is = |token: &str, word: &str| token.eq_ignore_ascii_case(word);
    let is_any = |token: &str, words: &[&str]| words.iter().any(|word| is(token, word));
    let mut tokens = Lexer::new(text.as_bytes()).peekable();
    let mut before = text.get(tokens.next()?.1)?;
    let verb = ["select", "insert", "update", "delete"]
        .into_iter()
        .find(|verb| is(before, verb))?;
    let (mut shape, mut values) = (String::with_capacity(text.len()), Vec::new());
    let (mut copied, mut depth, mut list_depth, mut earlier) = (0, 0_usize, None, "");
    // The text of an expression in the select list is the name of its column, even within a subquery.
    let (mut is_in_columns, mut may_lift) = (verb == "select", verb != "select");
    while let Some((kind, place)) = tokens.next() {
        let token = text.get(place.clone())?;
        let after = tokens
            .peek()
            .map_or(Some(";"), |(_, next)| text.get(next.clone()))?;
        let is_alone = || {
            let has_sign = kind == Kind::Number && matches!(before, "+" | "-");
            let start = if has_sign { earlier } else { before };
            let is_value =
                list_depth == Some(depth) && matches!((start, after), ("(" | ",", "," | ")"));
            // A function or a division would need the scale of a decimal, which a parameter lacks.
            let ends_sum = has_sign && depth == 0 && !(token.contains('.') && text.contains('/'));
            let is_operand = is_any(start, &BEFORE_OPERAND) || ends_sum;
            may_lift && (is_value || is_operand && is_any(after, &AFTER_OPERAND))
        };
        let value = match kind {
            Kind::Placeholder => return None,
            // A comparison with a constant makes a search of it, whose rows come in the order of their relevance.
            Kind::Word if is(token, "against") => return None,
            Kind::Number if is_alone() => number(token),
            Kind::String if is_alone() => Some((
                Datum::text(str::from_utf8(&unescaped(token.as_bytes())).ok()?),
                Type::Text,
            )),
            _ => None,
        };
        if let Some(value) = value {
            values.push(value);
            shape.extend([&text[copied..place.start], "?"]);
            copied = place.end;
        } else if token == "(" {
            let is_row =
                verb == "insert" && depth == 0 && is_any(before, &["values", "value", ","]);
            depth += 1;
            if is_row || is(before, "in") {
                list_depth = Some(depth);
            }
        } else if token == ")" {
            list_depth.take_if(|own| *own == depth);
            depth = depth.saturating_sub(1);
        } else if kind == Kind::Word && before != "." {
            if depth == 0 {
                is_in_columns &= !is(token, "where");
            }
            may_lift =
                !is_in_columns && is(token, "where") || may_lift && !is_any(token, &LITERAL_WORDS);
        }
        (earlier, before) = (before, token);
    }
    shape.push_str(&text[copied..]);
    (1..=LITERALS_MAX)
        .contains(&values.len())
        .then_some((shape, values))
}

fn number(digits: &str) -> Option<(Datum, Type)> {
    /// An integer column compares with a larger constant exactly, and with a parameter as a float.
    const FLOAT_MAX: f64 = (1_u64 << 53) as f64;
    if let Ok(integer) = digits.parse() {
        return Some((Datum::Int(integer), Type::Int8));
    }
    match digits.contains(['e', 'E']) {
        true => {
            let float = digits.parse().ok().filter(|float| *float < FLOAT_MAX)?;
            Some((Datum::Float8(float), Type::Float8))
        }
        false => decimal(digits),
    }
}
