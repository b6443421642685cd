//! What is known about the fields of a value of type `record`, such as the whole row of a table.
//!
//! The type says nothing about them. So the binder follows such a value through expressions, and notes its fields for each
//! slot that holds it. The same applies to an array of records.

use std::rc::Rc;

use aurora_datum::Type;
use aurora_sql_plan::{Expr, ExprKind, Slot, SubqueryKind};
use aurora_sql_syntax::recurse;

use crate::bind::Binder;
use crate::bind::routine::row_type_of;

/// Nesting beyond this depth is not followed, because a chain of subqueries can add levels without end.
const DEPTH_MAX: usize = 16;

#[derive(Clone, PartialEq)]
pub(in crate::bind) struct Layout {
    /// Set for the whole row of a table.
    pub row_type: Option<Type>,
    pub fields: Vec<(String, Type)>,
    /// The fields that are records themselves, by their positions.
    nested: Vec<(usize, Rc<Layout>)>,
    depth: usize,
}

impl Layout {
    fn flat(fields: Vec<(String, Type)>) -> Rc<Layout> {
        Rc::new(Layout {
            row_type: None,
            fields,
            nested: Vec::new(),
            depth: 0,
        })
    }

    /// The layout of a value that may come from either of two places. It has the names of the first.
    fn shared_with(self: Rc<Layout>, other: &Rc<Layout>) -> Option<Rc<Layout>> {
        let types = |of: &Layout| Vec::from_iter(of.fields.iter().map(|field| field.1));
        if Rc::ptr_eq(&self, other) {
            return Some(self);
        }
        let is_shared = |(at, own): &&(usize, Rc<Layout>)| {
            let mut others = other.nested.iter();
            others
                .any(|of| of.0 == *at && (Rc::ptr_eq(&of.1, own) || own.depth == 0 && of.1 == *own))
        };
        (types(&self) == types(other)).then(|| {
            Rc::new(Layout {
                row_type: self.row_type.filter(|own| other.row_type == Some(*own)),
                fields: self.fields.clone(),
                nested: self.nested.iter().filter(is_shared).cloned().collect(),
                depth: self.depth,
            })
        })
    }
}

fn holds_records(value: &Expr) -> bool {
    value.ty.scalar() == Type::Record
}

impl Binder<'_> {
    /// That of a record, or of the elements of an array.
    pub(in crate::bind) fn layout_of(&self, value: &Expr) -> Option<Rc<Layout>> {
        recurse(|| match &value.kind {
            ExprKind::Record(names, fields) => {
                let names = (self.names_in_query(names, fields)).unwrap_or_else(|| names.to_vec());
                let nested =
                    Vec::from_iter((fields.iter().enumerate()).filter_map(|(at, field)| {
                        let layout = self.layout_of(Some(field).filter(|of| holds_records(of))?)?;
                        (layout.depth < DEPTH_MAX).then_some((at, layout))
                    }));
                Some(Rc::new(Layout {
                    row_type: self.table_of_row(value),
                    fields: names
                        .into_iter()
                        .zip(fields.iter().map(|of| of.ty))
                        .collect(),
                    depth: nested.iter().map(|of| of.1.depth + 1).max().unwrap_or(0),
                    nested,
                }))
            }
            ExprKind::Routine(call, _) if !call.columns.is_empty() => {
                let fields = call
                    .columns
                    .iter()
                    .map(|of| (of.name.clone(), of.ty.base()));
                Some(Layout::flat(fields.collect()))
            }
            ExprKind::Parameter(index) => self.parameter_fields(*index).map(Layout::flat),
            ExprKind::Slot(slot) => self.records.get(slot).cloned(),
            _ if !holds_records(value) => None,
            ExprKind::Field(row, at) => {
                let row = self.layout_of(row)?;
                row.nested
                    .iter()
                    .find(|of| of.0 == *at)
                    .map(|of| of.1.clone())
            }
            ExprKind::Let(_, _, body) => self.layout_of(body),
            ExprKind::Subquery(of)
                if matches!(of.kind, SubqueryKind::Scalar | SubqueryKind::Array) =>
            {
                self.records.get(of.query.slots.first()?).cloned()
            }
            // A polymorphic function gives back the records that it gets.
            ExprKind::Call(function, operands) if function.fixed_result().is_none() => {
                self.common_layout(operands)
            }
            ExprKind::Case(operands)
            | ExprKind::Coalesce(operands)
            | ExprKind::Extreme(_, operands)
            | ExprKind::Array(operands)
            | ExprKind::Element(operands)
            | ExprKind::Slice(operands, _) => self.common_layout(operands),
            _ => None,
        })
    }

    /// The layout that all the records among some values have.
    fn common_layout(&self, values: &[Expr]) -> Option<Rc<Layout>> {
        let mut records = (values.iter())
            .filter(|value| holds_records(value) && value.kind != Expr::null(value.ty).kind);
        let first = self.layout_of(records.next()?)?;
        records.try_fold(first, |known, other| {
            known.shared_with(&self.layout_of(other)?)
        })
    }

    /// The row type of a table, if a record is its whole row.
    fn table_of_row(&self, row: &Expr) -> Option<Type> {
        let ExprKind::Record(names, fields) = &row.kind else {
            return None;
        };
        let first = fields.first()?.as_slot()?;
        let mut tables = self.visible_relations().filter_map(|of| of.table.as_ref());
        let (table, slots) = tables.find(|(_, slots)| slots.contains(&first))?;
        let visible = (table.columns.iter().zip(slots)).filter(|(column, _)| !column.hidden);
        let given = names.iter().zip(fields.iter().map(Expr::as_slot));
        (visible
            .map(|(column, slot)| (&column.name, Some(*slot)))
            .eq(given))
        .then(|| row_type_of(table))
    }

    /// Notes that a slot of a type gets its records from these values.
    pub(in crate::bind) fn note_records(&mut self, slot: Slot, ty: Type, sources: &[Expr]) {
        if ty.scalar() == Type::Record {
            match self.common_layout(sources) {
                Some(layout) => self.records.insert(slot, layout),
                None => self.records.remove(&slot),
            };
        }
    }

    /// The type that PostgreSQL has for a value: a record that is the whole row of a table has that table's row type.
    pub(in crate::bind) fn with_row_type(&self, value: &Expr) -> Type {
        let row_type = || self.layout_of(value)?.row_type;
        match holds_records(value).then(row_type).flatten() {
            Some(row_type) => value.ty.with_scalar(row_type),
            None => value.ty,
        }
    }

    /// The type of a column of a result. Within a routine, a record converts to any row type with such fields.
    pub(in crate::bind) fn result_type(&self, value: &Expr) -> Type {
        match self.variables {
            Some(_) => value.ty,
            None => self.with_row_type(value),
        }
    }

    /// The names and types of a record's fields, if they are known.
    pub(in crate::bind) fn fields_of(&self, value: &Expr) -> Option<Vec<(String, Type)>> {
        let layout = self
            .layout_of(value)
            .filter(|_| value.ty.element().is_none())?;
        Some(Rc::unwrap_or_clone(layout).fields)
    }
}
