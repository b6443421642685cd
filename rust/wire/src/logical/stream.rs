//! Streams the changes of a slot, and stores the LSN that the consumer confirms.

use std::time::{Duration, Instant};

use aurora_datum::{EPOCH_US, Error, Result, SqlState};
use aurora_runtime::wall_us;
use aurora_sql::logical::{Decoder, PluginOption, Progress, Sent, Sink, Slots};
use aurora_sql::{Host, Notice, OrSql, SenderProgress, Session, TransactionStatus, parse_number};
use bytes::{Buf, BytesMut};

use crate::incoming::violation;

/// At the end of the log, the stream looks again after a pause, which doubles between these limits.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(16);
/// How often a stream that has a backlog reads the consumer's messages.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The slot is stored at most this often, because each time is a commit.
const STORE_INTERVAL: Duration = Duration::from_millis(200);
/// How often the stream checks that it still has its slot and the right to it, and sends at least a keepalive.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The client of a stream.
pub(crate) trait Consumer {
    /// Announces the stream. A write fails if the client takes no bytes for so long.
    fn begin_stream(&self, stall_limit: Option<Duration>);

    /// Adds a message of two parts, and sends the messages if there are many.
    fn add(&self, head: &[u8], body: &[u8]) -> Result<()>;

    fn add_notice(&self, notice: &Notice);

    fn send_all(&self) -> Result<()>;

    /// The client's next message with its type and its length, if one begins to arrive within `limit`.
    fn next_message(&self, limit: Duration) -> Result<Option<BytesMut>>;

    fn end_stream(&self);

    /// Shows the progress in `pg_stat_replication`.
    fn show(&self, progress: Option<SenderProgress>);
}

struct Stream<'a> {
    consumer: &'a dyn Consumer,
    session: &'a Session,
    slots: &'a Slots<'a>,
    /// `wal_sender_timeout`
    timeout: Option<Duration>,
    progress: SenderProgress,
    /// The time in the messages.
    clock: [u8; 8],
    polled: Instant,
    heard: Instant,
    /// When the last keepalive was sent, and its LSN.
    told: (Instant, u64),
    /// When it was asked for a reply that it has not given yet.
    asked: Option<Instant>,
    /// Set once the client has ended the stream.
    has_ended: bool,
    /// Whether the slot has moved since it was last stored, and when that was.
    stored: (bool, Instant),
    checked: Instant,
}

impl Stream<'_> {
    /// Tells the consumer that it has all changes so far, so that it can confirm the commits that had none for it.
    fn keepalive(&mut self, wants_reply: bool) -> Result<()> {
        self.told = (Instant::now(), self.progress.sent);
        let head = [&b"k"[..], &self.progress.sent.to_be_bytes(), &self.clock].concat();
        self.consumer.add(&head, &[u8::from(wants_reply)])?;
        self.consumer.send_all()
    }

    fn handle(&mut self, frame: &[u8]) -> Result<()> {
        (self.heard, self.asked) = (Instant::now(), None);
        match (frame[0], &frame[5..]) {
            (b'd', [b'r', report @ .., wants_reply]) if report.len() == 32 => {
                let mut report = report;
                self.progress.reported = [(); 3].map(|()| report.get_u64());
                self.progress.reported_us = Some(report.get_i64().saturating_add(EPOCH_US));
                if *wants_reply == 0 {
                    Ok(())
                } else {
                    self.keepalive(false)
                }
            }
            // A standby's feedback is about physical replication.
            (b'd', [b'h', ..]) => Ok(()),
            (b'c', _) => {
                self.has_ended = true;
                Err(Error::new(
                    SqlState::QUERY_CANCELED,
                    "the client has ended the stream",
                ))
            }
            (b'X', _) => Err(Error::new(
                SqlState::CONNECTION_FAILURE,
                "the client has disconnected",
            )),
            (kind, _) => Err(violation(format!(
                "invalid message of type {:?} in the stream",
                char::from(kind)
            ))),
        }
    }

    /// Handles the client's messages, and waits up to `limit` for the first.
    fn listen(&mut self, mut limit: Duration) -> Result<()> {
        self.slots.host.check_interrupt().or_sql()?;
        for notice in self.session.take_notices() {
            self.consumer.add_notice(&notice);
        }
        while let Some(frame) = self.consumer.next_message(std::mem::take(&mut limit))? {
            self.handle(&frame)?;
        }
        (self.polled, self.clock) = (Instant::now(), (wall_us() - EPOCH_US).to_be_bytes());
        self.consumer.show(Some(self.progress));
        match self.timeout {
            Some(timeout) if self.asked.is_some_and(|at| at.elapsed() >= timeout / 2) => {
                let message = "terminating the stream due to replication timeout: the consumer has not answered";
                Err(Error::new(SqlState::CONNECTION_FAILURE, message))
            }
            Some(timeout) if self.asked.is_none() && self.heard.elapsed() >= timeout / 2 => {
                self.asked = Some(Instant::now());
                self.keepalive(true)
            }
            // A consumer has a timeout too, and a long backlog may have nothing for it.
            _ if self.told.0.elapsed() >= CHECK_INTERVAL && self.told.1 < self.progress.sent => {
                self.keepalive(false)
            }
            _ => Ok(()),
        }
    }

    /// Stores what the consumer has confirmed, and checks the right to the slot, each when it is due.
    fn keep_slot(&mut self, slot: &mut Progress<'_>) -> Result<()> {
        self.stored.0 |= slot.confirm(self.progress.reported[1]);
        if self.stored.0 && self.stored.1.elapsed() >= STORE_INTERVAL {
            self.slots.store(slot.held)?;
            self.stored = (false, Instant::now());
        }
        if self.checked.elapsed() >= CHECK_INTERVAL {
            self.slots.confirm_held(slot.held)?;
            self.slots.check_permitted()?;
            self.checked = Instant::now();
        }
        Ok(())
    }

    /// Only an error ends it.
    fn pump(&mut self, decoder: &mut Decoder<'_>) -> Result<()> {
        let mut pause = PAUSE_MIN;
        loop {
            if decoder.advance(u64::MAX, self)? {
                (self.progress.sent, pause) = (decoder.sent(), PAUSE_MIN);
            }
            if decoder.sent() >= decoder.known_end() {
                self.progress.has_caught_up = true;
                if self.told.1 < self.progress.sent {
                    self.keepalive(false)?;
                }
                self.listen(pause)?;
                pause = PAUSE_MAX.min(2 * pause);
            } else if self.polled.elapsed() >= POLL_INTERVAL {
                self.listen(Duration::ZERO)?;
            } else {
                continue;
            }
            self.keep_slot(&mut decoder.progress)?;
        }
    }
}

impl Sink for Stream<'_> {
    #[inline]
    fn send(&mut self, sent: Sent<'_>) -> Result<()> {
        // A consumer must not confirm a change on account of the description before it.
        let lsn = if sent.is_preamble { 0 } else { sent.lsn }.to_be_bytes();
        let mut head = [b'w'; 25];
        head[1..9].copy_from_slice(&lsn);
        head[9..17].copy_from_slice(&lsn);
        head[17..].copy_from_slice(&self.clock);
        self.consumer.add(&head, sent.bytes)
    }

    fn poll(&mut self, slot: &mut Progress<'_>) -> Result<()> {
        if self.polled.elapsed() < POLL_INTERVAL {
            return Ok(());
        }
        self.listen(Duration::ZERO)?;
        self.keep_slot(slot)?;
        if self.told.0.elapsed() >= CHECK_INTERVAL {
            self.keepalive(false)
        } else {
            Ok(())
        }
    }
}

/// Runs `START_REPLICATION` for a slot, an LSN and the plugin's options.
pub(super) fn run(
    session: &Session,
    (name, lsn, options): (&str, u64, &[PluginOption]),
    host: &dyn Host,
    consumer: &dyn Consumer,
) -> Result<()> {
    if session.status() != TransactionStatus::Idle {
        let message = "START_REPLICATION cannot run inside a transaction block";
        return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
    }
    let slots = session.slots(host)?;
    let timeout_ms = parse_number(&slots.settings.show("wal_sender_timeout")?, "ms");
    let timeout = (timeout_ms.filter(|ms| *ms > 0.0)).map(|ms| Duration::from_millis(ms as u64));
    slots.with_slot(name, |held| {
        let mut decoder = Decoder::new(&slots, held, lsn, Some(options))?;
        slots.store(decoder.progress.held)?;
        let now = Instant::now();
        let mut stream = Stream {
            consumer,
            session,
            slots: &slots,
            timeout,
            progress: SenderProgress {
                sent: decoder.sent(),
                ..SenderProgress::default()
            },
            clock: (wall_us() - EPOCH_US).to_be_bytes(),
            polled: now,
            heard: now,
            told: (now, 0),
            asked: None,
            has_ended: false,
            stored: (false, now),
            checked: now,
        };
        consumer.begin_stream(timeout);
        let ended = consumer.send_all().and_then(|()| stream.pump(&mut decoder));
        consumer.show(None);
        // A client that leaves has often just sent its last report.
        while !stream.has_ended
            && let Ok(Some(frame)) = consumer.next_message(Duration::ZERO)
            && frame[0] == b'd'
            && stream.handle(&frame).is_ok()
        {}
        let stored = decoder.finish(stream.progress.reported[1]);
        match stream.has_ended {
            true => stored.map(|()| consumer.end_stream()),
            false => stored.err().filter(is_invalidation).map_or(ended, Err),
        }
    })
}

fn is_invalidation(error: &Error) -> bool {
    error.state() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
}
