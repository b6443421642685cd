//! Password hashes in the format of crypt(3): bcrypt (`$2a$`) and md5crypt (`$1$`).

use std::ops::RangeInclusive;

use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use base64::{Engine, alphabet};
use blowfish::Blowfish;
use md5::Md5;

use crate::builtins::binary::hashed;
use crate::builtins::random::random_bytes;
use crate::error::{Error, Result};
use crate::identifier::truncated;
use crate::interrupt::spend;
use crate::scanner::all_digits;

const BCRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::BCRYPT,
    NO_PAD.with_decode_allow_trailing_bits(true),
);
const CRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(&alphabet::CRYPT, NO_PAD);
/// A cost is the binary logarithm of the number of rounds.
const BCRYPT_COSTS: RangeInclusive<i64> = 4..=31;
const BCRYPT_DEFAULT_COST: i64 = 6;
const BCRYPT_KEY_BYTES_MAX: usize = 72;
const MD5_ROUNDS: i64 = 1000;

fn unsupported_algorithm() -> Error {
    Error::unsupported("a salt that starts with neither $2a$ nor $1$")
        .with_hint("use gen_salt('bf')")
}

/// A count of 0 asks for the default.
pub(super) fn new_salt(algorithm: &str, count: i64) -> Result<String> {
    let random = random_bytes()?;
    match algorithm.to_ascii_lowercase().as_str() {
        "bf" if count == 0 => Ok(bcrypt_setting(BCRYPT_DEFAULT_COST, &random)),
        "bf" if BCRYPT_COSTS.contains(&count) => Ok(bcrypt_setting(count, &random)),
        "md5" if matches!(count, 0 | MD5_ROUNDS) => {
            Ok(format!("$1${}", CRYPT_BASE64.encode(&random[..6])))
        }
        "bf" | "md5" => Err(
            Error::invalid_parameter("gen_salt: Incorrect number of rounds")
                .with_hint("use 4 to 31 for bf, and none for md5"),
        ),
        "des" | "xdes" => Err(unsupported_algorithm()),
        _ => Err(Error::invalid_parameter("gen_salt: Unknown salt algorithm").with_hint("use bf")),
    }
}

/// `setting` is a salt, or an earlier result, which starts with its salt.
pub(super) fn crypt(password: &[u8], setting: &str) -> Result<String> {
    let invalid = || Error::invalid_parameter("invalid salt");
    if let Some(rest) = setting.strip_prefix("$2a$") {
        let (cost, salt) = bcrypt_parameters(rest).ok_or_else(invalid)?;
        bcrypt(password, cost, &salt)
    } else if let Some(rest) = setting.strip_prefix("$1$") {
        md5crypt(
            password,
            truncated(rest, 8).split('$').next().unwrap_or_default(),
        )
    } else if setting.len() < 2 {
        Err(invalid())
    } else {
        Err(unsupported_algorithm())
    }
}

fn bcrypt_setting(cost: i64, salt: &[u8]) -> String {
    format!("$2a${cost:02}${}", BCRYPT_BASE64.encode(salt))
}

fn bcrypt_parameters(text: &str) -> Option<(i64, Vec<u8>)> {
    let (cost, rest) = text
        .split_once('$')
        .filter(|(cost, _)| cost.len() == 2 && all_digits(cost))?;
    let cost = cost
        .parse()
        .ok()
        .filter(|cost| BCRYPT_COSTS.contains(cost))?;
    Some((cost, BCRYPT_BASE64.decode(rest.get(..22)?).ok()?))
}

fn bcrypt(password: &[u8], cost: i64, salt: &[u8]) -> Result<String> {
    let key: Vec<u8> = password
        .iter()
        .copied()
        .chain([0])
        .take(BCRYPT_KEY_BYTES_MAX)
        .collect();
    let mut cipher = Blowfish::bc_init_state();
    cipher.salted_expand_key(salt, &key);
    for _ in 0..1_u64 << cost {
        spend(1 << 15)?;
        cipher.bc_expand_key(&key);
        cipher.bc_expand_key(salt);
    }
    let mut hash = Vec::new();
    for block in b"OrpheanBeholderScryDoubt".as_chunks().0 {
        let block = u64::from_be_bytes(*block);
        let halves = (0..64).fold([(block >> 32) as u32, block as u32], |halves, _| {
            cipher.bc_encrypt(halves)
        });
        hash.extend(halves.into_iter().flat_map(u32::to_be_bytes));
    }
    // The format drops the last byte.
    Ok(bcrypt_setting(cost, salt) + &BCRYPT_BASE64.encode(&hash[..23]))
}

fn md5crypt(password: &[u8], salt_text: &str) -> Result<String> {
    let salt = salt_text.as_bytes();
    let alternate = hashed::<Md5>(&[password, salt, password])?;
    let mut padding: Vec<u8> = alternate.into_iter().cycle().take(password.len()).collect();
    let bits = 0..usize::BITS - password.len().leading_zeros();
    padding.extend(bits.map(|bit| {
        if password.len() >> bit & 1 == 1 {
            0
        } else {
            password[0]
        }
    }));
    let mut hash = hashed::<Md5>(&[password, b"$1$", salt, &padding])?;
    for round in 0..MD5_ROUNDS {
        let (first, last) = if round % 2 == 1 {
            (password, &hash[..])
        } else {
            (&hash[..], password)
        };
        let second = if round % 3 == 0 { &[] } else { salt };
        let third = if round % 7 == 0 { &[] } else { password };
        hash = hashed::<Md5>(&[first, second, third, last])?;
    }
    // The format shuffles the bytes, and writes them as one number from its lowest digit on.
    let number = u128::from_le_bytes(
        [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11].map(|at| hash[at]),
    );
    let digit = |at: u32| {
        char::from(alphabet::CRYPT.as_str().as_bytes()[(number >> (6 * at)) as usize % 64])
    };
    Ok(format!(
        "$1${salt_text}${}",
        String::from_iter((0..22).map(digit))
    ))
}
