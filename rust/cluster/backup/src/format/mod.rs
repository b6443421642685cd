//! The stored formats of a backup. Nothing here does I/O.

pub(crate) mod manifest;
pub(crate) mod pack;
