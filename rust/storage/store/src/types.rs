//! The argument and result types of a node store.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, VolumeId};
pub use aurora_redo::CommitPoint;
use aurora_redo::{BlobId, History, Record};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Sizes and thresholds of a node store.
#[derive(Clone, Copy, Debug)]
pub struct NodeConfig {
    /// The page size in bytes, fixed for the volume.
    pub page_bytes: usize,
    /// The number of pages per protection group, fixed for the volume.
    pub segment_pages: u64,
    /// Bytes of decoded layer blocks kept in memory.
    pub cache_bytes: usize,
    /// How many layers of similar size are merged at once.
    pub fan_in: usize,
    /// A page gets a new image when the size of its records since the last image reaches this percentage of that
    /// image's size.
    pub image_percent: usize,
    /// The target maximum size of a layer. Layers of half this size or more are not merged further.
    pub layer_bytes_max: u64,
}

impl NodeConfig {
    /// A configuration with the default thresholds.
    pub fn new(page_bytes: usize, segment_pages: u64) -> NodeConfig {
        NodeConfig {
            page_bytes,
            segment_pages,
            cache_bytes: 2 << 20,
            fan_in: 8,
            image_percent: 50,
            layer_bytes_max: 1 << 30,
        }
    }
}

/// The roots of garbage collection: the timelines and LSNs that must stay readable.
#[derive(Clone, Debug)]
pub struct Roots {
    /// All retained timelines: the current one first, then abandoned ones and those of clones. Data on none of them is
    /// discarded. An empty list disables compaction and garbage collection.
    pub histories: Vec<Arc<History>>,
    /// The volume durable LSN. Images are built at or below it.
    pub vdl: Lsn,
    /// The GC horizon. Reads at or above this LSN must succeed on every retained timeline.
    pub floor: Lsn,
}

impl Roots {
    /// Whether any retained timeline contains this LSN.
    pub fn contain(&self, origin: VolumeId, lsn: Lsn) -> bool {
        self.histories.iter().any(|h| h.contains(origin, lsn))
    }
}

/// A page image: the page as of one LSN, in its sealed (compressed) storage form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// LSN of the page.
    pub lsn: Lsn,
    /// The volume whose writer assigned the LSN.
    pub origin: VolumeId,
    /// The sealed page.
    #[serde(
        serialize_with = "aurora_page::wire::bytes::serialize",
        deserialize_with = "read_sealed"
    )]
    pub sealed: Bytes,
}

fn read_sealed<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
    <&[u8]>::deserialize(from).map(Bytes::copy_from_slice)
}

/// The stored versions of one page, for transfer to another copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageChain {
    /// The page.
    pub page: PageId,
    /// The page's images in LSN order.
    pub images: Vec<Image>,
    /// The page's records in LSN order.
    pub records: Vec<Record>,
}

/// One batch of pages in a transfer between copies.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Export {
    /// The stored versions of each page, sorted by page id.
    pub chains: Vec<PageChain>,
    /// Blobs that the records refer to: the receiver must have them first.
    pub blobs: Vec<BlobId>,
    /// The page at which the next batch starts, or `None` at the end of the range.
    pub next: Option<PageId>,
    /// The source's GC horizon. Older versions of these pages may be missing.
    pub floor: Lsn,
    /// The source's newest commit at or below its GC horizon.
    pub floor_commit: Option<CommitPoint>,
}

impl Export {
    /// The approximate size of the images and records.
    pub fn bytes(&self) -> u64 {
        let of_chain = |chain: &PageChain| {
            let images = chain.images.iter().map(|image| image.sealed.len());
            (images.chain(chain.records.iter().map(Record::weight))).sum::<usize>()
        };
        self.chains.iter().map(of_chain).sum::<usize>() as u64
    }
}

/// A corrupt part of a layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The layer's number.
    pub layer: u64,
    /// The layer's file.
    pub path: PathBuf,
    /// The offset of the corrupt block, or 0 if the whole layer is affected.
    pub offset: u64,
    /// The pages that may have lost data.
    pub pages: RangeInclusive<PageId>,
}

/// The result of one scrub step.
#[derive(Clone, Debug, Default)]
pub struct ScrubReport {
    /// Bytes read and checked.
    pub bytes: u64,
    /// The layer corruption found in this step.
    pub found: Vec<Damage>,
    /// The corrupt blobs found in this step, which must be fetched from another copy.
    pub blobs: Vec<BlobId>,
    /// Whether this step completed a full pass. The next step starts a new one.
    pub finished: bool,
}

/// The kind of data in a layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LayerKind {
    /// Records, sorted by page and LSN.
    Delta,
    /// Sealed pages, sorted by page and LSN.
    Image,
}

/// A summary of a layer for status reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LayerInfo {
    /// The layer's number.
    pub layer: u64,
    /// Whether the layer holds records or images.
    pub kind: LayerKind,
    /// The file size.
    pub bytes: u64,
    /// The range of LSNs in the layer.
    pub lsns: RangeInclusive<Lsn>,
}
