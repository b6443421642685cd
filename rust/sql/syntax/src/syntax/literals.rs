//! Replaces the literals of a short statement by parameters, so that statements which differ only in them share a plan.

use aurora_datum::{Datum, Numeric, Type};

use super::script::token_length;

pub(super) const TEXT_BYTES_MAX: usize = 8192;
/// The number of a parameter has at most two digits.
pub(super) const LITERALS_MAX: usize = 99;
/// A longer string that has to stay, such as a vector, is unlikely to come again.
const KEPT_STRING_BYTES_MAX: usize = 128;
pub(super) const BEFORE_OPERAND: [&str; 9] =
    ["=", "<", ">", "<=", ">=", "<>", "!=", "between", "and"];
const FIRST_WORDS: [&str; 5] = ["select", "insert", "update", "delete", "call"];
/// After these words a number may name a column, or an expression must be repeated literally.
const LITERAL_WORDS: [&str; 5] = ["order", "group", "distinct", "over", "conflict"];
/// Drivers write a value of these types as a string with a cast. Reading one needs no catalog.
const CAST_TYPES: [&str; 10] = [
    "bytea",
    "date",
    "inet",
    "json",
    "jsonb",
    "numeric",
    "time",
    "timestamp",
    "timestamptz",
    "uuid",
];

/// The statement with parameters, and their values.
pub type Lifted = (String, Vec<(Datum, Type)>);

/// Each value has the type that its literal had. `None` if there is none to replace.
pub fn lift_literals(text: &str) -> Option<Lifted> {
    let text = text.trim_ascii();
    let first = text.get(..6).filter(|_| text.len() <= TEXT_BYTES_MAX)?;
    let is_insert = FIRST_WORDS.into_iter().find(|word| {
        word.as_bytes()
            .eq_ignore_ascii_case(&first.as_bytes()[..word.len()])
    })? == "insert";
    lift(text, is_insert, false).filter(|(_, values)| !values.is_empty() && !text.contains('\0'))
}

/// A part of the statement whose literals stay. It ends with its parentheses, or at a later clause within them.
struct Kept {
    depth: usize,
    /// The `WHERE` of an `ON CONFLICT` names a partial index, so only `DO` ends it.
    is_conflict: bool,
}

/// `keeps_columns` says that the literals of select lists stay, because a later clause may repeat their expressions.
fn lift(text: &str, is_insert: bool, mut keeps_columns: bool) -> Option<Lifted> {
    let (mut shape, mut values) = (String::with_capacity(text.len() + 16), Vec::new());
    let (mut rest, mut copied, mut depth) = (text, 0, 0_usize);
    let (mut before, mut kept, mut list_depth) = ("", None::<Kept>, None);
    while let Some(&first) = rest.as_bytes().first() {
        let token;
        (token, rest) = rest.split_at(length_of_next(rest.as_bytes())?);
        let is = |word: &str| token.eq_ignore_ascii_case(word);
        let value = match first {
            _ if first.is_ascii_whitespace() => continue,
            b'$' => return None,
            b'0'..=b'9' if token.ends_with(['e', 'E']) => return None,
            b'0'..=b'9' if before != "." && kept.is_none() => number(token),
            b'\'' => {
                let is_in_list = list_depth == Some(depth) || is_insert && depth == 1;
                let is_lifted = kept.is_none() && has_one_use((before, rest), is_in_list);
                if !is_lifted && token.len() > KEPT_STRING_BYTES_MAX {
                    return None;
                }
                is_lifted.then(|| (Datum::text(&token[1..token.len() - 1]), Type::Unknown))
            }
            b'(' => {
                depth += 1;
                if before.eq_ignore_ascii_case("in") {
                    list_depth = Some(depth);
                }
                None
            }
            b')' => {
                list_depth.take_if(|own| *own == depth);
                kept.take_if(|part| part.depth == depth);
                depth = depth.saturating_sub(1);
                None
            }
            _ if first.is_ascii_alphabetic() && before != "." => {
                let is_literal_word = LITERAL_WORDS.into_iter().any(is);
                if is_literal_word && !keeps_columns && !values.is_empty() {
                    return lift(text, is_insert, true);
                }
                keeps_columns |= is_literal_word;
                kept.take_if(|part| {
                    let ends = if part.is_conflict {
                        is("do")
                    } else {
                        is("where") || is("offset")
                    };
                    part.depth == depth && ends
                });
                // The planner gains from knowing a limit of 1.
                if is_literal_word || is("limit") || keeps_columns && is("select") {
                    let is_conflict = false;
                    kept.get_or_insert(Kept { depth, is_conflict }).is_conflict |= is("conflict");
                }
                None
            }
            _ => None,
        };
        if let Some(value) = value {
            values.push(value);
            let (number, end) = (values.len(), text.len() - rest.len());
            if number > LITERALS_MAX {
                return None;
            }
            shape.extend([&text[copied..end - token.len()], "$"]);
            let digits = [number / 10, number % 10].map(|digit| char::from(b'0' + digit as u8));
            shape.extend(&digits[usize::from(number < 10)..]);
            shape.push(' ');
            copied = end;
        }
        before = token;
    }
    shape.push_str(&text[copied..]);
    Some((shape, values))
}

/// As [`token_length`], but a number is one token, and so is an operator such as `->>`.
#[inline]
fn length_of_next(bytes: &[u8]) -> Option<usize> {
    let run_of = |is_part: fn(&u8) -> bool| bytes.iter().take_while(|byte| is_part(byte)).count();
    match bytes {
        [b'0'..=b'9', ..] => Some(run_of(|byte| {
            byte.is_ascii_alphanumeric() || b"._".contains(byte)
        })),
        [b'-' | b'#' | b'@', b'>', b'>', ..] => Some(3),
        [b'-' | b'#' | b'@', b'>', ..] => Some(2),
        [b'<' | b'>' | b'=' | b'!', ..] => Some(run_of(|byte| b"<>=!".contains(byte))),
        _ => token_length(bytes),
    }
}

/// Whether one use decides the type of a string: it is a whole operand of a comparison, or a whole value of a list.
fn has_one_use((before, rest): (&str, &str), is_in_list: bool) -> bool {
    let mut after = rest.trim_ascii_start();
    if let Some(cast) = after.strip_prefix("::") {
        let (name, rest) = cast.split_at(token_length(cast.as_bytes()).unwrap_or(0));
        if !CAST_TYPES.contains(&name) {
            return false;
        }
        after = rest.trim_ascii_start();
    }
    // These compare their left side with several values, whose types may differ.
    let word = &after[..after.bytes().take_while(u8::is_ascii_alphabetic).count()];
    if ["between", "in", "not"]
        .iter()
        .any(|own| own.eq_ignore_ascii_case(word))
    {
        return false;
    }
    let after = after.bytes().next().unwrap_or(b';');
    let is_operand = BEFORE_OPERAND
        .iter()
        .any(|word| word.eq_ignore_ascii_case(before));
    match is_operand {
        true => after.is_ascii_alphabetic() || b";,)".contains(&after),
        false => is_in_list && matches!(before, "(" | ",") && b",)".contains(&after),
    }
}

fn number(digits: &str) -> Option<(Datum, Type)> {
    const SIGN_DECIDES: i64 = 1 << 31;
    match digits.parse() {
        Ok(SIGN_DECIDES) => None,
        Ok(value @ ..SIGN_DECIDES) => Some((Datum::Int(value), Type::Int4)),
        Ok(value) => Some((Datum::Int(value), Type::Int8)),
        Err(_) => decimal(digits),
    }
}

/// A short number with a point and without an exponent.
pub(super) fn decimal(digits: &str) -> Option<(Datum, Type)> {
    const BYTES_MAX: usize = 30;
    let (whole, fraction) = digits
        .split_once('.')
        .filter(|_| digits.len() <= BYTES_MAX)?;
    let add_digit = |sum: i128, digit: char| Some(sum * 10 + i128::from(digit.to_digit(10)?));
    let unscaled = whole
        .chars()
        .chain(fraction.chars())
        .try_fold(0, add_digit)?;
    let value = Numeric::new(unscaled, fraction.len() as u16);
    Some((Datum::Numeric(value), Type::Numeric))
}
