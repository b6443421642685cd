//! Aggregates that gather their input into a string, an array or JSON.

use crate::builtins::json_build::{json_members, jsonb_array, jsonb_object};
use crate::chunked;
use crate::error::{Result, SqlState, check_size};
use crate::function::{Accumulator, Declaration, aggregate};
use crate::interrupt::spend;
use crate::time::Context;
use crate::value::Datum;
use crate::value::array::{Array, subscript_error};
use crate::value::to_json;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    aggregate("string_agg(text, text) text nulls", || {
        join(|bytes| Datum::text(String::from_utf8_lossy(bytes)))
    }),
    aggregate("string_agg(bytea, bytea) bytea nulls", || {
        join(|bytes| Datum::Bytes(bytes.into()))
    }),
    aggregate("array_agg(anynonarray) anyarray nulls", || {
        gather(|_, values| chunked::cloned(values).map(Datum::list))
    }),
    aggregate("array_agg(anyarray) anyarray nulls", || gather(stack)),
    aggregate("json_agg(anyelement) json stable nulls", || {
        gather(json_rows)
    }),
    aggregate("jsonb_agg(anyelement) jsonb stable nulls", || {
        gather(jsonb_array)
    }),
    aggregate("json_object_agg(any, any) json stable nulls", || {
        gather(|c, values| json_members(c, values, "{ ", " }"))
    }),
    aggregate("jsonb_object_agg(any, any) jsonb stable nulls", || {
        gather(jsonb_object)
    }),
];

struct Join {
    bytes: Option<Vec<u8>>,
    finish: fn(&[u8]) -> Datum,
}

fn join(finish: fn(&[u8]) -> Datum) -> Box<dyn Accumulator> {
    Box::new(Join {
        bytes: None,
        finish,
    })
}

impl Accumulator for Join {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let Some(value) = arguments[0].non_null() else {
            return Ok(());
        };
        let separator = arguments[1].non_null().filter(|_| self.bytes.is_some());
        let bytes = self.bytes.get_or_insert_default();
        let separator = separator.map_or(&[][..], Datum::bytes);
        check_size(bytes.len() + separator.len() + value.bytes().len())?;
        bytes.extend_from_slice(separator);
        bytes.extend_from_slice(value.bytes());
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        check_size(self.bytes.as_ref().map_or(0, Vec::len))?;
        Ok(self.bytes.as_deref().map_or(Datum::Null, self.finish))
    }
}

/// Keeps the arguments of all rows, one after another.
struct Gather {
    values: Vec<Datum>,
    bytes: usize,
    finish: Finish,
}

type Finish = fn(&Context, &[Datum]) -> Result<Datum>;

pub(in crate::builtins) fn gather(finish: Finish) -> Box<dyn Accumulator> {
    Box::new(Gather {
        values: Vec::new(),
        bytes: 0,
        finish,
    })
}

impl Accumulator for Gather {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        self.bytes +=
            size_of_val(arguments) + arguments.iter().map(Datum::heap_bytes).sum::<usize>();
        self.values.extend_from_slice(arguments);
        check_size(self.bytes)
    }

    fn result(&self, context: &Context) -> Result<Datum> {
        // A window asks once for each row.
        spend(self.bytes)?;
        if self.values.is_empty() {
            Ok(Datum::Null)
        } else {
            check_size(self.bytes)?;
            (self.finish)(context, &self.values)
        }
    }
}

fn stack(_: &Context, arrays: &[Datum]) -> Result<Datum> {
    if arrays.iter().any(Datum::is_null) {
        return Err(SqlState::NULL_VALUE_NOT_ALLOWED.error("cannot accumulate null arrays"));
    }
    if arrays[0].array().items().is_empty() {
        return Err(subscript_error("cannot accumulate empty arrays"));
    }
    Array::stack(arrays).map(Datum::from)
}

pub(in crate::builtins) fn json_rows(context: &Context, values: &[Datum]) -> Result<Datum> {
    let mut out = String::from("[");
    for (index, value) in values.iter().enumerate() {
        if index > 0 {
            out.push_str(if matches!(value, Datum::Array(_) | Datum::Record(_)) {
                ", \n "
            } else {
                ", "
            });
        }
        to_json::write(&mut out, context, value, ",")?;
    }
    Ok(Datum::Json((out + "]").into()))
}
