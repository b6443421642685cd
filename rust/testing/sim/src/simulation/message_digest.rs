//! Hashes the contents of messages, so that two runs of one seed are compared byte for byte.

use std::fmt::{self, Write};
use std::sync::Arc;

use aurora_node::{NoPage, Scanned, ToInstance, ToNode};
use aurora_page::{PageId, crc32c_append};
use aurora_redo::PgBatch;
use aurora_store::{Export, ScanPage};

use crate::backup::BackupEvent;
use crate::backup::objects::{Content, Request};

/// Computes the checksums of messages.
#[derive(Debug, Default)]
pub struct MessageHasher {
    crc: u32,
    scratch: Vec<u8>,
    text: String,
    /// The last batch and its checksum, cached because each batch goes to all nodes of a group in turn.
    batch: Option<(Arc<PgBatch>, u32)>,
}

impl MessageHasher {
    /// Computes the checksum of a message to a node. Records, pages and blobs are hashed as bytes, and other fields as
    /// formatted text.
    pub fn sent_to_node(&mut self, message: &ToNode) -> u32 {
        self.crc = 0;
        match message {
            ToNode::Batch(batch) => return self.shared(batch),
            ToNode::Answer(_, answer) => {
                self.text(format_args!("{} {}", answer.after, answer.complete_to));
                self.records(&answer.batch);
            }
            ToNode::Hydrate { answer, pages, .. } => {
                self.text(format_args!("{} {}", answer.after, answer.complete_to));
                self.records(&answer.batch);
                self.exports(&pages.exports);
            }
            ToNode::Replicate { job, batch, pages } => {
                self.text(format_args!("{job:?}"));
                self.records(batch);
                self.exports(&pages.exports);
            }
            ToNode::PutBlob { blob, epoch } => {
                self.text(format_args!("{} {} {epoch}", blob.id, blob.pg));
                blob.pages.iter().for_each(|page| self.bytes(page));
            }
            small => self.text(format_args!("{small:?}")),
        }
        self.crc
    }

    /// The checksum of a message to an instance.
    pub fn sent_to_instance(&mut self, message: &ToInstance) -> u32 {
        self.crc = 0;
        match message {
            ToInstance::Page {
                read,
                page: Ok(page),
            } => {
                self.bytes(&read.to_le_bytes());
                self.bytes(page.bytes());
            }
            ToInstance::Scanned { read, pages } => {
                self.bytes(&read.to_le_bytes());
                for Scanned(id, page) in pages {
                    self.scanned(*id, page);
                }
            }
            small => self.text(format_args!("{small:?}")),
        }
        self.crc
    }

    /// The checksum of a request to the object store. Replies are skipped, because they only repeat earlier requests'
    /// data.
    pub fn sent_to_store(&mut self, event: &BackupEvent) -> u32 {
        self.crc = 0;
        match event {
            BackupEvent::Arrive(
                ..,
                Request::Put {
                    name,
                    content: Content::File(bytes),
                    ..
                },
            ) => {
                self.bytes(name.as_bytes());
                self.bytes(bytes);
            }
            BackupEvent::Arrive(.., request) => self.text(format_args!("{request:?}")),
            BackupEvent::Maintenance | BackupEvent::Answer(..) => {}
        }
        self.crc
    }

    fn scanned(&mut self, id: PageId, page: &Result<Arc<ScanPage>, NoPage>) {
        self.text(format_args!("{id} "));
        match page.as_deref() {
            Ok(ScanPage::Sealed { leaf, lsn }) => {
                self.text(format_args!("{lsn}"));
                self.bytes(leaf.body());
            }
            Ok(ScanPage::Patched(leaf)) => {
                self.text(format_args!("{:?}{:?}", leaf.header(), leaf.kept()));
                self.bytes(leaf.sealed().body());
                self.bytes(leaf.patches().bytes());
            }
            Ok(ScanPage::Plain(page)) => self.bytes(page.bytes()),
            Err(no_page) => self.text(format_args!("{no_page:?}")),
        }
    }

    fn shared(&mut self, batch: &Arc<PgBatch>) -> u32 {
        match &self.batch {
            Some((same, crc)) if Arc::ptr_eq(same, batch) => *crc,
            _ => {
                self.records(batch);
                self.batch = Some((Arc::clone(batch), self.crc));
                self.crc
            }
        }
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.crc = crc32c_append(self.crc, bytes);
    }

    fn text(&mut self, text: fmt::Arguments<'_>) {
        self.text.clear();
        // Writing to a `String` does not fail.
        let _ = self.text.write_fmt(text);
        self.crc = crc32c_append(self.crc, self.text.as_bytes());
    }

    fn records(&mut self, batch: &PgBatch) {
        self.scratch.clear();
        batch.encode_into(&mut self.scratch);
        self.crc = crc32c_append(self.crc, &self.scratch);
    }

    fn exports(&mut self, exports: &[Export]) {
        for export in exports {
            self.text(format_args!(
                "{:?} {:?} {} {:?}",
                export.blobs, export.next, export.floor, export.floor_commit
            ));
            for chain in &export.chains {
                self.bytes(&chain.page.0.to_le_bytes());
                for image in &chain.images {
                    self.text(format_args!("{} {:?}", image.lsn, image.origin));
                    self.bytes(&image.sealed);
                }
                self.scratch.clear();
                for record in &chain.records {
                    record.encode_into(&mut self.scratch);
                }
                self.crc = crc32c_append(self.crc, &self.scratch);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::env::digest::{Contents, written};
    use aurora_page::{Lsn, VolumeId};
    use aurora_proto::{Ack, NodeId};
    use aurora_redo::{PgId, Record};

    use super::*;
    use crate::simulation::messages::name;

    fn batch(op: &'static [u8]) -> Arc<PgBatch> {
        let record = Record {
            lsn: Lsn(7),
            origin: VolumeId(1),
            prev_pg: Lsn(6),
            prev_page: Lsn(5),
            page: PageId(3),
            cpl: None,
            op: op.into(),
        };
        Arc::new(PgBatch {
            pg: PgId(0),
            epoch: 1,
            vdl: Lsn(6),
            records: vec![record],
        })
    }

    /// Messages that differ in one byte of a row have the same trace line, so only the checksum distinguishes them.
    #[test]
    fn one_byte_of_a_record_makes_another_message() {
        let mut hasher = MessageHasher::default();
        let [one, same, other] = [b"row 1", b"row 1", b"row 2"].map(|op| ToNode::Batch(batch(op)));
        assert_eq!(name(&one), name(&other));
        let [one, same, other] = [one, same, other].map(|message| hasher.sent_to_node(&message));
        assert_eq!(one, same);
        assert_ne!(one, other);
    }

    #[test]
    fn reply_fields_change_the_checksum() {
        let ack = |epoch, scl| {
            ToInstance::Ack(Ack {
                pg: PgId(0),
                node: NodeId(1),
                epoch,
                scl: Lsn(scl),
            })
        };
        let sums = [ack(1, 7), ack(2, 7), ack(1, 8)]
            .map(|m| MessageHasher::default().sent_to_instance(&m));
        assert!(sums[0] != sums[1] && sums[0] != sums[2], "{sums:?}");
    }

    #[test]
    fn the_hash_covers_the_order_and_offsets_of_writes() {
        let sum = |writes: [(u64, &[u8]); 2]| {
            let contents = Contents::default();
            for (offset, bytes) in writes {
                contents.add(written(1, offset, bytes));
            }
            contents.sum()
        };
        let one = sum([(0, b"a"), (1, b"b")]);
        assert_eq!(one, sum([(0, b"a"), (1, b"b")]));
        assert_ne!(one, sum([(1, b"b"), (0, b"a")]));
        assert_ne!(one, sum([(0, b"a"), (2, b"b")]));
    }
}
