//! SHOW of objects, and DESCRIBE. Each becomes a query of a function whose name is `show` and a kind.
//!
//! The function takes a database, a name and a LIKE pattern. Any of them may be null.

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::ddl::Words;
use super::parse_query;
use crate::syntax::Parsed;
use crate::syntax::reader::Reader;

/// What a kind says after its keywords.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Plain,
    /// `[FROM database]`
    InDatabase,
    /// `FROM table [FROM database]`
    OfTable,
    /// `table`
    Relation,
    Database,
    /// `[FOR account]`
    ForAccount,
    Account,
}

/// Each kind with its spellings.
#[rustfmt::skip]
const KINDS: &[(&str, &[&str], Form)] = &[
    ("databases", &["databases", "schemas"], Form::Plain),
    ("tables", &["tables"], Form::InDatabase),
    ("full tables", &["full tables"], Form::InDatabase),
    ("table status", &["table status"], Form::InDatabase),
    ("triggers", &["triggers", "full triggers"], Form::InDatabase),
    ("events", &["events"], Form::InDatabase),
    ("columns", &["columns", "fields"], Form::OfTable),
    ("full columns", &["full columns", "full fields"], Form::OfTable),
    ("index", &["index", "indexes", "keys"], Form::OfTable),
    ("create table", &["create table"], Form::Relation),
    ("create view", &["create view"], Form::Relation),
    ("create database if", &["create database if not exists", "create schema if not exists"], Form::Database),
    ("create database", &["create database", "create schema"], Form::Database),
    ("procedure status", &["procedure status"], Form::Plain),
    ("function status", &["function status"], Form::Plain),
    ("create procedure", &["create procedure"], Form::Relation),
    ("create function", &["create function"], Form::Relation),
    ("create trigger", &["create trigger"], Form::Relation),
    ("collation", &["collation"], Form::Plain),
    ("character set", &["character set", "char set", "charset"], Form::Plain),
    ("engines", &["engines", "storage engines"], Form::Plain),
    ("engine status", &["engine innodb status"], Form::Plain),
    ("plugins", &["plugins"], Form::Plain),
    ("replica status", &["replica status", "slave status"], Form::Plain),
    ("replicas", &["replicas", "slave hosts"], Form::Plain),
    ("privileges", &["privileges"], Form::Plain),
    ("grants", &["grants"], Form::ForAccount),
    ("create user", &["create user"], Form::Account),
];

#[derive(Default)]
struct Show {
    kind: &'static str,
    database: Option<String>,
    name: Option<String>,
    pattern: Option<String>,
    condition: String,
}

/// Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Parsed>> {
    let mut words = Words(Reader::new(text, tokens));
    let show = match words.take_any(&["show", "describe", "desc", "explain"]) {
        Some("show") => words.show()?,
        Some(_) => words.describe()?,
        None => None,
    };
    let Some(show) = show else {
        return Ok(None);
    };
    words.check_finished()?;
    let literal = |text: Option<String>| match text {
        Some(text) => format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''")),
        None => "NULL".to_owned(),
    };
    let arguments = [show.database, show.name, show.pattern]
        .map(literal)
        .join(", ");
    let (kind, condition) = (show.kind, show.condition);
    let query = parse_query(&format!(
        "SELECT * FROM `show {kind}`({arguments}) {condition}"
    ));
    let query = query.map_err(aurora_datum::Error::without_position)?;
    Ok(Some(Parsed::Sql(Box::new(
        sqlparser::ast::Statement::Query(query),
    ))))
}

impl Words<'_> {
    fn shown_table(&mut self, show: &mut Show) -> Result<()> {
        let mut path = self.path()?;
        (show.name, show.database) = (path.pop(), path.pop());
        Ok(())
    }

    fn show(&mut self) -> Result<Option<Show>> {
        self.refuse(&["create event", "extended", "open tables"])?;
        let found = KINDS
            .iter()
            .find(|(_, spellings, _)| self.take_any(spellings).is_some());
        let Some(&(kind, _, form)) = found else {
            return Ok(None);
        };
        let mut show = Show {
            kind,
            ..Show::default()
        };
        match form {
            Form::Relation => return self.shown_table(&mut show).map(|()| Some(show)),
            Form::Database => show.database = Some(self.identifier()?),
            Form::ForAccount if self.take("for") => show.name = self.account()?,
            Form::Account => show.name = self.account()?,
            Form::OfTable => {
                self.expect_any(&["from", "in"])?;
                self.shown_table(&mut show)?;
            }
            _ => {}
        }
        if matches!(form, Form::OfTable | Form::InDatabase)
            && self.take_any(&["from", "in"]).is_some()
        {
            show.database = Some(self.identifier()?);
        }
        if kind != "index" && self.take("like") {
            show.pattern = Some(self.string()?);
        } else if self.is_next("where") {
            show.condition = self.text_of(usize::MAX);
        }
        Ok(Some(show))
    }

    /// Returns `None` if a statement follows, and not a table.
    fn describe(&mut self) -> Result<Option<Show>> {
        let has_format = self.rest.get(1).is_some_and(|next| next.token == Token::Eq);
        if !self.is_name() || has_format {
            return Ok(None);
        }
        let mut show = Show {
            kind: "columns",
            ..Show::default()
        };
        self.shown_table(&mut show)?;
        show.pattern = (!self.rest.is_empty()).then(|| self.word()).transpose()?;
        Ok(Some(show))
    }
}
