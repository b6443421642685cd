//! Exclusion constraints: what a row claims, and how the rows with conflicting claims are found.
//!
//! The constraint is an inverted index. Each of its parts also returns a [`ClaimPart`], and two rows conflict if all their
//! parts do. Besides its ordinary entries, a row has one entry for its claim:
//!
//! ```text
//!   255 | group | level | lower position | upper position | digest
//! ```
//! The *group* is a hash of the parts that are compared with `=`. The positions are those of the first range, and a range
//! of level `n` is shorter than `4^n`. So whatever overlaps `[100, 110]` starts in `97..=110` if its level is 1, and in
//! `85..=110` if it is 2. The digest makes the entry change whenever the claim does, which tells a commit what to check.

use aurora_page::{KeyBuf, Value, decode_bound, prefix_end};
use serde::{Deserialize, Serialize};

use crate::error::Attempt;
use crate::locks::Span;
use crate::schema::inverted::{entry_prefix, open_prefix};
use crate::schema::table::Table;

/// The part number of the entries of claims.
pub(crate) const CLAIM_PART: u8 = u8::MAX;
const LEVEL_BITS: u32 = 2;

/// The values that a range covers.
#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub struct ClaimedRange {
    /// The start and the exclusive end of each span, in order.
    pub spans: Vec<[Vec<u8>; 2]>,
    /// The lowest and the highest bound as numbers. A higher bound never has a lower number.
    pub positions: [u64; 2],
    /// Whether each of those two bounds is covered.
    pub includes: [bool; 2],
}

/// A row's value in one part of an exclusion constraint, with the operator. Stored hashes depend on its encoding.
#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub enum ClaimPart {
    /// `=`, with the value's sort key.
    Equal(Vec<u8>),
    /// `<>`, with the value's sort key.
    Unequal(Vec<u8>),
    /// `&&`
    Overlap(ClaimedRange),
    /// `-|-`
    Adjacent(ClaimedRange),
}

impl ClaimPart {
    /// Encodes the result of a part's expression: its claim, unless it can conflict with nothing, then its key list.
    pub fn pack(part: Option<&ClaimPart>, keys: &[u8]) -> Vec<u8> {
        let mut bytes = postcard::to_extend(&part, Vec::new()).expect("a vector takes any claim");
        bytes.extend_from_slice(keys);
        bytes
    }

    fn conflicts_with(&self, other: &ClaimPart) -> bool {
        match (self, other) {
            (ClaimPart::Equal(a), ClaimPart::Equal(b)) => a == b,
            (ClaimPart::Unequal(a), ClaimPart::Unequal(b)) => a != b,
            (ClaimPart::Overlap(a), ClaimPart::Overlap(b)) => a.spans.iter().any(|[start, end]| {
                let next = b.spans.partition_point(|span| span[1] <= *start);
                b.spans.get(next).is_some_and(|span| span[0] < *end)
            }),
            (ClaimPart::Adjacent(a), ClaimPart::Adjacent(b)) => {
                [(a, b), (b, a)].iter().any(|(left, right)| {
                    left.spans.last().map(|span| &span[1])
                        == right.spans.first().map(|span| &span[0])
                })
            }
            _ => false,
        }
    }
}

/// FNV-1a. It is stored, so it cannot be the hash of a library that may change.
fn extend_hash(hash: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(hash, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
    })
}

const EMPTY_HASH: u64 = 0xcbf2_9ce4_8422_2325;

/// What one row claims under one constraint.
#[derive(PartialEq)]
pub(crate) struct Claim {
    parts: Vec<ClaimPart>,
    group: u64,
    digest: u64,
}

/// Returns the first key of an index's tree that is at least the given one.
pub(crate) type Seek<'s> = &'s dyn Fn(&KeyBuf) -> Attempt<Option<KeyBuf>>;

impl Claim {
    /// Removes the claim from the results of the parts, which leaves their key lists. A row with a null or an empty
    /// range has no claim.
    pub fn take_from(results: &mut [Value]) -> Option<Claim> {
        let (mut parts, mut group, mut digest) = (Vec::new(), EMPTY_HASH, EMPTY_HASH);
        for result in results.iter_mut() {
            let Value::Bytes(bytes) = result else {
                continue;
            };
            let (part, keys) = postcard::take_from_bytes::<Option<ClaimPart>>(bytes).ok()?;
            let length = bytes.len() - keys.len();
            digest = extend_hash(digest, bytes.drain(..length).as_slice());
            if let Some(ClaimPart::Equal(key)) = &part {
                group = extend_hash(group, key);
            }
            parts.extend(part);
        }
        (parts.len() == results.len()).then_some(Claim {
            parts,
            group,
            digest,
        })
    }

    pub fn conflicts_with(&self, other: &Claim) -> bool {
        self.parts
            .iter()
            .zip(&other.parts)
            .all(|(own, other)| own.conflicts_with(other))
    }

    /// The positions of the first range, and whether another range can conflict with it at each.
    fn bounds(&self) -> ([u64; 2], [bool; 2]) {
        let first = self.parts.iter().find_map(|part| match part {
            ClaimPart::Overlap(range) => Some((range.positions, range.includes)),
            ClaimPart::Adjacent(range) => Some((range.positions, [true; 2])),
            _ => None,
        });
        first.unwrap_or(([0; 2], [true; 2]))
    }

    /// What the row's writer locks. Bookings that end and start at the same time get disjoint spans.
    pub fn span(&self, tree: &Table) -> Span {
        let ([low, high], [has_low, has_high]) = self.bounds();
        let first = low.saturating_add(u64::from(!has_low));
        let party = self.parts.iter().find_map(|part| match part {
            ClaimPart::Unequal(key) => Some(extend_hash(EMPTY_HASH, key) as u16),
            _ => None,
        });
        Span {
            group: extend_hash(self.group, &tree.id.0.to_le_bytes()) as u32,
            party: party.unwrap_or(0),
            first,
            last: high.saturating_sub(u64::from(!has_high)).max(first),
        }
    }

    fn key_start(&self, level: u8, lower: u64) -> Vec<u8> {
        [
            &self.group.to_be_bytes()[..],
            &[level][..],
            &lower.to_be_bytes()[..],
        ]
        .concat()
    }

    /// The key of the claim's entry.
    pub fn stored_key(&self) -> Vec<u8> {
        let [low, high] = self.bounds().0;
        let level =
            (u64::BITS - high.saturating_sub(low).leading_zeros()).div_ceil(LEVEL_BITS) as u8;
        [
            &[CLAIM_PART][..],
            &self.key_start(level, low)[..],
            &high.to_be_bytes()[..],
            &self.digest.to_be_bytes()[..],
        ]
        .concat()
    }

    /// The level and the positions in a stored key, if it is a claim of the same group.
    fn neighbour(&self, stored: &[u8]) -> Option<(u8, [u64; 2])> {
        let (level, rest) = stored
            .strip_prefix(&[CLAIM_PART])?
            .strip_prefix(&self.group.to_be_bytes())?
            .split_first()?;
        let (positions, _) = rest.as_chunks::<8>();
        Some((
            *level,
            positions.first_chunk::<2>()?.map(u64::from_be_bytes),
        ))
    }

    /// Returns the primary key of a row other than `own` whose claim conflicts with this one. `claim_of` reads a row's
    /// present claim, so `seek` may return stale entries. The search skips the levels that have no entries.
    pub fn find_conflict(
        &self,
        (tree, seek): (&Table, Seek<'_>),
        own: Option<&[u8]>,
        claim_of: &dyn Fn(&[u8]) -> Attempt<Option<Claim>>,
    ) -> Attempt<Option<KeyBuf>> {
        let [low, high] = self.bounds().0;
        let earliest =
            |level: u8| low.saturating_sub(!u64::MAX.unbounded_shl(u32::from(level) * LEVEL_BITS));
        let start_of = |level: u8| open_prefix(CLAIM_PART, &self.key_start(level, earliest(level)));
        let mut from = start_of(0);
        while let Some(mut entry) = seek(&from)? {
            let values = decode_bound(&tree.schema, &entry).values;
            let Some(Value::Bytes(stored)) = values.first() else {
                break;
            };
            from = match self.neighbour(stored) {
                None | Some((u8::MAX, _)) => break,
                Some((level, [lower, _])) if lower > high => start_of(level + 1),
                Some((level, [lower, _])) if lower < earliest(level) => start_of(level),
                Some((_, [_, upper])) => {
                    let (prefix, row) = entry.split_at(entry_prefix(stored).len());
                    let other = if upper >= low && own != Some(row) {
                        claim_of(row)?
                    } else {
                        None
                    };
                    match other {
                        Some(other) if self.conflicts_with(&other) => {
                            return Ok(Some(KeyBuf::from_slice(row)));
                        }
                        // Under `<>`, any number of rows can repeat this claim. One of them stands for all.
                        Some(other) if other == *self && *stored == self.stored_key() => {
                            let Some(end) = prefix_end(prefix) else { break };
                            end
                        }
                        _ => {
                            entry.push(0);
                            entry
                        }
                    }
                }
            };
        }
        Ok(None)
    }
}
