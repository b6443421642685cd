//! The functions that depend on how a value is stored.

use std::mem::discriminant;

use sha2::Sha256;

use super::binary::hashed;
use crate::error::{Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::json::descend;
use crate::numeric::Numeric;
use crate::time::Context;
use crate::value::Datum::{self, Bool};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    // The binder answers for the types of a fixed length.
    scalar("pg_column_size(any) int4 stable", |_, a| size(&a[0])),
    // Pages are compressed, but single values never are.
    scalar("pg_column_compression(any) text stable", |_, _| Ok(Datum::Null)),
    scalar("*=(record, record) bool", |_, a| has_same_image(&a[0], &a[1]).map(Bool)),
    scalar("*<>(record, record) bool", |_, a| Ok(Bool(!has_same_image(&a[0], &a[1])?))),
    scalar("_decimal_key(numeric, int4, int4) numeric", decimal_key),
];

fn text(value: &Datum) -> Result<String> {
    Ok(value.try_text(&Context::default())?.unwrap_or_default())
}

/// Whether two values have the same bytes in PostgreSQL. Equal values can differ in them, as 1.0 and 1.00 do.
fn has_same_image(left: &Datum, right: &Datum) -> Result<bool> {
    let dissimilar = |message: &str| Err(SqlState::DATATYPE_MISMATCH.error(message.to_owned()));
    let are_same = |left: &[Datum], right: &[Datum]| -> Result<bool> {
        for (left, right) in left.iter().zip(right) {
            if !descend(|| has_same_image(left, right))? {
                return Ok(false);
            }
        }
        Ok(true)
    };
    match (left, right) {
        (Datum::Null, _) | (_, Datum::Null) => Ok(left.is_null() && right.is_null()),
        (Datum::Record(left), Datum::Record(right)) => match are_same(&left.values, &right.values)?
        {
            true if left.values.len() != right.values.len() => {
                dissimilar("cannot compare record types with different numbers of columns")
            }
            is_same => Ok(is_same),
        },
        (Datum::Array(left), Datum::Array(right)) => {
            Ok(left.bounds() == right.bounds() && are_same(left.items(), right.items())?)
        }
        (Datum::Float4(left), Datum::Float4(right)) => Ok(left.to_bits() == right.to_bits()),
        (Datum::Float8(left), Datum::Float8(right)) => Ok(left.to_bits() == right.to_bits()),
        _ if discriminant(left) != discriminant(right) => {
            dissimilar("cannot compare dissimilar column types")
        }
        // The text of the other types shows all that they store.
        _ => Ok(text(left)? == text(right)?),
    }
}

fn size(value: &Datum) -> Result<Datum> {
    const HEADER_BYTES: usize = 4;
    let bytes = match value {
        Datum::Text(_) | Datum::Bytes(_) => value.bytes().len(),
        _ => text(value)?.len(),
    };
    Ok(Datum::count(HEADER_BYTES + bytes))
}

/// The number that a foreign key looks for in a column of some precision and scale.
///
/// A number that no decimal of that scale equals becomes one that is too long for the column, so it finds no parent.
/// It has 120 bits of a hash, which tell it from the other orphans that a key may have while it is deferred or not valid.
fn decimal_key(_: &Context, a: &[Datum]) -> Result<Datum> {
    const DIGITS_MAX: i64 = 38;
    const GREATEST: i128 = 10_i128.pow(DIGITS_MAX as u32) - 1;
    let (number, precision) = (a[0].numeric(), a[1].int());
    let scale = a[2].int().clamp(0, DIGITS_MAX) as u16;
    let unscaled = match number.unscaled_at(scale) {
        Some(unscaled) if (-GREATEST..=GREATEST).contains(&unscaled) => unscaled,
        _ if precision < DIGITS_MAX => {
            let digest = hashed::<Sha256>(&[number.trimmed().to_string().as_bytes()])?;
            GREATEST
                - digest[..15]
                    .iter()
                    .fold(0, |sum, byte| sum << 8 | i128::from(*byte))
        }
        _ => {
            return Err(SqlState("23503").error(format!(
                "{number} violates a foreign key to a column of type numeric({precision},{scale})"
            )));
        }
    };
    Ok(Datum::Numeric(Numeric::new(unscaled, scale)))
}
