//! Commits a transaction whose changes or pages do not fit in memory: a *spilled commit*.
//!
//! ```text
//!   for each table   rows      apply the write buffer in key order to private pages, and derive the index entries
//!                    entries   sort the entries, and apply them to private pages of the indexes
//!                    writers   record the transaction's number for each row, if the table has `xmin`
//!   upload                     the driver stores the private pages in blobs
//!   checks                     look up the foreign keys
//!   staging                    log new extents and overflow pages, which no reader can reach yet
//!   last MTR                   point each page at its blob, with one small record a page
//! ```
//! The tables change only in the last MTR, so the commit is atomic and a failure needs no undo. Until then, claims keep
//! other commits from changing the same pages (`engine::spilled_claims`). Each step applies one batch and then stops
//! with [`Stop::Yield`], so that the driver can cancel the commit.

mod checks;
mod entries;
mod pages;
mod plan;
mod rows;
mod side_writes;
mod staging;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, skip_if_bug};
use aurora_proto::Volume;
use checks::{CheckList, PendingChecks};
use entries::PendingEntries;
use pages::PrivatePages;
use plan::Plan;
use rows::PendingRows;

use crate::changes::attachment::RowSpools;
use crate::engine::Engine;
use crate::engine::upload::Upload;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;
use crate::spill::Sorter;
use crate::storage::overflow::Chains;
use crate::txn::{Commit, Txn, Writes};
use crate::write::commit::{Request, concurrency_of};

/// The maximum size of the changes that are read ahead for a batch.
const WINDOW_BYTES_MAX: u64 = 1 << 20;

/// The state that a spilled commit keeps between its steps. Dropping it ends the claims and frees the temporary space.
struct SpilledCommit {
    building: Building,
    phase: Phase,
}

/// What the phases have produced so far.
struct Building {
    plan: Plan,
    /// The position of the current table in the plan.
    target: usize,
    pages: PrivatePages,
    /// The changes that the last MTR applies itself, and its progress through their long values.
    side_writes: Writes,
    chains: Chains,
    checks: CheckList,
    /// The row images for the change log.
    spools: RowSpools,
    /// The changed trees, each with the net change of its row count.
    changed: BTreeMap<ObjectId, i64>,
    /// The tables that lose a row.
    deleted_from: Vec<ObjectId>,
    /// The LSN that must be durable before the next reference is logged. The cache drops a replaced page, so storage
    /// must be able to serve its old version.
    awaited: Lsn,
}

enum Phase {
    Rows(PendingRows, Sorter),
    Entries(PendingEntries),
    Writers(PendingRows, Arc<Table>, i64),
    Upload,
    Checks(PendingChecks),
    /// Holds the index of the next reserved extent to log.
    Staging(usize),
    LastMtr,
    /// The private pages are no longer valid, so the next step restarts the commit.
    Abandoned,
}

#[derive(Clone, Copy)]
struct Step<'s> {
    txn: &'s Txn,
    now_us: i64,
}

impl<V: Volume> Engine<V> {
    /// Runs the next step of a spilled commit. Returns `None` if the transaction turns out to change nothing.
    #[inline(never)]
    pub(super) fn commit_spilled(
        &self,
        txn: &mut Txn,
        now_us: i64,
        token: Option<&str>,
    ) -> Attempt<Option<Commit>> {
        let kept = (txn.spilled_commit.take())
            .and_then(|any| any.downcast::<SpilledCommit>().ok())
            .filter(|it| (self.committing.lock().spilled.of(&it.building.pages.upload)).is_ok());
        let mut commit = match kept {
            Some(kept) => kept,
            None => Box::new(self.begin_spilled(txn, now_us)?),
        };
        let stop = match self.build(&mut commit, Step { txn, now_us }) {
            Ok(true) => match self.log_last_mtr(&mut commit, Request { txn, now_us, token }) {
                Err(stop) => stop,
                committed => return committed,
            },
            Ok(false) => {
                txn.pins.release();
                Stop::Yield
            }
            Err(Stop::Failed(error)) => self.explain(&mut commit, Step { txn, now_us }, *error),
            Err(stop) => stop,
        };
        let is_resumable = match &stop {
            Stop::Failed(_) => stop.is_back_pressure(),
            // Only the younger of two commits keeps its claims while it waits, so they cannot deadlock.
            Stop::WaitSpilledCommit(other) if *other > commit.building.pages.claims => false,
            _ => !matches!(commit.phase, Phase::Abandoned),
        };
        if is_resumable {
            txn.spilled_commit = Some(commit);
        }
        Err(stop)
    }

    fn begin_spilled(&self, txn: &mut Txn, now_us: i64) -> Attempt<SpilledCommit> {
        let plan = self.plan_now(txn, now_us)?;
        self.spill_writes(txn)?;
        let side_writes = side_writes::pick(txn, &plan, self.window_bytes() / 8)?;
        let plan = plan.without(&side_writes);
        let upload = Arc::new(Upload::new(self.spill_space()?, self.geometry));
        let (tables, related) = (plan.tables(), plan.related_tables());
        let claims = (self.committing.lock().spilled).begin(&upload, tables, &related)?;
        let mut building = Building {
            plan,
            target: 0,
            side_writes,
            chains: Chains::default(),
            pages: PrivatePages::new(upload, claims, txn.branch),
            checks: CheckList::new(self.sorter()?),
            spools: RowSpools::default(),
            changed: BTreeMap::new(),
            deleted_from: Vec::new(),
            awaited: Lsn::NONE,
        };
        let phase = self.begin_target(&mut building, txn)?;
        Ok(SpilledCommit { building, phase })
    }

    /// Finds the cause of a batch's error. If the table or an index was dropped meanwhile, the batch has read freed
    /// pages, and its error would mislead.
    fn explain(&self, commit: &mut SpilledCommit, step: Step<'_>, error: EngineError) -> Stop {
        if matches!(
            error,
            EngineError::Volume(_) | EngineError::TemporaryFile { .. }
        ) {
            return error.into();
        }
        commit.phase = Phase::Abandoned;
        let plan = self.plan_now(step.txn, step.now_us);
        match plan.map(|plan| plan.without(&commit.building.side_writes)) {
            Ok(plan) if commit.building.plan.matches(&plan) => error.into(),
            Ok(_) => Stop::Yield,
            Err(stop) => stop,
        }
    }

    fn window_bytes(&self) -> u64 {
        self.config.tx_spill_bytes.min(WINDOW_BYTES_MAX)
    }

    /// Runs one batch. Returns true instead if only the last MTR is left.
    fn build(&self, commit: &mut SpilledCommit, step: Step<'_>) -> Attempt<bool> {
        let window = self.window_bytes();
        loop {
            self.write_images(commit, step)?;
            let building = &mut commit.building;
            let batch = match &mut commit.phase {
                Phase::Rows(rows, entries) => (rows.fill(window)?)
                    .then(|| self.apply_row_batch(building, (rows, entries), step)),
                Phase::Entries(entries) => {
                    (entries.fill(window)?).then(|| self.apply_entry_batch(building, entries, step))
                }
                Phase::Writers(rows, writers, number) => (rows.fill(window)?).then(|| {
                    self.record_writer_batch(building, rows, (&**writers, *number), step.now_us)
                }),
                Phase::Upload => (!building.pages.upload.is_stored())
                    .then_some(Err(Stop::StoreBlobs(building.pages.claims))),
                Phase::Checks(checks) => {
                    (!checks.is_empty()).then(|| self.run_check_batch(building, checks, step))
                }
                Phase::Staging(next) => self
                    .log_spilled_stages(building, next, step)?
                    .then_some(Ok(())),
                Phase::LastMtr => return Ok(true),
                Phase::Abandoned => return Ok(false),
            };
            if let Some(batch) = batch {
                return batch.map(|()| false);
            }
            let ended = std::mem::replace(&mut commit.phase, Phase::Abandoned);
            commit.phase = self.phase_after(ended, building, step.txn)?;
        }
    }

    /// Writes the row images so far to the change log, as attachments that the last MTR will name.
    fn write_images(&self, commit: &mut SpilledCommit, step: Step<'_>) -> Attempt<()> {
        let Some(log) = &commit.building.plan.policy.log else {
            return Ok(());
        };
        let current = self.policy(concurrency_of(step.txn), step.now_us)?.log;
        if current.is_none_or(|current| current.attachments.id != log.attachments.id) {
            commit.phase = Phase::Abandoned;
            return Ok(());
        }
        let (spools, is_last) = (
            &mut commit.building.spools,
            matches!(commit.phase, Phase::Upload),
        );
        self.write_row_spools(spools, log, is_last, step.txn.branch, step.now_us)
    }

    fn phase_after(&self, ended: Phase, building: &mut Building, txn: &Txn) -> Attempt<Phase> {
        match ended {
            Phase::Rows(_, entries) => return Ok(Phase::Entries(PendingEntries::open(entries)?)),
            Phase::Entries(_) => {
                let target = &building.plan.targets[building.target];
                if let Some((writers, number)) = target.writers.clone().zip(txn.number) {
                    let rows = PendingRows::open(txn, target.head.id)?;
                    return Ok(Phase::Writers(rows, writers, number));
                }
            }
            Phase::Writers(..) => {}
            Phase::Upload => return self.begin_checks(building).map(Phase::Checks),
            Phase::Checks(_) => {
                building.pages.end_batches();
                return Ok(Phase::Staging(0));
            }
            Phase::Staging(_) => return Ok(Phase::LastMtr),
            Phase::LastMtr | Phase::Abandoned => return Ok(ended),
        }
        building.target += 1;
        self.begin_target(building, txn)
    }

    /// Begins the rows of the current table or, after the last table, the upload.
    fn begin_target(&self, building: &mut Building, txn: &Txn) -> Attempt<Phase> {
        if let Some(target) = building.plan.targets.get(building.target) {
            return Ok(Phase::Rows(
                PendingRows::open(txn, target.head.id)?,
                self.sorter()?,
            ));
        }
        building.pages.finish(self)?;
        building.awaited = self.published();
        Ok(Phase::Upload)
    }

    fn log_last_mtr(
        &self,
        SpilledCommit { building, phase }: &mut SpilledCommit,
        request: Request<'_>,
    ) -> Attempt<Option<Commit>> {
        let (txn, pages) = (request.txn, &building.pages);
        let committed = self.commit_with(concurrency_of(txn), request, |edit, conflicts, heads| {
            let (plan, published) = self.plan_in(edit, txn, conflicts, heads)?;
            if !building.plan.matches(&plan.without(&building.side_writes)) {
                *phase = Phase::Abandoned;
                return Err(Stop::Yield);
            }
            edit.effects.footprint.claims = Some(pages.claims);
            let side_writes = (&building.side_writes, &mut building.chains);
            let mut keys = self.apply_writes(edit, txn, side_writes, heads, &published)?;
            edit.log_row_spools(&building.spools)?;
            edit.apply_deferred(pages.deferred.clone())?;
            edit.free_unread(&pages.freed)?;
            pages.upload.log_references(&mut edit.work);
            for (&tree, &grown) in &building.changed {
                skip_if_bug!(SpilledKeysNotNoted, keys.push_unlisted(tree));
                edit.counted.extend((grown != 0).then_some((tree, grown)));
            }
            keys.unlisted_deletions.clone_from(&building.deleted_from);
            Ok((keys, published))
        });
        committed.inspect_err(|_| pages.upload.forget_references())
    }
}
