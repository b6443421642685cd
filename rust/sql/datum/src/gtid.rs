//! Sets of global transaction ids, and the ids of a change log's entries.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

/// MySQL keeps a transaction's number in a signed integer.
const NUMBER_END: u64 = i64::MAX as u64;
/// Begins the UUID of every change log.
const MARK: u128 = 0xa020_7a00;

/// The UUID of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Uuid(pub u128);

impl Uuid {
    /// An entry's last transaction has part 0, and the entry's position as its number.
    ///
    /// MySQL needs a transaction for each statement that changes the schema. Those before the last have the same number
    /// under the parts from 1 on, so a replica can resume between them.
    pub fn of_log(id: u64, part: u32) -> Uuid {
        Uuid(MARK << 96 | u128::from(id) << 32 | u128::from(part))
    }

    /// The id of its change log, if it belongs to one.
    pub fn log(self) -> Option<u64> {
        (self.0 >> 96 == MARK).then_some((self.0 >> 32) as u64)
    }

    fn parse(text: &str) -> Option<Uuid> {
        let uuid = Uuid(u128::from_str_radix(&text.replace('-', ""), 16).ok()?);
        uuid.to_string().eq_ignore_ascii_case(text).then_some(uuid)
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = format!("{:032x}", self.0);
        let groups = [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &all[range]);
        f.write_str(&groups.join("-"))
    }
}

/// The ranges of each server ascend, and do not touch.
#[derive(Clone, Default)]
pub struct GtidSet(BTreeMap<Uuid, Vec<Range<u64>>>);

impl GtidSet {
    /// All that a change log has had up to a position.
    pub fn up_to(id: u64, position: u64) -> GtidSet {
        let mut set = GtidSet::default();
        set.add(Uuid::of_log(id, 0), 1..position + 1);
        set
    }

    /// Each server with its ranges.
    pub fn servers(&self) -> impl ExactSizeIterator<Item = (Uuid, &[Range<u64>])> {
        self.0.iter().map(|(uuid, ranges)| (*uuid, &ranges[..]))
    }

    /// The ids that another set lacks.
    pub(crate) fn without(&self, other: &GtidSet) -> GtidSet {
        let mut rest = GtidSet::default();
        for (uuid, ranges) in self.servers() {
            let taken = other.0.get(&uuid).map_or(&[][..], Vec::as_slice);
            for range in ranges {
                let mut start = range.start;
                let overlapping = taken[taken.partition_point(|of| of.end <= range.start)..].iter();
                for hole in overlapping.take_while(|of| of.start < range.end) {
                    rest.add(uuid, start..hole.start);
                    start = hole.end;
                }
                rest.add(uuid, start..range.end);
            }
        }
        rest
    }

    /// Returns false for a range that no set can have.
    pub fn add(&mut self, uuid: Uuid, mut range: Range<u64>) -> bool {
        if range.is_empty() || range.start == 0 || range.end > NUMBER_END {
            return false;
        }
        let ranges = self.0.entry(uuid).or_default();
        let first = ranges.partition_point(|own| own.end < range.start);
        let end = ranges.partition_point(|own| own.start <= range.end);
        for own in ranges.drain(first..end) {
            range = own.start.min(range.start)..own.end.max(range.end);
        }
        ranges.insert(first, range);
        true
    }

    /// Whether it has an id.
    pub fn contains(&self, uuid: Uuid, number: u64) -> bool {
        let ranges = self.0.get(&uuid).map_or(&[][..], Vec::as_slice);
        let found = ranges.get(ranges.partition_point(|own| own.end <= number));
        found.is_some_and(|range| range.contains(&number))
    }

    /// The greatest number of each server.
    pub fn greatest(&self) -> impl Iterator<Item = (Uuid, u64)> {
        (self.0.iter()).filter_map(|(uuid, ranges)| Some((*uuid, ranges.last()?.end - 1)))
    }

    /// The first and last number of each gap between the ranges of a server.
    pub fn gaps(&self, uuid: Uuid) -> impl Iterator<Item = (u64, u64)> {
        let ranges = self.0.get(&uuid).map_or(&[][..], Vec::as_slice);
        ranges.windows(2).map(|two| (two[0].end, two[1].start - 1))
    }

    /// Reads the text of `@@gtid_executed`.
    pub fn parse(text: &str) -> Option<GtidSet> {
        let mut set = GtidSet::default();
        let servers = text.split(',').map(str::trim);
        for server in servers.filter(|server| !server.is_empty()) {
            let (uuid, ranges) = server.split_once(':')?;
            let uuid = Uuid::parse(uuid)?;
            for range in ranges.split(':') {
                let (first, last) = range.split_once('-').unwrap_or((range, range));
                let end = last.parse::<u64>().ok()?.checked_add(1)?;
                set.add(uuid, first.parse().ok()?..end).then_some(())?;
            }
        }
        Some(set)
    }
}

impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (uuid, ranges)) in self.0.iter().enumerate() {
            write!(f, "{}{uuid}", if at == 0 { "" } else { "," })?;
            for range in ranges {
                match range.end - 1 {
                    last if last == range.start => write!(f, ":{last}"),
                    last => write!(f, ":{}-{last}", range.start),
                }?;
            }
        }
        Ok(())
    }
}
