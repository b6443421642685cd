//! AES-256-GCM and HKDF-SHA256. No other module of the runtime touches a cryptographic primitive.
//!
//! ```text
//!   sealed message   | nonce, 12 bytes | ciphertext | tag, 16 bytes |
//! ```

use std::fmt;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use serde::{Deserialize, Serialize};

pub(crate) const KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
/// How much longer a sealed message is than its plaintext.
pub const OVERHEAD_BYTES: usize = NONCE_LEN + TAG_BYTES;

/// Fills a buffer from the operating system's random generator.
pub(super) fn fill_random(bytes: &mut [u8]) {
    let filled = SystemRandom::new().fill(bytes);
    filled.expect("getrandom(2) does not fail once the kernel's pool is initialised");
}

pub(super) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill_random(&mut bytes);
    bytes
}

/// Key material. It encrypts nothing itself: each use derives a key of its own.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Secret(pub(super) [u8; KEY_BYTES]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl Secret {
    pub(super) fn derive(&self, purpose: &str, salt: &[u8]) -> [u8; KEY_BYTES] {
        let info = [b"aurora-engine encryption 1 ", purpose.as_bytes()];
        let extracted = Salt::new(HKDF_SHA256, salt).extract(&self.0);
        let mut key = [0; KEY_BYTES];
        let expanded = extracted.expand(&info, HKDF_SHA256);
        let filled = expanded.and_then(|expanded| expanded.fill(&mut key));
        filled.expect("a key is as long as a SHA-256");
        key
    }

    pub(super) fn cipher(&self, purpose: &str, salt: &[u8]) -> Cipher {
        Cipher::new(&self.derive(purpose, salt))
    }
}

/// A run of consecutive nonces from a random start. It cannot be copied, so each nonce is handed out once.
#[derive(Debug)]
pub(super) struct Nonces(u128);

impl Nonces {
    pub(super) fn random() -> Nonces {
        Nonces(u128::from_le_bytes(random()))
    }

    fn take(&mut self) -> [u8; NONCE_LEN] {
        self.0 = self.0.wrapping_add(1);
        let bytes = self.0.to_le_bytes();
        std::array::from_fn(|index| bytes[index])
    }
}

/// An AES-256-GCM key.
#[derive(Debug)]
pub struct Cipher(LessSafeKey);

impl Cipher {
    fn new(key: &[u8; KEY_BYTES]) -> Cipher {
        let key = UnboundKey::new(&AES_256_GCM, key).expect("AES-256 takes 32 bytes");
        Cipher(LessSafeKey::new(key))
    }

    /// Creates a key that is never stored, for a file that ends with the process.
    pub fn ephemeral() -> Cipher {
        Cipher::new(&random())
    }

    /// Seals a message with a random nonce. `context` is authenticated but not stored.
    pub fn seal(&self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let mut sealed = Vec::with_capacity(plain.len() + OVERHEAD_BYTES);
        self.seal_into(&mut Nonces::random(), context, plain, &mut sealed);
        sealed
    }

    /// Appends a sealed message to `out`.
    pub(super) fn seal_into(
        &self,
        nonces: &mut Nonces,
        context: &[u8],
        plain: &[u8],
        out: &mut Vec<u8>,
    ) {
        let nonce = nonces.take();
        out.extend_from_slice(&nonce);
        let start = out.len();
        out.extend_from_slice(plain);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = (self.0).seal_in_place_separate_tag(nonce, Aad::from(context), &mut out[start..]);
        out.extend_from_slice(tag.expect("a message is shorter than 64 GiB").as_ref());
    }

    /// Decrypts a message in place, and returns its plaintext, which starts where the message did. Returns `None`
    /// unless this key sealed these bytes with this context.
    pub fn open<'m>(&self, context: &[u8], sealed: &'m mut [u8]) -> Option<&'m [u8]> {
        let nonce = Nonce::assume_unique_for_key(*sealed.first_chunk()?);
        let opened = (self.0).open_within(nonce, Aad::from(context), sealed, NONCE_LEN..);
        opened.ok().map(|plain| &*plain)
    }
}
