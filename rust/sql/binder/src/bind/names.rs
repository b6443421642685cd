//! Finds relations and types by their names, and expands views.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{Context, Error, Extension, Function, Modifier, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_sql_catalog::error::part_of_catalog;
use aurora_sql_catalog::materialized::is_populated;
use aurora_sql_catalog::mysql::no_table;
use aurora_sql_catalog::routines::HostFunctions;
use aurora_sql_catalog::{
    Assumed, Catalog, FullName, Guarded, HostTables, Object, Objects, PG_CATALOG, SearchPath,
    Serial, SqlTable, TextCollation, Use, Used, UsedColumn, View, is_system_schema, no_relation,
};
use aurora_sql_plan::{Access, Expr, Plan, Scan, SetCall, Slot};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Dialect, Privileges, name_parts, parse_query};
use aurora_sql_system::mysql::{SIZE_COLUMNS, guarded_name, system_table};
use rustc_hash::FxHashMap;
use sqlparser::ast;

use crate::bind::expr::literal::text_constant;
use crate::bind::from::show::shape_catalog_column;
use crate::bind::function::resolve;
use crate::bind::scope::{Clause, Column, row_of, set_base};
use crate::bind::{Binder, Rows, mysql};

/// Each view is bound again wherever it is used, so a few definitions could make a huge plan.
const VIEW_DEPTH_MAX: usize = 32;
const VIEWS_MAX: usize = 500;

/// What a session can name.
pub struct Namespace<'a> {
    pub catalog: &'a dyn Catalog,
    pub path: &'a SearchPath,
    pub objects: Arc<Objects>,
    /// It is not set for a text that is stored.
    pub host_functions: Option<&'a HostFunctions>,
    /// It is not set within a routine.
    pub host_tables: Option<&'a HostTables>,
    /// Whether the text is a new definition, which must name none of those tables.
    pub is_stored: bool,
    /// It is set for a text that is stored, whose literals get their values in it.
    pub context: Option<&'a Context>,
    /// What a plan that uses these names assumes.
    pub(super) assumed: Vec<Assumed>,
    /// The collations of the columns of the views whose row types have been used, by OID.
    pub(super) view_collations: RefCell<FxHashMap<u32, Vec<Option<&'static TextCollation>>>>,
}

impl<'a> Namespace<'a> {
    pub fn new(catalog: &'a dyn Catalog, path: &'a SearchPath) -> Result<Namespace<'a>> {
        let (objects, assumed) = catalog.objects_for(path)?;
        // A session of MySQL needs a database only for a name without one.
        if path.dialect == Dialect::Postgres {
            objects.check_database(path)?;
        }
        Ok(Namespace {
            catalog,
            host_functions: None,
            host_tables: None,
            is_stored: false,
            context: None,
            path,
            objects,
            assumed,
            view_collations: RefCell::default(),
        })
    }
}

enum Found {
    Table(Arc<SqlTable>),
    /// A view or a sequence.
    Object(Arc<Object>),
    /// The sequence of a serial or identity column, by its OID.
    Serial(u32),
    System(&'static Function),
}

/// A relation's rows with its name. A stored table comes with the slots of all its columns.
pub(super) struct Named {
    pub rows: Rows,
    pub name: FullName,
    pub table: Option<(Arc<SqlTable>, Vec<Slot>)>,
    /// The column `tableoid` of a relation of the catalog.
    pub table_oid: Option<Column>,
    /// In a view, the whole row with the columns that the relation has by now.
    pub own_row: Option<Expr>,
}

impl<'a> Binder<'a> {
    pub(super) fn names(&self) -> Result<&'a Namespace<'a>> {
        self.names
            .ok_or_else(|| Error::unsupported("a name of a table or a type in this expression"))
    }

    /// The view whose query is being bound.
    pub(super) fn current_view(&self) -> Option<&View> {
        self.views.last()?.as_view()
    }

    /// What a name meant when the text that is being bound was stored.
    pub(super) fn recorded(&self, parts: &[String], is_type: bool) -> Option<Use> {
        self.recorded_uses()
            .iter()
            .filter(|used| used.target.is_relation_or_type())
            .find(|used| used.written == parts && matches!(used.target, Used::Type(_)) == is_type)
            .cloned()
    }

    /// The type of the values of a written type. That of a domain is its base.
    pub(super) fn type_of(&mut self, data_type: &ast::DataType) -> Result<(Type, Modifier)> {
        let (ty, modifier) = self.declared_type(data_type)?;
        Ok(ty.base_with(modifier))
    }

    pub(super) fn declared_type(&mut self, data_type: &ast::DataType) -> Result<(Type, Modifier)> {
        let asked = std::cell::RefCell::new(Vec::new());
        let found = std::cell::RefCell::new(None);
        let defined = |parts: &[String]| {
            if let Some(stored) = self.in_domain.stored {
                return Ok(stored.type_named(parts));
            }
            if let Some(ty) = self.own_range.and_then(|own| own.type_named(parts)) {
                return Ok(Some(ty));
            }
            asked.replace(parts.to_vec());
            // A stored default names the type of an extension wherever that is installed by now.
            if self.views.is_empty()
                && self.is_in_stored_text()
                && let Some(ty) = parts.last().and_then(|name| Extension::type_of(name))
                && self.recorded(parts, true).is_none()
            {
                return Ok(Some(ty));
            }
            let Namespace { objects, path, .. } = self.names()?;
            let object = match self.recorded(parts, true).map(|used| used.target) {
                Some(Used::Type(oid)) => objects.get(oid),
                _ => objects.find_type(path, parts)?,
            };
            let used = |object: &Arc<Object>| Use {
                written: parts.to_vec(),
                name: object.name.clone(),
                target: Used::Type(object.oid),
                columns: Vec::new(),
            };
            found.replace(object.map(used));
            Ok(object.and_then(|object| object.type_called(parts)))
        };
        let is_recorded = |parts: &[String]| self.recorded(parts, true).is_some();
        let ty = match aurora_sql_syntax::type_in_view(data_type, &is_recorded, &defined) {
            Err(error)
                if error.state() == SqlState::UNDEFINED_OBJECT
                    && !asked.borrow().is_empty()
                    && self.is_statement =>
            {
                let row = self.row_type(&asked.take())?;
                aurora_sql_syntax::type_of(data_type, &|_| Ok(row))
            }
            ty => ty,
        }?;
        self.uses.extend(
            found
                .into_inner()
                .filter(|_| self.views.is_empty())
                .map(|used| (used, Vec::new())),
        );
        Ok(ty)
    }

    /// The collation that a name stands for. In a view, it keeps its first meaning.
    pub(super) fn named_collation(
        &mut self,
        names: &Namespace<'_>,
        parts: &[String],
    ) -> Result<&'static TextCollation> {
        let mut uses = self.recorded_uses().iter();
        let recorded = uses.find_map(|used| match used.target {
            Used::Collation(oid) if used.written == parts => names.objects.get(oid)?.as_collation(),
            _ => None,
        });
        let found = recorded.map_or_else(|| names.objects.find_collation(names.path, parts), Ok)?;
        if let Some(object) = names
            .objects
            .get(found.oid)
            .filter(|_| self.views.is_empty())
        {
            let used = Use {
                written: parts.to_vec(),
                name: object.name.clone(),
                target: Used::Collation(found.oid),
                columns: Vec::new(),
            };
            self.uses.push((used, Vec::new()));
        }
        Ok(found)
    }

    fn stored_table(&mut self, stored: &str) -> Result<Option<Arc<SqlTable>>> {
        if let Some(known) = self.tables.iter().find(|known| known.name() == stored) {
            return Ok(Some(known.clone()));
        }
        self.names()?.catalog.table(stored)
    }

    fn depend_on(&mut self, table: Arc<SqlTable>) -> Result<Found> {
        if self.tables.iter().all(|known| known.name() != table.name()) {
            self.tables.push(table.clone());
        }
        self.read_partitions(&table)?;
        Ok(Found::Table(table))
    }

    fn find_named(&mut self, name: &FullName) -> Result<Option<Found>> {
        Ok(if is_system_schema(&name.schema) {
            aurora_sql_system::relation(&name.schema, &name.name).map(Found::System)
        } else if name.database == PG_CATALOG && name.name.starts_with("aurora_stat_statements") {
            // In MySQL's dialect, the first part of a name is a database.
            aurora_sql_system::relation(PG_CATALOG, &name.name).map(Found::System)
        } else if name.schema.is_empty() {
            aurora_sql_system::mysql::information_relation(&name.name).map(Found::System)
        } else if let Some(table) = self.stored_table(&name.stored())? {
            self.names()?.path.check_not_foreign(name)?;
            Some(self.depend_on(table)?)
        } else {
            self.assumed.push((name.stored(), None));
            let (objects, is_mysql) = (
                &self.names()?.objects,
                self.is_mysql() || self.is_in_mysql_view(),
            );
            let built_in = || {
                system_table(objects, name)
                    .filter(|_| is_mysql)
                    .map(Found::System)
            };
            objects
                .named(name)
                .cloned()
                .map(Found::Object)
                .or_else(built_in)
        })
    }

    /// Whether the view that is being expanded looks its names up again.
    fn is_in_mysql_view(&self) -> bool {
        self.current_view().is_some_and(|view| view.is_mysql)
    }

    fn find(&mut self, parts: &[String]) -> Result<(FullName, Found)> {
        let names = self.names()?;
        let candidates = names.objects.candidates(names.path, parts)?;
        for name in &candidates {
            if let Some(own) = names.path.temporary_namesake(name)
                && self.filled.as_ref() != Some(&own)
                && let Some(found) = self.find_named(&own)?
            {
                return Ok((own, found));
            }
            if let Some(found) = self.find_named(name)? {
                self.need_schema_of(name);
                return Ok((name.clone(), found));
            } else if names.path.dialect == Dialect::MySql {
                return Err(no_table(&names.objects, name));
            }
        }
        let tables = names.catalog.tables()?;
        let serial = candidates.into_iter().find_map(|name| {
            let has_it = |table: &&Arc<Table>| Serial::full_name(table).as_ref() == Some(&name);
            Some((tables.iter().find(has_it)?, name))
        });
        let (table, name) = serial.ok_or_else(|| no_relation(&parts.join(".")))?;
        self.need_schema_of(&name);
        // The name is a part of the table's definition.
        self.assumed.push((table.name.clone(), Some(table.clone())));
        Ok((name, Found::Serial(Serial::oid(table))))
    }

    /// Rejects a `regclass` literal of a condition that names nothing, even if no row will reach that condition.
    pub(super) fn check_relation_literal(&self, text: &str) -> Result<()> {
        let is_name = text != "-" && text.parse::<u32>().is_err();
        if is_name
            && self.views.is_empty()
            && self.level.clause == Clause::Plain("WHERE")
            && let Some((names, parts)) = self.names.zip(aurora_sql_syntax::split_names(text, '.'))
            && !parts.is_empty()
        {
            names.objects.check_schema(names.path, &parts)?;
            let inventory = aurora_sql_system::Inventory::of(names.catalog, names.path)?;
            let candidates = names.objects.candidates(names.path, &parts)?;
            if candidates
                .iter()
                .all(|name| inventory.named(name).next().is_none())
            {
                return Err(no_relation(&parts.join(".")));
            }
        }
        Ok(())
    }

    /// The relation that a view uses, whatever its name is by now.
    fn find_used(&mut self, used: &Use) -> Result<Found> {
        let names = self.names()?;
        let found = match used.target {
            _ if self.is_in_mysql_view() => self.find_named(&used.name)?,
            Used::Table(id) => {
                let is_it = |table: &Table| table.stable_id().0 == id;
                let mut table = self.stored_table(&used.name.stored())?;
                if !table.as_ref().is_some_and(|table| is_it(table.table()))
                    && let Some(renamed) = names.catalog.tables()?.iter().find(|table| is_it(table))
                {
                    table = self.stored_table(&renamed.name)?;
                }
                table.map(|table| self.depend_on(table)).transpose()?
            }
            Used::Relation(oid)
            | Used::Type(oid)
            | Used::Collation(oid)
            | Used::SearchConfiguration(oid) => {
                let object = names.objects.get(oid).cloned();
                Some(object.map_or(Found::Serial(oid), Found::Object))
            }
            Used::System => self.find_named(&used.name)?,
            Used::Cast(_) | Used::Constraint(_) => None,
        };
        found.ok_or_else(|| no_relation(&used.name.name))
    }

    /// The table that a statement changes.
    pub(super) fn table(&mut self, name: &ast::ObjectName) -> Result<Arc<SqlTable>> {
        if let Some(filled) = self.filled.clone()
            && let Some(Found::Table(table)) = self.find_named(&filled)?
        {
            return Ok(table);
        }
        let (parts, mut view) = (name_parts(name)?, None);
        let found = match self.recorded(&parts, false) {
            Some(used) => self.find_used(&used).map(|found| (used.name, found)),
            None => (self.check_not_host_table(&parts)).and_then(|()| self.find(&parts)),
        };
        let table = match found {
            Ok((_, Found::Table(table))) => Ok(table),
            Ok((_, Found::Object(object))) if object.as_view().is_some() => {
                view = Some(object.clone());
                self.stand_in(&object)?
                    .map_or_else(|| self.change_through(&object), Ok)
            }
            Ok((name, Found::System(_))) => Err(part_of_catalog(&name.name)),
            Ok((name, _)) => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("cannot change sequence \"{}\"; use setval", name.name),
            ),
            Err(error) => Err(error),
        };
        self.target_events = None;
        let table = table.map_err(|error| self.locate(error, name))?;
        self.note_target(name, &table, view.as_deref())?;
        Ok(table)
    }

    /// A table is noted with its slots, and a sequence is checked by the function that reads it.
    fn need_to_read(&mut self, found: &Found) {
        match found {
            Found::Object(view) if view.as_view().is_some() => {
                self.need(Guarded::Object(view.clone()), Privileges::SELECT)
            }
            Found::System(function) if aurora_sql_system::has_passwords(function.name) => {
                self.need_passwords()
            }
            Found::System(function) => {
                if let Some(name) = guarded_name(function) {
                    self.need_system_table(name);
                }
            }
            _ => {}
        }
    }

    /// The rows of a relation. `alias` names its columns in a plan.
    pub(super) fn relation_rows(&mut self, parts: &[String], alias: &str) -> Result<Named> {
        let recorded = self.recorded(parts, false);
        let (name, found) = match &recorded {
            Some(used) => (used.name.clone(), self.find_used(used)?),
            None => self.find(parts)?,
        };
        let need = self.needs.privileges.len();
        self.need_to_read(&found);
        let (mut table, mut table_oid) = (None, None);
        let (mut rows, target) = match found {
            Found::Table(found) => {
                self.target_events = None;
                let (rows, slots) = self.table_rows(found.clone(), alias);
                self.need_to_scan(&found, slots.clone());
                if !is_populated(found.table()) {
                    self.needs.unpopulated = Some(found.short_name().to_owned());
                }
                let target = Used::Table(found.table().stable_id().0);
                table = Some((found, slots));
                (rows, target)
            }
            Found::Object(object) => {
                let rows = match object.as_view() {
                    Some(view) => match self.stand_in(&object)? {
                        Some(table) => self.table_rows(table, alias).0,
                        None => self.view_rows(&object, view)?,
                    },
                    None => self.sequence_rows(object.oid, alias)?,
                };
                (
                    if object.rights.columns.is_empty() {
                        rows
                    } else {
                        self.reading_by_column(need, rows)
                    },
                    Used::Relation(object.oid),
                )
            }
            Found::Serial(oid) => (self.sequence_rows(oid, alias)?, Used::Relation(oid)),
            Found::System(function) => {
                self.needs.call_finder = Some(super::function::calls::find_calls);
                let mut rows = self.function_rows(function, Vec::new(), alias);
                table_oid = rows.columns.pop_if(|last| last.name == "tableoid");
                rows.columns.iter_mut().for_each(shape_catalog_column);
                let sizes = rows
                    .columns
                    .iter()
                    .filter(|of| SIZE_COLUMNS.contains(&of.name.as_str()));
                self.table_sizes.extend(sizes.map(|of| of.slot));
                (rows, Used::System)
            }
        };
        if let Used::Relation(oid) = target {
            set_base(&mut rows.columns, oid);
        }
        let mut named = Named {
            rows,
            name,
            table,
            table_oid,
            own_row: None,
        };
        let ids: Vec<u16> = match &named.table {
            Some((table, _)) => table
                .table()
                .schema
                .columns()
                .iter()
                .zip(&table.columns)
                .filter(|(_, of)| !of.hidden)
                .map(|(of, _)| of.id)
                .collect(),
            None => (0..).take(named.rows.columns.len()).collect(),
        };
        if let Some(used) = recorded {
            named.own_row = Some(row_of(&named.rows.columns));
            named.rows.columns = self.recorded_columns(&used, target, &named.rows.columns, &ids)?;
        } else if self.views.is_empty() {
            let columns = named
                .rows
                .columns
                .iter()
                .zip(ids)
                .map(|(column, id)| UsedColumn {
                    name: column.name.clone(),
                    id,
                    is_read: false,
                });
            self.uses.push((
                Use {
                    written: parts.to_vec(),
                    name: named.name.clone(),
                    target,
                    columns: columns.collect(),
                },
                named.rows.slots(),
            ));
        }
        Ok(named)
    }

    /// A relation's columns as a view knows them. So `*` keeps its meaning, and columns can be renamed.
    pub(super) fn recorded_columns(
        &mut self,
        used: &Use,
        target: Used,
        columns: &[Column],
        ids: &[u16],
    ) -> Result<Vec<Column>> {
        if self.is_in_mysql_view() {
            let named = |old: &UsedColumn| {
                columns
                    .iter()
                    .find(|of| self.dialect.same_column(&of.name, &old.name))
            };
            return Ok(used.columns.iter().filter_map(named).cloned().collect());
        }
        // The online drops of the Python API take no lock, so one can miss a view that is being created.
        let has_ids = target == used.target && target != Used::System;
        let find = |old: &UsedColumn| {
            let found = columns.iter().zip(ids).find(|(column, id)| {
                if has_ids {
                    **id == old.id
                } else {
                    column.name == old.name
                }
            });
            match found {
                Some((column, _)) => Ok(Column {
                    name: old.name.clone(),
                    ..column.clone()
                }),
                None if old.is_read => fail(
                    SqlState::UNDEFINED_COLUMN,
                    format!(
                        "column \"{}\" of \"{}\" was dropped; replace the view that uses it",
                        old.name, used.name.name
                    ),
                ),
                None => Ok(Column::new(
                    old.name.clone(),
                    self.new_slot(&old.name),
                    Type::Text,
                )),
            }
        };
        used.columns.iter().map(find).collect()
    }

    /// The visible columns of a table, and the slots of all.
    pub(super) fn table_rows(&mut self, table: Arc<SqlTable>, alias: &str) -> (Rows, Vec<Slot>) {
        let (columns, slots) = self.base_columns(alias, &table);
        let scan = Scan {
            table,
            alias: alias.to_owned(),
            columns: slots.iter().copied().enumerate().collect(),
            tested_only: Vec::new(),
            conditions: Vec::new(),
            gate: None,
            forced_indexes: Vec::new(),
            access: Access::default(),
            rows_read: 0.0,
            reads_first: None,
            rows: 0.0,
            rescan: None,
        };
        (Rows::new(Plan::Scan(Box::new(scan)), columns), slots)
    }

    fn sequence_rows(&mut self, oid: u32, alias: &str) -> Result<Rows> {
        let arguments = vec![text_constant(&oid.to_string())];
        Ok(self.function_rows(
            resolve("aurora_sequence_state", &arguments)?.function,
            arguments,
            alias,
        ))
    }

    pub(super) fn function_rows(
        &mut self,
        function: &'static Function,
        arguments: Vec<Expr>,
        alias: &str,
    ) -> Rows {
        let column = |(name, ty): &(&str, Type)| Column {
            shape: mysql::catalog_shape(),
            ..Column::new(*name, self.new_slot(format!("{alias}.{name}")), *ty)
        };
        let columns: Vec<Column> = function.columns.iter().map(column).collect();
        let slots = columns.iter().map(|column| column.slot).collect();
        let call = SetCall::new(function, arguments, slots);
        Rows::new(Plan::functions(vec![call]), columns)
    }

    /// Binds a view's query. One that an earlier release stored may make sense only with `t.*` as one value.
    fn stored_query(&mut self, query: &ast::Query) -> Result<Rows> {
        let locking = self.with_own_locks(query);
        let query = locking.as_ref().unwrap_or(query);
        let around = std::mem::replace(&mut self.keeps_rows_whole, false);
        let shared = self.shared.len();
        let mut rows = self.query(query);
        if rows.is_err() {
            self.shared.truncate(shared);
            (self.level, self.outer, self.common_tables) = Default::default();
            self.keeps_rows_whole = true;
            rows = self.query(query).or(rows);
        }
        self.keeps_rows_whole = around;
        rows
    }

    pub(super) fn view_rows(&mut self, object: &Arc<Object>, view: &View) -> Result<Rows> {
        if self.views.iter().any(|open| open.oid == object.oid) {
            return fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                format!(
                    "view \"{}\" is defined through itself; replace it",
                    object.name.name
                ),
            );
        }
        self.view_count += 1;
        if self.views.len() >= VIEW_DEPTH_MAX || self.view_count > VIEWS_MAX {
            return fail(
                SqlState::STATEMENT_TOO_COMPLEX,
                format!(
                    "a statement can use {VIEWS_MAX} views, nested {VIEW_DEPTH_MAX} deep; simplify the views"
                ),
            );
        }
        // Its query sees nothing of the one that uses it.
        let around = (
            std::mem::take(&mut self.level),
            std::mem::take(&mut self.outer),
            std::mem::take(&mut self.common_tables),
        );
        self.views.push(object.clone());
        let earlier_ctids = self.ctid_of.get_mut().len();
        let own = if view.is_mysql {
            Dialect::MySql
        } else {
            Dialect::Postgres
        };
        let dialect = std::mem::replace(&mut self.dialect, own);
        let rows = aurora_sql_syntax::with_large_stack(|| match own {
            Dialect::MySql => self.query(&*aurora_sql_syntax::mysql::parse_query(&view.query)?),
            Dialect::Postgres => self.stored_query(&*parse_query(&view.query)?),
        });
        // PostgreSQL's dialect sees the types that the view has declared.
        let rows = match own == Dialect::MySql && dialect != own {
            true => rows.and_then(|rows| self.mysql_result(rows, false)),
            false => rows,
        };
        self.dialect = dialect;
        self.views.pop();
        (self.level, self.outer, self.common_tables) = around;
        let mut rows = rows.map_err(|error| match error.state() {
            SqlState::UNDEFINED_TABLE | SqlState::UNDEFINED_COLUMN => error.mysql(1356),
            _ => error,
        })?;
        if rows.columns.len() != view.columns.len() {
            let message = format!(
                "a column of view '{}' no longer exists; replace the view",
                object.name.name
            );
            return Err(Error::new(SqlState::UNDEFINED_COLUMN, message).mysql(1356));
        }
        for (column, declared) in rows.columns.iter_mut().zip(&view.columns) {
            column.name.clone_from(&declared.name);
            // The reader knows a table's fields by their present names, and not by those in the view's text.
            column.ty = self.with_row_type(&column.expr());
            self.view_defaults
                .extend(declared.default.clone().map(|text| (column.slot, text)));
        }
        let tables = self.ctid_of.get_mut().split_off(earlier_ctids);
        if !tables.is_empty() && !view.is_invoker() && super::system_columns::shows_ctid(&rows) {
            self.shown_ctid_of.extend(tables);
        }
        if view.is_barrier() {
            rows.plan = rows.plan.behind_barrier();
        }
        Ok(rows)
    }

    /// The relations and types that a bound query names, with the columns that it reads.
    pub(super) fn take_uses(&mut self, plan: &Plan) -> Vec<Use> {
        let (read, mut uses) = (self.slots_in_use(plan), Vec::<Use>::new());
        for (used, slots) in self.uses.drain(..) {
            let at = uses
                .iter()
                .position(|known| (&known.written, known.target) == (&used.written, used.target))
                .unwrap_or(uses.len());
            uses.extend((at == uses.len()).then_some(used));
            uses[at]
                .columns
                .iter_mut()
                .zip(slots)
                .for_each(|(column, slot)| column.is_read |= read.contains(&slot));
        }
        (self.fields_read.take().into_iter()).for_each(|used| used.add_to(&mut uses));
        uses
    }
}
