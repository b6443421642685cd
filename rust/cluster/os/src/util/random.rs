//! Random numbers from the operating system.

use std::path::Path;

use rustix::rand::{GetRandomFlags, getrandom};

use crate::error::{Error, Result};

/// A random number, suitable as a unique id.
pub fn random_u64() -> Result<u64> {
    let mut bytes = [0_u8; 8];
    getrandom(&mut bytes, GetRandomFlags::empty())
        .map_err(|source| Error::io(Path::new("getrandom(2)"), source.into()))?;
    Ok(u64::from_le_bytes(bytes))
}
