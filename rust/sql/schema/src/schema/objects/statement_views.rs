//! The views and functions of the extension `pg_stat_statements`. As in PostgreSQL they are ordinary objects, so their
//! privileges can be changed and other objects can depend on them.

use aurora_datum::{Error, Result, quoted};
use aurora_sql_catalog::is_system_schema;

use crate::schema::Ddl;

impl Ddl<'_> {
    /// Refuses a role or a schema that cannot have the extension.
    pub(super) fn check_statement_views(&self, schema: &str) -> Result<()> {
        self.require_superuser("the extension pg_stat_statements")?;
        match is_system_schema(schema) {
            true => Err(
                Error::unsupported(format!("pg_stat_statements in the schema {schema}"))
                    .with_hint("name another schema, such as public"),
            ),
            false => Ok(()),
        }
    }

    pub(super) fn create_statement_views(&self, schema: &str) -> Result<()> {
        let [view, info, reset] = ["", "_info", "_reset"]
            .map(|end| format!("{}.pg_stat_statements{end}", quoted(schema)));
        let source = "pg_catalog.aurora_stat_statements";
        let columns = || {
            let all = aurora_sql_system::columns_of("aurora_stat_statements");
            all.filter(|(name, _)| !name.starts_with("blk_"))
        };
        let names = Vec::from_iter(columns().map(|(name, _)| format!("\"{name}\"")));
        let declared = Vec::from_iter(columns().map(|(name, ty)| format!("OUT \"{name}\" {ty}")));
        let selected = Vec::from_iter(columns().map(|(name, _)| match name {
            "query" => "CASE WHEN $1 THEN s.query END".to_owned(),
            _ => format!("s.\"{name}\""),
        }));
        let statements = [
            format!(
                "CREATE VIEW {view} AS SELECT {} FROM {source}",
                names.join(", ")
            ),
            format!("CREATE VIEW {info} AS SELECT * FROM {source}_info"),
            format!("GRANT SELECT ON {view}, {info} TO PUBLIC"),
            format!(
                "CREATE FUNCTION {view}(showtext boolean, {}) RETURNS SETOF record LANGUAGE sql STRICT STABLE \
                 AS 'SELECT {} FROM {source} AS s'",
                declared.join(", "),
                selected.join(", ")
            ),
            format!(
                "CREATE FUNCTION {info}(OUT dealloc bigint, OUT stats_reset timestamptz) RETURNS record LANGUAGE sql STRICT STABLE \
                 AS 'SELECT * FROM {source}_info'"
            ),
            format!(
                "CREATE FUNCTION {reset}(userid oid DEFAULT 0, dbid oid DEFAULT 0, queryid bigint DEFAULT 0, \
                 minmax_only boolean DEFAULT false) RETURNS timestamptz LANGUAGE sql STRICT SECURITY DEFINER AS 'SELECT {source}_reset($1, $2, $3, $4)'"
            ),
            format!("REVOKE ALL ON FUNCTION {reset}(oid, oid, bigint, boolean) FROM PUBLIC"),
        ];
        self.allow_format_17()?;
        self.run_each(&statements)
    }

    /// Replaces the views and functions of an earlier version. As in PostgreSQL, no other object may depend on them.
    pub(super) fn update_statement_views(&self, schema: &str) -> Result<()> {
        self.run_each(&[
            "DROP EXTENSION pg_stat_statements".to_owned(),
            format!(
                "CREATE EXTENSION pg_stat_statements SCHEMA {}",
                quoted(schema)
            ),
        ])
    }

    fn run_each(&self, statements: &[String]) -> Result<()> {
        statements.iter().try_for_each(|text| {
            let part = Ddl {
                text,
                is_alone: false,
                ..*self
            };
            part.run_text().map_err(Error::without_position)
        })
    }
}
