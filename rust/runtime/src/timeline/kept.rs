//! What a backtrack does not rewind: the roles, and whether the cluster is a replica.
//!
//! Both are rows, which the switch of timelines rewinds like all others. So a [`Keeper`] commits them again:
//!
//! ```text
//!   save      the keeper locks and reads the present state
//!   hold      new transactions wait, in every process
//!   switch    the manifest with the new timeline also has the saved state
//!   restore   the keeper commits that state on the new timeline
//!   clear     the manifest loses it, and the hold ends
//! ```
//! An open that finds a saved state in the manifest starts held, and repeats the last two steps.

use std::any::Any;
use std::sync::OnceLock;

use aurora_proto::Manifest;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::cluster::Cluster;
use crate::encryption::ClusterKey;
use crate::error::{Error, Result};

/// The setting that has the saved state, while a backtrack is incomplete.
const KEPT_KEY: &str = "kept-by-backtrack";

/// Saves and restores the rows that outlast a backtrack. The layers that know their meaning implement it.
pub trait Keeper: Sync {
    /// Returns the present state, and a guard. The state cannot change until the guard is dropped.
    fn save(
        &self,
        cluster: &Cluster,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Vec<u8>, Box<dyn Any>)>;

    /// Makes a saved state the present one, durably and on the calling thread. Repeating it must change nothing.
    fn restore(&self, cluster: &Cluster, saved: &[u8]) -> Result<()>;
}

static KEEPER: OnceLock<&'static dyn Keeper> = OnceLock::new();

/// Sets the keeper of all clusters in this process. Without one, a backtrack rewinds every row.
pub fn install_keeper(keeper: &'static dyn Keeper) {
    KEEPER.get_or_init(|| keeper);
}

pub(crate) fn keeper() -> Option<&'static dyn Keeper> {
    KEEPER.get().copied()
}

/// Adds a saved state. It has hashes of passwords, so an encrypted cluster encrypts it.
pub(crate) fn record(manifest: &mut Manifest, key: &ClusterKey, saved: &[u8]) -> Result<()> {
    let packed = zstd::encode_all(saved, 0).map_err(|error| Error::io(KEPT_KEY.as_ref(), error))?;
    let text = key.seal_name(&STANDARD.encode(packed));
    manifest.config.insert(KEPT_KEY.into(), text);
    Ok(())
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
