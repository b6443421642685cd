//! The row type of a table as the type of a column, a field or a domain.
//!
//! Its users have copies of it, as of any composite type. Its table gets a note at the first use, so that the changes of
//! other tables need not search for users.

use aurora_datum::{CompositeField, Definition, Error, Result, SqlState, Type, UserType};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::{ColumnDefault, SqlTable, hashed_oid, short_name};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::refuse;
use aurora_sql_system::Relation;

use super::{check_definition, has_type};
use crate::schema::Ddl;
use crate::schema::alter::Alteration;

const USED_NOTE: &str = "row type used";

/// Whether anything has ever been declared with the row type of a table.
pub(in crate::schema) fn is_row_type_used(table: &Table) -> bool {
    (table.definition.annotation(Subject::Table, USED_NOTE)).is_some()
}

pub(in crate::schema) fn row_oid(table: &Table) -> u32 {
    hashed_oid(table, "table", "")
}

fn row_type(table: &SqlTable) -> Type {
    let visible = table.columns.iter().filter(|column| !column.hidden);
    let fields = visible.map(|column| CompositeField::new(column.name.clone(), column.declared()));
    UserType::intern(
        row_oid(table.table()),
        short_name(table.name()),
        &Definition::Row(fields.collect()),
    )
}

/// The table whose row type can be stored, if the relation is one.
fn table_of(relation: Option<&Relation>) -> Result<&Table> {
    match relation.and_then(|of| Some((of, of.as_table()?))) {
        Some((of, table)) if !of.name.is_temporary() && of.oid == row_oid(table) => Ok(table),
        _ => Err(Error::unsupported("storing the row type of this relation")
            .with_hint("use that of a permanent table, or CREATE TYPE")),
    }
}

/// Refuses a table whose rows a composite type cannot stand for.
fn check_storable(table: &SqlTable) -> Result<()> {
    let mut collations = table.columns.iter().filter_map(|column| column.collation);
    refuse(&[(
        collations.any(|of| of.locale.is_icu),
        "storing the row type of a table that has an ICU collation",
    )])?;
    check_definition(row_type(table))
}

pub(super) fn check_not_within_itself(table: &SqlTable, position: usize) -> Result<()> {
    match table.columns[position]
        .declared()
        .0
        .uses(row_oid(table.table()))
    {
        true => fail(
            SqlState::INVALID_TABLE_DEFINITION,
            format!(
                "composite type {} cannot be made a member of itself",
                short_name(table.name())
            ),
        ),
        false => Ok(()),
    }
}

impl Ddl<'_> {
    /// The row type with a name. It cannot change until the transaction ends.
    pub(in crate::schema) fn find_row_type(&self, parts: &[String]) -> Result<Option<Type>> {
        let directory = self.directory()?;
        let Some(relation) = directory.find(parts)? else {
            return Ok(None);
        };
        let name = &table_of(Some(relation))?.name;
        self.share(name)?;
        Ok(Some(row_type(&*self.table(name)?)))
    }

    /// Call it with the type of each new column, field or domain.
    pub(super) fn depend_on_row_type(&self, ty: Type) -> Result<()> {
        if !ty.is_row_type() {
            return Ok(());
        }
        let directory = self.directory()?;
        let table = table_of(directory.relation(ty.scalar().oid()))?;
        check_storable(&*self.table(&table.name)?)?;
        if is_row_type_used(table) {
            return self.share(&table.name);
        }
        self.allow_format_10()?;
        self.lock(&table.name)?;
        self.annotate(&table.name, Subject::Table, USED_NOTE, Some(String::new()))
    }

    /// Gives the users of a table's row type its new version. `name` is the one that the table has now.
    pub(in crate::schema) fn follow_row_type(&self, before: &SqlTable, name: &str) -> Result<()> {
        if !is_row_type_used(before.table()) {
            return Ok(());
        }
        let after = self.table(name)?;
        let (old, new) = (row_type(before), row_type(&after));
        if old == new {
            return Ok(());
        }
        let users = self.types_using(old.oid())?;
        // They have followed already if the change dropped a column together with its dependents.
        if users.iter().all(|user| user.with_version(new) == *user) {
            return Ok(());
        }
        // A change through the Python API takes no lock, so it can have passed the first use.
        refuse(&[(
            users.iter().any(|user| user.with_version(old) != *user),
            "altering a table whose row type is in use, after the Python API has changed it,",
        )])?;
        check_storable(&after)?;
        let [was, is] = [old, new].map(|ty| ty.fields().unwrap_or_default());
        if was != is {
            let retypes = was.len() == is.len()
                && (was.iter().zip(is))
                    .any(|(was, is)| (was.ty, was.modifier) != (is.ty, is.modifier));
            let added = after.columns.iter().filter(|of| !of.hidden).nth(was.len());
            let fills =
                added.is_some_and(|of| !matches!(of.effective_default(), ColumnDefault::None));
            self.check_unread(old, retypes || fills)?;
        }
        self.spread_version(new, was.len() != is.len())
    }

    /// Whether a column or a type is built from the row type of a table.
    pub(in crate::schema) fn is_row_type_stored(&self, table: &Table) -> Result<bool> {
        Ok(is_row_type_used(table) && !self.types_using(row_oid(table))?.is_empty())
    }

    /// The types of columns, and the other types, that are built from the one with an OID.
    fn types_using(&self, oid: u32) -> Result<Vec<Type>> {
        let mut types = Vec::from_iter(
            self.newest_objects()?
                .referring(oid)
                .filter_map(|of| of.as_type()),
        );
        for table in self.lock_mentioning(oid, |table| has_type(table, oid))? {
            types.extend(
                self.table(&table.name)?
                    .columns
                    .iter()
                    .map(|of| of.declared().0),
            );
        }
        types.retain(|ty| ty.uses(oid));
        Ok(types)
    }
}

impl Alteration<'_> {
    /// Makes a change that may affect the table's columns, and has the users of its row type follow.
    pub(in crate::schema) fn with_row_type(
        mut self,
        change: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let before = self.table.clone();
        change(&mut self)?;
        self.ddl.follow_row_type(&before, before.name())
    }
}
