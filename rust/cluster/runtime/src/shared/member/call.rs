//! A member's calls to the owner. Each call has its own connection, so a long call delays no other,
//! and closing the connection cancels the call.

use std::cell::RefCell;
use std::io;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_engine::Prefetch;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{Lsn, Page, PageId};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::failover::Failover;
use crate::shared::member::{Core, Member};
use crate::shared::message::{Bytes, Call, Opening, Reply};
use crate::shared::owner::call::PAGES_MAX;
use crate::shared::owner::own_member::OwnCall;
use crate::shared::socket::{Inbox, Socket, decode, frame_of};

/// The maximum number of idle connections kept for later calls.
const IDLE_MAX: usize = 4;

/// How long the caller of a cancelled call or spilled commit waits for the owner to clean up.
pub(super) const CANCEL_MAX: Duration = Duration::from_secs(5);

/// A message from the owner during a call.
pub enum CallEvent<T> {
    /// The units of work done, and their total.
    Progress(u64, u64),
    /// The call has ended.
    Done(T),
}

/// A connection for calls.
pub(super) struct Channel {
    socket: Socket,
    pub inbox: Inbox,
    /// The value of the member's reconnection counter when this connection was opened. A different value means that the
    /// connection may lead to a former owner.
    generation: u64,
}

/// Prefetch hints: pages that the engine will need soon. They are fetched together with the next cache miss.
#[derive(Default)]
pub(super) struct Hints {
    wanted: Mutex<(Lsn, Vec<PageId>)>,
    fetched: AtomicU64,
}

impl Hints {
    pub fn fetched(&self) -> u64 {
        self.fetched.load(Ordering::Relaxed)
    }
}

impl Prefetch for Hints {
    fn prefetch(&self, pages: &[PageId], at: Lsn) {
        let (wanted_at, wanted) = &mut *self.wanted.lock();
        if std::mem::replace(wanted_at, at) != at {
            wanted.clear();
        }
        for page in pages {
            if wanted.len() < PAGES_MAX - 1 && !wanted.contains(page) {
                wanted.push(*page);
            }
        }
    }
}

/// A call that the owner has accepted, and to which the caller may send more. Dropping it cancels the call.
pub struct OpenCall {
    core: Arc<Core>,
    channel: Option<Channel>,
}

/// How an exchange on a channel fails.
pub(super) enum Failure {
    /// The connection to the owner was lost.
    Lost,
    /// The caller was interrupted, the member is closed, or the owner is unresponsive.
    Aborted(Error),
}

impl Member {
    /// Runs a request in the owner's process, through its request handler ([`crate::Service`]). With `is_repeatable`,
    /// the request is retried on the next owner if the current one stops.
    ///
    /// # Errors
    /// Any error from the service; [`Error::CallUnknown`] if the outcome is unknown; otherwise as for [`Member::sync`].
    pub fn call<T: DeserializeOwned>(
        &self,
        request: &impl Serialize,
        is_repeatable: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<T> {
        loop {
            let mut conversation = self.open_call(request, interrupt)?;
            let done = loop {
                match conversation.read_reply(interrupt) {
                    Ok(CallEvent::Progress(..)) => {}
                    Ok(CallEvent::Done(done)) => break Ok(done),
                    Err(failure) => break Err(failure),
                }
            };
            match done {
                Ok(done) => {
                    conversation
                        .channel
                        .take()
                        .into_iter()
                        .for_each(|channel| self.core.recycle_channel(channel));
                    return done;
                }
                Err(Failure::Lost) if is_repeatable => {}
                Err(Failure::Aborted(error)) if is_repeatable => return Err(error),
                Err(failure) => return Err(failure.with_unknown_outcome()),
            }
        }
    }

    /// Starts a request in the owner's `Service`.
    ///
    /// # Errors
    /// As [`Member::sync`].
    pub fn open_call(
        &self,
        request: &impl Serialize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<OpenCall> {
        let (core, call) = (self.core.clone(), Call::Service(Bytes::of(request)?));
        let (channel, _) = core.call_with_retry(&call, interrupt, |channel| {
            core.receive::<Reply>(channel, interrupt)
        })?;
        let channel = Some(channel);
        Ok(OpenCall { core, channel })
    }

    /// Starts a call that the current thread runs directly on the owner's cluster. Returns `None` if this process is
    /// not the owner, or is handing ownership over.
    pub fn own_call(&self) -> Option<OwnCall> {
        let owner = self.core.owner.lock().clone();
        owner?.own_call()
    }

    /// Fails over to another process, and waits until it is the owner. `start` asks the current owner to hand over.
    ///
    /// # Errors
    /// Those of `start`; as [`Member::sync`].
    pub fn failover(
        &self,
        start: impl FnOnce() -> Result<()>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover> {
        if !self.core.owner_finder.can_own() {
            self.check_writable()?;
        }
        let (generation, from) = self.core.wait_link(interrupt, |link| {
            link.is_up
                .then(|| Ok((link.generation, link.owner_name.clone())))
        })?;
        let begun = Instant::now();
        start()?;
        let to = self.wait_successor(generation, interrupt)?;
        let gap = begun.elapsed();
        Ok(Failover { from, to, gap })
    }
}

impl OpenCall {
    /// Sends the next message of the call.
    ///
    /// # Errors
    /// The service's error, if it has already failed; otherwise as for [`Member::sync`].
    pub fn send(&mut self, message: &impl Serialize, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let frame = frame_of(message).map_err(Error::corrupt)?;
        let channel = self.channel.as_mut().ok_or(Error::Closed)?;
        match self.core.send_frame(channel, &frame, interrupt) {
            Ok(()) => Ok(()),
            Err(Failure::Aborted(error)) => Err(error),
            // Try to read a reply: the service may have sent an error before it closed the connection.
            Err(Failure::Lost) => match self.read_reply::<()>(interrupt) {
                Ok(CallEvent::Done(Err(error))) => Err(error),
                _ => Err(Error::WriterCrashed),
            },
        }
    }

    /// Waits for the call's next progress report, or for its result.
    ///
    /// # Errors
    /// As [`Member::call`].
    pub fn next<T: DeserializeOwned>(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<CallEvent<T>> {
        match self
            .read_reply(interrupt)
            .map_err(Failure::with_unknown_outcome)?
        {
            CallEvent::Progress(done, total) => Ok(CallEvent::Progress(done, total)),
            CallEvent::Done(done) => done.map(CallEvent::Done),
        }
    }

    fn read_reply<T: DeserializeOwned>(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<CallEvent<Result<T>>, Failure> {
        let channel = self.channel.as_mut().ok_or(Failure::Lost)?;
        self.core.reply(channel, interrupt)
    }
}

impl Drop for OpenCall {
    /// Cancels the call and waits for the owner to close its end, so that the owner has cleaned up any half-built index
    /// or load before the caller continues.
    fn drop(&mut self) {
        let Some(Channel { socket, inbox, .. }) = &mut self.channel else {
            return;
        };
        socket.shut_down(Shutdown::Write);
        let begun = Instant::now();
        let should_abort = || {
            begun.elapsed() > CANCEL_MAX
                || self.core.check_owner(&self.core.state.link.lock()).is_err()
        };
        while inbox.receive::<Reply>(socket, &should_abort).is_ok() {}
    }
}

impl Failure {
    fn with_unknown_outcome(self) -> Error {
        match self {
            Failure::Aborted(Error::Interrupted) => Error::Interrupted,
            _ => Error::CallUnknown,
        }
    }
}

impl Core {
    /// Fetches a page into the buffer pool, together with the prefetch hints for the same read point.
    pub(super) fn fetch(&self, page: PageId, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let mut pages = vec![page];
        let mut wanted = self.hints.wanted.lock();
        if wanted.0 == at {
            pages.extend(wanted.1.drain(..).filter(|other| *other != page));
        }
        drop(wanted);
        // Read the timeline's id (`branch`) first: if the timeline changes during the fetch, the pages are discarded
        // and fetched again.
        let branch = self.instance.branch();
        let found = self.read_remote(&pages, at, interrupt)?;
        let ahead = found.len().saturating_sub(1) as u64;
        self.hints.fetched.fetch_add(ahead, Ordering::Relaxed);
        // Insert the requested page last, so that the prefetched pages cannot evict it.
        for (id, page) in pages.into_iter().zip(found).rev() {
            self.instance.install_of(branch, id, page, at)?;
        }
        Ok(())
    }

    fn read_remote(
        &self,
        pages: &[PageId],
        at: Lsn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Vec<Page>> {
        let found = self.read_directly(pages, at, interrupt)?;
        if !found.is_empty() {
            return Ok(found);
        }
        let call = Call::Pages {
            pages: pages.to_vec(),
            at,
        };
        let open = |(id, bytes): (&PageId, Bytes)| Page::from_disk(bytes.0.into(), *id);
        let sent: Vec<Bytes> = self.ask(&call, interrupt)?;
        let opened: Result<_, _> = pages.iter().zip(sent).map(open).collect();
        opened.map_err(Error::corrupt)
    }

    /// Makes a call that is safe to retry, and returns its result.
    pub(super) fn ask<T: DeserializeOwned>(
        &self,
        call: &Call,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<T> {
        let (channel, reply) = self.call_with_retry(call, interrupt, |channel| {
            match self.reply(channel, interrupt)? {
                CallEvent::Done(reply) => Ok(reply),
                CallEvent::Progress(..) => Err(Failure::Lost),
            }
        })?;
        self.recycle_channel(channel);
        reply
    }

    /// Sends a call and reads the reply with `answer`. Retries on the next owner whenever the connection is lost.
    pub(super) fn call_with_retry<T>(
        &self,
        call: &Call,
        interrupt: &dyn Fn() -> bool,
        answer: impl Fn(&mut Channel) -> Result<T, Failure>,
    ) -> Result<(Channel, T)> {
        let frame = frame_of(call).map_err(Error::corrupt)?;
        loop {
            let generation = self.wait_link(interrupt, |link| {
                (link.is_up && link.fault.is_none()).then_some(Ok(link.generation))
            })?;
            if let Some(mut channel) = self.channel(generation)? {
                match self
                    .send_frame(&mut channel, &frame, interrupt)
                    .and_then(|()| answer(&mut channel))
                {
                    Ok(answer) => return Ok((channel, answer)),
                    Err(Failure::Aborted(error)) => return Err(error),
                    Err(Failure::Lost) => {}
                }
            }
            check_interrupt(interrupt)?;
            std::thread::sleep(self.owner_finder.retry());
        }
    }

    /// Reuses an idle connection or opens a new one. Returns `None` if the owner no longer accepts connections.
    fn channel(&self, generation: u64) -> Result<Option<Channel>> {
        let idle = self.channels.lock().pop();
        if let Some(idle) = idle.filter(|idle| idle.generation == generation) {
            return Ok(Some(idle));
        }
        let connect = || {
            let socket = match &self.owner_finder.locator {
                Some(locator) => locator.connect_again()?,
                None => Socket::connect(&self.owner_finder.dir)?,
            };
            socket.send_all(&frame_of(&Opening::Calls(self.volume.origin()))?, &|| true)?;
            io::Result::Ok(socket)
        };
        let is_gone = |error: &io::Error| {
            use io::ErrorKind::*;
            matches!(error.kind(), ConnectionRefused | ConnectionReset | BrokenPipe | WouldBlock)
                // A missing socket file is retried only during a hand-over, when the owner removes it. If something
                // else removed it, retrying would hang the call.
                || (error.kind() == NotFound && self.is_handing_over(generation))
        };
        match connect() {
            Ok(socket) => Ok(Some(Channel {
                socket,
                inbox: Inbox::default(),
                generation,
            })),
            Err(error) if is_gone(&error) => Ok(None),
            Err(error) => Err(Error::io(&self.owner_finder.dir.join("owner.sock"), error)),
        }
    }

    /// Whether the owner is leaving: the member's link with this `generation` was replaced, or the owner stopped
    /// reading it.
    fn is_handing_over(&self, generation: u64) -> bool {
        let is_current = self.state.link.lock().generation == generation;
        !is_current || self.state.uplink.is_refused()
    }

    pub(super) fn recycle_channel(&self, channel: Channel) {
        let mut idle = self.channels.lock();
        if idle.len() < IDLE_MAX && self.check_open().is_ok() {
            idle.push(channel);
        }
    }

    /// Runs one read or write. Aborts it if the caller is interrupted, or the owner is unavailable or replaced.
    fn exchange<T>(
        &self,
        channel: &mut Channel,
        interrupt: &dyn Fn() -> bool,
        io: impl FnOnce(&mut Channel, &dyn Fn() -> bool) -> io::Result<T>,
    ) -> Result<T, Failure> {
        let (reason, generation) = (RefCell::new(None), channel.generation);
        let should_abort = || {
            // Abort if the member has reconnected, because a connection to a failed machine does not close by itself.
            if self.owner_finder.locator.is_some()
                && self.state.link.lock().generation != generation
            {
                return true;
            }
            let abort_check = match interrupt() {
                true => Err(Error::Interrupted),
                false => self.check_owner(&self.state.link.lock()),
            };
            abort_check
                .map_err(|error| reason.replace(Some(error)))
                .is_err()
        };
        io(channel, &should_abort)
            .map_err(|_| reason.take().map_or(Failure::Lost, Failure::Aborted))
    }

    pub(super) fn send_frame(
        &self,
        channel: &mut Channel,
        frame: &[u8],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Failure> {
        self.exchange(channel, interrupt, |channel, should_abort| {
            channel.socket.send_all(frame, should_abort)
        })
    }

    /// Waits for the next frame.
    #[inline(never)]
    pub(super) fn receive<T: DeserializeOwned>(
        &self,
        channel: &mut Channel,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<T, Failure> {
        self.exchange(channel, interrupt, |channel, should_abort| {
            channel.inbox.receive(&channel.socket, should_abort)
        })
    }

    fn reply<T: DeserializeOwned>(
        &self,
        channel: &mut Channel,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<CallEvent<Result<T>>, Failure> {
        match self.receive(channel, interrupt)? {
            Reply::Done(done) => {
                Ok(CallEvent::Done(done.and_then(|bytes| {
                    decode(&bytes.0).map_err(Error::corrupt)
                })))
            }
            Reply::Progress(done, total) => Ok(CallEvent::Progress(done, total)),
            Reply::Accepted => Err(Failure::Lost),
        }
    }
}
