//! One call of a routine: its variables, its start and its end.

use std::borrow::Cow;
use std::mem::take;
use std::sync::Arc;

use aurora_datum::{
    Array, Context, Datum, Declared, Error, Modifier, Result, SqlState, Type, interrupt,
};
use aurora_session::Host;
use aurora_sql_binder::ValueType;
use aurora_sql_execute::{Evaluator, Returned, RowFile, Series, TriggerData};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::{Label, TriggerVariable, VariableType};

use super::backend::Backend;
use super::call_stack::{Place, with_line};
use super::instance::Instance;
use super::mysql::ProgramState;

/// The work of one round of a loop or of one call, in the units of [`interrupt::spend`].
const ROUND_UNITS: usize = 64;

/// The room that a frame reserves for the slots of its expressions.
const SPARE_SLOTS: usize = 4;

pub(super) struct Frame<'a> {
    pub instance: &'a Instance,
    pub backend: &'a mut dyn Backend,
    pub host: &'a dyn Host,
    pub trigger: Option<&'a TriggerData<'a>>,
    /// See [`Series::is_ahead_of_writes`].
    is_ahead_of_writes: bool,
    /// The value of each variable. Expressions use the slots after those.
    pub values: Vec<Datum>,
    /// The type that each variable has now.
    pub types: Cow<'a, [ValueType]>,
    pub evaluator: Evaluator,
    /// It is 0 while names mean what they did when the instance was made. After a change it is a number that no other call has.
    pub version: u64,
    /// Whether the last two fields must be renewed, because the transaction, the settings or the schema may have changed.
    pub is_outdated: bool,
    pub place: Place,
    pub row_count: u64,
    /// The errors whose handlers are running, innermost last, each with the place where it arose.
    pub handled: Vec<(Error, Place)>,
    pub result: Option<Datum>,
    /// The rows of a set so far.
    pub rows: Option<RowFile>,
    /// The types of the columns of the last `RETURN QUERY`.
    pub query_types: Vec<(Type, Modifier)>,
    pub mysql: ProgramState,
}

/// What follows a step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flow {
    Next,
    Leave(Label),
    Continue(Label),
    Return,
}

/// Runs a routine with a value for each input parameter.
pub(crate) fn run(
    instance: &Instance,
    backend: &mut dyn Backend,
    host: &dyn Host,
    trigger: Option<&TriggerData<'_>>,
    arguments: Vec<Datum>,
) -> Result<Returned> {
    let (routine, evaluator) = (instance.call.routine(), backend.evaluator()?);
    if routine.result == Declared::Trigger && trigger.is_none() {
        return fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            "trigger functions can only be called as triggers",
        );
    }
    let mut values = Vec::with_capacity(instance.types.len() + SPARE_SLOTS);
    values.resize_with(instance.types.len(), || Datum::Null);
    let series = trigger.and_then(|of| of.series);
    let mut frame = Frame {
        instance,
        backend,
        host,
        trigger,
        is_ahead_of_writes: series.is_some_and(|of| of.is_ahead_of_writes),
        values,
        types: Cow::Borrowed(&instance.types),
        rows: routine
            .returns_set
            .then(|| RowFile::new(evaluator.inputs().txn.as_deref(), 1)),
        evaluator,
        version: 0,
        is_outdated: false,
        place: Place::Outside,
        row_count: 0,
        handled: Vec::new(),
        result: None,
        query_types: Vec::new(),
        mysql: ProgramState::default(),
    };
    let images = trigger.map(|of| [of.old.clone(), of.new.clone()]);
    match series {
        Some(series) => frame.run_series(series, images),
        None => frame.run(arguments, images),
    }
}

impl Frame<'_> {
    /// Runs a trigger for one row after another, until a call changes the settings or the meaning of a name.
    fn run_series(
        &mut self,
        series: Series<'_>,
        mut images: Option<[Datum; 2]>,
    ) -> Result<Returned> {
        let settings = self.backend.settings().clone();
        while images.is_some() {
            let result = match self.run(Vec::new(), images)? {
                Returned::Value(result) => result,
                set @ Returned::Set(_) => return Ok(set),
            };
            let may_follow = self.is_ahead_of_writes
                || Arc::ptr_eq(&settings, self.backend.settings())
                    && self.backend.has_same_names()?;
            for value in self
                .values
                .iter_mut()
                .filter(|value| !matches!(value, Datum::Null))
            {
                *value = Datum::Null;
            }
            self.types = Cow::Borrowed(&self.instance.types);
            self.row_count = 0;
            images = (series.next)(result, may_follow)?;
        }
        Ok(Returned::Value(Datum::Null))
    }

    /// Must precede whatever may read a table or have an effect outside the frame.
    #[inline]
    pub fn require_earlier_writes(&self) -> Result<()> {
        match self.is_ahead_of_writes {
            true => fail(
                Series::NEEDS_WRITES,
                "the trigger needs the earlier rows of its statement",
            ),
            false => Ok(()),
        }
    }

    /// `images` has the old and the new row of a trigger.
    fn run(&mut self, arguments: Vec<Datum>, images: Option<[Datum; 2]>) -> Result<Returned> {
        self.run_body(arguments, images)
            .map_err(|error| with_line(error, &self.instance.title.line(self.place)))
    }

    fn run_body(&mut self, arguments: Vec<Datum>, images: Option<[Datum; 2]>) -> Result<Returned> {
        let instance = self.instance;
        tick()?;
        if self.give_unread()? {
            return self.finish();
        }
        let parameters = instance.call.routine().parameters.iter().enumerate();
        for ((variable, _), value) in parameters
            .filter(|(_, of)| of.mode.is_input())
            .zip(arguments)
        {
            self.store(variable, value, &instance.types[variable])?;
        }
        if instance.is_mysql() {
            return self.run_stored_program(images);
        }
        if let (Some(trigger), Some(mut images)) = (self.trigger, images) {
            for (value, variable) in self.values.iter_mut().zip(&instance.program.variables) {
                if let (VariableType::Trigger(which), true) = (&variable.ty, variable.is_used) {
                    *value = trigger_value(trigger, &mut images, *which);
                }
            }
        }
        self.set_found(false);
        self.block(&instance.program.body)?;
        self.finish()
    }

    pub fn context(&self) -> &Context {
        &self.evaluator.inputs().context
    }

    pub fn set_found(&mut self, is_found: bool) {
        if let Some(found) = self.instance.program.found {
            self.values[found] = Datum::Bool(is_found);
        }
    }

    /// Records how many rows a statement has found.
    pub fn set_count(&mut self, count: u64) {
        self.row_count = count;
        self.set_found(count > 0);
    }
}

/// Counts a round of a loop or a call, and fails if the statement should stop or has too much memory.
#[inline]
pub(super) fn tick() -> Result<()> {
    interrupt::spend(if aurora_memory::is_short() {
        ROUND_UNITS << 8
    } else {
        ROUND_UNITS
    })
}

fn trigger_value(
    trigger: &TriggerData<'_>,
    [old, new]: &mut [Datum; 2],
    which: TriggerVariable,
) -> Datum {
    match which {
        TriggerVariable::New => take(new),
        TriggerVariable::Old => take(old),
        TriggerVariable::Name => Datum::text(trigger.name),
        TriggerVariable::When => Datum::text(trigger.when),
        TriggerVariable::Level => Datum::text(trigger.level),
        TriggerVariable::Operation => Datum::text(trigger.operation),
        TriggerVariable::RelationOid => Datum::Int(trigger.relation_oid.into()),
        TriggerVariable::Relation => Datum::text(trigger.relation),
        TriggerVariable::Schema => Datum::text(trigger.schema),
        TriggerVariable::ArgumentCount => Datum::Int(trigger.arguments.len() as i64),
        TriggerVariable::Arguments if trigger.arguments.is_empty() => Datum::Null,
        TriggerVariable::Arguments => Array::from_zero(
            trigger
                .arguments
                .iter()
                .map(|text| Datum::text(text.as_str()))
                .collect(),
        )
        .into(),
    }
}
