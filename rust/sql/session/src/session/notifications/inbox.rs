//! The notifications that a session has received and not yet passed on.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_system::client::Notification;
use parking_lot::Mutex;
use rustc_hash::FxHashSet;

/// A listener that falls further behind fails, so it can neither fill the memory nor hold the senders up.
const BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
struct Contents {
    channels: FxHashSet<String>,
    waiting: Vec<Arc<Notification>>,
    bytes: usize,
    /// Why it gets no more notifications.
    failure: Option<(SqlState, &'static str)>,
}

pub(super) struct Inbox {
    pub database: String,
    contents: Mutex<Contents>,
    /// A byte goes from the first to the second when there is something to take, so that `poll` can wait for that.
    signal: (UnixStream, UnixStream),
}

impl Inbox {
    pub fn new(database: &str) -> io::Result<Inbox> {
        let signal = UnixStream::pair()?;
        signal.0.set_nonblocking(true)?;
        signal.1.set_nonblocking(true)?;
        Ok(Inbox {
            database: database.to_owned(),
            contents: Mutex::default(),
            signal,
        })
    }

    pub fn descriptor(&self) -> BorrowedFd<'_> {
        self.signal.1.as_fd()
    }

    pub fn set_channels(&self, channels: &[String]) {
        self.contents.lock().channels = channels.iter().cloned().collect();
    }

    fn wake(&self) {
        // A full socket is readable already.
        let _ = (&self.signal.0).write_all(&[0]);
    }

    pub fn offer(&self, notification: &Arc<Notification>) {
        let mut contents = self.contents.lock();
        if contents.failure.is_some() || !contents.channels.contains(&notification.channel) {
            return;
        }
        if contents.waiting.is_empty() {
            self.wake();
        }
        contents.bytes += notification.bytes();
        contents.waiting.push(notification.clone());
        if contents.bytes > BYTES_MAX.min(aurora_memory::limit() / 8) {
            contents.waiting = Vec::new();
            drop(contents);
            self.fall_behind();
        }
    }

    pub fn fall_behind(&self) {
        let message = "the listener has fallen behind and has missed notifications; listen again in a new session";
        self.fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
    }

    pub fn fail(&self, state: SqlState, message: &'static str) {
        self.contents.lock().failure.get_or_insert((state, message));
        self.wake();
    }

    /// A failure is reported once the earlier notifications have been taken.
    pub fn take(&self) -> Result<Vec<Arc<Notification>>> {
        let mut contents = self.contents.lock();
        let mut taken = std::mem::take(&mut contents.waiting);
        match contents.failure {
            Some((state, message)) if taken.is_empty() => return Err(Error::new(state, message)),
            None if !taken.is_empty() => _ = (&self.signal.1).read_exact(&mut [0]),
            _ => {}
        }
        contents.bytes = 0;
        taken.retain(|of| contents.channels.contains(&of.channel));
        Ok(taken)
    }
}
