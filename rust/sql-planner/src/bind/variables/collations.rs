//! The collations of a routine's variables.
//!
//! A text has the collation of the call's arguments. A field of a row has that of the column that it comes from.

use std::sync::Arc;

use aurora_datum::Type;
use aurora_engine::Table;

use super::ValueType;
use crate::bind::Binder;
use crate::bind::routine::row_oid;
use crate::bind::scope::Column;
use crate::catalog::TextCollation;
use crate::plan::Derivation;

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
    /// The same type with the collations of a table's columns, if it is the row type of one.
    pub(in crate::bind) fn with_table_collations(&self, ty: ValueType) -> ValueType {
        let Some(table) = self.table_of_row_type(ty.ty) else {
            return ty;
        };
        let declarations = (0..table.schema.columns().len()).map(|at| table.declaration(at));
        let visible = declarations.filter(|of| !of.is_some_and(|of| of.hidden));
        let collations = Vec::from_iter(visible.map(|of| TextCollation::declared(&of?.collation)));
        ty.with_field_collations(collations.into_iter())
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
