//! The work budget of a run. A run that exceeds it fails and reports what kept it busy.
//!
//! A limit on virtual time would not catch a message storm, in which time hardly advances. So the budget counts events,
//! and pages transferred between nodes.

use std::collections::BTreeMap;

use aurora_node::wire::Request;
use aurora_node::{ToInstance, ToNode};

use crate::simulation::messages::Event;

/// The maximum number of events in a run.
pub const EVENTS_MAX: u64 = 3_000_000;
/// The maximum number of pages transferred between nodes in a run.
pub const PAGES_MAX: u64 = 250_000;

/// The work that a run has done so far.
#[derive(Debug, Default)]
pub(crate) struct WorkDone {
    pub(crate) events: u64,
    pub(crate) pages: u64,
    kinds: BTreeMap<&'static str, u64>,
}

impl WorkDone {
    /// Counts an event. Returns a failure message if the budget is exceeded.
    pub(crate) fn spend(&mut self, event: &Event) -> Option<String> {
        self.events += 1;
        *self.kinds.entry(kind(event)).or_default() += 1;
        if let Some(ToNode::Hydrate { pages, .. } | ToNode::Replicate { pages, .. }) =
            event.message()
        {
            let pages: usize = pages.exports.iter().map(|export| export.chains.len()).sum();
            self.pages += pages as u64;
        }
        let too_much = self.events > EVENTS_MAX || self.pages > PAGES_MAX;
        too_much.then(|| self.failure_message())
    }

    fn failure_message(&self) -> String {
        let mut kinds: Vec<(&str, u64)> = self.kinds.iter().map(|(k, n)| (*k, *n)).collect();
        kinds.sort_by_key(|(kind, count)| (std::cmp::Reverse(*count), *kind));
        let most: Vec<String> = kinds
            .iter()
            .take(5)
            .map(|(kind, count)| format!("{count} times {kind}"))
            .collect();
        format!(
            "the run does not come to an end: {} events, {} pages given from node to node; mostly {}",
            self.events,
            self.pages,
            most.join(", ")
        )
    }
}

fn kind(event: &Event) -> &'static str {
    match event {
        Event::ToNode { message, .. }
        | Event::ToServer {
            request: Request::Message { message, .. },
            ..
        } => match message {
            ToNode::Batch(_) => "a batch",
            ToNode::Summary(_) => "a summary",
            ToNode::Ask { .. } => "an ask",
            ToNode::Answer(..) => "an answer",
            ToNode::Hydrate { .. } => "an answer with pages",
            ToNode::Compare { .. } | ToNode::Compared { .. } => "a comparison of pages",
            ToNode::Fence { .. } => "a fence",
            ToNode::Give { .. } => "a job of a recovery",
            ToNode::Replicate { .. } => "what a job brings",
            ToNode::Install { .. } => "an install",
            ToNode::PutBlob { .. } => "a blob",
            ToNode::WantBlob { .. } => "an ask for a blob",
            ToNode::WantPages { .. } | ToNode::Patch { .. } => "a step of a repair",
            ToNode::Read { .. } => "a read",
            ToNode::Scan { .. } => "a scan",
            ToNode::FindCommit { .. } => "a search for a commit",
            ToNode::Confirm { .. } => "a check of the epoch",
            ToNode::Settle { .. } | ToNode::Skip { .. } | ToNode::Release { .. } => {
                "a step of a trim"
            }
        },
        Event::ToInstance(reply) => match reply.message {
            ToInstance::Ack(_) => "an acknowledgement",
            ToInstance::Inventory { .. } => "an inventory",
            ToInstance::Stale { .. } => "a refusal",
            ToInstance::Installed { .. } | ToInstance::NotInstalled => "a reply about an install",
            ToInstance::BlobStored { .. } => "a reply about a blob",
            ToInstance::Page { .. } => "a page",
            ToInstance::Scanned { .. } => "pages for a scan",
            ToInstance::Commit { .. } => "a commit that was found",
            ToInstance::Promised { .. } => "a promised epoch",
            ToInstance::Settled { .. } => "a reply about a trim",
        },
        Event::ToServer { .. } => "a request for a report",
        Event::Report { .. } => "a report",
        Event::Sync { .. } => "a sync",
        Event::Boot { .. } => "a start",
        Event::Backup(_) => "a step of a backup",
        Event::Tick(_) => "a tick",
        Event::Maintenance { .. } => "layer maintenance",
        Event::Wake { .. } => "the end of a wait",
        Event::RetryRead(_) => "a late read",
        Event::RetryBlobUpload(_) => "a late blob",
        Event::FaultEnds(_) => "the end of a fault",
        Event::Follow(..) => "a poll for redo",
        Event::ControlTick => "a control tick",
        Event::InjectFault => "a fault",
        Event::Check => "a check",
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aurora_page::{Lsn, PageId};
    use aurora_proto::{Answer, NodeId};
    use aurora_redo::{PgBatch, PgId};
    use aurora_store::{Export, PageChain};

    use super::*;

    #[test]
    fn exceeding_the_event_budget_reports_the_commonest_events() {
        let mut effort = WorkDone::default();
        effort.spend(&Event::InjectFault);
        let mut failure = None;
        while failure.is_none() {
            failure = effort.spend(&Event::RetryRead(1));
        }
        assert_eq!(effort.events, EVENTS_MAX + 1);
        let expected = "the run does not come to an end: 3000001 events, 0 pages given from node to node; \
                        mostly 3000000 times a late read, 1 times a fault";
        assert_eq!(failure.as_deref(), Some(expected));
    }

    /// A few events can exceed the budget if each transfers a whole group.
    #[test]
    fn exceeding_the_page_budget_is_reported() {
        let page = PageChain {
            page: PageId(1),
            images: Vec::new(),
            records: Vec::new(),
        };
        let export = Export {
            chains: vec![page; 1000],
            ..Export::default()
        };
        let batch = PgBatch {
            pg: PgId(0),
            epoch: 1,
            vdl: Lsn::NONE,
            records: Vec::new(),
        };
        let transfer = Event::ToNode {
            node: NodeId(0),
            from: Default::default(),
            message: ToNode::Hydrate {
                source: NodeId(1),
                answer: Answer {
                    batch,
                    after: Lsn::NONE,
                    complete_to: Lsn(9),
                },
                pages: aurora_node::Pages {
                    exports: Arc::new(vec![export.clone(), export]),
                    ..Default::default()
                },
            },
        };
        let mut effort = WorkDone::default();
        let fits = PAGES_MAX / 2000;
        for _ in 0..fits {
            assert_eq!(effort.spend(&transfer), None);
        }
        let expected = "the run does not come to an end: 126 events, 252000 pages given from node to node; \
                        mostly 126 times an answer with pages";
        assert_eq!(effort.spend(&transfer).as_deref(), Some(expected));
    }
}
