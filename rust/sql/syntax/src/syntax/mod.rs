//! The parser, its limits, and the statements that control a session.

mod calls;
mod control;
mod copy;
mod cursors;
mod databases;
mod dialect;
mod edits;
mod explain;
mod extensions;
mod faults;
mod identity;
mod json_text;
mod keys;
mod labels;
mod limits;
mod literals;
mod long_names;
pub mod mysql;
mod names;
mod newer;
mod normalize;
mod object_tree;
mod objects;
pub mod overloads;
mod privileges;
pub mod queries;
mod reader;
mod role_defaults;
mod roles;
pub mod routines;
mod schema_elements;
mod script;
mod security_label;
mod stored;
mod subscriptions;
pub mod tables;
mod tokens;
mod type_marks;
mod types;
mod user_types;

use aurora_datum::{Error, Result, SqlState};
use sqlparser::ast;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan};

pub use aurora_memory::with_large_stack;
pub use control::{Control, TransactionModes};
pub use copy::{CopyArgument, CopyClauses, copy_clauses};
pub use cursors::{CursorOptions, Direction, Named};
pub use databases::DatabaseOptions;
pub use edits::{
    Edit, Mentions, constants, object_oids, range_of, string_literal, with_constants, with_edits,
    with_object_literals,
};
pub use extensions::with_function_names;
pub use faults::{FaultStatement, Simulated};
pub use identity::sequence_name;
pub use keys::text_search;
pub use keys::{CollationSource, conflict_elements, names_collation, with_collations};
pub use labels::with_literals;
pub use literals::{Lifted, lift_literals};
pub use long_names::{may_have_long_name, with_short_names};
pub use names::{is_reserved, name_of, name_parts, split_names};
pub use newer::has_newer_expression;
pub use normalize::{Layout, normalized, query_id};
pub use object_tree::{Creation, ObjectAction, ObjectKind, ObjectStatement, Part, SequenceOptions};
pub use objects::parse_sequence_options;
pub use privileges::{Privileges, Securable};
pub use queries::query_text;
pub(crate) use reader::Reader;
pub use roles::{
    DatabaseLimits, GrantTarget, Granting, ListedPrivilege, MemberOptions, RoleName, RoleOptions,
    RoleStatement, SettingChange, connection_string_at, may_hold_password,
};
pub use schema_elements::SchemaElement;
pub(crate) use script::token_length;
pub use script::{first_word, highest_placeholder, split, statements};
pub use stored::{
    called_function, parenthesized, relation_oids, unparenthesized, with_column_ids,
    with_column_names, with_relations, with_types, with_usual_case,
};
pub use subscriptions::{
    ListChange, SubscriptionAction, SubscriptionOptions, SubscriptionStatement,
};
pub(crate) use tokens::is_word;
pub use type_marks::{marked_types, renumber_type_marks, with_type_marks, without_type_marks};
pub use types::{type_in_view, type_of};
pub use user_types::{ALL_FIELDS, DomainAction, FieldAction, RangeOptions};

use dialect::Postgres;

/// The variant of SQL in which a statement is written.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Dialect {
    /// PostgreSQL 18.
    #[default]
    Postgres,
    /// MySQL 8.
    MySql,
}

/// One statement.
#[derive(Debug)]
pub enum Parsed {
    Sql(Box<ast::Statement>),
    Control(Control),
    Fault(FaultStatement),
    Object(Box<ObjectStatement>),
    Table(Box<tables::TableStatement>),
    MySql(Box<mysql::ddl::Statement>),
    /// The text has only white space, comments and semicolons.
    Empty,
}

impl Dialect {
    /// Parses one statement. Call it, and drop the tree, inside `with_large_stack`.
    pub fn parse(self, text: &str) -> Result<Parsed> {
        // MySQL's drivers put long values into the text, up to `max_allowed_packet`.
        if self == Dialect::Postgres {
            limits::check_size(text)?;
        }
        limits::reserve_memory(
            text,
            match self {
                Dialect::Postgres => script::token_count,
                Dialect::MySql => mysql::token_count,
            },
        )?;
        match self {
            Dialect::Postgres => parse(text),
            Dialect::MySql => mysql::parse(text),
        }
    }

    /// Whether two names stand for the same column.
    pub fn same_column(self, one: &str, other: &str) -> bool {
        let lower = |name| str::chars(name).flat_map(char::to_lowercase);
        one == other || self == Dialect::MySql && lower(one).eq(lower(other))
    }

    /// The number of parameters that a statement takes.
    pub fn parameter_count(self, text: &str) -> usize {
        match self {
            Dialect::Postgres => highest_placeholder(text),
            Dialect::MySql => mysql::placeholder_count(text) + mysql::variables_in(text).len(),
        }
    }
}

/// Parses one statement. Call it, and drop the tree, inside [`with_large_stack`].
pub fn parse(text: &str) -> Result<Parsed> {
    parse_statement(text).map_err(|error| match may_hold_password(text) {
        true => roles::without_token(error),
        false => error,
    })
}

fn parse_statement(text: &str) -> Result<Parsed> {
    let tokens = tokens::of_statement(text)?;
    if tokens.is_empty() {
        return Ok(Parsed::Empty);
    }
    if let Some(control) = control::parse(text, &tokens)? {
        return Ok(Parsed::Control(control));
    }
    if let Some(parsed) = explain::parse(text, &tokens)? {
        return Ok(parsed);
    }
    if let Some(statement) = tables::parse(text, &tokens)? {
        return Ok(Parsed::Table(Box::new(statement)));
    }
    if let Some(statement) = objects::parse(text, &tokens)? {
        return Ok(Parsed::Object(Box::new(statement)));
    }
    if let Some(statement) = faults::parse(text, &tokens)? {
        return Ok(Parsed::Fault(statement));
    }
    if let Some(statement) = security_label::parse(text, &tokens)? {
        return Ok(statement);
    }
    tokens::check_kind(text, &tokens)?;
    let tokens = tables::respell_index(text, tokens)?;
    let statement = parse_all(text, tokens, |parser| parser.parse_statement())?;
    Ok(Parsed::Sql(Box::new(statement)))
}

/// Fails if a statement has a syntax error.
pub fn check_syntax(text: &str) -> Result<()> {
    match with_large_stack(|| Dialect::Postgres.parse(text).map(drop)) {
        Err(error) if error.state() == SqlState::SYNTAX_ERROR => Err(error),
        _ => Ok(()),
    }
}

/// Parses an expression, such as a stored default.
pub fn parse_expr(text: &str) -> Result<ast::Expr> {
    parse_all(text, tokens::of_statement(text)?, |parser| {
        parser.parse_expr()
    })
}

/// Parses the query of a view.
pub fn parse_query(text: &str) -> Result<Box<ast::Query>> {
    parse_all(text, tokens::of_statement(text)?, |parser| {
        parser.parse_query()
    })
}

/// The value of a string literal.
pub(crate) fn parse_string(text: &str) -> Result<String> {
    let tokens = tokens::of_statement(text)?;
    let mut reader = reader::Reader::new(text, &tokens);
    let value = reader.value()?;
    reader.check_finished().map(|()| value)
}

/// Parses the name of a type.
pub fn parse_type(text: &str) -> Result<ast::DataType> {
    with_large_stack(|| {
        parse_all(text, tokens::of_statement(text)?, |parser| {
            parser.parse_data_type()
        })
    })
}

fn parse_all<T>(
    text: &str,
    tokens: Vec<TokenWithSpan>,
    rule: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    limits::check_depth(&tokens)?;
    run_parser(&Postgres, text, tokens::respelled(tokens), rule)
}

/// Applies a rule that must take all tokens. Their depth has been checked.
fn run_parser<T>(
    dialect: &dyn sqlparser::dialect::Dialect,
    text: &str,
    tokens: Vec<TokenWithSpan>,
    rule: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    let mut parser = Parser::new(dialect)
        .with_recursion_limit(limits::RECURSION_MAX)
        .with_tokens_with_locations(tokens);
    let tree = rule(&mut parser).map_err(|error| from_parser(text, error))?;
    match parser.peek_token_ref() {
        next if next.token == Token::EOF => Ok(tree),
        next => Err(unexpected(text, Some(next))),
    }
}

/// The position of a span's start, in characters counted from 1.
pub fn position(text: &str, span: Span) -> Option<usize> {
    let earlier_lines = usize::try_from(span.start.line.checked_sub(1)?).ok()?;
    let lines = text.split_inclusive('\n').take(earlier_lines);
    let before: usize = lines.map(|line| line.chars().count()).sum();
    Some(before + usize::try_from(span.start.column).ok()?)
}

/// Refuses the first clause that is present.
pub fn refuse(clauses: &[(bool, &str)]) -> Result<()> {
    match clauses.iter().find(|(is_present, _)| *is_present) {
        Some((_, clause)) => Err(Error::unsupported(clause)),
        None => Ok(()),
    }
}

/// The syntax error for a token, or for the end of the text.
fn unexpected(text: &str, token: Option<&TokenWithSpan>) -> Error {
    let (place, at) = match token {
        Some(token) => (near(&token.token.to_string()), position(text, token.span)),
        None => ("at end of input".to_owned(), Some(text.chars().count() + 1)),
    };
    Error::new(SqlState::SYNTAX_ERROR, format!("syntax error {place}")).at(at)
}

fn near(token: &str) -> String {
    const CHARS_MAX: usize = 60;
    let shown: String = token.chars().take(CHARS_MAX).collect();
    format!("at or near \"{shown}\"")
}

/// The parser reports the location only as a part of its message.
fn from_parser(text: &str, error: ParserError) -> Error {
    let (ParserError::ParserError(message) | ParserError::TokenizerError(message)) = error else {
        return limits::too_deep();
    };
    let located = message
        .rsplit_once(" at Line: ")
        .and_then(|(fault, place)| {
            let (line, column) = place.split_once(", Column: ")?;
            let start = Location::new(line.parse().ok()?, column.parse().ok()?);
            Some((fault, position(text, Span::new(start, start))))
        });
    let (fault, at) = located.unwrap_or((&message, None));
    let expectation = fault.strip_prefix("Expected: ");
    let (message, at) = match expectation.and_then(|rest| rest.split_once(", found: ")) {
        Some((expected, "EOF")) if at.is_none() => (
            format!("syntax error at end of input: expected {expected}"),
            Some(text.chars().count() + 1),
        ),
        Some((expected, found)) => (
            format!("syntax error {}: expected {expected}", near(found)),
            at,
        ),
        None => (format!("syntax error: {fault}"), at),
    };
    Error::new(SqlState::SYNTAX_ERROR, message).at(at)
}
