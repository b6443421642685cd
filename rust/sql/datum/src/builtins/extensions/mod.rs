//! The functions of the extensions. Those of `hstore`, `ltree` and `vector` are with their types.

pub(super) mod btree_gist;
pub(super) mod citext;
mod crypt;
pub(super) mod fuzzystrmatch;
pub(crate) mod intarray;
pub(super) mod pgcrypto;
pub(super) mod tablefunc;
pub(crate) mod unaccent;
pub(super) mod uuid_ossp;
