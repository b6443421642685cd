//! Reads the options of `EXPLAIN`, and gives its result.

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_sql_execute::{Explain, ExplainFormat, RowFormat};
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{CreateTable, TableStatement};
use aurora_sql_syntax::{Dialect, refuse};
use sqlparser::ast;

use super::outcome::Outcome;

/// The statement that is explained and the options, or `None` for any other statement.
pub(super) fn explained(
    tree: &ast::Statement,
    dialect: Dialect,
) -> Result<Option<(&ast::Statement, Explain)>> {
    let ast::Statement::Explain {
        describe_alias,
        analyze,
        verbose,
        query_plan,
        estimate,
        statement,
        format,
        options,
    } = tree
    else {
        return Ok(None);
    };
    let is_mysql = dialect == Dialect::MySql;
    let is_json = (format.iter()).any(|of| of.to_string() == "FORMAT JSON");
    refuse(&[
        (*describe_alias != ast::DescribeAlias::Explain, "DESCRIBE"),
        (
            *query_plan || *estimate || format.is_some() && !is_mysql,
            "this form of EXPLAIN",
        ),
    ])?;
    let mut explain = Explain {
        analyze: *analyze,
        verbose: *verbose,
        costs: true,
        format: if is_json {
            ExplainFormat::Json
        } else {
            ExplainFormat::Text
        },
        is_table: is_mysql && format.is_none() && !*analyze,
        ..Explain::default()
    };
    let (mut timing, mut summary, mut wal) = (None, None, false);
    for option in options.iter().flatten() {
        let name = option.name.value.to_ascii_lowercase();
        let argument = option
            .arg
            .as_ref()
            .map_or("on".to_owned(), ToString::to_string);
        let argument = argument.trim_matches(['\'', '"']).to_ascii_lowercase();
        let flag = || match argument.as_str() {
            "on" | "true" | "1" => Ok(true),
            "off" | "false" | "0" => Ok(false),
            _ => fail(
                SqlState::SYNTAX_ERROR,
                format!("{name} requires a Boolean value"),
            ),
        };
        match name.as_str() {
            "analyze" | "analyse" => explain.analyze = flag()?,
            "verbose" => explain.verbose = flag()?,
            "costs" => explain.costs = flag()?,
            "buffers" => explain.buffers = flag()?,
            "timing" => timing = Some(flag()?),
            "summary" => summary = Some(flag()?),
            "settings" => explain.settings = flag()?,
            "memory" => explain.memory = flag()?,
            "generic_plan" => explain.is_generic = flag()?,
            "serialize" => {
                explain.serialize = match argument.as_str() {
                    _ if option.arg.is_none() => Some(RowFormat::Text),
                    "text" => Some(RowFormat::Text),
                    "binary" => Some(RowFormat::Binary),
                    "none" | "off" => None,
                    _ => {
                        let fault = format!(
                            "SERIALIZE has no format \"{argument}\"; use TEXT, BINARY or NONE"
                        );
                        return fail(SqlState::INVALID_PARAMETER_VALUE, fault);
                    }
                }
            }
            // The commit writes the redo, so no operator has any to show.
            "wal" => wal = flag()?,
            "format" => match argument.as_str() {
                "text" => explain.format = ExplainFormat::Text,
                "json" => explain.format = ExplainFormat::Json,
                "yaml" => explain.format = ExplainFormat::Yaml,
                "xml" => explain.format = ExplainFormat::Xml,
                _ => {
                    let fault = format!(
                        "EXPLAIN has no format \"{argument}\"; use TEXT, JSON, YAML or XML"
                    );
                    return fail(SqlState::INVALID_PARAMETER_VALUE, fault);
                }
            },
            _ => {
                return fail(
                    SqlState::SYNTAX_ERROR,
                    format!("unrecognized EXPLAIN option \"{name}\""),
                );
            }
        }
    }
    if explain.is_generic && explain.analyze {
        let fault = "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together";
        return fail(SqlState::INVALID_PARAMETER_VALUE, fault);
    }
    let measured = [
        ("WAL", wal),
        ("TIMING", timing == Some(true)),
        ("SERIALIZE", explain.serialize.is_some()),
    ];
    if let Some((name, _)) = measured.iter().find(|of| of.1 && !explain.analyze) {
        return fail(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("EXPLAIN option {name} requires ANALYZE"),
        );
    }
    explain.timing = timing.unwrap_or(explain.analyze);
    explain.summary = summary.unwrap_or(explain.analyze);
    Ok(Some((&**statement, explain)))
}

/// The options, if it is an EXPLAIN of CREATE TABLE AS or SELECT INTO.
pub(super) fn options_of(tree: &TableStatement) -> Result<Option<Explain>> {
    let TableStatement::Create(CreateTable {
        explain: Some(explain),
        ..
    }) = tree
    else {
        return Ok(None);
    };
    Ok(explained(explain, Dialect::Postgres)?.map(|(_, options)| options))
}

/// The only column of a result that is not MySQL's table.
pub(super) fn column(options: Explain, dialect: Dialect) -> OutputColumn {
    match (options.format == ExplainFormat::Json, dialect) {
        (_, Dialect::MySql) => OutputColumn::text("EXPLAIN"),
        (false, Dialect::Postgres) => OutputColumn::text("QUERY PLAN"),
        (true, Dialect::Postgres) => OutputColumn {
            ty: Type::Json,
            ..OutputColumn::text("QUERY PLAN")
        },
    }
}

pub(super) fn outcome(column: OutputColumn, rows: Vec<String>) -> Outcome {
    let value = |text: String| match column.ty {
        Type::Json => Datum::Json(text.into()),
        _ => Datum::text(text),
    };
    let values = rows.into_iter().map(value).collect();
    Outcome::listing("EXPLAIN", vec![column], values)
}
