//! Attributes heap memory to owners. The HTTP/2, TLS and gRPC libraries keep buffers whose size they
//! neither report nor limit.
//!
//! Install [`Metered`] as the global allocator, and run a client's work inside
//! [`Account::charge`]. A buffer counts for that account until it is freed, on whichever thread.
//!
//! Small allocations pass through untouched. Most of the replicated state consists of those, and a
//! tag on each would cost memory and time.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Allocations of this size or more are measured.
pub const BUFFER_BYTES_MIN: usize = 4 << 10;

/// Null, or an account's counter from [`Arc::as_ptr`]. A tag in a buffer owns one reference.
type Tag = *const AtomicUsize;

thread_local! {
    // Constant and without a destructor, so that using it never allocates.
    static CURRENT: Cell<Tag> = const { Cell::new(ptr::null()) };
}

/// The live buffers of one owner.
#[derive(Debug, Default)]
pub struct Account(Arc<AtomicUsize>);

impl Account {
    /// The buffers' total capacity. Always 0 unless the global allocator is [`Metered`].
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.load(Relaxed)
    }

    /// Charges this account for the buffers that `work` allocates on this thread.
    pub fn charge<T>(&self, work: impl FnOnce() -> T) -> T {
        with_tag(Arc::as_ptr(&self.0), work)
    }
}

/// Charges no account for the buffers that `work` allocates.
pub fn uncharged<T>(work: impl FnOnce() -> T) -> T {
    with_tag(ptr::null(), work)
}

fn with_tag<T>(tag: Tag, work: impl FnOnce() -> T) -> T {
    /// Also runs in a panic, after which the account may be freed.
    struct Restore(Tag);
    impl Drop for Restore {
        fn drop(&mut self) {
            CURRENT.set(self.0);
        }
    }
    let _restore = Restore(CURRENT.replace(tag));
    work()
}

/// Wraps an allocator, and stores a tag in front of each buffer. Behind it, the tag would make an
/// unused page resident.
pub struct Metered<A>(pub A);

/// The layout of a block with a tag and a buffer, and the buffer's offset. `None` on overflow.
fn tagged(buffer: Layout) -> Option<(Layout, usize)> {
    Layout::new::<Tag>().extend(buffer).ok()
}

/// # Safety
/// `allocate` returns null, or a new block of the layout that it gets.
#[inline]
unsafe fn allocate_with(layout: Layout, allocate: impl FnOnce(Layout) -> *mut u8) -> *mut u8 {
    if layout.size() < BUFFER_BYTES_MIN {
        return allocate(layout);
    }
    let Some((whole, offset)) = tagged(layout) else {
        return ptr::null_mut();
    };
    let (block, tag) = (allocate(whole), CURRENT.get());
    if block.is_null() {
        return block;
    }
    // SAFETY: `charge` borrows the account while its tag is current. `whole` starts with an aligned
    // tag, and has the buffer at `offset`.
    unsafe {
        if let Some(bytes) = tag.as_ref() {
            Arc::increment_strong_count(tag);
            bytes.fetch_add(layout.size(), Relaxed);
        }
        block.cast::<Tag>().write(tag);
        block.add(offset)
    }
}

/// The block around a buffer, its layout, and its tag.
///
/// # Safety
/// [`Metered`] allocated `buffer` with `layout`, of at least [`BUFFER_BYTES_MIN`].
unsafe fn block_of(buffer: *mut u8, layout: Layout) -> (*mut u8, Layout, Tag) {
    // SAFETY: the allocation computed the same layout and offset, and wrote the tag.
    unsafe {
        let (whole, offset) = tagged(layout).unwrap_unchecked();
        let block = buffer.sub(offset);
        (block, whole, block.cast::<Tag>().read())
    }
}

// SAFETY: the layout alone decides whether a block has a tag, and callers free with the layout of
// the allocation. So the inner allocator always gets back its own pointer and layout.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Metered<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's layout is not empty, and a tag only adds to it.
        unsafe { allocate_with(layout, |layout| self.0.alloc(layout)) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { allocate_with(layout, |layout| self.0.alloc_zeroed(layout)) }
    }

    #[inline]
    unsafe fn dealloc(&self, buffer: *mut u8, layout: Layout) {
        // SAFETY: this allocator made `buffer` with `layout`, and its tag owns a reference.
        unsafe {
            if layout.size() < BUFFER_BYTES_MIN {
                return self.0.dealloc(buffer, layout);
            }
            let (block, whole, tag) = block_of(buffer, layout);
            self.0.dealloc(block, whole);
            if !tag.is_null() {
                Arc::from_raw(tag).fetch_sub(layout.size(), Relaxed);
            }
        }
    }

    #[inline]
    unsafe fn realloc(&self, buffer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: this allocator made `buffer` with `layout`, and the caller has checked `size`.
        unsafe {
            if size.max(layout.size()) < BUFFER_BYTES_MIN {
                return self.0.realloc(buffer, layout, size);
            }
            // mimalloc also moves a block that outgrows its size class.
            let moved = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
            if !moved.is_null() {
                ptr::copy_nonoverlapping(buffer, moved, size.min(layout.size()));
                self.dealloc(buffer, layout);
            }
            moved
        }
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::System;
    use std::hint::black_box;

    use super::*;

    #[global_allocator]
    static ALLOCATOR: Metered<System> = Metered(System);

    fn buffer(bytes: usize) -> Vec<u8> {
        black_box(vec![0; bytes])
    }

    #[test]
    fn a_buffer_counts_until_any_thread_frees_it() {
        let (account, other) = (Account::default(), Account::default());
        let buffers = account.charge(|| {
            [
                other.charge(|| buffer(20_000)),
                uncharged(|| buffer(40_000)),
                buffer(BUFFER_BYTES_MIN - 1),
                buffer(10_000),
            ]
        });
        assert!(buffers.iter().flatten().all(|it| *it == 0));
        assert_eq!((account.bytes(), other.bytes()), (10_000, 20_000));
        let counter = Arc::downgrade(&other.0);
        drop(other);
        assert_eq!(counter.strong_count(), 1);
        std::thread::spawn(|| drop(buffers)).join().unwrap();
        assert_eq!((account.bytes(), counter.strong_count()), (0, 0));
    }

    #[test]
    fn resizing_keeps_content_and_alignment() {
        #[derive(Debug, PartialEq)]
        #[repr(align(256))]
        struct Item(u8);
        let (account, mut items) = (Account::default(), vec![Item(1), Item(2)]);
        for (capacity, bytes) in [(15, 0), (16, 4_096), (900, 230_400), (20, 5_120), (2, 0)] {
            account.charge(|| {
                items.reserve_exact(capacity - 2);
                items.shrink_to(capacity);
            });
            assert_eq!((account.bytes(), items.as_ptr().addr() % 256), (bytes, 0));
            assert_eq!(items, [Item(1), Item(2)]);
        }
    }

    #[test]
    fn a_panic_ends_the_charging() {
        let account = Account::default();
        let panics = || account.charge(|| std::panic::resume_unwind(Box::new(())));
        assert!(std::panic::catch_unwind(panics).is_err());
        let _later = buffer(10_000);
        assert_eq!(account.bytes(), 0);
    }

    #[test]
    fn an_impossible_size_fails_and_keeps_the_buffer() {
        let account = Account::default();
        let mut kept = account.charge(|| buffer(10_000));
        for more in [isize::MAX as usize - 10_000, isize::MAX as usize / 2] {
            assert!(account.charge(|| kept.try_reserve_exact(more)).is_err());
        }
        assert_eq!((account.bytes(), black_box(kept).len()), (10_000, 10_000));
    }
}
