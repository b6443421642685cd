//! The functions of the extensions. Those of `hstore` are with its type.

pub(super) mod btree_gist;
pub(super) mod citext;
mod crypt;
pub(super) mod pgcrypto;
pub(crate) mod unaccent;
pub(super) mod uuid_ossp;
