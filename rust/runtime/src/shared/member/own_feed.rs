//! In the owner's process, the messages of the link wait in memory. A thread that has committed applies them itself, in
//! their order, and the member's thread applies the others.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::shared::member::Core;
use crate::shared::member::sender::Route;
use crate::shared::socket::{Outbox, message_of};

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

    /// Applies the messages that wait.
    pub(super) fn take_own_feed(self: &Arc<Self>) {
        let mut feed = self.own_feed.lock();
        let OwnFeed::On(queue) = &*feed else {
            return;
        };
        let apply = || -> io::Result<()> {
            let mut frames = queue.take_diverted().into_iter();
            frames.try_for_each(|frame| self.apply(message_of(&frame)?))
        };
        if !matches!(catch_unwind(AssertUnwindSafe(apply)), Ok(Ok(()))) {
            queue.close();
            *feed = OwnFeed::Failed;
        }
    }
}
