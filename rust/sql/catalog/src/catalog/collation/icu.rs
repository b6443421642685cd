//! ICU's collators, by the name of a locale.

use std::cell::RefCell;
use std::rc::Rc;

use aurora_datum::{Error, Result, SqlState};
use icu_collator::CollatorBorrowed;
use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, MaxVariable, Strength};
use icu_locale_core::Locale;

type Collator = Rc<CollatorBorrowed<'static>>;

/// A thread keeps this many collators.
const CACHED_MAX: usize = 8;

/// The words of ICU's older notation, as in `de@collation=phonebook`, and what a language tag has for them.
#[rustfmt::skip]
const OLD_WORDS: [(&str, &str); 20] = [
    ("collation", "co"), ("colalternate", "ka"), ("colbackwards", "kb"), ("colcaselevel", "kc"), ("colcasefirst", "kf"),
    ("colnormalization", "kk"), ("colnumeric", "kn"), ("colreorder", "kr"), ("colstrength", "ks"),
    ("primary", "level1"), ("secondary", "level2"), ("tertiary", "level3"), ("quaternary", "level4"), ("identical", "identic"),
    ("yes", "true"), ("no", "false"), ("non-ignorable", "noignore"),
    ("phonebook", "phonebk"), ("traditional", "trad"), ("dictionary", "dict"),
];

thread_local! {
    static CACHED: RefCell<Vec<(String, Collator)>> = const { RefCell::new(Vec::new()) };
}

/// A locale's name in either notation, as a language tag in lower case.
pub(super) fn language_tag(locale: &str) -> String {
    let locale = locale.to_ascii_lowercase().replace('_', "-");
    let (name, settings) = locale.split_once('@').unwrap_or((&locale, ""));
    let mut words = vec![match name.split('.').next() {
        None | Some("" | "root") => "und",
        Some(name) => name,
    }];
    words.extend((!settings.is_empty()).then_some("u"));
    for word in settings.split_terminator([';', '=']) {
        words.push(
            OLD_WORDS
                .iter()
                .find(|of| of.0 == word)
                .map_or(word, |of| of.1),
        );
    }
    words.join("-")
}

/// The usual spelling of a language tag, such as `de-DE-u-kn` for `de-de-u-kn-true`.
pub(super) fn canonical(tag: String) -> String {
    Locale::try_from_str(&tag).map_or(tag, |locale| locale.to_string())
}

/// The collator of a language tag.
pub fn collator(tag: &str) -> Result<Collator> {
    CACHED.with_borrow_mut(|cached| {
        if let Some((_, known)) = cached.iter().find(|(own, _)| own == tag) {
            return Ok(known.clone());
        }
        let new = Rc::new(open(tag)?);
        cached.truncate(CACHED_MAX - 1);
        cached.insert(0, (tag.to_owned(), new.clone()));
        Ok(new)
    })
}

fn open(tag: &str) -> Result<CollatorBorrowed<'static>> {
    let invalid = || {
        let message = format!("could not open collator for locale \"{tag}\"");
        Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_hint("Use a language tag such as de-DE or und-u-ks-level2.")
    };
    let locale = Locale::try_from_str(tag).map_err(|_| invalid())?;
    let mut options = CollatorOptions::default();
    for (key, value) in locale.extensions.unicode.keywords.iter() {
        match (key.as_str(), value.to_string().as_str()) {
            ("ks", "level1") => options.strength = Some(Strength::Primary),
            ("ks", "level2") => options.strength = Some(Strength::Secondary),
            ("ks", "level3") => options.strength = Some(Strength::Tertiary),
            ("ks", "level4") => options.strength = Some(Strength::Quaternary),
            ("ks", "identic") => options.strength = Some(Strength::Identical),
            ("ka", "shifted") => options.alternate_handling = Some(AlternateHandling::Shifted),
            ("ka", "noignore") => {
                options.alternate_handling = Some(AlternateHandling::NonIgnorable)
            }
            ("kc", "" | "true") => options.case_level = Some(CaseLevel::On),
            ("kc", "false") => options.case_level = Some(CaseLevel::Off),
            ("kv", "space") => options.max_variable = Some(MaxVariable::Space),
            ("kv", "punct") => options.max_variable = Some(MaxVariable::Punctuation),
            ("kv", "symbol") => options.max_variable = Some(MaxVariable::Symbol),
            ("kv", "currency") => options.max_variable = Some(MaxVariable::Currency),
            ("kb" | "kr" | "vt" | "va", _)
            | ("co", "search" | "searchjl" | "big5han" | "gb2312") => {
                return Err(Error::unsupported(format!(
                    "the setting \"{key}\" of locale \"{tag}\""
                )));
            }
            // The collator reads these from the locale, and always normalizes.
            ("kf", "upper" | "lower" | "false") | ("kn" | "kk", "" | "true" | "false") => {}
            ("ks" | "ka" | "kc" | "kv" | "kf" | "kn" | "kk", _) => return Err(invalid()),
            _ => {}
        }
    }
    CollatorBorrowed::try_new((&locale).into(), options).map_err(|_| invalid())
}
