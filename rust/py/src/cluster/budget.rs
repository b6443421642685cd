//! Derives the memory budget of the process from the options of its open clusters.

use aurora_memory::address_space;
use aurora_runtime::{OpenOptions, available_memory, long_term_available_memory};
use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::exceptions::invalid_option;

/// An idle cluster and its logs need a good part of this.
const BUDGET_BYTES_MIN: u64 = 64 << 20;
/// The budget where the system does not say how much memory it has.
const UNKNOWN_MACHINE_BYTES: u64 = 1 << 30;

/// What one cluster asks for.
#[derive(Clone, Copy, PartialEq)]
enum Wish {
    Given(u64),
    Default(u64),
}

/// It is locked only with the GIL, so a fork never finds it locked.
static WISHES: Mutex<Vec<Wish>> = Mutex::new(Vec::new());

/// A cluster's say in the budget, which lasts until it is dropped.
pub struct Budget(Wish);

impl Budget {
    /// Sets the budget, and sizes the buffer pool within it unless `cache_bytes` is given.
    pub fn apply(
        py: Python<'_>,
        options: &mut OpenOptions,
        memory_bytes: Option<u64>,
        cache_bytes: Option<u64>,
    ) -> PyResult<Budget> {
        let caches = cache_bytes
            .unwrap_or(0)
            .saturating_add(options.scan_cache_bytes.unwrap_or(0));
        let least = caches.saturating_mul(2).max(BUDGET_BYTES_MIN);
        let wish = match memory_bytes {
            Some(bytes) if bytes < least => {
                let expected =
                    format!("at least {least} (64 MiB, and twice the size of the caches)");
                return Err(invalid_option(py, "memory_bytes", &expected, bytes));
            }
            Some(bytes) => Wish::Given(bytes),
            None => Wish::Default(default_memory_bytes().max(least)),
        };
        address_space::economize();
        let mut wishes = WISHES.lock();
        wishes.push(wish);
        let given = enforce(&wishes);
        match cache_bytes {
            Some(bytes) => options.cache_bytes = bytes,
            None => {
                // The logs and the buffers of the storage nodes take as much again as the process itself.
                let fixed = 2 * aurora_memory::PROCESS_BYTES as u64;
                // A pool never shrinks, so it must not count on what other clusters of the process hold.
                let unused =
                    budget_for(available_memory()).saturating_sub(aurora_memory::used() as u64);
                options.fit_cache_to(Some(given.unwrap_or(unused).saturating_sub(fixed)));
            }
        }
        Ok(Budget(wish))
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        let mut wishes = WISHES.lock();
        if let Some(own) = wishes.iter().position(|wish| *wish == self.0) {
            wishes.remove(own);
        }
        enforce(&wishes);
    }
}

/// The least budget that was given applies, and is returned. Without one, the largest default applies.
fn enforce(wishes: &[Wish]) -> Option<u64> {
    let (mut given, mut default) = (None::<u64>, None);
    for wish in wishes {
        match *wish {
            Wish::Given(bytes) => given = Some(given.map_or(bytes, |least| least.min(bytes))),
            Wish::Default(bytes) => default = default.max(Some(bytes)),
        }
    }
    let limit = given.or(default).and_then(|bytes| bytes.try_into().ok());
    aurora_memory::set_limit(limit.unwrap_or(usize::MAX));
    given
}

/// The memory that the engine has and can still get, within the limits of the process's cgroups and address space.
#[pyfunction]
pub fn default_memory_bytes() -> u64 {
    budget_for(long_term_available_memory())
}

fn budget_for(available: Option<u64>) -> u64 {
    let available = available.unwrap_or(UNKNOWN_MACHINE_BYTES);
    // Stacks and libraries take much address space and little memory.
    let mappable = address_space::limit().map_or(u64::MAX, |bytes| bytes as u64 / 2);
    (available + aurora_memory::used() as u64)
        .min(mappable)
        .max(BUDGET_BYTES_MIN)
}
