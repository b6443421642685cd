//! CREATE TABLE, SELECT INTO, ALTER TABLE, and the statements that maintain tables.
//!
//! `sqlparser` lacks many of their clauses. So their outline is read here, and it gets one column, constraint, action or
//! query at a time.

mod alter;
mod create;
mod elements;
mod maintenance;
mod partitions;
mod policies;
mod publications;
mod statistics;
mod tree;
mod triggers;
mod tuning;

use aurora_datum::Result;
use sqlparser::tokenizer::TokenWithSpan;

pub use create::parse_element;
pub use maintenance::{MaintainedTable, Maintenance, MaintenanceWork};
pub use partitions::{PartitionBound, PartitionKey, RangeLimit, Strategy};
pub use policies::{PolicyAction, PolicyClauses, PolicyStatement};
pub use publications::{PublicationAction, PublicationStatement, Published, PublishedTable};
pub use statistics::{StatisticsAction, StatisticsStatement};
pub use tree::{
    AlterTable, Clauses, ColumnTuning, CreateTable, Element, OnCommit, ParameterChange,
    Persistence, Refresh, StorageParameters, TableAction, TableSource, TableStatement, Triggers,
    Tuning,
};
pub use triggers::{
    ConstraintClauses, CreateTrigger, TriggerAction, TriggerEvent, TriggerMode, TriggerStatement,
    TriggerTiming, condition_with_ids,
};
pub use tuning::is_index_on_only;
pub(super) use tuning::respell_index;

use super::object_tree::ObjectKind;
use super::reader::Reader;

/// Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<TableStatement>> {
    let mut reader = Reader::new(text, tokens);
    Ok(if let Some(statement) = reader.statistics_statement()? {
        Some(TableStatement::Statistics(statement))
    } else if let Some(statement) = reader.trigger_statement()? {
        Some(TableStatement::Trigger(statement))
    } else if reader.take("create") {
        reader.create_table()?.map(TableStatement::Create)
    } else if reader.take("refresh materialized view") {
        Some(TableStatement::Refresh(reader.refresh()?))
    } else if let Some(kind) = reader.take_choice([
        ("alter table", ObjectKind::Table),
        ("alter view", ObjectKind::View),
        ("alter materialized view", ObjectKind::MaterializedView),
    ]) {
        reader.alter_table(kind)?.map(TableStatement::Alter)
    } else {
        reader.select_into()?.map(TableStatement::Create)
    })
}
