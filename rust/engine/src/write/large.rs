//! Commits a large transaction without blocking other commits.
//!
//! The commit builds its pages without the commit lock (`engine::claims`), and logs the new ones in advance
//! (`storage::staging`). Then it takes the lock to validate, append and publish the rest. The cost of that step is per
//! page and not per row, because the records are combined (`storage::combine`) and the keys are indexed
//! (`txn::changed_keys`) beforehand.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::blocking::BlockingCommits;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, Stop};
use crate::storage::combine::CombinePermission;
use crate::storage::edit::Edit;
use crate::storage::effects::Effects;
use crate::storage::free_space::FreeSpace;
use crate::storage::mtr::MtrBuilder;
use crate::storage::overflow::Chains;
use crate::txn::prepared::Prepared;
use crate::txn::{Commit, Txn};
use crate::write::commit::Request;
use crate::write::publish::Published;
use crate::write::tokens;

/// After this many restarts, a commit stops staging and uses one MTR, which guarantees progress.
const STAGINGS_MAX: u8 = 2;

/// Whether `stop` only waits for storage, so that the commit can keep its built pages and its claims. Handling any
/// other `Stop` may need an MTR that those claims would block.
fn waits_for_storage(stop: &Stop) -> bool {
    matches!(
        stop,
        Stop::WaitLsn(_) | Stop::NeedFeatureLevel | Stop::NeedPage { .. }
    ) || stop.is_back_pressure()
}

impl<V: Volume> Engine<V> {
    /// Answers [`Stop::NeedFeatureLevel`]. If the level could not be raised, the commit continues without combining its
    /// records.
    pub fn allow_combined_records(&self, is_raised: bool) {
        *self.large_commit.lock() = match is_raised {
            true => CombinePermission::Granted,
            false => CombinePermission::Refused(u8::MAX),
        };
    }

    /// Runs or resumes a large commit. Returns `None` if the build fails, so that the caller retries under the commit
    /// lock: only there can an error name the commit that caused it.
    pub(super) fn commit_large(
        &self,
        (txn, chains): (&mut Txn, &mut Chains),
        now_us: i64,
        token: Option<&str>,
    ) -> Attempt<Option<Commit>> {
        let mut permission = self.large_commit.lock();
        let _blocking = BlockingCommits::begin();
        let is_refused = matches!(*permission, CombinePermission::Refused(_));
        let kept = (txn.prepared.take())
            .filter(|it| !(is_refused && it.has_combined_records))
            .filter(|it| self.renew_claims(&it.claims, it.staged_to));
        let mut prepared = match kept {
            Some(kept) => *kept,
            None if !self.is_writer() || txn.branch != self.branch() => return Ok(None),
            None => match self.build_large((txn, chains), now_us, permission.may_combine_next()) {
                Err(Stop::Failed(_)) => return Ok(None),
                built => built?,
            },
        };
        let staged =
            match prepared.has_combined_records && *permission != CombinePermission::Granted {
                true => Err(Stop::NeedFeatureLevel),
                false => self.stage(&mut prepared, Request { txn, now_us, token }),
            };
        if let Err(stop) = staged {
            txn.prepared = waits_for_storage(&stop).then(|| Box::new(prepared));
            return Err(stop);
        }
        self.commit_with(
            MtrConcurrency::Large,
            Request { txn, now_us, token },
            |edit, _, _| {
                edit.work.resume(prepared.built);
                (edit.counted, edit.effects) = (prepared.counted, prepared.effects);
                edit.apply_deferred(prepared.deferred)?;
                Ok((prepared.keys, Published::default()))
            },
        )
    }

    fn build_large(
        &self,
        (txn, chains): (&mut Txn, &mut Chains),
        now_us: i64,
        may_combine: bool,
    ) -> Attempt<Prepared> {
        let (claims, mut unused) = (Arc::new(()), FreeSpace::default());
        let claimant = self.begin_claims(&claims, now_us)?;
        let mut edit = self.edit(&mut unused, now_us, txn.branch);
        edit.effects = Effects::under(self.policy(MtrConcurrency::Large, now_us)?);
        edit.work.detach(&claimant);
        // These definitions stay valid without the commit lock, because schema changes wait for the large commit.
        let heads = self.latest_definitions(&txn.writes, edit.at)?;
        let mut keys = self.apply_writes(
            &mut edit,
            txn,
            (&txn.writes, chains),
            &heads,
            &Published::default(),
        )?;
        let mut built = edit.work.suspend()?;
        keys.index_if_many(self.config.large_changes);
        let volume = (&self.geometry, self.volume.origin());
        let has_combined_records =
            may_combine && built.combine(volume, self.config.combined_records)?;
        let min_bytes = match txn.stagings < STAGINGS_MAX {
            true => self.config.staged_bytes,
            false => u64::MAX,
        };
        let stages = edit.deferred.take_stages(&mut built, volume, min_bytes);
        txn.stagings += u8::from(!stages.is_empty());
        Ok(Prepared {
            claims,
            stages,
            staged_to: Lsn::NONE,
            awaited: Lsn::NONE,
            is_alone: self.published() == edit.at,
            untouched: Vec::new(),
            built,
            deferred: edit.deferred,
            counted: edit.counted,
            effects: edit.effects,
            keys,
            has_combined_records,
        })
    }

    fn stage(&self, prepared: &mut Prepared, request: Request<'_>) -> Attempt<()> {
        if prepared.staged_to == Lsn::NONE {
            if prepared.stages.is_empty() {
                return Ok(());
            }
            self.dry_run_final_mtr(prepared, request)?;
        }
        self.log_stages(prepared, request.now_us)?;
        self.dry_run_final_mtr(prepared, request)
    }

    /// A dry run of the final MTR that surfaces its likely errors and missing pages early, because a retry at that
    /// point would have to log all new pages again.
    fn dry_run_final_mtr(
        &self,
        prepared: &Prepared,
        Request { txn, now_us, token }: Request<'_>,
    ) -> Attempt<()> {
        let committing = &mut *self.committing.lock();
        if committing.claimed.is_none() {
            return Err(Stop::WaitCommit);
        }
        if !prepared.stages.is_empty() {
            self.check_commit(txn, &committing.conflicts, self.published())?;
        }
        let mut edit = self.edit(&mut committing.space, now_us, txn.branch);
        let mut write = || {
            if prepared.stages.is_empty() {
                edit.apply_deferred(prepared.deferred.clone())?;
            }
            token.map_or(Ok(()), |token| tokens::insert(&mut edit, token))?;
            (txn.forwarded.as_ref()).map_or(Ok(()), |it| tokens::stamp(&mut edit, &it.identity))
        };
        let written = write();
        edit.abandon();
        written
    }

    /// Logs the stages (batches of new pages), each after the previous one is durable, so that a concurrent commit
    /// waits for at most one stage. Without concurrent commits, waits only once per extent, which saves syncs.
    fn log_stages(&self, prepared: &mut Prepared, now_us: i64) -> Attempt<()> {
        loop {
            self.touch_staged_leaves(prepared)?;
            if self.volume.vdl() < prepared.awaited {
                return Err(Stop::WaitLsn(prepared.awaited));
            }
            let Some(stage) = prepared.stages.front() else {
                return Ok(());
            };
            prepared.is_alone &= [Lsn::NONE, self.published()].contains(&prepared.staged_to);
            let log = |edit: &mut Edit<'_>, _: &_| edit.log_stage(stage);
            self.mutate(MtrConcurrency::Large, now_us, log, |_, lsn, _| {
                prepared.staged_to = lsn
            })?;
            prepared.untouched.extend(stage.leaves());
            let ends_extent = prepared
                .stages
                .get(1)
                .is_none_or(|next| next.extent != stage.extent);
            if ends_extent || !prepared.is_alone {
                prepared.awaited = prepared.staged_to;
            }
            prepared.stages.pop_front();
            if !self.renew_claims(&prepared.claims, prepared.staged_to) {
                return Err(Stop::WaitCommit);
            }
        }
    }

    /// Adds a record for each staged leaf to the final MTR ([`MtrBuilder::touch_leaf`]). This needs neither the commit
    /// lock nor claims, because no other MTR can reach these leaves.
    fn touch_staged_leaves(&self, prepared: &mut Prepared) -> Attempt<()> {
        let (vdl, origin) = (self.volume.vdl(), self.volume.origin());
        while let Some(&leaf) = prepared.untouched.last() {
            let mut work = MtrBuilder::new(&self.pool, vdl, origin, self.geometry.page_bytes);
            work.resume(std::mem::take(&mut prepared.built));
            let touched = work.touch_leaf(leaf);
            prepared.built = work.suspend()?;
            touched?;
            prepared.untouched.pop();
        }
        Ok(())
    }
}
