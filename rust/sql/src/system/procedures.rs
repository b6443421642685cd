//! The built-in functions as `pg_proc` lists them.

use aurora_datum::{Body, Datum, Function, Volatility};

use super::oids::{CATALOG_SCHEMA, INTERNAL_LANGUAGE, OWNER, handler};
use super::rows::row;

/// Their OIDs are numbered from here, and change between releases.
const FIRST_OID: u32 = 4000;

/// A function with one number of parameters.
pub struct Procedure {
    pub oid: u32,
    pub function: &'static Function,
    /// The OID and the name of each one's type.
    parameters: Vec<(u32, String)>,
}

/// Numbers the functions, and leaves out the operators.
pub fn procedures(functions: impl Iterator<Item = &'static Function>) -> Vec<Procedure> {
    let named = functions.filter(|function| {
        function
            .name
            .starts_with(|first: char| first.is_ascii_lowercase())
    });
    let forms = named.flat_map(|function| {
        function
            .parameter_lists()
            .map(move |parameters| (function, parameters))
    });
    (FIRST_OID..)
        .zip(forms)
        .map(|(oid, (function, parameters))| Procedure {
            oid,
            function,
            parameters,
        })
        .collect()
}

impl Procedure {
    fn returns_set(&self) -> bool {
        matches!(self.function.body, Body::Set(_) | Body::ExternalSet(_))
    }

    pub fn arguments_text(&self) -> String {
        let mut names: Vec<String> = self
            .parameters
            .iter()
            .map(|(_, name)| name.clone())
            .collect();
        if let Some(last) = names.last_mut().filter(|_| self.function.is_variadic()) {
            last.insert_str(0, "VARIADIC ");
        }
        names.join(", ")
    }

    pub fn result_text(&self) -> String {
        let prefix = if self.returns_set() { "SETOF " } else { "" };
        format!("{prefix}{}", self.function.result_type().1)
    }

    /// Its row in `pg_proc`.
    #[rustfmt::skip]
    pub fn row(&self) -> Vec<Datum> {
        let Procedure { oid, function, parameters } = self;
        let repeated = parameters.last().filter(|_| function.is_variadic()).map_or(0, |last| last.0);
        let kind = if matches!(function.body, Body::Aggregate(_)) { "a" } else { "f" };
        let (volatility, parallel) = match function.volatility {
            Volatility::Immutable => ("i", "s"),
            Volatility::Stable => ("s", "s"),
            Volatility::Volatile => ("v", "u"),
        };
        let types: Vec<String> = parameters.iter().map(|(oid, _)| oid.to_string()).collect();
        row![
            oid, function.name, CATALOG_SCHEMA, OWNER, INTERNAL_LANGUAGE, 1_f32, if self.returns_set() { 1000_f32 } else { 0_f32 },
            repeated, handler(""), kind, false, false, function.strict, self.returns_set(), volatility, parallel, types.len(), 0,
            function.result_type().0, types.join(" "), (), (), (), (), (), function.name, (), (), (), (),
        ]
    }
}
