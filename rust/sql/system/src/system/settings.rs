//! The relations that show settings and time zones.

use aurora_datum::{Array, Datum, Zone};
use aurora_runtime::wall_us;
use aurora_sql_catalog::predefined::READ_ALL_SETTINGS;

use super::directory::{Directory, FIRST_VIEW};
use super::rows::{Declaration, Rows, relation, row};
use crate::settings::{Definition, Settings};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    // PostgreSQL's other rows describe its installation and its C compiler.
    relation(FIRST_VIEW + 201, "pg_config", "name:text setting:text",
        |d| vec![row!["VERSION", d.settings.show("server_version").ok().map(|version| format!("PostgreSQL {version}"))]]),
    relation(FIRST_VIEW + 640, "pg_timezone_names", "name:text abbrev:text utc_offset:interval is_dst:bool",
        |_| Zone::all_at(wall_us()).iter().map(|of| row![of.name, of.abbreviation, Datum::Interval(of.offset), of.is_daylight]).collect()).live(),
    relation(FIRST_VIEW + 641, "pg_timezone_abbrevs", "abbrev:text utc_offset:interval is_dst:bool",
        |_| Zone::abbreviations_at(wall_us()).iter().map(|of| row![of.name, Datum::Interval(of.offset), of.is_daylight]).collect()).live(),
];

/// The rows of `pg_settings`.
#[rustfmt::skip]
pub fn settings(d: &Directory) -> Rows {
    let defaults = Settings::default();
    let initial = d.settings.initial.as_deref().unwrap_or(&defaults);
    let entry = |of: &Definition| {
        let [value, default, first] = [&*d.settings, &defaults, initial].map(|settings| of.in_unit(settings.value_of(of)));
        let source = match of.context {
            "user" | "superuser" if value != first => "session",
            "user" | "superuser" if value != default => "client",
            _ => "default",
        };
        let (min, max) = of.bounds().unzip();
        let choices = of.choices().map(|values| Datum::from(Array::new(values.map(Datum::text).collect())));
        row![
            of.name, value, Some(of.unit).filter(|unit| !unit.is_empty()), of.category, of.description, (), of.context, of.ty,
            source, min, max, choices, default, first, (), (), false,
        ]
    };
    let reads_all = d.objects.has_privileges_of(d.settings.identity.current(), READ_ALL_SETTINGS);
    Definition::listed_for(reads_all).map(entry).collect()
}
