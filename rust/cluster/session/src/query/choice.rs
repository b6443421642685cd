//! Opens a scan, chooses between the storage nodes and this instance, and starts it there.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use aurora_engine::{Attempt, LeafWalk, RangeSpec};
use aurora_runtime::{Estimate, NotChosen, PqMode, ResultKind};
use aurora_scan::Job;

use crate::backend::Backend;
use crate::error::{Error, Result};
use crate::query::answer::{Answer, Rows};
use crate::query::blocks::BlockSource;
use crate::query::collect::{collect_few, collect_here, collect_pushed};
use crate::query::cursor::{Filter, RowCursor};
use crate::query::plan::Prepared;
use crate::query::scan::{Order, Scan, ScanProgress};
use crate::query::stream::BatchReader;
use crate::step::{Waiter, block};

/// An open scan and where it runs.
pub(super) struct Choice {
    /// The rows at this instance. Opened for the storage nodes too, to fix and pin the snapshot.
    pub source: BlockSource,
    pub mode: PqMode,
    /// `None` if the storage nodes were ruled out without an estimate.
    pub estimate: Option<Estimate>,
    /// `None` if the storage nodes run the scan.
    pub not_chosen: Option<NotChosen>,
}

impl Scan {
    /// A cursor over the stored rows, if the scan only filters and limits them.
    pub fn cursor(&self) -> Result<Option<RowCursor>> {
        if !self.has_stored_rows() {
            return Ok(None);
        }
        let why = self.setting()?.1.unwrap_or(NotChosen::RowObjects);
        self.txn.database().parallel_query().count_not_chosen(&why);
        let conditions = &self.query.filter;
        let filter = (!conditions.is_empty()).then(|| Filter::bind_all(self.schema(), conditions));
        let mut range = self.range_for(&self.prepare()?.job);
        range.limit = self.query.limit;
        let (table, order) = (self.table.table.clone(), self.order.clone());
        let cursor = RowCursor::new(table, order, range, filter.transpose()?);
        Ok(Some(cursor.followed_by(self.further.clone())))
    }

    /// Runs the query within the current statement.
    pub(super) fn answer(&self, waiter: impl Waiter) -> Result<Answer> {
        self.answer_prepared(waiter, &self.prepare_to_run(waiter)?)
    }

    /// As [`Scan::answer`], once the other sides of the joins have been read.
    pub(super) fn answer_prepared(
        &self,
        waiter: impl Waiter,
        prepared: &Arc<Prepared>,
    ) -> Result<Answer> {
        self.start(waiter, prepared, self.choose(waiter, prepared)?)
    }

    /// The mode of the scan, or else of its transaction or cluster, and the reason if that mode or
    /// the instance class rules out the storage nodes.
    fn setting(&self) -> Result<(PqMode, Option<NotChosen>)> {
        let db = self.txn.database();
        let (default, class) = db.parallel_query().get();
        let mode = self.mode.or(self.txn.parallel_query()).unwrap_or(default);
        let instance = self.txn.instance(db.cluster()?);
        // An instance whose class is only a size belongs to the cluster's family.
        let own = Some(instance.class()).filter(|class| class.starts_with("db."));
        match (mode, own.or(class.as_deref()).and_then(NotChosen::by_class)) {
            (PqMode::Off, _) => Ok((mode, Some(NotChosen::Off))),
            (PqMode::Force, Some(NotChosen::InstanceClass(class))) => {
                Err(Error::ParallelQueryRefused { class })
            }
            (_, None) if !self.reaches_nodes()? => Ok((mode, Some(NotChosen::SharedMode))),
            (_, ruled_out) => Ok((mode, ruled_out)),
        }
    }

    /// Whether this process can have the storage nodes run the scan. A member needs a plan to send to servers.
    fn reaches_nodes(&self) -> Result<bool> {
        let cluster = self.txn.database().cluster()?;
        Ok(cluster.member().is_none() || !cluster.is_distributed() || !self.is_plain())
    }

    /// Whether it is a filter over the whole table. With a limit, a stream may end much sooner.
    fn may_return_few(&self) -> bool {
        let drops_rows = !self.query.filter.is_empty() || !self.joins.is_empty();
        drops_rows && self.is_whole() && self.query.limit.is_none()
    }

    /// The scan's range. For a whole table, the key range that the filter implies.
    pub(super) fn range_for(&self, job: &Job) -> RangeSpec {
        let mut range = self.range.clone();
        if self.is_whole() {
            (range.low, range.high) = job.key_bounds();
        }
        range
    }

    fn is_whole(&self) -> bool {
        matches!(
            (&self.order, &self.range.low, &self.range.high),
            (Order::Key, Unbounded, Unbounded)
        )
    }

    pub(super) fn choose(&self, waiter: impl Waiter, prepared: &Prepared) -> Result<Choice> {
        let (mode, ruled_out) = self.setting()?;
        let source = self.open(waiter, &prepared.job)?;
        let returns = ResultKind::of(&prepared.job, prepared.limit);
        let walk = match ruled_out {
            Some(why) => Err(why),
            // The nodes fold whole extents, and the plan does not contain the range.
            None if self.query.is_collected() && !self.is_whole() => Err(NotChosen::RangeScan),
            None if mode == PqMode::Auto && returns == ResultKind::FirstRows => {
                Err(NotChosen::FewRows)
            }
            None => source.leaf_walk(),
        };
        let (not_chosen, estimate) = match walk {
            Err(why) => (Some(why), None),
            Ok(walk) => {
                let estimate = self.estimate(waiter, walk, returns)?;
                let objection = estimate
                    .reason_to_skip_pushdown()
                    .filter(|_| mode == PqMode::Auto);
                (objection, Some(estimate))
            }
        };
        Ok(Choice {
            source,
            mode,
            estimate,
            not_chosen,
        })
    }

    fn open(&self, waiter: impl Waiter, job: &Job) -> Result<BlockSource> {
        let (query, table) = (&self.query, &self.table.table);
        let mut range = self.range_for(job);
        if query.filter.is_empty() && self.joins.is_empty() && !query.is_collected() {
            range.limit = query.limit;
        }
        self.txn.step(waiter, |engine, txn| -> Attempt<_> {
            Ok(match &self.order {
                Order::Key => {
                    let mut cursors = Vec::with_capacity(1 + self.further.len());
                    for part in self.further.iter().rev().chain([&range]) {
                        cursors.push(engine.range(txn, table, part.clone())?);
                    }
                    BlockSource::table(cursors, txn.snapshot())
                }
                Order::Index(index) => {
                    let index = engine.matching_index(txn, table, index)?;
                    let mut cursors = Vec::with_capacity(1 + self.further.len());
                    for part in self.further.iter().rev().chain([&range]) {
                        cursors.push(engine.index_range(txn, table, &index, part.clone())?);
                    }
                    BlockSource::index(cursors, txn.snapshot())
                }
            })
        })
    }

    fn estimate(
        &self,
        waiter: impl Waiter,
        walk: LeafWalk,
        returns: ResultKind,
    ) -> Result<Estimate> {
        let (txn, cluster) = (&self.txn, self.txn.database().cluster()?);
        waiter.block(|interrupt| {
            let mut step =
                |walk: &mut LeafWalk| txn.scan_step(interrupt, |engine| walk.next_leaves(engine));
            match cluster {
                Backend::Member(member) => member.estimate((walk, &mut step), returns, interrupt),
                Backend::Local(local, _) => local.estimate(
                    &txn.instance(cluster),
                    (walk, &mut step),
                    returns,
                    interrupt,
                ),
            }
        })
    }

    /// Starts the query where `choice` says. A grouped or sorted query reads its whole input here.
    pub(super) fn start(
        &self,
        waiter: impl Waiter,
        prepared: &Arc<Prepared>,
        choice: Choice,
    ) -> Result<Answer> {
        let db = self.txn.database();
        if let Some(why) = &choice.not_chosen {
            db.parallel_query().count_not_chosen(why);
        }
        let progress: ScanProgress = match &self.progress {
            Some(start) => start(self.table_name())?,
            None => Box::new(|_, _| ()),
        };
        // Without a job, only the cursor applies the limit, which it does for its own range.
        let counts_rows = self.query.limit.is_some() && !self.further.is_empty();
        let job = (!self.is_plain() || counts_rows).then(|| prepared.job.clone());
        let schema = match self.is_plain() {
            true => self.schema().clone(),
            false => prepared.output.clone(),
        };
        let (source, is_pushed) = (choice.source, choice.not_chosen.is_none());
        let cluster = db.cluster()?;
        let extents = choice.estimate.and_then(|estimate| estimate.extents);
        let table = (&self.table.table, extents.as_ref());
        if self.query.is_collected() {
            let collected = block(waiter, |interrupt| {
                let push =
                    || collect_pushed(cluster, table, &source, prepared, &progress, interrupt);
                match is_pushed.then(push).transpose()?.flatten() {
                    Some(collected) => Ok(collected),
                    None => {
                        collect_here(cluster, &self.txn, source, prepared, &progress, interrupt)
                    }
                }
            })?;
            return Ok(Answer::new(schema, Rows::Collected(Box::new(collected))));
        }
        if is_pushed && cluster.is_distributed() && self.may_return_few() {
            let keyed = (self.query).keyed_job(self.definition(), prepared.joins.clone())?;
            let few = block(waiter, |interrupt| {
                collect_few(
                    cluster,
                    table,
                    &source,
                    (prepared, &keyed),
                    &progress,
                    interrupt,
                )
            })?;
            if let Some(few) = few {
                return Ok(Answer::new(schema, Rows::Collected(Box::new(few))));
            }
        }
        let push =
            |walk| waiter.block(|interrupt| cluster.ordered_scan(walk, job.clone(), interrupt));
        let pushed = source
            .leaf_walk()
            .ok()
            .filter(|_| is_pushed)
            .map(push)
            .transpose()?;
        let reader = BatchReader::new(
            self.txn.clone(),
            (source, pushed),
            schema.clone(),
            (job, self.query.limit),
            progress,
        )?;
        Ok(Answer::new(schema, Rows::Streamed(Box::new(reader))))
    }
}
