//! Statements on databases, schemas, sequences and enums, and those that drop, move or comment on any object.
//!
//! `sqlparser` lacks many of their forms.

use aurora_datum::{Error, Result, SqlState, Type};
use sqlparser::ast::Ident;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::names::is_reserved;
use super::object_tree::{
    Creation, KINDS, ObjectAction, ObjectKind, ObjectStatement, Part, Path, SequenceOptions,
};
use super::reader::Reader;
use super::schema_elements::schema_elements;
use super::tables::Persistence;
use super::tokens::{begins_with, of_statement};
use crate::error::{fail, syntax_error};

/// Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<ObjectStatement>> {
    let mut reader = Reader::new(text, tokens);
    let statement = if let Some(statement) = reader.routine_statement()? {
        Some(ObjectStatement::Routine(statement))
    } else if let Some(statement) = reader.policy_statement()? {
        Some(ObjectStatement::Policy(statement))
    } else if let Some(statement) = reader.publication_statement()? {
        Some(ObjectStatement::Publication(statement))
    } else if let Some(statement) = reader.role_statement()? {
        Some(ObjectStatement::Role(statement))
    } else if let Some(statement) = reader.subscription_statement()? {
        Some(ObjectStatement::Subscription(statement))
    } else if reader.take("create extension") {
        Some(reader.create_extension()?)
    } else if reader.take("create") {
        reader.create()?
    } else if reader.take("alter") {
        reader.alter()?
    } else if reader.take("drop") {
        reader.drop()?
    } else if reader.take("comment on") {
        Some(reader.comment()?)
    } else {
        reader.maintenance()?.map(ObjectStatement::Maintenance)
    };
    match statement {
        Some(_) if !reader.rest.is_empty() => Err(reader.unexpected()),
        statement => Ok(statement),
    }
}

/// Parses the options of a sequence.
pub fn parse_sequence_options(text: &str) -> Result<SequenceOptions> {
    Reader::new(text, &of_statement(text)?).sequence_options()
}

impl Reader<'_> {
    fn kind(&mut self) -> Option<ObjectKind> {
        self.take_choice(KINDS)
    }

    fn create(&mut self) -> Result<Option<ObjectStatement>> {
        use ObjectKind::{Collation, Database, Schema, Sequence, Type};
        let persistence = self.persistence();
        if persistence != Persistence::Permanent && !begins_with(self.rest, "sequence") {
            return Ok(None);
        }
        let Some(
            kind @ (Collation
            | Database
            | Schema
            | Sequence
            | Type
            | ObjectKind::Domain
            | ObjectKind::SearchConfiguration
            | ObjectKind::SearchDictionary),
        ) = self.kind()
        else {
            return Ok(None);
        };
        let is_optional =
            matches!(kind, Collation | Schema | Sequence) && self.take("if not exists");
        let name = match kind == Schema && begins_with(self.rest, "authorization") {
            // The schema is named after its owner.
            true => Vec::new(),
            false => self.name_of(kind)?,
        };
        let what = match kind {
            _ if kind.is_of_text_search() => Creation::Search(kind, self.search_options()?),
            Collation => Creation::Collation(self.collation_source()?),
            Sequence => Creation::Sequence(SequenceOptions {
                persistence: Some(persistence),
                ..self.sequence_options()?
            }),
            Type if self.take("as enum") => Creation::Enum(self.bracketed_or_empty(Self::string)?),
            Type if self.take("as range") => Creation::Range(Box::new(self.range_options()?)),
            Type if self.take("as") => Creation::Composite(self.fields()?),
            Type => return Err(Error::unsupported("a new base type")),
            ObjectKind::Domain => Creation::Domain(Box::new(self.domain()?)),
            Database => Creation::Database(self.database_options()?),
            _ => {
                let owner = self.read_after("authorization", Self::role_name)?;
                let mut elements = Vec::new();
                if self.take("create") || self.take("grant") {
                    super::refuse(&[(is_optional, "CREATE SCHEMA IF NOT EXISTS with contents")])?;
                    (elements, self.rest) = (schema_elements(self.text)?, &[]);
                }
                Creation::Schema(owner, elements)
            }
        };
        Ok(Some(ObjectStatement::Create {
            name,
            is_optional,
            what,
        }))
    }

    fn alter(&mut self) -> Result<Option<ObjectStatement>> {
        use ObjectKind::{Index, MaterializedView, Sequence, Table, Type, View};
        let Some(kind) = self.kind() else {
            return Ok(None);
        };
        let is_optional = matches!(kind, Table | View | MaterializedView | Sequence | Index)
            && self.take("if exists");
        // These actions never reach partitions.
        if kind == Table {
            self.take("only");
        }
        let name = self.name_of(kind)?;
        let action = if kind == ObjectKind::Extension {
            self.extension_action()?
        } else if self.take("rename to") {
            ObjectAction::Rename(self.identifier()?)
        } else if self.take("owner to") {
            let owner = self.role_name()?;
            if self.take_token(&Token::Comma) {
                return Err(Error::unsupported("OWNER TO beside another action"));
            }
            ObjectAction::SetOwner(owner)
        } else if matches!(
            kind,
            Table | View | MaterializedView | Sequence | ObjectKind::Collation | Type
        ) && self.take("set schema")
        {
            ObjectAction::SetSchema(self.identifier()?)
        } else if kind == Index && self.take("attach partition") {
            ObjectAction::AttachIndex(self.path()?)
        } else if kind == Index
            && let Some(tuning) = self.tuning()?
        {
            ObjectAction::Tune(tuning)
        } else if kind.is_of_text_search() {
            match self.take("set schema") {
                true => ObjectAction::SetSchema(self.identifier()?),
                false => ObjectAction::Search(self.search_action(kind)?),
            }
        } else if kind == ObjectKind::Domain {
            match self.take("set schema") {
                true => ObjectAction::SetSchema(self.identifier()?),
                false => ObjectAction::Domain(self.domain_action()?),
            }
        } else if kind == Type && self.sees_field_action() {
            ObjectAction::Fields(self.field_actions()?)
        } else if kind == Type && self.take("add value") {
            let (is_optional, label) = (self.take("if not exists"), self.string()?);
            let follows = self.take("after");
            let beside = (follows || self.take("before"))
                .then(|| self.string())
                .transpose()?;
            ObjectAction::AddLabel {
                label,
                is_optional,
                beside: beside.map(|label| (label, follows)),
            }
        } else if kind == Type && self.take("rename value") {
            let label = self.string()?;
            self.expect_word("to")?;
            ObjectAction::RenameLabel(label, self.string()?)
        } else if self.rest.is_empty() {
            return Err(self.unexpected());
        } else if kind == Sequence {
            let forms = [
                ("set logged", Persistence::Permanent),
                ("set unlogged", Persistence::Unlogged),
            ];
            ObjectAction::Sequence(match self.take_choice(forms) {
                Some(persistence) => SequenceOptions {
                    persistence: Some(persistence),
                    ..SequenceOptions::default()
                },
                None => self.sequence_options()?,
            })
        } else {
            return Err(Error::unsupported(
                format!("alter {kind} ... {}", self.rest[0].token).to_ascii_uppercase(),
            ));
        };
        Ok(Some(ObjectStatement::Alter {
            kind,
            name,
            is_optional,
            action,
        }))
    }

    /// The actions of ALTER COLUMN on an identity. Returns `None` for any other.
    pub(super) fn identity_action(&mut self) -> Result<Option<ObjectAction>> {
        let Some(Ok(column)) =
            (self.take("alter column") || self.take("alter")).then(|| self.identifier())
        else {
            return Ok(None);
        };
        if self.take("drop identity") {
            return Ok(Some(ObjectAction::DropIdentity {
                column,
                is_optional: self.take("if exists"),
            }));
        }
        if begins_with(self.rest, "add generated") {
            return self.named_identity(column);
        }
        let starts = [
            "restart",
            "set generated",
            "set increment",
            "set start",
            "set minvalue",
            "set maxvalue",
            "set cache",
            "set cycle",
            "set no",
        ];
        if !starts.iter().any(|words| begins_with(self.rest, words)) {
            return Ok(None);
        }
        // Without SET and GENERATED, these are the options of a sequence.
        let (mut always, mut rest) = (None, Vec::new());
        while let Some(next) = self.rest.first() {
            if self.take("set generated always") {
                always = Some(true);
            } else if self.take("set generated by default") {
                always = Some(false);
            } else if !self.take("set") {
                rest.push(next.clone());
                self.skip(1);
            }
        }
        let options = Reader::new(self.text, &rest).sequence_options()?;
        Ok(Some(ObjectAction::AlterIdentity {
            column,
            always,
            options,
        }))
    }

    fn named_identity(&mut self, column: String) -> Result<Option<ObjectAction>> {
        let always = self.take("add generated always as identity");
        if !(always || self.take("add generated by default as identity"))
            || !self.take_token(&Token::LParen)
        {
            return Ok(None);
        }
        let Some(at) =
            (0..self.rest.len()).find(|at| begins_with(&self.rest[*at..], "sequence name"))
        else {
            return Ok(None);
        };
        let mut tokens = self.rest[..at].to_vec();
        self.rest = &self.rest[at + 2..];
        let sequence = self.path()?;
        let (options, rest) = self.rest.split_at(
            self.rest
                .iter()
                .take_while(|next| next.token != Token::RParen)
                .count(),
        );
        tokens.extend_from_slice(options);
        self.rest = rest;
        self.expect(&Token::RParen)?;
        let options = Reader::new(self.text, &tokens).sequence_options()?;
        Ok(Some(ObjectAction::AddIdentity {
            column,
            always,
            sequence,
            options,
        }))
    }

    fn sequence_options(&mut self) -> Result<SequenceOptions> {
        fn set<T>(option: &mut Option<T>, value: T) -> Result<()> {
            match option.replace(value) {
                None => Ok(()),
                Some(_) => syntax_error("an option of the sequence is given twice; keep one"),
            }
        }
        let mut options = SequenceOptions::default();
        while !self.rest.is_empty() {
            let is_off = self.take("no");
            if self.take("minvalue") {
                set(
                    &mut options.min,
                    (!is_off).then(|| self.integer()).transpose()?,
                )?;
            } else if self.take("maxvalue") {
                set(
                    &mut options.max,
                    (!is_off).then(|| self.integer()).transpose()?,
                )?;
            } else if self.take("cycle") {
                set(&mut options.cycles, !is_off)?;
            } else if is_off {
                return Err(self.unexpected());
            } else if self.take("increment by") || self.take("increment") {
                set(&mut options.increment, self.integer()?)?;
            } else if self.take("start with") || self.take("start") {
                set(&mut options.start, self.integer()?)?;
            } else if self.take("restart") {
                let has_value = self.take("with")
                    || self
                        .rest
                        .first()
                        .is_some_and(|next| !matches!(next.token, Token::Word(_)));
                set(
                    &mut options.restart,
                    has_value.then(|| self.integer()).transpose()?,
                )?;
            } else if self.take("cache") {
                set(&mut options.cache, self.integer()?)?;
            } else if self.take("owned by") {
                set(&mut options.owner, self.read_unless("none", Self::path)?)?;
            } else if self.take("as") {
                let Some(ty) = Type::named(&self.name()?).filter(|ty| ty.is_integer()) else {
                    return fail(
                        SqlState::INVALID_PARAMETER_VALUE,
                        "a sequence must have type smallint, integer or bigint",
                    );
                };
                set(&mut options.ty, ty)?;
            } else {
                return Err(self.unexpected());
            }
        }
        Ok(options)
    }

    fn drop(&mut self) -> Result<Option<ObjectStatement>> {
        let Some(kind) = self.kind() else {
            return Ok(None);
        };
        let is_concurrent = kind == ObjectKind::Index && self.take("concurrently");
        let is_optional = self.take("if exists");
        let mut names = vec![self.name_of(kind)?];
        while kind != ObjectKind::Database && self.take_token(&Token::Comma) {
            names.push(self.name_of(kind)?);
        }
        let cascade = match kind {
            ObjectKind::Database => {
                self.take("with");
                self.take_token(&Token::LParen)
                    && self.take("force")
                    && self.take_token(&Token::RParen)
            }
            _ => !self.take("restrict") && self.take("cascade"),
        };
        if kind == ObjectKind::Database && !self.rest.is_empty() {
            return Err(Error::unsupported("an option of DROP DATABASE"));
        }
        if is_concurrent && (cascade || names.len() > 1) {
            return Err(Error::unsupported(
                "DROP INDEX CONCURRENTLY with CASCADE or with several indexes",
            ));
        }
        Ok(Some(ObjectStatement::Drop {
            kind,
            is_concurrent,
            names,
            is_optional,
            cascade,
        }))
    }

    fn comment(&mut self) -> Result<ObjectStatement> {
        let (kind, name, part) = if self.take("column") {
            let mut name = self.path()?;
            let Some(column) = name.pop().filter(|_| !name.is_empty()) else {
                return syntax_error("the column's name must be qualified; write table.column");
            };
            (ObjectKind::Table, name, Some(Part::Column(column)))
        } else if self.take("constraint") {
            let constraint = self.identifier()?;
            self.expect_word("on")?;
            let is_domain = !begins_with(self.rest, "domain is") && self.take("domain");
            (
                if is_domain {
                    ObjectKind::Domain
                } else {
                    ObjectKind::Table
                },
                self.path()?,
                Some(Part::Constraint(constraint)),
            )
        } else if let Some(kind) = self.kind() {
            (kind, self.name_of(kind)?, None)
        } else {
            return Err(Error::unsupported(format!(
                "COMMENT ON {}",
                self.name()?.to_ascii_uppercase()
            )));
        };
        Ok(ObjectStatement::Comment {
            kind,
            name,
            part,
            text: self.comment_text()?,
        })
    }

    /// The end of COMMENT ON. An empty text removes the comment, as NULL does.
    pub(super) fn comment_text(&mut self) -> Result<Option<String>> {
        self.expect_word("is")?;
        Ok(self
            .read_unless("null", Self::string)?
            .filter(|text| !text.is_empty()))
    }

    pub(super) fn name_of(&mut self, kind: ObjectKind) -> Result<Path> {
        match kind {
            ObjectKind::Database
            | ObjectKind::Schema
            | ObjectKind::Publication
            | ObjectKind::Role
            | ObjectKind::Extension => Ok(vec![self.identifier()?]),
            _ => self.path(),
        }
    }

    pub(super) fn path(&mut self) -> Result<Path> {
        let mut parts = vec![self.identifier()?];
        while self.take_token(&Token::Period) {
            parts.push(self.name()?);
        }
        Ok(parts)
    }

    /// A name that is not a reserved word.
    pub(super) fn identifier(&mut self) -> Result<String> {
        match self.peek() {
            Some(Token::Word(word))
                if word.quote_style.is_none() && is_reserved(&Ident::new(&word.value)) =>
            {
                Err(self.unexpected())
            }
            _ => self.name(),
        }
    }

    pub(super) fn string(&mut self) -> Result<String> {
        match self.peek() {
            Some(
                Token::SingleQuotedString(_)
                | Token::EscapedStringLiteral(_)
                | Token::DollarQuotedString(_),
            ) => self.value(),
            _ => Err(self.unexpected()),
        }
    }

    pub(super) fn integer(&mut self) -> Result<i64> {
        if !matches!(
            self.peek(),
            Some(Token::Number(..) | Token::Minus | Token::Plus)
        ) {
            return Err(self.unexpected());
        }
        let digits = self.value()?;
        digits.parse().or_else(|_| {
            fail(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("{digits} is not a value of type bigint"),
            )
        })
    }
}
