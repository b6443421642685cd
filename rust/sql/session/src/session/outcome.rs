//! What a statement returns: its command tag and its rows.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql_catalog::error::is_avoidable;
use aurora_sql_execute::{Execution, Meter, Running};
use aurora_sql_plan::{Action, ChangeKind, OutputColumn, ProcedureCall, Statement};
use aurora_sql_system::settings::Settings;

use super::committing::Submission;
use super::locked_rows::LockedRows;
use super::measuring::{Planning, RunningCall};
use super::request::{Reading, Request};
use super::statements::PreparedStatement;
use crate::interpreter::Origin;

/// The most rows that are fetched at a time.
const BATCH_ROWS: usize = 1000;
/// The most that the thread for all clients' commits formats and sends for one of them.
const SMALL_BYTES_MAX: usize = 16 << 10;
const INVALID_CURSOR_STATE: SqlState = SqlState("24000");

enum Source {
    Plan(Arc<Statement>),
    Call(Arc<ProcedureCall>),
    /// A statement without a plan, with its command tag.
    Command(Cow<'static, str>, Option<Vec<OutputColumn>>),
}

enum Rest {
    None,
    Unread(Box<Execution>),
    /// With the error, if nobody has got it yet.
    Failed(Option<Error>),
}

/// The result of a statement.
///
/// It holds a window of the rows. [`Outcome::fetch_all`] extends the window to the last row, and [`Outcome::advance`]
/// replaces it, so that a large result can be read in constant memory.
pub struct Outcome {
    source: Source,
    context: Context,
    /// The rows from `first_row` up to `end_row`, one after another.
    values: Vec<Datum>,
    first_row: usize,
    end_row: usize,
    /// The rows after so many are left out.
    row_limit: usize,
    rest: Rest,
    changed_rows: u64,
    memory_bytes: usize,
    /// Whether the unread rows come from a transaction block, which must stay open for them.
    pub(super) needs_block: bool,
    /// Whether it has been prepared to outlive its transaction.
    is_held: bool,
    /// Whether the reader may stop early, so that the error of a row must wait until that row is read.
    is_read_in_parts: bool,
    /// Whether it fetches no row before that is needed.
    pub(super) is_on_demand: bool,
    /// Whether each row is computed with the settings of the statement that fetches it.
    pub(super) follows_settings: bool,
    /// Set for a cursor with FOR UPDATE.
    pub(super) locked: Option<Box<LockedRows>>,
    /// Whether it is a FETCH from a BINARY cursor.
    pub(super) is_binary: bool,
    /// Set if no statement has used its plan before.
    pub(super) planning: Option<Planning>,
    /// The statement that an `EXECUTE` has run, and that is counted in its place.
    pub(super) executed: Option<Arc<PreparedStatement>>,
    pub(super) spilled_bytes: u64,
    /// Set while the fetches count towards the statistics of a statement.
    pub(super) call: Option<Box<RunningCall>>,
    /// The statement's own commit, if that is not durable yet. The session takes it at once.
    pub(super) submission: Option<Box<Submission>>,
}

impl Outcome {
    fn new(source: Source) -> Outcome {
        Outcome {
            source,
            context: Context::default(),
            values: Vec::new(),
            first_row: 0,
            end_row: 0,
            row_limit: usize::MAX,
            rest: Rest::None,
            changed_rows: 0,
            memory_bytes: usize::MAX,
            needs_block: false,
            is_held: false,
            is_read_in_parts: false,
            is_on_demand: false,
            follows_settings: false,
            locked: None,
            is_binary: false,
            planning: None,
            executed: None,
            spilled_bytes: 0,
            call: None,
            submission: None,
        }
    }

    /// The outcome of a statement without rows.
    pub fn command(tag: impl Into<Cow<'static, str>>) -> Outcome {
        Outcome::new(Source::Command(tag.into(), None))
    }

    /// Rows of text. `names` is not empty.
    pub(super) fn text(tag: &'static str, names: &[&str], values: Vec<String>) -> Outcome {
        let columns = names.iter().map(|name| OutputColumn::text(name)).collect();
        Outcome::listing(tag, columns, values.into_iter().map(Datum::text).collect())
    }

    /// Rows whose text depends on no setting, one after another.
    pub(super) fn listing(
        tag: &'static str,
        columns: Vec<OutputColumn>,
        values: Vec<Datum>,
    ) -> Outcome {
        let count = values.len() / columns.len().max(1);
        Outcome::rows(tag.into(), columns, (values, count), Context::default())
    }

    /// Rows that are all known: their values, and their number.
    pub(super) fn rows(
        tag: Cow<'static, str>,
        columns: Vec<OutputColumn>,
        (values, end_row): (Vec<Datum>, usize),
        context: Context,
    ) -> Outcome {
        Outcome {
            values,
            end_row,
            context,
            ..Outcome::new(Source::Command(tag, Some(columns)))
        }
    }

    /// The outcome of a `CALL`, which has one row if the procedure has output parameters.
    pub(super) fn of_call(
        procedure: Arc<ProcedureCall>,
        values: Vec<Datum>,
        context: Context,
    ) -> Outcome {
        Outcome {
            end_row: usize::from(!values.is_empty()),
            values,
            context,
            ..Outcome::new(Source::Call(procedure))
        }
    }

    /// The procedure, if it is the outcome of a `CALL`.
    pub(super) fn procedure(&self) -> Option<&ProcedureCall> {
        match &self.source {
            Source::Call(procedure) => Some(procedure),
            _ => None,
        }
    }

    /// Its plan, if it has one.
    pub(super) fn statement(&self) -> Option<&Arc<Statement>> {
        match &self.source {
            Source::Plan(statement) => Some(statement),
            _ => None,
        }
    }

    pub(super) fn into_origin(self) -> Origin {
        match self.source {
            Source::Plan(statement) => Origin::Plan(statement),
            Source::Call(procedure) => Origin::Call(procedure),
            Source::Command(_, columns) => Origin::Command(columns),
        }
    }

    /// Fetches the first rows. So a small result releases its snapshot at once, and reports its errors early.
    pub(super) fn start(
        statement: Arc<Statement>,
        mut execution: Execution,
        context: Context,
        memory_bytes: usize,
        request: Request<'_>,
    ) -> Result<Outcome> {
        let rows_max = if let Reading::First(count) = request.reading {
            count.min(BATCH_ROWS)
        } else {
            BATCH_ROWS
        };
        let has_rows = statement.columns.is_some();
        let changed_rows = execution.changed_rows();
        let mut outcome = Outcome {
            context,
            changed_rows,
            memory_bytes,
            is_read_in_parts: request.reading.is_in_parts(),
            ..Outcome::new(Source::Plan(statement))
        };
        if has_rows {
            outcome.end_row = match execution.fetch(request.host, rows_max, &mut outcome.values) {
                Ok(count) => count,
                Err(error) => outcome.keep_rows_before(error)?,
            };
        }
        outcome.spilled_bytes = execution.spilled_bytes();
        execution.update_context(&mut outcome.context);
        if has_rows && !execution.has_ended() {
            outcome.rest = Rest::Unread(Box::new(execution));
        }
        Ok(outcome)
    }

    /// The outcome of a query that has computed nothing yet.
    pub(super) fn on_demand(
        statement: Arc<Statement>,
        execution: Execution,
        context: Context,
        memory_bytes: usize,
    ) -> Outcome {
        Outcome {
            context,
            memory_bytes,
            rest: Rest::Unread(Box::new(execution)),
            is_on_demand: true,
            ..Outcome::new(Source::Plan(statement))
        }
    }

    /// The columns; `None` if the statement is of a kind that returns no rows.
    pub fn columns(&self) -> Option<&[OutputColumn]> {
        match &self.source {
            Source::Plan(statement) => statement.columns.as_deref(),
            Source::Call(procedure) => procedure.columns.as_deref(),
            Source::Command(_, columns) => columns.as_deref(),
        }
    }

    /// What the text of a value depends on.
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// Whether the last row has been fetched.
    pub fn is_complete(&self) -> bool {
        matches!(self.rest, Rest::None)
    }

    /// Whether it is that of a query that is still running, and has changed nothing. An error between two of its rows
    /// then hides no commit.
    #[inline]
    pub fn can_be_stopped(&self) -> bool {
        !self.is_complete()
            && (self.statement()).is_some_and(|of| !of.writes && !of.calls_volatile_routine())
    }

    /// Whether it is that of a data change, and has all its rows, which are quick to send.
    pub(super) fn is_of_small_change(&self) -> bool {
        let is_change = |of: &Statement| matches!(of.action, Action::Change(_));
        self.is_complete()
            && bytes_of(&self.values) <= SMALL_BYTES_MAX
            && matches!(&self.source, Source::Plan(of) if is_change(of))
    }

    /// The number of rows fetched so far.
    pub fn fetched(&self) -> usize {
        self.end_row
    }

    /// The number of rows that were changed, or else fetched; `None` for other statements.
    pub fn row_count(&self) -> Option<u64> {
        match &self.source {
            Source::Plan(statement) if matches!(statement.action, Action::Change(_)) => {
                Some(self.changed_rows)
            }
            // The tags of COPY and of CREATE TABLE AS end in their number of rows.
            Source::Command(tag, None) => tag.rsplit_once(' ')?.1.parse().ok(),
            _ => self.columns().map(|_| self.end_row as u64),
        }
    }

    /// The rows that `pg_stat_statements` counts. Those of `SHOW`, `EXPLAIN` and `CALL` are not among them.
    #[inline]
    pub(super) fn counted_rows(&self) -> u64 {
        match &self.source {
            Source::Command(tag, Some(_)) if !tag.starts_with("FETCH") => 0,
            Source::Call(_) => 0,
            _ => self.row_count().unwrap_or(0),
        }
    }

    /// Whether it is that of a statement without a plan, with one of these tags.
    pub(super) fn is_command(&self, tags: &[&str]) -> bool {
        matches!(&self.source, Source::Command(tag, _) if tags.contains(&&**tag))
    }

    /// The command tag, such as `INSERT 0 3`. That of a query counts the rows fetched so far.
    pub fn tag(&self) -> String {
        let verb = match &self.source {
            Source::Command(tag, _) => return tag.to_string(),
            Source::Call(_) => return "CALL".to_owned(),
            Source::Plan(statement) => match &statement.action {
                Action::Query(_) => "SELECT",
                Action::Change(change) => match change.kind {
                    ChangeKind::Insert { .. } => "INSERT 0",
                    _ => change.kind.verb(),
                },
            },
        };
        match self.row_count().unwrap_or(0) {
            // Most statements end here, and `format!` is slow.
            1 => [verb, " 1"].concat(),
            count => format!("{verb} {count}"),
        }
    }

    /// The row with this index; `None` if it has not been fetched.
    pub fn row(&self, index: usize) -> Result<Option<&[Datum]>> {
        let Some(offset) = index.checked_sub(self.first_row) else {
            let message = "the rows were streamed and are no longer available; run the query again";
            return Err(Error::new(INVALID_CURSOR_STATE, message));
        };
        let width = self.columns().map_or(0, <[_]>::len);
        Ok((index < self.end_row).then(|| &self.values[offset * width..][..width]))
    }

    /// Discards the fetched rows and fetches the next ones, if there are any.
    pub fn advance(&mut self, host: &dyn Host) -> Result<()> {
        let (values, end_row) = (self.values.len(), self.end_row);
        self.fetch(host)?;
        if self.end_row > end_row {
            self.values.drain(..values);
            self.first_row = end_row;
            if let Some(locked) = &mut self.locked {
                locked.forget_before(end_row);
            }
        }
        Ok(())
    }

    /// Fetches a whole first batch even of wide rows, while memory allows. So a short result can be read twice.
    pub(super) fn fill_first_batch(&mut self, host: &dyn Host) -> Result<()> {
        while !self.is_complete()
            && self.end_row < BATCH_ROWS
            && !aurora_memory::is_crowded_by(bytes_of(&self.values))
        {
            self.fetch(host)?;
        }
        Ok(())
    }

    /// Fetches the next rows, and keeps the earlier ones. Returns the bytes that it has added.
    pub(super) fn extend(&mut self, host: &dyn Host) -> Result<usize> {
        let known = self.values.len();
        self.fetch(host)?;
        Ok(bytes_of(&self.values[known..]))
    }

    /// Fetches and keeps all remaining rows.
    pub fn fetch_all(&mut self, host: &dyn Host) -> Result<()> {
        if self.is_complete() {
            return Ok(());
        }
        let mut bytes = bytes_of(&self.values);
        while !self.is_complete() {
            self.check_size(bytes)?;
            bytes += self.extend(host)?;
        }
        Ok(())
    }

    /// Makes the remaining rows independent of their transaction. Those in a temporary file already are.
    pub(super) fn fetch_unless_spilled(&mut self, host: &dyn Host) -> Result<()> {
        if self.is_on_demand {
            return self.store_rest(host);
        }
        if let Rest::Unread(execution) = &mut self.rest
            && execution.detach_spilled()?
        {
            return Ok(());
        }
        self.fetch_all(host)
    }

    /// Lets the transaction block go on while its rows are unread.
    pub(super) fn keep_view(&mut self, host: &dyn Host) -> Result<()> {
        if let Rest::Unread(execution) = &mut self.rest {
            execution.keep_view(host)?;
            self.needs_block = true;
        }
        Ok(())
    }

    /// Whether fetching more rows may call a routine.
    pub(super) fn calls_routines(&self) -> bool {
        !self.is_complete()
            && self
                .statement()
                .is_some_and(|of| of.needs.routines.is_some())
    }

    /// Prepares for the fetches of another statement, which has these settings.
    pub(super) fn resume(&mut self, settings: &Arc<Settings>) {
        if let (Rest::Unread(execution), true) = (&mut self.rest, self.is_on_demand) {
            execution.resume(settings);
            if self.follows_settings {
                execution.follow_settings(settings);
            }
        }
    }

    /// See [`Execution::using_tables`].
    pub(super) fn using_tables(&self) -> Option<Running> {
        match &self.rest {
            Rest::Unread(execution) if self.needs_block => Some(execution.using_tables()),
            _ => None,
        }
    }

    /// Computes the remaining rows, after which they need no transaction.
    fn store_rest(&mut self, host: &dyn Host) -> Result<()> {
        (self.needs_block, self.is_on_demand) = (false, false);
        let Rest::Unread(execution) = &mut self.rest else {
            return Ok(());
        };
        execution
            .store_rest(host)
            .inspect_err(|_| self.rest = Rest::Failed(None))
    }

    /// The same, but it keeps an error for whoever reads that far. An interrupt is returned at once.
    pub(super) fn read_ahead(&mut self, host: &dyn Host) -> Result<()> {
        match self.store_rest(host) {
            Err(error) if error.state() != SqlState::QUERY_CANCELED => {
                self.rest = Rest::Failed(Some(error));
                Ok(())
            }
            stored => stored,
        }
    }

    /// Prepares it to outlive its transaction. As in PostgreSQL, the volatile functions of the remaining rows run now. Any
    /// other query with a snapshot of its own goes on reading that.
    pub(super) fn hold(&mut self, host: &dyn Host) -> Result<()> {
        if std::mem::replace(&mut self.is_held, true) {
            return Ok(());
        }
        match &mut self.rest {
            Rest::Failed(error) => error.take().map_or(Ok(()), Err),
            _ if self.needs_block || self.is_on_demand => self.store_rest(host),
            _ => Ok(()),
        }
    }

    /// Postpones the error of a fetch, if the reader may never get that far. Returns the number of new rows before it.
    #[cold]
    fn keep_rows_before(&mut self, error: Error) -> Result<usize> {
        let width = self.columns().map_or(0, <[_]>::len);
        if !self.is_read_in_parts || !is_avoidable(&error) || width == 0 {
            return Err(error);
        }
        self.rest = Rest::Failed(Some(error));
        Ok(self.values.len() / width - (self.end_row - self.first_row))
    }

    /// Ends the result after so many rows.
    pub(super) fn limit_to(&mut self, count: usize) {
        self.row_limit = count;
        if self.end_row >= count {
            (self.end_row, self.rest) = (count, Rest::None);
        }
    }

    /// Refuses to keep this many bytes of rows.
    pub(super) fn check_size(&self, bytes: usize) -> Result<()> {
        if bytes <= self.memory_bytes {
            return Ok(());
        }
        let message = "the result is larger than aurora_query_memory; raise that setting, add a LIMIT, \
                       or iterate over the rows outside a transaction";
        Err(Error::new(SqlState::OUT_OF_MEMORY, message))
    }

    fn fetch(&mut self, host: &dyn Host) -> Result<()> {
        let execution = match &mut self.rest {
            Rest::None => return Ok(()),
            Rest::Unread(execution) => execution,
            Rest::Failed(error) => {
                let reported =
                    || Error::new(INVALID_CURSOR_STATE, "the query has failed; run it again");
                return Err(error.take().unwrap_or_else(reported));
            }
        };
        let rows_max = if self.is_on_demand { 1 } else { BATCH_ROWS };
        let meter = self.call.is_some().then(|| Meter::start(true));
        let fetched = execution.fetch(host, rows_max, &mut self.values);
        if let (Ok(1), true, Some(locked)) = (&fetched, self.is_on_demand, &mut self.locked) {
            locked.push(execution.locked_rows(host)?);
        }
        let cost = meter.map(Meter::stop);
        if let Some(cost) = cost {
            execution.count_pages(cost);
        }
        self.spilled_bytes = self.spilled_bytes.max(execution.spilled_bytes());
        execution.update_context(&mut self.context);
        match fetched {
            Ok(_) if !execution.has_ended() => {}
            Ok(_) => self.rest = Rest::None,
            Err(_) => self.rest = Rest::Failed(None),
        }
        if let (Err(_), Some(call)) = (&fetched, &mut self.call) {
            call.discard();
        }
        self.end_row += match fetched {
            Ok(count) => count,
            Err(error) => match self.keep_rows_before(error)? {
                0 => return self.fetch(host),
                count => count,
            },
        };
        self.limit_to(self.row_limit);
        if let Some((cost, mut call)) = cost.zip(self.call.take()) {
            call.add(cost, self.counted_rows(), self.spilled_bytes);
            self.call = (!self.is_complete()).then_some(call);
        }
        Ok(())
    }
}

pub(super) fn bytes_of(values: &[Datum]) -> usize {
    size_of_val(values) + values.iter().map(Datum::heap_bytes).sum::<usize>()
}
