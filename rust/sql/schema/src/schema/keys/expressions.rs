//! Decides which expressions a table's definition can have, and translates them.

use std::sync::Arc;

use aurora_datum::{Body, Dependence, Error, Result, SqlState, Type, Volatility};
use aurora_engine::{IndexOn, TableSpec};
use aurora_scan::expr::{ColumnName, Expr as Stored};
use aurora_sql_catalog::{Object, ObjectBody, Objects, SqlColumn};
use aurora_sql_plan::executor::{evaluate_constant, session_functions};
use aurora_sql_plan::stored::{Translator, with_types};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::recurse;

use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::constraints::Target;

/// Whether no setting changes how values of a type are written or read.
fn ignores_settings(ty: Type) -> bool {
    let ty = ty.element().unwrap_or(ty);
    ty.is_integer()
        || ty.is_string()
        || matches!(
            ty,
            Type::Bool
                | Type::Numeric
                | Type::Uuid
                | Type::Json
                | Type::Jsonb
                | Type::Enum(_)
                | Type::Unknown
        )
}

/// Whether it casts a column to an enum, whose labels can change.
pub(super) fn reads_label(part: &Expr) -> bool {
    matches!(&part.kind, ExprKind::Cast(_) if part.ty.as_enum().is_some() && !part.slots().is_empty())
}

/// Whether it reads a literal, or writes a float or a `bytea` as text. PostgreSQL counts those as immutable although
/// settings affect them. A stored call writes them in the default styles. SQL/JSON has such functions too.
fn counts_as_immutable(part: &Expr) -> bool {
    let is_written = |of: &Expr| {
        part.ty.is_string() && matches!(of.ty, Type::Float4 | Type::Float8 | Type::Bytea)
    };
    part.own_volatility() == Volatility::Immutable
        || match &part.kind {
            ExprKind::Cast(of) => of.ty == Type::Unknown || is_written(of),
            ExprKind::Call(function, of) => {
                function.name == "||" && of.iter().any(is_written)
                    || function.name.ends_with(Dependence::Styled.suffix())
            }
            _ => false,
        }
}

/// Whether an operation can give another result for the same operands. Functions such as `concat` are stable only
/// because they accept dates.
fn may_vary(part: &Expr) -> bool {
    let ignores =
        |of: &[Expr]| !of.is_empty() && of.iter().chain([part]).all(|of| ignores_settings(of.ty));
    reads_label(part)
        || match (&part.kind, part.own_volatility()) {
            _ if counts_as_immutable(part) => false,
            (ExprKind::Cast(of), _) => !ignores(std::slice::from_ref(&**of)),
            (ExprKind::Call(function, of), Volatility::Stable) => {
                !matches!(function.body, Body::Scalar(_)) || !ignores(of)
            }
            _ => true,
        }
}

/// Whether an operation needs more of a session than its clock, its settings and its user.
fn needs_session(part: &Expr) -> bool {
    let is_plain = |ty: Type| {
        let ty = ty.element().unwrap_or(ty);
        ignores_settings(ty) || matches!(ty.category_letter(), "D" | "T" | "R")
    };
    may_vary(part)
        && match &part.kind {
            ExprKind::Cast(of) => !is_plain(of.ty) || !is_plain(part.ty),
            ExprKind::Call(function, _) => {
                !matches!(function.body, Body::Scalar(_))
                    && session_functions().all(|known| known != *function)
            }
            ExprKind::Routine(..) | ExprKind::Setting(_) => false,
            _ => true,
        }
}

/// Makes each call in a check stable whose function may ask for the session, although it is declared immutable. The
/// check then runs in the session of the writer, as in PostgreSQL.
pub(in crate::schema) fn give_session(condition: &mut Expr) {
    if let ExprKind::Routine(call, _) = &mut condition.kind
        && call.routine().volatility == Volatility::Immutable
        && let Some(copies) = call.embedded.clone()
        && copies.all().any(|of| of.may_ask_for_session())
    {
        let call = Arc::make_mut(call);
        if let ObjectBody::Routine(routine) = &mut Arc::make_mut(&mut call.object).body {
            Arc::make_mut(routine).volatility = Volatility::Stable;
        }
        let others = copies.all().filter(|of| of.oid != call.object.oid);
        let all = others.chain([&call.object]).map(|of| Object::clone(of));
        call.embedded = Some(Arc::new(Objects::of_copies(all.collect())));
    }
    condition.each_operand_mut(&mut |operand| recurse(|| give_session(operand)));
}

pub(in crate::schema) fn check_immutable(bound: &Expr, message: &str) -> Result<()> {
    match bound.contains(&|part| !counts_as_immutable(part) || reads_label(part)) {
        false => Ok(()),
        true => fail(SqlState::INVALID_OBJECT_DEFINITION, message),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn translating<T>(
        &self,
        columns: &[SqlColumn],
        slots: usize,
        work: impl FnOnce(&mut Translator<'_>) -> T,
    ) -> T {
        work(&mut Translator {
            column: &|slot| columns.get(slot).cloned(),
            constant: &mut |part| {
                part.is_fixed()
                    .then(|| evaluate_constant(part, slots, self.context).ok())?
            },
            is_declared: true,
        })
    }

    /// An expression on a row, in the form in which the engine evaluates it for every interface. `None` if its value
    /// depends on more than the row.
    pub(in crate::schema) fn stored_expr(
        &self,
        columns: &[SqlColumn],
        bound: &Expr,
        slots: usize,
    ) -> Option<Stored> {
        (!bound.contains(&may_vary))
            .then(|| self.translating(columns, slots, |to| to.translate(bound)))?
            .filter(|stored| self.allow_stored(stored).is_ok())
    }

    /// The same for a check that may also depend on the time, the settings or the user.
    pub(in crate::schema) fn varying_check(
        &self,
        columns: &[SqlColumn],
        bound: &Expr,
        slots: usize,
    ) -> Option<Stored> {
        (!bound.contains(&needs_session))
            .then(|| self.translating(columns, slots, |to| to.varying_condition(bound)))?
            .filter(|stored| self.allow_stored(stored).is_ok())
    }

    /// Raises the feature level if an earlier release would compute a stored expression differently.
    fn allow_stored(&self, stored: &Stored) -> Result<()> {
        match aurora_sql_plan::stored::needs_level_17(stored) {
            true => self.allow_format_17(),
            false => Ok(()),
        }
    }

    /// The result of a translation, with its columns by id.
    pub(super) fn stored_on(
        &self,
        table: &Target<'_>,
        slots: usize,
        translate: impl FnOnce(&mut Translator<'_>) -> Option<Stored>,
    ) -> Result<Stored> {
        let unstorable = || Error::unsupported("this expression in the definition of a table");
        let stored = self
            .translating(table.columns, slots, translate)
            .ok_or_else(unstorable)?;
        self.allow_stored(&stored)?;
        self.running_as_owner(table.name, stored)?
            .replace_columns(&mut |name| {
                let position = table
                    .columns
                    .iter()
                    .position(|of| matches!(name, ColumnName::Name(name) if *name == of.name));
                Ok(Stored::Column(ColumnName::Id(
                    table.ids[position.ok_or_else(unstorable)?],
                )))
            })
    }

    /// The condition of a partial index.
    pub(in crate::schema) fn index_condition(
        &self,
        table: &Target<'_>,
        tree: &sqlparser::ast::Expr,
    ) -> Result<Stored> {
        let (bound, slots) = self.bind_stored(tree, table.name, table.columns, true)?;
        check_immutable(
            &bound,
            "functions in index predicate must be marked IMMUTABLE",
        )?;
        self.stored_on(table, slots, |to| to.translate(&bound))
    }
}

/// Gives the SQL calls of a table the present versions of their user-defined types.
pub(in crate::schema) fn refresh_types(spec: &mut TableSpec, objects: &Objects) {
    // A new version of a function or of a text search object needs its indexes rebuilt, so that copy stays.
    let present = |old: &Object| {
        objects
            .get(old.oid)
            .filter(|of| of.as_routine().is_none() && !of.kind().is_of_text_search())
            .map_or_else(|| old.clone(), |of| Object::clone(of))
    };
    replace_types(
        spec,
        &|ty| objects.type_with(ty.oid()).unwrap_or(ty),
        &present,
    );
}

/// Replaces the types in the SQL calls of a table.
pub(in crate::schema) fn replace_types(
    spec: &mut TableSpec,
    replace: &dyn Fn(Type) -> Type,
    replace_copy: &dyn Fn(&Object) -> Object,
) {
    let refresh = |expr: &mut Stored| *expr = with_types(expr, replace, replace_copy);
    spec.checks
        .iter_mut()
        .for_each(|check| refresh(&mut check.condition));
    for index in &mut spec.indexes {
        index.filter.iter_mut().for_each(refresh);
        for (on, _) in &mut index.parts {
            if let IndexOn::Expr(expr) = on {
                refresh(expr);
            }
        }
    }
    spec.references
        .iter_mut()
        .flat_map(|of| &mut of.keys)
        .for_each(|(_, key)| refresh(key));
    spec.references
        .iter_mut()
        .flat_map(|of| &mut of.filter)
        .for_each(refresh);
    for generation in spec
        .declarations
        .iter_mut()
        .flat_map(|(_, of)| &mut of.generation)
    {
        if let Ok(mut expr) = Stored::decode(&generation.expr) {
            refresh(&mut expr);
            generation.expr = expr.encode();
        }
    }
}

impl Alteration<'_> {
    /// Rewrites the table if one of its SQL calls has an old version of a type. Its keys may differ with the new one.
    pub(in crate::schema) fn refresh_calls(&mut self) -> Result<()> {
        let old = TableSpec::of(self.table.table());
        let mut new = old.clone();
        refresh_types(&mut new, &*self.ddl.objects()?);
        if new == old {
            Ok(())
        } else {
            self.rewrite(|_| Ok(()))
        }
    }
}
