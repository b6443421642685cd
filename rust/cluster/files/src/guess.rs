//! Infers from a column's fields its type, its decimal mark and its date order.

use aurora_page::{DECIMAL_PRECISION_MAX, DataType};

use crate::cells::Cells;
use crate::moment::{moment, time, with_short_year};
use crate::number;
use crate::style::{Dates, Mark, Miss, Style, is_among};

/// The precision of an inferred decimal whose values allow it. Such values fit in 64 bits.
const NARROW_PRECISION: usize = 18;
/// Numbers with more decimal places than this were most likely printed from floats.
const DECIMAL_PLACES_MAX: usize = 9;

/// A way to write numbers or dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Convention {
    /// A decimal point.
    Point,
    /// A decimal comma.
    Comma,
    /// The day before the month.
    DayFirst,
    /// The month before the day.
    MonthFirst,
}

/// The convention of the first field in a column that can be read in only one way.
pub fn convention(cells: &Cells, column: usize, of_dates: bool) -> Option<Convention> {
    let mut texts = (cells.column(column)).filter_map(|cell| cell.text);
    texts.find_map(|text| {
        let text = text.trim();
        let readings = match of_dates {
            true => [
                (Convention::DayFirst, moment(text, &Dates::DayFirst).is_ok()),
                (
                    Convention::MonthFirst,
                    moment(text, &Dates::MonthFirst).is_ok(),
                ),
            ],
            false if !text.contains(['.', ',']) => return None,
            false => [
                (
                    Convention::Point,
                    number::plain(text, Mark::Point).is_some(),
                ),
                (
                    Convention::Comma,
                    number::plain(text, Mark::Comma).is_some(),
                ),
            ],
        };
        match readings {
            [(only, true), (_, false)] | [(_, false), (only, true)] => Some(only),
            _ => None,
        }
    })
}

/// The types that hold every field seen so far without changing it. Each field rules some out.
pub struct Guess {
    style: Style,
    has_fields: bool,
    has_values: bool,
    booleans: Option<Booleans>,
    numbers: Vec<Numbers>,
    moments: Vec<(Dates, Option<DataType>)>,
    /// Whether only dates in ISO 8601 count. The JSON string "1.2.2024" may be a version.
    needs_iso_dates: bool,
    may_be_time: bool,
}

impl Guess {
    /// Starts with every type. `marks` are the decimal marks to consider, the preferred one first.
    /// Without any, the fields are known to be strings, and are neither numbers nor booleans.
    pub fn new(style: Style, marks: &[Mark]) -> Guess {
        let moments = match &style.dates {
            Dates::Unsettled => vec![(Dates::DayFirst, None), (Dates::MonthFirst, None)],
            given => vec![(given.clone(), None)],
        };
        Guess {
            needs_iso_dates: marks.is_empty() && style.dates == Dates::Unsettled,
            style,
            has_fields: false,
            has_values: false,
            booleans: (!marks.is_empty()).then(Booleans::default),
            numbers: marks.iter().map(|mark| Numbers::new(*mark)).collect(),
            moments,
            may_be_time: true,
        }
    }

    /// Takes a column of cells into account.
    pub fn observe(&mut self, cells: &Cells, column: usize) {
        for cell in cells.column(column) {
            if self.is_text() {
                return;
            }
            self.has_fields |= !cell.bytes.is_empty();
            // A parser that always fails leaves exactly the nulls without an error.
            if self
                .style
                .value::<()>(cell, |_| Err(Miss::Invalid))
                .is_err()
            {
                self.observe_value(String::from_utf8_lossy(cell.bytes).trim());
            }
        }
    }

    /// The narrowest fitting type, or `None` if every field was empty.
    pub fn data_type(&self) -> Option<DataType> {
        if !self.has_values {
            return self.has_fields.then_some(DataType::Text);
        }
        let moment = self.moments.first().and_then(|(_, data_type)| *data_type);
        let boolean = self.booleans.filter(|seen| seen.is_convincing());
        let found = (boolean.map(|_| DataType::Bool).or(moment))
            .or_else(|| self.number_type())
            .or(self.may_be_time.then_some(DataType::Time));
        Some(found.unwrap_or(DataType::Text))
    }

    /// The decimal mark of a column of numbers, if only one is possible.
    pub fn mark(&self) -> Option<Mark> {
        match &self.numbers[..] {
            [only] => only.data_type().map(|_| only.mark),
            _ => None,
        }
    }

    /// Reads the numbers with this decimal mark, if they can be read so.
    pub fn prefer(&mut self, mark: Mark) {
        if self
            .numbers
            .iter()
            .any(|it| it.mark == mark && it.data_type().is_some())
        {
            self.numbers.retain(|it| it.mark == mark);
        }
    }

    /// `1,234` may still turn out to have a decimal comma, so a type that holds both readings comes first.
    fn number_type(&self) -> Option<DataType> {
        let readings = self.numbers.iter();
        let typed = readings.filter_map(|it| Some((it.are_grouped_integers(), it.data_type()?)));
        typed
            .min_by_key(|(are_grouped, _)| *are_grouped)
            .map(|(_, data_type)| data_type)
    }

    fn is_text(&self) -> bool {
        self.booleans.is_none()
            && self.numbers.is_empty()
            && self.moments.is_empty()
            && !self.may_be_time
    }

    fn observe_value(&mut self, text: &str) {
        self.has_values = true;
        self.booleans = self.booleans.and_then(|seen| seen.with(text, &self.style));
        self.numbers.retain_mut(|seen| seen.observe(text).is_some());
        if self.needs_iso_dates
            && !matches!(
                text.as_bytes(),
                [b'0'..=b'9', _, _, b'0'..=b'9', b'-', _, _, b'-', _, _, ..]
            )
        {
            self.moments.clear();
        }
        self.moments.retain_mut(|(dates, seen)| {
            *seen = moment_type(text, dates, &self.style.dates, *seen);
            seen.is_some()
        });
        // Without seconds, 12:30 may as well be a score or a duration.
        self.may_be_time = self.may_be_time && text.matches(':').count() == 2 && time(text).is_ok();
    }
}

/// The type that holds this date or timestamp and those `seen` before it. `given` is the caller's layout.
fn moment_type(
    text: &str,
    dates: &Dates,
    given: &Dates,
    seen: Option<DataType>,
) -> Option<DataType> {
    let is_compact =
        matches!(dates, Dates::Pattern(pattern) if pattern.split('%').all(|part| part.len() <= 1));
    if !is_compact && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    // A caller who gives an order expects dates. The load then asks for a pattern, where text would hide the fault.
    let moment = (moment(text, dates).ok()).or_else(|| with_short_year(text, given))?;
    let zoned = moment.offset_s.is_some();
    let own = moment
        .time_us
        .map_or(DataType::Date, |_| DataType::Timestamp { zoned });
    let naive = DataType::Timestamp { zoned: false };
    match seen.unwrap_or(own) {
        seen if seen == own => Some(own),
        DataType::Date if own == naive => Some(naive),
        seen => (seen == naive && own == DataType::Date).then_some(naive),
    }
}

/// Which spellings of booleans a column has. Words such as `no` and `y` have other meanings too,
/// so they stay text.
#[derive(Clone, Copy, Default)]
struct Booleans {
    has_word: bool,
    has_t: bool,
    has_f: bool,
}

impl Booleans {
    fn with(mut self, text: &str, style: &Style) -> Option<Booleans> {
        let mut listed = [&style.trues, &style.falses].into_iter().flatten();
        match text {
            _ if listed.any(|words| is_among(text, words)) => self.has_word = true,
            _ if is_among(text, &["true", "false"]) => self.has_word = true,
            "t" => self.has_t = true,
            "f" => self.has_f = true,
            _ => return None,
        }
        style.boolean(text).ok().map(|_| self)
    }

    fn is_convincing(self) -> bool {
        self.has_word || (self.has_t && self.has_f)
    }
}

/// What the numbers of a column need, if they are written with one decimal mark.
struct Numbers {
    mark: Mark,
    whole_digits: usize,
    places: usize,
    has_groups: bool,
    /// Whether some groups cannot be those of a telephone number or an IP address.
    has_thousands: bool,
    has_exponent: bool,
    has_digits: bool,
    are_finite: bool,
    fit_int64: bool,
    fit_float64: bool,
}

impl Numbers {
    fn new(mark: Mark) -> Numbers {
        Numbers {
            mark,
            whole_digits: 0,
            places: 0,
            has_groups: false,
            has_thousands: false,
            has_exponent: false,
            has_digits: false,
            are_finite: true,
            fit_int64: true,
            fit_float64: true,
        }
    }

    /// Returns `None` if the text is no number, or if it is a code that only looks like one.
    fn observe(&mut self, text: &str) -> Option<()> {
        if is_among(text, &["nan", "inf", "-inf", "infinity", "-infinity"]) {
            (self.are_finite, self.fit_int64) = (false, false);
            return Some(());
        }
        let plain = number::plain(text, self.mark)?;
        let unsigned = plain.strip_prefix('-').unwrap_or(&plain);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, ""));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        // 007, +4930123, 12. and 12E3 would lose characters that matter in a code.
        let is_code = (whole.len() > 1 && whole.starts_with('0'))
            || (whole.starts_with('+') && fraction.is_empty())
            || mantissa.ends_with('.')
            || (fraction.is_empty() && exponent.starts_with(|it: char| it.is_ascii_digit()));
        if is_code {
            return None;
        }
        let shift = match exponent {
            "" => 0,
            _ => isize::from(exponent.parse::<i16>().ok()?),
        };
        let whole = whole.trim_start_matches(['+', '0']);
        self.whole_digits = self
            .whole_digits
            .max(whole.len().saturating_add_signed(shift));
        self.places = self
            .places
            .max(fraction.len().saturating_add_signed(-shift));
        self.has_digits = true;
        if plain.len() != text.len() {
            self.has_groups = true;
            self.has_thousands |= !text.contains(' ') && !is_ip_address(text);
        }
        self.has_exponent |= !exponent.is_empty();
        self.fit_int64 = self.fit_int64 && plain.parse::<i64>().is_ok();
        self.fit_float64 = self.fit_float64 && survives_float(&plain, whole, fraction);
        Some(())
    }

    fn are_grouped_integers(&self) -> bool {
        self.has_groups && self.places == 0
    }

    fn data_type(&self) -> Option<DataType> {
        if !self.has_digits || (self.are_grouped_integers() && !self.has_thousands) {
            return None;
        }
        if self.fit_int64 {
            return Some(DataType::Int64);
        }
        let digits = self.whole_digits + self.places;
        let fit_decimal = self.are_finite && digits <= usize::from(DECIMAL_PRECISION_MAX);
        let were_floats = self.has_exponent || !self.are_finite || self.places > DECIMAL_PLACES_MAX;
        if were_floats && self.fit_float64 {
            return Some(DataType::Float64);
        }
        fit_decimal.then_some(DataType::Decimal {
            precision: match digits <= NARROW_PRECISION {
                true => NARROW_PRECISION as u8,
                false => DECIMAL_PRECISION_MAX,
            },
            scale: self.places as u8,
        })
    }
}

fn is_ip_address(text: &str) -> bool {
    text.split('.').count() == 4 && text.split('.').all(|part| part.parse::<u8>().is_ok())
}

/// Whether the nearest float has all the digits that were written.
fn survives_float(plain: &str, whole: &str, fraction: &str) -> bool {
    let digits = || (whole.bytes().chain(fraction.bytes())).skip_while(|digit| *digit == b'0');
    let (count, value) = (digits().count(), plain.parse::<f64>().unwrap_or(f64::NAN));
    match count {
        0 => true,
        _ if !value.is_normal() => false,
        _ if count <= f64::DIGITS as usize => true,
        41.. => false,
        _ => {
            let printed = [format!("{value:e}"), format!("{value:.*e}", count - 1)];
            printed.iter().any(|printed| {
                let mantissa = printed.bytes().take_while(|byte| *byte != b'e');
                mantissa.filter(u8::is_ascii_digit).eq(digits())
            })
        }
    }
}
