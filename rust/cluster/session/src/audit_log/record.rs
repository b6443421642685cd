//! A line of the audit log, and who has caused it.

use std::cell::RefCell;
use std::fmt::Write;
use std::sync::LazyLock;

use aurora_runtime::{host_name, utc, wall_us};
use serde::Serialize;

/// Longer names are cut. A client chooses the name with which it fails to log in.
const NAME_CHARS_MAX: usize = 256;

pub(super) static HOST: LazyLock<String> = LazyLock::new(host_name);

thread_local!(static ACTOR: RefCell<Option<Actor>> = const { RefCell::new(None) });

/// Who acts, and from where.
#[derive(Clone, Debug, Default)]
pub struct Actor {
    /// The way in, such as `postgresql` or `python`.
    pub interface: String,
    /// The role that has logged in.
    pub user: Option<String>,
    /// The role whose privileges count, if that is another.
    pub role: Option<String>,
    /// The address and port of a client on the network.
    pub address: Option<String>,
    /// The id of its connection.
    pub connection: Option<i32>,
    /// The database of its session.
    pub database: Option<String>,
}

impl Actor {
    /// The actor of this thread. By default it is the embedding program, which acts as the built-in superuser.
    pub fn of_this_thread() -> Actor {
        ACTOR.with_borrow(Clone::clone).unwrap_or_else(|| Actor {
            interface: "python".to_owned(),
            user: Some("admin".to_owned()),
            ..Actor::default()
        })
    }

    /// Replaces the actor of this thread, and returns the previous one.
    pub fn set_for_this_thread(actor: Option<Actor>) -> Option<Actor> {
        ACTOR.replace(actor)
    }
}

/// The name of this process's user, or else its number.
fn os_user() -> String {
    let id = rustix::process::geteuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let own = users
        .lines()
        .find(|line| line.split(':').nth(2) == Some(id.as_str()));
    own.and_then(|line| line.split(':').next())
        .map_or(id, str::to_owned)
}

fn shortened(name: Option<&str>) -> Option<String> {
    name.map(|name| name.chars().take(NAME_CHARS_MAX).collect())
}

/// An event whose outcome may not be known yet.
#[derive(Clone, Debug)]
pub struct Record {
    event: String,
    /// Members of a JSON object, each after a comma.
    fields: String,
}

impl Record {
    /// The record of an event, such as `login`.
    pub fn new(event: &str, actor: &Actor) -> Record {
        let record = Record {
            event: event.to_owned(),
            fields: String::new(),
        };
        record
            .with("interface", &actor.interface)
            .with("user", shortened(actor.user.as_deref()))
            .with("role", &actor.role)
            .with("address", &actor.address)
            .with("connection", actor.connection)
            .with("os_user", actor.address.is_none().then(os_user))
            .with("database", shortened(actor.database.as_deref()))
    }

    /// Adds a field, unless its value is null.
    #[must_use]
    pub fn with(self, name: &str, value: impl Serialize) -> Record {
        self.with_json(name, &json(value))
    }

    /// The same for a value that is JSON already.
    #[must_use]
    pub fn with_json(mut self, name: &str, value: &str) -> Record {
        if value != "null" {
            let _ = write!(self.fields, ",{}:{value}", json(name));
        }
        self
    }

    /// Its line with the present time, including the line feed.
    pub fn line(&self, outcome: &str) -> String {
        format!(
            "{{\"time\":\"{}\",\"event\":{},\"outcome\":{}{},\"host\":{},\"pid\":{}}}\n",
            utc(wall_us()),
            json(&self.event),
            json(outcome),
            self.fields,
            json(&*HOST),
            std::process::id()
        )
    }
}

/// JSON allows some characters that end a line for other readers, or that control a terminal. They are escaped too.
fn json(value: impl Serialize) -> String {
    let text = serde_json::to_string(&value).unwrap_or_else(|_| "null".to_owned());
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}') {
            let _ = write!(safe, "\\u{:04x}", u32::from(character));
        } else {
            safe.push(character);
        }
    }
    safe
}
