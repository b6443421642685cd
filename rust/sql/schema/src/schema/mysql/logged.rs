//! Gives a statement from a binary log the effect that it had at its source, or refuses it.
//!
//! The log has no rows for a schema change. So whatever the change computes must come out the same here.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_catalog::mysql::{Charset, Collation, MySqlType, now_expression};
use aurora_sql_catalog::{ColumnDefault, SqlColumn, SqlTable};
use aurora_sql_syntax::mysql::{self, unwrapped_default};
use aurora_sql_system::settings::LoggedSettings;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::columns::Column;
use super::design::Design;
use super::logged_labels::{keeps_label_bytes, label_bytes};
use super::logged_method::Method;
use super::logged_values::{
    allows_date, converts_alike, has_digits, has_plain_numbers, is_ascii, mariadb_converts_alike,
};
use crate::schema::Ddl;

const UNKNOWN_ZONE: &str =
    "depends on the time zone of the source's machine; set time_zone there to an offset or a name";

const OTHER_VALUES: &str =
    "has a new type to which MySQL converts its values differently; follow from a newer dump";

const UNKNOWN_BYTES: &str =
    "has a character set that the mode ANSI has left out of the log; follow from a newer dump";

/// Whether a column has taken its character set from a table whose own is only assumed.
fn has_assumed_bytes(design: &Design, column: &SqlColumn) -> bool {
    design.has_assumed_collation
        && column
            .mysql
            .as_ref()
            .is_some_and(|of| of.ty.is_text() && !of.has_own_collation)
}

/// `fault` completes a sentence about the column.
pub(super) fn unrepeatable(column: &str, fault: &str) -> Error {
    let message = format!("the replica could differ from its source: column '{column}' {fault}");
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

fn is_instant(ty: &MySqlType) -> bool {
    matches!(ty, MySqlType::Timestamp(_))
}

fn may_read_unlogged_setting(expression: &str) -> bool {
    let mut between_strings = expression
        .split('\'')
        .step_by(2)
        .map(str::to_ascii_lowercase);
    between_strings.any(|part| {
        ["/", "week(", "aes_encrypt(", "aes_decrypt(", "compress("]
            .iter()
            .any(|of| part.contains(of))
    })
}

/// Whether the conversion between two types depends on the time zone.
fn needs_zone(from: &MySqlType, to: &MySqlType) -> bool {
    is_instant(from) != is_instant(to)
        || matches!(from, MySqlType::Time(_))
            && matches!(
                to,
                MySqlType::Date | MySqlType::DateTime(_) | MySqlType::Year
            )
}

/// Why the existing rows may have got other values in a new column at the source.
fn filling_fault(new: &Column, logged: &LoggedSettings) -> Option<&'static str> {
    let ColumnDefault::Expression(text) = &new.sql.default else {
        return None;
    };
    let is_now = (0..=6).any(|digits| *text == now_expression(digits));
    match text.as_str() {
        "gen_random_uuid()" | "random()" => Some("gets random values"),
        _ if unwrapped_default(text).is_some() => {
            Some("gets computed values, which the log lacks; follow from a newer dump")
        }
        _ if logged.has_unknown_zone && !(is_now && is_instant(&new.ty)) => Some(UNKNOWN_ZONE),
        _ => None,
    }
}

impl Ddl<'_> {
    pub(super) fn logged(&self) -> Option<&LoggedSettings> {
        self.settings.mysql.logged.as_deref()
    }

    /// The collation of a character set that is named without one.
    pub(super) fn default_collation(&self, charset: Charset) -> Collation {
        match self.logged() {
            Some(logged) if charset == Charset::Utf8mb4 => logged.utf8mb4_collation,
            _ => charset.default_collation(),
        }
    }

    /// Refuses a constant default whose text may have stood for another value at the source.
    pub(super) fn check_logged_default(
        &self,
        column: &Column,
        text: &str,
        is_expression: bool,
    ) -> Result<()> {
        let Some(logged) = self.logged() else {
            return Ok(());
        };

        let fault = if logged.has_unknown_zone && (is_expression || is_instant(&column.ty)) {
            UNKNOWN_ZONE
        } else if logged.has_other_time_names && is_expression {
            "has a default that may depend on lc_time_names; set that to en_US at the source"
        } else if is_expression && may_read_unlogged_setting(text) {
            "has a default that may depend on default_week_format, div_precision_increment, block_encryption_mode or the compressor, which the log lacks; use a literal at the source"
        } else {
            return Ok(());
        };
        Err(unrepeatable(column.name(), fault))
    }

    /// Refuses a generated column that the source has computed in another zone than UTC. It logs only a zone that it has used.
    pub(super) fn check_logged_zone(&self, column: &str) -> Result<()> {
        match self
            .logged()
            .is_some_and(|of| of.has_unknown_zone || of.has_other_zone)
        {
            true => Err(unrepeatable(
                column,
                "is computed in UTC here; set time_zone to '+00:00' at the source",
            )),
            false => Ok(()),
        }
    }

    /// Without `explicit_defaults_for_timestamp`, the first `TIMESTAMP` column may get the time of each change.
    pub(super) fn add_implicit_default(&self, design: &mut Design) {
        if self.logged().is_some_and(|of| of.has_implicit_timestamps)
            && let Some(first) = design.columns.iter_mut().find(|of| is_instant(&of.ty))
            && matches!(first.sql.default, ColumnDefault::None)
            && !(first.sql.nullable || first.sql.sets_on_update())
        {
            let digits = first.ty.fraction_digits().unwrap_or(0);
            first.sql.default = ColumnDefault::Expression(now_expression(digits));
            first.declare(|of| of.sets_on_update = true);
        }
    }

    /// Makes a design what the source has made of the same statement, or refuses it.
    pub(super) fn follow_source(&self, design: &mut Design) {
        let Some(logged) = self.logged() else {
            return;
        };
        // Only InnoDB has foreign keys. The source has ignored those of another table, so they must not cascade here.
        if design.engine.is_some() {
            design.foreign_keys.clear();
        }
        design.has_assumed_collation |= logged.omits_table_options;
    }

    /// Corrects the collation that a new table was assumed to have, when the log tells it together with the first row.
    pub(super) fn learn_collation(&self, table: &str, id: u16) -> Result<()> {
        let table = self.lock(table)?;
        let mut design = self.design_of(table.table())?;
        let Some(collation) = Collation::with_id(id).filter(|_| design.has_assumed_collation)
        else {
            return Ok(());
        };
        if !self.all_values(&table, 0, &|_| false)? {
            return Ok(());
        }
        (design.collation, design.has_assumed_collation) = (collation, false);
        for column in &mut design.columns {
            column.declare(|of| {
                if of.ty.is_text() && !of.has_own_collation {
                    of.collation = collation;
                }
            });
        }
        self.change_to(design)
    }

    /// Refuses `CONVERT TO` if it is unknown how the source has garbled a label.
    pub(super) fn check_logged_labels(&self, design: &Design) -> Result<()> {
        let is_unknown = |of: &&Column| {
            has_assumed_bytes(design, &of.sql) && !label_bytes(&of.sql).concat().is_ascii()
        };
        if let Some(column) = self.logged().and(design.columns.iter().find(is_unknown)) {
            return Err(unrepeatable(column.name(), UNKNOWN_BYTES));
        }
        let is_latin1 = |of: Collation| of.charset() == Charset::Latin1;
        let is_garbled = |of: &&Column| {
            (is_latin1(of.sql.collation()) != is_latin1(design.collation)
                || design.collation.charset() == Charset::Ascii)
                && !label_bytes(&of.sql).concat().is_ascii()
        };
        match self
            .logged()
            .filter(|of| of.is_mariadb)
            .and(design.columns.iter().find(is_garbled))
        {
            Some(column) => Err(unrepeatable(
                column.name(),
                "has labels that CONVERT TO may garble; use MODIFY at the source",
            )),
            None => Ok(()),
        }
    }

    /// An expression whose literals name the character set of the source's connection, where that gives them other bytes.
    pub(super) fn with_logged_literals(&self, text: &str) -> Result<String> {
        let (charset, mut text) = (self.path().collation.charset(), text.to_owned());
        if self.logged().is_none() || !matches!(charset, Charset::Latin1 | Charset::Binary) {
            return Ok(text);
        }
        let tokens = mysql::tokens(&text)?;
        for (at, token) in tokens.iter().enumerate().rev() {
            let Token::SingleQuotedString(literal) = &token.token else {
                continue;
            };
            if literal.is_ascii() {
                continue;
            }
            let is_introduced = matches!(tokens[..at].last().map(|of| &of.token), Some(Token::Word(word)) if word.value.starts_with('_'));
            let introducer = if is_introduced {
                String::new()
            } else {
                format!(" _{}", charset.name())
            };
            let digits = String::from_iter(
                charset
                    .encode(literal)
                    .iter()
                    .map(|byte| format!("{byte:02X}")),
            );
            let [start, end] = [token.span.start, token.span.end].map(|of| of.column as usize - 1);
            text.replace_range(start..end, &format!("{introducer} 0x{digits} "));
        }
        Ok(text)
    }

    /// Refuses a generated column that may have other bytes at the source.
    pub(super) fn check_logged_generation(&self, column: &Column, generation: &str) -> Result<()> {
        if self.logged().is_none() {
            return Ok(());
        }
        let charsets = (
            self.path().collation.charset(),
            column.sql.collation().charset(),
        );
        // The log lacks `block_encryption_mode`, and compressors differ.
        let is_unrepeatable = |pair: &[TokenWithSpan]| match (&pair[0].token, &pair[1].token) {
            (Token::Word(word), Token::LParen) => {
                matches!(
                    &*word.value.to_ascii_lowercase(),
                    "aes_encrypt" | "aes_decrypt" | "compress"
                )
            }
            _ => false,
        };
        let fault = if charsets == (Charset::Binary, Charset::Ascii) && !generation.is_ascii() {
            "has an expression that is not in its character set; use utf8mb4 at the source"
        } else if mysql::tokens(generation)?.windows(2).any(is_unrepeatable) {
            "encrypts or compresses, which may give other bytes here; make it a plain column at the source"
        } else {
            return Ok(());
        };
        Err(unrepeatable(column.name(), fault))
    }

    /// Refuses a new type for the column at a position, if the source may have converted one of its values differently.
    fn check_logged_conversion(
        &self,
        old: &SqlTable,
        at: usize,
        new: &SqlColumn,
        logged: &LoggedSettings,
    ) -> Result<()> {
        let (from, to) = (old.columns[at].mysql_type(), new.mysql_type());
        let is_alike = |value: &Datum| {
            let mode = self.path().sql_mode;
            converts_alike(value, &from, &to, mode)
                && (!logged.is_mariadb || mariadb_converts_alike(value, &from, &to, mode))
        };
        let is_raw = matches!(
            (
                old.columns[at].collation().charset(),
                new.collation().charset()
            ),
            (Charset::Latin1, Charset::Binary) | (Charset::Binary, Charset::Latin1)
        );
        let has_raw_labels = is_raw
            && (from.is_text() || from.length().is_some())
            && matches!(to, MySqlType::Enum(_) | MySqlType::Set(_))
            && !keeps_label_bytes(&old.columns[at], new);
        let fixed = new
            .digits()
            .fixed
            .filter(|own| from == to && old.columns[at].digits().fixed != Some(*own));
        let fault = if has_raw_labels && !self.all_values(old, at, &is_ascii)? {
            OTHER_VALUES
        } else if let Some(fixed) = fixed
            && !self.all_values(old, at, &|value| has_digits(value, fixed))?
        {
            // MySQL does not round them if it changes the table in place.
            OTHER_VALUES
        } else if from == to || from.is_text() && to.is_text() {
            return Ok(());
        } else if logged.has_unknown_zone
            && needs_zone(&from, &to)
            && !self.all_values(old, at, &Datum::is_null)?
        {
            UNKNOWN_ZONE
        } else if (from == MySqlType::Json || to == MySqlType::Json)
            && !self.all_texts(old, at, &has_plain_numbers)?
        {
            "has a JSON number that MySQL converts to other digits; follow from a newer dump"
        } else if !self.all_values(old, at, &is_alike)? {
            OTHER_VALUES
        } else {
            return Ok(());
        };
        Err(unrepeatable(&new.name, fault))
    }

    /// Refuses a change after which a table's rows may differ from those at the source.
    pub(super) fn check_logged_change(&self, design: &Design, old: &SqlTable) -> Result<()> {
        let Some(logged) = self.logged() else {
            return Ok(());
        };
        let stored = old.table().schema.columns();
        for (at, column) in old.columns.iter().enumerate() {
            if design.source_method == Method::Unknown
                && self.copy_tests_dates(column)
                && !self.all_values(old, at, &|value| allows_date(self.path().sql_mode, value))?
            {
                return Err(unrepeatable(
                    &column.name,
                    "has a date that the statement's sql_mode does not allow; follow from a newer dump",
                ));
            }
        }
        let is_read_anew = |id: u16| {
            design.columns.iter().any(|new| {
                let at = stored.iter().position(|of| of.id == new.id);
                new.sql
                    .mysql_generated()
                    .is_some_and(|of| of.text.columns().any(|read| read == id))
                    && at.is_none_or(|at| old.columns[at].generation != new.sql.generation)
            })
        };
        for (at, column) in old.columns.iter().enumerate() {
            let gets_bytes = design
                .column(stored[at].id)
                .is_some_and(|new| new.sql.collation() == Collation::BINARY);
            if has_assumed_bytes(design, column)
                && (gets_bytes || is_read_anew(stored[at].id))
                && !self.all_values(old, at, &is_ascii)?
            {
                return Err(unrepeatable(&column.name, UNKNOWN_BYTES));
            }
        }
        let mut fault = None;
        for column in &design.columns {
            match stored.iter().position(|of| of.id == column.id) {
                Some(at) => self.check_logged_conversion(old, at, &column.sql, logged)?,
                None => {
                    fault = fault
                        .or(filling_fault(column, logged)
                            .map(|why| unrepeatable(column.name(), why)))
                }
            }
        }
        let Some(fault) = fault else {
            return Ok(());
        };
        let mut rows = aurora_engine::RowScan::new(old.table().clone());
        let (mut has_rows, mut has_more) = (false, true);
        while has_more && !has_rows {
            has_more = self.step(|engine, txn| {
                rows.step(engine, txn, |_| {
                    has_rows = true;
                    Ok(())
                })
            })?;
        }
        if has_rows { Err(fault) } else { Ok(()) }
    }
}
