//! Descends a B+tree from the root to a leaf.

use std::ops::Deref;

use aurora_page::{InnerRef, KeyBuf, LeafRef, Lsn, Page, PageId, PageKind};
use smallvec::SmallVec;

use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;

/// The maximum tree depth. A deeper tree must be corrupt, given the fan-out of even the smallest pages.
pub(crate) const LEVELS_MAX: usize = 32;

/// A source of pages: a snapshot, or an MTR under construction.
pub(crate) trait Pages {
    /// A handle that keeps a page alive.
    type Ref<'a>: Deref<Target = Page>
    where
        Self: 'a;

    /// Returns this source's version of the page.
    fn page(&self, id: PageId) -> Attempt<Self::Ref<'_>>;

    /// The read point, for error messages and for checking that a table exists.
    fn at(&self) -> Lsn;
}

/// An inner page on the way down, and which child was taken.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PathStep {
    pub page: PageId,
    pub pos: usize,
}

/// The inner pages from the root to the parent of the page that was reached.
pub(crate) type Path = SmallVec<[PathStep; 6]>;

/// The key range of a leaf according to its ancestors' separators: `lower` inclusive, `upper` exclusive.
#[derive(Clone, Default, Debug)]
pub(crate) struct Fences {
    pub lower: Option<KeyBuf>,
    pub upper: Option<KeyBuf>,
}

/// Reads a page and checks that it belongs to the table's tree.
pub(crate) fn tree_page<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    id: PageId,
) -> Attempt<P::Ref<'a>> {
    let page = pages.page(id)?;
    if page.object() == table.id && matches!(page.kind(), PageKind::Leaf | PageKind::Inner) {
        return Ok(page);
    }
    let at = pages.at();
    if id == table.root {
        // Before the table was created and after it was dropped, its root page is free or has another owner.
        return Err(EngineError::unknown_table(&table.name, at).into());
    }
    Err(EngineError::wrong_owner(&page, at, table.id, "a page of the tree").into())
}

/// The leaf where `key` belongs. Raises `newest` to the highest page LSN on the path.
#[inline]
pub(crate) fn descend<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    key: &[u8],
    newest: &mut Lsn,
) -> Attempt<P::Ref<'a>> {
    table.check_not_dropped(pages.at())?;
    descend_from(pages, table, table.root, key, newest)
}

/// As [`descend`], starting at the page `id` instead of the root.
#[inline]
pub(crate) fn descend_from<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    mut id: PageId,
    key: &[u8],
    newest: &mut Lsn,
) -> Attempt<P::Ref<'a>> {
    for _ in 0..LEVELS_MAX {
        let page = tree_page(pages, table, id)?;
        *newest = (*newest).max(page.lsn());
        if page.kind() == PageKind::Leaf {
            return Ok(page);
        }
        id = InnerRef::new(&page)?.child_for(key).1;
    }
    Err(too_deep(table, pages.at()))
}

/// The id of the leaf where each key belongs. It reads only the root and inner pages, once for adjacent keys.
pub(crate) fn leaf_ids<P: Pages>(
    pages: &P,
    table: &Table,
    keys: &[KeyBuf],
    newest: &mut Lsn,
) -> Attempt<Vec<PageId>> {
    table.check_not_dropped(pages.at())?;
    let mut ids = vec![table.root; keys.len()];
    for _ in 0..LEVELS_MAX {
        let (mut done, mut are_leaves) = (0, true);
        for run in ids.chunk_by_mut(|a, b| a == b) {
            let page = tree_page(pages, table, run[0])?;
            *newest = (*newest).max(page.lsn());
            if page.kind() != PageKind::Leaf {
                let inner = InnerRef::new(&page)?;
                are_leaves &= inner.level() == 1;
                for (id, key) in run.iter_mut().zip(&keys[done..]) {
                    *id = inner.child_for(key).1;
                }
            }
            done += run.len();
        }
        if are_leaves {
            return Ok(ids);
        }
    }
    Err(too_deep(table, pages.at()))
}

/// Descends through the children that `choose` picks. Returns the leaf and its fences.
pub(crate) fn descend_choosing<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    choose: impl Fn(&InnerRef<'_>) -> usize,
    newest: &mut Lsn,
) -> Attempt<(P::Ref<'a>, Fences)> {
    let mut fences = Fences::default();
    let leaf = descend_recording_fences(pages, table, choose, newest, &mut fences)?;
    Ok((leaf, fences))
}

/// As [`descend_choosing`], writing to the caller's `fences`. After a cache miss, they hold the key range of the
/// missing page.
#[inline]
pub(crate) fn descend_recording_fences<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    choose: impl Fn(&InnerRef<'_>) -> usize,
    newest: &mut Lsn,
    fences: &mut Fences,
) -> Attempt<P::Ref<'a>> {
    table.check_not_dropped(pages.at())?;
    let mut id = table.root;
    for _ in 0..LEVELS_MAX {
        let page = tree_page(pages, table, id)?;
        *newest = (*newest).max(page.lsn());
        if page.kind() == PageKind::Leaf {
            return Ok(page);
        }
        let inner = InnerRef::new(&page)?;
        let pos = choose(&inner);
        if pos > 0 {
            fences.lower = Some(KeyBuf::from_slice(inner.key(pos - 1)));
        }
        if pos < inner.len() {
            fences.upper = Some(KeyBuf::from_slice(inner.key(pos)));
        }
        id = inner.child(pos);
    }
    Err(too_deep(table, pages.at()))
}

/// The leaf where `key` belongs, with its fences.
pub(crate) fn descend_to<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    key: &[u8],
) -> Attempt<(P::Ref<'a>, Fences)> {
    let choose = |inner: &InnerRef<'_>| inner.child_for(key).0;
    descend_choosing(pages, table, choose, &mut Lsn::default())
}

/// The leaf and the rank of the first row at or above `key`.
pub(crate) fn descend_at_or_above<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    key: &[u8],
) -> Attempt<Option<(P::Ref<'a>, usize)>> {
    descend_at_or_above_while(pages, table, key, |_| true)
}

/// The leaf and the rank of the first row whose key begins with `prefix`.
pub(crate) fn descend_to_prefix<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    prefix: &[u8],
) -> Attempt<Option<(P::Ref<'a>, usize)>> {
    // Enter the next leaf only if its separator has the prefix. Otherwise it cannot hold a match, and reading it might
    // cost a fetch.
    let may_have = |separator: &KeyBuf| separator.starts_with(prefix);
    let Some((page, rank)) = descend_at_or_above_while(pages, table, prefix, may_have)? else {
        return Ok(None);
    };
    let has_prefix = LeafRef::new(&page)?.key_at(rank).starts_with(prefix);
    Ok(has_prefix.then_some((page, rank)))
}

/// As [`descend_at_or_above`], but continues to the next leaf only if `enters` accepts the separator before it.
fn descend_at_or_above_while<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    key: &[u8],
    enters: impl Fn(&KeyBuf) -> bool,
) -> Attempt<Option<(P::Ref<'a>, usize)>> {
    let mut from = KeyBuf::from_slice(key);
    loop {
        let (page, fences) = descend_to(pages, table, &from)?;
        let leaf = LeafRef::new(&page)?;
        let rank = leaf.lower_bound(key);
        if rank < leaf.len() {
            return Ok(Some((page, rank)));
        }
        match fences.upper.filter(&enters) {
            Some(upper) => from = upper,
            None => return Ok(None),
        }
    }
}

/// Descends to the page at `level` (0 for a leaf) that covers `key`. Returns the path of its ancestors, and its id.
pub(crate) fn path_to<P: Pages>(
    pages: &P,
    table: &Table,
    key: &[u8],
    level: u8,
) -> Attempt<(Path, PageId)> {
    let mut path = Path::new();
    let mut id = table.root;
    for _ in 0..LEVELS_MAX {
        let page = tree_page(pages, table, id)?;
        if page.kind() == PageKind::Leaf {
            return Ok((path, id));
        }
        let inner = InnerRef::new(&page)?;
        if inner.level() == level {
            return Ok((path, id));
        }
        let (pos, child) = inner.child_for(key);
        path.push(PathStep { page: id, pos });
        id = child;
    }
    Err(too_deep(table, pages.at()))
}

/// The leaf and the rank of the last row below `key`.
pub(crate) fn descend_below<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    key: &[u8],
) -> Attempt<Option<(P::Ref<'a>, usize)>> {
    let mut bound = KeyBuf::from_slice(key);
    loop {
        let choose = |inner: &InnerRef<'_>| child_below(inner, &bound);
        let (page, fences) = descend_choosing(pages, table, choose, &mut Lsn::default())?;
        let rank = LeafRef::new(&page)?.lower_bound(key);
        if rank > 0 {
            return Ok(Some((page, rank - 1)));
        }
        match fences.lower {
            Some(lower) => bound = lower,
            None => return Ok(None),
        }
    }
}

/// The child that holds the largest keys below `bound`.
pub(crate) fn child_below(inner: &InnerRef<'_>, bound: &[u8]) -> usize {
    let (pos, _) = inner.child_for(bound);
    // If the separator equals `bound`, this child has no smaller key, so use its left sibling.
    if pos > 0 && inner.key(pos - 1) == bound {
        pos - 1
    } else {
        pos
    }
}

pub(crate) fn too_deep(table: &Table, at: Lsn) -> Stop {
    let expected = format!("a tree of at most {LEVELS_MAX} levels");
    EngineError::corrupt(table.root, at, expected, "a cycle of pages").into()
}
