//! `SECURITY LABEL FOR mysql ON ROLE`, in which `pg_dumpall` carries what only MySQL's dialect can say about a role.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::TokenWithSpan;

use super::mysql::ddl::Statement;
use super::reader::Reader;
use super::{Parsed, mysql};
use crate::error::syntax_error;

/// The label is a statement on accounts, which runs in its place. Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Parsed>> {
    let mut reader = Reader::new(text, tokens);
    if !reader.take("security label for mysql on role") {
        return Ok(None);
    }
    reader.identifier()?;
    reader.expect_word("is")?;
    let label = reader.string()?;
    reader.check_finished()?;
    match mysql::parse(&label).map_err(Error::without_position)? {
        Parsed::MySql(own) if matches!(*own, Statement::Account(_)) => Ok(Some(Parsed::MySql(own))),
        _ => syntax_error("the label must be one of MySQL's statements on accounts"),
    }
}
