//! Scoped helper threads that share a task with the calling thread.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::JoinHandle;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Starts a thread. Unlike [`std::thread::spawn`], it does not panic if the system refuses.
pub(crate) fn spawn_named(
    name: &str,
    body: impl FnOnce() + Send + 'static,
) -> std::io::Result<JoinHandle<()>> {
    std::thread::Builder::new().name(name.into()).spawn(body)
}

/// Runs `help` on up to `count` new threads, and `own` on this one. Starting a thread may fail, so `help` and `own`
/// must take their tasks from a common list.
///
/// Only the calling thread can detect an interrupt, so it calls `poll` regularly while it waits for the helpers.
pub(crate) fn with_helpers(
    name: &str,
    count: usize,
    help: impl Fn() + Sync,
    own: impl FnOnce(),
    poll: impl Fn(),
) {
    // Do not join the helpers explicitly. The scope already waits for their work, and a join would also wait for the OS
    // to tear the threads down.
    std::thread::scope(|scope| {
        let (running, ended) = channel::<()>();
        for _ in 0..count {
            let (running, help) = (running.clone(), &help);
            let thread = std::thread::Builder::new().name(name.into());
            let _ = thread.spawn_scoped(scope, move || {
                help();
                drop(running);
            });
        }
        drop(running);
        own();
        while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            poll();
        }
    });
}
