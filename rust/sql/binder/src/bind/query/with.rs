//! WITH queries, recursive ones too.

use aurora_datum::{Modifier, Result, SqlState, Type, common_type};
use aurora_sql_plan::{Action, Expr, ExprKind, JoinKind, Plan, Query, SetKind, Slot};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::Traversal;
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast::{self, SetExpr};

use crate::bind::expr::compare::check_comparable;
use crate::bind::query::order::Tail;
use crate::bind::query::{change_in, is_all};
use crate::bind::scope::{Column, Scope};
use crate::bind::{Binder, Rows, mysql, unsupported};

/// WITH queries in one statement. Each can make the plan one level deeper.
const COMMON_TABLES_MAX: usize = 200;
/// So many readers of a NOT MATERIALIZED query get a copy of their own, which their conditions can reach.
const COPIES_MAX: usize = 4;
/// No copies are made in a statement that has so many WITH queries, because copies of nested ones multiply.
const COPYING_TABLES_MAX: usize = 32;
/// The same for the queries that read an outer row, in a statement with so many slots.
const COPYING_SLOTS_MAX: usize = 2048;

pub(crate) struct CommonTable {
    pub name: String,
    columns: Vec<Column>,
    source: Source,
}

enum Source {
    /// The positions of its copies among the statement's shared queries. The first serves all remaining readers.
    Shared(Vec<usize>),
    /// A query that depends on an outer row. The first readers take a copy each, and the others share `query`.
    Correlated {
        copies: Vec<Rows>,
        id: Slot,
        query: Box<Query>,
    },
    /// A data change without RETURNING.
    NoRows,
    /// The query is not bound yet. A reference marks it as wanted and fails, and is bound again after it.
    Later { is_wanted: bool },
    /// The query is being bound, and this part of it must not read it.
    Unfinished,
    WorkTable {
        id: usize,
        is_read: bool,
        /// The columns of SEARCH and CYCLE.
        added: Vec<Column>,
    },
}

pub(crate) fn invalid_recursion<T>(place: &str) -> Result<T> {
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

fn refuse_changes(with: Option<&ast::With>) -> Result<()> {
    let mut queries = with.iter().flat_map(|with| &with.cte_tables);
    let has_change = queries.any(|cte| matches!(change_in(&cte.query), Ok(Some(_))));
    refuse(&[(
        has_change,
        "a data change in a WITH clause that is not at the top level",
    )])
}

fn is_plain_term(term: &SetExpr) -> bool {
    match term {
        SetExpr::Query(inner) => inner.with.is_none() && is_plain_term(&inner.body),
        other => !matches!(other, SetExpr::SetOperation { .. }),
    }
}

/// Gives the first columns the names of an alias.
pub(crate) fn rename(columns: &mut [Column], alias: &ast::TableAlias) -> Result<()> {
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
    /// Binds a query with those of a WITH clause in scope.
    pub(crate) fn with(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<Rows>,
    ) -> Result<Rows> {
        refuse_changes(with)?;
        let depth = self.common_tables.len();
        self.top_with(with, |binder| {
            let mut rows = bind(binder)?;
            // A query can read the earlier ones, so those enclose it.
            for table in binder.common_tables.drain(depth..).rev() {
                if let Source::Correlated { id, query, .. } = table.source
                    && rows.plan.outer_slots().contains(&id)
                {
                    let input = Box::new(rows.plan);
                    rows.plan = Plan::With { id, query, input };
                }
            }
            Ok(rows)
        })
    }

    /// As [`Binder::with`], for the clause of the statement itself, which may have data changes.
    pub(crate) fn top_with<T>(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let depth = self.common_tables.len();
        // A locking clause does not reach the queries of WITH.
        let locks = std::mem::take(&mut self.passed_locks);
        let defined = with.map_or(Ok(()), |with| self.define_all(with));
        self.passed_locks = locks;
        let bound = defined.and_then(|()| bind(self));
        self.common_tables.truncate(depth);
        bound
    }

    /// Binds the queries in their order, except that each comes after the later ones that it reads.
    fn define_all(&mut self, with: &ast::With) -> Result<()> {
        let ast::With {
            with_token: _,
            recursive,
            cte_tables,
        } = with;
        // With RECURSIVE the later names are in scope too, and hide stored tables.
        let later = cte_tables
            .iter()
            .filter(|_| *recursive)
            .map(|cte| CommonTable {
                name: name_of(&cte.alias.name),
                columns: Vec::new(),
                source: Source::Later { is_wanted: false },
            });
        let first = self.common_tables.len();
        self.common_tables.extend(later);
        let own = self.common_tables.len();
        let (mut unbound, mut waiting): (Vec<usize>, Vec<usize>) =
            ((0..cte_tables.len()).rev().collect(), Vec::new());
        while let Some(next) = unbound.pop() {
            let (cte, defined) = (&cte_tables[next], self.common_tables.len());
            let Err(error) = self.define_common_table(cte, *recursive, own) else {
                continue;
            };
            self.common_tables.truncate(defined);
            let wanted =
                self.common_tables[first..own].iter_mut().position(|known| {
                    match &mut known.source {
                        Source::Later { is_wanted } => std::mem::take(is_wanted),
                        _ => false,
                    }
                });
            waiting.push(next);
            let Some(wanted) = wanted.filter(|wanted| !waiting.contains(wanted)) else {
                return Err(self.locate(error, &cte.alias));
            };
            // The failed attempt counts towards the limit on WITH queries, because those of nested clauses multiply.
            self.reserve_shared();
            unbound.retain(|other| *other != wanted);
            unbound.extend([next, wanted]);
        }
        Ok(())
    }

    /// Takes an index among the shared queries.
    fn reserve_shared(&mut self) -> usize {
        self.shared.push(Query::new(Plan::one_row(), Vec::new()));
        self.shared.len() - 1
    }

    /// Binds an INSERT, UPDATE, DELETE or MERGE within WITH.
    fn define_change(&mut self, cte: &ast::Cte, change: &ast::Statement) -> Result<CommonTable> {
        refuse(&[(self.is_mysql(), "a data change within a query")])?;
        let bound = self.nested(Scope::default(), |binder| {
            refuse_changes(cte.query.with.as_ref())?;
            binder.top_with(cte.query.with.as_ref(), |binder| binder.statement(change))
        });
        self.changed_view = None;
        let (Action::Change(change), returned) = bound? else {
            return unsupported("this statement within WITH");
        };
        let index = self.reserve_shared();
        let source = if returned.is_some() {
            Source::Shared(vec![index])
        } else {
            Source::NoRows
        };
        let columns = returned.into_iter().flatten().map(|of| Column {
            slot: self.new_slot(&of.name),
            name: of.name,
            ty: of.ty,
            modifier: of.modifier,
            base: of.base,
            shape: of.shape,
        });
        let mut columns: Vec<Column> = columns.collect();
        for (column, value) in columns.iter().zip(&change.returning) {
            self.note_records(column.slot, column.ty, std::slice::from_ref(value));
        }
        self.changes.insert(index, *change);
        rename(&mut columns, &cte.alias)?;
        Ok(CommonTable {
            name: name_of(&cte.alias.name),
            columns,
            source,
        })
    }

    fn define_common_table(&mut self, cte: &ast::Cte, recursive: bool, depth: usize) -> Result<()> {
        let ast::Cte {
            alias,
            query,
            from,
            materialized,
            closing_paren_token: _,
        } = cte;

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
        if let (Some(change), None) = (change_in(query)?, from) {
            let own = self.begin_common_table(cte, recursive);
            let defined = self.define_change(cte, change)?;
            self.common_tables.splice(own.., [defined]);
            return Ok(());
        }
        let rows = self.common_rows(cte, recursive)?;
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
            false => {
                let is_copied = !rows.plan.is_volatile()
                    && !rows.plan.reads_work_table()
                    && !rows
                        .plan
                        .has_operator(&|part| matches!(part, Plan::Lock { .. }));
                let mut copies = vec![rows];
                while is_copied
                    && copies.len() < COPIES_MAX
                    && self.slot_names.len() < COPYING_SLOTS_MAX
                    && (!recursive || self.shared.len() < COPYING_TABLES_MAX)
                {
                    copies.insert(0, self.common_rows(cte, recursive)?);
                }
                let query = Box::new(copies.remove(0).into_query());
                let id = self.new_slot(&name);
                Source::Correlated { copies, id, query }
            }
        };
        self.common_tables.push(CommonTable {
            name,
            columns,
            source,
        });
        Ok(())
    }

    /// With RECURSIVE, brings the name of a query into scope before it is bound. Returns its position.
    fn begin_common_table(&mut self, cte: &ast::Cte, recursive: bool) -> usize {
        let own = self.common_tables.len();
        self.common_tables.extend(recursive.then(|| CommonTable {
            name: name_of(&cte.alias.name),
            columns: Vec::new(),
            source: Source::Unfinished,
        }));
        own
    }

    /// Binds a WITH query that changes no data.
    fn common_rows(&mut self, cte: &ast::Cte, recursive: bool) -> Result<Rows> {
        let traversal = Traversal::of(cte)?;
        let added = self.traversal_columns(&traversal)?;
        let own = self.begin_common_table(cte, recursive);
        let mut rows = match recursive {
            true => self.recursive_query(&cte.query, &cte.alias, own, &added)?,
            false => self.query(&cte.query)?,
        };
        self.common_tables.truncate(own);
        if cte.from.is_some() {
            let has_plain_terms = match &*cte.query.body {
                SetExpr::SetOperation { left, right, .. } => {
                    is_plain_term(left) && is_plain_term(right)
                }
                _ => true,
            };
            refuse(&[(
                !has_plain_terms,
                "SEARCH or CYCLE with WITH or a set operation in a side of the UNION",
            )])?;
            self.add_traversal(&mut rows, &traversal, &added)?;
        }
        rename(&mut rows.columns, &cte.alias).map(|()| rows)
    }

    /// A query of WITH RECURSIVE, which need not read itself. `own` is its position among the WITH queries.
    fn recursive_query(
        &mut self,
        query: &ast::Query,
        alias: &ast::TableAlias,
        own: usize,
        added: &[Column],
    ) -> Result<Rows> {
        if let SetExpr::Query(inner) = &*query.body
            && Tail::of(query)?.is_empty()
        {
            return self.with(query.with.as_ref(), |binder| {
                binder.recursive_query(inner, alias, own, added)
            });
        }
        let SetExpr::SetOperation {
            left,
            op: ast::SetOperator::Union,
            set_quantifier,
            right,
        } = &*query.body
        else {
            return self.query(query);
        };
        if !Tail::of(query)?.is_empty() {
            return self.query(query).or_else(|error| match error.state() {
                SqlState::INVALID_RECURSION => {
                    unsupported("ORDER BY, LIMIT or FOR UPDATE in a recursive query")
                }
                _ => Err(error),
            });
        }
        let all = is_all(*set_quantifier)?;
        self.with(query.with.as_ref(), |binder| {
            let mut first = binder.body(left, Tail::default(), &[])?;
            if binder.is_mysql() {
                first = binder.mysql_rows(first, mysql::materialized, false)?;
            }
            let mut columns = binder.fresh_columns(&first.columns);
            rename(&mut columns, alias)?;
            refuse(&[(!all && !binder.is_mysql() && binder.has_loose_text(&columns)?, "a recursive UNION with a nondeterministic collation")])?;
            // The recursive term may give an anonymous record other fields.
            for column in &columns {
                if binder.with_row_type(&column.expr()) == column.ty {
                    binder.note_records(column.slot, column.ty, &[]);
                }
            }
            let id = binder.new_slot("recursion");
            binder.common_tables[own].columns = columns.clone();
            binder.common_tables[own].source = Source::WorkTable { id, is_read: false, added: added.to_vec() };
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
                let row_type = binder.with_row_type(&column.expr());
                binder.note_combined_records(column, later);
                if row_type != column.ty && binder.layout_of(&column.expr()).is_none() && binder.layout_of(&later.expr()).is_some() {
                    return fail(SqlState::CANNOT_COERCE, format!("UNION could not convert type {} to {row_type}", binder.with_row_type(&later.expr())));
                }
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
            let order = |(at, column): (usize, &Column)| Some((at, mysql::order_of(&column.expr())?));
            let collated = columns.iter().enumerate().filter(|_| binder.is_mysql()).filter_map(order).collect();
            Ok(Rows { plan: Plan::Recursive { id, first, step, all, collated, slots }, columns })
        })
    }

    /// The columns of SEARCH and CYCLE, if this is the name of a query whose recursive term is being bound.
    pub(crate) fn traversal_columns_of(&self, name: &str) -> Vec<Column> {
        match self
            .common_tables
            .iter()
            .rfind(|known| known.name == name)
            .map(|known| &known.source)
        {
            Some(Source::WorkTable { added, .. }) => added.clone(),
            _ => Vec::new(),
        }
    }

    /// The rows of the WITH query of this name, if there is one.
    pub(crate) fn common_table(&mut self, name: &str) -> Result<Option<Rows>> {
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
            Source::Correlated { copies, id, .. } => match copies.pop() {
                None => Plan::WithScan {
                    id: *id,
                    run: Expr::slot(*id, Type::Int8),
                    slots,
                },
                rows => return Ok(rows),
            },
            Source::NoRows => {
                return unsupported(format_args!(
                    "reading WITH query \"{name}\", which has no RETURNING clause,"
                ));
            }
            Source::Later { is_wanted } => {
                *is_wanted = true;
                return unsupported("mutual recursion between WITH queries");
            }
            Source::Unfinished => {
                return invalid_recursion("outside of the second part of a UNION");
            }
            Source::WorkTable { is_read: true, .. } => return invalid_recursion("more than once"),
            Source::WorkTable { id, is_read, added } => {
                *is_read = true;
                let slots = columns
                    .iter()
                    .chain(&*added)
                    .map(|column| column.slot)
                    .collect();
                Plan::WorkTable { id: *id, slots }
            }
        };
        Ok(Some(Rows { plan, columns }))
    }
}
