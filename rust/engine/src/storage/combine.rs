//! Combines the records that change the rows of one leaf into one record.
//!
//! Assigning LSNs, sending and applying an MTR all cost time per record, and every later commit waits for that.
//! Deleting 100,000 rows of a table with two indexes makes 300,000 records, but changes only a few thousand leaves.
//!
//! ```text
//!   before   A: delete | A: delete | B: delete | A: insert | B: free
//!   after    A: [delete, delete, insert] | B: delete | B: free
//! ```
//! The changes of each page keep their order. The order among pages does not matter, because an MTR is atomic.

use aurora_redo::{MtrRecord, Op, Prev, RedoError, RowsRef};

/// Whether the volume's feature level (its stored format version) allows combined records.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CombinePermission {
    /// The first commit with combined records must ask the driver to raise the level.
    Unknown,
    Granted,
    /// Raising the level failed, because the manifest could not be written. This many large commits skip combining
    /// before the next attempt, since each attempt may wait for a timeout.
    Refused(u8),
}

impl CombinePermission {
    /// Whether the next large commit may combine its records. Counts down the back-off after a failure.
    pub fn may_combine_next(&mut self) -> bool {
        let CombinePermission::Refused(builds) = *self else {
            return true;
        };
        *self = builds
            .checked_sub(1)
            .map_or(CombinePermission::Unknown, CombinePermission::Refused);
        false
    }
}

/// The count and total size of the records that will be merged into one.
struct Group {
    records: usize,
    bytes: usize,
}

/// Which records of an MTR can be combined.
pub(super) struct Combination {
    /// For each record, the index of its group.
    group_of: Vec<u32>,
    /// The groups, ordered by their first record.
    groups: Vec<Group>,
}

impl Combination {
    /// Plans the groups, limiting each to `bytes_max` bytes of operations.
    pub fn of(records: &[MtrRecord], bytes_max: usize) -> Combination {
        let mut group_of: Vec<u32> = Vec::with_capacity(records.len());
        let mut groups: Vec<Group> = Vec::new();
        for record in records {
            let bytes = record.op.len();
            if let Prev::InMtr(earlier) = record.prev
                && Op::can_combine(&record.op)
                && Op::can_combine(&records[earlier as usize].op)
                && let index = group_of[earlier as usize]
                && let group = &mut groups[index as usize]
                && group.bytes + bytes <= bytes_max
            {
                group.records += 1;
                group.bytes += bytes;
                group_of.push(index);
            } else {
                group_of.push(groups.len() as u32);
                groups.push(Group { records: 1, bytes });
            }
        }
        Combination { group_of, groups }
    }

    /// The number of records that combining would eliminate.
    pub fn saved(&self) -> usize {
        self.group_of.len() - self.groups.len()
    }

    /// Returns one record for each group.
    pub fn apply(&self, records: Vec<MtrRecord>) -> Result<Vec<MtrRecord>, RedoError> {
        let mut combined: Vec<MtrRecord> = Vec::with_capacity(self.groups.len());
        let mut lists = vec![Vec::new(); self.groups.len()];
        for (mut record, index) in records.into_iter().zip(&self.group_of) {
            let index = *index as usize;
            if self.groups[index].records > 1 {
                RowsRef::push(&mut lists[index], &record.op);
            }
            if index == combined.len() {
                if let Prev::InMtr(earlier) = &mut record.prev {
                    *earlier = self.group_of[*earlier as usize];
                }
                combined.push(record);
            }
        }
        for (record, list) in combined.iter_mut().zip(lists) {
            if !list.is_empty() {
                let ops = RowsRef::parse(&list)?;
                record.op = Op::LeafChanges { ops }.encode();
            }
        }
        Ok(combined)
    }
}
