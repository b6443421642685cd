//! Operators that have no input and read no table.

use std::sync::Arc;

use aurora_datum::{Body, Datum, Result, RowIter};
use aurora_sql_plan::{Expr, ExprKind, RoutineCall, SetCall, Slot};

use super::env::{Env, internal};
use super::expression::invocation::SetRows;
use super::external;
use super::operator::Operator;
use super::rows::{Rows, restore};
use crate::execute::change::triggers::TransitionTable;

pub(super) struct ValuesScan<'p> {
    rows: &'p [Vec<Expr>],
    slots: &'p [Slot],
    next: usize,
}

impl<'p> ValuesScan<'p> {
    pub fn new(rows: &'p [Vec<Expr>], slots: &'p [Slot]) -> ValuesScan<'p> {
        ValuesScan {
            rows,
            slots,
            next: 0,
        }
    }
}

impl<'p> Operator<'p> for ValuesScan<'p> {
    fn open(&mut self, _: &mut Env<'_, 'p>) -> Result<()> {
        self.next = 0;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(row) = self.rows.get(self.next) else {
            return Ok(false);
        };
        self.next += 1;
        for (slot, expr) in self.slots.iter().zip(row) {
            env.slots[*slot] = env.value(expr)?;
        }
        Ok(true)
    }
}

pub(super) struct FunctionScan<'p> {
    calls: &'p [SetCall],
    ordinality: Option<Slot>,
    /// `None` for a call that has ended.
    running: Vec<Option<SetRows>>,
    count: i64,
}

impl<'p> FunctionScan<'p> {
    pub fn new(calls: &'p [SetCall], ordinality: Option<Slot>) -> FunctionScan<'p> {
        FunctionScan {
            calls,
            ordinality,
            running: Vec::new(),
            count: 0,
        }
    }
}

/// The user's function that gives the rows of a call, with its arguments.
fn set_routine(call: &SetCall) -> Option<(&Arc<RoutineCall>, &[Expr])> {
    match &call.arguments.first()?.kind {
        ExprKind::Routine(set, arguments) if set.routine().returns_set => Some((set, arguments)),
        _ => None,
    }
}

fn start<'p>(env: &mut Env<'_, 'p>, call: &'p SetCall) -> Result<Option<SetRows>> {
    match set_routine(call) {
        Some((set, arguments)) => env.routine_rows(set, arguments),
        None => Ok(start_built_in(env, call)?.map(SetRows::from)),
    }
}

#[inline]
fn next_row(
    env: &mut Env<'_, '_>,
    call: &SetCall,
    rows: &mut SetRows,
) -> Result<Option<Vec<Datum>>> {
    loop {
        if let Some(row) = rows.known.next() {
            return row.map(Some);
        }
        let Some((unread, (set, _))) = rows.unread.take().zip(set_routine(call)) else {
            return Ok(None);
        };
        *rows = env.resume_set_routine(set, unread)?;
    }
}

fn start_built_in<'p>(env: &mut Env<'_, 'p>, call: &'p SetCall) -> Result<Option<RowIter>> {
    if let (Some(lookup), Body::ExternalSet(number)) = (call.lookup, call.function.body) {
        let relation = (call.function, number);
        return external::look_up(env, relation, lookup, &call.arguments[0]).map(Some);
    }
    let (arguments, context) = (env.list(&call.arguments)?, &env.run.context);
    if let Some(rows) = TransitionTable::rows_of(&arguments) {
        return Ok(Some(rows));
    }
    let is_null = call.function.strict && arguments.iter().any(Datum::is_null);
    let one_row = |value| Some(Box::new(std::iter::once(Ok(vec![value]))) as RowIter);
    match call.function.body {
        Body::Set(_) | Body::ExternalSet(_) if is_null => Ok(None),
        Body::Scalar(_) | Body::External(_) if is_null => Ok(one_row(Datum::Null)),
        Body::ExternalSet(number) => external::rows(env, number, &arguments).map(Some),
        Body::External(number) => external::value(env, number, &arguments).map(one_row),
        Body::Set(body) => body(context, &arguments).map(Some),
        Body::Scalar(body) => body(context, &arguments).map(one_row),
        Body::Aggregate(_) => Err(internal("an aggregate is called as a table function")),
    }
}

impl<'p> Operator<'p> for FunctionScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.running = self
            .calls
            .iter()
            .map(|call| start(env, call))
            .collect::<Result<_>>()?;
        self.count = 0;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        for (call, running) in self.calls.iter().zip(&mut self.running) {
            let row = running.as_mut().map(|rows| next_row(env, call, rows));
            match row.transpose()?.flatten() {
                Some(row) => restore(env.slots, &call.slots, &row),
                None => {
                    *running = None;
                    env.set_null(&call.slots);
                }
            }
        }
        self.count += 1;
        if let Some(slot) = self.ordinality {
            env.slots[slot] = Datum::Int(self.count);
        }
        Ok(self.running.iter().any(Option::is_some))
    }
}

pub(super) struct WorkTableScan<'p> {
    id: usize,
    slots: &'p [Slot],
    rows: Option<Arc<Rows<'p>>>,
    next: usize,
}

impl<'p> WorkTableScan<'p> {
    pub fn new(id: usize, slots: &'p [Slot]) -> WorkTableScan<'p> {
        WorkTableScan {
            id,
            slots,
            rows: None,
            next: 0,
        }
    }
}

impl<'p> Operator<'p> for WorkTableScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        (self.rows, self.next) = (env.caches.work_tables.get(&self.id).cloned(), 0);
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(rows) = self.rows.as_ref().filter(|rows| self.next < rows.len()) else {
            return Ok(false);
        };
        restore(env.slots, self.slots, rows.row(self.next));
        self.next += 1;
        Ok(true)
    }
}
