//! The header of a column run: its leaves, each column's encoding, and the offsets of the slices.
//!
//! A *chunk* is all data of one column, and a *slice* is one leaf's part of a chunk.

use std::ops::Range;

use super::bits;
use crate::bytes_at::{put_u32, u16_at, u32_at};
use crate::crc::{crc32c, crc32c_append};
use crate::error::PageError;
use crate::ids::{ObjectId, PageId};
use crate::leaf::layout_columns;
use crate::page::is_page_bytes;
use crate::shape::Shape;
use crate::types::DataType;
use crate::varint::{put_length_prefixed, put_varint, read_varint};

const MAGIC: [u8; 4] = *b"ARN1";
const FORMAT: u16 = 1;
const FORMAT_AT: usize = 4;
const HEADER_BYTES_AT: usize = 8;
const CRC_AT: usize = 12;
const PREFIX_BYTES: usize = 16;

const HAS_NULLS: u8 = 1;
const HAS_OVERFLOW: u8 = 2;

/// The maximum total row capacity of a run's leaves, because scans use 15-bit row indexes.
pub(super) const CAPACITY_MAX: usize = (1 << 15) - 1;

/// The encoding of a column, which determines what the bit-packed integers in its slices mean.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Coding {
    /// Each value minus the column's minimum, `base`.
    Offsets = 0,
    /// Codes into a dictionary of fixed-width values.
    FixedCodes = 1,
    /// The lengths of values, whose bytes follow.
    Lengths = 2,
    /// Codes into a dictionary of variable-length values.
    VarCodes = 3,
    /// No bit packing: each value is stored in 16 bytes.
    Wide = 4,
}

/// How a column of a run is stored.
#[derive(Clone, Debug)]
pub(super) struct StoredColumn {
    pub(super) id: u16,
    pub(super) data_type: DataType,
    pub(super) nullable: bool,
    pub(super) coding: Coding,
    pub(super) bits: usize,
    /// Whether each slice begins with a bitmap of nulls.
    pub(super) has_nulls: bool,
    /// Whether each slice has a bitmap of overflow references.
    pub(super) has_overflow: bool,
    /// The CRC of the whole chunk.
    pub(super) crc: u32,
    pub(super) zone: (u64, u64),
    pub(super) base: i128,
    /// The distinct values, ascending. Variable-length ones are prefixed with their length.
    pub(super) dictionary: Vec<u8>,
}

/// One leaf of a run.
#[derive(Clone, Copy, Debug)]
pub struct RunLeaf {
    /// The leaf's page id.
    pub id: PageId,
    /// The leaf's row count when the run was written.
    pub rows: u16,
    pub(super) capacity: u16,
    /// The CRC of the leaf's concatenated slices.
    pub(super) crc: u32,
}

/// The parsed header of a column run, which locates the data of each leaf and column.
#[derive(Clone, Debug)]
pub struct RunHeader {
    pub(super) object: ObjectId,
    pub(super) page_bytes: usize,
    /// The first leaf's layout. The others differ only in their capacity.
    pub(super) layout: Vec<u8>,
    pub(super) leaves: Vec<RunLeaf>,
    pub(super) columns: Vec<StoredColumn>,
    /// The start offset of each slice, ordered by column and then by leaf, followed by the end offset of the last
    /// slice.
    pub(super) starts: Vec<u32>,
}

/// The unvalidated length of the header, if `block` begins a column run.
pub fn run_header_bytes(block: &[u8]) -> Option<usize> {
    (block.len() >= PREFIX_BYTES && block.starts_with(&MAGIC))
        .then(|| u32_at(block, HEADER_BYTES_AT) as usize)
}

fn header_crc(head: &[u8]) -> u32 {
    crc32c_append(crc32c(&head[..CRC_AT]), &head[PREFIX_BYTES..])
}

/// Reads the fields of a header or a dictionary. `None` means that a field is truncated or out of range.
pub(super) struct Fields<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Fields<'a> {
    fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        read_varint(self.bytes, &mut self.at).ok()?.try_into().ok()
    }

    pub(super) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let taken = self.bytes.get(self.at..self.at.checked_add(len)?)?;
        self.at += len;
        Some(taken)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    /// Reads a length-prefixed byte string.
    pub(super) fn length_prefixed(&mut self) -> Option<&'a [u8]> {
        let len = self.number()?;
        self.take(len)
    }
}

impl RunHeader {
    /// Parses and validates the header at the start of `block` [7]. Errors name `page`, which should be one of the
    /// run's leaves.
    pub fn parse(block: &[u8], page: PageId) -> Result<RunHeader, PageError> {
        let corrupt = |what, expected, got| PageError::corrupt(page, what, expected, got);
        let len = run_header_bytes(block).unwrap_or(0);
        let Some(head) = block.get(..len).filter(|_| len >= PREFIX_BYTES) else {
            return Err(corrupt("bytes of a run's head, at most", block.len(), len));
        };
        check_crc(
            page,
            "checksum of a run's head",
            u32_at(head, CRC_AT),
            header_crc(head),
        )?;
        let format = u16_at(head, FORMAT_AT);
        if format != FORMAT {
            return Err(corrupt("format of a run", FORMAT.into(), format.into()));
        }
        let mut fields = Fields {
            bytes: head,
            at: PREFIX_BYTES,
        };
        let parsed = RunHeader::read(&mut fields).filter(|_| fields.at == len);
        parsed.ok_or_else(|| corrupt("valid bytes of a run's head", len, fields.at))
    }

    fn read(fields: &mut Fields<'_>) -> Option<RunHeader> {
        let object = ObjectId(fields.number()?);
        let page_bytes = fields.number().filter(|bytes| is_page_bytes(*bytes))?;
        let layout = fields.length_prefixed()?.to_vec();
        let count = fields.number::<u8>().filter(|count| *count > 0)?;
        let leaves = (0..count).map(|_| RunLeaf::read(fields));
        let leaves: Vec<RunLeaf> = leaves.collect::<Option<_>>()?;
        let capacity: usize = leaves.iter().map(|leaf| usize::from(leaf.capacity)).sum();
        if capacity > CAPACITY_MAX || !leaves.is_sorted_by(|a, b| a.id < b.id) {
            return None;
        }
        let (mut columns, mut end) = (Vec::new(), u32::try_from(fields.bytes.len()).ok()?);
        let mut starts = vec![end];
        for column in layout_columns(leaves[0].id, &layout).ok()? {
            columns.push(StoredColumn::read(fields, column)?);
            for _ in &leaves {
                end = end.checked_add(fields.number()?)?;
                starts.push(end);
            }
        }
        Some(RunHeader {
            object,
            page_bytes,
            layout,
            leaves,
            columns,
            starts,
        })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = [&MAGIC[..], &FORMAT.to_le_bytes()].concat();
        out.resize(PREFIX_BYTES, 0);
        put_varint(&mut out, self.object.0);
        put_varint(&mut out, self.page_bytes as u64);
        put_length_prefixed(&mut out, &self.layout);
        put_varint(&mut out, self.leaves.len() as u64);
        for leaf in &self.leaves {
            for number in [leaf.id.0, leaf.rows.into(), leaf.capacity.into()] {
                put_varint(&mut out, number);
            }
            out.extend_from_slice(&leaf.crc.to_le_bytes());
        }
        for (index, column) in self.columns.iter().enumerate() {
            column.write(&mut out);
            for leaf in 0..self.leaves.len() {
                put_varint(&mut out, self.slice(index, leaf).len() as u64);
            }
        }
        let len = out.len() as u32;
        put_u32(&mut out, HEADER_BYTES_AT, len);
        let crc = header_crc(&out);
        put_u32(&mut out, CRC_AT, crc);
        out
    }

    /// The table or index of the leaves.
    pub fn object(&self) -> ObjectId {
        self.object
    }

    /// The leaves, in ascending order of their pages.
    pub fn leaves(&self) -> &[RunLeaf] {
        &self.leaves
    }

    /// The index of a page among the leaves.
    pub fn leaf_of(&self, page: PageId) -> Result<usize, PageError> {
        let found = self.leaves.binary_search_by_key(&page, |leaf| leaf.id);
        let got = self.leaves[0].id;
        found.map_err(|_| PageError::Id { page, got })
    }

    /// The version of the schema that the rows were written with.
    pub fn schema_version(&self) -> u32 {
        u32_at(&self.layout, 0)
    }

    /// A hash of the column ids and types. It equals [`crate::Schema::shape`] for a schema with the same columns.
    pub fn shape(&self) -> u64 {
        let mut shape = Shape::default();
        for column in &self.columns {
            shape.add(column.id, column.data_type);
        }
        shape.finish()
    }

    /// The id, type and nullability of each column.
    pub fn columns(&self) -> impl ExactSizeIterator<Item = (u16, DataType, bool)> + '_ {
        (self.columns.iter()).map(|column| (column.id, column.data_type, column.nullable))
    }

    /// A column's zone map bounds (min, max), which were exact when the run was written.
    pub fn zone(&self, column: usize) -> (u64, u64) {
        self.columns[column].zone
    }

    /// The byte range in the run of one leaf's part of a column.
    pub fn slice(&self, column: usize, leaf: usize) -> Range<usize> {
        let at = column * self.leaves.len() + leaf;
        self.starts[at] as usize..self.starts[at + 1] as usize
    }

    /// The byte range in the run of a whole column.
    pub fn chunk(&self, column: usize) -> Range<usize> {
        self.slice(column, 0).start..self.slice(column, self.leaves.len() - 1).end
    }

    /// The size of the whole run in bytes.
    pub fn run_bytes(&self) -> usize {
        self.chunk(self.columns.len() - 1).end
    }

    /// The header's approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        let dictionaries = self.columns.iter().map(|column| column.dictionary.len());
        size_of_val(&self.columns[..])
            + size_of_val(&self.leaves[..])
            + size_of_val(&self.starts[..])
            + self.layout.len()
            + dictionaries.sum::<usize>()
    }
}

pub(super) fn check_crc(
    page: PageId,
    what: &'static str,
    stored: u32,
    got: u32,
) -> Result<(), PageError> {
    crate::inject_bug!(CrcIgnored => return Ok(()));
    match stored == got {
        true => Ok(()),
        false => Err(PageError::corrupt(
            page,
            what,
            stored as usize,
            got as usize,
        )),
    }
}

impl RunLeaf {
    fn read(fields: &mut Fields<'_>) -> Option<RunLeaf> {
        let leaf = RunLeaf {
            id: PageId(fields.number()?),
            rows: fields.number()?,
            capacity: fields.number()?,
            crc: u32::from_le_bytes(fields.array()?),
        };
        (leaf.rows <= leaf.capacity).then_some(leaf)
    }
}

impl StoredColumn {
    fn read(
        fields: &mut Fields<'_>,
        (id, data_type, nullable): (u16, DataType, bool),
    ) -> Option<StoredColumn> {
        let [coding, bits, flags] = fields.array()?;
        let coding = match (coding, data_type.fixed_width()) {
            (0, Some(_)) => Coding::Offsets,
            (1, Some(_)) => Coding::FixedCodes,
            (2, None) => Coding::Lengths,
            (3, None) => Coding::VarCodes,
            (4, Some(16)) => Coding::Wide,
            _ => return None,
        };
        let column = StoredColumn {
            id,
            data_type,
            nullable,
            coding,
            bits: bits.into(),
            has_nulls: flags & HAS_NULLS != 0,
            has_overflow: flags & HAS_OVERFLOW != 0,
            crc: u32::from_le_bytes(fields.array()?),
            zone: (
                u64::from_le_bytes(fields.array()?),
                u64::from_le_bytes(fields.array()?),
            ),
            base: i128::from_le_bytes(fields.array()?),
            dictionary: fields.length_prefixed()?.to_vec(),
        };
        let is_possible = bits::is_possible(column.bits)
            && flags <= HAS_NULLS | HAS_OVERFLOW
            && (!column.has_overflow || coding == Coding::Lengths);
        is_possible.then_some(column)
    }

    fn write(&self, out: &mut Vec<u8>) {
        let flags =
            (u8::from(self.has_nulls) * HAS_NULLS) | (u8::from(self.has_overflow) * HAS_OVERFLOW);
        out.extend_from_slice(&[self.coding as u8, self.bits as u8, flags]);
        out.extend_from_slice(&self.crc.to_le_bytes());
        out.extend_from_slice(&self.zone.0.to_le_bytes());
        out.extend_from_slice(&self.zone.1.to_le_bytes());
        out.extend_from_slice(&self.base.to_le_bytes());
        put_length_prefixed(out, &self.dictionary);
    }
}
