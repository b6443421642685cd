use std::cell::RefCell;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use aurora_page::PageId;
use aurora_proto::NodeId;
use aurora_store::MemDisk;

use super::*;
use crate::message::{Caller, Reply, ToInstance, ToNode};
use crate::node::Node;
use crate::suspicion::SuspectedLoss;
use crate::testing::{batch, installation, manifest};
use crate::wire::{Request, Response};

/// A clock that only tests advance, and a network that only they deliver from.
#[derive(Default)]
struct World {
    now: Mutex<Duration>,
    numbers: AtomicU64,
    replies: Mutex<Vec<Reply>>,
    /// Requests between servers, with the address that each is for.
    requests: Arc<Mutex<Vec<(String, Request)>>>,
}

struct Wire(String, Arc<Mutex<Vec<(String, Request)>>>);

impl PeerLink for Wire {
    fn send(&self, request: Request) {
        self.1.lock().push((self.0.clone(), request));
    }

    fn is_idle(&self) -> bool {
        true
    }
}

impl Environment for World {
    fn now(&self) -> Duration {
        *self.now.lock()
    }

    fn unique_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    fn link(&self, address: &str) -> Arc<dyn PeerLink> {
        Arc::new(Wire(address.into(), self.requests.clone()))
    }

    fn reply(&self, replies: Vec<Reply>) {
        self.replies.lock().extend(replies);
    }

    fn info(&self, _: &str) {}

    fn warn(&self, _: &str) {}

    fn note_activity(&self) {}

    fn is_idle(&self) -> bool {
        false
    }

    fn is_stopped(&self) -> bool {
        false
    }

    fn keep(&self, _: &Node, _: &Manifest, loss: &SuspectedLoss) -> Result<(), String> {
        panic!("no test loses commits: {loss}")
    }
}

impl World {
    /// The SCLs that were acknowledged since the last call.
    fn acks(&self) -> Vec<u64> {
        let scl = |reply: Reply| match reply.message {
            ToInstance::Ack(ack) => Some(ack.scl.0),
            _ => None,
        };
        self.replies.lock().drain(..).filter_map(scl).collect()
    }
}

fn identity(id: u16) -> Identity {
    Identity::of(&manifest(), NodeId(id)).unwrap()
}

fn open(world: &Arc<World>, disk: &MemDisk) -> StorageServer {
    let directory = Directory::new(Arc::new(disk.clone()), "/node".into());
    StorageServer::open(directory, "az0".into(), world.clone()).unwrap()
}

fn report_after(server: &StorageServer, request: Request) -> Report {
    let responses = RefCell::new(Vec::new());
    server.handle(request, &|it| responses.borrow_mut().push(it));
    match &responses.into_inner()[..] {
        [Response::Report(report)] => report.clone(),
        other => panic!("{other:?}"),
    }
}

fn report(server: &StorageServer) -> Report {
    report_after(server, Request::Heartbeat { writer: None })
}

fn assignment(replaces: Option<Identity>, identity: Identity) -> Request {
    Request::Assign {
        replaces,
        identity,
        manifest: manifest().into(),
    }
}

fn tell(server: &StorageServer, to: Identity, message: ToNode) -> bool {
    let from = Caller::default();
    server.handle(Request::Message { to, from, message }, &drop)
}

/// A server whose node has installed the manifest's epoch.
fn serving(world: &Arc<World>, disk: &MemDisk, id: u16) -> StorageServer {
    let server = open(world, disk);
    report_after(&server, assignment(None, identity(id)));
    report_after(&server, Request::Configure(manifest().into()));
    tell(&server, identity(id), installation());
    server.sync();
    world.acks();
    server
}

fn commit(server: &StorageServer, id: u16, lsn: u64) {
    tell(server, identity(id), batch(lsn, PageId(lsn)));
    server.sync();
}

fn scl(server: &StorageServer, id: u16) -> u64 {
    let Slot::Served(served) = &*server.slot.read() else {
        panic!("the server is blank");
    };
    let scl = served.server.host.lock().nodes[&NodeId(id)].scl(aurora_redo::PgId(0));
    scl.0
}

#[test]
fn batches_share_a_sync_and_are_acknowledged_only_after_it() {
    let (world, disk) = (Arc::default(), MemDisk::faulty());
    let server = serving(&world, &disk, 0);
    for lsn in [1, 2] {
        assert!(tell(&server, identity(0), batch(lsn, PageId(lsn))));
    }
    assert!(world.acks().is_empty());
    server.sync();
    assert_eq!(world.acks(), [1, 2]);
    let crashed = open(&world, &disk.crash(1));
    assert_eq!(scl(&crashed, 0), 2);
    assert!(report(&crashed).crashed.is_some());
}

#[test]
fn a_node_that_was_closed_is_trusted_when_it_opens_again() {
    let (world, disk) = (Arc::default(), MemDisk::new());
    let server = serving(&world, &disk, 0);
    commit(&server, 0, 1);
    server.close();
    let again = open(&world, &disk);
    assert_eq!((scl(&again, 0), report(&again).crashed), (1, None));
}

#[test]
fn requests_for_another_incarnation_change_nothing() {
    let world = Arc::default();
    let server = serving(&world, &MemDisk::new(), 0);
    commit(&server, 0, 1);
    let lost = Identity {
        incarnation: 1,
        ..identity(0)
    };
    assert!(!tell(&server, lost, batch(2, PageId(2))));
    assert!(server.node(lost, &AtomicBool::new(false)).erase().is_none());
    for replaces in [None, Some(lost)] {
        let report = report_after(&server, assignment(replaces, identity(1)));
        assert_eq!(report.identity, Some(identity(0)));
    }
    assert_eq!(scl(&server, 0), 1);
}

#[test]
fn after_a_failed_sync_a_node_answers_nothing_until_upkeep_has_opened_it_again() {
    let (world, disk) = (Arc::default(), MemDisk::faulty());
    let server = serving(&world, &disk, 0);
    commit(&server, 0, 1);
    disk.fail_syncs(1);
    commit(&server, 0, 2);
    commit(&server, 0, 2);
    assert_eq!(world.acks(), [1]);
    let failed = report(&server);
    assert!(failed.failure.is_some());
    assert_eq!(failed.promised, manifest().epoch);
    Rounds::new(&server).run(&server, false);
    assert_eq!(report(&server).failure, None);
    commit(&server, 0, 2);
    assert_eq!(world.acks(), [2]);
}

/// A copy that is behind gets records. An empty one gets pages, which a second peer must confirm.
#[test]
fn upkeep_fills_a_copy_that_is_behind_or_empty_without_a_writer() {
    for had in [1, 0] {
        let world: Arc<World> = Arc::default();
        let servers = [0, 1, 2].map(|id| serving(&world, &MemDisk::new(), id));
        for (id, last) in [(0, had), (1, 3), (2, 3)] {
            (1..=last).for_each(|lsn| commit(&servers[usize::from(id)], id, lsn));
        }
        let (mut rounds, mut was_compared) = (servers.each_ref().map(Rounds::new), false);
        for _ in 0..100 {
            *world.now.lock() += Rounds::PAUSE;
            (rounds.iter_mut().zip(&servers)).for_each(|(it, server)| it.run(server, false));
            let requests = std::mem::take(&mut *world.requests.lock());
            for (address, request) in requests {
                if let Request::Message { message, .. } = &request {
                    was_compared |= matches!(message, ToNode::Compared { .. });
                }
                // Nobody syncs, because data from a peer must not wait for that.
                if let Some(index) = ["n0", "n1", "n2"].iter().position(|it| *it == address) {
                    servers[index].handle(request, &drop);
                }
            }
        }
        assert_eq!((scl(&servers[0], 0), was_compared), (3, had == 0));
    }
}
