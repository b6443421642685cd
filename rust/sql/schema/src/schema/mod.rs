//! Statements that change the schema.
//!
//! They run in a transaction, and lock the tables that they change against other writers. The caller undoes a statement
//! that fails.

mod alter;
mod alter_column;
mod columns;
mod constraint_modes;
mod constraints;
mod copy;
mod create;
mod create_as;
mod defaults;
mod domain_guard;
mod drop;
mod faults;
mod foreign_keys;
mod guard;
mod index;
mod keys;
mod lock;
mod mysql;
mod names;
mod objects;
mod partitions;
mod recompute;
mod rewrite;
mod row_api;
mod staged;
mod tables;
mod upgrade;

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState, Styles};
use aurora_engine::{Alter, Attempt, SchemaChange, Subject, Table, Txn};
use aurora_session::{Database, Engine, SchemaEditor, Transaction, Via};
use aurora_sql_binder::{Namespace, bind_on_row};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    Catalog, EngineCatalog, FullName, HostTables, ObjectStates, SearchPath, SqlColumn, SqlTable,
    column_subject, count_catalog_work, no_relation,
};
use aurora_sql_execute::{evaluating, routine_depth};
use aurora_sql_plan::Expr;
use aurora_sql_plan::executor::Evaluate;
use aurora_sql_syntax::Parsed;
use aurora_sql_syntax::tables::TableStatement;
use aurora_sql_system::client::Client;
use aurora_sql_system::settings::Settings;
use aurora_sql_system::{Directory, Inventory};
use sqlparser::ast::{self, Statement};

pub use constraint_modes::set_constraints;
pub use copy::value_of_text;
pub use create_as::Arguments;
pub use defaults::{ComputedDefault, computed_default};
pub use domain_guard::DomainGuard;
pub use faults::inject_fault;
pub use mysql::ignoring_foreign_keys;
pub use objects::KeptRoles;
pub use objects::subscriptions::{Connector, SourceLink, SourceRows, install_connector};
pub use row_api::{
    check_row_type_unused, claim_table, default_collation, grant_defaults, has_dependents,
    is_hashed, keyless_spec,
};
pub use upgrade::{Conversion, pending_conversions};

/// Whether [`Ddl::run`] takes the statement.
pub fn is_schema_change(tree: &Statement) -> bool {
    matches!(
        tree,
        Statement::CreateIndex(_)
            | Statement::Truncate(_)
            | Statement::Copy { .. }
            | Statement::Lock(_)
            | Statement::CreateView(_)
    )
}

/// Whether a read-only transaction may run such a statement.
pub fn only_reads(tree: &Statement) -> bool {
    match tree {
        Statement::Copy { to, .. } => *to,
        Statement::Lock(lock) => lock.lock_mode == Some(ast::LockTableMode::AccessShare),
        _ => false,
    }
}

/// A schema change under way.
#[derive(Clone, Copy)]
pub struct Ddl<'a> {
    pub txn: &'a Arc<Transaction>,
    /// Whether the transaction has no other statement.
    pub is_alone: bool,
    pub waiter: Via<'a>,
    pub text: &'a str,
    pub client: Option<&'a dyn Client>,
    pub context: &'a Context,
    pub settings: &'a Arc<Settings>,
    /// Whether its exclusive table locks also conflict with the queries at READ COMMITTED.
    pub excludes_readers: bool,
    /// Set by [`Ddl::isolated`].
    pub states: Option<&'a ObjectStates>,
}

impl<'a> Ddl<'a> {
    /// Runs a statement, and returns its command tag.
    pub fn run(&self, tree: &Statement) -> Result<String> {
        self.begin(!only_reads(tree))?;
        self.check_copy(tree)?;
        let tag = match tree {
            Statement::Copy { .. } => return Ok(format!("COPY {}", self.copy(tree)?)),
            Statement::CreateIndex(create) => self.create_index(create).map(|()| "CREATE INDEX"),
            Statement::Truncate(truncate) => self.truncate(truncate).map(|()| "TRUNCATE TABLE"),
            Statement::Lock(lock) => self.lock_tables(lock).map(|()| "LOCK TABLE"),
            Statement::CreateView(create) => self.create_view(create).map(|()| "CREATE VIEW"),
            _ => Err(Error::unsupported("this statement")),
        };
        tag.map(str::to_owned)
    }

    /// Runs a statement on a table, and returns its command tag.
    pub fn run_table(
        &self,
        statement: &TableStatement,
        arguments: Arguments<'_>,
    ) -> Result<String> {
        self.begin(true)?;
        match statement {
            TableStatement::Create(create) => self.create_table(create, arguments),
            TableStatement::Statistics(statistics) => self
                .run_on_statistics(statistics)
                .map(|()| statement.tag().to_owned()),
            TableStatement::Trigger(trigger) => self
                .run_on_trigger(trigger)
                .map(|()| statement.tag().to_owned()),
            TableStatement::Refresh(refresh) => {
                self.refresh(refresh).map(|()| statement.tag().to_owned())
            }
            TableStatement::Alter(alter) => {
                self.alter_table(alter).map(|()| statement.tag().to_owned())
            }
        }
    }

    /// Runs a statement that was put together from the catalog's texts. The positions of its errors refer to that text.
    fn run_generated(&self, text: &str) -> Result<()> {
        self.with_generated_text(text, |ddl| ddl.run_text())
    }

    /// Does work on such a text, which is in the default styles.
    fn with_generated_text<T>(
        &self,
        text: &str,
        work: impl FnOnce(&Ddl<'_>) -> Result<T>,
    ) -> Result<T> {
        let (mut settings, mut context) = (Settings::clone(self.settings), self.context.clone());
        context.styles = Styles::default();
        Arc::make_mut(&mut settings.path).styles = context.styles;
        let ddl = Ddl {
            text,
            settings: &Arc::new(settings),
            context: &context,
            ..*self
        };
        work(&ddl)
    }

    /// Parses and runs its text.
    fn run_text(&self) -> Result<()> {
        match aurora_sql_syntax::parse(self.text)? {
            Parsed::Sql(tree) => self.run(&tree).map(drop),
            Parsed::Table(statement) => self.run_table(&statement, Arguments::NONE).map(drop),
            Parsed::Object(statement) => self.run_object(&statement).map(drop),
            _ => Err(Error::unsupported("this statement")),
        }
    }

    fn begin(&self, writes: bool) -> Result<()> {
        if writes {
            self.db().cluster().or_sql()?.check_writable().or_sql()?;
        }
        self.step(|engine, txn| {
            engine.begin_statement(txn);
            Attempt::Ok(())
        })
    }

    fn path(&self) -> &'a SearchPath {
        &self.settings.path
    }

    /// Runs a step of the engine in the transaction.
    fn step<T>(&self, step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>) -> Result<T> {
        self.txn.step(self.waiter, step).or_sql()
    }

    fn altering(&self, table: Arc<SqlTable>) -> alter::Alteration<'a> {
        alter::Alteration { ddl: *self, table }
    }

    fn directory(&self) -> Result<Directory> {
        Directory::new(&self.catalog()?, self.settings)
    }

    /// The directory in which to look for dependents.
    fn directory_of_all_sessions(&self) -> Result<Directory> {
        Directory::of_all_sessions(&self.catalog()?, self.settings)
    }

    fn inventory(&self) -> Result<Arc<Inventory>> {
        Inventory::of(&self.catalog()?, self.path())
    }

    /// Binds something with the names that the session sees now.
    fn binding<T>(&self, bind: impl FnOnce(&Namespace<'_>) -> Result<T>) -> Result<T> {
        self.binding_for(true, bind)
    }

    /// The same for a text that may not be stored. Only then can it read the tables of the embedding program.
    fn binding_for<T>(
        &self,
        is_stored: bool,
        bind: impl FnOnce(&Namespace<'_>) -> Result<T>,
    ) -> Result<T> {
        let catalog = self.catalog()?;
        let mut names = Namespace::new(&catalog, self.path())?;
        names.context = Some(self.context);
        (names.host_tables, names.is_stored) = (self.host_tables(), is_stored);
        bind(&names)
    }

    /// The tables of the embedding program, unless the statement is that of a routine or of a MySQL source.
    fn host_tables(&self) -> Option<&'a HostTables> {
        let is_own = routine_depth() == 0 && self.settings.mysql.logged.is_none();
        let all = self.settings.activities.as_ref().filter(|_| is_own)?;
        Some(&all.host_functions.tables)
    }

    /// Refuses the name of such a table, so that the statement does not reach a stored one that it hides.
    fn check_not_host_table(&self, parts: &[String]) -> Result<()> {
        let visible = self.host_tables().filter(|_| !self.path().is_remote.0);
        let found = visible.and_then(|all| all.find(parts));
        found.map_or(Ok(()), |table| Err(table.only_for_queries()))
    }

    /// The same for a query that is run and not stored, so it may call the functions of the embedding program.
    fn binding_once<T>(&self, bind: impl FnOnce(&Namespace<'_>) -> Result<T>) -> Result<T> {
        let catalog = self.catalog()?;
        let mut names = Namespace::new(&catalog, self.path())?;
        names.host_functions = self
            .settings
            .activities
            .as_ref()
            .map(|of| &*of.host_functions);
        names.host_tables = self.host_tables();
        bind(&names)
    }

    /// The text that a table stores for an expression on its rows.
    fn stored_text(&self, table: &constraints::Target<'_>, expr: &ast::Expr) -> Result<String> {
        let marked = self.binding(|names| {
            aurora_sql_binder::marked_on_row(names, expr, table.name, table.columns)
        })?;
        let text = table.text_of(marked.as_ref().unwrap_or(expr));
        self.share_routines(&text)?;
        self.mark_types(table, expr, self.mark_configurations(text)?)
    }

    /// Binds a check, an index expression or a conversion. The slot of a column is its position.
    fn bind_on_row(
        &self,
        expr: &ast::Expr,
        table: &str,
        columns: &[SqlColumn],
        is_condition: bool,
    ) -> Result<(Expr, usize)> {
        self.binding(|names| {
            bind_on_row((self.text, Some(names)), expr, table, columns, is_condition)
        })
    }

    /// Lets `work` compute expressions without tables, which may use sequences.
    fn evaluating<'e, T>(
        &self,
        slots: usize,
        work: impl FnOnce(&mut Evaluate<'_, 'e>) -> Result<T>,
    ) -> Result<T> {
        evaluating(
            slots,
            self.context,
            Some((self.txn, self.settings, self.waiter.0)),
            work,
        )
    }

    fn annotate(
        &self,
        table: &str,
        subject: Subject,
        label: &str,
        text: Option<String>,
    ) -> Result<()> {
        self.change(
            table,
            SchemaChange::Annotate(subject, label.to_owned(), text),
        )
    }

    fn annotate_column(
        &self,
        table: &Table,
        position: usize,
        label: &str,
        text: Option<String>,
    ) -> Result<()> {
        self.annotate(&table.name, column_subject(table, position), label, text)
    }

    fn annotate_member(
        &self,
        table: &str,
        member: &str,
        label: &str,
        text: Option<String>,
    ) -> Result<()> {
        self.annotate(table, Subject::Member(member.to_owned()), label, text)
    }

    fn set_default_expression(&self, table: &str, column: &str, to: String) -> Result<()> {
        let name = column.to_owned();
        self.apply_alter(table, Alter::SetDefaultExpression { name, to })
    }

    fn apply_alter(&self, table: &str, alter: Alter) -> Result<()> {
        self.change(table, SchemaChange::Alter(alter))
    }

    /// Raises the volume's feature level. Call it before you store something that earlier releases would misread.
    pub fn allow_format_10(&self) -> Result<()> {
        self.edit().allow_format_10().or_sql()
    }

    /// The same for routines, triggers, policies and partitions.
    pub fn allow_format_13(&self) -> Result<()> {
        self.edit().allow_format_13().or_sql()
    }

    /// The same for search types and indexes, and for MySQL's collations, zero dates and stored programs.
    pub fn allow_format_14(&self) -> Result<()> {
        self.edit().allow_format_14().or_sql()
    }

    /// The same for MySQL's accounts with a host, and the stored expressions that were introduced with them.
    pub fn allow_format_16(&self) -> Result<()> {
        self.edit().allow_format_16().or_sql()
    }

    /// The same for bound definitions, and for all else that level 17 has added.
    pub fn allow_format_17(&self) -> Result<()> {
        self.edit().allow_format_17().or_sql()
    }

    fn db(&self) -> &'a Database {
        self.txn.database()
    }

    fn edit(&self) -> SchemaEditor<'a, Via<'a>> {
        self.txn.schema(self.waiter)
    }

    fn change(&self, table: &str, change: SchemaChange) -> Result<()> {
        match self.change_key_parts(table, &change)? {
            true => self.edit().change(table, &change).or_sql(),
            false => Ok(()),
        }
    }

    fn catalog(&self) -> Result<EngineCatalog<'a, Via<'a>>> {
        Ok(EngineCatalog {
            states: self.states,
            ..EngineCatalog::of(self.txn, self.waiter)?
        })
    }

    /// Locks a name for schema changes, and returns the table that has it.
    fn try_lock(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        self.exclude_readers(name)?;
        match self.edit().lock(name) {
            // No table can have this name.
            Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(
                aurora_engine::EngineError::TableName { .. },
            ))) => Ok(None),
            locked => locked.or_sql().and_then(|_| self.catalog()?.table(name)),
        }
    }

    /// Locks a table that must exist, and returns its newest definition.
    fn lock(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.try_lock(name)?.ok_or_else(|| self.no_table(name))
    }

    /// A table that must exist, without a lock.
    fn table(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.catalog()?
            .table(name)?
            .ok_or_else(|| self.no_table(name))
    }

    fn no_table(&self, stored: &str) -> Error {
        let name = FullName::of_stored(stored);
        match self
            .objects()
            .ok()
            .as_ref()
            .and_then(|objects| objects.named(&name))
        {
            Some(object) => Error::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is a {}, not a table", name.name, object.kind()),
            ),
            None => no_relation(&name.name),
        }
    }

    fn tables(&self) -> Result<Vec<Arc<Table>>> {
        let tables = self.edit().tables().or_sql()?;
        count_catalog_work(tables.len());
        Ok(tables)
    }

    /// Locks those of the tables that name an OID which `is_wanted` selects, and returns them as they are then.
    fn lock_mentioning(
        &self,
        oid: u32,
        is_wanted: impl Fn(&Table) -> bool,
    ) -> Result<Vec<Arc<Table>>> {
        self.lock_found(|| {
            let mut tables = self.inventory()?.tables_mentioning(oid);
            tables.retain(|table| is_wanted(table));
            Ok(tables)
        })
    }

    /// The same for all tables that `is_wanted` selects.
    fn lock_all(&self, is_wanted: impl Fn(&Table) -> bool) -> Result<Vec<Arc<Table>>> {
        self.lock_found(|| {
            let mut tables = self.tables()?;
            tables.retain(|table| is_wanted(table));
            Ok(tables)
        })
    }

    /// The same for the tables of a schema. The empty schema stands for the whole database.
    fn lock_within(&self, database: &str, schema: &str) -> Result<Vec<Arc<Table>>> {
        self.lock_found(|| Ok(self.inventory()?.tables_within(database, schema)))
    }

    /// The same for the tables that a search finds.
    fn lock_found(&self, find: impl Fn() -> Result<Vec<Arc<Table>>>) -> Result<Vec<Arc<Table>>> {
        let mut locked = Vec::new();
        loop {
            let tables = find()?;
            let new: Vec<String> = tables
                .iter()
                .map(|table| table.name.clone())
                .filter(|name| !locked.contains(name))
                .collect();
            if new.is_empty() {
                return Ok(tables);
            }
            new.iter()
                .try_for_each(|name| self.try_lock(name).map(drop))?;
            locked.extend(new);
        }
    }
}

/// A syntax error for the first clause that is present. The parser reads these for the sake of other dialects.
fn reject(clauses: &[(bool, &str)]) -> Result<()> {
    match clauses.iter().find(|(is_present, _)| *is_present) {
        Some((_, clause)) => Err(Error::new(
            SqlState::SYNTAX_ERROR,
            format!("syntax error: {clause} is not a part of PostgreSQL's dialect"),
        )),
        None => Ok(()),
    }
}
