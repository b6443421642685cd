//! Runs the production [`StorageServer`] on a machine, and checks what it does to its node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use aurora_node::wire::{Identity, Report, Request, Response};
use aurora_node::{
    Directory, Environment, LocalNode, Node, Out, PeerLink, Reply, Rounds, Sizes, StorageServer,
    SuspectedLoss,
};
use aurora_proto::{Manifest, NodeId};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::env::net::{Endpoint, InstanceId};
use crate::simulation::messages::{Event, request_name};
use crate::simulation::{Simulation, node_info};
use crate::storage::machine::{CLUSTER, Machine, empty_host, node_dir};
use crate::storage::observe::truncated_by;

/// A running storage server.
pub(crate) struct Process {
    storage: StorageServer,
    rounds: Rounds,
    world: Arc<World>,
}

impl std::fmt::Debug for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a storage server")
    }
}

/// Requests for other servers, each with its address.
type Requests = Arc<Mutex<Vec<(String, Request)>>>;

/// Collects what a server puts out. Its clock advances by one pause for each round of upkeep.
#[derive(Default)]
struct World {
    now: Mutex<Duration>,
    numbers: AtomicU64,
    outs: Mutex<Vec<Out>>,
    requests: Requests,
}

struct Link(String, Requests);

impl PeerLink for Link {
    fn send(&self, request: Request) {
        self.1.lock().push((self.0.clone(), request));
    }

    fn is_idle(&self) -> bool {
        true
    }
}

impl Environment for World {
    fn now(&self) -> Duration {
        *self.now.lock()
    }

    fn unique_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    fn link(&self, address: &str) -> Arc<dyn PeerLink> {
        Arc::new(Link(address.into(), Arc::clone(&self.requests)))
    }

    fn reply(&self, replies: Vec<Reply>) {
        self.outs.lock().extend(replies.into_iter().map(Out::Reply));
    }

    fn info(&self, line: &str) {
        self.outs.lock().push(Out::Note(line.into()));
    }

    fn warn(&self, line: &str) {
        self.info(line);
    }

    fn on_violation(&self, fault: &str) {
        self.outs.lock().push(Out::Violation(fault.into()));
    }

    fn note_activity(&self) {}

    fn is_idle(&self) -> bool {
        false
    }

    fn is_stopped(&self) -> bool {
        false
    }

    /// A run ends at the recovery that loses a commit, so no server that goes on may be certain of a loss.
    fn keep(&self, _: &Node, _: &Manifest, loss: &SuspectedLoss) -> Result<(), String> {
        if loss.is_certain {
            self.on_violation(&format!("[10] a server says: {loss}"));
        }
        Ok(())
    }
}

impl Machine {
    /// The node of a machine that is a storage server.
    pub(crate) fn node_id(&self) -> NodeId {
        self.ids.first().expect("a server has one node")
    }

    pub(crate) fn directory(&self) -> Directory {
        let sizes = Sizes {
            wal: self.log_config(1),
            part_bytes: self
                .config
                .part_bytes()
                .min(8 * self.config.gossip_reply_bytes),
            flush: self.config.flush_limits(),
            flush_bytes: self.config.flush_bytes,
        };
        Directory::new(self.arc(), node_dir(self.node_id())).with_sizes(sizes)
    }

    /// Starts a server on what the disk has. Returns its log.
    pub(crate) fn start_server(&mut self) -> Result<Vec<String>, String> {
        let world = Arc::new(World {
            numbers: AtomicU64::new(self.boot << 32),
            ..World::default()
        });
        let zone = node_info(&self.config, self.node_id()).az;
        let storage = StorageServer::open(self.directory(), zone, world.clone())
            .map_err(|it| it.to_string())?;
        let rounds = Rounds::new(&storage);
        self.process = Some(Process {
            storage,
            rounds,
            world,
        });
        let (_, outs, _) = self.lend_host(|_| ()).unwrap_or_default();
        Ok(outs.iter().map(|it| format!("{it:?}")).collect())
    }

    /// Calls the server. Between calls the machine has its host, so that the checkers can read the node without a lock.
    #[expect(
        clippy::type_complexity,
        reason = "the result of the call, and its two kinds of output"
    )]
    fn lend_host<T>(
        &mut self,
        call: impl FnOnce(&mut Process) -> T,
    ) -> Option<(T, Vec<Out>, Vec<(String, Request)>)> {
        let process = self.process.as_mut()?;
        let lent = std::mem::replace(&mut self.host, empty_host(&self.config));
        if let Some(host) = process.storage.host_mut().filter(|it| it.log.is_none()) {
            *host = lent;
        }
        let result = call(process);
        if let Some(host) = process.storage.host_mut() {
            std::mem::swap(host, &mut self.host);
        }
        let World { outs, requests, .. } = &*process.world;
        Some((
            result,
            std::mem::take(&mut *outs.lock()),
            std::mem::take(&mut *requests.lock()),
        ))
    }
}

impl Simulation {
    /// Calls a server that is up, and sends what it puts out. The call may cut the logs of the `truncated` groups.
    fn call_server<T>(
        &mut self,
        machine: usize,
        truncated: &[PgId],
        call: impl FnOnce(&mut Process) -> T,
    ) -> Option<T> {
        let running = &mut self.machines[machine];
        let (id, before, was_open) = (
            running.node_id(),
            running.disk.operations(),
            running.log.is_some(),
        );
        let (result, outs, requests) = running.lend_host(call)?;
        running.observe_truncation(id, truncated, &outs);
        let outs = running.observe(outs);
        match running.nodes.get(&id).and_then(Node::incarnation) {
            Some(new) if self.incarnations[&id] != new => self.on_erased(machine, new),
            Some(_) if !was_open => self.check_acknowledged(machine),
            _ => {}
        }
        let late_us = self.charge_disk_time(machine, before);
        self.route_late(machine, Some(id), outs, late_us);
        for (address, request) in requests
            .into_iter()
            .filter(|_| !self.net.is_cut(id))
            .collect::<Vec<_>>()
        {
            self.send_to_server(
                Endpoint::Machine(machine),
                self.node_at(&address),
                request,
                late_us,
            );
        }
        match self.machines[machine].disk.mem().has_stopped() {
            true => self.on_disk_failure(machine, "its disk has stopped"),
            false => self.schedule_sync(machine),
        }
        Some(result)
    }

    /// Checks a server that has erased its node for a new incarnation.
    fn on_erased(&mut self, machine: usize, incarnation: u64) {
        let id = self.machines[machine].node_id();
        let old = self.incarnations.insert(id, incarnation);
        if self.data_loss_nodes.insert(id)
            && old == self.meta.latest().node(id).map(|it| it.incarnation)
        {
            self.fail(format!("[20] {id} is erased, although it was sound"));
        }
        self.machines[machine].forget(id);
        self.machines[machine].sync_removals();
    }

    /// The node whose server has this address.
    pub(crate) fn node_at(&self, address: &str) -> NodeId {
        let number = address.trim_start_matches(|it: char| !it.is_ascii_digit());
        NodeId(number.parse().expect("an address ends with its node"))
    }

    /// Sends a request to the server of a node. It is lost if that server restarts first, as its connection would be.
    pub(crate) fn send_to_server(
        &mut self,
        from: Endpoint,
        node: NodeId,
        request: Request,
        late_us: u64,
    ) {
        match &request {
            Request::Message { message, .. } => self.trace.sent_to_node(message),
            // The checkers know a node by its machine, so it cannot move to another one.
            Request::Assign { identity, .. } if identity.node != node => return,
            Request::Configure(_) | Request::Review(_) if self.withholds_manifests() => return,
            _ => {}
        }
        let (machine, boot) = (self.home[&node], self.machines[self.home[&node]].boot);
        for delay in self.net.arrivals(from, Endpoint::Node(node)) {
            let request = request.clone();
            let event = Event::ToServer {
                machine,
                boot,
                from,
                request,
            };
            self.queue.after(late_us + delay, event);
        }
    }

    pub(crate) fn on_server_request(&mut self, machine: usize, from: Endpoint, request: Request) {
        let id = self.machines[machine].node_id();
        let truncated = match &request {
            Request::Message { message, .. } => truncated_by(message),
            _ => Vec::new(),
        };
        self.note(format_args!("{id} <- {from:?} {}", request_name(&request)));
        let report = self.call_server(machine, &truncated, |it| {
            let report = std::cell::Cell::new(None);
            it.storage.handle(request, &|response| match response {
                Response::Reply(reply) => it.world.reply(vec![reply]),
                Response::Report(it) => report.set(Some(Box::new(it))),
                Response::Called(..) => {}
            });
            report.take()
        });
        if let (Some(Some(report)), Endpoint::Instance(to)) = (report, from) {
            self.send_report(id, to, &report);
        }
    }

    fn send_report(&mut self, node: NodeId, to: InstanceId, report: &Report) {
        if self.net.is_isolated(to) {
            return;
        }
        for delay in self
            .net
            .arrivals(Endpoint::Node(node), Endpoint::Instance(to))
        {
            let (number, report) = (self.trace.events(), Box::new(report.clone()));
            self.queue.after(
                delay,
                Event::Report {
                    to,
                    node,
                    number,
                    report,
                },
            );
        }
    }

    pub(crate) fn sync_server(&mut self, machine: usize) {
        self.call_server(machine, &[], |it| it.storage.sync());
    }

    /// Runs one of the calls that production makes on a server's worker threads.
    pub(crate) fn call_node<T>(
        &mut self,
        node: NodeId,
        call: impl FnOnce(LocalNode<'_>) -> Option<T>,
    ) -> Option<T> {
        let identity = Identity {
            cluster: CLUSTER,
            node,
            incarnation: self.incarnations[&node],
        };
        let is_canceled = AtomicBool::new(false);
        self.call_server(self.home[&node], &[], |it| {
            call(it.storage.node(identity, &is_canceled))
        })?
    }

    /// Runs a round of a server's upkeep, and checks the copies that it drops.
    pub(crate) fn tend_server(&mut self, machine: usize) {
        let id = self.machines[machine].node_id();
        let copies = |sim: &Simulation| {
            Some(Vec::from_iter(
                sim.machines[machine].nodes.get(&id)?.copies.keys().copied(),
            ))
        };
        let had = copies(self).unwrap_or_default();
        if self.requests_flush() {
            self.call_node(id, |it| it.flush());
        }
        self.call_server(machine, &[], |it| {
            *it.world.now.lock() += Rounds::PAUSE;
            it.rounds.run(&it.storage, false);
        });
        let Some(has) = copies(self) else { return };
        for pg in had.into_iter().filter(|pg| !has.contains(pg)) {
            self.machines[machine].leave(id, pg);
            self.note(format_args!("{id} drops {pg}"));
            let writing = self.writer().and_then(|it| self.instances[&it].written());
            if writing.is_some_and(|it| it.writer().recipients(pg).contains(id)) {
                self.fail(format!("[20] {id} drops {pg}, on which the writer counts"));
            }
        }
    }
}
