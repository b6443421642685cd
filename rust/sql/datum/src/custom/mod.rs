//! The types that are one file each, with their text, binary form, order, casts and functions.
//!
//! A file describes its type with a [`CustomType`](crate::CustomType) and its values with
//! [`CustomValue`](crate::CustomValue). Arrays, columns, indexes, spill files and the catalog need nothing more.

mod bits;
pub(crate) mod citext;
pub(crate) mod extent;
pub(crate) mod formula;
pub(crate) mod hstore;
mod jsonpath;
mod lsn;
pub(crate) mod ltree;
mod mac;
mod money;
pub(crate) mod network;
pub(crate) mod query_int;
mod range;
mod refcursor;
mod system;
mod timetz;
mod vector;
mod xid8;

pub use crate::tid::{Tid, TidAliases};
pub use bits::{BIT, VARBIT};
pub use jsonpath::JSONPATH;
pub use lsn::{LogPosition, lsn_text, parse_lsn};
pub use network::{CIDR, INET};
pub use range::{RANGES, RangeFamily};
pub use refcursor::REFCURSOR;
pub use system::{TID, XID, Xid, has_tid_alias};
pub use timetz::TIMETZ;
pub use vector::{Embedding, HALFVEC, SPARSEVEC, VECTOR};
pub use xid8::FullXid;

use crate::types::Type;

pub(crate) static TYPES: &[Type] = &[
    BIT.ty(),
    CIDR.ty(),
    citext::CITEXT.ty(),
    hstore::HSTORE.ty(),
    INET.ty(),
    JSONPATH.ty(),
    lsn::PG_LSN.ty(),
    ltree::LTREE.ty(),
    ltree::patterns::LQUERY.ty(),
    ltree::patterns::LTXTQUERY.ty(),
    mac::MACADDR.ty(),
    mac::MACADDR8.ty(),
    money::MONEY.ty(),
    query_int::QUERY_INT.ty(),
    RANGES[0].range.ty(),
    RANGES[0].multirange.ty(),
    RANGES[1].range.ty(),
    RANGES[1].multirange.ty(),
    RANGES[2].range.ty(),
    RANGES[2].multirange.ty(),
    RANGES[3].range.ty(),
    RANGES[3].multirange.ty(),
    RANGES[4].range.ty(),
    RANGES[4].multirange.ty(),
    RANGES[5].range.ty(),
    RANGES[5].multirange.ty(),
    REFCURSOR.ty(),
    TID.ty(),
    TIMETZ.ty(),
    crate::text_search::TSQUERY.ty(),
    crate::text_search::TSVECTOR.ty(),
    VARBIT.ty(),
    VECTOR.ty(),
    HALFVEC.ty(),
    SPARSEVEC.ty(),
    XID.ty(),
    xid8::XID8.ty(),
];
