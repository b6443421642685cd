//! Validates JSON text without building a value.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

/// Characters of a text that an error shows.
const SHOWN: usize = 40;

/// Makes sure that a text is one JSON document, as RFC 8259 has it: no NaN, no infinity, nothing after it. What readers
/// cannot hold is refused too: more than 127 levels, numbers beyond a float, halves of surrogate pairs.
///
/// # Errors
/// The beginning of the text, and what is wrong with it.
pub(crate) fn check_json(text: &str) -> Result<(), String> {
    match serde_json::from_str::<Anything>(text) {
        Ok(Anything) => Ok(()),
        Err(error) => {
            let shown: String = text.chars().take(SHOWN).collect();
            Err(format!("{shown:?}: {error}"))
        }
    }
}

/// Any document. [`serde::de::IgnoredAny`] would do but for depth, which serde_json does not limit for it.
struct Anything;

impl<'de> Deserialize<'de> for Anything {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Anything, D::Error> {
        deserializer.deserialize_any(Anything)
    }
}

impl<'de> Visitor<'de> for Anything {
    type Value = Anything;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_str<E>(self, _: &str) -> Result<Anything, E> {
        Ok(Anything)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Anything, A::Error> {
        while items.next_element::<Anything>()?.is_some() {}
        Ok(Anything)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Anything, A::Error> {
        while entries.next_entry::<Anything, Anything>()?.is_some() {}
        Ok(Anything)
    }
}

#[cfg(test)]
mod tests {
    use super::check_json;

    /// Texts that were stored as they came could not be read afterwards, nor could the table's other rows be scanned.
    #[test]
    fn what_is_json_passes_and_nothing_else_does() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        for good in [
            "null",
            "true",
            "-1.5e3",
            "12345678901234567890123",
            "\"\\u00e9\\ud83d\\ude00\"",
            " {\"a\": [1, {\"b\": null}], \"a\": 2}\n",
            &nested(127),
        ] {
            assert_eq!(check_json(good), Ok(()), "{good}");
        }
        for bad in [
            "",
            " ",
            "{x",
            "NaN",
            "-Infinity",
            "1e999",
            "[1,]",
            "1 2",
            "'a'",
            "\"\\ud800\"",
            "\"a\nb\"",
            "\u{feff}1",
            &nested(128),
            &"[".repeat(100_000),
        ] {
            assert!(check_json(bad).is_err(), "{bad:.20}");
        }
        let error = check_json(&format!("{{x{}", "y".repeat(100))).unwrap_err();
        assert!(
            error.starts_with("\"{xyyy") && error.ends_with("at line 1 column 2"),
            "{error}"
        );
        assert!(error.len() < 100, "{error}");
    }
}
