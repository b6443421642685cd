//! Values as MySQL 8 writes, reads and converts them.
//!
//! A `TIME` is an interval that has only microseconds. A `BIGINT UNSIGNED` may be a `numeric` without a fraction.

pub(crate) mod text;
