//! The text of SHOW CREATE TABLE, and its parts.

use aurora_engine::ReferenceAction;
use aurora_sql_syntax::mysql::OWN_CODE;

use super::charset::Charset;
use super::collation::Collation;
use super::column::MySqlColumn;
use super::default::MySqlDefault;
use super::table::{
    KeyKind, KeySource, MySqlCheck, MySqlForeignKey, MySqlKey, MySqlKeyPart, MySqlTable,
};
use super::text::{RowText, mysql_name, mysql_string};
use super::types::MySqlType;
use crate::catalog::FullName;

/// The keywords of a foreign key's action.
pub fn action_words(action: ReferenceAction) -> &'static str {
    match action {
        ReferenceAction::Restrict => "RESTRICT",
        ReferenceAction::Cascade => "CASCADE",
        ReferenceAction::SetNull => "SET NULL",
        ReferenceAction::NoAction => "NO ACTION",
        ReferenceAction::SetDefault => "SET DEFAULT",
    }
}

fn comment_clause(keyword: &str, comment: &str) -> Option<String> {
    (!comment.is_empty()).then(|| format!("{keyword}{}", mysql_string(comment)))
}

fn joined(words: impl IntoIterator<Item = Option<String>>) -> String {
    Vec::from_iter(words.into_iter().flatten()).join(" ")
}

impl MySqlColumn {
    /// `CURRENT_TIMESTAMP` with the column's digits.
    pub fn now(&self) -> String {
        match self.ty.fraction_digits() {
            Some(digits @ 1..) => format!("CURRENT_TIMESTAMP({digits})"),
            _ => "CURRENT_TIMESTAMP".to_owned(),
        }
    }

    /// Its name, type and attributes, in a table with this default collation.
    pub fn definition(&self, table: Collation) -> String {
        let (ty, collation) = (&self.ty, self.collation);
        let is_own = ty.is_text() && (self.has_own_collation || collation != table);
        let shows_collation = is_own || ty.is_text() && !collation.is_default();
        let null = match self.nullable {
            true => matches!(ty, MySqlType::Timestamp(_)).then_some("NULL"),
            false => Some("NOT NULL"),
        };
        let default = match &self.default {
            _ if self.generated.is_some() => None,
            MySqlDefault::None => (self.nullable && !ty.is_lob()).then(|| "NULL".to_owned()),
            MySqlDefault::Value(value) => Some(self.literal(value)),
            MySqlDefault::Now => Some(self.now()),
            MySqlDefault::Expression(text) => Some(format!("({text})")),
        };
        joined([
            Some(format!("{} {}", mysql_name(&self.name), self.type_text())),
            is_own.then(|| format!("CHARACTER SET {}", collation.charset().name())),
            shows_collation.then(|| format!("COLLATE {}", collation.name())),
            self.generated.as_ref().map(|of| {
                format!(
                    "GENERATED ALWAYS AS ({}) {}",
                    self.generation_text,
                    of.keyword()
                )
            }),
            null.map(str::to_owned),
            default.map(|text| format!("DEFAULT {text}")),
            (self.sets_on_update).then(|| format!("ON UPDATE {}", self.now())),
            self.is_auto.then(|| "AUTO_INCREMENT".to_owned()),
            self.is_invisible
                .then(|| "/*!80023 INVISIBLE */".to_owned()),
            comment_clause("COMMENT ", &self.comment),
            (self.sql_type.as_ref())
                .map(|of| mysql_string(of).replace("*/", "*\\/"))
                .map(|of| format!("{OWN_CODE}DECLARED AS {of} */")),
        ])
    }
}

impl MySqlTable {
    /// The text of an expression on its rows.
    pub fn expression(&self, text: &RowText) -> String {
        text.with_names(|id| self.column_name(id))
    }

    /// A key as CREATE TABLE and ALTER TABLE ... ADD declare it.
    pub fn key_definition(&self, key: &MySqlKey) -> String {
        let part = |part: &MySqlKeyPart| {
            let text = match (&part.source, part.prefix) {
                (KeySource::Expression(text), _) => format!("({})", self.expression(text)),
                (KeySource::Column(id), None) => mysql_name(self.column_name(*id)),
                (KeySource::Column(id), Some(length)) => {
                    format!("{}({length})", mysql_name(self.column_name(*id)))
                }
            };
            text + if part.descending { " DESC" } else { "" }
        };
        let parts = Vec::from_iter(key.parts.iter().map(part)).join(",");
        let name = mysql_name(&key.name);
        joined([
            Some(match key.kind {
                KeyKind::Primary => format!("PRIMARY KEY ({parts})"),
                KeyKind::Unique => format!("UNIQUE KEY {name} ({parts})"),
                KeyKind::Plain if key.is_fulltext => format!("FULLTEXT KEY {name} ({parts})"),
                KeyKind::Plain => format!("KEY {name} ({parts})"),
            }),
            key.names_method.then(|| "USING BTREE".to_owned()),
            comment_clause("COMMENT ", &key.comment),
            key.is_invisible.then(|| "/*!80000 INVISIBLE */".to_owned()),
            key.has_ngrams
                .then(|| "/*!50100 WITH PARSER `ngram` */ ".to_owned()),
        ])
    }

    /// The same for a foreign key of a table in `database`.
    pub fn foreign_key_definition(&self, key: &MySqlForeignKey, database: &str) -> String {
        let own = key
            .columns
            .iter()
            .map(|id| mysql_name(self.column_name(*id)));
        let referred = key.parent_columns.iter().map(|name| mysql_name(name));
        let mut parent = mysql_name(&key.parent.name);
        if key.parent.database != database {
            parent = format!("{}.{parent}", mysql_name(&key.parent.database));
        }
        let action = |event: &str, action| {
            (action != ReferenceAction::NoAction)
                .then(|| format!("ON {event} {}", action_words(action)))
        };
        joined([
            Some(format!(
                "CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {parent} ({})",
                mysql_name(&key.name),
                Vec::from_iter(own).join(", "),
                Vec::from_iter(referred).join(", ")
            )),
            action("DELETE", key.on_delete),
            action("UPDATE", key.on_update),
        ])
    }

    /// The same for a check.
    pub fn check_definition(&self, check: &MySqlCheck) -> String {
        let (name, condition) = (mysql_name(&check.name), self.expression(&check.condition));
        joined([
            Some(format!("CONSTRAINT {name} CHECK ({condition})")),
            (!check.is_enforced).then(|| "/*!80016 NOT ENFORCED */".to_owned()),
        ])
    }

    /// The statement that creates it, without its database. `next_auto_value` is that of its auto-increment column.
    pub fn create_table(&self, name: &FullName, next_auto_value: Option<i64>) -> String {
        let (collation, charset) = (self.collation, self.collation.charset());
        let foreign_keys = self.foreign_keys.iter();
        let lines: Vec<String> = (self.columns.iter().map(|of| of.definition(collation)))
            .chain(self.keys.iter().map(|key| self.key_definition(key)))
            .chain(foreign_keys.map(|key| self.foreign_key_definition(key, &name.database)))
            .chain(self.checks.iter().map(|of| self.check_definition(of)))
            .collect();
        let is_numbered = self.columns.iter().any(|column| column.is_auto);
        let options = joined([
            Some("ENGINE=InnoDB".to_owned()),
            next_auto_value
                .filter(|next| is_numbered && *next > 1)
                .map(|next| format!("AUTO_INCREMENT={next}")),
            Some(format!("DEFAULT CHARSET={}", charset.name())),
            (!collation.is_default() || charset == Charset::Utf8mb4)
                .then(|| format!("COLLATE={}", collation.name())),
            self.row_format
                .as_ref()
                .map(|of| format!("ROW_FORMAT={of}")),
            comment_clause("COMMENT=", &self.comment),
        ]);
        let kind = if name.is_temporary() {
            "TEMPORARY TABLE"
        } else {
            "TABLE"
        };
        let (name, lines) = (mysql_name(&name.name), lines.join(",\n  "));
        format!("CREATE {kind} {name} (\n  {lines}\n) {options}")
    }
}
