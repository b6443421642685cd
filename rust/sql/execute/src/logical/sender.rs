//! Gives a plugin the changes of one commit: the steps of its journal, or its net changes if it has none.

use std::rc::Rc;
use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{LogEntry, LogEvent, LogJournal, LogStep, Malformed, RowImages, Table};
use aurora_session::{ChangeReader, LoadCursor, TruncateOptions};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::publications::is_publishable;
use rustc_hash::FxHashMap;

use super::history::{History, kept_object};
use super::lsn::next_change;
use super::messages::{Message, Note};
use super::order::{RowStep, visit_load_in_order, visit_rows_in_order};
use super::plugins::{Output, Plugin};
use super::progress::Progress;
use super::relation::Relation;

/// A sink is polled after so many changes, even if the plugin has sent none of them.
const POLL_CHANGES: u32 = 64;

/// By the address of a definition, which the entry keeps alive. A table whose changes the slot leaves out has no relation.
#[derive(Default)]
pub(super) struct Relations(pub FxHashMap<*const Table, (Arc<Table>, Option<Rc<Relation>>)>);

impl Relations {
    fn get(&mut self, table: &Arc<Table>, history: &History) -> Result<Option<Rc<Relation>>> {
        if let Some((_, relation)) = self.0.get(&Arc::as_ptr(table)) {
            return Ok(relation.clone());
        }
        let is_shown = is_publishable(table) && history.has(table);
        let relation = is_shown
            .then(|| Relation::of(table, history))
            .transpose()?
            .map(Rc::new);
        self.0
            .insert(Arc::as_ptr(table), (table.clone(), relation.clone()));
        Ok(relation)
    }
}

pub(super) struct Sender<'s, 'a> {
    pub entry: &'s LogEntry,
    pub plugin: &'s mut dyn Plugin,
    pub relations: &'s mut Relations,
    pub progress: &'s mut Progress<'a>,
    pub out: Output<'s, 'a>,
    /// The number of changes so far.
    pub count: u32,
    /// Whether the commit has touched the slot's database.
    pub is_relevant: bool,
}

fn table_of(event: &LogEvent) -> Option<&Arc<Table>> {
    match event {
        LogEvent::Rows { table, .. } | LogEvent::Load { table, .. } => Some(table),
        _ => None,
    }
}

impl<'s> Sender<'s, '_> {
    pub fn send(&mut self, reader: &mut ChangeReader) -> Result<()> {
        let entry = self.entry;
        for event in &entry.events {
            if let LogEvent::Schema { before, after, .. } = event {
                let is_own = |of: &Arc<Table>| is_publishable(of) && self.out.history.has(of);
                self.is_relevant |= before.iter().chain(after).any(is_own);
            }
        }
        match &entry.journal {
            Some(journal) => self.send_journal(journal, reader)?,
            None => self.send_net_changes(reader)?,
        }
        match self.is_relevant {
            true => self.plugin.commit(&mut self.out),
            false => Ok(()),
        }
    }

    fn send_journal(&mut self, journal: &LogJournal, reader: &mut ChangeReader) -> Result<()> {
        let (mut current, mut rest) = (None, &journal.steps[..]);
        self.send_steps(journal, &mut rest, &mut current, reader)?;
        let mut bytes = rest.to_vec();
        if let Some(attachment) = journal.attachment {
            let (host, mut next) = (self.out.names.slots.host, (attachment, 1));
            let (position, interrupt) = (self.entry.position, || host.check_interrupt().is_err());
            while (reader.read_attachment(position, &mut next, &mut bytes, &interrupt)).or_sql()? {
                let mut rest = &bytes[..];
                self.send_steps(journal, &mut rest, &mut current, reader)?;
                let used = bytes.len() - rest.len();
                bytes.drain(..used);
                self.out.sink.poll(self.progress)?;
            }
        }
        match bytes.is_empty() {
            true => Ok(()),
            false => Err(Malformed("journal")).or_sql(),
        }
    }

    /// Sends the complete steps, and takes them off `steps`. `current` is the table of the next rows, unless they are
    /// left out.
    fn send_steps<'j>(
        &mut self,
        journal: &'j LogJournal,
        steps: &mut &'j [u8],
        current: &mut Option<Rc<Relation>>,
        reader: &mut ChangeReader,
    ) -> Result<()> {
        while let Some(step) = journal.next_step(steps).or_sql()? {
            match (step, &*current) {
                (LogStep::Row(_) | LogStep::Net(_), None) => {}
                (LogStep::Row(images), Some(relation)) => {
                    let row = RowImages::decode(&relation.table, images).or_sql()?;
                    self.send_row(relation, &row)?
                }
                (LogStep::Net(rank), Some(relation)) => {
                    let row = match self.net_changes(&relation.table)? {
                        LogEvent::Rows { rows, .. } => rows.get(rank),
                        _ => None,
                    };
                    self.send_row(relation, row.ok_or(Malformed("journal")).or_sql()?)?
                }
                (LogStep::Table(table), _) => *current = self.select(table)?,
                (LogStep::Whole(table), _) => self.send_whole(table, reader)?,
                (LogStep::Truncate(tables, options), _) => {
                    self.truncate(&tables, TruncateOptions::from_bits(options))?
                }
                (LogStep::Parent(table), _) => {
                    (self.changed_history()).change_table(Some(table), Some(table))
                }
                (LogStep::Note(note), _) => match Note::decode(note)? {
                    Note::Message(message) => self.send_message(&message)?,
                    Note::Object(oid, json) => {
                        (self.changed_history()).change_objects(&[(oid, kept_object(json)?)])
                    }
                },
            }
        }
        Ok(())
    }

    fn net_changes(&self, table: &Table) -> Result<&'s LogEvent> {
        let mut events = self.entry.events.iter();
        let found = events.find(|event| table_of(event).is_some_and(|of| of.id == table.id));
        found.ok_or(Malformed("journal")).or_sql()
    }

    fn send_whole(&mut self, table: &Arc<Table>, reader: &mut ChangeReader) -> Result<()> {
        let Some(relation) = self.select(table)? else {
            return Ok(());
        };
        match self.net_changes(table)? {
            LogEvent::Rows { rows, .. } => {
                for row in rows {
                    self.send_row(&relation, row)?;
                }
            }
            LogEvent::Load { table, attachment } => {
                let mut cursor = LoadCursor::new(self.entry.position, table.clone(), *attachment);
                let host = self.out.names.slots.host;
                let interrupt = || host.check_interrupt().is_err();
                while let Some(rows) = reader.read_load(&mut cursor, &interrupt).or_sql()? {
                    for row in &rows {
                        self.send_row(&relation, row)?;
                    }
                    self.out.sink.poll(self.progress)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Net changes have no order of their own, so they get one that a consumer's unique keys accept.
    fn send_net_changes(&mut self, reader: &mut ChangeReader) -> Result<()> {
        let (entry, host, mut emptied) = (self.entry, self.out.names.slots.host, Vec::new());
        for event in &entry.events {
            if let LogEvent::Schema {
                after: Some(table),
                is_emptied: true,
                ..
            } = event
            {
                emptied.push(table.clone());
            }
        }
        self.truncate(&emptied, TruncateOptions::default())?;
        for event in &entry.events {
            let selected = table_of(event).map(|table| self.select(table));
            let Some(relation) = &selected.transpose()?.flatten() else {
                continue;
            };
            let may_split = self.plugin.sends_every_row_change();
            let moves: &dyn Fn(&RowImages) -> bool = &|row| may_split && relation.moves_unique(row);
            let visit = &mut |step: RowStep<'_>| self.send_step(relation, step);
            match event {
                LogEvent::Rows { rows, .. } => {
                    let splits = rows.iter().filter(|row| moves(row)).count() > 1;
                    visit_rows_in_order(rows, &|row| splits && moves(row), visit)?
                }
                LogEvent::Load { table, attachment } => {
                    let start = || LoadCursor::new(entry.position, table.clone(), *attachment);
                    let is_split = relation.has_unique_keys().then_some(moves);
                    let interrupt = || host.check_interrupt().is_err();
                    visit_load_in_order((&mut *reader, &start), is_split, &interrupt, visit)?
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Prepares for changes of a table. Returns `None` if they are left out.
    fn select(&mut self, table: &Arc<Table>) -> Result<Option<Rc<Relation>>> {
        let Some(relation) = self.relations.get(table, &self.out.history)? else {
            return Ok(None);
        };
        self.is_relevant = true;
        let is_sent = self.plugin.select(&relation, &mut self.out)?;
        Ok(is_sent.then_some(relation))
    }

    /// A copy of the history for the rest of the commit.
    fn changed_history(&mut self) -> &mut History {
        self.relations.0.clear();
        self.plugin.forget();
        self.out.history.to_mut()
    }

    #[inline]
    fn send_row(&mut self, relation: &Relation, row: &RowImages) -> Result<()> {
        match (row.before.as_deref(), row.after.as_deref()) {
            (Some(old), Some(new)) => self.send_step(relation, RowStep::Update(old, new)),
            (Some(old), None) => self.send_step(relation, RowStep::Delete(old)),
            (None, Some(new)) => self.send_step(relation, RowStep::Insert(new)),
            (None, None) => Ok(()),
        }
    }

    #[inline]
    fn send_step(&mut self, relation: &Relation, step: RowStep<'_>) -> Result<()> {
        self.plugin.change(relation, step, &mut self.out)?;
        self.end_change()
    }

    fn truncate(&mut self, tables: &[Arc<Table>], options: TruncateOptions) -> Result<()> {
        let mut relations = Vec::new();
        for table in tables {
            relations.extend(self.relations.get(table, &self.out.history)?);
        }
        if relations.is_empty() {
            return Ok(());
        }
        self.is_relevant = true;
        self.plugin.truncate(&relations, options, &mut self.out)?;
        self.end_change()
    }

    fn send_message(&mut self, message: &Message<'_>) -> Result<()> {
        if message.database != self.out.history.database_oid {
            return Ok(());
        }
        self.is_relevant |= message.is_transactional;
        if !message.is_transactional {
            self.out.lsn = self.out.commit.end;
        }
        self.plugin.message(message, &mut self.out)?;
        self.end_change()
    }

    #[inline]
    fn end_change(&mut self) -> Result<()> {
        self.out.lsn = next_change(self.out.lsn, self.out.commit.lsn);
        self.count = self.count.wrapping_add(1);
        match self.count.is_multiple_of(POLL_CHANGES) {
            true => self.out.sink.poll(self.progress),
            false => Ok(()),
        }
    }
}
