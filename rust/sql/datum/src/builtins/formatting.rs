//! `format`, quoting, and conversions by template.

use std::sync::Arc;

use super::strings::replaced;
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::identifier::is_plain;
use crate::interrupt::spend;
use crate::numeric::Numeric;
use crate::scanner::Scanner;
use crate::template::number::Template;
use crate::template::{number_input, time_input, time_output};
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("format(text, any...?) text stable nulls", format),
    scalar("quote_ident(text) text", |_, a| {
        quote_identifier(a[0].str()).map(Datum::Text)
    }),
    scalar("quote_literal(text) text", |_, a| {
        quote_literal(a[0].str()).map(Datum::Text)
    }),
    scalar("quote_literal(anyelement) text stable", quote_nullable),
    scalar("quote_nullable(text) text nulls", quote_nullable),
    scalar(
        "quote_nullable(anyelement) text stable nulls",
        quote_nullable,
    ),
    scalar("to_char(timestamp, text) text", |_, a| {
        text(time_output::timestamp(a[0].micros(), None, a[1].str()))
    }),
    scalar("to_char(timestamptz, text) text stable", |c, a| {
        text(time_output::timestamp(
            a[0].micros(),
            Some(&c.zone),
            a[1].str(),
        ))
    }),
    scalar("to_char(interval, text) text", |_, a| {
        text(time_output::interval(a[0].interval(), a[1].str()))
    }),
    scalar(
        "to_char(T, text) text stable for int4 int8 numeric float4 float8",
        number_to_char,
    ),
    scalar("to_number(text, text) numeric stable", |_, a| {
        match a[1].str() {
            "" => Ok(Datum::Null),
            template => {
                number_input::read(a[0].str(), &Template::parse(template)?).map(Datum::Numeric)
            }
        }
    }),
    scalar("to_date(text, text) date", |_, a| {
        time_input::date(a[0].str(), a[1].str()).map(Datum::Date)
    }),
    scalar("to_timestamp(text, text) timestamptz stable", |c, a| {
        time_input::timestamp(a[0].str(), a[1].str(), &c.zone).map(Datum::TimestampTz)
    }),
];

fn text(text: Result<Option<String>>) -> Result<Datum> {
    Ok(text?.map_or(Datum::Null, Datum::text))
}

fn number_to_char(context: &Context, a: &[Datum]) -> Result<Datum> {
    let mut template = Template::parse(a[1].str())?;
    template.has_dollar = context.styles.has_dollar;
    let text = match &a[0] {
        Datum::Int(value) => template.format(&Numeric::integer(*value)),
        Datum::Float4(_) => template.format_float(a[0].float(), f32::DIGITS as usize),
        Datum::Float8(value) => template.format_float(*value, f64::DIGITS as usize),
        value => template.format(value.numeric()),
    };
    text.and_then(Datum::long_text)
}

fn quote_identifier(name: &str) -> Result<Arc<str>> {
    check_size(name.len() * 2)?;
    match is_plain(name) {
        true => chunked::shared(name),
        false => chunked::concat(["\"", replaced(name, "\"", "\"\"")?.as_str(), "\""].into_iter()),
    }
}

fn quote_literal(text: &str) -> Result<Arc<str>> {
    check_size(text.len() * 2)?;
    let start = if text.contains('\\') { "E'" } else { "'" };
    let body = replaced(&replaced(text, "'", "''")?, "\\", "\\\\")?;
    chunked::concat([start, body.as_str(), "'"].into_iter())
}

fn quote_nullable(context: &Context, a: &[Datum]) -> Result<Datum> {
    if a[0].is_null() {
        Ok(Datum::text("NULL"))
    } else {
        quote_literal(&a[0].cast_to_text(context)?).map(Datum::Text)
    }
}

fn format(context: &Context, a: &[Datum]) -> Result<Datum> {
    let Some(template) = a[0].non_null() else {
        return Ok(Datum::Null);
    };
    let mut formatter = Formatter {
        context,
        scanner: Scanner::new(template.str()),
        arguments: a,
        next: 1,
    };
    let mut out = String::new();
    loop {
        spend(16)?;
        chunked::append(&mut out, formatter.scanner.take_long(|c| c != '%')?)?;
        if formatter.scanner.eat("%%") {
            out.push('%');
        } else if formatter.scanner.eat("%") {
            formatter.specifier(&mut out)?;
        } else {
            return Datum::long_text(out);
        }
    }
}

struct Formatter<'a> {
    context: &'a Context,
    scanner: Scanner<'a>,
    arguments: &'a [Datum],
    next: usize,
}

impl Formatter<'_> {
    fn number(digits: &str) -> Result<i32> {
        digits.parse().map_err(|_| Error::out_of_range("number is"))
    }

    /// Reads `n$` if it comes next.
    fn position(&mut self) -> Result<Option<usize>> {
        let mut ahead = self.scanner;
        let digits = ahead.digits();
        if digits.is_empty() || !ahead.eat("$") {
            return Ok(None);
        }
        self.scanner = ahead;
        match Self::number(digits)? {
            0 => Err(Error::invalid_parameter(
                "format specifies argument 0, but arguments are numbered from 1",
            )),
            position => Ok(Some(position as usize)),
        }
    }

    fn argument(&mut self, position: Option<usize>) -> Result<Option<String>> {
        let position = position.unwrap_or(self.next);
        self.next = position + 1;
        let value = self
            .arguments
            .get(position)
            .ok_or_else(|| Error::invalid_parameter("too few arguments for format()"))?;
        value.try_text(self.context)
    }

    fn specifier(&mut self, out: &mut String) -> Result<()> {
        let position = self.position()?;
        let has_minus = !self.scanner.take_while(|c| c == '-').is_empty();
        let width = if self.scanner.eat("*") {
            let text = self
                .position()
                .and_then(|position| self.argument(position))?;
            text.map_or(Ok(0), |text| {
                text.trim()
                    .parse()
                    .map_err(|_| Error::invalid_input("integer", &text))
            })?
        } else {
            match self.scanner.digits() {
                "" => 0,
                digits => Self::number(digits)?,
            }
        };
        let written = self.scanner.take();
        let kind = written.filter(|c| "sIL".contains(*c)).ok_or_else(|| {
            let message = match written {
                Some(c) => format!("unrecognized format() type specifier \"{c}\""),
                None => "unterminated format() type specifier".to_owned(),
            };
            Error::invalid_parameter(
                "unrecognized format() type specifier; for a single \"%\" use \"%%\"",
            )
            .worded(message, "For a single \"%\" use \"%%\".")
        })?;
        let text = match (kind, self.argument(position)?) {
            ('I', None) => {
                return Err(SqlState::NULL_VALUE_NOT_ALLOWED
                    .error("null values cannot be formatted as an SQL identifier"));
            }
            ('I', Some(name)) => quote_identifier(&name)?,
            ('L', None) => "NULL".into(),
            ('L', Some(text)) => quote_literal(&text)?,
            (_, text) => chunked::shared(&text.unwrap_or_default())?,
        };
        let missing = (width.unsigned_abs() as usize).saturating_sub(text.chars().count());
        check_size(out.len() + text.len() + missing)?;
        spend(missing)?;
        let padding = chunked::repeat(" ", missing)?;
        let parts: [&str; 2] = if has_minus || width < 0 {
            [&text, &padding]
        } else {
            [&padding, &text]
        };
        parts
            .into_iter()
            .try_for_each(|part| chunked::append(out, part))
    }
}
