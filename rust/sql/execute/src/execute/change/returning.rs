//! RETURNING, with the old and the new row.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, RowImages, Slot};

use super::Changer;
use super::hooks::RowEvent;
use crate::execute::env::Env;

/// Computes the old or the new row from the target's slots.
fn copy<'p>(env: &mut Env<'_, 'p>, image: &'p [(Slot, Expr)]) -> Result<()> {
    for (slot, value) in image {
        env.slots[*slot] = env.value(value)?;
    }
    Ok(())
}

fn complete<'p>(env: &mut Env<'_, 'p>, images: &'p RowImages, event: RowEvent) -> Result<()> {
    let (action, in_slots, absent) = match event {
        RowEvent::Insert => ("INSERT", &images.new, &images.old[..]),
        RowEvent::Update => ("UPDATE", &images.new, &[][..]),
        RowEvent::Delete => ("DELETE", &images.old, &images.new[..]),
    };
    env.slots[images.action] = Datum::text(action);
    for (slot, _) in absent {
        env.slots[*slot] = Datum::Null;
    }
    copy(env, in_slots)
}

impl<'p> Changer<'p> {
    /// Called before an update overwrites the row in the target's slots.
    #[inline]
    pub(super) fn keep_old_row(&self, env: &mut Env<'_, 'p>) -> Result<()> {
        match &self.change.images {
            Some(images) => copy(env, &images.old),
            None => Ok(()),
        }
    }

    /// Counts the row that is in the target's slots, and computes RETURNING.
    pub(super) fn report(&mut self, env: &mut Env<'_, 'p>, event: RowEvent) -> Result<()> {
        self.count += 1;
        if !self.is_part && env.run.statement.columns.is_none() {
            return Ok(());
        }
        if env.reads_xmin(self.table) && event != RowEvent::Delete {
            env.note_written_version(self.table, self.slots)?;
        }
        if let Some(images) = &self.change.images {
            complete(env, images, event)?;
        }
        self.returned.push(env.list(&self.change.returning)?)
    }
}
