//! The cluster, its instances and their administration.

pub(crate) mod backup;
pub(crate) mod budget;
pub(crate) mod faults;
pub(crate) mod handle;
pub(crate) mod history;
pub(crate) mod instance;
pub(crate) mod keys;
pub(crate) mod shared;
mod status;
