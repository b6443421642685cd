//! What a backtrack does not rewind: the roles, and whether the cluster is a replica.
//!
//! Both are rows, which the switch of timelines rewinds like all others. So a [`crate::Keeper`] commits them again:
//!
//! ```text
//!   save      the keeper locks and reads the present state
//!   hold      new transactions wait, in every process
//!   switch    the manifest with the new timeline also has the saved state
//!   restore   the keeper commits that state on the new timeline
//!   clear     the manifest loses it, and the hold ends
//! ```
//! An open that finds a saved state in the manifest starts held, and repeats the last two steps.
//!
//! If the commit fails, the backtrack is undone: the timeline that it left has the present roles. If nothing can be
//! written at all, a read-only open still gives the data, but admits no login. A clone of it inherits the saved state.

use aurora_os::encryption::ClusterKey;
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, Volume};
use aurora_volume::meta::KEPT_KEY;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Makes the new transactions of all other threads wait.
pub(crate) fn begin_hold<V: Volume>(engine: &aurora_engine::Engine<V>) {
    let holder = std::thread::current().id();
    engine.begin_hold(Box::new(move || std::thread::current().id() == holder));
}

/// Adds a saved state. It has hashes of passwords, so an encrypted cluster encrypts it.
pub(crate) fn record(manifest: &mut Manifest, key: &ClusterKey, saved: &[u8]) -> Result<()> {
    let packed = zstd::encode_all(saved, 0).map_err(|error| Error::io(KEPT_KEY.as_ref(), error))?;
    let text = key.seal_name(&STANDARD.encode(packed));
    manifest.config.insert(KEPT_KEY.into(), text);
    Ok(())
}

/// Whether a backtrack is incomplete.
pub(crate) fn is_pending(manifest: &Manifest) -> bool {
    manifest.config.contains_key(KEPT_KEY)
}

/// Makes a clone of the newest state complete its parent's backtrack.
pub(crate) fn inherit(clone: &mut Manifest, parent: &Manifest) {
    if let Some(saved) = parent.config.get(KEPT_KEY) {
        clone.config.insert(KEPT_KEY.into(), saved.clone());
    }
}

/// The saved state of a backtrack that is incomplete.
pub(crate) fn pending(manifest: &Manifest, key: &ClusterKey) -> Result<Option<Vec<u8>>> {
    let unpack = |text: &String| {
        let packed = STANDARD.decode(key.open_name(text)).ok();
        let saved = packed.and_then(|packed| zstd::decode_all(&packed[..]).ok());
        saved.ok_or_else(|| Error::corrupt("the roles that a backtrack has saved cannot be read"))
    };
    manifest.config.get(KEPT_KEY).map(unpack).transpose()
}

/// The next manifest, without the saved state.
pub(crate) fn cleared(manifest: &Manifest) -> Manifest {
    let mut next = manifest.with_config(KEPT_KEY, "");
    next.config.remove(KEPT_KEY);
    next
}
