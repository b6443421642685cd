//! Where a statement's rows go, and where COPY reads.

use std::time::Duration;

use aurora_datum::{Context, Datum, Error, Result, SqlState};
use aurora_memory::without_large_stack;
use aurora_session::{Awaited, Waiting};
use aurora_sql::{Client, Notice, OutputColumn};
use bytes::BytesMut;

use super::outgoing::{Bare, Outgoing};
use crate::incoming::{is_shortage, violation};
use crate::peer::CHECK_INTERVAL;

/// A COPY that waits longer for its data gives up its large stack meanwhile.
const BRIEF_WAIT: Duration = Duration::from_millis(1);

pub(super) type Peer = crate::peer::Peer<Outgoing>;

impl Peer {
    pub fn frame(&self) -> Result<BytesMut> {
        self.frame_within(self.max_message_bytes)
    }

    pub fn frame_within(&self, bytes_max: usize) -> Result<BytesMut> {
        let frame = self
            .incoming
            .borrow_mut()
            .frame(&mut self.socket.borrow_mut(), bytes_max);
        frame.inspect_err(|error| self.is_out_of_step.set(!is_shortage(error)))
    }

    /// The type of the next message.
    pub fn peek(&self) -> Result<u8> {
        self.incoming
            .borrow_mut()
            .peek(&mut self.socket.borrow_mut())
    }
}

impl Client for Peer {
    fn columns(&self, columns: &[OutputColumn], binary: &[bool]) {
        self.out().columns(Some(columns), binary);
    }

    fn row(
        &self,
        row: &[Datum],
        columns: &[OutputColumn],
        binary: &[bool],
        context: &Context,
    ) -> Result<()> {
        self.out().row(row, columns, binary, context)
    }

    fn flush_rows(&self, can_stop: &dyn Fn() -> bool) -> Result<()> {
        self.flush_result(can_stop)
    }

    fn notice(&self, notice: &Notice) -> Result<()> {
        self.out().notice(notice);
        self.flush()
    }

    fn begin_copy_in(&self, columns: usize, is_binary: bool) -> Result<()> {
        self.out().begin_copy(true, columns, is_binary);
        self.flush()
    }

    fn receive(&self, check: &dyn Fn() -> Result<()>) -> Result<Option<Vec<u8>>> {
        let _waiting = Waiting::on(Awaited::ClientRead);
        loop {
            check()?;
            if self
                .incoming
                .borrow()
                .awaits_copy_data(self.max_message_bytes)
            {
                let mut socket = self.socket.borrow_mut();
                if socket.is_readable(BRIEF_WAIT)
                    || without_large_stack(|| {
                        aurora_memory::note_pause();
                        socket.is_readable(CHECK_INTERVAL)
                    })
                {
                    let read = self.incoming.borrow_mut().read_copy_data(&mut socket);
                    read.inspect_err(|error| self.is_out_of_step.set(!is_shortage(error)))?;
                }
                continue;
            }
            let frame = self.frame()?;
            match (frame[0], &frame[5..]) {
                (b'd', data) => {
                    let mut incoming = self.incoming.borrow_mut();
                    return Ok(Some(incoming.join_copy_data(data, self.max_message_bytes)));
                }
                (b'c', _) => return Ok(None),
                (b'f', reason) => {
                    let message = format!(
                        "COPY from stdin failed: {}",
                        String::from_utf8_lossy(reason)
                    );
                    return Err(Error::new(SqlState::QUERY_CANCELED, message));
                }
                // A client sends these after an Execute before it knows that the statement is a COPY.
                (b'H' | b'S', _) => {}
                (kind, _) => {
                    self.is_out_of_step.set(true);
                    return Err(violation(format!(
                        "unexpected message of type {:?} in the data",
                        char::from(kind)
                    )));
                }
            }
        }
    }

    fn begin_copy_out(&self, columns: usize, is_binary: bool) {
        self.out().begin_copy(false, columns, is_binary);
    }

    fn send(&self, record: &[u8]) -> Result<()> {
        self.out().copy_data(&[record])?;
        // A COPY commits after its last record.
        self.flush_result(|| true)
    }

    fn end_copy_out(&self) {
        self.out().bare(Bare::CopyDone);
    }
}
