//! PostgreSQL's OIDs of built-in objects.

pub const PG_TYPE: u32 = 1247;
pub const PG_CLASS: u32 = 1259;
pub const PG_AUTHID: u32 = 1260;
pub const PG_DATABASE: u32 = 1262;
pub const PG_ATTRDEF: u32 = 2604;
pub const PG_CAST: u32 = 2605;
pub const PG_CONSTRAINT: u32 = 2606;
pub const PG_NAMESPACE: u32 = 2615;
pub const PG_OPERATOR: u32 = 2617;
pub const PG_REWRITE: u32 = 2618;

pub const HEAP: u32 = 2;
pub const OWNER: u32 = aurora_sql_catalog::ADMIN;
pub const CATALOG_SCHEMA: u32 = 11;
pub const INTERNAL_LANGUAGE: u32 = 12;
pub const BTREE: u32 = 403;
pub const DEFAULT_TABLESPACE: u32 = 1663;
pub const GLOBAL_TABLESPACE: u32 = 1664;

/// The OID of an index's method.
pub(super) fn index_method(name: &str) -> u32 {
    aurora_datum::index::Method::named(name).map_or(BTREE, |method| method.oid)
}
pub(super) const PG_TRIGGER: u32 = 2620;
