//! What a caller specifies to create an index, and its validation.

use aurora_page::{DataType, ObjectId};
use aurora_scan::expr::{Expr, Rules};
use serde::{Deserialize, Serialize};

use super::Index;
use crate::error::EngineError;
use crate::schema::definition::{IndexDef, IndexKind, IndexPart, IndexState, Timing};
use crate::schema::inverted::PARTS_MAX;
use crate::schema::table::Table;

/// The length limit of an index or constraint name, in bytes.
pub const INDEX_NAME_BYTES_MAX: usize = 100;
/// The specification of one index column.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum IndexOn {
    /// The column at this position in the table.
    Column(u16),
    /// The value of an expression over the table's columns.
    Expr(Expr),
}

/// The specification of an index.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct IndexSpec {
    /// Its name, unique within the table.
    pub name: String,
    /// Its columns, most significant first, each with a flag for descending order.
    pub parts: Vec<(IndexOn, bool)>,
    /// How it derives its entries. Any kind but the default needs feature level 14.
    pub kind: IndexKind,
    /// Whether the indexed values must be unique. Rows with a null in an indexed column are exempt, unless
    /// `nulls_equal` is set.
    pub unique: bool,
    /// Whether a unique index treats null as a value like any other.
    pub nulls_equal: bool,
    /// Makes it a partial index: it has only the rows for which this is true.
    pub filter: Option<Expr>,
    /// When uniqueness is checked.
    pub timing: Timing,
}

impl IndexSpec {
    /// Whether storing the index needs a format that the first release cannot read.
    pub fn needs_sql_format(&self) -> bool {
        let mut parts = self.parts.iter();
        self.filter.is_some()
            || self.timing != Timing::Immediate
            || parts.any(|(on, _)| matches!(on, IndexOn::Expr(expr) if expr.uses_sql_function()))
            || self.rules() != Rules::NONE
    }

    /// The outside rules on which its entries depend.
    pub fn rules(&self) -> Rules {
        let computed = self.parts.iter().filter_map(|(on, _)| match on {
            IndexOn::Expr(expr) => Some(expr),
            IndexOn::Column(_) => None,
        });
        (computed.chain(&self.filter)).fold(Rules::NONE, |all, expr| all | expr.rules())
    }

    /// Specifies an index on plain columns, each given as (position in the table, descending).
    pub fn by(name: &str, columns: &[(u16, bool)], unique: bool) -> IndexSpec {
        let part = |(column, descending): &(u16, bool)| (IndexOn::Column(*column), *descending);
        IndexSpec {
            name: name.to_owned(),
            parts: columns.iter().map(part).collect(),
            unique,
            ..IndexSpec::default()
        }
    }
}

impl Index {
    /// Validates a specification and converts it to its stored form.
    pub(crate) fn def_from_spec(
        table: &Table,
        spec: &IndexSpec,
        id: ObjectId,
        state: IndexState,
    ) -> Result<IndexDef, EngineError> {
        check_spec(table, spec)?;
        let part = |(on, descending): &(IndexOn, bool)| {
            let (column, expr) = match on {
                IndexOn::Column(column) => (table.schema.columns()[usize::from(*column)].id, None),
                IndexOn::Expr(expr) => (0, Some(stored_expr(table, spec, expr)?)),
            };
            Ok(IndexPart {
                column,
                expr,
                descending: *descending,
                null_mark: false,
            })
        };
        let parts = spec.parts.iter().map(part);
        Ok(IndexDef {
            id,
            root: Default::default(),
            name: spec.name.clone(),
            parts: parts.collect::<Result<_, EngineError>>()?,
            kind: spec.kind,
            unique: spec.unique,
            nulls_equal: spec.unique && spec.nulls_equal,
            filter: spec
                .filter
                .as_ref()
                .map(|filter| stored_filter(table, spec, filter))
                .transpose()?,
            timing: spec.timing,
            stamp: spec.rules().stamp(),
            state,
        })
    }
}

/// Checks that an expression can be indexed, and encodes it for storage.
fn stored_expr(table: &Table, spec: &IndexSpec, expr: &Expr) -> Result<Vec<u8>, EngineError> {
    let expected = "an expression over the table's columns";
    let wrong = |got: String| spec_error(table, &spec.name, expected, got);
    let bound = expr
        .bind(&table.schema)
        .map_err(|error| wrong(error.to_string()))?;
    if bound.data_type().is_none() || bound.columns().is_empty() && !expr.has_sql_call() {
        return Err(wrong(format!("{expr}, which uses no column")));
    }
    if expr.uses_time_zone() {
        return Err(wrong(crate::schema::constraints::NO_TIME_ZONE.to_owned()));
    }
    let stored = expr.with_ids(&table.schema);
    Ok(stored.map_err(|error| wrong(error.to_string()))?.encode())
}

fn stored_filter(table: &Table, spec: &IndexSpec, filter: &Expr) -> Result<Vec<u8>, EngineError> {
    let wrong = |got| spec_error(table, &spec.name, "a condition on the table's columns", got);
    crate::schema::constraints::stored_condition(table, filter).map_err(wrong)
}

fn check_spec(table: &Table, spec: &IndexSpec) -> Result<(), EngineError> {
    let wrong = |expected: String, got: String| spec_error(table, &spec.name, &expected, got);
    if spec.name.is_empty() || spec.name.len() > INDEX_NAME_BYTES_MAX {
        let got = format!("{} bytes", spec.name.len());
        return Err(wrong(
            format!("a name of 1 to {INDEX_NAME_BYTES_MAX} bytes"),
            got,
        ));
    }
    if spec.parts.is_empty() {
        return Err(wrong("at least one column".into(), "0".into()));
    }
    if spec.kind.is_inverted() {
        let is_key_list = |on: &IndexOn| matches!(on, IndexOn::Expr(Expr::Sql(call, _)) if call.result == DataType::Bytes);
        if spec.parts.len() > PARTS_MAX {
            return Err(wrong(
                format!("at most {PARTS_MAX} columns"),
                spec.parts.len().to_string(),
            ));
        }
        if spec.unique || !spec.parts.iter().all(|(on, _)| is_key_list(on)) {
            return Err(wrong(
                "key lists in an inverted index".into(),
                "plain or unique values".into(),
            ));
        }
    }
    let columns = table.schema.columns();
    for (position, (on, _)) in spec.parts.iter().enumerate() {
        let name = match on {
            IndexOn::Column(column) => match columns.get(usize::from(*column)) {
                Some(found) => format!("column {:?}", found.name),
                None => {
                    let expected = format!("column positions below {}", columns.len());
                    return Err(wrong(expected, column.to_string()));
                }
            },
            IndexOn::Expr(expr) => expr.to_string(),
        };
        // Exempt SQL calls from the duplicate check. SQL allows an index to list a column more than once, so the SQL
        // layer wraps each repeated column in a SQL call.
        let is_call = matches!(on, IndexOn::Expr(expr) if expr.has_sql_call());
        if !is_call
            && spec.parts[..position]
                .iter()
                .any(|(earlier, _)| earlier == on)
        {
            return Err(wrong("distinct columns".into(), format!("{name} twice")));
        }
    }
    Ok(())
}

/// The error for an invalid specification of `index`.
pub(crate) fn spec_error(table: &Table, index: &str, expected: &str, got: String) -> EngineError {
    EngineError::IndexSpec {
        table: table.name.clone(),
        index: index.to_owned(),
        expected: expected.to_owned(),
        got,
    }
}
