//! The functions through which a plan follows MySQL's collations and character sets.
//!
//! An argument names an [`Order`] by its number, and a character set by its name.

use std::borrow::Cow;
use std::sync::LazyLock;

use aurora_datum::{Context, Datum, Error, Function, Result, SqlState, interrupt};
use aurora_scan::collation::{Order, icu};
use aurora_sql_catalog::mysql::Charset;
use icu_collator::CollationKeySink;
use rustc_hash::FxHashMap;

/// The collator works through so many bytes between two checks for an interrupt.
const LONG_BYTES: usize = 256 << 10;

/// Stored expressions name these functions.
pub(crate) static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("collation_key(any, int8) bytea", key),
        ("spelled_as(text, text, int8) text", spelled_as),
        ("collated_extreme(bool, int8, text...) text", extreme),
        ("collated_like(text, text, int8) bool", like),
        ("charset_bytes(text, text) bytea", |_, a| {
            Ok(Datum::Bytes(
                charset(&a[1]).encode(text(&a[0])).into_owned().into(),
            ))
        }),
        ("in_charset(any, text, text) text", in_charset),
        (
            "spelled_as_labels(text, int8, text...) text",
            spelled_as_labels,
        ),
        ("collated_locate(text, text, int8, int8, bool) int8", locate),
        ("collated_find_in_set(text, text, int8) int8", find_in_set),
    ])
});

/// Gives the bytes by which a text compares. Indexes on such columns hold them.
pub(crate) fn key_function() -> &'static Function {
    &FUNCTIONS[0]
}

/// Replaces each character of a text by the first one of a pattern that equals it. A search by code points then ignores
/// case and accents.
pub fn spelling_function() -> &'static Function {
    &FUNCTIONS[1]
}

/// Replaces each member of a `SET` by the label that equals it.
pub fn labels_function() -> &'static Function {
    &FUNCTIONS[6]
}

/// Gives the greatest of some texts, or after `false` the least.
pub fn extreme_function() -> &'static Function {
    &FUNCTIONS[2]
}

/// `LIKE` on a text and a pattern.
pub fn like_function() -> &'static Function {
    &FUNCTIONS[3]
}

/// Gives the bytes that a text has in a character set.
pub fn encode_function() -> &'static Function {
    &FUNCTIONS[4]
}

/// Converts a text or bytes to a text in a character set. The last argument names the column that is to store it, if
/// there is one.
pub fn convert_function() -> &'static Function {
    &FUNCTIONS[5]
}

/// `LOCATE` on what is searched for, a text, an order, the first position, and whether lengths count in bytes.
pub fn locate_function() -> &'static Function {
    &FUNCTIONS[7]
}

/// `FIND_IN_SET` on a member, a list and an order.
pub fn find_in_set_function() -> &'static Function {
    &FUNCTIONS[8]
}

fn order(number: &Datum) -> Result<Order> {
    let found = match number {
        Datum::Int(number) => Order::numbered((*number).into()),
        _ => None,
    };
    found.ok_or_else(|| Error::unsupported("a collation of a newer release"))
}

fn charset(name: &Datum) -> Charset {
    Charset::named(text(name)).unwrap_or(Charset::Utf8mb4)
}

fn text(value: &Datum) -> &str {
    match value {
        Datum::Text(text) => text,
        Datum::Char(text) => text.trim_end_matches(' '),
        _ => "",
    }
}

/// Collects an ICU sort key, and lets a timeout stop the collator.
pub(crate) struct WatchedKey(pub Vec<u8>);

impl CollationKeySink for WatchedKey {
    type Error = Error;
    type State = ();
    type Output = Vec<u8>;

    fn write(&mut self, _: &mut (), bytes: &[u8]) -> Result<()> {
        let before = self.0.len();
        self.0.extend_from_slice(bytes);
        match before / LONG_BYTES == self.0.len() / LONG_BYTES {
            true => Ok(()),
            false => interrupt::spend(LONG_BYTES),
        }
    }

    fn finish(&mut self, _: ()) -> Result<Vec<u8>> {
        Ok(std::mem::take(&mut self.0))
    }
}

/// As [`Order::key`], but a timeout can stop it.
pub fn key_of(value: &Datum, order: Order) -> Result<Vec<u8>> {
    match text(value) {
        short if short.len() < LONG_BYTES => Ok(order.key(short)),
        long if order == Order::ICU => icu::write_key(long, &mut WatchedKey(Vec::new())),
        long => {
            aurora_memory::reserve(long.len())?;
            interrupt::spend(long.len()).map(|()| order.key(long))
        }
    }
}

fn key(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Datum::Bytes(key_of(&a[0], order(&a[1])?)?.into()))
}

fn like(_: &Context, a: &[Datum]) -> Result<Datum> {
    let mut spent = interrupt::spend(text(&a[0]).len());
    let found = order(&a[2])?.like(text(&a[0]), text(&a[1]), &mut |steps| {
        if spent.is_ok() {
            spent = interrupt::spend(steps);
        }
        spent.is_ok()
    });
    spent.map(|()| Datum::Bool(found == Some(true)))
}

fn in_charset(context: &Context, a: &[Datum]) -> Result<Datum> {
    let (charset, column) = (charset(&a[1]), text(&a[2]));
    let warn = |number, message: String| {
        context.warn(Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message).mysql(number))
    };
    if let Datum::Bytes(bytes) = &a[0] {
        return match charset.decode(bytes) {
            Some(text) => Ok(Datum::text(&*text)),
            None => warn(1300, format!("Invalid {} character string", charset.name()))
                .map(|()| Datum::Null),
        };
    }
    let text = text(&a[0]);
    let Cow::Owned(restricted) = charset.restrict(text) else {
        return Ok(a[0].clone());
    };
    if !column.is_empty() {
        let rest = text.trim_start_matches(|char| charset.has(char));
        let shown = String::from_iter(rest.bytes().take(6).map(|byte| format!("\\x{byte:02X}")));
        warn(
            1366,
            format!("Incorrect string value: '{shown}' for column '{column}'"),
        )?;
    }
    Ok(Datum::text(restricted))
}

fn spelled_as(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (text, pattern) = (text(&a[0]), text(&a[1]));
    let order = order(&a[2])?;
    if text.is_ascii() && pattern.is_ascii() {
        return Ok(Datum::text(text.to_ascii_lowercase()));
    }
    // ASCII keeps the spelling that it gets above, and a wildcard stands only for itself.
    let is_wildcard = |char: char| matches!(char, '%' | '_' | '\\');
    let key = |char: char| interrupt::spend(32).map(|()| order.key(char.encode_utf8(&mut [0; 4])));
    let mut spellings = FxHashMap::default();
    for char in pattern.chars().filter(|char| !is_wildcard(*char)) {
        spellings
            .entry(key(char)?)
            .or_insert(char.to_ascii_lowercase());
    }
    let spell = |char: char| match char.is_ascii() && !char.is_ascii_alphanumeric() {
        true => Ok(char),
        false => Ok(spellings.get(&key(char)?).copied().unwrap_or(char)),
    };
    text.chars()
        .map(spell)
        .collect::<Result<String>>()
        .map(Datum::text)
}

/// Tests whether texts equal one text. Trailing spaces count in every collation.
fn equality_with(wanted: &str, order: Order) -> impl Fn(&str) -> Result<bool> + '_ {
    let key = move |text: &str| order.key(&format!("{text}0"));
    let (is_plain, own) = (wanted.is_ascii(), std::cell::OnceCell::new());
    move |other| {
        interrupt::spend(1 + other.len())?;
        if is_plain && other.is_ascii() {
            let is_alike = other.eq_ignore_ascii_case(wanted);
            // In Turkish, `I` is not the capital of `i`.
            if !is_alike || other == wanted {
                return Ok(is_alike);
            }
        }
        interrupt::spend(32 * (1 + other.len()))?;
        Ok(*own.get_or_init(|| key(wanted)) == key(other))
    }
}

/// MySQL compares only those parts of the text that are as long as what is searched for.
fn locate(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (wanted, text) = (text(&a[0]), text(&a[1]));
    let Datum::Int(first @ 1..) = a[3] else {
        return Ok(Datum::Int(0));
    };
    let (is_wanted, chars) = (equality_with(wanted, order(&a[2])?), wanted.chars().count());
    let starts = text.char_indices().map(|(at, _)| at).chain([text.len()]);
    for (position, start) in (1..).zip(starts).skip(first as usize - 1) {
        let rest = &text[start..];
        let bytes = match a[4] {
            Datum::Bool(true) => wanted.len(),
            _ => rest.chars().take(chars).map(char::len_utf8).sum(),
        };
        if rest.get(..bytes).map_or(Ok(false), &is_wanted)? {
            return Ok(Datum::Int(position));
        }
    }
    Ok(Datum::Int(0))
}

fn find_in_set(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (is_wanted, list) = (equality_with(text(&a[0]), order(&a[2])?), text(&a[1]));
    for (position, member) in (1..).zip(list.split(',')) {
        if !list.is_empty() && is_wanted(member)? {
            return Ok(Datum::Int(position));
        }
    }
    Ok(Datum::Int(0))
}

fn spelled_as_labels(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (order, labels) = (order(&a[1])?, a[2..].iter().map(text));
    let keys = Vec::from_iter(labels.map(|label| (order.key(label), label)));
    let mut members = Vec::new();
    for member in text(&a[0]).trim_end_matches(' ').split(',') {
        interrupt::spend(32 + member.len())?;
        let key = order.key(member);
        members.push(
            keys.iter()
                .find(|(own, _)| *own == key)
                .map_or(member, |(_, label)| *label),
        );
    }
    Ok(Datum::text(members.join(",")))
}

fn extreme(_: &Context, a: &[Datum]) -> Result<Datum> {
    let order = order(&a[1])?;
    let keys = a[2..]
        .iter()
        .map(|text| key_of(text, order))
        .collect::<Result<Vec<_>>>()?;
    let texts = keys.iter().zip(&a[2..]);
    let best = if a[0] == Datum::Bool(true) {
        texts.max_by_key(|(key, _)| *key)
    } else {
        texts.min_by_key(|(key, _)| *key)
    };
    Ok(best.map(|(_, text)| text.clone()).unwrap_or_default())
}
