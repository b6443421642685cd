//! A stable sort of rows by their packed keys, on all cores.
//!
//! The highest bits of the keys first spread the rows over buckets that fit in the CPU cache, and each thread then sorts
//! whole buckets. Only a bucket whose packed keys are all equal can stay large. Its pieces are sorted and merged.

use std::cmp::Ordering;

use aurora_datum::Result;

use super::packed::{PackedKeys, Place};
use crate::execute::env::Run;
use crate::execute::host::Timed;
use crate::execute::threads::in_parallel;

/// Rows that one thread sorts between two checks for an interrupt.
const PIECE_ROWS: usize = 1 << 14;
/// The ends of more buckets would not stay in the CPU cache while they are filled.
const BUCKET_BITS: u32 = 10;

/// `compare_rows` gets the numbers of two rows whose order the packed keys leave open.
pub(super) fn sort_places(
    run: &Run,
    waiter: Timed<'_>,
    PackedKeys {
        mut places,
        is_exact,
        ..
    }: PackedKeys,
    compare_rows: impl Fn(usize, usize) -> Ordering + Sync,
) -> Result<Vec<Place>> {
    let compare = |a: &Place, b: &Place| a.0.cmp(&b.0).then_with(|| compare_rows(a.1, b.1));
    let sort = |piece: &mut [Place]| match is_exact {
        true => piece.sort_by_key(|(packed, _)| *packed),
        false => piece.sort_by(compare),
    };
    if places.len() <= PIECE_ROWS {
        sort(&mut places);
        return Ok(places);
    }
    let mut buckets = Vec::new();
    distribute(waiter, &mut places, is_exact, &mut buckets)?;
    let pieces = buckets
        .iter_mut()
        .flat_map(|bucket| bucket.chunks_mut(PIECE_ROWS));
    in_parallel(run, waiter, pieces.collect(), |piece, waiter| {
        sort(piece);
        waiter.check()
    })?;
    let mut sorted_rows = PIECE_ROWS;
    while buckets.iter().any(|bucket| bucket.len() > sorted_rows) {
        let pairs = buckets
            .iter_mut()
            .flat_map(|bucket| bucket.chunks_mut(2 * sorted_rows))
            .filter(|pair| pair.len() > sorted_rows);
        in_parallel(run, waiter, pairs.collect(), |pair, waiter| {
            merge_pair(waiter, pair, sorted_rows, compare)
        })?;
        sorted_rows *= 2;
    }
    Ok(places)
}

/// Moves the places into buckets of ascending keys, and lists those that must still be sorted.
fn distribute<'b>(
    waiter: Timed<'_>,
    mut places: &'b mut [Place],
    is_exact: bool,
    buckets: &mut Vec<&'b mut [Place]>,
) -> Result<()> {
    if places.len() < 2 || is_exact && places.is_sorted_by_key(|(packed, _)| *packed) {
        return Ok(());
    }
    let differing = match places.len() > PIECE_ROWS {
        true => places
            .iter()
            .fold(0, |bits, place| bits | (place.0 ^ places[0].0)),
        false => 0,
    };
    let Some(highest) = differing.checked_ilog2() else {
        buckets.push(places);
        return Ok(());
    };
    let shift = (highest + 1).saturating_sub(BUCKET_BITS);
    let bucket_of = |place: &Place| (place.0 >> shift) as usize % (1 << BUCKET_BITS);
    let mut counts = vec![0; 1 << BUCKET_BITS];
    places
        .iter()
        .for_each(|place| counts[bucket_of(place)] += 1);
    let starts = counts
        .iter()
        .scan(0, |end, count| Some(std::mem::replace(end, *end + count)));
    let (mut next, unsorted): (Vec<usize>, _) = (starts.collect(), places.to_vec());
    for piece in unsorted.chunks(PIECE_ROWS) {
        waiter.check()?;
        for place in piece {
            let target = &mut next[bucket_of(place)];
            places[*target] = *place;
            *target += 1;
        }
    }
    drop(unsorted);
    for count in counts {
        let bucket;
        (bucket, places) = places.split_at_mut(count);
        distribute(waiter, bucket, is_exact, buckets)?;
    }
    Ok(())
}

/// Merges the sorted places before `split` with those after it. Unlike the standard sort, it can be interrupted.
fn merge_pair(
    waiter: Timed<'_>,
    places: &mut [Place],
    split: usize,
    compare: impl Fn(&Place, &Place) -> Ordering,
) -> Result<()> {
    let first = places[..split].to_vec();
    let (mut left, mut right) = (0, split);
    // What remains of the second part at the end is in its place.
    while let Some(place) = first.get(left) {
        let target = left + right - split;
        if target.is_multiple_of(PIECE_ROWS) {
            waiter.check()?;
        }
        if places
            .get(right)
            .is_some_and(|other| compare(other, place).is_lt())
        {
            places[target] = places[right];
            right += 1;
        } else {
            places[target] = *place;
            left += 1;
        }
    }
    Ok(())
}
