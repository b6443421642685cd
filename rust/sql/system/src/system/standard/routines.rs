//! Functions and their parameters. The executor has the list of functions, so it calls [`routine_rows`].

use aurora_datum::{Datum, Declared, Volatility};
use aurora_sql_catalog::{Language, PG_CATALOG, RoutineKind};
use aurora_sql_syntax::{Privileges, Securable};

use super::privileges::{granted, open_to_all};
use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::handlers::Described;
use crate::system::information_schema::yes;
use crate::system::oids::OWNER;
use crate::system::procedures::{Defined, Procedure};
use crate::system::rows::{Declaration, Rows, empty, row};

const FIRST: u32 = FIRST_VIEW + 1420;

const ON_ROUTINES: &str = "grantor:name grantee:name specific_catalog:name specific_schema:name specific_name:name routine_catalog:name \
     routine_schema:name routine_name:name privilege_type:varchar is_grantable:varchar";

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(FIRST, "routines",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name routine_type:varchar module_catalog:name module_schema:name module_name:name \
         udt_catalog:name udt_schema:name udt_name:name data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 type_udt_catalog:name type_udt_schema:name type_udt_name:name scope_catalog:name \
         scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name routine_body:varchar \
         routine_definition:varchar external_name:varchar external_language:varchar parameter_style:varchar \
         is_deterministic:varchar sql_data_access:varchar is_null_call:varchar sql_path:varchar \
         schema_level_routine:varchar max_dynamic_result_sets:int4 is_user_defined_cast:varchar \
         is_implicitly_invocable:varchar security_type:varchar to_sql_specific_catalog:name to_sql_specific_schema:name \
         to_sql_specific_name:name as_locator:varchar created:timestamptz last_altered:timestamptz \
         new_savepoint_level:varchar is_udt_dependent:varchar result_cast_from_data_type:varchar \
         result_cast_as_locator:varchar result_cast_char_max_length:int4 result_cast_char_octet_length:int4 \
         result_cast_char_set_catalog:name result_cast_char_set_schema:name result_cast_char_set_name:name \
         result_cast_collation_catalog:name result_cast_collation_schema:name result_cast_collation_name:name \
         result_cast_numeric_precision:int4 result_cast_numeric_precision_radix:int4 result_cast_numeric_scale:int4 \
         result_cast_datetime_precision:int4 result_cast_interval_type:varchar result_cast_interval_precision:int4 \
         result_cast_type_udt_catalog:name result_cast_type_udt_schema:name result_cast_type_udt_name:name \
         result_cast_scope_catalog:name result_cast_scope_schema:name result_cast_scope_name:name \
         result_cast_maximum_cardinality:int4 result_cast_dtd_identifier:name",
    ).filling("specific_catalog specific_schema specific_name data_type type_udt_catalog type_udt_schema type_udt_name \
        routine_catalog routine_schema routine_name routine_type dtd_identifier routine_body routine_definition external_language \
        parameter_style is_deterministic sql_data_access is_null_call schema_level_routine max_dynamic_result_sets security_type \
        as_locator is_udt_dependent"),
    empty(FIRST + 1, "parameters",
        "specific_catalog:name specific_schema:name specific_name:name ordinal_position:int4 parameter_mode:varchar \
         is_result:varchar as_locator:varchar parameter_name:name data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 udt_catalog:name udt_schema:name udt_name:name scope_catalog:name scope_schema:name \
         scope_name:name maximum_cardinality:int4 dtd_identifier:name parameter_default:varchar",
    ).filling("specific_catalog specific_schema specific_name data_type udt_catalog udt_schema udt_name ordinal_position \
        parameter_mode is_result as_locator dtd_identifier parameter_name parameter_default"),
    empty(FIRST + 2, "routine_privileges", ON_ROUTINES).live(),
    empty(FIRST + 3, "role_routine_grants", ON_ROUTINES).live(),
];

/// The rows about one function in one of these views.
#[rustfmt::skip]
pub fn routine_rows(d: &Directory, view: &str, of: &Procedure) -> Rows {
    let (schema, specific) = (of.schema(d), of.specific_name());
    let typed = |ty: &Described, rest: Vec<Datum>| [row![d.database(), schema, specific], type_columns(d, ty), rest].concat();
    match view {
        "routines" => vec![typed(&of.result, row![
            d.database(), schema, of.name, (!of.is_aggregate()).then_some("FUNCTION"), "0", "EXTERNAL", of.name, "INTERNAL", "GENERAL",
            yes(of.volatility == "i"), "MODIFIES", yes(of.is_strict()), "YES", 0, "INVOKER", "NO", "NO",
        ])],
        "parameters" => (1_usize..).zip(&of.parameters).map(|(number, ty)| typed(ty, row![number, "IN", "NO", "NO", number.to_string(), (), ()])).collect(),
        _ => {
            let grants = open_to_all(d, OWNER, "EXECUTE", view == "routine_privileges");
            grants.iter().map(|one| one.row(d, row![schema, specific, d.database(), schema, of.name])).collect()
        }
    }
}

/// The same for a user's routine. A role sees those that it may call, and the source of its own.
#[rustfmt::skip]
pub fn defined_routine_rows(view: &str, of: Defined<'_>) -> Rows {
    let (Defined { d, object, routine }, role) = (of, of.d.settings.identity.current().oid);
    let (schema, name, specific) = (&object.name.schema, &object.name.name, format!("{}_{}", object.name.name, object.oid));
    let is_owner = d.objects.has_privileges_in(role, object.rights.owner, d.database());
    let is_hidden = !is_owner && object.rights.held(Securable::Function, &d.objects.inherited_in(role, d.database())).is_empty();
    let typed = |ty: Option<Declared>, rest: Vec<Datum>| {
        let columns = match ty {
            Some(Declared::Exact(ty)) if ty.is_row_type() => row![ty.element().map_or("USER-DEFINED", |_| "ARRAY"), d.database(), d.type_name(ty).schema, ty.name()],
            Some(ty) => type_columns(d, &ty.described()),
            None => vec![Datum::Null; 4],
        };
        [row![d.database(), schema, specific], columns, rest].concat()
    };
    let has_result = routine.kind != RoutineKind::Procedure;
    match view {
        "routines" | "parameters" if is_hidden => Rows::new(),
        "routines" => vec![typed(has_result.then_some(routine.result), row![
            d.database(), schema, name, routine.aggregation.is_none().then(|| routine.kind.to_string().to_ascii_uppercase()),
            has_result.then_some("0"), if routine.language == Language::Sql { "SQL" } else { "EXTERNAL" }, is_owner.then(|| of.quoted_body()),
            of.language().1.to_ascii_uppercase(), "GENERAL", yes(routine.volatility == Volatility::Immutable), "MODIFIES",
            has_result.then(|| yes(routine.is_strict)), "YES", 0, if routine.is_security_definer { "DEFINER" } else { "INVOKER" }, "NO", "NO",
        ])],
        "parameters" => (1_usize..).zip(&routine.parameters).map(|(number, own)| typed(Some(own.ty), row![
            number, if !own.mode.is_output() { "IN" } else if own.mode.is_input() { "INOUT" } else { "OUT" }, "NO", "NO", number.to_string(),
            Some(&own.name).filter(|name| !name.is_empty()), of.default_text(own).filter(|_| is_owner),
        ])).collect(),
        _ => {
            let grants = granted(d, (Securable::Function, object.rights.clone()), Privileges::EXECUTE, view == "routine_privileges");
            grants.iter().map(|one| one.row(d, row![schema, specific, d.database(), schema, name])).collect()
        }
    }
}

/// `data_type`, and the three parts of the type's name.
fn type_columns(d: &Directory, (oid, text): &Described) -> Vec<Datum> {
    let Some(ty) = d.type_with(*oid) else {
        return row![text, d.database(), PG_CATALOG, text.trim_matches('"')];
    };
    row![
        super::usage::data_type(d, ty),
        d.database(),
        d.type_name(ty).schema,
        ty.name()
    ]
}
