//! Parses the URL of a backup.

use std::path::PathBuf;

use crate::error::{Error, Result};
use crate::redact::redact;

/// The parsed location of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Directory(PathBuf),
    Bucket(BucketAddress),
}

/// The parts of an `s3://` URL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BucketAddress {
    pub(crate) bucket: String,
    /// The key prefix as the user typed it, without empty segments. Percent signs are ordinary characters.
    pub(crate) prefix: String,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
}

/// Reads `s3://bucket/prefix?endpoint=…&region=…`, `file:///directory` or a directory.
pub(crate) fn address(url: &str) -> Result<Address> {
    let expected = "a directory, file:///directory, or s3://bucket/prefix";
    let invalid = |got: &str| Error::invalid("backup", expected, format!("{:?}", redact(got)));
    if let Some(rest) = url.strip_prefix("s3://") {
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() {
            return Err(invalid(url));
        }
        let segments: Vec<&str> = prefix.split('/').filter(|part| !part.is_empty()).collect();
        let mut found = BucketAddress {
            bucket: bucket.into(),
            prefix: segments.join("/"),
            ..BucketAddress::default()
        };
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            match pair.split_once('=') {
                Some(("endpoint", value)) => found.endpoint = Some(value.into()),
                Some(("region", value)) => found.region = Some(value.into()),
                _ => return Err(invalid(url)),
            }
        }
        return Ok(Address::Bucket(found));
    }
    let path = url.strip_prefix("file://").unwrap_or(url);
    if path.is_empty() || path.contains("://") || path.contains('\0') {
        return Err(invalid(url));
    }
    Ok(Address::Directory(path.into()))
}

/// The absolute path that a URL names, or `None` if it does not name a directory.
pub(crate) fn directory(url: &str) -> Option<PathBuf> {
    match address(url) {
        Ok(Address::Directory(path)) => std::path::absolute(path).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses() {
        assert_eq!(
            address("/a/b").expect("a directory"),
            Address::Directory("/a/b".into())
        );
        assert_eq!(
            address("file:///a").expect("a directory"),
            Address::Directory("/a".into())
        );
        let bucket = Address::Bucket(BucketAddress {
            bucket: "b".into(),
            prefix: "p/q".into(),
            endpoint: Some("http://127.0.0.1:1".into()),
            region: None,
        });
        assert_eq!(
            address("s3://b/p//q/?endpoint=http://127.0.0.1:1").expect("a bucket"),
            bucket
        );
        for bad in ["", "s3://", "gs://b", "s3://b?secret=1", "s3://b?x"] {
            assert!(
                matches!(
                    address(bad),
                    Err(Error::InvalidOption {
                        option: "backup",
                        ..
                    })
                ),
                "{bad}"
            );
        }
    }
}
