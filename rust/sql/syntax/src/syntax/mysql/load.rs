//! Parses `LOAD DATA LOCAL`.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::session_reader::{count_until, folded_name, name, number, text_of, variable};
use super::variables::Scope;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::is_word;

#[derive(Clone, Debug)]
pub struct LoadData {
    /// The name of a file at the client.
    pub file: String,
    pub replaces: bool,
    /// As it was written.
    pub table: String,
    pub charset: Option<String>,
    pub format: FileFormat,
    pub ignored_lines: u64,
    /// Where each field of a line goes. It is empty for all columns.
    pub targets: Vec<FieldTarget>,
    /// The `SET` clause.
    pub assignments: Vec<(String, Vec<Fragment>)>,
}

/// The delimiters of a file. Neither terminator is empty.
#[derive(Clone, Debug)]
pub struct FileFormat {
    pub field_end: Vec<u8>,
    pub quote: Option<u8>,
    pub escape: Option<u8>,
    pub line_start: Vec<u8>,
    pub line_end: Vec<u8>,
}

/// The names are in lower case.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FieldTarget {
    Column(String),
    Variable(String),
}

/// A part of an expression's text.
#[derive(Clone, Debug)]
pub struct Fragment {
    pub text: String,
    /// Set if it may stand for a value of the row that is loaded.
    pub target: Option<FieldTarget>,
}

/// Reads what follows `LOAD DATA`.
pub(super) fn parse(r: &mut Reader<'_>) -> Result<LoadData> {
    r.take_any(&["low_priority", "concurrent"]);
    if !r.take("local") {
        let message = "the server does not read its own files; use LOAD DATA LOCAL";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1290));
    }
    r.expect_word("infile")?;
    let file = name(r)?;
    let replaces = r.take_any(&["replace", "ignore"]) == Some("replace");
    r.expect_word("into table")?;
    let start = r.rest;
    last_name(r)?;
    if r.take("partition") {
        r.bracketed(name)?;
    }
    let table = text_since(r, start);
    let charset = r.take_any(&["character set", "charset"]);
    let charset = charset.map(|_| folded_name(r)).transpose()?;
    let (format, mut ignored_lines) = (format(r)?, 0);
    if r.take("ignore") {
        ignored_lines = number(r)?;
        r.expect_any(&["lines", "rows"])?;
    }
    let targets = r.is_at_paren().then(|| r.bracketed_or_empty(target));
    let targets = targets.transpose()?.unwrap_or_default();
    let assignments = r.take("set").then(|| r.comma_separated(assignment));
    let assignments = assignments.transpose()?.unwrap_or_default();
    Ok(LoadData {
        file,
        replaces,
        table,
        charset,
        format,
        ignored_lines,
        targets,
        assignments,
    })
}

fn text_since(r: &Reader<'_>, start: &[TokenWithSpan]) -> String {
    text_of(r.text, &start[..start.len() - r.rest.len()])
}

/// The last part of a name that may be qualified.
fn last_name(r: &mut Reader<'_>) -> Result<String> {
    loop {
        let name = folded_name(r)?;
        if !r.take_token(&Token::Period) {
            return Ok(name);
        }
    }
}

fn format(r: &mut Reader<'_>) -> Result<FileFormat> {
    let mut format = FileFormat {
        field_end: vec![b'\t'],
        quote: None,
        escape: Some(b'\\'),
        line_start: Vec::new(),
        line_end: vec![b'\n'],
    };
    if r.take_any(&["fields", "columns"]).is_some() {
        let clauses = [
            "terminated by",
            "escaped by",
            "enclosed by",
            "optionally enclosed by",
        ];
        while let Some(clause) = r.take_any(&clauses) {
            match (clause, delimiter(r)?) {
                ("terminated by", bytes) => format.field_end = bytes,
                (_, bytes) if bytes.len() > 1 => {
                    let message = "ENCLOSED BY and ESCAPED BY take at most one byte";
                    return Err(Error::new(SqlState::SYNTAX_ERROR, message).mysql(1083));
                }
                ("escaped by", bytes) => format.escape = bytes.first().copied(),
                (_, bytes) => format.quote = bytes.first().copied(),
            }
        }
    }
    if r.take("lines") {
        while let Some(clause) = r.take_any(&["starting by", "terminated by"]) {
            match clause {
                "starting by" => format.line_start = delimiter(r)?,
                _ => format.line_end = delimiter(r)?,
            }
        }
    }
    if format.field_end.is_empty() {
        return Err(Error::unsupported("LOAD DATA with fields of a fixed width"));
    }
    if format.line_end.is_empty() {
        format.line_end = format.field_end.clone();
    }
    Ok(format)
}

fn delimiter(r: &mut Reader<'_>) -> Result<Vec<u8>> {
    let Some(Token::HexStringLiteral(digits)) = r.peek() else {
        return name(r).map(String::into_bytes);
    };
    r.skip(1);
    let byte = |pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok();
    Ok(digits
        .as_bytes()
        .rchunks(2)
        .rev()
        .filter_map(byte)
        .collect())
}

fn target(r: &mut Reader<'_>) -> Result<FieldTarget> {
    match variable(r) {
        Some(found) if found.scope == Scope::User => Ok(FieldTarget::Variable(found.name)),
        Some(_) => Err(r.unexpected()),
        None => last_name(r).map(FieldTarget::Column),
    }
}

fn assignment(r: &mut Reader<'_>) -> Result<(String, Vec<Fragment>)> {
    let column = last_name(r)?;
    if !r.take_token(&Token::Assignment) {
        r.expect(&Token::Eq)?;
    }
    let (tokens, rest) = r
        .rest
        .split_at(count_until(r.rest, |next| next.token == Token::Comma));
    r.require(!tokens.is_empty())?;
    // The names within a subquery belong to its own tables.
    let has_subquery = tokens.iter().any(|token| is_word(token, "select"));
    let mut fragments = Vec::new();
    r.rest = tokens;
    while let start @ [first, after @ ..] = r.rest {
        let target = match variable(r) {
            Some(found) => {
                (found.scope == Scope::User).then_some(FieldTarget::Variable(found.name))
            }
            None => {
                r.skip(1);
                let is_call = after
                    .first()
                    .is_some_and(|next| next.token == Token::LParen);
                match &first.token {
                    Token::Word(word) if !is_call && !has_subquery => {
                        Some(FieldTarget::Column(word.value.to_lowercase()))
                    }
                    Token::Placeholder(_) => {
                        return Err(Error::unsupported("a parameter in LOAD DATA"));
                    }
                    _ => None,
                }
            }
        };
        let is_joined = after
            .first()
            .is_some_and(|next| next.span.start == first.span.end)
            && r.rest.len() == after.len();
        let text = text_since(r, start) + if is_joined { "" } else { " " };
        fragments.push(Fragment { text, target });
    }
    r.rest = rest;
    Ok((column, fragments))
}
