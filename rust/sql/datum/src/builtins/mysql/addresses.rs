//! IP addresses.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::function::{Declaration, scalar};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("inet_aton(text) int8", |_, a| {
        let parts: Option<Vec<u8>> = a[0]
            .str()
            .splitn(5, '.')
            .map(|part| part.parse().ok())
            .collect();
        let Some((last, first)) = parts
            .as_deref()
            .filter(|parts| parts.len() <= 4)
            .and_then(<[u8]>::split_last)
        else {
            return Ok(Datum::Null);
        };
        let mut bytes = [0, 0, 0, *last];
        bytes[..first.len()].copy_from_slice(first);
        Ok(Datum::Int(u32::from_be_bytes(bytes).into()))
    }),
    scalar("inet_ntoa(int8) text", |_, a| {
        Ok(u32::try_from(a[0].int()).map_or(Datum::Null, |bits| {
            Datum::text(Ipv4Addr::from(bits).to_string())
        }))
    }),
    scalar("inet6_aton(text) bytea", |_, a| {
        Ok(match (ipv4(a[0].str()), a[0].str().parse::<Ipv6Addr>()) {
            (Some(bytes), _) => Datum::Bytes(bytes.into()),
            (_, Ok(address)) => Datum::Bytes(address.octets().into()),
            _ => Datum::Null,
        })
    }),
    scalar("inet6_ntoa(any) text", |_, a| {
        let Datum::Bytes(bytes) = &a[0] else {
            return Ok(Datum::Null);
        };
        Ok(
            match (
                <[u8; 4]>::try_from(&bytes[..]),
                <[u8; 16]>::try_from(&bytes[..]),
            ) {
                (Ok(bytes), _) => Datum::text(Ipv4Addr::from(bytes).to_string()),
                (_, Ok(bytes)) => Datum::text(ipv6_text(bytes.into())),
                _ => Datum::Null,
            },
        )
    }),
    scalar("is_ipv4(text) bool", |_, a| {
        Ok(Datum::Bool(ipv4(a[0].str()).is_some()))
    }),
    scalar("is_ipv6(text) bool", |_, a| {
        Ok(Datum::Bool(a[0].str().parse::<Ipv6Addr>().is_ok()))
    }),
];

/// Unlike Rust's parser, MySQL's allows leading zeros.
fn ipv4(text: &str) -> Option<[u8; 4]> {
    let byte = |part: &str| match part.len() <= 3 && !part.starts_with('+') {
        true => part.parse::<u8>().ok(),
        false => None,
    };
    let bytes: Vec<u8> = text.splitn(5, '.').map(byte).collect::<Option<_>>()?;
    bytes.try_into().ok()
}

/// Unlike Rust, MySQL writes `::1.2.3.4`, and also abbreviates a single group of zeros.
fn ipv6_text(address: Ipv6Addr) -> String {
    let groups = address.segments();
    if let ([0, 0, 0, 0, 0, 0, 1..=u16::MAX, _], Some(short)) = (groups, address.to_ipv4()) {
        return format!("::{short}");
    }
    let text = address.to_string();
    match groups.iter().position(|group| *group == 0) {
        Some(at) if !text.contains("::") => {
            let parts: Vec<&str> = text.split(':').collect();
            format!("{}::{}", parts[..at].join(":"), parts[at + 1..].join(":"))
        }
        _ => text,
    }
}
