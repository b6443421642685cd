//! Delivers messages and routes their replies.

use std::fmt::Display;

use aurora_coordinator::{Conversation, Send, Undelivered};
use aurora_node::wire::Request;
use aurora_node::{Caller, Out, Reply, ToInstance, ToNode};
use aurora_proto::NodeId;

use crate::env::net::{Endpoint, InstanceId};
use crate::simulation::Simulation;
use crate::simulation::messages::{Event, name};
use crate::writer::instance::{Phase, Step};

/// The duration of one operation on a slow disk, per unit of its slowdown factor.
const OPERATION_US: u64 = 20;

impl Simulation {
    /// Returns the sender identity to attach to a request that instance `id` sends now.
    pub(crate) fn caller(&self, id: InstanceId) -> Caller {
        self.instances[&id].caller()
    }

    /// Lets a node handle a message now. `intercept` sees what it puts out, and may take some of that.
    pub(crate) fn deliver_to_node(
        &mut self,
        node: NodeId,
        from: Caller,
        message: ToNode,
        intercept: impl FnOnce(&mut Vec<Out>),
    ) {
        let machine = self.home[&node];
        if !self.machines[machine].up {
            return;
        }
        self.note(format_args!(
            "{node} <- {} {}",
            InstanceId::from(from),
            name(&message)
        ));
        let before = self.machines[machine].disk.operations();
        let used = |sim: &Simulation| {
            Some(
                sim.machines[machine]
                    .nodes
                    .get(&node)?
                    .store
                    .as_ref()?
                    .used_bytes(),
            )
        };
        let releases = matches!(message, ToNode::Release { .. })
            .then(|| used(self))
            .flatten();
        let mut outs = self.machines[machine].handle(node, from, message);
        intercept(&mut outs);
        self.report.released +=
            releases.map_or(0, |had| had.saturating_sub(used(self).unwrap_or(had)));
        let late_us = self.charge_disk_time(machine, before);
        self.route_late(machine, Some(node), outs, late_us);
        self.schedule_sync(machine);
    }

    /// Delivers the next message of a conversation by a call, as in an embedded cluster. Answers for the writer still
    /// cross the network.
    pub(crate) fn step_conversation(
        &mut self,
        conversation: &mut Conversation,
    ) -> Result<(), Undelivered<String>> {
        let Some(envelope) = conversation.undelivered.pop() else {
            return Ok(());
        };
        let (node, from) = (envelope.to, self.caller(self.newest_instance()));
        conversation.deliver(envelope, |message| {
            if self.presence().unresponsive.contains(node) {
                return Err(format!("{node} is unreachable"));
            }
            self.trace.sent_to_node(&message);
            self.count_transfer(node, &message);
            self.note_request_for_pages(&message);
            let mut outcome = Ok(Vec::new());
            self.deliver_to_node(node, from, message, |outs| {
                let next = outs.extract_if(.., |out| matches!(out, Out::Peer { .. }));
                let next = next.collect();
                let is_failure = |out: &&Out| {
                    matches!(out, Out::Failed(_) | Out::Unreadable(_) | Out::Refused(_))
                };
                outcome =
                    (outs.iter().find(is_failure)).map_or(Ok(next), |it| Err(format!("{it:?}")));
            });
            outcome
        })
    }

    pub(crate) fn schedule_sync(&mut self, machine: usize) {
        let running = &mut self.machines[machine];
        if running.has_pending() && !running.syncing {
            running.syncing = true;
            let boot = running.boot;
            let event = Event::Sync { machine, boot };
            let busy_us = running.busy_until_us.saturating_sub(self.queue.now_us());
            let delay = self.sync_delays.next(machine as u64).between(20, 400) * running.slow;
            self.queue.after(busy_us + delay, event);
        }
    }

    /// Adds the duration of a slow disk's latest operations to its backlog. `before` is the disk's operation count
    /// before them. Returns the time until the backlog is done, which is 0 for a healthy disk.
    pub(crate) fn charge_disk_time(&mut self, machine: usize, before: u64) -> u64 {
        let now = self.queue.now_us();
        let running = &mut self.machines[machine];
        let done = running.disk.operations().saturating_sub(before);
        if running.slow == 1 || done == 0 {
            return 0;
        }
        running.busy_until_us = running.busy_until_us.max(now) + done * OPERATION_US * running.slow;
        running.busy_until_us - now
    }

    pub(crate) fn on_sync(&mut self, machine: usize, boot: u64) {
        let running = &mut self.machines[machine];
        if !running.up || running.boot != boot {
            return;
        }
        running.syncing = false;
        if self.config.servers {
            return self.sync_server(machine);
        }
        let before = running.disk.operations();
        let outs = running.sync();
        let late_us = self.charge_disk_time(machine, before);
        self.note(format_args!("m{machine} syncs, {} answers", outs.len()));
        self.route_late(machine, None, outs, late_us);
        self.schedule_sync(machine);
    }

    pub(crate) fn route(&mut self, machine: usize, sender: Option<NodeId>, outs: Vec<Out>) {
        self.route_late(machine, sender, outs, 0);
    }

    /// Routes the output of a machine's nodes. Messages are held back by `late_us`, until the disk is done.
    pub(crate) fn route_late(
        &mut self,
        machine: usize,
        sender: Option<NodeId>,
        outs: Vec<Out>,
        late_us: u64,
    ) {
        for out in outs {
            match out {
                Out::Reply(reply) => {
                    if self.net.is_isolated(reply.to.into()) {
                        continue;
                    }
                    self.trace.sent_to_instance(&reply.message);
                    let to = Endpoint::Instance(reply.to.into());
                    for delay in self.net.arrivals(Endpoint::Node(reply.node), to) {
                        let event = Event::ToInstance(reply.clone());
                        self.queue.after(late_us + delay, event);
                    }
                }
                Out::Peer { to, from, message } => {
                    if sender.is_some_and(|node| self.net.is_cut(node)) {
                        continue;
                    }
                    self.count_transfer(to, &message);
                    self.send_late(Endpoint::Machine(machine), from, (to, message), late_us);
                }
                Out::Violation(what) => self.fail(what),
                Out::Note(what) | Out::Refused(what) => self.note(format_args!("{what}")),
                Out::Unreadable(error) => {
                    self.note(format_args!("m{machine} cannot read: {error}"))
                }
                Out::Again(message) => self.fail(format!("a host left {} undone", name(&message))),
                Out::Failed(error) => return self.on_disk_failure(machine, error),
            }
        }
    }

    /// Crashes and restarts a machine after an I/O error.
    pub(crate) fn on_disk_failure(&mut self, machine: usize, error: impl Display) {
        self.note(format_args!("m{machine} fails: {error}"));
        self.crash(machine);
    }

    /// Sends on behalf of an instance.
    pub(crate) fn send(&mut self, from: InstanceId, sends: Vec<Send>) {
        if self.net.is_isolated(from) {
            return;
        }
        let (id, sender, from) = (from, Endpoint::Instance(from), self.caller(from));
        for (node, message) in sends {
            if !self.config.servers {
                self.send_late(sender, from, (node, message), 0);
            } else if let Some(to) = self.identity_for(id, node) {
                self.send_to_server(sender, node, Request::Message { to, from, message }, 0);
            }
        }
    }

    fn send_late(&mut self, sender: Endpoint, from: Caller, (node, message): Send, late_us: u64) {
        self.trace.sent_to_node(&message);
        for delay in self.net.arrivals(sender, Endpoint::Node(node)) {
            let message = message.clone();
            let event = Event::ToNode {
                node,
                from,
                message,
            };
            self.queue.after(late_us + delay, event);
        }
    }

    pub(crate) fn on_instance_message(&mut self, reply: Reply) {
        let (to, node) = (InstanceId::from(reply.to), reply.node);
        // Let even a dead instance receive replies to its check that its epoch is still current. This simulates a
        // paused writer that is unaware of its successor.
        if matches!(reply.message, ToInstance::Promised { .. }) {
            return self.on_answer(reply);
        }
        let Some(instance) = self
            .instances
            .get_mut(&to)
            .filter(|instance| instance.is_alive())
        else {
            return;
        };
        if let Phase::Recovering(recovery) = &mut instance.phase {
            return recovery.on_reply(reply);
        }
        if !instance.counts(&reply) {
            return self.note(format_args!("{to} <- {node} does not count"));
        }
        let (step, what) = match reply.message {
            ToInstance::Ack(ack) => (
                instance.on_ack(node, &ack),
                format!("ack {} {} e{}", ack.pg, ack.scl, ack.epoch),
            ),
            ToInstance::Inventory { .. } => (Step::Nothing, "a late inventory".into()),
            ToInstance::Stale { epoch } => {
                instance.on_stale(epoch);
                (Step::Nothing, format!("has promised e{epoch}"))
            }
            message @ (ToInstance::Installed { .. } | ToInstance::NotInstalled) => {
                if let Some(writing) = instance.writing() {
                    writing.roster.on_install(node, &message);
                }
                (Step::Nothing, format!("{message:?}"))
            }
            ToInstance::Commit { .. } | ToInstance::Promised { .. } => {
                return self.on_answer(reply);
            }
            ToInstance::Settled { round, .. } => {
                if let Some(writing) = instance.writing() {
                    writing.tail_trim.on_settled(&writing.roster, &reply);
                }
                (Step::Nothing, format!("has settled round {round}"))
            }
            ToInstance::BlobStored { blob } => {
                self.note(format_args!("{to} <- {node} has blob {blob}"));
                return self.on_blob_stored(to, (node, reply.incarnation), blob);
            }
            ToInstance::Page { read, page } => {
                let what = page.as_ref().err().copied();
                self.note(format_args!("{to} <- {node} read {read} {what:?}"));
                return self.on_page(node, read, page);
            }
            ToInstance::Scanned { read, pages } => {
                let count = pages.iter().filter(|page| page.1.is_ok()).count();
                self.note(format_args!("{to} <- {node} part {read}: {count} pages"));
                return self.on_scanned(read, pages);
            }
        };
        self.note(format_args!("{to} <- {node} {what}"));
        self.on_step(to, step);
    }
}
