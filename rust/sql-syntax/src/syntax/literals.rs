//! Replaces the literals of a short statement by parameters, so that statements which differ only in them share a plan.

use aurora_datum::{Datum, Type};

use super::script::token_length;

const TEXT_BYTES_MAX: usize = 2048;
const LITERALS_MAX: usize = 32;
const FIRST_WORDS: [&str; 5] = ["select", "insert", "update", "delete", "call"];
/// After these words a number may name a column, or an expression must be repeated literally.
const LITERAL_WORDS: [&str; 6] = ["order", "group", "distinct", "over", "conflict", "case"];
const LITERAL_WORD_BYTES_MIN: usize = 4;

/// The statement with parameters, and their values. Each has the type that its literal had. `None` if that could change
/// the statement's meaning.
pub fn lift_literals(text: &str) -> Option<(String, Vec<(Datum, Type)>)> {
    let text = text.trim_ascii();
    let first = text.get(..6).filter(|_| text.len() <= TEXT_BYTES_MAX)?;
    let is_insert = FIRST_WORDS.into_iter().find(|word| {
        word.as_bytes()
            .eq_ignore_ascii_case(&first.as_bytes()[..word.len()])
    })? == "insert";
    let (mut shape, mut values) = (String::with_capacity(text.len() + 16), Vec::new());
    let (mut rest, mut copied, mut depth, mut before) = (text, 0, 0_usize, b' ');
    while let Some(&first) = rest.as_bytes().first() {
        let length = match first {
            b'0'..=b'9' => rest
                .bytes()
                .take_while(|byte| byte.is_ascii_alphanumeric() || b"._".contains(byte))
                .count(),
            _ => token_length(rest.as_bytes())?,
        };
        let token;
        (token, rest) = rest.split_at(length);
        let value = match first {
            b'$' => return None,
            b'0'..=b'9' if token.ends_with(['e', 'E']) => return None,
            b'0'..=b'9' if before != b'.' => integer(token),
            b'\'' => {
                // Only where one use decides its type: alone after `=`, or as a whole value of a row.
                let after = rest.trim_ascii_start().bytes().next().unwrap_or(b';');
                let is_value =
                    is_insert && depth == 1 && b"(,".contains(&before) && b",)".contains(&after);
                let is_operand =
                    before == b'=' && (after.is_ascii_alphabetic() || b";,)".contains(&after));
                (is_value || is_operand)
                    .then(|| (Datum::text(&token[1..length - 1]), Type::Unknown))
            }
            _ if length >= LITERAL_WORD_BYTES_MIN
                && LITERAL_WORDS
                    .iter()
                    .any(|word| word.eq_ignore_ascii_case(token)) =>
            {
                return None;
            }
            _ => None,
        };
        if let Some(value) = value {
            values.push(value);
            let (number, end) = (values.len(), text.len() - rest.len());
            if number > LITERALS_MAX {
                return None;
            }
            shape.extend([&text[copied..end - length], "$"]);
            let digits = [number / 10, number % 10].map(|digit| char::from(b'0' + digit as u8));
            shape.extend(&digits[usize::from(number < 10)..]);
            shape.push(' ');
            copied = end;
        }
        depth = (depth + usize::from(first == b'(')).saturating_sub(usize::from(first == b')'));
        before = if first.is_ascii_whitespace() {
            before
        } else {
            first
        };
    }
    shape.push_str(&text[copied..]);
    (!values.is_empty() && !text.contains('\0')).then_some((shape, values))
}

fn integer(digits: &str) -> Option<(Datum, Type)> {
    const SIGN_DECIDES: i64 = 1 << 31;
    match digits.parse().ok()? {
        SIGN_DECIDES => None,
        value => Some((
            Datum::Int(value),
            if value < SIGN_DECIDES {
                Type::Int4
            } else {
                Type::Int8
            },
        )),
    }
}
