//! The messages with which a member runs a query on the storage nodes in the owner's process.
//!
//! The member finds the pages and pins the read point against garbage collection. Each call is short and can be
//! repeated, so a query continues at the next owner.

use aurora_instance::query::stats::ScanReport;
use aurora_instance::scan_cache::extent::UsedPages;
use aurora_os::error::Error;
use aurora_page::{Lsn, ObjectId, PageId, Schema};
use aurora_scan::expr::EvalError;
use aurora_scan::{ScanError, WirePartial};
use aurora_volume::remote::work::RowsResult;
use serde::{Deserialize, Serialize};

use crate::shared::message::{Bytes, sendable};

/// A scan request. Each variant's comment names the result type of its [`ScanReply`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ScanCall {
    /// Runs a plan over some extents. Returns [`FoldedParts`].
    Fold {
        table: ObjectId,
        at: Lsn,
        job: Bytes,
        /// The `HAVING` conditions, if `parts` covers all extents of the query.
        having: Option<Bytes>,
        parts: Vec<UsedPages>,
    },
    /// Opens an ordered scan on this connection. Returns `()`. The plan is sent only once, because it may hold the keys
    /// of a join.
    OpenRows { scan: Box<RowScan>, is_first: bool },
    /// Reads leaves of the open scan. The flag marks a leaf that may have rows outside the range. Returns [`LeafRows`].
    Rows(Vec<(PageId, bool)>),
    /// Closes the open scan, passing the whole scan's report. Returns a [`ScanReport`] of this connection's reads.
    EndRows(Box<ScanReport>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RowScan {
    pub table: ObjectId,
    pub schema: Schema,
    pub at: Lsn,
    pub job: Option<Bytes>,
    /// The key range: the inclusive lower bound and the exclusive upper bound.
    pub bounds: [Option<Vec<u8>>; 2],
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ScanReply<T> {
    /// The number of extents started so far.
    Progress(u64),
    Done(Result<T, ScanFault>),
}

/// The results of the first `report.parts` extents. The owner stops early if they grow large.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct FoldedParts {
    pub partials: Vec<WirePartial>,
    pub report: ScanReport,
}

/// The rows of the first `leaves` requested leaves. The owner stops when it has filled a batch.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LeafRows {
    pub leaves: usize,
    pub rows: RowsResult,
}

/// The reason why a scan request failed at the owner.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ScanFault {
    Cluster(Box<Error>),
    DivisionByZero {
        expression: String,
    },
    OutOfRange {
        expression: String,
        expected: String,
        got: String,
    },
    /// The owner cannot run the request or serialize its error. The member runs it locally to get the result or the
    /// error.
    Declined,
}

impl From<Error> for ScanFault {
    fn from(error: Error) -> ScanFault {
        ScanFault::Cluster(Box::new(sendable(error)))
    }
}

impl From<ScanError> for ScanFault {
    fn from(error: ScanError) -> ScanFault {
        let ScanError::Eval { expression, source } = error else {
            return ScanFault::Declined;
        };
        match source {
            EvalError::DivisionByZero => ScanFault::DivisionByZero { expression },
            EvalError::OutOfRange { expected, got } => ScanFault::OutOfRange {
                expression,
                expected,
                got,
            },
            _ => ScanFault::Declined,
        }
    }
}

impl ScanFault {
    /// Converts the failure to the error for the member's caller, or to `Ok(None)` if the owner declined the request.
    pub fn into_outcome<T, E: From<Error> + From<ScanError>>(self) -> Result<Option<T>, E> {
        let (expression, source) = match self {
            ScanFault::Declined => return Ok(None),
            ScanFault::Cluster(error) => return Err(E::from(*error)),
            ScanFault::DivisionByZero { expression } => (expression, EvalError::DivisionByZero),
            ScanFault::OutOfRange {
                expression,
                expected,
                got,
            } => (expression, EvalError::OutOfRange { expected, got }),
        };
        Err(E::from(ScanError::Eval { expression, source }))
    }
}
