//! The Python API's writes to a partitioned table. They run as an INSERT, which finds the partition of each row.

use aurora_datum::{Error, Result, quoted};
use aurora_session::{RowChange, Via};
use aurora_sql_catalog::{SqlTable, primary_index};
use aurora_sql_execute::{Firing, RowsWritten, writing_in};
use aurora_sql_schema::Ddl;

/// The ON CONFLICT clause that has the effect of a change.
fn conflict_clause(table: &SqlTable, change: &RowChange) -> String {
    let Some(key) = primary_index(table.table()) else {
        return String::new();
    };
    let mut assignments = Vec::new();
    match change {
        RowChange::InsertOrSkip(_) => {}
        RowChange::Upsert(_, kept) => {
            for (at, column) in (0..).zip(&table.columns) {
                if !column.hidden
                    && column.generation.is_none()
                    && column.generated != Some(true)
                    && !kept.contains(&at)
                {
                    assignments.push(format!("{0} = excluded.{0}", quoted(&column.name)));
                }
            }
        }
        _ => return String::new(),
    }
    let action = match assignments.is_empty() {
        true => "NOTHING".to_owned(),
        false => format!("UPDATE SET {}", assignments.join(", ")),
    };
    format!(
        "ON CONFLICT ON CONSTRAINT {} DO {action}",
        quoted(key.name())
    )
}

/// The columns that an upsert leaves as they are. Nothing else differs among the changes of one call.
fn kept_by(change: &RowChange) -> &[u16] {
    match change {
        RowChange::Upsert(_, kept) => kept,
        _ => &[],
    }
}

pub(super) fn write_partitioned(
    firing: Firing<'_>,
    table: &SqlTable,
    changes: &mut dyn Iterator<Item = Result<RowChange>>,
) -> Result<RowsWritten> {
    let Firing {
        txn,
        settings,
        context,
        host,
    } = firing;
    let ddl = Ddl {
        txn,
        is_alone: false,
        waiter: Via(host),
        text: "",
        client: None,
        context,
        settings,
        excludes_readers: false,
        states: None,
    };
    let (mut next, mut all) = (changes.next().transpose()?, RowsWritten::default());
    while let Some(first) = &next {
        let (clause, kept) = (conflict_clause(table, first), kept_by(first).to_vec());
        let written = writing_in(context, settings, || {
            ddl.insert_through_executor(table, &clause, &mut |insert| {
                while let Some(change) = next.take_if(|change| kept_by(change) == kept) {
                    match change {
                        RowChange::Insert(row)
                        | RowChange::InsertOrSkip(row)
                        | RowChange::Upsert(row, _) => insert(row, true)?,
                        RowChange::Update(..) | RowChange::Delete(_) => {
                            return Err(Error::unsupported(
                                "changing a row of a partitioned table by its key",
                            )
                            .with_hint("use SQL"));
                        }
                    }
                    next = changes.next().transpose()?;
                }
                Ok(())
            })
        })?;
        all = RowsWritten {
            count: all.count + written.count,
            ..written
        };
    }
    Ok(all)
}
