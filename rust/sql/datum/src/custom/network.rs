//! `inet` and `cidr`: IP addresses and networks.

use std::fmt::Write;
use std::net::{Ipv4Addr, Ipv6Addr};

use crate::builtins::aggregate::basic::{greatest, least};
use crate::cast::rules::Coercion::{Assignment, Implicit};
use crate::error::{Error, Field, Result, SqlState};
use crate::function::{Declaration, aggregate, scalar};
use crate::scanner::all_digits;
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Type};
use crate::value::Datum::{self, Bool};
use crate::value::binary::Input;
use crate::value::bytes::from_hex;
use crate::value::custom::CustomValue;

/// `inet`: a host, and the length of its network's prefix.
pub static INET: CustomType = CustomType {
    storage: "m",
    category: Category::Network,
    is_preferred: true,
    receive,
    casts: &[
        Cast::new(INET.ty(), CIDR.ty(), Assignment, |_, value| {
            Ok(ip(value).cidr())
        }),
        Cast::new(CIDR.ty(), INET.ty(), Implicit, |_, value| {
            Ok(ip(value).inet())
        }),
    ],
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_inet", "inet"],
        [869, 1041],
        ("inet_", [910, 911, 2496, 2497]),
        parse,
    )
};

/// `cidr`: a network.
pub static CIDR: CustomType = CustomType {
    storage: "m",
    category: Category::Network,
    receive,
    ..CustomType::new(
        ["_cidr", "cidr"],
        [650, 651],
        ("cidr_", [1267, 1427, 2498, 2499]),
        parse,
    )
};

#[rustfmt::skip]
const FUNCTIONS: &[Declaration] = &[
    scalar("<<(inet, inet) bool", |_, a| Ok(Bool(ip(&a[1]).contains_strictly(ip(&a[0]))))),
    scalar(">>(inet, inet) bool", |_, a| Ok(Bool(ip(&a[0]).contains_strictly(ip(&a[1]))))),
    scalar("<<=(inet, inet) bool", |_, a| Ok(Bool(ip(&a[1]).contains(ip(&a[0]))))),
    scalar(">>=(inet, inet) bool", |_, a| Ok(Bool(ip(&a[0]).contains(ip(&a[1]))))),
    scalar("&&(inet, inet) bool", |_, a| Ok(Bool(ip(&a[0]).contains(ip(&a[1])) || ip(&a[1]).contains(ip(&a[0]))))),
    scalar("~(inet) inet", |_, a| Ok(ip(&a[0]).at(!ip(&a[0]).bits).inet())),
    scalar("&(inet, inet) inet", |_, a| combine(a, "AND", |left, right| left & right)),
    scalar("|(inet, inet) inet", |_, a| combine(a, "OR", |left, right| left | right)),
    scalar("+(inet, int8) inet", |_, a| ip(&a[0]).add(a[1].int().into())),
    scalar("+(int8, inet) inet", |_, a| ip(&a[1]).add(a[0].int().into())),
    scalar("-(inet, int8) inet", |_, a| ip(&a[0]).add(-i128::from(a[1].int()))),
    scalar("-(inet, inet) int8", distance),
    scalar("abbrev(inet) text", |c, a| ip(&a[0]).text(c).map(Datum::text)),
    scalar("abbrev(cidr) text", |_, a| Ok(Datum::text(ip(&a[0]).abbreviated()))),
    scalar("broadcast(inet) inet", |_, a| Ok(ip(&a[0]).at(ip(&a[0]).bits | ip(&a[0]).host_mask()).inet())),
    scalar("family(inet) int4", |_, a| Ok(Datum::Int(if ip(&a[0]).width == V4 { 4 } else { 6 }))),
    scalar("host(inet) text", |_, a| Ok(Datum::text(ip(&a[0]).host()))),
    scalar("hostmask(inet) inet", |_, a| Ok(ip(&a[0]).single(ip(&a[0]).host_mask()))),
    scalar("netmask(inet) inet", |_, a| Ok(ip(&a[0]).single(!ip(&a[0]).host_mask()))),
    scalar("masklen(inet) int4", |_, a| Ok(Datum::Int(ip(&a[0]).prefix.into()))),
    scalar("network(inet) cidr", |_, a| Ok(ip(&a[0]).cidr())),
    scalar("set_masklen(inet, int4) inet", |_, a| with_prefix(a).map(Address::inet)),
    scalar("set_masklen(cidr, int4) cidr", |_, a| with_prefix(a).map(Address::cidr)),
    scalar("inet_same_family(inet, inet) bool", |_, a| Ok(Bool(ip(&a[0]).width == ip(&a[1]).width))),
    scalar("inet_merge(inet, inet) cidr", merge),
    aggregate("min(inet) inet", least),
    aggregate("max(inet) inet", greatest),
];

/// The bits of an address in each family.
const V4: u8 = 32;
const V6: u8 = 128;

/// The fields are in the order by which values sort.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Address {
    pub width: u8,
    /// `bits` without those of the host.
    pub network: u128,
    pub prefix: u8,
    bits: u128,
    is_cidr: bool,
}

pub(crate) fn ip(value: &Datum) -> Address {
    *value.get()
}

fn low_bits(count: u8) -> u128 {
    u128::MAX.unbounded_shr((V6 - count).into())
}

/// The address that begins with these bytes.
fn from_octets(width: u8, octets: &[u8]) -> u128 {
    let padded = octets.iter().chain(&[0; 16]).take(usize::from(width / 8));
    padded.fold(0, |bits, octet| bits << 8 | u128::from(*octet))
}

impl Address {
    pub fn new(width: u8, bits: u128, prefix: u8) -> Address {
        let bits = bits & low_bits(width);
        Address {
            width,
            network: bits & !low_bits(width - prefix),
            prefix,
            bits,
            is_cidr: false,
        }
    }

    fn at(self, bits: u128) -> Address {
        Address::new(self.width, bits, self.prefix)
    }

    /// A single host of the same family.
    fn single(self, bits: u128) -> Datum {
        Address::new(self.width, bits, self.width).inet()
    }

    fn inet(self) -> Datum {
        Datum::custom(Address {
            is_cidr: false,
            ..self
        })
    }

    fn cidr(self) -> Datum {
        Datum::custom(Address {
            bits: self.network,
            is_cidr: true,
            ..self
        })
    }

    /// The value of either type, unless a `cidr` would lose bits.
    fn typed(self, ty: Type) -> Option<Datum> {
        match ty == CIDR.ty() {
            true => (self.bits == self.network).then(|| self.cidr()),
            false => Some(self.inet()),
        }
    }

    pub fn host_mask(self) -> u128 {
        low_bits(self.width - self.prefix)
    }

    fn contains(self, other: Address) -> bool {
        self.width == other.width
            && self.prefix <= other.prefix
            && other.bits & !self.host_mask() == self.network
    }

    fn contains_strictly(self, other: Address) -> bool {
        self.prefix < other.prefix && self.contains(other)
    }

    fn add(self, offset: i128) -> Result<Datum> {
        match self.bits.checked_add_signed(offset) {
            Some(bits) if bits <= low_bits(self.width) => Ok(self.at(bits).inet()),
            _ => Err(Error::out_of_range("result is")),
        }
    }

    pub fn write_octets(self, bits: u128, out: &mut Vec<u8>) {
        out.extend_from_slice(&bits.to_be_bytes()[usize::from((V6 - self.width) / 8)..]);
    }

    fn host(self) -> String {
        let low = Ipv4Addr::from_bits(self.bits as u32);
        match (self.width, self.bits) {
            (V4, _) => low.to_string(),
            (_, 0x1_0000..=0xffff_ffff) => format!("::{low}"),
            _ => Ipv6Addr::from_bits(self.bits).to_string(),
        }
    }

    /// The network without the groups that its prefix does not reach.
    fn abbreviated(self) -> String {
        let dotted = |count: u8| {
            let octets = (self.bits as u32)
                .to_be_bytes()
                .map(|octet| octet.to_string());
            octets[..count.into()].join(".")
        };
        let groups = match (self.width, self.bits >> 32) {
            (V4, _) => dotted(self.prefix.div_ceil(8).max(1)),
            (_, high @ (0 | 0xffff)) if self.prefix > 96 && self.bits > 0xffff => {
                let head = if high == 0 { "::" } else { "::ffff:" };
                format!("{head}{}", dotted((self.prefix - 96).div_ceil(8).max(2)))
            }
            _ => {
                let count = self.prefix.div_ceil(16).max(2);
                without_zeros(&Ipv6Addr::from_bits(self.bits).segments()[..count.into()])
            }
        };
        format!("{groups}/{}", self.prefix)
    }
}

/// Groups of an IPv6 address, with `::` for the first of the longest runs of zeros.
fn without_zeros(groups: &[u16]) -> String {
    let run_at = |start: usize| {
        start
            ..start
                + groups[start..]
                    .iter()
                    .take_while(|group| **group == 0)
                    .count()
    };
    let run = (0..groups.len())
        .rev()
        .map(run_at)
        .max_by_key(ExactSizeIterator::len)
        .unwrap_or(0..0);
    let mut out = String::new();
    for (index, group) in groups.iter().enumerate() {
        if !run.contains(&index) {
            let separator = if index == 0 || index == run.end {
                ""
            } else {
                ":"
            };
            _ = write!(out, "{separator}{group:x}");
        } else if index == run.start {
            out.push_str("::");
        }
    }
    out
}

impl CustomValue for Address {
    fn ty(&self) -> Type {
        if self.is_cidr { CIDR.ty() } else { INET.ty() }
    }

    fn text(&self, context: &Context) -> Result<String> {
        match self.is_cidr || self.prefix < self.width {
            true => self.cast_to_text(context),
            false => Ok(self.host()),
        }
    }

    fn cast_to_text(&self, _: &Context) -> Result<String> {
        Ok(format!("{}/{}", self.host(), self.prefix))
    }

    fn send(&self, _: &Context, out: &mut Vec<u8>) -> Result<()> {
        let family = if self.width == V4 { 2 } else { 3 };
        out.extend([family, self.prefix, self.is_cidr.into(), self.width / 8]);
        self.write_octets(self.bits, out);
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.push(self.width);
        self.write_octets(self.network, out);
        out.push(self.prefix);
        self.write_octets(self.bits, out);
        Ok(())
    }
}

fn receive(_: &Context, input: &mut Input<'_>, ty: Type) -> Result<Datum> {
    let (width, prefix) = match input.take()? {
        [2, prefix @ 0..=V4, _, 4] => (V4, prefix),
        [3, prefix @ 0..=V6, _, 16] => (V6, prefix),
        _ => return Err(input.invalid()),
    };
    let bits = from_octets(width, input.bytes(usize::from(width / 8))?);
    Address::new(width, bits, prefix)
        .typed(ty)
        .ok_or_else(|| input.invalid())
}

fn parse(_: &Context, text: &str, ty: Type) -> Result<Datum> {
    let address = read(text, ty == CIDR.ty()).ok_or_else(|| Error::invalid_input(ty, text))?;
    address.typed(ty).ok_or_else(|| {
        SqlState::INVALID_TEXT_REPRESENTATION
            .error(format!(
                "invalid cidr value: \"{text}\" has bits set to the right of its mask"
            ))
            .with(Field::Message, format!("invalid cidr value: \"{text}\""))
            .with_detail("Value has bits set to right of mask.")
    })
}

fn read(text: &str, is_cidr: bool) -> Option<Address> {
    let number = |digits: &str| digits.parse::<u8>().ok().filter(|_| all_digits(digits));
    let width = if text.contains(':') { V6 } else { V4 };
    let (host, prefix) = match text.split_once('/') {
        Some((host, prefix)) => (
            host,
            Some(number(prefix).filter(|prefix| *prefix <= width)?),
        ),
        None => (text, None),
    };
    if width == V6 {
        return Some(Address::new(
            V6,
            host.parse::<Ipv6Addr>().ok()?.to_bits(),
            prefix.unwrap_or(V6),
        ));
    }
    let octets: Vec<u8> = match host.split_at_checked(2) {
        Some(("0x" | "0X", hex)) if is_cidr && hex.len() <= 8 => {
            from_hex(&[hex, &"0"[..hex.len() % 2]].concat()).ok()?
        }
        _ => host.splitn(4, '.').map(number).collect::<Option<_>>()?,
    };
    let written = 8 * octets.len() as u8;
    let prefix = match (prefix, is_cidr) {
        (Some(prefix), _) => (written > 0 && is_cidr || prefix < written + 8).then_some(prefix)?,
        (None, false) => (written == V4).then_some(V4)?,
        // The class of the address decides.
        (None, true) => match octets[..] {
            [] => return None,
            [224] => 4,
            [240..=255, ..] => V4,
            [192..224, ..] => written.max(24),
            [128..192, ..] => written.max(16),
            _ => written,
        },
    };
    Some(Address::new(V4, from_octets(V4, &octets), prefix))
}

fn of_one_family(a: &[Datum], verb: &str) -> Result<(Address, Address)> {
    match (ip(&a[0]), ip(&a[1])) {
        (left, right) if left.width == right.width => Ok((left, right)),
        _ => Err(Error::invalid_parameter(format!(
            "cannot {verb} inet values of different sizes"
        ))),
    }
}

fn combine(a: &[Datum], verb: &str, operation: fn(u128, u128) -> u128) -> Result<Datum> {
    let (left, right) = of_one_family(a, verb)?;
    Ok(Address::new(
        left.width,
        operation(left.bits, right.bits),
        left.prefix.max(right.prefix),
    )
    .inet())
}

fn distance(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (left, right) = of_one_family(a, "subtract")?;
    let distance = i64::try_from(left.bits.wrapping_sub(right.bits).cast_signed());
    distance
        .map(Datum::Int)
        .map_err(|_| Error::out_of_range("result is"))
}

fn merge(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (left, right) = of_one_family(a, "merge")?;
    let common = (left.bits ^ right.bits).leading_zeros() as u8 - (V6 - left.width);
    Ok(Address::new(
        left.width,
        left.bits,
        common.min(left.prefix).min(right.prefix),
    )
    .cidr())
}

fn with_prefix(a: &[Datum]) -> Result<Address> {
    let Address { width, bits, .. } = ip(&a[0]);
    match a[1].int() {
        -1 => Ok(Address::new(width, bits, width)),
        prefix if (0..=width.into()).contains(&prefix) => {
            Ok(Address::new(width, bits, prefix as u8))
        }
        prefix => Err(Error::invalid_parameter(format!(
            "invalid mask length: {prefix}"
        ))),
    }
}
