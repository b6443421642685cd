//! `ALGORITHM` and `LOCK` of ALTER TABLE, and the wait of a schema change for the readers of its tables.
//!
//! A change is refused if InnoDB could not make it in the way that is asked for. It is also refused if it promises to let
//! writers go on, but here would keep them out of a large table.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy, temporary_owner};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{Charset, KeyKind, MySqlType, PRIMARY};
use aurora_sql_catalog::{Catalog, FullName, Guarded, SqlTable, position_of_id};
use aurora_sql_syntax::mysql::ddl::partitions::PartitionAction;
use aurora_sql_syntax::mysql::ddl::{Action, DefaultClause, Member, Methods};

use super::columns::Column;
use super::design::Design;
use super::fault;
use super::members::Members;
use crate::schema::Ddl;

/// Up to this size, a table is read or rewritten so quickly that its writers only pause.
const SMALL_TABLE_BYTES: u64 = 16 << 20;

/// The errors without and with a reason. MySQL's choice between them follows no rule.
const BARE: u16 = 1845;
const EXPLAINED: u16 = 1846;

/// The least that InnoDB must do for one part of a change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    Instant,
    InPlace,
    /// In place, but not beside writers.
    Shared,
    /// With the errors for an `ALGORITHM` and for `LOCK=NONE`.
    Copy(u16, u16),
}

const COPY: Work = Work::Copy(EXPLAINED, EXPLAINED);
const COMPUTES_ROWS: Work = Work::Copy(BARE, BARE);
const NOT_IN_INNODB: Work = Work::Copy(BARE, EXPLAINED);

impl Design {
    fn is_in_key(&self, column: &Column) -> bool {
        let mut parts = self.keys.iter().flat_map(|key| &key.parts);
        parts.any(|part| part.column() == Some(column.id))
    }

    /// InnoDB must copy a table with a `FULLTEXT` key to change the form of its rows.
    fn reshaping(&self, work: Work) -> Work {
        match self.keys.iter().any(|key| key.is_fulltext) {
            true => COPY,
            false if self.row_format.as_deref() == Some("COMPRESSED") => Work::InPlace,
            false => work,
        }
    }

    fn type_work(&self, old: &Column, new: &Column) -> Work {
        use MySqlType::{Enum, Set, Varbinary, Varchar};
        let [before, after] = [old, new].map(|of| of.sql.collation().current());
        let has_short_length =
            |length: u32, charset: Charset| length * charset.char_bytes_max() < 256;
        let charsets = (before.charset(), after.charset());
        let work = match (&old.ty, &new.ty) {
            (Varchar(from), Varchar(to)) | (Varbinary(from), Varbinary(to)) => {
                let (one, other) = match old.ty {
                    Varchar(_) => charsets,
                    _ => (Charset::Binary, Charset::Binary),
                };
                match from.cmp(to) {
                    _ if has_short_length(*from, one) != has_short_length(*to, other) => COPY,
                    std::cmp::Ordering::Greater => COPY,
                    std::cmp::Ordering::Less => Work::InPlace,
                    std::cmp::Ordering::Equal => Work::Instant,
                }
            }
            (Enum(from), Enum(to)) if (from.len() < 256) != (to.len() < 256) => COPY,
            (Set(from), Set(to))
                if from.len().div_ceil(8).min(5) != to.len().div_ceil(8).min(5) =>
            {
                COPY
            }
            (Enum(from), Enum(to)) | (Set(from), Set(to)) if to.starts_with(from) => Work::Instant,
            (from, to) if from == to => Work::Instant,
            (from, to) if from.int_range().is_some() && from.int_range() == to.int_range() => {
                Work::Instant
            }
            _ => COPY,
        };
        let keeps_bytes =
            charsets.0 == charsets.1 || charsets == (Charset::Utf8mb3, Charset::Utf8mb4);
        match work {
            _ if before == after || !old.ty.is_text() => work,
            Work::Instant | Work::InPlace if keeps_bytes && !self.is_in_key(old) => Work::InPlace,
            _ => COPY,
        }
    }

    /// The work of turning a column of this design into another.
    fn column_work(&self, old: &Column, new: &Column, is_strict: bool) -> [Work; 2] {
        let [from, to] = [old, new].map(|of| of.sql.mysql_generated());
        let attributes = match (old.sql.nullable, new.sql.nullable) {
            _ if from.map(|of| &of.text) != to.map(|of| &of.text) => COMPUTES_ROWS,
            _ if new.is_auto() && !old.is_auto() => COPY,
            (true, false) if !is_strict => COPY,
            (true, false) | (false, true) => self.reshaping(Work::InPlace),
            _ => Work::Instant,
        };
        [attributes, self.type_work(old, new)]
    }

    /// The work of an action that turns this design into `new`, apart from what it does to existing columns.
    fn action_work(&self, action: &Action, new: &Design, checks_foreign_keys: bool) -> Work {
        match action {
            Action::AddColumn(def) if def.generation.is_some() && !def.is_stored => Work::Instant,
            Action::AddColumn(def) => match def.default {
                _ if def.is_stored => COMPUTES_ROWS,
                Some(DefaultClause::Expression(_)) => COMPUTES_ROWS,
                _ if def.is_auto => self.reshaping(Work::Shared),
                _ => self.reshaping(Work::Instant),
            },
            Action::Drop(Member::Column, name) => match self.named(name) {
                Some(column) if self.is_in_key(column) => self.reshaping(Work::InPlace),
                Some(column) if column.is_virtual() => Work::Instant,
                _ => self.reshaping(Work::Instant),
            },
            Action::Drop(Member::Key, name) if name == PRIMARY && new.primary_key().is_none() => {
                COPY
            }
            Action::AddKey(key) if key.is_primary => self.reshaping(Work::InPlace),
            Action::AddKey(key)
                if key.is_fulltext || key.parts.iter().any(|of| of.is_expression) =>
            {
                Work::Shared
            }
            Action::AddForeignKey(_) if checks_foreign_keys => COPY,
            Action::AddCheck {
                is_enforced: true, ..
            }
            | Action::EnforceCheck(_, true)
            | Action::Partitions(PartitionAction::Define { .. } | PartitionAction::Remove) => {
                NOT_IN_INNODB
            }
            Action::SetEngine(_) | Action::SetRowFormat(_) => self.reshaping(Work::InPlace),
            Action::Drop(Member::Constraint, _) if self.checks.len() > new.checks.len() => {
                Work::Instant
            }
            Action::AddCheck { .. }
            | Action::EnforceCheck(..)
            | Action::Drop(Member::Check, _)
            | Action::ChangeColumn(..)
            | Action::RenameColumn(..)
            | Action::SetDefault(..)
            | Action::SetInvisible(Member::Column, ..)
            | Action::Rename(_) => Work::Instant,
            _ => Work::InPlace,
        }
    }
}

fn refusal<T>(number: u16, clause: &str, reason: &str, remedy: &str) -> Result<T> {
    let message = format!("{clause} is not supported. Reason: {reason}. Try {remedy}.");
    fault(number, message)
}

/// Whether the actions only add keys that can be built beside writers.
fn adds_only_keys(actions: &[Action]) -> bool {
    let is_plain_key = |action: &Action| matches!(action, Action::AddKey(key) if !key.is_primary && !key.is_fulltext);
    !actions.is_empty() && actions.iter().all(is_plain_key)
}

impl Ddl<'_> {
    /// The clauses that count. A source has already obeyed those in its log.
    pub(super) fn checked_methods(&self, given: &Methods, actions: &[Action]) -> Result<Methods> {
        if self.logged().is_some() {
            return Ok(Methods::default());
        }
        let renames = |action: &Action| matches!(action, Action::Rename(_));
        match (given.algorithm.as_deref(), given.lock.as_deref()) {
            (Some(name), _) if !["INSTANT", "INPLACE", "COPY"].contains(&name) => {
                fault(1800, format!("Unknown ALGORITHM '{name}'"))
            }
            (_, Some(name)) if !["NONE", "SHARED", "EXCLUSIVE"].contains(&name) => {
                fault(1801, format!("Unknown LOCK type '{name}'"))
            }
            (Some("INSTANT"), Some(_)) => fault(
                1221,
                "Incorrect usage of ALGORITHM=INSTANT and LOCK=NONE/SHARED/EXCLUSIVE",
            ),
            (Some("COPY"), Some("NONE")) => refusal(
                EXPLAINED,
                "LOCK=NONE",
                "COPY algorithm requires a lock",
                "LOCK=SHARED",
            ),
            (None | Some("INPLACE"), Some("NONE" | "SHARED"))
                if !actions.is_empty() && actions.iter().all(renames) =>
            {
                let reason = "a new name needs the table to itself";
                refusal(BARE, "LOCK=NONE/SHARED", reason, "LOCK=EXCLUSIVE")
            }
            _ => Ok(given.clone()),
        }
    }

    /// Locks a table for ALTER TABLE. Returns it, and whether its writers can go on until the new keys are built.
    pub(super) fn lock_to_alter(
        &self,
        name: &FullName,
        privilege: &str,
        (methods, actions): (&Methods, &[Action]),
    ) -> Result<(Arc<SqlTable>, bool)> {
        let stored = name.stored();
        let may_be_online = methods.lock.as_deref() == Some("NONE")
            && adds_only_keys(actions)
            && !name.is_temporary();
        let found = self.catalog()?.table(&stored)?;
        if let Some(seen) = found.filter(|of| may_be_online && !of.table().is_partitioned) {
            let check =
                |of: &SqlTable| self.require_mysql(&Guarded::Table(of.table().clone()), privilege);
            check(&seen)?;
            self.step(|engine, txn| {
                let mode = LockMode::ShareUpdateExclusive;
                engine.lock_table(txn, &stored, mode, LockWaitPolicy::Wait)?;
                engine.move_snapshot(txn)
            })?;
            let table = self.table(&stored)?;
            let is_online = !table.table().is_partitioned;
            return check(&table).map(|()| (table, is_online));
        }
        let table = self.lock_for(name, privilege)?;
        if methods.lock.as_deref() == Some("EXCLUSIVE") {
            self.keep_readers_out(&stored)?;
        }
        Ok((table, false))
    }

    /// Refuses a change from the `old` design to the `new` one that cannot be made as the clauses say.
    pub(super) fn check_methods(
        &self,
        (methods, actions): (&Methods, &[Action]),
        (old, new): (&Design, &Design),
        (table, is_online): (&SqlTable, bool),
    ) -> Result<()> {
        let (algorithm, settings) = (methods.algorithm.as_deref(), &self.settings.mysql);
        let is_instant = algorithm == Some("INSTANT");
        let admits_writers = methods.lock.as_deref() == Some("NONE");
        if !(is_instant || algorithm == Some("INPLACE") || admits_writers) {
            return Ok(());
        }
        let mut new = new.clone();
        new.complete()?;
        let kept = Vec::from_iter(
            (old.columns.iter()).filter_map(|column| Some((column, new.column(column.id)?))),
        );
        let place = |column: &Column| new.columns.iter().position(|of| of.id == column.id);
        let is_rebuilt = methods.rebuilds || !kept.iter().map(|(of, _)| place(of)).is_sorted();
        let of_action = |action| old.action_work(action, &new, settings.foreign_key_checks);
        let work = Vec::from_iter(
            (kept.iter())
                .flat_map(|(from, to)| old.column_work(from, to, settings.is_strict))
                .chain(actions.iter().map(of_action))
                .chain(is_rebuilt.then(|| old.reshaping(Work::InPlace)))
                .chain(methods.sorts.then_some(NOT_IN_INNODB)),
        );
        let clause = match algorithm {
            Some(name) => format!("ALGORITHM={name}"),
            None => "LOCK=NONE".to_owned(),
        };
        for part in &work {
            if let Work::Copy(for_algorithm, for_lock) = *part {
                let number = algorithm.map_or(for_lock, |_| for_algorithm);
                let remedy = "ALGORITHM=COPY, LOCK=SHARED";
                return refusal(number, &clause, "the change copies the table", remedy);
            }
        }
        let moves_rows = |action: &Action| {
            use PartitionAction::{AddCount, Coalesce, Rebuild, Reorganize};
            matches!(
                action,
                Action::Partitions(AddCount(_) | Coalesce(_) | Rebuild(_) | Reorganize(..))
            )
        };
        let is_shared = work.contains(&Work::Shared);
        let number = if is_shared { EXPLAINED } else { BARE };
        if is_instant && work.iter().any(|part| *part != Work::Instant) {
            let reason = "the change does more than edit the table's definition";
            return refusal(number, &clause, reason, "ALGORITHM=COPY/INPLACE");
        }
        if admits_writers && (is_shared || actions.iter().any(moves_rows)) {
            return refusal(
                number,
                "LOCK=NONE",
                "the change needs a lock",
                "LOCK=SHARED",
            );
        }
        let adds_key =
            |action: &Action| matches!(action, Action::AddKey(_) | Action::AddForeignKey(_));
        let reads_rows = || {
            actions.iter().any(adds_key)
                || kept
                    .iter()
                    .any(|(from, to)| from.sql.nullable && !to.sql.nullable)
                || !new.keeps_rows_of(table, self)
        };
        if (is_instant || admits_writers) && !is_online && reads_rows() && self.is_large(table)? {
            let clause = if is_instant {
                clause.as_str()
            } else {
                "LOCK=NONE"
            };
            let reason = "this server reads or rewrites all rows for the change, and blocks writers meanwhile";
            return refusal(EXPLAINED, clause, reason, "ALGORITHM=COPY, LOCK=SHARED");
        }
        Ok(())
    }

    fn is_large(&self, table: &SqlTable) -> Result<bool> {
        let (mut tables, mut bytes) = (vec![table.table().clone()], 0);
        while let Some(table) = tables.pop() {
            bytes +=
                self.step(|engine, txn| Ok(engine.table_size(&table, txn.snapshot())?.bytes))?;
            if table.is_partitioned {
                tables.extend(self.inventory()?.partitions_of(&table));
            }
        }
        Ok(bytes > SMALL_TABLE_BYTES)
    }

    /// As [`Ddl::change_to`], for a design that only has further keys. It builds their indexes before it locks the table.
    pub(super) fn add_keys_online(&self, mut design: Design, table: &SqlTable) -> Result<()> {
        design.complete()?;
        self.allow_format_for(&design)?;
        let mut names = self.member_names(table.name(), Some(table.table()))?;
        names.keep_all(table.table());
        let (db, mut built) = (self.db(), Vec::new());
        let mut build = |design: &mut Design| -> Result<()> {
            for at in 0..design.keys.len() {
                let key = &design.keys[at];
                if key.member.is_some() || key.kind == KeyKind::Primary {
                    continue;
                }
                let mut members = Members::default();
                members.indexes.push(self.index_for(design, key)?);
                let position = |id| position_of_id(table.table(), id).unwrap_or_default() as u16;
                let mut spec = members.renumbered(position).indexes.remove(0);
                spec.name = names.claim(&key.name);
                db.create_index(self.waiter, &table.handle, &spec, false, |_| Ok(()))
                    .or_sql()?;
                built.push(spec.name.clone());
                design.keys[at].member = Some(spec.name);
            }
            Ok(())
        };
        let changed = build(&mut design)
            .and_then(|()| self.change_to(design))
            .and_then(|()| self.await_readers());
        // The indexes are no part of the transaction.
        for name in built.iter().filter(|_| changed.is_err()) {
            _ = db.drop_index(aurora_session::Thread, &table.handle, name);
        }
        changed
    }

    /// Waits for the open transactions that have read a table which the statement has changed, as MySQL does. They would
    /// otherwise find it changed at their next read.
    pub(super) fn await_readers(&self) -> Result<()> {
        if self.logged().is_some() {
            return Ok(());
        }
        let names = self.step(|_, txn| Ok(txn.redefined_tables()))?;
        names
            .iter()
            .try_for_each(|name| match self.keep_readers_out(name) {
                // A reader waits to write. The change must not give way, or it would never end on a busy table.
                Err(error) if error.state() == SqlState::DEADLOCK_DETECTED => Ok(()),
                locked => locked,
            })
    }

    fn keep_readers_out(&self, name: &str) -> Result<()> {
        if temporary_owner(name).is_some() {
            return Ok(());
        }
        self.step(|engine, txn| {
            engine.lock_table(txn, name, LockMode::AccessExclusive, LockWaitPolicy::Wait)
        })
    }
}
