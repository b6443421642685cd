//! Delivers the owner's change stream (the feed) to the member in the owner's own process. The messages are diverted
//! from the socket to an in-memory queue. A thread that needs them applies them itself, in order, and the member's
//! background thread applies the rest.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_os::error::Result;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::Lsn;
use parking_lot::{Mutex, MutexGuard};

use crate::shared::member::Core;
use crate::shared::member::sender::Route;
use crate::shared::message::ToMember;
use crate::shared::owner::own_link::{Effort, Follow};
use crate::shared::socket::{LocalMessage, Outbox, message_of};

/// The limits of [`Effort::Brief`]: the size of the queue, and the wait for another thread that is applying it.
const BRIEF_BYTES_MAX: usize = 256 << 10;
const BRIEF_WAIT: Duration = Duration::from_millis(1);

/// How the current link's messages arrive. A thread holds the lock on this value while it applies queued messages.
#[derive(Default)]
pub(super) enum OwnFeed {
    /// All messages arrive through the socket.
    #[default]
    Off,
    /// New messages go to this queue, but earlier ones may still be in the socket.
    Announced(Arc<Outbox>),
    On(Arc<Outbox>),
    /// A message could not be applied, and the link is closing.
    Failed,
}

/// Locks the feed for a thread that must not block for long ([`Effort::Brief`]). Returns `None` if the lock stays busy,
/// or if the queue is too large to apply quickly.
fn lock_if_brief(feed: &Mutex<OwnFeed>) -> Option<MutexGuard<'_, OwnFeed>> {
    let feed = feed.try_lock_for(BRIEF_WAIT)?;
    let is_long = matches!(&*feed, OwnFeed::On(queue) if queue.bytes() > BRIEF_BYTES_MAX);
    (!is_long).then_some(feed)
}

impl Core {
    pub(super) fn begin_own_feed(&self, route: &Route) {
        let mut feed = self.own_feed.lock();
        let local_queue = route.own.as_ref().and_then(|own| own.use_local_queue());
        *feed = local_queue.map_or(OwnFeed::Off, OwnFeed::Announced);
    }

    /// Stops using the in-memory queue. Returns false if a message failed, and so may be only partly applied.
    pub(super) fn end_own_feed(&self) -> bool {
        !matches!(std::mem::take(&mut *self.own_feed.lock()), OwnFeed::Failed)
    }

    /// Handles a `CheckLocalQueue` notice. All earlier messages in the socket have been read, so the queue may now be
    /// applied.
    pub(super) fn follow_own_feed(self: &Arc<Self>) {
        let mut feed = self.own_feed.lock();
        if let OwnFeed::Announced(queue) = &*feed {
            *feed = OwnFeed::On(queue.clone());
        }
        drop(feed);
        self.apply_own_feed();
    }

    /// Waits until the LSN `durable` is durable, and applies the feed so far. Returns false if the caller must ask the
    /// owner for the feed through the socket instead.
    pub(super) fn sync_own_feed(
        self: &Arc<Self>,
        durable: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<bool> {
        let route = self.sender.0.read().clone();
        let Some(own) = route.as_ref().and_then(|route| route.own.as_ref()) else {
            return Ok(false);
        };
        let Some((position, durable)) = own.sync(durable, interrupt)? else {
            return Ok(false);
        };
        self.apply_own_feed();
        Ok(self.position.load(Ordering::Acquire) >= position && self.vdl() >= durable)
    }

    /// Returns [`Core::apply_own_feed`] as a callback. The callback holds a weak reference to avoid a cycle, because
    /// the member itself stores the callback.
    pub(super) fn own_feed_follower(self: &Arc<Self>) -> Follow {
        let core = Arc::downgrade(self);
        Arc::new(move |effort: Effort| match (core.upgrade(), effort) {
            (Some(core), Effort::Brief) => core.try_apply_own_feed(),
            (Some(core), Effort::Unlimited) => {
                core.apply_own_feed();
                true
            }
            (None, _) => true,
        })
    }

    /// Applies the queued messages if that is quick, and returns whether it did.
    fn try_apply_own_feed(self: &Arc<Self>) -> bool {
        let Some(mut feed) = lock_if_brief(&self.own_feed) else {
            return false;
        };
        self.apply_queued(&mut feed);
        true
    }

    /// Applies the queued messages.
    pub(super) fn apply_own_feed(self: &Arc<Self>) {
        self.apply_queued(&mut self.own_feed.lock());
    }

    fn apply_queued(self: &Arc<Self>, feed: &mut OwnFeed) {
        let OwnFeed::On(queue) = &*feed else {
            return;
        };
        let apply = || -> io::Result<()> {
            let mut messages = queue.drain_local_queue().into_iter();
            messages.try_for_each(|message| match message {
                LocalMessage::Encoded(frame) => self.apply(message_of(&frame)?),
                LocalMessage::Feed(update) => self.apply(ToMember::Feed(update)),
            })
        };
        if !matches!(catch_unwind(AssertUnwindSafe(apply)), Ok(Ok(()))) {
            queue.close();
            *feed = OwnFeed::Failed;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;
    use crate::shared::socket::{Socket, frame_of};

    #[test]
    fn a_busy_or_long_feed_is_left_to_another_thread() {
        let (near, _far) = UnixStream::pair().unwrap();
        let queue = Outbox::new(Arc::new(Socket::of(near).unwrap()));
        queue.use_local_queue(frame_of(&ToMember::CheckLocalQueue).unwrap());
        let feed = Mutex::new(OwnFeed::On(queue.clone()));
        queue.put(&"short");
        let held = lock_if_brief(&feed).unwrap();
        assert!(lock_if_brief(&feed).is_none());
        drop(held);
        queue.put(&"x".repeat(BRIEF_BYTES_MAX));
        assert!(lock_if_brief(&feed).is_none());
        queue.drain_local_queue();
        assert!(lock_if_brief(&feed).is_some());
    }
}
