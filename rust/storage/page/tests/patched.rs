//! A patched sealed leaf accepts the same changes as the plain leaf, and ends up with the same rows.

use crate::typed;

use aurora_page::{
    Compression, LeafMut, LeafRef, Lsn, ObjectId, Page, PageError, PageId, PatchedLeaf, Schema,
    SealedRef, Value, VolumeId, canonical, encode_changes, encode_key, encode_row, format_leaf,
    leaf_capacity, leaf_layout, seal_with,
};
use proptest::prelude::*;

const ID: PageId = PageId(77);

#[derive(Clone, Debug)]
enum Change {
    Insert(Vec<Value>),
    Update(usize, Vec<Value>),
    Delete(usize),
    Truncate(usize),
    Append(Vec<Vec<Value>>),
}

fn change(schema: &Schema) -> impl Strategy<Value = Change> + use<> {
    let row = || typed::row(schema);
    let at = || 0..1000usize;
    prop_oneof![
        4 => row().prop_map(Change::Insert),
        8 => (at(), row()).prop_map(|(at, row)| Change::Update(at, row)),
        4 => at().prop_map(Change::Delete),
        1 => at().prop_map(Change::Truncate),
        1 => prop::collection::vec(row(), 0..4).prop_map(Change::Append),
    ]
}

/// A leaf with `capacity` slots, holding those of `rows` that fit.
fn leaf_of(schema: &Schema, page_bytes: usize, capacity: u16, rows: &[Vec<Value>]) -> Page {
    let mut page = Page::empty(ID, page_bytes);
    format_leaf(&mut page, ObjectId(5), &leaf_layout(schema, capacity)).unwrap();
    page.stamp(VolumeId(3), Lsn(100));
    for row in rows {
        let Ok(key) = encode_key(schema, row) else {
            continue;
        };
        let mut leaf = LeafMut::new(&mut page).unwrap();
        if let Err(rank) = leaf.view().search(&key) {
            // Skip rows that do not fit.
            let _ = leaf.insert(rank, &encode_row(schema, row));
        }
    }
    page
}

fn sealed(page: &Page) -> SealedRef<'static> {
    let bytes = seal_with(page, Compression::Lz4);
    SealedRef::new(&bytes, ID).unwrap().into_owned()
}

/// Applies a change to the plain and the patched leaf, and returns both results.
fn apply_to_both(
    schema: &Schema,
    change: &Change,
    plain: &mut Page,
    patched: &mut PatchedLeaf,
) -> (Result<(), PageError>, Result<(), PageError>) {
    let mut leaf = LeafMut::new(plain).unwrap();
    let len = leaf.view().len();
    match change {
        Change::Insert(row) => {
            let rank = encode_key(schema, row).map_or(0, |key| leaf.view().lower_bound(&key));
            let row = encode_row(schema, row);
            (leaf.insert(rank, &row), patched.insert(rank, [&row[..]]))
        }
        Change::Update(at, row) => {
            // The rank is sometimes one past the last row.
            let rank = at % (len + 1);
            let is_key = |column: u16| schema.key().iter().any(|part| part.column == column);
            let changes = (0u16..).zip(row.clone());
            let changes: Vec<_> = changes.filter(|(column, _)| !is_key(*column)).collect();
            let changes = encode_changes(schema, &changes);
            (leaf.update(rank, &changes), patched.update(rank, &changes))
        }
        Change::Delete(at) => {
            let rank = at % (len + 1);
            (leaf.delete(rank), patched.delete(rank))
        }
        Change::Truncate(at) => {
            let rank = at % (len + 2);
            (leaf.truncate(rank), patched.truncate(rank))
        }
        Change::Append(rows) => {
            let rows: Vec<Vec<u8>> = rows.iter().map(|row| encode_row(schema, row)).collect();
            let all = || rows.iter().map(Vec::as_slice);
            (leaf.append_rows(all()), patched.insert(len, all()))
        }
    }
}

fn rows_and_changes() -> impl Strategy<Value = (Schema, Vec<Vec<Value>>, Vec<Change>)> {
    typed::schema(5).prop_flat_map(|schema| {
        let rows = prop::collection::vec(typed::row(&schema), 0..40);
        let changes = prop::collection::vec(change(&schema), 0..12);
        (Just(schema), rows, changes)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn patched_leaves_are_the_plain_ones(
        (schema, rows, changes) in rows_and_changes(),
        slots in prop::sample::select(vec![4u16, 30, 300]),
    ) {
        let page_bytes = 16 * 1024;
        let capacity = leaf_capacity(&schema, page_bytes, 40).unwrap().min(slots);
        let mut plain = leaf_of(&schema, page_bytes, capacity, &rows);
        let mut patched = PatchedLeaf::new(sealed(&plain), changes.len()).unwrap();
        for (change, lsn) in changes.iter().zip(101..) {
            let (expected, got) = apply_to_both(&schema, change, &mut plain, &mut patched);
            prop_assert_eq!(expected.is_ok(), got.is_ok(), "{:?}: {:?}, {:?}", change, expected, got);
            if expected.is_err() {
                return Ok(());
            }
            plain.stamp(VolumeId(4), Lsn(lsn));
            patched.stamp(VolumeId(4), Lsn(lsn));
            let (leaf, patches) = (LeafRef::new(&plain).unwrap(), LeafRef::new(patched.patches()).unwrap());
            let kept: usize = patched.kept().iter().map(ExactSizeIterator::len).sum();
            prop_assert_eq!((patched.len(), kept + patches.len()), (leaf.len(), leaf.len()));
            prop_assert_eq!(patched.is_empty(), leaf.is_empty());
            // The random changes may have broken the key order.
            if leaf.verify().is_ok() {
                patches.verify().unwrap();
            }
        }
        prop_assert!(canonical(&patched.unseal().unwrap()) == canonical(&plain));
    }
}

/// A patched leaf enforces the plain page's heap limit, with or without a dictionary, and counts freed space.
#[test]
fn texts_are_bounded_as_in_the_plain_page() {
    let columns = vec![
        (aurora_page::DataType::Int64, "id"),
        (aurora_page::DataType::Text, "text"),
    ];
    let columns = (0u16..).zip(columns);
    let columns =
        columns.map(|(id, (data_type, name))| aurora_page::Column::new(id, name, data_type, false));
    let schema = Schema::keyed_by_first(1, columns.collect()).unwrap();
    let row = |id: i64, text: String| vec![Value::Int(id), Value::Text(text)];
    for same in [true, false] {
        let text = |id| match same {
            true => "t".repeat(99),
            false => format!("{id:099}"),
        };
        let rows: Vec<_> = (0..40).map(|id| row(id, text(id))).collect();
        let mut plain = leaf_of(&schema, 4096, 64, &rows);
        let free = {
            let leaf = LeafRef::new(&plain).unwrap();
            leaf.heap_capacity() - leaf.heap_live()
        };
        let mut patched = PatchedLeaf::new(sealed(&plain), 1).unwrap();
        let long = |by: usize| {
            let text = Value::Text("l".repeat(99 + by));
            Change::Update(0, vec![Value::Int(0), text])
        };
        for change in [long(free), Change::Delete(1)] {
            let (expected, got) = apply_to_both(&schema, &change, &mut plain, &mut patched);
            assert_eq!((expected, got), (Ok(()), Ok(())), "{change:?}");
        }
        // The deleted row freed exactly enough space for one of the same size.
        for (bytes, fits) in [(99, true), (1, false)] {
            let change = Change::Insert(row(100 + bytes as i64, "n".repeat(bytes)));
            let (expected, got) = apply_to_both(&schema, &change, &mut plain, &mut patched);
            assert_eq!((expected.is_ok(), got.is_ok()), (fits, fits), "{change:?}");
        }
    }
}
