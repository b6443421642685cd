//! `test_decoding`, a line of text for each change. It is the default of `pg_recvlogical`.

use std::rc::Rc;

use aurora_datum::{Modifier, Result, Type, quoted};
use aurora_page::Value;
use aurora_session::TruncateOptions;

use super::{Output, Plugin, PluginOption, is_number, option_flag, unknown_option};
use crate::logical::messages::Message;
use crate::logical::order::RowStep;
use crate::logical::relation::Relation;

#[derive(Default)]
pub(super) struct TestDecoding {
    omits_xids: bool,
    has_timestamps: bool,
    is_binary: bool,
    skips_empty: bool,
    is_only_local: bool,
    /// For the selected relation: the start of its lines, and `name[type]:` for each column.
    head: String,
    labels: Vec<String>,
    selected: Option<Rc<Relation>>,
}

fn table_name(relation: &Relation) -> String {
    let name = &relation.outline().name;
    format!("{}.{}", quoted(&name.schema), quoted(&name.name))
}

impl TestDecoding {
    pub fn new(options: &[PluginOption]) -> Result<TestDecoding> {
        let mut plugin = TestDecoding::default();
        for option in options {
            match option.0.as_str() {
                "include-xids" => plugin.omits_xids = !option_flag(option)?,
                "include-timestamp" => plugin.has_timestamps = option_flag(option)?,
                "force-binary" => plugin.is_binary = option_flag(option)?,
                "skip-empty-xacts" => plugin.skips_empty = option_flag(option)?,
                "only-local" => plugin.is_only_local = option_flag(option)?,
                "stream-changes" => _ = option_flag(option)?,
                _ => return Err(unknown_option(option)),
            }
        }
        Ok(plugin)
    }

    fn put_verb(&self, verb: &str, out: &mut Output<'_, '_>) {
        out.put(verb);
        if !self.omits_xids {
            out.put(&format!(" {}", out.commit.xid));
        }
    }

    fn begin(&self, out: &mut Output<'_, '_>) -> Result<()> {
        if std::mem::replace(&mut out.has_begun, true) {
            return Ok(());
        }
        self.put_verb("BEGIN", out);
        out.send()
    }

    /// An old row has only the values of its replica identity that are not null.
    fn put_row(
        &self,
        relation: &Relation,
        row: &[Value],
        is_old: bool,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        for (column, label) in relation.columns.iter().zip(&self.labels) {
            let text = out
                .names
                .text(column, row)?
                .filter(|_| !column.sql.is_virtual);
            if is_old && (text.is_none() || !column.is_key) {
                continue;
            }
            out.put(label);
            match (text, column.sql.declared().0) {
                (None, _) => out.put("null"),
                (Some(text), Type::Bool) => out.put(if text == "t" { "true" } else { "false" }),
                (Some(text), ty) if is_number(ty) => out.put(&text),
                (Some(text), ty) if matches!(ty.name(), "bit" | "varbit") => {
                    out.put(&format!("B'{text}'"))
                }
                (Some(text), _) => out.put(&format!("'{}'", text.replace('\'', "''"))),
            }
        }
        Ok(())
    }
}

impl Plugin for TestDecoding {
    fn is_binary(&self) -> bool {
        self.is_binary
    }

    fn is_only_local(&self) -> bool {
        self.is_only_local
    }

    fn forget(&mut self) {
        self.selected = None;
    }

    fn select(&mut self, relation: &Rc<Relation>, out: &mut Output<'_, '_>) -> Result<bool> {
        if !self
            .selected
            .as_ref()
            .is_some_and(|of| Rc::ptr_eq(of, relation))
        {
            let directory = out.names.directory()?;
            self.labels = Vec::from_iter(relation.columns.iter().map(|of| {
                let ty = directory.type_text(of.sql.declared().0, Modifier::None);
                // Without a length, these have their standard names here.
                let ty = ty.replace("bpchar", "character").replace("\"bit\"", "bit");
                format!(" {}[{ty}]:", quoted(&of.sql.name))
            }));
            self.head = format!("table {}:", table_name(relation));
            self.selected = Some(relation.clone());
        }
        Ok(true)
    }

    fn sends_every_row_change(&self) -> bool {
        true
    }

    fn change(
        &mut self,
        relation: &Relation,
        step: RowStep<'_>,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        self.begin(out)?;
        out.put(&self.head);
        let identity = &relation.outline().identity;
        match step {
            RowStep::Insert(new) => {
                out.put(" INSERT:");
                self.put_row(relation, new, false, out)?;
            }
            RowStep::Update(old, new) => {
                out.put(" UPDATE:");
                if identity.is_full()
                    || Relation::changes(relation.columns.iter().filter(|of| of.is_key), old, new)
                {
                    out.put(" old-key:");
                    self.put_row(relation, old, true, out)?;
                    out.put(" new-tuple:");
                }
                self.put_row(relation, new, false, out)?;
            }
            RowStep::Delete(old) if identity.exists() => {
                out.put(" DELETE:");
                self.put_row(relation, old, true, out)?;
            }
            RowStep::Delete(_) => out.put(" DELETE: (no-tuple-data)"),
        }
        out.send()
    }

    fn truncate(
        &mut self,
        relations: &[Rc<Relation>],
        options: TruncateOptions,
        out: &mut Output<'_, '_>,
    ) -> Result<()> {
        self.begin(out)?;
        let names = Vec::from_iter(relations.iter().map(|of| table_name(of)));
        let flags = match (options.restarts, options.cascades) {
            (true, true) => "restart_seqs cascade",
            (true, false) => "restart_seqs",
            (false, true) => "cascade",
            (false, false) => "(no-flags)",
        };
        out.put(&format!("table {}: TRUNCATE: {flags}", names.join(", ")));
        out.send()
    }

    fn message(&mut self, message: &Message<'_>, out: &mut Output<'_, '_>) -> Result<()> {
        if message.is_transactional {
            self.begin(out)?;
        }
        out.put(&format!(
            "message: transactional: {} prefix: {}, sz: {} content:",
            u8::from(message.is_transactional),
            message.prefix,
            message.content.len()
        ));
        out.buffer.extend_from_slice(message.content);
        out.send()
    }

    fn commit(&mut self, out: &mut Output<'_, '_>) -> Result<()> {
        if self.skips_empty && !out.has_begun {
            return Ok(());
        }
        self.begin(out)?;
        self.put_verb("COMMIT", out);
        if self.has_timestamps {
            out.put(&format!(" (at {})", out.commit_time()));
        }
        out.send_last()
    }
}
