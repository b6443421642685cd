//! Aggregates and window functions.

use aurora_datum::{Function, Result, SqlState, Type};
use aurora_sql_plan::{AggregateCall, Expr, Shape, SortKey, WindowFunction};
use sqlparser::ast;

use super::arithmetic::{bits, float_quotient, quotient};
use super::collations::yielding_to;
use super::common::collation_of;
use super::compare::{equality_key, order_key, order_of};
use super::convert::{call, converted, number, plain, rounded, shared_call, signature, widened_if};
use super::digits::{as_operand, materialized};
use super::fault;
use super::types::{
    Class, as_computed, bit_number, decimal_shape, fixed, integer, is_binary, wide,
};
use crate::bind::expr::record;
use crate::bind::function::window::window_function;
use crate::bind::function::{Call, resolve};
use crate::bind::scope::Clause;
use crate::bind::{Binder, slots_read, syntax_error};

const AGGREGATES: &str = "count sum avg min max group_concat json_arrayagg json_objectagg bit_and bit_or bit_xor std \
    stddev stddev_pop stddev_samp variance var_pop var_samp";

/// A function, its arguments, and the type of its result.
type Signature = (&'static Function, Vec<Expr>, Type);

/// What all aggregates of one written call have in common.
struct Written<'t> {
    call: &'t Call<'t>,
    over: Option<&'t ast::WindowType>,
    is_distinct: bool,
    order: Vec<SortKey>,
    filter: Option<Expr>,
}

/// An aggregate that PostgreSQL has too.
fn shared(name: &str, arguments: Vec<Expr>) -> Result<Signature> {
    let resolved = resolve(name, &arguments)?;
    Ok((resolved.function, arguments, resolved.result))
}

fn extreme(name: &str, value: Expr) -> Result<Signature> {
    let key = match Class::of(&value) {
        Class::Json => order_key(value.clone())?,
        _ if order_of(&value).is_some() => {
            equality_key(value.clone().with_shape(collation_of([&value])))?
        }
        Class::Bytes => value.clone(),
        Class::Int => return shared(name, vec![number(value)?]),
        _ => return shared(name, vec![value]),
    };
    signature(&format!("_{name}_by"), vec![value, key])
}

impl Binder<'_> {
    /// `None` if the call is that of a scalar function.
    pub(super) fn mysql_aggregate(
        &mut self,
        call: &Call<'_>,
        over: Option<&ast::WindowType>,
    ) -> Result<Option<Expr>> {
        let name = call.name.as_str();
        if window_function(name).is_some() {
            let over =
                over.map_or_else(|| syntax_error(format!("{name} needs an OVER clause")), Ok)?;
            return self.mysql_window_call(call, over).map(Some);
        }
        if !AGGREGATES.split(' ').any(|known| known == name) {
            return Ok(None);
        }
        if over.is_none() && self.check_aggregate_allowed().is_err() {
            let number = if self.level.clause == Clause::GroupBy {
                1056
            } else {
                1111
            };
            return fault(
                SqlState::GROUPING_ERROR,
                number,
                "Invalid use of group function",
            );
        }
        let clause = if over.is_some() {
            Clause::WindowArgument
        } else {
            Clause::AggregateArgument
        };
        let (arguments, order) = self.in_clause(clause, |binder| {
            let arguments = binder.written_arguments(call.arguments)?;
            let order = call
                .order
                .iter()
                .map(|key| binder.argument_order(key, &arguments));
            let order = order.collect::<Result<Vec<_>>>()?;
            Ok((arguments, order))
        })?;
        arguments
            .iter()
            .try_for_each(|argument| self.count_copy(argument))?;
        if over.is_none() {
            self.check_aggregate_input(&slots_read(&arguments))
                .map_err(|error| match error.state() {
                    SqlState::GROUPING_ERROR => error.mysql(1111),
                    _ => error,
                })?;
        }
        let written = Written {
            call,
            over,
            is_distinct: call.distinct,
            order,
            filter: None,
        };
        self.aggregate_of(written, arguments).map(Some)
    }

    /// A key of the ORDER BY of GROUP_CONCAT. A number stands for an argument.
    fn argument_order(&mut self, key: &ast::OrderByExpr, arguments: &[Expr]) -> Result<SortKey> {
        let position = match &key.expr {
            ast::Expr::Value(value) => value.to_string().parse::<usize>().ok(),
            _ => None,
        };
        match position.and_then(|position| arguments.get(position.checked_sub(1)?)) {
            Some(argument) => {
                crate::bind::query::order::directed(self.dialect, order_key(argument.clone())?, key)
            }
            None => self.sort_key(key),
        }
    }

    fn mysql_window_call(&mut self, call: &Call<'_>, over: &ast::WindowType) -> Result<Expr> {
        let mut shape = Shape::default();
        let value = self.over_window(call, over, |binder| {
            let (function, arguments, ty) = binder.window_signature(call)?;
            if let Some(first) = arguments
                .first()
                .filter(|_| function != WindowFunction::Ntile)
            {
                shape = as_operand(first.clone()).shape;
            }
            shape.is_rank |= matches!(
                function,
                WindowFunction::RowNumber
                    | WindowFunction::Rank
                    | WindowFunction::DenseRank
                    | WindowFunction::Ntile
            );
            Ok((function, arguments, ty))
        })?;
        Ok(value.with_shape(shape))
    }

    fn add_call(
        &mut self,
        written: &Written<'_>,
        (function, arguments, ty): Signature,
    ) -> Result<Expr> {
        if let Some(over) = written.over {
            return self.over_window(written.call, over, |_| {
                Ok((WindowFunction::Aggregate(function), arguments, ty))
            });
        }
        let call = AggregateCall {
            slot: 0,
            function,
            arguments,
            distinct: written.is_distinct,
            filter: written.filter.clone(),
            order: written.order.clone(),
        };
        Ok(self.add_aggregate(call, ty))
    }

    fn aggregate_of(&mut self, mut written: Written<'_>, mut arguments: Vec<Expr>) -> Result<Expr> {
        let name = written.call.name.as_str();
        let mut shape = Shape::default();
        let signature = match (name, arguments.len()) {
            ("count", 0) if written.call.is_star() => shared(name, arguments)?,
            ("count", 1) if !written.is_distinct => {
                shared(name, vec![rounded(arguments.remove(0))?])?
            }
            ("count", 1..) if written.is_distinct => {
                let mut keys = arguments
                    .into_iter()
                    .map(|value| equality_key(materialized(value)?))
                    .collect::<Result<Vec<_>>>()?;
                if keys.len() > 1 {
                    written.filter = Some(Expr::all(
                        keys.iter()
                            .map(|key| key.clone().tested_for_null().negated())
                            .collect(),
                    ));
                    keys = vec![record(keys)];
                }
                shared(name, keys)?
            }
            ("sum" | "avg", 1) => {
                let value = match written.is_distinct {
                    true => materialized(arguments.remove(0))?,
                    false => arguments.remove(0),
                };
                return self.sum_or_average(&written, number(value)?);
            }
            ("min" | "max", 1) => {
                let value = as_computed(as_operand(plain(arguments.remove(0))?));
                shape = Shape {
                    labels: None,
                    ..value.shape
                };
                written.is_distinct = false;
                extreme(name, value)?
            }
            ("group_concat", 2..) => return self.concatenation(written, arguments),
            _ if written.is_distinct => return syntax_error(format!("{name} takes no DISTINCT")),
            ("json_arrayagg", 1) => signature("_json_array_agg", arguments)?,
            ("json_objectagg", 2) => signature("_json_object_agg", arguments)?,
            ("bit_and" | "bit_or" | "bit_xor", 1) => {
                let signature = signature(&format!("_{name}"), vec![bits(arguments.remove(0))?])?;
                return self.add_call(&written, signature).map(wide);
            }
            (
                "std" | "stddev" | "stddev_pop" | "stddev_samp" | "variance" | "var_pop"
                | "var_samp",
                1,
            ) => {
                let function = match name.ends_with("samp") {
                    true => "_var_samp",
                    false => "_var_pop",
                };
                let variance = self.add_call(&written, signature(function, arguments)?)?;
                return match name.starts_with("std") {
                    true => call("sqrt", [variance]),
                    false => Ok(variance),
                };
            }
            _ => {
                return syntax_error(format!(
                    "wrong number of arguments for the aggregate {name}"
                ));
            }
        };
        Ok(self.add_call(&written, signature)?.with_shape(shape))
    }

    fn sum_or_average(&mut self, written: &Written<'_>, value: Expr) -> Result<Expr> {
        let (class, own) = (Class::of(&value), value.shape);
        let scale = if class <= Class::Wide {
            Some(0)
        } else {
            own.scale
        };
        let shape = decimal_shape(scale, own.is_unrounded);
        let counted = (written.call.name == "avg").then(|| value.clone());
        let mut sum = self
            .add_call(written, shared("sum", vec![value])?)?
            .with_shape(shape);
        if class == Class::Double {
            // MySQL begins with 0, so a sum is never -0.
            let zero = converted(integer(0), Class::Double)?;
            sum = fixed(shared_call("+", [sum, zero])?, own.fixed_digits);
        }
        let Some(counted) = counted else {
            return Ok(sum);
        };
        let count = self.add_call(written, shared("count", vec![counted])?)?;
        // Without rows the sum is null, so nothing is divided by zero.
        match class {
            Class::Double => float_quotient(sum, count),
            _ => quotient(sum, count),
        }
    }

    /// GROUP_CONCAT. The last argument is its separator.
    fn concatenation(&mut self, mut written: Written<'_>, mut values: Vec<Expr>) -> Result<Expr> {
        let (separator, shape) = (values.remove(values.len() - 1), collation_of(&values));
        let mut values = values
            .into_iter()
            .map(|value| yielding_to(shape, materialized(value)?))
            .collect::<Result<Vec<_>>>()?;
        let is_binary = values.iter().any(is_binary);
        // Where MySQL sorts the rows, it keeps a `BIT` as a number.
        if written.is_distinct || !written.order.is_empty() {
            values = values.into_iter().map(bit_number).collect();
        }
        let mut keys = Vec::new();
        if std::mem::take(&mut written.is_distinct) {
            keys = values
                .iter()
                .cloned()
                .map(order_key)
                .collect::<Result<_>>()?;
            let ascending = |key: &Expr| SortKey::ascending_from_null(key.clone());
            written.order.extend(keys.iter().map(ascending));
        }
        let text = |value| widened_if(is_binary, value);
        let arguments = vec![text(self.scalar_call("concat", values)?)?, text(separator)?];
        let key = (!keys.is_empty()).then(|| record(keys));
        let (function, converted, ty) = signature("_concat_agg", arguments)?;
        let joined = self.add_call(
            &written,
            (function, converted.into_iter().chain(key).collect(), ty),
        )?;
        let has_one_byte = is_binary || shape.text_collation.charset().char_bytes_max() == 1;
        let joined = shared_call(
            "within_group_concat_max_len",
            [joined, Expr::boolean(has_one_byte)],
        )?;
        if is_binary {
            call("_narrow", [joined])
        } else {
            Ok(joined.with_shape(shape))
        }
    }
}
