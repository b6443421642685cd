//! The system columns of a table, and WHERE CURRENT OF.
//!
//! No row stores them. `ctid` is computed from the primary key and the row's values, so a search for a `ctid`, or for a
//! range of them, becomes a search for that key. `xmin` is looked up by that key.

use aurora_datum::custom::{TID, Tid, XID, Xid};
use aurora_datum::{Datum, Implied, Result, SqlState, Type, key_limit, resolve_function};
use aurora_sql_catalog::{SqlTable, hashed_oid};
use aurora_sql_plan::executor::resolve_external;
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, Plan, Quantifier, Query, SetCall, Slot, SlotSet, SubqueryKind,
    Target, XMIN_FUNCTION,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::{CURRENT_OF, arguments_of};
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast;

use crate::bind::expr::coerce::folded;
use crate::bind::expr::literal::{array_of, text_constant};
use crate::bind::expr::subquery::subquery;
use crate::bind::partitions::{in_partition, partition_oid};
use crate::bind::scope::{Column, Relation};
use crate::bind::{Binder, Rows, unsupported};

pub(super) fn implied(function: Implied, arguments: Vec<Expr>, ty: Type) -> Expr {
    Expr::new(ExprKind::Call(function.function(), arguments), ty)
}

pub(super) fn key_of(table: &SqlTable, slots: &[Slot]) -> Vec<Expr> {
    table
        .key()
        .into_iter()
        .map(|at| Expr::slot(slots[at], table.columns[at].ty))
        .collect()
}

/// Whether the slots of a table's row hold no row.
pub(super) fn is_absent(table: &SqlTable, slots: &[Slot]) -> Expr {
    key_of(table, slots).swap_remove(0).tested_for_null()
}

fn int8(number: i64) -> Expr {
    Expr::constant(Datum::Int(number), Type::Int8)
}

fn address(place: Expr, key: Vec<Expr>, values: impl Iterator<Item = Expr>) -> Expr {
    let head = [place, int8(key.len() as i64)].into_iter();
    implied(
        Implied::RowId,
        head.chain(key).chain(values).collect(),
        TID.ty(),
    )
}

fn ctid(table: &SqlTable, slots: &[Slot]) -> Expr {
    let (key, positions) = (key_of(table, slots), table.key());
    let place = if key[0].ty.is_integer() {
        key[0].clone()
    } else {
        int8(0)
    };
    let others = (0..table.columns.len()).filter(|at| !positions.contains(at));
    address(
        place,
        key,
        others.map(|at| Expr::slot(slots[at], table.columns[at].ty)),
    )
}

/// The arguments of [`Implied::RowId`], if the value is a table's `ctid`.
fn arguments_in(value: &Expr) -> Option<&[Expr]> {
    match &value.kind {
        ExprKind::Call(function, all) if *function == Implied::RowId.function() => Some(&all[..]),
        _ => None,
    }
}

/// The columns of the key, if the value is a table's `ctid`.
pub(super) fn key_in(value: &Expr) -> Option<&[Expr]> {
    let [_, count, rest @ ..] = arguments_in(value)? else {
        return None;
    };
    match &count.kind {
        ExprKind::Constant(Datum::Int(count)) => rest.get(..*count as usize),
        _ => None,
    }
}

/// Whether a column of a query is a `ctid`, or is computed from one.
pub(super) fn shows_ctid(rows: &Rows) -> bool {
    let (mut computed, mut derived) = (Vec::new(), SlotSet::new());
    rows.plan.walk(&mut |plan| {
        if let Plan::Compute { columns, .. } = plan {
            computed.push(columns);
        }
    });
    for (slot, value) in computed.into_iter().rev().flatten() {
        let is_derived = |part: &Expr| {
            part.ty == TID.ty() || part.as_slot().is_some_and(|slot| derived.contains(&slot))
        };
        if value.contains(&is_derived) {
            derived.insert(*slot);
        }
    }
    let mut columns = rows.columns.iter();
    columns.any(|column| column.ty.scalar() == TID.ty() || derived.contains(&column.slot))
}

/// `ctid < value` or the like, as a condition on the first column of the key.
fn range_of(comparison: Comparison, own: &Expr, value: &Expr) -> Option<Expr> {
    if value.has_subquery() || value.is_volatile() {
        return None;
    }
    let place = arguments_in(own)?.first()?.clone();
    let is_upper = matches!(comparison, Comparison::Lt | Comparison::Le);
    let side = if is_upper {
        Comparison::Le
    } else {
        Comparison::Ge
    };
    // At the start of a block the key alone decides, and the row's other columns need not be read.
    if let ExprKind::Constant(id) = &value.kind
        && let Some(id) = id.downcast::<Tid>().filter(|id| id.offset == 0)
        && id.block != if is_upper { 0 } else { u32::MAX }
    {
        let limit = int8(key_limit(id, is_upper));
        return Some(folded(Expr::compare(side, place, limit).kind, Type::Bool));
    }
    let arguments = vec![value.clone(), Expr::boolean(is_upper)];
    let limit = implied(Implied::KeyLimit, arguments, Type::Int8);
    Some(Expr::all(vec![
        Expr::compare(side, place, limit),
        Expr::compare(comparison, own.clone(), value.clone()),
    ]))
}

/// The type in which a column of a key is searched. A `ctid` may have a number beyond the column's range.
fn searched_type(column: &Expr) -> Type {
    if column.ty.is_integer() {
        Type::Int8
    } else {
        column.ty
    }
}

impl Relation {
    /// The same for a relation that is no stored table.
    fn unstored_column(&self, name: &str) -> Result<Option<Expr>> {
        let unlisted = self.unlisted.iter().find(|column| column.name == name);
        let (None, true, [table_oid]) = (unlisted, self.is_catalog_table, &self.unlisted[..])
        else {
            return Ok(unlisted.map(Column::expr));
        };
        let row = || {
            [table_oid]
                .into_iter()
                .chain(&self.columns)
                .map(Column::expr)
                .collect()
        };
        Ok(Some(match name {
            "ctid" => implied(Implied::CatalogRowId, row(), TID.ty()),
            "xmin" => implied(Implied::CatalogRowVersion, row(), XID.ty()),
            "xmax" => Expr::constant(Datum::custom(Xid(0)), XID.ty())
                .null_when(table_oid.expr().tested_for_null()),
            "cmin" | "cmax" => return unsupported(format_args!("the system column {name}")),
            _ => return Ok(None),
        }))
    }

    fn system_column(&self, binder: &Binder<'_>, name: &str) -> Result<Option<Expr>> {
        let Some((table, slots)) = &self.table else {
            return self.unstored_column(name);
        };
        if name == "ctid" {
            binder.ctid_of.borrow_mut().push(table.clone());
        }
        if let Some(tree) = binder.tree_of(table) {
            match name {
                "tableoid" => return partition_oid(tree, slots).map(Some),
                "ctid" => {
                    return in_partition(tree, slots, TID.ty(), &|leaf, slots| {
                        Ok(ctid(leaf, slots))
                    })
                    .map(Some);
                }
                "xmin" => {
                    return in_partition(tree, slots, XID.ty(), &|leaf, slots| {
                        binder.xmin(leaf, slots)
                    })
                    .map(Some);
                }
                _ => {}
            }
        }
        let choice = |condition: Expr, then: Datum, otherwise: Datum, ty: Type| {
            Expr::new(
                ExprKind::Case(vec![
                    condition,
                    Expr::constant(then, ty),
                    Expr::constant(otherwise, ty),
                ]),
                ty,
            )
        };
        Ok(Some(match (name, &self.is_inserted) {
            ("ctid", _) => ctid(table, slots),
            ("tableoid", _) => {
                let oid = Datum::Int(hashed_oid(table.table(), "table", "").into());
                choice(is_absent(table, slots), Datum::Null, oid, Type::Oid)
            }
            ("xmax", Some(is_inserted)) => choice(
                is_inserted.clone(),
                Datum::custom(Xid(0)),
                Datum::custom(Xid(1)),
                XID.ty(),
            ),
            ("xmax", None) => {
                return unsupported("xmax outside of the RETURNING clause of an INSERT");
            }
            ("xmin", _) => binder.xmin(table, slots)?,
            ("cmin" | "cmax", _) => return unsupported(format_args!("the system column {name}")),
            _ => return Ok(None),
        }))
    }
}

impl Binder<'_> {
    fn xmin(&self, table: &SqlTable, slots: &[Slot]) -> Result<Expr> {
        let tree = table.table().id;
        self.xmin_of.borrow_mut().insert(tree);
        let call =
            resolve_external(XMIN_FUNCTION, &[Type::Int8; 2]).expect("the executor declares it")?;
        let mut arguments = vec![int8(tree.0 as i64), int8(slots[0] as i64)];
        arguments.extend(key_of(table, slots));
        Ok(Expr::new(
            ExprKind::Call(call.function, arguments),
            XID.ty(),
        ))
    }

    /// The system column of this name, if one of the relations has it.
    pub(super) fn system_column(&self, relations: &[Relation], name: &str) -> Result<Option<Expr>> {
        let mut found = None;
        for relation in relations
            .iter()
            .filter(|of| !self.is_mysql() || of.table.is_none())
        {
            if let Some(value) = relation.system_column(self, name)?
                && found.replace(value).is_some()
            {
                return fail(
                    SqlState::AMBIGUOUS_COLUMN,
                    format!("column reference \"{name}\" is ambiguous"),
                );
            }
        }
        Ok(found)
    }

    /// A comparison as a condition that can use the primary key, if one side is a `ctid`.
    pub(super) fn search_by_ctid(
        &mut self,
        comparison: Comparison,
        left: &Expr,
        right: &Expr,
    ) -> Result<Option<Expr>> {
        let (comparison, own, key, value) = match (key_in(left), key_in(right)) {
            (Some(key), None) => (comparison, left, key, right),
            (None, Some(key)) => (comparison.mirrored(), right, key, left),
            _ => return Ok(None),
        };
        match comparison {
            Comparison::Eq => {}
            Comparison::Ne => return Ok(None),
            _ => return Ok(range_of(comparison, own, value)),
        }
        if value.is_volatile() && !value.has_subquery() {
            return Ok(None);
        }
        // The conditions below would run the subquery several times.
        if value.has_subquery() {
            let slot = self.new_slot("ctid");
            let row = Plan::one_row().computing(vec![(slot, value.clone())]);
            return self.search_in(own, Query::new(row, vec![slot]));
        }
        let number = |number: usize| Expr::constant(Datum::Int(number as i64), Type::Int4);
        let mut conditions = Vec::new();
        for (position, column) in key.iter().enumerate() {
            let text = implied(
                Implied::KeyPart,
                vec![value.clone(), number(position), number(key.len())],
                Type::Text,
            );
            conditions.push(Expr::compare(
                Comparison::Eq,
                column.clone(),
                self.cast(text, searched_type(column))?,
            ));
        }
        conditions.push(Expr::compare(Comparison::Eq, left.clone(), right.clone()));
        Ok(Some(Expr::all(conditions)))
    }

    /// `own IN (query)` as such a condition.
    fn search_in(&mut self, own: &Expr, query: Query) -> Result<Option<Expr>> {
        let wanted = Expr::slot(query.slots[0], TID.ty());
        let test = self.search_by_ctid(Comparison::Eq, own, &wanted)?;
        Ok(test.map(|test| subquery(SubqueryKind::Test(Quantifier::Any, test), query, Type::Bool)))
    }

    /// `value = ANY (array)` as such a condition, if the value is a `ctid`.
    pub(super) fn search_by_ctids(&mut self, value: &Expr, array: &Expr) -> Result<Option<Expr>> {
        let Some(key) = key_in(value) else {
            return Ok(None);
        };
        if let ExprKind::Subquery(rows) = &array.kind
            && matches!(rows.kind, SubqueryKind::Array)
        {
            return self.search_in(value, rows.query.clone());
        }
        if array.has_subquery() || key.len() > 1 && !array.is_volatile() {
            let (slot, unnest) = (
                self.new_slot("ctid"),
                resolve_function("unnest", &[array.ty])?,
            );
            let call = SetCall::new(unnest.function, vec![array.clone()], vec![slot]);
            return self.search_in(value, Query::new(Plan::functions(vec![call]), vec![slot]));
        }
        let ([column], false) = (key, array.is_volatile()) else {
            return Ok(None);
        };
        let texts = implied(Implied::Keys, vec![array.clone()], array_of(Type::Text)?);
        let keys = self.cast(texts, array_of(searched_type(column))?)?;
        Ok(Some(Expr::all(vec![
            column.clone().equal_to_any(keys),
            value.clone().equal_to_any(array.clone()),
        ])))
    }

    /// The WHERE clause of an update or a delete, which may name a cursor.
    pub(super) fn change_conditions(
        &mut self,
        target: &Target,
        tree: Option<&ast::Expr>,
    ) -> Result<Vec<Expr>> {
        let arguments = tree.and_then(|tree| arguments_of(tree, CURRENT_OF));
        let Some([ast::Expr::Identifier(cursor)]) = arguments.as_deref() else {
            return self.where_clause(tree);
        };
        refuse(&[
            (self.changed_view.is_some(), "WHERE CURRENT OF on a view"),
            (
                target.routes.is_some(),
                "WHERE CURRENT OF on a partitioned table",
            ),
        ])?;
        let name = match self.variable(&[name_of(cursor)]) {
            Some(Ok(variable)) if variable.ty == aurora_datum::custom::REFCURSOR.ty() => {
                self.cast(variable, Type::Text)?
            }
            _ => text_constant(&name_of(cursor)),
        };
        let arguments = vec![name, text_constant(target.table.name())];
        let row = self.call("aurora_cursor_row", arguments)?;
        // The cursor stays on its row when that is updated, so only the key counts.
        let own = address(
            int8(0),
            key_of(&target.table, &target.slots),
            std::iter::empty(),
        );
        Ok(vec![self.compare(Comparison::Eq, own, row)?])
    }
}
