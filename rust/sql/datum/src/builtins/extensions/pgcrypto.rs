//! The extension `pgcrypto`: digests, HMAC, password hashes and random bytes.

use hmac::digest::block_api::BlockSizeUser;
use hmac::{KeyInit, Mac, SimpleHmac};
use md5::{Digest, Md5};
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512};

use super::crypt::{crypt, new_salt};
use crate::builtins::binary::hashed;
use crate::builtins::random::{fill_random, random_uuid};
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::interrupt::byte_pieces;
use crate::value::Datum;

const RANDOM_BYTES_MAX: i64 = 1024;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar(
        "digest(T, text) bytea in=pgcrypto for text bytea",
        |_, a| hash(a[1].str(), a[0].bytes(), None),
    ),
    scalar(
        "hmac(T, T, text) bytea in=pgcrypto for text bytea",
        |_, a| hash(a[2].str(), a[0].bytes(), Some(a[1].bytes())),
    ),
    scalar("crypt(text, text) text in=pgcrypto", |_, a| {
        crypt(a[0].bytes(), a[1].str()).map(Datum::text)
    }),
    scalar("gen_salt(text, int4?) text volatile in=pgcrypto", |_, a| {
        new_salt(a[0].str(), a.get(1).map_or(0, Datum::int)).map(Datum::text)
    }),
    scalar(
        "gen_random_bytes(int4) bytea volatile in=pgcrypto",
        |_, a| {
            let count @ 1..=RANDOM_BYTES_MAX = a[0].int() else {
                let hint = format!("ask for 1 to {RANDOM_BYTES_MAX} bytes");
                return Err(SqlState("39000")
                    .error("Length not in range")
                    .with_hint(hint));
            };
            let mut bytes = vec![0; count as usize];
            fill_random(&mut bytes).map(|()| Datum::Bytes(bytes.into()))
        },
    ),
    // Schemas from before PostgreSQL 13 call it as `public.gen_random_uuid()`.
    scalar("gen_random_uuid() uuid volatile in=pgcrypto", |_, _| {
        random_uuid()
    }),
];

/// The digest of the data or, with a key, its HMAC.
fn hash(algorithm: &str, data: &[u8], key: Option<&[u8]>) -> Result<Datum> {
    let bytes = match algorithm.to_ascii_lowercase().as_str() {
        "md5" => hash_with::<Md5>(data, key),
        "sha1" => hash_with::<Sha1>(data, key),
        "sha224" => hash_with::<Sha224>(data, key),
        "sha256" => hash_with::<Sha256>(data, key),
        "sha384" => hash_with::<Sha384>(data, key),
        "sha512" => hash_with::<Sha512>(data, key),
        _ => Err(Error::invalid_parameter(format!(
            "Cannot use \"{algorithm}\": No such hash algorithm"
        ))
        .with_hint("use md5, sha1, sha224, sha256, sha384 or sha512")),
    };
    Ok(Datum::Bytes(bytes?.into()))
}

fn hash_with<D: Digest + BlockSizeUser>(data: &[u8], key: Option<&[u8]>) -> Result<Vec<u8>> {
    let Some(key) = key else {
        return hashed::<D>(&[data]);
    };
    let mut state = SimpleHmac::<D>::new_from_slice(key).expect("HMAC takes a key of any length");
    for piece in byte_pieces(data) {
        Mac::update(&mut state, piece?);
    }
    Ok(Mac::finalize(state).into_bytes().to_vec())
}
