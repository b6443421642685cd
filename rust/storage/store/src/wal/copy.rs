//! Copies records from one WAL to another, stripe by stripe.
//!
//! A *fragment* is the part of an append that fits in one block. Its position depends only on the earlier appends, not
//! on the number of blocks in a stripe. WALs with the same appends therefore have the same fragments at the same
//! positions, whichever nodes they serve, and one [`Position`](super::Position) is valid in all of them.

use super::block::{self, BLOCK_BYTES, FRAGMENT_HEADER_BYTES, FragmentPosition, HEADER_BYTES};
use super::device::LogDevice;
use crate::error::LogError;

/// The maximum number of stripes copied in one write.
const STRIPES_AT_ONCE: u64 = 64;

impl LogDevice {
    /// The fragment bytes of the last stripe, for comparing the ends of WALs.
    pub(super) fn last_bytes(&self) -> Vec<u8> {
        let tail = self.tail.lock();
        tail.buf[HEADER_BYTES..tail.at].to_vec()
    }

    /// Whether this WAL's last stripe matches `source` at the same position. An unacknowledged append may differ.
    pub(super) fn is_prefix_of(&self, source: &LogDevice) -> bool {
        let tail = self.tail.lock();
        let mut theirs = Vec::new();
        let used = HEADER_BYTES..tail.at;
        let read = self.read_from(source, tail.stripe, &mut theirs);
        used.is_empty() || read.is_ok() && theirs[used.clone()] == tail.buf[used]
    }

    /// Copies the stripes of `source` into this WAL, starting with this WAL's last stripe. The caller then reopens this
    /// WAL, which verifies the result.
    pub(super) fn copy_from(&self, source: &LogDevice) -> Result<(), LogError> {
        let (from, end) = (self.position().stripe, source.position());
        if end.groups() == 0 {
            return Ok(());
        }
        let mut stripes = Vec::new();
        for first in (from..=end.stripe).step_by(STRIPES_AT_ONCE as usize) {
            let range = first..(first + STRIPES_AT_ONCE).min(end.stripe + 1);
            stripes.clear();
            for stripe in range.clone() {
                self.read_from(source, stripe, &mut stripes)?;
            }
            for piece in self.pieces(range)? {
                piece.check(piece.write(&stripes).run())?;
            }
        }
        Ok(())
    }

    /// Reads the intact fragments of a stripe of `source`, and appends them to `out` with this WAL's number of blocks.
    fn read_from(
        &self,
        source: &LogDevice,
        stripe: u64,
        out: &mut Vec<u8>,
    ) -> Result<(), LogError> {
        let missing = || LogError::Missing {
            path: source.dir.clone(),
        };
        let file = source.files.attached(source.shape.generation(stripe));
        let file = file.ok_or_else(missing)?;
        let mut read = vec![0; source.shape.stripe_bytes()];
        file.file
            .read_exact_at(&mut read, source.shape.offset(stripe))
            .map_err(LogError::io(&file.path))?;
        let (start, salt, trimmed) = (out.len(), self.shape.salt, self.points.lock().trimmed);
        block::push_stripe(out, self.shape.nodes, salt, stripe, trimmed);
        let mut fragment_position = FragmentPosition {
            salt,
            stripe,
            at: HEADER_BYTES,
        };
        while let Some((fragment, body)) =
            block::any_copy(read.chunks_exact(BLOCK_BYTES), fragment_position)
        {
            block::put_fragment(&mut out[start..], fragment_position, fragment, body);
            fragment_position.at += FRAGMENT_HEADER_BYTES + fragment.len;
        }
        Ok(())
    }
}
