//! `pgoutput`, the binary format of PostgreSQL's subscriptions. It sends what some publications have.
//!
//! A commit reaches the log whole, so no transaction is streamed in parts or prepared, whatever the consumer allows.

use std::io::Write;
use std::rc::Rc;

use aurora_datum::{EPOCH_US, Error, Result, SqlState, Type};
use aurora_page::Value;
use aurora_scan::expr::{BoundExpr, ColumnName, Expr};
use aurora_session::TruncateOptions;
use aurora_sql_catalog::PG_CATALOG;
use aurora_sql_catalog::publications::{Listing, Operation, Outline, Publication, RowFilter};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::split_names;
use rustc_hash::FxHashMap;

use super::{Output, Plugin, PluginOption, invalid_option, option_flag};
use crate::logical::messages::Message;
use crate::logical::order::RowStep;
use crate::logical::relation::{Column, Relation};

const VERSION_MAX: u32 = 4;
/// A type with this OID or a higher one differs between servers, so the consumer is told its name.
const FIRST_NAMED_TYPE: u32 = 10_000;

/// The messages that describe a relation: those for its types, and its own.
type Description = Rc<Vec<Vec<u8>>>;

/// How the changes of a relation are sent.
struct Plan {
    operations: [bool; 4],
    /// For inserts, updates and deletes: the conditions of which a row must meet one. `None` admits all.
    filters: [Option<Vec<BoundExpr>>; 3],
    /// The OID of the table as which they appear, and whether that is an ancestor.
    oid: u32,
    is_via_root: bool,
    /// The index of each column among the relation's, and whether it is a part of the replica identity.
    columns: Vec<(usize, bool)>,
    description: Description,
    is_full: bool,
    /// Set for a table without a replica identity. SQL refuses to update that, but the other interfaces do not, and their
    /// updates and deletes are sent as under REPLICA IDENTITY FULL.
    full_description: Option<Description>,
}

pub(super) struct PgOutput {
    publications: Vec<String>,
    is_binary: bool,
    has_messages: bool,
    is_only_local: bool,
    has_checked_names: bool,
    plans: FxHashMap<*const Relation, Option<Rc<Plan>>>,
    selected: Option<Rc<Plan>>,
    /// What the consumer was last told of each table, by OID.
    described: FxHashMap<u32, Description>,
}

fn put_name(out: &mut Vec<u8>, name: &str, of: &Output<'_, '_>) -> Result<()> {
    of.names.slots.context.styles.encoding.encode(name, out)?;
    out.push(0);
    Ok(())
}

fn put_schema(out: &mut Vec<u8>, schema: &str, of: &Output<'_, '_>) -> Result<()> {
    put_name(out, if schema == PG_CATALOG { "" } else { schema }, of)
}

fn describe(
    (oid, shown): (u32, &Outline),
    identity: char,
    columns: &[(&Column, bool)],
    of: &Output<'_, '_>,
) -> Result<Description> {
    let (mut messages, mut out) = (Vec::new(), vec![b'R']);
    out.extend(oid.to_be_bytes());
    put_schema(&mut out, &shown.name.schema, of)?;
    put_name(&mut out, &shown.name.name, of)?;
    out.push(identity as u8);
    out.extend((columns.len() as u16).to_be_bytes());
    for (column, is_key) in columns {
        let (ty, modifier) = column.sql.declared();
        out.push(u8::from(*is_key || identity == 'f'));
        put_name(&mut out, &column.sql.name, of)?;
        out.extend(ty.oid().to_be_bytes());
        out.extend(modifier.code().to_be_bytes());
        if ty.oid() >= FIRST_NAMED_TYPE {
            let (mut named, base) = (
                vec![b'Y'],
                if ty.element().is_some() {
                    ty
                } else {
                    ty.base()
                },
            );
            named.extend(ty.oid().to_be_bytes());
            let name = of.names.directory()?.type_name(base);
            put_schema(&mut named, &name.schema, of)?;
            let prefix = if base.element().is_some() { "_" } else { "" };
            put_name(&mut named, &format!("{prefix}{}", name.name), of)?;
            messages.push(named);
        }
    }
    messages.push(out);
    Ok(Rc::new(messages))
}

/// Binds the row filter of `shown`, which may be an ancestor, to the columns of the same names.
fn bind_filter(filter: &RowFilter, shown: &Outline, relation: &Relation) -> Result<BoundExpr> {
    let by_name = |name: &ColumnName| match name {
        ColumnName::Id(id) => shown.column_name(*id).map(Expr::column).ok_or(()),
        ColumnName::Name(name) => Ok(Expr::column(name.as_str())),
    };
    let condition = filter
        .condition()
        .and_then(|of| of.replace_columns(&mut |name| by_name(name)).ok());
    let bound = condition.and_then(|of| of.bind(&relation.table.schema).ok());
    bound.ok_or_else(|| {
        let message = format!(
            "the row filter of table \"{}\" does not fit its columns",
            shown.name.name
        );
        Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
    })
}

/// The indexes of the columns that a publication sends, in the order of `shown`.
fn sent_columns(
    relation: &Relation,
    shown: &Outline,
    (publication, listing): (&Publication, Option<&Listing>),
) -> Vec<usize> {
    let listed = listing.and_then(|of| of.columns.as_ref());
    let sent = shown.columns.iter().filter_map(|(id, name)| {
        let index = relation
            .columns
            .iter()
            .position(|of| of.sql.name == *name)?;
        let column = &relation.columns[index].sql;
        let is_usual =
            column.generation.is_none() || publication.has_generated && !column.is_virtual;
        listed
            .map_or(is_usual, |ids| ids.contains(id))
            .then_some(index)
    });
    sent.collect()
}

impl PgOutput {
    pub fn new(options: &[PluginOption]) -> Result<PgOutput> {
        let (mut version, mut publications, mut least_version) = (None, None, (1, ""));
        let (mut is_binary, mut has_messages, mut is_only_local) = (false, false, false);
        for (at, option) in options.iter().enumerate() {
            let (name, value) = (option.0.as_str(), option.1.as_deref().unwrap_or_default());
            if options[..at].iter().any(|(earlier, _)| earlier == name) {
                return syntax_error("conflicting or redundant options");
            }
            match name {
                "proto_version" => {
                    version = Some(value.parse::<u32>().map_err(|_| invalid_option(option))?)
                }
                "publication_names" => {
                    let invalid =
                        || Error::new(SqlState::INVALID_NAME, "invalid publication_names syntax");
                    publications = Some(split_names(value, ',').ok_or_else(invalid)?)
                }
                "binary" => is_binary = option_flag(option)?,
                "messages" => has_messages = option_flag(option)?,
                "streaming" if value.eq_ignore_ascii_case("parallel") => least_version = (4, name),
                "streaming" if option_flag(option)? => least_version = least_version.max((2, name)),
                "two_phase" if option_flag(option)? => least_version = least_version.max((3, name)),
                "streaming" | "two_phase" => {}
                "origin" if value.eq_ignore_ascii_case("any") => {}
                "origin" if value.eq_ignore_ascii_case("none") => is_only_local = true,
                "origin" => return Err(invalid_option(option)),
                _ => {
                    return Err(Error::invalid_parameter(format!(
                        "unrecognized pgoutput option: {name}"
                    )));
                }
            }
        }
        let missing = |name: &str| Error::invalid_parameter(format!("option \"{name}\" missing"));
        match version.ok_or_else(|| missing("proto_version"))? {
            version if !(1..=VERSION_MAX).contains(&version) => {
                let message = format!(
                    "client sent proto_version={version} but server only supports 1 to {VERSION_MAX}"
                );
                return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
            }
            version if version < least_version.0 => {
                let (least, name) = least_version;
                let message = format!(
                    "requested proto_version={version} does not support {name}, need {least} or higher"
                );
                return Err(Error::invalid_parameter(message));
            }
            _ => {}
        }
        Ok(PgOutput {
            publications: publications.ok_or_else(|| missing("publication_names"))?,
            is_binary,
            has_messages,
            is_only_local,
            has_checked_names: false,
            plans: FxHashMap::default(),
            selected: None,
            described: FxHashMap::default(),
        })
    }

    fn warn_of_missing(&mut self, out: &Output<'_, '_>) {
        if std::mem::replace(&mut self.has_checked_names, true) {
            return;
        }
        let exists = |name: &String| {
            out.history
                .publications
                .values()
                .any(|(own, _)| own == name)
        };
        for name in self.publications.iter().filter(|name| !exists(name)) {
            let message = format!(
                "skipped loading publication \"{name}\", which does not exist at this point of the log"
            );
            (out.names.slots.settings).notify(
                "WARNING",
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                message,
            );
        }
    }

    fn make_plan(&self, relation: &Relation, out: &Output<'_, '_>) -> Result<Option<Plan>> {
        let (history, line) = (&*out.history, Vec::from_iter(&relation.line));
        let asked =
            (history.publications.iter()).filter(|(_, (name, _))| self.publications.contains(name));
        let mut placed = Vec::from_iter(asked.filter_map(|(oid, (_, publication))| {
            let placement = publication.place(*oid, &line, &|of| history.schema_of(of))?;
            (publication.is_via_root || !relation.table.is_partitioned)
                .then_some((publication, placement))
        }));
        let Some(level) = placed.iter().map(|(_, of)| of.level).max() else {
            return Ok(None);
        };
        let operations = std::array::from_fn(|at| placed.iter().any(|(of, _)| of.operations[at]));
        placed.retain(|(_, of)| of.level == level);
        let (shown, mut filters) = (line[level], [None, None, None]);
        for (at, slot) in filters.iter_mut().enumerate() {
            let applying = placed.iter().filter(|(of, _)| of.operations[at]);
            let all = applying
                .map(|(_, of)| of.listing?.filter.as_ref())
                .collect::<Option<Vec<_>>>();
            if let Some(all) = all.filter(|all| !all.is_empty()) {
                let bound = all.into_iter().map(|of| bind_filter(of, shown, relation));
                *slot = Some(bound.collect::<Result<Vec<_>>>()?);
            }
        }
        let mut lists =
            (placed.iter()).map(|(of, at)| sent_columns(relation, shown, (*of, at.listing)));
        let indexes = lists.next().unwrap_or_default();
        if lists.any(|other| other != indexes) {
            let message = format!(
                "cannot use different column lists for table \"{}.{}\" in different publications",
                shown.name.schema, shown.name.name
            );
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        let keyed = if shown.identity.exists() || !line[0].identity.exists() {
            shown
        } else {
            line[0]
        };
        let is_key = |index: usize| keyed.identifies_by(&relation.columns[index].sql.name);
        let columns = Vec::from_iter(indexes.into_iter().map(|index| (index, is_key(index))));
        let listed = Vec::from_iter(
            columns
                .iter()
                .map(|(at, is_key)| (&relation.columns[*at], *is_key)),
        );
        let oid = out
            .names
            .directory()?
            .table_with(shown.id)
            .map_or(shown.oid, |of| of.oid);
        let description = |identity| describe((oid, shown), identity, &listed, out);
        Ok(Some(Plan {
            operations,
            filters,
            oid,
            is_via_root: level > 0,
            description: description(keyed.identity.letter)?,
            is_full: keyed.identity.is_full(),
            full_description: (!keyed.identity.exists())
                .then(|| description('f'))
                .transpose()?,
            columns,
        }))
    }

    fn plan(&mut self, relation: &Rc<Relation>, out: &Output<'_, '_>) -> Result<Option<Rc<Plan>>> {
        if let Some(plan) = self.plans.get(&Rc::as_ptr(relation)) {
            return Ok(plan.clone());
        }
        self.warn_of_missing(out);
        let plan = self.make_plan(relation, out)?.map(Rc::new);
        self.plans.insert(Rc::as_ptr(relation), plan.clone());
        Ok(plan)
    }

    /// Announces the transaction and describes the table, unless that has been done.
    fn introduce(
        &mut self,
        plan: &Plan,
        description: &Description,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        begin(out)?;
        // The partitions of one table take turns.
        let is_known = |known: &Description| {
            Rc::ptr_eq(known, description) || plan.is_via_root && known == description
        };
        if !self.described.get(&plan.oid).is_some_and(is_known) {
            self.described.insert(plan.oid, description.clone());
            for message in description.iter() {
                out.buffer.extend_from_slice(message);
                out.send_as(true)?;
            }
        }
        Ok(())
    }

    /// Appends a row after a letter for its kind. That of `K` has only the replica identity.
    fn put_row(
        &self,
        kind: u8,
        (relation, plan): (&Relation, &Plan),
        row: &[Value],
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        let (names, buffer) = (out.names, &mut *out.buffer);
        let context = &names.slots.context;
        let is_plain = !self.is_binary && context.styles.encoding.is_utf8();
        buffer.push(kind);
        buffer.extend((plan.columns.len() as u16).to_be_bytes());
        for (index, is_key) in &plan.columns {
            let column = &relation.columns[*index];
            let value = &row[column.position];
            if value.is_null() || kind == b'K' && !is_key {
                buffer.push(b'n');
                continue;
            }
            buffer.push(if self.is_binary { b'b' } else { b't' });
            match (value, column.sql.ty) {
                (Value::Text(text), Type::Text | Type::Varchar) if is_plain => {
                    buffer.extend((text.len() as u32).to_be_bytes());
                    buffer.extend_from_slice(text.as_bytes());
                }
                (Value::Int(number), ty) if is_plain && ty.is_integer() => {
                    let start = buffer.len();
                    buffer.extend([0; 4]);
                    let _ = write!(buffer, "{number}");
                    buffer[start + 3] = (buffer.len() - start - 4) as u8;
                }
                _ => {
                    let binary = self.is_binary.then(|| column.binary_type());
                    names
                        .datum(column, row)?
                        .write_field(binary, context, buffer)?
                }
            }
        }
        Ok(())
    }
}

fn begin(out: &mut Output<'_, '_>) -> Result<()> {
    if std::mem::replace(&mut out.has_begun, true) {
        return Ok(());
    }
    out.buffer.push(b'B');
    out.buffer.extend(out.commit.lsn.to_be_bytes());
    out.buffer
        .extend((out.commit.time_us - EPOCH_US).to_be_bytes());
    out.buffer.extend(out.commit.xid.to_be_bytes());
    let Some(origin) = out.commit.origin else {
        return out.send();
    };
    out.send_as(true)?;
    // A subscription may join several commits of its source, so there is no one LSN to give.
    out.buffer.push(b'O');
    out.buffer.extend(0_u64.to_be_bytes());
    out.put(&format!("pg_{origin}\0"));
    out.send()
}

impl Plan {
    fn admits(&self, operation: Operation, row: &[Value]) -> Result<bool> {
        let Some(filters) = &self.filters[operation as usize] else {
            return Ok(true);
        };
        for filter in filters {
            let holds = filter.test(&|at| row[at].as_ref()).map_err(|error| {
                Error::new(
                    SqlState::DATA_EXCEPTION,
                    format!("a row filter has failed: {error}"),
                )
            })?;
            if holds == Some(true) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What the consumer gets of a change. A row that an update moves into or out of the filter is inserted or deleted.
    fn filtered<'r>(&self, step: RowStep<'r>) -> Result<Option<RowStep<'r>>> {
        let (operation, row) = match step {
            RowStep::Insert(row) => (Operation::Insert, row),
            RowStep::Update(_, row) => (Operation::Update, row),
            RowStep::Delete(row) => (Operation::Delete, row),
        };
        if !self.operations[operation as usize] {
            return Ok(None);
        }
        Ok(match (step, self.admits(operation, row)?) {
            (RowStep::Update(old, new), admits_new) => {
                match (self.admits(operation, old)?, admits_new) {
                    (true, true) => Some(step),
                    (true, false) => Some(RowStep::Delete(old)),
                    (false, true) => Some(RowStep::Insert(new)),
                    (false, false) => None,
                }
            }
            (_, admits) => admits.then_some(step),
        })
    }
}

impl Plugin for PgOutput {
    fn is_binary(&self) -> bool {
        true
    }

    fn is_only_local(&self) -> bool {
        self.is_only_local
    }

    fn forget(&mut self) {
        (self.selected, self.has_checked_names) = (None, false);
        self.plans.clear();
        self.described.clear();
    }

    fn select(&mut self, relation: &Rc<Relation>, out: &mut Output<'_, '_>) -> Result<bool> {
        self.selected = self.plan(relation, out)?;
        Ok(self.selected.is_some())
    }

    fn sends_every_row_change(&self) -> bool {
        let selected = self.selected.as_ref();
        selected.is_some_and(|plan| matches!(plan.operations, [true, true, true, _]))
    }

    fn change(
        &mut self,
        relation: &Relation,
        step: RowStep<'_>,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        let Some(plan) = self.selected.clone() else {
            return Ok(());
        };
        let Some(step) = plan.filtered(step)? else {
            return Ok(());
        };
        let (letter, old, new) = match step {
            RowStep::Insert(new) => (b'I', None, Some(new)),
            RowStep::Update(old, new) => (b'U', Some(old), Some(new)),
            RowStep::Delete(old) => (b'D', Some(old), None),
        };
        let full = plan.full_description.as_ref().filter(|_| old.is_some());
        self.introduce(&plan, full.unwrap_or(&plan.description), out)?;
        out.buffer.push(letter);
        out.buffer.extend(plan.oid.to_be_bytes());
        if let Some(old) = old {
            let key = (plan.columns.iter().filter(|of| of.1)).map(|of| &relation.columns[of.0]);
            if plan.is_full || full.is_some() {
                self.put_row(b'O', (relation, &plan), old, out)?;
            } else if new.is_none_or(|new| Relation::changes(key, old, new)) {
                self.put_row(b'K', (relation, &plan), old, out)?;
            }
        }
        if let Some(new) = new {
            self.put_row(b'N', (relation, &plan), new, out)?;
        }
        out.send()
    }

    fn truncate(
        &mut self,
        relations: &[Rc<Relation>],
        options: TruncateOptions,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        let mut oids = Vec::new();
        for relation in relations {
            let is_sent =
                |of: &Rc<Plan>| of.operations[Operation::Truncate as usize] && !of.is_via_root;
            if let Some(plan) = self.plan(relation, out)?.filter(is_sent) {
                self.introduce(&plan, &plan.description, out)?;
                oids.push(plan.oid);
            }
        }
        if oids.is_empty() {
            return Ok(());
        }
        out.buffer.push(b'T');
        out.buffer.extend((oids.len() as u32).to_be_bytes());
        out.buffer.push(options.bits());
        out.buffer
            .extend(oids.into_iter().flat_map(u32::to_be_bytes));
        out.send()
    }

    fn message(&mut self, message: &Message<'_>, out: &mut Output<'_, '_>) -> Result<()> {
        if !self.has_messages {
            return Ok(());
        } else if message.is_transactional {
            begin(out)?;
        }
        let mut bytes = vec![b'M', u8::from(message.is_transactional)];
        bytes.extend(out.lsn.to_be_bytes());
        put_name(&mut bytes, message.prefix, out)?;
        bytes.extend((message.content.len() as u32).to_be_bytes());
        out.buffer.extend(bytes);
        out.buffer.extend_from_slice(message.content);
        out.send()
    }

    fn commit(&mut self, out: &mut Output<'_, '_>) -> Result<()> {
        if !out.has_begun {
            return Ok(());
        }
        out.buffer.extend([b'C', 0]);
        out.buffer.extend(out.commit.lsn.to_be_bytes());
        out.buffer.extend(out.commit.end.to_be_bytes());
        out.buffer
            .extend((out.commit.time_us - EPOCH_US).to_be_bytes());
        out.send_last()
    }
}
