//! Reads one row by a primary key that is given as constants and parameters.
//!
//! Most statements of a transaction do. A [`TableScan`](super::TableScan) gives the same row, but spends more on its
//! ranges and on the choice of its method than the lookup takes.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::key_ranges::whole_key;
use aurora_sql_plan::{Comparison, ExprKind, Restriction, Scan};

use super::tally::Tally;
use crate::execute::env::Env;
use crate::execute::operator::Operator;

pub(in crate::execute) struct KeyLookup<'p> {
    scan: &'p Scan,
    /// An equality for each part of the key.
    points: &'p [Restriction],
    is_read: bool,
    tally: Tally<'p>,
}

fn operand(point: &Restriction) -> Option<&ExprKind> {
    match point {
        Restriction::Compare(Comparison::Eq, value) => Some(&value.kind),
        _ => None,
    }
}

impl<'p> KeyLookup<'p> {
    /// `None` if the scan is of another kind.
    pub fn of(scan: &'p Scan) -> Option<KeyLookup<'p>> {
        let points = &scan.access.key_range()?.points;
        let is_given = |point| {
            matches!(
                operand(point),
                Some(ExprKind::Constant(_) | ExprKind::Parameter(_))
            )
        };
        (scan.gate.is_none()
            && scan.access.is_key_lookup(&scan.table)
            && points.iter().all(is_given))
        .then(|| KeyLookup {
            scan,
            points,
            is_read: true,
            tally: Tally::new(scan),
        })
    }
}

impl<'p> Operator<'p> for KeyLookup<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.tally.begin_run(env);
        self.is_read = false;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if std::mem::replace(&mut self.is_read, true) {
            return Ok(false);
        }
        let (run, scan, table) = (env.run, self.scan, self.scan.table.table());
        let null = Datum::Null;
        let values = self.points.iter().map(|point| match operand(point) {
            Some(ExprKind::Constant(value)) => value,
            Some(ExprKind::Parameter(index)) => run.parameters.get(*index).unwrap_or(&null),
            _ => &null,
        });
        let Some(key) = whole_key(table, values) else {
            return Ok(false);
        };
        let (row, at) = self.tally.read_step(env, |engine, txn| {
            Ok((engine.get(txn, table, &key)?, txn.snapshot()))
        })?;
        let mut passes = None;
        if let Some(row) = row {
            self.tally.rows += 1;
            env.decode(&scan.table, (&row, at), scan.columns.iter().copied())?;
            passes = Some(env.passes(&scan.conditions)?);
        }
        if let Some(locks) = &run.read_locks {
            locks.note_lookup(scan, key, passes);
        }
        Ok(passes == Some(true))
    }
}
