//! Generated columns, and the invisible primary key that a table may get.

use std::sync::Arc;

use aurora_datum::{Error, Result, Type, Volatility};
use aurora_engine::{Generation, ReferenceAction};
use aurora_scan::expr::{ColumnName, Expr};
use aurora_sql_binder::bind_generated;
use aurora_sql_catalog::ColumnDefault;
use aurora_sql_catalog::mysql::notes::Generated;
use aurora_sql_catalog::mysql::{
    Collation, IntSize, KeyKind, MySqlKey, MySqlKeyPart, MySqlType, PRIMARY,
};
use aurora_sql_plan::ExprKind;
use aurora_sql_syntax::mysql::ddl::Action;
use aurora_sql_syntax::{mysql, refuse};

use super::columns::Column;
use super::design::Design;
use super::{fault, is_same_name};
use crate::schema::Ddl;

const ROW_ID: &str = "my_row_id";
/// A column has copies of the expressions of the generated columns that it reads, so its own could grow exponentially.
const PARTS_MAX: usize = 1000;

/// Whether an operation depends on more than its operands and the time zone, as `NOW()` does.
fn varies_beyond_zone(part: &aurora_sql_plan::Expr) -> bool {
    let mut has_instant = part.ty == Type::TimestampTz;
    part.each_operand(&mut |operand| has_instant |= operand.ty == Type::TimestampTz);
    match (&part.kind, part.own_volatility()) {
        (ExprKind::Cast(_), _) | (_, Volatility::Immutable) => false,
        (ExprKind::Call(..), Volatility::Stable) => !has_instant || part.slots().is_empty(),
        _ => true,
    }
}

impl Column {
    pub fn is_virtual(&self) -> bool {
        self.sql.mysql_generated().is_some_and(|of| !of.is_stored)
    }
}

impl Design {
    /// Refuses what MySQL does not allow for the generated column at a position.
    fn check_generated(&self, at: usize, generated: &Generated) -> Result<()> {
        let (own, name) = (&self.columns[at], self.columns[at].name());
        for id in generated.text.columns() {
            let (number, what) = match self.columns.iter().enumerate().find(|(_, of)| of.id == id) {
                None => (3108, "a column that is dropped"),
                Some((_, read)) if read.is_auto() => (3109, "an auto-increment column"),
                Some((other, read)) if other >= at && read.sql.mysql_generated().is_some() => {
                    (3107, "itself or a later generated column")
                }
                Some(_) => continue,
            };
            return fault(
                number,
                format!("Generated column '{name}' cannot refer to {what}"),
            );
        }
        let mut primary = self.primary_key().into_iter().flat_map(|key| &key.parts);
        if own.is_virtual() && primary.any(|part| part.column() == Some(own.id)) {
            return fault(
                3106,
                format!("Virtual column '{name}' cannot be in the primary key; declare it STORED"),
            );
        }
        for key in self
            .foreign_keys
            .iter()
            .filter(|key| key.columns.contains(&own.id))
        {
            if own.is_virtual() {
                return fault(
                    3733,
                    format!(
                        "Foreign key '{}' uses virtual column '{name}'; declare it STORED",
                        key.name
                    ),
                );
            } else if key.on_delete == ReferenceAction::SetNull
                || matches!(
                    key.on_update,
                    ReferenceAction::SetNull | ReferenceAction::Cascade
                )
            {
                return fault(
                    3104,
                    format!(
                        "The action of foreign key '{}' would set generated column '{name}'",
                        key.name
                    ),
                );
            }
        }
        Ok(())
    }

    /// The engine computes a generated column only from plain ones. So each generated input gives way to its expression.
    fn with_plain_inputs(&self, expr: &Expr) -> Result<Expr> {
        let whole = expr.replace_columns(&mut |name| {
            let read = self
                .columns
                .iter()
                .find(|of| *name == ColumnName::Id(of.id));
            match read.and_then(|of| of.sql.generation.as_ref()) {
                Some(generation) => Expr::decode(&generation.expr)
                    .map_err(|_| Error::unsupported("so long a chain of generated columns")),
                None => Ok(Expr::Column(name.clone())),
            }
        })?;
        refuse(&[(
            whole.parts(PARTS_MAX) > PARTS_MAX,
            "so long a chain of generated columns",
        )])
        .map(|()| whole)
    }
}

impl Ddl<'_> {
    /// Notes the expression that an action declares. All columns must have their ids, because it may read later ones.
    pub(super) fn declare_generation(&self, design: &mut Design, action: &Action) -> Result<()> {
        if let Action::AddColumn(def) | Action::ChangeColumn(_, def) = action
            && let Some(text) = &def.generation
        {
            let generated = Generated {
                text: design.row_text(&self.with_logged_literals(text)?)?,
                is_stored: def.is_stored,
                is_lenient: !self.settings.mysql.is_strict || self.logged().is_some(),
                is_in_zone: false,
            };
            if let Some(column) = design
                .columns
                .iter_mut()
                .find(|of| is_same_name(of.name(), &def.name))
            {
                column.declare(|of| of.generated = Some(generated));
            }
        }
        Ok(())
    }

    /// Gives each generated column the expression that the engine computes.
    pub(super) fn bind_generations(&self, design: &mut Design, is_altered: bool) -> Result<()> {
        for at in 0..design.columns.len() {
            let column = &design.columns[at].sql;
            let Some(generated) = column.mysql_generated() else {
                continue;
            };
            design.check_generated(at, generated)?;
            let text = generated
                .text
                .with_names(|id| design.column(id).map_or("", Column::name));
            let columns = Vec::from_iter(design.columns.iter().map(|of| of.sql.clone()));
            let bound = mysql::parse_expr(&text).and_then(|tree| {
                self.binding(|names| bind_generated((&text, Some(names)), &tree, &columns, column))
            });
            let (value, slots) = bound.map_err(Error::without_position)?;
            let is_in_zone = self.stored_expr(&columns, &value, slots).is_none();
            let follows_reader = |of: &Column| {
                of.is_virtual() && of.sql.mysql_generated().is_some_and(|of| of.is_in_zone)
            };
            let generated = Generated {
                is_in_zone: is_in_zone
                    || (generated.text.columns())
                        .any(|id| design.column(id).is_some_and(follows_reader)),
                ..generated.clone()
            };
            let stored = self
                .translating(&columns, slots, |to| {
                    to.generated_value(&value, column, &generated)
                })
                .filter(|_| !is_in_zone || !value.contains(&varies_beyond_zone));
            let Some(stored) = stored else {
                let message = format!(
                    "Expression of generated column '{}' depends on more than its row",
                    column.name
                );
                return fault(3763, message);
            };
            if is_in_zone && generated.is_stored && is_altered {
                self.check_logged_zone(&column.name)?;
            }
            let generation = Generation {
                expr: design
                    .with_plain_inputs(&design.with_ids(&stored)?)?
                    .encode(),
                // PostgreSQL's clients see this. No server has the function, so their dumps cannot get another meaning.
                text: format!("mysql_expression('{}')", text.replace('\'', "''")),
            };
            design.columns[at].sql.generation = Some(Arc::new(generation));
            design.columns[at].declare(|of| of.generated = Some(generated));
        }
        Ok(())
    }

    /// Applies `sql_generate_invisible_primary_key` and `sql_require_primary_key` to a new table.
    pub(super) fn provide_primary_key(&self, design: &mut Design) -> Result<()> {
        if design.primary_key().is_some() || !self.settings.mysql.generates_primary_key {
            return self.require_primary_key(design);
        } else if design.named(ROW_ID).is_some() {
            return fault(
                4108,
                format!(
                    "Failed to generate invisible primary key. Column '{ROW_ID}' already exists."
                ),
            );
        } else if design.columns.iter().any(Column::is_auto) {
            return fault(
                4109,
                "Failed to generate invisible primary key. Auto-increment column already exists.",
            );
        }
        let mut column = Column::new(
            ROW_ID,
            MySqlType::Int {
                size: IntSize::Big,
                unsigned: true,
            },
            Collation::BINARY,
        )?;
        column.narrow();
        column.declare(|of| of.is_invisible = true);
        (column.id, column.sql.default) = (design.new_id()?, ColumnDefault::Auto { always: false });
        design.keys.insert(
            0,
            MySqlKey::new(
                PRIMARY,
                KeyKind::Primary,
                vec![MySqlKeyPart::whole(column.id)],
            ),
        );
        design.columns.insert(0, column);
        Ok(())
    }

    pub(super) fn require_primary_key(&self, design: &Design) -> Result<()> {
        match self.settings.mysql.requires_primary_key && design.primary_key().is_none() {
            true => fault(
                3750,
                "the table has no primary key; add one, or unset sql_require_primary_key",
            ),
            false => Ok(()),
        }
    }
}

impl Design {
    /// A generated key stays the first column, even if another is placed `FIRST`.
    pub(super) fn keep_generated_key_first(&mut self, old: &aurora_sql_catalog::SqlTable) {
        let had_it = old
            .columns
            .first()
            .is_some_and(|of| of.name == ROW_ID && of.is_invisible());
        if let Some(at) = self
            .columns
            .iter()
            .position(|of| had_it && of.name() == ROW_ID && of.is_auto())
        {
            self.columns[..=at].rotate_right(1);
        }
    }
}
