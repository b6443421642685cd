//! The functions of expressions, in the two groups that Polars has: `col("name").str` and `col("day").dt`.

use aurora_scan::expr::{Expr as Tree, Function, Rewrite};
use pyo3::prelude::*;

use crate::expr::expression::Expr;

/// Functions of texts: `col("name").str.starts_with("A")`.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct TextFunctions(pub Py<Expr>);

#[pymethods]
impl TextFunctions {
    /// The text in lower case.
    fn to_lowercase(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Lower)
    }

    /// The text in upper case.
    fn to_uppercase(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Upper)
    }

    /// How many characters it has.
    fn len_chars(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Length)
    }

    /// How many bytes it has as UTF-8.
    fn len_bytes(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::LengthBytes)
    }

    /// `length` characters from one on, or all that follow; a negative `offset` counts from the end.
    #[pyo3(signature = (offset, length=None))]
    fn slice(
        &self,
        offset: &Bound<'_, PyAny>,
        length: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Expr> {
        let others: Vec<_> = [offset].into_iter().chain(length).collect();
        self.0.get().call_with(Function::Slice, &others)
    }

    /// The text without white space at its ends, or without any of some characters.
    #[pyo3(signature = (characters=None))]
    fn strip_chars(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::Trim, characters)
    }

    /// The same at the beginning.
    #[pyo3(signature = (characters=None))]
    fn strip_chars_start(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::TrimStart, characters)
    }

    /// The same at the end.
    #[pyo3(signature = (characters=None))]
    fn strip_chars_end(&self, py: Python<'_>, characters: Option<&str>) -> PyResult<Expr> {
        self.strip(py, Function::TrimEnd, characters)
    }

    /// The text without another at its beginning.
    fn strip_prefix(&self, prefix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StripPrefix, &[prefix])
    }

    /// The text without another at its end.
    fn strip_suffix(&self, suffix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StripSuffix, &[suffix])
    }

    /// The text with the first find of a regular expression replaced.
    #[pyo3(signature = (pattern, value, *, literal=false))]
    fn replace(&self, py: Python<'_>, pattern: &str, value: &str, literal: bool) -> PyResult<Expr> {
        self.replaced(py, Function::Replace, (pattern, value), literal)
    }

    /// The text with every find replaced.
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

    /// What a group of a regular expression finds; 0 is all of the find.
    #[pyo3(signature = (pattern, group_index=1))]
    fn extract(&self, py: Python<'_>, pattern: &str, group_index: i64) -> PyResult<Expr> {
        let arguments = vec![Tree::text(pattern), Tree::int(group_index)];
        self.0.get().call_of(py, Function::Extract, arguments)
    }

    /// Whether it begins with another text.
    fn starts_with(&self, prefix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::StartsWith, &[prefix])
    }

    /// Whether it ends with another text.
    fn ends_with(&self, suffix: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::EndsWith, &[suffix])
    }

    /// Whether a regular expression is found in it; with `literal`, whether another text is.
    #[pyo3(signature = (pattern, *, literal=false))]
    fn contains(&self, pattern: &Bound<'_, PyAny>, literal: bool) -> PyResult<Expr> {
        let function = match literal {
            true => Function::Contains,
            false => Function::Matches,
        };
        self.0.get().call_with(function, &[pattern])
    }

    /// Whether it is like a pattern: `%` is any run of characters, `_` any one.
    fn like(&self, pattern: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::Like, &[pattern])
    }

    /// The same whatever the case.
    fn ilike(&self, pattern: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.0.get().call_with(Function::Ilike, &[pattern])
    }
}

impl TextFunctions {
    fn strip(&self, py: Python<'_>, function: Function, chars: Option<&str>) -> PyResult<Expr> {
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
        let arguments = match literal {
            true => Rewrite::literally(pattern, value),
            false => (pattern.to_owned(), value.to_owned()),
        };
        let arguments = vec![Tree::text(arguments.0), Tree::text(arguments.1)];
        self.0.get().call_of(py, function, arguments)
    }
}

/// Functions of dates, times and timestamps: `col("day").dt.year()`.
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

    /// The week of ISO 8601, 1 to 53.
    fn week(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::Week)
    }

    /// The year that this week belongs to.
    fn iso_year(&self, py: Python<'_>) -> PyResult<Expr> {
        self.0.get().call(py, Function::IsoYear)
    }

    /// The beginning of the span that it lies in: `15m`, `1h`, `1d`, `1w`, `1mo`, `1q`, `1y`.
    fn truncate(&self, py: Python<'_>, every: &str) -> PyResult<Expr> {
        let every = vec![Tree::text(every)];
        self.0.get().call_of(py, Function::Truncate, every)
    }
}
