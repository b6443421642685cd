//! CREATE TABLE AS. The rows go through a bulk load, so their number is not limited by a transaction's size.

use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlState};
use aurora_engine::Table;
use aurora_page::{Value, encode_row};
use aurora_runtime::LoadOptions;
use aurora_session::{Transaction, Waiter};
use sqlparser::ast;

use super::create::{check_width, spec_of_columns};
use super::names::check_new_column;
use super::{Ddl, reject};
use crate::bind::bind_query;
use crate::catalog::SqlColumn;
use crate::error::{OrSql, fail};
use crate::execute::{Execution, Inputs};
use crate::optimize::optimize;
use crate::plan::Statement;
use crate::syntax::refuse;

const BATCH_ROWS: usize = 1024;

impl Ddl<'_> {
    pub(super) fn create_table_as(
        &self,
        name: &str,
        create: &ast::CreateTable,
        query: &ast::Query,
    ) -> Result<String> {
        let is_name =
            |def: &ast::ColumnDef| def.options.is_empty() && def.data_type.to_string() == "unknown";
        let has_definitions = !create.constraints.is_empty() || !create.columns.iter().all(is_name);
        reject(&[(has_definitions, "a type or a constraint in CREATE TABLE AS")])?;
        let mut statement = bind_query(self.text, query, &self.catalog(), &[])?;
        let results = statement.columns.clone().unwrap_or_default();
        refuse(&[
            (
                statement.writes,
                "locking or changing rows in CREATE TABLE AS",
            ),
            (
                !statement.parameters.is_empty(),
                "a parameter in CREATE TABLE AS",
            ),
            (results.is_empty(), "CREATE TABLE AS without columns"),
        ])?;
        if create.columns.len() > results.len() {
            return fail(
                SqlState::SYNTAX_ERROR,
                "CREATE TABLE AS names more columns than its query has".to_owned(),
            );
        }
        check_width(results.len())?;
        let mut columns = Vec::new();
        for (position, result) in results.into_iter().enumerate() {
            let name = create
                .columns
                .get(position)
                .map_or(Ok(result.name), |def| self.new_name(&def.name))?;
            check_new_column(&columns, &name)?;
            columns.push(SqlColumn::new(name, result.ty, result.modifier)?);
        }
        optimize(&mut statement, &self.catalog())?;
        let spec = spec_of_columns(columns.clone(), Vec::new())?;
        let table = self
            .db
            .create_table(self.waiter, name, &spec, false)
            .or_sql()?;
        if create.with_data.is_some_and(|with| !with.data) {
            return Ok("CREATE TABLE AS".to_owned());
        }
        let rows = self
            .fill(&table, &columns, statement)
            .inspect_err(|_| self.remove_table(&table))?;
        Ok(format!("SELECT {rows}"))
    }

    fn fill(&self, table: &Arc<Table>, columns: &[SqlColumn], statement: Statement) -> Result<u64> {
        let (view, _) = Transaction::view(self.db.clone(), self.waiter, None, None).or_sql()?;
        let view = Arc::new(view);
        let inputs = Inputs {
            statement: Arc::new(statement),
            txn: Some(view.clone()),
            parameters: Vec::new(),
            context: self.context.clone(),
            settings: self.settings.clone(),
            analyze: false,
        };
        let rows = Execution::start(inputs, self.waiter.0)
            .and_then(|execution| self.load(table, columns, execution));
        view.rollback(self.waiter);
        rows
    }

    fn load(
        &self,
        table: &Arc<Table>,
        columns: &[SqlColumn],
        mut execution: Execution,
    ) -> Result<u64> {
        let cluster = self.db.cluster().or_sql()?;
        let mut data = Vec::new();
        let mut fetched = execution.fetch(self.waiter.0, BATCH_ROWS, &mut data)?;
        if fetched == 0 {
            return Ok(0);
        }
        let mut load = self
            .waiter
            .block(|interrupt| cluster.load(table, LoadOptions::default(), interrupt))
            .or_sql()?;
        loop {
            let rows = data
                .chunks(columns.len())
                .map(|row| stored_row(columns, row));
            let rows = rows.collect::<Result<Vec<_>>>()?;
            let push = |interrupt: &dyn Fn() -> bool| {
                for mut row in rows {
                    load.number(&mut row, interrupt)?;
                    load.push(
                        &table.key_of(&row)?,
                        &encode_row(&table.schema, &row),
                        interrupt,
                    )?;
                }
                Ok(())
            };
            self.waiter.block(push).or_sql()?;
            if fetched < BATCH_ROWS {
                break;
            }
            data.clear();
            fetched = execution.fetch(self.waiter.0, BATCH_ROWS, &mut data)?;
        }
        let rows = load.rows();
        self.waiter
            .block(|interrupt| load.finish(&|_, _, _| false, interrupt))
            .or_sql()?;
        Ok(rows)
    }
}

/// The row id comes last, and is null until the load numbers it.
fn stored_row(columns: &[SqlColumn], row: &[Datum]) -> Result<Vec<Value>> {
    let values = columns
        .iter()
        .zip(row)
        .map(|(column, datum)| column.to_value(datum));
    values.chain([Ok(Value::Null)]).collect()
}
