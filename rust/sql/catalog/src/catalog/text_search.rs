//! Text search configurations and dictionaries. The built-in ones are objects too, but are not stored.

use std::sync::{Arc, LazyLock};

use aurora_datum::text_search::{BuiltIn, Configuration, Dictionary};
use aurora_datum::{Datum, Result};
use aurora_sql_syntax::{ObjectKind, split_names};
use serde::{Deserialize, Serialize};

use super::names::{FullName, PG_CATALOG, SearchPath};
use super::objects::{Object, ObjectBody, Objects, missing};

/// This extension has a dictionary and a template, with its own name and OID.
pub const UNACCENT: &str = "unaccent";

/// For each kind of token, the OIDs of its dictionaries.
pub type Mapping = Vec<Vec<u32>>;

/// A dictionary as it was declared.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DictionarySource {
    pub template: String,
    pub options: Vec<(String, String)>,
}

impl DictionarySource {
    fn body(template: &str, options: &[(&str, &str)]) -> ObjectBody {
        let options = options
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        ObjectBody::SearchDictionary(DictionarySource {
            template: template.to_owned(),
            options,
        })
    }
}

static BUILT_IN: LazyLock<Vec<Arc<Object>>> = LazyLock::new(|| {
    let object = |oid, name: &str, body| {
        Arc::new(Object::new(oid, FullName::new("", PG_CATALOG, name), body))
    };
    let oid_of = |wanted: &Dictionary| {
        BuiltIn::all()
            .iter()
            .find(|of| of.dictionary == *wanted)
            .map(|of| of.dictionary_oid)
    };
    let mut all = Vec::new();
    for of in BuiltIn::all() {
        let name = of.configuration.name.as_str();
        all.push(match of.dictionary {
            Dictionary::Snowball { stop_words, .. } => {
                let options = &[("language", name), ("stopwords", name)]
                    [..=usize::from(stop_words.is_some())];
                object(
                    of.dictionary_oid,
                    &format!("{name}_stem"),
                    DictionarySource::body("snowball", options),
                )
            }
            _ => object(of.dictionary_oid, name, DictionarySource::body(name, &[])),
        });
        let mapping = of
            .configuration
            .mapping
            .iter()
            .map(|list| list.iter().filter_map(oid_of).collect());
        all.push(object(
            of.oid,
            name,
            ObjectBody::SearchConfiguration(mapping.collect()),
        ));
    }
    all
});

impl Object {
    /// It is empty unless this is a configuration.
    pub fn search_mapping(&self) -> &[Vec<u32>] {
        match &self.body {
            ObjectBody::SearchConfiguration(mapping) => mapping,
            _ => &[],
        }
    }

    pub fn as_dictionary(&self) -> Option<&DictionarySource> {
        match &self.body {
            ObjectBody::SearchDictionary(source) => Some(source),
            _ => None,
        }
    }
}

/// Lets the extension `unaccent` stand for its dictionary.
fn as_search_object(object: &Arc<Object>) -> Arc<Object> {
    match object.body {
        ObjectBody::Extension if object.name.name == UNACCENT => {
            Arc::new(object.with_body(DictionarySource::body(UNACCENT, &[("rules", UNACCENT)])))
        }
        _ => object.clone(),
    }
}

impl Objects {
    /// Whether a user has created a configuration in a database.
    pub fn has_configurations(&self, database: &str) -> bool {
        self.of_kind(ObjectKind::SearchConfiguration)
            .any(|of| of.name.database == database)
    }

    /// All configurations or all dictionaries of a database.
    pub fn search_objects(&self, kind: ObjectKind, database: &str) -> Vec<Arc<Object>> {
        let own = self.of_kind(kind).filter(|of| of.name.database == database);
        BUILT_IN
            .iter()
            .chain(self.extensions(database))
            .chain(own)
            .map(as_search_object)
            .filter(|of| of.kind() == kind)
            .collect()
    }

    pub fn search_object(&self, kind: ObjectKind, oid: u32) -> Result<Arc<Object>> {
        let found = BUILT_IN
            .iter()
            .find(|of| of.oid == oid)
            .or_else(|| self.get(oid));
        found
            .map(as_search_object)
            .filter(|of| of.kind() == kind)
            .ok_or_else(|| missing(kind, &oid.to_string()))
    }

    pub fn find_search_object(
        &self,
        kind: ObjectKind,
        path: &SearchPath,
        parts: &[String],
    ) -> Result<Arc<Object>> {
        let ((schema, name), places) = (path.split(parts)?, self.candidates(path, parts)?);
        let built_in = BUILT_IN
            .iter()
            .filter(|of| of.name.name == name && schema.is_none_or(|schema| schema == PG_CATALOG));
        let own = places
            .iter()
            .flat_map(|of| self.with_name([&of.database, &of.schema, &of.name]));
        built_in
            .chain(own)
            .map(as_search_object)
            .find(|of| of.kind() == kind)
            .ok_or_else(|| missing(kind, &parts.join(".")))
    }

    /// The configuration that a `regconfig` or its text stands for.
    pub fn find_configuration(&self, path: &SearchPath, value: &Datum) -> Result<Arc<Object>> {
        let kind = ObjectKind::SearchConfiguration;
        match value {
            Datum::Label(label) => self.search_object(kind, label.number as u32),
            Datum::Text(name) => match (name.parse(), split_names(name, '.')) {
                (Ok(oid), _) => self.search_object(kind, oid),
                (_, Some(parts)) if !parts.is_empty() => {
                    self.find_search_object(kind, path, &parts)
                }
                _ => Err(missing(kind, name)),
            },
            _ => Err(missing(kind, "")),
        }
    }

    pub fn dictionary(&self, oid: u32) -> Result<Dictionary> {
        let object = self.search_object(ObjectKind::SearchDictionary, oid)?;
        let source = object.as_dictionary().expect("its kind was checked");
        Dictionary::new(&source.template, &source.options)
    }

    /// What a function needs as its `regconfig` argument. See [`Configuration`].
    pub fn configuration_argument(&self, object: &Object) -> Result<Datum> {
        if let Some(built_in) = BuiltIn::all().iter().find(|of| of.oid == object.oid) {
            return Ok(built_in.value());
        }
        let lists = object
            .search_mapping()
            .iter()
            .map(|list| list.iter().map(|oid| self.dictionary(*oid)).collect());
        Ok(Datum::custom(Configuration {
            name: object.name.name.clone(),
            mapping: lists.collect::<Result<_>>()?,
        }))
    }
}
