//! Bugs that the simulator injects into a run, to prove that its checkers catch them.
//!
//! Each bug is a line of [`inject_bug!`](crate::inject_bug) or
//! [`skip_if_bug!`](crate::skip_if_bug) in the product's code. Only the simulator and the fuzzer
//! enable the feature `planted`. Without it, [`is_active`] is `false` at compile time and those
//! lines compile to nothing. `grep -rn '_bug!' rust` lists them.
//!
//! The macros name a [`Bug`], or take a string that names a concurrency bug. They pass a string to
//! the calling crate's `sync::planted`, which `rust/testing/shuttle` replaces.

/// Makes the surrounding code misbehave while a bug is injected. Removing the line leaves the
/// correct code.
///
/// - `inject_bug!(Name => return Ok(()));` runs an extra statement.
/// - `inject_bug!(Name => let synced = true);` shadows a variable with a wrong value.
#[macro_export]
macro_rules! inject_bug {
    ($bug:tt => let $name:ident = $wrong:expr) => {
        let $name = if $crate::bug_is_active!($bug) {
            $wrong
        } else {
            $name
        };
    };
    ($bug:tt => $wrong:expr) => {
        if $crate::bug_is_active!($bug) {
            $wrong;
        }
    };
}

/// Runs a statement, except while the bug is injected: `skip_if_bug!(Name, file.sync_data()?);`.
#[macro_export]
macro_rules! skip_if_bug {
    ($bug:tt, $correct:expr) => {
        if !$crate::bug_is_active!($bug) {
            $correct;
        }
    };
}

/// The condition behind [`inject_bug!`](crate::inject_bug) and [`skip_if_bug!`](crate::skip_if_bug).
#[macro_export]
#[expect(
    clippy::crate_in_macro_def,
    reason = "shuttle replaces the `sync` of the calling crate"
)]
macro_rules! bug_is_active {
    ($bug:ident) => {
        $crate::injected_bug::is_active($crate::injected_bug::Bug::$bug)
    };
    ($bug:literal) => {
        crate::sync::planted($bug)
    };
}

/// A bug that can be injected into the product's code.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// Engine: a read-only transaction reads at the numbered LSN instead of the durable one.
    ReadOnlyAtNumbered,
    /// Engine: a commit does not look whether somebody else was first.
    FirstCommitterIgnored,
    /// Engine: a commit's keys are not remembered for later conflict checks.
    ConflictNotNoted,
    /// Engine: where the memory of changed keys does not reach back, a row counts as unchanged.
    ConflictFloorIgnored,
    /// Engine: a row's lock is given back as soon as the transaction takes another one.
    LockNotKept,
    /// Engine: a serializable commit does not look whether what it read is still so.
    ReadsNotChecked,
    /// Engine: an answer does not wait until what it was made from is durable.
    AfterForgotten,
    /// Engine: a commit does not write its token.
    TokenNotWritten,
    /// Engine: open read points do not hold the collection floor.
    ReadPointIgnored,
    /// Engine: a page that was fetched comes to lie over changes that were made meanwhile.
    FetchOverNewer,
    /// Engine: a page is given out and not marked as used.
    PageNotMarked,
    /// Engine: a page is given back and stays marked as used.
    PageNotReleased,
    /// Engine: a split forgets the last row that moves.
    SplitLosesRow,
    /// Engine: commit times follow the clock, also backwards.
    ClockTrusted,
    /// Engine: a commit changes rows and not the indexes.
    IndexNotKept,
    /// Engine: an index that is being built is not kept by commits.
    BuildNotKept,
    /// Engine: a unique index takes what another row has.
    UniqueIgnored,
    /// Engine: what clears up after loads takes the extents of loads that are under way.
    SweepTakesLoads,
    /// Engine: who takes the writer's place by force does not know of loads that are under way.
    LoadsForgotten,
    /// Engine: a load into a table with rows forgets what was committed meanwhile.
    CarryForgotten,
    /// Engine: a replica that has missed something keeps its cache.
    RejoinKeepsPages,
    /// Engine: that redo has passed over a page which is not cached is not noted.
    RedoNotNoted,
    /// Engine: a writer that was retired goes on writing.
    RetiredWrites,
    /// Engine: a replica becomes the writer before it has applied everything.
    PromotedBehind,
    /// Engine: the sequencer trusts a follower's validation, however old.
    ForwardedNotValidated,
    /// Engine: a forwarded commit does not store its identity.
    IdentityNotStored,
    /// Engine: a slot's earlier commit passes for the one in doubt.
    EarlierCommitCounts,
    /// Engine: a commit in doubt is sent again without asking whether it happened.
    ResentWithoutAsking,
    /// Engine: the slot of a commit whose outcome stayed unknown is used again.
    UnknownSlotReused,
    /// Engine: a follower keeps its cache under a new sequencer although it has missed commits.
    MissedCommitsIgnored,
    /// Engine: a member keeps its open transactions under an owner that does not know their locks.
    LostLocksAssumed,
    /// Engine: an owner acknowledges a commit without advancing the mapped word.
    AcknowledgedBeforePublished,
    /// Engine: a new owner collects garbage before its members have reported their read points.
    ReadPointsNotAwaited,
    /// Protocol: replicas are given what is not durable yet.
    RedoAboveVdl,
    /// Engine: a dropped table's extents are not given back.
    DropKeepsExtents,
    /// Protocol: the writer gives out LSNs beyond the allocation limit.
    LalIgnored,
    /// Protocol: a copy's SCL passes over what it lacks.
    SclOverGap,
    /// Protocol: whoever recovers a volume that has gone forward again tells no copy that it has what was left.
    LeftNotRecalled,
    /// Protocol: a branch keeps a record more than there was at its moment.
    BranchTakesNext,
    /// Store: versions are collected up to the durable point, whoever still reads them.
    CollectIgnoresFloor,
    /// Store: pages from layers are not checked against their CRC.
    CrcIgnored,
    /// Store: a layer is not synced before the log is given up.
    LayerNotSynced,
    /// Store: of a torn write at the log's end, what can be read counts.
    TornTailAccepted,
    /// Store: an opening takes the shortest WAL of a disk for the whole log.
    ShortestWalWins,
    /// Store: a copy answers for a blob before it is on disk.
    BlobNotSynced,
    /// Store: blobs that nothing refers to are removed while their load goes on.
    BlobCollectedEarly,
    /// Store: what fits into one range counts as all there is up to its end.
    RangeCutShort,
    /// Store: a scan gets a sealed leaf without what has changed since.
    PatchesIgnored,
    /// Store: a clone begins without what its source has in memory only.
    ForkForgetsMemory,
    /// Store: a clone begins without the blobs that its layers refer to.
    ForkWithoutBlobs,
    /// Backup: a hole in the log is no hole.
    RangeHoleAccepted,
    /// Backup: a base serves every History, those too that were not kept when it was taken.
    BaseServesAny,
    /// Backup: a node that lacks what a backtrack left counts as having it.
    LeftCountsAsKnown,
    /// Backup: a time in a History that was left means the present one.
    AbandonedCounts,
    /// Backup: what is older than the retention goes, also where something in it is made from it.
    RetireTakesNeeded,
    /// Backup: the log goes on after the last range, though what came next is collected in part.
    LogGoesOnOverCollected,
    /// Backup: a restored volume, or a clone, gives out LSNs below which its nodes lack versions.
    BranchBelowFloor,
    /// Backup: an object is deleted as soon as the newest manifest does not name it.
    DeletedAtOnce,
    /// Backup: a manifest is written before what it names.
    ManifestBeforeObjects,
    /// Backup: objects are deleted before the manifest that does not name them any more is written.
    DeletedBeforeManifest,
    /// Backup: a manifest is written over another one of its number.
    ManifestOverwritten,
    /// Backup: a range of log that the store has lost is left out when others are merged, and what comes of it counts as all.
    LostRangeLeftOut,
    /// Backup: a blob is uploaded over one that a manifest may name.
    BlobOverwritten,
    /// Node: a rebuilt node answers the fence for the one that was lost.
    LostCopyNotNoticed,
    /// Node: the WAL is trimmed before the layers have its records.
    TrimBeforeFlush,
    /// Node: a copy takes a reference from the writer without having its blob.
    ReferenceWithoutBlob,
    /// Node: gossip and recovery bring references without their blobs.
    GossipWithoutBlob,
    /// Node: layers get images of what is not durable yet.
    ImageAboveVdl,
    /// Node: a log-only copy acts as if it had dropped nothing.
    TailPassesForFull,
    /// Node: a node that returns discards what a recovery has missed, and raises no alarm.
    DiscardedUnnoticed,
    /// Coordinator: a recovery does not wait for absent nodes, although those that answer have crashed.
    CrashedNodesTrusted,
    /// Node: a copy serves a read for which it is not complete.
    IncompleteCopyServes,
    /// Coordinator: a late acknowledgement of a lost node counts for its successor.
    LateAckOfLostNode,
    /// Coordinator: a late acknowledgement of a copy that moved away counts for the next copy on that node.
    LateAckOfMovedCopy,
    /// Coordinator: a reference is logged when one copy has the blob.
    ReferenceBeforeQuorum,
    /// Coordinator: one node's answer confirms the writer's epoch.
    EpochConfirmedByOne,
    /// Coordinator: a search for a commit ends with the first answer.
    AnyNodeKnowsTheCommit,
    /// Coordinator: a new copy counts before its node was told to keep it.
    AdmittedUntold,
    /// Coordinator: a manifest does not name its author, so two processes that make the same edit both win.
    AuthorNotNamed,
    /// Coordinator: a lost manifest is rebuilt from the first copy, and not from the newest.
    FirstManifestTaken,
    /// Coordinator: a lost manifest is rebuilt from a copy that is older than the nodes' records.
    ManifestCopyUnchecked,
    /// Coordinator and node: a new writer assumes that its copies have installed the epoch, and they serve without it.
    InstallAssumed,
    /// Coordinator: members change before what is durable has met the quorums of both memberships.
    StepUnsettled,
    /// Coordinator: a node is rebuilt before a write quorum of the others has everything.
    RenewedBeforeQuorum,
    /// Coordinator: repairs run in the order in which they were found.
    RepairsUnordered,
    /// Coordinator: one copy is repaired at a time.
    RepairsOneByOne,
    /// Coordinator: a repair that has failed is never tried again.
    FailedRepairForgotten,
    /// Coordinator: a repair that has failed asks the same source again.
    FailedSourceKept,
    /// Coordinator: the repair of a full copy waits for a source, although only log-only copies have what it lacks.
    LostSourceAwaited,
    /// Coordinator: a log-only copy drops what is durable, although a full copy lacks it.
    TailReleasesAll,
}

impl Bug {
    /// All of them.
    pub const ALL: [Bug; 90] = [
        Bug::ReadOnlyAtNumbered,
        Bug::FirstCommitterIgnored,
        Bug::ConflictNotNoted,
        Bug::ConflictFloorIgnored,
        Bug::LockNotKept,
        Bug::ReadsNotChecked,
        Bug::AfterForgotten,
        Bug::TokenNotWritten,
        Bug::ReadPointIgnored,
        Bug::FetchOverNewer,
        Bug::PageNotMarked,
        Bug::PageNotReleased,
        Bug::SplitLosesRow,
        Bug::ClockTrusted,
        Bug::IndexNotKept,
        Bug::BuildNotKept,
        Bug::UniqueIgnored,
        Bug::SweepTakesLoads,
        Bug::LoadsForgotten,
        Bug::CarryForgotten,
        Bug::RejoinKeepsPages,
        Bug::RedoNotNoted,
        Bug::RetiredWrites,
        Bug::PromotedBehind,
        Bug::ForwardedNotValidated,
        Bug::IdentityNotStored,
        Bug::EarlierCommitCounts,
        Bug::ResentWithoutAsking,
        Bug::UnknownSlotReused,
        Bug::MissedCommitsIgnored,
        Bug::LostLocksAssumed,
        Bug::AcknowledgedBeforePublished,
        Bug::ReadPointsNotAwaited,
        Bug::RedoAboveVdl,
        Bug::DropKeepsExtents,
        Bug::LalIgnored,
        Bug::SclOverGap,
        Bug::LeftNotRecalled,
        Bug::BranchTakesNext,
        Bug::CollectIgnoresFloor,
        Bug::CrcIgnored,
        Bug::LayerNotSynced,
        Bug::TornTailAccepted,
        Bug::ShortestWalWins,
        Bug::BlobNotSynced,
        Bug::BlobCollectedEarly,
        Bug::RangeCutShort,
        Bug::PatchesIgnored,
        Bug::ForkForgetsMemory,
        Bug::ForkWithoutBlobs,
        Bug::RangeHoleAccepted,
        Bug::BaseServesAny,
        Bug::LeftCountsAsKnown,
        Bug::AbandonedCounts,
        Bug::RetireTakesNeeded,
        Bug::LogGoesOnOverCollected,
        Bug::BranchBelowFloor,
        Bug::DeletedAtOnce,
        Bug::ManifestBeforeObjects,
        Bug::DeletedBeforeManifest,
        Bug::ManifestOverwritten,
        Bug::LostRangeLeftOut,
        Bug::BlobOverwritten,
        Bug::LostCopyNotNoticed,
        Bug::TrimBeforeFlush,
        Bug::ReferenceWithoutBlob,
        Bug::GossipWithoutBlob,
        Bug::ImageAboveVdl,
        Bug::TailPassesForFull,
        Bug::DiscardedUnnoticed,
        Bug::CrashedNodesTrusted,
        Bug::IncompleteCopyServes,
        Bug::LateAckOfLostNode,
        Bug::LateAckOfMovedCopy,
        Bug::ReferenceBeforeQuorum,
        Bug::EpochConfirmedByOne,
        Bug::AnyNodeKnowsTheCommit,
        Bug::AdmittedUntold,
        Bug::AuthorNotNamed,
        Bug::FirstManifestTaken,
        Bug::ManifestCopyUnchecked,
        Bug::InstallAssumed,
        Bug::StepUnsettled,
        Bug::RenewedBeforeQuorum,
        Bug::RepairsUnordered,
        Bug::RepairsOneByOne,
        Bug::FailedRepairForgotten,
        Bug::FailedSourceKept,
        Bug::LostSourceAwaited,
        Bug::TailReleasesAll,
    ];
}

#[cfg(feature = "planted")]
thread_local! {
    // Each simulation run has its own thread, so runs with different bugs execute in parallel.
    static ACTIVE: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

/// Injects a bug on this thread, or removes the current one.
#[cfg(feature = "planted")]
pub fn set(bug: Option<Bug>) {
    ACTIVE.set(bug);
}

/// Whether this bug is injected on this thread.
#[cfg(feature = "planted")]
pub fn is_active(bug: Bug) -> bool {
    ACTIVE.get() == Some(bug)
}

/// Whether this bug is injected: never, in a build without the feature `planted`.
#[cfg(not(feature = "planted"))]
#[inline(always)]
pub const fn is_active(_: Bug) -> bool {
    false
}
