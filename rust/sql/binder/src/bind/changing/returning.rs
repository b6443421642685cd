//! RETURNING, with the old and the new row and `merge_action()`.
//!
//! `old` and `new` are relations with slots of their own. The change gets the value of each slot that is read, as an
//! expression on the target's row. So privileges, policies and views treat `old.price` as they treat `price`.

use aurora_datum::custom::{TID, XID};
use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql_plan::{Expr, ExprKind, OutputColumn, RowImages, Slot, SlotSet};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::Precedence;
use aurora_sql_syntax::queries::{Returning, is_named};
use sqlparser::ast;

use crate::bind::scope::{Clause, Column, Relation};
use crate::bind::{Binder, slots_read, syntax_error};

/// The name of each row, and the action that has no such row.
const ROWS: [(&str, &str); 2] = [("old", "INSERT"), ("new", "DELETE")];

/// A bound RETURNING clause.
#[derive(Default)]
pub(super) struct Returned {
    pub values: Vec<Expr>,
    /// `None` if the change has no such clause.
    pub columns: Option<Vec<OutputColumn>>,
    pub images: Option<Box<RowImages>>,
}

/// The old or the new row, while the clause is bound.
#[derive(Default)]
struct Image {
    /// Its slots, each with the target's column that it copies.
    copies: Vec<(Slot, Expr)>,
    system_columns: Vec<Column>,
    /// The error if it is read, because a variable has its name.
    clash: Option<Error>,
}

/// The name of a row, with its [`Image::clash`].
type RowName = (String, Option<Error>);

/// Whether a text has a word. A row that is not mentioned gets no slots, which each execution would pay for.
fn mentions(text: &str, name: &str) -> bool {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_')
        .any(|word| word.eq_ignore_ascii_case(name))
}

impl Binder<'_> {
    /// Binds the clause in the scope of its change, whose first relation is the target.
    pub(super) fn returning(
        &mut self,
        items: Option<&[ast::SelectItem]>,
        is_merge: bool,
    ) -> Result<Returned> {
        let Some(clause) = items.map(Returning::of).transpose()? else {
            return Ok(Returned::default());
        };
        let (mut images, mut action) = ([Image::default(), Image::default()], None);
        let names = self.row_names(&clause)?;
        for ((name, (_, lacking)), image) in names.into_iter().zip(ROWS).zip(&mut images) {
            if let Some((name, clash)) = name {
                let action = *action.get_or_insert_with(|| self.new_slot("action"));
                let lacking = Expr::constant(Datum::text(lacking), Type::Text);
                let is_absent = Expr::equal(Expr::slot(action, Type::Text), lacking);
                *image = self.add_image(name, is_absent);
                image.clash = clash;
            }
        }
        if is_merge {
            self.level.merge_action = Some(*action.get_or_insert_with(|| self.new_slot("action")));
        }
        let outputs = self.in_clause(Clause::Plain("RETURNING"), |binder| {
            binder.outputs(clause.items, &[])
        })?;
        let columns = outputs.iter().map(|output| OutputColumn {
            name: output.name.clone().unwrap_or_default(),
            ty: self.result_type(&output.value),
            modifier: output.modifier,
            base: output.base,
            origin: None,
            shape: output.value.shape,
        });
        let mut returned = Returned {
            columns: Some(columns.collect()),
            values: outputs.into_iter().map(|output| output.value).collect(),
            images: None,
        };
        if let Some(action) = action {
            let (read, [old, new]) = (slots_read(&returned.values), images);
            returned.images = Some(Box::new(RowImages {
                action,
                old: self.image_values(old, &read)?,
                new: self.image_values(new, &read)?,
            }));
        }
        Ok(returned)
    }

    /// The names of the old and the new row, if the clause may read them.
    fn row_names(&self, clause: &Returning<'_>) -> Result<[Option<RowName>; 2]> {
        let given = [&clause.old, &clause.new];
        let is_taken = |name: &str| self.level.scope.relations.iter().any(|of| of.name == name);
        if let Some(name) = given
            .into_iter()
            .flatten()
            .find(|name| is_taken(name) || clause.old == clause.new)
        {
            let message = format!("table name \"{name}\" specified more than once");
            return fail(SqlState::DUPLICATE_ALIAS, message);
        }
        let text = String::from_iter(clause.items.iter().map(|item| format!("{item} ")));
        Ok(std::array::from_fn(|at| {
            let name = ROWS[at].0;
            let is_hidden =
                is_taken(name) || given.into_iter().flatten().any(|other| other == name);
            match given[at] {
                Some(name) => self.beside_variables(name),
                None if is_hidden || !mentions(&text, name) => None,
                None => self.beside_variables(name),
            }
        }))
    }

    /// `None` if a variable of the routine hides the row.
    fn beside_variables(&self, name: &str) -> Option<RowName> {
        let with = |clash| Some((name.to_owned(), clash));
        let Some(variables) = self.visible_variables() else {
            return with(None);
        };
        let is_named = variables.names.iter().any(|(path, _)| path[0] == name);
        let remedy = "give the row another name with RETURNING WITH (OLD AS ..., NEW AS ...)";
        match variables.precedence {
            // An unquoted body from before there were such rows means its parameter. So no new one may mean the row.
            Precedence::Column
                if is_named && (self.body_uses.is_some() || self.rewrite.is_some()) =>
            {
                None
            }
            Precedence::Column if is_named && self.records_body => {
                let what = format!(
                    "reading the row \"{name}\" in an unquoted body with a parameter of that name"
                );
                with(Some(Error::unsupported(what).with_hint(remedy)))
            }
            Precedence::Variable if variables.has_row(name) => None,
            Precedence::Error if variables.has_row(name) => {
                let message = format!("reference to \"{name}\" is ambiguous");
                let error = Error::new(SqlState::AMBIGUOUS_COLUMN, message);
                with(Some(
                    error
                        .with_detail("The name fits both a variable and a row.")
                        .with_hint(remedy),
                ))
            }
            _ => with(None),
        }
    }

    /// Brings a copy of the target into scope. Its columns need its name.
    fn add_image(&mut self, name: String, is_absent: Expr) -> Image {
        let (target, mut image) = (self.level.scope.relations[0].clone(), Image::default());
        let mut copy = |value: Expr, column: &str| {
            let known = image.copies.iter().find(|(_, known)| *known == value);
            if let Some((slot, _)) = known {
                return *slot;
            }
            let slot = self.new_slot(format!("{name}.{column}"));
            image.copies.push((slot, value));
            slot
        };
        let mut columns = target.columns;
        for column in &mut columns {
            column.slot = copy(column.expr(), &column.name);
        }
        let mut own_row = target.own_row;
        if let Some(ExprKind::Record(names, fields)) = own_row.as_mut().map(|row| &mut row.kind) {
            // The address of the names tells whose row a record is.
            *names = names.iter().cloned().collect();
            for (field, column) in fields.iter_mut().zip(names.iter()) {
                field.kind = ExprKind::Slot(copy(field.clone(), column));
            }
        }
        if target.table.is_some_and(|(table, _)| table.view.is_none()) {
            let all = [
                ("ctid", TID.ty()),
                ("tableoid", Type::Oid),
                ("xmin", XID.ty()),
                ("xmax", XID.ty()),
            ];
            let column = |(own, ty): (&str, Type)| {
                Column::new(own, self.new_slot(format!("{name}.{own}")), ty)
            };
            image.system_columns = all.map(column).into();
        }
        self.level.scope.relations.push(Relation {
            unlisted: image.system_columns.clone(),
            own_row,
            is_absent: Some(is_absent),
            ..Relation::new(name, columns)
        });
        image
    }

    /// The values of those of its slots that are read.
    fn image_values(&self, mut image: Image, read: &SlotSet) -> Result<Vec<(Slot, Expr)>> {
        image.copies.retain(|(slot, _)| read.contains(slot));
        for column in image
            .system_columns
            .iter()
            .filter(|of| read.contains(&of.slot))
        {
            let value = self.system_column(&self.level.scope.relations[..1], &column.name)?;
            image.copies.extend(value.map(|value| (column.slot, value)));
        }
        match image.clash {
            Some(error) if !image.copies.is_empty() => Err(error),
            _ => Ok(image.copies),
        }
    }

    /// The value of a call, if it is `merge_action()`.
    pub(in crate::bind) fn merge_action(&self, call: &ast::Function) -> Result<Option<Expr>> {
        if self.is_mysql() || !is_named(&call.name, "merge_action") {
            return Ok(None);
        }
        if !call.to_string().eq_ignore_ascii_case("merge_action()") {
            return syntax_error("MERGE_ACTION() takes no arguments and no clauses");
        }
        match self
            .outer
            .iter()
            .chain([&self.level])
            .find_map(|level| level.merge_action)
        {
            Some(slot) => Ok(Some(Expr::slot(slot, Type::Text))),
            None => syntax_error(
                "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command",
            ),
        }
    }
}
