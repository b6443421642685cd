//! The functions, operators and aggregates, by topic. [`crate::function`] explains the signatures.
//!
//! In the bodies, `c` is the context and `a` holds the arguments.

pub(crate) mod aggregate;
mod arrays;
pub(crate) mod binary;
pub(crate) mod datetime;
mod degrees;
pub(crate) mod extensions;
mod floats;
mod formatting;
pub(crate) mod hashes;
mod integers;
pub(crate) mod json_access;
pub(crate) mod json_build;
mod json_records;
pub(crate) mod mysql;
mod numerics;
mod patterns;
mod random;
mod series;
mod stored_form;
pub(crate) mod strings;
#[cfg(test)]
mod tests;
mod unicode;
pub(crate) mod user_types;
mod variadic;

use std::sync::LazyLock;

use crate::function::{Function, is_symbol};
use crate::types::custom::CustomType;

/// Sorted by name.
static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let topics = [
        aggregate::basic::FUNCTIONS,
        aggregate::collect::FUNCTIONS,
        aggregate::ordered::FUNCTIONS,
        aggregate::statistics::FUNCTIONS,
        arrays::FUNCTIONS,
        binary::FUNCTIONS,
        datetime::OPERATORS,
        datetime::FUNCTIONS,
        degrees::FUNCTIONS,
        extensions::btree_gist::FUNCTIONS,
        extensions::citext::FUNCTIONS,
        extensions::pgcrypto::FUNCTIONS,
        extensions::unaccent::FUNCTIONS,
        extensions::uuid_ossp::FUNCTIONS,
        floats::FUNCTIONS,
        formatting::FUNCTIONS,
        hashes::FUNCTIONS,
        integers::FUNCTIONS,
        json_access::FUNCTIONS,
        json_build::FUNCTIONS,
        json_records::FUNCTIONS,
        numerics::FUNCTIONS,
        patterns::FUNCTIONS,
        random::FUNCTIONS,
        series::FUNCTIONS,
        stored_form::FUNCTIONS,
        strings::FUNCTIONS,
        user_types::FUNCTIONS,
        unicode::FUNCTIONS,
        variadic::FUNCTIONS,
    ];
    let mut functions = Vec::new();
    let of_types = CustomType::all().map(|of| of.functions);
    for declaration in topics.into_iter().chain(of_types).flatten() {
        declaration.expand(&mut functions);
    }
    functions.sort_by_key(|function| function.name);
    functions
});

/// All built-in functions, operators and aggregates.
pub fn built_in_functions() -> &'static [Function] {
    &FUNCTIONS
}

/// The built-in functions with a name.
pub fn overloads(name: &str) -> &'static [Function] {
    let rest = &FUNCTIONS[FUNCTIONS.partition_point(|function| function.name < name)..];
    &rest[..rest.partition_point(|function| function.name == name)]
}

impl Function {
    /// The function whose privileges count: this one, or the one that implements this operator, if that has a name.
    pub fn callable(&'static self) -> Option<&'static Function> {
        if !is_symbol(self.name) {
            return Some(self);
        }
        let mut all = overloads(self.callable_name?).iter();
        all.find(|of| of.parameter_text == self.parameter_text)
    }
}

/// Whether PostgreSQL has a function or an operator of this name, which is missing here.
pub(crate) fn is_unsupported(name: &str) -> bool {
    const NAMES: &str = "*< *<= *> *>= armor cash_words dearmor decrypt decrypt_iv encrypt encrypt_iv \
        pg_current_snapshot pg_get_object_address pg_identify_object_as_address pg_last_committed_xact \
        pg_visible_in_snapshot to_ascii";
    const PREFIXES: &str = "json_to_ jsonb_to_ lo_ pg_snapshot_ pg_xact_ pgp_ txid_";
    // These work on PostgreSQL's own files, WAL, replication and kinds of index, or on XML.
    const FAMILIES: &str = "brin_ cursor_to_xml database_to_xml loread lowrite pg_backup_ \
        pg_collation_actual_version pg_control_ pg_copy_ pg_create_ pg_database_collation_actual_version \
        pg_drop_replication_slot pg_event_trigger_ pg_extension_config_dump pg_extension_update_paths \
        pg_get_catalog_foreign_keys pg_get_multixact_members pg_get_wal_resource_managers \
        pg_import_system_collations pg_log_backend_memory_contexts pg_logical_ pg_ls_ pg_mcv_list_items pg_promote \
        pg_read_ pg_relation_filepath pg_reload_conf pg_replication_ pg_rotate_logfile pg_settings_get_flags \
        pg_stat_file pg_stat_reset_replication_slot pg_stat_reset_shared pg_stat_reset_single_function_counters \
        pg_stat_reset_slru pg_stat_reset_subscription_stats pg_switch_wal pg_wal_replay_ pg_walfile_name \
        query_to_xml schema_to_xml table_to_xml xml xpath";
    let mut prefixes = PREFIXES.split(' ').chain(FAMILIES.split(' '));
    NAMES.split(' ').any(|known| known == name) || prefixes.any(|prefix| name.starts_with(prefix))
}
