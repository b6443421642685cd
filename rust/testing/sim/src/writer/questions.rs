//! Queries to storage servers. Recent writers ask whether their epochs are still current, and the current writer also
//! looks up commits by LSN. The answers are checked against the model.
//!
//! A dead writer keeps asking about its epoch, to simulate a paused writer that is unaware of its successor.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_coordinator::{CommitSearch, EpochCheck};
use aurora_node::{CommitQuery, Reply, ToInstance, ToNode};
use aurora_page::Lsn;
use aurora_proto::NodeSet;

use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::writer::volume::SimVolume;

/// The number of request rounds after which a query is dropped.
const ROUNDS_MAX: u32 = 2;
const WRITERS_MAX: usize = 2;

/// The queries of a run.
#[derive(Debug)]
pub(crate) struct ServerQueries {
    rng: Rng,
    writers: BTreeMap<InstanceId, Arc<SimVolume>>,
    asked: u64,
    /// The open queries, by request id.
    open: BTreeMap<u64, Open>,
}

#[derive(Debug)]
struct Open {
    by: InstanceId,
    volume: Arc<SimVolume>,
    rounds: u32,
    question: ServerQuery,
}

#[derive(Debug)]
enum ServerQuery {
    /// A writer's check that its epoch is still current. If a newer writer had already acknowledged a commit when the
    /// check began, the second field holds that writer's epoch, and the check must not succeed.
    Epoch(EpochCheck, Option<u64>),
    /// A commit search and its expected result.
    Commit(CommitSearch, Lsn),
}

impl ServerQueries {
    pub(crate) fn new(rng: Rng) -> ServerQueries {
        ServerQueries {
            rng,
            writers: BTreeMap::new(),
            asked: 0,
            open: BTreeMap::new(),
        }
    }
}

impl Simulation {
    /// Starts new queries, and resends the requests of unanswered ones.
    pub(crate) fn send_server_queries(&mut self) {
        let Some(mut questions) = self.questions.take() else {
            return;
        };
        let present = self.writer();
        let volume = |id| Some((id, Arc::clone(&self.instances[&id].written()?.volume)));
        questions.writers.extend(present.and_then(volume));
        if questions.writers.len() > WRITERS_MAX {
            questions.writers.pop_first();
        }
        for (&by, volume) in questions.writers.iter().filter(|_| !self.ending) {
            let searches = Some(by) == present && questions.rng.chance(700);
            let search = searches.then(|| self.search(&mut questions.rng)).flatten();
            let open = Open {
                by,
                volume: Arc::clone(volume),
                rounds: 0,
                question: search.unwrap_or_else(|| self.epoch_check(volume)),
            };
            questions.asked += 1;
            questions.open.insert(questions.asked, open);
        }
        questions.open.retain(|_, open| open.rounds < ROUNDS_MAX);
        for (&read, open) in &mut questions.open {
            open.rounds += 1;
            let (request, nodes): (_, NodeSet) = match &open.question {
                ServerQuery::Epoch(check, _) => {
                    let nodes = self.home.keys().copied().filter(|it| check.awaits(*it));
                    (ToNode::Confirm { read }, nodes.collect())
                }
                ServerQuery::Commit(search, _) => search.request(&open.volume.writer(), read),
            };
            let sends = nodes.iter().map(|node| (node, request.clone()));
            self.send(open.by, sends.collect());
        }
        self.questions = Some(questions);
    }

    fn epoch_check(&self, volume: &SimVolume) -> ServerQuery {
        let acknowledged = self.model.mtrs().filter(|mtr| mtr.acknowledged);
        let later = acknowledged.map(|mtr| mtr.epoch).max();
        let later = later.filter(|epoch| *epoch > volume.writer().epoch());
        ServerQuery::Epoch(EpochCheck::default(), later)
    }

    /// Creates a search for a commit so recent that some copies may not have it yet.
    fn search(&self, rng: &mut Rng) -> Option<ServerQuery> {
        let (id, vdl, history) = self.writer_position()?;
        let at = Lsn(vdl.0.saturating_sub(rng.below(20)));
        let commits = self.model.mtrs().filter(|mtr| mtr.last <= at);
        let commits = commits.filter(|mtr| history.contains(mtr.origin, mtr.last));
        let expected = commits.map(|mtr| mtr.last).max()?;
        let writer = self.instances[&id].written()?.writer();
        let search = CommitSearch::new(CommitQuery::AtLsn(at), history, &writer);
        Some(ServerQuery::Commit(search, expected))
    }

    /// Handles a node's reply to a query, and checks the result once the query is complete.
    pub(crate) fn on_answer(&mut self, Reply { node, message, .. }: Reply) {
        self.note(format_args!("{node} answers {message:?}"));
        let (Some(questions), Some(read)) = (&mut self.questions, message.read()) else {
            return;
        };
        let Some(open) = questions.open.get_mut(&read) else {
            return;
        };
        let (by, writer) = (open.by, open.volume.writer());
        let violation = match (&mut open.question, message) {
            (ServerQuery::Epoch(check, later), ToInstance::Promised { epoch, .. }) => {
                if !check.on_promised(&writer, node, epoch) {
                    return;
                }
                later.map(|it| format!("[18] {by} confirms its epoch after a commit of e{it}"))
            }
            (ServerQuery::Commit(search, expected), ToInstance::Commit { found: Ok(it), .. }) => {
                search.on_found(&writer, node, &it);
                if !search.is_done() {
                    return;
                }
                let found = search.best().map(|commit| commit.lsn);
                let is_kept = *expected >= self.meta.latest().collection_floor;
                (is_kept && found != Some(*expected))
                    .then(|| format!("[21] {by} finds the commit {found:?} instead of {expected}"))
            }
            _ => return,
        };
        drop(writer);
        questions.open.remove(&read);
        violation.into_iter().for_each(|what| self.fail(what));
    }
}
