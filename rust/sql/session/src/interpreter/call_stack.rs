//! Where each running routine is, for the context of errors and notices.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{Error, Field, truncated};
use aurora_sql_catalog::Language;
use aurora_sql_plan::RoutineCall;

/// A context gets no further lines once it is so long, as it is in an endless recursion.
const CONTEXT_BYTES_MAX: usize = 16 << 10;

thread_local! {
    /// The routines that wait for a statement or an expression, outermost first, each with the line for that statement.
    static CALLERS: RefCell<Vec<Caller>> = const { RefCell::new(Vec::new()) };
}

type Caller = (Arc<Title>, Place, Option<Arc<str>>);

/// How a context names a routine.
pub(super) struct Title {
    pub is_sql: bool,
    is_mysql: bool,
    name: String,
}

#[derive(Clone, Copy)]
pub(super) enum Place {
    Outside,
    /// The line of a variable that gets its default.
    Declaration(u32),
    /// The line and the name of a step.
    Step(u32, &'static str),
}

impl Title {
    pub fn of(call: &RoutineCall) -> Title {
        let (object, is_sql) = (&call.object, call.routine().language == Language::Sql);
        // A DO block has no OID.
        let name = if is_sql || object.oid == 0 {
            object.name.name.clone()
        } else {
            object.signature()
        };
        Title {
            is_sql,
            is_mysql: call.routine().language == Language::MySql,
            name,
        }
    }

    pub fn line(&self, place: Place) -> String {
        let name = &self.name;
        match (self.is_sql, place) {
            _ if self.is_mysql => format!("MySQL stored program {name}"),
            (true, Place::Step(number, _)) => format!("SQL function \"{name}\" statement {number}"),
            (true, _) => format!("SQL function \"{name}\""),
            (false, Place::Outside) => format!("PL/pgSQL function {name}"),
            (false, Place::Declaration(line)) => {
                format!(
                    "PL/pgSQL function {name} line {line} during statement block local variable initialization"
                )
            }
            (false, Place::Step(line, step)) => {
                format!("PL/pgSQL function {name} line {line} at {step}")
            }
        }
    }

    /// The whole context of a place in this routine, innermost first.
    pub fn with_callers(&self, place: Place) -> String {
        let mut context = self.line(place);
        CALLERS.with_borrow(|callers| {
            for (title, place, statement) in callers.iter().rev() {
                if context.len() < CONTEXT_BYTES_MAX {
                    context.extend(statement.iter().flat_map(|line| ["\n", &**line]));
                    context.extend(["\n", title.line(*place).as_str()]);
                }
            }
        });
        context
    }
}

pub(super) fn statement_line(text: &str, is_expression: bool) -> Arc<str> {
    let text = truncated(text, CONTEXT_BYTES_MAX / 2);
    match text.strip_prefix("SELECT ").filter(|_| is_expression) {
        Some(expression) => format!("SQL expression \"{expression}\"").into(),
        None => format!("SQL statement \"{text}\"").into(),
    }
}

/// Adds a line to the context of an error. Its position is dropped, because the client has not sent that text.
#[cold]
pub(super) fn with_line(error: Error, line: &str) -> Error {
    let context = match error.field(Field::Context) {
        Some(inner) if inner.len() >= CONTEXT_BYTES_MAX => return error,
        Some(inner) => format!("{inner}\n{line}"),
        None => line.to_owned(),
    };
    error.without_position().with(Field::Context, context)
}

/// Lists a routine among the callers until it is dropped.
pub(super) struct Waiting(());

impl Waiting {
    pub fn at(title: &Arc<Title>, place: Place, statement: Option<&Arc<str>>) -> Waiting {
        CALLERS.with_borrow_mut(|callers| callers.push((title.clone(), place, statement.cloned())));
        Waiting(())
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        CALLERS.with_borrow_mut(Vec::pop);
    }
}
