//! The encoding of the entries in a layer's blocks.
//!
//! ```text
//!   records   flags u8 | [page delta] | lsn delta, zigzag | [origin] | [lsn - prev_page] | [lsn - prev_pg]
//!             | [time delta, zigzag] | op length | op                 sorted by (page, lsn, origin)
//!   commits   lsn delta | origin delta, zigzag | time delta, zigzag   sorted by (lsn, origin)
//!   images    page delta | lsn | origin | offset | length             sorted by (page, lsn, origin)
//! ```
//! All numbers are varints, and the flags say which fields in brackets are present. A delta is the difference from the
//! previous entry. Deltas restart from zero in every block, so that a block can be decoded on its own.
//!
//! `prev_page` and `prev_pg` are the record's back links, and `op` is its encoded change. `time` is a commit time in
//! microseconds, which only the last record of a mini-transaction has (flag `CPL`). `offset` and `length` locate an
//! image in the layer file.

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_redo::varint::{Reader, put_i64, put_u64};
use aurora_redo::{Record, RedoError};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::types::CommitPoint;

const CPL: u8 = 1;
const NO_PREV_PAGE: u8 = 1 << 1;
const NO_PREV_PG: u8 = 1 << 2;
const SAME_PAGE: u8 = 1 << 3;
/// `prev_page` is omitted because it equals the LSN of the previous record in the block.
const CHAINED: u8 = 1 << 4;
const ORIGIN: u8 = 1 << 5;
const KNOWN_FLAGS: u8 = CPL | NO_PREV_PAGE | NO_PREV_PG | SAME_PAGE | CHAINED | ORIGIN;

/// The minimum distance in bytes between bookmarks, the saved positions from which decoding of a block can resume.
/// Bookmarks add about 5% to a block's memory, which the cache does not count.
const BOOKMARK_BYTES: usize = 1 << 10;
/// The same for a block of image locations. Such a block is small, and compaction searches it for page after page.
const IMAGE_BOOKMARK_BYTES: usize = 128;

/// The previous record's fields, which are the base for delta encoding.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeltaBase {
    page: u64,
    lsn: u64,
    origin: u64,
    time: i64,
    any: bool,
}

impl DeltaBase {
    fn advance(&mut self, r: &Record) {
        (self.page, self.lsn, self.origin, self.any) = (r.page.0, r.lsn.0, r.origin.0, true);
        self.time = r.cpl.unwrap_or(self.time);
    }

    fn flags(&self, r: &Record) -> u8 {
        let same = self.any && self.page == r.page.0;
        let mut flags = if r.cpl.is_some() { CPL } else { 0 };
        flags |= if same { SAME_PAGE } else { 0 };
        flags |= match r.prev_page {
            Lsn::NONE => NO_PREV_PAGE,
            prev if same && prev.0 == self.lsn => CHAINED,
            _ => 0,
        };
        if r.prev_pg == Lsn::NONE {
            flags |= NO_PREV_PG;
        }
        if !self.any || self.origin != r.origin.0 {
            flags |= ORIGIN;
        }
        flags
    }
}

pub(crate) fn put_record(out: &mut Vec<u8>, r: &Record, last: &mut DeltaBase) {
    let flags = last.flags(r);
    out.push(flags);
    if flags & SAME_PAGE == 0 {
        put_u64(out, r.page.0.wrapping_sub(last.page));
    }
    put_i64(out, r.lsn.0.wrapping_sub(last.lsn) as i64);
    if flags & ORIGIN != 0 {
        put_u64(out, r.origin.0);
    }
    if flags & (NO_PREV_PAGE | CHAINED) == 0 {
        put_u64(out, r.lsn.0.wrapping_sub(r.prev_page.0));
    }
    if flags & NO_PREV_PG == 0 {
        put_u64(out, r.lsn.0.wrapping_sub(r.prev_pg.0));
    }
    if let Some(time) = r.cpl {
        put_i64(out, time.wrapping_sub(last.time));
    }
    put_u64(out, r.op.len() as u64);
    out.extend_from_slice(&r.op);
    last.advance(r);
}

/// A block of records or images that is searched repeatedly.
#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) bytes: Bytes,
    /// Saved decoder positions from earlier searches, in ascending order. Each is a record's offset and the fields of
    /// the previous record, which delta decoding needs to resume there.
    bookmarks: Mutex<Vec<(usize, DeltaBase)>>,
}

impl Block {
    pub(crate) fn new(bytes: Bytes) -> Block {
        Block {
            bytes,
            bookmarks: Mutex::default(),
        }
    }

    /// For each `(page, after)` in `wanted`, appends the page's records in `(after, upto]`. `wanted` is sorted by page.
    pub(crate) fn select_records(
        &self,
        mut wanted: &[(PageId, Lsn)],
        upto: Lsn,
        out: &mut Vec<Record>,
    ) -> Result<(), RedoError> {
        let Some((page, after)) = wanted.first() else {
            return Ok(());
        };
        let mut reader = self.reader_near(*page, *after);
        let mut bookmark_due = reader.at + BOOKMARK_BYTES;
        while reader.at < self.bytes.len() && !wanted.is_empty() {
            if reader.at >= bookmark_due {
                self.bookmark(&reader);
                bookmark_due = reader.at + BOOKMARK_BYTES;
            }
            let record = reader.read(|page, lsn| {
                while wanted
                    .first()
                    .is_some_and(|(next, _)| (*next, upto) < (page, lsn))
                {
                    wanted = &wanted[1..];
                }
                let first = wanted.first();
                first.is_some_and(|(next, after)| *next == page && *after < lsn)
            })?;
            if let Some(record) = record {
                out.push(record);
            }
        }
        Ok(())
    }

    /// Returns a reader that starts at the latest bookmark before the first record that sorts after `(page, lsn)`, or
    /// at the start of the block if there is no such bookmark.
    fn reader_near(&self, page: PageId, lsn: Lsn) -> RecordReader {
        let bookmarks = self.bookmarks.lock();
        let passed =
            bookmarks.partition_point(|(_, last)| (last.page, last.lsn) <= (page.0, lsn.0));
        let (at, last) = bookmarks[..passed].last().cloned().unwrap_or_default();
        let block = self.bytes.clone();
        RecordReader { block, at, last }
    }

    fn bookmark(&self, reader: &RecordReader) {
        let mut bookmarks = self.bookmarks.lock();
        if bookmarks.last().is_none_or(|(at, _)| *at < reader.at) {
            bookmarks.push((reader.at, reader.last.clone()));
        }
    }

    /// Appends to `out` the entries of the page's images with an LSN up to `upto`.
    pub(crate) fn select_images(
        &self,
        page: PageId,
        upto: Lsn,
        out: &mut Vec<ImageEntry>,
    ) -> Result<(), RedoError> {
        let mut bookmarks = self.bookmarks.lock();
        let passed = bookmarks.partition_point(|(_, last)| last.page < page.0);
        let (start, mut last) = bookmarks[..passed].last().cloned().unwrap_or_default();
        let mut reader = Reader::new("layer images", &self.bytes[start..]);
        let mut bookmark_due = bookmarks.last().map_or(0, |(at, _)| *at) + IMAGE_BOOKMARK_BYTES;
        while reader.remaining() > 0 && last.page <= page.0 {
            let at = start + reader.position();
            if at >= bookmark_due {
                bookmarks.push((at, last.clone()));
                bookmark_due = at + IMAGE_BOOKMARK_BYTES;
            }
            let image = read_image(&mut reader, &mut last.page)?;
            if image.page == page && image.lsn <= upto {
                out.push(image);
            }
        }
        Ok(())
    }
}

/// Reads the records of a block one after another; their ops share its memory.
#[derive(Debug)]
pub(crate) struct RecordReader {
    block: Bytes,
    at: usize,
    last: DeltaBase,
}

impl RecordReader {
    pub(crate) fn new(block: Bytes) -> RecordReader {
        RecordReader {
            block,
            at: 0,
            last: DeltaBase::default(),
        }
    }

    pub(crate) fn next(&mut self) -> Option<Result<Record, RedoError>> {
        if self.at >= self.block.len() {
            return None;
        }
        let read = self.read(|_, _| true).transpose()?;
        if read.is_err() {
            self.at = self.block.len();
        }
        Some(read)
    }

    /// Checks that all records can be decoded, without building them.
    pub(crate) fn check(mut self) -> Result<(), RedoError> {
        while self.at < self.block.len() {
            self.read(|_, _| false)?;
        }
        Ok(())
    }

    /// Decodes the next record. Skips it and returns `None` if `is_wanted` rejects its page and LSN.
    #[inline]
    fn read(
        &mut self,
        is_wanted: impl FnOnce(PageId, Lsn) -> bool,
    ) -> Result<Option<Record>, RedoError> {
        let base = self.at;
        let mut reader = Reader::new("layer record", &self.block[base..]);
        let last = &mut self.last;
        let flags = reader.u8()?;
        if flags & !KNOWN_FLAGS != 0 {
            let expected = "known bits";
            return Err(RedoError::Unknown {
                what: "layer record",
                field: "flags",
                expected,
                got: flags.into(),
            });
        }
        let page = if flags & SAME_PAGE != 0 {
            last.page
        } else {
            last.page.wrapping_add(reader.u64()?)
        };
        let lsn = last.lsn.wrapping_add(reader.i64()? as u64);
        let origin = if flags & ORIGIN != 0 {
            reader.u64()?
        } else {
            last.origin
        };
        let prev_page = match flags & (NO_PREV_PAGE | CHAINED) {
            0 => lsn.wrapping_sub(reader.u64()?),
            CHAINED => last.lsn,
            _ => 0,
        };
        let prev_pg = if flags & NO_PREV_PG != 0 {
            0
        } else {
            lsn.wrapping_sub(reader.u64()?)
        };
        let cpl = if flags & CPL != 0 {
            Some(last.time.wrapping_add(reader.i64()?))
        } else {
            None
        };
        let len = reader.length()?;
        let start = base + reader.position();
        self.at = start + len;
        *last = DeltaBase {
            page,
            lsn,
            origin,
            time: cpl.unwrap_or(last.time),
            any: true,
        };
        Ok(is_wanted(PageId(page), Lsn(lsn)).then(|| Record {
            lsn: Lsn(lsn),
            origin: VolumeId(origin),
            prev_pg: Lsn(prev_pg),
            prev_page: Lsn(prev_page),
            page: PageId(page),
            cpl,
            op: self.block.slice(start..start + len),
        }))
    }
}

pub(crate) fn put_commits(out: &mut Vec<u8>, commits: &[CommitPoint]) {
    let mut last = CommitPoint::default();
    for commit in commits {
        put_u64(out, commit.lsn.0.wrapping_sub(last.lsn.0));
        put_i64(out, commit.origin.0.wrapping_sub(last.origin.0) as i64);
        put_i64(out, commit.time_us.wrapping_sub(last.time_us));
        last = *commit;
    }
}

pub(crate) fn read_commits(block: &[u8]) -> Result<Vec<CommitPoint>, RedoError> {
    let mut reader = Reader::new("layer commits", block);
    let mut out: Vec<CommitPoint> = Vec::new();
    let mut last = CommitPoint::default();
    while reader.remaining() > 0 {
        last.lsn = Lsn(last.lsn.0.wrapping_add(reader.u64()?));
        last.origin = VolumeId(last.origin.0.wrapping_add(reader.i64()? as u64));
        last.time_us = last.time_us.wrapping_add(reader.i64()?);
        out.push(last);
    }
    Ok(out)
}

/// The key and file location of a page image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ImageEntry {
    pub(crate) page: PageId,
    pub(crate) lsn: Lsn,
    pub(crate) origin: VolumeId,
    pub(crate) offset: u64,
    pub(crate) len: u32,
}

impl ImageEntry {
    pub(crate) fn key(&self) -> (PageId, Lsn, VolumeId) {
        (self.page, self.lsn, self.origin)
    }
}

pub(crate) fn put_images(out: &mut Vec<u8>, entries: &[ImageEntry]) {
    let mut page = 0;
    for entry in entries {
        put_u64(out, entry.page.0.wrapping_sub(page));
        put_u64(out, entry.lsn.0);
        put_u64(out, entry.origin.0);
        put_u64(out, entry.offset);
        put_u64(out, u64::from(entry.len));
        page = entry.page.0;
    }
}

pub(crate) fn read_images(block: &[u8]) -> Result<Vec<ImageEntry>, RedoError> {
    let mut reader = Reader::new("layer images", block);
    let (mut out, mut page) = (Vec::new(), 0);
    while reader.remaining() > 0 {
        out.push(read_image(&mut reader, &mut page)?);
    }
    Ok(out)
}

/// Decodes the next entry. `page` is that of the previous one, and is updated.
fn read_image(reader: &mut Reader<'_>, page: &mut u64) -> Result<ImageEntry, RedoError> {
    *page = page.wrapping_add(reader.u64()?);
    Ok(ImageEntry {
        page: PageId(*page),
        lsn: Lsn(reader.u64()?),
        origin: VolumeId(reader.u64()?),
        offset: reader.u64()?,
        len: reader.narrow("image length")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(page: u64, lsn: u64, prev_page: u64, cpl: Option<i64>) -> Record {
        Record {
            lsn: Lsn(lsn),
            origin: VolumeId(lsn / 50),
            prev_pg: Lsn(lsn.saturating_sub(3)),
            prev_page: Lsn(prev_page),
            page: PageId(page),
            cpl,
            op: Bytes::from(vec![lsn as u8; lsn as usize % 5]),
        }
    }

    #[test]
    fn records_come_back_as_they_were() {
        let records = vec![
            record(0, 7, 0, Some(-5)),
            record(3, 2, 0, None),
            record(3, 9, 2, Some(100)),
            record(3, 120, 10, None),
            record(900, 1, 0, Some(99)),
        ];
        let (mut out, mut last) = (Vec::new(), DeltaBase::default());
        records
            .iter()
            .for_each(|r| put_record(&mut out, r, &mut last));
        let mut reader = RecordReader::new(Bytes::from(out));
        let back: Vec<_> = std::iter::from_fn(|| reader.next())
            .collect::<Result<_, _>>()
            .expect("readable");
        assert_eq!(back, records);
    }

    #[test]
    fn a_search_from_a_bookmark_finds_what_a_filter_finds() {
        let of_page = |page| (1..90).map(move |lsn| record(page, lsn, lsn - 1, Some(lsn as i64)));
        let records: Vec<Record> = (0..6).flat_map(of_page).collect();
        let (mut bytes, mut last) = (Vec::new(), DeltaBase::default());
        for record in &records {
            put_record(&mut bytes, record, &mut last);
        }
        let block = Block::new(bytes.into());
        for page in [2, 0, 6, 5, 1, 4, 3] {
            for after in 0..90 {
                let wanted = [(PageId(page), Lsn(after)), (PageId(page + 2), Lsn(7))];
                let (upto, mut found) = (Lsn(after + 5), Vec::new());
                block
                    .select_records(&wanted, upto, &mut found)
                    .expect("readable");
                let is_wanted = |r: &&Record| {
                    r.lsn <= upto && wanted.iter().any(|it| r.page == it.0 && r.lsn > it.1)
                };
                assert!(records.iter().filter(is_wanted).eq(&found), "{wanted:?}");
            }
        }
        assert_eq!(
            block.bookmarks.lock().len(),
            block.bytes.len() / BOOKMARK_BYTES
        );
    }

    #[test]
    fn a_search_for_images_from_a_bookmark_finds_all_versions() {
        let image = |n: u64| ImageEntry {
            page: PageId(n / 9 * 2),
            lsn: Lsn(n),
            origin: VolumeId(u64::MAX),
            offset: n * 1000,
            len: 1000,
        };
        let (images, mut bytes) = (Vec::from_iter((0..128).map(image)), Vec::new());
        put_images(&mut bytes, &images);
        let block = Block::new(bytes.into());
        for page in [8, 2, 31].into_iter().chain(0..31).map(PageId) {
            let mut found = Vec::new();
            (block.select_images(page, Lsn(100), &mut found)).expect("readable");
            let is_wanted = |it: &&ImageEntry| it.page == page && it.lsn <= Lsn(100);
            assert!(images.iter().filter(is_wanted).eq(&found), "{page}");
        }
        assert!(block.bookmarks.lock().len() > 8);
    }

    #[test]
    fn cut_blocks_are_errors() {
        let (mut out, mut last) = (Vec::new(), DeltaBase::default());
        put_record(&mut out, &record(3, 9, 2, Some(100)), &mut last);
        for cut in 1..out.len() {
            let mut reader = RecordReader::new(Bytes::copy_from_slice(&out[..cut]));
            assert!(matches!(reader.next(), Some(Err(_))), "cut at {cut}");
            assert!(reader.next().is_none());
        }
    }
}
