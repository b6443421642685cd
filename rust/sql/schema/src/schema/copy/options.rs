//! The options of COPY.

use aurora_datum::{Context, Datum, Encoding, Error, Result, SqlState, Type};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{CopyArgument, refuse};

use super::format::Format;

const NAMES: &str = "format freeze delimiter null header quote escape force_quote force_not_null force_null encoding \
    default on_error reject_limit log_verbosity";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Header {
    Absent,
    Present,
    /// It must have the names of the columns.
    Matching,
}

/// Which of the rows that ON_ERROR skips get a notice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verbosity {
    Silent,
    /// Only their number does.
    Default,
    Verbose,
}

/// `ON_ERROR ignore`.
#[derive(Clone, Copy)]
pub(super) struct Skipping {
    /// The most rows that it may skip.
    pub limit: Option<u64>,
    pub verbosity: Verbosity,
}

pub(super) struct Options {
    pub format: Format,
    /// If set, `format` does not apply.
    pub is_binary: bool,
    pub header: Header,
    pub skipping: Option<Skipping>,
    given: Given,
}

struct Given(Vec<(String, CopyArgument)>);

fn invalid<T>(message: impl Into<String>) -> Result<T> {
    fail(SqlState::INVALID_PARAMETER_VALUE, message)
}

impl Given {
    fn get(&self, name: &str) -> Option<&CopyArgument> {
        self.0.iter().find(|of| of.0 == name).map(|of| &of.1)
    }

    fn has_any(&self, names: &str) -> bool {
        names.split(' ').any(|name| self.get(name).is_some())
    }

    fn text(&self, name: &str) -> Result<Option<&str>> {
        match self.get(name) {
            None => Ok(None),
            Some(CopyArgument::Text(text)) => Ok(Some(text)),
            Some(_) => syntax_error(format!("{name} requires a parameter")),
        }
    }

    fn switch(&self, name: &str) -> Result<bool> {
        if let Some(CopyArgument::None) = self.get(name) {
            return Ok(true);
        }
        match self.text(name)?.map(str::to_ascii_lowercase).as_deref() {
            Some("true" | "on" | "1") => Ok(true),
            Some("false" | "off" | "0") | None => Ok(false),
            _ => syntax_error(format!("{name} requires a Boolean value")),
        }
    }

    /// The meaning of an option's word.
    fn choice<T, const N: usize>(&self, name: &str, choices: [(&str, T); N]) -> Result<Option<T>> {
        let Some(given) = self.text(name)? else {
            return Ok(None);
        };
        match choices
            .into_iter()
            .find(|of| of.0.eq_ignore_ascii_case(given))
        {
            Some((_, meaning)) => Ok(Some(meaning)),
            None => invalid(format!(
                "COPY {} \"{given}\" not recognized",
                name.to_ascii_uppercase()
            )),
        }
    }

    fn skipping(&self) -> Result<Option<Skipping>> {
        let ignores = self.choice("on_error", [("stop", false), ("ignore", true)])? == Some(true);
        let levels = [
            ("silent", Verbosity::Silent),
            ("default", Verbosity::Default),
            ("verbose", Verbosity::Verbose),
        ];
        let verbosity = self
            .choice("log_verbosity", levels)?
            .unwrap_or(Verbosity::Default);
        let number = |text| Datum::parse(&Context::default(), text, Type::Int8);
        let limit = match self.text("reject_limit")?.map(number).transpose()? {
            Some(Datum::Int(limit @ ..=0)) => {
                return invalid(format!("REJECT_LIMIT ({limit}) must be greater than zero"));
            }
            Some(_) if !ignores => {
                return invalid("COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE");
            }
            Some(Datum::Int(limit)) => Some(limit.unsigned_abs()),
            _ => None,
        };
        Ok(ignores.then_some(Skipping { limit, verbosity }))
    }

    fn byte(&self, name: &str, default: u8) -> Result<u8> {
        match self.text(name)?.map(str::as_bytes) {
            None => Ok(default),
            Some(b"\n" | b"\r") => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "a line ending cannot be COPY's delimiter or quote",
            ),
            Some(&[byte]) => Ok(byte),
            Some(_) => {
                let message = format!("COPY {name} must be a single one-byte character");
                Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                    .with_hint("write a tab as E'\\t'"))
            }
        }
    }

    fn format(&self, is_csv: bool, encoding: Encoding) -> Result<Format> {
        let quote = self.byte("quote", b'"')?;
        let delimiter = self.byte("delimiter", if is_csv { b',' } else { b'\t' })?;
        let null = self
            .text("null")?
            .unwrap_or(if is_csv { "" } else { "\\N" });
        let is_ambiguous = match is_csv {
            true => delimiter == quote || null.as_bytes().contains(&quote),
            false => matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9'),
        };
        if is_ambiguous || null.contains([delimiter.into(), '\n', '\r']) {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "COPY's delimiter, quote and null marker could be mistaken for each other or for an escape; choose others",
            );
        }
        let default = self.text("default")?;
        if let Some(default) = default {
            if default.contains(['\n', '\r']) {
                return invalid("COPY's default marker cannot have a line ending");
            }
            let has = |byte: u8| default.as_bytes().contains(&byte);
            refuse(&[
                (
                    has(delimiter),
                    "a default marker that contains the delimiter",
                ),
                (
                    is_csv && has(quote),
                    "a default marker that contains the quote",
                ),
                (
                    default == null,
                    "a default marker that is also the null marker",
                ),
            ])?;
        }
        Ok(Format {
            delimiter,
            null: null.to_owned(),
            default: default.map(str::to_owned),
            csv: is_csv.then_some((quote, self.byte("escape", quote)?)),
            encoding: self
                .text("encoding")?
                .map_or(Ok(encoding), Encoding::named)?,
        })
    }
}

impl Options {
    /// `encoding` is that of the client.
    pub fn new(
        options: Vec<(String, CopyArgument)>,
        writes_file: bool,
        encoding: Encoding,
    ) -> Result<Options> {
        for (position, (name, _)) in options.iter().enumerate() {
            if !NAMES.split(' ').any(|known| known == name) {
                return syntax_error(format!("option \"{name}\" not recognized"));
            }
            if options[..position].iter().any(|other| other.0 == *name) {
                return syntax_error(format!("COPY option {name} is repeated"));
            }
        }
        let given = Given(options);
        // No row ever needs to be frozen.
        given.switch("freeze")?;
        let (is_csv, is_binary) =
            match &*given.text("format")?.unwrap_or("text").to_ascii_lowercase() {
                name @ ("text" | "csv" | "binary") => (name == "csv", name == "binary"),
                other => {
                    return fail(
                        SqlState::INVALID_PARAMETER_VALUE,
                        format!("COPY has no format \"{other}\"; use text, csv or binary"),
                    );
                }
            };
        let header = match given.get("header") {
            Some(CopyArgument::Text(word)) if word.eq_ignore_ascii_case("match") => {
                Header::Matching
            }
            _ if given.switch("header")? => Header::Present,
            _ => Header::Absent,
        };
        if is_binary && (header != Header::Absent || given.has_any("delimiter null default")) {
            return syntax_error(
                "COPY's binary format has no header, delimiter, null marker or default marker",
            );
        }
        let skipping = given.skipping()?;
        if is_binary && skipping.is_some() {
            return syntax_error("only ON_ERROR STOP is allowed in BINARY mode");
        }
        let is_for_other_direction = match writes_file {
            true => header == Header::Matching || given.has_any("default"),
            false => given.has_any("force_quote"),
        };
        refuse(&[
            (
                !is_csv && given.has_any("quote escape force_quote force_null force_not_null"),
                "this option outside of the CSV format",
            ),
            (
                is_for_other_direction,
                "this option in this direction of COPY",
            ),
        ])?;
        let mut for_reading = ["on_error", "force_null", "force_not_null"].into_iter();
        if let Some(name) = for_reading.find(|name| writes_file && given.has_any(name)) {
            return invalid(format!(
                "COPY {} cannot be used with COPY TO",
                name.to_ascii_uppercase()
            ));
        }
        Ok(Options {
            format: given.format(is_csv, encoding)?,
            is_binary,
            header,
            skipping,
            given,
        })
    }

    /// For each column, whether an option lists it.
    pub fn chosen(&self, option: &str, names: &[String]) -> Result<Vec<bool>> {
        let listed: &[String] = match self.given.get(option) {
            None => &[],
            Some(CopyArgument::Columns(listed)) => listed,
            Some(CopyArgument::AllColumns) => names,
            Some(_) => {
                return fail(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("argument to option \"{option}\" must be a list of column names"),
                );
            }
        };
        match listed.iter().find(|name| !names.contains(name)) {
            Some(name) => fail(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{name}\" is not among those that are copied"),
            ),
            None => Ok(names.iter().map(|name| listed.contains(name)).collect()),
        }
    }
}
