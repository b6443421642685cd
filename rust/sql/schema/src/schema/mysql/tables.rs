//! The statements on whole tables.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_engine::{Alter, Table};
use aurora_session::TruncateOptions;
use aurora_sql_catalog::error::{OrSql, mysql_code};
use aurora_sql_catalog::mysql::partitions::Partitioning;
use aurora_sql_catalog::mysql::{Granted, Scope, no_table, no_target};
use aurora_sql_catalog::{Catalog, FullName, Guarded, SqlColumn, SqlTable, short_name};
use aurora_sql_syntax::mysql::ddl::{Action, Maintenance, Member, Methods, Path, Source};
use aurora_sql_syntax::{Privileges, refuse};

use super::design::Design;
use super::fault;
use super::rules::INFIXES;
use crate::schema::objects::{Item, check_row_type_unused, has_dependents};
use crate::schema::{Arguments, Ddl};

/// Whether a column relies on a user-defined type or a sequence.
fn uses_object(column: &SqlColumn) -> bool {
    column.declared().0.is_defined() || column.default_text().contains("::regclass")
}

impl Ddl<'_> {
    /// A table that must exist, without a lock.
    fn mysql_table(&self, name: &FullName) -> Result<Arc<SqlTable>> {
        match self.catalog()?.table(&name.stored())? {
            Some(table) => Ok(table),
            None => Err(no_table(&*self.objects()?, name)),
        }
    }

    /// Locks the name of a new table or view. Returns whether it is free.
    ///
    /// The user needs these privileges on the name, or else PostgreSQL's CREATE on the schema.
    pub(super) fn claim_name(&self, name: &FullName, privileges: &[&str]) -> Result<bool> {
        if name.is_temporary() {
            return self.claim_temporary_name(name);
        }
        let (objects, user) = (self.objects()?, self.settings.identity.current());
        let schema = objects
            .named(&name.sibling(""))
            .ok_or_else(|| no_target(&objects, name))?;
        let (authority, scope) = (self.authority()?, Scope::of_object(Granted::Table, name));
        let on = (&Guarded::Object(schema.clone()), &schema.rights);
        if let Some(lacking) = privileges
            .iter()
            .find(|of| !authority.allows_at(&scope, of))
            && !objects.allows(user, on, Privileges::CREATE)
        {
            let (user, table) = (&user.name, &name.name);
            return fault(
                1142,
                format!("{lacking} command denied to user '{user}' for table '{table}'"),
            );
        }
        self.share_object(schema)?;
        let table = self.edit().lock(&name.stored()).or_sql()?;
        Ok(table.is_none() && self.objects()?.named(name).is_none())
    }

    /// Returns the number of rows that a query has given.
    pub(super) fn create_mysql_table(
        &self,
        name: FullName,
        is_optional: bool,
        actions: &[Action],
        source: Option<&Source>,
        variables: &Arguments<'_>,
    ) -> Result<Option<u64>> {
        if !self.claim_name(&name, &["CREATE"])? {
            let message = format!("Table '{}' already exists", name.name);
            return self
                .unless_optional(is_optional, 1050, message)
                .map(|()| None);
        }
        let collation = self.objects()?.collation_of(&name.database);
        let mut design = self.with_default_engine(Design::new(name, collation))?;
        match source {
            Some(Source::Query(query)) => {
                return self
                    .create_filled(design, actions, query, variables)
                    .map(Some);
            }
            Some(Source::Like(model)) => {
                design = self.design_like(&self.existing_name(model)?, design.name)?
            }
            None => self.edit_design(&mut design, actions, |_| Ok(()))?,
        }
        self.create_from(design).map(|()| None)
    }

    /// The columns, keys and checks of another table, without its foreign keys.
    fn design_like(&self, model: &FullName, name: FullName) -> Result<Design> {
        let table = self.mysql_table(model)?;
        self.require_on(table.table(), Privileges::SELECT)?;
        refuse(&[(
            table.columns.iter().any(uses_object),
            "LIKE of a table that uses an enum type or a sequence",
        )])?;
        let mut design = Design {
            name,
            foreign_keys: Vec::new(),
            ..self.design_of(table.table())?
        };
        for key in &mut design.keys {
            (key.member, key.is_adopted) = (None, false);
        }
        for check in &mut design.checks {
            (check.name, check.member, check.is_adopted) = (String::new(), None, false);
        }
        Ok(design)
    }

    pub(super) fn alter_mysql_table(
        &self,
        path: &[String],
        actions: &[Action],
        methods: &Methods,
    ) -> Result<()> {
        let methods = &self.checked_methods(methods, actions)?;
        let name = self.existing_name(path)?;
        let is_on_key = |action: &Action| match action {
            Action::AddKey(key) => !key.is_primary,
            Action::Drop(member, name) => *member == Member::Key && name != "PRIMARY",
            _ => false,
        };
        let scope = Scope::of_object(Granted::Table, &name);
        let needs_less =
            actions.iter().all(is_on_key) && self.authority()?.allows_at(&scope, "INDEX");
        let privilege = if needs_less { "INDEX" } else { "ALTER" };
        let (table, is_online) = self.lock_to_alter(&name, privilege, (methods, actions))?;
        check_row_type_unused(table.table(), || self.directory_of(&name.database))?;
        if actions
            .iter()
            .all(|action| matches!(action, Action::Rename(_)))
        {
            if methods.rebuilds || methods.sorts {
                let design = self.design_of(table.table())?;
                self.check_methods((methods, actions), (&design, &design), (&table, false))?;
            }
        } else {
            let mut design = self.design_of(table.table())?;
            let old = design.clone();
            self.edit_design(&mut design, actions, |_| Ok(()))?;
            design.source_method = self.source_method(actions, &old, &design);
            self.require_primary_key(&design)?;
            self.check_methods((methods, actions), (&old, &design), (&table, is_online))?;
            let may_read = self.require_on(table.table(), Privileges::SELECT).is_ok()
                && !self.authority()?.is_limited_by_policies(table.table());
            let changed = match is_online {
                true => self.add_keys_online(design, &table),
                false => self.change_to(design),
            };
            changed.map_err(|error| {
                // The message of a data exception shows a stored value.
                match !may_read && error.state().0.starts_with("22") {
                    true => Error::new(error.state(), "a stored value cannot be converted")
                        .mysql(mysql_code(&error).0),
                    false => error,
                }
            })?;
        }
        match actions
            .iter()
            .rfind(|action| matches!(action, Action::Rename(_)))
        {
            Some(Action::Rename(to)) if self.new_table_name(to, name.is_temporary())? != name => {
                self.rename_relation(&name, to)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn rename_relation(&self, old: &FullName, to: &[String]) -> Result<()> {
        let new = self.new_table_name(to, old.is_temporary())?;
        let claim = || match self.claim_name(&new, &["CREATE", "INSERT"])? {
            true => Ok(()),
            false => fault(1050, format!("Table '{}' already exists", new.name)),
        };
        if let Some(view) = self.lock_view(old, "DROP")? {
            if old.database != new.database {
                return fault(1450, "a view cannot move to another database");
            }
            return claim().and_then(|()| self.store(&view.with_name(new.clone())));
        }
        let table = self.lock_for(old, "ALTER")?;
        check_row_type_unused(table.table(), || self.directory_of(&old.database))?;
        self.require_mysql(&Guarded::Table(table.table().clone()), "DROP")?;
        claim()?;
        if old.database != new.database {
            if !super::triggers::mysql_triggers(table.table())?.is_empty() {
                return fault(
                    1435,
                    "Trigger in wrong schema; drop the table's triggers first",
                );
            }
            let directory = self.directory_of(&old.database)?;
            let is_bound = has_dependents(&directory, &Item::Table(old.stored()))
                || table.columns.iter().any(uses_object);
            refuse(&[(
                is_bound,
                "moving a table away from its PostgreSQL views, sequences or types",
            )])?;
        }
        self.apply_alter(table.name(), Alter::Rename { to: new.stored() })?;
        let mut design = self.design_of(self.table(&new.stored())?.table())?;
        let keys = design
            .foreign_keys
            .iter_mut()
            .map(|of| (&mut of.name, INFIXES[0]));
        let mut is_changed = false;
        for (name, infix) in keys.chain(
            design
                .checks
                .iter_mut()
                .map(|of| (&mut of.name, INFIXES[1])),
        ) {
            if let Some(number) = name.strip_prefix(&format!("{}{infix}", old.name)) {
                (*name, is_changed) = (format!("{}{infix}{number}", new.name), true);
            }
        }
        if is_changed {
            self.change_to(design)?;
        }
        self.adopt_children(&new.stored())
    }

    pub(super) fn truncate_mysql_table(&self, path: &[String]) -> Result<()> {
        let name = self.existing_name(path)?;
        self.mysql_table(&name)?;
        let table = self.lock_checked(&name.stored(), |table| {
            self.require_on(table, Privileges::TRUNCATE)
        })?;
        let mut children = table.table().definition.referenced.iter();
        match children.find(|child| *child != table.name()) {
            Some(child) if self.settings.mysql.foreign_key_checks => {
                let child = short_name(child);
                fault(
                    1701,
                    format!(
                        "Cannot truncate a table referenced in a foreign key constraint of table '{child}'"
                    ),
                )
            }
            _ => {
                let tables = self.lock_tree(table.clone())?;
                let tables = Vec::from_iter(tables.iter().map(|of| (of.name(), Some(1))));
                let options = TruncateOptions {
                    cascades: false,
                    restarts: true,
                };
                self.truncate_with_triggers(&tables, options)
            }
        }
    }

    pub(super) fn analyze_mysql_tables(
        &self,
        operation: &Maintenance,
        paths: &[Path],
    ) -> Result<()> {
        for path in paths {
            let name = self.existing_name(path)?;
            if self.objects()?.named(&name).is_some() {
                return fault(
                    1347,
                    format!("'{}.{}' is not BASE TABLE", name.database, name.name),
                );
            }
            let table = self.mysql_table(&name)?;
            self.require_on(table.table(), Privileges::SELECT)?;
            self.require_on(table.table(), Privileges::INSERT)?;
            if let Maintenance::Partitions(_, names) = operation {
                let Some(own) = Partitioning::of(table.table()) else {
                    return fault(
                        1505,
                        "Partition management on a not partitioned table is not possible",
                    );
                };
                if names.iter().any(|name| own.position(name).is_err()) {
                    return fault(
                        1507,
                        format!(
                            "Error in list of partitions to {}.{}",
                            name.database, name.name
                        ),
                    );
                }
            }
            self.analyze_tables(std::slice::from_ref(table.table()))?;
        }
        Ok(())
    }

    pub(super) fn drop_relations(
        &self,
        is_view: bool,
        paths: &[Path],
        is_optional: bool,
    ) -> Result<()> {
        let (mut items, mut tables, mut unknown) = (Vec::new(), Vec::new(), Vec::new());
        for path in paths {
            let name = self.existing_name(path)?;
            let is_table = self.catalog()?.table(&name.stored())?.is_some();
            if name.is_temporary() && !is_view {
                self.drop_temporary_table(&name)?;
            } else if is_table && !is_view {
                tables.push(self.lock_for(&name, "DROP")?.table().clone());
                items.push((name.database.clone(), Item::Table(name.stored())));
            } else if is_table {
                let message = format!("'{}.{}' is not VIEW", name.database, name.name);
                return fault(1347, message);
            } else if is_view && let Some(view) = self.lock_view(&name, "DROP")? {
                items.push((name.database, Item::Object(view.oid)));
            } else {
                unknown.push(format!("{}.{}", name.database, name.name));
            }
        }
        if !is_optional && !unknown.is_empty() {
            return fault(1051, format!("Unknown table '{}'", unknown.join(",")));
        }
        for name in unknown {
            self.settings.note(1051, format!("Unknown table '{name}'"));
        }
        items.sort();
        items.dedup();
        self.leaving_children(&tables, || {
            items.chunk_by(|a, b| a.0 == b.0).try_for_each(|group| {
                let own = Vec::from_iter(group.iter().map(|(_, item)| item.clone()));
                self.in_database(&group[0].0, |ddl| ddl.drop_items(&own, false))
            })
        })
    }

    /// Runs `drop`, which drops these locked tables. Without `foreign_key_checks`, other tables keep their keys to them.
    pub(super) fn leaving_children(
        &self,
        tables: &[Arc<Table>],
        drop: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let mut designs: Vec<Design> = Vec::new();
        for parent in tables {
            let children = parent.definition.referenced.iter();
            for name in children.filter(|name| tables.iter().all(|table| table.name != **name)) {
                if self.settings.mysql.foreign_key_checks {
                    let (parent, child) = (short_name(&parent.name), short_name(name));
                    let message = format!(
                        "Cannot drop table '{parent}' referenced by a foreign key constraint on table '{child}'."
                    );
                    return fault(3730, message);
                } else if designs.iter().all(|design| design.name.stored() != *name) {
                    designs.push(self.design_of(self.lock(name)?.table())?);
                }
            }
        }
        for parent in tables {
            self.drop_dependent_keys((parent, None), true, |_, _| true)?;
        }
        drop()?;
        designs
            .into_iter()
            .try_for_each(|design| self.change_to(design))
    }
}
