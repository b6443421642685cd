//! Operators that pass on the rows of one input as they come.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_plan::{Expr, Slot};

use super::batch::{Morsel, Stage, Supply};
use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::parallel_query::key_filter::KeyFilter;
use super::rows::gather;

pub(super) struct Filter<'p> {
    pub input: Node<'p>,
    pub conditions: &'p [Expr],
}

impl<'p> Operator<'p> for Filter<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.input.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while self.input.next(env)? {
            if env.passes(self.conditions)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.input.open_filtered(env, filters)
    }

    fn supply(&mut self, run: &Run) -> Supply {
        self.input.supply(run).through(self.conditions)
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let morsel = self.input.next_morsel(env)?;
        Ok(morsel.map(|morsel| morsel.then(Stage::Filter(self.conditions.iter().collect()))))
    }
}

pub(super) struct Compute<'p> {
    pub input: Node<'p>,
    pub columns: &'p [(Slot, Expr)],
}

impl<'p> Operator<'p> for Compute<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.input.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if !self.input.next(env)? {
            return Ok(false);
        }
        for (slot, expr) in self.columns {
            env.slots[*slot] = env.value(expr)?;
        }
        Ok(true)
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        let origin = |slot| match self.columns.iter().find(|(own, _)| *own == slot) {
            Some((_, value)) => value.as_slot(),
            None => Some(slot),
        };
        self.input
            .open_filtered(env, &KeyFilter::renamed(filters, origin))
    }

    fn supply(&mut self, run: &Run) -> Supply {
        let values = self.columns.iter().map(|(_, value)| value);
        self.input.supply(run).through(values)
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let morsel = self.input.next_morsel(env)?;
        Ok(morsel.map(|morsel| morsel.then(Stage::Compute(self.columns))))
    }
}

pub(super) struct Limit<'p> {
    input: Node<'p>,
    offset: Option<&'p Expr>,
    count: Option<&'p Expr>,
    ties: &'p [Slot],
    to_skip: u64,
    to_give: u64,
    /// The values of `ties` in the last row within the count.
    last: Vec<Datum>,
}

impl<'p> Limit<'p> {
    pub fn new(
        input: Node<'p>,
        offset: Option<&'p Expr>,
        count: Option<&'p Expr>,
        ties: &'p [Slot],
    ) -> Limit<'p> {
        Limit {
            input,
            offset,
            count,
            ties,
            to_skip: 0,
            to_give: 0,
            last: Vec::new(),
        }
    }
}

fn row_count<'p>(
    env: &mut Env<'_, 'p>,
    expr: Option<&'p Expr>,
    clause: &str,
    state: SqlState,
) -> Result<Option<u64>> {
    let Some(expr) = expr else { return Ok(None) };
    let negative = |_| Error::new(state, format!("{clause} must not be negative"));
    integer_of(&env.value(expr)?)
        .map(u64::try_from)
        .transpose()
        .map_err(negative)
}

impl<'p> Operator<'p> for Limit<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.to_skip = row_count(
            env,
            self.offset,
            "OFFSET",
            SqlState::INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE,
        )?
        .unwrap_or(0);
        self.to_give = row_count(
            env,
            self.count,
            "LIMIT",
            SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE,
        )?
        .unwrap_or(u64::MAX);
        self.last.clear();
        if self.to_give == 0 {
            return Ok(());
        }
        self.input.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.to_give == 0 {
            let has_row = !self.last.is_empty() && self.input.next(env)?;
            return Ok(has_row
                && self
                    .ties
                    .iter()
                    .map(|slot| &env.slots[*slot])
                    .eq(&self.last));
        }
        while self.to_skip > 0 && self.input.skip(env)? {
            self.to_skip -= 1;
        }
        let has_row = self.input.next(env)?;
        self.to_give -= 1;
        if self.to_give == 0 {
            gather(env.slots, self.ties, &mut self.last);
        }
        Ok(has_row)
    }
}

/// The limit of a query with `SQL_CALC_FOUND_ROWS`. After its last row, it counts the rest of its input.
pub(super) struct CountingLimit<'p> {
    limit: Limit<'p>,
    found: u64,
}

impl<'p> CountingLimit<'p> {
    pub fn new(input: Node<'p>, offset: Option<&'p Expr>, count: Option<&'p Expr>) -> Self {
        CountingLimit {
            limit: Limit::new(input, offset, count, &[]),
            found: 0,
        }
    }
}

impl<'p> Operator<'p> for CountingLimit<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.found = 0;
        self.limit.open(env)?;
        // A plain limit of 0 has left its input closed.
        match self.limit.to_give {
            0 => self.limit.input.open(env),
            _ => Ok(()),
        }
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Limit {
            input,
            to_skip,
            to_give,
            ..
        } = &mut self.limit;
        loop {
            let is_given = self
                .found
                .checked_sub(*to_skip)
                .is_some_and(|at| at < *to_give);
            let has_row = if is_given {
                input.next(env)?
            } else {
                input.skip(env)?
            };
            if !has_row {
                break;
            }
            self.found += 1;
            if is_given {
                return Ok(true);
            }
        }
        if let Some(session) = &env.run.settings.session {
            session.mysql.lock().current.found_rows = Some(self.found);
        }
        Ok(false)
    }
}
