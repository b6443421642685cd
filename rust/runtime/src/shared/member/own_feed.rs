//! In the owner's process, the messages of the link wait in memory. A thread that needs them applies them itself, in
//! their order, and the member's thread applies the others.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::Lsn;

use crate::error::Error;
use crate::shared::member::Core;
use crate::shared::member::sender::Route;
use crate::shared::message::ToMember;
use crate::shared::socket::{Kept, Outbox, message_of};
use crate::util::interrupt::Interrupt;

/// Where the messages of the present link are. Whoever applies some of them holds its lock.
#[derive(Default)]
pub(super) enum OwnFeed {
    /// All come through the socket.
    #[default]
    Off,
    /// The later ones are in this queue, but earlier ones may still be in the socket.
    Announced(Arc<Outbox>),
    On(Arc<Outbox>),
    /// One could not be applied, and the link is ending.
    Failed,
}

impl Core {
    pub(super) fn begin_own_feed(&self, route: &Route) {
        let mut feed = self.own_feed.lock();
        let diverted = route.own.as_ref().and_then(|own| own.divert());
        *feed = diverted.map_or(OwnFeed::Off, OwnFeed::Announced);
    }

    /// Returns false if a message was applied only in part.
    pub(super) fn end_own_feed(&self) -> bool {
        !matches!(std::mem::take(&mut *self.own_feed.lock()), OwnFeed::Failed)
    }

    /// The member's thread has read a notice, and so everything that came through the socket.
    pub(super) fn follow_own_feed(self: &Arc<Self>) {
        let mut feed = self.own_feed.lock();
        if let OwnFeed::Announced(queue) = &*feed {
            *feed = OwnFeed::On(queue.clone());
        }
        drop(feed);
        self.take_own_feed();
    }

    /// Waits until `durable` is, and takes the feed so far. Returns false if that needs a request on the link.
    pub(super) fn sync_own_feed(
        self: &Arc<Self>,
        durable: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<bool, Error> {
        let route = self.sender.0.read().clone();
        let Some(own) = route.as_ref().and_then(|route| route.own.as_ref()) else {
            return Ok(false);
        };
        let Some((position, durable)) = own.sync(durable, interrupt)? else {
            return Ok(false);
        };
        self.take_own_feed();
        Ok(self.position.load(Ordering::Acquire) >= position && self.vdl() >= durable)
    }

    /// Applies the messages that wait.
    pub(super) fn take_own_feed(self: &Arc<Self>) {
        let mut feed = self.own_feed.lock();
        let OwnFeed::On(queue) = &*feed else {
            return;
        };
        let apply = || -> io::Result<()> {
            let mut messages = queue.take_diverted().into_iter();
            messages.try_for_each(|message| match message {
                Kept::Encoded(frame) => self.apply(message_of(&frame)?),
                Kept::Feed(update) => self.apply(ToMember::Feed(update)),
            })
        };
        if !matches!(catch_unwind(AssertUnwindSafe(apply)), Ok(Ok(()))) {
            queue.close();
            *feed = OwnFeed::Failed;
        }
    }
}
