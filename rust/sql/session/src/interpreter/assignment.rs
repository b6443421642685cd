//! Stores values in variables, and converts them to the variables' types.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{
    Body, Coercion, CompositeField, Datum, Modifier, Record, Result, SqlState, Type,
    apply_modifier, cast, coercion, interrupt,
};
use aurora_sql_binder::{ValueType, bind_conversion};
use aurora_sql_execute::Execution;
use aurora_sql_plan::ExprKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::{SqlId, Target, VariableId};

use super::arithmetic::{fits, largest};
use super::frame::Frame;
use super::simple::Simple;

/// Values are printed, compared and dropped recursively, and `r := ROW(r)` in a loop would nest them without end.
const RECORD_DEPTH_MAX: usize = 32;

impl Frame<'_> {
    #[inline]
    pub fn assign_expression(&mut self, target: &Target, id: SqlId) -> Result<()> {
        if let (Some(simple), None) = (self.simple(id)?, &target.field) {
            let declared = &self.instance.types[target.variable];
            if let Some(largest) = largest(declared.ty)
                && simple.ty.ty.is_integer()
                && let Some(number) = self.number(simple).filter(|number| fits(*number, largest))
            {
                match &mut self.values[target.variable] {
                    // This saves the call that drops the old value.
                    Datum::Int(old) => *old = number,
                    other => *other = Datum::Int(number),
                }
                return Ok(());
            }
            if declared.ty.element().is_some() && self.change_array(target.variable, simple)? {
                return Ok(());
            }
        }
        let (value, ty) = self.evaluate(id)?;
        self.assign(target, value, &ty)
    }

    /// Runs `a[i] := x` or `a := a || x` in place, so that filling an array takes linear time. Returns false for any other
    /// assignment.
    fn change_array(&mut self, variable: VariableId, simple: &Simple) -> Result<bool> {
        let declared = &self.instance.types[variable];
        let (Some((element, subscript)), ExprKind::Call(function, _)) =
            (simple.changed_element(variable), &simple.expr.kind)
        else {
            return Ok(false);
        };
        let (Body::Scalar(copying), true) = (function.body, declared.ty == simple.ty.ty) else {
            return Ok(false);
        };
        let subscript = subscript
            .map(|subscript| self.compute(simple, subscript))
            .transpose()?;
        let element = apply_modifier(
            self.compute(simple, element)?,
            declared.modifier,
            Coercion::Assignment,
        )?;
        check_depth(&element, 0)?;
        let is_done = match (&mut self.values[variable], &subscript) {
            (Datum::Array(array), None) => Arc::make_mut(array).set_in_place(None, &element)?,
            (Datum::Array(array), Some(Datum::Int(at))) => {
                Arc::make_mut(array).set_in_place(Some(*at), &element)?
            }
            _ => false,
        };
        if !is_done {
            let arguments = Vec::from_iter(
                [self.values[variable].clone(), element]
                    .into_iter()
                    .chain(subscript),
            );
            self.values[variable] = copying(self.context(), &arguments)?;
        }
        Ok(true)
    }

    pub fn assign(&mut self, target: &Target, value: Datum, from: &ValueType) -> Result<()> {
        let (variable, Some(name)) = (target.variable, &target.field) else {
            return self.store(target.variable, value, from);
        };
        let row_type = self.types[variable].clone();
        let (position, field) = self.instance.field(variable, &row_type, name)?;
        let value = self.convert(value, from, &field.into())?;
        if self.values[variable].is_null() {
            self.values[variable] = record_of(&row_type, Vec::new());
        }
        // A domain over the row's type must accept the new row before the variable gets it.
        let mut checked = row_type
            .ty
            .as_domain()
            .map(|_| self.values[variable].clone());
        if let Datum::Record(record) = checked.as_mut().unwrap_or(&mut self.values[variable]) {
            Arc::make_mut(record).values[position] = value;
        }
        checked.map_or(Ok(()), |row| {
            self.store(variable, row, &row_type.ty.base().into())
        })
    }

    pub fn store(&mut self, variable: VariableId, value: Datum, from: &ValueType) -> Result<()> {
        let (declaration, declared) = (
            &self.instance.program.variables[variable],
            &self.instance.types[variable],
        );
        if declaration.is_not_null && value.is_null() {
            let message = format!(
                "null value cannot be assigned to variable \"{}\" declared NOT NULL",
                declaration.name
            );
            return fail(SqlState::NULL_VALUE_NOT_ALLOWED, message);
        }
        if !self.instance.is_dynamic(variable) {
            self.values[variable] = self.convert(value, from, declared)?;
            return Ok(());
        }
        let (value, ty) = match (&value, declared.ty) {
            (_, Type::Unknown) => (value, Cow::Borrowed(from)),
            (Datum::Null, _) => (value, Cow::Borrowed(declared)),
            (Datum::Record(_), _) => self.with_known_fields(value, from)?,
            _ => {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    "cannot assign non-composite value to a record variable",
                );
            }
        };
        if self.types[variable] != *ty {
            self.types.to_mut()[variable] = ty.into_owned();
        }
        self.values[variable] = value;
        Ok(())
    }

    /// Assigns a row to one variable of a row type, or its values to several targets. Missing values are null.
    pub fn assign_row(
        &mut self,
        targets: &[Target],
        row: &[Datum],
        row_type: &ValueType,
    ) -> Result<()> {
        if let [
            Target {
                variable,
                field: None,
            },
        ] = targets
            && self.instance.types[*variable].is_row()
        {
            self.check_width(
                row,
                self.instance.types[*variable]
                    .fields()
                    .map_or(row.len(), <[_]>::len),
            )?;
            return self.store(*variable, record_of(row_type, row.to_vec()), row_type);
        }
        self.check_width(row, targets.len())?;
        for (position, target) in targets.iter().enumerate() {
            let (value, ty) = field_of(row, row_type, position);
            self.assign(target, value, &ty)?;
        }
        Ok(())
    }

    fn check_width(&self, row: &[Datum], width: usize) -> Result<()> {
        if row.is_empty() || row.len() == width {
            return Ok(());
        }
        let message = "number of source and target fields in assignment does not match";
        self.backend.settings().extra_check(
            "strict_multi_assignment",
            SqlState::DATATYPE_MISMATCH,
            message,
        )
    }

    /// Converts a value as an assignment to a column would, or else through its text.
    #[inline]
    pub fn convert(&mut self, value: Datum, from: &ValueType, to: &ValueType) -> Result<Datum> {
        match from.ty == to.ty && to.modifier == Modifier::None && to.ty.scalar() != Type::Record {
            true => Ok(value),
            false if matches!(value, Datum::Null) && !to.ty.is_constrained() => Ok(value),
            false => self.convert_slowly(value, from, to),
        }
    }

    fn convert_slowly(
        &mut self,
        mut value: Datum,
        from: &ValueType,
        to: &ValueType,
    ) -> Result<Datum> {
        let (mut own, (base, modifier)) = (from.ty.base(), to.ty.base_with(to.modifier));
        if base.scalar() == Type::Record {
            check_depth(&value, 0)?;
        }
        if matches!(value, Datum::Record(_)) && to.fields().is_some() {
            let (row, from) = self.with_known_fields(value, from)?;
            (value, own) = (self.converted_row(values_of(&row), &from, to)?, base);
        } else if own != base
            && coercion(own, base).is_none_or(|needed| needed > Coercion::Assignment)
        {
            (value, own) = (
                value
                    .try_text(self.context())?
                    .map_or(Datum::Null, Datum::text),
                Type::Text,
            );
        }
        value = match base.scalar().is_object_name() && own != base && !value.is_null() {
            true => self.convert_by_query(value, own, base)?,
            false => cast(self.context(), value, own, base)?,
        };
        value = apply_modifier(value, modifier, Coercion::Assignment)?;
        if to.ty.is_constrained() {
            self.convert_by_query(value, base, to.ty)
        } else {
            Ok(value)
        }
    }

    /// A record of another type, whose fields get the values by their positions.
    fn converted_row(&mut self, row: &[Datum], from: &ValueType, to: &ValueType) -> Result<Datum> {
        let values = to
            .fields()
            .unwrap_or_default()
            .iter()
            .enumerate()
            .map(|(position, field)| {
                let (value, ty) = field_of(row, from, position);
                self.convert(value, &ty, &field.into())
            });
        Ok(record_of(to, values.collect::<Result<_>>()?))
    }

    fn convert_by_query(&mut self, value: Datum, from: Type, to: Type) -> Result<Datum> {
        self.require_earlier_writes()?;
        if self.is_outdated {
            self.renew()?;
        }
        let conversions = &self.instance.conversions;
        let known = conversions
            .lock()
            .iter()
            .find(|(types, _)| *types == [from, to])
            .map(|(_, query)| query.clone());
        let query = match known {
            Some(query) => query,
            None => {
                let query = Arc::new(
                    self.backend
                        .bind(&|names| bind_conversion(names, from, to))?,
                );
                conversions.lock().push(([from, to], query.clone()));
                query
            }
        };
        let mut row = Vec::new();
        Execution::start(self.evaluator.inputs_for(query, vec![value]), self.host)?
            .fetch(self.host, 1, &mut row)?;
        Ok(row.pop().unwrap_or_default())
    }

    /// A record with the types of its fields. If the binder did not know them, the values decide.
    pub fn with_known_fields<'t>(
        &self,
        row: Datum,
        ty: &'t ValueType,
    ) -> Result<(Datum, Cow<'t, ValueType>)> {
        let Datum::Record(record) = &row else {
            return Ok((row, Cow::Borrowed(ty)));
        };
        if ty
            .fields()
            .is_none_or(|fields| fields.iter().any(|field| field.ty.scalar() == Type::Record))
        {
            check_depth(&row, 0)?;
        }
        if ty.fields().is_some() {
            return Ok((row, Cow::Borrowed(ty)));
        }
        let (mut fields, mut values) = (Vec::new(), Vec::new());
        for (name, value) in record.names.iter().zip(&record.values) {
            let ty = evident_type(value);
            fields.push(CompositeField::new(
                name.clone(),
                (ty.unwrap_or(Type::Text), Modifier::None),
            ));
            values.push(match ty {
                Some(_) => value.clone(),
                None => value
                    .try_text(self.context())?
                    .map_or(Datum::Null, Datum::text),
            });
        }
        let ty = ValueType::of_record(fields);
        Ok((record_of(&ty, values), Cow::Owned(ty)))
    }
}

/// A record of a type. Missing values are null.
pub(super) fn record_of(ty: &ValueType, mut values: Vec<Datum>) -> Datum {
    let names = ty.field_names();
    values.resize(names.len(), Datum::Null);
    Datum::Record(Arc::new(Record { names, values }))
}

/// The values of a record. Null has none.
pub(super) fn values_of(row: &Datum) -> &[Datum] {
    if let Datum::Record(record) = row {
        &record.values
    } else {
        &[]
    }
}

/// A value of a row with its type, or null beyond its end.
pub(super) fn field_of(row: &[Datum], ty: &ValueType, position: usize) -> (Datum, ValueType) {
    match (
        row.get(position),
        ty.fields().and_then(|fields| fields.get(position)),
    ) {
        (Some(value), Some(field)) => (value.clone(), field.into()),
        _ => (Datum::Null, Type::Text.into()),
    }
}

fn check_depth(value: &Datum, depth: usize) -> Result<()> {
    let parts = match value {
        Datum::Record(record) => &record.values[..],
        Datum::Array(array) => array.items(),
        _ => return Ok(()),
    };
    if depth == RECORD_DEPTH_MAX {
        return fail(
            SqlState::STATEMENT_TOO_COMPLEX,
            format!(
                "records can be nested {RECORD_DEPTH_MAX} levels deep; use jsonb for a deeper value"
            ),
        );
    }
    interrupt::spend(size_of_val(parts))?;
    parts
        .iter()
        .try_for_each(|part| check_depth(part, depth + 1))
}

fn evident_type(value: &Datum) -> Option<Type> {
    Some(match value {
        Datum::Null | Datum::Label(_) => return None,
        Datum::Bool(_) => Type::Bool,
        Datum::Int(number) if i32::try_from(*number).is_ok() => Type::Int4,
        Datum::Int(_) => Type::Int8,
        Datum::Float4(_) => Type::Float4,
        Datum::Float8(_) => Type::Float8,
        Datum::Numeric(_) => Type::Numeric,
        Datum::Text(_) => Type::Text,
        Datum::Char(_) => Type::Char,
        Datum::Bytes(_) => Type::Bytea,
        Datum::Date(_) => Type::Date,
        Datum::Time(_) => Type::Time,
        Datum::Timestamp(_) => Type::Timestamp,
        Datum::TimestampTz(_) => Type::TimestampTz,
        Datum::Interval(_) => Type::Interval,
        Datum::Uuid(_) => Type::Uuid,
        Datum::Json(_) => Type::Json,
        Datum::Jsonb(_) => Type::Jsonb,
        Datum::Custom(value) => value.ty(),
        Datum::Array(array) => array
            .items()
            .iter()
            .filter_map(evident_type)
            .max_by_key(|ty| *ty == Type::Int8)?
            .array()?,
        Datum::Record(_) => Type::Record,
    })
}
