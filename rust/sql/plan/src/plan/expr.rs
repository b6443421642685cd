//! Bound expressions. Operands have the types that their operation takes.

use std::cmp::Ordering;

use aurora_datum::{
    Body, Coercion, Datum, Function, Modifier, Type, Volatility, cast_is_immutable,
};
use aurora_scan::collation::Order;
pub use aurora_scan::expr::Comparison;
use aurora_sql_syntax::recurse;

use crate::collation::key_function;
use crate::plan::{Plan, Query, RoutineCall, Shape, Slot, SlotSet};

/// The function that gives a row's `xmin`. It takes the id of the table's tree and the first slot of the relation. The
/// binder appends the columns of the key.
pub const XMIN_FUNCTION: &str = "aurora_row_xmin";

#[derive(Clone, Debug)]
pub struct Expr {
    pub kind: ExprKind,
    pub ty: Type,
    pub shape: Shape,
}

/// The shape has no part in the value.
impl PartialEq for Expr {
    fn eq(&self, other: &Expr) -> bool {
        self.ty == other.ty
            && match (&self.kind, &other.kind) {
                // `1 mon` equals `30 days`, but one cannot stand for the other.
                (ExprKind::Constant(own), ExprKind::Constant(other)) => is_identical(own, other),
                (own, other) => own == other,
            }
    }
}

/// Whether no expression can tell two values apart. Equal values can differ, as 1.0 and 1.00 do.
#[inline]
pub fn is_identical(a: &Datum, b: &Datum) -> bool {
    match (a, b) {
        (Datum::Numeric(a), Datum::Numeric(b)) => a == b && a.scale() == b.scale(),
        (Datum::Float4(a), Datum::Float4(b)) => a.to_bits() == b.to_bits(),
        (Datum::Float8(a), Datum::Float8(b)) => a.to_bits() == b.to_bits(),
        (Datum::Char(a), Datum::Char(b)) => a == b,
        // The text of a configuration is its name, which a stored expression does not keep.
        (Datum::Custom(own), _) if own.ty() == Type::RegConfig => a == b,
        (
            Datum::Interval(_)
            | Datum::Jsonb(_)
            | Datum::Custom(_)
            | Datum::Array(_)
            | Datum::Record(_),
            _,
        ) => a == b && a.to_stored_text() == b.to_stored_text(),
        _ => a == b,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantifier {
    Any,
    All,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    Constant(Datum),
    Slot(Slot),
    /// Counted from zero.
    Parameter(usize),
    /// A scalar function or operator.
    Call(&'static Function, Vec<Expr>),
    /// A user's function, with the values of its input parameters. One that returns a set is the only argument of a
    /// [`SetCall`](super::SetCall).
    Routine(std::sync::Arc<RoutineCall>, Vec<Expr>),
    /// To the type of this expression.
    Cast(Box<Expr>),
    Modify(Box<Expr>, Modifier, Coercion),
    /// By the order of [`Datum`]; null if either side is.
    Compare(Comparison, Box<Expr>, Box<Expr>),
    /// IS NOT DISTINCT FROM.
    Same(Box<Expr>, Box<Expr>),
    /// Whether the value itself is null. A record with null fields is not.
    IsNull(Box<Expr>),
    Not(Box<Expr>),
    And(Vec<Expr>),
    Or(Vec<Expr>),
    /// Conditions and results in turn, then the result for all other cases.
    Case(Vec<Expr>),
    Coalesce(Vec<Expr>),
    /// GREATEST or LEAST: the value that compares so with all others. Nulls are skipped.
    Extreme(Ordering, Vec<Expr>),
    /// Writes the first value to the slot, then gives the second. An operand that is used twice is computed once.
    Let(Slot, Box<Expr>, Box<Expr>),
    /// Compares a value with the elements of an array. IN lists take this form.
    CompareArray(Comparison, Quantifier, Box<Expr>, Box<Expr>),
    /// Writes each element of the array to the slot and tests the condition, with SQL's rules for null.
    TestArray(Slot, Quantifier, Box<Expr>, Box<Expr>),
    /// If the items are arrays, the result has one more dimension.
    Array(Vec<Expr>),
    /// An array, then one subscript for each dimension.
    Element(Vec<Expr>),
    /// An array, then the bounds that are given. The flags say which are, for each dimension.
    Slice(Vec<Expr>, Vec<(bool, bool)>),
    Record(std::sync::Arc<[String]>, Vec<Expr>),
    /// The field of a record at a position.
    Field(Box<Expr>, usize),
    /// The value of the session variable with this name.
    Setting(Box<Expr>),
    Subquery(Box<Subquery>),
    /// The operand, which has one value throughout the statement. It is computed when it is first needed.
    Once(Box<Expr>),
    /// Two ways to compute one value: the first for so many evaluations, and then the second, which costs more to start.
    Switch(u64, Box<Expr>, Box<Expr>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Subquery {
    pub kind: SubqueryKind,
    pub query: Query,
    /// The outer slots that `query` reads. The optimizer sets them.
    pub outer: Vec<Slot>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum SubqueryKind {
    /// The only value, or null without a row.
    Scalar,
    Exists,
    Array,
    /// Whether the condition, which reads the query's slots, holds for any row or for all, with SQL's rules for null.
    Test(Quantifier, Expr),
}

/// Lists the operands of an expression, by shared or by mutable reference.
macro_rules! operands {
    ($kind:expr, $visit:ident $(, $mutable:tt)?) => {
        match $kind {
            ExprKind::Constant(_) | ExprKind::Slot(_) | ExprKind::Parameter(_) => {}
            ExprKind::Cast(operand)
            | ExprKind::Modify(operand, ..)
            | ExprKind::IsNull(operand)
            | ExprKind::Not(operand)
            | ExprKind::Field(operand, _)
            | ExprKind::Once(operand)
            | ExprKind::Setting(operand) => $visit(operand),
            ExprKind::Compare(_, left, right)
            | ExprKind::Same(left, right)
            | ExprKind::Let(_, left, right)
            | ExprKind::Switch(_, left, right)
            | ExprKind::CompareArray(_, _, left, right)
            | ExprKind::TestArray(_, _, left, right) => {
                $visit(left);
                $visit(right);
            }
            ExprKind::Call(_, operands) | ExprKind::Routine(_, operands)
            | ExprKind::And(operands)
            | ExprKind::Or(operands)
            | ExprKind::Case(operands)
            | ExprKind::Coalesce(operands)
            | ExprKind::Extreme(_, operands)
            | ExprKind::Array(operands)
            | ExprKind::Element(operands)
            | ExprKind::Slice(operands, _)
            | ExprKind::Record(_, operands) => {
                for operand in operands {
                    $visit(operand);
                }
            }
            ExprKind::Subquery(subquery) => {
                if let SubqueryKind::Test(_, condition) = &$($mutable)? subquery.kind {
                    $visit(condition);
                }
            }
        }
    };
}

impl Expr {
    pub fn new(kind: ExprKind, ty: Type) -> Expr {
        let shape = Shape::default();
        Expr { kind, ty, shape }
    }

    pub fn with_shape(self, shape: Shape) -> Expr {
        Expr { shape, ..self }
    }

    /// The text of which it is the collation key, if it is one.
    pub fn collated(&self) -> Option<&Expr> {
        match &self.kind {
            ExprKind::Call(function, text) if *function == key_function() => text.first(),
            _ => None,
        }
    }

    pub fn collation_key(self, order: Order) -> Expr {
        Expr::call(
            key_function(),
            vec![self, Expr::of_order(order)],
            Type::Bytea,
        )
    }

    /// The argument that names an order.
    pub fn of_order(order: Order) -> Expr {
        Expr::constant(Datum::Int(order.number().into()), Type::Int8)
    }

    /// The order that the last argument of a call names. The function must be one that takes an order there.
    pub fn order_argument(&self) -> Option<Order> {
        match &self.kind {
            ExprKind::Call(_, arguments) => arguments.last()?.as_order(),
            _ => None,
        }
    }

    /// The reverse of [`Expr::of_order`].
    pub fn as_order(&self) -> Option<Order> {
        match self.kind {
            ExprKind::Constant(Datum::Int(number)) => Order::numbered(number.into()),
            _ => None,
        }
    }

    pub fn is_non_null_constant(&self) -> bool {
        matches!(&self.kind, ExprKind::Constant(value) if !value.is_null())
    }

    pub fn constant(value: Datum, ty: Type) -> Expr {
        Expr::new(ExprKind::Constant(value), ty)
    }

    pub fn null(ty: Type) -> Expr {
        Expr::constant(Datum::Null, ty)
    }

    pub fn boolean(value: bool) -> Expr {
        Expr::constant(Datum::Bool(value), Type::Bool)
    }

    pub fn slot(slot: Slot, ty: Type) -> Expr {
        Expr::new(ExprKind::Slot(slot), ty)
    }

    pub fn call(function: &'static Function, arguments: Vec<Expr>, ty: Type) -> Expr {
        Expr::new(ExprKind::Call(function, arguments), ty)
    }

    pub fn case(parts: Vec<Expr>, ty: Type) -> Expr {
        Expr::new(ExprKind::Case(parts), ty)
    }

    /// `CASE WHEN condition THEN NULL ELSE self END`
    pub fn null_when(self, condition: Expr) -> Expr {
        let ty = self.ty;
        Expr::case(vec![condition, Expr::null(ty), self], ty)
    }

    /// `self = ANY(array)`
    pub fn equal_to_any(self, array: Expr) -> Expr {
        let (value, array) = (Box::new(self), Box::new(array));
        let kind = ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, array);
        Expr::new(kind, Type::Bool)
    }

    pub fn coalesce(values: Vec<Expr>, ty: Type) -> Expr {
        Expr::new(ExprKind::Coalesce(values), ty)
    }

    pub fn field(record: Expr, position: usize, ty: Type) -> Expr {
        Expr::new(ExprKind::Field(Box::new(record), position), ty)
    }

    pub fn equal(left: Expr, right: Expr) -> Expr {
        Expr::compare(Comparison::Eq, left, right)
    }

    pub fn compare(comparison: Comparison, left: Expr, right: Expr) -> Expr {
        let kind = ExprKind::Compare(comparison, Box::new(left), Box::new(right));
        Expr::new(kind, Type::Bool)
    }

    /// The conjunction; true without conditions.
    pub fn all(mut conditions: Vec<Expr>) -> Expr {
        match conditions.len() {
            0 => Expr::boolean(true),
            1 => conditions.remove(0),
            _ => Expr::new(ExprKind::And(conditions), Type::Bool),
        }
    }

    /// The disjunction; false without conditions.
    pub fn any(mut conditions: Vec<Expr>) -> Expr {
        match conditions.len() {
            0 => Expr::boolean(false),
            1 => conditions.remove(0),
            _ => Expr::new(ExprKind::Or(conditions), Type::Bool),
        }
    }

    pub fn negated(self) -> Expr {
        Expr::new(ExprKind::Not(Box::new(self)), Type::Bool)
    }

    pub fn tested_for_null(self) -> Expr {
        Expr::new(ExprKind::IsNull(Box::new(self)), Type::Bool)
    }

    #[inline]
    pub fn as_slot(&self) -> Option<Slot> {
        match self.kind {
            ExprKind::Slot(slot) => Some(slot),
            _ => None,
        }
    }

    /// The elements, if it is an array with one expression for each.
    pub fn as_list(&self) -> Option<&[Expr]> {
        match &self.kind {
            ExprKind::Array(items) if items.iter().all(|item| item.ty.element().is_none()) => {
                Some(items)
            }
            // This cast changes no value.
            ExprKind::Cast(array)
                if (array.ty.element(), self.ty.element())
                    == (Some(Type::Varchar), Some(Type::Text)) =>
            {
                array.as_list()
            }
            _ => None,
        }
    }

    /// Whether it has one value throughout a statement, and that value can be computed without the database.
    pub fn is_standalone(&self) -> bool {
        !self.contains(&|part| match &part.kind {
            ExprKind::Slot(_) | ExprKind::Subquery(_) | ExprKind::Setting(_) => true,
            ExprKind::Let(..) | ExprKind::TestArray(..) | ExprKind::Routine(..) => true,
            ExprKind::Call(function, _) => {
                !matches!(function.body, Body::Scalar(_))
                    || function.volatility == Volatility::Volatile
            }
            _ => false,
        })
    }

    /// Visits the direct operands. The plan of a subquery is not among them.
    pub fn each_operand<'e>(&'e self, visit: &mut dyn FnMut(&'e Expr)) {
        recurse(|| operands!(&self.kind, visit));
    }

    pub fn each_operand_mut(&mut self, visit: &mut dyn FnMut(&mut Expr)) {
        recurse(|| operands!(&mut self.kind, visit, mut));
    }

    /// Whether the test holds for this expression or a part of it, the plans of subqueries included.
    pub fn contains(&self, test: &dyn Fn(&Expr) -> bool) -> bool {
        let mut found = test(self);
        self.each_operand(&mut |operand| found = found || operand.contains(test));
        match &self.kind {
            ExprKind::Subquery(subquery) => found || subquery.query.plan.contains(test),
            _ => found,
        }
    }

    /// Whether the test holds for any operator of its subqueries.
    pub fn has_operator(&self, test: &dyn Fn(&Plan) -> bool) -> bool {
        let mut found =
            matches!(&self.kind, ExprKind::Subquery(of) if of.query.plan.has_operator(test));
        self.each_operand(&mut |operand| found = found || operand.has_operator(test));
        found
    }

    /// Whether it is a row's `xmin`, which a lock may change although no slot changes.
    pub fn is_xmin(&self) -> bool {
        matches!(&self.kind, ExprKind::Call(function, _) if function.name == XMIN_FUNCTION)
    }

    pub fn has_routine(&self) -> bool {
        self.contains(&|expr| matches!(expr.kind, ExprKind::Routine(..)))
    }

    /// Whether it calls a routine that sees, and may add to, the writes of its statement.
    pub fn is_volatile_routine(&self) -> bool {
        matches!(&self.kind, ExprKind::Routine(call, _) if call.routine().volatility == Volatility::Volatile)
    }

    pub fn has_subquery(&self) -> bool {
        self.contains(&|expr| matches!(expr.kind, ExprKind::Subquery(_)))
    }

    /// The volatility of this operation alone.
    pub fn own_volatility(&self) -> Volatility {
        match &self.kind {
            // PostgreSQL expands the concatenation of a text and another value to a cast.
            ExprKind::Call(function, of)
                if function.name == "||"
                    && of.iter().all(|of| cast_is_immutable(of.ty, Type::Text)) =>
            {
                Volatility::Immutable
            }
            ExprKind::Call(function, _) => function.volatility,
            ExprKind::Routine(call, _) => call.routine().volatility,
            ExprKind::Cast(operand) if !cast_is_immutable(operand.ty, self.ty) => {
                Volatility::Stable
            }
            ExprKind::Setting(_) | ExprKind::Parameter(_) | ExprKind::Subquery(_) => {
                Volatility::Stable
            }
            _ => Volatility::Immutable,
        }
    }

    /// Whether it has one value for all time. As in PostgreSQL, a literal is read once, when it is declared.
    pub fn is_fixed(&self) -> bool {
        !self.contains(&|part| {
            let reads_literal =
                matches!(&part.kind, ExprKind::Cast(literal) if literal.ty == Type::Unknown);
            part.own_volatility() != Volatility::Immutable && !reads_literal
                || matches!(part.kind, ExprKind::Routine(..))
        })
    }

    /// Whether two evaluations on one row may differ.
    pub fn is_volatile(&self) -> bool {
        self.contains(&|expr| expr.own_volatility() == Volatility::Volatile)
    }

    /// The slots that it reads and does not write itself.
    pub fn slots(&self) -> SlotSet {
        let mut slots = SlotSet::new();
        self.add_slots(&mut slots);
        slots
    }

    pub fn add_slots(&self, slots: &mut SlotSet) {
        self.each_operand(&mut |operand| operand.add_slots(slots));
        match &self.kind {
            ExprKind::Slot(slot) => {
                slots.insert(*slot);
            }
            ExprKind::Let(own, ..) | ExprKind::TestArray(own, ..) => {
                slots.remove(own);
            }
            ExprKind::Subquery(subquery) => {
                for own in &subquery.query.slots {
                    slots.remove(own);
                }
                slots.extend(subquery.query.plan.outer_slots());
            }
            _ => {}
        }
    }
}

impl Subquery {
    /// The outer and the inner side of each equality, if it is an uncorrelated IN.
    pub fn equalities(&self) -> Option<Vec<(&Expr, &Expr)>> {
        let (SubqueryKind::Test(Quantifier::Any, condition), true) =
            (&self.kind, self.outer.is_empty())
        else {
            return None;
        };
        let parts = match &condition.kind {
            ExprKind::And(parts) => parts.as_slice(),
            _ => std::slice::from_ref(condition),
        };
        let is_own = |slot: &Slot| self.query.slots.contains(slot);
        let sides = parts.iter().map(|part| {
            let ExprKind::Compare(Comparison::Eq, outer, inner) = &part.kind else {
                return None;
            };
            let is_split = !outer.slots().iter().any(is_own) && inner.slots().iter().all(is_own);
            is_split.then_some((&**outer, &**inner))
        });
        sides.collect()
    }
}

/// The sides of an equality if one reads only `left` and the other only `right`, apart from outer slots.
pub fn equality<'e>(
    condition: &'e Expr,
    left: &SlotSet,
    right: &SlotSet,
) -> Option<(&'e Expr, &'e Expr)> {
    let ExprKind::Compare(Comparison::Eq, first, second) = &condition.kind else {
        return None;
    };
    let reads_only = |expr: &Expr, own: &SlotSet, other: &SlotSet| {
        let read = expr.slots();
        !read.is_disjoint(own) && read.is_disjoint(other)
    };
    let mut orders = [(&**first, &**second), (&**second, &**first)].into_iter();
    orders
        .find(|(ours, theirs)| reads_only(ours, left, right) && reads_only(theirs, right, left))
        .filter(|_| !condition.is_volatile())
}

/// Replaces slots by the expressions that compute them.
pub fn substitute(expr: &mut Expr, columns: &[(Slot, Expr)]) {
    if let Some((_, value)) = columns
        .iter()
        .find(|(slot, _)| expr.as_slot() == Some(*slot))
    {
        expr.kind = value.kind.clone();
        return;
    }
    expr.each_operand_mut(&mut |operand| substitute(operand, columns));
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        subquery
            .query
            .plan
            .each_expr_mut(&mut |part| substitute(part, columns));
    }
}
