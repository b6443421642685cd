//! The parts of indexes and keys. A part has the values themselves if their stored form compares correctly, and else their keys.

use aurora_datum::index::{ANY_VALUE, OperatorClass};
use aurora_datum::{Datum, Modifier, Result, SqlState, Type, comparison_type, resolve_function};
use aurora_engine::IndexOn;
use aurora_page::DECIMAL_PRECISION_MAX;
use aurora_scan::expr::Expr as Stored;
use aurora_sql_binder::has_inner_texts;
use aurora_sql_catalog::{SqlColumn, TextCollation, note, type_declaration};
use aurora_sql_plan::stored::KeyForm;
use aurora_sql_plan::{Derivation, Expr, ExprKind, KeyRule};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{marked_types, refuse};
use sqlparser::ast::{self, OrderBySort};

use super::classes::{check_has_class, declared_class, shown_class};
use super::exclusion::check_operator;
use super::expressions::check_immutable;
use crate::schema::constraints::Target;
use crate::schema::{Ddl, reject};

/// A part of CREATE INDEX.
pub(in crate::schema) struct NewPart {
    pub on: IndexOn,
    pub descending: bool,
    /// `None` in a B-tree.
    pub class: Option<&'static OperatorClass>,
    /// The modifier of the indexed column, or of the cast that is indexed.
    pub modifier: Modifier,
    /// The labels and the texts of its annotations.
    pub notes: Vec<(String, String)>,
}

/// Whether equal values of a column can differ as they are stored.
pub(in crate::schema) fn needs_key(column: &SqlColumn) -> bool {
    !column.is_searchable() || !KeyRule::for_equality(column.collation).is_plain()
}

/// The keys by which a column finds those of a part of its parent's index.
pub(in crate::schema) fn reference_key(
    ddl: &Ddl<'_>,
    table: &Target<'_>,
    position: usize,
    form: &KeyForm,
) -> Result<Stored> {
    let own = Expr::slot(position, table.columns[position].ty);
    let is_comparable = form.takes(own.ty) || comparison_type(own.ty, form.ty) == Some(form.ty);
    refuse(&[(
        !is_comparable,
        &format!("a foreign key from type {} to type {}", own.ty, form.ty),
    )])?;
    let value = Expr::new(ExprKind::Cast(Box::new(own)), form.ty);
    ddl.stored_on(table, table.columns.len(), |to| {
        to.column_key(value, &form.rule)
    })
}

/// The values by which a column finds those of a parent's column that is stored as another type.
pub(in crate::schema) fn converted_key(
    ddl: &Ddl<'_>,
    table: &Target<'_>,
    position: usize,
    referred: &SqlColumn,
) -> Result<Stored> {
    let own = Expr::slot(position, table.columns[position].ty);
    let mut value = Expr::new(ExprKind::Cast(Box::new(own)), referred.ty);
    let mut modifier = Modifier::None;
    if let Modifier::Numeric { precision, scale } = referred.modifier {
        let number = |value: i64| Expr::constant(Datum::Int(value), Type::Int4);
        let call = resolve_function("_decimal_key", &[Type::Numeric, Type::Int4, Type::Int4])?;
        let arguments = vec![value, number(precision.into()), number(scale.into())];
        value = Expr::call(call.function, arguments, Type::Numeric);
        modifier = Modifier::Numeric {
            precision: DECIMAL_PRECISION_MAX.into(),
            scale,
        };
    }
    ddl.stored_on(table, table.columns.len(), |to| {
        to.converted_key(&value, modifier)
    })
}

fn without_collation(mut tree: &ast::Expr) -> &ast::Expr {
    while let ast::Expr::Nested(inner) | ast::Expr::Collate { expr: inner, .. } = tree {
        tree = inner;
    }
    tree
}

impl Ddl<'_> {
    /// A column of a primary key or a unique constraint.
    pub(in crate::schema) fn constraint_part(
        &self,
        table: &Target<'_>,
        position: usize,
    ) -> Result<IndexOn> {
        let column = &table.columns[position];
        check_has_class(column.ty, "btree")?;
        let value = (Expr::slot(position, column.ty), table.columns.len());
        self.part_on(table, value, &KeyRule::for_equality(column.collation))
    }

    fn part_on(
        &self,
        table: &Target<'_>,
        (value, slots): (Expr, usize),
        rule: &KeyRule,
    ) -> Result<IndexOn> {
        let (plain, is_searchable) = match value.as_slot() {
            Some(position) => (
                IndexOn::Column(position as u16),
                table.columns[position].is_searchable(),
            ),
            None => {
                let result = SqlColumn::new(String::new(), value.ty, Modifier::None)?;
                let stored = self.stored_on(table, slots, |to| match value.slots().is_empty() {
                    true => to.value_for(&value, &result),
                    false => to.translate(&value),
                })?;
                let is_searchable = result.is_native() || !matches!(stored, Stored::Sql(..));
                (IndexOn::Expr(stored), is_searchable)
            }
        };
        if rule
            .operator_class()
            .is_some_and(|class| class.keys.is_none())
        {
            return Ok(plain);
        }
        // A rule changes nothing for the other searchable types, which are short and have no collation.
        let follows_rule =
            !rule.is_plain() && (TextCollation::applies_to(value.ty) || value.ty == Type::Bytea);
        if is_searchable && !follows_rule && rule.operator_class().is_none() {
            return Ok(plain);
        }
        // A part of an inverted index must be a call, even if it is a constant.
        let needs_call = rule.operator_class().is_some() && value.slots().is_empty();
        self.stored_on(table, slots, |to| match needs_call {
            true => to.column_key(value, rule),
            false => to.translate(&rule.key(value)),
        })
        .map(IndexOn::Expr)
    }

    /// The part that follows `earlier` ones. The place of nulls is only noted: a scan moves them where a query wants them.
    /// A part of an exclusion constraint has an `operator`.
    pub(in crate::schema) fn index_part(
        &self,
        table: &Target<'_>,
        written: &ast::IndexColumn,
        (method, operator): (&str, Option<&str>),
        earlier: &[NewPart],
    ) -> Result<NewPart> {
        let ast::OrderByExpr {
            expr,
            options,
            with_fill,
        } = &written.column;
        reject(&[(
            with_fill.is_some() || matches!(options.sort, Some(OrderBySort::Using(_))),
            "this order in an index",
        )])?;
        if method != "btree" && (options.sort.is_some() || options.nulls_first.is_some()) {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("access method \"{method}\" does not support ASC/DESC options"),
            );
        }
        let (value, slots) = self.bind_stored(expr, table.name, table.columns, false)?;
        check_immutable(
            &value,
            "functions in index expression must be marked IMMUTABLE",
        )?;
        let named = written.operator_class.as_ref();
        let class = self.search_class(named, value.ty, method)?;
        let declared = match class {
            Some(_) => named.map_or(Ok(None), |name| shown_class(name, value.ty, method))?,
            None => {
                check_has_class(value.ty, method)?;
                named.map_or(Ok(None), |name| declared_class(name, value.ty, method))?
            }
        };
        // A BRIN index is inverted if its first part is a range or a network.
        let inclusion = OperatorClass::default_for("brin", value.ty.base());
        let class = match (method, earlier.first()) {
            ("brin", None) => inclusion,
            ("brin", Some(first)) => first.class.map(|_| inclusion.unwrap_or(&ANY_VALUE)),
            _ => class.or(operator.map(|_| &ANY_VALUE)),
        };
        let mut rule = match class {
            Some(class) => KeyRule::inverted(class),
            None => self.rule_for(&value, method, declared.as_deref())?,
        };
        if let Some((class, operator)) = class.zip(operator) {
            check_operator(operator, class, value.ty.base())?;
            rule = rule.excluding(
                operator,
                &KeyRule::for_equality(value.derivation().collation()),
            );
        }

        let (at, descending) = (earlier.len(), options.sort == Some(OrderBySort::Desc));
        let mut notes = Vec::from_iter(declared.map(|class| (note::operator_class(at), class)));
        if options.nulls_first.is_some_and(|first| first != descending) {
            notes.push((note::nulls_moved(at), String::new()));
        }
        let own = self
            .bind_on_row(without_collation(expr), table.name, table.columns, false)?
            .0
            .derivation();
        if let Derivation::Explicit(collation) = value.derivation()
            && value.derivation().collation() != own.collation()
        {
            self.use_collation(collation)?;
            notes.push((note::collation(at), collation.declaration()));
        }
        // A cast to a domain without constraints computes nothing, but the domain may get some.
        let text = self.stored_text(table, without_collation(expr))?;
        if value.as_slot().is_none() || !marked_types(&text).is_empty() {
            notes.push((note::expression(at), text));
            notes.push((
                note::part_type(at),
                type_declaration(value.ty, Modifier::None),
            ));
        }
        let modifier = match value.kind {
            ExprKind::Slot(position) => table.columns[position].modifier,
            ExprKind::Modify(_, modifier, _) => modifier,
            _ => Modifier::None,
        };
        let mut on = self.part_on(table, (value.clone(), slots), &rule)?;
        if matches!(on, IndexOn::Column(_)) && earlier.iter().any(|part| part.on == on) {
            // The engine takes each column once.
            on = IndexOn::Expr(self.stored_on(table, slots, |to| to.column_key(value, &rule))?);
        }
        Ok(NewPart {
            on,
            descending,
            class,
            modifier,
            notes,
        })
    }

    fn rule_for(&self, value: &Expr, method: &str, class: Option<&str>) -> Result<KeyRule> {
        if value.derivation() == Derivation::Conflict {
            return fail(
                SqlState("42P22"),
                "could not determine which collation to use for index expression",
            );
        }
        let default = self.objects()?.database_collation(&self.path().database);
        // The index of a composite type keeps the order of code points, because its fields can change.
        let is_text = TextCollation::applies_to(value.ty)
            || has_inner_texts(value.ty) && value.ty.scalar().fields().is_none();
        let default = default.filter(|_| is_text && value.derivation() != Derivation::Name);
        let collation = value.derivation().collation().or(default);
        let is_deterministic = KeyRule::for_equality(collation).is_plain();
        match class.filter(|class| class.ends_with("_pattern_ops")) {
            Some(class) if !is_deterministic => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!(
                    "nondeterministic collations are not supported for operator class \"{class}\""
                ),
            ),
            // The other methods take values of any length.
            _ if method != "btree" && is_deterministic => Ok(KeyRule::hash()),
            Some(_) => Ok(KeyRule::default()),
            None => Ok(KeyRule::for_order(collation)),
        }
    }
}
