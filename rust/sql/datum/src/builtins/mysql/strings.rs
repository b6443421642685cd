//! Functions on strings.

use crate::builtins::strings::{nth, occurrences, replaced, reversed};
use crate::chunked;
use crate::error::{Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::paced;
use crate::mysql::letters::in_case;
use crate::mysql::number::{to_bits, to_decimal};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::value::{Datum, strings};

/// The default of `max_allowed_packet`. A longer result is null.
const RESULT_BYTES_MAX: usize = 64 << 20;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("concat(text...) text", |c, a| joined(c, a, "")),
    scalar("concat_ws(text, text...) text nulls", |c, a| {
        a[0].non_null().map_or(Ok(Datum::Null), |separator| {
            joined(c, &a[1..], separator.str())
        })
    }),
    scalar("length octet_length(bytea) int8", |_, a| {
        Ok(Datum::count(a[0].bytes().len()))
    }),
    scalar("bit_length(bytea) int8", |_, a| {
        Ok(Datum::count(8 * a[0].bytes().len()))
    }),
    scalar("ascii(bytea) int8", |_, a| {
        Ok(Datum::Int(
            a[0].bytes().first().map_or(0, |byte| (*byte).into()),
        ))
    }),
    scalar("ord(text) int8", |_, a| {
        let first = take(a[0].str(), 1).bytes();
        Ok(Datum::Int(
            first.fold(0, |code, byte| code << 8 | i64::from(byte)),
        ))
    }),
    scalar("substring substr mid(text, int8, int8?) text", |_, a| {
        let rest = match a[1].int() {
            first @ 1.. => skip(a[0].str(), first - 1),
            first if first == 0 || first < -length(a[0].str()) => "",
            first => skip(a[0].str(), length(a[0].str()) + first),
        };
        Ok(Datum::text(
            a.get(2).map_or(rest, |count| take(rest, count.int())),
        ))
    }),
    scalar("_upper_in(text, text) text", |_, a| {
        in_case(a[0].str(), a[1].str(), true).and_then(Datum::long_text)
    }),
    scalar("_lower_in(text, text) text", |_, a| {
        in_case(a[0].str(), a[1].str(), false).and_then(Datum::long_text)
    }),
    scalar("left(text, int8) text", |_, a| {
        Ok(Datum::text(take(a[0].str(), a[1].int())))
    }),
    scalar("right(text, int8) text", |_, a| {
        Ok(Datum::text(skip(
            a[0].str(),
            length(a[0].str()) - a[1].int().max(0),
        )))
    }),
    scalar("substring_index(text, text, int8) text", |_, a| {
        let (text, gap) = (a[0].str(), a[1].str());
        // In text, the separators are found from the left even if they are counted from the right.
        substring_index(a, |after| {
            match occurrences(text, gap)?.checked_sub(after + 1) {
                Some(before) => nth(chunked::matches(text.as_bytes(), gap.as_bytes()), before),
                None => Ok(None),
            }
        })
    }),
    scalar("_substring_index_bytes(text, text, int8) text", |_, a| {
        substring_index(a, |after| {
            nth(
                paced(memchr::memmem::rfind_iter(a[0].bytes(), a[1].bytes())),
                after,
            )
        })
    }),
    scalar("trim(text, text?) text", |_, a| trim(a, true, true)),
    scalar("ltrim(text, text?) text", |_, a| trim(a, true, false)),
    scalar("rtrim(text, text?) text", |_, a| trim(a, false, true)),
    scalar("lpad(text, int8, text) text", |c, a| padded(c, a, true)),
    scalar("rpad(text, int8, text) text", |c, a| padded(c, a, false)),
    scalar("repeat(text, int8) text", |c, a| {
        repeated(c, a[0].str(), a[1].int())
    }),
    scalar("space(int8) text", |c, a| repeated(c, " ", a[0].int())),
    scalar("reverse(text) text", |_, a| {
        reversed(a[0].str()).and_then(Datum::long_text)
    }),
    scalar("replace(text, text, text) text", |c, a| {
        let (text, old, new) = (a[0].str(), a[1].str(), a[2].str());
        if old.is_empty() {
            return Ok(a[0].clone());
        }
        let count = occurrences(text, old)?;
        match fits_packet(c, text.len() - count * old.len() + count * new.len())? {
            true => replaced(text, old, new).and_then(Datum::long_text),
            false => Ok(Datum::Null),
        }
    }),
    scalar("insert(text, int8, int8, text) text", |c, a| {
        let (text, first, count) = (a[0].str(), a[1].int(), a[2].int());
        if !(1..=length(text)).contains(&first) {
            return Ok(a[0].clone());
        }
        let after = if count < 0 {
            ""
        } else {
            skip(skip(text, first - 1), count)
        };
        let parts = [take(text, first - 1), a[3].str(), after];
        within_packet(c, parts.iter().map(|part| part.len()).sum(), || {
            parts.concat()
        })
    }),
    scalar("_locate(text, text, int8?) int8", |_, a| {
        let (text, first) = (a[1].str(), a.get(2).map_or(1, Datum::int));
        if !(1..=length(text) + 1).contains(&first) {
            return Ok(Datum::Int(0));
        }
        let rest = skip(text, first - 1);
        Ok(Datum::Int(
            chunked::find(rest.as_bytes(), a[0].bytes())?
                .map_or(0, |at| first + length(&rest[..at])),
        ))
    }),
    scalar("_find_in_set(text, text) int8", |_, a| {
        for (at, item) in chunked::split(a[1].str(), ",").enumerate() {
            if item? == a[0].str() && !a[1].str().is_empty() {
                return Ok(Datum::count(at + 1));
            }
        }
        Ok(Datum::Int(0))
    }),
    scalar("_field(any, any...) int8 nulls", |_, a| {
        let found = a[1..]
            .iter()
            .position(|item| *item == a[0] && !item.is_null());
        Ok(Datum::count(found.map_or(0, |at| at + 1)))
    }),
    scalar("_order(any, any) int8", |_, a| {
        Ok(Datum::Int(a[0].cmp(&a[1]) as i64))
    }),
    scalar("_greatest(any...) any", |_, a| {
        Ok(a.iter().max().cloned().unwrap_or_default())
    }),
    scalar("_least(any...) any", |_, a| {
        Ok(a.iter().min().cloned().unwrap_or_default())
    }),
    scalar("elt(int8, text...) text nulls", |_, a| {
        let position = a[0]
            .non_null()
            .and_then(|at| usize::try_from(at.int()).ok());
        Ok(position
            .filter(|at| *at > 0)
            .and_then(|at| a.get(at))
            .cloned()
            .unwrap_or_default())
    }),
    scalar("make_set(any, text...) text nulls", |c, a| {
        let Some(bits) = a[0].non_null() else {
            return Ok(Datum::Null);
        };
        let bits = to_bits(c, bits)?;
        let chosen = (0..u64::BITS)
            .zip(&a[1..])
            .filter(|(at, _)| bits >> *at & 1 == 1);
        joined(
            c,
            &Vec::from_iter(chosen.map(|(_, label)| label.clone())),
            ",",
        )
    }),
    scalar("export_set(any, text, text, text?, int8?) text", |c, a| {
        let bits = to_bits(c, &a[0])?;
        let count = a
            .get(4)
            .map_or(64, |count| count.int().cast_unsigned().min(64));
        let labels = (0..count).map(|at| a[if bits >> at & 1 == 1 { 1 } else { 2 }].clone());
        joined(c, &Vec::from_iter(labels), a.get(3).map_or(",", Datum::str))
    }),
    scalar("soundex(text) text", |_, a| soundex(a[0].str())),
    scalar("quote(text) text nulls", |_, a| {
        let Some(text) = a[0].non_null() else {
            return Ok(Datum::text("NULL"));
        };
        check_size(2 * text.str().len())?;
        let mut out = String::from("'");
        for chunk in chunked::text_chunks(text.str()) {
            let chunk = chunk?.replace('\\', "\\\\").replace('\'', "\\'");
            out.push_str(&chunk.replace('\0', "\\0").replace('\x1a', "\\Z"));
        }
        Datum::long_text(out + "'")
    }),
    scalar("format(numeric, int8) text", |_, a| {
        with_commas(a[0].numeric(), a[1].int()).and_then(Datum::long_text)
    }),
    // Unlike a decimal, a float keeps its sign when it is rounded to zero.
    scalar("_format_float(float8, int8) text", |c, a| {
        let size = to_decimal(c, &Datum::Float8(a[0].float().abs()), "DECIMAL")?;
        let sign = if a[0].float().is_sign_negative() {
            "-"
        } else {
            ""
        };
        Ok(Datum::text(format!(
            "{sign}{}",
            with_commas(&size, a[1].int())?
        )))
    }),
];

fn with_commas(number: &Numeric, digits: i64) -> Result<String> {
    let text = number.round(digits.clamp(0, 30))?.to_string();
    let (mut out, whole) = (String::new(), text.find('.').unwrap_or(text.len()));
    for (at, char) in text.char_indices() {
        let starts_group = at < whole && (whole - at) % 3 == 0 && !matches!(&*out, "" | "-");
        out.extend(starts_group.then_some(',').into_iter().chain([char]));
    }
    Ok(out)
}

/// Builds a result of so many bytes, unless it would be too long.
pub(super) fn within_packet(
    c: &Context,
    bytes: usize,
    build: impl FnOnce() -> String,
) -> Result<Datum> {
    Ok(match fits_packet(c, bytes)? {
        true => Datum::text(build()),
        false => Datum::Null,
    })
}

/// Whether a result may have so many bytes. If not, this warns.
fn fits_packet(c: &Context, bytes: usize) -> Result<bool> {
    if bytes <= RESULT_BYTES_MAX {
        return check_size(bytes).map(|()| true);
    }
    let message =
        format!("Result of a function was larger than max_allowed_packet ({RESULT_BYTES_MAX})");
    c.warn(SqlState::PROGRAM_LIMIT_EXCEEDED.error(message).mysql(1301))
        .map(|()| false)
}

pub(super) fn length(text: &str) -> i64 {
    text.chars().count() as i64
}

/// The text without its first characters.
pub(super) fn skip(text: &str, count: i64) -> &str {
    &text[take(text, count).len()..]
}

fn take(text: &str, count: i64) -> &str {
    &text[..chunked::offset(text, count.max(0) as usize)]
}

/// `from_right` finds the separator that has so many others after it.
fn substring_index(
    a: &[Datum],
    from_right: impl Fn(usize) -> Result<Option<usize>>,
) -> Result<Datum> {
    let (text, gap, count) = (a[0].str(), a[1].str(), a[2].int());
    let skipped = (count.unsigned_abs() as usize).saturating_sub(1);
    Datum::long_text(match count {
        _ if count == 0 || gap.is_empty() => "",
        1.. => nth(chunked::matches(text.as_bytes(), gap.as_bytes()), skipped)?
            .map_or(text, |at| &text[..at]),
        _ => from_right(skipped)?.map_or(text, |at| &text[at + gap.len()..]),
    })
}

fn trim(a: &[Datum], from_start: bool, from_end: bool) -> Result<Datum> {
    let (mut text, trimmed) = (a[0].str(), a.get(1).map_or(" ", Datum::str));
    let mut round = 0;
    while !trimmed.is_empty()
        && let Some(rest) = text
            .strip_prefix(trimmed)
            .filter(|_| from_start)
            .or_else(|| text.strip_suffix(trimmed).filter(|_| from_end))
    {
        (text, round) = (rest, round + 1);
        chunked::tick(round)?;
    }
    Datum::long_text(text)
}

fn joined(c: &Context, parts: &[Datum], separator: &str) -> Result<Datum> {
    let parts: Vec<&str> = strings(parts).collect();
    let bytes = parts.iter().map(|part| part.len() + separator.len()).sum();
    within_packet(c, bytes, || parts.join(separator))
}

/// MySQL's variant has no greatest length, and joins equal digits even across a vowel.
fn soundex(text: &str) -> Result<Datum> {
    /// The digits of the letters from A to Z.
    const DIGITS: &[u8; 26] = b"01230120022455012623010202";
    let (mut code, mut last) = (String::new(), b'0');
    for chunk in chunked::text_chunks(text) {
        for letter in chunk?.chars().map(|letter| letter.to_ascii_uppercase()) {
            let digit = match letter {
                'A'..='Z' => DIGITS[letter as usize - 'A' as usize],
                'À'.. => b'0',
                _ => continue,
            };
            if code.is_empty() {
                code.push(letter);
            } else if digit != b'0' && digit != last {
                code.push(char::from(digit));
            } else {
                continue;
            }
            last = digit;
        }
    }
    let width = if code.is_empty() { 0 } else { 4 };
    Ok(Datum::text(format!("{code:0<width$}")))
}

fn repeated(c: &Context, text: &str, count: i64) -> Result<Datum> {
    let count = if text.is_empty() {
        0
    } else {
        count.max(0) as usize
    };
    match fits_packet(c, text.len().saturating_mul(count))? {
        true => chunked::repeat(text, count).map(Datum::Text),
        false => Ok(Datum::Null),
    }
}

fn padded(c: &Context, a: &[Datum], is_left: bool) -> Result<Datum> {
    let (text, wanted, filler) = (a[0].str(), a[1].int(), a[2].str());
    match wanted.saturating_sub(length(text)) {
        _ if wanted < 0 => Ok(Datum::Null),
        ..=0 => Ok(Datum::text(take(text, wanted))),
        _ if filler.is_empty() => Ok(Datum::text("")),
        missing => within_packet(c, wanted as usize, || {
            let filler: String = filler.chars().cycle().take(missing as usize).collect();
            if is_left {
                filler + text
            } else {
                [text, &filler].concat()
            }
        }),
    }
}
