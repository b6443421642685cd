//! `CREATE`, `ALTER` and `DROP SUBSCRIPTION`.

use aurora_datum::{Result, SqlState};
use sqlparser::tokenizer::Token;

use super::reader::Reader;
use super::roles::RoleName;
use crate::error::{fail, repeated_option};

/// The names after WITH, each with its value if it has one.
pub type SubscriptionOptions = Vec<(String, Option<String>)>;

#[derive(Debug)]
pub struct SubscriptionStatement {
    pub name: String,
    pub action: SubscriptionAction,
    pub options: SubscriptionOptions,
}

#[derive(Debug)]
pub enum SubscriptionAction {
    Create {
        connection: String,
        publications: Vec<String>,
    },
    Drop {
        is_optional: bool,
    },
    Comment(Option<String>),
    Rename(String),
    SetOwner(RoleName),
    SetConnection(String),
    Publications(ListChange, Vec<String>),
    Refresh,
    SetEnabled(bool),
    SetOptions,
    Skip,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListChange {
    Set,
    Add,
    Drop,
}

impl SubscriptionStatement {
    pub fn tag(&self) -> &'static str {
        match self.action {
            SubscriptionAction::Create { .. } => "CREATE SUBSCRIPTION",
            SubscriptionAction::Drop { .. } => "DROP SUBSCRIPTION",
            SubscriptionAction::Comment(_) => "COMMENT",
            _ => "ALTER SUBSCRIPTION",
        }
    }
}

impl Reader<'_> {
    /// Returns `None` for any other kind of statement.
    pub(super) fn subscription_statement(&mut self) -> Result<Option<SubscriptionStatement>> {
        use SubscriptionAction as Action;
        let (name, action) = if self.take("create subscription") {
            let name = self.identifier()?;
            self.expect_word("connection")?;
            let connection = self.string()?;
            self.expect_word("publication")?;
            let publications = self.publication_names()?;
            let action = Action::Create {
                connection,
                publications,
            };
            (name, action)
        } else if self.take("alter subscription") {
            (self.identifier()?, self.subscription_action()?)
        } else if self.take("drop subscription") {
            let (is_optional, name) = (self.take("if exists"), self.identifier()?);
            self.take_any(&["cascade", "restrict"]);
            (name, Action::Drop { is_optional })
        } else if self.take("comment on subscription") {
            (self.identifier()?, Action::Comment(self.comment_text()?))
        } else {
            return Ok(None);
        };
        let has_options = match action {
            Action::SetOptions | Action::Skip => true,
            Action::Create { .. } | Action::Publications(..) | Action::Refresh => self.take("with"),
            _ => false,
        };
        let options = match has_options {
            true => self.subscription_options()?,
            false => Vec::new(),
        };
        Ok(Some(SubscriptionStatement {
            name,
            action,
            options,
        }))
    }

    fn subscription_action(&mut self) -> Result<SubscriptionAction> {
        use SubscriptionAction as Action;
        let changes = [
            ("set publication", ListChange::Set),
            ("add publication", ListChange::Add),
            ("drop publication", ListChange::Drop),
        ];
        if let Some(change) = self.take_choice(changes) {
            Ok(Action::Publications(change, self.publication_names()?))
        } else if self.take("connection") {
            self.string().map(Action::SetConnection)
        } else if self.take("rename to") {
            self.identifier().map(Action::Rename)
        } else if self.take("owner to") {
            self.role_name().map(Action::SetOwner)
        } else {
            self.expect_choice([
                ("refresh publication", Action::Refresh),
                ("enable", Action::SetEnabled(true)),
                ("disable", Action::SetEnabled(false)),
                ("set", Action::SetOptions),
                ("skip", Action::Skip),
            ])
        }
    }

    fn publication_names(&mut self) -> Result<Vec<String>> {
        let names = self.comma_separated(Self::identifier)?;
        match (1..names.len()).find(|at| names[..*at].contains(&names[*at])) {
            Some(at) => fail(
                SqlState::DUPLICATE_OBJECT,
                format!("publication name \"{}\" used more than once", names[at]),
            ),
            None => Ok(names),
        }
    }

    fn subscription_options(&mut self) -> Result<SubscriptionOptions> {
        let options = self.bracketed(|reader| {
            let name = reader.name()?;
            let value = reader.take_token(&Token::Eq).then(|| reader.value());
            Ok((name, value.transpose()?))
        })?;
        let is_repeated = |at: usize| options[..at].iter().any(|of| of.0 == options[at].0);
        match (1..options.len()).any(is_repeated) {
            true => repeated_option(),
            false => Ok(options),
        }
    }
}
