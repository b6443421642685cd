//! Reads a profile from the AWS files `~/.aws/credentials` and `~/.aws/config`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The settings of one section. A setting nested below `s3 =` is named `s3.setting`.
type Section = BTreeMap<String, String>;

/// The merged settings of a profile. It has no `Debug`, because it holds secrets.
pub(super) struct Profile {
    pub(super) name: String,
    settings: Section,
    /// The `[services]` section that the profile refers to.
    services: Section,
}

impl Profile {
    /// Reads the profile that the environment selects. The default profile may be missing.
    pub(super) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Profile, String> {
        let home = variable("HOME")
            .map(PathBuf::from)
            .or_else(std::env::home_dir);
        let file = |name, default: &str| {
            let path = variable(name).unwrap_or_else(|| default.into());
            match (path.strip_prefix("~/"), &home) {
                (Some(rest), Some(home)) => home.join(rest),
                _ => PathBuf::from(path),
            }
        };
        let config_path = file("AWS_CONFIG_FILE", "~/.aws/config");
        let credentials_path = file("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
        let chosen = variable("AWS_DEFAULT_PROFILE").or_else(|| variable("AWS_PROFILE"));
        let read = |path: &Path| match std::fs::read(path) {
            Ok(bytes) => Ok(parse(&String::from_utf8_lossy(&bytes))),
            // Ignore an unreadable file unless a profile was selected explicitly: a service often inherits the home
            // directory of a user whose files it may not read.
            Err(error) if error.kind() == ErrorKind::NotFound || chosen.is_none() => {
                Ok(BTreeMap::new())
            }
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
        };
        let (mut config, mut credentials) = (read(&config_path)?, read(&credentials_path)?);
        let name = chosen.clone().unwrap_or_else(|| "default".into());
        // Later sections override earlier ones.
        let sections = [
            config.remove("default").filter(|_| name == "default"),
            config.remove(&format!("profile {name}")),
            credentials.remove(&name),
        ];
        if name != "default" && sections.iter().all(Option::is_none) {
            return Err(format!(
                "AWS profile {name:?} is in neither {} nor {}; correct or unset AWS_PROFILE",
                credentials_path.display(),
                config_path.display()
            ));
        }
        let settings: Section = sections.into_iter().flatten().flatten().collect();
        let services = settings.get("services");
        let services = services.and_then(|name| config.remove(&format!("services {name}")));
        Ok(Profile {
            name,
            settings,
            services: services.unwrap_or_default(),
        })
    }

    pub(super) fn get(&self, setting: &str) -> Option<String> {
        self.settings.get(setting).cloned()
    }

    pub(super) fn endpoint(&self) -> Option<String> {
        let of_s3 = self.services.get("s3.endpoint_url").cloned();
        of_s3.or_else(|| self.get("endpoint_url"))
    }
}

/// Parses the INI dialect of the AWS files, and skips lines that it does not understand.
fn parse(text: &str) -> BTreeMap<String, Section> {
    let mut sections: BTreeMap<String, Section> = BTreeMap::new();
    let mut section = String::new();
    // The key and indentation of the last setting without a value, such as `s3 =`. More deeply indented lines are
    // nested under it.
    let mut parent: Option<(String, usize)> = None;
    for raw in text.trim_start_matches('\u{feff}').lines() {
        let (line, indent) = (raw.trim(), raw.len() - raw.trim_start().len());
        if line.starts_with(['#', ';']) {
            continue;
        }
        if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let words = header.split_whitespace();
            let words: Vec<&str> = words.map(|word| word.trim_matches(['"', '\''])).collect();
            (section, parent) = (words.join(" "), None);
            sections.entry(section.clone()).or_default();
        } else if let Some((key, value)) = line.split_once(['=', ':']) {
            let (key, value) = (key.trim().to_lowercase(), value.trim());
            parent = parent.filter(|(_, outer)| indent > *outer);
            let key = match &parent {
                Some((parent, _)) => format!("{parent}.{key}"),
                None => key,
            };
            if value.is_empty() {
                parent.get_or_insert((key, indent));
            } else {
                let settings = sections.entry(section.clone()).or_default();
                settings.insert(key, value.into());
            }
        }
    }
    sections
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_quotes_and_nested_settings_are_understood() {
        let text = "# a = b\r\n[ profile  \"my work\" ] ; note\r\nRegion=eu\r\ns3 =\r\n  region = no\r\ntoken = a=b#c\r\n[empty]";
        let sections = parse(text);
        assert_eq!(
            sections.keys().collect::<Vec<_>>(),
            ["empty", "profile my work"]
        );
        let settings = sections["profile my work"].iter();
        let settings: Vec<_> = settings.map(|(key, value)| (&**key, &**value)).collect();
        assert_eq!(
            settings,
            [("region", "eu"), ("s3.region", "no"), ("token", "a=b#c")]
        );
    }
}
