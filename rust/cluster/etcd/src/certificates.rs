//! Makes the certificates of a cluster, and reads the fields of existing ones.

use std::fs::{DirBuilder, OpenOptions};
use std::io::Write;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use crate::error::NetError;

/// The name in the certificate of every member.
pub const MEMBER_NAME: &str = "aurora-member";
pub(crate) const AUTHORITY: &str = "ca.pem";
pub(crate) const CERTIFICATE: &str = "member.pem";
pub(crate) const KEY: &str = "member.key";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The fields of a certificate that an operator needs.
#[derive(Clone, Debug)]
pub struct CertificateInfo {
    /// The end of its validity, in seconds since 1970.
    pub expires_s: u64,
    /// The host names and IP addresses for which it is valid.
    pub hosts: Vec<String>,
}

/// Describes each readable certificate of a PEM file.
pub fn describe_certificates(pem: &[u8]) -> Vec<CertificateInfo> {
    let all = CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
    all.filter_map(|der| describe(&der)).collect()
}

fn describe(der: &[u8]) -> Option<CertificateInfo> {
    let certificate = x509_cert::Certificate::from_der(der).ok()?;
    let fields = certificate.tbs_certificate();
    let names = fields.get_extension::<SubjectAltName>().ok().flatten();
    let names = names.map(|(_, names)| names.0).unwrap_or_default();
    Some(CertificateInfo {
        expires_s: fields.validity().not_after.to_unix_duration().as_secs(),
        hosts: names.iter().filter_map(host_of).collect(),
    })
}

fn host_of(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(address) => {
            let v4 = <[u8; 4]>::try_from(address.as_bytes()).map(IpAddr::from);
            let any = v4.or_else(|_| <[u8; 16]>::try_from(address.as_bytes()).map(IpAddr::from));
            any.ok().map(|it| it.to_string())
        }
        _ => None,
    }
}

/// Makes the certificates of a new cluster in a directory that has none.
///
/// `hosts` are further names and addresses for the member's certificate, for programs that check them, as etcd does.
/// The authority's key is not kept, so nobody can add a certificate later. Without `days`, they do not expire.
pub fn make_certificates(dir: &Path, hosts: &[String], days: Option<u16>) -> Result<(), NetError> {
    let files = [AUTHORITY, CERTIFICATE, KEY];
    if let Some(name) = files.iter().find(|name| dir.join(name).exists()) {
        let got = format!("{}, which has {name}", dir.display());
        let expected = "a directory without certificates";
        return Err(NetError::option("directory", expected, got));
    }
    let texts = generate(hosts, days)
        .map_err(|fault| NetError::option("host", "a host name or an IP address", fault))?;
    let write = || {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        for (name, text) in files.iter().zip(texts) {
            let mut options = OpenOptions::new();
            let options = options.write(true).create_new(true).mode(0o600);
            let mut file = options.open(dir.join(name))?;
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
        }
        std::fs::File::open(dir)?.sync_all()
    };
    write().map_err(|error| {
        let got = format!("{} ({error})", dir.display());
        NetError::option("directory", "a directory that can be written", got)
    })
}

/// The authority's certificate, the member's certificate and the member's key, as PEM.
fn generate(hosts: &[String], days: Option<u16>) -> Result<[String; 3], rcgen::Error> {
    let mut authority = CertificateParams::default();
    (authority.distinguished_name).push(DnType::CommonName, "aurora-engine cluster");
    if let Some(days) = days {
        let now = Duration::from_secs(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        authority.not_after = date_time_ymd(1970, 1, 1) + now + DAY * u32::from(days);
    }
    let not_after = authority.not_after;
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;

    let own = [MEMBER_NAME, "localhost", "127.0.0.1", "::1"].map(String::from);
    let further = hosts.iter().filter(|host| !own.contains(host));
    let mut member = CertificateParams::new(Vec::from_iter(own.iter().chain(further).cloned()))?;
    member.not_after = not_after;
    (member.distinguished_name).push(DnType::CommonName, MEMBER_NAME);
    member.use_authority_key_identifier_extension = true;
    member.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    member.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let key = KeyPair::generate()?;
    let member = member.signed_by(&key, &authority)?;
    Ok([authority.pem(), member.pem(), key.serialize_pem()])
}
