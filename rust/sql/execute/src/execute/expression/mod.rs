//! The values of expressions.

pub(super) mod host_calls;
pub(super) mod invocation;
pub(super) mod known;
mod members;
pub(super) mod nested;
mod routine;
pub(super) mod standalone;
pub(super) mod subquery;

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_datum::{
    Array, Body, Context, Datum, Error, Function, Record, Result, SqlState, Type, apply_modifier,
    cast,
};
use aurora_sql_plan::{Comparison, Expr, ExprKind, Quantifier, Slot};

use super::env::{Env, address, internal};
use super::large_values::prepare_result;
use super::rows::KeySet;

/// Longer IN lists are searched through a hash table.
const SHORT_LIST_MAX: usize = 8;

/// True, false or null.
pub(super) type Truth = Option<bool>;

/// The result of ANY or ALL so far. OR and AND follow the same rules.
#[derive(Clone)]
pub(super) struct Verdict {
    decisive: bool,
    pub truth: Truth,
}

impl Verdict {
    pub fn new(quantifier: Quantifier) -> Verdict {
        let decisive = quantifier == Quantifier::Any;
        Verdict {
            decisive,
            truth: Some(!decisive),
        }
    }

    /// Takes one operand, for a caller that cannot stop once the result is final.
    #[inline]
    pub fn add(&mut self, operand: Truth) {
        if self.truth != Some(self.decisive) {
            self.settles(operand);
        }
    }

    /// Takes one operand, and says whether the result is final.
    #[inline]
    pub fn settles(&mut self, operand: Truth) -> bool {
        if operand != Some(!self.decisive) {
            self.truth = operand;
        }
        operand == Some(self.decisive)
    }
}

#[inline]
fn compare(comparison: Comparison, left: &Datum, right: &Datum) -> Truth {
    (!left.is_null() && !right.is_null()).then(|| comparison.holds(left.cmp(right)))
}

#[inline]
fn truth_of(value: &Datum) -> Truth {
    match value {
        Datum::Bool(value) => Some(*value),
        _ => None,
    }
}

/// Calls the body of a scalar function whose result has the type `ty`.
#[inline]
pub(super) fn call_scalar(
    context: &Context,
    (function, body): (&Function, impl Fn(&Context, &[Datum]) -> Result<Datum>),
    values: &[Datum],
    ty: Type,
) -> Result<Datum> {
    match function.strict && values.iter().any(Datum::is_null) {
        true => Ok(Datum::Null),
        false => prepare_result(values, ty).and_then(|()| body(context, values)),
    }
}

/// One step of GREATEST or LEAST. Of equal values, the first stays.
#[inline]
pub(super) fn keep_extreme(wanted: Ordering, best: Datum, value: Datum) -> Datum {
    match !value.is_null() && (best.is_null() || value.cmp(&best) == wanted) {
        true => value,
        false => best,
    }
}

/// The value of an integer expression; `None` for null.
pub(super) fn integer_of(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int(value) => Some(*value),
        _ => None,
    }
}

impl<'p> Env<'_, 'p> {
    /// The value of an expression that needs no computation.
    #[inline]
    fn peek<'s>(&'s self, expr: &'s Expr) -> Option<&'s Datum> {
        match &expr.kind {
            ExprKind::Slot(slot) => self.slots.get(*slot),
            ExprKind::Constant(value) => Some(value),
            ExprKind::Parameter(index) => self.run.parameters.get(*index),
            _ => None,
        }
    }

    #[inline]
    pub fn value(&mut self, expr: &'p Expr) -> Result<Datum> {
        // A few hundred rows pass between two checks for an interrupt, which is too long if their values are large.
        match self.peek(expr) {
            Some(value) => value.spend_if_large().map(|()| value.clone()),
            None => self.deeper(|env| {
                let value = env.compute(expr)?;
                value.spend_if_large().map(|()| value)
            }),
        }
    }

    /// Replaces `out` with the values of some expressions.
    #[inline]
    pub fn values(
        &mut self,
        exprs: impl IntoIterator<Item = &'p Expr>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        out.clear();
        for expr in exprs {
            out.push(self.value(expr)?);
        }
        Ok(())
    }

    pub fn list(&mut self, exprs: impl IntoIterator<Item = &'p Expr>) -> Result<Vec<Datum>> {
        exprs.into_iter().map(|expr| self.value(expr)).collect()
    }

    /// Whether all conditions are true.
    #[inline]
    pub fn passes(&mut self, conditions: impl IntoIterator<Item = &'p Expr>) -> Result<bool> {
        for condition in conditions {
            if self.test(condition)? != Some(true) {
                self.caches.removed += 1;
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn test(&mut self, expr: &'p Expr) -> Result<Truth> {
        match &expr.kind {
            ExprKind::Compare(comparison, left, right) => {
                self.with_pair(left, right, |a, b| compare(*comparison, a, b))
            }
            ExprKind::Same(left, right) => self.with_pair(left, right, |a, b| Some(a == b)),
            ExprKind::IsNull(operand) => Ok(Some(self.value(operand)?.is_null())),
            ExprKind::Not(operand) => Ok(self.deeper(|env| env.test(operand))?.map(|truth| !truth)),
            ExprKind::And(operands) => self.deeper(|env| env.connect(Quantifier::All, operands)),
            ExprKind::Or(operands) => self.deeper(|env| env.connect(Quantifier::Any, operands)),
            ExprKind::CompareArray(comparison, quantifier, value, array) => {
                let value = self.value(value)?;
                self.compare_array(*comparison, *quantifier, value, array)
            }
            ExprKind::TestArray(slot, quantifier, array, condition) => {
                self.deeper(|env| env.test_array(*slot, *quantifier, array, condition))
            }
            _ => Ok(truth_of(&self.value(expr)?)),
        }
    }

    fn compute(&mut self, expr: &'p Expr) -> Result<Datum> {
        match &expr.kind {
            ExprKind::Call(function, arguments) => self.call(function, arguments, expr.ty),
            ExprKind::Routine(call, arguments) => self.routine_value(call, arguments),
            ExprKind::Cast(operand) => {
                let value = self.value(operand)?;
                // The error of a cast to any type quotes the value.
                prepare_result(std::slice::from_ref(&value), Type::Text)?;
                cast(&self.run.context, value, operand.ty, expr.ty)
            }
            ExprKind::Modify(operand, modifier, coercion) => {
                apply_modifier(self.value(operand)?, *modifier, *coercion)
            }
            ExprKind::Compare(..)
            | ExprKind::Same(..)
            | ExprKind::IsNull(_)
            | ExprKind::Not(_)
            | ExprKind::And(_)
            | ExprKind::Or(_)
            | ExprKind::CompareArray(..)
            | ExprKind::TestArray(..) => Ok(self.test(expr)?.map_or(Datum::Null, Datum::Bool)),
            ExprKind::Case(parts) => self.case(parts),
            ExprKind::Coalesce(operands) => self.coalesce(operands),
            ExprKind::Extreme(wanted, operands) => self.extreme(*wanted, operands),
            ExprKind::Let(slot, value, body) => {
                self.slots[*slot] = self.value(value)?;
                self.value(body)
            }
            ExprKind::Array(items) => self.array(items),
            ExprKind::Element(operands) => {
                self.subscript(operands, |array, subscripts| Ok(array.get(subscripts)))
            }
            ExprKind::Slice(operands, given) => {
                self.subscript(operands, |array, bounds| slice(array, bounds, given))
            }
            ExprKind::Record(names, fields) => Ok(Datum::Record(Arc::new(Record {
                names: names.clone(),
                values: self.list(fields)?,
            }))),
            ExprKind::Field(record, position) => Ok(match self.value(record)? {
                Datum::Record(record) => record.values.get(*position).cloned().unwrap_or_default(),
                _ => Datum::Null,
            }),
            ExprKind::Setting(name) => match self.value(name)? {
                Datum::Text(name) => self.setting(&name).map(Datum::text),
                _ => Ok(Datum::Null),
            },
            ExprKind::Subquery(subquery) => self.subquery(subquery),
            ExprKind::Once(operand) => self.once(operand),
            ExprKind::Switch(after, first, second) => self.switch(*after, first, second),
            ExprKind::Parameter(index) => Err(Error::new(
                SqlState::UNDEFINED_PARAMETER,
                format!("there is no parameter ${}", index + 1),
            )),
            ExprKind::Constant(_) | ExprKind::Slot(_) => Err(internal("a slot is out of range")),
        }
    }

    fn once(&mut self, expr: &'p Expr) -> Result<Datum> {
        if let Some(value) = self.caches.constants.get(&address(expr)) {
            return Ok(value.clone());
        }
        let value = self.value(expr)?;
        self.caches.constants.insert(address(expr), value.clone());
        Ok(value)
    }

    fn switch(&mut self, after: u64, first: &'p Expr, second: &'p Expr) -> Result<Datum> {
        match self
            .caches
            .switches
            .entry(address(first))
            .or_insert(Some(0))
        {
            Some(count) if *count < after => *count += 1,
            Some(_) => match self.value(second) {
                Err(error) => self.switch_back(first, error)?,
                value => return value,
            },
            None => {}
        }
        self.value(first)
    }

    /// Returns a switch to its first way, which keeps no rows, if the second lacks memory. Any other error stands.
    pub fn switch_back(&mut self, first: &Expr, error: Error) -> Result<()> {
        if error.state() != SqlState::OUT_OF_MEMORY || self.caches.is_helper {
            return Err(error);
        }
        self.caches.switches.insert(address(first), None);
        Ok(())
    }

    #[inline]
    fn with_pair(
        &mut self,
        left: &'p Expr,
        right: &'p Expr,
        test: impl FnOnce(&Datum, &Datum) -> Truth,
    ) -> Result<Truth> {
        if let (Some(left), Some(right)) = (self.peek(left), self.peek(right)) {
            return left.spend_if_large().map(|()| test(left, right));
        }
        Ok(test(&self.value(left)?, &self.value(right)?))
    }

    fn connect(&mut self, quantifier: Quantifier, operands: &'p [Expr]) -> Result<Truth> {
        let mut verdict = Verdict::new(quantifier);
        for operand in operands {
            if verdict.settles(self.test(operand)?) {
                break;
            }
        }
        Ok(verdict.truth)
    }

    fn call(&mut self, function: &Function, arguments: &'p [Expr], ty: Type) -> Result<Datum> {
        let Body::Scalar(body) = function.body else {
            return self.call_external(function, arguments);
        };
        let context = &self.run.context;
        let apply = |values: &[Datum]| call_scalar(context, (function, body), values, ty);
        match arguments {
            [only] => apply(&[self.value(only)?]),
            [first, second] => apply(&[self.value(first)?, self.value(second)?]),
            [first, second, third] => {
                apply(&[self.value(first)?, self.value(second)?, self.value(third)?])
            }
            _ => apply(&self.list(arguments)?),
        }
    }

    #[cold]
    fn call_external(&mut self, function: &Function, arguments: &'p [Expr]) -> Result<Datum> {
        let Body::External(number) = function.body else {
            return Err(internal(
                "an expression calls a function that is not scalar",
            ));
        };
        let values = self.list(arguments)?;
        match function.strict && values.iter().any(Datum::is_null) {
            true => Ok(Datum::Null),
            false => super::external::value(self, number, &values),
        }
    }

    fn case(&mut self, parts: &'p [Expr]) -> Result<Datum> {
        let (branches, otherwise) = parts.as_chunks();
        for [condition, result] in branches {
            if self.test(condition)? == Some(true) {
                return self.value(result);
            }
        }
        self.coalesce(otherwise)
    }

    fn coalesce(&mut self, operands: &'p [Expr]) -> Result<Datum> {
        for operand in operands {
            let value = self.value(operand)?;
            if !value.is_null() {
                return Ok(value);
            }
        }
        Ok(Datum::Null)
    }

    fn extreme(&mut self, wanted: Ordering, operands: &'p [Expr]) -> Result<Datum> {
        let mut best = Datum::Null;
        for operand in operands {
            best = keep_extreme(wanted, best, self.value(operand)?);
        }
        Ok(best)
    }

    fn array(&mut self, items: &'p [Expr]) -> Result<Datum> {
        let values = self.list(items)?;
        match items.iter().any(|item| item.ty.element().is_some()) {
            true => Array::stack(&values).map(Datum::from),
            false => Ok(Array::new(values).into()),
        }
    }

    /// Null if the array or one of the subscripts after it is.
    fn subscript(
        &mut self,
        operands: &'p [Expr],
        pick: impl FnOnce(&Array, &[i64]) -> Result<Datum>,
    ) -> Result<Datum> {
        let values = self.list(operands)?;
        let [Datum::Array(array), subscripts @ ..] = values.as_slice() else {
            return Ok(Datum::Null);
        };
        let subscripts: Option<Vec<i64>> = subscripts.iter().map(integer_of).collect();
        subscripts.map_or(Ok(Datum::Null), |subscripts| pick(array, &subscripts))
    }

    fn compare_array(
        &mut self,
        comparison: Comparison,
        quantifier: Quantifier,
        value: Datum,
        array: &'p Expr,
    ) -> Result<Truth> {
        let is_membership = matches!(
            (comparison, quantifier),
            (Comparison::Eq, Quantifier::Any) | (Comparison::Ne, Quantifier::All)
        );
        if is_membership && let Some(set) = self.list_as_set(array)? {
            let found = membership(set, value);
            return Ok(found.map(|found| found == (quantifier == Quantifier::Any)));
        }
        let Datum::Array(array) = self.value(array)? else {
            return Ok(None);
        };
        let mut verdict = Verdict::new(quantifier);
        for item in array.items() {
            item.spend_if_large()?;
            if verdict.settles(compare(comparison, &value, item)) {
                break;
            }
        }
        Ok(verdict.truth)
    }

    /// The elements of an array that is the same for all rows, unless it is known to be short.
    fn list_as_set(&mut self, array: &'p Expr) -> Result<Option<&KeySet<'p>>> {
        if matches!(self.peek(array), Some(Datum::Array(array)) if array.items().len() <= SHORT_LIST_MAX)
        {
            return Ok(None);
        }
        if !self.caches.lists.contains_key(&address(array)) {
            let mut set = None;
            if array.slots().is_empty()
                && !array.is_volatile()
                && let Datum::Array(array) = self.value(array)?
            {
                let set = set.insert(KeySet::new(&self.run.memory, 1));
                for item in array.items() {
                    self.tick()?;
                    item.spend_if_large()?;
                    set.insert(std::slice::from_ref(item))?;
                }
            }
            self.caches.lists.insert(address(array), set.map(Arc::new));
        }
        Ok(self
            .caches
            .lists
            .get(&address(array))
            .and_then(Option::as_deref))
    }

    fn test_array(
        &mut self,
        slot: Slot,
        quantifier: Quantifier,
        array: &'p Expr,
        condition: &'p Expr,
    ) -> Result<Truth> {
        let Datum::Array(array) = self.value(array)? else {
            return Ok(None);
        };
        let mut verdict = Verdict::new(quantifier);
        for item in array.items() {
            self.tick()?;
            self.slots[slot] = item.clone();
            if verdict.settles(self.test(condition)?) {
                break;
            }
        }
        Ok(verdict.truth)
    }
}

/// `value IN set`, for a set of single values.
fn membership(set: &KeySet<'_>, value: Datum) -> Truth {
    if value.is_null() {
        return (set.len() == 0).then_some(false);
    }
    if set.find(&[value]).is_some() {
        return Some(true);
    }
    set.find(&[Datum::Null]).is_none().then_some(false)
}

fn slice(array: &Array, bounds: &[i64], given: &[(bool, bool)]) -> Result<Datum> {
    let mut bounds = bounds.iter().copied();
    let mut take = |is_given: bool| is_given.then(|| bounds.next()).flatten();
    let bounds: Vec<_> = given
        .iter()
        .map(|(low, high)| (take(*low), take(*high)))
        .collect();
    array.slice(&bounds).map(Datum::from)
}
