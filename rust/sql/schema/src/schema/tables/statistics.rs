//! Extended statistics. They are declared for the catalog, and the planner does not use them.

use aurora_datum::{Result, SqlState};
use aurora_engine::Subject;
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::tuning::StatisticsObject;
use aurora_sql_catalog::{FullName, Rights, SqlTable, generated_name};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::{StatisticsAction, StatisticsStatement};
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast;

use super::tuning::statistics_target;
use crate::schema::Ddl;
use crate::schema::constraints::Target;
use crate::schema::keys::check_not_virtual;

/// As in PostgreSQL.
const PARTS_MAX: usize = 8;

impl Ddl<'_> {
    pub(in crate::schema) fn run_on_statistics(
        &self,
        statement: &StatisticsStatement,
    ) -> Result<()> {
        let StatisticsAction::Create {
            kinds,
            parts,
            table,
        } = &statement.action
        else {
            return statement
                .names
                .iter()
                .try_for_each(|name| self.change_statistics(name, statement));
        };
        let table = self.lock_owned(&self.stored_name(table)?)?;
        let object = self.statistics_on(&table, kinds, parts)?;
        let name = match statement.names.first() {
            Some(name) => self.new_full_name(name)?,
            None => self.statistics_name(&table, parts)?,
        };
        match self.store_statistics(table.name(), &name, object) {
            Err(error) if statement.is_optional && error.state() == SqlState::DUPLICATE_OBJECT => {
                self.settings.notify_skipped(error);
                Ok(())
            }
            stored => stored,
        }
    }

    /// The name that PostgreSQL chooses, such as `orders_day_expr_stat`.
    fn statistics_name(&self, table: &SqlTable, parts: &[ast::Expr]) -> Result<FullName> {
        let words = Vec::from_iter(parts.iter().map(|part| match part {
            ast::Expr::Identifier(column) => name_of(column),
            _ => "expr".to_owned(),
        }));
        let (own, directory) = (FullName::of_stored(table.name()), self.directory()?);
        let with = |suffix: &str| generated_name(&own.name, &words.join("_"), suffix);
        let (mut name, mut number) = (with("stat"), 0);
        while (directory.statistics_objects()).any(|other| other.name == own.sibling(&name)) {
            number += 1;
            name = with(&format!("stat{number}"));
        }
        self.new_full_name(&[own.schema, name])
    }

    /// An object that has no name yet.
    fn statistics_on(
        &self,
        table: &SqlTable,
        kinds: &[String],
        parts: &[ast::Expr],
    ) -> Result<StatisticsObject> {
        if parts.len() > PARTS_MAX {
            return fail(
                SqlState::TOO_MANY_COLUMNS,
                format!("cannot have more than {PARTS_MAX} columns in statistics"),
            );
        }
        if let Some(kind) = kinds.iter().find(|kind| {
            StatisticsObject::KINDS
                .iter()
                .all(|(word, _)| *word != kind.as_str())
        }) {
            return syntax_error(format!("unrecognized statistics kind \"{kind}\""));
        }
        let (target, mut seen) = (Target::of(table, &[]), Vec::new());
        let (mut columns, mut expressions, mut reads) = (Vec::new(), Vec::new(), Vec::new());
        for part in parts {
            let (bound, text) = (
                self.bind_on_row(part, table.name(), &table.columns, false)?
                    .0,
                target.text_of(part),
            );
            check_not_virtual(&table.columns, bound.slots(), "a statistics object")?;
            if seen.contains(&text) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    "duplicate column name or expression in statistics definition",
                );
            }
            seen.push(text.clone());
            reads.extend(
                bound
                    .slots()
                    .into_iter()
                    .filter_map(|position| target.ids.get(position).copied()),
            );
            match bound.as_slot() {
                Some(position) => columns.push(target.ids[position]),
                None => expressions.push(text),
            }
        }
        if parts.len() == 1 && expressions.is_empty() {
            return fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                "extended statistics require at least 2 columns",
            );
        }
        refuse(&[(
            parts.len() == 1 && !kinds.is_empty(),
            "a kind of statistics on a single expression",
        )])?;
        let is_chosen = |word: &str| {
            parts.len() > 1 && (kinds.is_empty() || kinds.iter().any(|kind| kind == word))
        };
        let letters = StatisticsObject::KINDS
            .into_iter()
            .filter_map(|(word, letter)| is_chosen(word).then_some(letter));
        let kinds = letters
            .chain((!expressions.is_empty()).then_some('e'))
            .collect();
        Ok(StatisticsObject {
            name: String::new(),
            schema: None,
            kinds,
            target: -1,
            columns,
            expressions,
            reads,
        })
    }

    fn store_statistics(
        &self,
        table: &str,
        name: &FullName,
        mut object: StatisticsObject,
    ) -> Result<()> {
        let directory = self.directory()?;
        if directory
            .statistics_objects()
            .any(|other| other.name == *name)
        {
            return already_exists(SqlState::DUPLICATE_OBJECT, "statistics object", &name.name);
        }
        let schema = directory
            .objects
            .named(&name.sibling(""))
            .filter(|_| FullName::of_stored(table).schema != name.schema);
        (object.schema, object.name) = (schema.map(|schema| schema.oid), name.name.clone());
        self.annotate(table, Subject::Table, &object.label(), Some(object.text()))
    }

    fn change_statistics(&self, parts: &[String], statement: &StatisticsStatement) -> Result<()> {
        let directory = self.directory()?;
        let candidates = directory.objects.candidates(self.path(), parts)?;
        let Some(found) = candidates
            .iter()
            .find_map(|name| directory.statistics_objects().find(|of| of.name == *name))
        else {
            let message = format!("statistics object \"{}\" does not exist", parts.join("."));
            if !statement.is_optional {
                return fail(SqlState::UNDEFINED_OBJECT, message);
            }
            self.settings.notify_skipped(message);
            return Ok(());
        };
        let (table, mut name, mut object) = (
            self.lock_owned(&found.table.name)?,
            found.name,
            found.object,
        );
        self.annotate(table.name(), Subject::Table, &object.label(), None)?;
        match &statement.action {
            StatisticsAction::Create { .. } | StatisticsAction::Drop => return Ok(()),
            StatisticsAction::Rename(to) => name = name.sibling(to),
            StatisticsAction::SetSchema(schema) => {
                name = self.new_full_name(&[schema.clone(), name.name])?
            }
            StatisticsAction::SetTarget(target) => object.target = statistics_target(*target)?,
            StatisticsAction::SetOwner(role) => refuse(&[(
                self.user(role)?.oid != Rights::of_table(table.table()).owner,
                "a statistics object with another owner than its table",
            )])?,
        }
        self.store_statistics(table.name(), &name, object)
    }
}
