//! COPY from and to files and clients. The number of rows is not limited by a transaction's size.

mod binary;
mod ends;
mod faults;
mod format;
mod options;

use std::io::{self, BufRead};

use aurora_datum::{
    Coercion, Context, Datum, Modifier, Result, SqlState, Type, apply_modifier, decode_text,
};
use aurora_engine::{LockMode, LockWaiting, Txn};
use aurora_page::{DataType, Value};
use aurora_session::{Engine, Waiter};
use sqlparser::ast::{self, CopySource};

use super::{Ddl, ignoring_foreign_keys};
use crate::bind::{DomainRule, bind_default, bind_domain_rules};
use crate::catalog::{ColumnDefault, SqlColumn, SqlTable};
use crate::error::{OrSql, fail};
use crate::execute::stored_value;
use crate::plan::{Expr, ExprKind};
use crate::syntax::{self, Parsed, copy_clauses, parse_expr, refuse};
use binary::Tuples;
use ends::End;
use faults::Lines;
use format::{NullRule, Record, Records, io_error};
use options::{Header, Options};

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
            return fail(
                SqlState::SYNTAX_ERROR,
                "WHERE clause not allowed with COPY TO; copy a query",
            );
        }
        let options = Options::new(clauses.options, *to, self.context.styles.encoding)?;
        let end = End::of(target, self.client)?;
        match source {
            CopySource::Query(query) => self.copy_to(query, end, &options),
            CopySource::Table {
                table_name: name,
                columns,
            } if *to => {
                let table = self.table(&self.table_name(name)?)?;
                let positions = self.copied_columns(&table, columns)?.into_iter();
                let listed: Vec<String> = positions
                    .map(|at| aurora_datum::quoted(&table.columns[at].name))
                    .collect();
                let text = format!("SELECT {} FROM {name}", listed.join(", "));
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
                let copy =
                    || self.copy_from(&table, columns, end, &options, clauses.condition.as_ref());
                let copied = match self.settings.checks_foreign_keys() {
                    true => copy(),
                    false => ignoring_foreign_keys(self.txn, self.waiter, copy),
                };
                (self.db()).return_surplus_numbers(self.waiter, table.table().id);
                copied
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

    fn copy_to(&self, query: &ast::Query, end: End<'_>, options: &Options) -> Result<u64> {
        let statement = self.plan_query(query)?;
        let columns = statement.columns.clone().unwrap_or_default();
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        let quoted = options.chosen("force_quote", &names)?;
        let rows = self.start_query(statement)?;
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
        let count = self.each_row(rows, |row| {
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
        let (mut sources, mut slots) = (Vec::new(), 0);
        for (position, column) in table.columns.iter().enumerate() {
            sources.push(
                match (
                    positions.iter().position(|listed| *listed == position),
                    &column.effective_default(),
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
        let domains = domain_tests(table, &sources, &mut slots)?;
        let condition = condition
            .map(|tree| self.copy_condition(tree, table, &sources))
            .transpose()?;
        let slots = condition.as_ref().map_or(slots, |of| of.1.max(slots));
        let (mut input, path) = (
            end.input(self.waiter, names.len(), options.is_binary)?,
            end.name(),
        );
        let mut records = Reader::new(&mut *input, path, options)?;
        let (mut rows, mut lines, mut count) = (
            self.edit().append(table.table().clone()),
            Lines::default(),
            0,
        );
        rows.blame_rows();
        rows.set_bulk_numbers(self.settings.bulk_numbers);
        let read = self.evaluating(slots, |evaluate| {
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
                if record.fields.len() != names.len() {
                    return Err(faults::wrong_width(&record, &names, options));
                }
                if let Some((condition, _)) = &condition {
                    // A row that is left out need not satisfy the constraints.
                    let values =
                        sources
                            .iter()
                            .zip(&table.columns)
                            .map(|(source, column)| match source {
                                Source::Field(field) => {
                                    self.read_field(record.field(*field), column, options.is_binary)
                                }
                                Source::Default(expr) if !expr.is_volatile() => evaluate(expr, &[]),
                                _ => Ok(Datum::Null),
                            });
                    let values = values.collect::<Result<Vec<_>>>()?;
                    if !matches!(evaluate(condition, &values)?, Datum::Bool(true)) {
                        continue;
                    }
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
                for (position, test) in &domains {
                    evaluate(
                        test,
                        &[table.columns[*position].to_datum(row[*position].as_ref())?],
                    )?;
                }
                lines.add_row(records.line());
                rows.push(row).or_sql()?;
            }
            Ok(())
        });
        let last_line = records.line();
        let placed = |error, line: Option<u64>| match line {
            Some(line) => faults::at_line(error, path, table.short_name(), line),
            None => error,
        };
        // An error with a cause comes from the engine or the caller, and not from the last line.
        read.map_err(|error| {
            let line = match std::error::Error::source(&error) {
                Some(_) => lines.blamed(&error),
                None => Some(last_line),
            };
            placed(error, line)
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
        written.or_sql().map(|()| lines.row_count).map_err(|error| {
            let line = lines.blamed(&error);
            placed(error, line)
        })
    }

    /// Binds the condition after WHERE. Returns it with the number of its slots.
    fn copy_condition(
        &self,
        tree: &ast::Expr,
        table: &SqlTable,
        sources: &[Source],
    ) -> Result<(Expr, usize)> {
        let (condition, slots) = self.bind_on_row(tree, table.name(), &table.columns, true)?;
        let is_computed_later = |slot: usize| match sources.get(slot) {
            None | Some(Source::Field(_)) => false,
            Some(Source::Default(expr)) => {
                expr.is_volatile() || table.columns[slot].generation.is_some()
            }
            Some(_) => true,
        };
        let reads_one = condition
            .contains(&|part| matches!(part.kind, ExprKind::Slot(slot) if is_computed_later(slot)));
        refuse(&[(reads_one, "a condition of COPY on a generated value")])?;
        Ok((condition, slots))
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
            let text = field
                .filter(|_| !is_binary)
                .and_then(|bytes| decode_text(bytes).ok());
            faults::in_field(error, &column.name, text)
        })
    }
}

/// The columns whose domains have constraints, each with an expression that fails if slot 0 violates one.
fn domain_tests(
    table: &SqlTable,
    sources: &[Source],
    slots: &mut usize,
) -> Result<Vec<(usize, Expr)>> {
    let mut tests = Vec::new();
    for (position, column) in table.columns.iter().enumerate() {
        if column.declared().0.is_constrained()
            && matches!(sources[position], Source::Field(_) | Source::Default(_))
            && column.generation.is_none()
        {
            *slots += 1;
            tests.push((
                position,
                DomainRule::guard(bind_domain_rules(column, 0, slots)?, Expr::boolean(true))?,
            ));
        }
    }
    Ok(tests)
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
