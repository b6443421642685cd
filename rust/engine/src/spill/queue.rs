//! A queue whose older items can move to a temporary file.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Attempt, EngineError};
use crate::schema::table::Table;
use crate::spill::space::SpillSpace;
use crate::spill::store::{SpillBlock, damaged};

/// An item of a [`SpillQueue`].
pub(crate) trait Spillable: Sized {
    /// The item with numbers in place of its table definitions, which stay in memory.
    type Stored: Serialize + DeserializeOwned;

    fn store(&self, number_of: &mut dyn FnMut(&Arc<Table>) -> usize) -> Self::Stored;

    fn load(stored: Self::Stored, tables: &[Arc<Table>]) -> Self;
}

/// Consecutive items in one block of the file.
struct StoredPart {
    space: Arc<SpillSpace>,
    block: SpillBlock,
    tables: Vec<Arc<Table>>,
    /// The number of items that belong to the queue. After a truncation, the block has more.
    count: usize,
}

impl Drop for StoredPart {
    fn drop(&mut self) {
        self.space
            .free(self.block, self.block, self.block.bytes as u64);
    }
}

impl StoredPart {
    fn write<T: Spillable>(
        space: &Arc<SpillSpace>,
        items: &VecDeque<T>,
    ) -> Result<StoredPart, EngineError> {
        let mut tables: Vec<Arc<Table>> = Vec::new();
        let mut number_of = |table: &Arc<Table>| {
            let known = tables.iter().rposition(|known| Arc::ptr_eq(known, table));
            known.unwrap_or_else(|| {
                tables.push(table.clone());
                tables.len() - 1
            })
        };
        let stored: Vec<_> = items
            .iter()
            .map(|item| item.store(&mut number_of))
            .collect();
        Ok(StoredPart {
            block: space.append(&postcard::to_stdvec(&stored).map_err(|_| damaged())?)?,
            space: space.clone(),
            tables,
            count: items.len(),
        })
    }

    fn read<T: Spillable>(&self) -> Result<VecDeque<T>, EngineError> {
        let stored: Vec<T::Stored> =
            postcard::from_bytes(&self.space.read(self.block)?).map_err(|_| damaged())?;
        let items = stored.into_iter().take(self.count);
        Ok(items.map(|item| T::load(item, &self.tables)).collect())
    }
}

/// Consecutive items, which are either all in memory or all in the file.
struct Part<T> {
    items: VecDeque<T>,
    stored: Option<StoredPart>,
}

impl<T: Spillable> Part<T> {
    fn len(&self) -> usize {
        (self.stored.as_ref()).map_or(self.items.len(), |stored| stored.count)
    }

    fn load(&mut self) -> Result<&mut VecDeque<T>, EngineError> {
        if let Some(stored) = &self.stored {
            (self.items, self.stored) = (stored.read()?, None);
        }
        Ok(&mut self.items)
    }

    fn unload(&mut self, space: &Arc<SpillSpace>) -> Result<(), EngineError> {
        if !self.items.is_empty() {
            self.stored = Some(StoredPart::write(space, &self.items)?);
            self.items = VecDeque::new();
        }
        Ok(())
    }
}

/// A queue in parts, of which only those in use are in memory. An error loses no item.
pub(crate) struct SpillQueue<T> {
    /// No part is empty.
    parts: VecDeque<Part<T>>,
    len: usize,
    /// The number of items added since the last spill.
    added: usize,
    space: Option<Arc<SpillSpace>>,
}

impl<T> Default for SpillQueue<T> {
    fn default() -> Self {
        SpillQueue {
            parts: VecDeque::new(),
            len: 0,
            added: 0,
            space: None,
        }
    }
}

impl<T: Spillable> SpillQueue<T> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of new items that are only in memory, or an upper bound.
    #[inline]
    pub fn unspilled_len(&self) -> usize {
        self.added.min(self.len)
    }

    /// Writes the last parts to the file. `create` makes that file the first time.
    #[cold]
    pub fn spill(
        &mut self,
        create: &dyn Fn() -> Result<Arc<SpillSpace>, EngineError>,
    ) -> Result<(), EngineError> {
        let space = match &mut self.space {
            Some(space) => space,
            none => none.insert(create()?),
        };
        self.added = 0;
        let mut loaded = self
            .parts
            .iter_mut()
            .rev()
            .take_while(|part| part.stored.is_none());
        loaded.try_for_each(|part| part.unload(space))
    }

    pub fn push_back(&mut self, item: T) {
        self.len += 1;
        self.added += 1;
        match self
            .parts
            .back_mut()
            .filter(|part| part.stored.is_none() && self.added > 1)
        {
            Some(part) => part.items.push_back(item),
            None => self.parts.push_back(Part {
                items: VecDeque::from([item]),
                stored: None,
            }),
        }
    }

    pub fn front(&mut self) -> Result<Option<&mut T>, EngineError> {
        (self.parts.front_mut()).map_or(Ok(None), |part| Ok(part.load()?.front_mut()))
    }

    pub fn pop_front(&mut self) -> Result<Option<T>, EngineError> {
        let Some(part) = self.parts.front_mut() else {
            return Ok(None);
        };
        let item = part.load()?.pop_front();
        if part.items.is_empty() {
            self.parts.pop_front();
        }
        self.len -= 1;
        Ok(item)
    }

    pub fn truncate(&mut self, len: usize) {
        while self.len > len
            && let Some(part) = self.parts.back_mut()
        {
            let kept = part.len().saturating_sub(self.len - len);
            self.len -= part.len() - kept;
            match &mut part.stored {
                _ if kept == 0 => drop(self.parts.pop_back()),
                Some(stored) => stored.count = kept,
                None => part.items.truncate(kept),
            }
        }
    }

    /// Removes items from the back until one passes `is_kept`.
    pub fn truncate_to_last(&mut self, is_kept: impl Fn(&T) -> bool) -> Result<(), EngineError> {
        while let Some(part) = self.parts.back_mut() {
            match part
                .load()?
                .iter()
                .rev()
                .take_while(|item| !is_kept(item))
                .count()
            {
                0 => break,
                removed => self.truncate(self.len - removed),
            }
        }
        Ok(())
    }

    pub fn any(&self, test: impl Fn(&T) -> bool) -> Result<bool, EngineError> {
        for part in &self.parts {
            let read = part
                .stored
                .as_ref()
                .map(StoredPart::read::<T>)
                .transpose()?;
            if read.as_ref().unwrap_or(&part.items).iter().any(&test) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes the items from index `from` on that fail `is_kept`. If `is_kept` returns a `Stop`, the current item and
    /// all later ones are kept.
    pub fn retain_from(
        &mut self,
        from: usize,
        is_kept: &mut dyn FnMut(&T) -> Attempt<bool>,
    ) -> Attempt<()> {
        let (mut at, mut start) = (self.parts.len(), self.len);
        while start > from {
            at -= 1;
            start -= self.parts[at].len();
        }
        let mut skipped = from - start;
        while at < self.parts.len() {
            let items = self.parts[at].load()?;
            let first = std::mem::take(&mut skipped);
            let (mut kept, mut next) = (first, first);
            let visited = (first..items.len()).try_for_each(|index| {
                if is_kept(&items[index])? {
                    items.swap(kept, index);
                    kept += 1;
                }
                next += 1;
                Attempt::Ok(())
            });
            items.drain(kept..next);
            self.len -= next - kept;
            visited?;
            if items.is_empty() {
                self.parts.remove(at);
                continue;
            }
            if let Some(space) = self.space.as_ref().filter(|_| at + 1 < self.parts.len()) {
                self.parts[at].unload(space)?;
            }
            at += 1;
        }
        Ok(())
    }
}
