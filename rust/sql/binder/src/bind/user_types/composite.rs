//! Builds, takes apart and changes the values of composite types.

use aurora_datum::{
    Coercion, CompositeField, Definition, Error, Modifier, Result, SqlState, Type, UserType,
    coercion,
};
use aurora_sql_plan::{Derivation, Expr, ExprKind, Shape, Slot};
use aurora_sql_syntax::ALL_FIELDS;
use aurora_sql_syntax::error::fail;
use sqlparser::ast;

use crate::bind::expr::coerce::{folded, modified};
use crate::bind::expr::without_parentheses;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows};

/// A field of a composite value.
fn field_at(value: &Expr, position: usize, field: &CompositeField) -> Expr {
    let own = match &value.kind {
        ExprKind::Record(_, values) => values[position].clone(),
        _ => folded(
            ExprKind::Field(Box::new(value.clone()), position),
            field.ty.base(),
        ),
    };
    let shape = Shape {
        domain: field.ty.scalar_domain(),
        ..own.shape
    };
    own.with_shape(shape)
}

fn with_collation(field: Expr, collations: &[Derivation], position: usize) -> Expr {
    match collations.get(position) {
        Some(collation) => field.derived(*collation),
        None => field,
    }
}

/// The field that an assignment names, with its position.
pub(in crate::bind) fn assigned_field(
    ty: Type,
    name: &str,
) -> Result<(usize, &'static CompositeField)> {
    let Some(fields) = ty.fields() else {
        return fail(
            SqlState::DATATYPE_MISMATCH,
            format!("cannot assign to field \"{name}\", because type {ty} is not a composite type"),
        );
    };
    fields
        .iter()
        .enumerate()
        .find(|(_, field)| field.name == name)
        .ok_or_else(|| no_field(ty, name))
}

/// A composite value with one field replaced by what `change` makes of it.
pub(in crate::bind) fn with_field(
    row: &Expr,
    name: &str,
    change: impl FnOnce(Expr) -> Result<Expr>,
) -> Result<Expr> {
    let ((position, _), fields) = (
        assigned_field(row.ty, name)?,
        row.ty.fields().unwrap_or_default(),
    );
    let mut values: Vec<Expr> = fields
        .iter()
        .enumerate()
        .map(|(at, field)| field_at(row, at, field))
        .collect();
    values[position] = change(values[position].clone())?;
    Ok(Expr::new(
        ExprKind::Record(
            fields.iter().map(|field| field.name.clone()).collect(),
            values,
        ),
        row.ty,
    ))
}

impl Binder<'_> {
    /// The row type of the table or the view that a name stands for. Using it needs no privilege.
    pub(in crate::bind) fn row_type(&mut self, parts: &[String]) -> Result<Option<Type>> {
        let (needs, scanned) = (self.needs.clone(), self.scanned.len());
        let named = match self.relation_rows(parts, "") {
            Err(error) if error.state() == SqlState::UNDEFINED_TABLE => return Ok(None),
            named => named?,
        };
        self.needs = needs;
        self.scanned.truncate(scanned);
        let columns = &named.rows.columns;
        // A view depends on all of them.
        self.passed.extend(named.rows.slots());
        let oid = columns
            .iter()
            .find_map(|column| column.base)
            .map_or(Type::Record.oid(), |base| base.relation);
        let fields = columns
            .iter()
            .map(|of| CompositeField::new(of.name.clone(), of.shape.declared(of.ty, of.modifier)));
        Ok(Some(UserType::intern(
            oid,
            &named.name.name,
            &Definition::Row(fields.collect()),
        )))
    }

    /// Rejects rows whose fields differ in type or number. A view that an earlier release has stored may compare them.
    pub(in crate::bind) fn check_like_rows(&self, left: &Expr, right: &Expr) -> Result<()> {
        let (Some(left), Some(right), true) = (
            self.named_fields(left),
            self.named_fields(right),
            self.views.is_empty(),
        ) else {
            return Ok(());
        };
        let message = match left
            .iter()
            .zip(&right)
            .position(|(ours, theirs)| ours.1.ty != theirs.1.ty)
        {
            Some(at) => format!(
                "cannot compare dissimilar column types {} and {} at record column {}",
                left[at].1.ty,
                right[at].1.ty,
                at + 1
            ),
            None if left.len() == right.len() => return Ok(()),
            None => "cannot compare record types with different numbers of columns".to_owned(),
        };
        Err(Error::new(SqlState::DATATYPE_MISMATCH, message))
    }

    /// The fields of a row with their names, if they are known.
    pub(in crate::bind) fn named_fields(&self, row: &Expr) -> Option<Vec<(String, Expr)>> {
        let anonymous = || {
            let field = |(name, ty)| {
                CompositeField::new(
                    name,
                    (
                        if ty == Type::Unknown { Type::Text } else { ty },
                        Modifier::None,
                    ),
                )
            };
            Some(self.fields_of(row)?.into_iter().map(field).collect())
        };
        let fields: Vec<CompositeField> = row.ty.fields().map(<[_]>::to_vec).or_else(anonymous)?;
        let collations = self.field_collations(row, fields.len());
        Some(
            fields
                .iter()
                .enumerate()
                .map(|(at, field)| {
                    let value = field_at(row, at, field);
                    (field.name.clone(), with_collation(value, &collations, at))
                })
                .collect(),
        )
    }

    /// The collation of each field of a row, unless the row's own expression has them.
    fn field_collations(&self, row: &Expr, count: usize) -> Vec<Derivation> {
        match (&row.kind, row.derivation()) {
            (ExprKind::Record(..), _) if row.ty == Type::Record => Vec::new(),
            (_, Derivation::Fields(all)) => all.0.iter().map(|of| of.1).collect(),
            _ => {
                let declared = self.with_table_collations(row.ty.into());
                let own =
                    |at| (self.variable_field_collation(row, at)).or(declared.field_collation(at));
                (0..count)
                    .map(|at| own(at).map_or(Derivation::Database, Derivation::Implicit))
                    .collect()
            }
        }
    }

    /// The fields that `(x).*` stands for, if the tree is that.
    pub(in crate::bind) fn all_fields(
        &mut self,
        tree: &ast::Expr,
    ) -> Result<Option<Vec<(String, Expr)>>> {
        if let ast::Expr::QualifiedWildcard(name, _) = without_parentheses(tree) {
            return Ok(self.variable_fields(name));
        }
        let ast::Expr::CompoundFieldAccess { root, access_chain } = without_parentheses(tree)
        else {
            return Ok(None);
        };
        let row = match &access_chain[..] {
            [
                chain @ ..,
                ast::AccessExpr::Dot(ast::Expr::Identifier(last)),
            ] if last.value == ALL_FIELDS && last.quote_style.is_none() => {
                self.access(root, chain)?
            }
            _ => return Ok(None),
        };
        let fields = self
            .starred_fields(&row)
            .ok_or_else(|| not_composite(row.ty))?;
        fields
            .iter()
            .try_for_each(|(_, field)| self.count_copy(field))?;
        Ok(Some(fields))
    }

    /// Converts an anonymous row to a composite type, field by field. Any other value or type is left to a plain cast.
    pub(in crate::bind) fn typed_row(
        &mut self,
        row: Expr,
        to: Type,
        context: Coercion,
    ) -> Result<Expr> {
        let (Type::Record, Type::User(of), Some(fields)) = (row.ty, to, to.fields()) else {
            return Ok(row);
        };
        let Some(given) = self.named_fields(&row) else {
            return Ok(row);
        };
        let mismatch = |detail: String| {
            Error::new(
                SqlState::CANNOT_COERCE,
                format!("cannot cast type record to {to}"),
            )
            .with_detail(detail)
        };
        if given.len() != fields.len() {
            return Err(mismatch(format!(
                "Input has too {} columns.",
                if given.len() < fields.len() {
                    "few"
                } else {
                    "many"
                }
            )));
        }
        let mut values = Vec::with_capacity(fields.len());
        for ((_, value), field) in given.into_iter().zip(fields) {
            let (from, number) = (value.ty, values.len() + 1);
            let value = self.as_field(value, field, context)?;
            values.push(value.ok_or_else(|| {
                mismatch(format!(
                    "Cannot cast type {from} to {} in column {number}.",
                    field.ty
                ))
            })?);
        }
        let typed = folded(ExprKind::Record(of.field_names.clone(), values), to);
        Ok(match row.kind {
            ExprKind::Record(..) => typed,
            _ => Expr::case(vec![row.tested_for_null(), Expr::null(to), typed], to),
        })
    }

    /// A value in the type of a field, if the context allows that cast.
    fn as_field(
        &mut self,
        value: Expr,
        field: &CompositeField,
        context: Coercion,
    ) -> Result<Option<Expr>> {
        let (ty, modifier) = field.ty.base_with(field.modifier);
        if coercion(value.ty, ty).is_none_or(|needed| needed > context) {
            return Ok(None);
        }
        let value = self.typed_row(value, ty, context)?;
        Ok(Some(modified(self.cast(value, ty)?, modifier, context)))
    }

    /// `(row).name`
    pub(in crate::bind) fn field(&self, row: &Expr, name: &str) -> Result<Expr> {
        let fields = self
            .named_fields(row)
            .ok_or_else(|| not_composite(row.ty))?;
        let present = self.present_field(row.ty, name);
        let found = (fields.into_iter()).find(|(own, _)| own == present.as_deref().unwrap_or(name));
        found
            .map(|(_, field)| field)
            .ok_or_else(|| no_field(row.ty, name))
    }

    /// In FROM, a function's composite result gives a column for each field.
    pub(in crate::bind) fn with_fields_as_columns(&mut self, rows: Rows) -> Rows {
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for column in rows.columns {
            let Some(fields) = self.with_row_type(&column.expr()).fields() else {
                columns.push(column);
                continue;
            };
            let (own, computed) = self.columns_of_fields(&column, fields);
            columns.extend(own);
            values.extend(computed);
        }
        Rows::new(rows.plan.computing(values), columns)
    }

    /// A column for each field of a row, and the values of those columns.
    pub(in crate::bind) fn columns_of_fields(
        &mut self,
        row: &Column,
        fields: &[CompositeField],
    ) -> (Vec<Column>, Vec<(Slot, Expr)>) {
        let collations = self.field_collations(&row.expr(), fields.len());
        let column = |(position, field): (usize, &CompositeField)| {
            let (slot, value) = (
                self.new_slot(&field.name),
                with_collation(
                    field_at(&row.expr(), position, field),
                    &collations,
                    position,
                ),
            );
            let (ty, modifier) = field.ty.base_with(field.modifier);
            (
                Column {
                    modifier,
                    shape: value.shape,
                    ..Column::new(&field.name, slot, ty)
                },
                (slot, value),
            )
        };
        fields.iter().enumerate().map(column).unzip()
    }
}

fn not_composite(ty: Type) -> Error {
    match ty {
        Type::Record => Error::unsupported("a field of a computed record")
            .with_hint("cast the record to a composite type"),
        _ => Error::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("type {ty} is not composite"),
        ),
    }
}

fn no_field(ty: Type, name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_COLUMN,
        format!("column \"{name}\" not found in data type {ty}"),
    )
}
