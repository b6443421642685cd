//! CREATE and ALTER PUBLICATION.

mod listings;

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::publications::{Listing, Operation, Publication};
use aurora_sql_catalog::{FullName, Object, ObjectBody, User, is_system_schema, missing};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::{PublicationAction, PublicationStatement, Published};
use aurora_sql_syntax::{ObjectKind, split_names};

pub(super) use listings::{check_no_filter_reads, listings_needing};

use super::renumber::Renumbering;
use crate::schema::Ddl;

fn set_options(publication: &mut Publication, options: &[(String, String)]) -> Result<()> {
    for (at, (name, value)) in options.iter().enumerate() {
        if options[..at].iter().any(|(earlier, _)| earlier == name) {
            return syntax_error("conflicting or redundant options");
        }
        match name.as_str() {
            "publish" => {
                let Some(words) = split_names(value, ',') else {
                    return syntax_error("invalid list syntax in parameter \"publish\"");
                };
                if let Some(word) =
                    (words.iter()).find(|of| !Operation::NAMES.contains(&of.as_str()))
                {
                    return syntax_error(format!(
                        "unrecognized value for publication option \"publish\": \"{word}\""
                    ));
                }
                publication.operations =
                    Operation::NAMES.map(|of| words.iter().any(|word| word == of));
            }
            "publish_via_partition_root" => {
                publication.is_via_root = match Datum::parse(&Context::default(), value, Type::Bool)
                {
                    Ok(Datum::Bool(is_on)) => is_on,
                    _ => return syntax_error(format!("{name} requires a Boolean value")),
                }
            }
            "publish_generated_columns" => {
                publication.has_generated = match value.to_ascii_lowercase().as_str() {
                    "stored" => true,
                    "none" => false,
                    _ => {
                        return syntax_error(format!(
                            "invalid value for publication parameter \"{name}\": \"{value}\"; use none or stored"
                        ));
                    }
                }
            }
            _ => return syntax_error(format!("unrecognized publication parameter: \"{name}\"")),
        }
    }
    Ok(())
}

impl Ddl<'_> {
    pub(super) fn run_on_publication(
        &self,
        PublicationStatement { name, action }: &PublicationStatement,
    ) -> Result<()> {
        self.allow_format_17()?;
        if let PublicationAction::Create { has_all_tables, .. } = action {
            self.create_publication(name, *has_all_tables)?;
        }
        let wanted = (ObjectKind::Publication, false);
        let found = self.find_locked(wanted, std::slice::from_ref(name), false)?;
        let object = found
            .ok_or_else(|| missing(wanted.0, name))?
            .object()?
            .clone();
        let mut publication =
            (object.as_publication().cloned()).ok_or_else(|| missing(wanted.0, name))?;
        match action {
            PublicationAction::SetOptions(options) => set_options(&mut publication, options)?,
            PublicationAction::Create {
                contents, options, ..
            } => {
                set_options(&mut publication, options)?;
                self.add_published(&object, &mut publication, contents, true)?;
            }
            _ if publication.has_all_tables => {
                let message = format!("publication \"{name}\" is defined as FOR ALL TABLES");
                return Err(
                    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                        .with_detail("Tables and schemas cannot be added to or dropped from it."),
                );
            }
            PublicationAction::Add(contents) => {
                self.add_published(&object, &mut publication, contents, false)?
            }
            PublicationAction::Set(contents) => {
                publication.schemas.clear();
                self.unlist_all(&object)?;
                self.add_published(&object, &mut publication, contents, true)?;
            }
            PublicationAction::Drop(contents) => {
                self.drop_published(&object, &mut publication, contents)?
            }
        }
        self.check_listings(&object, &publication)?;
        // Even if only a table's note has changed, this outdates the plans that change its partitions.
        self.store(&object.with_body(ObjectBody::Publication(publication)))
    }

    fn create_publication(&self, name: &str, has_all_tables: bool) -> Result<()> {
        let database = self.path().name("", "");
        self.container(&database)?;
        self.require_create(&database)?;
        if has_all_tables {
            self.require_superuser("a publication FOR ALL TABLES")?;
        }
        let publication = Publication {
            has_all_tables,
            schemas: Vec::new(),
            operations: [true; 4],
            is_via_root: false,
            has_generated: false,
        };
        self.create_object(self.claim_publication(name)?, |_| {
            Ok(ObjectBody::Publication(publication))
        })
    }

    /// Refuses a name that a publication has.
    pub(super) fn claim_publication(&self, name: &str) -> Result<FullName> {
        let full = self.path().name("", name);
        match self.newest_objects()?.named(&full) {
            Some(_) => already_exists(SqlState::DUPLICATE_OBJECT, "publication", name),
            None => Ok(full),
        }
    }

    /// Only a superuser may own a publication that gets the tables of others.
    pub(super) fn check_publication_owner(&self, object: &Object, owner: &User) -> Result<()> {
        let is_wide = |of: &Publication| of.has_all_tables || !of.schemas.is_empty();
        if object.as_publication().is_some_and(is_wide)
            && !self.authority()?.is_superuser
            && !self.objects()?.is_superuser(owner.oid)
        {
            let message = format!(
                "permission denied to change owner of publication \"{}\"; its owner must be a superuser",
                object.name.name
            );
            return fail(SqlState::INSUFFICIENT_PRIVILEGE, message);
        }
        Ok(())
    }

    fn published_schema(&self, name: Option<&String>) -> Result<Arc<Object>> {
        let (objects, path) = (self.objects()?, self.path());
        let current = objects.schemas(path, false);
        let Some(name) = name.or(current.first()) else {
            let message = "no schema has been selected for CURRENT_SCHEMA";
            return fail(SqlState::INVALID_SCHEMA_NAME, message);
        };
        if is_system_schema(name) || path.name(name, "").is_temporary() {
            let message = format!("cannot add schema \"{name}\" to publication");
            return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
                .with_detail("This operation is not supported for system or temporary schemas."));
        }
        let found = objects.schema(&path.database, name);
        self.share_object(found.ok_or_else(|| missing(ObjectKind::Schema, name))?)
    }

    /// With `is_whole`, the publication has had nothing before.
    fn add_published(
        &self,
        object: &Object,
        publication: &mut Publication,
        contents: &[Published],
        is_whole: bool,
    ) -> Result<()> {
        let (earlier, mut added) = (publication.schemas.clone(), Vec::new());
        for item in contents {
            match item {
                Published::Table(table) => self.list_table(object, table, &mut added)?,
                Published::Schema(name) => {
                    self.require_superuser("a publication FOR TABLES IN SCHEMA")?;
                    let schema = self.published_schema(name.as_ref())?;
                    if !is_whole && earlier.contains(&schema.oid) {
                        let message = format!(
                            "schema \"{}\" is already member of publication \"{}\"",
                            schema.name.schema, object.name.name
                        );
                        return fail(SqlState::DUPLICATE_OBJECT, message);
                    } else if !publication.schemas.contains(&schema.oid) {
                        publication.schemas.push(schema.oid);
                    }
                }
            }
        }
        Ok(())
    }

    fn drop_published(
        &self,
        object: &Object,
        publication: &mut Publication,
        contents: &[Published],
    ) -> Result<()> {
        for item in contents {
            match item {
                Published::Table(table) => self.unlist_table(object, table)?,
                Published::Schema(name) => {
                    let schema = self.published_schema(name.as_ref())?;
                    if !publication.schemas.contains(&schema.oid) {
                        let message = format!(
                            "tables from schema \"{}\" are not part of the publication",
                            schema.name.schema
                        );
                        return fail(SqlState::UNDEFINED_OBJECT, message);
                    }
                    publication.schemas.retain(|oid| *oid != schema.oid);
                }
            }
        }
        Ok(())
    }

    /// Gives the copy of a database the publications of its template. Its tables and schemas have been copied.
    pub(super) fn copy_publications(
        &self,
        (from, to): (&str, &str),
        numbers: &Renumbering,
    ) -> Result<()> {
        let objects = self.objects()?;
        for (old, publication) in objects.publications(from) {
            let (name, mut copy) = (FullName::new(to, "", &old.name.name), publication.clone());
            (copy.schemas.iter_mut()).for_each(|oid| *oid = numbers.oid(*oid));
            let new = Object {
                oid: self.new_oid(&name)?,
                name,
                ..old.with_body(ObjectBody::Publication(copy))
            };
            let tables: Vec<Arc<Table>> = self.inventory()?.tables_within(to, "");
            for table in tables {
                if let Some(listing) = Listing::of(&table, old.oid) {
                    self.set_listing(&table.name, old.oid, None)?;
                    self.set_listing(&table.name, new.oid, Some(&listing))?;
                }
            }
            self.store(&new)?;
        }
        Ok(())
    }
}
