//! Writes the rows of INSERT ... SELECT in batches, for as long as no trigger can tell.
//!
//! AFTER triggers fire when all rows are written, so they never can. A BEFORE trigger cannot while it only computes, as in
//! `NEW.name := lower(NEW.name)`. A call that is about to do more stops before it has any effect. Then the earlier rows are
//! written, the call is repeated, and the remaining rows go one at a time.

use std::mem::take;

use aurora_datum::{Body, Datum, Result, SqlState};
use aurora_page::Value;
use aurora_sql_catalog::error::cluster_cause;
use aurora_sql_plan::{ChangeKind, Expr, ExprKind, Plan};
use aurora_sql_syntax::tables::TriggerEvent::Insert;

use super::set::TriggerSet;
use crate::execute::Series;
use crate::execute::change::Changer;
use crate::execute::change::hooks::RowEvent;
use crate::execute::change::write::{assign_auto_increment, insert_all};
use crate::execute::env::Env;
use crate::execute::rows::restore;
use crate::execute::spill::RowQueue;

/// Fewer rows are not worth a batch.
const SOURCE_ROWS_MIN: usize = 32;
const BATCH_ROWS_MAX: usize = 1024;
const BATCH_BYTES_MAX: usize = 256 << 10;

struct Batcher<'a, 'p> {
    changer: &'a mut Changer<'p>,
    source: &'a mut RowQueue<'p>,
    values: &'p [Option<Expr>],
    /// The position of the column that gets the next auto-increment value.
    numbered: Option<usize>,
    has_after_triggers: bool,
    /// How many rows of the source have been read.
    read: usize,
    /// Room for the stored form of the row in the slots.
    row: Vec<Value>,
    /// The rows that are yet to be written, and the size of their values.
    batch: Vec<Vec<Value>>,
    bytes: usize,
}

/// Whether it calls a function such as `set_config` or `pg_trigger_depth`, for which it matters when a trigger runs.
fn uses_session(expr: &Expr) -> bool {
    expr.contains(&|part| match &part.kind {
        ExprKind::Call(function, _) => {
            !matches!(function.body, Body::Scalar(_)) && function.name != "nextval"
        }
        _ => false,
    })
}

impl<'p> Changer<'p> {
    /// Runs a change that [`Changer::inserts_without_reading`]. Returns false, with nothing done, if batches do not suit it.
    pub(in crate::execute::change) fn insert_in_batches(
        &mut self,
        env: &mut Env<'_, 'p>,
        source: &mut RowQueue<'p>,
    ) -> Result<bool> {
        let change = self.change;
        let ChangeKind::Insert { values, .. } = &change.kind else {
            return Ok(false);
        };
        // A batch locks its keys in ascending order, and the author of a VALUES list may rely on another.
        if source.len() < SOURCE_ROWS_MIN
            || matches!(change.source.plan, Plan::Values { .. })
            || self.table.view.is_some()
            || !change.view_checks.is_empty()
            || !change.policy_checks.is_empty()
            || change.exprs().into_iter().any(uses_session)
            || self.has_mysql_triggers(env)?
        {
            return Ok(false);
        }
        let (has_before_triggers, series, has_after_triggers) =
            env.with_events(|_, firing, events| {
                let operation = events.operation(firing, self.table, Insert, &[])?;
                Ok((
                    events.has_row_triggers(operation, false),
                    events.before_row_series(operation),
                    events.has_row_triggers(operation, true)
                        || events.has_transition_tables(operation),
                ))
            })?;
        if has_before_triggers && series.is_none() {
            return Ok(false);
        }
        let batcher = Batcher {
            changer: self,
            source,
            values,
            numbered: values.iter().position(Option::is_none),
            has_after_triggers,
            read: 0,
            row: Vec::new(),
            batch: Vec::new(),
            bytes: 0,
        };
        batcher.run(env, series).map(|()| true)
    }
}

impl<'p> Batcher<'_, 'p> {
    fn run(mut self, env: &mut Env<'_, 'p>, before_trigger: Option<usize>) -> Result<()> {
        while self.read_row(env)? {
            let filled = match before_trigger {
                Some(index) => self.fill_through_trigger(env, index),
                None => self.fill(env),
            };
            // After a cancel, a deadlock or the like, nothing more can be written.
            if matches!(&filled, Err(error) if error.state() == SqlState::QUERY_CANCELED || cluster_cause(error).is_some())
            {
                return filled;
            }
            // The violation of an earlier row precedes the error of a later one.
            insert_all(env, self.changer.table, take(&mut self.batch))?;
            self.bytes = 0;
            match filled {
                Err(error) if error.state() == Series::NEEDS_WRITES => {
                    return self.insert_singly(env);
                }
                filled => filled?,
            }
        }
        Ok(())
    }

    /// Puts the next row into the slots, unless the source has ended or the batch is full.
    fn read_row(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.read == self.source.len()
            || self.batch.len() == BATCH_ROWS_MAX
            || self.bytes >= BATCH_BYTES_MAX
        {
            return Ok(false);
        }
        env.tick()?;
        restore(
            env.slots,
            &self.changer.change.source.slots,
            self.source.row(self.read)?,
        );
        self.read += 1;
        self.changer.compute_values(env, self.values)?;
        self.row = self.changer.number_row(env, self.numbered)?;
        Ok(true)
    }

    /// Adds the row in the slots to the batch.
    fn add_row(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let mut row = take(&mut self.row);
        self.changer.store_row(env, &mut row)?;
        if self.numbered.is_none() {
            assign_auto_increment(env, self.changer.table, &mut row)?;
        }
        self.bytes += size_of_val(&row[..]) + row.iter().map(Value::heap_bytes).sum::<usize>();
        self.batch.push(row);
        if self.has_after_triggers {
            self.changer.queue_after_row(env, Insert, None)?;
        }
        self.changer.report(env, RowEvent::Insert)
    }

    /// Fills the batch, from the row in the slots on.
    fn fill(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        loop {
            self.add_row(env)?;
            if !self.read_row(env)? {
                return Ok(());
            }
        }
    }

    /// The same with the BEFORE trigger that has this index.
    fn fill_through_trigger(&mut self, env: &mut Env<'_, 'p>, index: usize) -> Result<()> {
        env.with_firing(|env, firing| {
            let (set, slots) = (
                TriggerSet::of(firing, self.changer.table)?,
                self.changer.slots,
            );
            let mut row = self.changer.row_in_slots(env);
            let first = [Datum::Null, set.image(Some(&row), false)];
            set.call_series(firing, (index, Insert), first, &mut |result, may_follow| {
                if !matches!(result, Datum::Null) {
                    set.copy_image(&result, false, &mut row);
                    for (value, slot) in row.iter_mut().zip(slots) {
                        env.slots[*slot] = take(value);
                    }
                    self.add_row(env)?;
                }
                if !may_follow || !self.read_row(env)? {
                    return Ok(None);
                }
                for (value, slot) in row.iter_mut().zip(slots) {
                    value.clone_from(&env.slots[*slot]);
                }
                Ok(Some([Datum::Null, set.image(Some(&row), false)]))
            })
        })
    }

    /// Inserts the row in the slots and all later ones, without batches.
    fn insert_singly(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        loop {
            self.changer
                .insert_numbered(env, take(&mut self.row), self.numbered, None)?;
            if !self.read_row(env)? {
                return Ok(());
            }
        }
    }
}
