//! Sends the binary log to a client.

use std::time::Duration;

use aurora_datum::Result;
use aurora_sql::{Host, Registration, Session};

use super::packets::Peer;
use crate::binlog::Binlog;
use crate::binlog::dump::{Replica, Request, Wishes};
use crate::binlog::event::{Event, kind};
use crate::binlog::input::Input;

struct Client<'a> {
    peer: &'a Peer,
    session: &'a Session,
}

impl Replica for Client<'_> {
    fn send(&mut self, event: &Event<'_>, has_checksum: bool) -> Result<()> {
        // A dump has no end, so the user may lose the privilege while it runs.
        if event.kind == kind::GTID {
            self.session.require_privilege(&["REPLICATION SLAVE"])?;
        }
        self.peer.out().packet(|out| {
            // It tells an event from an error and from the end.
            out.push(0);
            event.put(out, has_checksum);
        });
        self.peer.flush_if_full()
    }

    fn flush(&mut self) -> Result<()> {
        Peer::flush(self.peer)
    }
}

/// Reads `COM_REGISTER_SLAVE`.
pub(super) fn register(body: &[u8], session: &Session) -> Result<()> {
    let mut input = Input(body, "request");
    let (server_id, host) = (input.number(4)? as u32, input.counted(1)?);
    // A user and a password, which are not shown.
    _ = (input.counted(1)?, input.counted(1)?);
    let uuid =
        (session.user_variable("replica_uuid")).or_else(|| session.user_variable("slave_uuid"));
    session.register_replica(Some(Registration {
        server_id,
        host: String::from_utf8_lossy(host).into_owned(),
        port: input.number(2)? as u16,
        uuid: uuid.unwrap_or_default(),
    }));
    Ok(())
}

/// Answers a request for the log, all but its last packet.
pub(super) fn dump(
    binlog: &Binlog,
    request: Request,
    session: &Session,
    peer: &Peer,
) -> Result<()> {
    let wish = |name: &str| {
        let named = |role| session.user_variable(&format!("{role}_{name}"));
        named("source").or_else(|| named("master"))
    };
    let heartbeat_ns = wish("heartbeat_period").and_then(|text| text.parse::<f64>().ok());
    let wishes = Wishes {
        first_checksum: wish("binlog_checksum")
            .is_some_and(|name| name.eq_ignore_ascii_case("CRC32")),
        heartbeat: (heartbeat_ns.filter(|ns| *ns > 0.0)).map(|ns| Duration::from_nanos(ns as u64)),
    };
    peer.begin_statement("Binlog Dump");
    let ended = binlog.dump(request, &wishes, &mut Client { peer, session }, &|| {
        peer.check_interrupt().is_err()
    });
    session.register_replica(None);
    ended
}
