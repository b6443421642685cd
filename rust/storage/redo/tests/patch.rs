//! Patching a sealed leaf gives the same results and errors as applying the records to the plain page.

use aurora_page::{
    Compression, Lsn, ObjectId, Page, PageError, PageId, SealedRef, Value, VolumeId, canonical,
    encode_changes, leaf_layout, leaf_upgrade, seal_with,
};
use aurora_redo::{BlobId, Op, Record, RedoError, RowsRef, apply, apply_reference, patch_leaf};

use crate::apply::{row, schema};

const PAGE: PageId = PageId(9);
const OBJECT: ObjectId = ObjectId(300);
const BYTES: usize = 4096;

fn record(lsn: u64, prev: u64, op: Op<'_>) -> Record {
    Record {
        lsn: Lsn(lsn),
        origin: VolumeId(7),
        prev_pg: Lsn::NONE,
        prev_page: Lsn(prev),
        page: PAGE,
        cpl: None,
        op: op.encode(),
    }
}

/// A leaf with five rows: at LSN 20, or without an LSN as in a blob.
fn leaf(is_of_blob: bool) -> Page {
    let mut page = Page::empty(PAGE, BYTES);
    let layout = leaf_layout(&schema(), 20);
    let format = Op::FormatLeaf {
        object: OBJECT,
        schema_version: 2,
        layout: &layout,
    };
    let rows = (0..5).map(|id| row(id * 10, "some"));
    let rows = RowsRef::encode(rows);
    let append = Op::LeafAppend {
        rows: RowsRef::parse(&rows).unwrap(),
    };
    if is_of_blob {
        aurora_redo::apply_op(&mut page, &format).unwrap();
        aurora_redo::apply_op(&mut page, &append).unwrap();
    } else {
        apply(&mut page, &record(10, 0, format)).unwrap();
        apply(&mut page, &record(20, 10, append)).unwrap();
    }
    page
}

fn sealed(page: &Page) -> SealedRef<'static> {
    let bytes = seal_with(page, Compression::Lz4);
    SealedRef::new(&bytes, PAGE).unwrap().into_owned()
}

fn applied(mut page: Page, records: &[Record]) -> Result<Page, RedoError> {
    records
        .iter()
        .try_for_each(|record| apply(&mut page, record))?;
    Ok(page)
}

/// One record of each kind that changes rows.
fn changes() -> Vec<Record> {
    let changes = encode_changes(&schema(), &[(1, Value::Text("another".into()))]);
    let (new, more) = (
        row(15, "new"),
        RowsRef::encode([row(90, "y"), row(99, "z")]),
    );
    let ops = [
        Op::LeafUpdate {
            rank: 1,
            changes: &changes,
        },
        Op::LeafInsert { rank: 2, row: &new },
        Op::LeafDelete { rank: 0 },
        Op::LeafTruncate { rank: 4 },
        Op::LeafAppend {
            rows: RowsRef::parse(&more).unwrap(),
        },
    ];
    let ops = (21..).zip(ops);
    ops.map(|(lsn, op)| record(lsn, lsn - 1, op)).collect()
}

#[test]
fn changes_of_rows_make_the_same_page() {
    let page = leaf(false);
    for count in 0..=changes().len() {
        let records = &changes()[..count];
        let patched = patch_leaf(sealed(&page), None, records, BYTES).unwrap();
        let expected = applied(page.clone(), records).unwrap();
        assert_eq!(patched.header().lsn, expected.lsn());
        assert!(canonical(&patched.unseal().unwrap()) == canonical(&expected));
    }
}

#[test]
fn a_blob_page_is_patched_after_its_reference() {
    let reference = |object| {
        let (blob, index) = (BlobId(4), 3);
        let op = Op::Reference {
            object,
            blob,
            index,
        };
        record(20, 0, op)
    };
    let (page, start) = (leaf(true), reference(OBJECT));
    let patched = patch_leaf(sealed(&page), Some(&start), &changes(), BYTES).unwrap();
    let begun = apply_reference(&start, page.clone(), BYTES).unwrap();
    let expected = applied(begun, &changes()).unwrap();
    assert!(canonical(&patched.unseal().unwrap()) == canonical(&expected));

    for (start, content) in [
        (reference(ObjectId(301)), page.clone()),
        (start.clone(), leaf(false)),
        (changes().remove(0), page.clone()),
    ] {
        let expected = apply_reference(&start, content.clone(), BYTES).unwrap_err();
        let got = patch_leaf(sealed(&content), Some(&start), &[], BYTES).unwrap_err();
        assert_eq!(got, expected);
    }
    assert!(patch_leaf(sealed(&page), Some(&start), &[], 2 * BYTES).is_err());
}

#[test]
fn records_that_do_not_fit_are_refused() {
    let page = leaf(false);
    let good = changes();
    let other_page = Record {
        page: PageId(8),
        ..good[0].clone()
    };
    let beyond = record(21, 20, Op::LeafDelete { rank: 5 });
    let key = encode_changes(&schema(), &[(0, Value::Int(3))]);
    let changes_key = Op::LeafUpdate {
        rank: 1,
        changes: &key,
    };
    let cut = row(3, "cut");
    let no_row = Op::LeafInsert {
        rank: 0,
        row: &cut[..cut.len() - 1],
    };
    for wrong in [
        vec![good[1].clone()],
        vec![good[0].clone(), good[0].clone()],
        vec![good[0].clone(), good[2].clone()],
        vec![other_page],
        vec![record(21, 20, changes_key)],
        vec![record(21, 20, no_row)],
    ] {
        let expected = applied(page.clone(), &wrong).unwrap_err();
        let got = patch_leaf(sealed(&page), None, &wrong, BYTES).unwrap_err();
        assert_eq!(got, expected);
    }
    assert!(matches!(
        patch_leaf(sealed(&page), None, &[beyond], BYTES),
        Err(RedoError::Page(PageError::OutOfRange { .. }))
    ));
    // Ops that change more than rows require the plain page.
    let content = leaf_upgrade(&schema(), 20);
    for op in [Op::LeafUpgrade { content: &content }, Op::Free] {
        assert!(!Op::encoded_changes_only_rows(&op.encode()));
        let error = patch_leaf(sealed(&page), None, &[record(21, 20, op)], BYTES).unwrap_err();
        assert!(matches!(error, RedoError::Unknown { .. }), "{error}");
    }
    assert!(
        good.iter()
            .all(|good| Op::encoded_changes_only_rows(&good.op))
    );
}

fn combined(parts: &[Record]) -> Record {
    let list = RowsRef::encode(parts.iter().map(|part| &part.op));
    let ops = RowsRef::parse(&list).unwrap();
    record(21, 20, Op::LeafChanges { ops })
}

#[test]
fn a_combined_record_does_what_its_parts_do() {
    let (page, one) = (leaf(false), [combined(&changes())]);
    let mut expected = applied(page.clone(), &changes()).unwrap();
    expected.stamp(VolumeId(7), Lsn(20));
    expected.stamp(VolumeId(7), Lsn(21));
    let patched = patch_leaf(sealed(&page), None, &one, BYTES).unwrap();
    assert!(canonical(&patched.unseal().unwrap()) == canonical(&expected));
    assert!(canonical(&applied(page, &one).unwrap()) == canonical(&expected));
    assert!(Op::encoded_changes_only_rows(&one[0].op));
    assert_eq!(Record::count_ops(&one), changes().len());
}

#[test]
fn a_combined_record_with_a_bad_part_changes_nothing() {
    let beyond = record(0, 0, Op::LeafDelete { rank: 99 });
    for bad in [beyond, record(0, 0, Op::Free), combined(&[])] {
        let (mut page, one) = (leaf(false), combined(&[changes().remove(0), bad]));
        assert!(apply(&mut page, &one).is_err());
        assert!(canonical(&page) == canonical(&leaf(false)));
        assert!(patch_leaf(sealed(&page), None, &[one], BYTES).is_err());
    }
}
