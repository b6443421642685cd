//! Layers: immutable files of redo records or of sealed (compressed) page images, sorted by page and LSN.
//!
//! ```text
//!   layer          | front footer, 512 | block | block | ... | meta block | back footer |
//!   block          raw length u32 | stored length u32 | codec u32 | crc u32 of the other fields | stored bytes
//!   front footer   length u32 | crc u32 | content
//!   back footer    content | crc u32 | length u32
//! ```
//! Both footers have the same content, so the layer survives the corruption of one.
//!
//! A delta layer has blocks of records, followed by blocks of commits (LSN and time, sorted by LSN). An image layer has
//! one block per sealed page, and blocks that list their locations. Blocks of records or locations are *listing
//! blocks*.
//!
//! The meta block has the page range, LSN range and offset of each listing block, so finding a page takes one binary
//! search and one read. Its Bloom filter avoids most reads of layers that lack the page.
//!
//! A layer is written under a temporary name, synced and renamed, and then the directory is synced. The footer lists
//! the layers that it replaces. Those are deleted right afterwards, or at the next open after a crash.

pub(crate) mod cache;
pub(crate) mod map;
pub(crate) mod memory;

pub(crate) mod bloom;
pub(crate) mod dir;
pub(crate) mod entry;
pub(crate) mod file;
pub(crate) mod footer;
pub(crate) mod frame;
pub(crate) mod iter;
pub(crate) mod reader;
pub(crate) mod writer;

pub(crate) use dir::LayerDir;
pub(crate) use entry::ImageEntry;
pub(crate) use file::{CopyWriter, Tee};
pub(crate) use footer::Meta;
pub(crate) use reader::Layer;
pub(crate) use writer::{DeltaWriter, ImageWriter};
