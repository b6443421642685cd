//! How a column spells its values.

use crate::cells::{Cell, Form};

/// The spellings of null in columns that do not hold text, in any letter case.
const NULLS: [&str; 8] = ["na", "n/a", "#n/a", "<na>", "nat", "null", "none", "\\n"];
const TRUES: [&str; 6] = ["true", "t", "1", "yes", "y", "on"];
const FALSES: [&str; 6] = ["false", "f", "0", "no", "n", "off"];

/// The decimal mark of numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mark {
    /// Not known yet.
    Unsettled,
    /// `1,234.5`.
    Point,
    /// `1.234,5`.
    Comma,
    /// A point, and no digit groups, as in JSON.
    Plain,
}

/// The layout of dates. Dates that begin with the year or name their month need none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dates {
    /// Not known yet.
    Unsettled,
    /// `31/12/2024`.
    DayFirst,
    /// `12/31/2024`.
    MonthFirst,
    /// A `strftime` pattern.
    Pattern(String),
}

/// Why a field has no value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Miss {
    /// The text is not a value of the type.
    Invalid,
    /// The value depends on a decimal mark or a date order that is not known yet.
    Unsettled,
    /// The number has more decimal places than the column.
    Scale,
    /// The number is too large for the column.
    Range,
    /// The integer is not exactly a value of the float column.
    Rounded,
    /// The time has digits beyond microseconds.
    Nanoseconds,
    /// The timestamp lacks the zone offset that the column needs.
    NoZone,
    /// The timestamp has a zone offset, and the column has none.
    Zone,
    /// The bytes are not UTF-8.
    Encoding,
}

/// How a column spells its values. A list that is `None` stands for the usual spellings.
#[derive(Clone, Debug)]
pub struct Style {
    /// The decimal mark.
    pub mark: Mark,
    /// The layout of dates.
    pub dates: Dates,
    /// The spellings of null. These also apply to text.
    pub nulls: Option<Vec<String>>,
    /// The spellings of true.
    pub trues: Option<Vec<String>>,
    /// The spellings of false.
    pub falses: Option<Vec<String>>,
    /// Whether spaces around unquoted text are removed.
    pub trims: bool,
}

impl Style {
    /// The value of a field in a column of text or bytes, or `None` for null.
    #[inline]
    pub(crate) fn text<'a>(&self, cell: Cell<'a>, nullable: bool) -> Option<&'a [u8]> {
        let bytes = match cell.form {
            Form::Null => return None,
            Form::Bare if self.trims => cell.bytes.trim_ascii(),
            _ => cell.bytes,
        };
        let is_null = match &self.nulls {
            _ if bytes.is_empty() && !nullable => false,
            Some(nulls) => nulls.iter().any(|null| null.as_bytes() == bytes),
            None => bytes.is_empty() && cell.form == Form::Bare,
        };
        (!is_null).then_some(bytes)
    }

    /// The value of a field in a column of any other type, or `None` for null.
    #[inline]
    pub(crate) fn value<T>(
        &self,
        cell: Cell<'_>,
        parse: impl FnOnce(&str) -> Result<T, Miss>,
    ) -> Result<Option<T>, Miss> {
        let text = cell.text.ok_or(Miss::Encoding)?;
        let text = match cell.bytes {
            [b'!'..=b'~', .., b'!'..=b'~'] => text,
            _ => text.trim(),
        };
        let is_listed = |nulls: &Vec<String>| nulls.iter().any(|null| null == text);
        if text.is_empty() || self.nulls.as_ref().is_some_and(is_listed) {
            return Ok(None);
        }
        match parse(text) {
            Err(_) if self.nulls.is_none() && is_among(text, &NULLS) => Ok(None),
            parsed => parsed.map(Some),
        }
    }

    pub(crate) fn boolean(&self, text: &str) -> Result<bool, Miss> {
        let is_listed =
            |words: &Option<Vec<String>>| words.as_ref().is_some_and(|it| is_among(text, it));
        match () {
            () if is_listed(&self.trues) => Ok(true),
            () if is_listed(&self.falses) => Ok(false),
            () if self.trues.is_none() && is_among(text, &TRUES) => Ok(true),
            () if self.falses.is_none() && is_among(text, &FALSES) => Ok(false),
            () => Err(Miss::Invalid),
        }
    }
}

pub(crate) fn is_among(text: &str, words: &[impl AsRef<str>]) -> bool {
    (words.iter()).any(|word| word.as_ref().eq_ignore_ascii_case(text))
}
