//! Evaluates an expression on one row. Tests use this as the reference for the vectorized code.

use std::cmp::Ordering;

use aurora_page::{Column, DataType, TIME_US_END, Value, ValueRef};

use super::Arithmetic;
use super::bound::{BoundExpr, Node, Typed};
use super::cast::{cast, text_of_float};
use super::compare::compare_exact;
use super::datum::{Datum, Kind};
use super::error::EvalError;
use super::kernel::Kernel;
use super::number::{exact, float, pow10_float, round_half_even};
use crate::stack::recurse;

/// Returns the value of a column by its index.
pub type Row<'f, 'r> = dyn Fn(usize) -> ValueRef<'r> + 'f;

/// Looks up the current row's result for a [`Kernel`] node (an operation on Arrow arrays). Returns `None` unless that
/// node was already computed for the whole page.
pub(crate) type PrecomputedLookup<'f> = dyn Fn(&Typed) -> Option<Datum<'static>> + 'f;

impl BoundExpr {
    /// Evaluates the expression on a row, which must have the schema that the expression was bound to.
    ///
    /// # Errors
    /// Overflow, division by zero, a failed cast, or [`EvalError::LongValue`] if a needed value is in overflow pages.
    pub fn evaluate<'r>(&self, row: &Row<'_, 'r>) -> Result<Datum<'r>, EvalError> {
        self.root.evaluate(row)
    }

    /// Whether a row meets the condition; `None` if that is unknown, because of nulls.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn test(&self, row: &Row<'_, '_>) -> Result<Option<bool>, EvalError> {
        self.root.test(row)
    }

    /// Evaluates the expression for assignment to a column. Rescales exact numbers without rounding, converts integers
    /// for a float column, and checks the range. The caller checks nullability.
    ///
    /// # Errors
    /// As for [`evaluate`](Self::evaluate), or the result does not fit the column.
    pub fn value_for(&self, column: &Column, row: &Row<'_, '_>) -> Result<Value, EvalError> {
        let value = self.evaluate(row)?;
        let target = Kind::of(column.data_type);
        let value = match (value, self.root.kind, target) {
            (Datum::Exact(v), from, to) if to.scale().is_some() => {
                let (have, want) = (from.scale().unwrap_or(0), to.scale().unwrap_or(0));
                Datum::Exact(rescale_exactly(v, have, want, column.data_type)?)
            }
            (value, from, to) => cast(value, from, to, None)?,
        };
        check_stored(&value, column.data_type)?;
        value.into_value(column.data_type)
    }
}

/// Checks the range of a value to be stored: years 1 to 9999 for finite dates and timestamps, one day for times, and no
/// overflow for float32. [`Datum::into_value`] checks exact numbers.
fn check_stored(value: &Datum<'_>, to: DataType) -> Result<(), EvalError> {
    let got = match (value, to) {
        _ if value.is_infinite_time() => return Ok(()),
        (Datum::Date(days), _) => return Datum::date((*days).into()).map(drop),
        (Datum::Timestamp(us), _) => return Datum::timestamp((*us).into()).map(drop),
        (Datum::Time(us), _) if !(0..TIME_US_END).contains(us) => {
            format!("{us} us, outside of a day")
        }
        (Datum::Float(wide), DataType::Float32)
            if wide.is_finite() && !(*wide as f32).is_finite() =>
        {
            "a float beyond 32 bits".to_owned()
        }
        _ => return Ok(()),
    };
    Err(EvalError::out_of_range(
        format!("a result that fits {to}"),
        got,
    ))
}

/// Converts an unscaled value from scale `have` to scale `want`. Fails rather than rounding.
fn rescale_exactly(v: i128, have: u8, want: u8, to: DataType) -> Result<i128, EvalError> {
    let fits = || format!("a result that fits {to}");
    if have <= want {
        return super::number::rescale(v, want - have)
            .map_err(|_| EvalError::out_of_range(fits(), "more than 38 digits"));
    }
    let power = super::number::pow10(have - want).unwrap_or(i128::MAX);
    if v % power != 0 {
        return Err(EvalError::out_of_range(
            fits(),
            "more decimal places than it holds; round the value first",
        ));
    }
    Ok(v / power)
}

impl Typed {
    /// Evaluates this node on a row, like [`BoundExpr::evaluate`].
    pub fn evaluate<'r>(&self, row: &Row<'_, 'r>) -> Result<Datum<'r>, EvalError> {
        self.evaluate_with(row, &|_| None)
    }

    /// Like [`evaluate`](Self::evaluate), but uses precomputed kernel results.
    #[inline]
    pub(crate) fn evaluate_with<'r>(
        &self,
        row: &Row<'_, 'r>,
        known: &PrecomputedLookup<'_>,
    ) -> Result<Datum<'r>, EvalError> {
        match self.node {
            // Skip the stack check for leaf nodes, which are the majority and do not recurse.
            Node::Column(_) | Node::Literal(_) => self.evaluate_node(row, known),
            _ => recurse(|| self.evaluate_node(row, known)),
        }
    }

    fn evaluate_node<'r>(
        &self,
        row: &Row<'_, 'r>,
        known: &PrecomputedLookup<'_>,
    ) -> Result<Datum<'r>, EvalError> {
        match &self.node {
            Node::Column(index) => {
                let value = Datum::load(row(*index), *index)?;
                debug_assert!(
                    value.is_null() || self.kind.holds(&value),
                    "{self:?}: {value:?}"
                );
                Ok(value)
            }
            Node::Literal(value) => Ok(value.clone()),
            Node::Not(_)
            | Node::IsNull(_)
            | Node::Compare(..)
            | Node::And(..)
            | Node::Or(..)
            | Node::In { .. } => Ok(self.test_with(row, known)?.map_or(Datum::Null, Datum::Bool)),
            Node::Negate(of) => match of.evaluate_with(row, known)? {
                Datum::Exact(v) => v
                    .checked_neg()
                    .map(Datum::Exact)
                    .ok_or_else(EvalError::digits),
                Datum::Float(v) => Ok(Datum::Float(-v)),
                other => null_or_kind_error("number", &other),
            },
            Node::Arithmetic(operator, left, right) => {
                let (a, b) = (
                    left.evaluate_with(row, known)?,
                    right.evaluate_with(row, known)?,
                );
                arithmetic(*operator, (a, left.kind), (b, right.kind))
            }
            Node::Case(branches, otherwise) => {
                for (condition, value) in branches {
                    if condition.test_with(row, known)? == Some(true) {
                        return value.evaluate_with(row, known);
                    }
                }
                otherwise
                    .as_ref()
                    .map_or(Ok(Datum::Null), |value| value.evaluate_with(row, known))
            }
            Node::Coalesce(of) => {
                for value in of {
                    let value = value.evaluate_with(row, known)?;
                    if !value.is_null() {
                        return Ok(value);
                    }
                }
                Ok(Datum::Null)
            }
            Node::Cast(of, limit) => match of.evaluate_with(row, known)? {
                // Format as `f32`, which needs fewer digits to round-trip.
                Datum::Float(v) if self.kind == Kind::Text && of.is_float32(row) => {
                    Ok(Datum::Text(text_of_float(v as f32).into()))
                }
                value => cast(value, of.kind, self.kind, *limit),
            },
            Node::Round(of, places) => Ok(match of.evaluate_with(row, known)? {
                Datum::Exact(v) => {
                    let have = of.kind.scale().unwrap_or(0);
                    Datum::Exact(round_half_even(v, have.saturating_sub(*places)))
                }
                Datum::Float(v) => {
                    let power = pow10_float(*places);
                    let rounded = (v * power).round_ties_even() / power;
                    Datum::Float(if rounded.is_finite() { rounded } else { v })
                }
                other => other,
            }),
            Node::Truncate(of, every) => Ok(match of.evaluate_with(row, known)? {
                Datum::Date(days) => Datum::date(every.floor_days(days.into()).into())?,
                Datum::Timestamp(us) => Datum::timestamp(every.floor_us(us).into())?,
                other => return null_or_kind_error("date or timestamp", &other),
            }),
            Node::Rewrite(of, rewrite) => match of.evaluate_with(row, known)? {
                Datum::Text(text) => Ok(rewrite.apply(text)?.map_or(Datum::Null, Datum::Text)),
                other => null_or_kind_error("text", &other),
            },
            Node::Json(of, query) => match of.evaluate_with(row, known)? {
                Datum::Text(std::borrow::Cow::Borrowed(text)) => query.apply(text.as_bytes()),
                Datum::Text(text) => Ok(query.apply(text.as_bytes())?.into_owned()),
                other => null_or_kind_error("document", &other),
            },
            Node::Call(function, of) => call(of, row, known, |values| {
                function.call(values, of[0].kind.scale().unwrap_or(0))
            }),
            Node::Sql(call, of) => {
                let values = of.iter().map(|of| of.evaluate_with(row, known));
                match call.apply(values.collect::<Result<_, _>>()?)? {
                    value if self.kind.holds(&value) => Ok(value),
                    other => null_or_kind_error("value of the bound type", &other),
                }
            }
            Node::Kernel(kernel, of) => match known(self) {
                Some(value) => Ok(value),
                None => call(of, row, known, |values| kernel.on_row(of, values)),
            },
        }
    }

    /// Whether the node is a float32 column or a cast to float32. All computed floats have 64 bits.
    fn is_float32(&self, row: &Row<'_, '_>) -> bool {
        match &self.node {
            Node::Column(index) => matches!(row(*index), ValueRef::Float32(_)),
            Node::Kernel(Kernel::Cast(to), _) => *to == DataType::Float32,
            Node::Cast(_, limit) => *limit == Some(DataType::Float32),
            _ => false,
        }
    }

    /// Evaluates this node as a condition. Returns `None` if the result is unknown (null).
    pub fn test(&self, row: &Row<'_, '_>) -> Result<Option<bool>, EvalError> {
        self.test_with(row, &|_| None)
    }

    /// Like [`test`](Self::test), but uses precomputed kernel results.
    pub(crate) fn test_with(
        &self,
        row: &Row<'_, '_>,
        known: &PrecomputedLookup<'_>,
    ) -> Result<Option<bool>, EvalError> {
        recurse(|| self.test_node(row, known))
    }

    fn test_node(
        &self,
        row: &Row<'_, '_>,
        known: &PrecomputedLookup<'_>,
    ) -> Result<Option<bool>, EvalError> {
        match &self.node {
            Node::Not(of) => Ok(of.test_with(row, known)?.map(|v| !v)),
            // An overflow value is never null, so it need not be fetched.
            Node::IsNull(of) => match of.evaluate_with(row, known) {
                Err(EvalError::LongValue { column, .. }) if of.node == Node::Column(column) => {
                    Ok(Some(false))
                }
                value => Ok(Some(value?.is_null())),
            },
            Node::And(left, right) => Ok(match left.test_with(row, known)? {
                Some(false) => Some(false),
                Some(true) => right.test_with(row, known)?,
                None => right.test_with(row, known)?.filter(|v| !v),
            }),
            Node::Or(left, right) => Ok(match left.test_with(row, known)? {
                Some(true) => Some(true),
                Some(false) => right.test_with(row, known)?,
                None => right.test_with(row, known)?.filter(|v| *v),
            }),
            Node::Compare(comparison, left, right) => {
                let (a, b) = (
                    left.evaluate_with(row, known)?,
                    right.evaluate_with(row, known)?,
                );
                let order = order((&a, left.kind), (&b, right.kind));
                Ok(order.map(|order| comparison.holds(order)))
            }
            Node::In {
                value,
                list,
                has_null,
                is_empty,
            } => {
                let value = value.evaluate_with(row, known)?;
                if value.is_null() {
                    // `NULL IN ()` is false, not unknown.
                    return Ok(is_empty.then_some(false));
                }
                let found = list.binary_search_by(|item| item.order(&value)).is_ok();
                Ok((found || !has_null).then_some(found))
            }
            _ => match self.evaluate_with(row, known)? {
                Datum::Null => Ok(None),
                Datum::Bool(v) => Ok(Some(v)),
                other => null_or_kind_error("bool", &other).map(|_| None),
            },
        }
    }
}

/// Evaluates the arguments and applies `function`. Returns null at the first null argument.
fn call<'r>(
    arguments: &[Typed],
    row: &Row<'_, 'r>,
    known: &PrecomputedLookup<'_>,
    function: impl FnOnce(&[Datum<'r>]) -> Result<Datum<'r>, EvalError>,
) -> Result<Datum<'r>, EvalError> {
    let mut values = Vec::with_capacity(arguments.len());
    for argument in arguments {
        match argument.evaluate_with(row, known)? {
            Datum::Null => return Ok(Datum::Null),
            value => values.push(value),
        }
    }
    function(&values)
}

impl Kind {
    fn holds(self, value: &Datum<'_>) -> bool {
        matches!(
            (self, value),
            (_, Datum::Null)
                | (Kind::Bool, Datum::Bool(_))
                | (Kind::Int | Kind::Decimal { .. }, Datum::Exact(_))
                | (Kind::Float, Datum::Float(_))
                | (Kind::Date, Datum::Date(_))
                | (Kind::Time, Datum::Time(_))
                | (Kind::Timestamp { .. }, Datum::Timestamp(_))
                | (Kind::Text | Kind::Json, Datum::Text(_))
                | (Kind::Bytes, Datum::Bytes(_))
                | (Kind::Uuid, Datum::Uuid(_))
        )
    }
}

/// Compares two values of compatible kinds. Returns `None` if either is null.
fn order((a, s): (&Datum<'_>, Kind), (b, t): (&Datum<'_>, Kind)) -> Option<Ordering> {
    match (a, b) {
        (Datum::Null, _) | (_, Datum::Null) => None,
        (Datum::Exact(a), Datum::Exact(b)) => Some(compare_exact(
            (*a, s.scale().unwrap_or(0)),
            (*b, t.scale().unwrap_or(0)),
        )),
        (a, b) => Some(a.order(b)),
    }
}

fn arithmetic<'a>(
    operator: Arithmetic,
    (a, s): (Datum<'a>, Kind),
    (b, t): (Datum<'a>, Kind),
) -> Result<Datum<'a>, EvalError> {
    let sign = if operator == Arithmetic::Sub { -1 } else { 1 };
    Ok(match (a, b) {
        (Datum::Null, _) | (_, Datum::Null) => Datum::Null,
        (Datum::Exact(a), Datum::Exact(b)) => {
            let scales = (s.scale().unwrap_or(0), t.scale().unwrap_or(0));
            Datum::Exact(exact(operator, (a, scales.0), (b, scales.1))?)
        }
        (Datum::Float(a), Datum::Float(b)) => Datum::Float(float(operator, a, b)?),
        (a, b) if a.is_infinite_time() && !b.is_null() || b.is_infinite_time() && !a.is_null() => {
            return Err(EvalError::out_of_range(
                "a finite date or timestamp",
                "infinity".to_owned(),
            ));
        }
        (Datum::Date(a), Datum::Date(b)) => Datum::Exact(i128::from(a) - i128::from(b)),
        (Datum::Date(days), Datum::Exact(by)) | (Datum::Exact(by), Datum::Date(days)) => {
            Datum::date(by.saturating_mul(sign).saturating_add(days.into()))?
        }
        (Datum::Timestamp(a), Datum::Timestamp(b)) => Datum::Exact(i128::from(a) - i128::from(b)),
        (Datum::Timestamp(us), Datum::Exact(by)) | (Datum::Exact(by), Datum::Timestamp(us)) => {
            Datum::timestamp(by.saturating_mul(sign).saturating_add(us.into()))?
        }
        (other, _) => return null_or_kind_error("number", &other),
    })
}

/// Passes a null through. Any other value means that the row does not match the bound schema, which is an error.
fn null_or_kind_error<'a>(expected: &'static str, got: &Datum<'_>) -> Result<Datum<'a>, EvalError> {
    match got {
        Datum::Null => Ok(Datum::Null),
        _ => Err(EvalError::WrongKind {
            expected,
            got: "value of another type",
        }),
    }
}
