//! Predicts whether another process of a running cluster would continue its backup. That process inherits the location
//! and the key, but has its own view of the file system and its own environment.

use serde::{Deserialize, Serialize};

use crate::object_store::s3::CredentialKind;
use crate::options::BackupOptions;
use crate::upload::home::Home;
use crate::upload::setting::endpoint_from_environment;

/// What a process would upload from, and how it would reach the location. It holds no secrets.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BackupAccess {
    home: Option<Home>,
    credentials: Option<CredentialKind>,
    endpoint: Option<String>,
}

impl BackupAccess {
    /// Describes this process, which sees the cluster at `home`, for the backup at `url`. Makes no request.
    pub fn new(url: &str, home: Option<Home>) -> BackupAccess {
        BackupAccess {
            home,
            credentials: BackupOptions::new(url).credentials(),
            endpoint: endpoint_from_environment(url),
        }
    }

    /// Whether this process would continue the backup that `uploader` writes.
    pub fn continues(&self, uploader: &BackupAccess) -> bool {
        let homes = self.home.as_ref().zip(uploader.home.as_ref());
        homes.is_none_or(|(own, theirs)| own.difference_from(theirs).is_none())
            && self.credentials == uploader.credentials
            && self.endpoint == uploader.endpoint
    }
}
