//! CREATE TABLE ... SELECT, and the columns that stand for the result of a query.

use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use aurora_sql_binder::{bind_filling, bind_query};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{
    Collation, IntSize, LobSize, MySqlType, column_to_extend, mysql_name,
};
use aurora_sql_catalog::{ColumnDefault, SqlTable, Use, hashed_oid};
use aurora_sql_execute::Execution;
use aurora_sql_plan::{FieldType, OutputColumn, Statement};
use aurora_sql_syntax::mysql::ddl::Action;
use aurora_sql_syntax::{Parsed, mysql, refuse};

use super::columns::Column;
use super::design::Design;
use super::fault;
use crate::schema::{Arguments, Ddl};

fn computed_type(result: &OutputColumn) -> MySqlType {
    let field = result.mysql_field();
    let int = |size| MySqlType::Int {
        size,
        unsigned: field.is_unsigned,
    };
    match (field.ty, result.modifier) {
        (FieldType::Null, _) => MySqlType::Varbinary(0),
        (FieldType::Tiny | FieldType::Short | FieldType::Int24 | FieldType::Long, _) => {
            int(IntSize::Int)
        }
        (FieldType::LongLong | FieldType::Bit, _) => int(IntSize::Big),
        (FieldType::Year, _) => MySqlType::Year,
        // The engine has a native form for 38 digits, and foreign keys need that. A variable's 30 decimals would leave
        // only 8 of them before the point.
        (FieldType::Decimal, Modifier::None) => MySqlType::Decimal {
            precision: if field.decimals < 30 { 38 } else { 65 },
            scale: field.decimals.min(30),
            unsigned: false,
        },
        (FieldType::Time, _) => MySqlType::Time(field.decimals.min(6)),
        (FieldType::DateTime | FieldType::Timestamp, _) => {
            MySqlType::DateTime(field.decimals.min(6))
        }
        _ if result.ty == Type::Bytea
            || field.collation == Collation::BINARY && result.ty == Type::Text =>
        {
            MySqlType::Blob(LobSize::Long)
        }
        _ => MySqlType::of(result.ty, result.modifier),
    }
}

/// The columns of a query's result. One that repeats a column of a table has its definition.
pub(super) fn result_columns(statement: &Statement) -> Result<Vec<Column>> {
    let column = |result: &OutputColumn| {
        let base = result.base.and_then(|base| {
            let is_it = |table: &&SqlTable| hashed_oid(table.table(), "table", "") == base.relation;
            let table = statement.tables.iter().map(|table| &**table).find(is_it)?;
            let mut visible = table.columns.iter().filter(|column| !column.hidden);
            visible.nth(usize::from(base.number).checked_sub(1)?)
        });
        let Some(base) = base else {
            return Column::new(
                &result.name,
                computed_type(result),
                result.mysql_field().collation,
            );
        };
        let mut column = Column::new(&result.name, base.mysql_type(), base.collation().current())?;
        column.declare(|of| of.digits = base.digits());
        if base.is_extended() {
            column.extend();
        }
        column.sql.nullable = !result.mysql_field().is_not_null;
        if let (ColumnDefault::Value(_), true) = (&base.default, base.ty == column.sql.ty) {
            column.sql.default = base.default.clone();
        }
        Ok(column)
    };
    statement.columns.iter().flatten().map(column).collect()
}

impl Ddl<'_> {
    /// Binds the query of a schema change. An error's position would be in the wrong text.
    pub(super) fn bind_mysql_query(&self, text: &str) -> Result<(Statement, Vec<Use>)> {
        let bound = mysql::parse_query(text)
            .and_then(|query| self.binding(|names| bind_query(text, &query, names)));
        bound.map_err(Error::without_position)
    }

    /// Returns the number of rows.
    pub(super) fn create_filled(
        &self,
        mut design: Design,
        actions: &[Action],
        query: &str,
        variables: &Arguments<'_>,
    ) -> Result<u64> {
        if self.logged().is_some() {
            let message =
                "the source has logged a query instead of its rows; set binlog_format=ROW there";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let statement = mysql::parse_query_with_variables(query)
            .map(sqlparser::ast::Statement::Query)
            .and_then(|tree| {
                self.bind_locked(|| {
                    self.binding_for(false, |names| variables.bind(query, &tree, names))
                })
            })
            .map_err(Error::without_position)?;
        refuse(&[(statement.writes, "locking rows in this statement's query")])?;
        let mut names = Vec::new();
        // The columns that only the definition has come first.
        self.edit_design(&mut design, actions, |design| {
            for mut column in result_columns(&statement)? {
                if column.name().is_empty() || column.name().chars().count() > 64 {
                    return fault(
                        1166,
                        format!(
                            "Incorrect column name '{}'; give it another with AS",
                            column.name()
                        ),
                    );
                }
                let name = mysql_name(column.name());
                let declared = design
                    .named(column.name())
                    .filter(|_| !names.contains(&name))
                    .cloned();
                match declared {
                    Some(declared) => {
                        design.columns.retain(|other| other.id != declared.id);
                        column = declared;
                    }
                    None => column.id = design.new_id()?,
                }
                names.push(name);
                design.columns.push(column);
            }
            Ok(())
        })?;
        let (database, table) = (
            mysql_name(&design.name.database),
            mysql_name(&design.name.name),
        );
        let created = design.name.clone();
        self.create_from(design)?;
        let text = format!(
            "INSERT INTO {database}.{table} ({}) {query}",
            names.join(", ")
        );
        let Parsed::Sql(tree) = mysql::parse(&text).map_err(Error::without_position)? else {
            return Ok(0);
        };
        let fill = || {
            let mut insert = self
                .binding_for(false, |names| {
                    bind_filling(
                        &text,
                        &tree,
                        names,
                        created.clone(),
                        variables.names,
                        variables.types,
                    )
                })
                .map_err(Error::without_position)?;
            self.optimize(&mut insert)?;
            let values = (variables.values)(&insert.parameters)?;
            let mut execution =
                Execution::start(self.inputs(insert.into(), values), self.waiter.0)?;
            execution.fetch(self.waiter.0, usize::MAX, &mut Vec::new())?;
            Ok(execution.changed_rows())
        };
        let checkpoint = self.settings.checkpoint();
        loop {
            let savepoint = self.txn.savepoint(self.waiter, None).or_sql()?;
            let count: Result<u64> = fill();
            self.txn
                .leave_savepoint(self.waiter, savepoint, count.is_err())
                .or_sql()?;
            match count.as_ref().err().and_then(column_to_extend) {
                Some((table, column)) => self.extend_column(table, column)?,
                None => return count,
            }
            self.settings.return_to(checkpoint.as_ref());
        }
    }
}
