//! `scan_page` must agree with `materialise` on content and errors, whether it returns a sealed, patched or plain page.

use crate::common::{ORIGIN, Rng, Writer, batch, config, new_node, roots, state};

use aurora_page::{Lsn, PageId, Value, canonical, encode_row};
use aurora_redo::{History, Op, Record, RowsRef};
use aurora_store::{MemDisk, NodeStore, ScanPage};
use proptest::prelude::*;

/// A random change to a leaf of about thirty rows.
fn change(writer: &mut Writer, page: u64, rng: &mut Rng) -> Record {
    let rows = writer.rows.get(&page).copied().unwrap_or(0);
    let row = |id: u64| {
        let text = Value::Text(format!("came at {id}"));
        let values = [Value::Int(id as i64), Value::Int(-1), text];
        encode_row(&writer.schema, &values)
    };
    let (rank, next) = (rng.below(u64::from(rows.max(1))) as u16, writer.next);
    match rng.below(100) {
        0..8 if rows > 5 => {
            writer.rows.insert(page, rows - 1);
            writer.record(page, &Op::LeafDelete { rank })
        }
        8..10 if rows > 20 => {
            writer.rows.insert(page, rows - 5);
            writer.record(page, &Op::LeafTruncate { rank: rows - 5 })
        }
        10..16 if (1..30).contains(&rows) => {
            writer.rows.insert(page, rows + 2);
            let list = RowsRef::encode([row(next), row(next + 1)]);
            let rows = RowsRef::parse(&list).expect("a list");
            writer.record(page, &Op::LeafAppend { rows })
        }
        16..24 if (1..30).contains(&rows) => {
            writer.rows.insert(page, rows + 1);
            let row = row(next);
            writer.record(page, &Op::LeafInsert { rank, row: &row })
        }
        _ => writer.some(page, rng),
    }
}

/// Asserts that `scan_page` agrees with `materialise`. Returns the form: 0 for sealed, 1 for patched, 2 for plain.
fn compare(node: &NodeStore, page: u64, at: u64) -> usize {
    let history = History::new(ORIGIN);
    let (page, at) = (PageId(page), Lsn(at));
    let expected = node.materialise(page, at, &history).expect("materialised");
    let scanned = node.scan_page(page, at, &history).expect("scanned");
    assert_eq!(scanned.lsn(), expected.lsn(), "{page} at {at}");
    let (form, found) = match scanned {
        ScanPage::Sealed { leaf, .. } => (0, leaf.unseal().expect("unsealed")),
        ScanPage::Patched(leaf) => (1, leaf.unseal().expect("unsealed")),
        ScanPage::Plain(page) => (2, page),
    };
    assert!(canonical(&found) == canonical(&expected), "{page} at {at}");
    form
}

/// Runs a random workload with flushes and compaction, comparing pages along the way. Returns the count of each form.
fn live(seed: u64) -> [usize; 3] {
    let mut rng = Rng(seed);
    let (node, mut writer) = (new_node(&MemDisk::new(), config()), Writer::new());
    let mut forms = [0; 3];
    for step in 1..=1200 {
        let record = change(&mut writer, rng.below(3), &mut rng);
        node.ingest(batch(vec![record]));
        if step % 60 == 0 {
            node.flush(&[state(1, step)]).expect("flushed");
            node.compact(1 << 20, &roots(step, 0)).expect("compacted");
        }
        if rng.below(4) == 0 {
            let at = step - rng.below(step.min(80));
            forms[compare(&node, rng.below(3), at)] += 1;
        }
    }
    forms
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn scans_get_the_page_as_it_is(seed in any::<u64>()) {
        live(seed);
    }
}

/// The random workload covers every page form. Uses fixed seeds, because a rare seed yields few patched pages.
#[test]
fn pages_come_in_every_form() {
    let lives = (1..=8).map(live);
    let all = lives.fold([0; 3], |all: [usize; 3], life| {
        [all[0] + life[0], all[1] + life[1], all[2] + life[2]]
    });
    assert!(all.iter().all(|pages| *pages > 48), "{all:?}");
}

/// Adds an invalid record after a sealed image: one with a wrong back link, or one for a row that does not exist.
#[test]
fn a_record_that_does_not_fit_is_the_same_error() {
    for is_gap in [true, false] {
        let (node, mut writer, mut rng) =
            (new_node(&MemDisk::new(), config()), Writer::new(), Rng(6));
        let mut patched = false;
        for step in 1..=2000 {
            let record = writer.some(0, &mut rng);
            node.ingest(batch(vec![record]));
            if step % 100 == 0 {
                node.flush(&[state(1, step)]).expect("flushed");
                node.compact(1 << 20, &roots(step, 0)).expect("compacted");
            }
            patched = step > 200 && compare(&node, 0, step) == 1;
            if patched {
                break;
            }
        }
        assert!(patched, "an image with few records after it");
        let rows = writer.rows[&0];
        let good = writer.update(0, if is_gap { 0 } else { rows }, 1);
        let record = match is_gap {
            true => Record {
                prev_page: Lsn(good.prev_page.0 - 1),
                ..good
            },
            false => good,
        };
        let (at, history) = (record.lsn, History::new(ORIGIN));
        node.ingest(batch(vec![record]));
        let expected = node.materialise(PageId(0), at, &history).unwrap_err();
        let got = node.scan_page(PageId(0), at, &history).unwrap_err();
        assert_eq!(got.to_string(), expected.to_string());
    }
}
