//! Copies, searches and sorts that a timeout or a cancel request can stop.
//!
//! A value can have a gigabyte, and even the simplest pass over that can take seconds. These passes check for an
//! [interrupt](crate::interrupt) once for each full chunk, so a value that is shorter than a chunk costs nothing extra.

use std::cmp::Ordering;
use std::iter::{from_fn, repeat_n};
use std::sync::Arc;

use memchr::memmem::Finder;

use crate::error::Result;
use crate::identifier::truncated;
use crate::interrupt::{check, free_large, spend, step};

pub(crate) const CHUNK_BYTES: usize = 1 << 20;
pub(crate) const CHUNK_ITEMS: usize = 1 << 16;

/// For a loop over single bytes or characters, given a number that changes by one in each round.
#[inline]
pub(crate) fn tick(round: usize) -> Result<()> {
    match round % CHUNK_BYTES == CHUNK_BYTES - 1 {
        true => check(),
        false => Ok(()),
    }
}

/// The bytes in chunks.
pub(crate) fn chunks(bytes: &[u8]) -> impl DoubleEndedIterator<Item = Result<&[u8]>> {
    bytes.chunks(CHUNK_BYTES).map(|chunk| match chunk.len() {
        CHUNK_BYTES => check().map(|()| chunk),
        _ => Ok(chunk),
    })
}

/// The text in chunks of whole characters.
pub(crate) fn text_chunks(mut text: &str) -> impl Iterator<Item = Result<&str>> {
    from_fn(move || {
        let chunk = truncated(text, CHUNK_BYTES);
        text = &text[chunk.len()..];
        match text.is_empty() {
            true => (!chunk.is_empty()).then_some(Ok(chunk)),
            false => Some(check().map(|()| chunk)),
        }
    })
}

/// Copies the parts into one allocation.
pub(crate) fn concat_bytes<'a>(parts: impl Iterator<Item = &'a [u8]> + Clone) -> Result<Arc<[u8]>> {
    let mut all = Arc::<[u8]>::new_uninit_slice(parts.clone().map(<[u8]>::len).sum());
    let mut free = Arc::get_mut(&mut all).unwrap_or_else(|| unreachable!("a new Arc is shared"));
    for part in parts {
        for chunk in chunks(part) {
            let chunk = chunk?;
            let (target, rest) = free.split_at_mut(chunk.len());
            // SAFETY: `target` has the length of `chunk`, and is in another allocation.
            unsafe {
                std::ptr::copy_nonoverlapping(
                    chunk.as_ptr(),
                    target.as_mut_ptr().cast::<u8>(),
                    chunk.len(),
                )
            };
            free = rest;
        }
    }
    assert!(free.is_empty(), "the parts have changed their length");
    // SAFETY: no byte is free, so each has been written.
    Ok(unsafe { all.assume_init() })
}

/// As [`concat_bytes`], for text.
pub(crate) fn concat<'a>(parts: impl Iterator<Item = &'a str> + Clone) -> Result<Arc<str>> {
    let bytes = concat_bytes(parts.map(str::as_bytes))?;
    // SAFETY: the bytes are those of whole strings, and `str` has the layout of `[u8]`.
    Ok(unsafe { Arc::from_raw(Arc::into_raw(bytes) as *const str) })
}

/// Collects items that are cheap to make, such as the clones of an array's elements.
#[inline]
pub(crate) fn collect<T: Send + 'static>(mut items: impl Iterator<Item = T>) -> Result<Vec<T>> {
    let (least, most) = items.size_hint();
    if most.is_some_and(|most| most < CHUNK_ITEMS) {
        return Ok(items.collect());
    }
    let mut all = Vec::with_capacity(least);
    loop {
        let full = all.len() + CHUNK_ITEMS;
        all.extend(items.by_ref().take(CHUNK_ITEMS));
        if all.len() < full {
            return Ok(all);
        } else if let Err(error) = check() {
            free_large(all);
            return Err(error);
        }
    }
}

/// As [`collect`], for clones of the items.
#[inline]
pub(crate) fn cloned<'a, T: Clone + Send + 'static>(
    items: impl IntoIterator<Item = &'a T>,
) -> Result<Vec<T>> {
    collect(items.into_iter().cloned())
}

/// Appends a text to another.
#[inline]
pub(crate) fn append(out: &mut String, text: &str) -> Result<()> {
    if text.len() <= CHUNK_BYTES {
        out.push_str(text);
        return Ok(());
    }
    out.reserve(text.len());
    text_chunks(text).try_for_each(|chunk| chunk.map(|chunk| out.push_str(chunk)))
}

/// A copy of a text.
pub(crate) fn owned(text: &str) -> Result<String> {
    let mut out = String::with_capacity(text.len());
    append(&mut out, text).map(|()| out)
}

/// A copy of a text that is cheap to clone.
#[inline]
pub(crate) fn shared(text: &str) -> Result<Arc<str>> {
    match text.len() <= CHUNK_BYTES {
        true => Ok(text.into()),
        false => concat(std::iter::once(text)),
    }
}

/// A text `count` times. The caller has checked the size of the result.
pub(crate) fn repeat(text: &str, count: usize) -> Result<Arc<str>> {
    if text.len() * count <= CHUNK_BYTES {
        return Ok(text.repeat(count).into());
    } else if text.len() >= CHUNK_BYTES {
        return concat(repeat_n(text, count));
    }
    let per_block = CHUNK_BYTES.div_ceil(text.len());
    let block = text.repeat(per_block);
    concat(
        repeat_n(block.as_str(), count / per_block)
            .chain([&block[..count % per_block * text.len()]]),
    )
}

/// The length in bytes of the longest prefix whose characters all pass a test.
#[inline]
pub(crate) fn span(text: &str, test: impl Fn(char) -> bool) -> Result<usize> {
    let mut next_check = CHUNK_BYTES;
    for (at, c) in text.char_indices() {
        if !test(c) {
            return Ok(at);
        } else if at >= next_check {
            next_check += CHUNK_BYTES;
            check()?;
        }
    }
    Ok(text.len())
}

/// The offsets at which `wanted` occurs, without overlaps. An empty `wanted` occurs at the start without end.
pub(crate) fn matches(bytes: &[u8], wanted: &[u8]) -> impl Iterator<Item = Result<usize>> {
    // Nothing can interrupt a finder, so it searches for the first chunk only.
    let (head, rest) = wanted.split_at(wanted.len().min(CHUNK_BYTES));
    let finder = (wanted.len() <= bytes.len()).then(|| Finder::new(head));
    let (mut start, mut count, mut next_check) = (0, 0, CHUNK_BYTES);
    let mut next = move || -> Result<Option<usize>> {
        while let Some(finder) = &finder
            && start + wanted.len() <= bytes.len()
        {
            if start >= next_check {
                next_check = start + CHUNK_BYTES;
                check()?;
            }
            // The windows overlap, so that each occurrence is whole in one of them.
            let window = &bytes[start..bytes.len().min(start + CHUNK_BYTES + head.len())];
            if let Some(at) = finder.find(window).map(|at| start + at) {
                if !rest.is_empty() && !starts_with(&bytes[at + head.len()..], rest)? {
                    check()?;
                    start = at + 1;
                    continue;
                }
                (start, count) = (at + wanted.len(), count + 1);
                return step(count).map(|()| Some(at));
            }
            start += CHUNK_BYTES;
        }
        Ok(None)
    };
    from_fn(move || next().transpose())
}

fn starts_with(mut bytes: &[u8], prefix: &[u8]) -> Result<bool> {
    for chunk in chunks(prefix) {
        match bytes.strip_prefix(chunk?) {
            Some(rest) => bytes = rest,
            None => return Ok(false),
        }
    }
    Ok(true)
}

/// The first offset at which `wanted` occurs.
pub(crate) fn find(bytes: &[u8], wanted: &[u8]) -> Result<Option<usize>> {
    match bytes.len().max(wanted.len()) <= CHUNK_BYTES {
        true => Ok(memchr::memmem::find(bytes, wanted)),
        false => matches(bytes, wanted).next().transpose(),
    }
}

/// The parts of a text between the occurrences of a separator, which must not be empty.
pub(crate) fn split<'t>(text: &'t str, separator: &str) -> impl Iterator<Item = Result<&'t str>> {
    let mut start = 0;
    let ends = matches(text.as_bytes(), separator.as_bytes()).chain([Ok(text.len())]);
    ends.map(move |end| {
        end.map(|end| &text[std::mem::replace(&mut start, end + separator.len())..end])
    })
}

/// The byte offset after `characters` characters, or the end. Counting whole chunks is so fast that it needs no checks.
pub(crate) fn offset(text: &str, mut characters: usize) -> usize {
    if characters >= text.len() {
        return text.len();
    }
    let mut start = 0;
    while characters >= CHUNK_BYTES && start < text.len() {
        let chunk = truncated(&text[start..], CHUNK_BYTES);
        (start, characters) = (start + chunk.len(), characters - chunk.chars().count());
    }
    text[start..]
        .char_indices()
        .nth(characters)
        .map_or(text.len(), |(at, _)| start + at)
}

/// A text without the spaces at its end. Comparing whole blocks is so fast that it needs no checks.
#[inline]
pub(crate) fn unpadded(mut text: &str) -> &str {
    const BLOCK: [u8; 32] = [b' '; 32];
    while text.as_bytes().ends_with(&BLOCK) {
        text = &text[..text.len() - BLOCK.len()];
    }
    text.trim_end_matches(' ')
}

const BLOCK_BYTES: usize = 128;

/// The length of the first blocks whose bytes all pass a test. A block has no early exit, so that it is vectorized.
#[cold]
fn passing<'a>(blocks: impl Iterator<Item = &'a [u8]>, test: impl Fn(u8) -> bool) -> usize {
    let faults = |block: &[u8]| {
        block
            .iter()
            .fold(0, |any, &byte| any | u8::from(!test(byte)))
    };
    blocks.take_while(|block| faults(block) == 0).count() * BLOCK_BYTES
}

/// How many bytes at the start pass a simple test. Testing whole blocks is so fast that it needs no checks.
#[inline]
pub(crate) fn leading(text: &str, test: impl Fn(u8) -> bool + Copy) -> usize {
    let (bytes, mut at) = (text.as_bytes(), 0);
    while bytes.get(at).is_some_and(|&byte| test(byte)) {
        at += 1;
        if at == BLOCK_BYTES {
            at += passing(bytes[at..].chunks_exact(BLOCK_BYTES), test);
        }
    }
    at
}

/// As [`leading`], at the end.
#[inline]
pub(crate) fn trailing(text: &str, test: impl Fn(u8) -> bool + Copy) -> usize {
    let (bytes, mut end) = (text.as_bytes(), text.len());
    while end > 0 && test(bytes[end - 1]) {
        end -= 1;
        if bytes.len() - end == BLOCK_BYTES {
            end -= passing(bytes[..end].rchunks_exact(BLOCK_BYTES), test);
        }
    }
    bytes.len() - end
}

/// A stable sort. `size` gives the number of bytes that a comparison with an item may read.
pub(crate) fn sorted<T>(
    mut items: Vec<T>,
    size: impl Fn(&T) -> usize + Copy,
    order: impl Fn(&T, &T) -> Ordering + Copy,
) -> Result<Vec<T>> {
    const FEW: usize = 8;
    const RUN_MAX: usize = 1 << 14;
    let count = items.len();
    if count <= FEW || count <= RUN_MAX && items.iter().map(size).sum::<usize>() <= 16 * CHUNK_BYTES
    {
        items.sort_by(order);
        return Ok(items);
    }
    check()?;
    let right = items.split_off(count / 2);
    items.shrink_to_fit();
    let left = sorted(items, size, order)?;
    let mut right = sorted(right, size, order)?.into_iter().peekable();
    let mut merged = Vec::with_capacity(count);
    for item in left {
        let units = 16 + size(&item);
        while let Some(less) = right.next_if(|other| order(other, &item).is_lt()) {
            spend(units)?;
            merged.push(less);
        }
        spend(units)?;
        merged.push(item);
    }
    merged.extend(right);
    Ok(merged)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};
    use std::thread::{ThreadId, current};

    use super::*;
    use crate::error::SqlState;
    use crate::interrupt::watching;

    struct Witness(Sender<ThreadId>);

    impl Drop for Witness {
        fn drop(&mut self) {
            let _ = self.0.send(current().id());
        }
    }

    #[test]
    fn a_copy_has_every_item() {
        for count in [0, CHUNK_ITEMS - 1, CHUNK_ITEMS, 2 * CHUNK_ITEMS + 1] {
            assert!(collect(0..count).unwrap().into_iter().eq(0..count));
        }
    }

    #[test]
    fn a_canceled_copy_stops_and_is_freed_by_another_thread() {
        let (sender, freed) = channel();
        free_large(Witness(sender.clone()));
        assert_eq!(freed.recv(), Ok(current().id()));
        let items = (0..3 * CHUNK_ITEMS).map(move |_| Witness(sender.clone()));
        let cancel = || Err(SqlState::QUERY_CANCELED.error("canceled"));
        assert!(watching(&cancel, || collect(items)).is_err());
        let elsewhere = freed.iter().filter(|thread| *thread != current().id());
        assert_eq!(elsewhere.count(), CHUNK_ITEMS);
    }
}
