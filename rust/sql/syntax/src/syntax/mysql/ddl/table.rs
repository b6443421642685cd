//! CREATE TABLE, ALTER TABLE and CREATE INDEX.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::ast::ReferentialAction;
use sqlparser::tokenizer::Token;

use super::tree::{
    Action, Encoding, ForeignKeyDefinition, KeyDefinition, KeyPart, Member, Methods, Source,
    Statement,
};
use super::words::Words;
use crate::syntax::refuse;
use crate::syntax::tokens::begins_with;

/// The options that only tune MySQL's storage.
#[rustfmt::skip]
const TUNING: [&str; 10] = [
    "avg_row_length", "max_rows", "min_rows", "pack_keys", "key_block_size", "stats_auto_recalc", "stats_persistent",
    "stats_sample_pages", "checksum", "delay_key_write",
];

/// The options that say where and how MySQL keeps a table's file. Each has one token as its value.
const FILE_OPTIONS: [&str; 5] = [
    "tablespace",
    "data directory",
    "index directory",
    "compression",
    "autoextend_size",
];

const REFUSED_OPTIONS: [&str; 4] = ["connection", "union", "insert_method", "secondary_engine"];

impl Words<'_> {
    pub(super) fn create_table(&mut self, is_temporary: bool) -> Result<Statement> {
        let (is_optional, name) = (self.take("if not exists"), self.path()?);
        let is_enclosed = |word| self.is_at_paren() && begins_with(&self.rest[1..], word);
        let (is_like, is_query) = (is_enclosed("like"), is_enclosed("select"));
        let (mut actions, mut source) = (Vec::new(), None);
        if is_like || self.is_next("like") {
            self.skip(1 + usize::from(is_like));
            source = Some(Source::Like(self.path()?));
            if is_like {
                self.expect(&Token::RParen)?;
            }
        } else {
            if self.is_at_paren() && !is_query {
                self.enclosed(|words| words.element(&mut actions))?;
            }
            while self.table_option(&mut actions)? {
                self.take_token(&Token::Comma);
            }
            if self.is_next("partition by") {
                actions.extend(self.partition_action()?.map(Action::Partitions));
            }
            self.refuse(&["ignore", "replace"])?;
            let begins_query = |words: &Self| {
                words.is_at_paren()
                    || ["select", "with", "table"]
                        .iter()
                        .any(|of| words.is_next(of))
            };
            if self.take("as") || begins_query(self) {
                source = Some(Source::Query(self.text_of(usize::MAX)));
            }
        }
        Ok(Statement::CreateTable {
            name,
            is_temporary,
            is_optional,
            actions,
            source,
        })
    }

    /// A column, a key or a constraint.
    fn element(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        let mut more = Vec::new();
        actions.push(match self.constraint()? {
            Some(action) => action,
            None => Action::AddColumn(self.column(&mut more)?),
        });
        actions.append(&mut more);
        Ok(())
    }

    pub(super) fn constraint_name(&mut self) -> Result<Option<String>> {
        match self.take("constraint") {
            true => self.optional_identifier(),
            false => Ok(None),
        }
    }

    fn constraint(&mut self) -> Result<Option<Action>> {
        self.refuse(&["spatial"])?;
        let (is_named, name) = (self.is_next("constraint"), self.constraint_name()?);
        #[rustfmt::skip]
        let kinds = ["primary key", "unique key", "unique index", "unique", "key", "index", "foreign key", "check",
            "fulltext key", "fulltext index", "fulltext"];
        Ok(Some(match self.take_any(&kinds) {
            None => return self.require(!is_named).map(|()| None),
            Some("check") => self.check(name)?,
            Some("foreign key") => {
                let key_name = self.optional_identifier()?;
                let columns = self.enclosed(Words::identifier)?;
                Action::AddForeignKey(self.references(name, key_name, columns)?)
            }
            Some(kind) => {
                let mut key = KeyDefinition {
                    name: self.optional_identifier()?.or(name),
                    is_primary: kind == "primary key",
                    is_unique: kind.starts_with("unique"),
                    is_fulltext: kind.starts_with("fulltext"),
                    ..KeyDefinition::default()
                };
                self.key_options(&mut key)?;
                self.key_parts(key)?
            }
        }))
    }

    pub(super) fn check(&mut self, name: Option<String>) -> Result<Action> {
        Ok(Action::AddCheck {
            name,
            condition: self.expression()?,
            is_enforced: self.take_any(&["not enforced", "enforced"]) != Some("not enforced"),
        })
    }

    fn key_parts(&mut self, mut key: KeyDefinition) -> Result<Action> {
        key.parts = self.enclosed(|words| {
            let is_expression = words.is_at_paren();
            let text = match is_expression {
                true => words.expression()?,
                false => words.identifier()?,
            };
            let mut prefix = None;
            if !is_expression && words.take_token(&Token::LParen) {
                prefix = Some(words.number()?);
                words.expect(&Token::RParen)?;
            }
            Ok(KeyPart {
                text,
                is_expression,
                prefix,
                descending: words.take_any(&["asc", "desc"]) == Some("desc"),
            })
        })?;
        self.key_options(&mut key).map(|()| Action::AddKey(key))
    }

    /// InnoDB builds a B-tree for USING HASH too.
    fn key_options(&mut self, key: &mut KeyDefinition) -> Result<()> {
        loop {
            if key.is_fulltext && self.take("with parser") {
                let name = self.identifier()?;
                if !name.eq_ignore_ascii_case("ngram") {
                    let message =
                        format!("Function '{name}' is not defined; the only parser is ngram");
                    return Err(Error::new(SqlState::UNDEFINED_FUNCTION, message).mysql(1128));
                }
                key.has_ngrams = true;
            }
            match self.take_any(&[
                "using btree",
                "using hash",
                "key_block_size",
                "comment",
                "visible",
                "invisible",
            ]) {
                None => return Ok(()),
                Some(word @ ("visible" | "invisible")) => key.is_invisible = word == "invisible",
                Some("key_block_size") => {
                    self.take_token(&Token::Eq);
                    self.number()?;
                }
                Some("using btree") => key.names_method = true,
                Some("comment") => key.comment = self.string()?,
                Some(_) => {}
            }
        }
    }

    pub(super) fn references(
        &mut self,
        name: Option<String>,
        key_name: Option<String>,
        columns: Vec<String>,
    ) -> Result<ForeignKeyDefinition> {
        self.expect_word("references")?;
        let mut key = ForeignKeyDefinition {
            name,
            key_name,
            columns,
            parent: self.path()?,
            parent_columns: match self.is_at_paren() {
                true => self.enclosed(Words::identifier)?,
                false => Vec::new(),
            },
            on_delete: None,
            on_update: None,
        };
        self.refuse(&["match full", "match partial"])?;
        self.take("match simple");
        while let Some(event) = self.take_any(&["on delete", "on update"]) {
            self.refuse(&["set default"])?;
            let action = self.expect_choice([
                ("restrict", ReferentialAction::Restrict),
                ("cascade", ReferentialAction::Cascade),
                ("set null", ReferentialAction::SetNull),
                ("no action", ReferentialAction::NoAction),
            ])?;
            match event {
                "on delete" => key.on_delete = Some(action),
                _ => key.on_update = Some(action),
            }
        }
        Ok(key)
    }

    /// Takes ENCRYPTION, if that comes next and asks for none.
    pub(super) fn no_encryption(&mut self) -> Result<bool> {
        if !self.take("encryption") {
            return Ok(false);
        }
        self.take_token(&Token::Eq);
        refuse(&[(!self.string()?.eq_ignore_ascii_case("n"), "ENCRYPTION")]).map(|()| true)
    }

    /// Returns false if none comes next.
    fn table_option(&mut self, actions: &mut Vec<Action>) -> Result<bool> {
        self.refuse(&REFUSED_OPTIONS)?;
        if self.take_any(&FILE_OPTIONS).is_some() {
            self.take_token(&Token::Eq);
            self.require(!self.rest.is_empty())?;
            self.skip(1);
            return Ok(true);
        }
        let (is_default, mut encoding) = (self.take("default"), Encoding::default());
        while self.encoding(&mut encoding)? {
            self.take("default");
        }
        if encoding != Encoding::default() {
            actions.push(Action::SetEncoding(encoding));
            return Ok(true);
        }
        self.require(!is_default)?;
        let options = ["engine", "auto_increment", "comment", "row_format"];
        let Some(option) = self.take_any(&options).or_else(|| self.take_any(&TUNING)) else {
            return self.no_encryption();
        };
        self.take_token(&Token::Eq);
        match option {
            "engine" => actions.push(Action::SetEngine(self.word()?)),
            "auto_increment" => actions.push(Action::SetNextNumber(self.number()?)),
            "comment" => actions.push(Action::SetComment(self.string()?)),
            "row_format" => {
                let formats = [
                    "default",
                    "dynamic",
                    "compact",
                    "redundant",
                    "compressed",
                    "fixed",
                ];
                let format = self.expect_any(&formats)?;
                // Only MyISAM has fixed rows.
                let format =
                    (!matches!(format, "default" | "fixed")).then(|| format.to_ascii_uppercase());
                actions.push(Action::SetRowFormat(format));
            }
            _ if self.take("default") => {}
            _ => _ = self.number()?,
        }
        Ok(true)
    }

    /// Takes the clauses that say how MySQL is to make a change.
    fn methods(&mut self, methods: &mut Methods) -> Result<bool> {
        let mut found = false;
        while let Some(clause) = self.take_any(&["algorithm", "lock"]) {
            self.take_token(&Token::Eq);
            let word = Some(self.word()?.to_ascii_uppercase()).filter(|word| word != "DEFAULT");
            match clause {
                "algorithm" => methods.algorithm = word,
                _ => methods.lock = word,
            }
            found = true;
        }
        Ok(found)
    }

    pub(super) fn create_index(&mut self, kind: &str) -> Result<Statement> {
        let mut key = KeyDefinition {
            name: Some(self.identifier()?),
            is_unique: kind == "unique index",
            is_fulltext: kind == "fulltext index",
            ..KeyDefinition::default()
        };
        self.key_options(&mut key)?;
        self.expect_word("on")?;
        let (table, action) = (self.path()?, self.key_parts(key)?);
        let mut methods = Methods::default();
        self.methods(&mut methods)?;
        Ok(Statement::AlterTable(table, vec![action], methods))
    }

    pub(super) fn drop_index(&mut self) -> Result<Statement> {
        let action = Action::Drop(Member::Key, self.identifier()?);
        self.expect_word("on")?;
        let table = self.path()?;
        let mut methods = Methods::default();
        self.methods(&mut methods)?;
        Ok(Statement::AlterTable(table, vec![action], methods))
    }

    pub(super) fn alter_table(&mut self) -> Result<Statement> {
        let (name, mut actions) = (self.path()?, Vec::new());
        if let Some(operation) = self.partition_maintenance()? {
            return Ok(Statement::Maintain(operation, vec![name]));
        }
        let mut methods = Methods::default();
        if !self.rest.is_empty() {
            self.list(|words| words.alteration(&mut actions, &mut methods))?;
            actions.extend(self.partition_action()?.map(Action::Partitions));
        }
        Ok(Statement::AlterTable(name, actions, methods))
    }

    fn alteration(&mut self, actions: &mut Vec<Action>, methods: &mut Methods) -> Result<()> {
        self.refuse(&["discard", "import"])?;
        // InnoDB keeps the order of the primary key too.
        if self.take("order by") {
            methods.sorts = true;
            return self
                .list(|words| {
                    words.identifier()?;
                    words.take_any(&["asc", "desc"]);
                    Ok(())
                })
                .map(drop);
        }
        if let Some(action) = self.partition_action()? {
            actions.push(Action::Partitions(action));
            return Ok(());
        }
        let mut more = Vec::new();
        #[rustfmt::skip]
        let verbs = [
            "add column", "add", "change column", "change", "modify column", "modify", "drop", "alter", "rename",
            "convert to", "disable keys", "enable keys", "force",
        ];
        let action = match self.take_any(&verbs) {
            Some("add column" | "add") if self.is_at_paren() => {
                return self.enclosed(|words| words.element(actions)).map(drop);
            }
            Some("add column" | "add") => match self.constraint()? {
                Some(action) => action,
                None => Action::AddColumn(self.placed_column(&mut more)?),
            },
            Some("change column" | "change") => {
                Action::ChangeColumn(self.identifier()?, self.placed_column(&mut more)?)
            }
            Some("modify column" | "modify") => {
                let column = self.placed_column(&mut more)?;
                Action::ChangeColumn(column.name.clone(), column)
            }
            Some("drop") => self.dropped()?,
            Some("alter") => self.altered()?,
            Some("rename") => self.renamed()?,
            Some("convert to") => {
                let mut encoding = Encoding::default();
                while self.encoding(&mut encoding)? {}
                self.require(encoding.charset.is_some())?;
                Action::Convert(encoding)
            }
            // These change nothing that can be seen in InnoDB either.
            Some(verb) => {
                methods.rebuilds |= verb == "force";
                return Ok(());
            }
            None => {
                let mut found = self.methods(methods)?;
                while self.table_option(actions)? {
                    found = true;
                }
                return self.require(found);
            }
        };
        actions.push(action);
        actions.append(&mut more);
        Ok(())
    }

    fn dropped(&mut self) -> Result<Action> {
        #[rustfmt::skip]
        let kinds = ["primary key", "key", "index", "foreign key", "check", "constraint", "column"];
        let member = match self.take_any(&kinds) {
            Some("primary key") => return Ok(Action::Drop(Member::Key, "PRIMARY".to_owned())),
            Some("key" | "index") => Member::Key,
            Some("foreign key") => Member::ForeignKey,
            Some("check") => Member::Check,
            Some("constraint") => Member::Constraint,
            _ => Member::Column,
        };
        let name = self.identifier()?;
        self.take_any(&["restrict", "cascade"]);
        Ok(Action::Drop(member, name))
    }

    fn altered(&mut self) -> Result<Action> {
        let kind = self.take_any(&["check", "constraint", "column", "index"]);
        let name = self.identifier()?;
        if kind == Some("index") {
            return Ok(Action::SetInvisible(
                Member::Key,
                name,
                self.expect_any(&["visible", "invisible"])? == "invisible",
            ));
        } else if let Some(phrase) = self.take_any(&["set visible", "set invisible"]) {
            return Ok(Action::SetInvisible(
                Member::Column,
                name,
                phrase == "set invisible",
            ));
        }
        let phrases = match kind {
            Some("check" | "constraint") => ["enforced", "not enforced"],
            _ => ["set default", "drop default"],
        };
        Ok(match self.take_any(&phrases) {
            None => return Err(self.unexpected()),
            Some("set default") => Action::SetDefault(name, Some(self.default_clause()?)),
            Some("drop default") => Action::SetDefault(name, None),
            Some(phrase) => Action::EnforceCheck(name, phrase == "enforced"),
        })
    }

    fn renamed(&mut self) -> Result<Action> {
        let kind = self.take_any(&["column", "key", "index", "to", "as"]);
        if matches!(kind, None | Some("to" | "as")) {
            return self.path().map(Action::Rename);
        }
        let old = self.identifier()?;
        self.expect_word("to")?;
        Ok(match kind {
            Some("column") => Action::RenameColumn(old, self.identifier()?),
            _ => Action::RenameKey(old, self.identifier()?),
        })
    }
}
