//! DROP, TRUNCATE and EXCHANGE PARTITION, as deletes and inserts that fire no triggers.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, Type, Zone};
use aurora_sql_binder::bind;
use aurora_sql_catalog::mysql::mysql_name;
use aurora_sql_catalog::{FullName, Guarded};
use aurora_sql_execute::{Execution, Inputs, RowFile};
use aurora_sql_plan::Statement;
use aurora_sql_syntax::{Parsed, Privileges, mysql, refuse};

use super::design::Design;
use super::fault;
use crate::schema::Ddl;

/// A table with some of its partitions, or with all.
fn selection(table: &FullName, partitions: &[String]) -> String {
    let name = format!(
        "{}.{}",
        mysql_name(&table.database),
        mysql_name(&table.name)
    );
    match partitions {
        [] => name,
        _ => format!(
            "{name} PARTITION ({})",
            Vec::from_iter(partitions.iter().map(|of| mysql_name(of))).join(", ")
        ),
    }
}

impl Ddl<'_> {
    /// The value of an expression that names nothing.
    pub(super) fn constant(&self, text: &str) -> Result<Datum> {
        let (mut query, _) = self.bind_mysql_query(&format!("SELECT {text}"))?;
        refuse(&[(
            !query.needs.privileges.is_empty(),
            "a table or a stored function in the VALUES of a partition",
        )])?;
        self.optimize(&mut query)?;
        let mut row = Vec::new();
        self.start_query(query)?.fetch(self.waiter.0, 1, &mut row)?;
        Ok(row.pop().unwrap_or_default())
    }

    /// The caller has checked the privileges.
    fn plan_on_rows(&self, text: &str, parameters: &[Type]) -> Result<Arc<Statement>> {
        let Parsed::Sql(tree) = mysql::parse(text)? else {
            return Err(Error::unsupported("this action on partitions"));
        };
        let mut statement = self
            .binding(|names| bind(text, &tree, names, parameters))
            .map_err(Error::without_position)?;
        for table in &statement.tables {
            refuse(&[(
                self.authority()?.is_limited_by_policies(table.table()),
                "this action under row security",
            )])?;
        }
        statement.needs.privileges.clear();
        self.optimize(&mut statement)?;
        Ok(Arc::new(statement))
    }

    /// With these settings, a value that is read and written again stays the same.
    fn start_on_rows(
        &self,
        statement: Arc<Statement>,
        parameters: Vec<Datum>,
    ) -> Result<Execution> {
        let mut settings = self.settings.clone();
        let own = Arc::make_mut(&mut settings);
        (own.has_replica_role, own.mysql.no_auto_value_on_zero) = (true, true);
        let context = Context {
            zone: Zone::utc(),
            ..self.context.clone()
        };
        Execution::start(
            Inputs {
                settings,
                context,
                ..self.inputs(statement, parameters)
            },
            self.waiter.0,
        )
    }

    pub(super) fn delete_partition_rows(
        &self,
        design: &Design,
        partitions: &[String],
    ) -> Result<()> {
        self.require_mysql(
            &Guarded::Table(self.table(&design.name.stored())?.table().clone()),
            "DROP",
        )?;
        self.start_on_rows(
            self.plan_on_rows(
                &format!("DELETE FROM {}", selection(&design.name, partitions)),
                &[],
            )?,
            Vec::new(),
        )
        .map(drop)
    }

    pub(super) fn exchange_partition(
        &self,
        design: &Design,
        partition: &String,
        other: &FullName,
    ) -> Result<()> {
        let table = self.lock_for(other, "ALTER")?;
        let other = &self.design_of(table.table())?;
        let shape = |of: &Design| {
            Vec::from_iter(of.columns.iter().map(|of| {
                (
                    of.name().to_owned(),
                    of.ty.clone(),
                    of.sql.nullable,
                    of.sql.collation(),
                )
            }))
        };
        if other.partitioning.is_some() {
            return fault(1732, "Table to exchange with partition is partitioned");
        } else if !other.foreign_keys.is_empty() || !table.table().definition.referenced.is_empty()
        {
            return fault(
                1740,
                "Table to exchange with partition has foreign key references",
            );
        } else if shape(design) != shape(other) {
            return fault(1736, "Tables have different definitions");
        }
        let names = Vec::from_iter(
            design
                .columns
                .iter()
                .filter(|of| of.sql.generation.is_none())
                .map(|of| mysql_name(of.name())),
        );
        let (sides, mut taken) = (
            [(design, std::slice::from_ref(partition)), (other, &[][..])],
            Vec::new(),
        );
        for (side, partitions) in sides {
            for privilege in [Privileges::SELECT, Privileges::INSERT] {
                self.require_on(self.table(&side.name.stored())?.table(), privilege)?;
            }
            let query = self.plan_on_rows(
                &format!(
                    "SELECT {} FROM {}",
                    names.join(", "),
                    selection(&side.name, partitions)
                ),
                &[],
            )?;
            let types = Vec::from_iter(query.columns.iter().flatten().map(|of| of.ty));
            let (mut execution, mut rows, mut row) = (
                self.start_on_rows(query, Vec::new())?,
                RowFile::new(Some(self.txn), names.len()),
                Vec::new(),
            );
            while execution.fetch(self.waiter.0, 1, &mut row)? == 1 {
                rows.push(row.drain(..))?;
            }
            self.delete_partition_rows(side, partitions)?;
            taken.insert(0, (types, rows));
        }
        for ((side, partitions), (types, mut rows)) in sides.into_iter().zip(taken) {
            let insert = self.plan_on_rows(
                &format!(
                    "INSERT INTO {} SET {} = ?",
                    selection(&side.name, partitions),
                    names.join(" = ?, ")
                ),
                &types,
            )?;
            for index in 0..rows.len() {
                self.start_on_rows(insert.clone(), rows.row(index)?.to_vec())
                    .map_err(|error| match error.mysql_number() {
                        Some(1748) => error.mysql(1737),
                        _ => error,
                    })?;
            }
        }
        Ok(())
    }
}
