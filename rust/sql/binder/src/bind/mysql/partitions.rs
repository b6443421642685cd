//! `PARTITION (...)` after the name of a table, which is a condition on its rows.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::mysql::partitions::{Partitioning, with_names_of};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::mysql::parse_expr;
use sqlparser::ast::TableFactor;

use super::fault;
use crate::bind::Binder;
use crate::bind::from::Source;
use crate::bind::scope::{Clause, Scope};

/// An item of FROM without the clause, and the names in that.
pub(super) fn without_selection(factor: &TableFactor) -> (TableFactor, Vec<String>) {
    let mut factor = factor.clone();
    let names = match &mut factor {
        TableFactor::Table { partitions, .. } => {
            partitions.drain(..).map(|name| name.value).collect()
        }
        _ => Vec::new(),
    };
    (factor, names)
}

impl Binder<'_> {
    /// Returns `None` for an item without the clause.
    pub(in crate::bind) fn selected_partitions(
        &mut self,
        factor: &TableFactor,
    ) -> Result<Option<Source>> {
        if !matches!(factor, TableFactor::Table { partitions, .. } if !partitions.is_empty()) {
            return Ok(None);
        }
        let (factor, names) = without_selection(factor);
        let Source { plan, scope } = self.factor(&factor)?;
        Ok(Some(Source {
            plan: plan.filtered(Vec::from_iter(self.in_partitions(scope.clone(), &names)?)),
            scope,
        }))
    }

    /// Whether a row of the only table in a scope is in one of some partitions. `None` if none is named.
    pub(super) fn in_partitions(&mut self, scope: Scope, names: &[String]) -> Result<Option<Expr>> {
        if names.is_empty() {
            return Ok(None);
        }
        let table = scope.relations[0]
            .table
            .as_ref()
            .map(|(table, _)| table.table());
        let Some((table, partitioning)) =
            table.and_then(|table| Some((table, Partitioning::of(table)?)))
        else {
            return fault(
                SqlState::WRONG_OBJECT_TYPE,
                1747,
                "PARTITION () clause on non partitioned table",
            );
        };
        let tree = parse_expr(&with_names_of(
            table,
            &partitioning.selection(table, names)?,
        ))?;
        // A variable of a stored program must not hide a column here.
        let variables = self.variables.take();
        let condition = self.seeing(scope, |binder| {
            binder.condition(Clause::Plain("PARTITION"), &tree)
        });
        self.variables = variables;
        condition.map(Some).map_err(Error::without_position)
    }
}
