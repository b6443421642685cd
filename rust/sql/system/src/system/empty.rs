//! The relations of `pg_catalog` for the kinds of objects that no statement can create. Clients read and join them.

use super::directory::FIRST_VIEW;
use super::rows::{Declaration, empty};

const FIRST: u32 = FIRST_VIEW + 500;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(3466, "pg_event_trigger",
        "oid:oid evtname:name evtevent:name evtowner:oid evtfoid:oid evtenabled:\"char\" evttags:text[]"),
    empty(2328, "pg_foreign_data_wrapper",
        "oid:oid fdwname:name fdwowner:oid fdwhandler:oid fdwvalidator:oid fdwacl:text[] fdwoptions:text[]"),
    empty(1417, "pg_foreign_server",
        "oid:oid srvname:name srvowner:oid srvfdw:oid srvtype:text srvversion:text srvacl:text[] srvoptions:text[]"),
    empty(3118, "pg_foreign_table", "ftrelid:oid ftserver:oid ftoptions:text[]"),
    empty(2613, "pg_largeobject", "loid:oid pageno:int4 data:bytea"),
    empty(2995, "pg_largeobject_metadata", "oid:oid lomowner:oid lomacl:text[]"),
    empty(6243, "pg_parameter_acl", "oid:oid parname:text paracl:text[]"),
    empty(3596, "pg_seclabel", "objoid:oid classoid:oid objsubid:int4 provider:text label:text"),
    empty(3576, "pg_transform", "oid:oid trftype:oid trflang:oid trffromsql:regproc trftosql:regproc"),
    empty(1418, "pg_user_mapping", "oid:oid umuser:oid umserver:oid umoptions:text[]"),
    empty(FIRST + 3, "pg_rules", "schemaname:name tablename:name rulename:name definition:text"),
    empty(FIRST + 4, "pg_seclabels",
        "objoid:oid classoid:oid objsubid:int4 objtype:text objnamespace:oid objname:text provider:text label:text"),
    empty(FIRST + 5, "pg_user_mappings", "umid:oid srvid:oid srvname:name umuser:oid usename:name umoptions:text[]"),
];
