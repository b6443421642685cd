"""What the suite may expect of the dialect."""

from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements

# What the suite does not assume by itself.
SUPPORTED = """
    array_type autocommit check_constraint_reflection comment_reflection comment_reflection_full_unicode
    constraint_comment_reflection create_or_replace_view create_table_as cross_schema_fk_reflection ctes
    ctes_with_update_delete ctes_with_values date_historic datetime_historic datetime_interval datetime_literals
    datetime_timezone datetime_timezone_historic
    time_timezone default_schema_name_switch delete_from fetch_expression fetch_first
    fetch_no_order_by fetch_offset_with_options fetch_ties fk_constraint_option_reflection_ondelete_noaction
    fk_constraint_option_reflection_ondelete_restrict fk_constraint_option_reflection_onupdate_restrict
    float_or_double_precision_behaves_generically foreign_key_constraint_name_reflection
    foreign_key_constraint_option_reflection_ondelete foreign_key_constraint_option_reflection_onupdate identity_columns
    identity_columns_standard index_ddl_if_exists index_reflects_included_columns indexes_check_column_order
    indexes_with_expressions infinity_floats inline_check_constraint_reflection isolation_level json_type
    percent_schema_names precision_numerics_many_significant_digits precision_numerics_retains_significant_digits
    reflect_indexes_with_expressions reflect_table_options reflect_tables_no_columns reflects_pk_names regexp_match
    regexp_replace schema_create_delete server_defaults skip_autocommit_rollback supports_bitwise_and
    supports_bitwise_not supports_bitwise_or supports_bitwise_shift supports_bitwise_xor supports_distinct_on
    table_ddl_if_exists table_value_constructor timestamp_microseconds tuple_in unicode_ddl
    unique_constraints_reflect_as_index update_from uuid_data_type views window_functions window_range
    window_range_non_numeric window_range_numeric create_temp_table_as has_temp_table temp_table_comment_reflection
    temp_table_names temp_table_reflection temporary_tables temporary_views
    computed_columns computed_columns_default_persisted computed_columns_reflect_persisted computed_columns_stored
    column_collation_reflection materialized_views
""".split()

EXCLUDED = {
    "a constant default is stored as its value, so 3 + 5 is reflected as 8": "expression_server_defaults",
    "a foreign key cannot have a column twice": "repeated_column_foreign_keys repeated_remote_col_foreign_keys",
    "PostgreSQL does not have it either": """
        dbapi_lastrowid fetch_percent foreign_keys_reflect_as_index json_deserializer_binary
        legacy_unconditional_json_extract nvarchar_types reflect_indexes_with_ascdesc_as_expression
        unique_index_reflect_as_unique_constraints computed_columns_virtual materialized_views_reflect_pk""",
}


class Requirements(SuiteRequirements):
    def get_order_by_collation(self, config):
        return "POSIX"

    def get_isolation_levels(self, config):
        with config.db.connect() as connection:
            levels = config.db.dialect.get_isolation_level_values(connection.connection)
        return {"default": "READ COMMITTED", "supported": list(levels)}


for _name in SUPPORTED:
    setattr(Requirements, _name, property(lambda _: exclusions.open()))
for _reason, _names in EXCLUDED.items():
    for _name in _names.split():
        setattr(Requirements, _name, property(lambda _, reason=_reason: exclusions.closed(reason)))
