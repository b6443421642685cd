//! The values of `int2vector` and `oidvector`, the catalog's lists of numbers.

use super::Datum;
use super::array::Array;
use super::custom::CustomValue;
use crate::comparison::ordered_by;
use crate::error::Result;
use crate::interrupt::paced;
use crate::time::Context;
use crate::types::Type;

/// A list of numbers without nulls, whose first subscript is 0.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Vector {
    has_oids: bool,
    numbers: Vec<i64>,
}

impl Datum {
    /// A value of `ty`, which is `int2vector` or `oidvector`.
    pub fn vector(ty: Type, numbers: impl IntoIterator<Item = i64>) -> Datum {
        Datum::custom(Vector {
            has_oids: ty == Type::OidVector,
            numbers: numbers.into_iter().collect(),
        })
    }
}

impl Vector {
    /// Its elements.
    pub fn numbers(&self) -> &[i64] {
        &self.numbers
    }

    pub(crate) fn element_type(ty: Type) -> Type {
        ty.vector_as_array().element().unwrap_or(ty)
    }

    /// The vector with an array's elements, if the array has the shape of one.
    pub(crate) fn from_array(value: &Datum, ty: Type) -> Option<Datum> {
        let Datum::Array(array) = value else {
            return None;
        };
        let fits = matches!(array.bounds()[..], [] | [(0, _)])
            && !array.items().iter().any(Datum::is_null);
        fits.then(|| Datum::vector(ty, array.items().iter().map(Datum::int)))
    }

    pub(crate) fn to_array(&self) -> Datum {
        Array::from_zero(self.numbers.iter().copied().map(Datum::Int).collect()).into()
    }

    fn order_key(&self) -> (bool, u32, &[i64]) {
        (self.has_oids, self.rank(), self.numbers())
    }

    /// What is compared before the numbers. Only an `oidvector` sorts by its length.
    fn rank(&self) -> u32 {
        if self.has_oids {
            self.numbers.len() as u32
        } else {
            0
        }
    }
}

ordered_by!(Vector, order_key());

impl CustomValue for Vector {
    fn ty(&self) -> Type {
        if self.has_oids {
            Type::OidVector
        } else {
            Type::Int2Vector
        }
    }

    fn text(&self, _: &Context) -> Result<String> {
        let mut text = String::new();
        for number in paced(self.numbers.iter()) {
            text.push_str(&number?.to_string());
            text.push(' ');
        }
        text.pop();
        Ok(text)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        // The header is that of an array, but it has one dimension even without elements.
        let element = Vector::element_type(self.ty());
        let header = [1, 0, element.oid(), self.numbers.len() as u32, 0];
        out.extend(header.into_iter().flat_map(u32::to_be_bytes));
        for number in &self.numbers {
            Datum::Int(*number).write_field(Some(element), context, out)?;
        }
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        let least = if self.has_oids {
            0
        } else {
            i64::from(i16::MIN)
        };
        out.extend(self.rank().to_be_bytes());
        for number in &self.numbers {
            out.extend(((number - least) as u32).to_be_bytes());
        }
        Ok(())
    }

    fn to_json(&self) -> Option<Result<Datum>> {
        let item = |number: &i64| match self.has_oids {
            true => Datum::text(number.to_string()),
            false => Datum::Int(*number),
        };
        Some(Ok(Datum::list(self.numbers.iter().map(item).collect())))
    }

    fn heap_bytes(&self) -> usize {
        size_of_val(self.numbers())
    }
}
