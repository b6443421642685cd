//! COPY from and to files and clients. The number of rows is not limited by a transaction's size.

mod binary;
mod ends;
mod faults;
mod format;
mod options;
mod rows;
mod skipped;

use std::cell::RefCell;
use std::io::{self, BufRead};

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy, Txn};
use aurora_session::{Engine, Waiter};
use aurora_sql_binder::bind;
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::{is_populated, refuse_materialized};
use aurora_sql_execute::{InsertRow, RowsWritten, insert_rows, with_row_if_readable};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{Parsed, copy_clauses};
use sqlparser::ast::{self, CopySource};

use super::{Ddl, ignoring_foreign_keys};
use binary::Tuples;
use ends::End;
use faults::Lines;
use format::{NullRule, Record, Records, io_error};
use options::{Header, Options};
pub use rows::value_of_text;
use skipped::Skipped;

/// Rows between two checks for an interrupt.
const CHECK_ROWS: u64 = 256;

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
                ending: None,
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
            source, to, target, ..
        } = tree
        else {
            unreachable!("the caller has matched it");
        };
        let clauses = copy_clauses(self.text)?;
        if *to && clauses.condition.is_some() {
            return syntax_error("WHERE clause not allowed with COPY TO; copy a query");
        }
        let options = Options::new(clauses.options, *to, self.context.styles.encoding)?;
        let end = || End::of(target, self.client);
        match source {
            CopySource::Query(query) => self.copy_to(query, None, end()?, &options),
            CopySource::Table {
                table_name: name,
                columns,
            } if *to => {
                let table = self.table(&self.table_name(name)?)?;
                if !is_populated(table.table()) {
                    let name = table.short_name();
                    let message =
                        format!("cannot copy from unpopulated materialized view \"{name}\"");
                    return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                        .with_hint("run REFRESH MATERIALIZED VIEW"));
                }
                if table.table().is_partitioned {
                    return fail(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!(
                            "cannot copy from partitioned table \"{}\"; use COPY (SELECT ...) TO",
                            table.short_name()
                        ),
                    );
                }
                let positions = self.copied_columns(&table, columns)?.into_iter();
                let listed: Vec<String> = positions
                    .map(|at| aurora_datum::quoted(&table.columns[at].name))
                    .collect();
                let text = format!("SELECT {} FROM {name}", listed.join(", "));
                match aurora_sql_syntax::parse(&text)? {
                    Parsed::Sql(tree) => match *tree {
                        ast::Statement::Query(query) => Ddl {
                            text: &text,
                            ..*self
                        }
                        .copy_to(
                            &query,
                            Some(table.name()),
                            end()?,
                            &options,
                        ),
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
                let (end, name) = (end()?, self.table_name(name)?);
                let hold = |engine: &Engine, txn: &mut Txn| {
                    engine.lock_table(txn, &name, LockMode::Write, LockWaitPolicy::Wait)
                };
                self.step(hold)?;
                self.check_copy(tree)?;
                let table = self.table(&name)?;
                refuse_materialized(table.table(), "copy to")?;
                self.hold_partitions(table.table())?;
                let copy =
                    || self.copy_from(&table, columns, end, &options, clauses.condition.as_ref());
                match self.settings.checks_foreign_keys() {
                    true => copy(),
                    false => ignoring_foreign_keys(self.txn, self.waiter, copy),
                }
            }
        }
    }

    /// The positions of the listed columns, or else of all that are not generated.
    fn copied_columns(&self, table: &SqlTable, listed: &[ast::Ident]) -> Result<Vec<usize>> {
        let columns = &table.columns;
        let is_generated = |at: &usize| columns[*at].generation.is_some();
        if listed.is_empty() {
            return Ok((0..columns.len())
                .filter(|at| !columns[*at].hidden && !is_generated(at))
                .collect());
        }
        let positions = self.positions(columns, listed)?;
        match positions.iter().copied().find(is_generated) {
            Some(at) => fail(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!(
                    "column \"{}\" is a generated column; leave it out of COPY",
                    columns[at].name
                ),
            ),
            None => Ok(positions),
        }
    }

    fn copy_to(
        &self,
        query: &ast::Query,
        table: Option<&str>,
        end: End<'_>,
        options: &Options,
    ) -> Result<u64> {
        let statement = self.plan_query(query)?;
        let columns = statement.columns.clone().unwrap_or_default();
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        let quoted = options.chosen("force_quote", &names)?;
        let mut rows = match statement.writes && !self.settings.checks_foreign_keys() {
            true => ignoring_foreign_keys(self.txn, self.waiter, || self.start_query(statement)),
            false => self.start_query(statement),
        }?;
        let (mut output, mut record) = (end.output(names.len(), options.is_binary)?, Vec::new());
        if options.is_binary {
            // Clients expect it in the message of the first row.
            record.extend(binary::HEADER);
        } else if options.header != Header::Absent {
            options.format.write(
                names.into_iter().map(|name| (Some(name), false)),
                &mut record,
            )?;
            output.write(&mut record)?;
        }
        let task = self.settings.begin_task("COPY TO", table);
        let count = rows.each_row(self.waiter.0, |row| {
            task.count_row();
            if options.is_binary {
                binary::write(row, &columns, self.context, &mut record)?;
            } else {
                let fields = row.iter().map(|datum| datum.to_text(self.context));
                options
                    .format
                    .write(fields.zip(quoted.iter().copied()), &mut record)?;
            }
            output.write(&mut record)
        })?;
        if options.is_binary {
            record.extend(binary::TRAILER);
            output.write(&mut record)?;
        }
        output.finish().map(|()| count)
    }

    /// Inserts rows as INSERT does, with triggers and into partitions. `clause` is its ON CONFLICT, or empty.
    pub fn insert_through_executor(
        &self,
        table: &SqlTable,
        clause: &str,
        supply: &mut dyn FnMut(&mut InsertRow<'_>) -> Result<()>,
    ) -> Result<RowsWritten> {
        // Supplied rows cannot be read again for a new plan, so any wait comes first.
        self.step(|engine, txn| {
            engine.lock_table(txn, table.name(), LockMode::Write, LockWaitPolicy::Wait)
        })?;
        self.hold_default_partition(table.table())?;
        let text = format!(
            "INSERT INTO {} DEFAULT VALUES {clause}",
            super::partitions::qualified(table.table())
        );
        let Parsed::Sql(tree) = aurora_sql_syntax::parse(&text)? else {
            unreachable!("the text is an insert");
        };
        let mut statement = self.binding(|names| bind(&text, &tree, names, &[]))?;
        self.optimize(&mut statement)?;
        insert_rows(
            self.inputs(statement.into(), Vec::new()),
            self.waiter.0,
            supply,
        )
    }

    fn copy_from(
        &self,
        table: &SqlTable,
        listed: &[ast::Ident],
        end: End<'_>,
        options: &Options,
        condition: Option<&ast::Expr>,
    ) -> Result<u64> {
        let positions = self.copied_columns(table, listed)?;
        let names: Vec<String> = positions
            .iter()
            .map(|position| table.columns[*position].name.clone())
            .collect();
        let counts_bare = options
            .chosen("force_not_null", &names)?
            .into_iter()
            .map(|is_forced| !is_forced);
        let rules: Vec<_> = counts_bare
            .zip(options.chosen("force_null", &names)?)
            .collect();
        let maker = self.row_maker(table, &positions, condition, options)?;
        let (mut input, path) = (
            end.input(self.waiter, names.len(), options.is_binary)?,
            end.name(),
        );
        let mut records = Reader::new(&mut *input, path, options)?;
        let (mut lines, mut count, is_direct) = (Lines::default(), 0, !maker.needs_executor);
        let task = self.settings.begin_task("COPY FROM", Some(table.name()));
        let mut rows = self.edit().append(table.table().clone());
        rows.blame_rows();
        rows.set_explicit_values(self.settings.explicit_values());
        let (rows, mut has_ended) = (RefCell::new(rows), false);
        let mut skipped = options.skipping.map(|rules| Skipped::new(self, rules));
        let mut read = |insert: &mut InsertRow<'_>| {
            self.evaluating(maker.slots, |evaluate| {
                let mut record = Record::default();
                if options.header != Header::Absent {
                    records.next(&[], &mut record)?;
                }
                if options.header == Header::Matching {
                    faults::match_header(&record, &names, options)?;
                }
                while records.next(&rules, &mut record)? {
                    count += 1;
                    if count % CHECK_ROWS == 0 {
                        self.waiter.check_interrupt().or_sql()?;
                    }
                    if let Some(skipped) = skipped
                        .as_mut()
                        .filter(|_| record.fields.len() <= names.len())
                        && let Some(field) = maker.bad_field(&record, evaluate)?
                    {
                        skipped.add(records.line(), &field)?;
                        if maker.spend_defaults(evaluate)? {
                            rows.borrow_mut().skip_number().or_sql()?;
                        }
                        continue;
                    }
                    if record.fields.len() != names.len() {
                        return Err(faults::wrong_width(&record, &names, options));
                    }
                    if maker.wants(&record, evaluate)? {
                        let row = match maker.row(&record, evaluate) {
                            Err(error) if error.field(Field::Column).is_some() => {
                                let row = maker.preview(&record, evaluate)?;
                                Err(with_row_if_readable(
                                    error,
                                    &self.authority()?,
                                    table,
                                    &row,
                                    self.context,
                                ))
                            }
                            row => row,
                        }?;
                        lines.add_row(records.line());
                        task.count_row();
                        insert(row, maker.takes_number(&record))?;
                    } else if maker.spend_defaults(evaluate)? {
                        rows.borrow_mut().skip_number().or_sql()?;
                    }
                }
                skipped.as_ref().map_or(Ok(()), Skipped::report)
            })
        };
        let read = match is_direct {
            true => read(&mut |row, _| rows.borrow_mut().push(row).or_sql()).map(|()| None),
            false => self
                .insert_through_executor(table, "", &mut |insert| {
                    read(insert).inspect(|()| has_ended = true)
                })
                .map(Some),
        };
        let rows = rows.into_inner();
        if let Some(number) = rows.last_number() {
            (self.settings).note_value(table.table().stable_id().0, number, true);
        }
        let last_line = (!has_ended).then(|| records.line());
        let placed = |error, line: Option<u64>| match line {
            Some(line) => faults::at_line(error, path, table.short_name(), line),
            None => error,
        };
        // An error with a cause comes from the engine or the caller, and not from the last line.
        let inserted = read.map_err(|error| {
            let line = match std::error::Error::source(&error) {
                Some(_) if is_direct => lines.blamed(&error),
                _ => last_line,
            };
            placed(error, line)
        })?;
        if let End::Client(_) = end {
            // The client may still give up after an end marker.
            io::copy(&mut input, &mut io::sink()).map_err(|error| io_error(error, path))?;
        }
        if let Some(written) = inserted {
            return Ok(written.count as u64);
        }
        self.settings.count(
            table.table(),
            aurora_sql_system::client::Event::Insert,
            lines.row_count,
        );
        let written = match self.is_alone {
            true => rows.finish_before_commit(),
            false => rows.finish(),
        };
        written.or_sql().map(|()| lines.row_count).map_err(|error| {
            let line = lines.blamed(&error);
            placed(error, line)
        })
    }
}
