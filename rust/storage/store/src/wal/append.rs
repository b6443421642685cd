//! The commit path: appends one group (the entries of one append) to one WAL, or to several at once.
//!
//! ```text
//!   reserve    zero-fill space in every WAL; a full disk fails here, before anything is written
//!   lay out    split the group into fragments after the end of each WAL
//!   write      submit one write per WAL, all together; crossing into the next file takes another round
//! ```
//! A *stripe* is one block per node, each with the same fragments. A large group is laid out and written in steps to
//! bound memory, because its stripes hold one copy of it per node, usually six in all.

use std::ops::Range;

use aurora_page::inject_bug;
use parking_lot::MutexGuard;
use smallvec::SmallVec;

use super::block::{
    self, FRAGMENT_HEADER_BYTES, Fragment, FragmentHeader, FragmentPosition, HEADER_BYTES,
};
use super::device::{LogDevice, Tail};
use super::files::LogFile;
use super::token::PersistedToken;
use super::{LogEntry, Position};
use crate::disk::{DurableWrite, Submit, write_sequentially};
use crate::error::LogError;

/// After a large append, buffers are shrunk to this size.
const BUFFER_KEPT_BYTES: usize = 1 << 20;

/// A large append is written in steps, each of which buffers about this many bytes per WAL.
const STEP_BYTES: usize = 4 << 20;

/// A value for each WAL of a disk.
pub(super) type PerWal<T> = SmallVec<[T; 3]>;

/// The cached headers of a group's fragments. Fragments have the same positions in all WALs of a disk, so their
/// checksums are computed once.
type Headers = SmallVec<[(FragmentPosition, Fragment, FragmentHeader); 2]>;

/// The result of an append.
#[derive(Debug)]
pub struct Appended {
    /// One token per ticket, in the order of entries and tickets.
    pub tokens: Vec<PersistedToken>,
    /// The end of the log after the append.
    pub end: Position,
}

impl Appended {
    /// Issues a durability token for each ticket. The entries must be on disk.
    pub(super) fn new(entries: &[LogEntry], end: Position) -> Appended {
        let mut tokens = Vec::with_capacity(entries.iter().map(|e| e.tickets().len()).sum());
        entries.iter().for_each(|entry| entry.redeem(&mut tokens));
        Appended { tokens, end }
    }
}

/// The part of a range of stripes that is stored in one file.
pub(super) struct FileRange {
    file: LogFile,
    bytes: Range<usize>,
    offset: u64,
}

impl FileRange {
    pub(super) fn write<'a>(&'a self, stripes: &'a [u8]) -> DurableWrite<'a> {
        DurableWrite {
            file: &*self.file.file,
            bytes: &stripes[self.bytes.clone()],
            offset: self.offset,
        }
    }

    /// Fails unless the result of the write shows that it is durable.
    pub(super) fn check(&self, is_linked: std::io::Result<bool>) -> Result<(), LogError> {
        let path = &self.file.path;
        // An unlinked file disappears when the process exits, so a write to it is not durable [8].
        match is_linked {
            Ok(true) => Ok(()),
            Ok(false) => Err(LogError::Missing { path: path.clone() }),
            Err(source) => Err(LogError::io(path)(source)),
        }
    }
}

/// The state of one WAL during an append.
struct WalAppend<'a> {
    log: &'a LogDevice,
    tail: MutexGuard<'a, Tail>,
    /// The trim mark (the position where replay starts) that this append makes durable. Set only if the append starts a
    /// new stripe, because stripe headers store the mark.
    mark: Option<Position>,
    /// The number of the first stripe that the append writes.
    first: u64,
    /// How much of the group has been copied into stripes so far, as (bytes, fragments).
    laid_out: (usize, u32),
    pieces: SmallVec<[FileRange; 1]>,
    outcome: Result<(), LogError>,
}

/// Appends the entries as one group to each WAL, and returns the end of each or the reason why it failed.
///
/// # Errors
/// [`LogError::Full`] if any WAL is out of space. In that case the group is appended to none.
pub(super) fn append_to_all(
    logs: &[&LogDevice],
    entries: &[LogEntry],
    submit: Submit,
) -> Result<PerWal<Result<Position, LogError>>, LogError> {
    let mut parts: PerWal<WalAppend<'_>> = logs.iter().map(|log| WalAppend::new(log)).collect();
    if let Some(first) = parts.first_mut().filter(|_| !entries.is_empty()) {
        let mut group = std::mem::take(&mut first.tail.body);
        group.clear();
        for entry in entries {
            entry.encode_into(&mut group);
        }
        let usable = parts.iter().find(|part| part.outcome.is_ok());
        let sealed = usable.and_then(|part| part.seal(&group));
        let stored = sealed.as_deref().unwrap_or(&group);
        for part in parts.iter_mut().filter(|part| part.outcome.is_ok()) {
            match part.reserve(stored.len()) {
                Err(full @ LogError::Full { .. }) => return Err(full),
                outcome => part.outcome = outcome,
            }
        }
        let mut headers = Headers::new();
        while parts.iter().any(|part| part.has_more(stored)) {
            for part in &mut parts {
                part.stage(stored, &mut headers);
            }
            write(&mut parts, submit)?;
        }
        parts[0].tail.body = group;
    }
    Ok(parts.into_iter().map(WalAppend::finish).collect())
}

/// Writes the buffered stripes of every WAL. Each WAL's files are written in order, because a file must have its first
/// stripe before the next file has one.
///
/// # Errors
/// [`LogError::Full`] if a write runs out of space. In that case every WAL rolls the group back.
fn write(parts: &mut [WalAppend<'_>], submit: Submit) -> Result<(), LogError> {
    inject_bug!(AcknowledgeBeforeSync => let submit = |writes: &[DurableWrite<'_>]| {
        let write = |it: &DurableWrite<'_>| it.file.write_all_at(it.bytes, it.offset);
        writes.iter().map(|it| write(it).map(|()| true)).collect()
    });
    let rounds = parts.iter().map(|part| part.pieces.len()).max();
    for round in 0..rounds.unwrap_or(0) {
        let is_due = |part: &WalAppend<'_>| part.outcome.is_ok() && round < part.pieces.len();
        let due = parts.iter().filter(|part| is_due(part));
        let writes: PerWal<_> = due
            .map(|part| part.pieces[round].write(&part.tail.buf))
            .collect();
        let results = submit(&writes);
        drop(writes);
        let mut full = None;
        for (part, written) in parts.iter_mut().filter(|part| is_due(part)).zip(results) {
            if let Err(error) = part.pieces[round].check(written) {
                match part.log.full_or_poisoned(&mut part.tail, error) {
                    error @ LogError::Full { .. } => full = Some(error),
                    error => part.outcome = Err(error),
                }
            }
        }
        if let Some(full) = full {
            for part in parts.iter_mut().filter(|part| part.outcome.is_ok()) {
                part.tail.restore(part.first, part.log.shape.stripe_bytes());
            }
            return Err(full);
        }
    }
    Ok(())
}

impl<'a> WalAppend<'a> {
    fn new(log: &'a LogDevice) -> WalAppend<'a> {
        let tail = log.tail.lock();
        let poisoned = tail.poison.clone().map(|reason| log.poison_error(reason));
        WalAppend {
            log,
            tail,
            mark: None,
            first: 0,
            laid_out: (0, 0),
            pieces: SmallVec::new(),
            outcome: poisoned.map_or(Ok(()), Err),
        }
    }

    /// Encrypts a group on an encrypting disk. The result is valid in all WALs of the disk, which number groups alike.
    fn seal(&self, group: &[u8]) -> Option<Vec<u8>> {
        let cipher = self.log.files.cipher.as_ref()?;
        Some(cipher.seal(&self.log.shape.cipher_context(self.tail.group), group))
    }

    /// Reserves file space for a group of `len` bytes.
    fn reserve(&mut self, len: usize) -> Result<(), LogError> {
        self.log.erase_rolled_back(&mut self.tail)?;
        let (shape, tail) = (&self.log.shape, &self.tail);
        self.first = tail.stripe + u64::from(block::fitting_bytes(tail.at, len) == 0);
        let last = last_stripe(tail.stripe, tail.at, len);
        if shape.generation(tail.stripe) != shape.generation(last) {
            self.log.release()?;
        }
        self.pieces = self.log.pieces(self.first..last + 1)?;
        Ok(())
    }

    fn has_more(&self, group: &[u8]) -> bool {
        self.outcome.is_ok() && self.laid_out.0 < group.len()
    }

    /// Copies the next step's part of the group into the stripe buffer, and determines the file ranges to write.
    fn stage(&mut self, group: &[u8], headers: &mut Headers) {
        if !self.has_more(group) {
            return self.pieces.clear();
        }
        let (previous_stripe, is_first) = (self.tail.stripe, self.laid_out.0 == 0);
        let is_large = self
            .pieces
            .last()
            .is_some_and(|piece| piece.bytes.end > STEP_BYTES);
        match is_first {
            true => self.tail.save(is_large),
            false => self.tail.buf.clear(),
        }
        let trimmed = self.mark.unwrap_or_else(|| self.log.points.lock().trimmed);
        self.log.lay_out(
            &mut self.tail,
            (group, &mut self.laid_out),
            trimmed,
            headers,
        );
        self.mark = (self.tail.stripe > previous_stripe).then_some(trimmed);
        if is_large || !is_first {
            let from = if is_first {
                self.first
            } else {
                previous_stripe + 1
            };
            match self.log.pieces(from..self.tail.stripe + 1) {
                Ok(pieces) => self.pieces = pieces,
                Err(error) => self.outcome = Err(self.log.poison(&mut self.tail, &error)),
            }
        }
    }

    /// Publishes the WAL's new end position, and keeps only the last stripe in memory.
    fn finish(mut self) -> Result<Position, LogError> {
        self.outcome?;
        let tail = &mut *self.tail;
        tail.buf
            .drain(..tail.buf.len() - self.log.shape.stripe_bytes());
        if tail.buf.capacity() > BUFFER_KEPT_BYTES {
            tail.buf.shrink_to(BUFFER_KEPT_BYTES);
            tail.body = Vec::new();
        }
        let mut points = self.log.points.lock();
        points.end = tail.position();
        points.trimmed_durable = self.mark.unwrap_or(points.trimmed_durable);
        Ok(points.end)
    }
}

impl LogDevice {
    /// Writes the entries to the blocks of all nodes and syncs once: when it returns, they are on disk [8].
    ///
    /// After a failed write or sync, the WAL rejects all further appends. [`LogError::Full`] is the exception: the
    /// group is either not written or rolled back.
    pub fn append(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
        let end = append_to_all(&[self], entries, write_sequentially)?.remove(0)?;
        Ok(Appended::new(entries, end))
    }

    fn poison_error(&self, reason: String) -> LogError {
        let path = self.dir.clone();
        LogError::Poisoned { path, reason }
    }

    /// Splits a range of stripes into one piece per file. Assigns files to the stripes and zero-fills the space if
    /// necessary.
    pub(super) fn pieces(&self, stripes: Range<u64>) -> Result<SmallVec<[FileRange; 1]>, LogError> {
        let at = |stripe: u64| (stripe - stripes.start) as usize * self.shape.stripe_bytes();
        let mut pieces = SmallVec::new();
        let mut stripe = stripes.start;
        while stripe < stripes.end {
            let generation = self.shape.generation(stripe);
            let end = stripes
                .end
                .min((generation + 1) * self.shape.stripes_per_file);
            let (bytes, offset) = (at(stripe)..at(end), self.shape.offset(stripe));
            let file = self.files.attach(generation)?;
            self.files.fill(&file, offset + bytes.len() as u64)?;
            pieces.push(FileRange {
                file,
                bytes,
                offset,
            });
            stripe = end;
        }
        Ok(pieces)
    }

    /// Splits the rest of a group into fragments and adds them to the tail's buffer. Stops at about `STEP_BYTES`.
    fn lay_out(
        &self,
        tail: &mut Tail,
        (group, laid_out): (&[u8], &mut (usize, u32)),
        trimmed: Position,
        headers: &mut Headers,
    ) {
        let stripe_bytes = self.shape.stripe_bytes();
        let (mut rest, mut index) = (&group[laid_out.0..], laid_out.1);
        while !rest.is_empty() {
            let len = block::fitting_bytes(tail.at, rest.len());
            if len == 0 {
                if index == 0 {
                    // The last stripe is full, so it need not be rewritten.
                    tail.save_full_stripe();
                }
                if tail.buf.len() > STEP_BYTES {
                    return;
                }
                tail.stripe += 1;
                tail.at = HEADER_BYTES;
                block::push_stripe(
                    &mut tail.buf,
                    self.shape.nodes,
                    self.shape.salt,
                    tail.stripe,
                    trimmed,
                );
                continue;
            }
            let (body, remaining) = rest.split_at(len);
            let start = tail.buf.len() - stripe_bytes;
            let fragment_position = FragmentPosition {
                salt: self.shape.salt,
                stripe: tail.stripe,
                at: tail.at,
            };
            let fragment = Fragment {
                group: tail.group,
                index,
                last: remaining.is_empty(),
                len,
            };
            let header = match headers.get(index as usize) {
                Some(&(at, of, header)) if (at, of) == (fragment_position, fragment) => header,
                _ => block::fragment_header(fragment_position, fragment, body),
            };
            if headers.len() == index as usize {
                headers.push((fragment_position, fragment, header));
            }
            block::put_with_header(&mut tail.buf[start..], fragment_position, &header, body);
            tail.at += FRAGMENT_HEADER_BYTES + len;
            index += 1;
            rest = remaining;
            *laid_out = (group.len() - rest.len(), index);
        }
        tail.group += 1;
    }
}

/// The stripe in which a group of `len` bytes ends if it starts at block offset `at` of `stripe`.
fn last_stripe(mut stripe: u64, mut at: usize, mut len: usize) -> u64 {
    while len > 0 {
        let fitting_bytes = block::fitting_bytes(at, len);
        if fitting_bytes == 0 {
            stripe += 1;
            at = HEADER_BYTES;
        } else {
            len -= fitting_bytes;
            at += FRAGMENT_HEADER_BYTES + fitting_bytes;
        }
    }
    stripe
}
