//! CREATE and ALTER TEXT SEARCH CONFIGURATION and DICTIONARY.
//!
//! An index or a generated column holds a copy of its configuration, so a change declares them again.

use aurora_datum::text_search::{Dictionary, TOKEN_KINDS};
use aurora_datum::{Datum, Result, SqlState};
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::text_search::{DictionarySource, Mapping, UNACCENT};
use aurora_sql_catalog::{FullName, Object, ObjectBody, Used};
use aurora_sql_syntax::ObjectKind::{self, SearchConfiguration, SearchDictionary};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::text_search::{
    MappingChange, SearchAction, SearchOption, with_configurations,
};
use aurora_sql_syntax::{marked_types, refuse};
use aurora_sql_system::Directory;

use super::dependents::{expressions_with, tables, views_using};
use super::item::Item;
use crate::schema::Ddl;

const DICTIONARIES_MAX: usize = 100;

/// What uses a configuration, a dictionary, or the dictionary and the template of an extension.
pub(super) fn dependents(directory: &Directory, object: &Object) -> Vec<Item> {
    if object.kind() == SearchConfiguration {
        let parts = tables(directory).flat_map(|(_, table)| expressions_with(table, object.oid));
        return parts
            .chain(views_using(
                directory,
                Used::SearchConfiguration(object.oid),
            ))
            .collect();
    }
    let uses_it = |of: &Object| {
        of.search_mapping()
            .iter()
            .any(|list| list.contains(&object.oid))
            || object.kind() == ObjectKind::Extension
                && of
                    .as_dictionary()
                    .is_some_and(|of| of.template == object.name.name)
    };
    directory
        .own_objects()
        .filter(|of| uses_it(of))
        .map(|of| Item::Object(of.oid))
        .collect()
}

/// An option without a value is removed.
fn with_options(mut source: DictionarySource, options: &[SearchOption]) -> Result<ObjectBody> {
    for (name, value) in options {
        source.options.retain(|known| known.0 != *name);
        source
            .options
            .extend((!value.is_empty()).then(|| (name.clone(), value.join("."))));
    }
    Dictionary::new(&source.template, &source.options)?;
    Ok(ObjectBody::SearchDictionary(source))
}

impl Ddl<'_> {
    pub(super) fn create_search_object(
        &self,
        kind: ObjectKind,
        name: &[String],
        options: &[SearchOption],
    ) -> Result<()> {
        let name = self.new_full_name(name)?;
        refuse(&[(name.is_temporary(), "a temporary text search object")])?;
        let body = match kind {
            SearchConfiguration => ObjectBody::SearchConfiguration(self.first_mapping(options)?),
            _ => self.new_dictionary(options)?,
        };
        self.claim_search_name(kind, &name)?;
        self.allow_format_14()?;
        self.create_object(name, |_| Ok(body))
    }

    fn first_mapping(&self, options: &[SearchOption]) -> Result<Mapping> {
        match options {
            [(option, parser)] if option == "parser" => {
                match parser.last().is_some_and(|name| name == "default") {
                    true => Ok(vec![Vec::new(); TOKEN_KINDS.len()]),
                    false => fail(
                        SqlState::UNDEFINED_OBJECT,
                        format!("text search parser \"{}\" does not exist", parser.join(".")),
                    ),
                }
            }
            [(option, source)] if option == "copy" && !source.is_empty() => {
                let oid = self.share_search_object(SearchConfiguration, source)?;
                Ok(self
                    .objects()?
                    .search_object(SearchConfiguration, oid)?
                    .search_mapping()
                    .to_vec())
            }
            _ => syntax_error("a text search configuration needs either PARSER or COPY"),
        }
    }

    fn new_dictionary(&self, options: &[SearchOption]) -> Result<ObjectBody> {
        let (templates, options): (Vec<_>, Vec<_>) =
            options.iter().cloned().partition(|of| of.0 == "template");
        let Some(template) = templates.last().and_then(|of| of.1.last()) else {
            return fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                "text search template is required",
            );
        };
        match (
            template.as_str(),
            self.objects()?.extension(&self.path().database, UNACCENT),
        ) {
            (UNACCENT, Some(extension)) => drop(self.share_object(extension)?),
            ("simple" | "snowball" | "synonym" | "ispell" | "thesaurus", _) => {}
            _ => {
                return fail(
                    SqlState::UNDEFINED_OBJECT,
                    format!("text search template \"{template}\" does not exist"),
                );
            }
        }
        with_options(
            DictionarySource {
                template: template.clone(),
                options: Vec::new(),
            },
            &options,
        )
    }

    fn claim_search_name(&self, kind: ObjectKind, name: &FullName) -> Result<()> {
        self.require_create(&name.sibling(""))?;
        match self
            .newest_objects()?
            .search_objects(kind, &name.database)
            .iter()
            .any(|of| of.name == *name)
        {
            // Migrations catch this code, which PostgreSQL's catalog raises.
            true => already_exists(SqlState::UNIQUE_VIOLATION, &kind.to_string(), &name.name),
            false => Ok(()),
        }
    }

    /// Finds an object, and keeps others from changing it.
    fn share_search_object(&self, kind: ObjectKind, name: &[String]) -> Result<u32> {
        let objects = self.objects()?;
        let oid = objects.find_search_object(kind, self.path(), name)?.oid;
        objects
            .get(oid)
            .map(|stored| self.share_object(stored))
            .transpose()?;
        Ok(oid)
    }

    pub(super) fn alter_search_object(&self, object: &Object, action: &SearchAction) -> Result<()> {
        let body = match action {
            SearchAction::Options(options) => with_options(
                object
                    .as_dictionary()
                    .expect("only a dictionary has options")
                    .clone(),
                options,
            )?,
            SearchAction::Mapping(kinds, change) => {
                ObjectBody::SearchConfiguration(self.changed_mapping(object, kinds, change)?)
            }
        };
        let (before, changed) = (self.objects()?, object.with_body(body));
        // A migration often repeats a definition, which must not rebuild an index.
        if changed.row() == object.row() {
            return Ok(());
        }
        self.store(&changed)?;
        for configuration in before
            .with_referring(object.oid)
            .filter(|of| of.kind() == SearchConfiguration)
        {
            self.follow_named_type(configuration.oid)?;
            for routine in before
                .of_kind(ObjectKind::Function)
                .filter(|of| of.may_name(configuration))
            {
                self.refresh_copies(routine, &before)?;
            }
        }
        Ok(())
    }

    fn changed_mapping(
        &self,
        object: &Object,
        kinds: &[String],
        change: &MappingChange,
    ) -> Result<Mapping> {
        if let Some(unknown) = kinds
            .iter()
            .find(|name| TOKEN_KINDS.iter().all(|of| of.0 != name.as_str()))
        {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("token type \"{unknown}\" does not exist"),
            );
        }
        let dictionary = |name: &Vec<String>| self.share_search_object(SearchDictionary, name);
        let mut mapping = object.search_mapping().to_vec();
        for (list, (kind, _)) in mapping.iter_mut().zip(TOKEN_KINDS) {
            match change {
                _ if !kinds.is_empty() && !kinds.iter().any(|name| name == kind) => {}
                MappingChange::Add(_) if !list.is_empty() => {
                    return already_exists(
                        SqlState::UNIQUE_VIOLATION,
                        "mapping for token type",
                        kind,
                    );
                }
                MappingChange::Add(names) | MappingChange::Set(names) => {
                    if names.len() > DICTIONARIES_MAX {
                        return fail(
                            SqlState::PROGRAM_LIMIT_EXCEEDED,
                            format!(
                                "a token type can have at most {DICTIONARIES_MAX} dictionaries"
                            ),
                        );
                    }
                    *list = names.iter().map(dictionary).collect::<Result<_>>()?;
                }
                MappingChange::Replace(old, new) => {
                    let (old, new) = (dictionary(old)?, dictionary(new)?);
                    list.iter_mut()
                        .filter(|oid| **oid == old)
                        .for_each(|oid| *oid = new);
                }
                MappingChange::Drop { is_optional: false } if list.is_empty() => {
                    return fail(
                        SqlState::UNDEFINED_OBJECT,
                        format!("mapping for token type \"{kind}\" does not exist"),
                    );
                }
                MappingChange::Drop { .. } => list.clear(),
            }
        }
        Ok(mapping)
    }

    /// The query of a view has the name as it was written.
    pub(super) fn move_search_object(&self, moved: &Object) -> Result<()> {
        self.claim_search_name(moved.kind(), &moved.name)?;
        let directory = self.directory()?;
        let is_in_view = views_using(&directory, Used::SearchConfiguration(moved.oid))
            .into_iter()
            .next()
            .is_some();
        refuse(&[(
            is_in_view,
            "renaming a text search configuration that a view names",
        )])?;
        self.store(moved)
    }

    /// Marks the users' configurations in the text of a table's expression, and keeps others from changing them.
    pub(in crate::schema) fn mark_configurations(&self, text: String) -> Result<String> {
        let objects = self.objects()?;
        if !objects.has_configurations(&self.path().database) {
            return Ok(text);
        }
        let text = with_configurations(&text, &|(name, _)| {
            let found = objects
                .find_configuration(self.path(), &Datum::text(name.as_str()))
                .ok()?;
            Some((name, Some(objects.get(found.oid)?.oid)))
        });
        for object in marked_types(&text)
            .into_iter()
            .filter_map(|oid| objects.get(oid))
        {
            self.share_object(object)?;
        }
        Ok(text)
    }
}
