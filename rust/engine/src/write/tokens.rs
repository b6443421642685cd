//! Commit tokens, by which a caller finds out whether an interrupted commit took effect.
//!
//! A token is a row of `aurora.tokens`, written in the MTR of its commit. Rows are purged by age, a part of the table
//! at a time.

use aurora_page::{KeyBuf, LeafRef, Lsn, Value, ValueRef, encode_changes, encode_row};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend, descend_to};
use crate::storage::edit::Edit;
use crate::txn::Commit;

/// The size limit of a token, in bytes.
pub const TOKEN_BYTES_MAX: usize = 64;

const TIME: usize = 1;

/// One purge step ends after scanning `PURGE_LEAVES` leaves, or after finding `PURGE_TOKENS` expired tokens.
const PURGE_LEAVES: usize = 64;
const PURGE_TOKENS: usize = 512;

/// The result of one purge step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Purged {
    /// Tokens deleted.
    pub tokens: usize,
    /// Whether the end of the tokens was reached; the next purge begins at the start again.
    pub done: bool,
}

/// Inserts the token's row. Fails with `TokenUsed` if an earlier commit used the token and it has not been purged.
pub(crate) fn insert(edit: &mut Edit<'_>, token: &str) -> Attempt<()> {
    check(token)?;
    let table = edit.system.tokens.clone();
    let row = [Value::Text(token.to_owned()), Value::Int(edit.time_us)];
    let key = table.key_of(&row)?;
    let found = edit.find(&table, &key)?;
    match found.rank {
        Err(rank) => edit.insert_at(&table, &key, &found, rank, &encode_row(&table.schema, &row)),
        Ok(rank) => {
            let time_us = time_at(&LeafRef::new(&*edit.page(found.leaf)?)?, rank);
            Err(EngineError::TokenUsed {
                token: token.to_owned(),
                time_us,
                seen: edit.at,
            }
            .into())
        }
    }
}

/// Stores the commit's time under a token that may already exist, such as one that a follower reuses to identify its
/// forwarded commits [17].
pub(crate) fn stamp(edit: &mut Edit<'_>, token: &str) -> Attempt<()> {
    let table = edit.system.tokens.clone();
    let key = key_of(&table, token)?;
    let found = edit.find(&table, &key)?;
    let Ok(rank) = found.rank else {
        return insert(edit, token);
    };
    let changes = encode_changes(&table.schema, &[(TIME as u16, Value::Int(edit.time_us))]);
    edit.update_at(&table, &key, &found, rank, &changes)
}

fn time_at(leaf: &LeafRef<'_>, rank: usize) -> i64 {
    match leaf.value_at(rank, TIME) {
        ValueRef::Int(time_us) => time_us,
        _ => 0,
    }
}

fn check(token: &str) -> Result<(), EngineError> {
    match token.len() {
        1..=TOKEN_BYTES_MAX => Ok(()),
        got => Err(EngineError::Token {
            limit: TOKEN_BYTES_MAX,
            got,
        }),
    }
}

fn key_of(table: &Table, token: &str) -> Attempt<KeyBuf> {
    Ok(table.key(&[Value::Text(token.to_owned())])?)
}

impl<V: Volume> Engine<V> {
    /// The commit with this token, if there was one. Its time is exact and unique. Its LSN is an upper bound, and the
    /// result is final once the VDL reaches it [15].
    pub fn token_status(&self, token: &str) -> Attempt<Option<Commit>> {
        check(token)?;
        let table = &self.system.tokens;
        let key = key_of(table, token)?;
        let view = self.view(self.published());
        let mut newest = Lsn::NONE;
        let page = descend(&view, table, &key, &mut newest)?;
        let leaf = LeafRef::new(&page)?;
        let found = leaf.search(&key).ok();
        Ok(found.map(|rank| Commit {
            lsn: newest,
            time_us: time_at(&leaf, rank),
            after: newest,
        }))
    }

    /// Deletes tokens of commits before `before_us`, resuming where the last purge stopped.
    pub fn purge_tokens(&self, before_us: i64, now_us: i64) -> Attempt<Purged> {
        let from = self.committing.lock().purge_from.clone();
        let (old, next) = self.old_tokens(from, before_us)?;
        let table = self.system.tokens.clone();
        let delete = |edit: &mut Edit<'_>, _: &_| {
            let mut deleted = 0;
            for key in &old {
                let found = edit.find(&table, key)?;
                // Recheck the time under the commit lock, because a follower reuses its tokens and may have refreshed
                // this one.
                if let Ok(rank) = found.rank
                    && time_at(&LeafRef::new(&*edit.page(found.leaf)?)?, rank) < before_us
                {
                    edit.delete_at(&table, &found, rank)?;
                    deleted += 1;
                }
            }
            Ok(deleted)
        };
        let (tokens, _) = self.mutate_system(now_us, delete, |_, _, _| {})?;
        let done = next.is_none();
        self.committing.lock().purge_from = next.unwrap_or_default();
        Ok(Purged { tokens, done })
    }

    /// The keys of expired tokens, and the key at which to resume; `None` at the end.
    fn old_tokens(&self, from: KeyBuf, before_us: i64) -> Attempt<(Vec<KeyBuf>, Option<KeyBuf>)> {
        let (table, view) = (&self.system.tokens, self.view(self.published()));
        let (mut old, mut from) = (Vec::new(), from);
        for _ in 0..PURGE_LEAVES {
            let (page, fences) = descend_to(&view, table, &from)?;
            let leaf = LeafRef::new(&page)?;
            let ranks = leaf.lower_bound(&from)..leaf.len();
            old.extend(
                ranks
                    .filter(|rank| time_at(&leaf, *rank) < before_us)
                    .map(|rank| leaf.key_at(rank)),
            );
            match fences.upper {
                Some(upper) => from = upper,
                None => return Ok((old, None)),
            }
            if old.len() >= PURGE_TOKENS {
                break;
            }
        }
        Ok((old, Some(from)))
    }
}
