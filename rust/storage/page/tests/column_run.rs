//! A column run decodes to its original leaves, and row changes affect its columns as they affect the leaves.

use aurora_page::{
    Geometry, LeafMut, LeafRef, ObjectId, PackedColumn, Page, PageId, RowChange, RunEdits,
    RunHeader, Schema, SealedRef, Value, canonical, encode_changes, encode_key, encode_row,
    format_leaf, leaf_layout, plan_blocks, seal, seal_block, unseal,
};
use proptest::prelude::*;
use proptest::sample::Index;

use crate::common::{column, key};
use crate::typed::{row, same, schema};

const PAGE_BYTES: usize = 16 * 1024;
const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/run-v1.bin");

/// A leaf with those of the rows that fit.
fn leaf(id: u64, schema: &Schema, rows: &[Vec<Value>]) -> Page {
    let mut page = Page::empty(PageId(id), PAGE_BYTES);
    let layout = leaf_layout(schema, 60 + id as u16 % 7);
    format_leaf(&mut page, ObjectId(5), &layout).unwrap();
    let mut leaf = LeafMut::new(&mut page).unwrap();
    for row in rows {
        let bytes = encode_row(schema, row);
        if let Ok(key) = encode_key(schema, row)
            && let Err(rank) = leaf.view().search(&key)
            && leaf.view().fits(&bytes)
        {
            leaf.insert(rank, &bytes).unwrap();
        }
    }
    page
}

fn run_of(pages: &[Page]) -> (RunHeader, Vec<u8>) {
    let run = seal_block(pages, &(0..pages.len()).collect::<Vec<_>>());
    (RunHeader::parse(&run, pages[0].id()).unwrap(), run)
}

/// Asserts that the column has the leaves' values, an exact zone, and a covering zone for each leaf's rows.
fn check_column(column: &PackedColumn, index: usize, pages: &[Page]) {
    let (mut row, mut all) = (0, (u64::MAX, 0));
    for page in pages {
        let sealed = seal(page);
        let leaf = SealedRef::new(&sealed, page.id()).unwrap();
        let (own, first) = (leaf.column(index).zone, row);
        for rank in 0..leaf.len() {
            let (got, expected) = (column.view().value(row), leaf.value(rank, index));
            assert!(
                same(&got.to_owned(), &expected.to_owned()),
                "{got:?} for {expected:?}"
            );
            row += 1;
        }
        let zone = column.zone_of(first..row);
        assert!(zone.0 <= own.0 && own.1 <= zone.1);
        all = (all.0.min(own.0), all.1.max(own.1));
    }
    assert_eq!(column.view().zone, all);
}

type Step = (Index, Index, u8, Vec<Value>);

/// Leaves whose columns repeat a few values, so that dictionaries occur, and changes to them.
fn leaves_and_steps() -> impl Strategy<Value = (Schema, Vec<Page>, Vec<Step>)> {
    schema(6).prop_flat_map(|schema| {
        let few = prop::collection::vec(row(&schema), 1..6);
        let rows = prop::collection::vec((row(&schema), any::<Index>()), 0..50);
        let step = (any::<Index>(), any::<Index>(), 0..12u8, row(&schema));
        let (leaves, steps) = (
            prop::collection::vec(rows, 2..5),
            prop::collection::vec(step, 0..6),
        );
        (few, 0..64u8, leaves, steps).prop_map(move |(few, repeated, leaves, steps)| {
            let repeat = |(mut row, pick): (Vec<Value>, Index)| {
                for column in (0..row.len()).filter(|column| repeated >> column & 1 == 1) {
                    row[column] = pick.get(&few)[column].clone();
                }
                row
            };
            let page = |(id, rows): (u64, Vec<_>)| {
                leaf(
                    id,
                    &schema,
                    &rows.into_iter().map(repeat).collect::<Vec<_>>(),
                )
            };
            (
                schema.clone(),
                (70..).zip(leaves).map(page).collect(),
                steps,
            )
        })
    })
}

proptest! {
    #[test]
    fn leaves_and_columns_round_trip((schema, pages, _) in leaves_and_steps()) {
        let (head, run) = run_of(&pages);
        prop_assert_eq!((head.run_bytes(), head.shape()), (run.len(), schema.shape()));
        for page in &pages {
            prop_assert!(canonical(&unseal(&run, page.id(), PAGE_BYTES).unwrap()) == canonical(page));
        }
        for index in 0..schema.columns().len() {
            let column = head.column(index, &run[head.chunk(index)]).unwrap();
            check_column(&column, index, &pages);
            prop_assert_eq!(head.zone(index), column.view().zone);
        }
    }

    #[test]
    fn edited_columns_are_those_of_the_changed_leaves((schema, mut pages, steps) in leaves_and_steps()) {
        let (head, run) = run_of(&pages);
        let is_key = |column: u16| schema.key().iter().any(|part| part.column == column);
        let encode = |(_, _, _, row): &Step| {
            let changes = (0..).zip(row.clone()).filter(|(column, _)| !is_key(*column));
            (encode_row(&schema, row), encode_changes(&schema, &changes.collect::<Vec<_>>()))
        };
        let encoded: Vec<_> = steps.iter().map(encode).collect();
        let mut edits = RunEdits::new(&head, head.leaves().iter().map(|leaf| leaf.rows.into()));
        for ((which, rank, kind, _), (row, changes)) in steps.iter().zip(&encoded) {
            let which = which.index(pages.len());
            let mut leaf = LeafMut::new(&mut pages[which]).unwrap();
            let len = leaf.view().len();
            let rank = rank.index(len.max(1));
            let (change, applied) = match kind {
                0 if leaf.view().fits(row) => (RowChange::Insert(rank, row), leaf.insert(rank, row)),
                1 if leaf.view().fits(row) => (RowChange::Append(row), leaf.insert(len, row)),
                2 => (RowChange::Truncate(rank), leaf.truncate(rank)),
                3 if len > 0 => (RowChange::Delete(rank), leaf.delete(rank)),
                _ if len > 0 && leaf.view().fits_changes(rank, changes) => {
                    (RowChange::Update(rank, changes), leaf.update(rank, changes))
                }
                _ => continue,
            };
            applied.unwrap();
            edits.add(which, change).unwrap();
            prop_assert_eq!(edits.len_of(which), leaf.view().len());
        }
        for index in 0..schema.columns().len() {
            let column = head.column(index, &run[head.chunk(index)]).unwrap();
            check_column(&column.edited(&edits, index), index, &pages);
        }
        prop_assert!(edits.add(0, RowChange::Delete(edits.len_of(0))).is_err());
    }
}

/// Leaves with a column of each coding.
fn sample(ids: impl Iterator<Item = u64>) -> Vec<Page> {
    use aurora_page::DataType::{Float64, Int64, Text, Uuid};
    let types = [Int64, Float64, Text, Text, Uuid];
    let columns = (0..)
        .zip(types)
        .map(|(id, kind)| column(id, &format!("c{id}"), kind, id > 0));
    let schema = Schema::new(1, columns.collect(), vec![key(0)]).unwrap();
    let row = |n: u64| {
        vec![
            Value::Int(n as i64),
            Value::Float64([0.1, -2.5, 1e9][n as usize % 3]),
            [
                Value::Text("red".into()),
                Value::Text("green".into()),
                Value::Null,
            ][n as usize % 3]
                .clone(),
            Value::Text(format!("the comment of row {n}")),
            Value::Uuid([(n * 37) as u8; 16]),
        ]
    };
    let rows = |id: u64| (id * 20..id * 20 + 20).map(row).collect::<Vec<_>>();
    ids.map(|id| leaf(id, &schema, &rows(id))).collect()
}

#[test]
fn the_stored_run_reads_as_it_was_written() {
    let pages = sample(70..73);
    if std::env::var_os("AURORA_BLESS").is_some() {
        std::fs::write(GOLDEN, run_of(&pages).1).unwrap();
    }
    let run = std::fs::read(GOLDEN).unwrap();
    for page in &pages {
        assert!(canonical(&unseal(&run, page.id(), PAGE_BYTES).unwrap()) == canonical(page));
    }
    assert!(unseal(&run, PageId(73), PAGE_BYTES).is_err());
}

#[test]
fn a_flipped_bit_fails_one_chunk_and_one_leaf_or_the_head() {
    let pages = sample(70..73);
    let (head, mut run) = run_of(&pages);
    for at in 0..run.len() {
        run[at] ^= 1 << (at % 8);
        let fails = |page: &&Page| unseal(&run, page.id(), PAGE_BYTES).is_err();
        let is_bad = |column: &usize| {
            head.check_chunk(*column, &run[head.chunk(*column)])
                .is_err()
        };
        let failed = (
            pages.iter().filter(fails).count(),
            (0..5).filter(is_bad).count(),
        );
        let expected = if at < head.chunk(0).start {
            (3, 0)
        } else {
            (1, 1)
        };
        assert_eq!(failed, expected, "byte {at}");
        run[at] ^= 1 << (at % 8);
    }
}

#[test]
fn a_run_holds_the_leaves_of_one_extent_only() {
    let geometry = Geometry::new(PAGE_BYTES, 1024);
    let border = geometry.page_range(1).start;
    let mut pages = sample(border - 3..border + 40);
    pages[1] = Page::empty(pages[1].id(), PAGE_BYTES);
    assert!(LeafRef::new(&pages[1]).is_err());
    let blocks = plan_blocks(&pages, &geometry);
    assert_eq!(
        blocks,
        [vec![0, 2], vec![1], (3..35).collect(), (35..43).collect()]
    );
}
