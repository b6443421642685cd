//! Generates random MTRs that are valid for the pages as the writer sees them.

use std::collections::BTreeMap;

use aurora_page::{Lsn, PageId};
use aurora_redo::{Mtr, Prev};

use crate::check::model::{Change, Content, NOTE_BYTES_MAX, Row, Table};
use crate::env::rng::Rng;

/// The writer's latest version of every page, durable or not.
pub type LatestPages = BTreeMap<PageId, (Lsn, Content)>;

/// An MTR that has no LSNs yet, and its effects.
#[derive(Debug)]
pub struct Draft {
    /// The encoded MTR, for the writer to append.
    pub mtr: Mtr,
    /// The same changes in the model's representation, one per record.
    pub changes: Vec<(PageId, Change)>,
    /// The content of each changed page after the MTR.
    pub after: BTreeMap<PageId, Content>,
}

/// Generates a random MTR that changes pages with ids below `pages`.
pub fn draft(
    rng: &mut Rng,
    table: &Table,
    latest_pages: &LatestPages,
    pages: u64,
    time_us: i64,
) -> Draft {
    let mut draft = Draft {
        mtr: Mtr::new(time_us),
        changes: Vec::new(),
        after: BTreeMap::new(),
    };
    let mut last: BTreeMap<PageId, u32> = BTreeMap::new();
    // Most MTRs have one record, like a one-row commit. The others have several, like a page split.
    let records = if rng.chance(600) {
        1
    } else {
        rng.between(2, 8)
    };
    for _ in 0..records {
        let page = PageId(hot_or_cold(rng, pages));
        let (lsn, numbered) = latest_pages.get(&page).cloned().unwrap_or_default();
        let content = draft.after.entry(page).or_insert(numbered);
        let change = draw(rng, table, content);
        let prev = match last.get(&page) {
            _ if change.initializes_page() => Prev::Lsn(Lsn::NONE),
            Some(index) => Prev::InMtr(*index),
            None => Prev::Lsn(lsn),
        };
        change.apply(content);
        last.insert(page, draft.mtr.push(page, prev, table.op(&change)));
        draft.changes.push((page, change));
    }
    draft
}

/// Picks a page id, favouring the first three pages so that their record chains grow long.
fn hot_or_cold(rng: &mut Rng, pages: u64) -> u64 {
    if rng.chance(500) {
        rng.below(pages.min(3))
    } else {
        rng.below(pages)
    }
}

fn draw(rng: &mut Rng, table: &Table, content: &Content) -> Change {
    match content {
        Content::Free if rng.chance(250) => Change::FormatOverflow(chunk(rng)),
        Content::Free => Change::FormatLeaf,
        Content::Overflow(_) if rng.chance(500) => Change::Free,
        Content::Overflow(_) => Change::FormatOverflow(chunk(rng)),
        Content::Leaf(rows) => draw_leaf(rng, table, rows),
        Content::Replayed(_) => Change::Free,
    }
}

fn draw_leaf(rng: &mut Rng, table: &Table, rows: &[Row]) -> Change {
    if rng.chance(4) {
        return Change::Free;
    }
    let room = table.rows_max - rows.len();
    let dice = rng.below(100);
    if rows.is_empty() || (dice < 40 && room > 0) {
        if dice.is_multiple_of(8) && room >= 4 {
            let above = rows.last().map_or(0, |row| row.key);
            let rows = (1..=4).map(|n| Row {
                key: above + n,
                number: n,
                note: note(rng),
            });
            return Change::Append(rows.collect());
        }
        let key = rng.below(1 << 40) as i64;
        let rank = rows.partition_point(|row| row.key < key);
        if rows.get(rank).is_some_and(|row| row.key == key) {
            return Change::SetNumber(rank, rng.bits() as i64);
        }
        return Change::Insert(
            rank,
            Row {
                key,
                number: rng.bits() as i64,
                note: note(rng),
            },
        );
    }
    let rank = rng.index(rows.len());
    match dice {
        ..75 => Change::SetNumber(rank, rng.bits() as i64),
        75..85 => Change::SetNote(rank, note(rng)),
        85..97 => Change::Delete(rank),
        _ => Change::Truncate(rank),
    }
}

fn note(rng: &mut Rng) -> Option<String> {
    let len = rng.index(NOTE_BYTES_MAX + 1);
    (!rng.chance(200)).then(|| {
        (0..len)
            .map(|_| char::from(b'a' + rng.below(26) as u8))
            .collect()
    })
}

fn chunk(rng: &mut Rng) -> Vec<u8> {
    (0..rng.between(1, 60)).map(|_| rng.bits() as u8).collect()
}
