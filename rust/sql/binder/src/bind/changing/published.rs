//! Refuses an update or a delete that the consumers of a publication could not apply.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::publications::{
    Operation, Outline, Placement, Publication, is_publishable,
};
use aurora_sql_plan::{Change, ChangeKind, ConflictAction};

use crate::bind::{Binder, Namespace};

fn operation_of(kind: &ChangeKind) -> Option<Operation> {
    match kind {
        ChangeKind::Update { .. } => Some(Operation::Update),
        ChangeKind::Delete { .. } => Some(Operation::Delete),
        ChangeKind::Insert {
            on_conflict: Some(conflict),
            ..
        } if matches!(conflict.action, ConflictAction::Update { .. }) => Some(Operation::Update),
        _ => None,
    }
}

/// Why the replica identity of a table does not fit what a publication sends of it. `line` has its ancestors too.
fn misfit(
    table: &SqlTable,
    line: &[&Outline],
    publication: &Publication,
    placement: Placement<'_>,
) -> Option<&'static str> {
    let (own, shown) = (line[0], line[placement.level]);
    let identifying = || (table.columns.iter()).filter(|of| own.identifies_by(&of.name));
    let is_identifying = |id: &u16| {
        shown
            .column_name(*id)
            .is_some_and(|of| own.identifies_by(of))
    };
    let filter = placement.listing.and_then(|of| of.filter.as_ref());
    if filter.is_some_and(|of| !of.reads.iter().all(is_identifying)) {
        return Some(
            "Column used in the publication WHERE expression is not part of the replica identity.",
        );
    }
    if let Some(listed) = placement.listing.and_then(|of| of.columns.as_ref()) {
        let is_listed = |name: &str| listed.iter().any(|id| shown.column_name(*id) == Some(name));
        return (own.identity.is_full() || !identifying().all(|of| is_listed(&of.name)))
            .then_some("Column list used by the publication does not cover the replica identity.");
    }
    identifying()
        .any(|of| of.is_virtual || of.generation.is_some() && !publication.has_generated)
        .then_some("Replica identity must not contain unpublished generated columns.")
}

fn check(names: &Namespace<'_>, table: &SqlTable, operation: Operation) -> Result<()> {
    if table.view.is_some() || !is_publishable(table.table()) {
        return Ok(());
    }
    let mut line = vec![Outline::of(table.table())];
    while let Some(parent) = line.last().and_then(|of| of.parent) {
        let tables = names.catalog.tables()?;
        let Some(found) = tables.iter().find(|of| of.stable_id().0 == parent) else {
            break;
        };
        line.push(Outline::of(found));
    }
    let (line, objects, name) = (Vec::from_iter(&line), &names.objects, table.short_name());
    let (verb, plural) = match operation {
        Operation::Delete => ("delete from", "deletes"),
        _ => ("update", "updates"),
    };
    for (object, publication) in objects.publications(&line[0].name.database) {
        let placement = publication.place(object.oid, &line, &|of| objects.schema_of(of));
        let Some(placement) = placement.filter(|_| publication.publishes(operation)) else {
            continue;
        };
        if let Some(detail) = misfit(table, &line, publication, placement) {
            let message = format!("cannot {verb} table \"{name}\"");
            return Err(Error::new(SqlState::INVALID_COLUMN_REFERENCE, message).with_detail(detail));
        } else if !line[0].identity.exists() {
            let message = format!(
                "cannot {verb} table \"{name}\" because it does not have a replica identity and publishes {plural}"
            );
            return Err(
                Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                    .with_hint("add a primary key, or set REPLICA IDENTITY with ALTER TABLE"),
            );
        }
    }
    Ok(())
}

impl Binder<'_> {
    /// Which partitions a statement reaches is not known yet, so it is refused only if all of them would refuse it.
    pub(super) fn check_published(&self, change: &Change) -> Result<()> {
        let has_publications = |names: &&Namespace<'_>| {
            (names.objects.publications(&names.path.database).next()).is_some()
        };
        let Some(names) = self.names.filter(has_publications) else {
            return Ok(());
        };
        let tables: Vec<&Arc<SqlTable>> = match &change.target.routes {
            Some(routes) => routes.tree.leaves.iter().map(|of| &of.table).collect(),
            None => vec![&change.target.table],
        };
        for operation in change.kind.actions().into_iter().filter_map(operation_of) {
            let mut results = tables.iter().map(|table| check(names, table, operation));
            if let Some(Err(error)) = results.next()
                && results.all(|result| result.is_err())
            {
                return Err(error);
            }
        }
        Ok(())
    }
}
