//! Dictionaries, which turn a token into a lexeme.

use std::borrow::Cow;
use std::fmt;
use std::sync::OnceLock;

use rust_stemmers::Algorithm as Older;
use rustc_hash::FxHashSet;
use snowball_stemmers_rs::Algorithm as Newer;

use super::{french, german};
use crate::builtins::extensions::unaccent::without_accents;
use crate::builtins::strings::lower;
use crate::error::{Error, Result, SqlState};
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

/// A longer token is not a word of any language, and is not stemmed.
const STEMMED_BYTES_MAX: usize = 1000;

/// PostgreSQL has a state of Snowball between 2.2 and 3.0. One crate is older and one is newer, so each language uses the
/// one that agrees with it.
#[derive(Clone, Copy)]
enum Stemmer {
    Older(Older),
    Newer(Newer),
    Own(fn(&str) -> Cow<'_, str>),
}

/// The OIDs follow from the positions, so a new language goes last.
const LANGUAGES: [(&str, Stemmer); 29] = [
    ("arabic", Stemmer::Older(Older::Arabic)),
    ("armenian", Stemmer::Newer(Newer::Armenian)),
    ("basque", Stemmer::Newer(Newer::Basque)),
    ("catalan", Stemmer::Newer(Newer::Catalan)),
    ("danish", Stemmer::Newer(Newer::Danish)),
    ("dutch", Stemmer::Older(Older::Dutch)),
    ("english", Stemmer::Own(english_stem)),
    ("finnish", Stemmer::Newer(Newer::Finnish)),
    ("french", Stemmer::Own(|word| french::stem(word).into())),
    ("german", Stemmer::Own(|word| german::stem(word).into())),
    ("greek", Stemmer::Newer(Newer::Greek)),
    ("hindi", Stemmer::Newer(Newer::Hindi)),
    ("hungarian", Stemmer::Older(Older::Hungarian)),
    ("indonesian", Stemmer::Newer(Newer::Indonesian)),
    ("irish", Stemmer::Newer(Newer::Irish)),
    ("italian", Stemmer::Newer(Newer::Italian)),
    ("lithuanian", Stemmer::Own(lithuanian_stem)),
    ("nepali", Stemmer::Newer(Newer::Nepali)),
    ("norwegian", Stemmer::Older(Older::Norwegian)),
    ("portuguese", Stemmer::Older(Older::Portuguese)),
    ("romanian", Stemmer::Newer(Newer::Romanian)),
    ("russian", Stemmer::Newer(Newer::Russian)),
    ("serbian", Stemmer::Newer(Newer::Serbian)),
    ("spanish", Stemmer::Older(Older::Spanish)),
    ("swedish", Stemmer::Own(swedish_stem)),
    ("tamil", Stemmer::Newer(Newer::Tamil)),
    ("turkish", Stemmer::Newer(Newer::Turkish)),
    ("yiddish", Stemmer::Newer(Newer::Yiddish)),
    ("estonian", Stemmer::Newer(Newer::Estonian)),
];

/// A language that has a Snowball stemmer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Language(pub(super) u8);

impl Language {
    pub(super) const ENGLISH: Language = Language(6);

    pub(super) fn all() -> impl Iterator<Item = Language> {
        (0..LANGUAGES.len() as u8).map(Language)
    }

    fn named(name: &str) -> Option<Language> {
        Language::all().find(|of| of.name().eq_ignore_ascii_case(name))
    }

    pub(super) fn name(self) -> &'static str {
        LANGUAGES[usize::from(self.0)].0
    }

    /// The stop words, separated by white space.
    pub(super) fn stop_list(self) -> Option<&'static str> {
        include_str!("stop_words.txt")
            .split('[')
            .find_map(|section| section.strip_prefix(self.name())?.strip_prefix(']'))
    }

    fn is_stop_word(self, word: &str) -> bool {
        static SETS: [OnceLock<FxHashSet<&str>>; LANGUAGES.len()] =
            [const { OnceLock::new() }; LANGUAGES.len()];
        let read = || {
            self.stop_list()
                .unwrap_or_default()
                .split_ascii_whitespace()
                .collect()
        };
        SETS[usize::from(self.0)].get_or_init(read).contains(word)
    }

    fn stem(self, word: Cow<'_, str>) -> Cow<'_, str> {
        let stem = match LANGUAGES[usize::from(self.0)].1 {
            Stemmer::Older(of) => rust_stemmers::Stemmer::create(of).stem(&word),
            Stemmer::Newer(of) => snowball_stemmers_rs::Stemmer::create(of).stem(&word),
            Stemmer::Own(stem) => stem(&word),
        };
        match stem {
            Cow::Owned(stem) if !stem.is_empty() => Cow::Owned(stem),
            _ => word,
        }
    }
}

/// Keeps a double consonant after a first `a`, `e` or `o`, so that `added` gives `add`.
fn english_stem(word: &str) -> Cow<'_, str> {
    let stem = rust_stemmers::Stemmer::create(Older::English).stem(word);
    let bare = word.strip_prefix('\'').unwrap_or(word);
    match (stem.as_bytes(), bare.as_bytes()) {
        ([b'a' | b'e' | b'o', last], [_, _, next, ..])
            if last == next && b"bdfgmnprt".contains(last) =>
        {
            Cow::Owned(bare[..3].to_owned())
        }
        _ => stem,
    }
}

/// Of Snowball 3's new rules, only the one that shortens `öst` applies.
fn swedish_stem(word: &str) -> Cow<'_, str> {
    let older = rust_stemmers::Stemmer::create(Older::Swedish).stem(word);
    let shorter = older.strip_suffix('t').filter(|of| of.ends_with("ös"));
    let newer = || snowball_stemmers_rs::Stemmer::create(Newer::Swedish).stem(word);
    match shorter {
        Some(shorter) if shorter == newer() => Cow::Owned(shorter.to_owned()),
        _ => older,
    }
}

/// Snowball 3 has dropped the endings of one declension. It still has `enį`, which is removed in the same places.
fn lithuanian_stem(word: &str) -> Cow<'_, str> {
    const DROPPED: &str = "erį erų eria eriai erie erimi erims ers eryje erys eryse";
    let stemmer = snowball_stemmers_rs::Stemmer::create(Newer::Lithuanian);
    let stem = DROPPED.split(' ').find_map(|ending| {
        let base = word.strip_suffix(ending)?;
        Some(stemmer.stem(&format!("{base}enį")).into_owned())
            .filter(|stem| stem.len() <= base.len())
    });
    stem.map_or_else(|| stemmer.stem(word), Cow::Owned)
}

/// A template with its options.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Dictionary {
    /// Converts to lower case.
    Simple {
        /// The language whose stop words it drops.
        stop_words: Option<Language>,
        /// Without this, it leaves all other words to the next dictionary.
        accepts: bool,
    },
    /// Converts to lower case, and stems.
    Snowball {
        /// The language of the stemmer.
        language: Language,
        /// The language whose stop words it drops.
        stop_words: Option<Language>,
    },
    /// Removes accents, and passes the result on to the next dictionary.
    Unaccent,
}

impl Dictionary {
    /// The dictionary of `CREATE TEXT SEARCH DICTIONARY`.
    pub fn new(template: &str, options: &[(String, String)]) -> Result<Dictionary> {
        let (mut language, mut stop_words, mut accepts) = (None, None, true);
        if !matches!(template, "simple" | "snowball" | "unaccent") {
            return Err(Error::unsupported(format_args!(
                "the text search template {template}, which reads files on the server,"
            )));
        }
        for (name, value) in options {
            let no_file = || {
                SqlState("F0000").error(format!(
                    "there is no {name} file \"{value}\"; only the standard files are built in"
                ))
            };
            match (template, name.as_str()) {
                ("simple" | "snowball", "stopwords") => {
                    stop_words = Some(
                        Language::named(value)
                            .filter(|of| of.stop_list().is_some())
                            .ok_or_else(no_file)?,
                    )
                }
                ("simple", "accept") => {
                    accepts = Datum::parse(&Context::default(), value, Type::Bool)?.bool()
                }
                ("snowball", "language") => {
                    let message =
                        || format!("no Snowball stemmer available for language \"{value}\"");
                    language = Some(
                        Language::named(value)
                            .ok_or_else(|| SqlState::UNDEFINED_OBJECT.error(message()))?,
                    );
                }
                ("unaccent", "rules") if value == "unaccent" => {}
                ("unaccent", "rules") => return Err(no_file()),
                _ => {
                    return Err(Error::invalid_parameter(format!(
                        "unrecognized {template} dictionary parameter: \"{name}\""
                    )));
                }
            }
        }
        match (template, language) {
            ("simple", _) => Ok(Dictionary::Simple {
                stop_words,
                accepts,
            }),
            ("unaccent", _) => Ok(Dictionary::Unaccent),
            (_, Some(language)) => Ok(Dictionary::Snowball {
                language,
                stop_words,
            }),
            (_, None) => Err(Error::invalid_parameter("missing Language parameter")),
        }
    }

    /// The reverse of its `Display`.
    pub(super) fn parse(text: &str) -> Option<Dictionary> {
        let mut words = text.split(' ');
        let template = words.next()?;
        let options = words
            .filter_map(|word| word.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Dictionary::new(template, &Vec::from_iter(options)).ok()
    }

    /// `None` if it does not know the token. The lexeme of a stop word is empty.
    pub fn lexeme(self, token: &str) -> Result<Option<Cow<'_, str>>> {
        let (Dictionary::Simple { stop_words, .. } | Dictionary::Snowball { stop_words, .. }) =
            self
        else {
            let bare = (!token.is_ascii())
                .then(|| without_accents(token))
                .transpose()?;
            return Ok(bare.filter(|bare| bare != token).map(Cow::Owned));
        };
        let word = match token
            .bytes()
            .all(|byte| byte.is_ascii() && !byte.is_ascii_uppercase())
        {
            true => Cow::Borrowed(token),
            false => Cow::Owned(lower(token)?),
        };
        Ok(match self {
            _ if stop_words.is_some_and(|of| of.is_stop_word(&word)) => Some(Cow::Borrowed("")),
            Dictionary::Simple { accepts: false, .. } => None,
            Dictionary::Snowball { language, .. } if token.len() <= STEMMED_BYTES_MAX => {
                Some(language.stem(word))
            }
            _ => Some(word),
        })
    }
}

/// The form in which an index or a generated column stores it, such as `snowball language=dutch stopwords=dutch`.
impl fmt::Display for Dictionary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stop_words = match self {
            Dictionary::Simple {
                stop_words,
                accepts,
            } => write!(f, "simple accept={accepts}").map(|()| stop_words)?,
            Dictionary::Snowball {
                language,
                stop_words,
            } => write!(f, "snowball language={}", language.name()).map(|()| stop_words)?,
            Dictionary::Unaccent => return f.write_str("unaccent"),
        };
        stop_words.map_or(Ok(()), |of| write!(f, " stopwords={}", of.name()))
    }
}
