//! CREATE and ALTER PUBLICATION. Renaming, dropping and the like are as for any object.

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

use super::tree::StorageParameters;
use crate::error::syntax_error;
use crate::syntax::object_tree::Path;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::begins_with;

#[derive(Debug)]
pub struct PublicationStatement {
    pub name: String,
    pub action: PublicationAction,
}

#[derive(Debug)]
pub enum PublicationAction {
    Create {
        has_all_tables: bool,
        contents: Vec<Published>,
        options: StorageParameters,
    },
    Add(Vec<Published>),
    Set(Vec<Published>),
    Drop(Vec<Published>),
    SetOptions(StorageParameters),
}

#[derive(Debug)]
pub enum Published {
    Table(PublishedTable),
    /// `None` stands for CURRENT_SCHEMA.
    Schema(Option<String>),
}

#[derive(Debug)]
pub struct PublishedTable {
    pub name: Path,
    pub columns: Option<Vec<String>>,
    pub filter: Option<String>,
}

impl PublicationStatement {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self.action {
            PublicationAction::Create { .. } => "CREATE PUBLICATION",
            _ => "ALTER PUBLICATION",
        }
    }
}

impl Reader<'_> {
    /// It takes no tokens of any other kind of statement.
    pub(in crate::syntax) fn publication_statement(
        &mut self,
    ) -> Result<Option<PublicationStatement>> {
        let start = self.rest;
        let Some(verb) = self.take_any(&["create publication", "alter publication"]) else {
            return Ok(None);
        };
        let name = self.identifier()?;
        let action = if verb == "create publication" {
            let has_all_tables = self.take("for all tables");
            let has_contents = !has_all_tables && self.take("for");
            PublicationAction::Create {
                has_all_tables,
                contents: if has_contents {
                    self.published()?
                } else {
                    Vec::new()
                },
                options: (self.read_after("with", Self::storage_parameters)?).unwrap_or_default(),
            }
        } else if begins_with(self.rest, "rename to") || begins_with(self.rest, "owner to") {
            self.rest = start;
            return Ok(None);
        } else {
            match self.expect_any(&["add", "set", "drop"])? {
                "add" => PublicationAction::Add(self.published()?),
                "drop" => PublicationAction::Drop(self.published()?),
                _ if self.is_at_paren() => {
                    PublicationAction::SetOptions(self.storage_parameters()?)
                }
                _ => PublicationAction::Set(self.published()?),
            }
        };
        Ok(Some(PublicationStatement { name, action }))
    }

    /// An item without TABLE or TABLES IN SCHEMA is of the same kind as the one before it.
    fn published(&mut self) -> Result<Vec<Published>> {
        let mut is_schema = None;
        self.comma_separated(|list| {
            let kinds = [("tables in schema", true), ("table", false)];
            is_schema = list.take_choice(kinds).or(is_schema);
            match is_schema {
                None => syntax_error(
                    "invalid publication object list; begin it with TABLE or TABLES IN SCHEMA",
                ),
                Some(true) => {
                    (list.read_unless("current_schema", Self::identifier)).map(Published::Schema)
                }
                Some(false) => list.published_table().map(Published::Table),
            }
        })
    }

    fn published_table(&mut self) -> Result<PublishedTable> {
        // No table inherits, and ONLY does not leave partitions out.
        let is_bracketed = self.take("only") && self.take_token(&Token::LParen);
        let name = self.path()?;
        if is_bracketed {
            self.expect(&Token::RParen)?;
        } else {
            self.take_token(&Token::Mul);
        }
        let columns = self.is_at_paren().then(|| self.bracketed(Self::identifier));
        Ok(PublishedTable {
            name,
            columns: columns.transpose()?,
            filter: self.read_after("where", Self::policy_condition)?,
        })
    }
}
