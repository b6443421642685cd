//! The statements within CREATE SCHEMA, which no semicolon separates.

use aurora_datum::{Result, SqlState, quoted};
use sqlparser::tokenizer::Token;

use super::stored::{Piece, is_at, path_at, pieces};
use crate::error::{fail, syntax_error};

/// The kinds of statement, in the order in which they run.
const KINDS: [&str; 6] = ["sequence", "table", "view", "index", "trigger", "grant"];
const MODIFIERS: &[&str] = &[
    "create",
    "or",
    "replace",
    "unique",
    "unlogged",
    "recursive",
    "global",
    "local",
];

#[derive(Debug)]
pub struct SchemaElement {
    text: String,
    /// Where the name of its relation begins in the text, and the schema that it has. A grant has none.
    relation: Option<(usize, Option<String>)>,
    rank: usize,
}

impl SchemaElement {
    /// The statement, with its relation in the new schema.
    pub fn text_in(&self, schema: &str) -> Result<String> {
        match &self.relation {
            Some((at, None)) => {
                let (before, after) = self.text.split_at(*at);
                Ok(format!("{before} {}.{after}", quoted(schema)))
            }
            Some((_, Some(other))) if other != schema => fail(
                SqlState("42P15"),
                format!(
                    "CREATE specifies a schema ({other}) different from the one being created ({schema})"
                ),
            ),
            _ => Ok(self.text.clone()),
        }
    }
}

/// The elements of a whole CREATE SCHEMA statement, in the order in which they run.
pub(super) fn schema_elements(text: &str) -> Result<Vec<SchemaElement>> {
    let mut pieces = pieces(text);
    pieces.retain(|piece| piece.token != Token::SemiColon);
    // Both words are reserved. Elsewhere they are labels, or parts of a GRANT.
    let begins = |at: &usize| {
        is_at(&pieces, Some(*at), &["create", "grant"])
            && !is_at(&pieces, Some(at - 1), &["grant", "with", "as", ",", "."])
    };
    let starts = Vec::from_iter((1..pieces.len()).filter(begins).chain([pieces.len()]));
    let mut elements = starts
        .windows(2)
        .map(|ends| element(&pieces[ends[0]..ends[1]]))
        .collect::<Result<Vec<_>>>()?;
    elements.sort_by_key(|element| element.rank);
    Ok(elements)
}

fn element(pieces: &[Piece<'_>]) -> Result<SchemaElement> {
    let is = |at: usize, words: &[&str]| is_at(pieces, Some(at), words);
    let after = |from: usize, words: &[&str]| {
        from + (from..pieces.len()).take_while(|at| is(*at, words)).count()
    };
    let kind = after(0, MODIFIERS);
    if is(kind, &["temp", "temporary"]) {
        return fail(
            SqlState::INVALID_TABLE_DEFINITION,
            "cannot create temporary relation in non-temporary schema",
        );
    }
    if is(kind + 1, &["concurrently"]) {
        return fail(
            SqlState::ACTIVE_SQL_TRANSACTION,
            "CREATE INDEX CONCURRENTLY cannot run inside CREATE SCHEMA",
        );
    }
    let Some(rank) = KINDS.iter().position(|word| is(kind, &[word])) else {
        return syntax_error(
            "CREATE SCHEMA can contain only tables, views, indexes, sequences and grants; end it with a semicolon",
        );
    };
    let before_name = match KINDS[rank] {
        "grant" => None,
        "index" | "trigger" => (kind..pieces.len()).find(|at| is(*at, &["on"])),
        _ => Some(kind),
    };
    let name = before_name
        .map(|at| after(at + 1, &["if", "not", "exists", "only"]))
        .filter(|at| *at < pieces.len());
    Ok(SchemaElement {
        text: pieces.iter().map(|piece| piece.text).collect(),
        relation: name.map(|at| {
            let offset = pieces[..at].iter().map(|piece| piece.text.len()).sum();
            (offset, path_at(pieces, at).into_iter().nth_back(1))
        }),
        rank,
    })
}
