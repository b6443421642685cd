//! Placement of nodes on devices, log-only copies and storage faults.

mod devices;
mod file_systems;
mod injected_faults;
mod log_only_copies;
mod many_nodes;
mod removed_files;
