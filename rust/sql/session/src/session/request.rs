//! A statement as the caller gives it, and its syntax tree.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_session::Host;
use aurora_sql_binder::ParameterNames;
use aurora_sql_execute::Explain;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::{Dialect, first_word, with_large_stack};
use aurora_sql_system::client::Client;
use sqlparser::ast;

use super::explain::explained;

/// The message of the error after which a client prepares its statement again.
pub const RESULT_CHANGED: &str = "cached plan must not change result type";

/// The value of a parameter.
#[derive(Clone, Debug)]
pub struct Parameter {
    /// The value. If the type is unknown, it is null, text, or an array that has only nulls. That of an enum is text.
    pub value: Datum,
    /// Its type. The statement determines one that is [`Type::Unknown`], and the text is read as that type.
    pub ty: Type,
}

impl Parameter {
    pub(super) fn null(ty: Type) -> Parameter {
        Parameter::from((Datum::Null, ty))
    }

    pub(super) fn text(value: Datum) -> Parameter {
        Parameter::from((value, Type::Text))
    }
}

impl From<(Datum, Type)> for Parameter {
    #[inline]
    fn from((value, ty): (Datum, Type)) -> Parameter {
        Parameter { value, ty }
    }
}

/// The files of a MySQL client.
pub trait ClientFiles {
    /// Asks the client to send a file.
    fn open(&self, name: &str) -> Result<()>;

    /// Appends its next bytes. Returns false at its end, and from then on.
    fn read(&self, into: &mut Vec<u8>) -> Result<bool>;
}

/// A statement to run.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// One SQL statement.
    pub text: &'a str,
    /// The values of `$1`, `$2` and so on.
    pub parameters: &'a [Parameter],
    /// How the caller blocks and is interrupted.
    pub host: &'a dyn Host,
    /// The other end of `COPY` with `STDIN` or `STDOUT`.
    pub(super) client: Option<&'a dyn Client>,
    /// The other end of `LOAD DATA LOCAL`.
    pub(super) files: Option<&'a dyn ClientFiles>,
    /// The columns that the client was told to expect.
    pub(super) described: Option<&'a [OutputColumn]>,
    pub(super) reading: Reading,
    pub(super) dialect: Dialect,
    /// Whether it is only described, so that its parameters have types and no values.
    pub(super) is_description: bool,
    pub(super) embedding: Option<&'a Embedding<'a>>,
}

/// What only a statement of a routine has.
pub(super) struct Embedding<'a> {
    pub names: &'a Arc<ParameterNames>,
    /// Whether the routine is volatile. Otherwise it only reads, at the snapshot of the statement that has called it.
    pub is_volatile: bool,
    /// Whether a procedure that the statement calls may end the transaction.
    pub may_commit: bool,
    /// Where the notices of such a procedure go.
    pub client: Option<&'a dyn Client>,
}

/// When the rows of a query in a transaction block are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// At any time, so all are fetched at once.
    Whenever,
    /// Before the next statement.
    AtOnce,
    /// The same, but only so many.
    First(usize),
    /// Through a portal, whose first rows are read at once.
    InParts,
    /// The same by a loop of a routine.
    InLoop,
    /// Through a cursor, which may never be read.
    Declared,
}

impl Reading {
    /// Whether other statements may run before the last row is read.
    #[inline]
    pub fn is_in_parts(self) -> bool {
        matches!(self, Reading::InParts | Reading::InLoop | Reading::Declared)
    }
}

impl<'a> Request<'a> {
    /// A request of a caller in this process.
    #[inline]
    pub fn new(text: &'a str, parameters: &'a [Parameter], host: &'a dyn Host) -> Request<'a> {
        Request {
            text,
            parameters,
            host,
            client: None,
            files: None,
            described: None,
            reading: Reading::Whenever,
            dialect: Dialect::Postgres,
            is_description: false,
            embedding: None,
        }
    }

    /// The same in another dialect. A session ignores it, because it has its own.
    #[must_use]
    pub fn in_dialect(self, dialect: Dialect) -> Request<'a> {
        Request { dialect, ..self }
    }

    /// The same for a caller that reads the rows of a query as they come, and leaves its transaction alone until then.
    #[must_use]
    pub fn streamed(self) -> Request<'a> {
        let reading = Reading::AtOnce;
        Request { reading, ..self }
    }

    /// Refuses columns other than those that the client expects.
    pub(super) fn check_columns(&self, columns: Option<&[OutputColumn]>) -> Result<()> {
        let types = |column: &OutputColumn| column.ty.oid();
        match self.described {
            Some(described)
                if !described
                    .iter()
                    .map(types)
                    .eq(columns.unwrap_or_default().iter().map(types)) =>
            {
                Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, RESULT_CHANGED))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn names(&self) -> Option<&'a Arc<ParameterNames>> {
        self.embedding.map(|of| of.names)
    }

    #[inline]
    pub(super) fn keeps_snapshot(&self) -> bool {
        self.embedding.is_some_and(|of| !of.is_volatile)
    }

    pub(super) fn types(&self) -> impl Iterator<Item = Type> {
        self.parameters.iter().map(|parameter| parameter.ty)
    }

    /// Whether this keyword comes first. Statements that mean the same can have different command tags.
    pub(super) fn starts_with(&self, keyword: &str) -> bool {
        first_word(self.text).eq_ignore_ascii_case(keyword)
    }

    pub(super) fn check_count(&self, expected: usize) -> Result<()> {
        let given = self.parameters.len();
        if given == expected {
            return Ok(());
        }
        let message =
            format!("wrong number of parameters: the statement takes {expected}, got {given}");
        Err(Error::new(SqlState::SYNTAX_ERROR, message))
    }

    /// The same request, to be described and not run.
    pub(super) fn to_describe(self) -> Request<'a> {
        Request {
            is_description: true,
            ..self
        }
    }

    /// The values for which a plan is made or checked; `None` if the statement will not run with them.
    pub(super) fn values_to_plan(&self, types: &[Type], context: &Context) -> Option<Vec<Datum>> {
        (!self.is_description).then(|| self.values(types, context).ok())?
    }

    /// The parameters as values of the types that the plan expects.
    pub(super) fn values(&self, types: &[Type], context: &Context) -> Result<Vec<Datum>> {
        self.check_count(types.len())?;
        let convert = |(parameter, &ty): (&Parameter, &Type)| match (&parameter.value, parameter.ty)
        {
            (Datum::Text(text), Type::Unknown) if !matches!(ty, Type::Text | Type::Varchar) => {
                Datum::parse(context, text, ty)
            }
            (Datum::Text(text), given) if given.is_defined() => Datum::parse(context, text, ty),
            (Datum::Array(_), Type::Unknown) if ty.element().is_none() => {
                let message = format!(
                    "a list parameter is an array, but the statement needs type {ty}; pass JSON as a string"
                );
                Err(Error::new(SqlState::DATATYPE_MISMATCH, message))
            }
            (value, _) => Ok(value.clone()),
        };
        self.parameters.iter().zip(types).map(convert).collect()
    }
}

/// A syntax tree. Dropping one recurses, so it needs a large stack.
pub(super) struct Tree<S = ast::Statement>(Option<Box<S>>);

impl<S> Tree<S> {
    pub fn new(statement: Box<S>) -> Tree<S> {
        Tree(Some(statement))
    }

    /// Calls `read` on a large stack.
    pub fn with<T>(&self, read: impl FnOnce(&S) -> T) -> T {
        match &self.0 {
            Some(statement) => with_large_stack(|| read(statement)),
            None => unreachable!("the tree is taken only when it is dropped"),
        }
    }
}

impl Tree {
    pub fn is_call(&self) -> bool {
        matches!(self.0.as_deref(), Some(ast::Statement::Call(_)))
    }
}

impl<S> Drop for Tree<S> {
    fn drop(&mut self) {
        with_large_stack(|| drop(self.0.take()));
    }
}

/// The query or data change within a statement, and how it is explained. Refuses any other statement.
pub(super) fn data_statement(
    tree: &ast::Statement,
    dialect: Dialect,
) -> Result<(&ast::Statement, Option<Explain>)> {
    use ast::Statement as S;
    let (tree, explain) =
        explained(tree, dialect)?.map_or((tree, None), |(inner, how)| (inner, Some(how)));
    match (tree, explain) {
        (S::Query(_) | S::Insert(_) | S::Update { .. } | S::Delete(_) | S::Merge(_), _) => {
            Ok((tree, explain))
        }
        (S::Call(_), None) => Ok((tree, None)),
        (_, None) => Err(Error::unsupported(command_name(tree))),
        (_, Some(_)) => Err(Error::unsupported(format!(
            "EXPLAIN of {}",
            command_name(tree)
        ))),
    }
}

/// The keywords that name a statement, such as `CREATE VIEW`.
pub(super) fn command_name(tree: &ast::Statement) -> String {
    let text = tree.to_string();
    let mut words = text
        .split_whitespace()
        .filter(|word| !matches!(*word, "OR" | "REPLACE" | "UNIQUE"));
    let mut name = words.next().unwrap_or("this statement").to_owned();
    if matches!(name.as_str(), "CREATE" | "ALTER" | "DROP") {
        for word in words {
            name = format!("{name} {word}");
            if !matches!(word, "MATERIALIZED" | "TEMPORARY" | "TEMP" | "RECURSIVE") {
                break;
            }
        }
    }
    name
}
