//! The syntax of the replication commands. Their key words are in upper case, and any other text is SQL.

use aurora_datum::custom::LogPosition;
use aurora_datum::{Context, Datum, Error, NAME_BYTES_MAX, Result, SqlState, Type, truncated};
use aurora_sql::logical::PluginOption;

const PHYSICAL: [&str; 4] = [
    "BASE_BACKUP",
    "READ_REPLICATION_SLOT",
    "TIMELINE_HISTORY",
    "UPLOAD_MANIFEST",
];

pub(crate) enum Command {
    IdentifySystem,
    Create {
        name: String,
        plugin: String,
        is_temporary: bool,
        options: Vec<PluginOption>,
    },
    Alter {
        name: String,
        options: Vec<PluginOption>,
    },
    Drop {
        name: String,
        waits: bool,
    },
    Start {
        name: String,
        lsn: u64,
        options: Vec<PluginOption>,
    },
}

fn physical() -> Error {
    Error::unsupported("physical replication")
        .with_hint("use logical replication, a replica or a backup")
}

/// The rest of a command.
struct Input<'t>(&'t str);

impl<'t> Input<'t> {
    fn unexpected(&self) -> Error {
        let message = format!(
            "syntax error in the replication command at \"{}\"",
            truncated(self.0, 40)
        );
        Error::new(SqlState::SYNTAX_ERROR, message)
    }

    /// The word, the number or the LSN that comes next.
    fn peek(&mut self) -> &'t str {
        self.0 = self.0.trim_start();
        let end = self
            .0
            .find(|next: char| !next.is_alphanumeric() && !"_$/".contains(next));
        &self.0[..end.unwrap_or(self.0.len())]
    }

    fn word(&mut self) -> &'t str {
        let word = self.peek();
        self.0 = &self.0[word.len()..];
        word
    }

    fn take(&mut self, keyword: &str) -> bool {
        self.peek() == keyword && !self.word().is_empty()
    }

    fn take_sign(&mut self, sign: char) -> bool {
        let rest = self.0.trim_start().strip_prefix(sign);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// A text in these quotes, if one comes next. Two quotes in it stand for one.
    fn quoted(&mut self, quote: char) -> Result<Option<String>> {
        if !self.take_sign(quote) {
            return Ok(None);
        }
        let mut text = String::new();
        loop {
            let (part, rest) = self.0.split_once(quote).ok_or_else(|| self.unexpected())?;
            text.push_str(part);
            self.0 = rest.strip_prefix(quote).unwrap_or(rest);
            if self.0.len() == rest.len() {
                return Ok(Some(text));
            }
            text.push(quote);
        }
    }

    fn name(&mut self) -> Result<String> {
        let name = match self.quoted('"')? {
            Some(name) => name,
            None if self.peek().is_empty() => return Err(self.unexpected()),
            None => self.word().to_ascii_lowercase(),
        };
        Ok(truncated(&name, NAME_BYTES_MAX).to_owned())
    }

    /// Reads `(name value, name, ...)` if that comes next.
    fn options(&mut self) -> Result<Vec<PluginOption>> {
        let (mut all, mut has_more) = (Vec::new(), self.take_sign('('));
        while has_more {
            let name = self.name()?;
            let bare = |input: &mut Self| {
                Some(input.word().to_ascii_lowercase()).filter(|word| !word.is_empty())
            };
            all.push((name, self.quoted('\'')?.or_else(|| bare(self))));
            has_more = self.take_sign(',');
            if !has_more && !self.take_sign(')') {
                return Err(self.unexpected());
            }
        }
        Ok(all)
    }

    fn create(&mut self) -> Result<Command> {
        let (name, is_temporary) = (self.name()?, self.take("TEMPORARY"));
        if !self.take("LOGICAL") {
            return Err(if self.take("PHYSICAL") {
                physical()
            } else {
                self.unexpected()
            });
        }
        let (plugin, mut options) = (self.name()?, self.options()?);
        // The options as they were written before PostgreSQL 15.
        while !self.peek().is_empty() {
            let (name, value) = match self.peek() {
                "EXPORT_SNAPSHOT" => ("snapshot", "export"),
                "NOEXPORT_SNAPSHOT" => ("snapshot", "nothing"),
                "USE_SNAPSHOT" => ("snapshot", "use"),
                "TWO_PHASE" => ("two_phase", "true"),
                _ => return Err(self.unexpected()),
            };
            self.word();
            options.push((name.to_owned(), Some(value.to_owned())));
        }
        Ok(Command::Create {
            name,
            plugin,
            is_temporary,
            options,
        })
    }

    fn start(&mut self) -> Result<Command> {
        let name = self.take("SLOT").then(|| self.name()).transpose()?;
        let name = name.filter(|_| self.take("LOGICAL")).ok_or_else(physical)?;
        let ty = Type::named("pg_lsn").ok_or_else(|| self.unexpected())?;
        let lsn =
            Datum::parse(&Context::default(), self.peek(), ty).map_err(|_| self.unexpected())?;
        self.word();
        Ok(Command::Start {
            name,
            lsn: lsn.downcast::<LogPosition>().map_or(0, |lsn| lsn.0),
            options: self.options()?,
        })
    }
}

impl Command {
    /// Returns `None` for SQL.
    pub fn parse(text: &str) -> Result<Option<Command>> {
        let mut input = Input(text);
        let command = match input.word() {
            "IDENTIFY_SYSTEM" => Command::IdentifySystem,
            "CREATE_REPLICATION_SLOT" => input.create()?,
            "ALTER_REPLICATION_SLOT" => Command::Alter {
                name: input.name()?,
                options: input.options()?,
            },
            "DROP_REPLICATION_SLOT" => Command::Drop {
                name: input.name()?,
                waits: input.take("WAIT"),
            },
            "START_REPLICATION" => input.start()?,
            word if PHYSICAL.contains(&word) => return Err(physical()),
            _ => return Ok(None),
        };
        input.take_sign(';');
        match input.0.trim().is_empty() {
            true => Ok(Some(command)),
            false => Err(input.unexpected()),
        }
    }

    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            Command::IdentifySystem => "IDENTIFY_SYSTEM",
            Command::Create { .. } => "CREATE_REPLICATION_SLOT",
            Command::Alter { .. } => "ALTER_REPLICATION_SLOT",
            Command::Drop { .. } => "DROP_REPLICATION_SLOT",
            Command::Start { .. } => "START_REPLICATION",
        }
    }
}
