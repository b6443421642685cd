//! Encodes and decodes a manifest's timelines: the current one, the abandoned ones, and those of the snapshots.
//!
//! Each recovery adds an interval to the present timeline, and each snapshot or backtrack keeps a copy of it. A
//! manifest with few intervals stores every timeline whole, as [`History::encode`] does. A larger one stores only what
//! a timeline does not share with an earlier one:
//!
//! ```text
//!   0 | base | shared | count | for each interval: origin, distance from the interval before, length (0 = open)
//! ```
//! All fields are varints. The leading 0 marks this encoding. The first `shared` intervals are copied from the current
//! timeline if `base` is 0, or from the previously stored timeline if it is 1. Then `count` further intervals follow.
//! An interval's distance is its first LSN minus the previous interval's last LSN. Origins and distances rarely change,
//! so each is stored as its XOR with the previous one.

use aurora_page::{Lsn, VolumeId};
use aurora_redo::varint::{Reader, put_u64};
use aurora_redo::{History, Interval, RedoError};

use crate::manifest::Manifest;

/// Timelines are stored whole while the current one, and all others together, stay within these interval counts. That
/// takes up to about 70 KB, and older releases can read it.
const UNSHARED_CURRENT_MAX: usize = 4096;
const UNSHARED_OTHERS_MAX: usize = 256;
/// The first byte of the shared-prefix encoding. It is unambiguous, because a whole timeline with an interval count of
/// 0 has no further bytes.
const SHARED_PREFIX_MARKER: u8 = 0;

impl Manifest {
    /// Counts the intervals of all retained timelines. A shared interval counts once for each timeline that has it.
    pub fn intervals(&self) -> usize {
        self.histories().map(|it| it.intervals().len()).sum()
    }

    /// Whether the timelines use the shared-prefix encoding.
    pub(crate) fn shares_timelines(&self) -> bool {
        let current = self.history.intervals().len();
        current > UNSHARED_CURRENT_MAX || self.intervals() - current > UNSHARED_OTHERS_MAX
    }
}

/// Encodes each of [`Manifest::histories`].
pub(crate) fn encode(manifest: &Manifest) -> Vec<Vec<u8>> {
    if !manifest.shares_timelines() {
        return manifest.histories().map(History::encode).collect();
    }
    let mut bases: [&[Interval]; 2] = [&[], &[]];
    let mut all = Vec::new();
    for history in manifest.histories() {
        all.push(encode_sharing(history.intervals(), bases));
        bases = [manifest.history.intervals(), history.intervals()];
    }
    all
}

fn encode_sharing(intervals: &[Interval], bases: [&[Interval]; 2]) -> Vec<u8> {
    let common = |base: &[Interval]| {
        let pairs = base.iter().zip(intervals);
        pairs.take_while(|(a, b)| a == b).count()
    };
    let [shared_with_current, shared_with_previous] = bases.map(common);
    let (shared, own) = intervals.split_at(shared_with_current.max(shared_with_previous));
    let mut out = vec![
        SHARED_PREFIX_MARKER,
        u8::from(shared_with_previous > shared_with_current),
    ];
    put_u64(&mut out, shared.len() as u64);
    put_u64(&mut out, own.len() as u64);
    let ((mut origin, mut previous_last), mut distance) = (end_of(shared), 0);
    for it in own {
        let length = match it.is_open() {
            true => 0,
            false => it.last.0 - it.first.0 + 1,
        };
        put_u64(&mut out, it.origin.0 ^ origin);
        put_u64(&mut out, (it.first.0 - previous_last) ^ distance);
        put_u64(&mut out, length);
        (origin, distance, previous_last) = (it.origin.0, it.first.0 - previous_last, it.last.0);
    }
    out
}

/// The origin and the last LSN of the last interval.
fn end_of(intervals: &[Interval]) -> (u64, u64) {
    let last = intervals.last();
    last.map_or((0, 0), |it| (it.origin.0, it.last.0))
}

/// Reads the timelines of one manifest, in their order.
#[derive(Default)]
pub(crate) struct Decoder {
    current: Option<History>,
    previous: History,
}

impl Decoder {
    pub(crate) fn decode(&mut self, bytes: &[u8]) -> Result<History, RedoError> {
        self.previous = match bytes {
            [SHARED_PREFIX_MARKER, base, rest @ ..] => self.decode_sharing(*base, rest)?,
            whole => History::decode(whole)?,
        };
        self.current.get_or_insert_with(|| self.previous.clone());
        Ok(self.previous.clone())
    }

    fn decode_sharing(&self, base: u8, bytes: &[u8]) -> Result<History, RedoError> {
        let what = "History";
        let invalid = |field, got| RedoError::OutOfRange { what, field, got };
        let base = match base {
            0 => self.current.as_ref().unwrap_or(&self.previous),
            1 => &self.previous,
            other => return Err(invalid("base", other.into())),
        };
        let mut reader = Reader::new(what, bytes);
        let count: usize = reader.narrow("shared intervals")?;
        let shared = base.intervals().get(..count);
        let shared = shared.ok_or(invalid("shared intervals", count as u64))?;
        let ((mut origin, mut previous_last), mut distance) = (end_of(shared), 0);
        let mut intervals = shared.to_vec();
        for _ in 0..reader.length()? {
            origin ^= reader.u64()?;
            distance ^= reader.u64()?;
            let first = previous_last.checked_add(distance);
            let first = first.ok_or(invalid("first LSN", distance))?;
            previous_last = match reader.u64()? {
                0 => Lsn::MAX.0,
                length => (first.checked_add(length - 1)).ok_or(invalid("last LSN", length))?,
            };
            intervals.push(Interval {
                origin: VolumeId(origin),
                first: Lsn(first),
                last: Lsn(previous_last),
            });
        }
        reader.finish()?;
        History::from_intervals(intervals)
    }
}
