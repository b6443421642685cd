//! `MATCH ... AGAINST`.

use aurora_datum::{Datum, Result, SqlState, Type};
use sqlparser::ast;

use super::convert::converted_to;
use super::fault;
use crate::bind::Binder;
use crate::bind::expr::literal::text_constant;
use crate::bind::function::resolve;
use crate::catalog::mysql::{MySqlKey, notes};
use crate::execute::evaluate_constant;
use crate::plan::{Comparison, Expr, ExprKind, SortKey, fulltext};

fn relevance(arguments: Vec<Expr>) -> Result<Expr> {
    Ok(Expr::new(
        ExprKind::Call(resolve("mysql_relevance", &arguments)?.function, arguments),
        Type::Float8,
    ))
}

/// Without ORDER BY, the rows of a search come with the most relevant first.
pub fn relevance_order(conditions: &[Expr]) -> Result<Option<SortKey>> {
    let value = fulltext::required_search(conditions)
        .map(|arguments| relevance(arguments.to_vec()))
        .transpose()?;
    Ok(value.map(|value| SortKey {
        descending: true,
        ..SortKey::ascending(value)
    }))
}

/// The search that `MATCH ... AGAINST > 0` implies.
pub(super) fn implied_search(left: &Expr, comparison: Comparison, right: &Expr) -> Option<Expr> {
    let search = fulltext::as_condition(left).filter(|_| comparison == Comparison::Gt)?;
    let bound = converted_to(right.clone(), Type::Float8).ok()?;
    matches!(bound.kind, ExprKind::Constant(Datum::Float8(least)) if least >= 0.0).then_some(search)
}

impl Binder<'_> {
    pub(super) fn match_against(
        &mut self,
        mode: &ast::Expr,
        text: &ast::Expr,
        columns: &[&ast::Expr],
    ) -> Result<Expr> {
        let is_boolean =
            matches!(mode, ast::Expr::Value(of) if of.value == ast::Value::Boolean(true));
        let text = converted_to(self.expr(text)?, Type::Text)?;
        if self.level.has_column_in(&text.slots()) {
            return fault(
                SqlState::INVALID_PARAMETER_VALUE,
                1210,
                "Incorrect arguments to AGAINST",
            );
        }
        let columns = self.exprs(columns.iter().copied())?;
        let Some((columns, has_ngrams, [table, index])) = self.fulltext_key(&columns) else {
            return fault(
                SqlState::UNDEFINED_OBJECT,
                1191,
                "Can't find FULLTEXT index matching the column list",
            );
        };
        let (order, is_constant) = (
            columns[0].shape.text_collation.order(),
            matches!(text.kind, ExprKind::Constant(_)),
        );
        let mut search = fulltext::search(order, has_ngrams, is_boolean, text);
        if is_constant {
            search = Expr::constant(
                evaluate_constant(&search, 0, &Default::default())?,
                search.ty,
            );
        }
        relevance(vec![
            fulltext::document(order, has_ngrams, columns),
            search,
            table,
            index,
        ])
    }

    /// The columns in the order of their key, whether it has n-grams, and the names of its table and its index.
    fn fulltext_key(&self, columns: &[Expr]) -> Option<(Vec<Expr>, bool, [Expr; 2])> {
        let first = columns.first()?.as_slot()?;
        let (table, slots) = self
            .visible_relations()
            .flat_map(|of| &of.table)
            .find(|(_, slots)| slots.contains(&first))?;
        let table = table.table();
        let column = |id: u16| {
            let position = table.schema.columns().iter().position(|of| of.id == id)?;
            columns
                .iter()
                .find(|of| of.as_slot() == Some(slots[position]))
                .cloned()
        };
        table
            .indexes
            .iter()
            .filter(|index| index.is_ready())
            .find_map(|index| {
                let key = notes::of_member::<MySqlKey>(table, index.name(), notes::KEY)
                    .filter(|key| key.is_fulltext && key.parts.len() == columns.len())?;
                let ordered = key
                    .parts
                    .iter()
                    .map(|part| column(part.column()?))
                    .collect::<Option<_>>()?;
                Some((
                    ordered,
                    key.has_ngrams,
                    [text_constant(&table.name), text_constant(index.name())],
                ))
            })
    }
}
