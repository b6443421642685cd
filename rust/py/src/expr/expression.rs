//! Expressions as Python writes them: `col("balance") + 5`, `(col("price") > 5) & col("name").is_not_null()`.
//!
//! The language is [`aurora_scan::expr`]; here are its operators and methods. One tree serves updates, filters and
//! aggregates.

use std::sync::Arc;

use aurora_engine::Table;
use aurora_page::{Column, DataType};
use aurora_scan::decimal::parse_decimal;
use aurora_scan::expr::{
    Arithmetic, BoundExpr, COMPUTED_BYTES_MAX, Comparison, DEPTH_MAX, EvalError, Expr as Tree,
    ExprError, Function, Literal, POW10_MAX, SqlCall,
};
use aurora_scan::{Aggregate, AggregateFunction, Fraction, Interpolation};
use aurora_session::{EXPR_PARTS_MAX, Typing};
use pyo3::basic::CompareOp;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyBytes, PyFloat, PyInt, PyString};

use crate::convert::from_py::{datetime_us, stored_form};
use crate::convert::iterable::bounded;
use crate::convert::pytypes::types;
use crate::convert::scalars::{
    WHOLE_MICROSECONDS, has_nanoseconds, is_null, numpy_kind, numpy_time,
};
use crate::convert::schema::parse_type;
use crate::convert::to_py::EPOCH_ORDINAL;
use crate::exceptions::{
    Raise, describe, invalid_argument, invalid_option, misused_option, none_given,
};
use crate::expr::functions::{TextFunctions, TimeFunctions};
use crate::interpreter::hooks::hooks;
use crate::interpreter::size::length_of;

/// An expression over the columns of a row.
#[pyclass(module = "aurora_engine._engine", frozen, subclass)]
pub struct Expr {
    pub tree: Arc<Tree>,
    size: Size,
}

/// The size of a tree. Known without walking: a loop that builds a chain must not take time that grows with its square.
#[derive(Clone, Copy)]
struct Size {
    depth: usize,
    /// As [`Tree::parts`] counts them.
    parts: usize,
}

impl Size {
    const LEAF: Size = Size { depth: 1, parts: 1 };

    /// That of an operation on trees of these sizes.
    fn above(below: impl IntoIterator<Item = Size>) -> Size {
        below.into_iter().fold(Size::LEAF, |all, one| Size {
            depth: all.depth.max(one.depth + 1),
            parts: all.parts + one.parts,
        })
    }
}

/// Refers to a column by name.
#[pyfunction]
pub fn col(name: String) -> Expr {
    Expr::leaf(Tree::column(name))
}

/// A constant as an expression.
#[pyfunction]
pub fn lit(value: &Bound<'_, PyAny>) -> PyResult<Expr> {
    Ok(Expr::leaf(Tree::Literal(literal(value)?)))
}

/// The first of these values that is not null.
#[pyfunction]
#[pyo3(signature = (*values))]
pub fn coalesce(py: Python<'_>, values: Vec<Bound<'_, PyAny>>) -> PyResult<Expr> {
    let Some((_, before)) = values.split_last() else {
        return Err(none_given(py, "coalesce", "at least one value"));
    };
    if let Some(text) = before
        .iter()
        .find(|value| value.is_instance_of::<PyString>())
    {
        let got = describe(text);
        let fault =
            format!("{got} is a constant, so it must come last; use col(\"name\") for a column");
        return Err(misused_option(
            py,
            "coalesce",
            &fault,
            "a str only as the last value",
            &got,
        ));
    }
    let of = values.iter().map(operand).collect::<PyResult<_>>()?;
    Expr::new(py, |of| Tree::Coalesce(of.into()), of)
}

/// The value of the first branch whose condition is true, or else `otherwise`.
#[pyfunction]
#[pyo3(signature = (branches, otherwise))]
pub fn _case(
    py: Python<'_>,
    branches: Vec<(Bound<'_, PyAny>, Bound<'_, PyAny>)>,
    otherwise: &Bound<'_, PyAny>,
) -> PyResult<Expr> {
    let mut of = Vec::with_capacity(2 * branches.len() + 1);
    for (condition, value) in &branches {
        of.push(operand(condition)?);
        of.push(operand(value)?);
    }
    of.push(operand(otherwise)?);
    let make = |mut of: Vec<Tree>| {
        let otherwise = of.pop().map(Arc::new);
        let mut of = of.into_iter();
        let branches = std::iter::from_fn(|| of.next().zip(of.next()));
        Tree::Case(branches.collect(), otherwise)
    };
    Expr::new(py, make, of)
}

#[pymethods]
impl Expr {
    fn __add__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Add, other, false)
    }

    fn __radd__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Add, other, true)
    }

    fn __sub__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Sub, other, false)
    }

    fn __rsub__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Sub, other, true)
    }

    fn __mul__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Mul, other, false)
    }

    fn __rmul__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Mul, other, true)
    }

    fn __truediv__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Div, other, false)
    }

    fn __rtruediv__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Div, other, true)
    }

    fn __floordiv__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::FloorDiv, other, false)
    }

    fn __rfloordiv__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::FloorDiv, other, true)
    }

    fn __mod__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Mod, other, false)
    }

    fn __rmod__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.arithmetic(Arithmetic::Mod, other, true)
    }

    fn __pow__(
        &self,
        exponent: &Bound<'_, PyAny>,
        modulo: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Expr> {
        no_modulo(modulo)?;
        self.pow(exponent)
    }

    fn __rpow__(
        &self,
        base: &Bound<'_, PyAny>,
        modulo: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Expr> {
        no_modulo(modulo)?;
        let of = vec![operand(base)?, (Tree::clone(&self.tree), self.size)];
        Expr::new(base.py(), |of| Tree::Call(Function::Pow, of.into()), of)
    }

    fn __neg__(&self, py: Python<'_>) -> PyResult<Expr> {
        self.wrap(py, Tree::Negate)
    }

    fn __abs__(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Abs)
    }

    fn __invert__(&self, py: Python<'_>) -> PyResult<Expr> {
        self.wrap(py, Tree::Not)
    }

    fn __and__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.joined(other, false, Tree::And)
    }

    fn __rand__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.joined(other, true, Tree::And)
    }

    fn __or__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.joined(other, false, Tree::Or)
    }

    fn __ror__(&self, other: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.joined(other, true, Tree::Or)
    }

    fn __richcmp__(&self, other: &Bound<'_, PyAny>, op: CompareOp) -> PyResult<Expr> {
        let comparison = match op {
            CompareOp::Eq => Comparison::Eq,
            CompareOp::Ne => Comparison::Ne,
            CompareOp::Lt => Comparison::Lt,
            CompareOp::Le => Comparison::Le,
            CompareOp::Gt => Comparison::Gt,
            CompareOp::Ge => Comparison::Ge,
        };
        self.joined(other, false, |left, right| {
            Tree::Compare(comparison, left, right)
        })
    }

    /// Whether the value is null.
    fn is_null(&self, py: Python<'_>) -> PyResult<Expr> {
        self.wrap(py, Tree::IsNull)
    }

    /// Whether the value is not null.
    fn is_not_null(&self, py: Python<'_>) -> PyResult<Expr> {
        self.wrap(py, |of| Tree::Not(Arc::new(Tree::IsNull(of))))
    }

    /// Whether the value is in a list.
    fn is_in(&self, py: Python<'_>, values: &Bound<'_, PyAny>) -> PyResult<Expr> {
        if values.is_instance_of::<PyString>() || values.is_instance_of::<PyBytes>() {
            return Err(invalid_argument("is_in", "a list of values", values));
        }
        let list: Vec<Literal> = bounded("is_in", values)?
            .try_iter()?
            .map(|value| literal(&value?))
            .collect::<PyResult<_>>()?;
        self.wrap(py, |of| Tree::In(of, list.into()))
    }

    /// Whether the value is between two bounds, inclusive.
    fn is_between(&self, lower: &Bound<'_, PyAny>, upper: &Bound<'_, PyAny>) -> PyResult<Expr> {
        let py = lower.py();
        let lower = self.__richcmp__(lower, CompareOp::Ge)?;
        let upper = self.__richcmp__(upper, CompareOp::Le)?;
        let size = Size::above([lower.size, upper.size]);
        Expr::checked(py, size, Tree::And(lower.tree, upper.tree))
    }

    /// Replaces null with another value.
    fn fill_null(&self, value: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.joined(value, false, |left, right| {
            Tree::Coalesce([Tree::clone(&left), Tree::clone(&right)].into())
        })
    }

    /// Rounds to a number of decimal places, with ties to even.
    #[pyo3(signature = (scale = 0))]
    fn round(&self, py: Python<'_>, scale: u8) -> PyResult<Expr> {
        self.wrap(py, |of| Tree::Round(of, scale.min(POW10_MAX)))
    }

    /// The absolute value.
    fn abs(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Abs)
    }

    /// Rounds down to a whole number.
    fn floor(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Floor)
    }

    /// Rounds up to a whole number.
    fn ceil(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Ceil)
    }

    /// The square root, as a float.
    fn sqrt(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Sqrt)
    }

    /// e raised to the value, as a float.
    fn exp(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::Exp)
    }

    /// The logarithm to a base, as a float.
    #[pyo3(signature = (base = std::f64::consts::E))]
    fn log(&self, py: Python<'_>, base: f64) -> PyResult<Expr> {
        let natural = self.call(py, Function::Ln)?;
        if base == std::f64::consts::E {
            return Ok(natural);
        }
        if !(base > 0.0 && base != 1.0 && base.is_finite()) {
            let expected = "a positive base other than 1";
            return Err(invalid_option(py, "log", expected, base));
        }
        natural.wrap(py, |of| {
            let base = Tree::Literal(Literal::Float(base));
            let base = Tree::Call(Function::Ln, [base].into());
            Tree::Arithmetic(Arithmetic::Div, of, Arc::new(base))
        })
    }

    /// The value raised to a power.
    fn pow(&self, exponent: &Bound<'_, PyAny>) -> PyResult<Expr> {
        self.call_with(Function::Pow, &[exponent])
    }

    /// Whether a float is NaN.
    fn is_nan(&self, py: Python<'_>) -> PyResult<Expr> {
        self.call(py, Function::IsNan)
    }

    /// Converts the value to a Python type, a column annotation, or a stored type given by name.
    fn cast(&self, to: &Bound<'_, PyAny>) -> PyResult<Expr> {
        let py = to.py();
        let stored: String = match to.cast::<PyString>() {
            Ok(name) => name.to_str()?.to_owned(),
            Err(_) => {
                let stored = hooks(py)?.stored_type.bind(py).call1((to, "cast"))?;
                stored.get_item(0)?.extract()?
            }
        };
        let Some(to) = parse_type(&stored) else {
            return Err(invalid_option(py, "cast", "a column type", stored));
        };
        self.wrap(py, |of| Tree::Cast(of, to))
    }

    /// The value where a condition is true, and null elsewhere. On an aggregate, restricts it to
    /// the rows for which the condition is true.
    fn filter(&self, condition: &Bound<'_, PyAny>) -> PyResult<Expr> {
        let where_true = |condition: &Tree, value: Tree| {
            let branches = [(condition.clone(), value)];
            Tree::Case(branches.into(), None)
        };
        self.joined(condition, true, |condition, value| {
            let Tree::Aggregate(aggregate) = &*value else {
                return where_true(&condition, Tree::clone(&value));
            };
            let (function, of) = match &aggregate.of {
                Some(of) => (aggregate.function, of.clone()),
                None => (AggregateFunction::Count, Tree::Literal(Literal::Bool(true))),
            };
            let of = Some(where_true(&condition, of));
            Tree::Aggregate(Arc::new(Aggregate { function, of }))
        })
    }

    /// String functions.
    #[getter]
    fn str(slf: Bound<'_, Self>) -> TextFunctions {
        TextFunctions(slf.unbind())
    }

    /// Date, time and timestamp functions.
    #[getter]
    fn dt(slf: Bound<'_, Self>) -> TimeFunctions {
        TimeFunctions(slf.unbind())
    }

    /// The sum of the values of a group.
    fn sum(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Sum)
    }

    /// The smallest value of a group.
    fn min(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Min)
    }

    /// The largest value of a group.
    fn max(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Max)
    }

    /// The mean of a group, as a float.
    fn mean(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Mean)
    }

    /// The number of non-null values in a group.
    fn count(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Count)
    }

    /// The number of distinct non-null values in a group.
    fn n_unique(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::CountDistinct)
    }

    /// An estimate of the number of distinct values, within 2% in two cases out of three.
    fn approx_n_unique(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::ApproxDistinct)
    }

    /// The median of a group, as a float. For an even count it is the mean of the middle two.
    fn median(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        let half = Fraction::new(0.5).unwrap_or_else(|| unreachable!("from 0 to 1"));
        self.aggregate(py, AggregateFunction::Quantile(half, Interpolation::Linear))
    }

    /// A quantile of a group, as a float.
    #[pyo3(signature = (quantile, interpolation="nearest"))]
    fn quantile(&self, py: Python<'_>, quantile: f64, interpolation: &str) -> PyResult<Py<Agg>> {
        let between = Interpolation::from_name(interpolation).ok_or_else(|| {
            let expected = "\"nearest\", \"lower\", \"higher\", \"midpoint\" or \"linear\"";
            invalid_option(py, "interpolation", expected, format!("{interpolation:?}"))
        })?;
        let share = share(py, quantile)?;
        self.aggregate(py, AggregateFunction::Quantile(share, between))
    }

    /// An estimate of a quantile, within 1% of its value, computed in bounded memory.
    fn approx_quantile(&self, py: Python<'_>, quantile: f64) -> PyResult<Py<Agg>> {
        let share = share(py, quantile)?;
        self.aggregate(py, AggregateFunction::ApproxQuantile(share))
    }

    /// The sample variance of a group, as a float.
    fn var(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::Variance)
    }

    /// The sample standard deviation of a group, as a float.
    fn std(&self, py: Python<'_>) -> PyResult<Py<Agg>> {
        self.aggregate(py, AggregateFunction::StdDev)
    }

    fn __bool__(&self, py: Python<'_>) -> PyResult<bool> {
        let message = "an expression has no truth value: use &, | and ~ instead of and, or and not, and put each comparison in parentheses";
        Err(Raise::new(py, "TypeMismatch", message).err())
    }

    fn __repr__(&self) -> String {
        self.tree.to_string()
    }
}

/// Python's `pow` takes a third argument, which no expression has.
fn no_modulo(modulo: Option<&Bound<'_, PyAny>>) -> PyResult<()> {
    match modulo {
        Some(got) if !got.is_none() => {
            let expected = "two numbers (use % for a remainder)";
            Err(invalid_option(got.py(), "pow", expected, "three"))
        }
        _ => Ok(()),
    }
}

/// An aggregate over the rows of a group: `col("total").sum()`.
#[pyclass(module = "aurora_engine._engine", frozen, extends = Expr)]
pub struct Agg;

fn share(py: Python<'_>, quantile: f64) -> PyResult<Fraction> {
    let wrong = || invalid_option(py, "quantile", "a number from 0 to 1", quantile);
    Fraction::new(quantile).ok_or_else(wrong)
}

/// The number of rows in a group.
#[pyfunction]
pub fn count(py: Python<'_>) -> PyResult<Py<Agg>> {
    let rows = Aggregate {
        function: AggregateFunction::Len,
        of: None,
    };
    Py::new(py, (Agg, Expr::leaf(Tree::Aggregate(Arc::new(rows)))))
}

impl Expr {
    fn aggregate(&self, py: Python<'_>, function: AggregateFunction) -> PyResult<Py<Agg>> {
        let expr = self.wrap(py, |of| {
            let of = Some(Tree::clone(&of));
            Tree::Aggregate(Arc::new(Aggregate { function, of }))
        })?;
        Py::new(py, (Agg, expr))
    }

    /// An expression that the engine has.
    pub fn of(tree: Tree) -> Expr {
        let size = Size {
            depth: tree.depth(),
            parts: tree.parts(EXPR_PARTS_MAX),
        };
        Expr {
            tree: Arc::new(tree),
            size,
        }
    }

    fn leaf(tree: Tree) -> Expr {
        Expr {
            tree: Arc::new(tree),
            size: Size::LEAF,
        }
    }

    fn new(
        py: Python<'_>,
        make: impl FnOnce(Vec<Tree>) -> Tree,
        of: Vec<(Tree, Size)>,
    ) -> PyResult<Expr> {
        let size = Size::above(of.iter().map(|(_, size)| *size));
        let tree = make(of.into_iter().map(|(tree, _)| tree).collect());
        Expr::checked(py, size, tree)
    }

    /// Refuses what is too large while it is built: freeing a tree recurses too.
    fn checked(py: Python<'_>, size: Size, tree: Tree) -> PyResult<Expr> {
        if size.depth > DEPTH_MAX {
            let expected = format!("at most {DEPTH_MAX} levels");
            return Err(invalid_option(py, "expression", &expected, size.depth));
        }
        if size.parts > EXPR_PARTS_MAX {
            let expected = format!("at most {EXPR_PARTS_MAX} columns, constants and operations");
            return Err(invalid_option(py, "expression", &expected, "more"));
        }
        Ok(Expr {
            tree: Arc::new(tree),
            size,
        })
    }

    fn wrap(&self, py: Python<'_>, make: impl FnOnce(Arc<Tree>) -> Tree) -> PyResult<Expr> {
        let tree = make(self.tree.clone());
        let mut size = Size::above([self.size]);
        // `is_not_null` is two operations.
        if matches!(&tree, Tree::Not(of) if !Arc::ptr_eq(of, &self.tree)) {
            size = Size::above([size]);
        }
        Expr::checked(py, size, tree)
    }

    /// A function of this expression.
    pub fn call(&self, py: Python<'_>, function: Function) -> PyResult<Expr> {
        self.call_of(py, function, Vec::new())
    }

    /// A function of this expression and constants.
    pub fn call_of(
        &self,
        py: Python<'_>,
        function: Function,
        constants: Vec<Tree>,
    ) -> PyResult<Expr> {
        let constants = constants.into_iter().map(|of| (of, Size::LEAF));
        self.call_on(py, function, constants.collect())
    }

    /// A function of this expression and other values.
    pub fn call_with(&self, function: Function, others: &[&Bound<'_, PyAny>]) -> PyResult<Expr> {
        let values = others.iter().map(|other| operand(other));
        let values = values.collect::<PyResult<_>>()?;
        self.call_on(others[0].py(), function, values)
    }

    fn call_on(
        &self,
        py: Python<'_>,
        function: Function,
        mut others: Vec<(Tree, Size)>,
    ) -> PyResult<Expr> {
        others.insert(0, (Tree::clone(&self.tree), self.size));
        Expr::new(py, |of| Tree::Call(function, of.into()), others)
    }

    fn joined(
        &self,
        other: &Bound<'_, PyAny>,
        reflected: bool,
        make: impl FnOnce(Arc<Tree>, Arc<Tree>) -> Tree,
    ) -> PyResult<Expr> {
        let (other_tree, size) = match other.cast::<Expr>() {
            Ok(expr) => (expr.get().tree.clone(), expr.get().size),
            Err(_) => (Arc::new(Tree::Literal(literal(other)?)), Size::LEAF),
        };
        let (left, right) = if reflected {
            (other_tree, self.tree.clone())
        } else {
            (self.tree.clone(), other_tree)
        };
        let size = Size::above([self.size, size]);
        Expr::checked(other.py(), size, make(left, right))
    }

    fn arithmetic(
        &self,
        operator: Arithmetic,
        other: &Bound<'_, PyAny>,
        reflected: bool,
    ) -> PyResult<Expr> {
        if other.is_instance_of::<PyBool>() {
            return Err(not_a_literal(other));
        }
        self.joined(other, reflected, |left, right| {
            Tree::Arithmetic(operator, left, right)
        })
    }

    /// The tree for a check or an index. `old` is what an existing one of the same name has in its place.
    pub fn to_store(
        &self,
        py: Python<'_>,
        typing: Typing<'_>,
        context: &str,
        old: Option<&Tree>,
    ) -> PyResult<Tree> {
        // A stored definition may compare the texts, and `exist_ok` must find it.
        if old.is_some_and(|old| !old.has_sql_call()) {
            return Ok(Tree::clone(&self.tree));
        }
        let typed = typing.compared(&self.tree);
        typed.map_err(|error| raise_expr(py, context, None, error))
    }

    /// The expression over the rows of a table, for a column that is set to it. `check` validates each result.
    pub fn bind_for(
        &self,
        py: Python<'_>,
        (table, column): (&Table, &Column),
        typing: Typing<'_>,
        check: Option<Arc<SqlCall>>,
    ) -> PyResult<Arc<BoundExpr>> {
        let bound = typing.compared(&self.tree).and_then(|tree| {
            let bound = tree.bind(&table.schema)?;
            bound.expect_assignable(column)?;
            match check {
                Some(call) => Tree::Sql(call, [tree].into()).bind(&table.schema),
                None => Ok(bound),
            }
        });
        bound.map(Arc::new).map_err(|error| {
            let context = format!("column {:?} = {}", column.name, self.tree);
            raise_expr(py, &context, Some(&column.name), error)
        })
    }
}

/// The exception for an expression that makes no sense for the rows; `context` says where it stands.
pub fn raise_expr(py: Python<'_>, context: &str, column: Option<&str>, error: ExprError) -> PyErr {
    match error {
        ExprError::UnknownColumn { name, expected } => {
            let message =
                format!("{context}: column {name:?} does not exist; the columns are {expected}");
            Raise::new(py, "UnknownColumn", message)
                .with("column", name)
                .with("expected", expected)
                .err()
        }
        ExprError::Types { expected, got, .. } => {
            refuse(py, "TypeMismatch", (context, None), column, &expected, &got)
        }
        ExprError::TooDeep { expected, got } => {
            invalid_option(py, "expression", &format!("at most {expected} levels"), got)
        }
    }
}

/// The exception for a row that an expression has no value for.
pub fn raise_eval(py: Python<'_>, context: &str, column: Option<&str>, error: &EvalError) -> PyErr {
    let (fault, expected, got) = match error {
        EvalError::OutOfRange { expected, got } => (None, expected.as_str(), got.as_str()),
        EvalError::Sql { message, .. } => (Some(message.as_str()), "a value", "an error"),
        EvalError::DivisionByZero => (
            Some("division by zero"),
            "a divisor that is not zero",
            "zero",
        ),
        EvalError::LongValue { .. } | EvalError::WrongKind { .. } => {
            let message = format!("{context}: {error}");
            return Raise::new(py, "InternalError", message).err();
        }
    };
    refuse(
        py,
        "ValueOutOfRange",
        (context, fault),
        column,
        expected,
        got,
    )
}

/// The exception for a row of which an expression makes null, for a column that takes none.
pub fn raise_null(py: Python<'_>, context: &str, column: &Column) -> PyErr {
    let expected = format!("a result that fits {}", column.data_type);
    let name = Some(column.name.as_str());
    let fault = Some("the result is null, but the column is not nullable");
    refuse(
        py,
        "NullViolation",
        (context, fault),
        name,
        &expected,
        "null",
    )
}

fn refuse(
    py: Python<'_>,
    class: &'static str,
    (context, fault): (&str, Option<&str>),
    column: Option<&str>,
    expected: &str,
    got: &str,
) -> PyErr {
    let message = match fault {
        Some(fault) => format!("{context}: {fault}"),
        None => format!("{context}: expected {expected}, got {got}"),
    };
    let raise = Raise::new(py, class, message);
    let raise = match column {
        Some(column) => raise.with("column", column),
        None => raise,
    };
    raise.with("expected", expected).with("got", got).err()
}

/// What a name is given: an expression, the name of a column, or a constant.
pub fn named(object: &Bound<'_, PyAny>) -> PyResult<Tree> {
    match object.cast::<PyString>() {
        Ok(column) => Ok(Tree::column(column.to_str()?)),
        Err(_) => operand(object).map(|(tree, _)| tree),
    }
}

fn operand(object: &Bound<'_, PyAny>) -> PyResult<(Tree, Size)> {
    match object.cast::<Expr>() {
        Ok(expr) => Ok((Tree::clone(&expr.get().tree), expr.get().size)),
        Err(_) => Ok((Tree::Literal(literal(object)?), Size::LEAF)),
    }
}

/// A Python object as a constant.
pub fn literal(object: &Bound<'_, PyAny>) -> PyResult<Literal> {
    let py = object.py();
    let types = types(py)?;
    if is_null(object) {
        return Ok(Literal::Null);
    }
    if let Some(bytes) = length_of(object) {
        check_constant(py, bytes)?;
    }
    if let Ok(text) = object.cast::<PyString>() {
        return Ok(Literal::Text(text.to_str()?.to_owned()));
    }
    if let Ok(value) = object.cast::<PyBool>() {
        return Ok(Literal::Bool(value.is_true()));
    }
    if let Ok(float) = object.cast::<PyFloat>() {
        return Ok(Literal::Float(float.value()));
    }
    if let Ok(bytes) = object.cast::<PyBytes>() {
        return Ok(Literal::Bytes(bytes.as_bytes().to_vec()));
    }
    if object.is_instance_of::<PyInt>() || object.is_instance(types.decimal.bind(py))? {
        return exact(object);
    }
    if object.is_instance(types.datetime.bind(py))? {
        if has_nanoseconds(object, &types.datetime, "nanosecond")? {
            return Err(out_of_range(object, WHOLE_MICROSECONDS));
        }
        let zoned = !object.call_method0(intern!(py, "utcoffset"))?.is_none();
        let us = datetime_us(object, types, zoned)?;
        return Ok(Literal::Timestamp { us, zoned });
    }
    if object.is_instance(types.date.bind(py))? {
        let ordinal: i32 = object.call_method0(intern!(py, "toordinal"))?.extract()?;
        return Ok(Literal::Date(ordinal - EPOCH_ORDINAL));
    }
    if object.is_instance(types.time.bind(py))? {
        let column = Column {
            id: 0,
            name: "expression".into(),
            data_type: DataType::Time,
            nullable: false,
        };
        if let aurora_page::Value::Time(us) = crate::convert::from_py::to_value(&column, object)? {
            return Ok(Literal::Time(us));
        }
    }
    if object.is_instance(types.timedelta.bind(py))? {
        if has_nanoseconds(object, &types.timedelta, "nanoseconds")? {
            return Err(out_of_range(object, WHOLE_MICROSECONDS));
        }
        return duration(object);
    }
    if object.is_instance(types.uuid.bind(py))? {
        let number: u128 = object.getattr(intern!(py, "int"))?.extract()?;
        return Ok(Literal::Uuid(number.to_be_bytes()));
    }
    stored_form(object)?.map_or_else(|| numpy_literal(object), |plain| literal(&plain))
}

/// A scalar of NumPy, or any integer with `__index__`.
fn numpy_literal(object: &Bound<'_, PyAny>) -> PyResult<Literal> {
    let py = object.py();
    let is_scalar = !object.hasattr(intern!(py, "__len__"))?;
    let dtype = match numpy_kind(object).filter(|_| is_scalar) {
        Some('f') => return object.extract().map(Literal::Float),
        Some('b') => return object.is_truthy().map(Literal::Bool),
        Some('m') => "timedelta64[us]",
        Some('M') => match object.getattr(intern!(py, "dtype"))?.str()?.to_str()? {
            "datetime64[Y]" | "datetime64[M]" | "datetime64[W]" | "datetime64[D]" => {
                "datetime64[D]"
            }
            _ => "datetime64[us]",
        },
        _ => {
            let index = object.call_method0(intern!(py, "__index__"));
            return exact(&index.map_err(|_| not_a_literal(object))?);
        }
    };
    let expected = "a time of whole microseconds that the datetime module can hold";
    let plain = numpy_time(object, dtype)?;
    literal(&plain.ok_or_else(|| out_of_range(object, expected))?)
}

/// Refuses a string or bytes constant that is too long, before it is copied.
pub fn check_constant(py: Python<'_>, bytes: usize) -> PyResult<()> {
    if bytes <= COMPUTED_BYTES_MAX {
        return Ok(());
    }
    let expected = format!("a constant of at most {COMPUTED_BYTES_MAX} bytes");
    let (place, got) = (("expression", None), format!("{bytes} bytes"));
    Err(refuse(py, "ValueOutOfRange", place, None, &expected, &got))
}

/// A `timedelta`, whose ends are beyond those of 64 bits.
fn duration(object: &Bound<'_, PyAny>) -> PyResult<Literal> {
    let part = |name| object.getattr(name)?.extract::<i64>();
    let seconds = part("days")? * 86_400 + part("seconds")?;
    let us = seconds.checked_mul(1_000_000);
    let us = us.and_then(|us| us.checked_add(part("microseconds").ok()?));
    us.map(Literal::Duration).ok_or_else(|| {
        let expected = "a timedelta of less than 292,000 years";
        out_of_range(object, expected)
    })
}

/// An int or Decimal with the digits behind the point that it is written with, or the fewest that hold it.
fn exact(object: &Bound<'_, PyAny>) -> PyResult<Literal> {
    let text = object.str()?;
    let text = text.to_str()?;
    // Python prints `Decimal("0.0000000")` as 0E-7.
    let (mantissa, exponent) = text.split_once('E').unwrap_or((text, "0"));
    let places = mantissa
        .split_once('.')
        .map_or(0, |(_, digits)| digits.len());
    let written = (places as i64).saturating_sub(exponent.parse().unwrap_or(0));
    let least = written.clamp(0, POW10_MAX.into()) as u8;
    // Where the zeros at its end are too many, fewer hold it too.
    let found = (least..=POW10_MAX)
        .chain((0..least).rev())
        .find_map(|scale| {
            let unscaled = parse_decimal(text, 38, scale).ok()?;
            Some(Literal::Exact { unscaled, scale })
        });
    found.ok_or_else(|| {
        let expected = "a finite number of at most 38 digits";
        out_of_range(object, expected)
    })
}

fn out_of_range(object: &Bound<'_, PyAny>, expected: &str) -> PyErr {
    refuse_literal(object, "ValueOutOfRange", expected)
}

fn not_a_literal(object: &Bound<'_, PyAny>) -> PyErr {
    let expected =
        "a column, an int, float, Decimal or str, or another value that a column can store";
    refuse_literal(object, "TypeMismatch", expected)
}

/// The exception for an object that cannot be a literal.
fn refuse_literal(object: &Bound<'_, PyAny>, class: &'static str, expected: &str) -> PyErr {
    let (py, got) = (object.py(), describe(object));
    refuse(py, class, ("expression", None), None, expected, &got)
}
