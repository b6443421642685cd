//! Bound expressions: trees with resolved columns and checked types.

use std::sync::Arc;

use aurora_page::{Column, DataType};

use super::datum::{Datum, Kind};
use super::error::ExprError;
use super::every::TruncationInterval;
use super::function::Function;
use super::kernel::Kernel;
use super::text::Rewrite;
use super::{Arithmetic, BoundJsonQuery, Comparison, Expr, SqlCall};
use crate::stack::recurse;

/// An expression node and its result kind. Operands are already coerced, except that exact numbers may differ in scale.
#[derive(Debug)]
pub struct Typed {
    /// The kind of the result.
    pub kind: Kind,
    /// The operation.
    pub node: Node,
}

impl Clone for Typed {
    fn clone(&self) -> Typed {
        let (kind, node) = (self.kind, recurse(|| self.node.clone()));
        Typed { kind, node }
    }
}

impl PartialEq for Typed {
    fn eq(&self, other: &Typed) -> bool {
        self.kind == other.kind && recurse(|| self.node == other.node)
    }
}

/// The operation of a bound expression node. The variants mirror those of [`Expr`], with bound operands.
#[derive(Clone, PartialEq, Debug)]
pub enum Node {
    /// The value of the column at this index.
    Column(usize),
    /// A constant.
    Literal(Datum<'static>),
    /// Logical NOT.
    Not(Box<Typed>),
    /// Unary minus.
    Negate(Box<Typed>),
    /// `IS NULL`.
    IsNull(Box<Typed>),
    /// Binary arithmetic on numbers, dates or timestamps.
    Arithmetic(Arithmetic, Box<Typed>, Box<Typed>),
    /// A comparison.
    Compare(Comparison, Box<Typed>, Box<Typed>),
    /// Logical AND.
    And(Box<Typed>, Box<Typed>),
    /// Logical OR.
    Or(Box<Typed>, Box<Typed>),
    /// `value IN (list)`.
    In {
        /// The value to look up.
        value: Box<Typed>,
        /// The sorted non-null items, converted to the value's kind and scale.
        list: Vec<Datum<'static>>,
        /// Whether the original list had a null, which makes a miss unknown instead of false.
        has_null: bool,
        /// Whether the original list was empty. `list` can also be empty because items that cannot match were dropped.
        is_empty: bool,
    },
    /// `CASE`: the (condition, value) branches and an optional `ELSE`.
    Case(Vec<(Typed, Typed)>, Option<Box<Typed>>),
    /// The first non-null argument.
    Coalesce(Vec<Typed>),
    /// A cast to this node's kind that has no Arrow kernel. An explicit cast also has a target type, whose range is
    /// checked.
    Cast(Box<Typed>, Option<DataType>),
    /// Rounds to the given number of decimal places.
    Round(Box<Typed>, u8),
    /// A function that is evaluated on Arrow arrays.
    Kernel(Kernel, Vec<Typed>),
    /// Truncates a date or timestamp to the start of its interval.
    Truncate(Box<Typed>, TruncationInterval),
    /// A replacement or extraction by regular expression.
    Rewrite(Box<Typed>, Rewrite),
    /// A query on a JSON document.
    Json(Box<Typed>, Arc<BoundJsonQuery>),
    /// A function that has no kernel.
    Call(Function, Vec<Typed>),
    /// A call into the SQL layer.
    Sql(Arc<SqlCall>, Vec<Typed>),
}

impl Typed {
    pub(super) fn new(kind: Kind, node: Node) -> Typed {
        Typed { kind, node }
    }

    /// Calls `visit` for each node directly below this one.
    pub(crate) fn for_each_child<'t>(&'t self, visit: &mut dyn FnMut(&'t Typed)) {
        let mut visit = |below: &'t Typed| recurse(|| visit(below));
        match &self.node {
            Node::Column(_) | Node::Literal(_) => {}
            Node::Not(of)
            | Node::Negate(of)
            | Node::IsNull(of)
            | Node::Cast(of, _)
            | Node::Round(of, _)
            | Node::Truncate(of, _)
            | Node::Rewrite(of, _)
            | Node::Json(of, _)
            | Node::In { value: of, .. } => visit(of),
            Node::Arithmetic(_, left, right)
            | Node::Compare(_, left, right)
            | Node::And(left, right)
            | Node::Or(left, right) => {
                visit(left);
                visit(right);
            }
            Node::Case(branches, otherwise) => {
                for (condition, value) in branches {
                    visit(condition);
                    visit(value);
                }
                if let Some(otherwise) = otherwise {
                    visit(otherwise);
                }
            }
            Node::Coalesce(of) | Node::Call(_, of) | Node::Kernel(_, of) | Node::Sql(_, of) => {
                of.iter().for_each(visit)
            }
        }
    }
}

/// An expression ready to be evaluated on rows of the schema that it was bound to.
#[derive(Clone, PartialEq, Debug)]
pub struct BoundExpr {
    pub(super) expr: Expr,
    pub(super) root: Typed,
    pub(super) columns: Vec<usize>,
    pub(super) data_type: Option<DataType>,
}

impl BoundExpr {
    /// Returns the original, unbound expression.
    pub fn expr(&self) -> &Expr {
        &self.expr
    }

    /// Returns the tree that is evaluated.
    pub fn root(&self) -> &Typed {
        &self.root
    }

    /// Returns the kind of the result.
    pub fn kind(&self) -> Kind {
        self.root.kind
    }

    /// Returns the result's column type: the declared type of a column or cast, otherwise the widest type of the kind.
    /// `None` for an untyped null.
    pub fn data_type(&self) -> Option<DataType> {
        self.data_type
    }

    /// Returns the sorted indexes of the columns that the expression reads.
    pub fn columns(&self) -> &[usize] {
        &self.columns
    }

    /// Checks that the expression is boolean.
    ///
    /// # Errors
    /// [`ExprError::Types`].
    pub fn expect_condition(&self) -> Result<(), ExprError> {
        match self.root.kind {
            Kind::Bool | Kind::Null => Ok(()),
            other => Err(ExprError::types(&self.expr, "a condition (bool)", other)),
        }
    }

    /// Checks that the expression's type can be assigned to the column.
    ///
    /// # Errors
    /// [`ExprError::Types`].
    pub fn expect_assignable(&self, column: &Column) -> Result<(), ExprError> {
        let target = Kind::of(column.data_type);
        let fits = match (self.root.kind, target) {
            (Kind::Null, _) | (Kind::Int, Kind::Float) => true,
            (from, to) if from.scale().is_some() => to.scale().is_some(),
            (from, to) => from == to,
        };
        if fits {
            return Ok(());
        }
        Err(ExprError::types(&self.expr, column.data_type, self.kind()))
    }
}
