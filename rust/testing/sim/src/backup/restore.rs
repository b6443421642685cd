//! A restore: to a moment that the newest manifest gives, from objects that come in parts and late. It asks again until it has them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use aurora_control::backup::{self as decide};
use aurora_page::Lsn;
use aurora_redo::History;

use super::desk::{Ask, Desk, Restored};
use super::manifest::{BackupManifest, ObjectEntry, blob_of};
use super::objects::{Content, Reply, Request};
use super::owner::newest;
use super::ranges::SALT_BYTES;
use crate::injected_bug::InjectedBug;

/// How often one object is asked for.
const TRIES: usize = 6;

/// The moment that a restore is to.
#[derive(Clone, Debug)]
pub enum Target {
    /// The last commit of the window.
    Latest,
    /// A commit of a History that could be restored, and must be able to be for as long as the retention lasts.
    Promised(History, Lsn),
    /// The same commit by its time, with those of the world's commits that come into question: LSN, time.
    Time(i64, Lsn, Vec<(Lsn, i64)>),
    /// A moment that is kept by name.
    Snapshot(String),
}

/// Restores to a moment, and has the result compared.
pub async fn restore(
    desk: Rc<Desk>,
    target: Target,
    delete_after_us: u64,
    bug: Option<InjectedBug>,
) {
    let begun_us = desk.now_us.get();
    let Some(manifest) = read_newest(&desk).await else {
        return;
    };
    let why = format!("restore of manifest {} to {target:?}", manifest.number);
    let (history, lsn) = match find(&manifest, &target) {
        Ok(Some(found)) => found,
        Ok(None) => return,
        Err(what) => {
            desk.ask(Ask::Violation(format!("[backup] {why}: {what}")))
                .await;
            return;
        }
    };
    let (bases, ranges) = (manifest.base_facts(), manifest.range_facts());
    let parts = match decide::parts(&bases, &ranges, &history, lsn) {
        Ok(parts) => parts,
        Err(lacks) => {
            let what = format!("[backup] {why}: {lsn} of {history} cannot be restored: {lacks:?}");
            desk.ask(Ask::Lacks(what, lacks)).await;
            return;
        }
    };
    let base = &manifest.bases[parts.base];
    let mut named = base.objects.clone();
    let first = named.last_key_value().map_or(1, |(last, _)| last + 1);
    let log = parts.ranges.iter().map(|i| manifest.log[*i].object.clone());
    named.extend((first..).zip(log));
    let of_log = parts.ranges.iter().flat_map(|i| &manifest.log[*i].blobs);
    let of_blobs: BTreeSet<&String> = base.blobs.iter().chain(of_log).collect();
    let all = named.values().chain(of_blobs);
    let mut files = BTreeMap::new();
    for name in all {
        let accept = bug == Some(InjectedBug::TornObjectAccepted);
        let entry = manifest.objects.get(name).copied();
        match fetch(&desk, name, entry, accept).await {
            Ok(bytes) => files.insert(name.clone(), bytes),
            Err(NotRead::Late) => return,
            Err(how) => {
                // Whoever takes longer than objects are kept may find them gone.
                let waited_us = desk.now_us.get() - begun_us;
                if how == NotRead::Changed || waited_us < delete_after_us {
                    let how = match how {
                        NotRead::Changed => "not as the manifest says",
                        _ => "not there",
                    };
                    let what = format!("[backup] {why}: {name} is {how}");
                    desk.ask(Ask::Names(name.clone(), what)).await;
                }
                return;
            }
        };
    }
    let file = |name: &String| files.get(name).cloned().unwrap_or_default();
    let layers = named.iter().map(|(number, name)| (*number, file(name)));
    let blob = |(name, bytes): (&String, &Arc<Vec<u8>>)| {
        let content = bytes.get(SALT_BYTES..).unwrap_or_default();
        Some((blob_of(name)?, Arc::new(content.to_vec())))
    };
    let restored = Restored {
        why,
        history,
        lsn,
        layers: layers.collect(),
        blobs: files.iter().filter_map(blob).collect(),
        floor: base.facts.floor,
        floor_commit: base.floor_commit,
    };
    desk.ask(Ask::Compare(Box::new(restored))).await;
}

async fn read_newest(desk: &Desk) -> Option<Arc<BackupManifest>> {
    for _ in 0..TRIES {
        if let Ok(found) = newest(desk).await {
            return found;
        }
    }
    None
}

/// Why an object was not read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NotRead {
    /// No answer came.
    Late,
    /// Nothing lies there.
    Missing,
    /// Something else does.
    Changed,
}

async fn fetch(
    desk: &Desk,
    name: &str,
    entry: Option<ObjectEntry>,
    accept: bool,
) -> Result<Arc<Vec<u8>>, NotRead> {
    let mut how = NotRead::Late;
    for _ in 0..TRIES {
        match desk.object(Request::Get(name.to_owned())).await {
            Reply::Content(Content::File(bytes))
                if accept || entry == Some(ObjectEntry::of(&bytes)) =>
            {
                return Ok(bytes);
            }
            Reply::Content(_) => how = NotRead::Changed,
            Reply::NotFound => return Err(NotRead::Missing),
            _ => how = NotRead::Late,
        }
    }
    Err(how)
}

/// The commit that a target means; none where the backup does not offer it.
fn find(manifest: &BackupManifest, target: &Target) -> Result<Option<(History, Lsn)>, String> {
    let present = manifest.eras.last().map(|era| era.history.clone());
    match target {
        Target::Latest => Ok(present.zip(manifest.window.map(|(_, to)| to))),
        Target::Promised(history, lsn) => Ok(Some((history.clone(), *lsn))),
        Target::Snapshot(name) => {
            let snapshot = manifest.snapshots.iter().find(|s| s.name == *name);
            let (bases, ranges) = (manifest.base_facts(), manifest.range_facts());
            // Copying until its LSN is covered.
            let there = |lsn: Lsn| lsn <= decide::covered(&bases, &ranges);
            let snapshot = snapshot.filter(|s| there(s.lsn));
            Ok(snapshot.map(|s| (s.history.clone(), s.lsn)))
        }
        Target::Time(time_us, expected, commits) => {
            let Some(era) = decide::era_at(&manifest.eras, *time_us) else {
                return Err("no History is of that time".into());
            };
            let counts = |(lsn, time): &&(Lsn, i64)| {
                time <= time_us && era.history.origin_of(*lsn).is_some()
            };
            let newest = commits.iter().filter(counts).map(|(lsn, _)| *lsn).max();
            match newest {
                Some(lsn) if lsn == *expected => Ok(Some((era.history.clone(), lsn))),
                other => Err(format!(
                    "expected commit {expected}, found {other:?} of {}",
                    era.history
                )),
            }
        }
    }
}
