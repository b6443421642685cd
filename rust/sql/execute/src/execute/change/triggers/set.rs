//! The triggers of one relation, with their functions looked up and their conditions bound.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{
    CompositeField, Datum, Definition, Record, Result, SqlState, Type, UserType, Volatility,
};
use aurora_engine::Timing;
use aurora_page::Value;
use aurora_sql_catalog::{
    Catalog, FullName, Object, ObjectBody, SqlColumn, SqlTable, Trigger, TriggerTarget, missing,
};
use aurora_sql_plan::{Expr, ExprKind, RoutineCall};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{TriggerEvent, TriggerMode, TriggerTiming};
use aurora_sql_system::settings::Applying;

use super::text_search::{keeps_vector, update_vector};
use super::{Firing, SessionCheck, TriggerSupport};
use crate::execute::rows::is_identical;
use crate::execute::{Invocation, Series, TriggerData, evaluate_alone, evaluating, routine_depth};

thread_local! {
/// The relations whose triggers are running on this thread.
static RUNNING: RefCell<Vec<Arc<FullName>>> = const { RefCell::new(Vec::new()) };
}

/// Lists a relation in [`RUNNING`] for as long as it lives.
struct Running;

impl Running {
    fn new(relation: &Arc<FullName>) -> Running {
        RUNNING.with_borrow_mut(|all| all.push(relation.clone()));
        Running
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        RUNNING.with_borrow_mut(Vec::pop);
    }
}

/// Whether the caller runs within a trigger of the table with this name in the engine.
pub(in crate::execute) fn is_within_trigger_of(table: &str) -> bool {
    RUNNING.with_borrow(|all| all.iter().any(|name| name.stored() == table))
}

pub(super) struct TriggerSet {
    name: Arc<FullName>,
    oid: u32,
    /// Hidden ones included.
    columns: Vec<SqlColumn>,
    row_type: Type,
    field_names: Arc<[String]>,
    /// In the order in which they fire.
    pub all: Vec<Ready>,
    pub checks: Vec<SessionCheck>,
    /// For each column whose domain the engine does not enforce in full: its position, the test and its number of slots.
    domains: Vec<(usize, (Expr, usize))>,
}

pub(super) struct Ready {
    pub trigger: Trigger,
    /// The names of the columns after UPDATE OF.
    columns: Vec<String>,
    /// `None` for a built-in function.
    call: Option<Arc<RoutineCall>>,
    /// With the number of its slots.
    condition: Option<(Expr, usize)>,
}

/// The old and the new row as records. One that an event lacks is null.
pub(super) type Images = [Datum; 2];

pub(super) const NO_ROWS: Images = [Datum::Null, Datum::Null];

fn fields(image: &Datum) -> &[Datum] {
    match image {
        Datum::Record(record) => &record.values,
        _ => &[],
    }
}

impl Ready {
    pub fn reads_view(&self) -> bool {
        self.call.is_some() && !self.is_volatile()
            || self
                .condition
                .as_ref()
                .is_some_and(|(condition, _)| condition.has_routine())
    }

    pub fn is_volatile(&self) -> bool {
        self.call
            .as_ref()
            .is_some_and(|call| call.routine().volatility == Volatility::Volatile)
    }

    /// PostgreSQL fires a row's triggers in the order of their names, and those of its foreign keys have this name.
    pub fn precedes_foreign_keys(&self) -> bool {
        self.trigger.name.as_str() < "RI_ConstraintTrigger_"
    }

    /// Whether its calls for consecutive rows differ in nothing but those rows.
    pub fn runs_in_series(&self) -> bool {
        self.is_volatile()
            && self.trigger.constraint_timing() == Timing::Immediate
            && self.trigger.body.is_none()
            && self.trigger.old_table.is_none()
            && self.trigger.new_table.is_none()
    }

    /// Whether it fires in this session for an event that assigns the `updated` columns.
    pub fn applies(&self, firing: Firing<'_>, event: TriggerEvent, updated: &[String]) -> bool {
        let is_enabled = match self.trigger.mode {
            TriggerMode::Origin => !firing.settings.has_replica_role,
            TriggerMode::Replica => firing.settings.has_replica_role,
            TriggerMode::Always => true,
            TriggerMode::Disabled => false,
        };
        let has_columns = event == TriggerEvent::Update && !self.columns.is_empty();
        is_enabled
            && !(event == TriggerEvent::Update && keeps_vector(&self.trigger, updated))
            && !firing.settings.mirrors_source()
            && (self.trigger.is_row
                || event == TriggerEvent::Truncate
                || firing.settings.applying != Applying::Rows
                || routine_depth() > 0)
            && self.trigger.events.contains(&event)
            && (!has_columns || self.columns.iter().any(|column| updated.contains(column)))
    }
}

impl TriggerSet {
    /// The table keeps the set, so it lasts as long as the plan, which any change of a function replaces.
    pub fn of(firing: Firing<'_>, table: &SqlTable) -> Result<Arc<TriggerSet>> {
        if let Some(set) = table
            .trigger_set
            .get()
            .and_then(|set| set.clone().downcast().ok())
        {
            return Ok(set);
        }
        let target = table.view.clone().map_or_else(
            || TriggerTarget::Table(table.table().clone()),
            TriggerTarget::View,
        );
        let set = Arc::new(TriggerSet::new(firing, target)?);
        let _ = table.trigger_set.set(set.clone());
        Ok(set)
    }

    fn new(firing: Firing<'_>, target: TriggerTarget) -> Result<TriggerSet> {
        let (catalog, path) = (firing.catalog()?, &firing.settings.path);
        let (objects, bind) = (
            catalog.objects_for(path)?.0,
            TriggerSupport::get()?.bind_condition,
        );
        let mut all = Vec::new();
        for trigger in target.triggers()? {
            let own = trigger.body.as_ref().map(|body| {
                let routine = ObjectBody::Routine(Arc::new(body.routine.clone()));
                Arc::new(Object {
                    rights: body.rights(),
                    ..Object::new(trigger.oid, target.name().sibling(&trigger.name), routine)
                })
            });
            let function = own.as_ref().or_else(|| objects.get(trigger.function));
            if function.is_none() && trigger.built_in().is_none() {
                return Err(missing(ObjectKind::Function, &trigger.function.to_string()));
            }
            let listed = target
                .column_ids()
                .into_iter()
                .filter(|(id, _)| trigger.columns.contains(id));
            let columns = listed.map(|(_, name)| name.to_owned()).collect();
            all.push(Ready {
                columns,
                call: function.map(|function| Arc::new(RoutineCall::plain(function.clone()))),
                condition: trigger
                    .condition
                    .as_ref()
                    .map(|of| bind(&catalog, path, &target, of))
                    .transpose()?,
                trigger,
            });
        }
        let (oid, name, columns) = (target.oid(), Arc::new(target.name()), target.columns()?);
        let mut domains = Vec::new();
        if let TriggerTarget::Table(table) = &target {
            let bind = TriggerSupport::get()?.bind_domain;
            for (position, stored) in table.schema.columns().iter().enumerate() {
                if table.definition.has_unchecked_domain(stored.id) {
                    domains.push((position, bind(&catalog, path, &columns[position])?));
                }
            }
        }
        let visible = || columns.iter().filter(|column| !column.hidden);
        let row = Definition::Row(
            visible()
                .map(|of| CompositeField::new(of.name.clone(), of.declared()))
                .collect(),
        );
        let field_names = visible().map(|of| of.name.clone()).collect();
        Ok(TriggerSet {
            row_type: UserType::intern(oid, &name.name, &row),
            field_names,
            name,
            oid,
            columns,
            all,
            domains,
            checks: match &target {
                TriggerTarget::Table(table) => {
                    (TriggerSupport::get()?.read_checks)(table, &objects)?
                }
                TriggerTarget::View(_) => Vec::new(),
            },
        })
    }

    /// Tests what the action of a foreign key assigns against the domains of its columns.
    pub fn test_domains(&self, firing: Firing<'_>, assigned: &[(u16, Value)]) -> Result<()> {
        for (position, (test, slots)) in &self.domains {
            for (_, value) in assigned.iter().filter(|of| usize::from(of.0) == *position) {
                let row = [self.columns[*position].to_datum(value.as_ref())?];
                let within = Some((firing.txn, firing.settings, firing.host));
                evaluating(*slots, firing.context, within, |evaluate| {
                    evaluate(test, &row)
                })?;
            }
        }
        Ok(())
    }

    /// The record of a row's visible columns. Unless the row `is_complete`, its generated columns are null.
    pub fn image(&self, row: Option<&[Datum]>, is_complete: bool) -> Datum {
        let Some(row) = row else { return Datum::Null };
        let mut values = Vec::with_capacity(self.field_names.len());
        for (column, value) in self
            .columns
            .iter()
            .zip(row)
            .filter(|(column, _)| !column.hidden)
        {
            values.push(if is_complete || column.generation.is_none() {
                value.clone()
            } else {
                Datum::Null
            });
        }
        Datum::Record(
            Record {
                names: self.field_names.clone(),
                values,
            }
            .into(),
        )
    }

    /// A record as a trigger's function sees it. Only a WHEN condition has the values of virtual columns.
    pub fn without_virtual(&self, image: Datum) -> Datum {
        if image.is_null() || !self.columns.iter().any(|of| of.is_virtual) {
            return image;
        }
        let visible = self.columns.iter().filter(|of| !of.hidden);
        let values = visible
            .zip(fields(&image))
            .map(|(column, value)| match column.is_virtual {
                true => Datum::Null,
                false => value.clone(),
            });
        let (names, values) = (self.field_names.clone(), values.collect());
        Datum::Record(Record { names, values }.into())
    }

    /// Copies a record into a row. The generated columns stay as they are, unless the record `is_complete`.
    pub fn copy_image(&self, image: &Datum, is_complete: bool, row: &mut [Datum]) {
        let visible = self
            .columns
            .iter()
            .zip(row)
            .filter(|(column, _)| !column.hidden);
        for ((column, value), field) in visible.zip(fields(image)) {
            if is_complete || column.generation.is_none() {
                value.clone_from(field);
            }
        }
    }

    /// Whether the WHEN condition of the trigger with an index holds.
    pub fn passes(&self, firing: Firing<'_>, index: usize, [old, new]: &Images) -> Result<bool> {
        let Some((condition, slots)) = &self.all[index].condition else {
            return Ok(true);
        };
        let mut rows = vec![Datum::Null; *slots];
        self.copy_image(old, true, &mut rows);
        self.copy_image(new, true, &mut rows[self.columns.len()..]);
        let within = Some((firing.txn, firing.settings, firing.host));
        let needs_session = condition.contains(&|part| {
            part.own_volatility() != Volatility::Immutable
                || matches!(part.kind, ExprKind::Routine(..))
        });
        let value = match needs_session {
            true => evaluating(*slots, firing.context, within, |evaluate| {
                evaluate(condition, &rows)
            })?,
            false => evaluate_alone(condition, &mut rows, None)?,
        };
        Ok(matches!(value, Datum::Bool(true)))
    }

    /// Calls the function of the trigger with an index. Returns null or a record.
    pub fn call(
        &self,
        firing: Firing<'_>,
        trigger: (usize, TriggerEvent),
        images: Images,
        transition_tables: &[(String, Datum)],
    ) -> Result<Datum> {
        self.invoke(firing, trigger, images, transition_tables, None)
    }

    /// Calls a trigger that [`Ready::runs_in_series`] for the `first` rows, and for all that `next` gives. See [`Series`].
    pub fn call_series(
        &self,
        firing: Firing<'_>,
        trigger: (usize, TriggerEvent),
        first: Images,
        next: &mut dyn FnMut(Datum, bool) -> Result<Option<Images>>,
    ) -> Result<()> {
        let next = RefCell::new(next);
        let series = Series {
            next: &|result, may_follow| {
                let images = (*next.borrow_mut())(result, may_follow)?;
                Ok(images.map(|images| images.map(|image| self.without_virtual(image))))
            },
            is_ahead_of_writes: self.all[trigger.0].trigger.timing == TriggerTiming::Before,
        };
        self.invoke(firing, trigger, first, &[], Some(series))
            .map(drop)
    }

    fn invoke(
        &self,
        firing: Firing<'_>,
        (index, event): (usize, TriggerEvent),
        images: Images,
        transition_tables: &[(String, Datum)],
        series: Option<Series<'_>>,
    ) -> Result<Datum> {
        let [old, new] = images.map(|image| self.without_virtual(image));
        let Ready { trigger, call, .. } = &self.all[index];
        let Some(call) = call else {
            return match trigger.built_in() {
                Some(name) if name.starts_with("tsvector") => {
                    update_vector(firing, trigger, self.row_type, new)
                }
                _ => suppress_redundant_update(trigger, event, &old, new),
            };
        };
        let _running = Running::new(&self.name);
        let data = TriggerData {
            name: &trigger.name,
            when: trigger.timing.keywords(),
            level: trigger.level(),
            operation: event.keyword(),
            relation_oid: self.oid,
            schema: &self.name.schema,
            relation: &self.name.name,
            arguments: &trigger.arguments,
            row_type: self.row_type,
            columns: &self.columns,
            old,
            new,
            transition_tables,
            series,
        };
        let Firing {
            txn,
            settings,
            context,
            host,
        } = firing;
        Invocation {
            call,
            trigger: Some(&data),
            txn: Some(txn),
            settings,
            context,
            host,
        }
        .value(Vec::new())
    }
}

fn suppress_redundant_update(
    trigger: &Trigger,
    event: TriggerEvent,
    old: &Datum,
    new: Datum,
) -> Result<Datum> {
    let needed = match (event, trigger.timing, trigger.is_row) {
        (TriggerEvent::Update, TriggerTiming::Before, true) => {
            let is_same = fields(old)
                .iter()
                .zip(fields(&new))
                .all(|(old, new)| is_identical(old, new));
            return Ok(if is_same { Datum::Null } else { new });
        }
        (TriggerEvent::Update, TriggerTiming::Before, false) => "for each row",
        (TriggerEvent::Update, ..) => "before update",
        _ => "on update",
    };
    fail(
        SqlState("39P01"),
        format!("suppress_redundant_updates_trigger: must be called {needed}"),
    )
}
