//! Checks, indexes and generated columns that name a user-defined type, as `CHECK (a::code <> '')` does.
//!
//! Their stored calls have a copy of the type, and the constraints of a domain. Their text has a mark with the type's
//! OID, by which a change of the type finds them and declares them again.

use std::sync::Arc;

use aurora_datum::{Result, Type};
use aurora_engine::{Subject, Table};
use aurora_sql_binder::bind_stored;
use aurora_sql_catalog::{Identity, SqlColumn, note};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{marked_types, with_type_marks};
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::expressions::reads_label;
use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::constraints::Target;
use crate::schema::recompute::Member;

/// The parts of a table that name certain types.
pub(in crate::schema) struct TypeUsers {
    pub table: Arc<Table>,
    /// The names of checks and indexes.
    pub members: Vec<String>,
    /// The positions of generated columns.
    pub columns: Vec<usize>,
}

/// The names and the positions for [`TypeUsers`]. `is_wanted` gets the OID of a type or a routine.
pub(in crate::schema) fn parts_naming(
    table: &Table,
    is_wanted: &dyn Fn(u32) -> bool,
) -> (Vec<String>, Vec<usize>) {
    let names_it = |text: &str| {
        marked_types(text)
            .into_iter()
            .chain(marked_routines(text))
            .any(is_wanted)
    };
    let mut members = Vec::new();
    for ((subject, label), text) in &table.definition.annotations {
        if let Subject::Member(name) = subject
            && note::has_expression(label)
            && names_it(text)
        {
            members.push(name.clone());
        }
    }
    members.dedup();
    let columns = table.generated.iter().map(|of| of.position).filter(|at| {
        let generation = table.declaration(*at).and_then(|of| of.generation.as_ref());
        generation.is_some_and(|of| names_it(&of.text))
    });
    (members, columns.collect())
}

impl TypeUsers {
    pub fn to_members(&self) -> Vec<Member> {
        self.members
            .iter()
            .map(|name| Member::computing(&self.table, name))
            .collect()
    }
}

impl Ddl<'_> {
    /// Binds an expression that a table will store, and keeps others from changing the types that it names.
    pub(in crate::schema) fn bind_stored(
        &self,
        expr: &ast::Expr,
        table: &str,
        columns: &[SqlColumn],
        is_condition: bool,
    ) -> Result<(Expr, usize)> {
        let bind = || {
            self.binding(|names| {
                bind_stored((self.text, Some(names)), expr, table, columns, is_condition)
            })
        };
        let mut bound = bind()?;
        if !bound.types.is_empty() {
            let objects = self.objects()?;
            for object in bound
                .types
                .iter()
                .filter_map(|(_, ty)| objects.get(ty.oid()))
            {
                self.share_object(object)?;
            }
            // A type may have changed during the wait for its lock.
            bound = bind()?;
        }
        Ok((bound.value, bound.slots))
    }

    /// Adds the marks to the text of an expression. The literals of a column's enum need none: they follow the column.
    pub(in crate::schema) fn mark_types(
        &self,
        table: &Target<'_>,
        expr: &ast::Expr,
        text: String,
    ) -> Result<String> {
        let bound = self.binding(|names| {
            bind_stored(
                (self.text, Some(names)),
                expr,
                table.name,
                table.columns,
                false,
            )
        })?;
        let read = bound.value.slots();
        let is_enum_of_column = |ty: Type| {
            let mut columns = table.columns.iter().enumerate();
            ty.as_enum().is_some()
                && columns.any(|(at, of)| read.contains(&at) && of.ty.scalar().oid() == ty.oid())
        };
        if bound.types.iter().all(|(_, ty)| is_enum_of_column(*ty))
            && !bound.value.contains(&reads_label)
        {
            return Ok(text);
        }
        Ok(with_type_marks(&text, &|path| {
            let (_, ty) = bound.types.iter().find(|(written, _)| written == path)?;
            Some(ty.oid())
        }))
    }

    /// Locks the tables whose expressions name the type with an OID, or one that is built from it.
    pub(in crate::schema) fn lock_type_users(&self, oid: u32) -> Result<Vec<TypeUsers>> {
        let objects = self.objects()?;
        let is_wanted = |named| {
            named == oid
                || objects
                    .get(named)
                    .and_then(|of| of.as_routine())
                    .is_some_and(|of| of.types().any(|ty| ty.uses(oid)))
                || objects.type_with(named).is_some_and(|ty| ty.uses(oid))
        };
        let mut tables: Vec<Arc<Table>> = Vec::new();
        for named in objects.with_referring(oid).filter(|of| is_wanted(of.oid)) {
            tables.extend(self.lock_mentioning(named.oid, |table| {
                let (members, columns) = parts_naming(table, &is_wanted);
                (!members.is_empty() || !columns.is_empty())
                    && tables.iter().all(|known| known.id != table.id)
            })?);
        }
        let users = tables.into_iter().map(|table| {
            let (members, columns) = parts_naming(&table, &is_wanted);
            TypeUsers {
                table,
                members,
                columns,
            }
        });
        Ok(users.collect())
    }

    /// Declares the expressions that name a type or a routine again, after it has changed.
    pub(in crate::schema) fn follow_named_type(&self, oid: u32) -> Result<()> {
        self.declare_again(self.lock_type_users(oid)?)
    }

    /// Declares the expressions of a table again whose functions ask for the user, after the table has got a new owner.
    pub(in crate::schema) fn follow_owner(&self, table: &str) -> Result<()> {
        let (objects, table) = (self.objects()?, self.table(table)?.table().clone());
        let asks = |oid| {
            let routine = objects.get(oid).filter(|of| of.as_routine().is_some());
            routine.is_some_and(|of| {
                let copies = objects.embedded_for(of);
                copies.all().any(|copy| copy.may_ask_for_user())
            })
        };
        let (mut members, columns) = parts_naming(&table, &asks);
        members.retain(|name| table.index(name).is_some());
        if members.is_empty() && columns.is_empty() {
            return Ok(());
        }
        self.declare_again(vec![TypeUsers {
            table,
            members,
            columns,
        }])
    }

    fn declare_again(&self, all: Vec<TypeUsers>) -> Result<()> {
        // Whoever has changed a type or given a table away need not own the tables.
        let mut settings = Settings::clone(self.settings);
        settings.set_identity(Identity::default());
        let ddl = Ddl {
            settings: &Arc::new(settings),
            ..*self
        };
        for users in all {
            let members = users.to_members();
            let statements = ddl.withdraw(&members)?;
            for position in users.columns {
                let table = ddl.lock(&users.table.name)?;
                Alteration { ddl, table }.regenerate(position)?;
            }
            for (member, text) in members.iter().zip(statements) {
                member.declare_for_new_rows(ddl, &text)?;
            }
        }
        Ok(())
    }
}
