//! What the engines of a shared cluster send each other. A message that decodes is served by a new pair of engines.

use std::sync::Arc;

use aurora_engine::member::FollowedVolume;
use aurora_engine::{
    Attempt, CommitId, Engine, EngineConfig, ForwardedLocks, Guest, Isolation, LockChannel,
    LockRequest, RangeSpec, Stop, Subscriber, Update, WriteSet,
};
use aurora_page::{DataType, Geometry, Lsn, Value};
use aurora_proto::Volume;
use aurora_sim::shared::volume::ModelVolume;
use aurora_sim::workloads::schema;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Target;

const ID: CommitId = CommitId {
    session: 1,
    slot: 1,
    after_us: 0,
};

pub fn targets() -> Vec<Target> {
    let pair = Pair::new();
    let (locks, set) = (pair.requests.0.lock().clone(), pair.write_set.clone());
    pair.commit(&set);
    let alter = |engine: &Engine<ModelVolume>| engine.truncate_table("t", 0);
    pair.volume
        .run(&pair.sequencer, alter)
        .expect("a valid change");
    let updates = pair.feed.0.lock().clone();
    vec![
        target("lock-request", &locks, |pair, request| {
            let _ = pair.sequencer.serve_lock(&pair.guest, request);
            pair.commit(&pair.write_set);
        }),
        target("write-set", &[set], |pair, set| pair.commit(&set)),
        target("feed", &updates, |pair, update| {
            if let Update::Mtr(update) = update {
                let _ = pair.follower.follow_mtr(*update);
            }
        }),
    ]
}

fn target<M: Serialize + DeserializeOwned + 'static>(
    name: &'static str,
    samples: &[M],
    serve: fn(&Pair, M),
) -> Target {
    let encode = |message| postcard::to_stdvec(message).expect("a valid message");
    let run = move |bytes: &[u8]| {
        if let Ok(message) = postcard::from_bytes(bytes) {
            serve(&Pair::new(), message);
        }
    };
    Target::new(name, samples.iter().map(encode).collect(), run)
        .weighing(20)
        .allowed(4 << 20)
}

struct Recorder<M>(Mutex<Vec<M>>);

impl LockChannel for Recorder<LockRequest> {
    fn send(&self, request: LockRequest) {
        self.0.lock().push(request);
    }
}

impl Subscriber for Recorder<Update> {
    fn start(&self, _: Lsn, _: u64) {}

    fn publish(&self, update: Update) {
        self.0.lock().push(update);
    }
}

/// A sequencer, and a follower with a serializable transaction that is ready to commit.
struct Pair {
    volume: Arc<ModelVolume>,
    sequencer: Engine<ModelVolume>,
    guest: Guest,
    follower: Engine<FollowedVolume>,
    requests: Arc<Recorder<LockRequest>>,
    feed: Arc<Recorder<Update>>,
    write_set: WriteSet,
}

impl Pair {
    fn new() -> Pair {
        let geometry = Geometry::new(1024, 128);
        let config = EngineConfig {
            cache_bytes: 1 << 20,
            ..EngineConfig::default()
        };
        let volume = Arc::new(ModelVolume::new(geometry));
        let sequencer = Engine::new(volume.clone(), config).expect("a valid configuration");
        let row = |id: i64, bytes: usize| vec![Value::Int(id), Value::Text("x".repeat(bytes))];
        let fill = |engine: &Engine<ModelVolume>| {
            let (table, _) =
                engine.create_table("t", schema(&[("text", DataType::Text)]), true, 0)?;
            let mut txn = engine.begin_isolated(Isolation::Snapshot, true)?;
            (1..4).try_for_each(|id| engine.upsert(&mut txn, &table, row(id, 5)))?;
            engine.commit(&mut txn, 0, None)
        };
        volume
            .run(&sequencer, |engine| engine.bootstrap(0))
            .expect("an empty volume");
        let at = volume.run(&sequencer, fill).expect("valid rows").lsn;

        let requests = Arc::new(Recorder(Mutex::default()));
        let feed = Arc::new(Recorder(Mutex::default()));
        sequencer.subscribe(Some(feed.clone()));
        let guest = sequencer.guest(1, "follower");
        let followed = Arc::new(FollowedVolume::new(volume.origin(), geometry, at, at));
        let follower = Engine::follower(
            followed,
            config,
            ForwardedLocks::new(1, requests.clone()),
            0,
        );
        let follower = follower.expect("a valid configuration");
        let mut txn = follower
            .begin_isolated(Isolation::Serializable, true)
            .expect("a writer");
        let mut change = || -> Attempt<()> {
            let table = follower.table_in(&txn, "t")?.expect("the table exists");
            let key = |id| table.key(&[Value::Int(id)]);
            follower
                .range(&txn, &table, RangeSpec::default())?
                .next_block(&follower)?;
            follower.update(
                &mut txn,
                &table,
                &key(1)?,
                vec![(1, Value::Text("y".into()))],
            )?;
            follower.delete(&mut txn, &table, &key(2)?)?;
            follower.upsert(&mut txn, &table, row(4, 5))?;
            follower.upsert(&mut txn, &table, row(5, 700))?;
            Ok(())
        };
        loop {
            match change() {
                Ok(()) => break,
                Err(Stop::NeedPage { page, at }) => {
                    let found = volume.run(&sequencer, |engine| engine.page_at(page, at));
                    let installed = found
                        .and_then(|found| follower.install(page, Arc::unwrap_or_clone(found), at));
                    installed.expect("a valid page");
                }
                Err(Stop::WaitLock(_)) => {
                    let request = requests.0.lock().last().cloned().expect("a request");
                    let reply = sequencer
                        .serve_lock(&guest, request)
                        .expect("a valid request");
                    follower.receive_lock(reply.expect("a free lock"));
                }
                Err(stop) => unreachable!("the follower stopped for {stop:?}"),
            }
        }
        let write_set = follower.write_set(&txn).expect("no conflict");
        Pair {
            volume,
            sequencer,
            guest,
            follower,
            requests,
            feed,
            write_set,
        }
    }

    /// Whatever the sequencer accepts must leave a table that can be read.
    fn commit(&self, set: &WriteSet) {
        let (volume, engine, guest) = (&self.volume, &self.sequencer, &self.guest);
        let Ok(Ok(mut received)) = volume.run(engine, |engine| engine.receive(guest, (ID, 0), set))
        else {
            return;
        };
        let _ = volume.run(engine, |engine| {
            engine.commit_received(guest, &mut received, 0, None)
        });
        let read = |engine: &Engine<ModelVolume>| {
            let txn = engine.begin_isolated(Isolation::Snapshot, true)?;
            let table = engine.table_in(&txn, "t")?.expect("the table exists");
            for id in 1..6 {
                let row = engine.get(&txn, &table, &table.key(&[Value::Int(id)])?)?;
                row.map(|row| row.values()).transpose()?;
            }
            Ok(())
        };
        volume.run(engine, read).expect("the table can be read");
    }
}
