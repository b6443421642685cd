//! The messages between the process that has a shared cluster's storage open (the *owner*) and the processes that use
//! the cluster through it (the *members*). The *feed* is the owner's stream of changes to the members.

use std::time::Duration;

use aurora_backup::BackupAccess;
use aurora_engine::{
    Admission, AutoValueRequest, Commit, CommitRequest, HeldLocks, LockReply, LockRequest,
    OldestReadPoints, Update,
};
use aurora_os::error::{Error, Result};
use aurora_page::{Geometry, Lsn, ObjectId, PageId, VolumeId};
use aurora_volume::options::SharedOptions;
use serde::{Deserialize, Serialize};

use crate::cluster::status::CacheStatus;
use aurora_instance::scan_cache::extent::UsedPages;
pub(super) use aurora_volume::remote::work::Bytes;

use crate::shared::ranking::Cause;
use crate::shared::scan_message::ScanCall;
use crate::shared::settings::Settings;

/// The first message of a connection.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Opening {
    /// Opens the member's long-lived connection (its link). The owner answers with a `Result` of [`Welcome`].
    Join(Box<Hello>),
    /// A connection for [`Call`]s to this volume, one at a time.
    Calls(VolumeId),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Hello {
    /// A random id for the member, which stays the same when it reconnects.
    pub session: u64,
    /// The member's PID on its own machine.
    pub pid: u32,
    pub member: SharedOptions,
    /// The cluster-wide options that the caller of `open` gave.
    pub settings: Option<Settings>,
    /// The member's previous state, if it is reconnecting.
    pub returning: Option<RejoinState>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RejoinState {
    pub origin: VolumeId,
    pub member_id: u32,
    /// The last LSN that the member has applied.
    pub applied: Lsn,
    pub held: HeldLocks,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Welcome {
    /// False if the owner opened the cluster exclusively, and so serves only readers.
    pub is_shared: bool,
    /// Whether the member is the one in the owner's process, which gets no feed.
    pub is_own: bool,
    pub owner: String,
    pub settings: Settings,
    /// The id and the name that the owner has assigned to the member.
    pub member_id: u32,
    pub name: String,
    pub origin: VolumeId,
    pub geometry: Geometry,
    /// The data key of an encrypted cluster, which the member must be able to unwrap.
    pub wrapped_key: Option<String>,
    /// The location of an active backup, without a password.
    pub backup_url: Option<String>,
    pub admission: Admission,
}

/// What a member sends on its link.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToOwner {
    Lock(LockRequest),
    Commit(CommitRequest),
    /// Asks the owner to wait until the LSN `durable` is durable, and then to send all pending changes (the feed).
    Sync {
        ticket: u64,
        durable: Lsn,
        /// Whether the owner must first make sure that it has not been replaced [18].
        checks_epoch: bool,
    },
    /// Reports the member's read points and statistics, and renews its lease.
    Report(Report),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Report {
    pub points: OldestReadPoints,
    pub readable: Lsn,
    pub cache: CacheStatus,
    /// The median and the 99th percentile of a replica's lag.
    pub lag_p50_p99_us: (u32, u32),
    pub rejoins: u64,
    pub connections: usize,
    pub direct_bytes: u64,
    /// The time since the member's last write, if it has made one.
    pub quiet_for: Option<Duration>,
    /// How the member would upload to [`Welcome::backup_url`].
    pub backup_access: Option<Box<BackupAccess>>,
}

/// What a leaving owner tells the next one, through the member that takes over.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Succession {
    /// Why the owner has chosen this member. `None` for the others.
    pub cause: Option<Cause>,
    /// The members that hold locks.
    pub holders: Vec<u32>,
    /// The owner's epoch. `holders` is void after another owner, which may have granted the locks again.
    pub epoch: u64,
}

/// What an owner sends on a link.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToMember {
    Feed(Update),
    /// Announces the durable LSN. Also serves as the owner's heartbeat.
    Durable {
        lsn: Lsn,
        /// The feed position: a counter that the owner increments before it acknowledges commits, and also publishes in
        /// shared memory. While the published value equals this one, the member has every acknowledged commit.
        position: u64,
        /// The sequence number of the newest [`ToOwner::Sync`] that this message answers.
        ticket: u64,
    },
    /// The LSN that a [`ToOwner::Sync`] waits for cannot become durable, because of this error.
    NotDurable(Error),
    /// The owner could not confirm that its epoch is current. Holds the [`ToOwner::Sync`]'s ticket and the error.
    Unconfirmed(u64, Error),
    Lock(LockReply),
    /// The outcome of a commit. `slot` identifies it among the member's commits in flight. `Ok(None)` answers a
    /// [`CommitRequest::Resolve`] or a canceled commit, and means that the transaction did not commit.
    Committed {
        slot: u32,
        outcome: Result<Option<Commit>>,
    },
    /// The member's failover rank: the number of groups of equal members that take over before it.
    Rank(u32),
    /// Starts a planned failover to the member with this session id. The owner's process also runs a member, which
    /// receives this message and shuts the owner down.
    StepDown(u64),
    /// Asks a replica to run a fragment of another member's query, and to answer with [`Call::FragmentResult`].
    RunFragment {
        ticket: u64,
        request: Bytes,
    },
    /// To a replica: cancel the query fragment with this ticket.
    CancelFragment(u64),
    /// Asks for the next rows of the spilled commit in `slot`.
    SendRows {
        slot: u32,
    },
    /// The owner has stopped serving, and is about to close the cluster.
    Leaving(Succession),
}

/// A request on a connection for calls.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Call {
    /// Reads the first page, and as many of the following ones as can be read.
    Pages { pages: Vec<PageId>, at: Lsn },
    /// Draws or returns auto-increment values.
    AutoValues(AutoValueRequest),
    /// Returns the placement of a distributed volume's copies.
    VolumeMap,
    /// Proposes leaves for repacking into column runs, because a query at this LSN had to read all of their columns.
    Repack(Vec<UsedPages>, Lsn),
    /// Offers to send writes to the storage nodes on the owner's behalf. A member that does so is called a courier. The
    /// id selects the writes: those of one bulk load, or the commits of one member's session. From then on, the owner
    /// uses this connection only to pass those writes to the member.
    RegisterCourier(u64),
    /// Returns the names of the replicas among which a query can be split.
    Replicas,
    /// Asks the owner to relay a fragment of a query to the named replica. Returns the replica's result, if any.
    RelayFragment { replica: String, request: Bytes },
    /// Delivers a replica's result for the query fragment with this ticket. `None` if the replica could not run it.
    FragmentResult { ticket: u64, result: Option<Bytes> },
    /// An encoded operation that must run in the owner's process, such as DDL or a bulk load. The owner passes the
    /// bytes to the [`crate::Service`] callback that it was opened with. The member may then send further input, such
    /// as rows to load.
    Service(Bytes),
    /// A part of a query, for the storage nodes in the owner's process.
    Scan(ScanCall),
    /// Returns a table's next auto-increment value, without consuming it.
    PeekAutoValue(ObjectId),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    /// Sent before a [`Call::Service`] runs. A member that has not received it can safely retry on the next owner.
    Accepted,
    Progress(u64, u64),
    /// The encoded result.
    Done(Result<Bytes>),
}

/// Makes an error serializable. Errors about corrupt pages cannot be serialized, and keep only their text.
pub(super) fn sendable(error: Error) -> Error {
    match postcard::to_stdvec(&error) {
        Ok(_) => error,
        Err(_) => Error::corrupt(error),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aurora_engine::Subscriber;
    use aurora_volume::options::OpenOptions;
    use parking_lot::Mutex;

    use super::*;
    use crate::cluster::Cluster;
    use crate::shared::socket::decode;
    use crate::testing::{damage, make_table};

    #[derive(Default)]
    struct Recorder(Mutex<Vec<Update>>);

    impl Subscriber for Recorder {
        fn start(&self, _: Lsn, _: u64) {}

        fn publish(&self, update: Update) {
            self.0.lock().push(update);
        }
    }

    /// Tries every decoder on the bytes, because a corrupted tag can make them look like any other message.
    fn decode_all(bytes: &[u8]) {
        let _ = decode::<Opening>(bytes);
        let _ = decode::<ToOwner>(bytes);
        let _ = decode::<ToMember>(bytes);
        let _ = decode::<Call>(bytes);
        let _ = decode::<Reply>(bytes);
    }

    #[test]
    fn damaged_messages_never_panic_a_decoder() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let recorder = Arc::new(Recorder::default());
        cluster.engine().subscribe(Some(recorder.clone()));
        make_table(&cluster, "t");
        let update = recorder.0.lock().pop().unwrap();
        damage(&ToMember::Feed(update), decode_all);
        let hello = Hello {
            session: 7,
            pid: 1,
            member: SharedOptions::default(),
            settings: Some(Settings::of(&OpenOptions::memory())),
            returning: None,
        };
        damage(&Opening::Join(Box::new(hello)), decode_all);
        let (pages, at) = (vec![PageId(1), PageId(2)], Lsn(3));
        damage(&Call::Pages { pages, at }, decode_all);
        let refusal = Error::invalid("option", "this", "that");
        damage(
            &Reply::Done(Err(Error::unknown_commit(refusal))),
            decode_all,
        );
    }
}
