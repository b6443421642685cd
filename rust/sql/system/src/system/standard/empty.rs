//! The views of `information_schema` for the kinds of objects that no statement can create, and the lists of conformance
//! to the standard, which is not claimed.

use crate::system::directory::FIRST_VIEW;
use crate::system::rows::{Declaration, empty};

const FIRST: u32 = FIRST_VIEW + 1500;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(FIRST, "_pg_foreign_data_wrappers",
        "oid:oid fdwowner:oid fdwoptions:text[] foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name \
         authorization_identifier:name foreign_data_wrapper_language:varchar"),
    empty(FIRST + 1, "_pg_foreign_servers",
        "oid:oid srvoptions:text[] foreign_server_catalog:name foreign_server_name:name \
         foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name foreign_server_type:varchar \
         foreign_server_version:varchar authorization_identifier:name"),
    empty(FIRST + 2, "_pg_foreign_table_columns",
        "nspname:name relname:name attname:name attfdwoptions:text[]"),
    empty(FIRST + 3, "_pg_foreign_tables",
        "foreign_table_catalog:name foreign_table_schema:name foreign_table_name:name ftoptions:text[] \
         foreign_server_catalog:name foreign_server_name:name authorization_identifier:name"),
    empty(FIRST + 4, "_pg_user_mappings",
        "oid:oid umoptions:text[] umuser:oid authorization_identifier:name foreign_server_catalog:name \
         foreign_server_name:name srvowner:name"),
    empty(FIRST + 6, "column_options",
        "table_catalog:name table_schema:name table_name:name column_name:name option_name:name option_value:varchar"),
    empty(FIRST + 7, "foreign_data_wrapper_options",
        "foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name option_name:name option_value:varchar"),
    empty(FIRST + 8, "foreign_data_wrappers",
        "foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name authorization_identifier:name \
         library_name:varchar foreign_data_wrapper_language:varchar"),
    empty(FIRST + 9, "foreign_server_options",
        "foreign_server_catalog:name foreign_server_name:name option_name:name option_value:varchar"),
    empty(FIRST + 10, "foreign_servers",
        "foreign_server_catalog:name foreign_server_name:name foreign_data_wrapper_catalog:name \
         foreign_data_wrapper_name:name foreign_server_type:varchar foreign_server_version:varchar \
         authorization_identifier:name"),
    empty(FIRST + 11, "foreign_table_options",
        "foreign_table_catalog:name foreign_table_schema:name foreign_table_name:name option_name:name \
         option_value:varchar"),
    empty(FIRST + 12, "foreign_tables",
        "foreign_table_catalog:name foreign_table_schema:name foreign_table_name:name foreign_server_catalog:name \
         foreign_server_name:name"),
    empty(FIRST + 13, "routine_column_usage",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name table_catalog:name table_schema:name table_name:name column_name:name"),
    empty(FIRST + 14, "routine_routine_usage",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name"),
    empty(FIRST + 15, "routine_sequence_usage",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name sequence_catalog:name sequence_schema:name sequence_name:name"),
    empty(FIRST + 16, "routine_table_usage",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name table_catalog:name table_schema:name table_name:name"),
    empty(FIRST + 17, "sql_features",
        "feature_id:varchar feature_name:varchar sub_feature_id:varchar sub_feature_name:varchar is_supported:varchar \
         is_verified_by:varchar comments:varchar"),
    empty(FIRST + 19, "sql_parts",
        "feature_id:varchar feature_name:varchar is_supported:varchar is_verified_by:varchar comments:varchar"),
    empty(FIRST + 21, "transforms",
        "udt_catalog:name udt_schema:name udt_name:name specific_catalog:name specific_schema:name specific_name:name \
         group_name:name transform_type:varchar"),
    empty(FIRST + 24, "user_mapping_options",
        "authorization_identifier:name foreign_server_catalog:name foreign_server_name:name option_name:name \
         option_value:varchar"),
    empty(FIRST + 25, "user_mappings",
        "authorization_identifier:name foreign_server_catalog:name foreign_server_name:name"),
];
