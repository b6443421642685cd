//! Verifies a layer or a blob block by block while it is copied, so that corruption does not spread.
//!
//! ```text
//!   layer   | front footer, 512 | block | block | ... | meta block | back footer |
//!   blob    | header, 64        | block | block | ... | table      |
//!   block   raw length u32 | stored length u32 | codec u32 | crc u32 of the other fields | stored bytes
//! ```
//! Sizes are in bytes. A layer has its footer at both ends. The meta block and the table are the files' indexes, and
//! are framed like any other block. `codec` says whether a block is compressed, and `raw length` is its uncompressed
//! size.
//!
//! The check makes a single pass, and buffers only the current header or footer.

use std::path::{Path, PathBuf};

use aurora_page::{crc32c, crc32c_append, u32_at};

use crate::blob::file;
use crate::error::StoreError;
use crate::layer::footer::{FRONT_BYTES, Footer};
use crate::layer::frame::FRAME_BYTES;

/// The kind of immutable file being checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImmutableKind {
    /// A layer.
    Layer,
    /// A blob of a bulk load.
    Blob,
}

/// Verifies the checksums of a file as its bytes are streamed through in order.
#[derive(Debug)]
pub struct BlockCheck {
    path: PathBuf,
    kind: ImmutableKind,
    /// Length of the file.
    len: u64,
    /// Bytes consumed so far.
    at: u64,
    /// The end offset of the last block. Known once the file header has been parsed.
    blocks_end: u64,
    part: Part,
    /// The bytes received so far of the current header or footer.
    buffered: Vec<u8>,
}

/// The part of the file that the next byte belongs to.
#[derive(Clone, Copy, Debug)]
enum Part {
    /// The front footer of a layer, or the header of a blob.
    Head,
    /// The 16-byte header of a block.
    Frame,
    /// The payload of the block that starts at file offset `from`, with `left` bytes still to come. `crc` is the
    /// running checksum, and `expected` the stored one.
    Body {
        from: u64,
        left: u64,
        crc: u32,
        expected: u32,
    },
    /// Everything after the last block.
    Back,
}

impl BlockCheck {
    pub(crate) fn new(path: &Path, kind: ImmutableKind, len: u64) -> BlockCheck {
        BlockCheck {
            path: path.to_path_buf(),
            kind,
            len,
            at: 0,
            blocks_end: 0,
            part: Part::Head,
            buffered: Vec::new(),
        }
    }

    /// Checks the next bytes of the file.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] with the offset of the corrupt block.
    pub fn pass(&mut self, mut bytes: &[u8]) -> Result<(), StoreError> {
        while !bytes.is_empty() {
            let taken = match self.part {
                Part::Head => self.buffer_upto(bytes, self.head_bytes())?,
                Part::Frame => self.buffer_upto(bytes, FRAME_BYTES)?,
                Part::Body { .. } => self.body(bytes)?,
                Part::Back => self.buffer_upto(bytes, usize::MAX)?,
            };
            self.at += taken as u64;
            bytes = &bytes[taken..];
            self.next()?;
        }
        Ok(())
    }

    /// Checks that the file is complete and ends correctly. Call it after the last byte.
    ///
    /// # Errors
    /// As [`BlockCheck::pass`].
    pub fn finish(self) -> Result<(), StoreError> {
        if !matches!(self.part, Part::Back) || self.at != self.len {
            let fault = format!(
                "the file is incomplete: expected {} bytes of whole blocks, got {}",
                self.len, self.at
            );
            return Err(self.corrupt(0, fault));
        }
        let trailer_len = self.buffered.len();
        match self.kind {
            ImmutableKind::Blob if trailer_len == 0 => Ok(()),
            ImmutableKind::Blob => {
                Err(self.corrupt(0, "the file has extra bytes after its page table"))
            }
            ImmutableKind::Layer => {
                let content = trailer_len.saturating_sub(8);
                let (content, end) = self.buffered.split_at(content);
                let expected = [crc32c(content), content.len() as u32];
                let is_valid = end.len() == 8 && [u32_at(end, 0), u32_at(end, 4)] == expected;
                match is_valid {
                    true => Ok(()),
                    false => Err(self.corrupt(0, "the footer fails its checksum")),
                }
            }
        }
    }

    fn head_bytes(&self) -> usize {
        match self.kind {
            ImmutableKind::Layer => FRONT_BYTES,
            ImmutableKind::Blob => file::HEAD_BYTES,
        }
    }

    fn buffer_upto(&mut self, bytes: &[u8], wanted: usize) -> Result<usize, StoreError> {
        let taken = bytes.len().min(wanted - self.buffered.len());
        if self.buffered.len() + taken > FRONT_BYTES {
            return Err(self.corrupt(0, "the footer is too long"));
        }
        self.buffered.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn body(&mut self, bytes: &[u8]) -> Result<usize, StoreError> {
        let Part::Body { left, crc, .. } = &mut self.part else {
            return Ok(0);
        };
        let taken = (bytes.len() as u64).min(*left) as usize;
        *crc = crc32c_append(*crc, &bytes[..taken]);
        *left -= taken as u64;
        Ok(taken)
    }

    /// Advances to the next part if the current one is complete.
    fn next(&mut self) -> Result<(), StoreError> {
        match self.part {
            Part::Head if self.buffered.len() == self.head_bytes() => {
                self.blocks_end = self.head()?;
                self.buffered.clear();
                self.start_next_part()
            }
            Part::Frame if self.buffered.len() == FRAME_BYTES => {
                let from = self.at - FRAME_BYTES as u64;
                let left = u64::from(u32_at(&self.buffered, 4));
                if self.at + left > self.blocks_end {
                    return Err(self.corrupt(from, "a block extends past the end of the data"));
                }
                self.part = Part::Body {
                    from,
                    left,
                    crc: crc32c(&self.buffered[..12]),
                    expected: u32_at(&self.buffered, 12),
                };
                self.buffered.clear();
                self.end_of_block()
            }
            Part::Body { .. } => self.end_of_block(),
            _ => Ok(()),
        }
    }

    /// Parses the file header and returns the end offset of the last block.
    fn head(&self) -> Result<u64, StoreError> {
        let end = match self.kind {
            ImmutableKind::Layer => {
                Footer::at_front(&self.buffered, &self.path, self.len)?.blocks_end()
            }
            ImmutableKind::Blob => file::blocks_end(&self.buffered, &self.path)?,
        };
        match (self.at..=self.len).contains(&end) {
            true => Ok(end),
            false => Err(self.corrupt(0, "the header places the last block outside the file")),
        }
    }

    fn end_of_block(&mut self) -> Result<(), StoreError> {
        match self.part {
            Part::Body {
                from,
                left: 0,
                crc,
                expected,
            } => {
                if crc != expected {
                    return Err(self.corrupt(from, "a block fails its checksum"));
                }
                self.start_next_part()
            }
            _ => Ok(()),
        }
    }

    /// Chooses the part that follows the file header or a block.
    fn start_next_part(&mut self) -> Result<(), StoreError> {
        self.part = match self.at == self.blocks_end {
            true => Part::Back,
            false => Part::Frame,
        };
        Ok(())
    }

    fn corrupt(&self, at: u64, fault: impl ToString) -> StoreError {
        StoreError::corrupt(&self.path, at, fault)
    }
}
