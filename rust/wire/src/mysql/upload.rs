//! Receives the file of `LOAD DATA LOCAL`. The client sends it in messages of any size, and then an empty one.

use std::cell::Cell;

use aurora_datum::Result;
use aurora_sql::ClientFiles;

use super::packets::Peer;

const FILE_REQUEST: u8 = 0xfb;

pub(super) struct Upload<'a> {
    peer: &'a Peer,
    is_open: Cell<bool>,
}

impl<'a> Upload<'a> {
    pub fn new(peer: &'a Peer) -> Upload<'a> {
        Upload {
            peer,
            is_open: Cell::new(false),
        }
    }

    /// Discards the rest of the file. A client reads no error before it has sent all.
    pub fn finish(&self) -> Result<()> {
        while self.read(&mut Vec::new())? {}
        Ok(())
    }
}

impl ClientFiles for Upload<'_> {
    fn open(&self, name: &str) -> Result<()> {
        self.peer.out().packet(|out| {
            out.push(FILE_REQUEST);
            out.extend_from_slice(name.as_bytes());
        });
        self.peer.flush().map(|()| self.is_open.set(true))
    }

    fn read(&self, into: &mut Vec<u8>) -> Result<bool> {
        if self.is_open.take() {
            let part = self.peer.message(self.peer.max_message_bytes)?;
            into.extend_from_slice(&part);
            self.is_open.set(!part.is_empty());
        }
        Ok(self.is_open.get())
    }
}
