//! Scans: what is made ahead comes in its order, and what is kept is what the page is.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::PgId;
use aurora_shuttle::harness::Scenario;
use aurora_shuttle::sync::one_in;
use aurora_store::Scanned;

use crate::scan_cache::ScanCache;
use crate::scan_cache::extent::{ScanPoint, UsedPages};
use crate::sync::atomic::{AtomicU64, Ordering};
use crate::sync::{Mutex, thread};
use crate::util::pipeline::Parts;
use crate::volume::ClusterVolume;
use crate::world::{Commits, body, never, together, volume};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "parts that helpers make ahead",
        run: made_ahead,
        mistakes: &[
            "a part is known by its place",
            "a helper ends without a word",
        ],
    },
    Scenario {
        name: "scans keep pages that change",
        run: scan_and_change,
        mistakes: &["what was read is good up to now"],
    },
];

const PARTS: u64 = 6;

/// The reader gets each part once and in order. It may go at any time: then nobody works for it any more.
fn made_ahead() {
    let (begun, ended) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let parts = {
        let (begun, ended) = (begun.clone(), ended.clone());
        Parts::new(move |part: u64, _| {
            begun.fetch_add(1, Ordering::AcqRel);
            thread::yield_now();
            ended.fetch_add(1, Ordering::AcqRel);
            part
        })
    };
    let mut put = 0;
    for wanted in 0..PARTS {
        while put < PARTS && parts.pending() < 4 {
            parts.push(put);
            put += 1;
        }
        parts.help(2);
        let made = parts.next(&never).expect("nobody interrupts");
        assert_eq!(made, Some(wanted));
        if one_in(8) {
            break;
        }
    }
    drop(parts);
    let begun_before = begun.load(Ordering::Acquire);
    assert_eq!(
        ended.load(Ordering::Acquire),
        begun_before,
        "a helper is at work still"
    );
    assert!(begun_before <= put, "a part was made twice");
}

/// Two pages of one extent, and their changes.
struct Changes {
    volume: Arc<ClusterVolume>,
    commits: Commits,
    cache: ScanCache,
    made: Mutex<Vec<(PageId, Lsn)>>,
}

const FIRST: PageId = PageId(4);

impl Changes {
    fn commit(&self, page: PageId) {
        let lsn = {
            let mut made = self.made.lock();
            let lsn = self.commits.number(&self.volume, page.0);
            made.push((page, lsn));
            lsn
        };
        self.volume
            .wait_to_acknowledge(lsn, &never)
            .expect("nothing fails");
    }

    fn read(&self, page: PageId, point: &ScanPoint<'_>) -> Scanned {
        let able = self.volume.readable(PgId(0), point.at);
        let nodes = self.volume.nodes();
        let node = nodes.iter().find(|node| able.contains(node.id()));
        let read =
            |node: &Arc<crate::node::Node>| node.store.scan_page(page, point.at, point.history);
        Scanned::Page(
            page,
            node.map(read)
                .expect("a node has it")
                .expect("it can be read"),
        )
    }

    /// Reads both pages as a scan does, and compares them with what was committed.
    fn scan(&self, at: Lsn) {
        let history = self.volume.history();
        let point = ScanPoint {
            volume: &*self.volume,
            history: &history,
            at,
            scan: self.cache.begin(1 << 20),
            job: None,
        };
        let used = UsedPages {
            extent: 0,
            first: FIRST,
            bits: 0b11,
        };
        let kept = self.cache.get(0, point.scan);
        let extent = match &kept {
            Some(kept) if kept.serves(used, &point) => kept.clone(),
            _ => {
                let read = |missing: &[PageId], _| {
                    Ok(missing.iter().map(|id| self.read(*id, &point)).collect())
                };
                let renewed = self.cache.renew(used, kept.as_ref(), &point, read);
                renewed.expect("both can be read")
            }
        };
        let made = self.made.lock();
        for cached in &extent.pages {
            let of_page = made
                .iter()
                .filter(|(page, lsn)| *page == cached.id && *lsn <= at);
            let newest = of_page.map(|(_, lsn)| *lsn).max().unwrap_or(Lsn::NONE);
            assert_eq!(cached.page.lsn(), newest, "{} at {at}", cached.id);
        }
    }
}

/// Whatever scans keep for each other, each sees the pages as of its own read point.
fn scan_and_change() {
    let changes = Arc::new(Changes {
        volume: volume(1),
        commits: Commits::default(),
        cache: ScanCache::default(),
        made: Mutex::default(),
    });
    let writer = |pages: [PageId; 2]| {
        body(&changes, move |changes| {
            pages.into_iter().for_each(|page| changes.commit(page))
        })
    };
    let reader = || {
        body(&changes, move |changes| {
            let before = changes.volume.vdl();
            for _ in 0..2 {
                changes.scan(changes.volume.vdl());
            }
            changes.scan(before);
        })
    };
    let second = PageId(FIRST.0 + 1);
    together(vec![
        writer([FIRST, second]),
        writer([second, FIRST]),
        reader(),
        reader(),
    ]);
    changes.scan(changes.volume.vdl());
}
