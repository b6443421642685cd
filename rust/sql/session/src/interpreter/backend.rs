//! What a routine needs from a session.

use std::sync::Arc;

use aurora_datum::{CompositeField, Datum, Error, Result};
use aurora_sql_binder::{Namespace, ParameterNames, ValueType};
use aurora_sql_execute::{Evaluator, RowFile};
use aurora_sql_plan::{Action, OutputColumn, ProcedureCall, Statement};
use aurora_sql_syntax::Direction;
use aurora_sql_system::client::{Notice, SessionState};
use aurora_sql_system::settings::Settings;

/// A statement of a routine, with the values of its variables.
pub(crate) struct Embedded<'a> {
    pub text: &'a str,
    pub names: &'a Arc<ParameterNames>,
    pub values: Vec<Datum>,
    /// False for the computed text of `EXECUTE`, in which no procedure may end the transaction.
    pub is_written: bool,
}

/// Which rows of a statement a routine reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// None, but the statement runs to its end.
    Count,
    First(usize),
    All,
    /// As many as a loop gets to.
    InParts,
    /// As many as the caller of a set-returning function reads. [`Backend::read_unread`] gives the later ones.
    AsRead,
}

impl Wanted {
    pub fn rows_max(self) -> usize {
        match self {
            Wanted::Count => 0,
            Wanted::First(count) => count,
            Wanted::All | Wanted::InParts | Wanted::AsRead => usize::MAX,
        }
    }
}

/// The result of a statement. Its rows do not depend on the transaction any more.
pub(crate) struct Answer {
    pub origin: Origin,
    pub rows: RowFile,
    /// The number of rows that the statement has changed, or else given.
    pub count: u64,
    /// Identifies the further rows of a loop's query, if there may be any.
    pub rest: Option<u64>,
}

pub(crate) enum Origin {
    Plan(Arc<Statement>),
    Call(Arc<ProcedureCall>),
    /// Any other statement, with its columns if it has rows.
    Command(Option<Vec<OutputColumn>>),
}

impl Answer {
    pub fn columns(&self) -> Option<&[OutputColumn]> {
        match &self.origin {
            Origin::Plan(statement) => statement.columns.as_deref(),
            Origin::Call(procedure) => procedure.columns.as_deref(),
            Origin::Command(columns) => columns.as_deref(),
        }
    }

    pub(super) fn is_change(&self) -> bool {
        matches!(&self.origin, Origin::Plan(statement) if matches!(statement.action, Action::Change(_)))
    }

    /// The type of its rows as records.
    pub(super) fn row_type(&self) -> ValueType {
        let field = |of: &OutputColumn| {
            CompositeField::new(of.name.clone(), of.shape.declared(of.ty, of.modifier))
        };
        let columns = self.columns().unwrap_or_default().iter();
        ValueType::of_record(columns.clone().map(field).collect())
            .with_field_collations(columns.map(|of| of.shape.collation.collation()))
    }

    /// Its first row, or else no values.
    pub(super) fn first_row(&mut self) -> Result<&[Datum]> {
        if self.rows.is_empty() {
            Ok(&[])
        } else {
            self.rows.row(0)
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct CursorUse {
    pub scrolls: Option<bool>,
    /// Whether a loop reads it, so that it must outlive a commit or a rollback in that loop.
    pub is_pinned: bool,
}

pub(crate) trait Backend {
    fn settings(&self) -> &Arc<Settings>;

    /// An evaluator for the present transaction and settings.
    fn evaluator(&mut self) -> Result<Evaluator>;

    /// Whether names still mean what they did when the routine's instance was made.
    fn has_same_names(&mut self) -> Result<bool>;

    /// Calls the binder, on a large stack.
    fn bind(&mut self, bind: &dyn Fn(&Namespace<'_>) -> Result<Statement>) -> Result<Statement>;

    fn run(&mut self, statement: Embedded<'_>, wanted: Wanted) -> Result<Answer>;

    /// Replaces the rows of an answer with the next part of its `rest`.
    fn read_on(&mut self, _answer: &mut Answer, _rest: u64) -> Result<()> {
        Err(Error::unsupported("reading a query in parts in this place"))
    }

    /// The next rows of a SQL function's last statement, if the function has been resumed for them.
    fn read_unread(&mut self) -> Result<Option<Answer>> {
        Ok(None)
    }

    /// Discards the `rest` of an answer.
    fn end_loop(&mut self, _rest: u64) {}

    /// Computes an expression that calls other routines, as if it were a statement.
    fn calling(&mut self, compute: &mut dyn FnMut() -> Result<Datum>) -> Result<Datum>;

    fn notify(&mut self, notice: Notice) -> Result<()>;

    /// Begins work that can be undone. One of the next two methods ends it.
    fn savepoint(&mut self) -> Result<()>;

    fn release(&mut self) -> Result<()>;

    /// Returns the error as the client would have got it. It fails with that error if the transaction cannot go on.
    fn roll_back(&mut self, error: Error) -> Result<Error>;

    /// Hears of an error that a handler has caught.
    fn note_handled(&mut self, _: &Error) {}

    fn end_transaction(&mut self, commits: bool, chains: bool) -> Result<()>;

    /// Returns the cursor's name, which it chooses unless one is given.
    fn open(
        &mut self,
        name: Option<String>,
        query: Embedded<'_>,
        usage: CursorUse,
    ) -> Result<String>;

    fn fetch(&mut self, cursor: &str, direction: Direction, wanted: Wanted) -> Result<Answer>;

    fn close(&mut self, cursor: &str) -> Result<()>;

    fn for_mysql(&mut self) -> Result<&mut dyn MySqlBackend> {
        Err(Error::unsupported(
            "a stored program of MySQL in this place",
        ))
    }
}

/// What one of MySQL's stored programs needs besides.
pub(crate) trait MySqlBackend {
    /// It has the diagnostics area.
    fn state(&self) -> &Arc<SessionState>;

    /// Keeps the rows of a query for the client.
    fn send(&mut self, result: Answer) -> Result<()>;

    /// Puts an error into the diagnostics area. It fails with the error if no handler may catch that.
    fn catch(&mut self, error: Error) -> Result<()>;
}
