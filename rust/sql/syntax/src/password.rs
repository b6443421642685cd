//! What is stored of a password: a SCRAM-SHA-256 verifier (RFC 5802 and RFC 7677), in PostgreSQL's text form,
//! and the hashes of MySQL's login methods.

use std::fmt;
use std::num::NonZeroU32;

use aurora_datum::{Error, Result, SqlState};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use serde::{Deserialize, Serialize};

const PREFIX: &str = "SCRAM-SHA-256$";
/// Begins the text of [`Verifier::masked`].
pub(crate) const MASKED_PREFIX: &str = "MASKED$";
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();
/// A user can store any verifier, and nothing interrupts the server while it derives a key.
const MAX_CHECKED_ITERATIONS: u32 = 1_000_000;
const SALT_BYTES: usize = 16;
const KEY_BYTES: usize = digest::SHA256_OUTPUT_LEN;

/// What a server needs to check a password. The password cannot be read from it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Verifier {
    /// The rounds of PBKDF2.
    pub iterations: u32,
    /// The salt of PBKDF2.
    pub salt: Vec<u8>,
    /// The hash of the key that the client proves to have.
    pub stored_key: Vec<u8>,
    /// The key with which the server proves that it has the verifier.
    pub server_key: Vec<u8>,
    /// It is known only if the password itself was given. It is not part of the text form.
    pub mysql: Option<MySqlVerifier>,
}

/// What MySQL's challenges are checked against. They allow no salt.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MySqlVerifier {
    /// For `mysql_native_password`: SHA-1, applied twice. It is stored only for an account that asks for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub native: Option<[u8; digest::SHA1_OUTPUT_LEN]>,
    /// For `caching_sha2_password`: SHA-256, applied twice.
    pub sha2: [u8; KEY_BYTES],
}

impl MySqlVerifier {
    fn derive(password: &str) -> MySqlVerifier {
        let twice = |algorithm| {
            let once = digest::digest(algorithm, password.as_bytes());
            digest::digest(algorithm, once.as_ref())
        };
        let (native, sha2) = (
            twice(&digest::SHA1_FOR_LEGACY_USE_ONLY),
            twice(&digest::SHA256),
        );
        MySqlVerifier {
            native: Some(std::array::from_fn(|at| native.as_ref()[at])),
            sha2: std::array::from_fn(|at| sha2.as_ref()[at]),
        }
    }
}

impl fmt::Debug for MySqlVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MySqlVerifier").finish_non_exhaustive()
    }
}

impl Verifier {
    /// The verifier for the text after PASSWORD, which may be one already. The empty text stands for no password.
    pub fn of_clause(text: &str) -> Result<Option<Verifier>> {
        let is_md5 = text.strip_prefix("md5").is_some_and(|hash| {
            hash.len() == 32 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
        });
        match Verifier::parse(text) {
            None if is_md5 => Err(Error::unsupported("an MD5 hash as a password")),
            None => Verifier::of_password(text),
            ready => Ok(ready),
        }
    }

    /// The verifier for a password, with a new salt. The empty text stands for no password.
    pub fn of_password(password: &str) -> Result<Option<Verifier>> {
        if password.is_empty() {
            return Ok(None);
        }
        let mut salt = vec![0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).map_err(|_| {
            Error::new(
                SqlState::IO_ERROR,
                "the operating system gave no random bytes for a salt",
            )
        })?;
        Ok(Some(Verifier::derive(password, salt, ITERATIONS)))
    }

    /// Bytes that only a holder of this verifier can know.
    fn mask(&self) -> hmac::Tag {
        let key = hmac::Key::new(hmac::HMAC_SHA512, &self.server_key);
        hmac::sign(&key, b"MySQL hashes")
    }

    /// MySQL's hashes as a text that is useless without this verifier, so that a dump without passwords can have it.
    pub fn masked(&self, hashes: &MySqlVerifier) -> String {
        // The zeros after the hashes tell whether a text belongs to a verifier.
        // Zeros also stand for a missing SHA-1 hash.
        let native = hashes.native.unwrap_or_default();
        let plain = native
            .iter()
            .chain(&hashes.sha2)
            .chain(std::iter::repeat(&0));
        let bytes = Vec::from_iter(plain.zip(self.mask().as_ref()).map(|(a, b)| a ^ b));
        format!("{MASKED_PREFIX}{}", STANDARD.encode(bytes))
    }

    /// The reverse of [`Verifier::masked`]. `None` if the text was made with another verifier.
    pub fn unmasked(&self, text: &str) -> Option<MySqlVerifier> {
        let (masked, mask) = (
            STANDARD.decode(text.strip_prefix(MASKED_PREFIX)?).ok()?,
            self.mask(),
        );
        let bytes = Vec::from_iter(masked.iter().zip(mask.as_ref()).map(|(a, b)| a ^ b));
        let (native, rest) = bytes.split_first_chunk::<{ digest::SHA1_OUTPUT_LEN }>()?;
        let (sha2, zeros) = rest.split_first_chunk()?;
        let fits = masked.len() == mask.as_ref().len() && zeros.iter().all(|byte| *byte == 0);
        fits.then_some(MySqlVerifier {
            native: Some(*native).filter(|native| native.iter().any(|byte| *byte != 0)),
            sha2: *sha2,
        })
    }

    /// Whether this is the password.
    pub fn accepts(&self, password: &str) -> bool {
        NonZeroU32::new(self.iterations).is_some_and(|iterations| {
            iterations.get() <= MAX_CHECKED_ITERATIONS
                && Verifier::derive(password, self.salt.clone(), iterations).stored_key
                    == self.stored_key
        })
    }

    fn derive(password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> Verifier {
        let mut salted = [0; KEY_BYTES];
        // Clients also use a password as it is if SASLprep refuses it.
        let prepared = stringprep::saslprep(password).unwrap_or_default();
        let secret = if prepared.is_empty() {
            password
        } else {
            &prepared
        };
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
        pbkdf2::derive(algorithm, iterations, &salt, secret.as_bytes(), &mut salted);
        let key = |name: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &salted), name);
        let stored_key = digest::digest(&digest::SHA256, key(b"Client Key").as_ref());
        Verifier {
            iterations: iterations.get(),
            salt,
            stored_key: stored_key.as_ref().to_vec(),
            server_key: key(b"Server Key").as_ref().to_vec(),
            mysql: Some(MySqlVerifier::derive(password)),
        }
    }

    pub(crate) fn parse(text: &str) -> Option<Verifier> {
        let (hashing, keys) = text.strip_prefix(PREFIX)?.split_once('$')?;
        let ((iterations, salt), (stored, server)) =
            (hashing.split_once(':')?, keys.split_once(':')?);
        let key = |text| {
            STANDARD
                .decode(text)
                .ok()
                .filter(|key| key.len() == KEY_BYTES)
        };
        Some(Verifier {
            iterations: iterations.parse::<NonZeroU32>().ok()?.get(),
            salt: STANDARD.decode(salt).ok()?,
            stored_key: key(stored)?,
            server_key: key(server)?,
            mysql: None,
        })
    }
}

impl From<Verifier> for String {
    fn from(verifier: Verifier) -> String {
        let [salt, stored, server] = [verifier.salt, verifier.stored_key, verifier.server_key]
            .map(|bytes| STANDARD.encode(bytes));
        format!("{PREFIX}{}:{salt}${stored}:{server}", verifier.iterations)
    }
}

impl TryFrom<String> for Verifier {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Verifier, &'static str> {
        Verifier::parse(&text).ok_or("invalid SCRAM verifier")
    }
}

/// Its keys allow guessing the password offline, so they stay out of logs.
impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Verifier").finish_non_exhaustive()
    }
}
