//! Programs and their statements.

use aurora_datum::{Field, Result, SqlState, Type};

use super::mysql;
use crate::error::fail;
use crate::syntax::{Direction, check_syntax};

/// The function that stands for an assignment to a part of a value. `a[1] := 2` becomes `a := f(a, (a)[1], 2)`.
pub const ASSIGNED_PART: &str = "aurora_assigned_part";

/// An index into [`Program::variables`].
pub type VariableId = usize;
/// An index into [`Program::texts`].
pub type SqlId = usize;
/// Identifies a block or a loop among those that enclose a statement.
pub type Label = usize;

/// What a parser must know about the routine whose body it reads.
pub struct Header<'a> {
    pub name: &'a str,
    /// The name of each parameter, which may be empty, and whether the caller gives it a value.
    pub parameters: Vec<(&'a str, bool)>,
    pub has_outputs: bool,
    pub returns: Returns,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Returns {
    Value,
    Set,
    Void,
    /// It is a procedure.
    Nothing,
    Trigger,
}

/// What a name means if it fits both a variable and a column.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Precedence {
    #[default]
    Error,
    Variable,
    Column,
}

#[derive(Debug, Default)]
pub struct Program {
    /// The parameters come first.
    pub variables: Vec<Variable>,
    pub texts: Vec<Sql>,
    pub body: Block,
    pub precedence: Precedence,
    /// The variable that tells whether the last statement has found a row.
    pub found: Option<VariableId>,
    /// Whether the error of `INTO STRICT` lists the statement's parameters.
    pub prints_strict_parameters: bool,
    /// Whether it may move a cursor backwards. Its cursors then scroll, unless they are declared not to.
    pub moves_backwards: bool,
    /// The names of the declared variables that hide another.
    pub shadowing: Vec<String>,
    /// Set for one of MySQL's stored programs.
    pub mysql: Option<mysql::Declarations>,
}

impl Program {
    /// Fails if one of its expressions or SQL statements has a syntax error.
    pub fn check_syntax(&self) -> Result<()> {
        self.texts.iter().try_for_each(|sql| {
            aurora_datum::interrupt::spend(1 << 10)?;
            check_syntax(&sql.text).map_err(|error| {
                let place = format!("line {} of the routine's body", sql.line);
                error.without_position().with(Field::Context, place)
            })
        })
    }
}

#[derive(Debug)]
pub struct Variable {
    pub name: String,
    pub ty: VariableType,
    pub default: Option<SqlId>,
    pub is_constant: bool,
    pub is_not_null: bool,
    /// Whether the program mentions it.
    pub is_used: bool,
    pub line: u32,
}

impl Variable {
    pub fn check_assignable(&self) -> Result<()> {
        match self.is_constant {
            true => fail(
                SqlState("22005"),
                format!("variable \"{}\" is declared CONSTANT", self.name),
            ),
            false => Ok(()),
        }
    }
}

#[derive(Clone, Debug)]
pub enum VariableType {
    /// The type of the parameter with the same index.
    Parameter,
    /// The type of the routine's result.
    Result,
    Trigger(TriggerVariable),
    BuiltIn(Type),
    /// The name of a type.
    Written(String),
    /// The name before `%ROWTYPE`.
    RowOf(String),
    /// `%TYPE` of a variable or of a column.
    Like(Reference),
    /// The type with this index among those of a stored program: its parameters, its result, and then its declarations.
    MySql(usize),
    /// That of the column with the variable's name. It stands for `NEW.name` or `OLD.name` in one of MySQL's triggers.
    Column {
        is_new: bool,
    },
    /// The type of whatever is assigned to it.
    Any,
}

#[derive(Clone, Copy, Debug)]
pub enum TriggerVariable {
    New,
    Old,
    Name,
    When,
    Level,
    Operation,
    RelationOid,
    Relation,
    Schema,
    ArgumentCount,
    Arguments,
}

/// A SQL statement. An expression is a `SELECT` of it.
#[derive(Debug)]
pub struct Sql {
    pub text: String,
    /// The names in it that may stand for variables.
    pub references: Vec<Reference>,
    pub is_expression: bool,
    pub line: u32,
}

/// A name with dots, such as `a.b`. That is the field of a variable `a`, or the variable `b` of a block `a`.
#[derive(Clone, Debug)]
pub struct Reference {
    pub path: Vec<String>,
    /// The variables that it may begin with, innermost first, each with the number of parts that name it.
    pub candidates: Vec<(VariableId, usize)>,
}

#[derive(Debug, Default)]
pub struct Block {
    pub label: Label,
    /// The variables that get their defaults whenever the block is entered.
    pub declared: Vec<VariableId>,
    pub steps: Vec<Step>,
    pub handlers: Vec<Handler>,
    /// The variables that give a handler the code and the message of its error.
    pub error_variables: Option<[VariableId; 2]>,
}

#[derive(Debug)]
pub struct Handler {
    pub conditions: Vec<Condition>,
    pub steps: Vec<Step>,
}

#[derive(Debug)]
pub enum Condition {
    /// Any error but a cancellation and a failed assertion.
    Others,
    /// A SQLSTATE. One that ends in `000` stands for its whole class.
    State(String),
}

/// A statement of a program.
#[derive(Debug)]
pub struct Step {
    pub action: Action,
    /// In a body in SQL, it is the number of the statement.
    pub line: u32,
    /// What the context of an error calls it.
    pub name: &'static str,
}

#[derive(Debug)]
pub enum Action {
    Block(Block),
    Assign(Target, SqlId),
    /// `IF` or `CASE`. Without `otherwise`, it is an error if no condition holds.
    Choose {
        /// The value that a `CASE` compares, and the variable through which its conditions read that.
        operand: Option<(VariableId, SqlId)>,
        branches: Vec<(SqlId, Vec<Step>)>,
        otherwise: Option<Vec<Step>>,
    },
    Loop(Label, Iteration, Vec<Step>),
    /// Leaves a block or a loop, or goes on with the loop's next round.
    Jump {
        label: Label,
        continues: bool,
        condition: Option<SqlId>,
    },
    Return(Option<SqlId>),
    ReturnNext(Option<SqlId>),
    ReturnQuery(Query),
    /// The last statement of a body in SQL, whose rows are the result.
    ReturnRows(SqlId),
    Raise(Raise),
    /// Raises the error that is being handled.
    RaiseAgain,
    Assert(SqlId, Option<SqlId>),
    Run(Query, Option<IntoClause>),
    /// Runs a statement and discards its rows.
    Perform(SqlId),
    /// With the variable that each argument consists of, if it does.
    Call(SqlId, Vec<Option<Target>>),
    GetDiagnostics(Vec<(Target, Diagnostic)>),
    Open(Opening),
    /// Without targets, it only moves the cursor.
    Fetch {
        cursor: VariableId,
        direction: Direction,
        /// It multiplies the number in `direction`.
        count: Option<SqlId>,
        targets: Vec<Target>,
    },
    Close(VariableId),
    MySql(mysql::Operation),
    EndTransaction {
        commits: bool,
        chains: bool,
    },
}

#[derive(Debug)]
pub enum Iteration {
    While(Option<SqlId>),
    Count {
        variable: VariableId,
        first: SqlId,
        last: SqlId,
        step: Option<SqlId>,
        is_reverse: bool,
    },
    Rows(Vec<Target>, Query),
    Cursor(Target, Opening),
    /// Over the elements of an array, or over its slices of so many dimensions.
    Elements(Vec<Target>, usize, SqlId),
}

/// A variable, or a field of one.
#[derive(Clone, Debug)]
pub struct Target {
    pub variable: VariableId,
    pub field: Option<String>,
}

impl From<VariableId> for Target {
    fn from(variable: VariableId) -> Target {
        Target {
            variable,
            field: None,
        }
    }
}

#[derive(Debug)]
pub struct IntoClause {
    pub targets: Vec<Target>,
    /// Whether the statement must give exactly one row.
    pub is_strict: bool,
}

#[derive(Debug)]
pub enum Query {
    Written(SqlId),
    /// An expression that gives the text, and one for each parameter.
    Computed(SqlId, Vec<SqlId>),
}

/// How a cursor is opened.
#[derive(Debug)]
pub struct Opening {
    /// The variable that has the cursor's name.
    pub cursor: VariableId,
    pub arguments: Vec<(VariableId, SqlId)>,
    pub query: Query,
    pub scrolls: Option<bool>,
}

#[derive(Debug)]
pub struct Raise {
    /// `None` for an error.
    pub severity: Option<&'static str>,
    /// The name of a condition, or a SQLSTATE.
    pub condition: Option<String>,
    /// The parts of the message around its arguments. It is empty if there is no message.
    pub parts: Vec<String>,
    pub arguments: Vec<SqlId>,
    /// Each with its keyword.
    pub options: Vec<(&'static str, RaiseOption, SqlId)>,
}

#[derive(Clone, Copy, Debug)]
pub enum RaiseOption {
    Code,
    Field(Field),
}

#[derive(Clone, Copy, Debug)]
pub enum Diagnostic {
    RowCount,
    /// The routines that are running.
    CallStack,
    /// The code of the error that is being handled.
    ErrorCode,
    ErrorField(Field),
}
