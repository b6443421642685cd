//! The format of `wal2json`. Version 1 has one JSON document for each transaction, and version 2 one for each change.

mod options;

use std::rc::Rc;

use aurora_datum::custom::lsn_text;
use aurora_datum::{Result, SqlState, Type};
use aurora_page::Value;
use aurora_session::TruncateOptions;
use aurora_sql_catalog::primary_key;
use aurora_sql_catalog::publications::{Identity, Operation};
use aurora_sql_syntax::error::fail;
use rustc_hash::FxHashMap;

use super::{Output, Plugin, PluginOption, is_number};
use crate::logical::messages::Message;
use crate::logical::order::RowStep;
use crate::logical::relation::{Column, Relation};
use options::Options;

/// As in PostgreSQL, which keeps a document in one buffer too.
const DOCUMENT_BYTES_MAX: usize = 1 << 30;

/// A name and its value as JSON.
type Member = (&'static str, String);

fn string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn origin_number(out: &Output<'_, '_>) -> String {
    out.commit.origin.unwrap_or(0).to_string()
}

/// What is said of a column besides its value, as JSON.
struct Field {
    name: String,
    ty: String,
    type_oid: u32,
    is_primary: bool,
}

pub(super) struct Wal2Json {
    options: Options,
    /// The fields of the columns of each relation; `None` for one that is left out.
    fields: FxHashMap<*const Relation, Option<Rc<[Field]>>>,
    selected: Rc<[Field]>,
    /// Whether the document of version 1 has a change.
    has_change: bool,
}

/// A column with its number, its field and its value.
type Cell<'c> = (usize, &'c Column, &'c Field, String);

impl Wal2Json {
    pub fn new(options: &[PluginOption]) -> Result<Wal2Json> {
        let mut options = Options::new(options)?;
        options.is_pretty &= !options.is_version_2;
        Ok(Wal2Json {
            options,
            fields: FxHashMap::default(),
            selected: Rc::new([]),
            has_change: false,
        })
    }

    fn fields_of(&self, relation: &Relation, out: &Output<'_, '_>) -> Result<Rc<[Field]>> {
        let (directory, key) = (out.names.directory()?, primary_key(&relation.table));
        let field = |column: &Column| {
            let (ty, modifier) = match self.options.base_types {
                true => (column.sql.ty, column.sql.modifier),
                false => column.sql.declared(),
            };
            let name = match (self.options.typmod, self.options.is_version_2) {
                (true, _) | (false, true) => directory.type_text(ty, modifier),
                (false, false) => ty.name().to_owned(),
            };
            // A name that is quoted as a whole counts as a JSON string already.
            let is_string =
                name.starts_with('"') && name.ends_with('"') && name.matches('"').count() == 2;
            Field {
                name: string(&column.sql.name),
                ty: if is_string { name } else { string(&name) },
                type_oid: ty.oid(),
                is_primary: key.contains(&column.position),
            }
        };
        Ok(relation.columns.iter().map(field).collect())
    }

    fn value(&self, column: &Column, row: &[Value], out: &Output<'_, '_>) -> Result<String> {
        let text = out
            .names
            .text(column, row)?
            .filter(|_| !column.sql.is_virtual);
        let ty = if self.options.base_types && !self.options.is_version_2 {
            column.sql.ty
        } else {
            column.sql.declared().0
        };
        Ok(match text {
            None => "null".to_owned(),
            Some(text) if ty == Type::Bool => (text == "t").to_string(),
            Some(text) if is_number(ty) && !self.options.numbers_as_strings => match &*text {
                "NaN" | "Infinity" | "-Infinity" => "null".to_owned(),
                _ => text,
            },
            Some(text) if ty == Type::Bytea => string(text.strip_prefix("\\x").unwrap_or(&text)),
            Some(text) => string(&text),
        })
    }

    /// The cells of a row. An old one has only its replica identity.
    fn cells<'c>(
        &'c self,
        relation: &'c Relation,
        row: &[Value],
        is_old: bool,
        out: &Output<'_, '_>,
    ) -> Result<Vec<Cell<'c>>> {
        let all = (1..).zip(relation.columns.iter().zip(self.selected.iter()));
        let is_sent = |column: &Column| {
            !is_old
                || column.is_key && (self.options.is_version_2 || !row[column.position].is_null())
        };
        all.filter(|(_, (column, _))| is_sent(column))
            .map(|(number, (column, field))| {
                Ok((number, column, field, self.value(column, row, out)?))
            })
            .collect()
    }

    fn array(&self, items: impl Iterator<Item = String>) -> String {
        format!(
            "[{}]",
            Vec::from_iter(items).join(if self.options.is_pretty { ", " } else { "," })
        )
    }

    /// The members of an object that lies within `depth` others, after its opening brace.
    fn members(&self, members: &[Member], depth: usize) -> String {
        let (indent, space) = match self.options.is_pretty {
            true => (format!("\n{}", "\t".repeat(depth + 1)), " "),
            false => (String::new(), ""),
        };
        let all = members
            .iter()
            .map(|(name, value)| format!("{indent}\"{name}\":{space}{value}"));
        Vec::from_iter(all).join(",")
    }

    fn line_break(&self, depth: usize) -> String {
        if self.options.is_pretty {
            format!("\n{}", "\t".repeat(depth))
        } else {
            String::new()
        }
    }

    fn object(&self, members: &[Member], depth: usize) -> String {
        format!(
            "{{{}{}}}",
            self.members(members, depth),
            self.line_break(depth)
        )
    }

    fn table_members(&self, relation: &Relation) -> impl Iterator<Item = Member> {
        let name = &relation.outline().name;
        let schema = self
            .options
            .schemas
            .then(|| ("schema", string(&name.schema)));
        schema.into_iter().chain([("table", string(&name.name))])
    }

    /// The first members of a document of version 2.
    fn head(&self, action: &str, lsn: u64, out: &Output<'_, '_>) -> Vec<Member> {
        let (of, mut all) = (&self.options, vec![("action", string(action))]);
        let known = |value: String| {
            if out.has_begun {
                value
            } else {
                "null".to_owned()
            }
        };
        all.extend(of.xids.then(|| ("xid", known(out.commit.xid.to_string()))));
        all.extend(
            of.timestamp
                .then(|| ("timestamp", known(string(&out.commit_time())))),
        );
        all.extend(of.origin.then(|| ("origin", known(origin_number(out)))));
        all.extend(of.lsn.then(|| ("lsn", string(&lsn_text(lsn)))));
        all
    }

    /// Sends the `B` or the `C` of version 2.
    fn send_border(&self, action: &str, out: &mut Output<'_, '_>) -> Result<()> {
        if !self.options.transaction {
            return Ok(());
        }
        let mut all = self.head(action, out.commit.lsn, out);
        all.extend(
            self.options
                .lsn
                .then(|| ("nextlsn", string(&lsn_text(out.commit.end)))),
        );
        out.put(&self.object(&all, 0));
        if action == "C" {
            out.send_last()
        } else {
            out.send()
        }
    }

    /// Begins a document of version 1.
    fn open(&mut self, mut members: Vec<Member>, out: &mut Output<'_, '_>) {
        members.push(("change", "[".to_owned()));
        out.put(&format!("{{{}", self.members(&members, 0)));
        self.has_change = false;
    }

    fn close(&self, is_own_piece: bool, out: &mut Output<'_, '_>) {
        let first = self.line_break(1);
        out.put(if is_own_piece {
            first.trim_start_matches('\n')
        } else {
            &first
        });
        out.put(&format!("]{}}}", self.line_break(0)));
    }

    fn begin(&mut self, out: &mut Output<'_, '_>) -> Result<()> {
        if std::mem::replace(&mut out.has_begun, true) {
            return Ok(());
        } else if self.options.is_version_2 {
            return self.send_border("B", out);
        }
        let (of, mut all) = (&self.options, Vec::new());
        all.extend(of.xids.then(|| ("xid", out.commit.xid.to_string())));
        all.extend(
            of.lsn
                .then(|| ("nextlsn", string(&lsn_text(out.commit.end)))),
        );
        all.extend(
            of.timestamp
                .then(|| ("timestamp", string(&out.commit_time()))),
        );
        all.extend(of.origin.then(|| ("origin", origin_number(out))));
        self.open(all, out);
        if self.options.in_chunks {
            out.send()
        } else {
            Ok(())
        }
    }

    /// Adds a change to the document of version 1.
    fn add(
        &mut self,
        members: &[Member],
        is_own_piece: bool,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        let indent = self.line_break(2);
        out.put(if is_own_piece {
            indent.trim_start_matches('\n')
        } else {
            &indent
        });
        if std::mem::replace(&mut self.has_change, true) {
            out.put(",");
        }
        let change = self.object(members, 2);
        if out.buffer.len() + change.len() > DOCUMENT_BYTES_MAX {
            let message = "the transaction exceeds 1 GB as one JSON document; use format-version 2 or write-in-chunks";
            return fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
        } else if out.buffer.len() + change.len() > out.buffer.capacity() {
            aurora_memory::reserve(2 * out.buffer.len() + change.len())?;
        }
        out.put(&change);
        if is_own_piece { out.send() } else { Ok(()) }
    }

    /// Sends a change in either version. `kind` is its word in version 1.
    fn send(
        &mut self,
        (action, kind): (&str, &str),
        rest: Vec<Member>,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        if self.options.is_version_2 {
            out.put(&self.object(&[self.head(action, out.lsn, out), rest].concat(), 0));
            return out.send();
        }
        let is_own_piece = self.options.in_chunks && out.has_begun;
        self.add(
            &[vec![("kind", string(kind))], rest].concat(),
            is_own_piece,
            out,
        )
    }

    fn type_members(&self, field: &Field) -> Vec<Member> {
        let mut all = vec![("name", field.name.clone())];
        all.extend(self.options.types.then(|| ("type", field.ty.clone())));
        all.extend(
            self.options
                .type_oids
                .then(|| ("typeoid", field.type_oid.to_string())),
        );
        all
    }

    fn rows_of_version_2(&self, new: Option<&[Cell<'_>]>, old: Option<&[Cell<'_>]>) -> Vec<Member> {
        let of = &self.options;
        let list = |cells: &[Cell<'_>], is_new: bool| {
            self.array(cells.iter().map(|(number, column, field, value)| {
                let mut all = self.type_members(field);
                all.push(("value", value.clone()));
                all.extend(
                    (is_new && of.not_null).then(|| ("optional", column.sql.nullable.to_string())),
                );
                all.extend((is_new && of.positions).then(|| ("position", number.to_string())));
                self.object(&all, 0)
            }))
        };
        let mut all = Vec::from_iter(new.map(|cells| ("columns", list(cells, true))));
        all.extend(old.map(|cells| ("identity", list(cells, false))));
        let key = self.selected.iter().filter(|field| field.is_primary);
        all.extend(of.primary_key.then(|| {
            (
                "pk",
                self.array(key.map(|of| self.object(&self.type_members(of), 0))),
            )
        }));
        all
    }

    fn rows_of_version_1(
        &self,
        identity: &Identity,
        new: Option<&[Cell<'_>]>,
        old: Option<&[Cell<'_>]>,
    ) -> Vec<Member> {
        let (of, mut all) = (&self.options, Vec::new());
        let list =
            |cells: &[Cell<'_>], part: fn(&Cell<'_>) -> String| self.array(cells.iter().map(part));
        let named = |[names, types, oids]: [&'static str; 3], cells: &[Cell<'_>]| {
            let mut all = vec![(names, list(cells, |cell| cell.2.name.clone()))];
            all.extend(
                of.types
                    .then(|| (types, list(cells, |cell| cell.2.ty.clone()))),
            );
            all.extend(
                of.type_oids
                    .then(|| (oids, list(cells, |cell| cell.2.type_oid.to_string()))),
            );
            all
        };
        if let Some(cells) = new {
            all = named(["columnnames", "columntypes", "columntypeoids"], cells);
            all.extend(
                of.positions
                    .then(|| ("columnpositions", list(cells, |cell| cell.0.to_string()))),
            );
            all.extend(of.not_null.then(|| {
                (
                    "columnoptionals",
                    list(cells, |cell| cell.1.sql.nullable.to_string()),
                )
            }));
            all.push(("columnvalues", list(cells, |cell| cell.3.clone())));
        }
        if of.primary_key && identity.letter == 'd' && identity.exists() {
            let key = || self.selected.iter().filter(|field| field.is_primary);
            let types = key().filter(|_| of.types).map(|field| field.ty.clone());
            let members = [
                ("pknames", self.array(key().map(|field| field.name.clone()))),
                ("pktypes", self.array(types)),
            ];
            all.push(("pk", self.object(&members, 3)));
        }
        if let Some(cells) = old {
            let mut members = named(["keynames", "keytypes", "keytypeoids"], cells);
            members.push(("keyvalues", list(cells, |cell| cell.3.clone())));
            all.push(("oldkeys", self.object(&members, 3)));
        }
        all
    }
}

impl Plugin for Wal2Json {
    fn is_binary(&self) -> bool {
        false
    }

    fn is_only_local(&self) -> bool {
        false
    }

    fn forget(&mut self) {
        self.fields.clear();
    }

    fn select(&mut self, relation: &Rc<Relation>, out: &mut Output<'_, '_>) -> Result<bool> {
        if !self.fields.contains_key(&Rc::as_ptr(relation)) {
            let is_sent = self.options.has_table(&relation.outline().name);
            let fields = is_sent.then(|| self.fields_of(relation, out)).transpose()?;
            self.fields.insert(Rc::as_ptr(relation), fields);
        }
        let Some(fields) = &self.fields[&Rc::as_ptr(relation)] else {
            return Ok(false);
        };
        self.selected = fields.clone();
        Ok(true)
    }

    fn sends_every_row_change(&self) -> bool {
        matches!(self.options.operations, [true, true, true, _])
    }

    fn change(
        &mut self,
        relation: &Relation,
        step: RowStep<'_>,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        let (operation, action, old, new) = match step {
            RowStep::Insert(new) => (Operation::Insert, "I", None, Some(new)),
            RowStep::Update(old, new) => (Operation::Update, "U", Some(old), Some(new)),
            RowStep::Delete(old) => (Operation::Delete, "D", Some(old), None),
        };
        let (kind, outline) = (Operation::NAMES[operation as usize], relation.outline());
        if !self.options.operations[operation as usize] {
            return Ok(());
        } else if old.is_some() && !outline.identity.exists() {
            let (verb, name) = (kind.to_ascii_uppercase(), &outline.name);
            let message = format!(
                "no tuple identifier for {verb} in table \"{}\".\"{}\"",
                name.schema, name.name
            );
            out.names
                .slots
                .settings
                .notify("WARNING", SqlState("01000"), message);
            return Ok(());
        }
        self.begin(out)?;
        let new = new
            .map(|row| self.cells(relation, row, false, out))
            .transpose()?;
        let old = old
            .map(|row| self.cells(relation, row, true, out))
            .transpose()?;
        let rows = match self.options.is_version_2 {
            true => self.rows_of_version_2(new.as_deref(), old.as_deref()),
            false => self.rows_of_version_1(&outline.identity, new.as_deref(), old.as_deref()),
        };
        let members = self.table_members(relation).chain(rows).collect();
        self.send((action, kind), members, out)
    }

    fn truncate(
        &mut self,
        relations: &[Rc<Relation>],
        _: TruncateOptions,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        for relation in relations {
            if self.options.operations[Operation::Truncate as usize]
                && self.options.has_table(&relation.outline().name)
            {
                self.begin(out)?;
                let members = self.table_members(relation).collect();
                self.send(("T", "truncate"), members, out)?;
            }
        }
        Ok(())
    }

    fn message(&mut self, message: &Message<'_>, out: &mut Output<'_, '_>) -> Result<()> {
        if !self.options.has_prefix(message.prefix) {
            return Ok(());
        }
        let members = vec![
            ("transactional", message.is_transactional.to_string()),
            ("prefix", string(message.prefix)),
            ("content", string(&String::from_utf8_lossy(message.content))),
        ];
        if message.is_transactional {
            self.begin(out)?;
        } else if !self.options.is_version_2 {
            self.open(Vec::new(), out);
            self.send(("M", "message"), members, out)?;
            self.close(false, out);
            return out.send();
        }
        self.send(("M", "message"), members, out)
    }

    fn commit(&mut self, out: &mut Output<'_, '_>) -> Result<()> {
        if !out.has_begun && !self.options.empty_transactions {
            return Ok(());
        }
        self.begin(out)?;
        if self.options.is_version_2 {
            return self.send_border("C", out);
        }
        self.close(self.options.in_chunks, out);
        out.send_last()
    }
}
