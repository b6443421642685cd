//! The values of `tid`, and their aliases.
//!
//! The binary form has six bytes, which cannot hold every primary key. So a session sends an *alias* for such
//! a value, and remembers what it stands for.
//!
//! Aliases have blocks and offsets that no row's `ctid` has. Each follows from a hash of its value, so a row that is read
//! twice has one alias.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;

use crate::error::{Result, SqlState, check_size};

/// A value of `tid`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tid {
    /// The first number.
    pub block: u32,
    /// The second number.
    pub offset: u16,
    /// A row's primary key and checksum, if the two numbers cannot hold them.
    pub key: Vec<u8>,
}

impl Tid {
    /// It sorts after the values of its block that have no key.
    pub(crate) fn with_key(block: u32, key: Vec<u8>) -> Tid {
        let offset = u16::MAX;
        Tid { block, offset, key }
    }
}

/// Clients read both numbers as signed, and a negative offset would lead them to another block.
const BLOCKS: RangeInclusive<u32> = 1 << 30..=i32::MAX as u32;
pub(crate) const OFFSETS: RangeInclusive<u16> = 0x7F80..=i16::MAX as u16;
/// The aliases of a transaction that has sent at most so many last until so many more have been sent.
const KEPT: usize = 10_000;

type Alias = (u32, u16);

/// The aliases that a session has sent.
#[derive(Debug, Default)]
pub struct TidAliases(Mutex<Generations>);

#[derive(Debug, Default)]
struct Generations {
    recent: FxHashMap<Alias, Tid>,
    earlier: FxHashMap<Alias, Tid>,
}

impl Generations {
    fn get(&self, alias: Alias) -> Option<&Tid> {
        self.recent.get(&alias).or_else(|| self.earlier.get(&alias))
    }
}

pub(crate) fn is_alias(id: &Tid) -> bool {
    BLOCKS.contains(&id.block) && OFFSETS.contains(&id.offset)
}

impl TidAliases {
    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn alias_of(&self, id: &Tid) -> Result<Tid> {
        let mut all = self.lock();
        if all.recent.len() == all.recent.capacity() {
            check_size(all.recent.len() * size_of::<(Alias, Tid)>())?;
        }
        let mut hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(id);
        loop {
            let block = BLOCKS.start() | hash as u32 & BLOCKS.end();
            let offset = OFFSETS.start() | (hash >> 32) as u16 & OFFSETS.end();
            if all.get((block, offset)).is_none_or(|known| known == id) {
                all.recent.insert((block, offset), id.clone());
                let key = Vec::new();
                return Ok(Tid { block, offset, key });
            }
            hash = hash.wrapping_add(1);
        }
    }

    /// Forgets all but the latest aliases.
    pub fn end_transaction(&self) {
        let all = &mut *self.lock();
        if all.recent.len() > KEPT {
            let recent = std::mem::take(&mut all.recent);
            all.earlier = Some(recent)
                .filter(|recent| recent.len() <= 2 * KEPT)
                .unwrap_or_default();
        }
    }
}

/// Returns the value that an alias stands for, and any other value as it is.
pub(crate) fn resolved(aliases: Option<&TidAliases>, id: Tid) -> Result<Tid> {
    if !is_alias(&id) {
        return Ok(id);
    }
    let known = aliases.and_then(|all| all.lock().get((id.block, id.offset)).cloned());
    known.ok_or_else(|| {
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
            .error(format!(
                "the ctid ({},{}) was read in binary form by another session or an earlier transaction",
                id.block, id.offset
            ))
            .with_hint("use it in the transaction that reads it, or read it as ctid::text")
    })
}
