//! Applies redo records to pages. The writer's cache, replicas, storage nodes and restore all use this code [5].
//!
//! ```text
//!   record --- for another page? ------ yes --> WrongPage
//!     |
//!     +------- initializes the page? -- yes --> prev_page must be NONE; the old content is discarded
//!     |             no
//!     +------- prev_page == page LSN? -- no --> WrongPrev: a record is missing or repeated
//!     |             yes
//!   apply_op, stamp(origin, lsn)
//! ```

use aurora_page::{
    ExtentEntry, ExtentMut, ExtentState, InnerMut, LeafMut, Lsn, ObjectId, Page, PageError, PageId,
    PageKind, PatchedLeaf, RowChange, RunEdits, SealedRef, format_extent_map, format_inner,
    format_leaf, format_overflow, upgrade_leaf,
};

use crate::{Op, Record, RedoError};

/// Applies `op` without checking or advancing the page's LSN. An initializing op clears that LSN. [`Op::Reference`]
/// fails with [`RedoError::NeedsBlob`]. A failed op leaves the page unchanged.
pub fn apply_op(page: &mut Page, op: &Op<'_>) -> Result<(), RedoError> {
    match *op {
        Op::FormatLeaf {
            object,
            schema_version,
            layout,
        } => apply_format_leaf(page, object, schema_version, layout)?,
        Op::FormatInner {
            object,
            level,
            leftmost,
        } => format_inner(page, object, level, leftmost),
        Op::FormatOverflow {
            object,
            next,
            bytes,
        } => format_overflow(page, object, next, bytes)?,
        Op::FormatExtentMap {
            first_extent,
            count,
        } => format_extent_map(page, first_extent, count)?,
        Op::Reference { blob, index, .. } => return Err(RedoError::NeedsBlob { blob, index }),
        Op::LeafInsert { rank, row } => LeafMut::new(page)?.insert(rank.into(), row)?,
        Op::LeafUpdate { rank, changes } => LeafMut::new(page)?.update(rank.into(), changes)?,
        Op::LeafDelete { rank } => LeafMut::new(page)?.delete(rank.into())?,
        Op::LeafTruncate { rank } => LeafMut::new(page)?.truncate(rank.into())?,
        Op::LeafAppend { rows } => LeafMut::new(page)?.append_rows(rows.iter())?,
        Op::LeafUpgrade { content } => upgrade_leaf(page, content)?,
        Op::LeafChanges { .. } => {
            // Apply the ops to a copy, so that the page stays unchanged if one of them fails.
            let mut changed = page.clone();
            apply_op_in_place(&mut changed, op)?;
            *page = changed;
        }
        Op::InnerInsert { pos, key, child } => {
            InnerMut::new(page)?.insert(pos.into(), key, child)?
        }
        Op::InnerRemove { pos } => InnerMut::new(page)?.remove(pos.into())?,
        Op::InnerTruncate { pos } => InnerMut::new(page)?.truncate(pos.into())?,
        Op::InnerAppend { entries } => InnerMut::new(page)?.append(entries.iter())?,
        Op::InnerSetChild { pos, child } => InnerMut::new(page)?.set_child(pos.into(), child)?,
        Op::ExtentSet {
            first,
            count,
            owner,
            load,
            state,
        } => {
            let entry = ExtentEntry {
                owner,
                load,
                state,
                used: 0,
            };
            set_extents(page, first, count, entry)?;
        }
        Op::ExtentUse { extent, bit } => ExtentMut::new(page)?.mark_used(extent as usize, bit)?,
        Op::ExtentRelease { extent, bit } => {
            ExtentMut::new(page)?.mark_free(extent as usize, bit)?
        }
        Op::Free => page.reset(PageKind::Free, ObjectId(0), 0),
    }
    Ok(())
}

/// Applies `record` to `page`, and sets the page's LSN and origin to the record's. Fails unless the record directly
/// follows the page's newest change [5].
pub fn apply(page: &mut Page, record: &Record) -> Result<(), RedoError> {
    apply_with(page, record, apply_op)
}

/// As [`apply`], but never copies the page. After a failure, the caller must discard the page.
pub fn apply_in_place(page: &mut Page, record: &Record) -> Result<(), RedoError> {
    apply_with(page, record, apply_op_in_place)
}

/// As [`apply_op`], but never copies the page. After a failure, the caller must discard the page.
#[inline]
pub fn apply_op_in_place(page: &mut Page, op: &Op<'_>) -> Result<(), RedoError> {
    match op {
        Op::LeafChanges { ops } => ops
            .iter()
            .try_for_each(|op| apply_op(page, &Op::parse(op)?)),
        _ => apply_op(page, op),
    }
}

#[inline]
fn apply_with(
    page: &mut Page,
    record: &Record,
    change: impl Fn(&mut Page, &Op<'_>) -> Result<(), RedoError>,
) -> Result<(), RedoError> {
    let op = Op::parse(&record.op)?;
    check_follows_page((page.id(), page.lsn()), record, op.initializes_page())?;
    let before = page.lsn();
    change(page, &op)?;
    if matches!(op, Op::Free) {
        // Freeing clears the header. Restore the old LSN, so that the final `stamp` call saves it in the header as the
        // page's previous LSN.
        page.stamp(record.origin, before);
    }
    page.stamp(record.origin, record.lsn);
    Ok(())
}

/// Applies an [`Op::Reference`] record. `content` is the blob's page, which the caller has fetched.
pub fn apply_reference(
    record: &Record,
    mut content: Page,
    page_bytes: usize,
) -> Result<Page, RedoError> {
    let found = CheckedHeader {
        page: content.id(),
        object: content.object(),
        page_bytes: content.bytes().len(),
        lsn: content.lsn(),
    };
    check_reference(record, &found, page_bytes)?;
    content.stamp(record.origin, record.lsn);
    Ok(content)
}

/// Applies row changes to a sealed (compressed, columnar) leaf without decompressing it into a page. If the leaf comes
/// from a blob, `start` is its reference record.
///
/// Records are checked as in [`apply`]. An error only means that this fast path does not apply. The caller should then
/// apply the records to the plain page, which reports any real fault.
pub fn patch_leaf(
    sealed: SealedRef<'static>,
    start: Option<&Record>,
    records: &[Record],
    page_bytes: usize,
) -> Result<PatchedLeaf, RedoError> {
    let header = *sealed.header();
    let found = CheckedHeader {
        page: header.id,
        object: header.object,
        page_bytes: header.page_bytes,
        lsn: header.lsn,
    };
    check_page_bytes(&found, page_bytes)?;
    let mut leaf = PatchedLeaf::new(sealed, Record::count_ops(records))?;
    if let Some(start) = start {
        check_reference(start, &found, page_bytes)?;
        leaf.stamp(start.origin, start.lsn);
    }
    for record in records {
        let op = Op::parse(&record.op)?;
        let page_state = (leaf.header().id, leaf.header().lsn);
        check_follows_page(page_state, record, op.initializes_page())?;
        row_changes(record, op, &mut |change| match change {
            RowChange::Insert(rank, row) => leaf.insert(rank, [row]),
            RowChange::Append(row) => leaf.insert(leaf.len(), [row]),
            RowChange::Update(rank, changes) => leaf.update(rank, changes),
            RowChange::Delete(rank) => leaf.delete(rank),
            RowChange::Truncate(rank) => leaf.truncate(rank),
        })?;
        leaf.stamp(record.origin, record.lsn);
    }
    Ok(leaf)
}

/// Adds the row changes of `records` to one leaf of a column run (adjacent leaves stored column by column). The caller
/// has checked the records' back links.
pub fn edit_run<'a>(
    edits: &mut RunEdits<'a>,
    leaf: usize,
    records: &'a [Record],
) -> Result<(), RedoError> {
    records.iter().try_for_each(|record| {
        let op = Op::parse(&record.op)?;
        row_changes(record, op, &mut |change| edits.add(leaf, change))
    })
}

/// Passes the changes of a record's op to `take`. Fails for an op that does more than change a leaf's rows.
fn row_changes<'a>(
    record: &Record,
    op: Op<'a>,
    take: &mut impl FnMut(RowChange<'a>) -> Result<(), PageError>,
) -> Result<(), RedoError> {
    Ok(match op {
        Op::LeafInsert { rank, row } => take(RowChange::Insert(rank.into(), row)),
        Op::LeafUpdate { rank, changes } => take(RowChange::Update(rank.into(), changes)),
        Op::LeafDelete { rank } => take(RowChange::Delete(rank.into())),
        Op::LeafTruncate { rank } => take(RowChange::Truncate(rank.into())),
        Op::LeafAppend { rows } => rows.iter().map(RowChange::Append).try_for_each(take),
        Op::LeafChanges { ops } => {
            return (ops.iter()).try_for_each(|op| row_changes(record, Op::parse(op)?, take));
        }
        _ => {
            return Err(RedoError::Unknown {
                what: "change of a leaf's rows",
                field: "tag",
                expected: "16-20 or 22",
                got: record.op[0].into(),
            });
        }
    }?)
}

fn check_follows_page(
    (page, page_lsn): (PageId, Lsn),
    record: &Record,
    initializes_page: bool,
) -> Result<(), RedoError> {
    let lsn = record.lsn;
    if page != record.page {
        return Err(RedoError::WrongPage {
            lsn,
            expected: record.page,
            got: page,
        });
    }
    if initializes_page {
        return match record.prev_page {
            Lsn::NONE => Ok(()),
            got => Err(RedoError::InitHasBackLink { page, lsn, got }),
        };
    }
    if page_lsn != record.prev_page {
        return Err(RedoError::WrongPrev {
            page,
            lsn,
            expected: record.prev_page,
            got: page_lsn,
        });
    }
    Ok(())
}

/// The header fields of a blob's page or a sealed leaf that are validated.
struct CheckedHeader {
    page: PageId,
    object: ObjectId,
    page_bytes: usize,
    lsn: Lsn,
}

impl CheckedHeader {
    fn corrupt(&self, what: &'static str, expected: u64, got: u64) -> RedoError {
        PageError::Corrupt {
            page: self.page,
            what,
            expected,
            got,
        }
        .into()
    }
}

/// Checks a blob's page against the record that refers to it. The page must belong to the table or index that the
/// record names. It must have no LSN, because the blob was written before one was assigned.
fn check_reference(
    record: &Record,
    content: &CheckedHeader,
    page_bytes: usize,
) -> Result<(), RedoError> {
    let op = Op::parse(&record.op)?;
    let Op::Reference { object, .. } = op else {
        let (expected, got) = ("a reference", u64::from(record.op[0]));
        return Err(RedoError::Unknown {
            what: "record with a blob page",
            field: "op",
            expected,
            got,
        });
    };
    check_follows_page((content.page, content.lsn), record, true)?;
    if content.object != object {
        let got = content.object.0;
        return Err(content.corrupt("owner of a blob's page", object.0, got));
    }
    check_page_bytes(content, page_bytes)?;
    if content.lsn != Lsn::NONE {
        return Err(content.corrupt("LSN of a blob's page", Lsn::NONE.0, content.lsn.0));
    }
    Ok(())
}

fn check_page_bytes(content: &CheckedHeader, page_bytes: usize) -> Result<(), RedoError> {
    if content.page_bytes == page_bytes {
        return Ok(());
    }
    let (expected, got) = (page_bytes as u64, content.page_bytes as u64);
    Err(content.corrupt("bytes of a blob's page", expected, got))
}

fn apply_format_leaf(
    page: &mut Page,
    object: ObjectId,
    version: u32,
    layout: &[u8],
) -> Result<(), RedoError> {
    let mut fresh = Page::empty(page.id(), page.bytes().len());
    format_leaf(&mut fresh, object, layout)?;
    if fresh.schema_version() != version {
        let (what, expected, got) = (
            "schema version of a layout",
            version.into(),
            fresh.schema_version().into(),
        );
        return Err(PageError::Corrupt {
            page: page.id(),
            what,
            expected,
            got,
        }
        .into());
    }
    *page = fresh;
    Ok(())
}

/// Sets all of the extents or none: the range is checked before the first change.
fn set_extents(
    page: &mut Page,
    first: u32,
    count: u32,
    entry: ExtentEntry,
) -> Result<(), RedoError> {
    let (id, mut map) = (page.id(), ExtentMut::new(page)?);
    let (first, end) = (first as usize, first as usize + count as usize);
    let len = map.view().len();
    if end > len {
        return Err(PageError::OutOfRange {
            page: id,
            what: "extents",
            max: len,
            got: end,
        }
        .into());
    }
    for index in first..end {
        let before = map.view().get(index)?;
        let keeps_used_pages = before.owner == entry.owner && entry.state != ExtentState::Free;
        let used = if keeps_used_pages { before.used } else { 0 };
        map.set(index, ExtentEntry { used, ..entry })?;
    }
    Ok(())
}
