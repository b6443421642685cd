//! Reads the requests of one connection. Those that arrive together share one fsync.

use std::io;
use std::sync::Arc;

use aurora_node::wire::{Request, Response};
use aurora_node::{Environment, StorageServer};

use crate::connection::{Connection, Input};
use crate::server::process::Process;
use crate::server::work::{OpenCalls, Work};

/// Serves a connection until it ends.
pub(super) fn serve(
    server: &StorageServer,
    process: &Process,
    connection: &Arc<Connection>,
    mut input: Input,
    instance: Option<u64>,
) -> io::Result<()> {
    let session = Session {
        server,
        process,
        connection,
        calls: OpenCalls::default(),
    };
    let named = instance.map(|id| (id, connection.clone()));
    process.instances.lock().extend(named);
    let ended = session.run(&mut input);
    let mut instances = process.instances.lock();
    instances.retain(|_, known| !Arc::ptr_eq(known, connection));
    ended
}

struct Session<'s> {
    server: &'s StorageServer,
    process: &'s Process,
    connection: &'s Arc<Connection>,
    calls: OpenCalls,
}

impl Session<'_> {
    fn run(&self, input: &mut Input) -> io::Result<()> {
        while !self.process.is_stopped() {
            let mut needs_sync = false;
            while let Some(request) = input.next()? {
                needs_sync |= self.handle(request);
            }
            if needs_sync {
                self.server.sync();
            }
            self.connection.receive(input)?;
        }
        Ok(())
    }

    /// Returns whether something waits for the WAL.
    fn handle(&self, request: Request) -> bool {
        match request {
            Request::Call { to, id, work } => self.process.work.push(Work {
                connection: self.connection.clone(),
                to,
                id,
                request: work,
                is_canceled: self.calls.add(id),
            }),
            Request::Cancel(id) => self.calls.cancel(|open| open == id),
            request => return self.server.handle(request, &|it| self.respond(&it)),
        }
        self.process.note_activity();
        false
    }

    fn respond(&self, response: &Response) {
        if let Some(frame) = self.process.frame(response) {
            self.connection.send(&frame);
        }
    }
}
