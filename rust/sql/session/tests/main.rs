//! The tests of the binder and the planner as one program. They look at plans for the tables of an in-memory cluster.

mod binder;
mod planner;
mod shop;
