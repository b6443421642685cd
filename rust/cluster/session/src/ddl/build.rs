//! Online builds: an index is filled, or a constraint is validated, while other transactions write.
//!
//! A build calls `progress` with the number of rows read so far. An error from `progress` or an
//! interrupt abandons the build.

use std::sync::Arc;

use aurora_engine::{
    ConstraintBuild, Index, IndexBuild, IndexOn, IndexSpec, NewConstraint, SchemaChange, Table,
    TableRef,
};
use aurora_page::Schema;
use aurora_scan::expr::{ColumnName, Expr};

use crate::database::Database;
use crate::ddl::alter::column_position;
use crate::ddl::calls;
use crate::error::{Error, Result};
use crate::step::Waiter;
use crate::table::handle::TableHandle;

/// Steps of an index build between two progress reports.
const INDEX_REPORT_STEPS: usize = 16;
/// Steps of a constraint's validation between two progress reports.
const CONSTRAINT_REPORT_STEPS: usize = 64;

/// The index of a table with this name, whether or not it is ready.
pub fn index_named(table: &Table, name: &str) -> Result<Arc<Index>> {
    let found = table.indexes.iter().find(|index| index.name() == name);
    found
        .cloned()
        .ok_or_else(|| Error::unknown_index(&table.name, name))
}

/// Checks an index's parts against its table. A part is an expression and whether it descends.
pub fn index_spec(
    table: &str,
    schema: &Schema,
    name: &str,
    parts: Vec<(Expr, bool)>,
    unique: bool,
) -> Result<IndexSpec> {
    let bind = |(expr, descending)| {
        let on = match expr {
            Expr::Column(ColumnName::Name(column)) => {
                IndexOn::Column(column_position(table, schema, &column)?)
            }
            expr => {
                let bound = expr.bind(schema);
                bound.map_err(|error| Error::expression(format!("index {name}: {expr}"), error))?;
                IndexOn::Expr(expr)
            }
        };
        Ok((on, descending))
    };
    Ok(IndexSpec {
        name: name.to_owned(),
        parts: parts.into_iter().map(bind).collect::<Result<_>>()?,
        unique,
        ..IndexSpec::default()
    })
}

impl Database {
    /// [`index_named`] in the newest definition.
    pub fn find_index(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
        name: &str,
    ) -> Result<Arc<Index>> {
        index_named(&*self.latest_definition(waiter, table)?, name)
    }

    /// Builds an index. With `exist_ok`, returns an equal index that is ready instead.
    ///
    /// `table` must be the newest definition. A failure leaves no index behind, unless the outcome
    /// of the final commit is unknown.
    pub fn create_index(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
        spec: &IndexSpec,
        exist_ok: bool,
        progress: impl FnMut(u64) -> Result<()>,
    ) -> Result<Arc<Index>> {
        let of = self.writable(table)?;
        if let Some(member) = self.cluster()?.member() {
            let call = calls::CreateIndex {
                table: TableRef::of(of),
                spec: spec.clone(),
                exist_ok,
            };
            self.call_reporting(waiter, member, call, progress)?;
            return self.find_index(waiter, table, &spec.name);
        }
        if spec.needs_level_10() {
            self.allow_format_10(waiter)?;
        }
        if spec.needs_sql_format() {
            self.allow_declarations(waiter)?;
        }
        if exist_ok {
            let head = self.latest_definition(waiter, table)?;
            let mut indexes = head.indexes.iter();
            if let Some(index) =
                indexes.find(|index| index.is_ready() && index.matches_spec(of, spec))
            {
                return Ok(index.clone());
            }
        }
        let mut build = self.long_step(waiter, |engine, now_us| {
            engine.begin_index(of, spec, now_us)
        })?;
        match self.fill_index(waiter, &mut build, progress) {
            Ok(()) => self.find_index(waiter, table, &spec.name),
            Err(error @ Error::Cluster(aurora_runtime::Error::CommitUnknown { .. })) => Err(error),
            Err(error) => {
                // Report the original error. If the cleanup fails, the next open does it.
                let abandoned = self.long_step(waiter, |engine, now_us| {
                    engine.abandon_index(&build, now_us)
                });
                let _ = abandoned.and_then(|commit| self.confirm(waiter, commit));
                Err(error)
            }
        }
    }

    /// Waits until the vector indexes of a table have linked the rows that are committed now. Searches find those rows
    /// before that too, but more slowly.
    pub fn link_vectors(&self, waiter: impl Waiter, table: &str) -> Result<()> {
        self.call(
            waiter,
            calls::LinkVectors {
                table: table.into(),
            },
        )
    }

    fn fill_index(
        &self,
        waiter: impl Waiter,
        build: &mut IndexBuild,
        mut progress: impl FnMut(u64) -> Result<()>,
    ) -> Result<()> {
        for step in 1.. {
            waiter.check_interrupt()?;
            let state =
                self.long_step(waiter, |engine, now_us| engine.index_step(build, now_us))?;
            if state.done || step % INDEX_REPORT_STEPS == 0 {
                progress(state.rows)?;
            }
            if state.done {
                break;
            }
        }
        let (_, commit) =
            self.long_step(waiter, |engine, now_us| engine.finish_index(build, now_us))?;
        self.confirm(waiter, commit)
    }

    /// Validates a constraint against the existing rows and adds it.
    ///
    /// `table` must be the newest definition. A failure leaves no constraint behind, unless the
    /// outcome of the final commit is unknown.
    pub fn add_constraint(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
        rule: &NewConstraint,
        progress: impl FnMut(u64) -> Result<()>,
    ) -> Result<()> {
        let table = self.writable(table)?;
        if matches!(rule, NewConstraint::Reference(spec) if spec.parent_index.is_some()) {
            return self.change_with_locks(
                waiter,
                &table.name,
                &SchemaChange::AddConstraint(rule.clone()),
            );
        }
        if let Some(member) = self.cluster()?.member() {
            let (table, rule) = (TableRef::of(table), rule.clone());
            return self.call_reporting(
                waiter,
                member,
                calls::AddConstraint { table, rule },
                progress,
            );
        }
        if rule.needs_level_10() {
            self.allow_format_10(waiter)?;
        }
        if rule.needs_sql_format() {
            self.allow_declarations(waiter)?;
        }
        let mut build = self.long_step(waiter, |engine, _| {
            engine.begin_constraint_build(table, rule)
        })?;
        self.validate(waiter, &mut build, progress)
            .inspect_err(|_| {
                if let Ok(cluster) = self.cluster() {
                    cluster.engine().abandon_constraint_build(&build);
                }
            })
    }

    fn validate(
        &self,
        waiter: impl Waiter,
        build: &mut ConstraintBuild,
        mut progress: impl FnMut(u64) -> Result<()>,
    ) -> Result<()> {
        for step in 1.. {
            waiter.check_interrupt()?;
            let state = self.long_step(waiter, |engine, _| engine.constraint_build_step(build))?;
            if state.done || step % CONSTRAINT_REPORT_STEPS == 0 {
                progress(state.rows)?;
            }
            if state.done
                && let Some((_, commit)) = self.long_step(waiter, |engine, now_us| {
                    engine.finish_constraint_build(build, now_us)
                })?
            {
                return self.confirm(waiter, commit);
            }
        }
        Ok(())
    }

    /// The definition of a handle, if it belongs to this cluster and the cluster takes writes.
    pub(super) fn writable<'t>(&self, table: &'t TableHandle) -> Result<&'t Arc<Table>> {
        self.cluster()?.check_writable()?;
        table.check_owner(self)?;
        Ok(&table.table)
    }
}
