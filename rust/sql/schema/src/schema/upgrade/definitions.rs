//! Gives the definitions of releases up to 0.3 their stored form.
//!
//! Those releases kept each literal as it was written, and only the names of the relations in an unquoted body. The zone
//! of a literal without one is lost, so it is read as UTC. `'now'` stays the time of each use.

use std::sync::Arc;

use aurora_datum::{Context, Datum, DomainExpr, Result, Type, Zone, quoted};
use aurora_engine::{Alter, Generation, Subject, Table, TableSpec};
use aurora_sql_binder::with_stored_constants;
use aurora_sql_catalog::materialized::query_of;
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{
    BodyForm, ColumnDefault, FullName, Object, ObjectBody, Objects, Routine, SqlColumn, SqlTable,
    Trigger, View, column_with_id, note,
};
use aurora_sql_syntax::{constants, parse_expr, type_of, with_column_names, with_relations};
use aurora_sql_system::settings::Settings;
use aurora_sql_system::{StoredText, Style, has_zone};

use super::Conversion;
use crate::schema::Ddl;
use crate::schema::constraints::Target;

fn in_zone(hours: f64) -> Context {
    Context {
        zone: Zone::named(&hours.to_string()).unwrap_or_default(),
        ..Context::default()
    }
}

fn is_clock_word(word: &str) -> bool {
    ["now", "today", "tomorrow", "yesterday"].contains(&&*word.to_ascii_lowercase())
}

/// The number of literals in a text whose values may depend on the time zone or the clock.
fn loose_literals(text: &str) -> usize {
    let lacks_zone = |part: &str| {
        let types = [Some(Type::TimestampTz), Type::named("timetz")];
        part.contains(|next: char| next.is_ascii_digit())
            && types.into_iter().flatten().any(|ty| {
                let read = |context| Datum::parse(&context, part, ty).ok();
                read(Context::default()).is_some_and(|value| read(in_zone(1.0)) != Some(value))
            })
    };
    let is_loose = |(value, cast): &(String, Option<sqlparser::ast::DataType>)| {
        let ty = cast.as_ref().and_then(|of| type_of(of, &|_| Ok(None)).ok());
        let mut parts = value.split(['{', '}', '[', ']', '(', ')', ',', '"']);
        ty.is_none_or(|(ty, _)| !ty.scalar().is_string())
            && parts.any(|part| {
                part.split(' ').any(is_clock_word)
                    || ty.is_none_or(|(ty, _)| has_zone(ty)) && lacks_zone(part)
            })
    };
    constants(text).into_iter().filter(is_loose).count()
}

fn is_loose(text: &str) -> bool {
    loose_literals(text) > 0
}

/// What a conversion has to tell.
#[derive(Default)]
struct Notes(Vec<String>);

impl Notes {
    /// Makes a definition again, and notes the constants that would differ in another zone.
    fn remade<T>(
        &mut self,
        ddl: &Ddl<'_>,
        make: impl Fn(&Ddl<'_>) -> Result<T>,
        text_of: impl Fn(&T) -> String,
    ) -> Result<T> {
        let context = &in_zone(1.0);
        let (new, other) = (make(ddl)?, make(&Ddl { context, ..*ddl })?);
        let [own, others] = [&new, &other].map(|of| constants(&text_of(of)));
        for ((value, _), _) in own.iter().zip(&others).filter(|(own, other)| own != other) {
            (self.0).push(format!(
                "a literal had no time zone, and is now '{value}'; replace the definition if it was not meant in UTC"
            ));
        }
        Ok(new)
    }

    /// The same for a plain text. `None` if all its literals have turned out to be harmless.
    fn text(
        &mut self,
        ddl: &Ddl<'_>,
        old: &str,
        make: impl Fn(&Ddl<'_>) -> Result<String>,
    ) -> Result<Option<String>> {
        let new = self.remade(ddl, make, String::clone)?;
        Ok((loose_literals(&new) < loose_literals(old)).then_some(new))
    }

    /// Converts the query of a view, or the condition of a policy. Returns whether it has changed.
    fn view(&mut self, ddl: &Ddl<'_>, view: &mut View, is_policy: bool) -> Result<bool> {
        let stored = match is_policy {
            true => StoredText::Policy(view),
            false => StoredText::Query(view),
        };
        let new = self.text(ddl, &view.query, |ddl| {
            ddl.with_oids(&ddl.binding(|names| with_stored_constants(names, stored))?)
        })?;
        Ok(new.map(|new| view.query = new).is_some())
    }
}

#[derive(Default)]
struct Pending(Vec<Conversion>);

impl Pending {
    fn add(
        &mut self,
        (kind, name): (&str, &FullName),
        run: impl Fn(&Ddl<'_>, &mut Notes) -> Result<()> + 'static,
    ) {
        self.0.push(Conversion {
            database: name.database.clone(),
            subject: format!("{kind} {}.{}", quoted(&name.schema), quoted(&name.name)),
            run: Box::new(move |ddl| {
                let mut notes = Notes::default();
                run(ddl, &mut notes).map(|()| notes.0)
            }),
        });
    }

    /// Adds the conversion of the part of a table that has a name.
    fn add_part(
        &mut self,
        table: &Table,
        (kind, part): (&str, &str),
        run: impl Fn(&Ddl<'_>, &SqlTable, &str, &mut Notes) -> Result<()> + 'static,
    ) {
        let (stored, own) = (table.name.clone(), part.to_owned());
        let kind = format!("{kind} {} of", quoted(part));
        self.add(
            (&kind, &FullName::of_stored(&table.name)),
            move |ddl, notes| run(ddl, &*ddl.lock(&stored)?, &own, notes),
        );
    }

    fn add_table(&mut self, table: &Table) {
        if query_of(table).is_some_and(|view| is_loose(&view.query)) {
            let (name, stored) = (FullName::of_stored(&table.name), table.name.clone());
            self.add(("materialized view", &name), move |ddl, notes| {
                convert_materialized(ddl, ddl.lock(&stored)?.table(), notes)
            });
        }
        for policy in Policy::listed(table) {
            if policy.conditions().any(|of| is_loose(&of.query)) {
                self.add_part(table, ("policy", &policy.name), convert_policy);
            }
        }
        for trigger in Trigger::of_table(table).unwrap_or_default() {
            if trigger.condition.is_some_and(|of| is_loose(&of.text)) {
                self.add_part(table, ("trigger", &trigger.name), convert_trigger);
            }
        }
        // What MySQL's dialect has declared keeps its rules.
        let is_own = |at: usize| SqlColumn::of(table, at).is_ok_and(|of| of.mysql.is_none());
        let columns = table.schema.columns();
        for (at, column) in columns.iter().enumerate() {
            let Some(declared) = table.declaration(at) else {
                continue;
            };
            if declared.default.as_deref().is_some_and(is_loose) && is_own(at) {
                self.add_part(
                    table,
                    ("the default of column", &column.name),
                    convert_default,
                );
            }
            if (declared.generation.as_ref()).is_some_and(|of| is_loose(&of.text)) && is_own(at) {
                self.add_part(table, ("column", &column.name), convert_generated);
            }
        }
        for ((subject, label), text) in &table.definition.annotations {
            if let Subject::Member(name) = subject
                && note::has_expression(label)
                && is_loose(text)
                && (0..columns.len()).all(is_own)
            {
                let label = label.clone();
                self.add_part(
                    table,
                    ("check or index", name),
                    move |ddl, table, name, notes| {
                        convert_member(ddl, table, (name, &label), notes)
                    },
                );
            }
        }
    }

    fn add_object(&mut self, object: &Object) {
        type Convert = fn(&Ddl<'_>, &Object, &mut Notes) -> Result<()>;
        let has_old_text = object.as_domain().is_some_and(|domain| {
            let checks = domain.checks.iter().map(|check| &check.condition);
            checks.chain(&domain.default).any(|of| is_loose(&of.text))
        });
        let (kind, convert): (_, Convert) = match &object.body {
            ObjectBody::View(view) if !view.is_mysql && is_loose(&view.query) => {
                ("view", convert_view)
            }
            ObjectBody::Routine(routine) if has_old_body(routine) || has_old_default(routine) => {
                ("routine", convert_routine)
            }
            _ if has_old_text => ("domain", convert_domain),
            _ => return,
        };
        let oid = object.oid;
        self.add((kind, &object.name), move |ddl, notes| {
            let objects = ddl.newest_objects()?;
            (objects.get(oid)).map_or(Ok(()), |object| convert(ddl, object, notes))
        });
    }
}

pub(super) fn pending(tables: &[Arc<Table>], objects: &Objects) -> Vec<Conversion> {
    let mut pending = Pending::default();
    // A new version of a routine or a domain declares parts of tables again, from their texts.
    tables.iter().for_each(|table| pending.add_table(table));
    objects.all().for_each(|object| pending.add_object(object));
    pending.0
}

/// Whether a text has a sequence or another relation by its name in a literal.
fn names_relation(text: &str) -> bool {
    let mut has_name = false;
    let searched = with_relations(text, |name| {
        has_name |= name.parse::<u32>().is_err();
        Ok(String::new())
    });
    searched.is_ok() && has_name
}

fn has_old_body(routine: &Routine) -> bool {
    routine.form != BodyForm::Quoted
        && routine.names.is_none()
        && (!routine.uses.is_empty()
            || routine.source.contains('.')
                && routine.types().any(|ty| ty.base().fields().is_some())
            || is_loose(&routine.source)
            || names_relation(&routine.source))
}

fn has_old_default(routine: &Routine) -> bool {
    let mut defaults = routine.parameters.iter().flat_map(|of| &of.default);
    defaults.any(|text| is_loose(text) || names_relation(text))
}

fn convert_view(ddl: &Ddl<'_>, object: &Object, notes: &mut Notes) -> Result<()> {
    let mut view = object.as_view().cloned().unwrap_or_default();
    match notes.view(ddl, &mut view, false)? {
        true => ddl.store(&object.with_body(ObjectBody::View(view))),
        false => Ok(()),
    }
}

fn convert_materialized(ddl: &Ddl<'_>, table: &Table, notes: &mut Notes) -> Result<()> {
    if let Some(mut view) = query_of(table)
        && notes.view(ddl, &mut view, false)?
    {
        ddl.store_materialized_query(table, &view)?;
    }
    Ok(())
}

fn convert_policy(ddl: &Ddl<'_>, table: &SqlTable, name: &str, notes: &mut Notes) -> Result<()> {
    for mut policy in Policy::all(table.table())? {
        let (is_it, mut is_changed) = (policy.name == name, false);
        for condition in policy.using.iter_mut().chain(&mut policy.check) {
            is_changed |= is_it && notes.view(ddl, condition, true)?;
        }
        if is_changed {
            ddl.store_policy(table.table(), &policy)?;
        }
    }
    Ok(())
}

fn convert_trigger(ddl: &Ddl<'_>, table: &SqlTable, name: &str, notes: &mut Notes) -> Result<()> {
    let (directory, triggers) = (ddl.directory()?, Trigger::of_table(table.table())?);
    if let Some(old) = triggers.into_iter().find(|of| of.name == name)
        && let Some((on, _)) = directory.table(table.name())
        && let Some(target) = on.as_trigger_target()
        && let Some(text) = directory.trigger_condition(on, &old, Style::Written)
    {
        let tree = parse_expr(&text)?;
        let make = |ddl: &Ddl<'_>| ddl.stored_condition(&tree, &target);
        let new = notes.remade(ddl, make, |of| of.text.clone())?;
        if loose_literals(&new.text) < loose_literals(&text) {
            let condition = Some(new);
            ddl.set_table_trigger(table.name(), name, Some(&Trigger { condition, ..old }))?;
        }
    }
    Ok(())
}

fn convert_default(ddl: &Ddl<'_>, table: &SqlTable, name: &str, notes: &mut Notes) -> Result<()> {
    let directory = ddl.directory()?;
    if let Some(column) = table.columns.iter().find(|of| of.name == name)
        && let Some((relation, _)) = directory.table(table.name())
        && let Some(attribute) = relation.attributes.iter().find(|of| of.name == name)
        && let Some(old) = directory.default_text(attribute)
    {
        let tree = parse_expr(&directory.readable(&old))?;
        let make = |ddl: &Ddl<'_>| {
            Ok(match ddl.default(&tree, column)? {
                ColumnDefault::Expression(text) => text,
                _ => old.clone(),
            })
        };
        if let Some(new) = notes.text(ddl, &old, make)? {
            ddl.set_default_expression(table.name(), name, new)?;
        }
    }
    Ok(())
}

/// The new text of an expression that the engine computes. The engine's form has the right constants already, and stays.
fn converted_on_row(
    ddl: &Ddl<'_>,
    table: &SqlTable,
    old: &str,
    notes: &mut Notes,
) -> Result<Option<String>> {
    let directory = ddl.directory()?;
    let has_clock = constants(old)
        .iter()
        .any(|of| of.0.split(' ').any(is_clock_word));
    let Some((relation, _)) = directory.table(table.name()).filter(|_| !has_clock) else {
        return Ok(None);
    };
    let named = with_column_names(old, &|id| {
        Some(quoted(&column_with_id(table.table(), id)?.name))
    });
    let tree = parse_expr(&directory.member_text(relation.oid, &named))?;
    let (target, spec) = (Target::of(table, &[]), TableSpec::of(table.table()));
    let checks = spec.checks.iter().map(|check| &check.condition);
    let conditions = Vec::from_iter(checks.chain(spec.indexes.iter().flat_map(|of| &of.filter)));
    // A condition tells its zone: it is the one in which the text gives the engine's form.
    let quarters = [0].into_iter().chain(-48..=56);
    let own = quarters
        .map(|quarters| in_zone(f64::from(quarters) / 4.0))
        .find(|context| {
            let stored = Ddl { context, ..*ddl }.index_condition(&target, &tree);
            stored.is_ok_and(|stored| conditions.contains(&&stored))
        });
    match &own {
        Some(context) => {
            let new = Ddl { context, ..*ddl }.stored_text(&target, &tree)?;
            Ok((loose_literals(&new) < loose_literals(old)).then_some(new))
        }
        None => notes.text(ddl, old, |ddl| ddl.stored_text(&target, &tree)),
    }
}

fn convert_generated(ddl: &Ddl<'_>, table: &SqlTable, name: &str, notes: &mut Notes) -> Result<()> {
    if let Some(column) = table.columns.iter().find(|of| of.name == name)
        && let Some(old) = &column.generation
        && let Some(text) = converted_on_row(ddl, table, &old.text, notes)?
    {
        let (name, expr) = (name.to_owned(), old.expr.clone());
        let to = Generation { expr, text };
        ddl.apply_alter(table.name(), Alter::SetGeneration { name, to })?;
    }
    Ok(())
}

fn convert_member(
    ddl: &Ddl<'_>,
    table: &SqlTable,
    (name, label): (&str, &str),
    notes: &mut Notes,
) -> Result<()> {
    let subject = Subject::Member(name.to_owned());
    if let Some(old) = table.table().definition.annotation(subject, label)
        && let Some(new) = converted_on_row(ddl, table, old, notes)?
    {
        ddl.annotate_member(table.name(), name, label, Some(new))?;
    }
    Ok(())
}

fn convert_domain(ddl: &Ddl<'_>, object: &Object, notes: &mut Notes) -> Result<()> {
    let (Some(old), directory) = (object.as_domain(), ddl.directory()?) else {
        return Ok(());
    };
    let (mut new, mut is_changed) = (old.clone(), false);
    let base = SqlColumn::new(object.name.name.clone(), old.base, old.modifier)?;
    let checks = new.checks.iter_mut().map(|of| (&mut of.condition, true));
    for (expr, is_check) in checks.chain(new.default.iter_mut().map(|of| (of, false))) {
        let text = directory.domain_text(expr);
        let make = |ddl: &Ddl<'_>| match is_check {
            true => ddl.domain_check(&text, old.base),
            false => ddl.domain_default(&text, &base),
        };
        let remade = notes.remade(ddl, make, |of: &DomainExpr| of.text.clone())?;
        if loose_literals(&remade.text) < loose_literals(&expr.text) {
            (*expr, is_changed) = (remade, true);
        }
    }
    if is_changed {
        ddl.edit_domain(object.oid, |domain, _| {
            (domain.checks, domain.default) = (new.checks, new.default);
            Ok(())
        })?;
    }
    Ok(())
}

fn convert_routine(ddl: &Ddl<'_>, object: &Object, notes: &mut Notes) -> Result<()> {
    let Some(old) = object.as_routine() else {
        return Ok(());
    };
    // A name that was stored without its schema is looked for beside the routine.
    let settings = &Arc::new(Settings {
        path: Arc::new(object.embedded_path()),
        ..Settings::clone(ddl.settings)
    });
    let make = |ddl: &Ddl<'_>| {
        let mut new = old.clone();
        for parameter in &mut new.parameters {
            if let Some(text) = &parameter.default {
                parameter.default = Some(ddl.parameter_default(text, parameter.ty)?);
            }
        }
        if has_old_body(old) {
            ddl.store_body(&object.name.name, &mut new)?;
        }
        Ok(new)
    };
    let texts = |of: &Routine| Vec::from_iter(of.stored_texts().cloned()).join("; ");
    let new = notes.remade(&Ddl { settings, ..*ddl }, make, texts)?;
    ddl.store_changed_routine(object, new)
}
