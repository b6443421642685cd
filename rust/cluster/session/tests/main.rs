//! The tests of the session layer as one program. They drive an in-memory cluster without Python.

mod common;
mod ddl;
mod queries;
mod retries;
mod statements;
mod transactions;
