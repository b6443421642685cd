//! Ops: the page changes that redo records carry. They address rows by rank (index in key order), never by byte offset.
//!
//! ```text
//!   op bytes  tag u8 | small fields as varints | one payload to the end (row, changes, key, layout, bytes, list)
//! ```
//!
//! The payload is last and needs no length, so a one-column update of an `int64` is 13 bytes.

use aurora_page::{ExtentState, ObjectId, PageId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::RedoError;
use crate::list::{EntriesRef, RowsRef};
use crate::varint::{Reader, put_u64};

/// The id of a blob: an immutable file of pages from a load, repack or commit, which copies store outside the log.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct BlobId(pub u128);

impl BlobId {
    /// The id bit that marks a repack: a blob that stores existing pages again, with unchanged rows.
    pub const REPACK: u64 = 1 << 63;
    /// The id bit that marks the blob of a spilled commit: a large commit that writes new versions of existing pages to
    /// a blob, and logs references to them.
    pub const COMMIT: u64 = 1 << 62;

    /// Whether a record that refers to this blob can make a live page's earlier versions obsolete. A bulk load fills
    /// only free pages.
    pub fn replaces_pages(self) -> bool {
        self.0 as u64 & (BlobId::REPACK | BlobId::COMMIT) != 0
    }

    /// Whether this blob comes from a repack, so that a record that refers to it changes only how a page is stored.
    pub fn is_repack(self) -> bool {
        self.0 as u64 & BlobId::REPACK != 0
    }
}

impl std::fmt::Display for BlobId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// A change to one page. A parsed op borrows from its encoded bytes, without copying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op<'a> {
    /// Initializes a leaf. `layout` describes its columns and capacity, so that no catalog is needed.
    FormatLeaf {
        /// The table or index that owns the page.
        object: ObjectId,
        /// The schema version of the rows.
        schema_version: u32,
        /// The encoded description of the leaf, as `leaf_layout` returns it.
        layout: &'a [u8],
    },
    /// Initializes an inner page.
    FormatInner {
        /// The table or index that owns the page.
        object: ObjectId,
        /// Height above the leaves.
        level: u8,
        /// First child.
        leftmost: PageId,
    },
    /// Initializes an overflow page with its whole content.
    FormatOverflow {
        /// The table or index that owns the page.
        object: ObjectId,
        /// Next page of the chain; 0 ends it.
        next: PageId,
        /// This page's part of the value.
        bytes: &'a [u8],
    },
    /// Initializes an extent map: a page that assigns runs of consecutive pages (extents) to tables and indexes.
    FormatExtentMap {
        /// The volume-wide index of the first extent that the map describes.
        first_extent: u64,
        /// The number of extents.
        count: u32,
    },
    /// Initializes the page from page `index` of a blob.
    Reference {
        /// The table or index that owns the page.
        object: ObjectId,
        /// The blob.
        blob: BlobId,
        /// The page's index in the blob.
        index: u32,
    },
    /// Inserts a row at `rank`.
    LeafInsert {
        /// The row's index in key order.
        rank: u16,
        /// Encoded row.
        row: &'a [u8],
    },
    /// Updates non-key columns of a row.
    LeafUpdate {
        /// The row's index in key order.
        rank: u16,
        /// Encoded changes.
        changes: &'a [u8],
    },
    /// Deletes a row.
    LeafDelete {
        /// The row's index in key order.
        rank: u16,
    },
    /// Removes the rows at `rank` and above. Used for the left half of a split.
    LeafTruncate {
        /// The first row to remove.
        rank: u16,
    },
    /// Appends rows after the last one. Used for the right half of a split, and for merges.
    LeafAppend {
        /// The rows to append, in key order.
        rows: RowsRef<'a>,
    },
    /// Converts the leaf's rows to a later schema, which may add, drop or widen columns.
    LeafUpgrade {
        /// From `leaf_upgrade`: the new layout, and the values for added columns.
        content: &'a [u8],
    },
    /// Several changes of a leaf's rows, which a commit has combined into one record.
    LeafChanges {
        /// Encoded ops, in the order in which they apply. Each is one of `LeafInsert` to `LeafAppend`.
        ops: RowsRef<'a>,
    },
    /// Inserts a separator and the child to its right.
    InnerInsert {
        /// The separator's index.
        pos: u16,
        /// Separator.
        key: &'a [u8],
        /// The child to the right of the separator.
        child: PageId,
    },
    /// Removes a separator and the child to its right.
    InnerRemove {
        /// The separator's index.
        pos: u16,
    },
    /// Removes the separators at `pos` and above, each with the child to its right.
    InnerTruncate {
        /// The first separator to remove.
        pos: u16,
    },
    /// Appends separators after the last one.
    InnerAppend {
        /// The separators to append with their children, in key order.
        entries: EntriesRef<'a>,
    },
    /// Replaces a child pointer.
    InnerSetChild {
        /// The child's index. 0 is the leftmost.
        pos: u16,
        /// The new child.
        child: PageId,
    },
    /// Sets the owner, load id and state of a range of extents. An extent keeps its bitmap of used pages unless it
    /// changes owner or is freed.
    ExtentSet {
        /// The index of the first extent in the map page.
        first: u32,
        /// The number of extents.
        count: u32,
        /// The table or index that owns the extents, or 0 for none.
        owner: ObjectId,
        /// The id of the bulk load that reserved the extents.
        load: u32,
        /// New state.
        state: ExtentState,
    },
    /// Marks a page of an extent as used.
    ExtentUse {
        /// Index of the extent in the map page.
        extent: u32,
        /// The page's index in the extent.
        bit: u8,
    },
    /// Marks a page of an extent as free.
    ExtentRelease {
        /// Index of the extent in the map page.
        extent: u32,
        /// The page's index in the extent.
        bit: u8,
    },
    /// Frees the page.
    Free,
}

/// Tags are part of the log format: never reuse a number.
mod tag {
    pub const FORMAT_LEAF: u8 = 1;
    pub const FORMAT_INNER: u8 = 2;
    pub const FORMAT_OVERFLOW: u8 = 3;
    pub const FORMAT_EXTENT_MAP: u8 = 4;
    pub const REFERENCE: u8 = 5;
    pub const LAST_INITIALIZING: u8 = REFERENCE;
    pub const LEAF_INSERT: u8 = 16;
    pub const LEAF_UPDATE: u8 = 17;
    pub const LEAF_DELETE: u8 = 18;
    pub const LEAF_TRUNCATE: u8 = 19;
    pub const LEAF_APPEND: u8 = 20;
    pub const LEAF_UPGRADE: u8 = 21;
    pub const LEAF_CHANGES: u8 = 22;
    pub const INNER_INSERT: u8 = 32;
    pub const INNER_REMOVE: u8 = 33;
    pub const INNER_TRUNCATE: u8 = 34;
    pub const INNER_APPEND: u8 = 35;
    pub const INNER_SET_CHILD: u8 = 36;
    pub const EXTENT_SET: u8 = 48;
    pub const EXTENT_USE: u8 = 49;
    pub const EXTENT_RELEASE: u8 = 50;
    pub const FREE: u8 = 64;
}

/// Precomputed encodings of [`Op::LeafDelete`] for the usual ranks. A large delete has an op for each row and index
/// entry, and several parts of the engine hold each op. Static bytes need no allocation and no reference count.
static LEAF_DELETES: [[u8; 3]; 4096] = {
    let (mut all, mut rank) = ([[0; 3]; 4096], 0);
    while rank < all.len() {
        let more = if rank < 0x80 { 0 } else { 0x80 };
        all[rank] = [tag::LEAF_DELETE, rank as u8 | more, (rank >> 7) as u8];
        rank += 1;
    }
    all
};

/// A buffer for an op's tag and its fields other than the payload. The longest (`Reference`) has 1 + 10 + 5 + 16 bytes.
type FieldBuffer = SmallVec<[u8; 36]>;

impl<'a> Op<'a> {
    /// Whether this op initializes its page. Its record then has no previous LSN, and older content is irrelevant.
    pub fn initializes_page(&self) -> bool {
        self.tag() <= tag::LAST_INITIALIZING
    }

    /// [`Op::initializes_page`] for an encoded op. Reads only the tag.
    #[inline]
    pub fn encoded_initializes_page(bytes: &[u8]) -> bool {
        matches!(
            bytes.first(),
            Some(tag::FORMAT_LEAF..=tag::LAST_INITIALIZING)
        )
    }

    /// Whether an encoded op frees its page. Reads only the tag.
    #[inline]
    pub fn encoded_frees_page(bytes: &[u8]) -> bool {
        bytes.first() == Some(&tag::FREE)
    }

    /// Whether an encoded op changes nothing but a leaf's rows. Reads only the tag.
    #[inline]
    pub fn encoded_changes_only_rows(bytes: &[u8]) -> bool {
        Op::can_combine(bytes) || bytes.first() == Some(&tag::LEAF_CHANGES)
    }

    /// Whether an encoded op may be part of [`Op::LeafChanges`]. Reads only the tag.
    #[inline]
    pub fn can_combine(bytes: &[u8]) -> bool {
        matches!(bytes.first(), Some(tag::LEAF_INSERT..=tag::LEAF_APPEND))
    }

    /// The number of parts in an encoded [`Op::LeafChanges`], or 1 for any other op.
    pub(crate) fn count_in(bytes: &[u8]) -> usize {
        match bytes {
            [tag::LEAF_CHANGES, ops @ ..] => {
                RowsRef::parse(ops).map_or(1, |ops| ops.iter().count())
            }
            _ => 1,
        }
    }

    /// The blob that an encoded op refers to, if any. Other ops are ruled out by their tag, without parsing.
    #[inline]
    pub fn blob_in(bytes: &[u8]) -> Option<BlobId> {
        if bytes.first() != Some(&tag::REFERENCE) {
            return None;
        }
        match Op::parse(bytes) {
            Ok(Op::Reference { blob, .. }) => Some(blob),
            _ => None,
        }
    }

    fn tag(&self) -> u8 {
        match self {
            Op::FormatLeaf { .. } => tag::FORMAT_LEAF,
            Op::FormatInner { .. } => tag::FORMAT_INNER,
            Op::FormatOverflow { .. } => tag::FORMAT_OVERFLOW,
            Op::FormatExtentMap { .. } => tag::FORMAT_EXTENT_MAP,
            Op::Reference { .. } => tag::REFERENCE,
            Op::LeafInsert { .. } => tag::LEAF_INSERT,
            Op::LeafUpdate { .. } => tag::LEAF_UPDATE,
            Op::LeafDelete { .. } => tag::LEAF_DELETE,
            Op::LeafTruncate { .. } => tag::LEAF_TRUNCATE,
            Op::LeafAppend { .. } => tag::LEAF_APPEND,
            Op::LeafUpgrade { .. } => tag::LEAF_UPGRADE,
            Op::LeafChanges { .. } => tag::LEAF_CHANGES,
            Op::InnerInsert { .. } => tag::INNER_INSERT,
            Op::InnerRemove { .. } => tag::INNER_REMOVE,
            Op::InnerTruncate { .. } => tag::INNER_TRUNCATE,
            Op::InnerAppend { .. } => tag::INNER_APPEND,
            Op::InnerSetChild { .. } => tag::INNER_SET_CHILD,
            Op::ExtentSet { .. } => tag::EXTENT_SET,
            Op::ExtentUse { .. } => tag::EXTENT_USE,
            Op::ExtentRelease { .. } => tag::EXTENT_RELEASE,
            Op::Free => tag::FREE,
        }
    }

    fn fields(&self, head: &mut FieldBuffer) {
        let mut put = |value: u64| put_u64(head, value);
        match *self {
            Op::FormatLeaf {
                object,
                schema_version,
                ..
            } => {
                put(object.0);
                put(schema_version.into());
            }
            Op::FormatInner {
                object,
                level,
                leftmost,
            } => {
                put(object.0);
                put(level.into());
                put(leftmost.0);
            }
            Op::FormatOverflow { object, next, .. } => {
                put(object.0);
                put(next.0);
            }
            Op::FormatExtentMap {
                first_extent,
                count,
            } => {
                put(first_extent);
                put(count.into());
            }
            Op::Reference { object, index, .. } => {
                put(object.0);
                put(index.into());
            }
            Op::LeafInsert { rank, .. } | Op::LeafUpdate { rank, .. } => put(rank.into()),
            Op::LeafDelete { rank } | Op::LeafTruncate { rank } => put(rank.into()),
            Op::InnerInsert { pos, child, .. } | Op::InnerSetChild { pos, child } => {
                put(pos.into());
                put(child.0);
            }
            Op::InnerRemove { pos } | Op::InnerTruncate { pos } => put(pos.into()),
            Op::ExtentSet {
                first,
                count,
                owner,
                load,
                state,
            } => {
                put(first.into());
                put(count.into());
                put(owner.0);
                put(load.into());
                put((state as u8).into());
            }
            Op::ExtentUse { extent, bit } | Op::ExtentRelease { extent, bit } => {
                put(extent.into());
                put(bit.into());
            }
            Op::LeafAppend { .. }
            | Op::LeafUpgrade { .. }
            | Op::LeafChanges { .. }
            | Op::InnerAppend { .. }
            | Op::Free => {}
        }
    }

    fn payload(&self) -> &'a [u8] {
        match *self {
            Op::FormatLeaf { layout, .. } => layout,
            Op::FormatOverflow { bytes, .. } => bytes,
            Op::LeafInsert { row, .. } => row,
            Op::LeafUpdate { changes, .. } => changes,
            Op::LeafAppend { rows } => rows.bytes(),
            Op::LeafUpgrade { content } => content,
            Op::LeafChanges { ops } => ops.bytes(),
            Op::InnerInsert { key, .. } => key,
            Op::InnerAppend { entries } => entries.bytes(),
            _ => &[],
        }
    }

    /// Encodes the op, with at most one allocation.
    pub fn encode(&self) -> Bytes {
        if let Op::LeafDelete { rank } = *self
            && let Some(bytes) = LEAF_DELETES.get(usize::from(rank))
        {
            return Bytes::from_static(if rank < 0x80 { &bytes[..2] } else { bytes });
        }
        let mut head = FieldBuffer::new();
        head.push(self.tag());
        self.fields(&mut head);
        if let Op::Reference { blob, .. } = self {
            head.extend_from_slice(&blob.0.to_le_bytes());
        }
        let payload = self.payload();
        let mut out = Vec::with_capacity(head.len() + payload.len());
        out.extend_from_slice(&head);
        out.extend_from_slice(payload);
        Bytes::from(out)
    }

    /// Reads an op. Lists are checked to their end, so walking them later cannot fail; rows, changes and keys are
    /// checked by the page that they are applied to.
    pub fn parse(bytes: &'a [u8]) -> Result<Op<'a>, RedoError> {
        let mut r = Reader::new("op", bytes);
        let op = match r.u8()? {
            tag @ ..=tag::LAST_INITIALIZING => parse_format(tag, &mut r)?,
            tag @ tag::LEAF_INSERT..=tag::LEAF_UPGRADE => parse_leaf(tag, &mut r)?,
            tag::LEAF_CHANGES => parse_leaf_changes(r.rest())?,
            tag @ tag::INNER_INSERT..=tag::INNER_SET_CHILD => parse_inner(tag, &mut r)?,
            tag @ tag::EXTENT_SET..=tag::EXTENT_RELEASE => parse_extent(tag, &mut r)?,
            tag::FREE => Op::Free,
            other => return Err(unknown_tag(other)),
        };
        r.finish()?;
        Ok(op)
    }
}

fn unknown_tag(got: u8) -> RedoError {
    RedoError::Unknown {
        what: "op",
        field: "tag",
        expected: "1-5, 16-22, 32-36, 48-50 or 64",
        got: got.into(),
    }
}

fn parse_format<'a>(tag: u8, r: &mut Reader<'a>) -> Result<Op<'a>, RedoError> {
    if tag == tag::FORMAT_EXTENT_MAP {
        return Ok(Op::FormatExtentMap {
            first_extent: r.u64()?,
            count: r.narrow("extent count")?,
        });
    }
    if tag == 0 {
        return Err(unknown_tag(tag));
    }
    let object = ObjectId(r.u64()?);
    Ok(match tag {
        tag::FORMAT_LEAF => Op::FormatLeaf {
            object,
            schema_version: r.narrow("schema version")?,
            layout: r.rest(),
        },
        tag::FORMAT_INNER => Op::FormatInner {
            object,
            level: r.narrow("level")?,
            leftmost: PageId(r.u64()?),
        },
        tag::FORMAT_OVERFLOW => Op::FormatOverflow {
            object,
            next: PageId(r.u64()?),
            bytes: r.rest(),
        },
        _ => {
            let index = r.narrow("blob index")?;
            let mut id = [0; 16];
            id.copy_from_slice(r.bytes(16)?);
            Op::Reference {
                object,
                index,
                blob: BlobId(u128::from_le_bytes(id)),
            }
        }
    })
}

fn parse_leaf<'a>(tag: u8, r: &mut Reader<'a>) -> Result<Op<'a>, RedoError> {
    if tag == tag::LEAF_APPEND {
        return Ok(Op::LeafAppend {
            rows: RowsRef::parse(r.rest())?,
        });
    }
    if tag == tag::LEAF_UPGRADE {
        return Ok(Op::LeafUpgrade { content: r.rest() });
    }
    let rank = r.narrow("rank")?;
    Ok(match tag {
        tag::LEAF_INSERT => Op::LeafInsert {
            rank,
            row: r.rest(),
        },
        tag::LEAF_UPDATE => Op::LeafUpdate {
            rank,
            changes: r.rest(),
        },
        tag::LEAF_DELETE => Op::LeafDelete { rank },
        _ => Op::LeafTruncate { rank },
    })
}

/// Parses the ops of an [`Op::LeafChanges`]. Accepts only simple row changes, so lists cannot nest and applying one
/// never recurses deeply.
fn parse_leaf_changes(bytes: &[u8]) -> Result<Op<'_>, RedoError> {
    let ops = RowsRef::parse(bytes)?;
    match ops.iter().find(|op| !Op::can_combine(op)) {
        None => Ok(Op::LeafChanges { ops }),
        Some(other) => Err(RedoError::Unknown {
            what: "list of a leaf's changes",
            field: "tag",
            expected: "16-20",
            got: other.first().map_or(0, |tag| u64::from(*tag)),
        }),
    }
}

fn parse_inner<'a>(tag: u8, r: &mut Reader<'a>) -> Result<Op<'a>, RedoError> {
    if tag == tag::INNER_APPEND {
        return Ok(Op::InnerAppend {
            entries: EntriesRef::parse(r.rest())?,
        });
    }
    let pos = r.narrow("position")?;
    Ok(match tag {
        tag::INNER_INSERT => Op::InnerInsert {
            pos,
            child: PageId(r.u64()?),
            key: r.rest(),
        },
        tag::INNER_REMOVE => Op::InnerRemove { pos },
        tag::INNER_TRUNCATE => Op::InnerTruncate { pos },
        _ => Op::InnerSetChild {
            pos,
            child: PageId(r.u64()?),
        },
    })
}

fn parse_extent<'a>(tag: u8, r: &mut Reader<'a>) -> Result<Op<'a>, RedoError> {
    let extent = r.narrow("extent")?;
    Ok(match tag {
        tag::EXTENT_USE => Op::ExtentUse {
            extent,
            bit: r.narrow("page of the extent")?,
        },
        tag::EXTENT_RELEASE => Op::ExtentRelease {
            extent,
            bit: r.narrow("page of the extent")?,
        },
        _ => {
            let (count, owner, load) = (
                r.narrow("extent count")?,
                ObjectId(r.u64()?),
                r.narrow("load")?,
            );
            let code: u8 = r.narrow("extent state")?;
            let state = ExtentState::from_code(code).ok_or(RedoError::OutOfRange {
                what: "op",
                field: "extent state",
                got: code.into(),
            })?;
            Op::ExtentSet {
                first: extent,
                count,
                owner,
                load,
                state,
            }
        }
    })
}
