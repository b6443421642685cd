//! Functions as `pg_proc` lists them. This file has the built-in ones.

mod bound;
mod defined;

use aurora_datum::{Array, Body, Datum, Declared, Function, Type, Volatility, quoted};
use aurora_sql_catalog::{Calls, INFORMATION_SCHEMA, PG_CATALOG, Rights, signature_oid};

pub use defined::Defined;
pub(super) use defined::SQL_LANGUAGE;

use super::directory::Directory;
use super::extensions::{PG_EXTENSION, PG_PROC};
use super::handlers::{Described, HANDLERS, handler, handler_oid};
use super::oids::{CATALOG_SCHEMA, INTERNAL_LANGUAGE, OWNER};
use super::rows::{Cell, row};

/// The functions with such names are in `information_schema`.
const STANDARD_PREFIX: &str = "_pg_";

/// A function with one number of parameters.
pub struct Procedure {
    pub oid: u32,
    pub name: &'static str,
    /// `None` for a handler.
    function: Option<&'static Function>,
    extension: Option<&'static str>,
    pub parameters: Vec<Described>,
    pub(super) result: Described,
    is_variadic: bool,
    /// Its letter in `provolatile`.
    pub(super) volatility: &'static str,
}

/// Lists the handlers, numbers the functions, and leaves out the operators.
pub fn procedures(functions: impl Iterator<Item = &'static Function>) -> Vec<Procedure> {
    let handlers = HANDLERS.iter().map(|of| Procedure {
        oid: of.oid,
        name: &of.name,
        function: None,
        extension: of
            .parameters
            .iter()
            .chain([&of.result])
            .find_map(|ty| Type::with_oid(ty.0)?.extension()),
        parameters: of.parameters.clone(),
        result: of.result.clone(),
        is_variadic: false,
        volatility: of.volatility,
    });
    let functions = functions
        .chain(bound::FUNCTIONS.iter())
        .chain(bound::WINDOW_FUNCTIONS.iter());
    let named = functions.filter(|function| {
        let name = function.name;
        (name.starts_with(|first: char| first.is_ascii_lowercase())
            || name.starts_with(STANDARD_PREFIX))
            && handler_oid(name).is_none()
    });
    let forms = named.flat_map(|function| {
        let count = function.parameter_lists().count();
        let lists = (1..).zip(function.parameter_lists());
        lists.map(move |(number, parameters)| (function, parameters, number == count))
    });
    let numbered = forms.map(|(function, parameters, is_longest)| Procedure {
        // An extension may repeat a built-in function.
        oid: signature_oid(
            &[function.extension.unwrap_or(PG_CATALOG), function.name].join("."),
            parameters.iter().map(|ty| ty.0),
        ),
        name: function.name,
        function: Some(function),
        extension: function.extension,
        parameters,
        result: function.result_type(),
        is_variadic: function.is_variadic() && is_longest,
        volatility: match function.volatility {
            Volatility::Immutable => "i",
            Volatility::Stable => "s",
            Volatility::Volatile => "v",
        },
    });
    handlers.chain(numbered).collect()
}

/// An array of the items, if the catalog has one.
fn list<T: Cell>(is_listed: bool, items: impl Iterator<Item = T>) -> Option<Datum> {
    is_listed.then(|| Array::new(items.map(|item| item.datum()).collect()).into())
}

impl Procedure {
    /// Its schema, unless it belongs to an extension that is not installed.
    pub fn schema<'d>(&self, d: &'d Directory) -> Option<&'d str> {
        match self.extension {
            Some(name) => Some(&d.extension(name)?.name.schema),
            None if self.name.starts_with(STANDARD_PREFIX) => Some(INFORMATION_SCHEMA),
            None => Some(PG_CATALOG),
        }
    }

    /// The rights on it, if it belongs to an installed extension.
    pub fn rights(&self, d: &Directory) -> Option<Rights> {
        Some(d.extension(self.extension?)?.function_rights(self.oid))
    }

    /// Whether its schema is searched.
    pub fn is_visible(&self, d: &Directory) -> bool {
        self.schema(d).is_some_and(|schema| d.searches(schema))
    }

    /// The row in `pg_depend` that makes it a member of its extension, so that `pg_dump` leaves it out.
    pub fn membership(&self, d: &Directory) -> Option<Vec<Datum>> {
        Some(row![
            PG_PROC,
            self.oid,
            0,
            PG_EXTENSION,
            d.extension(self.extension?)?.oid,
            0,
            "e"
        ])
    }

    /// The name that distinguishes it from its overloads in `information_schema`.
    pub(super) fn specific_name(&self) -> String {
        format!("{}_{}", self.name, self.oid)
    }

    pub(super) fn is_among(&self, calls: &Calls) -> bool {
        calls.iter().any(|(called, count)| {
            *count == self.parameters.len()
                && self.function.is_some_and(|own| std::ptr::eq(own, *called))
        })
    }

    pub fn is_aggregate(&self) -> bool {
        (self.function).is_some_and(|of| matches!(of.body, Body::Aggregate(_)))
    }

    pub(super) fn is_strict(&self) -> bool {
        self.function.is_none_or(|of| of.strict) && !self.is_aggregate()
    }

    pub fn qualified_name(&self, d: &Directory) -> String {
        let schema = self.schema(d).unwrap_or(PG_CATALOG);
        format!("{}.{}", quoted(schema), quoted(self.name))
    }

    /// The statement that would create it.
    pub fn definition(&self, d: &Directory) -> String {
        let (name, arguments, result) = (
            self.qualified_name(d),
            self.arguments_text(),
            self.result_text(),
        );
        let volatility = match self.volatility {
            "i" => "IMMUTABLE PARALLEL SAFE",
            "s" => "STABLE PARALLEL SAFE",
            _ => "VOLATILE",
        };
        let (strict, source) = (if self.is_strict() { " STRICT" } else { "" }, self.name);
        format!(
            "CREATE OR REPLACE FUNCTION {name}({arguments})\n RETURNS {result}\n LANGUAGE internal\n {volatility}{strict}\n\
             AS $function${source}$function$\n"
        )
    }

    fn returns_set(&self) -> bool {
        (self.function).is_some_and(|of| matches!(of.body, Body::Set(_) | Body::ExternalSet(_)))
    }

    pub fn arguments_text(&self) -> String {
        let mut names: Vec<String> = self
            .parameters
            .iter()
            .map(|(_, name)| name.clone())
            .collect();
        if let Some(last) = names.last_mut().filter(|_| self.is_variadic) {
            last.insert_str(0, "VARIADIC ");
        }
        names.join(", ")
    }

    pub fn result_text(&self) -> String {
        let prefix = if self.returns_set() { "SETOF " } else { "" };
        format!("{prefix}{}", self.result.1)
    }

    /// `proallargtypes`, `proargmodes` and `proargnames`. They are null if all parameters are plain inputs.
    fn all_parameters(&self) -> [Option<Datum>; 3] {
        let (inputs, outputs) = (
            &self.parameters,
            self.function.map_or(&[][..], |of| of.columns),
        );
        let types = inputs
            .iter()
            .map(|of| of.0)
            .chain(outputs.iter().map(|of| match of.1 {
                Type::Unknown => Declared::Element.oid(),
                ty => ty.oid(),
            }));
        let mode = |number| {
            if self.is_variadic && number == inputs.len() {
                "v"
            } else {
                "i"
            }
        };
        let modes = (1..=inputs.len())
            .map(mode)
            .chain(outputs.iter().map(|_| "o"));
        let names = inputs
            .iter()
            .map(|_| "")
            .chain(outputs.iter().map(|of| of.0));
        let has_modes = self.is_variadic || !outputs.is_empty();
        [
            list(has_modes, types),
            list(has_modes, modes),
            list(!outputs.is_empty(), names),
        ]
    }

    /// Its row in `pg_proc`.
    #[rustfmt::skip]
    pub fn row(&self, d: &Directory) -> Vec<Datum> {
        let Procedure { oid, name, function, parameters, result, is_variadic, volatility, .. } = self;
        let schema = match self.schema(d) {
            None | Some(PG_CATALOG) => CATALOG_SCHEMA,
            Some(schema) => d.schema_oid(&d.settings.path.name(schema, name)),
        };
        let repeated = parameters.last().filter(|_| *is_variadic).map_or(0, |last| last.0);
        let is_window = function.is_some_and(|own| bound::WINDOW_FUNCTIONS.contains(own));
        let (kind, is_strict) = (if self.is_aggregate() { "a" } else if is_window { "w" } else { "f" }, self.is_strict());
        let parallel = if function.is_some() && *volatility == "v" { "u" } else { "s" };
        let types = Datum::vector(Type::OidVector, parameters.iter().map(|(oid, _)| i64::from(*oid)));
        let [all_types, modes, names] = self.all_parameters();
        row![
            oid, name, schema, OWNER, INTERNAL_LANGUAGE, 1_f32, if self.returns_set() { 1000_f32 } else { 0_f32 },
            repeated, handler(""), kind, false, false, is_strict, self.returns_set(), volatility, parallel,
            parameters.len(), 0, result.0, types, all_types, modes, names, (), (), name, (), (), (),
            self.rights(d).and_then(|rights| d.acl_of(rights)),
        ]
    }
}
