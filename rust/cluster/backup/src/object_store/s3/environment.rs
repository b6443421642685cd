//! A snapshot of the AWS configuration of the process: its environment variables and its profile.

use std::collections::BTreeMap;

use object_store::aws::AmazonS3ConfigKey;

use super::profile::Profile;

/// The configuration at one moment. It has no `Debug`, because it holds secrets.
pub(super) struct Environment {
    /// `HOME` and the `AWS_` variables that are not empty.
    variables: BTreeMap<String, String>,
    /// The selected profile, or why it cannot be read.
    pub(super) profile: Result<Profile, String>,
}

impl Environment {
    pub(super) fn current() -> Environment {
        let all = std::env::vars_os();
        Environment::of(all.filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        }))
    }

    pub(super) fn of(variables: impl IntoIterator<Item = (String, String)>) -> Environment {
        let relevant = |(name, value): &(String, String)| {
            (name.starts_with("AWS_") || name == "HOME") && !value.is_empty()
        };
        let variables: BTreeMap<_, _> = variables.into_iter().filter(relevant).collect();
        Environment {
            profile: Profile::read(|name| variables.get(name).cloned()),
            variables,
        }
    }

    /// The first of these variables that is set.
    pub(super) fn first(&self, names: &[&str]) -> Option<String> {
        let found = names.iter().find_map(|name| self.variables.get(*name));
        found.cloned()
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.variables.contains_key(name)
    }

    pub(super) fn is_true(&self, name: &str) -> bool {
        let value = self.variables.get(name).map(|value| value.to_lowercase());
        matches!(value.as_deref(), Some("true" | "1" | "on" | "yes" | "y"))
    }

    /// Returns the first of `variables` that is set, or else the value of `setting` in the AWS profile.
    pub(super) fn setting(&self, variables: &[&str], setting: &str) -> Option<String> {
        let of_profile = || self.profile.as_ref().ok()?.get(setting);
        self.first(variables).or_else(of_profile)
    }

    /// The variables that the `object_store` crate understands.
    pub(super) fn options(&self) -> impl Iterator<Item = (AmazonS3ConfigKey, &str)> {
        let variables = self.variables.iter();
        variables.filter_map(|(name, value)| Some((name.to_lowercase().parse().ok()?, &**value)))
    }
}
