//! Limits on mappings, as `ulimit -v` and `ulimit -d` set them. They count pages that are never touched, too.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// What a large mapping leaves for the stacks of new threads.
const SPARE_BYTES: usize = 64 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The lower of the two limits, as it was at the first call.
pub fn limit() -> Option<usize> {
    static LIMIT: LazyLock<Option<usize>> = LazyLock::new(|| {
        let limits = [libc::RLIMIT_AS, libc::RLIMIT_DATA].map(|resource| {
            let mut limit = libc::rlimit {
                rlim_cur: libc::RLIM_INFINITY,
                rlim_max: libc::RLIM_INFINITY,
            };
            // SAFETY: it writes only to `limit`.
            unsafe { libc::getrlimit(resource, &raw mut limit) };
            limit.rlim_cur
        });
        let least = limits[0].min(limits[1]);
        (least != libc::RLIM_INFINITY).then(|| usize::try_from(least).unwrap_or(usize::MAX))
    });
    *LIMIT
}

/// Under a limit, keeps the C library from mapping 64 MiB for each thread that it allocates for.
pub fn economize() {
    #[cfg(target_env = "gnu")]
    if limit().is_some() {
        // SAFETY: the option may be set at any time.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) };
    }
}

/// The process whose thread has the turn, or zero. So the child of a fork does not wait for a thread of its parent.
static TURN_TAKEN_IN: AtomicU32 = AtomicU32::new(0);
static MAPPINGS: AtomicUsize = AtomicUsize::new(0);

/// A large mapping that others can wait for. Drop it once the mapping is gone.
pub struct Mapping(());

impl Drop for Mapping {
    fn drop(&mut self) {
        MAPPINGS.fetch_sub(1, Ordering::Release);
    }
}

/// The turn to make a large mapping. Drop it once the mapping exists.
pub struct Turn(());

impl Turn {
    /// Waits until so many bytes can be mapped, or until no other mapping is left that could make room.
    /// `None` if there is no limit, or if the wait was in vain.
    pub fn for_mapping(bytes: usize) -> Option<(Turn, Mapping)> {
        limit()?;
        let (began, process) = (Instant::now(), std::process::id());
        while began.elapsed() < WAIT_MAX {
            if TURN_TAKEN_IN.swap(process, Ordering::Acquire) != process {
                let turn = Turn(());
                if MAPPINGS.load(Ordering::Acquire) == 0 || can_map(bytes + SPARE_BYTES) {
                    MAPPINGS.fetch_add(1, Ordering::Relaxed);
                    return Some((turn, Mapping(())));
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        TURN_TAKEN_IN.store(0, Ordering::Release);
    }
}

fn can_map(bytes: usize) -> bool {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
    // SAFETY: the mapping is new, and nothing uses it before it is removed.
    unsafe {
        let address = libc::mmap(std::ptr::null_mut(), bytes, access, flags, -1, 0);
        address != libc::MAP_FAILED && libc::munmap(address, bytes) == 0
    }
}
