//! The request and the reply with which a scan runs in another process: a storage server, the owner or a replica.
//!
//! The asking instance finds the pages, and pins the read point against garbage collection. A request changes nothing,
//! so it may be repeated anywhere.

use std::ops::Range;

use aurora_os::error::Error;
use aurora_page::{Lsn, ObjectId, PageId, Schema};
use aurora_redo::PgId;
use aurora_scan::expr::EvalError;
use aurora_scan::{ScanError, WireBatch, WirePartial};
use aurora_volume::remote::work::Bytes;
use serde::{Deserialize, Serialize};

use crate::query::fold::QueryError;
use crate::query::leaf_batches::OrderedError;
use crate::query::stats::ScanReport;
use crate::scan_cache::extent::UsedPages;

/// Asks for a share of a scan.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScanRequest {
    /// `None` continues the scan of the connection's last request. A plan may be large, with the keys of a join.
    pub plan: Option<Box<ScanPlan>>,
    /// The share.
    pub pages: Pages,
}

/// What all requests of a scan have in common.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScanPlan {
    /// The table that is scanned.
    pub table: ObjectId,
    /// The read point.
    pub at: Lsn,
    /// What becomes of the rows.
    pub select: Select,
    /// The key range of [`Pages::Leaves`]: an inclusive lower and an exclusive upper bound.
    pub bounds: [Option<Vec<u8>>; 2],
    /// The protection groups of all [`Pages::Extents`], in order. Overflow values may be stored in any of them.
    pub groups: Vec<PgId>,
}

/// What becomes of the rows of a scan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Select {
    /// They are returned as they are, with this schema.
    All(Schema),
    /// An encoded job filters them, and projects or groups them.
    Job(Bytes),
}

/// The pages to scan, as a list of *units*.
#[derive(Debug, Serialize, Deserialize)]
pub enum Pages {
    /// Extents, whose rows are folded into partial results.
    Extents {
        /// The units.
        extents: Vec<UsedPages>,
        /// The `HAVING` conditions, if these are all extents of the query.
        having: Option<Bytes>,
    },
    /// Leaves, whose rows are returned in this order. The flag marks a leaf that may have rows outside the key range.
    Leaves(Vec<(PageId, bool)>),
}

impl Pages {
    /// The number of units.
    pub fn count(&self) -> usize {
        match self {
            Pages::Extents { extents, .. } => extents.len(),
            Pages::Leaves(leaves) => leaves.len(),
        }
    }

    /// The first page of each unit.
    pub fn first_pages(&self) -> Vec<PageId> {
        match self {
            Pages::Extents { extents, .. } => extents.iter().map(|it| it.first).collect(),
            Pages::Leaves(leaves) => leaves.iter().map(|(page, _)| *page).collect(),
        }
    }

    pub(super) fn slice(&self, units: Range<usize>) -> Pages {
        match self {
            Pages::Extents { extents, having } => Pages::Extents {
                having: having.clone().filter(|_| units.len() == extents.len()),
                extents: extents[units].to_vec(),
            },
            Pages::Leaves(leaves) => Pages::Leaves(leaves[units].to_vec()),
        }
    }
}

/// The result of the first `units` of a request. A process stops early if the result grows large.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ScanReply {
    /// How many units the result covers.
    pub units: usize,
    /// The result of extents.
    pub partials: Vec<WirePartial>,
    /// The result of leaves.
    pub batches: Vec<WireBatch>,
    /// The leaves that could not be read by column, unless the process proposes them for repacking itself.
    pub loose: Vec<UsedPages>,
    /// The work done.
    pub report: ScanReport,
}

/// The answer to a [`ScanRequest`].
pub type ScanAnswer = Result<ScanReply, ScanFault>;

/// Why a request has no result.
#[derive(Debug, Serialize, Deserialize)]
pub enum ScanFault {
    /// This process cannot run the request now. Another one may.
    Unavailable,
    /// The asking instance must run the scan itself, which gives it the result or the exact error.
    Declined,
    /// An error of the cluster.
    Cluster(Box<Error>),
    /// [`EvalError::DivisionByZero`] in this expression.
    DivisionByZero(String),
    /// [`EvalError::OutOfRange`] in this expression, with what was expected and what was found.
    OutOfRange(String, [String; 2]),
}

impl From<Error> for ScanFault {
    fn from(error: Error) -> ScanFault {
        ScanFault::Cluster(Box::new(error))
    }
}

impl From<ScanError> for ScanFault {
    fn from(error: ScanError) -> ScanFault {
        let ScanError::Eval { expression, source } = error else {
            return ScanFault::Declined;
        };
        match source {
            EvalError::DivisionByZero => ScanFault::DivisionByZero(expression),
            EvalError::OutOfRange { expected, got } => {
                ScanFault::OutOfRange(expression, [expected, got])
            }
            _ => ScanFault::Declined,
        }
    }
}

impl From<QueryError> for ScanFault {
    fn from(error: QueryError) -> ScanFault {
        match error {
            QueryError::Cluster(error) => error.into(),
            QueryError::Scan(error) => error.into(),
        }
    }
}

impl From<OrderedError> for ScanFault {
    fn from(error: OrderedError) -> ScanFault {
        match error {
            OrderedError::Cluster(error) => error.into(),
            OrderedError::Scan(error) => error.into(),
            OrderedError::Rows(_) => ScanFault::Declined,
        }
    }
}

impl ScanFault {
    /// Converts the fault to the query's error, or to `Ok(None)` if the instance should read the pages itself.
    pub(super) fn into_outcome<T, E: From<Error> + From<ScanError>>(self) -> Result<Option<T>, E> {
        let (expression, source) = match self {
            ScanFault::Unavailable | ScanFault::Declined => return Ok(None),
            ScanFault::Cluster(error) => return Err(E::from(*error)),
            ScanFault::DivisionByZero(expression) => (expression, EvalError::DivisionByZero),
            ScanFault::OutOfRange(expression, [expected, got]) => {
                (expression, EvalError::OutOfRange { expected, got })
            }
        };
        Err(E::from(ScanError::Eval { expression, source }))
    }
}
