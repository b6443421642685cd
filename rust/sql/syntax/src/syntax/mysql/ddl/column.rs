//! The definition of a column.

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

use super::tree::{Action, ColumnDefinition, DefaultClause, KeyDefinition, KeyPart, Place};
use super::words::Words;

/// Each type's usual name, and its others. A name comes before those that begin it.
#[rustfmt::skip]
const TYPES: [(&str, &[&str]); 33] = [
    ("tinyint", &["int1"]), ("smallint", &["int2"]), ("mediumint", &["int3", "middleint"]),
    ("int", &["integer", "int4"]), ("bigint", &["int8"]), ("serial", &[]), ("bool", &["boolean"]), ("bit", &[]),
    ("decimal", &["dec", "numeric", "fixed"]), ("float", &["float4"]),
    ("double", &["double precision", "real", "float8"]),
    ("nvarchar", &["national varchar", "national char varying", "national character varying", "nchar varchar", "nchar varying"]),
    ("nchar", &["national char", "national character"]),
    ("varchar", &["char varying", "character varying", "varcharacter"]), ("char", &["character"]),
    ("binary", &[]), ("varbinary", &[]), ("tinyblob", &[]), ("blob", &[]), ("mediumblob", &["long varbinary"]),
    ("longblob", &[]), ("tinytext", &[]), ("text", &[]), ("mediumtext", &["long varchar", "long"]), ("longtext", &[]),
    ("enum", &[]), ("set", &[]),
    ("date", &[]), ("time", &[]), ("datetime", &[]), ("timestamp", &[]), ("year", &[]), ("json", &[]),
];

#[rustfmt::skip]
const REFUSED_TYPES: [&str; 9] = [
    "geometry", "point", "linestring", "polygon", "multipoint", "multilinestring", "multipolygon",
    "geometrycollection", "geomcollection",
];

impl Words<'_> {
    /// Its keys and checks are added to `more`.
    pub(super) fn column(&mut self, more: &mut Vec<Action>) -> Result<ColumnDefinition> {
        let name = self.identifier()?;
        let mut column = self.column_type(name, more)?;
        while self.attribute(&mut column, more)? {}
        Ok(column)
    }

    /// The type of a variable, a parameter or a result.
    pub(crate) fn data_type(&mut self, name: String) -> Result<ColumnDefinition> {
        const ATTRIBUTES: [&str; 8] = [
            "unsigned",
            "signed",
            "zerofill",
            "binary",
            "character set",
            "char set",
            "charset",
            "collate",
        ];
        let mut column = self.column_type(name, &mut Vec::new())?;
        while ATTRIBUTES.iter().any(|words| self.is_next(words))
            && self.attribute(&mut column, &mut Vec::new())?
        {}
        Ok(column)
    }

    fn column_type(&mut self, name: String, more: &mut Vec<Action>) -> Result<ColumnDefinition> {
        let mut column = ColumnDefinition {
            name,
            ..ColumnDefinition::default()
        };
        self.refuse(&REFUSED_TYPES)?;
        let found = TYPES
            .iter()
            .find(|(name, others)| self.take_any(others).is_some() || self.take(name));
        column.type_name = found.ok_or_else(|| self.unexpected())?.0;
        match column.type_name {
            "enum" | "set" => column.labels = self.enclosed(Words::string)?,
            "serial" => {
                (column.type_name, column.unsigned) = ("bigint", true);
                column.is_auto = true;
                more.push(key_on(&column, false));
            }
            _ if self.is_at_paren() => column.arguments = self.enclosed(Words::number)?,
            _ => {}
        }
        Ok(column)
    }

    /// The same in ALTER TABLE, where it may say its place.
    pub(super) fn placed_column(&mut self, more: &mut Vec<Action>) -> Result<ColumnDefinition> {
        let mut column = self.column(more)?;
        column.place = match self.take_any(&["first", "after"]) {
            Some("first") => Some(Place::First),
            Some(_) => Some(Place::After(self.identifier()?)),
            None => None,
        };
        Ok(column)
    }

    fn attribute(&mut self, column: &mut ColumnDefinition, more: &mut Vec<Action>) -> Result<bool> {
        self.refuse(&["srid"])?;
        if self.take("generated always as") || self.take("as") {
            column.generation = Some(self.expression()?);
            // MariaDB also says PERSISTENT.
            column.is_stored =
                !self.take("virtual") && self.take_any(&["stored", "persistent"]).is_some();
            return Ok(true);
        }
        if self.encoding(&mut column.encoding)? {
            return Ok(true);
        }
        if self.is_next("constraint") || self.is_next("check") {
            let name = self.constraint_name()?;
            self.expect_word("check")?;
            more.push(self.check(name)?);
            return Ok(true);
        }
        if self.is_next("references") {
            // MySQL 8 reads this clause of a column, and makes no foreign key of it.
            return self.references(None, None, Vec::new()).map(|_| true);
        }
        #[rustfmt::skip]
        let phrases = [
            "unsigned", "signed", "binary", "not null", "null", "default", "on update", "auto_increment", "comment",
            "unique key", "unique", "primary key", "key", "visible", "invisible", "ascii", "zerofill", "declared as",
        ];
        match self.take_any(&phrases) {
            None => return Ok(false),
            Some("unsigned") => column.unsigned = true,
            Some("zerofill") => (column.unsigned, column.zero_fill) = (true, true),
            Some("binary") => column.is_binary = true,
            Some(word @ ("visible" | "invisible")) => column.is_invisible = word == "invisible",
            Some("ascii") => column.encoding.charset = Some("latin1".to_owned()),
            Some("not null") => column.nullable = Some(false),
            Some("null") => column.nullable = Some(true),
            Some("default") => column.default = Some(self.default_clause()?),
            Some("on update") => {
                column.on_update = Some(self.now()?.ok_or_else(|| self.unexpected())?);
            }
            Some("auto_increment") => column.is_auto = true,
            Some("declared as") => column.sql_type = Some(self.string()?),
            Some("comment") => column.comment = self.string()?,
            Some("unique key" | "unique") => more.push(key_on(column, false)),
            Some("primary key" | "key") => more.push(key_on(column, true)),
            Some(_) => {}
        }
        Ok(true)
    }

    /// The digits of CURRENT_TIMESTAMP, if that comes next.
    fn now(&mut self) -> Result<Option<u64>> {
        let names = ["current_timestamp", "now", "localtime", "localtimestamp"];
        let Some(name) = self.take_any(&names) else {
            return Ok(None);
        };
        if !self.take_token(&Token::LParen) {
            return self.require(name != "now").map(|()| Some(0));
        }
        let digits = self.number().unwrap_or(0);
        self.expect(&Token::RParen).map(|()| Some(digits))
    }

    pub(super) fn default_clause(&mut self) -> Result<DefaultClause> {
        if let Some(digits) = self.now()? {
            return Ok(DefaultClause::Now(digits));
        } else if self.take("null") {
            return Ok(DefaultClause::Null);
        } else if self.is_at_paren() {
            return self.expression().map(DefaultClause::Expression);
        }
        let is_value = |token: &Token| {
            matches!(
                token,
                Token::Number(..)
                    | Token::SingleQuotedString(_)
                    | Token::HexStringLiteral(_)
                    | Token::SingleQuotedByteStringLiteral(_)
            )
        };
        let count = match self.rest {
            _ if self.is_next("true") || self.is_next("false") => 1,
            [first, ..] if is_value(&first.token) => 1,
            // A sign, a character set or a type comes first.
            [first, second, ..]
                if is_value(&second.token)
                    && matches!(first.token, Token::Minus | Token::Plus | Token::Word(_)) =>
            {
                2
            }
            _ => return Err(self.unexpected()),
        };
        Ok(DefaultClause::Literal(self.text_of(count)))
    }
}

fn key_on(column: &ColumnDefinition, is_primary: bool) -> Action {
    let part = KeyPart {
        text: column.name.clone(),
        ..KeyPart::default()
    };
    Action::AddKey(KeyDefinition {
        is_primary,
        is_unique: true,
        parts: vec![part],
        ..KeyDefinition::default()
    })
}
