//! Declares foreign keys, and drops those that depend on something else.

use aurora_datum::{
    Coercion, Error, Field, Modifier, Result, SqlState, Type, cast_is_immutable, coercion,
    comparison_type,
};
use aurora_engine::{
    IndexOn, IndexSpec, ReferenceAction, ReferenceDef, ReferenceSpec, SchemaChange, Subject, Table,
    Timing, can_refer,
};
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr};
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_catalog::{
    Catalog, ColumnDefault, SqlColumn, has_key, note, primary_key, short_name,
};
use aurora_sql_plan::stored::KeyForm;
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{Privileges, refuse};
use sqlparser::ast::{self, ReferentialAction};

use super::Ddl;
use super::constraints::{Constraint, Target};
use super::keys::check_not_virtual;
use super::keys::{converted_key, needs_key, reference_key};
use super::names::{Names, index_specs};
use super::objects::{Item, still_needed};

impl Ddl<'_> {
    /// `indexes` are those of `table`, for a foreign key to itself.
    pub(super) fn reference_spec(
        &self,
        (table, indexes): (&Target<'_>, &[IndexSpec]),
        constraint: &Constraint<'_>,
        key: &ast::ForeignKeyConstraint,
        names: &mut Names<'_>,
    ) -> Result<ReferenceSpec> {
        // A column that does not exist is reported below.
        let own = constraint
            .columns
            .iter()
            .filter_map(|of| self.position(table.columns, of).ok());
        check_not_virtual(table.columns, own, "a foreign key")?;
        let parent = self.parent_name(table.name, &key.foreign_table)?;
        let other = (parent != table.name)
            .then(|| {
                self.lock_likely_parents(table.columns, &parent)?;
                self.lock_referenced(&parent, |parent| {
                    refuse_materialized(parent, "reference")?;
                    self.require_on_columns(parent, Privileges::REFERENCES, Vec::new())
                })
            })
            .transpose()?;
        let parent_key = other
            .as_ref()
            .map_or(table.key.to_vec(), |of| primary_key(of.table()));
        let (parent_columns, ids, indexes) = match &other {
            Some(other) => (
                &other.columns[..],
                Target::of(other, &[]).ids,
                index_specs(other.table()),
            ),
            None => (table.columns, table.ids.clone(), indexes.to_vec()),
        };
        let referable_columns = |index: &IndexSpec| referable_columns(index, &ids);
        // The parent may be the table that is being created.
        let orders_rows = match self.catalog()?.table(&parent)? {
            Some(parent) => has_key(parent.table()),
            None => !names.notes.iter().any(|((of, label), text)| {
                matches!(of, Subject::Member(_))
                    && label == note::CONSTRAINT
                    && text == note::PRIMARY
            }),
        };
        let own = self.positions(table.columns, &constraint.columns)?;
        let referred = match &key.referred_columns[..] {
            [] => parent_key.clone(),
            listed => self.positions(parent_columns, listed)?,
        };
        if let Some(other) = &other {
            self.require_on_columns(other.table(), Privileges::REFERENCES, referred.clone())?;
        }
        let invalid = |message: String| fail(SqlState::INVALID_FOREIGN_KEY, message);
        if referred.is_empty() {
            let message = format!("the referenced table \"{parent}\" has no primary key");
            let theirs = format!(
                "there is no primary key for referenced table \"{}\"",
                aurora_sql_catalog::short_name(&parent)
            );
            return Err(
                Error::new(SqlState::UNDEFINED_OBJECT, message).with(Field::Message, theirs)
            );
        }
        let is_referred = |key: &Vec<usize>| {
            key.len() == referred.len() && referred.iter().all(|position| key.contains(position))
        };
        let unique = indexes
            .iter()
            .filter_map(|index| Some((Some(index.name.clone()), referable_columns(index)?)));
        let Some((parent_index, order)) = orders_rows
            .then_some((None, parent_key))
            .into_iter()
            .chain(unique)
            .find(|(_, key)| is_referred(key))
        else {
            let mut deferrable = indexes.iter().filter_map(|index| {
                referable_columns(&IndexSpec {
                    timing: Timing::Immediate,
                    ..index.clone()
                })
            });
            if deferrable.any(|key| is_referred(&key)) {
                return fail(
                    SqlState("55000"),
                    format!(
                        "a foreign key cannot reference a deferrable unique constraint of table \"{parent}\""
                    ),
                );
            }
            let theirs = format!(
                "there is no unique constraint matching given keys for referenced table \"{}\"",
                aurora_sql_catalog::short_name(&parent)
            );
            return invalid(format!(
                "the referenced columns have no primary key or unique constraint in table \"{parent}\""
            )).map_err(|error| error.with(Field::Message, theirs));
        };
        if own.len() != referred.len() {
            return invalid(format!(
                "the foreign key has {}, but references {}",
                aurora_runtime::plural(own.len(), "column"),
                referred.len()
            ));
        }
        let mut pairs: Vec<_> = own.iter().copied().zip(referred).collect();
        pairs.sort_by_key(|(_, referred)| order.iter().position(|part| part == referred));
        let actions = [key.on_delete, key.on_update].map(action);
        let target = indexes
            .iter()
            .find(|index| Some(&index.name) == parent_index.as_ref());
        let name = names.claim(constraint.name.clone(), &table.names(own), "fkey")?;
        let mut keys = Vec::new();
        for (place, (own, referred)) in pairs.iter().enumerate() {
            check_column(&table.columns[*own], &parent_columns[*referred], actions).map_err(
                |error| match error.state() {
                    SqlState::DATATYPE_MISMATCH => error.with(
                        Field::Message,
                        format!(
                            "foreign key constraint \"{}\" cannot be implemented",
                            aurora_sql_catalog::constraint_name(&name)
                        ),
                    ),
                    _ => error,
                },
            )?;
            if let Some((IndexOn::Expr(part), _)) = target.map(|index| &index.parts[place])
                && let Some(form) = KeyForm::of(part)
            {
                keys.push((place, reference_key(self, table, *own, &form)?));
            } else if let Some((IndexOn::Expr(part), _)) = target.map(|index| &index.parts[place])
                && let Some((_, order)) = collated_column(part)
            {
                keys.push((
                    place,
                    order.key_of(Expr::Column(ColumnName::Id(table.ids[*own]))),
                ));
            } else if !is_stored_alike(&table.columns[*own], &parent_columns[*referred]) {
                keys.push((
                    place,
                    converted_key(self, table, *own, &parent_columns[*referred])?,
                ));
            }
        }
        let spec = ReferenceSpec {
            name,
            columns: pairs.iter().map(|(own, _)| *own as u16).collect(),
            parent,
            parent_index,
            on_delete: actions[0],
            on_update: actions[1],
            timing: constraint.timing,
            keys,
            filter: None,
        };
        self.note_foreign_key(table, constraint, &spec, names)
            .map(|()| spec)
    }

    /// Drops the foreign keys to `parent` that `depends` selects by their table. Without `cascade` it fails if there is one.
    /// `part` describes what is being dropped, unless that is the whole table.
    pub(super) fn drop_dependent_keys(
        &self,
        (parent, part): (&Table, Option<&str>),
        cascade: bool,
        depends: impl Fn(&Table, &ReferenceDef) -> bool,
    ) -> Result<()> {
        let is_dropped =
            |child: &Table, key: &ReferenceDef| key.parent == parent.name && depends(child, key);
        for name in &parent.definition.referenced {
            // A child's writers lock it before the parent, so a needless lock here would deadlock with them. Its keys to
            // the locked parent cannot change.
            let unlocked = self.table(name)?;
            let mut keys = unlocked.table().definition.references.iter();
            if !keys.any(|key| is_dropped(unlocked.table(), key)) {
                continue;
            }
            let child = self.lock(name)?;
            let keys = child.table().definition.references.iter();
            for key in keys.filter(|key| is_dropped(child.table(), key)) {
                if !cascade {
                    let directory = self.directory()?;
                    let described =
                        |table: &str| Item::Table(table.to_owned()).in_postgres_words(&directory);
                    let (what, theirs) = match part {
                        Some(part) => (part.to_owned(), part.replace('"', "")),
                        None => (
                            format!("table \"{}\"", short_name(&parent.name)),
                            described(&parent.name),
                        ),
                    };
                    let message = format!(
                        "cannot drop {what}, because table \"{name}\" references it; use CASCADE to drop the foreign key too"
                    );
                    let dependent = format!(
                        "constraint {} on {}",
                        aurora_sql_catalog::constraint_name(&key.name),
                        described(name)
                    );
                    return Err(still_needed(
                        &theirs,
                        message,
                        std::iter::once((dependent, theirs.clone())),
                    ));
                }
                self.change(name, SchemaChange::DropConstraint(key.name.clone()))?;
            }
        }
        Ok(())
    }
}

/// The id of the column that a part has in a collation of MySQL. A foreign key cannot follow a legacy collation.
fn collated_column(part: &Expr) -> Option<(u16, Order)> {
    match part.collated()? {
        (Expr::Column(ColumnName::Id(id)), order) if order != Order::ICU => Some((*id, order)),
        _ => None,
    }
}

/// `ids` are those of the table's columns.
fn referable_columns(index: &IndexSpec, ids: &[u16]) -> Option<Vec<usize>> {
    let column = |(on, _): &(IndexOn, bool)| match on {
        IndexOn::Column(position) => Some(usize::from(*position)),
        IndexOn::Expr(part) => {
            let keyed = part
                .keyed_column()
                .or_else(|| Some(collated_column(part)?.0))?;
            ids.iter().position(|id| *id == keyed)
        }
    };
    let is_plain = index.unique && index.filter.is_none() && index.timing == Timing::Immediate;
    is_plain.then(|| index.parts.iter().map(column).collect())?
}

pub(super) fn action(declared: Option<ReferentialAction>) -> ReferenceAction {
    match declared {
        None | Some(ReferentialAction::NoAction) => ReferenceAction::NoAction,
        Some(ReferentialAction::Restrict) => ReferenceAction::Restrict,
        Some(ReferentialAction::Cascade) => ReferenceAction::Cascade,
        Some(ReferentialAction::SetNull) => ReferenceAction::SetNull,
        Some(ReferentialAction::SetDefault) => ReferenceAction::SetDefault,
    }
}

/// Whether equal values of two columns are stored in the same form.
pub(super) fn is_stored_alike(own: &SqlColumn, referred: &SqlColumn) -> bool {
    own.is_searchable() == referred.is_searchable() && can_refer(own.stored, referred.stored)
}

/// Refuses a column that cannot refer to another. `actions` are those on delete and on update.
pub(super) fn check_column(
    own: &SqlColumn,
    referred: &SqlColumn,
    actions: [ReferenceAction; 2],
) -> Result<()> {
    let (name, ty, wanted) = (&own.name, own.type_name(), referred.type_name());
    let is_implicit = coercion(own.ty, referred.ty) == Some(Coercion::Implicit);
    let would_round = referred.ty.is_integer() && own.ty == Type::Numeric;
    if comparison_type(own.ty, referred.ty).is_none() || would_round {
        let message =
            format!("column \"{name}\" of type {ty} cannot reference a column of type {wanted}");
        return Err(
            Error::new(SqlState::DATATYPE_MISMATCH, message).with_detail(format!(
                "Key columns \"{name}\" of the referencing table and \"{}\" of the referenced table are of incompatible types: {} and {}.",
                referred.name, own.ty, referred.ty
            )),
        );
    }
    let is_set = |action| {
        matches!(
            action,
            ReferenceAction::SetNull | ReferenceAction::SetDefault
        )
    };
    let cascades = actions[1] == ReferenceAction::Cascade;
    if own.generation.is_some() && (cascades || actions.into_iter().any(is_set)) {
        return syntax_error(
            "invalid action for foreign key constraint containing generated column",
        );
    }
    let compares = needs_key(referred)
        || is_implicit && cast_is_immutable(own.ty, referred.ty) && referred.ty != Type::Char;
    // The engine carries out a cascade, and converts only exact numbers.
    let copies = referred.ty == Type::Numeric
        && is_implicit
        && (own.is_native() || own.modifier == Modifier::None);
    if !is_stored_alike(own, referred) && (!compares || cascades && !copies) {
        let message = format!(
            "a foreign key from type {ty} to type {wanted} is not supported; give column \"{name}\" type {wanted}"
        );
        return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
    }
    check_default(&own.default, actions)
}

/// The engine carries out SET DEFAULT, and knows only constant defaults.
pub(super) fn check_default(default: &ColumnDefault, actions: [ReferenceAction; 2]) -> Result<()> {
    let is_computed = matches!(
        default,
        ColumnDefault::Expression(_) | ColumnDefault::Auto { .. }
    );
    refuse(&[(
        is_computed && actions.contains(&ReferenceAction::SetDefault),
        "SET DEFAULT on a column whose default is not a constant",
    )])
}
