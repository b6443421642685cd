//! Schema changes as calls to the owner. Each runs the `Database` method of the same name there.

use aurora_engine::{
    Alter, AnnotationChange, CounterState, IndexSpec, NewConstraint, TableRef, TableSpec,
};
use aurora_page::ObjectId;

use crate::call::{AtOwner, owner_calls};
use crate::error::Result;
use crate::table::handle::TableHandle;

fn handle(at: AtOwner<'_>, table: &TableRef) -> Result<TableHandle> {
    let branch = at.cluster.engine().branch();
    let table = at.db.step(at, |engine| engine.resolve(table))?;
    Ok(TableHandle::new(at.db.clone(), table, branch))
}

owner_calls! {
    Write CreateTable { name: String, spec: TableSpec, exist_ok: bool } -> () = |at| {
        at.db.create_table(at, &name, &spec, exist_ok)?;
        // Another process may have created it a moment ago.
        at.db.wait_durable(at, at.cluster.engine().published())?
    };
    Write CreateScratch { name: String, spec: TableSpec } -> () = |at| {
        at.db.create_scratch(at, &name, &spec)?;
        at.db.wait_durable(at, at.cluster.engine().published())?
    };
    Write SetCounter { table: ObjectId, state: CounterState } -> () = |at| at.db.set_counter(at, table, state)?;
    Write AllowDeclarations {} -> () = |at| at.db.allow_declarations(at)?;
    Write AllowFormat8 {} -> () = |at| at.cluster.allow_format_8()?;
    Write AllowFormat10 {} -> () = |at| at.cluster.allow_format_10()?;
    Write AllowFormat13 {} -> () = |at| at.cluster.allow_format_13()?;
    Write AllowFormat14 {} -> () = |at| at.cluster.allow_format_14()?;
    Write AllowFormat16 {} -> () = |at| at.cluster.allow_format_16()?;
    Write AllowFormat17 {} -> () = |at| at.cluster.allow_format_17()?;
    Write DropTable { name: String } -> () = |at| at.db.drop_table(at, &name)?;
    Write DropIfEmpty { table: TableRef } -> () = |at| match handle(at, &table) {
        Ok(table) => at.db.drop_if_empty(at, &table)?,
        // It is no longer that table.
        Err(crate::Error::Cluster(aurora_runtime::Error::Engine(_))) => {}
        Err(error) => return Err(error),
    };
    Write AlterTable { table: String, change: Alter } -> () = |at| at.db.alter_table(at, &table, &change)?;
    Write TruncateTables { tables: Vec<String> } -> () = |at| at.db.truncate_tables(at, &tables)?;
    Write DropIndex { table: TableRef, name: String } -> () = |at| at.db.drop_index(at, &handle(at, &table)?, &name)?;
    Write DropConstraint { table: TableRef, name: String } -> () =
        |at| at.db.drop_constraint(at, &handle(at, &table)?, &name)?;
    Write CreateIndex { table: TableRef, spec: IndexSpec, exist_ok: bool } -> () =
        |at| drop(at.db.create_index(at, &handle(at, &table)?, &spec, exist_ok, |rows| at.report(rows))?);
    Write AddConstraint { table: TableRef, rule: NewConstraint } -> () =
        |at| at.db.add_constraint(at, &handle(at, &table)?, &rule, |rows| at.report(rows))?;
    Write Annotate { table: TableRef, changes: Vec<AnnotationChange> } -> () =
        |at| at.db.annotate(at, &handle(at, &table)?, changes)?;
    Write LinkVectors { table: String } -> () = |at| at.cluster.link_vectors(&table, at.interrupt)?;
    Write Analyze { table: String } -> () = |at| at.db.analyze(at, &table)?;
    Read TableSize { table: String } -> (u64, u64, Vec<(String, u64)>) = |at| {
        let size = at.db.statistics(at, &table)?;
        (size.rows, size.bytes, size.index_bytes)
    };
}
