//! The triggers, procedures and functions that an entry drops and creates. A changed one is both.

use aurora_datum::Result;
use aurora_engine::{LogEntry, LogEvent, Table};
use aurora_sql::LoggedProgram;

use super::layout::is_internal;

/// Those to drop, and those to create.
pub(super) fn of(entry: &LogEntry) -> Result<(Vec<LoggedProgram>, Vec<LoggedProgram>)> {
    let (mut dropped, mut created) = (Vec::new(), Vec::new());
    // A new trigger fires last, so all that follow a changed one are created again.
    let mut replace = |old: Vec<LoggedProgram>, new: Vec<LoggedProgram>| {
        let kept = old
            .iter()
            .zip(&new)
            .take_while(|(old, new)| old == new)
            .count();
        dropped.extend(old.into_iter().skip(kept));
        created.extend(new.into_iter().skip(kept));
    };
    let triggers = |table: Option<&Table>| table.map_or(Ok(Vec::new()), LoggedProgram::triggers_of);
    for event in &entry.events {
        match event {
            LogEvent::Schema { before, after, .. } => {
                replace(triggers(before.as_deref())?, triggers(after.as_deref())?)
            }
            LogEvent::Rows { table, rows } if is_internal(table) => {
                for row in rows {
                    let [old, new] = [&row.before, &row.after]
                        .map(|image| LoggedProgram::routine_in(table, image.as_ref()?));
                    replace(Vec::from_iter(old), Vec::from_iter(new));
                }
            }
            _ => {}
        }
    }
    Ok((dropped, created))
}
