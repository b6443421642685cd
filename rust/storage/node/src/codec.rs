//! Serde adapters for the values in messages that have no serialization of their own.

use std::sync::Arc;

use aurora_page::{Page, PageId};
use aurora_store::ScanPage;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

/// A value behind an [`Arc`].
pub(crate) mod shared {
    use super::*;

    pub(crate) fn serialize<S: Serializer, T: Serialize>(
        value: &Arc<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        T::serialize(value, to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
        from: D,
    ) -> Result<Arc<T>, D::Error> {
        T::deserialize(from).map(Arc::new)
    }
}

/// A page with its checksum [7].
#[derive(Serialize, Deserialize)]
struct StoredPage {
    id: PageId,
    #[serde(with = "aurora_page::wire::bytes")]
    bytes: Box<[u8]>,
}

impl StoredPage {
    fn of(page: &Page) -> StoredPage {
        StoredPage {
            id: page.id(),
            bytes: page.to_disk(),
        }
    }

    fn open<E: de::Error>(self) -> Result<Page, E> {
        Page::from_disk(self.bytes, self.id).map_err(E::custom)
    }
}

/// A page, or the reason why there is none.
pub(crate) mod page {
    use super::*;

    pub(crate) fn serialize<S: Serializer, E: Serialize>(
        page: &Result<Arc<Page>, E>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        page.as_deref().map(StoredPage::of).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, E: Deserialize<'de>>(
        from: D,
    ) -> Result<Result<Arc<Page>, E>, D::Error> {
        match Result::<StoredPage, E>::deserialize(from)? {
            Ok(stored) => stored.open().map(|page| Ok(Arc::new(page))),
            Err(reason) => Ok(Err(reason)),
        }
    }
}

/// The same for a scan. A sealed leaf travels as a plain page.
pub(crate) mod scan_page {
    use super::*;

    pub(crate) fn serialize<S: Serializer, E: Serialize>(
        page: &Result<Arc<ScanPage>, E>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let stored = |page: &ScanPage| match page {
            ScanPage::Sealed { leaf, lsn } => leaf.unseal().map(|mut plain| {
                // A loaded leaf gets its LSN from the record that refers to it.
                plain.stamp(plain.origin(), *lsn);
                StoredPage::of(&plain)
            }),
            ScanPage::Patched(leaf) => leaf.unseal().map(|plain| StoredPage::of(&plain)),
            ScanPage::Plain(plain) => Ok(StoredPage::of(plain)),
        };
        match page {
            Ok(page) => Ok(stored(page).map_err(ser::Error::custom)?),
            Err(reason) => Err(reason),
        }
        .serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, E: Deserialize<'de>>(
        from: D,
    ) -> Result<Result<Arc<ScanPage>, E>, D::Error> {
        match Result::<StoredPage, E>::deserialize(from)? {
            Ok(stored) => (stored.open()).map(|page| Ok(Arc::new(ScanPage::Plain(page)))),
            Err(reason) => Ok(Err(reason)),
        }
    }
}

/// Byte strings, each copied as a whole.
pub(crate) mod byte_strings {
    use bytes::Bytes;

    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Whole<'a>(#[serde(with = "aurora_page::wire::bytes", borrow)] &'a [u8]);

    pub(crate) fn serialize<S: Serializer>(all: &[Bytes], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().map(|bytes| Whole(bytes)))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Bytes>, D::Error> {
        let all = Vec::<Whole<'de>>::deserialize(from)?;
        Ok(all.iter().map(|it| Bytes::copy_from_slice(it.0)).collect())
    }
}
