//! The functions and views of logical replication.

use std::iter::repeat_n;

use aurora_datum::custom::lsn_text;
use aurora_datum::custom::{LogPosition, Xid};
use aurora_datum::{Datum, Error, Result, SqlState, decode_text};
use aurora_sql_catalog::missing;
use aurora_sql_catalog::predefined::READ_ALL_STATS;
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::{Rows, publication_tables};

use super::call::{Scalar, Set, flag, integer, text};
use super::monitoring::inet;
use super::object_names::with_present_names;
use crate::execute::env::Env;
use crate::execute::host::Timed;
use crate::logical::{
    Decoder, Message, NewSlot, PluginOption, Progress, Sent, Sink, Slots, current_lsn, emit_message,
};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_drop_replication_slot(name) text volatile", |env, a| env.slots()?.drop_slot(text(&a[0]), false).map(|()| Datum::text(""))),
    ("pg_logical_emit_message(transactional:bool, prefix:text, message:T, flush:bool=false) pg_lsn volatile for text bytea", emit),
];

/// A function that gives the changes of a slot. Its options are a list of texts, or after VARIADIC an array.
macro_rules! changes {
    ($name:literal, $ty:literal, $options:literal, $consumes:literal) => {
        (
            concat!(
                $name,
                "(slot_name:name, upto_lsn:pg_lsn, upto_nchanges:int4",
                $options,
                ") lsn:pg_lsn xid:xid data:",
                $ty,
                " volatile nulls"
            ),
            |env, a| changes(env, a, $ty == "bytea", $consumes),
        )
    };
}

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("pg_create_logical_replication_slot(slot_name:name, plugin:name, temporary:bool=false, twophase:bool=false, failover:bool=false) \
      slot_name:name lsn:pg_lsn volatile", create),
    ("pg_copy_logical_replication_slot(src_slot_name:name, dst_slot_name:name, temporary:bool?, plugin:name?) slot_name:name lsn:pg_lsn volatile", |env, a| {
        let lsn = env.slots()?.copy(text(&a[0]), text(&a[1]), flag(a.get(2)), a.get(3).map(text))?;
        Ok(vec![vec![a[1].clone(), lsn_datum(lsn)]])
    }),
    ("pg_replication_slot_advance(slot_name:name, upto_lsn:pg_lsn) slot_name:name end_lsn:pg_lsn volatile", advance),
    ("pg_get_publication_tables(text...) pubid:oid relid:oid attrs:int2vector qual:text stable", tables),
    ("pg_get_publication_tables(text[]) pubid:oid relid:oid attrs:int2vector qual:text stable", tables),
    changes!("pg_logical_slot_get_changes", "text", ", text...", true),
    changes!("pg_logical_slot_get_changes", "text", ", options:text[]?", true),
    changes!("pg_logical_slot_peek_changes", "text", ", text...", false),
    changes!("pg_logical_slot_peek_changes", "text", ", options:text[]?", false),
    changes!("pg_logical_slot_get_binary_changes", "bytea", ", text...", true),
    changes!("pg_logical_slot_get_binary_changes", "bytea", ", options:text[]?", true),
    changes!("pg_logical_slot_peek_binary_changes", "bytea", ", text...", false),
    changes!("pg_logical_slot_peek_binary_changes", "bytea", ", options:text[]?", false),
];

fn lsn_datum(lsn: u64) -> Datum {
    Datum::custom(LogPosition(lsn))
}

fn lsn_of(argument: &Datum) -> Option<u64> {
    argument.downcast::<LogPosition>().map(|lsn| lsn.0)
}

/// The texts of a list of arguments, or of one array.
fn listed(arguments: &[Datum]) -> Result<Vec<&str>> {
    let items = match arguments {
        [Datum::Array(array)] => array.items(),
        _ => arguments,
    };
    match items.iter().any(Datum::is_null) {
        true => fail(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "the list must not contain nulls",
        ),
        false => Ok(items.iter().map(text).collect()),
    }
}

impl Env<'_, '_> {
    pub(super) fn slots(&self) -> Result<Slots<'_>> {
        Ok(Slots {
            db: self.run.transaction()?.database().clone(),
            settings: self.run.settings.clone(),
            context: self.run.context.clone(),
            host: &self.waiter,
            with_present_names,
        })
    }
}

fn create(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    if env
        .waiter
        .finish(env.run.transaction()?.has_written(env.waiter))?
    {
        let message =
            "cannot create logical replication slot in transaction that has performed writes";
        return fail(SqlState::ACTIVE_SQL_TRANSACTION, message);
    }
    let is_on = |at: usize| flag(a.get(at)) == Some(true);
    let new = NewSlot {
        name: text(&a[0]),
        plugin: text(&a[1]),
        is_temporary: is_on(2),
        two_phase: is_on(3),
        failover: is_on(4),
        creator: env.run.transaction()?.id(),
    };
    let slots = env.slots()?;
    let (_, lsn) = slots.create(&new, || slots.view())?;
    Ok(vec![vec![a[0].clone(), lsn_datum(lsn)]])
}

/// Collects a plugin's output as rows.
struct Collector<'a> {
    rows: Rows,
    is_binary: bool,
    waiter: Timed<'a>,
}

impl Sink for Collector<'_> {
    fn send(&mut self, sent: Sent<'_>) -> Result<()> {
        let data = match self.is_binary {
            true => Datum::Bytes(sent.bytes.into()),
            false => Datum::text(decode_text(sent.bytes)?),
        };
        self.rows.push(vec![
            lsn_datum(sent.lsn),
            Datum::custom(Xid(sent.xid)),
            data,
        ]);
        if aurora_memory::is_short() {
            self.waiter.check()
        } else {
            Ok(())
        }
    }

    fn poll(&mut self, _: &mut Progress<'_>) -> Result<()> {
        self.waiter.check()
    }
}

/// Decodes whole commits up to the present end of the log or an LSN, until there are `rows_max` rows.
fn decode(
    decoder: &mut Decoder<'_>,
    limit: u64,
    rows_max: usize,
    sink: &mut Collector<'_>,
) -> Result<()> {
    let limit = limit.min(decoder.known_end());
    while decoder.sent() < limit && sink.rows.len() < rows_max && decoder.advance(limit, sink)? {
        sink.waiter.check()?;
    }
    Ok(())
}

fn changes(env: &mut Env<'_, '_>, a: &[Datum], is_binary: bool, consumes: bool) -> Result<Rows> {
    let words = listed(&a[3..])?;
    if a[0].is_null() {
        return fail(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "slot name must not be null",
        );
    } else if !words.len().is_multiple_of(2) {
        let message = "array must have even number of elements";
        return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
    }
    let pairs = words
        .chunks(2)
        .map(|pair| (pair[0].to_owned(), Some(pair[1].to_owned())));
    let options: Vec<PluginOption> = pairs.collect();
    let limit = lsn_of(&a[1]).filter(|lsn| *lsn > 0).unwrap_or(u64::MAX);
    let rows_max = usize::try_from(integer(&a[2]))
        .ok()
        .filter(|count| *count > 0);
    let (slots, waiter) = (env.slots()?, env.waiter);
    slots.with_slot(text(&a[0]), |held| {
        let plugin = held.slot.plugin.clone();
        let mut decoder = Decoder::new(&slots, held, 0, Some(&options))?;
        if decoder.has_binary_output() && !is_binary {
            let message = format!(
                "logical decoding output plugin \"{plugin}\" produces binary output; use the function for binary changes"
            );
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        let mut sink = Collector { rows: Rows::new(), is_binary, waiter };
        decode(&mut decoder, limit, rows_max.unwrap_or(usize::MAX), &mut sink)?;
        if consumes && decoder.progress.confirm(u64::MAX) {
            slots.store(decoder.progress.held)?;
        }
        Ok(sink.rows)
    })
}

fn advance(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    let (slots, waiter, target) = (env.slots()?, env.waiter, lsn_of(&a[1]).unwrap_or(0));
    slots.with_slot(text(&a[0]), |held| {
        let least = held.slot.confirmed;
        if target == 0 {
            return Err(Error::invalid_parameter("invalid target WAL LSN"));
        } else if target < least {
            let (target, least) = (lsn_text(target), lsn_text(least));
            let message =
                format!("cannot advance replication slot to {target}, minimum is {least}");
            return fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
        }
        let mut decoder = Decoder::new(&slots, held, 0, None)?;
        let mut sink = Collector {
            rows: Rows::new(),
            is_binary: true,
            waiter,
        };
        decode(&mut decoder, target, usize::MAX, &mut sink)?;
        if decoder.progress.confirm(target) {
            slots.store(decoder.progress.held)?;
        }
        Ok(vec![vec![
            a[0].clone(),
            lsn_datum(decoder.progress.held.slot.confirmed),
        ]])
    })
}

/// A transactional message has no LSN before its commit, so the result is the end of the log.
fn emit(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    env.check_read_write("pg_logical_emit_message")?;
    let (txn, slots) = (env.run.transaction()?, env.slots()?);
    let message = Message {
        database: slots.database_oid()?,
        is_transactional: flag(a.first()) == Some(true),
        prefix: text(&a[1]),
        content: match &a[2] {
            Datum::Bytes(bytes) => bytes,
            other => text(other).as_bytes(),
        },
    };
    emit_message(txn, slots.host, message)?;
    match current_lsn(&slots.db, slots.host, None)? {
        Some(lsn) => Ok(lsn_datum(lsn)),
        None => Ok(lsn_datum(env.snapshot()?.0)),
    }
}

fn tables(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    let directory = env.directory()?;
    let find = |name: &str| {
        let mut all = directory.objects.publications(directory.database());
        let found = all.find(|(of, _)| of.name.name == name).map(|(of, _)| of);
        found.ok_or_else(|| missing(ObjectKind::Publication, name))
    };
    let publications = listed(a)?
        .into_iter()
        .map(find)
        .collect::<Result<Vec<_>>>()?;
    Ok(publication_tables(&directory, &publications))
}

/// The rows of `pg_stat_replication` for the streams that this instance sends. Those of other roles have few values.
pub(super) fn sender_rows(env: &mut Env<'_, '_>) -> Result<Rows> {
    let (objects, mut rows) = (env.objects()?, Rows::new());
    let user = env.run.settings.identity.current();
    for connection in env.run.settings.connections() {
        let progress = connection.progress.lock().clone();
        let Some(sender) = progress.sender else {
            continue;
        };
        let sees = [READ_ALL_STATS, progress.user_oid]
            .iter()
            .any(|role| objects.has_privileges_of(user, *role));
        let shown = |value: Datum| if sees { value } else { Datum::Null };
        let state = if sender.has_caught_up {
            "streaming"
        } else {
            "catchup"
        };
        let mut row = vec![
            Datum::text(progress.application_name.as_str()),
            shown(Datum::text(state)),
        ];
        let lsns = [sender.sent].into_iter().chain(sender.reported);
        row.extend(lsns.map(|lsn| {
            if lsn == 0 {
                Datum::Null
            } else {
                shown(lsn_datum(lsn))
            }
        }));
        row.extend(repeat_n(Datum::Null, 3));
        row.extend([Datum::Int(0), Datum::text("async")].map(shown));
        row.extend([
            Datum::Int(connection.id.into()),
            Datum::Int(progress.user_oid.into()),
            Datum::text(progress.user.as_str()),
            shown(inet(connection.peer)),
            shown(Datum::Int(connection.peer.port().into())),
            shown(Datum::TimestampTz(connection.connected_us)),
            shown(sender.reported_us.map_or(Datum::Null, Datum::TimestampTz)),
        ]);
        rows.push(row);
    }
    Ok(rows)
}
