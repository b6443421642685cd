//! What the product's files name of others that are not here: each does the least that a scenario needs.

pub(crate) mod clock {
    /// Only metrics ask for the time of day.
    pub(crate) fn wall_us() -> i64 {
        0
    }
}

pub(crate) mod cpu_yield {
    /// The scenario decides which thread runs.
    pub(crate) fn yield_cpu() {}
}

pub(crate) mod dir_lock {
    /// Its name in a message.
    pub(crate) const LOCK_FILE: &str = "LOCK";

    /// Nobody takes the directory away.
    pub(crate) struct DirectoryLock;

    impl DirectoryLock {
        pub(crate) fn is_held(&self) -> bool {
            true
        }

        pub(crate) fn cover(&self, _nodes: impl Iterator) -> Result<(), crate::error::Error> {
            Ok(())
        }

        pub(crate) fn path(&self) -> &std::path::Path {
            std::path::Path::new(LOCK_FILE)
        }
    }
}

pub(crate) mod set {
    use std::sync::Arc;

    use aurora_engine::Engine;

    use crate::instance::lock_wait::LockWaiters;
    use crate::sync::atomic::{AtomicBool, Ordering};
    use crate::volume::ClusterVolume;
    use crate::world::{Db, StillVolume};

    #[derive(Default)]
    pub(crate) struct Storage {
        closed: AtomicBool,
    }

    impl Storage {
        pub(crate) fn is_closed(&self) -> bool {
            self.closed.load(Ordering::Acquire)
        }
    }

    /// The writer is an engine over a volume that never waits: the scenarios use only its lock table.
    pub(crate) struct Instances {
        pub(crate) db: Db,
        pub(crate) storage: Storage,
        pub(crate) volume: Arc<ClusterVolume>,
        pub(crate) locks: Arc<LockWaiters>,
    }

    impl Instances {
        pub(crate) fn writer(&self) -> &Engine<StillVolume> {
            &self.db.engine
        }
    }
}

pub(crate) mod fetch {
    use aurora_page::{Lsn, Page, PageId};

    use crate::error::Error;
    use crate::sync::atomic::{AtomicU64, Ordering};
    use crate::volume::ClusterVolume;

    /// Storage that has every page, empty.
    #[derive(Default)]
    pub(crate) struct Fetcher {
        pub(crate) reads: AtomicU64,
    }

    impl Fetcher {
        pub(crate) fn page(
            &self,
            _volume: &ClusterVolume,
            page: PageId,
            _at: Lsn,
        ) -> Result<Page, Error> {
            self.reads.fetch_add(1, Ordering::AcqRel);
            Ok(Page::empty(page, crate::world::PAGE_BYTES))
        }
    }
}

pub(crate) mod instance {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use aurora_engine::Prefetch;
    use aurora_page::{Lsn, Page, PageId};

    use crate::error::Error;
    use crate::sync::Mutex;

    /// A cache that keeps every page.
    #[derive(Default)]
    pub(crate) struct Instance {
        pub(crate) id: u64,
        pub(crate) pages: Mutex<BTreeSet<PageId>>,
        pub(crate) prefetch: Mutex<Option<Arc<dyn Prefetch>>>,
    }

    impl Instance {
        pub(crate) fn set_prefetch(&self, prefetch: Arc<dyn Prefetch>) {
            *self.prefetch.lock() = Some(prefetch);
        }

        pub(crate) fn branch(&self) -> u64 {
            0
        }

        pub(crate) fn install_of(
            &self,
            _branch: u64,
            page: PageId,
            _version: Page,
            _at: Lsn,
        ) -> Result<(), Error> {
            self.pages.lock().insert(page);
            Ok(())
        }
    }
}

pub(crate) mod helpers {
    pub(crate) fn start_helper(work: impl FnOnce() + Send + 'static) -> std::io::Result<()> {
        crate::sync::thread::Builder::new().spawn(work).map(drop)
    }
}
