//! Arrays and records as text.

use std::iter::repeat_n;

use super::array::{Array, Dimension, check_dimension_count, subscript_error};
use super::{Datum, Record};
use crate::chunked;
use crate::error::{Error, Result, check_size, check_small_input, ensure};
use crate::interrupt::{Pieces, step};
use crate::scanner::{Scanner, is_space, trim_end, trim_start};
use crate::time::Context;
use crate::types::Type;

pub(super) fn parse_array(context: &Context, text: &str, element: Type) -> Result<Datum> {
    let mut reader = Reader {
        text,
        scanner: Scanner::new(text),
        lengths: Vec::new(),
        depth: None,
        items: Vec::new(),
    };
    let declared = reader.bounds()?;
    reader.list(0)?;
    reader.scanner.skip_space();
    let lengths = reader.lengths.iter().flatten().copied();
    let is_as_declared =
        declared.is_empty() || declared.iter().map(|d| d.length).eq(lengths.clone());
    if !reader.scanner.is_done() {
        return Err(reader
            .malformed()
            .with_detail("Junk after closing right brace."));
    } else if !is_as_declared {
        let detail = "Specified array dimensions do not match array contents.";
        return Err(reader.malformed().with_detail(detail));
    }
    let dimensions = if declared.is_empty() {
        lengths.map(Dimension::from_one).collect()
    } else {
        declared
    };
    Array::shaped(dimensions, reader.items)?.map(&|item| {
        item.non_null().map_or(Ok(Datum::Null), |item| {
            Datum::parse(context, item.str(), element)
        })
    })
}

struct Reader<'a> {
    text: &'a str,
    scanner: Scanner<'a>,
    /// The length of the lists at each level, once the first has ended.
    lengths: Vec<Option<usize>>,
    /// The level of the elements.
    depth: Option<usize>,
    /// The elements as text.
    items: Vec<Datum>,
}

impl Reader<'_> {
    /// Its detail describes what comes next.
    fn malformed(&self) -> Error {
        let all = trim_start(self.text);
        let detail = match self.scanner.peek() {
            _ if !all.starts_with(['{', '[']) => {
                "Array value must start with \"{\" or dimension information."
            }
            _ if all.strip_prefix('[') == Some(self.scanner.rest) => {
                "\"[\" must introduce explicitly-specified array dimensions."
            }
            _ if self.lengths.is_empty() => "Missing \"]\" after array dimensions.",
            None => "Unexpected end of input.",
            Some(next @ ('{' | '}' | ',' | '\\')) => &format!("Unexpected \"{next}\" character."),
            Some(_) => "Unexpected array element.",
        };
        Error::malformed_literal("array", self.text, detail)
    }

    fn eat(&mut self, token: &str) -> bool {
        self.scanner.skip_space();
        self.scanner.eat(token)
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        ensure(self.eat(token), || self.malformed())
    }

    fn bound(&mut self) -> Result<i64> {
        let digits = self
            .scanner
            .take_long(|c| matches!(c, '0'..='9' | '+' | '-'))?;
        check_small_input("integer", digits.len())?;
        digits
            .parse::<i32>()
            .map(i64::from)
            .map_err(|_| self.malformed())
    }

    /// Reads a prefix such as `[0:2]=`.
    fn bounds(&mut self) -> Result<Vec<Dimension>> {
        let mut dimensions = Vec::new();
        while self.eat("[") {
            let first = self.bound()?;
            let (lower, upper) = if self.scanner.eat(":") {
                (first, self.bound()?)
            } else {
                (1, first)
            };
            self.expect("]")?;
            if upper < lower {
                return Err(subscript_error(
                    "upper bound cannot be less than lower bound",
                ));
            }
            dimensions.push(Dimension {
                lower,
                length: (upper - lower + 1) as usize,
            });
            check_dimension_count(dimensions.len())?;
        }
        if !dimensions.is_empty() {
            self.expect("=")
                .map_err(|error| error.with_detail("Missing \"=\" after array dimensions."))?;
        }
        Ok(dimensions)
    }

    fn list(&mut self, level: usize) -> Result<()> {
        self.expect("{")?;
        check_dimension_count(level + 1)?;
        if self.lengths.len() == level {
            self.lengths.push(None);
        }
        let mut length = 0;
        while !self.eat("}") {
            if length > 0 {
                self.expect(",")?;
            }
            self.scanner.skip_space();
            if self.scanner.peek() == Some('{') {
                self.list(level + 1)?;
            } else {
                self.depth = self.depth.or(Some(level));
                let item = self
                    .item()?
                    .filter(|_| self.depth == Some(level))
                    .ok_or_else(|| self.malformed())?;
                self.items.push(item);
                check_size(size_of_val(&self.items[..]))?;
            }
            length += 1;
            step(length)?;
        }
        let is_too_deep = self
            .depth
            .is_some_and(|depth| depth + 1 != self.lengths.len());
        if is_too_deep || *self.lengths[level].get_or_insert(length) != length {
            let detail = "Multidimensional arrays must have sub-arrays with matching dimensions.";
            return Err(self.malformed().with_detail(detail));
        }
        Ok(())
    }

    /// Reads an element, which may be null. Gives nothing if it is malformed.
    fn item(&mut self) -> Result<Option<Datum>> {
        let is_quoted = self.scanner.eat("\"");
        let mut item = String::new();
        // Escaped white space is not trimmed, and an escaped `NULL` is a string.
        let mut escaped_end = 0;
        for round in 0.. {
            chunked::tick(round)?;
            let plain = self.scanner.take_long(|c| {
                !matches!(c, '"' | '\\') && (is_quoted || !matches!(c, ',' | '{' | '}'))
            })?;
            chunked::append(&mut item, plain)?;
            if !self.scanner.eat("\\") {
                break;
            }
            let Some(escaped) = self.scanner.take() else {
                return Ok(None);
            };
            item.push(escaped);
            escaped_end = item.len();
        }
        if is_quoted {
            return self
                .scanner
                .eat("\"")
                .then(|| Datum::long_text(item))
                .transpose();
        }
        item.truncate(trim_end(&item).len().max(escaped_end));
        if escaped_end == 0 && item.eq_ignore_ascii_case("null") {
            return Ok(Some(Datum::Null));
        }
        (!item.is_empty())
            .then(|| Datum::long_text(item))
            .transpose()
    }
}

/// Writes an element or a field, in quotes if it must be.
pub(crate) fn write_item(out: &mut String, text: &str, is_element: bool) -> Result<()> {
    let special = if is_element { "{},\"\\" } else { "(),\"\\" };
    let looks_null = text.is_empty() || is_element && text.eq_ignore_ascii_case("null");
    let mut needs_quotes = looks_null;
    for piece in Pieces(text) {
        needs_quotes = needs_quotes || piece?.contains(|c| is_space(c) || special.contains(c));
    }
    if !needs_quotes {
        return chunked::append(out, text);
    }
    write_quoted(out, text, is_element)
}

/// As [`write_item`], but always in quotes.
pub(crate) fn write_quoted(out: &mut String, text: &str, is_element: bool) -> Result<()> {
    out.push('"');
    for piece in Pieces(text) {
        for c in piece?.chars() {
            if matches!(c, '"' | '\\') {
                out.push(if is_element { '\\' } else { c });
            }
            out.push(c);
        }
    }
    out.push('"');
    Ok(())
}

pub(super) fn format_array(context: &Context, array: &Array) -> Result<String> {
    if array.items().is_empty() {
        return Ok("{}".into());
    }
    let has_bounds = array
        .dimensions()
        .iter()
        .any(|dimension| dimension.lower != 1);
    let mut out = if has_bounds {
        array.bounds_text() + "="
    } else {
        String::new()
    };
    for (index, item) in array.items().iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        out.extend(repeat_n('{', array.lists_starting_at(index)));
        match item.try_text(context)? {
            Some(text) => write_item(&mut out, &text, true)?,
            None => out.push_str("NULL"),
        }
        out.extend(repeat_n('}', array.lists_starting_at(index + 1)));
    }
    Ok(out)
}

pub(super) fn format_record(context: &Context, record: &Record) -> Result<String> {
    let mut out = String::from("(");
    for (index, value) in record.values.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        if let Some(text) = value.try_text(context)? {
            write_item(&mut out, &text, false)?;
        }
    }
    Ok(out + ")")
}
