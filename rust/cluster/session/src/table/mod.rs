//! Tables as a session holds them: handles that follow schema changes, and column defaults.

pub(crate) mod defaults;
pub(crate) mod handle;
