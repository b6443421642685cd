//! `LISTEN` and `NOTIFY`.
//!
//! ```text
//! NOTIFY ──> outbox ── commit ──> queue ── relay ──> inbox ──> client
//!            of a session         in the volume      of each listening session
//! ```

mod inbox;
mod queue;
mod relay;

use std::os::fd::BorrowedFd;
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, truncated};
use aurora_session::{Host, Transaction, Via};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::{CHANNEL_BYTES_MAX, ChannelRequest, Notification};
use aurora_sql_system::settings::Settings;
use rustc_hash::FxHashSet;

pub(super) use relay::SharedRelay;

use super::connection::Session;
use super::database::SqlDatabase;
use super::outcome::Outcome;
use super::request::{Parameter, Request};
use super::triggers::fire_deferred;
use inbox::Inbox;
use relay::Relay;

/// What a session has while it listens.
pub(super) struct Listener {
    inbox: Arc<Inbox>,
    relay: Arc<Relay>,
}

/// The channel that an identifier names. PostgreSQL cuts a long one.
pub(super) fn channel_of(identifier: &str) -> String {
    truncated(identifier, CHANNEL_BYTES_MAX).to_owned()
}

/// Runs `NOTIFY` as the query that does the same.
pub(super) fn notify(
    host: &dyn Host,
    channel: &str,
    payload: String,
    run: impl FnOnce(Request<'_>) -> Result<Outcome>,
) -> Result<Outcome> {
    let parameters = [channel_of(channel), payload].map(|text| Parameter::text(Datum::text(text)));
    run(Request::new(
        "SELECT pg_catalog.pg_notify($1, $2)",
        &parameters,
        host,
    ))
    .map(|_| Outcome::command("NOTIFY"))
}

/// Empties the outbox of a session.
#[inline]
pub(super) fn take_requests(settings: &Settings) -> Vec<ChannelRequest> {
    settings
        .session
        .as_ref()
        .map_or_else(Vec::new, |session| session.outbox.lock().take())
}

/// Adds the notifications among the requests to a transaction. One that is repeated is sent once.
fn send(
    requests: &[ChannelRequest],
    txn: &Transaction,
    settings: &Settings,
    host: &dyn Host,
) -> Result<()> {
    let mut seen = FxHashSet::default();
    let distinct = Vec::from_iter(requests.iter().filter_map(|request| match request {
        ChannelRequest::Notify(notification) => seen.insert(notification).then_some(notification),
        _ => None,
    }));
    match distinct.is_empty() {
        true => Ok(()),
        false => queue::append(txn, Via(host), &settings.path.database, &distinct),
    }
}

/// Runs a statement that notifies outside a session. Its caller may commit without us, so it sends at once.
pub(super) fn with_own_outbox<T>(
    txn: &Transaction,
    settings: &Settings,
    host: &dyn Host,
    run: impl FnOnce(&Arc<Settings>) -> Result<T>,
) -> Result<T> {
    let settings = Arc::new(Settings {
        session: Some(Arc::default()),
        ..settings.clone()
    });
    let outcome = run(&settings)?;
    send(&take_requests(&settings), txn, &settings, host).map(|()| outcome)
}

impl SqlDatabase {
    /// Commits a transaction together with the notifications among the requests.
    #[inline]
    pub(super) fn commit_with(
        &self,
        requests: &[ChannelRequest],
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        host: &dyn Host,
    ) -> Result<()> {
        if requests.is_empty() {
            return self.commit_with_actions(txn, host, settings);
        }
        let notifies = |of: &ChannelRequest| matches!(of, ChannelRequest::Notify(_));
        if txn.options.read_only && requests.iter().any(notifies) {
            // It has changed nothing, so its notifications need not share its commit.
            self.commit_with_actions(txn, host, settings)?;
            return self.commit_with(
                requests,
                &self.begin(host, settings, false)?,
                settings,
                host,
            );
        }
        send(requests, txn, settings, host)?;
        self.commit_with_actions(txn, host, settings)
            .inspect(|()| self.relay.wake())
    }
}

impl Session {
    /// Runs `LISTEN` or `UNLISTEN`.
    pub(super) fn request_channel(
        &mut self,
        request: ChannelRequest,
        host: &dyn Host,
    ) -> Result<()> {
        if let Some(inner) = &self.inner {
            inner.check_lasting("LISTEN or UNLISTEN")?;
        }
        self.state.outbox.lock().push(request)?;
        match self.is_in_block() {
            true => Ok(()),
            false => self.commit_with_outbox(None, host),
        }
    }

    /// Commits the transaction, if one has begun, and carries out the requests in the outbox.
    pub(super) fn commit_with_outbox(
        &mut self,
        txn: Option<&Arc<Transaction>>,
        host: &dyn Host,
    ) -> Result<()> {
        let fired = txn.map_or(Ok(()), |txn| fire_deferred(txn, &self.settings, host, true));
        let requests = take_requests(&self.settings);
        fired?;
        let commit = |session: &Session| {
            txn.map_or(Ok(()), |txn| {
                session
                    .database
                    .commit_with(&requests, txn, &session.settings, host)
            })
        };
        if requests
            .iter()
            .all(|of| matches!(of, ChannelRequest::Notify(_)))
        {
            return commit(self);
        }
        let old = self.state.channels.lock().clone();
        let mut new = old.clone();
        for request in &requests {
            match request {
                ChannelRequest::Listen(channel) if !new.contains(channel) => {
                    new.push(channel.clone())
                }
                ChannelRequest::Unlisten(Some(channel)) => new.retain(|known| known != channel),
                ChannelRequest::Unlisten(None) => new.clear(),
                _ => {}
            }
        }
        // Until the outcome is known, it must miss nothing on either set of channels.
        let started = match new.is_empty() {
            true => Ok(()),
            false => self.start_listening(&[&old[..], &new[..]].concat(), host),
        };
        let committed = started.and_then(|()| commit(self));
        let channels = if committed.is_ok() { new } else { old };
        match &self.listener {
            Some(listener) if !channels.is_empty() => listener.inbox.set_channels(&channels),
            _ => self.listener = None,
        }
        *self.state.channels.lock() = channels;
        committed
    }

    /// Has the inbox receive what is committed from now on to these channels.
    fn start_listening(&mut self, channels: &[String], host: &dyn Host) -> Result<()> {
        let failed = |error| {
            Error::new(
                SqlState::IO_ERROR,
                format!("cannot start to listen: {error}"),
            )
        };
        self.check_not_inherited()?;
        let Listener { inbox, relay } = match &mut self.listener {
            Some(listener) => listener,
            none => {
                let inbox = Arc::new(Inbox::new(&self.settings.path.database).map_err(failed)?);
                let relay = self
                    .database
                    .relay
                    .get_or_start(&self.database.db)
                    .map_err(failed)?;
                relay.add(&inbox, Via(host));
                none.insert(Listener { inbox, relay })
            }
        };
        relay
            .deliver(Via(host))
            .map(|()| inbox.set_channels(channels))
    }

    fn check_not_inherited(&self) -> Result<()> {
        match self
            .listener
            .as_ref()
            .is_some_and(|of| of.relay.is_inherited())
        {
            true => fail(
                SqlState::CONNECTION_DOES_NOT_EXIST,
                "a listener does not survive a fork; listen in a new session",
            ),
            false => Ok(()),
        }
    }

    /// Receives what is durable now, so that a session gets its own notifications with the answer to its commit.
    #[inline]
    pub fn receive_notifications(&self, host: &dyn Host) {
        if let Some(listener) = self.idle_listener().filter(|of| !of.relay.is_inherited()) {
            // The relay's thread tries again.
            let _ = listener.relay.deliver(Via(host));
        }
    }

    /// The notifications that have arrived since the last call. They wait while the session is in a transaction.
    #[inline]
    pub fn take_notifications(&self) -> Result<Vec<Arc<Notification>>> {
        self.check_not_inherited()?;
        self.idle_listener()
            .map_or(Ok(Vec::new()), |of| of.inbox.take())
    }

    /// A descriptor that is readable when [`Session::take_notifications`] has something. `None` if nothing can arrive.
    #[inline]
    pub fn notification_descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.idle_listener().map(|of| of.inbox.descriptor())
    }

    #[inline]
    fn idle_listener(&self) -> Option<&Listener> {
        self.listener.as_ref().filter(|_| !self.is_in_block())
    }
}
