//! A scan is opened, its place is chosen, and it is run there.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use aurora_engine::{LeafWalk, RangeSpec, Txn};
use aurora_runtime::{Estimate, NotChosen, PqMode, Returns};
use aurora_scan::{BatchBuilder, Job};
use pyo3::prelude::*;

use crate::db::interruptible;
use crate::exceptions::{Raise, invalid_option};
use crate::interpreter::progress_bar::Bar;
use crate::query::answer::{Answer, Pending, Rows};
use crate::query::blocks::BlockSource;
use crate::query::plan::{BATCH_ROWS, Prepared, collect_here, collect_pushed};
use crate::query::scan::Scan;
use crate::query::scan_batches::BatchReader;
use crate::table::index::Order;

pub fn mode_name(mode: PqMode) -> &'static str {
    match mode {
        PqMode::Off => "off",
        PqMode::Auto => "auto",
        PqMode::Force => "force",
    }
}

pub fn parse_mode(py: Python<'_>, text: &str) -> PyResult<PqMode> {
    let mut modes = [PqMode::Off, PqMode::Auto, PqMode::Force].into_iter();
    let expected = "\"off\", \"auto\" or \"force\"";
    modes
        .find(|mode| mode_name(*mode) == text)
        .ok_or_else(|| invalid_option(py, "parallel_query", expected, text))
}

/// A scan that is open, and where it runs.
pub struct Choice {
    /// The rows at the head. It is opened for the nodes too: that fixes the transaction's snapshot, and keeps it readable.
    pub source: BlockSource,
    pub mode: PqMode,
    /// None where the nodes are out of the question.
    pub estimate: Option<Estimate>,
    /// None where they run it.
    pub not_chosen: Option<NotChosen>,
}

impl Scan {
    /// Runs the query, or begins to.
    pub fn answer(&self, py: Python<'_>, pending: Pending) -> PyResult<Answer> {
        let prepared = self.ready(py)?;
        self.run(py, &prepared, self.choose(py, &prepared)?, pending)
    }

    /// What the query, its session or the cluster asks for; and why not the nodes, if that or the instance's class says so.
    pub fn setting(&self, py: Python<'_>) -> PyResult<(PqMode, Option<NotChosen>)> {
        let (mode, class) = self.core.db.parallel_query();
        let mode = self
            .query()
            .mode
            .or(*self.core.parallel_query.lock())
            .unwrap_or(mode);
        let instance = self.core.instance(self.core.db.cluster(py)?);
        // An instance that was given a size only is of the cluster's family.
        let own = Some(instance.class()).filter(|class| class.starts_with("db."));
        match (mode, own.or(class.as_deref()).and_then(NotChosen::by_class)) {
            (PqMode::Off, _) => Ok((mode, Some(NotChosen::Off))),
            (PqMode::Force, Some(NotChosen::InstanceClass(class))) => {
                let message = format!(
                    "parallel_query=\"force\": expected an instance class that allows parallel query, such as db.r6g.large, got {class}"
                );
                Err(Raise::new(py, "ParallelQueryRefused", message)
                    .with("instance_class", class)
                    .err())
            }
            (_, refused) => Ok((mode, refused)),
        }
    }

    /// The range that was asked for; of a whole table, what the filter leaves of it.
    pub fn range_for(&self, job: &Job) -> RangeSpec {
        let mut spec = self.spec.clone();
        if self.is_whole() {
            (spec.low, spec.high) = job.key_bounds();
        }
        spec
    }

    fn is_whole(&self) -> bool {
        matches!(
            (&self.order, &self.spec.low, &self.spec.high),
            (Order::Key, Unbounded, Unbounded)
        )
    }

    pub fn choose(&self, py: Python<'_>, prepared: &Prepared) -> PyResult<Choice> {
        let (mode, refused) = self.setting(py)?;
        let source = self.open(py, &prepared.job)?;
        let returns = Returns::of(&prepared.job, prepared.limit);
        let walk = match refused {
            Some(why) => Err(why),
            // Extents are folded whole, and the plan does not know the range.
            None if self.query().is_collected() && !self.is_whole() => Err(NotChosen::RangeScan),
            None if mode == PqMode::Auto && returns == Returns::FirstRows => {
                Err(NotChosen::FewRows)
            }
            None => source.leaf_walk(),
        };
        let (not_chosen, estimate) = match walk {
            Err(why) => (Some(why), None),
            Ok(walk) => {
                let estimate = self.estimate(py, walk, returns)?;
                (
                    estimate.objection().filter(|_| mode == PqMode::Auto),
                    Some(estimate),
                )
            }
        };
        Ok(Choice {
            source,
            mode,
            estimate,
            not_chosen,
        })
    }

    fn open(&self, py: Python<'_>, job: &Job) -> PyResult<BlockSource> {
        let (query, table) = (self.query(), &self.table.get().table);
        let mut spec = self.range_for(job);
        if !query.drops_rows() && !query.is_collected() {
            spec.limit = query.limit;
        }
        self.core.step(py, |_, engine, txn: &mut Txn| {
            Ok(match &self.order {
                Order::Key => {
                    BlockSource::table(engine.range(txn, table, spec.clone())?, txn.snapshot())
                }
                Order::Index(index) => {
                    let index = engine.index_as(txn, table, index)?;
                    let cursor = engine.index_range(txn, table, &index, spec.clone())?;
                    BlockSource::index(cursor, txn.snapshot())
                }
            })
        })
    }

    fn estimate(&self, py: Python<'_>, walk: LeafWalk, returns: Returns) -> PyResult<Estimate> {
        let (core, cluster) = (&self.core, self.core.db.cluster(py)?);
        interruptible(py, |interrupt| {
            let mut step =
                |walk: &mut LeafWalk| core.scan_step(interrupt, |engine| walk.next_leaves(engine));
            cluster.estimate(
                &core.instance(cluster),
                (walk, &mut step),
                returns,
                interrupt,
            )
        })
    }

    /// Runs it where it was chosen to.
    pub fn run(
        &self,
        py: Python<'_>,
        prepared: &Arc<Prepared>,
        choice: Choice,
        pending: Pending,
    ) -> PyResult<Answer> {
        let (core, query) = (&self.core, self.query());
        choice
            .not_chosen
            .iter()
            .for_each(|why| core.db.count_not_chosen(why));
        let bar = Bar::new(py, &format!("scan {}", self.table_name()), query.progress)?;
        let job = (!query.is_plain()).then(|| prepared.job.clone());
        let schema = job
            .as_ref()
            .map_or(self.schema(), |job| job.plan().output())
            .clone();
        let (source, is_pushed) = (choice.source, choice.not_chosen.is_none());
        if query.is_collected() {
            let extents = choice.estimate.and_then(|estimate| estimate.extents);
            let done = match is_pushed {
                true => collect_pushed(
                    py,
                    core,
                    (self.table.get(), extents.as_ref()),
                    &source,
                    (prepared, &bar),
                ),
                false => collect_here(py, core, source, (prepared, &bar)),
            };
            return Ok(Answer::new(
                schema,
                Rows::Collected(Box::new(done?)),
                pending,
            ));
        }
        let builder = BatchBuilder::new(&schema, None, BATCH_ROWS);
        let builder =
            builder.map_err(|error| Raise::new(py, "InternalError", error.to_string()).err())?;
        let cluster = core.db.cluster(py)?;
        let push = |walk| {
            interruptible(py, |interrupt| {
                cluster.ordered_scan(walk, job.clone(), interrupt)
            })
        };
        let pushed = source
            .leaf_walk()
            .ok()
            .filter(|_| is_pushed)
            .map(push)
            .transpose()?;
        let reader = BatchReader::new(
            core.clone(),
            (source, pushed),
            builder,
            (job, query.limit),
            bar,
        );
        Ok(Answer::new(
            schema,
            Rows::Streamed(Box::new(reader)),
            pending,
        ))
    }
}
