//! Injected delay and loss of the frames that a link sends.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::Builder;
use std::time::{Duration, Instant};

use crate::connection::Frame;

/// A fault drops what exceeds this many sends in flight, as a full queue does.
const QUEUE_MAX: usize = 4096;

/// What is wrong with a link. The default is nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkFault {
    /// Added to the round trip.
    pub delay: Duration,
    /// So many of a hundred frames are lost.
    pub loss_percent: u8,
}

/// A fault that is on. Its thread ends after it, once the delayed frames are sent.
pub(crate) struct ActiveFault {
    pub(crate) fault: LinkFault,
    random: u64,
    queue: SyncSender<(Instant, Vec<Frame>)>,
}

impl ActiveFault {
    pub(crate) fn start(
        fault: LinkFault,
        deliver: impl Fn(&[Frame]) + Send + 'static,
    ) -> io::Result<ActiveFault> {
        let (queue, delayed) = sync_channel::<(Instant, Vec<Frame>)>(QUEUE_MAX);
        Builder::new().name("aurora-delay".into()).spawn(move || {
            // The kernel would otherwise add up to 50 microseconds to each delay.
            let _ = rustix::thread::set_current_timer_slack(std::num::NonZero::new(1));
            for (due, frames) in delayed {
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                deliver(&frames);
            }
        })?;
        // Each link must lose other frames.
        let random = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0) | 1;
        Ok(ActiveFault {
            fault,
            random,
            queue,
        })
    }

    pub(crate) fn send<'f>(&mut self, frames: impl IntoIterator<Item = &'f Frame>) {
        let kept = frames.into_iter().filter(|_| !self.is_lost()).cloned();
        let kept = kept.collect();
        let _ = (self.queue).try_send((Instant::now() + self.fault.delay, kept));
    }

    fn is_lost(&mut self) -> bool {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random % 100 < u64::from(self.fault.loss_percent)
    }
}
