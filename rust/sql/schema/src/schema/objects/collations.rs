//! CREATE COLLATION, the collation of a database, and what depends on a collation.

use aurora_datum::{Result, SqlState, Type};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::materialized::query_of;
use aurora_sql_catalog::{
    ADMIN, FullName, Locale, Object, ObjectBody, Rights, TextCollation, note,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{CollationSource, name_parts, names_collation, refuse};
use sqlparser::ast;

use super::Item;
use crate::schema::Ddl;

fn is_declared(text: &str, object: &Object) -> bool {
    TextCollation::declared(text).is_some_and(|of| of.oid == object.oid)
}

fn is_named(text: &str, object: &Object) -> bool {
    names_collation(text, &object.name.schema, &object.name.name)
}

/// The columns, checks and indexes of a table that use a collation.
pub(super) fn dependents(table: &Table, object: &Object) -> Vec<Item> {
    let uses = |position: &usize| {
        table.declaration(*position).is_some_and(|of| {
            is_declared(&of.collation, object)
                || of.generation.iter().any(|of| is_named(&of.text, object))
        })
    };
    let columns = table.schema.columns();
    let members = members_with(table, object, true).into_iter();
    (0..columns.len())
        .filter(uses)
        .map(|at| Item::Column(table.name.clone(), columns[at].name.clone()))
        .chain(members.map(|name| Item::Member(table.name.clone(), name.clone())))
        .collect()
}

/// The checks and indexes of a table whose text names a collation, and with `or_parts` the indexes that have it.
fn members_with<'t>(table: &'t Table, object: &Object, or_parts: bool) -> Vec<&'t String> {
    let mut members = Vec::new();
    for ((subject, label), text) in &table.definition.annotations {
        let is_expression = note::has_expression(label);
        if let Subject::Member(name) = subject
            && FullName::of_stored(&table.name).database == object.name.database
            && (is_expression && is_named(text, object)
                || or_parts && label.starts_with(note::COLLATION) && is_declared(text, object))
        {
            members.push(name);
        }
    }
    members.dedup();
    members
}

impl Ddl<'_> {
    pub(super) fn create_collation(
        &self,
        name: &[String],
        is_optional: bool,
        source: &CollationSource,
    ) -> Result<()> {
        let name = self.new_full_name(name)?;
        let locale = match source {
            CollationSource::Locale {
                name,
                is_icu,
                is_deterministic,
            } => Locale::new(name, *is_icu, *is_deterministic)?,
            CollationSource::Copy(other) => {
                match self.objects()?.find_collation(self.path(), other)? {
                    other if other.is_default() => {
                        return fail(
                            SqlState::INVALID_OBJECT_DEFINITION,
                            "collation \"default\" cannot be copied",
                        );
                    }
                    other => other.locale.clone(),
                }
            }
        };
        if is_optional && self.newest_objects()?.named_collation(&name).is_some() {
            self.settings
                .notify_skipped(format_args!("collation \"{}\" already exists", name.name));
            return Ok(());
        }
        self.claim_collation(&name)?;
        self.allow_format_10()?;
        self.create_object(name, |_| Ok(ObjectBody::Collation(locale)))
    }

    fn claim_collation(&self, name: &FullName) -> Result<()> {
        self.require_create(&name.sibling(""))?;
        match self.newest_objects()?.named_collation(name) {
            None => Ok(()),
            Some(_) => already_exists(SqlState::DUPLICATE_OBJECT, "collation", &name.name),
        }
    }

    /// Gives a database that has no tables yet a default collation of ICU's.
    pub(in crate::schema) fn set_database_locale(
        &self,
        database: &str,
        locale: Locale,
    ) -> Result<()> {
        let body = ObjectBody::Collation(locale);
        self.allow_format_10()?;
        self.create_owned(
            TextCollation::default_of(database),
            Rights::owned_by(ADMIN),
            |_| Ok(body),
        )
    }

    /// The collation of a column that is declared with COLLATE; `None` for the default one.
    pub(in crate::schema) fn column_collation(
        &self,
        name: &ast::ObjectName,
        ty: Type,
    ) -> Result<Option<&'static TextCollation>> {
        let collation = self
            .objects()?
            .find_collation(self.path(), &name_parts(name)?)?;
        collation.check_type(ty)?;
        (!collation.is_default())
            .then(|| self.use_collation(collation).map(|()| collation))
            .transpose()
    }

    /// Prepares to store a copy of a collation, and keeps others from dropping it.
    pub(in crate::schema) fn use_collation(&self, collation: &TextCollation) -> Result<()> {
        if let Some(object) = self.objects()?.get(collation.oid) {
            self.share_object(object)?;
        }
        self.allow_format_10()
    }

    /// Stored expressions have the name of a collation as it was written.
    pub(super) fn move_collation(&self, old: &Object, new: &Object) -> Result<()> {
        self.claim_collation(&new.name)?;
        let is_in_view = |of: &Object| {
            of.name.database == old.name.database
                && of.as_view().is_some_and(|view| is_named(&view.query, old))
        };
        let is_in_table = |table: &Table| {
            let mut generations = table
                .definition
                .declarations
                .values()
                .flat_map(|of| &of.generation);
            !members_with(table, old, false).is_empty()
                || generations.any(|of| is_named(&of.text, old))
                || query_of(table).is_some_and(|view| is_named(&view.query, old))
        };
        let is_written = self.objects()?.all().any(|of| is_in_view(of))
            || self.tables()?.iter().any(|of| is_in_table(of));
        refuse(&[(
            is_written,
            "renaming a collation that a view or an expression of a table names",
        )])?;
        self.store(new)
    }
}
