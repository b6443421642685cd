//! Constraints: from their syntax to what the engine enforces.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{CheckSpec, IndexSpec, Timing};
use aurora_scan::expr::{Expr, Literal};
use aurora_sql_catalog::{SqlColumn, SqlTable, note, tuning, visible_column};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::Clauses;
use aurora_sql_syntax::{name_of, refuse, with_column_ids};
use sqlparser::ast::{self, ColumnOption, TableConstraint};

use super::keys::{give_session, needs_key};
use super::names::Names;
use super::tables::{Tuned, parameter_text};
use super::{Ddl, reject};

/// A constraint of a column or of a table.
pub(super) struct Constraint<'t> {
    pub name: Option<String>,
    pub columns: Vec<ast::Ident>,
    pub kind: Kind<'t>,
    pub timing: Timing,
    pub clauses: Clauses,
    /// The columns of INCLUDE.
    pub included: Vec<ast::Ident>,
    /// NULLS NOT DISTINCT.
    pub nulls_equal: bool,
    /// Only a check can lack this.
    pub is_enforced: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Kind<'t> {
    PrimaryKey,
    Unique,
    Exclusion(&'t ast::ExcludeConstraint),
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
            TableConstraint::Exclude(exclude) => Ok(Constraint {
                timing: timing(exclude.characteristics.as_ref())?,
                ..Constraint::new(exclude.name.as_ref(), Vec::new(), Kind::Exclusion(exclude))
            }),
            TableConstraint::PrimaryKeyUsingIndex(_) | TableConstraint::UniqueUsingIndex(_) => {
                Err(Error::unsupported("USING INDEX in CREATE TABLE"))
            }
            TableConstraint::Index(_) | TableConstraint::FulltextOrSpatial(_) => {
                syntax_error("an index cannot be a part of a table definition; use CREATE INDEX")
            }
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
        let name = name.map(name_of).or(constraint.name.clone());
        Ok(Some(Constraint {
            name,
            columns: vec![column.clone()],
            ..constraint
        }))
    }

    pub fn with(self, clauses: &Clauses) -> Constraint<'t> {
        Constraint {
            clauses: clauses.clone(),
            ..self
        }
    }

    /// Whether it has no name, and asks for the same index as another.
    pub fn repeats(&self, other: &Constraint<'_>) -> bool {
        let names = |of: &[ast::Ident]| Vec::from_iter(of.iter().map(name_of));
        let index = |of: &Constraint<'_>| {
            (
                names(&of.columns),
                names(&of.included),
                of.timing,
                of.nulls_equal,
            )
        };
        self.name.is_none() && index(self) == index(other)
    }

    fn new(name: Option<&ast::Ident>, columns: Vec<ast::Ident>, kind: Kind<'t>) -> Constraint<'t> {
        Constraint {
            name: name.map(name_of),
            columns,
            kind,
            timing: Timing::Immediate,
            clauses: Clauses::default(),
            included: Vec::new(),
            nulls_equal: false,
            is_enforced: true,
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

        let columns = key_columns(columns, has_options)?;
        Ok(Constraint {
            timing: timing(characteristics.as_ref())?,
            included: include.clone(),
            ..Constraint::new(name.as_ref(), columns, Kind::PrimaryKey)
        })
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

        let has_options = index_name.is_some()
            || index_type.is_some()
            || !index_options.is_empty()
            || *index_type_display != ast::KeyOrIndexDisplay::None;
        let columns = key_columns(columns, has_options)?;
        Ok(Constraint {
            timing: timing(characteristics.as_ref())?,
            included: include.clone(),
            nulls_equal: *nulls_distinct == ast::NullsDistinctOption::NotDistinct,
            ..Constraint::new(name.as_ref(), columns, Kind::Unique)
        })
    }

    fn check(check: &'t ast::CheckConstraint) -> Result<Constraint<'t>> {
        let ast::CheckConstraint {
            name,
            expr,
            no_inherit: _,
            enforced,
        } = check;
        Ok(Constraint {
            is_enforced: *enforced != Some(false),
            ..Constraint::new(name.as_ref(), Vec::new(), Kind::Check(expr))
        })
    }

    fn foreign_key(key: &'t ast::ForeignKeyConstraint) -> Result<Constraint<'t>> {
        reject(&[(key.index_name.is_some(), "an index name in FOREIGN KEY")])?;
        refuse(&[(
            key.match_kind == Some(ast::ConstraintReferenceMatchKind::Partial),
            "MATCH PARTIAL",
        )])?;
        // Of the constraints with a timing, only a foreign key may say that it is enforced.
        let characteristics = key
            .characteristics
            .map(|of| ast::ConstraintCharacteristics {
                enforced: of.enforced.filter(|is_enforced| !is_enforced),
                ..of
            });
        Ok(Constraint {
            timing: timing(characteristics.as_ref())?,
            ..Constraint::new(
                key.name.as_ref(),
                key.columns.clone(),
                Kind::ForeignKey(key),
            )
        })
    }
}

pub(super) fn timing(characteristics: Option<&ast::ConstraintCharacteristics>) -> Result<Timing> {
    let Some(ast::ConstraintCharacteristics {
        deferrable,
        initially,
        enforced,
    }) = characteristics
    else {
        return Ok(Timing::Immediate);
    };
    refuse(&[
        (
            *enforced == Some(false),
            "NOT ENFORCED on anything but a check",
        ),
        (enforced.is_some(), "ENFORCED on this kind of constraint"),
    ])?;
    match (deferrable, initially) {
        (Some(false), Some(ast::DeferrableInitial::Deferred)) => {
            syntax_error("a constraint that is INITIALLY DEFERRED must be DEFERRABLE")
        }
        (_, Some(ast::DeferrableInitial::Deferred)) => Ok(Timing::Deferred),
        (Some(true), _) => Ok(Timing::Deferrable),
        _ => Ok(Timing::Immediate),
    }
}

fn key_columns(columns: &[ast::IndexColumn], has_options: bool) -> Result<Vec<ast::Ident>> {
    reject(&[(has_options, "an index option in a constraint")])?;

    let name = |part: &ast::IndexColumn| match &part.column.expr {
        ast::Expr::Identifier(name) if *part == ast::IndexColumn::from(name.clone()) => {
            Ok(name.clone())
        }
        _ => syntax_error(format!("a constraint lists names of columns, got {part}")),
    };
    columns.iter().map(name).collect()
}

/// Refuses a column whose stored values cannot be searched. MySQL's dialect has no keys for those.
pub(super) fn check_indexable(column: &SqlColumn) -> Result<()> {
    if column.is_searchable() {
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
    /// The ids of its columns.
    pub ids: Vec<u16>,
}

impl<'a> Target<'a> {
    pub fn of(table: &'a SqlTable, key: &'a [usize]) -> Target<'a> {
        let ids = table
            .table()
            .schema
            .columns()
            .iter()
            .map(|column| column.id)
            .collect();
        Target {
            name: table.name(),
            columns: &table.columns,
            key,
            ids,
        }
    }

    /// The text of an expression on its rows, as it is stored.
    pub fn text_of(&self, expr: &ast::Expr) -> String {
        with_column_ids(expr, &|name| {
            visible_column(self.columns, name).map(|position| self.ids[position])
        })
    }

    /// Records the columns of an index's INCLUDE.
    pub fn note_included(&self, names: &mut Names<'_>, index: &str, positions: &[usize]) {
        if !positions.is_empty() {
            let ids: Vec<String> = positions
                .iter()
                .map(|at| self.ids[*at].to_string())
                .collect();
            names.note(index, note::INCLUDED, ids.join(" "));
        }
    }

    pub fn names(&self, positions: impl IntoIterator<Item = usize>) -> Vec<&str> {
        positions
            .into_iter()
            .map(|position| self.columns[position].name.as_str())
            .collect()
    }
}

impl Ddl<'_> {
    /// The positions of a primary key's columns, and whether the rows can be ordered by it. If not, it is a unique index.
    pub(super) fn key_positions(
        &self,
        columns: &[SqlColumn],
        constraint: &Constraint<'_>,
    ) -> Result<(Vec<usize>, bool)> {
        let positions = self.positions(columns, &constraint.columns)?;
        let is_plain = |at: &usize| !needs_key(&columns[*at]) && columns[*at].generation.is_none();
        let orders_rows = constraint.timing == Timing::Immediate
            && constraint.included.is_empty()
            && positions.iter().all(is_plain);
        Ok((positions, orders_rows))
    }

    /// The index of a unique or exclusion constraint, or of a primary key that needs one.
    pub(super) fn unique_spec(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        names: &mut Names<'_>,
    ) -> Result<IndexSpec> {
        if let Kind::Exclusion(exclude) = constraint.kind {
            return self.exclusion_spec(table, constraint, exclude, names);
        }
        let positions = self.positions(table.columns, &constraint.columns)?;
        let included = self.included_positions(table, &constraint.included)?;
        let (labels, suffix, kind) = match constraint.kind {
            Kind::PrimaryKey => {
                self.allow_format_10()?;
                (Vec::new(), "pkey", note::PRIMARY)
            }
            _ => (
                table.names(positions.iter().chain(&included).copied()),
                "key",
                "",
            ),
        };
        let name = names.claim(constraint.name.clone(), &labels, suffix)?;
        names.note(&name, note::CONSTRAINT, kind.to_owned());
        table.note_included(names, &name, &included);
        if let Some(text) = parameter_text(Tuned::Index, &constraint.clauses.parameters)? {
            names.note(&name, tuning::OPTIONS, text);
        }
        let parts = positions
            .iter()
            .map(|at| Ok((self.constraint_part(table, *at)?, false)));
        Ok(IndexSpec {
            name,
            parts: parts.collect::<Result<_>>()?,
            unique: true,
            nulls_equal: constraint.nulls_equal,
            timing: constraint.timing,
            ..IndexSpec::default()
        })
    }

    pub(super) fn included_positions(
        &self,
        table: &Target<'_>,
        names: &[ast::Ident],
    ) -> Result<Vec<usize>> {
        names
            .iter()
            .map(|name| self.position(table.columns, name))
            .collect()
    }

    pub(super) fn check_spec(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        expr: &ast::Expr,
        names: &mut Names<'_>,
    ) -> Result<CheckSpec> {
        let (mut bound, slots) = self.bind_stored(expr, table.name, table.columns, true)?;
        give_session(&mut bound);
        let fixed = self.stored_expr(table.columns, &bound, slots);
        let is_varying = fixed.is_none();
        let condition = fixed
            .or_else(|| self.varying_check(table.columns, &bound, slots))
            .ok_or_else(|| unstorable(expr, "a CHECK constraint"))?;
        let read = bound.slots();
        let columns = table.names(read.iter().copied().filter(|at| *at < table.columns.len()));
        let labels = if read.len() == 1 { &columns[..] } else { &[] };
        let name = names.claim(constraint.name.clone(), labels, "check")?;
        names.note(&name, note::CONDITION, self.stored_text(table, expr)?);
        if !constraint.is_enforced {
            self.allow_format_17()?;
            names.note(&name, note::NOT_ENFORCED, String::new());
            names.note(&name, aurora_engine::NOT_VALID, String::new());
            // It names the columns, so that it goes with them.
            let tests = columns
                .iter()
                .map(|name| Expr::IsNull(Expr::column(*name).into()));
            let condition = tests.fold(Expr::Literal(Literal::Bool(true)), Expr::or);
            return Ok(CheckSpec { name, condition });
        }
        if is_varying {
            names.note(&name, aurora_engine::VARYING, String::new());
        }
        if aurora_sql_execute::SessionCheck::is_needed_for(&bound) {
            names.note(&name, aurora_engine::NEEDS_SESSION, String::new());
        }
        Ok(CheckSpec { name, condition })
    }
}

pub(super) fn unstorable(expr: &ast::Expr, place: &str) -> Error {
    let message = format!(
        "{expr} is not supported in {place}, because it depends on more than the row; use only immutable functions"
    );
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}
