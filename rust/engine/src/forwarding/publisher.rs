//! The owner's side of the feed: tracks its position and durable LSN, and decides where each member's feed begins.

use std::time::Duration;

use aurora_page::{Lsn, PageId, inject_bug, skip_if_bug};
use aurora_proto::Volume;
use aurora_redo::History;

use crate::engine::Engine;
use crate::engine::feed::Update;
use crate::forwarding::admission::{Admission, FeedStart};
use crate::forwarding::sequencer::Guest;

const BACKLOG_BYTES_MAX: usize = 16 << 20;
/// A member that has missed more records than this starts with an empty cache: finding their pages would delay it.
const MISSED_RECORDS_MAX: u64 = 1 << 16;

/// The updates since this owner started, buffered for members that reconnect from the previous owner.
struct Backlog<F> {
    start: FeedStart,
    frames: Vec<F>,
    bytes: usize,
}

/// The state of an owner's feed, under the lock of its members' queues. `F` is an update as it is sent.
pub struct Publisher<F> {
    /// Where the feed of a new member would begin.
    now: FeedStart,
    position: u64,
    advance_counter: Box<dyn Fn(u64) -> u64 + Send>,
    /// Holds back garbage collection during the grace period.
    grace: Option<Guest>,
    backlog: Option<Backlog<F>>,
}

impl<F: Clone> Publisher<F> {
    /// Creates a publisher. `advance_counter` advances the shared counter that members compare with their own position
    /// to detect that they are behind. It gets the last position, and returns the next.
    pub fn new(advance_counter: impl Fn(u64) -> u64 + Send + 'static) -> Publisher<F> {
        Publisher {
            now: FeedStart::default(),
            position: 0,
            advance_counter: Box::new(advance_counter),
            grace: None,
            backlog: None,
        }
    }

    /// Starts the feed after LSN `at`, on the timeline with id `branch`.
    pub fn start(&mut self, at: Lsn, branch: u64) {
        (self.now.at, self.now.durable, self.now.branch) = (at, Lsn::NONE, branch);
        self.advance();
    }

    /// Sets the timeline at the start of the feed, unless the feed has brought a later one.
    pub fn set_history(&mut self, history: &History) {
        if history.first_new_lsn() >= self.now.history.first_new_lsn() {
            self.now.history = history.clone();
        }
    }

    /// Starts the grace period in which the previous owner's members may reconnect [19]. Meanwhile garbage collection
    /// is held back, because their read points are still unknown, and updates are buffered for replay to them.
    pub fn begin_grace<V: Volume>(&mut self, engine: &Engine<V>) {
        skip_if_bug!(ReadPointsNotAwaited, self.grace = Some(engine.guest(0, "")));
        (self.now.durable, self.now.held_until) = (self.now.at, engine.held_until());
        self.backlog = Some(Backlog {
            start: self.now.clone(),
            frames: Vec::new(),
            bytes: 0,
        });
    }

    /// Ends the grace period once `elapsed`, the time for which this owner has accepted members, exceeds `lease`.
    pub fn expire_grace(&mut self, elapsed: Duration, lease: Duration) {
        if elapsed > lease {
            self.end_grace();
        }
    }

    /// Ends the grace period now.
    pub fn end_grace(&mut self) {
        (self.grace, self.backlog) = (None, None);
    }

    /// Buffers no updates during the grace period, because no member of a previous owner is left to replay them.
    pub fn drop_backlog(&mut self) {
        self.backlog = None;
    }

    /// Whether the backlog is being kept, so that [`Publisher::publish`] needs each update's frame.
    pub fn keeps_frames(&self) -> bool {
        self.backlog.is_some()
    }

    /// Records the next update, with its frame and the frame's size. An update without a frame discards the backlog.
    pub fn publish(&mut self, update: &Update, frame: Option<(&F, usize)>) {
        if let Some((backlog, (frame, bytes))) = self.backlog.as_mut().zip(frame) {
            backlog.bytes += bytes;
            backlog.frames.push(frame.clone());
        }
        self.backlog
            .take_if(|backlog| frame.is_none() || backlog.bytes > BACKLOG_BYTES_MAX);
        match update {
            Update::Mtr(mtr) => self.now.at = mtr.numbered.last,
            Update::Hold(until) => self.now.held_until = *until,
            Update::Branch(update) => {
                self.start(update.at, self.now.branch.wrapping_add(1));
                (self.now.durable, self.now.history) = (update.at, update.history.clone());
            }
        }
    }

    /// Notes the VDL. Commits up to it may be acknowledged once this returns [18].
    pub fn note_durable(&mut self, vdl: Lsn) {
        self.before_reply(vdl, false);
    }

    /// As [`Publisher::note_durable`], before a reply to a member. The reply itself informs that member, so the shared
    /// counter does not advance if there is no other member. Advancing the counter would make the member's new
    /// transactions wait for the reply to arrive.
    pub fn before_reply(&mut self, vdl: Lsn, is_only_member: bool) {
        // Cap the VDL at the end of the feed, because an MTR can become durable just before it enters the feed.
        let durable = vdl.min(self.now.at);
        if durable > self.now.durable {
            self.now.durable = durable;
            inject_bug!(AcknowledgedBeforePublished => return);
            if !is_only_member {
                self.advance();
            }
        }
    }

    /// Advances the shared counter, so that every member catches up with the feed before its next transaction.
    pub fn advance(&mut self) {
        self.position = (self.advance_counter)(self.position);
    }

    /// The durable LSN that may be announced to members.
    pub fn durable(&self) -> Lsn {
        self.now.durable
    }

    /// The last LSN of the feed.
    pub fn end(&self) -> Lsn {
        self.now.at
    }

    /// Returns the current value of the shared counter. A member that has followed the feed up to this position has
    /// every acknowledged commit.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Returns the LSN at which the backlog starts, if a member at `applied` is behind it by at most
    /// `MISSED_RECORDS_MAX` records.
    pub fn short_gap_after(&self, applied: Lsn) -> Option<Lsn> {
        let upto = self.backlog.as_ref()?.start.at;
        let is_short = applied < upto && upto.0 - applied.0 <= MISSED_RECORDS_MAX;
        (is_short && !applied.is_none()).then_some(upto)
    }

    /// Decides where a member's feed begins, and returns its first frames too.
    ///
    /// For a returning member, `applied` is the last LSN that it applied, and `has_locks` is the result of
    /// [`crate::LockClaims::arrive`]. `missed` holds the LSN from [`Publisher::short_gap_after`] and the pages that
    /// changed between `applied` and that LSN, if storage could list them.
    pub fn admit(
        &mut self,
        vdl: Lsn,
        (applied, has_locks): (Option<Lsn>, bool),
        missed: Option<(Lsn, Vec<PageId>)>,
    ) -> (Admission, Vec<F>) {
        self.note_durable(vdl);
        // Replay the backlog only to a member that has applied every earlier change, or is told which pages it missed.
        let covered_upto = missed.as_ref().map(|(upto, _)| *upto).or(applied);
        let (start, frames) = match &self.backlog {
            Some(backlog) if covered_upto >= Some(backlog.start.at) => {
                (backlog.start.clone(), backlog.frames.clone())
            }
            _ => (self.now.clone(), Vec::new()),
        };
        let admission = Admission {
            is_resumed: has_locks && applied == Some(start.at),
            missed: missed.and_then(|(upto, pages)| (upto == start.at).then_some(pages)),
            start,
        };
        (admission, frames)
    }
}
