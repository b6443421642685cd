//! Constraints: from their syntax to what the engine enforces.

use aurora_datum::{Error, Result, SqlState, comparison_type};
use aurora_engine::{CheckSpec, IndexSource, IndexSpec, OnDelete, ReferenceSpec};
use aurora_scan::expr::Expr;
use sqlparser::ast::{self, ColumnOption, ReferentialAction, TableConstraint};

use super::defaults::is_fixed;
use super::names::{Names, has_key};
use super::{Ddl, reject};
use crate::bind::bind_on_row;
use crate::catalog::SqlColumn;
use crate::error::fail;
use crate::execute::evaluate_constant;
use crate::lower::lower;
use crate::plan;
use crate::syntax::{name_of, refuse, table_name};

/// A constraint of a column or of a table.
pub(super) struct Constraint<'t> {
    pub name: Option<String>,
    pub columns: Vec<ast::Ident>,
    pub kind: Kind<'t>,
}

#[derive(Clone, Copy)]
pub(super) enum Kind<'t> {
    PrimaryKey,
    Unique,
    Check(&'t ast::Expr),
    ForeignKey(&'t ast::ForeignKeyConstraint),
}

impl<'t> Constraint<'t> {
    pub fn of_table(constraint: &'t TableConstraint) -> Result<Constraint<'t>> {
        match constraint {
            TableConstraint::PrimaryKey(key) => Constraint::primary_key(key),
            TableConstraint::Unique(unique) => Constraint::unique(unique),
            TableConstraint::Check(check) => Constraint::check(check),
            TableConstraint::ForeignKey(key) => Constraint::foreign_key(key),
            TableConstraint::Exclude(_) => Err(Error::unsupported("EXCLUDE")),
            TableConstraint::PrimaryKeyUsingIndex(_) | TableConstraint::UniqueUsingIndex(_) => {
                Err(Error::unsupported("USING INDEX"))
            }
            TableConstraint::Index(_) | TableConstraint::FulltextOrSpatial(_) => fail(
                SqlState::SYNTAX_ERROR,
                "an index cannot be a part of a table definition; use CREATE INDEX".to_owned(),
            ),
        }
    }

    /// Returns `None` if the option is no constraint.
    pub fn of_column(
        column: &ast::Ident,
        name: Option<&ast::Ident>,
        option: &'t ColumnOption,
    ) -> Result<Option<Constraint<'t>>> {
        let constraint = match option {
            ColumnOption::PrimaryKey(key) => Constraint::primary_key(key)?,
            ColumnOption::Unique(unique) => Constraint::unique(unique)?,
            ColumnOption::Check(check) => Constraint::check(check)?,
            ColumnOption::ForeignKey(key) => Constraint::foreign_key(key)?,
            _ => return Ok(None),
        };
        let name = name.map(name_of).or(constraint.name);
        Ok(Some(Constraint {
            name,
            columns: vec![column.clone()],
            kind: constraint.kind,
        }))
    }

    fn new(name: Option<&ast::Ident>, columns: Vec<ast::Ident>, kind: Kind<'t>) -> Constraint<'t> {
        Constraint {
            name: name.map(name_of),
            columns,
            kind,
        }
    }

    fn primary_key(key: &ast::PrimaryKeyConstraint) -> Result<Constraint<'t>> {
        let ast::PrimaryKeyConstraint {
            name,
            index_name,
            index_type,
            columns,
            include,
            index_options,
            characteristics,
        } = key;
        let has_options = index_name.is_some() || index_type.is_some() || !index_options.is_empty();
        let columns = key_columns(columns, include, has_options, characteristics.as_ref())?;
        Ok(Constraint::new(name.as_ref(), columns, Kind::PrimaryKey))
    }

    fn unique(unique: &ast::UniqueConstraint) -> Result<Constraint<'t>> {
        let ast::UniqueConstraint {
            name,
            index_name,
            index_type_display,
            index_type,
            columns,
            include,
            index_options,
            characteristics,
            nulls_distinct,
        } = unique;
        refuse(&[(
            *nulls_distinct == ast::NullsDistinctOption::NotDistinct,
            "NULLS NOT DISTINCT",
        )])?;
        let has_options = index_name.is_some()
            || index_type.is_some()
            || !index_options.is_empty()
            || *index_type_display != ast::KeyOrIndexDisplay::None;
        let columns = key_columns(columns, include, has_options, characteristics.as_ref())?;
        Ok(Constraint::new(name.as_ref(), columns, Kind::Unique))
    }

    fn check(check: &'t ast::CheckConstraint) -> Result<Constraint<'t>> {
        let ast::CheckConstraint {
            name,
            expr,
            no_inherit,
            enforced,
        } = check;
        reject(&[(enforced.is_some(), "ENFORCED")])?;
        refuse(&[(*no_inherit, "NO INHERIT")])?;
        Ok(Constraint::new(
            name.as_ref(),
            Vec::new(),
            Kind::Check(expr),
        ))
    }

    fn foreign_key(key: &'t ast::ForeignKeyConstraint) -> Result<Constraint<'t>> {
        use ReferentialAction::{NoAction, Restrict, SetDefault};
        reject(&[(key.index_name.is_some(), "an index name in FOREIGN KEY")])?;
        check_timing(key.characteristics.as_ref())?;
        let is_simple = key
            .match_kind
            .as_ref()
            .is_none_or(|kind| *kind == ast::ConstraintReferenceMatchKind::Simple);
        refuse(&[
            (!is_simple, "MATCH other than SIMPLE"),
            (
                !matches!(key.on_update, None | Some(NoAction | Restrict)),
                "ON UPDATE other than NO ACTION or RESTRICT",
            ),
            (key.on_delete == Some(SetDefault), "ON DELETE SET DEFAULT"),
        ])?;
        Ok(Constraint::new(
            key.name.as_ref(),
            key.columns.clone(),
            Kind::ForeignKey(key),
        ))
    }
}

fn check_timing(characteristics: Option<&ast::ConstraintCharacteristics>) -> Result<()> {
    let Some(ast::ConstraintCharacteristics {
        deferrable,
        initially,
        enforced,
    }) = characteristics
    else {
        return Ok(());
    };
    reject(&[(enforced.is_some(), "ENFORCED")])?;
    let is_deferrable =
        *deferrable == Some(true) || *initially == Some(ast::DeferrableInitial::Deferred);
    refuse(&[(is_deferrable, "a deferrable constraint")])
}

fn key_columns(
    columns: &[ast::IndexColumn],
    include: &[ast::Ident],
    has_options: bool,
    characteristics: Option<&ast::ConstraintCharacteristics>,
) -> Result<Vec<ast::Ident>> {
    reject(&[(has_options, "an index option in a constraint")])?;
    refuse(&[(!include.is_empty(), "INCLUDE")])?;
    check_timing(characteristics)?;
    let name = |part: &ast::IndexColumn| match &part.column.expr {
        ast::Expr::Identifier(name) if *part == ast::IndexColumn::from(name.clone()) => {
            Ok(name.clone())
        }
        _ => fail(
            SqlState::SYNTAX_ERROR,
            format!("a constraint lists names of columns, got {part}"),
        ),
    };
    columns.iter().map(name).collect()
}

/// Refuses a column whose stored values do not sort as SQL's do.
pub(super) fn check_indexable(column: &SqlColumn) -> Result<()> {
    if column.is_native() {
        return Ok(());
    }
    let remedy = match column.ty {
        aurora_datum::Type::Numeric => {
            "; declare a precision of at most 38, such as numeric(18, 2)"
        }
        _ => "",
    };
    let (name, ty) = (&column.name, column.type_name());
    fail(
        SqlState::FEATURE_NOT_SUPPORTED,
        format!("a key or an index on column \"{name}\" of type {ty} is not supported{remedy}"),
    )
}

/// The table that gets constraints. It may not exist yet.
pub(super) struct Target<'a> {
    pub name: &'a str,
    pub columns: &'a [SqlColumn],
    /// The positions of its declared primary key, if it has one.
    pub key: &'a [usize],
}

impl Target<'_> {
    fn names(&self, positions: impl IntoIterator<Item = usize>) -> Vec<&str> {
        positions
            .into_iter()
            .map(|position| self.columns[position].name.as_str())
            .collect()
    }
}

/// A foreign key, and the parent's column for each of its columns.
pub(super) type ForeignKey = (ReferenceSpec, Vec<SqlColumn>);

impl Ddl<'_> {
    pub(super) fn key_positions(
        &self,
        columns: &[SqlColumn],
        constraint: &Constraint<'_>,
    ) -> Result<Vec<usize>> {
        let positions = self.positions(columns, &constraint.columns)?;
        positions
            .iter()
            .try_for_each(|position| check_indexable(&columns[*position]))?;
        Ok(positions)
    }

    pub(super) fn unique_spec(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        names: &mut Names,
    ) -> Result<IndexSpec> {
        let positions = self.key_positions(table.columns, constraint)?;
        let name = names.claim(
            constraint.name.clone(),
            &table.names(positions.iter().copied()),
            "key",
        )?;
        let parts: Vec<_> = positions
            .iter()
            .map(|position| (*position as u16, false))
            .collect();
        Ok(IndexSpec::by(&name, &parts, true))
    }

    pub(super) fn check_spec(
        &self,
        table: &Target<'_>,
        name: Option<String>,
        expr: &ast::Expr,
        names: &mut Names,
    ) -> Result<CheckSpec> {
        let (bound, slots) = bind_on_row(self.text, expr, table.name, table.columns, true)?;
        let condition = self
            .stored_expr(table.columns, &bound, slots)
            .ok_or_else(|| unstorable(expr, "a CHECK constraint"))?;
        let read = bound.slots();
        let columns = if read.len() == 1 {
            table.names(read)
        } else {
            Vec::new()
        };
        Ok(CheckSpec {
            name: names.claim(name, &columns, "check")?,
            condition,
        })
    }

    /// An expression on a row, in the form in which the engine evaluates it for every interface.
    pub(super) fn stored_expr(
        &self,
        columns: &[SqlColumn],
        bound: &plan::Expr,
        slots: usize,
    ) -> Option<Expr> {
        let mut constant = |part: &plan::Expr| {
            is_fixed(part).then(|| evaluate_constant(part, slots, self.context).ok())?
        };
        lower(bound, &|slot| columns.get(slot).cloned(), &mut constant)
    }

    pub(super) fn reference_spec(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        key: &ast::ForeignKeyConstraint,
        names: &mut Names,
    ) -> Result<ForeignKey> {
        let parent = table_name(&key.foreign_table)?;
        let other = (parent != table.name)
            .then(|| self.table(&parent))
            .transpose()?;
        let (parent_columns, parent_key) = match &other {
            Some(other) if has_key(other.table()) => (&other.columns[..], other.key()),
            Some(other) => (&other.columns[..], Vec::new()),
            None => (table.columns, table.key.to_vec()),
        };
        let own = self.positions(table.columns, &constraint.columns)?;
        let referred = match &key.referred_columns[..] {
            [] => parent_key.clone(),
            listed => self.positions(parent_columns, listed)?,
        };
        let invalid = |message: String| fail(SqlState::INVALID_FOREIGN_KEY, message);
        if referred.is_empty() {
            return invalid(format!(
                "the referenced table \"{parent}\" has no primary key"
            ));
        }
        if referred.len() != parent_key.len()
            || !referred
                .iter()
                .all(|position| parent_key.contains(position))
        {
            let mut indexes = other.iter().flat_map(|other| &other.table().indexes);
            let is_referred = |(source, _): (&IndexSource, bool)| matches!(source, IndexSource::Column(position) if referred.contains(&usize::from(*position)));
            let is_unique = indexes.any(|index| index.def.unique && index.parts().all(is_referred));
            refuse(&[(
                is_unique,
                "a foreign key to columns other than the primary key",
            )])?;
            return invalid(format!(
                "the referenced columns are not the primary key of table \"{parent}\""
            ));
        }
        if own.len() != referred.len() {
            return invalid(format!(
                "the foreign key has {} columns, and references {}",
                own.len(),
                referred.len()
            ));
        }
        let mut pairs: Vec<_> = own.iter().copied().zip(referred).collect();
        pairs.sort_by_key(|(_, referred)| parent_key.iter().position(|part| part == referred));
        for (own, referred) in &pairs {
            let (own, referred) = (&table.columns[*own], &parent_columns[*referred]);
            if comparison_type(own.ty, referred.ty).is_none() {
                let message = format!(
                    "column \"{}\" of type {} cannot reference a column of type {}",
                    own.name, own.ty, referred.ty
                );
                return fail(SqlState::DATATYPE_MISMATCH, message);
            }
            check_indexable(own)?;
        }
        let spec = ReferenceSpec {
            name: names.claim(constraint.name.clone(), &table.names(own), "fkey")?,
            columns: pairs.iter().map(|(own, _)| *own as u16).collect(),
            parent,
            on_delete: match key.on_delete {
                Some(ReferentialAction::Cascade) => OnDelete::Cascade,
                Some(ReferentialAction::SetNull) => OnDelete::SetNull,
                _ => OnDelete::Restrict,
            },
        };
        Ok((
            spec,
            pairs
                .iter()
                .map(|(_, referred)| parent_columns[*referred].clone())
                .collect(),
        ))
    }
}

/// Stores integer columns as wide as the key that they reference, because the engine compares only equal types.
pub(super) fn adopt_key_types(columns: &mut [SqlColumn], (spec, referred): &ForeignKey) {
    for (position, referred) in spec.columns.iter().zip(referred) {
        let column = &mut columns[usize::from(*position)];
        if column.ty.is_integer()
            && referred.ty.is_integer()
            && !matches!(column.default, crate::catalog::ColumnDefault::Auto { .. })
        {
            column.stored = referred.stored;
        }
    }
}

/// Refuses a foreign key that PostgreSQL takes and the engine cannot keep.
pub(super) fn check_key_types(columns: &[SqlColumn], (spec, referred): &ForeignKey) -> Result<()> {
    for (position, referred) in spec.columns.iter().zip(referred) {
        let column = &columns[usize::from(*position)];
        if column.stored != referred.stored {
            let (name, own, wanted) = (&column.name, column.type_name(), referred.type_name());
            let message = format!(
                "a foreign key from type {own} to type {wanted} is not supported; give column \"{name}\" type {wanted}"
            );
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        refuse(&[(
            spec.on_delete == OnDelete::SetNull && !column.nullable,
            "ON DELETE SET NULL on a NOT NULL column",
        )])?;
    }
    Ok(())
}

pub(super) fn unstorable(expr: &ast::Expr, place: &str) -> Error {
    let message = format!(
        "{expr} is not supported in {place}; use comparisons, LIKE, simple text functions and arithmetic on exact numbers, and give numeric columns a precision"
    );
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}
