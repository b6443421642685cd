//! `json_populate_record` and the functions like it.

use aurora_datum::{
    Body, Coercion, CompositeField, Datum, Definition, Extension, Modifier, Resolved, Result,
    SqlState, Type, TypeArgument, UserType,
};
use aurora_sql_plan::{Expr, ExprKind, Plan, SetCall};
use aurora_sql_syntax::error::fail;

use crate::bind::expr::coerce::modified;
use crate::bind::from::json_record::record_source;
use crate::bind::function::resolve;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, unsupported};

/// A call, as the function that finds the objects in its document, and the row that they are laid over.
struct Populating {
    objects: Resolved,
    document: Vec<Expr>,
    base: Expr,
}

impl Binder<'_> {
    /// JSON as a value of a declared type. `base` gives what the JSON lacks.
    pub(in crate::bind) fn populated(
        &mut self,
        json: Expr,
        base: Expr,
        (declared, modifier): (Type, Modifier),
    ) -> Result<Expr> {
        let (ty, modifier) = declared.base_with(modifier);
        let arguments = vec![
            json,
            base,
            Expr::constant(Datum::custom(TypeArgument(ty)), Type::Text),
        ];
        let call = ExprKind::Call(resolve("_json_populate", &arguments)?.function, arguments);
        self.constrained(
            modified(Expr::new(call, ty), modifier, Coercion::Assignment),
            declared,
        )
    }

    fn populating(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Populating>> {
        let source = name
            .split_once("_populate_")
            .and_then(|(ty, rest)| record_source(&format!("{ty}_to_{rest}")));
        let source = match name {
            "populate_record" | "#=" => Extension::type_of("hstore").map(|ty| (ty, "hs_concat")),
            _ => source,
        };
        let (Some((ty, function)), [base, document]) = (source, arguments) else {
            return Ok(None);
        };
        if document.ty != ty && document.ty != Type::Unknown {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!(
                    "function {name}({}, {}) does not exist",
                    base.ty, document.ty
                ),
            );
        }
        let base = match (base.ty, self.named_fields(base)) {
            (Type::User(_), Some(_)) => base.clone(),
            (_, Some(values)) => {
                let mut fields = Vec::new();
                for (name, value) in values {
                    let modifier = self.modifier_of(&value);
                    fields.push(CompositeField::new(name, (self.typed(value)?.ty, modifier)));
                }
                self.cast(
                    base.clone(),
                    UserType::intern(Type::Record.oid(), "record", &Definition::Row(fields)),
                )?
            }
            (Type::Record, None) => {
                return unsupported(format_args!("{name} on a record whose fields are unknown"));
            }
            _ => {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    format!("first argument of {name} must be a row type"),
                );
            }
        };
        let mut document = vec![self.cast(document.clone(), ty)?];
        if ty.extension().is_some() {
            // A map is its own object. Adding nothing to it gives the call that FROM needs.
            document.push(self.cast(Expr::constant(Datum::text(""), Type::Unknown), ty)?);
            self.note_overload(ty.extension());
        }
        Ok(Some(Populating {
            objects: resolve(function, &document)?,
            document,
            base,
        }))
    }

    fn laid_over(&mut self, object: Expr, base: Expr) -> Result<Expr> {
        let declared = base.shape.declared(base.ty, Modifier::None);
        self.populated(object, base, declared)
    }

    /// The value of a call, if it is of such a function.
    pub(in crate::bind) fn populated_value(
        &mut self,
        name: &str,
        arguments: &[Expr],
    ) -> Result<Option<Expr>> {
        let Some(Populating {
            objects,
            document,
            base,
        }) = self.populating(name, arguments)?
        else {
            return Ok(None);
        };
        let object = match objects.function.body {
            Body::Set(_) => self.set_call_in_output(&objects, document)?,
            _ => Expr::call(objects.function, document, objects.result),
        };
        self.laid_over(object, base).map(Some)
    }

    /// The rows of a call in FROM, if it is of such a function.
    pub(in crate::bind) fn populated_rows(
        &mut self,
        name: &str,
        arguments: &[Expr],
        with_ordinality: bool,
    ) -> Result<Option<Rows>> {
        let Some(Populating {
            objects,
            document,
            base,
        }) = self.populating(name, arguments)?
        else {
            return Ok(None);
        };
        let (object, row) = (self.new_slot("object"), self.new_slot(name));
        let ordinality = with_ordinality.then(|| self.new_slot("ordinality"));
        let value = self.laid_over(Expr::slot(object, objects.result), base)?;
        let mut columns = vec![Column::new(name, row, value.ty)];
        columns.extend(ordinality.map(|slot| Column::new("ordinality", slot, Type::Int8)));
        let calls = vec![SetCall::new(objects.function, document, vec![object])];
        let plan = Plan::Functions { calls, ordinality }.computing(vec![(row, value)]);
        Ok(Some(self.with_fields_as_columns(Rows { plan, columns })))
    }
}
