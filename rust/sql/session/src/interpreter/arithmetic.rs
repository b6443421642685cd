//! Computes expressions of integers and booleans on plain numbers.
//!
//! It gives up on a null, an overflow or a division by zero. The executor then computes the expression again, so the
//! rules and errors for those cases exist only there.

use aurora_datum::{Datum, Type};
use aurora_sql_plan::{Comparison, Expr, ExprKind};

/// The recursion here does not check the stack.
const DEPTH_MAX: usize = 32;

/// False and true are 0 and 1.
pub(super) enum Arithmetic {
    Constant(i64),
    Variable(usize),
    /// With the largest value of the result's type.
    Operation(Operator, Box<[Arithmetic; 2]>, i64),
}

#[derive(Clone, Copy)]
pub(super) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    And,
    Or,
    Xor,
    Compare(Comparison),
}

/// The largest value of an integer type.
#[inline]
pub(super) fn largest(ty: Type) -> Option<i64> {
    match ty {
        Type::Int2 => Some(i16::MAX.into()),
        Type::Int4 => Some(i32::MAX.into()),
        Type::Int8 => Some(i64::MAX),
        _ => None,
    }
}

#[inline]
pub(super) fn fits(number: i64, largest: i64) -> bool {
    (-largest - 1..=largest).contains(&number)
}

#[inline]
fn number_of(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int(number) => Some(*number),
        Datum::Bool(truth) => Some((*truth).into()),
        _ => None,
    }
}

impl Arithmetic {
    /// The slots of the expression are variables. `depth` is 0 for a whole one.
    pub fn of(expr: &Expr, depth: usize) -> Option<Arithmetic> {
        let largest = largest(expr.ty)
            .or((expr.ty == Type::Bool).then_some(1))
            .filter(|_| depth < DEPTH_MAX)?;
        let part = |operand: &Expr| Arithmetic::of(operand, depth + 1);
        let operation = |operator, left, right| {
            Some(Arithmetic::Operation(
                operator,
                Box::new([left, right]),
                largest,
            ))
        };
        let chain = |operator, operands: &[Expr]| {
            let (first, rest) = operands.split_first().filter(|_| operands.len() <= 8)?;
            rest.iter().try_fold(part(first)?, |left, right| {
                operation(operator, left, part(right)?)
            })
        };
        match &expr.kind {
            ExprKind::Constant(value) => number_of(value).map(Arithmetic::Constant),
            ExprKind::Slot(variable) => Some(Arithmetic::Variable(*variable)),
            ExprKind::Cast(operand) if expr.ty.is_integer() => {
                operation(Operator::Add, part(operand)?, Arithmetic::Constant(0))
            }
            ExprKind::Not(operand) => {
                operation(Operator::Xor, part(operand)?, Arithmetic::Constant(1))
            }
            ExprKind::Compare(comparison, left, right) => {
                operation(Operator::Compare(*comparison), part(left)?, part(right)?)
            }
            ExprKind::And(operands) => chain(Operator::And, operands),
            ExprKind::Or(operands) => chain(Operator::Or, operands),
            ExprKind::Call(function, operands) if operands.len() == 2 => {
                let operator = match function.name {
                    "+" => Operator::Add,
                    "-" => Operator::Subtract,
                    "*" => Operator::Multiply,
                    "/" => Operator::Divide,
                    "%" | "mod" => Operator::Remainder,
                    "&" => Operator::And,
                    "|" => Operator::Or,
                    "#" => Operator::Xor,
                    _ => return None,
                };
                chain(operator, operands)
            }
            _ => None,
        }
    }

    /// The recursion goes through [`Operator::apply`], so that a constant or a variable costs no call.
    #[inline(always)]
    pub fn value(&self, variables: &[Datum]) -> Option<i64> {
        match self {
            Arithmetic::Constant(number) => Some(*number),
            Arithmetic::Variable(variable) => number_of(&variables[*variable]),
            Arithmetic::Operation(operator, operands, largest) => operator
                .apply(operands, variables)
                .filter(|number| fits(*number, *largest)),
        }
    }
}

impl Operator {
    #[inline(never)]
    fn apply(self, [left, right]: &[Arithmetic; 2], variables: &[Datum]) -> Option<i64> {
        let (left, right) = (left.value(variables)?, right.value(variables)?);
        match self {
            Operator::Add => left.checked_add(right),
            Operator::Subtract => left.checked_sub(right),
            Operator::Multiply => left.checked_mul(right),
            Operator::Divide => left.checked_div(right),
            Operator::Remainder => left.checked_rem(right),
            Operator::And => Some(left & right),
            Operator::Or => Some(left | right),
            Operator::Xor => Some(left ^ right),
            Operator::Compare(comparison) => Some(comparison.holds(left.cmp(&right)).into()),
        }
    }
}
