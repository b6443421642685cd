//! MySQL's `FORCE INDEX`. A tool that changes a table in chunks relies on it to read and lock only one chunk at a time.

use aurora_sql_plan::Scan;

use crate::optimize::scans::access::Candidate;

/// Keeps the deepest searches of each forced index. If none of those indexes is of use, it keeps all candidates.
pub(super) fn keep_forced(scan: &Scan, candidates: &mut Vec<Candidate>) {
    if scan.forced_indexes.is_empty() {
        return;
    }
    let use_of = |candidate: &Candidate| {
        let [search] = &candidate.access.searches[..] else {
            return None;
        };
        let name = search.mysql_name(&scan.table);
        let forced = (scan.forced_indexes.iter()).position(|of| of.eq_ignore_ascii_case(&name))?;
        let is_useful =
            search.depth() > 0 || candidate.order.reverse.is_some() || candidate.search.is_some();
        is_useful.then(|| (forced, search.depth()))
    };
    let uses = Vec::from_iter(candidates.iter().filter_map(use_of));
    let is_deepest =
        |(forced, depth): (usize, usize)| uses.iter().all(|of| of.0 != forced || of.1 <= depth);
    if !uses.is_empty() {
        candidates.retain(|candidate| use_of(candidate).is_some_and(is_deepest));
    }
}
