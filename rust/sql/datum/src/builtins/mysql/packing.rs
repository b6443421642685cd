//! Encryption and compression of strings.

use std::io::{Read, Write};

use aes::Aes128;
use aes::cipher::{Array, BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;

use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::{byte_pieces, spend};
use crate::time::Context;
use crate::value::Datum;

const BLOCK_BYTES: usize = 16;
/// A compressed string begins with its original length, of which 30 bits count.
const LENGTH_MASK: u32 = 0x3fff_ffff;

// The cipher is MySQL's default, `aes-128-ecb`, which ignores an initialization vector.
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("aes_encrypt(bytea, bytea, bytea?) bytea", |_, a| {
        let (cipher, mut bytes) = (cipher(a[1].bytes()), a[0].bytes().to_vec());
        let padding = BLOCK_BYTES - bytes.len() % BLOCK_BYTES;
        bytes.resize(bytes.len() + padding, padding as u8);
        each_block(&mut bytes, |block| cipher.encrypt_block(block))?;
        Datum::long_bytes(bytes)
    }),
    scalar("aes_decrypt(bytea, bytea, bytea?) bytea", |_, a| {
        let (cipher, mut bytes) = (cipher(a[1].bytes()), a[0].bytes().to_vec());
        each_block(&mut bytes, |block| cipher.decrypt_block(block))?;
        let padding = bytes.last().map_or(0, |last| usize::from(*last));
        let is_padded = bytes.len().is_multiple_of(BLOCK_BYTES)
            && (1..=BLOCK_BYTES).contains(&padding)
            && (bytes.drain(bytes.len() - padding..)).all(|byte| usize::from(byte) == padding);
        match is_padded {
            true => Datum::long_bytes(bytes),
            false => Ok(Datum::Null),
        }
    }),
    scalar("compress(bytea) bytea", |_, a| compress(a[0].bytes())),
    scalar("uncompress(bytea) bytea", |c, a| {
        uncompress(c, a[0].bytes())
    }),
    scalar(
        "uncompressed_length(bytea) int8",
        |c, a| match split_length(a[0].bytes()) {
            Some((length, _)) => Ok(Datum::count(length)),
            None if a[0].bytes().is_empty() => Ok(Datum::Int(0)),
            None => c.warn(corrupted()).map(|()| Datum::Int(0)),
        },
    ),
];

/// MySQL folds a key of any length into one block.
fn cipher(key: &[u8]) -> Aes128 {
    let mut folded = [0; BLOCK_BYTES];
    for (at, byte) in key.iter().enumerate() {
        folded[at % BLOCK_BYTES] ^= byte;
    }
    Aes128::new(&Array::from(folded))
}

fn each_block(bytes: &mut [u8], change: impl Fn(&mut aes::Block)) -> Result<()> {
    for block in bytes.as_chunks_mut::<BLOCK_BYTES>().0 {
        spend(BLOCK_BYTES)?;
        change(block.into());
    }
    Ok(())
}

fn corrupted() -> Error {
    SqlState::DATA_EXCEPTION
        .error("ZLIB: Input data corrupted")
        .mysql(1259)
}

fn split_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    (!rest.is_empty()).then(|| ((u32::from_le_bytes(*length) & LENGTH_MASK) as usize, rest))
}

fn compress(bytes: &[u8]) -> Result<Datum> {
    if bytes.is_empty() {
        return Datum::long_bytes(Vec::new());
    }
    let failed = |error: std::io::Error| SqlState::INTERNAL_ERROR.error(error.to_string());
    let length = (bytes.len() as u32 & LENGTH_MASK).to_le_bytes();
    let mut encoder = ZlibEncoder::new(length.to_vec(), flate2::Compression::default());
    for piece in byte_pieces(bytes) {
        encoder.write_all(piece?).map_err(failed)?;
    }
    let mut out = encoder.finish().map_err(failed)?;
    // A `CHAR` column would lose a final space.
    if out.ends_with(b" ") {
        out.push(b'.');
    }
    Datum::long_bytes(out)
}

fn uncompress(c: &Context, bytes: &[u8]) -> Result<Datum> {
    const PIECE_BYTES: usize = 1 << 16;
    if bytes.is_empty() {
        return Datum::long_bytes(Vec::new());
    }
    if let Some((length, packed)) = split_length(bytes) {
        let (mut decoder, mut out) = (ZlibDecoder::new(packed), Vec::new());
        // The stated length is only a limit, so that a wrong one allocates nothing.
        while out.len() <= length {
            spend(PIECE_BYTES)?;
            check_size(out.len())?;
            match (&mut decoder)
                .take(PIECE_BYTES as u64)
                .read_to_end(&mut out)
            {
                Ok(0) => return Datum::long_bytes(out),
                Ok(_) => {}
                Err(_) => break,
            }
        }
    }
    c.warn(corrupted()).map(|()| Datum::Null)
}
