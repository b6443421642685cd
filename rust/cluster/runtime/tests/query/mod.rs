//! Scans on the storage nodes, and prefetch.

mod prefetch;
mod scan;
