//! The text of switches, durations and sizes.

/// Units with their sizes in the smallest one, largest first.
pub(super) type Units = [(&'static str, u64); 5];
pub(super) const MILLISECONDS: Units = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("min", 60_000),
    ("s", 1000),
    ("ms", 1),
];
pub(super) const BYTES: Units = [
    ("TB", 1 << 40),
    ("GB", 1 << 30),
    ("MB", 1 << 20),
    ("kB", 1 << 10),
    ("B", 1),
];

pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text {
        "on" | "true" | "t" | "yes" | "y" | "1" => Some(true),
        "off" | "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// A duration or a size as a bare number of this unit. Without a unit, the text stays as it is.
pub fn in_unit(text: String, unit: &str) -> String {
    let number = [MILLISECONDS, BYTES].into_iter().find_map(|units| {
        let (_, size) = units.into_iter().find(|(name, _)| *name == unit)?;
        Some(parse_quantity(&text, units, size)? / size)
    });
    number.map_or(text, |number| number.to_string())
}

/// Reads a number with an optional unit. `bare` is the size of the unit that applies without one.
pub(super) fn parse_quantity(text: &str, units: Units, bare: u64) -> Option<u64> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let size = match unit {
        "" => bare,
        _ => units.iter().find(|(name, _)| *name == unit)?.1,
    };
    let quantity = number.trim().parse::<f64>().ok()? * size as f64;
    (0.0..1e18)
        .contains(&quantity)
        .then(|| quantity.round() as u64)
}

/// Writes a quantity in the largest unit that divides it.
pub(super) fn format_quantity(quantity: u64, units: Units) -> String {
    match units
        .iter()
        .find(|(_, size)| quantity > 0 && quantity.is_multiple_of(*size))
    {
        Some((name, size)) => format!("{}{name}", quantity / size),
        None => "0".to_owned(),
    }
}
