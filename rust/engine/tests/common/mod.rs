//! An in-memory volume for the engine's tests. It keeps every record, advances the VDL on request, serves pages at any
//! LSN by replaying the log, and can simulate a crash.

#![allow(dead_code, reason = "each test file uses a part")]
#![allow(clippy::disallowed_methods, reason = "threads wait for locks")]

pub mod check;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_engine::{
    Attempt, Engine, EngineConfig, EngineError, Mode, RangeSpec, RowView, Stop, Table, TableSpec,
    Txn,
};
use aurora_page::{
    Column, DataType, Geometry, KeyPart, Lsn, Page, PageId, Schema, Value, ValueRef, VolumeId,
};
use aurora_proto::{AssignedLsns, Refused, Volume};
use aurora_redo::{BlobId, Mtr, Op, Record, apply, apply_reference};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

pub const ORIGIN: VolumeId = VolumeId(7);
/// A step that is retried this often is considered stuck.
const RESTARTS_MAX: usize = 5_000;
pub const WINDOW: u64 = 1_000_000;

#[derive(Clone, Default)]
struct State {
    records: Vec<Record>,
    by_page: FxHashMap<PageId, Vec<usize>>,
    blobs: FxHashMap<BlobId, Vec<Vec<u8>>>,
    numbered: Lsn,
    next: Lsn,
    vdl: Lsn,
    segments: u64,
    /// Every append is durable at once.
    instant: bool,
    /// Refuse the next appends with back-pressure.
    pressure: u32,
}

pub struct MemVolume {
    geometry: Geometry,
    state: Mutex<State>,
}

impl MemVolume {
    pub fn new(geometry: Geometry) -> MemVolume {
        let state = State {
            next: Lsn(1),
            segments: 1,
            instant: true,
            ..State::default()
        };
        MemVolume {
            geometry,
            state: Mutex::new(state),
        }
    }

    /// Sets whether appends are durable at once, or only after `advance`.
    pub fn set_instant(&self, instant: bool) {
        self.state.lock().instant = instant;
    }

    pub fn set_pressure(&self, appends: u32) {
        self.state.lock().pressure = appends;
    }

    /// Moves the VDL to the newest consistency point at or below `lsn`.
    pub fn advance(&self, lsn: Lsn) {
        let mut state = self.state.lock();
        let end = state.records.partition_point(|record| record.lsn <= lsn);
        if let Some(cpl) = state.records[..end]
            .iter()
            .rev()
            .find(|record| record.is_cpl())
        {
            state.vdl = state.vdl.max(cpl.lsn);
        }
    }

    pub fn advance_all(&self) {
        self.advance(Lsn::MAX);
    }

    pub fn grow(&self) {
        self.state.lock().segments += 1;
    }

    /// Appends blocks to a blob.
    pub fn add_to_blob(&self, blob: BlobId, blocks: Vec<Vec<u8>>) {
        self.state
            .lock()
            .blobs
            .entry(blob)
            .or_default()
            .extend(blocks);
    }

    /// The page as of `at`, from the log alone.
    pub fn page_at(&self, page: PageId, at: Lsn) -> Page {
        let state = self.state.lock();
        let mut version = Page::empty(page, self.geometry.page_bytes);
        let places = state
            .by_page
            .get(&page)
            .map_or(&[][..], |places| &places[..]);
        let end = places.partition_point(|place| state.records[*place].lsn <= at);
        let start = places[..end]
            .iter()
            .rposition(|place| state.records[*place].initializes_page())
            .unwrap_or(0);
        for place in &places[start..end] {
            let record = &state.records[*place];
            match Op::parse(&record.op).unwrap() {
                Op::Reference { blob, index, .. } => {
                    let block = &state.blobs[&blob][index as usize];
                    let content = aurora_page::unseal(block, page, version.bytes().len()).unwrap();
                    version = apply_reference(record, content, version.bytes().len()).unwrap();
                }
                _ => apply(&mut version, record).unwrap(),
            }
        }
        version
    }

    /// The volume after a writer crash: everything up to the VDL.
    pub fn crash(&self) -> MemVolume {
        let mut state = self.state.lock().clone();
        let vdl = state.vdl;
        state.records.retain(|record| record.lsn <= vdl);
        let kept = state.records.len();
        state
            .by_page
            .values_mut()
            .for_each(|places| places.retain(|place| *place < kept));
        state.numbered = vdl;
        state.next = Lsn(vdl.0 + WINDOW + 1);
        MemVolume {
            geometry: self.geometry,
            state: Mutex::new(state),
        }
    }

    pub fn blob_count(&self) -> usize {
        self.state.lock().blobs.len()
    }

    pub fn record_count(&self) -> usize {
        self.state.lock().records.len()
    }

    /// Bytes of the ops of the last records.
    pub fn op_bytes_since(&self, from: usize) -> usize {
        self.state.lock().records[from..]
            .iter()
            .map(|record| record.op.len())
            .sum()
    }
}

impl Volume for MemVolume {
    fn origin(&self) -> VolumeId {
        ORIGIN
    }

    fn vdl(&self) -> Lsn {
        self.state.lock().vdl
    }

    fn last_assigned_lsn(&self) -> Lsn {
        self.state.lock().numbered
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn segments(&self) -> u64 {
        self.state.lock().segments
    }

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let mut state = self.state.lock();
        let state = &mut *state;
        if state.pressure > 0 {
            state.pressure -= 1;
            return Err(Refused::BackPressure {
                vdl: state.vdl,
                lal: state.vdl.offset(WINDOW),
            });
        }
        mtr.check().unwrap();
        let (base, count) = (state.next, mtr.len());
        assert!(count > 0, "an empty MTR");
        let newest_time = state.records.iter().rev().find_map(|record| record.cpl);
        assert!(
            newest_time.is_none_or(|time| time < mtr.time_us),
            "times must rise"
        );
        for index in 0..count {
            let record = &mtr.records[index];
            assert!(
                self.geometry.segment_of(record.page) < state.segments,
                "page beyond the volume"
            );
            let lsn = base.offset(index as u64);
            let prev_page = mtr.prev_page(index, base);
            let places = state.by_page.entry(record.page).or_default();
            let newest = places
                .last()
                .map_or(Lsn::NONE, |place| state.records[*place].lsn);
            let starts = Op::encoded_initializes_page(&record.op);
            assert_eq!(
                prev_page,
                if starts { Lsn::NONE } else { newest },
                "[5] page {}",
                record.page
            );
            places.push(state.records.len());
            state.records.push(Record {
                lsn,
                origin: ORIGIN,
                prev_pg: Lsn::NONE,
                prev_page,
                page: record.page,
                cpl: (index + 1 == count).then_some(mtr.time_us),
                op: record.op.clone(),
            });
        }
        let last = base.offset(count as u64 - 1);
        (state.numbered, state.next) = (last, last.next());
        if state.instant {
            state.vdl = last;
        }
        Ok(AssignedLsns { base, last })
    }
}

pub use aurora_page::SplitMix as Random;

/// An engine with a minimal driver.
pub struct Db {
    pub volume: Arc<MemVolume>,
    pub engine: Engine<MemVolume>,
    pub config: EngineConfig,
    clock: Mutex<i64>,
    random: Mutex<Random>,
    /// The percentage of fetches that first evict every evictable page.
    pub evict_percent: u64,
    /// How often a lock wait polls before it times out.
    pub lock_polls: u64,
}

pub fn config() -> EngineConfig {
    EngineConfig {
        cache_bytes: 1 << 20,
        ..EngineConfig::default()
    }
}

impl Db {
    pub fn new(geometry: Geometry) -> Db {
        Db::with(geometry, config())
    }

    pub fn with(geometry: Geometry, config: EngineConfig) -> Db {
        let db = Db::open(Arc::new(MemVolume::new(geometry)), config);
        db.run(|engine| engine.bootstrap(db.now())).unwrap();
        db
    }

    pub fn open(volume: Arc<MemVolume>, config: EngineConfig) -> Db {
        let engine = Engine::new(volume.clone(), config).unwrap();
        let last_time = volume
            .state
            .lock()
            .records
            .iter()
            .rev()
            .find_map(|record| record.cpl)
            .unwrap_or(0);
        let (clock, random) = (
            Mutex::new(last_time),
            Mutex::new(Random(volume.last_assigned_lsn().0)),
        );
        Db {
            volume,
            engine,
            config,
            clock,
            random,
            evict_percent: 0,
            lock_polls: 0,
        }
    }

    /// Loses the engine and everything above the VDL, and opens what is left.
    pub fn crash(self) -> Db {
        let evict_percent = self.evict_percent;
        let mut db = Db::open(Arc::new(self.volume.crash()), self.config);
        db.evict_percent = evict_percent;
        db
    }

    pub fn now(&self) -> i64 {
        let mut clock = self.clock.lock();
        *clock += 10;
        *clock
    }

    /// Services a stop, so that the step can be retried.
    pub fn settle(&self, stop: Stop) -> Result<(), EngineError> {
        match stop {
            Stop::NeedPage { page, at } => {
                assert!(
                    at <= self.volume.vdl(),
                    "storage is asked at {at}, above the VDL [15]"
                );
                let version = self.volume.page_at(page, at);
                if self.random.lock().below(100) < self.evict_percent {
                    self.engine.evict_all();
                }
                self.engine.install(page, version, at)
            }
            Stop::NeedSegment => {
                self.volume.grow();
                Ok(())
            }
            Stop::NeedFeatureLevel => {
                self.engine.allow_combined_records(true);
                Ok(())
            }
            Stop::NeedResults(results) => {
                while results.compute_next() {}
                Ok(())
            }
            Stop::WaitCommit => {
                self.engine.wait_for_large_commit();
                Ok(())
            }
            Stop::Yield | Stop::WaitSpilledCommit(_) => Ok(()),
            Stop::StoreBlobs(id) => {
                let (upload, volume) = (self.engine.upload_of(id).unwrap(), self.volume.clone());
                let discard = move |blobs: Vec<BlobId>| {
                    volume
                        .state
                        .lock()
                        .blobs
                        .retain(|id, _| !blobs.contains(id));
                };
                // `self.random` repeats after two crashes at one LSN, and would reuse the id of a lost commit's blob.
                static UPLOADS: AtomicU64 = AtomicU64::new(0);
                let unique = UPLOADS.fetch_add(1 << 32, Ordering::Relaxed);
                upload.begin(unique, Box::new(discard));
                while let Some(part) = upload.take_part()? {
                    self.volume.add_to_blob(part.blob, part.seal());
                }
                upload.finish();
                Ok(())
            }
            Stop::NeedAutoValues { .. } => unreachable!("only a follower asks for numbers"),
            Stop::WaitLsn(lsn) => {
                self.volume.advance(lsn);
                if self.volume.vdl() < lsn {
                    self.volume.advance_all();
                }
                Ok(())
            }
            Stop::WaitLock(wait) => {
                for _ in 0..self.lock_polls {
                    if !self.engine.is_lock_awaited(&wait) {
                        return Ok(());
                    }
                    std::thread::yield_now();
                }
                self.engine.cancel_lock_wait(&wait, 0).map_or(Ok(()), Err)
            }
            Stop::Failed(error) => Err(*error),
        }
    }

    /// Deletes the existing rows with these ids in one transaction.
    pub fn delete(&self, table: &Arc<Table>, ids: impl IntoIterator<Item = i64>) {
        let mut txn = self.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
        for id in ids {
            let key = table.key(&[Value::Int(id)]).unwrap();
            assert!(
                self.run(|engine| engine.delete(&mut txn, table, &key))
                    .unwrap()
            );
        }
        self.run(|engine| engine.commit(&mut txn, self.now(), None))
            .unwrap();
    }

    pub fn run<T>(
        &self,
        mut step: impl FnMut(&Engine<MemVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        let mut last = std::collections::VecDeque::new();
        for _ in 0..RESTARTS_MAX {
            match step(&self.engine) {
                Ok(done) => return Ok(done),
                Err(stop) => {
                    last.push_back(stop.clone());
                    while last.len() > 6 {
                        last.pop_front();
                    }
                    self.settle(stop)?;
                }
            }
        }
        panic!(
            "no progress after {RESTARTS_MAX} restarts: {last:?}, {:?}",
            self.engine.cache_stats()
        );
    }
}

impl Db {
    /// Creates a table that must not exist.
    pub fn create_table(&self, name: &str, schema: Schema) -> Arc<Table> {
        let made = self.run(|engine| engine.create_table(name, schema.clone(), false, self.now()));
        made.unwrap().0
    }

    /// The same, with indexes and constraints.
    pub fn create_table_with(&self, name: &str, spec: &TableSpec) -> Arc<Table> {
        let made = self.run(|engine| engine.create_table_with(name, spec, false, self.now()));
        made.unwrap().0
    }

    /// The values of a row whose overflow values are text.
    pub fn text_values(&self, view: &RowView, at: Lsn) -> Vec<Value> {
        let resolve = |value: Value| {
            let Value::Overflow(reference) = value else {
                return value;
            };
            let mut reader = aurora_engine::OverflowReader::new(reference, at);
            let bytes = self.run(|engine| engine.resume_overflow_read(&mut reader));
            Value::Text(String::from_utf8(bytes.unwrap()).unwrap())
        };
        view.values().unwrap().into_iter().map(resolve).collect()
    }

    /// Reads a range block by block, and converts each row before it fetches the next block.
    pub fn map_range<T>(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        spec: RangeSpec,
        mut convert: impl FnMut(&RowView) -> T,
    ) -> Vec<T> {
        let cursor = self.run(|engine| engine.range(txn, table, spec.clone()));
        let (mut cursor, mut rows) = (cursor.unwrap(), Vec::new());
        while let Some(block) = self.run(|engine| cursor.next_block(engine)).unwrap() {
            rows.extend(block.rows().unwrap().iter().map(&mut convert));
        }
        rows
    }
}

/// The integer in a column of a row.
pub fn int_at(row: &RowView, column: usize) -> i64 {
    match row.value(column).unwrap() {
        ValueRef::Int(value) => value,
        other => panic!("expected an integer, got {other:?}"),
    }
}

pub fn column(id: u16, name: &str, data_type: DataType, nullable: bool) -> Column {
    Column::new(id, name, data_type, nullable)
}

pub fn key(columns: &[u16]) -> Vec<KeyPart> {
    columns
        .iter()
        .map(|column| KeyPart {
            column: *column,
            descending: false,
        })
        .collect()
}

/// id int64, name text or null, count int64.
pub fn people() -> Schema {
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "name", DataType::Text, true),
        column(3, "count", DataType::Int64, false),
    ];
    Schema::new(1, columns, key(&[0])).unwrap()
}
