//! `tsvector_update_trigger` and `tsvector_update_trigger_column`.

use std::sync::Arc;

use aurora_datum::text_search::{BuiltIn, TSVECTOR, vector_of_texts};
use aurora_datum::{Datum, Result, SqlState, Type, cast};
use aurora_sql_catalog::{Catalog, Trigger};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::TriggerTiming;

use super::Firing;

/// Whether it is such a trigger, and an update assigns no column of its document.
pub(super) fn keeps_vector(trigger: &Trigger, updated: &[String]) -> bool {
    let mut document = trigger.arguments.iter().skip(2);
    trigger
        .built_in()
        .is_some_and(|name| name.starts_with("tsvector"))
        && !document.any(|column| updated.contains(column))
}

/// The trigger's arguments name the vector's column, the configuration or its column, and the columns of the document.
pub(super) fn update_vector(
    firing: Firing<'_>,
    trigger: &Trigger,
    row_type: Type,
    new: Datum,
) -> Result<Datum> {
    let function = trigger.built_in().unwrap_or_default();
    let (Datum::Record(mut new), TriggerTiming::Before) = (new, trigger.timing) else {
        return fail(
            SqlState("39P01"),
            format!("{function}: must be called before insert or update, for each row"),
        );
    };
    let Some(([target, configuration], sources)) = trigger
        .arguments
        .split_first_chunk::<2>()
        .filter(|of| !of.1.is_empty())
    else {
        return fail(
            SqlState("39P01"),
            format!("{function}: needs a tsvector column, a configuration and a text column"),
        );
    };
    let fields = row_type.fields().unwrap_or_default();
    let column = |name: &str, wanted: Type| {
        let Some(at) = fields.iter().position(|of| of.name == name) else {
            return fail(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{name}\" does not exist"),
            );
        };
        match fields[at].ty.base() {
            ty if ty == wanted || ty.is_string() && wanted.is_string() => Ok(at),
            _ => fail(
                SqlState::DATATYPE_MISMATCH,
                format!("column \"{name}\" is not of type {wanted}"),
            ),
        }
    };
    let target = column(target, TSVECTOR.ty())?;
    let read: Vec<usize> = sources
        .iter()
        .map(|name| column(name, Type::Text))
        .collect::<Result<_>>()?;
    let text = |at: &usize| {
        cast(
            firing.context,
            new.values[*at].clone(),
            fields[*at].ty.base(),
            Type::Text,
        )
    };
    let texts: Vec<Datum> = read.iter().map(text).collect::<Result<_>>()?;
    let configuration = if function.ends_with("_column") {
        let at = column(configuration, Type::RegConfig)?;
        if new.values[at].is_null() {
            return fail(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                format!("configuration column \"{configuration}\" must not be null"),
            );
        }
        argument_for(firing, &new.values[at])?
    } else if !configuration.contains('.') {
        return fail(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("text search configuration name \"{configuration}\" must be schema-qualified"),
        );
    } else {
        BuiltIn::named(configuration).map_or_else(
            || argument_for(firing, &Datum::text(configuration.as_str())),
            |of| Ok(of.value()),
        )?
    };
    Arc::make_mut(&mut new).values[target] = vector_of_texts(&configuration, &texts)?;
    Ok(Datum::Record(new))
}

fn argument_for(firing: Firing<'_>, configuration: &Datum) -> Result<Datum> {
    let path = &firing.settings.path;
    let objects = firing.catalog()?.objects_for(path)?.0;
    objects.configuration_argument(&*objects.find_configuration(path, configuration)?)
}
