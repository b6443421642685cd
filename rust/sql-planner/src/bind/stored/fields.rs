//! The fields that a stored text takes from a row type or a composite type. Like columns, they keep their first names.

use aurora_datum::Type;

use crate::bind::Binder;
use crate::catalog::{FullName, Use, Used, UsedColumn, hashed_oid};

impl Binder<'_> {
    /// The table, the view or the composite type behind a type, with its present fields.
    fn fields_use(&self, ty: Type) -> Option<Use> {
        let (names, fields) = (self.names?, ty.fields()?.iter());
        let column = |id: u16, name: &String| UsedColumn {
            name: name.clone(),
            id,
            is_read: false,
        };
        if let Some(object) = names.objects.get(ty.oid()) {
            let target = match object.as_view() {
                Some(_) => Used::Relation(object.oid),
                None => Used::Type(object.oid),
            };
            let columns = fields.zip(0..).map(|(of, id)| column(id, &of.name));
            return Some(Use::of_fields(
                object.name.clone(),
                target,
                columns.collect(),
            ));
        }
        let tables = names.catalog.tables().ok()?;
        let table = (tables.iter()).find(|of| hashed_oid(of, "table", "") == ty.oid())?;
        let columns = fields.filter_map(|field| {
            let stored = (table.schema.columns().iter()).find(|of| of.name == field.name)?;
            Some(column(stored.id, &field.name))
        });
        let (name, target) = (
            FullName::of_stored(&table.name),
            Used::Table(table.stable_id().0),
        );
        Some(Use::of_fields(name, target, columns.collect()))
    }

    /// The present name of the field that a stored text means by a name. In a new text, it records that field.
    pub(in crate::bind) fn present_field(&self, ty: Type, name: &str) -> Option<String> {
        if self.in_domain.stored.is_some() {
            return None;
        }
        if self.views.is_empty() && (self.keeps_text || self.records_body) {
            let mut used = self.fields_use(ty)?;
            used.columns.iter_mut().find(|of| of.name == name)?.is_read = true;
            self.fields_read.borrow_mut().push(used);
            return None;
        }
        let mut recorded = self
            .recorded_uses()
            .iter()
            .filter(|of| of.is_of_fields())
            .peekable();
        let present = recorded.peek().and_then(|_| self.fields_use(ty))?;
        let used = recorded.find(|of| of.target == present.target)?;
        let id = used.columns.iter().find(|of| of.name == name)?.id;
        Some(present.columns.into_iter().find(|of| of.id == id)?.name)
    }
}
