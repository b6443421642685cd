//! `pg_trigger`, the views of `information_schema` on triggers, and the statement that creates a trigger.

use aurora_datum::{Datum, Type, quoted};
use aurora_engine::Timing;
use aurora_sql_catalog::{Trigger, TriggerTarget};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};

use super::Viewer;
use crate::system::definitions::qualified;
use crate::system::directory::{Directory, FIRST_VIEW, Relation, RelationKind};
use crate::system::oids::PG_TRIGGER;
use crate::system::rows::{Declaration, Rows, relation, row};
use crate::system::shown::{Definition, Style};
use crate::system::stored_text::StoredText;

#[rustfmt::skip]
pub(in crate::system) const CATALOG: &[Declaration] = &[
    relation(PG_TRIGGER, "pg_trigger",
        "oid:oid tgrelid:oid tgparentid:oid tgname:name tgfoid:oid tgtype:int2 tgenabled:\"char\" tgisinternal:bool \
         tgconstrrelid:oid tgconstrindid:oid tgconstraint:oid tgdeferrable:bool tginitdeferred:bool tgnargs:int2 \
         tgattr:int2vector tgargs:bytea tgqual:text tgoldtable:name tgnewtable:name",
        |d| d.triggers().map(|(on, of)| row![
            of.oid, on.oid, of.parent.unwrap_or(0), of.name, of.function, type_bits(of), ["O", "R", "A", "D"][of.mode as usize], false,
            of.constraint.as_ref().and_then(|of| of.from).unwrap_or(0), 0, of.constraint.as_ref().map_or(0, |of| of.oid),
            of.constraint_timing() != Timing::Immediate, of.constraint_timing() == Timing::Deferred, of.arguments.len(),
            Datum::vector(Type::Int2Vector, on.trigger_columns(of.columns.iter().copied()).into_iter().map(|of| of as i64)),
            Datum::Bytes(of.arguments.iter().flat_map(|text| text.bytes().chain([0])).collect::<Vec<u8>>()[..].into()),
            d.trigger_condition(on, of, Style::Plain), of.old_table, of.new_table,
        ]).collect()),
];

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST_VIEW + 1522, "triggered_update_columns",
        "trigger_catalog:name trigger_schema:name trigger_name:name event_object_catalog:name event_object_schema:name \
         event_object_table:name event_object_column:name",
        |d| d.triggers().flat_map(|(on, of)| on.trigger_columns(of.columns.iter().copied()).into_iter()
            .filter(move |number| Viewer::of(d).has_on_column(on, &on.attributes[number - 1].name, Privileges::ON_COLUMNS - Privileges::SELECT))
            .map(move |number| row![
            on.name.database, on.name.schema, of.name, on.name.database, on.name.schema, on.name.name, on.attributes[number - 1].name,
        ])).collect()),
    relation(FIRST_VIEW + 1523, "triggers",
        "trigger_catalog:name trigger_schema:name trigger_name:name event_manipulation:varchar \
         event_object_catalog:name event_object_schema:name event_object_table:name action_order:int4 \
         action_condition:varchar action_statement:varchar action_orientation:varchar action_timing:varchar \
         action_reference_old_table:name action_reference_new_table:name action_reference_old_row:name \
         action_reference_new_row:name created:timestamptz",
        standard_triggers),
];

fn type_bits(trigger: &Trigger) -> u32 {
    let timing = match trigger.timing {
        TriggerTiming::Before => 2,
        TriggerTiming::After => 0,
        TriggerTiming::InsteadOf => 64,
    };
    trigger
        .events
        .iter()
        .fold(u32::from(trigger.is_row) | timing, |bits, event| {
            bits | 4 << *event as u32
        })
}

/// The standard has a row for each event, and does not know TRUNCATE.
#[rustfmt::skip]
fn standard_triggers(d: &Directory) -> Rows {
    let (mut rows, mut orders) = (Rows::new(), std::collections::BTreeMap::new());
    let viewer = Viewer::of(d);
    for (on, of) in d.triggers().filter(|(on, _)| viewer.may_change(on)) {
        for event in of.events.iter().filter(|event| **event != TriggerEvent::Truncate) {
            let order = orders.entry((on.oid, *event, of.is_row, of.timing.keywords())).or_insert(0_u32);
            *order += 1;
            rows.push(row![
                on.name.database, on.name.schema, of.name, event.keyword(), on.name.database, on.name.schema, on.name.name, *order,
                viewer.owns(on.oid).then(|| d.trigger_condition(on, of, Style::Plain)), d.trigger_call(of), of.level(), of.timing.keywords(), of.old_table, of.new_table,
                (), (), (),
            ]);
        }
    }
    rows
}

impl Relation {
    pub fn as_trigger_target(&self) -> Option<TriggerTarget> {
        match &self.kind {
            RelationKind::Table(table) => Some(TriggerTarget::Table(table.clone())),
            RelationKind::View(view) => Some(TriggerTarget::View(view.clone())),
            _ => None,
        }
    }

    /// The numbers of the columns with these ids.
    pub(in crate::system) fn trigger_columns(&self, ids: impl Iterator<Item = u16>) -> Vec<usize> {
        let Some(target) = self.as_trigger_target() else {
            return Vec::new();
        };
        let all = target.column_ids();
        let names = ids.filter_map(|id| all.iter().find(|column| column.0 == id));
        names
            .filter_map(|(_, name)| {
                Some(self.attributes.iter().position(|of| of.name == *name)? + 1)
            })
            .collect()
    }

    /// Whether it is a view with an INSTEAD OF trigger for an event.
    pub fn has_instead_trigger(&self, event: TriggerEvent) -> bool {
        matches!(&self.kind, RelationKind::View(view) if view.has_instead_trigger(event))
    }
}

impl Directory {
    pub fn triggers(&self) -> impl Iterator<Item = (&Relation, &Trigger)> {
        self.families().flat_map(|family| {
            family
                .triggers
                .iter()
                .map(move |trigger| (family.head(), trigger))
        })
    }

    pub(in crate::system) fn has_triggers(&self, relation: &Relation) -> bool {
        self.about(relation.oid)
            .triggers()
            .any(|(on, _)| on.oid == relation.oid)
    }

    pub fn trigger_condition(
        &self,
        on: &Relation,
        trigger: &Trigger,
        style: Style,
    ) -> Option<String> {
        let target = &on.as_trigger_target()?;
        let view = &trigger.condition.as_ref()?.as_view(target);
        let text = self.with_present_relations(StoredText::Condition(view, target));
        let text = self.with_present_objects(&view.uses, text);
        Some(self.shown_condition(&text, Definition::Condition(target), style))
    }

    fn trigger_call(&self, trigger: &Trigger) -> String {
        let has_namesake = |name: &_| {
            self.objects
                .routines_at(name)
                .iter()
                .filter_map(|of| of.as_routine())
                .any(|of| of.identity().is_empty())
        };
        let function = match self.objects.get(trigger.function) {
            Some(of) if self.is_visible(&of.name, has_namesake) => quoted(&of.name.name),
            Some(of) => qualified(&of.name),
            // No server has this function, so a restore fails instead of losing the trigger.
            None if trigger.body.is_some() => "mysql_trigger".to_owned(),
            None => trigger.built_in().unwrap_or_default().to_owned(),
        };
        let arguments = trigger
            .arguments
            .iter()
            .map(|text| format!("'{}'", text.replace('\'', "''")));
        format!(
            "EXECUTE FUNCTION {function}({})",
            Vec::from_iter(arguments).join(", ")
        )
    }

    /// The statement that creates the trigger with an OID.
    pub fn trigger_definition(&self, oid: u32, style: Style) -> Option<String> {
        let near = self.about(oid);
        let (on, of) = near.triggers().find(|(_, of)| of.oid == oid)?;
        let columns = self.column_list(on.oid, &on.trigger_columns(of.columns.iter().copied()));
        let events = of.events.iter().map(|event| match event {
            TriggerEvent::Update if !columns.is_empty() => format!("UPDATE OF {columns}"),
            _ => event.keyword().to_owned(),
        });
        let mut parts = vec![format!(
            "CREATE {}TRIGGER {} {} {} ON {}",
            if of.constraint.is_some() {
                "CONSTRAINT "
            } else {
                ""
            },
            quoted(&of.name),
            of.timing.keywords(),
            Vec::from_iter(events).join(" OR "),
            if style == Style::Pretty {
                self.relation_text(on.oid)
            } else {
                qualified(&on.name)
            },
        )];
        if let Some(constraint) = &of.constraint {
            parts.extend(
                constraint
                    .from
                    .map(|table| format!("FROM {}", self.relation_text(table))),
            );
            parts.push(String::from(match constraint.timing {
                Timing::Immediate => "NOT DEFERRABLE INITIALLY IMMEDIATE",
                Timing::Deferrable => "DEFERRABLE INITIALLY IMMEDIATE",
                Timing::Deferred => "DEFERRABLE INITIALLY DEFERRED",
            }));
        }
        parts.extend(
            (of.old_table.is_some() || of.new_table.is_some()).then(|| "REFERENCING".to_owned()),
        );
        parts.extend(
            of.old_table
                .iter()
                .map(|name| format!("OLD TABLE AS {}", quoted(name))),
        );
        parts.extend(
            of.new_table
                .iter()
                .map(|name| format!("NEW TABLE AS {}", quoted(name))),
        );
        parts.push(format!("FOR EACH {}", of.level()));
        parts.extend(
            self.trigger_condition(on, of, style)
                .map(|text| format!("WHEN ({text})")),
        );
        parts.push(self.trigger_call(of));
        Some(parts.join(" "))
    }
}
