//! Serde adapters for the values that travel between processes.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Deserializer, Serializer};

/// An alias of `&'static str` for struct fields. Without the alias, serde's derive would try to borrow the field from
/// its input.
pub type StaticText = &'static str;

/// Reads a [`StaticText`] by interning it.
#[expect(missing_docs, reason = "serde prescribes these functions")]
pub mod static_text {
    use super::*;

    /// Interned strings are leaked, so these limits bound the memory that a peer can make this process keep.
    const TEXTS_MAX: usize = 1024;
    const TEXT_BYTES_MAX: usize = 512;

    pub fn serialize<S: Serializer>(text: &StaticText, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(text)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<StaticText, D::Error> {
        static TEXTS: Mutex<BTreeSet<StaticText>> = Mutex::new(BTreeSet::new());
        let text = <&str>::deserialize(from)?;
        let mut texts = TEXTS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = texts.get(text) {
            return Ok(known);
        }
        if texts.len() >= TEXTS_MAX || text.len() > TEXT_BYTES_MAX {
            return Ok("(text omitted)");
        }
        let interned: StaticText = String::leak(text.to_owned());
        texts.insert(interned);
        Ok(interned)
    }
}

/// Copies a byte string as a whole. Serde's default visits each byte.
#[expect(missing_docs, reason = "serde prescribes these functions")]
pub mod bytes {
    use super::*;

    pub fn serialize<S: Serializer>(bytes: &impl AsRef<[u8]>, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes.as_ref())
    }

    pub fn deserialize<'de, D: Deserializer<'de>, T: From<&'de [u8]>>(
        from: D,
    ) -> Result<T, D::Error> {
        <&[u8]>::deserialize(from).map(T::from)
    }
}

/// Implements serde's traits through a type's own `encode` and `decode` methods, so that `decode` validates every
/// deserialized value.
#[macro_export]
macro_rules! serde_by_codec {
    ($name:ident) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_bytes(&self.encode())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<$name, D::Error> {
                let bytes = <&[u8] as serde::Deserialize>::deserialize(from)?;
                $name::decode(bytes).map_err(serde::de::Error::custom)
            }
        }
    };
}
