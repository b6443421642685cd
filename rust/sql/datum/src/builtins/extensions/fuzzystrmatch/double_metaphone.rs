//! Double Metaphone: a code for the usual pronunciation of a name, and one for another.

use super::spelling::Spelling;
use crate::chunked;
use crate::error::Result;

const CODE_LENGTH: usize = 4;
const VOWELS: &str = "A|E|I|O|U|Y";
const GERMANIC_STARTS: &str = "VAN |VON |SCH";
/// `Ç` and `Ñ` in Latin-1. PostgreSQL also takes these bytes for them where they begin other characters of UTF-8.
const C_CEDILLA: u8 = 0xc7;
const N_TILDE: u8 = 0xd1;

/// What the next letters add to each code, and their number.
type Sound = (&'static str, &'static str, usize);

fn both(code: &'static str, count: usize) -> Sound {
    (code, code, count)
}

pub(super) fn codes(text: &str) -> Result<(String, String)> {
    let mut word = Spelling::new(text);
    let mut is_slavic = false;
    while word.remaining() > 0 && !is_slavic {
        is_slavic = word.has(0, "W|K|CZ");
        word.at += 1;
        chunked::tick(word.at)?;
    }
    word.at = 0;
    let (mut usual, mut other, mut next) = (String::new(), String::new(), first_sound(&word));
    for round in 1.. {
        usual.push_str(next.0);
        other.push_str(next.1);
        word.at += next.2;
        usual.truncate(CODE_LENGTH);
        other.truncate(CODE_LENGTH);
        if word.remaining() == 0 || usual.len().min(other.len()) == CODE_LENGTH {
            break;
        }
        chunked::tick(round)?;
        next = sound(&word, is_slavic);
    }
    Ok((usual, other))
}

/// The rules that apply only at the start. A W there also gets the rules for any place.
fn first_sound(word: &Spelling<'_>) -> Sound {
    match word.letter(0) {
        _ if word.has(0, "GN|KN|PN|WR|PS") => both("", 1),
        _ if word.has(0, VOWELS) => both("A", 1),
        b'X' => both("S", 1),
        b'W' if word.has(1, VOWELS) => ("A", "F", 0),
        b'W' if word.has(1, "H") => both("A", 0),
        _ => both("", 0),
    }
}

/// One letter, or two if the next is among the silent ones.
fn length(word: &Spelling<'_>, silent: &str) -> usize {
    1 + usize::from(word.has(1, silent))
}

fn sound(word: &Spelling<'_>, is_slavic: bool) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let (is_first, is_last) = (word.at == 0, word.remaining() == 1);
    match word.letter(0) {
        b'B' => both("P", length(word, "B")),
        b'C' => sound_of_c(word),
        C_CEDILLA => both("S", 1),
        b'D' if has(1, "GI|GE|GY") => both("J", 3),
        b'D' if has(1, "G") => both("TK", 2),
        b'D' => both("T", length(word, "T|D")),
        b'F' => both("F", length(word, "F")),
        b'G' => sound_of_g(word, is_slavic),
        b'H' if (is_first || has(-1, VOWELS)) && has(1, VOWELS) => both("H", 2),
        b'J' => sound_of_j(word, is_slavic),
        b'K' => both("K", length(word, "K")),
        b'L' if has(1, "L") && is_spanish_double_l(word) => ("L", "", 2),
        b'L' => both("L", length(word, "L")),
        b'M' if has(-1, "UMB") && (word.remaining() == 2 || has(2, "ER")) => both("M", 2),
        b'M' => both("M", length(word, "M")),
        b'N' => both("N", length(word, "N")),
        N_TILDE => both("N", 1),
        b'P' if has(1, "H") => both("F", 2),
        b'P' => both("P", length(word, "P|B")),
        b'Q' => both("K", length(word, "Q")),
        // French, as in Rogier.
        b'R' if is_last && !is_slavic && has(-2, "IE") && !has(-4, "ME|MA") => ("", "R", 1),
        b'R' => both("R", length(word, "R")),
        b'S' => sound_of_s(word, is_slavic),
        b'T' if has(1, "ION|IA|CH") => both("X", 3),
        b'T' if has(1, "H|TH") && (has(2, "OM|AM") || word.begins(GERMANIC_STARTS)) => both("T", 2),
        b'T' if has(1, "H|TH") => ("0", "T", 2),
        b'T' => both("T", length(word, "T|D")),
        b'V' => both("F", length(word, "V")),
        b'W' if has(1, "R") => both("R", 2),
        b'W' if is_last && has(-1, VOWELS) => ("", "F", 1),
        b'W' if has(-1, "EWSKI|EWSKY|OWSKI|OWSKY") || word.begins("SCH") => ("", "F", 1),
        b'W' if has(1, "ICZ|ITZ") => ("TS", "FX", 4),
        // French, as in Breaux.
        b'X' if is_last && has(-2, "AU|OU") => both("", 1),
        b'X' => both("KS", length(word, "C|X")),
        b'Z' if has(1, "H") => both("J", 2),
        b'Z' if has(1, "ZO|ZI|ZA") || is_slavic && !is_first && !has(-1, "T") => {
            ("S", "TS", length(word, "Z"))
        }
        b'Z' => both("S", length(word, "Z")),
        _ => both("", 1),
    }
}

/// As in Cabrillo and Gallegos.
fn is_spanish_double_l(word: &Spelling<'_>) -> bool {
    let end = word.remaining() as isize;
    end == 3 && word.has(-1, "ILLO|ILLA|ALLE")
        || word.has(-1, "ALLE") && (word.has(end - 2, "AS|OS") || word.has(end - 1, "A|O"))
}

fn sound_of_c(word: &Spelling<'_>) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let is_germanic = word.at > 1
        && !has(-2, VOWELS)
        && has(-1, "ACH")
        && (!has(2, "I|E") || has(-2, "BACHER|MACHER"));
    match word.letter(1) {
        _ if is_germanic || has(1, "HIA") => both("K", 2),
        _ if word.at == 0 && has(1, "AESAR") => both("S", 2),
        b'H' => sound_of_ch(word),
        b'Z' if !has(-2, "WICZ") => ("S", "X", 2),
        _ if has(1, "CIA") => both("X", 3),
        b'C' if word.at == 1 && has(-1, "M") => both("K", if has(2, "E|I") { 1 } else { 2 }),
        b'C' if !has(2, "I|E|H") || has(2, "HU") => both("K", 2),
        b'C' if word.at == 1 && has(-1, "A") || has(-1, "UCCEE|UCCES") => both("KS", 3),
        b'C' => both("X", 3),
        b'K' | b'G' | b'Q' => both("K", 2),
        b'I' if has(2, "O|E|A") => ("S", "X", 2),
        b'I' | b'E' | b'Y' => both("S", 2),
        b' ' if has(2, "C|Q|G") => both("K", 3),
        _ => both("K", 1),
    }
}

fn sound_of_ch(word: &Spelling<'_>) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let is_first = word.at == 0;
    let is_greek = is_first && has(2, "ARAC|ARIS|OR|YM|IA|EM") && !has(2, "ORE")
        || has(-2, "ORCHES|ARCHIT|ORCHID");
    let is_hard = word.begins(GERMANIC_STARTS)
        || has(2, "T|S")
        || (is_first || has(-1, "A|O|U|E")) && has(2, "L|R|N|M|B|H|F|V|W| ");
    if !is_first && has(2, "AE") {
        ("K", "X", 2)
    } else if is_greek || is_hard || word.begins("MC") {
        both("K", 2)
    } else if is_first {
        both("X", 2)
    } else {
        ("X", "K", 2)
    }
}

fn sound_of_g(word: &Spelling<'_>, is_slavic: bool) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let is_first = word.at == 0;
    let is_soft_as_in_danger = || word.begins("DANGER|RANGER|MANGER") || has(-1, "E|I|RGY|OGY");
    match word.letter(1) {
        b'H' if is_first && has(2, "I") => both("J", 2),
        b'H' if !has(-1, VOWELS) => both("K", 2),
        // As in Hugh, bough and Broughton.
        b'H' if has(-2, "B|H|D") || has(-3, "B|H|D") || has(-4, "B|H") => both("", 2),
        b'H' if has(-1, "U") && has(-3, "C|G|L|R|T") => both("F", 2),
        b'H' => both(if has(-1, "I") { "" } else { "K" }, 2),
        b'N' if word.at == 1 && has(-1, VOWELS) && !is_slavic => ("KN", "N", 2),
        b'N' if !has(2, "EY") && !is_slavic => ("N", "KN", 2),
        b'N' => both("KN", 2),
        b'L' if has(2, "I") && !is_slavic => ("KL", "L", 2),
        _ if is_first && has(1, "Y|ES|EP|EB|EL|EY|IB|IL|IN|IE|EI|ER") => ("K", "J", 2),
        _ if has(1, "ER|Y") && !is_soft_as_in_danger() => ("K", "J", 2),
        _ if !has(1, "E|I|Y") && !has(-1, "AGGI|OGGI") => both("K", length(word, "G")),
        _ if word.begins(GERMANIC_STARTS) || has(1, "ET") => both("K", 2),
        _ if has(1, "IER ") => both("J", 2),
        _ => ("J", "K", 2),
    }
}

fn sound_of_j(word: &Spelling<'_>, is_slavic: bool) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let count = length(word, "J");
    if word.begins("SAN ") || word.at == 0 && has(0, "JOSE ") {
        both("H", 1)
    } else if has(0, "JOSE") || has(-1, VOWELS) && !is_slavic && has(1, "A|O") {
        ("J", "H", 1)
    } else if word.at == 0 {
        ("J", "A", count)
    } else if word.remaining() == 1 {
        ("J", "", count)
    } else if has(1, "L|T|K|S|N|M|B|Z") || has(-1, "S|K|L") {
        both("", count)
    } else {
        both("J", count)
    }
}

fn sound_of_s(word: &Spelling<'_>, is_slavic: bool) -> Sound {
    let has = |offset, alternatives| word.has(offset, alternatives);
    let is_first = word.at == 0;
    match word.letter(1) {
        b'L' if has(-1, "I|Y") => both("", 1),
        b'U' if is_first && has(2, "GAR") => ("X", "S", 1),
        b'H' if has(2, "EIM|OEK|OLM|OLZ") => both("S", 2),
        b'H' => both("X", 2),
        b'I' if has(2, "O|A") => ("S", if is_slavic { "S" } else { "X" }, 3),
        b'M' | b'N' | b'L' | b'W' if is_first => ("S", "X", 1),
        b'Z' => ("S", "X", 2),
        // Dutch, as in Schermerhorn and Schooner.
        b'C' if has(2, "HER|HEN") => ("X", "SK", 3),
        b'C' if has(2, "HOO|HUY|HED|HEM") => both("SK", 3),
        b'C' if has(2, "H") && is_first && !has(3, VOWELS) && !has(3, "W") => ("X", "S", 3),
        b'C' if has(2, "H") => both("X", 3),
        b'C' if has(2, "I|E|Y") => both("S", 3),
        b'C' => both("SK", 3),
        // French, as in Artois.
        _ if word.remaining() == 1 && has(-2, "AI|OI") => ("", "S", 1),
        _ => both("S", length(word, "S")),
    }
}
