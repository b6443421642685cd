//! The functions on dates and times whose type depends on their arguments.

use aurora_datum::{Context, Datum, Result, SqlMode, SqlState, Type};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Expr, ExprKind, Shape};
use sqlparser::ast;

use super::convert::{call, cast, converted, fraction_digits, rounded, wrong_count};
use super::fault;
use super::types::{Class, FRACTION_MAX, as_computed, decimal_shape, integer, scaled};
use crate::bind::expr::literal::text_constant;
use crate::bind::{Binder, syntax_error, unsupported};

/// The digits of a second's fraction, as a type or a function such as `NOW` takes them.
pub(super) fn precision(digits: i64) -> Result<u8> {
    match u8::try_from(digits) {
        Ok(digits @ ..=FRACTION_MAX) => Ok(digits),
        _ => fault(
            SqlState::INVALID_PARAMETER_VALUE,
            1426,
            format!("the precision {digits} is too large; the most is 6"),
        ),
    }
}

fn constant_text(value: &Expr) -> Option<&str> {
    match &value.kind {
        ExprKind::Constant(Datum::Text(text)) => Some(text),
        _ => None,
    }
}

fn interval_of(count: Expr, unit: &str) -> Result<Expr> {
    let digits = match unit {
        "second" => fraction_digits(&count),
        _ if unit.ends_with("microsecond") => FRACTION_MAX,
        _ => 0,
    };
    Ok(scaled(
        call("_interval", [rounded(count)?, text_constant(unit)])?,
        Some(digits),
    ))
}

/// Adds `count` units so many times. A date stays one if the unit has no time of day, and a text stays a text.
fn added(start: Expr, count: Expr, unit: &str, times: i64) -> Result<Expr> {
    let has_time = ["hour", "minute", "second"]
        .iter()
        .any(|field| unit.ends_with(field));
    let has_months = ["year", "quarter", "month"]
        .iter()
        .any(|field| unit.contains(field));
    let (unit, times) = match unit {
        "year" => ("month", 12 * times),
        _ => (unit, times),
    };
    let (interval, class) = (interval_of(count, unit)?, Class::of(&start));
    let scale = interval.shape.scale.max(Some(fraction_digits(&start)));
    let (name, start) = match class {
        Class::Time if !has_months && !unit.starts_with("day") && unit != "week" => {
            ("_add_to_time", start)
        }
        _ if class.is_temporal() && has_months => (
            "_add_months_to_datetime",
            converted(start, Class::DateTime)?,
        ),
        _ if class.is_temporal() => ("_add_to_datetime", converted(start, Class::DateTime)?),
        _ if has_months => ("_add_months_to_text", start),
        _ => ("_add_to_text", start),
    };
    let sum = call(
        name,
        [start, interval, integer(times), Expr::boolean(has_time)],
    )?;
    match class {
        Class::Date if !has_time => converted(sum, Class::Date),
        _ if class.is_temporal() => Ok(scaled(sum, scale)),
        _ => Ok(moment_text(sum)),
    }
}

pub(super) fn moment_text(text: Expr) -> Expr {
    text.with_shape(Shape {
        is_moment: true,
        ..Shape::default()
    })
}

/// A value of which a function needs the date. That of a `TIME` depends on today's, so no constant can stand for it.
fn dated(value: &Expr) -> Result<Expr> {
    match Class::of(value) {
        Class::Time => converted(value.clone(), Class::DateTime),
        _ => Ok(value.clone()),
    }
}

/// `YEAR` and its relatives. A text or a number may have zeros for the other parts of its date.
pub(super) fn date_part(name: &str, value: Expr) -> Result<Expr> {
    match Class::of(&value).is_temporal() {
        true => call(name, [value]),
        false => call(
            "_extract",
            [text_constant(name.trim_end_matches("ofmonth")), value],
        ),
    }
}

fn added_time(start: Expr, time: Expr, times: i64) -> Result<Expr> {
    let (class, scale) = (
        Class::of(&start),
        fraction_digits(&start).max(fraction_digits(&time)),
    );
    let name = match class {
        Class::Time => "_add_to_time",
        Class::Date | Class::DateTime => "_add_to_datetime",
        _ => "_add_time_to_text",
    };
    let sum = call(name, [start, time, integer(times), Expr::boolean(true)])?;
    Ok(match class.is_temporal() {
        true => scaled(sum, Some(scale)),
        false => moment_text(sum),
    })
}

fn clock(name: &str, arguments: &[Expr]) -> Result<Expr> {
    let digits = match arguments {
        [] => 0,
        [
            Expr {
                kind: ExprKind::Constant(Datum::Int(digits)),
                ..
            },
        ] => precision(*digits)?,
        _ => return syntax_error(format!("{name} takes a number of digits, or nothing")),
    };
    let function = match name {
        "sysdate" => "_clock",
        _ if name.starts_with("utc") => "_utc_now",
        _ => "_now",
    };
    let now = scaled(call(function, [integer(digits)])?, Some(digits));
    match name {
        "curdate" | "current_date" | "utc_date" => converted(now, Class::Date),
        "curtime" | "current_time" | "utc_time" => converted(now, Class::Time),
        _ => Ok(now),
    }
}

fn str_to_date(text: Expr, template: Expr) -> Result<Expr> {
    let specifiers = |letters: &str| {
        let has = |template: &str| {
            template
                .split('%')
                .skip(1)
                .any(|rest| rest.starts_with(|first| letters.contains(first)))
        };
        constant_text(&template).is_none_or(has)
    };
    let (has_date, has_time) = (
        specifiers("YymcdeDjMbWawUuVvXx"),
        specifiers("HkhIliSsfprT"),
    );
    let digits = if specifiers("f") { FRACTION_MAX } else { 0 };
    let moment = scaled(
        call(
            "_str_to_date",
            [text, template, Expr::boolean(has_date || !has_time)],
        )?,
        Some(digits),
    );
    match (has_date, has_time) {
        (true, true) => Ok(moment),
        (false, true) => converted(moment, Class::Time),
        (_, false) => converted(moment, Class::Date),
    }
}

/// `DATE '...'` and its relatives.
fn literal(name: &str, text: Expr) -> Result<Expr> {
    let has_time = constant_text(&text).is_some_and(|text| text.trim().contains([' ', 'T']));
    let (class, fits) = match name {
        "date literal" => (Class::Date, !has_time),
        "time literal" => (Class::Time, true),
        _ => (Class::DateTime, has_time),
    };
    let lenient = Context {
        sql_mode: SqlMode::ALLOW_INVALID_DATES,
        ..Context::default()
    };
    match converted(text.clone(), class)? {
        value if fits && matches!(value.kind, ExprKind::Constant(_)) => Ok(value),
        // The mode decides whether a date outside the calendar is valid.
        value if fits && class != Class::Time && evaluate_constant(&value, 0, &lenient).is_ok() => {
            converted(
                scaled(call("_compared_datetime", [text])?, value.shape.scale),
                class,
            )
        }
        _ => fault(
            SqlState::INVALID_DATETIME_FORMAT,
            1525,
            format!("the {name} is invalid"),
        ),
    }
}

/// `None` if the name is none of these functions.
pub(super) fn function(name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
    let with_digits_of = |digits: u8| Ok(scaled(call(name, arguments)?, Some(digits)));
    let sign = if name.starts_with("sub") { -1 } else { 1 };
    let value = match (name, arguments) {
        (
            "now" | "current_timestamp" | "localtime" | "localtimestamp" | "sysdate"
            | "utc_timestamp" | "curdate" | "current_date" | "utc_date" | "curtime"
            | "current_time" | "utc_time",
            _,
        ) => clock(name, arguments),
        ("date literal" | "time literal" | "timestamp literal", [text]) => {
            literal(name, text.clone())
        }
        ("date", [value]) => converted(value.clone(), Class::Date),
        ("time", [value]) => converted(value.clone(), Class::Time),
        ("timestamp", [value]) => converted(value.clone(), Class::DateTime),
        ("timestamp", [value, time]) => {
            added_time(converted(value.clone(), Class::DateTime)?, time.clone(), 1)
        }
        ("adddate" | "subdate", [start, days]) => added(start.clone(), days.clone(), "day", sign),
        ("addtime" | "subtime", [start, time]) => added_time(start.clone(), time.clone(), sign),
        ("timestampadd", [unit, count, start]) => added(
            start.clone(),
            count.clone(),
            constant_text(unit).unwrap_or_default(),
            1,
        ),
        ("extract", [unit, value]) => match constant_text(unit) {
            Some("year" | "year_month" | "quarter" | "month" | "week" | "day") => {
                call("_extract", [unit.clone(), dated(value)?])
            }
            _ => call("_extract", arguments),
        },
        ("monthname" | "last_day", [value]) | ("date_format", [value, _])
            if Class::of(value) == Class::Time =>
        {
            call(name, [&[dated(value)?], &arguments[1..]].concat())
        }
        ("str_to_date", [text, template]) => str_to_date(text.clone(), template.clone()),
        ("unix_timestamp", [] | [_]) => {
            let digits = arguments.first().map_or(0, fraction_digits);
            let moment = arguments
                .first()
                .cloned()
                .map_or_else(|| call("_statement_time", []), Ok)?;
            let moment = match moment.ty {
                Type::TimestampTz => moment,
                _ => call("_whole_or_zero", [moment])?,
            };
            let seconds = call("_unix_time", [moment])?;
            Ok(if digits == 0 {
                cast(seconds, Type::Int8)
            } else {
                seconds.with_shape(decimal_shape(Some(digits), true))
            })
        }
        ("from_unixtime", [seconds, template]) => call(
            "date_format",
            [call(name, [seconds.clone()])?, template.clone()],
        ),
        ("from_unixtime" | "sec_to_time", [value])
        | ("convert_tz", [value, _, _])
        | ("maketime", [_, _, value]) => with_digits_of(fraction_digits(value)),
        ("timediff", [end, start])
            if matches!(
                [Class::of(end), Class::of(start)],
                [Class::Date, Class::DateTime] | [Class::DateTime, Class::Date]
            ) =>
        {
            Ok(scaled(Expr::null(Class::Time.ty()), Some(0)))
        }
        ("timediff", [end, start]) => {
            with_digits_of(fraction_digits(end).max(fraction_digits(start)))
        }
        (
            "date" | "time" | "timestamp" | "adddate" | "subdate" | "addtime" | "subtime"
            | "str_to_date",
            _,
        )
        | ("timestampadd" | "unix_timestamp", _) => wrong_count(name),
        ("date_add" | "date_sub", _) => {
            syntax_error(format!("{name} takes a date and an INTERVAL"))
        }
        _ => return Ok(None),
    };
    value.map(as_computed).map(Some)
}

fn unit_of(interval: &ast::Interval) -> Result<&str> {
    match &interval.leading_field {
        Some(ast::DateTimeField::Custom(unit)) => Ok(&unit.value),
        _ => unsupported("this interval"),
    }
}

impl Binder<'_> {
    /// The offset of a window's frame.
    pub(in crate::bind) fn mysql_interval(&mut self, interval: &ast::Interval) -> Result<Expr> {
        interval_of(self.expr(&interval.value)?, unit_of(interval)?)
    }

    pub(super) fn with_interval(
        &mut self,
        start: &ast::Expr,
        interval: &ast::Interval,
        times: i64,
    ) -> Result<Expr> {
        added(
            self.expr(start)?,
            self.expr(&interval.value)?,
            unit_of(interval)?,
            times,
        )
    }
}
