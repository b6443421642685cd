//! Fills a scratch table by a bulk load. A few rows are cheaper in the transaction's write buffer, and stay with the
//! caller.

use std::sync::Arc;

use aurora_engine::{EncodedRows, Index, PostingSorter, RowScan, Table, TableSpec};
use aurora_page::Value;
use aurora_runtime::LoadOptions;
use aurora_scan::infinity::is_infinite;

use crate::ddl::editor::SchemaEditor;
use crate::error::{Error, Result};
use crate::load::Load;
use crate::step::Waiter;

/// From this many rows on, a load pays.
pub(super) const LOAD_ROWS_MIN: usize = 4096;

pub(super) struct Fill<'t, W> {
    editor: SchemaEditor<'t, W>,
    /// The table that errors name.
    name: String,
    pub scratch: Arc<Table>,
    /// See [`LoadOptions::sort`]. Without a sort, pages are built while the rows arrive.
    pub sort: Option<bool>,
    load: Option<Load<'t>>,
}

/// Has an error name the table that a scratch table is for.
pub(super) fn about(name: &str, error: Error) -> Error {
    match error {
        Error::Cluster(aurora_runtime::Error::Engine(error)) => error.with_table_name(name).into(),
        other => other,
    }
}

impl<'t, W: Waiter> Fill<'t, W> {
    pub fn new(editor: SchemaEditor<'t, W>, name: &str, spec: &TableSpec) -> Result<Fill<'t, W>> {
        let mut reserved = None;
        let hidden = editor.step(|engine, txn| engine.reserve_scratch(txn, &mut reserved))?;
        let scratch = editor
            .txn
            .database()
            .create_scratch(editor.waiter, &hidden, spec);
        Ok(Fill {
            editor,
            name: name.to_owned(),
            scratch: scratch.map_err(|error| about(name, error))?,
            sort: Some(true),
            load: None,
        })
    }

    pub fn is_loading(&self) -> bool {
        self.load.is_some()
    }

    /// Loads the entries of a new index. If they are few, it returns them instead.
    pub fn load_entries(&mut self, table: &Arc<Table>, index: &Index) -> Result<EncodedRows> {
        let (editor, of) = (self.editor, (&**table, index));
        let (mut rows, mut entries) = (RowScan::new(table.clone()), EncodedRows::default());
        let sorter = match index.is_inverted() {
            true => editor.step(|engine, _| Ok(PostingSorter::new(engine)))?,
            false => None,
        };
        let Some(mut sorter) = sorter else {
            while editor.scan(|engine, txn| rows.index(engine, txn, index, &mut entries))? {
                self.load_if_many(&mut entries)?;
            }
            return Ok(entries);
        };
        while editor
            .scan(|engine, txn| rows.step(engine, txn, |row| sorter.push(engine, txn, of, row)))?
        {
        }
        let mut sorted = sorter.finish()?;
        self.sort = Some(false);
        while editor.scan(|engine, _| sorted.read(engine, of, &mut entries))? {
            self.load_if_many(&mut entries)?;
        }
        Ok(entries)
    }

    pub fn load_if_many(&mut self, rows: &mut EncodedRows) -> Result<()> {
        match self.is_loading() || rows.rows().len() >= LOAD_ROWS_MIN {
            true => self.load(rows),
            false => Ok(()),
        }
    }

    /// Moves rows into the load.
    pub fn load(&mut self, rows: &mut EncodedRows) -> Result<()> {
        let (cluster, waiter) = (self.editor.txn.database().cluster()?, self.editor.waiter);
        let (load, scratch) = (&mut self.load, &self.scratch);
        let options = LoadOptions {
            sort: self.sort,
            ..LoadOptions::default()
        };
        let pushed = waiter.block(|interrupt| {
            let load = match load {
                Some(load) => load,
                none => none.insert(cluster.load(scratch, options, interrupt)?),
            };
            rows.rows()
                .try_for_each(|(key, row)| load.push(key, row, interrupt))
        });
        rows.clear();
        pushed.map_err(|error| about(&self.name, error))
    }

    /// Raises the feature level if one of the values that are about to be loaded needs that.
    pub fn allow_values<'v>(&self, mut values: impl Iterator<Item = &'v Value>) -> Result<()> {
        match values.any(|value| is_infinite(value.as_ref())) {
            true => self
                .editor
                .txn
                .database()
                .allow_infinity(self.editor.waiter),
            false => Ok(()),
        }
    }

    /// Ends the load, if one has begun.
    pub fn finish(self) -> Result<Arc<Table>> {
        if let Some(load) = self.load {
            let loaded = self
                .editor
                .waiter
                .block(|interrupt| load.finish(&|_, _, _| false, interrupt));
            loaded.map_err(|error| about(&self.name, error))?;
        }
        Ok(self.scratch)
    }
}
