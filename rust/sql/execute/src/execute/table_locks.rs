//! The table locks that a statement takes before its snapshot. If it waits for one, it then sees what the holder wrote.
//!
//! A *point change* reads no row but the one that it locks, and reads that one after the lock. So it saves a request,
//! and locks its table together with the row. It does not if `LOCK TABLE` has announced a lock: the holder may reset a
//! sequence from which the change draws before it reaches the row.

use std::cell::RefCell;
use std::collections::BTreeSet;

use aurora_datum::Result;
use aurora_engine::{Attempt, COMMIT_GATE, Isolation, LockMode, LockWaitPolicy, WRITERS_ENTRY};
use aurora_session::{Host, Transaction};
use aurora_sql_catalog::{Guarded, internal_name};
use aurora_sql_plan::{Action, Change, ChangeKind, Leaf, Partition, Partitioning, Plan, Statement};
use aurora_sql_system::settings::Settings;

use super::env::Env;
use super::host::Timed;

/// The table locks of a statement.
#[derive(Default)]
pub struct TableLocks {
    /// The tables and views that it names, and the partitions that it scans.
    read: Vec<String>,
    written: Vec<Written>,
}

/// A table whose rows the statement changes or locks.
struct Written {
    name: String,
    mode: LockMode,
    /// Whether the lock comes with the first row, unless another one is announced.
    is_late: bool,
}

/// What the operators of a statement do.
#[derive(Default)]
struct Uses {
    scanned: BTreeSet<String>,
    scans: usize,
    key_lookups: usize,
    /// Whether it scans a partitioned table, as it does before it is optimized.
    scans_all_partitions: bool,
    locked: BTreeSet<String>,
}

fn changes_of(statement: &Statement) -> impl Iterator<Item = &Change> {
    let main = match &statement.action {
        Action::Change(change) => Some(&**change),
        Action::Query(_) => None,
    };
    main.into_iter().chain(statement.changes.values())
}

impl Uses {
    fn of(statement: &Statement) -> Uses {
        let uses = RefCell::new(Uses::default());
        let note = |plan: &Plan| {
            uses.borrow_mut().note(plan);
            false
        };
        let main = match &statement.action {
            Action::Query(query) => Some(query),
            Action::Change(_) => None,
        };
        let sources = changes_of(statement).map(|change| &change.source);
        for query in main.into_iter().chain(&statement.shared).chain(sources) {
            query.plan.has_operator(&note);
        }
        for expr in changes_of(statement).flat_map(Change::exprs) {
            expr.has_operator(&note);
        }
        uses.into_inner()
    }

    fn note(&mut self, plan: &Plan) {
        match plan {
            Plan::Scan(scan) => {
                self.scanned.insert(scan.table.name().to_owned());
                self.scans += 1;
                self.key_lookups += usize::from(scan.access.is_key_lookup(&scan.table));
                self.scans_all_partitions |= scan.table.table().is_partitioned;
            }
            Plan::Lock { locks, .. } => {
                let names = locks.iter().map(|lock| lock.table.name().to_owned());
                self.locked.extend(names);
            }
            _ => {}
        }
    }

    /// Whether the statement is a point change, or locks one row in the same way.
    fn is_point(&self, statement: &Statement) -> bool {
        let scans = match &statement.action {
            Action::Change(change) => match change.kind {
                ChangeKind::Insert { .. } => 0,
                ChangeKind::Update { .. } | ChangeKind::Delete { .. } => 1,
                ChangeKind::Merge(_) => return false,
            },
            Action::Query(_) => 1,
        };
        (self.scans, self.key_lookups) == (scans, scans) && is_plain(statement)
    }
}

/// Whether a statement uses one table, and runs no code that could use more.
fn is_plain(statement: &Statement) -> bool {
    statement.tables.len() == 1
        && statement.changes.is_empty()
        && statement.needs.routines.is_none()
        && statement.needs.xmin_of.is_empty()
        && changes_of(statement)
            .all(|change| change.target.table.view.is_none() && !change.target.table.has_triggers())
}

/// Sorts the tables below a level into those that are scanned or lead to a scanned leaf, and the others. Returns whether
/// there is such a leaf.
fn note_partitions<'s>(
    (level, leaves): (&'s Partitioning, &'s [Leaf]),
    uses: &Uses,
    (used, unused): (&mut Vec<&'s str>, &mut BTreeSet<&'s str>),
) -> bool {
    let count = used.len();
    for (_, partition) in &level.partitions {
        let (name, is_used) = match partition {
            Partition::Leaf(at) => {
                let name = leaves[*at].table.name();
                (
                    name,
                    uses.scans_all_partitions || uses.scanned.contains(name),
                )
            }
            Partition::Partitioned(below) => (
                below.table.name(),
                note_partitions((below, leaves), uses, (used, unused)),
            ),
        };
        match is_used {
            true => used.push(name),
            false => _ = unused.insert(name),
        }
    }
    used.len() > count
}

impl TableLocks {
    /// Finds the locks of a statement.
    pub fn of(statement: &Statement) -> TableLocks {
        let uses = Uses::of(statement);
        let targets = changes_of(statement).flat_map(Change::targets);
        let changed = targets
            .filter(|(target, _)| target.table.view.is_none())
            .map(|(target, _)| (target.table.name(), LockMode::Write));
        let locked = (uses.locked.iter()).map(|name| (name.as_str(), LockMode::RowShare));
        let named = Vec::from_iter(changed.chain(locked));
        let lock = |name: &str, mode, is_late| Written {
            name: name.to_owned(),
            mode,
            is_late,
        };
        let is_point = uses.is_point(statement);
        let mut written =
            Vec::from_iter(named.iter().map(|(name, mode)| lock(name, *mode, is_point)));
        let mut unused = BTreeSet::new();
        for tree in &statement.partitions {
            let mut used = Vec::new();
            note_partitions((&tree.root, &tree.leaves), &uses, (&mut used, &mut unused));
            // A parameter may rule a partition out, so the statement does not wait for every schema change.
            if let Some((_, mode)) = named.iter().find(|of| of.0 == tree.root.table.name()) {
                written.extend(used.iter().map(|name| lock(name, *mode, true)));
            }
        }
        let names = statement.tables.iter().map(|table| table.name());
        let is_read = |name: &&str| !unused.contains(name) || named.iter().any(|of| of.0 == *name);
        let views = statement
            .needs
            .privileges
            .iter()
            .filter_map(|need| match &need.on {
                Guarded::Object(view) if view.as_view().is_some() => Some(internal_name(view.oid)),
                _ => None,
            });
        TableLocks {
            read: names
                .filter(is_read)
                .map(str::to_owned)
                .chain(views)
                .collect(),
            written,
        }
    }

    /// Takes the locks. Those for changes are left out unless the statement `writes`. Returns whether a snapshot from before
    /// the call may lack the writes of an earlier holder.
    #[inline]
    pub fn take(
        &self,
        txn: &Transaction,
        settings: &Settings,
        host: &dyn Host,
        writes: bool,
    ) -> Result<bool> {
        // MySQL's `LOCK TABLES` holds all tables that its session can use.
        if self.read.is_empty() || txn.is_view() || settings.mysql.locked_tables.is_some() {
            return Ok(false);
        }
        if let Some((activity, id)) = settings.activity().zip(txn.id()) {
            activity.begin_locking(id);
        }
        let query_timeout = settings.mysql.query_timeout.filter(|_| !writes);
        let waiter = Timed {
            lock_timeout: settings.table_lock_timeout(),
            ..Timed::starting(host, query_timeout.or(settings.statement_timeout))
        };
        // MySQL's changes read again after a wait. They lock their tables here only so that `lock_wait_timeout` applies.
        let is_mysql = settings.is_mysql() && !(settings.modes.read_only || txn.options.read_only);
        let written = match writes && (is_mysql || locks_before_snapshot(txn, settings)) {
            true => &self.written[..],
            false => &[],
        };
        let (mut is_stale, mut next, mut is_asked) = (false, 0, false);
        let mut entry = None;
        // One thread of an application may have both a schema change and a reader, and would wait for itself.
        let is_client = settings.identity.is_remote();
        waiter.finish(txn.later_step(waiter, |engine, txn| {
            if let Some(mode) = *entry.get_or_insert_with(|| engine.entry_mode(txn)) {
                is_stale |= engine.hold_table_as(txn, WRITERS_ENTRY, mode)?;
                entry = Some(None);
            }
            while let Some(table) = written.get(next) {
                // A retry must take the answer to its request, although the announcement has ended.
                is_asked = is_asked
                    || !(table.is_late || is_mysql)
                    || engine.is_table_lock_announced(&table.name)
                    || is_mysql && engine.is_table_lock_announced(COMMIT_GATE);
                if is_asked {
                    is_stale |= engine.hold_table_as(txn, &table.name, table.mode)?;
                }
                (next, is_asked) = (next + 1, false);
            }
            // ALTER TABLE may wait for readers while it keeps writers out, so a writer must not wait for it as a reader.
            is_stale |=
                engine.lock_for_reading(txn, &self.read, is_client, LockWaitPolicy::Wait)?;
            Attempt::Ok(())
        }))?;
        Ok(is_stale)
    }
}

/// At the other levels, PostgreSQL takes the snapshot before it waits.
#[inline]
fn locks_before_snapshot(txn: &Transaction, settings: &Settings) -> bool {
    txn.options.isolation == Isolation::ReadCommitted
        && !(settings.modes.read_only || txn.options.read_only || settings.is_mysql())
}

/// Locks the table of a point change that has found no row. Returns whether the snapshot has moved, so that it must look
/// again.
#[inline(never)]
pub(super) fn lock_table_without_row(env: &Env<'_, '_>, change: &Change) -> Result<bool> {
    let (run, table) = (env.run, &change.target.table);
    let is_point = matches!(&change.source.plan, Plan::Scan(scan) if scan.access.is_key_lookup(&scan.table))
        && !change.has_subquery()
        && is_plain(&run.statement);
    if !is_point || !locks_before_snapshot(run.transaction()?, &run.settings) {
        return Ok(false);
    }
    env.step(|engine, txn| {
        let before = txn.snapshot();
        engine.lock_table(txn, table.name(), LockMode::Write, LockWaitPolicy::Wait)?;
        Ok(txn.snapshot() != before)
    })
}
