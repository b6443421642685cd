//! The file that persists a cluster's events.
//!
//! ```text
//!   <cluster>/events       header | entry | entry | ...       oldest first
//!
//!   header    magic "AURORAEV" 8 | version u32 | CRC-32C of the preceding 12 bytes u32
//!   entry     body length u32 | CRC-32C of the body u32 | body
//!   body      time_us i64 | took_ns u64 | what u16 | who u16 | detail u16 | the three strings
//! ```
//! Numbers are little-endian. `time_us` counts from 1970, and `took_ns` is the event's duration. The `u16` fields are
//! the byte lengths of three UTF-8 strings: the event's kind, its subject and its description. If all bits of `took_ns`
//! or `detail` are set, the event has no duration or no description, respectively. Appends are not synced, so a power
//! failure may lose the last entries. A file that would exceed [`BYTES_MAX`] is atomically replaced by one with only
//! the retained events.
//!
//! Reading stops at the first truncated or corrupt entry. Corruption and I/O errors are never reported: the readable
//! events are kept, and the next event rewrites the file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aurora_page::crc32c;
use aurora_store::{Disk, DiskFile, OpenMode, atomic_file};

use crate::telemetry::events::Event;

const NAME: &str = "events";
/// The file's name during a rewrite.
const TEMP: &str = "events.new";
const MAGIC: [u8; 8] = *b"AURORAEV";
const VERSION: u32 = 1;
const HEADER_BYTES: usize = 16;
/// The size of the length and checksum that precede an entry's body.
const FRAME_BYTES: usize = 8;
/// The fixed-size part of a body.
const FIXED_BYTES: usize = 22;
/// Longer strings are truncated.
const TEXT_BYTES_MAX: usize = 2048;
/// The size at which the file is rewritten, which is normally many times that of the retained events.
const BYTES_MAX: u64 = 8 << 20;
const NONE_NS: u64 = u64::MAX;
const NONE_TEXT: u16 = u16::MAX;
/// The kinds that releases up to 0.3 stored under another name, each with the name that it is read as.
const RENAMED: [(&str, &str); 15] = [
    ("backup damaged", "backup corrupt"),
    ("backup found damage", "backup found corruption"),
    ("backup goes on", "backup resumed"),
    ("backup mended", "backup repaired"),
    ("copies back", "copies returned"),
    ("damage found", "corruption found"),
    ("damage mended", "corruption repaired"),
    ("instances not kept", "instance list not saved"),
    ("instances not read", "instance list unreadable"),
    ("node back", "node responsive"),
    ("node drains", "node drain started"),
    ("node silent", "node unresponsive"),
    ("node stays", "node drain cancelled"),
    ("zone back", "zone included"),
    ("zone out", "zone excluded"),
];

/// The event file, which need not exist yet.
pub(crate) struct EventFile {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// The open file and its append offset. `None` makes the next write rewrite the file.
    open: Option<(Arc<dyn DiskFile>, u64)>,
}

impl EventFile {
    /// Opens the file of a cluster's directory, and reads it.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: &Path) -> (EventFile, Vec<Event>) {
        let path = dir.join(NAME);
        let mut events = Vec::new();
        let mut open = None;
        if let Ok(bytes) = atomic_file::read(&*disk, &path, BYTES_MAX) {
            let is_intact = decode(&bytes, &mut events);
            // Append only to a fully valid file, because entries after a corrupt one would be unreadable.
            if is_intact && let Ok(file) = disk.open(&path, OpenMode::ReadWrite) {
                open = Some((file, bytes.len() as u64));
            }
        }
        let dir = dir.to_path_buf();
        (EventFile { disk, dir, open }, events)
    }

    /// Appends the last `new` events of `all`. After a failure, the next call rewrites the whole file.
    pub(crate) fn write(&mut self, all: &[Event], new: usize) {
        let mut bytes = Vec::new();
        all.iter()
            .skip(all.len().saturating_sub(new))
            .for_each(|event| encode(event, &mut bytes));
        self.open = match self.open.take() {
            Some((file, at)) if at + bytes.len() as u64 <= BYTES_MAX && still_exists(&*file) => {
                file.write_all_at(&bytes, at)
                    .ok()
                    .map(|()| (file, at + bytes.len() as u64))
            }
            _ => self.rewrite_file(all).ok(),
        };
    }

    fn rewrite_file(&self, events: &[Event]) -> io::Result<(Arc<dyn DiskFile>, u64)> {
        let mut bytes = header().to_vec();
        events.iter().for_each(|event| encode(event, &mut bytes));
        let file = atomic_file::replace(&*self.disk, &self.dir, (TEMP, NAME), &bytes)?;
        Ok((file, bytes.len() as u64))
    }
}

/// Whether the file was not removed meanwhile.
fn still_exists(file: &dyn DiskFile) -> bool {
    file.is_linked().unwrap_or(false)
}

fn header() -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    header[..8].copy_from_slice(&MAGIC);
    header[8..12].copy_from_slice(&VERSION.to_le_bytes());
    let crc = crc32c(&header[..12]);
    header[12..].copy_from_slice(&crc.to_le_bytes());
    header
}

/// Truncates a string to `TEXT_BYTES_MAX`, at a character boundary.
fn truncated(text: &str) -> &str {
    let end = (0..=text.len().min(TEXT_BYTES_MAX))
        .rev()
        .find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

fn encode(event: &Event, out: &mut Vec<u8>) {
    let (what, who) = (truncated(&event.what), truncated(&event.who));
    let detail = event.detail.as_deref().map(truncated);
    let took_ns = event.took.map_or(NONE_NS, |took| {
        u64::try_from(took.as_nanos()).unwrap_or(NONE_NS - 1)
    });
    let mut body = Vec::with_capacity(FIXED_BYTES + what.len() + who.len());
    body.extend_from_slice(&event.time_us.to_le_bytes());
    body.extend_from_slice(&took_ns.to_le_bytes());
    let lengths = [
        what.len() as u16,
        who.len() as u16,
        detail.map_or(NONE_TEXT, |detail| detail.len() as u16),
    ];
    lengths
        .iter()
        .for_each(|len| body.extend_from_slice(&len.to_le_bytes()));
    body.extend_from_slice(what.as_bytes());
    body.extend_from_slice(who.as_bytes());
    body.extend_from_slice(detail.unwrap_or_default().as_bytes());
    out.extend_from_slice(&(body.len() as u32).to_le_bytes());
    out.extend_from_slice(&crc32c(&body).to_le_bytes());
    out.extend_from_slice(&body);
}

/// Decodes entries up to the first corrupt one. Returns whether the whole file was valid.
fn decode(bytes: &[u8], events: &mut Vec<Event>) -> bool {
    let Some(mut rest) = bytes.strip_prefix(&header()) else {
        return false;
    };
    while !rest.is_empty() {
        let Some((event, after)) = decode_entry(rest) else {
            return false;
        };
        events.push(event);
        rest = after;
    }
    true
}

fn decode_entry(bytes: &[u8]) -> Option<(Event, &[u8])> {
    let (frame, rest) = bytes.split_at_checked(FRAME_BYTES)?;
    let number = |bytes: &[u8]| bytes.try_into().map(u32::from_le_bytes).ok();
    let (len, crc) = (number(&frame[..4])?, number(&frame[4..])?);
    let (body, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
    if crc32c(body) != crc {
        return None;
    }
    Some((decode_body(body)?, rest))
}

fn decode_body(body: &[u8]) -> Option<Event> {
    let (fixed, mut texts) = body.split_at_checked(FIXED_BYTES)?;
    let length = |at: usize| fixed[at..at + 2].try_into().map(u16::from_le_bytes).ok();
    let mut text = |len: u16| {
        let (text, rest) = texts.split_at_checked(usize::from(len))?;
        texts = rest;
        String::from_utf8(text.to_vec()).ok()
    };
    let took_ns = u64::from_le_bytes(fixed[8..16].try_into().ok()?);
    let (what, who) = (text(length(16)?)?, text(length(18)?)?);
    let detail = match length(20)? {
        NONE_TEXT => None,
        len => Some(text(len)?),
    };
    let renamed = RENAMED.iter().find(|(stored, _)| *stored == what);
    texts.is_empty().then_some(Event {
        time_us: i64::from_le_bytes(fixed[..8].try_into().ok()?),
        what: renamed.map_or(what.into(), |(_, name)| (*name).into()),
        who,
        detail,
        took: (took_ns != NONE_NS).then_some(Duration::from_nanos(took_ns)),
    })
}

#[cfg(test)]
mod tests {
    use aurora_store::MemDisk;

    use super::*;

    fn event(n: usize) -> Event {
        Event {
            time_us: n as i64 - 3,
            what: "failover".into(),
            who: format!("instance-{n}"),
            detail: n.is_multiple_of(2).then(|| "ä".repeat(n)),
            took: n
                .is_multiple_of(3)
                .then_some(Duration::from_micros(n as u64)),
        }
    }

    fn events(count: usize) -> Vec<Event> {
        (0..count).map(event).collect()
    }

    fn place() -> (Arc<dyn Disk>, PathBuf) {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let dir = PathBuf::from("/c");
        disk.create_dir_all(&dir).unwrap();
        (disk, dir)
    }

    fn bytes_of(disk: &dyn Disk, dir: &Path) -> Vec<u8> {
        atomic_file::read(disk, &dir.join(NAME), BYTES_MAX).unwrap()
    }

    fn put(disk: &dyn Disk, dir: &Path, bytes: &[u8]) {
        let path = dir.join(NAME);
        disk.remove_file(&path).unwrap();
        let file = disk.open(&path, OpenMode::Create).unwrap();
        file.write_all_at(bytes, 0).unwrap();
    }

    #[test]
    fn a_reopened_file_is_read_and_appended_to() {
        let (disk, dir) = place();
        let all = events(9);
        let (mut file, none) = EventFile::open(disk.clone(), &dir);
        assert!(none.is_empty());
        file.write(&all[..2], 1);
        file.write(&all[..5], 3);
        let (mut file, found) = EventFile::open(disk.clone(), &dir);
        assert_eq!(found, all[..5]);
        file.write(&all, 4);
        assert_eq!(EventFile::open(disk, &dir).1, all);
    }

    #[test]
    fn corruption_keeps_earlier_events_and_the_next_event_repairs_the_file() {
        let (disk, dir) = place();
        let all = events(4);
        EventFile::open(disk.clone(), &dir).0.write(&all, 4);
        let intact = bytes_of(&*disk, &dir);
        let check = |bytes: &[u8]| {
            put(&*disk, &dir, bytes);
            let (mut file, found) = EventFile::open(disk.clone(), &dir);
            assert!(
                found.len() < all.len() && all.starts_with(&found),
                "{found:?}"
            );
            let mut next = found;
            next.push(event(7));
            file.write(&next, 1);
            assert_eq!(EventFile::open(disk.clone(), &dir).1, next);
        };
        for at in 0..intact.len() {
            let mut bytes = intact.clone();
            bytes[at] ^= 0x41;
            check(&bytes);
        }
        let ends: Vec<usize> = (1..=all.len())
            .scan(HEADER_BYTES, |end, count| {
                let before = *end;
                let mut bytes = Vec::new();
                encode(&all[count - 1], &mut bytes);
                *end += bytes.len();
                Some(before)
            })
            .collect();
        // A file that is truncated between two entries is still valid.
        for len in (0..intact.len()).filter(|len| !ends.contains(len)) {
            check(&intact[..len]);
        }
    }

    #[test]
    fn it_stays_within_its_bound_and_long_texts_are_cut() {
        let (disk, dir) = place();
        let (mut file, _) = EventFile::open(disk.clone(), &dir);
        let long = Event {
            detail: Some("é".repeat(TEXT_BYTES_MAX)),
            who: "w".repeat(3 * TEXT_BYTES_MAX),
            ..event(1)
        };
        let kept = vec![long; 50];
        for _ in 0..60 {
            file.write(&kept, 50);
            assert!(bytes_of(&*disk, &dir).len() as u64 <= BYTES_MAX);
        }
        let (_, found) = EventFile::open(disk, &dir);
        assert!(found.len() >= 50);
        assert_eq!(found[0].detail, Some("é".repeat(TEXT_BYTES_MAX / 2)));
        assert_eq!(found[0].who.len(), TEXT_BYTES_MAX);
    }

    #[test]
    fn a_kind_that_was_stored_under_another_name_is_read_under_the_present_one() {
        let (disk, dir) = place();
        let of_kind = |what: &'static str| Event {
            what: what.into(),
            ..event(2)
        };
        let stored = ["damage mended", "failover", "zone out"].map(of_kind);
        EventFile::open(disk.clone(), &dir).0.write(&stored, 3);
        let read = ["corruption repaired", "failover", "zone excluded"].map(of_kind);
        assert_eq!(EventFile::open(disk, &dir).1, read);
    }

    #[test]
    fn a_removed_file_is_rewritten() {
        let (disk, dir) = place();
        let (mut file, _) = EventFile::open(disk.clone(), &dir);
        file.write(&events(3), 3);
        disk.remove_file(&dir.join(NAME)).unwrap();
        file.write(&events(4), 1);
        assert_eq!(EventFile::open(disk, &dir).1, events(4));
    }
}
