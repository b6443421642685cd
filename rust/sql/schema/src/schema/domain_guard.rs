//! Tests the values that the Python API writes against the constraints of a domain.
//!
//! A table has most of them as hidden checks. It lacks those that its stored rows may violate: a check that is
//! `NOT VALID`, or that depends on the time or on other tables.

use std::sync::Arc;

use aurora_datum::{Body, Context, Result, Type};
use aurora_engine::{Table, UNCHECKED_DOMAIN};
use aurora_page::Value;
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_binder::{Namespace, bind_domain_guard};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{EngineCatalog, FullName, SqlColumn, is_domain_check};
use aurora_sql_execute::evaluating;
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::with_large_stack;
use aurora_sql_system::settings::Settings;

use super::Ddl;

/// The constraints of a column's domain.
pub struct DomainGuard {
    column: SqlColumn,
    /// The test and its number of slots, unless it needs the catalog or a session.
    bound: Option<(Expr, usize)>,
}

/// The number of constraints on a type, its elements and its fields.
fn rule_count(ty: Type) -> usize {
    match ty.scalar().as_domain() {
        Some(domain) => {
            usize::from(domain.not_null) + domain.checks.len() + rule_count(domain.base)
        }
        None => {
            let fields = ty.scalar().fields().unwrap_or_default();
            fields.iter().map(|field| rule_count(field.ty)).sum()
        }
    }
}

fn needs_session(part: &Expr) -> bool {
    match &part.kind {
        ExprKind::Call(function, _) => matches!(function.body, Body::External(_)),
        kind => matches!(kind, ExprKind::Routine(..) | ExprKind::Setting(_)),
    }
}

/// The column, unless the table's checks cover all constraints of its type.
fn unchecked_column(table: &Table, position: usize) -> Option<SqlColumn> {
    table.declaration(position)?;
    let column = SqlColumn::of(table, position).ok()?;
    let checks = table.checks.iter().filter(|check| {
        is_domain_check(&check.name) && check.condition.columns().contains(&position)
    });
    (checks.count() < rule_count(column.declared().0)).then_some(column)
}

/// Whether a column lacks the annotation [`UNCHECKED_DOMAIN`] although it needs it, or the reverse.
pub(super) fn has_wrong_mark(table: &Table, position: usize) -> bool {
    let id = table.schema.columns()[position].id;
    table.definition.has_unchecked_domain(id) != unchecked_column(table, position).is_some()
}

impl Ddl<'_> {
    /// Tells the engine which columns of a table the action of a foreign key cannot assign without SQL.
    pub(super) fn mark_unchecked_domains(&self, table: &str) -> Result<()> {
        let table = self.table(table)?.table().clone();
        for position in (0..table.schema.columns().len()).filter(|at| has_wrong_mark(&table, *at)) {
            let mark = unchecked_column(&table, position).map(|_| String::new());
            self.annotate_column(&table, position, UNCHECKED_DOMAIN, mark)?;
        }
        Ok(())
    }
}

impl DomainGuard {
    /// `None` if the table's checks cover all constraints of the column's type.
    pub fn of(table: &Table, position: usize) -> Option<DomainGuard> {
        let column = unchecked_column(table, position)?;
        let bound = with_large_stack(|| bind_domain_guard(None, &column)).ok();
        let bound = bound.filter(|(test, _)| !test.contains(&needs_session));
        Some(DomainGuard { column, bound })
    }

    /// Fails if a value for the column of `table` violates one. The time zone is UTC.
    pub fn test(&self, db: &Database, table: &Table, value: &Value, host: &dyn Host) -> Result<()> {
        let row = [self.column.to_datum(value.as_ref())?];
        let now_us = db.cluster().or_sql()?.now_us();
        let context = Context {
            transaction_us: now_us,
            statement_us: now_us,
            ..Context::default()
        };
        if let Some((test, slots)) = &self.bound {
            return evaluating(*slots, &context, None, |evaluate| evaluate(test, &row)).map(drop);
        }
        // A view takes no locks, so it cannot wait for the caller's own transaction.
        let view = Transaction::view(db.clone(), Via(host), None, None);
        let view = Arc::new(view.or_sql()?.0);
        let database = FullName::of_stored(&table.name).database;
        let settings = Arc::new(Settings::in_database(&database));
        let catalog = EngineCatalog::of(&view, Via(host))?;
        let (test, slots) = &with_large_stack(|| {
            let names = Namespace::new(&catalog, &settings.path)?;
            bind_domain_guard(Some(&names), &self.column)
        })?;
        let within = Some((&view, &settings, host));
        evaluating(*slots, &context, within, |evaluate| evaluate(test, &row)).map(drop)
    }
}
