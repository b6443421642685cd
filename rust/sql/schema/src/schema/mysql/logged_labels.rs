//! Gives an `ENUM` or a `SET` from a source's log the labels that it has there.
//!
//! MySQL stores a label as bytes, and does not always convert them. `CONVERT TO` turns the `é` of `utf8mb4` into the `Ã©` of
//! `latin1`, and the `é` of `latin1` into a byte that is invalid in `utf8mb4`. Here such a byte is U+FFFD, and the replica
//! stops at a row that has it.

use aurora_datum::{Datum, Result};
use aurora_sql_catalog::mysql::{Charset, MySqlType};
use aurora_sql_catalog::{SqlColumn, SqlTable};

use super::columns::Column;
use super::design::Design;
use super::logged::unrepeatable;
use super::logged_method::Method;
use crate::schema::Ddl;

fn labels_of(column: &SqlColumn) -> &[String] {
    match column.mysql.as_ref().map(|of| &of.ty) {
        Some(MySqlType::Enum(labels) | MySqlType::Set(labels)) => labels,
        _ => &[],
    }
}

/// The bytes of a column's labels in MySQL.
pub(super) fn label_bytes(column: &SqlColumn) -> Vec<Vec<u8>> {
    let charset = column.collation().charset();
    match column
        .mysql
        .as_ref()
        .filter(|of| !of.invalid_labels.is_empty())
    {
        Some(declared) => declared.invalid_labels.clone(),
        None => Vec::from_iter(
            labels_of(column)
                .iter()
                .map(|of| charset.encode(of).into_owned()),
        ),
    }
}

/// Whether both columns are `ENUM` or both are `SET`, and the old labels keep their bytes and their numbers.
pub(super) fn keeps_label_bytes(old: &SqlColumn, new: &SqlColumn) -> bool {
    let (from, to) = (old.mysql_type(), new.mysql_type());
    !labels_of(old).is_empty()
        && (from.name(), from.label_bytes()) == (to.name(), to.label_bytes())
        && label_bytes(new).starts_with(&label_bytes(old))
}

fn text_of(bytes: &[u8], charset: Charset) -> String {
    match charset.decode(bytes) {
        Some(text) => text.into_owned(),
        // MySQL shows these as question marks.
        None if charset == Charset::Ascii => bytes
            .iter()
            .map(|of| if of.is_ascii() { char::from(*of) } else { '?' })
            .collect(),
        None => String::from_utf8_lossy(bytes).replace(|char| !charset.has(char), "\u{FFFD}"),
    }
}

impl Column {
    /// Gives it the labels that these bytes stand for in its character set.
    pub(super) fn set_label_bytes(&mut self, all: Vec<Vec<u8>>) -> Result<()> {
        let charset = self.sql.collation().charset();
        let texts = Vec::from_iter(all.iter().map(|bytes| text_of(bytes, charset)));
        if (1..texts.len()).any(|at| texts[..at].contains(&texts[at])) {
            let fault =
                "has two labels that are the same in its character set; use utf8mb4 at the source";
            return Err(unrepeatable(self.name(), fault));
        }
        if let MySqlType::Enum(labels) | MySqlType::Set(labels) = &mut self.ty {
            *labels = texts;
        }
        let is_valid = all.iter().all(|bytes| charset.decode(bytes).is_some());
        let (ty, invalid) = (self.ty.clone(), if is_valid { Vec::new() } else { all });
        self.declare(|of| (of.ty, of.invalid_labels) = (ty, invalid));
        Ok(())
    }
}

impl Ddl<'_> {
    /// Converts the labels of a new definition as the source has. From or to `binary`, they keep their bytes.
    pub(super) fn follow_labels(&self, column: &mut Column) -> Result<()> {
        let labels = labels_of(&column.sql);
        if self.logged().is_none() || labels.iter().all(|label| label.is_ascii()) {
            return Ok(());
        }
        let charset = match (
            self.path().collation.charset(),
            column.sql.collation().charset(),
        ) {
            (connection @ Charset::Binary, _) | (connection, Charset::Binary) => connection,
            (_, own) => own,
        };
        let bytes = labels
            .iter()
            .map(|label| charset.encode(label).into_owned())
            .collect();
        column.set_label_bytes(bytes)
    }

    /// Whether the values of the column at a position keep their numbers at the source, although their labels read differently.
    ///
    /// They do if MySQL changes the table in place. A copy looks each old label up among the new ones instead.
    pub(super) fn is_relabeled(
        &self,
        design: &Design,
        old: &SqlTable,
        at: usize,
        new: &SqlColumn,
    ) -> Result<bool> {
        let (from, is_set) = (
            &old.columns[at],
            matches!(new.mysql_type(), MySqlType::Set(_)),
        );
        let (before, after) = (labels_of(from), labels_of(new));
        if self.logged().is_none() || after.starts_with(before) || !keeps_label_bytes(from, new) {
            return Ok(false);
        }
        // Whether a row has a label that passes a test, together with its successor.
        let is_held = |test: &dyn Fn(&String, &String) -> bool| {
            let chosen = Vec::from_iter(
                before
                    .iter()
                    .zip(after)
                    .filter(|(old, new)| old != new && test(old, new)),
            );
            let is_chosen = |label: &str| chosen.iter().any(|(old, _)| *old == label);
            let is_other = |value: &Datum| match value {
                Datum::Text(text) if is_set => !text.split(',').any(is_chosen),
                Datum::Text(text) => !is_chosen(text),
                _ => true,
            };
            self.all_values(old, at, &is_other).map(|is_free| !is_free)
        };
        let has_bytes = [from, new]
            .iter()
            .any(|of| of.collation().charset() == Charset::Binary);
        let is_found = |label: &String, _: &String| {
            let key = new
                .collation()
                .key(&new.collation().charset().restrict(label));
            after.iter().any(|other| new.collation().key(other) == key)
        };
        let keeps_numbers = match design.source_method {
            _ if has_bytes => true,
            Method::InPlace => true,
            Method::Copy => false,
            Method::Unknown if !is_held(&|_, _| true)? => false,
            // A copy would have failed.
            Method::Unknown if self.settings.mysql.is_strict && !is_held(&is_found)? => true,
            Method::Unknown => {
                let fault = "has labels that change their spelling, and the log does not tell whether its rows keep them; follow from a newer dump";
                return Err(unrepeatable(&new.name, fault));
            }
        };
        if keeps_numbers && is_held(&|_, label| label.contains(char::REPLACEMENT_CHARACTER))? {
            let fault = "has rows with a label that CONVERT TO garbles into invalid bytes; use MODIFY at the source";
            return Err(unrepeatable(&new.name, fault));
        }
        Ok(keeps_numbers)
    }
}
