//! Comparisons of values and of rows, null tests, BETWEEN, IN, ANY and ALL.

use std::cell::Cell;

use aurora_datum::{
    Error, Field, Result, SqlState, Type, common_type, comparison_type, overload_hint,
};
use aurora_sql_plan::{Comparison, Expr, ExprKind, Quantifier};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::after_prefix;
use sqlparser::ast;

use crate::bind::expr::coerce::folded;
use crate::bind::expr::collate::keyed;
use crate::bind::expr::literal::array_of;
use crate::bind::expr::{negated_if, without_parentheses};
use crate::bind::parameters::untyped_parameter;
use crate::bind::{Binder, mysql, unsupported, wrong_width};

/// The most operations in the copies of a volatile value. Each nested BETWEEN doubles them.
const COPIED_PARTS_MAX: usize = 10_000;
/// Each field of a row with a volatile one adds levels to its comparison.
const VOLATILE_FIELDS_MAX: usize = 32;

pub(crate) fn comparison_of(symbol: &str) -> Option<Comparison> {
    use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
    [Eq, Ne, Lt, Le, Gt, Ge]
        .into_iter()
        .find(|comparison| comparison.to_string() == symbol)
}

/// Refuses to sort, group or deduplicate a type that has no order.
pub(crate) fn check_comparable(ty: Type) -> Result<()> {
    match ty.is_comparable() {
        true => Ok(()),
        false => fail(
            SqlState::UNDEFINED_FUNCTION,
            format!("type {ty} cannot be compared: cast it to jsonb or text"),
        ),
    }
}

fn compared_as(left: Type, comparison: Comparison, right: Type) -> Result<Type> {
    comparison_type(left, right).ok_or_else(|| {
        Error::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("operator does not exist: {left} {comparison} {right}"),
        )
        .with(
            Field::Hint,
            overload_hint(SqlState::UNDEFINED_FUNCTION, "operator"),
        )
    })
}

/// The pairs of fields, if both values are written as rows.
fn field_pairs(left: &Expr, right: &Expr) -> Result<Option<Vec<(Expr, Expr)>>> {
    if left.ty.is_defined() || right.ty.is_defined() {
        return Ok(None);
    }
    let (ExprKind::Record(_, left), ExprKind::Record(_, right)) = (&left.kind, &right.kind) else {
        return Ok(None);
    };
    if left.len() != right.len() {
        return wrong_width("unequal number of entries in row expressions");
    }
    Ok(Some(
        left.iter().cloned().zip(right.iter().cloned()).collect(),
    ))
}

/// Whether values of a type compare in the same way once they have the `common` type.
fn compares_alike(ty: Type, common: Type) -> bool {
    match (ty, common) {
        (Type::Unknown, _) | (Type::Text | Type::Varchar, Type::Text | Type::Varchar) => true,
        _ => ty == common || ty.is_integer() && (common.is_integer() || common == Type::Numeric),
    }
}

impl Binder<'_> {
    /// As [`Binder::sharing`], for a form that PostgreSQL expands by copying a value, so that a volatile one runs for each use.
    fn repeating(
        &mut self,
        value: Expr,
        uses: usize,
        build: impl FnOnce(&mut Self, &Expr) -> Result<Expr>,
    ) -> Result<Expr> {
        if self.is_mysql() || !value.is_volatile() {
            return self.sharing(value, build);
        }
        let parts = Cell::new(0);
        if value.contains(&|_| parts.replace(parts.get() + uses) > COPIED_PARTS_MAX) {
            return unsupported("repeating so large a volatile expression in BETWEEN or IN");
        }
        build(self, &value)
    }

    /// Casts a value for a comparison. Integers of all widths compare as they are.
    fn comparand(&mut self, value: Expr, ty: Type) -> Result<Expr> {
        self.note_comparison(ty);
        // These types have no operators of their own.
        if ty.is_object_name() {
            self.describe_as(&value, Type::Oid);
        }
        match value.ty.is_integer() && ty.is_integer() {
            true => Ok(value),
            false => self.cast(value, ty),
        }
    }

    fn comparands(
        &mut self,
        left: Expr,
        comparison: Comparison,
        right: Expr,
    ) -> Result<(Box<Expr>, Box<Expr>)> {
        if self.is_mysql() {
            let (left, right) = mysql::comparands(left, right)?;
            return Ok((Box::new(left), Box::new(right)));
        }
        let mut operands = [left, right];
        self.reachable_operands(&mut operands)?;
        let [left, right] = operands;
        let ty = compared_as(left.ty, comparison, right.ty)?;
        let (left, right) = (self.comparand(left, ty)?, self.comparand(right, ty)?);
        let rule = self.key_rule(comparison, [&left, &right])?;
        Ok((Box::new(keyed(&rule, left)), Box::new(keyed(&rule, right))))
    }

    pub(crate) fn compare(
        &mut self,
        comparison: Comparison,
        left: Expr,
        right: Expr,
    ) -> Result<Expr> {
        if let Some(pairs) = field_pairs(&left, &right)? {
            return self.compare_rows(comparison, pairs);
        }
        if self.is_mysql() {
            return mysql::compare(comparison, left, right);
        }
        let (left, right) = self.with_implicit_cast(left, right)?;
        let (left, right) = self.comparands(left, comparison, right)?;
        if let Some(search) = self.search_by_ctid(comparison, &left, &right)? {
            return Ok(search);
        }
        Ok(folded(
            ExprKind::Compare(comparison, left, right),
            Type::Bool,
        ))
    }

    fn compare_rows(
        &mut self,
        comparison: Comparison,
        mut pairs: Vec<(Expr, Expr)>,
    ) -> Result<Expr> {
        use Comparison::{Eq, Ge, Le, Lt, Ne};
        if matches!(comparison, Eq | Ne) && !(pairs.is_empty() && self.views.is_empty()) {
            let fields = pairs
                .into_iter()
                .map(|(left, right)| self.compare(comparison, left, right));
            let fields = fields.collect::<Result<_>>()?;
            return Ok(if comparison == Eq {
                Expr::all(fields)
            } else {
                Expr::any(fields)
            });
        }
        if pairs.len() > 1
            && pairs
                .iter()
                .any(|(left, right)| left.is_volatile() || right.is_volatile())
        {
            return self.order_volatile_rows(comparison, pairs);
        }
        // The first pair that is not equal decides.
        let Some((last_left, last_right)) = pairs.pop() else {
            return unsupported("comparing rows of zero length");
        };
        let first = pairs.first().cloned();
        let mut cases = Vec::new();
        for (left, right) in pairs {
            let is_equal = self.compare(Eq, left.clone(), right.clone())?;
            cases.push(
                Expr::new(
                    ExprKind::Same(Box::new(is_equal), Box::new(Expr::boolean(true))),
                    Type::Bool,
                )
                .negated(),
            );
            cases.push(self.compare(comparison, left, right)?);
        }
        cases.push(self.compare(comparison, last_left, last_right)?);
        let mut conditions = vec![Expr::case(cases, Type::Bool)];
        // The implied bound on the first field lets keyset pagination use an index.
        if let Some((left, right)) = first {
            let is_less = matches!(comparison, Lt | Le);
            let implied = if is_less { Le } else { Ge };
            conditions.insert(0, self.compare(implied, left, right)?);
        }
        Ok(Expr::all(conditions))
    }

    /// Computes each field once, and only if the earlier ones are equal.
    fn order_volatile_rows(
        &mut self,
        comparison: Comparison,
        mut pairs: Vec<(Expr, Expr)>,
    ) -> Result<Expr> {
        if pairs.len() > VOLATILE_FIELDS_MAX {
            return unsupported("ordering such wide rows with a volatile field");
        }
        let (left, right) = pairs.remove(0);
        let rest = self.compare_rows(comparison, pairs)?;
        self.sharing(left, |binder, left| {
            binder.sharing(right, |binder, right| {
                let is_equal = binder.compare(Comparison::Eq, left.clone(), right.clone())?;
                let decided = binder.compare(comparison, left.clone(), right.clone())?;
                Ok(Expr::case(vec![is_equal, rest, decided], Type::Bool))
            })
        })
    }

    pub(crate) fn same(&mut self, left: Expr, right: Expr) -> Result<Expr> {
        if let Some(pairs) = field_pairs(&left, &right)? {
            let fields = pairs
                .into_iter()
                .map(|(left, right)| self.same(left, right));
            return Ok(Expr::all(fields.collect::<Result<_>>()?));
        }
        let (left, right) = self.comparands(left, Comparison::Eq, right)?;
        Ok(Expr::new(ExprKind::Same(left, right), Type::Bool))
    }

    /// A row is null if all its fields are, and not null if none is.
    pub(crate) fn null_test(&mut self, tree: &ast::Expr, is_null: bool) -> Result<Expr> {
        let value = self.expr(tree)?;
        self.leave_untyped(&value);
        let test = |field: Expr| negated_if(!is_null, field.tested_for_null());
        let is_written_out = matches!(value.kind, ExprKind::Record(..))
            || matches!(
                (&value.kind, without_parentheses(tree)),
                (ExprKind::Case(_), ast::Expr::Identifier(_))
            );
        if value.ty.fields().is_some() || !is_written_out && self.fields_of(&value).is_some() {
            return self.sharing(value, |binder, row| {
                let fields = binder.named_fields(row).unwrap_or_default().into_iter();
                Ok(Expr::all(fields.map(|(_, field)| test(field)).collect()))
            });
        }
        let fields = match value.kind {
            ExprKind::Record(_, fields) => fields,
            // The row of a table in an outer join. Where it is absent, its fields are null too.
            ExprKind::Case(mut cases) if is_written_out => match cases.pop().map(|row| row.kind) {
                Some(ExprKind::Record(_, fields)) => fields,
                _ => return unsupported("IS NULL on a computed row"),
            },
            _ if value.ty == Type::Record => return unsupported("IS NULL on a computed row"),
            _ => vec![value],
        };
        Ok(Expr::all(fields.into_iter().map(test).collect()))
    }

    pub(crate) fn truth_test(&mut self, tree: &ast::Expr, truth: Expr) -> Result<Expr> {
        let value = self.boolean(tree, "IS")?;
        self.same(value, truth)
    }

    pub(crate) fn between(
        &mut self,
        value: &ast::Expr,
        low: &ast::Expr,
        high: &ast::Expr,
    ) -> Result<Expr> {
        let symmetric = after_prefix(low, "symmetric");
        let low = symmetric.or(after_prefix(low, "asymmetric")).unwrap_or(low);
        let (mut value, mut low) = (self.expr(value)?, self.expr(low)?);
        // PostgreSQL has resolved the first comparison before it reads the upper bound.
        if self.infers_parameters() {
            self.compare(Comparison::Ge, value.clone(), low.clone())?;
            (value, low) = (self.with_deduced_types(value), self.with_deduced_types(low));
        }
        let high = self.expr(high)?;
        let value = match self.is_mysql() {
            true => mysql::between_operand(value, [&low, &high])?,
            false => value,
        };
        self.repeating(value, 2, |binder, value| {
            let within = |binder: &mut Self, low: Expr, high: Expr| -> Result<Expr> {
                let above = binder.compare(Comparison::Ge, value.clone(), low)?;
                Ok(Expr::all(vec![
                    above,
                    binder.compare(Comparison::Le, value.clone(), high)?,
                ]))
            };
            if symmetric.is_none() {
                return within(binder, low, high);
            }
            binder.repeating(low, 2, |binder, low| {
                binder.repeating(high, 2, |binder, high| {
                    let rising = within(binder, low.clone(), high.clone())?;
                    Ok(Expr::any(vec![
                        rising,
                        within(binder, high.clone(), low.clone())?,
                    ]))
                })
            })
        })
    }

    pub(crate) fn in_list(&mut self, value: &ast::Expr, list: &[ast::Expr]) -> Result<Expr> {
        let (value, items) = (self.expr(value)?, self.exprs(list)?);
        // PostgreSQL makes one test of the items that read no column, and then one of each other item. That shows in the
        // calls of a volatile value, and in the types of parameters.
        let is_fixed = |item: &Expr| item.slots().is_empty();
        let decides_types = self.infers_parameters()
            && items
                .iter()
                .chain([&value])
                .any(|of| untyped_parameter(of).is_some())
            && !items.iter().all(is_fixed);
        if self.is_mysql() || !value.is_volatile() && !decides_types {
            return self.among(value, items);
        }
        let has_array = items.iter().filter(|item| is_fixed(item)).count() > 1;
        let (fixed, others): (Vec<_>, Vec<_>) = items
            .into_iter()
            .partition(|item| has_array && is_fixed(item));
        self.repeating(value, others.len(), |binder, value| {
            let lists = has_array
                .then_some(fixed)
                .into_iter()
                .chain(others.into_iter().map(|item| vec![item]));
            let tests = lists.map(|list| binder.among(value.clone(), list));
            Ok(Expr::any(tests.collect::<Result<_>>()?))
        })
    }

    fn among(&mut self, value: Expr, items: Vec<Expr>) -> Result<Expr> {
        let types: Vec<Type> = [&value]
            .into_iter()
            .chain(&items)
            .map(|item| item.ty)
            .collect();
        let common = common_type(&types, "IN")
            .ok()
            .filter(|ty| *ty != Type::Record && ty.element().is_none());
        // PostgreSQL compares with each column by the types of that pair. With `char`, they decide whether padding counts.
        let is_one_test = |common: &Type| {
            self.is_mysql()
                || items.iter().all(|item| item.slots().is_empty())
                || types.iter().all(|ty| compares_alike(*ty, *common))
        };
        if let Some(ty) = common.filter(|ty| items.len() > 1 && is_one_test(ty)) {
            let items = items
                .into_iter()
                .map(|item| self.cast(item, ty))
                .collect::<Result<_>>()?;
            let array = folded(ExprKind::Array(items), array_of(ty)?);
            return self.compare_array(Comparison::Eq, Quantifier::Any, value, array);
        }
        self.repeating(value, items.len(), |binder, value| {
            let tests = items
                .into_iter()
                .map(|item| binder.compare(Comparison::Eq, value.clone(), item));
            Ok(Expr::any(tests.collect::<Result<_>>()?))
        })
    }

    fn compare_array(
        &mut self,
        comparison: Comparison,
        quantifier: Quantifier,
        value: Expr,
        array: Expr,
    ) -> Result<Expr> {
        let element = array.ty.element().unwrap_or(Type::Unknown);
        let mut operands = [value, Expr::null(element)];
        self.reachable_operands(&mut operands)?;
        let [value, Expr { ty: element, .. }] = operands;
        let ty = compared_as(value.ty, comparison, element)?;
        let value = self.comparand(value, ty)?;
        if ty.is_object_name() {
            self.describe_as(&array, Type::Array(&Type::Oid));
        }
        let array = match element.is_integer() && ty.is_integer() {
            true => array,
            false => self.cast(array, array_of(ty)?)?,
        };
        if (comparison, quantifier) == (Comparison::Eq, Quantifier::Any)
            && let Some(search) = self.search_by_ctids(&value, &array)?
        {
            return Ok(search);
        }
        let rule = self.key_rule(comparison, [&value, &array])?;
        let (value, array) = match rule.is_plain() {
            true => (value, array),
            false => (
                keyed(&rule, value),
                folded(rule.keys(array).kind, Type::Array(&Type::Bytea)),
            ),
        };
        Ok(Expr::new(
            ExprKind::CompareArray(comparison, quantifier, Box::new(value), Box::new(array)),
            Type::Bool,
        ))
    }

    /// `value operator ANY (...)` or `ALL`, over an array or a subquery.
    pub(crate) fn quantified(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        quantifier: Quantifier,
        over: &ast::Expr,
    ) -> Result<Expr> {
        if let ast::Expr::Subquery(query) = without_parentheses(over) {
            return self.quantified_subquery(value, symbol, quantifier, query);
        }
        let (value, array) = (self.expr(value)?, self.expr(over)?);
        let mut array = self.vector_as_array(array)?;
        if array.ty != Type::Unknown && array.ty.element().is_none() {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "ANY and ALL need an array or a subquery on their right side",
            );
        }
        if let Some(comparison) = comparison_of(symbol) {
            return self.compare_array(comparison, quantifier, value, array);
        }
        if array.ty == Type::Unknown {
            let element = match value.ty {
                ty if ty.is_string() || ty == Type::Unknown => Type::Text,
                ty => {
                    self.built_in_operator(symbol, &[ty, Type::Unknown])?
                        .parameters[1]
                }
            };
            array = self.cast(array, array_of(element)?)?;
        }
        let slot = self.new_slot("element");
        let element = Expr::slot(slot, array.ty.element().unwrap_or(Type::Text));
        let test = self.operator(symbol, vec![value, element])?;
        let test = self.expect(test, Type::Bool, "ANY or ALL")?;
        Ok(Expr::new(
            ExprKind::TestArray(slot, quantifier, Box::new(array), Box::new(test)),
            Type::Bool,
        ))
    }
}
