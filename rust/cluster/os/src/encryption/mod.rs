//! Encryption at rest. `docs/design/encryption.md` has the design, and the argument that no nonce is used twice.
//!
//! ```text
//!   the user's key ──wraps──> data key ──derives──> a key for each file, and for each run of a WAL
//!                             (in the manifest)     the key of the manifest's names, and that of the backup
//! ```

pub mod cipher;
pub mod disk;

use std::fmt::{Display, Write};

use aurora_backup::BackupKey;
use aurora_proto::Manifest;
use serde::{Deserialize, Serialize};

use crate::encryption::cipher::{KEY_BYTES, Secret, random};
use crate::error::{Error, Result};

const OPTION: &str = "encryption_key";
const HOW_TO_PASS: &str = "encryption_key= or --encryption-key-file";
/// The length of a data key's id, which is public.
const ID_BYTES: usize = 16;
/// The manifest setting of a cluster that was restored from a backup whose key derives from the data key.
const RESTORED_KEY: &str = "restored-with-data-key";

/// The user's key, which wraps a cluster's data key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EncryptionKey(Secret);

impl EncryptionKey {
    /// Creates a key from raw bytes.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] unless there are exactly 32 bytes.
    pub fn new(bytes: &[u8]) -> Result<EncryptionKey> {
        let invalid = |_| Error::invalid(OPTION, "32 bytes", format!("{} bytes", bytes.len()));
        Ok(EncryptionKey(Secret(bytes.try_into().map_err(invalid)?)))
    }

    /// Returns the manifest's setting for a data key: its id and the sealed key, in hexadecimal.
    fn wrap(&self, data_key: &Secret) -> String {
        let id = id_of(data_key);
        let sealed = self.0.cipher("wrap", &id).seal(&[], &data_key.0);
        to_hex(&id) + &to_hex(&sealed)
    }

    fn try_unwrap(&self, wrapped: &str) -> Option<Secret> {
        let mut bytes = from_hex(wrapped)?;
        let (id, sealed) = bytes.split_at_mut_checked(ID_BYTES)?;
        let data_key = self.0.cipher("wrap", id).open(&[], sealed)?;
        Some(Secret(data_key.try_into().ok()?))
    }
}

fn id_of(data_key: &Secret) -> Vec<u8> {
    data_key.derive("id", &[])[..ID_BYTES].to_vec()
}

/// The wrapped data key of an encrypted cluster.
pub fn wrapped_key(manifest: &Manifest) -> Option<&str> {
    let setting = manifest.config.get(Manifest::ENCRYPTION_KEY);
    setting.map(String::as_str)
}

/// Whether the source of the cluster's restore was encrypted with [`ClusterKey::backup_key`].
pub fn is_restored_with_data_key(manifest: &Manifest) -> bool {
    manifest.config.contains_key(RESTORED_KEY)
}

/// The keys with which a process opens or creates a cluster. The default is none.
#[derive(Clone, Debug, Default)]
pub struct Encryption {
    key: Option<EncryptionKey>,
    /// A data key that is already unwrapped. It lets a running process go on after the user's key has changed.
    data_key: Option<Secret>,
    /// The wrapped form of `data_key` for a new cluster that shares it.
    inherited: Option<String>,
    is_from_backup: bool,
    is_unchecked: bool,
}

impl From<Option<EncryptionKey>> for Encryption {
    fn from(key: Option<EncryptionKey>) -> Encryption {
        Encryption {
            key,
            ..Encryption::default()
        }
    }
}

impl Encryption {
    /// For a reader that opens none of the cluster's files, and so joins any running cluster without a key.
    pub fn unchecked() -> Encryption {
        Encryption {
            is_unchecked: true,
            ..Encryption::default()
        }
    }

    /// The user's key, if one was given.
    pub fn key(&self) -> Option<&EncryptionKey> {
        self.key.as_ref()
    }

    /// The key of the backups that the cluster makes unless it is given one. `None` before the cluster is unlocked.
    pub fn backup_key(&self) -> Option<[u8; KEY_BYTES]> {
        self.data_key.as_ref().map(|it| it.derive("backup", &[]))
    }

    /// Whether the caller gave a key of either kind.
    pub fn has_key(&self) -> bool {
        self.key.is_some() || self.data_key.is_some()
    }

    /// Whether the user's key has yet to unwrap a data key.
    pub fn is_locked(&self) -> bool {
        self.key.is_some() && self.data_key.is_none()
    }

    /// Whether the rows that this process handles may come from an encrypted cluster.
    pub fn may_be_encrypted(&self) -> bool {
        self.has_key() || self.is_unchecked
    }

    /// Returns the data key of the cluster at `place`, given its [`wrapped_key`].
    pub fn unlock(&self, wrapped: Option<&str>, place: impl Display) -> Result<ClusterKey> {
        let refused = |fault: String, expected: &str, got: &str| {
            Err(Error::unavailable(OPTION, fault, expected, got))
        };
        let Some(wrapped) = wrapped else {
            if !self.has_key() {
                return Ok(ClusterKey(None));
            }
            let fault = format!(
                "{place} is not encrypted; omit {HOW_TO_PASS}, or encrypt it by cloning or restoring it with the key"
            );
            return refused(fault, "no key", "a key");
        };
        let is_same = |known: &Secret| wrapped.starts_with(&to_hex(&id_of(known)));
        let known = self.data_key.clone().filter(is_same);
        match known.or_else(|| self.key.as_ref()?.try_unwrap(wrapped)) {
            Some(data_key) => Ok(ClusterKey(Some(data_key))),
            None if self.is_unchecked => Ok(ClusterKey(None)),
            None if self.has_key() => {
                let fault = format!(
                    "wrong encryption key for {place}; pass its current key as {HOW_TO_PASS}"
                );
                refused(fault, "the cluster's key", "another key")
            }
            None => {
                let fault = format!("{place} is encrypted; pass its key as {HOW_TO_PASS}");
                refused(fault, "the cluster's key", "no key")
            }
        }
    }

    /// Keeps an unwrapped data key for later opens of the same cluster.
    pub fn remember(&mut self, key: &ClusterKey) {
        self.data_key.clone_from(&key.0);
    }

    /// Only the data key. The user's key may have changed since it was given.
    pub fn unlocked(&self) -> Encryption {
        ClusterKey(self.data_key.clone()).encryption()
    }

    /// The keys of a clone that shares the files of its source. `None` if it has another key than the source.
    pub fn sharing(&self, source: &ClusterKey, wrapped: Option<&str>) -> Option<Encryption> {
        if let Some(key) = &self.key {
            key.try_unwrap(wrapped?)?;
        }
        Some(Encryption {
            inherited: wrapped.map(String::from),
            ..source.encryption()
        })
    }

    /// The keys of a cluster that is restored from a backup with these wrapped data keys. It keeps the data key, so that
    /// it can continue the backup. `None` if the user's key unwraps none of them.
    pub fn restoring(&self, wrapped_keys: Vec<String>) -> Option<Encryption> {
        wrapped_keys.into_iter().find_map(|wrapped| {
            Some(Encryption {
                data_key: Some(self.key.as_ref()?.try_unwrap(&wrapped)?),
                inherited: Some(wrapped),
                is_from_backup: true,
                ..self.clone()
            })
        })
    }

    /// The manifest settings of a new cluster. Generates a data key unless the cluster inherits one.
    pub fn first_settings(&self) -> Vec<(String, String)> {
        let generate = || Some(self.key.as_ref()?.wrap(&Secret(random())));
        let wrapped = self.inherited.clone().or_else(generate);
        let key = wrapped.map(|wrapped| (Manifest::ENCRYPTION_KEY.into(), wrapped));
        let restored = (self.is_from_backup).then(|| (RESTORED_KEY.into(), "1".into()));
        key.into_iter().chain(restored).collect()
    }
}

/// The data key of an open cluster, or nothing for a plain one.
#[derive(Clone, Debug, Default)]
pub struct ClusterKey(Option<Secret>);

impl ClusterKey {
    /// Whether the cluster has a key.
    pub fn is_encrypted(&self) -> bool {
        self.0.is_some()
    }

    /// The keys with which this process opens the cluster again.
    pub fn encryption(&self) -> Encryption {
        Encryption {
            data_key: self.0.clone(),
            ..Encryption::default()
        }
    }

    /// The key of the cluster's backups, if it is encrypted.
    pub fn backup_key(&self) -> Option<BackupKey> {
        BackupKey::new(&self.encryption().backup_key()?).ok()
    }

    /// Wraps the data key with a new key of the user's.
    pub fn wrapped_with(&self, key: &EncryptionKey) -> Result<String> {
        let fault =
            "the cluster is not encrypted; encrypt it by cloning or restoring it with a key";
        let plain = || Error::unavailable(OPTION, fault, "an encrypted cluster", "a plain one");
        Ok(key.wrap(self.0.as_ref().ok_or_else(plain)?))
    }

    /// Converts a name that the user chose to the form in which the manifest stores it.
    pub fn seal_name(&self, name: &str) -> String {
        match &self.0 {
            Some(key) => to_hex(&key.cipher("name", &[]).seal(&[], name.as_bytes())),
            None => name.into(),
        }
    }

    /// Reverses [`ClusterKey::seal_name`]. A name that fails authentication is returned as it is stored.
    pub fn open_name(&self, stored: &str) -> String {
        let open = |key: &Secret| {
            let mut sealed = from_hex(stored)?;
            String::from_utf8(key.cipher("name", &[]).open(&[], &mut sealed)?.to_vec()).ok()
        };
        (self.0.as_ref().and_then(open)).unwrap_or_else(|| stored.into())
    }

    /// Finds a snapshot by the name that the user gave it.
    pub fn snapshot<'m>(
        &self,
        manifest: &'m Manifest,
        name: &str,
    ) -> Option<&'m aurora_proto::Snapshot> {
        (manifest.snapshots.iter()).find(|it| self.open_name(&it.name) == name)
    }

    /// Decrypts the names of a manifest's snapshots. The result must not be stored.
    pub fn with_open_names(&self, mut manifest: Manifest) -> Manifest {
        for snapshot in &mut manifest.snapshots {
            snapshot.name = self.open_name(&snapshot.name);
        }
        manifest
    }
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    (0..text.len()).step_by(2).map(byte).collect()
}
