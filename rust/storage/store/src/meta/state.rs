//! The node's state file: its copies as of the last flush, and its GC horizon.
//!
//! ```text
//!   state    magic "AUst" | crc u32 of what follows | format u16 | then varints:
//!            GC horizon, count (0 or 1), count x (lsn, origin, time) of the newest commit at or below the horizon;
//!            count, count x (length, encoded timeline);
//!            count, count x copy: (pg, node, promised epoch, epoch whose timeline the copy has installed,
//!                                  index into the timelines above, SCL, VDL hint);
//!            LSN up to which startup can skip layers (optional in format 1);
//!            format 2 only: count, count x (pg, LSN up to which its log-only copy is truncated)
//! ```
//! The file is replaced atomically: written under a temporary name, synced and renamed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use aurora_page::{Lsn, VolumeId};
use aurora_proto::{CopyState, NodeId};
use aurora_redo::varint::{Reader, put_i64, put_u64};
use aurora_redo::{History, PgId, RedoError};

use crate::disk::Disk;
use crate::error::StoreError;
use crate::meta::file;
use crate::types::CommitPoint;

const NAME: &str = "state";
const TEMP: &str = "state.new";
const MAGIC: &[u8; 4] = b"AUst";
const FORMAT: u16 = 2;
/// The format written as long as no group has been truncated, so that older releases can read the file.
const FORMAT_UNTRUNCATED: u16 = 1;

/// The content of the state file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) copies: Vec<CopyState>,
    /// The GC horizon: page versions that were replaced before this LSN may be gone.
    pub(crate) floor: Lsn,
    /// The newest commit at or below the GC horizon.
    pub(crate) floor_commit: Option<CommitPoint>,
    /// Opening the node can skip layers up to this LSN: up to here, no layer has a record above its copy's
    /// `min(SCL, VDL hint)`.
    pub(crate) skippable_lsn: Lsn,
    /// On a log-only node, the LSN up to which each protection group has been truncated.
    pub(crate) released: BTreeMap<PgId, Lsn>,
}

impl State {
    /// The LSN up to which layers can be skipped when restoring `copy`. This is `skippable_lsn`, unless the copy's LSNs
    /// or timeline have changed so that it needs records that it did not need when the state was written.
    pub(crate) fn skippable_upto(&self, copy: &CopyState) -> Lsn {
        let durable_lsn = |c: &CopyState| c.scl.min(c.vdl_hint);
        match self.copies.iter().find(|c| c.pg == copy.pg) {
            // The stored LSN applies unchanged, because the group had no records when the state was written.
            None => self.skippable_lsn,
            Some(c)
                if durable_lsn(copy) >= durable_lsn(c)
                    && c.history.includes(&copy.history.clip(self.skippable_lsn)) =>
            {
                self.skippable_lsn
            }
            Some(_) => Lsn::NONE,
        }
    }

    fn encode(&self) -> Vec<u8> {
        let format = match self.released.is_empty() {
            true => FORMAT_UNTRUNCATED,
            false => FORMAT,
        };
        let mut body = format.to_le_bytes().to_vec();
        put_u64(&mut body, self.floor.0);
        put_u64(&mut body, self.floor_commit.iter().count() as u64);
        if let Some(commit) = &self.floor_commit {
            put_u64(&mut body, commit.lsn.0);
            put_u64(&mut body, commit.origin.0);
            put_i64(&mut body, commit.time_us);
        }
        let mut histories: Vec<&History> = Vec::new();
        let mut index = Vec::new();
        for copy in &self.copies {
            let at = histories.iter().rposition(|h| **h == *copy.history);
            index.push(at.unwrap_or(histories.len()));
            if at.is_none() {
                histories.push(&copy.history);
            }
        }
        put_u64(&mut body, histories.len() as u64);
        for history in histories {
            let bytes = history.encode();
            put_u64(&mut body, bytes.len() as u64);
            body.extend_from_slice(&bytes);
        }
        put_u64(&mut body, self.copies.len() as u64);
        for (c, history) in self.copies.iter().zip(index) {
            let numbers = [
                u64::from(c.pg.0),
                u64::from(c.node.0),
                c.epoch,
                c.installed,
                history as u64,
            ];
            numbers
                .into_iter()
                .chain([c.scl.0, c.vdl_hint.0])
                .for_each(|n| put_u64(&mut body, n));
        }
        if !self.skippable_lsn.is_none() || !self.released.is_empty() {
            put_u64(&mut body, self.skippable_lsn.0);
        }
        if !self.released.is_empty() {
            put_u64(&mut body, self.released.len() as u64);
            for (pg, lsn) in &self.released {
                put_u64(&mut body, u64::from(pg.0));
                put_u64(&mut body, lsn.0);
            }
        }
        file::framed(MAGIC, &body)
    }

    fn decode(bytes: &[u8]) -> Result<State, RedoError> {
        let mut r = Reader::new("node state", bytes);
        let floor = Lsn(r.u64()?);
        let mut floor_commit = None;
        for _ in 0..r.u64()?.min(1) {
            let commit = CommitPoint {
                lsn: Lsn(r.u64()?),
                origin: VolumeId(r.u64()?),
                time_us: r.i64()?,
            };
            floor_commit = Some(commit);
        }
        let mut histories = Vec::new();
        for _ in 0..r.u64()? {
            let len = r.length()?;
            histories.push(Arc::new(History::decode(r.bytes(len)?)?));
        }
        let mut copies = Vec::new();
        for _ in 0..r.u64()? {
            let (pg, node) = (PgId(r.narrow("group")?), NodeId(r.narrow("node")?));
            let (epoch, installed, history) = (r.u64()?, r.u64()?, r.u64()?);
            let history =
                histories
                    .get(history as usize)
                    .cloned()
                    .ok_or(RedoError::OutOfRange {
                        what: "node state",
                        field: "history",
                        got: history,
                    })?;
            let (scl, vdl_hint) = (Lsn(r.u64()?), Lsn(r.u64()?));
            copies.push(CopyState {
                pg,
                node,
                epoch,
                installed,
                history,
                scl,
                vdl_hint,
            });
        }
        let skippable_lsn = match r.remaining() {
            0 => Lsn::NONE,
            _ => Lsn(r.u64()?),
        };
        let mut released = BTreeMap::new();
        if r.remaining() > 0 {
            for _ in 0..r.u64()? {
                released.insert(PgId(r.narrow("group")?), Lsn(r.u64()?));
            }
        }
        r.finish()?;
        Ok(State {
            copies,
            floor,
            floor_commit,
            skippable_lsn,
            released,
        })
    }

    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> Result<u64, StoreError> {
        let bytes = self.encode();
        file::replace(disk, dir, (&dir.join(TEMP), &dir.join(NAME)), &bytes)?;
        Ok(bytes.len() as u64)
    }

    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<State, StoreError> {
        let path = dir.join(NAME);
        let bytes = file::read(disk, &path, MAGIC, FORMAT, "node's state file")?;
        State::decode(&bytes[file::HEADER_BYTES..]).map_err(|e| {
            StoreError::corrupt(
                &path,
                10,
                format!("the node's state cannot be decoded: {e}"),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MemDisk, OpenMode};

    #[test]
    fn round_trips_and_detects_corruption() {
        let disk = MemDisk::new();
        let dir = Path::new("n");
        disk.create_dir_all(dir).expect("dir");
        let copy = |pg, epoch| CopyState {
            pg: PgId(pg),
            node: NodeId(3),
            epoch,
            installed: epoch - 1,
            history: Arc::new(History::new(VolumeId(epoch))),
            scl: Lsn(77),
            vdl_hint: Lsn(70),
        };
        let floor_commit = Some(CommitPoint {
            lsn: Lsn(5),
            origin: VolumeId(1),
            time_us: -9,
        });
        let state = State {
            copies: vec![copy(0, 4), copy(1, 4), copy(2, 5)],
            floor: Lsn(6),
            floor_commit,
            skippable_lsn: Lsn(66),
            released: BTreeMap::new(),
        };
        let tail = State {
            skippable_lsn: Lsn::NONE,
            released: BTreeMap::from([(PgId(0), Lsn(60)), (PgId(2), Lsn::NONE)]),
            ..state.clone()
        };
        tail.write(&disk, dir).expect("written");
        assert_eq!(State::read(&disk, dir).expect("read"), tail);
        state.write(&disk, dir).expect("written");
        assert_eq!(State::read(&disk, dir).expect("read"), state);
        let len = disk
            .open(&dir.join(NAME), OpenMode::Read)
            .and_then(|f| f.len())
            .expect("len");
        for at in 0..len {
            disk.flip(&dir.join(NAME), at, 1).expect("flip");
            assert!(State::read(&disk, dir).is_err(), "byte {at}");
            disk.flip(&dir.join(NAME), at, 1).expect("flip");
        }
    }
}
