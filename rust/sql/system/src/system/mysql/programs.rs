//! The rows about stored procedures, functions and triggers. Those of PostgreSQL's dialect are left out.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlMode};
use aurora_engine::Table;
use aurora_page::Value;
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::mysql::{Collation, Scope, mysql_name, mysql_string, object_in};
use aurora_sql_catalog::routines::{StoredProgram, TriggerBody, no_program};
use aurora_sql_catalog::{FullName, Guarded, Object, ParameterMode, Routine, Trigger};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::mysql::{AccountName, in_syntax_of};
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};

use super::listing::{Listed, Listing, plain_shape};
use super::tables::{self, CATALOG};
use crate::system::information_schema::yes;
use crate::system::rows::{Rows, row};

struct Shown<'a> {
    object: &'a Arc<Object>,
    routine: &'a Routine,
    stored: &'a StoredProgram,
    kind: ProgramKind,
    /// Whether the user may read its body.
    is_open: bool,
}

fn moment(us: i64) -> Datum {
    Datum::Timestamp(us - us % 1_000_000)
}

fn mode_of(program: &StoredProgram) -> SqlMode {
    SqlMode::parse(&program.sql_mode).unwrap_or_default()
}

/// `mysqldump` labels a body with the first value. A body is stored as UTF-8, whatever its creator has sent.
fn encodings(of: &StoredProgram) -> Vec<Datum> {
    row!["utf8mb4", of.connection_collation, of.database_collation]
}

/// The values from `DATA_TYPE` to `COLUMN_TYPE` that a column of a type would have.
fn described(listing: &Listing<'_>, declared: &Declared) -> Vec<Datum> {
    let shape = plain_shape(
        [(
            String::new(),
            (declared.ty.clone(), declared.collation, true),
        )]
        .into_iter(),
    );
    let rows = tables::columns(
        listing,
        &Listed {
            name: FullName::new("", "", ""),
            source: None,
            shape: Cow::Owned(shape),
        },
    );
    rows.into_iter()
        .flatten()
        .flatten()
        .skip(7)
        .take(9)
        .collect()
}

impl<'a> Shown<'a> {
    fn of(object: &'a Arc<Object>, is_open: bool) -> Option<Shown<'a>> {
        let routine = object.as_routine()?;
        Some(Shown {
            object,
            routine,
            stored: routine.mysql.as_deref()?,
            kind: routine.program_kind()?,
            is_open,
        })
    }

    fn result(&self) -> Option<&Declared> {
        self.stored
            .types
            .get(self.routine.parameters.len())
            .filter(|_| self.kind == ProgramKind::Function)
    }

    fn definition(&self, definer: &str) -> String {
        let (stored, routine) = (self.stored, self.routine);
        let mut text = format!(
            "CREATE DEFINER={} {} {}({})",
            AccountName::of_role(definer).in_backticks(),
            self.kind.keyword(),
            mysql_name(&stored.name),
            stored.parameter_text
        );
        if let Some(Declared { ty, collation, .. }) = self.result() {
            text.extend([" RETURNS ", ty.to_string().as_str()]);
            if ty.is_text() {
                text.extend([" CHARSET ", collation.charset().name()]);
                text.extend(
                    [" COLLATE ", collation.name()]
                        .into_iter()
                        .filter(|_| !collation.is_default()),
                );
            }
        }
        let comment = self
            .object
            .comment
            .as_ref()
            .map(|text| format!("COMMENT {}", mysql_string(text)));
        let characteristics = [
            Some(stored.data_access.as_str()).filter(|of| *of != "CONTAINS SQL"),
            stored.is_deterministic.then_some("DETERMINISTIC"),
            (!routine.is_security_definer).then_some("SQL SECURITY INVOKER"),
            comment.as_deref(),
        ];
        text.extend(
            characteristics
                .into_iter()
                .flatten()
                .flat_map(|line| ["\n    ", line]),
        );
        in_syntax_of(&(text + "\n" + routine.source.as_str()), mode_of(stored))
    }
}

fn visible_routines<'a>(listing: &'a Listing<'_>) -> Vec<Shown<'a>> {
    let (objects, role) = (&listing.objects, listing.role());
    let mut all = Vec::from_iter(objects.all().filter_map(|object| {
        object.as_routine()?;
        let on = Guarded::Object(object.clone());
        let is_open = objects.owns(role, &on)
            || objects.runs_as(object) == role.oid
            || objects.allows_at(role, &Scope::default(), "SELECT");
        let manages = listing.manages(&on, &["CREATE ROUTINE", "ALTER ROUTINE"]);
        Shown::of(object, is_open)
            .filter(|_| is_open || manages || listing.allows(&on, Privileges::EXECUTE))
    }));
    all.sort_by_key(|of| {
        (
            &of.object.name.database,
            of.kind as u8,
            &of.object.name.name,
        )
    });
    all
}

#[rustfmt::skip]
pub(super) fn routines(listing: &Listing<'_>, kind: Option<ProgramKind>) -> Rows {
    let row = |of: &Shown<'_>| {
        let Shown { object, routine, stored, .. } = of;
        [
            row![stored.name, CATALOG, object.name.database, stored.name, of.kind.keyword()],
            of.result().map_or_else(|| row!["", (), (), (), (), (), (), (), ()], |ty| described(listing, ty)),
            row![
                "SQL", of.is_open.then(|| in_syntax_of(&routine.source, mode_of(stored))), (), "SQL", "SQL", yes(stored.is_deterministic),
                stored.data_access, (), if routine.is_security_definer { "DEFINER" } else { "INVOKER" },
                moment(stored.created_us), moment(stored.altered_us), stored.sql_mode,
                object.comment.as_deref().unwrap_or_default(), AccountName::of_role(listing.objects.definer_name(&object.rights)).unquoted(),
            ],
            encodings(stored),
        ].concat()
    };
    visible_routines(listing).iter().filter(|of| kind.is_none_or(|kind| of.kind == kind)).map(row).collect()
}

pub(super) fn parameters(listing: &Listing<'_>) -> Rows {
    let mut rows = Vec::new();
    for of in visible_routines(listing) {
        let row = |own: Vec<Datum>, ty: &Declared| {
            [
                row![CATALOG, of.object.name.database, of.stored.name],
                own,
                described(listing, ty),
                row![of.kind.keyword()],
            ]
            .concat()
        };
        rows.extend(of.result().map(|ty| row(row![0, (), ()], ty)));
        for (number, (parameter, ty)) in
            (1_usize..).zip(of.routine.parameters.iter().zip(&of.stored.types))
        {
            let mode = match parameter.mode {
                ParameterMode::Out => "OUT",
                ParameterMode::InOut => "INOUT",
                _ => "IN",
            };
            rows.push(row(row![number, mode, parameter.name], ty));
        }
    }
    rows
}

pub(super) fn create_routine(listing: &Listing<'_>, kind: ProgramKind) -> Result<Rows> {
    let name = listing.subject()?;
    let oid = listing.objects.stored_program(kind, &name).map(|of| of.oid);
    let of = visible_routines(listing)
        .into_iter()
        .find(|of| Some(of.object.oid) == oid)
        .ok_or_else(|| no_program(kind, &name))?;
    let text = of
        .is_open
        .then(|| of.definition(listing.objects.definer_name(&of.object.rights)));
    Ok(vec![
        [
            row![of.stored.name, of.stored.sql_mode, text],
            encodings(of.stored),
        ]
        .concat(),
    ])
}

struct ShownTrigger {
    table: FullName,
    name: String,
    timing: TriggerTiming,
    event: TriggerEvent,
    definer: String,
    source: String,
    stored: Box<StoredProgram>,
}

impl ShownTrigger {
    fn all_of(
        table: &Table,
        definer: &dyn Fn(&TriggerBody) -> Option<String>,
    ) -> Result<Vec<ShownTrigger>> {
        let shown = |of: Trigger| {
            let body = of.body.filter(|_| of.parent.is_none())?;
            Some(ShownTrigger {
                table: FullName::of_stored(&table.name),
                name: of.name,
                timing: of.timing,
                event: *of.events.first()?,
                definer: definer(&body).unwrap_or_default(),
                source: in_syntax_of(&body.routine.source, mode_of(body.routine.mysql.as_ref()?)),
                stored: body.routine.mysql?,
            })
        };
        Ok(Trigger::of_table(table)?
            .into_iter()
            .filter_map(shown)
            .collect())
    }

    fn definition(&self) -> String {
        let definer = AccountName::of_role(&self.definer).in_backticks();
        let [name, table] = [&self.name, &self.table.name].map(|name| mysql_name(name));
        let (timing, event) = (self.timing.keywords(), self.event.keyword());
        format!(
            "CREATE DEFINER={definer} TRIGGER {name} {timing} {event} ON {table} FOR EACH ROW {}",
            self.source
        )
    }
}

/// By table, event and timing, and then in the order in which they fire.
fn visible_triggers(listing: &Listing<'_>, database: Option<&str>) -> Result<Vec<ShownTrigger>> {
    let mut all = Vec::new();
    for stored in listing
        .catalog
        .tables()?
        .iter()
        .filter(|of| of.has_triggers)
    {
        let table = FullName::of_stored(&stored.name);
        if database.is_some_and(|name| name != table.database)
            || !listing.allows(&Guarded::Table(stored.clone()), Privileges::TRIGGER)
        {
            continue;
        }
        all.extend(ShownTrigger::all_of(stored, &|body| {
            Some(listing.objects.definer_name(&body.rights()).to_owned())
        })?);
    }
    all.sort_by_cached_key(|of| {
        (
            of.table.clone(),
            of.event != TriggerEvent::Insert,
            of.event == TriggerEvent::Delete,
            of.timing == TriggerTiming::After,
        )
    });
    Ok(all)
}

#[rustfmt::skip]
pub(super) fn triggers(listing: &Listing<'_>, database: Option<&str>) -> Result<Rows> {
    let all = visible_triggers(listing, database)?;
    let groups = all.chunk_by(|a, b| (&a.table, a.timing, a.event) == (&b.table, b.timing, b.event));
    let rows = groups.flat_map(|group| (1_usize..).zip(group)).map(|(order, of)| [
        row![
            CATALOG, of.table.database, of.name, of.event.keyword(), CATALOG, of.table.database, of.table.name, order, (),
            of.source, "ROW", of.timing.keywords(), (), (), "OLD", "NEW", moment(of.stored.created_us), of.stored.sql_mode,
            AccountName::of_role(&of.definer).unquoted(),
        ],
        encodings(&of.stored),
    ].concat());
    Ok(rows.collect())
}

pub(super) fn create_trigger(listing: &Listing<'_>) -> Result<Rows> {
    let name = listing.subject()?;
    let mut all = visible_triggers(listing, Some(&name.database))?.into_iter();
    let of = all
        .find(|of| of.name.to_lowercase() == name.name.to_lowercase())
        .ok_or_else(|| no_program(ProgramKind::Trigger, &name))?;
    let text = of.definition();
    Ok(vec![
        [
            row![of.name, of.stored.sql_mode, text],
            encodings(&of.stored),
            row![moment(of.stored.created_us)],
        ]
        .concat(),
    ])
}

/// A stored program as the binary log creates it.
#[derive(PartialEq)]
pub struct LoggedProgram {
    /// Its database.
    pub database: String,
    /// The statement that creates it.
    pub create: String,
    /// The statement that drops it, if it exists.
    pub drop: String,
    /// The mode and the connection's collation with which it was created.
    pub settings: (SqlMode, Collation),
}

impl LoggedProgram {
    fn new(
        database: &str,
        kind: ProgramKind,
        stored: &StoredProgram,
        create: String,
    ) -> LoggedProgram {
        LoggedProgram {
            database: database.to_owned(),
            create,
            drop: format!(
                "DROP {} IF EXISTS {}",
                kind.keyword(),
                mysql_name(&stored.name)
            ),
            settings: (
                mode_of(stored),
                Collation::named(&stored.connection_collation).unwrap_or(Collation::DEFAULT),
            ),
        }
    }

    /// The triggers of a table, in the order in which they fire.
    pub fn triggers_of(table: &Table) -> Result<Vec<LoggedProgram>> {
        let all = ShownTrigger::all_of(table, &|body| {
            Some(body.routine.mysql.as_ref()?.definer.clone())
        })?;
        Ok(all
            .iter()
            .map(|of| {
                LoggedProgram::new(
                    &of.table.database,
                    ProgramKind::Trigger,
                    &of.stored,
                    of.definition(),
                )
            })
            .collect())
    }

    /// The procedure or the function that a row of an internal table stands for.
    pub fn routine_in(table: &Table, row: &[Value]) -> Option<LoggedProgram> {
        let object = Arc::new(object_in(table, row)?);
        let shown = Shown::of(&object, true)?;
        let mut stored = shown.stored.clone();
        // A MySQL with a binary log refuses any other function. It does not hold a function to this claim.
        if shown.kind == ProgramKind::Function
            && !stored.is_deterministic
            && stored.data_access != "NO SQL"
        {
            "READS SQL DATA".clone_into(&mut stored.data_access);
        }
        let create = Shown {
            stored: &stored,
            ..shown
        }
        .definition(&stored.definer);
        Some(LoggedProgram::new(
            &object.name.database,
            shown.kind,
            &stored,
            create,
        ))
    }
}
