//! `pg_conversion`: each supported encoding converts to UTF-8 and back. No function of `pg_proc` does that.

use aurora_datum::Encoding;

use super::handlers::handler;
use super::oids::{CATALOG_SCHEMA, OWNER};
use super::rows::{Declaration, Rows, relation, row};

const FIRST_OID: u32 = 4402;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(2607, "pg_conversion",
        "oid:oid conname:name connamespace:oid conowner:oid conforencoding:int4 contoencoding:int4 conproc:regproc \
         condefault:bool",
        |_| conversions()),
];

#[rustfmt::skip]
fn conversions() -> Rows {
    let pairs = Encoding::converted().flat_map(|of| [(of, Encoding::UTF8), (Encoding::UTF8, of)]);
    (FIRST_OID..).zip(pairs).map(|(oid, (from, to))| {
        let name = format!("{}_to_{}", from.standard_name(), to.standard_name());
        row![oid, name, CATALOG_SCHEMA, OWNER, from.number(), to.number(), handler(""), true]
    }).collect()
}
