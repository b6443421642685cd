//! Runs `LOAD DATA LOCAL` as a series of inserts in one transaction, so conversions, triggers and privileges are theirs.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{Charset, mysql_name};
use aurora_sql_plan::{FieldType, MySqlField, OutputColumn};
use aurora_sql_syntax::mysql::{FieldTarget, LoadData};
use aurora_sql_system::client::Tally;

use super::records::{Field, Records};
use crate::session::planning::Command;
use crate::session::prepared::Prepared;
use crate::session::{Outcome, Parameter, Request, Session};

/// An insert ends when its text or its values have so many bytes. The text is short enough for the plan cache.
const TEXT_BYTES: usize = 4 << 10;
const VALUE_BYTES: usize = 1 << 20;

/// An expression, and the field that each of its parameters takes.
#[derive(Clone, Default)]
struct Template {
    text: String,
    fields: Vec<usize>,
}

impl Template {
    /// Appends another one in parentheses, converted to the type of its column if that changes how it is computed with.
    fn push(&mut self, inner: &Template, column: Option<MySqlField>) {
        use FieldType as F;
        let ty = column.and_then(|of| match of.ty {
            F::Tiny | F::Short | F::Int24 | F::Long | F::LongLong | F::Decimal => {
                Some(format!("DECIMAL(65,{})", of.decimals))
            }
            F::Float | F::Double => Some("DOUBLE".to_owned()),
            F::Date => Some("DATE".to_owned()),
            F::DateTime | F::Timestamp => Some(format!("DATETIME({})", of.decimals)),
            _ => None,
        });
        self.text += &match ty {
            Some(ty) => format!(" CAST({} AS {ty}) ", inner.text),
            None => format!(" ({}) ", inner.text),
        };
        self.fields.extend(&inner.fields);
    }
}

/// What a column gets if a line lacks its field. MySQL gives the zero of the type, and not the declared default.
fn missing_field(column: &OutputColumn, now: &str) -> Field {
    use FieldType as F;
    let field = column.mysql_field();
    let text = match field.ty {
        _ if column.origin.as_ref()?.declared?.is_null_if_missing => return None,
        F::Timestamp if field.is_not_null => now,
        F::Date | F::DateTime | F::Timestamp => "0000-00-00",
        F::Json => "null",
        F::Bit | F::String | F::VarString | F::Blob => "",
        // A YEAR reads a single zero as 2000.
        _ => "0000",
    };
    Some(text.into())
}

/// The statement that inserts lines of a file.
struct Insert {
    /// The text up to the first row.
    head: String,
    row: Template,
    /// For each field, whether it is passed as bytes even if it is valid UTF-8.
    is_raw: Vec<bool>,
    /// For each field, what stands for it in a line that is too short.
    missing: Vec<Field>,
}

impl Insert {
    fn new(load: &LoadData, columns: &[OutputColumn], charset: Charset, now: &str) -> Insert {
        let target_of = |column: &OutputColumn| FieldTarget::Column(column.name.to_lowercase());
        let column_of = |target: &FieldTarget| columns.iter().find(|of| target_of(of) == *target);
        let mut targets = load.targets.clone();
        if targets.is_empty() {
            targets.extend(columns.iter().map(target_of));
        }
        let missing = targets
            .iter()
            .map(|target| missing_field(column_of(target)?, now))
            .collect();
        let (mut values, mut is_raw) = (Vec::new(), Vec::new());
        for (at, target) in targets.into_iter().enumerate() {
            let column = column_of(&target);
            let is_bytes = column.is_some_and(|of| of.ty == Type::Bytea);
            let is_text = column.is_none_or(|of| of.mysql_field().is_text);
            let (text, takes_bytes) = match charset {
                Charset::Latin1 if !is_bytes => ("CONVERT(? USING latin1)", true),
                _ => ("?", is_bytes || is_text && charset == Charset::Binary),
            };
            is_raw.push(takes_bytes);
            values.push((
                target,
                Template {
                    text: text.to_owned(),
                    fields: vec![at],
                },
            ));
        }
        for (column, fragments) in &load.assignments {
            let (target, mut value) = (FieldTarget::Column(column.clone()), Template::default());
            for fragment in fragments {
                match values
                    .iter()
                    .rfind(|(known, _)| Some(known) == fragment.target.as_ref())
                {
                    Some((known, inner)) => {
                        value.push(inner, column_of(known).map(OutputColumn::mysql_field))
                    }
                    None => value.text += &fragment.text,
                }
            }
            values.retain(|(known, _)| *known != target);
            values.push((target, value));
        }
        let (mut names, mut texts, mut fields) = (Vec::new(), Vec::new(), Vec::new());
        for (target, value) in values {
            if let FieldTarget::Column(name) = target {
                names.push(mysql_name(&name));
                texts.push(value.text);
                fields.extend(value.fields);
            }
        }
        // A server cannot stop a client's transfer, so MySQL takes LOCAL for IGNORE.
        let verb = if load.replaces {
            "REPLACE"
        } else {
            "INSERT IGNORE"
        };
        Insert {
            head: format!("{verb} INTO {} ({}) VALUES ", load.table, names.join(",")),
            row: Template {
                text: format!("({})", texts.join(",")),
                fields,
            },
            is_raw,
            missing,
        }
    }

    fn parameter(&self, line: &[Field], at: usize) -> Parameter {
        let ty = if self.is_raw[at] {
            Type::Bytea
        } else {
            Type::Text
        };
        let Some(bytes) = line.get(at).unwrap_or(&self.missing[at]) else {
            return Parameter::null(ty);
        };
        match str::from_utf8(bytes) {
            Ok(text) if ty == Type::Text => Parameter::text(Datum::text(text)),
            _ => Parameter::from((Datum::Bytes(bytes.clone().into()), Type::Bytea)),
        }
    }
}

impl Session {
    pub(super) fn load_data(&mut self, request: Request<'_>, load: &LoadData) -> Result<Outcome> {
        let Some(files) = request.files else {
            let message = "Loading local data is disabled; enable it at the client, such as with --local-infile, and do not prepare the statement";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(3948));
        };
        let host = request.host;
        let now = self
            .evaluate_row(request, "SELECT NOW() LIMIT 1")?
            .remove(0)
            .to_text(&self.context()?);
        let insert = Insert::new(
            load,
            &self.columns_of(&load.table, host)?,
            self.file_charset(load, host)?,
            &now.unwrap_or_default(),
        );
        let is_alone = self.autocommit && !self.is_in_block();
        self.begin()?;
        let loaded = self.transaction(host).and_then(|(txn, _)| {
            let savepoint = (!is_alone)
                .then(|| txn.savepoint(Via(host), None))
                .transpose()
                .or_sql()?;
            let loaded = files.open(&load.file).and_then(|()| {
                self.insert_lines(load, &insert, Records::new(&load.format, files), host)
            });
            if let Some(savepoint) = savepoint {
                let left = txn.leave_savepoint(Via(host), savepoint, loaded.is_err());
                if let Err(error) = left.or_sql() {
                    // A part of the file may remain, so the transaction must not commit.
                    self.rollback();
                    return loaded.and(Err(error));
                }
            }
            loaded
        });
        match loaded {
            Ok(_) if is_alone => _ = self.commit(host)?,
            Err(_) if is_alone => self.rollback(),
            _ => {}
        }
        Ok(Outcome::command(format!("COPY {}", loaded?)))
    }

    /// It only plans a query, so the user needs no privilege to read the table.
    fn columns_of(&mut self, table: &str, host: &dyn Host) -> Result<Vec<OutputColumn>> {
        let plan = self.plan_of(Request::new(&format!("SELECT * FROM {table}"), &[], host))?;
        Ok(plan.columns().unwrap_or_default())
    }

    /// Whether the insert runs a trigger or a stored function.
    fn runs_program(&mut self, insert: &Insert, host: &dyn Host) -> Result<bool> {
        let text = insert.head.clone() + &insert.row.text;
        let own = Vec::from_iter(
            insert
                .row
                .fields
                .iter()
                .map(|at| insert.parameter(&[], *at)),
        );
        let all = self.with_variables(Request::new(&text, &own, host))?;
        let plan = self.plan_of(Request::new(&text, all.as_ref().unwrap_or(&own), host))?;
        Ok(plan.statement.needs.routines.is_some())
    }

    fn plan_of(&mut self, request: Request<'_>) -> Result<Arc<Prepared>> {
        let Command::Data(data) = self.admit(request)? else {
            return Err(Error::unsupported("this table name in LOAD DATA"));
        };
        self.source()
            .plan(request, data, None, &self.settings.path, &self.context()?)
    }

    fn file_charset(&self, load: &LoadData, host: &dyn Host) -> Result<Charset> {
        let Some(name) = load
            .charset
            .as_deref()
            .or(self.settings.mysql.file_charset.as_deref())
        else {
            return Ok(self
                .database
                .collation_of(host, &self.settings.path)?
                .charset());
        };
        Charset::named(name)
            .ok_or_else(|| Error::unsupported(format!("the character set {name}")).mysql(1115))
    }

    /// Returns the affected rows.
    fn insert_lines(
        &mut self,
        load: &LoadData,
        insert: &Insert,
        mut file: Records<'_>,
        host: &dyn Host,
    ) -> Result<u64> {
        for _ in 0..load.ignored_lines {
            if file.is_at_end()? {
                break;
            }
            file.skip_line()?;
        }
        let (width, mut records, mut affected) = (insert.is_raw.len(), 0_u64, 0_u64);
        let variable_at = |at: usize| match load.targets.get(at) {
            Some(FieldTarget::Variable(name)) => Some(name),
            _ => None,
        };
        // A program may read the variables, so each line is then inserted by itself.
        let has_variables = (0..width).any(|at| variable_at(at).is_some());
        let text_bytes = match has_variables && self.runs_program(insert, host)? {
            true => 1,
            false => TEXT_BYTES,
        };
        loop {
            let mut last_line = None;
            let (mut rows, mut parameters, mut bytes) = (Vec::new(), Vec::new(), 0);
            while rows.len() * insert.row.text.len() < text_bytes
                && bytes < VALUE_BYTES
                && let Some((line, has_more)) = file.next_line(width)?
            {
                records += 1;
                for _ in (line.len()..width).filter(|at| variable_at(*at).is_none()) {
                    self.misfit(
                        load,
                        1261,
                        format!("Row {records} doesn't contain data for all columns"),
                    )?;
                }
                if has_more {
                    self.misfit(
                        load,
                        1262,
                        format!("Row {records} was truncated; it has more fields than columns"),
                    )?;
                }
                bytes += line.iter().flatten().map(Vec::len).sum::<usize>();
                parameters.extend(
                    insert
                        .row
                        .fields
                        .iter()
                        .map(|at| insert.parameter(&line, *at)),
                );
                rows.push(insert.row.text.as_str());
                last_line = Some(line);
            }
            let Some(line) = last_line.take() else {
                break;
            };
            let collation = self.settings.path.collation.current();
            let field = |at| {
                Some((
                    variable_at(at)?,
                    (insert.parameter(&line, at).value, collation),
                ))
            };
            self.assign_user_variables((0..width).filter_map(field).collect())?;
            let text = insert.head.clone() + &rows.join(",");
            affected += self
                .fetch_mysql(Request::new(&text, &parameters, host))?
                .row_count()
                .unwrap_or(0);
        }
        self.settings.note_tally(Some(Tally::Loaded {
            records,
            deleted: affected.saturating_sub(records),
            skipped: records.saturating_sub(affected),
        }));
        Ok(affected)
    }

    /// Reports a line with the wrong number of fields.
    fn misfit(&self, load: &LoadData, number: u16, message: String) -> Result<()> {
        if load.replaces && self.settings.mysql.is_strict {
            return Err(Error::new(SqlState::DATA_EXCEPTION, message).mysql(number));
        }
        self.settings.warn(number, message);
        Ok(())
    }
}
