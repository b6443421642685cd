//! Binds expressions to a schema: resolves column names, checks types and inserts implicit casts.

use std::sync::Arc;

use aurora_page::{Column, DataType, Schema};

use super::aggregate::{Aggregate, is_same};
use super::bound::{BoundExpr, Node, Typed};
use super::cast_kernel::has_kernel;
use super::datum::{Datum, Kind};
use super::error::ExprError;
use super::function::Function;
use super::kernel::Kernel;
use super::number::{POW10_MAX, at_scale};
use super::prepare::{self, convert_duration};
use super::{Arithmetic, ColumnName, Comparison, DEPTH_MAX, Expr, Literal, cast};
use crate::stack::recurse;

impl Expr {
    /// Binds the expression to a schema.
    ///
    /// # Errors
    /// An unknown column, a type mismatch, or excessive nesting.
    pub fn bind(&self, schema: &Schema) -> Result<BoundExpr, ExprError> {
        self.bind_to(schema.columns(), &[])
    }

    /// Binds the expression to rows that consist of `columns` followed by `aggregates`.
    ///
    /// # Errors
    /// As for [`bind`](Self::bind), or an aggregate that is not listed.
    pub(crate) fn bind_to(
        &self,
        columns: &[Column],
        aggregates: &[(Arc<Aggregate>, DataType)],
    ) -> Result<BoundExpr, ExprError> {
        let depth = self.depth();
        if depth > DEPTH_MAX {
            return Err(ExprError::TooDeep {
                expected: DEPTH_MAX,
                got: depth,
            });
        }
        let mut binder = Binder {
            columns,
            aggregates,
            read: Vec::new(),
        };
        let root = binder.bind(self)?;
        if root.kind == Kind::Duration {
            return Err(types(self, "a value of a column", root.kind.to_string()));
        }
        let data_type = match &root.node {
            Node::Column(index) => Some(binder.data_type(*index)),
            Node::Cast(_, Some(to)) | Node::Kernel(Kernel::Cast(to), _) => Some(*to),
            Node::Sql(call, _) => Some(call.result),
            _ => root.kind.data_type(),
        };
        let mut read = binder.read;
        read.sort_unstable();
        read.dedup();
        Ok(BoundExpr {
            expr: self.clone(),
            root,
            columns: read,
            data_type,
        })
    }
}

pub(super) fn unknown(columns: &[Column], name: &str) -> ExprError {
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    ExprError::UnknownColumn {
        name: name.to_owned(),
        expected: names.join(", "),
    }
}

impl Literal {
    /// Returns the kind and value of a constant.
    pub fn datum(&self) -> (Kind, Datum<'static>) {
        match self {
            Literal::Null => (Kind::Null, Datum::Null),
            Literal::Bool(v) => (Kind::Bool, Datum::Bool(*v)),
            Literal::Exact { unscaled, scale: 0 } => (Kind::Int, Datum::Exact(*unscaled)),
            Literal::Exact { unscaled, scale } => {
                (Kind::Decimal { scale: *scale }, Datum::Exact(*unscaled))
            }
            Literal::Float(v) => (Kind::Float, Datum::Float(*v)),
            Literal::Date(v) => (Kind::Date, Datum::Date(*v)),
            Literal::Time(v) => (Kind::Time, Datum::Time(*v)),
            Literal::Timestamp { us, zoned } => {
                (Kind::Timestamp { zoned: *zoned }, Datum::Timestamp(*us))
            }
            Literal::Text(v) => (Kind::Text, Datum::Text(v.clone().into())),
            Literal::Bytes(v) => (Kind::Bytes, Datum::Bytes(v.clone().into())),
            Literal::Uuid(v) => (Kind::Uuid, Datum::Uuid(*v)),
            Literal::Duration(v) => (Kind::Duration, Datum::Exact((*v).into())),
        }
    }
}

struct Binder<'s> {
    columns: &'s [Column],
    aggregates: &'s [(Arc<Aggregate>, DataType)],
    /// The indexes of the columns and aggregates that the expression reads.
    read: Vec<usize>,
}

impl Binder<'_> {
    fn bind(&mut self, expr: &Expr) -> Result<Typed, ExprError> {
        recurse(|| self.bind_node(expr))
    }

    fn bind_all(&mut self, list: &[Expr]) -> Result<Vec<Typed>, ExprError> {
        list.iter().map(|expr| self.bind(expr)).collect()
    }

    fn bind_node(&mut self, expr: &Expr) -> Result<Typed, ExprError> {
        match expr {
            Expr::Column(name) => self.column(name),
            Expr::Literal(literal) => {
                let (kind, datum) = literal.datum();
                Ok(Typed::new(kind, Node::Literal(datum)))
            }
            Expr::Not(of) => {
                let of = self.condition(of)?;
                Ok(boolean(Node::Not(Box::new(of))))
            }
            Expr::And(left, right) => {
                let (left, right) = (self.condition(left)?, self.condition(right)?);
                Ok(boolean(Node::And(Box::new(left), Box::new(right))))
            }
            Expr::Or(left, right) => {
                let (left, right) = (self.condition(left)?, self.condition(right)?);
                Ok(boolean(Node::Or(Box::new(left), Box::new(right))))
            }
            Expr::IsNull(of) => {
                let of = self.bind(of)?;
                Ok(boolean(Node::IsNull(Box::new(of))))
            }
            Expr::Negate(of) => {
                let of = self.number(expr, of)?;
                Ok(Typed::new(of.kind, Node::Negate(Box::new(of))))
            }
            Expr::Arithmetic(operator, left, right) => {
                self.arithmetic(expr, *operator, left, right)
            }
            Expr::Compare(comparison, left, right) => self.compare(expr, *comparison, left, right),
            Expr::In(of, list) => self.is_in(expr, of, list),
            Expr::Case(branches, otherwise) => self.case(expr, branches, otherwise.as_ref()),
            Expr::Coalesce(of) => {
                let of = self.bind_all(of)?;
                let kind = common_kind(expr, of.iter())?;
                let of = of.into_iter().map(|of| coerce(of, kind)).collect();
                Ok(Typed::new(kind, Node::Coalesce(of)))
            }
            Expr::Cast(of, to) => self.cast(expr, of, *to),
            Expr::Round(of, scale) => {
                let of = self.number(expr, of)?;
                let (kind, to) = match of.kind {
                    Kind::Decimal { scale: from } => {
                        let scale = (*scale).min(from);
                        (Kind::Decimal { scale }, scale)
                    }
                    kind => (kind, *scale),
                };
                Ok(Typed::new(kind, Node::Round(Box::new(of), to)))
            }
            Expr::Call(function, arguments) => self.call(expr, *function, arguments),
            Expr::Sql(call, of) => {
                let node = Node::Sql(call.clone(), self.bind_all(of)?);
                Ok(Typed::new(Kind::of(call.result), node))
            }
            Expr::Aggregate(aggregate) => {
                let mut aggregates = self.aggregates.iter();
                let index = aggregates.position(|(known, _)| is_same(known, aggregate));
                let index = index.ok_or_else(|| ExprError::aggregate(expr))?;
                Ok(self.value(self.columns.len() + index))
            }
        }
    }

    fn column(&mut self, name: &ColumnName) -> Result<Typed, ExprError> {
        let mut columns = self.columns.iter();
        let index = match name {
            ColumnName::Name(name) => columns.position(|column| column.name == *name),
            ColumnName::Id(id) => columns.position(|column| column.id == *id),
        };
        let index = index.ok_or_else(|| match name {
            ColumnName::Name(name) => unknown(self.columns, name),
            ColumnName::Id(id) => unknown(self.columns, &format!("#{id}")),
        })?;
        Ok(self.value(index))
    }

    fn value(&mut self, index: usize) -> Typed {
        self.read.push(index);
        Typed::new(Kind::of(self.data_type(index)), Node::Column(index))
    }

    fn data_type(&self, index: usize) -> DataType {
        match index.checked_sub(self.columns.len()) {
            Some(aggregate) => self.aggregates[aggregate].1,
            None => self.columns[index].data_type,
        }
    }

    fn condition(&mut self, expr: &Expr) -> Result<Typed, ExprError> {
        let typed = self.bind(expr)?;
        match typed.kind {
            Kind::Bool | Kind::Null => Ok(typed),
            other => Err(types(expr, "a condition (bool)", other.to_string())),
        }
    }

    fn number(&mut self, whole: &Expr, expr: &Expr) -> Result<Typed, ExprError> {
        let typed = self.bind(expr)?;
        match typed.kind {
            Kind::Null | Kind::Int | Kind::Decimal { .. } | Kind::Float => Ok(typed),
            other => Err(types(whole, "a number", other.to_string())),
        }
    }

    /// Binds both operands of a binary operator. A duration is converted to the other operand's unit. A date paired
    /// with a timestamp becomes midnight in the timestamp's time zone.
    fn pair(
        &mut self,
        expr: &Expr,
        left: &Expr,
        right: &Expr,
    ) -> Result<(Typed, Typed), ExprError> {
        let (left, right) = (self.bind(left)?, self.bind(right)?);
        let right = convert_duration(expr, right, &left)?;
        let left = convert_duration(expr, left, &right)?;
        Ok(match (left.kind, right.kind) {
            (Kind::Timestamp { .. }, Kind::Date) => {
                let left = left.into_local_time();
                let right = coerce(right, left.kind);
                (left, right)
            }
            (Kind::Date, Kind::Timestamp { .. }) => {
                let right = right.into_local_time();
                (coerce(left, right.kind), right)
            }
            _ => (left, right),
        })
    }

    fn arithmetic(
        &mut self,
        expr: &Expr,
        operator: Arithmetic,
        left: &Expr,
        right: &Expr,
    ) -> Result<Typed, ExprError> {
        let (mut left, mut right) = self.pair(expr, left, right)?;
        let (a, b) = (left.kind, right.kind);
        let verb = match operator {
            Arithmetic::Add => "add",
            Arithmetic::Sub => "subtract",
            Arithmetic::Mul => "multiply",
            Arithmetic::Div => "divide",
            Arithmetic::FloorDiv | Arithmetic::Mod => "divide as integers",
        };
        let wrong = || {
            types(
                expr,
                &format!("numbers of the same type to {verb}"),
                format!("{a} and {b}"),
            )
        };
        use Arithmetic::{Add, Div, FloorDiv, Mod, Mul, Sub};
        let kind = match (operator, a, b) {
            (Add, Kind::Text, Kind::Text | Kind::Null) | (Add, Kind::Null, Kind::Text) => {
                return Ok(Typed::new(
                    Kind::Text,
                    Node::Kernel(Kernel::Concat, vec![left, right]),
                ));
            }
            (Sub, Kind::Date, Kind::Date) => Kind::Int,
            (Add | Sub, Kind::Date, Kind::Int) | (Add, Kind::Int, Kind::Date) => Kind::Date,
            (Sub, Kind::Timestamp { zoned: a }, Kind::Timestamp { zoned: b }) if a == b => {
                Kind::Int
            }
            (Add | Sub, Kind::Timestamp { zoned }, Kind::Int)
            | (Add, Kind::Int, Kind::Timestamp { zoned }) => Kind::Timestamp { zoned },
            (Div, Kind::Decimal { .. }, _) | (Div, _, Kind::Decimal { .. }) => {
                let expected = "floats or integers to divide (decimal division is not exact; cast to float, or multiply by a Decimal)";
                return Err(types(expr, expected, format!("{a} and {b}")));
            }
            (Mul, Kind::Int | Kind::Decimal { .. }, Kind::Int | Kind::Decimal { .. }) => {
                let scale = a.scale().unwrap_or(0) + b.scale().unwrap_or(0);
                if scale > POW10_MAX {
                    let expected = "factors with a combined scale of at most 38";
                    return Err(types(expr, expected, scale.to_string()));
                }
                if (a, b) == (Kind::Int, Kind::Int) {
                    Kind::Int
                } else {
                    Kind::Decimal { scale }
                }
            }
            _ => match a.unify(b) {
                Some(Kind::Null) => Kind::Null,
                Some(Kind::Int) if operator == Div => Kind::Float,
                Some(kind @ (Kind::Int | Kind::Float)) => kind,
                Some(kind @ Kind::Decimal { .. }) if !matches!(operator, FloorDiv | Mod) => kind,
                _ => return Err(wrong()),
            },
        };
        if kind == Kind::Float {
            left = coerce(left, kind);
            right = coerce(right, kind);
        }
        Ok(Typed::new(
            kind,
            Node::Arithmetic(operator, Box::new(left), Box::new(right)),
        ))
    }

    fn compare(
        &mut self,
        expr: &Expr,
        comparison: Comparison,
        left: &Expr,
        right: &Expr,
    ) -> Result<Typed, ExprError> {
        let (mut left, mut right) = self.pair(expr, left, right)?;
        let (a, b) = (left.kind, right.kind);
        let Some(kind) = a.unify(b).filter(|kind| *kind != Kind::Json) else {
            return Err(types(
                expr,
                "values of the same type to compare",
                pair(a, b),
            ));
        };
        if let Node::Literal(Datum::Float(wide)) = &mut left.node {
            *wide = self.match_float_precision(*wide, &right);
        }
        if let Node::Literal(Datum::Float(wide)) = &mut right.node {
            *wide = self.match_float_precision(*wide, &left);
        }
        // Exact numbers are compared at their own scales, so that nothing overflows.
        let (left, right) = if kind == Kind::Float {
            (coerce(left, kind), coerce(right, kind))
        } else {
            (left, right)
        };
        Ok(boolean(Node::Compare(
            comparison,
            Box::new(left),
            Box::new(right),
        )))
    }

    /// Rounds a constant to 32 bits if it is compared with a float32 column, so that 0.1 equals a stored 0.1.
    fn match_float_precision(&self, wide: f64, other_operand: &Typed) -> f64 {
        match other_operand.node {
            Node::Column(at) if self.data_type(at) == DataType::Float32 => {
                let short = wide as f32;
                if short.is_finite() {
                    short.into()
                } else {
                    wide
                }
            }
            _ => wide,
        }
    }

    fn is_in(&mut self, expr: &Expr, of: &Expr, list: &[Literal]) -> Result<Typed, ExprError> {
        let mut value = self.bind(of)?;
        let floats = list
            .iter()
            .any(|literal| matches!(literal, Literal::Float(_)));
        if value.kind == Kind::Int && floats {
            value = coerce(value, Kind::Float);
        }
        if list.iter().any(|literal| literal.datum().0 == Kind::Date) {
            value = value.into_local_time();
        }
        let (mut data, mut has_null) = (Vec::with_capacity(list.len()), false);
        for literal in list {
            let (kind, datum) = literal.datum();
            match (kind, value.kind, datum) {
                (Kind::Null, _, _) => has_null = true,
                (_, Kind::Null, _) => {}
                (Kind::Int, Kind::Float, Datum::Exact(v)) => data.push(Datum::Float(v as f64)),
                (from, to, Datum::Exact(v)) if to.scale().is_some() && from != Kind::Duration => {
                    let (from, to) = (from.scale().unwrap_or(0), to.scale().unwrap_or(0));
                    data.extend(at_scale(v, from, to).map(Datum::Exact));
                }
                (Kind::Float, Kind::Float, Datum::Float(wide)) => {
                    data.push(Datum::Float(self.match_float_precision(wide, &value)));
                }
                (Kind::Date, to @ Kind::Timestamp { .. }, datum) => {
                    data.extend(cast::cast(datum, kind, to, None));
                }
                (from, to, datum) if from == to && to != Kind::Json => data.push(datum),
                (from, to, _) => {
                    return Err(types(
                        expr,
                        "a list of values of the same type",
                        pair(to, from),
                    ));
                }
            }
        }
        data.sort_by(Datum::order);
        data.dedup_by(|a, b| a.order(b).is_eq());
        Ok(boolean(Node::In {
            value: Box::new(value),
            list: data,
            has_null,
            is_empty: list.is_empty(),
        }))
    }

    fn case(
        &mut self,
        expr: &Expr,
        branches: &[(Expr, Expr)],
        otherwise: Option<&Arc<Expr>>,
    ) -> Result<Typed, ExprError> {
        let mut bound = Vec::with_capacity(branches.len());
        for (condition, value) in branches {
            bound.push((self.condition(condition)?, self.bind(value)?));
        }
        let otherwise = otherwise.map(|expr| self.bind(expr)).transpose()?;
        let kind = common_kind(expr, bound.iter().map(|(_, value)| value).chain(&otherwise))?;
        let branches = bound
            .into_iter()
            .map(|(condition, value)| (condition, coerce(value, kind)))
            .collect();
        let otherwise = otherwise.map(|value| Box::new(coerce(value, kind)));
        Ok(Typed::new(kind, Node::Case(branches, otherwise)))
    }

    fn cast(&mut self, expr: &Expr, of: &Expr, to: DataType) -> Result<Typed, ExprError> {
        let of = self.bind(of)?;
        let kind = Kind::of(to);
        if !to.is_valid() || !cast::is_possible(of.kind, kind) {
            let expected = format!("a value that can be cast to {to}");
            return Err(types(expr, &expected, of.kind.to_string()));
        }
        let of = match kind {
            Kind::Date | Kind::Time | Kind::Timestamp { zoned: false } => of.into_local_time(),
            _ => of,
        };
        let node = match has_kernel(of.kind, kind) {
            true => Node::Kernel(Kernel::Cast(to), vec![of]),
            false => Node::Cast(Box::new(of), Some(to)),
        };
        Ok(Typed { kind, node })
    }

    fn call(
        &mut self,
        expr: &Expr,
        function: Function,
        arguments: &[Expr],
    ) -> Result<Typed, ExprError> {
        let mut arguments = self.bind_all(arguments)?;
        let kinds: Vec<Kind> = arguments.iter().map(|argument| argument.kind).collect();
        match function.result(&kinds) {
            (_, Some(kind)) => {
                if kind == Kind::Float && function != Function::VectorDistance {
                    let floats = arguments.into_iter().map(|of| coerce(of, kind));
                    arguments = floats.collect();
                }
                let node = prepare::call(expr, function, arguments)?;
                let kind = match &node {
                    Node::Json(_, query) => query.kind(),
                    _ => kind,
                };
                Ok(Typed { kind, node })
            }
            (expected, None) => {
                let kinds: Vec<String> = kinds.iter().map(Kind::to_string).collect();
                Err(types(expr, expected, kinds.join(" and ")))
            }
        }
    }
}

fn pair(a: Kind, b: Kind) -> String {
    let decimal_beside_float = matches!(
        (a, b),
        (Kind::Decimal { .. }, Kind::Float) | (Kind::Float, Kind::Decimal { .. })
    );
    if decimal_beside_float {
        format!("{a} and {b} (write the number as a Decimal, or cast one of the two)")
    } else {
        format!("{a} and {b}")
    }
}

fn boolean(node: Node) -> Typed {
    Typed::new(Kind::Bool, node)
}

/// Implicitly casts an expression to a wider kind. A constant is converted immediately.
fn coerce(typed: Typed, kind: Kind) -> Typed {
    if typed.kind == kind {
        return typed;
    }
    if let Node::Literal(datum) = &typed.node
        && let Ok(datum) = cast::cast(datum.clone(), typed.kind, kind, None)
    {
        let node = Node::Literal(datum);
        return Typed { kind, node };
    }
    Typed::new(kind, Node::Cast(Box::new(typed), None))
}

fn common_kind<'t>(expr: &Expr, of: impl Iterator<Item = &'t Typed>) -> Result<Kind, ExprError> {
    let mut kind = Kind::Null;
    for typed in of {
        kind = kind
            .unify(typed.kind)
            .ok_or_else(|| types(expr, "values of the same type", pair(kind, typed.kind)))?;
    }
    Ok(kind)
}

pub(super) fn types(expr: &Expr, expected: &str, got: String) -> ExprError {
    ExprError::types(expr, expected, got)
}
