//! Checks the body of a new routine.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use aurora_datum::{Coercion, Declared, Error, Result, Type, coercion, quoted};

use super::{INVALID_DEFINITION, invalid};
use crate::bind::{BodyStatement, Namespace, bind_body_statement};
use crate::catalog::{FullName, Language, Object, ObjectBody, Routine, Used};
use crate::schema::{Ddl, is_schema_change};
use crate::syntax::routines::{BodyForm, with_changed_tables};
use crate::syntax::{self, Parsed, statements, with_from_items, with_types};

fn qualified(name: &FullName) -> String {
    format!("{}.{}", quoted(&name.schema), quoted(&name.name))
}

/// `columns` has the types that the last statement returns.
fn check_result(routine: &Routine, columns: Option<&[Type]>) -> Result<()> {
    let Declared::Exact(result) = routine.result else {
        return Ok(());
    };
    let fits = |from: Type, to: Type| {
        coercion(from, to.base()).is_some_and(|needed| needed <= Coercion::Assignment)
    };
    let wanted: Vec<Type> = match result.base().fields() {
        Some(fields) => fields.iter().map(|of| of.ty).collect(),
        None if result == Type::Record => {
            routine.outputs().filter_map(|of| of.ty.exact()).collect()
        }
        None => vec![result],
    };
    let detail = match columns {
        None => "The last statement must be a query, or have RETURNING.".to_owned(),
        Some([only]) if fits(*only, result) => return Ok(()),
        Some(_) if wanted.is_empty() => return Ok(()),
        Some(given) if given.len() != wanted.len() => format!(
            "The last statement returns {} columns instead of {}.",
            given.len(),
            wanted.len()
        ),
        Some(given) => match given
            .iter()
            .zip(&wanted)
            .find(|(from, to)| !fits(**from, **to))
        {
            Some((from, to)) => format!("The last statement returns {from} instead of {to}."),
            None => return Ok(()),
        },
    };
    Err(Error::new(
        INVALID_DEFINITION,
        format!("return type mismatch in function declared to return {result}"),
    )
    .with_detail(detail))
}

/// A stored text after the rename of a relation or a type. A relation keeps its old name as an alias.
fn with_new_name(text: &str, old: &FullName, new: &FullName) -> String {
    let is_old = |parts: &[String]| matches!(parts, [schema, name] if *schema == old.schema && *name == old.name);
    let relation = |parts: &[String], has_alias: bool| {
        is_old(parts).then(|| match has_alias || old.name == new.name {
            true => qualified(new),
            false => format!("{} AS {}", qualified(new), quoted(&old.name)),
        })
    };
    let statements = statements(text).map(|text| {
        with_from_items(
            &with_changed_tables(text.trim().trim_end_matches(';'), &relation),
            &relation,
        )
    });
    with_types(&Vec::from_iter(statements).join(";\n"), &|written, _| {
        let is_renamed = Cell::new(false);
        let (ty, _) = syntax::type_of(written, &|parts| {
            is_renamed.set(is_old(parts));
            Ok(Some(Type::Record))
        })
        .ok()?;
        is_renamed
            .get()
            .then(|| qualified(new) + ty.element().map_or("", |_| "[]"))
    })
}

impl Ddl<'_> {
    /// Checks a quoted body. `object` has no OID yet.
    pub(super) fn check_body(&self, object: &Object, routine: &Routine) -> Result<()> {
        match routine.language {
            Language::Sql => self
                .bind_body(&object.name.name, routine)
                .map(drop)
                .map_err(Error::without_position),
            Language::PlPgSql => {
                let program = routine.program(&object.name.name, None)?;
                // A polymorphic parameter has no type yet, and any will do for finding those of the other variables.
                let parameters = Vec::from_iter(
                    routine
                        .parameters
                        .iter()
                        .map(|of| of.ty.exact().unwrap_or(Type::Text)),
                );
                let (catalog, own_path) = (self.catalog()?, self.own_path(routine));
                let names = Namespace::new(&catalog, own_path.as_ref().unwrap_or(self.path()))?;
                crate::bind::bind_variable_types(&names, &program, (&parameters, Type::Record))?;
                for name in &program.shadowing {
                    let message =
                        format!("variable \"{name}\" shadows a previously defined variable");
                    self.settings.extra_check(
                        "shadowed_variables",
                        aurora_datum::SqlState::DUPLICATE_ALIAS,
                        &message,
                    )?;
                }
                program.check_syntax()
            }
            _ => Ok(()),
        }
    }

    /// The search path of a routine's SET clause, if it has one.
    fn own_path(&self, routine: &Routine) -> Option<crate::catalog::SearchPath> {
        let (_, text) = routine.settings.iter().find(|of| of.0 == "search_path")?;
        self.path().with_text(text)
    }

    /// Binds the statements of a SQL body. The others, and all those of a polymorphic routine, are only parsed and give `None`.
    fn bind_body(&self, name: &str, routine: &Routine) -> Result<Vec<Option<BodyStatement>>> {
        let arguments: Option<Vec<_>> = routine
            .inputs()
            .map(|of| Some((of.name.clone(), of.ty.exact()?)))
            .collect();
        let own_path = self.own_path(routine);
        let catalog = self.catalog()?;
        let names = Namespace::new(&catalog, own_path.as_ref().unwrap_or(self.path()))?;
        let mut bound = Vec::new();
        for text in statements(&routine.source) {
            bound.push(match (syntax::parse(text)?, &arguments) {
                (Parsed::Sql(tree), Some(arguments))
                    if !is_schema_change(&tree)
                        && !syntax::first_word(text).eq_ignore_ascii_case("call") =>
                {
                    Some(bind_body_statement(&names, &tree, name, arguments)?)
                }
                _ => None,
            });
        }
        if arguments.is_some() {
            check_result(
                routine,
                bound
                    .last()
                    .and_then(|last| last.as_ref()?.columns.as_deref()),
            )?;
        }
        Ok(bound)
    }

    /// Makes the names in an unquoted body independent of the caller's search path, and records what they stand for.
    pub(super) fn pin_names(&self, name: &str, routine: &mut Routine) -> Result<()> {
        if routine.inputs().any(|of| of.ty.is_polymorphic()) {
            return invalid(
                "SQL function with unquoted function body cannot have polymorphic arguments",
            );
        }
        let (directory, mut texts) = (self.directory()?, Vec::new());
        for statement in self.bind_body(name, routine)? {
            let BodyStatement { text, uses, .. } = statement
                .ok_or_else(|| Error::unsupported("this statement in an unquoted function body"))?;
            let named = RefCell::new(Vec::new());
            let relation = |parts: &[String]| {
                let found = directory.find(parts).ok()??;
                named.borrow_mut().push(found.oid);
                Some(qualified(&found.name))
            };
            // Any other item of FROM is a WITH query.
            let text = with_from_items(&text, &|parts, _| {
                uses.iter()
                    .any(|of| of.written == parts)
                    .then(|| relation(parts))?
            });
            texts.push(
                self.with_qualified_types(&with_changed_tables(&text, &|parts, _| {
                    relation(parts)
                }))?,
            );
            routine.uses.extend(named.take());
            routine
                .uses
                .extend(uses.iter().filter_map(|of| match of.target {
                    Used::Type(oid) => Some(oid),
                    _ => None,
                }));
        }
        routine.source = texts.join(";\n");
        Ok(())
    }

    /// Gives a relation or a type its new name in unquoted bodies, and in the defaults of parameters.
    pub(in crate::schema) fn rename_in_routines(
        &self,
        oid: u32,
        old: &FullName,
        new: &FullName,
    ) -> Result<()> {
        for object in self.objects()?.referring(oid) {
            let Some(before) = object.as_routine() else {
                continue;
            };
            let mut routine = before.clone();
            let body = (routine.form != BodyForm::Quoted).then_some(&mut routine.source);
            for text in routine
                .parameters
                .iter_mut()
                .flat_map(|of| &mut of.default)
                .chain(body)
            {
                *text = with_new_name(text, old, new);
            }
            if routine.stored_texts().ne(before.stored_texts()) {
                self.store_routine(&object.with_body(ObjectBody::Routine(Arc::new(routine))))?;
            }
        }
        Ok(())
    }

    /// Adds their schemas to the names of users' types.
    pub(in crate::schema) fn with_qualified_types(&self, text: &str) -> Result<String> {
        let objects = self.objects()?;
        let defined = |parts: &[String]| {
            Ok(objects
                .find_type(self.path(), parts)?
                .and_then(|of| of.type_called(parts)))
        };
        Ok(with_types(text, &|written, _| {
            let (ty, _) = syntax::type_of(written, &defined).ok()?;
            Some(
                qualified(&objects.get(ty.defined_oid()?)?.name)
                    + ty.element().map_or("", |_| "[]"),
            )
        }))
    }
}
