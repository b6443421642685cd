//! A program with the types that its variables have in some calls, and what is kept between those calls.

use std::sync::{Arc, OnceLock};

use aurora_datum::{CompositeField, Error, Modifier, Result, SqlState, Type};
use aurora_sql_binder::{Meaning, Namespace, ParameterNames, ValueType, bind_variable_types};
use aurora_sql_catalog::{RoutineKind, TextCollation};
use aurora_sql_execute::TriggerData;
use aurora_sql_plan::{RoutineCall, Statement};
use aurora_sql_syntax::program::{Program, SqlId, VariableId};
use aurora_sql_system::settings::Settings;
use parking_lot::Mutex;

use super::call_stack::{Title, statement_line};
use super::mysql::TriggerRow;
use super::simple::{Simple, Source};

pub(crate) struct Instance {
    pub(super) call: Arc<RoutineCall>,
    pub(super) title: Arc<Title>,
    pub(super) program: Program,
    /// The declared type of each variable.
    pub(super) types: Vec<ValueType>,
    pub(super) outputs: Vec<VariableId>,
    /// The type of the result, or of each row of a set. That of a procedure is a record of its outputs.
    pub(super) result: ValueType,
    /// The names of a trigger's transition tables.
    tables: Vec<String>,
    pub(super) row: TriggerRow,
    /// The first variant of each SQL text.
    pub(super) variants: Vec<OnceLock<Box<Variant>>>,
    /// The queries that convert a value from one type to another.
    pub(super) conversions: Mutex<Vec<([Type; 2], Arc<Statement>)>>,
}

/// What the names of a SQL text mean while its records have certain fields. Most texts have only one variant.
pub(super) struct Variant {
    assumptions: Vec<(VariableId, Assumption)>,
    pub names: Arc<ParameterNames>,
    pub sources: Vec<Source>,
    /// Its line in the context of an error.
    pub line: Arc<str>,
    pub simple: Option<Simple>,
    /// The version of the catalog for which `simple` was bound. See `Frame::version`.
    pub version: u64,
    pub next: OnceLock<Box<Variant>>,
}

enum Assumption {
    Type(ValueType),
    Field(usize, CompositeField, Option<&'static TextCollation>),
}

impl Variant {
    #[inline]
    pub fn fits(&self, types: &[ValueType]) -> bool {
        self.assumptions
            .iter()
            .all(|(variable, assumption)| match assumption {
                Assumption::Type(ty) => types[*variable] == *ty,
                Assumption::Field(position, field, collation) => {
                    types[*variable].fields().and_then(|all| all.get(*position)) == Some(field)
                        && types[*variable].field_collation(*position) == *collation
                }
            })
    }

    #[inline]
    pub fn fits_any_types(&self) -> bool {
        self.assumptions.is_empty()
    }
}

/// The collation of each field of a trigger's rows.
fn collations_of<'a>(
    trigger: &TriggerData<'a>,
) -> impl Iterator<Item = Option<&'static TextCollation>> + Clone + use<'a> {
    let visible = trigger.columns.iter().filter(|column| !column.hidden);
    visible.map(|column| column.collation)
}

impl Instance {
    /// Parses the body. The instance is valid for as long as the statement is. It needs a large stack.
    pub fn new(
        call: &Arc<RoutineCall>,
        trigger: Option<&TriggerData<'_>>,
        names: &Namespace<'_>,
        settings: &Settings,
    ) -> Result<(Instance, Statement)> {
        let routine = call.routine();
        // Any user can set it, so it must not change the meaning of a routine that has its owner's privileges.
        let conflict = settings
            .others
            .get("plpgsql.variable_conflict")
            .filter(|_| settings.identity.definer.is_none());
        let program = routine.program(&call.object.name.name, conflict.map(String::as_str))?;
        let outputs = Vec::from_iter(
            (0..routine.parameters.len()).filter(|at| routine.parameters[*at].mode.is_output()),
        );
        let output = |at: &usize| {
            CompositeField::new(
                routine.parameters[*at].name.clone(),
                (call.parameters[*at], Modifier::None),
            )
        };
        let result = match trigger {
            Some(trigger) => {
                ValueType::from(trigger.row_type).with_field_collations(collations_of(trigger))
            }
            None if routine.kind == RoutineKind::Procedure => {
                ValueType::of_record(outputs.iter().map(output).collect())
            }
            None if call.result == Type::Record && !call.columns.is_empty() => {
                ValueType::of_record(call.columns.clone())
            }
            None => ValueType::from(call.result),
        };
        let (mut types, statement) =
            bind_variable_types(names, &program, (&call.parameters, &result), call.collation)?;
        let row = match &routine.mysql {
            Some(stored) => TriggerRow::resolve(stored, &program, trigger, &mut types)?,
            None => TriggerRow::default(),
        };
        let instance = Instance {
            row,
            call: call.clone(),
            title: Arc::new(Title::of(call)),
            variants: program.texts.iter().map(|_| OnceLock::new()).collect(),
            program,
            types,
            outputs,
            result,
            tables: trigger
                .iter()
                .flat_map(|of| of.transition_tables)
                .map(|(name, _)| name.clone())
                .collect(),
            conversions: Mutex::default(),
        };
        Ok((instance, statement))
    }

    /// Whether it was made for this version of a routine, with the same types.
    pub fn serves(&self, call: &Arc<RoutineCall>, trigger: Option<&TriggerData<'_>>) -> bool {
        let is_same = Arc::ptr_eq(&self.call, call)
            || Arc::ptr_eq(&self.call.object, &call.object)
                && self.call.result == call.result
                && self.call == *call
            || trigger.is_some() && self.is_same_trigger(call);
        is_same
            && trigger.is_none_or(|of| {
                of.row_type == self.result.ty
                    && self.row.fits(of.columns)
                    && (collations_of(of).enumerate())
                        .all(|(at, own)| self.result.field_collation(at) == own)
                    && of
                        .transition_tables
                        .iter()
                        .map(|(name, _)| name)
                        .eq(&self.tables)
            })
    }

    #[inline]
    pub(super) fn is_mysql(&self) -> bool {
        self.program.mysql.is_some()
    }

    /// Each plan has its own copy of the body of a MySQL trigger.
    fn is_same_trigger(&self, call: &RoutineCall) -> bool {
        let [own, other] = [&*self.call, call].map(|of| {
            (
                of.routine().mysql.as_ref().map(|of| of.created_us),
                &of.routine().source,
            )
        });
        self.is_mysql() && own == other
    }

    /// Whether it was made for the same stored copy of the objects that it can name.
    pub fn has_objects_of(&self, call: &RoutineCall) -> bool {
        self.call.embedded.as_ref().map(Arc::as_ptr) == call.embedded.as_ref().map(Arc::as_ptr)
    }

    /// Fails if one of its expressions or statements has a syntax error.
    pub fn check_syntax(&self) -> Result<()> {
        self.program.check_syntax()
    }

    /// Whether a variable takes the type of each value that is assigned to it.
    #[inline]
    pub(super) fn is_dynamic(&self, variable: VariableId) -> bool {
        matches!(self.types[variable].ty, Type::Record | Type::Unknown)
    }

    /// The position of a field in a variable that has this type now.
    pub(super) fn field<'t>(
        &self,
        variable: VariableId,
        ty: &'t ValueType,
        name: &str,
    ) -> Result<(usize, &'t CompositeField)> {
        let record = &self.program.variables[variable].name;
        let (state, message) = match ty
            .fields()
            .map(|all| all.iter().enumerate().find(|(_, field)| field.name == name))
        {
            Some(Some(found)) => return Ok(found),
            Some(None) => (
                SqlState::UNDEFINED_COLUMN,
                format!("record \"{record}\" has no field \"{name}\""),
            ),
            None if ty.is_row() => (
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("record \"{record}\" is not assigned yet"),
            ),
            None => (
                SqlState::SYNTAX_ERROR,
                format!("\"{record}.{name}\" is not a known variable"),
            ),
        };
        Err(Error::new(state, message))
    }

    /// Decides what the names of a text mean while the variables have these types.
    pub(super) fn variant(&self, id: SqlId, types: &[ValueType]) -> Variant {
        let (sql, mut sources, mut assumptions) = (&self.program.texts[id], Vec::new(), Vec::new());
        let mut names = ParameterNames {
            precedence: self.program.precedence,
            is_mysql_expression: self.is_mysql() && sql.is_expression,
            uses: self.call.routine().body_uses().map(<[_]>::to_vec),
            ..ParameterNames::default()
        };
        for reference in &sql.references {
            let path = &reference.path;
            let fits = |(variable, parts): &&(VariableId, usize)| {
                *parts == path.len() || self.types[*variable].is_row()
            };
            let Some(&(variable, parts)) = reference.candidates.iter().find(fits) else {
                continue;
            };
            let field = path
                .get(parts)
                .map(|name| self.field(variable, &types[variable], name))
                .transpose();
            assumptions.extend(self.is_dynamic(variable).then(|| match &field {
                Ok(Some((position, field))) => {
                    let collation = types[variable].field_collation(*position);
                    (
                        variable,
                        Assumption::Field(*position, (*field).clone(), collation),
                    )
                }
                _ => (variable, Assumption::Type(types[variable].clone())),
            }));
            let meaning = match field {
                Ok(field) => {
                    // Two names of one variable must be equal, for example in GROUP BY.
                    let source = (variable, field.map(|(position, _)| position));
                    Meaning::Value(
                        sources
                            .iter()
                            .position(|known| *known == source)
                            .unwrap_or_else(|| {
                                sources.push(source);
                                names.types.push(field.map_or_else(
                                    || types[variable].clone(),
                                    |(at, field)| {
                                        ValueType::from(field)
                                            .collated(types[variable].field_collation(at))
                                    },
                                ));
                                sources.len() - 1
                            }),
                    )
                }
                Err(error) => Meaning::Fault(error.state(), error.to_string()),
            };
            names
                .names
                .push((path[..path.len().min(parts + 1)].to_vec(), meaning));
        }
        Variant {
            assumptions,
            names: self.with_tables(names),
            sources,
            line: statement_line(&sql.text, sql.is_expression),
            simple: None,
            version: 0,
            next: OnceLock::new(),
        }
    }

    /// Adds a parameter for each transition table.
    pub(super) fn with_tables(&self, mut names: ParameterNames) -> Arc<ParameterNames> {
        for name in &self.tables {
            names
                .names
                .push((vec![name.clone()], Meaning::Table(names.types.len())));
            names.types.extend(self.result.array());
        }
        Arc::new(names)
    }
}
