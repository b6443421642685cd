//! The change log on small pages that are evicted all the time: it replays to the table, and a purge leaves nothing
//! behind.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_engine::{
    EngineConfig, EngineError, LOG_ATTACHMENTS, LOG_ENTRIES, LogEntry, LogEvent, LogRequest,
    Malformed, Mode, PurgeBefore, RowImages, Table, TableSpec, chunk_schema, decode_definitions,
    decode_row_changes,
};
use aurora_page::{Geometry, Value};

use crate::common::{Db, Random, check, config, int_at, people};
use crate::load_over::{Model, link, merge, now, row, write};

fn open(config: EngineConfig) -> (Db, Arc<Table>) {
    open_with(Geometry::new(1024, 64), config)
}

pub fn open_with(geometry: Geometry, config: EngineConfig) -> (Db, Arc<Table>) {
    let config = EngineConfig {
        replication: true,
        ..config
    };
    let db = Db::with(geometry, config);
    let create = db.run(|engine| engine.create_table("t", people(), false, db.now()));
    (db, create.unwrap().0)
}

pub fn switch_on(db: &Db) {
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let spec = TableSpec::new(chunk_schema().unwrap());
    for name in [LOG_ENTRIES, LOG_ATTACHMENTS] {
        let mut reserved = None;
        let scratch = db
            .run(|engine| engine.reserve_scratch(&mut txn, &mut reserved))
            .unwrap();
        db.run(|engine| engine.create_scratch(&scratch, &spec, db.now()))
            .unwrap();
        db.run(|engine| engine.adopt_table(&mut txn, name, &scratch, &[]))
            .unwrap();
    }
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
}

/// Fetches all chunks from `from` on, and reassembles the values by id.
pub fn fetch(
    db: &Db,
    request: fn(i64, i64) -> LogRequest,
    mut from: (i64, i64),
) -> BTreeMap<i64, Vec<u8>> {
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let mut values = BTreeMap::<i64, Vec<u8>>::new();
    loop {
        let reply = db
            .run(|engine| engine.read_log(&mut txn, request(from.0, from.1)))
            .unwrap();
        if reply.chunks.is_empty() {
            return values;
        }
        for chunk in reply.chunks {
            from = (chunk.id, chunk.number + 1);
            values.entry(chunk.id).or_default().extend(chunk.bytes);
        }
    }
}

/// Applies the entries after a position to the rows, and returns the last position.
fn replay(db: &Db, mut position: u64, rows: &mut Model) -> u64 {
    let attachment = |id| {
        fetch(db, LogRequest::Attachment, (id, 1))
            .remove(&id)
            .unwrap()
    };
    for (id, bytes) in fetch(db, LogRequest::Entries, (position as i64 + 1, 0)) {
        let definition = |id, index: usize| {
            Ok::<_, Malformed>(decode_definitions(&attachment(id))?[index].clone())
        };
        let entry = LogEntry::decode(id as u64, &bytes, definition).unwrap();
        assert_eq!(entry.previous, position);
        position = entry.position;
        for event in entry.events {
            let changes = match event {
                LogEvent::Rows { rows, .. } => rows,
                LogEvent::Load {
                    table,
                    attachment: id,
                } => decode_row_changes(&table, &attachment(id)).unwrap().0,
                other => panic!("{other:?}"),
            };
            for RowImages { before, after } in changes {
                let Value::Int(id) = before.as_ref().or(after.as_ref()).unwrap()[0] else {
                    panic!("a key is an int")
                };
                assert_eq!(rows.remove(&id), before);
                rows.extend(after.map(|row| (id, row)));
            }
        }
    }
    position
}

pub fn purge(db: &Db, before: u64) {
    let step = || db.run(|engine| engine.purge_changes(PurgeBefore::Position(before), db.now()));
    while step().unwrap().is_some() {}
}

/// The number of distinct ids in one of the log's tables.
pub fn stored_ids(db: &Db, name: &str) -> usize {
    let txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let table = db
        .run(|engine| engine.table_in(&txn, name))
        .unwrap()
        .unwrap();
    let mut ids = db.map_range(&txn, &table, Default::default(), |row| int_at(row, 0));
    ids.dedup();
    ids.len()
}

#[test]
fn commits_loads_crashes_and_purges_replay_to_the_table() {
    let (mut db, mut table) = open(EngineConfig {
        large_changes: 40,
        combined_records: 1,
        ..config()
    });
    db.evict_percent = 30;
    switch_on(&db);
    let (mut random, mut replayed) = (Random(7), Model::new());
    let mut position = replay(&db, 0, &mut replayed);
    for version in 1..60 {
        let ids: Vec<i64> = (0..=random.below(60))
            .map(|_| random.below(400) as i64)
            .collect();
        match version % 10 {
            3 => write(&db, &table, &mut Model::new(), &ids, -1),
            5 => {
                let (mut load, _base) = merge(
                    &db,
                    &table,
                    &ids.iter().map(|id| (*id, row(*id, version))).collect(),
                );
                // The load carries this commit over, and must not log it again.
                write(&db, &table, &mut Model::new(), &[1000 + version], version);
                link(&db, &mut load).unwrap();
            }
            7 => {
                write(&db, &table, &mut Model::new(), &ids, version);
                db = db.crash();
                let found = db.run(|engine| engine.table("t", engine.published()));
                table = found.unwrap().unwrap();
            }
            9 => purge(&db, position),
            _ => write(&db, &table, &mut Model::new(), &ids, version),
        }
        db.volume.advance_all();
        position = replay(&db, position, &mut replayed);
        assert_eq!(replayed, now(&db, &table), "after step {version}");
    }
    // Only the last entry and its definition survive the purge. Its position jumps beyond the validity of all older
    // definitions.
    db = db.crash();
    (0..10_000).for_each(|_| _ = db.now());
    let table = db.run(|engine| engine.table("t", engine.published()));
    write(&db, &table.unwrap().unwrap(), &mut Model::new(), &[1], 99);
    purge(&db, u64::MAX);
    assert_eq!(stored_ids(&db, LOG_ENTRIES), 1);
    assert_eq!(stored_ids(&db, LOG_ATTACHMENTS), 1);
    while db.run(|engine| engine.sweep(db.now())).unwrap() {}
    check::everything(&db);
}

#[test]
fn a_load_that_began_before_the_log_is_in_it_and_a_failed_one_is_purged() {
    let (db, table) = open(config());
    let rows: Model = (0..300).map(|id| (id, row(id, 1))).collect();
    let (mut load, _base) = merge(&db, &table, &rows);
    switch_on(&db);
    link(&db, &mut load).unwrap();
    let mut replayed = Model::new();
    replay(&db, 0, &mut replayed);
    assert_eq!(replayed, rows);

    let (mut load, _base) = merge(&db, &table, &[(5, row(5, 2))].into());
    write(&db, &table, &mut Model::new(), &[5], 3);
    assert!(matches!(
        link(&db, &mut load),
        Err(EngineError::LoadConflict { .. })
    ));
    let attachments = stored_ids(&db, LOG_ATTACHMENTS);
    purge(&db, 0);
    assert_eq!(
        stored_ids(&db, LOG_ATTACHMENTS),
        attachments,
        "the load may still be linked"
    );
    db.engine.load_abort(&mut load);
    purge(&db, 0);
    assert_eq!(stored_ids(&db, LOG_ATTACHMENTS), attachments - 1);
}

#[test]
fn the_images_of_a_commit_are_limited() {
    let (db, table) = open(EngineConfig {
        tx_bytes_max: 5000,
        ..config()
    });
    switch_on(&db);
    let ids = [0, 97, 194, 291, 388, 485];
    ids.iter()
        .for_each(|id| write(&db, &table, &mut Model::new(), &[*id], 1));
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    for id in ids {
        let key = table.key(&[Value::Int(id)]).unwrap();
        db.run(|engine| engine.delete(&mut txn, &table, &key))
            .unwrap();
    }
    let refused = db.run(|engine| engine.commit(&mut txn, db.now(), None));
    assert!(matches!(
        refused,
        Err(EngineError::TransactionTooLarge { .. })
    ));
    assert_eq!(now(&db, &table).len(), ids.len());
}

#[test]
fn a_commit_does_not_start_again_for_each_page_of_the_long_values_that_it_logs() {
    const ROWS: i64 = 20;
    const VALUE_PAGES: usize = 30;
    // One segment holds everything, because a commit also starts again for each new one.
    let (db, table) = open_with(
        Geometry::new(1024, 8192),
        EngineConfig {
            cache_bytes: 8 << 20,
            ..config()
        },
    );
    switch_on(&db);
    let begin = || db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let (mut txn, name) = (begin(), "x".repeat(VALUE_PAGES << 10));
    for id in 0..ROWS {
        let row = vec![Value::Int(id), Value::Text(name.clone()), Value::Int(1)];
        db.run(|engine| engine.insert(&mut txn, &table, row.clone()))
            .unwrap();
    }
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
    let mut txn = begin();
    for id in 0..ROWS {
        let key = table.key(&[Value::Int(id)]).unwrap();
        db.run(|engine| engine.update(&mut txn, &table, &key, vec![(2, Value::Int(2))]))
            .unwrap();
    }
    db.engine.evict_all();
    let before = db.engine.cache_stats().hits;
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
    // With an attempt for each missing page, each page is read hundreds of times.
    let reads = (db.engine.cache_stats().hits - before) as usize / VALUE_PAGES / ROWS as usize;
    assert!((1..100).contains(&reads), "{reads} reads of each page");
}
