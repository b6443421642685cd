//! PostgreSQL's OIDs of built-in objects.

use aurora_datum::Datum;

pub const PG_TYPE: u32 = 1247;
pub const PG_CLASS: u32 = 1259;
pub const PG_AUTHID: u32 = 1260;
pub const PG_DATABASE: u32 = 1262;
pub const PG_ATTRDEF: u32 = 2604;
pub const PG_CONSTRAINT: u32 = 2606;
pub const PG_NAMESPACE: u32 = 2615;
pub const PG_REWRITE: u32 = 2618;

pub const HEAP: u32 = 2;
pub const OWNER: u32 = crate::catalog::ADMIN;
pub const CATALOG_SCHEMA: u32 = 11;
pub const INTERNAL_LANGUAGE: u32 = 12;
pub const BTREE: u32 = 403;
pub const DEFAULT_TABLESPACE: u32 = 1663;

/// The functions by which drivers tell kinds of types apart, and those of the access methods. SQL cannot call them.
pub const HANDLERS: [(u32, &str); 10] = [
    (3, "heap_tableam_handler"),
    (330, "bthandler"),
    (750, "array_in"),
    (751, "array_out"),
    (2400, "array_recv"),
    (2401, "array_send"),
    (3506, "enum_in"),
    (3507, "enum_out"),
    (3532, "enum_recv"),
    (3533, "enum_send"),
];

/// One of [`HANDLERS`] as a `regproc`. Any other name gives the value that stands for no function.
pub fn handler(name: &str) -> Datum {
    let (oid, name) = HANDLERS
        .into_iter()
        .find(|of| of.1 == name)
        .unwrap_or((0, "-"));
    Datum::label(oid.into(), name.to_owned())
}
