//! The collations of a routine's variables.
//!
//! A text has the collation of the call's arguments. A field of a row has that of the column that it comes from.

use std::sync::Arc;

use aurora_datum::Type;
use aurora_engine::Table;
use aurora_sql_catalog::TextCollation;
use aurora_sql_plan::Derivation;

use super::ValueType;
use crate::bind::Binder;
use crate::bind::routine::row_oid;
use crate::bind::scope::Column;

type Collation = Option<&'static TextCollation>;

impl ValueType {
    /// The same type with a collation, if its values have one.
    #[must_use]
    pub fn collated(self, collation: Collation) -> ValueType {
        let collation = collation.filter(|_| TextCollation::applies_to(self.ty.base()));
        ValueType { collation, ..self }
    }

    /// The same type of rows, or of an array of rows, with a collation for each field.
    #[must_use]
    pub fn with_field_collations(self, all: impl Iterator<Item = Collation> + Clone) -> ValueType {
        let field_collations = all.clone().any(|of| of.is_some()).then(|| all.collect());
        ValueType {
            field_collations,
            ..self
        }
    }

    /// The type of an array of such rows.
    pub fn array(&self) -> Option<ValueType> {
        Some(ValueType {
            field_collations: self.field_collations.clone(),
            ..ValueType::from(self.ty.array()?)
        })
    }

    #[inline]
    pub fn field_collation(&self, position: usize) -> Collation {
        *self.field_collations.as_ref()?.get(position)?
    }

    /// Gives the columns that stand for its fields their collations.
    pub(in crate::bind) fn collate(&self, columns: &mut [Column]) {
        for (position, column) in columns.iter_mut().enumerate() {
            if let Some(collation) = self.field_collation(position) {
                column.shape.collation = Derivation::Implicit(collation);
            }
        }
    }
}

impl Binder<'_> {
    /// The same type with the collations of a relation's columns, if it is the row type of a table or a view.
    pub(in crate::bind) fn with_table_collations(&self, ty: ValueType) -> ValueType {
        if let Some(collations) = self.view_collations(ty.ty) {
            return ty.with_field_collations(collations.into_iter());
        }
        let Some(table) = self.table_of_row_type(ty.ty) else {
            return ty;
        };
        let declarations = (0..table.schema.columns().len()).map(|at| table.declaration(at));
        let visible = declarations.filter(|of| !of.is_some_and(|of| of.hidden));
        let collations = Vec::from_iter(visible.map(|of| TextCollation::declared(&of?.collation)));
        ty.with_field_collations(collations.into_iter())
    }

    /// A view stores no collations, so its query is bound for them.
    fn view_collations(&self, ty: Type) -> Option<Vec<Collation>> {
        let names = self
            .names
            .filter(|_| ty.is_row_type() && ty.element().is_none())?;
        let object = names.objects.get(ty.oid())?;
        let view = object.as_view()?;
        if let Some(known) = names.view_collations.borrow().get(&object.oid) {
            return Some(known.clone());
        }
        // The query may use the view's own row type.
        (names.view_collations.borrow_mut()).insert(object.oid, Vec::new());
        let rows = Binder::of_statement("", names, &[]).view_rows(object, view);
        let columns = rows.ok()?.columns;
        let all = Vec::from_iter(columns.iter().map(|of| of.expr().derivation().collation()));
        (names.view_collations.borrow_mut()).insert(object.oid, all.clone());
        Some(all)
    }

    fn table_of_row_type(&self, ty: Type) -> Option<Arc<Table>> {
        let oid = (ty.is_row_type() && ty.element().is_none()).then(|| ty.oid())?;
        let mut named = self.assumed.iter().filter_map(|(_, table)| table.as_ref());
        named.find(|of| row_oid(of) == oid).cloned().or_else(|| {
            let all = self.names?.catalog.tables().ok()?;
            all.iter().find(|of| row_oid(of) == oid).cloned()
        })
    }
}
