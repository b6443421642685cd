//! Expressions in the form that the storage nodes evaluate.
//!
//! The storage layer has its own rules: 128-bit integers and decimals, floor division, and no padding of `character`.
//! An expression is lowered only where the result is SQL's. One difference remains: a decimal of more than 38 digits is
//! an error there. So a condition is not lowered if its types allow one; the argument of an aggregate is.

use std::sync::Arc;

use aurora_datum::{Datum, Type};
use aurora_page::{DATE_DAYS, DECIMAL_PRECISION_MAX, DataType, TIME_US_END, TIMESTAMP_US};
use aurora_scan::expr::{Arithmetic, Comparison, DEPTH_MAX, Expr, Function, Literal};

use crate::catalog::SqlColumn;
use crate::plan::{self, ExprKind, Quantifier, Slot};
use crate::recurse;

/// The most parts of a lowered expression. An operand that is used twice counts twice.
const PARTS_MAX: usize = 10_000;
const PATTERN_BYTES_MAX: usize = 4096;
const DAY_US: i64 = TIME_US_END;

/// The same expression for the storage layer, or `None` unless it has SQL's meaning there.
///
/// `column` gives the column of a slot of the scanned table. `constant` computes a part that reads none of those slots.
pub fn lower(
    expr: &plan::Expr,
    column: &dyn Fn(Slot) -> Option<SqlColumn>,
    constant: &mut dyn FnMut(&plan::Expr) -> Option<Datum>,
) -> Option<Expr> {
    let mut lowering = Lowering {
        column,
        constant,
        bound: Vec::new(),
        depth: 0,
        may_overflow: false,
    };
    let Lowered {
        expr: lowered,
        scale,
        ..
    } = lowering.lower(expr)?;
    let lowered = match (expr.ty, lowered) {
        (Type::Bool, _) if lowering.may_overflow => return None,
        (Type::Bool, lowered) => lowered,
        (_, Expr::Literal(Literal::Null)) => return None,
        (_, column) if expr.as_slot().is_some() => column,
        // The result would lack its padding.
        (Type::Char, _) => return None,
        (Type::Numeric, lowered) => match scale {
            Scale::Fixed(0) => cast(
                lowered,
                DataType::Decimal {
                    precision: DECIMAL_PRECISION_MAX,
                    scale: 0,
                },
            ),
            Scale::Fixed(_) => lowered,
            Scale::Varies(_) => return None,
        },
        (Type::Float4, lowered) => cast(lowered, DataType::Float32),
        (_, lowered) => lowered,
    };
    // The margin is for what the caller puts around it.
    (lowered.parts(PARTS_MAX) <= PARTS_MAX && lowered.depth() <= DEPTH_MAX * 3 / 4)
        .then_some(lowered)
}

/// The digits after the point of a `numeric`. It is `Fixed(0)` for all other types.
#[derive(Clone, Copy, PartialEq)]
enum Scale {
    Fixed(u8),
    /// In SQL it differs between rows, up to this. The storage layer would give equal values with more zeros.
    Varies(u8),
}

impl Scale {
    fn digits(self) -> u8 {
        let (Scale::Fixed(digits) | Scale::Varies(digits)) = self;
        digits
    }

    fn combined(self, other: Scale, operator: Arithmetic) -> Option<Scale> {
        let digits = match operator {
            Arithmetic::Mul => self.digits() + other.digits(),
            _ => self.digits().max(other.digits()),
        };
        (digits <= DECIMAL_PRECISION_MAX).then_some(match (self, other) {
            (Scale::Fixed(_), Scale::Fixed(_)) => Scale::Fixed(digits),
            _ => Scale::Varies(digits),
        })
    }

    /// The scale of a value that is one of these.
    fn of_any(values: &[Lowered]) -> Scale {
        let scales = values
            .iter()
            .filter(|value| !value.is_null())
            .map(|value| value.scale);
        let either = |a: Scale, b: Scale| {
            if a == b {
                a
            } else {
                Scale::Varies(a.digits().max(b.digits()))
            }
        };
        scales.reduce(either).unwrap_or(Scale::Fixed(0))
    }
}

#[derive(Clone)]
struct Lowered {
    expr: Expr,
    scale: Scale,
    /// The most digits before the point, if it is an exact number.
    whole: u8,
}

impl Lowered {
    /// An expression whose value is one of these.
    fn one_of(values: &[Lowered], expr: Expr) -> Lowered {
        let whole = values.iter().map(|value| value.whole).max().unwrap_or(0);
        Lowered {
            expr,
            scale: Scale::of_any(values),
            whole,
        }
    }

    fn is_null(&self) -> bool {
        matches!(self.expr, Expr::Literal(Literal::Null))
    }
}

impl From<Expr> for Lowered {
    fn from(expr: Expr) -> Lowered {
        let (scale, whole) = match expr {
            Expr::Literal(Literal::Exact { unscaled, scale }) => {
                let digits = unscaled
                    .unsigned_abs()
                    .checked_ilog10()
                    .map_or(0, |log| log as u8 + 1);
                (scale, digits.saturating_sub(scale))
            }
            Expr::Literal(_) => (0, 0),
            _ => (0, integer_digits(Type::Int8)),
        };
        Lowered {
            expr,
            scale: Scale::Fixed(scale),
            whole,
        }
    }
}

fn label(value: &Datum) -> Option<Literal> {
    match value {
        Datum::Label(label) => Some(Literal::Text(label.text.as_str().into())),
        _ => None,
    }
}

fn integer_digits(ty: Type) -> u8 {
    match ty {
        Type::Int2 => 5,
        Type::Int4 => 10,
        _ => 19,
    }
}

struct Lowering<'a> {
    column: &'a dyn Fn(Slot) -> Option<SqlColumn>,
    constant: &'a mut dyn FnMut(&plan::Expr) -> Option<Datum>,
    /// The values of the enclosing `Let`s.
    bound: Vec<(Slot, Lowered)>,
    depth: usize,
    /// Whether a decimal on the way could have more than 38 digits.
    may_overflow: bool,
}

impl Lowering<'_> {
    fn lower(&mut self, expr: &plan::Expr) -> Option<Lowered> {
        if self.is_constant(expr) {
            return Some(Expr::Literal(literal(&(self.constant)(expr)?)?).into());
        }
        if self.depth >= DEPTH_MAX {
            return None;
        }
        self.depth += 1;
        let lowered = recurse(|| self.operation(expr));
        self.depth -= 1;
        let mut lowered = lowered?;
        if expr.ty.is_integer() {
            lowered.whole = integer_digits(expr.ty);
        }
        self.may_overflow |=
            lowered.whole.saturating_add(lowered.scale.digits()) > DECIMAL_PRECISION_MAX;
        Some(lowered)
    }

    fn is_constant(&self, expr: &plan::Expr) -> bool {
        let is_bound = |slot: Slot| self.bound.iter().any(|(own, _)| *own == slot);
        !expr
            .slots()
            .into_iter()
            .any(|slot| is_bound(slot) || (self.column)(slot).is_some())
    }

    fn value_of(&mut self, expr: &plan::Expr) -> Option<Datum> {
        self.is_constant(expr).then(|| (self.constant)(expr))?
    }

    fn expr(&mut self, expr: &plan::Expr) -> Option<Expr> {
        Some(self.lower(expr)?.expr)
    }

    fn each<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e plan::Expr>,
    ) -> Option<Vec<Lowered>> {
        exprs.into_iter().map(|expr| self.lower(expr)).collect()
    }

    fn operation(&mut self, expr: &plan::Expr) -> Option<Lowered> {
        let condition = match &expr.kind {
            ExprKind::Slot(slot) => return self.slot(*slot),
            ExprKind::Cast(operand) => return self.cast(operand, expr.ty),
            ExprKind::Call(function, arguments) => {
                return self.call(function.name, arguments, expr.ty);
            }
            ExprKind::Case(parts) => return self.case(parts),
            ExprKind::Coalesce(values) => {
                let values = self.each(values)?;
                let expr = Expr::Coalesce(exprs(&values).collect());
                return Some(Lowered::one_of(&values, expr));
            }
            ExprKind::Let(slot, value, body) => {
                let value = self.lower(value)?;
                self.bound.push((*slot, value));
                let body = self.lower(body);
                self.bound.pop();
                return body;
            }
            ExprKind::Compare(comparison, left, right) => self.compare(*comparison, left, right)?,
            ExprKind::Same(left, right) => {
                let (left, right) = (self.expr(left)?, self.expr(right)?);
                let both_null = is_null(left.clone()).and(is_null(right.clone()));
                Expr::Coalesce([left.compare(Comparison::Eq, right), both_null].into())
            }
            ExprKind::IsNull(operand) => match operand.as_slot().and_then(self.column) {
                Some(column) => is_null(Expr::column(column.name)),
                None => is_null(self.expr(operand)?),
            },
            ExprKind::Not(operand) => not(self.expr(operand)?),
            ExprKind::And(operands) => balanced(&self.each(operands)?, Expr::and)?,
            ExprKind::Or(operands) => balanced(&self.each(operands)?, Expr::or)?,
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, list) => {
                self.is_in(value, list)?
            }
            ExprKind::CompareArray(Comparison::Ne, Quantifier::All, value, list) => {
                not(self.is_in(value, list)?)
            }
            _ => return None,
        };
        Some(condition.into())
    }

    fn slot(&self, slot: Slot) -> Option<Lowered> {
        if let Some((_, value)) = self.bound.iter().rfind(|(own, _)| *own == slot) {
            return Some(value.clone());
        }
        let column = (self.column)(slot).filter(SqlColumn::is_native)?;
        let (scale, whole) = match column.stored {
            DataType::Decimal { precision, scale } => (scale, precision - scale),
            _ => (0, 0),
        };
        Some(Lowered {
            expr: Expr::column(column.name),
            scale: Scale::Fixed(scale),
            whole,
        })
    }

    fn case(&mut self, parts: &[plan::Expr]) -> Option<Lowered> {
        let (otherwise, branches) = parts.split_last()?;
        let conditions = self.each(branches.iter().step_by(2))?;
        let results = self.each(branches.iter().skip(1).step_by(2).chain([otherwise]))?;
        let otherwise = results.last().map(|last| Arc::new(last.expr.clone()));
        let expr = Expr::Case(exprs(&conditions).zip(exprs(&results)).collect(), otherwise);
        Some(Lowered::one_of(&results, expr))
    }

    fn cast(&mut self, operand: &plan::Expr, to: Type) -> Option<Lowered> {
        use Type::{
            Char, Date, Float4, Float8, Int2, Int4, Int8, Numeric, Text, Timestamp, Varchar,
        };
        let lowered = self.lower(operand)?;
        let expr = match (operand.ty, to) {
            (from, to) if from == to => return Some(lowered),
            (Int2, Int4 | Int8 | Numeric)
            | (Int4, Int8 | Numeric)
            | (Int8, Numeric)
            | (Text | Varchar | Char, Text | Varchar) => return Some(lowered),
            (Int4 | Int8, Int2 | Int4) => in_range(lowered.expr, to),
            (Int2 | Int4 | Int8 | Float4 | Numeric, Float8) => {
                cast(lowered.expr, DataType::Float64)
            }
            (Date, Timestamp) => cast(lowered.expr, DataType::Timestamp { zoned: false }),
            (Timestamp, Date) => call(Function::Date, [lowered.expr]),
            _ => return None,
        };
        Some(expr.into())
    }

    fn compare(
        &mut self,
        comparison: Comparison,
        left: &plan::Expr,
        right: &plan::Expr,
    ) -> Option<Expr> {
        if self.is_constant(left) && !self.is_constant(right) {
            return self.compare(comparison.mirrored(), right, left);
        }
        if let (Comparison::Eq | Comparison::Ne, Some(labels)) = (comparison, self.labels(left)) {
            return Some(labels.compare(comparison, Expr::Literal(label(&self.value_of(right)?)?)));
        }
        let right = self.comparand(right)?;
        match (&left.kind, &right) {
            // Without the cast, zone maps and key ranges apply.
            (ExprKind::Cast(date), Expr::Literal(Literal::Timestamp { us, zoned: false }))
                if date.ty == Type::Date =>
            {
                let by_day = match comparison {
                    _ if us % DAY_US == 0 => Some(comparison),
                    Comparison::Lt | Comparison::Le => Some(Comparison::Le),
                    Comparison::Gt | Comparison::Ge => Some(Comparison::Gt),
                    Comparison::Eq | Comparison::Ne => None,
                };
                if let Some(comparison) = by_day {
                    let day = Literal::Date(us.div_euclid(DAY_US).try_into().ok()?);
                    return Some(self.expr(date)?.compare(comparison, Expr::Literal(day)));
                }
            }
            (ExprKind::Slot(slot), Expr::Literal(Literal::Exact { unscaled: 0, .. })) => {
                if let Some(column) = (self.column)(*slot).filter(|column| !column.is_native()) {
                    return Some(sign_of_text(&column).compare(comparison, Expr::int(0)));
                }
            }
            _ => {}
        }
        Some(self.comparand(left)?.compare(comparison, right))
    }

    /// A column of an enum type. It is stored as its labels, which can be compared only for equality.
    fn labels(&self, expr: &plan::Expr) -> Option<Expr> {
        let slot = expr
            .as_slot()
            .filter(|_| matches!(expr.ty, Type::Enum(_)))?;
        Some(Expr::column((self.column)(slot)?.name))
    }

    /// An operand of a comparison, where the padding of a cast to `character` does not count.
    fn comparand(&mut self, expr: &plan::Expr) -> Option<Expr> {
        match &expr.kind {
            ExprKind::Cast(text)
                if expr.ty == Type::Char
                    && matches!(text.ty, Type::Text | Type::Varchar)
                    && !self.is_constant(text) =>
            {
                Some(call(Function::TrimEnd, [self.expr(text)?, Expr::text(" ")]))
            }
            _ => self.expr(expr),
        }
    }

    fn is_in(&mut self, value: &plan::Expr, list: &plan::Expr) -> Option<Expr> {
        let Datum::Array(list) = self.value_of(list)? else {
            return None;
        };
        if let Some(labels) = self.labels(value) {
            return Some(Expr::In(
                Arc::new(labels),
                list.items().iter().map(label).collect::<Option<_>>()?,
            ));
        }
        let list = list.items().iter().map(literal).collect::<Option<_>>()?;
        Some(Expr::In(Arc::new(self.comparand(value)?), list))
    }

    fn call(&mut self, name: &str, arguments: &[plan::Expr], ty: Type) -> Option<Lowered> {
        let is_text = arguments.iter().all(|argument| argument.ty == Type::Text);
        let expr = match (name, arguments) {
            ("+", [left, right]) => return self.arithmetic(Arithmetic::Add, left, right, ty),
            ("-", [left, right]) => return self.arithmetic(Arithmetic::Sub, left, right, ty),
            ("*", [left, right]) => return self.arithmetic(Arithmetic::Mul, left, right, ty),
            ("-" | "@" | "abs", [operand]) => {
                let Lowered { expr, scale, whole } = self.lower(operand)?;
                let expr = if name == "-" {
                    negate(expr)
                } else {
                    call(Function::Abs, [expr])
                };
                return Some(Lowered {
                    expr: in_range(expr, ty),
                    scale,
                    whole,
                });
            }
            ("/", [left, right]) if ty.is_integer() => {
                self.divide(Arithmetic::FloorDiv, left, right)?
            }
            ("%" | "mod", [left, right]) if ty.is_integer() => {
                self.divide(Arithmetic::Mod, left, right)?
            }
            ("~~" | "like", [text, pattern]) => self.like(text, pattern, false)?,
            ("!~~", [text, pattern]) => not(self.like(text, pattern, false)?),
            ("~~*", [text, pattern]) => self.like(text, pattern, true)?,
            ("!~~*", [text, pattern]) => not(self.like(text, pattern, true)?),
            ("length" | "char_length" | "character_length", [text]) => {
                call(Function::Length, [self.expr(text)?])
            }
            ("octet_length", [text]) if is_text => call(Function::LengthBytes, [self.expr(text)?]),
            ("lower", [text]) if is_text => call(Function::LowerChars, [self.expr(text)?]),
            ("upper", [text]) if is_text => call(Function::UpperChars, [self.expr(text)?]),
            ("btrim", [text]) if is_text => {
                call(Function::Trim, [self.expr(text)?, Expr::text(" ")])
            }
            ("starts_with", [text, start]) if is_text => {
                call(Function::StartsWith, [self.expr(text)?, self.expr(start)?])
            }
            ("||", [left, right]) if is_text => self
                .expr(left)?
                .arithmetic(Arithmetic::Add, self.expr(right)?),
            ("substr" | "substring", [text, first, length]) if text.ty == Type::Text => {
                match (self.value_of(first)?, self.value_of(length)?) {
                    (Datum::Int(first @ 1..), Datum::Int(length @ 0..)) => call(
                        Function::Slice,
                        [self.expr(text)?, Expr::int(first - 1), Expr::int(length)],
                    ),
                    _ => return None,
                }
            }
            ("extract", [field, date]) if matches!(date.ty, Type::Date | Type::Timestamp) => {
                let Datum::Text(field) = self.value_of(field)? else {
                    return None;
                };
                let fields = [
                    Function::Year,
                    Function::Quarter,
                    Function::Month,
                    Function::Day,
                ];
                call(
                    fields
                        .into_iter()
                        .find(|of| of.name().eq_ignore_ascii_case(&field))?,
                    [self.expr(date)?],
                )
            }
            _ => return None,
        };
        Some(expr.into())
    }

    /// Floats are left out: in SQL their overflow is an error, not infinity.
    fn arithmetic(
        &mut self,
        operator: Arithmetic,
        left: &plan::Expr,
        right: &plan::Expr,
        ty: Type,
    ) -> Option<Lowered> {
        if !ty.is_integer() && ty != Type::Numeric {
            return None;
        }
        let (left, right) = (self.lower(left)?, self.lower(right)?);
        if left.is_null() || right.is_null() {
            return Some(Expr::Literal(Literal::Null).into());
        }
        let scale = left.scale.combined(right.scale, operator)?;
        let whole = match operator {
            Arithmetic::Mul => left.whole.saturating_add(right.whole),
            _ => left.whole.max(right.whole).saturating_add(1),
        };
        Some(Lowered {
            expr: in_range(left.expr.arithmetic(operator, right.expr), ty),
            scale,
            whole,
        })
    }

    /// SQL rounds a quotient towards zero, and the storage layer rounds it down. They agree on positive numbers.
    fn divide(
        &mut self,
        operator: Arithmetic,
        left: &plan::Expr,
        right: &plan::Expr,
    ) -> Option<Expr> {
        let Datum::Int(divisor @ 1..) = self.value_of(right)? else {
            return None;
        };
        let dividend = self.expr(left)?;
        let divided = |dividend: Expr| dividend.arithmetic(operator, Expr::int(divisor));
        let is_negative = dividend.clone().compare(Comparison::Lt, Expr::int(0));
        let mirrored = negate(divided(negate(dividend.clone())));
        Some(Expr::Case(
            [(is_negative, mirrored)].into(),
            Some(Arc::new(divided(dividend))),
        ))
    }

    fn like(
        &mut self,
        text: &plan::Expr,
        pattern: &plan::Expr,
        ignores_case: bool,
    ) -> Option<Expr> {
        let Datum::Text(pattern) = self.value_of(pattern)? else {
            return None;
        };
        // The padding of `character` takes part in a match, unless only a final `%` can match it.
        let ignores_padding = pattern.ends_with('%') && !pattern.contains([' ', '_', '\\']);
        let escapes_only_wildcards = pattern
            .replace("\\\\", "")
            .split('\\')
            .skip(1)
            .all(|rest| rest.starts_with(['%', '_']));
        let is_exact = (text.ty == Type::Text || text.ty == Type::Char && ignores_padding)
            && escapes_only_wildcards
            && pattern.len() <= PATTERN_BYTES_MAX
            && (!ignores_case || pattern.is_ascii());
        let text = self.expr(text).filter(|_| is_exact)?;
        Some(match ignores_case {
            true => call(
                Function::Like,
                [
                    call(Function::LowerChars, [text]),
                    Expr::text(pattern.to_ascii_lowercase()),
                ],
            ),
            false => call(Function::Like, [text, Expr::text(&*pattern)]),
        })
    }
}

fn literal(datum: &Datum) -> Option<Literal> {
    Some(match datum {
        Datum::Null => Literal::Null,
        Datum::Bool(value) => Literal::Bool(*value),
        Datum::Int(value) => Literal::Exact {
            unscaled: (*value).into(),
            scale: 0,
        },
        Datum::Numeric(number) => {
            let scale = u8::try_from(number.scale())
                .ok()
                .filter(|scale| *scale <= DECIMAL_PRECISION_MAX)?;
            let unscaled = number.unscaled_at(scale.into())?;
            let fits = unscaled.checked_abs()? <= aurora_page::decimal_max(DECIMAL_PRECISION_MAX);
            fits.then_some(Literal::Exact { unscaled, scale })?
        }
        Datum::Float4(value) => Literal::Float((*value).into()),
        Datum::Float8(value) => Literal::Float(*value),
        Datum::Text(text) => Literal::Text(text.to_string()),
        Datum::Char(text) => Literal::Text(text.trim_end_matches(' ').to_owned()),
        Datum::Bytes(bytes) => Literal::Bytes(bytes.to_vec()),
        Datum::Uuid(bytes) => Literal::Uuid(*bytes),
        Datum::Date(days) if DATE_DAYS.contains(days) => Literal::Date(*days),
        Datum::Time(us) if *us < TIME_US_END => Literal::Time(*us),
        Datum::Timestamp(us) if TIMESTAMP_US.contains(us) => Literal::Timestamp {
            us: *us,
            zoned: false,
        },
        Datum::TimestampTz(us) if TIMESTAMP_US.contains(us) => Literal::Timestamp {
            us: *us,
            zoned: true,
        },
        _ => return None,
    })
}

/// The sign of a `numeric` that is stored as text. NaN counts as positive, because it sorts above all numbers.
fn sign_of_text(column: &SqlColumn) -> Expr {
    let text = || Expr::column(&column.name);
    let branches = [
        (
            call(Function::StartsWith, [text(), Expr::text("-")]),
            Expr::int(-1),
        ),
        (
            call(Function::Matches, [text(), Expr::text("^[0.]*$")]),
            Expr::int(0),
        ),
        (not(is_null(text())), Expr::int(1)),
    ];
    Expr::Case(branches.into(), None)
}

/// Joins the operands in their order, as a tree of the least depth.
fn balanced(operands: &[Lowered], join: fn(Expr, Expr) -> Expr) -> Option<Expr> {
    if operands.len() < 2 {
        return operands.first().map(|only| only.expr.clone());
    }
    let (left, right) = operands.split_at(operands.len().div_ceil(2));
    Some(join(balanced(left, join)?, balanced(right, join)?))
}

/// Makes it an error if an integer is beyond its type.
fn in_range(expr: Expr, ty: Type) -> Expr {
    match ty {
        Type::Int2 => cast(expr, DataType::Int16),
        Type::Int4 => cast(expr, DataType::Int32),
        Type::Int8 => cast(expr, DataType::Int64),
        _ => expr,
    }
}

fn exprs(lowered: &[Lowered]) -> impl Iterator<Item = Expr> {
    lowered.iter().map(|one| one.expr.clone())
}

fn call<const N: usize>(function: Function, arguments: [Expr; N]) -> Expr {
    Expr::Call(function, arguments.into())
}

fn cast(expr: Expr, to: DataType) -> Expr {
    Expr::Cast(Arc::new(expr), to)
}

fn not(expr: Expr) -> Expr {
    Expr::Not(Arc::new(expr))
}

fn negate(expr: Expr) -> Expr {
    Expr::Negate(Arc::new(expr))
}

fn is_null(expr: Expr) -> Expr {
    Expr::IsNull(Arc::new(expr))
}
