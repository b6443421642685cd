//! A stored text as one that creates the same definition now, in the session that asks.
//!
//! Only the binder knows what each name in a text stands for. It is in a higher crate, and so installs a [`Renamer`].

use std::sync::{Arc, OnceLock};

use aurora_datum::{Context, Datum, Error, Result, Type};
use aurora_engine::{Table, TableList};
use aurora_session::{Database, TableHandle};
use aurora_sql_catalog::{
    Assumed, Catalog, Object, Objects, SearchPath, SqlTable, TriggerTarget, Use, Used, View,
    column_with_id,
};
use aurora_sql_syntax::{type_of, with_constants};

use super::directory::{Directory, Relation, RelationKind};

/// A stored text that can name relations.
#[derive(Clone, Copy)]
pub enum StoredText<'a> {
    /// That of a view or a materialized view.
    Query(&'a View),
    Policy(&'a View),
    /// The condition of a trigger, and its table.
    Condition(&'a View, &'a TriggerTarget),
    /// A routine, and one statement of its unquoted body.
    Statement(&'a Object, &'a str),
}

impl<'a> StoredText<'a> {
    pub fn text(self) -> &'a str {
        match self {
            StoredText::Query(view) | StoredText::Policy(view) | StoredText::Condition(view, _) => {
                &view.query
            }
            StoredText::Statement(_, text) => text,
        }
    }

    pub fn uses(self) -> &'a [Use] {
        match self {
            StoredText::Query(view) | StoredText::Policy(view) | StoredText::Condition(view, _) => {
                &view.uses
            }
            StoredText::Statement(object, _) => {
                let routine = object.as_routine();
                routine.and_then(|of| of.body_uses()).unwrap_or_default()
            }
        }
    }
}

/// Gives a stored text the present names of its relations and columns.
type Renamer = fn(&Directory, &dyn Catalog, StoredText<'_>) -> Result<String>;

static RENAMER: OnceLock<Renamer> = OnceLock::new();

pub fn install_renamer(renamer: Renamer) {
    RENAMER.get_or_init(|| renamer);
}

/// The state that a directory shows, for a binder whose plan never runs.
pub(super) struct Listed<'d>(pub &'d Directory);

impl Catalog for Listed<'_> {
    fn table(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        let Some((_, table)) = self.0.table(name) else {
            return Ok(None);
        };
        let handle = TableHandle::new(self.cluster()?.clone(), table.clone(), 0);
        Ok(Some(Arc::new(SqlTable::new(handle)?)))
    }

    fn table_list(&self) -> Result<TableList> {
        Ok(self.0.inventory.tables.clone())
    }

    fn cluster(&self) -> Result<&Database> {
        let cluster = self.0.cluster.as_ref();
        cluster.ok_or_else(|| Error::unsupported("a table in this expression"))
    }

    fn objects_in(&self, _: &str) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        Ok((self.0.objects.clone(), None))
    }

    fn objects_for(&self, _: &SearchPath) -> Result<(Arc<Objects>, Vec<Assumed>)> {
        Ok((self.0.objects.clone(), Vec::new()))
    }
}

impl Directory {
    /// A stored text with the names by which the search now finds its relations and columns. One that is no longer
    /// valid stays as it is.
    pub(super) fn with_present_relations(&self, stored: StoredText<'_>) -> String {
        let renamed = (RENAMER.get()).and_then(|rename| rename(self, &Listed(self), stored).ok());
        renamed.unwrap_or_else(|| stored.text().to_owned())
    }

    /// The same for all else that it names.
    pub(super) fn with_present_objects(&self, uses: &[Use], text: String) -> String {
        let used = |written: &[String], is_type: bool| {
            let mut uses = uses.iter().filter(|used| used.target.is_relation_or_type());
            uses.find(|used| {
                used.written == written && matches!(used.target, Used::Type(_)) == is_type
            })
        };
        let is_recorded = |written: &[String]| used(written, true).is_some();
        let defined = |written: &[String]| match used(written, true).map(|used| used.target) {
            Some(Used::Type(oid)) => Ok(self
                .objects
                .get(oid)
                .and_then(|of| of.type_called(written))
                .or_else(|| self.type_with(oid))),
            _ => Ok(None),
        };
        let text = aurora_sql_syntax::with_types(&text, &|data_type, _| {
            let (ty, modifier) =
                aurora_sql_syntax::type_in_view(data_type, &is_recorded, &defined).ok()?;
            Some(self.type_text(ty, modifier))
        });
        let text = self.with_constructor_names(&text, &|written| defined(written).ok()?);
        // The row type of a relation has its name.
        let text = aurora_sql_syntax::with_types(&text, &|data_type, _| {
            let relation = std::cell::Cell::new(None);
            let (ty, _) = aurora_sql_syntax::type_of(data_type, &|written| {
                relation.set(
                    used(written, false)
                        .filter(|_| used(written, true).is_none())
                        .and_then(|used| self.used_relation(used)),
                );
                Ok(Some(aurora_datum::Type::Record))
            })
            .ok()?;
            Some(self.relation_text(relation.get()?.oid) + ty.element().map_or("", |_| "[]"))
        });
        self.readable(&self.with_collation_names(&text))
    }

    /// A definition whose dates, times and intervals are in the session's time zone and styles. Its constants must be
    /// in the stored form, so this is the last step before a text is shown.
    pub fn with_session_constants(&self, text: &str) -> String {
        let session = Context {
            zone: self.settings.zone.clone(),
            styles: self.settings.styles,
            ..Context::default()
        };
        with_constants(text, &|value, data_type| {
            let (ty, _) = type_of(data_type, &|_| Ok(None)).ok()?;
            if !has_zone(ty) && !matches!(ty.scalar().category_letter(), "D" | "T") {
                return None;
            }
            let stored = Context::default();
            let parsed = Datum::parse(&stored, value, ty).ok()?;
            (parsed.to_text(&stored)? == value).then(|| parsed.to_text(&session))?
        })
    }

    /// The relation that a stored text uses.
    pub fn used_relation(&self, used: &Use) -> Option<&Relation> {
        match used.target {
            Used::Table(id) => self.table_with(id).or_else(|| self.named(&used.name)),
            Used::Relation(oid) => self.relation(oid),
            Used::System => self.named(&used.name),
            _ => None,
        }
    }
}

/// Whether the text of a built-in type may have a time zone.
pub fn has_zone(ty: Type) -> bool {
    match ty.scalar() {
        Type::Custom(of) => !of.has_immutable_text,
        ty => ty == Type::TimestampTz,
    }
}

/// The name that a column has by now, unless it was dropped.
pub fn present_name<'r>(
    relation: &'r Relation,
    used: &Use,
    id: u16,
    name: &str,
) -> Option<&'r String> {
    match &relation.kind {
        RelationKind::Table(table) if used.target == Used::Table(table.stable_id().0) => {
            column_with_id(table, id).map(|of| &of.name)
        }
        RelationKind::View(_) => relation.attributes.get(usize::from(id)).map(|of| &of.name),
        _ => relation
            .attributes
            .iter()
            .map(|of| &of.name)
            .find(|own| *own == name),
    }
}
