//! The statements on databases, schemas, views, sequences, enums and roles, and those that drop, move or comment on any object.
//!
//! `isolation` explains the locks. A statement that only builds on an object, such as a table in a schema, takes a shared
//! lock on that object.

mod collations;
mod comment;
mod config;
mod databases;
mod dependents;
mod dropping;
mod enums;
mod extensions;
mod find;
mod grants;
mod identity;
mod isolation;
mod item;
mod kept_roles;
mod labels;
mod materialized;
mod memberships;
mod owned;
mod policies;
mod publications;
mod rename;
mod renumber;
mod roles;
mod routines;
mod sequences;
mod statement_views;
mod store;
pub(super) mod subscriptions;
mod text_search;
mod types;
mod view_options;
mod views;

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::{FullName, ObjectBody, User, is_system_schema};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::Tuning;
use aurora_sql_syntax::{
    Creation, ObjectAction, ObjectKind, ObjectStatement, RoleName, SchemaElement,
};
use aurora_sql_system::settings::Settings;

pub(super) use comment::not_a_table;
pub(super) use dependents::{check_row_type_unused, has_dependents, has_dependents_besides};
pub(super) use dropping::still_needed;
pub(super) use find::{Found, Wanted};
pub(super) use identity::generated_note;
pub(super) use item::Item;
pub use kept_roles::KeptRoles;
pub(super) use sequences::no_column;

use super::Ddl;
use find::as_relation;

impl Ddl<'_> {
    /// Runs a statement, and returns its command tag.
    pub fn run_object(&self, statement: &ObjectStatement) -> Result<String> {
        self.begin(true)?;
        match statement {
            _ if extensions::restates_plpgsql(statement)? => Ok(()),
            ObjectStatement::Create {
                name,
                is_optional,
                what,
            } => match what {
                Creation::Database(options) => self.create_database_with(&name[0], options),
                Creation::Schema(owner, elements) => {
                    self.create_schema(name.first(), *is_optional, owner.as_ref(), elements)
                }
                Creation::Extension { schema, version } => self.create_extension(
                    &name[0],
                    *is_optional,
                    schema.as_deref(),
                    version.as_deref(),
                ),
                Creation::Collation(source) => self.create_collation(name, *is_optional, source),
                Creation::Search(kind, options) => self.create_search_object(*kind, name, options),
                Creation::Sequence(options) => self.create_sequence(name, *is_optional, options),
                Creation::Composite(fields) => self.create_composite(name, fields),
                Creation::Domain(domain) => self.create_domain(name, &domain.0, &domain.1),
                Creation::Range(options) => self.create_range(name, options),
                Creation::Enum(labels) => self.create_enum(name, labels),
            },
            ObjectStatement::Alter {
                kind,
                name,
                is_optional,
                action,
            } => self.alter_object(*kind, name, *is_optional, action),
            ObjectStatement::Drop {
                kind,
                names,
                is_optional,
                cascade,
                is_concurrent: _,
            } => match kind {
                ObjectKind::Database => self.drop_database(names, *is_optional, *cascade),
                _ => self.drop_objects(*kind, names, *is_optional, *cascade),
            },
            ObjectStatement::Comment {
                kind,
                name,
                part,
                text,
            } => self.comment(*kind, name, part.as_ref(), text.clone()),
            ObjectStatement::Maintenance(statement) => self.maintain(&statement.work),
            ObjectStatement::Routine(statement) => self.run_on_routines(statement),
            ObjectStatement::Policy(statement) => self.run_on_policy(statement),
            ObjectStatement::Publication(statement) => self.run_on_publication(statement),
            ObjectStatement::Role(statement) => self.run_on_roles(statement),
            ObjectStatement::Subscription(statement) => self.run_on_subscription(statement),
        }?;
        Ok(statement.tag())
    }

    /// Without a name, it gets that of its owner.
    fn create_schema(
        &self,
        schema: Option<&String>,
        is_optional: bool,
        owner: Option<&RoleName>,
        elements: &[SchemaElement],
    ) -> Result<()> {
        let user = self.user(owner.unwrap_or(&RoleName::CurrentUser))?;
        let name = self
            .path()
            .name(schema.map_or(&user.name, String::as_str), "");
        self.require_create(&self.path().name("", ""))?;
        if is_optional
            && (self.newest_objects()?.named(&name).is_some() || is_system_schema(&name.schema))
        {
            return Ok(());
        }
        self.claim_container(&name)?;
        // The session's database may have been dropped, or never created.
        self.container(&self.path().name("", ""))?;
        let schema = name.schema.clone();
        self.create_owned(name, self.first_owner(owner)?, |_| Ok(ObjectBody::Schema))?;
        elements
            .iter()
            .try_for_each(|element| self.create_element(element, &schema, &user))
    }

    /// Runs a part of CREATE SCHEMA as the schema's owner, with the schema first in the search path.
    fn create_element(&self, element: &SchemaElement, schema: &str, owner: &User) -> Result<()> {
        let (mut settings, mut identity) = (
            Settings::clone(self.settings),
            self.settings.identity.clone(),
        );
        identity.definer = Some(owner.clone());
        settings.set_identity(identity);
        Arc::make_mut(&mut settings.path)
            .schemas
            .insert(0, schema.to_owned());
        let ddl = Ddl {
            text: &element.text_in(schema)?,
            settings: &Arc::new(settings),
            is_alone: false,
            ..*self
        };
        ddl.run_text().map_err(Error::without_position)
    }

    /// Refuses a name that a new database or schema cannot have.
    fn claim_container(&self, name: &FullName) -> Result<()> {
        match name.schema.is_empty() {
            true => self.require_new_database(&name.database),
            false => self.require_create(&self.path().name("", "")),
        }?;
        let (objects, shown) = (self.newest_objects()?, name.last());
        store::check_length(shown)?;
        if name.schema.starts_with("pg_") {
            fail(
                SqlState::RESERVED_NAME,
                format!("the prefix pg_ of \"{shown}\" is reserved; choose another name"),
            )
            .map_err(|error| {
                error.with_detail("The prefix \"pg_\" is reserved for system schemas.")
            })
        } else if objects.named(name).is_none() && !is_system_schema(&name.schema) {
            Ok(())
        } else if name.schema.is_empty() {
            already_exists(SqlState::DUPLICATE_DATABASE, "database", shown)
        } else {
            already_exists(SqlState::DUPLICATE_SCHEMA, "schema", shown)
        }
    }

    pub(super) fn alter_object(
        &self,
        kind: ObjectKind,
        name: &[String],
        is_optional: bool,
        action: &ObjectAction,
    ) -> Result<()> {
        // ALTER TABLE and ALTER INDEX rename any relation.
        let is_any = matches!(kind, ObjectKind::Table | ObjectKind::Index)
            && matches!(
                action,
                ObjectAction::Rename(_)
                    | ObjectAction::SetSchema(_)
                    | ObjectAction::SetOwner(_)
                    | ObjectAction::Tune(_)
            );
        let Some(found) = self
            .find_locked((kind, is_any), name, is_optional)
            .map_err(|error| as_relation(error, kind, name))?
        else {
            return Ok(());
        };
        match action {
            ObjectAction::AttachIndex(name) => self.attach_index(&found, name),
            ObjectAction::Rename(to) => self.rename(&found, to),
            ObjectAction::AlterIdentity {
                column,
                always,
                options,
            } => self.alter_identity(&found, column, *always, options),
            ObjectAction::AddIdentity {
                column,
                always,
                sequence,
                options,
            } => self.add_named_identity(&found, (column, *always), sequence, options),
            ObjectAction::SetSchema(schema) => self.set_schema(&found, schema),
            ObjectAction::UpdateExtension(to) => self.update_extension(&name[0], to.as_deref()),
            ObjectAction::Tune(Tuning::Parameters(change)) if found.kind() == ObjectKind::View => {
                self.alter_view(found.object()?.oid, |view| {
                    self.change_view_options(view, change)
                })
            }
            ObjectAction::Tune(action) => match &found {
                Found::Table(table) => self.tune_table(&*self.table(&table.name)?, action),
                Found::Index(table, index) => self.tune_index(table, index, action),
                _ => fail(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    format!("this action on a {} is not supported", found.kind()),
                ),
            },
            ObjectAction::Search(action) => self.alter_search_object(found.object()?, action),
            ObjectAction::SetOwner(to) => self.set_owner(&found, to),
            ObjectAction::Sequence(options) => self.alter_sequence(&found, options),
            ObjectAction::AddLabel {
                label,
                is_optional,
                beside,
            } => self.add_label(&found, label, *is_optional, beside.as_ref()),
            ObjectAction::Domain(action) => self.alter_domain(found.object()?, action),
            ObjectAction::Fields(actions) => self.alter_composite(found.object()?, actions),
            ObjectAction::RenameLabel(label, to) => self.rename_label(&found, label, to),
            ObjectAction::DropIdentity {
                column,
                is_optional,
            } => self.drop_identity(&found, column, *is_optional),
        }
    }
}
