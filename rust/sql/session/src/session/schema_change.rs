//! Runs the statements that have no plan: schema changes, COPY and the like.

use std::cell::Cell;
use std::sync::Arc;

use aurora_datum::{Context, Result, SqlState, interrupt};
use aurora_engine::Isolation;
use aurora_session::{Transaction, Via};
use aurora_sql_execute::{Timed, writing_in};
use aurora_sql_schema::{Arguments, Ddl};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::mysql::ddl::Statement as MySqlStatement;
use aurora_sql_syntax::tables::{Maintenance, TableAction, TableStatement, Tuning};
use aurora_sql_syntax::{
    Creation, FaultStatement, ObjectAction, ObjectKind, ObjectStatement, has_newer_expression,
    with_large_stack,
};
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::auditing::audit_change;
use super::database::{SqlDatabase, read_only};
use super::explain;
use super::notifications::take_requests;
use super::outcome::Outcome;
use super::request::{Request, Tree, command_name};
use super::retry::retrying_statement;

pub(super) enum SchemaChange {
    Fault(FaultStatement),
    Tree(Tree),
    Table(Tree<TableStatement>),
    Object(Box<ObjectStatement>),
    MySql(Box<MySqlStatement>),
}

impl SchemaChange {
    pub fn is_copy(&self) -> bool {
        matches!(self, SchemaChange::Tree(tree) if tree.with(|tree| matches!(tree, ast::Statement::Copy { .. })))
    }

    pub fn is_lock(&self) -> bool {
        matches!(self, SchemaChange::Tree(tree) if tree.with(|tree| matches!(tree, ast::Statement::Lock(_))))
    }

    fn copies_query(&self) -> bool {
        let has_query = |tree: &ast::Statement| {
            matches!(
                tree,
                ast::Statement::Copy {
                    source: ast::CopySource::Query(_),
                    ..
                }
            )
        };
        matches!(self, SchemaChange::Tree(tree) if tree.with(has_query))
    }

    /// Whether PostgreSQL or MySQL begins it with an exclusive lock, and its tables' readers could tell.
    fn excludes_readers(&self) -> bool {
        match self {
            SchemaChange::Fault(_) => false,
            // ALTER TABLE may take long, so it waits for the readers only at its end.
            SchemaChange::MySql(statement) => matches!(
                **statement,
                MySqlStatement::RenameTables(_)
                    | MySqlStatement::Truncate(_)
                    | MySqlStatement::Drop { .. }
                    | MySqlStatement::Program(_)
            ),
            SchemaChange::Tree(tree) => tree.with(|tree| {
                matches!(
                    tree,
                    ast::Statement::Truncate(_) | ast::Statement::CreateView(_)
                )
            }),
            SchemaChange::Table(tree) => tree.with(|tree| match tree {
                TableStatement::Alter(alter) => !alter.actions.iter().all(admits_readers),
                TableStatement::Refresh(refresh) => !refresh.is_concurrent,
                _ => false,
            }),
            SchemaChange::Object(statement) => match &**statement {
                ObjectStatement::Drop {
                    kind,
                    is_concurrent,
                    ..
                } => !is_concurrent && !matches!(kind, ObjectKind::Database | ObjectKind::Schema),
                ObjectStatement::Alter { kind, action, .. } => {
                    matches!(
                        kind,
                        ObjectKind::Table | ObjectKind::View | ObjectKind::MaterializedView
                    ) && !only_tunes(action)
                }
                ObjectStatement::Policy(_) => true,
                _ => false,
            },
        }
    }

    /// Its name, if it cannot be part of a transaction block.
    pub fn runs_alone(&self) -> Option<&'static str> {
        match self {
            SchemaChange::Fault(_) => Some("ALTER SYSTEM"),
            SchemaChange::Table(_) | SchemaChange::MySql(_) => None,
            SchemaChange::Tree(tree) => tree
                .with(
                    |tree| matches!(tree, ast::Statement::CreateIndex(index) if index.concurrently),
                )
                .then_some("CREATE INDEX CONCURRENTLY"),
            SchemaChange::Object(statement) => match **statement {
                ObjectStatement::Create {
                    what: Creation::Database(_),
                    ..
                } => Some("CREATE DATABASE"),
                ObjectStatement::Drop {
                    kind: ObjectKind::Database,
                    ..
                } => Some("DROP DATABASE"),
                ObjectStatement::Drop {
                    is_concurrent: true,
                    ..
                } => Some("DROP INDEX CONCURRENTLY"),
                ObjectStatement::Maintenance(Maintenance {
                    tag,
                    runs_alone: true,
                    ..
                }) => Some(tag),
                _ => None,
            },
        }
    }
}

/// Whether PostgreSQL lets queries go on during this action of ALTER TABLE.
fn admits_readers(action: &TableAction) -> bool {
    use ast::AlterTableOperation::{AddConstraint, ValidateConstraint};
    match action {
        TableAction::AttachPartition(..) | TableAction::SwitchTriggers { .. } => true,
        TableAction::DetachPartition { is_concurrent, .. } => *is_concurrent,
        TableAction::Parsed(action, _) => matches!(
            **action,
            ValidateConstraint { .. }
                | AddConstraint {
                    constraint: ast::TableConstraint::ForeignKey(_),
                    ..
                }
        ),
        TableAction::Object(action) => only_tunes(action),
        TableAction::DropExpression(..)
        | TableAction::SetExpression(..)
        | TableAction::AlterConstraint(..) => false,
    }
}

fn only_tunes(action: &ObjectAction) -> bool {
    use Tuning::{ClusterOn, Column, Parameters};
    matches!(
        action,
        ObjectAction::Tune(ClusterOn(_) | Column(..) | Parameters(_))
    )
}

impl SqlDatabase {
    /// Runs a schema change in a transaction of its own.
    pub(super) fn autocommit_schema(
        &self,
        request: Request<'_>,
        tree: &SchemaChange,
        settings: &Arc<Settings>,
    ) -> Result<Outcome> {
        let mut own = Settings::clone(settings);
        // The query of a COPY may change data, which it does at the session's level.
        if !tree.copies_query() {
            own.modes.isolation = Isolation::ReadCommitted;
        }
        let attempt = || {
            let (txn, context) = (
                self.begin(request.host, &own, own.modes.read_only)?,
                self.context(settings, None)?,
            );
            txn.note_single_statement();
            let outcome = change_schema(request, tree, (&txn, true), settings, &context);
            let (requests, outcome) = (take_requests(settings), outcome?);
            self.commit_with(&requests, &txn, settings, request.host)?;
            if let SchemaChange::Fault(statement) = tree {
                aurora_sql_schema::inject_fault(
                    txn.database(),
                    Via(request.host),
                    settings,
                    statement,
                )?;
            }
            Ok(outcome)
        };
        // A client sends the rows of a COPY only once.
        match request.client.is_some() && tree.is_copy() {
            true => attempt(),
            false => retrying_statement(request.host, &own, attempt),
        }
    }
}

pub(super) fn change_schema(
    request: Request<'_>,
    tree: &SchemaChange,
    (txn, is_alone): (&Arc<Transaction>, bool),
    settings: &Arc<Settings>,
    context: &Context,
) -> Result<Outcome> {
    let outcome = apply(request, tree, (txn, is_alone), settings, context);
    audit_change(request, tree, txn, settings, outcome)
}

fn apply(
    request: Request<'_>,
    tree: &SchemaChange,
    (txn, is_alone): (&Arc<Transaction>, bool),
    settings: &Arc<Settings>,
    context: &Context,
) -> Result<Outcome> {
    match tree {
        _ if !settings.modes.read_only && !txn.options.read_only => {}
        SchemaChange::Fault(_) => return Err(read_only("ALTER SYSTEM")),
        SchemaChange::Tree(tree) if tree.with(aurora_sql_schema::only_reads) => {}
        SchemaChange::Tree(tree) => return Err(read_only(&tree.with(command_name))),
        SchemaChange::Table(tree)
            if tree
                .with(explain::options_of)?
                .is_some_and(|of| !of.analyze) => {}
        SchemaChange::Table(tree) => return Err(read_only(tree.with(TableStatement::tag))),
        SchemaChange::Object(statement) => return Err(read_only(&statement.tag())),
        SchemaChange::MySql(statement) => return Err(read_only(statement.tag())),
    }
    if !is_alone && let Some(name) = tree.runs_alone() {
        let message = format!("{name} cannot run inside a transaction block");
        return fail(SqlState::ACTIVE_SQL_TRANSACTION, message);
    }
    let timed = Timed {
        lock_timeout: settings.table_lock_timeout(),
        ..Timed::starting(request.host, settings.statement_timeout)
    };
    let ddl = Ddl {
        txn,
        is_alone,
        waiter: Via(&timed),
        text: request.text,
        client: request.client,
        context,
        settings,
        excludes_readers: tree.excludes_readers()
            && settings.is_mysql() == matches!(tree, SchemaChange::MySql(_))
            && settings.mysql.logged.is_none(),
        states: None,
    };
    let run = |ddl: &Ddl<'_>| {
        let tag = match tree {
            SchemaChange::Fault(_) => ddl.permit_fault(),
            SchemaChange::Tree(tree) => tree.with(|tree| ddl.run(tree)),
            SchemaChange::Table(tree) => {
                return tree.with(|tree| change_table(ddl, request, tree));
            }
            SchemaChange::Object(statement) => with_large_stack(|| ddl.run_object(statement)),
            SchemaChange::MySql(statement) => {
                let values = |types: &[_]| request.values(types, context);
                let variables = Arguments {
                    names: request.names(),
                    values: &values,
                    types: &Vec::from_iter(request.types()),
                    explain: None,
                };
                with_large_stack(|| ddl.run_mysql(statement, &variables))
            }
        };
        tag.map(Outcome::command)
    };
    let outcome = writing_in(context, settings, || match tree.is_copy() {
        true => run(&ddl),
        false => ddl.isolated(|ddl| {
            let outcome = run(ddl)?;
            if !settings.is_mysql()
                && !ddl.txn.options.read_only
                && has_newer_expression(request.text)
            {
                ddl.allow_format_17()?;
            }
            Ok(outcome)
        }),
    });
    interrupt::confirm()
        .and(outcome)
        .map_err(|error| timed.explain(error))
}

/// Runs a statement on a table, or explains it.
fn change_table(ddl: &Ddl<'_>, request: Request<'_>, tree: &TableStatement) -> Result<Outcome> {
    let (options, rows) = (explain::options_of(tree)?, Cell::default());
    let arguments = Arguments {
        types: &Vec::from_iter(request.types()),
        names: request.names(),
        values: &|types| request.values(types, ddl.context),
        explain: options.map(|options| (options, &rows)),
    };
    let (TableStatement::Create(create), Some(options)) = (tree, options) else {
        return ddl.run_table(tree, arguments).map(Outcome::command);
    };
    let rows = match options.analyze {
        true => ddl.run_table(tree, arguments).map(|_| rows.take())?,
        false => ddl.explain_table(create, arguments, options)?,
    };
    Ok(explain::outcome(
        explain::column(options, request.dialect),
        rows,
    ))
}
