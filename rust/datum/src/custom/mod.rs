//! The types that are one file each, with their text, binary form, order, casts and functions.
//!
//! A file describes its type with a [`CustomType`](crate::CustomType) and its values with
//! [`CustomValue`](crate::CustomValue). Arrays, columns, indexes, spill files and the catalog need nothing more.

mod bits;
pub(crate) mod citext;
mod hstore;
mod jsonpath;
mod lsn;
mod mac;
mod money;
mod network;
mod system;

pub use bits::{BIT, VARBIT};
pub use lsn::LogPosition;
pub use network::{CIDR, INET};
pub use system::{TID, Tid, XID, Xid};

use crate::types::Type;

pub(crate) static TYPES: &[Type] = &[
    BIT.ty(),
    CIDR.ty(),
    citext::CITEXT.ty(),
    hstore::HSTORE.ty(),
    INET.ty(),
    jsonpath::JSONPATH.ty(),
    lsn::PG_LSN.ty(),
    mac::MACADDR.ty(),
    mac::MACADDR8.ty(),
    money::MONEY.ty(),
    TID.ty(),
    VARBIT.ty(),
    XID.ty(),
];
