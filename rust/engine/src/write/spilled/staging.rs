//! Keeps the last MTR of a spilled commit to about one record for each leaf.
//!
//! As in a large commit (`storage::staging`), changes that no reader can reach yet are logged in earlier MTRs: the
//! allocation of new extents, and the references of their overflow pages. The reference of a new leaf must wait,
//! because a writer checks for a conflict only if the leaf is newer than its snapshot.

use aurora_proto::Volume;

use super::{Building, Step};
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, Stop};
use crate::storage::edit::Edit;

/// The maximum number of MTRs per step. The next step waits until they are durable, so other commits never queue behind
/// more.
const STEP_MTRS: usize = 8;

impl<V: Volume> Engine<V> {
    /// Logs the next stages. `next` is the position of the next reserved extent. Returns false once all are durable.
    pub(super) fn log_spilled_stages(
        &self,
        Building { pages, awaited, .. }: &mut Building,
        next: &mut usize,
        Step { txn, now_us }: Step<'_>,
    ) -> Attempt<bool> {
        if self.volume.vdl() < *awaited {
            return Err(Stop::WaitLsn(*awaited));
        }
        let (reservations, upload) = (&pages.deferred.reservations, &pages.upload);
        for logged in 0..STEP_MTRS {
            *next += reservations[*next..]
                .iter()
                .take_while(|it| it.staged == 0)
                .count();
            let extent = reservations.get(*next);
            if extent.is_none() && !upload.has_staged_pages() {
                return Ok(logged > 0);
            }
            let log = |edit: &mut Edit<'_>, _: &_| {
                edit.check_branch(txn.branch)?;
                edit.effects.footprint.claims = Some(pages.claims);
                match extent {
                    Some(it) => edit.mark_staged(it.object, it.extent, it.staged)?,
                    None => upload.log_staged_references(&mut edit.work),
                }
                Ok(())
            };
            self.mutate(MtrConcurrency::Concurrent, now_us, log, |_, lsn, _| {
                *awaited = lsn
            })
            .inspect_err(|_| upload.forget_references())?;
            match extent {
                Some(_) => *next += 1,
                None => upload.confirm_staged_references(),
            }
        }
        Ok(true)
    }
}
