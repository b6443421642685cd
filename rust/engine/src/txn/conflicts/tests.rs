use super::*;
use crate::locks::key_hash;

impl Conflicts {
    fn note_key(&mut self, key: u8, lsn: u64) {
        self.note_rows(&[key], lsn);
    }

    /// Two rows make a large note.
    fn note_rows(&mut self, rows: &[u8], lsn: u64) {
        let mut keys = ChangedKeys::default();
        rows.iter()
            .for_each(|key| keys.push_row(ObjectId(1), &[*key]));
        keys.index_if_many(2);
        self.note(&keys, Lsn(lsn));
    }

    fn byte_since(&self, key: u8, snapshot: u64) -> Verdict {
        self.since(key_hash(ObjectId(1), &[key]), Lsn(snapshot))
    }

    fn range(&self, low: u8, high: Option<u8>, snapshot: u64) -> Verdict {
        let key = |key: u8| KeyBuf::from_slice(&[key]);
        self.range_since(
            ObjectId(1),
            Some(&key(low)),
            high.map(key).as_ref(),
            Lsn(snapshot),
        )
    }
}

#[test]
fn trimming_many_notes_keeps_the_later_ones() {
    let mut conflicts = Conflicts::new(1 << 20, Lsn::NONE);
    (0..2 * BULK_TRIM_MIN).for_each(|key| conflicts.note_key(key as u8, 5));
    conflicts.note_key(255, 6);
    conflicts.trim(Lsn(5));
    assert_eq!((conflicts.log.len(), conflicts.newest.len()), (1, 1));
    assert!(conflicts.covers(Lsn(5)) && !conflicts.covers(Lsn(4)));
    for keys in [&[1][..], &[255], &[1, 2, 3], &[1, 255, 3]] {
        let mut hashes: Vec<_> = keys
            .iter()
            .map(|key| key_hash(ObjectId(1), &[*key]))
            .collect();
        hashes.sort_unstable();
        assert_eq!(
            conflicts.are_unchanged(&hashes, Lsn(5)),
            !keys.contains(&255)
        );
    }
}

#[test]
fn large_notes_answer_as_single_ones_and_leave_in_order() {
    let mut conflicts = Conflicts::new(7 * ENTRY_BYTES, Lsn(10));
    conflicts.note_key(1, 11);
    conflicts.note_rows(&[1, 2, 3], 12);
    conflicts.note_rows(&[3, 4], 13);
    conflicts.note_key(2, 14);
    assert_eq!(conflicts.log.len(), 2);
    for (key, lsn) in [(1, 12), (2, 14), (3, 13), (4, 13)] {
        assert_eq!(conflicts.byte_since(key, 10), Verdict::Changed(Lsn(lsn)));
        assert_eq!(conflicts.byte_since(key, lsn), Verdict::Unchanged);
        let mut hashes = [key, 8, 9].map(|key| key_hash(ObjectId(1), &[key]));
        hashes.sort_unstable();
        assert!(!conflicts.are_unchanged(&hashes, Lsn(lsn - 1)));
        assert!(conflicts.are_unchanged(&hashes, Lsn(lsn)));
    }
    conflicts.note_rows(&[5, 6], 15);
    assert_eq!(conflicts.byte_since(1, 11), Verdict::Unknown(Lsn(12)));
    conflicts.trim(Lsn(13));
    assert!(conflicts.covers(Lsn(13)) && !conflicts.covers(Lsn(12)));
    assert_eq!((conflicts.log.len(), conflicts.large_entries), (1, 2));
}

#[test]
fn ranges_are_known_while_somebody_watches() {
    let mut conflicts = Conflicts::new(1 << 20, Lsn(10));
    conflicts.note_key(5, 12);
    let watch = conflicts.watch(Lsn(12));
    conflicts.note_key(7, 13);
    assert_eq!(conflicts.range(0, None, 12), Verdict::Changed(Lsn(13)));
    assert_eq!(conflicts.range(0, Some(7), 12), Verdict::Unchanged);
    assert_eq!(conflicts.range(7, Some(8), 12), Verdict::Changed(Lsn(13)));
    assert_eq!(conflicts.range(7, Some(8), 13), Verdict::Unchanged);
    assert_eq!(conflicts.range(8, Some(8), 12), Verdict::Unchanged);
    // Changes from before the watch are unknown.
    assert_eq!(conflicts.range(0, Some(7), 11), Verdict::Unknown(Lsn(12)));
    drop(watch);
    conflicts.note_key(7, 14);
    assert!(conflicts.ordered.is_none());
}

/// The watch of a load that ends during a handover must not leak.
#[test]
fn loads_that_ended_meanwhile_are_watched_no_more() {
    let mut conflicts = Conflicts::new(1 << 20, Lsn(10));
    conflicts.watch_for_load(ObjectId(1), 7);
    conflicts.watch_for_load(ObjectId(1), 8);
    conflicts.note_key(5, 12);
    conflicts.watch_only(|load| load == 8);
    assert!(conflicts.watched(ObjectId(1), 7).is_none());
    assert_eq!(
        conflicts.watched(ObjectId(1), 8).map(BTreeSet::len),
        Some(1)
    );
}

#[test]
fn ranges_over_budget_are_unknown() {
    let mut conflicts = Conflicts::new(3 * ORDERED_BYTES, Lsn(10));
    let _watch = conflicts.watch(Lsn(10));
    for key in 0..3 {
        conflicts.note_key(key, 11 + u64::from(key));
    }
    assert_eq!(conflicts.range(0, None, 10), Verdict::Unknown(Lsn(13)));
    assert_eq!(conflicts.range(0, None, 13), Verdict::Unchanged);
}

#[test]
fn first_committer_wins_and_old_snapshots_are_unknown() {
    let mut conflicts = Conflicts::new(3 * ENTRY_BYTES, Lsn(10));
    assert_eq!(conflicts.byte_since(1, 9), Verdict::Unknown(Lsn(10)));
    assert_eq!(conflicts.byte_since(1, 10), Verdict::Unchanged);
    conflicts.note_key(1, 12);
    assert_eq!(conflicts.byte_since(1, 11), Verdict::Changed(Lsn(12)));
    assert_eq!(conflicts.byte_since(1, 12), Verdict::Unchanged);
    assert_eq!(conflicts.byte_since(2, 11), Verdict::Unchanged);
    conflicts.note_key(1, 13);
    conflicts.note_key(2, 14);
    conflicts.note_key(3, 15);
    // The note at LSN 12 was evicted, so snapshot 11 only gets an answer for keys with a newer note.
    assert_eq!(conflicts.byte_since(4, 11), Verdict::Unknown(Lsn(12)));
    assert_eq!(conflicts.byte_since(1, 11), Verdict::Changed(Lsn(13)));
    assert_eq!(conflicts.byte_since(4, 12), Verdict::Unchanged);
}

#[test]
fn trimming_does_not_raise_the_floor() {
    let mut conflicts = Conflicts::new(1024, Lsn(10));
    conflicts.note_key(1, 12);
    conflicts.note_key(2, 13);
    conflicts.trim(Lsn(12));
    assert_eq!(conflicts.byte_since(2, 12), Verdict::Changed(Lsn(13)));
    assert_eq!(conflicts.byte_since(1, 12), Verdict::Unchanged);
    assert_eq!(conflicts.log.len(), 1);
}

#[test]
fn index_entries_count_in_ranges_and_take_no_room_from_rows() {
    let mut conflicts = Conflicts::new(1 << 20, Lsn(10));
    let _watch = conflicts.watch(Lsn(10));
    let mut keys = ChangedKeys::default();
    keys.push_entry(ObjectId(1), &[7]);
    conflicts.note(&keys, Lsn(11));
    assert_eq!(conflicts.range(0, None, 10), Verdict::Changed(Lsn(11)));
    assert_eq!(
        conflicts.tree_since(ObjectId(1), Lsn(10)),
        Verdict::Changed(Lsn(11))
    );
    assert!(conflicts.log.is_empty());
}

#[test]
fn keys_of_different_objects_differ() {
    assert_ne!(key_hash(ObjectId(1), b"key"), key_hash(ObjectId(2), b"key"));
    assert_ne!(key_hash(ObjectId(1), b"key"), key_hash(ObjectId(1), b"kez"));
}
