//! VACUUM, ANALYZE, REINDEX, CLUSTER and CHECKPOINT.

use aurora_datum::{Result, SqlState};
use sqlparser::tokenizer::Token;

use crate::error::{fail, syntax_error};
use crate::syntax::object_tree::{ObjectKind, Path};
use crate::syntax::reader::Reader;

const VACUUM_OPTIONS: &str = "full freeze verbose analyze analyse disable_page_skipping skip_locked index_cleanup process_toast truncate parallel";

#[derive(Debug)]
pub struct Maintenance {
    pub tag: &'static str,
    /// Whether it cannot be part of a transaction block.
    pub runs_alone: bool,
    pub work: MaintenanceWork,
}

#[derive(Debug)]
pub enum MaintenanceWork {
    /// VACUUM or ANALYZE of tables, each with a list of columns. Without any, it is about all of the database.
    Tables {
        tables: Vec<(Path, Vec<String>)>,
        analyzes: bool,
        vacuums: bool,
    },
    /// The flag is CONCURRENTLY.
    Reindex(ObjectKind, Path, bool),
    /// It names the database.
    ReindexSystem(Path),
    /// The table, and the index if one is named.
    Cluster(Option<(Path, Option<String>)>),
    Checkpoint,
}

impl Reader<'_> {
    /// Returns `None` for any other kind of statement.
    pub(in crate::syntax) fn maintenance(&mut self) -> Result<Option<Maintenance>> {
        let (tag, (runs_alone, work)) = if self.take("vacuum") {
            let options =
                self.maintenance_options(VACUUM_OPTIONS, "full freeze verbose analyze analyse")?;
            let analyzes = options.contains(&"analyze") || options.contains(&"analyse");
            ("VACUUM", (true, self.maintained_tables(analyzes, true)?))
        } else if self.take("analyze") || self.take("analyse") {
            self.maintenance_options("verbose skip_locked", "verbose")?;
            ("ANALYZE", (false, self.maintained_tables(true, false)?))
        } else if self.take("reindex") {
            ("REINDEX", self.reindex()?)
        } else if self.take("cluster") {
            let table = self.clustered_table()?;
            (
                "CLUSTER",
                (table.is_none(), MaintenanceWork::Cluster(table)),
            )
        } else if self.take("checkpoint") {
            ("CHECKPOINT", (false, MaintenanceWork::Checkpoint))
        } else {
            return Ok(None);
        };
        Ok(Some(Maintenance {
            tag,
            runs_alone,
            work,
        }))
    }

    /// The options that are switched on: any of `listed` in parentheses, or else those of `bare` in their order.
    fn maintenance_options(
        &mut self,
        listed: &'static str,
        bare: &'static str,
    ) -> Result<Vec<&'static str>> {
        if !self.is_at_paren() {
            return Ok(bare
                .split_whitespace()
                .filter(|word| self.take(word))
                .collect());
        }
        let options = self.bracketed(|list| {
            let mut item = list.list_item()?;
            let name = item.name()?;
            let Some(option) = listed.split(' ').find(|known| *known == name) else {
                return syntax_error(format!("unrecognized option \"{name}\""));
            };
            let is_on = match option {
                "tablespace" => item.tablespace().map(|()| true)?,
                "parallel" => item.integer()? > 0,
                _ if item.rest.is_empty() => true,
                _ => match item.value()?.to_ascii_lowercase().as_str() {
                    "true" | "on" | "1" | "auto" => true,
                    "false" | "off" | "0" => false,
                    _ => {
                        return syntax_error(format!("{name} requires a Boolean value"));
                    }
                },
            };
            item.check_finished().map(|()| is_on.then_some(option))
        })?;
        Ok(options.into_iter().flatten().collect())
    }

    fn maintained_tables(&mut self, analyzes: bool, vacuums: bool) -> Result<MaintenanceWork> {
        let mut tables = Vec::new();
        while !self.rest.is_empty() && (tables.is_empty() || self.take_token(&Token::Comma)) {
            let name = self.path()?;
            let columns = self
                .is_at_paren()
                .then(|| self.bracketed(Self::identifier))
                .transpose()?;
            if columns.is_some() && !analyzes {
                return fail(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    "ANALYZE option must be specified when a column list is provided",
                );
            }
            tables.push((name, columns.unwrap_or_default()));
        }
        Ok(MaintenanceWork::Tables {
            tables,
            analyzes,
            vacuums,
        })
    }

    /// Also returns whether the statement runs alone.
    fn reindex(&mut self) -> Result<(bool, MaintenanceWork)> {
        use ObjectKind::{Database, Index, Schema, Table};
        let options = self.maintenance_options("concurrently tablespace verbose", "")?;
        let kinds = [
            ("index", Index),
            ("table", Table),
            ("schema", Schema),
            ("database", Database),
        ];
        if self.take("system") {
            if self.take("concurrently") || options.contains(&"concurrently") {
                return Err(aurora_datum::Error::unsupported(
                    "REINDEX SYSTEM CONCURRENTLY",
                ));
            }
            return Ok((true, MaintenanceWork::ReindexSystem(self.path()?)));
        }
        let kind = self.expect_choice(kinds)?;
        let is_concurrent = self.take("concurrently") || options.contains(&"concurrently");
        let work = MaintenanceWork::Reindex(kind, self.path()?, is_concurrent);
        Ok((is_concurrent || matches!(kind, Schema | Database), work))
    }

    fn clustered_table(&mut self) -> Result<Option<(Path, Option<String>)>> {
        self.maintenance_options("verbose", "verbose")?;
        if self.rest.is_empty() {
            return Ok(None);
        }
        let mut first = self.path()?;
        Ok(Some(match first.len() == 1 && self.take("on") {
            true => (self.path()?, first.pop()),
            false => (first, self.read_after("using", Self::identifier)?),
        }))
    }
}
