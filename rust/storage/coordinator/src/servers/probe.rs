//! Waits for a report from every server. Once there are enough, it waits only briefly for the rest.

use std::time::Duration;

use aurora_node::wire::Request;

use crate::servers::{ANSWER_LIMIT, Fleet, Outbox, POLL_INTERVAL, STRAGGLER_WAIT, is_due};

/// See the module.
#[derive(Debug)]
pub struct Probe {
    /// When the wait for the stragglers begins at the latest.
    enough_at: Duration,
    sent: Option<Duration>,
}

impl Probe {
    /// A probe that begins now.
    pub fn new(now: Duration) -> Probe {
        Probe {
            enough_at: now + ANSWER_LIMIT,
            sent: None,
        }
    }

    /// Asks the silent servers. Returns whether the probe has ended.
    pub fn tick(
        &mut self,
        now: Duration,
        fleet: &Fleet,
        is_enough: bool,
        out: &mut Outbox,
    ) -> bool {
        if is_enough {
            self.enough_at = self.enough_at.min(now);
        }
        let servers = fleet.servers.iter();
        let mut silent = servers
            .filter(|(_, it)| it.report(fleet.silent_after).is_none() && !it.is_down)
            .peekable();
        if silent.peek().is_none() || now >= self.enough_at + STRAGGLER_WAIT {
            return true;
        }
        if is_due(&mut self.sent, now, POLL_INTERVAL) {
            let ask =
                |(address, _): (&String, _)| (address.clone(), Request::Heartbeat { writer: None });
            out.requests.extend(silent.map(ask));
        }
        false
    }
}
