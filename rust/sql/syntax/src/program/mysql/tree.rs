//! What a stored program has besides the parts that all languages share.

use crate::program::{Action, Label, SqlId, Step, VariableId};
use crate::syntax::mysql::ddl::{ColumnDefinition, Path};

/// Among the names of an expression, it stands for the variable that gets the value.
pub const ASSIGNED_VARIABLE: &str = "assigned variable";

#[derive(Debug, Default)]
pub struct Declarations {
    /// One for each declaration of variables.
    pub types: Vec<ColumnDefinition>,
    pub scopes: Vec<HandlerScope>,
    /// Whether it has a statement that may change the database or the session.
    pub has_effects: bool,
    /// The names before an opening parenthesis, which include those of the functions that it calls.
    pub calls: Vec<Path>,
}

/// The handlers of a block.
#[derive(Debug)]
pub struct HandlerScope {
    /// The scope that gets the conditions which none of them matches.
    pub outer: Option<usize>,
    pub block: Label,
    pub handlers: Vec<ConditionHandler>,
}

#[derive(Debug)]
pub struct ConditionHandler {
    pub conditions: Vec<ConditionValue>,
    /// Whether the block ends after it. Otherwise the statement after the failed one follows.
    pub exits: bool,
    pub body: Step,
}

/// Of two that match a condition, the lesser one wins.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ConditionValue {
    Number(u16),
    State(String),
    Exception,
    Warning,
    NotFound,
}

/// A target of INTO. The value goes to a variable of any type, from which an ordinary assignment takes it.
#[derive(Debug)]
pub struct Receiver {
    pub variable: VariableId,
    pub assignment: Action,
}

#[derive(Debug)]
pub enum Operation {
    /// A written statement, with the scope whose handlers get its conditions.
    Statement {
        scope: Option<usize>,
        /// Whether it begins with an empty diagnostics area.
        clears: bool,
        action: Box<Action>,
    },
    /// The rows of a query go to the client.
    Run(SqlId),
    SelectInto(SqlId, Vec<Receiver>),
    /// With a receiver for each argument that is one of the program's variables.
    Call(SqlId, Vec<Option<Receiver>>),
    /// A cursor is identified by its query.
    Open(SqlId),
    Fetch(SqlId, Vec<Receiver>),
    Close(SqlId),
    /// Closes a cursor that an earlier run of its block has left open.
    Declare(SqlId),
    Signal(Signal),
    GetDiagnostics(DiagnosticsQuery),
}

#[derive(Debug)]
pub struct Signal {
    pub is_resignal: bool,
    pub state: Option<String>,
    /// Each with its name in lower case.
    pub items: Vec<(&'static str, SqlId)>,
}

#[derive(Debug)]
pub struct DiagnosticsQuery {
    pub is_stacked: bool,
    /// The number of a condition. Without it, the items are about the statement.
    pub condition: Option<SqlId>,
    pub items: Vec<(&'static str, Receiver)>,
}
