//! PostgreSQL's collations: the predefined ones, and those of CREATE COLLATION and of databases.

mod icu;
mod libc;
mod locales;

use std::sync::{Arc, LazyLock};

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_sql_syntax::error::fail;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use icu::collator;
use libc::LibcNames;

use super::names::{FullName, PG_CATALOG, SearchPath};
use super::objects::{Object, ObjectBody, Objects};

const DEFAULT_OID: u32 = 100;
const DEFAULT_NAME: &str = "default";
/// More collations with a fixed OID, each with its locale and whether that is one of ICU.
const FIXED: [(u32, &str, &str, bool); 2] = [
    (811, "pg_c_utf8", "C.UTF-8", false),
    (963, "unicode", "und", true),
];
/// PostgreSQL does not fix the OIDs of the other collations after the first three.
const FIRST_UNFIXED_OID: u32 = 12_340;

/// How a collation compares text.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Locale {
    /// As it was written, unless `libc` has that.
    pub name: String,
    /// Otherwise it compares code points.
    pub is_icu: bool,
    /// Whether only identical texts are equal.
    pub is_deterministic: bool,
    /// The locale of the operating system that this one of ICU stands for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub libc: Option<LibcNames>,
}

impl Locale {
    /// Fails unless text can be compared so.
    pub fn new(name: &str, is_icu: bool, is_deterministic: bool) -> Result<Locale> {
        let locale = Locale {
            name: name.to_owned(),
            is_icu,
            is_deterministic,
            libc: None,
        };
        if is_icu {
            collator(&locale.tag())?;
        } else if !is_deterministic {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "nondeterministic collations not supported with this provider",
            );
        } else {
            let invalid = |error: Error| {
                let message = format!("could not create locale \"{name}\"");
                Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
                    .with_detail(error.to_string())
            };
            return Ok(Locale::of_libc(name, name)
                .map_err(invalid)?
                .unwrap_or(locale));
        }
        Ok(locale)
    }

    /// The locale for `LC_COLLATE` and `LC_CTYPE`. `None` if it compares code points.
    pub fn of_libc(collate: &str, ctype: &str) -> Result<Option<Locale>> {
        let tag = libc::language_tag(collate)?;
        libc::language_tag(ctype)?;
        let names = LibcNames {
            collate: collate.to_owned(),
            ctype: ctype.to_owned(),
        };
        if tag.is_none() && names.turkic_language().is_some() {
            return Err(
                Error::unsupported(format!("LC_CTYPE {ctype} with LC_COLLATE {collate}"))
                    .with_hint("Give both the same locale."),
            );
        }
        Ok(tag.map(|tag| Locale::standing_for(tag, names)))
    }

    fn standing_for(tag: String, names: LibcNames) -> Locale {
        Locale {
            name: tag,
            is_icu: true,
            is_deterministic: true,
            libc: Some(names),
        }
    }

    /// Its name in the catalog, if it was declared with the provider `icu`.
    pub fn icu_name(&self) -> Option<String> {
        (self.is_icu && self.libc.is_none()).then(|| icu::canonical(self.tag()))
    }

    /// Its language tag.
    pub fn tag(&self) -> String {
        icu::language_tag(&self.name)
    }

    /// The language whose rules change the case. It is empty if only ASCII has a case, and `None` if each character
    /// changes by itself.
    pub fn case_language(&self) -> Option<String> {
        match &self.libc {
            Some(names) => names.turkic_language().map(str::to_owned),
            None if self.is_icu => self.tag().split('-').next().map(str::to_owned),
            None => {
                matches!(self.name.to_ascii_uppercase().as_str(), "C" | "POSIX").then(String::new)
            }
        }
    }
}

/// A collation. Each column and index that has one stores a copy, so that a table can be read by itself.
#[derive(Debug, Serialize, Deserialize)]
pub struct TextCollation {
    pub oid: u32,
    /// For messages. A copy keeps the name that the collation had then.
    pub name: String,
    pub locale: Locale,
}

impl PartialEq for TextCollation {
    fn eq(&self, other: &TextCollation) -> bool {
        self.oid == other.oid
    }
}

static PREDEFINED: LazyLock<Vec<TextCollation>> = LazyLock::new(|| {
    let plain = [
        (DEFAULT_NAME, ""),
        ("C", "C"),
        ("POSIX", "POSIX"),
        ("ucs_basic", "C"),
        ("C.utf8", "C.utf8"),
    ];
    let plain = plain.map(|(name, locale)| (name.to_owned(), locale.to_owned(), false));
    let all = plain
        .into_iter()
        .chain(locales::locales().map(|tag| (format!("{tag}-x-icu"), tag, true)));
    let all = all.map(|(name, locale, is_icu)| {
        (
            name,
            Locale {
                name: locale,
                is_icu,
                is_deterministic: true,
                libc: None,
            },
        )
    });
    let all = all.chain(libc::places().into_iter().flat_map(|place| {
        let full = format!("{place}.utf8");
        let names = LibcNames {
            collate: full.clone(),
            ctype: full.clone(),
        };
        let locale = Locale::standing_for(place.replace('_', "-"), names);
        [(full, locale.clone()), (place, locale)]
    }));
    let oids = [DEFAULT_OID, 950, 951]
        .into_iter()
        .chain(FIRST_UNFIXED_OID..);
    let collation = |((name, locale), oid)| TextCollation { oid, name, locale };
    let fixed = FIXED.map(|(oid, name, locale, is_icu)| {
        let locale = Locale {
            name: locale.to_owned(),
            is_icu,
            is_deterministic: true,
            libc: None,
        };
        ((name.to_owned(), locale), oid)
    });
    // The last one has the highest OID.
    let all = fixed.into_iter().chain(all.zip(oids));
    all.map(collation).collect()
});

/// Expressions copy their collation freely, so each one that the process has seen stays in memory.
static INTERNED: Mutex<Vec<&TextCollation>> = Mutex::new(Vec::new());

impl TextCollation {
    pub fn predefined() -> &'static [TextCollation] {
        &PREDEFINED
    }

    /// The name under which a database stores its default collation.
    pub fn default_of(database: &str) -> FullName {
        FullName::new(database, PG_CATALOG, DEFAULT_NAME)
    }

    fn predefined_as(name: &str) -> Option<&'static TextCollation> {
        PREDEFINED.iter().find(|of| of.name == name)
    }

    fn intern(oid: u32, name: &str, locale: &Locale) -> &'static TextCollation {
        let mut all = INTERNED.lock();
        if let Some(known) = all
            .iter()
            .find(|of| of.oid == oid && of.name == name && of.locale == *locale)
        {
            return known;
        }
        let new = Box::leak(Box::new(TextCollation {
            oid,
            name: name.to_owned(),
            locale: locale.clone(),
        }));
        all.push(new);
        new
    }

    /// Whether it stands for the collation of the database.
    pub fn is_default(&self) -> bool {
        self.oid == DEFAULT_OID
    }

    pub fn is_predefined(&self) -> bool {
        PREDEFINED.last().is_some_and(|last| self.oid <= last.oid)
    }

    /// Whether PostgreSQL has it from the provider `builtin`.
    pub fn is_builtin(&self) -> bool {
        self.is_predefined() && matches!(self.name.as_str(), "pg_c_utf8" | "ucs_basic")
    }

    /// The text that a table stores for it.
    pub fn declaration(&self) -> String {
        // Earlier releases do not know the names of the operating system's locales.
        match self.is_predefined() && self.locale.libc.is_none() {
            true => self.name.clone(),
            false => serde_json::json!(self).to_string(),
        }
    }

    /// The reverse of [`TextCollation::declaration`].
    pub fn declared(text: &str) -> Option<&'static TextCollation> {
        if text.is_empty() {
            return None;
        }
        match serde_json::from_str::<TextCollation>(text) {
            Ok(copy) => Some(TextCollation::intern(copy.oid, &copy.name, &copy.locale)),
            Err(_) => TextCollation::predefined_as(text),
        }
    }

    /// Whether the values of a type have a collation.
    pub fn applies_to(ty: Type) -> bool {
        matches!(
            ty.scalar(),
            Type::Text | Type::Varchar | Type::Char | Type::Name | Type::Unknown
        )
    }

    /// Refuses COLLATE on a type that has no collations.
    pub fn check_type(&self, ty: Type) -> Result<()> {
        let is_text = ty.scalar().category_letter() == Type::Text.category_letter();
        match is_text {
            _ if TextCollation::applies_to(ty) => Ok(()),
            true if self.is_default() => Ok(()),
            true => Err(Error::unsupported(format!("COLLATE on type {ty}"))),
            false => fail(
                SqlState::DATATYPE_MISMATCH,
                format!("collations are not supported by type {ty}"),
            ),
        }
    }
}

impl Object {
    pub fn as_collation(&self) -> Option<&'static TextCollation> {
        match &self.body {
            ObjectBody::Collation(locale) => {
                Some(TextCollation::intern(self.oid, &self.name.name, locale))
            }
            _ => None,
        }
    }
}

impl Objects {
    pub fn named_collation(&self, name: &FullName) -> Option<&Arc<Object>> {
        self.collation_at([&name.database, &name.schema, &name.name])
    }

    /// The collation that a statement names.
    pub fn find_collation(
        &self,
        path: &SearchPath,
        parts: &[String],
    ) -> Result<&'static TextCollation> {
        let predefined = match parts {
            [name] => TextCollation::predefined_as(name),
            [schema, name] if schema == PG_CATALOG => TextCollation::predefined_as(name),
            _ => None,
        };
        // With an earlier release, a database may have got a collation of its own with a name such as `en_US`.
        if let Some(found) = predefined.filter(|of| of.locale.libc.is_none()) {
            return Ok(found);
        }
        let candidates = self.candidates(path, parts)?;
        let found = candidates
            .iter()
            .find_map(|name| self.named_collation(name)?.as_collation());
        found.or(predefined).ok_or_else(|| {
            let message = format!(
                "collation \"{}\" for encoding \"UTF8\" does not exist",
                parts.join(".")
            );
            Error::new(SqlState::UNDEFINED_OBJECT, message)
        })
    }

    /// The `LC_COLLATE` and the `LC_CTYPE` of a database.
    pub fn libc_locales(&self, database: &str) -> [&'static str; 2] {
        let names = self
            .database_collation(database)
            .and_then(|of| of.locale.libc.as_ref());
        names.map_or(["C"; 2], |of| [of.collate.as_str(), of.ctype.as_str()])
    }

    /// The default collation of a database, unless that compares code points. It is stored as `pg_catalog.default`.
    pub fn database_collation(&self, database: &str) -> Option<&'static TextCollation> {
        self.collation_at([database, PG_CATALOG, DEFAULT_NAME])?
            .as_collation()
    }
}
