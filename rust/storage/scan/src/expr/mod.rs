//! Expressions over the columns of one row, used by filters, computed columns, CHECK constraints, expression indexes
//! and updates.
//!
//! ```text
//!   Expr (a tree, columns by name or id)  --encode/decode-->  bytes in the catalogue, in a plan
//!        |  bind(&Schema): resolves columns, checks types, coerces literals
//!        v
//!   BoundExpr  --evaluate(row)-->  Datum      --test(row)-->  Some(true) | Some(false) | None
//! ```
//! Semantics:
//!
//! - Logic is three-valued, as in SQL. A comparison with null is null, and `false AND null` is false. A row passes a
//!   filter only if the condition is true, and violates a CHECK only if it is false.
//! - Integers and decimals are exact. Intermediate results have 128 bits, and overflow is an error.
//! - Floats have 64 bits. An integer is implicitly converted to float, but a decimal is not. Dividing two integers
//!   gives a float, and decimals must be cast before division.
//! - Floats have a total order, as in keys: -0 equals 0, and NaN equals NaN and sorts after infinity.
//! - Subtracting dates gives days, and subtracting timestamps gives microseconds. Such numbers can be added back, and a
//!   duration constant is converted to one. A result outside the years 1 to 9999 is an error.
//! - AND, OR, CASE and COALESCE evaluate from left to right and short-circuit: a skipped operand cannot raise an error.
//!
//! Less common functions use Arrow's kernels, unless those round, format or match differently: stored indexes depend on
//! the exact meaning. An expression's size is limited because a computed column is inlined at each use, so a chain of
//! steps could grow exponentially.

mod aggregate;
mod array;
mod bind;
mod bound;
mod calendar;
mod call_results;
mod cast;
mod cast_kernel;
mod codec;
mod collated;
mod compare;
mod datum;
mod display;
pub(crate) mod distance;
mod error;
mod eval;
mod every;
mod function;
mod json_query;
mod kernel;
mod number;
mod pattern;
mod prepare;
mod rules;
mod sql_call;
mod text;
mod time_zone;

use std::sync::Arc;

use aurora_page::{DataType, Schema};

use crate::stack::recurse;

pub use aggregate::{Aggregate, AggregateFunction, Fraction, Interpolation};
pub(crate) use array::{array_of, datum_at};
pub use bound::{BoundExpr, Node, Typed};
pub use calendar::{format_date, format_time, format_timestamp};
pub use call_results::CallResults;
pub use cast::format_uuid;
pub(crate) use codec::put_tagged;
pub use codec::{CodecError, EXPR_FORMAT};
pub use compare::{compare_exact, compare_floats};
pub use datum::{Datum, Kind};
pub use error::{EvalError, ExprError};
pub(crate) use eval::PrecomputedLookup;
pub use every::TruncationInterval;
pub use function::Function;
pub use json_query::{BoundJsonQuery, JsonOperation, JsonQuery, JsonStep};
pub use kernel::Kernel;
pub use number::{POW10_MAX, pow10, round_half_even};
pub(crate) use number::{at_scale, nearest_float, pow10_float};
pub use pattern::Pattern;
pub use rules::{Rules, SqlRules, install_sql_rules};
pub use sql_call::{SqlCall, SqlCompiler, SqlRoutine, install_sql_compiler};
pub use text::{COMPUTED_BYTES_MAX, Rewrite};
pub use time_zone::{TimeZone, time_zone_version};

/// The maximum nesting depth of an expression, which bounds recursion.
pub const DEPTH_MAX: usize = 200;

/// A binary arithmetic operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Arithmetic {
    /// Sum, or concatenation of strings.
    Add,
    /// Difference.
    Sub,
    /// Product.
    Mul,
    /// Quotient of floats or integers, a float.
    Div,
    /// Quotient of integers, rounded down.
    FloorDiv,
    /// Remainder, with the sign of the divisor.
    Mod,
}

/// A comparison operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Comparison {
    /// Equal.
    Eq,
    /// Not equal.
    Ne,
    /// Less.
    Lt,
    /// Less or equal.
    Le,
    /// Greater.
    Gt,
    /// Greater or equal.
    Ge,
}

/// A constant.
#[derive(Clone, PartialEq, Debug)]
pub enum Literal {
    /// An untyped null.
    Null,
    /// True or false.
    Bool(bool),
    /// An integer (scale 0) or a decimal: `unscaled / 10^scale`.
    Exact {
        /// The digits.
        unscaled: i128,
        /// Digits after the point.
        scale: u8,
    },
    /// IEEE 754, 64 bits.
    Float(f64),
    /// Days since 1970-01-01.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 1970-01-01 00:00.
    Timestamp {
        /// The microseconds.
        us: i64,
        /// Whether the value is an instant in UTC rather than a local time.
        zoned: bool,
    },
    /// UTF-8.
    Text(String),
    /// Any bytes.
    Bytes(Vec<u8>),
    /// 16 bytes.
    Uuid([u8; 16]),
    /// An interval in microseconds. The other operand must be a date, a timestamp, or a difference of two of those.
    Duration(i64),
}

/// How an expression names a column.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ColumnName {
    /// By its name, as people write it.
    Name(String),
    /// By its id, which survives a rename. Stored expressions use this form.
    Id(u16),
}

/// An unbound expression tree. Subtrees are shared, so cloning is cheap.
#[derive(Clone, PartialEq, Debug)]
pub enum Expr {
    /// The value of a column.
    Column(ColumnName),
    /// A constant.
    Literal(Literal),
    /// Logical NOT.
    Not(Arc<Expr>),
    /// Unary minus.
    Negate(Arc<Expr>),
    /// `IS NULL`, which is never null itself.
    IsNull(Arc<Expr>),
    /// Binary arithmetic.
    Arithmetic(Arithmetic, Arc<Expr>, Arc<Expr>),
    /// A comparison.
    Compare(Comparison, Arc<Expr>, Arc<Expr>),
    /// Logical AND.
    And(Arc<Expr>, Arc<Expr>),
    /// Logical OR.
    Or(Arc<Expr>, Arc<Expr>),
    /// `value IN (list)`.
    In(Arc<Expr>, Arc<[Literal]>),
    /// `CASE`: the value of the first branch whose condition is true, otherwise the `ELSE` value or null.
    Case(Arc<[(Expr, Expr)]>, Option<Arc<Expr>>),
    /// The first value that is not null.
    Coalesce(Arc<[Expr]>),
    /// An explicit cast.
    Cast(Arc<Expr>, DataType),
    /// Rounds to the given number of decimal places, with ties to even.
    Round(Arc<Expr>, u8),
    /// A scalar function call.
    Call(Function, Arc<[Expr]>),
    /// A call into the SQL layer.
    Sql(Arc<SqlCall>, Arc<[Expr]>),
    /// An aggregate. Allowed only in expressions over groups.
    Aggregate(Arc<Aggregate>),
}

impl Expr {
    /// Returns the column of this name.
    pub fn column(name: impl Into<String>) -> Expr {
        Expr::Column(ColumnName::Name(name.into()))
    }

    /// Returns an integer constant.
    pub fn int(value: i64) -> Expr {
        Expr::Literal(Literal::Exact {
            unscaled: value.into(),
            scale: 0,
        })
    }

    /// Returns a string constant.
    pub fn text(value: impl Into<String>) -> Expr {
        Expr::Literal(Literal::Text(value.into()))
    }

    /// Builds `self <operator> other`.
    pub fn arithmetic(self, operator: Arithmetic, other: Expr) -> Expr {
        Expr::Arithmetic(operator, Arc::new(self), Arc::new(other))
    }

    /// Builds `self <comparison> other`.
    pub fn compare(self, comparison: Comparison, other: Expr) -> Expr {
        Expr::Compare(comparison, Arc::new(self), Arc::new(other))
    }

    /// Builds `self AND other`.
    pub fn and(self, other: Expr) -> Expr {
        Expr::And(Arc::new(self), Arc::new(other))
    }

    /// Builds `self OR other`.
    pub fn or(self, other: Expr) -> Expr {
        Expr::Or(Arc::new(self), Arc::new(other))
    }

    /// Calls `visit` for this expression and every one in it, parents first.
    pub fn walk<'e>(&'e self, visit: &mut impl FnMut(&'e Expr)) {
        visit(self);
        self.for_each_child(&mut |below| below.walk(visit));
    }

    /// Calls `visit` for each expression directly below this one.
    fn for_each_child<'e>(&'e self, visit: &mut dyn FnMut(&'e Expr)) {
        let mut visit = |below: &'e Expr| recurse(|| visit(below));
        match self {
            Expr::Column(_) | Expr::Literal(_) => {}
            Expr::Not(of)
            | Expr::Negate(of)
            | Expr::IsNull(of)
            | Expr::In(of, _)
            | Expr::Cast(of, _)
            | Expr::Round(of, _) => visit(of),
            Expr::Arithmetic(_, left, right)
            | Expr::Compare(_, left, right)
            | Expr::And(left, right)
            | Expr::Or(left, right) => {
                visit(left);
                visit(right);
            }
            Expr::Case(branches, otherwise) => {
                for (condition, value) in branches.iter() {
                    visit(condition);
                    visit(value);
                }
                if let Some(otherwise) = otherwise {
                    visit(otherwise);
                }
            }
            Expr::Coalesce(of) | Expr::Call(_, of) | Expr::Sql(_, of) => of.iter().for_each(visit),
            Expr::Aggregate(aggregate) => aggregate.of.iter().for_each(visit),
        }
    }

    /// Whether the expression calls a function that only SQL uses. Such an expression can be stored only if the
    /// cluster's feature level (storage format version) is high enough for SQL declarations.
    pub fn uses_sql_function(&self) -> bool {
        let mut found = false;
        self.walk(&mut |part| {
            found |= matches!(
                part,
                Expr::Call(
                    Function::LowerChars | Function::UpperChars | Function::CollationKey,
                    _
                )
            );
        });
        found
    }

    /// Returns the nesting depth.
    pub fn depth(&self) -> usize {
        let mut below = 0;
        self.for_each_child(&mut |expr| below = expr.depth().max(below));
        below + 1
    }

    /// Counts the nodes, stopping at `most + 1`. A shared subtree counts once per use, since it is evaluated each time,
    /// so the full count can be exponential.
    pub fn parts(&self, most: usize) -> usize {
        let mut parts = 1;
        self.for_each_child(&mut |expr| {
            if parts <= most {
                parts += expr.parts(most - parts);
            }
        });
        parts
    }

    /// Replaces column names with ids, so that a stored expression survives column renames.
    ///
    /// # Errors
    /// [`ExprError::UnknownColumn`].
    pub fn with_ids(&self, schema: &Schema) -> Result<Expr, ExprError> {
        self.replace_columns(&mut |name| match name {
            ColumnName::Id(id) => Ok(Expr::Column(ColumnName::Id(*id))),
            ColumnName::Name(name) => match schema.column_index(name) {
                Some(index) => Ok(Expr::Column(ColumnName::Id(schema.columns()[index].id))),
                None => Err(bind::unknown(schema.columns(), name)),
            },
        })
    }

    /// Replaces column ids with their current names, for display.
    pub fn with_names(&self, schema: &Schema) -> Expr {
        let named = self.replace_columns::<ExprError>(&mut |name| {
            let now = match name {
                ColumnName::Id(id) => schema.columns().iter().find(|column| column.id == *id),
                ColumnName::Name(_) => None,
            };
            Ok(match now {
                Some(column) => Expr::column(column.name.clone()),
                None => Expr::Column(name.clone()),
            })
        });
        named.unwrap_or_else(|_| self.clone())
    }

    /// Replaces each column reference with the expression that `map` returns.
    ///
    /// # Errors
    /// Any error from `map`.
    pub fn replace_columns<E>(
        &self,
        map: &mut impl FnMut(&ColumnName) -> Result<Expr, E>,
    ) -> Result<Expr, E> {
        self.replace(&mut |part| match part {
            Expr::Column(name) => map(name).map(Some),
            _ => Ok(None),
        })
    }

    /// Replaces each subexpression for which `map` returns `Some`. Works top-down, and does not descend into a
    /// replacement.
    ///
    /// # Errors
    /// Any error from `map`.
    pub fn replace<E>(
        &self,
        map: &mut impl FnMut(&Expr) -> Result<Option<Expr>, E>,
    ) -> Result<Expr, E> {
        if let Some(other) = map(self)? {
            return Ok(other);
        }
        recurse(|| self.replace_below(map))
    }

    fn replace_below<E>(
        &self,
        map: &mut impl FnMut(&Expr) -> Result<Option<Expr>, E>,
    ) -> Result<Expr, E> {
        let mut one = |of: &Arc<Expr>| of.replace(map).map(Arc::new);
        Ok(match self {
            Expr::Column(_) | Expr::Literal(_) => self.clone(),
            Expr::Not(of) => Expr::Not(one(of)?),
            Expr::Negate(of) => Expr::Negate(one(of)?),
            Expr::IsNull(of) => Expr::IsNull(one(of)?),
            Expr::In(of, list) => Expr::In(one(of)?, list.clone()),
            Expr::Cast(of, to) => Expr::Cast(one(of)?, *to),
            Expr::Round(of, scale) => Expr::Round(one(of)?, *scale),
            Expr::Arithmetic(operator, left, right) => {
                Expr::Arithmetic(*operator, one(left)?, one(right)?)
            }
            Expr::Compare(comparison, left, right) => {
                Expr::Compare(*comparison, one(left)?, one(right)?)
            }
            Expr::And(left, right) => Expr::And(one(left)?, one(right)?),
            Expr::Or(left, right) => Expr::Or(one(left)?, one(right)?),
            Expr::Case(branches, otherwise) => {
                let otherwise = otherwise.as_ref().map(one).transpose()?;
                let branches: Result<Vec<_>, E> = branches
                    .iter()
                    .map(|(condition, value)| Ok((condition.replace(map)?, value.replace(map)?)))
                    .collect();
                Expr::Case(branches?.into(), otherwise)
            }
            Expr::Coalesce(of) => Expr::Coalesce(map_all(of, map)?),
            Expr::Call(function, of) => Expr::Call(*function, map_all(of, map)?),
            Expr::Sql(call, of) => Expr::Sql(call.clone(), map_all(of, map)?),
            Expr::Aggregate(aggregate) => {
                let of = aggregate.of.as_ref().map(|of| of.replace(map));
                Expr::Aggregate(Arc::new(Aggregate {
                    function: aggregate.function,
                    of: of.transpose()?,
                }))
            }
        })
    }
}

fn map_all<E>(
    of: &[Expr],
    map: &mut impl FnMut(&Expr) -> Result<Option<Expr>, E>,
) -> Result<Arc<[Expr]>, E> {
    let mapped: Result<Vec<Expr>, E> = of.iter().map(|expr| expr.replace(map)).collect();
    Ok(mapped?.into())
}
