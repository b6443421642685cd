//! The client of a stream of logical replication.

use std::time::Duration;

use aurora_datum::Result;
use aurora_session::{Awaited, Waiting};
use aurora_sql::{Notice, SenderProgress};
use bytes::BytesMut;

use super::outgoing::Bare;
use super::peer::Peer;
use crate::logical::Consumer;

impl Consumer for Peer {
    fn begin_stream(&self, stall_limit: Option<Duration>) {
        self.socket.borrow_mut().set_stall_limit(stall_limit);
        self.out().begin_copy_both();
    }

    #[inline]
    fn add(&self, head: &[u8], body: &[u8]) -> Result<()> {
        self.out().copy_data(&[head, body])?;
        self.flush_if_full()
    }

    fn add_notice(&self, notice: &Notice) {
        self.out().notice(notice);
    }

    fn send_all(&self) -> Result<()> {
        self.flush()
    }

    fn next_message(&self, limit: Duration) -> Result<Option<BytesMut>> {
        let _waiting = Waiting::on(Awaited::ClientRead);
        let has_input =
            !self.incoming.borrow().is_empty() || self.socket.borrow().is_readable(limit);
        has_input.then(|| self.frame()).transpose()
    }

    fn end_stream(&self) {
        self.out().bare(Bare::CopyDone);
        self.out().complete("COPY 0");
    }

    fn show(&self, progress: Option<SenderProgress>) {
        self.activity.progress.lock().sender = progress;
    }
}
