//! Chooses what each scan reads.
//!
//! | module | contents |
//! |---|---|
//! | `facts`, `implied`, `bounds` | what the conditions say about each column, in the terms of a key |
//! | `paths`, `partial` | the trees that can serve the scan, and their ranges |
//! | `access`, `intersection`, `forced` | the choice among them |
//! | `nearest` | scans in the order of a distance between vectors |

pub(super) mod access;
pub(super) mod bounds;
pub(super) mod facts;
mod forced;
pub(super) mod implied;
pub(super) mod intersection;
pub(super) mod nearest;
pub(super) mod partial;
pub(super) mod paths;
