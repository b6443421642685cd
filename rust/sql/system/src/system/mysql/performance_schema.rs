//! The tables of `performance_schema` that have rows. The others are empty, as in MySQL without its instruments.

use super::processes::{self, THREAD_COLUMNS, WAIT_COLUMNS};
use super::relations::{Contents, relation, whole};
use super::{digests, server, status};
use crate::system::rows::row;

#[rustfmt::skip]
pub(super) const CONTENTS: &[Contents] = &[
    relation("data_lock_waits", WAIT_COLUMNS, processes::lock_waits),
    relation("events_statements_summary_by_digest", digests::COLUMNS, |l| Ok(digests::summaries(l))),
    whole("global_status", |l| status::variables(l, true, false)),
    whole("global_variables", |l| server::variables(l, true)),
    whole("processlist", |l| Ok(processes::processes_with(l, |_| row!["PRIMARY"]))),
    whole("session_status", |l| status::variables(l, false, false)),
    whole("session_variables", |l| server::variables(l, false)),
    relation("threads", THREAD_COLUMNS, |l| Ok(processes::threads(l))),
];
