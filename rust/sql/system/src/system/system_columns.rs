//! The system columns as `pg_attribute` lists them.

use aurora_datum::Datum;

use super::directory::Directory;
use super::rows::row;

/// Each has its number, its name, and the OID and the length of its type.
const ALL: [(i16, &str, u32, i16); 6] = [
    (-1, "ctid", 27, 6),
    (-2, "xmin", 28, 4),
    (-3, "cmin", 29, 4),
    (-4, "xmax", 28, 4),
    (-5, "cmax", 29, 4),
    (-6, "tableoid", 26, 4),
];

/// Whether a value is the name or the number of one.
pub fn is_system_column(column: &Datum) -> bool {
    ALL.iter()
        .any(|(number, name, ..)| row![number, name].contains(column))
}

#[rustfmt::skip]
pub(super) fn rows(d: &Directory) -> impl Iterator<Item = Vec<Datum>> {
    let stored = d.relations().filter(|of| matches!(of.letter(), "r" | "m" | "S"));
    stored.flat_map(|of| ALL.map(|(number, name, ty, length)| row![
        of.oid, name, ty, length, number, -1, 0, length == 4, if length == 4 { "i" } else { "s" }, "p", "", true, false, false,
        "", "", false, true, 0, 0, (), (), (), (), (),
    ]))
}
