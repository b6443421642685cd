//! PARTITION BY, and the unique keys that a partitioned table can have.

use aurora_datum::{Datum, Error, Modifier, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_binder::{bind_partition_key, has_inner_texts};
use aurora_sql_catalog::partitions::{INNER_COLLATION, NO_ROWS_CHECK, key_column, key_texts};
use aurora_sql_catalog::{
    SqlTable, note, primary_index, short_name, type_declaration, visible_column,
};
use aurora_sql_plan::PartitionKeyPart;
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::tables::{PartitionKey, Strategy};
use aurora_sql_system::select;
use sqlparser::ast;

use crate::schema::Ddl;
use crate::schema::constraints::Target;
use crate::schema::keys::check_immutable;

/// As in PostgreSQL.
const PARTS_MAX: usize = 32;

impl Ddl<'_> {
    /// Completes a new partitioned table.
    pub(in crate::schema) fn declare_partition_key(
        &self,
        name: &str,
        key: &PartitionKey,
    ) -> Result<()> {
        if key.parts.len() > PARTS_MAX {
            return fail(
                SqlState::TOO_MANY_COLUMNS,
                format!("cannot partition using more than {PARTS_MAX} columns"),
            );
        }
        if key.strategy == Strategy::List && key.parts.len() > 1 {
            return fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                "cannot use \"list\" partition strategy with more than one column",
            );
        }
        self.allow_format_13()?;
        let table = self.table(name)?;
        for (part, (value, class)) in key.parts.iter().enumerate() {
            self.declare_key_part(&table, part, value)?;
            if let Some(class) = class {
                let known = select(&self.directory()?, "pg_opclass", ["opcname"]);
                if !known.contains(&[Datum::text(class.as_str())]) {
                    return undefined_object("operator class", class);
                }
                self.annotate(
                    name,
                    Subject::Table,
                    &note::operator_class(part),
                    Some(class.clone()),
                )?;
            }
        }
        self.set_hidden_check(name, NO_ROWS_CHECK, Some("false"), false)?;
        let table = self.table(name)?;
        let parts = self
            .partition_key(&table)
            .map_err(|error| match error.state() {
                SqlState::UNDEFINED_FUNCTION => Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    "the values of the partition key cannot be compared; cast them to another type",
                ),
                _ => error.without_position(),
            })?;
        let collation = self.objects()?.database_collation(&self.path().database);
        if key.strategy == Strategy::Range
            && collation.is_some()
            && parts.iter().any(|part| has_inner_texts(part.value().ty))
        {
            self.allow_format_17()?;
            self.annotate(name, Subject::Table, INNER_COLLATION, Some(String::new()))?;
        }
        check_constraints(self, table.table())
    }

    fn declare_key_part(&self, table: &SqlTable, part: usize, tree: &ast::Expr) -> Result<()> {
        let invalid = |message: &str| fail(SqlState::INVALID_OBJECT_DEFINITION, message);
        if let ast::Expr::Identifier(column) = tree
            && visible_column(&table.columns, &name_of(column)).is_none()
        {
            return fail(
                SqlState::UNDEFINED_COLUMN,
                format!(
                    "column \"{}\" named in partition key does not exist",
                    name_of(column)
                ),
            );
        }
        let (value, _) = self.bind_stored(tree, table.name(), &table.columns, false)?;
        check_immutable(
            &value,
            "functions in partition key expression must be marked IMMUTABLE",
        )?;
        if value.slots().is_empty() {
            return invalid("cannot use constant expression as partition key");
        }
        if value
            .slots()
            .iter()
            .any(|at| table.columns[*at].generation.is_some())
        {
            return invalid("cannot use generated column in partition key");
        }
        if value.ty.category_letter() == "P" {
            return fail(
                SqlState::INVALID_TABLE_DEFINITION,
                format!(
                    "partition key column {} has pseudo-type {}",
                    part + 1,
                    value.ty
                ),
            );
        }
        let text = self.stored_text(&Target::of(table, &[]), tree)?;
        let ty = key_column(table.table(), &text)
            .is_none()
            .then(|| type_declaration(value.ty, Modifier::None));
        self.annotate(table.name(), Subject::Table, &note::part_type(part), ty)?;
        self.annotate(
            table.name(),
            Subject::Table,
            &note::expression(part),
            Some(text),
        )
    }

    pub(super) fn partition_key(&self, table: &SqlTable) -> Result<Vec<PartitionKeyPart>> {
        self.binding(|names| bind_partition_key(names, table, &table.columns))
    }

    /// Refuses to drop or to alter a column that the table's partition key reads.
    pub(in crate::schema) fn check_outside_partition_key(
        &self,
        table: &SqlTable,
        column: &str,
        verb: &str,
    ) -> Result<()> {
        if key_texts(table.table()).next().is_some()
            && let Some(position) = visible_column(&table.columns, column)
            && self
                .partition_key(table)?
                .iter()
                .any(|part| part.compared.slots().contains(&position))
        {
            let message = format!(
                "cannot {verb} column \"{column}\" because it is part of the partition key of relation \"{}\"",
                table.short_name()
            );
            return fail(SqlState::INVALID_TABLE_DEFINITION, message);
        }
        Ok(())
    }
}

/// Each partition enforces the constraints by itself. So rows with one unique key must belong to one partition.
pub(super) fn check_constraints(ddl: &Ddl<'_>, table: &Table) -> Result<()> {
    let name = short_name(&table.name);
    if table.checks.iter().any(|check| {
        table
            .definition
            .member_annotation(&check.name, note::NO_INHERIT)
            .is_some()
    }) {
        return fail(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("cannot add NO INHERIT constraint to partitioned table \"{name}\""),
        );
    }
    if table.has_exclusions {
        ddl.allow_format_17()?;
    }
    for index in &table.indexes {
        let operators = (table.definition).member_annotation(index.name(), note::OPERATORS);
        if !index.def.unique && operators.is_none() {
            continue;
        }
        let is_primary = primary_index(table).is_some_and(|own| own.name() == index.name());
        let kind = match operators {
            Some(_) => "EXCLUDE",
            None if is_primary => "PRIMARY KEY",
            None => "UNIQUE",
        };
        // Each partition enforces it alone, so rows that conflict must be equal in the partition key.
        let compares_equal =
            |part: usize| operators.is_none_or(|all| all.split_whitespace().nth(part) == Some("="));
        let refused = |message: &str, detail: String| {
            Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail))
        };
        for text in key_texts(table) {
            let Some(position) = key_column(table, text) else {
                let detail = format!(
                    "{kind} constraints cannot be used when partition keys include expressions."
                );
                return refused(
                    &format!("unsupported {kind} constraint with partition key definition"),
                    detail,
                );
            };
            if !index.parts().enumerate().any(|(part, (source, _))| {
                source.column().map(usize::from) == Some(position) && compares_equal(part)
            }) {
                let column = &table.schema.columns()[position].name;
                let detail = format!(
                    "{kind} constraint on table \"{name}\" lacks column \"{column}\" which is part of the partition key{}.",
                    operators.map_or("", |_| ", with the operator =")
                );
                return refused(
                    "unique constraint on partitioned table must include all partitioning columns",
                    detail,
                );
            }
        }
    }
    Ok(())
}
