//! Bugs that the simulator injects into a run, to prove that its checkers catch them.
//!
//! Each bug is a line of [`inject_bug!`](crate::inject_bug) or
//! [`skip_if_bug!`](crate::skip_if_bug) in the product's code. Only the simulator and the fuzzer
//! enable the feature `planted`. Without it, [`is_active`] is `false` at compile time and those
//! lines compile to nothing. `grep -rn '_bug!' rust` lists them.
//!
//! A macro's first argument is either a [`Bug`] variant or a string that names a concurrency bug. For a string, the
//! calling crate's `sync::planted` decides whether the bug is active. The concurrency tests in `rust/testing/shuttle`
//! replace that function.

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
///
/// Each description starts with the component that has the bug. `docs/reference/glossary.md` defines the terms of those
/// components, such as VDL, SCL, copy, layer and manifest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// Engine: a read-only transaction reads at the highest assigned LSN instead of the durable one.
    ReadOnlyAboveVdl,
    /// Engine: a commit skips the first-committer-wins check.
    FirstCommitterIgnored,
    /// Engine: a commit's keys are not remembered for later conflict checks.
    ConflictNotNoted,
    /// Engine: a row counts as unchanged when the record of changed keys does not reach back far enough.
    ConflictFloorIgnored,
    /// Engine: a row lock is released as soon as the transaction takes another one.
    LockReleasedEarly,
    /// Engine: a serializable commit does not validate its reads.
    ReadsNotChecked,
    /// Engine: a result is returned before the data that it depends on is durable.
    ReadDependencyNotAwaited,
    /// Engine: a commit does not write its idempotency token.
    TokenNotWritten,
    /// Engine: open read points do not hold back the GC horizon.
    ReadPointIgnored,
    /// Engine: a fetched page overwrites changes that were made during the fetch.
    FetchOverNewer,
    /// Engine: a page is allocated but not marked as used.
    PageNotMarked,
    /// Engine: a page is freed but stays marked as used.
    PageNotReleased,
    /// Engine: a page split loses the last of the rows that it moves.
    SplitLosesRow,
    /// Engine: commit times follow the clock even when it goes backwards.
    ClockTrusted,
    /// Engine: a commit changes rows and not the indexes.
    IndexNotMaintained,
    /// Engine: commits do not maintain an index that is being built.
    BuildingIndexNotMaintained,
    /// Engine: a unique index accepts a duplicate.
    UniqueIgnored,
    /// Engine: the cleanup of abandoned bulk loads frees the extents of running ones.
    SweepTakesLoads,
    /// Engine: after a forced failover, the new writer does not know of running bulk loads.
    LoadsForgotten,
    /// Engine: a bulk load into a non-empty table loses concurrent commits.
    LoadLosesConcurrentCommits,
    /// Engine: a replica that has missed redo keeps its cache.
    RejoinKeepsPages,
    /// Engine: a replica does not record that it skipped redo for an uncached page.
    RedoNotNoted,
    /// Engine: a writer that was retired goes on writing.
    RetiredWrites,
    /// Engine: a replica becomes the writer before it has applied everything.
    PromotedBehind,
    /// Engine: the sequencer accepts a commit that another process forwarded, without checking for conflicts since that
    /// process validated it.
    ForwardedNotValidated,
    /// Engine: a forwarded commit does not store its unique id, by which its outcome is looked up after a failure.
    IdentityNotStored,
    /// Engine: when a commit's outcome is looked up, an earlier commit that stored its id in the same slot is mistaken
    /// for it.
    EarlierCommitCounts,
    /// Engine: a commit in doubt is sent again without asking whether it happened.
    ResentWithoutAsking,
    /// Engine: the slot that stores a commit's id is reused while that commit's outcome is still unknown.
    UnknownSlotReused,
    /// Engine: a follower keeps its cache under a new sequencer although it has missed commits.
    MissedCommitsIgnored,
    /// Engine: a member process keeps its open transactions after the cluster's owner has changed, although the new
    /// owner does not know their locks.
    LostLocksAssumed,
    /// Engine: an owner acknowledges a commit without publishing it in shared memory.
    AcknowledgedBeforePublished,
    /// Engine: a new owner collects garbage before its members have reported their read points.
    ReadPointsNotAwaited,
    /// Engine: an owner answers a member's commit before it is durable.
    AnsweredBeforeDurable,
    /// Engine: a member takes an LSN for durable although a recovery has discarded it.
    DiscardedLsnTrusted,
    /// Engine: a member counts the head start of better members from the end of its link, while the old owner still
    /// has the lock.
    HeadStartSpentEarly,
    /// Engine: when a large transaction has spilled its changes to disk as sorted runs, merging them takes the oldest
    /// change of a key instead of the newest.
    OlderRunWins,
    /// Engine: the writer keeps a cached page that a spilled commit has replaced.
    ReplacedPageStaysCached,
    /// Engine: a replica or follower keeps a cached page after a new version of it was stored in a blob.
    ReplicaKeepsReplacedPage,
    /// Engine: the key ranges of a spilled commit are not remembered for later conflict checks.
    SpilledKeysNotNoted,
    /// Engine: an MTR changes a page of which a spilled commit has a private copy.
    SpilledClaimIgnored,
    /// Engine: a follower that resends a spilled commit omits the rows that it sent the first time.
    RowStreamNotRestarted,
    /// Protocol: replicas are sent redo that is not durable yet.
    RedoAboveVdl,
    /// Engine: a dropped table's extents are not freed.
    DropKeepsExtents,
    /// Protocol: the writer assigns LSNs beyond the allocation limit.
    LalIgnored,
    /// Protocol: a copy's SCL advances over a gap.
    SclOverGap,
    /// Protocol and node: a copy accepts and acknowledges the batches of an old epoch.
    FenceIgnored,
    /// Protocol: recovery after an undone backtrack does not tell the copies that they hold the resumed timeline.
    ResumedTimelineNotAnnounced,
    /// Protocol: a new timeline keeps one record beyond the LSN at which it branches off.
    BranchTakesNext,
    /// Store: versions are garbage collected up to the VDL, even if they are still being read.
    GcIgnoresHorizon,
    /// Store: pages from layers are not checked against their CRC.
    CrcIgnored,
    /// Store: a write to the WAL is acknowledged without a sync.
    AcknowledgeBeforeSync,
    /// Store: a layer is not synced before the WAL is truncated.
    LayerNotSynced,
    /// Store: the readable part of a torn write at the WAL's end is accepted.
    TornTailAccepted,
    /// Store: startup treats the shortest WAL of a disk as the whole log.
    ShortestWalWins,
    /// Store: a copy acknowledges a blob before it is on disk.
    BlobNotSynced,
    /// Store: unreferenced blobs are removed while their bulk load is still running.
    BlobCollectedEarly,
    /// Store: a log range that hit its size limit is reported as complete up to the requested end.
    RangeCutShort,
    /// Store: a scan gets a sealed leaf without the changes made since it was sealed.
    PatchesIgnored,
    /// Dispatch: pages count twice in a scan if two copies answer for them.
    PagesFoldedTwice,
    /// Disk cache: an excerpt is served although its leaf has changed.
    StaleExcerptServed,
    /// Disk cache: any valid excerpt of the leaf is served from a slot, even one of another version.
    OverwrittenExcerptServed,
    /// Engine: a cursor takes the end of an excerpt for the end of its leaf.
    ExcerptEndsLeaf,
    /// Store: a node copies the output of another node's merge of different layers.
    UnequalMergeFollowed,
    /// Store: a node that has missed a step of another node's merge copies the later steps.
    MergeStepMissed,
    /// Store: a clone omits the records that its source holds only in memory.
    ForkForgetsMemory,
    /// Store: a clone begins without the blobs that its layers refer to.
    ForkWithoutBlobs,
    /// Backup: a hole in the log is ignored.
    RangeHoleAccepted,
    /// Backup: a base backup is used for any timeline, even one that it does not hold.
    BaseUsedForAnyTimeline,
    /// Backup: a node that lacks part of an abandoned timeline counts as complete.
    PartialTimelineCountsAsComplete,
    /// Backup: a time on an abandoned timeline is resolved on the current one.
    TimeResolvedOnWrongTimeline,
    /// Backup: objects older than the retention period are dropped, even if a retained point needs them.
    RetentionDropsNeededObjects,
    /// Backup: the log upload resumes where it stopped, although the next records have been garbage collected.
    UploadSkipsCollectedRecords,
    /// Backup: a restored or cloned volume assigns LSNs below the GC horizon of its nodes.
    BranchBelowGcHorizon,
    /// Backup: an object is deleted as soon as the newest manifest does not name it.
    DeletedAtOnce,
    /// Backup: a manifest is written before the objects that it lists.
    ManifestBeforeObjects,
    /// Backup: objects are deleted before the manifest that drops them is written.
    DeletedBeforeManifest,
    /// Backup: a manifest overwrites another one with the same number.
    ManifestOverwritten,
    /// Backup: a merge skips a log range that the store has lost, and the result counts as complete.
    LostRangeLeftOut,
    /// Backup: a blob is uploaded over one that a manifest may name.
    BlobOverwritten,
    /// Node: an empty rebuilt node replies to a recovery's fence as if it were the lost node that it replaces.
    LostCopyNotNoticed,
    /// Node: a fence is acknowledged, but the WAL lacks its epoch.
    FenceNotPersisted,
    /// Node: a copy reports its records (its inventory) to a recovery without applying the fence.
    InventoryUnfenced,
    /// Node: a new epoch's timeline is ignored, so gossip brings back records that a recovery truncated.
    HistoryIgnored,
    /// Node: one copy applies some records differently.
    CopyDiverges,
    /// Node: the WAL is trimmed before the layers have its records.
    TrimBeforeFlush,
    /// Node: a copy accepts a record from the writer that refers to a blob which the copy lacks.
    ReferenceWithoutBlob,
    /// Node: gossip and recovery copy records without the blobs that they refer to.
    GossipWithoutBlob,
    /// Node: layers get page images that include changes above the VDL.
    ImageAboveVdl,
    /// Node: a log-only copy acts as if it had not truncated any records.
    LogOnlyCopyHidesTruncation,
    /// Node: a returning node discards records that a recovery missed, and raises no alarm.
    DiscardedUnnoticed,
    /// Coordinator: a recovery does not wait for absent nodes, although the nodes that answer have restarted after a
    /// crash and the absent ones may have newer records.
    CrashedNodesTrusted,
    /// Node: a copy serves a read although it lacks records that the read needs.
    IncompleteCopyServes,
    /// Coordinator: a late acknowledgement from a lost node is credited to the node that replaced it.
    LateAckOfLostNode,
    /// Coordinator: a late acknowledgement from a copy that has moved to another node is credited to a later copy on
    /// the original node.
    LateAckOfMovedCopy,
    /// Coordinator: a record that refers to a blob is logged once one copy has the blob, instead of a write quorum.
    ReferenceBeforeQuorum,
    /// Coordinator: a reply from a single node is accepted as proof that the writer's epoch is still current.
    EpochConfirmedByOne,
    /// Coordinator: a search for a commit uses the first node's reply, without waiting for the others.
    AnyNodeKnowsTheCommit,
    /// Coordinator: a new copy counts towards the quorum before its node has been notified that it must not delete the
    /// copy.
    AdmittedBeforeNotified,
    /// Coordinator: a manifest does not name its author, so two processes that make the same edit both believe that
    /// their compare-and-swap succeeded.
    AuthorNotNamed,
    /// Coordinator: a lost manifest is rebuilt from the first copy, and not from the newest.
    FirstManifestTaken,
    /// Coordinator: a lost manifest is rebuilt from a copy that is older than the nodes' records.
    ManifestCopyUnchecked,
    /// Coordinator and node: a new writer assumes that the copies have adopted its epoch's timeline, and they serve
    /// reads before they have.
    InstallAssumed,
    /// Writer: it keeps committing after a backtrack has written its manifest.
    WriterOutlivesBranch,
    /// Coordinator: a protection group's membership changes before all durable records have reached a quorum in both
    /// the old and the new membership.
    MembershipChangedEarly,
    /// Coordinator: a node is rebuilt before a write quorum of the others has everything.
    RebuiltBeforeQuorum,
    /// Coordinator: a log-only copy trims durable records that a full copy still lacks.
    LogOnlyCopyTrimsEarly,
    /// Engine: a commit is appended as two MTRs, so that it is no longer atomic.
    CommitInTwoParts,
    /// Engine: a page split is appended as two MTRs: one truncates the page, and the other writes the moved rows.
    SplitInTwoParts,
    /// Protocol: a commit counts as durable with three of six copies.
    QuorumOfThree,
    /// Protocol: a recovery continues right above its VDL, and does not skip the LSNs that the old writer may have
    /// assigned.
    WindowNotSkipped,
    /// Protocol: a recovery looks for the end of the log on only two copies of each group.
    RecoveryFromTwo,
    /// Protocol: a recovery opens the volume before it has copied the recovered records to a write quorum.
    NoReplication,
    /// Protocol: replicas get an MTR record by record.
    RedoInParts,
    /// Protocol: a lost node's acknowledgements count for its replacement.
    LostStillCounts,
    /// Node: a flush that is asked for does nothing, so a base backup omits the node's unflushed records.
    SealedWithoutFlush,
    /// Node: a node panics when it starts after its third epoch.
    PanicAtStart,
    /// Coordinator: pages are read from copies that may not have them yet.
    ReadAnywhere,
    /// Coordinator: a log-only copy that skips a range is told that the end of the range is the group's last record.
    GivenUpBetweenRecords,
    /// Backup: a truncated download is accepted as the whole object.
    TornObjectAccepted,
    /// Control: the failure detector never notices that heartbeats have stopped.
    SilenceUnnoticed,
    /// Control: promotion ignores the replicas' tiers.
    TierIgnored,
    /// Control: hang detection times only the newest call to a disk, so no call ever looks overdue.
    HangUnnoticed,
    /// Control: the copies of an unreachable node move without a grace period.
    ReplacedAtOnce,
    /// Control: moves are planned as if no node were being drained.
    DrainIgnored,
    /// Repair bytes in excess of the budget are not charged to later rounds.
    DebtForgotten,
    /// Control: copies never move to another zone, even if that is enabled and necessary.
    ZoneNeverLeft,
    /// Control: copies move to another zone although that is disabled.
    ZoneLeftUnasked,
    /// Coordinator: a lost node is not rebuilt until the next recovery.
    LossUnnoticed,
    /// Control: the last segment never counts as nearly full, so the next one is not added in advance.
    GrowsOnDemandOnly,
    /// Control: the last segment still counts as nearly full after the volume has grown.
    StaysNearlyFull,
    /// Control: the reader endpoint ignores replica lag.
    LagIgnored,
    /// Control: the reader endpoint ignores the replicas' connection counts.
    ConnectionsIgnored,
    /// Control: readers are routed to replicas that do not respond.
    DeadReaderTaken,
    /// Control: a session reads from a replica that has not reached the LSN of the session's previous read.
    SessionForgets,
}

impl Bug {
    /// Every bug.
    pub const ALL: [Bug; 135] = [
        Bug::ReadOnlyAboveVdl,
        Bug::FirstCommitterIgnored,
        Bug::ConflictNotNoted,
        Bug::ConflictFloorIgnored,
        Bug::LockReleasedEarly,
        Bug::ReadsNotChecked,
        Bug::ReadDependencyNotAwaited,
        Bug::TokenNotWritten,
        Bug::ReadPointIgnored,
        Bug::FetchOverNewer,
        Bug::PageNotMarked,
        Bug::PageNotReleased,
        Bug::SplitLosesRow,
        Bug::ClockTrusted,
        Bug::IndexNotMaintained,
        Bug::BuildingIndexNotMaintained,
        Bug::UniqueIgnored,
        Bug::SweepTakesLoads,
        Bug::LoadsForgotten,
        Bug::LoadLosesConcurrentCommits,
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
        Bug::AnsweredBeforeDurable,
        Bug::DiscardedLsnTrusted,
        Bug::HeadStartSpentEarly,
        Bug::OlderRunWins,
        Bug::ReplacedPageStaysCached,
        Bug::ReplicaKeepsReplacedPage,
        Bug::SpilledKeysNotNoted,
        Bug::SpilledClaimIgnored,
        Bug::RowStreamNotRestarted,
        Bug::RedoAboveVdl,
        Bug::DropKeepsExtents,
        Bug::LalIgnored,
        Bug::SclOverGap,
        Bug::FenceIgnored,
        Bug::ResumedTimelineNotAnnounced,
        Bug::BranchTakesNext,
        Bug::GcIgnoresHorizon,
        Bug::CrcIgnored,
        Bug::AcknowledgeBeforeSync,
        Bug::LayerNotSynced,
        Bug::TornTailAccepted,
        Bug::ShortestWalWins,
        Bug::BlobNotSynced,
        Bug::BlobCollectedEarly,
        Bug::RangeCutShort,
        Bug::PatchesIgnored,
        Bug::PagesFoldedTwice,
        Bug::StaleExcerptServed,
        Bug::OverwrittenExcerptServed,
        Bug::ExcerptEndsLeaf,
        Bug::UnequalMergeFollowed,
        Bug::MergeStepMissed,
        Bug::ForkForgetsMemory,
        Bug::ForkWithoutBlobs,
        Bug::RangeHoleAccepted,
        Bug::BaseUsedForAnyTimeline,
        Bug::PartialTimelineCountsAsComplete,
        Bug::TimeResolvedOnWrongTimeline,
        Bug::RetentionDropsNeededObjects,
        Bug::UploadSkipsCollectedRecords,
        Bug::BranchBelowGcHorizon,
        Bug::DeletedAtOnce,
        Bug::ManifestBeforeObjects,
        Bug::DeletedBeforeManifest,
        Bug::ManifestOverwritten,
        Bug::LostRangeLeftOut,
        Bug::BlobOverwritten,
        Bug::LostCopyNotNoticed,
        Bug::FenceNotPersisted,
        Bug::InventoryUnfenced,
        Bug::HistoryIgnored,
        Bug::CopyDiverges,
        Bug::TrimBeforeFlush,
        Bug::ReferenceWithoutBlob,
        Bug::GossipWithoutBlob,
        Bug::ImageAboveVdl,
        Bug::LogOnlyCopyHidesTruncation,
        Bug::DiscardedUnnoticed,
        Bug::CrashedNodesTrusted,
        Bug::IncompleteCopyServes,
        Bug::LateAckOfLostNode,
        Bug::LateAckOfMovedCopy,
        Bug::ReferenceBeforeQuorum,
        Bug::EpochConfirmedByOne,
        Bug::AnyNodeKnowsTheCommit,
        Bug::AdmittedBeforeNotified,
        Bug::AuthorNotNamed,
        Bug::FirstManifestTaken,
        Bug::ManifestCopyUnchecked,
        Bug::InstallAssumed,
        Bug::WriterOutlivesBranch,
        Bug::MembershipChangedEarly,
        Bug::RebuiltBeforeQuorum,
        Bug::LogOnlyCopyTrimsEarly,
        Bug::CommitInTwoParts,
        Bug::SplitInTwoParts,
        Bug::QuorumOfThree,
        Bug::WindowNotSkipped,
        Bug::RecoveryFromTwo,
        Bug::NoReplication,
        Bug::RedoInParts,
        Bug::LostStillCounts,
        Bug::SealedWithoutFlush,
        Bug::PanicAtStart,
        Bug::ReadAnywhere,
        Bug::GivenUpBetweenRecords,
        Bug::TornObjectAccepted,
        Bug::SilenceUnnoticed,
        Bug::TierIgnored,
        Bug::HangUnnoticed,
        Bug::ReplacedAtOnce,
        Bug::DrainIgnored,
        Bug::DebtForgotten,
        Bug::ZoneNeverLeft,
        Bug::ZoneLeftUnasked,
        Bug::LossUnnoticed,
        Bug::GrowsOnDemandOnly,
        Bug::StaysNearlyFull,
        Bug::LagIgnored,
        Bug::ConnectionsIgnored,
        Bug::DeadReaderTaken,
        Bug::SessionForgets,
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

/// Whether some bug is injected on this thread.
#[inline(always)]
pub fn is_any_active() -> bool {
    #[cfg(feature = "planted")]
    return ACTIVE.get().is_some();
    #[cfg(not(feature = "planted"))]
    false
}
