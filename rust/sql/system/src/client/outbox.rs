//! The `LISTEN`, `UNLISTEN` and `NOTIFY` statements of an open transaction. They take effect when it commits.

use aurora_datum::{Result, SqlState};
use aurora_sql_syntax::error::fail;

pub const CHANNEL_BYTES_MAX: usize = 63;
const PAYLOAD_BYTES_MAX: usize = 7999;
/// The memory for the requests of one transaction.
const BYTES_MAX: usize = 32 << 20;

/// A message from `NOTIFY` or `pg_notify`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Notification {
    /// The channel.
    pub channel: String,
    /// The text, which may be empty.
    pub payload: String,
    /// The `pg_backend_pid()` of the sender.
    pub sender: i32,
}

impl Notification {
    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        size_of::<Notification>() + self.channel.len() + self.payload.len()
    }
}

#[derive(Debug)]
pub enum ChannelRequest {
    Listen(String),
    /// Without a channel, all are meant.
    Unlisten(Option<String>),
    Notify(Notification),
}

/// Each request with the memory that all up to it take.
#[derive(Debug, Default)]
pub struct Outbox(Vec<(ChannelRequest, usize)>);

impl Outbox {
    pub fn push(&mut self, request: ChannelRequest) -> Result<()> {
        let own = match &request {
            ChannelRequest::Notify(notification) => {
                check(notification).map(|()| notification.bytes())?
            }
            _ => size_of::<ChannelRequest>() + CHANNEL_BYTES_MAX,
        };
        let bytes = own + self.0.last().map_or(0, |last| last.1);
        if bytes > BYTES_MAX {
            return fail(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "the notifications of this transaction exceed 32 MiB; send them in several",
            );
        }
        self.0.push((request, bytes));
        Ok(())
    }

    /// What a savepoint keeps for [`Outbox::rollback_to`].
    pub fn position(&self) -> usize {
        self.0.len()
    }

    pub fn rollback_to(&mut self, position: usize) {
        self.0.truncate(position);
    }

    #[inline]
    pub fn take(&mut self) -> Vec<ChannelRequest> {
        std::mem::take(&mut self.0)
            .into_iter()
            .map(|entry| entry.0)
            .collect()
    }
}

fn check(
    Notification {
        channel, payload, ..
    }: &Notification,
) -> Result<()> {
    let fault = if channel.is_empty() {
        "channel name cannot be empty"
    } else if channel.len() > CHANNEL_BYTES_MAX {
        "channel name too long"
    } else if payload.len() > PAYLOAD_BYTES_MAX {
        "payload string too long"
    } else {
        return Ok(());
    };
    fail(SqlState::INVALID_PARAMETER_VALUE, fault)
}
