//! VACUUM, ANALYZE, REINDEX, CLUSTER and CHECKPOINT.

use aurora_datum::{Result, SqlState};
use sqlparser::tokenizer::Token;

use crate::error::{fail, syntax_error};
use crate::syntax::object_tree::{ObjectKind, Path};
use crate::syntax::reader::Reader;

const VACUUM_OPTIONS: &str = "full freeze verbose analyze analyse disable_page_skipping skip_locked index_cleanup process_toast truncate parallel \
    process_main buffer_usage_limit skip_database_stats only_database_stats";
/// The options of VACUUM that ONLY_DATABASE_STATS excludes.
const TABLE_OPTIONS: &str =
    "full freeze analyze analyse disable_page_skipping skip_locked skip_database_stats";

#[derive(Debug)]
pub struct Maintenance {
    pub tag: &'static str,
    /// Whether it cannot be part of a transaction block.
    pub runs_alone: bool,
    pub work: MaintenanceWork,
}

#[derive(Debug)]
pub enum MaintenanceWork {
    /// VACUUM or ANALYZE of tables. Without any, it is about all of the database.
    Tables {
        tables: Vec<MaintainedTable>,
        analyzes: bool,
        vacuums: bool,
        /// The value of BUFFER_USAGE_LIMIT.
        buffer_limit: Option<String>,
    },
    /// The flag is CONCURRENTLY. The name of the database may be empty.
    Reindex(ObjectKind, Path, bool),
    /// It may name the database.
    ReindexSystem(Path),
    /// The table, and the index if one is named.
    Cluster(Option<(Path, Option<String>)>),
    Checkpoint,
}

#[derive(Debug)]
pub struct MaintainedTable {
    pub name: Path,
    /// Whether its partitions are left out.
    pub is_only: bool,
    pub columns: Vec<String>,
}

#[derive(Default)]
struct Options {
    /// Those that are switched on.
    on: Vec<&'static str>,
    buffer_limit: Option<String>,
}

impl Options {
    fn has_any(&self, names: &str) -> bool {
        names.split(' ').any(|name| self.on.contains(&name))
    }
}

fn conflicting<T>(message: &str) -> Result<T> {
    fail(SqlState::FEATURE_NOT_SUPPORTED, message)
}

impl Reader<'_> {
    /// Returns `None` for any other kind of statement.
    pub(in crate::syntax) fn maintenance(&mut self) -> Result<Option<Maintenance>> {
        let (tag, (runs_alone, work)) = if self.take("vacuum") {
            ("VACUUM", (true, self.vacuum()?))
        } else if self.take("analyze") || self.take("analyse") {
            let options =
                self.maintenance_options("verbose skip_locked buffer_usage_limit", "verbose")?;
            let work = MaintenanceWork::Tables {
                tables: self.maintained_tables(true)?,
                analyzes: true,
                vacuums: false,
                buffer_limit: options.buffer_limit,
            };
            ("ANALYZE", (false, work))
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

    /// Reads any of `listed` in parentheses, or else those of `bare` in their order.
    fn maintenance_options(&mut self, listed: &'static str, bare: &'static str) -> Result<Options> {
        let mut options = Options::default();
        if !self.is_at_paren() {
            (options.on).extend(bare.split_whitespace().filter(|word| self.take(word)));
            return Ok(options);
        }
        self.bracketed(|list| {
            let mut item = list.list_item()?;
            let name = item.name()?;
            let Some(option) = listed.split(' ').find(|known| *known == name) else {
                return syntax_error(format!("unrecognized option \"{name}\""));
            };
            let is_on = match option {
                "tablespace" => item.tablespace().map(|()| true)?,
                "parallel" => item.integer()? > 0,
                "buffer_usage_limit" => {
                    options.buffer_limit = Some(item.value()?);
                    true
                }
                _ if item.rest.is_empty() => true,
                _ => match item.value()?.to_ascii_lowercase().as_str() {
                    "true" | "on" | "1" | "auto" => true,
                    "false" | "off" | "0" => false,
                    _ => {
                        return syntax_error(format!("{name} requires a Boolean value"));
                    }
                },
            };
            options.on.extend(is_on.then_some(option));
            item.check_finished()
        })?;
        Ok(options)
    }

    fn vacuum(&mut self) -> Result<MaintenanceWork> {
        let options =
            self.maintenance_options(VACUUM_OPTIONS, "full freeze verbose analyze analyse")?;
        let analyzes = options.has_any("analyze analyse");
        let tables = self.maintained_tables(analyzes)?;
        let vacuums = !options.has_any("only_database_stats");
        if options.buffer_limit.is_some() && options.has_any("full") && !analyzes {
            return conflicting("BUFFER_USAGE_LIMIT cannot be specified for VACUUM FULL");
        } else if !vacuums && !tables.is_empty() {
            return conflicting("ONLY_DATABASE_STATS cannot be specified with a list of tables");
        } else if !vacuums && options.has_any(TABLE_OPTIONS) {
            return conflicting(
                "ONLY_DATABASE_STATS cannot be specified with other VACUUM options",
            );
        }
        Ok(MaintenanceWork::Tables {
            tables,
            analyzes,
            vacuums,
            buffer_limit: options.buffer_limit,
        })
    }

    fn maintained_tables(&mut self, analyzes: bool) -> Result<Vec<MaintainedTable>> {
        let mut tables = Vec::new();
        while !self.rest.is_empty() && (tables.is_empty() || self.take_token(&Token::Comma)) {
            let is_only = self.take("only");
            let is_bracketed = is_only && self.take_token(&Token::LParen);
            let name = self.path()?;
            if is_bracketed {
                self.expect(&Token::RParen)?;
            } else if !is_only {
                self.take_token(&Token::Mul);
            }
            let columns = self
                .is_at_paren()
                .then(|| self.bracketed(Self::identifier))
                .transpose()?;
            if columns.is_some() && !analyzes {
                return conflicting(
                    "ANALYZE option must be specified when a column list is provided",
                );
            }
            tables.push(MaintainedTable {
                name,
                is_only,
                columns: columns.unwrap_or_default(),
            });
        }
        Ok(tables)
    }

    fn optional_path(&mut self) -> Result<Path> {
        match self.rest {
            [] => Ok(Path::new()),
            _ => self.path(),
        }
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
            if self.take("concurrently") || options.has_any("concurrently") {
                return Err(aurora_datum::Error::unsupported(
                    "REINDEX SYSTEM CONCURRENTLY",
                ));
            }
            return Ok((true, MaintenanceWork::ReindexSystem(self.optional_path()?)));
        }
        let kind = self.expect_choice(kinds)?;
        let is_concurrent = self.take("concurrently") || options.has_any("concurrently");
        let name = match kind {
            Database => self.optional_path()?,
            _ => self.path()?,
        };
        let work = MaintenanceWork::Reindex(kind, name, is_concurrent);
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
