//! PostgreSQL's storage parameters. Only those of vector indexes have an effect here. The others are validated so that
//! a dump restores there.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::tuning;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::ParameterChange;

/// What has the parameters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::schema) enum Tuned {
    Table,
    Index,
    BrinIndex,
    BloomIndex,
    GinIndex,
    GistIndex,
    HnswIndex,
    IvfFlatIndex,
    Column,
}

impl Tuned {
    /// An index with this access method.
    pub fn of_method(method: &str) -> Tuned {
        match method {
            "brin" => Tuned::BrinIndex,
            "bloom" => Tuned::BloomIndex,
            "gin" => Tuned::GinIndex,
            "gist" => Tuned::GistIndex,
            "hnsw" => Tuned::HnswIndex,
            "ivfflat" => Tuned::IvfFlatIndex,
            _ => Tuned::Index,
        }
    }
}

#[derive(Clone, Copy)]
enum Values {
    Boolean,
    BooleanOrAuto,
    Between(f64, f64),
}

use Values::{Between, Boolean, BooleanOrAuto};

const INTEGER_MAX: f64 = 2_147_483_647.0;

/// A table has these for itself, and with the prefix `toast.` for its long values.
const VACUUM: &[(&str, Values)] = &[
    ("autovacuum_enabled", Boolean),
    ("autovacuum_freeze_max_age", Between(1e5, 2e9)),
    ("autovacuum_freeze_min_age", Between(0.0, 1e9)),
    ("autovacuum_freeze_table_age", Between(0.0, 2e9)),
    ("autovacuum_multixact_freeze_max_age", Between(1e4, 2e9)),
    ("autovacuum_multixact_freeze_min_age", Between(0.0, 1e9)),
    ("autovacuum_multixact_freeze_table_age", Between(0.0, 2e9)),
    ("autovacuum_vacuum_cost_delay", Between(0.0, 100.0)),
    ("autovacuum_vacuum_cost_limit", Between(1.0, 1e4)),
    ("autovacuum_vacuum_insert_scale_factor", Between(0.0, 100.0)),
    (
        "autovacuum_vacuum_insert_threshold",
        Between(-1.0, INTEGER_MAX),
    ),
    (
        "autovacuum_vacuum_max_threshold",
        Between(-1.0, INTEGER_MAX),
    ),
    ("autovacuum_vacuum_scale_factor", Between(0.0, 100.0)),
    ("autovacuum_vacuum_threshold", Between(0.0, INTEGER_MAX)),
    ("log_autovacuum_min_duration", Between(-1.0, INTEGER_MAX)),
    ("vacuum_index_cleanup", BooleanOrAuto),
    ("vacuum_max_eager_freeze_failure_rate", Between(0.0, 1.0)),
    ("vacuum_truncate", Boolean),
];
const TABLE: &[(&str, Values)] = &[
    ("autovacuum_analyze_scale_factor", Between(0.0, 100.0)),
    ("autovacuum_analyze_threshold", Between(0.0, INTEGER_MAX)),
    ("fillfactor", Between(10.0, 100.0)),
    ("oids", Boolean),
    ("parallel_workers", Between(0.0, 1024.0)),
    ("toast_tuple_target", Between(128.0, 8160.0)),
    ("user_catalog_table", Boolean),
];
const INDEX: &[(&str, Values)] = &[
    ("deduplicate_items", Boolean),
    ("fillfactor", Between(10.0, 100.0)),
    ("vacuum_cleanup_index_scale_factor", Between(0.0, 1e10)),
];
const BRIN: &[(&str, Values)] = &[
    ("autosummarize", Boolean),
    ("pages_per_range", Between(1.0, 131_072.0)),
];
/// `col` stands for `col1`, `col2` and so on.
const BLOOM: &[(&str, Values)] = &[
    ("col", Between(1.0, 4095.0)),
    ("length", Between(1.0, 4096.0)),
];
const GIN: &[(&str, Values)] = &[
    ("fastupdate", Boolean),
    ("gin_pending_list_limit", Between(64.0, INTEGER_MAX)),
];
const GIST: &[(&str, Values)] = &[
    ("buffering", BooleanOrAuto),
    ("fillfactor", Between(10.0, 100.0)),
];
const HNSW: &[(&str, Values)] = &[
    ("ef_construction", Between(4.0, 1000.0)),
    ("m", Between(2.0, 100.0)),
];
const IVFFLAT: &[(&str, Values)] = &[("lists", Between(1.0, 32_768.0))];
const COLUMN: &[(&str, Values)] = &[
    ("n_distinct", Between(-1.0, f64::MAX)),
    ("n_distinct_inherited", Between(-1.0, f64::MAX)),
];

fn check(of: Tuned, name: &str, value: &str) -> Result<()> {
    let invalid = |message: String| fail(SqlState::INVALID_PARAMETER_VALUE, message);
    let (lists, short): (&[&[(&str, Values)]], _) = match (of, name.strip_prefix("toast.")) {
        (Tuned::Table, Some(short)) => (&[VACUUM], short),
        (Tuned::Table, None) => (&[VACUUM, TABLE], name),
        (Tuned::Index, _) => (&[INDEX], name),
        (Tuned::BrinIndex, _) => (&[BRIN], name),
        (Tuned::BloomIndex, _) => (
            &[BLOOM],
            name.trim_end_matches(|c: char| c.is_ascii_digit()),
        ),
        (Tuned::GinIndex, _) => (&[GIN], name),
        (Tuned::GistIndex, _) => (&[GIST], name),
        (Tuned::HnswIndex, _) => (&[HNSW], name),
        (Tuned::IvfFlatIndex, _) => (&[IVFFLAT], name),
        (Tuned::Column, _) => (&[COLUMN], name),
    };
    let Some((_, values)) = lists
        .iter()
        .copied()
        .flatten()
        .find(|(known, _)| *known == short)
    else {
        return invalid(format!("unrecognized parameter \"{name}\""));
    };
    let boolean = Datum::parse(&Context::default(), value, Type::Bool).ok();
    match *values {
        _ if name == "oids" && boolean == Some(Datum::Bool(true)) => {
            Err(Error::unsupported("a table WITH OIDS"))
        }
        BooleanOrAuto if value.eq_ignore_ascii_case("auto") => Ok(()),
        Boolean | BooleanOrAuto if boolean.is_some() => Ok(()),
        Boolean | BooleanOrAuto => invalid(format!(
            "invalid value for boolean option \"{name}\": {value}"
        )),
        Between(least, greatest) => match value.trim().parse::<f64>() {
            Ok(number) if (least..=greatest).contains(&number) => Ok(()),
            Ok(_) => invalid(format!("value {value} out of bounds for option \"{name}\"")),
            Err(_) => invalid(format!(
                "invalid value for numeric option \"{name}\": {value}"
            )),
        },
    }
}

/// The text of the note with these parameters; `None` if there are none to record.
pub(in crate::schema) fn parameter_text(
    of: Tuned,
    given: &[(String, String)],
) -> Result<Option<String>> {
    changed_text(of, None, &ParameterChange::Set(given.to_vec()))
}

/// The text of the note after SET or RESET.
pub(super) fn changed_text(
    of: Tuned,
    old: Option<&str>,
    change: &ParameterChange,
) -> Result<Option<String>> {
    let mut all: Vec<_> = tuning::parameters(old.unwrap_or_default()).collect();
    match change {
        ParameterChange::Reset(names) => {
            all.retain(|(own, _)| names.iter().all(|name| name != own))
        }
        ParameterChange::Set(given) => {
            for (at, (name, value)) in given.iter().enumerate() {
                check(of, name, value)?;
                if given[..at].iter().any(|(earlier, _)| earlier == name) {
                    return fail(
                        SqlState::INVALID_PARAMETER_VALUE,
                        format!("parameter \"{name}\" specified more than once"),
                    );
                }
                all.retain(|(own, _)| own != name);
                all.push((name.as_str(), value.as_str()));
            }
        }
    }
    // There is no TOAST table whose row in the catalog could show its parameters.
    all.retain(|(name, _)| *name != "oids" && !name.starts_with("toast."));
    let items = Vec::from_iter(all.iter().map(|(name, value)| format!("{name}={value}")));
    Ok((!items.is_empty()).then(|| items.join(",")))
}
