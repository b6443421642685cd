//! What a connection has sent, run and waited for, for MySQL's status variables.
//!
//! Only a connection's own thread writes its counts, so statements share no cache line. The server adds them up when asked.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use aurora_datum::Result;
use aurora_session::Host;
use aurora_sql_syntax::mysql::written_tokens;
use rustc_hash::FxHashMap;

/// No statement's first word is longer.
const VERB_BYTES_MAX: usize = 16;

/// What a session can ask the server that it runs in.
pub trait ServerView: Send + Sync {
    /// The status variables that the server counts, over all its connections. A time is in microseconds since 1970.
    fn status(&self) -> Vec<(&'static str, u64)>;

    /// The value of `log_bin` (`ON` or `OFF`), `server_id`, `server_uuid`, `gtid_mode`, `gtid_executed` or `gtid_purged`.
    fn log_variable(&self, name: &str, host: &dyn Host) -> Result<String>;
}

impl std::fmt::Debug for dyn ServerView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a server")
    }
}

/// The statements that begin with one word. The numbers are positions in [`Commands::names`].
#[derive(Default)]
struct Verb {
    phrases: Vec<(Vec<&'static str>, usize)>,
    otherwise: Option<usize>,
}

/// The contents of `commands.txt`.
#[derive(Default)]
struct Commands {
    names: Vec<&'static str>,
    by_name: FxHashMap<&'static str, usize>,
    by_verb: FxHashMap<&'static [u8], Verb>,
}

static COMMANDS: LazyLock<Commands> = LazyLock::new(|| {
    let mut all = Commands::default();
    let lines = include_str!("commands.txt").lines();
    for (at, line) in lines.filter(|of| of.starts_with("Com_")).enumerate() {
        let mut cells = line.split(" | ");
        let name = cells.next().unwrap_or_default();
        all.names.push(name);
        all.by_name.insert(name, at);
        for phrase in cells {
            let words = Vec::from_iter(phrase.split(' '));
            let verb = all.by_verb.entry(words[0].as_bytes()).or_default();
            match &words[1..] {
                [] => verb.otherwise = Some(at),
                rest => verb.phrases.push((rest.to_vec(), at)),
            }
        }
    }
    all
});

/// The position of the counter for a statement.
fn command_of(text: &str) -> Option<usize> {
    let (mut tokens, mut buffer) = (written_tokens(text), [0; VERB_BYTES_MAX]);
    let first = tokens.next()?;
    let lower = buffer.get_mut(..first.len())?;
    lower.copy_from_slice(first);
    lower.make_ascii_lowercase();
    let verb = COMMANDS.by_verb.get(&*lower)?;
    if verb.phrases.is_empty() {
        return verb.otherwise;
    }
    while let Some(token) = tokens.next() {
        let is_here = |words: &[&str]| {
            let mut rest = std::iter::once(token).chain(tokens.clone());
            let is_next = |word: &&str| {
                (rest.next()).is_some_and(|of| of.eq_ignore_ascii_case(word.as_bytes()))
            };
            words.iter().all(is_next)
        };
        if let Some((_, at)) = verb.phrases.iter().find(|(words, _)| is_here(words)) {
            return Some(*at);
        }
    }
    verb.otherwise
}

/// The names of the counters in `commands.txt`.
pub(crate) fn command_names() -> &'static [&'static str] {
    &COMMANDS.names
}

/// A number that one thread at a time changes, and that any may read.
#[derive(Default)]
pub struct Count(AtomicU64);

impl Count {
    #[inline]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    #[inline]
    pub fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    #[inline]
    pub fn add(&self, amount: u64) {
        self.set(self.get() + amount);
    }
}

/// The counts of a connection, or the sums for several.
#[derive(Default)]
pub struct Usage {
    pub bytes_received: Count,
    pub bytes_sent: Count,
    /// The statements that the protocol has prepared, and that are still open.
    pub open_statements: Count,
    /// The name of the algorithm, if the connection is compressed.
    pub compression: OnceLock<&'static str>,
    questions: Count,
    lock_waits: Count,
    lock_wait_us: Count,
    lock_wait_us_max: Count,
    /// A connection of PostgreSQL's protocol has none.
    commands: OnceLock<Box<[Count]>>,
}

impl Usage {
    fn commands(&self) -> &[Count] {
        let zeros = || COMMANDS.names.iter().map(|_| Count::default()).collect();
        self.commands.get_or_init(zeros)
    }

    /// Counts a statement of MySQL's dialect.
    pub fn count_statement(&self, text: &str) {
        self.questions.add(1);
        if let Some(at) = command_of(text) {
            self.commands()[at].add(1);
        }
    }

    /// Counts a request of the protocol under a name from `commands.txt`.
    pub fn count_request(&self, name: &str) {
        self.commands()[COMMANDS.by_name[name]].add(1);
    }

    pub fn count_lock_wait(&self, time: Duration) {
        let us = time.as_micros() as u64;
        self.lock_waits.add(1);
        self.lock_wait_us.add(us);
        (self.lock_wait_us_max).set(self.lock_wait_us_max.get().max(us));
    }

    /// Adds the counts of another.
    pub fn absorb(&self, other: &Usage) {
        self.bytes_received.add(other.bytes_received.get());
        self.bytes_sent.add(other.bytes_sent.get());
        self.open_statements.add(other.open_statements.get());
        self.questions.add(other.questions.get());
        self.lock_waits.add(other.lock_waits.get());
        self.lock_wait_us.add(other.lock_wait_us.get());
        (self.lock_wait_us_max).set(
            self.lock_wait_us_max
                .get()
                .max(other.lock_wait_us_max.get()),
        );
        if let Some(theirs) = other.commands.get() {
            for (own, their) in self.commands().iter().zip(theirs.iter()) {
                own.add(their.get());
            }
        }
    }

    /// The counts under the names of their status variables.
    pub fn status(&self) -> Vec<(&'static str, u64)> {
        let (commands, lock_ms) = (self.commands(), self.lock_wait_us.get() / 1000);
        let requests = ["Com_stmt_prepare", "Com_stmt_close", "Com_stmt_reset"]
            .map(|name| commands[COMMANDS.by_name[name]].get());
        let mut all = vec![
            ("Bytes_received", self.bytes_received.get()),
            ("Bytes_sent", self.bytes_sent.get()),
            ("Prepared_stmt_count", self.open_statements.get()),
            ("Questions", self.questions.get()),
            (
                "Queries",
                self.questions.get() + requests.iter().sum::<u64>(),
            ),
            ("Innodb_row_lock_waits", self.lock_waits.get()),
            ("Innodb_row_lock_time", lock_ms),
            (
                "Innodb_row_lock_time_avg",
                lock_ms / self.lock_waits.get().max(1),
            ),
            (
                "Innodb_row_lock_time_max",
                self.lock_wait_us_max.get() / 1000,
            ),
        ];
        all.extend((COMMANDS.names.iter().copied()).zip(commands.iter().map(Count::get)));
        all
    }
}
