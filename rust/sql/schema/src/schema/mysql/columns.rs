//! The columns of a design: their definitions, defaults and storage.

use std::sync::Arc;

use aurora_datum::mysql_dates::{ZERO_DATE, ZERO_DATETIME};
use aurora_datum::{Context, Datum, Error, Modifier, Result, SqlMode, SqlState, Type};
use aurora_page::{DataType, Value};
use aurora_scan::collation::Order;
use aurora_sql_binder::{bind_default, bind_new_default};
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::mysql::{CARRIED_ENUM, Collation, MySqlType, mysql_string, now_expression};
use aurora_sql_catalog::{ColumnDefault, FullName, SqlColumn, declared_type};
use aurora_sql_syntax::mysql::ddl::{ColumnDefinition, DefaultClause, shown_expression};
use aurora_sql_syntax::{mysql, refuse};
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::types::{digits_of, limit, type_of};
use super::{error, fault, is_same_name};
use crate::schema::Ddl;
use crate::schema::alter_column::holds_as_stored;

const LABELS_MAX: usize = 1000;

#[derive(Clone)]
pub(super) struct Column {
    pub id: u16,
    pub sql: SqlColumn,
    /// As SHOW CREATE TABLE has it.
    pub ty: MySqlType,
    pub comment: String,
    /// Its name before the statement, if it had one.
    pub old_name: Option<String>,
    /// Whether its definition says NULL.
    pub says_null: bool,
}

impl Column {
    /// A nullable column without a default.
    pub fn new(name: &str, ty: MySqlType, collation: Collation) -> Result<Column> {
        let (sql_type, modifier) = ty.sql_type();
        let mut sql = SqlColumn::new(name.to_owned(), sql_type, modifier)?;
        if ty.is_byte() {
            sql.stored = DataType::Int8;
        }
        sql.mysql = Some(Arc::new(Declared::new(&ty, collation)));
        Ok(Column {
            id: 0,
            sql,
            ty,
            comment: String::new(),
            old_name: None,
            says_null: false,
        })
    }

    /// Makes it the column of another interface that a dump has described: see [`SqlColumn::carried_type`].
    fn restore_type(
        &mut self,
        (sql_type, found): (&str, Option<(Type, Modifier)>),
        def: &ColumnDefinition,
    ) -> Result<()> {
        let sql =
            found.and_then(|(ty, modifier)| SqlColumn::new(def.name.clone(), ty, modifier).ok());
        let is_plain = !def.is_auto
            && !def.is_invisible
            && def.on_update.is_none()
            && def.generation.is_none();
        let fits = |sql: &SqlColumn| {
            // A key gives a string another length.
            let is_nearest = match (sql.mysql_type(), &self.ty) {
                (MySqlType::Text(_), MySqlType::Varchar(_))
                | (MySqlType::Varchar(_), MySqlType::Varchar(_) | MySqlType::Text(_))
                | (MySqlType::Blob(_), MySqlType::Varbinary(_)) => true,
                (nearest, written) => nearest == *written,
            };
            is_plain && is_nearest && sql.carried_type(&self.ty).is_some()
        };
        self.sql = sql.filter(fits).ok_or_else(|| {
            let message = format!(
                "column '{}' cannot be declared as {sql_type}; remove its clause DECLARED AS",
                def.name
            );
            error(1063, message)
        })?;
        Ok(())
    }

    pub fn name(&self) -> &str {
        &self.sql.name
    }

    pub fn declare(&mut self, change: impl FnOnce(&mut Declared)) {
        if let Some(declared) = &mut self.sql.mysql {
            change(Arc::make_mut(declared));
        }
    }

    /// What its annotation is to hold.
    pub fn declared(&self) -> Option<Declared> {
        Some(Declared {
            is_limited: limit(&self.sql, self.id).is_some(),
            ..Declared::clone(self.sql.mysql.as_ref()?)
        })
    }

    pub fn is_auto(&self) -> bool {
        matches!(self.sql.default, ColumnDefault::Auto { .. })
    }

    /// The order of the collation keys that an index has in place of its values. The label of an enum has one spelling.
    pub fn order(&self) -> Option<Order> {
        self.sql
            .collation()
            .order()
            .filter(|_| !matches!(self.ty, MySqlType::Enum(_)))
    }

    /// Whether it has too many digits to be stored as a number. An index has sort keys in place of its values.
    pub fn is_wide_decimal(&self) -> bool {
        self.sql.ty == Type::Numeric && !self.sql.is_searchable()
    }

    /// Stores a `bigint unsigned` as `bigint`, as auto-increment needs.
    pub fn narrow(&mut self) {
        if self.ty.is_big_unsigned() {
            (self.sql.ty, self.sql.modifier) = (Type::Int8, Modifier::None);
            self.sql.stored = DataType::Int64;
        }
    }

    /// Whether the stored values of `old` are also its own.
    pub fn keeps_values_of(&self, old: &SqlColumn) -> bool {
        let (from, to) = (old.mysql_type(), self.sql.mysql_type());
        let is_wider = match (&from, &to, from.int_range().zip(to.int_range())) {
            _ if self
                .sql
                .digits()
                .fixed
                .is_some_and(|own| old.digits().fixed != Some(own)) =>
            {
                false
            }
            _ if from == to => true,
            (MySqlType::Set(old), MySqlType::Set(new), _) => new.starts_with(old),
            (MySqlType::Enum(old), MySqlType::Enum(new), _) => {
                old.iter().all(|of| new.contains(of))
            }
            (MySqlType::Year, ..) | (_, MySqlType::Year | MySqlType::Binary(_), _) => false,
            (.., Some((old, new))) => new.0 <= old.0 && old.1 <= new.1,
            _ => from.length().is_some() && from.length() <= to.length(),
        };
        let charset = self.sql.collation().charset();
        let has_all_characters = old.collation().charset() <= charset
            || matches!(&from, MySqlType::Enum(labels) if labels.concat().chars().all(|char| charset.has(char)));
        is_wider
            && has_all_characters
            && old.stored == self.sql.stored
            && holds_as_stored(old, &self.sql)
    }

    /// What the existing rows get in a new column that has no default.
    pub fn implicit_value(&self, allows_zero_dates: bool) -> Result<Value> {
        self.sql.to_value(&match &self.ty {
            _ if self.sql.nullable || self.is_auto() => Datum::Null,
            MySqlType::Date | MySqlType::DateTime(_) if !allows_zero_dates => Datum::Null,
            MySqlType::Date => Datum::Date(ZERO_DATE),
            MySqlType::DateTime(_) => Datum::Timestamp(ZERO_DATETIME),
            MySqlType::Timestamp(_) => Datum::TimestampTz(ZERO_DATETIME),
            MySqlType::Float { .. } | MySqlType::Double { .. } => Datum::Float8(0.0),
            MySqlType::Enum(labels) => Datum::text(labels.first().map_or("", String::as_str)),
            MySqlType::Binary(length) => Datum::Bytes(vec![0; *length as usize].into()),
            MySqlType::Varbinary(_) | MySqlType::Blob(_) => Datum::Bytes([].into()),
            MySqlType::Time(_) => Datum::Time(0),
            MySqlType::Json => Datum::text("null"),
            ty if ty.is_text() => Datum::text(""),
            _ => Datum::Int(0),
        })
    }

    fn has_digits_of_now(&self, digits: u64) -> bool {
        matches!(self.ty, MySqlType::DateTime(own) | MySqlType::Timestamp(own) if u64::from(own) == digits)
    }

    fn invalid_default(&self) -> Error {
        error(1067, format!("Invalid default value for '{}'", self.name()))
    }
}

/// Whether a default is a date with a zero month or day. Without strict mode, a column that refuses it takes the zero date.
fn has_zero_field(column: &Column, default: &ast::Expr) -> bool {
    let ast::Expr::Value(ast::ValueWithSpan {
        value: ast::Value::SingleQuotedString(text),
        ..
    }) = default
    else {
        return false;
    };
    let fields = Vec::from_iter(text.split(['-', ' ']).take(3).map(str::parse::<u16>));
    matches!(
        column.ty,
        MySqlType::Date | MySqlType::DateTime(_) | MySqlType::Timestamp(_)
    ) && matches!(
        fields[..],
        [Ok(_), Ok(0), Ok(..=31)] | [Ok(_), Ok(..=12), Ok(0)]
    )
}

/// The same default in PostgreSQL's dialect, for an expression that is not a constant.
fn stored_default(shown: &str) -> Option<String> {
    let (name, arguments) = shown.split_once('(').unwrap_or((shown, ")"));
    let digits = match arguments.trim().strip_suffix(')')? {
        "" => 0,
        digits => digits.parse().ok()?,
    };
    Some(match (name.trim().trim_start_matches('('), digits) {
        ("now" | "current_timestamp" | "localtime" | "localtimestamp", ..=6) => {
            now_expression(digits)
        }
        ("utc_timestamp", ..=6) => format!("({}) AT TIME ZONE 'UTC'", now_expression(digits)),
        ("curdate" | "current_date", 0) => "current_date".to_owned(),
        ("rand", 0) if arguments == ")" => "random()".to_owned(),
        _ => return None,
    })
}

impl Ddl<'_> {
    /// The type that `DECLARED AS` names. An enum belongs to the current database, so only a table there can have it.
    fn restored_type(
        &self,
        (text, written): (&str, &MySqlType),
        table: Option<&FullName>,
    ) -> Result<Option<(Type, Modifier)>> {
        let is_here = table.is_some_and(|of| of.database == self.path().database);
        Ok(match (text.strip_prefix(CARRIED_ENUM), written) {
            (Some(name), MySqlType::Enum(labels)) if is_here => {
                Some((self.restored_enum(name, labels)?, Modifier::None))
            }
            // The other forms of a declaration describe the types of a user.
            _ if text.starts_with(char::is_alphabetic) => declared_type(text),
            _ => None,
        })
    }

    /// The column that a definition describes, in a table with this name and collation. It has no id yet.
    pub(super) fn mysql_column(
        &self,
        def: &ColumnDefinition,
        table_name: Option<&FullName>,
        table: Collation,
    ) -> Result<Column> {
        let (ty, own) = type_of(self, def, table)?;
        let (name, collation) = (&def.name, own.unwrap_or(table));
        if let MySqlType::Enum(labels) | MySqlType::Set(labels) = &ty {
            refuse(&[(
                labels.len() > LABELS_MAX,
                "an ENUM of more than 1,000 labels",
            )])?;
            let is_same =
                |a: &str, b: &str| a == b || collation.ignores_case() && is_same_name(a, b);
            let mut all = labels.iter().enumerate();
            if let Some((_, label)) =
                all.find(|(at, a)| labels[..*at].iter().any(|b| is_same(a, b)))
            {
                return fault(
                    1291,
                    format!(
                        "Column '{name}' has duplicated value '{label}' in {}",
                        ty.name().to_ascii_uppercase()
                    ),
                );
            }
        }
        let mut column = Column::new(name, ty, collation)?;
        if let Some(sql_type) = &def.sql_type {
            let found = self.restored_type((sql_type, &column.ty), table_name)?;
            column.restore_type((sql_type, found), def)?;
        }
        self.follow_labels(&mut column)?;
        self.check_logged_generation(&column, def.generation.as_deref().unwrap_or_default())?;
        column.declare(|of| of.digits = digits_of(def, &of.ty));
        // A dump is restored without strict mode. These types lose no speed, so its rows need not wait for the extension.
        if !self.settings.mysql.is_strict
            && def.sql_type.is_none()
            && matches!(column.ty, MySqlType::Time(_) | MySqlType::Enum(_))
        {
            column.extend();
        }
        let is_implicit = matches!(column.ty, MySqlType::Timestamp(_))
            && self.logged().is_some_and(|of| of.has_implicit_timestamps);
        column.sql.nullable = def.nullable.unwrap_or(!is_implicit) && !def.is_auto;
        (column.comment, column.says_null) = (def.comment.clone(), def.nullable == Some(true));
        if def
            .on_update
            .is_some_and(|digits| !column.has_digits_of_now(digits))
        {
            return fault(
                1294,
                format!("Invalid ON UPDATE clause for '{name}' column"),
            );
        }
        column.declare(|of| {
            (of.has_own_collation, of.sets_on_update) = (own.is_some(), def.on_update.is_some());
        });
        column.declare(|of| of.is_invisible = def.is_invisible);
        if def.generation.is_some()
            && (def.is_auto || def.default.is_some() || def.on_update.is_some())
        {
            return fault(
                1221,
                format!(
                    "generated column '{name}' cannot have DEFAULT, ON UPDATE or AUTO_INCREMENT"
                ),
            );
        }
        if def.is_auto {
            match column.ty {
                MySqlType::Bool | MySqlType::Int { .. } => column.narrow(),
                _ => {
                    return fault(
                        1063,
                        format!("Incorrect column specifier for column '{name}'"),
                    );
                }
            }
            column.sql.default = ColumnDefault::Auto { always: false };
        }
        self.set_mysql_default(&mut column, def.default.as_ref())?;
        // A dump has the nearest defaults too.
        let original = match (&def.default, column.sql.ty) {
            _ if def.sql_type.is_none() => None,
            (Some(DefaultClause::Now(_)), _) => Some("now()"),
            (Some(DefaultClause::Expression(text)), Type::Uuid) if text == "uuid()" => {
                Some("gen_random_uuid()")
            }
            _ => None,
        };
        if let Some(text) = original {
            column.sql.default = ColumnDefault::Expression(text.to_owned());
        }
        Ok(column)
    }

    pub(super) fn set_mysql_default(
        &self,
        column: &mut Column,
        clause: Option<&DefaultClause>,
    ) -> Result<()> {
        if column.sql.generation.is_some() {
            return fault(1221, "Incorrect usage of DEFAULT and generated column");
        }
        let mut shown = None;
        column.sql.default = match clause {
            None | Some(DefaultClause::Null) if column.is_auto() => return Ok(()),
            _ if column.is_auto() => return Err(column.invalid_default()),
            Some(DefaultClause::Null) if !column.sql.nullable => {
                return Err(column.invalid_default());
            }
            None | Some(DefaultClause::Null) => ColumnDefault::None,
            Some(DefaultClause::Now(digits)) if column.has_digits_of_now(*digits) => {
                ColumnDefault::Expression(now_expression(*digits as u8))
            }
            Some(DefaultClause::Now(_)) => return Err(column.invalid_default()),
            Some(DefaultClause::Literal(text))
                if column.ty.is_lob() || column.ty == MySqlType::Json =>
            {
                let name = column.name();
                let message = format!(
                    "BLOB, TEXT or JSON column '{name}' can't have a default value; put it in parentheses"
                );
                if self.settings.mysql.is_strict || !matches!(text.as_str(), "''" | "\"\"") {
                    return fault(1101, message);
                }
                self.settings.warn(1101, message);
                ColumnDefault::None
            }
            Some(DefaultClause::Literal(text)) => self.written_default(column, text, false)?,
            Some(DefaultClause::Expression(text)) => {
                let text = &mysql::with_concat_calls(text, mysql::parse_expr)?;
                match stored_default(shown.insert(shown_expression(text, &|_| None, mysql_string)?))
                {
                    Some(stored) => {
                        bind_default(
                            &stored,
                            &aurora_sql_syntax::parse_expr(&stored)?,
                            &column.sql,
                        )
                        .map_err(|_| column.invalid_default())?;
                        ColumnDefault::Expression(stored)
                    }
                    None => self.written_default(column, text, true)?,
                }
            }
        };
        if matches!(&column.sql.default, ColumnDefault::Value(value) if column.sql.needs_extension(value))
        {
            column.extend();
        }
        let expression = shown.map(|shown| (shown, column.sql.default_text()));
        column.declare(|of| of.expression = expression);
        Ok(())
    }

    /// Computes a default, which no mode lets be invalid. Only strict mode rejects the zero date.
    fn strictly(&self, compute: impl FnOnce(&Ddl<'_>) -> Result<Datum>) -> Result<Datum> {
        let (mut settings, mut context) =
            (Settings::clone(self.settings), Context::clone(self.context));
        if !std::mem::replace(&mut settings.mysql.is_strict, true) {
            context.sql_mode.0 &= !SqlMode::NO_ZERO_DATE.0;
        }
        compute(&Ddl {
            settings: &Arc::new(settings),
            context: &context,
            ..*self
        })
    }

    fn written_default(
        &self,
        column: &Column,
        text: &str,
        is_expression: bool,
    ) -> Result<ColumnDefault> {
        let tree = mysql::parse_expr(text).map_err(Error::without_position)?;
        let value = || {
            let (bound, slots) =
                self.binding(|names| bind_new_default((text, Some(names)), &tree, &column.sql))?;
            refuse(&[(bound.has_subquery(), "a subquery in a default")])?;
            if is_expression && !bound.is_fixed() {
                let stored = mysql::wrapped_default(text);
                // Every interface must be able to compute it, so it is tried without a session.
                bind_default(&stored, &tree, &column.sql)?;
                self.allow_format_14()?;
                return Ok(ColumnDefault::Expression(stored));
            }
            self.check_logged_default(column, text, is_expression)?;
            let compute = |ddl: &Ddl<'_>| ddl.evaluating(slots, |evaluate| evaluate(&bound, &[]));
            let value = match self.strictly(compute) {
                Err(_) if !self.settings.mysql.is_strict && has_zero_field(column, &tree) => {
                    compute(self)?
                }
                value => value?,
            };
            if column.sql.mysql.is_none() || !column.sql.needs_extension(&value) {
                column.sql.to_value(&value)?;
            }
            Ok::<_, Error>(match value {
                Datum::Null => ColumnDefault::None,
                value => ColumnDefault::Value(value),
            })
        };
        match value() {
            Ok(default) => Ok(default),
            Err(cause) if cause.state() == SqlState::FEATURE_NOT_SUPPORTED => {
                Err(cause.without_position())
            }
            Err(_) => Err(column.invalid_default()),
        }
    }
}
