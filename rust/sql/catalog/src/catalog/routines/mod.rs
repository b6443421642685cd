//! Routines: the functions, procedures and aggregates that users define.
//!
//! An operator or a cast, together called operations, is a routine whose body calls its function. It thus has the overloads, the
//! owner and the dependencies of any other.

mod effects;
mod embedded;
mod host;
mod mysql;
mod program;
mod stored;

use std::sync::Arc;

use aurora_datum::{Declared, Result, SqlState, Type, Volatility};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::routines::{marked_routine, marked_routines};
use serde::{Deserialize, Serialize};

pub use effects::is_writing_function;
pub use host::{HostCode, HostFunction, HostFunctions};
pub use mysql::{StoredProgram, TriggerBody, no_program};

use super::names::SearchPath;
use super::objects::{Object, ObjectBody, Objects, Use};
pub use aurora_sql_syntax::routines::{
    BodyForm, CAST_NAME, CastContext, ParameterMode, RoutineKind,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Language {
    Sql,
    PlPgSql,
    MySql,
    /// The language of an aggregate, which has no body.
    Internal,
    /// A function of the program that embeds the database. It is never stored.
    Host,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Parameter {
    /// It may be empty.
    pub name: String,
    pub mode: ParameterMode,
    /// A user's type is the version at the routine's creation. Each call looks the present one up by its OID.
    #[serde(with = "stored")]
    pub ty: Declared,
    pub default: Option<String>,
}

/// An aggregate starts with a state, and computes the next state from each row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Aggregation {
    #[serde(with = "stored")]
    pub state: Declared,
    pub initial: Option<String>,
    pub transition: Callee,
    pub finish: Option<Callee>,
    /// FINALFUNC_EXTRA: the final function also gets a null for each argument.
    pub finish_takes_arguments: bool,
    /// Only the catalog reads it, because one thread computes each group.
    pub combine: Option<Callee>,
}

/// A function that an aggregate is made from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Callee {
    BuiltIn(String),
    Routine(u32),
}

/// What the names in an unquoted body stood for when it was stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BodyNames {
    /// The routine's own name, which may stand before those of its parameters.
    pub label: String,
    pub uses: Vec<Use>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Routine {
    pub kind: RoutineKind,
    pub language: Language,
    pub parameters: Vec<Parameter>,
    #[serde(with = "stored")]
    pub result: Declared,
    pub returns_set: bool,
    /// The statements of the body. `RETURN x` is stored as `SELECT x`.
    pub source: String,
    pub form: BodyForm,
    /// The OIDs of the relations and types that the body names, unless it is quoted.
    pub uses: Vec<u32>,
    /// `None` if the body is quoted or has no such names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub names: Option<BodyNames>,
    #[serde(with = "stored::StoredVolatility")]
    pub volatility: Volatility,
    pub is_strict: bool,
    pub is_security_definer: bool,
    pub is_leakproof: bool,
    /// The names and values of its SET clauses.
    #[serde(deserialize_with = "super::removed_settings::skip_clauses")]
    pub settings: Vec<(String, String)>,
    /// The letter of `pg_proc.proparallel`. Only the catalog reads this field and the next two.
    pub parallel: char,
    pub cost: Option<f32>,
    pub rows: Option<f32>,
    pub aggregation: Option<Aggregation>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cast_context: Option<CastContext>,
    /// Set if its language is MySQL's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql: Option<Box<StoredProgram>>,
    /// The body of a function of the embedding program.
    #[serde(skip)]
    pub code: Option<Arc<dyn HostCode>>,
}

impl Routine {
    /// A routine without parameters, result or options.
    pub fn new(kind: RoutineKind, language: Language, source: String) -> Routine {
        Routine {
            kind,
            language,
            parameters: Vec::new(),
            result: Declared::Void,
            returns_set: false,
            source,
            form: BodyForm::Quoted,
            uses: Vec::new(),
            names: None,
            volatility: Volatility::Volatile,
            is_strict: false,
            is_security_definer: false,
            is_leakproof: false,
            settings: Vec::new(),
            parallel: 'u',
            cost: None,
            rows: None,
            aggregation: None,
            cast_context: None,
            mysql: None,
            code: None,
        }
    }

    pub fn inputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|of| of.mode.is_input())
    }

    pub fn outputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|of| of.mode.is_output())
    }

    /// The types of its parameters, its result and its state, without pseudo-types.
    pub fn types(&self) -> impl Iterator<Item = Type> {
        let state = self.aggregation.iter().map(|of| of.state);
        self.parameters
            .iter()
            .map(|of| of.ty)
            .chain([self.result])
            .chain(state)
            .filter_map(Declared::exact)
    }

    /// The name by which its body refers to it. `name` is its present one.
    pub fn label<'n>(&'n self, name: &'n str) -> &'n str {
        self.names.as_ref().map_or(name, |of| &of.label)
    }

    /// What the names in its body stand for. `None` if each call looks them up: the body is quoted, or is one of an
    /// earlier release in a cluster that is only read.
    pub fn body_uses(&self) -> Option<&[Use]> {
        match &self.names {
            Some(names) => Some(&names.uses),
            None => (self.form != BodyForm::Quoted && self.uses.is_empty()).then_some(&[]),
        }
    }

    /// Its defaults, and its body unless that is quoted. These texts have marks.
    pub fn stored_texts(&self) -> impl Iterator<Item = &String> {
        let body = (self.form != BodyForm::Quoted).then_some(&self.source);
        self.parameters
            .iter()
            .flat_map(|of| &of.default)
            .chain(body)
    }

    /// The OIDs of the routines that it depends on. As in PostgreSQL, the calls in a quoted body do not count.
    pub fn callees(&self) -> Vec<u32> {
        let mut oids = Vec::from_iter(self.stored_texts().flat_map(|text| marked_routines(text)));
        if let Some(parts) = &self.aggregation {
            for callee in parts
                .finish
                .iter()
                .chain(&parts.combine)
                .chain([&parts.transition])
            {
                if let Callee::Routine(oid) = callee {
                    oids.push(*oid);
                }
            }
        }
        oids
    }

    /// The OIDs of the input types, which distinguish it from the other overloads of its name.
    pub fn identity(&self) -> Vec<u32> {
        self.inputs().map(|of| of.ty.oid()).collect()
    }
}

impl Object {
    pub fn as_routine(&self) -> Option<&Routine> {
        match &self.body {
            ObjectBody::Routine(routine) => Some(routine),
            _ => None,
        }
    }

    pub fn is_operation(&self) -> bool {
        self.as_routine().is_some_and(|of| of.kind.is_operation())
    }

    /// Whether it is an operation that a routine's quoted body may apply.
    pub fn may_apply_in(&self, other: &Object) -> bool {
        let is_named = |body: &str| {
            body.contains(&self.name.name)
                || self.name.name == CAST_NAME && body.to_ascii_lowercase().contains("cast")
        };
        self.is_operation()
            && self.name.database == other.name.database
            && other
                .as_routine()
                .is_some_and(|of| of.form == BodyForm::Quoted && is_named(&of.source))
    }

    /// The name of a routine with its input types, such as `f(integer,text)`.
    pub fn signature(&self) -> String {
        let inputs = self.as_routine().into_iter().flat_map(|of| of.inputs());
        let types = Vec::from_iter(inputs.map(|of| of.ty.described().1));
        match self.as_routine().map(|of| of.kind) {
            Some(RoutineKind::Cast) => format!("from {}", types.join(" to ")),
            Some(RoutineKind::Operator) => format!("{}({})", self.name.name, types.join(",")),
            _ => format!(
                "{}({})",
                aurora_datum::quoted(&self.name.name),
                types.join(",")
            ),
        }
    }
}

impl Objects {
    /// The routines that a name may stand for, in the order of the search. Only a qualified name finds a temporary one.
    pub fn routines(&self, path: &SearchPath, parts: &[String]) -> Result<Vec<Arc<Object>>> {
        if let Some(oid) = marked_routine(parts) {
            return Ok(Vec::from_iter(
                self.get(oid)
                    .filter(|of| of.as_routine().is_some())
                    .cloned(),
            ));
        }
        let mut names = self.candidates(path, parts)?;
        names.retain(|name| parts.len() > 1 || !name.is_temporary());
        let found = Vec::from_iter(names.iter().flat_map(|name| self.routines_at(name)));
        if !found.is_empty() {
            self.check_schema(path, parts)?;
        }
        Ok(found)
    }

    /// The function that CREATE TRIGGER names.
    pub fn trigger_function(&self, path: &SearchPath, parts: &[String]) -> Result<Arc<Object>> {
        self.check_schema(path, parts)?;
        let name = parts.join(".");
        for object in self.routines(path, parts)? {
            match object
                .as_routine()
                .filter(|of| of.inputs().count() == 0)
                .map(|of| of.result)
            {
                Some(Declared::Trigger) => return Ok(object),
                Some(_) => {
                    return fail(
                        SqlState::INVALID_OBJECT_DEFINITION,
                        format!("function {name} must return type trigger"),
                    );
                }
                None => {}
            }
        }
        fail(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {name}() does not exist"),
        )
    }
}

pub(super) fn serialize<S: serde::Serializer>(routine: &Routine, to: S) -> Result<S::Ok, S::Error> {
    routine.serialize(to)
}

pub(super) fn deserialize<'de, D: serde::Deserializer<'de>>(
    from: D,
) -> Result<Arc<Routine>, D::Error> {
    Routine::deserialize(from).map(Arc::new)
}
