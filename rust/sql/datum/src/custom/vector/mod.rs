//! pgvector's types `vector`, `halfvec` and `sparsevec`. A value holds the bytes that a column stores.

mod format;
mod functions;

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use aurora_vector::{Element, sparse_entries};

use crate::cast::rules::Coercion::{self, Assignment, Implicit};
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState, ensure};
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Modifier, Type};
use crate::value::Datum;
use crate::value::array::Array;
use crate::value::custom::CustomValue;

/// `vector`, with floats of 32 bits.
pub static VECTOR: CustomType = CustomType {
    casts: &[
        cast_to::<0>(Type::Array(&Type::Int4), &VECTOR, Assignment),
        cast_to::<0>(Type::Array(&Type::Float4), &VECTOR, Assignment),
        cast_to::<0>(Type::Array(&Type::Float8), &VECTOR, Assignment),
        cast_to::<0>(Type::Array(&Type::Numeric), &VECTOR, Assignment),
        cast_to::<0>(HALFVEC.ty(), &VECTOR, Assignment),
        cast_to::<0>(SPARSEVEC.ty(), &VECTOR, Assignment),
        Cast::new(VECTOR.ty(), Type::Array(&Type::Float4), Implicit, to_array),
    ],
    functions: functions::FUNCTIONS,
    ..described(["_vector", "vector", "vector_"], 15_400, Element::Float32)
};

/// `halfvec`, with floats of 16 bits.
pub static HALFVEC: CustomType = CustomType {
    casts: &[
        cast_to::<1>(Type::Array(&Type::Int4), &HALFVEC, Assignment),
        cast_to::<1>(Type::Array(&Type::Float4), &HALFVEC, Assignment),
        cast_to::<1>(Type::Array(&Type::Float8), &HALFVEC, Assignment),
        cast_to::<1>(Type::Array(&Type::Numeric), &HALFVEC, Assignment),
        cast_to::<1>(VECTOR.ty(), &HALFVEC, Implicit),
        cast_to::<1>(SPARSEVEC.ty(), &HALFVEC, Assignment),
        Cast::new(
            HALFVEC.ty(),
            Type::Array(&Type::Float4),
            Assignment,
            to_array,
        ),
    ],
    ..described(
        ["_halfvec", "halfvec", "halfvec_"],
        15_410,
        Element::Float16,
    )
};

/// `sparsevec`, which stores no zeros.
pub static SPARSEVEC: CustomType = CustomType {
    casts: &[
        cast_to::<2>(Type::Array(&Type::Int4), &SPARSEVEC, Assignment),
        cast_to::<2>(Type::Array(&Type::Float4), &SPARSEVEC, Assignment),
        cast_to::<2>(Type::Array(&Type::Float8), &SPARSEVEC, Assignment),
        cast_to::<2>(Type::Array(&Type::Numeric), &SPARSEVEC, Assignment),
        cast_to::<2>(VECTOR.ty(), &SPARSEVEC, Implicit),
        cast_to::<2>(HALFVEC.ty(), &SPARSEVEC, Implicit),
    ],
    ..described(
        ["_sparsevec", "sparsevec", "sparsevec_"],
        15_420,
        Element::Sparse,
    )
};

const fn described(
    [array, name, stem]: [&'static str; 3],
    oid: u32,
    element: Element,
) -> CustomType {
    CustomType {
        extension: Some("vector"),
        embedding: Some(element),
        storage: "e",
        receive: format::receive,
        ..CustomType::new(
            [array, name],
            [oid, oid + 1],
            (stem, [oid + 2, oid + 3, oid + 4, oid + 5]),
            format::parse,
        )
    }
}

/// `CODE` is that of the target's [`Element`].
const fn cast_to<const CODE: usize>(
    from: Type,
    to: &'static CustomType,
    coercion: Coercion,
) -> Cast {
    Cast::new(from, to.ty(), coercion, |_, value| {
        convert(value, Element::ALL[CODE])
    })
}

fn convert(value: &Datum, to: Element) -> Result<Datum> {
    let Datum::Array(array) = value else {
        let from: &Embedding = value.get();
        check_dimensions(to, from.dimensions() as i64)?;
        return Embedding::of_numbers(to, &from.numbers());
    };
    ensure(array.dimensions().len() <= 1, || {
        invalid("array must be 1-D")
    })?;
    let number = |item: &Datum| match item {
        Datum::Int(number) => Ok(*number as f32),
        Datum::Float4(number) => Ok(*number),
        Datum::Float8(number) => Ok(*number as f32),
        Datum::Numeric(number) => {
            crate::float::parse(&number.to_string(), Type::Float4).map(|it| it as f32)
        }
        _ => Err(SqlState::NULL_VALUE_NOT_ALLOWED.error("array must not contain nulls")),
    };
    Embedding::of_numbers(
        to,
        &array
            .items()
            .iter()
            .map(number)
            .collect::<Result<Vec<_>>>()?,
    )
}

fn to_array(_: &Context, value: &Datum) -> Result<Datum> {
    let items = value
        .get::<Embedding>()
        .numbers()
        .into_iter()
        .map(Datum::Float4);
    Ok(Datum::Array(Array::new(items.collect()).into()))
}

fn invalid(message: impl Into<String>) -> Error {
    SqlState::DATA_EXCEPTION.error(message)
}

fn too_many(element: Element, most: usize, what: &str) -> Error {
    SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
        "{} cannot have more than {most} {what}",
        element.name()
    ))
}

fn check_dimensions(element: Element, count: i64) -> Result<()> {
    let most = element.dimensions_max();
    ensure(count >= 1, || {
        invalid(format!("{} must have at least 1 dimension", element.name()))
    })?;
    ensure(count as usize <= most, || {
        too_many(element, most, "dimensions")
    })
}

fn check_finite(element: Element, numbers: &[f32]) -> Result<()> {
    numbers
        .iter()
        .find(|number| !number.is_finite())
        .map_or(Ok(()), |number| {
            let what = if number.is_nan() {
                "NaN"
            } else {
                "infinite value"
            };
            Err(invalid(format!("{what} not allowed in {}", element.name())))
        })
}

/// A value of one of the three types.
#[derive(Debug)]
pub struct Embedding {
    element: Element,
    bytes: Vec<u8>,
}

impl Embedding {
    /// The value with these stored bytes.
    pub fn of_bytes(element: Element, bytes: Vec<u8>) -> Result<Datum> {
        if element.is_valid(&bytes) {
            return Ok(Datum::custom(Embedding { element, bytes }));
        }
        let numbers = element.numbers(&bytes);
        check_dimensions(element, element.dimensions(&bytes) as i64)?;
        check_finite(element, &numbers)?;
        Err(match element {
            _ if numbers.len() > Element::NUMBERS_MAX => {
                too_many(element, Element::NUMBERS_MAX, "non-zero elements")
            }
            Element::Sparse => {
                invalid("sparsevec indices must be distinct, ascending and within its dimensions")
            }
            _ => invalid(format!(
                "{} bytes are not a {}",
                bytes.len(),
                element.name()
            )),
        })
    }

    /// The value with one number for each dimension.
    pub fn of_numbers(element: Element, numbers: &[f32]) -> Result<Datum> {
        /// The least number that rounds to infinity in 16 bits.
        const HALF_END: f32 = 65_520.0;
        check_finite(element, numbers)?;
        if element == Element::Float16
            && let Some(large) = numbers.iter().find(|number| number.abs() >= HALF_END)
        {
            return Err(format::out_of_range(
                element,
                &crate::float::format4(*large),
            ));
        }
        Embedding::of_bytes(element, element.encode(numbers))
    }

    /// The bytes from which distances are computed, for a vector or a string of bits.
    pub fn bytes_of(value: &Datum) -> Vec<u8> {
        match value.downcast::<Embedding>() {
            Some(vector) => vector.bytes.clone(),
            None => Element::pack_bits(super::bits::bits(value)),
        }
    }

    /// Its kind.
    pub fn element(&self) -> Element {
        self.element
    }

    /// Its stored bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The number of its dimensions.
    pub fn dimensions(&self) -> usize {
        self.element.dimensions(&self.bytes)
    }

    /// One number for each dimension.
    pub fn numbers(&self) -> Vec<f32> {
        if self.element != Element::Sparse {
            return self.element.numbers(&self.bytes);
        }
        let mut numbers = vec![0.0; self.dimensions()];
        sparse_entries(&self.bytes)
            .for_each(|(position, value)| numbers[position as usize] = value);
        numbers
    }

    /// Words that compare as the values do: by their numbers, and then by their dimensions.
    fn order(&self) -> Vec<u32> {
        let word = |number: f32| {
            if number < 0.0 {
                !number.to_bits()
            } else {
                number.to_bits() | 1 << 31
            }
        };
        if self.element != Element::Sparse {
            return self.numbers().into_iter().map(word).collect();
        }
        // Against a zero of the other vector, a negative number must sort first and a positive one last.
        let entries = sparse_entries(&self.bytes)
            .flat_map(|(at, value)| [if value < 0.0 { at } else { !at }, word(value)]);
        entries.chain([self.dimensions() as u32]).collect()
    }
}

impl Ord for Embedding {
    fn cmp(&self, other: &Embedding) -> Ordering {
        self.order().cmp(&other.order())
    }
}

partial_ord_from_ord!(Embedding);

impl PartialEq for Embedding {
    fn eq(&self, other: &Embedding) -> bool {
        self.order() == other.order()
    }
}

impl Eq for Embedding {}

impl Hash for Embedding {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.order().hash(state);
    }
}

impl CustomValue for Embedding {
    fn ty(&self) -> Type {
        [&VECTOR, &HALFVEC, &SPARSEVEC][self.element as usize].ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(format::text(self))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        format::send(self, out);
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.order().into_iter().flat_map(u32::to_be_bytes));
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.bytes.len()
    }

    fn fit(&self, modifier: Modifier, _: bool) -> Result<Option<Datum>> {
        match (modifier, self.dimensions()) {
            (Modifier::Dimensions(wanted), own) if wanted as usize != own => {
                Err(invalid(format!("expected {wanted} dimensions, not {own}")))
            }
            _ => Ok(None),
        }
    }
}
