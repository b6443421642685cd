//! CREATE TABLE AS. The number of rows is not limited by a transaction's size.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Instant;

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_engine::Annotations;
use aurora_page::Value;
use aurora_sql_binder::{Namespace, ParameterNames, bind, bind_embedded};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{SqlColumn, internal_name};
use aurora_sql_execute::{Execution, Explain, Explained, Inputs, explain};
use aurora_sql_plan::Statement;
use aurora_sql_planner::{Record, SampleCache, Statistics, Values, optimize};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::refuse;
use aurora_sql_syntax::tables::{CreateTable, TableSource};
use sqlparser::ast;

use super::Ddl;
use super::create::{check_width, spec_of_columns};
use super::names::check_new_column;

/// The parameters of a statement's query, and whether it is explained.
#[derive(Clone, Copy)]
pub struct Arguments<'a> {
    /// Their types, as far as the caller has declared them.
    pub types: &'a [Type],
    /// Set if the first ones are the variables of a routine.
    pub names: Option<&'a Arc<ParameterNames>>,
    /// Gives their values, in the types that the query has determined.
    pub values: &'a dyn Fn(&[Type]) -> Result<Vec<Datum>>,
    /// The options of an EXPLAIN, and the place for its rows.
    pub explain: Option<(Explain, &'a Cell<Vec<String>>)>,
}

impl Arguments<'static> {
    pub const NONE: Self = Arguments {
        types: &[],
        names: None,
        values: &|_| Ok(Vec::new()),
        explain: None,
    };
}

impl Arguments<'_> {
    pub(super) fn bind(
        &self,
        text: &str,
        query: &ast::Statement,
        names: &Namespace<'_>,
    ) -> Result<Statement> {
        match self.names {
            Some(variables) => bind_embedded(text, query, names, variables, self.types),
            None => bind(text, query, names, self.types),
        }
    }
}

/// A row of a query as a table without a key stores it. The row id comes last, and is null until it is numbered.
pub(super) fn stored_row(columns: &[SqlColumn], row: &[Datum]) -> Result<Vec<Value>> {
    let values = columns
        .iter()
        .zip(row)
        .map(|(column, datum)| column.to_value(datum));
    values.chain([Ok(Value::Null)]).collect()
}

impl Ddl<'_> {
    /// Returns the number of rows, if it has run the query.
    pub(super) fn create_table_as(
        &self,
        name: &str,
        source: &TableSource,
        arguments: Arguments<'_>,
        annotations: Annotations,
    ) -> Result<Option<u64>> {
        let mut statement =
            self.bind_locked(|| self.bind_with_fixed_types(&source.query, arguments))?;
        let parameters = (arguments.values)(&statement.parameters)?;
        let results = statement.columns.clone().unwrap_or_default();
        if source.names.len() > results.len() {
            return syntax_error("CREATE TABLE AS names more columns than its query has");
        }
        check_width(results.len())?;
        let mut columns = Vec::new();
        for (position, result) in results.into_iter().enumerate() {
            let name = source.names.get(position).cloned().unwrap_or(result.name);
            check_new_column(&columns, &name)?;
            let collation = result.shape.collation.collation();
            collation.map_or(Ok(()), |of| self.use_collation(of))?;
            let (ty, modifier) = result.shape.declared(result.ty, result.modifier);
            if let Some(oid) = ty.defined_oid()
                && let Some(defined) = self.objects()?.get(oid)
            {
                self.share_type(defined)?;
            }
            columns.push(SqlColumn {
                collation,
                ..SqlColumn::new(name, ty, modifier)?
            });
        }
        let mut spec = spec_of_columns(&mut columns.clone(), Vec::new())?;
        spec.annotations = annotations;
        let mut table = self.edit().new_table(name, spec).or_sql()?;
        let mut count = None;
        let mut store = |row: &[Datum]| table.push(stored_row(&columns, row)?).or_sql();
        if let Some((mut options, rows)) = arguments.explain {
            options.analyze &= source.has_data;
            rows.set(self.explain_query(statement, parameters, options, &mut store)?);
        } else if source.has_data {
            self.optimize_for(&mut statement, &parameters, None)?;
            let inputs = self.inputs(Arc::new(statement), parameters);
            count = Some(Execution::start(inputs, self.waiter.0)?.each_row(self.waiter.0, store)?);
        }
        table.finish().or_sql()?;
        self.settings.count(
            self.table(name)?.table(),
            aurora_sql_system::client::Event::Insert,
            count.unwrap_or(0),
        );
        self.enforce_types(name).map(|()| count)
    }

    /// Runs EXPLAIN without ANALYZE, which creates and locks nothing.
    pub fn explain_table(
        &self,
        create: &CreateTable,
        arguments: Arguments<'_>,
        options: Explain,
    ) -> Result<Vec<String>> {
        let Some(source) = &create.source else {
            return Ok(Vec::new());
        };
        self.begin(false)?;
        let statement =
            self.binding_once(|names| arguments.bind(self.text, &source.query, names))?;
        let parameters = (arguments.values)(&statement.parameters)?;
        self.explain_query(statement, parameters, options, &mut |_| Ok(()))
    }

    fn explain_query(
        &self,
        statement: Statement,
        parameters: Vec<Datum>,
        options: Explain,
        take: &mut dyn FnMut(&[Datum]) -> Result<()>,
    ) -> Result<Vec<String>> {
        let held = aurora_memory::held();
        // The estimates are kept by address, so the plan must be in its final place.
        let (mut statement, mut record, began) =
            (Arc::new(statement), Record::default(), Instant::now());
        self.optimize_for(
            Arc::make_mut(&mut statement),
            &parameters,
            Some(&mut record),
        )?;
        let explained = Explained {
            options,
            estimates: record.estimates,
            planning: began.elapsed(),
            planning_bytes: aurora_memory::held().saturating_sub(held),
        };
        let inputs = Inputs {
            analyze: options.analyze,
            is_timed: options.timing,
            ..self.inputs(statement, parameters)
        };
        explain(inputs, &explained, self.waiter.0, Some(take))
    }

    /// Binds a query whose result's enums cannot change until the transaction ends.
    fn bind_with_fixed_types(
        &self,
        query: &ast::Statement,
        arguments: Arguments<'_>,
    ) -> Result<Statement> {
        let mut held = Vec::new();
        loop {
            let statement = self.binding_once(|names| arguments.bind(self.text, query, names))?;
            let enums = statement.columns.iter().flatten().filter_map(|column| {
                column
                    .shape
                    .declared(column.ty, column.modifier)
                    .0
                    .defined_oid()
            });
            let new: Vec<u32> = enums.filter(|oid| !held.contains(oid)).collect();
            if new.is_empty() {
                return Ok(statement);
            }
            new.iter()
                .try_for_each(|oid| self.share(&internal_name(*oid)))?;
            held.extend(new);
        }
    }

    /// Plans the query of COPY, which may be a data change.
    pub(super) fn plan_query(&self, query: &ast::Query) -> Result<Statement> {
        let tree = ast::Statement::Query(Box::new(query.clone()));
        let mut statement =
            self.bind_locked(|| self.binding_once(|names| bind(self.text, &tree, names, &[])))?;
        refuse(&[
            (
                statement.columns.is_none(),
                "COPY of a data change without RETURNING",
            ),
            (
                !statement.parameters.is_empty(),
                "a parameter in this statement",
            ),
        ])?;
        if statement.writes && self.settings.modes.read_only {
            return fail(
                SqlState::READ_ONLY_SQL_TRANSACTION,
                "cannot change or lock rows in a read-only transaction",
            );
        }
        self.optimize(&mut statement)?;
        Ok(statement)
    }

    pub(super) fn optimize(&self, statement: &mut Statement) -> Result<()> {
        self.optimize_for(statement, &[], None)
    }

    fn optimize_for(
        &self,
        statement: &mut Statement,
        parameters: &[Datum],
        record: Option<&mut Record>,
    ) -> Result<()> {
        let statistics = Statistics {
            db: Some(self.txn.database()),
            waiter: self.waiter,
            samples: &SampleCache::default(),
        };
        let values = Values {
            parameters: Some(parameters),
            context: self.context,
        };
        optimize(
            statement,
            statistics,
            values,
            self.path().access_paths,
            record,
        )
        .map(drop)
    }

    /// Starts a query, which checks its privileges.
    pub(super) fn start_query(&self, statement: Statement) -> Result<Execution> {
        Execution::start(self.inputs(Arc::new(statement), Vec::new()), self.waiter.0)
    }

    pub(super) fn inputs(&self, statement: Arc<Statement>, parameters: Vec<Datum>) -> Inputs {
        Inputs {
            statement,
            txn: Some(self.txn.clone()),
            parameters,
            context: self.context.clone(),
            settings: self.settings.clone(),
            analyze: false,
            is_timed: false,
        }
    }
}
