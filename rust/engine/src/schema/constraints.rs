//! Check constraints and foreign keys.
//!
//! ```text
//!   check         evaluated when a row is written, since it depends only on that row. False fails, null passes
//!   foreign key   checked at the write against the transaction's view, so that errors come early; checked again
//!                 at commit against the latest state, to catch concurrent parent deletes and child inserts
//! ```
//! Every foreign key has an index on its columns, which finds the children of a parent row.

use std::sync::Arc;

use aurora_page::{DECIMAL_PRECISION_MAX, DataType, Value, ValueRef};
use aurora_scan::decimal::{format_decimal, parse_decimal};
use aurora_scan::expr::{BoundExpr, EvalError, Expr};
use serde::{Deserialize, Serialize};

use crate::error::{Attempt, EngineError, EvalFault};
use crate::schema::definition::{CheckDef, Definition, ReferenceAction, ReferenceDef, Timing};
use crate::schema::enforcement::{DELETE_SETS, MATCH_FULL};
use crate::schema::index::{Index, IndexOn, IndexSource, IndexSpec};
use crate::schema::table::{Table, column_of, show_value, show_values};

/// The error text for a check or an index that uses a named time zone. Zone rules can change, which would invalidate
/// stored rows and entries.
pub(crate) const NO_TIME_ZONE: &str =
    "convert_time_zone, whose rules can change; store the local time in a column instead";

/// The specification of a check constraint.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CheckSpec {
    /// Its name, unique within the table.
    pub name: String,
    /// The condition.
    pub condition: Expr,
}

/// The specification of a foreign key.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ReferenceSpec {
    /// The foreign key's name, unique within the table. Its supporting index has the same name.
    pub name: String,
    /// Positions of the columns, in the order of the parent's key.
    pub columns: Vec<u16>,
    /// The parent table's name, which is the table's own for a self-reference.
    pub parent: String,
    /// The `ON DELETE` action.
    pub on_delete: ReferenceAction,
    /// The `ON UPDATE` action.
    pub on_update: ReferenceAction,
    /// The parent's unique index that it refers to; `None` for the primary key.
    pub parent_index: Option<String>,
    /// When it is checked.
    pub timing: Timing,
    /// Conversions for columns whose parent stores a sort key or another type: the position in `columns`, and the
    /// expression that yields the parent's representation.
    pub keys: Vec<(usize, Expr)>,
    /// If it is set, only the rows that meet this condition on the key's columns need a parent. It makes the index partial.
    pub filter: Option<Expr>,
}

/// A condition that no row may make false.
#[derive(Clone, PartialEq, Debug)]
pub struct Check {
    /// Its name.
    pub name: String,
    /// The condition, bound to the table's columns.
    pub condition: BoundExpr,
    /// Whether the check enforces a column's declared type. Such a check is added and dropped with its column.
    pub is_implied: bool,
    /// Set if the check only enforces a text limit, which has a fast path.
    pub(crate) text_limit: Option<TextLimit>,
}

/// The declared limits of a text column.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct TextLimit {
    pub position: usize,
    pub chars_max: Option<u32>,
    pub unpadded: bool,
}

/// A foreign key.
#[derive(Clone, PartialEq, Debug)]
pub struct Reference {
    /// The stored definition.
    pub def: ReferenceDef,
    /// Positions of its columns, in the order of the parent's key.
    pub columns: Vec<u16>,
    /// The position of its index in the table's indexes.
    pub(crate) index: usize,
    /// Expressions that convert columns to the parent's representation, each with its position in `columns`. The
    /// foreign key's index stores the converted values.
    pub(crate) keys: Vec<(usize, Expr)>,
    /// See [`ReferenceSpec::filter`].
    filter: Option<Expr>,
    /// The types of its columns.
    pub(crate) types: Vec<DataType>,
    /// Whether the key is `MATCH FULL`: its columns must be all null or all non-null.
    pub is_full: bool,
    /// The positions of the columns that `ON DELETE SET NULL` or `SET DEFAULT` sets. Empty means all of the key's
    /// columns.
    pub delete_sets: Vec<u16>,
}

pub(crate) fn constraint_error(
    table: &str,
    constraint: &str,
    expected: impl AsRef<str>,
    got: impl AsRef<str>,
) -> EngineError {
    let (expected, got) = (expected.as_ref(), got.as_ref());
    let fault = format!("expected {expected}, got {got}");
    constraint_fault(table, constraint, &fault, expected, got)
}

/// As [`constraint_error`], but the message is `fault` instead of "expected ..., got ...".
pub(crate) fn constraint_fault(
    table: &str,
    constraint: &str,
    fault: &str,
    expected: &str,
    got: &str,
) -> EngineError {
    EngineError::ConstraintSpec {
        fault: fault.into(),
        table: table.to_owned(),
        constraint: constraint.to_owned(),
        expected: expected.into(),
        got: got.into(),
    }
}

impl ReferenceSpec {
    /// Converts the specification to its stored form, which identifies columns by id.
    pub(crate) fn def(&self, table: &Table) -> ReferenceDef {
        let column = |position: &u16| table.schema.columns()[usize::from(*position)].id;
        self.with_column_ids(self.columns.iter().map(column).collect())
    }

    fn with_column_ids(&self, columns: Vec<u16>) -> ReferenceDef {
        ReferenceDef {
            name: self.name.clone(),
            parent: self.parent.clone(),
            parent_index: self.parent_index.clone(),
            on_delete: self.on_delete,
            on_update: self.on_update,
            timing: self.timing,
            columns,
        }
    }

    /// Whether storing the foreign key needs a format that the first release cannot read.
    pub fn needs_sql_format(&self) -> bool {
        self.with_column_ids(Vec::new()).is_extended()
    }

    /// Returns the specification of the supporting index, which finds the child rows of a parent.
    pub fn index(&self) -> IndexSpec {
        let columns: Vec<_> = self.columns.iter().map(|column| (*column, false)).collect();
        let mut index = IndexSpec::by(&self.name, &columns, false);
        index.filter.clone_from(&self.filter);
        for (position, key) in &self.keys {
            if let Some((on, _)) = index.parts.get_mut(*position) {
                *on = IndexOn::Expr(key.clone());
            }
        }
        index
    }
}

impl Check {
    /// Whether a row is known to pass without evaluating the condition.
    #[inline]
    pub(crate) fn passes_fast_path<'v>(&self, value: impl Fn(usize) -> ValueRef<'v>) -> bool {
        self.text_limit
            .is_some_and(|limit| match value(limit.position) {
                ValueRef::Null => true,
                ValueRef::Text(text) => {
                    limit
                        .chars_max
                        .is_none_or(|most| text.len() <= most as usize)
                        && !(limit.unpadded && text.ends_with(' '))
                }
                _ => false,
            })
    }

    pub(crate) fn resolve(table: &Table, def: &CheckDef) -> Result<Check, EngineError> {
        let corrupt = |got: String| {
            let expected = format!("a condition on the table's columns in check {:?}", def.name);
            table.corrupt_definition(expected, got)
        };
        let expr = Expr::decode(&def.expr).map_err(|error| corrupt(error.to_string()))?;
        let condition = expr
            .bind(&table.schema)
            .map_err(|error| corrupt(error.to_string()))?;
        let name = def.name.clone();
        Ok(Check {
            text_limit: None,
            name,
            condition,
            is_implied: false,
        })
    }

    /// Validates a specification and converts it to its stored form.
    pub(crate) fn def_from_spec(table: &Table, spec: &CheckSpec) -> Result<CheckDef, EngineError> {
        let wrong = |got: String| {
            constraint_error(
                &table.name,
                &spec.name,
                "a condition on the table's columns",
                got,
            )
        };
        Ok(CheckDef {
            name: spec.name.clone(),
            expr: stored_condition(table, &spec.condition).map_err(wrong)?,
        })
    }

    /// The condition, with the current column names.
    pub fn named(&self, table: &Table) -> Expr {
        self.condition.expr().with_names(&table.schema)
    }

    /// Formats the condition for display.
    pub fn text(&self, table: &Table) -> String {
        without_outer_pair(self.named(table).to_string())
    }

    fn violation(&self, table: &Table, row: &[Value], failure: Option<&EvalError>) -> EngineError {
        let got = failure.map_or_else(|| shown_columns(table, self, row), ToString::to_string);
        EngineError::CheckViolation {
            table: table.name.clone(),
            constraint: self.name.clone(),
            key: table
                .key_of(row)
                .map_or_else(|_| "of the row".to_owned(), |key| table.show_key(&key)),
            expected: self.text(table).into(),
            row: table.display_cells(0.., row),
            got: got.into(),
            fault: failure.map(EvalFault::of),
        }
    }
}

/// Validates a condition and encodes it for storage. The error is a description of the problem.
pub(crate) fn stored_condition(table: &Table, condition: &Expr) -> Result<Vec<u8>, String> {
    let bound = condition
        .bind(&table.schema)
        .map_err(|error| error.to_string())?;
    bound
        .expect_condition()
        .map_err(|error| error.to_string())?;
    if condition.uses_time_zone() {
        return Err(NO_TIME_ZONE.to_owned());
    }
    let stored = condition
        .with_ids(&table.schema)
        .map_err(|error| error.to_string())?;
    Ok(stored.encode())
}

/// Whether a foreign key column of type `own` can reference one of type `referred` without conversion.
pub fn can_refer(own: DataType, referred: DataType) -> bool {
    match (own, referred) {
        (DataType::Decimal { scale, .. }, DataType::Decimal { scale: other, .. }) => scale == other,
        _ => own == referred || own.int_range().is_some() && referred.int_range().is_some(),
    }
}

/// Whether a column of this stored type can hold exact numbers. Text counts, because SQL stores a `numeric` without a
/// precision as text.
fn holds_numbers(stored: DataType) -> bool {
    matches!(stored, DataType::Decimal { .. } | DataType::Text) || stored.int_range().is_some()
}

/// Converts a parent's value to the type of the referencing column. `None` for a number that would lose digits.
pub(crate) fn as_referring(value: &Value, referred: DataType, own: DataType) -> Option<Value> {
    let digits = match (value, referred) {
        _ if can_refer(own, referred) => return Some(value.clone()),
        (Value::Decimal(unscaled), DataType::Decimal { scale, .. }) => {
            format_decimal(*unscaled, scale)
        }
        (Value::Text(digits), _) => digits.clone(),
        _ => return Some(value.clone()),
    };
    let unscaled = |scale| parse_decimal(&digits, DECIMAL_PRECISION_MAX, scale).ok();
    match own {
        DataType::Text => Some(Value::Text(digits)),
        DataType::Decimal { scale, .. } => unscaled(scale).map(Value::Decimal),
        _ => unscaled(0)?.try_into().ok().map(Value::Int),
    }
}

impl Table {
    /// Tests a whole row against the checks.
    pub fn test_checks(&self, row: &[Value]) -> Attempt<()> {
        check_values(self, row.to_vec(), |column, _| Ok(row[column].clone()))
    }

    /// The positions of the columns that a foreign key refers to: those of a unique index, or else of the primary key.
    pub fn referred_columns(&self, index: Option<&str>) -> Option<Vec<u16>> {
        match index {
            None => Some(self.key_columns().collect()),
            Some(name) => self.index(name)?.referable_columns(),
        }
    }
}

impl Reference {
    /// Whether it compares text in a collation of MySQL.
    pub(crate) fn is_collated(&self) -> bool {
        self.keys.iter().any(|(_, key)| key.collated().is_some())
    }

    /// The specification that recreates this foreign key.
    pub fn spec(&self) -> ReferenceSpec {
        ReferenceSpec {
            name: self.def.name.clone(),
            columns: self.columns.clone(),
            parent: self.def.parent.clone(),
            parent_index: self.def.parent_index.clone(),
            on_delete: self.def.on_delete,
            on_update: self.def.on_update,
            timing: self.def.timing,
            keys: self.keys.clone(),
            filter: self.filter.clone(),
        }
    }

    /// Returns the tree in which parent rows are looked up: the referenced unique index, or else the parent table
    /// itself.
    pub(crate) fn target<'p>(&self, parent: &'p Arc<Table>) -> Result<&'p Arc<Table>, EngineError> {
        let Some(name) = &self.def.parent_index else {
            return Ok(parent);
        };
        let missing = || {
            parent.corrupt_definition(
                format!("index {name:?} for foreign key {:?}", self.def.name),
                "none",
            )
        };
        parent
            .index(name)
            .map(|index| &index.tree)
            .ok_or_else(missing)
    }

    /// Prepares referenced values for an error message, replacing sort keys and converted values with the row's own.
    pub(crate) fn readable(
        &self,
        values: &[Value],
        value: impl Fn(usize) -> Option<Value>,
    ) -> Vec<Value> {
        let mut shown = values.to_vec();
        for (position, _) in &self.keys {
            if let Some(own) = value(self.columns[*position].into()) {
                shown[*position] = match (own, self.types[*position]) {
                    // Format the decimal here with the child's scale, because the parent's column may have another.
                    (Value::Decimal(unscaled), DataType::Decimal { scale, .. }) => {
                        Value::Text(format_decimal(unscaled, scale))
                    }
                    (own, _) => own,
                };
            }
        }
        shown
    }

    /// Builds the error for a row of `table` whose foreign key `values` match no parent row.
    pub(crate) fn parent_missing(
        &self,
        table: &Table,
        parent: &Arc<Table>,
        values: &[Value],
    ) -> EngineError {
        table.parent_missing(&self.def.name, parent, self.show(parent, values), values)
    }

    /// Formats the referenced key values for an error message.
    pub(crate) fn show(&self, parent: &Arc<Table>, values: &[Value]) -> String {
        let shown = self
            .target(parent)
            .and_then(|tree| Ok(tree.show_key(&tree.key(values)?)));
        shown.unwrap_or_else(|_| show_values(values))
    }

    pub(crate) fn resolve(
        table: &Table,
        definition: &Definition,
        indexes: &[Arc<Index>],
        def: &ReferenceDef,
    ) -> Result<Reference, EngineError> {
        let columns = def.columns.iter();
        let columns: Vec<u16> = columns
            .map(|id| column_of(table, *id, "a column of a foreign key"))
            .collect::<Result<_, _>>()?;
        let index = indexes.iter().position(|index| index.name() == def.name);
        let missing = || {
            let expected = format!("an index for foreign key {:?}", def.name);
            table.corrupt_definition(expected, format!("{} other indexes", indexes.len()))
        };
        let index = index.ok_or_else(missing)?;
        let parts = indexes[index].parts().enumerate();
        let keys = parts.filter_map(|(position, (source, _))| match source {
            IndexSource::Expr(key) => Some((position, key.expr().clone())),
            IndexSource::Column(_) => None,
        });
        let delete_sets = definition
            .delete_sets(&def.name)
            .into_iter()
            .map(|id| column_of(table, id, "a column of a foreign key's action"));
        Ok(Reference {
            keys: keys.collect(),
            filter: indexes[index].filter().map(|of| of.expr().clone()),
            types: Vec::from_iter(
                columns
                    .iter()
                    .map(|at| table.schema.columns()[usize::from(*at)].data_type),
            ),
            def: def.clone(),
            columns,
            index,
            is_full: definition
                .member_annotation(&def.name, MATCH_FULL)
                .is_some(),
            delete_sets: delete_sets.collect::<Result<_, _>>()?,
        })
    }

    /// Validates a foreign key: its columns must match the parent's types, and be nullable for `ON DELETE SET NULL`.
    pub(crate) fn check_spec(
        table: &Table,
        parent: &Table,
        spec: &ReferenceSpec,
    ) -> Result<(), EngineError> {
        let wrong = |expected: String, got: String| {
            Err(constraint_error(&table.name, &spec.name, expected, got))
        };
        let Some(key) = parent.referred_columns(spec.parent_index.as_deref()) else {
            let expected = format!(
                "a unique index on columns of table {:?} that is neither partial nor deferrable",
                parent.name
            );
            return wrong(
                expected,
                format!("{:?}", spec.parent_index.as_deref().unwrap_or_default()),
            );
        };
        if spec.columns.len() != key.len() {
            let what = if spec.parent_index.is_some() {
                "unique index"
            } else {
                "primary key"
            };
            let expected = format!(
                "as many columns as the {what} of table {:?} ({})",
                parent.name,
                key.len()
            );
            return wrong(expected, spec.columns.len().to_string());
        }
        let index = spec
            .parent_index
            .as_ref()
            .and_then(|name| parent.index(name));
        for (position, (column, part)) in spec.columns.iter().zip(key).enumerate() {
            let Some(column) = table.schema.columns().get(usize::from(*column)) else {
                return wrong("a column of the table".into(), column.to_string());
            };
            let target = &parent.schema.columns()[usize::from(part)];
            let key = spec.keys.iter().find(|(own, _)| *own == position);
            let is_converted = (key.and_then(|(_, key)| key.as_key())).is_some_and(|(call, _)| {
                call.result != DataType::Bytes && can_refer(call.result, target.data_type)
            });
            if (key.is_some() && !is_converted)
                != index.is_some_and(|index| index.def.parts[position].expr.is_some())
            {
                let expected = format!(
                    "column {:?} to compare like column {:?} of table {:?}",
                    column.name, target.name, parent.name
                );
                return wrong(
                    expected,
                    "another comparison; declare the foreign key in SQL".into(),
                );
            }
            let are_numbers = holds_numbers(column.data_type) && holds_numbers(target.data_type);
            let needs_values =
                key.is_none() || spec.on_update == ReferenceAction::Cascade && !are_numbers;
            if needs_values && !can_refer(column.data_type, target.data_type) {
                let expected = format!(
                    "column {:?} to have type {}, like column {:?} of table {:?}",
                    column.name, target.data_type, target.name, parent.name
                );
                return wrong(expected, column.data_type.to_string());
            }
            if spec.on_delete == ReferenceAction::SetNull
                && !column.nullable
                && table
                    .definition
                    .member_annotation(&spec.name, DELETE_SETS)
                    .is_none()
            {
                let (name, got) = (&column.name, "a column that is not nullable");
                let expected = format!("column {name:?} to be nullable for on delete set null");
                let fault = format!("on delete set null needs column {name:?} to be nullable");
                return Err(constraint_fault(
                    &table.name,
                    &spec.name,
                    &fault,
                    &expected,
                    got,
                ));
            }
        }
        Ok(())
    }

    /// Whether a row with these values needs a parent. No parent has a null, so MATCH FULL rejects a partly null key.
    pub(crate) fn needs_parent(&self, values: &[Value]) -> bool {
        match self.is_full {
            true => !values.iter().all(Value::is_null),
            false => !values.contains(&Value::Null),
        }
    }

    /// The values that the parent's key must have; `None` if the row needs no parent.
    pub(crate) fn parent_values(&self, entry: &crate::schema::index::Entry) -> Option<Vec<Value>> {
        let values = &entry.values[..self.columns.len()];
        self.needs_parent(values).then(|| values.to_vec())
    }
}

/// Strips the parentheses that enclose a whole expression, if any.
pub(crate) fn without_outer_pair(text: String) -> String {
    match text
        .strip_prefix('(')
        .and_then(|text| text.strip_suffix(')'))
    {
        // Strip the parentheses only if they match each other, unlike in `(a) and (b)`.
        Some(inside) if has_no_unmatched_close(inside) => inside.to_owned(),
        _ => text,
    }
}

fn has_no_unmatched_close(text: &str) -> bool {
    let mut depth = 0_i32;
    // A parenthesis within a text literal can at worst leave the outer pair where it is.
    text.chars().all(|sign| {
        depth += i32::from(sign == '(') - i32::from(sign == ')');
        depth >= 0
    })
}

/// Checks the values of a row. `fetch` gets a value that is stored in overflow pages, if a check needs it.
pub(crate) fn check_values(
    table: &Table,
    mut row: Vec<Value>,
    fetch: impl Fn(usize, aurora_page::OverflowRef) -> Attempt<Value>,
) -> Attempt<()> {
    for check in &table.checks {
        while !check.passes_fast_path(|column| row[column].as_ref()) {
            let tested = check.condition.test(&|column| row[column].as_ref());
            match tested {
                Ok(Some(true) | None) => break,
                Ok(Some(false)) => {
                    return Err(check.violation(table, &row, None).into());
                }
                Err(EvalError::LongValue { column, reference }) => {
                    row[column] = fetch(column, reference)?;
                }
                Err(error @ EvalError::Sql { .. }) => {
                    return Err(table.call_error(&check.name, &error).into());
                }
                Err(error) => {
                    return Err(check.violation(table, &row, Some(&error)).into());
                }
            }
        }
    }
    Ok(())
}

fn shown_columns(table: &Table, check: &Check, row: &[Value]) -> String {
    let columns = table.schema.columns();
    let shown: Vec<String> = check
        .condition
        .columns()
        .iter()
        .map(|column| {
            let name = &columns[*column].name;
            format!(
                "{name} = {}",
                show_value(&row[*column], columns[*column].data_type)
            )
        })
        .collect();
    if shown.is_empty() {
        "false".to_owned()
    } else {
        shown.join(", ")
    }
}
