//! `MATCH ... AGAINST`.

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_sql_catalog::mysql::{MySqlKey, notes};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{
    Aggregate, AggregateCall, Comparison, Expr, ExprKind, Plan, Query, Slot, SortKey, SubqueryKind,
    fulltext, substitute,
};
use sqlparser::ast;

use super::convert::converted_to;
use super::fault;
use super::group::any_value_marker;
use super::types::integer;
use crate::bind::expr::literal::text_constant;
use crate::bind::expr::subquery::subquery;
use crate::bind::function::resolve;
use crate::bind::{Binder, unsupported};

fn relevance(arguments: Vec<Expr>) -> Result<Expr> {
    Ok(Expr::new(
        ExprKind::Call(resolve("mysql_relevance", &arguments)?.function, arguments),
        Type::Float8,
    ))
}

/// Without ORDER BY, the rows of a search come with the most relevant first.
pub fn relevance_order(conditions: &[Expr]) -> Result<Option<SortKey>> {
    let value = fulltext::required_search(conditions)
        .map(|arguments| relevance([arguments, &[Expr::boolean(true)]].concat()))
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
        options: [&ast::Expr; 2],
        text: &ast::Expr,
        columns: &[&ast::Expr],
    ) -> Result<Expr> {
        let [is_boolean, expands] = options.map(|option| matches!(option, ast::Expr::Value(of) if of.value == ast::Value::Boolean(true)));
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
        let is_searchable = self.is_searchable(&columns, &table)?;
        let mut arguments = vec![
            fulltext::document(order, has_ngrams, columns),
            search,
            table,
            index,
            is_searchable,
        ];
        if expands {
            arguments[1] = self.expanded_search(arguments.clone())?;
        }
        relevance(arguments)
    }

    /// The condition that the transaction has not written the document of these columns.
    fn is_searchable(&self, columns: &[Expr], table_name: &Expr) -> Result<Expr> {
        let found = columns[0].as_slot().and_then(|slot| self.table_of(slot));
        let found = found.and_then(|(relation, ..)| relation.table.as_ref());
        let Some((table, slots)) = found.filter(|_| self.is_statement) else {
            return Ok(Expr::boolean(true));
        };
        // A query may group by the document's columns alone.
        let key = table.key().into_iter().map(|at| {
            let ty = table.columns[at].ty;
            Expr::call(any_value_marker(), vec![Expr::slot(slots[at], ty)], ty)
        });
        let is_read = |slot: &Slot| columns.iter().any(|of| of.as_slot() == Some(*slot));
        let positions = (0_i64..).zip(slots).filter(|(_, slot)| is_read(slot));
        let mut arguments = vec![table_name.clone()];
        arguments.extend(key.chain(positions.map(|(at, _)| integer(at))));
        let function = resolve("mysql_is_searchable", &arguments)?.function;
        Ok(Expr::call(function, arguments, Type::Bool))
    }

    /// A subquery that runs the search with these arguments, and adds the words of the rows that it finds.
    fn expanded_search(&mut self, mut arguments: Vec<Expr>) -> Result<Expr> {
        let read = arguments[0].slots();
        let found = self
            .visible_relations()
            .flat_map(|of| &of.table)
            .find(|(_, slots)| slots.iter().any(|slot| read.contains(slot)));
        let Some((table, slots)) = found.filter(|_| self.is_statement).cloned() else {
            return unsupported("WITH QUERY EXPANSION in a table's definition");
        };
        let (rows, own) = self.table_rows(table.clone(), table.short_name());
        let own = own.into_iter().map(|slot| Expr::slot(slot, Type::Unknown));
        let own = Vec::from_iter(slots.into_iter().zip(own));
        substitute(&mut arguments[0], &own);
        substitute(&mut arguments[4], &own);
        let (documents, result) = (self.new_slot("documents"), self.new_slot("search"));
        let search = fulltext::expanded(arguments[1].clone(), Expr::slot(documents, Type::Bytea));
        let joined = vec![arguments[0].clone(), Expr::null(Type::Bytea)];
        let call = AggregateCall {
            slot: documents,
            function: resolve("string_agg", &joined)?.function,
            arguments: joined,
            distinct: false,
            filter: None,
            order: Vec::new(),
        };
        let all = Aggregate {
            input: rows
                .plan
                .filtered(Vec::from_iter(fulltext::as_condition(&relevance(
                    arguments,
                )?))),
            keys: Vec::new(),
            sets: vec![Vec::new()],
            calls: vec![call],
            groupings: Vec::new(),
            presorted: Vec::new(),
            rows: 1.0,
        };
        let plan = Plan::Aggregate(Box::new(all)).computing(vec![(result, search)]);
        Ok(subquery(
            SubqueryKind::Scalar,
            Query::new(plan, vec![result]),
            Type::Bytea,
        ))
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
