//! Opens, creates and recovers a cluster. The resulting volume has every acknowledged commit [11][13].

mod absent;
pub(crate) mod clone_links;
pub(crate) mod create;
mod delivery;
pub(crate) mod key_check;
mod loss;
pub(crate) mod open;
pub(crate) mod recover;
pub(crate) mod remote;
mod survey;
mod wals;
