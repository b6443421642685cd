//! WITH queries, recursive ones too.

use aurora_datum::{Modifier, Result, SqlState, Type, common_type};
use sqlparser::ast::{self, SetExpr};

use crate::bind::compare::check_comparable;
use crate::bind::order::Tail;
use crate::bind::query::is_all;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, unsupported};
use crate::error::fail;
use crate::plan::{Expr, ExprKind, JoinKind, Plan, SetKind};
use crate::syntax::{name_of, refuse};

/// WITH queries in one statement. Each can make the plan one level deeper.
const COMMON_TABLES_MAX: usize = 200;
/// So many readers of a NOT MATERIALIZED query get a copy of their own, which their conditions can reach.
const COPIES_MAX: usize = 4;
/// No copies are made in a statement that has so many WITH queries, because copies of nested ones multiply.
const COPYING_TABLES_MAX: usize = 32;

pub(super) struct CommonTable {
    name: String,
    columns: Vec<Column>,
    source: Source,
}

enum Source {
    /// The positions of its copies among the statement's shared queries. The first serves all remaining readers.
    Shared(Vec<usize>),
    /// A query that depends on an outer row. It is moved to the place that reads it.
    Correlated(Option<Plan>),
    /// The query follows the one that is being bound.
    Later,
    /// The query is being bound, and this part of it must not read it.
    Unfinished,
    WorkTable {
        id: usize,
        is_read: bool,
    },
}

pub(super) fn invalid_recursion<T>(place: &str) -> Result<T> {
    fail(
        SqlState::INVALID_RECURSION,
        format!("a recursive reference must not appear {place}"),
    )
}

/// Refuses the operators whose result on the rows of one round says nothing about all rounds.
fn check_step(step: &Plan) -> Result<()> {
    // Records that nest deeper in each round would overflow the stack.
    let is_record = |field: &Expr| field.ty.element().unwrap_or(field.ty) == Type::Record;
    let nests = step.contains(
        &|expr| matches!(&expr.kind, ExprKind::Record(_, fields) if fields.iter().any(is_record)),
    );
    refuse(&[(nests, "a row within a row in a recursive query")])?;
    let mut place = None;
    step.walk(&mut |plan| match plan {
        Plan::Aggregate(aggregate)
            if !aggregate.calls.is_empty() && aggregate.input.reads_work_table() =>
        {
            place = Some("below an aggregate")
        }
        Plan::Join(join)
            if join.kind != JoinKind::Inner && join.right.reads_work_table()
                || join.kind == JoinKind::Full && join.left.reads_work_table() =>
        {
            place = Some("within an outer join");
        }
        _ => {}
    });
    place.map_or(Ok(()), invalid_recursion)
}

/// Gives the first columns the names of an alias.
pub(super) fn rename(columns: &mut [Column], alias: &ast::TableAlias) -> Result<()> {
    let ast::TableAlias {
        explicit: _,
        name,
        columns: names,
        at,
    } = alias;
    refuse(&[(
        at.is_some() || names.iter().any(|name| name.data_type.is_some()),
        "a column definition list",
    )])?;
    if names.len() > columns.len() {
        let message = format!(
            "\"{}\" has {} columns available but {} columns specified",
            name_of(name),
            columns.len(),
            names.len()
        );
        return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
    }
    columns
        .iter_mut()
        .zip(names)
        .for_each(|(column, name)| column.name = name_of(&name.name));
    Ok(())
}

impl Binder<'_> {
    /// Binds something with the queries of a WITH clause in scope.
    pub(super) fn with<T>(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let depth = self.common_tables.len();
        if let Some(ast::With {
            with_token: _,
            recursive,
            cte_tables,
        }) = with
        {
            // With RECURSIVE the later names are in scope too, and hide stored tables.
            let later = cte_tables
                .iter()
                .filter(|_| *recursive)
                .map(|cte| CommonTable {
                    name: name_of(&cte.alias.name),
                    columns: Vec::new(),
                    source: Source::Later,
                });
            self.common_tables.extend(later);
            let own = self.common_tables.len();
            for cte in cte_tables {
                self.define_common_table(cte, *recursive, own)
                    .map_err(|error| self.locate(error, &cte.alias))?;
            }
        }
        let bound = bind(self);
        self.common_tables.truncate(depth);
        bound
    }

    fn define_common_table(&mut self, cte: &ast::Cte, recursive: bool, depth: usize) -> Result<()> {
        let ast::Cte {
            alias,
            query,
            from,
            materialized,
            closing_paren_token: _,
        } = cte;
        refuse(&[(from.is_some(), "FROM after a WITH query")])?;
        if self.shared.len().max(self.common_tables.len() - depth) >= COMMON_TABLES_MAX {
            let message = format!("a statement can have at most {COMMON_TABLES_MAX} WITH queries");
            return fail(SqlState::STATEMENT_TOO_COMPLEX, message);
        }
        let name = name_of(&alias.name);
        if self.common_tables[depth..]
            .iter()
            .any(|known| known.name == name)
        {
            return fail(
                SqlState::DUPLICATE_ALIAS,
                format!("WITH query name \"{name}\" specified more than once"),
            );
        }
        let mut rows = match recursive {
            true => {
                self.common_tables.push(CommonTable {
                    name: name.clone(),
                    columns: Vec::new(),
                    source: Source::Unfinished,
                });
                let rows = self.recursive_query(query, alias, self.common_tables.len() - 1)?;
                self.common_tables.pop();
                rows
            }
            false => self.query(query)?,
        };
        rename(&mut rows.columns, alias)?;
        let columns = rows.columns.clone();
        let source = match rows.plan.outer_slots().is_empty() && !rows.plan.reads_work_table() {
            true => {
                let is_copied = *materialized == Some(ast::CteAsMaterialized::NotMaterialized)
                    && !recursive
                    && !self.writes
                    && !rows.plan.is_volatile();
                let mut copies = vec![self.shared.len()];
                self.shared.push(rows.into_query());
                while is_copied
                    && copies.len() < COPIES_MAX
                    && self.shared.len() < COPYING_TABLES_MAX
                {
                    let copy = self.query(query)?.into_query();
                    copies.push(self.shared.len());
                    self.shared.push(copy);
                }
                Source::Shared(copies)
            }
            false => Source::Correlated(Some(rows.plan)),
        };
        self.common_tables.push(CommonTable {
            name,
            columns,
            source,
        });
        Ok(())
    }

    /// A query of WITH RECURSIVE, which need not read itself. `own` is its position among the WITH queries.
    fn recursive_query(
        &mut self,
        query: &ast::Query,
        alias: &ast::TableAlias,
        own: usize,
    ) -> Result<Rows> {
        let SetExpr::SetOperation {
            left,
            op: ast::SetOperator::Union,
            set_quantifier,
            right,
        } = &*query.body
        else {
            return self.query(query);
        };
        refuse(&[(
            !Tail::of(query)?.is_empty(),
            "ORDER BY, LIMIT or FOR UPDATE after a union in WITH RECURSIVE",
        )])?;
        let all = is_all(*set_quantifier)?;
        self.with(query.with.as_ref(), |binder| {
            let mut first = binder.body(left, Tail::default(), &[])?;
            if binder.is_mysql() {
                first = binder.mysql_result(first)?;
            }
            let mut columns = binder.fresh_columns(&first.columns);
            rename(&mut columns, alias)?;
            let id = binder.new_slot("recursion");
            binder.common_tables[own].columns = columns.clone();
            binder.common_tables[own].source = Source::WorkTable { id, is_read: false };
            let step = binder.set_input(right)?;
            if matches!(binder.common_tables[own].source, Source::WorkTable { is_read: false, .. }) || step.columns.len() != columns.len() {
                return binder.combined(SetKind::Union, all, first, step);
            }
            check_step(&step.plan)?;
            for (number, (column, later)) in (1..).zip(columns.iter().zip(&step.columns)) {
                if binder.is_mysql() {
                    break;
                }
                let overall = common_type(&[column.ty, later.ty], "UNION")?;
                if overall != column.ty {
                    let message = format!("column {number} has type {} in the non-recursive term but type {overall} overall: cast it there", column.ty);
                    return fail(SqlState::DATATYPE_MISMATCH, message);
                }
                if !all {
                    check_comparable(overall)?;
                }
            }
            for (column, later) in columns.iter_mut().zip(&step.columns) {
                if column.modifier != later.modifier && !binder.is_mysql() {
                    column.modifier = Modifier::None;
                }
            }
            let (first, step) = (Box::new(first.into_query()), Box::new(binder.conformed(step, &columns)?));
            let slots = columns.iter().map(|column| column.slot).collect();
            Ok(Rows { plan: Plan::Recursive { id, first, step, all, slots }, columns })
        })
    }

    /// The rows of the WITH query of this name, if there is one.
    pub(super) fn common_table(&mut self, name: &str) -> Result<Option<Rows>> {
        let Some(position) = self
            .common_tables
            .iter()
            .rposition(|known| known.name == name)
        else {
            return Ok(None);
        };
        let defined = self.common_tables[position].columns.clone();
        let columns = self.fresh_columns(&defined);
        let slots = columns.iter().map(|column| column.slot).collect();
        let plan = match &mut self.common_tables[position].source {
            Source::Shared(copies) => Plan::Shared {
                index: copies
                    .split_off(1.max(copies.len() - 1))
                    .pop()
                    .unwrap_or(copies[0]),
                slots,
            },
            Source::Correlated(plan) => match plan.take() {
                Some(plan) => {
                    return Ok(Some(Rows {
                        plan,
                        columns: defined,
                    }));
                }
                None => {
                    return unsupported(
                        "a second reference to a WITH query that reads an outer row",
                    );
                }
            },
            Source::Later => return unsupported("a reference to a later WITH query"),
            Source::Unfinished => {
                return invalid_recursion("outside of the second part of a UNION");
            }
            Source::WorkTable { is_read: true, .. } => return invalid_recursion("more than once"),
            Source::WorkTable { id, is_read } => {
                *is_read = true;
                Plan::WorkTable { id: *id, slots }
            }
        };
        Ok(Some(Rows { plan, columns }))
    }
}
