//! Changes a table's annotations (text that the SQL layer stores in its definition) outside of any transaction.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::definition::Subject;
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::txn::Commit;
use crate::txn::conflicts::Conflicts;

/// The subject and the label of an annotation, with its new text or with `None` to remove it.
pub type AnnotationChange = ((Subject, String), Option<String>);

impl<V: Volume> Engine<V> {
    /// Sets or removes annotations in a commit of their own. Open transactions that write to the table neither wait nor
    /// fail, so the annotations must not affect what a write does.
    pub fn annotate(
        &self,
        table: &Table,
        changes: &[AnnotationChange],
        now_us: i64,
    ) -> Attempt<Option<Commit>> {
        let known = self.latest_definition(table)?;
        let mut chains = Chains::default();
        let store = |edit: &mut Edit<'_>, _: &Conflicts| {
            let head = self.check_still_live(&known, edit.at)?;
            let table = Arc::new(head.redefined(|definition| {
                for (key, text) in changes {
                    match text {
                        Some(text) => definition.annotations.insert(key.clone(), text.clone()),
                        None => definition.annotations.remove(key),
                    };
                }
            })?);
            edit.replace_entries(std::iter::once(&table), &mut chains)?;
            Ok(table)
        };
        let note = |_: &mut Conflicts, _: Lsn, table: &Arc<Table>| self.note_defined(table);
        Ok(self.mutate_system(now_us, store, note)?.1)
    }
}
