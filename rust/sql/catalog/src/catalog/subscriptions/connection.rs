//! Connection strings, in both of libpq's forms. No error repeats a value, which may be a part of a password.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};

/// These only tune libpq's socket, or are replaced on every connection for replication.
const IGNORED: &str = "keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout \
    client_encoding replication fallback_application_name sslcompression sslsni load_balance_hosts";
const REFUSED: &str = "passfile service require_auth requirepeer requiressl sslpassword sslcrl sslcrldir sslcertmode \
    sslkeylogfile sslnegotiation ssl_min_protocol_version ssl_max_protocol_version min_protocol_version \
    max_protocol_version krbsrvname gsslib gssdelegation gssencmode target_session_attrs";

/// How far a connection must be encrypted and its server verified.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SslMode {
    /// Never encrypted.
    Disable,
    /// Encrypted if the server can.
    Prefer,
    /// Encrypted.
    Require,
    /// A trusted authority has signed the server's certificate.
    VerifyCa,
    /// That certificate also has the host's name.
    VerifyFull,
}

/// How to reach a PostgreSQL server.
#[derive(Clone)]
pub struct ConnectionInfo {
    /// A name, an address, or the directory of a Unix socket.
    pub host: String,
    /// The address to use in place of the host's.
    pub address: Option<String>,
    pub port: u16,
    pub user: String,
    pub password: Option<String>,
    pub database: String,
    pub application_name: Option<String>,
    /// Arguments for the server's process.
    pub options: Option<String>,
    pub timeout: Option<Duration>,
    pub ssl_mode: SslMode,
    /// A file with the trusted authorities, or `system`.
    pub authorities: Option<String>,
    /// The files with this side's certificate and its key.
    pub certificate: Option<(String, String)>,
    pub needs_channel_binding: bool,
    /// Whether a server that asks for no password is refused.
    pub needs_password: bool,
}

fn invalid(fault: impl std::fmt::Display) -> Error {
    let message = format!("invalid connection string syntax: {fault}");
    Error::new(SqlState::SYNTAX_ERROR, message)
}

fn percent_decoded(text: &str) -> Result<String> {
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    while let [first, after @ ..] = rest {
        rest = after;
        if *first != b'%' {
            bytes.push(*first);
            continue;
        }
        let digits = rest.split_off(..2).and_then(|of| str::from_utf8(of).ok());
        let byte = digits.and_then(|of| u8::from_str_radix(of, 16).ok().filter(|byte| *byte != 0));
        bytes.push(byte.ok_or_else(|| invalid("invalid percent-encoded token"))?);
    }
    String::from_utf8(bytes).map_err(|_| invalid("a percent-encoded value is not UTF-8"))
}

/// `rest` follows the scheme.
fn url_parameters(rest: &str) -> Result<Vec<(String, String)>> {
    let login_end = rest
        .find(['@', '/'])
        .filter(|at| rest[*at..].starts_with('@'));
    let (login, rest) = login_end.map_or(("", rest), |at| (&rest[..at], &rest[at + 1..]));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (server, database) = rest.split_once('/').unwrap_or((rest, ""));
    let (host, port) = match server.strip_prefix('[').and_then(|of| of.split_once(']')) {
        Some((host, port)) => (host, port.strip_prefix(':').unwrap_or(port)),
        None => server.rsplit_once(':').unwrap_or((server, "")),
    };
    let mut pairs = vec![
        ("user", user),
        ("password", password),
        ("host", host),
        ("port", port),
        ("dbname", database),
    ];
    for item in query.split('&').filter(|item| !item.is_empty()) {
        let pair = item.split_once('=');
        pairs.push(pair.ok_or_else(|| invalid("a parameter of the URL lacks \"=\""))?);
    }
    let decoded = |(name, value)| Ok((percent_decoded(name)?, percent_decoded(value)?));
    pairs.into_iter().map(decoded).collect()
}

fn keyword_parameters(text: &str) -> Result<Vec<(String, String)>> {
    let (mut pairs, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let pair = rest.split_once('=').map(|(name, of)| (name.trim_end(), of));
        let (name, after) = (pair.filter(|of| !of.0.contains(char::is_whitespace)))
            .ok_or_else(|| invalid("missing \"=\" after a word in connection info string"))?;
        let after = after.trim_start();
        let is_quoted = after.starts_with('\'');
        let (mut letters, mut value) = (after[usize::from(is_quoted)..].chars(), String::new());
        loop {
            match letters.next() {
                None if is_quoted => {
                    return Err(invalid(
                        "unterminated quoted string in connection info string",
                    ));
                }
                None => break,
                Some('\'') if is_quoted => break,
                Some(letter) if letter.is_whitespace() && !is_quoted => break,
                Some('\\') => value.extend(letters.next()),
                Some(letter) => value.push(letter),
            }
        }
        pairs.push((name.to_owned(), value));
        rest = letters.as_str().trim_start();
    }
    Ok(pairs)
}

impl ConnectionInfo {
    /// The parameters that have a value. Of two with one name, the later counts.
    pub fn parameters(text: &str) -> Result<BTreeMap<String, String>> {
        let url = (text.strip_prefix("postgresql://")).or_else(|| text.strip_prefix("postgres://"));
        let pairs = url.map_or_else(|| keyword_parameters(text), url_parameters)?;
        let mut all = BTreeMap::from_iter(pairs);
        all.retain(|_, value| !value.is_empty());
        Ok(all)
    }

    /// Neither the environment nor a file of this machine adds to the text.
    pub fn parse(text: &str) -> Result<ConnectionInfo> {
        let mut given = ConnectionInfo::parameters(text)?;
        let mut take = |name: &str| given.remove(name);
        let bad_value = |name: &str| invalid(format_args!("invalid value for \"{name}\""));
        let (address, authorities) = (take("hostaddr"), take("sslrootcert"));
        let host = (take("host").or_else(|| address.clone())).unwrap_or("localhost".to_owned());
        if host.contains(',') {
            return Err(Error::unsupported("a connection string with several hosts"));
        }
        let user = take("user").unwrap_or("postgres".to_owned());
        let port = take("port").map_or(Ok(5432), |text| text.parse());
        let seconds = take("connect_timeout").map_or(Ok(0), |text| text.parse());
        let seconds: u32 = seconds.map_err(|_| bad_value("connect_timeout"))?;
        let info = ConnectionInfo {
            port: port.map_err(|_| bad_value("port"))?,
            password: take("password"),
            database: take("dbname").unwrap_or_else(|| user.clone()),
            application_name: take("application_name"),
            options: take("options"),
            timeout: (seconds > 0).then(|| Duration::from_secs(seconds.into())),
            ssl_mode: match take("sslmode").as_deref() {
                None if authorities.as_deref() == Some("system") => SslMode::VerifyFull,
                Some("disable") => SslMode::Disable,
                None | Some("allow" | "prefer") => SslMode::Prefer,
                Some("require") if authorities.is_none() => SslMode::Require,
                Some("require" | "verify-ca") => SslMode::VerifyCa,
                Some("verify-full") => SslMode::VerifyFull,
                Some(_) => return Err(bad_value("sslmode")),
            },
            certificate: match (take("sslcert"), take("sslkey")) {
                (Some(_), None) | (None, Some(_)) => {
                    return Err(invalid("give both \"sslcert\" and \"sslkey\""));
                }
                (certificate, key) => certificate.zip(key),
            },
            needs_channel_binding: match take("channel_binding").as_deref() {
                None | Some("disable" | "prefer") => false,
                Some("require") => true,
                Some(_) => return Err(bad_value("channel_binding")),
            },
            needs_password: false,
            host,
            address,
            user,
            authorities,
        };
        let is_among = |names: &str, name: &str| names.split(' ').any(|of| of == name);
        for (name, value) in &given {
            match (name.as_str(), value.as_str()) {
                ("gssencmode", "disable" | "prefer")
                | ("target_session_attrs", "any")
                | ("sslnegotiation", "postgres") => {}
                _ if is_among(IGNORED, name) => {}
                _ if is_among(REFUSED, name) => {
                    return Err(Error::unsupported(format_args!(
                        "the connection option \"{name}\""
                    )));
                }
                _ => {
                    return Err(invalid(format_args!(
                        "invalid connection option \"{name}\""
                    )));
                }
            }
        }
        Ok(info)
    }

    /// Keeps a role that is no superuser from logging in with the means of this machine.
    pub fn restrict(&mut self, needs_password: bool) -> Result<()> {
        let names_file = self.authorities.as_ref().is_some_and(|of| of != "system");
        if names_file || self.certificate.is_some() {
            let message =
                "only the subscription of a superuser can name files in its connection string";
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        if needs_password && self.password.is_none() {
            return Err(Error::new(SqlState("2F003"), "password is required")
                .with_detail("Non-superusers must provide a password in the connection string."));
        }
        self.needs_password = needs_password;
        Ok(())
    }
}
