//! How the catalog learns which functions a stored text calls. Only the binder can choose among overloads, and it is in a
//! higher crate, so a plan that reads the catalog brings a [`CallFinder`] with it.

use std::sync::Arc;

use aurora_datum::{Function, Result, Type};
use aurora_engine::Table;

use super::Catalog;
use super::names::SearchPath;
use super::objects::{Object, View};

/// Something that calls functions. The text of a check has the names that the search path needs.
pub enum Caller<'a> {
    View(&'a Arc<Object>, &'a View),
    TableCheck(&'a Table, String),
    /// With the type of `VALUE`.
    DomainCheck(Type, String),
}

/// Functions and operators, each with the number of its arguments.
pub type Calls = Vec<(&'static Function, usize)>;

pub type CallFinder = fn(&dyn Catalog, &SearchPath, &Caller<'_>) -> Result<Calls>;
