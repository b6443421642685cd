//! The views of `information_schema` other than those about tables, columns and constraints.
//!
//! | module | contents |
//! |---|---|
//! | `calls` | the functions that views and checks call |
//! | `empty` | the views without rows |
//! | `limits` | the choices and limits of the implementation |
//! | `privileges` | roles and grants |
//! | `routines` | functions and their parameters |
//! | `triggers` | triggers, also for `pg_trigger` |
//! | `usage` | which object uses which, character sets and collations |
//! | `viewer` | which rows the current user sees |

mod calls;
mod empty;
mod limits;
mod privileges;
mod routines;
pub(super) mod text_search;
pub(super) mod triggers;
mod usage;
mod viewer;

pub use calls::call_rows;
pub use routines::{defined_routine_rows, routine_rows};
pub(super) use viewer::Viewer;

use super::rows::Declaration;

pub(super) const RELATIONS: [&[Declaration]; 7] = [
    calls::RELATIONS,
    privileges::RELATIONS,
    routines::RELATIONS,
    triggers::RELATIONS,
    usage::RELATIONS,
    limits::RELATIONS,
    empty::RELATIONS,
];
