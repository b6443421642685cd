//! Gives the chosen overload its types and its arguments.

use aurora_datum::{
    Binding, Coercion, CompositeField, Declared, Definition, Modifier, Result, SqlState, Type,
    UserType,
};
use aurora_engine::Table;
use aurora_sql_catalog::{
    Guarded, Language, Need, Object, ParameterMode, RoutineKind, SqlTable, hashed_oid,
};
use aurora_sql_plan::{Derivation, Expr, ExprKind, RoutineCall};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::BodyForm;
use aurora_sql_syntax::{Privileges, parse_expr};

use super::choice::{Fit, Given, without_domain};
use crate::bind::Binder;
use crate::bind::expr::coerce::modified;
use crate::bind::expr::collate::checked;
use crate::bind::scope::Clause;

pub(super) struct Instance {
    pub call: RoutineCall,
    /// One for each input parameter.
    pub arguments: Vec<Expr>,
}

pub(in crate::bind) fn row_oid(table: &Table) -> u32 {
    hashed_oid(table, "table", "")
}

pub(in crate::bind) fn row_type_of(table: &SqlTable) -> Type {
    let visible = table.columns.iter().filter(|column| !column.hidden);
    let fields = visible.map(|column| CompositeField::new(column.name.clone(), column.declared()));
    UserType::intern(
        row_oid(table.table()),
        table.short_name(),
        &Definition::Row(fields.collect()),
    )
}

/// The fields of a result that is a row.
fn columns_of(call: &RoutineCall) -> Vec<CompositeField> {
    let routine = call.routine();
    if routine.outputs().count() < 2 && routine.kind != RoutineKind::Procedure {
        return call.result.base().fields().unwrap_or_default().to_vec();
    }
    let outputs = routine
        .parameters
        .iter()
        .zip(&call.parameters)
        .filter(|(of, _)| of.mode.is_output());
    let fields = outputs.zip(1_usize..).map(|((of, ty), number)| {
        let name = if of.name.is_empty() {
            format!("column{number}")
        } else {
            of.name.clone()
        };
        CompositeField::new(name, (*ty, Modifier::None))
    });
    fields.collect()
}

impl Binder<'_> {
    /// The present version of a type that a routine was declared with.
    pub(super) fn present_type(
        &mut self,
        routine: &Object,
        declared: Declared,
    ) -> Result<Declared> {
        let (Some(ty), Some(names)) = (
            declared.exact().filter(|ty| ty.is_defined()),
            self.routines.names,
        ) else {
            return Ok(declared);
        };
        let oid = ty.scalar().oid();
        let present = if !ty.is_row_type() {
            names.objects.type_with(oid)
        } else if let Some(view) = names.objects.get(oid) {
            let parts = [view.name.schema.clone(), view.name.name.clone()];
            match self.apart(|binder| binder.row_type(&parts)) {
                // The view may call this routine, and then needs its own row type.
                Err(error)
                    if error.state() == SqlState::STATEMENT_TOO_COMPLEX
                        && self.routines.depth > 0 =>
                {
                    return Ok(declared);
                }
                present => present?,
            }
        } else {
            // Most often the table still has its name, and is in the routine's schema.
            let nearby = names
                .catalog
                .table(&routine.name.sibling(ty.scalar().name()).stored())?;
            let mut table = nearby.filter(|of| row_oid(of.table()) == oid);
            if table.is_none()
                && let Some(found) = names.catalog.tables()?.iter().find(|of| row_oid(of) == oid)
            {
                table = names.catalog.table(&found.name)?;
            }
            self.assumed.extend(
                table
                    .iter()
                    .map(|of| (of.name().to_owned(), Some(of.table().clone()))),
            );
            table.as_deref().map(row_type_of)
        };
        Ok(Declared::Exact(present.map_or(ty, |of| ty.with_scalar(of))))
    }

    /// The type by which an argument selects an overload. The whole row of a table has the table's row type.
    pub(super) fn argument_type(&self, value: &Expr) -> Type {
        let of_table = || {
            let ExprKind::Record(names, fields) = &value.kind else {
                return None;
            };
            let oid = self.column_of(fields.first()?)?.base?.relation;
            let ty = row_type_of(self.tables.iter().find(|of| row_oid(of.table()) == oid)?);
            (value.ty == Type::Record && ty.fields()?.iter().map(|of| &of.name).eq(names.iter()))
                .then_some(ty)
        };
        of_table().unwrap_or_else(|| match value.ty {
            Type::Record => self.with_row_type(value),
            ty => ty,
        })
    }

    /// Casts a value to a type that may be a domain.
    pub(super) fn converted_to(&mut self, value: Expr, declared: Type) -> Result<Expr> {
        if declared == Type::Record && value.ty.fields().is_some() {
            return Ok(value);
        }
        self.deduce_domain(&value, declared);
        let (ty, modifier) = declared.base_with(Modifier::None);
        let value = modified(self.cast(value, ty)?, modifier, Coercion::Assignment);
        // The routine's mark makes a table's expression follow the domain, so the cast need not be written.
        let entered = self.entered_types.len();
        let value = self.constrained(value, declared);
        self.entered_types.truncate(entered);
        value
    }

    pub(super) fn instantiate(&mut self, fit: Fit, given: Given) -> Result<Instance> {
        let (object, routine) = (&fit.object, fit.routine());
        let declared: Vec<Declared> = routine
            .parameters
            .iter()
            .map(|of| self.present_type(object, of.ty))
            .collect::<Result<_>>()?;
        let mut values = Vec::from_iter(fit.targets.iter().copied().zip(given.values));
        for (at, parameter) in routine.parameters.iter().enumerate() {
            if let Some(text) = parameter
                .default
                .as_ref()
                .filter(|_| !fit.targets.contains(&at))
            {
                let value = self.apart(|binder| {
                    binder.level.clause = Clause::Default;
                    let value = binder.expr(&parse_expr(text)?)?;
                    let ty = declared[at].exact().map_or(value.ty, Type::base);
                    binder.cast(value, ty)
                })?;
                values.push((at, value));
            }
        }
        let wanted = Vec::from_iter(
            values
                .iter()
                .map(|(at, _)| without_domain(fit.wanted(*at, declared[*at]))),
        );
        let types: Vec<Type> = values
            .iter()
            .map(|(_, value)| self.argument_type(value))
            .collect();
        let Some(binding) = Binding::of(&wanted, &types) else {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                "the polymorphic arguments and defaults are not all alike; cast them to one type",
            );
        };
        let (mut parameters, mut arguments) = (Vec::new(), Vec::new());
        for (at, parameter) in routine.parameters.iter().enumerate() {
            let own = Vec::from_iter(values.extract_if(.., |of| of.0 == at).map(|of| of.1));
            let ty =
                binding.concrete(declared[at], own.first().map_or(Type::Unknown, |of| of.ty))?;
            parameters.push(ty);
            let is_packed = fit.packs && parameter.mode == ParameterMode::Variadic;
            let each = if is_packed { ty.scalar() } else { ty };
            let own = own.into_iter().filter(|_| parameter.mode.is_input());
            let own: Vec<Expr> = own
                .map(|value| self.converted_to(value, each))
                .collect::<Result<_>>()?;
            match is_packed {
                true => arguments.push(Expr::new(ExprKind::Array(own), ty.base())),
                false => arguments.extend(own),
            }
        }
        let result = binding.concrete(self.present_type(object, routine.result)?, Type::Unknown)?;
        // A body in the standard's form was bound when it was created.
        let takes_collation = routine.form == BodyForm::Quoted || routine.aggregation.is_some();
        let collation = checked(Derivation::of_all(&arguments))?.collation();
        let mut call = RoutineCall {
            collation: collation.filter(|_| takes_collation && !self.is_mysql()),
            parameters,
            result,
            ..RoutineCall::plain(object.clone())
        };
        call.columns = columns_of(&call);
        if let Some(parts) = &routine.aggregation {
            let state = binding.concrete(self.present_type(object, parts.state)?, Type::Unknown)?;
            call.fold = Some(Box::new(self.fold(parts, state, &call)?));
        }
        // The current user needs it, even within a view.
        if routine.language != Language::Host {
            self.needs.privileges.push(Need::new(
                Guarded::Object(object.clone()),
                Privileges::EXECUTE,
            ));
        }
        Ok(Instance { call, arguments })
    }
}
