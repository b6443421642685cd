//! Steps that read more pages than the pool holds must still finish.
//!
//! This covers multi-key lookups, index scans, batch writes and cascading deletes. If a step restarted for each missing
//! page and needed all pages at once, each fetch would evict an earlier page, and the step would never end.

use crate::common;

use std::sync::Arc;

use aurora_engine::{
    Attempt, Engine, EngineConfig, IndexSpec, Mode, RangeSpec, ReferenceAction, ReferenceSpec,
    Table, TableSpec, Txn,
};
use aurora_page::{DataType, Geometry, KeyBuf, Schema, Value, inline_limit};
use common::{Db, MemVolume, column, config, key};

const PAGE_BYTES: usize = 1024;
const ROWS: i64 = 1200;
/// The number of parents, over which the rows are spread evenly.
const FAMILIES: i64 = 6;

fn row(id: i64, other: i64) -> Vec<Value> {
    // The longest value that is stored inline.
    let text = Value::Text("t".repeat(inline_limit(PAGE_BYTES)));
    vec![
        Value::Int(id),
        Value::Int(other * 7919 % ROWS),
        Value::Int(id % FAMILIES),
        text,
    ]
}

/// A table with several times as many leaves as the pool has pages.
struct Fixture {
    db: Db,
    parents: Arc<Table>,
    rows: Arc<Table>,
}

impl Fixture {
    fn new() -> Fixture {
        let config = EngineConfig {
            cache_bytes: 64 * 1024,
            ..config()
        };
        let db = Db::with(Geometry::new(PAGE_BYTES, 4096), config);
        let id = column(1, "id", DataType::Int64, false);
        let columns = vec![
            id.clone(),
            column(2, "other", DataType::Int64, false),
            column(3, "parent", DataType::Int64, false),
            column(4, "text", DataType::Text, false),
        ];
        let spec = TableSpec {
            indexes: vec![IndexSpec::by("by_other", &[(1, false)], false)],
            references: vec![ReferenceSpec {
                name: "to_parent".into(),
                columns: vec![2],
                parent: "parents".into(),
                on_delete: ReferenceAction::Cascade,
                ..ReferenceSpec::default()
            }],
            ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
        };
        let parents = TableSpec::new(Schema::new(1, vec![id], key(&[0])).unwrap());
        let (parents, rows) = (
            db.create_table_with("parents", &parents),
            db.create_table_with("rows", &spec),
        );
        let fixture = Fixture { db, parents, rows };
        fixture.write(|engine, txn| {
            let ids = 0..FAMILIES;
            ids.map(|id| vec![Value::Int(id)])
                .try_for_each(|row| engine.upsert(txn, &fixture.parents, row))
        });
        for id in 0..ROWS {
            fixture.write(|engine, txn| engine.upsert(txn, &fixture.rows, row(id, id)));
        }
        fixture
    }

    fn begin(&self, mode: Mode) -> Txn {
        self.db.run(|engine| engine.begin(mode)).unwrap()
    }

    /// One step of a transaction, and its commit.
    fn write<T>(&self, mut step: impl FnMut(&Engine<MemVolume>, &mut Txn) -> Attempt<T>) {
        let mut txn = self.begin(Mode::ReadWrite);
        self.db.run(|engine| step(engine, &mut txn)).unwrap();
        let now = self.db.now();
        self.db
            .run(|engine| engine.commit(&mut txn, now, None))
            .unwrap();
    }

    /// The rows in the order of the index, which leads to another leaf for each.
    fn by_index(&self) -> Vec<Vec<Value>> {
        let txn = self.begin(Mode::ReadOnly { at: None });
        let index = self.rows.index("by_other").unwrap();
        let spec = RangeSpec::default();
        let opened = self
            .db
            .run(|engine| engine.index_range(&txn, &self.rows, index, spec.clone()));
        let (mut cursor, mut found) = (opened.unwrap(), Vec::new());
        while let Some(rows) = self
            .db
            .run(|engine| cursor.next_rows(engine, &txn))
            .unwrap()
        {
            found.extend(rows.iter().map(|row| row.values().unwrap()));
        }
        found
    }
}

#[test]
fn many_keys_are_looked_up() {
    let fixture = Fixture::new();
    let keys: Vec<KeyBuf> = (0..ROWS)
        .map(|id| fixture.rows.key(&[Value::Int(id)]).unwrap())
        .collect();
    let (txn, mut found) = (fixture.begin(Mode::ReadOnly { at: None }), Vec::new());
    fixture
        .db
        .run(|engine| engine.get_many(&txn, &fixture.rows, &keys, &mut found))
        .unwrap();
    assert_eq!(found.len() as i64, ROWS);
    for (found, id) in found.into_iter().zip(0..) {
        assert_eq!(found.unwrap().values().unwrap(), row(id, id));
    }
}

#[test]
fn rows_are_read_by_an_index() {
    let found = Fixture::new().by_index();
    let others = found.iter().map(|row| row[1].clone());
    assert!(others.eq((0..ROWS).map(Value::Int)));
}

#[test]
fn many_rows_are_written_at_once() {
    let fixture = Fixture::new();
    let mut rows = fixture.db.engine.new_rows(&fixture.rows);
    let ids = (0..ROWS).step_by(4);
    ids.for_each(|id| rows.push(row(id, id + 1)).unwrap());
    fixture.write(|engine, txn| engine.upsert_many(txn, &mut rows));
    let mut found = fixture.by_index();
    found.sort_by_key(|row| match row[0] {
        Value::Int(id) => id,
        _ => unreachable!("the key is a number"),
    });
    let written = (0..ROWS).map(|id| row(id, if id % 4 == 0 { id + 1 } else { id }));
    assert_eq!(found.len() as i64, ROWS);
    for (found, written) in found.into_iter().zip(written) {
        assert_eq!(found, written);
    }
}

#[test]
fn a_delete_cascades_to_many_rows() {
    let fixture = Fixture::new();
    let parent = fixture.parents.key(&[Value::Int(0)]).unwrap();
    fixture.write(|engine, txn| engine.delete(txn, &fixture.parents, &parent));
    let left = ROWS - ROWS / FAMILIES;
    assert_eq!(fixture.by_index().len() as i64, left);
}
