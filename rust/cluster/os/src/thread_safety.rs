//! Declares the largest types `Send` and `Sync` explicitly, to shorten builds.

/// Implements `Send` and `Sync` for types that have both by their fields.
///
/// The cluster's largest types refer to each other in cycles, so the compiler derives the auto traits again at every
/// use. That took half of the time to type-check the SQL executor and the Python binding. The test build of the calling
/// crate omits the declarations, and asserts that the compiler can still derive both traits.
#[macro_export]
macro_rules! thread_safe {
    ($($type:ty),*) => {$(
        #[cfg(not(test))]
        // SAFETY: the assertion below compiles only if the type is `Send` by its fields.
        unsafe impl Send for $type {}
        #[cfg(not(test))]
        // SAFETY: the same holds for `Sync`.
        unsafe impl Sync for $type {}
        #[cfg(test)]
        const _: () = {
            const fn assert_thread_safe<T: Send + Sync>() {}
            assert_thread_safe::<$type>()
        };
    )*};
}
