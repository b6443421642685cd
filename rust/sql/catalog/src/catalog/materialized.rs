//! A materialized view is a table that has its query as an annotation. So it has indexes, statistics and parallel query.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};

use super::names::short_name;
use super::objects::View;
use super::policies::is_set;

/// The label of the annotation that has the query, as a [`View`]. The names of the columns are those of the table.
pub const QUERY: &str = "materialized query";
/// The label that is set after WITH NO DATA.
pub const UNPOPULATED: &str = "unpopulated";

pub fn is_materialized(table: &Table) -> bool {
    is_set(table, QUERY)
}

pub fn is_populated(table: &Table) -> bool {
    !is_set(table, UNPOPULATED)
}

/// The query of a materialized view; `None` for any other table.
pub fn query_of(table: &Table) -> Option<View> {
    let mut view: View =
        serde_json::from_str(table.definition.annotation(Subject::Table, QUERY)?).ok()?;
    for (column, stored) in view.columns.iter_mut().zip(table.schema.columns()) {
        column.name.clone_from(&stored.name);
    }
    Some(view)
}

/// The text of the annotation [`QUERY`].
pub fn note_of(view: &View) -> String {
    serde_json::to_string(view).expect("a view has no maps, so it is always JSON")
}

/// Refuses to do something with a materialized view. `action` is a verb, such as "change".
pub fn refuse_materialized(table: &Table, action: &str) -> Result<()> {
    if !is_materialized(table) {
        return Ok(());
    }
    let message = format!(
        "cannot {action} materialized view \"{}\"",
        short_name(&table.name)
    );
    Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message))
}

pub fn not_populated(name: &str) -> Error {
    let message = format!("materialized view \"{name}\" has not been populated");
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("run REFRESH MATERIALIZED VIEW")
}
