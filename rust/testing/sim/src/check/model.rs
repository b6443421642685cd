//! The reference model: every MTR that was assigned LSNs, and the resulting rows.
//!
//! The model shares no code with pages and `apply`: a leaf is a `Vec` of rows, a change edits it. What storage
//! materialises is compared with it row by row.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

use aurora_page::{
    Column, DataType, LeafRef, Lsn, ObjectId, OverflowView, Page, PageId, PageKind, Schema, Value,
    VolumeId, encode_changes, encode_row, leaf_capacity, leaf_layout,
};
use aurora_redo::{BlobId, History, Op, Record, RowsRef, apply, apply_op};
use bytes::Bytes;

/// A row of the model's only table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The key.
    pub key: i64,
    /// A number that updates change.
    pub number: i64,
    /// A nullable string.
    pub note: Option<String>,
}

/// The content of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Content {
    /// An unused page.
    #[default]
    Free,
    /// Rows in key order.
    Leaf(Vec<Row>),
    /// A chunk of a large value.
    Overflow(Vec<u8>),
    /// The result of replaying an engine's records.
    Replayed(Box<Page>),
}

/// A change of a page, as the model understands it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Initialises a leaf.
    FormatLeaf,
    /// Initialises an overflow page.
    FormatOverflow(Vec<u8>),
    /// Inserts a row at this position.
    Insert(usize, Row),
    /// A row's number changes.
    SetNumber(usize, i64),
    /// A row's text changes.
    SetNote(usize, Option<String>),
    /// Deletes the row at this position.
    Delete(usize),
    /// Deletes all rows from this position on.
    Truncate(usize),
    /// Appends rows.
    Append(Vec<Row>),
    /// Frees the page.
    Free,
    /// Replaces the page with one that is stored in a blob. The fields are that page's rows, the blob's id and the
    /// page's index in the blob.
    Refer(Vec<Row>, BlobId, u32),
    /// A log record from a database engine, and the page size. The model checks only that every copy applies the
    /// record. The client workloads check that the resulting data is correct.
    Logged(Box<Record>, usize),
    /// An engine's blob reference, and the page that it refers to.
    Loaded(Box<Record>, Box<Page>),
}

impl Change {
    /// Whether the change initialises the page, regardless of earlier content.
    pub fn initializes_page(&self) -> bool {
        match self {
            Change::Logged(record, _) | Change::Loaded(record, _) => record.initializes_page(),
            Change::FormatLeaf | Change::FormatOverflow(_) | Change::Refer(..) => true,
            _ => false,
        }
    }

    /// The blob that the change refers to.
    fn blob(&self) -> Option<BlobId> {
        match self {
            Change::Loaded(record, _) => Some(aurora_node::reference(record)?.0),
            Change::Refer(_, blob, _) => Some(*blob),
            _ => None,
        }
    }

    /// Applies the change to the model. Panics if it does not fit the page, which is a bug in the workload.
    pub fn apply(&self, content: &mut Content) {
        match (self, content) {
            (Change::FormatLeaf, content) => *content = Content::Leaf(Vec::new()),
            (Change::FormatOverflow(bytes), content) => *content = Content::Overflow(bytes.clone()),
            (Change::Refer(rows, ..), content) => *content = Content::Leaf(rows.clone()),
            (Change::Free, content) => *content = Content::Free,
            (Change::Loaded(record, loaded), content) => {
                let mut page = loaded.clone();
                page.stamp(record.origin, record.lsn);
                *content = Content::Replayed(page);
            }
            (Change::Logged(record, page_bytes), content) => {
                if !matches!(content, Content::Replayed(_)) {
                    *content = Content::Replayed(Box::new(Page::empty(record.page, *page_bytes)));
                }
                if let Content::Replayed(page) = content
                    && apply(page, record).is_err()
                {
                    // The record cannot be applied to this page. Another check reports that when the record gets its
                    // LSN. Here, just give the page an LSN that no copy can match.
                    page.stamp(record.origin, Lsn::MAX);
                }
            }
            (Change::Insert(rank, row), Content::Leaf(rows)) => rows.insert(*rank, row.clone()),
            (Change::SetNumber(rank, number), Content::Leaf(rows)) => rows[*rank].number = *number,
            (Change::SetNote(rank, note), Content::Leaf(rows)) => rows[*rank].note.clone_from(note),
            (Change::Delete(rank), Content::Leaf(rows)) => drop(rows.remove(*rank)),
            (Change::Truncate(rank), Content::Leaf(rows)) => rows.truncate(*rank),
            (Change::Append(more), Content::Leaf(rows)) => rows.extend(more.iter().cloned()),
            (change, content) => panic!("the workload makes no sense: {change:?} of {content:?}"),
        }
    }
}

/// The table's schema, and the encoder of its changes as log records.
#[derive(Debug)]
pub struct Table {
    schema: Schema,
    layout: Vec<u8>,
    /// The number of maximum-size rows that fit in a leaf.
    pub rows_max: usize,
}

/// The maximum length of a row's `note`, which ensures that `rows_max` rows fit in a leaf.
pub const NOTE_BYTES_MAX: usize = 24;

impl Table {
    /// Creates the table's schema and leaf layout for a page size.
    pub fn new(page_bytes: usize) -> Table {
        let columns = vec![
            Column::new(0, "key", DataType::Int64, false),
            Column::new(1, "number", DataType::Int64, false),
            Column::new(2, "note", DataType::Text, true),
        ];
        let schema = Schema::keyed_by_first(1, columns).expect("a valid schema");
        let capacity = leaf_capacity(&schema, page_bytes, NOTE_BYTES_MAX).expect("rows fit");
        let layout = leaf_layout(&schema, capacity);
        Table {
            schema,
            layout,
            rows_max: usize::from(capacity),
        }
    }

    /// Encodes a change as the operation of a log record.
    pub fn op(&self, change: &Change) -> Bytes {
        let object = ObjectId(1);
        let rank16 = |rank: &usize| *rank as u16;
        match change {
            Change::FormatLeaf => Op::FormatLeaf {
                object,
                schema_version: 1,
                layout: &self.layout,
            }
            .encode(),
            Change::FormatOverflow(bytes) => Op::FormatOverflow {
                object,
                next: PageId(0),
                bytes,
            }
            .encode(),
            Change::Insert(rank, row) => Op::LeafInsert {
                rank: rank16(rank),
                row: &self.row(row),
            }
            .encode(),
            Change::SetNumber(rank, n) => self.update(*rank, 1, Value::Int(*n)),
            Change::SetNote(rank, note) => self.update(*rank, 2, text(note)),
            Change::Delete(rank) => Op::LeafDelete { rank: rank16(rank) }.encode(),
            Change::Truncate(rank) => Op::LeafTruncate { rank: rank16(rank) }.encode(),
            Change::Append(rows) => {
                let list = RowsRef::encode(rows.iter().map(|row| self.row(row)));
                Op::LeafAppend {
                    rows: RowsRef::parse(&list).expect("own bytes"),
                }
                .encode()
            }
            Change::Refer(_, blob, index) => Op::Reference {
                object,
                blob: *blob,
                index: *index,
            }
            .encode(),
            Change::Free => Op::Free.encode(),
            Change::Logged(record, _) | Change::Loaded(record, _) => record.op.clone(),
        }
    }

    /// Builds a leaf page that contains these rows.
    pub fn leaf(&self, id: PageId, page_bytes: usize, rows: &[Row]) -> Page {
        let mut page = Page::empty(id, page_bytes);
        for change in [Change::FormatLeaf, Change::Append(rows.to_vec())] {
            let op = self.op(&change);
            let op = Op::parse(&op).expect("own bytes");
            apply_op(&mut page, &op).expect("the rows fit");
        }
        page
    }

    fn update(&self, rank: usize, column: u16, value: Value) -> Bytes {
        let changes = encode_changes(&self.schema, &[(column, value)]);
        Op::LeafUpdate {
            rank: rank as u16,
            changes: &changes,
        }
        .encode()
    }

    fn row(&self, row: &Row) -> Vec<u8> {
        encode_row(
            &self.schema,
            &[Value::Int(row.key), Value::Int(row.number), text(&row.note)],
        )
    }
}

fn text(note: &Option<String>) -> Value {
    note.clone().map_or(Value::Null, Value::Text)
}

/// Decodes a materialised page into the model's representation.
pub fn read(page: &Page) -> Result<Content, String> {
    match page.kind() {
        PageKind::Free => Ok(Content::Free),
        PageKind::Leaf => {
            let leaf = LeafRef::new(page).map_err(|e| e.to_string())?;
            leaf.verify().map_err(|e| e.to_string())?;
            (0..leaf.len())
                .map(|rank| read_row(leaf.row(rank)))
                .collect::<Result<_, _>>()
                .map(Content::Leaf)
        }
        PageKind::Overflow => {
            let view = OverflowView::new(page).map_err(|e| e.to_string())?;
            Ok(Content::Overflow(view.chunk().to_vec()))
        }
        other => Err(format!("a page of kind {other}, which nobody writes here")),
    }
}

fn read_row(values: Vec<Value>) -> Result<Row, String> {
    let (key, number, note) = match <[Value; 3]>::try_from(values) {
        Ok([Value::Int(key), Value::Int(number), Value::Null]) => (key, number, None),
        Ok([Value::Int(key), Value::Int(number), Value::Text(note)]) => (key, number, Some(note)),
        other => return Err(format!("not a row of the table: {other:?}")),
    };
    Ok(Row { key, number, note })
}

/// An MTR that was assigned LSNs.
#[derive(Clone, Debug)]
pub struct ModelMtr {
    /// The volume that assigned the LSNs.
    pub origin: VolumeId,
    /// LSN of its first record.
    pub base: Lsn,
    /// LSN of its last record.
    pub last: Lsn,
    /// Commit time.
    pub time_us: i64,
    /// Epoch of the writer.
    pub epoch: u64,
    /// Was its commit acknowledged to the client?
    pub acknowledged: bool,
}

/// The number of changes to a page between two cached versions of it.
const CHECKPOINT_CHANGES: usize = 16;

/// Cached versions of a page on one timeline, so that a check need not replay all of its changes.
#[derive(Debug, Default)]
struct Checkpoints {
    history: History,
    versions: BTreeMap<Lsn, Content>,
}

/// Every MTR that was ever assigned LSNs, on any timeline.
#[derive(Debug, Default)]
pub struct Model {
    /// The MTRs, keyed by the LSN of their last record. The key is unique, because the model covers one volume and no
    /// LSN is assigned twice [3].
    mtrs: BTreeMap<Lsn, ModelMtr>,
    changes: BTreeMap<PageId, BTreeMap<Lsn, (VolumeId, Change)>>,
    references: BTreeMap<(PageId, Lsn), BlobId>,
    checkpoints: RefCell<BTreeMap<PageId, Checkpoints>>,
}

impl Model {
    /// Records an MTR. Fails if one of its LSNs was assigned before.
    pub fn record_mtr(
        &mut self,
        mtr: ModelMtr,
        changes: &[(PageId, Change)],
    ) -> Result<(), String> {
        if let Some((_, later)) = self.mtrs.range(mtr.base..).next()
            && later.base <= mtr.last
        {
            return Err(format!(
                "[3] LSNs {}..{} are given again: {later:?}",
                mtr.base, mtr.last
            ));
        }
        for (index, (page, change)) in changes.iter().enumerate() {
            let entries = self.changes.entry(*page).or_default();
            let lsn = mtr.base.offset(index as u64);
            entries.insert(lsn, (mtr.origin, change.clone()));
            if let Some(blob) = change.blob() {
                self.references.insert((*page, lsn), blob);
            }
            // A superseded writer may still assign LSNs below its successor's, which invalidates later checkpoints.
            if let Some(checkpoints) = self.checkpoints.get_mut().get_mut(page) {
                while let Some(stale) = checkpoints
                    .versions
                    .last_entry()
                    .filter(|it| *it.key() >= lsn)
                {
                    stale.remove();
                }
            }
        }
        self.mtrs.insert(mtr.last, mtr);
        Ok(())
    }

    /// The LSN of the page's newest change on `history` below `below`. The bound excludes changes by later writers.
    pub fn newest_change(&self, page: PageId, below: Lsn, history: &History) -> Lsn {
        let changes = self.changes.get(&page).into_iter();
        let changes = changes.flat_map(|changes| changes.range(..below)).rev();
        let mut counted = changes.filter(|(lsn, (origin, _))| history.contains(*origin, **lsn));
        counted.next().map_or(Lsn::NONE, |(lsn, _)| *lsn)
    }

    /// Returns the commit time of the newest MTR below an LSN, if that MTR belongs to `epoch`.
    pub fn newest_time(&self, epoch: u64, below: Lsn) -> Option<i64> {
        let (_, newest) = self.mtrs.range(..below).next_back()?;
        (newest.epoch == epoch).then_some(newest.time_us)
    }

    /// Marks the MTRs of `epoch` in `(from, vdl]` as acknowledged. Returns how many were newly marked.
    pub fn acknowledge(&mut self, epoch: u64, from: Lsn, vdl: Lsn) -> usize {
        let newly = self
            .mtrs
            .range_mut(from.next()..=vdl)
            .filter(|(_, m)| m.epoch == epoch && !m.acknowledged);
        newly.map(|(_, m)| m.acknowledged = true).count()
    }

    /// Stops requiring durability of MTRs whose timelines have expired.
    pub fn expire_mtrs(&mut self, kept: impl Fn(VolumeId, Lsn) -> bool) {
        let gone = self
            .mtrs
            .values_mut()
            .filter(|mtr| !kept(mtr.origin, mtr.last));
        gone.for_each(|mtr| mtr.acknowledged = false);
    }

    /// All MTRs.
    pub fn mtrs(&self) -> impl Iterator<Item = &ModelMtr> {
        self.mtrs.values()
    }

    /// The MTRs that end in `(after, upto]`.
    pub fn mtrs_between(&self, after: Lsn, upto: Lsn) -> impl Iterator<Item = &ModelMtr> {
        let found = self.mtrs.range((Excluded(after), Included(upto)));
        found.map(|(_, mtr)| mtr)
    }

    /// Pages that were ever written.
    pub fn pages(&self) -> impl Iterator<Item = PageId> + '_ {
        self.changes.keys().copied()
    }

    /// Every blob reference that was ever logged: its LSN, page and blob.
    pub fn references(&self) -> impl Iterator<Item = (Lsn, PageId, BlobId)> + '_ {
        let all = self.references.iter();
        all.map(|((page, lsn), blob)| (*lsn, *page, *blob))
    }

    /// The expected LSN and content of a page at a read point.
    pub fn content(&self, page: PageId, at: Lsn, history: &History) -> (Lsn, Content) {
        let mut out = (Lsn::NONE, Content::Free);
        let Some(changes) = self.changes.get(&page) else {
            return out;
        };
        let mut checkpoints = self.checkpoints.borrow_mut();
        let checkpoints = checkpoints.entry(page).or_default();
        if checkpoints.history != *history {
            checkpoints.history = history.clone();
            checkpoints.versions.clear();
        }
        if let Some((lsn, content)) = checkpoints.versions.range(..=at).next_back() {
            out = (*lsn, content.clone());
        }
        let later = changes.range((Excluded(out.0), Included(at)));
        let later = later.filter(|(lsn, (origin, _))| history.contains(*origin, **lsn));
        for (index, (lsn, (_, change))) in later.enumerate() {
            change.apply(&mut out.1);
            out.0 = *lsn;
            if (index + 1).is_multiple_of(CHECKPOINT_CHANGES) {
                checkpoints.versions.insert(*lsn, out.1.clone());
            }
        }
        out
    }

    /// The LSN of the last change to `pages` at or below `at` on `history`.
    pub fn tail(&self, pages: std::ops::Range<u64>, at: Lsn, history: &History) -> Lsn {
        let groups = self.changes.range(PageId(pages.start)..PageId(pages.end));
        let newest = groups.filter_map(|(_, changes)| {
            changes
                .range(..=at)
                .rev()
                .find(|(lsn, (origin, _))| history.contains(*origin, **lsn))
                .map(|(lsn, _)| *lsn)
        });
        newest.max().unwrap_or(Lsn::NONE)
    }
}
