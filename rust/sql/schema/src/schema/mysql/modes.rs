//! What applications for older versions of MySQL need: extended columns, and other storage engines.

use aurora_datum::{Error, Result, SqlMode};
use aurora_engine::ReferenceAction;
use aurora_sql_catalog::mysql::MySqlType;
use aurora_sql_catalog::{Catalog, SqlColumn, SqlTable, position_of_id};
use aurora_sql_system::settings::SystemVariable;

use super::columns::Column;
use super::design::Design;
use super::{fault, is_same_name};
use crate::schema::Ddl;

/// The engines that store their own rows, so that an ordinary table can stand for theirs.
const REPLACED_ENGINES: [&str; 6] = ["myisam", "memory", "heap", "archive", "csv", "aria"];
const REFUSED_ENGINES: [&str; 4] = ["blackhole", "federated", "merge", "mrg_myisam"];

impl Column {
    /// Lets it hold the values that only MySQL has, if its type has any.
    pub fn extend(&mut self) {
        self.declare(|of| of.is_extended = of.ty.is_extensible());
    }
}

impl Design {
    /// Whether it was declared with an engine that has no foreign keys.
    fn lacks_foreign_keys(&self) -> bool {
        (self.engine.as_deref()).is_some_and(|name| REPLACED_ENGINES.contains(&name))
    }
}

impl Ddl<'_> {
    pub(super) fn set_engine(&self, design: &mut Design, engine: &str) -> Result<()> {
        self.substitute_engine(engine, &design.name.name)?;
        let was_innodb = !design.lacks_foreign_keys();
        design.engine = Some(engine.to_ascii_lowercase()).filter(|name| name != "innodb");
        if was_innodb && design.lacks_foreign_keys() && !design.foreign_keys.is_empty() {
            return fault(
                3776,
                "Cannot change the storage engine of a table that has a foreign key; drop that first",
            );
        }
        Ok(())
    }

    /// Gives a new table the session's `default_storage_engine`.
    pub(super) fn with_default_engine(&self, mut design: Design) -> Result<Design> {
        let variable = SystemVariable::named("default_storage_engine")?;
        let name = self.settings.show_mysql(variable)?.to_ascii_lowercase();
        design.engine = REPLACED_ENGINES.contains(&&*name).then_some(name);
        Ok(design)
    }

    /// Of the foreign key that was added last, other engines keep only the index.
    pub(super) fn ignore_without_innodb(&self, design: &mut Design) {
        if design.lacks_foreign_keys() {
            design.foreign_keys.pop();
            let name = &design.name.name;
            self.settings.note(
                1105,
                format!("The engine of table '{name}' ignores foreign keys; declare it with ENGINE=InnoDB"),
            );
        }
    }

    fn substitute_engine(&self, engine: &str, table: &str) -> Result<()> {
        let name = engine.to_ascii_lowercase();
        if name == "innodb" {
            return Ok(());
        } else if REFUSED_ENGINES.contains(&&*name) {
            return Err(Error::unsupported(format!("the storage engine {engine}")));
        } else if !REPLACED_ENGINES.contains(&&*name) {
            let message = format!("Unknown storage engine '{engine}'");
            if self.path().sql_mode.has(SqlMode::NO_ENGINE_SUBSTITUTION) {
                return fault(1286, message);
            }
            self.settings.warn(1286, message);
        }
        self.settings.warn(
            1266,
            format!("Using storage engine InnoDB for table '{table}'"),
        );
        Ok(())
    }

    /// Marks a column as extended. That needs no privilege, because the caller was allowed to write the value.
    pub(super) fn extend_column(&self, table: &str, column: &str) -> Result<()> {
        self.allow_format_14()?;
        let mut design = self.design_of(self.lock(table)?.table())?;
        let at = design.position(column)?;
        design.columns[at].extend();
        self.change_to(design)?;
        for child in self.table(table)?.table().definition.referenced.iter() {
            let design = self.design_of(self.table(child)?.table())?;
            for column in self.lagging_columns(&design)? {
                self.extend_column(child, &column)?;
            }
        }
        Ok(())
    }

    /// The columns that are not extended, although ON UPDATE CASCADE gives them the values of one that is.
    fn lagging_columns(&self, design: &Design) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for key in design
            .foreign_keys
            .iter()
            .filter(|of| of.on_update == ReferenceAction::Cascade)
        {
            let Some(parent) = self.catalog()?.table(&key.parent.stored())? else {
                continue;
            };
            for (id, referred) in key.columns.iter().zip(&key.parent_columns) {
                let is_ahead = parent
                    .columns
                    .iter()
                    .any(|of| of.is_extended() && is_same_name(&of.name, referred));
                let lags = |of: &&Column| {
                    is_ahead
                        && of.sql.mysql.is_some()
                        && of.ty.is_extensible()
                        && !of.sql.is_extended()
                };
                names.extend(
                    design
                        .column(*id)
                        .filter(lags)
                        .map(|of| of.name().to_owned()),
                );
            }
        }
        Ok(names)
    }

    /// Extends the columns to which a foreign key cascades the values of an extended one.
    pub(super) fn extend_like_parents(&self, design: &mut Design) -> Result<()> {
        let names = self.lagging_columns(design)?;
        design
            .columns
            .iter_mut()
            .filter(|of| names.contains(&of.sql.name))
            .for_each(Column::extend);
        Ok(())
    }

    /// Extends the columns whose values may need that once they are converted from those of the old table.
    pub(super) fn extend_converted(&self, design: &mut Design, old: &SqlTable) {
        for column in &mut design.columns {
            let from = position_of_id(old.table(), column.id).map(|at| &old.columns[at]);
            if from.is_some_and(|from| self.may_give_special_values(from, column)) {
                column.extend();
            }
        }
    }

    fn may_give_special_values(&self, from: &SqlColumn, to: &Column) -> bool {
        let mode = self.path().sql_mode;
        let is_temporal = from.mysql_type().is_extensible() && !from.ty.is_string();
        match to.ty {
            _ if self.keeps_values(to, from) => from.is_extended(),
            MySqlType::Date | MySqlType::DateTime(_) if is_temporal => from.has_partial_dates(),
            MySqlType::Date | MySqlType::DateTime(_) => {
                !mode.has(SqlMode::NO_ZERO_IN_DATE) || mode.has(SqlMode::ALLOW_INVALID_DATES)
            }
            MySqlType::Enum(_) => !mode.has(SqlMode::STRICT),
            _ => true,
        }
    }

    /// Whether a column takes the stored values of another as they are. Without strict mode, NOT NULL turns nulls into zeros.
    pub(super) fn keeps_values(&self, new: &Column, old: &SqlColumn) -> bool {
        new.keeps_values_of(old)
            && (self.settings.mysql.is_strict || new.sql.nullable || !old.nullable)
    }

    /// Raises the feature level if an older release would misread a column. It reads a zero `TIMESTAMP` as `-infinity`.
    pub(super) fn allow_columns(&self, design: &Design) -> Result<()> {
        let is_new = |of: &Column| match of.ty {
            MySqlType::Set(_) => true,
            MySqlType::Timestamp(_) => false,
            _ => of.sql.is_extended() || !of.sql.digits().is_plain(),
        };
        match design.columns.iter().any(is_new) {
            true => self.allow_format_14(),
            false => Ok(()),
        }
    }

    /// Whether existing rows may get the zero date in a new column.
    pub(super) fn allows_zero_dates(&self) -> bool {
        !self.settings.mysql.is_strict || !self.path().sql_mode.has(SqlMode::NO_ZERO_DATE)
    }
}
