//! Statements that control transactions and session variables.

use aurora_datum::{Interval, IntervalFields, IntervalStyle, Result, quoted};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::cursors::Named;
use super::mysql::SessionStatement;
use super::reader::Reader;
use super::tokens::begins_with;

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
        names: Option<Vec<Vec<String>>>,
        deferred: bool,
    },
    ResetAll,
    SetSnapshot(String),
    Listen(String),
    /// Without a channel, all are meant.
    Unlisten(Option<String>),
    Notify {
        channel: String,
        payload: String,
    },
    Show(String),
    Do {
        language: String,
        body: String,
    },
    Named(Named),
    MySql(Box<SessionStatement>),
    DiscardAll,
    DiscardSequences,
    DiscardTemporary,
    /// A statement about something that no session has, with its command tag.
    Nothing(&'static str),
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct TransactionModes {
    /// The name of the isolation level.
    pub level: Option<&'static str>,
    pub read_only: Option<bool>,
    pub is_deferrable: Option<bool>,
}

/// Parses a control statement. Returns `None` for any other kind.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Control>> {
    let mut reader = Reader::new(text, tokens);
    match reader.statement()? {
        Some(_) if !reader.rest.is_empty() => Err(reader.unexpected()),
        control => Ok(control),
    }
}

impl Reader<'_> {
    fn do_block(&mut self) -> Result<Control> {
        let mut language = self.read_after("language", Self::value)?;
        self.require(!matches!(self.peek(), Some(Token::Word(_))))?;
        let body = self.value()?;
        if language.is_none() {
            language = self.read_after("language", Self::value)?;
        }
        Ok(Control::Do {
            language: language.unwrap_or_else(|| "plpgsql".to_owned()),
            body,
        })
    }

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
            } else if self.take("do") {
                self.do_block()?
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
            } else if self.take("discard") {
                self.discard()?
            } else if self.take("unlisten") {
                Control::Unlisten(
                    (!self.take_token(&Token::Mul))
                        .then(|| self.identifier())
                        .transpose()?,
                )
            } else if self.take("listen") {
                Control::Listen(self.identifier()?)
            } else if self.take("notify") {
                self.notify()?
            } else {
                return Ok(self.named()?.map(Control::Named));
            },
        ))
    }

    fn notify(&mut self) -> Result<Control> {
        let channel = self.identifier()?;
        let payload = self
            .take_token(&Token::Comma)
            .then(|| self.string())
            .transpose()?;
        Ok(Control::Notify {
            channel,
            payload: payload.unwrap_or_default(),
        })
    }

    fn set(&mut self) -> Result<Control> {
        if self.take("session characteristics as transaction") {
            return self.some_modes().map(Control::SetSessionCharacteristics);
        }
        if self.take("constraints") {
            return self.set_constraints();
        }
        let local = !begins_with(self.rest, "session authorization")
            && !self.take("session")
            && self.take("local");
        if self.take("transaction snapshot") {
            return self.string().map(Control::SetSnapshot);
        }
        if self.take("transaction") {
            return self.some_modes().map(Control::SetTransaction);
        }
        let (name, value) = self.assignment()?;
        Ok(Control::Set { name, value, local })
    }

    /// What follows SET: the name of a setting, and its value unless that is DEFAULT.
    pub(super) fn assignment(&mut self) -> Result<(String, Option<String>)> {
        if self.take("time zone interval") {
            return Ok(("timezone".to_owned(), Some(self.zone_interval()?)));
        }
        let forms = [
            ("time zone", "timezone"),
            ("names", "client_encoding"),
            ("schema", "search_path"),
            ("session authorization", "session_authorization"),
            ("xml option", "xmloption"),
        ];
        if let Some((words, name)) = forms.into_iter().find(|(words, _)| self.take(words)) {
            let is_default = self.take("default")
                || self.take("local")
                || words == "names" && self.rest.is_empty();
            let value = (!is_default).then(|| self.setting_item(name)).transpose()?;
            return Ok((name.to_owned(), value));
        }
        let name = self.variable()?;
        if !self.take("to") && !self.take_token(&Token::Eq) && name != "role" {
            return Err(self.unexpected());
        }
        if self.take("default") {
            return Ok((name, None));
        }
        let values = self.comma_separated(|reader| reader.setting_item(&name))?;
        Ok((name, Some(values.join(", "))))
    }

    fn setting_item(&mut self, name: &str) -> Result<String> {
        self.value().map(|item| {
            if name == "search_path" {
                quoted(&item)
            } else {
                item
            }
        })
    }

    /// The offset after `TIME ZONE INTERVAL`, as a value of `TimeZone`.
    fn zone_interval(&mut self) -> Result<String> {
        if self.take_token(&Token::LParen) {
            self.value()?;
            self.expect(&Token::RParen)?;
        }
        let text = self.string()?;
        let fields = self.take_any(&["hour to minute", "hour"]);
        let fields = fields.and_then(IntervalFields::named).unwrap_or_default();
        Ok(format!(
            "INTERVAL '{}'",
            Interval::parse_fields(&text, IntervalStyle::default(), fields)?
        ))
    }

    fn discard(&mut self) -> Result<Control> {
        let forms = [
            ("all", Control::DiscardAll),
            ("sequences", Control::DiscardSequences),
            ("plans", Control::Nothing("DISCARD PLANS")),
            ("temp", Control::DiscardTemporary),
            ("temporary", Control::DiscardTemporary),
        ];
        self.expect_choice(forms)
    }

    fn set_constraints(&mut self) -> Result<Control> {
        let names = self.read_unless("all", |reader| reader.comma_separated(Self::path))?;
        let deferred = self.expect_choice([("deferred", true), ("immediate", false)])?;
        Ok(Control::SetConstraints { names, deferred })
    }

    fn some_modes(&mut self) -> Result<TransactionModes> {
        self.require(!self.rest.is_empty())?;
        self.modes()
    }

    fn modes(&mut self) -> Result<TransactionModes> {
        let levels = [
            "read uncommitted",
            "read committed",
            "repeatable read",
            "serializable",
        ];
        let mut modes = TransactionModes::default();
        let mut has_more = !self.rest.is_empty();
        while has_more {
            if self.take("isolation level") {
                modes.level = Some(self.expect_any(&levels)?);
            } else if self.take("read only") {
                modes.read_only = Some(true);
            } else if self.take("read write") {
                modes.read_only = Some(false);
            } else if self.take("deferrable") {
                modes.is_deferrable = Some(true);
            } else if self.take("not deferrable") {
                modes.is_deferrable = Some(false);
            } else {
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

    pub(super) fn variable(&mut self) -> Result<String> {
        let forms = [
            ("time zone", "timezone"),
            ("transaction isolation level", "transaction_isolation"),
            ("session authorization", "session_authorization"),
        ];
        if let Some(name) = self.take_choice(forms) {
            return Ok(name.to_owned());
        }
        let mut parts = vec![self.name()?];
        while self.take_token(&Token::Period) {
            parts.push(self.name()?);
        }
        Ok(parts.join(".").to_ascii_lowercase())
    }
}
