//! CREATE EXTENSION and ALTER EXTENSION, and what depends on an extension.

use aurora_datum::{
    CompositeField, Definition, Error, Extension, Modifier, Result, SqlState, Type,
};
use aurora_sql_catalog::{FullName, Object, ObjectBody, is_system_schema, missing};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectAction, ObjectKind, ObjectStatement};
use aurora_sql_system::{Directory, RelationKind};

use super::dependents::types_that;
use super::item::Item;
use crate::schema::Ddl;

fn available(name: &str, version: Option<&str>) -> Result<&'static Extension> {
    let extension = Extension::named(name).ok_or_else(|| {
        Error::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("extension \"{name}\" is not available"),
        )
        .with_hint("pg_available_extensions lists those that are")
    })?;
    match version.filter(|version| *version != extension.version) {
        None => Ok(extension),
        Some(version) => {
            let message = format!("extension \"{name}\" has no version \"{version}\"");
            Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
                .with_hint(format!("use version {}", extension.version)))
        }
    }
}

/// Whether a statement is about `plpgsql` and leaves it as it is. One that would change it is refused.
pub(super) fn restates_plpgsql(statement: &ObjectStatement) -> Result<bool> {
    let own = Extension::PLPGSQL;
    let is_it =
        |kind: &ObjectKind, name: &[String]| *kind == ObjectKind::Extension && name == [own.name];
    let is_same = match statement {
        ObjectStatement::Comment {
            kind, name, text, ..
        } if is_it(kind, name) => text.as_deref() == Some(own.comment),
        ObjectStatement::Alter {
            kind, name, action, ..
        } if is_it(kind, name) => {
            matches!(action, ObjectAction::UpdateExtension(to) if to.as_ref().is_none_or(|to| to == own.version))
        }
        ObjectStatement::Drop { kind, names, .. } if names.iter().any(|name| is_it(kind, name)) => {
            false
        }
        _ => return Ok(false),
    };
    if is_same {
        Ok(true)
    } else {
        Err(Error::unsupported(
            "changing or dropping the extension plpgsql",
        ))
    }
}

/// The columns of an extension's type, and all that names its type or its functions.
pub(super) fn dependents(directory: &Directory, extension: &Object) -> Vec<Item> {
    let names_it = |text: &String| directory.names_extension(text, extension.oid);
    let members = directory.members_naming(extension.oid).into_iter();
    let mut items: Vec<Item> = members
        .map(|(table, name)| Item::Member(table, name))
        .collect();
    items.extend(super::text_search::dependents(directory, extension));
    // A type names its extension, and each database has an extension of that name for itself.
    let is_here = extension.name.database == directory.database();
    let is_own = |ty: Type| is_here && ty.extension() == Some(extension.name.name.as_str());
    items.extend(types_that(directory.own_objects(), &is_own, &|expr| {
        names_it(&expr.text)
    }));
    for relation in directory.relations() {
        if relation
            .stored_query()
            .is_some_and(|view| !view.is_mysql && names_it(&view.query))
        {
            items.push(
                relation
                    .as_table()
                    .map_or(Item::Object(relation.oid), |table| {
                        Item::Table(table.name.clone())
                    }),
            );
        }
        let RelationKind::Table(table) = &relation.kind else {
            continue;
        };
        for column in relation.attributes.iter() {
            let is_in_default = column.default.as_ref().is_some_and(names_it);
            if is_own(column.ty) || is_in_default && column.generated_in.is_some() {
                items.push(Item::Column(table.name.clone(), column.name.clone()));
            } else if is_in_default {
                items.push(Item::Default(table.name.clone(), column.name.clone()));
            }
        }
    }
    items
}

impl Ddl<'_> {
    /// All but `pg_stat_statements` are trusted in PostgreSQL's sense: CREATE on the database is enough to install one.
    pub(super) fn create_extension(
        &self,
        name: &str,
        is_optional: bool,
        schema: Option<&str>,
        version: Option<&str>,
    ) -> Result<()> {
        let database = self.path().name("", "");
        let exists = || {
            Ok::<_, Error>(
                name == Extension::PLPGSQL.name
                    || self
                        .objects()?
                        .extension(&database.database, name)
                        .is_some(),
            )
        };
        // Applications repeat the statement at each start, often as a role that could not install anything.
        if !exists()? {
            self.require_create(&database)?;
            self.newest_objects()?;
        }
        if exists()? {
            let message = format!("extension \"{name}\" already exists");
            if !is_optional {
                return fail(SqlState::DUPLICATE_OBJECT, message);
            }
            self.settings
                .notify("NOTICE", SqlState::DUPLICATE_OBJECT, message + ", skipping");
            return Ok(());
        }
        let comment = Some(available(name, version)?.comment.to_owned());
        let full_name = self.claim_extension(name, schema)?;
        self.container(&database)?;
        self.allow_format_10()?;
        if matches!(
            name,
            "bloom" | "btree_gin" | "btree_gist" | "pg_trgm" | "vector"
        ) {
            self.allow_format_14()?;
        }
        if matches!(name, "fuzzystrmatch" | "intarray" | "ltree" | "tablefunc") {
            self.allow_format_17()?;
        }
        if name == Extension::STATEMENTS {
            self.create_statement_views(&full_name.schema)?;
        } else if name == Extension::TABLEFUNC {
            self.create_crosstab_types(&full_name)?;
        }
        self.create_object(full_name, |_| Ok(ObjectBody::Extension))?;
        let created = self.objects()?.extension(&database.database, name).cloned();
        created.map_or(Ok(()), |created| {
            self.store(&Object {
                comment,
                ..Object::clone(&created)
            })
        })
    }

    fn create_crosstab_types(&self, extension: &FullName) -> Result<()> {
        for (name, categories) in Extension::CROSSTAB_TYPES.into_iter().zip(2..) {
            let name = extension.sibling(name);
            let fields = ["row_name".to_owned()]
                .into_iter()
                .chain((1..=categories).map(|number: usize| format!("category_{number}")))
                .map(|name| CompositeField::new(name, (Type::Text, Modifier::None)));
            self.claim_type(&name)?;
            self.claim_composite(&name)?;
            self.create_type(name, Definition::Composite(fields.collect()))?;
        }
        Ok(())
    }

    /// The full name of an extension in a schema, or else in the first one of the search path.
    fn claim_extension(&self, name: &str, schema: Option<&str>) -> Result<FullName> {
        let objects = self.newest_objects()?;
        let searched = objects.schemas(self.path(), false);
        let Some(schema) = schema.or(searched.first().map(String::as_str)) else {
            return fail(
                SqlState::INVALID_SCHEMA_NAME,
                "no schema has been selected to create in",
            );
        };
        if name == Extension::STATEMENTS {
            self.check_statement_views(schema)?;
        }
        if is_system_schema(schema) {
            self.require_superuser("an extension in a schema of the catalog")?;
        } else if schema.starts_with("pg_") || !objects.has_schema(self.path(), schema) {
            return Err(missing(ObjectKind::Schema, schema));
        }
        let full_name = self.path().name(schema, name);
        for ty in Extension::types(name) {
            self.claim_type(&full_name.sibling(ty.name()))?;
        }
        Ok(full_name)
    }

    pub(super) fn move_extension(&self, object: &Object, schema: &str) -> Result<()> {
        if object.name.schema == schema {
            return Ok(());
        }
        let name = self.claim_extension(&object.name.name, Some(schema))?;
        self.require_create(&name.sibling(""))?;
        for member in self.objects()?.extension_members(object) {
            self.move_object(&member, name.sibling(&member.name.name))?;
        }
        self.store(&object.with_name(name))
    }

    /// Refuses to drop a view, a function or a type without its extension.
    pub(super) fn check_not_in_extension(&self, object: &Object) -> Result<()> {
        let objects = self.objects()?;
        let Some(extension) = objects.extension_with(object) else {
            return Ok(());
        };
        let (kind, name, owner) = (object.kind(), &object.name.name, &extension.name.name);
        let message = format!("cannot drop {kind} {name} because extension {owner} requires it");
        Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .with_hint(format!("You can drop extension {owner} instead.")))
    }

    /// Only `pg_stat_statements` can have an earlier version.
    pub(super) fn update_extension(&self, name: &str, version: Option<&str>) -> Result<()> {
        let (version, objects) = (available(name, version)?.version, self.objects()?);
        if let Some(installed) = objects.extension(&self.path().database, name)
            && objects.extension_version(installed) != Some(version)
        {
            return self.update_statement_views(&installed.name.schema);
        }
        let message = format!("version \"{version}\" of extension \"{name}\" is already installed");
        self.settings.notify("NOTICE", SqlState("00000"), message);
        Ok(())
    }
}
