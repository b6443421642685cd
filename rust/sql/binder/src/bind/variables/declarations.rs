//! The declared types of variables, and the conversions to them that need the catalog.

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_sql_catalog::{TextCollation, no_relation};
use aurora_sql_plan::{Action, Expr, ExprKind, Plan, Query, Statement};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::program::{Program, Reference, TriggerVariable, VariableType};
use aurora_sql_syntax::{parse_type, split_names};

use super::ValueType;
use crate::bind::{Binder, Namespace};

/// The type of each variable. `result` is that of the routine, or of a trigger's rows. `collation` is that of the call.
///
/// The statement has no effect. The types are right for as long as it is valid.
pub fn bind_variable_types(
    names: &Namespace<'_>,
    program: &Program,
    (parameters, result): (&[Type], &ValueType),
    collation: Option<&'static TextCollation>,
) -> Result<(Vec<ValueType>, Statement)> {
    let (mut binder, mut types) = (
        Binder::of_statement("", names, &[]),
        Vec::<ValueType>::new(),
    );
    for variable in &program.variables {
        let ty = match &variable.ty {
            VariableType::Parameter => parameters[types.len()].into(),
            VariableType::Result => result.ty.into(),
            VariableType::Trigger(which) => trigger_type(*which, result),
            VariableType::BuiltIn(ty) => (*ty).into(),
            VariableType::Any | VariableType::MySql(_) | VariableType::Column { .. } => {
                Type::Unknown.into()
            }
            VariableType::Like(reference) => binder.type_like(reference, &types)?,
            VariableType::RowOf(text) => {
                let path = split_names(text, '.').unwrap_or_default();
                binder
                    .row_or_composite(&path)?
                    .ok_or_else(|| no_relation(&path.join(".")))?
                    .into()
            }
            VariableType::Written(text) => {
                let declared = parse_type(text).and_then(|tree| binder.declared_type(&tree));
                match declared.map_err(Error::without_position)? {
                    (ty @ (Type::Unknown | Type::Array(Type::Record)), _) => {
                        let message =
                            format!("variable \"{}\" has pseudo-type {ty}", variable.name);
                        return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
                    }
                    declared => ValueType::new(declared),
                }
            }
        };
        types.push(match variable.ty {
            VariableType::Trigger(_) | VariableType::Like(_) => ty,
            _ => binder.with_table_collations(ty).collated(collation),
        });
    }
    let nothing = Action::Query(Query::new(Plan::one_row(), Vec::new()));
    Ok((types, binder.finish(nothing, None)?))
}

fn trigger_type(variable: TriggerVariable, row: &ValueType) -> ValueType {
    use TriggerVariable as V;
    ValueType::from(match variable {
        V::New | V::Old => return row.clone(),
        V::Name | V::Relation | V::Schema => Type::Name,
        V::When | V::Level | V::Operation => Type::Text,
        V::RelationOid => Type::Oid,
        V::ArgumentCount => Type::Int4,
        V::Arguments => Type::Array(&Type::Text),
    })
}

/// A query that casts its parameter to a type like `regclass`, or tests it against the constraints of a domain.
pub fn bind_conversion(names: &Namespace<'_>, from: Type, to: Type) -> Result<Statement> {
    let mut binder = Binder::of_statement("", names, &[]);
    binder.parameters = vec![from];
    let value = binder.cast(Expr::new(ExprKind::Parameter(0), from), to.base())?;
    let (value, slot) = (binder.constrained(value, to)?, binder.new_slot("value"));
    let query = Query::new(Plan::one_row().computing(vec![(slot, value)]), vec![slot]);
    binder.finish(Action::Query(query), None)
}

impl Binder<'_> {
    /// The row type of a relation, or a composite type.
    fn row_or_composite(&mut self, path: &[String]) -> Result<Option<Type>> {
        let names = self.names()?;
        match names
            .objects
            .find_type(names.path, path)?
            .and_then(|object| object.type_called(path))
        {
            Some(ty) if ty.fields().is_some() => Ok(Some(ty)),
            _ => self.row_type(path),
        }
    }

    /// `name%TYPE`, given the types of the earlier variables.
    fn type_like(
        &mut self,
        Reference { path, candidates }: &Reference,
        earlier: &[ValueType],
    ) -> Result<ValueType> {
        if let Some((variable, _)) = candidates.iter().find(|(_, parts)| *parts == path.len()) {
            return Ok(earlier[*variable].clone());
        }
        if let [relation @ .., column] = &path[..]
            && !relation.is_empty()
        {
            let row = self.row_or_composite(relation)?;
            let fields = row.and_then(Type::fields).unwrap_or_default();
            if let Some(row) = row
                && let Some(at) = fields.iter().position(|field| field.name == *column)
            {
                let collation = self.with_table_collations(row.into()).field_collation(at);
                return Ok(ValueType::from(&fields[at]).collated(collation));
            }
        }
        syntax_error(format!(
            "invalid type name \"{}%TYPE\": no variable or column has that name",
            path.join(".")
        ))
    }
}
