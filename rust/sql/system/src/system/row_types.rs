//! The row types of tables and views, and the names of all types that the catalog lists without a [`Type`].
//!
//! A row type has the OID of its relation.

use std::sync::{Arc, LazyLock};

use aurora_datum::{Datum, Result, Type};

use super::directory::{Directory, Family, Key, Relation};
use super::handlers::{conversions, handler, subscript_handler};
use super::kept::Kept;
use super::lookup::Sought;
use super::oids::PG_TYPE;
use super::rows::{Rows, row};
use super::{position, rows_of, valueless_types};

/// The rows in `pg_type` of the listed relations' types, and of their array types.
#[rustfmt::skip]
pub(super) fn row_types(d: &Directory) -> Rows {
    if d.families().next().is_none() {
        return Rows::new();
    }
    let (mut rows, none, records) = (Rows::new(), handler(""), Type::Array(&Type::Record));
    let storage = row!["d", "x", false, 0, -1, 0, 0, (), (), ()];
    let of_row = [conversions(Type::Record).to_vec(), row![none, none, none], storage.clone()].concat();
    let of_array = [conversions(records).to_vec(), row![none, none, handler("array_typanalyze")], storage].concat();
    for family in d.families() {
        let (of, Some(array)) = (family.head(), family.array_type) else { continue };
        let (name, schema, owner) = (&of.name.name, d.schema_oid(&of.name), d.owner(of.oid));
        rows.push([row![of.oid, name, schema, owner, -1, false, "c", "C", false, true, ",", of.oid, none, 0, array], of_row.clone()].concat());
        let start = row![array, format!("_{name}"), schema, owner, -1, false, "b", "A", false, true, ",", 0, subscript_handler(records), of.oid, 0];
        rows.push([start, of_array.clone()].concat());
    }
    rows
}

/// The rows of `pg_type` with some values in a column, without computing the row types of all tables. `None` if the column
/// does not lead to them. `number` is that of `pg_type`.
pub fn find_types(
    d: &Directory,
    number: usize,
    column: usize,
    sought: &Sought,
) -> Result<Option<Rows>> {
    /// The key under which the other types' rows are kept. No relation has this number.
    const OTHER_TYPES: usize = 0;
    static KEYS: LazyLock<[usize; 5]> = LazyLock::new(|| {
        ["oid", "typname", "typrelid", "typelem", "typarray"].map(|name| position("pg_type", name))
    });
    let values = match sought {
        // 0 stands for none, in many rows.
        Sought::Values(values)
            if KEYS[..2].contains(&column)
                || KEYS.contains(&column) && !values.contains(&Datum::Int(0)) =>
        {
            values
        }
        _ => return Ok(None),
    };
    let (kept, path) = (&d.inventory.kept, &d.settings.path);
    let others = match kept.get(OTHER_TYPES, path) {
        Some(others) => others,
        None => {
            let others = Arc::new(Kept::new(rows_of(number, &d.among(Vec::new()), |_, _| {
                Ok(())
            })?));
            kept.insert(OTHER_TYPES, path, &others);
            others
        }
    };
    let mut rows = Vec::from_iter(
        others
            .find(column, sought)
            .into_iter()
            .map(|at| others.rows[at].clone()),
    );
    let own = row_types(&d.with_row_types(values.iter())).into_iter();
    rows.extend(
        own.filter(|row| sought.admits(&row[column]))
            .map(|row| [row, row![PG_TYPE]].concat()),
    );
    Ok(Some(rows))
}

impl Directory {
    /// The families whose row types or array types may have these OIDs or names.
    fn with_row_types<'v>(&self, values: impl Iterator<Item = &'v Datum>) -> Directory {
        let mut found: Vec<&Arc<Family>> = Vec::new();
        for value in values {
            match value {
                Datum::Int(oid) => found.extend(self.inventory.find(Key::Oid(*oid as u32))),
                Datum::Text(name) => {
                    for name in name.strip_prefix('_').into_iter().chain([&name[..]]) {
                        found.extend(self.inventory.find(Key::Name(name)));
                    }
                }
                _ => {}
            }
        }
        self.among(Family::in_order(found))
    }

    /// The relation whose row type or array type has this OID, with the OID of the array type.
    pub fn row_type(&self, oid: u32) -> Option<(&Relation, u32)> {
        self.inventory.find(Key::Oid(oid)).find_map(|family| {
            let (of, array) = (self.relation(family.head().oid)?, family.array_type?);
            (oid == of.oid || oid == array).then_some((of, array))
        })
    }

    /// The name of such a type, as the search finds it.
    pub fn listed_type_text(&self, oid: u32) -> Option<String> {
        if let Some(name) = valueless_types::name_of(oid) {
            return Some(name);
        }
        let (of, array) = self.row_type(oid)?;
        Some(self.relation_text(of.oid) + if oid == array { "[]" } else { "" })
    }

    pub fn is_listed_type_visible(&self, oid: u32) -> Option<bool> {
        match self.row_type(oid) {
            Some((of, _)) => Some(self.is_relation_visible(of)),
            None => valueless_types::name_of(oid).map(|_| true),
        }
    }

    /// The OID of such a type, or of its array type.
    pub fn find_listed_type(&self, parts: &[String], is_array: bool) -> Result<Option<u32>> {
        if let Some(oid) = valueless_types::oid_of(parts, is_array) {
            return Ok(Some(oid));
        }
        let found = self.find(parts)?.and_then(|of| self.row_type(of.oid));
        Ok(found.map(|(of, array)| if is_array { array } else { of.oid }))
    }
}
