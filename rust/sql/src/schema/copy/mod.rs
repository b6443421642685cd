//! COPY from and to files. The number of rows is not limited by a transaction's size.

mod format;
mod options;

use std::fs::File;
use std::io::{BufReader, BufWriter, Write};

use aurora_datum::{Coercion, Datum, Error, Result, SqlState, apply_modifier};
use aurora_page::Value;
use aurora_session::Waiter;
use sqlparser::ast::{self, CopySource, CopyTarget};

use super::Ddl;
use crate::bind::bind_default;
use crate::catalog::{ColumnDefault, SqlColumn};
use crate::error::{OrSql, fail};
use crate::execute::stored_value;
use crate::plan::Expr;
use crate::syntax::{self, Parsed, parse_expr};
use format::{BAD_FORMAT, Field, Records, io_error};
use options::Options;

/// Rows between two checks for an interrupt.
const CHECK_ROWS: u64 = 256;

/// Where the values of a column come from.
enum Source {
    Field(usize),
    Default(Expr),
    Number,
}

impl Ddl<'_> {
    /// Returns the number of rows.
    pub(super) fn copy(&self, tree: &ast::Statement) -> Result<u64> {
        let ast::Statement::Copy {
            source,
            to,
            target,
            options,
            legacy_options,
            payload: _,
        } = tree
        else {
            unreachable!("the caller has matched it");
        };
        let options = Options::new(options, legacy_options, *to)?;
        let CopyTarget::File { filename } = target else {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("COPY with {target} is not supported; name a file"),
            );
        };
        match source {
            CopySource::Query(query) => self.copy_to(query, filename, &options),
            CopySource::Table {
                table_name: name,
                columns,
            } if *to => {
                self.positions(&self.table(&self.table_name(name)?)?.columns, columns)?;
                let listed: Vec<String> = columns.iter().map(ToString::to_string).collect();
                let text = format!(
                    "SELECT {} FROM {name}",
                    if listed.is_empty() {
                        "*".to_owned()
                    } else {
                        listed.join(", ")
                    }
                );
                match syntax::parse(&text)? {
                    Parsed::Sql(tree) => match *tree {
                        ast::Statement::Query(query) => Ddl {
                            text: &text,
                            ..*self
                        }
                        .copy_to(&query, filename, &options),
                        _ => unreachable!("the text is a query"),
                    },
                    _ => unreachable!("the text is a query"),
                }
            }
            CopySource::Table {
                table_name: name,
                columns,
            } => self.copy_from(&self.table_name(name)?, columns, filename, &options),
        }
    }

    fn copy_to(&self, query: &ast::Query, path: &str, options: &Options) -> Result<u64> {
        let statement = self.plan_query(query)?;
        let names: Vec<String> = statement
            .columns
            .iter()
            .flatten()
            .map(|column| column.name.clone())
            .collect();
        let quoted = chosen(&options.force_quote, &names)?;
        let mut file = BufWriter::new(File::create(path).map_err(|error| io_error(error, path))?);
        let mut record = Vec::new();
        let mut write = |fields: &mut dyn Iterator<Item = (Field, bool)>| {
            record.clear();
            options.format.write(fields, &mut record);
            file.write_all(&record)
                .map_err(|error| io_error(error, path))
        };
        if options.has_header {
            write(&mut names.into_iter().map(|name| (Some(name), false)))?;
        }
        let count = self.each_row(statement, |row| {
            write(
                &mut row
                    .iter()
                    .map(|datum| datum.to_text(self.context))
                    .zip(quoted.iter().copied()),
            )
        })?;
        file.flush()
            .map_err(|error| io_error(error, path))
            .map(|()| count)
    }

    fn copy_from(
        &self,
        name: &str,
        listed: &[ast::Ident],
        path: &str,
        options: &Options,
    ) -> Result<u64> {
        let table = self.table(name)?;
        let positions = match listed {
            [] => (0..table.columns.len())
                .filter(|position| !table.columns[*position].hidden)
                .collect(),
            listed => self.positions(&table.columns, listed)?,
        };
        let names: Vec<String> = positions
            .iter()
            .map(|position| table.columns[*position].name.clone())
            .collect();
        let counts_bare = chosen(&options.force_not_null, &names)?
            .into_iter()
            .map(|is_forced| !is_forced);
        let rules: Vec<_> = counts_bare
            .zip(chosen(&options.force_null, &names)?)
            .collect();
        let (mut sources, mut slots) = (Vec::new(), 0);
        for (position, column) in table.columns.iter().enumerate() {
            sources.push(
                match (
                    positions.iter().position(|listed| *listed == position),
                    &column.default,
                ) {
                    (Some(field), _) => Source::Field(field),
                    (None, ColumnDefault::Auto { .. }) => Source::Number,
                    (None, ColumnDefault::None) => Source::Default(Expr::null(column.ty)),
                    (None, ColumnDefault::Value(value)) => {
                        Source::Default(Expr::constant(value.clone(), column.ty))
                    }
                    (None, ColumnDefault::Expression(text)) => {
                        let (expr, needed) = bind_default(text, &parse_expr(text)?, column)?;
                        slots = needed.max(slots);
                        Source::Default(expr)
                    }
                },
            );
        }
        let input = BufReader::new(File::open(path).map_err(|error| io_error(error, path))?);
        let mut records = Records {
            format: &options.format,
            input,
            path,
            line: 0,
        };
        let (mut rows, mut count) = (self.edit().append(table.table().clone()), 0);
        let read = self.evaluating(slots, |evaluate| {
            if options.has_header {
                records.next(&[])?;
            }
            while let Some(fields) = records.next(&rules)? {
                if fields.len() != names.len() {
                    return fail(
                        BAD_FORMAT,
                        format!("expected {} fields, got {}", names.len(), fields.len()),
                    );
                }
                let row = sources
                    .iter()
                    .enumerate()
                    .map(|(position, source)| match source {
                        Source::Field(field) => stored_value(
                            &table,
                            position,
                            &self.read_field(&fields[*field], &table.columns[position])?,
                        ),
                        Source::Default(expr) => {
                            stored_value(&table, position, &evaluate(expr, &[])?)
                        }
                        Source::Number => Ok(Value::Null),
                    });
                rows.push(row.collect::<Result<_>>()?).or_sql()?;
                count += 1;
                if count % CHECK_ROWS == 0 {
                    self.waiter.check_interrupt().or_sql()?;
                }
            }
            Ok(())
        });
        // An error with a cause comes from the engine or the caller, and not from a line.
        read.map_err(|error| match std::error::Error::source(&error) {
            Some(_) => error,
            None => Error::new(
                error.state(),
                format!("{path}, line {}: {error}", records.line),
            ),
        })?;
        rows.finish().or_sql().map(|()| count)
    }

    fn read_field(&self, field: &Field, column: &SqlColumn) -> Result<Datum> {
        let Some(text) = field else {
            return Ok(Datum::Null);
        };
        let value = Datum::parse(self.context, text, column.ty)
            .and_then(|value| apply_modifier(value, column.modifier, Coercion::Assignment));
        value.map_err(|error| {
            Error::new(
                error.state(),
                format!("column \"{}\": {error}", column.name),
            )
        })
    }
}

/// For each column, whether an option lists it.
fn chosen(listed: &[String], names: &[String]) -> Result<Vec<bool>> {
    match listed.iter().find(|name| !names.contains(name)) {
        Some(name) => fail(
            SqlState::UNDEFINED_COLUMN,
            format!("column \"{name}\" is not among those that are copied"),
        ),
        None => Ok(names.iter().map(|name| listed.contains(name)).collect()),
    }
}
