//! The text of switches, durations, sizes and `DateStyle`.

use aurora_datum::{DateFormat, DateOrder, Styles};
use aurora_sql_syntax::split_names;

/// Units with their sizes in the smallest one, largest first.
type Units = &'static [(&'static str, u64)];
const DURATIONS: Units = &[
    ("d", 86_400_000_000),
    ("h", 3_600_000_000),
    ("min", 60_000_000),
    ("s", 1_000_000),
    ("ms", 1000),
    ("us", 1),
];
const SIZES: Units = &[
    ("TB", 1 << 40),
    ("GB", 1 << 30),
    ("MB", 1 << 20),
    ("kB", 1 << 10),
    ("B", 1),
];

pub(super) fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Reads a switch in lower case. Any prefix of a word will do, if it is not ambiguous.
pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    let abbreviates = |words: [&str; 4]| words.iter().any(|word| word.starts_with(text));
    let is_on = abbreviates(["on", "true", "yes", "1"]);
    (is_on != abbreviates(["off", "false", "no", "0"])).then_some(is_on)
}

fn size_among(units: Units, unit: &str) -> Option<f64> {
    units.iter().find(|of| of.0 == unit).map(|of| of.1 as f64)
}

/// The units to which a setting's own converts, and its size.
fn family(unit: &str) -> Option<(Units, f64)> {
    match unit {
        "8kB" => Some((SIZES, 8192.0)),
        _ => [DURATIONS, SIZES]
            .into_iter()
            .find_map(|units| Some((units, size_among(units, unit)?))),
    }
}

/// Reads a number with an optional unit, as a count of `unit`.
pub fn parse_number(text: &str, unit: &str) -> Option<f64> {
    let text = text.trim();
    let (digits, written) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let number = digits.trim().parse::<f64>().ok()?;
    if written.is_empty() {
        return Some(number);
    }
    let (units, size) = family(unit)?;
    Some(number * size_among(units, written)? / size)
}

/// Writes a count of `unit` in the largest unit that divides it.
pub(super) fn format_number(number: f64, unit: &str) -> String {
    let with_unit = family(unit)
        .filter(|_| number > 0.0)
        .and_then(|(units, size)| {
            let smallest = (number * size).round() as u64;
            let (name, size) = units.iter().find(|of| smallest.is_multiple_of(of.1))?;
            Some(format!("{}{name}", smallest / size))
        });
    with_unit.unwrap_or_else(|| number.to_string())
}

/// The styles after `SET DateStyle`. What the text leaves out stays as it is.
pub(super) fn with_date_style(old: Styles, text: &str) -> Option<Styles> {
    let (mut formats, mut orders, mut rest) = (Vec::new(), Vec::new(), old);
    for word in split_names(text, ',')? {
        match &*word.to_ascii_lowercase() {
            "iso" => formats.push(DateFormat::Iso),
            "sql" => formats.push(DateFormat::Sql),
            "postgres" | "postgresql" => formats.push(DateFormat::Postgres),
            "german" => {
                formats.push(DateFormat::German);
                rest.date_order = DateOrder::Dmy;
            }
            "ymd" => orders.push(DateOrder::Ymd),
            "dmy" | "euro" | "european" => orders.push(DateOrder::Dmy),
            "mdy" | "us" | "noneuro" | "noneuropean" => orders.push(DateOrder::Mdy),
            "default" => rest = Styles::default(),
            _ => return None,
        }
    }
    formats.dedup();
    orders.dedup();
    (formats.len() < 2 && orders.len() < 2).then(|| Styles {
        date_format: formats.pop().unwrap_or(rest.date_format),
        date_order: orders.pop().unwrap_or(rest.date_order),
        ..old
    })
}

pub(super) fn format_date_style(styles: Styles) -> String {
    let format = match styles.date_format {
        DateFormat::Iso => "ISO",
        DateFormat::Sql => "SQL",
        DateFormat::Postgres => "Postgres",
        DateFormat::German => "German",
    };
    let order = match styles.date_order {
        DateOrder::Mdy => "MDY",
        DateOrder::Dmy => "DMY",
        DateOrder::Ymd => "YMD",
    };
    format!("{format}, {order}")
}
