//! COPY from and to files and clients. The number of rows is not limited by a transaction's size.

mod binary;
mod ends;
mod format;
mod options;

use std::io::{self, BufRead};

use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Result, SqlState, Type, apply_modifier, decode_text,
};
use aurora_engine::{LockMode, LockWaiting, Txn};
use aurora_page::{DataType, Value};
use aurora_session::{Engine, Waiter};
use sqlparser::ast::{self, CopySource};

use super::Ddl;
use crate::bind::bind_default;
use crate::catalog::{ColumnDefault, SqlColumn, SqlTable};
use crate::error::{OrSql, fail};
use crate::execute::stored_value;
use crate::plan::Expr;
use crate::syntax::{self, Parsed, parse_expr};
use binary::Tuples;
use ends::End;
use format::{BAD_FORMAT, NullRule, Record, Records, io_error};
use options::Options;

/// Rows between two checks for an interrupt.
const CHECK_ROWS: u64 = 256;

/// Where the values of a column come from.
enum Source {
    Field(usize),
    Default(Expr),
    Number,
}

/// Reads records in either kind of format.
enum Reader<'a> {
    Text(Records<'a, &'a mut dyn BufRead>),
    /// With the number of the last row.
    Binary(Tuples<'a>, u64),
}

impl<'a> Reader<'a> {
    fn new(input: &'a mut dyn BufRead, path: &'a str, options: &'a Options) -> Result<Reader<'a>> {
        Ok(match options.is_binary {
            true => Reader::Binary(Tuples::new(input, path)?, 0),
            false => Reader::Text(Records {
                format: &options.format,
                input,
                path,
                line: 0,
            }),
        })
    }

    fn next(&mut self, rules: &[NullRule], record: &mut Record) -> Result<bool> {
        match self {
            Reader::Text(records) => records.next(rules, record),
            Reader::Binary(tuples, row) => {
                *row += 1;
                tuples.next(record)
            }
        }
    }

    fn line(&self) -> u64 {
        match self {
            Reader::Text(records) => records.line,
            Reader::Binary(_, row) => *row,
        }
    }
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
        let end = End::of(target, self.client)?;
        match source {
            CopySource::Query(query) => self.copy_to(query, end, &options),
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
                        .copy_to(&query, end, &options),
                        _ => unreachable!("the text is a query"),
                    },
                    _ => unreachable!("the text is a query"),
                }
            }
            CopySource::Table {
                table_name: name,
                columns,
            } => {
                // A client sends its rows only once, so nobody may replace the table meanwhile, not even another COPY.
                let name = self.table_name(name)?;
                let hold = |engine: &Engine, txn: &mut Txn| {
                    engine.lock_table(txn, &name, LockMode::Write, LockWaiting::Wait)
                };
                if self.settings.bulk_copy {
                    self.txn.step(self.waiter, hold).or_sql()?;
                    self.check_copy(tree)?;
                }
                let table = self.table(&name)?;
                let copied = self.copy_from(&table, columns, end, &options);
                (self.db()).return_surplus_numbers(self.waiter, table.table().id);
                copied
            }
        }
    }

    fn copy_to(&self, query: &ast::Query, end: End<'_>, options: &Options) -> Result<u64> {
        let statement = self.plan_query(query)?;
        let columns = statement.columns.clone().unwrap_or_default();
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        let quoted = chosen(&options.force_quote, &names)?;
        let rows = self.start_query(statement)?;
        let (mut output, mut record) = (end.output(names.len(), options.is_binary)?, Vec::new());
        if options.is_binary {
            // Clients expect it in the message of the first row.
            record.extend(binary::HEADER);
        } else if options.has_header {
            options.format.write(
                names.into_iter().map(|name| (Some(name), false)),
                &mut record,
            );
            output.write(&mut record)?;
        }
        let count = self.each_row(rows, |row| {
            if options.is_binary {
                binary::write(row, &columns, self.context, &mut record)?;
            } else {
                let fields = row.iter().map(|datum| datum.to_text(self.context));
                options
                    .format
                    .write(fields.zip(quoted.iter().copied()), &mut record);
            }
            output.write(&mut record)
        })?;
        if options.is_binary {
            record.extend(binary::TRAILER);
            output.write(&mut record)?;
        }
        output.finish().map(|()| count)
    }

    fn copy_from(
        &self,
        table: &SqlTable,
        listed: &[ast::Ident],
        end: End<'_>,
        options: &Options,
    ) -> Result<u64> {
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
        let (mut input, path) = (
            end.input(self.waiter, names.len(), options.is_binary)?,
            end.name(),
        );
        let mut records = Reader::new(&mut *input, path, options)?;
        let (mut rows, mut count) = (self.edit().append(table.table().clone()), 0);
        rows.set_bulk_numbers(self.settings.bulk_numbers);
        let read = self.evaluating(slots, |evaluate| {
            let mut record = Record::default();
            if options.has_header {
                records.next(&[], &mut record)?;
            }
            while records.next(&rules, &mut record)? {
                if record.fields.len() != names.len() {
                    return fail(
                        BAD_FORMAT,
                        format!(
                            "expected {}, got {}",
                            aurora_runtime::plural(names.len(), "field"),
                            record.fields.len()
                        ),
                    );
                }
                // One check of the encoding serves all fields.
                let text = (!options.is_binary)
                    .then(|| decode_text(&record.bytes).ok())
                    .flatten();
                let mut row = Vec::with_capacity(sources.len());
                for (position, source) in sources.iter().enumerate() {
                    let column = &table.columns[position];
                    row.push(match source {
                        Source::Field(field) => {
                            let text = text.and_then(|text| record.field_in(text, *field));
                            match text.and_then(|text| plain_value(text, column, self.context)) {
                                Some(value) => value,
                                None => {
                                    let datum = self.read_field(
                                        record.field(*field),
                                        column,
                                        options.is_binary,
                                    )?;
                                    stored_value(table, position, &datum)?
                                }
                            }
                        }
                        Source::Default(expr) => {
                            stored_value(table, position, &evaluate(expr, &[])?)?
                        }
                        Source::Number => Value::Null,
                    });
                }
                rows.push(row).or_sql()?;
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
                format!("{path}, line {}: {error}", records.line()),
            ),
        })?;
        if let End::Client(_) = end {
            // The client may still give up after an end marker.
            io::copy(&mut input, &mut io::sink()).map_err(|error| io_error(error, path))?;
        }
        self.settings
            .count(table.table(), crate::client::Event::Insert, count);
        let written = match self.is_alone && self.settings.bulk_copy {
            true => rows.finish_before_commit(),
            false => rows.finish(),
        };
        written.or_sql().map(|()| count)
    }

    fn read_field(
        &self,
        field: Option<&[u8]>,
        column: &SqlColumn,
        is_binary: bool,
    ) -> Result<Datum> {
        let value = match field {
            None => return Ok(Datum::Null),
            Some(bytes) if is_binary => Datum::from_binary(self.context, bytes, column.ty),
            Some(bytes) => {
                decode_text(bytes).and_then(|text| Datum::parse(self.context, text, column.ty))
            }
        };
        let value =
            value.and_then(|value| apply_modifier(value, column.modifier, Coercion::Assignment));
        value.map_err(|error| {
            Error::new(
                error.state(),
                format!("column \"{}\": {error}", column.name),
            )
        })
    }
}

/// The stored value of a field, if its column takes that without rounding or padding. Any other field, and any error, is
/// left to the general path.
#[inline]
fn plain_value(text: &str, column: &SqlColumn, context: &Context) -> Option<Value> {
    let is_exact = match (column.ty, column.stored, column.modifier) {
        (Type::Text | Type::Varchar, DataType::Text, modifier) => {
            let fits = !matches!(modifier, Modifier::Length(most) if text.len() > most as usize);
            return fits.then(|| Value::Text(text.to_owned()));
        }
        (Type::Char, DataType::Text, Modifier::Length(most)) => {
            // It is stored without its padding.
            let fits = text.len() <= most as usize;
            return fits.then(|| Value::Text(text.trim_end_matches(' ').to_owned()));
        }
        (Type::Timestamp | Type::TimestampTz, _, Modifier::None) => column.is_native(),
        (Type::Numeric, DataType::Decimal { precision, scale }, modifier) => {
            let (precision, scale) = (precision.into(), scale.into());
            modifier == Modifier::Numeric { precision, scale }
        }
        (ty, ..) => matches!(ty, Type::Int2 | Type::Int4 | Type::Int8 | Type::Date),
    };
    let datum = is_exact.then(|| Datum::parse(context, text, column.ty))?;
    crate::catalog::key_value(column.stored, &datum.ok()?)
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
