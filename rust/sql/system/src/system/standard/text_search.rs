//! Text search configurations and dictionaries in the catalog and in stored text.

use std::sync::Arc;

use aurora_datum::{Datum, quoted};
use aurora_sql_catalog::text_search::UNACCENT;
use aurora_sql_catalog::{Object, PG_CATALOG};
use aurora_sql_syntax::ObjectKind::{self, SearchConfiguration, SearchDictionary};
use aurora_sql_syntax::split_names;
use aurora_sql_syntax::text_search::with_configurations;

use crate::system::definitions::qualified;
use crate::system::directory::Directory;
use crate::system::handlers::handler;
use crate::system::oids::CATALOG_SCHEMA;
use crate::system::rows::{Declaration, Rows, relation, row};

pub(in crate::system) const PG_TS_DICT: u32 = 3600;
pub(in crate::system) const PG_TS_CONFIG: u32 = 3602;
pub(in crate::system) const PG_TS_TEMPLATE: u32 = 3764;
const PARSER: u32 = 3722;
const TEMPLATES: [(u32, &str); 2] = [(3727, "simple"), (13_150, "snowball")];

#[rustfmt::skip]
pub(in crate::system) const CATALOG: &[Declaration] = &[
    relation(PG_TS_CONFIG, "pg_ts_config", "oid:oid cfgname:name cfgnamespace:oid cfgowner:oid cfgparser:oid",
        |d| all(d, SearchConfiguration).map(|of| row![of.oid, of.name.name, schema(d, &of), d.owner(of.oid), PARSER]).collect()),
    relation(3603, "pg_ts_config_map", "mapcfg:oid maptokentype:int4 mapseqno:int4 mapdict:oid", mappings),
    relation(PG_TS_DICT, "pg_ts_dict", "oid:oid dictname:name dictnamespace:oid dictowner:oid dicttemplate:oid dictinitoption:text",
        |d| all(d, SearchDictionary).filter_map(|of| dictionary(d, &of)).collect()),
    relation(3601, "pg_ts_parser",
        "oid:oid prsname:name prsnamespace:oid prsstart:regproc prstoken:regproc prsend:regproc prsheadline:regproc \
         prslextype:regproc",
        |_| vec![row![PARSER, "default", CATALOG_SCHEMA, handler(""), handler(""), handler(""), handler(""), handler("")]]),
    relation(PG_TS_TEMPLATE, "pg_ts_template", "oid:oid tmplname:name tmplnamespace:oid tmplinit:regproc tmpllexize:regproc",
        |d| templates(d).map(|(oid, name, schema)| row![oid, name, schema, handler(""), handler("")]).collect()),
];

fn all(d: &Directory, kind: ObjectKind) -> impl Iterator<Item = Arc<Object>> {
    d.objects.search_objects(kind, d.database()).into_iter()
}

fn schema(d: &Directory, object: &Object) -> u32 {
    if object.name.schema == PG_CATALOG {
        CATALOG_SCHEMA
    } else {
        d.schema_oid(&object.name)
    }
}

fn templates(d: &Directory) -> impl Iterator<Item = (u32, &'static str, u32)> {
    let built_in = TEMPLATES
        .into_iter()
        .map(|(oid, name)| (oid, name, CATALOG_SCHEMA));
    built_in.chain(
        d.extension(UNACCENT)
            .map(|of| (of.oid, UNACCENT, schema(d, of))),
    )
}

fn dictionary(d: &Directory, of: &Object) -> Option<Vec<Datum>> {
    let source = of.as_dictionary()?;
    let (template, ..) = templates(d).find(|of| of.1 == source.template)?;
    let options = Vec::from_iter(
        source
            .options
            .iter()
            .map(|(name, value)| format!("{name} = '{value}'")),
    );
    let options = (!options.is_empty()).then(|| options.join(", "));
    Some(row![
        of.oid,
        of.name.name,
        schema(d, of),
        d.owner(of.oid),
        template,
        options
    ])
}

fn mappings(d: &Directory) -> Rows {
    let mut rows = Vec::new();
    for of in all(d, SearchConfiguration) {
        for (kind, list) in (1_usize..).zip(of.search_mapping()) {
            rows.extend(
                (1_usize..)
                    .zip(list.iter().copied())
                    .map(|(number, oid)| row![of.oid, kind, number, oid]),
            );
        }
    }
    rows
}

impl Directory {
    /// A stored text whose configurations have the names by which the search finds them.
    pub(in crate::system) fn with_configuration_names(&self, text: String) -> String {
        if !self.objects.has_configurations(self.database()) {
            return text;
        }
        let all = self
            .objects
            .search_objects(SearchConfiguration, self.database());
        with_configurations(&text, &|(name, mark)| {
            let parts = split_names(&name, '.')?;
            let candidates = all
                .iter()
                .filter(|of| mark.map_or(Some(&of.name.name) == parts.last(), |oid| of.oid == oid));
            let found = candidates.min_by_key(|of| Some(&of.name.schema) != parts.first())?;
            let is_unique = all
                .iter()
                .all(|of| of.oid == found.oid || of.name.name != found.name.name);
            match &*found.name.schema {
                PG_CATALOG => None,
                schema if is_unique && self.searches(schema) => {
                    Some((quoted(&found.name.name), None))
                }
                _ => Some((qualified(&found.name), None)),
            }
        })
    }
}
