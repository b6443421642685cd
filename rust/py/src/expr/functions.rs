//! The functions of expressions, in the two groups that Polars has: `col("name").str` and `col("day").dt`.

use aurora_scan::expr::{Expr as Tree, Function, Rewrite};
use pyo3::prelude::*;

use crate::expr::expression::{Expr, check_constant};

/// String functions: `col("name").str.starts_with("A")`.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct TextFunctions(pub Py<Expr>);

#[pymethods]
impl TextFunctions {
    /// The string in lower case.
    fn to_lowercase(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Lower)
    }

    /// The string in upper case.
    fn to_uppercase(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Upper)
    }

    /// The length in characters.
    fn len_chars(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Length)
    }

    /// The length in UTF-8 bytes.
    fn len_bytes(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::LengthBytes)
    }

    /// `length` characters from `offset`, or all the rest. A negative `offset` counts from the end.
    #[pyo3(signature = (offset, length=None))]
    fn slice(
        &self,
        offset: &Bound<'_, PyAny>,
        length: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Expr> {
        let others: Vec<_> = [offset].into_iter().chain(length).collect();
        self.0.get().call_with(Function::Slice, &others)
    }

    /// Removes whitespace, or the given characters, from both ends.
    #[pyo3(signature = (characters=None))]
    fn strip_chars(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::Trim, characters)
    }

    /// Removes whitespace, or the given characters, from the start.
    #[pyo3(signature = (characters=None))]
    fn strip_chars_start(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::TrimStart, characters)
    }

    /// Removes whitespace, or the given characters, from the end.
    #[pyo3(signature = (characters=None))]
    fn strip_chars_end(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::TrimEnd, characters)
    }

    /// Removes a prefix, if present.
    fn strip_prefix(&self, prefix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StripPrefix, &[prefix])
    }

    /// Removes a suffix, if present.
    fn strip_suffix(&self, suffix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StripSuffix, &[suffix])
    }

    /// Replaces the first match of a regular expression.
    #[pyo3(signature = (pattern, value, *, literal=false))]
    fn replace(&self, py: Python<'_>, pattern: &str, value: &str, literal: bool) -> PyResult<Expr> {
        self.replaced(py, Function::Replace, (pattern, value), literal)
    }

    /// Replaces every match of a regular expression.
    #[pyo3(signature = (pattern, value, *, literal=false))]
    fn replace_all(
        &self,
        py: Python<'_>,
        pattern: &str,
        value: &str,
        literal: bool,
    ) -> PyResult<Expr> {
        self.replaced(py, Function::ReplaceAll, (pattern, value), literal)
    }

    /// A capture group of a regular expression. Group 0 is the whole match.
    #[pyo3(signature = (pattern, group_index=1))]
    fn extract(&self, py: Python<'_>, pattern: &str, group_index: i64) -> PyResult<Expr> {
        check_constant(py, pattern.len())?;
        let arguments = vec![Tree::text(pattern), Tree::int(group_index)];
        self.0.get().call_of(py, Function::Extract, arguments)
    }

    /// Whether the string starts with a prefix.
    fn starts_with(&self, prefix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StartsWith, &[prefix])
    }

    /// Whether the string ends with a suffix.
    fn ends_with(&self, suffix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::EndsWith, &[suffix])
    }

    /// Whether the string contains a match of a regular expression or, with `literal`, a substring.
    #[pyo3(signature = (pattern, *, literal=false))]
    fn contains(&self, pattern: &Bound<'_, PyAny>, literal: bool) -> PyResult<Expr> {
        let function = match literal {
            true => Function::Contains,
            false => Function::Matches,
        };
        self.0.get().call_with(function, &[pattern])
    }

    /// SQL `LIKE`: `%` matches any run of characters and `_` matches one.
    fn like(&self, pattern: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::Like, &[pattern])
    }

    /// Case-insensitive `like`.
    fn ilike(&self, pattern: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::Ilike, &[pattern])
    }
}

impl TextFunctions {
    fn strip(&self, py: Python<'_>, function: Function, chars: Option<&str>) -> PyResult<Expr> {
        check_constant(py, chars.map_or(0, str::len))?;
        let chars = chars.into_iter().map(Tree::text).collect();
        self.0.get().call_of(py, function, chars)
    }

    fn replaced(
        &self,
        py: Python<'_>,
        function: Function,
        (pattern, value): (&str, &str),
        literal: bool,
    ) -> PyResult<Expr> {
        check_constant(py, pattern.len().max(value.len()))?;
        let arguments = match literal {
            true => Rewrite::escape_literals(pattern, value),
            false => (pattern.to_owned(), value.to_owned()),
        };
        let arguments = vec![Tree::text(arguments.0), Tree::text(arguments.1)];
        self.0.get().call_of(py, function, arguments)
    }
}

/// Date, time and timestamp functions: `col("day").dt.year()`.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct TimeFunctions(pub Py<Expr>);

#[pymethods]
impl TimeFunctions {
    /// The year.
    fn year(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Year)
    }

    /// The quarter, 1 to 4.
    fn quarter(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Quarter)
    }

    /// The month, 1 to 12.
    fn month(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Month)
    }

    /// The day of the month, 1 to 31.
    fn day(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Day)
    }

    /// The day of the week, 1 (Monday) to 7.
    fn weekday(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Weekday)
    }

    /// The hour, 0 to 23.
    fn hour(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Hour)
    }

    /// The minute, 0 to 59.
    fn minute(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Minute)
    }

    /// The second, 0 to 59.
    fn second(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Second)
    }

    /// The milliseconds of the second, 0 to 999.
    fn millisecond(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Millisecond)
    }

    /// The microseconds of the second, 0 to 999,999.
    fn microsecond(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Microsecond)
    }

    /// The date of a timestamp.
    fn date(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Date)
    }

    /// The time of day of a timestamp.
    fn time(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Time)
    }

    /// The day of the year, 1 to 366.
    fn ordinal_day(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::OrdinalDay)
    }

    /// The ISO 8601 week number, 1 to 53.
    fn week(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Week)
    }

    /// The ISO 8601 year of the week.
    fn iso_year(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::IsoYear)
    }

    /// The same instant in a named time zone, whose calendar the other functions then use.
    fn convert_time_zone(&self, py: Python<'_>, time_zone: &str) -> PyResult<Expr> {
        let name = vec![Tree::text(time_zone)];
        self.0.get().call_of(py, Function::ConvertTimeZone, name)
    }

    /// Rounds down to the start of an interval: `15m`, `1h`, `1d`, `1w`, `1mo`, `1q`, `1y`.
    fn truncate(&self, py: Python<'_>, every: &str) -> PyResult<Expr> {
        let every = vec![Tree::text(every)];
        self.0.get().call_of(py, Function::Truncate, every)
    }
}
