//! Tells where in its data a COPY has failed, and which option would probably help.

use aurora_datum::{Error, Field, Result, SqlState, truncated};
use aurora_engine::EngineError;
use aurora_runtime::{Error as ClusterError, plural};
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use aurora_sql_syntax::error::fail;

use super::format::{BAD_FORMAT, Record};
use super::options::Options;

pub(super) const SHOWN_BYTES_MAX: usize = 100;

/// The lines of the rows that were passed to the engine, which finds a violation only later.
#[derive(Default)]
pub(super) struct Lines {
    pub row_count: u64,
    /// A row and its line, wherever that is not the one after the previous row's.
    jumps: Vec<(u64, u64)>,
}

impl Lines {
    #[inline]
    pub fn add_row(&mut self, line: u64) {
        if self
            .jumps
            .last()
            .is_none_or(|last| line - last.1 != self.row_count - last.0)
        {
            self.jumps.push((self.row_count, line));
        }
        self.row_count += 1;
    }

    /// The line of the row that the engine blames, if it names one.
    pub fn blamed(&self, error: &Error) -> Option<u64> {
        let row = match cluster_cause(error)? {
            ClusterError::Engine(
                EngineError::LoadRow { row, .. } | EngineError::LoadDuplicate { row, .. },
            ) if *row < self.row_count => *row,
            // A load takes the table's own rows after the new ones.
            ClusterError::Engine(EngineError::LoadDuplicate { other, .. }) => (*other)?,
            _ => return None,
        };
        let (first, line) = self.jumps.iter().rfind(|jump| jump.0 <= row)?;
        Some(line + row - first)
    }
}

pub(super) fn at_line(error: Error, path: &str, table: &str, line: u64) -> Error {
    // The line replaces the position of the row.
    let error = match cluster_cause(&error) {
        Some(ClusterError::Engine(EngineError::LoadRow { source, .. })) => {
            Err::<(), _>(EngineError::clone(source))
                .or_sql()
                .err()
                .unwrap_or(error)
        }
        _ => error,
    };
    let field = error
        .field(Field::Context)
        .map(|field| format!(", {field}"));
    let context = format!("COPY {table}, line {line}{}", field.unwrap_or_default());
    error
        .within(format_args!("{path}, line {line}"))
        .with(Field::Context, context)
}

/// `text` is `None` in the binary format.
pub(super) fn in_field(error: Error, column: &str, text: Option<&str>) -> Error {
    let value = text.map(|text| format!(": \"{}\"", truncated(text, SHOWN_BYTES_MAX)));
    let hint = match (text.map(str::trim), error.state()) {
        (_, SqlState::CHARACTER_NOT_IN_REPERTOIRE) => {
            Some("convert the data to UTF-8, or add an option such as ENCODING 'WIN1252'")
        }
        (Some(text), _) if text.eq_ignore_ascii_case(column) => {
            Some("add HEADER if the first line names the columns")
        }
        (Some("" | "NULL" | "null" | "NA" | "N/A" | "n/a" | "\\N"), _) => {
            Some("if this stands for null, say so with NULL or FORCE_NULL")
        }
        (Some(_), SqlState::DATETIME_FIELD_OVERFLOW) => {
            Some("if the day comes first, SET DateStyle = 'DMY'")
        }
        _ => None,
    };
    let error = error.within(format_args!("column \"{column}\"")).with(
        Field::Context,
        format!("column {column}{}", value.unwrap_or_default()),
    );
    hint.into_iter().fold(error, Error::with_hint)
}

pub(super) fn wrong_width(record: &Record, names: &[String], options: &Options) -> Error {
    let (expected, got) = (names.len(), record.fields.len());
    let message = match names.get(got) {
        _ if options.is_binary => format!("row field count is {got}, expected {expected}"),
        Some(name) => format!("missing data for column \"{name}\""),
        None => "extra data after last expected column".to_owned(),
    };
    let error = Error::new(
        BAD_FORMAT,
        format!("expected {}, got {got}", plural(expected, "field")),
    )
    .with(Field::Message, message);
    let would_fit = |sign: u8| {
        sign != options.format.delimiter
            && memchr::memchr_iter(sign, &record.bytes).count() + 1 >= expected.max(2)
    };
    let others = [
        (b';', "';'"),
        (b'\t', "E'\\t'"),
        (b'|', "'|'"),
        (b',', "','"),
    ];
    match others.into_iter().find(|other| would_fit(other.0)) {
        _ if options.is_binary => error,
        Some((_, written)) => error.with_hint(format!("the data may need DELIMITER {written}")),
        None if got == 1 && record.bytes.trim_ascii().is_empty() => {
            error.with_hint("remove the empty line")
        }
        None => error,
    }
}

/// Checks the first record for `HEADER MATCH`.
pub(super) fn match_header(header: &Record, names: &[String], options: &Options) -> Result<()> {
    let (got, expected) = (header.fields.len(), names.len());
    if got != expected {
        let message =
            format!("wrong number of fields in header line: got {got}, expected {expected}");
        return Err(wrong_width(header, names, options).with(Field::Message, message));
    }
    for (at, name) in names.iter().enumerate() {
        let (got, number) = (
            String::from_utf8_lossy(header.field(at).unwrap_or_default()),
            at + 1,
        );
        if got != **name {
            let got = truncated(&got, SHOWN_BYTES_MAX);
            return fail(
                BAD_FORMAT,
                format!(
                    "column name mismatch in header line field {number}: got \"{got}\", expected \"{name}\""
                ),
            );
        }
    }
    Ok(())
}
