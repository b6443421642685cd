//! Serialises jobs and partial results between an instance and a storage node in another process.
//!
//! A job's expressions are sent unresolved, and the node binds them to the schema again. Output expressions over
//! finished groups are evaluated at the instance.

use std::convert::Infallible;

use aurora_page::{Schema, Value, wire};
use serde::{Deserialize, Serialize};

use crate::aggregate::having::holds;
use crate::error::ScanError;
use crate::eval::semi_join::{BoundSemi, SemiJoin};
use crate::execute::finish::columns_of;
use crate::execute::job::Job;
use crate::execute::order::RowOrder;
use crate::execute::partial::{Counters, Partial};
use crate::execute::spill::decode_row;
use crate::expr::{Aggregate, AggregateFunction, BoundExpr, Expr};
use crate::plan::{Output, Plan};

/// Before merging a partial `GROUP BY` result with at least this many groups, the receiver preallocates its lookup
/// table for integer group keys. For fewer groups, preallocating costs more than it saves.
const DENSE_GROUPS_MIN: usize = 64 << 10;

#[derive(Serialize, Deserialize)]
struct WireJob {
    schema: Schema,
    filter: Vec<Expr>,
    semi: Vec<SemiJoin>,
    /// The group keys, or the output columns of an ungrouped plan.
    keys: Vec<Expr>,
    /// `None` for an ungrouped plan.
    aggregates: Option<Vec<(AggregateFunction, Option<Expr>)>>,
    order: Option<RowOrder>,
    memory_max: usize,
}

/// The groups or rows of a partial result, in the form of a spill file.
#[derive(Debug, Serialize, Deserialize)]
pub struct WirePartial {
    counters: Counters,
    /// The encoded groups or rows, each prefixed with its length in four bytes.
    #[serde(with = "wire::bytes")]
    rows: Vec<u8>,
}

impl WirePartial {
    /// Returns the encoded size.
    pub fn bytes(&self) -> usize {
        self.rows.len()
    }
}

impl Job {
    /// Serialises the job. The result of [`Job::decode`] produces the same partial results.
    pub fn encode(&self) -> Option<Vec<u8>> {
        let plan = self.plan();
        let unbound = |all: &[BoundExpr]| all.iter().map(|it| it.expr().clone()).collect();
        let aggregates = plan.aggregates.iter().map(|aggregate| {
            let input = aggregate.input.map(|at| plan.inputs[at].expr().clone());
            (aggregate.function, input)
        });
        let job = WireJob {
            schema: plan.schema.clone(),
            filter: unbound(&plan.filter),
            semi: plan.semi.iter().map(BoundSemi::unbound).collect(),
            keys: unbound(&plan.keys),
            aggregates: plan.groups.then(|| aggregates.collect()),
            // Groups can be sorted only after all partial results are merged.
            order: self.order().filter(|_| !plan.groups).cloned(),
            memory_max: self.memory_max(),
        };
        postcard::to_stdvec(&job).ok()
    }

    /// Serialises the `HAVING` conditions for [`Job::decode_having`]. Returns `None` if there are none, or if there are
    /// no group keys: the receiver would create the single group even if the node filtered it out.
    pub fn encode_having(&self) -> Option<Vec<u8>> {
        let plan = self.plan();
        if plan.having.is_empty() || self.key_types().is_empty() {
            return None;
        }
        let having = plan.having.iter().map(|it| plan.by_position(it.expr()));
        postcard::to_stdvec(&having.collect::<Option<Vec<_>>>()?).ok()
    }

    /// Deserialises `HAVING` conditions and binds them to a decoded job. Returns `None` if they are invalid.
    pub fn decode_having(&self, bytes: &[u8]) -> Option<Vec<BoundExpr>> {
        if self.key_types().is_empty() {
            return None;
        }
        let bind = |condition: &Expr| {
            let bound = condition.bind(self.plan().output()).ok()?;
            bound.expect_condition().is_ok().then_some(bound)
        };
        postcard::from_bytes::<Vec<Expr>>(bytes)
            .ok()?
            .iter()
            .map(bind)
            .collect()
    }

    /// Deserialises and binds a job. Returns `None` if it is invalid.
    pub fn decode(bytes: &[u8]) -> Option<Job> {
        let job: WireJob = postcard::from_bytes(bytes).ok()?;
        let mut sorted_by = job.order.iter().flat_map(|order| &order.by);
        if sorted_by.any(|(column, _)| *column >= job.keys.len()) {
            return None;
        }
        let mut names = (0_usize..).map(|number| number.to_string());
        let keys = names.by_ref().take(job.keys.len()).zip(job.keys).collect();
        let output = match job.aggregates {
            None => Output::Rows(keys),
            Some(all) => {
                let all = all.into_iter();
                let all = all.map(|(function, of)| Aggregate { function, of });
                let aggregates = names.zip(all).collect();
                Output::Groups { keys, aggregates }
            }
        };
        let plan = Plan {
            filter: job.filter,
            semi: job.semi,
            output,
        };
        let bound = plan.bind(&job.schema).ok()?;
        Some(Job::new(bound, job.order, job.memory_max))
    }
}

fn append(rows: &mut Vec<u8>, row: &[u8]) -> Result<(), Infallible> {
    rows.extend((row.len() as u32).to_le_bytes());
    rows.extend_from_slice(row);
    Ok(())
}

impl Partial {
    /// Serialises the partial result.
    pub fn into_wire(mut self) -> WirePartial {
        let mut rows = Vec::new();
        let Ok(()) = self.drain_encoded(|_, row| append(&mut rows, row));
        let counters = self.counters;
        WirePartial { counters, rows }
    }

    /// Serialises only the groups that satisfy `having`, from [`Job::decode_having`]. Each group must already include
    /// all of its rows. A group whose evaluation fails is kept, so that the receiver reports the error.
    pub fn into_wire_where(self, having: &[BoundExpr]) -> WirePartial {
        let asked = columns_of(having);
        let mut values = vec![Value::Null; self.job.types().len()];
        let mut passes = |group| {
            for column in &asked {
                values[*column] = self.group_value(group, *column)?;
            }
            holds(having, &values)
        };
        let is_kept: Vec<bool> = (0..self.groups.len())
            .map(|group| passes(group).unwrap_or(true))
            .collect();
        let (counters, mut rows) = (self.counters, Vec::new());
        let Ok(()) = self.encode_groups(|group| is_kept[group], |_, row| append(&mut rows, row));
        WirePartial { counters, rows }
    }

    /// Merges a partial result of the same job.
    ///
    /// # Errors
    /// The bytes are malformed, or as for [`Partial::merge`].
    pub fn merge_wire(&mut self, other: &WirePartial) -> Result<(), ScanError> {
        let (job, mut rest) = (self.job.clone(), &other.rows[..]);
        let mut rows = Vec::new();
        while !rest.is_empty() {
            let next = rest.split_first_chunk().and_then(|(length, rest)| {
                rest.split_at_checked(u32::from_le_bytes(*length) as usize)
            });
            let malformed = || ScanError::Long("a storage node sent a malformed result".into());
            let row;
            (row, rest) = next.ok_or_else(malformed)?;
            rows.push(row);
        }
        if job.plan().is_grouped() && rows.len() >= DENSE_GROUPS_MIN {
            self.reserve_for_groups(&rows);
        }
        if job.plan().is_grouped() {
            self.merge_encoded_groups(rows)?;
        } else {
            for row in rows {
                self.buffer_row(&job, decode_row(job.types().iter().copied(), row)?);
            }
        }
        self.counters.add(&other.counters);
        self.check_memory(&job)
    }
}
