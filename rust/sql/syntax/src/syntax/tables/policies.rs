//! CREATE, ALTER and DROP POLICY.

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

use crate::syntax::object_tree::Path;
use crate::syntax::privileges::Privileges;
use crate::syntax::reader::Reader;
use crate::syntax::roles::RoleName;

#[derive(Debug)]
pub struct PolicyStatement {
    pub name: String,
    pub table: Path,
    pub action: PolicyAction,
}

#[derive(Debug)]
pub enum PolicyAction {
    /// A command is named by its privilege, and `None` stands for ALL.
    Create {
        is_permissive: bool,
        command: Option<Privileges>,
        clauses: PolicyClauses,
    },
    Alter(PolicyClauses),
    Rename(String),
    Drop {
        is_optional: bool,
    },
    Comment(Option<String>),
}

/// The clauses that are given.
#[derive(Debug)]
pub struct PolicyClauses {
    pub roles: Option<Vec<RoleName>>,
    pub using: Option<String>,
    pub check: Option<String>,
}

impl PolicyStatement {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self.action {
            PolicyAction::Create { .. } => "CREATE POLICY",
            PolicyAction::Alter(_) | PolicyAction::Rename(_) => "ALTER POLICY",
            PolicyAction::Drop { .. } => "DROP POLICY",
            PolicyAction::Comment(_) => "COMMENT",
        }
    }
}

impl Reader<'_> {
    /// It takes no tokens of any other kind of statement.
    pub(in crate::syntax) fn policy_statement(&mut self) -> Result<Option<PolicyStatement>> {
        let Some(verb) = self.take_any(&[
            "create policy",
            "alter policy",
            "drop policy if exists",
            "drop policy",
            "comment on policy",
        ]) else {
            return Ok(None);
        };
        let name = self.identifier()?;
        self.expect_word("on")?;
        let table = self.path()?;
        let action = match verb {
            "create policy" => PolicyAction::Create {
                is_permissive: !self.take("as")
                    || self.expect_choice([("permissive", true), ("restrictive", false)])?,
                command: self
                    .read_after("for", |reader| {
                        reader.expect_any(&["all", "select", "insert", "update", "delete"])
                    })?
                    .and_then(Privileges::named),
                clauses: self.policy_clauses()?,
            },
            "alter policy" if self.take("rename to") => PolicyAction::Rename(self.identifier()?),
            "alter policy" => PolicyAction::Alter(self.policy_clauses()?),
            "comment on policy" => PolicyAction::Comment(self.comment_text()?),
            _ => {
                self.take_any(&["cascade", "restrict"]);
                PolicyAction::Drop {
                    is_optional: verb.ends_with("exists"),
                }
            }
        };
        Ok(Some(PolicyStatement {
            name,
            table,
            action,
        }))
    }

    fn policy_clauses(&mut self) -> Result<PolicyClauses> {
        Ok(PolicyClauses {
            roles: self.read_after("to", |reader| reader.comma_separated(Self::role_name))?,
            using: self.read_after("using", Self::policy_condition)?,
            check: self.read_after("with check", Self::policy_condition)?,
        })
    }

    pub(super) fn policy_condition(&mut self) -> Result<String> {
        self.expect(&Token::LParen)?;
        let tokens = self.tokens_before(&[]);
        self.expect(&Token::RParen)?;
        self.expr_source(&tokens)
    }
}
