//! The names of accounts, and the hosts that they admit.
//!
//! The account `'app'@'%'` is the role `app`. With any other host, the role's name is the whole of `'app'@'localhost'`.

use std::cmp::Reverse;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

const ANY_HOST: &str = "%";
const LOCALHOST: &str = "localhost";

/// A user and a host.
#[derive(Clone, Copy)]
pub struct AccountName<'n> {
    /// The name with which a client logs in.
    pub user: &'n str,
    /// `localhost`, an address, a pattern or a network.
    pub host: &'n str,
}

/// Whether a text matches a pattern with `%` and `_`.
fn is_like(text: &[u8], pattern: &[u8]) -> bool {
    // Each entry tells whether the pattern so far matches the text up to there.
    let mut matches = vec![false; text.len() + 1];
    matches[0] = true;
    for wanted in pattern {
        let before = matches.clone();
        matches[0] &= *wanted == b'%';
        for (at, byte) in text.iter().enumerate() {
            matches[at + 1] = match wanted {
                b'%' => before[at + 1] || matches[at],
                _ => before[at] && (wanted == byte || *wanted == b'_'),
            };
        }
    }
    matches[text.len()]
}

impl<'n> AccountName<'n> {
    /// The account that a role is.
    pub fn of_role(role: &'n str) -> AccountName<'n> {
        let inner = role
            .strip_prefix('\'')
            .and_then(|rest| rest.strip_suffix('\''));
        let (user, host) = inner
            .and_then(|inner| inner.rsplit_once("'@'"))
            .unwrap_or((role, ANY_HOST));
        AccountName { user, host }
    }

    /// The name of its role.
    pub fn role(self) -> String {
        match self.host {
            ANY_HOST => self.user.to_owned(),
            _ => self.to_string(),
        }
    }

    /// As `CURRENT_USER()` and the catalog show it.
    pub fn unquoted(self) -> String {
        format!("{}@{}", self.user, self.host)
    }

    /// As a statement names it.
    pub fn in_backticks(self) -> String {
        let [user, host] = [self.user, self.host].map(|part| part.replace('`', "``"));
        format!("`{user}`@`{host}`")
    }

    /// The address and the mask of a host such as `10.0.0.0/8` or `10.0.0.0/255.0.0.0`.
    fn network(self) -> Option<(u32, u32)> {
        let (address, mask) = self.host.split_once('/')?;
        let mask = match mask.parse::<u32>() {
            Ok(bits @ 0..=32) => u32::MAX.unbounded_shl(32 - bits),
            _ => mask.parse::<Ipv4Addr>().ok()?.to_bits(),
        };
        Some((address.parse::<Ipv4Addr>().ok()?.to_bits(), mask))
    }

    /// Whether its host can be matched without looking up a name.
    pub fn has_known_host(self) -> bool {
        let is_in_address = |char: char| {
            char.is_ascii_digit()
                || "._%".contains(char)
                || self.host.contains(':') && (char == ':' || char.is_ascii_hexdigit())
        };
        self.host == LOCALHOST || self.network().is_some() || self.host.chars().all(is_in_address)
    }

    /// Whether a client may use it from an address.
    pub fn admits(self, address: IpAddr) -> bool {
        match (address.to_canonical(), self.network()) {
            (address, _) if self.host == LOCALHOST => {
                address == Ipv4Addr::LOCALHOST || address.is_ipv6() && address.is_loopback()
            }
            (IpAddr::V4(address), Some((network, mask))) => address.to_bits() & mask == network,
            (address, _) => is_like(address.to_string().as_bytes(), self.host.as_bytes()),
        }
    }

    /// Of the accounts that admit a client, it gets the one with the least rank: the most specific.
    pub fn rank(self) -> impl Ord + use<> {
        let kind = match (self.host.find(['%', '_']), self.network()) {
            _ if self.host == ANY_HOST => (4, Reverse(0)),
            (Some(wildcard), _) => (3, Reverse(wildcard)),
            (None, Some((_, mask))) => (2, Reverse(mask.count_ones() as usize)),
            (None, None) => (u8::from(self.host != LOCALHOST), Reverse(0)),
        };
        (kind, Reverse(self.host.len()), self.host.to_owned())
    }
}

impl fmt::Display for AccountName<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "'{}'@'{}'", self.user, self.host)
    }
}
