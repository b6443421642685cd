//! CREATE DATABASE, also as a copy of a template, and DROP DATABASE.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Result, SqlState, Type};
use aurora_engine::{NewConstraint, ReferenceSpec, Table, TableSpec};
use aurora_session::Waiter;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::predefined::DATABASE_OWNER;
use aurora_sql_catalog::{
    ADMIN, FullName, Guarded, Locale, MAINTENANCE_DATABASE, Object, ObjectBody, PUBLIC,
    PUBLIC_COMMENT, Rights, internal_name, member_relations,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{DatabaseOptions, ObjectKind, Privileges, RoleName, Securable};
use aurora_sql_system::client::Signal;

use super::renumber::Renumbering;
use crate::schema::{Ddl, ignoring_foreign_keys};

/// These are empty unless somebody has created them.
const EMPTY_TEMPLATES: [&str; 3] = ["template0", "template1", MAINTENANCE_DATABASE];

/// The types that name objects whose OIDs are the same in all databases.
const CLUSTER_WIDE: [Type; 5] = [
    Type::RegRole,
    Type::RegProc,
    Type::RegProcedure,
    Type::RegOper,
    Type::RegOperator,
];

/// The name that something gets in the copy of its database.
fn copied(name: &FullName, (from, to): (&str, &str)) -> FullName {
    match name.database == from {
        true => FullName::new(to, &name.schema, &name.name),
        false => name.clone(),
    }
}

/// The locale of a new database, whose template has this `LC_COLLATE` and `LC_CTYPE`.
fn asked_locale(options: &DatabaseOptions, [collate, ctype]: [&str; 2]) -> Result<Option<Locale>> {
    match &options.icu_locale {
        Some(name) => Locale::new(name, true, true).map(Some),
        None => Locale::of_libc(
            options.collate.as_deref().unwrap_or(collate),
            options.ctype.as_deref().unwrap_or(ctype),
        ),
    }
}

impl Ddl<'_> {
    pub(super) fn create_database_with(&self, name: &str, options: &DatabaseOptions) -> Result<()> {
        let template = self.template(options.template.as_deref())?;
        self.create_database(name, options.owner.as_ref())?;
        if let Some(template) = &template {
            if !self.has_locale(&template.name.database, options)? {
                return fail(
                    SqlState::INVALID_PARAMETER_VALUE,
                    "the new locale is incompatible with that of the template database; use template0",
                );
            }
            self.copy_database(template, name)?;
        } else if let Some(locale) = asked_locale(options, ["C"; 2])? {
            self.set_database_locale(name, locale)?;
        }
        self.limit_connections(name, options.limits)
    }

    /// Whether a template treats text as the options ask, so that its indexes can be copied.
    fn has_locale(&self, template: &str, options: &DatabaseOptions) -> Result<bool> {
        let objects = self.objects()?;
        let own = objects.database_collation(template).map(|of| &of.locale);
        let asked = asked_locale(options, objects.libc_locales(template))?;
        let rules = |of: &Locale| (of.tag(), of.case_language());
        let inherits_icu = options.icu_locale.is_none() && own.and_then(Locale::icu_name).is_some();
        Ok(inherits_icu || own.map(rules) == asked.as_ref().map(rules))
    }

    pub(in crate::schema) fn create_database(
        &self,
        name: &str,
        owner: Option<&RoleName>,
    ) -> Result<()> {
        let name = FullName::new(name, "", "");
        self.claim_container(&name)?;
        // One of MySQL's grants allowed it otherwise. Ownership would outlast a REVOKE of that grant.
        let rights = match self.require_createdb() {
            Err(_) if owner.is_none() => Rights::owned_by(ADMIN),
            _ => self.first_owner(owner)?,
        };
        let shared = Rights::owned_by(DATABASE_OWNER).shared(Securable::Schema, Privileges::USAGE);
        let public = FullName::new(&name.database, PUBLIC, "");
        self.create_owned(public.clone(), shared, |_| Ok(ObjectBody::Schema))?;
        if let Some(schema) = self.objects()?.named(&public) {
            self.store(&Object {
                comment: Some(PUBLIC_COMMENT.to_owned()),
                ..Object::clone(schema)
            })?;
        }
        self.create_owned(name, rights, |_| Ok(ObjectBody::Database))
    }

    /// The database to be copied; `None` if it is an empty one.
    fn template(&self, name: Option<&str>) -> Result<Option<Arc<Object>>> {
        let Some(name) = name else {
            return Ok(None);
        };
        let find = || {
            let Some(template) = self.objects()?.named(&FullName::new(name, "", "")).cloned()
            else {
                return match EMPTY_TEMPLATES.contains(&name) {
                    true => Ok(None),
                    false => fail(
                        SqlState::INVALID_CATALOG_NAME,
                        format!("template database \"{name}\" does not exist"),
                    ),
                };
            };
            self.require_createdb()?;
            match template.config.is_template
                || self.authority()?.owns(&Guarded::Object(template.clone()))?
            {
                true => Ok(Some(template)),
                false => fail(
                    SqlState::INSUFFICIENT_PRIVILEGE,
                    format!("permission denied to copy database \"{name}\""),
                ),
            }
        };
        if find()?.is_none() {
            return Ok(None);
        }
        self.await_departure(name, false, "disconnect them")?;
        self.newest_objects().and_then(|_| find())
    }

    /// Fills a new database with the objects and the rows of another, whose writers wait meanwhile.
    fn copy_database(&self, template: &Object, to: &str) -> Result<()> {
        let (objects, route) = (self.objects()?, (template.name.database.as_str(), to));
        let is_within = |name: &FullName| {
            name.database == route.0 && !name.schema.is_empty() && !name.is_temporary()
        };
        let mut tables = self.lock_all(|table| is_within(&FullName::of_stored(&table.name)))?;
        tables.sort_by_key(|table| table.stable_id());
        let contents = Vec::from_iter(
            objects
                .within(route.0, "")
                .filter(|object| is_within(&object.name)),
        );
        let mut numbers = Renumbering::default();
        numbers
            .oids
            .extend(objects.schema(to, "").map(|of| (template.oid, of.oid)));
        for object in &contents {
            numbers.oids.insert(object.oid, self.new_oid(&object.name)?);
        }
        self.copy_tables(&tables, route, &mut numbers)?;
        let (Some(database), Some(public)) = (objects.schema(to, ""), objects.schema(to, PUBLIC))
        else {
            return Ok(());
        };
        self.remove(public)?;
        for old in contents {
            let mut new = Object {
                name: copied(&old.name, route),
                ..numbers.object(old)
            };
            match &mut new.body {
                ObjectBody::View(view) => view
                    .uses
                    .iter_mut()
                    .for_each(|used| used.name = copied(&used.name, route)),
                ObjectBody::Routine(routine) => (Arc::make_mut(routine).names.iter_mut())
                    .flat_map(|names| &mut names.uses)
                    .for_each(|used| used.name = copied(&used.name, route)),
                ObjectBody::Sequence(..) => drop(self.copy_table(
                    self.table(&internal_name(old.oid))?.table(),
                    &internal_name(new.oid),
                    &numbers,
                )?),
                _ => {}
            }
            self.store(&new)?;
        }
        self.copy_publications(route, &numbers)?;
        let mut database = Object {
            collation: template.collation,
            ..Object::clone(database)
        };
        database
            .config
            .default_privileges
            .clone_from(&template.config.default_privileges);
        self.store(&database)
    }

    /// Copies tables, and adds their numbers to `numbers`.
    fn copy_tables(
        &self,
        tables: &[Arc<Table>],
        route: (&str, &str),
        numbers: &mut Renumbering,
    ) -> Result<()> {
        let stored = |name: &str| copied(&FullName::of_stored(name), route).stored();
        for old in tables {
            // The copies of objects get new OIDs, which these would not follow.
            let has_oids = (self.table(&old.name)?.columns.iter())
                .any(|of| of.names_objects() && !CLUSTER_WIDE.contains(&of.ty.scalar()));
            aurora_sql_syntax::refuse(&[(
                has_oids || self.is_row_type_stored(old)?,
                "a template that stores a row type, or a type like regclass,",
            )])?;
            let new = self.copy_table(old, &stored(&old.name), numbers)?;
            numbers.tables.insert(old.stable_id().0, new.stable_id().0);
        }
        let inventory = self.inventory()?;
        let oid = |name: &FullName| inventory.named(name).next().map(|relation| relation.oid);
        for table in tables {
            let own = FullName::of_stored(&table.name);
            for name in member_relations(table)
                .map(|member| own.sibling(&member))
                .chain([own.clone()])
            {
                numbers
                    .oids
                    .extend(oid(&name).zip(oid(&copied(&name, route))));
            }
        }
        // The rows are taken as they are, even those that violate a constraint which is not valid or was disabled.
        ignoring_foreign_keys(self.txn, self.waiter, || {
            tables.iter().try_for_each(|old| {
                let (name, mut spec) = (stored(&old.name), TableSpec::of(old));
                numbers.spec(&mut spec);
                let keys = spec.references.into_iter().map(|key| {
                    NewConstraint::Reference(ReferenceSpec {
                        parent: stored(&key.parent),
                        ..key
                    })
                });
                for rule in spec
                    .checks
                    .into_iter()
                    .map(NewConstraint::Check)
                    .chain(keys)
                {
                    self.edit()
                        .add_unchecked(&name, &rule, &spec.annotations)
                        .or_sql()?;
                }
                self.renumber_defaults(self.table(&name)?.table(), numbers)
            })
        })
    }

    /// Copies a table without its checks and foreign keys, but with the indexes of those.
    fn copy_table(
        &self,
        old: &Arc<Table>,
        name: &str,
        numbers: &Renumbering,
    ) -> Result<Arc<Table>> {
        let mut spec = TableSpec {
            checks: Vec::new(),
            ..TableSpec::of(old)
        };
        numbers.spec(&mut spec);
        spec.indexes
            .extend(spec.references.drain(..).map(|key| key.index()));
        let mut builder = self.edit().new_table(name, spec).or_sql()?;
        self.edit()
            .visit_rows(old, &mut |row| builder.push(row))
            .or_sql()?;
        let new = builder.finish().or_sql()?;
        if old.auto.is_some() {
            self.copy_counter(old, &new)?;
        }
        Ok(new)
    }

    pub(super) fn drop_database(
        &self,
        names: &[Vec<String>],
        is_optional: bool,
        forces: bool,
    ) -> Result<()> {
        let name = &names[0][0];
        if let Some(database) = self.objects()?.named(&FullName::new(name, "", ""))
            && *name != self.path().database
        {
            self.authority()?
                .require_owner(&Guarded::Object(database.clone()))?;
            if database.config.is_template {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    "cannot drop a template database",
                );
            }
            self.await_departure(name, forces, "disconnect them, or add WITH (FORCE)")?;
        }
        self.drop_objects(ObjectKind::Database, names, is_optional, false)
    }

    /// The other clients of this instance get a moment to leave a database. With `forces`, they are terminated.
    fn await_departure(&self, database: &str, forces: bool, remedy: &str) -> Result<()> {
        const PATIENCE: Duration = Duration::from_secs(5);
        let (own, began) = (
            self.settings
                .session
                .as_ref()
                .and_then(|session| session.activity.get()),
            Instant::now(),
        );
        let clients = || {
            let all = self.settings.activities.iter().flat_map(|all| all.list());
            all.filter(|client| {
                client.progress.lock().database == database
                    && own.is_none_or(|own| !Arc::ptr_eq(own, client))
            })
        };
        while clients().next().is_some() {
            for client in clients().filter(|_| forces) {
                let user = client.progress.lock().user_oid;
                self.authority()?.require_signal(user)?;
                client.send(Signal::Terminate);
            }
            for client in clients().filter(|client| client.is_idle_monitor()) {
                client.send(Signal::Terminate);
            }
            if !forces && began.elapsed() > PATIENCE {
                return fail(
                    SqlState::OBJECT_IN_USE,
                    format!("database \"{database}\" is being accessed by other users; {remedy}"),
                );
            }
            self.waiter.check_interrupt().or_sql()?;
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }
}
