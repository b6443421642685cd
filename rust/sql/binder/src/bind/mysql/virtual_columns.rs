//! Virtual columns that depend on the time zone. Their stored values are the writer's, so a query computes them again.

use aurora_datum::Result;
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::mysql::partitions::with_names_of;
use aurora_sql_plan::{Expr, Slot};
use aurora_sql_syntax::mysql::parse_expr;

use crate::bind::Binder;
use crate::bind::scope::{Clause, Relation, Scope};

/// The expression of such a column. As in MySQL, an index on it keeps what the writer has computed.
fn expression_of(table: &SqlTable, position: usize) -> Option<String> {
    let generated = table.columns[position].mysql_generated()?;
    let mut parts = table.table().indexes.iter().flat_map(|of| of.parts());
    let is_computed = generated.is_in_zone
        && !generated.is_stored
        && !parts.any(|(source, _)| {
            let column = source.column().or(source.collated_column().map(|of| of.0));
            column.map(usize::from) == Some(position)
        });
    is_computed.then(|| with_names_of(table.table(), &generated.text))
}

impl Binder<'_> {
    /// The relation of a stored column in this query or one around it, its table, and the column's position.
    pub(super) fn table_of(&self, slot: Slot) -> Option<(&Relation, &SqlTable, usize)> {
        let levels = std::iter::once(&self.level).chain(&self.outer);
        levels
            .flat_map(|level| &level.scope.relations)
            .find_map(|relation| {
                let (table, slots) = relation.table.as_ref()?;
                Some((relation, &**table, slots.iter().position(|of| *of == slot)?))
            })
    }

    /// The value of a column as this session reads it. Other values stay as they are.
    pub(super) fn in_session_zone(&mut self, stored: Expr) -> Result<Expr> {
        let Some((relation, table, position)) = stored.as_slot().and_then(|of| self.table_of(of))
        else {
            return Ok(stored);
        };
        let Some(text) = expression_of(table, position) else {
            return Ok(stored);
        };
        // An alias has the columns under their own names.
        let scope = Scope::of(Relation::new(String::new(), relation.columns.clone()));
        let (column, tree) = (table.columns[position].clone(), parse_expr(&text)?);
        let variables = self.variables.take();
        let value = self.nested(scope, |binder| {
            binder.expr_in(Clause::Plain("index expressions"), &tree)
        });
        self.variables = variables;
        let value = self.mysql_store(value?, &column)?;
        // An outer join may have replaced the row by nulls.
        let (ty, shape) = (stored.ty, stored.shape);
        let parts = vec![stored.tested_for_null(), Expr::null(ty), value];
        Ok(Expr::case(parts, ty).with_shape(shape))
    }
}
