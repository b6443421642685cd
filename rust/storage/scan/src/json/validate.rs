//! Validates JSON text without building a value.

use std::fmt;

use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// How many characters of the input an error message shows.
const EXCERPT_CHARS: usize = 40;
/// The maximum nesting depth of arrays and objects. It admits any document that Python's `json` can write by default.
const LEVELS_MAX: usize = 1000;

/// Checks that a string is exactly one JSON document as defined by RFC 8259, so without NaN or infinity. Also rejects
/// documents that clients cannot load: more than [`LEVELS_MAX`] levels, numbers beyond the float range, unpaired
/// surrogates.
///
/// # Errors
/// A message with the start of the input and the fault.
pub(crate) fn check_json(text: &str) -> Result<(), String> {
    // Try the fast pass first. It is recursive, so serde_json aborts it beyond 127 levels.
    let Err(error) = serde_json::from_str::<ValidatedDocument>(text) else {
        return Ok(());
    };
    let checked = match serde_json::from_str::<IgnoredAny>(text) {
        Ok(IgnoredAny) => check_tokens(text),
        Err(later) if (later.line(), later.column()) > (error.line(), error.column()) => {
            Err(later.to_string())
        }
        Err(_) => Err(error.to_string()),
    };
    checked.map_err(|fault| {
        let shown: String = text.chars().take(EXCERPT_CHARS).collect();
        format!("{shown:?}: {fault}")
    })
}

/// Checks the depth and the scalars of a syntactically valid document, without recursion.
fn check_tokens(text: &str) -> Result<(), String> {
    let (mut at, mut levels) = (0, 0);
    while let Some(byte) = text.as_bytes().get(at) {
        match byte {
            b'[' | b'{' if levels == LEVELS_MAX => {
                return Err(format!("nested more than {LEVELS_MAX} levels deep"));
            }
            b'[' | b'{' => levels += 1,
            b']' | b'}' => levels -= 1,
            b',' | b':' | b' ' | b'\t' | b'\n' | b'\r' => {}
            _ => {
                let mut scalars = serde_json::Deserializer::from_str(&text[at..]).into_iter();
                let _: Option<ValidatedDocument> = (scalars.next().transpose())
                    .map_err(|error| format!("{error} of the value at byte {at}"))?;
                at += scalars.byte_offset();
                continue;
            }
        }
        at += 1;
    }
    Ok(())
}

/// Accepts and discards any document. Unlike [`IgnoredAny`], it makes serde_json validate numbers and escapes.
struct ValidatedDocument;

impl<'de> Deserialize<'de> for ValidatedDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ValidatedDocument, D::Error> {
        deserializer.deserialize_any(ValidatedDocument)
    }
}

impl<'de> Visitor<'de> for ValidatedDocument {
    type Value = ValidatedDocument;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_bool<E>(self, _: bool) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_i64<E>(self, _: i64) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_u64<E>(self, _: u64) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_f64<E>(self, _: f64) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_str<E>(self, _: &str) -> Result<ValidatedDocument, E> {
        Ok(ValidatedDocument)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<ValidatedDocument, A::Error> {
        while items.next_element::<ValidatedDocument>()?.is_some() {}
        Ok(ValidatedDocument)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<ValidatedDocument, A::Error> {
        while entries
            .next_entry::<ValidatedDocument, ValidatedDocument>()?
            .is_some()
        {}
        Ok(ValidatedDocument)
    }
}

#[cfg(test)]
mod tests {
    use super::check_json;

    /// A stored invalid document would be unreadable, and would make scans of its table fail.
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
            &nested(1000),
            &nested(200).replace("[]", "[1,{\"a]\":-2e3},null, \"\\\"[\",true]"),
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
            &nested(1001),
            &nested(200).replace("[]", "[1e999]"),
            &nested(200).replace("[]", "[1,]"),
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
