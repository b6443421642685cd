//! Statements that control transactions and session variables.

use aurora_datum::{Error, Result};
use aurora_engine::Isolation;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tokens::begins_with;
use super::unexpected;

#[derive(Clone, Debug)]
pub enum Control {
    Begin(TransactionModes),
    Commit {
        chain: bool,
    },
    Rollback {
        chain: bool,
    },
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    SetTransaction(TransactionModes),
    SetSessionCharacteristics(TransactionModes),
    /// The name is in lower case. Without a value, the variable returns to its default.
    Set {
        name: String,
        value: Option<String>,
        local: bool,
    },
    /// Without names, all deferrable constraints are meant.
    SetConstraints {
        names: Option<Vec<String>>,
        deferred: bool,
    },
    ResetAll,
    Show(String),
}

#[derive(Clone, Copy, Default, Debug)]
pub struct TransactionModes {
    pub isolation: Option<Isolation>,
    pub read_only: Option<bool>,
}

/// Parses a control statement. Returns `None` for any other kind.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Control>> {
    let mut reader = Reader { text, rest: tokens };
    match reader.statement()? {
        Some(_) if !reader.rest.is_empty() => Err(reader.unexpected()),
        control => Ok(control),
    }
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a [TokenWithSpan],
}

impl Reader<'_> {
    fn statement(&mut self) -> Result<Option<Control>> {
        self.refuse(&[
            "prepare transaction",
            "commit prepared",
            "rollback prepared",
        ])?;
        Ok(Some(
            if self.take("start transaction") || self.take_verb("begin") {
                Control::Begin(self.modes()?)
            } else if self.take_verb("commit") || self.take_verb("end") {
                Control::Commit {
                    chain: self.chain(),
                }
            } else if self.take_verb("abort") {
                Control::Rollback {
                    chain: self.chain(),
                }
            } else if self.take_verb("rollback") {
                if self.take("to") {
                    Control::RollbackTo(self.savepoint()?)
                } else {
                    Control::Rollback {
                        chain: self.chain(),
                    }
                }
            } else if self.take("savepoint") {
                Control::Savepoint(self.name()?)
            } else if self.take("release") {
                Control::Release(self.savepoint()?)
            } else if self.take("set") {
                self.set()?
            } else if self.take("reset all") {
                Control::ResetAll
            } else if self.take("reset") {
                Control::Set {
                    name: self.variable()?,
                    value: None,
                    local: false,
                }
            } else if self.take("show") {
                Control::Show(self.variable()?)
            } else {
                return Ok(None);
            },
        ))
    }

    fn set(&mut self) -> Result<Control> {
        if self.take("session characteristics as transaction") {
            return self.some_modes().map(Control::SetSessionCharacteristics);
        }
        if self.take("constraints") {
            return self.set_constraints();
        }
        self.refuse(&["session authorization"])?;
        let local = !self.take("session") && self.take("local");
        self.refuse(&[
            "session authorization",
            "role",
            "transaction snapshot",
            "time zone interval",
        ])?;
        if self.take("transaction") {
            return self.some_modes().map(Control::SetTransaction);
        }
        let forms = [
            ("time zone", "timezone"),
            ("names", "client_encoding"),
            ("schema", "search_path"),
        ];
        if let Some((_, name)) = forms.into_iter().find(|(words, _)| self.take(words)) {
            let is_default = self.take("default") || self.take("local");
            let value = (!is_default).then(|| self.value()).transpose()?;
            return Ok(Control::Set {
                name: name.to_owned(),
                value,
                local,
            });
        }
        let name = self.variable()?;
        if !self.take("to") && !self.take_token(&Token::Eq) {
            return Err(self.unexpected());
        }
        if self.take("default") {
            return Ok(Control::Set {
                name,
                value: None,
                local,
            });
        }
        let mut values = vec![self.value()?];
        while self.take_token(&Token::Comma) {
            values.push(self.value()?);
        }
        Ok(Control::Set {
            name,
            value: Some(values.join(", ")),
            local,
        })
    }

    fn set_constraints(&mut self) -> Result<Control> {
        let mut names = (!self.take("all")).then(Vec::new);
        while let Some(names) = names
            .as_mut()
            .filter(|names| names.is_empty() || self.take_token(&Token::Comma))
        {
            names.push(self.name()?);
        }
        let deferred = self.take("deferred");
        match deferred || self.take("immediate") {
            true => Ok(Control::SetConstraints { names, deferred }),
            false => Err(self.unexpected()),
        }
    }

    fn some_modes(&mut self) -> Result<TransactionModes> {
        if self.rest.is_empty() {
            return Err(self.unexpected());
        }
        self.modes()
    }

    fn modes(&mut self) -> Result<TransactionModes> {
        let levels = [
            ("read uncommitted", Isolation::ReadCommitted),
            ("read committed", Isolation::ReadCommitted),
            ("repeatable read", Isolation::Snapshot),
            ("serializable", Isolation::Serializable),
        ];
        let mut modes = TransactionModes::default();
        let mut has_more = !self.rest.is_empty();
        while has_more {
            self.refuse(&["deferrable"])?;
            if self.take("isolation level") {
                let level = levels.iter().find(|(words, _)| self.take(words));
                modes.isolation = Some(level.ok_or_else(|| self.unexpected())?.1);
            } else if self.take("read only") {
                modes.read_only = Some(true);
            } else if self.take("read write") {
                modes.read_only = Some(false);
            } else if !self.take("not deferrable") {
                return Err(self.unexpected());
            }
            has_more = self.take_token(&Token::Comma) || !self.rest.is_empty();
        }
        Ok(modes)
    }

    fn chain(&mut self) -> bool {
        !self.take("and no chain") && self.take("and chain")
    }

    fn savepoint(&mut self) -> Result<String> {
        if self.rest.len() > 1 {
            self.take("savepoint");
        }
        self.name()
    }

    fn variable(&mut self) -> Result<String> {
        let forms = [
            ("time zone", "timezone"),
            ("transaction isolation level", "transaction_isolation"),
            ("session authorization", "session_authorization"),
        ];
        if let Some((_, name)) = forms.into_iter().find(|(words, _)| self.take(words)) {
            return Ok(name.to_owned());
        }
        let mut parts = vec![self.name()?];
        while self.take_token(&Token::Period) {
            parts.push(self.name()?);
        }
        Ok(parts.join(".").to_ascii_lowercase())
    }

    fn value(&mut self) -> Result<String> {
        let is_negative = self.take_token(&Token::Minus);
        let is_signed = is_negative || self.take_token(&Token::Plus);
        let value = match self.rest.first().map(|next| &next.token) {
            Some(Token::Number(digits, _)) if is_negative => format!("-{digits}"),
            Some(Token::Number(digits, _)) => digits.clone(),
            _ if is_signed => return Err(self.unexpected()),
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) => {
                text.clone()
            }
            Some(Token::DollarQuotedString(text)) => text.value.clone(),
            _ => return self.name(),
        };
        self.rest = &self.rest[1..];
        Ok(value)
    }

    fn name(&mut self) -> Result<String> {
        let [
            TokenWithSpan {
                token: Token::Word(word),
                ..
            },
            rest @ ..,
        ] = self.rest
        else {
            return Err(self.unexpected());
        };
        self.rest = rest;
        Ok(match word.quote_style {
            Some(_) => word.value.clone(),
            None => word.value.to_ascii_lowercase(),
        })
    }

    /// Takes these words, if all of them come next.
    fn take(&mut self, words: &str) -> bool {
        let is_next = begins_with(self.rest, words);
        if is_next {
            self.rest = &self.rest[words.split(' ').count()..];
        }
        is_next
    }

    /// Takes a word, and the optional WORK or TRANSACTION after it.
    fn take_verb(&mut self, verb: &str) -> bool {
        let is_next = self.take(verb);
        if is_next && !self.take("work") {
            self.take("transaction");
        }
        is_next
    }

    fn take_token(&mut self, token: &Token) -> bool {
        let is_next = self.rest.first().is_some_and(|next| next.token == *token);
        self.rest = &self.rest[usize::from(is_next)..];
        is_next
    }

    fn refuse(&self, forms: &[&str]) -> Result<()> {
        match forms.iter().find(|words| begins_with(self.rest, words)) {
            Some(words) => Err(Error::unsupported(words.to_ascii_uppercase())),
            None => Ok(()),
        }
    }

    fn unexpected(&self) -> Error {
        unexpected(self.text, self.rest.first())
    }
}
