//! MySQL's statements. The tokens come from a lexer of our own, and `sqlparser` reads the clauses around expressions.

mod account;
mod compound;
mod concat;
pub mod ddl;
mod defaults;
mod expr;
pub mod json_table;
mod lexer;
mod literals;
mod load;
mod modes;
mod named_tables;
mod operand;
mod outline;
mod respell;
mod restrictions;
mod session;
mod session_reader;
mod session_tree;
mod show;
mod variables;
mod view_text;
mod words;

use aurora_datum::{Error, Result};
use sqlparser::ast;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

pub use account::AccountName;
pub use concat::with_concat_calls;
pub use defaults::{unwrapped_default, wrapped_default};
pub(super) use lexer::plain_tokens;
pub(crate) use lexer::tokens_keeping;
pub use lexer::{
    OWN_CODE, decode, first_statement, placeholder_count, source, token_count, tokens,
    written_tokens,
};
pub use literals::lift_literals;
pub use load::{FieldTarget, FileFormat, LoadData};
pub use modes::{
    asks_for_found_rows, in_default_syntax, in_syntax_of, is_delete_ignore, with_ansi_quotes,
};
pub use named_tables::{NamedTables, named_tables};
pub use outline::Outline;
pub(crate) use session_reader::{count_until, text_of, user_variable};
pub use session_tree::{BinlogStatement, Given, SessionStatement, Shown};
pub use variables::{
    Scope, Variable, for_variables, is_assignment, is_for_variables, is_of_expressions,
    of_expressions, variables_in,
};
pub use view_text::{UsedRelation, spelled_out};
pub use words::reserved_words;

use super::tokens::is_word;
use super::{Parsed, limits, run_parser, unexpected};

/// The first words of queries and data changes.
const PARSED: &str = "select insert replace update delete with values table explain call";
/// The first words of MySQL's statements that no part of the parser knows.
const REFUSED: &str =
    "binlog cache change clone handler help import install load restart shutdown uninstall xa";

/// Parses one statement. Call it, and drop the tree, inside [`super::with_large_stack`].
pub fn parse(text: &str) -> Result<Parsed> {
    parse_statement(text).map_err(|error| in_chars(text, error))
}

fn parse_statement(text: &str) -> Result<Parsed> {
    let tokens = tokens(text)?;
    let Some(first) = tokens.first() else {
        return Ok(Parsed::Empty);
    };
    for parse in [ddl::parse, show::parse, session::parse] {
        if let Some(statement) = parse(text, &tokens)? {
            return Ok(statement);
        }
    }
    let is_among = |words: &str| words.split(' ').any(|word| is_word(first, word));
    if is_among(REFUSED) {
        return Err(Error::unsupported(first.to_string().to_ascii_uppercase()));
    }
    if !is_among(PARSED) && first.token != Token::LParen {
        return Err(unexpected(text, Some(first)));
    }
    let is_call = is_word(first, "call");
    let tokens = variables::as_parameters(text, tokens)?;
    let statement = parse_all(text, tokens, |parser| match is_call {
        true => operand::call_statement(parser),
        false => parser.parse_statement(),
    })?;
    Ok(Parsed::Sql(Box::new(statement)))
}

/// Whether a statement is a query without a `LIMIT` of its own, which `sql_select_limit` applies to.
pub fn is_unlimited_query(text: &str) -> bool {
    let tokens = tokens(text).unwrap_or_default();
    let first = tokens.iter().find(|token| token.token != Token::LParen);
    first.is_some_and(|first| {
        ["select", "with", "table", "values"]
            .iter()
            .any(|word| is_word(first, word))
    }) && session_reader::count_until(&tokens, |token| is_word(token, "limit")) == tokens.len()
}

/// Parses an expression.
pub fn parse_expr(text: &str) -> Result<ast::Expr> {
    parse_all(text, tokens(text)?, |parser| parser.parse_expr())
}

/// Parses the query of a view.
pub fn parse_query(text: &str) -> Result<Box<ast::Query>> {
    parse_all(text, tokens(text)?, |parser| parser.parse_query())
}

/// Parses the query of `CREATE TABLE ... SELECT`, whose variables become parameters.
pub fn parse_query_with_variables(text: &str) -> Result<Box<ast::Query>> {
    let tokens = variables::as_parameters(text, tokens(text)?)?;
    parse_all(text, tokens, |parser| parser.parse_query())
}

/// Applies a rule for an expression, a query or a data change to some tokens of a text.
fn parse_all<T>(
    text: &str,
    tokens: Vec<TokenWithSpan>,
    rule: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    limits::check_depth(&tokens)?;
    run_parser(&expr::MySql, text, respell::respelled(text, tokens)?, rule)
}

/// Converts an error's position from the bytes that spans count to characters.
pub fn in_chars(text: &str, error: Error) -> Error {
    let chars = |at: usize| {
        text.char_indices()
            .take_while(|(byte, _)| byte + 1 < at)
            .count()
            + 1
    };
    let position = error.position().map(chars);
    error.without_position().at(position)
}

/// Whether a name needs no quotes.
pub fn is_plain_name(name: &str) -> bool {
    matches!(tokens(name).as_deref(), Ok([TokenWithSpan { token: Token::Word(word), .. }]) if word.value == name && !words::is_reserved(word))
}
