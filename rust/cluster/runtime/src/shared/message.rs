//! What the processes of a shared cluster add to the messages of [`aurora_engine::member`], and the calls that members
//! make on other connections.

use std::time::Duration;

use aurora_backup::BackupAccess;
use aurora_engine::AutoValueRequest;
use aurora_engine::member;
pub(super) use aurora_engine::member::sendable;
use aurora_instance::query::message::{ScanAnswer, ScanRequest};
use aurora_instance::query::stats::ScanReport;
use aurora_os::error::{Error, Result};
use aurora_page::{Lsn, ObjectId, PageId, VolumeId};
use aurora_volume::options::SharedOptions;
use serde::{Deserialize, Serialize};

use crate::cluster::status::InstanceStatus;
use aurora_instance::scan_cache::extent::UsedPages;
pub(super) use aurora_volume::remote::work::Bytes;

use crate::shared::ranking::Cause;
use crate::shared::settings::Settings;

pub(super) type Hello = member::Hello<MemberDetails>;
pub(super) type Welcome = member::Welcome<ClusterDetails>;
pub(super) type ToOwner = member::ToOwner<Report>;
pub(super) type ToMember = member::ToMember<Error, Notice>;

/// The first message of a connection.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Opening {
    /// Opens the member's long-lived connection (its link). The owner answers with a `Result` of [`Welcome`].
    Join(Box<Hello>),
    /// A connection for [`Call`]s to this volume, one at a time.
    Calls(VolumeId),
}

/// What a joining member says of itself.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct MemberDetails {
    /// The member's PID on its own machine.
    pub pid: u32,
    pub member: SharedOptions,
    /// The cluster-wide options that the caller of `open` gave.
    pub settings: Option<Settings>,
}

/// What the owner tells a member that it admits.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ClusterDetails {
    pub settings: Settings,
    /// The data key of an encrypted cluster, which the member must be able to unwrap.
    pub wrapped_key: Option<String>,
    /// The location of an active backup, without a password.
    pub backup_url: Option<String>,
}

/// A member's status.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Report {
    pub status: Box<InstanceStatus>,
    /// The time since the member's last write, if it has made one.
    pub quiet_for: Option<Duration>,
    /// How the member would upload to [`ClusterDetails::backup_url`].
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

/// What an owner tells a member's process on its link.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Notice {
    /// The member's failover rank: the number of groups of equal members that take over before it.
    Rank(u32),
    /// Starts a planned failover to the member with this session id. The owner's process also runs a member, which
    /// receives this message and shuts the owner down.
    StepDown(u64),
    /// Asks a replica to run a fragment of another member's query, and to answer with [`Call::FragmentResult`].
    RunFragment { ticket: u64, request: Bytes },
    /// To a replica: cancel the query fragment with this ticket.
    CancelFragment(u64),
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
    /// A share of a query, for the storage nodes in the owner's process. The replies are [`ScanEvent`]s. After a request
    /// for leaves, the scan stays open on this connection.
    Scan(ScanRequest),
    /// Counts an ordered scan as running until it ends on this connection, and as failed if the connection closes.
    BeginScan,
    /// Ends the ordered scan on this connection, and passes the whole scan's report.
    EndScan(Box<ScanReport>),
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

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ScanEvent {
    /// The number of extents started so far.
    Progress(u64),
    Done(Box<ScanAnswer>),
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aurora_engine::{Subscriber, Update};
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

    /// Any other error would tell the member that the commit has not happened.
    #[test]
    fn a_commit_stays_unknown_when_its_cause_cannot_be_sent() {
        let page = aurora_page::Page::from_disk([0; 3].into(), PageId(1)).unwrap_err();
        let cause = Error::Engine(page.into());
        assert!(postcard::to_stdvec(&cause).is_err());
        let sent = postcard::to_stdvec(&sendable(Error::unknown_commit(cause))).unwrap();
        assert!(matches!(decode(&sent), Ok(Error::CommitUnknown { .. })));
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
            details: MemberDetails {
                pid: 1,
                member: SharedOptions::default(),
                settings: Some(Settings::of(&OpenOptions::memory())),
            },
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
