//! MySQL's statements that change the schema, the users or their privileges.

mod accounts;
mod column;
pub mod partitions;
pub mod programs;
mod table;
mod tree;
mod words;

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

pub use tree::{
    Account, AccountStatement, Action, ColumnDefinition, DefaultClause, Encoding,
    ForeignKeyDefinition, Grantees, KeyDefinition, Level, Maintenance, Member, Methods, Path,
    Place, RoleChoice, Source, Statement, ViewDefinition,
};
pub(crate) use words::Words;
pub use words::shown_expression;

use crate::syntax::Parsed;
use crate::syntax::reader::Reader;
use crate::syntax::roles::without_token;
use crate::syntax::tokens::begins_with;

#[rustfmt::skip]
const VERBS: [&str; 14] = [
    "create", "alter", "drop", "rename", "truncate", "analyze", "check", "checksum", "optimize", "repair", "grant", "revoke",
    "set password", "set default role",
];

/// What MySQL can create, alter or drop, and this engine cannot.
#[rustfmt::skip]
const REFUSED: &[&str] = &[
    "aggregate function", "event", "spatial",
    "tablespace", "undo tablespace", "logfile group", "server", "resource group", "instance",
];

/// Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Parsed>> {
    let mut words = Words(Reader::new(text, tokens));
    if words.take_any(&VERBS).is_none() {
        return Ok(None);
    }
    words.rest = tokens;
    let statement = match words.account_statement() {
        Ok(None) => words.statement()?,
        // The token at fault may be a password.
        account => {
            let whole = account.and_then(|of| words.check_finished().map(|()| of));
            whole.map_err(without_token)?.map(Statement::Account)
        }
    };
    words.require(statement.is_none() || words.rest.is_empty())?;
    Ok(statement.map(|statement| Parsed::MySql(Box::new(statement))))
}

impl Words<'_> {
    fn statement(&mut self) -> Result<Option<Statement>> {
        if self.is_next("drop prepare") {
            return Ok(None);
        }
        let Some(verb) = self.take_any(&VERBS) else {
            return Ok(None);
        };
        if let Some(statement) = self.program_statement(verb)? {
            return Ok(Some(Statement::Program(statement)));
        }
        self.refuse(REFUSED)?;
        match verb {
            "analyze" => return self.maintenance(Maintenance::Analyze),
            "check" => return self.maintenance(Maintenance::Check),
            "checksum" => return self.maintenance(Maintenance::Checksum),
            "optimize" => return self.maintenance(Maintenance::Optimize),
            "repair" => return self.maintenance(Maintenance::Repair),
            _ => {}
        }
        #[rustfmt::skip]
        let kinds = ["database", "schema", "table", "tables", "unique index", "fulltext index", "index"];
        Ok(Some(match (verb, self.take_any(&kinds)) {
            ("create", Some("database" | "schema")) => Statement::CreateDatabase {
                is_optional: self.take("if not exists"),
                name: self.identifier()?,
                encoding: self.database_options()?,
            },
            ("alter", Some("database" | "schema")) => {
                let is_named = !self.is_next("charset") && self.is_name();
                let name = is_named.then(|| self.identifier()).transpose()?;
                Statement::AlterDatabase(name, self.database_options()?)
            }
            ("drop", Some("database" | "schema")) => Statement::DropDatabase {
                is_optional: self.take("if exists"),
                name: self.identifier()?,
            },
            ("create", Some("table")) => self.create_table(false)?,
            ("create", None) if self.take("temporary table") => self.create_table(true)?,
            ("drop", None)
                if self
                    .take_any(&["temporary table", "temporary tables"])
                    .is_some() =>
            {
                let (is_optional, names) = (self.take("if exists"), self.list(Words::path)?);
                self.take_any(&["restrict", "cascade"]);
                Statement::DropTemporary { names, is_optional }
            }
            ("alter", Some("table")) => self.alter_table()?,
            ("drop", Some("table" | "tables")) => self.drop_relations(false)?,
            ("drop", None) if self.take("view") => self.drop_relations(true)?,
            ("create", Some(kind @ ("unique index" | "fulltext index" | "index"))) => {
                self.create_index(kind)?
            }
            ("drop", Some("index")) => self.drop_index()?,
            ("rename", Some("table" | "tables")) => {
                Statement::RenameTables(self.list(|words| {
                    let old = words.path()?;
                    words.expect_word("to")?;
                    Ok((old, words.path()?))
                })?)
            }
            ("truncate", None | Some("table")) => Statement::Truncate(self.path()?),

            ("create" | "alter", None) => Statement::View(self.view(verb == "alter")?),
            _ => return Err(self.unexpected()),
        }))
    }

    /// InnoDB ignores these too.
    fn maintenance_options(&mut self) {
        let options = [
            "for upgrade",
            "quick",
            "fast",
            "medium",
            "extended",
            "changed",
            "use_frm",
        ];
        while self.take_any(&options).is_some() {}
    }

    fn maintenance(&mut self, mut operation: Maintenance) -> Result<Option<Statement>> {
        self.take_any(&["no_write_to_binlog", "local"]);
        self.expect_any(&["table", "tables"])?;
        let tables = self.list(Words::path)?;
        if operation == Maintenance::Analyze
            && let Some(clause) = self.take_any(&["update histogram on", "drop histogram on"])
        {
            operation = Maintenance::Histograms {
                columns: self.list(Words::identifier)?,
                is_drop: clause.starts_with("drop"),
            };
            if self.take("with") {
                self.number()?;
                self.expect_word("buckets")?;
            }
        }
        self.maintenance_options();
        Ok(Some(Statement::Maintain(operation, tables)))
    }

    fn database_options(&mut self) -> Result<Encoding> {
        let mut encoding = Encoding::default();
        loop {
            self.refuse(&["read only"])?;
            let is_default = self.take("default");
            if !self.encoding(&mut encoding)? && !self.no_encryption()? {
                return self.require(!is_default).map(|()| encoding);
            }
        }
    }

    fn drop_relations(&mut self, is_view: bool) -> Result<Statement> {
        let (is_optional, names) = (self.take("if exists"), self.list(Words::path)?);
        // MySQL reads these, and they have no effect.
        self.take_any(&["restrict", "cascade"]);
        Ok(Statement::Drop {
            is_view,
            names,
            is_optional,
        })
    }

    fn view(&mut self, must_exist: bool) -> Result<ViewDefinition> {
        let (may_exist, mut definer) = (must_exist || self.take("or replace"), None);
        if self.take("algorithm") {
            self.expect(&Token::Eq)?;
            self.expect_any(&["undefined", "merge", "temptable"])?;
        }
        if self.take("definer") {
            self.expect(&Token::Eq)?;
            definer = Some(self.account()?);
        }
        self.refuse(REFUSED)?;
        let security = self
            .take("sql security")
            .then(|| self.expect_any(&["definer", "invoker"]));
        let is_invoker = security.transpose()?.map(|word| word == "invoker");
        self.expect_word("view")?;
        let name = self.path()?;
        let columns = self.is_at_paren().then(|| self.enclosed(Words::identifier));
        let columns = columns.transpose()?.unwrap_or_default();
        self.expect_word("as")?;
        let options = [
            ("with check option", true),
            ("with cascaded check option", true),
            ("with local check option", false),
        ];
        let length = (0..self.rest.len()).find(|at| {
            options
                .iter()
                .any(|(words, _)| begins_with(&self.rest[*at..], words))
        });
        Ok(ViewDefinition {
            name,
            may_exist,
            must_exist,
            definer,
            columns,
            is_invoker,
            query: self.text_of(length.unwrap_or(usize::MAX)),
            cascades_check: self.take_choice(options),
        })
    }
}
