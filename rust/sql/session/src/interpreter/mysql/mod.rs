//! The steps that only MySQL's stored programs have.
//!
//! | module | contents |
//! |---|---|
//! | `row` | the types of variables, and a trigger's `NEW` and `OLD` |
//! | `conditions` | handlers, `SIGNAL` and `GET DIAGNOSTICS` |

mod conditions;
mod row;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_binder::ValueType;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::program::mysql::{Operation, Receiver};
use aurora_sql_syntax::program::{Query, SqlId};
use aurora_sql_system::client::Warning;

pub(super) use row::TriggerRow;

use super::backend::{Answer, Origin, Wanted};
use super::frame::{Flow, Frame};

const NO_DATA: (u16, &str) = (1329, "No data - zero rows fetched, selected, or processed");

#[derive(Default)]
pub(super) struct ProgramState {
    cursors: Vec<Cursor>,
    /// For each running handler, the conditions at its start. The last one has activated it.
    stacked: Vec<Vec<Warning>>,
    /// Whether the diagnostics area is still that of a handler's start.
    has_handled_conditions: bool,
    /// Set once an error has found no handler, so that the statements around the failed one do not search again.
    is_failing: bool,
}

/// As in MySQL, OPEN reads all rows. So a cursor outlasts a commit, and sees no later change.
struct Cursor {
    query: SqlId,
    answer: Answer,
    next: usize,
}

fn fault<T>(state: &'static str, number: u16, message: impl Into<String>) -> Result<T> {
    Err(Error::new(SqlState(state), message).mysql(number))
}

fn typed_row(answer: &mut Answer, index: usize) -> Result<Vec<(Datum, ValueType)>> {
    let typed = |(value, column): (Datum, &OutputColumn)| {
        (value, ValueType::shaped(column.ty, column.shape))
    };
    let values = answer.rows.row(index)?.to_vec();
    Ok(values
        .into_iter()
        .zip(answer.columns().unwrap_or_default())
        .map(typed)
        .collect())
}

impl Frame<'_> {
    pub fn operate(&mut self, operation: &Operation) -> Result<Flow> {
        match operation {
            Operation::Statement {
                scope,
                clears,
                action,
            } => return self.with_handlers(*scope, *clears, action),
            Operation::Run(id) => {
                let answer = self.query(&Query::Written(*id), Wanted::All)?;
                if answer.columns().is_some() {
                    self.backend.for_mysql()?.send(answer)?;
                }
            }
            Operation::SelectInto(id, receivers) => self.select_into(*id, receivers)?,
            Operation::Call(id, receivers) => self.call_stored(*id, receivers)?,
            Operation::Declare(id) => self.mysql.cursors.retain(|of| of.query != *id),
            Operation::Open(id) if self.cursor(*id).is_ok() => {
                return fault("24000", 1325, "Cursor is already open");
            }
            Operation::Open(id) => {
                let answer = self.query(&Query::Written(*id), Wanted::All)?;
                self.mysql.cursors.push(Cursor {
                    query: *id,
                    answer,
                    next: 0,
                });
            }
            Operation::Fetch(id, receivers) => self.fetch_into(self.cursor(*id)?, receivers)?,
            Operation::Close(id) => drop(self.mysql.cursors.remove(self.cursor(*id)?)),
            Operation::Signal(signal) => self.signal(signal)?,
            Operation::GetDiagnostics(query) => self.read_diagnostics(query)?,
        }
        Ok(Flow::Next)
    }

    fn receive(&mut self, receiver: &Receiver, (value, ty): (Datum, ValueType)) -> Result<()> {
        self.store(receiver.variable, value, &ty)?;
        self.act(&receiver.assignment).map(drop)
    }

    fn cursor(&self, query: SqlId) -> Result<usize> {
        let found = self.mysql.cursors.iter().position(|of| of.query == query);
        found.map_or_else(|| fault("24000", 1326, "Cursor is not open"), Ok)
    }

    fn fetch_into(&mut self, cursor: usize, receivers: &[Receiver]) -> Result<()> {
        let Cursor { answer, next, .. } = &mut self.mysql.cursors[cursor];
        if answer.columns().map(<[_]>::len) != Some(receivers.len()) {
            return fault("42804", 1328, "Incorrect number of FETCH variables");
        } else if *next == answer.rows.len() {
            return fault("P0002", NO_DATA.0, NO_DATA.1);
        }
        let row = typed_row(answer, *next)?;
        *next += 1;
        receivers
            .iter()
            .zip(row)
            .try_for_each(|(to, value)| self.receive(to, value))
    }

    fn select_into(&mut self, id: SqlId, receivers: &[Receiver]) -> Result<()> {
        let mut answer = self.query(&Query::Written(id), Wanted::First(2))?;
        if answer.columns().map(<[_]>::len) != Some(receivers.len()) {
            return fault(
                "21000",
                1222,
                "The used SELECT statements have a different number of columns",
            );
        }
        match answer.rows.len() {
            0 => self.session_state()?.mysql.lock().current.add(
                "Warning",
                NO_DATA.0,
                NO_DATA.1.to_owned(),
            ),
            _ => receivers
                .iter()
                .zip(typed_row(&mut answer, 0)?)
                .try_for_each(|(to, value)| self.receive(to, value))?,
        }
        self.session_state()?.mysql.lock().row_count = answer.rows.len() as i64;
        match answer.rows.len() {
            0 | 1 => Ok(()),
            _ => fault("21000", 1172, "Result consisted of more than one row"),
        }
    }

    /// The session assigns the outputs that go to user variables.
    fn call_stored(&mut self, id: SqlId, receivers: &[Option<Receiver>]) -> Result<()> {
        let mut answer = self.query(&Query::Written(id), Wanted::All)?;
        let (Origin::Call(procedure), false) = (&answer.origin, answer.rows.is_empty()) else {
            return Ok(());
        };
        let outputs = Vec::from_iter(
            receivers
                .iter()
                .zip(&procedure.positions)
                .filter_map(|(to, at)| at.map(|_| to)),
        );
        for (receiver, value) in outputs.into_iter().zip(typed_row(&mut answer, 0)?) {
            if let Some(receiver) = receiver {
                self.receive(receiver, value)?;
            }
        }
        Ok(())
    }
}
