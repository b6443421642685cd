//! The system columns of a table, and WHERE CURRENT OF.
//!
//! No row stores them. `ctid` is computed from the primary key, so a search for a `ctid` becomes a search for that key.
//! `xmin` is looked up by that key.

use aurora_datum::custom::{TID, XID, Xid};
use aurora_datum::{Datum, Implied, Result, SqlState, Type};
use sqlparser::ast;

use crate::bind::expr::literal::{array_of, text_constant};
use crate::bind::partitions::{in_partition, partition_oid};
use crate::bind::scope::Relation;
use crate::bind::{Binder, unsupported};
use crate::catalog::{SqlTable, hashed_oid};
use crate::error::fail;
use crate::execute::resolve_external;
use crate::plan::{Comparison, Expr, ExprKind, Slot, Target, XMIN_FUNCTION};
use crate::syntax::queries::{CURRENT_OF, arguments_of};
use crate::syntax::{name_of, refuse};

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

fn ctid(table: &SqlTable, slots: &[Slot]) -> Expr {
    implied(Implied::RowId, key_of(table, slots), TID.ty())
}

/// The columns of the key, if the value is a table's `ctid`.
fn key_in(value: &Expr) -> Option<&[Expr]> {
    match &value.kind {
        ExprKind::Call(function, key) if *function == Implied::RowId.function() => Some(&key[..]),
        _ => None,
    }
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
    fn system_column(&self, binder: &Binder<'_>, name: &str) -> Result<Option<Expr>> {
        let Some((table, slots)) = &self.table else {
            return Ok(self
                .unlisted
                .iter()
                .find(|column| column.name == name)
                .map(|column| column.expr()));
        };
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
        let number = |number| Expr::constant(Datum::Int(number), Type::Int8);
        let mut arguments = vec![number(tree.0 as i64), number(slots[0] as i64)];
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

    /// `ctid = value` as a condition that can use the primary key, if one side is a `ctid`.
    pub(super) fn search_by_ctid(&mut self, left: &Expr, right: &Expr) -> Result<Option<Expr>> {
        let (own, key, value) = match (key_in(left), key_in(right)) {
            (Some(key), None) => (left, key, right),
            (None, Some(key)) => (right, key, left),
            _ => return Ok(None),
        };
        // The conditions below would compute the value several times.
        if value.has_subquery() || value.is_volatile() {
            let array = Expr::new(ExprKind::Array(vec![value.clone()]), array_of(TID.ty())?);
            return self.search_by_ctids(own, &array);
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

    /// `value = ANY (array)` as such a condition, if the value is a `ctid` whose key has one column.
    pub(super) fn search_by_ctids(&mut self, value: &Expr, array: &Expr) -> Result<Option<Expr>> {
        let Some([column]) = key_in(value) else {
            return Ok(None);
        };
        let texts = implied(Implied::Keys, vec![array.clone()], array_of(Type::Text)?);
        let keys = self.cast(texts, array_of(searched_type(column))?)?;
        Ok(Some(column.clone().equal_to_any(keys)))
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
        Ok(vec![self.compare(
            Comparison::Eq,
            ctid(&target.table, &target.slots),
            row,
        )?])
    }
}
