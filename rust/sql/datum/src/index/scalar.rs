//! The classes of `btree_gin` and `btree_gist`: a value has one key, its sort key.

use std::ops::Bound::{self, Excluded, Included, Unbounded};

use super::{IndexOperator, KeyCondition, KeyQuery, Keys, OperatorClass};
use crate::error::Result;
use crate::value::Datum;

#[rustfmt::skip]
pub(super) static CLASSES: &[OperatorClass] = &[
    gin("bit_ops", "bit"), gist("gist_bit_ops", "bit"),
    gin("bool_ops", "bool"), gist("gist_bool_ops", "bool"),
    gin("bpchar_ops", "bpchar"), gist("gist_bpchar_ops", "bpchar"),
    gin("bytea_ops", "bytea"), gist("gist_bytea_ops", "bytea"),
    gin("char_ops", "char"),
    gin("cidr_ops", "cidr"), gist("gist_cidr_ops", "cidr"),
    gin("date_ops", "date"), gist("gist_date_ops", "date"),
    gin("enum_ops", "anyenum"), gist("gist_enum_ops", "anyenum"),
    gin("float4_ops", "float4"), gist("gist_float4_ops", "float4"),
    gin("float8_ops", "float8"), gist("gist_float8_ops", "float8"),
    gin("inet_ops", "inet"), gist("gist_inet_ops", "inet"),
    gin("int2_ops", "int2"), gist("gist_int2_ops", "int2"),
    gin("int4_ops", "int4"), gist("gist_int4_ops", "int4"),
    gin("int8_ops", "int8"), gist("gist_int8_ops", "int8"),
    gin("interval_ops", "interval"), gist("gist_interval_ops", "interval"),
    gin("macaddr_ops", "macaddr"), gist("gist_macaddr_ops", "macaddr"),
    gin("macaddr8_ops", "macaddr8"), gist("gist_macaddr8_ops", "macaddr8"),
    gin("money_ops", "money"), gist("gist_cash_ops", "money"),
    gin("name_ops", "name"),
    gin("numeric_ops", "numeric"), gist("gist_numeric_ops", "numeric"),
    gin("oid_ops", "oid"), gist("gist_oid_ops", "oid"),
    gin("text_ops", "text"), gist("gist_text_ops", "text"),
    gin("time_ops", "time"), gist("gist_time_ops", "time"),
    gin("timestamp_ops", "timestamp"), gist("gist_timestamp_ops", "timestamp"),
    gin("timestamptz_ops", "timestamptz"), gist("gist_timestamptz_ops", "timestamptz"),
    gin("timetz_ops", "timetz"), gist("gist_timetz_ops", "timetz"),
    gin("uuid_ops", "uuid"), gist("gist_uuid_ops", "uuid"),
    gin("varbit_ops", "varbit"), gist("gist_vbit_ops", "varbit"),
    gin("varchar_ops", "varchar"),
    OperatorClass { method: "bloom", extension: Some("bloom"), ..gin("int4_ops", "int4") },
    OperatorClass { method: "bloom", extension: Some("bloom"), ..gin("text_ops", "text") },
    OperatorClass { method: "spgist", extension: None, operators: TEXT_OPERATORS, ..gin("text_ops", "text") },
];

/// Takes any type that has an order. It serves where an inverted index has a part of a B-tree's class.
pub static ANY_VALUE: OperatorClass = OperatorClass {
    method: "btree",
    extension: None,
    ..gin("value_ops", "any")
};

const OPERATORS: &[IndexOperator] = TEXT_OPERATORS.split_at(3).1;

/// Three operators on the beginning of a text, and then the comparisons.
const TEXT_OPERATORS: &[IndexOperator] = &[
    IndexOperator::new("^@", 0, |_, a| starting_with(a[0].str())),
    IndexOperator::new("starts_with", 0, |_, a| starting_with(a[0].str())),
    IndexOperator::new("~~", 0, |_, a| {
        starting_with(
            a[0].str()
                .split(['%', '_', '\\'])
                .next()
                .unwrap_or_default(),
        )
    }),
    IndexOperator::new("=", 0, |_, a| {
        Ok(KeyQuery::exact(KeyCondition::Key(key_of(&a[0])?)))
    }),
    IndexOperator::new("<", 0, |_, a| between(Unbounded, Excluded(key_of(&a[0])?))),
    IndexOperator::new("<=", 0, |_, a| between(Unbounded, Included(key_of(&a[0])?))),
    IndexOperator::new(">", 0, |_, a| between(Excluded(key_of(&a[0])?), Unbounded)),
    IndexOperator::new(">=", 0, |_, a| between(Included(key_of(&a[0])?), Unbounded)),
];

const fn gin(name: &'static str, input: &'static str) -> OperatorClass {
    OperatorClass {
        name,
        method: "gin",
        extension: Some("btree_gin"),
        input,
        is_default: true,
        keys: Some(keys),
        operators: OPERATORS,
    }
}

const fn gist(name: &'static str, input: &'static str) -> OperatorClass {
    OperatorClass {
        method: "gist",
        extension: Some("btree_gist"),
        ..gin(name, input)
    }
}

pub(super) fn key_of(value: &Datum) -> Result<Vec<u8>> {
    let mut key = Vec::new();
    value.sort_key(&mut key).map(|()| key)
}

fn keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    key_of(value).map(|key| keys.push(&key))
}

fn between(low: Bound<Vec<u8>>, high: Bound<Vec<u8>>) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(KeyCondition::Range(low, high)))
}

fn starting_with(text: &str) -> Result<KeyQuery> {
    let mut key = key_of(&Datum::text(text))?;
    // The last byte ends the text.
    key.pop();
    Ok(KeyQuery::lossy(KeyCondition::Prefix(key)))
}
