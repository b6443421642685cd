//! CREATE VIEW and ALTER VIEW.
//!
//! As in MySQL, a view finds its tables by their names whenever it is used. So nothing that it reads is kept from changing.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_binder::columns_of_tables;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{Collation, no_table};
use aurora_sql_catalog::{
    CheckOption, FullName, Guarded, Object, ObjectBody, Rights, View, ViewColumn, internal_name,
    type_declaration,
};
use aurora_sql_syntax::mysql::ddl::ViewDefinition;
use aurora_sql_syntax::mysql::{parse_query, with_concat_calls};
use aurora_sql_syntax::{Securable, refuse};

use super::create_as::result_columns;
use super::{fault, is_same_name};
use crate::schema::Ddl;
use crate::schema::objects::{Item, has_dependents};

impl Ddl<'_> {
    /// Locks the view that has a name, if there is one, for a change that needs a privilege.
    pub(super) fn lock_view(
        &self,
        name: &FullName,
        privilege: &str,
    ) -> Result<Option<Arc<Object>>> {
        let found = || {
            let view = self
                .objects()?
                .named(name)
                .filter(|of| of.as_view().is_some())
                .cloned();
            let check = |of| self.require_mysql(&Guarded::Object(of), privilege);
            view.clone().map_or(Ok(()), check).map(|()| view)
        };
        let Some(view) = found()? else {
            return Ok(None);
        };
        self.edit().lock(&internal_name(view.oid)).or_sql()?;
        found()
    }

    pub(super) fn create_mysql_view(&self, def: &ViewDefinition) -> Result<()> {
        let name = self.full_name(&def.name)?;
        let is_free = self.claim_name(&name, &["CREATE VIEW"])?;
        let old = def
            .may_exist
            .then(|| self.lock_view(&name, "DROP"))
            .transpose()?
            .flatten();
        match (&old, is_free) {
            (None, true) if def.must_exist => return Err(no_table(&*self.objects()?, &name)),
            (None, false) if def.may_exist => {
                return fault(
                    1347,
                    format!("'{}.{}' is not VIEW", name.database, name.name),
                );
            }
            (None, false) => return fault(1050, format!("Table '{}' already exists", name.name)),
            _ => {}
        }
        let altered = old.as_deref().filter(|_| def.must_exist);
        let was_invoker = altered
            .and_then(Object::as_view)
            .is_some_and(View::is_invoker);
        let view = View {
            security_invoker: def.is_invoker.unwrap_or(was_invoker).then_some(true),
            ..self.mysql_view(def)?
        };
        if view
            .mysql_collation
            .is_some_and(|of| of != Collation::DEFAULT)
        {
            self.allow_format_17()?;
        }
        let objects = self.objects()?;
        let kept = || altered.map(|of| objects.definer_name(&of.rights).to_owned());
        let definer = def.definer.clone().unwrap_or_else(kept);
        let rights = Rights::defined_by(&self.definer(definer.as_ref())?);
        if view.uses.iter().any(|used| used.name == name) {
            return fault(
                1462,
                format!(
                    "`{}`.`{}` contains view recursion",
                    name.database, name.name
                ),
            );
        }
        let Some(old) = old else {
            let creator = self.new_rights()?.owner;
            let rights = Rights {
                definer: rights.definer,
                ..self
                    .first_rights(creator, Securable::Table, &name)?
                    .transferred(rights.owner)
            };
            let object = Object::new(self.new_oid(&name)?, name, ObjectBody::View(view));
            return self.store(&Object { rights, ..object });
        };
        let directory = self.directory_of(&name.database)?;
        let is_used = has_dependents(&directory, &Item::Object(old.oid));
        refuse(&[(is_used, "replacing a view that a PostgreSQL view reads")])?;
        // The new query must not run with the privileges of the old one's owner.
        self.store(&Object {
            body: ObjectBody::View(view),
            rights: Rights {
                definer: rights.definer,
                ..old.rights.transferred(rights.owner)
            },
            ..Object::clone(&old)
        })
    }

    fn mysql_view(&self, def: &ViewDefinition) -> Result<View> {
        let (statement, uses) = self.bind_mysql_query(&def.query)?;
        refuse(&[(statement.writes, "locking rows in a view")])?;
        if statement
            .tables
            .iter()
            .any(|table| FullName::of_stored(table.name()).is_temporary())
        {
            return fault(1352, "View's SELECT refers to a temporary table");
        }
        self.authority()?.check_all(&statement.needs, false)?;
        let (results, mut columns) = (result_columns(&statement)?, Vec::<ViewColumn>::new());
        if !def.columns.is_empty() && def.columns.len() != results.len() {
            return fault(
                1353,
                "the view's SELECT list and its list of column names have different lengths",
            );
        }
        let types = statement.columns.iter().flatten();
        for (at, (column, result)) in results.into_iter().zip(types).enumerate() {
            let name = match def.columns.get(at) {
                Some(name) => name.clone(),
                None if (1..=64).contains(&column.name().chars().count()) => {
                    column.name().to_owned()
                }
                None => format!("Name_exp_{}", at + 1),
            };
            if columns.iter().any(|other| is_same_name(&other.name, &name)) {
                return fault(1060, format!("Duplicate column name '{name}'"));
            }
            columns.push(ViewColumn {
                default: None,
                name,
                ty: type_declaration(result.ty, result.modifier),
                comment: None,
                mysql: Some((column.ty, column.sql.collation(), column.sql.nullable)),
            });
        }
        let writable = columns_of_tables(&statement.action);
        if def.cascades_check.is_some() && writable.is_empty() {
            return fault(
                1368,
                format!(
                    "CHECK OPTION on non-updatable view '{}'",
                    def.name.join(".")
                ),
            );
        }
        Ok(View {
            query: with_concat_calls(&def.query, parse_query)?,
            columns,
            uses,
            is_mysql: true,
            has_mysql_join_order: true,
            mysql_collation: Some(self.path().collation)
                .filter(|of| !of.is_legacy() && *of != Collation::BINARY),
            check_option: def.cascades_check.map(|cascades| {
                if cascades {
                    CheckOption::Cascaded
                } else {
                    CheckOption::Local
                }
            }),
            security_barrier: None,
            security_invoker: None,
            writable,
        })
    }
}
