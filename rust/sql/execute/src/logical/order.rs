//! Orders the net changes of a commit so that a consumer can apply them one by one. That is for the binary log, and for
//! the slots if a commit has no journal.
//!
//! The change log has the net change of each row, in key order. A consumer checks unique keys after each row. So deletes
//! come first and inserts last, and an update whose old value another row may take is *split* into both.

use aurora_datum::Result;
use aurora_engine::RowImages;
use aurora_page::Value;
use aurora_sql_catalog::error::OrSql;

use aurora_session::{ChangeReader, LoadCursor};

/// What a consumer does to one row.
#[derive(Clone, Copy)]
pub enum RowStep<'r> {
    Delete(&'r [Value]),
    /// With the old and the new values.
    Update(&'r [Value], &'r [Value]),
    Insert(&'r [Value]),
}

type IsSplit<'a> = &'a dyn Fn(&RowImages) -> bool;
type Visit<'a> = &'a mut dyn FnMut(RowStep<'_>) -> Result<()>;

#[derive(Clone, Copy)]
enum Pass {
    Deletes,
    Updates,
    Inserts,
}

fn step_in<'r>(pass: Pass, row: &'r RowImages, is_split: IsSplit<'_>) -> Option<RowStep<'r>> {
    match (pass, row.before.as_deref(), row.after.as_deref()) {
        (Pass::Updates, Some(old), Some(new)) => {
            (!is_split(row)).then_some(RowStep::Update(old, new))
        }
        (Pass::Deletes, Some(old), new) => {
            (new.is_none() || is_split(row)).then_some(RowStep::Delete(old))
        }
        (Pass::Inserts, old, Some(new)) => {
            (old.is_none() || is_split(row)).then_some(RowStep::Insert(new))
        }
        _ => None,
    }
}

/// Visits the rows of an entry. `is_split` is asked only about updates.
pub fn visit_rows_in_order(
    rows: &[RowImages],
    is_split: IsSplit<'_>,
    visit: Visit<'_>,
) -> Result<()> {
    for pass in [Pass::Deletes, Pass::Updates, Pass::Inserts] {
        (rows.iter().filter_map(|row| step_in(pass, row, is_split))).try_for_each(&mut *visit)?;
    }
    Ok(())
}

/// The same for the rows of a load, which `start` finds. It reads them twice, unless their order does not matter
/// because there is no `is_split`.
pub fn visit_load_in_order(
    (reader, start): (&mut ChangeReader, &dyn Fn() -> LoadCursor),
    is_split: Option<IsSplit<'_>>,
    interrupt: &dyn Fn() -> bool,
    visit: Visit<'_>,
) -> Result<()> {
    let readings: &[&[Pass]] = match is_split {
        Some(_) => &[&[Pass::Deletes], &[Pass::Updates, Pass::Inserts]],
        None => &[&[Pass::Deletes, Pass::Updates, Pass::Inserts]],
    };
    let is_split = is_split.unwrap_or(&|_| false);
    for passes in readings {
        let mut cursor = start();
        while let Some(rows) = reader.read_load(&mut cursor, interrupt).or_sql()? {
            // Row by row, so that the order does not depend on how many rows were fetched at once.
            for row in &rows {
                (passes
                    .iter()
                    .filter_map(|pass| step_in(*pass, row, is_split)))
                .try_for_each(&mut *visit)?;
            }
        }
    }
    Ok(())
}
