//! Checks the body of a new routine, and gives an unquoted one its stored form.

use std::cell::Cell;

use aurora_datum::{Coercion, Declared, Error, Result, Type, coercion, quoted};
use aurora_sql_binder::{Namespace, bind_body_statement, stored_body_statement};
use aurora_sql_catalog::routines::BodyNames;
use aurora_sql_catalog::{BodyForm, FullName, Language, Object, Routine, Use, Used};
use aurora_sql_syntax::{Mentions, Parsed, statements, with_types};

use super::{INVALID_DEFINITION, invalid};
use crate::schema::{Ddl, is_schema_change};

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

/// A stored text after the rename of a type.
fn with_new_name(text: &str, old: &FullName, new: &FullName) -> String {
    let is_old = |parts: &[String]| matches!(parts, [schema, name] if *schema == old.schema && *name == old.name);
    with_types(text, &|written, _| {
        let is_renamed = Cell::new(false);
        let (ty, _) = aurora_sql_syntax::type_of(written, &|parts| {
            is_renamed.set(is_old(parts));
            Ok(Some(Type::Record))
        })
        .ok()?;
        is_renamed
            .get()
            .then(|| qualified(new) + ty.element().map_or("", |_| "[]"))
    })
}

/// The names and types of a routine's inputs, unless it is polymorphic.
fn arguments_of(routine: &Routine) -> Option<Vec<(String, Type)>> {
    let argument = |of: &aurora_sql_catalog::Parameter| Some((of.name.clone(), of.ty.exact()?));
    routine.inputs().map(argument).collect()
}

/// The tree of a statement of a body, unless it is bound only when it runs.
fn bindable(text: &str) -> Result<Option<Box<sqlparser::ast::Statement>>> {
    let is_call = aurora_sql_syntax::first_word(text).eq_ignore_ascii_case("call");
    Ok(match aurora_sql_syntax::parse(text)? {
        Parsed::Sql(tree) if !is_schema_change(&tree) && !is_call => Some(tree),
        _ => None,
    })
}

impl Ddl<'_> {
    /// Checks a quoted body. `object` has no OID yet.
    pub(super) fn check_body(&self, object: &Object, routine: &Routine) -> Result<()> {
        match routine.language {
            Language::Sql => self
                .bind_body(&object.name.name, routine)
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
                aurora_sql_binder::bind_variable_types(
                    &names,
                    &program,
                    (&parameters, &Type::Record.into()),
                    None,
                )?;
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
    fn own_path(&self, routine: &Routine) -> Option<aurora_sql_catalog::SearchPath> {
        let (_, text) = routine.settings.iter().find(|of| of.0 == "search_path")?;
        self.path().with_text(text)
    }

    /// Binds the statements of a SQL body. The others, and all those of a polymorphic routine, are only parsed.
    fn bind_body(&self, name: &str, routine: &Routine) -> Result<()> {
        let arguments = arguments_of(routine);
        let own_path = (self.own_path(routine)).filter(|_| routine.form == BodyForm::Quoted);
        let catalog = self.catalog()?;
        let mut names = Namespace::new(&catalog, own_path.as_ref().unwrap_or(self.path()))?;
        (names.host_tables, names.is_stored) = (self.host_tables(), true);
        let mut columns = None;
        for text in statements(&routine.source) {
            columns = match (bindable(text)?, &arguments) {
                (Some(tree), Some(arguments)) => {
                    bind_body_statement(&names, &tree, name, arguments)?
                }
                (None, _) if routine.form != BodyForm::Quoted => {
                    return Err(Error::unsupported(
                        "this statement in an unquoted function body",
                    ));
                }
                _ => None,
            };
        }
        arguments.map_or(Ok(()), |_| check_result(routine, columns.as_deref()))
    }

    /// Checks an unquoted body, and replaces it by its stored form.
    pub(in crate::schema) fn store_body(&self, name: &str, routine: &mut Routine) -> Result<()> {
        let Some(arguments) = arguments_of(routine) else {
            return invalid(
                "SQL function with unquoted function body cannot have polymorphic arguments",
            );
        };
        self.bind_body(name, routine)?;
        let resolve = || -> Result<(Vec<String>, Vec<Use>)> {
            let (mut texts, mut uses) = (Vec::new(), Vec::new());
            for text in statements(&routine.source) {
                if let Some(tree) = bindable(text)? {
                    let (text, own) = self
                        .binding(|names| stored_body_statement(names, &tree, name, &arguments))?;
                    texts.push(self.with_oids(&text)?);
                    own.into_iter().for_each(|used| used.add_to(&mut uses));
                }
            }
            Ok((texts, uses))
        };
        // The body is bound again once its tables cannot change any more.
        for used in resolve()?.1 {
            if let Used::Table(_) = used.target {
                self.share(&used.name.stored())?;
            }
        }
        let ((texts, uses), directory) = (resolve()?, self.directory()?);
        let oid_of = |used: &Use| match used.target {
            Used::Type(oid) | Used::Cast(oid) => Some(oid),
            Used::Constraint(id) => Some(directory.table_with(id)?.oid),
            Used::System => None,
            _ => Some(directory.used_relation(used)?.oid),
        };
        (routine.source, routine.uses) =
            (texts.join(";\n"), uses.iter().filter_map(oid_of).collect());
        let has_label = arguments.iter().any(|of| !of.0.is_empty())
            && Mentions::of(&routine.source).has_word(name);
        if has_label || !uses.is_empty() {
            self.allow_format_17()?;
            let label = name.to_owned();
            routine.names = Some(BodyNames { label, uses });
        }
        Ok(())
    }

    /// Gives a type its new name in the defaults of parameters.
    pub(in crate::schema) fn rename_in_routines(
        &self,
        oid: u32,
        old: &FullName,
        new: &FullName,
    ) -> Result<()> {
        for object in self.objects()?.referring(oid) {
            let Some(mut routine) = object.as_routine().cloned() else {
                continue;
            };
            for text in routine.parameters.iter_mut().flat_map(|of| &mut of.default) {
                *text = with_new_name(text, old, new);
            }
            self.store_changed_routine(object, routine)?;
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
            let (ty, _) = aurora_sql_syntax::type_of(written, &defined).ok()?;
            Some(
                qualified(&objects.get(ty.defined_oid()?)?.name)
                    + ty.element().map_or("", |_| "[]"),
            )
        }))
    }
}
