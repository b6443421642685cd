//! Builds the S3 clients of a bucket from its URL and the environment. Settings in the URL take precedence.

use std::time::Duration;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::{Certificate, ClientConfigKey, ClientOptions, RetryConfig};
use parking_lot::Mutex;

use super::credentials::Credentials;
use super::environment::Environment;
use crate::object_store::ObjectStoreError;
use crate::object_store::address::BucketAddress;

/// How long a request may go without receiving a byte. A download has no other time limit.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The clients of one bucket. They never retry.
pub(super) struct Clients {
    /// The client for requests without a body.
    pub(super) reader: AmazonS3,
    /// The client for uploads. It has no read timeout, because that would also count the time spent sending.
    writer: Mutex<Writer>,
    writer_builder: AmazonS3Builder,
}

/// The client for uploads.
#[derive(Clone)]
pub(super) struct Writer {
    pub(super) client: AmazonS3,
    pub(super) sends_checksums: bool,
}

impl Clients {
    pub(super) fn new(
        address: &BucketAddress,
        env: &Environment,
        credentials: &Credentials,
    ) -> Result<Clients, ObjectStoreError> {
        // Installing the TLS crypto provider fails harmlessly if the program has already installed one.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let (mut builder, mut options) = configure(env)?;
        check_name("bucket", &address.bucket)?;
        builder = builder.with_bucket_name(&address.bucket);
        let region = address.region.clone().filter(|region| !region.is_empty());
        let configured = || env.setting(&["AWS_REGION", "AWS_DEFAULT_REGION"], "region");
        if let Some(region) = region.or_else(configured) {
            check_name("region", &region)?;
            builder = builder.with_region(region);
        }
        if let Some(endpoint) = endpoint(address, env) {
            options = options.with_allow_http(check_url("endpoint", &endpoint)? == "http");
            // Set `S3Endpoint` instead of calling `with_endpoint`, whose value an `S3Endpoint` from the environment
            // would override.
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
        }
        if let Credentials::Keys(keys) = credentials {
            builder = builder.with_credentials(keys.clone());
        }
        let reading = match env.has("AWS_READ_TIMEOUT") {
            true => options.clone(),
            false => options.clone().with_read_timeout(STALL_TIMEOUT),
        };
        let reader = build(builder.clone().with_client_options(reading))?;
        let writer_builder = builder
            .with_client_options(options)
            .with_credentials(reader.credentials().clone());
        let writer = Writer {
            client: build(writer_builder.clone())?,
            sends_checksums: env.has("AWS_CHECKSUM_ALGORITHM"),
        };
        Ok(Clients {
            reader,
            writer: Mutex::new(writer),
            writer_builder,
        })
    }

    pub(super) fn writer(&self) -> Writer {
        self.writer.lock().clone()
    }

    /// Adds a checksum to all later uploads. Object Lock requires one, but some stores reject it.
    pub(super) fn send_checksums(&self) -> Result<(), ObjectStoreError> {
        let builder = self.writer_builder.clone();
        *self.writer.lock() = Writer {
            client: build(builder.with_checksum_algorithm(Checksum::SHA256))?,
            sends_checksums: true,
        };
        Ok(())
    }
}

/// Applies the environment on top of this crate's defaults.
fn configure(env: &Environment) -> Result<(AmazonS3Builder, ClientOptions), ObjectStoreError> {
    let no_retries = RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
    };
    // Disable bulk deletes: not every store supports them, and objects are deleted one at a time anyway.
    let mut builder = AmazonS3Builder::new()
        .with_retry(no_retries)
        .with_disable_bulk_delete(true);
    let mut options = ClientOptions::new().with_timeout_disabled();
    for (key, value) in env.options() {
        match key {
            AmazonS3ConfigKey::Client(
                key @ (ClientConfigKey::Timeout
                | ClientConfigKey::ConnectTimeout
                | ClientConfigKey::ReadTimeout),
            ) if value.parse::<f64>().is_ok() => {
                options = options.with_config(key, format!("{value}s"));
            }
            AmazonS3ConfigKey::Client(key) => options = options.with_config(key, value),
            key => builder = builder.with_config(key, value),
        }
    }
    let metadata = ["AWS_METADATA_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT"];
    if let Some(endpoint) = env.setting(&metadata, "ec2_metadata_service_endpoint") {
        check_url("metadata endpoint", &endpoint)?;
        builder = builder.with_metadata_endpoint(endpoint.trim_end_matches('/'));
    }
    if let Some(path) = env.setting(&["AWS_CA_BUNDLE"], "ca_bundle") {
        let certificates = read_certificates(&path).map_err(|fault| {
            ObjectStoreError::unsupported(format!(
                "cannot read the CA bundle {path}: {fault}; correct or unset AWS_CA_BUNDLE"
            ))
        })?;
        for certificate in certificates {
            options = options.with_root_certificate(certificate);
        }
    }
    Ok((builder, options))
}

fn read_certificates(path: &str) -> Result<Vec<Certificate>, Box<dyn std::error::Error>> {
    let certificates = Certificate::from_pem_bundle(&std::fs::read(path)?)?;
    match certificates.is_empty() {
        true => Err("it contains no PEM certificate".into()),
        false => Ok(certificates),
    }
}

/// Returns the endpoint from the environment or the AWS profile. It applies when the backup URL names none.
pub(crate) fn configured_endpoint() -> Option<String> {
    endpoint(&BucketAddress::default(), &Environment::current())
}

fn endpoint(address: &BucketAddress, env: &Environment) -> Option<String> {
    let variables = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
    let given = address.endpoint.clone().or_else(|| env.first(&variables));
    given.or_else(|| env.profile.as_ref().ok()?.endpoint())
}

/// Validates an HTTP or HTTPS URL and returns its scheme. The S3 client would panic on a URL that it cannot parse.
fn check_url(what: &str, url: &str) -> Result<String, ObjectStoreError> {
    let is_plain = |c: char| c.is_ascii_graphic() && !"\"#<>?\\^`{|}".contains(c);
    let parsed = reqwest::Url::parse(url).ok();
    let scheme = parsed.map(|parsed| parsed.scheme().to_owned());
    match scheme.as_deref() {
        Some(scheme @ ("http" | "https")) if url.contains("://") && url.chars().all(is_plain) => {
            Ok(scheme.into())
        }
        _ => Err(ObjectStoreError::unsupported(format!(
            "invalid {what} {url:?}; use http://host:port or https://host"
        ))),
    }
}

/// Rejects a name that cannot be part of a URL.
fn check_name(what: &str, name: &str) -> Result<(), ObjectStoreError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:".contains(c);
    match name.chars().all(is_plain) {
        true => Ok(()),
        false => Err(ObjectStoreError::unsupported(format!(
            "invalid {what} {name:?}; use only ASCII letters, digits, dots and hyphens"
        ))),
    }
}

fn build(builder: AmazonS3Builder) -> Result<AmazonS3, ObjectStoreError> {
    builder.build().map_err(|error| {
        ObjectStoreError::unsupported(format!("{error}; check the AWS_ environment variables"))
    })
}
