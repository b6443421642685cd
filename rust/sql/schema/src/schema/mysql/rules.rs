//! What MySQL demands of a whole table, and the names that it generates.

use aurora_datum::Result;
use aurora_sql_catalog::FullName;
use aurora_sql_catalog::mysql::{
    KEY_BYTES_MAX, KeyKind, MySqlKey, MySqlKeyPart, MySqlType, PRIMARY, member_name, notes,
};

use super::columns::Column;
use super::design::Design;
use super::{fault, is_same_name};
use crate::schema::Ddl;
use crate::schema::constraints::check_indexable;

const KEYS_MAX: usize = 64;
const PARTS_MAX: usize = 16;

/// What comes between the table's name and a number in the generated name of a foreign key, and of a check.
pub(super) const INFIXES: [&str; 2] = ["_ibfk_", "_chk_"];

/// The first name that also comes earlier.
fn repeated<'n>(names: &[&'n str]) -> Option<&'n str> {
    let mut seen = rustc_hash::FxHashSet::default();
    names
        .iter()
        .copied()
        .find(|name| !seen.insert(name.to_lowercase()))
}

/// Gives each empty name the prefix and the next number.
fn number_names(mut names: Vec<&mut String>, prefix: &str) {
    let numbers = names
        .iter()
        .filter_map(|name| name.strip_prefix(prefix)?.parse::<u32>().ok());
    let next = u64::from(numbers.max().unwrap_or(0)) + 1;
    for (number, name) in (next..).zip(names.iter_mut().filter(|name| name.is_empty())) {
        **name = format!("{prefix}{number}");
    }
}

fn ids(key: &MySqlKey) -> Vec<u16> {
    key.parts.iter().filter_map(MySqlKeyPart::column).collect()
}

/// The size of a moment in MySQL, which takes a prefix of just that size for the whole column.
fn time_bytes(ty: &MySqlType) -> Option<u32> {
    match ty {
        MySqlType::DateTime(digits) => Some(5 + u32::from(*digits).div_ceil(2)),
        MySqlType::Timestamp(digits) => Some(4 + u32::from(*digits).div_ceil(2)),
        _ => None,
    }
}

/// Checks a key's part on a column, and returns its bytes in MySQL.
fn part_bytes(part: &mut MySqlKeyPart, column: &Column) -> Result<u32> {
    let (name, length) = (column.name(), column.ty.length());
    if column.ty == MySqlType::Json {
        return fault(
            3152,
            format!("JSON column '{name}' cannot be a part of a key"),
        );
    }
    if !column.is_wide_decimal() {
        check_indexable(&column.sql)?;
    }
    match part.prefix {
        None if column.ty.is_lob() => {
            let message =
                format!("BLOB/TEXT column '{name}' used in key specification without a key length");
            return fault(1170, message);
        }
        None if length == Some(0) => {
            return fault(
                1167,
                format!("column '{name}' has the length 0, and cannot be a part of a key"),
            );
        }
        Some(0) => return fault(1391, format!("Key part '{name}' length cannot be 0")),
        Some(_) if !column.ty.is_lob() && part.prefix == length => part.prefix = None,
        Some(bytes) if Some(bytes) == time_bytes(&column.ty) => part.prefix = None,
        Some(_) if part.prefix > length => {
            return fault(
                1089,
                format!("Incorrect prefix key; column '{name}' is no string, or is shorter"),
            );
        }
        _ => {}
    }
    // Another interface has made the column, and its length is only nominal.
    let length = part
        .prefix
        .or(length)
        .filter(|_| column.sql.mysql.is_some());
    Ok(length
        .unwrap_or(0)
        .saturating_mul(column.sql.collation().charset().char_bytes_max()))
}

impl Design {
    /// Generates the names that are missing, and refuses a table that MySQL would.
    pub fn complete(&mut self) -> Result<()> {
        if self.columns.is_empty() {
            return match self.next_id {
                0 => fault(1113, "A table must have at least 1 column"),
                _ => fault(
                    1090,
                    "You can't delete all columns with ALTER TABLE; use DROP TABLE instead",
                ),
            };
        }
        if let Some(name) = repeated(&Vec::from_iter(self.columns.iter().map(Column::name))) {
            return fault(1060, format!("Duplicate column name '{name}'"));
        }
        if self.keys.len() > KEYS_MAX + self.foreign_keys.len() {
            return fault(
                1069,
                format!("Too many keys specified; max {KEYS_MAX} keys allowed"),
            );
        }
        if self.columns.iter().all(|column| column.sql.is_invisible()) {
            return fault(4028, "A table must have at least one visible column.");
        } else if self.primary_key().is_some_and(|key| key.is_invisible) {
            return fault(3522, "A primary key index cannot be invisible");
        } else if self.name.is_temporary() && !self.foreign_keys.is_empty() {
            return fault(
                1215,
                "Cannot add foreign key constraint to a temporary table",
            );
        }
        self.check_key_parts()?;
        self.drop_spare_keys();
        self.name_keys()?;
        let [of_key, of_check] = INFIXES.map(|infix| format!("{}{infix}", self.name.name));
        number_names(
            self.foreign_keys
                .iter_mut()
                .map(|of| &mut of.name)
                .collect(),
            &of_key,
        );
        number_names(
            self.checks.iter_mut().map(|of| &mut of.name).collect(),
            &of_check,
        );
        for id in self.primary_key().map(ids).unwrap_or_default() {
            for column in self.columns.iter_mut().filter(|column| column.id == id) {
                if column.says_null {
                    return fault(
                        1171,
                        "All parts of a PRIMARY KEY must be NOT NULL; if you need NULL in a key, use UNIQUE instead",
                    );
                }
                column.sql.nullable = false;
            }
        }
        let has_key = |columns: &[u16]| self.keys.iter().any(|key| key.begins_with(columns));
        let autos = Vec::from_iter(self.columns.iter().filter(|column| column.is_auto()));
        if autos.len() > 1
            || autos
                .iter()
                .any(|of| of.sql.mysql.is_some() && !has_key(&[of.id]))
        {
            return fault(
                1075,
                "Incorrect table definition; there can be only one auto column and it must be defined as a key",
            );
        }
        match self.foreign_keys.iter().find(|key| !has_key(&key.columns)) {
            Some(key) => fault(
                1553,
                format!(
                    "Cannot drop the index: needed in foreign key constraint '{}'",
                    key.name
                ),
            ),
            None => Ok(()),
        }
    }

    fn check_key_parts(&mut self) -> Result<()> {
        for key in self.keys.iter_mut().filter(|key| !key.is_adopted) {
            let (mut bytes, own) = (0_u32, ids(key));
            if key.parts.len() > PARTS_MAX {
                return fault(
                    1070,
                    format!("Too many key parts specified; max {PARTS_MAX} parts allowed"),
                );
            } else if key.kind == KeyKind::Primary && own.len() < key.parts.len() {
                return fault(3756, "The primary key cannot be a functional index");
            }
            for part in &mut key.parts {
                let Some(column) = self.columns.iter().find(|of| Some(of.id) == part.column())
                else {
                    continue;
                };
                if own.iter().filter(|id| **id == column.id).count() > 1 {
                    return fault(1060, format!("Duplicate column name '{}'", column.name()));
                }
                if key.is_fulltext {
                    part.prefix = None;
                    continue;
                }
                // An existing key loses a prefix that a changed column no longer has room for.
                if key.member.is_some() && !column.ty.is_lob() && part.prefix > column.ty.length() {
                    part.prefix = None;
                }
                bytes = bytes.saturating_add(part_bytes(part, column)?);
            }
            if bytes > KEY_BYTES_MAX {
                return fault(
                    1071,
                    format!("Specified key was too long; max key length is {KEY_BYTES_MAX} bytes"),
                );
            }
        }
        Ok(())
    }

    /// Drops each key that was made for a foreign key, if another can serve that. Of two such keys, the later stays.
    fn drop_spare_keys(&mut self) {
        let mut at = 0;
        while let Some(key) = self.keys.get(at) {
            let serves = |(other_at, other): (usize, &MySqlKey)| {
                other_at != at && other.begins_with(&ids(key))
            };
            match key.is_implicit && self.keys.iter().enumerate().any(serves) {
                true => _ = self.keys.remove(at),
                false => at += 1,
            }
        }
    }

    fn name_keys(&mut self) -> Result<()> {
        if self
            .keys
            .iter()
            .filter(|key| key.kind == KeyKind::Primary)
            .count()
            > 1
        {
            return fault(1068, "Multiple primary key defined");
        }
        for at in 0..self.keys.len() {
            let key = &self.keys[at];
            if (key.kind == KeyKind::Primary) != is_same_name(&key.name, PRIMARY) {
                return fault(1280, format!("Incorrect index name '{PRIMARY}'"));
            }
            if key.name.is_empty() {
                let first = key
                    .parts
                    .first()
                    .and_then(|part| self.column(part.column()?));
                let stem = first.map_or("functional_index", Column::name);
                let numbered = (2..).map(|number| format!("{stem}_{number}"));
                let is_free = |name: &String| {
                    let mut taken = self.keys.iter().map(|key| &*key.name).chain([PRIMARY]);
                    !taken.any(|other| is_same_name(other, name))
                };
                let name = std::iter::once(stem.to_owned())
                    .chain(numbered)
                    .find(is_free);
                self.keys[at].name = name.unwrap_or_default();
            }
        }
        match repeated(&Vec::from_iter(self.keys.iter().map(|key| &*key.name))) {
            Some(name) => fault(1061, format!("Duplicate key name '{name}'")),
            None => Ok(()),
        }
    }
}

impl Ddl<'_> {
    /// The name of a new foreign key or check must be unique in its database.
    pub(super) fn check_constraint_names(&self, design: &Design) -> Result<()> {
        let keys = design
            .foreign_keys
            .iter()
            .map(|of| (of.member.is_none(), of.name.clone()));
        let checks = design
            .checks
            .iter()
            .map(|of| (of.member.is_none(), of.name.clone()));
        let (mut keys, mut checks) = (Vec::from_iter(keys), Vec::from_iter(checks));
        if keys.iter().chain(&checks).all(|(is_new, _)| !is_new) {
            return Ok(());
        }
        let inventory = self.inventory()?;
        let new = keys.iter().chain(&checks).filter(|(is_new, _)| *is_new);
        let tables: Vec<_> = new
            .flat_map(|(_, name)| inventory.tables_with_rule(name))
            .collect();
        for table in tables {
            let name = FullName::of_stored(&table.name);
            if !name.is_temporary()
                && name != design.name
                && name.sibling("") == design.name.sibling("")
            {
                let named = |member: &String| (false, member_name(table, member));
                keys.extend(table.references.iter().map(|of| named(&of.def.name)));
                let declared = table
                    .checks
                    .iter()
                    .filter(|of| notes::has(table, &of.name, notes::CHECK));
                checks.extend(declared.map(|of| named(&of.name)));
            }
        }
        for (names, number, kind) in [(keys, 1826, "foreign key"), (checks, 3822, "check")] {
            let count = |name: &str| {
                names
                    .iter()
                    .filter(|(_, own)| is_same_name(own, name))
                    .count()
            };
            if let Some((_, name)) = names
                .iter()
                .find(|(is_new, name)| *is_new && count(name) > 1)
            {
                return fault(number, format!("Duplicate {kind} constraint name '{name}'"));
            }
        }
        Ok(())
    }
}
