//! Metaphone, in PostgreSQL's variant. `0` stands for TH, and `X` for SH.

use super::spelling::Spelling;
use crate::error::{Error, Result, SqlState, ensure};

const BYTES_MAX: usize = 255;
const VOWELS: &str = "A|E|I|O|U";
/// The letters that make a C or a G before them soft.
const SOFTENING: &str = "E|I|Y";

pub(super) fn code(text: &str, length_max: i64) -> Result<String> {
    if text.is_empty() {
        return Ok(String::new());
    }
    let too_long = |what: &str| {
        Error::invalid_parameter(format!(
            "{what} exceeds the maximum length of {BYTES_MAX} bytes"
        ))
    };
    ensure(text.len() <= BYTES_MAX, || too_long("argument"))?;
    ensure(length_max <= BYTES_MAX as i64, || too_long("output"))?;
    ensure(length_max > 0, || {
        SqlState("2200F").error("output cannot be empty string")
    })?;
    let mut word = Spelling::new(text.trim_start_matches(|c: char| !c.is_ascii_alphabetic()));
    let (start, count) = first_sound(&word);
    let mut code = start.to_owned();
    word.at = count;
    while word.remaining() > 0 {
        let (letters, count) = sound(&word);
        code.push_str(letters);
        word.at += count;
    }
    code.truncate(length_max as usize);
    Ok(code)
}

/// The code of a beginning that has its own rule, and the number of its letters.
fn first_sound(word: &Spelling<'_>) -> (&'static str, usize) {
    match (word.letter(0), word.letter(1)) {
        (b'A', b'E') => ("E", 2),
        (b'G' | b'K' | b'P', b'N') => ("N", 2),
        (b'W', next @ (b'H' | b'R')) => (itself(next), 2),
        (b'W', b'A' | b'E' | b'I' | b'O' | b'U') => ("W", 2),
        (b'X', _) => ("S", 1),
        (vowel @ (b'A' | b'E' | b'I' | b'O' | b'U'), _) => (itself(vowel), 1),
        _ => ("", 0),
    }
}

fn itself(letter: u8) -> &'static str {
    let at = usize::from(letter - b'A');
    &"ABCDEFGHIJKLMNOPQRSTUVWXYZ"[at..=at]
}

/// The code of the next letters, and their number.
fn sound(word: &Spelling<'_>) -> (&'static str, usize) {
    let has = |offset, alternatives| word.has(offset, alternatives);
    match word.letter(0) {
        letter if letter == word.letter(-1) && letter != b'C' => ("", 1),
        b'B' if has(-1, "M") => ("", 1),
        b'C' if has(1, "IA") => ("X", 2),
        b'C' if has(1, SOFTENING) => (if has(-1, "S") { "" } else { "S" }, 1),
        b'C' if has(1, "HR") || has(-1, "SCH") => ("K", 2),
        b'C' | b'S' if has(1, "H") => ("X", 2),
        b'D' if has(1, "G") && has(2, SOFTENING) => ("J", 2),
        b'G' if has(1, "H") && (has(-3, "B|D|H") || has(-4, "H")) => ("", 1),
        b'G' if has(1, "H") => ("F", 2),
        b'G' if has(1, "NED") || has(1, "N") && !word.letter(2).is_ascii_alphabetic() => ("", 1),
        b'G' if has(1, SOFTENING) => ("J", 1),
        b'H' if has(1, VOWELS) && !has(-1, "C|G|P|S|T") => ("H", 1),
        b'K' if has(-1, "C") => ("", 1),
        b'P' if has(1, "H") => ("F", 1),
        b'S' | b'T' if has(1, "IO|IA") => ("X", 1),
        b'S' if has(1, "CHW") => ("X", 3),
        b'T' if has(1, "H") => ("0", 2),
        letter @ (b'W' | b'Y') if has(1, VOWELS) => (itself(letter), 1),
        b'C' | b'G' | b'Q' => ("K", 1),
        b'D' => ("T", 1),
        b'V' => ("F", 1),
        b'X' => ("KS", 1),
        b'Z' => ("S", 1),
        letter @ (b'B' | b'F' | b'J'..=b'N' | b'P' | b'R'..=b'T') => (itself(letter), 1),
        _ => ("", 1),
    }
}
