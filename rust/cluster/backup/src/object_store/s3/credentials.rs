//! Chooses the source of the credentials, in the order of the AWS SDKs, and renews keys.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::environment::Environment;
use super::profile::Profile;
use crate::object_store::{ObjectStoreError, ObjectStoreFault};

/// Profile settings that are not supported, because they need an STS or SSO client or an external program.
const UNSUPPORTED: [&str; 5] = [
    "role_arn",
    "sso_session",
    "sso_start_url",
    "login_session",
    "credential_process",
];

/// Where the credentials for a bucket come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CredentialKind {
    /// `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    Keys,
    /// Keys in `~/.aws/credentials` or `~/.aws/config`.
    Profile,
    /// `AWS_WEB_IDENTITY_TOKEN_FILE` and `AWS_ROLE_ARN`.
    WebIdentity,
    /// The credentials endpoint of ECS or EKS.
    Container,
    /// The instance metadata service, which is the last resort.
    InstanceMetadata,
    /// No credentials were found, or their configuration is unusable.
    Missing,
}

impl fmt::Display for CredentialKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CredentialKind::Keys => "keys from the environment",
            CredentialKind::Profile => "keys from an AWS profile",
            CredentialKind::WebIdentity => "web identity credentials",
            CredentialKind::Container => "container credentials",
            CredentialKind::InstanceMetadata => "instance metadata credentials",
            CredentialKind::Missing => "no credentials",
        })
    }
}

/// The credentials that a connection would use now, or `None` if requests are unsigned.
pub(crate) fn credential_kind() -> Option<CredentialKind> {
    match Credentials::find(&Environment::current()) {
        Ok(Credentials::Unsigned) => None,
        Ok(Credentials::Keys(keys)) => Some(keys.kind),
        Ok(Credentials::Fetched(kind)) => Some(kind),
        Err(_) => Some(CredentialKind::Missing),
    }
}

/// How the requests of one connection are signed.
#[derive(Debug)]
pub(super) enum Credentials {
    /// `AWS_SKIP_SIGNATURE` is set.
    Unsigned,
    /// Requests are signed with keys that the process holds.
    Keys(Arc<Keys>),
    /// Requests are signed with keys from a service. The `object_store` crate fetches and renews them.
    Fetched(CredentialKind),
}

impl Credentials {
    pub(super) fn find(env: &Environment) -> Result<Credentials, ObjectStoreError> {
        if env.is_true("AWS_SKIP_SIGNATURE") {
            return Ok(Credentials::Unsigned);
        }
        let of_environment = keys(
            CredentialKind::Keys,
            env.first(&["AWS_ACCESS_KEY_ID"]),
            env.first(&["AWS_SECRET_ACCESS_KEY"]),
            env.first(&["AWS_SESSION_TOKEN", "AWS_TOKEN"]),
        );
        if let Some(keys) = of_environment? {
            return Ok(keys);
        }
        if env.has("AWS_WEB_IDENTITY_TOKEN_FILE") && env.has("AWS_ROLE_ARN") {
            return Ok(Credentials::Fetched(CredentialKind::WebIdentity));
        }
        let profile = env
            .profile
            .as_ref()
            .map_err(ObjectStoreError::unsupported)?;
        if let Some(keys) = keys_of_profile(profile)? {
            return Ok(keys);
        }
        let full_uri = env.has("AWS_CONTAINER_CREDENTIALS_FULL_URI");
        if env.has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
            || (full_uri && env.has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"))
        {
            return Ok(Credentials::Fetched(CredentialKind::Container));
        }
        if full_uri {
            return Err(ObjectStoreError::unsupported(
                "AWS_CONTAINER_CREDENTIALS_FULL_URI is set without AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE; set both",
            ));
        }
        if env.is_true("AWS_EC2_METADATA_DISABLED") {
            return Err(ObjectStoreError::new(
                ObjectStoreFault::Denied,
                "no credentials were found, and AWS_EC2_METADATA_DISABLED is set; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE",
            ));
        }
        Ok(Credentials::Fetched(CredentialKind::InstanceMetadata))
    }
}

fn keys_of_profile(profile: &Profile) -> Result<Option<Credentials>, ObjectStoreError> {
    let found = keys(
        CredentialKind::Profile,
        profile.get("aws_access_key_id"),
        profile.get("aws_secret_access_key"),
        profile.get("aws_session_token"),
    )?;
    // A profile with keys is usable despite unsupported settings, except for `role_arn`: the keys are then meant only
    // for assuming that role.
    let applies = |setting: &&str| found.is_none() || *setting == "role_arn";
    let mut unsupported = UNSUPPORTED.into_iter().filter(applies);
    match unsupported.find(|setting| profile.get(setting).is_some()) {
        None => Ok(found),
        Some(setting) => Err(ObjectStoreError::unsupported(format!(
            "AWS profile {:?} uses {setting}, which is not supported; use a profile with keys, or set the variables that `aws configure export-credentials --format env` prints",
            profile.name
        ))),
    }
}

fn keys(
    kind: CredentialKind,
    key_id: Option<String>,
    secret_key: Option<String>,
    token: Option<String>,
) -> Result<Option<Credentials>, ObjectStoreError> {
    let invalid = |fault: &str| Err(ObjectStoreError::unsupported(format!("the {kind} {fault}")));
    // Reject control characters, because the S3 client panics on a value that is invalid in an HTTP header.
    let headers = [&key_id, &token];
    let has_control = headers
        .into_iter()
        .flatten()
        .any(|value| value.contains(char::is_control));
    match (key_id, secret_key) {
        (None, None) => Ok(None),
        (None, Some(_)) => invalid("lack the access key ID; set both keys"),
        (Some(_), None) => invalid("lack the secret access key; set both keys"),
        _ if has_control => invalid("contain a line break or other control character; remove it"),
        (Some(key_id), Some(secret_key)) => {
            let current = Mutex::new(Arc::new(AwsCredential {
                key_id,
                secret_key,
                token,
            }));
            Ok(Some(Credentials::Keys(Arc::new(Keys { kind, current }))))
        }
    }
}

/// Keys from the environment or a profile, which the program may replace when they expire.
#[derive(Debug)]
pub(super) struct Keys {
    kind: CredentialKind,
    current: Mutex<Arc<AwsCredential>>,
}

impl Keys {
    pub(super) fn current(&self) -> Arc<AwsCredential> {
        self.current.lock().clone()
    }

    /// Reads the keys again from the same kind of source. Returns whether they differ from `refused`.
    ///
    /// Call it only after the store has rejected the keys, because reading the environment races with `setenv`.
    pub(super) fn renew(&self, refused: &AwsCredential) -> bool {
        if let Ok(Credentials::Keys(found)) = Credentials::find(&Environment::current())
            && found.kind == self.kind
        {
            *self.current.lock() = found.current();
        }
        *self.current() != *refused
    }
}

#[async_trait]
impl CredentialProvider for Keys {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        Ok(self.current())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(variables: &[&str]) -> Result<CredentialKind, ObjectStoreFault> {
        let pairs = variables.iter().chain(&["HOME=/nonexistent"]);
        let pairs = pairs.filter_map(|pair| pair.split_once('='));
        let env = Environment::of(pairs.map(|(name, value)| (name.into(), value.into())));
        match Credentials::find(&env).map_err(|error| error.what)? {
            Credentials::Keys(keys) => Ok(keys.kind),
            Credentials::Fetched(kind) => Ok(kind),
            Credentials::Unsigned => Ok(CredentialKind::Missing),
        }
    }

    #[test]
    fn sources_are_tried_in_order() {
        let all = [
            "AWS_ACCESS_KEY_ID=key",
            "AWS_SECRET_ACCESS_KEY=secret",
            "AWS_WEB_IDENTITY_TOKEN_FILE=token",
            "AWS_ROLE_ARN=role",
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/task",
            "AWS_EC2_METADATA_DISABLED=True",
        ];
        assert_eq!(kind(&all), Ok(CredentialKind::Keys));
        assert_eq!(kind(&all[1..]), Err(ObjectStoreFault::Unsupported));
        assert_eq!(kind(&all[2..]), Ok(CredentialKind::WebIdentity));
        assert_eq!(kind(&all[3..]), Ok(CredentialKind::Container));
        assert_eq!(kind(&all[5..]), Err(ObjectStoreFault::Denied));
        let empty = ["AWS_ACCESS_KEY_ID="];
        assert_eq!(kind(&empty), Ok(CredentialKind::InstanceMetadata));
    }
}
