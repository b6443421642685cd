//! The fields to which an interval can be restricted, as in `INTERVAL '1:30' MINUTE TO SECOND`.

/// Each range with its bits in PostgreSQL's `atttypmod`.
const RANGES: [(&str, u16); 14] = [
    ("", 0x7fff),
    ("year", 0x4),
    ("month", 0x2),
    ("day", 0x8),
    ("hour", 0x400),
    ("minute", 0x800),
    ("second", 0x1000),
    ("year to month", 0x6),
    ("day to hour", 0x408),
    ("day to minute", 0xc08),
    ("day to second", 0x1c08),
    ("hour to minute", 0xc00),
    ("hour to second", 0x1c00),
    ("minute to second", 0x1800),
];

/// A range of an interval's fields. The default has all of them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct IntervalFields(u8);

impl IntervalFields {
    /// The range with a name such as `day to second`.
    pub fn named(name: &str) -> Option<IntervalFields> {
        let at = RANGES
            .iter()
            .position(|of| of.0.eq_ignore_ascii_case(name))?;
        Some(IntervalFields(at as u8))
    }

    /// Its name in lower case.
    pub fn name(self) -> &'static str {
        RANGES[usize::from(self.0)].0
    }

    /// Its bits in a type modifier.
    pub fn bits(self) -> i64 {
        RANGES[usize::from(self.0)].1.into()
    }

    pub(crate) fn with_bits(bits: i64) -> Option<IntervalFields> {
        (0..RANGES.len() as u8)
            .map(IntervalFields)
            .find(|of| of.bits() == bits)
    }
}
