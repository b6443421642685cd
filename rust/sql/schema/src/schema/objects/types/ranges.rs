//! CREATE TYPE ... AS RANGE, which makes a range type and its multirange type.

use aurora_datum::custom::RANGES;
use aurora_datum::{Definition, Result, SqlState, Type, UserRange, UserType};
use aurora_sql_catalog::{ObjectBody, TextCollation};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{RangeOptions, refuse};
use aurora_sql_system::default_class_name;

use crate::schema::Ddl;

fn multirange_name(range: &str) -> String {
    match range.contains("range") {
        true => range.replacen("range", "multirange", 1),
        false => format!("{range}_multirange"),
    }
}

/// Checks the name of a function that gives the distance of two bounds. Only PostgreSQL's GiST indexes would call it.
fn difference(name: &str, element: Type) -> Result<String> {
    let mut built_in = RANGES.iter().filter(|of| of.element == element);
    match built_in.any(|of| name == format!("{}_subdiff", of.range.ty()))
        || (name, element) == ("float8mi", Type::Float8)
    {
        true => Ok(name.to_owned()),
        false => fail(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {name}({element}, {element}) does not exist"),
        ),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn create_range(
        &self,
        name: &[String],
        options: &RangeOptions,
    ) -> Result<()> {
        let name = self.new_full_name(name)?;
        let multirange = match &options.multirange {
            Some(given) => self.new_full_name(given)?,
            None => name.sibling(&multirange_name(&name.name)),
        };
        self.claim_type(&name)?;
        let element = self.bound_type(options)?;
        let function = options.difference.iter().flatten().next_back();
        let difference = function.map(|name| difference(name, element)).transpose()?;
        self.allow_format_10()?;
        // Each of the two has the OID of the other.
        self.create_object(multirange.clone(), |multirange_oid| {
            let definition = Definition::Range(UserRange {
                element,
                multirange_oid,
                multirange_name: multirange.name.clone(),
                difference,
            });
            let mut range = Type::Unknown;
            self.create_object(name.clone(), |oid| {
                range = UserType::intern(oid, &name.name, &definition);
                Ok(ObjectBody::Type(definition))
            })?;
            self.claim_type(&multirange)?;
            Ok(ObjectBody::Type(Definition::Multirange(range)))
        })
    }

    /// Bounds are compared in the default order of their type, and text by code point.
    fn bound_type(&self, options: &RangeOptions) -> Result<Type> {
        let Some(written) = &options.subtype else {
            return syntax_error("type attribute \"subtype\" is required");
        };
        let (ty, _) = self.type_of(written)?;
        if matches!(ty.category_letter(), "P" | "X") {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("range subtype cannot be {ty}"),
            );
        } else if !ty.is_comparable() {
            return fail(
                SqlState::UNDEFINED_OBJECT,
                format!("data type {ty} has no default operator class for access method \"btree\""),
            );
        } else if options.collation.is_some() && !TextCollation::applies_to(ty) {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "range collation specified but subtype does not support collation",
            );
        }
        let [class, collation] = [&options.operator_class, &options.collation]
            .map(|name| name.iter().flatten().next_back());
        let has_locale = self
            .objects()?
            .database_collation(&self.path().database)
            .is_some()
            || collation.is_some_and(|name| !matches!(name.as_str(), "C" | "POSIX" | "default"));
        let is_plain = Type::built_in().any(|of| of == ty.scalar())
            && !ty.scalar().is_object_name()
            && !ty.is_vector();
        refuse(&[
            (!is_plain, &format!("a range of type {ty}")),
            (
                has_locale && TextCollation::applies_to(ty),
                "a range of text in the order of a locale",
            ),
            (
                class.is_some_and(|name| *name != default_class_name(ty)),
                "a range with another operator class than the default one",
            ),
        ])?;
        Ok(ty)
    }
}
