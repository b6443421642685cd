//! Replays a WAL: finds its end, plans the repair of its blocks and returns its entries.
//!
//! The first pass reads block headers, to order the files and find the trim mark (the position where replay starts).
//! The second reassembles each group (append) from its fragments, the parts into which block boundaries split it.
//! Below, `7.1` is fragment 1 of group 7, and `?` is a fragment that is intact in no block.
//!
//! ```text
//!   6.0  7.0  7.1  7.2        groups 6 and 7 are replayed
//!   6.0  7.0   ?   7.2        torn write: group 6 is replayed, and group 7 is erased
//!   6.0  7.0   ?   7.2  8.0   corruption: group 7 was synced before group 8 began
//! ```

use std::collections::{BTreeMap, BTreeSet};

use aurora_proto::{NodeId, NodeSet};
use bytes::Bytes;

use super::block::{
    self, BLOCK_BYTES, FRAGMENT_HEADER_BYTES, Fragment, FragmentPosition, HEADER_BYTES, Header,
};
use super::device::{Tail, WalGeometry};
use super::files::{LogFile, LogFiles};
use super::heal::PendingRepairs;
use super::misdirected::{MisdirectedBlock, MisdirectedBlocks, is_misdirected};
use super::{LogEntry, Position, frame};
use crate::disk::WalCipher;
use crate::error::LogError;

/// The result of replaying a WAL.
#[derive(Debug, Default)]
pub struct Replay {
    /// Everything appended since the last trim, in order.
    pub entries: Vec<LogEntry>,
    /// For each node, how many of its blocks needed repair.
    pub healed: BTreeMap<NodeId, u64>,
    /// The number of blocks that the disk had written to the wrong offset.
    pub misdirected: u64,
    /// Whether an incomplete append was truncated.
    pub cut: bool,
    pub(super) pending_repairs: PendingRepairs,
}

/// A file whose block headers have been read.
struct ScannedFile {
    file: LogFile,
    /// The highest generation (file sequence number) among the file's stripes, or `None` for an unused file.
    generation: Option<u64>,
}

/// The files of a WAL, classified by their block headers.
struct ClassifiedFiles {
    trimmed: Position,
    /// The files to replay, by generation, starting with the one that contains the trim mark.
    kept: BTreeMap<u64, LogFile>,
    free: Vec<LogFile>,
    misdirected: MisdirectedBlocks,
}

impl ClassifiedFiles {
    fn new(files: Vec<LogFile>, shape: &WalGeometry) -> Result<ClassifiedFiles, LogError> {
        let mut trimmed = Position::START;
        let mut live = BTreeMap::new();
        let mut free = Vec::new();
        let mut misdirected = MisdirectedBlocks::default();
        for file in files {
            let scanned = scan_headers(file, shape, &mut trimmed, &mut misdirected)?;
            match scanned.generation {
                Some(generation) => drop(live.insert(generation, scanned.file)),
                None => free.push(scanned.file),
            }
        }
        let start = shape.generation(trimmed.stripe);
        let mut kept = live.split_off(&start);
        free.splice(0..0, live.into_values());
        misdirected.claim(shape, start, &mut kept, &mut free);
        Ok(ClassifiedFiles {
            trimmed,
            kept,
            free,
            misdirected,
        })
    }

    /// Feeds the files to `scan` in log order. Fails if a file is missing from the sequence.
    fn read(&self, scan: &mut Scan<'_>) -> Result<(), LogError> {
        let expected = scan.shape.generation(self.trimmed.stripe)..;
        for (expected, (generation, file)) in expected.zip(&self.kept) {
            if *generation != expected {
                return Err(LogError::Damaged {
                    path: file.path.clone(),
                    offset: 0,
                    expected: format!("WAL file number {expected}, which is missing"),
                    got: format!("number {generation}"),
                });
            }
            scan.file(expected, file)?;
        }
        Ok(())
    }
}

pub(super) fn replay(
    files: &LogFiles,
    shape: &WalGeometry,
) -> Result<(Tail, Position, Replay), LogError> {
    let all = files.open_all()?;
    let stripe_bytes = shape.stripe_bytes() as u64;
    // Read the headers before checking lengths: they may show a newer format, whose files may have other lengths.
    let classified = ClassifiedFiles::new(all.clone(), shape)?;
    all.iter()
        .try_for_each(|file| files.check_length(file, stripe_bytes))?;
    if classified.kept.is_empty() {
        files.check_first_exists(&all)?;
    }
    let mut scan = Scan::new(files, shape, &classified);
    classified.read(&mut scan)?;
    let (tail, mut replay) = scan.finish(&classified.kept)?;
    classified.misdirected.clear(
        shape,
        classified.trimmed,
        &classified.kept,
        &mut replay.pending_repairs,
    );
    // Files after the end of the log become spares.
    let end = shape.generation(tail.stripe);
    let (used, behind): (Vec<_>, Vec<_>) =
        classified.kept.into_iter().partition(|(g, _)| *g <= end);
    for (generation, file) in &used {
        file.used_upto(match *generation == end {
            true => shape.offset(tail.stripe) + stripe_bytes,
            false => shape.file_bytes(),
        });
    }
    let mut free = classified.free;
    free.extend(behind.into_iter().map(|(_, file)| file));
    files.set(used, free);
    Ok((tail, classified.trimmed, replay))
}

/// Returns the entries before a WAL's first corruption, and the number of groups up to there. Does not write to the
/// WAL's files, but removes leftover temporary files.
pub(super) fn readable_part(
    files: &LogFiles,
    shape: &WalGeometry,
) -> Result<(Vec<LogEntry>, u64), LogError> {
    let classified = ClassifiedFiles::new(files.open_all()?, shape)?;
    let mut scan = Scan::new(files, shape, &classified);
    // Ignore the error, because the entries that were read before it are the result.
    let _ = classified.read(&mut scan);
    Ok((scan.replay.entries, scan.group - 1))
}

/// Reads a file's block headers to find its generation, the newest trim mark and any misdirected blocks. Also checks
/// the format version and the node ids.
fn scan_headers(
    file: LogFile,
    shape: &WalGeometry,
    trimmed: &mut Position,
    misdirected: &mut MisdirectedBlocks,
) -> Result<ScannedFile, LogError> {
    let mut generation = None;
    for_each_stripe(&file, shape, 0, |index, stripe| {
        for (slot, bytes) in stripe.chunks_exact(BLOCK_BYTES).enumerate() {
            let Some(header) = block::read_header(bytes, shape.salt) else {
                continue;
            };
            check(&header, stripe, &file, shape)?;
            *trimmed = (*trimmed).max(header.trimmed);
            if is_misdirected(&header, shape, index, slot) {
                let offset = index * shape.stripe_bytes() as u64 + (slot * BLOCK_BYTES) as u64;
                misdirected.add(MisdirectedBlock {
                    file: file.clone(),
                    offset,
                    stripe: header.stripe,
                    block: bytes.to_vec(),
                });
            } else {
                generation = generation.max(Some(shape.generation(header.stripe)));
            }
        }
        Ok(())
    })?;
    Ok(ScannedFile { file, generation })
}

fn check(
    header: &Header,
    stripe: &[u8],
    file: &LogFile,
    shape: &WalGeometry,
) -> Result<(), LogError> {
    if header.format > block::FORMAT {
        let (expected, got) = (block::FORMAT, header.format);
        return Err(LogError::NewerFormat {
            path: file.path.clone(),
            expected,
            got,
        });
    }
    let expected_node = shape.nodes.iter().nth(usize::from(header.slot));
    if usize::from(header.slots) != shape.nodes.len()
        || Some(header.node) != expected_node.map(|n| n.0)
    {
        let blocks = stripe.chunks_exact(BLOCK_BYTES);
        let headers = blocks.filter_map(|b| block::read_header(b, shape.salt));
        let got = headers.fold(NodeSet::EMPTY, |set, h| {
            set.with(NodeId(h.node % NodeId::LIMIT))
        });
        return Err(LogError::Slots {
            path: file.path.clone(),
            expected: shape.nodes,
            got,
        });
    }
    Ok(())
}

/// Reads the stripes of a file from index `from`, a few at a time. A file that is too short is read as far as it goes.
fn for_each_stripe(
    file: &LogFile,
    shape: &WalGeometry,
    from: u64,
    mut each: impl FnMut(u64, &[u8]) -> Result<(), LogError>,
) -> Result<(), LogError> {
    let stripe_bytes = shape.stripe_bytes() as u64;
    let len = file.file.len().map_err(LogError::io(&file.path))?;
    let stripes = shape.stripes_per_file.min(len / stripe_bytes);
    let at_once = ((1 << 20) / stripe_bytes).max(1);
    let mut buf = Vec::new();
    let mut index = from;
    while index < stripes {
        let n = at_once.min(stripes - index);
        buf.resize((n * stripe_bytes) as usize, 0);
        file.file
            .read_exact_at(&mut buf, index * stripe_bytes)
            .map_err(LogError::io(&file.path))?;
        for stripe in buf.chunks_exact(stripe_bytes as usize) {
            each(index, stripe)?;
            index += 1;
        }
    }
    Ok(())
}

/// A pass over the stripes in order.
struct Scan<'a> {
    shape: &'a WalGeometry,
    cipher: Option<&'a dyn WalCipher>,
    trimmed: Position,
    misdirected: &'a MisdirectedBlocks,
    /// Stripes with a fragment that survives only in a misdirected block. They are restored first, before other repairs
    /// can overwrite that block.
    rescued: BTreeSet<u64>,
    replay: Replay,
    /// The group expected next. `index` is its next fragment, and `body` holds its bytes so far.
    group: u64,
    index: u32,
    body: Vec<u8>,
    /// End of the last complete group: stripe and offset in its blocks.
    end: (u64, usize),
    tail: Option<Vec<u8>>,
    /// The stripe in which the last complete group begins.
    last_group_stripe: u64,
    group_stripe: u64,
    first_gap: Option<(LogFile, u64)>,
    highest_group_after_gap: u64,
    rewrite: BTreeMap<u64, Vec<u8>>,
    /// The reconstructed stripes of the newest group. Every open rewrites them, because a failed sync may have left
    /// them readable but not durable.
    recent: BTreeMap<u64, Vec<u8>>,
}

impl<'a> Scan<'a> {
    fn new(
        files: &'a LogFiles,
        shape: &'a WalGeometry,
        classified: &'a ClassifiedFiles,
    ) -> Scan<'a> {
        let (trimmed, misdirected) = (classified.trimmed, &classified.misdirected);
        Scan {
            shape,
            cipher: files.cipher.as_deref(),
            trimmed,
            misdirected,
            rescued: BTreeSet::new(),
            replay: Replay {
                misdirected: misdirected.len(),
                ..Replay::default()
            },
            group: trimmed.group,
            index: 0,
            body: Vec::new(),
            end: (trimmed.stripe, HEADER_BYTES),
            tail: None,
            last_group_stripe: trimmed.stripe,
            group_stripe: trimmed.stripe,
            first_gap: None,
            highest_group_after_gap: 0,
            rewrite: BTreeMap::new(),
            recent: BTreeMap::new(),
        }
    }

    fn file(&mut self, generation: u64, file: &LogFile) -> Result<(), LogError> {
        let first = generation * self.shape.stripes_per_file;
        let from = self.trimmed.stripe.saturating_sub(first);
        let shape = self.shape;
        for_each_stripe(file, shape, from, |index, bytes| {
            self.stripe(first + index, bytes, file)
        })
    }

    fn stripe(&mut self, stripe: u64, bytes: &[u8], file: &LogFile) -> Result<(), LogError> {
        let (shape, misdirected) = (self.shape, self.misdirected);
        let local_blocks = || bytes.chunks_exact(BLOCK_BYTES);
        let header = local_blocks()
            .chain(misdirected.blocks_of(stripe))
            .filter_map(|b| block::read_header(b, shape.salt))
            .find(|h| h.stripe == stripe);
        let trimmed = header.map_or(self.trimmed, |h| h.trimmed);
        let mut clean = Vec::with_capacity(bytes.len());
        block::push_stripe(
            &mut clean,
            self.shape.nodes,
            self.shape.salt,
            stripe,
            trimmed,
        );
        let mut fragment_position = FragmentPosition {
            salt: self.shape.salt,
            stripe,
            at: HEADER_BYTES,
        };
        let mut has_data = header.is_some()
            || misdirected.occupies_stripe(&file.path, shape.offset(stripe), shape);
        let mut has_log_fragments = false;
        loop {
            let in_place = block::any_copy(local_blocks(), fragment_position);
            let found = in_place
                .or_else(|| block::any_copy(misdirected.blocks_of(stripe), fragment_position));
            let Some((fragment, body)) = found else { break };
            if in_place.is_none() {
                self.rescued.insert(stripe);
            }
            has_data = true;
            let at = fragment_position.at;
            let behind = at + FRAGMENT_HEADER_BYTES + fragment.len;
            if self.take(fragment, body, stripe, behind, file, at)? {
                block::put_fragment(&mut clean, fragment_position, fragment, body);
                has_log_fragments = true;
            }
            fragment_position.at = behind;
        }
        self.keep(stripe, bytes, clean, has_data, has_log_fragments);
        Ok(())
    }

    /// Consumes the next fragment. Returns false once the sequence of fragments has a gap.
    fn take(
        &mut self,
        fragment: Fragment,
        body: &[u8],
        stripe: u64,
        behind: usize,
        file: &LogFile,
        at: usize,
    ) -> Result<bool, LogError> {
        if fragment.group < self.group {
            // Skip a fragment of a group before the trim mark. It cannot be left from a torn write, because every open
            // erases those.
            if self.first_gap.is_none() && self.index == 0 {
                self.end = (stripe, behind);
            }
            return Ok(self.first_gap.is_none());
        }
        if self.first_gap.is_some() || fragment.group != self.group || fragment.index != self.index
        {
            self.highest_group_after_gap = self.highest_group_after_gap.max(fragment.group);
            self.first_gap
                .get_or_insert_with(|| (file.clone(), self.shape.offset(stripe) + at as u64));
            return Ok(false);
        }
        if self.index == 0 {
            self.group_stripe = stripe;
        }
        self.body.extend_from_slice(body);
        self.index += 1;
        if fragment.last {
            self.decode_group().map_err(|got| LogError::Damaged {
                path: file.path.clone(),
                offset: self.shape.offset(stripe),
                expected: format!("the records of write {}", self.group),
                got,
            })?;
            self.group += 1;
            self.index = 0;
            self.end = (stripe, behind);
            self.last_group_stripe = self.group_stripe;
            self.recent = self.recent.split_off(&self.group_stripe);
        }
        Ok(true)
    }

    /// Adds the entries of the group that has just been completed. An error describes the bytes that it has instead.
    fn decode_group(&mut self) -> Result<(), String> {
        let mut body = std::mem::take(&mut self.body);
        if let Some(cipher) = self.cipher {
            let opened = cipher.open(&self.shape.cipher_context(self.group), body);
            body = opened.ok_or("bytes that fail authentication")?;
        }
        frame::decode_group(&Bytes::from(body), &mut self.replay.entries)
            .map_err(|error| format!("bytes that cannot be decoded ({error})"))
    }

    /// Schedules a rewrite if the reconstructed stripe `clean` differs from the disk, and keeps it in case it belongs
    /// to the newest group.
    fn keep(
        &mut self,
        stripe: u64,
        bytes: &[u8],
        clean: Vec<u8>,
        has_data: bool,
        has_log_fragments: bool,
    ) {
        if !has_log_fragments {
            if has_data {
                self.rewrite.insert(stripe, vec![0; bytes.len()]);
            }
            return;
        }
        if bytes != clean {
            let blocks = bytes
                .chunks_exact(BLOCK_BYTES)
                .zip(clean.chunks_exact(BLOCK_BYTES));
            for (node, (on_disk, reconstructed)) in self.shape.nodes.iter().zip(blocks) {
                if on_disk != reconstructed {
                    *self.replay.healed.entry(node).or_default() += 1;
                }
            }
            self.rewrite.insert(stripe, clean.clone());
        }
        self.recent.insert(stripe, clean);
    }

    fn finish(mut self, files: &BTreeMap<u64, LogFile>) -> Result<(Tail, Replay), LogError> {
        if let Some((file, offset)) = self
            .first_gap
            .clone()
            .filter(|_| self.highest_group_after_gap > self.group)
        {
            return Err(LogError::Damaged {
                path: file.path,
                offset,
                expected: format!("part {} of write {}", self.index, self.group),
                got: format!(
                    "damaged data, followed by write {}",
                    self.highest_group_after_gap
                ),
            });
        }
        self.misdirected
            .check_all_replayed(self.group, self.shape, files)?;
        self.cut_unfinished();
        let recent = self.recent.range(self.last_group_stripe..=self.end.0);
        let mut writes: BTreeMap<u64, Vec<u8>> = recent.map(|(s, b)| (*s, b.clone())).collect();
        for (stripe, bytes) in std::mem::take(&mut self.rewrite) {
            writes.entry(stripe).or_insert(bytes);
        }
        let mut rescued = std::mem::take(&mut self.rescued);
        while let Some(stripe) = self
            .misdirected
            .next_to_restore(&rescued, self.shape, files)
        {
            rescued.remove(&stripe);
            if let Some(bytes) = writes.remove(&stripe) {
                self.write(BTreeMap::from([(stripe, bytes)]), files);
            }
        }
        self.write(writes, files);
        let buf = self.tail.take().unwrap_or_else(|| {
            let mut empty = Vec::new();
            block::push_stripe(
                &mut empty,
                self.shape.nodes,
                self.shape.salt,
                self.end.0,
                self.trimmed,
            );
            empty
        });
        Ok((
            Tail::new(buf, self.end.0, self.end.1, self.group),
            self.replay,
        ))
    }

    /// Erases the fragments of an incomplete group from the reconstructed stripes.
    fn cut_unfinished(&mut self) {
        self.replay.cut = self.index > 0 || self.first_gap.is_some();
        let (stripe, at) = self.end;
        let torn = self.recent.split_off(&(stripe + 1));
        let behind: Vec<u64> = self
            .rewrite
            .range(stripe + 1..)
            .map(|(s, _)| *s)
            .chain(torn.into_keys())
            .collect();
        let zeros = vec![0; self.shape.stripe_bytes()];
        for stripe in behind {
            self.rewrite.insert(stripe, zeros.clone());
        }
        for stripes in [&mut self.recent, &mut self.rewrite] {
            if let Some(clean) = stripes.get_mut(&stripe) {
                clean
                    .chunks_exact_mut(BLOCK_BYTES)
                    .for_each(|block| block[at..].fill(0));
            }
        }
        self.mark_tail(stripe);
        self.tail = self.recent.get(&stripe).cloned();
    }

    /// Writes the trim mark into the new last stripe. The mark may have been only in a stripe that was just truncated,
    /// and the files before the mark are about to be recycled.
    fn mark_tail(&mut self, stripe: u64) {
        let Some(tail) = self.recent.get_mut(&stripe) else {
            return;
        };
        let (nodes, salt) = (self.shape.nodes, self.shape.salt);
        block::set_mark(tail, nodes, salt, stripe, self.trimmed);
    }

    fn write(&mut self, writes: BTreeMap<u64, Vec<u8>>, files: &BTreeMap<u64, LogFile>) {
        let shape = self.shape;
        let locate = |(stripe, bytes)| {
            let file = files.get(&shape.generation(stripe))?;
            Some((file.clone(), shape.offset(stripe), bytes))
        };
        self.replay
            .pending_repairs
            .push(writes.into_iter().filter_map(locate));
    }
}
