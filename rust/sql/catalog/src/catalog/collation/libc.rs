//! The locales of the operating system, such as `en_US.UTF-8`.
//!
//! Their order differs between platforms and their versions, so ICU's collation of the same language stands in for it.

use aurora_datum::{Error, Result, SqlState};
use serde::{Deserialize, Serialize};

use super::locales::locales;

/// `LC_COLLATE` and `LC_CTYPE`, as they were written.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LibcNames {
    pub collate: String,
    pub ctype: String,
}

impl LibcNames {
    /// The language of `LC_CTYPE`, if it has a dotless i. The C library changes the case of all others alike.
    pub(super) fn turkic_language(&self) -> Option<&str> {
        let language = self.ctype.split(['_', '-', '.']).next();
        language.filter(|language| matches!(*language, "tr" | "az"))
    }
}

/// The language tag for `language_REGION.encoding@variant`. `None` for a locale that compares code points.
pub(super) fn language_tag(name: &str) -> Result<Option<String>> {
    let (rest, variant) = name.split_once('@').unwrap_or((name, ""));
    let (place, encoding) = rest.split_once('.').unwrap_or((rest, "utf8"));
    let is_plain = ["C", "POSIX"]
        .iter()
        .any(|of| of.eq_ignore_ascii_case(place));
    let (language, region) = place.split_once(['_', '-']).unwrap_or_default();
    let is_known = locales().any(|tag| tag == language)
        && region.len() == 2
        && region.bytes().all(|byte| byte.is_ascii_alphabetic());
    let script = match variant {
        "" if is_known || is_plain => "",
        "latin" if is_known => "-Latn",
        "cyrillic" if is_known => "-Cyrl",
        _ => {
            let message = format!("invalid locale name: \"{name}\"");
            return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message)
                .with_hint("Use a name such as en_US.UTF-8."));
        }
    };
    if !encoding.replace('-', "").eq_ignore_ascii_case("utf8") {
        let message = format!("encoding \"UTF8\" does not match locale \"{name}\"");
        return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_hint(format!("Use {place}.UTF-8.")));
    }
    Ok(is_known.then(|| format!("{language}{script}-{}", region.to_ascii_uppercase())))
}

/// The locales that have a predefined collation, such as `sv_FI`.
pub(super) fn places() -> Vec<String> {
    let place = |tag: String| {
        let (language, region) = (tag.split_once('-')?.0, tag.rsplit_once('-')?.1);
        (language.len() == 2 && region.len() == 2).then(|| format!("{language}_{region}"))
    };
    let mut all = Vec::from_iter(locales().filter_map(place));
    all.sort();
    all.dedup();
    all
}
