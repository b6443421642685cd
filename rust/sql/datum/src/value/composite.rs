//! Reads the values of composite types.

use std::sync::Arc;

use super::binary::Input;
use super::modifier::apply_modifier;
use super::{Datum, Record};
use crate::chunked;
use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::types::user::{CompositeField, UserType};
use crate::types::{Coercion, Type};

impl Datum {
    /// A value of a composite type. `value` gives each field in the base of its type, and gets its position.
    pub(crate) fn composite(
        of: &UserType,
        mut value: impl FnMut(usize, &CompositeField) -> Result<Datum>,
    ) -> Result<Datum> {
        let fields = of
            .definition
            .fields()
            .unwrap_or_default()
            .iter()
            .enumerate();
        let values = fields.map(|(at, field)| {
            apply_modifier(
                value(at, field)?,
                field.ty.base_with(field.modifier).1,
                Coercion::Assignment,
            )
        });
        Ok(Datum::Record(Arc::new(Record {
            names: of.field_names.clone(),
            values: values.collect::<Result<_>>()?,
        })))
    }
}

/// Reads a field of a row or a bound of a range up to one of `ends`, as text or null. Gives nothing if the text ends first.
pub(crate) fn read_field(scanner: &mut Scanner<'_>, ends: &str) -> Result<Option<Datum>> {
    let (start, mut text, mut is_quoted) = (*scanner, String::new(), false);
    loop {
        let plain =
            scanner.take_long(|c| !matches!(c, '"' | '\\') && (is_quoted || !ends.contains(c)))?;
        spend(8 + plain.len())?;
        chunked::append(&mut text, plain)?;
        if scanner.eat("\\") {
            text.extend(scanner.take());
        } else if is_quoted && scanner.eat("\"\"") {
            text.push('"');
        } else if scanner.eat("\"") {
            is_quoted = !is_quoted;
        } else {
            let value = if scanner.since(start).is_empty() {
                Datum::Null
            } else {
                Datum::long_text(text)?
            };
            return Ok((!scanner.is_done()).then_some(value));
        }
    }
}

pub(super) fn parse(context: &Context, text: &str, of: &UserType) -> Result<Datum> {
    let malformed = |detail: &str| Error::malformed_literal("record", text, detail);
    let mut scanner = Scanner::new(text);
    scanner.skip_space();
    if !scanner.eat("(") {
        return Err(malformed("Missing left parenthesis."));
    }
    let value = Datum::composite(of, |at, field| {
        if at > 0 && !scanner.eat(",") {
            return Err(malformed("Too few columns."));
        }
        match read_field(&mut scanner, ",)")? {
            Some(Datum::Text(text)) => Datum::parse(context, &text, field.ty.base()),
            null => null.ok_or_else(|| malformed("Unexpected end of input.")),
        }
    })?;
    if !scanner.eat(")") {
        return Err(malformed("Too many columns."));
    }
    scanner.skip_space();
    if scanner.is_done() {
        Ok(value)
    } else {
        Err(malformed("Junk after right parenthesis."))
    }
}

pub(super) fn receive(context: &Context, input: &mut Input<'_>, of: &UserType) -> Result<Datum> {
    let (count, expected) = (input.count()?, of.field_names.len());
    if count != expected {
        return Err(SqlState::DATATYPE_MISMATCH.error(format!(
            "wrong number of columns: {count}, expected {expected}"
        )));
    }
    Datum::composite(of, |_, CompositeField { name, ty, .. }| {
        // The OIDs of types that are not built in differ between clusters.
        match Type::with_oid(input.i32()?.cast_unsigned()) {
            Some(given) if given != *ty && !ty.is_defined() => Err(SqlState::DATATYPE_MISMATCH
                .error(format!(
                    "binary data has type {given} instead of {ty} in field \"{name}\""
                ))),
            _ => input.field(context, ty.base()),
        }
    })
}
