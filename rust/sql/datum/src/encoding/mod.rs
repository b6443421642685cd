//! The encodings of clients and files. Inside the engine, all text is UTF-8.

mod variants;

use std::borrow::Cow;
use std::sync::OnceLock;

use encoding_rs as web;

use crate::error::{Error, Result, SqlState, check_size};
use crate::interrupt::{byte_pieces, step};
use variants::Variant;

/// The library has the encodings as browsers read them, which differs for the bytes 0x80 to 0x9f.
#[derive(Clone, Copy)]
enum Conversion {
    /// The bytes are taken as UTF-8.
    Identity,
    /// One byte for each character. Those bytes are control characters.
    Iso(&'static web::Encoding),
    /// One byte for each character. Those bytes are printable or undefined.
    CodePage(&'static web::Encoding),
    Adapted(&'static Variant),
    /// The library lacks it.
    Unsupported,
}

use Conversion::{Adapted, CodePage, Identity, Iso, Unsupported};

/// By PostgreSQL's numbers, each with its name and its aliases.
static ALL: [(&str, &str, Conversion); 42] = [
    ("SQL_ASCII", "", Identity),
    ("EUC_JP", "", Adapted(&variants::EUC_JP)),
    ("EUC_CN", "", Adapted(&variants::EUC_CN)),
    ("EUC_KR", "", Adapted(&variants::EUC_KR)),
    ("EUC_TW", "", Unsupported),
    ("EUC_JIS_2004", "", Unsupported),
    ("UTF8", "unicode", Identity),
    ("MULE_INTERNAL", "", Unsupported),
    ("LATIN1", "iso88591", Iso(&web::WINDOWS_1252_INIT)),
    ("LATIN2", "iso88592", Iso(&web::ISO_8859_2_INIT)),
    ("LATIN3", "iso88593", Iso(&web::ISO_8859_3_INIT)),
    ("LATIN4", "iso88594", Iso(&web::ISO_8859_4_INIT)),
    ("LATIN5", "iso88599", Iso(&web::WINDOWS_1254_INIT)),
    ("LATIN6", "iso885910", Iso(&web::ISO_8859_10_INIT)),
    ("LATIN7", "iso885913", Iso(&web::ISO_8859_13_INIT)),
    ("LATIN8", "iso885914", Iso(&web::ISO_8859_14_INIT)),
    ("LATIN9", "iso885915", Iso(&web::ISO_8859_15_INIT)),
    ("LATIN10", "iso885916", Iso(&web::ISO_8859_16_INIT)),
    ("WIN1256", "windows1256", CodePage(&web::WINDOWS_1256_INIT)),
    ("WIN1258", "windows1258", CodePage(&web::WINDOWS_1258_INIT)),
    ("WIN866", "windows866", CodePage(&web::IBM866_INIT)),
    ("WIN874", "windows874", CodePage(&web::WINDOWS_874_INIT)),
    ("KOI8R", "koi8", CodePage(&web::KOI8_R_INIT)),
    ("WIN1251", "windows1251", CodePage(&web::WINDOWS_1251_INIT)),
    ("WIN1252", "windows1252", CodePage(&web::WINDOWS_1252_INIT)),
    ("ISO_8859_5", "", Iso(&web::ISO_8859_5_INIT)),
    ("ISO_8859_6", "", Iso(&web::ISO_8859_6_INIT)),
    ("ISO_8859_7", "", Iso(&web::ISO_8859_7_INIT)),
    ("ISO_8859_8", "", Iso(&web::ISO_8859_8_INIT)),
    ("WIN1250", "windows1250", CodePage(&web::WINDOWS_1250_INIT)),
    ("WIN1253", "windows1253", CodePage(&web::WINDOWS_1253_INIT)),
    ("WIN1254", "windows1254", CodePage(&web::WINDOWS_1254_INIT)),
    ("WIN1255", "windows1255", CodePage(&web::WINDOWS_1255_INIT)),
    ("WIN1257", "windows1257", CodePage(&web::WINDOWS_1257_INIT)),
    ("KOI8U", "", CodePage(&web::KOI8_U_INIT)),
    (
        "SJIS",
        "shiftjis mskanji win932 windows932",
        Adapted(&variants::SJIS),
    ),
    ("BIG5", "win950 windows950", Adapted(&variants::BIG5)),
    ("GBK", "win936 windows936", Adapted(&variants::GBK)),
    ("UHC", "win949 windows949", Adapted(&variants::UHC)),
    ("GB18030", "", Adapted(&variants::GB18030)),
    ("JOHAB", "", Unsupported),
    ("SHIFT_JIS_2004", "", Unsupported),
];

/// For each single-byte encoding, the characters of the bytes from 0x80 on.
static UPPER_HALVES: [OnceLock<Vec<Option<char>>>; 42] = [const { OnceLock::new() }; 42];

/// One of PostgreSQL's encodings. The default is UTF-8.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Encoding(u8);

impl Default for Encoding {
    fn default() -> Encoding {
        Encoding::UTF8
    }
}

impl Encoding {
    /// UTF-8.
    pub const UTF8: Encoding = Encoding(6);
    const SQL_ASCII: Encoding = Encoding(0);

    /// The supported encoding with this name. Case and punctuation do not count.
    pub fn named(name: &str) -> Result<Encoding> {
        match Encoding::number_of(name).map(Encoding) {
            Some(found) if matches!(found.conversion(), Unsupported) => {
                Err(Error::unsupported(format!("the encoding {}", found.name()))
                    .with_hint("convert the text to UTF8"))
            }
            Some(found) => Ok(found),
            None => Err(
                Error::invalid_parameter(format!("invalid encoding name \"{name}\""))
                    .with_hint("use one such as UTF8, LATIN1 or WIN1252"),
            ),
        }
    }

    pub(crate) fn number_of(name: &str) -> Option<u8> {
        let name: String = name
            .chars()
            .take(64)
            .filter(char::is_ascii_alphanumeric)
            .collect();
        let is_it = |known: &str| known.replace('_', "").eq_ignore_ascii_case(&name);
        let at = ALL
            .iter()
            .position(|of| is_it(of.0) || of.1.split_whitespace().any(is_it))?;
        Some(at as u8)
    }

    pub(crate) fn name_of(number: i64) -> Option<&'static str> {
        Some(ALL.get(usize::try_from(number).ok()?)?.0)
    }

    /// The most bytes that a character takes in the encoding with this number.
    pub(crate) fn char_bytes_max(number: i64) -> Option<i64> {
        Some(match Encoding::name_of(number)? {
            "UTF8" | "EUC_TW" | "MULE_INTERNAL" | "GB18030" => 4,
            "EUC_JP" | "EUC_CN" | "EUC_KR" | "EUC_JIS_2004" | "JOHAB" => 3,
            "SJIS" | "BIG5" | "GBK" | "UHC" | "SHIFT_JIS_2004" => 2,
            _ => 1,
        })
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        ALL[usize::from(self.0)].0
    }

    /// Its number in PostgreSQL's catalog.
    pub fn number(self) -> i32 {
        self.0.into()
    }

    /// Its name within that of a conversion, such as `iso_8859_1`.
    pub fn standard_name(self) -> String {
        match ALL[usize::from(self.0)].1.strip_prefix("iso8859") {
            Some(part) => format!("iso_8859_{part}"),
            None => self
                .name()
                .to_ascii_lowercase()
                .replace("win", "windows_")
                .replace("koi8", "koi8_"),
        }
    }

    /// The supported encodings whose text needs a conversion.
    pub fn converted() -> impl Iterator<Item = Encoding> {
        (0..ALL.len() as u8)
            .map(Encoding)
            .filter(|of| !matches!(of.conversion(), Identity | Unsupported))
    }

    fn conversion(self) -> Conversion {
        ALL[usize::from(self.0)].2
    }

    /// Whether its text needs no conversion.
    #[inline]
    pub fn is_utf8(self) -> bool {
        self == Encoding::UTF8 || self == Encoding::SQL_ASCII
    }

    fn upper_half(self) -> &'static [Option<char>] {
        let char_of = |byte: u8| match self.conversion() {
            Iso(_) if byte < 0xa0 => Some(char::from(byte)),
            CodePage(of) if of == web::WINDOWS_1255 && byte == 0xca => None,
            Iso(of) | CodePage(of) => {
                // Browsers have two Belarusian letters there.
                let is_extended = of == web::KOI8_U && matches!(byte, 0xae | 0xbe);
                let (of, bytes) = (if is_extended { web::KOI8_R } else { of }, [byte]);
                let text = of.decode_without_bom_handling_and_without_replacement(&bytes)?;
                text.chars().find(|c| !c.is_control())
            }
            _ => None,
        };
        UPPER_HALVES[usize::from(self.0)].get_or_init(|| (0x80..=0xff).map(char_of).collect())
    }

    /// The text that bytes stand for. It cannot have a zero byte.
    #[inline]
    pub fn decode(self, bytes: &[u8]) -> Result<Cow<'_, str>> {
        match self.is_utf8() || bytes.is_ascii() {
            true => decode_text(bytes).map(Cow::Borrowed),
            false => self.decode_foreign(bytes).map(Cow::Owned),
        }
    }

    fn decode_foreign(self, bytes: &[u8]) -> Result<String> {
        if bytes.contains(&0) {
            return Err(self.invalid(&[0]));
        }
        if let Adapted(of) = self.conversion() {
            return self.decode_variant(of, bytes);
        }
        let mut text = String::new();
        let upper = self.upper_half();
        for piece in byte_pieces(bytes) {
            check_size(text.len())?;
            for &byte in piece? {
                let c = byte
                    .checked_sub(0x80)
                    .map_or(Some(char::from(byte)), |at| upper[usize::from(at)]);
                text.push(c.ok_or_else(|| untranslatable(&[byte], self, Encoding::UTF8))?);
            }
        }
        Ok(text)
    }

    fn decode_variant(self, of: &Variant, mut rest: &[u8]) -> Result<String> {
        let mut text = String::new();
        for count in 0.. {
            step(count)?;
            let (c, width) = match rest {
                [] => break,
                [byte, ..] if byte.is_ascii() => (char::from(*byte), 1),
                _ => {
                    let code = of
                        .first_code(rest)
                        .ok_or_else(|| self.invalid(rest.get(..2).unwrap_or(rest)))?;
                    (
                        of.decode(code)
                            .ok_or_else(|| untranslatable(code, self, Encoding::UTF8))?,
                        code.len(),
                    )
                }
            };
            if text.len() + c.len_utf8() > text.capacity() {
                check_size(text.len())?;
            }
            text.push(c);
            rest = &rest[width..];
        }
        Ok(text)
    }

    /// Appends a text. It fails at a character that the encoding lacks.
    #[inline]
    pub fn encode(self, text: &str, out: &mut Vec<u8>) -> Result<()> {
        if self.is_utf8() || text.is_ascii() {
            out.extend_from_slice(text.as_bytes());
            return Ok(());
        }
        text.chars().enumerate().try_for_each(|(at, c)| {
            step(at)?;
            self.encode_char(c, out)
                .ok_or_else(|| untranslatable(c.to_string().as_bytes(), Encoding::UTF8, self))
        })
    }

    /// Appends a message or a name, with `?` for each character that the encoding lacks.
    pub fn encode_lossy(self, text: &str, out: &mut Vec<u8>) {
        if self.is_utf8() {
            return out.extend_from_slice(text.as_bytes());
        }
        for c in text.chars() {
            if self.encode_char(c, out).is_none() {
                out.push(b'?');
            }
        }
    }

    fn encode_char(self, c: char, out: &mut Vec<u8>) -> Option<()> {
        match self.conversion() {
            _ if c.is_ascii() => out.push(c as u8),
            Adapted(of) => of.encode(c, out)?,
            _ => out.push(
                0x80 + self
                    .upper_half()
                    .iter()
                    .position(|known| *known == Some(c))? as u8,
            ),
        }
        Some(())
    }

    fn invalid(self, bytes: &[u8]) -> Error {
        SqlState::CHARACTER_NOT_IN_REPERTOIRE.error(format!(
            "invalid byte sequence for encoding \"{}\": {}",
            self.name(),
            listed(bytes)
        ))
    }
}

/// Text in UTF-8, which cannot have a zero byte.
pub fn decode_text(bytes: &[u8]) -> Result<&str> {
    match str::from_utf8(bytes) {
        Ok(text) if !bytes.contains(&0) => Ok(text),
        Ok(_) => Err(Encoding::UTF8
            .invalid(&[0])
            .with_hint("text cannot have a zero byte")),
        Err(fault) => {
            let rest = &bytes[fault.valid_up_to()..];
            let announced = Some(rest[0].leading_ones() as usize).filter(|count| *count <= 4);
            let error = Encoding::UTF8.invalid(&rest[..announced.unwrap_or(1).min(rest.len())]);
            Err(error.with_hint("the text is not valid UTF-8: convert it, or name its encoding"))
        }
    }
}

fn listed(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:#04x}"))).join(" ")
}

fn untranslatable(bytes: &[u8], from: Encoding, to: Encoding) -> Error {
    let (bytes, from, to) = (listed(bytes), from.name(), to.name());
    SqlState::UNTRANSLATABLE_CHARACTER.error(format!("character with byte sequence {bytes} in encoding \"{from}\" has no equivalent in encoding \"{to}\""))
}
