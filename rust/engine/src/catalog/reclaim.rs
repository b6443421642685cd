//! Frees the extents of dropped tables and abandoned bulk loads, a batch at a time.

use aurora_page::{KeyBuf, LeafRef, Lsn, ObjectId, Value, ValueRef, inject_bug, mark};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::locks::scratch_lock;
use crate::naming::{HIDDEN_PREFIX, SCRATCH_PREFIX};
use crate::schema::table::{Table, tables_column};
use crate::storage::btree::{Pages, descend_at_or_above, descend_to};
use crate::storage::edit::Edit;
use crate::storage::extents::{Run, runs_from};
use crate::storage::overflow::Chains;

/// Extent runs that finished or aborted bulk loads left behind, each with the table or index that owns it.
type DeadRuns = Vec<(ObjectId, Run)>;

/// Leaves of `aurora.extents` that one step looks at.
const SWEEP_LEAVES: usize = 16;
/// The most runs that one step frees. At worst each has its own extent map page, and all must be cached at once.
const SWEEP_RUNS: usize = 16;

/// The result of one sweep step.
#[derive(Clone, Copy, Default, Debug)]
pub struct SweepProgress {
    /// Whether the step freed any extents.
    pub has_freed: bool,
    /// Whether another step may free more.
    pub has_more: bool,
}

impl<V: Volume> Engine<V> {
    /// Frees a batch of unused extents: those of dropped tables, and of bulk loads and index builds that are no longer
    /// running, as after a crash. Returns true while there may be more. Call it at startup, after dropping a table, and
    /// periodically.
    pub fn sweep(&self, now_us: i64) -> Attempt<bool> {
        Ok(self.sweep_builds(now_us)? || self.make_room(now_us)?.has_more)
    }

    /// Frees a batch of extents of dropped tables or failed loads. This is the part of [`Engine::sweep`] to run when an
    /// allocation finds no free space.
    pub fn make_room(&self, now_us: i64) -> Attempt<SweepProgress> {
        match self.sweep_scratch(now_us)? || self.sweep_dropped(now_us)? {
            true => Ok(SweepProgress {
                has_freed: true,
                has_more: true,
            }),
            false => self.sweep_loads(now_us),
        }
    }

    /// Drops one scratch table (a hidden table built by DDL) whose transaction has ended. Returns whether there was
    /// one.
    fn sweep_scratch(&self, now_us: i64) -> Attempt<bool> {
        let view = self.view(self.published());
        let mut from = SCRATCH_PREFIX.to_owned();
        while let Some((name, _)) = first_named(&view, &self.system.tables, SCRATCH_PREFIX, &from)?
        {
            if !self.locks.table.lock().is_held(scratch_lock(&name).lock_id) {
                self.drop_table_if(&name, now_us, |_, _| Ok(true))?;
                return Ok(true);
            }
            from = name + " ";
        }
        Ok(false)
    }

    /// Frees a batch of one dropped table's extents. Returns whether there was such a table.
    fn sweep_dropped(&self, now_us: i64) -> Attempt<bool> {
        let mut chains = Chains::default();
        let step = |edit: &mut Edit<'_>, _: &_| {
            let tables = &edit.system.tables;
            let Some((name, id)) = first_named(&*edit, tables, HIDDEN_PREFIX, HIDDEN_PREFIX)?
            else {
                return Ok(false);
            };
            if edit.free_runs(id)? {
                edit.delete_entry(&name, &mut chains)?;
            }
            Ok(true)
        };
        Ok(self.mutate_system(now_us, step, |_, _, _| {})?.0)
    }

    /// Scans the next part of `aurora.extents`, and frees the runs of loads that have ended.
    fn sweep_loads(&self, now_us: i64) -> Attempt<SweepProgress> {
        let from = self.committing.lock().sweep_from.clone();
        let (mut dead, next) = self.dead_loads(from)?;
        // A reserved extent holds the staged pages of a commit that is still in progress.
        let mut committing = self.committing.lock();
        committing.end_lapsed_claims(&self.geometry);
        dead.retain(|(_, run)| !committing.space.is_reserved(run.first));
        drop(committing);
        let fits_one_step = dead.len() <= SWEEP_RUNS;
        mark!("a sweep frees the runs of a dead load" if !dead.is_empty());
        dead.truncate(SWEEP_RUNS);
        let free = |edit: &mut Edit<'_>, _: &_| {
            let mut cleared = 0;
            for (object, run) in &dead {
                // Skip a run that was freed in the meantime, or that its load has since committed to the table.
                if edit.is_listed(*object, *run)?
                    && !edit.space.is_reserved(run.first)
                    && !edit.free_run(*object, *run, &mut cleared)?
                {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        let (has_freed_all, _) = self.mutate_system(now_us, free, |_, _, _| {})?;
        let has_more = !(fits_one_step && has_freed_all) || next.is_some();
        if fits_one_step && has_freed_all {
            self.committing.lock().sweep_from = next.unwrap_or_default();
        }
        let has_freed = !dead.is_empty();
        Ok(SweepProgress {
            has_freed,
            has_more,
        })
    }

    /// Finds runs of loads that are no longer running. Also returns the key at which to resume.
    fn dead_loads(&self, mut from: KeyBuf) -> Attempt<(DeadRuns, Option<KeyBuf>)> {
        let view = self.view(self.published());
        let table = &self.system.extents;
        let mut dead = Vec::new();
        for _ in 0..SWEEP_LEAVES {
            let (page, fences) = descend_to(&view, table, &from)?;
            let leaf = LeafRef::new(&page)?;
            let names = self.names.read();
            let is_running = |load: u32| {
                mark!("a sweep meets a running load" if names.loads.contains(&load));
                inject_bug!(SweepTakesLoads => return false);
                names.loads.contains(&load)
            };
            for rank in leaf.lower_bound(&from)..leaf.len() {
                let run = Run::of_row(&leaf, rank);
                if let ValueRef::Int(object) = leaf.value_at(rank, 0)
                    && run.load != 0
                    && !is_running(run.load)
                {
                    dead.push((ObjectId(object as u64), run));
                }
            }
            match fences.upper {
                Some(upper) => from = upper,
                None => return Ok((dead, None)),
            }
        }
        Ok((dead, Some(from)))
    }
}

/// Returns the name and id of the first catalog entry at or after `from`, if that name starts with `prefix`.
pub(crate) fn first_named(
    pages: &impl Pages,
    tables: &Table,
    prefix: &str,
    from: &str,
) -> Attempt<Option<(String, ObjectId)>> {
    let from = tables.key(&[Value::Text(from.to_owned())])?;
    let Some((page, rank)) = descend_at_or_above(pages, tables, &from)? else {
        return Ok(None);
    };
    let leaf = LeafRef::new(&page)?;
    let id = leaf.value_at(rank, tables_column::ID);
    Ok(match (leaf.value_at(rank, 0), id) {
        (ValueRef::Text(name), ValueRef::Int(id)) if name.starts_with(prefix) => {
            Some((name.to_owned(), ObjectId(id as u64)))
        }
        _ => None,
    })
}

impl<V: Volume> Engine<V> {
    /// Answers [`Stop::NeedSegment`] with segments that probably have free extents. Returns true if one of them has not
    /// been searched since startup, so that the step is worth retrying before the volume grows.
    pub fn offer_segments(&self, segments: impl IntoIterator<Item = u64>) -> bool {
        let offer = |segment| self.committing.lock().space.offer(segment);
        segments.into_iter().any(offer)
    }

    /// The extents that a scan of the table reads at a read point. Runs that are still being loaded are excluded.
    pub fn extents_of(&self, table: &Table, at: Lsn) -> Attempt<Vec<Run>> {
        let runs = runs_from(
            &self.view(at),
            &self.system.extents,
            table.id,
            0,
            usize::MAX,
        )?;
        Ok(runs.into_iter().filter(|run| run.load == 0).collect())
    }
}
