//! The commits that an owner runs for one member. Most finish in the simulation step in which they arrive. A spilled
//! commit, whose changes overflowed to temporary files, takes many steps. Other commits and faults happen in between.

use aurora_engine::{
    Commit, CommitId, Engine, EngineError, Guest, LockRequest, Received, Stop, TxnId,
};

use crate::managed::Occurrence;
use crate::shared::Cluster;
use crate::shared::volume::ModelVolume;

/// A commit that has no outcome yet.
pub(super) struct RunningCommit {
    pub id: CommitId,
    pub txn: TxnId,
    pub received: Received,
    pub is_canceled: bool,
    /// The transaction's lock requests, which wait until the commit has ended [16].
    pub postponed: Vec<LockRequest>,
}

/// The outcome of a commit. `Ok(None)` means that it did not happen.
pub(super) type Outcome = Result<Option<Commit>, EngineError>;

impl RunningCommit {
    /// Runs the commit until it ends or pauses.
    pub fn advance(
        &mut self,
        cluster: &Cluster,
        engine: &Engine<ModelVolume>,
        guest: &Guest,
    ) -> Option<Outcome> {
        if self.is_canceled {
            cluster.count(Occurrence::SpilledCommitCanceled);
            return Some(Ok(None));
        }
        if self.received.lacks_rows() {
            return None;
        }
        let now_us = cluster.now_us.get() as i64;
        let step = |engine: &Engine<ModelVolume>| {
            match engine.commit_received(guest, &mut self.received, now_us, None) {
                Err(Stop::Yield) => {}
                Err(Stop::WaitSpilledCommit(_)) => cluster.count(Occurrence::SpilledCommitAwaited),
                Err(Stop::StoreBlobs(id)) => {
                    let upload = engine.upload_of(id).expect("the commit has its claims");
                    upload.begin(cluster.rng.borrow_mut().bits(), Box::new(drop));
                    while let Some(part) = upload.take_part()? {
                        cluster.volume.store(&part);
                    }
                    upload.finish();
                    cluster.count(Occurrence::SpilledPagesStored);
                }
                ended => return ended.map(Some),
            }
            Ok(None)
        };
        let ended = cluster.volume.run(engine, step).transpose()?;
        Some(ended.map(Some))
    }
}
