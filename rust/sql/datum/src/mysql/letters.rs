//! The case of letters in MySQL's collations. Each follows the version of Unicode from which it was made.
//!
//! `letters.txt` has what `UPPER` and `LOWER` answer beyond ASCII. After a `[function table]` come runs of four
//! hexadecimal numbers: the first character, the last, the step between them, and the distance to each result.

use std::sync::LazyLock;

use crate::chunked;
use crate::error::{Error, Result};

const RECORDED: &str = include_str!("letters.txt");

type Run = [i32; 4];

static TABLES: LazyLock<Vec<(&str, Vec<Run>)>> = LazyLock::new(|| {
    let run = |text: &str| {
        let numbers = text.split(',').flat_map(|of| i32::from_str_radix(of, 16));
        Run::try_from(Vec::from_iter(numbers)).ok()
    };
    let tables = RECORDED.split('[').filter_map(|of| of.split_once(']'));
    tables
        .map(|(name, runs)| (name, runs.split_whitespace().filter_map(run).collect()))
        .collect()
});

fn changed(runs: &[Run], letter: char) -> char {
    let code = letter as i32;
    match runs.get(runs.partition_point(|[_, last, ..]| *last < code)) {
        Some([first, _, step, distance]) if *first <= code && (code - first) % step == 0 => {
            char::from_u32((code + distance).cast_unsigned()).unwrap_or(letter)
        }
        _ => letter,
    }
}

/// A text in upper or lower case. `table` is one of the file's, or `turkish`.
pub(crate) fn in_case(text: &str, table: &str, is_upper: bool) -> Result<String> {
    let is_turkish = table == "turkish";
    let wanted = (
        if is_upper { "upper" } else { "lower" },
        if is_turkish { "general" } else { table },
    );
    let Some((_, runs)) = TABLES
        .iter()
        .find(|(name, _)| name.split_once(' ') == Some(wanted))
    else {
        return Err(Error::unsupported("a collation of a newer release"));
    };
    let mut out = String::with_capacity(text.len());
    for chunk in chunked::text_chunks(text) {
        out.extend(chunk?.chars().map(|letter| match (letter, is_upper) {
            ('i', true) if is_turkish => 'İ',
            ('I', false) if is_turkish => 'ı',
            ('\0'..='\x7f', true) => letter.to_ascii_uppercase(),
            ('\0'..='\x7f', false) => letter.to_ascii_lowercase(),
            _ => changed(runs, letter),
        }));
    }
    Ok(out)
}
