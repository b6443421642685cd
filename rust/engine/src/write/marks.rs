//! Records a commit's idempotency tokens for the change log, and stores the tokens and auto-increment counters that an
//! applier replays from another cluster.

use aurora_page::ObjectId;

use crate::error::{Attempt, EngineError};
use crate::storage::edit::Edit;
use crate::txn::Applied;
use crate::write::tokens;

impl Edit<'_> {
    pub fn log_token(&mut self, token: &str) {
        if self.effects.is_watched() {
            self.effects.tokens.push(token.to_owned());
        }
    }

    /// Marks the MTR as an applier's commit, and stores its tokens and counters. Returns the tables whose counters were
    /// set.
    pub fn apply_tokens_and_counters(&mut self, applied: &Applied) -> Attempt<Vec<ObjectId>> {
        self.effects.is_applied = true;
        for token in &applied.tokens {
            // Overwrite an existing token instead of failing. The source may have purged it earlier than this cluster,
            // and then accepted it again.
            tokens::stamp(self, token)?;
            self.log_token(token);
        }
        let set = |(name, mark): &(String, i64)| {
            let entry = self.entry(name)?;
            let id = entry
                .ok_or_else(|| EngineError::unknown_table(name, self.at))?
                .id;
            self.apply_counter_value(id, *mark).map(|()| id)
        };
        applied.auto_values.iter().map(set).collect()
    }
}
