//! `query_int`, the type of the extension `intarray`: a condition on the elements of an array.

use super::formula::Formula;
use crate::builtins::extensions::intarray::set_of;
use crate::chunked;
use crate::comparison::{equal_by, ordered_by};
use crate::error::{Error, Result};
use crate::function::scalar;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::custom::CustomValue;

pub(super) static QUERY_INT: CustomType = CustomType {
    extension: Some("intarray"),
    is_comparable: false,
    storage: "p",
    functions: &[
        scalar("@@ boolop(int4[], query_int) bool", |_, a| {
            satisfies(&a[0], &a[1])
        }),
        scalar("~~ rboolop(query_int, int4[]) bool", |_, a| {
            satisfies(&a[1], &a[0])
        }),
        // It always fails in PostgreSQL too.
        scalar("querytree(query_int) text", |_, _| {
            Err(Error::unsupported("querytree"))
        }),
    ],
    ..CustomType::new(
        ["_query_int", "query_int"],
        [15_050, 15_051],
        ("bqarr_", [15_052, 15_053, 15_054, 15_055]),
        parse,
    )
};

#[derive(Debug)]
pub(crate) struct IntegerQuery {
    text: String,
    pub formula: Formula<i64>,
}

fn parse(_: &Context, text: &str, _: Type) -> Result<Datum> {
    let formula = Formula::parse("query_int", text, |scanner| Ok(read_integer(scanner)))?;
    let text = formula.text(|number, out| out.push_str(&number.to_string()));
    Ok(Datum::custom(IntegerQuery { text, formula }))
}

/// As in C, a leading zero makes the number octal. It then ends before an 8 or a 9.
fn read_integer(scanner: &mut Scanner<'_>) -> Option<i64> {
    const CHARACTERS_MAX: usize = 15;
    let (is_negative, digits) = (scanner.eat("-"), scanner.digits());
    if !(1..=CHARACTERS_MAX).contains(&(usize::from(is_negative) + digits.len())) {
        return None;
    }
    let radix = if digits.starts_with('0') { 8 } else { 10 };
    let values = digits.chars().map_while(|digit| digit.to_digit(radix));
    let size = values.fold(0, |sum, digit| sum * i64::from(radix) + i64::from(digit));
    Some(if is_negative { -size } else { size }).filter(|number| i32::try_from(*number).is_ok())
}

fn satisfies(array: &Datum, query: &Datum) -> Result<Datum> {
    let (elements, formula) = (set_of(array)?, &query.get::<IntegerQuery>().formula);
    let holds = formula.holds(|number| Ok(elements.binary_search(number).is_ok()));
    holds.map(Datum::Bool)
}

impl CustomValue for IntegerQuery {
    fn ty(&self) -> Type {
        QUERY_INT.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        chunked::owned(&self.text)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(self.text.as_bytes());
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.text.len() + size_of_val(self.formula.nodes())
    }
}

equal_by!(IntegerQuery, text);
ordered_by!(IntegerQuery, text);
