//! ORDER BY and LIMIT.

use aurora_datum::{Result, SqlState, Type};
use aurora_sql_plan::{Comparison, Expr, Plan, Slot, SortKey};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::computed_count;
use aurora_sql_syntax::{Dialect, name_of, parse_expr, refuse};
use sqlparser::ast;

use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::literal::integer_constant;
use crate::bind::expr::without_parentheses;
use crate::bind::query::select::Output;
use crate::bind::scope::Clause;
use crate::bind::{Binder, mysql, syntax_error, unsupported};

/// The clauses that follow the body of a query.
#[derive(Clone, Copy, Default)]
pub(crate) struct Tail<'t> {
    pub order: &'t [ast::OrderByExpr],
    pub offset: Option<&'t ast::Expr>,
    pub count: Option<&'t ast::Expr>,
    pub fetch: Option<&'t ast::Fetch>,
    pub locks: &'t [ast::LockClause],
}

impl<'t> Tail<'t> {
    pub fn of(query: &'t ast::Query) -> Result<Tail<'t>> {
        let ast::Query {
            with: _,
            body: _,
            order_by,
            limit_clause,
            fetch,
            locks,
            for_clause,
            settings,
            format_clause,
            pipe_operators,
        } = query;
        let is_foreign = for_clause.is_some()
            || settings.is_some()
            || format_clause.is_some()
            || !pipe_operators.is_empty();
        refuse(&[
            (is_foreign, "this clause of a query"),
            (
                fetch.as_ref().is_some_and(|fetch| fetch.percent),
                "FETCH PERCENT",
            ),
        ])?;
        let order = match order_by {
            None => &[][..],
            Some(ast::OrderBy {
                kind: ast::OrderByKind::Expressions(keys),
                interpolate: None,
            }) => keys,
            Some(_) => return unsupported("this form of ORDER BY"),
        };
        let (count, offset) = match limit_clause {
            None => (None, None),
            Some(ast::LimitClause::LimitOffset {
                limit,
                offset,
                limit_by,
            }) if limit_by.is_empty() => {
                (limit.as_ref(), offset.as_ref().map(|offset| &offset.value))
            }
            Some(ast::LimitClause::OffsetCommaLimit { offset, limit }) => {
                (Some(limit), Some(offset))
            }
            Some(_) => {
                return syntax_error(
                    "this form of LIMIT is not PostgreSQL's: use LIMIT and OFFSET",
                );
            }
        };
        if count.is_some() && fetch.is_some() {
            return syntax_error("a query cannot have both LIMIT and FETCH");
        }
        Ok(Tail {
            order,
            offset,
            count,
            fetch: fetch.as_ref(),
            locks,
        })
    }

    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
            && self.offset.or(self.count).is_none()
            && self.fetch.is_none()
            && self.locks.is_empty()
    }
}

/// The output column that a key of ORDER BY, GROUP BY or DISTINCT ON names, numbers or repeats.
pub(crate) fn find_output(
    dialect: Dialect,
    tree: &ast::Expr,
    outputs: &[Output<'_>],
    clause: &str,
) -> Result<Option<usize>> {
    match without_parentheses(tree) {
        ast::Expr::Identifier(name) => {
            let name = name_of(name);
            let mut named = (0..outputs.len()).filter(|position| {
                outputs[*position]
                    .name
                    .as_ref()
                    .is_some_and(|own| dialect.same_column(own, &name))
            });
            let first = named.next();
            if first.is_some_and(|first| {
                named.any(|other| outputs[other].value != outputs[first].value)
            }) {
                return fail(
                    SqlState::AMBIGUOUS_COLUMN,
                    format!("{clause} \"{name}\" is ambiguous"),
                );
            }
            Ok(first)
        }
        ast::Expr::Value(value) if !matches!(value.value, ast::Value::Placeholder(_)) => {
            let visible = outputs
                .iter()
                .filter(|output| output.name.is_some())
                .count();
            match value.to_string().parse::<usize>() {
                Ok(number) if (1..=visible).contains(&number) => Ok(Some(number - 1)),
                Ok(number) => fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    format!("{clause} position {number} is not in select list"),
                ),
                Err(_) if dialect == Dialect::MySql => Ok(None),
                Err(_) => syntax_error(format!("non-integer constant in {clause}")),
            }
        }
        tree => Ok(outputs
            .iter()
            .position(|output| output.tree.map(without_parentheses) == Some(tree))),
    }
}

/// A sort key with the direction that was written.
pub(crate) fn directed(dialect: Dialect, value: Expr, key: &ast::OrderByExpr) -> Result<SortKey> {
    let ast::OrderByExpr {
        expr: _,
        options: ast::OrderByOptions { sort, nulls_first },
        with_fill,
    } = key;
    refuse(&[(with_fill.is_some(), "WITH FILL")])?;
    check_comparable(value.ty)?;
    let descending = match sort {
        None | Some(ast::OrderBySort::Asc) => false,
        Some(ast::OrderBySort::Desc) => true,
        Some(ast::OrderBySort::Using(operator)) => match operator.to_string().as_str() {
            "<" => false,
            ">" => true,
            other => return unsupported(format_args!("ORDER BY ... USING {other}")),
        },
    };
    Ok(SortKey {
        value,
        descending,
        nulls_first: nulls_first.unwrap_or(descending == (dialect == Dialect::Postgres)),
    })
}

impl Binder<'_> {
    /// A sort key of an aggregate or a window, which cannot name an output column.
    pub(crate) fn sort_key(&mut self, key: &ast::OrderByExpr) -> Result<SortKey> {
        let value = self.expr(&key.expr)?;
        let value = self.typed(value)?;
        directed(self.dialect, self.sort_value(value)?, key)
    }

    /// What a value is sorted by.
    pub(crate) fn sort_value(&self, value: Expr) -> Result<Expr> {
        if self.is_mysql() {
            mysql::order_key(value)
        } else {
            self.collated(Comparison::Lt, value)
        }
    }

    /// What is equal for the values of one group.
    pub(crate) fn group_value(&self, value: Expr) -> Result<Expr> {
        if self.is_mysql() {
            mysql::equality_key(value)
        } else {
            self.collated(Comparison::Eq, value)
        }
    }

    pub(crate) fn check_no_own_column(&self, value: &Expr, construct: &str) -> Result<()> {
        let read = value.slots();
        let mut own = self
            .level
            .scope
            .relations
            .iter()
            .flat_map(|relation| &relation.columns);
        match own.any(|column| read.contains(&column.slot)) {
            true => fail(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("{construct} must not contain columns"),
            ),
            false => Ok(()),
        }
    }

    fn row_count(
        &mut self,
        tree: Option<&ast::Expr>,
        clause: &'static str,
    ) -> Result<Option<Expr>> {
        let Some(tree) = tree else { return Ok(None) };
        if self.is_mysql() {
            return self.mysql_row_count(tree).map(Some);
        }
        let count = self.clause_number(tree, clause)?;
        self.check_no_own_column(&count, clause)?;
        self.expect(count, Type::Int8, clause).map(Some)
    }

    /// Binds an expression in a place where the parser may take only a number.
    pub(crate) fn clause_number(&mut self, tree: &ast::Expr, clause: &'static str) -> Result<Expr> {
        match computed_count(tree) {
            Some(text) => parse_expr(text)
                .and_then(|tree| self.expr_in(Clause::Plain(clause), &tree))
                .map_err(aurora_datum::Error::without_position),
            None => self.expr_in(Clause::Plain(clause), tree),
        }
    }

    /// Applies OFFSET and LIMIT. `order` has the slots of the sort keys.
    pub(crate) fn limit(&mut self, input: Plan, tail: Tail<'_>, order: Vec<Slot>) -> Result<Plan> {
        let offset = self.row_count(tail.offset, "OFFSET")?;
        let count = match tail.fetch {
            Some(fetch) => self
                .row_count(fetch.quantity.as_ref(), "FETCH")?
                .or(Some(integer_constant(1))),
            None => self.row_count(tail.count, "LIMIT")?,
        };
        let ties = match tail.fetch {
            Some(fetch) if fetch.with_ties && order.is_empty() => {
                return syntax_error("WITH TIES needs an ORDER BY clause");
            }
            Some(fetch) if fetch.with_ties && self.views.is_empty() => {
                if tail
                    .locks
                    .iter()
                    .any(|lock| lock.nonblock == Some(ast::NonBlock::SkipLocked))
                {
                    return syntax_error(
                        "SKIP LOCKED and WITH TIES options cannot be used together",
                    );
                }
                if count == Some(Expr::null(Type::Int8)) {
                    return fail(
                        SqlState("2201W"),
                        "row count cannot be null in FETCH FIRST ... WITH TIES clause",
                    );
                }
                order
            }
            Some(fetch) if fetch.with_ties => order,
            _ => Vec::new(),
        };
        Ok(match (&offset, &count) {
            (None, None) => input,
            _ => Plan::Limit {
                input: Box::new(input),
                offset,
                count,
                ties,
                counts_all: false,
            },
        })
    }
}
