//! Adds a constraint to a table that has rows, validating those rows, and drops constraints.
//!
//! ```text
//!   begin    commits start to record the keys that they change in the table and in its foreign key parent
//!   step     validates a snapshot, a leaf at a time; then the rows changed meanwhile, at a newer snapshot;
//!            repeats until few are left. The first violation ends the build
//!   finish   one MTR under the commit lock: validates the remaining rows and stores the new definition
//! ```
//! Nothing is stored before the last step, so an abort or a crash leaves nothing behind. An open transaction that has
//! already written to the table gets `SchemaChanged`, because its rows were not validated.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Column, KeyBuf, LeafRef, Lsn, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::build::BuildProgress;
use crate::read::cursor::{Cursor, RangeSpec};
use crate::schema::constraints::{Check, Reference, check_values, constraint_fault};
use crate::schema::evolve::NewConstraint;
use crate::schema::index::Index;
use crate::schema::table::{Table, same_definition, show_values};
use crate::storage::btree::descend_to_prefix;
use crate::storage::edit::{Edit, View};
use crate::storage::overflow::{Chains, long_value};
use crate::storage::row::RowView;
use crate::txn::conflicts::Conflicts;
use crate::txn::{Commit, Mode, Txn};

/// Catch-up ends once at most this many changed rows remain. They are validated under the commit lock.
const FINAL_ROWS_TARGET: usize = 256;
/// The number of changed rows that one step validates.
const BATCH: usize = 256;
/// After this many catch-up rounds, all remaining rows are validated under the commit lock.
const ROUNDS_MAX: usize = 100;
/// A watch records the keys that commits change in a table. This bit is set in the watch ids of constraint builds, so
/// that they never collide with those of bulk loads.
const CONSTRAINT_WATCH_BIT: u64 = 1 << 63;

/// A constraint, prepared for validating rows.
enum PreparedConstraint {
    /// A copy of the table's definition whose only check constraint is the new one.
    Check(Box<Table>),
    Reference {
        columns: Vec<u16>,
        parent: Arc<Table>,
        index: Arc<Index>,
    },
    NotNull {
        position: u16,
        column: Column,
    },
}

/// The state of a constraint that is being added.
pub struct ConstraintBuild {
    table: Arc<Table>,
    new: NewConstraint,
    rule: PreparedConstraint,
    watch: u64,
    /// The snapshot that is being validated.
    at: Lsn,
    /// The transaction that holds the snapshot open, and the scan position.
    reading: Option<(Txn, Option<Cursor>)>,
    /// Rows that the cursor has returned but that are not validated yet. They are kept here so that a retry after a
    /// cache miss does not skip them.
    pending: VecDeque<RowView>,
    /// Keys of changed rows that must be validated again.
    changed: VecDeque<KeyBuf>,
    /// Keys of changed rows of the parent table.
    parents: VecDeque<KeyBuf>,
    rows: u64,
    rounds: usize,
    /// Whether the initial full scan is complete.
    is_scanned: bool,
    branch: u64,
}

impl ConstraintBuild {
    /// Returns the table that the new foreign key references. `None` for a self-reference or another kind of
    /// constraint.
    fn parent(&self) -> Option<&Arc<Table>> {
        match &self.rule {
            PreparedConstraint::Reference { parent, .. } if parent.id != self.table.id => {
                Some(parent)
            }
            _ => None,
        }
    }

    /// Validates the row with this key, if it exists.
    fn validate_key(&self, view: &View<'_>, key: &[u8]) -> Attempt<()> {
        match RowView::find(view, &self.table, key)? {
            Some(row) => self.validate_row(view, &row),
            None => Ok(()),
        }
    }

    fn validate_row(&self, view: &View<'_>, row: &RowView) -> Attempt<()> {
        let table = &*self.table;
        let result = match &self.rule {
            PreparedConstraint::Check(probe) => {
                check_values(probe, row.values()?, |column, reference| {
                    long_value(view, table, column as u16, reference)
                })
            }
            PreparedConstraint::NotNull { position, column } => {
                let checked = column.check(row.value(usize::from(*position))?);
                checked.map_err(|source| table.value_error(source).into())
            }
            PreparedConstraint::Reference {
                columns,
                parent,
                index,
            } => check_parent(view, (table, index), columns, parent, row),
        };
        match result {
            Err(Stop::Failed(source)) => {
                let key = table.key_of(&row.values()?)?;
                Err(row_violation(table, &key, *source).into())
            }
            other => other,
        }
    }

    /// Fails if the parent row with this key was deleted and a child still references it.
    fn check_no_orphan(&self, view: &View<'_>, key: &[u8]) -> Attempt<()> {
        let PreparedConstraint::Reference { parent, index, .. } = &self.rule else {
            return Ok(());
        };
        if RowView::find(view, parent, key)?.is_some() {
            return Ok(());
        }
        let Ok(prefix) = index.tree.key(&parent.key_values(key)?) else {
            return Ok(());
        };
        let Some((page, rank)) = descend_to_prefix(view, &index.tree, &prefix)? else {
            return Ok(());
        };
        let table = &*self.table;
        let leaf = LeafRef::new(&page)?;
        let child = index.row_key(table, |at| Ok(leaf.value_at(rank, at)))?;
        let source = table.parent_missing(
            index.name(),
            parent,
            parent.show_key(key),
            &parent.key_values(key)?,
        );
        Err(row_violation(table, &child, source).into())
    }
}

impl<V: Volume> Engine<V> {
    /// Begins to add a constraint.
    pub fn begin_constraint_build(
        &self,
        table: &Table,
        new: &NewConstraint,
    ) -> Attempt<ConstraintBuild> {
        let table = self.latest_definition(table)?;
        let rule = self.prepare_constraint(&table, new)?;
        let mut build = ConstraintBuild {
            new: new.clone(),
            rule,
            watch: 0,
            at: Lsn::NONE,
            reading: None,
            pending: VecDeque::new(),
            changed: VecDeque::new(),
            parents: VecDeque::new(),
            rows: 0,
            rounds: 0,
            is_scanned: false,
            branch: self.branch(),
            table,
        };
        let mut committing = self.committing.lock();
        committing.constraint_builds += 1;
        // The LSN keeps the id unique across a failover: no two writers begin at the same LSN.
        build.watch = CONSTRAINT_WATCH_BIT
            | self.volume.spent().0 << 10
            | committing.constraint_builds & 1023;
        let conflicts = &mut committing.conflicts;
        conflicts.watch_parents(build.table.id, build.watch);
        if let Some(parent) = build.parent() {
            conflicts.watch_parents(parent.id, build.watch);
        }
        // The commit lock is held, so the watch sees every commit after this LSN.
        build.at = self.published();
        Ok(build)
    }

    fn prepare_constraint(
        &self,
        table: &Arc<Table>,
        new: &NewConstraint,
    ) -> Attempt<PreparedConstraint> {
        match new {
            NewConstraint::Check(spec) => {
                let check = Check::resolve(table, &Check::def_from_spec(table, spec)?)?;
                let mut probe = (**table).clone();
                probe.checks = vec![check];
                Ok(PreparedConstraint::Check(Box::new(probe)))
            }
            NewConstraint::NotNull { column } => {
                let position = table.schema.column_index(column);
                let Some(position) = position else {
                    // The column does not exist. Attempt the schema change anyway, to get its unknown-column error.
                    let source = table.schema.with_nullable(column, false).err();
                    let fault = "the column does not exist";
                    let unknown =
                        || constraint_fault(&table.name, column, fault, "a column", "none");
                    return Err(source
                        .map_or_else(unknown, |source| table.alter_error(source))
                        .into());
                };
                let column = Column {
                    nullable: false,
                    ..table.schema.columns()[position].clone()
                };
                let position = position as u16;
                Ok(PreparedConstraint::NotNull { position, column })
            }
            NewConstraint::Reference(spec) => {
                let parent = match &spec.parent {
                    own if *own == table.name => table.clone(),
                    name => self.latest_table_named(name)?,
                };
                if spec.parent_index.is_some() {
                    let fault =
                        "a foreign key to a unique index can only be added in a transaction";
                    return Err(constraint_fault(
                        &table.name,
                        &spec.name,
                        fault,
                        "the primary key",
                        "an index",
                    )
                    .into());
                }
                Reference::check_spec(table, &parent, spec)?;
                let wanted = spec.index();
                let is_supporting_index =
                    |index: &&Arc<Index>| index.is_ready() && index.matches_spec(table, &wanted);
                let index = table.indexes.iter().find(is_supporting_index).cloned();
                let index = index.ok_or_else(|| {
                    let expected = "a non-unique index with the same name and columns";
                    constraint_fault(
                        &table.name,
                        &spec.name,
                        "its index is missing",
                        expected,
                        "none",
                    )
                })?;
                Ok(PreparedConstraint::Reference {
                    columns: spec.columns.clone(),
                    parent,
                    index,
                })
            }
        }
    }

    /// Validates a batch of rows. After a violation, the caller must call [`Engine::abandon_constraint_build`].
    pub fn constraint_build_step(&self, build: &mut ConstraintBuild) -> Attempt<BuildProgress> {
        if !build.is_scanned {
            self.validate_next_leaf(build)?;
        } else if !build.changed.is_empty() || !build.parents.is_empty() {
            self.validate_changed_rows(build)?;
        } else {
            self.take_changed(build);
        }
        let left = build.changed.len() + build.parents.len();
        let can_finish = left <= FINAL_ROWS_TARGET || build.rounds >= ROUNDS_MAX;
        Ok(BuildProgress {
            rows: build.rows,
            done: build.is_scanned && build.rounds > 0 && can_finish,
        })
    }

    /// Validates the next leaf of the initial scan.
    fn validate_next_leaf(&self, build: &mut ConstraintBuild) -> Attempt<()> {
        self.open_snapshot(build)?;
        let Some((txn, scan)) = &mut build.reading else {
            return Ok(());
        };
        let cursor = match scan {
            Some(cursor) => cursor,
            none => none.insert(self.range(txn, &build.table, RangeSpec::default())?),
        };
        if build.pending.is_empty() {
            let Some(block) = cursor.next_block(self)? else {
                build.is_scanned = true;
                build.reading = None;
                return Ok(());
            };
            build.pending = block.rows()?.into();
        }
        let view = self.view(build.at);
        while let Some(row) = build.pending.front() {
            build.validate_row(&view, row)?;
            build.pending.pop_front();
            build.rows += 1;
        }
        Ok(())
    }

    fn open_snapshot(&self, build: &mut ConstraintBuild) -> Attempt<()> {
        if build.reading.is_none() {
            let at = Some(build.at);
            build.reading = Some((self.begin(Mode::ReadOnly { at })?, None));
        }
        Ok(())
    }

    /// Starts a catch-up round: queues the changed keys and takes a new snapshot. If the watch has overflowed (too many
    /// keys changed to record them all), the full scan restarts.
    fn take_changed(&self, build: &mut ConstraintBuild) {
        let mut committing = self.committing.lock();
        let conflicts = &mut committing.conflicts;
        let own = conflicts.take_watched(build.table.id, build.watch);
        let parents = match build.parent() {
            Some(parent) => conflicts.take_watched(parent.id, build.watch),
            None => own.clone(),
        };
        build.at = self.published();
        drop(committing);
        build.reading = None;
        build.rounds += 1;
        match (own, parents) {
            (Some(own), Some(parents)) => {
                build.changed.extend(own);
                if matches!(build.rule, PreparedConstraint::Reference { .. }) {
                    build.parents.extend(parents);
                }
            }
            _ => (build.is_scanned, build.rounds, build.rows) = (false, 0, 0),
        }
    }

    /// Validates a batch of the changed rows.
    fn validate_changed_rows(&self, build: &mut ConstraintBuild) -> Attempt<()> {
        self.open_snapshot(build)?;
        let view = self.view(build.at);
        for _ in 0..BATCH {
            if let Some(key) = build.changed.front() {
                build.validate_key(&view, key)?;
                build.changed.pop_front();
            } else if let Some(key) = build.parents.front() {
                build.check_no_orphan(&view, key)?;
                build.parents.pop_front();
            } else {
                break;
            }
        }
        Ok(())
    }

    /// Commits the constraint. Returns `None` if [`Engine::constraint_build_step`] must validate more rows first.
    pub fn finish_constraint_build(
        &self,
        build: &mut ConstraintBuild,
        now_us: i64,
    ) -> Attempt<Option<(Arc<Table>, Option<Commit>)>> {
        let mut chains = Chains::default();
        let final_rows_max = if build.rounds < ROUNDS_MAX {
            4 * FINAL_ROWS_TARGET
        } else {
            usize::MAX
        };
        let made = {
            let build = &*build;
            let finish = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
                edit.check_branch(build.branch)?;
                let head = self.check_still_live(&build.table, edit.at)?;
                same_definition(&head, &build.table)?;
                if let Some(parent) = build.parent() {
                    // A truncated or recreated parent has lost the rows that the validation found.
                    self.check_still_live(parent, edit.at)?;
                }
                let parent = build.parent().map_or(build.table.id, |parent| parent.id);
                let own = conflicts.watched(build.table.id, build.watch);
                let parents = conflicts.watched(parent, build.watch);
                let (Some(own), Some(parents)) = (own, parents) else {
                    return Ok(None);
                };
                if own.len() + parents.len() > final_rows_max {
                    return Ok(None);
                }
                let view = self.view(edit.at);
                for key in build.changed.iter().chain(own) {
                    build.validate_key(&view, key)?;
                }
                for key in build.parents.iter().chain(parents) {
                    build.check_no_orphan(&view, key)?;
                }
                self.store_constraint(edit, &head, &build.new, &mut chains)
                    .map(Some)
            };
            let note = |_: &mut Conflicts, _: Lsn, made: &Option<Changed>| {
                if let Some((table, parent)) = made {
                    self.note_altered(table.id, table);
                    parent.iter().for_each(|parent| self.note_defined(parent));
                }
            };
            self.mutate_system(now_us, finish, note)?
        };
        match made {
            (Some((table, _)), commit) => {
                self.abandon_constraint_build(build);
                Ok(Some((table, commit)))
            }
            // Too many rows changed to validate under the lock, or the watch has overflowed.
            (None, _) => Ok(None),
        }
    }

    /// Ends the build by removing its watch. There is nothing else to clean up.
    pub fn abandon_constraint_build(&self, build: &ConstraintBuild) {
        self.committing.lock().conflicts.unwatch(build.watch);
    }

    /// Stores the table's definition with the new constraint, and updates its parent's.
    fn store_constraint(
        &self,
        edit: &mut Edit<'_>,
        head: &Arc<Table>,
        new: &NewConstraint,
        chains: &mut Chains,
    ) -> Attempt<Changed> {
        let since = self.volume.spent().next();
        let table = Arc::new(Table {
            since,
            ..head.with_constraint(new)?
        });
        let mut parent = None;
        if let NewConstraint::Reference(spec) = new
            && spec.parent != head.name
        {
            let known = self.latest_table_locked(edit, &spec.parent)?;
            Reference::check_spec(head, &known, spec)?;
            if !known.definition.referenced.contains(&head.name) {
                parent = Some(Arc::new(known.redefined(|of| of.note_child(&head.name))?));
            }
        }
        edit.replace_entries(parent.iter().chain([&table]), chains)?;
        Ok((table, parent))
    }

    /// Drops a check, or a foreign key with its index.
    pub fn drop_constraint(
        &self,
        table: &Table,
        name: &str,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        let known = self.latest_definition(table)?;
        let mut chains = Chains::default();
        let drop = |edit: &mut Edit<'_>, _: &Conflicts| {
            let head = self.check_still_live(&known, edit.at)?;
            let (table, parent) = head.without_constraint(name)?;
            for object in head
                .objects()
                .filter(|object| table.objects().all(|kept| kept != *object))
            {
                edit.free_object(object)?;
            }
            let forget = |name: String| {
                self.latest_table_locked(edit, &name)?
                    .redefined(|of| of.forget_child(&head.name))
            };
            let (table, parent) = (
                Arc::new(table),
                parent.map(forget).transpose()?.map(Arc::new),
            );
            edit.replace_entries(parent.iter().chain([&table]), &mut chains)?;
            Ok((table, parent))
        };
        let note = |_: &mut Conflicts, _: Lsn, (table, parent): &Changed| {
            self.note_defined(table);
            parent.iter().for_each(|parent| self.note_defined(parent));
        };
        let ((table, _), commit) = self.mutate_system(now_us, drop, note)?;
        Ok((table, commit))
    }
}

/// A table's new definition, and that of its foreign key parent if the parent changed too.
type Changed = (Arc<Table>, Option<Arc<Table>>);

/// Checks that the parent of `row` exists.
fn check_parent(
    view: &View<'_>,
    (table, index): (&Table, &Index),
    columns: &[u16],
    parent: &Table,
    row: &RowView,
) -> Attempt<()> {
    let mut values = Vec::with_capacity(columns.len());
    for column in columns {
        let value = row.value(usize::from(*column))?;
        values.push(crate::index::maintain::indexed_value(
            view, table, index, *column, value,
        )?);
    }
    if values.contains(&Value::Null) {
        return Ok(());
    }
    let shown = match parent.key(&values) {
        Ok(key) if RowView::find(view, parent, &key)?.is_some() => return Ok(()),
        Ok(key) => parent.show_key(&key),
        Err(_) => show_values(&values),
    };
    Err(table
        .parent_missing(index.name(), parent, shown, &values)
        .into())
}

pub(crate) fn row_violation(table: &Table, key: &[u8], source: EngineError) -> EngineError {
    EngineError::RowViolation {
        key: table.show_key(key),
        source: Box::new(source),
    }
}
