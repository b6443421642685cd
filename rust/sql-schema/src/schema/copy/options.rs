//! The options of COPY, in its present and its older syntax.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::ast::{
    self, CopyLegacyCsvOption as LegacyCsv, CopyLegacyOption as Legacy, CopyOption,
};

use super::format::Format;
use crate::error::fail;
use crate::syntax::{name_of, refuse};

pub(super) struct Options {
    pub format: Format,
    /// If set, `format` does not apply.
    pub is_binary: bool,
    pub has_header: bool,
    /// Names of columns.
    pub force_quote: Vec<String>,
    pub force_not_null: Vec<String>,
    pub force_null: Vec<String>,
}

fn modern(legacy: &Legacy) -> Result<Vec<CopyOption>> {
    let of_csv = |option: &LegacyCsv| match option.clone() {
        LegacyCsv::Header => CopyOption::Header(true),
        LegacyCsv::Quote(quote) => CopyOption::Quote(quote),
        LegacyCsv::Escape(escape) => CopyOption::Escape(escape),
        LegacyCsv::ForceQuote(columns) => CopyOption::ForceQuote(columns),
        LegacyCsv::ForceNotNull(columns) => CopyOption::ForceNotNull(columns),
    };
    Ok(match legacy {
        Legacy::Binary => vec![CopyOption::Format("binary".into())],
        Legacy::Header => vec![CopyOption::Header(true)],
        Legacy::Delimiter(delimiter) => vec![CopyOption::Delimiter(*delimiter)],
        Legacy::Null(null) => vec![CopyOption::Null(null.clone())],
        Legacy::Csv(options) => options
            .iter()
            .map(of_csv)
            .chain([CopyOption::Format("csv".into())])
            .collect(),
        other => {
            return fail(
                SqlState::SYNTAX_ERROR,
                format!("COPY has no option {other}"),
            );
        }
    })
}

fn byte(sign: Option<char>, default: u8) -> Result<u8> {
    match sign {
        None => Ok(default),
        Some('\n' | '\r') => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            "a line ending cannot be COPY's delimiter or quote",
        ),
        Some(sign) if sign.is_ascii() => Ok(sign as u8),
        Some(_) => Err(Error::unsupported(
            "a delimiter or quote of more than one byte",
        )),
    }
}

impl Options {
    pub fn new(options: &[CopyOption], legacy: &[Legacy], writes_file: bool) -> Result<Options> {
        let options = [
            options.to_vec(),
            legacy
                .iter()
                .map(modern)
                .collect::<Result<Vec<_>>>()?
                .concat(),
        ]
        .concat();
        let (mut is_csv, mut is_binary, mut has_header, mut null) = (false, false, false, None);
        let (mut delimiter, mut quote, mut escape) = (None, None, None);
        let (mut force_quote, mut force_not_null, mut force_null) = Default::default();
        let names = |columns: &[ast::Ident]| columns.iter().map(name_of).collect::<Vec<_>>();
        for (position, option) in options.iter().enumerate() {
            if options[..position]
                .iter()
                .any(|other| std::mem::discriminant(other) == std::mem::discriminant(option))
            {
                return fail(
                    SqlState::SYNTAX_ERROR,
                    format!("COPY option {option} is repeated"),
                );
            }
            match option {
                CopyOption::Format(name) => match name_of(name).as_str() {
                    "csv" => is_csv = true,
                    "text" => {}
                    "binary" => is_binary = true,
                    other => {
                        return fail(
                            SqlState::INVALID_PARAMETER_VALUE,
                            format!("COPY has no format \"{other}\"; use text, csv or binary"),
                        );
                    }
                },
                // No row ever needs to be frozen.
                CopyOption::Freeze(_) => {}
                CopyOption::Delimiter(sign) => delimiter = Some(*sign),
                CopyOption::Null(text) => null = Some(text.clone()),
                CopyOption::Header(is_there) => has_header = *is_there,
                CopyOption::Quote(sign) => quote = Some(*sign),
                CopyOption::Escape(sign) => escape = Some(*sign),
                CopyOption::ForceQuote(columns) => force_quote = names(columns),
                CopyOption::ForceNotNull(columns) => force_not_null = names(columns),
                CopyOption::ForceNull(columns) => force_null = names(columns),
                CopyOption::Encoding(name) => {
                    refuse(&[(
                        !matches!(name.to_ascii_lowercase().as_str(), "utf8" | "utf-8"),
                        "an encoding other than UTF8",
                    )])?;
                }
            }
        }
        if is_binary && (has_header || delimiter.is_some() || null.is_some()) {
            return fail(
                SqlState::SYNTAX_ERROR,
                "COPY's binary format has no header, delimiter or null marker",
            );
        }
        let forces_nulls = !force_not_null.is_empty() || !force_null.is_empty();
        refuse(&[
            (
                !is_csv && (quote.or(escape).is_some() || forces_nulls || !force_quote.is_empty()),
                "this option outside of the CSV format",
            ),
            (
                if writes_file {
                    forces_nulls
                } else {
                    !force_quote.is_empty()
                },
                "this option in this direction of COPY",
            ),
        ])?;
        let quote = byte(quote, b'"')?;
        let format = Format {
            delimiter: byte(delimiter, if is_csv { b',' } else { b'\t' })?,
            null: null.unwrap_or_else(|| if is_csv { "" } else { "\\N" }.to_owned()),
            csv: is_csv.then_some((quote, byte(escape, quote)?)),
        };
        let is_ambiguous = match is_csv {
            true => format.delimiter == quote || format.null.bytes().any(|sign| sign == quote),
            false => matches!(format.delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9'),
        };
        if is_ambiguous
            || format
                .null
                .bytes()
                .any(|sign| [format.delimiter, b'\n', b'\r'].contains(&sign))
        {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "COPY's delimiter, quote and null marker could be mistaken for each other or for an escape; choose others",
            );
        }
        Ok(Options {
            format,
            is_binary,
            has_header,
            force_quote,
            force_not_null,
            force_null,
        })
    }
}
