//! Chooses which history to restore. A history is one cluster's backup. A location holds that of the first cluster that
//! wrote there, and those of the clusters restored from it.
//!
//! A restore to a time considers only the histories that had begun by then. A restore to an LSN or a snapshot considers
//! only those that contain it. Of these it takes the most recently changed one if that continues all the others, and
//! otherwise stops.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use aurora_control::backup::BadTarget::{LsnOutsideWindow, UnknownSnapshot};
use aurora_control::backup::{ResolvedTarget, RestoreAt};

use super::catalog::{BackupList, Catalog};
use crate::error::{Error, HistorySummary, Result};
use crate::format::manifest::{CLUSTERS, FORMAT_NAME, history_of_manifest, history_prefix};
use crate::objects::at;
use crate::options::BackupOptions;
use crate::redact::redact;
use crate::upload::disputes::check_settled;

/// Describes the history that a restore of the latest commit would take.
pub(super) fn list(from: &BackupOptions) -> Result<BackupList> {
    let catalogs = open(from)?;
    let ids = catalogs.iter().map(|it| it.manifest.cluster.clone());
    Ok(BackupList {
        clusters: ids.collect(),
        ..catalogs[0].list()
    })
}

/// Finds a point in time, the history that it belongs to, and the ids of other clusters whose histories match it too.
pub(super) fn find(
    from: &BackupOptions,
    to: &RestoreAt,
    now_us: i64,
) -> Result<(Catalog, ResolvedTarget, Vec<String>)> {
    let mut catalogs = open(from)?;
    if let RestoreAt::Time(time_us) = to
        && catalogs.iter().any(|it| begun_us(it) <= *time_us)
    {
        catalogs.retain(|it| begun_us(it) <= *time_us);
    }
    let (catalog, found, others) = first_containing(catalogs, to, now_us)?;
    let differs = |other: &Catalog| {
        let theirs = other.find(to, now_us);
        theirs.is_ok_and(|theirs| theirs.time_us != found.time_us)
    };
    let has_other_commits = |other: &Catalog| {
        other.find(to, now_us).is_ok_and(|theirs| {
            found.history.origin_of(theirs.lsn) != theirs.history.origin_of(theirs.lsn)
        })
    };
    let is_alternative = |other: &&Catalog| match to {
        RestoreAt::Lsn(_) | RestoreAt::Snapshot(_) => differs(other),
        // Report another history as an alternative if it changed after the chosen one began, or if it resolves the
        // target to a commit that is not on the chosen timeline.
        RestoreAt::Latest | RestoreAt::Time(_) => {
            changed_us(other) > begun_us(&catalog) || has_other_commits(other)
        }
    };
    let alternatives = others.iter().filter(is_alternative);
    let alternatives = alternatives.map(|it| it.manifest.cluster.clone()).collect();
    Ok((catalog, found, alternatives))
}

/// Like [`find`], but fails if the point could be meant in another history too.
pub(super) fn find_only(
    from: &BackupOptions,
    to: &RestoreAt,
    now_us: i64,
) -> Result<(Catalog, ResolvedTarget)> {
    let (catalog, found, alternatives) = find(from, to, now_us)?;
    if alternatives.is_empty() {
        if from.cluster.is_none() {
            check_settled(&*catalog.store, &catalog.manifest).map_err(|it| it.of(from))?;
        }
        return Ok((catalog, found));
    }
    let is_candidate = |it: &Catalog| {
        let id = &it.manifest.cluster;
        *id == catalog.manifest.cluster || alternatives.contains(id)
    };
    let summary = |it: Catalog| HistorySummary {
        restored_us: (!it.options.prefix.is_empty()).then(|| begun_us(&it)),
        latest_us: it.latest_us(),
        cluster: it.manifest.cluster.clone(),
    };
    let candidates = open(from)?.into_iter().filter(is_candidate);
    Err(Error::SeveralHistories {
        url: redact(&from.url),
        histories: candidates.map(summary).collect(),
    })
}

/// Returns the first catalog that contains the target, the resolved target, and the remaining catalogs.
fn first_containing(
    mut catalogs: Vec<Catalog>,
    to: &RestoreAt,
    now_us: i64,
) -> Result<(Catalog, ResolvedTarget, Vec<Catalog>)> {
    let mut first_error = None;
    loop {
        let catalog = catalogs.remove(0);
        let error = match catalog.find(to, now_us) {
            Ok(found) => return Ok((catalog, found, catalogs)),
            Err(error @ Error::Target(LsnOutsideWindow { .. } | UnknownSnapshot { .. })) => {
                first_error.take().unwrap_or(error)
            }
            Err(error) => return Err(error),
        };
        if catalogs.is_empty() {
            return Err(error);
        }
        first_error = Some(error);
    }
}

/// Opens the catalog of the chosen cluster, or else all catalogs, most recently changed first. Never empty.
fn open(from: &BackupOptions) -> Result<Vec<Catalog>> {
    let root = from.open_store(false)?;
    let names = root.list(CLUSTERS);
    let names = names.map_err(|error| at(CLUSTERS)(error).of(from))?;
    let ids = names.iter().filter_map(|name| history_of_manifest(name));
    let restored: BTreeSet<&str> = ids.collect();
    let open_restored = |id: &str| {
        Catalog::open(&BackupOptions {
            prefix: history_prefix(id),
            ..from.clone()
        })
    };
    if let Some(id) = from.cluster.as_deref().filter(|id| restored.contains(id)) {
        return Ok(vec![open_restored(id)?]);
    }
    // Tolerate a missing first history: the user may have deleted its objects after retiring that cluster.
    let has_first = restored.is_empty() || !matches!(root.size(FORMAT_NAME), Ok(None));
    let first = has_first.then(|| Catalog::open(from)).transpose()?;
    let mut catalogs: Vec<Catalog> = first.into_iter().collect();
    if let Some(id) = &from.cluster {
        if catalogs.iter().any(|it| it.manifest.cluster == *id) {
            return Ok(catalogs);
        }
        let first = catalogs.iter().map(|it| it.manifest.cluster.as_str());
        let known = first.chain(restored).collect::<Vec<_>>().join(", ");
        return Err(from.failed(format!(
            "there is no history of cluster {id:?}; pass one of these as cluster=: {known}"
        )));
    }
    for id in restored {
        catalogs.push(open_restored(id)?);
    }
    // Sort histories without a base backup last, because they cannot be restored yet.
    catalogs.sort_by_key(|it| Reverse((!it.manifest.bases.is_empty(), changed_us(it))));
    Ok(catalogs)
}

/// Returns the time at which a restore created the cluster, or `i64::MIN` for the location's first cluster.
fn begun_us(catalog: &Catalog) -> i64 {
    match catalog.options.prefix.is_empty() {
        true => i64::MIN,
        false => catalog.format.created_us,
    }
}

/// The time of the last commit, backtrack or restore.
fn changed_us(catalog: &Catalog) -> i64 {
    catalog.latest_us().max(begun_us(catalog))
}
