//! The fields that a stored text takes from a row type or a composite type. Like columns, they keep their first names.

use aurora_datum::Type;
use aurora_sql_catalog::{FullName, Use, Used, UsedColumn, hashed_oid};
use aurora_sql_plan::Expr;

use crate::bind::Binder;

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

    /// In a new text, records that it reads some fields of a type.
    fn record_fields(&self, ty: Type, is_read: impl Fn(&str) -> bool) {
        if self.views.is_empty()
            && self.in_domain.stored.is_none()
            && (self.keeps_text || self.records_body)
            && let Some(mut used) = self.fields_use(ty)
        {
            (used.columns.iter_mut()).for_each(|of| of.is_read = is_read(&of.name));
            self.fields_read.borrow_mut().push(used);
        }
    }

    /// In a stored text, the recorded name and the present name of each field that a type had and still has.
    fn field_names(&self, ty: Type) -> Option<Vec<(String, String)>> {
        let uses = self.recorded_uses();
        if self.in_domain.stored.is_some() || !uses.iter().any(Use::is_of_fields) {
            return None;
        }
        let present = self.fields_use(ty)?;
        let used = (uses.iter()).find(|of| of.is_of_fields() && of.target == present.target)?;
        let pair = |old: &UsedColumn| {
            let new = present.columns.iter().find(|of| of.id == old.id)?;
            Some((old.name.clone(), new.name.clone()))
        };
        Some(used.columns.iter().filter_map(pair).collect())
    }

    /// The present name of the field that a stored text means by a name.
    pub(in crate::bind) fn present_field(&self, ty: Type, name: &str) -> Option<String> {
        self.record_fields(ty, |own| own == name);
        let mut names = self.field_names(ty)?.into_iter();
        names.find(|of| of.0 == name).map(|of| of.1)
    }

    /// What `.*` stands for after a row. In a stored text, those are the recorded fields.
    pub(in crate::bind) fn starred_fields(&self, row: &Expr) -> Option<Vec<(String, Expr)>> {
        self.record_fields(row.ty, |_| true);
        let fields = self.named_fields(row)?;
        let Some(names) = self.field_names(row.ty) else {
            return Some(fields);
        };
        let recorded = |(old, new): (String, String)| {
            Some((old, fields.iter().find(|of| of.0 == new)?.1.clone()))
        };
        names.into_iter().map(recorded).collect()
    }
}
