//! The JSON form of the declared types and the volatility of a routine.

use aurora_datum::{Declared, Modifier, Volatility};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::catalog::storage::{declared_type, type_declaration};

#[derive(Serialize, Deserialize)]
#[serde(remote = "Volatility")]
pub(super) enum StoredVolatility {
    Immutable,
    Stable,
    Volatile,
}

pub(super) fn serialize<S: Serializer>(declared: &Declared, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&match declared {
        Declared::Exact(ty) => type_declaration(*ty, Modifier::None),
        pseudo => pseudo.described().1.replace('"', ""),
    })
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Declared, D::Error> {
    let text = String::deserialize(from)?;
    Declared::pseudo(&text)
        .or_else(|| Some(Declared::Exact(declared_type(&text)?.0)))
        .ok_or_else(|| D::Error::custom("a type is unknown to this release"))
}
