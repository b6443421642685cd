//! Full and lazy restores from a backup.

mod concurrent_gc;
mod full;
mod lazy;
mod lazy_random;
