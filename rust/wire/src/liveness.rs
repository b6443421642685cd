//! Finds the clients whose machines are gone, which would otherwise keep their locks.
//!
//! Keepalive finds them only while nothing is on its way. With unacknowledged bytes, Linux tries for a quarter of an hour.
//! `TCP_USER_TIMEOUT` would shorten that, but it also ends a client that is there and has paused its reading. So a
//! thread looks at what the kernel knows of each connection, and gives all the time that keepalive gives.

use std::io;
use std::net::{Shutdown, TcpStream};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::sockopt;

/// The silence before the first probe, and the time between probes. The system's settings apply if they are shorter.
const IDLE_MAX: Duration = Duration::from_secs(60);
const INTERVAL_MAX: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 5,
    tv_nsec: 0,
};

/// The TCP connections of a server, each with the silence after which its client counts as gone.
#[derive(Default)]
pub(crate) struct Liveness(Mutex<Vec<(Weak<TcpStream>, Duration)>>);

impl Liveness {
    /// Watches a connection until it is dropped. It fails for a Unix socket, whose client cannot vanish.
    pub fn watch(&self, stream: &Arc<TcpStream>) -> io::Result<()> {
        let socket = &**stream;
        let idle = sockopt::tcp_keepidle(socket)?.min(IDLE_MAX);
        let interval = sockopt::tcp_keepintvl(socket)?.min(INTERVAL_MAX);
        sockopt::set_socket_keepalive(socket, true)?;
        sockopt::set_tcp_keepidle(socket, idle)?;
        sockopt::set_tcp_keepintvl(socket, interval)?;
        let limit = idle + interval * sockopt::tcp_keepcnt(socket)?;
        self.0.lock().push((Arc::downgrade(stream), limit));
        Ok(())
    }

    /// Ends the connections of vanished clients, until `stopped` is readable.
    pub fn run(&self, stopped: &OwnedFd) {
        let mut waits = [PollFd::new(stopped, PollFlags::IN)];
        while !poll(&mut waits, Some(&CHECK_INTERVAL)).is_ok_and(|ready| ready > 0) {
            // New connections must not wait for the system calls.
            let mut watched = std::mem::take(&mut *self.0.lock());
            watched.retain(|(stream, limit)| {
                let Some(stream) = stream.upgrade() else {
                    return false;
                };
                if silence(&stream).is_some_and(|silence| silence >= *limit) {
                    // Whatever the connection waits for, it then finds that its client has hung up.
                    let _ = stream.shutdown(Shutdown::Both);
                }
                true
            });
            self.0.lock().append(&mut watched);
        }
    }
}

/// For how long a client has sent nothing, if it owes an answer.
fn silence(stream: &TcpStream) -> Option<Duration> {
    // SAFETY: the struct has only integers, for which zeros are valid.
    let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: the descriptor is open, and the kernel writes at most `length` bytes to `info`.
    let status = unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            (&raw mut info).cast(),
            &raw mut length,
        )
    };
    // The probes of a full window become rare, so the answer to the last one may still be on its way.
    let owes_answer = info.tcpi_retransmits > 0 || info.tcpi_probes > 1;
    let silent_ms = info.tcpi_last_ack_recv.min(info.tcpi_last_data_recv);
    (status == 0 && owes_answer).then(|| Duration::from_millis(silent_ms.into()))
}
