//! Lets a thread reuse the small blocks that it freed last.
//!
//! mimalloc hands out every other free block of a page before one that was just freed. With many busy connections on
//! few cores, those blocks have left the CPU's cache, and each allocation waits for memory.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr::null_mut;

/// The difference between two size classes, and the alignment of their blocks.
const STEP: usize = 16;
const CLASSES: usize = 64;
/// A kept block also keeps its page from being returned to the system, so there are few in each class.
const KEPT_MAX: u8 = 16;

/// For each size class, a stack of free blocks. The addresses are not kept in the blocks, because reading one from
/// there would wait for memory whenever the block has left the CPU's cache.
struct FreeLists {
    blocks: [[Cell<*mut u8>; KEPT_MAX as usize]; CLASSES],
    lengths: [Cell<u8>; CLASSES],
    capacity: Cell<u8>,
}

thread_local! {
    static FREE: FreeLists = const {
        FreeLists {
            blocks: [const { [const { Cell::new(null_mut()) }; KEPT_MAX as usize] }; CLASSES],
            lengths: [const { Cell::new(0) }; CLASSES],
            capacity: Cell::new(0),
        }
    };
}

/// Blocks of up to 8 bytes have no class, because rounding would double their size.
#[inline(always)]
fn class_of(layout: Layout) -> Option<usize> {
    let size = layout.size();
    match size > 8 && size <= STEP * CLASSES && layout.align() <= STEP {
        true => Some((size - 1) / STEP),
        false => None,
    }
}

#[inline(always)]
fn layout_of(class: usize) -> Layout {
    // SAFETY: `STEP` is a power of two, and the size is at most `STEP * CLASSES`.
    unsafe { Layout::from_size_align_unchecked((class + 1) * STEP, STEP) }
}

/// The layout that the underlying allocator sees. All blocks of a class have the same one.
#[inline(always)]
fn rounded(layout: Layout) -> Layout {
    class_of(layout).map_or(layout, layout_of)
}

#[inline(always)]
fn take(layout: Layout) -> Option<*mut u8> {
    let class = class_of(layout)?;
    FREE.with(|free| {
        let top = free.lengths[class].get().checked_sub(1)?;
        free.lengths[class].set(top);
        Some(free.blocks[class].get(usize::from(top))?.get())
    })
}

/// Keeps a block if there is room, and returns whether it did.
///
/// # Safety
/// The block was allocated with `rounded(layout)`, and is no longer used.
#[inline(always)]
unsafe fn keep(block: *mut u8, layout: Layout) -> bool {
    let Some(class) = class_of(layout) else {
        return false;
    };
    FREE.with(|free| {
        let length = free.lengths[class].get();
        let place = free.blocks[class].get(usize::from(length));
        let Some(place) = place.filter(|_| length < free.capacity.get()) else {
            return false;
        };
        free.lengths[class].set(length + 1);
        place.set(block);
        true
    })
}

/// Hands this thread's kept blocks to the underlying allocator.
pub(crate) fn free_kept_blocks() {
    let capacity = FREE.with(|free| free.capacity.replace(0));
    for layout in (0..CLASSES).map(layout_of) {
        while let Some(block) = take(layout) {
            // SAFETY: only the global allocator keeps blocks, and it allocated this one with this layout.
            unsafe { std::alloc::dealloc(block, layout) };
        }
    }
    FREE.with(|free| free.capacity.set(capacity));
}

/// Runs `work`, during which this thread reuses its freed blocks if the global allocator is [`Recycling`].
pub fn with_recycling<T>(work: impl FnOnce() -> T) -> T {
    struct Release;

    impl Drop for Release {
        fn drop(&mut self) {
            FREE.with(|free| free.capacity.set(0));
            free_kept_blocks();
        }
    }

    FREE.with(|free| free.capacity.set(KEPT_MAX));
    let _release = Release;
    work()
}

/// An allocator that supports [`with_recycling`].
pub struct Recycling<A>(A);

impl<A> Recycling<A> {
    /// Wraps an allocator.
    ///
    /// # Safety
    /// The result must be the global allocator, because a thread has only one set of free lists.
    pub const unsafe fn new(allocator: A) -> Self {
        Recycling(allocator)
    }
}

// SAFETY: `A` allocates and frees every block with its rounded layout, which is at least as large and as aligned as
// the requested one. A kept block belongs to one thread's list until it is handed out again.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Recycling<A> {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match take(layout) {
            Some(block) => block,
            // SAFETY: the caller passes a size above zero, which rounding keeps.
            None => unsafe { self.0.alloc(rounded(layout)) },
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { self.0.alloc_zeroed(rounded(layout)) }
    }

    #[inline(never)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller gives up a block that `A` allocated with the rounded layout.
        unsafe {
            if !keep(block, layout) {
                self.0.dealloc(block, rounded(layout));
            }
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller owns the block, and passes a size that is valid with its alignment. The copy stays within
        // both blocks, which are distinct.
        unsafe {
            let wanted = Layout::from_size_align_unchecked(size, layout.align());
            match (class_of(layout), class_of(wanted)) {
                (None, None) => self.0.realloc(block, layout, size),
                (old, new) if old == new => block,
                _ => {
                    let moved = self.alloc(wanted);
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, size.min(layout.size()));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::System;
    use std::hint::black_box;

    use super::*;

    #[global_allocator]
    // SAFETY: it is the global allocator.
    static ALLOCATOR: Recycling<System> = unsafe { Recycling::new(System) };

    #[test]
    fn a_bounded_number_of_blocks_is_kept_until_the_work_ends() {
        let kept = || FREE.with(|free| free.lengths[6].get());
        with_recycling(|| {
            drop(black_box(vec![vec![1u8; 100]; 50]));
            assert_eq!(kept(), KEPT_MAX);
            let _reused = black_box(vec![1u8; 112]);
            assert_eq!(kept(), KEPT_MAX - 1);
            assert_eq!(black_box(vec![0u8; 100]), [0; 100]);
        });
        assert_eq!(kept(), 0);
    }

    #[test]
    fn a_block_keeps_its_bytes_through_every_class() {
        let expected = Vec::from_iter((0..=250u8).cycle().take(1_100));
        with_recycling(|| {
            let mut bytes = Vec::new();
            for byte in &expected {
                bytes.reserve_exact(1);
                bytes.push(*byte);
            }
            while bytes.pop().is_some() {
                bytes.shrink_to_fit();
                assert!(expected.starts_with(&bytes));
            }
        });
    }
}
